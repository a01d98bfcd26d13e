#include "src/services/mount/machine/machine.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <functional>
#include <map>
#include <string>
#include <vector>

#include "src/base/random.h"
#include "src/services/mount/cleaner/fsck.h"
#include "src/services/mount/cleaner/snapshotter.h"
#include "src/services/mount/machine/machine_harness.h"
#include "src/services/mount/machine/origin.h"
#include "src/services/mount/machine/sources.h"
#include "src/services/mount/machine/view.h"
#include "src/store/lease/entries.h"
#include "src/store/lease/lessor.h"
#include "src/store/mvcc/store_harness.h"

namespace cairn::mount::machine_test {

using testing::Contains;
using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;

TEST_F(MachineTest, WaitersAreServedInOrderAndOnlyTheLastGrantCanBeReleased) {
  Mount a = Attach(), b = Attach(), c = Attach();
  RequestLock(a, kRoot, kShared);
  const uint64_t old_grant = grants_[a.session];
  RequestLock(a, kRoot, kShared);
  RequestLock(b, kRoot, kExclusive);
  EXPECT_THAT(Heard(), ElementsAre("1 granted shared", "1 granted shared", "1 revoke pin"));
  RequestLock(c, kRoot, kShared);
  Release(a, kRoot, old_grant, kNone);
  EXPECT_THAT(Heard(), ElementsAre("1 revoke pin"));
  Release(a, kRoot, grants_[a.session], kPin);
  EXPECT_THAT(Heard(), ElementsAre("2 granted exclusive", "2 revoke shared"));
  Release(b, kRoot, grants_[b.session], kShared);
  RequestLock(c, {Ino(99)}, kShared);
  EXPECT_THAT(Heard(), ElementsAre("3 granted shared", "3 gone"));
  EXPECT_EQ(counts().queues, 0u);
}

TEST_F(MachineTest, AnOfferedFileGoesWithItsDirectoryIfItIsFree) {
  Mount a = Attach(), b = Attach();
  const Ino free = MakeFile(a, "free"), kept = MakeFile(a, "kept");
  RequestLock(b, kRoot, kShared);
  EXPECT_EQ(Step(a, {op::Release{{free}, kBirthGrant, kShared},
                     op::Release{kRoot, grants_[a.session], kShared}, op::Offer{kRootIno, free},
                     op::Offer{kRootIno, kept}}),
            OkStatus());
  EXPECT_THAT(Heard(), ElementsAre("1 revoke shared", "2 granted shared", "2 granted shared"));
}

TEST_F(MachineTest, ASubtreeWaitsForItsParentAndConfinesItsSessions) {
  EXPECT_EQ(Run(cmd::Upgrade()), OkStatus());
  Mount a = Attach();
  const Ino outside = MakeFile(a, "f");
  const cmd::MakeSubtree make{"/anna", 1000};
  EXPECT_EQ(Run(make).code(), StatusCode::kOutOfRange);
  Release(a, kRoot, grants_[a.session], kNone);
  EXPECT_EQ(Run(make), OkStatus());
  EXPECT_EQ(Run(cmd::MakeSubtree{"/f"}).code(), StatusCode::kAlreadyExists);
  EXPECT_EQ(Run(cmd::MakeSubtree{"/anna/in"}).code(), StatusCode::kFailedPrecondition);
  EXPECT_EQ(machine().sessions().size(), 1u);

  cmd::Attach attach{.cluster = kCluster,
                     .session = a.session,
                     .lease_seconds = 10,
                     .path = "/anna",
                     .root = kRootIno,
                     .subtree = "/anna",
                     .squashed = true};
  EXPECT_EQ(Run(attach).code(), StatusCode::kNotFound);
  attach.root = {};
  EXPECT_EQ(Run(attach).code(), StatusCode::kPermissionDenied);
  attach.session = {};
  ASSERT_EQ(Run(attach), OkStatus());
  Mount anna{machine().sessions().rbegin()->first, 1};
  const Ino top = machine().subtrees().begin()->first;
  Heard();
  for (const Ino ino : {kRootIno, outside, top}) RequestLock(anna, {ino}, kExclusive);
  EXPECT_THAT(Heard(), ElementsAre("4 gone", "4 gone", "4 granted exclusive"));

  const Ino file = MakeIno(anna.session, 1);
  Journal(anna, {item::Make{top, "f", file, 0100644, 5, 5}, item::Write{file, 0, 900}},
          std::string(900, 'x'));
  Metadata loaded(store());
  EXPECT_EQ(loaded.Load(), OkStatus());
  EXPECT_THAT(loaded.full_subtrees(), ElementsAre(top));
  EXPECT_THAT(machine().full_subtrees(), ElementsAre(top));
  Journal(anna, {item::Punch{file, 0, 800}, item::SetAttributes{.ino = file, .uid = 0}});
  EXPECT_THAT(machine().full_subtrees(), IsEmpty());
  EXPECT_THAT(Heard(), ElementsAre("4 ended"));
}

TEST_F(MachineTest, ASubtreeGetsItsMissingParents) {
  ASSERT_EQ(Run(cmd::Upgrade{.merges = true}), OkStatus());
  cmd::MakeSubtree make{"/all/teams/x", 1000, 0700, 5, 6};
  EXPECT_EQ(Run(make).code(), StatusCode::kNotFound);
  make.makes_parents = true;
  for (int parents = 0; parents < 2; ++parents)
    EXPECT_EQ(Run(make).code(), StatusCode::kOutOfRange);
  ASSERT_EQ(Run(make), OkStatus());
  const View live(store(), 0);
  EXPECT_EQ(machine().subtrees().at(*live.FolderAt(make.path)).quota, 1000u);
  Node teams;
  ASSERT_TRUE(*live.Get(KeyOf(Table::kNodes, live.FolderAt("/all/teams")->value), &teams));
  EXPECT_EQ(teams.inode.mode, ModeOf(FileType::kDirectory, 0755));
  EXPECT_EQ(teams.inode.uid, 0u);
  EXPECT_THAT(machine().sessions(), IsEmpty());

  make.path = "/all/teams/x/deep/y";
  EXPECT_THAT(Run(make).message(), HasSubstr("lies in another"));
  Mount a = Attach();
  MakeFile(a, "f");
  Release(a, kRoot, grants_[a.session], kNone);
  make.path = "/f/deep/y";
  EXPECT_THAT(Run(make).message(), HasSubstr("\"/f\" exists, and is not a folder"));
}

TEST_F(MachineTest, AProbeEndsNoSessionOfAnotherSubtree) {
  EXPECT_EQ(Run(cmd::Upgrade()), OkStatus());
  for (const char* path : {"/a", "/b"}) EXPECT_EQ(Run(cmd::MakeSubtree{path}), OkStatus());
  const auto attach = [&](const char* path) {
    EXPECT_EQ(Run(cmd::Attach{.cluster = kCluster, .lease_seconds = 10, .path = path}), OkStatus());
    return Mount{SessionId(machine().head().last_session), 1};
  };
  Mount away = attach("/a"), same = attach("/a"), other = attach("/b");
  Expire(away);
  EXPECT_EQ(Step(other, {op::Probe{away.session}}), OkStatus());
  EXPECT_TRUE(machine().sessions().contains(away.session));
  EXPECT_EQ(Step(same, {op::Probe{away.session}}), OkStatus());
  EXPECT_FALSE(machine().sessions().contains(away.session));
}

// A file system of format 6, with a mount that has made /teams/x/f.
class SubtreeTest : public MachineTest {
 protected:
  SubtreeTest() {
    EXPECT_EQ(Run(cmd::Upgrade{.merges = true}), OkStatus());
    RequestLock(a_, kRoot, kExclusive);
    teams_ = Add(kRootIno, "teams", FileType::kDirectory);
    x_ = Add(teams_, "x", FileType::kDirectory);
    file_ = Add(x_, "f");
    Journal(a_, {item::Write{file_, 0, 5}}, "bytes");
  }

