// The part of OperatorCalls that is about snapshots.
#include <absl/time/time.h>

#include <algorithm>
#include <numeric>
#include <string>
#include <vector>

#include "src/base/quoted.h"
#include "src/cluster/member/host_view.h"
#include "src/cluster/monitor/words.h"
#include "src/services/common/client/output.h"
#include "src/services/common/retention.h"
#include "src/services/mount/cleaner/snapshotter.h"
#include "src/services/mount/wiring/operator_calls.h"

namespace cairn::mount {
namespace {

// The rest is left for snapshots that are taken by hand.
constexpr uint64_t kMaxScheduled = kMaxSnapshots - 100;

std::string FullName(const OperatorRequest& request) {
  return request.name + "@" + monitor::Printable(request.text);
}

}  // namespace

std::string ScheduleText(const Schedule& schedule) {
  if (schedule.keep.empty()) return "none";
  if (schedule.every_seconds == 0) return schedule.keep;
  return schedule.keep + ", every " + absl::FormatDuration(absl::Seconds(schedule.every_seconds));
}

void OperatorCalls::ChangeSnapshots(const Call& call, member::GroupMember& group) {
  const Status allowed = host_.group().versions().Check(version::kFifth);
  if (!allowed.ok()) {
    // The members of a new cluster need a moment to agree on their version.
    if (executor_.Now() + env::seconds(1) >= call.deadline) return call.Refuse(allowed.message());
    return Postpone(call, "", [this, call] { WithCopy(call, &OperatorCalls::ChangeSnapshots); });
  }
  const OperatorRequest& request = call.request;
  if (request.verb == OperatorRequest::Verb::kSnapshot)
    return takings_[group.id()].Start(++last_taking_, TakeSnapshot(call, group));
  const auto propose = [&](const Command& command, const std::string& output) {
    group.replica().Propose(EncodeCommand(command), call.deadline,
                            [done = Report(call, output + "\n")](const Result<std::string>& reply) {
                              done(reply.status());
                            });
  };
  if (request.verb == OperatorRequest::Verb::kRemoveSnapshot) {
    const uint64_t number = Machine::Of(group.kind_applier()).snapshots().NumberOf(request.text);
    if (number != 0)
      return propose(cmd::RemoveSnapshot{number}, "removed the snapshot " + FullName(request));
    return call.Refuse("there is no snapshot " + Quoted(request.text) +
                       "; see `cairn fs snapshots " + request.name + "`");
  }
  if (request.text.empty())
    return propose(cmd::SetSchedule(), request.name + " has no schedule now; its snapshots stay");
  const Result<frontend::Retention> rule = frontend::Retention::Parse(request.text);
  if (!rule.ok()) return call.Refuse(rule.status().message());
  if (std::accumulate(rule->counts.begin(), rule->counts.end(), uint64_t{0}) > kMaxScheduled)
    return call.Refuse("a schedule keeps at most " + std::to_string(kMaxScheduled) +
                       " snapshots; lower its numbers");
  const cmd::SetSchedule set{rule->Text(), static_cast<uint32_t>(request.number)};
  propose(set, "set the schedule of " + request.name + ": " +
                   ScheduleText({set.keep, set.every_seconds}));
}

env::Routine<> OperatorCalls::TakeSnapshot(Call call, member::GroupMember& group) {
  const Machine& machine = Machine::Of(group.kind_applier());
  const cmd::TakeSnapshot take{call.request.text, group.UseClock().NowMs() / 1000};
  const auto late =
      co_await FlushAndSnapshot(executor_, group.replica(), machine, take, call.deadline);
  std::string output = "took the snapshot " + FullName(call.request) + "\n";
  for (const auto& [id, session] : machine.sessions()) {
    if (!late.ok() || !std::ranges::binary_search(*late, id)) continue;
    output += "it may lack the last changes of the session " + std::to_string(id.value) + " on " +
              monitor::Printable(session.host) + ", which has not answered in time\n";
  }
  Report(call, output)(late.status());
}

void OperatorCalls::ListSnapshots(const Call& call, member::GroupMember& group) {
  client::Listing list({"NAME", "TAKEN", "KIND", "INODES", "DATA"});
  for (const auto& [number, snapshot] : Machine::Of(group.kind_applier()).snapshots().all()) {
    list.Add({monitor::Printable(snapshot.name),
              absl::FormatTime("%Y-%m-%dT%H:%M:%SZ", absl::FromUnixSeconds(snapshot.time),
                               absl::UTCTimeZone()),
              std::string(snapshot.scheduled ? "scheduled" : "manual"),
              client::CountCell(snapshot.inodes), client::SizeCell(snapshot.data_bytes)});
  }
  call.Reply(
      {call.request.number != 0 ? client::JsonList("snapshots", list.objects()) : list.Table()});
}

}  // namespace cairn::mount
