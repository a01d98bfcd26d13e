#include "src/operations/status/status_command.h"

#include <optional>
#include <utility>
#include <vector>

#include "src/base/invalid.h"
#include "src/cluster/monitor/diagnosis.h"
#include "src/cluster/monitor/json.h"
#include "src/cluster/monitor/monitor.h"
#include "src/cluster/monitor/screen.h"
#include "src/operations/status/inquiry.h"
#include "src/services/frontend/status_calls.h"

namespace cairn::status {
namespace {

using cairnpb::Report;

constexpr int kHealthy = 0, kDegraded = 1, kFailing = 3, kNoReport = 4;

Report NoReport(std::span<const Inquiry::Answer> answers, int64_t unix_ms) {
  Report report;
  report.set_summary("No member has given a report.");
  report.set_time_ms(unix_ms);
  for (const auto& [url, message] : answers) {
    const Status error = message.status();
    cairnpb::Problem* problem = report.add_problems();
    problem->set_severity(cairnpb::Problem::CRITICAL);
    problem->set_code("no_report");
    problem->set_what(url + ": " + error.message());
    if (error.code() == StatusCode::kUnimplemented) {
      problem->set_what(url + " is etcd, or an older version of Cairn.");
      problem->set_advice("Ask a member that is upgraded, or run:");
      problem->set_command("etcdctl endpoint status --cluster -w table");
    } else if (error.code() == StatusCode::kUnauthenticated) {
      problem->set_advice("Log in with --user, or with --cert and --key of a user.");
    } else {
      problem->set_advice(
          "Check --endpoints, the flags for TLS, and the member's log. A new member answers only "
          "when it has found the others.");
    }
  }
  return report;
}

// The first report with a leader, or else the first.
Report BestReport(std::span<Inquiry::Answer> answers, int64_t unix_ms) {
  std::optional<Report> best;
  std::vector<std::pair<std::string, std::string>> other_clusters;
  for (Inquiry::Answer& answer : answers) {
    Report report;
    if (!ParseAnswer(answer, &report)) continue;
    if (best && report.cluster_id() != best->cluster_id()) {
      other_clusters.emplace_back(answer.endpoint, report.cluster_id());
    } else if (!best || (report.has_leader() && !best->has_leader())) {
      best = std::move(report);
    }
  }
  for (const auto& [url, id] : other_clusters) monitor::WarnOfOtherCluster(url, id, &*best);
  return best ? *best : NoReport(answers, unix_ms);
}

int ExitStatus(const Report& report) {
  if (report.health() == Report::HEALTHY) return kHealthy;
  if (report.health() == Report::DEGRADED) return kDegraded;
  return report.health() == Report::FAILING ? kFailing : kNoReport;
}

Result<int> RunStatus(const frontend::Invocation& call) {
  const std::string form = call.Get("write-out");
  if (form != "json" && form != "table") return Invalid("--write-out is json or table");
  const bool json = call.On("json") || form == "json";
  const auto show = [json, all = call.On("all")](auto answers, bool colour,
                                                 int64_t unix_ms) -> Inquiry::Shown {
    const Report report = BestReport(answers, unix_ms);
    if (json) return {monitor::ToJson(report) + "\n", ExitStatus(report)};
    return {monitor::Screen(report, colour) + (all ? monitor::PromisesScreen(report, colour) : ""),
            ExitStatus(report)};
  };
  return Inquire(call, {frontend::kReportCall.path, "", json, show});
}

}  // namespace

frontend::Command StatusCommand() {
  return {
      "status",
      frontend::Task::kCluster,
      "show the members, what is wrong and what to do",
      R"(Shows the members, the leader, data and alarms, what is wrong and what to do. One running
member is enough, also without a majority. See docs/operating/status.md.)",
      {{"", "", "", RunStatus}},
      {{"",
        {{"all", "", "also list each promise, with its evidence and the age of that"},
         {"watch", "", "show it again every second, until Ctrl-C"},
         {"json", "", "print the report as one line of JSON"},
         {"write-out|w", "json|table", "the output format, as in etcdctl", "table"}}},
       client::ConnectionFlags()},
      "cairn status --watch --endpoints=m1:2379,m2:2379,m3:2379",
      R"(0 if the cluster is healthy. 1 if it serves, but needs attention. 2 if a flag is wrong.
3 if writes to the default store fail. 4 if no member gave a report.)"};
}

}  // namespace cairn::status
