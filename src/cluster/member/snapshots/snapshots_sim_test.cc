// Three members as shipped, in simulated time. A member fetches a snapshot while it also advances
// by its log.
#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "proto/etcd/rpc.pb.h"
#include "src/cluster/member/trio_harness.h"

namespace cairn::member::snapshots_sim_test {
namespace {

using env::milliseconds;
using env::seconds;

// How much of its log the first member, or each member, keeps for others.
enum class Keeps { kNothing, kWhatIsLessThanASnapshot, kNothingAnywhere, kLittleAnywhere };

class SnapshotTrio : private TrioBase {
 public:
  explicit SnapshotTrio(Keeps keeps = Keeps::kNothing, bool scrubs = false)
      : TrioBase(1), keeps_(keeps), scrubs_(scrubs) {
    log::SetSink(
        [this](log::Level, std::string_view message, std::span<const log::Field> fields) {
          lines.emplace_back(message);
          for (const log::Field& field : fields) lines.back() += " " + field.value;
        },
        log::Level::kInfo);
    on_closing_ = [this](size_t i) { reopened.push_back(i); };
    for (size_t i = 0; i < kMembers; ++i) Begin(i);
  }
  ~SnapshotTrio() { End(); }
  using TrioBase::Kill;
  using TrioBase::Until;

