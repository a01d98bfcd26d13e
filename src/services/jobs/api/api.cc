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

// Turns the log of an answer into `data` alone.
class LogReader final : public s3::Progress {
 public:
  LogReader(s3::Call& call, jobspb::Answer answer)
      : call_(call),
        answer_(std::move(answer)),
        found_(AsFound(answer_.log())),
        reader_(call.context(), found_) {
    answer_.mutable_log()->Clear();
  }

  void Read() {
    if (reader_.at_end()) return ReplyWith(call_, answer_);
    reader_.Next(call_.Guard([this](const Result<s3::ObjectReader::Pieces>& pieces) {
      if (!pieces.ok()) return ReplyWith(call_, TroubleOfStore(pieces.status()));
      for (const SharedBytes& piece : *pieces) {
        answer_.mutable_log()->mutable_data()->append(piece.view());
      }
      Read();
    }));
  }

 private:
  static catalogpb::ReadReply AsFound(const jobspb::Content& content) {
    catalogpb::ReadReply found;
    found.set_data(content.data());
    *found.mutable_range() = content.range();
    found.set_length(content.data().size() + content.range().length());
    return found;
  }

  s3::Call& call_;
  jobspb::Answer answer_;
  const catalogpb::ReadReply found_;
  s3::ObjectReader reader_;
};

// The planner first says whether the whole id is right.
void ServeKill(s3::Call& call, const std::string& id) {
  jobspb::Inquiry inquiry;
  inquiry.set_job(id);
  AskPlanner(call, std::move(inquiry), [&call, id](jobspb::Answer&) {
    jobspb::Command command;
    *command.mutable_kill()->mutable_caller() = call.NewRead().caller();
    command.mutable_kill()->set_job(JobOfText(id).value_or(0));
    ProposeForCall(call, std::move(command), [&call, id](jobspb::Reply& reply) {
      IsTrouble(reply.trouble()) ? ReplyWith(call, reply.trouble()) : ReplyWithJob(call, id);
    });
  });
}

// The gateway holds a copy of `open`, and so does each submission whose body has arrived.
void ReceiveSubmission(s3::Call& call, const ApiOptions& options, const std::weak_ptr<bool>& open) {
  auto submit = [&call, options, open, held = std::shared_ptr<bool>(),
                 submitter = std::make_unique<Submitter>(call, options)](
                    std::string_view submission, catalogpb::Body bundle) mutable {
    if (static_cast<size_t>(open.use_count()) > options.max_submissions) {
      return ReplyWith(call, TroubleOf(jobspb::Trouble::UNAVAILABLE,
                                       "the gateway is busy with the inputs of other jobs"));
    }
    held = open.lock();
    submitter->Start(submission, std::move(bundle));
  };
  s3::ReceiveBody(call, NumberOf(call, "bundle"), std::move(submit));
}

// No byte goes to the disks for a key that may not use jobs.
void ServeSubmit(s3::Call& call, const ApiOptions& options, const std::weak_ptr<bool>& open) {
  if (NumberOf(call, "bundle") == 0) return ReceiveSubmission(call, options, open);
  jobspb::Inquiry inquiry;
  inquiry.set_token("");
  AskPlanner(call, std::move(inquiry),
             [&call, options, open](jobspb::Answer&) { ReceiveSubmission(call, options, open); });
}

void ServeJobs(s3::Call& call, const ApiOptions& options, const std::shared_ptr<bool>& open) {
  const std::string_view method = call.request().raw.method;
  std::vector<std::string_view> path = cairn::Split(call.request().key, '/');
  if (path.back().empty()) path.pop_back();
  const std::string id(path.size() > 1 ? path[1] : "");
  if (path.size() == 1 && method == "POST") return ServeSubmit(call, options, open);
  if (path.size() == 2 && method == "DELETE") return ServeKill(call, id);
  if (method != "GET") {
    return call.Fail(s3::ErrorCode::kMethodNotAllowed,
                     "this path of jobs does not take the method");
  }
  if (path.size() == 2) return ReplyWithJob(call, id, call.request().Query("wait").has_value());
  jobspb::Inquiry inquiry;
  inquiry.set_job(id);
  if (path.size() == 1) {
    inquiry.set_list(true);
  } else if (path.size() == 3 && path[2] == "tasks") {
    inquiry.mutable_tasks()->set_first(TaskNumberOf(call, "first"));
    inquiry.mutable_tasks()->set_limit(UINT32_MAX);
  } else if (path.size() == 3 && path[2] == "log") {
    inquiry.mutable_log()->set_task(TaskNumberOf(call, "task"));
    inquiry.mutable_log()->set_attempt(NumberOf(call, "attempt"));
  } else {
    return call.Fail(s3::ErrorCode::kNoSuchKey, "a job has the paths /tasks and /log");
  }
  AskPlanner(call, std::move(inquiry), [&call](jobspb::Answer& answer) {
    if (!answer.log().has_range()) return ReplyWith(call, answer);
    call.Keep<LogReader>(std::move(answer)).Read();
  });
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