  Ino Add(Ino parent, const std::string& name, FileType type = FileType::kRegular) {
    const Ino ino = MakeIno(a_.session, ++a_.inodes);
    Journal(a_, {item::Make{parent, name, ino, ModeOf(type, 0755)}});
    return ino;
  }
  Node NodeOf(Ino ino) {
    Node node;
    EXPECT_TRUE(ReadRecord(store(), KeyOf(Table::kNodes, ino.value), &node).value());
    return node;
  }
  // The mount answers all revocations.
  void Yield() {
    std::vector<Op> releases;
    for (const LockId id : Queues()) {
      Node node = NodeOf(id.ino);
      for (const Holder& holder : node.lock(id.part).holders)
        releases.emplace_back(op::Release{id, holder.grant});
    }
    EXPECT_EQ(Step(a_, releases), OkStatus());
  }
  std::vector<LockId> Queues() {
    std::vector<LockId> queues;
    const auto add = [&](const mvcc::KeyValue& kv) { queues.push_back(LockIn(kv.key)); };
    EXPECT_TRUE(ReadPage(store(), KeyOf(Table::kQueues), EndOf(Table::kQueues), 9999, add).ok());
    return queues;
  }
  Status Finish(const Command& command) {
    Status status = Run(command);
    for (int left = 99; left > 0 && status.code() == StatusCode::kOutOfRange; --left) {
      EXPECT_THAT(Check(), IsEmpty());
      Yield();
      status = Run(command);
    }
    return status;
  }
  void Change(std::initializer_list<Ino> locks, decltype(Item::change) change) {
    for (const Ino ino : locks) RequestLock(a_, {ino}, kExclusive);
    Journal(a_, {std::move(change)});
    EXPECT_FALSE(machine().sessions().at(a_.session).evicted);
  }
  // With a right to that path alone.
  static cmd::Attach Confined(const std::string& path) {
    return {.cluster = kCluster,
            .lease_seconds = 10,
            .read_only = true,
            .path = path,
            .right = "home" + path,
            .subtree = path};
  }
  const Session& Newest() { return machine().sessions().rbegin()->second; }
  // The paths and quotas that a clone gets.
  std::vector<std::string> SubtreesIn(uint64_t snapshot) {
    const Origin origin = *Origin::At(View(store(), snapshot), View(store(), 0), "/");
    const cmd::Fill fill = *origin.Next({}, 1);
    std::vector<std::string> all;
    for (const cmd::Fill::Name& name : fill.names)
      if (!name.subtree.empty()) all.push_back(name.subtree + " " + std::to_string(name.quota));
    return all;
  }

