#include "src/program/admin/status_service.h"

#include <absl/strings/escaping.h>
#include <absl/strings/numbers.h>

#include <algorithm>
#include <functional>
#include <optional>
#include <string_view>
#include <utility>

#include "src/base/audit.h"
#include "src/base/quoted.h"
#include "src/cluster/monitor/json.h"
#include "src/cluster/monitor/monitor.h"
#include "src/cluster/monitor/page_files.h"
#include "src/cluster/monitor/shards.h"
#include "src/cluster/monitor/stores.h"
#include "src/env/lanes.h"
#include "src/net/transport/notice.h"
#include "src/program/admin/console.h"
#include "src/program/admin/console_audit.h"
#include "src/program/admin/console_credentials.h"
#include "src/program/admin/raft_view.h"
#include "src/program/admin/settings_report.h"
#include "src/program/admin/status_access.h"
#include "src/program/admin/status_source.h"
#include "src/services/etcd/api/calls/message.h"
#include "src/services/etcd/wiring/console_calls.h"
#include "src/services/etcd/wiring/console_users.h"

namespace cairn::admin {
namespace {

using http::HttpCall;
using http::HttpRequest;
using monitor::Monitor;

constexpr std::string_view kJson = "application/json";
constexpr std::string_view kHtml = "text/html; charset=utf-8";
constexpr std::string_view kFolder = "/status/";

void RefuseStatus(const Status& why, std::string_view user, std::string_view peer, HttpCall& call) {
  const bool refused = why.code() == StatusCode::kUnauthenticated;
  if (refused) {
    audit::Write(audit::Kind::kRefusal, {.service = "cairn",
                                         .call = "StatusPage",
                                         .user = user,
                                         .peer = peer,
                                         .error = why.message()});
  }
  ReplyError(refused ? 401 : 503, why.message(), call);
}

void ServePage(const HttpRequest& request, HttpCall call) {
  if (etcd::IsGet(request, call))
    call.Reply(200, kHtml, std::string(monitor::PageFile("index.html")));
}

void ServeFile(const HttpRequest& request, HttpCall call) {
  if (!etcd::IsGet(request, call)) return;
  const std::string_view name = request.path.substr(kFolder.size());
  // The page's links are relative, so that it works behind a proxy. They would be wrong from here.
  if (name.empty() || name == "index.html") {
    return call.Reply(200, kHtml, "<!doctype html><meta http-equiv=refresh content='0;../status'>");
  }
  const std::string_view file = monitor::PageFile(name);
  if (file.empty()) return ReplyError(404, "not found", call);
  const std::string_view type = name.ends_with(".js")    ? "text/javascript; charset=utf-8"
                                : name.ends_with(".css") ? "text/css; charset=utf-8"
                                : name.ends_with(".svg") ? "image/svg+xml"
                                                         : "text/plain; charset=utf-8";
  call.Reply(200, type, std::string(file));
}

StatusAccess::Credentials CredentialsOf(const HttpRequest& request) {
  StatusAccess::Credentials credentials{
      .token = etcd::Callers::TokenOf({.path = {}, .peer = {}, .metadata = request.metadata}),
      .common_name = request.common_name,
      .peer = request.peer};
  constexpr std::string_view kBasic = "Basic ";
  std::string both;
  if (credentials.token.starts_with(kBasic) &&
      absl::Base64Unescape(std::string(credentials.token.substr(kBasic.size())), &both)) {
    const size_t colon = both.find(':');
    credentials.user = both.substr(0, colon);
    if (colon != std::string::npos) credentials.password = both.substr(colon + 1);
  }
  return credentials;
}

void AddClocksAndBackups(const cairnpb::Report& report, frontend::MetricsText* page) {
  const auto seconds = [](int64_t ms) { return static_cast<double>(ms) / 1000; };
  for (const cairnpb::Member& member : report.members()) {
    if (!member.has_clock_ahead_ms()) continue;
    page->Gauge("cairn_clock_ahead_seconds", "How far the peer's clock is ahead of this member's",
                seconds(member.clock_ahead_ms()),
                {{"member", member.name()}, {"member_id", member.id()}});
  }
  page->Gauge("cairn_cluster_backup_timestamp_seconds",
              "Unix time of the last backup of the whole cluster; 0: none",
              seconds(report.cluster_backup_ms()));
  const auto add_store = [&](std::string_view name, int64_t backup_ms) {
    page->Gauge("cairn_store_backup_timestamp_seconds",
                "Unix time of the last backup that holds this store; 0: none", seconds(backup_ms),
                {{"store", std::string(name)}});
  };
  add_store(placement::kDefaultStore, report.default_backup_ms());
  for (const cairnpb::Store& store : report.stores()) add_store(store.name(), store.backup_ms());
}

class FrontEnd final : public StatusService {
 public:
  FrontEnd(env::Env env, member::Host& host,
           std::span<const std::unique_ptr<frontend::Running>> services, ClientPort& port,
           const Lookout& lookout, const config::DataDir& dir, const config::Config& config)
      : executor_(env.executor),
        host_(host),
        services_(services),
        etcd_(port.front_end()),
        lookout_(lookout),
        json_gateway_(config.etcd.json_gateway),
        console_(host, std::ranges::all_of(config.listen_client_urls, &membership::Url::tls)),
        backups_(env, env::ParentOf(dir.store_dir()) + "/last-backups"),
        raft_(env, host),
        monitor_(
            StatusSource{executor_, host, services, port, config, lookout, backups_,
                         dir.identity().name, executor_.Now()},
            [&host](NodeId peer, const std::string& vitals) {
              return host.SendNotice(peer, transport::kVitalsNotice, vitals);
            },
            [&config](const cairnpb::Report& report, monitor::Risks* risks) {
              for (const auto& setup : config.services) {
                if (setup->add_risks != nullptr) setup->add_risks(report, risks);
              }
              AddSettingRisks(*config.settings, report, risks);
            }),
        look_(executor_, [this] {
          if (etcd_.first() != nullptr) monitor_.Look();
        }) {
    etcd::AddKeyCalls(etcd_.http(), console_.calls());
    etcd::AddUserCalls(etcd_.http(), console_.calls());
    AddCredentialCalls(etcd_.http(), console_.calls());
    AddAuditCalls(env.files, config.log, console_.calls());
    for (const auto& service : services) service->AddConsoleCalls(console_.calls());
    host.SetNoticeObserver([this](NodeId from, uint8_t kind, std::string_view payload) {
      if (kind == transport::kVitalsNotice) OnVitals(from, payload);
    });
    host.admin().SetZones(std::bind_front(&FrontEnd::ZoneOf, this));
    // A leader may come and go between two ticks.
    etcd_.replica_observers().Add(this, [this] { look_.Request(); });
    etcd_.ExtendFirst([this](etcd::StoreApi& api) { Serve(api); });
    look_.Request();
    TickLater();
  }
  ~FrontEnd() override {
    executor_.Cancel(timer_);
    host_.SetNoticeObserver(nullptr);
    host_.admin().SetZones(nullptr);
    etcd_.replica_observers().Remove(this);
  }

