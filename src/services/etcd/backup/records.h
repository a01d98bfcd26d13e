// What etcd's database holds: its buckets, and the records in them.
//
//     bucket           key                             value
//     key              revision; a tombstone has a 't' mvccpb.KeyValue
//     meta             one of the names below          see below
//     lease            id, 8 bytes, big-endian         leasepb.Lease
//     alarm            etcdserverpb.AlarmMember        empty
//     auth             authEnabled, authRevision       a byte; 8 bytes, big-endian
//     authUsers        name                            authpb.User
//     authRoles        name                            authpb.Role
//
// The buckets `members`, `members_removed` and `cluster` describe a running cluster. They are empty
// in a backup, and so are those parts of `meta` that belong to the log: whoever starts from a backup
// begins a new cluster.
//
// Encode writes the very bytes that etcd writes, because etcd's hashes cover them. Decode returns
// nothing if etcd cannot have written the record.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "src/store/alarm/alarms.h"
#include "src/store/auth/directory.h"
#include "src/store/mvcc/store.h"

namespace cairn::etcd::backup {

inline constexpr std::string_view kKeyBucket = "key";
inline constexpr std::string_view kMetaBucket = "meta";
inline constexpr std::string_view kLeaseBucket = "lease";
inline constexpr std::string_view kAlarmBucket = "alarm";
inline constexpr std::string_view kAuthBucket = "auth";
inline constexpr std::string_view kUsersBucket = "authUsers";
inline constexpr std::string_view kRolesBucket = "authRoles";
inline constexpr std::string_view kMembersBucket = "members";
inline constexpr std::string_view kRemovedMembersBucket = "members_removed";
inline constexpr std::string_view kClusterBucket = "cluster";

// Keys in `meta`. A compaction is finished once the file no longer holds what it hides.
inline constexpr std::string_view kScheduledCompaction = "scheduledCompactRev";  // Revision
inline constexpr std::string_view kFinishedCompaction = "finishedCompactRev";    // Revision

// Keys in `auth`.
inline constexpr std::string_view kAuthEnabled = "authEnabled";    // Flag
inline constexpr std::string_view kAuthRevision = "authRevision";  // Number

struct Record {
  std::string key;
  std::string value;
  friend bool operator==(const Record&, const Record&) = default;
};

// ---- Values of `meta` and `auth`

std::string EncodeNumber(uint64_t number);
std::optional<uint64_t> DecodeNumber(std::string_view value);
std::string EncodeFlag(bool flag);
std::optional<bool> DecodeFlag(std::string_view value);
// In the bucket `key`, the revision of a deletion has a mark. Decoding ignores it.
std::string EncodeRevision(mvcc::Revision revision, bool deletion = false);
std::optional<mvcc::Revision> DecodeRevision(std::string_view value);

// ---- Bucket `key`

// Replaces the contents of `record`, so that its memory is used again.
void EncodeChange(const mvcc::Change& change, Record* record);
// The size of that record's value.
size_t EncodedValueBytes(const mvcc::Change& change);
// The change holds views of `key` and `value`. A deletion has only its key and revision, as
// mvcc::Change says.
std::optional<mvcc::Change> DecodeChange(std::string_view key, std::string_view value);

// ---- The other buckets

struct Lease {
  int64_t id = 0;
  int64_t ttl = 0;        // as granted, in seconds
  int64_t remaining = 0;  // seconds left at the last checkpoint; 0: the whole TTL
  friend bool operator==(const Lease&, const Lease&) = default;
};
Record Encode(const Lease& lease);
std::optional<Lease> DecodeLease(std::string_view key, std::string_view value);

Record Encode(const alarm::Alarm& alarm);
std::optional<alarm::Alarm> DecodeAlarm(std::string_view key);

struct User {
  std::string name;
  std::string password_hash;  // as crypt(3) writes it; empty: none
  bool no_password = false;
  std::vector<std::string> roles;
  friend bool operator==(const User&, const User&) = default;
};
Record Encode(const User& user);
std::optional<User> DecodeUser(std::string_view key, std::string_view value);

struct Role {
  std::string name;
  std::vector<auth::Permission> permissions;
  friend bool operator==(const Role&, const Role&) = default;
};
Record Encode(const Role& role);
std::optional<Role> DecodeRole(std::string_view key, std::string_view value);

}  // namespace cairn::etcd::backup
