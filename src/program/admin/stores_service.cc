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
#include "src/services/etcd/api/calls/message.h"
#include "src/services/etcd/restore/seeder.h"
#include "src/services/sharding/order/sequencer.h"

namespace cairn::admin {
namespace {

using cairnpb::StoreRequest;
using etcd::restore::Seeder;
using http::UnaryCall;
using placement::StoreRecord;

// A list matters most when there is no leader to ask.
constexpr env::Duration kListPatience = env::seconds(2);

class Service final : public StoresService {
 public:
  Service(env::Env env, member::Host& host, etcd::EtcdFrontEnd& etcd, StatusService& status,
          const Options& options)
      : executor_(env.executor),
        host_(host),
        etcd_(etcd),
        status_(status),
        options_(options),
        seeder_(env, options.groups_folder, options.files),
        balancer_(env.executor, host, status) {
    etcd.ExtendFirst([this](etcd::StoreApi& api) {
      Handle(api, "List", &Service::List, /*reads=*/true);
      Handle(api, "Create", &Service::Create);
      Handle(api, "CreateClosed", &Service::CreateClosed);
      Handle(api, "CreateVolume", &Service::CreateVolume);
      Handle(api, "CreateSharded", &Service::CreateSharded);
      Handle(api, "Remove", &Service::Remove);
      Handle(api, "Move", &Service::Move);
      Handle(api, "SetQuota", &Service::SetQuota);
      Handle(api, "SetBalanced", &Service::SetBalanced);
      Handle(api, "Shard", &Service::Shard);
      Handle(api, "Upload", &Service::Upload);
    });
  }

 private:
  template <class Request>
  void Handle(etcd::StoreApi& api, const std::string& method,
              void (Service::*handler)(const Request&, env::Time, UnaryCall), bool reads = false) {
    api.services().HandleForRoot(
        "/cairnpb.Stores/" + method, reads,
        [this, handler](std::string_view message, env::Time deadline, UnaryCall call) {
          Request request;
          if (!etcd::Parse(message, &request)) return call.Fail(etcd::MalformedRequest());
          (this->*handler)(request, deadline, call);
        });
  }

  void List(const StoreRequest& request, env::Time deadline, UnaryCall call) {
    host_.admin().Refresh(std::min(deadline, executor_.Now() + kListPatience),
                          std::bind_front(&Service::AnswerList, this, request.name(), call));
  }

  void AnswerList(const std::string& name, UnaryCall call, const Status& fresh) {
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
    call.Reply(list.SerializeAsString());
  }

  // Runs `again` in a moment, unless the deadline is near. Returns whether it will.
  bool Postpone(env::Time deadline, const UnaryCall& call, env::Task again) {
    constexpr env::Duration kLookAgain = env::milliseconds(50);
    if (executor_.Now() + env::seconds(1) >= deadline) return false;
    executor_.Schedule(executor_.Now() + kLookAgain, [call, then = std::move(again)]() mutable {
      if (!call.cancelled()) then();
    });
    return true;
  }

  void Create(const StoreRequest& request, env::Time deadline, UnaryCall call) {
    CreateOfKind(placement::kEtcdKind, request, deadline, call);
  }

  void CreateVolume(const StoreRequest& request, env::Time deadline, UnaryCall call) {
    CreateOfKind(placement::kVolumeKind, request, deadline, call);
  }

  void CreateSharded(const StoreRequest& request, env::Time deadline, UnaryCall call) {
    CreateOfKind(placement::kShardedKind, request, deadline, call);
  }

