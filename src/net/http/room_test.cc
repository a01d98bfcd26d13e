#include "src/net/http/room.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <deque>
#include <memory>
#include <vector>

#include "src/env/sim/process.h"
#include "src/env/sim/world.h"

namespace cairn::http::testing::room_test {
namespace {

using ::testing::Contains;
using ::testing::ElementsAre;
using ::testing::IsEmpty;

constexpr size_t kLimit = 24 << 20, kLarge = 1 << 20;
constexpr Room::Flow kUnary{.window = 65535};
constexpr Room::Flow kStream{.window = 65535, .streaming = true};

struct Reader final : Room::Client {
  using Client::Client;
  size_t HeldBytes() const override { return held; }
  void Wake(uint64_t call) override { woken.push_back(call); }
  void EndStalledLater(uint64_t call, env::Duration) override { ended.push_back(call); }
  bool Send(uint64_t call, const Room::Flow& flow, size_t bytes) {
    if (AskToSend(call, flow, bytes) != Room::Verdict::kGo) return false;
    held += bytes;
    return true;
  }

  size_t held = 0;
  std::vector<uint64_t> woken, ended;
};

class RoomTest : public ::testing::Test {
 protected:
  RoomTest() {
    host_.Start([this](env::sim::Process& process) {
      const auto usage = [this] {
        Room::Usage all{.limit = kLimit, .client_limit = kLimit / 2};
        for (const Reader& reader : readers_) all.unsent += reader.held;
        return all;
      };
      room_ = std::make_unique<Room>(process.env().executor, pool_.Add("test", kLimit), usage,
                                     [this](env::Duration) { ++sweeps_; });
      for (int i = 0; i < 30; ++i) readers_.emplace_back(room_.get());
      process.OnDeath([this] {
        readers_.clear();
        room_.reset();
      });
    });
    world_.RunFor(env::milliseconds(10));
  }
  void Do(env::Task step) {
    host_.process()->Post(std::move(step));
    world_.RunFor(env::milliseconds(100));
  }

