#include "src/objects/chain/roster.h"

#include <algorithm>
#include <utility>

#include "src/objects/chain/frames.h"
#include "src/objects/chain/members_secret.h"
#include "src/store/auth/login/digest.h"

namespace cairn::objects {

void Fields(auto& io, Is<Roster::Holder> auto& v) { io(v.name, v.kind, v.secret); }
void Fields(auto& io, Is<Roster> auto& v) {
  std::string unused = {};  // it had the secret that the tokens of 0.3.0 shared
  io(v.version, v.last_id, unused, v.holders);
}

namespace {

std::string PairSecret(std::string_view members_secret, ClusterId cluster, uint64_t a, uint64_t b) {
  const std::string text =
      "cairn pair" + EncodeFields(cluster.value, std::min(a, b), std::max(a, b));
  return std::string(
      auth::View(auth::HmacSha256(SecretOfId(members_secret, std::min(a, b)).secret, text)));
}

// A second call undoes it. Each mask only ever covers the same secret.
void MaskSecrets(std::string_view token_secret, Roster& roster) {
  const auto mask = [token_secret](uint64_t id, std::string& secret) {
    const auth::Digest pad = auth::HmacSha256(token_secret, "cairn mask" + EncodeFields(id));
    for (size_t i = 0; i < std::min(secret.size(), pad.size()); ++i)
      secret[i] = static_cast<char>(secret[i] ^ pad[i]);
  };
  for (auto& [id, holder] : roster.holders) mask(id, holder.secret);
}

const Roster::Holder* FindHolder(const Port& port, uint64_t id) {
  if (port.roster == nullptr) return nullptr;
  const auto found = port.roster->holders.find(id);
  return found == port.roster->holders.end() ? nullptr : &found->second;
}

}  // namespace

std::string TokenSecret(std::string_view members_secret, ClusterId cluster, uint64_t id) {
  return PairSecret(members_secret, cluster, id, kMemberId);
}

std::string EncodeRoster(const Roster& roster, ClusterId cluster, uint64_t id) {
  Roster told = roster;
  for (auto& [other, holder] : told.holders)
    holder.secret = PairSecret(roster.members_secret, cluster, id, other);
  MaskSecrets(TokenSecret(roster.members_secret, cluster, id), told);
  return EncodeFields(told);
}

std::shared_ptr<const Roster> DecodeRoster(std::string_view bytes, const PortKey& key) {
  auto roster = std::make_shared<Roster>();
  if (!DecodeFields(bytes, roster.get())) return nullptr;
  for (auto& [id, holder] : roster->holders) {
    if (holder.kind > PeerKind::kGateway) holder.kind = PeerKind::kUnused;
  }
  MaskSecrets(key.secret, *roster);
  return roster;
}

void AdoptRoster(Port& port, std::shared_ptr<const Roster> roster) {
  if (roster != nullptr && roster->version > RosterVersion(port)) port.roster = std::move(roster);
}

bool MayBeNewer(const Port& port, uint64_t id) {
  if (id == kMemberId) return false;
  if (const Roster::Holder* holder = FindHolder(port, id)) return holder->kind == PeerKind::kUnused;
  return port.roster == nullptr || id > port.roster->last_id;
}

std::string SecretWith(const Port& port, uint64_t id) {
  if (port.roster && !port.roster->members_secret.empty())
    return TokenSecret(port.roster->members_secret, port.key.cluster, id);
  if (id == kMemberId) return port.key.secret;
  const Roster::Holder* holder = FindHolder(port, id);
  return holder != nullptr ? holder->secret : "";
}

bool Identify(const Port& port, uint64_t id, Peer* peer) {
  if (id == kMemberId) {
    peer->kind = PeerKind::kMember;
    return true;
  }
  peer->token = id;
  const Roster::Holder* holder = FindHolder(port, id);
  if (holder == nullptr) return MayBeNewer(port, id);
  peer->kind = holder->kind;
  peer->name = holder->name;
  return true;
}

}  // namespace cairn::objects
