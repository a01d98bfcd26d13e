// Introduction: what a member tells a process that wants to join, namely who belongs to the
// cluster. transport::IntroductionClient receives these bytes. Format:
// docs/reference/formats/wire.md, "Introduction".
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "src/base/status.h"
#include "src/base/types.h"
#include "src/cluster/membership/cluster.h"
#include "src/cluster/membership/member.h"

namespace cairn::membership {

struct Introduction {
  ClusterId cluster;
  std::vector<Member> first_members;  // the first configuration, which no log entry holds
  std::vector<Member> members;        // as applied by the member that answers
  // The log holds an entry, or did once. So a majority has elected a leader.
  bool begun = false;
  friend bool operator==(const Introduction&, const Introduction&) = default;
};

Introduction Introduce(const Cluster& cluster, bool begun);

std::string EncodeIntroduction(const Introduction& introduction);
// DataLoss if `bytes` is not an introduction.
Result<Introduction> DecodeIntroduction(std::string_view bytes);

}  // namespace cairn::membership
