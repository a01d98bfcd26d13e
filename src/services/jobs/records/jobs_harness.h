// For tests: the catalog's harness with the machine of jobs. The key "joe" of the account "a" may run
// jobs, and the object "in" of the bucket "b" has 1,000 bytes.
#pragma once

#include <gtest/gtest.h>

#include <algorithm>
#include <memory>
#include <string>
#include <utility>

#include "src/objects/catalog/catalog_harness.h"
#include "src/services/jobs/records/calls.h"
#include "src/services/jobs/records/limits.h"
#include "src/services/jobs/records/machine.h"
#include "src/services/jobs/records/records.h"

namespace cairn::jobs {

class JobsHarness : public objects::CatalogHarness {
 public:
  JobsHarness() : CatalogHarness({}, {}, NewJobsMachine) {
    AddJobsKey("joe", "a");
    input = Do(PutBody("in", Slices(1, 1000))).object().id();
  }

  void AddJobsKey(const std::string& id, const std::string& account) {
    catalogpb::Write write = AddKey(id, account);
    write.mutable_add_access_key()->set_jobs(true);
    EXPECT_EQ(Try(write), catalogpb::OK);
  }
  jobspb::Reply Run(const jobspb::Command& command) {
    return DecodeJobsReply(Apply(EncodeJobsCommand(command, now))).value();
  }

  // One step that makes and starts a job over "in". Its output is also its token.
  jobspb::Command Submission(uint32_t maps, uint32_t reduces, const std::string& output = "out") {
    jobspb::Command command;
    jobspb::Prepare& step = *command.mutable_prepare();
    step.mutable_caller()->set_access_key("joe");
    jobspb::Job& job = *step.mutable_begin();
    job.set_token(output);
    job.set_bucket("b");
    job.set_prefix(output + "/");
    job.set_max_machine_failures(3);
    for (jobspb::Stage* stage : {job.mutable_maps(), job.mutable_reduces()}) {
      stage->set_tasks(stage == &job.maps() ? maps : reduces);
      stage->set_max_attempts(2);
      stage->set_speculative(true);
    }
    jobspb::Prepare::Source& source = *step.add_sources();
    source.set_bucket("b");
    source.set_key("in");
    source.set_object(input);
    source.set_size(1000);
    for (uint32_t i = 0; i < maps; ++i) {
      step.add_splits()->set_offset(i);
      step.mutable_splits()->rbegin()->set_length(1);
    }
    step.mutable_description();
    return command;
  }
  uint64_t Submit(uint32_t maps, uint32_t reduces, const std::string& output = "out") {
    const jobspb::Reply reply = Run(Submission(maps, reduces, output));
    EXPECT_TRUE(reply.started()) << reply.trouble().message();
    return reply.job();
  }

  // It counts 1 for the counter "tasks".
  jobspb::Report Success(const jobspb::Attempt& attempt, uint64_t checksum = 7) const {
    jobspb::Report report;
    *report.mutable_attempt() = attempt;
    report.set_session(session.value);
    report.mutable_success()->set_checksum(checksum);
    jobspb::Counter& counted = *report.mutable_success()->add_counters();
    counted.set_name("tasks");
    counted.set_value(1);
    return report;
  }
  jobspb::Report Failure(const jobspb::Attempt& attempt, jobspb::Report::Failure::Blame blame =
                                                             jobspb::Report::Failure::TASK) const {
    jobspb::Report report = Success(attempt);
    report.mutable_failure()->set_blame(blame);
    report.mutable_failure()->set_message("it broke\nlast words");
    return report;
  }
  jobspb::Reply::Verdict Send(const jobspb::Report& report) {
    return DecodeJobsReply(Apply(EncodeReport(report, now))).value().verdict();
  }

  // Its id is 0 if there is none.
  jobspb::Job Job(uint64_t id) {
    const std::vector<jobspb::Job> jobs = ReadJobs(store(), id, 1).value();
    return jobs.empty() || jobs[0].id() != id ? jobspb::Job() : jobs[0];
  }
  size_t JobsRecords() { return stores().Range({.keys = {"J", "K"}}).kvs.size(); }

  uint64_t input = 0;  // the id of "in"

 private:
  static Result<std::unique_ptr<apply::KindApplier>> NewJobsMachine(mvcc::Store& store,
                                                                    lease::Lessor& lessor,
                                                                    alarm::Alarms& alarms) {
    return std::unique_ptr<apply::KindApplier>(
        Machine::Make(*objects::NewMachine(store, lessor, alarms), lessor, alarms));
  }
};

}  // namespace cairn::jobs
