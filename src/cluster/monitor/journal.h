// Journal: the latest changes of leader, alarms and members. It finds them by comparing reports.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <set>
#include <string>
#include <utility>

#include "proto/cairn/monitor.pb.h"

namespace cairn::monitor {

class Journal {
 public:
  // For each kind, so that a flapping member does not push out the alarms.
  static constexpr size_t kMostEvents = 16;

  // Notes what has changed since the previous report, and gives this one all events. `own` are
  // this member's vitals.
  void Follow(const cairnpb::Vitals& own, cairnpb::Report* report);

 private:
  struct Entry {
    int64_t time_ms;
    cairnpb::Event::Kind kind;
    // The text begins with the name of this member, if any. A new member's name comes later than
    // its first events.
    std::string id, name;
    std::string rest;
  };
  struct Known {
    std::string name;
    bool was_reached = false;
    bool lost = false;
  };

  void FollowLeader(const cairnpb::Report& report);
  void FollowAlarms(const cairnpb::Report& report);
  void FollowMembers(const cairnpb::Report& report, bool replays);
  void Add(cairnpb::Event::Kind kind, const std::string& id, std::string rest);

  std::deque<Entry> entries_;  // the latest first
  int64_t now_ms_ = 0;
  // After a start, the member applies its log again up to here. Those changes are no news.
  uint64_t replay_end_ = UINT64_MAX;
  uint64_t applied_index_ = 0;  // at the previous report
  uint64_t leader_term_ = 0;    // 0: no leader
  std::set<std::pair<std::string, std::string>> alarms_;
  std::map<std::string, Known> members_;  // by id
};

}  // namespace cairn::monitor
