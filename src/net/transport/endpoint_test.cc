#include "src/net/transport/endpoint.h"

#include <gtest/gtest.h>

#include <optional>
#include <string>
#include <vector>

#include "src/env/sim/process.h"
#include "src/env/sim/world.h"

namespace cairn::transport::endpoint_test {
namespace {

using Counter = Endpoint<std::string, uint64_t>;
constexpr Method<std::string, uint64_t> kCount{200, 201, Channel::kBulk};
constexpr NodeId kAsker(1), kAsked(2);

class EndpointTest : public ::testing::Test, public Sender {
 protected:
  bool Send(NodeId, Channel, Frame frame) override {
    if (connected_) sent_.push_back(std::move(frame));
    return connected_;
  }
  void Flush() override {}

  void Ask(const std::string& text) {
    caller_->Call(kAsked, text, executor_.Now() + env::seconds(5),
                  [this](Result<uint64_t> answer) { answers_.push_back(std::move(answer)); });
  }
  void Deliver(Counter& to, NodeId from, size_t number) {
    const Frame frame = sent_.at(number);
    to.OnFrame(from, frame.kind, frame.head);
  }

  env::sim::World world_{1};
  env::Executor& executor_ =
      world_.AddHost("m").Start([](env::sim::Process& p) { p.OnDeath([] {}); });
  bool connected_ = true;
  std::vector<Frame> sent_;
  std::vector<Result<uint64_t>> answers_;
  std::optional<Counter> caller_{std::in_place, executor_, *this, kCount};
  Counter callee_{executor_, *this, kCount,
                  [](const std::string& text, const Counter::Reply& reply) { reply(text.size()); }};
};

TEST_F(EndpointTest, EachCallGetsItsOwnAnswerOnceAndOnlyFromTheMemberThatItAsked) {
  Ask("a");
  Ask("abc");
  Deliver(callee_, kAsker, 1);
  Deliver(callee_, kAsker, 0);
  Deliver(*caller_, NodeId(3), 2);
  EXPECT_TRUE(answers_.empty());
  for (const size_t number : {2u, 2u, 3u}) Deliver(*caller_, kAsked, number);
  world_.RunFor(env::seconds(10));
  ASSERT_EQ(answers_.size(), 2u);
  EXPECT_EQ(*answers_[0], 3u);
  EXPECT_EQ(*answers_[1], 1u);
}

TEST_F(EndpointTest, AFrameIsATagOfEightBytesAndTheMessage) {
  callee_.OnFrame(kAsker, kCount.request_kind, "12345678\2ab");
  callee_.OnFrame(kAsker, kCount.request_kind, "12345678\3ab");
  callee_.OnFrame(kAsker, kCount.request_kind, "1234");
  caller_->Tell(kAsked, "");
  ASSERT_EQ(sent_.size(), 2u);
  EXPECT_EQ(sent_[0].kind, kCount.answer_kind);
  EXPECT_EQ(sent_[0].head, "12345678\2");
  EXPECT_EQ(sent_[1].head, std::string(9, '\0'));
}

TEST_F(EndpointTest, AnErrorSaysWhetherTheHandlerMayHaveRun) {
  Ask("lost");
  connected_ = false;
  Ask("not sent");
  EXPECT_TRUE(answers_.empty());
  world_.RunFor(env::seconds(1));
  ASSERT_EQ(answers_.size(), 1u);
  EXPECT_FALSE(answers_[0].ok() || answers_[0].status().outcome_unknown());
  world_.RunFor(env::seconds(5));
  ASSERT_EQ(answers_.size(), 2u);
  EXPECT_TRUE(answers_[1].status().outcome_unknown());
}

TEST_F(EndpointTest, AMalformedAnswerEndsItsCall) {
  Ask("a");
  caller_->OnFrame(kAsked, kCount.answer_kind, sent_[0].head.substr(0, 8));
  EXPECT_EQ(answers_.at(0).status().code(), StatusCode::kInternal);
}

TEST_F(EndpointTest, NoCallbackOutlivesIt) {
  Ask("a");
  caller_.reset();
  world_.RunFor(env::seconds(10));
  EXPECT_TRUE(answers_.empty());
}

}  // namespace
}  // namespace cairn::transport::endpoint_test
