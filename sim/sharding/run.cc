#include "sim/sharding/run.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <deque>
#include <functional>
#include <set>

#include "sim/sharding/checker.h"
#include "sim/sharding/member.h"
#include "sim/simulation.h"
#include "sim/transactions.h"
#include "src/services/sharding/state/root_machine.h"
#include "src/services/sharding/state/shard_machine.h"

namespace cairn::sim::shard {
namespace {

using env::seconds;
using env::sim::CrashKind;
using env::sim::Process;
using ReshardRequest = sharding::Resharder::ReshardRequest;

constexpr env::Duration kLookEvery = env::milliseconds(50);
constexpr size_t kMostShards = 5;

class ShardedRun final : public Simulation {
 public:
  ShardedRun(const RunOptions& options, const Settings& settings)
      : Simulation(options, {.patience = UsualTimeout(options),
                             .look_every = kLookEvery,
                             .counted = {"aimed faults", "answers", "backups", "broken links",
                                         "changes of rights", "events", "late repetitions",
                                         "merges", "moves", "refusals", "repeated writes", "splits",
                                         "transfers", "unknown outcomes"}}),
        settings_(settings) {
    const auto adjust = [seed = options.seed](size_t i, member::MemberOptions& member) {
      // Members with different numbers of loops must work together.
      const size_t loops = member.loops.count;
      if (loops > 1)
        member.loops.count = std::array{loops, loops, loops - 1, size_t{1}}[(seed + i) % 4];
      member.replica.ticks_per_heartbeat = 2;  // the ticks of so many groups would be most turns
      // Such a run keeps no log for a member that is behind. But a move ends under load only if the
      // log stays while its snapshot is fetched, and no server can switch that off.
      if (member.replica.max_log_behind_bytes == 0) {
        member.replica.max_entries_behind = 0;
        member.replica.max_log_behind_bytes = replica::Tuning().max_log_behind_bytes;
      }
      sharding::AddStoreKinds(member);
    };
    cluster_.SetExtension({adjust, std::bind_front(&ShardedRun::Serve, this)});
  }

 private:
  // ---- Members

  std::shared_ptr<void> Serve(size_t i, Process& process, member::Host& host) {
    if (!process.alive()) return nullptr;
    // Shards change only when the run asks for it.
    auto member = std::make_shared<Member>(
        process, host, cluster_.NewClientPort(process), cluster_.id(i), crowd_,
        sharding::ReshardOptions{.piece_bytes = settings_.piece_bytes,
                                 .bulk_bytes = settings_.bulk_bytes,
                                 .split_load = 1e9,
                                 .merge_bytes = 0});
    const auto aim = [this](sharding::Copy& copy) {
      cluster_.checks(copy.group().id())
          .SetCommandObserver(std::bind_front(&ShardedRun::OnCommand, this, copy.group().id()));
    };
    for (const std::unique_ptr<sharding::Order>& order : member->orders()) {
      order->ExtendRoots(aim);
      order->ExtendShards(aim);
    }
    members_[i] = member;
    return member;
  }

