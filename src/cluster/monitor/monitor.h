// Monitor: one member's knowledge of the whole cluster, for `cairn status` and the status page.
//
// Once a second each member sends its vitals to all others. So any member can report at once,
// without a leader and without waiting for members that hang. The monitor only reads counters that
// exist anyway, and nothing that a member does depends on it. It has no clock and no I/O of its own.
#pragma once

#include <cstddef>
#include <deque>
#include <functional>
#include <string>
#include <string_view>
#include <utility>

#include "src/cluster/monitor/contacts.h"
#include "src/cluster/monitor/history.h"
#include "src/cluster/monitor/journal.h"
#include "src/cluster/monitor/observation.h"
#include "src/cluster/monitor/risk_log.h"
#include "src/cluster/monitor/survey.h"
#include "src/cluster/monitor/verdicts.h"

namespace cairn::monitor {

class Monitor {
 public:
  static constexpr env::Duration kTick = env::seconds(1);
  // A member is behind if it lacks an entry that was committed this many ticks ago. It exceeds the
  // age of all vitals that count as fresh.
  static constexpr size_t kBehindTicks = Contact::kTimeoutTicks + 2;

  using Observe = std::function<Observation()>;
  // False: the peer is not connected, or its program takes no vitals.
  using Send = std::function<bool(NodeId peer, const std::string& vitals)>;
  // Adds the risks that only services know.
  using MoreRisks = std::function<void(const cairnpb::Report&, Risks*)>;

  Monitor(Observe observe, Send send, MoreRisks more_risks)
      : observe_(std::move(observe)), send_(std::move(send)), more_risks_(std::move(more_risks)) {}

  // Call this every kTick. It also logs the risks of the cluster.
  void Tick();
  // Ignores malformed bytes. The times are those of their arrival.
  void OnVitals(NodeId from, std::string_view bytes, env::Time now, int64_t unix_ms);
  // Looks at the cluster now, and notes what has changed.
  cairnpb::Report CurrentReport();

  const Contacts& contacts() const { return contacts_; }
  const History& history() const { return history_; }

 private:
  Observation See();
  Risks RisksOf(const cairnpb::Report& report, const Tellers& tellers) const;
  cairnpb::Report ReportOf(const Observation& seen, Risks* risks);

  const Observe observe_;
  const Send send_;
  const MoreRisks more_risks_;
  Contacts contacts_;
  Journal journal_;
  History history_;
  Verdicts verdicts_;
  RiskLog risk_log_;
  std::deque<Mark> marks_ = std::deque<Mark>(kBehindTicks);  // one for each tick, the oldest first
  cairnpb::Work work_told_;                                  // the counters at the last tick
};

}  // namespace cairn::monitor
