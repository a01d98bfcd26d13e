// WatchSet: the watches that a session has. A server forgets them with the connection, so the
// client sets them again on the next one.
#pragma once

#include <array>
#include <optional>
#include <set>
#include <string>

#include "src/services/zookeeper/client/calls.h"

namespace cairn::zookeeper {

class WatchSet {
 public:
  static bool AsksForWatch(const Call& call);

  // Notes the watch that such a call has left, if it has left one.
  void Answered(const Call& call, Error error);
  void Fired(EventType type, const std::string& path);
  // The call that sets all watches again, for a client that has seen `zxid`. They must fit into one
  // frame.
  std::optional<Call> Renewal(int64_t zxid) const;

 private:
  enum Kind { kData, kExist, kChild, kPersistent, kRecursive, kKinds };  // as in setWatches2

  std::array<std::set<std::string>, kKinds> paths_;
};

}  // namespace cairn::zookeeper
