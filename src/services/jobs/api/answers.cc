#include "src/services/jobs/api/answers.h"

#include <utility>

#include "src/services/jobs/api/api.h"
#include "src/services/jobs/records/calls.h"
#include "src/services/jobs/records/records.h"

namespace cairn::jobs {
namespace {

int HttpStatusOfTrouble(jobspb::Trouble::Kind kind) {
  using jobspb::Trouble;
  switch (kind) {
    case Trouble::NONE:
      return 200;
    case Trouble::DENIED:
      return 403;
    case Trouble::INPUT_MISSING:
    case Trouble::NO_SUCH_JOB:
      return 404;
    case Trouble::OUTPUT_EXISTS:
    case Trouble::CHANGED:
      return 409;
    case Trouble::BUSY:
      return 429;
    case Trouble::UNAVAILABLE:
      return 503;
    default:
      return 400;
  }
}

}  // namespace

void ReplyWith(s3::Call& call, const jobspb::Answer& answer) {
  call.Reply(HttpStatusOfTrouble(answer.trouble().kind()),
             call.Fields().Add("Content-Type", kApiContentType), answer.SerializeAsString());
}

void ReplyWith(s3::Call& call, jobspb::Trouble trouble) {
  jobspb::Answer answer;
  *answer.mutable_trouble() = std::move(trouble);
  ReplyWith(call, answer);
}

jobspb::Trouble TroubleOfStore(const Status& error) {
  return TroubleOf(jobspb::Trouble::UNAVAILABLE, error.message());
}

env::Future<jobspb::Answer> AskPlanner(s3::Call& call, jobspb::Inquiry inquiry) {
  *inquiry.mutable_caller() = call.NewRead().caller();
  env::Future<jobspb::Answer> answered;
  auto on_answer = [&call, set = answered.Setter()](const Result<std::string>& bytes) {
    Result<jobspb::Answer> answer = DecodeAnswer(bytes);
    if (!answer.ok()) return ReplyWith(call, TroubleOfStore(answer.status()));
    if (IsTrouble(answer->trouble())) return ReplyWith(call, *answer);
    set(*std::move(answer));
  };
  call.context().client.AskLeader(EncodeInquiry(inquiry), call.Guard(std::move(on_answer)));
  return answered;
}

env::Future<jobspb::Answer> AskAboutJob(s3::Call& call, std::string id) {
  jobspb::Inquiry inquiry;
  inquiry.set_job(std::move(id));
  inquiry.set_wait(false);  // this chooses the kind of the answer
  return AskPlanner(call, std::move(inquiry));
}

env::Future<jobspb::Answer> AskAboutToken(s3::Call& call, std::string token) {
  jobspb::Inquiry inquiry;
  inquiry.set_token(std::move(token));
  return AskPlanner(call, std::move(inquiry));
}

env::Future<jobspb::Reply> ProposeForCall(s3::Call& call, jobspb::Command command) {
  env::Future<jobspb::Reply> replied;
  auto on_reply = [&call, set = replied.Setter()](const Result<std::string>& bytes) {
    Result<jobspb::Reply> reply = DecodeJobsReply(bytes);
    if (!reply.ok()) return ReplyWith(call, TroubleOfStore(reply.status()));
    set(*std::move(reply));
  };
  const int64_t now = call.context().executor.UnixNanos() / 1'000'000;
  const auto propose =
      command.has_prepare() ? &objects::Client::ProposeNewData : &objects::Client::Propose;
  (call.context().client.*propose)(EncodeJobsCommand(std::move(command), now),
                                   call.Guard(std::move(on_reply)));
  return replied;
}

}  // namespace cairn::jobs
