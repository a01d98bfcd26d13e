#include "src/cluster/monitor/monitor.h"

#include <google/protobuf/io/coded_stream.h>
#include <google/protobuf/io/zero_copy_stream_impl_lite.h>

#include <algorithm>

#include "src/cluster/monitor/diagnosis.h"
#include "src/cluster/monitor/site.h"

namespace cairn::monitor {
namespace {

// The usual order of a map depends on addresses, so a simulated run could not be replayed.
std::string SerializeInOrder(const cairnpb::Vitals& vitals) {
  std::string bytes;
  google::protobuf::io::StringOutputStream stream(&bytes);
  google::protobuf::io::CodedOutputStream coded(&stream);
  coded.SetSerializationDeterministic(true);
  vitals.SerializeToCodedStream(&coded);
  coded.Trim();
  return bytes;
}

}  // namespace

void Monitor::Tick() {
  contacts_.Tick();
  const Observation seen = See();
  cairnpb::Vitals vitals = seen.vitals;
  *vitals.mutable_work() = WorkBetween(work_told_, seen.vitals.work());
  work_told_ = seen.vitals.work();
  vitals.set_time_ms(seen.unix_ms);
  const std::string bytes = SerializeInOrder(vitals);
  for (const Link& link : seen.links) contacts_.OnSent(link.peer, send_(link.peer, bytes));

  history_.AddWork(seen.self, vitals.work());
  Risks risks;
  const cairnpb::Report report = ReportOf(seen, &risks);
  history_.Tick(report);
  // A member that catches up has an old picture of the stores and their users.
  if (report.has_leader() && seen.vitals.applied_index() >= marks_.back().commit_index)
    risk_log_.Follow(risks, seen.now);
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

cairnpb::Report Monitor::CurrentReport() {
  Risks risks;
  return ReportOf(See(), &risks);
}

Risks Monitor::RisksOf(const cairnpb::Report& report, const Tellers& tellers) const {
  Risks risks = RisksOfCluster(report);
  history_.AddFailures(report, &risks);
  more_risks_(report, &risks);
  AddRiskOfHandOver(tellers, &risks);
  // That one has the error, and these would only say it again.
  const bool fails = std::ranges::any_of(
      risks, [](const Risk& risk) { return risk.finding.code == "backup_fails"; });
  for (Risk& risk : RisksOfPromises(report)) {
    const std::string& code = risk.finding.code;
    if (!fails || (code != "backup_late" && code != "site_unwatched"))
      risks.push_back(std::move(risk));
  }
  return risks;
}

cairnpb::Report Monitor::ReportOf(const Observation& seen, Risks* risks) {
  const Survey survey(seen, contacts_, marks_.front());
  const Tellers tellers = survey.tellers();
  cairnpb::Report report = survey.Facts();
  history_.Describe(&report);
  journal_.Follow(seen.vitals, &report);
  verdicts_.Judge(tellers, seen.now, &report);
  *risks = RisksOf(report, tellers);
  Diagnose(*risks, &report);
  return report;
}

}  // namespace cairn::monitor
