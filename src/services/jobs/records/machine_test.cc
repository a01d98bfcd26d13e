#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "src/services/jobs/records/jobs_harness.h"

namespace cairn::jobs {
namespace machine_test {

using jobspb::Reply;
using jobspb::Trouble;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

constexpr bool kMap = false, kReduce = true;

class JobRecords : public ::testing::Test, public JobsHarness {
 protected:
  ~JobRecords() override { CheckAccounting(); }

  using JobsHarness::Run;

  jobspb::Attempt Attempt(bool reduce, uint32_t index, uint32_t round = 0) {
    jobspb::Attempt attempt;
    attempt.set_id(++attempts_);
    attempt.set_round(round);
    attempt.mutable_task()->set_job(job_);
    attempt.mutable_task()->set_reduce(reduce);
    attempt.mutable_task()->set_index(index);
    return attempt;
  }
  jobspb::Report WithPart(const jobspb::Attempt& attempt, uint32_t bytes = 10) {
    jobspb::Report report = Success(attempt);
    jobspb::Report::Part& part = *report.mutable_success()->add_parts();
    part.set_name("part-" + std::to_string(attempt.task().index()));
    part.set_etag("etag " + std::to_string(attempt.id()));
    *part.mutable_body() = Slices(1, bytes);
    return report;
  }
  void Order(void (jobspb::Command::*set)(uint64_t)) {
    jobspb::Command command;
    (command.*set)(job_);
    Run(command);
  }
  jobspb::Job::State Publish() {
    Order(&jobspb::Command::set_publish);
    return Job(job_).state();
  }
  void Lose(const jobspb::Attempt& attempt, const std::string& complaint = "") {
    jobspb::Command command;
    command.mutable_lose()->set_job(job_);
    jobspb::Command::Lose::Map& map = *command.mutable_lose()->add_maps();
    map.set_index(attempt.task().index());
    map.set_attempt(attempt.id());
    map.set_complaint(complaint);
    Run(command);
  }
  Trouble::Kind Kill(const std::string& key) {
    jobspb::Command command;
    command.mutable_kill()->set_job(job_);
    command.mutable_kill()->mutable_caller()->set_access_key(key);
    return Run(command).trouble().kind();
  }
  // Both return the bytes that are still named.
  uint64_t Clean() {
    while (Job(job_).swept() < StepsToClean(Job(job_))) Order(&jobspb::Command::set_clean);
    Order(&jobspb::Command::set_clean);
    return Purge();
  }
  uint64_t Forget() {
    Clean();
    while (Job(job_).id() != 0) Order(&jobspb::Command::set_forget);
    return Purge();
  }
  std::vector<std::string> Output() {
    auto read = For<catalogpb::Read>("");
    read.mutable_list_objects()->set_prefix("out/");
    read.mutable_list_objects()->set_limit(1000);
    const catalogpb::ReadReply reply = Ask(read);
    std::vector<std::string> names;
    for (const catalogpb::Listed& listed : reply.objects()) names.push_back(listed.key());
    return names;
  }
  int64_t Counted(bool reduce) {
    const CounterList counters = StageOf(Job(job_), reduce).counters();
    return counters.empty() ? 0 : counters[0].value();
  }

