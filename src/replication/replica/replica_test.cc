// The replica with a log on a disk in memory, a state machine that the test controls, and peers
// whose frames the test writes.
#include "src/replication/replica/replica.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <functional>
#include <numeric>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "src/base/log.h"
#include "src/replication/replica/command_tag.h"
#include "src/replication/replica/commands/forward.h"
#include "src/replication/replica/frames_harness.h"
#include "src/replication/replica/log/lost_entry_frames.h"
#include "src/replication/replica/machine_harness.h"
#include "src/replication/wal/testing/wal_fixture.h"

namespace cairn::replica::replica_test {
namespace {

using ::testing::_;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

class FakeMachine final : public SimpleMachine {
 public:
  // "long" takes one slice for each letter that follows.
  Reply Apply(raft::EntryId id, std::string_view command, bool) override {
    applying_ = id;
    commands.emplace_back(command);
    command_ = command;
    slices_ = command.starts_with("long") ? command.size() - 4 : 0;
    return Finish();
  }
  Reply Continue() override {
    --slices_;
    return Finish();
  }
  uint64_t snapshot_bytes() const override { return snapshot_size; }

  std::vector<std::string> commands;
  uint64_t snapshot_size = UINT64_MAX;

 private:
  Reply Finish() {
    EXPECT_EQ(command_, commands.back()) << "its bytes stay where they are";
    if (slices_ > 0) return std::nullopt;
    applied_ = applying_;
    return "did " + std::string(command_);
  }

  raft::EntryId applying_;
  std::string_view command_;
  size_t slices_ = 0;
};

class RecordingSender final : public transport::Sender {
 public:
  bool Send(NodeId, transport::Channel, transport::Frame frame) override {
    frames.push_back(std::move(frame));
    return true;
  }
  void Flush() override {}
  std::vector<transport::Frame> frames;
};

class ReplicaTest : public ::testing::Test, public wal::testing::LogFixture {
 protected:
  void Start(std::vector<NodeId> voters, std::optional<raft::EntryId> installed = {},
             Options how = {}) {
    Open();
    how.installed = installed;
    how.installed_known = [this] { ++installed_known; };
    how.self = NodeId(1);
    how.conf.voters = std::move(voters);
    auto made = Replica::Create({loop, *disk, network}, how, *wal, sender, machine);
    ASSERT_TRUE(made.ok()) << made.status();
    replica = std::move(*made);
    loop.Settle();
  }
  env::Time In(env::Duration time) { return loop.Now() + time; }
  void Propose(const std::string& command, env::Duration timeout = env::seconds(5)) {
    replica->Propose(command, In(timeout), [this](Result<std::string> reply) {
      answers.push_back(reply.ok() ? *reply : reply.status().ToString());
    });
  }

