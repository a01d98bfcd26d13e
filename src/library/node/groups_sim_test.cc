// Groups that were founded apart never mix, whatever is wrong with their addresses and directories.
// Each group has its own oracle, which fails if one of its nodes applies a command of the other.
#include "src/library/node/group_harness.h"
#include "src/library/node/introduction.h"

namespace cairn::node::groups_sim_test {
namespace {

using env::sim::CrashKind;
using List = std::map<uint64_t, std::string>;

// Group A has the hosts 1 to 3. Group B has the hosts 4 to 6, and the same ids and name.
struct TwoGroups : Group {
  explicit TwoGroups(uint64_t seed = 1) : Group(seed) {
    for (uint64_t id = 1; id <= 3; ++id) {
      world.AddHost("n" + std::to_string(id + 3));
      b[id] = AddressOf(id + 3);
    }
    log::SetSink(
        [this](log::Level, std::string_view message, std::span<const log::Field> fields) {
          warnings += message;
          for (const log::Field& field : fields) warnings += " " + field.value;
          warnings += "\n";
        },
        log::Level::kWarn);
  }
  ~TwoGroups() {
    log::SetSink([](auto...) {}, log::Level::kError);
  }

  void StartIn(Oracle& judge, uint64_t at, uint64_t id, const List& members) {
    Settings own = settings;
    own.id = id;
    own.members = members;
    own.on_change = nullptr;
    StartWith(at, own, judge);
  }
  void StartB(uint64_t id, const List& members) { StartIn(other_oracle, id + 3, id, members); }
  void StartBoth() {
    for (uint64_t id = 1; id <= 3; ++id) Start(id), StartB(id, b);
  }
  // B's list, with A's address for one member.
  List Wrong(uint64_t id) const {
    List members = b;
    members[id] = AddressOf(id);
    return members;
  }

  // Each group takes a command at each node, and every node votes and has its own group's history.
  void ExpectBothWork() {
    for (uint64_t at = 1; at <= 6; ++at) {
      ASSERT_TRUE(Await([&] { return Info(at).voting && Info(at).leader != 0; })) << at;
    }
    for (uint64_t at = 1; at <= 6; ++at) {
      EXPECT_EQ(Call(at, Command{NewCommand()}).error, "") << at;
    }
    for (uint64_t at = 1; at <= 6; ++at) {
      EXPECT_EQ(Call(at, State(at)).value, (at <= 3 ? oracle : other_oracle).history) << at;
    }
  }
  Read State(uint64_t at) {
    return {[this, at] { return lives.at(at).state; }};
  }

