// Which changes of another mount stop the journal of one that returns.
#include "src/services/mount/machine/machine_harness.h"

namespace cairn::mount::machine_test::conflicts_test {

using testing::ElementsAre;

// The mount `a_` has made two files and a directory, and has lapsed. `b_` has taken all its locks.
class Merging : public MachineTest {
 protected:
  Merging() {
    EXPECT_EQ(Run(cmd::Upgrade{.merges = true}), OkStatus());
    Begin();
  }

  // Each round has a new folder.
  void Begin() {
    while (!machine().sessions().empty()) {
      const Mount old{machine().sessions().begin()->first};
      EXPECT_EQ(Run(cmd::Evict{old.session}), OkStatus());
      Expire(old);
    }
    a_ = Attach();
    b_ = Attach();
    const auto make = [&](Ino parent, const std::string& name, uint32_t mode) {
      const Ino ino = MakeIno(a_.session, ++a_.inodes);
      Journal(a_, {item::Make{parent, name, ino, mode}});
      return ino;
    };
    RequestLock(a_, kRoot, kExclusive);
    top_ = make(kRootIno, std::to_string(a_.session.value), 040755);
    f_ = make(top_, "f", 0100644);
    g_ = make(top_, "g", 0100644);
    d_ = make(top_, "d", 040755);
    RequestLock(a_, {f_, LockPart::kFileLocks}, kExclusive);
    record_grant_ = grants_[a_.session];
    TakeAll();
  }
  std::vector<LockId> All() const { return {{top_}, {f_}, {g_}, {d_}, {f_, LockPart::kFileLocks}}; }
  void TakeAll() {
    Expire(a_);
    for (const LockId id : All()) {
      EXPECT_EQ(Step(b_, {op::LockRequest{id, kExclusive}, op::Take{id}}), OkStatus());
      taken_[id] = grants_[b_.session];
    }
  }
  // Whether the session of `a_` survives, with its whole journal.
  bool Replay(std::vector<Change> theirs, std::vector<Change> ours) {
    Journal(b_, std::move(theirs));
    EXPECT_EQ(machine().sessions().at(b_.session).applied, b_.items);
    for (const auto& [id, grant] : std::exchange(taken_, {})) Release(b_, id, grant, kNone);
    Resend(a_, std::move(ours));
    if (!machine().sessions().contains(a_.session)) return false;
    EXPECT_EQ(machine().sessions().at(a_.session).applied, a_.items);
    return true;
  }
  bool Merges(std::vector<Change> theirs, std::vector<Change> ours) {
    const bool merged = Replay(std::move(theirs), std::move(ours));
    Begin();
    return merged;
  }

  static Change Create(Mount& mount, Ino parent, const std::string& name) {
    return item::Make{parent, name, MakeIno(mount.session, ++mount.inodes), 0100644};
  }
  Change Move(const char* from, const char* to) const { return item::Rename{top_, from, top_, to}; }
  Change Remove(const char* name) const { return item::Unlink{top_, name}; }
  static Change Resize(Ino ino, uint64_t size) {
    return item::SetAttributes{.ino = ino, .size = size};
  }
  static Change Chmod(Ino ino, uint32_t mode) { return item::SetAttributes{ino, mode}; }
  Change Lock(const Mount& mount, LockMode mode) const {
    return item::SetFileLock{
        f_, {.session = mount.session, .exclusive = mode == kExclusive}, mode == kNone};
  }

