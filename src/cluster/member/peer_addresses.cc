#include "src/cluster/member/peer_addresses.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "src/base/fields.h"
#include "src/base/log.h"
#include "src/base/mutation.h"
#include "src/cluster/membership/addresses.h"
#include "src/net/transport/notice.h"

namespace cairn::member {
namespace {

using membership::AddressesOf;
using Stranger = transport::Receiver::Stranger;

// Real members never produce more unknown peers at a time.
constexpr size_t kMaxStrangers = 16;

// How many addresses one member may announce.
constexpr size_t kMaxAnnounced = 8;

// The payload of transport::kAddressesNotice.
using AddressBook = std::map<NodeId, std::vector<std::string>>;

void AddNew(const std::vector<env::Address>& more, std::vector<env::Address>* to) {
  for (const env::Address& address : more) {
    if (std::ranges::find(*to, address) == to->end()) to->push_back(address);
  }
}

// Whether a member has one of these addresses.
bool IsTaken(const std::vector<env::Address>& addresses,
             const std::map<NodeId, std::vector<env::Address>>& members) {
  return std::ranges::any_of(members, [&](const auto& member) {
    return std::ranges::find_first_of(addresses, member.second) != addresses.end();
  });
}

}  // namespace

PeerAddresses::PeerAddresses(env::Executor& executor, transport::Transport& transport,
                             const MemberOptions& options, const FirstGroupStatus& first,
                             std::function<void()> ask_again)
    : first_(first),
      ask_again_(std::move(ask_again)),
      transport_(transport),
      self_(options.self),
      own_(AddressesOf(options.self_urls)),
      interval_(options.replica.heartbeat_interval),
      timer_(executor),
      listed_(options.listed),
      refresh_(executor, [this] { Refresh(); }) {}

void PeerAddresses::KeepAllAsStrangers() {
  strangers_.clear();
  for (const auto& [id, addresses] : peers_) strangers_.push_back(id);
}

std::map<NodeId, PeerAddresses::Addresses> PeerAddresses::Wanted() const {
  std::map<NodeId, Addresses> wanted;
  const auto want = [&](NodeId id, Addresses addresses) {
    // A member that has replaced another one at its address still finds that one in old entries.
    for (const env::Address& own : own_) std::erase(addresses, own);
    if (id == self_ || id == kNobody || addresses.empty()) return;
    wanted[id] = std::move(addresses);
  };
  for (const membership::Member& m : first_.cluster->members) {
    const auto said = announced_.find(m.id);
    Addresses addresses = said != announced_.end() ? said->second : Addresses();
    AddNew(AddressesOf(m.peer_urls), &addresses);
    // Hearsay and the command line are often out of date, so they only count until the member has
    // announced its address.
    const auto heard = hearsay_.find(m.id);
    if (said == announced_.end() && heard != hearsay_.end()) AddNew(heard->second, &addresses);
    for (const membership::Member& l : listed_) {
      if (said != announced_.end() || m.name.empty() || l.name != m.name) continue;
      AddNew(AddressesOf(l.peer_urls), &addresses);
    }
    want(m.id, std::move(addresses));
  }
  for (const membership::Member& added : first_.added) want(added.id, AddressesOf(added.peer_urls));
  return wanted;
}

// Keeps the connections of some peers that are not members as far as we know. A leader tells a
// leaving member that it was removed. And an unknown peer may be a member that we have not heard of
// yet.
bool PeerAddresses::MayStay(NodeId id) const {
  if (MUTATION("removed-member-heard")) return true;
  if (first_.cluster->Removed(id)) {
    return std::ranges::any_of(first_.raft.peers,
                               [id](const raft::PeerStatus& p) { return p.id == id && p.leaving; });
  }
  return std::ranges::find(strangers_, id) != strangers_.end();
}

void PeerAddresses::Refresh() {
  std::map<NodeId, Addresses> wanted = Wanted();
  std::vector<NodeId> gone;
  bool somebody_goes = false;
  for (const auto& [id, addresses] : peers_) {
    if (wanted.contains(id)) continue;
    if (!MayStay(id) || (first_.cluster->Removed(id) && IsTaken(addresses, wanted))) {
      gone.push_back(id);
    } else if (first_.cluster->Removed(id)) {
      somebody_goes = true;
    }
  }
  for (const NodeId id : gone) {
    log::Warn("a member is no longer a peer", {{"peer", id}});
    transport_.RemovePeer(id);
    announced_.erase(id);
    hearsay_.erase(id);
    peers_.erase(id);
    std::erase(strangers_, id);
  }
  for (auto& [id, addresses] : wanted) {
    std::erase(strangers_, id);
    Addresses& known = peers_[id];
    if (known == addresses) continue;
    transport_.AddPeer(id, addresses);  // also updates an existing peer
    known = std::move(addresses);
  }
  timer_.Cancel();
  if (somebody_goes) timer_.After(interval_, ask_again_);
}

void PeerAddresses::OnAnnounced(NodeId node, const std::vector<std::string>& urls) {
  Addresses addresses = AddressesOf(urls);
  if (addresses.size() > kMaxAnnounced) addresses.resize(kMaxAnnounced);
  Addresses& known = announced_[node];
  if (known == addresses) return;
  known = std::move(addresses);
  refresh_.Request();
}

void PeerAddresses::OnConnected(NodeId node) {
  const auto said = announced_.find(node);
  if (said == announced_.end()) return;
  const std::optional<membership::Member> member = first_.cluster->Find(node);
  if (!member || member->is_witness) return;
  const Addresses recorded = AddressesOf(member->peer_urls);
  Addresses all = recorded;
  AddNew(said->second, &all);
  if (all == recorded) return;  // it has not moved
  AddressBook book;
  for (const auto& [id, addresses] : peers_) {
    for (const env::Address& address : addresses) book[id].push_back(address.text);
  }
  transport_.Send(node, transport::Channel::kControl,
                  {transport::kAddressesNotice, codec::Encode(book), {}});
}

void PeerAddresses::OnHearsay(std::string_view payload) {
  const auto book = codec::Parse<AddressBook>(payload);
  if (!book) return;
  for (const auto& [id, texts] : *book) {
    if (!peers_.contains(id)) continue;
    Addresses& heard = hearsay_[id];
    for (const std::string& text : texts) AddNew({env::Address{text}}, &heard);
    if (heard.size() > kMaxAnnounced) heard.erase(heard.begin(), heard.end() - kMaxAnnounced);
  }
  refresh_.Request();
}

Stranger PeerAddresses::OnStranger(NodeId node, const std::vector<std::string>& urls) {
  if (first_.cluster->Removed(node) && !MUTATION("removed-member-heard")) return Stranger::kRemoved;
  Addresses addresses = AddressesOf(urls);
  if (addresses.empty() || strangers_.size() >= kMaxStrangers) return Stranger::kUnknown;
  log::Info("an unknown member has connected", {{"peer", node}});
  transport_.AddPeer(node, addresses);
  peers_[node] = std::move(addresses);
  strangers_.push_back(node);
  return Stranger::kAdded;
}

}  // namespace cairn::member
