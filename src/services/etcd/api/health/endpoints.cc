#include "src/services/etcd/api/health/endpoints.h"

#include <algorithm>
#include <set>
#include <utility>

#include "src/base/json.h"
#include "src/base/quoted.h"
#include "src/services/etcd/api/version.h"
#include "src/services/frontend/etcd/errors.h"

namespace cairn::etcd {
namespace {

constexpr std::string_view kText = "text/plain; charset=utf-8";
constexpr std::string_view kJson = "application/json";
// This text warns an operator who restarts members one by one: this member does not count towards a
// majority.
constexpr std::string_view kRejoining = "this member may not vote until a leader has readmitted it";

// The parameters of "a=1&b&a=2", in order. Our names and values need no percent-decoding.
std::vector<std::pair<std::string_view, std::string_view>> Parameters(std::string_view query) {
  std::vector<std::pair<std::string_view, std::string_view>> result;
  while (!query.empty()) {
    const size_t end = std::min(query.find('&'), query.size());
    const std::string_view part = query.substr(0, end);
    query.remove_prefix(std::min(end + 1, query.size()));
    const size_t equals = part.find('=');
    const bool has_value = equals != std::string_view::npos;
    result.emplace_back(part.substr(0, equals), has_value ? part.substr(equals + 1) : "");
  }
  return result;
}

void ReplyMetrics(std::string page, http::HttpCall& call) {
  call.Reply(200, "text/plain; version=0.0.4; charset=utf-8", std::move(page));
}

void ReplyVersion(http::HttpCall& call) {
  const std::string cluster(kClusterApiVersion);
  JsonObject json;
  json.Text("etcdserver", kServerVersion).Text("etcdcluster", cluster).Text("storage", cluster);
  call.Reply(200, kJson, json.Text("cairn", kProgramVersion).End());
}

}  // namespace

void ReplyHealth(const std::string& failure, http::HttpCall& call, std::string_view warning) {
  const bool healthy = failure.empty();
  JsonObject json;
  json.Text("health", healthy ? "true" : "false").Text("reason", failure);
  if (!warning.empty()) json.Text("warning", warning);
  call.Reply(healthy ? 200 : 503, kJson, json.End());
}

bool IsGet(const http::HttpRequest& request, http::HttpCall& call) {
  if (request.method == "GET" || request.method == "HEAD") return true;
  if (request.method == "OPTIONS") {
    call.Reply(200, {}, {});
    return false;
  }
  call.Reply(405, kText, "Method Not Allowed\n");
  return false;
}

// The checks of one request. They run one after another.
struct Endpoints::Run {
  std::vector<Check> checks;
  std::set<std::string, std::less<>> excluded;
  bool verbose = false;
  http::HttpCall call;
  size_t next = 0;
  bool failed = false;
  std::string report;
};

Endpoints::Endpoints(env::Executor& executor, replica::Replica& replica, mvcc::Store& store,
                     const alarm::Alarms& alarms, const ThisMember& member,
                     const Monitored& monitored, const Limits& limits, ApiStats& stats,
                     MakeMetrics metrics)
    : executor_(executor),
      replica_(replica),
      store_(store),
      alarms_(alarms),
      member_(member),
      monitored_(monitored),
      request_timeout_(limits.request_timeout),
      stats_(stats),
      metrics_(std::move(metrics)) {}

void Endpoints::Serve(http::Routes& server, std::string_view front_page) {
  server.HandleHttp("/health", [this](const http::HttpRequest& request, http::HttpCall call) {
    if (IsGet(request, call)) Health(request, std::move(call));
  });
  server.HandleHttp("/version", [](const http::HttpRequest& request, http::HttpCall call) {
    if (IsGet(request, call)) ReplyVersion(call);
  });
  server.HandleHttp("/metrics", [this](const http::HttpRequest& request, http::HttpCall call) {
    if (IsGet(request, call)) Metrics(std::move(call));
  });
  // HAProxy's plain health check is OPTIONS /. etcd answers it too.
  server.HandleHttp("/", [front_page](const http::HttpRequest& request, http::HttpCall call) {
    if (request.method == "OPTIONS") return call.Reply(200, {}, {});
    if (request.method == "GET" && request.path == "/" && !front_page.empty()) {
      return call.Reply(200, "text/html; charset=utf-8", std::string(front_page));
    }
    call.Reply(404, kText, "not found\n");
  });
  const std::vector<Check> live = {{"serializable_read", &Endpoints::SerializableRead}};
  const std::vector<Check> ready = {{"data_corruption", &Endpoints::DataCorruption},
                                    {"serializable_read", &Endpoints::SerializableRead},
                                    {"linearizable_read", &Endpoints::LinearizableRead},
                                    {"non_learner", &Endpoints::NonLearner},
                                    {"may_vote", &Endpoints::MayVote}};
  for (const auto& [path, checks] : {std::pair("/livez", live), std::pair("/readyz", ready)}) {
    for (const std::string& prefix : {std::string(path), std::string(path) + "/"}) {
      server.HandleHttp(prefix, [this, path = path, checks = checks](
                                    const http::HttpRequest& request, http::HttpCall call) {
        if (IsGet(request, call)) Checks(path, checks, request, std::move(call));
      });
    }
  }
}

void Endpoints::Metrics(http::HttpCall call) {
  auto reply = [this, call](const frontend::MetricsText& more) mutable {
    ReplyMetrics(metrics_(more), call);
  };
  monitored_.more ? monitored_.more(lifetime_.Guard(reply)) : reply({});
}

// ---- /health ----

void Endpoints::Health(const http::HttpRequest& request, http::HttpCall call) {
  bool serializable = false;
  std::set<std::string_view> excluded;
  for (const auto& [name, value] : Parameters(request.query)) {
    if (name == "serializable") serializable = value == "true";
    if (name == "exclude") excluded.insert(value);
  }
  for (const alarm::Alarm& alarm : alarms_.Get(alarm::Type::kNone)) {
    const std::string name = alarm::Name(alarm.type);
    if (!excluded.contains(name)) return AnswerHealth("ALARM " + name, call);
  }
  if (const Status health = member_.health(); !health.ok()) {
    return AnswerHealth("STOPPED:" + ToEtcdError(health).message(), call);
  }
  if (!serializable && !member_.has_leader()) return AnswerHealth("RAFT NO LEADER", call);
  if (!serializable && Rejoining()) return AnswerHealth(std::string(kRejoining), call);
  const auto done = [this, call](const Status& status) mutable {
    AnswerHealth(status.ok() ? "" : "RANGE ERROR:" + status.message(), call);
  };
  if (serializable) {
    SerializableRead(done);
  } else {
    LinearizableRead(done);
  }
}

void Endpoints::AnswerHealth(const std::string& failure, http::HttpCall& call) {
  ++(failure.empty() ? stats_.health_success : stats_.health_failures);
  const bool one_copy = failure.empty() && replica_.stats().data_copies == 1u;
  ReplyHealth(failure, call, one_copy ? "new writes have only one copy" : "");
}

// ---- /livez and /readyz ----

void Endpoints::Checks(std::string_view path, const std::vector<Check>& checks,
                       const http::HttpRequest& request, http::HttpCall call) {
  auto run = std::make_shared<Run>();
  run->checks = checks;
  run->call = std::move(call);
  const auto known = [&](std::string_view name) {
    return std::any_of(checks.begin(), checks.end(),
                       [&](const Check& check) { return check.name == name; });
  };
  std::string_view only = request.path.substr(std::min(path.size(), request.path.size()));
  if (only.starts_with('/')) only.remove_prefix(1);
  if (!only.empty()) {
    if (!known(only)) return run->call.Reply(404, kText, "404 page not found\n");
    std::erase_if(run->checks, [&](const Check& check) { return check.name != only; });
  }
  for (const auto& [name, value] : Parameters(request.query)) {
    if (name == "verbose") run->verbose = true;
    if (name != "exclude" || value.empty()) continue;
    // Accept any name, because other versions have other checks.
    run->excluded.emplace(value);
  }
  Step(run);
}

// Runs the remaining checks one after another, then answers.
void Endpoints::Step(const std::shared_ptr<Run>& run) {
  while (run->next < run->checks.size()) {
    const Check& check = run->checks[run->next++];
    if (run->excluded.contains(check.name)) continue;
    return (this->*check.run)([this, run, name = check.name](const Status& status) {
      run->failed = run->failed || !status.ok();
      run->report += status.ok()
                         ? "[+]" + std::string(name) + " ok\n"
                         : "[-]" + std::string(name) + " failed: " + status.message() + "\n";
      Step(run);
    });
  }
  // A failure is always reported in full.
  if (run->failed) return run->call.Reply(503, kText, run->report);
  run->call.Reply(200, kText, (run->verbose ? run->report : "") + "ok\n");
}

void Endpoints::SerializableRead(Outcome done) {
  if (const Status health = member_.health(); !health.ok()) {
    return done(ToEtcdError(health));
  }
  mvcc::RangeSpec spec;
  spec.keys = {"a", {}};
  spec.keys_only = true;
  done(store_.Range(spec, [](const mvcc::KeyValue&) {}).status());
}

void Endpoints::LinearizableRead(Outcome done) {
  replica_.ReadIndex(executor_.Now() + request_timeout_,
                     [this, done = std::move(done)](const Status& status) mutable {
                       if (!status.ok()) return done(ToEtcdError(status));
                       SerializableRead(std::move(done));
                     });
}

void Endpoints::DataCorruption(Outcome done) {
  if (alarms_.IsRaised(alarm::Type::kCorrupt)) {
    return done(Status(StatusCode::kDataLoss, "alarm activated: CORRUPT"));
  }
  const Status health = member_.health();
  done(health.code() == StatusCode::kDataLoss ? health : OkStatus());
}

void Endpoints::NonLearner(Outcome done) {
  done(member_.is_learner() ? Status(StatusCode::kFailedPrecondition, "not supported for learner")
                            : OkStatus());
}

void Endpoints::MayVote(Outcome done) {
  done(Rejoining() ? Status(StatusCode::kUnavailable, std::string(kRejoining)) : OkStatus());
}

// ---- Without a member ----

void ServeProbes(http::Server& server, const Probes& probes) {
  const auto serve = [&server](const char* path, http::HttpHandler handler) {
    server.HandleHttp(path, [handler = std::move(handler)](const http::HttpRequest& request,
                                                           http::HttpCall call) mutable {
      // A plain health check would take any answer for a working member.
      if (request.method == "OPTIONS") return call.Break();
      if (IsGet(request, call)) handler(request, std::move(call));
    });
  };
  server.HandleHttp("/version", [](const http::HttpRequest& request, http::HttpCall call) {
    if (IsGet(request, call)) ReplyVersion(call);
  });
  serve("/metrics", [probes](const http::HttpRequest&, http::HttpCall call) {
    ReplyMetrics(probes.metrics(), call);
  });
  serve("/health", [probes](const http::HttpRequest& request, http::HttpCall call) {
    // A serializable read would succeed and find nothing. etcd's users send it as a liveness check.
    const auto parameters = Parameters(request.query);
    const bool alive = std::ranges::count(parameters, std::pair<std::string_view, std::string_view>(
                                                          "serializable", "true")) > 0;
    ReplyHealth(alive ? "" : probes.trouble(), call);
  });
  for (const char* path : {"/livez", "/livez/"}) {
    serve(path,
          [](const http::HttpRequest&, http::HttpCall call) { call.Reply(200, kText, "ok\n"); });
  }
  for (const char* path : {"/readyz", "/readyz/"}) {
    serve(path, [probes](const http::HttpRequest&, http::HttpCall call) {
      const std::string why = probes.trouble();
      if (why.empty()) return call.Reply(200, kText, "ok\n");
      call.Reply(503, kText, "[-]started failed: " + why + "\n");
    });
  }
  server.HandleHttp("/", [](const http::HttpRequest&, http::HttpCall call) { call.Break(); });
}

}  // namespace cairn::etcd
