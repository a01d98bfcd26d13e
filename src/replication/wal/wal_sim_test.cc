// Compares the log with a simple model in the simulator. It makes random writes, cuts and reads,
// and closes and ends groups, while the process is killed and the power fails at any moment.
// Everything acknowledged must be there. Everything there must have been written, in order and
// without gaps.
#include <gtest/gtest.h>

#include <algorithm>
#include <deque>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "src/env/sim/process.h"
#include "src/env/sim/world.h"
#include "src/replication/wal/format.h"
#include "src/replication/wal/reusable_segment.h"
#include "src/replication/wal/segment_files.h"
#include "src/replication/wal/wal.h"

namespace cairn::wal::wal_sim_test {
namespace {

using env::sim::CrashKind;
using env::sim::Host;
using env::sim::Process;
using env::sim::World;

constexpr uint64_t kGroups = 3;
constexpr uint64_t kQuietGroup = 4;  // is seldom written and never cut, so the log carries it on

// The expected state of a group after some write.
struct TwinGroup {
  raft::HardState hard_state;
  std::vector<raft::Entry> entries;  // [i] has index i + 1; cut ones are kept
};

// Entries up to `cut` may be missing.
bool Same(const TwinGroup& a, const TwinGroup& b, uint64_t cut) {
  const auto from = static_cast<std::ptrdiff_t>(cut);
  return a.hard_state == b.hard_state && a.entries.size() == b.entries.size() &&
         std::equal(a.entries.begin() + from, a.entries.end(), b.entries.begin() + from);
}

// Of one group.
struct Twin {
  // states.front() follows the last write that is known to be durable. There is one more for each
  // later write.
  std::deque<TwinGroup> states{TwinGroup{}};
  uint64_t cut = 0;              // the highest cut requested
  uint64_t given = 0, done = 0;  // writes since the group was opened
  bool closed = false;

  const TwinGroup& now() const { return states.back(); }
};

class LogSimulation {
 public:
  explicit LogSimulation(uint64_t seed, bool failing_syncs)
      : world_(seed),
        host_(world_.AddHost("a")),
        random_(seed * 77 + 1),
        failing_syncs_(failing_syncs) {
    options_.directory = "/data/member/wal";
    options_.segment_bytes = kMinSegmentBytes;
    options_.inline_sync_bytes = random_.Chance(0.5) ? 4096 : 0;
  }

  void Run() {
    for (int life = 0; life < 12 && !::testing::Test::HasFatalFailure(); ++life) Live();
    host_.disk().faults().sync_error = 0;
    last_life_ = true;
    Live();
    EXPECT_GT(acknowledged_, 20u) << "a run in which nothing happens shows nothing";
  }
  uint64_t failed_opens() const { return failed_opens_; }

 private:
  void Live() {
    process_ = nullptr;
    bool ended = false;
    host_.Start([this, &ended](Process& p) {
      p.OnDeath([this, &ended] {
        wal_.reset();
        ended = true;
      });
      process_ = &p;
      if (!last_life_) ArmCrash(p);
      Begin();
    });
    const env::Time end = world_.now() + env::milliseconds(300);
    world_.RunUntil(end, [&] { return ended; });
    if (!ended) host_.Kill(random_.Chance(0.5) ? CrashKind::kPower : CrashKind::kProcess);
    world_.RunUntil(end + env::seconds(1), [&] { return ended; });
    ASSERT_TRUE(ended);
  }

  void ArmCrash(Process& p) {
    const CrashKind kind = random_.Chance(0.5) ? CrashKind::kPower : CrashKind::kProcess;
    switch (random_.Below(3)) {
      case 0:
        p.CrashAtFileOperation(1 + random_.Below(random_.Chance(0.3) ? 12 : 600), kind);
        break;
      case 1:
        p.CrashAtTask(1 + random_.Below(600), kind);
        break;
      default:
        break;  // killed from outside, when its time was over
    }
    host_.disk().faults().sync_error = failing_syncs_ && random_.Chance(0.3) ? 0.02 : 0;
  }

  void Begin() {
    auto opened = Wal::Open(process_->env(), options_);
    if (!process_->alive()) return;
    if (!opened.ok()) {
      ASSERT_NE(opened.status().code(), StatusCode::kDataLoss) << opened.status();
      ASSERT_GT(host_.disk().faults().sync_error, 0) << opened.status();
      ++failed_opens_;
      return;
    }
    wal_ = std::move(*opened);
    if (random_.Chance(0.3)) wal_->Upgrade([](const Status&) {});
    for (uint64_t id = 1; id <= kQuietGroup; ++id) OpenGroup(id);
    if (!::testing::Test::HasFatalFailure()) Act();
  }

