// How a group loop reaches the transport and the log, and that loops do not wait for each other.
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "src/cluster/member/loops/loop_log.h"
#include "src/cluster/member/loops/loop_sender.h"
#include "src/cluster/member/store_handle.h"
#include "src/cluster/member/trio_harness.h"

namespace cairn::member::loops_test {
namespace {

using env::seconds;

constexpr NodeId kPeer(2);
constexpr GroupId kGroup(2);

class GroupLoopIo : public ::testing::Test, public transport::Sender {
 protected:
  GroupLoopIo() {
    loop_->Start();
    queue_.SetConnected(true);
    sender_.SetQueue(kPeer, &queue_);
  }
  void OnLoop(env::Task task) {
    loop_->env().executor.Post(std::move(task));
    world_.RunFor(env::milliseconds(100));
  }
  bool Say(const std::string& text) {
    return sender_.Send(kPeer, transport::Channel::kBulk, {1, text, {}});
  }
  bool Send(NodeId, transport::Channel, transport::Frame frame) override {
    if (has_room_) sent_ += frame.head;
    return has_room_;
  }
  void Flush() override {}
  void Append(uint64_t index) {
    const raft::Entry entry{Term(1), LogIndex(index), raft::EntryType::kNormal,
                            SharedBytes::Copy("x")};
    log_->Append({kGroup, raft::HardState{Term(1), kPeer, LogIndex()}, {entry}, true},
                 [this, index](const Status& status) {
                   EXPECT_FALSE(main_.IsCurrent());
                   if (status.ok()) durable_.push_back(index);
                 });
  }

  env::sim::World world_{1};
  env::sim::Process& main_ =
      world_.AddHost("m").Start([](env::sim::Process& p) { p.OnDeath([] {}); });
  const std::unique_ptr<env::SideLoop> loop_ = env::sim::SimLoops(main_).NewLane(1);
  PeerQueue queue_{main_, *this, kPeer};
  RefusedFrames refused_;
  LoopSender sender_{main_, refused_};
  const std::unique_ptr<wal::Wal> wal_ =
      wal::Wal::Open(main_.env(), {.directory = "/wal", .segment_bytes = 64 << 10}).value();
  Status refusal_;
  const std::unique_ptr<wal::Wal> log_ =
      NewLoopLog(loop_->env().executor, main_, *wal_, kGroup, LogOfGroup::Read(*wal_, kGroup, true),
                 &refusal_);
  bool has_room_ = true;
  std::string sent_;
  std::vector<uint64_t> durable_;
};

TEST_F(GroupLoopIo, AcceptedFramesWaitForRoomAndLaterOnesAreRefused) {
  has_room_ = false;
  OnLoop([this] { EXPECT_TRUE(Say("a") && Say("b")); });
  OnLoop([this] { EXPECT_FALSE(Say("c")); });
  has_room_ = true;
  world_.RunFor(env::milliseconds(100));
  OnLoop([this] { EXPECT_TRUE(Say("d")); });
  EXPECT_EQ(sent_, "abd");
  EXPECT_EQ(refused_.Lock()->at(kPeer), 1U);
}

TEST_F(GroupLoopIo, WaitingFramesEndWithTheirConnection) {
  has_room_ = false;
  OnLoop([this] { Say("a"); });
  queue_.SetConnected(false);
  has_room_ = true;
  OnLoop([this] { Say("b"); });
  queue_.SetConnected(true);
  OnLoop([this] { Say("c"); });
  EXPECT_EQ(sent_, "c");
}

TEST_F(GroupLoopIo, WritesCutsAndFiguresCross) {
  OnLoop([this] {
    Append(1);
    Append(2);
  });
  EXPECT_EQ(durable_, (std::vector<uint64_t>{1, 2}));
  OnLoop([this] {
    (void)log_->ReachOf(kGroup);
    log_->Cut(kGroup, {Term(1), LogIndex(1)});
  });
  EXPECT_GT(log_->RetainedBytes(kGroup), 0U);
  EXPECT_EQ(wal_->Recovered(kGroup).log.base.index, LogIndex(1));
  const uint64_t written = log_->RetainedBytes(kGroup);
  OnLoop([this] {
    log_->Cut(kGroup, {Term(1), LogIndex(2)});
    (void)log_->ReachOf(kGroup);
  });
  EXPECT_EQ(log_->RetainedBytes(kGroup), 0U);
  EXPECT_EQ(log_->WrittenBytes(kGroup), written);
}

TEST_F(GroupLoopIo, AReadFindsAWriteThatIsStillOnItsWay) {
  size_t read = 0;
  OnLoop([&] {
    Append(1);
    log_->ReadAsync(
        kGroup, LogIndex(1), LogIndex(1), 100,
        [&](const Result<std::vector<raft::Entry>>& got) { read = got.value().size(); });
  });
  EXPECT_EQ(read, 1U);
}

TEST_F(GroupLoopIo, NoWriteGetsPastTheMainLoopsRefusal) {
  refusal_ = Status(StatusCode::kUnavailable, "refused");
  OnLoop([this] { Append(1); });
  EXPECT_TRUE(durable_.empty());
  EXPECT_EQ(wal_->Recovered(kGroup).log.last, LogIndex());
}

class FourLoops : public ::testing::Test, public TrioBase {
 protected:
  FourLoops() : TrioBase(1) {
    for (size_t i = 0; i < kMembers; ++i) {
      Start(i, [](MemberOptions& o, env::sim::Process&) { o.loops.count = 4; });
    }
    world_.RunFor(seconds(10));
  }
  ~FourLoops() override { End(); }

