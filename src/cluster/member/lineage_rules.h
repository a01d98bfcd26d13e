// Whose log a member accepts: docs/internals/leadership.md#a-clusters-identity.
#pragma once

#include <cstdint>

#include "src/base/types.h"
#include "src/net/transport/gate.h"

namespace cairn::member {

enum class LeaderVerdict : uint8_t {
  kTake,
  kAdopt,  // record the leader's identity first, and then take the message
  kDrop,
};

// For a message of the first group's leader in `term`, which is not below the member's own term.
LeaderVerdict JudgeLeader(const transport::Lineage& own, const transport::Lineage& leader,
                          Term term);

}  // namespace cairn::member
