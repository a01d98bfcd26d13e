#include "sim/sharding/run.h"

#include <fmt/format.h>

#include <algorithm>
#include <deque>
#include <functional>
#include <set>

#include "sim/cluster.h"
#include "sim/nemesis.h"
#include "sim/sharding/checker.h"
#include "sim/sharding/member.h"
#include "sim/transactions.h"
#include "src/services/sharding/state/root_machine.h"
#include "src/services/sharding/state/shard_machine.h"

namespace cairn::sim::shard {
namespace {

using env::seconds;
using env::sim::CrashKind;
using env::sim::Process;
using Wish = sharding::Resharder::Wish;

constexpr GroupId kRootGroup{2};
constexpr env::Duration kLookEvery = env::milliseconds(50);
constexpr size_t kMostShards = 5;

class ShardedRun {
 public:
  ShardedRun(const RunOptions& options, const Settings& settings)
      : options_(options), settings_(settings), world_(options.seed, options.world) {
    for (const std::string_view name :
         {"aimed faults", "answers", "backups", "changes of rights", "events", "late repetitions",
          "merges", "moves", "refusals", "repeated writes", "splits", "transfers",
          "unknown outcomes"}) {
      counts_[name] = 0;
    }
    const auto adjust = [](size_t, member::MemberOptions& member) {
      member.replica.ticks_per_heartbeat = 2;  // the ticks of so many groups would be most turns
      sharding::AddStoreKinds(member);
    };
    cluster_.SetExtension({adjust, std::bind_front(&ShardedRun::Serve, this)});
  }
  ShardedRun(const ShardedRun&) = delete;
  ShardedRun& operator=(const ShardedRun&) = delete;
  ~ShardedRun() {
    guests_.Kill(CrashKind::kProcess);
    for (size_t i = 0; i < options_.members; ++i) cluster_.host(i).Kill(CrashKind::kProcess);
  }

  const env::sim::World& world() const { return world_; }

  RunResult Go() {
    if (SetUp() && FaultsPhase() && Heal() && CalmPhase() && Stop() && DeadGatewayTrial()) {
      Check(history_, violations_);
    }
    RunResult result = ResultOf(world_, cluster_, nemesis_, violations_);
    result.counts = counts_;
    result.summary = fmt::format("{} s, {} turns", result.virtual_time / seconds(1), result.events);
    for (const auto& [name, count] : counts_) result.summary += fmt::format(", {} {}", count, name);
    result.summary += "; " + nemesis_.Summary();
    return result;
  }

 private:
  // ---- Members

  std::shared_ptr<void> Serve(size_t i, Process& process, member::Host& host) {
    if (!process.alive()) return nullptr;
    // Shards change only when the run asks for it.
    auto member =
        std::make_shared<Member>(process, host, cluster_.id(i), crowd_,
                                 sharding::ReshardOptions{.piece_bytes = settings_.piece_bytes,
                                                          .bulk_bytes = settings_.bulk_bytes,
                                                          .split_load = 1e9,
                                                          .merge_bytes = 0});
    const auto aim = [this](sharding::Copy& copy) {
      cluster_.checks(copy.group().id())
          .SetCommandObserver(std::bind_front(&ShardedRun::OnCommand, this, copy.group().id()));
    };
    member->order().ExtendRoots(aim);
    member->order().ExtendShards(aim);
    members_[i] = member;
    return member;
  }

  // Runs `task` on member `i`, if that is up.
  void On(size_t i, std::function<void(Member&, member::Host&, env::Time deadline)> task) {
    Process* const process = cluster_.host(i).process();
    if (process == nullptr) return;
    process->Post([this, i, process, task = std::move(task)] {
      Member* const member = MemberAt(i);
      if (member == nullptr || cluster_.member(i) == nullptr) return;
      task(*member, *cluster_.process(i), process->Now() + seconds(5));
    });
  }
  Member* MemberAt(size_t i) { return members_[i].lock().get(); }
  size_t AnyMember() { return random_.Below(options_.members); }

