// Each test spoils a correct history in one way, which the checkers must notice.
#include "sim/zookeeper/checkers.h"

#include <gtest/gtest.h>

#include "src/services/zookeeper/client/calls.h"
#include "src/services/zookeeper/machine/commands.h"

namespace cairn::sim::zk::checkers_test {
namespace {

namespace call = zookeeper::call;

env::Time At(int ms) { return env::Time{env::milliseconds(ms)}; }

// Session 7 watches /a, creates it, and reads it.
class CheckersTest : public ::testing::Test {
 protected:
  CheckersTest() {
    replay_.Apply(
        {{}, Encode(zookeeper::CommandKind::kOpen, zookeeper::SessionCommand{7, 1, 600})});
    Commit(2, create_);
    dialogue_.welcome = {600, 7};
    dialogue_.signs_of_life = {At(10)};
    dialogue_.events = {{EventType::kCreated, "/a"}};
    const zookeeper::Request get{3, get_.op, get_.body};
    dialogue_.exchanges = {
        {{1, exists_.op, exists_.body}, At(1), {{Error::kNoNode}}, At(2), 2, 0},
        {{2, create_.op, create_.body}, At(3), {{Error::kOk, {"\0\0\0\2/a", 6}}}, At(4), 3, 1},
        {get, At(5), replay_.model().Read(get, 3), At(6), 3, 1}};
    EXPECT_EQ(Verdict(), "");
  }

  void Commit(int32_t xid, const zookeeper::Call& write) {
    std::string frame, command;
    JuteWriter w(&frame);
    w.Count(zookeeper::kRequestHeaderBytes + write.body.size());
    w.Int(xid);
    w.Int(static_cast<int32_t>(write.op));
    w.Bytes(write.body);
    Encode(zookeeper::RequestsCommand{.session = 7, .owner = 1, .frames = frame}, &command);
    replay_.Apply({{}, command});
  }

  // The checkers that object.
  std::string Verdict() {
    CheckSession(dialogue_, replay_, violations_);
    Excuses none;
    CheckAnswers(dialogue_, replay_, violations_, none);
    CheckEvents(dialogue_, replay_.model(), violations_);
    CheckFreshness({&dialogue_, 1}, /*linearizable=*/true, violations_);
    CheckRecipes(ledger_, {&dialogue_, 1}, replay_.model(), violations_);
    std::string names;
    for (const Violation& found : violations_.found())
      names += (names.empty() ? "" : " ") + found.checker;
    return names;
  }

  const zookeeper::Call exists_ = call::Exists("/a", true), create_ = call::Create("/a", "x"),
                        get_ = call::GetData("/a");
  Counts counts_;
  Violations violations_;
  Replay replay_{counts_, violations_};
  Dialogue dialogue_;
  Ledger ledger_;
};

TEST_F(CheckersTest, AWrongStat) {
  ++dialogue_.exchanges[2].answer->body.back();
  EXPECT_EQ(Verdict(), "answers");
}

TEST_F(CheckersTest, AStaleRead) {
  dialogue_.exchanges[2].zxid = 2;
  EXPECT_EQ(Verdict(), "order linearizability");
}

TEST_F(CheckersTest, ALateWrite) {
  Commit(1, call::Delete("/a"));
  EXPECT_EQ(Verdict(), "order");
}

TEST_F(CheckersTest, AnEventAfterItsChange) {
  dialogue_.exchanges[1].events_before = 0;
  EXPECT_EQ(Verdict(), "events");
}

TEST_F(CheckersTest, AnEventBeforeItsWatch) {
  dialogue_.exchanges[0].events_before = 1;
  EXPECT_EQ(Verdict(), "events");
}

TEST_F(CheckersTest, ALivingSessionIsCalledExpired) {
  dialogue_.hello.session = 7;
  dialogue_.welcome = {};
  EXPECT_EQ(Verdict(), "sessions");
}

TEST_F(CheckersTest, TwoHolders) {
  ledger_.holds = {{kLock, 7, At(10), At(30)}, {kLock, 7, At(29), At(40)}};
  EXPECT_EQ(Verdict(), "recipes");
}

TEST_F(CheckersTest, ABarrierIsPassed) {
  ledger_.holds = {{kBarrier, 7, At(10), At(9000)}};
  ledger_.passages = {{At(11), At(511)}};
  EXPECT_EQ(Verdict(), "") << "its keeper must have been paused";
  ledger_.passages = {{At(11), At(509)}};
  EXPECT_EQ(Verdict(), "recipes");
}

TEST_F(CheckersTest, AnItemIsTakenTwiceAndAnotherIsLost) {
  ledger_.taken = {{"/queue/1", 5}, {"/queue/1", 6}};
  ledger_.offered = {"/queue/2"};
  EXPECT_EQ(Verdict(), "recipes recipes");
}

}  // namespace
}  // namespace cairn::sim::zk::checkers_test
