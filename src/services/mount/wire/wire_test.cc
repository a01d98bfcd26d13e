#include <gtest/gtest.h>

#include "src/env/sim/process.h"
#include "src/services/mount/wire/channel.h"
#include "src/services/mount/wire/samples.h"
#include "src/services/mount/wire/side_channel.h"

namespace cairn::mount::wire::wire_test {

std::string Bytes(const Frame& frame, size_t data_bytes = 0) {
  std::string bytes;
  Encode(frame, data_bytes, &bytes);
  return bytes;
}

bool Decodes(const Frame& frame, size_t data_bytes = 0) {
  return Decode(Bytes(frame).substr(kHeadBytes), data_bytes).has_value();
}

TEST(Frames, AMountedSnapshotComesBackAndMustBeReadOnly) {
  const auto sent = [](const Frame& frame) {
    std::string bytes;
    Encode(frame, 0, &bytes);
    return Decode(bytes.substr(kHeadBytes), 0);
  };
  Hello hello{.name = "home", .snapshot = "monday", .snapshot_number = 2};
  EXPECT_FALSE(sent(hello));
  hello.read_only = true;
  EXPECT_EQ(std::get<Hello>(sent(hello).value()).snapshot_number, 2u);
  EXPECT_EQ(std::get<Welcome>(sent(Welcome{.snapshot = 2}).value()).snapshot, 2u);
}

TEST(Frames, EachComesBackAndNoPartOfItDoes) {
  for (const Frame& frame : SampleFrames()) {
    const size_t data_bytes = SampleDataBytes(frame);
    const std::string fields = Bytes(frame).substr(kHeadBytes);
    const std::optional<Frame> again = Decode(fields, data_bytes);
    ASSERT_TRUE(again) << frame.index();
    EXPECT_EQ(Bytes(*again), Bytes(frame));
    // Behind a Release, the first zero is an empty list of offers.
    const std::string zeros(std::holds_alternative<Release>(frame) ? 2 : 1, '\0');
    EXPECT_FALSE(Decode(fields + zeros, data_bytes));
    for (size_t size = 0; size < fields.size(); ++size)
      EXPECT_FALSE(Decode(fields.substr(0, size), data_bytes)) << frame.index();
  }
}

TEST(Frames, TheBytesStayTheSame) {
  using std::string_literals::operator""s;
  EXPECT_EQ(Bytes(Read{7, Ino(8), 300, 2}), "\6\0\0\0\0\0\0\0\x09\7\x08\xac\2\2"s);
  EXPECT_EQ(Bytes(Data{7, false}, 2), "\3\0\0\0\2\0\0\0\x13\7\0"s);
  EXPECT_EQ(Bytes(Release{7, {}, {{Ino(1), Ino(2)}}}).substr(kHeadBytes), "\4\7\0\1\1\2"s);
  EXPECT_EQ(Bytes(Release{.call = 7, .after = 3}).substr(kHeadBytes), "\4\7\0\0\3"s);
  EXPECT_EQ(std::get<Release>(Decode("\4\7\0\0\3"s, 0).value()).after, 3u);
}

TEST(Frames, AHelloOfAnotherVersionMayHaveAnyFields) {
  for (const uint32_t version : {1U, 4U}) {
    const std::optional<Frame> hello =
        Decode(Bytes(Hello{version}).substr(kHeadBytes) + "other", 0);
    ASSERT_TRUE(hello);
    EXPECT_EQ(std::get<Hello>(*hello).version, version);
    EXPECT_FALSE(IsKnownVersion(version));
  }
}

TEST(Frames, LimitsAreChecked) {
  EXPECT_FALSE(Decodes(LockRequest{{{{Ino(1)}, LockMode::kPin}}}));
  EXPECT_FALSE(Decodes(LockRequest{{{{Ino(1), LockPart{2}}, LockMode::kShared}}}));
  EXPECT_FALSE(Decodes(LockRequest{std::vector<LockRequest::Lock>(kMaxLocksPerFrame + 1)}));
  EXPECT_FALSE(Decodes(List{.limit = kMaxListed + 1}));
  EXPECT_FALSE(Decodes(Read{.length = kMaxDataBytes + 1}));
  EXPECT_FALSE(Decodes(Read{.offset = kMaxFileBytes}));
  EXPECT_FALSE(Decodes(Change{1, {0, item::Write{Ino(1), 0, 3}}}, 2));
  EXPECT_FALSE(Decodes(KeepAlive{}, 1));
  EXPECT_FALSE(Decodes(Listed{1, {{"b", {}}, {"a", {}}}}));
  EXPECT_FALSE(Decodes(Listed{1, {{"a/b", {}}}}));
  EXPECT_FALSE(Decodes(Listed{.more = true}));
}

// The parameter says whether the gateway's end is a SideChannel.
class Channels : public testing::TestWithParam<bool>, protected Channel::Handler {
 protected:
  Channels() {
    world_.AddHost("a").Start([this](env::sim::Process& process) {
      listener_ = *process.env().network.Listen({"a:1"}, [&](std::unique_ptr<env::Stream> stream) {
        gateway_ = Accept(process, std::move(stream));
      });
      mount_.emplace(process, process.env().network, env::Address{"a:1"},
                     static_cast<Handler&>(*this));
      process.OnDeath([this] {
        mount_.reset();
        gateway_.reset();
        side_.reset();
        listener_.reset();
      });
    });
    world_.RunFor(env::seconds(1));
  }
  ~Channels() override { world_.hosts()[0]->Kill(env::sim::CrashKind::kProcess); }

