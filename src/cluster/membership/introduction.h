// Introduction: what a member tells a process that wants to join, namely who belongs to the
// cluster. transport::IntroductionClient receives these bytes. Format:
// docs/reference/formats/wire.md, "Introduction".
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "src/base/status.h"
#include "src/base/types.h"
#include "src/cluster/membership/cluster.h"
#include "src/cluster/membership/member.h"

namespace cairn::membership {

// What a member with --initial-cluster-state=auto answers a transport::Applicant. It has asked the
// leader since the applicant started, so a place was never used before.
struct Offer {
  NodeId place;     // kNobody: the applicant must wait
  std::string why;  // it must, and what to do; empty: the member has not decided yet
  friend bool operator==(const Offer&, const Offer&) = default;
};

// For transport::Applicant::token.
inline uint64_t HashOfToken(std::string_view token) { return MemberId({}, token).value; }

struct Introduction {
  ClusterId cluster;
  std::vector<Member> first_members;  // the first configuration, which no log entry holds
  std::vector<Member> members;        // as applied by the member that answers
  // The log holds an entry, or did once. So a majority has elected a leader.
  bool begun = false;
  std::optional<Offer> offer = {};  // only for applicants, because older programs refuse it
  friend bool operator==(const Introduction&, const Introduction&) = default;
};

std::string EncodeIntroduction(const Introduction& introduction);
// DataLoss if `bytes` is not an introduction.
Result<Introduction> DecodeIntroduction(std::string_view bytes);

}  // namespace cairn::membership
