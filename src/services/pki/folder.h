// Folder: the keys, certificates and open join tokens in --pki-dir. Its calls block.
//
// There are two authorities. "ca" signs what clients see and show. "peer-ca" signs for the peer and data
// ports, so a node's certificate means nothing to clients. Each member has both keys, and signs its own
// certificates. That needs no majority, so a cluster starts even after all certificates have expired.
//
// A renewal keeps the key. So a program that reads both files never finds a pair that does not match.
#pragma once

#include <string>
#include <utility>
#include <vector>

#include "src/net/tls/self_signed.h"
#include "src/services/pki/protocol.h"

namespace cairn::pki {

// The peer port takes only this common name.
inline constexpr char kMemberName[] = "cairn:member";

// What a member keeps of a join token. No other member and no backup has it, so it is used only once.
struct Invitation {
  Terms terms;
  int64_t made = 0;             // seconds since 1970
  std::string claimant = {};    // the fingerprint of its claim and key; empty: it is unused
  std::string node_token = {};  // a repetition must not replace one that was revoked
};
void Fields(auto& io, Is<Invitation> auto& v) { io(v.terms, v.made, v.claimant, v.node_token); }

class Folder {
 public:
  Folder(env::FileSystem& files, std::string path) : files_(files), path_(std::move(path)) {}

  std::string PathOf(const std::string& name) const { return path_ + "/" + name; }
  Result<std::string> Read(const std::string& name) const;
  Status Write(const std::string& name, const std::string& contents) const;
  // NAME.key, which is made if it is missing.
  Result<std::string> Key(const std::string& name) const;

  // Keeps those that exist.
  Status MakeAuthorities() const;
  // With their keys.
  Result<Admission> Authorities() const;
  // Stores those that a new member has got.
  Status Install(const Admission& admission) const;
  // Writes member.pem, peer.pem and root.pem.
  Status Renew(const std::vector<std::string>& hosts, int64_t lifetime_seconds) const;
  Result<NodeFiles> SignNode(const tls::Signed& node) const;

  Status Keep(const std::string& secret, const Invitation& invitation) const;
  // PermissionDenied says why not. `source` is the IP address that calls.
  Result<Invitation> Claim(const Application& application, const std::string& source,
                           int64_t now) const;
  void ForgetExpired(int64_t now) const;

 private:
  Result<std::string> Sign(const std::string& authority, const tls::Signed& wanted) const;
  std::optional<Invitation> OpenInvitation(const std::string& name, int64_t now) const;

  env::FileSystem& files_;
  const std::string path_;
};

}  // namespace cairn::pki
