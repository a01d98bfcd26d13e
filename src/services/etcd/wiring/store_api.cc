#include "src/services/etcd/wiring/store_api.h"

#include <utility>
#include <vector>

#include "src/base/text.h"
#include "src/services/etcd/wiring/store_kind.h"

namespace cairn::etcd {
namespace {

std::string OtherStores(const member::HostView& host, GroupId own) {
  constexpr size_t kMostNames = 20;
  std::vector<std::string> names;
  if (own != kFirstGroup) names.emplace_back(placement::kDefaultStore);
  for (const auto& [group, store] : host.stores().all()) {
    if (group == own || store.is_shard()) continue;
    if (names.size() == kMostNames) return Join(names, ", ") + " and more";
    names.push_back(store.name);
  }
  return Join(names, ", ");
}

backup::Source BackupSourceOf(const member::HostView& host, member::KeyStoreCopy& group,
                              std::function<void()> sent) {
  backup::Source source{.files = &group.env().files,
                        .folder = group.ScratchFolder("backup"),
                        .check_store = [&group] { group.CheckStore(); },
                        .sent = std::move(sent),
                        .left_out = [&host, &group] { return OtherStores(host, group.id()); },
                        .gather = &group.gather()};
  if (group.damage().ok()) source.open = group.files_kind().open_to_read;
  // etcd's file has no place for the kind, so nothing could make such a store of it again.
  if (group.kind() != placement::kEtcdKind && group.kind() != placement::kShardedKind) {
    source.open = [](env::FileSystem&, const std::string&) {
      return Status(StatusCode::kFailedPrecondition,
                    "cairn: only `cairn backup` can save this kind of store");
    };
  }
  return source;
}

}  // namespace

Status NoSuchStore(std::string_view name) {
  return {StatusCode::kNotFound,
          "cairn: there is no store " + Quoted(name) + "; see `cairn store ls`"};
}

StoreApi::StoreApi(member::KeyStoreCopy& group, std::unique_ptr<auth::Login> login,
                   Surroundings around)
    : host_(around.host),
      group_(group),
      login_(std::move(login)),
      replica_changed_(std::move(around.replica_changed)),
      leaving_(std::move(around.leaving)),
      may_begin_(std::move(around.may_begin)),
      election_timeout_(around.options.limits.election_timeout),
      fronted_(around.elsewhere.server != nullptr),
      site_(around.sites, named() ? group.name() : ""),
      api_(PartsOf(around), around.options, around.monitored),
      settle_(group.env().executor, [this] { Settle(); }) {
  group.replica_observers().Add(this, [this] { OnReplicaChanged(); });
  mvcc::StoreObservers& store = group.store().observers();
  store.flush.Add(this, [this](const Status& flushed) {
    if (flushed.ok()) api_.OnFlush();
  });
  store.removal.Add(this, [this] { api_.OnRemoval(); });
  Review();
}

StoreApi::~StoreApi() {
  site_.SetObserver(nullptr);
  site_.SetGate({});
  site_.Close(EtcdError(Reason::kStopped));
  group_.replica_observers().Remove(this);
  group_.store().observers().flush.Remove(this);
  group_.store().observers().removal.Remove(this);
}

Parts StoreApi::PartsOf(const Surroundings& around) {
  return {
      .executor = group_.env().executor,
      .replica = group_.replica(),
      .store = group_.store(),
      .watch_hub = group_.watch_hub(),
      .cluster = group_.cluster(),
      .alarms = group_.alarms(),
      .directory = group_.directory(),
      .versions = group_.versions(),
      .lessor = group_.lessor(),
      .keeper = group_.keeper(),
      .machine = MachineOf(group_),
      .applier = group_.applier(),
      .login = *login_,
      .server = site_,
      .self = around.self,
      .backup = BackupSourceOf(host_, group_, around.backup_sent),
      .read_failed = [this](const Status& why) { group_.OnReadFailed(why); },
      .budgets = around.budgets,
      .store_name = named() ? group_.name() : "",
      .copies = around.copies,
      .expects_leader = [this] { return named() && leader_due_ > group_.env().executor.Now(); },
      .elsewhere = around.elsewhere,
      .await_user_copies = around.await_user_copies,
      .cluster_is_open =
          [this, asks = !around.options.users_in_open_cluster] {
            return asks && !host_.users().enabled();
          },
  };
}

void StoreApi::OnReplicaChanged() {
  Review();
  // The services of a stopped replica end their streams. Those of a named store may go on elsewhere.
  if (serves_) api_.OnReplicaChanged();
  replica_changed_();
}

void StoreApi::Review() {
  const replica::Replica& replica = group_.replica();
  const bool served = serves_;
  const bool able =
      !retired_ && !barred_ && !superseded() && group_.serves() && replica.health().ok();
  serves_ = !named() || (able && (served || may_begin_()));
  if (replica.leader() != kNobody) {
    had_leader_ = true;
    leader_due_ = env::Time::Never();
  } else if (leader_due_ == env::Time::Never()) {
    leader_due_ = group_.env().executor.Now() + election_timeout_;
  }
  // Until the first leader is known, calls go to the forwarder, so that the others open the group first.
  site_.SetServing(serves_ && !awaits_leader() && !fronted_);
  if (served && !serves_) leaving_();
  if (!serves_) settle_.Request();
}

void StoreApi::Settle() {
  HandOver();
  api_.OnReplicaChanged();
}

void StoreApi::Retire() {
  retired_ = true;
  Review();
}

void StoreApi::SetBarred(bool on) {
  if (std::exchange(barred_, on) == on) return;
  Review();
  if (on) HandOver();
  site_.Close(on ? EtcdError(Reason::kStopped) : OkStatus());  // Ok opens it again
  Review();
}

bool StoreApi::superseded() const {
  const placement::StoreRecord* const store = host_.stores().Find(group_.id());
  return named() && (store == nullptr || store->is_shard());
}

bool StoreApi::removed() const {
  if (!superseded()) return false;
  const placement::StoreRecord* const store = host_.stores().Find(name_);
  return store == nullptr || store->began_in() != group_.id();
}

bool StoreApi::HandOver() {
  // Its calls must not go on in a new store of the same name.
  if (removed()) site_.Close(NoSuchStore(name_));
  return !serves_ && (site_.HandOver() > 0 || api_.has_claims());
}

}  // namespace cairn::etcd
