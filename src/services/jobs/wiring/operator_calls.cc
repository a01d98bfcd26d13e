#include "src/services/jobs/wiring/operator_calls.h"

#include <functional>
#include <string>
#include <utility>

#include "src/cluster/member/store_handle.h"
#include "src/objects/node/store_kind.h"
#include "src/services/frontend/call_table.h"
#include "src/services/jobs/records/calls.h"
#include "src/services/jobs/records/records.h"

namespace cairn::jobs {
namespace {

env::Routine<Result<jobspb::Answer>> AskPlanner(const member::StoreHandle& files,
                                                const jobspb::Inquiry& inquiry,
                                                env::Time deadline) {
  const auto ask = [query = EncodeInquiry(inquiry), deadline](
                       member::StoreCopy& copy,
                       const member::StoreHandle::Done<std::string>& back) {
    copy.replica().AskLeader(query, deadline, back);
  };
  const env::Future<Result<std::string>> answered;
  files.Post<std::string>(deadline, ask, answered.Setter());
  const Result<std::string> bytes = co_await answered;
  co_return DecodeAnswer(bytes);
}

env::Routine<Result<jobspb::Answer>> ServeOperator(member::HostView* host, bool kills,
                                                   const frontend::Incoming<kInquireCall>& call) {
  const placement::StoreRecord* record = host->stores().Find(objects::kStoreName);
  if (record == nullptr) {
    co_return Status(StatusCode::kFailedPrecondition,
                     "the cluster has no jobs, because no member has --listen-s3-urls");
  }
  const member::StoreHandle files(*host, record->group);
  jobspb::Inquiry inquiry = call.request;
  inquiry.mutable_caller()->set_is_operator(true);
  if (kills) inquiry.set_wait(false);
  // For a kill, the planner first says whether the whole id is right.
  Result<jobspb::Answer> found = co_await AskPlanner(files, inquiry, call.deadline);
  if (!kills || !found.ok() || found->jobs().empty()) co_return found;
  jobspb::Command command;
  *command.mutable_kill()->mutable_caller() = inquiry.caller();
  command.mutable_kill()->set_job(JobOfText(inquiry.job()).value_or(0));
  const int64_t now = host->executor().UnixNanos() / 1'000'000;
  const env::Future<Result<std::string>> applied;
  files.Propose(EncodeJobsCommand(std::move(command), now), call.deadline, applied.Setter());
  const Result<std::string> killed = co_await applied;
  if (!killed.ok()) co_return killed.status();
  co_return co_await AskPlanner(files, inquiry, call.deadline);
}

}  // namespace

void AddOperatorCalls(member::HostView& host, frontend::CallTable& table) {
  table.Add(kInquireCall, std::bind_front(ServeOperator, &host, false));
  table.Add(kKillCall, std::bind_front(ServeOperator, &host, true));
}

}  // namespace cairn::jobs
