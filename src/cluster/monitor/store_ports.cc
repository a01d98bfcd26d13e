#include "src/cluster/monitor/store_ports.h"

#include <algorithm>
#include <string>
#include <vector>

#include "src/cluster/membership/url.h"
#include "src/cluster/monitor/words.h"

namespace cairn::monitor {
namespace {

using PortListener = cairnpb::Store::Listener;

struct PortOnMember {
  std::string member, machine;
  const cairnpb::Vitals::StorePort* told = nullptr;  // null: it has not heard of this port yet
};

// Peer URLs lead to one machine, while client URLs may say localhost on each.
std::string PeerHostOf(const membership::Member& member) {
  if (member.peer_urls.empty()) return {};
  const Result<membership::Url> url = membership::ParseUrl(member.peer_urls.front());
  return url.ok() ? url->host : std::string();
}

PortListener::State StateOfPort(const PortOnMember& own, const std::vector<PortOnMember>& all) {
  if (own.told == nullptr) return PortListener::OPENING;
  if (own.told->failure().empty()) return PortListener::OPEN;
  const auto has_port = [end = ":" + std::to_string(own.told->port())](const std::string& url) {
    return url.ends_with(end);
  };
  PortListener::State state = PortListener::FAILED;
  for (const PortOnMember& other : all) {
    if (other.machine != own.machine) continue;
    if (other.told == nullptr) {
      state = PortListener::OPENING;
    } else if (other.told->failure().empty() &&
               std::ranges::any_of(other.told->client_urls(), has_port)) {
      return PortListener::SHARED;
    }
  }
  return state;
}

}  // namespace

void DescribePort(const Observation& seen, const Observation::Store& store,
                  const std::map<NodeId, Holder>& members, cairnpb::Store* to) {
  if (store.port == 0) return;
  to->set_port(store.port);
  std::vector<PortOnMember> all;
  for (const membership::Member& member : seen.members) {
    const auto found = members.find(member.id);
    if (member.is_witness || found == members.end() || !found->second.reached) continue;
    const cairnpb::Vitals* const vitals = found->second.vitals;
    if (vitals == nullptr) continue;
    all.push_back({found->second.name, PeerHostOf(member)});
    for (const cairnpb::Vitals::StorePort& told : vitals->store_ports()) {
      if (told.store() == store.name && told.port() == store.port) all.back().told = &told;
    }
  }
  std::ranges::sort(all, {}, &PortOnMember::member);
  for (const PortOnMember& each : all) {
    PortListener& listener = *to->add_listeners();
    listener.set_member(each.member);
    listener.set_state(StateOfPort(each, all));
    if (each.told == nullptr) continue;
    *listener.mutable_client_urls() = each.told->client_urls();
    if (listener.state() == PortListener::FAILED) listener.set_reason(each.told->failure());
  }
}

void CheckStorePorts(const cairnpb::Report& report, Findings& found) {
  for (const cairnpb::Store& store : report.stores()) {
    std::vector<std::string> members;
    std::string reason;
    for (const PortListener& listener : store.listeners()) {
      if (listener.state() != PortListener::FAILED) continue;
      members.push_back(listener.member());
      if (reason.empty()) reason = listener.reason();
    }
    if (members.empty()) continue;
    found.push_back({cairnpb::Problem::WARNING, "store_port_closed",
                     Listed(members) + " cannot open the port " + std::to_string(store.port()) +
                         " of the store " + store.name() + ": " + reason + ".",
                     "A member opens it as soon as it can. `cairn store port` sets another port. "
                     "For details, run:",
                     "docs/operating/stores.md#ports", "cairn store status " + store.name()});
  }
}

}  // namespace cairn::monitor
