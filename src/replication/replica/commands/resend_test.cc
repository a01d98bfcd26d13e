// Repeated forwarding of commands: which ones, when, and how much at once.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <map>
#include <string>
#include <utility>
#include <vector>

#include "src/replication/replica/command_tag.h"
#include "src/replication/replica/commands/forward.h"
#include "src/replication/replica/frames_harness.h"
#include "src/replication/replica/machine_harness.h"
#include "src/replication/replica/replica.h"
#include "src/replication/wal/testing/wal_fixture.h"

namespace cairn::replica::resend_test {
namespace {

// Node 1 of three; the test plays the others.
class ResendTest : public ::testing::Test,
                   public wal::testing::LogFixture,
                   public transport::Sender {
 protected:
  ResendTest() {
    Open();
    Options how;
    how.self = NodeId(1);
    how.conf.voters = {NodeId(1), NodeId(2), NodeId(3)};
    auto made = Replica::Create({loop, *disk, network}, how, *wal, *this, machine);
    EXPECT_TRUE(made.ok()) << made.status();
    replica = std::move(*made);
    loop.Settle();
  }
  bool Send(NodeId, transport::Channel, transport::Frame frame) override {
    if (frame.kind != static_cast<uint8_t>(FrameKind::kForward)) return true;
    if (!connected) return false;
    const SharedBytes payload = PayloadOf(frame);
    const auto forward = DecodeForward(payload);
    EXPECT_TRUE(forward.ok());
    largest = std::max(largest, payload.size());
    forwarded_bytes += payload.size();
    for (const SharedBytes& command : forward->commands) {
      ++copies[ReadTag(command.view())->sequence];
      log.push_back(command);
    }
    return true;
  }
  void Flush() override {}
  void Deliver(NodeId from, Term term, raft::MessageBody body) {
    replica::Deliver({from, NodeId(1), term, std::move(body)}, *replica);
    loop.Settle();
  }
  void Propose(size_t bytes) {
    replica->Propose(std::string(bytes, 'x'), loop.Now() + env::seconds(60),
                     [this](const Result<std::string>& reply) { answered += reply.ok(); });
  }

  SimpleMachine machine;
  bool connected = true;
  std::map<uint64_t, int> copies;  // of the commands sent, by number
  std::vector<SharedBytes> log;    // the commands sent, in order
  size_t largest = 0, forwarded_bytes = 0;
  int answered = 0;
  std::unique_ptr<Replica> replica;  // must be destroyed before the log
};

// Old numbers that wait after newer ones share a frame with them. Only that frame is sent again,
// not everything between its lowest and highest number.
TEST_F(ResendTest, OnlyTheAffectedFrameIsSentAgain) {
  constexpr size_t kBytes = 10'000;
  constexpr int kCount = 1500;
  Deliver(NodeId(2), Term(1), raft::Heartbeat{});
  for (int i = 0; i < 3; ++i) Propose(kBytes);
  loop.Settle();
  ASSERT_EQ(copies.size(), 3u);
  connected = false;  // the next leader cannot be reached yet
  Deliver(NodeId(3), Term(2), raft::Heartbeat{});
  for (int i = 3; i < kCount; ++i) Propose(kBytes);
  loop.Settle();
  // An entry of the next leader's term shows that the first three commands are in no log. They must
  // be sent again.
  raft::AppendEntries no_op;
  no_op.entries = {{Term(2), LogIndex(1), raft::EntryType::kNoOp, SharedBytes()}};
  no_op.commit = LogIndex(1);
  Deliver(NodeId(3), Term(2), no_op);
  copies.clear();
  log.clear();
  connected = true;
  loop.Pass(env::milliseconds(11));
  ASSERT_EQ(copies.size(), static_cast<size_t>(kCount));
  const std::vector<SharedBytes> in_order = log;
  // The connection breaks and returns.
  copies.clear();
  replica->OnPeerDisconnected(NodeId(3), Status(StatusCode::kUnavailable, "reset"));
  replica->OnPeerConnected(NodeId(3));
  forwarded_bytes = largest = 0;
  loop.Pass(env::milliseconds(11));
  EXPECT_LT(largest, (1u << 20) + 2 * kBytes);
  EXPECT_LT(forwarded_bytes, (4u << 20) + (1u << 20) + 2 * kBytes) << "of one tick";
  loop.Pass(env::milliseconds(60));
  EXPECT_EQ(copies.size(), static_cast<size_t>(kCount));
  for (const auto& [number, n] : copies) EXPECT_EQ(n, 1) << number;
  EXPECT_LT(largest, (1u << 20) + 2 * kBytes);
  // The longest-waiting commands go first.
  for (size_t i = 0; i < in_order.size(); ++i) {
    ASSERT_EQ(ReadTag(in_order[i].view())->sequence, i + 1);
  }
  // All commands arrive.
  std::vector<raft::Entry> entries;
  entries.reserve(in_order.size());
  for (size_t i = 0; i < in_order.size(); ++i) {
    entries.push_back({Term(2), LogIndex(i + 2), raft::EntryType::kNormal, in_order[i]});
  }
  raft::AppendEntries append;
  append.prev = {Term(2), LogIndex(1)};
  append.entries = raft::Entries(std::move(entries));
  append.commit = LogIndex(kCount + 1);
  Deliver(NodeId(3), Term(2), std::move(append));
  loop.Pass(env::milliseconds(200));
  EXPECT_EQ(answered, kCount);
}

// If ticks arrive in pairs, the loop only sees every second count of ticks.
TEST_F(ResendTest, WhatIsLateIsSentAgainByALoopThatIsLateItself) {
  Deliver(NodeId(2), Term(1), raft::Heartbeat{});
  loop.Pass(env::milliseconds(10));  // start at an odd count
  Propose(10);
  loop.Settle();
  ASSERT_EQ(copies[1], 1);
  for (int i = 0; i < 100; ++i) {
    loop.Skip(env::milliseconds(20));
    Deliver(NodeId(2), Term(1), raft::Heartbeat{});
  }
  EXPECT_GT(copies[1], 1);
}

TEST_F(ResendTest, ALeaderThatIsElectedAgainCountsAsNew) {
  Deliver(NodeId(2), Term(1), raft::Heartbeat{});
  int changes = 0;
  replica->SetObserver([&changes] { ++changes; });
  Deliver(NodeId(2), Term(2), raft::Heartbeat{});
  Deliver(NodeId(2), Term(2), raft::Heartbeat{});
  replica->SetObserver(nullptr);
  EXPECT_EQ(changes, 1);
  EXPECT_EQ(replica->stats().leader_changes, 2u);
}

}  // namespace
}  // namespace cairn::replica::resend_test
