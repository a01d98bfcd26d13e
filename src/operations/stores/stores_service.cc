#include "src/operations/stores/stores_service.h"

#include <algorithm>
#include <set>
#include <utility>
#include <vector>

#include "proto/cairn/stores.pb.h"
#include "src/base/invalid.h"
#include "src/base/log.h"
#include "src/base/text.h"
#include "src/cluster/apply/skip.h"
#include "src/env/routine.h"
#include "src/objects/node/removal.h"
#include "src/objects/node/store_kind.h"
#include "src/operations/members/protocol.h"
#include "src/operations/offline/skipping.h"
#include "src/operations/stores/balancer.h"
#include "src/operations/stores/refusals.h"
#include "src/services/etcd/restore/seeder.h"
#include "src/services/frontend/call_table.h"
#include "src/services/frontend/store_calls.h"
#include "src/services/sharding/order/sequencer.h"

namespace cairn::stores {
namespace {

using cairnpb::StoreRequest;
using etcd::restore::Seeder;
using placement::StoreRecord;
using ListCall = frontend::Incoming<frontend::kListStoresCall>;
using ChangeCall = frontend::TypedCall<StoreRequest, cairnpb::StoreChanged>;
using Change = env::Routine<Result<cairnpb::StoreChanged>>;
using RecordFuture = env::Future<Result<StoreRecord>>;

// A list matters most when there is no leader to ask.
constexpr env::Duration kListTimeout = env::seconds(2);
constexpr env::Duration kReadinessPoll = env::milliseconds(50);
constexpr env::Duration kHashTimeout = env::seconds(120);
// Members tell of their copies once a second.
constexpr env::Duration kLatestFigures = env::seconds(2);

class Service final : public StoresService {
 public:
  Service(member::Host& host, router::EtcdFrontEnd& etcd, frontend::CallTable& calls,
          status::StatusService& status, const Options& options)
      : executor_(host.executor()),
        host_(host),
        etcd_(etcd),
        calls_(calls),
        status_(status),
        options_(options),
        seeder_(host.env(), options.groups_folder, options.files),
        balancer_(host, status) {
    calls.Add(frontend::kListStoresCall, this, &Service::List);
    calls.Add(frontend::kCreateStoreCall, this, &Service::Create);
    calls.Add(frontend::kCreateClosedCall, this, &Service::CreateClosed);
    calls.Add(frontend::kCreateVolumeCall, this, &Service::CreateVolume);
    calls.Add(frontend::kCreateShardedCall, this, &Service::CreateSharded);
    calls.Add(frontend::kRemoveStoreCall, this, &Service::Remove);
    calls.Add(frontend::kMoveStoreCall, this, &Service::Move);
    calls.Add(frontend::kSetQuotaCall, this, &Service::SetQuota);
    calls.Add(frontend::kSetBalancedCall, this, &Service::SetBalanced);
    calls.Add(frontend::kSetPortCall, this, &Service::SetPort);
    calls.Add(frontend::kFillStoreCall, this, &Service::Fill);
    calls.Add(frontend::kCheckFillCall, this, &Service::CheckFill);
    calls.Add(frontend::kShardStoreCall, this, &Service::Shard);
    calls.Add(frontend::kUploadCall, this, &Service::Upload);
  }

 private:
  env::Routine<Result<cairnpb::StoreList>> List(const ListCall& call) {
    const env::Future<Status> map;
    host_.admin().Refresh(std::min(call.deadline, executor_.Now() + kListTimeout), map.Setter());
    const Status fresh = co_await map;
    const env::Future<> figures;
    status_.Refresh(figures.Setter());
    co_await figures;

    const std::string& name = call.request.name();
    cairnpb::Report report = status_.CurrentReport();
    cairnpb::StoreList list;
    list.set_outdated(!fresh.ok());
    for (cairnpb::Store& store : *report.mutable_stores()) {
      for (const cairnpb::Store& shard : store.shards()) {
        if (shard.name() == name) *list.add_stores() = shard;
      }
      if (name.empty() || store.name() == name) list.add_stores()->Swap(&store);
    }
    if (!name.empty() && list.stores().empty())
      co_return fresh.ok() ? etcd::NoSuchStore(name) : fresh;
    std::sort(list.mutable_stores()->pointer_begin(), list.mutable_stores()->pointer_end(),
              [](const auto* a, const auto* b) { return a->name() < b->name(); });
    co_return list;
  }

