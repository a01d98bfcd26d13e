#include "src/services/mount/wiring/console_calls.h"

#include <vector>

#include "src/base/json.h"
#include "src/cluster/apply/file_rights.h"
#include "src/services/mount/machine/machine.h"
#include "src/services/mount/wiring/operator_calls.h"
#include "src/store/auth/rights.h"

namespace cairn::mount {
namespace {

Result<std::string> FileSystemAsJson(const console::ConsoleRequest& request,
                                     member::StoreCopy& group) {
  const Machine& machine = Machine::Of(group.kind_applier());
  std::vector<std::string> snapshots, mounts;
  for (const auto& [number, snapshot] : machine.snapshots().all()) {
    JsonObject row;
    row.Text("name", snapshot.name).Number("time_ms", snapshot.time * 1000);
    row.Number("files", snapshot.inodes).Number("bytes", snapshot.data_bytes);
    snapshots.push_back(row.Bool("scheduled", snapshot.scheduled).End());
  }
  for (const auto& [id, session] : machine.sessions()) {
    if (session.evicted || (!request.root && session.user != request.user.name)) continue;
    JsonObject row;
    row.Number("session", id.value).Text("host", session.host).Text("user", session.user);
    mounts.push_back(row.Bool("read_only", session.read_only).Bool("lapsed", session.lapsed).End());
  }
  const Counts& counts = machine.head().counts;
  JsonObject json;
  json.Number("files", counts.inodes).Number("bytes", counts.data_bytes());
  json.Number("held_bytes", counts.held_bytes).Number("quota_bytes", group.record().quota_bytes);
  json.Text("schedule", ScheduleText(machine.snapshots().state().schedule));
  return json.List("snapshots", snapshots).List("mounts", mounts).End();
}

console::ConsoleAnswer ShowFileSystem(member::HostView& host,
                                      const console::ConsoleRequest& request) {
  const std::string name = request.Get("target");
  const Status allowed =
      apply::MayUseFiles(host.group().directory(), host.group().versions(), request.user,
                         auth::FileSystemRight(name), /*write=*/false);
  if (!allowed.ok()) co_return console::NoRight("read this file system");
  const auto reading = console::ReadStore(host, name, kStoreKind, request.deadline,
                                          std::bind_front(FileSystemAsJson, request));
  co_return co_await reading;
}

console::ConsoleAnswer OperateOnSnapshot(const frontend::CallTable* table,
                                         OperatorRequest::Verb verb,
                                         const console::ConsoleRequest& request) {
  const OperatorRequest order{verb, request.Get("target"), 0, request.Get("key")};
  const Status late(StatusCode::kUnavailable, "the file system has not answered in time");
  const Result<OperatorAnswer> answer =
      co_await table->Ask(kOperatorCall, order, request.deadline, late);
  if (!answer.ok()) co_return answer.status();
  if (!answer->refusal.empty()) co_return Status(StatusCode::kFailedPrecondition, answer->refusal);
  co_return Quoted(answer->output);
}

}  // namespace

void AddFileSystemCalls(const frontend::CallTable& table, console::ConsoleCalls& calls) {
  constexpr console::ConsoleCall kFs{"fs", "target", console::Level::kRead, audit::Kind::kAccess};
  constexpr console::ConsoleCall kFsSnapshot{"fs/snapshot", "target key", console::Level::kRoot,
                                             audit::Kind::kChange};
  constexpr console::ConsoleCall kFsRmSnapshot{"fs/rm-snapshot", "target key",
                                               console::Level::kRoot, audit::Kind::kChange};

  calls.Add(kFs, std::bind_front(ShowFileSystem, std::ref(calls.host)));
  calls.Add(kFsSnapshot,
            std::bind_front(OperateOnSnapshot, &table, OperatorRequest::Verb::kSnapshot));
  calls.Add(kFsRmSnapshot,
            std::bind_front(OperateOnSnapshot, &table, OperatorRequest::Verb::kRemoveSnapshot));
}

}  // namespace cairn::mount
