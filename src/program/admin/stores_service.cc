#include "src/program/admin/stores_service.h"

#include <algorithm>
#include <functional>
#include <set>
#include <utility>
#include <vector>

#include "proto/cairn/stores.pb.h"
#include "src/base/invalid.h"
#include "src/base/lifetime.h"
#include "src/base/log.h"
#include "src/base/text.h"
#include "src/objects/node/removal.h"
#include "src/objects/node/store_kind.h"
#include "src/program/admin/balancer.h"
#include "src/services/etcd/restore/seeder.h"
#include "src/services/frontend/call_table.h"
#include "src/services/frontend/store_calls.h"
#include "src/services/sharding/order/sequencer.h"

namespace cairn::admin {
namespace {

using cairnpb::StoreRequest;
using etcd::restore::Seeder;
using placement::StoreRecord;
using ListCall = frontend::Incoming<frontend::kListStoresCall>;
using ChangeCall = frontend::TypedCall<StoreRequest, cairnpb::StoreChanged>;

// A list matters most when there is no leader to ask.
constexpr env::Duration kListTimeout = env::seconds(2);

class Service final : public StoresService {
 public:
  Service(member::Host& host, router::EtcdFrontEnd& etcd, frontend::CallTable& calls,
          StatusService& status, const Options& options)
      : executor_(host.executor()),
        host_(host),
        etcd_(etcd),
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
    calls.Add(frontend::kShardStoreCall, this, &Service::Shard);
    calls.Add(frontend::kUploadCall, this, &Service::Upload);
  }

 private:
  void List(const ListCall& call) {
    host_.admin().Refresh(std::min(call.deadline, executor_.Now() + kListTimeout),
                          [this, call](const Status& fresh) {
                            status_.Refresh([this, call, fresh] { AnswerList(call, fresh); });
                          });
  }

  void AnswerList(const ListCall& call, const Status& fresh) {
    const std::string& name = call.request.name();
    cairnpb::Report report = status_.Look();
    cairnpb::StoreList list;
    list.set_outdated(!fresh.ok());
    for (cairnpb::Store& store : *report.mutable_stores()) {
      for (const cairnpb::Store& shard : store.shards()) {
        if (shard.name() == name) *list.add_stores() = shard;
      }
      if (name.empty() || store.name() == name) list.add_stores()->Swap(&store);
    }
    if (!name.empty() && list.stores().empty())
      return call.Fail(fresh.ok() ? etcd::NoSuchStore(name) : fresh);
    std::sort(list.mutable_stores()->pointer_begin(), list.mutable_stores()->pointer_end(),
              [](const auto* a, const auto* b) { return a->name() < b->name(); });
    call.Answer(list);
  }

  // Runs `again` in a moment, unless the deadline is near. Returns whether it will.
  bool Postpone(const ChangeCall& call, env::Task again) {
    constexpr env::Duration kLookAgain = env::milliseconds(50);
    if (executor_.Now() + env::seconds(1) >= call.deadline) return false;
    executor_.Schedule(executor_.Now() + kLookAgain, [call, then = std::move(again)]() mutable {
      if (!call.cancelled()) then();
    });
    return true;
  }

  void Create(const ChangeCall& call) { CreateOfKind(placement::kEtcdKind, call); }

  void CreateVolume(const ChangeCall& call) { CreateOfKind(placement::kVolumeKind, call); }

  void CreateSharded(const ChangeCall& call) { CreateOfKind(placement::kShardedKind, call); }

  void CreateOfKind(std::string_view kind, const ChangeCall& call) {
    const bool volume = kind == placement::kVolumeKind;
    const bool sharded = kind == placement::kShardedKind;
    // The members of a new cluster need a moment to agree on their version.
    if (!host_.group().versions().Allows(volume || sharded ? version::kObjects
                                                           : version::kManyGroups) &&
        Postpone(call, [=, this] { CreateOfKind(kind, call); })) {
      return;
    }
    const Result<member::Where> where = WhereOf(call.request);
    if (!where.ok()) {
      seeder_.Drop(call.request.upload());
      return call.Fail(where.status());
    }
    const member::NewStore store{.name = call.request.name(),
                                 .kind = std::string(kind),
                                 .where = *where,
                                 .quota_bytes = call.request.quota_bytes()};
    const uint64_t upload = call.request.upload();
    const Seeder::Options options{
        !call.request.skip_hash_check(),
        volume ? 0 : call.request.bump_revision(),
        {},
        std::string(sharded ? placement::kEtcdKind : kind),
        sharded,
        ClusterRootHash(),
        host_.group().directory().enabled() && host_.group().directory().closed()};
    if (call.request.root_password().empty()) {
      if (upload != 0) return BuildSeed(store, upload, options, call);
      if (sharded) return CreateWithShards(store, call);
      return host_.admin().Create(store, call.deadline, AnswerToCreate(call, /*users=*/false));
    }
    // Root is part of the store's first state, so no crash and no race leaves the store open.
    etcd_.first()->login().HashPassword(call.request.root_password(),
                                        [=, this](const Result<std::string>& hash) {
                                          if (!hash.ok()) {
                                            seeder_.Drop(upload);
                                            return call.Fail(hash.status());
                                          }
                                          Seeder::Options closed = options;
                                          closed.root_hash = *hash;
                                          BuildSeed(store, upload, closed, call);
                                        });
  }

