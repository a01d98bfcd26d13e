// Folder: the keys and certificates in --pki-dir. Its calls block.
//
// There are two authorities. "ca" signs what clients see and show. "peer-ca" signs for the peer and data
// ports, so a node's certificate means nothing to clients. Each member has both keys, and signs its own
// certificates. That needs no majority, so a cluster starts even after all certificates have expired.
//
// A renewal keeps the key. So a program that reads both files never finds a pair that does not match.
// After any crash, each authority's key belongs to a certificate in its file, so the member can sign.
#pragma once

#include <map>
#include <string>
#include <utility>
#include <vector>

#include "src/net/tls/self_signed.h"
#include "src/operations/trust/protocol.h"

namespace cairn::pki {

// The tls::HolderId of each member whose keys the record lacks.
using Newcomers = std::map<NodeId, std::string>;

// What a member's own certificates say.
struct Issuing {
  std::vector<std::string> hosts;
  int64_t lifetime = 0;  // seconds
  friend bool operator==(const Issuing&, const Issuing&) = default;
};

// The file "state".
struct FolderState {
  // The latest bulletin that the files follow. An older one, as from a replayed log, must not count.
  ClusterId cluster;
  uint64_t edition = 0;
  bool used = false;     // a member has run with this peer key, so its removal revokes that
  std::string formerly;  // the key that the peer key has replaced
};
void Fields(auto& io, Is<FolderState> auto& v) { io(v.cluster, v.edition, v.used, v.formerly); }

struct Holdings {
  FolderState state;
  trust::MemberKeys keys;
  trust::Names authorities;  // the keys in ca.pem
};

// The key of each certificate in this text.
trust::Names KeysIn(const std::string& certificates);

class Folder {
 public:
  Folder(env::FileSystem& files, std::string path) : files_(files), path_(std::move(path)) {}

  std::string PathOf(const std::string& name) const { return path_ + "/" + name; }
  Result<std::string> Read(const std::string& name) const;
  Status Write(const std::string& name, const std::string& contents) const;
  // Leaves a file alone that has these contents.
  Status Update(const std::string& name, const std::string& contents) const;
  // NAME.key, which is made if it is missing.
  Result<std::string> Key(const std::string& name) const;

  // Keeps those that exist.
  Status MakeAuthorities() const;
  // With their keys.
  Result<Admission> Authorities() const;
  // Stores those that a new member has got.
  Status Install(const Admission& admission) const;

  // Writes member.pem, peer.pem and root.pem, and has this member admit them.
  Status Renew(const std::vector<std::string>& hosts, int64_t lifetime_seconds) const;
  Result<NodeFiles> SignNode(const tls::Signed& node) const;
  // Only a client can use the certificate.
  Result<UserFiles> SignUser(const tls::Signed& user) const;
  // For a secret in the log. Every member can decrypt it, until the CAs are replaced.
  Result<std::string> Encrypt(const std::string& secret) const;
  Result<std::string> Decrypt(const std::string& encrypted) const;

  // For a member that starts without data. It may come back under another id, and the removal of the old
  // one revokes its keys. So it gets new ones, except root.key, which waits for TakeUp.
  Status ReplaceUsedKeys() const;
  // For a member that starts with data. If that was only missing for a while, the cluster knows no other
  // keys than the earlier ones, so this brings them back.
  Status RestoreKeysOf(NodeId self) const;
  // For a member of the cluster, before it publishes its keys.
  Result<Holdings> TakeUp(NodeId self, const Issuing& own) const;

  // This member admits them beside those of the record.
  Newcomers ReadNewcomers() const;
  Status Welcome(const Newcomers& newcomers) const;

  // Makes two new CAs, and keeps nothing of them. `recipients` are the members' public keys.
  Result<trust::Replacement> MakeSuccessors(const std::map<NodeId, std::string>& recipients,
                                            const std::string& label) const;
  // Makes the files say what the bulletin says. After an error or a crash, call it again.
  // Without `admitted`, a signature of the CAs is enough to get in.
  Status Follow(const trust::Bulletin& bulletin, const std::optional<Admitted>& admitted,
                NodeId self, const Issuing& own) const;
  // Empty if the file is missing or damaged. Follow then does everything again.
  FolderState State() const;
  Status ForgetEdition() const;

 private:
  Status Keep(const FolderState& state) const;
  Result<tls::KeyPair> Signer(const std::string& authority) const;
  Result<std::string> Sign(const std::string& authority, const tls::Signed& wanted,
                           bool client_only = false) const;
  bool HasKeysOf(const trust::Authorities& authorities) const;
  Result<trust::Authorities> Unseal(const trust::Replacement& replacement, NodeId self) const;
  Status SignWith(const trust::Replacement& replacement, const trust::Authorities& keys) const;
  Status FollowPhase(const trust::Replacement& replacement, NodeId self, const Issuing& own) const;
  Status WriteKeyLists(const trust::Bulletin& bulletin,
                       const std::optional<Admitted>& admitted) const;
  Status WriteAdmitted() const;
  Status Discard(const std::string& name) const;

  env::FileSystem& files_;
  const std::string path_;
};

}  // namespace cairn::pki