  // The member that leads the group in the highest term.
  std::optional<size_t> LeaderOf(GroupId group) {
    std::optional<size_t> leader;
    Term highest;
    for (size_t i = 0; i < options_.members; ++i) {
      member::GroupMember* const copy = cluster_.member(i, group);
      if (copy == nullptr || MemberAt(i) == nullptr) continue;
      if (copy->replica().leader() != cluster_.id(i) || copy->replica().term() < highest) continue;
      highest = copy->replica().term();
      leader = i;
    }
    return leader;
  }
  // These two are null without a leader.
  sharding::RootCopy* Root() {
    const std::optional<size_t> i = LeaderOf(kRootGroup);
    return i ? MemberAt(*i)->order().FindRoot(kRootGroup) : nullptr;
  }
  sharding::ShardCopy* Shard(GroupId group) {
    const std::optional<size_t> i = LeaderOf(group);
    return i ? MemberAt(*i)->order().FindShard(group) : nullptr;
  }
  bool AllShards(absl::FunctionRef<bool(sharding::ShardCopy&)> are) {
    return std::ranges::all_of(list_.shards, [&](const sharding::Shard& each) {
      sharding::ShardCopy* const shard = Shard(each.group);
      return shard != nullptr && are(*shard);
    });
  }

  // ---- Time

  env::Duration Patience() const { return 40 * options_.election + seconds(40); }

  // Calls `done` only now and then. `what` is the violation if the time runs out.
  bool Until(env::Duration bound, const std::string& what, absl::FunctionRef<bool()> done) {
    for (const env::Time end = world_.now() + bound; world_.now() < end && violations_.empty();) {
      world_.RunUntil(world_.now() + kLookEvery, [this] { return !violations_.empty(); });
      Look();
      if (violations_.empty() && done()) return true;
    }
    if (violations_.empty()) violations_.Report("progress", what);
    return false;
  }

  void Look() {
    if (sharding::RootCopy* root = Root(); root && root->machine().list().version > list_.version) {
      const size_t before = std::exchange(list_, root->machine().list()).shards.size();
      if (before > 0) ++counts_[list_.shards.size() > before ? "splits" : "merges"];
    }
    for (const sharding::Shard& shard : list_.shards) {
      const std::optional<size_t> i =
          audited_.contains(shard.group) ? std::nullopt : LeaderOf(shard.group);
      if (i && cluster_.host(*i).process() && MemberAt(*i)->Audit(shard.group))
        audited_.insert(shard.group);
    }
    if (!wish_.has_value()) return;
    if (std::ranges::any_of(list_.shards, [&](const auto& shard) {
          return shard.bounds.begin == wish_->keys.front();
        }) != wish_->merge) {
      return wish_.reset();
    }
    if (!random_.Chance(0.3)) return;
    On(AnyMember(), [wish = *wish_](Member& member, member::Host&, env::Time deadline) {
      member.resharder().Ask(kRootGroup, wish, deadline, [](const auto&) {});
    });
  }

  // ---- The operator

  void Reshape(bool merge) {
    const size_t shards = list_.shards.size();
    wish_ = Wish{.merge = merge, .keys = {AnyBorder(random_)}};
    if (merge) wish_->keys = {list_.shards[random_.Between(1, shards - 1)].bounds.begin};
  }

  void Move() {
    member::Where where;
    for (size_t i = 0, first = AnyMember(), n = OneOf<size_t>(random_, {2, 3, 3}); i < n; ++i) {
      where.members.push_back(cluster_.id((first + i) % options_.members));
    }
    const GroupId group =
        random_.Chance(0.25) ? kRootGroup : list_.shards[random_.Below(list_.shards.size())].group;
    On(AnyMember(), [this, where, group](Member&, member::Host& host, env::Time deadline) {
      const placement::StoreRecord* const store = host.stores().Find(group);
      if (store == nullptr) return;
      host.admin().Move(store->name, where, deadline, [this](const auto& moved) {
        counts_["moves"] += moved.ok() && moved->moving() ? 1 : 0;
      });
    });
  }

  void BackUp() {
    On(cluster_.AnyMember(random_, kRootGroup),
       [](Member& member, member::Host&, env::Time) { member.BackUp(kRootGroup); });
  }

  bool AtRest() {
    sharding::RootCopy* const root = Root();
    if (wish_ || root == nullptr || !root->machine().replacements().empty()) return false;
    const auto rests = [](sharding::Copy& copy) { return !copy.group().record().moving(); };
    return root->machine().list().version == list_.version && rests(*root) && AllShards(rests);
  }

  // ---- Faults at the steps of the protocol, which a fault at a random moment hardly ever hits

