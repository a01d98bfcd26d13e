// A busy group and a quiet one on three members, in simulated time. Their work takes time.
#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <functional>
#include <optional>
#include <vector>

#include "src/env/sim/process.h"
#include "src/env/sim/world.h"
#include "src/replication/replica/frames_harness.h"
#include "src/replication/replica/machine_harness.h"
#include "src/replication/replica/neighbours.h"

namespace cairn::replica::fair_turns_test {
namespace {

using env::Duration;
using env::microseconds;
using env::milliseconds;
using env::Time;

constexpr size_t kMembers = 3, kBusy = 0, kQuiet = 1;

class FairTurnsTest : public ::testing::Test {
 protected:
  // One member's copy of a group.
  struct Copy final : SimpleMachine, transport::Sender {
    Copy(FairTurnsTest& t, size_t m, size_t g) : test(t), member(m), group(g) {}
    Reply Apply(raft::EntryId id, std::string_view command, bool ours) override {
      test.process(member).Spend(test.cost_);
      return SimpleMachine::Apply(id, command, ours);
    }
    // As in the transport, frames leave at the end of the turn.
    bool Send(NodeId to, transport::Channel, transport::Frame frame) override {
      const size_t peer = to.value - 1;
      const auto take = [this, peer, kind = frame.kind, payload = PayloadOf(frame)] {
        test.replica(peer, group).OnFrame(NodeId(member + 1), kind, payload);
      };
      test.process(member).AtTurnEnd([this, peer, take] {
        test.PostAt(test.process(member).Moment() + test.distance_, peer, take);
      });
      return true;
    }
    void Flush() override {}

    FairTurnsTest& test;
    const size_t member, group;
    std::unique_ptr<Replica> replica;
  };
  struct Member {
    std::optional<Neighbours> neighbours;
    std::unique_ptr<wal::Wal> wal;
    std::array<std::optional<Copy>, 2> copies;
  };

  // The first member leads both groups.
  FairTurnsTest() {
    for (size_t i = 0; i < kMembers; ++i) {
      world_.AddHost("m" + std::to_string(i)).Start([this, i](env::sim::Process& p) {
        Open(i, p);
      });
    }
    world_.RunFor(milliseconds(50));
    for (const size_t group : {kBusy, kQuiet}) {
      process(0).Post([this, group] { replica(0, group).Campaign(); });
    }
    world_.RunFor(milliseconds(1600));  // the quiet leader's first entry counts as a write
    EXPECT_EQ(replica(1, kBusy).leader(), NodeId(1));
  }
  ~FairTurnsTest() override {
    for (const auto& host : world_.hosts()) host->Kill(env::sim::CrashKind::kProcess);
  }
  void Open(size_t i, env::sim::Process& process) {
    Member& member = members_[i];
    process.OnDeath([&member] {
      for (std::optional<Copy>& copy : member.copies) copy.reset();
      member.wal.reset();
    });
    member.wal =
        wal::Wal::Open(process.env(), {.directory = "/wal", .segment_bytes = 4 << 20}).value();
    Options options;
    options.self = NodeId(i + 1);
    options.conf.voters = {NodeId(1), NodeId(2), NodeId(3)};
    options.neighbours = &member.neighbours.emplace(process.Now());
    for (const size_t group : {kBusy, kQuiet}) {
      Copy& copy = member.copies[group].emplace(*this, i, group);
      options.group = GroupId(group + 1);
      copy.replica = Replica::Create(process.env(), options, *member.wal, copy, copy).value();
    }
  }
  env::sim::Process& process(size_t member) { return *world_.hosts()[member]->process(); }
  Replica& replica(size_t member, size_t group) { return *members_[member].copies[group]->replica; }
  void PostAt(Time at, size_t member, env::Task task) {
    world_.At(at, [this, member, task = std::move(task)]() mutable {
      process(member).Post(std::move(task));
    });
  }

  // Each client of the busy group makes its next call when it has an answer.
  void AddClients(size_t member, int count, bool reads = false) {
    process(member).Post([=, this] {
      for (int i = 0; i < count; ++i) reads ? Read(member) : Write(member);
    });
  }
  void Write(size_t member) {
    replica(member, kBusy).Propose("x", Time::Never(), [=, this](const Result<std::string>& reply) {
      ASSERT_TRUE(reply.ok());
      ++answers_[member];
      Write(member);
    });
  }
  void Read(size_t member) {
    replica(member, kBusy).ReadIndex(Time::Never(), [=, this](const Status& status) {
      ASSERT_TRUE(status.ok());
      process(member).Spend(cost_);
      ++answers_[member];
      Read(member);
    });
  }
  // From now on, the quiet group gets a write this often.
  void WriteQuietly(Duration every) {
    PostAt(world_.now(), 0, [this, sent = world_.now()] {
      replica(0, kQuiet).Propose("x", Time::Never(), [this, sent](const Result<std::string>&) {
        process(0).AtTurnEnd([this, sent] { waits_.push_back(process(0).Moment() - sent); });
      });
    });
    world_.After(every, [this, every] { WriteQuietly(every); });
  }
  // Lets the load settle, and measures it for as long. Returns the busy group's answers a second.
  double Measure(Duration length = milliseconds(50)) {
    world_.RunFor(length);
    answers_ = {};
    waits_.clear();
    world_.RunFor(length);
    std::ranges::sort(waits_);
    return (answers_[0] + answers_[1] + answers_[2]) /
           std::chrono::duration<double>(length).count();
  }
  uint64_t Uncommitted() {
    const raft::NodeStatus status = replica(0, kBusy).status();
    return status.last_index - status.commit_index;
  }

