#include "src/cluster/member/lineage_rules.h"

#include <algorithm>

#include "src/cluster/membership/lineage.h"

namespace cairn::member {
namespace {

// The identity that the leader claims. "Old data" was written before clusters had identities.
enum class LeaderClaim : uint8_t {
  kOurs,               // the one that this member has settled
  kSettled,            // any other settled one
  kProposed,           // it proposes one in this term, and this member knows no later proposal
  kOutdated,           // it has recorded no such proposal: its disk has failed, or it is
                       // of 0.5.0 and below format 6
  kProposedOnOldData,  // the same two, and its log has old data
  kOutdatedOnOldData,
  kOnlyOldData,  // it has never recorded a proposal
};

LeaderClaim ClaimOf(const transport::Lineage& own, const transport::Lineage& leader, Term term) {
  if (own.settled && own.identity == leader.identity) return LeaderClaim::kOurs;
  if (leader.settled) return LeaderClaim::kSettled;
  const bool current = leader.term >= std::max(term, own.term);
  if (!membership::PredatesIdentity(leader))
    return current ? LeaderClaim::kProposed : LeaderClaim::kOutdated;
  if (leader.identity == 0) return LeaderClaim::kOnlyOldData;
  return current ? LeaderClaim::kProposedOnOldData : LeaderClaim::kOutdatedOnOldData;
}

// By the member's own stage.
struct LeaderVerdicts {
  LeaderVerdict open;      // it is blank, or all its entries came with a proposal
  LeaderVerdict old_data;  // it has old data, and no settled identity
  LeaderVerdict settled;
};

LeaderVerdicts VerdictsOn(LeaderClaim claim) {
  using enum LeaderClaim;
  using enum LeaderVerdict;
  // clang-format off
  switch (claim) {
    //                               open    old_data settled
    case kOurs:              return {kTake,  kTake,   kTake};
    case kSettled:
    case kProposed:          return {kAdopt, kAdopt,  kDrop};
    case kOutdated:          return {kDrop,  kDrop,   kDrop};
    case kProposedOnOldData: return {kAdopt, kAdopt,  kTake};
    case kOutdatedOnOldData: return {kDrop,  kDrop,   kTake};
    case kOnlyOldData:       return {kDrop,  kTake,   kTake};
  }
  // clang-format on
  return {kDrop, kDrop, kDrop};
}

}  // namespace

LeaderVerdict JudgeLeader(const transport::Lineage& own, const transport::Lineage& leader,
                          Term term) {
  const LeaderVerdicts verdicts = VerdictsOn(ClaimOf(own, leader, term));
  if (own.settled) return verdicts.settled;
  return membership::PredatesIdentity(own) ? verdicts.old_data : verdicts.open;
}

}  // namespace cairn::member
