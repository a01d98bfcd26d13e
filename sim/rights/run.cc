#include "sim/rights/run.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "sim/objects/caller.h"
#include "sim/objects/store_run.h"
#include "sim/rights/operator.h"
#include "sim/rights/probes.h"
#include "src/objects/catalog/commands.h"
#include "src/services/mount/wiring/hosted_mounts.h"
#include "src/services/s3/wiring/hosted_gateway.h"
#include "src/services/sharding/gateway/gateways.h"
#include "src/services/sharding/order/order.h"
#include "src/services/sharding/reshard/resharder.h"
#include "src/services/sharding/state/root_machine.h"
#include "src/services/volumes/wiring/store_kind.h"
#include "src/services/zookeeper/wiring/hosted_front_end.h"

namespace cairn::sim::rights {
namespace {

struct Services {
  ~Services() { s3->node().Stop(); }

  std::unique_ptr<http::Server> http;
  std::unique_ptr<router::EtcdFrontEnd> stores;
  sharding::Orders orders;
  std::unique_ptr<sharding::Gateways> gateways;
  sharding::Resharders resharders;
  std::unique_ptr<zookeeper::HostedFrontEnd> tree;
  std::unique_ptr<s3::HostedGateway> s3;
  std::unique_ptr<mount::HostedMounts> mounts;
};

member::NewStore StoreOf(std::string name, std::string_view kind) {
  member::NewStore store{.name = std::move(name), .kind = std::string(kind), .quota_bytes = -1};
  if (kind == mount::kStoreKind) store.where.copies = placement::kEverywhere;
  if (kind != placement::kShardedKind) return store;
  store.origin = sharding::OriginOf(std::vector<std::string>{"m"});
  store.shards = 2;
  return store;
}

std::string UsersKeyCommand() {
  catalogpb::Batch batch;
  catalogpb::Write& write = *batch.add_writes();
  write.mutable_caller()->set_is_operator(true);
  catalogpb::AccessKey& key = *write.mutable_add_access_key();
  key.set_id(kUsersKey);
  key.set_secret(std::string(bucket::kSecret));
  key.set_name(kUser);
  key.set_account(kUser);
  key.set_user(kUser);
  return objects::EncodeBatch(batch);
}

class RightsRun final : public bucket::StoreRun {
 public:
  explicit RightsRun(const RunOptions& options)
      : StoreRun(options, {env::seconds(2), env::seconds(3), env::seconds(3), 16 << 20},
                 {"new stores", "refusals", "revocations"}) {
    const auto adjust = [](size_t, member::MemberOptions& member) {
      member.replica.ticks_per_heartbeat = 2;  // the ticks of so many groups would be most turns
      member.refusal = etcd::ToEtcdError;
      mount::AddStoreKind(member);
      sharding::AddStoreKinds(member);
      volumes::AddStoreKind(member);
      zookeeper::AddStoreKind(member);
    };
    Extend(adjust, std::bind_front(&RightsRun::Serve, this));
  }

