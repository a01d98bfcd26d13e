// The server's framing, flow control and defences against floods, in virtual time.
#include <gtest/gtest.h>

#include "src/base/random.h"
#include "src/env/sim/loops.h"
#include "src/net/http/frames/test_hpack.h"
#include "src/net/http/test_loops.h"
#include "src/net/http/test_server.h"

namespace cairn::http::testing::http2_test {
namespace {

using h2::Error;

std::string Set(h2::Setting setting, uint32_t value) {
  return Frame(kSettings, 0, 0, U32(static_cast<uint32_t>(setting)).substr(2) + U32(value));
}
std::string Window(uint32_t id, uint32_t bytes) { return Frame(kWindowUpdate, 0, id, U32(bytes)); }
std::string Open(uint32_t id) { return Headers(id, GrpcFields("/t/Bytes")); }
std::string Rest(uint32_t id, size_t bytes = 1) {
  return Frame(kData, kEndStream, id, Message(std::to_string(bytes)));
}
// Asks for an answer of this size.
std::string Ask(uint32_t id, size_t bytes = 1) { return Open(id) + Rest(id, bytes); }
std::string Code(Error error) { return U32(static_cast<uint32_t>(error)); }

class Http2Test : public ::testing::Test {
 protected:
  void Connect() {
    if (server_ == nullptr) host_.Start([this](env::sim::Process& p) { Serve(p); });
    world_.RunFor(env::milliseconds(10));
    raw_ = std::make_unique<RawClient>(host_.process()->env(), env::Address{"s:1"});
    Send(Hello() + Frame(kSettings, kAck, 0));
  }
  void Serve(env::sim::Process& process) {
    process.OnDeath([this] {
      raw_.reset();
      server_.reset();
    });
    server_ = NewTestServer(env::sim::SimLoops(process), options_);
    server_->HandleUnary("/t/Bytes", [](const CallInfo&, std::string_view size, UnaryCall call) {
      call.Reply(std::string(std::stoul(std::string(size)), 'x'));
    });
    server_->HandleHttpUpload("/up", [](const HttpRequest&, HttpCall call) {
      call.Attach(std::make_unique<AnswerMaker>());
    });
    ASSERT_TRUE(server_->Listen({"s:1"}).ok());
  }
  void Send(const std::string& bytes) {
    raw_->Send(bytes);
    world_.RunFor(env::milliseconds(200));
  }
  bool Served(uint32_t id) const { return raw_->frames.End(id) != nullptr; }
  // The code of a stream's reset, or for 0 that of the GOAWAY.
  std::string ErrorOf(uint32_t id) const {
    const ReceivedFrame* frame = raw_->frames.Find(id == 0 ? kGoaway : kRst, id);
    return frame == nullptr ? "" : frame->payload.substr(id == 0 ? 4 : 0, 4);
  }

