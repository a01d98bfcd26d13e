// How a lane reaches the transport and the log.
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "src/cluster/member/lanes/lane_log.h"
#include "src/cluster/member/lanes/lane_sender.h"
#include "src/env/sim/loops.h"

namespace cairn::member::lane_io_test {
namespace {

constexpr NodeId kPeer(2);
constexpr GroupId kGroup(2);

class LaneIoTest : public ::testing::Test, public transport::Sender {
 protected:
  LaneIoTest() {
    lane_->Start();
    sender_.SetConnected(kPeer, true);
  }
  void OnLane(env::Task task) {
    lane_->env().executor.Post(std::move(task));
    world_.RunFor(env::milliseconds(100));
  }
  bool Say(const std::string& text) {
    return sender_.Send(kPeer, transport::Channel::kBulk, {1, text, {}});
  }
  bool Send(NodeId, transport::Channel, transport::Frame frame) override {
    if (has_room_) sent_ += frame.head;
    return has_room_;
  }
  void Flush() override {}
  void Append(uint64_t index) {
    const raft::Entry entry{Term(1), LogIndex(index), raft::EntryType::kNormal,
                            SharedBytes::Copy("x")};
    log_->Append({kGroup, raft::HardState{Term(1), kPeer, LogIndex()}, {entry}, true},
                 [this, index](const Status& status) {
                   EXPECT_EQ(status, OkStatus());
                   EXPECT_EQ(env::CurrentLane(), 1);
                   durable_.push_back(index);
                 });
  }

  env::sim::World world_{1};
  env::sim::Process& main_ =
      world_.AddHost("m").Start([](env::sim::Process& p) { p.OnDeath([] {}); });
  const std::unique_ptr<env::SideLoop> lane_ = env::sim::SimLoops(main_).NewLane(1);
  IoQueue queue_{main_.io()};
  LaneSender sender_{*this, queue_};
  const std::unique_ptr<wal::Wal> wal_ =
      wal::Wal::Open(main_.env(), {.directory = "/wal", .segment_bytes = 64 << 10}).value();
  const std::unique_ptr<wal::Wal> log_ = NewLaneLog(*wal_, kGroup, queue_, lane_->env().executor);
  bool has_room_ = true;
  std::string sent_;
  std::vector<uint64_t> durable_;
};

TEST_F(LaneIoTest, TheMainLoopDoesNotOvertakeALanesFrames) {
  OnLane([this] {
    main_.Post([this] { Say("b"); });
    Say("a");
  });
  EXPECT_EQ(sent_, "ab");
}

TEST_F(LaneIoTest, AcceptedFramesWaitForRoomAndLaterOnesAreRefused) {
  has_room_ = false;
  OnLane([this] { EXPECT_TRUE(Say("a") && Say("b")); });
  OnLane([this] { EXPECT_FALSE(Say("c")); });
  has_room_ = true;
  EXPECT_FALSE(Say("d"));
  world_.RunFor(env::milliseconds(100));
  OnLane([this] { EXPECT_TRUE(Say("e")); });
  EXPECT_EQ(sent_, "abe");
}

TEST_F(LaneIoTest, WaitingFramesEndWithTheirConnection) {
  has_room_ = false;
  OnLane([this] { Say("a"); });
  sender_.SetConnected(kPeer, false);
  has_room_ = true;
  OnLane([this] { EXPECT_FALSE(Say("b")); });
  sender_.SetConnected(kPeer, true);
  OnLane([this] { Say("c"); });
  EXPECT_EQ(sent_, "c");
}

TEST_F(LaneIoTest, WritesAndFiguresStopNoOtherLoop) {
  OnLane([this] {
    Append(1);
    Append(2);
    EXPECT_FALSE(env::RunsAlone());
  });
  EXPECT_EQ(durable_, (std::vector<uint64_t>{1, 2}));
  OnLane([this] { EXPECT_TRUE(log_->Lost(kGroup).empty()); });
  OnLane([this] {
    EXPECT_GT(log_->RetainedBytes(kGroup), 0u);
    log_->Cut(kGroup, {Term(1), LogIndex(1)});
    EXPECT_FALSE(env::RunsAlone());
  });
  EXPECT_EQ(wal_->Recovered(kGroup).log.base.index, LogIndex(1));
}

TEST_F(LaneIoTest, AReadFindsAWriteThatIsStillQueued) {
  size_t read = 0;
  OnLane([&] {
    Append(1);
    read = log_->Read(kGroup, LogIndex(1), LogIndex(1), 100).value().size();
    EXPECT_FALSE(env::RunsAlone());
  });
  EXPECT_EQ(read, 1u);
}

}  // namespace
}  // namespace cairn::member::lane_io_test
