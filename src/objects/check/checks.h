// Checks: the runs of `cairn objects check` on one member, on the store's loop. It need not lead.
//
// A check has the disks read the named blocks of each extent. Then it compares each object's slices
// with their references, and with the blocks that no copy gave. Last it looks for files without a
// record. Clients may write meanwhile: whatever looks wrong is confirmed by a fresh read.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <utility>

#include "proto/cairn/disks.pb.h"
#include "src/objects/manager/audit.h"
#include "src/objects/manager/manager.h"

namespace cairn::objects {

class Checks {
 public:
  explicit Checks(Manager::Parts parts);
  ~Checks();

  // After an error, or a report that has `ended`, the check is gone.
  Result<diskspb::CheckReport> Poll(const diskspb::CheckRequest& request);
  // For a check of somebody else, with any number `check`. The disks read all copies of the extent.
  // Call it again until it returns the outcome.
  Result<std::optional<AuditOutcome>> PollExtent(uint64_t check, uint64_t extent);

 private:
  struct Run;
  struct Reading;

  const Manager::Parts parts_;
  std::map<uint64_t, std::unique_ptr<Run>> runs_;
  std::map<std::pair<uint64_t, uint64_t>, std::unique_ptr<Reading>> readings_;
};

}  // namespace cairn::objects
