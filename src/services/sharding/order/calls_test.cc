// Calls and streams from a member without a copy, to groups on the other three.
#include <gtest/gtest.h>

#include "src/env/sim/loops.h"
#include "src/services/sharding/order/cluster_harness.h"
#include "src/services/sharding/order/link_labels.h"

namespace cairn::sharding::calls_test {

using env::seconds;

constexpr CallKind kWho = 100, kHold = 101, kFlood = 102, kLane = 103;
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

// The parameter is the number of lanes of the asking member, and of each other one.
class CallsTest : public ::testing::TestWithParam<std::pair<size_t, size_t>>,
                  public ClusterHarness {
 protected:
  CallsTest() : ClusterHarness(4) {
    adjust_ = [this](member::MemberOptions& options, env::sim::Process& process) {
      const bool asks = options.self == first_[kAskingMember].id;
      options.loops = {&loops_.emplace_back(process), asks ? GetParam().first : GetParam().second};
    };
    make_above_ = [this](size_t i, env::sim::Process&) {
      Calls& calls = orders_[i]->calls();
      orders_[i]->ExtendShards([this, i, &calls](ShardCopy& shard) {
        const GroupId id = shard.group().id();
        calls.Handle(id, kWho, [i](const Request&, Reply reply) { reply.Send(std::to_string(i)); });
        calls.Handle(id, kHold,
                     [this](const Request&, Reply reply) { held_.push_back(std::move(reply)); });
        calls.Handle(id, kLane, [](const Request&, Reply reply) {
          reply.Send(std::to_string(env::CurrentLane()));
        });
        calls.HandleStream(id, kFlood, [this](const Request&, Stream& stream) {
          return std::make_unique<Flood>(stream, floods_);
        });
      });
      return nullptr;
    };
    StartAll();
    shard_ = GroupId(CreateStore("s", {}, Among({0, 1, 2})).value + 1);
  }
  ~CallsTest() override { End(); }

  Later<std::string> Ask(const Target& target, size_t i = kAskingMember,
                         env::Duration patience = seconds(10)) {
    return Begin<std::string>(
        i, [&](env::Time by, const auto& done) { orders_[i]->calls().Call(target, "", by, done); },
        patience);
  }
  size_t Who(Place place, size_t i = kAskingMember) {
    return std::stoul(*Wait(Ask({shard_, kWho, place}, i)));
  }
  void Open(Reader& reader) {
    On(kAskingMember, [&] {
      reader.stream = orders_[kAskingMember]->calls().Open({shard_, kFlood, Place::kLeader}, "",
                                                           env::Time::Never(), &reader);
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
  On(leader, [&] {
    processes_[leader]->Find(shard_)->replica().TransferLeadership(first_[next].id,
                                                                   [](const Status&) {});
  });
  ASSERT_TRUE(Until([&] { return LeaderOf(shard_) == next; }));
  EXPECT_EQ(Who(Place::kLeader), next);
  EXPECT_EQ(Wait(Ask({shard_, 99})).status().code(), StatusCode::kUnimplemented);

  const auto failing = Ask({shard_, kHold});
  ASSERT_TRUE(Until([&] { return held_.size() == 1; }));
  const Status why(StatusCode::kNotFound, Reason::kLeaseNotFound, "no such lease");
  On(next, [&] { held_[0].Fail(why); });
  EXPECT_EQ(Wait(failing).status(), why);
  EXPECT_TRUE(Wait(Ask({shard_, kHold}, kAskingMember, seconds(1))).status().outcome_unknown());

  ASSERT_TRUE(Await<placement::StoreRecord>(0, [&](env::Time by, const auto& done) {
                processes_[0]->admin().Remove("s", by, done);
              }).ok());
  EXPECT_TRUE(processes_[0]->stores().all().empty());
  ASSERT_TRUE(Until([&] { return orders_[next]->FindShard(shard_) == nullptr; }));
  EXPECT_TRUE(IsGroupGone(Wait(Ask({shard_, kWho})).status()));
}

TEST_P(CallsTest, OnlyARepeatableCallIsRepeatedAfterItsLeaderFallsSilent) {
  const size_t leader = Who(Place::kLeader);
  const auto once = Ask({shard_, kHold});
  const auto repeatable = Ask({shard_, kHold, Place::kLeader, /*repeatable=*/true});
  ASSERT_TRUE(Until([&] { return held_.size() == 2; }));
  Cut(leader);
  ASSERT_TRUE(Until([&] { return held_.size() == 3; }));
  On(LeaderOf(shard_), [&] { held_[2].Send("again"); });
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

TEST_P(CallsTest, GoFromLaneToLaneWithoutStoppingOthers) {
  for (const size_t i : {kAskingMember, Who(Place::kLeader)}) {
    for (env::Executor* const lane : processes_[i]->lanes().subspan(1)) {
      std::string served_on;
      const auto done = [&](const Result<std::string_view>& answer) {
        EXPECT_EQ(env::CurrentLane(), lane->lane());
        EXPECT_FALSE(env::RunsAlone());
        served_on = *answer;
      };
      lane->Post([&] {
        orders_[i]->calls(lane->lane()).Call({shard_, kLane}, "", env::Time::Never(), done);
      });
      ASSERT_TRUE(Until([&] { return !served_on.empty(); }));
      EXPECT_EQ(served_on, std::to_string(processes_[0]->LaneOf(shard_)));
    }
  }
}

TEST_P(CallsTest, AMisleadingIdReachesNoHandlerOnAnotherLane) {
  const size_t leader = Who(Place::kLeader);
  // This id names lane 32 as the caller, and the wrong class of groups.
  const uint64_t id = (0x1a9e << 11 | 32 << 5 | (shard_.value + 1)) << 40;
  ASSERT_TRUE(LinkLabels::HasLabel(id));
  std::string frame;
  WireWriter(&frame).U64(id);
  frame += {0, 0, 1, 7, 4, static_cast<char>(shard_.value), kHold, 1, 0};
  member::Host& asker = *processes_[kAskingMember];
  EXPECT_EQ(LinkLabels(asker).LaneOfFrame(kCallsFrame + 1, frame), env::kMainLoop);
  std::vector<std::string> answers;
  On(kAskingMember, [&] {
    asker.SetFrameHandler(kCallsFrame + 1, kCallsFrame + 1,
                          [&](NodeId, uint8_t, const SharedBytes& payload) {
                            WireReader reader(payload.view());
                            if (reader.U64() == id) answers.emplace_back(reader.rest());
                          });
    asker.sender().Send(first_[leader].id, transport::Channel::kBulk, {kCallsFrame, frame, {}});
  });
  world_.RunFor(seconds(1));
  const bool misled = GetParam().second > 1;
  EXPECT_EQ(held_.empty(), misled);
  EXPECT_EQ(answers.at(0) == std::string({0, 7, 18, 7, 0}), misled) << "declined";
  EXPECT_EQ(answers.back().empty(), misled) << "the link has ended";
  End();
}

INSTANTIATE_TEST_SUITE_P(Lanes, CallsTest,
                         ::testing::ValuesIn(std::vector<CallsTest::ParamType>{
                             {1, 1}, {2, 3}, {1, 2}, {2, 1}}));

}  // namespace cairn::sharding::calls_test
