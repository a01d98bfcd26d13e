// The calls about trust in a cluster from `cairn init`. All go to the client port of any member. A
// machine joins with these two:
//
//   1. kAuthorityCall, without checking the member. The answer must have the token's fingerprint.
//   2. kRedeemCall with the token's secret, to a member that this authority has signed.
#pragma once

#include <array>
#include <string>
#include <string_view>
#include <vector>

#include "src/base/quoted.h"
#include "src/base/text.h"
#include "src/cluster/trust/record.h"
#include "src/services/frontend/config/address.h"
#include "src/services/frontend/pki.h"

namespace cairn::pki {

inline constexpr char kPeerPort[] = "2380";
using trust::kMemberName;

enum class Role : uint8_t { kMember, kDataNode, kWorker };
inline constexpr std::array<std::string_view, 3> kRoleNames = {"member", "data-node", "worker"};
inline std::string NameOf(Role role) { return std::string(kRoleNames[static_cast<size_t>(role)]); }

inline constexpr int64_t kLongestTokenSeconds = 86'400;

struct Terms {
  Role role = Role::kMember;
  int64_t seconds = 3600;
  std::string address = {};  // empty: any for a member; for a node, that from which it calls
};
void Fields(auto& io, Is<Terms> auto& v) {
  io(v.role, v.seconds, v.address);
  io.Check(v.role <= Role::kWorker && v.seconds > 0 && v.seconds <= kLongestTokenSeconds);
}

struct JoinToken {
  Terms terms;
  uint64_t cluster = 0;     // a restore or a recovery changes it, but keeps the authorities
  std::string host;         // of the member that has made it
  std::string fingerprint;  // of ca.pem
  std::string secret;
  // The hosts of more members. In the text of the token they follow `host`, with commas.
  std::vector<std::string> others = {};
};
void Fields(auto& io, Is<JoinToken> auto& v) {
  io(v.terms, v.cluster, v.host, v.fingerprint, v.secret);
}

struct Application {
  std::string secret;
  // A secret of the machine. With the same one and the same key, it may repeat the call until the token expires.
  std::string claim;
  std::string name, address, public_key;
  // A member's other public keys.
  std::string member_key = {}, root_key = {};
};
void Fields(auto& io, Is<Application> auto& v) {
  io(v.secret, v.claim, v.name, v.address, v.public_key);
  io.Tail(!v.root_key.empty(), v.member_key, v.root_key);
}

// Whom the ports admit: entries of tls::AdmittedHolders. These are hashes, so they tell no user's name.
struct Admitted {
  trust::Names clients, peers;
};
void Fields(auto& io, Is<Admitted> auto& v) {
  io(trust::AsList(v.clients), trust::AsList(v.peers));
}

struct Admission {
  NodeFiles files = {};  // without a certificate for a member, which signs its own
  std::string node_token = {};
  // For a member.
  std::string key = {}, peer_key = {};
  int64_t lifetime_seconds = 0;
  std::optional<trust::Bulletin> bulletin = {};
  std::string chain = {};                 // as in trust::Replacement
  std::optional<Admitted> admitted = {};  // of the bulletin's edition
};
void Fields(auto& io, Is<Admission> auto& v) {
  io(v.files, v.node_token, v.key, v.peer_key, v.lifetime_seconds);
  io.Tail(v.bulletin.has_value(), v.bulletin, v.chain);
  io.Tail(v.admitted.has_value(), v.admitted);
  io.SkipRest();
}

// The times below are seconds since 1970.
struct OpenInvitation {
  std::string id, maker;
  Terms terms;
  int64_t until = 0;
  std::string used_by;  // the machine's name; empty: it is unused
};
void Fields(auto& io, Is<OpenInvitation> auto& v) {
  io(v.id, v.maker, v.terms, v.until, v.used_by);
}

struct UserRequest {
  std::string user;  // empty: the caller
  std::string public_key;
  int64_t seconds = 0;  // 0: --certificate-lifetime, which only the role root may exceed
  // The key's signature of ProofText. A user may revoke its certificates, and with them their keys, so
  // it must not get one for a key that is somebody else's.
  std::string proof;
};
void Fields(auto& io, Is<UserRequest> auto& v) { io(v.user, v.public_key, v.seconds, v.proof); }
inline std::string ProofText(const std::string& public_key) {
  return "cairn certify " + public_key;
}

struct UserFiles {
  std::string authorities, certificate, id;
};
void Fields(auto& io, Is<UserFiles> auto& v) {
  io(v.authorities, v.certificate, v.id);
  io.SkipRest();
}

struct UserCertificate {
  std::string id, user;
  int64_t until = 0;
};
void Fields(auto& io, Is<UserCertificate> auto& v) { io(v.id, v.user, v.until); }

struct RecordRequest {
  std::string certificate;  // with its intermediates, if it has any
  std::string node;         // as in trust::HandMade
};
void Fields(auto& io, Is<RecordRequest> auto& v) { io(v.certificate, v.node); }

struct LeaveNotice {
  NodeId member;
  std::string hash;  // the Fingerprint of a secret
};
void Fields(auto& io, Is<LeaveNotice> auto& v) { io(v.member, v.hash); }

struct ReplaceRequest {
  // That of TrustStatus. A replacement begins only if the cluster still has it, so the call may be
  // repeated. If one is under way, the call only adds to the machines that it does not wait for.
  uint64_t generation = 0;
  trust::Names without = {};
  // For the clients of logins. Nothing: the usual time, or what was said before.
  std::optional<int64_t> wait_seconds = {};
};
void Fields(auto& io, Is<ReplaceRequest> auto& v) {
  io(v.generation, trust::AsList(v.without));
  io.Tail(v.wait_seconds.has_value(), v.wait_seconds);
  io.Check(trust::IsTime(v.wait_seconds.value_or(0)));
}

struct TrustStatus {
  uint64_t generation = 0;  // rises when a replacement begins
  trust::Phase phase = trust::Phase::kSettled;
  std::string authorities = {};              // ca.pem of the member that answers
  trust::Names awaited = {};                 // machines that have not finished the phase
  trust::Names exposed = {};                 // removed members that have the CAs' keys
  trust::Names members = {};                 // that have them rightly
  trust::Names administrators = {};          // users with the role root
  trust::Names certified = {};               // users with a certificate that nothing renews
  std::vector<trust::Node> superseded = {};  // awaited, and a newer node has the same name
  trust::Names renewing = {};                // users with a login
  trust::Names late = {};                    // those of them with a client that lacks the new CA
  int64_t wait_seconds = 0;                  // the phase waits so much longer for these
  uint64_t unasked = 0;                      // as in trust::Record
  std::string hindrance = {};                // why no replacement begins by itself
};
void Fields(auto& io, Is<TrustStatus> auto& v) {
  io(v.generation, v.phase, v.authorities, trust::AsList(v.awaited), trust::AsList(v.exposed),
     trust::AsList(v.members), trust::AsList(v.administrators), trust::AsList(v.certified),
     v.superseded);
  io.Tail(true, trust::AsList(v.renewing), trust::AsList(v.late), v.wait_seconds, v.unasked,
          v.hindrance);
  io.Check(v.phase <= trust::Phase::kDropOld);
  io.SkipRest();
}

struct Standing {
  NodeId from;           // the member that answers
  bool removed = false;  // the one that asks
  // Only for a member. It has no private keys but those that are encrypted for that one.
  std::optional<trust::Bulletin> bulletin = {};
  std::optional<Admitted> admitted = {};  // of the bulletin's edition
};
void Fields(auto& io, Is<Standing> auto& v) {
  io(v.from, v.removed, v.bulletin);
  io.Tail(v.admitted.has_value(), v.admitted);
  io.SkipRest();
}

std::string Fingerprint(std::string_view bytes);
// What `cairn invite ls` shows of the invitation with this Fingerprint of its secret.
std::string InvitationId(std::string_view hash);
std::string FormatJoinToken(const JoinToken& token);
Result<JoinToken> ParseJoinToken(std::string_view text);

// For the audit log.
inline std::string AuditField(const char* name, std::string_view value) {
  return Quoted(name) + ":" + Quoted(value.substr(0, 256));
}
inline audit::Details DescribeId(const std::string& id, const frontend::Empty*) {
  return {.request = "{" + AuditField("id", id.substr(0, 16)) + "}"};
}
inline audit::Details DescribeInvite(const Terms& terms, const std::string* answer) {
  const Result<JoinToken> token = ParseJoinToken(answer != nullptr ? *answer : "");
  const std::string id =
      token.ok() ? "," + AuditField("id", InvitationId(Fingerprint(token->secret))) : "";
  return {.request = "{" + AuditField("role", NameOf(terms.role)) + id + "}"};
}
inline audit::Details DescribeReplace(const ReplaceRequest& wish, const TrustStatus*) {
  const std::string names = Join({wish.without.begin(), wish.without.end()}, ",");
  return {.request = "{" + AuditField("without", names) + "}"};
}
inline audit::Details DescribeSignUser(const UserRequest& wish, const UserFiles* made) {
  return {.request = "{" + AuditField("user", wish.user) + "," +
                     AuditField("id", made != nullptr ? made->id : "") + "}"};
}
inline audit::Details DescribeRecord(const RecordRequest&, const UserCertificate* made) {
  if (made == nullptr) return {};
  return {.request = "{" + AuditField("name", made->user) + "," + AuditField("id", made->id) + "}"};
}

// The answer is the text of a JoinToken.
inline constexpr frontend::Call<Terms, std::string> kInviteCall{
    "/cairnpb.Join/Invite", frontend::Permission::kRoot, DescribeInvite, frontend::kByAllMembers};
// The answer is ca.pem.
inline constexpr frontend::Call<frontend::Empty, std::string> kAuthorityCall{
    "/cairnpb.Join/Authority", frontend::Permission::kAnybody, frontend::OnlyReads,
    frontend::kByAllMembers};
inline constexpr frontend::Call<Application, Admission> kRedeemCall{
    "/cairnpb.Join/Redeem", frontend::kWithToken, frontend::WritesOwnLine, frontend::kByAllMembers};
inline constexpr frontend::Call<frontend::Empty, std::vector<OpenInvitation>> kInvitationsCall{
    "/cairnpb.Trust/Invitations", frontend::Permission::kRoot, frontend::OnlyReads,
    frontend::kByAllMembers};
// Takes the id of an OpenInvitation.
inline constexpr frontend::Call<std::string, frontend::Empty> kEndInvitationCall{
    "/cairnpb.Trust/EndInvitation", frontend::Permission::kRoot, DescribeId,
    frontend::kByAllMembers};
inline constexpr frontend::Call<frontend::Empty, TrustStatus> kTrustStatusCall{
    "/cairnpb.Trust/Status", frontend::Permission::kRoot, frontend::OnlyReads,
    frontend::kByAllMembers};
inline constexpr frontend::Call<ReplaceRequest, TrustStatus> kReplaceCall{
    "/cairnpb.Trust/Replace", frontend::Permission::kRoot, DescribeReplace,
    frontend::kByAllMembers};
// For a member whose peers refuse it, so it needs no login.
inline constexpr frontend::Call<NodeId, Standing> kStandingCall{
    "/cairnpb.Trust/Standing", frontend::Permission::kAnybody, frontend::OnlyReads,
    frontend::kByAllMembers};

inline constexpr frontend::Call<UserRequest, UserFiles> kSignUserCall{
    "/cairnpb.Trust/SignUser", frontend::kOwnerOrRoot, DescribeSignUser, frontend::kByAllMembers};
// The same for `cairn login`. From format 7 on, the certificate becomes a login.
inline constexpr frontend::Call<UserRequest, UserFiles> kSignLoginCall{
    "/cairnpb.Trust/SignLogin", frontend::kOwnerOrRoot, DescribeSignUser, frontend::kByAllMembers};
inline constexpr frontend::Call<frontend::Empty, std::vector<UserCertificate>> kCertificatesCall{
    "/cairnpb.Trust/Certificates", frontend::kOwnerOrRoot, frontend::OnlyReads,
    frontend::kByAllMembers};
// Takes the id of a UserCertificate.
inline constexpr frontend::Call<std::string, frontend::Empty> kRevokeCall{
    "/cairnpb.Trust/Revoke", frontend::kOwnerOrRoot, DescribeId, frontend::kByAllMembers};
inline constexpr frontend::Call<RecordRequest, UserCertificate> kRecordCall{
    "/cairnpb.Trust/Record", frontend::Permission::kRoot, DescribeRecord, frontend::kByAllMembers};

inline constexpr frontend::Permission kWithSecretOfLeave = frontend::Permission::kAnybody;
// See trust::AnnounceLeave.
inline constexpr frontend::Call<LeaveNotice, frontend::Empty> kLeavingCall{
    "/cairnpb.Trust/Leaving", frontend::Permission::kRoot, frontend::AlwaysChanges,
    frontend::kByAllMembers};
// Takes that notice's secret. It also has the member's disks forgotten, and is Unavailable until they are
// away. It may be repeated.
inline constexpr frontend::Call<std::string, frontend::Empty> kLeftCall{
    "/cairnpb.Trust/Left", kWithSecretOfLeave, frontend::WritesOwnLine, frontend::kByAllMembers};

using config::IsHost;
using config::UrlOf;

inline constexpr std::string_view kDefaultLifetime = "2160h";
// --certificate-lifetime, in seconds.
Result<int64_t> ReadLifetime(std::string_view text);

}  // namespace cairn::pki
