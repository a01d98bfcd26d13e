#include "src/services/router/etcd_front_end.h"

#include <algorithm>
#include <cstdint>
#include <functional>
#include <utility>
#include <vector>

#include "src/cluster/member/host_view.h"
#include "src/services/frontend/call_audit.h"
#include "src/services/frontend/call_meter.h"
#include "src/services/frontend/metrics_text.h"
#include "src/services/frontend/quota.h"
#include "src/services/router/user_copies.h"

namespace cairn::router {
namespace {

size_t WatchesOf(member::StoreCopy& copy) {
  const bool has_keys = placement::HasEtcdApi(copy.kind()) ||
                        copy.kind() == placement::kShardedKind || copy.record().is_shard();
  return has_keys ? member::KeyStoreCopy::Of(copy).watch_hub().stats().watches : 0;
}

// A joint configuration needs both majorities, so its smaller half says how many may fail.
size_t VotersOf(const raft::ConfState& conf) {
  const size_t outgoing = conf.voters_outgoing.size();
  return outgoing == 0 ? conf.voters.size() : std::min(outgoing, conf.voters.size());
}

// A few metrics for each copy of a named store, on the page of the default store. So one scrape of
// a member covers them all. Each loop adds those of its own copies.
void AddStoreMetrics(member::HostView& host, const std::function<int64_t(GroupId)>& quota_of,
                     frontend::MetricsText* page) {
  if (&host == &host.first()) {
    page->Gauge("cairn_stores", "Named stores in the cluster",
                static_cast<double>(host.stores().all().size()));
  }
  struct Copy {
    member::StoreCopy& group;
    mvcc::StoreStats store;
  };
  std::vector<Copy> copies;
  for (const auto& [id, record] : host.stores().all()) {
    if (host.LaneOf(id) != host.lane()) continue;
    if (host.StatusOf(id).stage == member::CopyStatus::Stage::kNone) continue;
    member::StoreCopy* const group = host.Find(id);
    page->Gauge("cairn_copy_serves", "1: this member's replica of the store serves requests",
                group != nullptr && group->serves() ? 1 : 0, {{"store", record.name}});
    if (group != nullptr) copies.push_back({*group, group->store().stats()});
  }
  const auto add = [&](const char* name, const char* help, auto value) {
    for (const Copy& copy : copies)
      page->Gauge(name, help, static_cast<double>(value(copy)), {{"store", copy.group.name()}});
  };
  const NodeId self = host.self();
  add("cairn_copy_has_leader", "1: a leader of the store is known",
      [](const Copy& c) { return c.group.replica().leader() != kNobody; });
  add("cairn_copy_is_leader", "1: this member leads the store",
      [self](const Copy& c) { return c.group.replica().leader() == self; });
  add("cairn_copy_voters", "Voters of the store; during a change, the smaller of both numbers",
      [](const Copy& c) { return VotersOf(c.group.replica().status().conf); });
  add("cairn_copy_applied_index", "Index of the last entry applied",
      [](const Copy& c) { return c.group.store().applied().index.value; });
  for (const Copy& c : copies) {
    page->Counter("cairn_copy_commands_total", "Commands applied; an entry may have several",
                  static_cast<double>(c.group.applier().stats().commands),
                  {{"store", c.group.name()}});
  }
  add("cairn_copy_revision", "The store's revision",
      [](const Copy& c) { return c.store.revision; });
  add("cairn_copy_keys", "Live keys in this member's replica",
      [](const Copy& c) { return c.store.keys; });
  add("cairn_copy_data_bytes", "Size of this replica's data",
      [](const Copy& c) { return frontend::DataBytes(c.store); });
  add("cairn_copy_quota_bytes", "The store's space quota; negative: no limit",
      [&](const Copy& c) { return quota_of(c.group.id()); });
  // FENCED is no trouble: each store of a healthy standby has it. cairn_site_role tells of it.
  add("cairn_copy_alarms", "Alarms that are raised", [](const Copy& c) {
    return c.group.alarms().Get(alarm::Type::kNone).size() -
           c.group.alarms().Get(alarm::Type::kFenced).size();
  });
  add("cairn_copy_watches", "Watches that this replica serves",
      [](const Copy& c) { return WatchesOf(c.group); });
}

// How long the end of streams waits for a loop that may be stuck.
constexpr env::Duration kOtherLoopsTimeout = env::milliseconds(200);

etcd::Damage DamageOf(const member::HostView& host, const member::KeyStoreCopy& group) {
  const member::ScrubStats scrub = host.scrub_stats();
  const member::RepairStatus repair = group.repair_status();
  return {.store = !group.damage().ok(),
          .entries_lost = repair.lost_entries,
          .rejoining = repair.rejoining,
          .scrub_rounds = scrub.rounds,
          .scrub_bytes = scrub.bytes,
          .scrub_damages = scrub.damages,
          .states_hashed = repair.states_hashed};
}

// It has the id, so that the tokens of a removed store open no later one of the same name.
std::string RealmOf(const member::StoreCopy& group) {
  return group.id() == kFirstGroup
             ? ""
             : group.name() + "." + std::to_string(group.record().began_in().value);
}

// A key that is only on the disk gets the benefit of the doubt.
bool MayHaveLease(member::KeyStoreCopy& group, std::string_view key) {
  if (group.lessor().key_count() == 0) return false;
  mvcc::Store& store = group.store();
  bool leased = false;
  const auto found =
      store.RangeNow({.keys = {key, {}}, .keys_only = true},
                     [&leased](const mvcc::KeyValue& kv) { leased = kv.lease != 0; });
  return leased || !found.ok() || !found->has_value();
}

void ObserveCallsOf(etcd::StoreApi& api, traffic::Meter* meter) {
  const etcd::Callers& callers = api.services().callers();
  const auto identify = [&](const http::CallInfo& info) -> frontend::AuditedStore::Who {
    const Result<etcd::CallerPtr> caller = callers.Of(info);
    if (!caller.ok()) return {};
    return {*caller != nullptr ? (*caller)->name : "",
            callers.enabled() ? callers.MayAdminister(*caller).ok() : api.caught_up()};
  };
  const frontend::AuditedStore audited{
      .name = api.group().name(),
      .part = api.fronted() ? frontend::AuditedStore::Part::kRoot
                            : frontend::AuditedStore::Part::kWhole,
      .is_open = [&](const http::CallInfo&) { return !callers.enabled(); },
      .identify = identify,
      .declared = &api.services().methods().declared()};
  frontend::AuditCalls(api.site(), audited);
  frontend::MeterCalls(api.site(), api.group().env().executor, meter, audited,
                       {std::bind_front(MayHaveLease, std::ref(api.group()))});
}

}  // namespace

// None of this changes once the loops run.
struct EtcdFrontEnd::Shared {
  const EtcdFrontEndOptions options;
  const std::unique_ptr<auth::Logins> logins;
  const std::shared_ptr<etcd::Budgets> budgets;
  std::vector<EtcdFrontEnd*> all = {};  // by lane
  std::vector<std::function<void(etcd::StoreApi&)>> extensions_of_first = {}, extensions = {};
};

Result<std::unique_ptr<EtcdFrontEnd>> EtcdFrontEnd::Make(const env::Env& env,
                                                         member::HostView& host, http::Server& http,
                                                         const EtcdFrontEndOptions& options) {
  env::Executor& main = host.On(env::kMainLoop).executor().loop();
  auto logins = auth::Logins::Make({main, env.files, env.network}, options.login);
  if (!logins.ok()) return logins.status();
  const std::shared_ptr<Shared> shared(
      new Shared{options, *std::move(logins), std::make_shared<etcd::Budgets>(options.api.limits)});
  std::vector<std::unique_ptr<EtcdFrontEnd>> made(host.views().size());
  for (member::HostView* const view : host.views())
    made[view->lane()].reset(new EtcdFrontEnd(shared, *view, http));
  std::unique_ptr<EtcdFrontEnd> first = std::move(made[host.first().lane()]);
  first->others_ = std::move(made);
  first->user_copies_ = std::make_unique<users::UserCopies>(
      host.first(),
      [shared](member::HostView& view, GroupId id) { return shared->all[view.lane()]->Find(id); },
      options.api.limits.election_timeout);
  for (EtcdFrontEnd* const each : shared->all) each->host_.AddObserver(each);
  return first;
}

EtcdFrontEnd::EtcdFrontEnd(std::shared_ptr<Shared> shared, member::HostView& host,
                           http::Server& http)
    : shared_(std::move(shared)),
      options_(shared_->options),
      host_(host),
      router_(host, http, apis_, options_.api.limits.request_timeout,
              shared_->all.empty() ? nullptr : &shared_->all.front()->router_) {
  shared_->all.push_back(this);
  if (host.lane() != env::kMainLoop || !options_.json_gateway) return;
  slices_ = std::make_shared<frontend::SliceQueue>(host.executor().loop());
  gateway_.emplace(http, slices_);
}

// The APIs end their calls, which needs the routers of all loops.
EtcdFrontEnd::~EtcdFrontEnd() {
  if (user_copies_ == nullptr) return;
  for (EtcdFrontEnd* const each : shared_->all) {
    each->host_.RemoveObserver(each);
    if (each->slices_ != nullptr) each->slices_->Close();
    each->apis_.clear();
  }
}

EtcdFrontEnd& EtcdFrontEnd::On(env::Lane loop) const { return *shared_->all[loop]; }

const std::shared_ptr<etcd::Budgets>& EtcdFrontEnd::budgets() const { return shared_->budgets; }

etcd::StoreApi* EtcdFrontEnd::Find(GroupId group) {
  host_.executor().AssertCurrent();
  const auto found = apis_.find(group);
  return found == apis_.end() ? nullptr : &found->second;
}

std::unique_ptr<auth::Login> EtcdFrontEnd::LoginFor(member::StoreCopy& group) const {
  return shared_->logins->For(group.directory(), RealmOf(group), group.env().executor);
}

void EtcdFrontEnd::ExtendFirst(std::function<void(etcd::StoreApi&)> extend) {
  shared_->extensions_of_first.emplace_back(std::move(extend))(*On(host_.first().lane()).first());
}

void EtcdFrontEnd::ExtendAll(std::function<void(etcd::StoreApi&)> extend) {
  for (EtcdFrontEnd* const each : shared_->all) {
    for (auto& [id, api] : each->apis_) {
      if (!api.fronted()) extend(api);
    }
  }
  shared_->extensions.push_back(std::move(extend));
}

void EtcdFrontEnd::AddFrontedKind(const std::string& kind, FrontedKind fronted) {
  fronted_[kind] = std::move(fronted);
  router_.AddFrontedKind(kind);
  for (member::StoreCopy* const group : host_.OpenGroups()) {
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
void EtcdFrontEnd::SetQuota(etcd::StoreApi& api) const {
  const member::StoreDefaults::Quota quota = LimitOf(api.group().id());
  api.services().quota().SetLimit(api.group().record().is_shard() ? -1 : quota.bytes,
                                  quota.may_be_old);
}

void EtcdFrontEnd::AddMetrics(frontend::MetricsText* page) const {
  AddStoreMetrics(host_, std::bind_front(&EtcdFrontEnd::QuotaOf, this), page);
}

bool EtcdFrontEnd::CatchesUp(GroupId group) const {
  host_.executor().AssertCurrent();
  const auto found = apis_.find(group);
  return found != apis_.end() && !found->second.caught_up();
}

etcd::StoreApi::Surroundings EtcdFrontEnd::SurroundingsOf(member::KeyStoreCopy& group) {
  const GroupId id = group.id();
  etcd::StoreApi::Surroundings around{
      .host = host_,
      .sites = router_.sites(),
      .self = options_.self,
      .budgets = budgets(),
      .options = options_.api,
      .monitored = {.speaks = options_.speaks,
                    .damage = [this, &group] { return DamageOf(host_, group); }}};
  around.backup_sent = [this, id] { options_.backup_sent(id); };
  around.options.limits.quota_backend_bytes = QuotaOf(id);
  if (id != kFirstGroup) {
    around.options.front_page = {};
    around.copies = [this, &group] { return CopiesOf(group); };
    around.leaving = [this, id] { router_.OnLeaving(id); };
    around.may_begin = [this, &group] { return router_.MayBegin(group); };
    if (const auto fronted = fronted_.find(group.kind()); fronted != fronted_.end()) {
      around.elsewhere = fronted->second.elsewhere(group);
      around.elsewhere.server = &http();
    }
    return around;
  }
  around.await_user_copies = std::bind_front(&users::UserCopies::Await, user_copies_.get());
  around.monitored.wal = [this] { return host_.log_stats(); };
  around.monitored.peers = [this] { return host_.peer_stats(); };
  around.monitored.syncs = [this] { return host_.log_syncs(); };
  around.monitored.more = options_.more_metrics;
  around.replica_changed = [this] { replica_observers_.Notify(); };
  return around;
}

// Clients that follow this list must never be sent to the addresses of the default store.
std::vector<membership::Member> EtcdFrontEnd::CopiesOf(member::KeyStoreCopy& group) const {
  std::vector<membership::Member> members = group.cluster().Members();
  for (membership::Member& member : members) {
    member.client_urls.clear();
    if (options_.client_urls) member.client_urls = options_.client_urls(member.id, group.record());
  }
  return members;
}

void EtcdFrontEnd::OnOpened(member::StoreCopy& copy) {
  if (!placement::HasEtcdApi(copy.kind()) && !fronted_.contains(copy.kind())) return;
  member::KeyStoreCopy& group = member::KeyStoreCopy::Of(copy);
  etcd::StoreApi& api =
      apis_.try_emplace(group.id(), group, LoginFor(group), SurroundingsOf(group)).first->second;
  SetQuota(api);
  ObserveCallsOf(api, meter());
  if (api.fronted()) return fronted_.at(group.kind()).extend(api);
  for (const auto& extend : shared_->extensions) extend(api);
  if (group.id() != kFirstGroup) return;
  for (const auto& extend : shared_->extensions_of_first) extend(api);
}

void EtcdFrontEnd::OnClosing(member::StoreCopy& copy) {
  const auto found = apis_.find(copy.id());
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

bool EtcdFrontEnd::HasOpenCalls(member::StoreCopy& copy) {
  const auto found = apis_.find(copy.id());
  if (found == apis_.end()) return false;
  found->second.Review();
  return found->second.HandOver();
}

void EtcdFrontEnd::ServeEndpoints(http::Server& server) {
  server.HandleHttp("/", [this](const http::HttpRequest& request, http::HttpCall call) {
    const bool page = request.path == "/" || request.path.starts_with("/status");
    if (page && request.method != "OPTIONS")
      return call.Reply(404, "text/plain; charset=utf-8", "not found\n");
    On(env::kMainLoop).http().ServeHttp(request, call);
  });
}

void EtcdFrontEnd::Stop(env::Time deadline, env::Task done) {
  stopping_.emplace(StopAll(deadline)).Start(std::move(done));
}

env::Routine<> EtcdFrontEnd::StopAll(env::Time deadline) {
  constexpr env::Duration kPollInterval = env::milliseconds(5);
  env::Executor& executor = host_.executor();
  for (EtcdFrontEnd* const each : shared_->all)
    env::Dispatch(executor, each->host_.executor(), [each] { each->Retire(); });
  for (bool busy = true; busy;) {
    co_await env::Sleep(executor, kPollInterval);  // also at first: the caller may be a handler
    const env::Future<bool> asked = OnAllLoops(deadline, &EtcdFrontEnd::HandOver);
    const bool awaited = co_await asked;
    busy = awaited && executor.Now() < deadline;
  }
  const env::Future<bool> ended =
      OnAllLoops(executor.Now() + kOtherLoopsTimeout, &EtcdFrontEnd::EndStreams);
  co_await ended;
}

env::Future<bool> EtcdFrontEnd::OnAllLoops(env::Time deadline, bool (EtcdFrontEnd::*step)()) {
  env::Future<bool> any;
  host_.AskAll<bool>(
      deadline, [this, step](member::HostView& view) { return (On(view.lane()).*step)(); },
      [set = any.Setter()](const std::vector<std::optional<bool>>& answers) {
        set(std::ranges::count(answers, std::optional(true)) > 0);
      });
  return any;
}

void EtcdFrontEnd::Retire() {
  for (auto& [id, api] : apis_) api.Retire();
}

bool EtcdFrontEnd::HandOver() {
  for (auto& [id, api] : apis_) api.HandOver();
  return router_.busy();
}

bool EtcdFrontEnd::EndStreams() {
  for (auto& [id, api] : apis_) api.services().EndStreams();
  for (const auto& [kind, fronted] : fronted_) fronted.end_streams();
  router_.EndStreams(etcd::EtcdError(Reason::kStopped));
  return false;
}

}  // namespace cairn::router
