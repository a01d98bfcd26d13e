// What members, nodes and clients share about the certificates of a cluster from `cairn init`.
//
// The CAs, the one of them that signs, and the lists of keys together have an *edition*, a number that
// rises with each change. A node keeps up with it through the client port of one member:
//
//   1. kEditionCall, every two seconds.
//   2. kCheckInCall for new files: at its start, for a new edition, and when a renewal is due.
//   3. kCheckInCall again once it uses them. So the members know when they may drop an old CA.
//
// The client of a login has no editions. It sends the same report to kRenewLoginCall, and again after each
// new certificate, which confirms that.
#pragma once

#include <algorithm>
#include <cstdint>
#include <string>
#include <vector>

#include "src/base/fields.h"
#include "src/env/file.h"
#include "src/net/tls/keys.h"
#include "src/services/frontend/permissions.h"

namespace cairn::pki {

inline constexpr char kClientPort[] = "2379";

struct NodeFiles {
  std::string authorities, peer_authorities, certificate;
};
void Fields(auto& io, Is<NodeFiles> auto& v) {
  io(v.authorities, v.peer_authorities, v.certificate);
}

struct CurrentEdition {
  uint64_t number = 0;  // 0: the cluster has no record of its trust yet
};
void Fields(auto& io, Is<CurrentEdition> auto& v) {
  io(v.number);
  io.SkipRest();
}

struct NodeReport {
  std::string certificate;  // it may have expired, or be of a CA that is gone
  std::string address;      // that it wants a certificate for; empty: the same as before
  uint64_t uses = 0;        // the edition of its files; 0: it asks for new ones
};
void Fields(auto& io, Is<NodeReport> auto& v) {
  io(v.certificate, v.address, v.uses);
  io.SkipRest();
}

struct SignedReport {
  std::string report;
  std::string signature;  // by the certificate's key, of the call's path and then the report
};
void Fields(auto& io, Is<SignedReport> auto& v) { io(v.report, v.signature); }

inline Result<SignedReport> Sign(const frontend::CallSpec& call, const NodeReport& report,
                                 const std::string& key) {
  const std::string bytes = codec::Encode(report);
  const Result<std::string> signature = tls::SignBytes(key, call.path + bytes);
  if (!signature.ok()) return signature.status();
  return SignedReport{bytes, *signature};
}

// It proves only that the caller has the key. Anybody could have made the certificate.
inline Result<NodeReport> Verify(const frontend::CallSpec& call, const SignedReport& request) {
  const auto report = codec::Parse<NodeReport>(request.report);
  if (!report) return frontend::MalformedCall();
  if (tls::IsSignedBy(report->certificate, call.path + request.report, request.signature))
    return *report;
  return Status(StatusCode::kPermissionDenied, "the caller lacks the certificate's key");
}

struct LoginUpdate {
  uint64_t site = 0;  // the cluster's id
  bool takes_writes = false;
  std::string certificate = {};  // empty: the client's is still good
  std::string authorities = {};  // of this site and the others
  std::vector<std::string> endpoints = {}, other_sites = {};
  uint32_t again_seconds = 0;  // a client that keeps running asks again then
};
void Fields(auto& io, Is<LoginUpdate> auto& v) {
  io(v.site, v.takes_writes, v.certificate, v.authorities, v.endpoints, v.other_sites,
     v.again_seconds);
  io.SkipRest();
}

struct NodeUpdate {
  uint64_t edition = 0;
  NodeFiles files;
  std::string revoked, peer_revoked;  // ca.pem.revoked and peer-ca.pem.revoked
  std::string peer_admitted = {};     // peer-ca.pem.admitted; empty: there is no such list
};
void Fields(auto& io, Is<NodeUpdate> auto& v) {
  io.Tail(!v.files.certificate.empty(), v.edition, v.files, v.revoked, v.peer_revoked);
  io.Tail(!v.peer_admitted.empty(), v.peer_admitted);
  io.SkipRest();
}

inline constexpr frontend::Call<frontend::Empty, CurrentEdition> kEditionCall{
    "/cairnpb.Join/Edition", frontend::Permission::kAnybody, frontend::OnlyReads,
    frontend::kByAllMembers};
// The answer is empty if the report names an edition.
inline constexpr frontend::Call<SignedReport, NodeUpdate> kCheckInCall{
    "/cairnpb.Join/CheckIn", frontend::kWithCertificate, frontend::WritesOwnLine,
    frontend::kByAllMembers};
// All that 0.4.0 has. Takes a node's certificate, which may have expired. The answer is for the same
// key, so it is of no use to anybody else.
inline constexpr frontend::Call<std::string, NodeFiles> kRenewCall{
    "/cairnpb.Join/Renew", frontend::kWithCertificate, frontend::OnlyReads,
    frontend::kByAllMembers};

inline constexpr frontend::Permission kWithKeyOfLogin = frontend::Permission::kAnybody;
// PermissionDenied: the login has ended. NotFound: this site does not know it. FailedPrecondition: the
// certificate may work, but nothing renews it.
inline constexpr frontend::Call<SignedReport, LoginUpdate> kRenewLoginCall{
    "/cairnpb.Trust/RenewLogin", kWithKeyOfLogin, frontend::WritesOwnLine, frontend::kByAllMembers};

inline Status Save(env::FileSystem& files, const std::string& folder, const NodeFiles& node) {
  Status saved = env::ReplaceFile(files, folder + "/ca.pem", node.authorities);
  if (saved.ok()) saved = env::ReplaceFile(files, folder + "/peer-ca.pem", node.peer_authorities);
  return saved.ok() ? env::ReplaceFile(files, folder + "/peer.pem", node.certificate) : saved;
}

// All in seconds. `last` is the time of the last renewal, or 0. A clock that is set back counts too,
// because the certificate may then lie in the future.
inline bool IsRenewalDue(int64_t last, int64_t now, int64_t lifetime) {
  return now < last || now - last >= std::min<int64_t>(lifetime / 4, 86'400);
}

}  // namespace cairn::pki
