#include "src/cluster/trust/record.h"

#include <algorithm>

#include "src/base/check.h"
#include "src/base/log.h"

namespace cairn::trust {

const Member* Record::Find(NodeId id) const {
  const auto found = std::ranges::find(members, id, &Member::id);
  return found == members.end() ? nullptr : &*found;
}

bool Record::KnowsKeysOf(NodeId id) const {
  return Find(id) != nullptr && (!only_recorded || std::ranges::count(published, id) > 0);
}

Record DecodeRecord(const std::optional<std::string>& stored) {
  Record record;
  const bool whole = !stored || codec::Decode(*stored, record);
  CHECK(whole, "record of whom the cluster trusts");
  return record;
}

Bulletin BulletinOf(const Record& record) {
  Bulletin bulletin{.cluster = record.cluster, .edition = record.edition};
  bulletin.replacement = record.replacement;
  for (const Member& gone : record.former) {
    bulletin.revoked.insert({gone.keys.member, gone.keys.root});
    bulletin.peer_revoked.insert(gone.keys.peer);
  }
  for (const auto& [key, edition] : record.ended_nodes) bulletin.peer_revoked.insert(key);
  for (const auto& [key, certificate] : record.certificates) {
    if (certificate.revoked) bulletin.revoked.insert(key);
  }
  // A machine that is admitted again may have kept its keys.
  for (const Member& member : record.members) {
    bulletin.revoked.erase(member.keys.member);
    bulletin.revoked.erase(member.keys.root);
    bulletin.peer_revoked.erase(member.keys.peer);
  }
  for (const Node& node : record.nodes) bulletin.peer_revoked.erase(node.key);
  bulletin.revoked.erase("");
  bulletin.peer_revoked.erase("");
  return bulletin;
}

Holders ClientsOf(const Record& record) {
  Holders holders;
  for (const Member& member : record.members) {
    holders.emplace(member.keys.member, kMemberName);
    holders.emplace(member.keys.root, "root");
  }
  for (const auto& [key, certificate] : record.certificates) {
    if (!certificate.revoked) holders.emplace(key, certificate.user);
  }
  for (const auto& [key, made] : record.hand_made) {
    if (!made.of_peer_ca) holders.emplace(key, made.common_name);
  }
  return holders;
}

Holders PeersOf(const Record& record) {
  Holders holders;
  for (const Member& member : record.members) holders.emplace(member.keys.peer, kMemberName);
  for (const Node& node : record.nodes) holders.emplace(node.key, node.identity);
  for (const auto& [key, made] : record.hand_made) {
    if (made.of_peer_ca) holders.emplace(key, made.common_name);
  }
  return holders;
}

std::vector<Node> AwaitedNodes(const Record& record) {
  if (record.phase() == Phase::kSettled) return {};
  // A node that has joined twice with one key confirms only under its second identity.
  Names done;
  for (const Node& node : record.nodes) {
    if (node.edition >= record.replacement->since) done.insert(node.key);
  }
  std::vector<Node> awaited = record.nodes;
  std::erase_if(awaited, [&](const Node& node) {
    return done.contains(node.key) || record.replacement->without.contains(node.name);
  });
  return awaited;
}

Names Awaited(const Record& record, const membership::Cluster& cluster) {
  if (record.phase() == Phase::kSettled) return {};
  const uint64_t since = record.replacement->since;
  Names awaited;
  for (const membership::Member& member : cluster.Members()) {
    const Member* const known = record.Find(member.id);
    if (known == nullptr) {
      awaited.insert(NameOf(member));
    } else if (known->edition < since) {
      awaited.insert(known->name);
    }
  }
  for (const std::string& name : record.replacement->without) awaited.erase(name);
  for (const Node& node : AwaitedNodes(record)) awaited.insert(node.name);
  return awaited;
}

Names Exposed(const Record& record, const Names& authorities) {
  Names exposed;
  for (const Member& gone : record.former) {
    const auto in_use = [&](const std::string& key) { return authorities.contains(key); };
    if (std::ranges::any_of(gone.authorities, in_use)) exposed.insert(gone.name);
  }
  return exposed;
}

std::string NameOf(const membership::Member& member) {
  return member.name.empty() ? log::Hex(member.id.value) : member.name;
}

}  // namespace cairn::trust
