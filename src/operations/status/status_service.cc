#include "src/operations/status/status_service.h"

#include <absl/strings/escaping.h>
#include <absl/strings/numbers.h>

#include <algorithm>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string_view>
#include <utility>

#include "src/base/audit.h"
#include "src/base/json.h"
#include "src/cluster/monitor/json.h"
#include "src/cluster/monitor/monitor.h"
#include "src/cluster/monitor/shards.h"
#include "src/cluster/monitor/stores.h"
#include "src/env/guarded.h"
#include "src/net/transport/notice.h"
#include "src/operations/logs/console_audit.h"
#include "src/operations/settings/settings_report.h"
#include "src/operations/status/console.h"
#include "src/operations/status/raft_view.h"
#include "src/operations/status/status_access.h"
#include "src/operations/status/status_source.h"
#include "src/operations/users/console_credentials.h"
#include "src/operations/users/console_users.h"
#include "src/services/console/page_files.h"
#include "src/services/etcd/api/calls/message.h"
#include "src/services/etcd/wiring/console_calls.h"
#include "src/services/frontend/status_calls.h"

namespace cairn::status {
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
  console::ReplyError(refused ? 401 : 503, why.message(), call);
}

void ServePage(const HttpRequest& request, HttpCall call) {
  if (etcd::IsGet(request, call))
    call.Reply(200, kHtml, std::string(console::PageFile("index.html")));
}

void ServeFile(const HttpRequest& request, HttpCall call) {
  if (!etcd::IsGet(request, call)) return;
  const std::string_view name = request.path.substr(kFolder.size());
  // The page's links are relative, so that it works behind a proxy. They would be wrong from here.
  if (name.empty() || name == "index.html") {
    return call.Reply(200, kHtml, "<!doctype html><meta http-equiv=refresh content='0;../status'>");
  }
  const std::string_view file = console::PageFile(name);
  if (file.empty()) return console::ReplyError(404, "not found", call);
  const std::string_view type = name.ends_with(".js")    ? "text/javascript; charset=utf-8"
                                : name.ends_with(".css") ? "text/css; charset=utf-8"
                                : name.ends_with(".svg") ? "image/svg+xml"
                                                         : "text/plain; charset=utf-8";
  call.Reply(200, type, std::string(file));
}

