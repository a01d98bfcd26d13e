// ChainedGathering: a Gathering that can leave out the leases that a repository has already.
#pragma once

#include <cstdint>

#include "src/cluster/member/gather.h"

namespace cairn::member {

class ChainedGathering : public Gathering {
 public:
  // Makes the files those of a base or a link (docs/reference/formats/backup.md#calls). Call it in
  // the turn that has made this object. `*leases` is the hash of the last backup's leases, or 0. It
  // outlives this object, and is the new hash when `done` runs with Ok.
  virtual void Chain(uint64_t* leases) = 0;
};

}  // namespace cairn::member
