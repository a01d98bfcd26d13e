// How a machine joins a cluster from `cairn init`. All calls go to the client port of one member.
//
//   1. kAuthorityCall, without checking the member. The answer must have the token's fingerprint.
//   2. kRedeemCall with the token's secret, to a member that this authority has signed.
#pragma once

#include <array>
#include <string>
#include <string_view>

#include "src/services/common/pki.h"

namespace cairn::pki {

// Takes a Terms, and needs the role root. The answer is the text of a JoinToken.
inline constexpr char kInviteCall[] = "/cairnpb.Join/Invite";
// The answer is ca.pem.
inline constexpr char kAuthorityCall[] = "/cairnpb.Join/Authority";
// Takes an Application. The answer is an Admission.
inline constexpr char kRedeemCall[] = "/cairnpb.Join/Redeem";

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
};
void Fields(auto& io, Is<Application> auto& v) {
  io(v.secret, v.claim, v.name, v.address, v.public_key);
}

struct Admission {
  NodeFiles files = {};  // without a certificate for a member, which signs its own
  std::string node_token = {};
  // For a member.
  std::string key = {}, peer_key = {};
  int64_t lifetime_seconds = 0;
};
void Fields(auto& io, Is<Admission> auto& v) {
  io(v.files, v.node_token, v.key, v.peer_key, v.lifetime_seconds);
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
