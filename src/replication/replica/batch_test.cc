// Which commands a leader puts into one entry, and what their clients hear.
#include "src/replication/replica/batch.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "src/base/hex.h"
#include "src/replication/replica/commands/forward.h"
#include "src/replication/replica/frames_harness.h"
#include "src/replication/replica/machine_harness.h"
#include "src/replication/wal/testing/wal_fixture.h"

namespace cairn::replica::batch_test {
namespace {

using ::testing::ElementsAre;
using ::testing::Pair;
using ::testing::SizeIs;

// Capital letters want an entry of their own. In a batch, each command takes two slices.
class BatchingMachine final : public SimpleMachine {
 public:
  bool MayBatch(std::string_view command) const override { return command[0] >= 'a'; }
  void BeginBatch() override {
    entries.emplace_back();
    in_batch = true;
  }
  void EndBatch(raft::EntryId id) override {
    in_batch = false;
    applied_ = id;
  }
  Reply Apply(raft::EntryId id, std::string_view command, bool) override {
    if (in_batch) {
      entries.back() += command[0];
      return std::nullopt;
    }
    applied_ = id;
    return entries.emplace_back(1, command[0]);
  }
  Reply Continue() override { return std::string(1, entries.back().back()); }
  void Expect(std::string_view command) override { expected += command[0]; }

  std::vector<std::string> entries;  // the first letters of their commands
  std::string expected;
  bool in_batch = false;
};

class BatchTest : public ::testing::Test,
                  public wal::testing::LogFixture,
                  public transport::Sender {
 protected:
  void Start(Options how = {}) {
    Open();
    how.self = NodeId(1);
    how.conf.voters = {NodeId(1)};
    replica = Replica::Create({loop, *disk, network}, how, *wal, *this, machine).value();
    loop.Settle();
  }
  bool Send(NodeId, transport::Channel, transport::Frame) override {
    ADD_FAILURE() << "nothing is refused";
    return true;
  }
  void Flush() override {}

  // A command for each letter. The client of an `s` stops the replica.
  void Propose(std::string_view letters, size_t bytes = 1) {
    for (const char letter : letters) {
      replica->Propose(std::string(bytes, letter), env::Time::Never(),
                       [this, letter](const Result<std::string>& reply) {
                         if (!reply.ok()) {
                           answers += reply.status().outcome_unknown() ? '?' : '!';
                           return;
                         }
                         EXPECT_EQ(machine.entries.back().back(), letter)
                             << "before the next one is applied";
                         answers += *reply;
                         if (letter == 's') replica->Stop({StatusCode::kUnavailable, "enough"});
                       });
    }
  }
  // Each letter is also its command's number.
  void ForwardFrom(uint64_t incarnation, std::string_view letters) {
    BytesArena arena;
    Forward forward{kFirstGroup, replica->term(), incarnation, 1, {}};
    for (const char& letter : letters) {
      forward.commands.push_back(
          TagCommand(arena, {incarnation, static_cast<uint64_t>(letter)}, {&letter, 1}));
    }
    const transport::Frame frame = EncodeForward(forward);
    replica->OnFrame(NodeId(2), frame.kind, PayloadOf(frame));
  }

  BatchingMachine machine;
  std::string answers;
  std::unique_ptr<Replica> replica;  // must be destroyed before the log
};

TEST_F(BatchTest, TheFormatIsFixed) {
  std::string batch;
  StartBatch({7, 9}, &batch);
  AddToBatch("a", &batch);
  AddToBatch("bc", &batch);
  EXPECT_EQ(batch, std::string(17, '\xff') +
                       FromHex("070000000000000009000000000000000161026263").value());
  std::vector<std::pair<uint64_t, std::string>> seen;
  VisitCommands(
      {Term(1), LogIndex(1), raft::EntryType::kNormal, SharedBytes::Copy(batch + "\5cut")},
      [&](CommandTag tag, std::string_view command) {
        EXPECT_EQ(tag.incarnation, 7u);
        seen.emplace_back(tag.sequence, command);
      });
  EXPECT_THAT(seen, ElementsAre(Pair(9, "a"), Pair(10, "bc")));
}

TEST_F(BatchTest, CommandsOfATurnShareEntriesInTheirOrder) {
  Start();
  Propose("abcDeFgh");
  loop.Settle();
  EXPECT_THAT(machine.entries, ElementsAre("abc", "D", "e", "F", "gh"));
  EXPECT_EQ(answers, "abcDeFgh");
  EXPECT_EQ(machine.expected, "abcDeFgh");
}

TEST_F(BatchTest, NumberAndBytesAreBounded) {
  Start();
  Propose(std::string(kMaxBatchCommands + 2, 'a'));
  Propose("bc", 4096);
  Propose(std::string(20, 'd'), 2000);
  loop.Settle();
  EXPECT_THAT(machine.entries,
              ElementsAre(SizeIs(kMaxBatchCommands), "aa", "b", "c", SizeIs(16), "dddd"));
}

TEST_F(BatchTest, ACopyOfAForwardedCommandEndsABatch) {
  Start();
  ForwardFrom(77, "c");
  ForwardFrom(77, "abcde");
  ForwardFrom(77, "abcde");
  loop.Settle();
  EXPECT_THAT(machine.entries, ElementsAre("c", "ab", "de"));
}

TEST_F(BatchTest, CommandsThatWaitForRoomKeepTheirProcess) {
  Options how;
  how.raft.max_uncommitted_bytes = 100;
  Start(how);
  ForwardFrom(77, "abcdefghijklmnop");
  ForwardFrom(77, "q");
  ForwardFrom(77, "r");
  ForwardFrom(78, "st");
  loop.Settle();
  EXPECT_THAT(machine.entries, ElementsAre("abcdefghijklmnop", "qr", "st"));
}

TEST_F(BatchTest, EachCommandCountsTowardsAFlush) {
  Options how;
  how.flush_entries = 50;
  Start(how);
  const int before = machine.flushes;
  for (int round = 1; round <= 3; ++round) {
    Propose(std::string(50, 'a'));
    loop.Settle();
    EXPECT_EQ(machine.flushes, before + round);
  }
}

TEST_F(BatchTest, AStopInTheMiddleLeavesNoHalfEntry) {
  Start();
  Propose("asbcD");
  loop.Settle();
  EXPECT_THAT(machine.entries, ElementsAre("asbc"));
  EXPECT_FALSE(machine.in_batch);
  EXPECT_EQ(answers, "as???");
}

}  // namespace
}  // namespace cairn::replica::batch_test
