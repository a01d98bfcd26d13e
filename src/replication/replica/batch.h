// A batch: one entry with several commands of one process, whose numbers follow each other. They
// share the entry's head, checksum and bookkeeping. The format is in
// docs/reference/formats/records.md#commands.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

#include "src/base/wire.h"
#include "src/raft/types.h"
#include "src/replication/replica/command_tag.h"

namespace cairn::replica {

// A batch is applied without a pause, so it is small.
inline constexpr size_t kMaxBatchCommands = 64;
inline constexpr size_t kMaxBatchBytes = 32 << 10;

// A tag that no process reaches, and a kind that no command has.
inline constexpr std::string_view kBatchMark =
    "\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff";
static_assert(kBatchMark.size() == kCommandTagBytes + 1);

inline bool IsBatch(const raft::Entry& entry) {
  return entry.type == raft::EntryType::kNormal && entry.data.view().starts_with(kBatchMark);
}

// Replaces *batch with an empty one.
inline void StartBatch(CommandTag first, std::string* batch) {
  batch->assign(kBatchMark);
  WireWriter(batch).U64(first.incarnation);
  WireWriter(batch).U64(first.sequence);
}
inline void AddToBatch(std::string_view command, std::string* batch) {
  WireWriter(batch).String(command);
}

// Calls visit(tag, command) for each command of a normal entry, whether it is a batch or not.
template <class Visit>
void VisitCommands(const raft::Entry& entry, Visit visit) {
  if (entry.type != raft::EntryType::kNormal) return;
  const std::string_view data = entry.data.view();
  if (!IsBatch(entry)) {
    if (const auto tag = ReadTag(data)) visit(*tag, CommandOf(data));
    return;
  }
  WireReader reader(data.substr(kBatchMark.size()));
  for (CommandTag tag{reader.U64(), reader.U64()}; !reader.rest().empty(); ++tag.sequence) {
    const std::string_view command = reader.String();
    if (reader.ok()) visit(tag, command);
  }
}

}  // namespace cairn::replica