  void OnCommand(GroupId group, std::string_view command) {
    if (!aims_ || command.empty()) return;
    if (command::Kind{static_cast<uint8_t>(command[0])} == sharding::kStamped) {
      command = sharding::DecodeStamped(command.substr(1)).value().command;
    }
    const command::Kind kind{static_cast<uint8_t>(command[0])};
    const bool rare = kind == sharding::kReplace || kind == sharding::kReplaceStep ||
                      kind == sharding::kImportRequests || kind == sharding::kHorizon ||
                      (kind == sharding::kItem && sharding::DecodeItem(command.substr(1))->kind ==
                                                      sharding::Item::Kind::kSeal);
    // The seal follows the import, and should meet transactions.
    if (kind == sharding::kImport) crowd_.hurry_until = world_.now() + 2 * kLookEvery;
    if (kind == sharding::kPrepare && random_.Chance(0.1)) HoldBack();
    if (!random_.Chance(rare ? 0.1 : settings_.aim)) return;
    const env::Duration delay = env::sim::Upto(random_, 4 * options_.world.network.latency_max);
    world_.After(random_.Chance(0.5) ? env::Duration(0) : delay, [this, group] { Strike(group); });
  }

  // Commits, tickets and items come late, but not so late that a leader changes.
  void HoldBack() {
    const std::optional<size_t> root = LeaderOf(kRootGroup);
    if (!root || world_.now() < next_hold_) return;
    env::sim::Host *from = &cluster_.host(*root), *to = &cluster_.host(AnyMember());
    if (from == to) return;
    if (random_.Chance(0.6)) std::swap(from, to);
    const env::Duration length = env::sim::Upto(random_, options_.election / 2);
    next_hold_ = world_.now() + 2 * length;
    world_.network().Block(*from, *to);
    world_.After(length, [this, from, to] { world_.network().Unblock(*from, *to); });
  }

  void Strike(GroupId group) {
    const std::optional<size_t> victim = random_.Chance(0.3)
                                             ? clients_[random_.Below(clients_.size())].gateway()
                                             : LeaderOf(random_.Chance(0.7) ? group : kRootGroup);
    if (!aims_ || !victim || world_.now() < next_strike_) return;
    env::sim::Host& host = cluster_.host(*victim);
    if (host.process() == nullptr || host.process()->paused()) return;
    ++counts_["aimed faults"];
    const env::Duration length = env::sim::Upto(random_, 4 * options_.election);
    next_strike_ = world_.now() + length;
    if (random_.Chance(0.35))
      return host.Kill(OneOf(random_, {CrashKind::kProcess, CrashKind::kPower}));
    if (random_.Chance(0.3)) {
      host.process()->Pause();
      return world_.After(length, [&host] {
        if (host.process() != nullptr) host.process()->Resume();
      });
    }
    // Its clients still reach it. So do the groups that it shares only with members that are spared.
    const double spared = OneOf(random_, {0.0, 0.3});
    for (size_t i = 0; i < options_.members; ++i) {
      if (i == *victim || random_.Chance(spared)) continue;
      env::sim::Host& other = cluster_.host(i);
      world_.network().Block(host, other);
      world_.network().Block(other, host);
      world_.After(length, [this, &host, &other] {
        world_.network().Unblock(host, other);
        world_.network().Unblock(other, host);
      });
    }
  }

  // ---- Phases

  bool SetUp() {
    for (size_t i = 0; i < options_.members; ++i) cluster_.Start(i);
    const member::NewStore store{.name = std::string(kStoreName),
                                 .kind = std::string(placement::kShardedKind),
                                 .quota_bytes = -1,
                                 .origin = sharding::OriginOf(settings_.split_at),
                                 .shards = static_cast<uint32_t>(settings_.split_at.size() + 1)};
    if (!Until(Patience(), "the store does not come up", [&] {
          On(AnyMember(), [store](Member&, member::Host& host, env::Time deadline) {
            host.admin().Create(store, deadline, [](const auto&) {});
          });
          return !list_.shards.empty();
        })) {
      return false;
    }
    guests_.Start([this](Process& process) {
      process.OnDeath([this] {
        clients_.clear();
        watchers_.clear();
      });
      clients_.emplace_back(process, crowd_).SetUp(settings_.users);
    });
    return Until(Patience(), "the bank does not open",
                 [this] { return clients_.front().idle() && !history_.applied.empty(); });
  }

  bool FaultsPhase() {
    Process& process = *guests_.process();
    process.Post([this, &process] {
      if (settings_.users) clients_.front().ChangeRights(false);
      for (size_t n = 0; n < options_.clients; ++n) clients_.emplace_back(process, crowd_).Work();
      for (size_t n = 0; n < options_.watchers; ++n) watchers_.emplace_back(process, crowd_);
    });
    nemesis_.Start();
    aims_ = options_.AnyFault();
    const env::Time end = world_.now() + options_.safety_phase;
    return Until(options_.safety_phase + seconds(1), "", [&] {
      const size_t shards = list_.shards.size();
      if (!wish_ && random_.Chance(0.05))
        Reshape(shards >= kMostShards || (shards > 2 && random_.Chance(0.5)));
      if (aims_ && random_.Chance(0.1)) HoldBack();
      if (random_.Chance(0.01)) Move();
      if (random_.Chance(0.01)) BackUp();
      return world_.now() >= end;
    });
  }

