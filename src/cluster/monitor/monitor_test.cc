#include "src/cluster/monitor/monitor.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <set>

#include "src/base/text.h"
#include "src/cluster/monitor/json.h"
#include "src/cluster/monitor/screen.h"
#include "src/cluster/monitor/service_rows.h"
#include "src/cluster/monitor/words.h"

namespace cairn::monitor::monitor_test {
namespace {

using cairnpb::Event;
using cairnpb::Member;
using cairnpb::Report;

// Three monitors in virtual time. m1 leads.
class MonitorTest : public testing::Test {
 protected:
  MonitorTest() {
    for (const int id : {1, 2, 3}) {
      shared_.members.push_back({NodeId(id), "m" + std::to_string(id), {}, {}});
      shared_.voters.emplace_back(id);
      vitals_[id].set_version("1.0");
      monitors_.try_emplace(
          id, [this, id] { return Observe(id); },
          [this, id](NodeId to, const std::string& bytes) {
            if (to == NodeId(older_) || !Connected(id, to.value)) return false;
            monitors_.at(to.value).OnVitals(NodeId(id), bytes, shared_.now,
                                            WallMs(to.value) + delay_ms_);
            return true;
          },
          [this](const Report&, Risks* risks) {
            risks->insert(risks->end(), more_risks_.begin(), more_risks_.end());
          });
    }
    Elect(1);
    Run(10);
  }

  bool Connected(uint64_t a, uint64_t b) const {
    return !cut_.contains({a, b}) && !cut_.contains({b, a});
  }
  int64_t WallMs(uint64_t id) { return shared_.unix_ms + ahead_ms_[id]; }
  Observation Observe(uint64_t id) {
    Observation seen = shared_;
    seen.self = NodeId(id);
    seen.unix_ms = WallMs(id);
    seen.vitals = vitals_[id];
    for (const uint64_t peer : {1, 2, 3}) {
      if (peer == id) continue;
      seen.links.push_back({NodeId(peer), {}, env::milliseconds(2 * delay_ms_)});
      if (Connected(id, peer))
        seen.links.back().connected_since = std::max(began_[id], began_[peer]);
    }
    return seen;
  }
  void Run(int seconds) {
    for (int i = 0; i < seconds; ++i) {
      shared_.now = shared_.now + env::seconds(1);
      shared_.unix_ms += 1000;
      for (auto& [id, monitor] : monitors_) {
        vitals_[id].mutable_work()->set_seconds(vitals_[id].work().seconds() + 1);
        if (id != paused_ && id != older_) monitor.Tick();
      }
    }
  }
  void Elect(uint64_t leader) {
    for (auto& [id, vitals] : vitals_) {
      vitals.set_leader(leader);
      vitals.set_term(vitals.term() + 1);
    }
  }
  void Commit(uint64_t index, std::initializer_list<uint64_t> on) {
    for (const uint64_t id : on) {
      vitals_[id].set_last_index(index);
      vitals_[id].set_commit_index(index);
      vitals_[id].set_applied_index(index);
    }
    vitals_[1].clear_followers();
    for (const auto& [id, vitals] : vitals_) {
      auto* follower = vitals_[1].add_followers();
      follower->set_id(id);
      follower->set_match_index(vitals.last_index());
    }
  }
  void Kill(uint64_t id) { cut_.insert({{id, 1}, {id, 2}, {id, 3}}); }
  void Restart(uint64_t id) {
    cut_.clear();
    began_[id] = shared_.now + env::milliseconds(1);
  }

  // As a follower sees it.
  Report CurrentReport(uint64_t id = 2) { return monitors_.at(id).CurrentReport(); }
  std::string Verdict(uint64_t id = 2) {
    const Report report = CurrentReport(id);
    std::string text = Report::Health_Name(report.health());
    for (const auto& problem : report.problems()) text += " " + problem.code();
    return text;
  }
  int64_t Samples(int64_t after_ms) {
    return std::ranges::count(monitors_.at(2).history().Json(after_ms), '[') /
           2;  // each has two lists
  }