  Mount a_ = Attach();
  Ino teams_, x_, file_;
};

TEST_F(SubtreeTest, ASnapshotKeepsItsQuotaAndOutlivesIt) {
  ASSERT_EQ(Finish(cmd::MakeSubtree{"/anna", 1000}), OkStatus());
  const Ino top = machine().subtrees().begin()->first;
  ASSERT_EQ(Run(cmd::TakeSnapshot{"monday"}), OkStatus());
  ASSERT_EQ(Run(cmd::SetQuota{"/anna", 2000}), OkStatus());
  ASSERT_EQ(Run(cmd::TakeSnapshot{"tuesday"}), OkStatus());
  Change({kRootIno, top}, item::Unlink{kRootIno, "anna", true});
  Release(a_, {top}, grants_[a_.session], kNone);
  EXPECT_THAT(machine().subtrees(), IsEmpty());
  EXPECT_THAT(SubtreesIn(1), ElementsAre("/anna 1000"));
  EXPECT_THAT(SubtreesIn(2), ElementsAre("/anna 2000"));
  EXPECT_THAT(SubtreesIn(0), IsEmpty());
}

TEST_F(SubtreeTest, ARightNamesOnlyAFolderThatAnOperatorHasPutThere) {
  ASSERT_EQ(Finish(cmd::MakeSubtree{"/teams/x", 1000}), OkStatus());
  cmd::Attach running = Confined("/teams/x");
  ASSERT_EQ(Run(running), OkStatus());
  running.session = machine().sessions().rbegin()->first;
  running.root = x_;
  Change({kRootIno, teams_}, item::Rename{kRootIno, "teams", kRootIno, "archive"});
  EXPECT_EQ(Run(Confined("/teams/x")).code(), StatusCode::kNotFound);
  EXPECT_THAT(Run(Confined("/archive/x")).message(), HasSubstr("was moved here"));
  EXPECT_EQ(Run(cmd::SetQuota{"/archive/x", 2000}), OkStatus());

  const Ino new_teams = Add(kRootIno, "teams", FileType::kDirectory);
  ASSERT_EQ(Finish(cmd::MakeSubtree{"/teams/x"}), OkStatus());
  ASSERT_EQ(Run(Confined("/teams/x")), OkStatus());
  EXPECT_NE(Newest().root, x_);
  EXPECT_EQ(Run(running), OkStatus());
  running.session = {};
  EXPECT_EQ(Run(running).code(), StatusCode::kNotFound);

  const item::Rename swap{kRootIno, "teams", kRootIno, "archive", item::Rename::How::kExchange};
  Change({kRootIno, new_teams}, swap);
  EXPECT_EQ(Run(Confined("/teams/x")).code(), StatusCode::kNotFound);
  Change({}, swap);
  ASSERT_EQ(Finish(cmd::MakeSubtree{"/archive/x"}), OkStatus());
  ASSERT_EQ(Run(Confined("/archive/x")), OkStatus());
  EXPECT_EQ(Newest().root, x_);
  EXPECT_EQ(machine().subtrees().at(x_).quota, 2000u);
}

// Members of the last release apply the same entries.
TEST_F(MachineTest, InFormat5ASubtreeKeepsItsPathAndBeginsEmpty) {
  EXPECT_EQ(Run(cmd::Upgrade()), OkStatus());
  Mount a = Attach();
  const Ino teams = MakeIno(a.session, 1);
  RequestLock(a, kRoot, kExclusive);
  Journal(a, {item::Make{kRootIno, "teams", teams, 040755}});
  Release(a, {teams}, kBirthGrant, kNone);
  EXPECT_EQ(Run(cmd::MakeSubtree{"/teams/x"}), OkStatus());
  RequestLock(a, {teams}, kExclusive);
  Journal(a, {item::Rename{kRootIno, "teams", kRootIno, "archive"},
              item::Make{kRootIno, "d", MakeIno(a.session, 2), 040755}});
  RequestLock(a, kSnapshotsLock, kShared);
  EXPECT_EQ(Run(cmd::TakeSnapshot{"s"}), OkStatus());
  EXPECT_EQ(Run(cmd::SetQuota{"/archive/x", 1}).code(), StatusCode::kNotFound);
  EXPECT_EQ(Run(cmd::SetQuota{"/teams/x", 1}), OkStatus());
  Subtree kept;
  EXPECT_TRUE(View(store(), 1)
                  .Get(KeyOf(Table::kSubtrees, machine().subtrees().begin()->first.value), &kept)
                  .value());
  EXPECT_EQ(kept.quota, 1u);
  EXPECT_EQ(Run(cmd::RemoveSnapshot{1}), OkStatus());
  EXPECT_EQ(Step(a, {op::Goodbye()}), OkStatus());
  EXPECT_THAT(Run(cmd::MakeSubtree{"/d"}).message(), HasSubstr("format version 6"));
}

TEST_F(SubtreeTest, AFolderIsAdoptedWhileItChanges) {
  const Ino late = Add(x_, "z", FileType::kDirectory), gone = Add(x_, "a", FileType::kDirectory);
  Add(late, "deep");
  const Ino brief = Add(gone, "brief");
  for (int i = 0; i < 600; ++i) Add(x_, "n" + std::to_string(i));
  Journal(a_, {item::Link{kRootIno, "outside", file_}});
  ASSERT_EQ(Run(cmd::TakeSnapshot{"before"}), OkStatus());
  const cmd::MakeSubtree adopt{"/teams/x", 0, 0700, 5, 6};
  for (int round = 0; round < 4; ++round) {
    EXPECT_EQ(Run(adopt).code(), StatusCode::kOutOfRange);
    Yield();
  }
  ASSERT_EQ(NodeOf(file_).inode.subtree, x_);
  ASSERT_EQ(NodeOf(late).inode.subtree, Ino());
  EXPECT_THAT(Run(Confined("/teams/x")).message(), HasSubstr("still becoming"));
  // The work has passed this name. And the next folder goes before the work comes to it.
  Change({x_, late}, item::Rename{x_, "z", x_, "0"});
  Change({gone}, item::Unlink{gone, "brief"});
  Change({}, item::Unlink{x_, "a", true});
  for (const Ino ino : {gone, brief})
    Release(a_, {ino}, NodeOf(ino).content.holders.front().grant, kNone);
  files_.FlushAll();
  files_.Restart();
  Load();
  ASSERT_EQ(Finish(adopt), OkStatus());
  EXPECT_EQ(machine().subtrees().at(x_).inodes, 604u);
  EXPECT_EQ(NodeOf(x_).inode.uid, 5u);
  EXPECT_EQ(machine().sessions().size(), 1u);
  EXPECT_EQ(Run(adopt).code(), StatusCode::kAlreadyExists);
  EXPECT_THAT(Run(cmd::MakeSubtree{"/teams"}).message(), HasSubstr("has another subtree"));
  EXPECT_THAT(Run(cmd::MakeSubtree{"/teams/x/0"}).message(), HasSubstr("lies in another"));
  EXPECT_THAT(SubtreesIn(1), IsEmpty());
}

TEST_F(SubtreeTest, ASessionFromBeforeTheAdoptionEndsIfItsRightShrinks) {
  cmd::Attach wide{.cluster = kCluster, .lease_seconds = 10, .path = "/teams/x"};
  ASSERT_EQ(Run(wide), OkStatus());
  cmd::Attach narrow = Confined("/teams/x");
  wide.session = narrow.session = machine().sessions().rbegin()->first;
  wide.root = narrow.root = x_;
  ASSERT_EQ(Finish(cmd::MakeSubtree{"/teams/x"}), OkStatus());
  EXPECT_EQ(Run(wide), OkStatus());
  EXPECT_EQ(Run(narrow).code(), StatusCode::kAborted);
  EXPECT_TRUE(machine().sessions().at(wide.session).evicted);
  narrow.session = {};
  ASSERT_EQ(Run(narrow), OkStatus());
  EXPECT_EQ(Newest().subtree, x_);
}

TEST_F(SubtreeTest, AFileWithANameOutsideOutlivesTheQuota) {
  Journal(a_, {item::Link{kRootIno, "outside", file_}});
  ASSERT_EQ(Finish(cmd::MakeSubtree{"/teams/x", 1}), OkStatus());
  ASSERT_EQ(Run(cmd::TakeSnapshot{"s"}), OkStatus());
  EXPECT_THAT(machine().full_subtrees(), ElementsAre(x_));
  Change({x_, file_}, item::Unlink{x_, "f"});
  Change({}, item::Unlink{teams_, "x", true});
  EXPECT_THAT(machine().full_subtrees(), IsEmpty());
  EXPECT_THAT(SubtreesIn(1), ElementsAre("/teams/x 1"));
}

TEST_F(SubtreeTest, NoRenameMakesARingDuringAnAdoption) {
  const Ino inner = Add(x_, "inner", FileType::kDirectory);
  EXPECT_EQ(Run(cmd::MakeSubtree{"/teams/x"}).code(), StatusCode::kOutOfRange);
  Yield();
  EXPECT_EQ(Run(cmd::MakeSubtree{"/teams/x"}).code(), StatusCode::kOutOfRange);
  RequestLock(a_, {x_}, kShared);
  Journal(a_, {item::Rename{kRootIno, "teams", inner, "ring"}});
  EXPECT_TRUE(machine().sessions().at(a_.session).evicted);
}

TEST_F(SubtreeTest, ASnapshotGoesOnlyOnceNoMountCachesItsName) {
  ASSERT_EQ(Finish(cmd::MakeSubtree{"/teams/x"}), OkStatus());
  ASSERT_EQ(Run(Confined("/teams/x")), OkStatus());
  Mount away{machine().sessions().rbegin()->first, 1};
  for (Mount* mount : {&a_, &away}) RequestLock(*mount, kSnapshotsLock, kShared);
  ASSERT_EQ(Run(cmd::TakeSnapshot{"s"}), OkStatus());
  EXPECT_EQ(Run(cmd::RemoveSnapshot{1}).code(), StatusCode::kOutOfRange);
  Release(a_, kSnapshotsLock, grants_[a_.session], kNone);
  EXPECT_EQ(Run(cmd::RemoveSnapshot{1}).code(), StatusCode::kOutOfRange);
  Expire(away);
  EXPECT_EQ(Run(cmd::RemoveSnapshot{1}), OkStatus());
  EXPECT_FALSE(HasLease(away));
  Release(away, kSnapshotsLock, grants_[away.session], kNone);
  EXPECT_TRUE(HasLease(away));
  EXPECT_EQ(machine().sessions().size(), 2u);
}

TEST_F(SubtreeTest, AMountOfASnapshotHasItsPathsAndEndsWithIt) {
  ASSERT_EQ(Run(cmd::TakeSnapshot{"plain"}), OkStatus());
  ASSERT_EQ(Finish(cmd::MakeSubtree{"/teams/x"}), OkStatus());
  ASSERT_EQ(Run(cmd::TakeSnapshot{"s"}), OkStatus());
  cmd::Attach attach = Confined("/teams/x");
  for (const auto& [name, hint] : {std::pair("none", "not among"), {"plain", "was not in this"}}) {
    attach.snapshot = name;
    EXPECT_THAT(Run(attach).message(), HasSubstr(hint));
  }
  attach.snapshot = "s";
  ASSERT_EQ(Run(attach), OkStatus());
  EXPECT_EQ(Newest().subtree, x_);

  Change({kRootIno, teams_}, item::Rename{kRootIno, "teams", kRootIno, "archive"});
  Add(kRootIno, "teams", FileType::kDirectory);
  ASSERT_EQ(Finish(cmd::MakeSubtree{"/teams/x"}), OkStatus());
  EXPECT_THAT(Run(attach).message(), HasSubstr("was not in this"));
  attach.right = attach.subtree = "";
  ASSERT_EQ(Run(attach), OkStatus());
  files_.FlushAll();
  files_.Restart();
  Load();
  EXPECT_EQ(std::pair(Newest().root, Newest().snapshot), std::pair(x_, uint64_t{2}));

  ASSERT_EQ(Run(cmd::RemoveSnapshot{2}), OkStatus());
  EXPECT_EQ(machine().sessions().size(), 1u);
  ASSERT_EQ(Run(cmd::TakeSnapshot{"s"}), OkStatus());
  attach.snapshot_number = 2;
  EXPECT_THAT(Run(attach).message(), HasSubstr("was removed"));
}

TEST_F(MachineTest, ScatteredWritesLeaveAChunkThatTheCleanerCanJoin) {
  EXPECT_EQ(Run(cmd::Upgrade()), OkStatus());
  Mount a = Attach();
  const Ino file = MakeFile(a, "f");
  std::string expected(kChunkBytes, '\0');
  std::vector<Change> writes;
  for (uint64_t i = 0; i < 3000; ++i) {
    const uint64_t offset = i * 7919 % kChunkBytes;
    writes.emplace_back(item::Write{file, offset, 1});
    expected[offset] = 'x';
  }
  Journal(a, writes, std::string(writes.size(), 'x'), /*inline_data=*/true);
  EXPECT_EQ(counts().badly_fragmented, 1u);
  EXPECT_EQ(Run(CopyOf(file, 0)), OkStatus());
  EXPECT_LT(ChunkOf(file, 0).size(), 260u);
  EXPECT_TRUE(Read(file, 0, kChunkBytes) == expected);
}

TEST_F(MachineTest, ASeekPassesManyChunksAlsoInASnapshot) {
  Mount a = Attach();
  const Ino file = MakeFile(a, "f");
  constexpr uint64_t kFar = uint64_t{500} * kChunkBytes;
  Journal(a, {item::Write{file, kFar - 1, 2}}, "ab");
  EXPECT_EQ(Run(cmd::TakeSnapshot{"s"}), OkStatus());
  std::vector<Change> writes;
  for (uint64_t offset = 5000; offset < kFar; offset += kChunkBytes)
    writes.emplace_back(item::Write{file, offset, 1});
  Journal(a, writes, std::string(writes.size(), 'x'));
  const auto seek = [&](uint64_t snapshot, bool hole, uint64_t offset) {
    while (!SeekInFile(store(), snapshot, file, hole, &offset).value()) continue;
    return offset;
  };
  EXPECT_EQ(seek(0, false, 1), 4096u);
  EXPECT_EQ(seek(0, true, 1), 1u);
  EXPECT_EQ(seek(0, true, 4096), 8192u);
  EXPECT_EQ(seek(1, false, 1), kFar - 4096);
  EXPECT_EQ(seek(1, true, kFar - 1), kFar + 4096);
  EXPECT_GT(seek(0, false, kFar + 4096), kMaxFileBytes);
}

TEST_F(MachineTest, BeforeTheUpgradeALockRequestEndsALapsedSession) {
  Mount a = Attach(), b = Attach();
  MakeFile(a, "f");
  Expire(a);
  EXPECT_EQ(Step(a, {op::Renew()}), OkStatus());
  RequestLock(b, kRoot, kShared);
  EXPECT_THAT(Heard(), ElementsAre("1 revoke shared"));
  Expire(a);
  EXPECT_THAT(Heard(), ElementsAre("1 ended", "2 granted shared"));
  EXPECT_EQ(Step(a, {Batch(a, {NewFile(a, "late")})}).code(), StatusCode::kAborted);
  EXPECT_EQ(Resume(a).code(), StatusCode::kAborted);
  EXPECT_EQ(counts().inodes, 2u);
}

TEST_F(MachineTest, AJournalIsReplayedAfterAReader) {
  EXPECT_EQ(Run(cmd::Upgrade()), OkStatus());
  Mount a = Attach(), b = Attach();
  const Ino file = MakeFile(a, "f");
  Expire(a);
  Take(b, kRoot, kShared);
  EXPECT_THAT(Heard(), ElementsAre("1 revoke pin", "2 granted shared"));
  files_.FlushAll();
  files_.Restart();
  Load();

  const item::Make late = NewFile(a, "late");
  Resend(a, {item::SetAttributes{.ino = file, .size = 1}, late});
  EXPECT_EQ(machine().sessions().at(a.session).applied, 2u);
  EXPECT_THAT(Heard(), Contains("2 revoke pin"));
  EXPECT_FALSE(HasLease(a));
  EXPECT_THAT(Check(), IsEmpty());
  Release(b, kRoot, grants_[b.session], kNone);
  EXPECT_THAT(Heard(), Contains("1 resend"));
  Resend(a, {late});
  EXPECT_EQ(counts().inodes, 3u);
  EXPECT_TRUE(HasLease(a));
}

TEST_F(MachineTest, AJournalWaitsOnceForManyLocks) {
  EXPECT_EQ(Run(cmd::Upgrade()), OkStatus());
  Mount a = Attach(), b = Attach();
  const std::vector<Ino> files = {MakeFile(a, "f"), MakeFile(a, "g"), MakeFile(a, "unused")};
  Expire(a);
  std::map<Ino, uint64_t> grants;
  for (const Ino file : files) {
    Take(b, {file}, kShared);
    grants[file] = grants_[b.session];
  }
  const std::vector<Change> journal = {item::SetAttributes{.ino = files[0], .size = 1},
                                       item::SetAttributes{.ino = files[1], .size = 1}};
  Resend(a, journal);
  Release(a, {files[2]}, kBirthGrant, kNone);
  Heard();
  for (const auto& [file, grant] : grants) Release(b, {file}, grant, kNone);
  EXPECT_THAT(Heard(), ElementsAre("1 resend")) << "and no grant of the lock that it has released";
  EXPECT_TRUE(HasLease(a));
  Resend(a, journal);
  EXPECT_EQ(machine().sessions().at(a.session).applied, a.items);
}

TEST_F(MachineTest, AChangedInodeEndsTheSessionOnlyIfItsJournalUsesIt) {
  EXPECT_EQ(Run(cmd::Upgrade()), OkStatus());
  Mount a = Attach(), b = Attach();
  const Ino file = MakeFile(a, "f");
  const uint64_t grant = grants_[a.session];
  Expire(a);
  Take(b, kRoot, kExclusive);
  Journal(b, {NewFile(b, "g")});
  Release(b, kRoot, grants_[b.session], kNone);
  Resend(a, {item::SetAttributes{.ino = file, .size = 1}});
  Heard();
  RequestLock(a, kRoot, kShared);
  EXPECT_THAT(Heard(), IsEmpty()) << "its mount still has the old records";
  EXPECT_FALSE(HasLease(a));
  Release(a, kRoot, grant, kPin);
  EXPECT_THAT(Heard(), ElementsAre("1 granted shared"));
  EXPECT_TRUE(HasLease(a));

  Expire(a);
  Take(b, {file}, kExclusive);
  Journal(b, {item::SetAttributes{.ino = file, .size = 2}});
  Heard();
  Resend(a, {item::SetAttributes{.ino = file, .size = 3}});
  EXPECT_THAT(Heard(), ElementsAre("1 ended"));
}

TEST_F(MachineTest, AnUnsentFileLockIsNotReplayedAfterAnother) {
  EXPECT_EQ(Run(cmd::Upgrade()), OkStatus());
  Mount a = Attach(), b = Attach();
  const LockId record{MakeFile(a, "f"), LockPart::kFileLocks};
  RequestLock(a, record, kExclusive);
  Expire(a);
  Take(b, record, kExclusive);
  Journal(b, {item::SetFileLock{record.ino, {.session = b.session}},
              item::SetFileLock{record.ino, {.session = b.session}, true}});
  Resend(a, {item::SetFileLock{record.ino, {.session = a.session}}});
  EXPECT_THAT(Heard(), Contains("1 ended"));
}

// The reader's call keeps the directory while it waits for the file.
TEST_F(MachineTest, AJournalThatWaitsKeepsOnlyLowerLocks) {
  EXPECT_EQ(Run(cmd::Upgrade()), OkStatus());
  Mount a = Attach(), b = Attach();
  const Ino file = MakeFile(a, "f");
  Expire(a);
  Take(b, kRoot, kShared);
  Resend(a, {item::Unlink{kRootIno, "f"}});
  Take(b, {file}, kShared);
  EXPECT_THAT(Heard(), Contains("2 granted shared"));
  Expire(a);
  EXPECT_TRUE(machine().sessions().at(a.session).lapsed);
}

TEST_F(MachineTest, ALapsedWaiterTakesNothingAndHoldsUpNobody) {
  EXPECT_EQ(Run(cmd::Upgrade()), OkStatus());
  Mount a = Attach(), b = Attach(), c = Attach();
  MakeFile(a, "f");
  RequestLock(b, kRoot, kExclusive);
  Expire(a);
  Expire(b);
  EXPECT_EQ(Step(b, {op::Take{kRoot}}), OkStatus());
  EXPECT_EQ(machine().sessions().at(a.session).taken, 0u);
  Take(c, kRoot, kShared);
  EXPECT_THAT(Heard(), Contains("3 granted shared"));
}

TEST_F(MachineTest, TheUpgradeCountsRecordsWhileTheyChange) {
  Mount a = Attach();
  const Ino first = MakeFile(a, "first");
  std::vector<Change> makes;
  makes.reserve(1100);
  for (int i = 0; i < 1100; ++i) makes.emplace_back(NewFile(a, std::to_string(i)));
  Journal(a, makes);
  EXPECT_EQ(Run(cmd::Upgrade()), OkStatus());
  const Ino last = MakeFile(a, "last");
  ASSERT_LT(machine().head().counted, last.value);
  Journal(a, {item::SetXattr{first, "user.a", "1234"}, item::SetXattr{last, "user.a", "1234"}});
  EXPECT_THAT(Check(), IsEmpty());
  for (int i = 0; i < 2; ++i) EXPECT_EQ(Run(cmd::Upgrade()), OkStatus());
  EXPECT_EQ(machine().head().used_bytes(), 1103u * 256 + 1102 * 128 + 20);
}

TEST_F(MachineTest, AStepCountsOnceInOrderAndOnlyOnTheLastLink) {
  Mount a;
  EXPECT_EQ(Resume(a, "ann"), OkStatus());
  RequestLock(a, kRoot, kExclusive);
  const cmd::Step second{a.session, 1, 2, {Batch(a, {NewFile(a, "f")})}};
  const cmd::Step third{a.session, 1, 3, {Batch(a, {NewFile(a, "g")})}};
  EXPECT_EQ(Run(third).code(), StatusCode::kOutOfRange);
  EXPECT_EQ(Run(second), OkStatus());
  EXPECT_EQ(Run(second), OkStatus());
  EXPECT_EQ(Resume(a, "bob").code(), StatusCode::kPermissionDenied);
  EXPECT_EQ(Resume(a, "ann"), OkStatus());
  EXPECT_EQ(Run(third).code(), StatusCode::kAborted);
  EXPECT_EQ(machine().sessions().at(a.session).applied, 1u);
  EXPECT_THAT(Heard(), ElementsAre("1 granted exclusive"));
}

TEST_F(MachineTest, AFailedItemEvictsButTheLocksLastAsLongAsTheLease) {
  Mount a = Attach(), b = Attach();
  const Ino file = MakeFile(a, "f");
  Release(a, {file}, kBirthGrant, kShared);
  Journal(a, {NewFile(a, "kept"), item::Write{file, 0, 5}, NewFile(a, "lost")}, "hello");
  EXPECT_EQ(counts().inodes, 3u);
  EXPECT_EQ(counts().dead, 2u);
  RequestLock(b, kRoot, kShared);
  EXPECT_THAT(Heard(), ElementsAre("1 ended", "1 revoke shared"));
  Expire(a);
  EXPECT_THAT(Heard(), Contains("2 granted shared"));
}

TEST_F(MachineTest, AnUnlinkedFileStaysWhileItIsPinned) {
  Mount a = Attach(), b = Attach();
  const Ino file = MakeFile(a, "f");
  for (uint64_t i = 0; i < 300; ++i)
    Journal(a, {item::Write{file, i * kChunkBytes, 1}}, "x", i % 2 == 0);
  Release(a, {file}, kBirthGrant, kNone);
  RequestLock(b, {file}, kShared);
  Release(b, {file}, grants_[b.session], kPin);
  RequestLock(a, {file}, kExclusive);
  Journal(a, {item::Unlink{kRootIno, "f"}});
  Release(a, {file}, grants_[a.session], kNone);
  EXPECT_EQ(Run(cmd::Reap{{file}}), OkStatus());
  EXPECT_EQ(Read(file, 0, 1), "x");

  EXPECT_EQ(Step(b, {op::Goodbye()}), OkStatus());
  EXPECT_EQ(Run(cmd::Reap{{file}}), OkStatus());
  EXPECT_EQ(Run(cmd::Reap{{}, {file}}), OkStatus());
  EXPECT_EQ(counts().remains, 1u);
  EXPECT_THAT(Check(), IsEmpty());
  EXPECT_EQ(Run(cmd::Reap{{}, {file}}), OkStatus());
  EXPECT_EQ(counts(), (Counts{.inodes = 1, .dead = 150}));
}

TEST_F(MachineTest, ALargeTruncationShowsAtOnceAndCoversWritesOfItsOwnEntry) {
  Mount a = Attach();
  const Ino file = MakeFile(a, "f");
  std::vector<Change> writes;
  writes.reserve(600);
  for (uint64_t i = 0; i < 600; ++i) writes.emplace_back(item::Write{file, i << 40, 1});
  Journal(a, writes, std::string(600, 'x'));
  int turns = 0;
  between_turns_ = [&] { turns += Read(file, uint64_t{1} << 40, 1) == "x" ? 1 : -100; };
  Journal(a,
          {item::Write{file, 1 << 30, 1}, item::SetAttributes{.ino = file, .size = 1},
           item::Write{file, uint64_t{5} << 40, 1}},
          "yz");
  EXPECT_GE(turns, 3);
  EXPECT_EQ(Read(file, 0, 1) + Read(file, uint64_t{5} << 40, 1), "xz");
  EXPECT_EQ(counts().data_bytes(), 2u);
}

TEST_F(MachineTest, SegmentsBelowTheFloorAreRefused) {
  Mount a = Attach();
  const Ino file = MakeFile(a, "f");
  Journal(a, {item::Write{file, 0, 3}}, "old");
  const cmd::Relocate copy = CopyOf(file, 0);
  const op::Batch late = Batch(a, {item::Write{file, 0, 3}}, "new");
  EXPECT_EQ(Run(cmd::Sweep{.floor = late.segments.front().number}), OkStatus());
  EXPECT_EQ(Run(copy).code(), StatusCode::kAborted);
  EXPECT_EQ(Step(a, {late, Batch(a, {item::Unlink{kRootIno, "f"}})}), OkStatus());
  EXPECT_THAT(Heard(), ElementsAre("1 too late"));
  EXPECT_EQ(Read(file, 0, 3), "old");
  EXPECT_EQ(counts().orphans, 0u);
}

TEST_F(MachineTest, AReleaseSharesTheFateOfItsItem) {
  Mount a = Attach(), b = Attach();
  const Ino file = MakeFile(a, "f");
  RequestLock(b, {file}, kShared);
  const op::Batch late = Batch(a, {item::Write{file, 0, 3}}, "old");
  const op::ReleaseAfter release{a.items, {{file}, kBirthGrant, kShared}};
  EXPECT_EQ(Run(cmd::Sweep{.floor = late.segments.front().number}), OkStatus());
  EXPECT_EQ(Step(a, {late, release}), OkStatus());
  EXPECT_THAT(Heard(), ElementsAre("1 revoke shared", "1 too late"));
  --a.items;
  EXPECT_EQ(Step(a, {Batch(a, {item::Write{file, 0, 3}}, "new"), release}), OkStatus());
  EXPECT_THAT(Heard(), ElementsAre("2 granted shared"));
  EXPECT_EQ(Read(file, 0, 3), "new");
}

TEST_F(MachineTest, ALogOfShortLinesHasFewPieces) {
  Mount a = Attach();
  const Ino file = MakeFile(a, "log");
  for (uint64_t i = 0; i < 100; ++i)
    Journal(a, {item::Write{file, 100 * i, 100}}, std::string(100, 'l'), true);
  EXPECT_EQ(ChunkOf(file, 0).size(), 3u);
  EXPECT_EQ(Read(file, 0, 10000), std::string(10000, 'l'));
}

TEST_F(MachineTest, AnEntryWritesAChunkOnce) {
  Mount a = Attach();
  const Ino file = MakeFile(a, "f");
  std::vector<Change> writes;
  writes.reserve(100);
  for (uint64_t i = 0; i < 100; ++i) writes.emplace_back(item::Write{file, 2 * (i % 90), 1});
  Journal(a, writes, std::string(90, 'o') + std::string(10, 'n'), true);
  EXPECT_EQ(Read(file, 18, 3), std::string("n\0o", 3));
  const std::string key = KeyOf(Table::kChunks, file.value, uint64_t{0});
  EXPECT_EQ(files_.Range({.keys = {key, {}}}).kvs.at(0).version, 1);
}

// The changes lie around the end of a chunk. Copies come late, and twice.
TEST_F(MachineTest, RandomChangesAndCopiesAgreeWithAPlainString) {
  constexpr uint32_t kBase = kChunkBytes - 1000, kSpan = 2000;
  Mount a = Attach();
  const Ino file = MakeFile(a, "f");
  Random random(1);
  std::string model(kSpan, '\0');
  std::vector<cmd::Relocate> copies;
  uint64_t most_fragmented = 0;
  for (int round = 0; round < 1200; ++round) {
    const auto at = static_cast<uint32_t>(random.Below(kSpan - 30));
    const auto length = static_cast<uint32_t>(1 + random.Below(30));
    const uint64_t choice = random.Below(200);
    if (choice == 0) {
      Journal(a, {item::SetAttributes{.ino = file, .size = kBase + at}});
      model.replace(at, kSpan - at, kSpan - at, '\0');
    } else if (choice < 3) {
      copies.push_back(CopyOf(file, random.Below(2)));
    } else if (choice < 8 && !copies.empty()) {
      EXPECT_EQ(Run(copies[random.Below(copies.size())]), OkStatus());
    } else if (choice < 20) {
      Journal(a, {item::Punch{file, kBase + at, length}});
      model.replace(at, length, length, '\0');
    } else {
      std::string bytes(length, '\0');
      for (char& byte : bytes) byte = static_cast<char>(random.Next());
      Journal(a, {item::Write{file, kBase + at, length}}, bytes, choice % 2 == 0);
      model.replace(at, length, bytes);
    }
    most_fragmented = std::max(most_fragmented, counts().fragmented);
    if (round % 100 != 99) continue;
    ASSERT_EQ(Read(file, kBase, kSpan), model);
    ASSERT_THAT(Check(), IsEmpty());
    files_.FlushAll();
    files_.Restart();
    Load();
  }
  EXPECT_GT(most_fragmented, 0u);
  Journal(a, {item::SetAttributes{.ino = file, .size = 0}});
  EXPECT_EQ(counts(), (Counts{.inodes = 2, .dead = counts().dead}));
}

TEST_F(MachineTest, AfterARecoveryItEndsAllSessionsAndHasAnotherLife) {
  Mount a = Attach(), b = Attach();
  MakeFile(a, "f");
  RequestLock(b, kRoot, kShared);
  EXPECT_EQ(Run(cmd::Open{kCluster, 2}), OkStatus());
  EXPECT_EQ(machine().sessions().size(), 2u);
  EXPECT_EQ(Run(cmd::Suspend()), OkStatus());
  EXPECT_EQ(Step(a, {op::Renew()}).code(), StatusCode::kAborted);
  EXPECT_EQ(Resume(a).code(), StatusCode::kUnavailable);
  EXPECT_EQ(Run(cmd::Open{kCluster, 3}), OkStatus());
  EXPECT_EQ(Run(cmd::Attach{kCluster, 1, {}, "", "", 10}).code(), StatusCode::kNotFound);
  EXPECT_EQ(lessor_->count(), 0u);
  EXPECT_EQ(counts(), (Counts{.inodes = 2}));
}

TEST_F(MachineTest, AfterARecoveryNewSegmentsLieAboveTheDeadOnes) {
  Mount a = Attach();
  const Ino file = MakeFile(a, "f");
  Journal(a, {item::Write{file, 0, 3}, item::SetAttributes{.ino = file, .size = 0}}, "old");
  EXPECT_EQ(counts().dead, 2u);
  EXPECT_EQ(Run(cmd::Suspend()), OkStatus());
  EXPECT_EQ(Run(cmd::Open{kCluster, 2}), OkStatus());
  EXPECT_EQ(machine().head().floor, 2u);
}

TEST_F(MachineTest, CommandsWhosePartsDoNotFitAreRefused) {
  Mount a = Attach();
  const Ino file = MakeFile(a, "f");
  for (const Op& op :
       std::vector<Op>{Batch(a, {item::Write{file, 0, 4}}, "abc"),
                       Batch(a, {item::Write{file, 0, 2}}, "abc", true),
                       op::LockRequest{kRoot, kPin}, op::LockRequest{{kRootIno, LockPart{2}}}}) {
    EXPECT_EQ(Run(cmd::Step{a.session, a.link, a.step + 1, {op}}), command::Malformed());
  }
}

TEST_F(MachineTest, FsckNamesLostBytesAndDamagedRecords) {
  Mount a = Attach();
  const Ino file = MakeFile(a, "f");
  Journal(a, {item::Write{file, 0, 9}}, "123456789");
  EXPECT_THAT(Check([](const NewSegment& segment) { return segment.number != 1; }),
              ElementsAre("/f: 3 bytes have no good copy"));
  const LostBlocks lost = {{1, {{1, 2}}}, {2, {{0, 1}}}};
  EXPECT_THAT(Fsck::Run(store(), nullptr, lost)->lines,
              ElementsAre("/f: 6 bytes have no good copy"));

  damaged_ = true;
  const auto erase = [this](const std::string& key) {
    mvcc::WriteTxn& txn = store().Begin(files_.next());
    EXPECT_EQ(*txn.DeleteRange({key, {}}), 1);
    txn.Commit();
  };
  erase(KeyOf(Table::kChunks, file.value, uint64_t{0}));
  EXPECT_THAT(Check(), Contains(HasSubstr("wrong count of live bytes")));
  erase(EntryKey(kRootIno, "f"));
  EXPECT_THAT(Check(), Contains("/: its number of entries is wrong"));
  EXPECT_THAT(Check(), Contains(HasSubstr("its number of links is wrong")));
}

TEST_F(MachineTest, FsckFollowsPathsAndRingsOfFoldersAcrossItsParts) {
  Mount a = Attach();
  RequestLock(a, kRoot, kExclusive);
  Ino last = kRootIno;
  for (const std::string name : {"a", "b", "c", "f"}) {
    item::Make make = NewFile(a, name);
    make.parent = std::exchange(last, make.ino);
    if (name != "f") make.mode = ModeOf(FileType::kDirectory, 0755);
    Journal(a, {make});
  }
  Journal(a, {item::Write{last, 0, 9}}, "123456789");
  EXPECT_THAT(Check([](const NewSegment&) { return false; }),
              ElementsAre("/a/b/c/f: 9 bytes have no good copy"));

  damaged_ = true;
  mvcc::WriteTxn& txn = store().Begin(files_.next());
  for (uint64_t i = 0; i < 4; ++i) {
    const Ino ino(100 + i), parent(100 + (i + 1) % 4);
    const Node node{
        {.mode = ModeOf(FileType::kDirectory, 0755), .links = 3, .size = 1, .parent = parent}};
    const Entry entry{ino, FileType::kDirectory};
    EXPECT_EQ(txn.Put(KeyOf(Table::kNodes, ino.value), codec::Encode(node), 0), OkStatus());
    EXPECT_EQ(txn.Put(EntryKey(parent, "ring"), codec::Encode(entry), 0), OkStatus());
  }
  txn.Commit();
  EXPECT_THAT(Check(), Contains(HasSubstr("no path leads to it from the root")).Times(4));
}

class SnapshotTest : public MachineTest {
 protected:
  using Files = std::map<std::string, std::string>;

