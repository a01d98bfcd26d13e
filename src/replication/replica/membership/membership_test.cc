// Changes of the configuration: what clients request, what the log holds, what the state machine is
// told, and what a restart finds.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <utility>
#include <vector>

#include "src/raft/codec.h"
#include "src/raft/conf_change/conf_change.h"
#include "src/replication/replica/command_tag.h"
#include "src/replication/replica/commands/forward.h"
#include "src/replication/replica/frames_harness.h"
#include "src/replication/replica/machine_harness.h"
#include "src/replication/replica/replica.h"
#include "src/replication/wal/testing/wal_fixture.h"

namespace cairn::replica::membership_test {
namespace {

using raft::ConfChangeKind;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::SizeIs;

// Records the configurations.
class ConfMachine final : public SimpleMachine {
 public:
  Result<std::string> ApplyConf(raft::EntryId id, const raft::ConfState& conf,
                                std::string_view command, bool) override {
    applied_ = id;
    confs.emplace_back(conf, command);
    return "changed by " + std::string(command);
  }
  std::vector<std::pair<raft::ConfState, std::string>> confs;
};

class MembershipTest : public ::testing::Test,
                       public wal::testing::LogFixture,
                       public transport::Sender {
 protected:
  // Commands are "v2" (make node 2 a voter), "l2" (a learner) and "r2" (remove it).
  void Start(std::vector<NodeId> voters) {
    Open();
    Options how;
    how.self = NodeId(1);
    how.conf.voters = std::move(voters);
    how.refusal = [](const Status& why) { return Status(why.code(), "told " + why.message()); };
    auto made = Replica::Create({loop, *disk, network}, how, *wal, *this, machine);
    ASSERT_TRUE(made.ok()) << made.status();
    replica = std::move(*made);
    replica->SetConfHandler([this](
                                std::string_view command) -> Result<std::vector<raft::ConfChange>> {
      ++judged;
      if (!refusal.ok()) return refusal;
      const ConfChangeKind kind = command[0] == 'v'   ? ConfChangeKind::kAddVoter
                                  : command[0] == 'l' ? ConfChangeKind::kAddLearner
                                                      : ConfChangeKind::kRemove;
      return std::vector<raft::ConfChange>{{kind, NodeId(static_cast<uint64_t>(command[1] - '0'))}};
    });
    replica->SetConfObserver([this] { ++conf_changes; });
    loop.Settle();
  }
  bool Send(NodeId to, transport::Channel, transport::Frame frame) override {
    sent.emplace_back(to, std::move(frame));
    return true;
  }
  void Flush() override {}
  void Change(const std::string& command) {
    replica->ProposeConfChange(command, loop.Now() + env::seconds(5),
                               [this](Result<std::string> reply) {
                                 answers.push_back(reply.ok() ? *reply : reply.status().ToString());
                               });
    loop.Settle();
  }
  void Restart() {
    replica.reset();
    machine.StartAt({});
  }
  void Deliver(NodeId from, Term term, raft::MessageBody body) {
    replica::Deliver({from, NodeId(1), term, std::move(body)}, *replica);
    loop.Settle();
  }
  // `leader` leads `term`.
  void Follow(NodeId leader, Term term) {
    Deliver(leader, term, raft::Heartbeat{});
    ASSERT_EQ(replica->leader(), leader);
  }
  static raft::AppendEntries Append(uint64_t prev, std::vector<raft::Entry> entries,
                                    uint64_t commit) {
    raft::AppendEntries append;
    if (prev > 0) append.prev = {Term(1), LogIndex(prev)};
    append.entries = raft::Entries(std::move(entries));
    append.commit = LogIndex(commit);
    return append;
  }
  // A change that a client requested with `command`. Without a command, one that takes a change
  // back.
  static raft::conf_change::ConfEntry Voters(std::vector<NodeId> voters, SharedBytes command = {}) {
    raft::conf_change::ConfEntry entry;
    entry.conf.voters = std::move(voters);
    if (!command.empty()) entry.changes = {{ConfChangeKind::kRemove, NodeId(3)}};
    entry.context = std::move(command);
    return entry;
  }
  static raft::Entry NoOp(uint64_t term, uint64_t index) {
    return {Term(term), LogIndex(index), raft::EntryType::kNoOp, SharedBytes()};
  }
  static raft::Entry Conf(uint64_t term, uint64_t index, const raft::conf_change::ConfEntry& conf) {
    return {Term(term), LogIndex(index), raft::EntryType::kConfChange,
            raft::conf_change::Encode(conf)};
  }
  // Requests "r3" at this follower of node 2, which appends it as entry 2 of term 1. It is
  // committed and applied here. The voters were 1, 2 and 3.
  void ChangeAsFollower() {
    Start({NodeId(1), NodeId(2), NodeId(3)});
    Follow(NodeId(2), Term(1));
    Change("r3");
    const auto forwards = SentOf(FrameKind::kConfForward);
    ASSERT_THAT(forwards, SizeIs(1));
    const auto without_3 = Voters({NodeId(1), NodeId(2)}, DecodeConfForward(forwards[0])->command);
    Deliver(NodeId(2), Term(1), Append(0, {NoOp(1, 1), Conf(1, 2, without_3)}, 0));
    raft::Heartbeat beat;
    beat.commit = LogIndex(2);
    Deliver(NodeId(2), Term(1), beat);
    ASSERT_THAT(machine.confs, SizeIs(1));
  }
  // The same with a joint configuration, which is applied here and not left yet.
  void RemoveJointly() {
    Start({NodeId(1), NodeId(2), NodeId(3)});
    Follow(NodeId(2), Term(1));
    Change("r3");
    const auto forwards = SentOf(FrameKind::kConfForward);
    ASSERT_THAT(forwards, SizeIs(1));
    auto joint = Voters({NodeId(1), NodeId(2)}, DecodeConfForward(forwards[0])->command);
    joint.conf.voters_outgoing = {NodeId(1), NodeId(2), NodeId(3)};
    Deliver(NodeId(2), Term(1), Append(0, {NoOp(1, 1), Conf(1, 2, joint)}, 2));
    ASSERT_THAT(machine.confs, SizeIs(1));
  }
  // The last ReadIndex request to the leader.
  std::optional<raft::ReadId> LastReadAsked() const {
    std::optional<raft::ReadId> last;
    for (const SharedBytes& payload : SentOf(FrameKind::kRaft)) {
      const auto decoded = raft::Decode(payload);
      EXPECT_TRUE(decoded.ok());
      if (const auto* read = std::get_if<raft::ReadIndex>(&decoded->message.body)) last = read->id;
    }
    return last;
  }
  std::vector<SharedBytes> SentOf(FrameKind kind) const {
    std::vector<SharedBytes> payloads;
    for (const auto& [to, frame] : sent) {
      if (frame.kind != static_cast<uint8_t>(kind)) continue;
      const SharedBytes payload = PayloadOf(frame);
      payloads.push_back(payload);
    }
    return payloads;
  }

  ConfMachine machine;
  Status refusal;
  int judged = 0, conf_changes = 0;
  std::vector<std::string> answers;
  std::vector<std::pair<NodeId, transport::Frame>> sent;
  std::unique_ptr<Replica> replica;  // must be destroyed before the log
};

TEST_F(MembershipTest, AChangeIsAppliedWithTheConfigurationItMakes) {
  Start({NodeId(1)});
  Change("l2");
  EXPECT_THAT(answers, ElementsAre("changed by l2"));
  ASSERT_THAT(machine.confs, SizeIs(1));
  EXPECT_EQ(machine.confs[0].first.learners, std::vector<NodeId>{NodeId(2)});
  EXPECT_EQ(machine.confs[0].second, "l2");
  EXPECT_EQ(conf_changes, 1);
  EXPECT_THAT(replica->UnappliedConfs(), IsEmpty());
}

TEST_F(MembershipTest, TheHandlersReasonIsTheAnswer) {
  Start({NodeId(1)});
  refusal = Status(StatusCode::kNotFound, Reason::kMemberNotFound, "member not found");
  Change("r7");
  EXPECT_THAT(answers, ElementsAre("NotFound: member not found"));
  EXPECT_THAT(machine.confs, IsEmpty());
}

// The second voter must hold the entry that makes it a voter, so the change waits for it.
TEST_F(MembershipTest, OneChangeAtATimeAndAStuckOneIsUndone) {
  Start({NodeId(1)});
  Change("l2");
  answers.clear();
  // The core would refuse a learner whose log is not known to hold anything. So a new node is added
  // as a voter.
  Change("v3");
  EXPECT_THAT(answers, IsEmpty());
  ASSERT_THAT(replica->UnappliedConfs(), SizeIs(1));
  EXPECT_EQ(replica->UnappliedConfs()[0].command.view(), "v3");
  EXPECT_FALSE(replica->UnappliedConfs()[0].by_leader);
  Change("l4");
  EXPECT_THAT(answers, ElementsAre(HasSubstr("another change is under way")));
  answers.clear();

  EXPECT_TRUE(replica->UndoConfChange("as before").ok());
  loop.Settle();
  EXPECT_THAT(answers, ElementsAre(HasSubstr("could not be committed in time and was taken back")));
  ASSERT_THAT(machine.confs, SizeIs(3));
  EXPECT_EQ(machine.confs[1].second, "v3");
  EXPECT_EQ(machine.confs[2].second, "as before");
  EXPECT_EQ(machine.confs[2].first, machine.confs[0].first);
  EXPECT_FALSE(replica->UndoConfChange("again").ok());
  answers.clear();
  Change("l4");
  EXPECT_THAT(answers, ElementsAre("changed by l4"));
}

// Until then a crash may leave the change in force, and the restored configuration alone would
// commit it.
TEST_F(MembershipTest, WhatIsTakenBackIsNotAppliedBeforeThatIsDurable) {
  Start({NodeId(1)});
  Change("v3");
  ASSERT_THAT(answers, IsEmpty());
  int synced = 0;
  disk->on_change = [&](std::string_view kind, const std::string&) {
    if (kind == "sync" && synced++ == 0) {
      EXPECT_THAT(answers, IsEmpty());
      EXPECT_THAT(machine.confs, IsEmpty());
      EXPECT_LT(replica->status().commit_index, replica->status().conf_index.Prev());
    }
    return OkStatus();
  };
  EXPECT_TRUE(replica->UndoConfChange("as before").ok());
  loop.Settle();
  EXPECT_GT(synced, 0);
  EXPECT_THAT(answers, ElementsAre(HasSubstr("taken back")));
  EXPECT_THAT(machine.confs, SizeIs(2));
}

// A member may learn that a change is committed before it has the entry that takes it back.
TEST_F(MembershipTest, AChangeIsConfirmedByTheLeaderBeforeItIsAnswered) {
  ChangeAsFollower();
  EXPECT_THAT(answers, IsEmpty()) << "it may be taken back by the next entry";
  const auto as_before = Voters({NodeId(1), NodeId(2), NodeId(3)});
  Deliver(NodeId(2), Term(1), Append(2, {Conf(1, 3, as_before)}, 3));
  EXPECT_THAT(answers, ElementsAre(HasSubstr("taken back")));
  EXPECT_THAT(machine.confs, SizeIs(2));
}

TEST_F(MembershipTest, AChangeThatTheLeaderHasConfirmedIsAnswered) {
  ChangeAsFollower();
  const std::optional<raft::ReadId> asked = LastReadAsked();
  ASSERT_TRUE(asked.has_value());
  Deliver(NodeId(2), Term(1), raft::ReadIndexReply{.id = *asked, .index = LogIndex(3)});
  EXPECT_THAT(answers, IsEmpty()) << "the leader has committed more than is applied here";
  Deliver(NodeId(2), Term(1), Append(2, {NoOp(1, 3)}, 3));
  EXPECT_THAT(answers, ElementsAre("changed by r3"));
}

// This log has an entry that takes a change back. Its leader is gone, and no other member has the
// entry.
TEST_F(MembershipTest, OnlyACommittedEntryUndoesAChange) {
  Start({NodeId(1), NodeId(2), NodeId(3)});
  Follow(NodeId(2), Term(1));
  Change("r3");
  const auto forward = DecodeConfForward(SentOf(FrameKind::kConfForward)[0]);
  ASSERT_TRUE(forward.ok());
  const auto without_3 = Voters({NodeId(1), NodeId(2)}, forward->command);
  const auto as_before = Voters({NodeId(1), NodeId(2), NodeId(3)});
  Deliver(NodeId(2), Term(1),
          Append(0, {NoOp(1, 1), Conf(1, 2, without_3), Conf(1, 3, as_before)}, 0));
  Deliver(NodeId(3), Term(2), Append(2, {}, 2));
  ASSERT_THAT(machine.confs, SizeIs(1));
  EXPECT_THAT(answers, IsEmpty());
  const std::optional<raft::ReadId> asked = LastReadAsked();
  ASSERT_TRUE(asked.has_value());
  sent.clear();
  Deliver(NodeId(3), Term(2), Append(2, {NoOp(2, 3)}, 3));
  EXPECT_THAT(SentOf(FrameKind::kConfForward), IsEmpty())
      << "it is applied: nothing is asked again";
  Deliver(NodeId(3), Term(2), raft::ReadIndexReply{.id = *asked, .index = LogIndex(3)});
  EXPECT_THAT(answers, ElementsAre("changed by r3"));
}

TEST_F(MembershipTest, ARemovalIsConfirmedOnceItsJointConfigurationIsLeft) {
  RemoveJointly();
  EXPECT_THAT(answers, IsEmpty());
  EXPECT_FALSE(LastReadAsked().has_value());
  Deliver(NodeId(2), Term(1), Append(2, {Conf(1, 3, Voters({NodeId(1), NodeId(2)}))}, 3));
  EXPECT_THAT(answers, IsEmpty());
  const std::optional<raft::ReadId> asked = LastReadAsked();
  ASSERT_TRUE(asked.has_value());
  Deliver(NodeId(2), Term(1), raft::ReadIndexReply{.id = *asked, .index = LogIndex(3)});
  EXPECT_THAT(answers, ElementsAre("changed by r3"));
}

TEST_F(MembershipTest, AJointConfigurationMayBeLeftWhenTheTimeOfWhoAskedIsOver) {
  RemoveJointly();
  loop.Pass(env::seconds(6));
  EXPECT_THAT(answers, SizeIs(1));
  Deliver(NodeId(2), Term(1), Append(2, {Conf(1, 3, Voters({NodeId(1), NodeId(2)}))}, 3));
  EXPECT_THAT(answers, SizeIs(1));
  EXPECT_THAT(machine.confs, SizeIs(2));
}

TEST_F(MembershipTest, AChangeThatNobodyConfirmsMayHaveHappened) {
  ChangeAsFollower();
  loop.Pass(env::seconds(6));
  EXPECT_THAT(answers, ElementsAre(HasSubstr("request timed out, possibly due to")));
}

// After the removal no leader confirms anything to it, and it stops with this entry.
TEST_F(MembershipTest, WhoIsAskedToRemoveItselfAnswersWhenItHasAppliedThat) {
  Start({NodeId(1), NodeId(2), NodeId(3)});
  Follow(NodeId(2), Term(1));
  Change("r1");
  const auto forwards = SentOf(FrameKind::kConfForward);
  ASSERT_THAT(forwards, SizeIs(1));
  const auto without_1 = Voters({NodeId(2), NodeId(3)}, DecodeConfForward(forwards[0])->command);
  Deliver(NodeId(2), Term(1), Append(0, {NoOp(1, 1), Conf(1, 2, without_1)}, 2));
  EXPECT_THAT(answers, ElementsAre("changed by r1"));
}

TEST_F(MembershipTest, ARestartFindsWhatIsNotAppliedInTheLog) {
  Start({NodeId(1)});
  Change("l2");
  Change("v3");
  Restart();
  Start({NodeId(1)});
  const raft::NodeStatus status = replica->status();
  EXPECT_EQ(status.conf.voters, (std::vector<NodeId>{NodeId(1), NodeId(3)}));
  EXPECT_EQ(status.conf.learners, std::vector<NodeId>{NodeId(2)});
  EXPECT_EQ(replica->leader(), kNobody) << "it does not lead without the other";
  ASSERT_THAT(replica->UnappliedConfs(), ::testing::Not(IsEmpty()));
  EXPECT_EQ(replica->UnappliedConfs().back().command.view(), "v3");
}

TEST_F(MembershipTest, AFollowerForwardsItAndIsToldWhyNot) {
  Start({NodeId(1), NodeId(2)});
  Follow(NodeId(2), Term(3));
  Change("l4");
  EXPECT_EQ(judged, 0);
  const auto forwards = SentOf(FrameKind::kConfForward);
  ASSERT_THAT(forwards, SizeIs(1));
  const auto forward = DecodeConfForward(forwards[0]);
  ASSERT_TRUE(forward.ok());
  EXPECT_EQ(forward->term, Term(3));
  EXPECT_EQ(CommandOf(forward->command.view()), "l4");

  ConfRefused refused{kFirstGroup, Term(3), forward->incarnation,
                      ReadTag(forward->command.view())->sequence,
                      Status(StatusCode::kFailedPrecondition, "no")};
  refused.incarnation += 1;
  const auto deliver = [&] {
    const transport::Frame frame = EncodeConfRefused(refused);
    replica->OnFrame(NodeId(2), frame.kind, SharedBytes::Copy(frame.head));
    loop.Settle();
  };
  deliver();
  EXPECT_THAT(answers, IsEmpty()) << "meant for an earlier life";
  refused.incarnation -= 1;
  deliver();
  EXPECT_THAT(answers, ElementsAre("FailedPrecondition: no"));
}

// Its number lies between those of repeated commands. Sent with them, it would be appended as a
// normal command.
TEST_F(MembershipTest, AChangeIsNotSentAgainAmongCommands) {
  Start({NodeId(1), NodeId(2), NodeId(3)});
  const auto in = [this](env::Duration time) { return loop.Now() + time; };
  replica->Propose("a", in(env::seconds(60)), [](const Result<std::string>&) {});
  replica->ProposeConfChange("r3", in(env::seconds(60)), [](const Result<std::string>&) {});
  replica->Propose("b", in(env::seconds(60)), [](const Result<std::string>&) {});
  Follow(NodeId(2), Term(1));
  ASSERT_THAT(SentOf(FrameKind::kForward), SizeIs(1));
  ASSERT_THAT(SentOf(FrameKind::kConfForward), SizeIs(1));
  loop.Pass(env::milliseconds(1));
  replica->OnPeerDisconnected(NodeId(2), Status(StatusCode::kUnavailable, "reset"));
  replica->OnPeerConnected(NodeId(2));
  loop.Pass(env::milliseconds(150));
  const auto forwards = SentOf(FrameKind::kForward);
  ASSERT_THAT(forwards, SizeIs(::testing::Ge(2u)));
  for (const SharedBytes& payload : forwards) {
    const auto forward = DecodeForward(payload);
    ASSERT_TRUE(forward.ok());
    ASSERT_THAT(forward->commands, SizeIs(2));
    EXPECT_THAT(std::string(forward->commands[0].view()), ::testing::EndsWith("a"));
    EXPECT_THAT(std::string(forward->commands[1].view()), ::testing::EndsWith("b"));
  }
  replica.reset();
}

TEST_F(MembershipTest, TheLeaderTakesAForwardOnceAndAnswersARefusal) {
  Start({NodeId(1)});
  BytesArena arena;
  const auto deliver = [&](uint64_t sequence, const std::string& command) {
    const transport::Frame frame = EncodeConfForward(
        {kFirstGroup, replica->term(), 77, 1, TagCommand(arena, {77, sequence}, command)});
    const SharedBytes payload = PayloadOf(frame);
    replica->OnFrame(NodeId(2), frame.kind, payload);
    loop.Settle();
  };
  deliver(5, "l2");
  deliver(5, "l2");
  EXPECT_EQ(judged, 1);
  EXPECT_THAT(machine.confs, SizeIs(1));
  refusal = Status(StatusCode::kUnavailable, Reason::kUnhealthy, "unhealthy cluster");
  deliver(6, "l3");
  const auto refusals = SentOf(FrameKind::kConfRefused);
  ASSERT_THAT(refusals, SizeIs(1));
  const auto refused = DecodeConfRefused(refusals[0]);
  ASSERT_TRUE(refused.ok());
  EXPECT_EQ(refused->sequence, 6u);
  EXPECT_EQ(refused->why, Status(StatusCode::kUnavailable, "told unhealthy cluster"));
}

// Its decision would be based on an outdated applied state.
TEST_F(MembershipTest, ALeaderThatHasNotAppliedItsFirstEntryChangesNothing) {
  machine.is_overloaded = true;
  Start({NodeId(1)});
  Change("l2");
  EXPECT_THAT(answers, ElementsAre("Unavailable: leader changed"));
  EXPECT_EQ(judged, 0);
}

}  // namespace
}  // namespace cairn::replica::membership_test
