#include "src/objects/node/node.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "src/cluster/member/service_store.h"
#include "src/objects/ledger/slices.h"
#include "src/objects/ledger/tokens.h"
#include "src/objects/manager/figures.h"
#include "src/objects/node/node_harness.h"

namespace cairn::objects::node_test {
namespace {

constexpr size_t kObjectBytes = 10'000;

void ExpectTodaysRules(const mvcc::Store& store) {
  EXPECT_TRUE(ReadTokens(store).old_retired());
  EXPECT_TRUE(ReadLedgerState(store).refuses_twins());
  EXPECT_TRUE(ReadLedgerState(store).shares_machines());
}

class NodeTest : public testing::Test, public NodesBase {
 protected:
  NodeTest() : NodesBase(1) {}
  ~NodeTest() override { End(); }

  Figures FiguresAt(size_t i) { return ReadFigures(StoreOf(i)->store(), cluster_); }

  void Do(catalogpb::Write write) {
    write.set_bucket("bucket");
    write.mutable_caller()->set_access_key("id");
    const auto reply = Await<catalogpb::WriteReply>(
        0, [&](const Writer& writer, auto done) { writer.client.Write(write, std::move(done)); });
    ASSERT_TRUE(reply.ok()) << reply.status();
    ASSERT_EQ(reply->outcome(), catalogpb::OK);
  }
  // As `cp -a` would, for a disk without copies.
  void Clone(size_t from, size_t to, const std::string& path) {
    const std::string identity(hosts_[from]->disk().Peek("/disk/identity"));
    env::FileSystem& files = hosts_[to]->process()->env().files;
    ASSERT_EQ(files.CreateDirectories(path), OkStatus());
    ASSERT_EQ(env::ReplaceFile(files, path + "/identity", identity), OkStatus());
  }
  bool Complains(size_t i, std::string_view beginning) {
    return Until([&] {
      const auto disks = nodes_[i] ? nodes_[i]->unusable_disks() : std::vector<std::string>();
      return disks.size() == 1 && disks[0].starts_with(beginning);
    });
  }
  // It replaces the last one, which goes to the trash.
  void PutObject() {
    std::unique_ptr<Upload> upload;
    const auto slices = Await<std::vector<Slice>>(0, [&](const Writer& writer, auto done) {
      std::vector<SharedBytes> copied;
      upload = writer.extents.BeginUpload(kObjectBytes);
      upload->Write(std::string(kObjectBytes, 'x'), &copied);
      upload->Finish(std::move(done));
    });
    ASSERT_TRUE(slices.ok()) << slices.status();
    catalogpb::Write write;
    write.set_key("key");
    for (const Slice& slice : *slices)
      SetSlice(slice, write.mutable_put()->mutable_body()->add_slices());
    Do(write);
    ASSERT_TRUE(Await<bool>(0, [&](const Writer&, auto done) {
                  upload.reset();
                  done(true);
                }).ok());
  }
  void StartWithBucket() {
    ASSERT_TRUE(StartNodes());
    catalogpb::Write write;
    catalogpb::AccessKey& key = *write.mutable_add_access_key();
    key.set_id("id");
    key.set_secret("secret");
    key.set_name("name");
    key.set_account("account");
    ASSERT_EQ(Write(0, write)->outcome(), catalogpb::OK);
    write.set_create_bucket(true);
    Do(write);
  }
  // Member 0 has all disks. It restarts with a damaged default store, which has the cluster's
  // version. Returns the lowest version that its store `files` assumes until that is repaired.
  version::Version ExpectThreeCopiesThroughDamage() {
    adjust_node_ = [](size_t i, NodeOptions& options) {
      options.disks.clear();
      if (i == 0) options.disks = {"/a", "/b", "/c"};
    };
    // The log cannot repair the damage, and a snapshot takes longer than the test.
    adjust_member_ = [](member::MemberOptions& options) {
      options.replica.flush_entries = 1;
      options.replica.max_entries_behind = 0;
      options.replica.least_cut_entries = 1;
      options.snapshots.fetch.piece_bytes = 16;
      options.snapshots.fetch.bytes_per_second = 16;
    };
    for (size_t i = 0; i < kMembers; ++i) StartNode(i);
    EXPECT_TRUE(Until([&] { return StoreOf(1) != nullptr && FiguresAt(1).wanted_copies == 3; }));
    world_.RunFor(env::seconds(5));
    EXPECT_EQ(env::ReplaceFile(hosts_[0]->process()->env().files, "/data/store/damaged", "?"),
              OkStatus());
    Kill(0);
    StartNode(0);
    version::Version lowest = version::kRehearsal;
    EXPECT_FALSE(Until(env::seconds(10), [&] {
      if (StoreOf(0) != nullptr) lowest = std::min(lowest, StoreOf(0)->versions().agreed());
      return FiguresAt(1).wanted_copies != 3;
    }));
    return lowest;
  }
};

TEST_F(NodeTest, AnOldStoreGetsTodaysRulesOnlyWhenNoMemberMayServeItsOldTokens) {
  makes_nodes_ = false;
  StartNode(0);
  StartNode(1);
  StartNode(2, version::kSixth);
  ASSERT_TRUE(Until([&] { return processes_[0] != nullptr; }));
  env::sim::Process& process = *hosts_[0]->process();
  std::optional<member::ServiceStore> maker;
  member::StoreCopy* files = nullptr;
  process.Post([&] {
    member::ServiceStore::Options options{.name = std::string(kStoreName), .clients = "objects"};
    options.attach = [&](member::StoreCopy& copy) { files = &copy; };
    maker.emplace(*processes_[0], std::move(options));
  });
  ASSERT_TRUE(Until([&] { return files != nullptr && files->replica().leader() != kNobody; }));
  process.Post([&] {
    pb::LedgerCommand command;  // as 0.3.0 wrote it
    command.mutable_start()->set_store_id(1);
    command.mutable_start()->set_secret("shared");
    command.mutable_start()->set_cluster(cluster_.value);
    files->replica().Propose(EncodeCommand(command), process.Now() + env::seconds(5),
                             [](const Result<std::string>& done) { EXPECT_TRUE(done.ok()); });
    maker.reset();
  });
  ASSERT_TRUE(Until([&] { return ReadLedgerState(files->store()).store_id() != 0; }));

  makes_nodes_ = true;
  Kill(1);
  StartNode(1);
  EXPECT_TRUE(Complains(1, "for objects: the cluster still accepts node tokens of 0.3.0."));
  world_.RunFor(env::seconds(5));
  EXPECT_EQ(StoreOf(1), nullptr);
  EXPECT_FALSE(ReadTokens(files->store()).old_retired());
  EXPECT_FALSE(ReadLedgerState(files->store()).refuses_twins());

  // Its record still says that it speaks format 6.
  Kill(2);
  ASSERT_TRUE(Until([&] { return StoreOf(1) != nullptr; }));
  ExpectTodaysRules(StoreOf(1)->store());
  EXPECT_TRUE(nodes_[1]->unusable_disks().empty());
}

TEST_F(NodeTest, AMemberWithoutDisksAndClientsEmptiesTheTrashWhenItLeads) {
  adjust_node_ = [](size_t i, NodeOptions& options) {
    options.manager.trash_time = i == 2 ? env::seconds(1) : env::seconds(3600);
    if (i != 2) return;
    options.writes = false;
    options.disks.clear();
  };
  StartWithBucket();
  PutObject();
  PutObject();
  // Whoever else leads is stopped for a moment.
  for (int round = 0; round < 20 && StoreOf(2)->replica().leader() != first_[2].id; ++round) {
    const size_t leader = StoreOf(2)->replica().leader() == first_[0].id ? 0 : 1;
    Kill(leader);
    world_.RunFor(env::seconds(4));
    StartNode(leader);
    ASSERT_TRUE(Until([&] { return StoreOf(leader) != nullptr; }));
  }
  EXPECT_TRUE(Until([&] { return FiguresAt(2).named_bytes == kObjectBytes; }));
}

TEST_F(NodeTest, ANewClusterWaitsForASecondMachineWithDisks) {
  adjust_node_ = [](size_t i, NodeOptions& options) {
    if (i != 0) options.disks.clear();
  };
  ASSERT_TRUE(StartNodes());
  const auto state = [&] { return ReadLedgerState(StoreOf(0)->store()); };
  ASSERT_TRUE(Until([&] { return state().store_id() != 0; }));
  EXPECT_TRUE(state().awaits_machines());
  const auto slices = Await<std::vector<Slice>>(0, [](const Writer& writer, auto done) {
    std::shared_ptr<Upload> upload = writer.extents.BeginUpload(1);
    upload->Write("x", nullptr);
    upload->Finish(
        [upload, done = std::move(done)](auto given) mutable { done(std::move(given)); });
  });
  EXPECT_TRUE(slices.ok()) << slices.status();
  EXPECT_FALSE(state().awaits_machines());
}

TEST_F(NodeTest, ANewStoreHasTodaysRulesBeforeItServes) {
  adjust_node_ = [](size_t i, NodeOptions& options) {
    options.disks = i == 0 ? std::vector<std::string>{"/a", "/b"} : std::vector<std::string>();
  };
  StartNode(0);
  StartNode(1);
  StartNode(2, version::kSixth);
  ASSERT_TRUE(Until([&] { return StoreOf(0) != nullptr; }));
  ExpectTodaysRules(StoreOf(0)->store());
  EXPECT_EQ(FiguresAt(0).wanted_copies, 2u);
}

TEST_F(NodeTest, AMemberWithADamagedDefaultStoreKnowsTheClustersVersion) {
  EXPECT_EQ(ExpectThreeCopiesThroughDamage(), version::kSeventh);
}

TEST_F(NodeTest, AClonedFolderIsRefusedAlsoWhileItsOriginalIsMissing) {
  std::vector<std::string> disks = {"/disk"};
  adjust_node_ = [&](size_t, NodeOptions& options) {
    options.disks = disks;
    options.mounts_folder = "/data/mounts";
  };
  ASSERT_TRUE(StartNodes());
  Clone(0, 0, "/clone");
  disks = {"/clone", "/disk"};
  Kill(0);
  StartNode(0);
  EXPECT_TRUE(Complains(0, "/clone: it has the identity of /disk;"));
  ASSERT_TRUE(Until([&] { return StoreOf(0) != nullptr; }));
  hosts_[0]->disk().Lose("/disk/identity");
  hosts_[0]->disk().Lose("/disk/identity.copy");
  world_.RunFor(env::seconds(5));
  EXPECT_EQ(nodes_[0]->unusable_disks().size(), 2u);
}

TEST_F(NodeTest, AMemberWithACloneOfAnothersDiskWaitsUntilItIsEmptied) {
  ASSERT_TRUE(StartNodes());
  hosts_[1]->disk().Lose("/disk");
  Clone(0, 1, "/disk");
  EXPECT_TRUE(Complains(1, "/disk: it has the identity of /disk of m0"));
  EXPECT_EQ(StoreOf(1), nullptr);
  EXPECT_EQ(FiguresAt(0).nodes[0].name(), "m0");
  hosts_[1]->disk().Lose("/disk");
  EXPECT_TRUE(Until([&] { return StoreOf(1) != nullptr && nodes_[1]->unusable_disks().empty(); }));
}

TEST_F(NodeTest, AnEmptiedDiskIsUsedAgainAlsoIfAPauseHasPutItsTimersInStep) {
  for (size_t i = 0; i < kMembers; ++i) StartNode(i);
  ASSERT_TRUE(Until([&] { return !hosts_[1]->disk().Peek("/disk/identity").empty(); }));
  // The pause begins just before the disk first measures itself, a second after it has opened.
  world_.RunFor(env::milliseconds(990));
  hosts_[1]->process()->loops().back()->StallFor(env::seconds(2));
  world_.RunFor(env::seconds(4));
  hosts_[1]->disk().Lose("/disk");
  EXPECT_TRUE(Until([&] { return !hosts_[1]->disk().Peek("/disk/identity").empty(); }));
}

TEST_F(NodeTest, TheStoreStaysOnAllMembers) {
  ASSERT_TRUE(StartNodes());
  const auto move = [&](const member::Where& where) {
    std::optional<StatusCode> code;
    hosts_[0]->process()->Post([&] {
      processes_[0]->admin().Move(std::string(kStoreName), where, env::Time::Never(),
                                  [&](const auto& moved) { code = moved.status().code(); });
    });
    CHECK(Until([&] { return code.has_value(); }));
    return *code;
  };
  EXPECT_EQ(move({.members = {first_[0].id}}), StatusCode::kInvalidArgument);
  EXPECT_EQ(move({.copies = 2}), StatusCode::kInvalidArgument);
  EXPECT_EQ(move({.copies = 3}), StatusCode::kOk);
}

TEST_F(NodeTest, NothingIsFreedBetweenARecoveryAndResume) {
  adjust_node_ = [](size_t, NodeOptions& options) { options.manager.trash_time = env::seconds(1); };
  StartWithBucket();
  const auto resume = [&](ClusterId cluster) {
    return Await<std::string>(0, [cluster](const Writer& writer, auto done) {
      writer.client.Propose(ResumeCommand(cluster), std::move(done));
    });
  };
  ASSERT_TRUE(resume(ClusterId()).ok());
  PutObject();
  PutObject();
  world_.RunFor(env::seconds(10));
  EXPECT_EQ(FiguresAt(0).trash_bytes, kObjectBytes);
  ASSERT_TRUE(resume(cluster_).ok());
  EXPECT_TRUE(Until([&] { return FiguresAt(0).trash_bytes == 0; }));
}

}  // namespace
}  // namespace cairn::objects::node_test