  uint64_t Snap(const std::string& name) {
    EXPECT_EQ(Run(cmd::TakeSnapshot{name}), OkStatus());
    return machine().snapshots().NumberOf(name);
  }
  void Drop(uint64_t number) {
    EXPECT_EQ(Run(cmd::RemoveSnapshot{number}), OkStatus());
    while (!machine().snapshots().state().prune_from.empty())
      ASSERT_EQ(Run(cmd::Prune()), OkStatus());
  }
  int64_t Count(Table table) {
    return store().Range({.keys = {KeyOf(table), EndOf(table)}}, [](const auto&) {})->count;
  }
  Files FilesOf(uint64_t snapshot, size_t page = 3) {
    const View view(store(), snapshot);
    std::map<std::string, Ino> inodes;
    const auto add = [&](std::string_view key, std::string_view value) {
      EXPECT_TRUE(inodes.emplace(NameIn(key), codec::Parse<Entry>(value).value().ino).second);
    };
    for (std::optional<std::string> from = KeyOf(Table::kEntries); from;)
      from = *view.Page(*from, EndOf(Table::kEntries), page, add);
    Files files;
    for (const auto& [name, ino] : inodes) {
      Node node;
      EXPECT_TRUE(*view.Get(KeyOf(Table::kNodes, ino.value), &node));
      files[name] = BytesOf(*FindSources(store(), ino, 0, 100, snapshot));
      files[name].resize(std::min<uint64_t>(node.inode.size, 100));
    }
    return files;
  }
  void Write(Ino ino, uint64_t offset, const std::string& bytes, bool inlined = false) {
    Journal(mount_, {item::Write{ino, offset, static_cast<uint32_t>(bytes.size())}}, bytes,
            inlined);
  }
  void Remove(const std::string& name, Ino ino) {
    Journal(mount_, {item::Unlink{kRootIno, name}});
    Release(mount_, {ino}, kBirthGrant, kNone);
  }

