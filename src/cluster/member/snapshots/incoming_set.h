// IncomingSet: the set of files that this member fetches, on the disk, until it replaces the set in
// use.
#pragma once

#include <string>

#include "src/base/lifetime.h"
#include "src/cluster/member/snapshots/snapshot_member.h"
#include "src/env/routine.h"

namespace cairn::member {

class IncomingSet {
 public:
  explicit IncomingSet(const SnapshotMember& member);

  // Where a fetch stores it. `have`: as in FetchTarget.
  snapshot::FetchTarget Target(uint64_t have) const;

  // Turns the fetched files into a usable set. Everything new in it is read, and it must hold the
  // state after the manifest's last entry. DataLoss: it does not. Internal: the disk has failed.
  //
  // An increment is added to a copy of the files in use. The originals keep changing meanwhile,
  // because the member may also advance by its log.
  env::Routine<Status> Complete(const snapshot::Manifest& fetched);

  // Removes as much of it as possible.
  env::Routine<> Remove();

 private:
  env::Routine<Status> AddIncrement(raft::EntryId last);

  const SnapshotMember& member_;
  const std::string folder_;
  const std::string increment_folder_;
  Lifetime lifetime_;
};

}  // namespace cairn::member
