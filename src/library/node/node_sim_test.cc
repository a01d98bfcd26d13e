// The ready node in simulated time: stories, and random faults over many seeds.
#include <cstdlib>

#include "src/library/node/group_harness.h"

namespace cairn::node::node_sim_test {
namespace {

using namespace std::string_literals;
using env::sim::CrashKind;

TEST(NodeSim, FoundersWaitForAllAndSayForWhom) {
  Group group(1);
  group.Start(1);
  group.Start(2);
  ExpectFailure(group.Write(1), Outcome::kUnavailable, "waits for node 3");
  group.settings.group = "other";
  group.Start(3);
  ExpectFailure(group.Write(3), Outcome::kUnavailable, "its group is '', not 'other'");
  group.Kill(3);
  group.settings.group = "";
  group.Start(3);
  EXPECT_NE(group.Settle(), 0u);
}

TEST(NodeSim, ACutOffLeaderTellsUnknownFromFailed) {
  Trio trio;
  trio.Isolate(1);
  EXPECT_EQ(trio.Write(1).outcome, Outcome::kUnknown);
  EXPECT_EQ(trio.Write(1).outcome, Outcome::kUnavailable);
  EXPECT_TRUE(trio.Write(2).ok());
  EXPECT_EQ(trio.Call(1, trio.CheckedRead(1)).outcome, Outcome::kUnavailable);
  EXPECT_EQ(trio.Call(1, Read{[] { return "old"; }, /*stale=*/true}).value, "old");
  trio.world.network().HealAll();
  EXPECT_NE(trio.Settle(), 0u);
}

TEST(NodeSim, ANodeThatLostItsDataElectsNobody) {
  Trio trio;
  trio.Kill(3);
  ASSERT_TRUE(trio.Write(1).ok());
  trio.Kill(1);
  trio.Wipe(2);
  trio.Start(3);
  for (int start = 0; start < 2; ++start) {
    trio.Kill(2);
    trio.Start(2);
    trio.world.RunFor(env::seconds(10));
    EXPECT_EQ(trio.Write(3).outcome, Outcome::kUnavailable);
  }
  trio.Start(1);
  EXPECT_EQ(trio.Settle(), 1u);
}

TEST(NodeSim, AMajorityThatLostItsDataFoundsNothing) {
  Trio trio;
  trio.Kill(1);
  trio.Wipe(2);
  trio.Wipe(3);
  trio.Start(2);
  trio.Start(3);
  trio.world.RunFor(env::seconds(20));
  ExpectFailure(trio.Write(2), Outcome::kUnavailable, "waits for node 1");
}

TEST(NodeSim, ALoneFounderGrowsAndLosesItsData) {
  Group group(1, /*founders=*/1);
  const Settings alone = group.settings;
  group.Start(1);
  ASSERT_TRUE(group.Write(1).ok());
  ExpectFailure(group.Call(1, Remove(1)), Outcome::kRefused, "last voter");
  for (int i = 0; i < 2; ++i) {
    const uint64_t id = group.AddHost();
    group.Start(id);
    EXPECT_EQ(group.Call(1, Add(id)).error, "");
    EXPECT_EQ(group.Call(1, Promote(id)).error, "");
  }
  ASSERT_NE(group.Settle(), 0u);
  group.Wipe(1);
  const Settings all = std::exchange(group.settings, alone);
  group.Start(1);
  ASSERT_TRUE(group.Await([&] { return !group.Info(1).health.ok(); }));
  ExpectFailure(group.Info(1).health, Outcome::kInvalid, "list all members");
  group.Wipe(1);
  group.settings = all;
  group.Start(1);
  EXPECT_NE(group.Settle(), 0u);
}

TEST(NodeSim, AReadWaitsForASnapshotAndOldFilesGo) {
  Trio trio;
  trio.host(3).Kill(CrashKind::kProcess);
  trio.OutgrowTheLog();
  trio.Start(3);
  EXPECT_EQ(trio.Call(3, trio.CheckedRead(3)).error, "");
  EXPECT_EQ(trio.lives.at(3).restores, 1);
  trio.world.RunFor(env::seconds(40));
  trio.OutgrowTheLog();
  for (uint64_t id = 1; id <= 3; ++id) EXPECT_EQ(trio.Snapshots(id).size(), 1u);
}

// From an empty directory to a voter: first start, fetch, install and readmission.
TEST(NodeSim, CatchingUpSurvivesAPowerCutAtEveryFileOperation) {
  Trio trio;
  trio.OutgrowTheLog();
  uint64_t operation = 0;
  for (bool crashed = true; crashed;) {
    SCOPED_TRACE(++operation);
    trio.Wipe(3);
    trio.Isolate(3);
    trio.Start(3);
    trio.lives.at(3).process.CrashAtFileOperation(operation, CrashKind::kPower);
    trio.world.network().HealAll();
    ASSERT_TRUE(trio.Await([&] { return !trio.Runs(3) || trio.Info(3).voting; }));
    crashed = !trio.Runs(3);
    trio.Kill(3);
    trio.Start(3);
    ASSERT_NE(trio.Settle(), 0u) << trio.Info(3).health.error;
  }
  EXPECT_GT(operation, 30u);
}

TEST(NodeSim, ALeaderReplacesItsDamagedSnapshot) {
  Trio trio;
  trio.Kill(3);
  trio.OutgrowTheLog();
  ASSERT_TRUE(trio.host(1).disk().FlipBit(trio.Snapshots(1).back(), 200, 0));
  trio.Start(3);
  EXPECT_EQ(trio.Settle(), 1u);
}

TEST(NodeSim, ADamagedCommandComesBackFromTheOthers) {
  Trio trio;
  ASSERT_TRUE(trio.Call(1, Command{"<needle>"}).ok());
  trio.world.RunFor(Group::kElection);
  trio.Kill(3);
  int flipped = 0;
  for (const auto& [path, bytes] : trio.host(3).disk().Contents()) {
    const size_t at = bytes.find("needle");
    if (at != std::string::npos) flipped += trio.host(3).disk().FlipBit(path, at, 0);
  }
  ASSERT_EQ(flipped, 1);
  trio.Start(3);
  EXPECT_EQ(trio.Settle(), 1u) << trio.Info(3).health.error;
}

TEST(NodeSim, ALoneNodeWithADamagedCommandGivesWhatIsLeft) {
  Group group(1, /*founders=*/1);
  group.Start(1);
  for (const char* command : {"<first>", "<needle>", "<last>"}) {
    ASSERT_TRUE(group.Call(1, Command{command}).ok());
  }
  group.world.RunFor(env::seconds(2));
  group.Kill(1);
  for (const auto& [path, bytes] : group.host(1).disk().Contents()) {
    const size_t at = bytes.find("needle");
    if (at != std::string::npos) group.host(1).disk().FlipBit(path, at, 0);
  }
  static std::string errors;
  log::SetSink([](log::Level, std::string_view message, auto) { errors += message; },
               log::Level::kError);
  group.Start(1);
  group.world.RunFor(env::seconds(2));
  EXPECT_PRED_FORMAT2(testing::IsSubstring, "save what is left with ReadStale", errors);
  const Read left{[&] { return group.lives.at(1).state; }, /*stale=*/true};
  EXPECT_EQ(group.Call(1, left).value, "<first>");
}

TEST(NodeSim, OtherDamageStopsTheStartAndTheAdviceWorks) {
  Trio trio;
  trio.OutgrowTheLog();
  env::sim::Disk& disk = trio.host(3).disk();
  const std::vector<std::function<bool()>> damages = {
      [&] { return disk.Lose("/data/wal"); }, [&] { return disk.Lose("/data/node"); },
      [&] { return disk.Lose("/data/snapshots"); },
      [&] { return disk.FlipBit("/data/node", 20, 0); },
      [&] { return disk.FlipBit(trio.Snapshots(3).back(), 200, 0); }};
  for (const auto& damage : damages) {
    trio.host(3).Kill(CrashKind::kProcess);
    ASSERT_TRUE(damage());
    trio.Start(3);
    ExpectFailure(trio.Info(3).health, Outcome::kDamaged, "move /data away");
    EXPECT_PRED_FORMAT2(testing::IsNotSubstring, "add it again", trio.Info(3).health.error);
    trio.Wipe(3);
    trio.Start(3);
    ASSERT_NE(trio.Settle(), 0u);
  }
}

TEST(NodeSim, ADirectoryOfAnotherNodeOrFormatIsRefused) {
  Trio trio;
  trio.Kill(3);
  trio.StartAs(3, 2);
  ExpectFailure(trio.Info(3).health, Outcome::kInvalid, "belongs to node 3");

  WriteSealed(trio, 3, "/data/node", "CAIRNNOD\2\0\0\0"s);
  trio.Kill(3);
  trio.Start(3);
  ExpectFailure(trio.Info(3).health, Outcome::kInvalid, "has format 2");
}

// Later releases must read these bytes, which follow docs/reference/formats/disk.md#ready-node.
// Never change them.
TEST(NodeSim, FormatOneIsRead) {
  const auto u64 = [](char low) { return low + std::string(7, '\0'); };
  const std::string addresses = "\1" + u64(1) + "\7n1:7000";
  const std::string conf = "\0\1"s + u64(1) + "\0\0\0"s;
  const std::map<std::string, std::string> files = {
      {"/data/node", "CAIRNNOD\1\0\0\0"s + u64(1) + '\0' + u64(77) + "\3old" + addresses},
      {"/data/snapshots/00000000000000000009.fetched",
       "CAIRNSNP\1\0\0\0"s + u64(5) + u64(9) + conf + addresses + "\1" + u64(2) + "<state>"}};
  Group group(1, /*founders=*/1);
  group.Start(1);
  ASSERT_EQ(group.Settle(), 1u);
  for (const auto& [path, bytes] : files) WriteSealed(group, 1, path, bytes);
  group.Kill(1);
  group.settings.group = "old";
  group.Start(1);
  EXPECT_EQ(group.lives.at(1).state, "<state>") << group.Info(1).health.error;
  ExpectFailure(group.Call(1, Add(2)), Outcome::kRefused, "was removed");
  EXPECT_EQ(group.Info(1).term, 6u);
  EXPECT_EQ(Add(2).Encode(), "\1" + u64(2) + "\7n2:7000");
  EXPECT_EQ(Move(2, "n:1").Encode(), "\3" + u64(2) + "\3n:1");
}

TEST(NodeSim, FormatTwoIsRead) {
  const auto u64 = [](char low) { return low + std::string(7, '\0'); };
  // Many removed members make the head longer than the first guess.
  std::string removed = "\x80\x08";
  for (uint64_t id = 2; id < 1026; ++id) WireWriter(&removed).U64(id);
  const std::string roster = "\0\1"s + u64(1) + "\0\0\0\1"s + u64(1) + "\7n1:7000" + removed;
  Group group(1, /*founders=*/1);
  group.Start(1);
  ASSERT_EQ(group.Settle(), 1u);
  WriteSealed(group, 1, "/data/snapshots/00000000000000000009.fetched",
              "CAIRNSNP\2\0\0\0"s + u64(5) + u64(9) + roster + u64(7) + "\4\6\x08\1\2ok<state>");
  group.Kill(1);
  group.Start(1);
  EXPECT_EQ(group.lives.at(1).state, "<state>") << group.Info(1).health.error;
  const std::string entry =
      "\xc4\x1e\x9b\x72\xf0\x5d\x83\x36\xa9\xe7\x0b\x64\xd2\x8f\x47\xbc" + u64(4) + u64(6) + "<x>";
  EXPECT_EQ(group.Call(1, Command{entry}).value, "ok");
}

TEST(NodeSim, AFailedSyncStopsTheNode) {
  Trio trio;
  trio.host(1).disk().faults().sync_error = 1;
  EXPECT_EQ(trio.Write(1).outcome, Outcome::kUnknown);
  EXPECT_EQ(trio.Write(1).outcome, Outcome::kStopped);
  EXPECT_EQ(trio.Info(1).health.outcome, Outcome::kFailed);
  EXPECT_TRUE(trio.Write(2).ok());
}

TEST(NodeSim, ChangesOfMembersAreChecked) {
  Trio trio;
  ExpectFailure(trio.Call(2, Add(3)), Outcome::kRefused, "a member already");
  ExpectFailure(trio.Call(2, Promote(9)), Outcome::kRefused, "not a member");
  ExpectFailure(trio.Call(2, Transfer{NodeId(3)}), Outcome::kRefused, "only the leader");
  EXPECT_TRUE(trio.Call(2, Add(trio.AddHost())).ok());
  ExpectFailure(trio.Call(2, Promote(4)), Outcome::kRefused, "not caught up");
  // The leader does not know of the power cut yet, so it tries the change and has to undo it.
  trio.Kill(3);
  ExpectFailure(trio.Call(1, Remove(2)), Outcome::kRefused, "no majority");
  EXPECT_TRUE(trio.Call(2, Remove(3)).ok());
  ExpectFailure(trio.Call(2, Add(3)), Outcome::kRefused, "cannot be used again");
  trio.StartAll();
  ASSERT_NE(trio.Settle(), 0u);
  EXPECT_EQ(trio.Call(4, Promote(4)).error, "");
  EXPECT_EQ(trio.Call(1, Remove(1)).error, "");
  for (const uint64_t id : {1, 3}) {
    ASSERT_TRUE(trio.Await([&] { return !trio.Info(id).health.ok(); }));
    ExpectFailure(trio.Info(id).health, Outcome::kStopped, "was removed");
  }
  EXPECT_TRUE(trio.Write(4).ok());
}

// ---- Random faults ----

void Disturb(Group& group) {
  Random& random = group.world.random();
  const auto any = [&] { return random.Between(1, group.size()); };
  const uint64_t id = any();
  const CrashKind kind = random.Chance(0.6) ? CrashKind::kPower : CrashKind::kProcess;
  switch (random.Below(12)) {
    case 0:
      return group.host(id).Kill(kind);
    case 1:
    case 2:
      if (group.Runs(id))
        group.host(id).process()->CrashAtFileOperation(random.Between(1, 60), kind);
      return;
    case 3:
      return group.Isolate(id);
    case 4:
      return group.world.network().Block(group.host(id), group.host(any()));
    case 5:
      return group.Submit(group.Info(id).leader, Transfer{NodeId(any())});
    case 6:
      for (const auto& host : group.world.hosts()) host->Kill(kind);
      return group.StartAll();
    case 7:
    case 8:
      return group.world.network().HealAll();
    default:
      return group.StartAll();
  }
}

// Takes the next step of replacing a member, as far as node `at` knows.
void ChangeMembers(Group& group, uint64_t at) {
  const std::vector<MemberInfo> members = group.Info(at).members;
  if (members.empty()) return;
  if (members.size() > 3 && members.back().voter) {
    return group.Submit(at, Remove(members.front().id));
  }
  const uint64_t mover = members[group.world.random().Below(members.size())].id;
  if (group.world.random().Chance(0.2))
    return group.Submit(at, Move(mover, Group::AddressOf(mover)));
  group.Submit(at, members.back().voter ? Add(group.size()) : Promote(members.back().id));
}

// Repeats each command at any node until it has its answer. The oracle notices one that is applied
// twice, and an answer that is not the first.
struct Insister {
  void Step(Group& group, uint64_t at) {
    if (client == 0) {
      return group.Submit(at, NewClient{}, [this](const Reply& reply) {
        if (reply.ok() && client == 0) client = std::stoull(reply.value);
      });
    }
    const std::string command = "<again " + std::to_string(number) + ">";
    const auto done = [this, &group, command, sent = number](const Reply& reply) {
      if (sent == number) {
        EXPECT_NE(reply.outcome, Outcome::kRefused) << reply.error;
      }
      if (!reply.ok()) return;
      group.oracle.OnReply(command, reply);
      number = std::max(number, sent + 1);
    };
    group.Submit(at, Command{Envelope{client, number, command}.Encode()}, done);
  }

