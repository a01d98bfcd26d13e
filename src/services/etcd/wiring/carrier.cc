#include "src/services/etcd/wiring/carrier.h"

#include <algorithm>
#include <array>
#include <string_view>
#include <utility>

#include "proto/cairn/monitor.pb.h"
#include "src/base/log.h"
#include "src/cluster/monitor/page_files.h"

namespace cairn::etcd {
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

Limits WithMemory(Limits limits, const frontend::Budget& budget) {
  // One request may use about a quarter of the memory for the keys that it deletes.
  constexpr uint64_t kBytesEach = 256;
  limits.max_deleted_keys = static_cast<int64_t>(budget.memory_limit / 4 / kBytesEach);
  limits.answer_bytes = budget.answer_bytes;
  limits.watch_bytes = budget.watch_bytes;
  return limits;
}

}  // namespace

http::Options ToHttpOptions(const config::EtcdConfig& config, http::Options options) {
  options.max_request_bytes = config.limits.max_request_bytes + kRequestSlack;
  options.metadata.assign(kMetadataNames.begin(), kMetadataNames.end());
  options.site_field = kStoreField;
  options.site_domain = config.store_domain;
  return options;
}

Result<std::unique_ptr<frontend::Running>> Carrier::Start(const config::EtcdConfig& config,
                                                          const frontend::Process& process) {
  auto http = process.new_http_server(ToHttpOptions(config, process.http));
  if (!http.ok()) return http.status();
  std::unique_ptr<Carrier> carrier(new Carrier(config, process, *std::move(http)));
  if (Status s = carrier->MakeFrontEnd(process); !s.ok()) return s;
  if (Status s = carrier->Listen(); !s.ok()) return s;
  return std::unique_ptr<Running>(std::move(carrier));
}

Carrier::Carrier(const config::EtcdConfig& config, const frontend::Process& process,
                 std::unique_ptr<http::Server> http)
    : env_(process.env), config_(config), member_(process.config), http_(std::move(http)) {}

Status Carrier::MakeFrontEnd(const frontend::Process& process) {
  const auto client_urls = [this, self = process.self](NodeId member,
                                                       const placement::StoreRecord& store) {
    return member == self ? ClientUrlsOf(store.name) : hooks_.client_urls(member, store.group);
  };
  auto made = EtcdFrontEnd::Make(
      env_, process.host, *http_,
      {.self = process.self,
       .speaks = member_.speaks,
       .login = config_.login,
       .api = {.limits = WithMemory(config_.limits, process.budget),
               .front_page = monitor::PageFile("index.html")},
       .json_gateway = config_.json_gateway,
       .client_urls = client_urls,
       .backup_sent = process.backup_sent,
       .more_metrics = [this](frontend::MetricsText* page) { hooks_.more_metrics(page); }});
  if (!made.ok()) return made.status();
  front_end_ = *std::move(made);
  return OkStatus();
}

Status Carrier::Listen() {
  for (const membership::Url& url : member_.listen_client_urls) {
    auto bound = http_->Listen(url.ToAddress());
    if (!bound.ok()) return bound.status();
    log::Info("serving client traffic", {{"address", bound->text}});
  }
  for (const config::StoreUrl& listen : config_.listen_stores) {
    auto bound = http_->ListenFor(listen.store, listen.url.ToAddress());
    if (!bound.ok()) return bound.status();
    log::Info("serving a store", {{"store", listen.store}, {"address", bound->text}});
  }
  return OkStatus();
}

Status Carrier::ServeMetrics(std::span<const membership::Url> urls, const http::Options& options) {
  if (urls.empty()) return OkStatus();
  metrics_http_ = http::Server::Create(env_, ToHttpOptions(config_, options));
  front_end_->ServeEndpoints(*metrics_http_);
  for (const membership::Url& url : urls) {
    auto bound = metrics_http_->Listen(url.ToAddress());
    if (!bound.ok()) return bound.status();
    log::Info("serving metrics", {{"address", bound->text}});
  }
  return OkStatus();
}

void Carrier::Stop(env::Duration grace, env::Task done) {
  front_end_->Stop(env_.executor.Now() + grace, [this, grace, then = std::move(done)]() mutable {
    if (metrics_http_) metrics_http_->Shutdown(env::Duration(0), [] {});
    http_->Shutdown(grace, std::move(then));
  });
}

// Its calls are the report's `load`, which older programs know too. So it has no row.
void Carrier::Describe(cairnpb::Vitals* vitals) const {
  cairnpb::Work& work = *vitals->mutable_work();
  for (const http::MethodStats& method : http_->method_stats()) {
    if (std::ranges::count(kWriteMethods, method.path) > 0) AddCalls(method, work.mutable_writes());
    if (std::ranges::count(kReadMethods, method.path) > 0) AddCalls(method, work.mutable_reads());
    if (method.path.starts_with("/etcdserverpb.KV/"))
      AddRequests(method, &(*work.mutable_requests())["etcd"]);
  }
  work.mutable_syncs()->set_count(front_end_->syncs().count());
  work.mutable_syncs()->set_seconds(front_end_->syncs().sum_seconds());
}

}  // namespace cairn::etcd
