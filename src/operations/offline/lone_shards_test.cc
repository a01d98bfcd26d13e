// What `cairn recover` does with a sharded store of which a survivor has only the logs.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "proto/etcd/rpc.pb.h"
#include "src/cluster/datadir/folder_members_harness.h"
#include "src/cluster/member/groups/group_folders.h"
#include "src/operations/offline/lone_member.h"
#include "src/replication/replica/batch.h"
#include "src/services/sharding/state/machines_harness.h"
#include "src/store/auth/records.h"
#include "src/store/mvcc/files/files_home.h"

namespace cairn::offline::lone_shards_test {
namespace {

using ::testing::HasSubstr;

constexpr GroupId kRoot{2}, kLow{3}, kHigh{4};
constexpr char kGroups[] = "/data/member/groups";
constexpr char kNewRoot[] = "/data/member/groups/seed.10";

std::string CommandOf(command::Kind kind, const google::protobuf::MessageLite& request) {
  std::string command;
  etcd::EncodeCommand({}, kind, request.SerializeAsString(), &command);
  return command;
}

class ShardedSurvivor : public ::testing::Test, public datadir::FolderMembers {
 protected:
  ShardedSurvivor() : FolderMembers(1) {
    const std::vector<sharding::Shard> shards = {{kLow, {"", "m"}}, {kHigh, {"m", ""}}};
    logs_[kRoot] = {sharding::ReserveCommand(Term(1), 1 << 24)};
    next_ = codec::Parse<sharding::Block>(*root_.Apply(logs_[kRoot][0])).value().first;
    logs_[kRoot].push_back(AtRoot(sharding::CreateCommand(shards)));
  }
  ~ShardedSurvivor() override { End(); }

  // Returns the entry for the root's log.
  std::string AtRoot(const std::string& command) {
    std::string stamped = sharding::MachinesHarness::WithStamp({Term(1), next_++}, command);
    EXPECT_EQ(root_.Apply(stamped).status(), OkStatus());
    return stamped;
  }
  void Offline(const std::function<void(env::Env)>& use) {
    FolderMembers::Offline(
        0, [&use](env::sim::Process& process) { use(process.env()); }, [this] { work_.reset(); });
  }
  // The shards get all items, and then puts of `value_bytes`. Another member had copies too.
  void Write(int puts = 0, size_t value_bytes = 0) {
    Begin(0);
    ASSERT_TRUE(Until([&] { return Leads(0); }));
    Kill(0);
    const sharding::Feeds& feeds = root_.machine().feeds();
    for (const auto& [group, key] : {std::pair{kLow, "a"}, std::pair{kHigh, "z"}}) {
      feeds.Commands(group, 0, INT64_MAX, SIZE_MAX, &logs_[group]);
      etcdserverpb::PutRequest put;
      put.set_key(key);
      put.set_value(std::string(value_bytes, 'v'));
      for (int n = 0; n < puts; ++n) {
        logs_[group].push_back(sharding::MachinesHarness::WithStamp(
            {Term(1), next_++, feeds.Newest(group)}, CommandOf(command::Kind::kPut, put)));
      }
    }
    Offline([this](env::Env env) { WriteFiles(env); });
  }
  void WriteFiles(env::Env env) {
    wal::Options options;
    options.directory = datadir::kWal;
    options.segment_bytes = 1 << 20;
    const std::shared_ptr<wal::Wal> log = wal::Wal::Open(env, options).value();
    work_ = log;
    member::Catalog catalog;
    catalog.map = {1, kHigh};
    const std::vector<NodeId> both = {NodeId(1), first_[0].id};
    BytesArena arena(0);
    for (const auto& [group, commands] : logs_) {
      const bool root = group == kRoot;
      catalog.map.Add({.group = group,
                       .name = root ? "shop" : placement::ShardName("shop", group.value - 2),
                       .kind = std::string(root ? placement::kShardedKind : placement::kShardKind),
                       .first = {both},
                       .wanted = {both},
                       .holders = both,
                       .owner = root ? GroupId() : kRoot});
      LogIndex index;
      std::vector<SharedBytes> entries;
      entries.reserve(commands.size());
      std::string batch;
      replica::StartBatch({}, &batch);
      const size_t alone = commands.size() - (root ? 0 : batched_puts_);
      for (size_t i = 0; i < alone; ++i)
        entries.push_back(replica::TagCommand(arena, {}, commands[i]));
      for (size_t i = alone; i < commands.size(); ++i) replica::AddToBatch(commands[i], &batch);
      if (alone < commands.size()) entries.push_back(SharedBytes::Copy(batch));
      for (const SharedBytes& data : entries) {
        index = index.Next();
        wal::Write write;
        write.group = group;
        write.hard_state = raft::HardState{Term(1), kNobody, index};
        write.entries = {{Term(1), index, raft::EntryType::kNormal, data}};
        log->Append(std::move(write), [](const Status& s) { EXPECT_EQ(s, OkStatus()); });
      }
    }
    EXPECT_EQ(member::WriteCatalog(env.files, kGroups, catalog), OkStatus());
  }
  // What the command says.
  std::string Recover() {
    std::string told;
    Status done;
    Offline([&](env::Env env) {
      auto plan = PlanLoneMember(env, folder_);
      told = plan.ok() ? Describe(*plan) : plan.status().ToString();
      if (!plan.ok() || plan->alone_already) return;
      plan->stores.fence = fence_;
      done = {StatusCode::kInternal, "not done"};
      work_ = MakeLoneMember(env, folder_, *plan, true, [&done](const Status& s) { done = s; });
    });
    EXPECT_EQ(done, OkStatus());
    return told;
  }