 private:
  std::shared_ptr<void> Serve(size_t i, env::sim::Process& process, member::Host& host) {
    if (!process.alive()) return nullptr;
    const NodeId self = cluster_.id(i);
    const auto all = std::make_shared<Services>();
    all->http = cluster_.NewClientPort(process);
    router::EtcdFrontEndOptions options{
        .self = self,
        .speaks = {},
        .login = {.token_life = env::seconds(100'000), .bcrypt_cost = auth::kLeastBcryptCost},
        .api = {},
        .json_gateway = false};
    options.api.limits.election_timeout = options_.election;
    all->stores = *router::EtcdFrontEnd::Make(process.env(), host, *all->http, options);
    router::EtcdFrontEnd* const stores = all->stores.get();
    volumes::ServeVolumes(*stores, self, {}, std::make_shared<volumes::VolumeStats>());
    all->orders = sharding::MakeOrders(host);
    all->gateways = sharding::Gateways::Make(host, all->orders, *stores);
    all->resharders = sharding::MakeResharders(host, all->orders, {.merge_bytes = 0});
    CHECK(all->http->Listen({Connection::ClientAddress(i)}).ok());
    member::HostView& tree = host.OfKind("zookeeper");
    all->tree = *zookeeper::HostedFrontEnd::Make(
        tree.env(), tree,
        {.self = self,
         .listen = {TreePortOf(i)},
         .login_for = std::bind_front(&router::EtcdFrontEnd::LoginFor, &stores->On(tree.lane()))});
    all->s3 = NewGateway(i, process, host, NodeOptionsOf(i));
    const auto check_password = [stores](const auto& user, const auto& password, const auto& done) {
      stores->first()->login().CheckPassword(user, password,
                                             [done](const auto& caller) { done(caller.status()); });
    };
    all->mounts = *mount::HostedMounts::Make(host, all->s3->node(),
                                             {.listen = {MountPortOf(i)},
                                              .urls = "http://" + MountPortOf(i).text,
                                              .check_password = check_password});
    all->s3->node().Start();
    return all;
  }

  const placement::StoreRecord* Find(std::string_view store) {
    return cluster_.process(0) != nullptr ? cluster_.process(0)->stores().Find(store) : nullptr;
  }
  void Create(const member::NewStore& store) {
    const size_t i = random_.Below(options_.members);
    member::Host* const host = cluster_.process(i);
    if (host == nullptr) return;
    host->executor().Post([host, store] {
      host->admin().Create(store, host->executor().Now() + env::seconds(2), [](const auto&) {});
    });
  }
  void OnClient(env::Task task) {
    client_host_.process()->Post(std::move(task));
    Wait(env::milliseconds(100));
  }
  bool AwaitOperator() {
    return Must("the operator gets no answer", [this] { return operator_ && operator_->idle(); });
  }

  void SetUp() override {
    if (!Must("there is no object store", [this] { return Find("files") != nullptr; })) return;
    group_ = Find("files")->group;
    if (!AwaitStore()) return;
    for (const member::NewStore& store :
         {StoreOf("shop", placement::kEtcdKind), StoreOf("big", placement::kShardedKind),
          StoreOf("db", placement::kVolumeKind), StoreOf("home", mount::kStoreKind)}) {
      Must("a store is not made", [&] {
        Create(store);
        return Find(store.name) != nullptr;
      });
    }
    client_host_.Start([this](env::sim::Process& process) {
      process.OnDeath([this] {
        probes_.clear();
        operator_.reset();
      });
      operator_.emplace(process, judge_);
    });
    if (!AwaitOperator()) return;
    OnClient([this] { probes_ = StartProbes(*client_host_.process(), judge_); });
    Must("the user's key does not work", [this] {
      Propose(UsersKeyCommand());
      return judge_.served.contains("calls of S3");
    });
  }

  void UnderFaults() override {
    for (const env::Time end = world_.now() + options_.safety_phase;
         world_.now() < end && Wait(env::sim::Upto(random_, env::seconds(1)));) {
      if (operator_->idle())
        OnClient([this] {
          if (operator_->idle()) operator_->RevokeForAWhile();
        });
      if (counts_["new stores"] >= 2 || !random_.Chance(0.2)) continue;
      judge_.newest_store = "new-" + std::to_string(++counts_["new stores"]);
      Create(StoreOf(judge_.newest_store,
                     OneOf(random_, {placement::kEtcdKind, placement::kShardedKind})));
    }
  }

  void AfterFaults() override {
    if (!AwaitOperator()) return;
    judge_.served.clear();
    if (!Until(patience(), [this] { return judge_.served.size() == kServices; })) {
      Stalls("liveness", fmt::format("only these work: {}", fmt::join(judge_.served, ", ")));
      return;
    }
    OnClient([this] { operator_->RemoveUser(); });
    if (AwaitOperator()) Wait(env::seconds(1));
  }

  Judge judge_{options_, violations_, counts_};
  env::sim::Host& client_host_ = world_.AddHost("c");
  std::optional<Operator> operator_;
  std::vector<std::shared_ptr<void>> probes_;
};

}  // namespace

RunResult RunRights(const RunOptions& options, bool log) { return RightsRun(options).Go(log); }

}  // namespace cairn::sim::rights