  Options options_;
  std::unique_ptr<Server> server_;
  std::unique_ptr<RawClient> raw_;
  env::sim::World world_{7};
  env::sim::Host& host_ = world_.AddHost("s");
};

TEST_F(Http2Test, FramesWithEveryOptionMayBeCutAnywhere) {
  const std::string block = OtherHpack().Encode(GrpcFields("/t/Bytes"));
  const std::string bytes = Frame(0x42, 0xff, 8, "extension") +
                            Frame(kHeaders, h2::kPadded | h2::kHasPriority, 1,
                                  '\2' + U32(0) + 'w' + block.substr(0, 9) + "pp") +
                            Frame(kContinuation, kEndHeaders, 1, block.substr(9)) +
                            Frame(kData, h2::kPadded, 1, '\3' + Message("2") + "ppp") +
                            Frame(kData, kEndStream, 1) + Ask(3);
  for (size_t cut = 1; cut < bytes.size(); ++cut) {
    Connect();
    Send(bytes.substr(0, cut));
    Send(bytes.substr(cut));
    ASSERT_EQ(raw_->frames.Data(1) + raw_->frames.Data(3), Message("xx") + Message("x")) << cut;
    ASSERT_EQ(server_->stats().budget_used, 0u);
  }
}

TEST_F(Http2Test, SettingsMoveTheWindowsOfOpenStreams) {
  Connect();
  Send(Set(h2::Setting::kInitialWindowSize, 10) + Ask(1, 100));
  EXPECT_EQ(raw_->frames.Data(1).size(), 10u);
  Send(Set(h2::Setting::kInitialWindowSize, 0) + Window(1, 13));
  EXPECT_EQ(raw_->frames.Data(1).size(), 13u);
  Send(Set(h2::Setting::kInitialWindowSize, 92));
  EXPECT_TRUE(Served(1)) << "trailers need no window";
}

TEST_F(Http2Test, ALongAnswerDoesNotStarveAShortOne) {
  Connect();
  Send(Set(h2::Setting::kInitialWindowSize, 1 << 30) + Ask(1, 1 << 20));
  Send(Ask(3) + Ask(5) + Headers(7, GrpcFields("/t/None")));
  EXPECT_FALSE(Served(5));
  EXPECT_TRUE(Served(7));
  Send(Frame(kRst, 0, 3, Code(Error::kCancel)) + Window(0, 20'000));
  EXPECT_TRUE(Served(5));
  EXPECT_EQ(raw_->frames.Data(1).size() + raw_->frames.Data(5).size(), 85'535u);
}

TEST_F(Http2Test, NoAnswerIsForgottenAmongRandomWindowsAndResets) {
  for (uint64_t seed = 0; seed < 100; ++seed) {
    Random random(seed);
    Connect();
    std::map<uint32_t, size_t> wanted;
    std::string bytes;
    for (uint32_t id = 1; id < 120; id += 2) {
      bytes += Ask(id, wanted[id] = random.Below(random.Chance(0.2) ? 50'000 : 20));
      const auto any = static_cast<uint32_t>(random.Below(id) | 1);
      const auto size = static_cast<uint32_t>(random.Below(random.Chance(0.5) ? 40'000 : 3));
      if (random.Chance(0.2)) bytes += Set(h2::Setting::kInitialWindowSize, size);
      if (random.Chance(0.5)) bytes += Window(random.Chance(0.5) ? any : 0, size + 1);
      if (random.Chance(0.2) && wanted.erase(any) > 0) {
        bytes += random.Chance(0.5) ? Frame(kRst, 0, any, U32(8)) : Rest(any);
      }
      const size_t part = random.Below(bytes.size());
      Send(bytes.substr(0, part));
      bytes.erase(0, part);
    }
    for (const auto& [id, size] : wanted) bytes += Window(id, 60'000);
    Send(bytes);
    Send(Window(0, 1 << 30));
    for (const auto& [id, size] : wanted) {
      ASSERT_TRUE(Served(id) && raw_->frames.Data(id) == Message(std::string(size, 'x'))) << seed;
    }
    ASSERT_EQ(server_->stats().budget_used, 0u) << seed;
  }
}

TEST_F(Http2Test, AnswersObeyTheSizeOfTheClientsTable) {
  Connect();
  OtherHpack other;
  uint32_t id = 1;
  for (const uint32_t limit : {4096u, 65536u, 40u, 0u, 4096u}) {
    other.SetTableLimit(limit);
    Send(Set(h2::Setting::kHeaderTableSize, limit) + Ask(id += 2));
    ASSERT_TRUE(Served(id));
    EXPECT_EQ(other.Decode(raw_->frames.Find(kHeaders, id)->payload),
              (Fields{{":status", "200"}, {"content-type", "application/grpc"}}));
    EXPECT_EQ(other.Decode(raw_->frames.End(id)->payload), (Fields{{"grpc-status", "0"}}));
  }
}

TEST_F(Http2Test, ARefusedRequestStillFillsTheTable) {
  options_.max_concurrent_streams = 1;
  Connect();
  OtherHpack other;
  const auto ask = [&](uint32_t id) {
    return Frame(kHeaders, kEndHeaders, id, other.Encode(GrpcFields("/t/Bytes"))) + Rest(id);
  };
  Send(Open(1) + ask(3) + Rest(1));
  Send(ask(5));
  EXPECT_EQ(ErrorOf(3), Code(Error::kRefusedStream));
  EXPECT_EQ(raw_->frames.Count(kRst, 3), 1u);
  EXPECT_EQ(raw_->frames.Data(5), Message("x"));
}

TEST_F(Http2Test, ARequestIsServedOnceWhateverFollowsItsEnd) {
  for (const std::string& more : {Rest(1), Headers(1, {}, true), Ask(1)}) {
    for (const uint32_t window : {0u, 100u}) {  // the stream is half closed, or closed
      Connect();
      Send(Set(h2::Setting::kInitialWindowSize, window) + Ask(1));
      const uint64_t requests = server_->stats().requests;
      Send(more);
      EXPECT_EQ(ErrorOf(0) + ErrorOf(1), Code(Error::kStreamClosed));
      EXPECT_EQ(server_->stats().requests, requests);
    }
  }
}

TEST_F(Http2Test, AStreamThatIgnoresItsWindowIsReset) {
  Connect();
  Send(Headers(1, {{":method", "PUT"}, {":scheme", "http"}, {":path", "/up"}}));
  for (size_t sent = 0; sent < kUploadWindow; sent += h2::kMaxFrame) {
    Send(Frame(kData, 0, 1, std::string(h2::kMaxFrame, 'x')));
  }
  EXPECT_EQ(ErrorOf(1), "");
  Send(Frame(kData, 0, 1, "x") + Ask(3));
  EXPECT_EQ(ErrorOf(1), Code(Error::kFlowControl));
  EXPECT_TRUE(Served(3));
}

TEST_F(Http2Test, RapidResetsEndNewCallsButNotOldOnes) {
  for (const bool provoked : {false, true}) {
    Connect();
    Send(Open(1));
    uint32_t id = 3;
    for (const int resets : {9000, 3000}) {
      EXPECT_EQ(ErrorOf(0), "");
      std::string bytes;
      for (int i = 0; i < resets; ++i, id += 2) {
        bytes += Open(id) + (provoked ? Window(id, INT32_MAX) : Frame(kRst, 0, id, U32(8)));
      }
      Send(bytes);
    }
    EXPECT_EQ(ErrorOf(0), Code(Error::kEnhanceYourCalm));
    Send(Ask(id) + Rest(1));
    EXPECT_TRUE(Served(1) && !Served(id) && raw_->closed);
  }
}

TEST_F(Http2Test, FloodsEndTheConnection) {
  std::string settings, continuations = Frame(kHeaders, 0, 1);
  for (int i = 0; i < 20'000; ++i) settings += Frame(kSettings, 0, 0);
  for (int i = 0; i < 20; ++i) continuations += Frame(kContinuation, 0, 1);
  // One entry of the table, and a thousand references to it.
  const std::string bomb =
      '\x40' + Block({{std::string(4000, 'n'), ""}}).substr(1) + std::string(1000, '\xbe');
  const std::string bombing = Frame(kHeaders, kEndHeaders | kEndStream, 1, bomb);
  for (const std::string& flood : {settings, continuations, bombing, Open(1) + bombing}) {
    Connect();
    Send(flood);
    EXPECT_TRUE(raw_->closed) << flood.size();
    EXPECT_EQ(server_->stats().budget_used, 0u);
  }
}

TEST_F(Http2Test, UnfinishedHeadersCountAgainstTheBudget) {
  options_.connection_budget_bytes = 20'000;
  Connect();
  Send(Frame(kHeaders, 0, 1, std::string(16'000, 'x')));
  EXPECT_FALSE(raw_->closed);
  Send(Frame(kContinuation, 0, 1, std::string(16'000, 'x')));
  EXPECT_EQ(ErrorOf(0), Code(Error::kEnhanceYourCalm));
}

}  // namespace
}  // namespace cairn::http::testing::http2_test
