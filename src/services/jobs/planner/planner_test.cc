#include "src/services/jobs/planner/planner.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <climits>
#include <deque>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "src/objects/ledger/tokens.h"
#include "src/services/jobs/planner/worker_rights.h"
#include "src/services/jobs/records/jobs_harness.h"

namespace cairn::jobs {
namespace planner_test {

using Running = jobspb::Beat::Running;
using ::testing::ElementsAre;
using ::testing::IsEmpty;
using ::testing::SizeIs;

// It follows the rules of calls.h. Its attempts run until the test ends them.
struct FakeWorker {
  jobspb::Beat beat;
  bool alive = true;
  int beats = 0;
  std::map<std::string, Running> running;  // by task, such as "m0"
  std::map<uint64_t, jobspb::Beat::Known> jobs;
  std::map<uint32_t, jobspb::Places::Place> places;

  std::vector<std::string> Tasks() const {
    std::vector<std::string> names;
    names.reserve(running.size());
    for (const auto& [name, told] : running) names.push_back(name);
    return names;
  }
};

class Planning : public ::testing::Test, public JobsHarness {
 protected:
  Planning() {
    static_cast<Machine&>(machine()).SetObserver(
        [this](const RecordChange& change) { planner_->OnChange(change); });
    NewLeader();
  }

  using JobsHarness::Run;

  void NewLeader() {
    const auto propose = [this](std::string command, QueryAnswer done) {
      executor().Post([this, command = std::move(command), done = std::move(done)]() mutable {
        done(Apply(command));
      });
    };
    Planner::Parts parts{executor(), store(), propose, clock_};
    parts.may_delete_by_age = [this] { return !restored_; };
    parts.term = ++term_;
    planner_.emplace(parts, options_);
    for (FakeWorker& worker : workers_) Beat(worker);
  }
  void Pass(env::Duration time = env::milliseconds(20)) {
    world().RunFor(time);
    now = executor().UnixNanos() / 1'000'000;
  }

  FakeWorker& AddWorker(uint32_t slots, const std::string& node = "") {
    FakeWorker& worker = workers_.emplace_back();
    worker.beat.set_session(OpenSession().value);
    worker.beat.set_name("w" + std::to_string(workers_.size()));
    worker.beat.set_address(worker.beat.name() + ":1");
    worker.beat.set_node(node);
    worker.beat.set_slots(slots);
    Beat(worker);
    Pass();
    return worker;
  }
  void Beat(FakeWorker& worker) {
    if (!worker.alive) return;
    ++worker.beats;
    worker.beat.set_sequence(worker.beat.sequence() + 1);
    jobspb::Beat beat = worker.beat;
    for (const auto& [name, told] : worker.running) *beat.add_running() = told;
    for (const auto& [id, known] : worker.jobs) *beat.add_jobs() = known;
    planner_->OnQuery(
        EncodeBeat(beat), [this, &worker, sequence = beat.sequence()](const auto& bytes) {
          executor().Schedule(executor().Now() + env::milliseconds(1),
                              [this, &worker, sequence, bytes] {
                                if (!worker.alive || sequence != worker.beat.sequence()) return;
                                if (lost_orders_ > 0 && !bytes->empty()) {
                                  --lost_orders_;
                                } else {
                                  Obey(worker, *DecodeOrders(bytes));
                                }
                                Beat(worker);
                              });
        });
  }
  void Obey(FakeWorker& worker, const jobspb::Orders& orders) {
    for (const uint64_t job : orders.ended_jobs()) worker.jobs.erase(job);
    for (const uint64_t id : orders.cancel()) {
      std::erase_if(worker.running, [id](auto& item) { return item.second.attempt().id() == id; });
    }
    for (const jobspb::Briefing& briefing : orders.briefings()) {
      worker.jobs[briefing.job()].set_job(briefing.job());
    }
    for (const jobspb::Places& news : orders.places()) {
      jobspb::Beat::Known& known = worker.jobs.at(news.job());
      if (known.epoch() != news.epoch()) worker.places.clear();
      known.set_epoch(news.epoch());
      known.set_next(news.next());
      for (const auto& place : news.places()) worker.places[place.map()] = place;
    }
    for (const jobspb::Assignment& assignment : orders.start()) {
      const jobspb::TaskId& task = assignment.attempt().task();
      EXPECT_TRUE(worker.jobs.contains(task.job()));
      EXPECT_EQ(assignment.offset(), task.reduce() ? 0 : task.index());
      Running told;
      *told.mutable_attempt() = assignment.attempt();
      told.set_memory_bytes(
          planner_->task_table().live().at(task.job()).stage(task.reduce()).memory_bytes);
      if (task.reduce()) told.set_phase(Running::FETCHING);
      const std::string name = std::string(task.job() - 1, '+') + (task.reduce() ? "r" : "m");
      EXPECT_TRUE(worker.running.emplace(name + std::to_string(task.index()), told).second);
    }
    EXPECT_LE(worker.running.size(), worker.beat.slots());
  }
  // With the checksum 0 it fails.
  void End(FakeWorker& worker, const std::string& task, uint64_t checksum = 7) {
    ASSERT_TRUE(worker.running.contains(task)) << task;
    const jobspb::Attempt attempt = worker.running.extract(task).mapped().attempt();
    jobspb::Report report = checksum == 0 ? Failure(attempt) : Success(attempt, checksum);
    report.set_session(worker.beat.session());
    report.set_worker(worker.beat.name());
    report.set_millis(100);
    if (checksum != 0) report.mutable_success()->set_address(worker.beat.address());
    EXPECT_EQ(Send(report), jobspb::Reply::ACCEPTED);
    Pass();
  }
  void Ask(const std::string& key, jobspb::Inquiry inquiry, std::optional<jobspb::Answer>* answer) {
    inquiry.mutable_caller()->set_access_key(key);
    planner_->OnQuery(EncodeInquiry(inquiry),
                      [answer](const auto& bytes) { *answer = *DecodeAnswer(bytes); });
    Pass();
  }

