#include "src/operations/common/client_port.h"

#include <algorithm>
#include <array>
#include <string_view>
#include <utility>

#include "proto/cairn/monitor.pb.h"
#include "src/base/log.h"
#include "src/cluster/monitor/words.h"
#include "src/services/console/page_files.h"
#include "src/services/frontend/call_table.h"

namespace cairn::operations {
namespace {

constexpr std::array<std::string_view, 3> kWriteMethods = {
    "/etcdserverpb.KV/Put", "/etcdserverpb.KV/DeleteRange", "/etcdserverpb.KV/Txn"};
constexpr std::array<std::string_view, 2> kReadMethods = {"/etcdserverpb.KV/Range",
                                                          "/etcdserverpb.KV/RangeStream"};

void AddCalls(const http::MethodStats& method, cairnpb::Calls* to) {
  const uint64_t calls = method.handling.count();
  to->set_count(to->count() + calls);
  to->set_failed(to->failed() + calls - method.handled[static_cast<size_t>(StatusCode::kOk)]);
  to->set_seconds(to->seconds() + method.handling.sum_seconds());
}

// The other codes may be the client's fault, such as its own short deadline or too large a request.
void AddRequests(const http::MethodStats& method, cairnpb::Calls* to) {
  to->set_count(to->count() + method.handling.count());
  for (const StatusCode code : {StatusCode::kUnavailable, StatusCode::kDataLoss})
    to->set_failed(to->failed() + method.handled[static_cast<size_t>(code)]);
}

etcd::Limits WithMemory(etcd::Limits limits, const frontend::Budget& budget) {
  // One request may use about a quarter of the memory for the keys that it deletes.
  constexpr uint64_t kBytesEach = 256;
  limits.max_deleted_keys = static_cast<int64_t>(budget.memory_limit / 4 / kBytesEach);
  limits.answer_bytes = budget.answer_bytes;
  limits.watch_bytes = budget.watch_bytes;
  return limits;
}

}  // namespace

http::Options ToHttpOptions(const config::EtcdConfig& config, http::Options options) {
  options.max_request_bytes = config.limits.max_request_bytes + etcd::kRequestSlack;
  options.metadata.assign(etcd::kMetadataNames.begin(), etcd::kMetadataNames.end());
  options.site_field = router::kStoreField;
  options.site_domain = config.store_domain;
  return options;
}

ClientPort::ClientPort(const env::Env& env, const config::Config& config,
                       std::unique_ptr<http::Server> http)
    : env_(env), config_(config), http_(std::move(http)) {}

Status ClientPort::Open(member::HostView& host, const frontend::Budget& budget,
                        const Hooks& hooks) {
  first_ = &host.first();
  store_ports_ = std::make_unique<router::StorePorts>(
      host.On(env::kMainLoop), *http_, [this](const std::string& store, uint16_t port) {
        return config::ListenUrlsOf(config_.etcd, config_, store, port);
      });
  const auto client_urls = [this, self = host.self(), of_others = hooks.client_urls](
                               NodeId member, const placement::StoreRecord& store) {
    return member == self ? ClientUrlsOf(store.name) : of_others(member, store.group);
  };
  auto made = router::EtcdFrontEnd::Make(env_, host, *http_,
                                         {.self = host.self(),
                                          .speaks = config_.speaks,
                                          .login = config_.etcd.login,
                                          .api = {.limits = WithMemory(config_.etcd.limits, budget),
                                                  .front_page = console::PageFile("index.html")},
                                          .json_gateway = config_.etcd.json_gateway,
                                          .client_urls = client_urls,
                                          .backup_sent = hooks.backup_sent,
                                          .more_metrics = hooks.more_metrics,
                                          .meter = hooks.meter});
  if (!made.ok()) return made.status();
  front_end_ = *std::move(made);
  return Listen();
}

Status ClientPort::Listen() {
  for (const membership::Url& url : config_.listen_client_urls) {
    auto bound = http_->Listen(url.ToAddress());
    if (!bound.ok()) return bound.status();
    log::Info("serving client traffic", {{"address", bound->text}});
  }
  for (const config::StoreUrl& listen : config_.etcd.listen_stores) {
    auto bound = http_->ListenFor(listen.store, listen.url.ToAddress());
    if (!bound.ok()) return bound.status();
    log::Info("serving a store", {{"store", listen.store}, {"address", bound->text}});
  }
  return OkStatus();
}

Status ClientPort::ServeMetrics(const http::Options& options) {
  if (config_.listen_metrics_urls.empty()) return OkStatus();
  metrics_http_ = http::Server::Create(env_, ToHttpOptions(config_.etcd, options));
  front_end_->ServeEndpoints(*metrics_http_);
  for (const membership::Url& url : config_.listen_metrics_urls) {
    auto bound = metrics_http_->Listen(url.ToAddress());
    if (!bound.ok()) return bound.status();
    log::Info("serving metrics", {{"address", bound->text}});
  }
  return OkStatus();
}

void ClientPort::Serve(const frontend::CallTable& calls) {
  front_end_->ExtendFirst([all = calls.all()](etcd::StoreApi& api) {
    for (const auto& [path, call] : all) api.services().Serve(call);
  });
}

void ClientPort::Stop(env::Duration grace, env::Task done) {
  const auto close = [this, grace](env::Reply<env::Nothing> closed) {
    store_ports_->Stop();
    if (metrics_http_) metrics_http_->Shutdown(env::Duration(0), [] {});
    http_->Shutdown(grace, [back = std::move(closed)] { back({}); });
  };
  auto finish = [then = std::move(done)](env::Nothing) mutable { then(); };
  env::Executor& here = first_->executor();
  front_end_->Stop(here.Now() + grace, [this, &here, close, last = std::move(finish)]() mutable {
    env::Ask<env::Nothing>(here, env_.executor, close, std::move(last));
  });
}

// Its calls are the report's `load`, which older programs know too. So it has no row.
void ClientPort::Describe(cairnpb::Vitals* vitals) const {
  cairnpb::Work& work = *vitals->mutable_work();
  for (const http::MethodStats& method : front_end_->http().method_stats()) {
    if (std::ranges::count(kWriteMethods, method.path) > 0) AddCalls(method, work.mutable_writes());
    if (std::ranges::count(kReadMethods, method.path) > 0) AddCalls(method, work.mutable_reads());
    if (method.path.starts_with("/etcdserverpb.KV/"))
      AddRequests(method, &(*work.mutable_requests())["etcd"]);
  }
  const DurationHistogram syncs = first_->log_syncs();
  work.mutable_syncs()->set_count(syncs.count());
  work.mutable_syncs()->set_seconds(syncs.sum_seconds());
  for (const auto& [store, port] : store_ports_->all()) {
    cairnpb::Vitals::StorePort& told = *vitals->add_store_ports();
    told.set_store(store);
    told.set_port(port.number);
    told.set_failure(monitor::Printable(port.failure));
    for (const std::string& url : ClientUrlsOf(store))
      told.add_client_urls(monitor::Printable(url));
  }
}

}  // namespace cairn::operations
