#include "src/cluster/monitor/monitor.h"

#include "src/cluster/monitor/diagnosis.h"

namespace cairn::monitor {

void Monitor::Tick() {
  contacts_.Tick();
  const Observation seen = See();
  cairnpb::Vitals vitals = seen.vitals;
  *vitals.mutable_work() = WorkBetween(work_told_, seen.vitals.work());
  work_told_ = seen.vitals.work();
  vitals.set_time_ms(seen.unix_ms);
  const std::string bytes = vitals.SerializeAsString();
  for (const Link& link : seen.links) contacts_.OnSent(link.peer, send_(link.peer, bytes));

  history_.AddWork(seen.self, vitals.work());
  const cairnpb::Report report = ReportOf(seen);
  history_.Tick(report);
  // A member that catches up has an old picture of the stores and their users.
  if (report.has_leader() && seen.vitals.applied_index() >= marks_.back().commit_index)
    risk_log_.Follow(RisksOf(report), seen.now);
  marks_.push_back(Survey(seen, contacts_, marks_.front()).mark());
  marks_.pop_front();
}

void Monitor::OnVitals(NodeId from, std::string_view bytes, env::Time now, int64_t unix_ms) {
  cairnpb::Vitals vitals;
  if (!vitals.ParseFromArray(bytes.data(), static_cast<int>(bytes.size()))) return;
  history_.AddWork(from, vitals.work());
  contacts_.OnVitals(from, std::move(vitals), now, unix_ms);
}

Observation Monitor::See() {
  Observation seen = observe_();
  contacts_.Update(seen);
  contacts_.Describe(&seen.vitals);
  return seen;
}

Risks Monitor::RisksOf(const cairnpb::Report& report) const {
  Risks risks = RisksOfCluster(report);
  history_.AddFailures(report, &risks);
  more_risks_(report, &risks);
  return risks;
}

cairnpb::Report Monitor::ReportOf(const Observation& seen) {
  cairnpb::Report report = Survey(seen, contacts_, marks_.front()).Facts();
  history_.Describe(&report);
  journal_.Follow(seen.vitals, &report);
  Diagnose(RisksOf(report), &report);
  return report;
}

}  // namespace cairn::monitor
