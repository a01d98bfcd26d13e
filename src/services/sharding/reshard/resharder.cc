#include "src/services/sharding/reshard/resharder.h"

#include <absl/strings/escaping.h>

#include <functional>
#include <map>
#include <utility>

#include "proto/cairn/monitor.pb.h"
#include "proto/cairn/stores.pb.h"
#include "src/base/invalid.h"
#include "src/base/quoted.h"
#include "src/cluster/member/host_view.h"
#include "src/services/frontend/call_table.h"
#include "src/services/frontend/config/values.h"
#include "src/services/frontend/metrics_text.h"
#include "src/services/frontend/store_calls.h"
#include "src/services/sharding/reshard/driver.h"
#include "src/services/sharding/reshard/exporter.h"
#include "src/services/sharding/reshard/gatherer.h"
#include "src/services/sharding/reshard/load_meter.h"
#include "src/services/sharding/reshard/room.h"
#include "src/services/sharding/reshard/sampler.h"
#include "src/services/sharding/state/root_machine.h"

namespace cairn::sharding::reshard {
namespace {

using Range = cairnpb::Store::Range;

// Members send these to each other every second.
constexpr size_t kShownKeyBytes = 64;

void AddRange(const Shard& shard, Range::Role role, std::string note, cairnpb::Vitals::Shards* to) {
  cairnpb::Vitals::Shards::Shard& told = *to->add_shards();
  told.set_group(shard.group.value);
  const std::string& key = shard.bounds.begin;
  told.mutable_range()->set_first_key(absl::CEscape(key.substr(0, kShownKeyBytes)) +
                                      (key.size() > kShownKeyBytes ? "..." : ""));
  told.mutable_range()->set_role(role);
  told.mutable_range()->set_note(std::move(note));
}

void DescribeShards(const Driver& driver, cairnpb::Vitals::Shards* to) {
  RootCopy& root = driver.root();
  to->set_root(root.group().id().value);
  to->set_leads(driver.Leads());
  to->set_revision(root.sequencer().revision());
  const std::vector<Replacement>& replacements = root.machine().replacements();
  for (const Shard& shard : root.machine().list().shards) {
    const auto its = std::ranges::find_if(replacements, [&](const Replacement& each) {
      return std::ranges::count(each.from, shard) > 0;
    });
    if (its == replacements.end()) {
      AddRange(shard, Range::SERVING, driver.NoteOn(shard.group), to);
      continue;
    }
    AddRange(shard, Range::REPLACED, {}, to);
    if (shard != its->from.back()) continue;
    for (const Shard& successor : its->to) AddRange(successor, Range::NEW, {}, to);
  }
}

class LoopResharder final : public Resharder {
 public:
  LoopResharder(member::HostView& host, Order& order, ReshardOptions options,
                std::shared_ptr<LoadMeter::AllRates> rates)
      : host_(host),
        calls_(order.calls()),
        given_(std::move(options)),
        options_(given_),
        meter_(host, order, options_.busy_seconds, std::move(rates)) {
    order.ExtendShards([this](ShardCopy& shard) {
      shard.Keep(std::make_shared<Exporter>(shard, options_));
      shard.Keep(std::make_shared<Sampler>(shard, host_.self(), meter_, options_));
      auto guard = std::make_shared<env::Routine<>>(GuardRoom(shard, OwnName(), options_));
      guard->Start();
      shard.Keep(std::move(guard));
    });
    order.ExtendRoots([this](RootCopy& root) { Extend(root); });
  }

  void Ask(GroupId root, ReshardRequest ask, env::Time deadline,
           absl::AnyInvocable<void(const Result<ReshardRequest::Answer>&)> done) override {
    Call(calls_, root, Place::kLeader, ask, deadline, std::move(done));
  }

  void OnSettings(const config::FlagValues& values) override {
    const int64_t quota = config::ParseInteger(values.Get("quota-backend-bytes")).value_or(0);
    const ReshardOptions fitted = ReshardOptions(given_).FitInto(quota);
    options_.split_bytes = fitted.split_bytes;
    options_.merge_bytes = fitted.merge_bytes;
  }

  void Describe(cairnpb::Vitals* vitals) const override {
    for (const auto& [group, use] : meter_.groups())
      (*vitals->mutable_loads())[group.value] = static_cast<float>(use.load);
    for (const auto& [root, each] : drivers_) {
      if (const auto driver = each.lock()) DescribeShards(*driver, vitals->add_shards());
    }
  }