  // Runs `call(view, deadline, done)` on a loop of member 0, and waits for `done`.
  template <class Call>
  Status Await(env::Lane lane, Call call) {
    const auto outcome = std::make_shared<std::optional<Status>>();
    HostView& view = processes_[0]->On(lane);
    view.executor().Post([&] {
      call(view, view.executor().Now() + seconds(10),
           [outcome](const auto& got) { *outcome = got.status(); });
    });
    Until([&] { return outcome->has_value(); });
    return outcome->value_or(Status(StatusCode::kUnknown, "no answer"));
  }
  // Returns once member 0 serves it.
  GroupId Create(const std::string& name, env::Lane from) {
    EXPECT_EQ(OkStatus(), Await(from, [&](HostView& view, env::Time by, const auto& done) {
                view.admin().Create({.name = name}, by, done);
              }));
    const placement::StoreRecord* store = processes_[0]->On(from).stores().Find(name);
    CHECK(store != nullptr, "the asker's own view must show an acknowledged change");
    const GroupId id = store->group;
    EXPECT_TRUE(Until([&] { return processes_[0]->On(from).StatusOf(id).leader != kNobody; }));
    return id;
  }
  Status Put(GroupId id) {
    return Await(env::kMainLoop, [&](HostView& view, env::Time by, const auto& done) {
      StoreHandle(view, id).Propose(Command(command::Kind::kPut, PutOf("k")), by, done);
    });
  }
  void StallEverywhere(env::Lane lane) {
    for (env::sim::Host* host : hosts_) host->process()->loops()[lane]->StallFor(seconds(600));
  }
};

TEST_F(FourLoops, AStoreWorksWhileAllOtherGroupLoopsStandStill) {
  const GroupId id = Create("a", env::kMainLoop);
  const env::Lane own = processes_[0]->LaneOf(id);
  ASSERT_NE(own, processes_[0]->lane());
  for (env::Lane lane = 1; lane <= 4; ++lane) {
    if (lane != own) StallEverywhere(lane);
  }
  for (int n = 0; n < 5; ++n) {
    EXPECT_EQ(Put(id), OkStatus());
    world_.RunFor(seconds(3));
  }
}

TEST_F(FourLoops, EachLoopCanCreateAStoreAndSeesOnlyItsOwnCopies) {
  for (env::Lane from = 0; from <= 4; ++from)
    EXPECT_EQ(Put(Create("s" + std::to_string(from), from)), OkStatus());
  size_t copies = 0;
  for (HostView* view : processes_[0]->views()) {
    for (const StoreCopy* copy : view->OpenGroups()) {
      EXPECT_EQ(view->LaneOf(copy->id()), view->lane());
      ++copies;
    }
  }
  EXPECT_EQ(copies, 6U);
  EXPECT_TRUE(processes_[0]->On(env::kMainLoop).OpenGroups().empty());
}

TEST_F(FourLoops, AskAllLeavesOutALoopThatIsLate) {
  StallEverywhere(3);
  std::vector<std::optional<int>> answers;
  HostView& main = processes_[0]->On(env::kMainLoop);
  main.executor().Post([&] {
    main.AskAll<int>(
        main.executor().Now() + seconds(1), [](HostView& view) { return int{view.lane()}; },
        [&](std::vector<std::optional<int>> got) { answers = std::move(got); });
  });
  world_.RunFor(seconds(2));
  EXPECT_EQ(answers, (std::vector<std::optional<int>>{0, 1, 2, std::nullopt, 4}));
}

}  // namespace
}  // namespace cairn::member::loops_test