  void Begin(size_t i) {
    Start(i, [this, i](MemberOptions& o, env::sim::Process&) {
      o.wal.segment_bytes = 256 << 10;
      if (i == 0 || keeps_ == Keeps::kNothingAnywhere || keeps_ == Keeps::kLittleAnywhere) {
        o.replica.flush_entries = 20;
        o.replica.least_log_behind_bytes = 2 << 20;
        if (keeps_ != Keeps::kWhatIsLessThanASnapshot) {
          o.replica.max_entries_behind = keeps_ == Keeps::kLittleAnywhere ? 200 : 0;
        }
        o.replica.least_cut_entries = 1;
      }
      // Slow enough that much happens in the meantime.
      o.snapshots.fetch.piece_bytes = 4 << 10;
      o.snapshots.fetch.window_bytes = 8 << 10;
      o.snapshots.fetch.bytes_per_second = 20'000;
      if (scrubs_) o.scrub.pause = seconds(1);
      o.files.open = [this, i](
                         env::FileSystem& files,
                         const std::string& folder) -> Result<std::unique_ptr<mvcc::SortedFiles>> {
        if (no_room_[i]) return Status(StatusCode::kResourceExhausted, "no space is left");
        if (folder == kFetched && reopened.empty()) hosts_[i]->process()->Spend(check_takes);
        return SimFilesKind().open(files, folder);
      };
      o.restart = [] { ADD_FAILURE() << "only the group should close"; };
    });
    world_.RunFor(env::Duration(0));
    EXPECT_TRUE(opened_[i].ok()) << opened_[i];
  }
  // Damages the data of the log entry that put this key, and makes the log notice.
  void Lose(size_t i, const std::string& key) {
    constexpr char kSegment[] = "/data/wal/0000000000000001.wal";
    std::string bytes;
    At(i, [&](GroupMember&) {
      auto read = env::ReadWholeFile(hosts_[i]->process()->env().files, kSegment);
      EXPECT_TRUE(read.ok()) << read.status();
      if (read.ok()) bytes = *std::move(read);
    });
    Run(milliseconds(1));
    const size_t at = bytes.find(key);
    ASSERT_NE(at, std::string::npos);
    ASSERT_TRUE(hosts_[i]->disk().FlipBit(kSegment, at, 0));
    At(i, [&](GroupMember& m) {
      const LogIndex last = m.replica().status().last_index;
      for (LogIndex n(1); n <= last; n = n.Next()) {
        if (!processes_[i]->wal().Read(m.id(), n, n, 1).ok()) break;
      }
      EXPECT_EQ(m.lost_entries().size(), 1u);
    });
    Run(milliseconds(1));
  }
  // Damages the whole block of the log that holds this key.
  bool BreakLog(size_t i, const std::string& key) {
    for (const auto& [path, contents] : hosts_[i]->disk().Contents()) {
      const size_t at = path.ends_with(".wal") ? contents.find(key) : std::string::npos;
      if (at != std::string::npos) return hosts_[i]->disk().BreakBlock(path, at);
    }
    return false;
  }
  // Damages the state's files and the copies made from them.
  void DamageStore(size_t i, bool readable) {
    env::sim::Disk& disk = hosts_[i]->disk();
    for (const auto& [path, before] : disk.Contents()) {
      // A copy is a hard link, so a second flip would undo the first.
      if (!path.ends_with(".table") || disk.Peek(path) != before) continue;
      readable ? disk.FlipBit(path, 10, 0) : disk.BreakBlock(path, 0);
    }
  }
  // Whether a member without a snapshot has fetched a part of one.
  bool HasFetched(size_t i) {
    return std::ranges::any_of(hosts_[i]->disk().Paths(), [](const std::string& path) {
      return path.starts_with(std::string(kFetched) + "/") && path.ends_with(".table");
    });
  }
  // Flips one bit of the fetched data. False: there is nothing yet.
  bool DamageFetched(size_t i) {
    env::sim::Disk& disk = hosts_[i]->disk();
    return std::ranges::any_of(disk.Paths(), [&](const std::string& path) {
      return path.starts_with(std::string(kFetched) + "/") && path.ends_with(".table") &&
             disk.FlipBit(path, 10, 0);
    });
  }
  bool LoseFilesOfSet(size_t i, int number) {
    const std::string manifest = "/data/store/" + std::to_string(number) + "/db/TABLES";
    return hosts_[i]->disk().Lose(manifest) && hosts_[i]->disk().Lose(manifest + ".copy");
  }
  // The member cannot store fetched data, as on a full disk.
  void HaveNoRoom(size_t i, bool no_room) { no_room_[i] = no_room; }
  bool LoseStore(size_t i) { return hosts_[i]->disk().Lose("/data/store"); }
  GroupMember& member(size_t i) { return *members_[i]; }
  NodeId id(size_t i) const { return first_[i].id; }
  void Run(env::Duration time) { world_.RunFor(time); }
  void At(size_t i, std::function<void(GroupMember&)> work) {
    hosts_[i]->process()->Post([this, i, work = std::move(work)] { work(*members_[i]); });
  }
  // Asks until the member leads.
  bool MakeLeader(size_t i) {
    for (int tries = 0; tries < 10; ++tries) {
      const auto all_follow = [&] {
        for (const auto& member : members_) {
          if (member->replica().leader() != id(i)) return false;
        }
        return true;
      };
      for (size_t j = 0; j < kMembers && !all_follow(); ++j) {
        At(j, [to = id(i)](GroupMember& m) {
          m.replica().TransferLeadership(to, [](const Status&) {});
        });
      }
      if (Until(seconds(2), all_follow)) return true;
    }
    return false;
  }
  bool Put(size_t at, const std::string& key) {
    return Done(at, command::Kind::kPut, PutOf(key, std::string(500, 'v')));
  }
  bool Delete(size_t at, const std::string& key) {
    etcdserverpb::DeleteRangeRequest request;
    request.set_key(key);
    return Done(at, command::Kind::kDeleteRange, request);
  }
  bool Compact(size_t at, int64_t revision) {
    etcdserverpb::CompactionRequest request;
    request.set_revision(revision);
    return Done(at, command::Kind::kCompact, request);
  }
  bool Done(size_t at, command::Kind kind, const google::protobuf::Message& request) {
    return ProposeAndWait(at, kind, request).ok();
  }
  uint64_t Hash(size_t i) {
    const auto hash = members_[i]->store().Hash();
    EXPECT_TRUE(hash.ok()) << hash.status();
    return hash.ok() ? *hash : 0;
  }
  void Isolate(size_t i) {
    Cut(i);
    // Runs until its connections are given up. Otherwise the data waiting in them would still
    // arrive.
    Run(seconds(10));
  }
  void Heal() { world_.network().HealAll(); }
  // The third member lacks entries that the first one, the leader, has cut from its log.
  void LeaveBehind() {
    ASSERT_TRUE(MakeLeader(0));
    ASSERT_TRUE(Put(0, "first"));
    const int64_t revision = member(0).store().revision();
    ASSERT_TRUE(Until(seconds(5), [&] { return member(2).store().revision() == revision; }));
    Isolate(2);
    for (int i = 0; i < 300; ++i) ASSERT_TRUE(Put(0, "key" + std::to_string(i)));
    Run(seconds(2));
  }
  bool Reopened(env::Duration bound = seconds(60)) {
    return Until(bound, [&] { return !reopened.empty(); });
  }
  // The same for a member that is restarted now.
  bool ReopenedAgain(size_t i) {
    Kill(i);
    reopened.clear();
    Begin(i);
    return Reopened();
  }
  // The member that was left behind is connected again, and receives a part of a snapshot.
  bool BeginsToFetch() {
    Heal();
    return Until(seconds(10), [this] { return HasFetched(2); });
  }
  // Restarts the member as its process does. Then it must equal the others.
  void ExpectLevelInTheNextLife(size_t i) {
    Kill(i);
    Begin(i);
    ASSERT_TRUE(Put(0, "after"));
    const int64_t revision = member(0).store().revision();
    ASSERT_TRUE(Until(seconds(10), [&] {
      return member(i).store().revision() == revision && member(1).store().revision() == revision;
    }));
    EXPECT_EQ(Hash(i), Hash(0));
    EXPECT_EQ(Hash(i), Hash(1));
  }
  int TimesLogged(std::string_view part) const {
    int times = 0;
    for (const std::string& line : lines) times += line.find(part) != std::string::npos ? 1 : 0;
    return times;
  }
  bool Logged(std::string_view part) const { return TimesLogged(part) > 0; }

