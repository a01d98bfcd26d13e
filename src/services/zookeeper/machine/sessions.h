// Sessions, as the log defines them. Each is a lease that holds its ephemeral nodes, and a record
// that names the one connection that may write.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "src/env/time.h"
#include "src/services/zookeeper/machine/commands.h"
#include "src/services/zookeeper/tree/tree.h"
#include "src/store/lease/lessor.h"

namespace cairn::zookeeper {

// A lease lasts at least this much longer than its session's timeout (api/session_lease.h says
// why).
inline env::Duration LeaseMargin(env::Duration timeout) {
  return std::min<env::Duration>(timeout / 6, env::seconds(1));
}

// The session belongs to this connection now. Owner 0: it has ended.
struct SessionMove {
  int64_t session = 0;
  uint64_t owner = 0;
};

// All changes are made within a request of the tree.
class Sessions {
 public:
  Sessions(Tree& tree, lease::Lessor& lessor) : tree_(tree), lessor_(lessor) {}

  std::optional<SessionRecord> Find(int64_t id);
  // Fails if the id is in use.
  Status Open(const SessionCommand& command);
  // Returns the session's timeout, or 0 if there is no such session.
  int32_t Attach(const SessionCommand& command);
  // Does one step of ending a session. False: it has ended, and the request is written.
  bool EndSome(int64_t id);

  // What this entry has done. The owner clears it after each entry.
  std::vector<SessionMove>& moves() { return moves_; }

 private:
  Tree& tree_;
  lease::Lessor& lessor_;
  std::vector<SessionMove> moves_;
  std::string key_, value_;
};

}  // namespace cairn::zookeeper