  std::unique_ptr<FrameStream> Accept(env::Executor& loop, std::unique_ptr<env::Stream> stream) {
    auto open = [&loop, accepted = std::move(stream)](Handler& handler) mutable {
      return std::make_unique<Channel>(loop, std::move(accepted), handler);
    };
    Handler& handler = *this;
    if (!GetParam()) return open(handler);
    return std::make_unique<SideChannel>(side_.emplace(loop, loop), std::move(open), handler);
  }
  void Run(env::Task task) {
    world_.hosts()[0]->process()->Post(std::move(task));
    world_.RunFor(env::seconds(5));
  }
  void OnFrame(Frame&& frame, SharedBytes data) override {
    received_ += Bytes(frame, data.size()).append(data.view());
    if (std::holds_alternative<Goodbye>(frame) && leaves_) gateway_.reset();
  }
  void OnEnd(const Status& why) override { ends_.push_back(why.code()); }

  env::sim::World world_{1, {.disk = {}, .network = {.split_chance = 0.9, .buffer_bytes = 10'000}}};
  std::unique_ptr<env::Listener> listener_;
  std::optional<env::SideObjects> side_;
  std::optional<Channel> mount_;
  std::unique_ptr<FrameStream> gateway_;
  bool leaves_ = false;
  std::string received_;
  std::vector<StatusCode> ends_;
};

TEST_P(Channels, FramesAndDataArriveWhole) {
  std::string sent;
  Run([&] {
    for (const Frame& frame : SampleFrames()) {
      const SharedBytes data = SharedBytes::Copy(std::string(SampleDataBytes(frame), 'w'));
      mount_->Send(frame, {&data, 1});
      sent += Bytes(frame, data.size()).append(data.view());
    }
    const SharedBytes pieces[] = {SharedBytes::Copy(std::string(50'000, 'a')),
                                  SharedBytes::Static("b"),
                                  SharedBytes::Copy(std::string(2000, 'c'))};
    mount_->Send(Data{1}, pieces);
    sent += Bytes(Data{1}, 52'001);
    for (const SharedBytes& piece : pieces) sent += piece.view();
  });
  EXPECT_EQ(received_, sent);
  EXPECT_EQ(mount_->unsent_bytes(), 0u);
}

TEST_P(Channels, AStrangerGetsNoMemory) {
  Run([&] { mount_->Send(Hello{.name = std::string(kMaxGreetingBytes, 'n')}); });
  EXPECT_EQ(received_, "");
  EXPECT_EQ(ends_, std::vector{StatusCode::kInvalidArgument});
}

TEST_P(Channels, TheFirstFrameIsAGreeting) {
  Run([&] { mount_->Send(KeepAlive{}); });
  EXPECT_EQ(ends_, std::vector{StatusCode::kInvalidArgument});
}

TEST_P(Channels, AMountThatHasLeftKeepsNothingAlive) {
  Run([&] { mount_->Send(Join{}); });
  Run([&] {
    mount_->Send(KeepAlive{});
    mount_->Send(Goodbye{});
    mount_->Flush();
    mount_.reset();
    world_.hosts()[0]->process()->StallFor(env::seconds(1));
  });
  EXPECT_EQ(received_, Bytes(Join{}) + Bytes(Goodbye{}));
}

TEST_P(Channels, AHandlerMayDestroyItsChannel) {
  leaves_ = true;
  Run([&] {
    for (const Frame& frame : {Frame(Join{}), Frame(Goodbye{}), Frame(KeepAlive{})})
      mount_->Send(frame);
  });
  EXPECT_EQ(received_, Bytes(Join{}) + Bytes(Goodbye{}));
  EXPECT_EQ(ends_, std::vector{StatusCode::kUnavailable});
}

TEST_P(Channels, APausedEndHoldsItsPeerBack) {
  const SharedBytes data = SharedBytes::Copy(std::string(20'000, 'w'));
  Run([&] {
    mount_->Send(Join{});
    gateway_->SetReading(false);
  });
  Run([&] {
    for (int i = 0; i < 10; ++i) mount_->Send(Data{1}, {&data, 1});
  });
  EXPECT_GT(mount_->unsent_bytes(), 8 * data.size());
  Run([&] { gateway_->SetReading(true); });
  EXPECT_EQ(received_.size(), Bytes(Join{}).size() + 10 * (Bytes(Data{1}).size() + data.size()));
}

TEST_P(Channels, BytesCountAsUnsentUntilTheSocketTakesThem) {
  const SharedBytes data = SharedBytes::Copy(std::string(100'000, 'w'));
  Run([&] {
    mount_->SetReading(false);
    gateway_->Send(Data{1}, {&data, 1});
  });
  EXPECT_GT(gateway_->unsent_bytes(), data.size() / 2);
  Run([&] { mount_->SetReading(true); });
  EXPECT_EQ(gateway_->unsent_bytes(), 0u);
}

INSTANTIATE_TEST_SUITE_P(OnEitherLoop, Channels, testing::Bool());

}  // namespace cairn::mount::wire::wire_test
