// Record: whom a cluster from `cairn init` trusts. It is the record "trust" of the first group, and only
// change.h alters it. It holds no secret in the clear, because the log and backups have it too.
//
// Invariants:
// - An invitation has at most one claimant, and admits at most one machine.
// - The maker of an invitation has had the role root ever since. A certificate that is not revoked has
//   had its user ever since.
// - A key that a member or node still has is never on a list of revoked keys.
// - Only the members that were recorded when a replacement began can read the new CAs' keys. No
//   invitation exists during a replacement, so nobody gets them later.
// - A phase ends only after each machine has confirmed it, unless the operator has exempted that machine.
// - A login keeps its key through all renewals, so its revocation ends them all.
// - `edition` rises with each change of BulletinOf, and never falls. With `only_recorded`, it also rises
//   with each change of the keys that the record has.
//
// A "key" is a tls::KeyId. Times are seconds since 1970.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "src/base/file_fields.h"
#include "src/cluster/membership/cluster.h"

namespace cairn::trust {

inline constexpr std::string_view kRecordName = "trust";
inline constexpr uint8_t kRecordFormat = 1;

// A client with an old ca.pem keeps working through this many replacements.
inline constexpr size_t kLongestChain = 4;

using Names = std::set<std::string>;
// A field of that type is written as a list.
template <class T>
struct NamesField {
  T& names;
};
template <class T>
NamesField<T> AsList(T& names) {
  return {names};
}
template <class T>
void Fields(auto& io, const NamesField<T>& field) {
  std::vector<std::string> list(field.names.begin(), field.names.end());
  io(list);
  if constexpr (!std::is_const_v<T>) field.names = Names(list.begin(), list.end());
}

// So that sums of times cannot overflow.
inline bool IsTime(int64_t seconds) { return seconds >= 0 && seconds < int64_t{1} << 48; }

struct Invitation {
  std::string maker;  // a user; empty: nobody had to log in
  // If root's certificate has made it, the members whose certificate that may have been.
  std::vector<NodeId> origins = {};
  std::string terms = {};  // a pki::Terms
  int64_t made = 0, seconds = 0;
  std::string claimant = {};  // a hash of the machine's claim and key; empty: it is unused
  std::string used_by = {};   // that machine's name
  // What the machine was admitted as. A repeated call must not replace what was removed since.
  NodeId member = {};
  std::string node_token = {};  // encrypted for the key of peer-ca

  // One from a clock that was far ahead must not last until then.
  bool IsOpen(int64_t now) const { return now - made < seconds && made - now < seconds; }
};
void Fields(auto& io, Is<Invitation> auto& v) {
  io(v.maker, v.origins, v.terms, v.made, v.seconds, v.claimant, v.used_by, v.member, v.node_token);
  io.Check(IsTime(v.made) && IsTime(v.seconds));
}

struct MemberKeys {
  std::string peer, member, root;
  std::string peer_pem;  // the public key itself, to encrypt for it
  friend bool operator==(const MemberKeys&, const MemberKeys&) = default;
};
void Fields(auto& io, Is<MemberKeys> auto& v) { io(v.peer, v.member, v.root, v.peer_pem); }

struct Member {
  NodeId id;
  std::string name;
  MemberKeys keys;         // empty: it has never published them
  Names authorities = {};  // the keys of `ca` whose private keys its machine may have
  uint64_t edition = 0;    // that its TLS uses at least
};
void Fields(auto& io, Is<Member> auto& v) {
  io(v.id, v.name, v.keys, AsList(v.authorities), v.edition);
}

// A data node or worker.
struct Node {
  std::string identity;  // the common name of its certificate
  std::string name, key, address;
  uint64_t edition = 0;  // as for a member
  friend bool operator==(const Node&, const Node&) = default;
};
void Fields(auto& io, Is<Node> auto& v) { io(v.identity, v.name, v.key, v.address, v.edition); }

// Of a user. A revoked one stays until it has expired.
struct Certificate {
  std::string user;
  std::string authority;  // the key that has signed it; for a login, what its client last showed
  int64_t until = 0;
  bool revoked = false;
};
void Fields(auto& io, Is<Certificate> auto& v) {
  io(v.user, v.authority, v.until, v.revoked);
  io.Check(IsTime(v.until));
}

// A certificate that an operator has signed, and that names no user. It stays until it is revoked, so
// it can be renewed with the same key.
struct HandMade {
  std::string common_name;
  bool of_peer_ca = false;
  std::string node = {};  // the data node or worker that has it, if any
  int64_t until = 0;      // only for listings
};
void Fields(auto& io, Is<HandMade> auto& v) {
  io(v.common_name, v.of_peer_ca, v.node, v.until);
  io.Check(IsTime(v.until));
}

// The steps that replace the CAs, in their order. After the last one, they are settled again.
enum class Phase : uint8_t { kSettled, kTrustBoth, kSignWithNew, kDropOld };

// Certificates, in PEM format.
struct Authorities {
  std::string ca, peer_ca;
};
void Fields(auto& io, Is<Authorities> auto& v) { io(v.ca, v.peer_ca); }

struct Replacement {
  Authorities old, next;
  std::string authority;  // the key of next.ca
  std::string chain;      // leads from next.ca to the earlier CAs
  // The new private keys, encrypted for the peer key of each member that may still need them.
  std::map<NodeId, std::string> sealed = {};
  Phase phase = Phase::kTrustBoth;
  uint64_t began = 0, since = 0;  // the editions with which it, and its latest phase, began
  Names without = {};             // machines that it does not wait for
  // The peer keys whose open connections outlast the old CAs: those that the members had when it began.
  // Not those in `without`, which may still trust the old CAs, and would relay forged calls.
  Names kept = {};
};
void Fields(auto& io, Is<Replacement> auto& v) {
  io(v.old, v.next, v.authority, v.chain, v.sealed, v.phase, v.began, v.since, AsList(v.without),
     AsList(v.kept));
  io.Check(v.phase <= Phase::kDropOld);
}

// Another site that follows this one. Clients of logins learn it in advance.
struct Standby {
  std::string authorities;  // its ca.pem
  std::vector<std::string> endpoints;
  int64_t until = 0;  // it is forgotten then, unless it has shown up again
  friend bool operator==(const Standby&, const Standby&) = default;
};
void Fields(auto& io, Is<Standby> auto& v) {
  io(v.authorities, v.endpoints, v.until);
  io.Check(IsTime(v.until));
}

struct Record {
  ClusterId cluster;  // of the last change; a restore or a recovery gives the cluster another id
  uint64_t edition = 0;
  std::map<std::string, Invitation> invitations;  // by the hash of the secret
  std::vector<Member> members;                    // one for each id at most
  std::vector<Member> former;                     // removed members, and replaced keys
  std::vector<Node> nodes;
  std::map<std::string, uint64_t> ended_nodes;      // their keys, with the edition before the end
  std::map<std::string, Certificate> certificates;  // by key
  uint64_t generation = 0;                          // rises when a replacement begins
  std::optional<Replacement> replacement;           // the latest in this cluster