  Duration cost_ = microseconds(20);  // of an entry or a read, so 50,000 a second fill a loop
  Duration distance_ = microseconds(50);
  std::array<Member, kMembers> members_;
  std::array<int, kMembers> answers_ = {};
  std::vector<Duration> waits_;  // of the quiet group's writes
  env::sim::World world_{1};
};

TEST_F(FairTurnsTest, ABusyWriterKeepsTheLoopFullAndAQuietOneStaysQuick) {
  AddClients(0, 500);
  EXPECT_GT(Measure(), 40'000);
  WriteQuietly(milliseconds(5));
  EXPECT_GT(Measure(), 37'000);
  ASSERT_GE(waits_.size(), 9u);
  EXPECT_LT(waits_[waits_.size() / 2].count(), Duration(milliseconds(2)).count());
}

TEST_F(FairTurnsTest, SoDoesABusyReader) {
  AddClients(0, 500, /*reads=*/true);
  EXPECT_GT(Measure(), 40'000);
  WriteQuietly(milliseconds(5));
  EXPECT_GT(Measure(), 37'000);
  ASSERT_GE(waits_.size(), 9u);
  EXPECT_LT(waits_[waits_.size() / 2].count(), Duration(milliseconds(1)).count());
}

TEST_F(FairTurnsTest, ApplyingLeavesTimeForTheSameGroupsReads) {
  AddClients(0, 500);
  int reads = 0;
  std::function<void()> read = [&] {
    replica(0, kBusy).ReadIndex(Time::Never(), [&](const Status& status) {
      if (!status.ok()) return;
      ++reads;
      read();
    });
  };
  for (int i = 0; i < 500; ++i) process(0).Post(read);
  std::function<void()> ask = [&] {
    process(0).Post([&] { replica(0, kQuiet).ReadIndex(Time::Never(), [](const Status&) {}); });
    world_.After(milliseconds(20), ask);
  };
  ask();
  Measure(milliseconds(100));
  EXPECT_GT(reads, 3000);
}

TEST_F(FairTurnsTest, AQuietGroupWithWorkInEveryTurnStarvesNobody) {
  AddClients(0, 500);
  std::function<void()> ask = [&] {
    process(0).Spend(microseconds(100));
    replica(0, kQuiet).ReadIndex(Time::Never(), [](const Status&) {});
    process(0).Post(ask);
  };
  process(0).Post(ask);
  EXPECT_GT(Measure(), 15'000);
}

TEST_F(FairTurnsTest, TheClientsOfAllMembersShareAFullWindow) {
  for (size_t i = 0; i < kMembers; ++i) AddClients(i, 200);
  cost_ = microseconds(2);
  WriteQuietly(milliseconds(5));
  const double rate = Measure(milliseconds(20));
  for (const int answers : answers_) EXPECT_GT(answers, rate * 0.02 / 5);
  uint64_t most = 0;
  world_.RunUntil(world_.now() + milliseconds(10), [&] {
    most = std::max(most, Uncommitted());
    return false;
  });
  EXPECT_EQ(most, 96u);
}

TEST_F(FairTurnsTest, AFullWindowDoesNotBlockAChangeOfTheLeader) {
  AddClients(0, 500);
  WriteQuietly(milliseconds(5));
  world_.RunFor(milliseconds(20));
  for (const size_t from : {0, 1}) {
    const NodeId to(2 - from);
    process(from).Post([=, this] { replica(from, kBusy).TransferLeadership(to, [](auto&) {}); });
    EXPECT_GT(Measure(milliseconds(25)), 30'000);
    EXPECT_EQ(replica(2, kBusy).leader(), to);
  }
}

TEST_F(FairTurnsTest, TheWindowIsNoLimitForMembersThatAreFarApart) {
  distance_ = milliseconds(10);
  AddClients(0, 400);
  const double alone = Measure(milliseconds(100));
  WriteQuietly(milliseconds(20));
  EXPECT_GT(Measure(milliseconds(250)), 0.8 * alone);
}

}  // namespace
}  // namespace cairn::replica::fair_turns_test
