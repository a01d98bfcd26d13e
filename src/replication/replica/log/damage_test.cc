// A replica whose log has lost the data of entries, on a disk in memory. The tests show what it may
// still do, and how it recovers when no other member has the data.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "src/raft/codec.h"
#include "src/replication/replica/frames_harness.h"
#include "src/replication/replica/log/lost_entry_frames.h"
#include "src/replication/replica/machine_harness.h"
#include "src/replication/replica/replica.h"
#include "src/replication/wal/testing/wal_fixture.h"

namespace cairn::replica::damage_test {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;

constexpr char kSegment[] = "wal/0000000000000001.wal";

class RecordingSender final : public transport::Sender {
 public:
  bool Send(NodeId to, transport::Channel, transport::Frame frame) override {
    frames.emplace_back(to, std::move(frame));
    return true;
  }
  void Flush() override {}

  // The members that were asked for lost entries.
  std::vector<NodeId> Asked() const {
    std::vector<NodeId> to;
    for (const auto& [node, frame] : frames) {
      if (frame.kind == static_cast<uint8_t>(FrameKind::kEntriesWanted)) to.push_back(node);
    }
    return to;
  }
  // The entries that they were asked for.
  std::set<LogIndex> Wanted() const {
    std::set<LogIndex> all;
    for (const auto& [node, frame] : frames) {
      if (frame.kind != static_cast<uint8_t>(FrameKind::kEntriesWanted)) continue;
      const auto wanted = DecodeEntriesWanted(frame.head);
      if (!wanted.ok()) continue;
      for (const raft::EntryId id : wanted->ids) all.insert(id.index);
    }
    return all;
  }
  // The last match that was reported in an answer to AppendEntries.
  LogIndex Match() const {
    LogIndex match;
    for (const auto& [node, frame] : frames) {
      if (frame.kind != static_cast<uint8_t>(FrameKind::kRaft)) continue;
      const auto decoded = raft::Decode(SharedBytes::Copy(frame.head));
      if (!decoded.ok()) continue;
      const auto* reply = std::get_if<raft::AppendEntriesReply>(&decoded->message.body);
      if (reply != nullptr && reply->accepted) match = reply->match;
    }
    return match;
  }

  std::vector<std::pair<NodeId, transport::Frame>> frames;
};

class RecordingHooks final : public SnapshotHooks {
 public:
  void OnWanted(NodeId) override {}
  void OnOffered(const raft::Snapshot&, NodeId) override {}
  void OnStateNeeded(std::optional<LogIndex> least) override { needed.push_back(least); }
  void OnFrame(NodeId, FrameKind, const SharedBytes&) override {}

  std::vector<std::optional<LogIndex>> needed;
};

class ReplicaDamageTest : public ::testing::Test, public wal::testing::LogFixture {
 protected:
  // Entries 1 to 6. The data of `lost` is lost.
  void LogThatLost(uint64_t lost) {
    Open();
    for (uint64_t i = 1; i <= 6; ++i) Put(kFirstGroup.value, {Entry(1, i, Data(i))});
    Put(kFirstGroup.value, {}, HardState(1, 1, 6));
    options.go_on_without_data = true;
    Lose(lost);
    Reopen();
    ASSERT_EQ(wal->Lost(kFirstGroup).size(), 1u);
  }
  // Entries 1 to 6. Those up to `applied` are known to be committed; then the entry `index` is
  // damaged.
  void LoseWhileRunning(uint64_t index, uint64_t applied) {
    Open();
    for (uint64_t i = 1; i <= 6; ++i) Put(kFirstGroup.value, {Entry(1, i, Data(i))});
    Put(kFirstGroup.value, {}, HardState(1, 1, applied));
    options.go_on_without_data = true;
    Reopen();
    machine.StartAt(At(applied));
    Start({NodeId(1), NodeId(2), NodeId(3)});
    Lose(index);
    ASSERT_FALSE(wal->Read(kFirstGroup, LogIndex(index), LogIndex(index), 1000).ok());
    loop.Pass(env::milliseconds(200));
    ASSERT_EQ(wal->Lost(kFirstGroup).size(), 1u);
  }
  void Lose(uint64_t index) {
    const size_t at = disk->Contents().at(kSegment).find(Data(index));
    ASSERT_NE(at, std::string::npos);
    disk->Overwrite(kSegment, at, "?");
  }
  void Start(std::vector<NodeId> voters) {
    Create(std::move(voters));
    loop.Settle();
  }
  // Runs up to the replica's first turn.
  void Create(std::vector<NodeId> voters) {
    Options how;
    how.self = NodeId(1);
    how.conf.voters = std::move(voters);
    auto made = Replica::Create({loop, *disk, network}, how, *wal, sender, machine);
    ASSERT_TRUE(made.ok()) << made.status();
    replica = std::move(*made);
    replica->SetSnapshotHooks(&hooks);
  }
  static std::string Data(uint64_t index) { return "data of entry " + std::to_string(index); }
  static raft::EntryId At(uint64_t index) { return {Term(1), LogIndex(index)}; }
  // As node 3.
  void Find(const EntryFound& found) {
    const transport::Frame frame = EncodeEntryFound(found);
    const SharedBytes payload = PayloadOf(frame);
    replica->OnFrame(NodeId(3), frame.kind, payload);
    loop.Settle();
  }
  void FindGone(uint64_t index) {
    EntryFound found{kFirstGroup, true, {}};
    found.entry.term = Term(1);
    found.entry.index = LogIndex(index);
    Find(found);
  }
  // As the leader of term 2, node 2.
  void Append(uint64_t index, std::string_view data) {
    raft::AppendEntries append;
    append.prev = At(index - 1);
    append.entries = raft::Entries{Entry(2, index, data)};
    Deliver({NodeId(2), NodeId(1), Term(2), std::move(append)}, *replica);
    loop.Settle();
  }

