#include "sim/lossy_link.h"

#include <gtest/gtest.h>

#include "src/replication/replica/commands/forward.h"

namespace cairn::sim::lossy_link_test {
namespace {

// Accepts or refuses frames, and counts them.
class Counter final : public transport::Sender {
 public:
  bool Send(NodeId, transport::Channel, transport::Frame) override {
    arrived += open ? 1 : 0;
    return open;
  }
  void Flush() override {}
  bool open = true;
  int arrived = 0;
};

class LossyLinkTest : public ::testing::Test {
 protected:
  bool Send() {
    transport::Frame frame;
    frame.kind = static_cast<uint8_t>(replica::FrameKind::kForward);
    return link_.Send(NodeId(2), transport::Channel::kBulk, std::move(frame));
  }

  LinkFaults faults_;
  Counter counter_;
  env::sim::World world_{1};
  env::sim::Process& process_ = world_.AddHost("m").Start([](env::sim::Process&) {});
  LossyLink link_{process_, counter_, faults_, [](GroupId, const raft::Message&) {}};
};

TEST_F(LossyLinkTest, DoublesWhatIsTaken) {
  faults_.duplicate = 1;
  EXPECT_TRUE(Send());
  world_.RunFor(env::seconds(1));
  EXPECT_EQ(counter_.arrived, 2);
}

// A replica assumes that a frame refused by the transport was never sent.
TEST_F(LossyLinkTest, NothingArrivesOfWhatWasRefused) {
  faults_.duplicate = 1;
  counter_.open = false;
  EXPECT_FALSE(Send());
  counter_.open = true;
  world_.RunFor(env::seconds(1));
  EXPECT_EQ(counter_.arrived, 0);
}

TEST_F(LossyLinkTest, LosesAndDelaysInSilence) {
  faults_.delay = 1;
  EXPECT_TRUE(Send());
  EXPECT_EQ(counter_.arrived, 0);
  world_.RunFor(env::seconds(1));
  EXPECT_EQ(counter_.arrived, 1);
  faults_.lose = 1;
  EXPECT_TRUE(Send());
  world_.RunFor(env::seconds(1));
  EXPECT_EQ(counter_.arrived, 1);
}

}  // namespace
}  // namespace cairn::sim::lossy_link_test
