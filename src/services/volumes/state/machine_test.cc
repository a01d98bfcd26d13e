#include "src/services/volumes/state/machine.h"

#include <gtest/gtest.h>

#include <deque>
#include <map>

#include "src/cluster/apply/applier.h"
#include "src/services/etcd/state/guard.h"
#include "src/services/volumes/state/history.h"
#include "src/store/command/compaction.h"
#include "src/store/mvcc/store_harness.h"

namespace cairn::volumes::machine_test {
namespace {

// The first bytes of blocks, by number. The rest is zeros.
using Texts = std::map<uint32_t, std::string>;

class VolumeTest : public testing::Test {
 protected:
  struct Open {
    explicit Open(mvcc::Store& store)
        : cluster(ClusterId(1), store, {}),
          alarms(store),
          directory(store),
          lessor(store),
          versions(store, {}),
          kind(*Machine::Make({GroupId(2), store, lessor, alarms, directory, cluster, versions, {}},
                              /*most_patch_bytes=*/20)),
          applier(store, cluster, *kind, NodeId(1), /*slice_keys=*/3, GroupId(2)) {}

    membership::Cluster cluster;
    alarm::Alarms alarms;
    auth::Directory directory;
    lease::Lessor lessor;
    version::Versions versions;
    std::unique_ptr<apply::KindApplier> kind;
    apply::Applier applier;
  };

  mvcc::Store& store() { return harness_.store(); }
  Machine& machine() { return static_cast<Machine&>(*open_->kind); }
  Snapshot head() { return machine().head(); }

  void Restart() {
    harness_.FlushAll();
    open_.reset();
    harness_.Restart();
    open_.emplace(store());
  }

  StatusCode Apply(std::string_view command) {
    open_->applier.Expect(command);
    auto reply = open_->applier.Apply(harness_.next(), command, true);
    while (!reply) reply = open_->applier.Continue();
    return reply->status().code();
  }
  StatusCode Ask(const decltype(Request::what)& what, command::Kind kind = kRequestCommand) {
    std::string message, command;
    Encode(Request{1, 1, what}, &message);
    EncodeRequestCommand(kind, now_, nullptr, message, &command);
    return Apply(command);
  }

  std::string BlockAt(const Snapshot& at, uint32_t index) {
    std::string bytes;
    EXPECT_TRUE(ReadBlocks(store(), at.commit.revision, index, 1, [&](const Block& block) {
                  bytes = block.bytes;
                }).ok());
    return bytes;
  }
  // Also what lies beyond the size.
  Texts Contents(const Snapshot& at) {
    Texts texts;
    EXPECT_TRUE(ReadBlocks(store(), at.commit.revision, 0, 10, [&](const Block& block) {
                  EXPECT_EQ(block.checksum, BlockChecksum(block.index, block.bytes));
                  if (block.bytes[0] != '\0') texts[block.index] = block.bytes.data();
                }).ok());
    return texts;
  }
  Write Part(uint64_t id, uint32_t part, bool last, uint64_t blocks, const Texts& texts) {
    Write write{id, head().commit, part, last, blocks * kBlockBytes};
    for (auto [index, text] : texts) {
      text.resize(kBlockBytes);
      write.blocks.push_back(
          ChangeOf(index, BlockAt(head(), index), text, &patches_.emplace_back()));
    }
    return write;
  }
  Snapshot Commit(uint64_t id, uint64_t blocks, const Texts& texts) {
    EXPECT_EQ(Ask(Part(id, 1, true, blocks, texts)), StatusCode::kOk);
    return head();
  }
  int64_t Trim(int64_t revision) {
    EXPECT_EQ(Apply(CommandOf(kTrimCommand, {static_cast<uint64_t>(revision), now_})),
              StatusCode::kOk);
    return store().compacted_revision();
  }