  SimpleMachine machine;
  RecordingHooks hooks;
  RecordingSender sender;
  std::unique_ptr<Replica> replica;  // must be destroyed before the log
};

TEST_F(ReplicaDamageTest, AMemberAloneNeedsNoDataOfWhatItsStateHolds) {
  LogThatLost(3);
  machine.StartAt(At(4));
  Start({NodeId(1)});
  EXPECT_EQ(replica->leader(), NodeId(1));
  bool done = false;
  replica->Propose("a", loop.Now() + env::seconds(5),
                   [&](const Result<std::string>& reply) { done = reply.ok(); });
  loop.Pass(env::seconds(1));
  EXPECT_TRUE(done);
  EXPECT_THAT(wal->Lost(kFirstGroup), IsEmpty()) << "the log is cut where the state stands";
  EXPECT_TRUE(replica->stopped().ok()) << replica->stopped();
  replica.reset();
  Reopen();
  EXPECT_EQ(wal->Recovered(kFirstGroup).log.base, At(4));
  EXPECT_THAT(wal->Lost(kFirstGroup), IsEmpty());
}

TEST_F(ReplicaDamageTest, AMemberAloneThatLostWhatItsStateLacksDoesNotLead) {
  LogThatLost(5);
  machine.StartAt(At(4));
  Start({NodeId(1)});
  loop.Pass(env::seconds(10));
  EXPECT_EQ(replica->leader(), kNobody);
  EXPECT_EQ(machine.applied(), At(4));
  EXPECT_THAT(wal->Lost(kFirstGroup), ElementsAre(At(5))) << "it is not cut away";
}

TEST_F(ReplicaDamageTest, WhatALeaderHasAppliedItWritesToItsStateAndCuts) {
  Open();
  options.go_on_without_data = true;
  Start({NodeId(1)});
  replica->Propose(Data(2), loop.Now() + env::seconds(5), [](const Result<std::string>&) {});
  loop.Settle();
  ASSERT_EQ(machine.applied().index, LogIndex(2));
  Lose(2);
  ASSERT_FALSE(wal->Read(kFirstGroup, LogIndex(2), LogIndex(2), 1000).ok());
  ASSERT_EQ(wal->Lost(kFirstGroup).size(), 1u);
  loop.Pass(env::seconds(1));
  EXPECT_EQ(replica->leader(), NodeId(1)) << "it has all that it serves";
  EXPECT_GT(machine.flushes, 0);
  EXPECT_EQ(wal->Lost(kFirstGroup).size(), 1u) << "a crash would need it until then";
  EntryFound gone{kFirstGroup, true, {}};
  gone.entry = Entry(1, 2, "");
  Find(gone);
  EXPECT_THAT(hooks.needed, IsEmpty()) << "what is applied is needed of nobody";
  machine.BecomeDurable();
  loop.Pass(env::seconds(1));
  EXPECT_THAT(wal->Lost(kFirstGroup), IsEmpty());
  EXPECT_EQ(replica->leader(), NodeId(1));
}

TEST_F(ReplicaDamageTest, WhatTheStateHoldsCountsAsHeldAndIsAskedForBeforeItIsCut) {
  LogThatLost(3);
  machine.StartAt(At(4));
  Start({NodeId(1), NodeId(2), NodeId(3)});
  Append(7, "g");
  EXPECT_EQ(sender.Match(), LogIndex(7));
  EXPECT_EQ(sender.Asked().size(), 1u);
  EXPECT_EQ(wal->Lost(kFirstGroup).size(), 1u);
  loop.Pass(env::seconds(10));
  EXPECT_THAT(sender.Asked(), ::testing::IsSupersetOf({NodeId(2), NodeId(3)}));
  EXPECT_THAT(wal->Lost(kFirstGroup), IsEmpty()) << "nobody has given it";
}

TEST_F(ReplicaDamageTest, TheMemberThatIsAskedLastHasTimeToAnswer) {
  LogThatLost(3);
  machine.StartAt(At(4));
  Start({NodeId(1), NodeId(2), NodeId(3)});
  for (int i = 0; i < 1000 && sender.Asked().size() < 4; ++i) loop.Pass(env::milliseconds(10));
  loop.Pass(env::milliseconds(200));
  ASSERT_EQ(sender.Asked().size(), 4u);
  Find({kFirstGroup, false, Entry(1, 3, Data(3))});
  EXPECT_THAT(wal->Lost(kFirstGroup), IsEmpty());
  EXPECT_EQ(replica->status().first_index, LogIndex(1)) << "it is mended, not cut";
}

TEST_F(ReplicaDamageTest, WhatTheStateLacksIsAcknowledgedToNobodyAndNeverCut) {
  LogThatLost(5);
  machine.StartAt(At(4));
  Start({NodeId(1), NodeId(2), NodeId(3)});
  Append(7, "g");
  EXPECT_EQ(sender.Match(), LogIndex(4));
  loop.Pass(env::seconds(10));
  EXPECT_THAT(wal->Lost(kFirstGroup), ElementsAre(At(5)));
  Find({kFirstGroup, false, Entry(1, 5, Data(5))});
  EXPECT_THAT(wal->Lost(kFirstGroup), IsEmpty());
}

// One member has cut the entry, the other has not.
TEST_F(ReplicaDamageTest, AStateIsNeededUntilTheEntryIsHereAgain) {
  LoseWhileRunning(5, /*applied=*/4);
  FindGone(5);
  EXPECT_THAT(hooks.needed, ElementsAre(LogIndex(5)));
  loop.Pass(env::seconds(10));
  EXPECT_THAT(hooks.needed, ElementsAre(LogIndex(5)));
  Find({kFirstGroup, false, Entry(1, 5, Data(5))});
  EXPECT_THAT(hooks.needed, ElementsAre(LogIndex(5), std::nullopt));
  loop.Pass(env::seconds(10));
  EXPECT_EQ(hooks.needed.size(), 2u);
}

TEST_F(ReplicaDamageTest, AStateIsNeededUntilTheEntryIsOverwritten) {
  LoseWhileRunning(5, /*applied=*/4);
  FindGone(5);
  Append(5, "another");
  loop.Pass(env::seconds(1));
  EXPECT_THAT(hooks.needed, ElementsAre(LogIndex(5), std::nullopt));
}

TEST_F(ReplicaDamageTest, WhatCannotBeReadForLackOfDescriptorsIsReadLaterWhateverIsLost) {
  LogThatLost(6);
  machine.StartAt(At(2));
  Create({NodeId(1), NodeId(2), NodeId(3)});
  disk->on_read = [](const std::string&, uint64_t) {
    return Status(StatusCode::kResourceExhausted, "Too many open files");
  };
  loop.Pass(env::seconds(1));
  EXPECT_EQ(machine.applied(), At(2));
  disk->on_read = nullptr;
  loop.Pass(env::seconds(1));
  EXPECT_TRUE(replica->stopped().ok()) << replica->stopped();
  EXPECT_EQ(machine.applied(), At(5));
}

TEST_F(ReplicaDamageTest, WhatNobodyGivesIsReadAgain) {
  LoseWhileRunning(5, /*applied=*/4);
  loop.Pass(env::seconds(10));
  ASSERT_EQ(wal->Lost(kFirstGroup).size(), 1u);
  disk->Overwrite(kSegment, disk->Contents().at(kSegment).find(Data(5).substr(1)) - 1, "d");
  loop.Pass(env::seconds(10));
  EXPECT_THAT(wal->Lost(kFirstGroup), IsEmpty());
}

TEST_F(ReplicaDamageTest, WhatNobodyGivesDoesNotStandBeforeTheRest) {
  constexpr uint64_t kEntries = 200;
  Open();
  std::vector<raft::Entry> entries;
  for (uint64_t i = 1; i <= kEntries; ++i) entries.push_back(Entry(1, i, Data(i)));
  Put(kFirstGroup.value, std::move(entries));
  Put(kFirstGroup.value, {}, HardState(1, 1, kEntries));
  options.go_on_without_data = true;
  for (uint64_t i = 1; i <= kEntries; ++i) Lose(i);
  Reopen();
  ASSERT_EQ(wal->Lost(kFirstGroup).size(), kEntries);
  Start({NodeId(1), NodeId(2), NodeId(3)});
  EXPECT_EQ(sender.Wanted().size(), 64u);
  loop.Pass(env::seconds(10));
  EXPECT_EQ(sender.Wanted().size(), kEntries);
  for (const NodeId peer : {NodeId(2), NodeId(3)}) {
    EXPECT_GE(std::ranges::count(sender.Asked(), peer), 4);
  }
}

}  // namespace
}  // namespace cairn::replica::damage_test
