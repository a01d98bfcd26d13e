// The segments of file systems, as the store `files` has them.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "src/cluster/background/runner.h"
#include "src/cluster/member/host_view.h"
#include "src/objects/node/node.h"
#include "src/services/mount/machine/commands.h"

namespace cairn::mount {

// A command in `files` takes so many.
inline constexpr size_t kSegmentsAtOnce = 512;

struct Claims {
  uint64_t last = 0;  // the copy knows of all claims up to this number that will ever be made
  std::vector<uint64_t> numbers;
};
// The tenant's first segments in (after, last].
Result<Claims> ListClaims(mvcc::Store& files, GroupId tenant, uint64_t after, uint64_t last);
// Whether the tenant owns the segment, and its extent has a good copy. That is not asked if the disks
// have just read the extent, because a damaged copy may still have these blocks.
Result<bool> IsKept(mvcc::Store& files, GroupId tenant, const NewSegment& segment, bool was_read);

Status FilesDoNotServe();

// This member's copy of `files`, for a routine of any loop. Both stores may change while a question
// is on its way, so the order of the reads matters: docs/internals/mount.md#threads.
class FilesHandle {
 public:
  // `from` is the caller's. Both outlive the handle.
  FilesHandle(env::Executor& from, objects::Node& node) : from_(from), node_(node) {}

  // Runs `reader` with the store on its loop, in one task. It must own what it uses.
  template <class T, class Reader>
  env::Future<Result<T>> ReadStore(Reader reader) const {
    auto work = [&node = node_, read = std::move(reader)]() -> Result<T> {
      if (node.store() == nullptr) return FilesDoNotServe();
      return read(node.store()->store());
    };
    return env::Ask<Result<T>>(from_, node_.host().executor(), std::move(work));
  }
  // As Replica::ReadIndex.
  env::Future<Status> CatchUp(env::Time deadline) const;
  env::Future<Result<Claims>> List(GroupId tenant, uint64_t after, uint64_t last) const;

  env::Future<Status> Disclaim(GroupId tenant, std::span<const uint64_t> segments,
                               env::Time deadline) const;
  env::Future<Status> Reclaim(ClusterId cluster, GroupId tenant,
                              std::span<const NewSegment> segments, env::Time deadline) const;
  // Claims these parts of the owner's segments for `tenant` too, and gives them their new numbers.
  // NotFound: the owner has given one back.
  env::Routine<Status> Share(GroupId owner, GroupId tenant, std::span<NewSegment> parts,
                             env::Time deadline) const;

 private:
  void Propose(std::string command, env::Time deadline, env::Reply<Result<std::string>> done) const;

  env::Executor& from_;
  objects::Node& node_;
};

// These two are for the loop of `files`.
bool MayFreeFormerTenants(objects::Node& node);
// Gives back the segments of file systems that were removed. Run it again and again, because a
// gateway's claim may come after the removal.
env::Routine<Status> FreeFormerTenants(objects::Node& node, env::Duration request_timeout,
                                       background::Job& job);

// Whether the group is not a file system, and never will be. An old map only says no more often.
bool IsRemovedFileSystem(const placement::StoreMap& stores, GroupId group);

}  // namespace cairn::mount
