#include "src/services/sharding/reshard/driver.h"

#include <algorithm>
#include <utility>

#include "src/base/invalid.h"
#include "src/base/log.h"
#include "src/cluster/member/host.h"
#include "src/services/sharding/state/root_machine.h"

namespace cairn::sharding::reshard {
namespace {

// The search for a middle key reads half of the keys.
constexpr env::Duration kMiddlePatience = env::seconds(120);
constexpr int64_t kMostCalmLooks = 64;

bool IsInUse(const RootMachine& root, GroupId group) {
  const auto makes_it = [group](const Replacement& replacement) {
    return std::ranges::count(replacement.to, group, &Shard::group) > 0;
  };
  return root.list().Find(group) != nullptr || std::ranges::any_of(root.replacements(), makes_it);
}

}  // namespace

Driver::Driver(member::Host& host, RootCopy& root, Calls& calls, const ReshardOptions& options,
               DriverStats& stats)
    : host_(host),
      root_(root),
      calls_(calls),
      options_(options),
      stats_(stats),
      executor_(root.group().env().executor),
      election_timeout_(root.group().options().replica.election_timeout),
      follow_(executor_, [this] { Follow(); }) {
  Handle(calls, root.group().id(), this, &Driver::OnWish);
  Handle(calls, root.group().id(), this, &Driver::OnStop);
  root.group().replica_observers().Add(this, [this] { follow_.Request(); });
  root.machine().observers().Add(this, [this] {
    if (!leading_ || leading_->copier || !root_.machine().replacements().empty()) follow_.Request();
  });
  Tick();
}

Driver::~Driver() {
  root_.group().replica_observers().Remove(this);
  root_.machine().observers().Remove(this);
}

// Before an entry of its own term, a leader's state may be old.
bool Driver::Leads() const {
  member::GroupMember& group = root_.group();
  return group.replica().leader() == host_.options().self &&
         group.store().applied().term == group.replica().term();
}

std::string Driver::NoteOn(GroupId shard) const {
  if (!leading_) return {};
  const auto note = leading_->shape.notes().find(shard);
  return note == leading_->shape.notes().end() ? std::string() : note->second;
}

void Driver::Follow() {
  if (!Leads()) return leading_.reset();
  const Term term = root_.group().replica().term();
  if (!leading_ || leading_->term != term) leading_.emplace(term, options_);
  const std::vector<Replacement>& all = root_.machine().replacements();
  std::optional<Copier>& copier = leading_->copier;
  if (copier && (all.empty() || all.front().id() != copier->id())) {
    if (root_.machine().list().Find(copier->id()) != nullptr) {
      leading_->calm_until = 0;
      leading_->calm_looks = 1;
      log::Info("shards are replaced", {{"store", root_.group().name()},
                                        {"shards", root_.machine().list().shards.size()}});
    }
    copier.reset();
  }
  if (copier || all.empty()) return;
  copier.emplace(root_, calls_, options_, all.front(),
                 [this](const std::string& why) { OnFailure(why); });
}

void Driver::Tick() {
  executor_.Schedule(executor_.Now() + election_timeout_, [this] {
    Tick();
    Follow();
    if (!leading_) return;
    if (root_.machine().list().shards.empty()) return OpenRestored();
    RemoveUnused();
    if (++leading_->ticks % options_.look_every == 0) Sample();
  });
}

// A restore has made the root and one shard from seeds.
void Driver::OpenRestored() {
  if (!root_.group().record().origin.empty()) return;
  for (const auto& [group, record] : host_.stores().all()) {
    if (record.owner != root_.group().id()) continue;
    const Shard only{group, {}};
    return root_.sequencer().Propose(CreateCommand({&only, 1}), Deadline(), [](const auto&) {});
  }
}

// Only the root's log can rule a group out for good. So even a deposed leader removes none that is
// needed.
void Driver::RemoveUnused() {
  const env::Time now = executor_.Now();
  auto before = std::exchange(leading_->unused_since, {});
  for (const auto& [group, record] : host_.stores().all()) {
    if (record.owner != root_.group().id() || IsInUse(root_.machine(), group)) continue;
    const bool ruled_out = group <= root_.machine().last_group();
    if (!ruled_out && leading_->beginning) continue;
    const env::Time since = before.try_emplace(group, now).first->second;
    if (now - since < options_.remove_after * election_timeout_) {
      leading_->unused_since[group] = since;
    } else if (ruled_out) {
      host_.admin().Remove(group, Deadline(), [](const auto&) {});
    } else {
      root_.sequencer().Propose(RetireCommand(group), Deadline(), [](const auto&) {});
    }
  }
}

// ---- Beginning

void Driver::OnWish(const Wish& wish, env::Time deadline, Reply reply) {
  auto then = [this, wish, to = std::move(reply)](const Status& fresh) mutable {
    Follow();
    if (!fresh.ok() || !leading_) return to.Decline();
    const Result<bool> done = Pursue(wish);
    if (!done.ok()) return to.Fail(done.status());
    to.Send(Pack(Wish::Answer{*done, leading_->failures, leading_->why}));
  };
  root_.group().replica().ReadIndex(deadline, std::move(then));
}

void Driver::OnStop(const AskToStop& ask, env::Time, Reply reply) {
  if (leading_ && leading_->copier) leading_->copier->Stop(GroupId(ask.shard), ask.why);
  reply.Send({});
}

bool Driver::IsBusy() const {
  return leading_->beginning || !root_.machine().replacements().empty();
}

Result<bool> Driver::Pursue(const Wish& wish) {
  if (root_.machine().list().shards.empty()) return false;
  const Result<Plan> plan = PlanFor(wish);
  if (!plan.ok()) return plan.status();
  if (plan->from.empty()) return true;
  if (IsBusy()) return false;
  leading_->beginning = true;
  !wish.merge && plan->keys.empty() ? SplitInTheMiddle(plan->from.front()) : Begin(*plan);
  return false;
}

Result<Driver::Plan> Driver::PlanFor(const Wish& wish) const {
  const std::vector<Shard>& all = root_.machine().list().shards;
  std::vector<std::string> keys = wish.keys;
  std::ranges::sort(keys);
  keys.erase(std::unique(keys.begin(), keys.end()), keys.end());
  if (!keys.empty() && keys.front() <= std::string(1, '\0'))
    return Invalid("the first shard always begins at the lowest key; give a higher one");
  const auto is_wished = [&](const std::string& key) {
    return std::ranges::binary_search(keys, key);
  };
  for (auto at = all.begin(); at != all.end(); ++at) {
    Plan plan{{*at}};
    const bool named = at->group.value == wish.shard;
    if (wish.merge && named) {
      if (at + 1 == all.end()) return Invalid("it is the last shard, so no other follows it");
      plan.from.push_back(at[1]);
    }
    for (auto next = at + 1; wish.merge && next != all.end() && is_wished(next->bounds.begin);)
      plan.from.push_back(*next++);
    for (const std::string& key : keys) {
      if (!wish.merge && at->bounds.Has(key) && key != at->bounds.begin) plan.keys.push_back(key);
    }
    if (named || plan.from.size() > 1 || !plan.keys.empty()) return plan;
  }
  return Plan();
}

void Driver::SplitInTheMiddle(const Shard& shard) {
  Call(calls_, shard.group, Place::kFollower, AskMiddle(), executor_.Now() + kMiddlePatience,
       leading_->lifetime.Guard([this, shard](const Result<AskMiddle::Answer>& middle) {
         middle.ok() ? Begin({{shard}, {middle->key}}) : OnFailure(middle.status().message());
       }));
}

void Driver::Begin(const Plan& plan) {
  Replacement record{.from = plan.from, .to = {{{}, {plan.from.front().bounds.begin, {}}}}};
  for (const std::string& key : plan.keys) {
    record.to.back().bounds.end = key;
    record.to.push_back({{}, {key, {}}});
  }
  record.to.back().bounds.end = plan.from.back().bounds.end;
  ++stats_.begun;
  CreateNext(std::move(record), 0);
}

void Driver::CreateNext(Replacement record, size_t next) {
  if (next == record.to.size()) {
    return root_.sequencer().Propose(
        ReplaceCommand(record.from, record.to), Deadline(),
        leading_->lifetime.Guard([this](const Result<std::string>& reply) {
          leading_->beginning = false;
          if (!reply.ok()) OnFailure(reply.status().message());
        }));
  }
  const placement::StoreRecord& store = root_.group().record();
  const placement::StoreRecord* const old = host_.stores().Find(record.from.front().group);
  const uint64_t number = host_.stores().last_group().value + 1 - store.group.value;
  member::NewStore shard{.name = placement::ShardName(store.name, number),
                         .kind = std::string(placement::kShardKind),
                         .where = {.copies = store.copies},
                         .owner = store.group};
  // The operator has chosen these members.
  if (!store.balanced && old != nullptr && old->copies != placement::kEverywhere)
    shard.where.members = old->wanted.members;
  auto then = [this, plan = std::move(record),
               next](const Result<placement::StoreRecord>& made) mutable {
    // This member's map was old, and is newer now.
    if (made.status().code() == StatusCode::kAlreadyExists) return CreateNext(plan, next);
    if (!made.ok()) return OnFailure(made.status().message());
    plan.to[next].group = made->group;
    CreateNext(plan, next + 1);
  };
  host_.admin().Create(std::move(shard), Deadline(), leading_->lifetime.Guard(std::move(then)));
}

void Driver::OnFailure(const std::string& why) {
  log::Warn("replacing shards is given up; the old ones go on",
            {{"store", root_.group().name()}, {"why", why}});
  leading_->beginning = false;
  ++leading_->failures;
  ++stats_.given_up;
  leading_->why = why;
  leading_->calm_looks = std::min(2 * leading_->calm_looks, kMostCalmLooks);
  leading_->calm_until = leading_->ticks + leading_->calm_looks * options_.look_every;
}

// ---- By itself

void Driver::Sample() {
  if (leading_->samples_awaited > 0) return;
  leading_->samples.clear();
  for (const Shard& shard : root_.machine().list().shards) {
    const size_t at = leading_->samples_awaited++;
    leading_->samples.emplace_back();
    Call(calls_, shard.group, Place::kLeader, AskSample(), Deadline() + env::seconds(1),
         leading_->lifetime.Guard([this, at, group = shard.group](const auto& sample) {
           if (sample.ok()) leading_->samples[at] = {group, *sample};
           if (--leading_->samples_awaited == 0) OnSamples();
         }));
  }
}

void Driver::OnSamples() {
  const std::vector<Shard>& all = root_.machine().list().shards;
  if (!std::ranges::equal(leading_->samples, all, {}, &Shape::Seen::group, &Shard::group)) return;
  Shape::Cluster cluster{.copies = root_.group().record().wanted.members.size(),
                         .obstacle = Obstacle()};
  for (const membership::Member& member : host_.group().cluster().Members())
    cluster.members += member.is_witness || member.is_learner ? 0 : 1;
  if (const std::optional<Wish> wish = leading_->shape.Look(leading_->samples, cluster))
    static_cast<void>(Pursue(*wish));
}

std::string Driver::Obstacle() const {
  if (!root_.group().record().balanced) return "balancing is off";
  if (IsBusy()) return "shards are being replaced";
  if (leading_->ticks < leading_->calm_until) return "the last try was given up: " + leading_->why;
  for (const transport::PeerStats& peer : host_.transport().stats()) {
    if (!peer.connected && host_.group().cluster().Find(peer.peer))
      return "a member is unreachable";
  }
  for (const auto& [group, record] : host_.stores().all()) {
    if (record.moving()) return "a store or a shard is moving";
  }
  return {};
}

}  // namespace cairn::sharding::reshard
