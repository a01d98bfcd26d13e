#include "src/services/etcd/wiring/etcd_front_end.h"

#include <utility>

#include "src/services/etcd/api/calls/call_audit.h"
#include "src/services/etcd/wiring/store_metrics.h"
#include "src/services/etcd/wiring/user_copies.h"

namespace cairn::etcd {
namespace {

Damage DamageOf(const member::HostView& host, const member::GroupMember& group) {
  const member::ScrubStats& scrub = host.scrub_stats();
  return {.store = !group.damage().ok(),
          .entries_lost = group.lost_entries().size(),
          .rejoining = group.rejoining(),
          .scrub_rounds = scrub.rounds,
          .scrub_bytes = scrub.bytes,
          .scrub_damages = scrub.damages,
          .states_hashed = group.comparison_stats().hashes};
}

// It has the id, so that the tokens of a removed store open no later one of the same name.
std::string RealmOf(const member::GroupMember& group) {
  return group.id() == kFirstGroup
             ? ""
             : group.name() + "." + std::to_string(group.record().began_in().value);
}

void AuditCallsOf(StoreApi& api) {
  const Callers& callers = api.services().callers();
  const auto identify = [&](const http::CallInfo& info) -> AuditedStore::Who {
    const Result<CallerPtr> caller = callers.Of(info);
    if (!caller.ok()) return {};
    return {*caller != nullptr ? (*caller)->name : "",
            callers.enabled() ? callers.MayAdminister(*caller).ok() : api.caught_up()};
  };
  AuditCalls(api.site(),
             {.name = api.group().name(),
              .part = api.fronted() ? AuditedStore::Part::kRoot : AuditedStore::Part::kWhole,
              .is_open = [&](const http::CallInfo&) { return !callers.enabled(); },
              .identify = identify});
}

}  // namespace

Result<std::unique_ptr<EtcdFrontEnd>> EtcdFrontEnd::Make(const env::Env& env,
                                                         member::HostView& host, http::Server& http,
                                                         const EtcdFrontEndOptions& options) {
  auto logins = auth::Logins::Make(env, options.login);
  if (!logins.ok()) return logins.status();
  std::unique_ptr<EtcdFrontEnd> made(new EtcdFrontEnd(env, host, http, options));
  made->logins_ = *std::move(logins);
  host.AddObserver(made.get());
  return made;
}

EtcdFrontEnd::EtcdFrontEnd(const env::Env& env, member::HostView& host, http::Server& http,
                           const EtcdFrontEndOptions& options)
    : env_(env),
      host_(host),
      http_(http),
      options_(options),
      budgets_(std::make_shared<Budgets>(options.api.limits)),
      router_(env.executor, host, http, apis_, options.self, options.api.limits.request_timeout),
      user_copies_(std::make_unique<UserCopies>(env.executor, host, apis_,
                                                options.api.limits.election_timeout)),
      slices_(std::make_shared<frontend::SliceQueue>(env.executor)) {
  if (options.json_gateway) gateway_.emplace(http, slices_);
  // It runs beside the lanes, so these figures are only for those who run alone.
  host.SetSyncObserver([this](env::Duration took) {
    syncs_.Observe(took);
    if (StoreApi* const api = first()) api->services().OnWalSync(took);
  });
}

EtcdFrontEnd::~EtcdFrontEnd() {
  env_.executor.Cancel(stop_timer_);
  host_.RemoveObserver(this);
  host_.SetSyncObserver([](env::Duration) {});
  slices_->Close();
  apis_.clear();
}

StoreApi* EtcdFrontEnd::first() { return Find(kFirstGroup); }

StoreApi* EtcdFrontEnd::Find(GroupId group) {
  const auto found = apis_.find(group);
  return found == apis_.end() ? nullptr : &found->second;
}

std::unique_ptr<auth::Login> EtcdFrontEnd::LoginFor(member::GroupMember& group) const {
  return logins_->For(group.directory(), RealmOf(group));
}

void EtcdFrontEnd::ExtendFirst(std::function<void(StoreApi&)> extend) {
  extensions_.emplace_back(std::move(extend))(*first());
}

void EtcdFrontEnd::ExtendAll(std::function<void(StoreApi&)> extend) {
  for (auto& [id, api] : apis_) {
    if (!api.fronted()) extend(api);
  }
  extensions_of_all_.push_back(std::move(extend));
}

void EtcdFrontEnd::AddFrontedKind(const std::string& kind, FrontedKind fronted) {
  fronted_[kind] = std::move(fronted);
  router_.AddFrontedKind(kind);
  for (member::GroupMember* const group : host_.OpenGroups()) {
    if (group->kind() == kind) OnOpened(*group);
  }
}

void EtcdFrontEnd::RemoveFrontedKind(const std::string& kind) {
  fronted_.erase(kind);
  std::erase_if(apis_, [&](auto& each) { return each.second.group().kind() == kind; });
}

int64_t EtcdFrontEnd::QuotaOf(GroupId group) const { return LimitOf(group).bytes; }

member::StoreDefaults::Quota EtcdFrontEnd::LimitOf(GroupId group) const {
  const placement::StoreRecord* const store = host_.stores().Find(group);
  return host_.store_defaults().QuotaFor(store != nullptr ? store->quota_bytes : 0,
                                         options_.api.limits.quota_backend_bytes);
}

// A store that has become a shard has the quota of a shard instead.
void EtcdFrontEnd::SetQuota(StoreApi& api) const {
  const member::StoreDefaults::Quota quota = LimitOf(api.group().id());
  api.services().quota().SetLimit(api.group().record().is_shard() ? -1 : quota.bytes,
                                  quota.may_be_old);
}

bool EtcdFrontEnd::CatchesUp(GroupId group) const {
  const auto found = apis_.find(group);
  return found != apis_.end() && !found->second.caught_up();
}

StoreApi::Surroundings EtcdFrontEnd::SurroundingsOf(member::GroupMember& group) {
  const GroupId id = group.id();
  StoreApi::Surroundings around{.host = host_,
                                .sites = router_.sites(),
                                .self = options_.self,
                                .budgets = budgets_,
                                .options = options_.api,
                                .monitored = {.speaks = options_.speaks, .damage = [this, &group] {
                                                return DamageOf(host_, group);
                                              }}};
  around.backup_sent = [this, id] { options_.backup_sent(id); };
  around.options.limits.quota_backend_bytes = QuotaOf(id);
  if (id != kFirstGroup) {
    around.options.front_page = {};
    around.copies = [this, &group] { return CopiesOf(group); };
    around.leaving = [this, id] { router_.OnLeaving(id); };
    around.may_begin = [this, &group] { return router_.MayBegin(group); };
    if (const auto fronted = fronted_.find(group.kind()); fronted != fronted_.end()) {
      around.elsewhere = fronted->second.elsewhere(group);
      around.elsewhere.server = &http_;
    }
    return around;
  }
  around.await_user_copies = std::bind_front(&UserCopies::Await, user_copies_.get());
  around.monitored.wal = [this] { return host_.log_stats(); };
  around.monitored.peers = [this] { return host_.peer_stats(); };
  around.monitored.more = [this](frontend::MetricsText* page) {
    AddStoreMetrics(host_, std::bind_front(&EtcdFrontEnd::QuotaOf, this), page);
    options_.more_metrics(page);
  };
  around.replica_changed = [this] { replica_observers_.Notify(); };
  return around;
}

// Clients that follow this list must never be sent to the addresses of the default store.
std::vector<membership::Member> EtcdFrontEnd::CopiesOf(member::GroupMember& group) const {
  std::vector<membership::Member> members = group.cluster().Members();
  for (membership::Member& member : members) {
    member.client_urls.clear();
    if (options_.client_urls) member.client_urls = options_.client_urls(member.id, group.record());
  }
  return members;
}

void EtcdFrontEnd::OnOpened(member::GroupMember& group) {
  if (!placement::HasEtcdApi(group.kind()) && !fronted_.contains(group.kind())) return;
  StoreApi& api =
      apis_.try_emplace(group.id(), group, LoginFor(group), SurroundingsOf(group)).first->second;
  SetQuota(api);
  AuditCallsOf(api);
  if (api.fronted()) return fronted_.at(group.kind()).extend(api);
  for (const auto& extend : extensions_of_all_) extend(api);
  if (group.id() != kFirstGroup) return;
  for (const auto& extend : extensions_) extend(api);
}

void EtcdFrontEnd::OnClosing(member::GroupMember& group) {
  const auto found = apis_.find(group.id());
  if (found == apis_.end()) return;
  found->second.Retire();
  found->second.HandOver();
  apis_.erase(found);
}

void EtcdFrontEnd::OnStoresChanged() {
  router_.OnStoresChanged();
  for (auto& [id, api] : apis_) {
    if (id != kFirstGroup) api.Review();
    SetQuota(api);
  }
}

bool EtcdFrontEnd::HasOpenCalls(member::GroupMember& group) {
  const auto found = apis_.find(group.id());
  if (found == apis_.end()) return false;
  found->second.Review();
  return found->second.HandOver();
}

void EtcdFrontEnd::ServeEndpoints(http::Server& server) {
  server.HandleHttp("/", [this](const http::HttpRequest& request, http::HttpCall call) {
    const bool page = request.path == "/" || request.path.starts_with("/status");
    if (page && request.method != "OPTIONS")
      return call.Reply(404, "text/plain; charset=utf-8", "not found\n");
    router_.sites().ServeHttp(request, call);
  });
}

void EtcdFrontEnd::Stop(env::Time deadline, env::Task done) {
  constexpr env::Duration kLookAgain = env::milliseconds(5);
  for (auto& [id, api] : apis_) api.Retire();
  auto look = [this, deadline, then = std::move(done)]() mutable {
    for (auto& [id, api] : apis_) api.HandOver();
    if (router_.busy() && env_.executor.Now() < deadline) return Stop(deadline, std::move(then));
    for (auto& [id, api] : apis_) api.services().EndStreams();
    for (const auto& [kind, fronted] : fronted_) fronted.end_streams();
    router_.EndStreams(EtcdError(Reason::kStopped));
    then();
  };
  // Not now, because the caller may be a handler.
  stop_timer_ = env_.executor.Schedule(env_.executor.Now() + kLookAgain, std::move(look));
}

}  // namespace cairn::etcd
