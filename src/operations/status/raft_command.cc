#include "src/operations/status/raft_command.h"

#include "src/cluster/monitor/json.h"
#include "src/cluster/monitor/logs.h"
#include "src/cluster/monitor/words.h"
#include "src/operations/status/inquiry.h"
#include "src/services/frontend/status_calls.h"

namespace cairn::status {
namespace {

Inquiry::Shown ShowLogs(std::span<Inquiry::Answer> answers, const frontend::Invocation& call) {
  cairnpb::Logs logs, more;
  std::string errors = "no member has shown the logs";
  for (Inquiry::Answer& answer : answers) {
    if (!ParseAnswer(answer, &more)) {
      const Status error = answer.message.status();
      const bool old = error.code() == StatusCode::kUnimplemented;
      errors += "\n" + answer.endpoint + ": " +
                (old ? "it is etcd, or an older Cairn" : monitor::Printable(error.message()));
    } else if (logs.store().empty()) {
      logs = more;
    } else {
      monitor::MergeLogs(more, &logs);
    }
  }
  if (logs.store().empty()) {
    if (call.On("watch") && !call.On("json")) return {errors + "\n", frontend::kFailed};
    return {"", frontend::Complain(errors, frontend::kFailed)};
  }
  monitor::AlignLogs(&logs);
  return {call.On("json") ? monitor::ToJson(logs) + "\n" : monitor::LogsScreen(logs), 0};
}

Result<int> RunRaft(const frontend::Invocation& call) {
  cairnpb::LogsRequest request;
  if (!call.operands.empty()) request.set_store(call.operands[0]);
  return Inquire(call, {frontend::kLogsCall.path, request.SerializeAsString(), call.On("json"),
                        [&](auto answers, bool, int64_t) { return ShowLogs(answers, call); }});
}

}  // namespace

frontend::Command RaftCommand() {
  return {"raft",
          frontend::Task::kCluster,
          "show each member's log, term and vote",
          R"(Shows the Raft group of the default store, or of another store or shard. It needs no
majority. To see a member that is cut off, name it in --endpoints.
See docs/operating/status.md#looking-at-raft.)",
          {{"", "[STORE]", "", RunRaft}},
          {{"",
            {{"watch", "", "show it again every second, until Ctrl-C"},
             {"json", "", "print it as one line of JSON"}}},
           client::ConnectionFlags()},
          "cairn raft --watch --endpoints=m1:2379,m2:2379,m3:2379"};
}

}  // namespace cairn::status
