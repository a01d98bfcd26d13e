// The questions to the root's leader, and its answers.
#pragma once

#include <cstdint>
#include <string_view>
#include <vector>

#include "src/base/fields.h"
#include "src/base/types.h"

namespace cairn::sharding {

// No gate asks for more revisions at once.
inline constexpr uint32_t kMostTicketRevisions = 1 << 16;

// The state of a shard, as its leader tells it.
struct ShardReport {
  int64_t item = 0;  // the last one applied
  int64_t oldest_part = 0;
  uint64_t bytes = 0;
};

struct TicketQuestion {
  GroupId shard;
  // 0: the gate only listens. It is answered when there are items for it, or after a while.
  uint32_t count = 0;
  int64_t after = 0;  // the last item that the gate has proposed
  ShardReport report;
  std::vector<int64_t> leases;  // sorted
};
void Fields(auto& io, Is<TicketQuestion> auto& v) {
  io(v.shard, v.count, v.after, v.report.item, v.report.oldest_part, v.report.bytes, v.leases);
  io.Check(v.count <= kMostTicketRevisions);
  io.SkipRest();
}

struct Ticket {
  // The first of the revisions. 0: none, because the gate listens or still lacks too many items.
  int64_t first = 0;
  // As in Stamp.
  int64_t item = 0;
  LogIndex root_index;
  std::vector<int64_t> leases;
  std::vector<std::string_view> items;  // commands for the shard's log
};
void Fields(auto& io, Is<Ticket> auto& v) {
  io(v.first, v.item, v.root_index, v.leases, codec::Rest(v.items));
}

// The question for now is the version of the asker's list, and then any leases, as varints.
struct NowAnswer {
  int64_t revision = 0;
  int64_t users_changed = 0;
  int64_t compacted = 0;
  std::string_view list;  // empty: the asker has it
  std::vector<int64_t> items;
  bool knows_leases = false;  // only `lease_shards` may have keys of the leases
  std::vector<GroupId> lease_shards = {};
  std::string_view skips = {};  // the root's mvcc::kSkipsRecord
};
void Fields(auto& io, Is<NowAnswer> auto& v) {
  io(v.revision, v.users_changed, v.compacted, v.list, v.items);
  io.Tail(v.knows_leases || !v.skips.empty(), v.knows_leases, v.lease_shards);
  io.Tail(!v.skips.empty(), v.skips);
  io.SkipRest();
}

}  // namespace cairn::sharding
