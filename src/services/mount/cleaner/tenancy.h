// The segments of file systems, as the store `files` has them.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <span>
#include <vector>

#include "src/services/mount/cleaner/fsck.h"
#include "src/services/mount/cleaner/parts.h"

namespace cairn::mount {

// A command in `files` takes so many.
inline constexpr size_t kSegmentsAtOnce = 512;

// All segments up to this number that will ever be claimed are in this copy.
uint64_t LastSegmentNumber(const FilesCopy& files);
// The numbers of the tenant's first segments in (after, last].
Result<std::vector<uint64_t>> ListSegments(const FilesCopy& files, GroupId tenant, uint64_t after,
                                           uint64_t last);
// Whether the tenant owns the segment, and its extent has a good copy. That is not asked of an extent
// in `read`, because a damaged copy may still have these blocks.
Result<bool> IsKept(mvcc::Store& files, GroupId tenant, const NewSegment& segment,
                    const LostBlocks& read = {});

env::Future<Status> Disclaim(const FilesCopy& files, GroupId tenant,
                             std::span<const uint64_t> segments, env::Time deadline);
env::Future<Status> Reclaim(const FilesCopy& files, ClusterId cluster, GroupId tenant,
                            std::span<const NewSegment> segments, env::Time deadline);
// Claims these parts of the owner's segments for `tenant` too, and gives them their new numbers.
// NotFound: the owner has given one back.
env::Routine<Status> Share(replica::Replica& files, GroupId owner, GroupId tenant,
                           std::span<NewSegment> parts, env::Time deadline);

struct FormerTenants {
  env::Executor& executor;
  env::Duration request_timeout;
  std::function<std::optional<FilesCopy>()> files;  // nothing unless this member leads it
  std::function<bool(GroupId)> is_removed;          // for good
};
// Gives back the segments of file systems that were removed. Run it again and again, because a
// gateway's claim may come after the removal.
env::Routine<Status> FreeFormerTenants(const FormerTenants& parts, background::Job& job);

}  // namespace cairn::mount
