// OrphanCheck: counts the files of copies that no record names, disk by disk, and may delete them.
#pragma once

#include <absl/functional/any_invocable.h>

#include <cstddef>
#include <cstdint>
#include <vector>

#include "proto/cairn/disks.pb.h"
#include "src/library/node/timer.h"
#include "src/objects/manager/desk.h"

namespace cairn::objects {

// FailedPrecondition: the records may be older than the disks, or wrong.
Status MayDeleteOrphans(const Manager::Parts& parts);

class OrphanCheck {
 public:
  // It adds to `report`. `done` runs in a later turn.
  OrphanCheck(ManagerDesk& desk, bool deletes, diskspb::CheckReport* report,
              absl::AnyInvocable<void(const Status&)> done);

 private:
  void NextDisk();
  void List(CopyId after);
  void JudgeSome();
  Result<bool> IsOrphan(CopyId file) const;
  void Count();
  void SkipDisk();

  ManagerDesk& desk_;
  const bool deletes_;
  diskspb::CheckReport* const report_;
  absl::AnyInvocable<void(const Status&)> done_;
  std::vector<uint64_t> disks_;  // that are left
  // Of the disk at hand:
  Place place_;
  diskspb::CheckReport::Orphans found_;
  std::vector<CopyId> files_;  // a page
  size_t judged_ = 0;
  node::Timer pause_;
  Lifetime lifetime_;
};

}  // namespace cairn::objects
