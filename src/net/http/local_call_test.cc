// Tests calls from inside the process.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "src/net/http/test_server.h"

namespace cairn::http::testing::local_call_test {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;

struct Receiver final : LocalReceiver {
  size_t OnMessage(std::string message) override {
    events.push_back("message " + message);
    return unsent;
  }
  void OnBegin(uint64_t size) override { events.push_back("begin " + std::to_string(size)); }
  size_t OnPiece(std::string piece) override {
    events.push_back("piece " + piece);
    return unsent;
  }
  size_t unsent_bytes() const override { return unsent; }
  void OnDone(const Status& status) override { events.push_back("done " + status.ToString()); }
  std::vector<std::string> events;
  size_t unsent = 0;
};

struct Maker final : AnswerMaker {
  explicit Maker(std::vector<std::string>* to) : events(to) {}
  ~Maker() override { events->emplace_back("maker destroyed"); }
  void OnDrained() override { events->emplace_back("maker drained"); }
  std::vector<std::string>* events;
};

class LocalCallTest : public ServerTest {
 protected:
  Result<std::unique_ptr<LocalCall>> Try(std::string_view path) {
    CallInfo info;
    info.path = path;
    info.metadata = metadata_;
    info.peer = "1.2.3.4:5";
    return server_->StartLocal(info, &receiver_);
  }
  std::unique_ptr<LocalCall> Local(std::string_view path) { return Try(path).value(); }
  const std::vector<std::string> metadata_ = {"secret"};
  const std::string done_ok_ = "done " + OkStatus().ToString();
  Receiver receiver_;
};

TEST_F(LocalCallTest, UnaryIsAnsweredByTheSameHandler) {
  auto call = Local("/t.T/Echo");
  ASSERT_NE(call, nullptr);
  EXPECT_FALSE(call->streaming());
  EXPECT_THAT(receiver_.events, IsEmpty());
  call->Send("hello");
  call->HalfClose();
  EXPECT_THAT(receiver_.events, ElementsAre("message hello", done_ok_));
  EXPECT_THAT(last_metadata_, ElementsAre("secret", "")) << "as long as Options::metadata";
  EXPECT_EQ(last_peer_, "1.2.3.4:5");
  EXPECT_EQ(Handled("/t.T/Echo", StatusCode::kOk), 1u);
  EXPECT_EQ(Try("/t.T/Nothing").status(),
            Status(StatusCode::kUnimplemented, "unknown method Nothing for service t.T"));
}

TEST_F(LocalCallTest, Failure) {
  auto call = Local("/t.T/Fail");
  call->Send("9 not now");
  EXPECT_THAT(receiver_.events,
              ElementsAre("done " + Status(StatusCode::kFailedPrecondition, "not now").ToString()));
}

TEST_F(LocalCallTest, AMessageOverTheLimitIsRefusedAsOverAConnection) {
  const std::string large(options_.max_request_bytes + 1, 'x');
  const std::string refused =
      "done " + MessageTooLarge(large.size(), options_.max_request_bytes).ToString();
  auto call = Local("/t.T/Echo");
  call->Send(large);
  EXPECT_THAT(receiver_.events, ElementsAre(refused));
  call = Local("/t.T/Record");
  call->Send("a");
  call->Send(large);
  EXPECT_THAT(receiver_.events, ElementsAre(refused, refused));
  call.reset();
  EXPECT_THAT(events_, ElementsAre("message a", "cancelled", "destroyed"));
}

TEST_F(LocalCallTest, AnswerInPieces) {
  auto call = Local("/t.T/Later");
  call->Send("x");
  receiver_.unsent = 77;
  held_[0].Attach(std::make_unique<Maker>(&events_));
  held_[0].Begin(5);
  EXPECT_EQ(held_[0].Send("abc"), 77u);
  EXPECT_EQ(held_[0].unsent_bytes(), 77u);
  call->Drained();
  held_[0].Send("de");
  held_[0].Send("nobody");
  EXPECT_TRUE(held_[0].cancelled());
  EXPECT_THAT(receiver_.events, ElementsAre("begin 5", "piece abc", "piece de", done_ok_));
  EXPECT_THAT(events_, ElementsAre("maker drained"));  // must not be destroyed inside its own Send
  call.reset();
  EXPECT_THAT(events_, ElementsAre("maker drained", "maker destroyed"));
}

TEST_F(LocalCallTest, DestroyingItCancels) {
  auto call = Local("/t.T/Later");
  call->Send("x");
  held_[0].Attach(std::make_unique<Maker>(&events_));
  call.reset();
  EXPECT_THAT(events_, ElementsAre("maker destroyed"));
  EXPECT_TRUE(held_[0].cancelled());
  held_[0].Reply("nobody");
  EXPECT_THAT(receiver_.events, IsEmpty());
  EXPECT_EQ(Handled("/t.T/Later", StatusCode::kCancelled), 1u);

  events_.clear();
  call = Local("/t.T/Record");
  EXPECT_TRUE(call->streaming());
  call->Send("a");
  call.reset();
  EXPECT_THAT(events_, ElementsAre("message a", "cancelled", "destroyed"));
}

TEST_F(LocalCallTest, Streams) {
  auto call = Local("/t.T/Bidi");
  call->Send("one");
  call->Send("two");
  call->HalfClose();
  EXPECT_THAT(receiver_.events, ElementsAre("message one", "message two", done_ok_));
  call->Send("late");
  call.reset();
  EXPECT_EQ(Handled("/t.T/Bidi", StatusCode::kOk), 1u);

  call = Local("/t.T/Record");
  receiver_.unsent = 9;
  EXPECT_EQ(recorded_.Send("m"), 9u);
  EXPECT_EQ(recorded_.unsent_bytes(), 9u);
  call->Drained();
  EXPECT_THAT(events_, ElementsAre("drained"));
}

TEST_F(LocalCallTest, Deadline) {
  CallInfo info;
  info.path = "/t.T/Later";
  info.deadline = world_.loop().NowExact() + env::milliseconds(20);
  auto call = server_->StartLocal(info, &receiver_).value();
  call->Send("x");
  ASSERT_TRUE(Until([&] { return !receiver_.events.empty(); }));
  EXPECT_THAT(
      receiver_.events,
      ElementsAre("done " +
                  Status(StatusCode::kDeadlineExceeded, "context deadline exceeded").ToString()));
  EXPECT_TRUE(held_[0].cancelled());
}

}  // namespace
}  // namespace cairn::http::testing::local_call_test
