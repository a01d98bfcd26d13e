// The service on a member: it takes calls, cleans up, and has a row in `cairn status`. All of it
// runs on the loop of its store.
#include <functional>
#include <optional>

#include "examples/queue_service/queue.h"
#include "src/base/invalid.h"
#include "src/cluster/background/proposal.h"
#include "src/cluster/background/runner.h"
#include "src/cluster/member/service_store.h"
#include "src/cluster/monitor/service_rows.h"
#include "src/services/frontend/call_table.h"

namespace cairn::queue {
namespace {

constexpr size_t kLargestMessage = 64 << 10;
constexpr env::Duration kSweepTimeout = env::seconds(5);

// The parts that live while this member's copy of the store serves.
class Copy {
 public:
  Copy(member::StoreCopy& group, NodeId self)
      : group_(group),
        runner_(group.env().executor, kStoreName, env::seconds(1)),
        sweep_(runner_, "delete removed queues", "steps", std::bind_front(&Copy::Sweep, this),
               [&group, self] { return group.replica().leader() == self; }) {
    runner_.ReportTo(group.board());
  }

  void Describe(monitor::ServiceRow row, cairnpb::Vitals* vitals) const {
    if (const auto queues = ReadQueues(group_.store(), Table::kQueues); queues.ok()) {
      uint64_t messages = 0;
      for (const Queue& queue : *queues) messages += queue.messages();
      row.shared = {{"queues", queues->size()}, {"messages", messages}};
    }
    monitor::AddRow(row, vitals);
  }

 private:
  env::Routine<Status> Sweep(background::Job& job) {
    const std::string command = CommandOf({Verb::kSweep});
    for (;; job.Advance()) {
      const auto removed = ReadQueues(group_.store(), Table::kRemoved);
      if (!removed.ok() || removed->empty()) co_return removed.status();
      const env::Time deadline = group_.env().executor.Now() + kSweepTimeout;
      const Status swept = co_await background::Propose(group_.replica(), command, deadline);
      if (!swept.ok()) co_return swept;
    }
  }

  member::StoreCopy& group_;
  background::Runner runner_;
  background::Job sweep_;
};

Result<std::string> List(member::StoreCopy& group) {
  const auto queues = ReadQueues(group.store(), Table::kQueues);
  if (!queues.ok()) return queues.status();
  return codec::Encode(*queues);
}

Status Check(const Request& request) {
  if (request.message.size() > kLargestMessage) return Invalid("a message has at most 64 KiB");
  return placement::CheckName(request.name);
}

class RunningQueues final : public frontend::Running {
 public:
  explicit RunningQueues(const frontend::Process& process)
      : executor_(process.env.executor),
        store_(process.host,
               {.name = kStoreName,
                .clients = "calls for queues",
                .attach = [this, self = process.self](auto& group) { copy_.emplace(group, self); },
                .detach = [this] { copy_.reset(); }}) {
    process.calls.Add(kCall, this, &RunningQueues::Serve);
  }

  void Describe(cairnpb::Vitals* vitals) const override {
    copy_ ? copy_->Describe(row_, vitals) : monitor::AddRow(row_, vitals);
  }

 private:
  void Serve(const frontend::Incoming<kCall>& call) {
    const bool reads = call.request.verb == Verb::kList;
    const auto done = [this, reads, call,
                       began = executor_.Now()](const Result<std::string>& reply) {
      const Status status = reply.status();
      // The call fails if another member should be asked, or if the change may still be made.
      const bool fails = reads ? !status.ok() : status.outcome_unknown();
      ++row_.requests;
      row_.failed += fails || status.code() == StatusCode::kUnavailable ? 1 : 0;
      row_.time += executor_.Now() - began;
      fails ? call.Fail(status) : call.Answer(Answer{status, reply.ok() ? *reply : ""});
    };
    if (reads) return store_.handle().Read(call.deadline, List, done);
    if (const Status fits = Check(call.request); !fits.ok()) return done(fits);
    store_.handle().Propose(CommandOf(call.request), call.deadline, done);
  }

  env::Executor& executor_;
  monitor::ServiceRow row_{.service = "Queues"};
  std::optional<Copy> copy_;
  member::ServiceStore store_;
};

}  // namespace

frontend::Service AsService() {
  return {.commands = {QueueCommand()},
          .configure = frontend::WithoutFlags({.largest_request = kLargestMessage,
                                               .add_store_kinds = AddStoreKind,
                                               .start = frontend::Start<RunningQueues>,
                                               .home = kStoreName})};
}

}  // namespace cairn::queue
