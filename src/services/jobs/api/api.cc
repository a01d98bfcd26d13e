#include "src/services/jobs/api/api.h"

#include <algorithm>
#include <charconv>
#include <memory>
#include <string>
#include <utility>

#include "src/base/text.h"
#include "src/services/jobs/api/answers.h"
#include "src/services/jobs/api/submitter.h"
#include "src/services/jobs/records/records.h"
#include "src/services/s3/gateway/object_reader.h"
#include "src/services/s3/gateway/operations.h"

namespace cairn::jobs {
namespace {

// 0 if it is not a number. The ids of attempts use all 64 bits.
uint64_t NumberOf(const s3::Call& call, std::string_view parameter) {
  const std::string_view text = call.request().Query(parameter).value_or("");
  uint64_t number = 0;
  std::from_chars(text.data(), text.data() + text.size(), number);
  return number;
}

uint32_t TaskNumberOf(const s3::Call& call, std::string_view parameter) {
  return static_cast<uint32_t>(std::min<uint64_t>(NumberOf(call, parameter), UINT32_MAX));
}

// The planner first says whether the whole id is right.
env::Routine<> ServeKill(s3::Call& call, std::string id) {
  jobspb::Inquiry inquiry;
  inquiry.set_job(id);
  co_await AskPlanner(call, std::move(inquiry));
  jobspb::Command command;
  *command.mutable_kill()->mutable_caller() = call.NewRead().caller();
  command.mutable_kill()->set_job(JobOfText(id).value_or(0));
  const jobspb::Reply reply = co_await ProposeForCall(call, std::move(command));
  if (IsTrouble(reply.trouble())) co_return ReplyWith(call, reply.trouble());
  const jobspb::Answer killed = co_await AskAboutJob(call, std::move(id));
  ReplyWith(call, killed);
}

// The gateway holds `open`, and each submission whose body has arrived holds a copy.
env::Routine<> ServeSubmit(s3::Call& call, const ApiOptions& options,
                           const std::shared_ptr<bool>& open) {
  const uint64_t bundle_bytes = NumberOf(call, "bundle");
  // No byte goes to the disks for a key that may not use jobs.
  if (bundle_bytes > 0) co_await AskAboutToken(call, "");
  const s3::ReceivedBody body = co_await s3::ReceiveBody(call, bundle_bytes);
  if (static_cast<size_t>(open.use_count()) > options.max_submissions) {
    co_return ReplyWith(call, TroubleOf(jobspb::Trouble::UNAVAILABLE,
                                        "the gateway is busy with the inputs of other jobs"));
  }
  const std::shared_ptr<bool> held = open;
  co_await SubmitJob(call, options, body.head, body.stored);
}

// Its answer has a log as `data` alone.
env::Routine<> ServeInquiry(s3::Call& call, jobspb::Inquiry inquiry) {
  jobspb::Answer answer = co_await AskPlanner(call, std::move(inquiry));
  if (!answer.log().has_range()) co_return ReplyWith(call, answer);
  const catalogpb::ReadReply found = PartOfContent(answer.log(), 0, SizeOfContent(answer.log()));
  answer.mutable_log()->Clear();
  s3::ObjectReader reader(call.context(), found);
  while (!reader.at_end()) {
    const Result<s3::ObjectReader::Pieces> pieces = co_await reader.Next();
    if (!pieces.ok()) co_return ReplyWith(call, TroubleOfStore(pieces.status()));
    for (const SharedBytes& piece : *pieces)
      answer.mutable_log()->mutable_data()->append(piece.view());
  }
  ReplyWith(call, answer);
}

void ServeJobs(s3::Call& call, const ApiOptions& options, const std::shared_ptr<bool>& open) {
  const std::string_view method = call.request().raw.method;
  std::vector<std::string_view> path = cairn::Split(call.request().key, '/');
  if (path.back().empty()) path.pop_back();
  const std::string id(path.size() > 1 ? path[1] : "");
  if (path.size() == 1 && method == "POST") return call.Run(ServeSubmit(call, options, open));
  if (path.size() == 2 && method == "DELETE") return call.Run(ServeKill(call, id));
  if (method != "GET") {
    return call.Fail(s3::ErrorCode::kMethodNotAllowed,
                     "this path of jobs does not take the method");
  }
  jobspb::Inquiry inquiry;
  inquiry.set_job(id);
  if (path.size() == 1) {
    inquiry.set_list(true);
  } else if (path.size() == 2) {
    inquiry.set_wait(call.request().Query("wait").has_value());
  } else if (path.size() == 3 && path[2] == "tasks") {
    inquiry.mutable_tasks()->set_first(TaskNumberOf(call, "first"));
    inquiry.mutable_tasks()->set_limit(UINT32_MAX);
  } else if (path.size() == 3 && path[2] == "log") {
    inquiry.mutable_log()->set_task(TaskNumberOf(call, "task"));
    inquiry.mutable_log()->set_attempt(NumberOf(call, "attempt"));
  } else {
    return call.Fail(s3::ErrorCode::kNoSuchKey, "a job has the paths /tasks and /log");
  }
  call.Run(ServeInquiry(call, std::move(inquiry)));
}

}  // namespace

s3::OwnPath ApiPath(const ApiOptions& options) {
  // Made by the gateway's own copy of this function, on its loop.
  return {"jobs", [options, open = std::shared_ptr<bool>()](s3::Call& call) mutable {
            if (open == nullptr) open = std::make_shared<bool>();
            ServeJobs(call, options, open);
          }};
}

}  // namespace cairn::jobs
