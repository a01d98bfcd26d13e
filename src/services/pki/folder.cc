#include "src/services/pki/folder.h"

#include <absl/strings/escaping.h>

#include "src/base/invalid.h"
#include "src/net/tls/openssl.h"

namespace cairn::pki {
namespace {

constexpr std::chrono::hours kAuthorityLifetime(24 * 365 * 30);
// Certificates begin this much earlier, so that a clock in the wrong time zone does no harm.
constexpr int64_t kClockSlackSeconds = 86'400;

std::string InvitationName(const std::string& secret) {
  return "invitations/" + absl::BytesToHexString(Fingerprint(secret));
}

Status NotAdmitted(const std::string& why) { return {StatusCode::kPermissionDenied, why}; }

}  // namespace

Result<std::string> Folder::Read(const std::string& name) const {
  return env::ReadWholeFile(files_, PathOf(name));
}

Status Folder::Write(const std::string& name, const std::string& contents) const {
  if (const std::string parent = env::ParentOf(PathOf(name)); !files_.Exists(parent)) {
    if (Status s = files_.CreateDirectories(parent); !s.ok()) return s;
    if (Status s = env::SyncFoldersAbove(files_, parent); !s.ok()) return s;
  }
  return env::ReplaceFile(files_, PathOf(name), contents);
}

Result<std::string> Folder::Key(const std::string& name) const {
  Result<std::string> key = Read(name + ".key");
  if (key.ok() && tls::PublicKeyOf(*key).empty())
    return Invalid(PathOf(name + ".key") + " is damaged; remove it to get a new key");
  if (key.status().code() != StatusCode::kNotFound) return key;
  key = tls::MakeKey();
  if (Status s = Write(name + ".key", *key); !s.ok()) return s;
  return key;
}

Status Folder::MakeAuthorities() const {
  for (const std::string name : {"ca", "peer-ca"}) {
    if (files_.Exists(PathOf(name + ".pem"))) continue;
    const tls::KeyPair made = tls::MakeCertificate({.common_name = "cairn-" + name,
                                                    .begins_in = -std::chrono::hours(24),
                                                    .ends_in = kAuthorityLifetime,
                                                    .authority = true});
    if (Status s = Write(name + ".key", made.key); !s.ok()) return s;
    if (Status s = Write(name + ".pem", made.certificate); !s.ok()) return s;
  }
  return OkStatus();
}

Result<Admission> Folder::Authorities() const {
  Admission all;
  for (const auto& [name, to] :
       {std::pair("ca.pem", &all.files.authorities), std::pair("ca.key", &all.key),
        std::pair("peer-ca.pem", &all.files.peer_authorities),
        std::pair("peer-ca.key", &all.peer_key)}) {
    const Result<std::string> text = Read(name);
    if (!text.ok()) return text.status();
    *to = *text;
  }
  return all;
}

Status Folder::Install(const Admission& admission) const {
  for (const auto& [name, text] :
       {std::pair("ca.key", &admission.key), std::pair("peer-ca.key", &admission.peer_key),
        std::pair("ca.pem.rules", &admission.rules),
        std::pair("peer-ca.pem.rules", &admission.peer_rules),
        std::pair("ca.pem", &admission.files.authorities),
        std::pair("peer-ca.pem", &admission.files.peer_authorities)}) {
    if (Status s = Write(name, *text); !s.ok()) return s;
  }
  return OkStatus();
}

Result<std::string> Folder::Sign(const std::string& authority, const tls::Signed& wanted) const {
  const Result<std::string> listed = Read(authority + ".pem"), key = Read(authority + ".key");
  if (!listed.ok() || !key.ok()) return listed.ok() ? key : listed;
  const int64_t slack = std::min(kClockSlackSeconds, wanted.lifetime_seconds / 10);
  Result<std::string> made =
      tls::SignCertificate({wanted.common_name, wanted.hosts, env::seconds(-slack),
                            env::seconds(wanted.lifetime_seconds)},
                           wanted.public_key, {*listed, *key});
  if (made.ok()) return made;
  return Invalid("cannot sign with " + PathOf(authority + ".key") + ": " + made.status().message());
}

Status Folder::Renew(const std::vector<std::string>& hosts, int64_t lifetime_seconds) const {
  for (const std::string name : {"member", "peer", "root"}) {
    const Result<std::string> key = Key(name);
    if (!key.ok()) return key.status();
    tls::Signed wanted{kMemberName, hosts, tls::PublicKeyOf(*key), lifetime_seconds};
    if (name == "root") {
      wanted.common_name = name;
      wanted.hosts.clear();
    }
    const Result<std::string> made = Sign(name == "peer" ? "peer-ca" : "ca", wanted);
    if (Status s = made.ok() ? Write(name + ".pem", *made) : made.status(); !s.ok()) return s;
  }
  return OkStatus();
}

Result<NodeFiles> Folder::SignNode(const tls::Signed& node) const {
  const Result<Admission> all = Authorities();
  const Result<std::string> made = all.ok() ? Sign("peer-ca", node) : all.status();
  if (!made.ok()) return made.status();
  return NodeFiles{all->files.authorities, all->files.peer_authorities, *made};
}

Status Folder::Keep(const std::string& secret, const Invitation& invitation) const {
  return Write(InvitationName(secret), codec::Encode(invitation));
}

std::optional<Invitation> Folder::OpenInvitation(const std::string& name, int64_t now) const {
  const Result<std::string> bytes = Read(name);
  auto found = bytes.ok() ? codec::Parse<Invitation>(*bytes) : std::nullopt;
  // A token from a clock that was far ahead must not last until then.
  if (found && std::abs(now - found->made) >= found->terms.seconds) found.reset();
  return found;
}

Result<Invitation> Folder::Claim(const Application& application, const std::string& source,
                                 int64_t now) const {
  std::optional<Invitation> found = OpenInvitation(InvitationName(application.secret), now);
  if (!found)
    return NotAdmitted("the token has expired, or is unknown; `cairn invite` makes another");
  const std::string claimant = Fingerprint(Fingerprint(application.claim) + application.public_key);
  const std::string& address = application.address;
  if (!found->claimant.empty() && found->claimant != claimant)
    return NotAdmitted("another machine has used the token; `cairn invite` makes another");
  // Otherwise a node could get a certificate for the address of another machine.
  const bool calls_from_it =
      tls::IsIpAddress(address) && tls::IpAddressBytes(address) == tls::IpAddressBytes(source);
  const Terms& terms = found->terms;
  if (terms.address.empty() ? terms.role != Role::kMember && !calls_from_it
                            : terms.address != address) {
    return NotAdmitted("the token is not for the address " + address +
                       "; make one with `cairn invite " + NameOf(terms.role) +
                       " --address=" + address + "`");
  }
  found->claimant = claimant;
  if (Status s = Keep(application.secret, *found); !s.ok()) return s;
  return *found;
}

void Folder::ForgetExpired(int64_t now) const {
  const Result<std::vector<std::string>> names = files_.List(PathOf("invitations"));
  if (!names.ok()) return;
  for (const std::string& each : *names) {
    const std::string name = "invitations/" + each;
    if (!OpenInvitation(name, now)) (void)files_.Remove(PathOf(name));
  }
}

}  // namespace cairn::pki