  bool Heal() {
    nemesis_.Heal();
    aims_ = crowd_.may_compact = false;
    for (size_t i = 0; i < options_.members; ++i) cluster_.host(i).SetWallClockOffset({});
    // Links between members come back after a pause, and the last compactions may be on their way.
    const env::Time settled = world_.now() + 4 * options_.election + seconds(1);
    return Until(Patience(), "a replacement or a move does not come to an end", [&] {
      return world_.now() >= settled && cluster_.CaughtUp() && AtRest() &&
             AllShards([](auto& shard) { return shard.group().serves(); });
    });
  }

  // No client may get an error here.
  bool CalmPhase() {
    crowd_.calm = true;
    const auto until_more = [this](std::string_view count, const std::function<void()>& order) {
      const size_t before = counts_[count];
      return Until(Patience(), fmt::format("without faults, there are no more {}", count), [&] {
        if (counts_[count] == before && AtRest()) order();
        return counts_[count] > before && AtRest();
      });
    };
    return until_more("splits", [this] { Reshape(false); }) &&
           until_more("moves", [this] { Move(); }) &&
           until_more("merges", [this] { Reshape(true); }) &&
           until_more("backups", [this] { BackUp(); });
  }

  bool Stop() {
    crowd_.stopping = true;
    const auto is_drained = [](sharding::ShardCopy& shard) {
      return shard.machine().parts() == 0 && shard.group().lessor().count() == 0;
    };
    return Until(Patience(), "a client gets no answer",
                 [this] { return std::ranges::all_of(clients_, &Client::idle); }) &&
           Until(Patience(), "a lease, an item or a part stays",
                 [&] {
                   return AtRest() && Root()->group().lessor().count() == 0 &&
                          Root()->machine().feeds().size() == 0 && AllShards(is_drained);
                 }) &&
           Until(Patience(), "a watch does not catch up", [this] {
             return std::ranges::all_of(watchers_, [this](const Watcher& watcher) {
               return watcher.revision() >= history_.applied.rbegin()->first;
             });
           });
  }

  // A gateway has died after its prepare.
  bool DeadGatewayTrial() {
    etcd::TxnRequest txn;
    txn.compare.push_back({.key = kBankBegin, .range_end = kKeysEnd, .value = {}});
    const sharding::Shard shard = list_.Owner(kBankBegin);
    const std::string prepare =
        sharding::PrepareCommand({}, {.user = settings_.users ? "root" : ""}, txn, shard.bounds);
    On(AnyMember(), [shard, prepare](Member& member, member::Host&, env::Time deadline) {
      member.order().FindStore(kRootGroup)->Write(shard.group, prepare, deadline, [](const auto&) {
      });
    });
    const auto has_none = [](sharding::ShardCopy& each) { return each.machine().parts() == 0; };
    return Until(Patience(), "a part is not stored", [&] { return !AllShards(has_none); }) &&
           Until(2 * options_.election, "the part of a dead gateway stays",
                 [&] { return AllShards(has_none); });
  }

  const RunOptions& options_;
  const Settings settings_;
  Counts counts_;
  Violations violations_;
  History history_;
  Crowd crowd_{options_, history_, violations_, counts_, settings_.weights};
  std::map<size_t, std::weak_ptr<Member>> members_;
  std::deque<Client> clients_;
  std::deque<Watcher> watchers_;
  env::sim::World world_;
  Random random_ = world_.random().Fork();
  Cluster cluster_{world_, options_, violations_};
  Nemesis nemesis_{world_, cluster_, options_};
  env::sim::Host& guests_ = world_.AddHost("clients");
  sharding::ShardList list_;  // the newest that a leader of the root has had
  std::set<GroupId> audited_;
  std::optional<Wish> wish_;
  bool aims_ = false;
  env::Time next_strike_, next_hold_;
};

}  // namespace

std::string AnyBorder(Random& random) {
  if (random.Chance(0.4)) return kBankBegin + std::to_string(random.Between(1, kAccounts - 1));
  return KeyName(random.Below(kOtherKeys));
}

RunResult RunSharded(const RunOptions& options, const Settings& settings, bool log) {
  return RunWithLog<ShardedRun>(options, log, settings);
}

}  // namespace cairn::sim::shard
