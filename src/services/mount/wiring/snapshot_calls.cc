// The operators' calls that are about snapshots.
#include <absl/time/time.h>

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "src/base/invalid.h"
#include "src/base/quoted.h"
#include "src/cluster/monitor/words.h"
#include "src/services/frontend/client/output.h"
#include "src/services/mount/cleaner/snapshotter.h"
#include "src/services/mount/wiring/operator_calls.h"

namespace cairn::mount {
namespace {

std::string FullName(const OperatorRequest& request) {
  return request.name + "@" + monitor::Printable(request.text);
}

Operating TakeSnapshotNow(const Operation& call, member::HostView& host, member::StoreCopy& group) {
  const Machine& machine = Machine::Of(group.kind_applier());
  const cmd::TakeSnapshot take{call.request.text, host.UseClock().NowMs() / 1000};
  const auto late =
      co_await FlushAndSnapshot(host.executor(), group.replica(), machine, take, call.deadline);
  std::string output = "took the snapshot " + FullName(call.request) + "\n";
  for (const auto& [id, session] : machine.sessions()) {
    if (!late.ok() || !std::ranges::binary_search(*late, id)) continue;
    output += "it may lack the last changes of the session " + std::to_string(id.value) + " on " +
              monitor::Printable(session.host) + ", which has not answered in time\n";
  }
  co_return AnswerTo(late.status(), std::move(output));
}

// The command of any other change, and the line that tells of its success.
Result<std::pair<Command, std::string>> PlanChange(const OperatorRequest& request,
                                                   member::HostView& host,
                                                   member::StoreCopy& group) {
  const Snapshots& snapshots = Machine::Of(group.kind_applier()).snapshots();
  using Change = std::pair<Command, std::string>;
  if (request.verb == OperatorRequest::Verb::kRemoveSnapshot) {
    const uint64_t number = request.number != 0 ? request.number : snapshots.NumberOf(request.text);
    if (number != 0)
      return Change(cmd::RemoveSnapshot{number}, "removed the snapshot " + FullName(request));
    return Invalid("there is no snapshot " + Quoted(request.text) + "; see `cairn fs snapshots " +
                   request.name + "`");
  }
  if (request.text.empty())
    return Change(cmd::SetSchedule(), request.name + " has no schedule now; its snapshots stay");
  const Result<Schedule> schedule = ParseSchedule(request.text, "");
  if (!schedule.ok()) return schedule.status();
  cmd::SetSchedule set{schedule->keep, static_cast<uint32_t>(request.number)};
  if (schedule->is_default()) {
    if (Status s = group.versions().Check(kDefaultScheduleVersion); !s.ok()) return s;
    set.time = host.UseClock().NowMs() / 1000;
  }
  return Change(set, "set the schedule of " + request.name + ": " +
                         ScheduleText({set.keep, set.every_seconds}));
}

}  // namespace

Operating ChangeSnapshots(const Operation& call, member::HostView& host, member::StoreCopy& group) {
  if (call.request.verb == OperatorRequest::Verb::kSnapshot)
    co_return co_await TakeSnapshotNow(call, host, group);
  const auto change = PlanChange(call.request, host, group);
  if (!change.ok()) co_return Refused(change.status().message());
  const Status applied =
      co_await ProposeUntilApplied(host.executor(), group.replica(), change->first, call.deadline);
  const auto* remove = std::get_if<cmd::RemoveSnapshot>(&change->first);
  if (remove != nullptr && applied.code() == StatusCode::kOutOfRange)
    co_return Pending(remove->number);
  co_return AnswerTo(applied, change->second + "\n");
}

Operating ListSnapshots(const Operation& call, member::HostView&, member::StoreCopy& group) {
  client::Listing list({"NAME", "TAKEN", "KIND", "INODES", "DATA"});
  for (const auto& [number, snapshot] : Machine::Of(group.kind_applier()).snapshots().all()) {
    const char* const kind = snapshot.scheduled ? "scheduled" : "manual";
    list.Add({monitor::Printable(snapshot.name),
              absl::FormatTime("%Y-%m-%dT%H:%M:%SZ", absl::FromUnixSeconds(snapshot.time),
                               absl::UTCTimeZone()),
              std::string(snapshot.gives_way ? "default" : kind),
              client::CountCell(snapshot.inodes), client::SizeCell(snapshot.data_bytes)});
  }
  co_return Printed(call.request.number != 0 ? client::JsonList("snapshots", list.objects())
                                             : list.Table());
}

}  // namespace cairn::mount
