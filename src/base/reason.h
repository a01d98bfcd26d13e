// Reason: what went wrong, where a caller may need to tell it apart from other errors of the same
// code. The module that makes the error chooses it; the services for clients turn it into the codes
// and texts of their API. fixed_words.h says how a reason crosses a wire. Some formats hold the
// numbers, so add new reasons at the end. A Status has room for 128.
#pragma once

#include <cstdint>

namespace cairn {

enum class Reason : uint8_t {
  kNone,   // a failure of the disk, the network or the program
  kOther,  // a refusal that only the message explains

  // From a replica.
  kStopped,
  kDamaged,  // its data is being replaced
  kTooManyRequests,
  kRequestTooLarge,
  kTimedOut,
  kLeaderLost,      // timed out, and the leader has changed or gone meanwhile
  kConnectionLost,  // timed out under the same leader
  kLeaderChanged,   // the new leader cannot do it yet
  kNotLeader,
  kNoLeader,
  kBadTransferee,
  kConfChangeRefused,

  // From the store and its watches.
  kCompacted,
  kFutureRevision,
  kEmptyRange,
  kWatchExists,

  // About leases.
  kLeaseNotFound,
  kLeaseExists,
  kTtlTooLarge,

  // About members.
  kMemberNotFound,
  kMemberExists,
  kPeerUrlsExist,
  kBadPeerUrls,
  kTooManyLearners,
  kNotEnoughStarted,
  kNotLearner,
  kLearnerNotReady,
  kUnhealthy,

  // About users, roles and permissions.
  kAuthNotEnabled,
  kAuthFailed,        // a wrong name or password
  kInvalidAuthToken,  // also one whose user or password is gone
  kOldAuthRevision,   // another program made the token, before the last change of users or roles
  kInvalidAuthManagement,
  kPermissionDenied,
  kPermissionNotGiven,
  kPermissionNotGranted,
  kNoRootUser,
  kNoRootRole,
  kUserEmpty,  // also: a call that says nothing about its user
  kUserExists,
  kUserNotFound,
  kRoleEmpty,
  kRoleExists,
  kRoleNotFound,
  kRoleNotGranted,

  // From the state machine.
  kFenced,  // the lock that the request depends on is not held any more
  kKeyNotFound,
  kNoSpace,  // the alarm of that name is on
  kCorrupt,  // likewise

  // From a peer that refuses a connection.
  kPeerHasNoData,
  kDifferentClusters,

  // From a shard. The call has had no effect.
  kStaleRevision,
  kKeyHeld,
  kMustYield,
  kKeysMoving,
  kShardGone,

  // From other kinds of store.
  kBytesLost,  // of an object
  kNotAVolume,

  // From a connection.
  kUnknownCa,         // the CA that we trust does not vouch for the other side
  kCertificateDates,  // its certificate has expired, or is not valid yet
  kTlsMismatch,       // any other refusal of a certificate, or only one side speaks TLS
  kClosedByServer,

  // S3's error codes of these names.
  kS3AccessDenied,
  kS3InvalidBucketState,
  kS3NoSuchBucket,
  kS3NotImplemented,
};

}  // namespace cairn
