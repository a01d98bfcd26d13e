#include "src/replication/replica/commands/command_appender.h"

#include <algorithm>

#include "src/replication/replica/batch.h"

namespace cairn::replica {
namespace {

// A batch copies its commands, and a large one would save little of the log.
constexpr size_t kSmallCommandBytes = 2 << 10;

}  // namespace

CommandAppender::CommandAppender(size_t max_entry_bytes, raft::RawNode& node,
                                 const StateMachine& machine, LogRoom& room, Throttle& throttle)
    : max_batch_bytes_(std::min(max_entry_bytes, kMaxBatchBytes)),
      node_(node),
      machine_(machine),
      room_(room),
      throttle_(throttle) {}

Result<size_t> CommandAppender::Append(Queue queue) {
  // Both limits protect a quiet neighbour, and take each entry for one command.
  const size_t count = room_.counts_entries() || throttle_.limits() ? 1 : Gather(queue);
  const auto id = node_.Propose(count > 1 ? SharedBytes::Copy(batch_) : *queue(0));
  if (!id.ok()) return id.status();
  room_.NoteAppended(*id);
  throttle_.Spend(WeightOf(queue(0)->size()));
  return count;
}

size_t CommandAppender::Gather(Queue queue) {
  if (queue(1) == nullptr || !MayBatch(*queue(0))) return 1;
  const CommandTag first = *ReadTag(queue(0)->view());
  StartBatch(first, &batch_);
  AddToBatch(CommandOf(queue(0)->view()), &batch_);
  size_t count = 1;
  for (; count < kMaxBatchCommands; ++count) {
    const SharedBytes* data = queue(count);
    // A command's length takes less room than its tag did.
    if (data == nullptr || batch_.size() + data->size() > max_batch_bytes_) break;
    const CommandTag tag = *ReadTag(data->view());
    if (tag.incarnation != first.incarnation || tag.sequence != first.sequence + count) break;
    if (!MayBatch(*data)) break;
    AddToBatch(CommandOf(data->view()), &batch_);
  }
  return count;
}

bool CommandAppender::MayBatch(const SharedBytes& data) const {
  return data.size() <= kSmallCommandBytes && machine_.MayBatch(CommandOf(data.view()));
}

}  // namespace cairn::replica
