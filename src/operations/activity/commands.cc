#include "src/operations/activity/commands.h"

#include <cstdio>
#include <functional>
#include <utility>

#include "src/base/invalid.h"
#include "src/base/retry.h"
#include "src/cluster/monitor/words.h"
#include "src/env/posix/terminal.h"
#include "src/operations/activity/show.h"
#include "src/operations/common/cluster_client.h"
#include "src/operations/status/inquiry.h"
#include "src/services/frontend/client/output.h"
#include "src/services/frontend/config/values.h"
#include "src/services/frontend/traffic/calls.h"

namespace cairn::activity {
namespace {

using traffic::Findings;

constexpr env::Duration kTraceInterval = env::milliseconds(250);
constexpr env::Duration kLeastTopInterval = env::milliseconds(100),
                        kMostTopInterval = traffic::Watches::kLifetime / 2;

// Gives the text for the standard output. `begins`: it is the first poll, which finds no requests.
using Show = std::function<std::string(const Findings& found, bool begins)>;

// Once it has begun, it outlasts outages, because those are what an operator wants to see.
Result<int> Follow(const frontend::Invocation& call, traffic::Poll poll, env::Duration interval,
                   bool once, const Show& show) {
  const auto made = operations::ClusterClient::Make(call);
  if (!made.ok()) return made.status();
  client::BlockingClient& cluster = **made;
  env::posix::Loop& loop = cluster.real().loop();
  for (poll.watch = loop.random().Next();; ++poll.round) {
    poll.last = once && poll.round > 0;
    Result<Findings> found = cluster.Ask(traffic::kWatchCall, poll);
    if (found.status().code() == StatusCode::kUnimplemented)
      return client::Failed(
          {StatusCode::kUnimplemented, "this needs a member of release 0.6 or later"});
    if (found.status().code() == StatusCode::kPermissionDenied) {
      return frontend::Complain(
          "log in with --user, or with --cert and --key; only the role root sees other users' "
          "requests",
          frontend::kFailed);
    }
    if (!found.ok() && (poll.round == 0 || once || !IsOutage(found.status())))
      return client::Failed(found.status());
    if (!found.ok()) found = Findings{.gaps = {found.status().message()}};
    const env::Time next = loop.NowExact() + interval;
    const std::string text = show(*found, poll.round == 0);
    if (std::fputs(text.c_str(), stdout) < 0 || std::fflush(stdout) != 0) return frontend::kFailed;
    if (poll.last) return 0;
    while (loop.NowExact() < next) loop.RunTurn(next - loop.NowExact());
  }
}

// `--user` is the login, as for all commands.
Result<traffic::Poll> PollOf(const frontend::Invocation& call, const std::string& by) {
  return ReadPoll([&](std::string_view name) {
    return name == "by" ? by : call.Get(name == "user" ? "of" : name);
  });
}

Result<int> RunTop(const frontend::Invocation& call) {
  const Result<traffic::Poll> poll = PollOf(call, call.Get("by"));
  if (!poll.ok()) return poll.status();
  if (poll->view == traffic::View::kTrace) return Invalid("`cairn trace` shows single requests");
  const std::optional<env::Duration> interval = config::ParseDuration(call.Get("interval"));
  if (!interval || *interval < kLeastTopInterval || *interval > kMostTopInterval)
    return Invalid("--interval is a duration from 100ms to 5s");
  const bool live =
      !call.On("json") && env::posix::TerminalRows() && call.Variable("TERM") != "dumb";
  return Follow(call, *poll, *interval, !live, [&](const Findings& found, bool begins) {
    if (!live && begins) return std::string();
    if (call.On("json")) return ToJson(found, poll->view) + "\n";
    const std::string screen = begins ? "Counting...\n" : TopScreen(found, poll->view);
    return live ? status::Redrawn(screen, env::posix::TerminalRows().value_or(0)) : screen;
  });
}

Result<int> RunTrace(const frontend::Invocation& call) {
  const Result<traffic::Poll> poll = PollOf(call, "request");
  if (!poll.ok()) return poll.status();
  std::vector<std::string> told;
  return Follow(
      call, *poll, kTraceInterval, /*once=*/false, [&](const Findings& found, bool begins) {
        if (begins) frontend::Complain("showing requests as they end, until Ctrl-C", 0);
        for (const std::string& gap : found.gaps) {
          if (std::ranges::count(told, gap) == 0) frontend::Complain(monitor::Printable(gap), 0);
        }
        told = found.gaps;
        if (found.lost_lines > 0) {
          frontend::Complain(monitor::Counted(found.lost_lines, "line was", "lines were") +
                                 " lost, because this reader fell behind; a filter leaves fewer",
                             0);
        }
        std::string text;
        for (const traffic::Line& line : found.lines)
          text += call.On("json") ? ToJson(line) + "\n" : TraceLine(line);
        return text;
      });
}

frontend::FlagGroup FilterFlags() {
  return {"",
          {{"of", "USER", "only the requests of this user; --user is your own login"},
           {"service", "NAME", "only etcd, zookeeper, s3, mount, sqlite or jobs"},
           {"target", "WHAT", "only this one, spelled as in a permission: bucket:photos/2027/"},
           {"failed", "", "only requests that have failed"},
           {"slower", "DURATION", "only requests that took at least this long, such as 100ms"}},
          "Filters"};
}

}  // namespace

frontend::Command TopCommand() {
  return {
      "top",
      frontend::Task::kCluster,
      "show who causes the load, and who holds a lock that others wait for",
      R"(Shows the requests, bytes, errors and times of all services on all members, the heaviest
first. On a terminal it goes on until Ctrl-C; otherwise it prints one interval. Without the role
root, you see your own requests. See docs/operating/activity.md.)",
      {{"", "", "", RunTop}},
      {{"",
        {{"by", "user|client|service|target", "what a row stands for", "user"},
         {"interval", "DURATION", "the time that one screen covers", "2s"},
         {"json", "", "print one interval as one line of JSON"}}},
       FilterFlags(),
       client::ConnectionFlags()},
      "cairn top\ncairn top --by=target --of=ci"};
}

frontend::Command TraceCommand() {
  return {
      "trace",
      frontend::Task::kCluster,
      "show single requests as they end, with their durations",
      R"(Prints a line for each request of all services on all members, until Ctrl-C. It shows keys,
but no values. If you fall behind, it loses lines and says so; it never slows a client. Without the
role root, you see your own requests. See docs/operating/activity.md.)",
      {{"", "", "", RunTrace}},
      {{"", {{"json", "", "print each request as one line of JSON"}}},
       FilterFlags(),
       client::ConnectionFlags()},
      "cairn trace --slower=100ms\ncairn trace --of=ci --target=bucket:builds --failed"};
}

}  // namespace cairn::activity