  cairnpb::Report Look() override { return monitor_.Look(); }
  std::vector<std::string> ClientUrls(NodeId member, GroupId group) const override {
    const monitor::Contact* const contact = monitor_.contacts().Find(member);
    if (contact == nullptr || !contact->vitals) return {};
    const cairnpb::Vitals::Copy* const copy = monitor::FindCopy(*contact->vitals, group);
    if (copy == nullptr) return {};
    return {copy->client_urls().begin(), copy->client_urls().end()};
  }
  void AddMetrics(frontend::MetricsText* page) override {
    lookout_.AddMetrics(page);
    AddClocksAndBackups(monitor_.Look(), page);
    for (const auto& service : services_) service->AddMetrics(page);
    AddServiceCalls(page);
  }
  void OnStoreBackupSent(GroupId store) override {
    env::EnterMain();
    backups_.NoteStore(store, host_.stores());
  }
  void OnClusterBackupSent() override { backups_.NoteCluster(host_.stores()); }

 private:
  void AddServiceCalls(frontend::MetricsText* page) const {
    cairnpb::Vitals own;
    for (const auto& service : services_) service->Describe(&own);
    const auto counter = [&](const char* name, const char* help, auto value) {
      for (const auto& [service, calls] : own.work().requests())
        page->Counter(name, help, static_cast<double>((calls.*value)()), {{"service", service}});
    };
    counter("cairn_service_requests_total", "Requests that have ended", &cairnpb::Calls::count);
    counter("cairn_service_failures_total", "Requests that failed with a server error",
            &cairnpb::Calls::failed);
    counter("cairn_service_seconds_total", "Total duration of the requests",
            &cairnpb::Calls::seconds);
  }

  std::string ZoneOf(NodeId member) {
    if (member != host_.self()) {
      const monitor::Contact* const contact = monitor_.contacts().Find(member);
      return contact != nullptr && contact->vitals ? contact->vitals->machine().zone() : "";
    }
    if (!own_zone_) {
      cairnpb::Vitals own;
      for (const auto& service : services_) service->Describe(&own);
      own_zone_ = own.machine().zone();
    }
    return *own_zone_;
  }

