// Checks: the runs of `cairn objects check` on one member, on its main loop. It need not lead.
//
// A check has the disks read the named blocks of each extent. Then it compares each object's slices
// with their references, and with the blocks that no copy gave. Last it looks for files without a
// record. Clients may write meanwhile: whatever looks wrong is confirmed by a fresh read.
#pragma once

#include <cstdint>
#include <map>
#include <memory>

#include "proto/cairn/disks.pb.h"
#include "src/objects/manager/manager.h"

namespace cairn::objects {

class Checks {
 public:
  explicit Checks(Manager::Parts parts);
  ~Checks();

  // After an error, or a report that has `ended`, the check is gone.
  Result<diskspb::CheckReport> Poll(const diskspb::CheckRequest& request);

 private:
  class Run;

  const Manager::Parts parts_;
  std::map<uint64_t, std::unique_ptr<Run>> runs_;
};

}  // namespace cairn::objects