  Observation shared_;
  Risks more_risks_;
  std::map<uint64_t, cairnpb::Vitals> vitals_;
  std::map<uint64_t, Monitor> monitors_;
  std::map<uint64_t, env::Time> began_;
  std::set<std::pair<uint64_t, uint64_t>> cut_;
  std::map<uint64_t, int64_t> ahead_ms_;
  int64_t delay_ms_ = 0;
  uint64_t paused_ = 0, older_ = 0;
};

TEST_F(MonitorTest, AMemberThatDiesAndReturnsNeverLooksLikeABrokenLink) {
  Kill(3);
  for (int i = 0; i < 10; ++i, Run(1)) EXPECT_EQ(Verdict(), "DEGRADED member_down");
  EXPECT_EQ(CurrentReport().members(2).unreached_seconds(), 10u);
  EXPECT_EQ(CurrentReport().summary(), "The cluster serves, but cannot spare a voter.");
  Restart(3);
  EXPECT_EQ(Verdict(), "DEGRADED member_connecting");
  Run(1);
  for (int i = 0; i < 10; ++i, Run(1)) EXPECT_EQ(Verdict(), "HEALTHY");
  EXPECT_EQ(CurrentReport().events(0).text(), "m3 is back");
}

TEST_F(MonitorTest, ASurvivorThatHasNotAppliedTheAdmissionOfTheWitnessStillSaysWhatItLacks) {
  Commit(8, {1, 2});
  Kill(1);
  Elect(0);
  Run(10);
  cairnpb::Vitals witness;
  witness.set_version("1.0");
  witness.set_commit_index(15);
  monitors_.at(2).OnVitals(NodeId(3), witness.SerializeAsString(), shared_.now, shared_.unix_ms);
  EXPECT_EQ(Verdict(), "FAILING no_leader copy_out_of_date member_down");
}

TEST_F(MonitorTest, ALeaderCountsOnlyWhileItIsReachedAndHasAMajority) {
  Kill(1);
  EXPECT_EQ(Verdict(), "FAILING no_leader member_down");
  Elect(2);
  EXPECT_EQ(CurrentReport().leader(), "m2");
  Kill(3);
  EXPECT_EQ(Verdict(), "FAILING no_majority member_down member_down");
  EXPECT_FALSE(CurrentReport().has_leader());
}

TEST_F(MonitorTest, AJointConfigurationNeedsBothMajorities) {
  shared_.voters_outgoing = {NodeId(1), NodeId(3)};
  Kill(3);
  EXPECT_EQ(Verdict(), "FAILING no_majority member_down");
}

TEST_F(MonitorTest, AMemberThatHangsIsDownAndDoesNotBlameTheOthers) {
  paused_ = 3;
  Run(30);
  EXPECT_EQ(Verdict(), "DEGRADED member_down");
  EXPECT_EQ(CurrentReport(3).working_voters(), 3u);
}

TEST_F(MonitorTest, AllMembersSeeABrokenLink) {
  cut_ = {{1, 2}};
  vitals_[2].set_leader(0);
  Run(10);
  EXPECT_EQ(Verdict(2), "DEGRADED member_leaderless broken_link");
  EXPECT_EQ(CurrentReport(2).leader(), "m1");
  EXPECT_EQ(CurrentReport(2).members(0).state(), Member::CUT_OFF);
  EXPECT_EQ(Verdict(3), "DEGRADED broken_link member_leaderless broken_link");
}

TEST_F(MonitorTest, TheAgeOfVitalsIsNoLag) {
  for (uint64_t i = 1; i < 20; ++i) {
    Run(1);
    Commit(i * 50'000, {1, 2, 3});
    EXPECT_EQ(Verdict(), "HEALTHY");
    const Report report = CurrentReport();
    for (const Member& member : report.members()) EXPECT_EQ(member.lag(), 0u);
  }
}

TEST_F(MonitorTest, LagIsAProblemOnlyIfItLasts) {
  Commit(10, {1, 2, 3});
  Commit(510, {1, 2});
  Run(2);
  EXPECT_EQ(CurrentReport().members(2).lag(), 500u);
  EXPECT_EQ(Verdict(), "HEALTHY");
  Run(Monitor::kBehindTicks);
  EXPECT_EQ(Verdict(), "DEGRADED member_behind");
}

TEST_F(MonitorTest, ALeaderThatCommitsNothing) {
  vitals_[1].set_last_index(5);
  Run(2);
  EXPECT_EQ(Verdict(), "HEALTHY");
  Run(Monitor::kBehindTicks);
  EXPECT_EQ(Verdict(), "FAILING stalled");
}

TEST_F(MonitorTest, AnOlderProgramMayFollowOrLead) {
  Restart(older_ = 3);
  Commit(10, {1, 2, 3});
  Run(20);
  EXPECT_EQ(Verdict(), "HEALTHY mixed_versions");
  EXPECT_TRUE(CurrentReport().members(2).has_lag());
  EXPECT_FALSE(CurrentReport().members(2).has_version());
  Elect(3);
  Run(20);
  EXPECT_EQ(Verdict(), "HEALTHY mixed_versions");
  EXPECT_EQ(CurrentReport().leader(), "m3");
}

TEST_F(MonitorTest, MembersThatRunButDoNotWork) {
  vitals_[3].set_damage("a checksum is wrong");
  Run(1);
  EXPECT_EQ(Verdict(), "DEGRADED member_damaged");
  vitals_[3].set_stopped("the disk is full");
  Run(1);
  EXPECT_EQ(CurrentReport().problems(0).what(), "m3 has stopped serving (the disk is full).");
  vitals_[2].set_rejoining(true);
  EXPECT_EQ(Verdict(), "FAILING no_majority member_without_vote member_stopped");
}

TEST_F(MonitorTest, SpaceAndAlarms) {
  vitals_[2].set_quota_bytes(1000);
  vitals_[2].set_data_bytes(850);
  EXPECT_EQ(Verdict(), "DEGRADED nearly_full");
  shared_.alarms = {{"NOSPACE", NodeId(2)}, {"NOSPACE", NodeId(3)}, {"CORRUPT", NodeId(9)}};
  EXPECT_EQ(Verdict(), "FAILING corrupt no_space");
  shared_.alarms.pop_back();
  EXPECT_EQ(CurrentReport().events(0).text(), "The alarm CORRUPT was disarmed for 9");
}

TEST_F(MonitorTest, Learners) {
  shared_.members[2].is_learner = true;
  shared_.voters.pop_back();
  shared_.members.push_back({NodeId(0xab), "", {"http://new:2380"}, {}, true});
  EXPECT_EQ(Verdict(), "DEGRADED member_unstarted learner_ready");
  EXPECT_EQ(CurrentReport().problems(0).command(), "cairn member rm ab");
  shared_.members.back().name = "m4";
  EXPECT_EQ(CurrentReport().events(0).text(), "m4 was added");
}

TEST(JournalTest, TheReplayOfTheLogAddsAndRemovesNobody) {
  Journal journal;
  const auto latest = [&](uint64_t applied, uint64_t last, const std::vector<std::string>& names) {
    cairnpb::Vitals own;
    own.set_applied_index(applied);
    own.set_last_index(last);
    Report report;
    for (const std::string& name : names) {
      report.add_members()->set_id(name);
      report.mutable_members()->rbegin()->set_name(name);
    }
    journal.Follow(own, &report);
    return report.events(0).text();
  };
  const std::string started = latest(2, 9, {"m1", "m2"});
  EXPECT_EQ(latest(5, 9, {"m1", "m2", "m3"}), started);
  EXPECT_EQ(latest(8, 8, {"m1", "m3"}), started);
  EXPECT_EQ(latest(9, 12, {"m1", "m3", "m4"}), "m4 was added");
  EXPECT_EQ(latest(10, 12, {"m1", "m4"}), "m3 was removed");
}

TEST_F(MonitorTest, LoadIsTheSumOverAllMembers) {
  for (int i = 1; i <= 15; ++i) {
    for (auto& [id, vitals] : vitals_) {
      cairnpb::Calls* writes = vitals.mutable_work()->mutable_writes();
      writes->set_count(100 * i);
      writes->set_failed(10 * i);
      writes->set_seconds(0.2 * i);
    }
    vitals_[3].mutable_work()->mutable_syncs()->set_count(2 * i);
    vitals_[3].mutable_work()->mutable_syncs()->set_seconds(0.5 * i);
    Run(1);
  }
  EXPECT_EQ(ToJson(CurrentReport().load()),
            R"({"writes_per_second":270,"reads_per_second":0,"failed_writes_per_second":30,)"
            R"("failed_reads_per_second":0,"write_ms":2,"read_ms":null})");
  EXPECT_EQ(Verdict(), "DEGRADED slow_disk");
}

TEST_F(MonitorTest, HistoryHoldsAnHour) {
  Run(3700);
  EXPECT_EQ(Samples(0), 720);
  EXPECT_EQ(Samples(shared_.unix_ms - 60'000), 12);
  shared_.unix_ms -= 600'000;
  Run(5);
  EXPECT_EQ(Samples(shared_.unix_ms), 0);
}

TEST_F(MonitorTest, ElectionsPushOutNoOtherEvents) {
  for (int i = 0; i < 40; ++i, Run(1)) Elect(1 + i % 3);
  EXPECT_EQ(Verdict(), "HEALTHY many_elections");
  ASSERT_EQ(CurrentReport().events_size(), int{Journal::kMostEvents + 1});
  EXPECT_EQ(CurrentReport().events(Journal::kMostEvents).kind(), Event::STARTED);
}

TEST_F(MonitorTest, AHandOverIsOneEvent) {
  Elect(0);
  EXPECT_EQ(CurrentReport().events(0).kind(), Event::NO_LEADER);
  Elect(3);
  EXPECT_EQ(CurrentReport().events(1).text(), "m1 leads in term 1");
}

TEST_F(MonitorTest, AllMembersBlameTheClockThatDiffers) {
  ahead_ms_[3] = 600'000;
  Run(6);
  for (const uint64_t id : {1, 2, 3}) {
    ASSERT_EQ(Verdict(id), "HEALTHY clocks_differ");
    EXPECT_EQ(CurrentReport(id).problems(0).what(),
              "The clock of m3 is 10 min ahead of that of m2.");
  }
  shared_.users = true;
  EXPECT_EQ(Verdict(), "DEGRADED clocks_differ");
  ahead_ms_[3] = 900;
  Run(6);
  EXPECT_EQ(Verdict(), "HEALTHY");
}

TEST_F(MonitorTest, ASlowWayIsNoDifferenceOfClocks) {
  for (const int64_t delay_ms : {3000, 0}) {
    delay_ms_ = delay_ms;
    for (int i = 0; i < 10; ++i, Run(1)) EXPECT_EQ(Verdict(), "HEALTHY");
  }
  // These have waited while m2 was paused.
  cairnpb::Vitals late = vitals_[1];
  for (int64_t age_ms = 9000; age_ms > 2000; age_ms -= 1000) {
    late.set_time_ms(WallMs(1) - age_ms);
    monitors_.at(2).OnVitals(NodeId(1), late.SerializeAsString(), shared_.now, WallMs(2));
  }
  EXPECT_EQ(Verdict(), "HEALTHY");
}

TEST_F(MonitorTest, EachMemberShowsTheDisksAndCertificatesOfTheOthers) {
  cairnpb::Machine& machine = *vitals_[3].mutable_machine();
  machine.add_certificates()->set_ends_ms(-1);
  machine.add_disks()->set_total_bytes(uint64_t{1} << 30);
  machine.mutable_disks(0)->set_free_bytes(240 << 20);
  Run(1);
  EXPECT_EQ(Verdict(), "DEGRADED certificate_expired disk_low");
  const Report report = CurrentReport();
  const auto promise =
      std::ranges::find(report.promises(), "certificates", &cairnpb::Promise::name);
  ASSERT_NE(promise, report.promises().end());
  EXPECT_EQ(promise->state(), cairnpb::Promise::BROKEN);
  EXPECT_NE(Screen(CurrentReport(), false).find("on m3: 240 MiB free of 1 GiB"), std::string::npos);
}

TEST_F(MonitorTest, MalformedVitalsAreIgnored) {
  monitors_.at(2).OnVitals(NodeId(1), "\xff\xff", shared_.now, 0);
  monitors_.at(2).OnVitals(NodeId(77), "", shared_.now, 0);
  EXPECT_EQ(Verdict(), "HEALTHY");
}

TEST_F(MonitorTest, TheScreenFitsAndShowsOnlyText) {
  Kill(1);
  Kill(3);
  EXPECT_LE(std::ranges::count(Screen(CurrentReport(), false), '\n'), 23);
  Report report = CurrentReport();
  report.mutable_members(0)->set_name("begin" + std::string(200, 'x') + "end");
  report.mutable_members(1)->set_name("a\x1b[2J\r\n\xc2\x9b\xff");
  report.set_summary(std::string(200, 'y') + " \x1b]0;title\a");
  const std::string screen = Screen(report, false);
  for (const std::string_view line : Split(screen, '\n'))
    EXPECT_LE(line.size(), kScreenColumns) << line;
  EXPECT_TRUE(
      std::ranges::all_of(screen, [](char c) { return c == '\n' || (c >= ' ' && c <= '~'); }));
  EXPECT_NE(screen.find("xxend  voter"), std::string::npos) << screen;
}

TEST(Words, Examples) {
  EXPECT_EQ(Grouped(1234567), "1,234,567");
  EXPECT_EQ(Rounded(99.99), "100");
  EXPECT_EQ(Size(1536), "1.5 KiB");
  EXPECT_EQ(Span(7199), "119 min");
  EXPECT_EQ(Listed({"a", "b", "c"}), "a, b and c");
  EXPECT_EQ(Printable("Zürich\t"), "Zürich?");
}

// A member describes itself anew each time, but the fixture keeps its vitals.
void SetRow(const ServiceRow& row, cairnpb::Vitals* vitals) {
  vitals->clear_rows();
  vitals->mutable_work()->clear_requests();
  AddRow(row, vitals);
}

TEST_F(MonitorTest, TheRowsOfAServiceAddUpOverTheMembersThatTellThem) {
  EXPECT_EQ(CurrentReport().services_size(), 0);
  // m3 tells no rows, like a member of 0.2.0.
  for (uint64_t second = 1; second <= 10; ++second) {
    for (const uint64_t id : {1, 2}) {
      const uint64_t requests = 100 * id * second;
      SetRow({.service = "Mail",
              .requests = requests,
              .time = env::milliseconds(2 * requests),
              .own = {{"connections", id}},
              .shared = {{"boxes", 6 + id}}},
             &vitals_[id]);
    }
    Run(1);
  }
  for (const uint64_t id : {1, 3}) {
    const std::string screen = Screen(CurrentReport(id), false);
    EXPECT_NE(
        screen.find("\nMail      300 requests/s (2 ms), connections: 3, boxes: 8, on 2 members\n"),
        std::string::npos)
        << screen;
  }
  Kill(1);
  Run(1);
  EXPECT_EQ(CurrentReport(3).services(0).figures(0).value(), 2u);
  EXPECT_EQ(CurrentReport(3).services(0).members(0), "m2");
}

TEST_F(MonitorTest, AServiceIsJudgedByWhatItsClientsGet) {
  ServiceRow row{.service = "Mail"};
  const auto answer = [&](uint64_t failed, uint64_t served) {
    row.requests += failed + served;
    row.failed += failed;
    SetRow(row, &vitals_[3]);
    Run(1);
  };
  Run(10);  // the first election is long past
  answer(2, 100);
  EXPECT_EQ(Verdict(), "HEALTHY");
  answer(1, 0);
  Run(20);
  ASSERT_EQ(Verdict(), "DEGRADED requests_fail");
  EXPECT_TRUE(CurrentReport().problems(0).what().starts_with("Clients of Mail get errors from m3"));
  answer(0, 1);
  EXPECT_EQ(Verdict(), "HEALTHY");
  answer(1, 100);
  answer(0, 100);
  EXPECT_EQ(Verdict(), "DEGRADED requests_fail") << "reads may work while writes fail";
  Run(31);
  answer(1, 0);
  EXPECT_EQ(Verdict(), "HEALTHY");
}

TEST_F(MonitorTest, FailuresThatSomethingElseExplainsAreToldOnlyWhileTheyGoOn) {
  ServiceRow row{.service = "Mail"};
  const auto verdict_after_failures = [&] {
    row.requests = row.failed += 10;
    SetRow(row, &vitals_[1]);
    Run(1);
    EXPECT_NE(Verdict().find("requests_fail"), std::string::npos);
    Run(2);
    return Verdict();
  };
  Run(20);
  Elect(2);
  EXPECT_EQ(verdict_after_failures(), "HEALTHY");
  Run(20);
  shared_.alarms.push_back({"NOSPACE", NodeId(1)});
  EXPECT_EQ(verdict_after_failures(), "FAILING no_space");
  shared_.alarms.clear();
  Run(7);
  EXPECT_EQ(verdict_after_failures(), "HEALTHY") << "timeouts come late";
  Run(20);
  EXPECT_EQ(verdict_after_failures(), "DEGRADED requests_fail");
  Kill(3);
  Run(1);
  Restart(3);
  Run(1);
  EXPECT_EQ(Verdict(), "HEALTHY") << "clients notice a problem first";
  Run(20);
  more_risks_.push_back({"late", "Mail", {cairnpb::Problem::WARNING, "late", "It is.", "Wait."}});
  EXPECT_EQ(verdict_after_failures(), "DEGRADED requests_fail late");
}

TEST_F(MonitorTest, WhatALearnerRefusesIsNoFailure) {
  shared_.members[2].is_learner = true;
  shared_.voters.pop_back();
  Run(20);
  SetRow({.service = "Mail", .requests = 10, .failed = 10}, &vitals_[3]);
  Run(2);
  EXPECT_EQ(Verdict().find("requests_fail"), std::string::npos);
  SetRow({.service = "Mail", .requests = 20, .failed = 20}, &vitals_[3]);
  shared_.members[2].is_learner = false;
  shared_.voters.emplace_back(3);
  for (int second = 0; second < 6; ++second) {
    Run(1);
    EXPECT_EQ(Verdict(), "HEALTHY");
  }
  SetRow({.service = "Mail", .requests = 30, .failed = 30}, &vitals_[3]);
  Run(2);
  EXPECT_EQ(Verdict(), "DEGRADED requests_fail");
}

TEST_F(MonitorTest, AServiceAddsRisks) {
  more_risks_.push_back(
      {"mail is late", "Mail", {cairnpb::Problem::WARNING, "late", "It is.", "Wait."}});
  EXPECT_EQ(Verdict(), "DEGRADED late");
}

}  // namespace
}  // namespace cairn::monitor::monitor_test