  void OnVitals(NodeId from, std::string_view bytes) {
    monitor_.OnVitals(from, bytes, executor_.Now(), executor_.UnixNanos() / 1'000'000);
    const monitor::Contact* const contact = monitor_.contacts().Find(from);
    if (contact != nullptr && contact->vitals)
      backups_.Merge(contact->vitals->backups(), host_.stores());
  }

  // The page asks every second.
  cairnpb::Report Brief(bool all_stores = false) {
    constexpr int kMostStores = 20;
    cairnpb::Report report = monitor_.Look();
    while (!all_stores && report.stores_size() > kMostStores) report.mutable_stores()->RemoveLast();
    monitor::HideKeysOfShards(&report);
    return report;
  }

  void TickLater() {
    timer_ = executor_.Schedule(executor_.Now() + Monitor::kTick, [this] {
      if (etcd_.first() != nullptr) monitor_.Tick();
      TickLater();
    });
  }

  // A lost state has no users, and that of the last flush may be from before they were switched on.
  // The errors say no more than /health tells everybody.
  Status KnowsUsers() const {
    member::GroupMember& group = host_.group();
    if (!group.damage().ok()) {
      return {StatusCode::kUnavailable,
              "this member's data is damaged, and it fetches a new copy; ask another member"};
    }
    if (group.replica().status().applied_index == LogIndex()) {
      return {StatusCode::kUnavailable,
              "this member has no data yet, and needs a leader; wait, or ask another member"};
    }
    if (group.directory().enabled() || etcd_.first()->caught_up()) return OkStatus();
    const Status stopped = group.replica().stopped();
    return {StatusCode::kUnavailable,
            stopped.ok()
                ? "this member has just started and catches up; wait, or ask another member"
                : "this member has stopped: " + etcd::ToEtcdError(stopped).message()};
  }

  void Serve(etcd::StoreApi& api) {
    access_.emplace(executor_, api.group().directory(), api.login(), api.services().callers(),
                    [this] { return KnowsUsers(); });
    http::Routes& http = api.site();
    http.HandleUnary(std::string(monitor::kReportMethod),
                     std::bind_front(&FrontEnd::GetReport, this));
    http.HandleUnary(std::string(monitor::kLogsMethod), std::bind_front(&FrontEnd::GetLogs, this));
    http.HandleHttp("/status/raft", std::bind_front(&FrontEnd::ServeLogs, this));
    http.HandleHttp("/status", ServePage);
    http.HandleHttp(std::string(kFolder), ServeFile);
    http.HandleHttp("/status/report", std::bind_front(&FrontEnd::ServeReport, this));
    http.HandleHttp("/status/history", std::bind_front(&FrontEnd::ServeHistory, this));
    http.HandleHttp(std::string(Console::kFolder), std::bind_front(&FrontEnd::ServeCall, this));
    http.HandleHttp("/status/session", std::bind_front(&FrontEnd::ServeSession, this));
  }

  void GetReport(const http::CallInfo& info, std::string_view message, http::UnaryCall call) {
    cairnpb::ReportRequest request;
    if (!etcd::Parse(message, &request)) return call.Fail(etcd::MalformedRequest());
    access_->Admit({request.user(), request.password(), etcd::Callers::TokenOf(info),
                    info.common_name, info.peer},
                   [this, call](const Result<auth::Caller>& caller) mutable {
                     if (!caller.ok()) return call.Fail(caller.status());
                     call.Reply(Brief().SerializeAsString());
                   });
  }

  void GetLogs(const http::CallInfo& info, std::string_view message, http::UnaryCall call) {
    cairnpb::LogsRequest request;
    if (!etcd::Parse(message, &request)) return call.Fail(etcd::MalformedRequest());
    access_->Admit({request.user(), request.password(), etcd::Callers::TokenOf(info),
                    info.common_name, info.peer},
                   [this, call, request](const Result<auth::Caller>& caller) mutable {
                     if (!caller.ok()) return call.Fail(caller.status());
                     raft_.Gather(request, [call](const Result<cairnpb::Logs>& logs) mutable {
                       logs.ok() ? call.Reply(logs->SerializeAsString()) : call.Fail(logs.status());
                     });
                   });
  }

  void ServeLogs(const HttpRequest& request, HttpCall call) {
    if (!etcd::IsGet(request, call)) return;
    constexpr std::string_view kStore = "store=";
    cairnpb::LogsRequest asked;
    if (request.query.starts_with(kStore)) {
      asked.set_store(std::string(request.query.substr(kStore.size())));
    } else if (!request.query.empty()) {
      return ReplyError(400, "the only parameter is store=NAME", call);
    }
    const auto reply = [call](const Result<cairnpb::Logs>& logs) mutable {
      if (logs.ok()) return call.Reply(200, kJson, monitor::ToJson(*logs) + "\n");
      const bool unknown = logs.status().code() == StatusCode::kNotFound;
      ReplyError(unknown ? 404 : 503, logs.status().message(), call);
    };
    Admit(CredentialsOf(request), call,
          [this, asked, reply](const auth::Caller&) { raft_.Gather(asked, reply); });
  }