  void AddMetrics(frontend::MetricsText* page) const override {
    for (const auto& [root, each] : drivers_) {
      const auto driver = each.lock();
      if (driver == nullptr) continue;
      page->Gauge("cairn_store_shards",
                  "Shards that serve; each replica of the store's root reports it",
                  static_cast<double>(driver->root().machine().list().shards.size()),
                  {{"store", driver->root().group().name()}});
    }
    for (const auto& [group, use] : meter_.groups()) {
      const placement::StoreRecord* const store = host_.stores().Find(group);
      if (store == nullptr) continue;
      page->Gauge("cairn_copy_load", "Estimated fraction of one thread that this replica uses",
                  use.load, {{"store", store->name}});
    }
    page->Counter("cairn_reshards_total", "Splits and merges that this member has begun",
                  static_cast<double>(stats_.begun));
    page->Counter("cairn_reshards_given_up_total", "Splits and merges that this member has aborted",
                  static_cast<double>(stats_.given_up));
  }

  void AddCalls(frontend::CallTable& table) override {
    table.Add(frontend::kSplitCall, std::bind_front(&LoopResharder::OnCall, this, false));
    table.Add(frontend::kMergeCall, std::bind_front(&LoopResharder::OnCall, this, true));
  }

 private:
  std::string OwnName() const {
    const std::optional<membership::Member> self = host_.cluster().Find(host_.self());
    return self && !self->name.empty() ? self->name : "a member";
  }

  void Extend(RootCopy& root) {
    auto driver = std::make_shared<Driver>(host_, root, options_, stats_);
    std::erase_if(drivers_, [](const auto& each) { return each.second.expired(); });
    drivers_[root.group().id()] = driver;
    root.Keep(std::move(driver));
    root.group().gather() = [this, &root, saved = std::make_shared<SavedLeases>()](
                                const std::string& folder, int64_t since,
                                std::function<void(const Status&)> done) {
      return std::make_unique<Gatherer>(root, options_, saved, folder, since, OwnName(),
                                        std::move(done));
    };
  }

  env::Routine<Result<cairnpb::Resharding>> OnCall(
      bool merge, const frontend::Incoming<frontend::kSplitCall>& call) {
    const cairnpb::StoreRequest& request = call.request;
    const placement::StoreRecord* const store = host_.stores().Find(request.name());
    if (store == nullptr)
      co_return Status(StatusCode::kNotFound, "there is no store " + Quoted(request.name()));
    if (!store->is_shard() && store->kind != placement::kShardedKind)
      co_return Invalid(Quoted(store->name) + " is not sharded; `cairn store shard` changes that");
    if (store->is_shard() != request.keys().empty())
      co_return Invalid("give a store and keys, or a shard without keys");
    ReshardRequest ask;
    ask.merge = merge;
    ask.keys.assign(request.keys().begin(), request.keys().end());
    if (store->is_shard()) ask.shard = store->group.value;
    const env::Future<Result<ReshardRequest::Answer>> asked;
    Ask(store->is_shard() ? store->owner : store->group, std::move(ask), call.deadline,
        asked.Setter());
    const Result<ReshardRequest::Answer> progress = co_await asked;
    if (!progress.ok()) co_return progress.status();
    cairnpb::Resharding reply;
    reply.set_done(progress->done);
    reply.set_failures(progress->failures);
    reply.set_why(progress->why);
    co_return reply;
  }

  member::HostView& host_;
  Calls& calls_;
  const ReshardOptions given_;
  ReshardOptions options_;  // its parts refer to these
  LoadMeter meter_;
  DriverStats stats_;
  std::map<GroupId, std::weak_ptr<Driver>> drivers_;
};

}  // namespace
}  // namespace cairn::sharding::reshard

namespace cairn::sharding {

Resharders MakeResharders(member::HostView& host, const Orders& orders,
                          const ReshardOptions& options) {
  const auto rates = std::make_shared<reshard::LoadMeter::AllRates>();
  Resharders all;
  for (member::HostView* const view : host.views())
    all.push_back(
        std::make_unique<reshard::LoopResharder>(*view, *orders[view->lane()], options, rates));
  return all;
}

}  // namespace cairn::sharding
