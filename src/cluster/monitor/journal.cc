#include "src/cluster/monitor/journal.h"

#include <algorithm>

#include "src/cluster/monitor/words.h"

namespace cairn::monitor {

using cairnpb::Event;
using cairnpb::Member;
using cairnpb::Report;

// A shorter time without a leader is part of a hand-over, and no event.
constexpr int64_t kHandOverMs = 100;

void Journal::Follow(const cairnpb::Vitals& own, Report* report) {
  now_ms_ = report->time_ms();
  if (entries_.empty()) {
    Add(Event::STARTED, "", report->seen_from() + " started, and began this record");
    for (const Member& member : report->members()) members_.try_emplace(member.id());
  }
  replay_end_ = std::min(replay_end_, own.last_index());  // a new leader may cut the log
  FollowMembers(*report, std::exchange(applied_index_, own.applied_index()) < replay_end_);
  FollowLeader(*report);
  FollowAlarms(*report);
  for (Entry& entry : entries_) {
    if (members_.contains(entry.id)) entry.name = members_.at(entry.id).name;
    Event* event = report->add_events();
    event->set_time_ms(entry.time_ms);
    event->set_kind(entry.kind);
    event->set_text(entry.name + entry.rest);
  }
}

void Journal::FollowLeader(const Report& report) {
  const auto leader = std::ranges::find(report.members(), Member::LEADER, &Member::role);
  const uint64_t term = leader == report.members().end() ? 0 : report.term();
  if (std::exchange(leader_term_, term) == term) return;
  if (term == 0) return Add(Event::NO_LEADER, "", "There is no leader");
  const Entry& last = entries_.front();
  if (last.kind == Event::NO_LEADER && now_ms_ - last.time_ms < kHandOverMs) entries_.pop_front();
  Add(Event::LEADER, leader->id(), " leads in term " + Grouped(term));
}

void Journal::FollowAlarms(const Report& report) {
  auto ended = std::exchange(alarms_, {});
  for (const cairnpb::Alarm& alarm : report.alarms()) alarms_.emplace(alarm.type(), alarm.member());
  for (const auto& [type, member] : alarms_) {
    if (ended.erase({type, member}) > 0) continue;
    Add(Event::ALARM, "", "The alarm " + type + " was raised for " + member);
  }
  for (const auto& [type, member] : ended) {
    Add(Event::ALARM_ENDED, "", "The alarm " + type + " was disarmed for " + member);
  }
}

void Journal::FollowMembers(const Report& report, bool replays) {
  for (const Member& member : report.members()) {
    const auto [place, added] = members_.try_emplace(member.id());
    Known& known = place->second;
    known.name = member.name();
    if (added && !replays) Add(Event::MEMBERSHIP, member.id(), " was added");
    const bool reached = !member.has_unreached_seconds();
    const bool lost = !reached && known.was_reached;
    if (lost && !known.lost) Add(Event::MEMBER_DOWN, member.id(), " cannot be reached");
    if (!lost && known.lost) Add(Event::MEMBER_UP, member.id(), " is back");
    known.lost = lost;
    known.was_reached = known.was_reached || (reached && member.state() != Member::UNSTARTED);
  }
  std::erase_if(members_, [&](const auto& known) {
    if (std::ranges::count(report.members(), known.first, &Member::id) > 0) return false;
    if (!replays) Add(Event::MEMBERSHIP, "", known.second.name + " was removed");
    return true;
  });
}

void Journal::Add(Event::Kind kind, const std::string& id, std::string rest) {
  entries_.push_front({now_ms_, kind, id, "", std::move(rest)});
  size_t count = 0;
  std::erase_if(entries_, [&](const Entry& e) { return e.kind == kind && ++count > kMostEvents; });
}

}  // namespace cairn::monitor
