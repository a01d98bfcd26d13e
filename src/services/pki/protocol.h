// How a machine joins a cluster from `cairn init`. All calls go to the client port of one member.
//
//   1. kAuthorityCall, without checking the member. The answer must have the token's fingerprint.
//   2. kRedeemCall with the token's secret, to a member that this authority has signed.
#pragma once

#include <array>
#include <string>
#include <string_view>
#include <vector>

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
// Takes a member's peer.pem. The answer has the keys of the new CAs, encrypted for that member.
inline constexpr char kKeysCall[] = "/cairnpb.Trust/Keys";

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
  std::string rules = {}, peer_rules = {};  // as in Bulletin
};
void Fields(auto& io, Is<Admission> auto& v) {
  io(v.files, v.node_token, v.key, v.peer_key, v.lifetime_seconds);
  io.Tail(!v.rules.empty(), v.rules, v.peer_rules);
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
};
void Fields(auto& io, Is<UserRequest> auto& v) { io(v.user, v.public_key, v.seconds); }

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

// The steps that replace the CAs, in their order.
enum class Phase : uint8_t { kSettled, kTrustBoth, kSignWithNew, kDropOld };

struct ReplaceRequest {
  uint64_t generation = 0;  // that of TrustStatus, so that a repeated call begins nothing
  bool force = false;
};
void Fields(auto& io, Is<ReplaceRequest> auto& v) { io(v.generation, v.force); }

struct TrustStatus {
  uint64_t generation = 0;  // rises when a replacement begins
  Phase phase = Phase::kSettled;
  bool abandoned = false;                 // no member had the keys of the last replacement
  std::vector<std::string> awaited = {};  // machines that have not finished the phase
  std::vector<std::string> exposed = {};  // removed members that have the CAs' keys
  std::vector<std::string> administrators = {};
};
void Fields(auto& io, Is<TrustStatus> auto& v) {
  io(v.generation, v.phase, v.abandoned, v.awaited, v.exposed, v.administrators);
  io.Check(v.phase <= Phase::kDropOld);
  io.SkipRest();
}

std::string Fingerprint(std::string_view bytes);
std::string FormatJoinToken(const JoinToken& token);
Result<JoinToken> ParseJoinToken(std::string_view text);

// Whether this is a host name, or the IP address of one machine.
bool IsHost(const std::string& text);
std::string UrlOf(const std::string& host, std::string_view port,
                  std::string_view scheme = "https");

}  // namespace cairn::pki
