// Named stores on three members: how they are made, moved, damaged and removed.
#include <gtest/gtest.h>

#include <algorithm>

#include "src/cluster/apply/common_commands.h"
#include "src/cluster/member/groups/group_folders.h"
#include "src/cluster/member/groups/group_frames.h"
#include "src/cluster/member/trio_harness.h"
#include "src/store/alarm/alarms.h"

namespace cairn::member::groups_sim_test {

using env::milliseconds;
using env::seconds;
using env::sim::CrashKind;
using placement::StoreRecord;

// Refuses puts, and leaves the rest to the common part.
class NoPuts final : public apply::KindApplier {
 public:
  explicit NoPuts(const MachineParts& parts) : common_(parts.alarms, parts.lessor) {}
  Result<std::string> Apply(apply::Context& context, command::Kind kind,
                            std::string_view body) override {
    if (kind == command::Kind::kPut) return Status(StatusCode::kPermissionDenied, "no puts");
    return common_.Apply(context, kind, body);
  }

 private:
  apply::CommonApplier common_;
};

// Loses the first group's frames to one member.
class WithoutFirstGroup final : public transport::Sender {
 public:
  WithoutFirstGroup(transport::Sender& inner, const NodeId& member)
      : inner_(inner), member_(member) {}
  bool Send(NodeId to, transport::Channel channel, transport::Frame frame) override {
    if (to == member_ && GroupOfFrame(frame.kind, frame.head) == kFirstGroup) return true;
    return inner_.Send(to, channel, std::move(frame));
  }
  void Flush() override { inner_.Flush(); }

 private:
  transport::Sender& inner_;
  const NodeId& member_;
};

class Groups : public ::testing::Test, public TrioBase, public GroupObserver {
 protected:
  Groups() : TrioBase(1) {
    for (size_t i = 0; i < kMembers; ++i) Run(i);
    had_log_ = true;
    EXPECT_TRUE(Until([&] { return members_[0]->versions().served(); }));
  }
  ~Groups() override {
    EXPECT_EQ(restarts_, 0);
    End();
  }

  void Run(size_t i, version::Version speaks = version::kOldestServed) {
    Start(i, [this, speaks](MemberOptions& o, env::sim::Process&) {
      o.speaks.highest = speaks;
      o.interpose = [this](transport::Sender& inner) {
        return std::make_unique<WithoutFirstGroup>(inner, lags_in_first_group_);
      };
      o.had_log = had_log_;
      o.alone_at_start = began_alone_;
      o.restart = [this] { ++restarts_; };
      o.membership.healthy_after = {};
      o.replica.ticks_per_heartbeat = 2;
      o.replica.flush_entries = 5;
      o.replica.max_entries_behind = 0;
      o.replica.least_cut_entries = 1;
      o.kinds["odd"].make =
          [this](const MachineParts& parts) -> Result<std::unique_ptr<apply::KindApplier>> {
        if (odd_fails_) return Status(StatusCode::kInternal, "input/output error");
        return std::unique_ptr<apply::KindApplier>(std::make_unique<NoPuts>(parts));
      };
    });
    ASSERT_TRUE(Until([&] { return processes_[i] != nullptr; })) << opened_[i].ToString();
    processes_[i]->AddObserver(this);
  }
  void Replace(size_t i, version::Version speaks) {
    Kill(i, CrashKind::kProcess);
    Run(i, speaks);
    world_.RunFor(seconds(5));
  }
  void OnOpened(StoreCopy&) override {}
  void OnClosing(StoreCopy&) override { ++closed_; }
  bool HasOpenCalls(StoreCopy&) override { return open_calls_; }