  // Near its deadline, a call stops waiting, so that its next step can still say what is wrong.
  bool MayWait(const ChangeCall& call) const {
    return !call.cancelled() && executor_.Now() + env::seconds(1) < call.deadline;
  }

  // A founder that comes late needs a moment before it can get a replica.
  env::Routine<> AwaitLateFounders(const ChangeCall& call) {
    const auto is_late = [this](const membership::Member& member) {
      return host_.group().versions().IsPresumed(member.id) &&
             (member.id == host_.self() || host_.Reaches(member.id));
    };
    while (MayWait(call) && std::ranges::any_of(host_.cluster().members, is_late)) {
      co_await env::Sleep(executor_, kReadinessPoll);
    }
  }

  Change Create(const ChangeCall& call) { return CreateOfKind(placement::kEtcdKind, call); }

  Change CreateVolume(const ChangeCall& call) { return CreateOfKind(placement::kVolumeKind, call); }

  Change CreateSharded(const ChangeCall& call) {
    return CreateOfKind(placement::kShardedKind, call);
  }

  Change CreateClosed(const ChangeCall& call) {
    if (call.request.root_password().empty())
      co_return DropUpload(call, Invalid("a closed store needs a password for its root"));
    co_return co_await Create(call);
  }

  Change CreateOfKind(std::string_view kind, const ChangeCall& call) {
    const StoreRequest& request = call.request;
    co_await AwaitLateFounders(call);
    if (call.cancelled()) co_return DropUpload(call, ClientHasLeft());
    const Result<member::Where> where = WhereOf(request);
    if (!where.ok()) co_return DropUpload(call, where.status());
    if (Status s = CheckPort(request); !s.ok()) co_return DropUpload(call, s);
    member::NewStore store{.name = request.name(),
                           .kind = std::string(kind),
                           .where = *where,
                           .quota_bytes = request.quota_bytes()};
    if (request.upload() != 0 || !request.root_password().empty()) {
      co_return co_await CreateFromSeed(store, call);
    }
    if (kind == placement::kShardedKind) {
      if (Status s = CutIntoShards(request, &store); !s.ok()) co_return s;
    }
    const RecordFuture creation;
    host_.admin().Create(std::move(store), call.deadline, creation.Setter());
    const Result<StoreRecord> made = co_await creation;
    co_return AnswerToCreate(made, /*users=*/false);
  }

  Status DropUpload(const ChangeCall& call, Status why) {
    seeder_.Drop(call.request.upload());
    return why;
  }

  static Status CutIntoShards(const StoreRequest& request, member::NewStore* store) {
    const std::set<std::string> keys(request.keys().begin(), request.keys().end());
    if (!keys.empty() && *keys.begin() <= std::string(1, '\0'))
      return Invalid("the first shard always begins at the lowest key; give a higher one");
    store->origin = sharding::OriginOf(std::vector(keys.begin(), keys.end()));
    store->shards = static_cast<uint32_t>(keys.size() + 1);
    return OkStatus();
  }

  // In a closed cluster, its users guard each new store anyway.
  std::optional<std::string> ClusterRootHash() {
    const auth::Directory& users = host_.group().directory();
    const auth::User* root = users.FindUser(auth::kRoot);
    if (users.enabled() && users.closed()) return std::nullopt;
    return root != nullptr ? root->password_hash : "";
  }