  void CreateOfKind(std::string_view kind, const StoreRequest& request, env::Time deadline,
                    UnaryCall call) {
    const bool volume = kind == placement::kVolumeKind;
    const bool sharded = kind == placement::kShardedKind;
    // The members of a new cluster need a moment to agree on their version.
    if (!host_.group().versions().Allows(volume || sharded ? version::kObjects
                                                           : version::kManyGroups) &&
        Postpone(deadline, call, [=, this] { CreateOfKind(kind, request, deadline, call); })) {
      return;
    }
    const Result<member::Where> where = WhereOf(request);
    if (!where.ok()) {
      seeder_.Drop(request.upload());
      return call.Fail(where.status());
    }
    const member::NewStore store{.name = request.name(),
                                 .kind = std::string(kind),
                                 .where = *where,
                                 .quota_bytes = request.quota_bytes()};
    const uint64_t upload = request.upload();
    const Seeder::Options options{
        !request.skip_hash_check(),
        volume ? 0 : request.bump_revision(),
        {},
        std::string(sharded ? placement::kEtcdKind : kind),
        sharded,
        ClusterRootHash(),
        host_.group().directory().enabled() && host_.group().directory().closed()};
    if (request.root_password().empty()) {
      if (upload != 0) return BuildSeed(store, upload, options, deadline, call);
      if (sharded) return CreateWithShards(store, request, deadline, call);
      return host_.admin().Create(store, deadline, AnswerToCreate(call, /*users=*/false));
    }
    // Root is part of the store's first state, so no crash and no race leaves the store open.
    etcd_.first()->login().HashPassword(request.root_password(),
                                        [=, this](const Result<std::string>& hash) mutable {
                                          if (!hash.ok()) {
                                            seeder_.Drop(upload);
                                            return call.Fail(hash.status());
                                          }
                                          Seeder::Options closed = options;
                                          closed.root_hash = *hash;
                                          BuildSeed(store, upload, closed, deadline, call);
                                        });
  }

  // In a closed cluster, its users guard each new store anyway.
  std::optional<std::string> ClusterRootHash() {
    const auth::Directory& users = host_.group().directory();
    const auth::User* root = users.FindUser(auth::kRoot);
    if (!users.enabled() || users.closed() || root == nullptr) return std::nullopt;
    return root->password_hash;
  }

  void CreateWithShards(member::NewStore store, const StoreRequest& request, env::Time deadline,
                        UnaryCall call) {
    const std::set<std::string> keys(request.keys().begin(), request.keys().end());
    if (!keys.empty() && *keys.begin() <= std::string(1, '\0'))
      return call.Fail(
          Invalid("the first shard always begins at the lowest key; give a higher one"));
    store.origin = sharding::OriginOf(std::vector(keys.begin(), keys.end()));
    store.shards = static_cast<uint32_t>(keys.size() + 1);
    host_.admin().Create(std::move(store), deadline, AnswerToCreate(call, /*users=*/false));
  }

  void CreateClosed(const StoreRequest& request, env::Time deadline, UnaryCall call) {
    if (!request.root_password().empty()) return Create(request, deadline, call);
    seeder_.Drop(request.upload());
    call.Fail(Invalid("a closed store needs a password for its root"));
  }

  void BuildSeed(const member::NewStore& store, uint64_t upload, const Seeder::Options& options,
                 env::Time deadline, UnaryCall call) {
    const auto again = [=, this] { BuildSeed(store, upload, options, deadline, call); };
    if (upload == 0 && seeder_.busy() && Postpone(deadline, call, again)) return;
    seeder_.Build(upload, options, [this, store, call](const Result<Seeder::Seed>& seed) mutable {
      if (!seed.ok()) return call.Fail(seed.status());
      CreateFromSeed(store, *seed, call);
    });
  }