  // Runs `call(deadline, done)` on a member's loop, and waits for `done`.
  template <class Call>
  Status Await(size_t i, Call call) {
    const auto outcome = std::make_shared<std::optional<Status>>();
    env::sim::Process* process = hosts_[i]->process();
    process->Post([&] {
      call(process->Now() + seconds(10), [outcome](const auto& r) { *outcome = r.status(); });
    });
    Until([&] { return outcome->has_value(); });
    return outcome->value_or(Status(StatusCode::kUnknown, "no answer"));
  }
  StoreAdmin& admin() { return processes_[0]->admin(); }
  Status Create(const NewStore& store) {
    return Await(0, [&](env::Time by, const auto& done) { admin().Create(store, by, done); });
  }
  Status Remove(const std::string& name) {
    return Await(0, [&](env::Time by, const auto& done) { admin().Remove(name, by, done); });
  }
  Where On(std::initializer_list<size_t> members) {
    Where where;
    for (const size_t i : members) where.members.push_back(first_[i].id);
    return where;
  }
  Status BeginMove(const std::string& name, const Where& where) {
    return Await(0, [&](env::Time by, const auto& done) { admin().Move(name, where, by, done); });
  }
  bool Move(const std::string& name, const Where& where) {
    return BeginMove(name, where).ok() && Until([&] { return !Record(name).moving(); });
  }
  const StoreRecord& Record(const std::string& name) { return *processes_[0]->stores().Find(name); }
  GroupMember* Copy(size_t i, const std::string& name) {
    const StoreRecord* store = processes_[i]->stores().Find(name);
    if (store == nullptr) return name == "default" ? members_[i] : nullptr;
    return processes_[i]->Find(store->group);
  }
  bool Serves(size_t i, const std::string& name) {
    return Copy(i, name) != nullptr && Copy(i, name)->serves();
  }
  Status Put(size_t i, const std::string& name, int times = 1) {
    if (!Until([&] { return Serves(i, name); })) return {StatusCode::kUnknown, "does not serve"};
    Status status;
    for (; times > 0 && status.ok(); --times) {
      status = Await(i, [&](env::Time by, const auto& done) {
        Copy(i, name)->replica().Propose(Command(command::Kind::kPut, PutOf("k")), by, done);
      });
    }
    return status;
  }
  bool Gets(size_t i, const std::string& name, int64_t puts) {
    return Until([&] { return Serves(i, name) && Copy(i, name)->store().revision() == puts + 1; });
  }
  bool Deletes(size_t i, GroupId id) {
    const auto is_of_group = [folder = GroupFolder("/data/groups", id)](const std::string& path) {
      return path.starts_with(folder + "/") || path.starts_with(folder + ".");
    };
    return Until([&] {
      return std::ranges::count(processes_[i]->wal().Groups(), id) == 0 &&
             std::ranges::none_of(hosts_[i]->disk().Paths(), is_of_group);
    });
  }
  size_t Leads(size_t i) {
    return static_cast<size_t>(
        std::ranges::count_if(processes_[i]->OpenGroups(), [&](GroupMember* g) {
          return g->id() != kFirstGroup && g->replica().leader() == first_[i].id;
        }));
  }

  NodeId lags_in_first_group_;
  bool had_log_ = false;
  bool began_alone_ = false;
  bool open_calls_ = false;
  bool odd_fails_ = false;
  int restarts_ = 0;
  int closed_ = 0;
};

// An upgrade from the first version to the second.
class Upgrade : public Groups, public ::testing::WithParamInterface<version::Range> {
 protected:
  Upgrade() {
    for (size_t i = 0; i < kMembers; ++i) Replace(i, old_);
    EXPECT_TRUE(Create({"a"}).ok() && Put(2, "a").ok());
  }

  // Member 0 misses the switch in the first group, but takes an entry of the store afterwards.
  void SwitchWhileOneLags() {
    Replace(1, new_);
    Replace(2, new_);
    Kill(0, CrashKind::kProcess);
    world_.RunFor(seconds(5));
    lags_in_first_group_ = first_[0].id;
    Run(0, new_);
    std::string publish;
    command::Encode(command::Kind::kMemberVersion,
                    version::EncodePublished({first_[0].id, {version::kFirst, new_}}), &publish);
    ASSERT_TRUE(Await(1, [&](env::Time by, const auto& done) {
                  members_[1]->replica().Propose(publish, by, done);
                }).ok());
    ASSERT_TRUE(Until([&] { return members_[1]->versions().Allows(new_); }));
    ASSERT_TRUE(Put(1, "a").ok() && Put(0, "a").ok());
    ASSERT_EQ(members_[0]->versions().agreed(), old_);
  }

