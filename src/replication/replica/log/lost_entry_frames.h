// Frames about entries whose data one member has lost and another has
// (docs/internals/snapshots.md#damage). The member that lost the data still knows the ids, and asks
// by them.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "src/base/bytes.h"
#include "src/base/status.h"
#include "src/net/transport/transport.h"
#include "src/raft/types.h"

namespace cairn::replica {

inline constexpr size_t kMaxEntriesWanted = 64;

struct EntriesWanted {
  GroupId group;
  std::vector<raft::EntryId> ids;
};

// One of these entries. `gone`: the sender has cut it from its log.
struct EntryFound {
  GroupId group;
  bool gone = false;
  raft::Entry entry;
};

transport::Frame EncodeEntriesWanted(const EntriesWanted& wanted);
Result<EntriesWanted> DecodeEntriesWanted(std::string_view payload);
transport::Frame EncodeEntryFound(const EntryFound& found);
Result<EntryFound> DecodeEntryFound(const SharedBytes& payload);

}  // namespace cairn::replica
