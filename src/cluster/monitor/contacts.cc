#include "src/cluster/monitor/contacts.h"

#include <algorithm>
#include <utility>

namespace cairn::monitor {
namespace {

constexpr size_t kLeastLeads = 3, kMostLeads = 5;
// Beyond this, the sender's clock is not even a wrong one, and sums could overflow.
constexpr int64_t kLatestMs = int64_t{1} << 53;

}  // namespace

// An unexpected delay lowers both bounds, so the highest of each counts.
std::optional<int64_t> Contact::ClockAheadMs() const {
  if (!fresh() || leads.size() < kLeastLeads) return std::nullopt;
  return std::clamp<int64_t>(0, std::ranges::max(leads, {}, &Lead::least_ms).least_ms,
                             std::ranges::max(leads, {}, &Lead::most_ms).most_ms);
}

void Contacts::Update(const Observation& seen) {
  std::erase_if(contacts_, [&](const auto& known) {
    return std::ranges::count(seen.links, known.first, &Link::peer) == 0;
  });
  for (const Link& link : seen.links) {
    const auto [place, added] = contacts_.try_emplace(link.peer);
    Contact& contact = place->second;
    const bool reconnected =
        link.connected_since && link.connected_since != contact.link.connected_since;
    if (reconnected) {  // perhaps to another program
      contact.older = false;
      contact.silent_ticks = 0;
      contact.leads.clear();
    }
    contact.link = link;
    const bool reached =
        link.connected_since && (contact.older || contact.silent_ticks < Contact::kTimeoutTicks);
    if (added || reconnected || reached != contact.reached) {
      contact.reached = reached;
      contact.changed = seen.now;
      contact.unchanged_ticks = 0;
    }
  }
}

void Contacts::Tick() {
  for (auto& [id, contact] : contacts_) {
    ++contact.silent_ticks;
    ++contact.unchanged_ticks;
  }
}

void Contacts::OnVitals(NodeId from, cairnpb::Vitals vitals, env::Time now, int64_t unix_ms) {
  const auto found = contacts_.find(from);
  if (found == contacts_.end()) return;
  Contact& contact = found->second;
  if (vitals.has_time_ms()) {
    const int64_t least_ms = std::clamp<int64_t>(vitals.time_ms(), 0, kLatestMs) - unix_ms;
    const Contact::Lead lead{
        least_ms, least_ms + std::max<int64_t>(contact.link.round_trip / env::milliseconds(1), 0)};
    std::deque<Contact::Lead>& leads = contact.leads;
    // Vitals that have waited somewhere come together, and must not push out the fast ones.
    if (leads.empty() || contact.silent_ticks > 0) leads.push_back(lead);
    if (lead.least_ms > leads.back().least_ms) leads.back() = lead;
    if (leads.size() > kMostLeads) leads.pop_front();
  }
  contact.vitals = std::move(vitals);
  contact.heard = now;
  contact.older = false;
  contact.silent_ticks = 0;
}

void Contacts::OnSent(NodeId peer, bool taken) {
  Contact& contact = contacts_.at(peer);
  // A full queue refuses them too, but not on a connection that has just opened.
  if (taken || !contact.reached || contact.fresh()) return;
  contact.older = true;
  contact.vitals.reset();
}

const Contact* Contacts::Find(NodeId id) const {
  const auto found = contacts_.find(id);
  return found == contacts_.end() ? nullptr : &found->second;
}

void Contacts::Describe(cairnpb::Vitals* own) const {
  for (const auto& [id, contact] : contacts_) {
    if (contact.reached) own->add_reaches(id.value);
    // A bridge must not hide the broken link.
    if (contact.reached ? contact.link.bridged : contact.settled()) own->add_misses(id.value);
  }
}

}  // namespace cairn::monitor
