// Commands: how the state machine interprets an entry's data. One byte is the kind. The rest is the
// client's protobuf message, exactly as it arrived, so it is never encoded again.
//
// Kinds are part of the log's format: a number never gets a second meaning. All members refuse a
// command of an unknown kind, or with a malformed body, in the same way. It changes nothing.
//
// Members propose some kinds themselves, for their members, alarms and compactions. Those bodies
// began as etcd's messages, but are frozen formats of the log now. So their encoders need no front
// end, and do not follow later changes of etcd's API.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "src/base/status.h"

namespace cairn::command {

enum class Kind : uint8_t {
  kPut = 1,          // etcdserverpb.PutRequest
  kDeleteRange = 2,  // etcdserverpb.DeleteRangeRequest
  kTxn = 3,          // etcdserverpb.TxnRequest
  // etcdserverpb.Member with ID, name and clientURLs, sent when a member starts
  kMemberAttributes = 4,
  kCompact = 5,  // etcdserverpb.CompactionRequest
  kAlarm = 6,    // etcdserverpb.AlarmRequest
  // Leases. Only the leader proposes kLeaseExpire and kLeaseCheckpoint (src/store/lease/entries.h).
  kLeaseGrant = 7,        // etcdserverpb.LeaseGrantRequest with the final id and TTL
  kLeaseRevoke = 8,       // etcdserverpb.LeaseRevokeRequest
  kLeaseExpire = 11,      // term, index, ids
  kLeaseCheckpoint = 12,  // term, index, ids with the time left
  kMemberUpdate = 16,     // etcdserverpb.MemberUpdateRequest
  // These are only valid together with a change of the configuration.
  kMemberAdd = 17,      // etcdserverpb.Member: ID, peerURLs and isLearner
  kMemberRemove = 18,   // etcdserverpb.MemberRemoveRequest
  kMemberPromote = 19,  // etcdserverpb.MemberPromoteRequest
  kMemberRestore = 22,  // membership::EncodeMember: restores the member when a change is undone
  kMemberWitness = 64,  // etcdserverpb.Member: ID and name; came with version::kManyGroups
  // See docs/operating/versions.md. Bodies: src/cluster/version/versions.h.
  kMemberVersion = 20,   // the versions that a member supports
  kClusterVersion = 21,  // the version that all members write
  // A guard, then another command (src/services/etcd/state/guard.h).
  // This and all below came with version::kGuardedCommands.
  kGuarded = 23,
  // Users and roles (auth_applier.h). Passwords are in `hashedPassword`; `password` is empty.
  kAuthEnable = 24,            // the secret that signs tokens: auth::kSecretBytes random bytes
  kAuthDisable = 25,           // empty
  kUserAdd = 26,               // etcdserverpb.AuthUserAddRequest
  kUserDelete = 27,            // etcdserverpb.AuthUserDeleteRequest
  kUserChangePassword = 28,    // etcdserverpb.AuthUserChangePasswordRequest
  kUserGrantRole = 29,         // etcdserverpb.AuthUserGrantRoleRequest
  kUserRevokeRole = 30,        // etcdserverpb.AuthUserRevokeRoleRequest
  kRoleAdd = 31,               // etcdserverpb.AuthRoleAddRequest
  kRoleDelete = 32,            // etcdserverpb.AuthRoleDeleteRequest
  kRoleGrantPermission = 33,   // etcdserverpb.AuthRoleGrantPermissionRequest
  kRoleRevokePermission = 34,  // etcdserverpb.AuthRoleRevokePermissionRequest
  // These came with version::kFifth: docs/internals/store.md#users.
  kSetClosed = 46,     // a message whose field 1 is a bool
  kClusterUsers = 47,  // auth::Directory::CopyFor
  kStoreMap = 48,      // placement::MapCommand; came with version::kManyGroups
  // These came with version::kSixth, and belong to the first group.
  kSettings = 49,  // changes the cluster's settings
  kTrust = 50,     // changes its invitations, keys or CAs
  kSite = 52,      // changes whether it takes writes, or follows another site
  // 53 is that of a standby's store `files`: src/objects/ledger/following.h.
  // 96 to 101 are ZooKeeper's: src/services/zookeeper/machine/commands.h.
  kRehearsal = 127,  // a put in a format that exists only in version::kRehearsal
  // 255 is part of replica::kBatchMark.
};

// Replaces *to with the command. A caller that reuses the string avoids allocations.
inline void Encode(Kind kind, std::string_view message, std::string* to) {
  to->clear();
  to->reserve(1 + message.size());
  to->push_back(static_cast<char>(kind));
  to->append(message);
}

// The answer to a command whose body does not decode.
inline Status Malformed() {
  return {StatusCode::kInvalidArgument, Reason::kOther, "the request cannot be parsed"};
}

// The answer to a command of a kind that this store does not have.
inline Status Unknown() {
  return {StatusCode::kUnimplemented, Reason::kOther, "unknown kind of command"};
}

}  // namespace cairn::command
