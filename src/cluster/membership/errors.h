// Why a change of the members is refused.
#pragma once

#include "src/base/status.h"

namespace cairn::membership {

inline Status MemberNotFound() {
  return {StatusCode::kNotFound, Reason::kMemberNotFound, "member not found"};
}
inline Status MemberExists() {
  return {StatusCode::kFailedPrecondition, Reason::kMemberExists, "member ID already exists"};
}
inline Status PeerUrlsExist() {
  return {StatusCode::kFailedPrecondition, Reason::kPeerUrlsExist, "peer URLs already exist"};
}
inline Status BadUrls() {
  return {StatusCode::kInvalidArgument, Reason::kBadPeerUrls, "given member URLs are invalid"};
}
inline Status TooManyLearners() {
  return {StatusCode::kFailedPrecondition, Reason::kTooManyLearners,
          "too many learners in the cluster"};
}
inline Status NotEnoughStarted() {
  return {StatusCode::kFailedPrecondition, Reason::kNotEnoughStarted,
          "not enough members have started"};
}
inline Status NotLearner() {
  return {StatusCode::kFailedPrecondition, Reason::kNotLearner, "can only promote a learner"};
}
inline Status LearnerNotReady() {
  return {StatusCode::kFailedPrecondition, Reason::kLearnerNotReady,
          "the learner has not caught up with the leader"};
}
inline Status Unhealthy() {
  return {StatusCode::kUnavailable, Reason::kUnhealthy, "not enough members are active"};
}

}  // namespace cairn::membership
