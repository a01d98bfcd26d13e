// What an operator reads at --log-level=warn, with whole members in simulated time.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "src/cluster/member/trio_harness.h"
#include "src/operations/logs/log_line.h"
#include "src/operations/logs/trouble_log.h"

namespace cairn::logging::trouble_log_sim_test {
namespace {

using env::seconds;
using ::testing::HasSubstr;

// Reads the log of m0.
class TroubleLogTest : public ::testing::Test, public member::TrioBase {
 protected:
  TroubleLogTest() : TrioBase(1) {}
  ~TroubleLogTest() override { End(); }

  void SetUp() override {
    for (size_t i = 0; i < kMembers; ++i) Begin(i);
    world_.RunFor(seconds(20));
    ASSERT_NE(members_[0]->replica().leader(), kNobody);
    names_.SetSelf(first_[0].id, "m0");
    log::SetSink(
        [this](log::Level level, std::string_view message, std::span<const log::Field> fields) {
          if (world_.running() == nullptr || world_.running()->name() != "m0") return;
          lines_.push_back(
              FormatLogLine(config::LogFormat::kText, {0, level, message, fields}, names_));
        },
        log::Level::kWarn);
    On(0, [this] {
      TroubleLog::Options options{.listed = first_, .quota_used = [this] { return quota_used_; }};
      for (size_t i = 0; i < kMembers; ++i) options.listed[i].name = hosts_[i]->name();
      troubles_.emplace(*hosts_[0]->process(), *processes_[0], names_, options);
    });
  }
  void TearDown() override {
    On(0, [this] { troubles_.reset(); });
    if (HasFailure()) ADD_FAILURE() << ::testing::PrintToString(lines_);
  }

  void Begin(size_t i) {
    Start(i, [](member::MemberOptions&, env::sim::Process&) {});
  }
  void On(size_t i, env::Task task) {
    hosts_[i]->process()->Post(std::move(task));
    world_.RunFor(seconds(1));
  }
  void MakeLeader(size_t to) {
    for (size_t i = 0; i < kMembers; ++i) {
      if (members_[i]->replica().leader() != first_[i].id || i == to) continue;
      On(i,
         [&] { members_[i]->replica().TransferLeadership(first_[to].id, [](const Status&) {}); });
    }
  }
  void SetAlarm(etcdserverpb::AlarmRequest::AlarmAction action) {
    etcdserverpb::AlarmRequest request;
    request.set_action(action);
    request.set_memberid(first_[2].id.value);
    request.set_alarm(etcdserverpb::NOSPACE);
    ASSERT_TRUE(ProposeAndWait(2, command::Kind::kAlarm, request).ok());
  }

  std::string Named(size_t i) const {
    return hosts_[i]->name() + '(' + log::Hex(first_[i].id.value) + ')';
  }
  // Up to the minute.
  std::string Now() const { return Timestamp(hosts_[0]->process()->UnixNanos(), 0).substr(0, 17); }
  int64_t Count(const std::string& words) const {
    return std::ranges::count_if(
        lines_, [&](const std::string& line) { return line.find(words) != std::string::npos; });
  }

