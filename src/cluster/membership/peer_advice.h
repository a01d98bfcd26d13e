// What a server tells its operator when a connection between members is refused.
#pragma once

#include "src/net/transport/transport.h"

namespace cairn::membership {

inline transport::Advice PeerAdvice() {
  return {.wrong_cluster =
              "check initial-cluster and initial-cluster-token of both, and whether one of them "
              "has lost its data",
          .wrong_node = "check the peer URLs of both"};
}

}  // namespace cairn::membership
