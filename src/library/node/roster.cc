#include "src/library/node/roster.h"

#include <algorithm>

#include "src/base/checksum.h"
#include "src/raft/conf_change/conf_change.h"

namespace cairn::node {
namespace {

// A member that has moved is listed twice. Version 0.2 reads that as one member.
void PutAddresses(WireWriter& to, const Addresses& addresses, const std::set<NodeId>& moved = {}) {
  to.Varint(addresses.size() + moved.size());
  for (const auto& [id, address] : addresses) {
    for (size_t copy = 0; copy <= moved.count(id); ++copy) {
      to.U64(id.value);
      to.String(address);
    }
  }
}

Addresses ReadAddresses(WireReader& from, std::set<NodeId>* moved = nullptr) {
  Addresses addresses;
  for (uint64_t left = from.Varint(); left > 0 && from.ok(); --left) {
    const NodeId id(from.U64());
    if (moved != nullptr && addresses.contains(id)) moved->insert(id);
    addresses[id] = from.String();
  }
  return addresses;
}

}  // namespace

std::string NameOf(NodeId id) { return "node " + std::to_string(id.value); }

ClusterId Charter::SharedId() const {
  std::string key;
  WireWriter to(&key);
  to.String(name);
  for (const auto& [id, address] : founders) to.U64(id.value);
  return ClusterId(Checksum(key));
}

void Charter::Put(WireWriter& to) const {
  to.U64(cluster.value);
  to.String(name);
  PutAddresses(to, founders);
}

Charter Charter::Read(WireReader& from) {
  return {ClusterId(from.U64()), std::string(from.String()), ReadAddresses(from)};
}

std::string Change::Encode() const {
  std::string command;
  WireWriter to(&command);
  to.U8(static_cast<uint8_t>(kind));
  to.U64(node.value);
  to.String(address);
  return command;
}

std::optional<Change> Change::Decode(std::string_view command) {
  WireReader from(command);
  Change change{Kind{from.U8()}, NodeId(from.U64()), std::string(from.String())};
  if (!from.done() || change.kind > Kind::kMove) return std::nullopt;
  return change;
}

Roster Roster::First(const Charter& charter) {
  Roster roster;
  roster.addresses = charter.founders;
  for (const auto& [id, address] : charter.founders) roster.conf.voters.push_back(id);
  return roster;
}

void Roster::Apply(const raft::ConfState& next, std::string_view command) {
  conf = next;
  if (const auto change = Change::Decode(command)) {
    addresses.try_emplace(change->node, change->address);
    if (change->kind == Change::Kind::kMove) {
      addresses[change->node] = change->address;
      moved.insert(change->node);
    }
  }
  for (const auto& [id, address] : addresses) {
    if (!raft::conf_change::Holds(conf, id)) removed.insert(id);
  }
  std::erase_if(addresses, [this](const auto& member) { return removed.contains(member.first); });
  std::erase_if(moved, [this](NodeId id) { return removed.contains(id); });
}

bool Roster::IsVoter(NodeId id) const {
  return std::ranges::binary_search(conf.voters, id) ||
         std::ranges::binary_search(conf.voters_outgoing, id);
}

void Roster::Put(WireWriter& to) const {
  raft::conf_change::PutConfState(to, conf);
  PutAddresses(to, addresses, moved);
  to.Varint(removed.size());
  for (const NodeId id : removed) to.U64(id.value);
}

Result<Roster> Roster::Read(WireReader& from) {
  auto conf = raft::conf_change::ReadConfState(from);
  if (!conf.ok()) return conf.status();
  Roster roster;
  roster.conf = *std::move(conf);
  roster.addresses = ReadAddresses(from, &roster.moved);
  for (uint64_t left = from.Varint(); left > 0 && from.ok(); --left) {
    roster.removed.emplace(from.U64());
  }
  return roster;
}

}  // namespace cairn::node
