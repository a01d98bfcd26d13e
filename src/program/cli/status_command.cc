#include "src/program/cli/status_command.h"

#include <algorithm>
#include <cstdio>
#include <list>
#include <optional>
#include <utility>
#include <vector>

#include "src/base/invalid.h"
#include "src/base/text.h"
#include "src/cluster/monitor/diagnosis.h"
#include "src/cluster/monitor/json.h"
#include "src/cluster/monitor/monitor.h"
#include "src/cluster/monitor/screen.h"
#include "src/env/posix/real_env.h"
#include "src/env/posix/terminal.h"
#include "src/services/etcd/client/client.h"

namespace cairn::cli {
namespace {

using cairnpb::Report;

constexpr int kHealthy = 0, kDegraded = 1, kFailing = 3, kNoReport = 4;
// Once there is a report, endpoints that hang get only this much longer.
constexpr env::Duration kGrace = env::seconds(1);

struct Flags {
  bool watch = false;
  bool json = false;
};

// Asks all endpoints at the same time, because any of them may hang or be cut off.
class Inquiry {
 public:
  Inquiry(env::posix::Loop& loop, client::Dialer& dialer, std::string request)
      : loop_(loop), request_(std::move(request)) {
    for (const membership::Url& url : dialer.options().endpoints)
      endpoints_.emplace_back(dialer, url);
  }

  // Runs the loop until there is a result. Its health is UNKNOWN if no endpoint gave a report.
  Report Ask() {
    for (Endpoint& endpoint : endpoints_) Call(endpoint);
    env::Time deadline = env::Time::Never();
    while (std::ranges::any_of(endpoints_, &Endpoint::busy) && loop_.Now() < deadline) {
      loop_.RunTurn(std::min(kGrace, deadline - loop_.Now()));
      if (Best() != nullptr) deadline = std::min(deadline, loop_.Now() + kGrace);
    }
    if (Best() == nullptr) return NoReport();
    Report report = *Best();
    for (const Endpoint& other : endpoints_) {
      if (!other.report || other.report->cluster_id() == report.cluster_id()) continue;
      monitor::WarnOfOtherCluster(other.client.endpoint().text, other.report->cluster_id(),
                                  &report);
    }
    return report;
  }

  // Whether a login is missing or wrong. Asking again will not help.
  bool refused() const {
    return Best() == nullptr && std::ranges::any_of(endpoints_, [](const Endpoint& endpoint) {
             return endpoint.error.code() == StatusCode::kUnauthenticated;
           });
  }

 private:
  struct Endpoint {
    Endpoint(client::Dialer& dialer, const membership::Url& url) : client(dialer, url) {}
    etcd::Client client;
    bool busy = false;
    std::optional<Report> report;
    Status error;
  };

  void Call(Endpoint& endpoint) {
    endpoint.report.reset();
    if (std::exchange(endpoint.busy, true)) return;
    endpoint.client.Call(std::string(monitor::kReportMethod), request_,
                         [&endpoint](const Result<std::string>& answer) {
                           endpoint.busy = false;
                           endpoint.error = answer.status();
                           if (!answer.ok() || endpoint.report.emplace().ParseFromString(*answer))
                             return;
                           endpoint.report.reset();
                           endpoint.error = {StatusCode::kInternal, "its answer is malformed"};
                         });
  }

  // The first report with a leader, or else the first.
  const Report* Best() const {
    const Report* first = nullptr;
    for (const Endpoint& endpoint : endpoints_) {
      if (!endpoint.report) continue;
      const Report& report = *endpoint.report;
      if (first == nullptr) first = &report;
      if (report.has_leader() && report.cluster_id() == first->cluster_id()) return &report;
    }
    return first;
  }

