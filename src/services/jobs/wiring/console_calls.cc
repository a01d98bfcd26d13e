#include "src/services/jobs/wiring/console_calls.h"

#include <utility>
#include <vector>

#include "src/cluster/monitor/json.h"
#include "src/objects/client/range_reader.h"
#include "src/services/jobs/records/calls.h"
#include "src/services/jobs/records/records.h"
#include "src/services/s3/wiring/console_calls.h"

namespace cairn::jobs {
namespace {

Status StatusForConsole(const jobspb::Trouble& trouble) {
  if (trouble.kind() == jobspb::Trouble::DENIED) return console::NoRight("see more of these jobs");
  const bool passes = trouble.kind() == jobspb::Trouble::UNAVAILABLE;
  return {passes ? StatusCode::kUnavailable : StatusCode::kNotFound, trouble.message()};
}

env::Routine<Result<jobspb::Answer>> InquireFor(s3::ConsoleVisit& visit, jobspb::Inquiry& inquiry) {
  if (visit.request.root) {
    inquiry.mutable_caller()->set_is_operator(true);
  } else {
    *inquiry.mutable_caller() = visit.caller;
  }
  inquiry.set_job(visit.request.Get("target"));
  const env::Future<Result<std::string>> answered;
  visit.writer.client.AskLeader(EncodeInquiry(inquiry), answered.Setter());
  const Result<std::string> bytes = co_await answered;
  Result<jobspb::Answer> answer = DecodeAnswer(bytes);
  if (answer.ok() && IsTrouble(answer->trouble())) co_return StatusForConsole(answer->trouble());
  co_return answer;
}

// All jobs, or the target with its details.
console::ConsoleAnswer JobsAsJson(s3::ConsoleVisit& visit) {
  jobspb::Inquiry inquiry;
  visit.request.Get("target").empty() ? inquiry.set_list(true) : inquiry.set_wait(false);
  const Result<jobspb::Answer> answer = co_await InquireFor(visit, inquiry);
  if (!answer.ok()) co_return answer.status();
  std::vector<std::string> rows;
  for (const jobspb::JobInfo& job : answer->jobs()) rows.push_back(monitor::ToJson(job));
  co_return JsonObject().List("jobs", rows).End();
}

console::ConsoleAnswer TasksAsJson(s3::ConsoleVisit& visit) {
  constexpr uint32_t kPage = 200;
  jobspb::Inquiry inquiry;
  inquiry.mutable_tasks()->set_first(static_cast<uint32_t>(visit.request.Number("first")));
  inquiry.mutable_tasks()->set_limit(kPage);
  const Result<jobspb::Answer> answer = co_await InquireFor(visit, inquiry);
  if (!answer.ok()) co_return answer.status();
  std::vector<std::string> rows;
  for (const jobspb::TaskInfo& task : answer->tasks()) {
    std::vector<std::string> ids;
    for (const auto& attempt : task.attempts()) ids.push_back(Quoted(std::to_string(attempt.id())));
    rows.push_back(JsonObject().Raw("task", monitor::ToJson(task)).List("ids", ids).End());
  }
  co_return JsonObject().List("tasks", rows).End();
}

console::ConsoleAnswer LogAsJson(s3::ConsoleVisit& visit) {
  jobspb::Inquiry inquiry;
  inquiry.mutable_log()->set_task(static_cast<uint32_t>(visit.request.Number("task")));
  inquiry.mutable_log()->set_attempt(visit.request.Number("attempt"));
  const Result<jobspb::Answer> answer = co_await InquireFor(visit, inquiry);
  if (!answer.ok()) co_return answer.status();
  if (!answer->log().has_range()) co_return Quoted(answer->log().data());
  const catalogpb::ReadReply found = PartOfContent(answer->log(), 0, SizeOfContent(answer->log()));
  objects::RangeReader reader(visit.writer.client, visit.writer.extents, found);
  std::string text;
  while (!reader.at_end()) {
    const env::Future<Result<objects::RangeReader::Pieces>> read;
    reader.Next(read.Setter());
    const auto pieces = co_await read;
    if (!pieces.ok()) co_return pieces.status();
    for (const SharedBytes& piece : *pieces) text.append(piece.view());
  }
  co_return Quoted(text);
}

}  // namespace

void AddJobCalls(console::ConsoleCalls& calls) {
  constexpr console::ConsoleCall kJobs{"jobs", "target", console::Level::kWrite,
                                       audit::Kind::kAccess};
  constexpr console::ConsoleCall kJobsTasks{"jobs/tasks", "target first", console::Level::kWrite,
                                            audit::Kind::kAccess};
  constexpr console::ConsoleCall kJobsLog{"jobs/log", "target task attempt", console::Level::kWrite,
                                          audit::Kind::kAccess};

  if (calls.objects == nullptr) return;
  calls.Add(kJobs, s3::OnDataLoop(calls, JobsAsJson));
  calls.Add(kJobsTasks, s3::OnDataLoop(calls, TasksAsJson));
  calls.Add(kJobsLog, s3::OnDataLoop(calls, LogAsJson));
}

}  // namespace cairn::jobs