  const version::Version old_ = GetParam().lowest;
  const version::Version new_ = GetParam().highest;
};
INSTANTIATE_TEST_SUITE_P(Versions, Upgrade,
                         ::testing::Values(version::Range{version::kSixth, version::kSeventh},
                                           version::Range{version::kSeventh, version::kRehearsal}));

TEST_P(Upgrade, AMemberThatWentBackTooLateHearsNothingOfItsStores) {
  Replace(2, new_);
  Kill(2, CrashKind::kProcess);
  Replace(0, new_);
  ASSERT_TRUE(Put(1, "a").ok());  // an old member takes part until the switch
  Replace(1, new_);
  ASSERT_TRUE(Until([&] { return members_[0]->versions().Allows(new_); }));
  ASSERT_TRUE(Put(0, "a").ok());

  Run(2, old_);
  ASSERT_TRUE(Until([&] { return Copy(2, "a") != nullptr; }));
  EXPECT_FALSE(Until(seconds(10), [&] { return Copy(2, "a")->replica().leader() != kNobody; }));
  Replace(2, new_);
  EXPECT_TRUE(Gets(2, "a", 3));
}

TEST_P(Upgrade, AMemberThatWentBackInTimeTakesPartWithoutTheFirstGroup) {
  Replace(0, new_);
  Replace(2, new_);
  lags_in_first_group_ = first_[0].id;
  Kill(1, CrashKind::kProcess);
  Replace(2, old_);
  EXPECT_TRUE(Put(0, "a").ok() && Gets(2, "a", 2));
}

// The old program would apply those entries from its own log.
TEST_P(Upgrade, AMemberWithEntriesFromAfterTheSwitchCannotGoBack) {
  ASSERT_NO_FATAL_FAILURE(SwitchWhileOneLags());
  Kill(0, CrashKind::kPower);
  Start(0, [this](MemberOptions& o, env::sim::Process&) { o.speaks.highest = old_; });
  EXPECT_TRUE(Until([&] { return opened_[0].code() == StatusCode::kFailedPrecondition; }));
}

TEST_P(Upgrade, AMemberThatMissedTheSwitchPassesNoLaterEntriesToAnOldProgram) {
  ASSERT_NO_FATAL_FAILURE(SwitchWhileOneLags());
  Kill(2, CrashKind::kProcess);
  world_.RunFor(seconds(5));
  ASSERT_TRUE(Put(0, "a").ok());
  Kill(1, CrashKind::kProcess);
  Replace(0, new_);
  ASSERT_TRUE(hosts_[2]->disk().Lose("/data"));
  Run(2, old_);
  world_.RunFor(seconds(10));
  for (const transport::PeerStats& peer : processes_[2]->peer_stats())
    EXPECT_EQ(peer.frames_received, 0u);
}

TEST_F(Groups, StoresAreSeparateAndSurviveAPowerCut) {
  ASSERT_TRUE(Create({"a"}).ok() && Create({"b"}).ok() && Create({"odd", "odd"}).ok());
  ASSERT_TRUE(Put(1, "a", 3).ok() && Put(2, "b", 7).ok());
  EXPECT_EQ(Put(1, "odd").message(), "no puts");
  for (size_t i = 0; i < kMembers; ++i) Kill(i, CrashKind::kPower);
  for (size_t i = 0; i < kMembers; ++i) Run(i);
  EXPECT_TRUE(Gets(0, "a", 3) && Gets(0, "b", 7) && Gets(0, "odd", 0) && Gets(0, "default", 0));
}

// Its creator may die before it has moved the store.
TEST_F(Groups, AStoreFromABackupGetsItsCopiesWithoutAMove) {
  constexpr uint64_t kSeed = 5;
  ASSERT_TRUE(
      hosts_[0]->process()->env().files.CreateDirectories(SeedFolder("/data/groups", kSeed)).ok());
  ASSERT_TRUE(Create({.name = "a", .seed = kSeed}).ok());
  EXPECT_EQ(Record("a").first.members, On({0}).members);
  EXPECT_TRUE(Until([&] { return Serves(0, "a") && Serves(1, "a") && Serves(2, "a"); }));
}

TEST_F(Groups, BadRequestsAreRefused) {
  ASSERT_TRUE(Create({"a"}).ok());
  EXPECT_EQ(Create({"a"}).code(), StatusCode::kAlreadyExists);
  EXPECT_EQ(Create({"default"}).code(), StatusCode::kAlreadyExists);
  for (const char* name : {"", "A", "a.b", "-a", "odd"}) {
    EXPECT_EQ(Create({name}).code(), StatusCode::kInvalidArgument) << name;
  }
  EXPECT_EQ(Create({"b", "unknown"}).code(), StatusCode::kInvalidArgument);
  EXPECT_EQ(BeginMove("a", {{NodeId(9)}}).message(), "the cluster has no member 9");
  EXPECT_EQ(Remove("b").code(), StatusCode::kNotFound);
  EXPECT_EQ(Remove("default").code(), StatusCode::kInvalidArgument);
}

TEST_F(Groups, AMemberThatWasAwayFollowsBySnapshots) {
  ASSERT_TRUE(Create({"a"}).ok() && Create({"moved"}).ok() && Put(2, "a").ok());
  const GroupId old = Record("a").group;
  Kill(2);
  ASSERT_TRUE(Remove("a").ok() && Create({"a"}).ok() && Move("moved", On({0})));
  EXPECT_GT(Record("a").group, old);
  ASSERT_TRUE(Put(0, "a", 20).ok() && Put(0, "default", 20).ok());
  world_.RunFor(seconds(3));
  Run(2);
  EXPECT_TRUE(Gets(2, "default", 20) && Gets(2, "a", 20));
  EXPECT_EQ(closings(2), 1);
  EXPECT_TRUE(Deletes(2, old) && Deletes(2, Record("moved").group));
}

TEST_F(Groups, AMoveWaitsForOpenCallsAndAReturningCopyRejoins) {
  ASSERT_TRUE(Create({.name = "a", .where = On({0})}).ok() && Put(0, "a", 20).ok());
  open_calls_ = true;
  ASSERT_TRUE(BeginMove("a", On({1, 2})).ok());
  ASSERT_TRUE(Until([&] { return !Serves(0, "a"); }));
  world_.RunFor(seconds(5));
  ASSERT_TRUE(Put(1, "a").ok());
  ASSERT_NE(Copy(0, "a"), nullptr);
  EXPECT_TRUE(Until([&] { return Copy(0, "a")->store().revision() == 22; }));
  open_calls_ = false;
  EXPECT_TRUE(Until(seconds(2), [&] { return !Record("a").moving(); }));
  EXPECT_TRUE(Deletes(0, Record("a").group));

  ASSERT_TRUE(BeginMove("a", On({0})).ok() && Until([&] { return Copy(0, "a") != nullptr; }));
  EXPECT_TRUE(Copy(0, "a")->rejoining());
  EXPECT_TRUE(Gets(0, "a", 21) && Deletes(1, Record("a").group) && Deletes(2, Record("a").group));
}

TEST_F(Groups, DamageClosesOnlyItsGroup) {
  ASSERT_TRUE(Create({"a"}).ok() && Put(0, "a", 20).ok() && Put(0, "default", 20).ok());
  world_.RunFor(seconds(3));
  for (const auto& [damaged, other] : {std::pair("a", "default"), std::pair("default", "a")}) {
    bool ran = false, other_ran = false;
    const int before = closed_;
    hosts_[1]->process()->Post([&, victim = Copy(1, damaged), neighbour = Copy(1, other)] {
      const env::Time later = victim->env().executor.Now() + seconds(10);
      victim->env().executor.Schedule(later, [&] { ran = true; });
      neighbour->env().executor.Schedule(later, [&] { other_ran = true; });
      victim->failures().OnFailure({StatusCode::kDataLoss, "a bad block"});
    });
    world_.RunFor(seconds(11));
    EXPECT_EQ(closed_ - before, 2) << "once for the damage, once for the snapshot";
    EXPECT_TRUE(!ran && other_ran);
    EXPECT_TRUE(Gets(1, damaged, 20));
  }
}

TEST_F(Groups, DamageDoesNotRestartAMemberThatWasAloneAtItsStart) {
  Kill(1);
  began_alone_ = true;
  Run(1);
  ASSERT_TRUE(Put(1, "default", 20).ok());
  world_.RunFor(seconds(3));
  const int before = closed_;
  hosts_[1]->process()->Post([&] {
    members_[1]->failures().OnFailure({StatusCode::kDataLoss, "a bad block"});
  });
  EXPECT_TRUE(Until([&] { return closed_ == before + 2; }) && Gets(1, "default", 20));
}

TEST_F(Groups, AnIdleMemberRestartsIfItsLogFailsWhileAStoreCannotBeOpened) {
  ASSERT_TRUE(Create({"odd", "odd"}).ok() && Gets(1, "odd", 0));
  const GroupId odd = Record("odd").group;
  Kill(1);
  odd_fails_ = true;
  Run(1);
  world_.RunFor(seconds(5));
  hosts_[1]->disk().faults().sync_error = 1;
  hosts_[1]->process()->Post([&] { processes_[1]->wal().End(odd, [](const Status&) {}); });
  ASSERT_TRUE(Until([&] { return !processes_[1]->wal().failure().ok(); }));
  hosts_[1]->disk().faults() = {};
  EXPECT_TRUE(Until([&] { return restarts_ > 0; }));
  restarts_ = 0;
}

TEST_F(Groups, AnOnlyCopyThatIsDamagedSaysWhatToDo) {
  ASSERT_TRUE(Create({.name = "a", .where = On({1})}).ok() && Put(1, "a", 20).ok());
  world_.RunFor(seconds(3));
  const GroupId id = Record("a").group;
  hosts_[1]->process()->Post([&] {
    Copy(1, "a")->failures().OnFailure({StatusCode::kDataLoss, "a bad block"});
  });
  ASSERT_TRUE(Until([&] { return !processes_[1]->StatusOf(id).failure.ok(); }));
  EXPECT_TRUE(processes_[1]->StatusOf(id).failure.message().ends_with("create it from a backup"));
  EXPECT_TRUE(Remove("a").ok() && Deletes(1, id) && Put(1, "default").ok());
}

TEST_F(Groups, ALostLogOrCatalogMeansARejoinInEveryGroup) {
  ASSERT_TRUE(Create({"a"}).ok() && Put(2, "a", 20).ok());
  for (const char* lost : {"/data/wal", "/data/groups/catalog", "/data/groups", "/data"}) {
    Kill(2);
    ASSERT_TRUE(hosts_[2]->disk().Lose(lost));
    Run(2);
    ASSERT_TRUE(Until([&] { return Copy(2, "a") != nullptr; })) << lost;
    EXPECT_TRUE(Copy(2, "a")->rejoining()) << lost;
    EXPECT_TRUE(Gets(2, "a", 20) && Until([&] { return members_[2]->whole(); })) << lost;
  }
}

TEST_F(Groups, OneDamagedCopyOfTheCatalogIsRewritten) {
  ASSERT_TRUE(Create({.name = "a", .where = On({2})}).ok() && Put(2, "a").ok());
  for (const uint64_t at : {20u, 4096u + 20u}) {
    Kill(2);
    ASSERT_TRUE(hosts_[2]->disk().FlipBit("/data/groups/catalog", at, 1));
    Run(2);
    EXPECT_TRUE(Gets(2, "a", 1));
  }
}

TEST_F(Groups, ACrashAtAnyPointOfCreationOrRemovalLeavesNothingBehind) {
  // Returns whether member 2 crashed.
  const auto with_crash = [&](uint64_t point, absl::FunctionRef<Status()> change) {
    hosts_[2]->process()->CrashAtFileOperation(point, CrashKind::kPower);
    EXPECT_TRUE(change().ok()) << point;
    const bool crashed = Until(milliseconds(300), [&] { return processes_[2] == nullptr; });
    crashed ? Run(2) : hosts_[2]->process()->CrashAtFileOperation(0, CrashKind::kPower);
    return crashed;
  };
  uint64_t point = 1;
  for (bool crashed = true; crashed; ++point) {
    crashed = with_crash(point, [&] { return Create({.name = "a", .where = On({2})}); });
    ASSERT_TRUE(Put(2, "a").ok() && Gets(2, "a", 1)) << point;
    const GroupId id = Record("a").group;
    crashed |= with_crash(point, [&] { return Remove("a"); });
    ASSERT_TRUE(Deletes(2, id)) << point;
  }
  EXPECT_GT(point, 15u);
}

TEST_F(Groups, AMemberLeavesOnlyIfAllStoresKeepAMajority) {
  for (size_t i = 0; i < kMembers; ++i) {
    etcdserverpb::Member published;
    published.set_id(first_[i].id.value);
    published.set_name("m" + std::to_string(i));
    ASSERT_TRUE(ProposeAndWait(0, command::Kind::kMemberAttributes, published).ok());
  }
  ASSERT_TRUE(Create({"a"}).ok() && Create({.name = "pair", .where = On({1, 2})}).ok());
  etcdserverpb::MemberRemoveRequest removal;
  removal.set_id(first_[2].id.value);
  const Status refused = ProposeAndWait(0, command::Kind::kMemberRemove, removal);
  EXPECT_NE(refused.message().find("\"pair\" needs this member"), std::string::npos);
  ASSERT_TRUE(Move("pair", On({0, 1})));
  ASSERT_TRUE(ProposeAndWait(0, command::Kind::kMemberRemove, removal).ok());
  EXPECT_TRUE(Until([&] { return Record("a").holders.size() == 2; }));
  EXPECT_TRUE(Put(0, "a").ok() && Put(0, "pair").ok());
}

TEST_F(Groups, LeadersSpreadOverTheMembers) {
  for (int n = 0; n < 9; ++n) ASSERT_TRUE(Create({"s" + std::to_string(n)}).ok());
  const auto even = [&] { return Leads(0) == 3 && Leads(1) == 3 && Leads(2) == 3; };
  ASSERT_TRUE(Until(even));
  bool handed_over = false;
  hosts_[2]->process()->Post([&] { processes_[2]->HandOverStores([&] { handed_over = true; }); });
  ASSERT_TRUE(Until(milliseconds(500), [&] { return handed_over; }));
  EXPECT_EQ(Leads(0) + Leads(1), 9u);
  Kill(2);
  Run(2);
  ASSERT_TRUE(Until(even));
  EXPECT_FALSE(Until(seconds(10), [&] { return !even(); }));

  const std::string corrupt = alarm::RaiseCommand({alarm::Type::kCorrupt, first_[2].id});
  for (int n = 0; n < 9; ++n) {
    const Status raised = Await(0, [&](env::Time by, const auto& done) {
      Copy(0, "s" + std::to_string(n))->replica().Propose(corrupt, by, done);
    });
    ASSERT_TRUE(raised.ok()) << raised;
  }
  Kill(2);
  ASSERT_TRUE(Until([&] { return Leads(0) + Leads(1) == 9; }));
  Run(2);
  EXPECT_FALSE(Until(seconds(20), [&] { return Leads(2) > 0; })) << "not under CORRUPT";
}

TEST_F(Groups, AStoreThatIsAskedForOpensFirstOnAllMembers) {
  for (int n = 0; n < 40; ++n) ASSERT_TRUE(Create({"s" + std::to_string(n)}).ok());
  ASSERT_TRUE(Put(1, "s39").ok());
  for (size_t i = 0; i < kMembers; ++i) Kill(i);
  for (size_t i = 0; i < 2; ++i) {
    hosts_[i]->disk().faults().sync_slowdown = 200;
    Run(i);
  }
  hosts_[0]->process()->Post([&] { processes_[0]->Prioritize(Record("s39").group); });
  ASSERT_TRUE(Until([&] { return Serves(0, "s39") && Serves(1, "s39"); }));
  EXPECT_LT(processes_[1]->OpenGroups().size(), 30u);
}

}  // namespace cairn::member::groups_sim_test
