#include "src/cluster/trust/logins.h"

#include <algorithm>

namespace cairn::trust {
namespace {

bool IsValid(const Certificate& certificate, int64_t now) {
  return !certificate.revoked && certificate.until > now;
}

// `cairn leave` erases the keys, so its member needs no new CAs.
bool HasRemovedHolder(const Record& record) {
  Record removals;
  Names authorities;
  for (const Member& member : record.members)
    authorities.insert(member.authorities.begin(), member.authorities.end());
  for (const Member& gone : record.former) {
    if (!record.leaving.contains(gone.id)) removals.former.push_back(gone);
  }
  return !Exposed(removals, authorities).empty();
}

}  // namespace

Names UsersOf(const Record& record, bool logins, int64_t now) {
  Names users;
  for (const auto& [key, each] : record.certificates) {
    if (IsValid(each, now) && record.logins.contains(key) == logins) users.insert(each.user);
  }
  return users;
}

Names LateUsers(const Record& record, int64_t now) {
  Names users;
  for (const auto& [key, each] : record.certificates) {
    if (record.replacement && each.authority != record.replacement->authority &&
        IsValid(each, now) && record.logins.contains(key))
      users.insert(each.user);
  }
  return users;
}

int64_t SecondsToWait(const Record& record, int64_t now) {
  if (record.phase() != Phase::kSignWithNew || LateUsers(record, now).empty()) return 0;
  return std::clamp<int64_t>(record.wait_began + record.wait_seconds - now, 0, record.wait_seconds);
}

Names RemovedMachines(const Record& record) {
  Names names;
  for (const Member& gone : record.former) names.insert(gone.name);
  for (const Member& member : record.members) names.erase(member.name);
  return names;
}

std::string HarmOfUnasked(const Record& record, const membership::Cluster& cluster, int64_t now) {
  if (!record.replacement_due || !HasRemovedHolder(record))
    return "that happens only after `cairn member rm`";
  Names fixed = UsersOf(record, /*logins=*/false, now);
  for (const auto& [key, made] : record.hand_made) fixed.insert(made.common_name);
  if (!fixed.empty()) return "a certificate of " + *fixed.begin() + " does not renew itself";
  if (record.unasked >= kLongestChain)
    return "clients with an old ca.pem would not outlast another replacement";
  for (const auto& [hash, each] : record.invitations) {
    if (each.member == kNobody && each.node_token.empty() && each.made + each.seconds > now)
      return "that would end the unused join tokens in `cairn invite ls`";
  }
  for (const membership::Member& member : cluster.Members()) {
    if (!record.KnowsKeysOf(member.id) || member.name.empty() || member.joining)
      return "the member " + NameOf(member) + " is still joining, or is a witness";
  }
  // The removal has raised the edition, and each node that runs confirms that within seconds.
  const Names removed = RemovedMachines(record);
  for (const Node& node : record.nodes) {
    if (node.edition < record.edition && !removed.contains(node.name))
      return "the data node or worker " + node.name + " has not answered";
  }
  return "";
}

}  // namespace cairn::trust
