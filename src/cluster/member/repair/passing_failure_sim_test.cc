// Members as shipped, in simulated time, whose disks fail or are full for a while. No byte changes,
// so they return by themselves with all their data.
#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <string>

#include "src/cluster/member/trio_harness.h"

namespace cairn::member::passing_failure_sim_test {
namespace {

using env::milliseconds;
using env::seconds;

constexpr int kKeys = 60;

class PassingFailureTest : public ::testing::Test, public TrioBase {
 protected:
  PassingFailureTest() : TrioBase(1) {}
  ~PassingFailureTest() override { End(); }

  void Start(size_t i) {
    TrioBase::Start(i, [this, i](MemberOptions& o, env::sim::Process& process) {
      o.had_log = lives_[i]++ > 0;
      o.alone_at_start = first_.size() == 1;
      o.restart = [&process] { process.Crash(env::sim::CrashKind::kProcess); };
      o.replica.flush_entries = 20;
      o.replica.least_cut_entries = 1;
      o.replica.max_entries_behind = 1;
      o.scrub.bytes_per_second = 0;
    });
    world_.RunFor(milliseconds(1));
  }
  // Afterwards the logs are cut, so the files of the states are needed.
  void Fill(size_t members) {
    first_.resize(members);
    for (size_t i = 0; i < members; ++i) Start(i);
    for (int n = 0; n < kKeys; ++n) ASSERT_TRUE(Put(0, "k" + std::to_string(n)));
    world_.RunFor(seconds(5));
    for (size_t i = 0; i < members; ++i) {
      ASSERT_GT(members_[i]->replica().status().first_index, LogIndex(20));
    }
  }
  bool Put(size_t i, const std::string& key) {
    return ProposeAndWait(i, command::Kind::kPut, PutOf(key, std::string(1000, 'v'))).ok();
  }
  void ExpectAllServe() {
    ASSERT_TRUE(Until([this] {
      for (size_t i = 0; i < first_.size(); ++i) {
        if (members_[i] == nullptr || !members_[i]->replica().health().ok()) return false;
      }
      return true;
    }));
    for (size_t i = 0; i < first_.size(); ++i) {
      ASSERT_TRUE(Put(i, "k0") || Put(i, "k0"));
      EXPECT_GE(members_[i]->store().stats().keys, kKeys);
      EXPECT_TRUE(members_[i]->whole());
    }
  }
  void ExpectRestart(size_t i) {
    ASSERT_TRUE(Until([&] { return hosts_[i]->process() == nullptr; }));
    world_.RunFor(milliseconds(1));
    Start(i);
  }
  env::sim::Disk& disk(size_t i) { return hosts_[i]->disk(); }
  std::string AnyTable(size_t i) {
    const auto paths = disk(i).Paths();
    return *std::ranges::find_if(paths, [](const std::string& p) { return p.ends_with(".table"); });
  }
  void ReportDamage(size_t i, const std::string& path, const std::string& how = "unreadable") {
    hosts_[i]->process()->Post([this, i, why = "store damaged: " + path + ": " + how] {
      members_[i]->failures().OnReadFailed({StatusCode::kDataLoss, why});
    });
  }