  sharding::GroupHarness<sharding::RootMachine> root_{kRoot};
  std::map<GroupId, std::vector<std::string>> logs_;
  int64_t next_ = 0;
  NodeId fence_;
  size_t batched_puts_ = 0;  // the last ones of each shard share an entry
  std::shared_ptr<void> work_;
};

TEST_F(ShardedSurvivor, EveryCommandOfABatchCounts) {
  batched_puts_ = 3;
  ASSERT_NO_FATAL_FAILURE(Write(3));
  // Both name the last put of a shard.
  const std::string told = Recover();
  EXPECT_THAT(told, HasSubstr("as of revision " + std::to_string(next_ - 1) + ","));
  EXPECT_THAT(told, HasSubstr("After revision " + std::to_string(next_ - 4) + ","));
}

TEST_F(ShardedSurvivor, UsersAndAlarmsThatOnlyTheShardsHaveComeBackWithTheSitesFence) {
  fence_ = NodeId(9);
  etcdserverpb::AuthRoleAddRequest role;
  role.set_name("clerk");
  AtRoot(CommandOf(command::Kind::kRoleAdd, role));
  AtRoot(alarm::RaiseCommand({alarm::Type::kNoSpace, NodeId(1)}));
  ASSERT_NO_FATAL_FAILURE(Write());
  ASSERT_THAT(Recover(), HasSubstr("shop: sharded; as of revision"));
  Offline([](env::Env env) {
    const auto home = mvcc::FilesHome::Open(env.files, kNewRoot);
    auto files = member::RealFilesKind().open(env.files, home.value().current());
    const auto store = mvcc::Store::Open(env.executor, std::move(files).value(), {}).value();
    EXPECT_TRUE(store->System(std::string(auth::kRolePrefix) + "clerk").has_value());
    EXPECT_TRUE(alarm::Alarms(*store).IsRaised(alarm::Type::kNoSpace));
    EXPECT_TRUE(alarm::Alarms(*store).IsRaised(alarm::Type::kFenced));
  });
}

TEST_F(ShardedSurvivor, TooLittleMemoryForAllCopiesChangesNothing) {
  ASSERT_NO_FATAL_FAILURE(Write(40, 100'000));
  const auto before = hosts_[0]->disk().Contents();
  folder_.memory = 24'000'000;  // a quarter is enough for either shard
  EXPECT_THAT(Recover(), HasSubstr("needs more memory"));
  EXPECT_TRUE(hosts_[0]->disk().Contents() == before);
}

TEST_F(ShardedSurvivor, WithoutRoomTheStoreWaitsForALaterRun) {
  ASSERT_NO_FATAL_FAILURE(Write(40, 100'000));
  env::sim::Disk& disk = hosts_[0]->disk();
  disk.faults().capacity_bytes = disk.used_bytes() + 4'000'000;
  EXPECT_THAT(Recover(), ::testing::ContainsRegex("would WAIT.*shop: .* free"));

  // What an interrupted run has written takes no room away.
  disk.faults().capacity_bytes = disk.used_bytes() + 32'000'000;
  Offline([](env::Env env) {
    ASSERT_EQ(env.files.CreateDirectories(kNewRoot), OkStatus());
    const auto file = env.files.Open(std::string(kNewRoot) + "/half", env::OpenMode::kCreate);
    ASSERT_EQ(file.value()->WriteAt(0, std::string(28 << 20, 'x')), OkStatus());
  });
  const std::string told = Recover();
  EXPECT_THAT(told, HasSubstr("as of revision " + std::to_string(next_ - 1)));
  EXPECT_THAT(told, ::testing::Not(HasSubstr("LOST")));
}

}  // namespace
}  // namespace cairn::offline::lone_shards_test
