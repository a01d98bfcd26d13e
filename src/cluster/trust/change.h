// The changes of a Record, which are the bodies of command::Kind::kTrust. They need VersionOf.
//
// The rules are pure functions. So a member tries a change on its own copy first, and proposes neither
// what would be refused nor what would change nothing. Each change may be repeated.
#pragma once

#include <cstddef>
#include <string>
#include <variant>

#include "src/base/status.h"
#include "src/cluster/trust/record.h"
#include "src/cluster/version/version.h"
#include "src/store/auth/directory.h"

namespace cairn::trust {

inline constexpr version::Version kRecordedKeys = version::kSeventh;

// The whole record is in memory, and is written anew with each change.
inline constexpr size_t kMostInvitations = 1024;
inline constexpr size_t kMostCertificates = 4096;
// For a user who makes its own. Revoked ones count until they expire.
inline constexpr size_t kMostOwnCertificates = 64;

// Only does what precedes every change: it ends what has lost its reason, or has expired.
struct Tidy {};
void Fields(auto& /*io*/, Is<Tidy> auto& /*v*/) {}

// These two need the role root.
struct Invite {
  std::string hash;
  Invitation invitation;  // the caller becomes its maker
};
void Fields(auto& io, Is<Invite> auto& v) { io(v.hash, v.invitation); }
struct EndInvitation {
  std::string hash;
};
void Fields(auto& io, Is<EndInvitation> auto& v) { io(v.hash); }

// Reserves an invitation for one machine.
struct Claim {
  std::string hash, claimant, name;
  int64_t now = 0;
};
void Fields(auto& io, Is<Claim> auto& v) {
  io(v.hash, v.claimant, v.name, v.now);
  io.Check(IsTime(v.now));
}
Status MayClaim(const Record& record, const Claim& claim);
// These two record the machine that has claimed an invitation. It gets nothing before one has succeeded.
struct AdmitMember {
  std::string hash;
  Member member;  // the cluster must have it
};
void Fields(auto& io, Is<AdmitMember> auto& v) { io(v.hash, v.member); }
struct AdmitNode {
  std::string hash, node_token;  // only the first token counts
  Node node;
};
void Fields(auto& io, Is<AdmitNode> auto& v) { io(v.hash, v.node_token, v.node); }

// A member says which keys it has, and which edition it uses.
struct Publish {
  Member member;
  std::string formerly = {};  // the peer key that its machine has replaced
};
void Fields(auto& io, Is<Publish> auto& v) { io(v.member, v.formerly); }

struct NoteNode {
  Node node;
};
void Fields(auto& io, Is<NoteNode> auto& v) { io(v.node); }
struct EndNode {
  std::string identity;
};
void Fields(auto& io, Is<EndNode> auto& v) { io(v.identity); }

// These two are for the certificate's user, and for those with the role root.
struct Certify {
  std::string key;
  Certificate certificate;
};
void Fields(auto& io, Is<Certify> auto& v) { io(v.key, v.certificate); }
struct Revoke {
  std::string key;
};
void Fields(auto& io, Is<Revoke> auto& v) { io(v.key); }

// These two need the role root. They do nothing unless `generation` is that of the record.
struct Begin {
  uint64_t generation = 0;
  Replacement replacement;
};
void Fields(auto& io, Is<Begin> auto& v) { io(v.generation, v.replacement); }
struct Exempt {
  uint64_t generation = 0;
  Names machines;
};
void Fields(auto& io, Is<Exempt> auto& v) { io(v.generation, AsList(v.machines)); }
// Ends the current phase, if it waits for nobody.
struct Advance {};
void Fields(auto& /*io*/, Is<Advance> auto& /*v*/) {}

// ---- The rest needs kRecordedKeys.

// From here on, a signature of the CAs is not enough to get in.
struct AdmitOnlyRecorded {};
void Fields(auto& /*io*/, Is<AdmitOnlyRecorded> auto& /*v*/) {}

// It needs the role root. Revoke undoes it.
struct NoteHandMade {
  std::string key;
  HandMade made;
};
void Fields(auto& io, Is<NoteHandMade> auto& v) { io(v.key, v.made); }

// After a restore, a member brings back the certificates that are newer than the backup.
struct Recall {
  std::map<std::string, Certificate> certificates;
  std::map<std::string, HandMade> hand_made;
  Names logins = {};
};
void Fields(auto& io, Is<Recall> auto& v) {
  io(v.certificates, v.hand_made);
  io.Tail(!v.logins.empty(), AsList(v.logins));
}

// `cairn leave` announces itself as root before the member is removed, and tells its secret once it has
// erased the keys. So whoever finds a machine that was removed otherwise cannot claim that.
struct AnnounceLeave {
  NodeId member;
  std::string hash;  // of the secret
};
void Fields(auto& io, Is<AnnounceLeave> auto& v) { io(v.member, v.hash); }
struct NoteErased {
  std::string hash;
};
void Fields(auto& io, Is<NoteErased> auto& v) { io(v.hash); }
// The removed member that has announced this hash, or null.
const Member* FindLeaver(const Record& record, const std::string& hash);

// A removed member has the secret that signs login tokens, and could make one of root. If a member has
// been removed since the last time, the applier gives this one to auth::Directory::RenewSecret.
struct RenewLogins {
  std::string secret;
};
void Fields(auto& io, Is<RenewLogins> auto& v) {
  io(v.secret);
  io.Check(v.secret.size() == 2 * auth::kSecretBytes);
}

// Like Certify, and the certificate becomes a login.
struct CertifyLogin {
  Certify certify;
};
void Fields(auto& io, Is<CertifyLogin> auto& v) { io(v.certify); }
// Its client has proved that it has the key. It is refused for a login that was revoked.
struct ExtendLogin {
  std::string key;
  int64_t until = 0;
  std::string shown = {};  // the CA of the client's certificate; empty: as before
};
void Fields(auto& io, Is<ExtendLogin> auto& v) {
  io(v.key, v.until, v.shown);
  io.Check(IsTime(v.until));
}

// For the replacement that is under way, or else the next. It needs the role root.
struct WaitForLogins {
  int64_t seconds = 0;
};
void Fields(auto& io, Is<WaitForLogins> auto& v) {
  io(v.seconds);
  io.Check(IsTime(v.seconds));
}
// It needs no role, and does nothing if HarmOfUnasked finds any.
struct BeginUnasked {
  Begin begin;
};
void Fields(auto& io, Is<BeginUnasked> auto& v) { io(v.begin); }

// These two have what another site has told through the repository.
struct NoteStandbys {
  std::vector<Standby> standbys;
};
void Fields(auto& io, Is<NoteStandbys> auto& v) { io(v.standbys); }
struct RevokeAsFollowed {
  Names keys;
};
void Fields(auto& io, Is<RevokeAsFollowed> auto& v) { io(AsList(v.keys)); }

// The order is part of the format.
using Change =
    std::variant<Tidy, Invite, EndInvitation, Claim, AdmitMember, AdmitNode, Publish, NoteNode,
                 EndNode, Certify, Revoke, Begin, Exempt, Advance, AdmitOnlyRecorded, NoteHandMade,
                 Recall, AnnounceLeave, NoteErased, RenewLogins, CertifyLogin, ExtendLogin,
                 WaitForLogins, BeginUnasked, NoteStandbys, RevokeAsFollowed>;

// Whether all members must know kRecordedKeys before one proposes this.
inline bool NeedsRecordedKeys(const Change& change) {
  return change.index() >= Change(AdmitOnlyRecorded()).index();
}

struct Command {
  // As the proposer knows it. The applier's own id will not do, because a recovery replays the log.
  ClusterId cluster;
  int64_t reached = 0;  // a time that a majority has reached; 0: nothing expires
  auth::Caller caller = {};
  Change change = {};
};
void Fields(auto& io, Is<Command> auto& v) {
  io(v.cluster, v.reached, v.caller.name, v.caller.since, v.change);
}

// The rest of the first group's state.
struct Facts {
  const mvcc::Store& store;
  const membership::Cluster& cluster;
  const auth::Directory& users;
};

// The record after the command, or why that is refused.
Result<Record> Apply(Record record, const Command& command, const Facts& facts);
// The record after a change of the users. Call it in that entry, or a new user of the same name could
// inherit an invitation or a certificate.
Record FollowUsers(Record record, const auth::Directory& users);

}  // namespace cairn::trust
