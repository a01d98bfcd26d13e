// For tests: the state machines of a sharded store, without logs. The harness is all their leaders.
#pragma once

#include <gtest/gtest.h>

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "src/cluster/apply/applier.h"
#include "src/services/sharding/state/root_machine.h"
#include "src/services/sharding/state/shard_machine.h"
#include "src/store/mvcc/store_harness.h"

namespace cairn::sharding {

template <class Machine>
class GroupHarness {
 public:
  explicit GroupHarness(GroupId group) : group_(group), files_(group.value) { Restart(); }

  Machine& machine() { return *life_->machine; }
  mvcc::Store& store() { return files_.store(); }
  lease::Lessor& lessor() { return life_->lessor; }
  auth::Directory& directory() { return life_->directory; }
  mvcc::StoreHarness& files() { return files_; }

  Result<std::string> Apply(std::string_view command) {
    apply::Applier::Reply reply = life_->applier.Apply(files_.next(), command, true);
    while (!reply.has_value()) reply = life_->applier.Continue();
    return *std::move(reply);
  }
  // From then on the machine knows only what its records say.
  void Restart() {
    if (life_.has_value()) {
      files_.FlushAll();
      life_.reset();
      files_.Restart();
    }
    life_.emplace(group_, store());
  }

 private:
  struct Life {
    Life(GroupId group, mvcc::Store& store)
        : cluster(ClusterId(1), store, {{NodeId(1), "m", {"http://m:2380"}, {}, false}}),
          alarms(store),
          directory(store),
          lessor(store),
          loaded(lessor.Load()),
          versions(store, {}),
          machine(Machine::Make({group, store, lessor, alarms, directory, cluster, versions, {}})
                      .value()),
          applier(store, cluster, *machine, NodeId(1), /*slice_keys=*/2, group) {
      EXPECT_TRUE(loaded.ok());
    }
    membership::Cluster cluster;
    alarm::Alarms alarms;
    auth::Directory directory;
    lease::Lessor lessor;
    Status loaded;
    version::Versions versions;
    std::unique_ptr<Machine> machine;
    apply::Applier applier;
  };

  const GroupId group_;
  mvcc::StoreHarness files_;
  std::optional<Life> life_;
};

class MachinesHarness {
 public:
  explicit MachinesHarness(const std::vector<Shard>& shards) {
    next_ = codec::Parse<Block>(*root_.Apply(ReserveCommand(Term(1), 1 << 24))).value().first;
    EXPECT_TRUE(AtRoot(CreateCommand(shards)).ok());
  }

  GroupHarness<RootMachine>& root() { return root_; }
  GroupHarness<ShardMachine>& shard(GroupId group) {
    return shards_.try_emplace(group, group).first->second;
  }
  const ShardList& list() { return root_.machine().list(); }

  static std::string WithStamp(const Stamp& stamp, std::string_view command) {
    std::string stamped;
    EncodeStamped(stamp, command, &stamped);
    return stamped;
  }
  Result<std::string> AtRoot(std::string_view command) {
    if (!RootNeedsStamp(command)) return root_.Apply(command);
    return root_.Apply(WithStamp({Term(1), next_++}, command));
  }
  Stamp Ticket(GroupId group, std::string_view command) {
    Stamp stamp{Term(1), next_++, root_.machine().feeds().Newest(group), root_.lessor().applied()};
    LeasesOf(command, &stamp.leases);
    std::erase_if(stamp.leases, [this](int64_t id) { return !root_.lessor().Find(id); });
    return stamp;
  }
  void Feed(GroupId group) {
    std::vector<std::string> items;
    root_.machine().feeds().Commands(group, shard(group).machine().item(), next_, SIZE_MAX, &items);
    for (const std::string& item : items) EXPECT_EQ(shard(group).Apply(item).status(), OkStatus());
  }
  Result<std::string> AtShard(GroupId group, std::string_view command) {
    Feed(group);
    return shard(group).Apply(WithStamp(Ticket(group, command), command));
  }
  void RestartAll() {
    root_.Restart();
    for (auto& [group, each] : shards_) each.Restart();
  }

  // All keys of the store, as "key=value ".
  std::string Keys() {
    std::string text;
    for (const Shard& each : list().shards) {
      Feed(each.group);
      for (const auto& kv : shard(each.group).files().Range({.keys = Bounds().range()}).kvs) {
        text += kv.key + "=" + kv.value + " ";
      }
    }
    return text;
  }

 private:
  GroupHarness<RootMachine> root_{GroupId(2)};
  std::map<GroupId, GroupHarness<ShardMachine>> shards_;
  int64_t next_ = 0;
};

}  // namespace cairn::sharding
