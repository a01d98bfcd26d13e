// CommandAppender: puts commands into the leader's log, in batches where it may (batch.h). No
// command ever waits for a batch to fill.
#pragma once

#include <absl/functional/function_ref.h>

#include <cstddef>
#include <string>

#include "src/base/bytes.h"
#include "src/base/status.h"
#include "src/raft/raw_node.h"
#include "src/replication/replica/commands/log_room.h"
#include "src/replication/replica/state_machine.h"
#include "src/replication/replica/throttle.h"

namespace cairn::replica {

class CommandAppender {
 public:
  // Returns a waiting command with its tag, or null. Place 0 is the front of the queue.
  using Queue = absl::FunctionRef<const SharedBytes*(size_t place)>;

  CommandAppender(size_t max_entry_bytes, raft::RawNode& node, const StateMachine& machine,
                  LogRoom& room, Throttle& throttle);

  // Appends one entry with the first commands of the queue, which is not empty, and returns their
  // number. After an error (RawNode::Propose) none is appended.
  Result<size_t> Append(Queue queue);

 private:
  // Returns how many commands share the next entry. If there are several, batch_ has them.
  size_t Gather(Queue queue);
  bool MayBatch(const SharedBytes& data) const;

  const size_t max_batch_bytes_;
  raft::RawNode& node_;
  const StateMachine& machine_;
  LogRoom& room_;
  Throttle& throttle_;
  std::string batch_;
};

}  // namespace cairn::replica