  // Runs `task` on the loop of `group` at member `i`, if that is up.
  using Task = std::function<void(Member&, member::HostView&, env::Time deadline)>;
  void On(size_t i, GroupId group, Task task) {
    if (cluster_.host(i).process() == nullptr || MemberAt(i) == nullptr) return;
    const auto views = cluster_.process(i)->views();
    member::HostView* const loop = views[member::LaneById(group, views.size())];
    loop->executor().Post([this, i, loop, run = std::move(task)] {
      Member* const member = MemberAt(i);
      if (member == nullptr || cluster_.member(i) == nullptr) return;
      run(*member, *loop, loop->executor().Now() + seconds(5));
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
    const std::optional<size_t> i = LeaderOf(root_);
    return i ? MemberAt(*i)->order(root_).FindRoot(root_) : nullptr;
  }
  sharding::ShardCopy* Shard(GroupId group) {
    const std::optional<size_t> i = LeaderOf(group);
    return i ? MemberAt(*i)->order(group).FindShard(group) : nullptr;
  }
  bool AllShards(absl::FunctionRef<bool(sharding::ShardCopy&)> are) {
    return std::ranges::all_of(list_.shards, [&](const sharding::Shard& each) {
      sharding::ShardCopy* const shard = Shard(each.group);
      return shard != nullptr && are(*shard);
    });
  }

  void BeforeLook() override {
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
    if (!reshard_request_.has_value()) return;
    if (std::ranges::any_of(list_.shards, [&](const auto& shard) {
          return shard.bounds.begin == reshard_request_->keys.front();
        }) != reshard_request_->merge) {
      return reshard_request_.reset();
    }
    if (!random_.Chance(0.3)) return;
    On(AnyMember(), kStoreGroup,
       [this, reshard = *reshard_request_](Member& member, member::HostView&, env::Time deadline) {
         member.resharder(kStoreGroup).Ask(root_, reshard, deadline, [](const auto&) {});
       });
  }

  // ---- The operator

  bool IsSharded() const { return !list_.shards.empty(); }

  void MakeSharded() {
    On(AnyMember(), kFirstGroup, [this](Member&, member::HostView& host, env::Time deadline) {
      if (host.stores().last_group() != kStoreGroup) return;
      crowd_.hurry_until = world_.now() + kLookEvery;
      host.admin().MakeSharded(std::string(kStoreName), deadline, [](const auto&) {});
    });
  }

  void Reshape(bool merge) {
    const size_t shards = list_.shards.size();
    reshard_request_ = ReshardRequest{.merge = merge, .keys = {AnyBorder(random_)}};
    if (merge) reshard_request_->keys = {list_.shards[random_.Between(1, shards - 1)].bounds.begin};
  }

  void Move() {
    member::Where where;
    for (size_t i = 0, first = AnyMember(), n = OneOf<size_t>(random_, {2, 3, 3}); i < n; ++i) {
      where.members.push_back(cluster_.id((first + i) % options_.members));
    }
    const GroupId group =
        random_.Chance(0.25) ? root_ : list_.shards[random_.Below(list_.shards.size())].group;
    On(AnyMember(), group,
       [this, where, group](Member&, member::HostView& host, env::Time deadline) {
         const placement::StoreRecord* const store = host.stores().Find(group);
         if (store == nullptr) return;
         host.admin().Move(store->name, where, deadline, [this](const auto& moved) {
           counts_["moves"] += moved.ok() && moved->moving() ? 1 : 0;
         });
       });
  }

  void BackUp() {
    On(cluster_.AnyMember(random_, root_), root_,
       [this](Member& member, member::HostView&, env::Time) { member.BackUp(root_); });
  }

  bool AtRest() {
    sharding::RootCopy* const root = Root();
    if (reshard_request_ || root == nullptr || !root->machine().replacements().empty())
      return false;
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
    const bool rare =
        kind == sharding::kReplace || kind == sharding::kReplaceStep ||
        kind == sharding::kImportRequests || kind == sharding::kHorizon ||
        (kind == sharding::kItem &&
         codec::Parse<sharding::Item>(command.substr(1))->kind == sharding::Item::Kind::kSeal);
    // The seal follows the import, and should meet transactions.
    if (kind == sharding::kImport) crowd_.hurry_until = world_.now() + 2 * kLookEvery;
    if (kind == sharding::kPrepare && random_.Chance(0.1)) HoldBack();
    if (!random_.Chance(kind == sharding::kConvert ? 0.5 : rare ? 0.1 : settings_.aim)) return;
    const env::Duration delay = env::sim::Upto(random_, 4 * options_.world.network.latency_max);
    world_.After(random_.Chance(0.5) ? env::Duration(0) : delay, [this, group] { Strike(group); });
  }

  // Commits, tickets and items come late, but not so late that a leader changes.
  void HoldBack() {
    const std::optional<size_t> root = LeaderOf(root_);
    if (!root || world_.now() < next_hold_) return;
    env::sim::Host *from = &cluster_.host(*root), *to = &cluster_.host(AnyMember());
    if (from == to) return;
    if (random_.Chance(0.6)) std::swap(from, to);
    const env::Duration length = env::sim::Upto(random_, options_.election / 2);
    next_hold_ = world_.now() + 2 * length;
    BlockFor(*from, *to, length);
  }

  void Strike(GroupId group) {
    const std::optional<size_t> victim = random_.Chance(0.3)
                                             ? clients_[random_.Below(clients_.size())].gateway()
                                             : LeaderOf(random_.Chance(0.7) ? group : root_);
    if (!aims_ || !victim || world_.now() < next_strike_) return;
    env::sim::Host& host = cluster_.host(*victim);
    if (host.process() == nullptr || host.process()->paused()) return;
    ++counts_["aimed faults"];
    const env::Duration length = env::sim::Upto(random_, 4 * options_.election);
    next_strike_ = world_.now() + length;
    if (random_.Chance(0.35))
      return host.Kill(OneOf(random_, {CrashKind::kProcess, CrashKind::kPower}));
    if (random_.Chance(0.3)) return PauseFor(host, length);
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

  void SetUp() override {
    member::NewStore store{.name = std::string(kStoreName),
                           .kind = std::string(placement::kShardedKind),
                           .quota_bytes = -1,
                           .origin = sharding::OriginOf(settings_.split_at),
                           .shards = static_cast<uint32_t>(settings_.split_at.size() + 1)};
    if (begins_plain_) store = {.name = std::string(kStoreName), .quota_bytes = -1};
    if (!Must("the store does not come up", [&] {
          On(AnyMember(), kFirstGroup,
             [store](Member&, member::HostView& host, env::Time deadline) {
               host.admin().Create(store, deadline, [](const auto&) {});
             });
          return begins_plain_ ? LeaderOf(kStoreGroup).has_value() : IsSharded();
        })) {
      return;
    }
    client_host_.Start([this](Process& process) {
      process.OnDeath([this] {
        clients_.clear();
        watchers_.clear();
      });
      clients_.emplace_back(process, crowd_).SetUp(settings_.users);
    });
    const auto open = [this] { return clients_.front().idle() && !history_.applied.empty(); };
    if (!Must("the bank does not open", open)) return;
    Process& process = *client_host_.process();
    process.Post([this, &process] {
      if (settings_.users) clients_.front().ChangeRights(false);
      for (size_t n = 0; n < options_.clients; ++n) clients_.emplace_back(process, crowd_).Work();
      for (size_t n = 0; n < options_.watchers; ++n) watchers_.emplace_back(process, crowd_);
    });
  }

  void UnderFaults() override {
    aims_ = options_.AnyFault();
    Until(options_.safety_phase, [this] {
      if (!IsSharded()) {
        if (settings_.sharded == Settings::Sharded::kUnderFaults && random_.Chance(0.05))
          MakeSharded();
        return false;
      }
      const size_t shards = list_.shards.size();
      if (!reshard_request_ && random_.Chance(0.05))
        Reshape(shards >= kMostShards || (shards > 2 && random_.Chance(0.5)));
      if (aims_ && random_.Chance(0.1)) HoldBack();
      if (random_.Chance(0.01)) Move();
      if (random_.Chance(0.01)) BackUp();
      return false;
    });
  }

  void AfterFaults() override {
    if (Heal() && CalmPhase() && Stop() && DeadGatewayTrial() && BrokenLinkTrial())
      Check(history_, violations_);
  }

  // Each piece of a split or a merge waits for a sync, so tiny pieces can take over a minute.
  env::Duration copy_time() const { return (settings_.piece_bytes < 1000 ? 3 : 1) * patience(); }

  bool Heal() {
    aims_ = crowd_.may_compact = false;
    SetWallClocks({});
    // Links between members come back after a pause, and the last compactions may be on their way.
    const env::Time settled = world_.now() + 4 * options_.election + seconds(1);
    return Must(copy_time(), "a replacement or a move does not come to an end", [&] {
      if (world_.now() < settled || !cluster_.CaughtUp()) return false;
      if (!IsSharded()) return Root() == nullptr;
      return AtRest() && AllShards([](auto& shard) { return shard.group().serves(); });
    });
  }

  // No client may get an error here.
  bool CalmPhase() {
    crowd_.calm = true;
    crowd_.snapshot_waits = [this] {
      for (size_t i = 0; i < options_.members; ++i) {
        if (cluster_.member(i) == nullptr) continue;
        for (GroupId group = kStoreGroup; group <= cluster_.process(i)->stores().last_group();
             ++group.value) {
          member::GroupMember* const copy = cluster_.member(i, group);
          if (copy != nullptr && StoppedForSnapshot(copy)) return true;
        }
      }
      return false;
    };
    const auto until_more = [this](std::string_view count, env::Duration time,
                                   const std::function<void()>& order) {
      const size_t before = counts_[count];
      return Must(time, fmt::format("without faults, there are no more {}", count), [&] {
        if (counts_[count] == before && AtRest()) order();
        return counts_[count] > before && AtRest();
      });
    };
    const auto sharded = [this] {
      if (!IsSharded()) MakeSharded();
      return IsSharded();
    };
    return (IsSharded() || Must("a plain store does not become sharded", sharded)) &&
           until_more("splits", copy_time(), [this] { Reshape(false); }) &&
           until_more("moves", patience(), [this] { Move(); }) &&
           until_more("merges", copy_time(), [this] { Reshape(true); }) &&
           until_more("backups", patience(), [this] { BackUp(); });
  }

  bool Stop() {
    crowd_.stopping = true;
    const auto is_drained = [](sharding::ShardCopy& shard) {
      return shard.machine().parts() == 0 && shard.group().lessor().count() == 0;
    };
    return Must("a client gets no answer",
                [this] { return std::ranges::all_of(clients_, &Client::idle); }) &&
           Must("a lease, an item or a part stays",
                [&] {
                  return AtRest() && Root()->group().lessor().count() == 0 &&
                         Root()->machine().feeds().size() == 0 && AllShards(is_drained);
                }) &&
           Must("a watch does not catch up", [this] {
             return std::ranges::all_of(watchers_, [this](const Watcher& watcher) {
               return watcher.revision() >= history_.applied.rbegin()->first;
             });
           });
  }

  // A gateway has died after its prepare.
  bool DeadGatewayTrial() {
    if (!Wait(8 * options_.election)) return false;  // until the root has forgotten slow commits
    etcd::TxnRequest txn;
    txn.compare.push_back({.key = kBankBegin, .range_end = kKeysEnd, .value = {}});
    const sharding::Shard shard = list_.Owner(kBankBegin);
    const std::string prepare =
        sharding::PrepareCommand({}, {.user = settings_.users ? "root" : ""}, txn, shard.bounds);
    On(AnyMember(), kFirstGroup,
       [this, shard, prepare](Member& member, member::HostView&, env::Time deadline) {
         member.order(kFirstGroup)
             .FindStore(root_)
             ->Write(shard.group, prepare, deadline, [](const auto&) {});
       });
    const auto has_none = [](sharding::ShardCopy& each) { return each.machine().parts() == 0; };
    return Must("a part is not stored", [&] { return !AllShards(has_none); }) &&
           Must(2 * options_.election, "the part of a dead gateway stays",
                [&] { return AllShards(has_none); });
  }

  // The leaders of the root and of a shard lose their link for good.
  bool BrokenLinkTrial() {
    if (random_.Chance(0.5)) return true;
    const std::optional<size_t> a = LeaderOf(root_),
                                b = LeaderOf(
                                    list_.shards[random_.Below(list_.shards.size())].group);
    if (!a || !b || a == b) {
      cluster_.excuses().Skip("trials of a broken link, for lack of two leaders");
      return true;
    }
    ++counts_["broken links"];
    crowd_.calm = false;
    world_.network().Block(cluster_.host(*a), cluster_.host(*b));
    world_.network().Block(cluster_.host(*b), cluster_.host(*a));
    client_host_.process()->Post([this] {
      for (Client& client : clients_) client.UseAllShards();
    });
    return Wait(kLookEvery) && Must("one broken link stops a shard", [this] {
             return std::ranges::all_of(clients_, &Client::idle);
           });
  }

  const Settings settings_;
  const bool begins_plain_ = settings_.sharded != Settings::Sharded::kAtOnce;
  const GroupId root_{kStoreGroup.value + (begins_plain_ ? 1 : 0)};
  History history_;
  Crowd crowd_{options_, history_, violations_, counts_, cluster_.excuses(), settings_.weights};
  std::map<size_t, std::weak_ptr<Member>> members_;
  std::deque<Client> clients_;
  std::deque<Watcher> watchers_;
  env::sim::Host& client_host_ = world_.AddHost("clients");
  sharding::ShardList list_;  // the newest that a leader of the root has had
  std::set<GroupId> audited_;
  std::optional<ReshardRequest> reshard_request_;
  bool aims_ = false;
  env::Time next_strike_, next_hold_;
};

}  // namespace

std::string AnyBorder(Random& random) {
  if (random.Chance(0.4)) return kBankBegin + std::to_string(random.Between(1, kAccounts - 1));
  return KeyName(random.Below(kOtherKeys));
}

RunResult RunSharded(const RunOptions& options, const Settings& settings, bool log) {
  return ShardedRun(options, settings).Go(log);
}

}  // namespace cairn::sim::shard
