// What the members let a session do: a reader's file locks, and the removal of a subtree.
#include "src/services/mount/machine/machine_harness.h"

namespace cairn::mount::machine_test::rights_test {

class Rights : public MachineTest {
 protected:
  Rights() {
    EXPECT_EQ(Run(cmd::Upgrade{.merges = true}), OkStatus());
    Mount writer = Attach();
    file_ = MakeFile(writer, "f");
    EXPECT_EQ(Step(writer, {op::Goodbye()}), OkStatus());
  }

  void Upgrade() {
    EXPECT_EQ(Run(cmd::Upgrade{.merges = true, .locking_readers = true}), OkStatus());
    files_.FlushAll();
    files_.Restart();
    Load();
  }
  Mount Begin(cmd::Attach attach) {
    attach.cluster = kCluster;
    attach.lease_seconds = 10;
    EXPECT_EQ(Run(attach), OkStatus());
    return {machine().sessions().rbegin()->first, 1};
  }
  // Whether the session has survived so far. Afterwards it has ended.
  bool Survives(const Mount& mount) {
    const bool evicted = machine().sessions().at(mount.session).evicted;
    EXPECT_EQ(Run(cmd::Evict{mount.session}), OkStatus());
    Expire(mount);
    return !evicted;
  }
  bool ReaderMayHave(LockId id) {
    Mount reader = Begin({.read_only = true});
    RequestLock(reader, id, kExclusive);
    return Survives(reader);
  }
  bool Removes(const cmd::Attach& attach, Change removal) {
    if (machine().subtrees().empty()) {
      EXPECT_EQ(Run(cmd::MakeSubtree{"/anna"}), OkStatus());
    }
    const Ino top = machine().subtrees().rbegin()->first;
    Mount mount = Begin(attach);
    for (const Ino ino : {kRootIno, top}) RequestLock(mount, {ino}, kExclusive);
    Journal(mount, {std::move(removal)});
    const bool survives = Survives(mount);
    EXPECT_EQ(Run(cmd::Reap{.orphans = {top}}), OkStatus());
    EXPECT_EQ(machine().subtrees().empty(), survives);
    return survives;
  }

  Ino file_;
};

TEST_F(Rights, AReaderSetsFileLocksFromFormat7OnAndNothingElse) {
  const LockId record{file_, LockPart::kFileLocks};
  EXPECT_FALSE(ReaderMayHave(record));
  Upgrade();
  EXPECT_FALSE(ReaderMayHave({file_}));
  EXPECT_FALSE(ReaderMayHave(kSnapshotsLock));

  Mount reader = Begin({.read_only = true});
  RequestLock(reader, record, kExclusive);
  Journal(reader, {item::SetFileLock{file_, {.session = reader.session}}});
  FileLocks locks;
  EXPECT_TRUE(ReadRecord(store(), KeyOf(Table::kFileLocks, file_.value), &locks).value());
  Journal(reader, {item::SetAttributes{file_, 0777}});
  EXPECT_FALSE(Survives(reader));
}

TEST_F(Rights, FromFormat7OnOnlyAnOperatorRemovesASubtree) {
  const item::Unlink removal{kRootIno, "anna", true};
  EXPECT_TRUE(Removes({}, removal));
  Upgrade();
  EXPECT_FALSE(Removes({}, removal));
  EXPECT_FALSE(
      Removes({.right = "home,root_squash", .squashed = true}, item::RemoveSubtree{removal}));
  EXPECT_TRUE(Removes({}, item::RemoveSubtree{removal}));
}

}  // namespace cairn::mount::machine_test::rights_test
