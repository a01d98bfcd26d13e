#include "src/services/jobs/wiring/operator_calls.h"

#include <functional>
#include <string>
#include <utility>

#include "src/cluster/member/store_handle.h"
#include "src/objects/catalog/records.h"
#include "src/objects/node/store_kind.h"
#include "src/services/jobs/records/calls.h"
#include "src/services/jobs/records/records.h"

namespace cairn::jobs {
namespace {

// It is copied from step to step.
struct OperatorsRequest {
  using Answer = frontend::RootCall::Answer;

  void Ask(Answer done) const {
    const auto ask = [query = EncodeInquiry(inquiry), until = deadline](member::GroupMember& group,
                                                                        Answer back) {
      // Members of 0.3 know no operator of jobs, and would not apply such a kill.
      if (Status s = group.versions().Check(version::kFifth); !s.ok()) return back(s);
      group.replica().AskLeader(query, until, std::move(back));
    };
    files.Post<std::string>(deadline, ask, std::move(done));
  }

  // The planner has said whether the whole id is right.
  void Kill(int64_t now, const Result<std::string>& found) const {
    const Result<jobspb::Answer> jobs = DecodeAnswer(found);
    if (!jobs.ok() || jobs->jobs().empty()) return answer(found);
    jobspb::Command command;
    *command.mutable_kill()->mutable_caller() = inquiry.caller();
    command.mutable_kill()->set_job(JobOfText(inquiry.job()).value_or(0));
    files.Propose(
        EncodeJobsCommand(std::move(command), now), deadline,
        [*this](const Result<std::string>& reply) { reply.ok() ? Ask(answer) : answer(reply); });
  }

  member::StoreHandle files;
  env::Time deadline;
  Answer answer;
  jobspb::Inquiry inquiry = {};
};

void ServeOperator(member::HostView* host, bool kills, std::string_view bytes, env::Time deadline,
                   const frontend::RootCall::Answer& answer) {
  const placement::StoreRecord* files = host->stores().Find(objects::kStoreName);
  if (files == nullptr) {
    return answer(Status(StatusCode::kFailedPrecondition,
                         "the cluster has no jobs, because no member has --listen-s3-urls"));
  }
  OperatorsRequest request{{*host, files->group}, deadline, answer};
  if (!objects::ParseRecord(bytes, &request.inquiry)) return answer(command::Malformed());
  request.inquiry.mutable_caller()->set_is_operator(true);
  if (!kills) return request.Ask(answer);
  request.inquiry.set_wait(false);
  request.Ask(
      std::bind_front(&OperatorsRequest::Kill, request, host->executor().UnixNanos() / 1'000'000));
}

}  // namespace

std::vector<frontend::RootCall> OperatorCalls(member::HostView& host) {
  return {{kInquireCall, std::bind_front(ServeOperator, &host, false)},
          {kKillCall, std::bind_front(ServeOperator, &host, true)}};
}

}  // namespace cairn::jobs
