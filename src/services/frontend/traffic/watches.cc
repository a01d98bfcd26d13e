#include "src/services/frontend/traffic/watches.h"

#include <algorithm>
#include <iterator>

namespace cairn::traffic {
namespace {

std::string_view Cut(std::string_view text) { return text.substr(0, Watches::kMostTextBytes); }

std::string_view NameOf(Service service) { return kServiceNames[static_cast<size_t>(service)]; }

bool IsAbout(const Event& event, std::string_view wanted) {
  std::string name = Spelled(event.service, event.target);
  if (wanted == event.target || wanted == name) return true;
  if (wanted.find('/') == wanted.npos) return false;
  if (event.service == Service::kZooKeeper) {
    name = Spelled(event.service, event.key);
  } else {
    name.append("/").append(event.key);
  }
  return name.starts_with(wanted) || name.substr(name.find(':') + 1).starts_with(wanted);
}

bool Passes(const Event& event, const Poll& poll) {
  const Filter& filter = poll.filter;
  return (poll.reader.empty() || event.user == poll.reader) &&
         (filter.user.empty() || event.user == filter.user) &&
         (filter.service.empty() || NameOf(event.service) == filter.service) &&
         (!filter.failed || !event.error.empty()) && event.took >= filter.slower &&
         (filter.target.empty() || IsAbout(event, filter.target));
}

std::string RowOf(const Event& event, View view) {
  if (view == View::kUser) return std::string(Cut(event.user));
  if (view == View::kClient)
    return std::string(Cut(event.client.substr(0, event.client.rfind(':'))));
  if (view == View::kService) return std::string(NameOf(event.service));
  return Spelled(event.service, Cut(event.target));
}

std::string Kept(Event event) {
  for (std::string_view* text :
       {&event.call, &event.user, &event.client, &event.target, &event.key, &event.error})
    *text = Cut(*text);
  return codec::Encode(event);
}

}  // namespace

void Figures::Add(const Figures& more) {
  requests += more.requests;
  errors += more.errors;
  received += more.received;
  sent += more.sent;
  took += more.took;
  waited += more.waited;
  slowest = std::max(slowest, more.slowest);
}

std::vector<std::pair<std::string, Figures>> Findings::SortedRows() const {
  std::vector<std::pair<std::string, Figures>> sorted(rows.begin(), rows.end());
  std::ranges::stable_sort(sorted, std::greater(), [](const auto& r) { return r.second.weight(); });
  return sorted;
}

void Findings::Add(Findings more) {
  span = std::max(span, more.span);
  for (const auto& [name, figures] : more.rows) rows[name].Add(figures);
  others.Add(more.others);
  const std::vector<std::pair<std::string, Figures>> sorted = SortedRows();
  for (size_t i = Watches::kRowsOfAnswer; i < sorted.size(); ++i) {
    others.Add(sorted[i].second);
    rows.erase(sorted[i].first);
  }
  std::ranges::move(more.lines, std::back_inserter(lines));
  std::ranges::stable_sort(lines, {}, &Line::unix_nanos);
  lost_lines += more.lost_lines;
  for (const auto& [name, state] : more.locks) {
    if (state.holder.size() > locks[name].holder.size()) locks[name].holder = state.holder;
    locks[name].waiters += state.waiters;
  }
  std::ranges::move(more.gaps, std::back_inserter(gaps));
}

bool Watches::HasRoomFor(const std::string& reader) const {
  size_t of_users = 0, own = 0;
  for (const auto& [key, watch] : watches_) {
    of_users += key.first.empty() ? 0 : 1;
    own += key.first == reader ? 1 : 0;
  }
  return watches_.size() < kMostWatches &&
         (reader.empty() || (of_users < kMostWatches / 2 && own < kMostOfUser));
}

Findings Watches::Take(const Poll& poll, env::Time now) {
  DropExpired(now);
  auto old = watches_.extract({poll.reader, poll.watch});
  if (!HasRoomFor(poll.reader)) return {.gaps = {"has too many readers"}};
  if (!poll.last) watches_.emplace(std::pair(poll.reader, poll.watch), Watch{poll, now});
  Findings found;
  if (poll.round > 0 && (old.empty() || old.mapped().poll.round + 1 != poll.round))
    found.gaps = {
        "has lost some requests, because this reader was away or the member has restarted"};
  // A late poll of a page's earlier view may have taken the number over.
  if (old.empty() || poll.round == 0 || old.mapped().poll.view != poll.view ||
      old.mapped().poll.filter != poll.filter)
    return found;
  Watch& watch = old.mapped();
  watch.findings.span = (now - watch.polled).count();
  for (const auto& [name, row] : watch.rows) watch.findings.rows.emplace(name, row.figures);
  for (const auto& [claim, holds] : watch.claims) {
    LockState& lock = watch.findings.locks[claim.first];
    if (holds) lock.holder = claim.second;
    if (!holds) ++lock.waiters;
  }
  found.Add(std::move(watch.findings));
  return found;
}

void Watches::DropExpired(env::Time now) {
  std::erase_if(watches_, [now](const auto& each) { return now - each.second.polled > kLifetime; });
}

size_t Watches::rows() const {
  size_t count = 0;
  for (const auto& [key, watch] : watches_) count += watch.rows.size();
  return count;
}

void Watches::Record(const Event& event, int64_t unix_nanos) {
  for (auto& [key, watch] : watches_) {
    const bool traces = watch.poll.view == View::kTrace;
    if ((traces && !event.ended) || !Passes(event, watch.poll)) continue;
    if (!traces) {
      Count(watch, event);
    } else if (watch.findings.lines.size() < kMostLines) {
      watch.findings.lines.push_back({.unix_nanos = unix_nanos, .event = Kept(event)});
    } else {
      ++watch.findings.lost_lines;
    }
  }
}

// This is the algorithm Space-Saving, with many rows dropped at once.
void Watches::Count(Watch& watch, const Event& event) {
  if (watch.rows.size() >= kMostRows) DropLighterHalf(watch);
  Row& row = watch.rows.try_emplace(RowOf(event, watch.poll.view), Row{{}, watch.dropped_weight})
                 .first->second;
  row.figures.Add({.received = event.received, .sent = event.sent});
  if (!event.ended) return;
  row.figures.Add({.requests = 1,
                   .errors = event.error.empty() ? 0U : 1U,
                   .took = event.took,
                   .waited = event.waited,
                   .slowest = event.took});
}

void Watches::DropLighterHalf(Watch& watch) {
  std::vector<std::pair<uint64_t, decltype(watch.rows)::iterator>> all;
  all.reserve(watch.rows.size());
  for (auto at = watch.rows.begin(); at != watch.rows.end(); ++at)
    all.emplace_back(at->second.figures.weight() + at->second.doubt, at);
  const auto middle = all.begin() + std::ssize(all) / 2;
  std::nth_element(all.begin(), middle, all.end(),
                   [](const auto& a, const auto& b) { return a.first < b.first; });
  for (auto light = all.begin(); light != middle; ++light) {
    watch.dropped_weight = std::max(watch.dropped_weight, light->first);
    watch.findings.others.Add(light->second->second.figures);
    watch.rows.erase(light->second);
  }
}

void Watches::NoteGap() {
  for (auto& [key, watch] : watches_)
    watch.findings.gaps = {"lacks some requests of a busy gateway on a data node"};
}

void Watches::NoteClaim(const std::string& lock, const std::string& claimant, bool holds) {
  for (auto& [key, watch] : watches_) {
    if (watch.poll.reader.empty() && watch.poll.view != View::kTrace &&
        watch.claims.size() < kMostLines)
      watch.claims[{lock, std::string(Cut(claimant))}] = holds;
  }
}

}  // namespace cairn::traffic