  FakeMachine machine;
  RecordingSender sender;
  std::vector<std::string> answers;
  int installed_known = 0;
  std::unique_ptr<Replica> replica;  // must be destroyed before the log
};

TEST_F(ReplicaTest, ApplyingWaitsWhileTheStateMachineIsOverloaded) {
  Start({NodeId(1)});
  Propose("a");
  loop.Settle();
  EXPECT_THAT(answers, ElementsAre("did a"));

  machine.is_overloaded = true;
  Propose("b");
  loop.Settle();
  Propose("c");
  loop.Settle();
  bool read = false;
  replica->ReadIndex(In(env::seconds(5)), [&](const Status& s) { read = s.ok(); });
  loop.Pass(env::seconds(1));
  EXPECT_THAT(machine.commands, ElementsAre("a")) << "nothing is applied";
  EXPECT_THAT(answers, ElementsAre("did a")) << "and nobody is answered";
  EXPECT_FALSE(read) << "a read that needs them waits with them";
  EXPECT_EQ(replica->leader(), NodeId(1));

  machine.is_overloaded = false;
  loop.Pass(env::milliseconds(50));  // a tick asks again
  EXPECT_THAT(machine.commands, ElementsAre("a", "b", "c"));
  EXPECT_THAT(answers, ElementsAre("did a", "did b", "did c"));
  EXPECT_TRUE(read);
}

TEST_F(ReplicaTest, AReplyIsHandedOverBeforeTheNextEntryIsApplied) {
  Start({NodeId(1)});
  std::vector<size_t> begun;
  for (const char* command : {"a", "longer", "b", "c"}) {
    replica->Propose(command, In(env::seconds(5)),
                     [&](const Result<std::string>&) { begun.push_back(machine.commands.size()); });
  }
  loop.Settle();
  EXPECT_THAT(begun, ElementsAre(1, 2, 3, 4));
}

// The log may have another disk, which works.
TEST_F(ReplicaTest, AStateThatIsNotMadeDurableIsADiskThatHangs) {
  Start({NodeId(1)});
  std::vector<std::string> messages;
  log::SetSink([&](log::Level, std::string_view message,
                   std::span<const log::Field>) { messages.emplace_back(message); },
               log::Level::kInfo);
  Propose("a");
  loop.Settle();
  machine.is_overloaded = true;
  loop.Pass(env::seconds(180));
  EXPECT_THAT(messages, IsEmpty()) << "nothing waits for it";
  Propose("b");
  loop.Pass(env::seconds(45));
  machine.BecomeDurable();
  loop.Pass(env::seconds(45));
  EXPECT_THAT(messages, IsEmpty()) << "it is slow, and lives";
  loop.Pass(env::seconds(30));
  EXPECT_THAT(messages, ElementsAre(HasSubstr("the disk takes no writes")));
  machine.is_overloaded = false;
  loop.Pass(env::seconds(1));
  EXPECT_THAT(messages, ElementsAre(_, HasSubstr("the disk takes writes again")));
  log::SetSink(nullptr, log::Level::kWarn);
}

// As at a start whose files take long to open, or on an overloaded machine.
TEST_F(ReplicaTest, AfterAPauseTheDiskDoesNotCountAsStalled) {
  options.inline_sync_bytes = 0;
  Start({NodeId(1)});
  std::vector<std::string> warnings;
  log::SetSink([&](log::Level, std::string_view message,
                   std::span<const log::Field>) { warnings.emplace_back(message); },
               log::Level::kWarn);
  Propose("a");
  loop.Turn();  // the write waits for its worker
  loop.SkipToTimers(env::seconds(1));
  EXPECT_THAT(warnings, IsEmpty());
  loop.RunTimers(env::seconds(1));
  EXPECT_THAT(warnings, ElementsAre(HasSubstr("the disk takes no writes")));
  log::SetSink(nullptr, log::Level::kWarn);
}

// Here even a single tick is as long as a stall.
TEST_F(ReplicaTest, WithSlowHeartbeatsAPauseIsNoStallEither) {
  options.inline_sync_bytes = 0;
  Options slow;
  slow.heartbeat_interval = env::seconds(5);
  slow.election_timeout = env::seconds(50);
  Start({NodeId(1)}, {}, slow);
  std::vector<std::string> warnings;
  log::SetSink([&](log::Level, std::string_view message,
                   std::span<const log::Field>) { warnings.emplace_back(message); },
               log::Level::kWarn);
  Propose("a", env::seconds(60));
  loop.Turn();  // the write waits for its worker
  loop.SkipToTimers(env::seconds(3));
  EXPECT_THAT(warnings, IsEmpty());
  loop.RunTimers(env::seconds(1));
  EXPECT_THAT(warnings, ElementsAre(HasSubstr("the disk takes no writes")));
  log::SetSink(nullptr, log::Level::kWarn);
}

TEST_F(ReplicaTest, ALongEntryIsAppliedInSlices) {
  Start({NodeId(1)});
  Propose("a");
  Propose("long....");
  Propose("b");
  std::vector<std::string> seen;  // what another task of the loop sees, once a turn
  while (answers.size() < 3) {
    loop.Post([&] {
      seen.push_back(std::to_string(machine.commands.size()) + " begun, " +
                     std::to_string(answers.size()) + " answered");
    });
    loop.Turn();
    if (!loop.Work("wal-write")) loop.Work("wal-prepare");
  }
  EXPECT_GE(std::count(seen.begin(), seen.end(), "2 begun, 1 answered"), 4)
      << ::testing::PrintToString(seen);
  EXPECT_THAT(answers, ElementsAre("did a", "did long....", "did b"));
  EXPECT_EQ(replica->stats().proposals_applied, replica->stats().proposals_committed);
}

TEST_F(ReplicaTest, ManyReadsAreServedOverSeveralTurnsInTheirOrder) {
  Start({NodeId(1)});
  std::vector<int> served;
  for (int i = 0; i < 20; ++i) {
    replica->ReadIndex(In(env::seconds(5)), [&, i](const Status& s) {
      EXPECT_TRUE(s.ok()) << s;
      served.push_back(i);
      loop.Spend(env::microseconds(300));
    });
  }
  size_t most = 0;
  for (int turns = 0; served.size() < 20 && turns < 100; ++turns) {
    const size_t before = served.size();
    loop.Turn();
    most = std::max(most, served.size() - before);
  }
  EXPECT_EQ(most, 4u) << "a millisecond's worth";
  std::vector<int> expected(20);
  std::iota(expected.begin(), expected.end(), 0);
  EXPECT_EQ(served, expected);
}

// An entry may take many turns. Reads that do not depend on it must not wait.
TEST_F(ReplicaTest, ReadsAreServedWhileALaterEntryIsBeingApplied) {
  Start({NodeId(1)});
  int served = 0;
  for (int i = 0; i < 20; ++i) {
    replica->ReadIndex(In(env::seconds(5)), [&](const Status&) {
      if (++served == 1) Propose("long" + std::string(100, '.'));
      loop.Spend(env::microseconds(300));
    });
  }
  for (int turns = 0; served < 20 && turns < 50; ++turns) {
    if (!loop.Turn()) loop.Work("wal-write");
  }
  EXPECT_EQ(served, 20);
  EXPECT_THAT(answers, IsEmpty());
}

TEST_F(ReplicaTest, ACommandAppliedTooSlowlyIsAnsweredAtItsDeadline) {
  Start({NodeId(1)});
  Propose("long....", env::milliseconds(100));
  while (machine.commands.empty()) {
    if (!loop.Turn() && !loop.Work("wal-write")) loop.Work("wal-prepare");
  }
  loop.RunTimers(env::milliseconds(500));
  EXPECT_THAT(answers, ElementsAre(HasSubstr("request timed out")));
  loop.Settle();
  EXPECT_EQ(replica->stats().proposals_applied, replica->stats().proposals_committed);
  Propose("b");
  loop.Settle();
  EXPECT_THAT(answers, ElementsAre(HasSubstr("request timed out"), "did b"));
}

TEST_F(ReplicaTest, ACommandThatWaitsForAnOverloadedMachineIsAnsweredAtItsDeadline) {
  Start({NodeId(1)});
  machine.is_overloaded = true;
  Propose("b");
  loop.Pass(env::seconds(6));
  EXPECT_THAT(answers, ElementsAre(HasSubstr("request timed out")));
  machine.is_overloaded = false;
  loop.Pass(env::milliseconds(50));
  EXPECT_THAT(machine.commands, ElementsAre("b")) << "it was committed all the same";
  EXPECT_EQ(answers.size(), 1u);
}

TEST_F(ReplicaTest, ACommandThatIsTooLargeForTheLogIsRefused) {
  Start({NodeId(1)});
  Propose(std::string(wal->max_entry_bytes(), 'x'));
  Propose(std::string(wal->max_entry_bytes() - 16, 'y'));
  loop.Settle();
  ASSERT_EQ(answers.size(), 2u);
  EXPECT_THAT(answers[0], HasSubstr("request is too large"));
  EXPECT_THAT(answers[1], HasSubstr("did yyy"));
}

// Clients check for etcd's exact texts.
TEST_F(ReplicaTest, TooManyCommandsAreRefused) {
  Options how;
  how.max_pending_commands = 1;
  Start({NodeId(1), NodeId(2)}, {}, how);
  Propose("waits for a leader");
  Propose("one too many");
  loop.Settle();
  EXPECT_THAT(answers, ElementsAre(HasSubstr("ResourceExhausted: too many requests")));
  loop.Pass(env::seconds(6));
  ASSERT_EQ(answers.size(), 2u);
  EXPECT_EQ(answers[1], "Unavailable: request timed out")
      << "there was no leader all the time: it has surely not happened";
}

// The leader's core accepts no more at a time. The rest waits, and is not refused.
TEST_F(ReplicaTest, CommandsWaitUntilTheLeaderHasRoom) {
  Options how;
  how.raft.max_uncommitted_bytes = 1000;
  how.max_pending_bytes = 5000;
  Start({NodeId(1)}, {}, how);
  for (int i = 0; i < 5; ++i) Propose(std::string(900, 'x'));
  EXPECT_TRUE(replica->HasRoomFor(100));
  EXPECT_FALSE(replica->HasRoomFor(900));
  Propose(std::string(900, 'y'));
  loop.Settle();
  ASSERT_EQ(answers.size(), 6u);
  EXPECT_THAT(answers[0], HasSubstr("too many requests"));
  for (size_t i = 1; i < answers.size(); ++i) EXPECT_THAT(answers[i], HasSubstr("did xxx"));
  EXPECT_TRUE(replica->HasRoomFor(5000));
}

TEST_F(ReplicaTest, TheOutcomeOfAForwardedCommandMayBeUnknown) {
  Start({NodeId(1), NodeId(2), NodeId(3)});
  Deliver({NodeId(2), NodeId(1), Term(7), raft::Heartbeat{}}, *replica);
  loop.Settle();
  ASSERT_EQ(replica->leader(), NodeId(2));
  Propose("no answer in time", env::milliseconds(100));
  Propose("the leader has fallen silent", env::seconds(20));
  loop.Pass(env::milliseconds(200));
  EXPECT_THAT(
      answers,
      ElementsAre(HasSubstr("Unavailable: request timed out, possibly due to connection lost")));
  loop.Pass(env::seconds(25));
  ASSERT_EQ(answers.size(), 2u);
  EXPECT_THAT(answers[1],
              HasSubstr("Unavailable: request timed out, possibly due to previous leader failure"));
}

TEST_F(ReplicaTest, EntriesOfAPeerThatTheLogDoesNotTakeAreDropped) {
  Start({NodeId(1), NodeId(2), NodeId(3)});
  const auto append = [&](size_t bytes) {
    raft::AppendEntries entries;
    entries.entries = raft::Entries{Entry(7, 1, std::string(bytes, 'x'))};
    sender.frames.clear();
    Deliver({NodeId(2), NodeId(1), Term(7), std::move(entries)}, *replica);
    loop.Settle();
  };
  append(wal->max_entry_bytes() + 1);
  EXPECT_TRUE(replica->health().ok());
  EXPECT_EQ(replica->term(), Term(0));
  EXPECT_THAT(sender.frames, IsEmpty());
  append(wal->max_entry_bytes());
  EXPECT_EQ(replica->term(), Term(7));
  EXPECT_EQ(sender.frames.size(), 1u) << "acknowledged";
}

TEST_F(ReplicaTest, TheLogStartsAfterAnInstalledSnapshot) {
  Open();
  Put(kFirstGroup.value, {Entry(1, 1, "a"), Entry(1, 2, "b")}, HardState(2, 3, 1));
  const raft::EntryId installed{Term(4), LogIndex(40)};
  machine.StartAt(installed);
  Start({NodeId(1), NodeId(2), NodeId(3)}, installed);
  EXPECT_EQ(installed_known, 1);
  EXPECT_EQ(replica->term(), Term(4)) << "the snapshot's term was not known here";
  EXPECT_EQ(replica->status().vote, kNobody);
  EXPECT_EQ(replica->status().last_index, LogIndex(40));
  EXPECT_EQ(replica->status().commit_index, LogIndex(40));
  replica.reset();
  Reopen();
  EXPECT_EQ(wal->Recovered(kFirstGroup).log.base, installed);
  EXPECT_EQ(wal->Recovered(kFirstGroup).hard_state, HardState(4, 0, 40));
}

TEST_F(ReplicaTest, AStateThatIsAheadOfTheLogOrOfAnotherOneIsRefused) {
  Open();
  Put(kFirstGroup.value, {Entry(1, 1, "a"), Entry(1, 2, "b")}, HardState(2, 3, 1));
  Options how;
  how.self = NodeId(1);
  how.conf.voters = {NodeId(1)};
  for (const raft::EntryId applied :
       {raft::EntryId{Term(1), LogIndex(3)}, raft::EntryId{Term(2), LogIndex(2)}}) {
    machine.StartAt(applied);
    const auto made = Replica::Create({loop, *disk, network}, how, *wal, sender, machine);
    EXPECT_EQ(made.status().code(), StatusCode::kDataLoss) << made.status();
  }
}

TEST_F(ReplicaTest, ALogThatHoldsTheInstalledSnapshotsEntryIsKept) {
  Open();
  Put(kFirstGroup.value, {Entry(1, 1, "a"), Entry(4, 2, "b"), Entry(4, 3, "c")},
      HardState(5, 3, 1));
  const raft::EntryId installed{Term(4), LogIndex(2)};
  machine.StartAt(installed);
  Start({NodeId(1), NodeId(2), NodeId(3)}, installed);
  EXPECT_EQ(installed_known, 1);
  EXPECT_EQ(replica->term(), Term(5));
  EXPECT_EQ(replica->status().vote, NodeId(3)) << "a vote is never forgotten";
  EXPECT_EQ(replica->status().last_index, LogIndex(3));
  replica.reset();
  Reopen();
  EXPECT_EQ(wal->Recovered(kFirstGroup).log.last, LogIndex(3));
}

TEST_F(ReplicaTest, AVoteInATermAboveTheSnapshotsIsKept) {
  Open();
  Put(kFirstGroup.value, {Entry(1, 1, "a")}, HardState(9, 3, 1));
  const raft::EntryId installed{Term(4), LogIndex(40)};
  machine.StartAt(installed);
  Start({NodeId(1), NodeId(2), NodeId(3)}, installed);
  EXPECT_EQ(replica->term(), Term(9));
  EXPECT_EQ(replica->status().vote, NodeId(3));
  replica.reset();
  Reopen();
  EXPECT_EQ(wal->Recovered(kFirstGroup).hard_state, HardState(9, 3, 40));
}

// A member that fetches a snapshot of this one continues with the log from there on.
TEST_F(ReplicaTest, ALogThatIsHeldIsNotCutBehindALostEntryThatOthersHaveCut) {
  options.go_on_without_data = true;
  Open();
  Put(kFirstGroup.value, {Entry(1, 1, "a"), Entry(1, 2, "lost entry"), Entry(1, 3, "c")},
      HardState(1, 0, 0));
  Put(kFirstGroup.value, {Entry(1, 4, "d"), Entry(1, 5, "e")});
  for (const auto& [path, bytes] : disk->Contents()) {
    const size_t at = bytes.find("lost entry");
    if (at != std::string::npos) disk->Overwrite(path, at, "L");
  }
  machine.StartAt({Term(1), LogIndex(5)});
  Start({NodeId(1), NodeId(2), NodeId(3)});
  ASSERT_EQ(wal->Lost(kFirstGroup).size(), 1u);
  replica->HoldLog(LogIndex(3));
  const transport::Frame gone =
      EncodeEntryFound({kFirstGroup, true, {Term(1), LogIndex(2), raft::EntryType::kNormal, {}}});
  replica->OnFrame(NodeId(2), gone.kind, SharedBytes::Copy(gone.head));
  loop.Settle();
  EXPECT_TRUE(wal->Lost(kFirstGroup).empty());
  EXPECT_EQ(replica->status().first_index, LogIndex(4)) << "3 is the held one";
}

// A member that fetches slowly, or starts over again and again, must not fill the sender's disk.
TEST_F(ReplicaTest, ALogThatIsHeldIsCutAllTheSameOnceAnotherSnapshotIsCheaper) {
  Options how;
  how.least_log_behind_bytes = how.max_log_behind_bytes = 200 << 10;
  how.least_cut_entries = 1;
  machine.snapshot_size = 0;
  Start({NodeId(1)}, {}, how);
  const auto write_100k = [&] {
    replica->HoldLog(LogIndex(1));  // the fetch starts over
    for (int i = 0; i < 100; ++i) Propose(std::string(1 << 10, 'x'));
    loop.Settle();
    machine.StartAt(machine.applied());
    loop.Pass(env::seconds(2));
  };
  write_100k();
  EXPECT_EQ(replica->status().first_index, LogIndex(2)) << "of no account";
  machine.snapshot_size = 450 << 10;
  for (int i = 0; i < 3; ++i) write_100k();
  EXPECT_EQ(replica->status().first_index, LogIndex(2)) << "the snapshot is larger";
  for (int i = 0; i < 5; ++i) write_100k();
  EXPECT_GT(replica->status().first_index, LogIndex(100));
}

// The segment that is held also has older entries, and other groups write too. Neither counts.
TEST_F(ReplicaTest, OnlyWhatAGroupWritesDuringAHoldCountsTowardsItsLimit) {
  options.segment_bytes = 4 << 20;
  Options how;
  how.least_log_behind_bytes = how.max_log_behind_bytes = 200 << 10;
  how.least_cut_entries = 1;
  machine.snapshot_size = 0;
  Start({NodeId(1)}, {}, how);
  uint64_t last = 0;
  const auto both_write_150k = [&] {
    for (int i = 0; i < 150; ++i) Propose(std::string(1 << 10, 'x'));
    for (int i = 0; i < 15; ++i) Put(2, {Entry(1, ++last, std::string(10 << 10, 'y'))});
    loop.Settle();
    machine.StartAt(machine.applied());
  };
  for (int i = 0; i < 2; ++i) both_write_150k();
  const LogIndex held = machine.applied().index;
  replica->HoldLog(held);
  both_write_150k();
  loop.Pass(env::seconds(4));
  EXPECT_EQ(replica->status().first_index, held.Next());
  both_write_150k();
  loop.Pass(env::seconds(4));
  EXPECT_GT(replica->status().first_index, held.Next());
}

TEST_F(ReplicaTest, AnotherGroupMayWriteMuchMoreWhileALogIsHeld) {
  Options how;
  how.max_log_behind_bytes = how.max_log_ahead_bytes = 100 << 10;
  how.least_cut_entries = 1;
  machine.snapshot_size = 0;
  Start({NodeId(1)}, {}, how);
  replica->HoldLog(LogIndex(1));
  for (int i = 0; i < 70; ++i) Propose(std::string(1 << 10, 'x'));  // too much to be carried
  loop.Settle();
  machine.StartAt(machine.applied());
  uint64_t last = 0;
  const auto another_writes_1m = [&] {
    for (int i = 0; i < 128; ++i) Put(2, {Entry(1, ++last, std::string(8 << 10, 'y'))});
    loop.Pass(env::seconds(2));
  };
  another_writes_1m();
  EXPECT_EQ(replica->status().first_index, LogIndex(2));
  another_writes_1m();
  EXPECT_GT(replica->status().first_index, LogIndex(70)) << "the disk must not fill up";
}

TEST_F(ReplicaTest, AFailedDiskStopsTheReplicaAndAnswersEveryone) {
  Start({NodeId(1)});
  disk->on_change = [](std::string_view kind, const std::string&) {
    return kind == "sync" ? Status(StatusCode::kInternal, "Input/output error") : OkStatus();
  };
  Propose("a");
  loop.Settle();
  EXPECT_THAT(replica->health().ToString(), HasSubstr("Input/output error"));
  Propose("b");
  loop.Pass(env::seconds(1));
  ASSERT_EQ(answers.size(), 2u);
  EXPECT_THAT(answers[0], HasSubstr("the replica has stopped"));
  EXPECT_THAT(answers[1], HasSubstr("the replica has stopped"));
  EXPECT_THAT(machine.commands, IsEmpty()) << "nothing that is not durable is applied";
  EXPECT_EQ(replica->leader(), kNobody);
}

// Members apply the same entries. If all started counting at the same entry, all would flush at the
// same time.
TEST_F(ReplicaTest, EachLifeFlushesAfterADifferentNumberOfEntries) {
  Options how;
  how.flush_entries = 20;
  std::set<int> numbers;
  for (int life = 0; life < 8; ++life) {
    replica.reset();
    machine.BecomeDurable();
    Start({NodeId(1)}, {}, how);
    machine.flushes = 0;
    int entries = 0;
    for (; machine.flushes == 0 && entries < 30; ++entries) {
      Propose("a");
      loop.Settle();
    }
    EXPECT_LE(entries, 20);
    numbers.insert(entries);
  }
  EXPECT_GT(numbers.size(), 1u);
}

// Both those of our own clients and those that other members forward.
TEST_F(ReplicaTest, CommandsWaitWhileTheLogIsFull) {
  Options how;
  how.raft.max_uncommitted_bytes = 1000;
  Start({NodeId(1)}, {}, how);
  BytesArena arena;
  Forward forward{kFirstGroup, replica->term(), 77, 1, {}};
  std::vector<std::string> expected;
  for (uint64_t i = 1; i <= 4; ++i) {
    const std::string number = std::to_string(i) + std::string(300, 'x');
    expected.push_back("theirs" + number);
    forward.commands.push_back(TagCommand(arena, {77, i}, expected.back()));
    expected.push_back("ours" + number);
    Propose(expected.back());
  }
  const transport::Frame frame = EncodeForward(forward);
  const SharedBytes payload = PayloadOf(frame);
  for (int copies = 0; copies < 2; ++copies) replica->OnFrame(NodeId(2), frame.kind, payload);
  loop.Settle();
  EXPECT_THAT(machine.commands, ::testing::UnorderedElementsAreArray(expected));
  EXPECT_EQ(answers.size(), 4u);
  EXPECT_THAT(sender.frames, IsEmpty()) << "nothing was refused";
}

}  // namespace
}  // namespace cairn::replica::replica_test