  uint64_t job_ = 0;
  uint64_t attempts_ = 0;
};

TEST_F(JobRecords, OutputAppearsOnlyAtTheEndAndOutlivesTheJob) {
  job_ = Submit(1, 2);
  EXPECT_EQ(Send(WithPart(Attempt(kReduce, 0))), Reply::REFUSED);  // before the maps
  EXPECT_EQ(Send(Success(Attempt(kMap, 0))), Reply::ACCEPTED);
  const jobspb::Report first = WithPart(Attempt(kReduce, 0));
  EXPECT_EQ(Send(first), Reply::ACCEPTED);
  EXPECT_EQ(Publish(), jobspb::Job::RUNNING);
  EXPECT_EQ(Send(WithPart(Attempt(kReduce, 1), 20)), Reply::ACCEPTED);
  EXPECT_THAT(Output(), IsEmpty());
  EXPECT_EQ(Publish(), jobspb::Job::SUCCEEDED);
  EXPECT_EQ(Publish(), jobspb::Job::SUCCEEDED);
  EXPECT_EQ(Send(first), Reply::ACCEPTED);

  EXPECT_EQ(Forget(), 1030u);
  EXPECT_EQ(JobsRecords(), 1u);  // the state
  EXPECT_THAT(Output(), ElementsAre("out/_SUCCESS", "out/part-0", "out/part-1"));
  const catalogpb::ReadReply part = Ask(Get("out/part-0"));
  EXPECT_EQ(part.object().etag(), first.success().parts(0).etag());
  EXPECT_EQ(part.slices(0).offset(), first.success().parts(0).body().slices(0).offset());
  EXPECT_EQ(Bucket().objects(), 4u);
  EXPECT_EQ(Bucket().bytes(), 1030u);
}

TEST_F(JobRecords, ManyPartsArePublishedInSlicesButSeenAtOnce) {
  job_ = Submit(400, 0);
  for (uint32_t i = 0; i < 400; ++i) ASSERT_EQ(Send(WithPart(Attempt(kMap, i))), Reply::ACCEPTED);
  int pauses = 0;
  between_slices = [&] {
    ++pauses;
    EXPECT_THAT(Output(), IsEmpty());
    EXPECT_EQ(Job(job_).state(), jobspb::Job::RUNNING);
  };
  EXPECT_EQ(Publish(), jobspb::Job::SUCCEEDED);
  EXPECT_GT(pauses, 0);
  EXPECT_EQ(Output().size(), 401u);
  EXPECT_EQ(Forget(), 5000u);
}

TEST_F(JobRecords, OnlyTheFirstResultOfALiveSessionCounts) {
  job_ = Submit(2, 0);
  const jobspb::Report winner = WithPart(Attempt(kMap, 0));
  EXPECT_EQ(Send(winner), Reply::ACCEPTED);
  EXPECT_EQ(Send(winner), Reply::ACCEPTED);
  EXPECT_EQ(Send(WithPart(Attempt(kMap, 0))), Reply::REFUSED);
  EXPECT_EQ(Send(Failure(Attempt(kMap, 0))), Reply::REFUSED);
  EXPECT_EQ(Send(Success(Attempt(kMap, 2))), Reply::REFUSED);

  jobspb::Report foreign = WithPart(Attempt(kMap, 1));
  foreign.set_session(OpenSession().value);
  EXPECT_EQ(Send(foreign), Reply::SESSION_ENDED);
  Expire(session);
  EXPECT_EQ(Send(Success(Attempt(kMap, 1))), Reply::SESSION_ENDED);
  EXPECT_EQ(Job(job_).maps().done(), 1u);
  EXPECT_EQ(Counted(kMap), 1);
  EXPECT_EQ(Purge(), 2010u);
}

TEST_F(JobRecords, ReducesBeginAgainOnlyIfALostMapDiffers) {
  job_ = Submit(1, 2);
  const jobspb::Attempt first = Attempt(kMap, 0);
  Send(Success(first));
  Send(WithPart(Attempt(kReduce, 0)));
  Lose(first);
  EXPECT_EQ(Send(Success(Attempt(kMap, 0))), Reply::REFUSED);  // of the old round
  const jobspb::Attempt second = Attempt(kMap, 0, 1);
  EXPECT_EQ(Send(Success(second)), Reply::ACCEPTED);
  Lose(first);  // late
  EXPECT_EQ(Job(job_).reduces().done(), 1u);

  Lose(second);
  EXPECT_EQ(Send(Success(Attempt(kMap, 0, 2), /*checksum=*/8)), Reply::ACCEPTED);
  EXPECT_EQ(Counted(kMap), 1);
  EXPECT_EQ(Counted(kReduce), 0);
  EXPECT_EQ(Send(WithPart(Attempt(kReduce, 1))), Reply::REFUSED);
  EXPECT_EQ(Send(WithPart(Attempt(kReduce, 1, 1), 1)), Reply::ACCEPTED);
  EXPECT_EQ(Publish(), jobspb::Job::RUNNING);
  EXPECT_EQ(Send(WithPart(Attempt(kReduce, 0, 1), 2)), Reply::ACCEPTED);
  EXPECT_EQ(Publish(), jobspb::Job::SUCCEEDED);
  EXPECT_EQ(Counted(kReduce), 2);
  EXPECT_EQ(Clean(), 1003u);
}

TEST_F(JobRecords, AFailedJobKeepsOnlyItsLogs) {
  job_ = Submit(2, 0);
  Send(WithPart(Attempt(kMap, 0)));
  jobspb::Report failure = Failure(Attempt(kMap, 1));
  *failure.mutable_log() = Slices(1, 5);
  Send(failure);
  Send(failure);
  Send(Failure(Attempt(kMap, 1), jobspb::Report::Failure::MACHINE));
  EXPECT_EQ(Job(job_).state(), jobspb::Job::RUNNING);
  Send(Failure(Attempt(kMap, 1)));
  EXPECT_EQ(Publish(), jobspb::Job::FAILED);
  EXPECT_EQ(Job(job_).trouble().message(), "it broke\nlast words");
  EXPECT_THAT(Output(), IsEmpty());
  EXPECT_EQ(Clean(), 1005u);
  EXPECT_EQ(Forget(), 1000u);
  EXPECT_EQ(JobsRecords(), 1u);
}

TEST_F(JobRecords, SomeTasksMayBeGivenUp) {
  jobspb::Command command = Submission(2, 1);
  command.mutable_prepare()->mutable_begin()->mutable_maps()->set_max_failed_percent(50);
  job_ = Run(command).job();
  const jobspb::Attempt lost = Attempt(kMap, 0);
  Send(Success(lost));
  Send(Success(Attempt(kMap, 1)));
  Lose(lost);
  for (int i = 0; i < 2; ++i) Send(Failure(Attempt(kMap, 0, 1)));
  // A reduce may have fetched that map.
  EXPECT_EQ(Send(WithPart(Attempt(kReduce, 0))), Reply::REFUSED);
  EXPECT_EQ(Send(WithPart(Attempt(kReduce, 0, 1))), Reply::ACCEPTED);
  EXPECT_EQ(Publish(), jobspb::Job::SUCCEEDED);
  EXPECT_EQ(Counted(kMap), 1);
  EXPECT_THAT(Job(job_).warnings(), ElementsAre(HasSubstr("given up: it broke")));
}

TEST_F(JobRecords, MachineFailuresAndCountersAreBounded) {
  job_ = Submit(1, 1);
  for (uint32_t round = 0; round < 3; ++round) {
    const jobspb::Attempt attempt = Attempt(kMap, 0, round);
    EXPECT_EQ(Send(Success(attempt)), Reply::ACCEPTED);
    Lose(attempt, "no route");
  }
  EXPECT_THAT(Job(job_).trouble().message(), HasSubstr("3 times. The last time: no route"));

  job_ = Submit(1, 1, "other");
  for (const bool reduce : {kMap, kReduce}) {
    jobspb::Report report = Success(Attempt(reduce, 0));
    for (int i = 0; i < 60; ++i) {
      report.mutable_success()->add_counters()->set_name(std::to_string(reduce ? i : 100 + i));
    }
    EXPECT_EQ(Job(job_).state(), jobspb::Job::RUNNING);
    Send(report);
  }
  EXPECT_THAT(Job(job_).trouble().message(), HasSubstr("more than 120 counters"));
}

TEST_F(JobRecords, TheInputIsFrozenInSteps) {
  input = Do(PutBody("in", Slices(1000, 1))).object().id();
  const Bytes bytes = BytesOf(Get("in"));
  jobspb::Command command = Submission(1, 0);
  Reply reply = Run(command);
  EXPECT_FALSE(reply.started());
  job_ = reply.job();
  command.mutable_prepare()->set_job(job_);
  EXPECT_TRUE(Run(command).started());
  EXPECT_TRUE(Run(command).started());
  Try(Delete("in"));
  EXPECT_EQ(Purge(), 1000u);

  jobspb::File file;
  ASSERT_TRUE(
      file.ParseFromString(stores().Range({.keys = {keys::File(job_, 0), {}}}).kvs[0].value));
  catalogpb::Read read;
  *read.mutable_get_slices() = ContentOf(file.data(), file.list(), 990).range();
  Bytes frozen;
  AddBytes(Ask(read).slices(), &frozen);
  EXPECT_EQ(frozen, Bytes(bytes.begin() + 990, bytes.end()));
  EXPECT_EQ(Kill("joe"), Trouble::NONE);
  EXPECT_EQ(Clean(), 0u);
}

TEST_F(JobRecords, OnlyALiveSessionGivesAJobItsBundle) {
  jobspb::Command command = Submission(1, 0);
  jobspb::Prepare::Source& source = *command.mutable_prepare()->add_sources();
  *source.mutable_bundle() = Slices(2, 50);
  source.set_session(OpenSession().value);
  EXPECT_EQ(Run(command).trouble().kind(), Trouble::UNAVAILABLE);
  job_ = 1;
  Forget();
  source.set_session(session.value);
  job_ = Run(command).job();
  EXPECT_EQ(Run(command).job(), job_);
  Expire(session);
  EXPECT_EQ(Purge(), 2100u);
  Kill("joe");
  EXPECT_EQ(Clean(), 1000u);
}

TEST_F(JobRecords, AWorkersClockCannotEndAJobBeforeItBegan) {
  job_ = Submit(1, 0);
  Apply(EncodeReport(Failure(Attempt(kMap, 0), jobspb::Report::Failure::JOB), 1)).value();
  EXPECT_EQ(Job(job_).ended(), Job(job_).submitted());
}

TEST_F(JobRecords, ARepeatedSubmissionMakesOneJob) {
  jobspb::Command half = Submission(1, 0);
  half.mutable_prepare()->clear_description();
  job_ = Run(half).job();
  const uint64_t second = Submit(1, 0);
  EXPECT_EQ(Job(job_).state(), jobspb::Job::ABANDONED);
  half.mutable_prepare()->set_job(job_);
  EXPECT_EQ(Run(half).trouble().kind(), Trouble::CHANGED);
  EXPECT_EQ(Forget(), 2000u);

  job_ = second;
  Send(WithPart(Attempt(kMap, 0)));
  EXPECT_EQ(Publish(), jobspb::Job::SUCCEEDED);
  EXPECT_EQ(Submit(1, 0), second);
}

TEST_F(JobRecords, RightsAreJudged) {
  const auto trouble_of = [&](const std::string& key, const std::string& output) {
    jobspb::Command command = Submission(1, 0, output);
    command.mutable_prepare()->mutable_caller()->set_access_key(key);
    return Run(command).trouble();
  };
  AddJobsKey("eve", "e");
  catalogpb::Write narrow = AddKey("ned", "a");
  narrow.mutable_add_access_key()->set_jobs(true);
  catalogpb::Grant& grant = *narrow.mutable_add_access_key()->add_grants();
  grant.set_bucket("b");
  grant.set_prefix("out/");
  Try(narrow);
  EXPECT_THAT(trouble_of("alice", "out").message(), HasSubstr("--jobs"));
  EXPECT_THAT(trouble_of("eve", "out").message(), HasSubstr("may not write"));
  EXPECT_THAT(trouble_of("ned", "other").message(), HasSubstr("may not write"));
  EXPECT_THAT(trouble_of("ned", "out").message(), HasSubstr("may not read \"s3://b/in\""));
  EXPECT_EQ(trouble_of("joe", "in").kind(), Trouble::OUTPUT_EXISTS);

  job_ = Submit(1, 0);
  EXPECT_EQ(Kill("eve"), Trouble::NO_SUCH_JOB);
  EXPECT_EQ(Kill("alice"), Trouble::DENIED);
  catalogpb::Write reader = AddKey("rita", "a");
  reader.mutable_add_access_key()->set_jobs(true);
  reader.mutable_add_access_key()->set_read_only(true);
  Try(reader);
  EXPECT_EQ(Kill("rita"), Trouble::DENIED);
  EXPECT_EQ(Kill("ned"), Trouble::NONE);
  EXPECT_EQ(Send(WithPart(Attempt(kMap, 0))), Reply::REFUSED);
  Try(Put("in", "new"));
  EXPECT_EQ(trouble_of("joe", "later").kind(), Trouble::CHANGED);
}

TEST_F(JobRecords, PublishingJudgesAgain) {
  const auto trouble_after = [&](const std::string& output, catalogpb::Write write) {
    job_ = Submit(1, 0, output);
    Send(WithPart(Attempt(kMap, 0)));
    write.mutable_caller()->set_is_operator(true);
    EXPECT_EQ(Try(write), catalogpb::OK);
    EXPECT_EQ(Publish(), jobspb::Job::FAILED);
    EXPECT_EQ(Clean(), 1000u);
    return Job(job_).trouble().message();
  };
  EXPECT_THAT(trouble_after("out", Put("out/x")), HasSubstr("exists"));
  EXPECT_THAT(Output(), ElementsAre("out/x"));
  auto write = For<catalogpb::Write>("");
  write.set_set_quota(1009);
  EXPECT_THAT(trouble_after("full", write), HasSubstr("quota"));
  write.set_set_quota(0);
  write.mutable_caller()->set_is_operator(true);
  Try(write);
  write.set_remove_access_key("joe");
  EXPECT_THAT(trouble_after("keyless", write), HasSubstr("removed"));
}

TEST_F(JobRecords, LimitsAndAlarmsRefuseAtOnce) {
  jobspb::Command large = Submission(0, kMaxJobReduces + 1);
  EXPECT_EQ(Apply(EncodeJobsCommand(large, now)).status(), command::Malformed());
  EXPECT_EQ(Apply(EncodeJobsCommand({}, now)).status(), command::Malformed());
  for (uint32_t i = 0; i < kMaxLiveTasks / kMaxJobReduces; ++i) {
    job_ = Submit(0, kMaxJobReduces, std::to_string(i));
  }
  EXPECT_EQ(Run(Submission(0, 1)).trouble().kind(), Trouble::BUSY);
  Kill("joe");
  SetAlarm(alarm::Type::kNoSpace, true);
  EXPECT_THAT(Run(Submission(0, 1)).trouble().message(), HasSubstr("full"));
  SetAlarm(alarm::Type::kNoSpace, false);
  job_ = Submit(1, 0);

  jobspb::Report report = WithPart(Attempt(kMap, 0));
  *report.mutable_success()->mutable_parts(0)->mutable_body() = Slices(kMaxReportSlices + 1, 1);
  Send(report);
  EXPECT_THAT(Job(job_).trouble().message(), HasSubstr("too large"));
}

}  // namespace machine_test
}  // namespace cairn::jobs