  LogNames names_;
  std::optional<TroubleLog> troubles_;
  std::vector<std::string> lines_;
  double quota_used_ = 0;
};

TEST_F(TroubleLogTest, ALostMajorityIsToldEveryMinuteAndItsEndOnce) {
  const std::string first_gone = Now();
  Kill(1);
  world_.RunFor(seconds(120));
  EXPECT_EQ(Count("no majority"), 0);
  const std::string second_gone = Now();
  Kill(2);
  world_.RunFor(seconds(20));
  EXPECT_EQ(Count("no majority"), 1);

  lines_.clear();
  world_.RunFor(seconds(600));
  EXPECT_EQ(lines_.size(), 10u);
  EXPECT_EQ(Count(Named(0) + " no majority: writes, linearizable reads"), 10);
  EXPECT_EQ(Count("1 of 3"), 10);
  EXPECT_EQ(Count(Named(1) + " since " + first_gone), 10);
  EXPECT_EQ(Count(Named(2) + " since " + second_gone), 10);
  EXPECT_EQ(Count("docs/operating/recovery.md"), 10);

  lines_.clear();
  Begin(1);
  world_.RunFor(seconds(130));
  ASSERT_EQ(lines_.size(), 2u);
  EXPECT_THAT(lines_[0], HasSubstr("connected to a peer  peer=" + Named(1)));
  EXPECT_THAT(lines_[1], HasSubstr("a majority has a leader again"));
}

TEST_F(TroubleLogTest, ALeaderThatIsCutOffSaysSo) {
  MakeLeader(0);
  Cut(0);
  world_.RunFor(seconds(15));
  EXPECT_EQ(Count("no majority"), 1);
  world_.network().HealAll();
  world_.RunFor(seconds(15));
  EXPECT_EQ(Count("has a leader again"), 1);
}

TEST_F(TroubleLogTest, ARestartOfTheLeaderIsTwoLines) {
  MakeLeader(1);
  Kill(1);
  world_.RunFor(seconds(5));
  Begin(1);
  world_.RunFor(seconds(70));
  ASSERT_EQ(lines_.size(), 2u);
  EXPECT_THAT(lines_[0], HasSubstr("lost the connection to a peer  peer=" + Named(1)));
  EXPECT_THAT(lines_[1], HasSubstr("connected to a peer  peer=" + Named(1)));
}

TEST_F(TroubleLogTest, MembersWithFailedDisksAreNotCalledMissing) {
  const auto fill_disk = [this](size_t i) {
    On(i, [this, i] {
      hosts_[i]->disk().faults().capacity_bytes = 0;  // or the member would restart
      members_[i]->replica().Stop({StatusCode::kResourceExhausted, "disk full"});
    });
  };
  for (const size_t i : {1, 2}) fill_disk(i);
  world_.RunFor(seconds(90));
  EXPECT_EQ(Count("no leader: writes"), 2);
  EXPECT_EQ(Count("missing=none"), 2);

  fill_disk(0);
  lines_.clear();
  world_.RunFor(seconds(130));
  EXPECT_EQ(lines_.size(), 2u);
  EXPECT_EQ(Count("still serves nobody"), 2);
  EXPECT_EQ(Count("disk full"), 2);
}

TEST_F(TroubleLogTest, AnAlarmOfAnotherMemberIsToldUntilItEnds) {
  SetAlarm(etcdserverpb::AlarmRequest::ACTIVATE);
  world_.RunFor(seconds(70));
  SetAlarm(etcdserverpb::AlarmRequest::DEACTIVATE);
  world_.RunFor(seconds(70));
  EXPECT_EQ(Count("NOSPACE is on"), 2);
  EXPECT_EQ(Count("NOSPACE is off again  raised-for=" + Named(2)), 1);
}

TEST_F(TroubleLogTest, ManyElectionsAreToldOnce) {
  for (size_t i = 0; i < 8; ++i) MakeLeader(i % kMembers);
  world_.RunFor(seconds(190));
  ASSERT_EQ(lines_.size(), 2u);
  EXPECT_THAT(lines_[0], HasSubstr("changes often"));
  EXPECT_THAT(lines_[1], HasSubstr("steady again"));
}

TEST_F(TroubleLogTest, ANearlyFullQuotaIsToldOnce) {
  for (const double used : {0.875, 0.75, 0.875, 0.5}) {
    quota_used_ = used;
    world_.RunFor(seconds(61));
  }
  ASSERT_EQ(lines_.size(), 2u);
  EXPECT_THAT(lines_[0], HasSubstr("nearly fills the space quota  percent=87"));
  EXPECT_THAT(lines_[1], HasSubstr("room again"));
}

}  // namespace
}  // namespace cairn::logging::trouble_log_sim_test
