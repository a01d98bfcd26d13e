#include "src/services/sharding/reshard/driver.h"

#include <algorithm>
#include <utility>

#include "src/base/invalid.h"
#include "src/base/log.h"
#include "src/cluster/background/proposal.h"
#include "src/cluster/member/host_view.h"
#include "src/services/sharding/state/root_machine.h"

namespace cairn::sharding::reshard {
namespace {

// The search for a middle key reads half of the keys.
constexpr env::Duration kMiddleTimeout = env::seconds(120);
constexpr int64_t kMostCalmPolls = 64;
// A restored store serves only once a tick has opened its shard.
constexpr env::Duration kLongestTickWithoutShards = env::seconds(1);

bool IsInUse(const RootMachine& root, GroupId group) {
  const auto makes_it = [group](const Replacement& replacement) {
    return std::ranges::count(replacement.to, group, &Shard::group) > 0;
  };
  return root.list().Find(group) != nullptr || std::ranges::any_of(root.replacements(), makes_it);
}

}  // namespace

Driver::Driver(member::HostView& host, RootCopy& root, const ReshardOptions& options,
               DriverStats& stats)
    : host_(host),
      root_(root),
      options_(options),
      stats_(stats),
      executor_(root.group().env().executor),
      election_timeout_(root.group().election_timeout()),
      follow_(executor_, [this] { Follow(); }),
      runner_(executor_, root.group().name(), TickInterval(), [this] { Tick(); }) {
  runner_.ReportTo(host.board());
  Handle(root.calls(), root.group().id(), this, &Driver::OnRequest);
  Handle(root.calls(), root.group().id(), this, &Driver::OnStop);
  root.group().replica_observers().Add(this, [this] { follow_.Request(); });
  root.machine().observers().Add(this, [this] {
    if (!leading_ || leading_->copier || !root_.machine().replacements().empty()) follow_.Request();
  });
}

Driver::Leading::Leading(Driver& driver, Term in)
    : term(in),
      shape(driver.options_),
      open(driver.runner_, "open the restored shard", "",
           [&driver](auto&) { return driver.OpenRestored(); }),
      remove(driver.runner_, "remove unused shards", "shards",
             [&driver](auto& job) { return driver.RemoveUnused(job); }),
      sample(driver.runner_, "sample shards", "", [&driver](auto&) { return driver.Sample(); }) {}

Driver::~Driver() {
  root_.group().replica_observers().Remove(this);
  root_.machine().observers().Remove(this);
}

// Before an entry of its own term, a leader's state may be old.
bool Driver::Leads() const {
  member::KeyStoreCopy& group = root_.group();
  return group.replica().leader() == host_.self() &&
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
  if (!leading_ || leading_->term != term) leading_.emplace(*this, term);
  const std::vector<Replacement>& all = root_.machine().replacements();
  std::optional<Copier>& copier = leading_->copier;
  if (copier && (all.empty() || all.front().id() != copier->id())) {
    if (root_.machine().list().Find(copier->id()) != nullptr) {
      leading_->calm_until = 0;
      leading_->calm_polls = 1;
      log::Info("shards are replaced", {{"store", root_.group().name()},
                                        {"shards", root_.machine().list().shards.size()}});
    }
    copier.reset();
  }
  if (copier || all.empty()) return;
  copier.emplace(root_, options_, all.front(), [this](const std::string& why) { OnFailure(why); });
}

env::Duration Driver::TickInterval() const {
  if (!root_.machine().list().shards.empty()) return election_timeout_;
  return std::min(election_timeout_, kLongestTickWithoutShards);
}

void Driver::Tick() {
  runner_.SetTick(TickInterval());
  Follow();
  if (leading_) ++leading_->ticks;
}

// A restore has made the root and one shard from seeds.
env::Routine<Status> Driver::OpenRestored() {
  if (!root_.machine().list().shards.empty() || !root_.group().record().origin.empty() ||
      root_.group().LacksUsers())
    co_return OkStatus();
  for (const auto& store : host_.stores().all()) {
    if (store.second.owner != root_.group().id()) continue;
    const Shard only{store.first, {}};
    const env::Future<Status> opened;
    root_.sequencer().Propose(CreateCommand({&only, 1}), Deadline(),
                              background::StatusSetter(opened));
    co_return co_await opened;
  }
  co_return OkStatus();
}

// Only the root's log can rule a group out for good. So even a deposed leader removes none that is
// needed.
env::Routine<Status> Driver::RemoveUnused(background::Job& job) {
  if (root_.machine().list().shards.empty()) co_return OkStatus();
  const env::Time now = executor_.Now();
  auto before = std::exchange(leading_->unused_since, {});
  std::vector<env::Future<Status>> removals;
  for (const auto& store : host_.stores().all()) {
    const GroupId group = store.first;
    if (store.second.owner != root_.group().id() || IsInUse(root_.machine(), group)) continue;
    const bool ruled_out = group <= root_.machine().last_group();
    if (!ruled_out && leading_->beginning) continue;
    const env::Time since = before.try_emplace(group, now).first->second;
    if (now - since < options_.remove_after * election_timeout_) {
      leading_->unused_since[group] = since;
      continue;
    }
    const auto done = background::StatusSetter(removals.emplace_back());
    if (ruled_out) {
      host_.admin().Remove(group, Deadline(), done);
    } else {
      root_.sequencer().Propose(RetireCommand(group), Deadline(), done);
    }
  }
  for (const env::Future<Status>& removal : removals) {
    const Status removed = co_await removal;
    removed.ok() ? job.Advance() : job.Note(removed);
  }
  co_return OkStatus();
}

// ---- Beginning

void Driver::OnRequest(const ReshardRequest& ask, env::Time deadline, Reply reply) {
  auto then = [this, ask, to = std::move(reply)](const Status& fresh) mutable {
    Follow();
    if (!fresh.ok() || !leading_) return to.Decline();
    const Result<bool> done = Pursue(ask);
    if (!done.ok()) return to.Fail(done.status());
    to.Send(Pack(ReshardRequest::Answer{*done, leading_->failures, leading_->why}));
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

Result<bool> Driver::Pursue(const ReshardRequest& ask) {
  if (root_.machine().list().shards.empty()) return false;
  const Result<Plan> plan = PlanFor(ask);
  if (!plan.ok()) return plan.status();
  if (plan->from.empty()) return true;
  if (IsBusy()) return false;
  leading_->beginning.emplace(Begin(*plan)).Start([this] {
    const Status begun = leading_->beginning->result();
    leading_->beginning.reset();
    if (!begun.ok()) OnFailure(begun.message());
  });
  return false;
}

Result<Driver::Plan> Driver::PlanFor(const ReshardRequest& ask) const {
  const std::vector<Shard>& all = root_.machine().list().shards;
  std::vector<std::string> keys = ask.keys;
  std::ranges::sort(keys);
  keys.erase(std::unique(keys.begin(), keys.end()), keys.end());
  if (!keys.empty() && keys.front() <= std::string(1, '\0'))
    return Invalid("the first shard always begins at the lowest key; give a higher one");
  const auto is_named = [&](const std::string& key) {
    return std::ranges::binary_search(keys, key);
  };
  for (auto at = all.begin(); at != all.end(); ++at) {
    Plan plan{{*at}};
    const bool named = at->group.value == ask.shard;
    if (ask.merge && named) {
      if (at + 1 == all.end()) return Invalid("it is the last shard, so no other follows it");
      plan.from.push_back(at[1]);
    }
    for (auto next = at + 1; ask.merge && next != all.end() && is_named(next->bounds.begin);)
      plan.from.push_back(*next++);
    for (const std::string& key : keys) {
      if (!ask.merge && at->bounds.Has(key) && key != at->bounds.begin) plan.keys.push_back(key);
    }
    if (named || plan.from.size() > 1 || !plan.keys.empty()) return plan;
  }
  return Plan();
}

env::Routine<Status> Driver::Begin(Plan plan) {
  if (plan.from.size() == 1 && plan.keys.empty()) {
    const env::Future<Result<AskMiddle::Answer>> asked;
    Call(root_.calls(), plan.from.front().group, Place::kFollower, AskMiddle(),
         executor_.Now() + kMiddleTimeout, asked.Setter());
    const Result<AskMiddle::Answer> middle = co_await asked;
    if (!middle.ok()) co_return middle.status();
    plan.keys.push_back(middle->key);
  }
  std::vector<Shard> to(1);
  to.back().bounds.begin = plan.from.front().bounds.begin;
  for (const std::string& key : plan.keys) {
    to.back().bounds.end = key;
    to.emplace_back().bounds.begin = key;
  }
  to.back().bounds.end = plan.from.back().bounds.end;
  ++stats_.begun;
  for (size_t next = 0; next < to.size();) {
    const env::Future<Result<placement::StoreRecord>> created;
    host_.admin().Create(NewShardFor(plan.from.front()), Deadline(), created.Setter());
    const Result<placement::StoreRecord> made = co_await created;
    // This member's map was old, and is newer now.
    if (made.status().code() == StatusCode::kAlreadyExists) continue;
    if (!made.ok()) co_return made.status();
    to[next++].group = made->group;
  }
  const env::Future<Status> told;
  root_.sequencer().Propose(ReplaceCommand(plan.from, to), Deadline(),
                            background::StatusSetter(told));
  co_return co_await told;
}

member::NewStore Driver::NewShardFor(const Shard& old) const {
  const placement::StoreRecord& store = root_.group().record();
  const placement::StoreRecord* const placed = host_.stores().Find(old.group);
  const uint64_t number = host_.stores().last_group().value + 1 - store.group.value;
  member::NewStore shard{.name = placement::ShardName(store.name, number),
                         .kind = std::string(placement::kShardKind),
                         .where = {.copies = store.copies},
                         .owner = store.group};
  // The operator has chosen these members.
  if (!store.balanced && placed != nullptr && placed->copies != placement::kEverywhere)
    shard.where.members = placed->wanted.members;
  return shard;
}

void Driver::OnFailure(const std::string& why) {
  log::Warn("replacing shards is given up; the old ones go on",
            {{"store", root_.group().name()}, {"why", why}});
  ++leading_->failures;
  ++stats_.given_up;
  leading_->why = why;
  leading_->calm_polls = std::min(2 * leading_->calm_polls, kMostCalmPolls);
  leading_->calm_until = leading_->ticks + leading_->calm_polls * options_.poll_every;
}

// ---- By itself

env::Routine<Status> Driver::Sample() {
  const std::vector<Shard> shards = root_.machine().list().shards;
  if (leading_->ticks % options_.poll_every != 0 || shards.empty()) co_return OkStatus();
  leading_->sample.PauseFor({});
  std::vector<env::Future<Result<AskSample::Answer>>> answers(shards.size());
  for (size_t i = 0; i < shards.size(); ++i) {
    Call(root_.calls(), shards[i].group, Place::kLeader, AskSample(), Deadline() + env::seconds(1),
         answers[i].Setter());
  }
  std::vector<Shape::Seen> samples;
  for (size_t i = 0; i < shards.size(); ++i) {
    const Result<AskSample::Answer> sample = co_await answers[i];
    // A shard that was replaced meanwhile need not answer.
    if (shards != root_.machine().list().shards) co_return OkStatus();
    if (!sample.ok()) co_return sample.status();
    samples.push_back({shards[i].group, *sample});
  }
  Shape::Cluster cluster{.copies = root_.group().record().wanted.members.size(),
                         .obstacle = Obstacle()};
  for (const membership::Member& member : host_.cluster().members)
    cluster.members += member.is_witness || member.is_learner ? 0 : 1;
  const std::optional<ReshardRequest> ask = leading_->shape.Poll(samples, cluster);
  co_return ask ? Pursue(*ask).status() : OkStatus();
}

std::string Driver::Obstacle() const {
  if (!root_.group().record().balanced) return "balancing is off";
  if (IsBusy()) return "shards are being replaced";
  if (leading_->ticks < leading_->calm_until)
    return "the last attempt was aborted: " + leading_->why;
  for (const transport::PeerStats& peer : host_.peer_stats()) {
    if (!peer.connected && host_.cluster().Find(peer.peer)) return "a member is unreachable";
  }
  for (const auto& [group, record] : host_.stores().all()) {
    if (record.moving()) return "a store or a shard is moving";
  }
  return {};
}

}  // namespace cairn::sharding::reshard
