#include "src/services/frontend/etcd/errors.h"

#include <algorithm>
#include <iterator>
#include <string>
#include <string_view>
#include <utility>

#include "src/base/check.h"
#include "src/services/frontend/etcd/metadata.h"

namespace cairn::etcd {
namespace {

struct Known {
  Reason reason;
  StatusCode code;
  std::string_view text;
};

// The codes and texts of etcd's package rpctypes.
constexpr Known kKnown[] = {
    {Reason::kStopped, StatusCode::kUnavailable, "etcdserver: server stopped"},
    // This code makes clients try another member.
    {Reason::kDamaged, StatusCode::kUnavailable, "etcdserver: corrupt cluster"},
    {Reason::kTooManyRequests, StatusCode::kResourceExhausted, "etcdserver: too many requests"},
    {Reason::kRequestTooLarge, StatusCode::kInvalidArgument, "etcdserver: request is too large"},
    {Reason::kTimedOut, StatusCode::kUnavailable, "etcdserver: request timed out"},
    {Reason::kLeaderLost, StatusCode::kUnavailable,
     "etcdserver: request timed out, possibly due to previous leader failure"},
    {Reason::kConnectionLost, StatusCode::kUnavailable,
     "etcdserver: request timed out, possibly due to connection lost"},
    {Reason::kLeaderChanged, StatusCode::kUnavailable, "etcdserver: leader changed"},
    {Reason::kNoLeader, StatusCode::kUnavailable, "etcdserver: no leader"},
    {Reason::kNotLeader, StatusCode::kFailedPrecondition, "etcdserver: not leader"},
    {Reason::kBadTransferee, StatusCode::kFailedPrecondition, "etcdserver: bad leader transferee"},

    {Reason::kCompacted, StatusCode::kOutOfRange,
     "etcdserver: mvcc: required revision has been compacted"},
    {Reason::kFutureRevision, StatusCode::kOutOfRange,
     "etcdserver: mvcc: required revision is a future revision"},
    {Reason::kEmptyRange, StatusCode::kInvalidArgument, "mvcc: watcher range is empty"},
    {Reason::kWatchExists, StatusCode::kInvalidArgument,
     "mvcc: duplicate watch ID provided on the WatchStream"},

    {Reason::kLeaseNotFound, StatusCode::kNotFound, "etcdserver: requested lease not found"},
    {Reason::kLeaseExists, StatusCode::kFailedPrecondition, "etcdserver: lease already exists"},
    {Reason::kTtlTooLarge, StatusCode::kOutOfRange, "etcdserver: too large lease TTL"},

    {Reason::kMemberNotFound, StatusCode::kNotFound, "etcdserver: member not found"},
    {Reason::kMemberExists, StatusCode::kFailedPrecondition, "etcdserver: member ID already exist"},
    {Reason::kPeerUrlsExist, StatusCode::kFailedPrecondition,
     "etcdserver: Peer URLs already exists"},
    {Reason::kBadPeerUrls, StatusCode::kInvalidArgument,
     "etcdserver: given member URLs are invalid"},
    {Reason::kTooManyLearners, StatusCode::kFailedPrecondition,
     "etcdserver: too many learner members in cluster"},
    {Reason::kNotEnoughStarted, StatusCode::kFailedPrecondition,
     "etcdserver: re-configuration failed due to not enough started members"},
    {Reason::kNotLearner, StatusCode::kFailedPrecondition,
     "etcdserver: can only promote a learner member"},
    {Reason::kLearnerNotReady, StatusCode::kFailedPrecondition,
     "etcdserver: can only promote a learner member which is in sync with leader"},
    {Reason::kUnhealthy, StatusCode::kUnavailable, "etcdserver: unhealthy cluster"},

    {Reason::kAuthNotEnabled, StatusCode::kFailedPrecondition,
     "etcdserver: authentication is not enabled"},
    {Reason::kAuthFailed, StatusCode::kInvalidArgument,
     "etcdserver: authentication failed, invalid user ID or password"},
    {Reason::kInvalidAuthToken, StatusCode::kUnauthenticated, "etcdserver: invalid auth token"},
    {Reason::kOldAuthRevision, StatusCode::kInvalidArgument,
     "etcdserver: revision of auth store is old"},
    {Reason::kInvalidAuthManagement, StatusCode::kInvalidArgument,
     "etcdserver: invalid auth management"},
    {Reason::kPermissionDenied, StatusCode::kPermissionDenied, "etcdserver: permission denied"},
    {Reason::kPermissionNotGiven, StatusCode::kInvalidArgument, "etcdserver: permission not given"},
    {Reason::kPermissionNotGranted, StatusCode::kFailedPrecondition,
     "etcdserver: permission is not granted to the role"},
    {Reason::kNoRootUser, StatusCode::kFailedPrecondition, "etcdserver: root user does not exist"},
    {Reason::kNoRootRole, StatusCode::kFailedPrecondition,
     "etcdserver: root user does not have root role"},
    {Reason::kUserEmpty, StatusCode::kInvalidArgument, "etcdserver: user name is empty"},
    {Reason::kUserExists, StatusCode::kFailedPrecondition, "etcdserver: user name already exists"},
    {Reason::kUserNotFound, StatusCode::kFailedPrecondition, "etcdserver: user name not found"},
    {Reason::kRoleEmpty, StatusCode::kInvalidArgument, "etcdserver: role name is empty"},
    {Reason::kRoleExists, StatusCode::kFailedPrecondition, "etcdserver: role name already exists"},
    {Reason::kRoleNotFound, StatusCode::kFailedPrecondition, "etcdserver: role name not found"},
    {Reason::kRoleNotGranted, StatusCode::kFailedPrecondition,
     "etcdserver: role is not granted to the user"},

    {Reason::kKeyNotFound, StatusCode::kInvalidArgument, "etcdserver: key not found"},
    {Reason::kNoSpace, StatusCode::kResourceExhausted, "etcdserver: mvcc: database space exceeded"},
    {Reason::kCorrupt, StatusCode::kDataLoss, "etcdserver: corrupt cluster"},
};

const Known* Find(Reason reason) {
  const Known* const found = std::ranges::find(kKnown, reason, &Known::reason);
  return found == std::end(kKnown) ? nullptr : found;
}

}  // namespace

Status EtcdError(Reason reason) {
  const Known* const known = Find(reason);
  CHECK(known != nullptr, "etcd has no such error");
  return {known->code, std::string(known->text)};
}

Status ToEtcdError(const Status& why) {
  if (why.reason() == Reason::kNone) return why;
  // If etcd has no such error, the text is our own. A leader's refusal arrives with the prefix.
  const std::string prefix = why.message().starts_with("etcdserver: ") ? "" : "etcdserver: ";
  Status told = Find(why.reason()) != nullptr ? EtcdError(why.reason())
                                              : Status(why.code(), prefix + why.message());
  return why.outcome_unknown() ? Status::OutcomeUnknown(std::move(told)) : told;
}

bool IsEtcdError(const Status& answer, Reason reason) {
  return answer.message() == EtcdError(reason).message();
}

Status NoLeader() { return EtcdError(Reason::kNoLeader); }

Status Stopped(const Status& why) {
  return {StatusCode::kUnavailable,
          EtcdError(Reason::kStopped).message() + ": " + ToEtcdError(why).message()};
}

Status Corrupt(const Status& damage) {
  return {StatusCode::kUnavailable,
          EtcdError(Reason::kDamaged).message() + ": " + damage.message()};
}

Status NotForLearners(const http::CallInfo& info) {
  const std::string_view version = info.metadata[kClientApiVersion];  // such as "3.5"
  const bool before_3_6 = version.size() == 3 && version.starts_with("3.") && version[2] < '6';
  return {before_3_6 ? StatusCode::kUnavailable : StatusCode::kFailedPrecondition,
          "etcdserver: rpc not supported for learner"};
}

Status BadDowngradeTarget() {
  return {StatusCode::kInvalidArgument, "etcdserver: invalid downgrade target version"};
}

Status MalformedDowngradeTarget() {
  return {StatusCode::kInvalidArgument, "etcdserver: wrong downgrade target version format"};
}

Status MalformedRequest() {
  return {StatusCode::kInternal, "grpc: the request message cannot be parsed"};
}

}  // namespace cairn::etcd
