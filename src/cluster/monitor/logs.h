// The logs of a group's members side by side, as in the figures of the Raft paper.
#pragma once

#include <cstddef>
#include <string>

#include "proto/cairn/raft.pb.h"

namespace cairn::monitor {

// Each run begins a column, so a member need not tell more runs than this.
inline constexpr size_t kLogColumns = 12;

// Takes the logs that `logs` lacks, unless they are of another cluster.
void MergeLogs(const cairnpb::Logs& more, cairnpb::Logs* logs);
// Sorts the members, and sets the columns and cells.
void AlignLogs(cairnpb::Logs* logs);
// Aligned logs as text for a terminal.
std::string LogsScreen(const cairnpb::Logs& logs);

}  // namespace cairn::monitor
