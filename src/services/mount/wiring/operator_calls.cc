#include "src/services/mount/wiring/operator_calls.h"

#include <algorithm>
#include <functional>
#include <optional>
#include <utility>
#include <vector>

#include "src/base/quoted.h"
#include "src/base/text.h"
#include "src/cluster/apply/fence.h"
#include "src/cluster/background/proposal.h"
#include "src/cluster/monitor/screen.h"
#include "src/cluster/monitor/words.h"
#include "src/services/frontend/client/output.h"
#include "src/services/mount/machine/machine.h"

namespace cairn::mount {
namespace {

using Verb = OperatorRequest::Verb;
using Rows = std::vector<std::vector<std::string>>;

// For the URLs of members that have not announced theirs. They may be down.
constexpr env::Duration kAnnounceTimeout = env::seconds(1);
constexpr env::Duration kPollTimeout = env::milliseconds(500);
constexpr env::Duration kAbandonedAfter = env::seconds(30);
constexpr env::Duration kDiscoveryTimeout = env::seconds(3);
constexpr env::Duration kListTimeout = env::seconds(2);  // for a loop that is stuck
constexpr size_t kMaxChecks = 4;

const Machine& MachineIn(member::StoreCopy& group) { return Machine::Of(group.kind_applier()); }

std::string StateText(member::StoreCopy& group, ClusterId cluster) {
  const Head& head = MachineIn(group).head();
  if (head.incomplete() || (head.life == 0 && !group.record().origin.empty())) return "incomplete";
  return MachineIn(group).IsOpenIn(cluster) ? "open" : "opening";
}

std::string QuotaText(const placement::StoreRecord& record) {
  return record.quota_bytes > 0 ? monitor::Size(static_cast<uint64_t>(record.quota_bytes)) : "none";
}

size_t CountMounts(const Machine& machine) {
  return static_cast<size_t>(std::ranges::count_if(machine.sessions(), [](const auto& each) {
    return !each.second.lapsed && !each.second.evicted && !each.second.is_operator();
  }));
}

std::string SessionTable(const Machine& machine) {
  Rows rows = {{"SESSION", "HOST", "USER", "MAY", "STATE", "CHANGES"}};
  for (const auto& [id, session] : machine.sessions()) {
    const char* state = session.returning ? "returning" : "live";
    if (session.lapsed) state = "lapsed";
    rows.push_back({std::to_string(id.value), monitor::Printable(session.host),
                    session.user.empty() ? "-" : monitor::Printable(session.user),
                    session.read_only ? "read" : "write", session.evicted ? "evicted" : state,
                    monitor::Grouped(session.applied)});
  }
  return monitor::Table(rows);
}

OperatorAnswer VerdictOf(const FsckReport& report) {
  OperatorAnswer answer;
  for (const std::string& line : report.lines) answer.output += monitor::Printable(line) + "\n";
  answer.output += "checked " + monitor::Counted(report.counts.inodes, "inode", "inodes") +
                   " with " + monitor::Size(report.counts.data_bytes()) + "\n";
  if (report.problems == 0 && report.partly_read_extents == 0) return answer;
  answer.incomplete = report.problems == 0;
  answer.refusal = answer.incomplete
                       ? "the check is incomplete: it could not read all copies of " +
                             monitor::Counted(report.partly_read_extents, "extent", "extents")
                       : "found " + monitor::Counted(report.problems, "problem", "problems");
  answer.refusal +=
      "; bring back the disks that `cairn disk ls` shows as away, or give them up with "
      "`cairn disk rm`, and check again";
  return answer;
}

// A row of `cairn fs ls`.
struct FileSystemSummary {
  std::string state;
  Counts counts;
  size_t mounts = 0;
};
using FileSystemSummaries = std::map<GroupId, FileSystemSummary>;

FileSystemSummaries Summarize(member::HostView& host) {
  FileSystemSummaries all;
  for (member::StoreCopy* group : host.OpenGroups()) {
    if (group->kind() != kStoreKind || !group->serves()) continue;
    const Machine& machine = MachineIn(*group);
    all[group->id()] = {
        group->replica().leader() == kNobody ? "no leader" : StateText(*group, host.cluster().id),
        machine.head().counts, CountMounts(machine)};
  }
  return all;
}

client::Listing ListingOf(const placement::StoreMap& stores,
                          const std::map<std::string, GroupId>& sorted,
                          const FileSystemSummaries& here) {
  client::Listing list({"NAME", "STATE", "INODES", "DATA", "QUOTA", "MOUNTS"});
  for (const auto& [name, id] : sorted) {
    const auto quota = client::QuotaCell(std::max<int64_t>(stores.Find(id)->quota_bytes, 0));
    if (!here.contains(id)) {
      const client::Listing::Cell unknown("-", "null");
      list.Add({name, std::string("not here"), unknown, unknown, quota, unknown});
      continue;
    }
    const FileSystemSummary& row = here.at(id);
    const std::string mounts = std::to_string(row.mounts);
    list.Add({name,
              row.state,
              client::CountCell(row.counts.inodes),
              client::SizeCell(row.counts.data_bytes()),
              quota,
              {mounts, mounts}});
  }
  return list;
}

Operating RefuseAtOnce(std::string why) { co_return Refused(std::move(why)); }

// ---- On the loop of the file system

// A file system switches to the newest rules a moment after it opens, or after the cluster does.
template <auto kChange>
Operating UnderNewestRules(const Operation& call, member::HostView& host,
                           member::StoreCopy& group) {
  const Machine& machine = MachineIn(group);
  // An incomplete one refuses the change itself.
  const auto is_ready = [&] { return machine.MayServe() || machine.head().incomplete(); };
  const bool ready = co_await PollUntil(host.executor(), call.deadline, is_ready);
  if (!ready)
    co_return Status(StatusCode::kUnavailable,
                     "the file system is not open yet; see `cairn fs ls`");
  co_return co_await kChange(call, host, group);
}

// A mount asks for the gateways only once, so it should hear of all.
env::Routine<bool> AwaitOpening(const Operation& call, member::HostView& host,
                                member::StoreCopy& group) {
  const Machine& machine = MachineIn(group);
  const auto has_announced = [&](NodeId id) { return machine.gateways().contains(id.value); };
  const auto is_ready = [&] {
    const bool settled = std::ranges::all_of(group.record().wanted.members, has_announced);
    return machine.IsOpenIn(host.cluster().id) && machine.MayServe() &&
           has_announced(host.self()) &&
           (settled || host.executor().Now() - call.began >= kAnnounceTimeout);
  };
  co_return co_await PollUntil(host.executor(), call.deadline, is_ready);
}

Operating AwaitCreation(const Operation& call, member::HostView& host, member::StoreCopy& group) {
  const bool open = co_await AwaitOpening(call, host, group);
  if (open) co_return Printed("made the file system " + group.name() + "\n");
  co_return Status(StatusCode::kUnavailable,
                   "the file system is made, but not open yet; see `cairn fs ls`");
}

Operating TellGateways(const Operation& call, member::HostView& host, member::StoreCopy& group) {
  const bool open = co_await AwaitOpening(call, host, group);
  if (!open)
    co_return Status(StatusCode::kUnavailable,
                     "the file system is not open yet; see `cairn fs ls`");
  std::vector<std::string> all;
  for (const auto& [member, urls] : MachineIn(group).gateways()) {
    if (urls.empty() || !host.cluster().Find(NodeId(member))) continue;
    all.insert(NodeId(member) == host.self() ? all.begin() : all.end(), urls);
  }
  if (!all.empty()) co_return Printed(Join(all, ","));
  co_return Status(StatusCode::kFailedPrecondition,
                   "no member serves mounts; start them with --listen-mount-urls");
}

std::string StatusText(member::HostView& host, member::StoreCopy& group) {
  const Machine& machine = MachineIn(group);
  const Counts& counts = machine.head().counts;
  const auto name_of = [&host](NodeId id) {
    const auto member = host.cluster().Find(id);
    return member ? monitor::Printable(member->name) : std::string();
  };
  Rows rows = {{"file system", group.name()},
               {"state", StateText(group, host.cluster().id)},
               {"leader", name_of(group.replica().leader())},
               {"inodes", monitor::Grouped(counts.inodes)},
               {"deleted but open", monitor::Grouped(counts.orphans)},
               {"data", monitor::Size(counts.data_bytes())},
               {"records", monitor::Size(machine.head().record_bytes)},
               {"quota", QuotaText(group.record())},
               {"dead", monitor::Size(counts.dead_bytes())},
               {"in the store", monitor::Size(counts.inline_bytes)},
               {"snapshots", monitor::Grouped(machine.snapshots().all().size())},
               {"held by them", monitor::Size(counts.held_bytes)},
               {"schedule", ScheduleText(machine.snapshots().state().schedule)},
               {"waited locks", monitor::Grouped(counts.queues)}};
  for (const auto& [member, urls] : machine.gateways()) {
    const std::string name = name_of(NodeId(member));
    if (!urls.empty() && !name.empty())
      rows.push_back({"gateway " + name, monitor::Printable(urls)});
  }
  return monitor::Table(rows) + (machine.sessions().empty() ? "" : "\n" + SessionTable(machine));
}

Operating ShowStatus(const Operation&, member::HostView& host, member::StoreCopy& group) {
  co_return Printed(StatusText(host, group));
}

Operating EvictSession(const Operation& call, member::HostView&, member::StoreCopy& group) {
  const std::string command = EncodeCommand(cmd::Evict{SessionId(call.request.number)});
  const Status evicted = co_await background::Propose(group.replica(), command, call.deadline);
  co_return AnswerTo(evicted, "evicted the session " + std::to_string(call.request.number) + "\n");
}

Operating DisarmAll(const Operation& call, member::HostView&, member::StoreCopy& group) {
  for (;;) {
    const std::vector<alarm::Alarm> alarms = apply::AlarmsToDisarm(group.alarms());
    if (alarms.empty()) co_return Printed(group.name() + " has no alarm now\n");
    const std::string command = alarm::DisarmCommand(alarms.front());
    const Status disarmed = co_await background::Propose(group.replica(), command, call.deadline);
    if (!disarmed.ok()) co_return Refused(disarmed.message());
  }
}

Operating RefuseIfMounted(const Operation&, member::HostView&, member::StoreCopy& group) {
  const size_t mounts = CountMounts(MachineIn(group));
  if (mounts == 0) co_return OperatorAnswer();
  co_return Refused(Quoted(group.name()) + " has " + monitor::Counted(mounts, "mount", "mounts") +
                    "; see `cairn fs status`, or add --force");
}

Operating OnlyCatchUp(const Operation&, member::HostView&, member::StoreCopy&) {
  co_return OperatorAnswer();
}

}  // namespace

OperatorAnswer AnswerTo(const Status& change, std::string output) {
  if (change.ok()) return Printed(std::move(output));
  return Refused(change.message() +
                 (change.outcome_unknown() ? "; the change may still be made" : ""));
}

Operating OperatorCalls::Operate(const frontend::Incoming<kOperatorCall>& incoming) {
  const Operation call{incoming.request, executor_.Now(), incoming.deadline};
  const Status fresh = co_await RefreshMap(host_, call.deadline);
  if (!fresh.ok()) co_return fresh;
  co_return co_await Dispatch(call);
}

env::Routine<Result<std::string>> OperatorCalls::FindGateways(
    const frontend::Incoming<wire::kGatewaysCall>& incoming) {
  Operation call{{}, executor_.Now(), executor_.Now() + kDiscoveryTimeout};
  call.request.name = incoming.request;
  const Status fresh = co_await RefreshMap(host_, call.deadline);
  if (!fresh.ok()) co_return fresh;
  const Result<OperatorAnswer> urls = co_await OnCopy(call, TellGateways);
  if (!urls.ok()) co_return urls.status();
  co_return urls->output;
}

Operating OperatorCalls::Dispatch(const Operation& call) {
  const OperatorRequest& request = call.request;
  if (request.verb == Verb::kList) return List(call);
  if (request.verb == Verb::kCreate) return Create(call);
  if (FindFileSystem(host_, request.name) == nullptr)
    return RefuseAtOnce(NoSuchFileSystem(request.name));
  switch (request.verb) {
    case Verb::kAwait:
      return OnCopy(call, AwaitCreation);
    case Verb::kStatus:
      return OnCopy(call, ShowStatus);
    case Verb::kEvict:
      return OnCopy(call, EvictSession);
    case Verb::kDisarm:
      return OnCopy(call, DisarmAll);
    case Verb::kSnapshots:
      return OnCopy(call, ListSnapshots);
    case Verb::kSnapshot:
    case Verb::kRemoveSnapshot:
    case Verb::kSchedule:
      return OnCopy(call, UnderNewestRules<ChangeSnapshots>);
    case Verb::kSubtrees:
      return OnCopy(call, ListSubtrees);
    case Verb::kSubtree:
    case Verb::kSubtreeQuota:
      return OnCopy(call, UnderNewestRules<ChangeSubtree>);
    case Verb::kSetup:
      return OnCopy(call, UnderNewestRules<DescribeSetup>);
    case Verb::kFsck:
      return request.number != 0 ? PollCheck(call, request.number) : BeginCheck(call);
    case Verb::kRemove:
      return Remove(call);
    case Verb::kQuota:
      return SetQuota(call);
    default:
      return RefuseAtOnce("the member is too old for this command");
  }
}

CopyRoutines::Target OperatorCalls::TargetOf(const Operation& call) const {
  const placement::StoreRecord* record = FindFileSystem(host_, call.request.name);
  return {record != nullptr ? record->group : GroupId(), call.deadline,
          NoSuchFileSystem(call.request.name)};
}

Operating OperatorCalls::OnCopy(const Operation& call, Handler handler) {
  return copies_.Run<OperatorAnswer>(host_, TargetOf(call), std::bind_front(handler, call));
}

// With a name, it gives only that one, in JSON.
Operating OperatorCalls::List(const Operation& call) {
  using Answers = std::vector<std::optional<FileSystemSummaries>>;
  const env::Future<Answers> asked;
  host_.AskAll<FileSystemSummaries>(executor_.Now() + kListTimeout, Summarize, asked.Setter());
  Answers answers = co_await asked;
  FileSystemSummaries here;
  for (std::optional<FileSystemSummaries>& of_loop : answers) {
    if (of_loop) here.merge(*of_loop);
  }
  std::map<std::string, GroupId> sorted;
  for (const auto& [id, record] : host_.stores().all()) {
    if (record.kind == kStoreKind &&
        (call.request.name.empty() || call.request.name == record.name))
      sorted.emplace(record.name, id);
  }
  const bool json = call.request.number != 0;
  const client::Listing list = ListingOf(host_.stores(), sorted, here);
  if (call.request.name.empty())
    co_return Printed(json ? client::JsonList("file_systems", list.objects()) : list.Table());
  if (sorted.empty()) co_return Refused(NoSuchFileSystem(call.request.name));
  co_return Printed(list.objects().front() + "\n");
}

Operating OperatorCalls::Create(const Operation& call) {
  const env::Future<Status> created;
  member::NewStore store;
  store.name = call.request.name;
  store.kind = kStoreKind;
  store.where.copies = placement::kEverywhere;
  store.quota_bytes = QuotaInMap(call.request.number);
  host_.admin().Create(std::move(store), call.deadline, background::StatusSetter(created));
  const Status made = co_await created;
  co_return AnswerTo(made, "");
}

Operating OperatorCalls::SetQuota(const Operation& call) {
  const env::Future<Status> asked;
  host_.admin().SetQuota(call.request.name, QuotaInMap(call.request.number), call.deadline,
                         background::StatusSetter(asked));
  const Status changed = co_await asked;
  co_return AnswerTo(changed, "set the quota of " + call.request.name + "\n");
}

Operating OperatorCalls::Remove(const Operation& call) {
  if (call.request.number == 0) {
    Result<OperatorAnswer> unused = co_await OnCopy(call, RefuseIfMounted);
    if (!unused.ok() || !unused->refusal.empty()) co_return unused;
  }
  const env::Future<Status> asked;
  host_.admin().Remove(call.request.name, call.deadline, background::StatusSetter(asked));
  const Status removed = co_await asked;
  co_return AnswerTo(removed, "removed the file system " + call.request.name + "\n");
}

Operating OperatorCalls::BeginCheck(const Operation& call) {
  // An error here sends the command to another member.
  Result<OperatorAnswer> serves = co_await OnCopy(call, OnlyCatchUp);
  if (!serves.ok()) co_return serves;
  // After a restart, `files` may serve a little later.
  const FilesHandle files(executor_, node_);
  while (executor_.Now() - call.began < (call.deadline - call.began) / 2) {
    const auto asked = files.ReadStore<bool>([](mvcc::Store&) { return true; });
    const Result<bool> found = co_await asked;
    if (found.ok()) break;
    co_await env::Sleep(executor_, kRoutinePollInterval);
  }
  if (checks_.size() >= kMaxChecks) co_return Refused("too many checks run; try again later");
  const uint64_t id = executor_.random().Next() | 1;
  Check& check = checks_.try_emplace(id, executor_).first->second;
  const CheckOrder order{node_, id, check_bytes_, check.lifetime.ended()};
  check.run
      .emplace(
          copies_.Run<FsckReport>(host_, TargetOf(call), std::bind_front(CheckFileSystem, order)))
      .Start();
  co_return co_await PollCheck(call, id);
}

// A check that is done goes when its command has fetched it, or has given up.
Operating OperatorCalls::PollCheck(const Operation& call, uint64_t id) {
  const char* const interrupted = "the check was interrupted; run it again";
  for (;;) {
    const auto found = checks_.find(id);
    if (found == checks_.end()) co_return Refused(interrupted);
    Check& check = found->second;
    check.abandoned.After(kAbandonedAfter, [this, id] { checks_.erase(id); });
    if (check.run->done()) {
      const Result<FsckReport> report = check.run->result();
      checks_.erase(found);
      if (report.ok()) co_return VerdictOf(*report);
      co_return Refused(report.status().outcome_unknown() ? interrupted
                                                          : report.status().message());
    }
    if (executor_.Now() - call.began >= kPollTimeout) break;
    co_await env::Sleep(executor_, kRoutinePollInterval);
  }
  co_return Pending(id);
}

}  // namespace cairn::mount