  uint64_t client = 0;
  uint64_t number = 1;
};

enum class Round { kPlain, kLostDisk, kNewMember };

void RunRound(Group& group, Round round, Insister& insister) {
  Random& random = group.world.random();
  const auto any = [&] { return random.Between(1, group.size()); };
  if (round == Round::kNewMember) group.Start(group.AddHost());
  const uint64_t wipe_at = random.Below(300);
  for (uint64_t step = 0; step < 400; ++step) {
    if (round == Round::kLostDisk && step == wipe_at) group.Wipe(any());
    if (round == Round::kNewMember && random.Chance(0.05)) ChangeMembers(group, any());
    if (random.Chance(0.03)) Disturb(group);
    group.BeginWrite(any());
    if (random.Chance(0.3)) insister.Step(group, any());
    if (random.Chance(0.01)) group.Submit(any(), TakeSnapshot{});
    const uint64_t reader = any();
    group.Submit(reader, group.CheckedRead(reader));
    group.world.RunFor(env::microseconds(random.Below(20'000)));
  }
  group.world.network().HealAll();
  group.StartAll();
  for (auto& [id, life] : group.lives) {
    life.process.CrashAtFileOperation(1'000'000'000, CrashKind::kProcess);  // calls it off
  }
  group.StartAll();
}

// More seeds: CAIRN_SEEDS=1000. One of them: CAIRN_FIRST_SEED=17 CAIRN_SEEDS=1.
TEST(NodeSim, RandomFaults) {
  const auto number = [](const char* name, uint64_t otherwise) {
    const char* text = std::getenv(name);
    return text != nullptr ? std::stoull(text) : otherwise;
  };
  const uint64_t first = number("CAIRN_FIRST_SEED", 1);
  std::map<Outcome, int> outcomes;
  uint64_t insisted = 0;
  for (uint64_t seed = first; seed < first + number("CAIRN_SEEDS", 20) && !HasFailure(); ++seed) {
    SCOPED_TRACE("CAIRN_FIRST_SEED=" + std::to_string(seed) + " CAIRN_SEEDS=1");
    Insister insister;
    Group group(seed, seed % 4 == 0 ? 5 : 3);
    group.StartAll();
    if (seed % 3 == 0) ShareTheId(group);
    for (const Round round :
         {Round::kPlain, Round::kLostDisk, Round::kNewMember, Round::kLostDisk}) {
      RunRound(group, round, insister);
      const uint64_t leader = group.Settle();
      for (const auto& [id, life] : group.lives) {
        const Reply health = group.Info(id).health;
        if (!health.ok()) ExpectFailure(health, Outcome::kStopped, "was removed");
      }
      ASSERT_NE(leader, 0u);
    }
    const auto has_own_id = [&](const MemberInfo& m) {
      return CharterOf(group, m.id).has_own_id();
    };
    const std::vector<MemberInfo> members = group.Info(group.Settle()).members;
    EXPECT_TRUE(group.Await([&] { return std::ranges::all_of(members, has_own_id); }));
    for (const auto& [outcome, count] : group.oracle.outcomes) outcomes[outcome] += count;
    insisted += insister.number - 1;
  }
  EXPECT_GT(insisted, 0u);
  EXPECT_GT(outcomes[Outcome::kOk], outcomes[Outcome::kUnknown]);
  std::cout << outcomes[Outcome::kOk] << " commands succeeded, " << outcomes[Outcome::kUnavailable]
            << " failed, " << outcomes[Outcome::kUnknown] << " had an unknown outcome\n";
}

}  // namespace
}  // namespace cairn::node::node_sim_test