  // The log must hold one of the states since the last durable write.
  void OpenGroup(uint64_t id) {
    Twin& twin = twins_[id];
    const GroupState state = wal_->Recovered(GroupId(id));
    TwinGroup found;
    found.hard_state = state.hard_state;
    const uint64_t base = state.log.base.index.value;
    ASSERT_LE(base, twin.cut);
    found.entries.resize(base, {state.log.base.term, state.log.base.index, {}, {}});
    for (LogIndex next(base + 1); next <= state.log.last;) {
      auto read = wal_->Read(GroupId(id), next, state.log.last, 3000);
      if (HasStopped(read.status())) return;
      ASSERT_TRUE(read.ok()) << read.status();
      ASSERT_FALSE(read->empty());
      for (raft::Entry& e : *read) found.entries.push_back(std::move(e));
      next = LogIndex(found.entries.size() + 1);
    }
    ASSERT_TRUE(std::ranges::any_of(twin.states, [&](const auto& s) {
      return Same(s, found, base);
    })) << "acknowledged writes are lost, or others stand in their place";
    twin = {.states = {found}, .cut = base};
  }

  bool HasStopped(const Status& read) const {
    return !process_->alive() || (failing_syncs_ && read.code() == StatusCode::kInternal);
  }

  void CloseOrEnd() {
    const uint64_t id = 1 + random_.Below(kGroups);
    Twin& twin = twins_[id];
    if (std::exchange(twin.closed, true)) return;
    const auto open_again = [this, id, &twin](const Status& s) {
      if (!s.ok()) return;
      twin.states = {twin.now()};
      OpenGroup(id);
    };
    if (random_.Chance(0.5)) return wal_->Close(GroupId(id), open_again);
    twin.states.emplace_back();
    wal_->End(GroupId(id), open_again);
  }

  void Act() {
    if (wal_ == nullptr || !process_->alive()) return;
    const uint64_t writes = random_.Below(5);
    for (uint64_t i = 0; i < writes; ++i) Write();
    if (random_.Chance(0.2)) Cut();
    if (random_.Chance(0.2)) ReadSome();
    if (random_.Chance(0.03)) CloseOrEnd();
    const env::Duration pause =
        random_.Chance(0.03) ? env::milliseconds(70) : env::microseconds(200);
    process_->Schedule(process_->Now() + pause, [this] { Act(); });
  }

  void Write() {
    const uint64_t id = random_.Chance(0.002) ? kQuietGroup : 1 + random_.Below(kGroups);
    Twin& twin = twins_[id];
    if (twin.closed || twin.states.size() > 70) return;  // only a failed log has so many
    TwinGroup group = twin.now();
    wal::Write write;
    write.group = GroupId(id);
    write.sync = random_.Chance(0.8);
    Term term = std::max(group.hard_state.term, Term(1));
    if (random_.Chance(0.1)) term = term.Next();
    if (random_.Chance(0.02)) {
      const uint64_t base = group.entries.size() + 1 + random_.Below(5);
      write.reset = raft::EntryId{term, LogIndex(base)};
      group.entries.assign(base, {term, LogIndex(base), {}, {}});
      twin.cut = base;
    }
    const uint64_t count = random_.Below(5);
    if (count > 0) {
      uint64_t first = group.entries.size() + 1;
      if (random_.Chance(0.1)) first = random_.Between(twin.cut + 1, first);
      group.entries.resize(first - 1);
      for (uint64_t i = 0; i < count; ++i) {
        group.entries.push_back({term, LogIndex(first + i),
                                 static_cast<raft::EntryType>(random_.Below(3)), RandomData()});
        write.entries.push_back(group.entries.back());
      }
    }
    if ((count == 0 && !write.reset) || term != group.hard_state.term || random_.Chance(0.5)) {
      write.hard_state =
          raft::HardState{term, NodeId(random_.Below(3)), LogIndex(group.entries.size())};
      group.hard_state = *write.hard_state;
    }
    twin.states.push_back(std::move(group));
    const uint64_t number = ++twin.given;
    wal_->Append(std::move(write), [this, &twin, number](const Status& s) {
      ASSERT_FALSE(twin.closed);
      if (!s.ok()) return;
      ASSERT_EQ(number, ++twin.done) << "in order";
      ++acknowledged_;
      twin.states.pop_front();
    });
  }

