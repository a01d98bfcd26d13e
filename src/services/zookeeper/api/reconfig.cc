#include "src/services/zookeeper/api/reconfig.h"

#include <charconv>
#include <set>
#include <utility>
#include <vector>

#include "src/base/log.h"
#include "src/base/text.h"
#include "src/cluster/background/proposal.h"
#include "src/cluster/membership/url.h"
#include "src/replication/replica/replica.h"
#include "src/services/zookeeper/api/wall_clock.h"
#include "src/services/zookeeper/wire/server_line.h"

namespace cairn::zookeeper {
namespace {

constexpr env::Duration kStepTimeout = env::seconds(10);
constexpr env::Duration kStepRetry = env::milliseconds(250);
constexpr size_t kMaxReconfigBytes = 16 << 10;

// 0: the text is not a positive number.
int64_t PositiveNumber(std::string_view text) {
  int64_t number = 0;
  const char* const end = text.data() + text.size();
  return std::from_chars(text.data(), end, number).ptr == end && number > 0 ? number : 0;
}

bool IsHostAndPort(const std::string& text) { return membership::ParseUrl("http://" + text).ok(); }

std::optional<ReconfigStep> ParseServer(int64_t number, std::string_view text) {
  const std::optional<ServerSpec> spec = ServerSpec::Parse(text);
  if (number == 0 || !spec || spec->peers.size() > 1) return std::nullopt;
  const ServerSpec::Place& peers = spec->peers[0];
  ReconfigStep step{.number = number, .learner = spec->observer};
  step.peer_address = peers.host + ":" + peers.port;
  if (peers.election_port.empty() || !IsHostAndPort(step.peer_address)) return std::nullopt;
  step.line =
      step.peer_address + ":" + peers.election_port + (step.learner ? ":observer" : ":participant");
  // Clients with TLS would follow the address without it.
  if (!spec->clients || spec->tls_clients) return step;
  const std::string& host = spec->clients->host;
  const std::string clients = (host.empty() ? "0.0.0.0" : host) + ":" + spec->clients->port;
  if (!IsHostAndPort(clients)) return std::nullopt;
  step.line += ";" + clients;
  return step;
}

// Adds a step for "server.N=...", unless that server is there as described.
bool PlanJoining(std::string_view item, const Ensemble& ensemble, std::set<int64_t>* named,
                 ReconfigPlan* plan) {
  constexpr std::string_view kPrefix = "server.";
  const std::vector<std::string_view> sides = Split(item, '=');
  if (sides.size() != 2 || !sides[0].starts_with(kPrefix)) return false;
  const auto step =
      ParseServer(PositiveNumber(Trim(sides[0].substr(kPrefix.size()))), Trim(sides[1]));
  if (!step || !named->insert(step->number).second) return false;
  for (const auto& [number, server] : ensemble.servers) {
    // A number and an address for peers stay together.
    const bool same_place = server.address.starts_with(step->peer_address + ":");
    if (same_place != (number == step->number)) return false;
    if (server.address == step->line) return true;
  }
  plan->push_back(*step);
  return true;
}

}  // namespace

Error PlanReconfig(std::string_view body, const Ensemble& ensemble, ReconfigPlan* plan) {
  if (body.size() > kMaxReconfigBytes) return Error::kBadArguments;
  JuteReader r(body);
  const std::vector<std::string_view> joining = SplitList(r.String());
  const std::vector<std::string_view> leaving = SplitList(r.String());
  const std::vector<std::string_view> all = SplitList(r.String());
  const int64_t version = r.Long();
  if (!r.ok()) return Error::kMarshalling;
  if (version != kAnyVersion && version != ensemble.version) return Error::kBadVersion;
  if (all.empty() == (joining.empty() && leaving.empty())) return Error::kBadArguments;

  std::set<int64_t> named, going;
  for (const std::string_view item : all.empty() ? joining : all) {
    if (!PlanJoining(item, ensemble, &named, plan)) return Error::kBadArguments;
  }
  for (const std::string_view item : leaving) {
    const int64_t number = PositiveNumber(item);
    if (number == 0 || named.contains(number)) return Error::kBadArguments;
    going.insert(number);
  }
  for (const auto& [number, server] : ensemble.servers) {
    const bool goes = all.empty() ? going.contains(number) : !named.contains(number);
    if (goes) plan->push_back({.number = number, .leaving = server.member});
  }
  return Error::kOk;
}

void Reconfig::Run(ReconfigPlan plan, Done done) {
  run_.emplace(TakeSteps(std::move(plan))).Start([this, tell = std::move(done)]() mutable {
    tell(run_->result());
  });
}

env::Routine<Error> Reconfig::TakeSteps(ReconfigPlan plan) {
  for (const ReconfigStep& step : plan) {
    const env::Time until = executor_.Now() + kStepTimeout;
    Status why = co_await TryStep(step);
    // For instance, the leader wants all members to have been connected for a few seconds.
    while (why.code() == StatusCode::kUnavailable && !why.outcome_unknown() &&
           executor_.Now() < until) {
      co_await env::Sleep(executor_, kStepRetry);
      why = co_await TryStep(step);
    }
    if (why.ok()) continue;
    // The client gets only a number, so the log has the reason.
    log::Warn("a ZooKeeper client's reconfig has failed",
              {{"server", step.number}, {"error", why}});
    if (why.outcome_unknown()) co_return Error::kConnectionLoss;
    if (why.code() == StatusCode::kInvalidArgument) co_return Error::kBadArguments;
    co_return why.reason() == Reason::kConfChangeRefused ? Error::kReconfigInProgress
                                                         : Error::kNewConfigNoQuorum;
  }
  co_return Error::kOk;
}

// Changes the member, and then writes its line.
env::Routine<Status> Reconfig::TryStep(const ReconfigStep& step) {
  const env::Future<Result<NodeId>> changed;
  const env::Time deadline = executor_.Now() + kStepTimeout;
  if (step.leaving != kNobody) {
    copy_.members.Remove(step.leaving, deadline, changed.Setter());
  } else {
    copy_.members.Add(step.peer_address, step.learner, deadline, changed.Setter());
  }
  const Result<NodeId> member = co_await changed;
  if (!member.ok()) co_return member.status();
  const std::string line =
      Encode(ServerCommand{*member, step.number, UnixMillis(executor_), step.line});
  const Status written =
      co_await background::Propose(copy_.replica, line, executor_.Now() + kStepTimeout);
  co_return written.ok() ? written : Status::OutcomeUnknown(written);
}

}  // namespace cairn::zookeeper