  // The default store does this, and drops the work unanswered if it closes.
  env::Routine<Result<std::string>> HashPassword(const std::string& password) {
    const Status away(StatusCode::kUnavailable,
                      "this member could not hash the password; try again");
    if (etcd_.first() == nullptr) co_return away;
    const env::Future<Result<std::string>> hash;
    executor_.Schedule(executor_.Now() + kHashTimeout, [set = hash.Setter(), away] { set(away); });
    etcd_.first()->login().HashPassword(password, hash.Setter());
    co_return co_await hash;
  }

  env::Routine<Result<Seeder::Seed>> BuildSeed(const member::NewStore& store,
                                               const ChangeCall& call) {
    const StoreRequest& request = call.request;
    const bool sharded = store.kind == placement::kShardedKind;
    Seeder::Options options{!request.skip_hash_check(),
                            store.kind == placement::kVolumeKind ? 0 : request.bump_revision(),
                            {},
                            sharded ? std::string(placement::kEtcdKind) : store.kind,
                            sharded,
                            ClusterRootHash()};
    // A frozen etcd has handed out no later revision, so a store that it fills skips none.
    options.skips = request.upload() != 0 && options.bump_revision == 0 &&
                    store.replaces == GroupId() && offline::HasTokens(store.kind) &&
                    host_.group().versions().Allows(apply::kSkips);
    // Root is part of the store's first state, so no crash and no race leaves the store open.
    if (!request.root_password().empty()) {
      const Result<std::string> hash = co_await HashPassword(request.root_password());
      if (!hash.ok()) co_return DropUpload(call, hash.status());
      options.root_hash = *hash;
    }
    while (request.upload() == 0 && seeder_.busy() && MayWait(call)) {
      co_await env::Sleep(executor_, kReadinessPoll);
    }
    if (call.cancelled()) co_return DropUpload(call, ClientHasLeft());
    const env::Future<Result<Seeder::Seed>> seed;
    seeder_.Build(request.upload(), options, seed.Setter());
    co_return co_await seed;
  }

  // A sharded store gets one shard, which has all the keys.
  Change CreateFromSeed(member::NewStore& store, const ChangeCall& call) {
    const Result<Seeder::Seed> seed = co_await BuildSeed(store, call);
    if (!seed.ok()) co_return seed.status();
    const bool in_vain = seed->users && !host_.group().directory().enabled();
    if (call.cancelled() || in_vain) {
      seeder_.Remove(seed->root);
      seeder_.Remove(seed->number);
      co_return in_vain ? etcd::OwnUsersNeedTheClusters() : ClientHasLeft();
    }
    store.seed = seed->root != 0 ? seed->root : seed->number;
    const Result<StoreRecord> root = co_await Plant(store);
    if (seed->root == 0) co_return AnswerToCreate(root, seed->users);
    if (!root.ok()) {
      seeder_.Remove(seed->number);
      const Status why = root.status();
      co_return why.outcome_unknown() || why.code() == StatusCode::kAborted ? HalfMade(why) : why;
    }
    const member::NewStore shard{.name = placement::ShardName(root->name, 1),
                                 .kind = std::string(placement::kShardKind),
                                 .where = store.where,
                                 .seed = seed->number,
                                 .owner = root->group};
    const Result<StoreRecord> planted = co_await Plant(shard);
    if (!planted.ok()) co_return HalfMade(planted.status());
    co_return AnswerToCreate(root, seed->users);
  }

