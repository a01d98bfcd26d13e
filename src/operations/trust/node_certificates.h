// NodeCertificates: a member's side of the calls by which data nodes and workers keep their
// certificates and CAs current. src/services/frontend/pki.h has the protocol.
//
// The cluster records each node's key and address, and signs only those. A certificate proves too
// little: whoever has the key of an old CA could forge one, and have it renewed under the new CA. The
// record also lets a node catch up that was switched off while the CAs were replaced. A node that has
// joined under 0.4.0 is recorded at its first call, if the cluster still admits its key.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "src/env/routine.h"
#include "src/net/tls/self_signed.h"
#include "src/services/frontend/pki.h"

namespace cairn::objects::pb {
class Tokens;
}

namespace cairn::pki {

// The common name of a node's certificate, which is renewed as long as this node token is valid.
std::string NodeIdentity(uint64_t cluster, uint64_t token);
// That token's id, as `cairn node tokens` shows it.
std::string TokenIdIn(const std::string& identity);

class NodeCertificates {
 public:
  struct Node {
    std::string identity, name;
    std::string key;  // its tls::KeyId
    std::string address;
    uint64_t edition = 0;  // of the files that it is known to use
    friend bool operator==(const Node&, const Node&) = default;
  };

  // References that these get outlive their routines.
  class Member {
   public:
    virtual ~Member() = default;
    // The files in the folder are at least of this edition. 0: the cluster has no record yet. Nothing:
    // this member has no leader, so it may be out of date.
    virtual std::optional<uint64_t> Edition() const = 0;
    virtual std::vector<Node> Nodes() const = 0;
    // Does nothing while the cluster has no record.
    virtual env::Routine<Status> Note(const Node& node) = 0;
    // Forgets it, and revokes its key.
    virtual env::Routine<Status> End(const Node& node) = 0;
    // With the lifetime that the cluster has set.
    virtual env::Routine<Result<NodeFiles>> Sign(const tls::Signed& node) = 0;
    // A file of the folder.
    virtual env::Future<Result<std::string>> Read(const std::string& name) = 0;
    virtual env::Future<Result<objects::pb::Tokens>> Tokens() = 0;
  };

  explicit NodeCertificates(Member& member) : member_(member) {}

  // kEditionCall, kRenewCall and kCheckInCall. `peer` is the caller's address, with its port.
  Result<CurrentEdition> TellEdition() const;
  env::Routine<Result<NodeFiles>> Renew(const std::string& certificate);
  env::Routine<Result<NodeUpdate>> CheckIn(const SignedReport& request, const std::string& peer);

  // Ends the nodes whose node tokens have ended. Call it every few seconds.
  env::Routine<Status> EndRemovedNodes();

 private:
  using Names = std::map<std::string, std::string>;  // of the valid tokens, by identity

  env::Routine<Result<Names>> ListTokens();
  std::optional<Node> Recorded(const std::string& identity) const;
  env::Routine<Result<Node>> Recognize(const std::string& certificate);
  env::Routine<Result<NodeFiles>> NoteAndSign(const Node& node, const std::string& certificate);
  // Empty if there is no such list.
  env::Routine<Result<std::string>> ReadList(std::string name);

  Member& member_;
};

}  // namespace cairn::pki