  // These need kRecordedKeys.
  bool only_recorded = false;  // the machines admit no other keys than those of this record
  // The members that have told their keys since then, and since the last restore.
  std::vector<NodeId> published;
  std::map<std::string, HandMade> hand_made;  // by key
  std::map<NodeId, std::string> leaving;      // the hashes of their secrets; see AnnounceLeave
  uint64_t logins_renewed = 0;                // the size of `former` at the last RenewLogins
  // The keys of the certificates from `cairn login`. Their clients renew them, also after a
  // replacement, so these outlast their CA.
  Names logins;
  int64_t wait_seconds = 0, wait_began = 0;  // kSignWithNew waits so long for those clients
  bool replacement_due = false;              // a member was removed since the last one began
  uint64_t unasked = 0;                      // the last so many replacements began by themselves
  std::vector<Standby> standbys;

  bool has_renewals() const {
    return !logins.empty() || wait_seconds > 0 || wait_began > 0 || replacement_due ||
           unasked > 0 || !standbys.empty();
  }
  Phase phase() const { return replacement ? replacement->phase : Phase::kSettled; }
  // Null if there is none.
  const Member* Find(NodeId id) const;
  // Whether the record is sure of that member's keys.
  bool KnowsKeysOf(NodeId id) const;
};
void Fields(auto& io, Is<Record> auto& v) {
  io(codec::Always(kRecordFormat), v.cluster, v.edition, v.invitations, v.members, v.former,
     v.nodes, v.ended_nodes, v.certificates, v.generation, v.replacement);
  io.Tail(v.only_recorded || !v.hand_made.empty() || !v.leaving.empty() || v.logins_renewed > 0 ||
              v.has_renewals(),
          v.only_recorded, v.published, v.hand_made, v.leaving, v.logins_renewed);
  io.Tail(v.has_renewals(), AsList(v.logins), v.wait_seconds, v.wait_began, v.replacement_due,
          v.unasked, v.standbys);
}

// `stored` is the store's record, if it has one.
Record DecodeRecord(const std::optional<std::string>& stored);

// What the files of a member should say.
struct Bulletin {
  ClusterId cluster;
  uint64_t edition = 0;
  Names revoked = {}, peer_revoked = {};  // keys that `ca` and `peer-ca` no longer vouch for
  std::optional<Replacement> replacement = {};

  Names peer_kept() const { return replacement ? replacement->kept : Names(); }
};
void Fields(auto& io, Is<Bulletin> auto& v) {
  io(v.cluster, v.edition, AsList(v.revoked), AsList(v.peer_revoked), v.replacement);
}
Bulletin BulletinOf(const Record& record);

// The common name of a member's own certificates. The peer port takes no other.
inline constexpr char kMemberName[] = "cairn:member";

// The recorded keys of one CA, each with the common name that its certificates have.
using Holders = std::set<std::pair<std::string, std::string>>;
Holders ClientsOf(const Record& record);
Holders PeersOf(const Record& record);

// The data nodes and workers that the current phase waits for.
std::vector<Node> AwaitedNodes(const Record& record);
// The names of those, and of the members that it waits for.
Names Awaited(const Record& record, const membership::Cluster& cluster);
// The names of the former members that may have the private key of one of these CAs.
Names Exposed(const Record& record, const Names& authorities);
// Its id, if it has no name yet.
std::string NameOf(const membership::Member& member);

}  // namespace cairn::trust