StatusAccess::Credentials CredentialsOf(const HttpRequest& request) {
  StatusAccess::Credentials credentials{
      .token = etcd::TokenOf({.path = {}, .peer = {}, .metadata = request.metadata}),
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

// The report has a bounded number of pieces, the worst first.
void AddPromises(const cairnpb::Report& report, frontend::MetricsText* page) {
  for (const cairnpb::Promise& promise : report.promises()) {
    // Anybody may read the metrics, so they name no bucket, path, user or repository.
    const bool is_public = promise.name() == "store_room" || promise.name() == "certificates";
    std::set<std::pair<std::string, std::string>> known;  // a page would add up equal series
    for (const cairnpb::Evidence& evidence : promise.evidence()) {
      const std::string member = monitor::MemberConcerned(evidence);
      const std::string subject = is_public ? evidence.subject() : "";
      if (!known.emplace(member, subject + "\n" + evidence.code()).second) continue;
      page->Gauge("cairn_promise_state",
                  "1: kept, 2: pending, 3: at risk, 4: old evidence, 5: no evidence, 6: broken",
                  evidence.state(),
                  {{"promise", promise.name()},
                   {"subject", subject},
                   {"member", member},
                   {"code", evidence.code()}});
    }
  }
}

class FrontEnd final : public StatusService {
 public:
  FrontEnd(member::Host& host, const operations::RunningServices& services,
           operations::ClientPort& port, const std::string& folder, const config::Config& config)
      : executor_(host.executor()),
        host_(host),
        etcd_(port.front_end()),
        json_gateway_(config.etcd.json_gateway),
        console_(host, std::ranges::all_of(config.listen_client_urls, &membership::Url::tls)),
        backups_(host.env(), folder + "/last-backups"),
        raft_(host.env(), host),
        source_(host, services, port, config, backups_),
        monitor_([this] { return source_.Observe(); },
                 [&host](NodeId peer, const std::string& vitals) {
                   return host.SendNotice(peer, transport::kVitalsNotice, vitals);
                 },
                 [&config](const cairnpb::Report& report, monitor::Risks* risks) {
                   for (const auto& setup : config.services) {
                     if (setup->add_risks != nullptr) setup->add_risks(report, risks);
                   }
                   settings::AddSettingRisks(*config.settings, report, risks);
                 }),
        poll_(executor_, [this] {
          if (etcd_.first() != nullptr) monitor_.CurrentReport();
        }) {
    console::ConsoleCalls& calls = console_.CallsOn(host);
    etcd::AddKeyCalls(etcd_.http(), calls);
    users::AddUserCalls(etcd_.http(), calls);
    console::AddCredentialCalls(etcd_.http(), calls);
    console::AddAuditCalls(host.env().files, config.log, calls);
    for (member::HostView* const view : host.views()) {
      for (frontend::Running* const service : services.On(*view))
        service->AddConsoleCalls(console_.CallsOn(*view));
    }
    host.SetNoticeObserver([this](NodeId from, uint8_t kind, std::string_view payload) {
      if (kind == transport::kVitalsNotice) OnVitals(from, payload);
    });
    host.admin().SetZones(std::bind_front(&FrontEnd::ZoneOf, this));
    // A leader may come and go between two ticks.
    etcd_.replica_observers().Add(this, [this] { poll_.Request(); });
    etcd_.ExtendFirst([this](etcd::StoreApi& api) { Serve(api); });
    poll_.Request();
    timer_.Every(Monitor::kTick, [this] {
      Refresh([this] {
        if (etcd_.first() != nullptr) monitor_.Tick();
      });
    });
  }
  ~FrontEnd() override {
    host_.SetNoticeObserver(nullptr);
    host_.admin().SetZones(nullptr);
    etcd_.replica_observers().Remove(this);
  }

  void Refresh(env::Task done) override {
    routines_.Start(++last_routine_, RefreshAndRun(std::move(done)));
  }
  cairnpb::Report CurrentReport() override { return monitor_.CurrentReport(); }
  std::vector<std::string> ClientUrls(NodeId member, GroupId group) const override {
    const auto told = copies_of_others_.Lock();
    const cairnpb::Vitals::Copy* const copy = monitor::FindCopy((*told)[member], group);
    if (copy == nullptr) return {};
    return {copy->client_urls().begin(), copy->client_urls().end()};
  }
  void GatherMetrics(std::function<void(const frontend::MetricsText&)> done) override {
    routines_.Start(++last_routine_, MakeMetrics(std::move(done)));
  }
  void OnStoreBackupSent(GroupId store) override {
    executor_.Post([this, store] { backups_.NoteStore(store, host_.stores()); });
  }
  void OnClusterBackupSent() override { backups_.NoteCluster(host_.stores()); }

 private:
  env::Routine<> RefreshAndRun(env::Task then) {
    co_await source_.Refresh();
    then();
  }

  env::Routine<> MakeMetrics(std::function<void(const frontend::MetricsText&)> done) {
    frontend::MetricsText page = co_await source_.GatherMetrics();
    const cairnpb::Report report = monitor_.CurrentReport();
    AddClocksAndBackups(report, &page);
    AddPromises(report, &page);
    AddServiceCalls(&page);
    done(page);
  }

  void AddServiceCalls(frontend::MetricsText* page) const {
    const cairnpb::Vitals own = source_.OfServicesAndCopies();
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
    if (!own_zone_) own_zone_ = source_.OfServicesAndCopies().machine().zone();
    return *own_zone_;
  }

  void OnVitals(NodeId from, std::string_view bytes) {
    monitor_.OnVitals(from, bytes, executor_.Now(), executor_.UnixNanos() / 1'000'000);
    const monitor::Contact* const contact = monitor_.contacts().Find(from);
    if (contact == nullptr || !contact->vitals) return;
    backups_.Merge(contact->vitals->backups(), host_.stores());
    auto copies = contact->vitals->copies();
    (*copies_of_others_.Lock())[from].mutable_copies()->Swap(&copies);
  }

  // The page asks every second.
  cairnpb::Report Brief(bool all_stores = false) {
    constexpr int kMostStores = 20;
    cairnpb::Report report = monitor_.CurrentReport();
    while (!all_stores && report.stores_size() > kMostStores) report.mutable_stores()->RemoveLast();
    monitor::HideKeysOfShards(&report);
    return report;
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
    etcd::Methods& methods = api.services().methods();
    http.HandleUnary(methods.Declare(frontend::kReportCall),
                     std::bind_front(&FrontEnd::GetReport, this));
    http.HandleUnary(methods.Declare(frontend::kLogsCall),
                     std::bind_front(&FrontEnd::GetLogs, this));
    http.HandleHttp("/status/raft", std::bind_front(&FrontEnd::ServeLogs, this));
    http.HandleHttp("/status", ServePage);
    http.HandleHttp(std::string(kFolder), ServeFile);
    http.HandleHttp("/status/report", std::bind_front(&FrontEnd::ServeReport, this));
    http.HandleHttp("/status/history", std::bind_front(&FrontEnd::ServeHistory, this));
    http.HandleHttp(std::string(console::Console::kFolder),
                    std::bind_front(&FrontEnd::ServeCall, this));
    http.HandleHttp("/status/session", std::bind_front(&FrontEnd::ServeSession, this));
  }

  void GetReport(const http::CallInfo& info, std::string_view message, http::UnaryCall call) {
    cairnpb::ReportRequest request;
    if (!etcd::Parse(message, &request)) return call.Fail(etcd::MalformedRequest());
    access_->Admit(
        {request.user(), request.password(), etcd::TokenOf(info), info.common_name, info.peer},
        [this, call](const Result<auth::Caller>& caller) mutable {
          if (!caller.ok()) return call.Fail(caller.status());
          Refresh([this, call]() mutable { call.Reply(Brief().SerializeAsString()); });
        });
  }

  void GetLogs(const http::CallInfo& info, std::string_view message, http::UnaryCall call) {
    cairnpb::LogsRequest request;
    if (!etcd::Parse(message, &request)) return call.Fail(etcd::MalformedRequest());
    access_->Admit(
        {request.user(), request.password(), etcd::TokenOf(info), info.common_name, info.peer},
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
      return console::ReplyError(400, "the only parameter is store=NAME", call);
    }
    const auto reply = [call](const Result<cairnpb::Logs>& logs) mutable {
      if (logs.ok()) return call.Reply(200, kJson, monitor::ToJson(*logs) + "\n");
      const bool unknown = logs.status().code() == StatusCode::kNotFound;
      console::ReplyError(unknown ? 404 : 503, logs.status().message(), call);
    };
    Admit(CredentialsOf(request), call,
          [this, asked, reply](const auth::Caller&) { raft_.Gather(asked, reply); });
  }

  void ServeReport(const HttpRequest& request, HttpCall call) {
    if (!etcd::IsGet(request, call)) return;
    const auto reply = [this, call, all = request.query == "stores=all"]() mutable {
      call.Reply(200, kJson, monitor::ToJson(Brief(all)) + "\n");
    };
    Admit(CredentialsOf(request), call, [this, reply](const auth::Caller&) { Refresh(reply); });
  }

  void ServeHistory(const HttpRequest& request, HttpCall call) {
    if (!etcd::IsGet(request, call)) return;
    constexpr std::string_view kAfter = "after=";
    int64_t after_ms = 0;
    const bool valid =
        request.query.starts_with(kAfter) &&
        absl::SimpleAtoi(std::string(request.query.substr(kAfter.size())), &after_ms);
    if (!valid && !request.query.empty()) {
      return console::ReplyError(
          400, "the only parameter is after=TIME, in milliseconds since 1970", call);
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
      return console::ReplyError(
          403,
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
    if (request.method != "POST") return console::ReplyError(405, "use POST or DELETE", call);
    // A session would outlive a token or a certificate.
    if (credentials.user.empty())
      return console::ReplyError(401, "give a user and a password", call);
    Answer(credentials, call, [this](const auth::Caller& caller) {
      return JsonObject().Text("session", access_->OpenSession(caller)).End();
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
  router::EtcdFrontEnd& etcd_;
  const bool json_gateway_;
  console::Console console_;
  backup::BackupTimes backups_;
  RaftView raft_;
  StatusSource source_;
  Monitor monitor_;
  std::optional<StatusAccess> access_;
  env::TurnTask poll_;
  env::Timer timer_{executor_};
  std::optional<std::string> own_zone_;
  mutable env::Guarded<std::map<NodeId, cairnpb::Vitals>> copies_of_others_;  // only Vitals::copies
  uint64_t last_routine_ = 0;
  env::RoutineSet<uint64_t> routines_;
};

}  // namespace

std::unique_ptr<StatusService> StatusService::Make(member::Host& host,
                                                   const operations::RunningServices& services,
                                                   operations::ClientPort& port,
                                                   const std::string& folder,
                                                   const config::Config& config) {
  return std::make_unique<FrontEnd>(host, services, port, folder, config);
}

}  // namespace cairn::status