  SharedBytes RandomData() {
    const size_t size = random_.Below(random_.Chance(0.2) ? 1200 : 100);
    const char fill = random_.Chance(0.2) ? '\0' : static_cast<char>('a' + random_.Below(26));
    return SharedBytes::Copy(std::string(size, fill));
  }

  void Cut() {
    const uint64_t id = 1 + random_.Below(kGroups);
    Twin& twin = twins_[id];
    if (twin.closed) return;
    const auto& entries = twin.now().entries;
    uint64_t& cut = twin.cut;
    if (entries.size() <= cut) return;
    cut = random_.Between(cut + 1, entries.size());
    wal_->Cut(GroupId(id), entries[cut - 1].id());
  }

  void ReadSome() {
    const uint64_t id = 1 + random_.Below(kGroups);
    Twin& twin = twins_[id];
    if (twin.closed) return;
    const auto& entries = twin.now().entries;
    const uint64_t cut = twin.cut;
    if (entries.size() <= cut) return;
    const uint64_t first = random_.Between(cut + 1, entries.size());
    const uint64_t last = random_.Between(first, entries.size());
    auto read = wal_->Read(GroupId(id), LogIndex(first), LogIndex(last), random_.Below(3000));
    if (HasStopped(read.status())) return;
    ASSERT_TRUE(read.ok()) << read.status();
    ASSERT_FALSE(read->empty());
    for (size_t i = 0; i < read->size(); ++i) ASSERT_EQ((*read)[i], entries[first - 1 + i]);
  }

  World world_;
  Host& host_;
  Random random_;
  bool failing_syncs_;
  bool last_life_ = false;
  Options options_;
  Process* process_ = nullptr;
  std::unique_ptr<Wal> wal_;
  std::map<uint64_t, Twin> twins_;
  uint64_t acknowledged_ = 0, failed_opens_ = 0;
};

TEST(WalSimTest, AcknowledgedEntriesSurviveEveryCrash) {
  for (uint64_t seed = 1; seed <= 30; ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    LogSimulation(seed, /*failing_syncs=*/false).Run();
    if (HasFailure()) return;
  }
}

TEST(WalSimTest, AnInheritedSpareIsFilledOnlyIfTheDiskDiffersFromTheCache) {
  for (const bool sync_fails : {false, true}) {
    env::sim::World world(1);
    env::sim::Host& host = world.AddHost("h");
    const SegmentPlan plan{.directory = "/wal",
                           .number = 2,
                           .generation = 7,
                           .bytes = kMinSegmentBytes,
                           .spare = SpareName(1),
                           .spare_is_sound = true,
                           .spare_is_inherited = true,
                           .reusable = true};
    const std::string path = "/wal/" + SegmentName(2);
    std::string read(plan.bytes - kFirstRecord, '\0'), fill = read;
    Fill(plan.generation, kFirstRecord, fill);
    host.Start([&](Process& p) {
      env::FileSystem& files = p.env().files;
      ASSERT_TRUE(files.CreateDirectories("/wal").ok() && files.SyncDirectory("/").ok());
      const auto spare = files.Open("/wal/" + plan.spare, env::OpenMode::kCreate);
      for (const char c : {'a', 'b'}) {
        ASSERT_TRUE((*spare)->WriteAt(0, std::string(ReusableFileBytes(plan.bytes), c)).ok());
        host.disk().faults().sync_error = c == 'b' && sync_fails ? 1 : 0;
        (void)(*spare)->Sync();
      }
      host.disk().faults().sync_error = 0;
      ASSERT_TRUE(PrepareSegment(files, plan).ok());
      host.disk().PowerLoss();
      ASSERT_TRUE(OpenSegmentFile(files, path, env::OpenMode::kRead)
                      .value()
                      ->ReadAt(kFirstRecord, read)
                      .ok());
    });
    world.RunFor(env::seconds(1));
    EXPECT_TRUE(read == fill);
    EXPECT_EQ(host.disk().Peek(path).substr(kFirstRecord, 8) == "bbbbbbbb", !sync_fails);
  }
}

TEST(WalSimTest, AcknowledgedEntriesSurviveFailingSyncsToo) {
  uint64_t failed_opens = 0;
  for (uint64_t seed = 1000; seed <= 1030; ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    LogSimulation simulation(seed, /*failing_syncs=*/true);
    simulation.Run();
    if (HasFailure()) return;
    failed_opens += simulation.failed_opens();
  }
  EXPECT_GT(failed_opens, 0u);
}

}  // namespace
}  // namespace cairn::wal::wal_sim_test
