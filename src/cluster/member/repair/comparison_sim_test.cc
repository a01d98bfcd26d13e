// Members whose states differ although every checksum is correct, in simulated time.
#include <absl/functional/function_ref.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <optional>
#include <string>

#include "src/cluster/member/trio_harness.h"
#include "src/store/mvcc/codec.h"
#include "src/store/mvcc/tables/table_files.h"

namespace cairn::member::comparison_sim_test {
namespace {

using env::milliseconds;
using env::seconds;
using env::sim::CrashKind;

class ComparisonTest : public ::testing::Test, public TrioBase {
 protected:
  ComparisonTest() : TrioBase(1) {}
  ~ComparisonTest() override { End(); }

  void Start(size_t i) {
    TrioBase::Start(
        i,
        [this, i](MemberOptions& o, env::sim::Process& process) {
          o.had_log = lives_[i]++ > 0;
          o.restart = [&process] { process.Crash(CrashKind::kProcess); };
          o.replica.heartbeat_interval = milliseconds(50);
          o.replica.election_timeout = milliseconds(500);
          o.replica.least_cut_entries = 1;
          o.replica.least_log_behind_bytes = 0;
          o.comparison = {.interval = seconds(5),
                          .first_after = seconds(1),
                          .ask_every = milliseconds(300),
                          .round_timeout = seconds(20),
                          .part_versions = part_versions_};
        },
        [this, i] { died_[i] = true; });
    world_.RunFor(milliseconds(1));
    ASSERT_TRUE(opened_[i].ok()) << opened_[i];
    died_[i] = false;
  }
  // Restarts members that stop in the meantime.
  bool Until(absl::FunctionRef<bool()> done) {
    const env::Time end = world_.now() + seconds(60);
    while (world_.now() < end) {
      world_.RunFor(milliseconds(10));
      for (size_t i = 0; i < kMembers; ++i) {
        if (died_[i]) Start(i);
      }
      if (done()) return true;
    }
    return false;
  }
  std::optional<size_t> Leader() {
    for (size_t i = 0; i < kMembers; ++i) {
      if (members_[i] && members_[i]->replica().status().role == raft::Role::kLeader) return i;
    }
    return std::nullopt;
  }
  Status Put(const std::string& key) {
    EXPECT_TRUE(Until([this] { return Leader().has_value(); }));
    const Outcome outcome = Propose(*Leader(), command::Kind::kPut, PutOf(key, "right"));
    EXPECT_TRUE(Until([&] { return outcome->has_value(); }));
    return outcome->value_or(OkStatus());
  }
  // Replaces one value by another in the files of a running member.
  void Change(size_t i, const std::string& key, const std::string& to) {
    auto files = mvcc::tables::Open(hosts_[i]->process()->env().files, "/data/store/1");
    ASSERT_TRUE(files.ok()) << files.status();
    const auto cursor = (*files)->NewCursor(mvcc::Family::kVersions);
    std::string start;
    mvcc::EncodeKeyStart(key, &start);
    cursor->Seek(start);
    ASSERT_TRUE(cursor->Valid() && cursor->key().starts_with(start));
    std::string_view value;
    const auto meta = mvcc::DecodeVersion(cursor->value(), &value);
    std::string changed;
    mvcc::EncodeVersion(*meta, to, &changed);
    const auto batch = (*files)->NewBatch();
    batch->Put(mvcc::Family::kVersions, cursor->key(), changed);
    ASSERT_TRUE(batch->Commit().ok());
  }
  void Flush(size_t i) {
    members_[i]->store().Flush();
    ASSERT_TRUE(
        Until([&] { return members_[i]->store().durable() == members_[i]->store().applied(); }));
  }
  std::string Read(size_t i, const std::string& key) {
    std::string value;
    if (members_[i] == nullptr) return "(down)";
    const auto read = members_[i]->store().Range(
        {.keys = {key, {}}}, [&](const mvcc::KeyValue& kv) { value = kv.value; });
    return read.ok() ? value : "(error)";
  }
  bool Corrupt() {
    const auto leader = Leader();
    return leader && members_[*leader]->alarms().IsRaised(alarm::Type::kCorrupt);
  }
  void Begin() {
    for (size_t i = 0; i < kMembers; ++i) Start(i);
    for (int n = 0; n < 20; ++n) ASSERT_TRUE(Put("k" + std::to_string(n)).ok());
    for (size_t i = 0; i < kMembers; ++i) {
      ASSERT_TRUE(Until([&] { return Read(i, "k19") == "right"; }));
      ASSERT_NO_FATAL_FAILURE(Flush(i));
    }
  }
  void Spoil(size_t i, const std::string& to) {
    ASSERT_NO_FATAL_FAILURE(Change(i, "k3", to));
    Kill(i);
    ASSERT_NO_FATAL_FAILURE(Start(i));
    ASSERT_EQ(Read(i, "k3"), to);
  }

  uint64_t part_versions_ = leader::ComparisonOptions().part_versions;
  std::array<int, kMembers> lives_{};
  std::array<bool, kMembers> died_{};
};

TEST_F(ComparisonTest, MembersWithTheSameStateGoOn) {
  ASSERT_NO_FATAL_FAILURE(Begin());
  ASSERT_TRUE(Until([this] {
    return std::ranges::all_of(
        members_, [](const auto& m) { return m != nullptr && m->comparison_stats().hashes >= 3; });
  }));
  EXPECT_EQ(lives_, (std::array<int, kMembers>{1, 1, 1}));
  EXPECT_EQ(closings(0) + closings(1) + closings(2), 0);
  EXPECT_FALSE(Corrupt());
}

TEST_F(ComparisonTest, AMemberThatDiffersFromTheMajorityFetchesANewState) {
  ASSERT_NO_FATAL_FAILURE(Begin());
  ASSERT_NO_FATAL_FAILURE(Spoil(1, "wrong"));
  ASSERT_TRUE(Until([this] { return Read(1, "k3") == "right" && members_[1]->whole(); }));
  EXPECT_FALSE(Corrupt());
  EXPECT_TRUE(Put("k3").ok());
}

// "k3" is the 14th of 20 keys.
TEST_F(ComparisonTest, ALargeStateIsComparedInPartsAndADifferenceInALateOneIsFound) {
  part_versions_ = 3;
  ASSERT_NO_FATAL_FAILURE(Begin());
  const uint64_t before = members_[0]->comparison_stats().hashes;
  world_.RunFor(seconds(15));
  EXPECT_GE(members_[0]->comparison_stats().hashes, before + 7);
  EXPECT_EQ(closings(0) + closings(1) + closings(2), 0);
  ASSERT_NO_FATAL_FAILURE(Spoil(1, "wrong"));
  ASSERT_TRUE(Until([this] { return Read(1, "k3") == "right" && members_[1]->whole(); }));
  EXPECT_FALSE(Corrupt());
}

TEST_F(ComparisonTest, WithoutAMajorityWritesStop) {
  ASSERT_NO_FATAL_FAILURE(Begin());
  ASSERT_NO_FATAL_FAILURE(Spoil(0, "one"));
  ASSERT_NO_FATAL_FAILURE(Spoil(1, "another"));
  ASSERT_TRUE(Until([this] { return Corrupt(); }));
  EXPECT_EQ(members_[*Leader()]->alarms().Get(alarm::Type::kCorrupt).size(), kMembers);
  EXPECT_EQ(Put("k3").message(), "corrupt cluster");
}

}  // namespace
}  // namespace cairn::member::comparison_sim_test