  // The store of the request, if it may be filled.
  env::Routine<Result<StoreRecord>> FindFillable(const StoreRequest& request) {
    const env::Future<Status> map;
    host_.admin().Refresh(Deadline(), map.Setter());
    const Status fresh = co_await map;
    if (!fresh.ok()) co_return fresh;
    if (Status s = host_.group().versions().Check(placement::kPortsAndReseeding); !s.ok())
      co_return s;
    // A new store's leader may not have told of itself yet.
    for (const env::Time until = executor_.Now() + kLatestFigures;;) {
      const env::Future<> figures;
      status_.Refresh(figures.Setter());
      co_await figures;
      const cairnpb::Report report = status_.CurrentReport();
      if (report.has_site())
        co_return Status(StatusCode::kFailedPrecondition,
                         "the cluster takes no writes; see `cairn status`");
      const auto store = std::ranges::find(report.stores(), request.name(), &cairnpb::Store::name);
      if (store == report.stores().end()) co_return NothingToFill(request.name());
      if (store->has_leader() || executor_.Now() >= until) {
        if (Status s = CheckFillable(*store, request, UsersOfCluster()); !s.ok()) co_return s;
        co_return *host_.stores().Find(GroupId(store->id()));
      }
      co_await env::Sleep(executor_, kReadinessPoll);
    }
  }

  ClusterUsers UsersOfCluster() {
    const auth::Directory& users = host_.group().directory();
    if (!users.enabled()) return ClusterUsers::kOff;
    return users.closed() ? ClusterUsers::kClosed : ClusterUsers::kHalfOpen;
  }

  Change CheckFill(const ChangeCall& call) {
    const Result<StoreRecord> store = co_await FindFillable(call.request);
    if (!store.ok()) co_return store.status();
    co_return cairnpb::StoreChanged();
  }

  Change Fill(const ChangeCall& call) {
    if (call.request.upload() == 0) co_return Invalid("a snapshot must be uploaded first");
    const Result<StoreRecord> empty = co_await FindFillable(call.request);
    if (!empty.ok()) co_return DropUpload(call, empty.status());
    member::NewStore store{.name = empty->name, .replaces = empty->group};
    store.where.copies = empty->copies;
    if (empty->copies == empty->wanted.members.size()) store.where.members = empty->wanted.members;
    const Result<Seeder::Seed> seed = co_await BuildSeed(store, call);
    if (!seed.ok()) co_return seed.status();

    StoreRequest request = call.request;
    request.set_own_users(seed->users);
    const Result<StoreRecord> still = co_await FindFillable(request);
    Status sealed = call.cancelled() ? ClientHasLeft() : still.status();
    if (sealed.ok()) sealed = co_await Seal(store.name);
    if (!sealed.ok()) {
      seeder_.Remove(seed->number);
      co_return sealed;
    }
    store.seed = seed->number;
    const Result<StoreRecord> filled = co_await Plant(store);
    co_return AnswerToCreate(filled, seed->users, "a store is filled from etcd");
  }

  // The figures are a moment old, and the old group takes writes until each of its members has heard of
  // the new one. A failure leaves the seal, because this or another Fill may still rely on it.
  env::Routine<Status> Seal(const std::string& name) {
    const members::Request request{members::Verb::kSeal, {}, name};
    const env::Future<Result<members::Answer>> asked =
        calls_.Ask(members::kChangeCall, request, Deadline());
    const Result<members::Answer> answer = co_await asked;
    co_return answer.ok() ? answer->refusal : answer.status();
  }

  // The group begins on this member alone, and then moves to its place.
  env::Routine<Result<StoreRecord>> Plant(const member::NewStore& store) {
    const RecordFuture creation;
    host_.admin().Create(store, Deadline(), creation.Setter());
    const Result<StoreRecord> made = co_await creation;
    if (!made.ok()) {
      if (!made.status().outcome_unknown()) seeder_.Remove(store.seed);
      co_return made;
    }
    const RecordFuture move;
    host_.admin().Move(made->name, store.where, Deadline(), move.Setter());
    const Result<StoreRecord> moved = co_await move;
    if (moved.ok()) co_return moved;
    co_return Status(StatusCode::kAborted,
                     "the store is created, but may not be on the members that you asked for; run "
                     "`cairn store move`: " +
                         moved.status().message());
  }