  // A sharded store gets one shard, which has all the keys.
  void CreateFromSeed(member::NewStore store, Seeder::Seed seed, UnaryCall call) {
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
  static bool RefusesShard(const StoreRequest& request, UnaryCall call) {
    if (request.name().find('.') == std::string::npos) return false;
    call.Fail(Invalid("this is for a whole store, not for a shard"));
    return true;
  }

  void Remove(const StoreRequest& request, env::Time deadline, UnaryCall call) {
    if (RefusesShard(request, call)) return;
    const auto remove = [=, this](const Status& allowed) {
      if (!allowed.ok()) return Refuse(call, allowed);
      host_.admin().Remove(request.name(), deadline, AnswerTo(call, "a store is removed"));
    };
    if (request.name() != objects::kStoreName) return remove(OkStatus());
    objects::CheckRemovable(host_, std::min(deadline, executor_.Now() + kListPatience),
                            lifetime_.Guard(remove));
  }

  void Move(const StoreRequest& request, env::Time deadline, UnaryCall call) {
    const Result<member::Where> where = WhereOf(request);
    if (!where.ok()) return call.Fail(where.status());
    host_.admin().Move(
        request.name(), *where, deadline, [=, this](const Result<StoreRecord>& store) {
          store.ok() ? MoveShards(*store, *where, GroupId(), call) : Refuse(call, store.status());
        });
  }

  // Those above the group `after`, one by one. A shard may be removed meanwhile.
  void MoveShards(const StoreRecord& store, const member::Where& where, GroupId after,
                  UnaryCall call) {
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

  void Shard(const StoreRequest& request, env::Time deadline, UnaryCall call) {
    if (RefusesShard(request, call)) return;
    if (!host_.group().versions().Allows(version::kFifth) &&
        Postpone(deadline, call, [=, this] { Shard(request, deadline, call); })) {
      return;
    }
    host_.admin().MakeSharded(request.name(), deadline, AnswerTo(call, "a store becomes sharded"));
  }

  void SetBalanced(const StoreRequest& request, env::Time deadline, UnaryCall call) {
    if (RefusesShard(request, call)) return;
    host_.admin().SetBalanced(request.name(), request.balanced(), deadline,
                              AnswerTo(call, request.balanced() ? "a store is balanced from now on"
                                                                : "a store is no longer balanced"));
  }

  void SetQuota(const StoreRequest& request, env::Time deadline, UnaryCall call) {
    if (RefusesShard(request, call)) return;
    host_.admin().SetQuota(request.name(), request.quota_bytes(), deadline,
                           AnswerTo(call, "a store has a new quota"));
  }

  void Upload(const cairnpb::UploadRequest& request, env::Time, UnaryCall call) {
    seeder_.Write(request.upload(), request.offset(), request.data(),
                  [call](const Status& status) mutable {
                    if (!status.ok()) return call.Fail(status);
                    call.Reply({});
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

  static void Refuse(UnaryCall call, const Status& why) {
    if (!why.outcome_unknown()) return call.Fail(why);
    call.Fail({why.code(), why.message() + "; it may still be done, see `cairn store ls`"});
  }

  member::StoreAdmin::Done AnswerToCreate(UnaryCall call, bool users) {
    return AnswerTo(std::move(call), "a store is created",
                    /*open=*/!users && host_.group().directory().enabled() &&
                        !host_.group().directory().closed());
  }

  // `event` is for the log.
  member::StoreAdmin::Done AnswerTo(UnaryCall call, const char* event, bool open = false) {
    return [this, call, event, open](const Result<StoreRecord>& store) mutable {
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
      call.ReplyToWrite(answer.SerializeAsString());
    };
  }

  env::Time Deadline() const { return executor_.NowExact() + options_.request_timeout; }

  env::Executor& executor_;
  member::Host& host_;
  etcd::EtcdFrontEnd& etcd_;
  StatusService& status_;
  const Options options_;
  Seeder seeder_;
  Balancer balancer_;
  Lifetime lifetime_;
};

}  // namespace

std::unique_ptr<StoresService> StoresService::Make(env::Env env, member::Host& host,
                                                   etcd::EtcdFrontEnd& etcd, StatusService& status,
                                                   const Options& options) {
  return std::make_unique<Service>(env, host, etcd, status, options);
}

}  // namespace cairn::admin