  std::array<int, kMembers> lives_{};
};

TEST_F(PassingFailureTest, AMemberAloneGoesOnIfTheFileIsWholeAgain) {
  ASSERT_NO_FATAL_FAILURE(Fill(1));
  ReportDamage(0, AnyTable(0));
  ASSERT_TRUE(Until([this] { return closings(0) == 1; }));
  ExpectAllServe();
  EXPECT_EQ(disk(0).FileBytes("/data/store/damaged"), 0u);
}

TEST_F(PassingFailureTest, AStartChecksAMarkAgain) {
  ASSERT_NO_FATAL_FAILURE(Fill(1));
  const std::string table = AnyTable(0);
  disk(0).FlipBit(table, 10, 0);
  ReportDamage(0, table);
  ASSERT_NO_FATAL_FAILURE(ExpectRestart(0));
  EXPECT_EQ(opened_[0].code(), StatusCode::kDataLoss);
  Kill(0);
  disk(0).FlipBit(table, 10, 0);
  Start(0);
  ExpectAllServe();
}

TEST_F(PassingFailureTest, DamageThatNoChecksumShowsStaysMarked) {
  ASSERT_NO_FATAL_FAILURE(Fill(1));
  ReportDamage(0, AnyTable(0), "a block cannot be decoded, although the checksums are right");
  ASSERT_NO_FATAL_FAILURE(ExpectRestart(0));
  EXPECT_EQ(opened_[0].code(), StatusCode::kDataLoss);
}

TEST_F(PassingFailureTest, MembersThatAreAllMarkedReturnWithoutARestart) {
  ASSERT_NO_FATAL_FAILURE(Fill(kMembers));
  std::array<std::string, kMembers> tables;
  for (size_t i = 0; i < kMembers; ++i) {
    tables[i] = AnyTable(i);
    disk(i).FlipBit(tables[i], 10, 0);
    ReportDamage(i, tables[i]);
  }
  world_.RunFor(seconds(20));
  for (size_t i = 0; i < kMembers; ++i) {
    ASSERT_FALSE(members_[i]->damage().ok());
    disk(i).FlipBit(tables[i], 10, 0);
  }
  ExpectAllServe();
}

TEST_F(PassingFailureTest, NothingIsJudgedWhileNoReadWorks) {
  ASSERT_NO_FATAL_FAILURE(Fill(kMembers));
  for (size_t i = 0; i < kMembers; ++i) {
    disk(i).faults().read_error = 1;
    ReportDamage(i, AnyTable(i));
  }
  world_.RunFor(seconds(20));
  Kill(0);
  Start(0);
  EXPECT_EQ(opened_[0].code(), StatusCode::kInternal);
  Kill(0);
  for (size_t i = 0; i < kMembers; ++i) disk(i).faults() = {};
  Start(0);
  ASSERT_EQ(opened_[0], OkStatus());
  EXPECT_FALSE(members_[0]->rejoining());
  for (const size_t i : {1, 2}) ASSERT_NO_FATAL_FAILURE(ExpectRestart(i));
  ExpectAllServe();
}

TEST_F(PassingFailureTest, AfterAFailedSyncAMemberRestartsOnceItsDiskWorks) {
  ASSERT_NO_FATAL_FAILURE(Fill(1));
  disk(0).faults().sync_error = 1;
  EXPECT_FALSE(Put(0, "k0"));
  world_.RunFor(seconds(30));
  ASSERT_NE(hosts_[0]->process(), nullptr);
  disk(0).faults() = {};
  ASSERT_NO_FATAL_FAILURE(ExpectRestart(0));
  ExpectAllServe();
}

TEST_F(PassingFailureTest, OnAFullDiskAMemberStartsAndServesUntilItsLogIsFull) {
  ASSERT_NO_FATAL_FAILURE(Fill(1));
  disk(0).faults().capacity_bytes = 0;
  members_[0]->store().Flush();
  world_.RunFor(seconds(5));
  Kill(0);
  Start(0);
  members_[0]->store().Flush();
  world_.RunFor(seconds(5));
  ASSERT_NO_FATAL_FAILURE(ExpectAllServe());
  for (int n = 0; n < 1000 && Put(0, "k0");) ++n;
  world_.RunFor(seconds(30));
  ASSERT_NE(hosts_[0]->process(), nullptr);
  EXPECT_EQ(members_[0]->replica().stopped().code(), StatusCode::kResourceExhausted);
  disk(0).faults() = {};
  ASSERT_NO_FATAL_FAILURE(ExpectRestart(0));
  ExpectAllServe();
}

}  // namespace
}  // namespace cairn::member::passing_failure_sim_test