  // In a closed cluster, its users guard each new store anyway.
  std::optional<std::string> ClusterRootHash() {
    const auth::Directory& users = host_.group().directory();
    const auth::User* root = users.FindUser(auth::kRoot);
    if (!users.enabled() || users.closed() || root == nullptr) return std::nullopt;
    return root->password_hash;
  }

  void CreateWithShards(member::NewStore store, const ChangeCall& call) {
    const std::set<std::string> keys(call.request.keys().begin(), call.request.keys().end());
    if (!keys.empty() && *keys.begin() <= std::string(1, '\0'))
      return call.Fail(
          Invalid("the first shard always begins at the lowest key; give a higher one"));
    store.origin = sharding::OriginOf(std::vector(keys.begin(), keys.end()));
    store.shards = static_cast<uint32_t>(keys.size() + 1);
    host_.admin().Create(std::move(store), call.deadline, AnswerToCreate(call, /*users=*/false));
  }

  void CreateClosed(const ChangeCall& call) {
    if (!call.request.root_password().empty()) return Create(call);
    seeder_.Drop(call.request.upload());
    call.Fail(Invalid("a closed store needs a password for its root"));
  }

  void BuildSeed(const member::NewStore& store, uint64_t upload, const Seeder::Options& options,
                 const ChangeCall& call) {
    const auto again = [=, this] { BuildSeed(store, upload, options, call); };
    if (upload == 0 && seeder_.busy() && Postpone(call, again)) return;
    seeder_.Build(upload, options, [this, store, call](const Result<Seeder::Seed>& seed) {
      if (!seed.ok()) return call.Fail(seed.status());
      CreateFromSeed(store, *seed, call);
    });
  }

  // A sharded store gets one shard, which has all the keys.
  void CreateFromSeed(member::NewStore store, Seeder::Seed seed, const ChangeCall& call) {
    store.seed = seed.root != 0 ? seed.root : seed.number;
    if (call.cancelled()) {
      seeder_.Remove(seed.root);
      return seeder_.Remove(seed.number);
    }
    Plant(store, [=, this](const Result<StoreRecord>& root) {
      if (seed.root == 0) return AnswerToCreate(call, seed.users)(root);
      const auto half_made = [](const Status& why) {
        return Status(
            StatusCode::kAborted,
            "the store may lack its shard; remove it, and create it again: " + why.message());
      };
      if (!root.ok()) {
        seeder_.Remove(seed.number);
        const Status why = root.status();
        return Refuse(call, why.outcome_unknown() || why.code() == StatusCode::kAborted
                                ? half_made(why)
                                : why);
      }
      Plant({.name = placement::ShardName(root->name, 1),
             .kind = std::string(placement::kShardKind),
             .where = store.where,
             .seed = seed.number,
             .owner = root->group},
            [=, this](const Result<StoreRecord>& shard) {
              if (shard.ok()) return AnswerToCreate(call, seed.users)(root);
              Refuse(call, half_made(shard.status()));
            });
    });
  }

  // The group begins on this member alone, and then moves to its place.
  void Plant(const member::NewStore& store,
             const std::function<void(const Result<StoreRecord>&)>& done) {
    host_.admin().Create(store, Deadline(), [=, this](const Result<StoreRecord>& made) {
      if (!made.ok()) {
        if (!made.status().outcome_unknown()) seeder_.Remove(store.seed);
        return done(made);
      }
      host_.admin().Move(made->name, store.where, Deadline(), [done](const auto& moved) {
        if (moved.ok()) return done(moved);
        done(Status(StatusCode::kAborted,
                    "the store is created, but may not be on the members that you asked for; run "
                    "`cairn store move`: " +
                        moved.status().message()));
      });
    });
  }

  // No name of a store has a dot.
  static bool RefusesShard(const ChangeCall& call) {
    if (call.request.name().find('.') == std::string::npos) return false;
    call.Fail(Invalid("this is for a whole store, not for a shard"));
    return true;
  }