  Mount a_, b_;
  Ino top_, f_, g_, d_;
  uint64_t record_grant_ = 0;
  std::map<LockId, uint64_t> taken_;
};

TEST_F(Merging, OnlyTheSameNameConflicts) {
  EXPECT_TRUE(
      Merges({Create(b_, top_, "b"), Remove("g")}, {Create(a_, top_, "a"), Move("a", "f")}));
  EXPECT_TRUE(Merges({Create(b_, d_, "b")}, {Move("d", "e")}));
  EXPECT_TRUE(Merges({Move("d", "e"), Chmod(d_, 0700)}, {Create(a_, d_, "a")}));
  EXPECT_FALSE(Merges({Create(b_, top_, "x")}, {Create(a_, top_, "x")}));
  EXPECT_FALSE(Merges({Create(b_, top_, "x")}, {Move("f", "x")}));
  EXPECT_FALSE(Merges({Move("g", "f")}, {Remove("f")}));
  EXPECT_FALSE(Merges({Create(b_, d_, "b")}, {item::Unlink{top_, "d", true}}));
  EXPECT_FALSE(Merges({item::Unlink{top_, "d", true}}, {Create(a_, d_, "a")}));
}

TEST_F(Merging, OnlyTheSameAspectConflicts) {
  EXPECT_TRUE(Merges({Move("f", "old"), Chmod(f_, 0600)}, {Resize(f_, 1), Resize(f_, 2)}));
  EXPECT_TRUE(Merges({Resize(f_, 1)}, {Move("f", "g")}));
  EXPECT_TRUE(Merges({Resize(f_, 0)}, {Resize(f_, 0)}));
  EXPECT_FALSE(Merges({Resize(f_, 1)}, {Resize(f_, 0)}));
  EXPECT_FALSE(Merges({Resize(f_, 1)}, {Move("g", "f")}));
  EXPECT_FALSE(Merges({Resize(f_, 1)}, {Remove("f")}));
  EXPECT_FALSE(Merges({Chmod(f_, 0600)}, {Chmod(f_, 0666)}));
  EXPECT_FALSE(Merges({Chmod(f_, 04755)}, {Resize(f_, 1)}));
  EXPECT_FALSE(Merges({Chmod(d_, 02755)}, {Create(a_, d_, "a")}));
}

TEST_F(Merging, AFileLockConflictsOnlyIfItGuardsAChangeOrIsStillHeld) {
  EXPECT_TRUE(Merges({Lock(b_, kShared)}, {Lock(a_, kShared), Resize(g_, 1)}));
  EXPECT_TRUE(Merges({Lock(b_, kExclusive)}, {Lock(a_, kShared), Lock(a_, kNone), Resize(g_, 1)}));
  EXPECT_TRUE(Merges({Remove("f")}, {Lock(a_, kShared), Lock(a_, kNone), Resize(g_, 1)}));
  EXPECT_FALSE(Merges({Lock(b_, kShared), Lock(b_, kNone)}, {Lock(a_, kExclusive), Resize(g_, 1)}));
  ASSERT_TRUE(Replay({Lock(b_, kExclusive)}, {Lock(a_, kShared)}));
  Release(a_, {f_, LockPart::kFileLocks}, record_grant_, kNone);
  EXPECT_FALSE(machine().sessions().contains(a_.session));
  FileLocks locks;
  ASSERT_TRUE(ReadRecord(store(), KeyOf(Table::kFileLocks, f_.value), &locks).value());
  EXPECT_EQ(locks.back().session, b_.session);
}

TEST_F(Merging, TheMountGetsNoLeaseWhileItsCacheIsStale) {
  ASSERT_TRUE(Replay({Create(b_, top_, "b")}, {Create(a_, top_, "a")}));
  for (const Ino ino : {f_, g_, d_}) Release(a_, {ino}, kBirthGrant, kNone);
  Release(a_, {f_, LockPart::kFileLocks}, record_grant_, kNone);
  EXPECT_FALSE(HasLease(a_));
  RequestLock(b_, {top_}, kExclusive);
  Heard();
  Release(a_, {top_}, kBirthGrant, kPin);
  EXPECT_THAT(Heard(), ElementsAre("2 granted exclusive"));
  EXPECT_TRUE(HasLease(a_));
}

TEST_F(Merging, ASecondLapseAndARestartForgetNoConflict) {
  ASSERT_TRUE(Replay({Resize(f_, 1)}, {Chmod(f_, 0600)}));
  TakeAll();
  files_.FlushAll();
  files_.Restart();
  Load();
  ASSERT_TRUE(Replay({Resize(g_, 1)}, {Chmod(f_, 0400)}));
  EXPECT_FALSE(Replay({}, {Resize(f_, 2)}));
}

TEST_F(Merging, ALateGrantDoesNotHideThatANameWasReplaced) {
  const Ino theirs = MakeIno(b_.session, 1);
  Journal(b_, {Create(b_, top_, "x")});
  Release(b_, {theirs}, kBirthGrant, kNone);
  RequestLock(a_, {theirs}, kExclusive);
  EXPECT_FALSE(Replay({}, {Move("f", "x")}));
}

TEST_F(Merging, ManyTakenLocksCostNoJournalAndAreReapedInPages) {
  constexpr uint64_t kRounds = 65, kFiles = 128;  // with two locks each
  Mount away = Attach();
  Take(away, kRoot, kExclusive);
  std::vector<std::vector<Op>> takes(kRounds);
  for (std::vector<Op>& take : takes) {
    std::vector<Change> makes;
    std::vector<Op> requests;
    for (uint64_t i = 0; i < kFiles; ++i) {
      const item::Make make = NewFile(away, std::to_string(away.inodes) + ".txt");
      const LockId content{make.ino}, record{make.ino, LockPart::kFileLocks};
      makes.emplace_back(make);
      requests.emplace_back(op::LockRequest{record, kExclusive});
      for (const LockId id : {content, record}) {
        take.emplace_back(op::LockRequest{id, kShared});
        take.emplace_back(op::Take{id});
      }
    }
    Journal(away, std::move(makes));
    ASSERT_EQ(Step(away, std::move(requests)), OkStatus());
  }
  Expire(away);
  for (std::vector<Op>& take : takes) ASSERT_EQ(Step(b_, std::move(take)), OkStatus());
  ASSERT_TRUE(machine().sessions().contains(away.session));
  EXPECT_EQ(machine().sessions().at(away.session).taken, 2 * kRounds * kFiles);
  Resend(away, {NewFile(away, "late")});
  EXPECT_EQ(machine().sessions().at(away.session).applied, away.items);

  ASSERT_EQ(Step(away, {op::Goodbye()}), OkStatus());
  ASSERT_EQ(Run(cmd::Reap()), OkStatus());
  EXPECT_THAT(Check(), testing::IsEmpty());
  for (int page = 0; page < 16; ++page) {
    EXPECT_FALSE(machine().head().abandoned.empty());
    ASSERT_EQ(Run(cmd::Reap()), OkStatus());
  }
  // From now on, the fixture's fsck objects to any record that is left.
  EXPECT_TRUE(machine().head().abandoned.empty());
}

TEST_F(Merging, ANewSubtreeAndRootSquashCostNoJournal) {
  ASSERT_EQ(Run(cmd::MakeSubtree{"/anna"}), OkStatus());
  ASSERT_EQ(Run(cmd::Attach{.cluster = kCluster,
                            .session = a_.session,
                            .lease_seconds = 10,
                            .right = "right",
                            .squashed = true}),
            OkStatus());
  ++a_.link;
  a_.step = 0;
  const item::Make late = NewFile(a_, "late");
  Journal(a_, {late});
  Node node;
  ASSERT_TRUE(ReadRecord(store(), KeyOf(Table::kNodes, late.ino.value), &node).value());
  EXPECT_EQ(std::pair(node.inode.uid, node.inode.gid), std::pair(kNobodyId, kNobodyId));
}

}  // namespace cairn::mount::machine_test::conflicts_test
