#include "src/services/mount/wiring/console_calls.h"

#include <vector>

#include "src/cluster/apply/file_rights.h"
#include "src/services/mount/machine/machine.h"
#include "src/services/mount/wiring/operator_calls.h"
#include "src/store/auth/rights.h"

namespace cairn::mount {
namespace {

Result<std::string> FileSystemAsJson(const frontend::ConsoleRequest& request,
                                     member::GroupMember& group) {
  const Machine& machine = Machine::Of(group.kind_applier());
  std::vector<std::string> snapshots, mounts;
  for (const auto& [number, snapshot] : machine.snapshots().all()) {
    frontend::JsonObject row;
    row.Text("name", snapshot.name).Number("time_ms", snapshot.time * 1000);
    row.Number("files", snapshot.inodes).Number("bytes", snapshot.data_bytes);
    snapshots.push_back(row.Bool("scheduled", snapshot.scheduled).End());
  }
  for (const auto& [id, session] : machine.sessions()) {
    if (session.evicted || (!request.root && session.user != request.user.name)) continue;
    frontend::JsonObject row;
    row.Number("session", id.value).Text("host", session.host).Text("user", session.user);
    mounts.push_back(row.Bool("read_only", session.read_only).Bool("lapsed", session.lapsed).End());
  }
  const Counts& counts = machine.head().counts;
  frontend::JsonObject json;
  json.Number("files", counts.inodes).Number("bytes", counts.data_bytes());
  json.Number("held_bytes", counts.held_bytes).Number("quota_bytes", group.record().quota_bytes);
  json.Text("schedule", ScheduleText(machine.snapshots().state().schedule));
  return json.List("snapshots", snapshots).List("mounts", mounts).End();
}

frontend::ConsoleAnswer ShowFileSystem(member::HostView& host,
                                       const frontend::ConsoleRequest& request) {
  const std::string name = request.Get("target");
  const Status allowed =
      apply::MayUseFiles(host.group().directory(), host.group().versions(), request.user,
                         auth::FileSystemRight(name), /*write=*/false);
  if (!allowed.ok()) co_return frontend::NoRight("read this file system");
  const auto reading = frontend::ReadStore(host, name, kStoreKind, request.deadline,
                                           std::bind_front(FileSystemAsJson, request));
  co_return co_await reading;
}

frontend::ConsoleAnswer OperateOnSnapshot(env::Executor* executor,
                                          const frontend::RootCall& operate,
                                          OperatorRequest::Verb verb,
                                          const frontend::ConsoleRequest& request) {
  if (!request.root) co_return frontend::NoRight("change snapshots: only root has");
  const OperatorRequest order{verb, request.Get("target"), 0, request.Get("key")};
  const env::Future<Result<std::string>> answered;
  operate.handler(codec::Encode(order), request.deadline, answered.Setter());
  // A copy that closes drops its answer.
  executor->Schedule(request.deadline + env::seconds(1), [set = answered.Setter()] {
    set(Status(StatusCode::kUnavailable, "the file system has not answered in time"));
  });
  const Result<std::string> bytes = co_await answered;
  if (!bytes.ok()) co_return bytes;
  const OperatorAnswer answer = codec::Parse<OperatorAnswer>(*bytes).value();
  if (!answer.refusal.empty()) co_return Status(StatusCode::kFailedPrecondition, answer.refusal);
  co_return Quoted(answer.output);
}

}  // namespace

void AddFileSystemCalls(const frontend::RootCall& operate, frontend::ConsoleCalls& calls) {
  calls.AddRead("fs", std::bind_front(ShowFileSystem, std::ref(calls.host)));
  calls.AddChange("fs/snapshot", std::bind_front(OperateOnSnapshot, &calls.host.executor(), operate,
                                                 OperatorRequest::Verb::kSnapshot));
  calls.AddChange("fs/rm-snapshot",
                  std::bind_front(OperateOnSnapshot, &calls.host.executor(), operate,
                                  OperatorRequest::Verb::kRemoveSnapshot));
}

}  // namespace cairn::mount