  Mount mount_ = Attach();
};

TEST_F(SnapshotTest, EachStaysTheSameUnderChangesCopiesAndRemovals) {
  Random random(1);
  Files live;
  std::map<std::string, Ino> inodes;
  std::map<uint64_t, Files> expected;
  for (int round = 0; round < 1500; ++round) {
    const std::string name(random.Between(1, 3), random.Chance(0.5) ? 'a' : '\1');
    const uint64_t act = random.Below(12);
    if (live.try_emplace(name).second) {
      inodes[name] = MakeFile(mount_, name);
    } else if (act < 5) {
      const std::string bytes = std::to_string(round);
      const size_t offset = std::min<size_t>(random.Below(30), live[name].size());
      Write(inodes[name], offset, bytes, random.Chance(0.5));
      live[name].replace(offset, bytes.size(), bytes);
    } else if (act == 5) {
      Remove(name, inodes[name]);
      live.erase(name);
    } else if (act < 8) {
      ASSERT_EQ(Run(act == 6 ? Command(CopyOf(inodes[name], 0)) : cmd::Prune()), OkStatus());
    } else if (const uint64_t place = random.Below(6); place >= expected.size()) {
      expected[Snap(std::to_string(round))] = live;
    } else {
      const auto gone = expected.extract(std::next(expected.begin(), static_cast<int>(place)));
      ASSERT_EQ(Run(cmd::RemoveSnapshot{gone.key()}), OkStatus());
    }
    if (round % 10 != 0) continue;
    applier_ = *Machine::Open(store(), *lessor_, *alarms_);
    for (const auto& [number, files] : expected)
      ASSERT_EQ(FilesOf(number, random.Between(1, 5)), files) << round;
    ASSERT_THAT(Check(), IsEmpty()) << round;
  }
  for (const auto& [number, files] : expected) Drop(number);
  Drop(Snap("last"));
  EXPECT_EQ(FilesOf(0), live);
  EXPECT_EQ(Count(Table::kVersions) + Count(Table::kHolds), 0);
}

TEST_F(SnapshotTest, LocksCopiesAndTemporaryFilesCostNothing) {
  const Ino ino = MakeFile(mount_, "f");
  Write(ino, 0, "old");
  const uint64_t snapshot = Snap("s");
  Release(mount_, {ino}, kBirthGrant, kShared);
  EXPECT_EQ(Run(CopyOf(ino, 0)), OkStatus());
  const Ino temporary = MakeFile(mount_, "t");
  Write(temporary, 0, "new");
  Remove("t", temporary);
  EXPECT_EQ(Count(Table::kVersions), 1);  // the root's times
  EXPECT_EQ(counts().dead, 4u);
  EXPECT_EQ(FilesOf(snapshot), (Files{{"f", "old"}}));
}

TEST_F(SnapshotTest, ALongTruncationFreesNothingUntilTheSnapshotGoes) {
  const Ino ino = MakeFile(mount_, "f");
  for (uint64_t chunk = 0; chunk < 1100; ++chunk) Write(ino, chunk * kChunkBytes, "x");
  const uint64_t snapshot = Snap("s");
  Journal(mount_, {item::SetAttributes{.ino = ino, .size = 0}});
  EXPECT_EQ(counts().dead, 0u);
  EXPECT_EQ(counts().held_bytes, 1100u);
  EXPECT_THAT(Check([](const NewSegment& segment) { return segment.number > 2; }),
              ElementsAre("/f in the snapshot s: 2 bytes have no good copy"));
  Drop(snapshot);
  EXPECT_EQ(counts().dead, 1100u);
  EXPECT_EQ(counts().held_bytes, 0u);
}

TEST_F(SnapshotTest, NamesAreUniqueAndTheirNumberIsLimited) {
  for (size_t n = 0; n < kMaxSnapshots; ++n) Snap(std::to_string(n));
  EXPECT_EQ(Run(cmd::TakeSnapshot{"0"}).code(), StatusCode::kAlreadyExists);
  EXPECT_EQ(Run(cmd::TakeSnapshot{"more"}).code(), StatusCode::kResourceExhausted);
  Drop(1);
  EXPECT_FALSE(Run(cmd::TakeSnapshot{"a/b"}).ok());
  EXPECT_EQ(Snap("0"), kMaxSnapshots + 1);
}

TEST_F(SnapshotTest, TheScheduleKeepsItsRuleAndManualSnapshots) {
  Snap("manual");
  EXPECT_FALSE(NextBySchedule(machine().snapshots(), 0));
  EXPECT_EQ(Run(cmd::SetSchedule{"hourly=2,daily=2"}), OkStatus());
  for (int64_t minute = 0; minute < 3100; minute += 20) {
    while (const auto next = NextBySchedule(machine().snapshots(), minute * 60))
      ASSERT_EQ(Run(*next), OkStatus());
  }
  EXPECT_EQ(Run(cmd::RemoveSnapshot{machine().snapshots().state().last, "last=1"}).code(),
            StatusCode::kAborted);
  std::vector<std::string> names;
  for (const auto& [number, snapshot] : machine().snapshots().all()) names.push_back(snapshot.name);
  EXPECT_THAT(names, ElementsAre("manual", "auto-1970-01-02-230000", "auto-1970-01-03-020000",
                                 "auto-1970-01-03-030000"));
}

}  // namespace cairn::mount::machine_test
