// Tests answers that are made in pieces, and the lifetime of their makers.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "src/net/http/test_server.h"

namespace cairn::http::testing::pieces_test {
namespace {

using ::testing::ElementsAre;
using ::testing::EndsWith;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

struct Maker final : AnswerMaker {
  explicit Maker(std::vector<std::string>* to) : events(to) {}
  ~Maker() override { events->emplace_back("destroyed"); }
  void OnDrained() override { events->emplace_back("drained"); }
  std::vector<std::string>* events;
};

class PiecesTest : public ServerTest {
 protected:
  PiecesTest() { options_.half_closed_timeout = env::milliseconds(20); }

  // Starts a call of /t.T/Later on stream 1, with a maker attached.
  std::unique_ptr<RawClient> Start(const Fields& more = {}) {
    auto raw = Raw();
    raw->Send(Hello() + Headers(1, GrpcFields("/t.T/Later", more)) +
              Frame(kData, kEndStream, 1, Message("x")));
    EXPECT_TRUE(Until([&] { return !held_.empty(); }));
    held_[0].Attach(std::make_unique<Maker>(&events_));
    return raw;
  }
  std::unique_ptr<RawClient> StartHttp1() {
    auto raw = Raw();
    raw->parse = false;
    raw->Send("GET /later HTTP/1.1\r\nHost: x\r\n\r\n");
    EXPECT_TRUE(Until([&] { return !held_http_.empty(); }));
    held_http_[0].Attach(std::make_unique<Maker>(&events_));
    return raw;
  }
};

TEST_F(PiecesTest, UnaryAnswerInPiecesWaitsForFlowControl) {
  auto raw = Start();
  held_[0].Begin(100'000);
  EXPECT_EQ(held_[0].Send(std::string(60'000, 'a')), 60'005u);
  ASSERT_TRUE(Until([&] { return raw->frames.Data(1).size() == 60'005; }));
  ASSERT_TRUE(Until([&] { return events_.size() == 1; }));
  EXPECT_THAT(events_, ElementsAre("drained"));
  // The client's window is 65,535 bytes.
  held_[0].Send(std::string(10'000, 'b'));
  ASSERT_TRUE(Until([&] { return raw->frames.Data(1).size() == 65'535; }));
  ASSERT_TRUE(Until([&] { return held_[0].unsent_bytes() == 70'005 - 65'535; }));
  raw->Send(Frame(kWindowUpdate, 0, 0, U32(100'000)) + Frame(kWindowUpdate, 0, 1, U32(100'000)));
  ASSERT_TRUE(Until([&] { return events_.size() == 2; }));
  EXPECT_FALSE(held_[0].cancelled());
  EXPECT_EQ(raw->frames.End(1), nullptr);
  held_[0].Send(std::string(30'000, 'c'));
  EXPECT_TRUE(held_[0].cancelled());
  held_[0].Fail(Status(StatusCode::kInternal, "too late"));
  ASSERT_TRUE(Until([&] { return raw->frames.End(1) != nullptr; }));
  EXPECT_EQ(raw->frames.End(1)->headers.status, StatusCode::kOk);
  EXPECT_EQ(raw->frames.Data(1), Message(std::string(60'000, 'a') + std::string(10'000, 'b') +
                                         std::string(30'000, 'c')));
  ASSERT_TRUE(Until([&] { return events_.size() == 3; }));
  EXPECT_THAT(events_, ElementsAre("drained", "drained", "destroyed"));
  EXPECT_EQ(Handled("/t.T/Later", StatusCode::kOk), 1u);
  raw.reset();
  ExpectHealthy();
}

TEST_F(PiecesTest, AnEmptyAnswerEndsWithBegin) {
  auto raw = Start();
  held_[0].Begin(0);
  ASSERT_TRUE(Until([&] { return raw->frames.End(1) != nullptr; }));
  EXPECT_EQ(raw->frames.Data(1), Message(""));
  EXPECT_EQ(raw->frames.End(1)->headers.status, StatusCode::kOk);
  ASSERT_TRUE(Until([&] { return !events_.empty(); }));
  EXPECT_THAT(events_, ElementsAre("destroyed"));
}

// Trailers after half a message would reach Go's clients as "unexpected EOF".
TEST_F(PiecesTest, AnAnswerBrokenOffIsResetAndOnlyAReadMayBeRepeated) {
  for (const bool wrote : {false, true}) {
    held_.clear();
    events_.clear();
    auto raw = Start();
    held_[0].Begin(100'000, wrote);
    held_[0].Send("some");
    ASSERT_TRUE(Until([&] { return raw->frames.Data(1).size() == 9; }));
    held_[0].Fail(Status(StatusCode::kUnavailable, "the store has moved"));
    ASSERT_TRUE(Until([&] { return raw->frames.Find(kRst, 1) != nullptr; }));
    EXPECT_EQ(raw->frames.Find(kRst, 1)->payload, U32(wrote ? 2 : 7));  // INTERNAL, REFUSED
    EXPECT_EQ(raw->frames.End(1), nullptr);
    ASSERT_TRUE(Until([&] { return !events_.empty() && events_.back() == "destroyed"; }));
  }
  ExpectHealthy();
}

TEST_F(PiecesTest, ResetDeadlineAndBrokenConnectionDestroyTheMaker) {
  for (const bool begun : {false, true}) {
    const auto begin = [&] {
      if (begun) held_[0].Begin(100'000);
      if (begun) held_[0].Send(std::string(90'000, 'z'));
    };
    const auto expect_gone = [&] {
      ASSERT_TRUE(Until([&] { return !events_.empty() && events_.back() == "destroyed"; }));
      EXPECT_TRUE(held_[0].cancelled());
      EXPECT_EQ(held_[0].Send("nobody"), 0u);
      held_.clear();
      events_.clear();
    };
    auto raw = Start();
    begin();
    raw->Send(Frame(kRst, 0, 1, U32(8)));
    expect_gone();
    raw = Start({{"grpc-timeout", "30m"}});
    begin();
    expect_gone();
    raw = Start();
    begin();
    raw.reset();
    expect_gone();
  }
  ExpectHealthy();
}

TEST_F(PiecesTest, AttachedToACallThatIsOverItGoesAtOnce) {
  auto raw = Start();
  held_[0].Reply("done");
  ASSERT_TRUE(Until([&] { return !events_.empty(); }));
  held_[0].Attach(std::make_unique<Maker>(&events_));
  EXPECT_THAT(events_, ElementsAre("destroyed", "destroyed"));
}

TEST_F(PiecesTest, Http1StreamedAnswerIsBoundedByItsReader) {
  auto raw = StartHttp1();
  held_http_[0].Begin(200, "application/json");
  raw->SetReading(false);
  size_t sent = 0;
  // After everything is sent, more follows, until the kernel's buffers are full.
  std::string piece(100'000, 'p');
  held_http_[0].Send("first");
  size_t told = 0;
  const auto pump = [&] {
    if (events_.size() == told) return false;
    told = events_.size();
    held_http_[0].Send(piece);
    sent += piece.size();
    return true;
  };
  while (Until([&] { return pump() || server_->stats().budget_used > 0; }) &&
         server_->stats().budget_used == 0) {
  }
  EXPECT_LE(server_->stats().budget_used, 2 * piece.size() + 1000);
  raw->SetReading(true);
  ASSERT_TRUE(Until([&] { return pump(); }));
  held_http_[0].End();
  EXPECT_TRUE(held_http_[0].cancelled());
  ASSERT_TRUE(Until([&] { return raw->received.ends_with("\r\n0\r\n\r\n"); }));
  EXPECT_GT(raw->received.size(), sent);
  ASSERT_TRUE(Until([&] { return events_.back() == "destroyed"; }));
  raw.reset();
  ExpectHealthy();
}

TEST_F(PiecesTest, Http1ClientThatGoesAwayDestroysTheMaker) {
  for (const bool begun : {false, true}) {
    auto raw = StartHttp1();
    if (begun) held_http_[0].Begin(200, "application/json");
    raw.reset();
    ASSERT_TRUE(Until([&] { return !events_.empty() && events_.back() == "destroyed"; }));
    EXPECT_TRUE(held_http_[0].cancelled());
    held_http_.clear();
    events_.clear();
  }
  ExpectHealthy();
}

TEST_F(PiecesTest, Http1AnswerBrokenOffIsSeen) {
  auto raw = StartHttp1();
  held_http_[0].Begin(200, "application/json");
  held_http_[0].Send("part");
  held_http_[0].Break();
  ASSERT_TRUE(Until([&] { return raw->closed; }));
  EXPECT_THAT(raw->received, EndsWith("4\r\npart\r\n"));
  ExpectHealthy();
}

TEST_F(PiecesTest, Http2AnswerWithoutGrpc) {
  auto raw = Raw();
  raw->Send(
      Hello() +
      Headers(1,
              {{":method", "GET"}, {":scheme", "http"}, {":path", "/later"}, {":authority", "a"}},
              true));
  ASSERT_TRUE(Until([&] { return !held_http_.empty(); }));
  held_http_[0].Attach(std::make_unique<Maker>(&events_));
  held_http_[0].Begin(200, "application/json");
  held_http_[0].Send("part");
  ASSERT_TRUE(Until([&] { return !events_.empty(); }));
  EXPECT_THAT(events_, ElementsAre("drained"));
  held_http_[0].Break();
  ASSERT_TRUE(Until([&] { return raw->frames.Find(kRst, 1) != nullptr; }));
  EXPECT_EQ(raw->frames.Data(1), "part");
  ASSERT_TRUE(Until([&] { return events_.size() == 2; }));
  raw.reset();
  ExpectHealthy();
}

}  // namespace
}  // namespace cairn::http::testing::pieces_test