  membership::MajorityClock clock_{executor()};
  PlannerOptions options_;
  int lost_orders_ = 0;
  uint64_t term_ = 0;
  std::deque<FakeWorker> workers_;
  bool restored_ = false;
  std::optional<Planner> planner_;
};

TEST_F(Planning, AJobRunsWithoutWaitingForATimer) {
  FakeWorker& worker = AddWorker(1);
  lost_orders_ = 1;
  const uint64_t job = Submit(1, 1);
  Pass();
  End(worker, "m0");
  EXPECT_EQ(worker.places.at(0).address(), "w1:1");
  std::optional<jobspb::Answer> answer;
  jobspb::Inquiry inquiry;
  inquiry.set_job("1");
  inquiry.set_wait(true);
  Ask("joe", inquiry, &answer);
  EXPECT_FALSE(answer.has_value());
  End(worker, "r0");
  ASSERT_TRUE(answer.has_value());
  EXPECT_EQ(answer->jobs(0).state(), jobspb::Job::SUCCEEDED);
  EXPECT_EQ(answer->jobs(0).counters(0).value(), 2);
  EXPECT_EQ(Job(job).swept(), StepsToClean(Job(job)));
  EXPECT_THAT(worker.jobs, IsEmpty());

  worker.beats = 0;
  Pass(env::seconds(5));
  EXPECT_LE(worker.beats, 10);
}

TEST_F(Planning, MapsGoNearTheirInputAndJobsShareTheSlots) {
  FakeWorker& far = AddWorker(2);
  FakeWorker& near = AddWorker(1, "n1");
  Submit(1, 0);
  Pass();
  EXPECT_THAT(near.Tasks(), ElementsAre("m0"));
  Submit(9, 0, "second");
  Pass();
  EXPECT_THAT(far.Tasks(), ElementsAre("+m0", "+m1"));
  Submit(9, 0, "third");
  End(far, "+m0");
  EXPECT_THAT(far.Tasks(), ElementsAre("++m0", "+m1"));
}

TEST_F(Planning, ANewLeaderLearnsOfTheAttempts) {
  FakeWorker& first = AddWorker(2);
  Submit(3, 1);
  Pass();
  End(first, "m0");
  NewLeader();
  FakeWorker& second = AddWorker(2);
  Pass(env::seconds(2));
  EXPECT_THAT(first.Tasks(), ElementsAre("m1", "m2"));
  EXPECT_THAT(second.Tasks(), ElementsAre("r0"));
  EXPECT_THAT(second.places, SizeIs(1));
}

TEST_F(Planning, ANewLeaderRepeatsNoNumberOfAnAttempt) {
  FakeWorker& cut_off = AddWorker(1);
  Submit(1, 0);
  Pass();
  EXPECT_EQ(cut_off.running.at("m0").attempt().number(), 0u);
  cut_off.alive = false;
  NewLeader();
  FakeWorker& other = AddWorker(2);
  Submit(1, 0, "second");
  Pass(env::seconds(2));
  EXPECT_EQ(other.running.at("m0").attempt().number(), 2000u);
  EXPECT_EQ(other.running.at("+m0").attempt().number(), 0u);
}

TEST_F(Planning, ASlowTaskGetsOneSecondAttemptAndTheLoserIsCancelled) {
  FakeWorker& slow = AddWorker(3);
  Submit(2, 0);
  Pass();
  End(slow, "m0");
  Pass(options_.slow_after + options_.hold);
  EXPECT_THAT(slow.Tasks(), ElementsAre("m1"));
  FakeWorker& other = AddWorker(1);
  FakeWorker& third = AddWorker(1);
  EXPECT_THAT(third.Tasks(), IsEmpty());
  End(other, "m1");
  EXPECT_THAT(slow.Tasks(), IsEmpty());
}

TEST_F(Planning, AFailedTaskWaitsForAnotherWorker) {
  FakeWorker& broken = AddWorker(1);
  FakeWorker& busy = AddWorker(1);
  Submit(2, 0);
  Pass();
  End(broken, "m0", 0);
  EXPECT_THAT(broken.Tasks(), IsEmpty());
  busy.alive = false;
  Pass(options_.silent_after + options_.hold);
  EXPECT_EQ(broken.running.at("m0").attempt().number(), 1u);
}

TEST_F(Planning, LostMapsRunAgainAndAWaitingReduceGivesWay) {
  FakeWorker& dies = AddWorker(1);
  const uint64_t job = Submit(1, 1);
  Pass();
  FakeWorker& lives = AddWorker(1);
  dies.alive = false;  // after its report
  End(dies, "m0");
  Pass(options_.silent_after + options_.hold);
  End(lives, "m0");
  EXPECT_EQ(lives.places.at(0).address(), "w2:1");

  // Its only slot goes back to the map, which now differs.
  Running::Complaint& complaint = *lives.running.at("r0").add_complaints();
  complaint.set_attempt(lives.places.at(0).attempt());
  Beat(lives);
  Pass();
  End(lives, "m0", 8);
  EXPECT_EQ(lives.running.at("r0").attempt().round(), 1u);
  EXPECT_EQ(lives.places.at(0).checksum(), 8u);
  EXPECT_EQ(ReadTask(store(), job, true, 0)->failures(), 0u);
}

TEST_F(Planning, ATaskThatTakesItsWorkersDownFailsItsJob) {
  const uint64_t job = Submit(1, 0);
  for (uint32_t i = 0; i < Job(job).max_machine_failures(); ++i) {
    FakeWorker& worker = AddWorker(1);
    Pass(options_.grace + options_.hold);
    EXPECT_THAT(worker.Tasks(), ElementsAre("m0"));
    worker.alive = false;
    Pass(options_.silent_after + options_.hold);
  }
  EXPECT_EQ(Job(job).state(), jobspb::Job::FAILED);
  EXPECT_THAT(Job(job).trouble().message(), ::testing::HasSubstr("map 0. The last was w3"));
}

TEST_F(Planning, AFileThatEveryReduceHasIsNotMadeAgain) {
  FakeWorker& mapper = AddWorker(1);
  const uint64_t job = Submit(2, 1);
  Pass();
  End(mapper, "m0");
  FakeWorker& reducer = AddWorker(1);
  End(mapper, "m1");
  reducer.running.at("r0").set_phase(Running::WORKING);
  mapper.alive = false;
  Pass(2 * options_.silent_after);
  EXPECT_EQ(ReadTask(store(), job, false, 0)->state(), jobspb::Task::DONE);
  reducer.running.at("r0").set_phase(Running::FETCHING);
  Pass(2 * options_.hold);
  EXPECT_THAT(reducer.Tasks(), ElementsAre("m0"));
}

TEST_F(Planning, TheShuffleBeginsEarlyButLeavesMostSlotsToMaps) {
  FakeWorker& worker = AddWorker(4);
  Submit(8, 4);
  Pass();
  End(worker, "m0");
  End(worker, "m1");
  EXPECT_THAT(worker.Tasks(), ElementsAre("m2", "m3", "m4", "r0"));
  EXPECT_THAT(worker.places, SizeIs(2));
}

TEST_F(Planning, OnlyTheAccountSeesItsJobs) {
  AddJobsKey("eve", "e");
  Submit(1, 0);
  Pass(options_.grace);
  std::optional<jobspb::Answer> answer;
  jobspb::Inquiry inquiry;
  inquiry.set_list(true);
  Ask("eve", inquiry, &answer);
  EXPECT_THAT(answer->jobs(), IsEmpty());
  Ask("joe", inquiry, &answer);
  ASSERT_THAT(answer->jobs(), SizeIs(1));
  EXPECT_TRUE(answer->has_slots() && answer->slots() == 0);
  inquiry.set_job(answer->jobs(0).id());
  inquiry.mutable_log();
  Ask("eve", inquiry, &answer);
  EXPECT_EQ(answer->trouble().kind(), jobspb::Trouble::NO_SUCH_JOB);
  inquiry.set_job("job_5_0001");  // of the time before a restore
  Ask("joe", inquiry, &answer);
  EXPECT_EQ(answer->trouble().kind(), jobspb::Trouble::NO_SUCH_JOB);
}

TEST_F(Planning, NothingStaysForEver) {
  options_.abandon_after = options_.keep_at_least = env::seconds(2);
  options_.keep = env::seconds(10);
  options_.max_kept = 1;
  NewLeader();
  Pass();
  jobspb::Command half = Submission(1, 0, "half");
  half.mutable_prepare()->clear_description();
  const uint64_t abandoned = Run(half).job();
  const uint64_t older = Submit(0, 0, "older"), newer = Submit(0, 0, "newer");
  Pass(env::seconds(1));
  EXPECT_EQ(Job(older).state(), jobspb::Job::SUCCEEDED);
  Pass(env::seconds(3));
  EXPECT_EQ(Job(abandoned).id() + Job(older).id(), 0u);
  EXPECT_EQ(Job(newer).id(), newer);
  restored_ = true;
  Pass(env::seconds(7));
  EXPECT_EQ(Job(newer).id(), newer);
  restored_ = false;
  Pass(env::seconds(3));
  EXPECT_EQ(JobsRecords(), 1u);
  EXPECT_EQ(Purge(), 1000u);
}

class Sharing : public Planning {
 protected:
  // Its maps need 16 MiB more. Its account is "e" if `other` is set, which reads a bucket of its own.
  uint64_t SubmitWith(uint32_t maps, int mebibytes, bool other = false) {
    jobspb::Command command = Submission(maps, 0, "out" + std::to_string(++outputs_));
    jobspb::Prepare& step = *command.mutable_prepare();
    *step.mutable_description()->mutable_properties() =
        ListOfProperties({{std::string(property::kInput), "s3://b/in"},
                          {std::string(property::kOutput), "s3://b/out"},
                          {std::string(property::kMapper), "cat"},
                          {std::string(property::kReduces), "0"},
                          {"mapreduce.map.memory.mb", std::to_string(mebibytes)}});
    if (other) {
      AddJobsKey("eve", "e");
      catalogpb::Write create;
      create.mutable_caller()->set_access_key("eve");
      create.set_bucket("eves");
      create.set_create_bucket(true);
      EXPECT_EQ(Try(create), catalogpb::OK);
      *step.mutable_caller() = create.caller();
      step.mutable_begin()->set_bucket("eves");
      step.mutable_sources(0)->mutable_bundle()->set_data("input");
    }
    const jobspb::Reply reply = Run(command);
    EXPECT_TRUE(reply.started()) << reply.trouble().message();
    Pass();
    return reply.job();
  }
  FakeWorker& AddWorkerWith(uint32_t slots, uint64_t mebibytes) {
    FakeWorker& worker = AddWorker(slots);
    worker.beat.set_memory_bytes(mebibytes << 20);
    worker.beat.set_disk_bytes(100);
    Pass(options_.grace);
    return worker;
  }
  std::string WaitsFor(uint64_t job) {
    Pass(options_.grace + 2 * options_.hold);
    return planner_->task_table().live().at(job).waits_for;
  }

