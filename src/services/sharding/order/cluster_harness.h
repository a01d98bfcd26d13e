// For tests: several simulated members that have sharded stores.
#pragma once

#include <gtest/gtest.h>

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "src/cluster/member/group_member.h"
#include "src/cluster/member/trio_harness.h"
#include "src/services/sharding/order/order.h"
#include "src/services/sharding/state/root_machine.h"
#include "src/services/sharding/state/shard_machine.h"

namespace cairn::sharding {

// A base class. Set the hooks, then call StartAll. Call End in the test's destructor if the hooks
// refer to the test.
class ClusterHarness : public member::TrioBase {
 protected:
  explicit ClusterHarness(size_t members = kMembers, uint64_t seed = 1,
                          const env::sim::WorldOptions& options = {})
      : TrioBase(seed, options, members), orders_(members), below_(members), above_(members) {
    on_started_ = [this](size_t i, env::sim::Process& process) {
      below_[i] = make_below_(i, process);
      orders_[i] = MakeOrders(*processes_[i]);
      above_[i] = make_above_(i, process);
    };
    on_dying_ = [this](size_t i) {
      above_[i] = nullptr;
      orders_[i].clear();
      below_[i] = nullptr;
    };
  }
  ~ClusterHarness() { End(); }

  void StartAll() {
    for (size_t i = 0; i < hosts_.size(); ++i) Run(i);
    had_log_ = true;
    EXPECT_TRUE(Until([&] {
      return std::ranges::all_of(members_, [](member::GroupMember* first) {
        return first->versions().Allows(version::kSeventh);
      });
    }));
  }
  // Starts a member that is down.
  void Run(size_t i) {
    Start(i, [this](member::MemberOptions& options, env::sim::Process& process) {
      options.speaks.highest = version::kSeventh;
      options.had_log = had_log_;
      options.membership.healthy_after = {};
      options.replica.ticks_per_heartbeat = 2;
      AddStoreKinds(options);
      adjust_(options, process);
    });
    ASSERT_TRUE(Until([&] { return !orders_[i].empty(); })) << opened_[i].ToString();
  }

  // The loop of a running member that has this group, or would have it.
  member::HostView& LoopOf(size_t i, GroupId group = kFirstGroup) {
    return processes_[i]->On(member::LaneById(group, processes_[i]->views().size()));
  }
  Order& OrderOf(size_t i, GroupId group = kFirstGroup) {
    return *orders_[i][LoopOf(i, group).lane()];
  }
  // Null: the member is down, or has no open copy.
  member::GroupMember* CopyAt(size_t i, GroupId group) {
    member::StoreCopy* const copy = processes_[i] ? LoopOf(i, group).Find(group) : nullptr;
    return copy != nullptr ? &member::GroupMember::Of(*copy) : nullptr;
  }

  // Runs `task` on a member's first loop, or on that of `group`, and returns after that.
  void On(size_t i, const std::function<void()>& task) { On(i, kFirstGroup, task); }
  void On(size_t i, GroupId group, const std::function<void()>& task) {
    bool ran = false;
    LoopOf(i, group).executor().Post([&] {
      task();
      ran = true;
    });
    CHECK(Until([&] { return ran; }));
  }
  // Runs `call(deadline, done)` on the first loop. The outcome is empty until `done` has got a Result.
  template <class T>
  using Later = std::shared_ptr<std::optional<Result<T>>>;
  template <class T, class Call>
  Later<T> Begin(size_t i, Call call, env::Duration timeout = env::seconds(10)) {
    const auto outcome = std::make_shared<std::optional<Result<T>>>();
    On(i, [&] {
      call(LoopOf(i).executor().Now() + timeout, [outcome](const auto& result) {
        *outcome = result.ok() ? Result<T>(T(*result)) : Result<T>(result.status());
      });
    });
    return outcome;
  }
  template <class T>
  Result<T> Wait(const Later<T>& outcome) {
    Until([&] { return outcome->has_value(); });
    return outcome->value_or(Status(StatusCode::kUnknown, "no answer"));
  }
  template <class T, class Call>
  Result<T> Await(size_t i, Call call, env::Duration timeout = env::seconds(10)) {
    return Wait(Begin<T>(i, call, timeout));
  }

  member::Where Among(const std::vector<size_t>& members) const {
    member::Where where;
    for (const size_t i : members) where.members.push_back(first_[i].id);
    return where;
  }
  // Returns the root's group, once all running members know the store. Its shards have the next
  // groups.
  GroupId CreateStore(const std::string& name, const std::vector<std::string>& split_at,
                      const member::Where& where = {}) {
    const member::NewStore store{.name = name,
                                 .kind = std::string(placement::kShardedKind),
                                 .where = where,
                                 .origin = OriginOf(split_at),
                                 .shards = static_cast<uint32_t>(split_at.size() + 1)};
    const GroupId root = Await<placement::StoreRecord>(0, [&](env::Time by, const auto& done) {
                           processes_[0]->admin().Create(store, by, done);
                         })->group;
    EXPECT_TRUE(Until([&] {
      return std::ranges::all_of(orders_, [&](const Orders& of_member) {
        return std::ranges::all_of(of_member,
                                   [&](const auto& o) { return o->FindStore(root) != nullptr; });
      });
    }));
    return root;
  }
  Result<Now> NowAt(size_t i, GroupId root) {
    return Await<Now>(
        i, [&](env::Time by, const auto& done) { OrderOf(i).FindStore(root)->AskNow(by, done); });
  }
  // Waits for a running member that leads the group, and returns the one with the highest term.
  size_t LeaderOf(GroupId group) {
    size_t leader = 0;
    EXPECT_TRUE(Until([&] {
      Term highest;
      for (size_t i = 0; i < hosts_.size(); ++i) {
        member::GroupMember* const copy = CopyAt(i, group);
        if (copy == nullptr || copy->replica().leader() != first_[i].id) continue;
        if (copy->replica().term() > highest) leader = i;
        highest = std::max(highest, copy->replica().term());
      }
      return highest != Term();
    }));
    return leader;
  }

  Adjust adjust_ = [](member::MemberOptions&, env::sim::Process&) {};
  // They make what a member has before its Order, such as etcd's front end, and what it has on top.
  using Make = std::function<std::shared_ptr<void>(size_t i, env::sim::Process&)>;
  Make make_below_ = [](size_t, env::sim::Process&) { return nullptr; };
  Make make_above_ = make_below_;
  std::vector<Orders> orders_;  // empty while the member is down

 private:
  std::vector<std::shared_ptr<void>> below_, above_;
  bool had_log_ = false;
};

}  // namespace cairn::sharding