  Report NoReport() const {
    Report report;
    report.set_summary("No member has given a report.");
    report.set_time_ms(loop_.UnixNanos() / 1'000'000);
    for (const Endpoint& endpoint : endpoints_) {
      cairnpb::Problem* problem = report.add_problems();
      problem->set_severity(cairnpb::Problem::CRITICAL);
      problem->set_code("no_report");
      const std::string& url = endpoint.client.endpoint().text;
      problem->set_what(url + ": " + endpoint.error.message());
      if (endpoint.error.code() == StatusCode::kUnimplemented) {
        problem->set_what(url + " is etcd, or an older version of Cairn.");
        problem->set_advice("Ask a member that is upgraded, or run:");
        problem->set_command("etcdctl endpoint status --cluster -w table");
      } else if (endpoint.error.code() == StatusCode::kUnauthenticated) {
        problem->set_advice("Log in with --user, or with --cert and --key of a user.");
      } else {
        problem->set_advice(
            "Check --endpoints, the flags for TLS, and the member's log. A new member answers only "
            "when it has found the others.");
      }
    }
    return report;
  }

  env::posix::Loop& loop_;
  const std::string request_;
  std::list<Endpoint> endpoints_;
};

// Writes over the previous screen, which does not flicker. The top matters most, so it never scrolls.
std::string Redrawn(const std::string& screen, size_t rows) {
  std::vector<std::string_view> lines = Split(screen, '\n');
  lines.pop_back();
  if (rows > 1 && lines.size() >= rows) {
    lines.resize(rows - 1);
    lines.back() = "... (a taller window shows more)";
  }
  std::string out = "\x1b[H";
  for (const std::string_view line : lines) out.append("\x1b[2K").append(line) += '\n';
  return out + "\x1b[J";
}

std::string Output(const Report& report, Flags flags, std::span<const std::string> environment) {
  if (flags.json) return monitor::ToJson(report) + "\n";
  const std::optional<size_t> rows = env::posix::TerminalRows();
  const bool terminal = rows && std::ranges::count(environment, "TERM=dumb") == 0;
  const bool colour =
      terminal && std::ranges::none_of(environment, [](const std::string& variable) {
        return variable.starts_with("NO_COLOR=") && variable != "NO_COLOR=";
      });
  const std::string screen = monitor::Screen(report, colour);
  if (!flags.watch) return screen;
  return terminal ? Redrawn(screen, *rows) : screen + "\n";
}

int ExitStatus(const Report& report) {
  if (report.health() == Report::HEALTHY) return kHealthy;
  if (report.health() == Report::DEGRADED) return kDegraded;
  return report.health() == Report::FAILING ? kFailing : kNoReport;
}

Result<int> RunStatus(const frontend::Invocation& call) {
  const std::string form = call.Get("write-out");
  if (form != "json" && form != "table") return Invalid("--write-out is json or table");
  const Flags flags{.watch = call.On("watch"), .json = call.On("json") || form == "json"};
  auto options = client::ReadOptions(call);
  if (!options.ok()) return options.status();
  // The client's own login would need a majority.
  cairnpb::ReportRequest request;
  request.set_user(std::exchange(options->user, {}));
  request.set_password(std::exchange(options->password, {}));

  env::posix::RealEnv real;
  const auto dialer = client::Dialer::Create(real.env(), *std::move(options));
  if (!dialer.ok()) return dialer.status();
  env::posix::Loop& loop = real.loop();
  Inquiry inquiry(loop, **dialer, request.SerializeAsString());
  while (true) {
    const env::Time next = loop.Now() + monitor::Monitor::kTick;
    const Report report = inquiry.Ask();
    std::fputs(Output(report, flags, call.environment).c_str(), stdout);
    if (std::fflush(stdout) != 0 || !flags.watch || inquiry.refused()) return ExitStatus(report);
    while (loop.Now() < next) loop.RunTurn(next - loop.Now());
  }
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
        {{"watch", "", "show it again every second, until Ctrl-C"},
         {"json", "", "print the report as one line of JSON"},
         {"write-out|w", "json|table", "as etcdctl spells that", "table"}}},
       client::ConnectionFlags()},
      "cairn status --watch --endpoints=m1:2379,m2:2379,m3:2379",
      R"(0 if the cluster is healthy. 1 if it serves, but needs attention. 2 if a flag is wrong.
3 if writes fail. 4 if no member gave a report.)"};
}

}  // namespace cairn::cli
