// Identity: who the member in a data directory is (docs/reference/formats/disk.md#identity).
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "src/base/random.h"
#include "src/base/status.h"
#include "src/base/types.h"
#include "src/cluster/membership/member.h"
#include "src/env/file.h"

namespace cairn::datadir {

struct Identity {
  ClusterId cluster;
  NodeId self;
  std::string name;
  std::string token;
  // In order of id; ids, names and peer URLs. They are the state before the log's first entry, so
  // they never change: a member that replayed the log with others would get other results.
  std::vector<membership::Member> first_members;
  bool complete = false;
  // The cluster removed this member, or it began with this folder after losing its data. It must
  // not take part.
  bool removed = false;
  // Whether this member was the only voter, as far as it last knew. Not set: it never knew, as in
  // folders of earlier versions.
  std::optional<bool> noted_alone = {};
  bool forced = false;  // the last start was one with --force-new-cluster
  // The id of this member's log, so that no other member's log is taken for it. 0: no log yet. Not
  // set: not recorded, as in folders of earlier versions.
  std::optional<uint64_t> log = {};
  // etcd's tool has named the first members (src/services/etcd/restore/conversion.h), so the flags
  // need not.
  bool converted = false;

  // No other member could tell this one what it has lost. Uses the recorded value, or else the
  // first members.
  bool alone() const;

  friend bool operator==(const Identity&, const Identity&) = default;
};

std::string EncodeIdentity(const Identity& identity);
// DataLoss: the bytes are damaged, or of a version that this program does not know.
Result<Identity> DecodeIdentity(std::string_view bytes);

// The identity according to its two files.
struct FoundIdentity {
  Identity identity;
  Status damage;  // DataLoss: one file is damaged or missing; `identity` comes from the other
};
// The identity of the member in `data_dir`. NotFound: there is none. DataLoss: both files are
// damaged. Every error message contains a path.
Result<FoundIdentity> ReadIdentity(env::FileSystem& files, const std::string& data_dir);
// The identity is durable when this returns. After a crash during the call, one of the two files
// may still have the old one. `lock_out`: it does LockOutOldPrograms in the same step.
Status WriteIdentity(env::FileSystem& files, const std::string& data_dir, const Identity& identity,
                     bool lock_out = false);

// Gives both files a version that releases before 0.5.0 refuse. WriteIdentity keeps that version.
Status LockOutOldPrograms(env::FileSystem& files, const std::string& data_dir);

// --initial-cluster must name the address of one of these members. Otherwise the folder may be a
// copy, which would vote beside its original. They are the first members, unless others were noted.
std::vector<membership::Member> ExpectedMembers(env::FileSystem& files, const std::string& data_dir,
                                                const Identity& identity);
// For a member that was recovered, or has joined. They get a file of their own, because 0.4.0 must
// still read the identity.
Status NoteExpectedMembers(env::FileSystem& files, const std::string& data_dir,
                           std::span<const membership::Member> members);
// The removal is durable with the next WriteIdentity.
Status ForgetExpectedMembers(env::FileSystem& files, const std::string& data_dir);

// `cairn restore` keeps this file in the folder `member` until the identity is written. With it and
// without an identity, no member starts there.
inline constexpr std::string_view kRestoreMark = "restoring";

// A random id, so that no other cluster has the same one, whatever URLs and token it was given.
ClusterId DrawClusterId(Random& random);

// Advice for a file or folder that belongs to another user; empty for other errors.
std::string_view AsWhom(const Status& why);

// Checks that the log in `wal_dir`, if there is one, belongs to this member. FailedPrecondition: it
// does not; the message says what to do. If no log id was recorded, the log found there is
// accepted. So is a log too damaged to tell.
Status CheckWhoseLog(env::FileSystem& files, const std::string& wal_dir, Identity* identity);

// In the format of --initial-cluster: "m1=http://10.0.0.1:2380,m2=http://10.0.0.2:2380".
std::string ToString(std::span<const membership::Member> members);

}  // namespace cairn::datadir
