#include "src/services/mount/wiring/requests.h"

#include <absl/time/time.h>

#include <numeric>

#include "src/base/invalid.h"
#include "src/base/quoted.h"
#include "src/cluster/monitor/words.h"
#include "src/services/frontend/config/values.h"
#include "src/services/frontend/retention.h"
#include "src/services/mount/machine/snapshots.h"

namespace cairn::mount {
namespace {

// With `once`, it goes only to the member that has answered last.
Result<OperatorAnswer> SendToMember(frontend::RootClient& cluster, const OperatorRequest& request,
                                    bool once) {
  Result<OperatorAnswer> reply =
      once ? cluster.Tell(kOperatorCall, request) : cluster.Ask(kOperatorCall, request);
  return reply.ok() ? reply : Status(StatusCode::kUnavailable, reply.status().message());
}

}  // namespace

Result<Schedule> ParseSchedule(std::string_view keep, std::string_view every) {
  if (keep.empty())
    return Invalid("say which snapshots to keep, such as hourly=24,daily=7, or default, or none");
  if (keep == "none") return Schedule();
  Schedule schedule{std::string(keep)};
  if (!schedule.is_default()) {
    const Result<frontend::Retention> rule = frontend::Retention::Parse(keep);
    if (!rule.ok()) return rule.status();
    if (std::accumulate(rule->counts.begin(), rule->counts.end(), uint64_t{0}) > kMaxScheduled)
      return Invalid("a schedule keeps at most " + std::to_string(kMaxScheduled) +
                     " snapshots; lower its numbers");
    schedule.keep = rule->Text();
  }
  if (every.empty()) return schedule;
  const int64_t seconds = config::ParseDuration(every).value_or(env::Duration(0)) / env::seconds(1);
  if (seconds < 1 || seconds > INT32_MAX)
    return Invalid(Quoted(every) +
                   " is not a time between snapshots; give at least 1s, such as 15m or 6h");
  schedule.every_seconds = static_cast<uint32_t>(seconds);
  return schedule;
}

std::string ScheduleText(const Schedule& schedule) {
  if (schedule.keep.empty()) return "none";
  std::string text = std::string(schedule.rule()) + (schedule.is_default() ? " (default)" : "");
  if (schedule.every_seconds == 0) return text;
  return text + ", every " + absl::FormatDuration(absl::Seconds(schedule.every_seconds));
}

OperatorRequest ScheduleRequest(const std::string& file_system, const Schedule& schedule) {
  return {OperatorRequest::Verb::kSchedule, file_system, schedule.every_seconds, schedule.keep};
}

std::optional<std::string> ParseSubtreePath(std::string_view text) {
  const std::string path = NormalPath(text).value_or("");
  // Rights have these two signs for other things.
  if (path.empty() || path.size() > kMaxMountPathBytes || monitor::Printable(path) != path ||
      path.find_first_of(",*") != path.npos)
    return std::nullopt;
  return path;
}

Result<SubtreeOwner> ParseOwner(std::string_view text) {
  const int64_t uid = config::ParsePadded(text.substr(0, text.find(':'))).value_or(-1);
  const int64_t gid = config::ParsePadded(text.substr(text.find(':') + 1)).value_or(-1);
  if (uid < 0 || gid < 0 || uid >= UINT32_MAX || gid >= UINT32_MAX)
    return Invalid(Quoted(text) + " is not an owner; give numbers, such as 1000:1000");
  return SubtreeOwner(static_cast<uint32_t>(uid), static_cast<uint32_t>(gid));
}

Result<OperatorAnswer> Perform(frontend::RootClient& cluster, OperatorRequest request) {
  using enum OperatorRequest::Verb;
  const OperatorRequest::Verb verb = request.verb;
  const bool changes = verb == kCreate || verb == kQuota || verb == kEvict || verb == kRemove ||
                       verb == kSnapshot || verb == kRemoveSnapshot || verb == kSchedule ||
                       verb == kSubtree || verb == kSubtreeQuota;
  // A change is sent once, to a member that has just answered.
  // One that is too old for snapshots says so now, but could not decode the change.
  const OperatorRequest probe =
      request.text.empty() ? OperatorRequest() : OperatorRequest{kSnapshots, request.name};
  Result<OperatorAnswer> answer = SendToMember(cluster, changes ? probe : request, false);
  if (answer.ok() && answer->refusal.empty() && changes) {
    answer = SendToMember(cluster, request, true);
    if (!answer.ok()) {
      return Status(StatusCode::kUnavailable,
                    answer.status().message() + "; the change may still be made");
    }
  }
  while (answer.ok() && answer->pending != 0) {
    request.number = answer->pending;
    answer = SendToMember(cluster, request, true);
  }
  if (!answer.ok() || !answer->refusal.empty() || verb != kCreate) {
    return answer;
  }
  return SendToMember(cluster, {kAwait, request.name}, false);
}

}  // namespace cairn::mount
