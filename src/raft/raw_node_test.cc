#include "src/raft/raw_node.h"

#include <gtest/gtest.h>

#include <set>
#include <string>
#include <utility>
#include <vector>

#include "src/raft/entry_cache.h"
#include "src/raft/testing/cluster.h"
#include "src/raft/testing/oracle.h"

namespace cairn::raft::raw_node_test {
namespace {

using testing::Cluster;
using testing::Disk;
using testing::Oracle;

ConfState Voters(uint64_t n) {
  ConfState conf;
  for (uint64_t i = 1; i <= n; ++i) conf.voters.emplace_back(i);
  return conf;
}

Config TestConfig() {
  Config config;
  config.election_ticks = 10;
  config.election_spread_ticks = 10;
  config.heartbeat_ticks = 1;
  config.check_invariants = true;
  return config;
}

class RawNodeTest : public ::testing::Test {
 protected:
  void Start(uint64_t n) {
    cluster_.emplace(TestConfig(), Voters(n));
    oracle_.emplace(*cluster_);
    cluster_->set_watcher(&*oracle_);
    for (uint64_t i = 1; i <= n; ++i) cluster_->Add(NodeId(i), Disk{}, LogIndex(0));
  }
  std::optional<Cluster> cluster_;
  std::optional<Oracle> oracle_;
};

TEST_F(RawNodeTest, ElectsReplicatesCommitsRestarts) {
  Start(3);
  cluster_->Step(NodeId(1), Campaign{});
  cluster_->Run();
  ASSERT_EQ(cluster_->leader(), NodeId(1));
  for (int i = 0; i < 100; ++i) {
    ASSERT_TRUE(cluster_->Propose(NodeId(1), SharedBytes::Copy("v" + std::to_string(i))).ok());
  }
  cluster_->Run();
  for (const testing::Node& n : cluster_->nodes()) EXPECT_EQ(n.applied.size(), 101u);

  for (uint64_t i = 1; i <= 3; ++i) cluster_->Crash(NodeId(i), 0);
  for (uint64_t i = 1; i <= 3; ++i) cluster_->Restart(NodeId(i));
  cluster_->Step(NodeId(2), Campaign{});
  cluster_->Run();
  ASSERT_EQ(cluster_->leader(), NodeId(2));
  for (const testing::Node& n : cluster_->nodes()) EXPECT_EQ(n.applied.size(), 102u);
}

TEST_F(RawNodeTest, OneVoterCommitsAndReadsAlone) {
  Start(1);
  cluster_->Step(NodeId(1), Campaign{});
  cluster_->Run();
  ASSERT_TRUE(cluster_->Propose(NodeId(1), SharedBytes::Copy("x")).ok());
  cluster_->Run();
  EXPECT_EQ(cluster_->node(NodeId(1)).applied.size(), 2u);
  cluster_->Read(NodeId(1), ReadId(7));
  EXPECT_TRUE(cluster_->TakeReady(NodeId(1)));
  ASSERT_EQ(cluster_->node(NodeId(1)).reads.size(), 1u);
  EXPECT_EQ(cluster_->node(NodeId(1)).reads[0].index, LogIndex(2));
}

TEST(RawNodeSeedTest, NodesWhoseSeedsAreTheirIdsCampaignAtDifferentTimes) {
  std::set<int> times;
  for (uint64_t id = 1; id <= 20; ++id) {
    Config config = TestConfig();
    config.election_spread_ticks = 1000;
    config.id = NodeId(id);
    config.seed = id;
    RawNode node(config, Restored{{}, Voters(20), {}, {}});
    int ticks = 0;
    for (; node.role() == Role::kFollower; ++ticks) node.Step(Tick{});
    times.insert(ticks);
  }
  EXPECT_GT(times.size(), 10u);
}

// A damaged or slow state machine accepts nothing for a long time. The entries waiting for it are
// on disk, and only a limited part of them stays in memory.
TEST(RawNodeMemoryTest, WhatWaitsToBeAppliedIsBounded) {
  Config config = TestConfig();
  config.id = NodeId(1);
  config.max_cache_bytes = 10'000;
  config.max_committed_bytes = 2'000;
  RawNode node(config, Restored{{}, Voters(1), {}, {}});
  std::vector<Entry> disk;
  std::vector<LogRead> asked;
  std::vector<Entry> given;  // to be applied
  const auto turn = [&] {
    while (node.HasReady()) {
      Ready ready = node.TakeReady();
      for (const Entry& e : ready.committed) given.push_back(e);
      asked.insert(asked.end(), ready.log_reads.begin(), ready.log_reads.end());
      if (!ready.persist) continue;
      for (const Entry& e : ready.persist->entries) disk.push_back(e);
      node.Step(Appended{ready.persist->id, ready.persist->term});
    }
  };
  node.Step(Campaign{});
  turn();
  size_t proposed = 0;
  for (int i = 0; i < 100; ++i) {
    for (int j = 0; j < 10; ++j, ++proposed) {
      ASSERT_TRUE(node.Propose(SharedBytes::Copy(std::string(100, 'x'))).ok());
    }
    turn();
    ASSERT_LT(node.status().cache_bytes, config.max_cache_bytes + 10 * 132);
  }
  ASSERT_EQ(node.status().commit_index, LogIndex(proposed + 1)) << "it goes on acknowledging";
  ASSERT_LT(given.size(), 20u);

  // The state machine works again. It receives all entries, each once and in order.
  for (int rounds = 0; node.status().applied_index < node.status().commit_index; ++rounds) {
    ASSERT_LT(rounds, 1000);
    node.Step(Applied{given.back().index});
    for (const LogRead& read : std::exchange(asked, {})) {
      LogReadDone done{.id = read.id, .entries = {}};
      size_t bytes = 0;
      for (LogIndex i = read.first; i <= read.last && bytes < read.max_bytes; i = i.Next()) {
        done.entries.push_back(disk[i.value - 1]);
        bytes += EntryBytes(done.entries.back());
      }
      node.Step(std::move(done));
    }
    turn();
    ASSERT_LT(node.status().cache_bytes, config.max_cache_bytes + 132);
  }
  ASSERT_EQ(given.size(), disk.size());
  for (size_t i = 0; i < given.size(); ++i) ASSERT_EQ(given[i], disk[i]);
}

}  // namespace
}  // namespace cairn::raft::raw_node_test
