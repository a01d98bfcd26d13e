// A single member whose disk is damaged while it is down, in simulated time. Nobody could tell it
// what it has forgotten. So there are three allowed results:
//   - It opens with everything that it had acknowledged.
//   - It knows which entries it lacks, and does not lead.
//   - It does not open, and changes nothing.
//
// It never begins again without its data.
#include <absl/functional/function_ref.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <string>
#include <vector>

#include "src/cluster/member/trio_harness.h"

namespace cairn::member::lone_damage_sim_test {
namespace {

using env::milliseconds;
using env::seconds;
using env::sim::CrashKind;

class Lone : public TrioBase {
 public:
  // `flushes`: the state is durable soon, and the log is cut after it.
  Lone(uint64_t seed, bool flushes) : TrioBase(seed), flushes_(flushes) { first_.resize(1); }
  ~Lone() { End(); }

  // Starts the member, and restarts it when it asks for that.
  void Start() {
    ran_ = false;
    for (int lives = 0; lives < 5; ++lives) {
      TrioBase::Start(0, [this](MemberOptions& o, env::sim::Process& process) {
        o.had_log = started_;
        o.alone_at_start = true;
        o.restart = [&process] { process.Crash(CrashKind::kProcess); };
        o.replica.heartbeat_interval = milliseconds(20);
        o.replica.election_timeout = milliseconds(200);
        o.replica.least_cut_entries = 10;
        if (flushes_) {
          o.replica.flush_entries = 20;
          o.replica.max_entries_behind = 5;
        }
      });
      world_.RunFor(env::Duration(0));
      ran_ = ran_ || opened().ok();
      world_.RunFor(seconds(3));
      // It gives a failed read some time to pass.
      Until([this] { return member() == nullptr || member()->replica().stopped().ok(); });
      started_ = true;
      if (member() != nullptr || !opened().ok()) return;
    }
  }
  void Kill() { TrioBase::Kill(0); }
  Status Put(const std::string& key) {
    // Entry data makes up most of the log.
    return ProposeAndWait(0, command::Kind::kPut, PutOf(key, std::string(3000, 'v')));
  }
  // Since the last Start. Damage in a table shows only when it is read.
  bool ran() const { return ran_; }
  GroupMember* member() { return members_[0]; }
  const Status& opened() const { return opened_[0]; }
  env::sim::Disk& disk() { return hosts_[0]->disk(); }
  raft::NodeStatus status() { return member()->replica().status(); }

 private:
  const bool flushes_;
  bool started_ = false, ran_ = false;
};

// Damages one thing in the log or in the state. Returns what was done.
std::string DamageOne(env::sim::Disk& disk, Random& random) {
  const std::string folder = random.Chance(0.6) ? "/data/wal" : "/data/store";
  std::vector<std::string> paths = disk.Paths();
  std::erase_if(paths, [&](const std::string& p) {
    return !p.starts_with(folder + "/") || p.ends_with(".spare");
  });
  const std::string path = paths[random.Below(paths.size())];
  const uint64_t kind = random.Below(10);
  // Mostly near the beginning, where there is data.
  const uint64_t at = random.Below(std::min<uint64_t>(disk.FileBytes(path), 24'000));
  if (kind == 0) return disk.Lose(folder) ? "lost " + folder : "";
  if (kind < 3) return disk.Lose(path) ? "lost " + path : "";
  const std::string where = path + " at " + std::to_string(at);
  if (kind < 6) return disk.BreakBlock(path, at) ? "cannot read " + where : "";
  return disk.Garble(path, at, kind < 9 ? 1 : 5000) ? "garbled " + where : "";
}

TEST(LoneDamageTest, AMemberAloneKeepsAllOrKnowsWhatItLacksOrIsLeftAsItIs) {
  int kept = 0, waits = 0, refused_log = 0, refused_store = 0;
  for (uint64_t seed = 1; seed <= 300; ++seed) {
    Lone lone(seed, seed % 2 == 0);
    ASSERT_NO_FATAL_FAILURE(lone.Start());
    for (int n = 0; n < 60; ++n) ASSERT_TRUE(lone.Put("k" + std::to_string(n)).ok());
    ASSERT_NO_FATAL_FAILURE(lone.Kill());
    ASSERT_NO_FATAL_FAILURE(lone.Start());  // the disk now shows that the log was cut
    const int64_t revision = lone.member()->store().revision();
    const raft::NodeStatus was = lone.status();
    lone.Kill();
    Random random(seed);
    const std::string what = DamageOne(lone.disk(), random);
    SCOPED_TRACE("seed " + std::to_string(seed) + ": " + what);
    ASSERT_NE(what, "");
    const auto contents = lone.disk().Contents();
    lone.Start();
    if (!lone.opened().ok()) {
      EXPECT_EQ(lone.opened().code(), StatusCode::kDataLoss) << lone.opened();
      EXPECT_NE(lone.opened().message().find("there is no other member"), std::string::npos)
          << lone.opened();
      const auto now = lone.disk().Contents();
      for (const auto& [path, bytes] : contents) {
        // Sorted files that no manifest names have no meaning.
        if (path.starts_with("/data/store/1/")) continue;
        EXPECT_TRUE(now.contains(path) && (lone.ran() || now.at(path) == bytes))
            << path << " was changed";
      }
      ++(what.find("/data/wal") != std::string::npos ? refused_log : refused_store);
      continue;
    }
    ASSERT_NE(lone.member(), nullptr);
    EXPECT_FALSE(lone.member()->rejoining());
    EXPECT_GE(lone.status().term, was.term);
    EXPECT_GE(lone.status().stable_index, was.stable_index);
    if (lone.status().role != raft::Role::kLeader) {
      EXPECT_FALSE(lone.member()->lost_entries().empty());
      ++waits;
      continue;
    }
    EXPECT_EQ(lone.member()->store().revision(), revision);
    EXPECT_TRUE(lone.Put("more").ok());
    ++kept;
  }
  EXPECT_GT(kept, 10);
  EXPECT_GT(waits, 0);
  EXPECT_GT(refused_log, 5);
  EXPECT_GT(refused_store, 5);
}

}  // namespace
}  // namespace cairn::member::lone_damage_sim_test
