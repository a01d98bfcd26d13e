// UsersLog: replays the users, roles and puts of the committed log on a simple model. It says who
// was allowed what after each command, and which puts took effect.
//
// The model follows the documentation of etcd's authentication and of auth::Directory. It shares no
// code with them.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "proto/etcd/rpc.pb.h"
#include "sim/checkers/reference.h"
#include "src/store/command/command.h"

namespace cairn::sim {

// The users and roles after some command.
struct UsersState {
  struct User {
    uint64_t since = 0;  // the auth revision at which it was added or got its present password
    std::string password_hash;
    std::set<std::string> roles;
  };
  using Range = std::pair<std::string, std::string>;  // key and end, which is never empty
  using Role = std::map<Range, authpb::Permission::Type>;

  bool enabled = false;
  uint64_t revision = 1;  // etcd's auth revision
  std::map<std::string, User> users;
  std::map<std::string, Role> roles;

  // Whether this is the user that got a token at the auth revision `since`.
  bool Is(const std::string& user, uint64_t since) const;
  // Whether it may read, or write, all keys of the range. An empty `end`: one key.
  bool May(const std::string& user, uint64_t since, bool write, const std::string& key,
           const std::string& end) const;
  bool MayAdminister(const std::string& user, uint64_t since) const;
};

class UsersLog {
 public:
  // A put of a unique value by a client.
  struct Put {
    size_t at = 0;  // its position in the log
    std::string key;
    uint64_t since = 0;  // of the user, as the entry says
    bool allowed = false;
    int64_t revision = 0;  // 0: it had no effect
  };

  // The commands of the committed log, in order.
  explicit UsersLog(const std::vector<Committed>& log);

  // A point is a number of commands: the state after the first `point` commands.
  size_t last_point() const { return state_of_.size() - 1; }
  const UsersState& state(size_t point) const { return states_[state_of_[point]]; }
  int64_t revision(size_t point) const { return revisions_[point]; }
  // The last point that was certainly committed before `time`, and the last one that may have been
  // committed by then.
  size_t PointBefore(int64_t time) const;
  size_t PointBy(int64_t time) const;
  // Null: nobody has committed such a put.
  const Put* FindPut(const std::string& value) const;

 private:
  void Apply(const std::string& command);
  void Do(command::Kind kind, const std::string& body, const std::string& user, uint64_t since);
  void DoPut(const std::string& body, const std::string& user, uint64_t since);
  // Each returns whether it has changed anything.
  bool ChangeUser(command::Kind kind, const std::string& body, UsersState* state) const;
  bool ChangeRole(command::Kind kind, const std::string& body, UsersState* state) const;

  std::vector<UsersState> states_{1};
  std::vector<size_t> state_of_{0};
  std::vector<int64_t> revisions_{1};
  std::vector<int64_t> seen_at_;
  std::map<std::string, Put> puts_;
};

}  // namespace cairn::sim
