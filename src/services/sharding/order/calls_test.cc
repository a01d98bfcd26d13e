// Calls and streams from a member without a copy, to groups on the other three.
#include <gtest/gtest.h>

#include "src/env/sim/loops.h"
#include "src/services/sharding/order/cluster_harness.h"
#include "src/services/sharding/order/link_labels.h"

namespace cairn::sharding::calls_test {

using env::seconds;

constexpr CallKind kWho = 100, kHold = 101, kFlood = 102, kOrigin = 103;
constexpr size_t kAskingMember = 3;

// Sends 100 long messages as fast as they are read.
class Flood final : public StreamServer {
 public:
  Flood(Stream& stream, int& alive) : stream_(stream), alive_(++alive) {}
  ~Flood() override { --alive_; }
  void OnMessage(std::string_view) override { OnDrained(); }
  void OnDrained() override {
    for (; sent_ < 100 && stream_.unread_bytes() < 50'000; ++sent_)
      stream_.Send(std::string(10'000, 'x'));
    if (sent_ == 100) stream_.Finish(OkStatus());
  }
  void OnEnd(const Status&) override {}

 private:
  Stream& stream_;
  int& alive_;
  int sent_ = 0;
};

struct Reader final : Stream::Receiver {
  void OnMessage(std::string_view) override { ++messages; }
  void OnEnd(const Status& status) override { end = status; }
  int messages = 0;
  std::optional<Status> end;
  std::unique_ptr<Stream> stream;
};

// The parameter is the number of group loops of the asking member, and of each other one.
class CallsTest : public ::testing::TestWithParam<std::pair<size_t, size_t>>,
                  public ClusterHarness {
 protected:
  CallsTest() : ClusterHarness(4) {
    adjust_ = [this](member::MemberOptions& options, env::sim::Process& process) {
      const bool asks = options.self == first_[kAskingMember].id;
      options.loops = {&loops_.emplace_back(process), asks ? GetParam().first : GetParam().second};
    };
    make_above_ = [this](size_t i, env::sim::Process&) {
      const auto extend = [this, i](ShardCopy& shard) {
        Calls& calls = shard.calls();
        const GroupId id = shard.group().id();
        calls.Handle(id, kWho, [i](const Request&, Reply reply) { reply.Send(std::to_string(i)); });
        calls.Handle(id, kHold,
                     [this](const Request&, Reply reply) { held_.push_back(std::move(reply)); });
        calls.Handle(id, kOrigin, [&shard](const Request& request, Reply reply) {
          EXPECT_TRUE(shard.group().env().executor.IsCurrent());
          reply.Send(std::to_string(request.from.value));
        });
        calls.HandleStream(id, kFlood, [this](const Request&, Stream& stream) {
          return std::make_unique<Flood>(stream, floods_);
        });
      };
      for (const std::unique_ptr<Order>& order : orders_[i]) order->ExtendShards(extend);
      return nullptr;
    };
    StartAll();
    shard_ = GroupId(CreateStore("s", {"m"}, Among({0, 1, 2})).value + 1);
  }
  ~CallsTest() override { End(); }

  Later<std::string> Ask(const Target& target, size_t i = kAskingMember,
                         env::Duration timeout = seconds(10)) {
    return Begin<std::string>(
        i, [&](env::Time by, const auto& done) { OrderOf(i).calls().Call(target, "", by, done); },
        timeout);
  }
  size_t Who(Place place, size_t i = kAskingMember) {
    return std::stoul(*Wait(Ask({shard_, kWho, place}, i)));
  }
  void Open(Reader& reader) {
    On(kAskingMember, [&] {
      reader.stream = OrderOf(kAskingMember)
                          .calls()
                          .Open({shard_, kFlood, Place::kLeader}, "", env::Time::Never(), &reader);
      reader.stream->Hold(true);
      reader.stream->Send("go");
    });
    ASSERT_TRUE(Until([&] { return reader.messages == 5; }));
  }

  std::deque<env::sim::SimLoops> loops_;
  GroupId shard_;
  std::vector<Reply> held_;
  int floods_ = 0;
};

TEST_P(CallsTest, FindTheirPlaceAndFollowTheLeader) {
  const size_t leader = Who(Place::kLeader), next = (leader + 1) % 3;
  EXPECT_EQ(leader, LeaderOf(shard_));
  EXPECT_EQ(Who(Place::kCopy, next), next);
  EXPECT_NE(Who(Place::kFollower, leader), leader);
  On(leader, shard_, [&] {
    CopyAt(leader, shard_)->replica().TransferLeadership(first_[next].id, [](const Status&) {});
  });
  ASSERT_TRUE(Until([&] { return LeaderOf(shard_) == next; }));
  EXPECT_EQ(Who(Place::kLeader), next);
  EXPECT_EQ(Wait(Ask({shard_, 99})).status().code(), StatusCode::kUnimplemented);

  const auto failing = Ask({shard_, kHold});
  ASSERT_TRUE(Until([&] { return held_.size() == 1; }));
  const Status why(StatusCode::kNotFound, Reason::kLeaseNotFound, "no such lease");
  On(next, shard_, [&] { held_[0].Fail(why); });
  EXPECT_EQ(Wait(failing).status(), why);
  EXPECT_TRUE(Wait(Ask({shard_, kHold}, kAskingMember, seconds(1))).status().outcome_unknown());

  const auto overtaken = Ask({shard_, kHold});
  ASSERT_TRUE(Until([&] { return held_.size() == 3; }));
  ASSERT_TRUE(Await<placement::StoreRecord>(0, [&](env::Time by, const auto& done) {
                processes_[0]->admin().Remove("s", by, done);
              }).ok());
  EXPECT_TRUE(processes_[0]->stores().all().empty());
  ASSERT_TRUE(Until([&] { return OrderOf(next, shard_).FindShard(shard_) == nullptr; }));
  EXPECT_TRUE(IsGroupGone(Wait(Ask({shard_, kWho})).status()));
  On(next, shard_, [&] { held_[2].Decline(); });
  EXPECT_TRUE(IsGroupGone(Wait(overtaken).status()));
}

TEST_P(CallsTest, OnlyARepeatableCallIsRepeatedAfterItsLeaderFallsSilent) {
  const size_t leader = Who(Place::kLeader);
  const auto once = Ask({shard_, kHold});
  const auto repeatable = Ask({shard_, kHold, Place::kLeader, /*repeatable=*/true});
  ASSERT_TRUE(Until([&] { return held_.size() == 2; }));
  Cut(leader);
  ASSERT_TRUE(Until([&] { return held_.size() == 3; }));
  On(LeaderOf(shard_), shard_, [&] { held_[2].Send("again"); });
  EXPECT_EQ(*Wait(repeatable), "again");
  EXPECT_NE(Who(Place::kLeader), leader);
  EXPECT_TRUE(Wait(once).status().outcome_unknown());
  EXPECT_EQ(held_.size(), 3u);
}

TEST_P(CallsTest, AStreamPausesWhileItIsHeldAndEndsWithEitherSide) {
  Reader slow, leaving, orphan;
  Open(slow);
  world_.RunFor(env::milliseconds(300));
  EXPECT_EQ(slow.messages, 5);
  On(kAskingMember, [&] { slow.stream->Hold(false); });
  ASSERT_TRUE(Until([&] { return slow.end.has_value(); }));
  EXPECT_EQ(slow.end, OkStatus());
  EXPECT_EQ(slow.messages, 100);

  Open(leaving);
  EXPECT_EQ(floods_, 1);
  On(kAskingMember, [&] { leaving.stream = nullptr; });
  EXPECT_TRUE(Until([&] { return floods_ == 0; }));

  Open(orphan);
  Kill(LeaderOf(shard_));
  ASSERT_TRUE(Until([&] { return orphan.end.has_value(); }));
  EXPECT_EQ(orphan.end->code(), StatusCode::kUnavailable);
}

// With two group loops or more, the two shards are on different ones.
TEST_P(CallsTest, GoFromEachLoopToThatOfTheirGroup) {
  for (const size_t i : {kAskingMember, Who(Place::kLeader)}) {
    for (member::HostView* const view : processes_[i]->views()) {
      std::vector<std::string> origins;
      const auto done = [&](const Result<std::string_view>& answer) {
        EXPECT_TRUE(view->executor().IsCurrent());
        origins.emplace_back(*answer);
      };
      view->executor().Post([&] {
        for (const GroupId group : {shard_, GroupId(shard_.value + 1)})
          orders_[i][view->lane()]->calls().Call({group, kOrigin}, "", env::Time::Never(), done);
      });
      ASSERT_TRUE(Until([&] { return origins.size() == 2; }));
      EXPECT_EQ(origins, std::vector(2, std::to_string(first_[i].id.value)));
    }
  }
}

TEST_P(CallsTest, ACallMayWaitForLongerThanALinkMayBeSilent) {
  const size_t leader = Who(Place::kLeader);
  const auto slow = Ask({shard_, kHold}, kAskingMember, seconds(20));
  world_.RunFor(seconds(7));
  ASSERT_EQ(held_.size(), 1u);
  const std::string answer(3 << 20, 'x');  // more than a link's window
  On(leader, shard_, [&] { held_[0].Send(answer); });
  const Result<std::string> got = Wait(slow);
  EXPECT_TRUE(got.ok() && *got == answer) << got.status().ToString();
}

TEST_P(CallsTest, ADeadCallersStreamsEnd) {
  Reader reader;
  Open(reader);
  Kill(kAskingMember);
  EXPECT_TRUE(Until([&] { return floods_ == 0; }));
}

TEST_P(CallsTest, AMisleadingIdStillReachesTheLoopOfTheGroup) {
  const size_t leader = Who(Place::kLeader);
  // This id names loop 32 as the caller, and the wrong class of groups.
  const uint64_t id = (0x1a9e << 11 | 32 << 5 | (shard_.value + 1)) << 40;
  ASSERT_TRUE(LinkLabels::HasLabel(id));
  std::string frame;
  WireWriter(&frame).U64(id);
  frame += {0, 0, 1, 7, 4, static_cast<char>(shard_.value), kWho, 1, 0};
  member::HostView& asker = processes_[kAskingMember]->On(env::kMainLoop);
  EXPECT_EQ(LinkLabels(asker).LaneOfFrame(kCallsFrame + 1, frame), env::kMainLoop);
  std::vector<std::string> answers;
  asker.executor().Post([&] {
    asker.SetFrameHandler(kCallsFrame + 1, kCallsFrame + 1,
                          [&](NodeId, uint8_t, const SharedBytes& payload) {
                            WireReader reader(payload.view());
                            if (reader.U64() == id) answers.emplace_back(reader.rest());
                          });
    asker.sender().Send(first_[leader].id, transport::Channel::kBulk, {kCallsFrame, frame, {}});
  });
  world_.RunFor(seconds(1));
  const std::string answer = {16, 7, 1, static_cast<char>('0' + leader)};
  EXPECT_TRUE(
      std::ranges::any_of(answers, [&](const auto& each) { return each.ends_with(answer); }));
  End();
}

INSTANTIATE_TEST_SUITE_P(Loops, CallsTest,
                         ::testing::ValuesIn(std::vector<CallsTest::ParamType>{
                             {1, 1}, {2, 3}, {1, 2}, {2, 1}}));

}  // namespace cairn::sharding::calls_test