  void Remove(const ChangeCall& call) {
    if (RefusesShard(call)) return;
    const auto remove = [=, this](const Status& allowed) {
      if (!allowed.ok()) return Refuse(call, allowed);
      host_.admin().Remove(call.request.name(), call.deadline,
                           AnswerTo(call, "a store is removed"));
    };
    if (call.request.name() != objects::kStoreName) return remove(OkStatus());
    objects::CheckRemovable(host_, std::min(call.deadline, executor_.Now() + kListTimeout),
                            lifetime_.Guard(remove));
  }

  void Move(const ChangeCall& call) {
    const Result<member::Where> where = WhereOf(call.request);
    if (!where.ok()) return call.Fail(where.status());
    host_.admin().Move(
        call.request.name(), *where, call.deadline, [=, this](const Result<StoreRecord>& store) {
          store.ok() ? MoveShards(*store, *where, GroupId(), call) : Refuse(call, store.status());
        });
  }

  // Those above the group `after`, one by one. A shard may be removed meanwhile.
  void MoveShards(const StoreRecord& store, const member::Where& where, GroupId after,
                  const ChangeCall& call) {
    for (const auto& [group, shard] : host_.stores().all()) {
      if (shard.owner != store.group || group <= after) continue;
      return host_.admin().Move(shard.name, where, Deadline(),
                                [=, this, id = group](const auto& moved) {
                                  if (moved.ok() || moved.status().code() == StatusCode::kNotFound)
                                    return MoveShards(store, where, id, call);
                                  Refuse(call, moved.status());
                                });
    }
    AnswerTo(call, "a store begins to move")(store);
  }

  void Shard(const ChangeCall& call) {
    if (RefusesShard(call)) return;
    if (!host_.group().versions().Allows(version::kResharding) &&
        Postpone(call, [=, this] { Shard(call); })) {
      return;
    }
    host_.admin().MakeSharded(call.request.name(), call.deadline,
                              AnswerTo(call, "a store becomes sharded"));
  }

  void SetBalanced(const ChangeCall& call) {
    if (RefusesShard(call)) return;
    host_.admin().SetBalanced(
        call.request.name(), call.request.balanced(), call.deadline,
        AnswerTo(call, call.request.balanced() ? "a store is balanced from now on"
                                               : "a store is no longer balanced"));
  }

  void SetQuota(const ChangeCall& call) {
    if (RefusesShard(call)) return;
    host_.admin().SetQuota(call.request.name(), call.request.quota_bytes(), call.deadline,
                           AnswerTo(call, "a store has a new quota"));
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

  static void Refuse(const ChangeCall& call, const Status& why) {
    if (!why.outcome_unknown()) return call.Fail(why);
    call.Fail({why.code(), why.message() + "; it may still be done, see `cairn store ls`"});
  }

  member::StoreAdmin::Done AnswerToCreate(const ChangeCall& call, bool users) {
    return AnswerTo(call, "a store is created",
                    /*open=*/!users && host_.group().directory().enabled() &&
                        !host_.group().directory().closed());
  }

  // `event` is for the log.
  member::StoreAdmin::Done AnswerTo(const ChangeCall& call, const char* event, bool open = false) {
    return [this, call, event, open](const Result<StoreRecord>& store) {
      if (!store.ok()) return Refuse(call, store.status());
      log::Info(event, {{"store", store->name}, {"group", store->group.value}});
      cairnpb::StoreChanged answer;
      answer.set_open(open);
      std::set<NodeId> members(store->wanted.members.begin(), store->wanted.members.end());
      for (const auto& [group, shard] : host_.stores().all()) {
        if (shard.owner == store->group)
          members.insert(shard.wanted.members.begin(), shard.wanted.members.end());
      }
      for (const NodeId id : members) {
        const auto member = host_.group().cluster().Find(id);
        answer.add_members(member && !member->name.empty() ? member->name : log::Hex(id.value));
      }
      call.Answer(answer);
    };
  }

  env::Time Deadline() const { return executor_.NowExact() + options_.request_timeout; }

  env::Executor& executor_;
  member::Host& host_;
  router::EtcdFrontEnd& etcd_;
  StatusService& status_;
  const Options options_;
  Seeder seeder_;
  Balancer balancer_;
  Lifetime lifetime_;
};

}  // namespace

std::unique_ptr<StoresService> StoresService::Make(member::Host& host, router::EtcdFrontEnd& etcd,
                                                   frontend::CallTable& calls,
                                                   StatusService& status, const Options& options) {
  return std::make_unique<Service>(host, etcd, calls, status, options);
}

}  // namespace cairn::admin
