// What the files behind BlockCalls share. Each call has a ManagerContext of its own.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "proto/cairn/blocks.pb.h"
#include "src/objects/backup/block_mover.h"
#include "src/objects/manager/context.h"

namespace cairn::objects {

// The lists before a position of the trash, and the extents that they name. Both rise.
struct TrashedLists {
  uint64_t end = 0;
  std::vector<uint64_t> lists, extents;
};

// The state that all calls share. It outlives them.
struct BlockTools {
  const std::string node;  // this member's name
  Caller caller;           // for orders without bytes
  BlockMovers movers;
  uint64_t reads = 0;
  // The blocks that this member has last refilled in growing extents. Damaged copies have them.
  std::map<ExtentId, std::vector<BlockRange>> kept = {};
  std::shared_ptr<const TrashedLists> trash = nullptr;  // of the last listing
};

// block_calls.cc. InvalidArgument: they are too many for one call, or not in order.
Result<std::vector<BlockRange>> RangesOf(const blockspb::Blocks& blocks);
void SetBlocks(ExtentId extent, const std::vector<BlockRange>& ranges, blockspb::Blocks* to);
// Makes the context as recent as this call.
env::Routine<Status> RefreshContext(ManagerContext& context);
env::Routine<Status> SetHold(ManagerContext& context, uint64_t id, uint32_t seconds);

// block_reads.cc
env::Routine<Result<std::string>> ReadBlocks(ManagerContext& context, BlockTools& tools,
                                             const blockspb::Blocks& request);
// The files that may have blocks. A good one of the node `own` is first.
std::vector<Place> PlacesThatAreUp(const pb::ExtentRecord& extent, const NodeRecords& nodes,
                                   const std::string& own);

// lacking.cc: makes the records show which extents lack a copy. Unavailable: they do not yet.
env::Routine<Status> SettleLacking(ManagerContext& context, const Status& reclaimed);
// If the store is `restored`, has the manager begin with ReadOldDisks, once. Returns for how many disks
// the refill must still wait. Unavailable: it cannot begin yet.
env::Routine<Result<uint32_t>> HaveOldDisksRead(ManagerContext& context, bool restored,
                                                const Status& reclaimed);
// Takes the extents without a good copy from their writers, so that no further block is named.
env::Routine<Status> ReleaseLacking(ManagerContext& context);
// For a frozen store in which no extent lacks a copy any more. Otherwise it does nothing.
env::Routine<Status> ForgetOldDisks(ManagerContext& context);

// old_trash.cc. Both may leave out lists, which a backup then saves.
env::Routine<Status> DescribeOldTrash(ManagerContext& context, blockspb::OldTrash* trash);
env::Routine<Result<std::shared_ptr<const TrashedLists>>> ReadTrashedLists(ManagerContext& context,
                                                                           BlockTools& tools,
                                                                           uint64_t end);

// refill.cc
env::Routine<Status> RefillExtent(ManagerContext& context, BlockTools& tools,
                                  const std::shared_ptr<const blockspb::RefillRequest>& request);

}  // namespace cairn::objects