  uint64_t now_ = 1000;
  mvcc::StoreHarness harness_{1};
  std::optional<Open> open_{std::in_place, store()};
  std::deque<std::string> patches_;
};

TEST_F(VolumeTest, FoldsPatchesAndCutsBlocks) {
  const std::string text(30, 'l');
  const Snapshot first = Commit(1, 6, {{0, "short"}, {5, text}});
  EXPECT_EQ(store().stats().keys, 3);
  Commit(2, 6, {{0, text}, {5, "L" + text}});
  EXPECT_EQ(store().stats().keys, 4) << "the head, two images and one patch";
  EXPECT_EQ(Contents(head()), (Texts{{0, text}, {5, "L" + text}}));
  Commit(3, 1, {});
  Restart();
  EXPECT_EQ(Contents(Commit(4, 6, {{4, "new"}})), (Texts{{0, text}, {4, "new"}}));
  EXPECT_EQ(Contents(first), (Texts{{0, "short"}, {5, text}}));
}

TEST_F(VolumeTest, KeepsTheWritersThatTheEntrysLeaderHasListed) {
  Commit(1, 1, {{0, "a"}});
  const uint64_t term = store().applied().term.value;
  EXPECT_EQ(Apply(CommandOf(kWritersCommand, {term + 1, 7, 1})), StatusCode::kUnavailable);
  EXPECT_NE(Apply(CommandOf(kWritersCommand, {term, 7})), StatusCode::kOk);
  EXPECT_FALSE(machine().writers());
  EXPECT_EQ(Apply(CommandOf(kWritersCommand, {term, 7, 1, 8, 2})), StatusCode::kOk);
  Restart();
  EXPECT_EQ(machine().writers(), (WriterList{{7, 1}, {8, 2}}));
  EXPECT_EQ(Apply(CommandOf(kWritersCommand, {term})), StatusCode::kOk);
  Restart();
  EXPECT_EQ(machine().writers(), WriterList());
}

TEST_F(VolumeTest, AppliesACommitOnlyOnItsBase) {
  const Write first = Part(1, 1, true, 1, {{0, "a"}}), rival = Part(2, 1, true, 1, {{0, "b"}});
  EXPECT_EQ(Ask(first), StatusCode::kOk);
  EXPECT_EQ(Ask(first), StatusCode::kAborted);
  EXPECT_EQ(Ask(rival), StatusCode::kAborted);
  const Write late = Part(3, 1, true, 1, {{0, "c"}});
  EXPECT_EQ(Ask(Abort{late.id, late.base}), StatusCode::kOk);
  EXPECT_EQ(Ask(late), StatusCode::kAborted);
  EXPECT_EQ(Contents(head()), (Texts{{0, "a"}}));
  EXPECT_EQ(CommitAfter(store(), head(), first.base)->commit.id, first.id);
  EXPECT_NE(CommitAfter(store(), head(), late.base)->commit.id, late.id);
  EXPECT_EQ(CommitAfter(store(), head(), {2, 99}).status().reason(), Reason::kKeyNotFound);
  EXPECT_EQ(Ask(Part(4, 1, true, 1, {{1, "beyond"}})), StatusCode::kInvalidArgument);
}

TEST_F(VolumeTest, FencesTheParts) {
  const Snapshot base = Commit(1, 2, {{0, "old"}});
  const Write one = Part(2, 1, false, 4, {{0, "a"}, {1, "b"}}),
              two = Part(2, 2, true, 4, {{3, "c"}});
  EXPECT_EQ(Ask(two), StatusCode::kUnavailable);
  EXPECT_EQ(Ask(one), StatusCode::kOk);
  EXPECT_EQ(Ask(one), StatusCode::kOk);
  Restart();
  EXPECT_EQ(Ask(Part(3, 1, true, 2, {})), StatusCode::kAborted);
  EXPECT_EQ(Ask(Abort{3, base.commit}), StatusCode::kAborted);
  EXPECT_EQ(Ask(Part(2, 2, true, 4, {{1, "twice"}})), StatusCode::kInvalidArgument);
  EXPECT_EQ(head(), base);
  EXPECT_EQ(Ask(two), StatusCode::kOk);
  EXPECT_EQ(Contents(head()), (Texts{{0, "a"}, {1, "b"}, {3, "c"}}));
  EXPECT_FALSE(machine().upload());
}

TEST_F(VolumeTest, UndoesAnUploadDespiteCompactionAndAlarm) {
  const Texts before = {{0, "patch"}, {1, std::string(30, 'i')}};
  const Snapshot base = Commit(1, 3, before);
  const Write last = Part(2, 3, true, 5, {});
  EXPECT_EQ(Ask(Part(2, 1, false, 5, {{0, std::string(30, 'x')}, {1, "I" + before.at(1)}})),
            StatusCode::kOk);
  EXPECT_EQ(Ask(Part(2, 2, false, 5, {{2, "hole"}, {4, "new"}})), StatusCode::kOk);
  EXPECT_EQ(Trim(store().revision()), base.commit.revision);
  Apply(alarm::RaiseCommand({alarm::Type::kNoSpace, NodeId(1)}));
  EXPECT_EQ(Ask(last), StatusCode::kResourceExhausted);
  EXPECT_EQ(Apply(CommandOf(kUndoCommand, {7, now_})), StatusCode::kAborted);
  EXPECT_EQ(Ask(Abort{2, base.commit}), StatusCode::kOk);
  Restart();
  EXPECT_EQ(Ask(Part(2, 2, true, 5, {})), StatusCode::kAborted);
  EXPECT_EQ(Apply(CommandOf(kUndoCommand, {2, now_})), StatusCode::kOk);
  EXPECT_FALSE(machine().upload());
  EXPECT_NE(head().commit.id, base.commit.id);
  EXPECT_EQ(head().size, base.size);
  EXPECT_EQ(Contents(head()), before);
}

TEST_F(VolumeTest, TheAlarmLetsOnlyCommitsInPlacePass) {
  Commit(1, 2, {});
  Apply(alarm::RaiseCommand({alarm::Type::kNoSpace, NodeId(1)}));
  EXPECT_EQ(Ask(Part(2, 1, true, 2, {{0, "a"}})), StatusCode::kResourceExhausted);
  EXPECT_EQ(Ask(Part(2, 1, true, 3, {{0, "a"}}), kInPlaceCommand), StatusCode::kResourceExhausted);
  EXPECT_EQ(Ask(Part(2, 1, true, 2, {{0, "a"}}), kInPlaceCommand), StatusCode::kOk);
}

TEST_F(VolumeTest, KeepsTheAges) {
  EXPECT_EQ(Apply(CommandOf(kAgesCommand, {2, 3})), StatusCode::kOk);
  Restart();
  EXPECT_EQ(machine().ages(), "\2\3");
}

TEST_F(VolumeTest, FindsTimesAndCompactsUpToPins) {
  std::vector<Snapshot> commits;
  for (uint64_t id = 1; id <= 9; ++id, now_ += 10) commits.push_back(Commit(id, 1, {}));
  EXPECT_EQ(CommitAt(store(), head(), 999).status().reason(), Reason::kCompacted);
  for (const Snapshot& commit : commits)
    EXPECT_EQ(*CommitAt(store(), head(), commit.time_ms + 9), commit);
  const int64_t pinned = commits[3].commit.revision;
  Apply(CommandOf(kPinCommand, {static_cast<uint64_t>(pinned), now_ + 5, now_}));
  Apply(CommandOf(kKeepCommand, {123}));
  Restart();
  EXPECT_EQ(machine().keep_ms(), 123u);
  EXPECT_EQ(Trim(pinned + 2), pinned);
  EXPECT_EQ(*CommitAt(store(), head(), commits[3].time_ms), commits[3]);
  EXPECT_EQ(FindCommit(store(), head(), commits[2].commit).status().reason(), Reason::kCompacted);
  now_ += 5;
  EXPECT_EQ(Trim(pinned + 2), pinned + 2);
}

TEST_F(VolumeTest, OutlivesWrongClocks) {
  const auto time_after = [this](uint64_t clock) {
    now_ = clock;
    return Commit(head().commit.id + 1, 1, {}).time_ms;
  };
  constexpr uint64_t kToday = 1'800'000'000'000;
  time_after(kToday);
  Trim(head().commit.revision);
  EXPECT_EQ(time_after(kToday - 50), kToday);
  EXPECT_EQ(time_after(1), kToday);
  EXPECT_EQ(time_after(2 * kToday), 2 * kToday);
  EXPECT_EQ(time_after(kToday + 1), kToday + 1);
}

TEST_F(VolumeTest, TellsTheChangesSinceASnapshot) {
  const int64_t had = Commit(1, 30, {{0, "a"}}).commit.revision;
  const auto forms = [&] {
    std::string bytes, letters;
    Reply reply;
    EXPECT_TRUE(*AppendChanges(store(), had, head(), &bytes) && Decode(bytes, &reply));
    for (const Block& block : reply.blocks) letters += "wpd"[static_cast<size_t>(block.form)];
    return letters;
  };
  Commit(2, 30, {{0, "ab"}, {1, std::string(30, 'i')}});
  EXPECT_EQ(forms(), "pw");
  Texts many;
  for (uint32_t index = 2; index < 10; ++index) many[index] = std::string(30, 'i');
  Commit(3, 30, many);
  EXPECT_EQ(forms(), "pddddddddd");
}

TEST_F(VolumeTest, RefusesEtcdsWrites) {
  std::string put;
  etcd::EncodeCommand({.user = "ann"}, command::Kind::kPut, "\x0a\4head", &put);
  EXPECT_EQ(Apply(put), StatusCode::kFailedPrecondition);
  EXPECT_EQ(Apply(command::CompactionCommand(1)), StatusCode::kFailedPrecondition);
}

}  // namespace
}  // namespace cairn::volumes::machine_test
