// UserCopies: brings the users of a closed cluster into the log of each group, and finds out when all
// groups have them. docs/internals/store.md#users says why.
//
// It lives on the first group's loop, and has a part on each loop for the groups there.
#pragma once

#include <atomic>
#include <functional>
#include <list>
#include <map>
#include <memory>
#include <set>
#include <vector>

#include "src/env/timer.h"
#include "src/services/etcd/wiring/store_api.h"

namespace cairn::users {

class UserCopies {
 public:
  // Runs on the loop of its view. Null: the group has no API there.
  using FindApi = std::function<etcd::StoreApi*(member::HostView&, GroupId)>;

  // `first` outlives it.
  UserCopies(member::HostView& first, FindApi find_api, env::Duration election_timeout);
  UserCopies(const UserCopies&) = delete;
  UserCopies& operator=(const UserCopies&) = delete;
  ~UserCopies();

  // An AwaitUserCopies.
  void Await(env::Time deadline, std::function<void(const Status&)> done);

 private:
  class Part;
  struct Wait {
    uint64_t revision;
    bool closed;
    env::Time began, deadline;
    std::map<GroupId, std::string> stores;       // of which no copy has the users yet
    std::map<NodeId, std::set<GroupId>> copies;  // that lack them
    std::function<void(const Status&)> done;
  };

  // Whether the default store's users may be copied now.
  bool IsRecent() const;

  void OnFrame(NodeId from, uint8_t kind, std::string_view payload);
  void Note(NodeId member, uint64_t revision, const std::vector<GroupId>& groups);
  void AskOwnLoops(uint64_t revision, bool closed);
  void Ask();

  member::HostView& host_;
  env::Executor& executor_ = host_.executor();
  const FindApi find_api_;
  const env::Duration election_timeout_;
  std::atomic<bool> seen_closed_ = false;  // by any part; until then, none does anything
  std::vector<std::unique_ptr<Part>> parts_;
  std::list<Wait> waits_;
  env::Timer ask_{executor_};
};

}  // namespace cairn::users