  void ServeReport(const HttpRequest& request, HttpCall call) {
    if (!etcd::IsGet(request, call)) return;
    Answer(CredentialsOf(request), call,
           [this, all = request.query == "stores=all"](const auth::Caller&) {
             return monitor::ToJson(Brief(all));
           });
  }

  void ServeHistory(const HttpRequest& request, HttpCall call) {
    if (!etcd::IsGet(request, call)) return;
    constexpr std::string_view kAfter = "after=";
    int64_t after_ms = 0;
    const bool valid =
        request.query.starts_with(kAfter) &&
        absl::SimpleAtoi(std::string(request.query.substr(kAfter.size())), &after_ms);
    if (!valid && !request.query.empty()) {
      return ReplyError(400, "the only parameter is after=TIME, in milliseconds since 1970", call);
    }
    Answer(CredentialsOf(request), call,
           [this, after_ms](const auth::Caller&) { return monitor_.history().Json(after_ms); });
  }

  void ServeCall(const HttpRequest& request, HttpCall call) {
    const StatusAccess::Credentials credentials = CredentialsOf(request);
    const Result<auth::Caller> caller = access_->AdmitAtOnce(credentials);
    if (!caller.ok()) return RefuseStatus(caller.status(), "", request.peer, call);
    // An upgrade opens no more to HTTP than the JSON gateway did. That takes no certificate for a
    // login, because it may be a proxy's.
    const bool certified = !caller->name.empty() && credentials.token.empty();
    if ((certified || !json_gateway_) && !host_.group().directory().closed()) {
      return ReplyError(403,
                        certified ? "until `cairn user close`, a certificate shows only the status"
                                  : "until `cairn user close`, this needs --enable-grpc-gateway",
                        call);
    }
    console_.Serve(request, *caller, call);
  }

  void ServeSession(const HttpRequest& request, HttpCall call) {
    const StatusAccess::Credentials credentials = CredentialsOf(request);
    if (request.method == "OPTIONS") return call.Reply(200, {}, {});
    if (request.method == "DELETE") {
      access_->CloseSession(credentials.token);
      return call.Reply(200, kJson, "{}\n");
    }
    if (request.method != "POST") return ReplyError(405, "use POST or DELETE", call);
    // A session would outlive a token or a certificate.
    if (credentials.user.empty()) return ReplyError(401, "give a user and a password", call);
    Answer(credentials, call, [this](const auth::Caller& caller) {
      return "{\"session\":" + Quoted(access_->OpenSession(caller)) + "}";
    });
  }

  // Answers with the JSON that `make` returns, if the credentials suffice.
  void Answer(const StatusAccess::Credentials& credentials, HttpCall call,
              std::function<std::string(const auth::Caller&)> make) {
    Admit(credentials, call, [call, make = std::move(make)](const auth::Caller& caller) mutable {
      call.Reply(200, kJson, make(caller) + "\n");
    });
  }

  void Admit(const StatusAccess::Credentials& credentials, HttpCall call,
             std::function<void(const auth::Caller&)> then) {
    access_->Admit(credentials,
                   [call, user = credentials.user, peer = std::string(credentials.peer),
                    then = std::move(then)](const Result<auth::Caller>& caller) mutable {
                     if (caller.ok()) return then(*caller);
                     RefuseStatus(caller.status(), user, peer, call);
                   });
  }

  env::Executor& executor_;
  member::Host& host_;
  const std::span<const std::unique_ptr<frontend::Running>> services_;
  etcd::EtcdFrontEnd& etcd_;
  const Lookout& lookout_;
  const bool json_gateway_;
  Console console_;
  BackupTimes backups_;
  RaftView raft_;
  Monitor monitor_;
  std::optional<StatusAccess> access_;
  env::TurnTask look_;
  env::TimerId timer_;
  std::optional<std::string> own_zone_;
};

}  // namespace

std::unique_ptr<StatusService> StatusService::Make(
    env::Env env, member::Host& host, std::span<const std::unique_ptr<frontend::Running>> services,
    ClientPort& port, const Lookout& lookout, const config::DataDir& dir,
    const config::Config& config) {
  return std::make_unique<FrontEnd>(env, host, services, port, lookout, dir, config);
}

}  // namespace cairn::admin