  int outputs_ = 0;
};

TEST_F(Sharing, AnAccountGetsItsHalfHoweverManyJobsTheOtherHas) {
  FakeWorker& worker = AddWorkerWith(5, 10'000);
  for (int i = 0; i < 5; ++i) SubmitWith(1, 100);
  const uint64_t late = SubmitWith(9, 100, /*other=*/true);
  EXPECT_EQ(WaitsFor(late), "a free slot");
  Pass(5 * options_.preempt_after);
  EXPECT_THAT(worker.Tasks(), ElementsAre("+++++m0", "+++++m1", "++m0", "+m0", "m0"));
  EXPECT_EQ(planner_->counts().preemptions, 2U);
}

TEST_F(Sharing, ALargeTaskTakesTheMemoryOfSeveralSmallOnes) {
  FakeWorker& worker = AddWorkerWith(20, 600);
  SubmitWith(20, 84);
  EXPECT_THAT(worker.Tasks(), SizeIs(6));
  EXPECT_EQ(WaitsFor(SubmitWith(2, 284, /*other=*/true)), "300 MiB of a worker's memory");
  Pass(5 * options_.preempt_after);
  EXPECT_TRUE(worker.running.contains("+m0"));
  EXPECT_THAT(worker.Tasks(), SizeIs(4));
  EXPECT_EQ(planner_->counts().preemptions, 3U);
}

TEST_F(Sharing, SmallTasksDoNotStarveALargeOne) {
  FakeWorker& worker = AddWorkerWith(9, 300);
  SubmitWith(20, 84);
  SubmitWith(1, 284);
  for (const char* task : {"m0", "m1", "m2"}) End(worker, task);
  EXPECT_THAT(worker.Tasks(), ElementsAre("+m0"));
}

TEST_F(Sharing, WhatFitsNowhereTakesAllOfTheLargestWorker) {
  AddWorkerWith(1, 100);
  FakeWorker& large = AddWorkerWith(2, 1000);
  SubmitWith(2, 5000);
  const uint64_t fits = SubmitWith(1, 500);
  EXPECT_THAT(large.Tasks(), ElementsAre("m0"));
  large.alive = false;
  Pass(3 * options_.silent_after);
  EXPECT_EQ(WaitsFor(fits), "a worker with 516 MiB of memory");
}

TEST_F(Sharing, OfTwoJobsThatWaitForEachOthersDiskTheYoungerGivesWay) {
  FakeWorker& worker = AddWorkerWith(2, 1000);
  const uint64_t older = Submit(1, 1), younger = Submit(1, 1, "second");
  Pass();
  for (auto& [id, known] : worker.jobs) {
    known.set_disk_bytes(40);
    known.set_reduce_disk_bytes(30);
  }
  Beat(worker);
  End(worker, "m0");
  EXPECT_EQ(WaitsFor(older), "about 1 MiB of a worker's disk");
  End(worker, "+m0");
  EXPECT_THAT(WaitsFor(younger), ::testing::HasSubstr("an older job"));
  EXPECT_THAT(worker.Tasks(), ElementsAre("r0"));
  End(worker, "r0");
  EXPECT_THAT(worker.Tasks(), ElementsAre("+m0"));
  EXPECT_EQ(ReadTask(store(), younger, false, 0)->machine_failures(), 0U);
}

TEST_F(Sharing, ANewLeaderGivesNoSecondAttemptWithoutMemory) {
  FakeWorker& slow = AddWorkerWith(2, 1000);
  FakeWorker& small = AddWorkerWith(1, 100);
  SubmitWith(2, 284);
  End(slow, "m0");
  Pass(env::seconds(4));
  slow.running.at("m1").set_millis(4000);
  NewLeader();
  Pass(2 * options_.grace);
  EXPECT_THAT(small.Tasks(), IsEmpty());
}

// Two leaders answer one beat. The worker obeys the old one, whose orders come late.
TEST_F(Sharing, AnOfferIsWithdrawnIfTheWorkerHasObeyedOtherOrders) {
  FakeWorker& worker = AddWorkerWith(2, 500);
  SubmitWith(2, 284);
  const auto ordered = std::exchange(worker.running, {});
  lost_orders_ = INT_MAX;
  NewLeader();
  Pass(options_.grace + 2 * options_.hold);
  ASSERT_EQ(planner_->counts().attempts, 1U);
  worker.running = ordered;
  lost_orders_ = 0;
  Beat(worker);
  Pass();  // `Obey` fails if the new leader repeats its own offer of m0
  EXPECT_THAT(worker.Tasks(), ElementsAre("m0"));
  End(worker, "m0");
  EXPECT_THAT(worker.Tasks(), ElementsAre("m1"));
}

TEST_F(Sharing, AWaitingReduceLeavesTheOnlyWorkerWithDiskToItsMap) {
  FakeWorker& full = AddWorkerWith(1, 1000);
  FakeWorker& roomy = AddWorkerWith(1, 1000);
  const uint64_t older = Submit(2, 1);
  Pass();
  const uint64_t younger = Submit(2, 1, "second");
  End(full, "m0");
  End(full, "+m0");
  for (auto& [id, known] : full.jobs) known.set_disk_bytes(40);
  full.jobs.at(older).set_map_disk_bytes(30);
  full.jobs.at(older).set_reduce_disk_bytes(30);
  full.jobs.at(younger).set_reduce_disk_bytes(95);
  roomy.jobs.at(older).set_disk_bytes(10);
  Beat(full);
  Beat(roomy);
  End(full, "+m1");
  End(roomy, "m1");
  roomy.running.at("r0").add_complaints()->set_attempt(roomy.places.at(0).attempt());
  Pass(4 * options_.hold);
  EXPECT_THAT(roomy.Tasks(), ElementsAre("m0"));
}

class Rights : public Planning {
 protected:
  using Query = objects::WorkerQuery;

  Result<std::string> AskFor(uint64_t token, Query::About about, const std::string& body) {
    const auto answer = std::make_shared<std::optional<Result<std::string>>>();
    rights_.OnQuery(*planner_, codec::Encode(objects::kWorkerQuery, Query{about, token, "w", body}),
                    [answer](Result<std::string> given) { *answer = std::move(given); });
    while (!answer->has_value()) Pass();
    return **answer;
  }
  bool Denies(uint64_t token, Query::About about, const std::string& body) {
    return AskFor(token, about, body).status().code() == StatusCode::kPermissionDenied;
  }
  jobspb::Beat FirstBeat(uint64_t token) {
    objects::pb::LedgerCommand command;
    command.mutable_tokens()->set_members_secret("secret");
    command.mutable_tokens()->mutable_add()->set_name("w");
    CHECK(Apply(objects::EncodeCommand(command)).ok());
    command.mutable_open_session()->set_ttl_seconds(100);
    command.mutable_open_session()->set_token(token);
    jobspb::Beat beat;
    beat.set_session(objects::DecodeLedgerReply(Apply(objects::EncodeCommand(command)))->session());
    beat.set_slots(1);
    return beat;
  }

  WorkerRights rights_;
};

TEST_F(Rights, AWorkerHasOnlyTheTasksThatItWasGiven) {
  jobspb::Beat beat = FirstBeat(1), other = FirstBeat(2);
  Pass(options_.grace);
  const uint64_t job = Submit(1, 0);
  const jobspb::Assignment given =
      DecodeOrders(AskFor(1, Query::kQuery, EncodeBeat(beat)))->start(0);
  EXPECT_EQ(*AskFor(2, Query::kInputs, ""), codec::Encode(std::vector<uint64_t>()));
  EXPECT_TRUE(Denies(2, Query::kQuery, EncodeBeat(beat))) << "another's session";
  *other.add_running()->mutable_attempt() = given.attempt();
  EXPECT_TRUE(Denies(2, Query::kQuery, EncodeBeat(other))) << "another's attempt";

  NewLeader();
  *beat.add_running()->mutable_attempt() = given.attempt();
  EXPECT_TRUE(AskFor(1, Query::kQuery, EncodeBeat(beat)).ok());
  EXPECT_EQ(*AskFor(1, Query::kInputs, ""),
            codec::Encode(std::vector{given.content().range().list().id()}));
  EXPECT_TRUE(Denies(1, Query::kMapOutput, codec::Encode(job, 0U))) << "it has no reduce";

  jobspb::Report report = Success(given.attempt());
  EXPECT_TRUE(Denies(1, Query::kCommand, EncodeReport(report, now))) << "another's session";
  report.set_session(beat.session());
  jobspb::Report::Part& part = *report.mutable_success()->add_parts();
  for (const std::string name : {"part-00001", "other", "part-00000/x", "part-00000.gz"}) {
    part.set_name(name);
    EXPECT_EQ(AskFor(1, Query::kCommand, EncodeReport(report, now)).ok(), name.ends_with(".gz"));
  }
  report.mutable_attempt()->mutable_task()->set_job(job + 1);
  EXPECT_TRUE(Denies(1, Query::kCommand, EncodeReport(report, now)));
  EXPECT_TRUE(Denies(1, Query::kCommand, EncodeJobsCommand(Submission(1, 0, "more"), now)));

  objects::pb::LedgerCommand command;
  command.mutable_tokens()->set_revoke("w");
  ASSERT_TRUE(Apply(objects::EncodeCommand(command)).ok());
  EXPECT_TRUE(Denies(1, Query::kQuery, EncodeBeat(beat)));
}

}  // namespace planner_test
}  // namespace cairn::jobs
