// Model: ZooKeeper's tree, written plainly from the rules of its protocol. It shares only the
// encoding with src/services/zookeeper. It keeps every version, so it can answer a read at any
// zxid.
//
// It knows what the simulated clients do: their paths are valid, and each ACL is one entry for
// everybody that includes READ and ADMIN.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "src/services/zookeeper/wire/protocol.h"

namespace cairn::sim::zk {

using zookeeper::Error;
using zookeeper::EventType;
using zookeeper::JuteReader;
using zookeeper::JuteWriter;
using zookeeper::Op;

class Model {
 public:
  struct Node {
    std::optional<std::string> data = "";
    std::string acl{zookeeper::kOpenAcl};
    zookeeper::Stat stat;  // without the two counts, which are taken when it is read
    std::set<std::string> children;
    int32_t next_sequence = 0;
    bool container = false;
  };
  struct Change {
    int64_t zxid;
    EventType type;
    std::string path;
  };
  struct Answer {
    Error error = Error::kOk;
    std::string body{};
    friend bool operator==(const Answer&, const Answer&) = default;
  };

  Model();

  // Each of these is one transaction. It takes the next zxid, unless it is a write that fails.
  Answer Write(const zookeeper::Request& request, int64_t session, int64_t time_ms);
  void EndSession(int64_t session);
  void Sweep(const std::string& path);
  void ChangeNothing() { ++zxid_; }

  Answer Read(const zookeeper::Request& request, int64_t at) const;
  // Null if there is no such node at this zxid.
  const Node* Find(const std::string& path, int64_t at) const;
  int64_t zxid() const { return zxid_; }
  // What watches may report, in order.
  const std::vector<Change>& changes() const { return changes_; }

 private:
  Error Multi(JuteReader& in, JuteWriter out);
  Error Operate(Op op, JuteReader& in, JuteWriter out);
  Error Create(Op op, std::string path, JuteReader& in, JuteWriter out);
  Error Delete(const std::string& path, int32_t version);
  void Remove(const std::string& path);
  // The version of the running transaction.
  Node& Edit(const std::string& path);
  void NoteChild(EventType type, const std::string& path);

  std::map<std::string, std::map<int64_t, std::optional<Node>>> versions_;  // by path and zxid
  std::vector<Change> changes_;
  int64_t zxid_ = 1;
  // Of the running transaction.
  int64_t session_ = 0, time_ms_ = 0;
  std::set<std::string> edited_;
};

}  // namespace cairn::sim::zk
