// Contacts: what this member has heard from each of the others, and how long ago.
//
// Ages count the monitor's ticks, not time. So a member that was paused does not blame the others.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <optional>

#include "src/cluster/monitor/observation.h"

namespace cairn::monitor {

struct Contact {
  // A member that has sent nothing for this many ticks hangs. Within as many, all members learn of
  // a change.
  static constexpr uint64_t kTimeoutTicks = 4;

  Link link;
  std::optional<cairnpb::Vitals> vitals;  // the latest, however old
  env::Time heard;                        // when they came
  bool older = false;                     // its program sends none
  uint64_t silent_ticks = 0;              // since they came, or since it has connected
  bool reached = false;
  env::Time changed;  // when `reached` did
  uint64_t unchanged_ticks = 0;
  // How far its clock is ahead. Vitals are on their way for between nothing and a round trip.
  struct Lead {
    int64_t least_ms, most_ms;
  };
  std::deque<Lead> leads;  // for each of the last ticks with vitals

  // Whether `vitals` describe the member as it is now.
  bool fresh() const { return reached && vitals && heard >= *link.connected_since; }
  // Whether the others have had time to notice the last change of `reached` too.
  bool settled() const { return unchanged_ticks >= kTimeoutTicks; }
  // How far its clock is ahead of ours at least; negative: behind. A slow way never looks like a
  // difference. Not set: too few vitals have told their time.
  std::optional<int64_t> ClockAheadMs() const;
};

class Contacts {
 public:
  // Follows the links, and forgets members that have none any more.
  void Update(const Observation& seen);
  void Tick();
  void OnVitals(NodeId from, cairnpb::Vitals vitals, env::Time now, int64_t unix_ms);
  // Whether the connection to `peer` took this member's vitals.
  void OnSent(NodeId peer, bool taken);

  const std::map<NodeId, Contact>& all() const { return contacts_; }
  const Contact* Find(NodeId id) const;
  // Fills `reaches` and `misses`.
  void Describe(cairnpb::Vitals* own) const;

 private:
  std::map<NodeId, Contact> contacts_;
};

}  // namespace cairn::monitor