  std::vector<std::string> lines;
  std::vector<size_t> reopened;
  env::Duration check_takes{0};  // of the first snapshot, in the process that fetches it

 private:
  static constexpr std::string_view kFetched = "/data/store/2";
  const Keeps keeps_;
  const bool scrubs_;  // continuously
  std::array<bool, kMembers> no_room_{};
};

// The leader that offers the snapshot has cut its log, but the next leader has not. So the log
// brings the member past the snapshot before that is complete. The state must not go back in time.
TEST(SnapshotsSimTest, ASnapshotThatTheLogHasOvertakenIsNotUsed) {
  SnapshotTrio trio;
  trio.check_takes = seconds(20);
  ASSERT_NO_FATAL_FAILURE(trio.LeaveBehind());
  const LogIndex has = trio.member(2).replica().status().last_index;
  ASSERT_GT(trio.member(0).replica().status().first_index, has.Next());
  ASSERT_LE(trio.member(1).replica().status().first_index, has.Next());
  trio.Heal();
  ASSERT_TRUE(trio.Until(seconds(30), [&] { return trio.Logged("it is being checked"); }));
  ASSERT_TRUE(trio.MakeLeader(1));
  ASSERT_TRUE(trio.Put(1, "last"));
  const int64_t revision = trio.member(1).store().revision();
  ASSERT_TRUE(
      trio.Until(seconds(5), [&] { return trio.member(2).store().revision() == revision; }));
  ASSERT_FALSE(trio.Logged("a snapshot was not fetched")) << "it is still under way";
  EXPECT_TRUE(trio.Until(seconds(60), [&] { return trio.Logged("it is not needed any more"); }));
  trio.Run(seconds(2));
  EXPECT_EQ(trio.reopened, std::vector<size_t>());
  EXPECT_GE(trio.member(2).store().revision(), revision);
  EXPECT_TRUE(trio.Put(2, "after"));
}

// The rest of it is not fetched either.
TEST(SnapshotsSimTest, AFetchThatTheLogHasOvertakenEnds) {
  SnapshotTrio trio;
  ASSERT_NO_FATAL_FAILURE(trio.LeaveBehind());
  ASSERT_TRUE(trio.BeginsToFetch());
  ASSERT_TRUE(trio.MakeLeader(1));
  EXPECT_TRUE(trio.Until(seconds(4), [&] { return trio.Logged("it is not needed any more"); }));
  EXPECT_FALSE(trio.Logged("it is being checked"));
  EXPECT_FALSE(trio.HasFetched(2));
}

// The source must keep its log from there on until the member has restarted.
TEST(SnapshotsSimTest, TheLogIsHeldWhileASnapshotIsChecked) {
  SnapshotTrio trio;
  trio.check_takes = seconds(200);
  ASSERT_NO_FATAL_FAILURE(trio.LeaveBehind());
  trio.Heal();
  ASSERT_TRUE(trio.Until(seconds(30), [&] { return trio.Logged("it is being checked"); }));
  for (int i = 0; i < 150; ++i) {
    ASSERT_TRUE(trio.Put(0, "later" + std::to_string(i)));
    trio.Run(seconds(1));
  }
  ASSERT_TRUE(trio.Reopened());
  trio.check_takes = seconds(0);
  ASSERT_NO_FATAL_FAILURE(trio.ExpectLevelInTheNextLife(2));
  EXPECT_EQ(trio.TimesLogged("fetches it"), 1);
}

// The new leader offers its own snapshot, but that would discard what was already fetched. Its log
// does not go back to the old one. So only the newest entries are missing afterwards.
TEST(SnapshotsSimTest, AFetchGoesOnUnderANewLeader) {
  SnapshotTrio trio(Keeps::kNothingAnywhere);
  ASSERT_NO_FATAL_FAILURE(trio.LeaveBehind());
  ASSERT_TRUE(trio.BeginsToFetch());
  for (int i = 0; i < 60; ++i) ASSERT_TRUE(trio.Put(0, "new" + std::to_string(i)));
  trio.Run(seconds(1));
  ASSERT_TRUE(trio.MakeLeader(1));
  ASSERT_TRUE(trio.Reopened());
  ASSERT_GT(trio.member(1).replica().status().first_index,
            trio.member(0).replica().status().first_index);
  EXPECT_EQ(trio.TimesLogged("a snapshot is offered"), 2);
  EXPECT_EQ(trio.TimesLogged("fetches it"), 1);
  EXPECT_FALSE(trio.Logged("offering an incremental snapshot"));
  ASSERT_TRUE(trio.ReopenedAgain(2));
  EXPECT_TRUE(trio.Logged("offering an incremental snapshot"));
  ASSERT_NO_FATAL_FAILURE(trio.ExpectLevelInTheNextLife(2));
}

// The new leader's log goes back to the end of the old leader's snapshot, but not to what the
// member had before.
TEST(SnapshotsSimTest, AFetchUnderANewLeaderIsTheOnlyOneWhereItsLogWillDo) {
  SnapshotTrio trio(Keeps::kLittleAnywhere);
  ASSERT_NO_FATAL_FAILURE(trio.LeaveBehind());
  const LogIndex has = trio.member(2).replica().status().last_index;
  ASSERT_GT(trio.member(1).replica().status().first_index, has.Next());
  ASSERT_TRUE(trio.BeginsToFetch());
  for (int i = 0; i < 20; ++i) ASSERT_TRUE(trio.Put(0, "new" + std::to_string(i)));
  ASSERT_TRUE(trio.MakeLeader(1));
  ASSERT_TRUE(trio.Reopened());
  EXPECT_EQ(trio.TimesLogged("a snapshot is offered"), 2);
  trio.reopened.clear();
  ASSERT_NO_FATAL_FAILURE(trio.ExpectLevelInTheNextLife(2));
  trio.Run(seconds(20));
  EXPECT_EQ(trio.TimesLogged("fetches it"), 1);
  EXPECT_EQ(trio.reopened, std::vector<size_t>());
}

// The leader's log is damaged after the snapshot that it offers, and is cut further. A member that
// is fetching the snapshot only lacks the newest entries afterwards.
TEST(SnapshotsSimTest, AFetchGoesOnAlthoughTheLogNoLongerContinuesItsSnapshot) {
  SnapshotTrio trio(Keeps::kNothingAnywhere, /*scrubs=*/true);
  ASSERT_NO_FATAL_FAILURE(trio.LeaveBehind());
  ASSERT_TRUE(trio.BeginsToFetch());
  const LogIndex offered = trio.member(0).replica().status().first_index;
  for (int i = 0; i < 100; ++i) ASSERT_TRUE(trio.Put(0, "more" + std::to_string(i)));
  ASSERT_TRUE(trio.BreakLog(0, "more50"));
  ASSERT_TRUE(trio.Until(
      seconds(10), [&] { return trio.member(0).replica().status().first_index > offered.Next(); }));
  // A new leader finds out again what the others need.
  ASSERT_TRUE(trio.MakeLeader(1));
  ASSERT_TRUE(trio.MakeLeader(0));
  ASSERT_EQ(trio.reopened, std::vector<size_t>()) << "it is still being fetched";
  ASSERT_TRUE(trio.Reopened());
  EXPECT_EQ(trio.TimesLogged("fetches it"), 1);
  ASSERT_TRUE(trio.ReopenedAgain(2));
  EXPECT_TRUE(trio.Logged("offering an incremental snapshot"));
  ASSERT_NO_FATAL_FAILURE(trio.ExpectLevelInTheNextLife(2));
}

TEST(SnapshotsSimTest, AFetchWhoseSourceIsGoneStartsOverFromTheNewLeader) {
  SnapshotTrio trio(Keeps::kNothingAnywhere);
  ASSERT_NO_FATAL_FAILURE(trio.LeaveBehind());
  ASSERT_TRUE(trio.BeginsToFetch());
  trio.Kill(0);
  ASSERT_TRUE(trio.Reopened());
  EXPECT_EQ(trio.TimesLogged("fetches it"), 2);
}

// The source sends the bytes without verifying the files' checksums, so the receiver reports
// damage. To select what is new, the source must verify them.
TEST(SnapshotsSimTest, TheSourceOfDamagedFilesLearnsOfTheDamage) {
  struct Case {
    bool while_fetched, readable;
  };
  for (const Case& c : {Case{true, true}, {true, false}, {false, true}}) {
    const bool while_fetched = c.while_fetched, readable = c.readable;
    SCOPED_TRACE(std::to_string(while_fetched) + std::to_string(readable));
    SnapshotTrio trio;
    ASSERT_NO_FATAL_FAILURE(trio.LeaveBehind());
    trio.Heal();
    ASSERT_TRUE(trio.Until(seconds(10), [&] {
      return while_fetched ? trio.HasFetched(2) : trio.Logged("a snapshot is offered");
    }));
    trio.DamageStore(0, readable);
    ASSERT_TRUE(trio.Reopened());
    EXPECT_EQ(trio.reopened, std::vector<size_t>{0});
    EXPECT_EQ(trio.TimesLogged("a member reports"), while_fetched && readable ? 1 : 0);
    EXPECT_EQ(trio.Logged("cannot offer an incremental"), !while_fetched);
    trio.Kill(0);
    trio.Begin(0);
    EXPECT_FALSE(trio.member(0).damage().ok());
  }
}

// The source's copy is intact, and others may be fetching it too.
TEST(SnapshotsSimTest, WhatABadDiskMakesOfASnapshotDoesNotEndIt) {
  SnapshotTrio trio;
  ASSERT_NO_FATAL_FAILURE(trio.LeaveBehind());
  trio.Heal();
  for (int fetch = 1; fetch <= 2; ++fetch) {
    ASSERT_TRUE(trio.Until(seconds(30), [&] { return trio.TimesLogged("fetches it") == fetch; }));
    ASSERT_TRUE(trio.Until(seconds(10), [&] { return trio.DamageFetched(2); }));
  }
  ASSERT_TRUE(trio.Reopened());
  EXPECT_EQ(trio.reopened, std::vector<size_t>{2});
  EXPECT_EQ(trio.TimesLogged("fetches it"), 3);
  EXPECT_EQ(trio.TimesLogged("a snapshot is offered"), 1);
  EXPECT_EQ(trio.TimesLogged("the snapshot is whole here"), 1) << "once is enough";
}

// The member has most keys, and one that has been deleted since.
TEST(SnapshotsSimTest, AMemberWithMostOfTheStateGetsAnIncrement) {
  SnapshotTrio trio;
  ASSERT_TRUE(trio.MakeLeader(0));
  for (int i = 0; i < 900; ++i) ASSERT_TRUE(trio.Put(0, "key" + std::to_string(i)));
  trio.Run(seconds(2));
  trio.Isolate(2);
  for (int i = 700; i < 1000; ++i) ASSERT_TRUE(trio.Put(0, "key" + std::to_string(i)));
  ASSERT_TRUE(trio.Delete(0, "key7"));
  trio.Run(seconds(2));
  trio.Heal();
  ASSERT_TRUE(trio.Reopened());
  EXPECT_TRUE(trio.Logged("offering an incremental snapshot"));
  EXPECT_EQ(trio.TimesLogged("a snapshot is put in use"), 1);
  ASSERT_NO_FATAL_FAILURE(trio.ExpectLevelInTheNextLife(2));
}

// The log begins after the new files only once the group has opened them. Here they are
// lost before that.
TEST(SnapshotsSimTest, AFetchedStateThatIsLostBeforeTheLogKnowsOfItIsFetchedAgain) {
  SnapshotTrio trio;
  ASSERT_NO_FATAL_FAILURE(trio.LeaveBehind());
  trio.Heal();
  ASSERT_TRUE(trio.Until([&] { return trio.Logged("a snapshot is put in use"); }));
  trio.Kill(2);
  ASSERT_TRUE(trio.LoseFilesOfSet(2, 2));
  trio.reopened.clear();
  trio.Begin(2);
  ASSERT_TRUE(trio.Reopened());
  ASSERT_NO_FATAL_FAILURE(trio.ExpectLevelInTheNextLife(2));
}

// The deletion is compacted, so an increment could not include it.
TEST(SnapshotsSimTest, WhatIsCompactedSinceIsGivenAsAWhole) {
  SnapshotTrio trio;
  ASSERT_TRUE(trio.MakeLeader(0));
  for (int i = 0; i < 900; ++i) ASSERT_TRUE(trio.Put(0, "key" + std::to_string(i)));
  trio.Run(seconds(2));
  trio.Isolate(2);
  ASSERT_TRUE(trio.Delete(0, "key7"));
  for (int i = 0; i < 200; ++i) ASSERT_TRUE(trio.Put(0, "later"));
  ASSERT_TRUE(trio.Compact(0, trio.member(0).store().revision()));
  for (int i = 0; i < 100; ++i) ASSERT_TRUE(trio.Put(0, "latest"));
  trio.Run(seconds(2));
  trio.Heal();
  ASSERT_TRUE(trio.Reopened());
  EXPECT_FALSE(trio.Logged("offering an incremental snapshot"));
  ASSERT_NO_FATAL_FAILURE(trio.ExpectLevelInTheNextLife(2));
}

// The source keeps its log for a fetching member only while the fetch can succeed.
TEST(SnapshotsSimTest, NoLogIsHeldForWhoCannotTakeASnapshotIn) {
  SnapshotTrio trio;
  ASSERT_NO_FATAL_FAILURE(trio.LeaveBehind());
  trio.HaveNoRoom(2, true);
  trio.Heal();
  ASSERT_TRUE(trio.Until(seconds(60), [&] { return trio.Logged("a snapshot was not fetched"); }));
  ASSERT_TRUE(trio.Put(0, "not in it"));
  const LogIndex held = trio.member(0).replica().status().last_index;
  bool cut = false;
  for (int i = 0; i < 600 && !cut; ++i) {
    ASSERT_TRUE(trio.Put(0, "later" + std::to_string(i)));
    trio.Run(seconds(1));
    cut = trio.member(0).replica().status().first_index > held;
  }
  EXPECT_TRUE(cut);
  trio.HaveNoRoom(2, false);
  EXPECT_TRUE(trio.Reopened(seconds(300)));
}

// The log kept for a fetching member is damaged after the snapshot, and is cut further. So that
// snapshot is useless now.
TEST(SnapshotsSimTest, ASnapshotThatTheLogDoesNotGoOnFromIsReplaced) {
  SnapshotTrio trio(Keeps::kNothing, /*scrubs=*/true);
  ASSERT_NO_FATAL_FAILURE(trio.LeaveBehind());
  trio.Heal();
  ASSERT_TRUE(trio.Reopened());
  trio.Kill(2);
  trio.reopened.clear();
  const LogIndex offered = trio.member(0).replica().status().first_index;
  for (int i = 0; i < 600; ++i) ASSERT_TRUE(trio.Put(0, "more" + std::to_string(i)));
  ASSERT_EQ(trio.member(0).replica().status().first_index, offered) << "it is still offered";
  ASSERT_TRUE(trio.BreakLog(0, "more300"));
  ASSERT_TRUE(trio.Until(seconds(30),
                         [&] { return trio.member(0).replica().status().first_index > offered; }));
  trio.Begin(2);
  ASSERT_TRUE(trio.Reopened());
  ASSERT_NO_FATAL_FAILURE(trio.ExpectLevelInTheNextLife(2));
}

// One key is written again and again: the log grows, the state does not.
TEST(SnapshotsSimTest, TheLogIsKeptForOthersWhileASnapshotIsNotCheaper) {
  SnapshotTrio trio(Keeps::kWhatIsLessThanASnapshot);
  ASSERT_TRUE(trio.MakeLeader(0));
  ASSERT_TRUE(trio.Put(0, "key"));
  trio.Isolate(2);
  const LogIndex has = trio.member(2).replica().status().last_index;
  const auto write = [&](int entries) {
    for (int i = 0; i < entries; ++i) {
      ASSERT_TRUE(trio.Put(0, "key"));
      if (i % 50 == 0) {
        ASSERT_TRUE(trio.Compact(0, trio.member(0).store().revision()));
      }
    }
    trio.Run(seconds(2));
  };
  ASSERT_NO_FATAL_FAILURE(write(600));
  EXPECT_LE(trio.member(0).replica().status().first_index, has.Next());
  ASSERT_NO_FATAL_FAILURE(write(1400));
  EXPECT_GT(trio.member(0).replica().status().first_index, has.Next());
}

// The log of a member has lost an entry that is applied but not flushed. The others have cut the
// entry, so only snapshots contain it. But this member is about to make it durable. So it must not
// fetch snapshots for nothing, and nobody keeps a log for it.
TEST(SnapshotsSimTest, ALostEntryThatIsAppliedNeedsNoSnapshot) {
  SnapshotTrio trio;
  ASSERT_TRUE(trio.MakeLeader(0));
  for (int i = 1000; i < 1300; ++i) ASSERT_TRUE(trio.Put(0, "key" + std::to_string(i)));
  trio.Run(seconds(2));
  ASSERT_GT(trio.member(0).replica().status().first_index, LogIndex(200));
  ASSERT_EQ(trio.member(2).store().durable().index, LogIndex(0));
  ASSERT_NO_FATAL_FAILURE(trio.Lose(2, "key1100"));
  const LogIndex held = trio.member(0).store().applied().index;
  // Longer than an unused snapshot is offered.
  for (int i = 0; i < 120; ++i) {
    ASSERT_TRUE(trio.Put(0, "later" + std::to_string(i)));
    trio.Run(seconds(1));
  }
  EXPECT_TRUE(trio.member(2).whole());
  EXPECT_FALSE(trio.member(2).wants_snapshot());
  EXPECT_EQ(trio.TimesLogged("fetches it"), 0);
  EXPECT_EQ(trio.reopened, std::vector<size_t>());
  EXPECT_GT(trio.member(0).replica().status().first_index, held) << "its log is held for ever";
}

// The source stops for good during the fetch. The third member can offer an equally good snapshot.
TEST(SnapshotsSimTest, AFetchWhoseSourceIsGoneIsGivenUp) {
  SnapshotTrio trio;
  ASSERT_TRUE(trio.MakeLeader(1));
  for (int i = 0; i < 300; ++i) ASSERT_TRUE(trio.Put(1, "key" + std::to_string(i)));
  trio.Run(seconds(2));
  ASSERT_GT(trio.member(0).replica().status().first_index, LogIndex(200));
  trio.Kill(0);
  ASSERT_TRUE(trio.LoseStore(0));
  trio.Begin(0);
  const std::string fetches = "this member needs a snapshot, and fetches it ";
  ASSERT_TRUE(trio.Until(seconds(30), [&] { return trio.Logged(fetches); }));
  const bool from_first = trio.Logged(fetches + log::Hex(trio.id(1).value));
  ASSERT_NE(from_first, trio.Logged(fetches + log::Hex(trio.id(2).value)));
  trio.Kill(from_first ? 1 : 2);
  EXPECT_TRUE(trio.Reopened(seconds(120)));
  EXPECT_EQ(trio.TimesLogged("a snapshot is put in use"), 1);
}

}  // namespace
}  // namespace cairn::member::snapshots_sim_test