  List b;
  std::string warnings;
};

// Runs on a host in place of a node with the shared id. It only answers questions.
void StartStandIn(Group& group, uint64_t at, Introduction said) {
  struct Deaf : transport::Receiver {
    void OnFrame(NodeId, uint8_t, SharedBytes) override {}
    void OnPeerConnected(NodeId) override {}
    void OnPeerDisconnected(NodeId, const Status&) override {}
  };
  static Deaf deaf;
  Settings settings = group.settings;
  settings.id = said.sender.value;
  said.address = settings.members[settings.id] = Group::AddressOf(at);
  said.charter.founders = settings.listed();
  said.charter.cluster = said.charter.SharedId();
  transport::Options options = settings.TransportOptions(said.charter.cluster);
  options.introduction = [said] { return said.Encode(); };
  group.host(at).Start([options](env::sim::Process& process) {
    auto port = std::make_shared<std::unique_ptr<transport::Transport>>(
        *transport::Transport::Create(process.env(), options, &deaf));
    process.OnDeath([port] { port->reset(); });
  });
}

bool HaveOneOwnId(Group& group) {
  const Charter first = CharterOf(group, 1);
  return first.has_own_id() && CharterOf(group, 2).cluster == first.cluster &&
         CharterOf(group, 3).cluster == first.cluster;
}

TEST(Groups, AWrongPortDisturbsNeitherGroupAndTheWarningNamesOptions) {
  TwoGroups two;
  two.StartBoth();
  two.ExpectBothWork();
  EXPECT_PRED_FORMAT2(testing::IsNotSubstring, "refused", two.warnings);
  const uint64_t term = two.Info(3).term;
  two.Kill(4);
  two.StartB(1, two.Wrong(3));
  two.world.RunFor(env::seconds(10));
  two.ExpectBothWork();
  EXPECT_EQ(two.Info(3).term, term);
  EXPECT_PRED_FORMAT2(testing::IsSubstring, "check the options `members`", two.warnings);
  EXPECT_PRED_FORMAT2(testing::IsNotSubstring, "initial-cluster", two.warnings);
}

TEST(Groups, ANodeWithoutDataAndWithAWrongPortJoinsOnlyItsOwnGroup) {
  TwoGroups two;
  two.StartBoth();
  two.ExpectBothWork();
  two.Wipe(4);
  two.Kill(5);
  two.StartB(1, two.Wrong(3));
  two.world.RunFor(env::seconds(10));
  ExpectFailure(two.Call(4, two.State(4)), Outcome::kUnavailable, "does not call this node");
  two.StartB(2, two.b);
  two.ExpectBothWork();
}

TEST(Groups, FoundersWithAWrongPortNeverMixAndRecoverWhenItIsCorrected) {
  for (uint64_t seed = 0; seed < 12 && !HasFailure(); ++seed) {
    SCOPED_TRACE(seed);
    const uint64_t careless = 1 + seed % 3;
    const uint64_t mistaken = 1 + (careless + seed / 3 % 2) % 3;
    TwoGroups two(seed);
    // A is still being founded, or has begun.
    const uint64_t late = seed < 6 ? 1 + mistaken % 3 : 0;
    for (uint64_t id = 1; id <= 3; ++id) {
      if (id != late) two.Start(id);
      two.StartB(id, id == careless ? two.Wrong(mistaken) : two.b);
    }
    two.world.RunFor(env::seconds(1));
    if (late != 0) two.Start(late);
    two.world.RunFor(env::seconds(5));
    for (uint64_t at = 1; at <= 6; ++at) two.Submit(at, Command{two.NewCommand()});
    two.world.RunFor(env::seconds(2));
    two.Kill(careless + 3);
    two.StartB(careless, two.b);
    two.ExpectBothWork();
  }
}

TEST(Groups, ANodeOnAnotherGroupsDirectoryAnswersNothing) {
  TwoGroups two;
  two.StartBoth();
  two.ExpectBothWork();
  two.Kill(3);
  two.Kill(6);
  two.StartIn(two.oracle, 3, 3, two.b);
  two.world.RunFor(env::seconds(10));
  ExpectFailure(two.Call(3, two.State(3)), Outcome::kUnavailable, "belongs to another group");
  two.Kill(3);
  two.StartBoth();
  two.ExpectBothWork();
}

TEST(Groups, AnotherGroupsDirectoryDoesNotLeadToALeaderThatOnlyItKnows) {
  TwoGroups two;
  two.StartBoth();
  two.ExpectBothWork();
  const uint64_t added = two.AddHost();
  two.Start(added);
  ASSERT_EQ(two.Call(1, Add(added)).error, "");
  ASSERT_EQ(two.Call(1, Promote(added)).error, "");
  ASSERT_EQ(two.Call(two.Settle(), Transfer{NodeId(added)}).error, "");
  for (const uint64_t at : {3, 6}) two.host(at).Kill(CrashKind::kProcess);
  two.world.RunFor(env::seconds(5));
  two.StartIn(two.oracle, 3, 3, two.b);
  for (int i = 0; i < 4; ++i) EXPECT_EQ(two.Call(3, two.State(3)).outcome, Outcome::kUnavailable);
}

TEST(Groups, ANodeOfAnAbandonedGroupStaysOutUntilItsDirectoryIsEmpty) {
  TwoGroups two;
  const List same = two.settings.members;
  for (uint64_t id = 1; id <= 3; ++id) two.StartIn(two.other_oracle, id + 3, id, same);
  ASSERT_TRUE(two.Await([&] { return two.Call(6, Command{two.NewCommand()}).ok(); }));
  for (uint64_t at = 4; at <= 6; ++at) two.Kill(at);
  for (uint64_t id = 1; id <= 3; ++id) two.Start(id);
  ASSERT_TRUE(two.Write(two.Settle()).ok());
  two.Kill(3);
  two.StartIn(two.other_oracle, 6, 3, same);
  two.world.RunFor(env::seconds(10));
  ExpectFailure(two.Call(6, two.State(6)), Outcome::kUnavailable, "use an empty one");
  EXPECT_TRUE(two.Write(1).ok());

  // Both groups call a node without data. It cannot know which one is meant.
  two.Wipe(2);
  two.Start(2);
  two.world.RunFor(env::seconds(10));
  ExpectFailure(two.Write(2), Outcome::kUnavailable, "in another group than node");
  two.Kill(6);
  two.Start(3);
  EXPECT_NE(two.Settle(), 0u);
  two.Kill(3);
  two.Wipe(6);
  two.StartIn(two.oracle, 6, 3, same);
  ASSERT_TRUE(two.Await([&] { return two.Info(6).voting; }));
  EXPECT_EQ(two.Call(6, two.State(6)).value, two.oracle.history);
}

TEST(Groups, AWrongPortDoesNotStopALoneFounder) {
  TwoGroups two;
  two.StartIn(two.oracle, 1, 1, {{1, Group::AddressOf(1)}});
  for (uint64_t id = 1; id <= 3; ++id) two.StartB(id, two.b);
  ASSERT_TRUE(two.Await([&] { return two.Info(5).voting; }));
  two.Kill(5);
  two.StartB(2, two.Wrong(1));
  two.world.RunFor(env::seconds(10));
  EXPECT_PRED_FORMAT2(testing::IsSubstring, "refused a peer connection", two.warnings);
  EXPECT_EQ(two.Write(1).error, "");
}

TEST(Groups, FoundingSurvivesAPowerCutAtEveryFileOperation) {
  for (const uint64_t victim : {1, 2}) {
    bool crashed = true;
    for (uint64_t operation = 1; crashed && !HasFailure(); ++operation) {
      SCOPED_TRACE(testing::Message() << "node " << victim << ", operation " << operation);
      Group group(operation);
      group.Start(victim);
      group.lives.at(victim).process.CrashAtFileOperation(operation, CrashKind::kPower);
      group.StartAll();
      ASSERT_TRUE(
          group.Await([&] { return !group.Runs(victim) || group.Info(victim).leader != 0; }));
      crashed = !group.Runs(victim);
      group.Kill(victim);
      group.Start(victim);
      ASSERT_NE(group.Settle(), 0u);
      EXPECT_TRUE(HaveOneOwnId(group));
    }
  }
}

// ---- Groups of version 0.2 ----

TEST(Groups, TheSharedIdIsReplacedOnlyWhenAllRunAndWithoutAnElection) {
  Trio trio;
  ShareTheId(trio);
  trio.Start(1);
  trio.Start(2);
  trio.world.RunFor(env::seconds(5));
  EXPECT_FALSE(CharterOf(trio, 1).has_own_id());
  EXPECT_FALSE(CharterOf(trio, 2).has_own_id());

  const uint64_t term = trio.Info(1).term;
  trio.Start(3);
  EXPECT_TRUE(trio.Await([&] { return !trio.Write(1).ok() || HaveOneOwnId(trio); }));
  EXPECT_TRUE(HaveOneOwnId(trio));
  EXPECT_EQ(trio.Info(1).term, term);
}

TEST(Groups, ReplacingTheSharedIdSurvivesPowerCuts) {
  for (uint64_t seed = 1; seed <= 12 && !HasFailure(); ++seed) {
    SCOPED_TRACE(seed);
    Trio trio(seed);
    ShareTheId(trio);
    Random& random = trio.world.random();
    for (int step = 0; step < 12; ++step) {
      trio.StartAll();
      const uint64_t id = random.Between(1, 3);
      if (trio.Runs(id)) {
        trio.lives.at(id).process.CrashAtFileOperation(random.Between(1, 12), CrashKind::kPower);
      }
      trio.world.RunFor(env::milliseconds(random.Below(600)));
      trio.Kill(id);
    }
    trio.StartAll();
    EXPECT_TRUE(trio.Await([&] { return HaveOneOwnId(trio); }));
    EXPECT_NE(trio.Settle(), 0u);
  }
}

TEST(Groups, OfTwoProposedIdsAllTakeTheLower) {
  Trio trio;
  for (const uint64_t id : {1, 3}) {
    std::string bytes("CAIRNPID\1\0\0\0", 12);
    WireWriter(&bytes).U64(100 - id);
    WriteSealed(trio, id, "/data/proposed-id", bytes);
  }
  ShareTheId(trio);
  trio.StartAll();
  ASSERT_TRUE(trio.Await([&] { return HaveOneOwnId(trio); }));
  EXPECT_EQ(CharterOf(trio, 1).cluster, ClusterId(97));
}

TEST(Groups, AWrongPortDoesNotBringInTheProposedIdOfAnotherGroup) {
  constexpr ClusterId kForeign(7);
  Trio trio;
  ShareTheId(trio);
  const uint64_t foreign = trio.AddHost();
  trio.settings.members.erase(foreign);
  StartStandIn(trio, foreign,
               {.sender = NodeId(3),
                .begun = true,
                .charter = {},
                .has_group = true,
                .proposed_id = kForeign});
  trio.Start(3);
  trio.settings.members[3] = Group::AddressOf(foreign);
  for (const uint64_t id : {1, 2}) trio.Start(id);
  trio.world.RunFor(env::seconds(5));

  trio.settings.members[3] = Group::AddressOf(3);
  for (const uint64_t id : {1, 2}) trio.Kill(id), trio.Start(id);
  ASSERT_TRUE(trio.Await([&] { return HaveOneOwnId(trio); }));
  EXPECT_NE(CharterOf(trio, 1).cluster, kForeign);
}

}  // namespace
}  // namespace cairn::node::groups_sim_test