  Change Remove(const ChangeCall& call) {
    if (Status s = CheckWholeStore(call); !s.ok()) co_return s;
    if (call.request.name() == objects::kStoreName) {
      const env::Future<Status> check;
      objects::CheckRemovable(host_, std::min(call.deadline, executor_.Now() + kListTimeout),
                              check.Setter());
      const Status allowed = co_await check;
      if (!allowed.ok()) co_return Refusal(allowed);
    }
    const RecordFuture removal;
    host_.admin().Remove(call.request.name(), call.deadline, removal.Setter());
    const Result<StoreRecord> store = co_await removal;
    co_return AnswerTo(store, "a store is removed");
  }

  Change Move(const ChangeCall& call) {
    const Result<member::Where> where = WhereOf(call.request);
    if (!where.ok()) co_return where.status();
    const RecordFuture move;
    host_.admin().Move(call.request.name(), *where, call.deadline, move.Setter());
    const Result<StoreRecord> store = co_await move;
    if (!store.ok()) co_return Refusal(store.status());
    // One by one. Shards may come and go meanwhile.
    for (GroupId last;;) {
      const StoreRecord* shard = NextShard(store->group, last);
      if (shard == nullptr) break;
      last = shard->group;
      const RecordFuture shard_move;
      host_.admin().Move(shard->name, *where, Deadline(), shard_move.Setter());
      const Result<StoreRecord> moved = co_await shard_move;
      if (!moved.ok() && moved.status().code() != StatusCode::kNotFound)
        co_return Refusal(moved.status());
    }
    co_return AnswerTo(store, "a store begins to move");
  }

  const StoreRecord* NextShard(GroupId root, GroupId after) {
    for (const auto& [group, shard] : host_.stores().all()) {
      if (shard.owner == root && group > after) return &shard;
    }
    return nullptr;
  }

  Change Shard(const ChangeCall& call) {
    if (Status s = CheckWholeStore(call); !s.ok()) co_return s;
    const RecordFuture change;
    host_.admin().MakeSharded(call.request.name(), call.deadline, change.Setter());
    const Result<StoreRecord> store = co_await change;
    co_return AnswerTo(store, "a store becomes sharded");
  }

  Change SetBalanced(const ChangeCall& call) {
    if (Status s = CheckWholeStore(call); !s.ok()) co_return s;
    const bool on = call.request.balanced();
    const RecordFuture change;
    host_.admin().SetBalanced(call.request.name(), on, call.deadline, change.Setter());
    const Result<StoreRecord> store = co_await change;
    co_return AnswerTo(store,
                       on ? "a store is balanced from now on" : "a store is no longer balanced");
  }

  Change SetQuota(const ChangeCall& call) {
    if (Status s = CheckWholeStore(call); !s.ok()) co_return s;
    const RecordFuture change;
    host_.admin().SetQuota(call.request.name(), call.request.quota_bytes(), call.deadline,
                           change.Setter());
    const Result<StoreRecord> store = co_await change;
    co_return AnswerTo(store, "a store has a new quota");
  }

  Status CheckPort(const StoreRequest& request) {
    if (request.port() == 0) return OkStatus();
    if (Status s = CheckNotOwnPort(request.port(), host_.cluster().members); !s.ok()) return s;
    if (Status s = host_.group().versions().Check(placement::kPortsAndReseeding); !s.ok()) return s;
    return host_.stores().CheckPortIsFree(static_cast<uint16_t>(request.port()), request.name());
  }

  Change SetPort(const ChangeCall& call) {
    if (Status s = CheckWholeStore(call); !s.ok()) co_return s;
    const uint32_t port = call.request.port();
    if (Status s = CheckNotOwnPort(port, host_.cluster().members); !s.ok()) co_return s;
    const RecordFuture change;
    host_.admin().SetPort(call.request.name(), static_cast<uint16_t>(port), call.deadline,
                          change.Setter());
    const Result<StoreRecord> store = co_await change;
    co_return AnswerTo(store, port != 0 ? "a store has a new port" : "a store has no port");
  }