  MemoryPool pool_{0};
  std::unique_ptr<Room> room_;
  std::deque<Reader> readers_;
  int sweeps_ = 0;
  env::sim::World world_{1};
  env::sim::Host& host_ = world_.AddHost("h");
};

TEST_F(RoomTest, PausedStreamsHoldASmallShareAndLeaveRoomOnTheirConnection) {
  Reader& paused = readers_[0];
  Do([&] {
    for (uint64_t call = 1; call <= 100; ++call) paused.Send(call, kStream, 100'000);
    EXPECT_LE(paused.held, kLimit / 9);
    EXPECT_TRUE(paused.Send(101, kUnary, kLarge));
    EXPECT_TRUE(paused.Send(102, kStream, 5000));
    EXPECT_TRUE(readers_[1].Send(1, kStream, kLarge));
  });
  world_.RunFor(env::seconds(9));
  EXPECT_THAT(paused.ended, IsEmpty());
  world_.RunFor(env::seconds(2));
  EXPECT_FALSE(paused.ended.empty());
  EXPECT_EQ(sweeps_, 0) << "other clients are not to blame";
}

TEST_F(RoomTest, StalledCallsAreEndedOnlyWhenAQueueStandsStill) {
  Do([&] {
    for (size_t i = 0; i < 12; ++i) EXPECT_TRUE(readers_[i].Send(1, kStream, kLarge));
    EXPECT_TRUE(readers_[12].Send(1, kUnary, kLarge));
  });
  world_.RunFor(env::seconds(100));
  Do([&] { EXPECT_FALSE(readers_[13].Send(1, kStream, kLarge)); });
  world_.RunFor(env::seconds(9));
  EXPECT_EQ(sweeps_, 0);
  world_.RunFor(env::seconds(2));
  EXPECT_GT(sweeps_, 0);
  EXPECT_EQ(pool_.stats()[0].waits, 1u);
}

TEST_F(RoomTest, ClientsTakeTurnsAndAWokenCallFindsItsRoom) {
  Reader &full = readers_[0], &busy = readers_[1], &other = readers_[2];
  full.held = kLimit;
  Do([&] {
    for (uint64_t call = 1; call <= 5; ++call) EXPECT_FALSE(busy.Send(call, kUnary, kLarge));
    EXPECT_FALSE(other.Send(1, kUnary, kLarge));
    busy.Forget(1);
  });
  Do([&] { full.held = kLimit / 4 * 3 - 2 * kLarge; });
  EXPECT_THAT(busy.woken, ElementsAre(2));
  EXPECT_THAT(other.woken, ElementsAre(1));
  Do([&] {
    EXPECT_FALSE(readers_[3].Send(1, kUnary, kLarge));
    EXPECT_TRUE(busy.Send(2, kUnary, kLarge));
  });
  world_.RunFor(env::seconds(2));
  EXPECT_THAT(readers_[3].woken, ElementsAre(1)) << "a promise that nobody uses expires";
}

TEST_F(RoomTest, SmallAnswersPassBeyondTheLimit) {
  readers_[0].held = kLimit + 1;
  Do([&] {
    EXPECT_FALSE(readers_[1].Refuses(kLarge)) << "another member may have granted it";
    readers_[0].held += kLimit / 2;
    EXPECT_TRUE(readers_[0].Send(1, kStream, 50));
    EXPECT_TRUE(readers_[1].Send(1, kUnary, 10'000));
    EXPECT_FALSE(readers_[1].Refuses(10'000));
    EXPECT_TRUE(readers_[1].Refuses(kLarge));
  });
  EXPECT_EQ(pool_.stats()[0].refusals, 1u);
  EXPECT_EQ(sweeps_, 1);
}

TEST_F(RoomTest, ReservationsThatAllGrowDoNotDeadlock) {
  Do([&] {
    for (size_t i = 0; i < 7; ++i) EXPECT_TRUE(readers_[i].AskToReserve(1, kLarge));
    EXPECT_FALSE(readers_[7].AskToReserve(1, kLarge));
    for (size_t i = 0; i < 7; ++i) EXPECT_EQ(readers_[i].AskToReserve(1, kLimit), i == 0);
  });
  for (size_t i = 1; i < 7; ++i) {
    EXPECT_THAT(readers_[i].woken, IsEmpty());
    Do([&] { readers_[i - 1].Forget(1); });
    EXPECT_THAT(readers_[i].woken, ElementsAre(1));
  }
  EXPECT_THAT(readers_[7].woken, ElementsAre(1));
}

TEST_F(RoomTest, AClientsStalledReservationsGiveWayToItsOtherCalls) {
  Do([&] {
    EXPECT_TRUE(readers_[1].AskToReserve(1, kLarge));
    EXPECT_TRUE(readers_[0].AskToReserve(1, 2 * kLarge));
    EXPECT_FALSE(readers_[0].AskToReserve(2, kLarge));
  });
  world_.RunFor(env::seconds(9));
  EXPECT_THAT(readers_[0].ended, IsEmpty());
  world_.RunFor(env::seconds(2));
  EXPECT_THAT(readers_[0].ended, Contains(1u));
  EXPECT_THAT(readers_[1].ended, IsEmpty());
}

TEST_F(RoomTest, AStalledCallDoesNotKeepTheRightToOverdraw) {
  Do([&] {
    EXPECT_TRUE(readers_[0].AskToReserve(1, kLarge));
    EXPECT_TRUE(readers_[0].AskToReserve(1, kLimit));
    for (const uint64_t call : {1u, 2u}) EXPECT_TRUE(readers_[1].AskToReserve(call, kLarge));
    for (const uint64_t call : {1u, 2u}) EXPECT_FALSE(readers_[1].AskToReserve(call, 2 * kLarge));
  });
  world_.RunFor(env::seconds(11));
  EXPECT_THAT(readers_[0].ended, Contains(1u));
}

TEST_F(RoomTest, AMemberThatHasStoodStillLetsItsClientsReadFirst) {
  readers_[0].held = kLimit;
  Do([&] { EXPECT_FALSE(readers_[1].Send(1, kUnary, kLarge)); });
  host_.process()->Pause();
  world_.RunFor(env::seconds(20));
  host_.process()->Resume();
  world_.RunFor(env::seconds(1));
  EXPECT_EQ(sweeps_, 0);
  world_.RunFor(env::seconds(2));
  EXPECT_GT(sweeps_, 0);
}

}  // namespace
}  // namespace cairn::http::testing::room_test
