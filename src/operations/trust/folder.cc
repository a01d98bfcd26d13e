#include "src/operations/trust/folder.h"

#include "src/base/invalid.h"
#include "src/base/log.h"
#include "src/net/tls/admitted.h"
#include "src/net/tls/keys.h"

namespace cairn::pki {
namespace {

constexpr std::chrono::hours kAuthorityLifetime(24 * 365 * 30);
// Certificates begin this much earlier, so that a clock in the wrong time zone does no harm.
constexpr int64_t kClockSlackSeconds = 86'400;
// It follows member.pem, for clients that trust only an earlier CA.
constexpr char kChainFile[] = "ca.chain.pem";
// An Admitted and the Newcomers. WriteAdmitted makes the lists that TLS reads of them.
constexpr char kAdmittedFile[] = "admitted";
constexpr char kNewcomersFile[] = "newcomers";
// The id of the member that has last published the keys.
constexpr char kOwnerFile[] = "owner";
// Before the names of keys that ReplaceUsedKeys has replaced.
constexpr char kEarlier[] = "earlier-";

std::string LinesOf(const trust::Names& keys) {
  std::string text;
  for (const std::string& key : keys) text += key + "\n";
  return text;
}

std::vector<std::string> CertificatesIn(const std::string& text) {
  constexpr std::string_view kEnd = "-----END CERTIFICATE-----";
  std::vector<std::string> all;
  for (size_t from = 0, at = 0; (at = text.find(kEnd, from)) != std::string::npos;) {
    at = std::min(text.size(), at + kEnd.size() + 1);
    all.push_back(text.substr(from, at - from));
    from = at;
  }
  return all;
}

// Somebody may have edited the first text, and left out its last newline.
std::string Appended(const std::string& first, const std::string& second) {
  return first + (first.ends_with('\n') ? "" : "\n") + second;
}

tls::KeyPair MakeAuthority(const std::string& name) {
  return tls::MakeCertificate({.common_name = "cairn-" + name,
                               .begins_in = -std::chrono::hours(24),
                               .ends_in = kAuthorityLifetime,
                               .authority = true});
}

}  // namespace

trust::Names KeysIn(const std::string& certificates) {
  trust::Names keys;
  for (const std::string& each : CertificatesIn(certificates)) keys.insert(tls::KeyId(each));
  return keys;
}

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

Status Folder::Update(const std::string& name, const std::string& contents) const {
  const Result<std::string> found = Read(name);
  return found.ok() && *found == contents ? OkStatus() : Write(name, contents);
}

Status Folder::Discard(const std::string& name) const {
  if (!files_.Exists(PathOf(name))) return OkStatus();
  const Status removed = files_.Remove(PathOf(name));
  return removed.ok() ? files_.SyncDirectory(path_) : removed;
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

FolderState Folder::State() const {
  const Result<std::string> bytes = Read("state");
  return codec::Parse<FolderState>(bytes.ok() ? *bytes : "").value_or(FolderState());
}

Status Folder::Keep(const FolderState& state) const {
  return Update("state", codec::Encode(state));
}

Status Folder::ForgetEdition() const {
  FolderState state = State();
  state.edition = 0;
  return Keep(state);
}

// ---- The authorities

Status Folder::MakeAuthorities() const {
  for (const std::string name : {"ca", "peer-ca"}) {
    if (files_.Exists(PathOf(name + ".pem"))) continue;
    const tls::KeyPair made = MakeAuthority(name);
    if (Status s = Write(name + ".key", made.key); !s.ok()) return s;
    if (Status s = Write(name + ".pem", made.certificate); !s.ok()) return s;
  }
  return Keep({});
}

Result<tls::KeyPair> Folder::Signer(const std::string& authority) const {
  const Result<std::string> listed = Read(authority + ".pem"), key = Read(authority + ".key");
  if (!listed.ok() || !key.ok()) return listed.ok() ? key.status() : listed.status();
  return tls::KeyPair{*listed, *key};
}

Result<Admission> Folder::Authorities() const {
  const Result<tls::KeyPair> ca = Signer("ca"), peer_ca = Signer("peer-ca");
  if (!ca.ok() || !peer_ca.ok()) return ca.ok() ? peer_ca.status() : ca.status();
  Admission all{.files = {ca->certificate, peer_ca->certificate, ""}};
  all.key = ca->key;
  all.peer_key = peer_ca->key;
  if (const Result<std::string> chain = Read(kChainFile); chain.ok()) all.chain = *chain;
  return all;
}

Status Folder::Install(const Admission& admission) const {
  const trust::Bulletin bulletin = admission.bulletin.value_or(trust::Bulletin());
  if (Status s = WriteKeyLists(bulletin, admission.admitted); !s.ok()) return s;
  if (Status s = Keep({bulletin.cluster, bulletin.edition, false, ""}); !s.ok()) return s;
  for (const auto& [name, text] :
       {std::pair("ca.key", &admission.key), std::pair("peer-ca.key", &admission.peer_key),
        std::pair(&kChainFile[0], &admission.chain),
        std::pair("ca.pem", &admission.files.authorities),
        std::pair("peer-ca.pem", &admission.files.peer_authorities)}) {
    if (Status s = Write(name, *text); !s.ok()) return s;
  }
  return OkStatus();
}

// ---- Signing

Result<std::string> Folder::Sign(const std::string& authority, const tls::Signed& wanted,
                                 bool client_only) const {
  const Result<tls::KeyPair> signer = Signer(authority);
  if (!signer.ok()) return signer.status();
  const int64_t slack = std::min(kClockSlackSeconds, wanted.lifetime_seconds / 10);
  tls::CertificateRequest request{wanted.common_name, wanted.hosts, env::seconds(-slack),
                                  env::seconds(wanted.lifetime_seconds)};
  request.client_only = client_only;
  Result<std::string> made = tls::SignCertificate(request, wanted.public_key, *signer);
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
    Result<std::string> made = Sign(name == "peer" ? "peer-ca" : "ca", wanted);
    if (!made.ok()) return made.status();
    if (const auto chain = Read(kChainFile); name == "member" && chain.ok()) *made += *chain;
    if (Status s = Write(name + ".pem", *made); !s.ok()) return s;
  }
  return WriteAdmitted();
}

Result<NodeFiles> Folder::SignNode(const tls::Signed& node) const {
  const Result<Admission> all = Authorities();
  const Result<std::string> made = all.ok() ? Sign("peer-ca", node) : all.status();
  if (!made.ok()) return made.status();
  return NodeFiles{all->files.authorities, all->files.peer_authorities, *made};
}

Result<UserFiles> Folder::SignUser(const tls::Signed& user) const {
  const Result<std::string> listed = Read("ca.pem");
  const Result<std::string> made = listed.ok() ? Sign("ca", user, /*client_only=*/true) : listed;
  if (!made.ok()) return made.status();
  return UserFiles{*listed, *made, ""};
}

Result<std::string> Folder::Encrypt(const std::string& secret) const {
  const Result<std::string> key = Read("peer-ca.key");
  return key.ok() ? tls::EncryptFor(*key, secret) : key;
}

Result<std::string> Folder::Decrypt(const std::string& encrypted) const {
  const Result<std::string> key = Read("peer-ca.key");
  return key.ok() ? tls::Decrypt(*key, encrypted) : key;
}

// ---- The member's own keys

Status Folder::ReplaceUsedKeys() const {
  FolderState state = State();
  if (!state.used) return OkStatus();
  const Result<std::string> old = Key("peer");
  if (!old.ok()) return old.status();
  // A crash before the end loses this. The status then asks for new CAs without need.
  state.formerly = tls::KeyId(*old);
  for (const std::string name : {"member.key", "peer.key"}) {
    const Result<std::string> earlier = Read(name);
    if (earlier.ok() && !files_.Exists(PathOf(kEarlier + name))) {
      if (Status s = Write(kEarlier + name, *earlier); !s.ok()) return s;
    }
    if (Status s = Write(name, tls::MakeKey()); !s.ok()) return s;
  }
  state.used = false;
  return Keep(state);
}

Status Folder::RestoreKeysOf(NodeId self) const {
  const Result<std::string> owner = Read(kOwnerFile);
  if (!owner.ok() || *owner != log::Hex(self.value)) return OkStatus();
  for (const std::string name : {"member.key", "peer.key"}) {
    const Result<std::string> earlier = Read(kEarlier + name);
    if (earlier.status().code() == StatusCode::kNotFound) continue;
    if (Status s = earlier.ok() ? Update(name, *earlier) : earlier.status(); !s.ok()) return s;
    FolderState state = State();
    state.used = true;
    state.formerly.clear();
    if (Status s = Keep(state); !s.ok()) return s;
  }
  return OkStatus();
}

Result<Holdings> Folder::TakeUp(NodeId self, const Issuing& own) const {
  // In this order, or a crash could give a new member the revoked keys of its predecessor.
  for (const std::string name : {"member.key", "peer.key"}) {
    if (Status s = Discard(kEarlier + name); !s.ok()) return s;
  }
  if (Status s = Update(kOwnerFile, log::Hex(self.value)); !s.ok()) return s;
  Holdings holdings{.state = State(), .keys = {}, .authorities = {}};
  if (!std::exchange(holdings.state.used, true)) {
    // Release 0.4.0 kept join tokens there, with the node tokens that they had given out.
    (void)env::RemoveTree(files_, PathOf("invitations"));
    if (!holdings.state.formerly.empty()) {
      if (Status s = Write("root.key", tls::MakeKey()); !s.ok()) return s;
      if (Status s = Renew(own.hosts, own.lifetime); !s.ok()) return s;
    }
    if (Status s = Keep(holdings.state); !s.ok()) return s;
  }
  const Result<std::string> peer = Read("peer.key"), member = Read("member.key"),
                            root = Read("root.key"), listed = Read("ca.pem");
  for (const Result<std::string>* text : {&peer, &member, &root, &listed}) {
    if (!text->ok()) return text->status();
  }
  holdings.keys = {tls::KeyId(*peer), tls::KeyId(*member), tls::KeyId(*root),
                   tls::PublicKeyOf(*peer)};
  holdings.authorities = KeysIn(*listed);
  return holdings;
}

// ---- Following the cluster

Result<trust::Replacement> Folder::MakeSuccessors(const std::map<NodeId, std::string>& recipients,
                                                  const std::string& label) const {
  const Result<Admission> old = Authorities();
  if (!old.ok()) return old.status();
  // Clients find an issuer by its name, so each CA needs its own.
  const tls::KeyPair ca = MakeAuthority("ca-" + label), peer_ca = MakeAuthority("peer-ca-" + label);
  const auto crossed = tls::CrossSign(ca.certificate, {old->files.authorities, old->key});
  if (!crossed.ok()) return crossed.status();
  trust::Replacement made{{old->files.authorities, old->files.peer_authorities},
                          {ca.certificate, peer_ca.certificate},
                          tls::KeyId(ca.certificate),
                          *crossed};
  std::vector<std::string> earlier = CertificatesIn(old->chain);
  earlier.resize(std::min(earlier.size(), trust::kLongestChain - 1));
  for (const std::string& link : earlier) made.chain += link;
  const std::string keys = codec::Encode(trust::Authorities{ca.key, peer_ca.key});
  for (const auto& [member, public_key] : recipients) {
    const Result<std::string> sealed = tls::EncryptFor(public_key, keys);
    if (!sealed.ok()) return sealed.status();
    made.sealed[member] = *sealed;
  }
  return made;
}

bool Folder::HasKeysOf(const trust::Authorities& authorities) const {
  const Result<std::string> key = Read("ca.key"), peer_key = Read("peer-ca.key");
  return key.ok() && peer_key.ok() && KeysIn(authorities.ca).contains(tls::KeyId(*key)) &&
         KeysIn(authorities.peer_ca).contains(tls::KeyId(*peer_key));
}

Result<trust::Authorities> Folder::Unseal(const trust::Replacement& replacement,
                                          NodeId self) const {
  const Result<std::string> own = Read("peer.key");
  if (!own.ok()) return own.status();
  trust::Authorities keys;
  if (const auto sealed = replacement.sealed.find(self); sealed != replacement.sealed.end()) {
    const Result<std::string> plain = tls::Decrypt(*own, sealed->second);
    if (plain.ok() && codec::Decode(*plain, keys) && tls::IsPair({replacement.next.ca, keys.ca}) &&
        tls::IsPair({replacement.next.peer_ca, keys.peer_ca}))
      return keys;
  }
  return Status(StatusCode::kPermissionDenied,
                "the keys of the new CAs are not encrypted for this member's peer.key");
}

Status Folder::SignWith(const trust::Replacement& replacement,
                        const trust::Authorities& keys) const {
  const auto take = [this](const std::string& name, const tls::KeyPair& next) {
    const Result<std::string> listed = Read(name + ".pem");
    Status done = listed.status();
    if (done.ok() && !KeysIn(*listed).contains(tls::KeyId(next.certificate)))
      done = Write(name + ".pem", Appended(*listed, next.certificate));
    return done.ok() ? Update(name + ".key", next.key) : done;
  };
  if (Status s = Update(kChainFile, replacement.chain); !s.ok()) return s;
  if (Status s = take("ca", {replacement.next.ca, keys.ca}); !s.ok()) return s;
  return take("peer-ca", {replacement.next.peer_ca, keys.peer_ca});
}

Status Folder::FollowPhase(const trust::Replacement& replacement, NodeId self,
                           const Issuing& own) const {
  using trust::Phase;
  if (!HasKeysOf(replacement.next)) {
    // Also in the first phase, so that nobody drops the old CAs while this member needs them.
    const Result<trust::Authorities> keys = Unseal(replacement, self);
    if (!keys.ok()) return keys.status();
    // A member that has missed a whole replacement has no keys that anybody trusts.
    if (replacement.phase != Phase::kTrustBoth || !HasKeysOf(replacement.old)) {
      if (Status s = SignWith(replacement, *keys); !s.ok()) return s;
    }
  }
  if (Status s = Renew(own.hosts, own.lifetime); !s.ok()) return s;
  trust::Authorities trusted = replacement.next;
  if (replacement.phase == Phase::kTrustBoth || replacement.phase == Phase::kSignWithNew) {
    trusted = {Appended(replacement.old.ca, trusted.ca),
               Appended(replacement.old.peer_ca, trusted.peer_ca)};
  }
  if (Status s = Update("ca.pem", trusted.ca); !s.ok()) return s;
  return Update("peer-ca.pem", trusted.peer_ca);
}

Status Folder::WriteKeyLists(const trust::Bulletin& bulletin,
                             const std::optional<Admitted>& admitted) const {
  if (Status s = Update("ca.pem.revoked", LinesOf(bulletin.revoked)); !s.ok()) return s;
  if (Status s = Update("peer-ca.pem.revoked", LinesOf(bulletin.peer_revoked)); !s.ok()) return s;
  if (Status s = Update("peer-ca.pem.kept", LinesOf(bulletin.peer_kept())); !s.ok()) return s;
  const Status kept =
      admitted ? Update(kAdmittedFile, codec::Encode(*admitted)) : Discard(kAdmittedFile);
  return kept.ok() ? WriteAdmitted() : kept;
}

// The member always admits its own keys. So its root gets in whatever a restore has done to the record.
Status Folder::WriteAdmitted() const {
  const std::string of_clients = tls::AdmittedPath("ca.pem");
  const std::string of_peers = tls::AdmittedPath("peer-ca.pem");
  const Result<std::string> bytes = Read(kAdmittedFile);
  if (bytes.status().code() == StatusCode::kNotFound) {
    const Status discarded = Discard(of_clients);
    return discarded.ok() ? Discard(of_peers) : discarded;
  }
  if (!bytes.ok()) return bytes.status();
  std::optional<Admitted> admitted = codec::Parse<Admitted>(*bytes);
  if (!admitted) return Invalid(PathOf(kAdmittedFile) + " is damaged; copy it from another member");
  for (const std::string name : {"member", "peer", "root"}) {
    const Result<std::string> key = Read(name + ".key");
    if (!key.ok()) continue;
    (name == "peer" ? admitted->peers : admitted->clients)
        .insert(tls::HolderId(tls::KeyId(*key), name == "root" ? "root" : kMemberName));
  }
  for (const auto& [id, holder] : ReadNewcomers()) admitted->peers.insert(holder);
  const Status written = Update(of_clients, LinesOf(admitted->clients));
  return written.ok() ? Update(of_peers, LinesOf(admitted->peers)) : written;
}

Newcomers Folder::ReadNewcomers() const {
  const Result<std::string> bytes = Read(kNewcomersFile);
  return codec::Parse<Newcomers>(bytes.ok() ? *bytes : "").value_or(Newcomers());
}

Status Folder::Welcome(const Newcomers& newcomers) const {
  const Status kept = Update(kNewcomersFile, codec::Encode(newcomers));
  return kept.ok() ? WriteAdmitted() : kept;
}

Status Folder::Follow(const trust::Bulletin& bulletin, const std::optional<Admitted>& admitted,
                      NodeId self, const Issuing& own) const {
  FolderState state = State();
  if (std::exchange(state.cluster, bulletin.cluster) != bulletin.cluster) state.edition = 0;
  if (bulletin.edition <= state.edition) return OkStatus();
  if (Status s = WriteKeyLists(bulletin, admitted); !s.ok()) return s;
  if (bulletin.replacement && bulletin.replacement->since > state.edition) {
    if (Status s = FollowPhase(*bulletin.replacement, self, own); !s.ok()) return s;
  }
  state.edition = bulletin.edition;
  return Keep(state);
}

}  // namespace cairn::pki
