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

#include "src/cluster/trust/record.h"
#include "src/services/common/config/address.h"
#include "src/services/common/pki.h"

namespace cairn::pki {

// Takes a Terms, and needs the role root. The answer is the text of a JoinToken.
inline constexpr char kInviteCall[] = "/cairnpb.Join/Invite";
// The answer is ca.pem.
inline constexpr char kAuthorityCall[] = "/cairnpb.Join/Authority";
// Takes an Application. The answer is an Admission.
inline constexpr char kRedeemCall[] = "/cairnpb.Join/Redeem";
// These need the role root. The first answers with a list of OpenInvitation, the second takes an id.
inline constexpr char kInvitationsCall[] = "/cairnpb.Trust/Invitations";
inline constexpr char kEndInvitationCall[] = "/cairnpb.Trust/EndInvitation";
// These too, and both answer with a TrustStatus. The second takes a ReplaceRequest.
inline constexpr char kTrustStatusCall[] = "/cairnpb.Trust/Status";
inline constexpr char kReplaceCall[] = "/cairnpb.Trust/Replace";
// For a member whose peers refuse it, so it needs no login. Takes a NodeId. The answer is a Standing.
inline constexpr char kStandingCall[] = "/cairnpb.Trust/Standing";

// Users make these for themselves, and those with the role root for anybody.
// Takes a UserRequest. The answer is a UserFiles.
inline constexpr char kSignUserCall[] = "/cairnpb.Trust/SignUser";
// The answer is a list of UserCertificate.
inline constexpr char kCertificatesCall[] = "/cairnpb.Trust/Certificates";
// Takes the id of a UserCertificate.
inline constexpr char kRevokeCall[] = "/cairnpb.Trust/Revoke";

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
  // A member's other public keys. Members of 0.4.0 refuse an application that has them.
  std::string member_key = {}, root_key = {};
};
void Fields(auto& io, Is<Application> auto& v) {
  io(v.secret, v.claim, v.name, v.address, v.public_key);
  io.Tail(!v.root_key.empty(), v.member_key, v.root_key);
}

struct Admission {
  NodeFiles files = {};  // without a certificate for a member, which signs its own
  std::string node_token = {};
  // For a member.
  std::string key = {}, peer_key = {};
  int64_t lifetime_seconds = 0;
  std::optional<trust::Bulletin> bulletin = {};
  std::string chain = {};  // as in trust::Replacement
};
void Fields(auto& io, Is<Admission> auto& v) {
  io(v.files, v.node_token, v.key, v.peer_key, v.lifetime_seconds);
  io.Tail(v.bulletin.has_value(), v.bulletin, v.chain);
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

struct ReplaceRequest {
  // That of TrustStatus. A replacement begins only if the cluster still has it, so the call may be
  // repeated. If one is under way, the call only adds to the machines that it does not wait for.
  uint64_t generation = 0;
  trust::Names without = {};
};
void Fields(auto& io, Is<ReplaceRequest> auto& v) { io(v.generation, trust::AsList(v.without)); }

struct TrustStatus {
  uint64_t generation = 0;  // rises when a replacement begins
  trust::Phase phase = trust::Phase::kSettled;
  std::string authorities = {};      // ca.pem of the member that answers
  trust::Names awaited = {};         // machines that have not finished the phase
  trust::Names exposed = {};         // removed members that have the CAs' keys
  trust::Names members = {};         // that have them rightly
  trust::Names administrators = {};  // users with the role root
  trust::Names certified = {};       // users with a certificate
};
void Fields(auto& io, Is<TrustStatus> auto& v) {
  io(v.generation, v.phase, v.authorities, trust::AsList(v.awaited), trust::AsList(v.exposed),
     trust::AsList(v.members), trust::AsList(v.administrators), trust::AsList(v.certified));
  io.Check(v.phase <= trust::Phase::kDropOld);
  io.SkipRest();
}

struct Standing {
  NodeId from;           // the member that answers
  bool removed = false;  // the one that asks
  // Only for a member. It has no private keys but those that are encrypted for that one.
  std::optional<trust::Bulletin> bulletin = {};
};
void Fields(auto& io, Is<Standing> auto& v) {
  io(v.from, v.removed, v.bulletin);
  io.SkipRest();
}

std::string Fingerprint(std::string_view bytes);
// What `cairn invite ls` shows of the invitation with this Fingerprint of its secret.
std::string InvitationId(std::string_view hash);
std::string FormatJoinToken(const JoinToken& token);
Result<JoinToken> ParseJoinToken(std::string_view text);

using config::IsHost;
using config::UrlOf;

}  // namespace cairn::pki