  void Upload(const frontend::Incoming<frontend::kUploadCall>& call) {
    const cairnpb::UploadRequest& piece = call.request;
    seeder_.Write(piece.upload(), piece.offset(), piece.data(), [call](const Status& status) {
      status.ok() ? call.Answer(cairnpb::UploadResponse()) : call.Fail(status);
    });
  }

  Result<member::Where> WhereOf(const StoreRequest& request) {
    member::Where where;
    if (request.has_copies()) where.copies = request.copies();
    const std::vector<membership::Member> members = host_.group().cluster().Members();
    for (const std::string& name : request.members()) {
      const auto is_meant = [&](const membership::Member& m) {
        return m.name == name || log::Hex(m.id.value) == name;
      };
      const auto count = std::ranges::count_if(members, is_meant);
      if (count == 0) return Invalid("there is no member " + Quoted(name) + "; see `cairn status`");
      if (count > 1)
        return Invalid("several members are called " + Quoted(name) + "; give the id of one");
      where.members.push_back(std::ranges::find_if(members, is_meant)->id);
    }
    return where;
  }

  // No name of a store has a dot.
  static Status CheckWholeStore(const ChangeCall& call) {
    if (call.request.name().find('.') == std::string::npos) return OkStatus();
    return Invalid("this is for a whole store, not for a shard");
  }

  static Status ClientHasLeft() { return {StatusCode::kCancelled, "the client has left"}; }

  static Status NothingToFill(const std::string& name) {
    return {StatusCode::kNotFound,
            "there is no store " + Quoted(name) +
                "; make it first, with `cairn store create NAME --port=2401`"};
  }

  static Status HalfMade(const Status& why) {
    return {StatusCode::kAborted,
            "the store may lack its shard; remove it, and create it again: " + why.message()};
  }

  static Status Refusal(const Status& why) {
    if (!why.outcome_unknown()) return why;
    return {why.code(), why.message() + "; it may still be done, see `cairn store ls`"};
  }

  Result<cairnpb::StoreChanged> AnswerToCreate(const Result<StoreRecord>& store, bool users,
                                               const char* event = "a store is created") {
    Result<cairnpb::StoreChanged> answer = AnswerTo(store, event);
    if (!answer.ok()) return answer;
    answer->set_open(!users && UsersOfCluster() == ClusterUsers::kHalfOpen);
    return answer;
  }

  // `event` is for the log.
  Result<cairnpb::StoreChanged> AnswerTo(const Result<StoreRecord>& store, const char* event) {
    if (!store.ok()) return Refusal(store.status());
    log::Info(event, {{"store", store->name}, {"group", store->group.value}});
    cairnpb::StoreChanged answer;
    std::set<NodeId> members(store->wanted.members.begin(), store->wanted.members.end());
    for (const auto& [group, shard] : host_.stores().all()) {
      if (shard.owner == store->group)
        members.insert(shard.wanted.members.begin(), shard.wanted.members.end());
    }
    for (const NodeId id : members) {
      const auto member = host_.group().cluster().Find(id);
      answer.add_members(member && !member->name.empty() ? member->name : log::Hex(id.value));
    }
    return answer;
  }

  env::Time Deadline() const { return executor_.NowExact() + options_.request_timeout; }

  env::Executor& executor_;
  member::Host& host_;
  router::EtcdFrontEnd& etcd_;
  const frontend::CallTable& calls_;
  status::StatusService& status_;
  const Options options_;
  Seeder seeder_;
  Balancer balancer_;
};

}  // namespace

std::unique_ptr<StoresService> StoresService::Make(member::Host& host, router::EtcdFrontEnd& etcd,
                                                   frontend::CallTable& calls,
                                                   status::StatusService& status,
                                                   const Options& options) {
  return std::make_unique<Service>(host, etcd, calls, status, options);
}

}  // namespace cairn::stores
