// Questions to the leader: the frames, the asker's bookkeeping, and a replica whose two peers the
// test plays.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <utility>
#include <vector>

#include "src/base/random.h"
#include "src/raft/codec.h"
#include "src/replication/replica/commands/forward.h"
#include "src/replication/replica/frames_harness.h"
#include "src/replication/replica/machine_harness.h"
#include "src/replication/replica/reads/pending_queries.h"
#include "src/replication/replica/reads/query_frames.h"
#include "src/replication/replica/replica.h"
#include "src/replication/wal/testing/wal_fixture.h"

namespace cairn::replica::query_test {
namespace {

using env::milliseconds;
using env::seconds;
using env::Time;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::SizeIs;
using ::testing::UnorderedElementsAre;

// ---- Frames ----

TEST(QueryFrameTest, ComesBackAsItWent) {
  const QueryFrame sent{GroupId(3), 0x1234567890abcdef, {{1, "a"}, {900, ""}, {UINT64_MAX, "c"}}};
  const std::string bytes = EncodeQueries(sent).head;
  const auto got = DecodeQueries(bytes);
  ASSERT_TRUE(got.ok()) << got.status();
  EXPECT_EQ(got->group, sent.group);
  EXPECT_EQ(got->incarnation, sent.incarnation);
  ASSERT_EQ(got->queries.size(), 3u);
  for (size_t i = 0; i < 3; ++i) {
    EXPECT_EQ(got->queries[i].number, sent.queries[i].number);
    EXPECT_EQ(got->queries[i].bytes, sent.queries[i].bytes);
  }

  const AnswerFrame answers{
      GroupId(1), 7, {{5, StatusCode::kOk, "x"}, {6, StatusCode::kNotFound, "no"}}};
  const std::string back_bytes = EncodeAnswers(answers).head;
  const auto back = DecodeAnswers(back_bytes);
  ASSERT_TRUE(back.ok()) << back.status();
  ASSERT_EQ(back->answers.size(), 2u);
  EXPECT_EQ(back->answers[1].number, 6u);
  EXPECT_EQ(back->answers[1].code, StatusCode::kNotFound);
  EXPECT_EQ(back->answers[1].bytes, "no");
}

TEST(QueryFrameTest, DamagedFramesAreRefused) {
  const std::string queries = EncodeQueries({GroupId(1), 9, {{1, "abc"}, {2, "d"}}}).head;
  const std::string answers = EncodeAnswers({GroupId(1), 9, {{1, StatusCode::kOk, "abc"}}}).head;
  for (size_t n = 0; n < queries.size(); ++n)
    EXPECT_FALSE(DecodeQueries(queries.substr(0, n)).ok());
  for (size_t n = 0; n < answers.size(); ++n)
    EXPECT_FALSE(DecodeAnswers(answers.substr(0, n)).ok());
  EXPECT_FALSE(DecodeQueries(queries + "x").ok());
  EXPECT_FALSE(DecodeAnswers(answers + "x").ok());
  Random random(1);
  for (int i = 0; i < 20'000; ++i) {  // nothing is read beyond the end, and no count is trusted
    std::string damaged = i % 2 == 0 ? queries : answers;
    damaged[random.Below(damaged.size())] = static_cast<char>(random.Next());
    (void)DecodeQueries(damaged).ok();
    (void)DecodeAnswers(damaged).ok();
  }
}

// ---- The asker's bookkeeping ----

TEST(PendingQueriesTest, AsksAgainUntilAnsweredOrTooLate) {
  PendingQueries pending;
  const auto at = [](int ms) { return Time{milliseconds(ms)}; };
  std::vector<std::string> answers;
  const auto note = [&](Result<std::string> r) { answers.push_back(r.ok() ? *r : "error"); };
  const uint64_t a = pending.Add("a", at(1000), note);
  const uint64_t b = pending.Add("bb", at(2000), note);
  EXPECT_EQ(pending.bytes(), 3u);
  EXPECT_THAT(pending.TakeWaiting(at(0)), ElementsAre(a, b));
  EXPECT_FALSE(pending.waiting());
  const uint64_t c = pending.Add("c", Time::Never(), note);
  EXPECT_THAT(pending.TakeWaiting(at(100)), ElementsAre(c));

  pending.AskAgainIfOlder(at(150), milliseconds(100));
  EXPECT_THAT(pending.TakeWaiting(at(150)), ElementsAre(a, b)) << "c was asked later";
  pending.Settle(b)(std::string("B"));
  EXPECT_EQ(pending.Settle(b), nullptr) << "the first answer counts";
  pending.AskAllAgain();
  EXPECT_THAT(pending.TakeWaiting(at(200)), ElementsAre(c, a));

  EXPECT_THAT(pending.TakeExpired(at(999)), IsEmpty());
  EXPECT_THAT(pending.TakeExpired(at(5000)), SizeIs(1));
  EXPECT_EQ(pending.Find(a), nullptr);
  ASSERT_NE(pending.Find(c), nullptr);
  EXPECT_EQ(*pending.Find(c), "c");
  EXPECT_EQ(pending.count(), 1u);
  EXPECT_THAT(pending.TakeAll(), SizeIs(1));
  EXPECT_EQ(pending.count(), 0u);
  EXPECT_EQ(pending.bytes(), 0u);
  EXPECT_THAT(answers, ElementsAre("B"));
}

// ---- A replica ----

class AskLeaderTest : public ::testing::Test,
                      public wal::testing::LogFixture,
                      public transport::Sender {
 protected:
  void Start(std::vector<NodeId> voters) {
    Open();
    Options how;
    how.self = NodeId(1);
    how.conf.voters = std::move(voters);
    auto made = Replica::Create({loop, *disk, network}, how, *wal, *this, machine);
    ASSERT_TRUE(made.ok()) << made.status();
    replica = std::move(*made);
    replica->SetQueryHandler([this](Term term, std::string_view query, Replica::QueryDone answer) {
      handled.push_back(std::to_string(term.value) + ":" + std::string(query));
      if (answering) {
        answer("A-" + std::string(query));
      } else {
        held.push_back(std::move(answer));
      }
    });
    loop.Settle();
  }
  void StartThree() { Start({NodeId(1), NodeId(2), NodeId(3)}); }

  bool Send(NodeId to, transport::Channel, transport::Frame frame) override {
    const SharedBytes payload = PayloadOf(frame);
    switch (static_cast<FrameKind>(frame.kind)) {
      case FrameKind::kRaft:
        if (peers_live) Play(to, raft::Decode(payload)->message);
        break;
      case FrameKind::kQuery:
        asked.emplace_back(to, payload.view());
        break;
      case FrameKind::kAnswer:
        answered.emplace_back(to, payload.view());
        break;
      default:
        break;
    }
    return true;
  }
  void Flush() override {}

  // Answers `m` as a peer that votes for us and follows us.
  void Play(NodeId peer, const raft::Message& m) {
    raft::Message reply{peer, NodeId(1), m.term, {}};
    if (std::holds_alternative<raft::RequestPreVote>(m.body)) {
      reply.body = raft::RequestPreVoteReply{true};
    } else if (std::holds_alternative<raft::RequestVote>(m.body)) {
      reply.body = raft::RequestVoteReply{true};
    } else if (const auto* append = std::get_if<raft::AppendEntries>(&m.body)) {
      if (!peers_ack) return;
      raft::AppendEntriesReply ack;
      ack.accepted = true;
      ack.match = append->prev.index + append->entries.size();
      ack.round = peers_confirm ? append->round : 0;
      reply.body = ack;
    } else if (const auto* beat = std::get_if<raft::Heartbeat>(&m.body)) {
      if (beat->round == 0 || !peers_confirm) return;
      reply.body = raft::HeartbeatReply{beat->round};
    } else {
      return;
    }
    loop.Post([this, reply = std::move(reply)] { Deliver(reply, *replica); });
  }
  void Lead() {
    replica->Campaign();
    loop.Settle();
    ASSERT_EQ(replica->leader(), NodeId(1));
  }
  // `leader` leads `term`, and keeps sending heartbeats.
  void Follow(NodeId leader, Term term) {
    Deliver({leader, NodeId(1), term, raft::Heartbeat{}}, *replica);
    loop.Settle();
    ASSERT_EQ(replica->leader(), leader);
  }
  void PassAsFollower(NodeId leader, Term term, env::Duration time) {
    for (env::Duration t{0}; t < time; t += milliseconds(100)) {
      Follow(leader, term);
      loop.Pass(milliseconds(100));
    }
  }

  void Ask(const std::string& query, env::Duration timeout = seconds(5)) {
    replica->AskLeader(query, loop.Now() + timeout, [this](Result<std::string> answer) {
      got.push_back(answer.ok() ? *answer : answer.status().ToString());
    });
  }
  void QueryFrom(NodeId peer, uint64_t number, const std::string& query) {
    replica->OnFrame(peer, static_cast<uint8_t>(FrameKind::kQuery),
                     SharedBytes::Copy(EncodeQueries({kFirstGroup, 77, {{number, query}}}).head));
  }
  // Takes the queries sent to the leader so far, as one text for each frame.
  std::vector<std::string> TakeAsked() {
    std::vector<std::string> texts;
    for (const auto& [to, payload] : std::exchange(asked, {})) {
      std::string text = std::to_string(to.value) + ":";
      const auto frame = DecodeQueries(payload);
      for (const auto& query : frame->queries) {
        text += std::string(query.bytes) + ",";
        last_number = query.number;
      }
      incarnation = frame->incarnation;
      texts.push_back(text);
    }
    return texts;
  }
  void AnswerFrom(NodeId peer, uint64_t of_incarnation, AnswerFrame::Answer answer) {
    replica->OnFrame(
        peer, static_cast<uint8_t>(FrameKind::kAnswer),
        SharedBytes::Copy(EncodeAnswers({kFirstGroup, of_incarnation, {answer}}).head));
    loop.Settle();
  }

  SimpleMachine machine;
  bool peers_live = true, peers_ack = true, peers_confirm = true;
  bool answering = true;
  std::vector<std::string> handled, got;
  std::vector<Replica::QueryDone> held;
  std::vector<std::pair<NodeId, std::string>> asked, answered;
  uint64_t incarnation = 0, last_number = 0;
  std::unique_ptr<Replica> replica;  // must be destroyed before the log
};

TEST_F(AskLeaderTest, ALeaderAsksItself) {
  Start({NodeId(1)});
  Ask("a");
  Ask("b");
  loop.Settle();
  EXPECT_THAT(handled, ElementsAre("1:a", "1:b"));
  EXPECT_THAT(got, ElementsAre("A-a", "A-b"));
}

TEST_F(AskLeaderTest, ALeaderAnswersOnlyOnceItIsConfirmed) {
  StartThree();
  Lead();
  peers_confirm = false;
  Ask("own");
  QueryFrom(NodeId(2), 5, "theirs");
  loop.Pass(milliseconds(300));
  EXPECT_THAT(handled, IsEmpty()) << "an old leader that nobody follows any more must say nothing";
  peers_confirm = true;
  loop.Pass(milliseconds(300));  // the next heartbeat's round
  EXPECT_THAT(handled, UnorderedElementsAre("1:own", "1:theirs"));
  EXPECT_THAT(got, ElementsAre("A-own"));
  ASSERT_THAT(answered, SizeIs(1));
  EXPECT_EQ(answered[0].first, NodeId(2));
  const auto frame = DecodeAnswers(answered[0].second);
  ASSERT_TRUE(frame.ok());
  EXPECT_EQ(frame->incarnation, 77u);
  ASSERT_EQ(frame->answers.size(), 1u);
  EXPECT_EQ(frame->answers[0].number, 5u);
  EXPECT_EQ(frame->answers[0].bytes, "A-theirs");
}

TEST_F(AskLeaderTest, ALeaderAnswersOnlyOnceItsTermsNoOpIsApplied) {
  StartThree();
  peers_ack = false;  // but heartbeats are confirmed
  Lead();
  Ask("a");
  loop.Pass(milliseconds(500));
  EXPECT_THAT(handled, IsEmpty()) << "what earlier terms committed may not be applied yet";
  machine.is_overloaded = true;
  peers_ack = true;
  loop.Pass(milliseconds(500));
  EXPECT_THAT(handled, IsEmpty());
  machine.is_overloaded = false;
  loop.Pass(seconds(2));
  EXPECT_THAT(handled, ElementsAre("1:a"));
}

// The state machine lags behind the log by more than the timeout of an election. The queries wait,
// but the observer of delayed queries is told at once.
TEST_F(AskLeaderTest, QuestionsThatWaitForTheStateMachineAreAnnouncedAndKept) {
  StartThree();
  Lead();
  loop.Settle();
  std::vector<std::string> delayed;
  replica->SetDelayedQueryObserver([&](Term term, std::string_view query) {
    delayed.push_back(std::to_string(term.value) + ":" + std::string(query));
  });
  Ask("before");
  loop.Pass(milliseconds(300));
  EXPECT_THAT(handled, ElementsAre("1:before"));
  EXPECT_THAT(delayed, IsEmpty()) << "it was answered at once";
  handled.clear();

  machine.is_overloaded = true;
  replica->Propose("command", loop.Now() + seconds(20), [](const Result<std::string>&) {});
  loop.Pass(milliseconds(300));
  peers_confirm = false;
  QueryFrom(NodeId(2), 5, "theirs");
  loop.Settle();
  EXPECT_THAT(delayed, IsEmpty()) << "a leader that is not confirmed has no say";
  peers_confirm = true;
  loop.Pass(milliseconds(300));
  EXPECT_THAT(delayed, ElementsAre("1:theirs"));
  loop.Pass(seconds(5));
  EXPECT_THAT(handled, IsEmpty());
  machine.is_overloaded = false;
  loop.Pass(milliseconds(300));
  EXPECT_THAT(handled, ElementsAre("1:theirs"));
}

TEST_F(AskLeaderTest, AnExLeaderDoesNotAnswer) {
  StartThree();
  Lead();
  peers_confirm = false;
  QueryFrom(NodeId(2), 5, "theirs");
  loop.Settle();
  Follow(NodeId(2), Term(2));
  peers_confirm = true;
  loop.Pass(milliseconds(300));
  EXPECT_THAT(handled, IsEmpty());
  QueryFrom(NodeId(3), 6, "to a follower");
  loop.Pass(milliseconds(300));
  EXPECT_THAT(handled, IsEmpty());
  EXPECT_THAT(answered, IsEmpty());
}

TEST_F(AskLeaderTest, AFollowerAsksItsLeaderAndAgainUntilItIsAnswered) {
  StartThree();
  Ask("early");
  loop.Settle();
  EXPECT_THAT(TakeAsked(), IsEmpty()) << "there is no leader";
  Follow(NodeId(2), Term(7));
  EXPECT_THAT(TakeAsked(), ElementsAre("2:early,"));
  Ask("a");
  Ask("b");
  loop.Settle();
  EXPECT_THAT(TakeAsked(), ElementsAre("2:a,b,")) << "one frame a turn";

  AnswerFrom(NodeId(2), incarnation + 1, {last_number, StatusCode::kOk, "of an earlier life"});
  EXPECT_THAT(got, IsEmpty());
  AnswerFrom(NodeId(2), incarnation, {last_number, StatusCode::kOk, "B"});
  AnswerFrom(NodeId(2), incarnation, {last_number, StatusCode::kOk, "a copy"});
  EXPECT_THAT(got, ElementsAre("B"));

  // The query or its answer was lost.
  PassAsFollower(NodeId(2), Term(7), milliseconds(1200));
  EXPECT_THAT(TakeAsked(), ElementsAre("2:early,a,"));
  AnswerFrom(NodeId(2), incarnation, {last_number, StatusCode::kNotFound, "no such thing"});
  EXPECT_THAT(got, ElementsAre("B", "NotFound: no such thing"));

  // The connection broke.
  replica->OnPeerConnected(NodeId(3));
  loop.Settle();
  EXPECT_THAT(TakeAsked(), IsEmpty());
  replica->OnPeerConnected(NodeId(2));
  loop.Settle();
  EXPECT_THAT(TakeAsked(), ElementsAre("2:early,"));

  // Another leader.
  Follow(NodeId(3), Term(8));
  EXPECT_THAT(TakeAsked(), ElementsAre("3:early,"));
  PassAsFollower(NodeId(3), Term(8), seconds(5));
  EXPECT_THAT(got, ElementsAre("B", "NotFound: no such thing", HasSubstr("request timed out")));
}

TEST_F(AskLeaderTest, UnansweredQueriesGoToTheNextLeader) {
  StartThree();
  Lead();
  answering = false;
  Ask("a");
  loop.Settle();
  EXPECT_THAT(handled, ElementsAre("1:a"));
  Follow(NodeId(2), Term(2));
  EXPECT_THAT(TakeAsked(), ElementsAre("2:a,"));
  AnswerFrom(NodeId(2), incarnation, {last_number, StatusCode::kOk, "theirs"});
  ASSERT_THAT(held, SizeIs(1));
  held[0](std::string("ours, too late"));
  loop.Settle();
  EXPECT_THAT(got, ElementsAre("theirs"));
}

TEST_F(AskLeaderTest, AStoppedReplicaAnswersWithThat) {
  Start({NodeId(1)});
  answering = false;
  Ask("a");
  loop.Settle();
  replica->Stop(Status(StatusCode::kInternal, "disk"));
  Ask("b");
  loop.Settle();
  ASSERT_THAT(got, SizeIs(2));
  EXPECT_THAT(got[0], HasSubstr("the replica has stopped"));
  EXPECT_THAT(got[1], HasSubstr("the replica has stopped"));
  held[0](std::string("too late"));
  loop.Settle();
  EXPECT_THAT(got, SizeIs(2));
}

}  // namespace
}  // namespace cairn::replica::query_test
