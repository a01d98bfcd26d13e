#include "src/services/mount/wiring/operator_calls.h"

#include <algorithm>
#include <optional>
#include <utility>
#include <vector>

#include "src/base/invalid.h"
#include "src/base/quoted.h"
#include "src/base/text.h"
#include "src/cluster/apply/site.h"
#include "src/cluster/member/host_view.h"
#include "src/cluster/monitor/screen.h"
#include "src/cluster/monitor/words.h"
#include "src/objects/node/node.h"
#include "src/services/common/client/output.h"
#include "src/services/mount/cleaner/tenancy.h"
#include "src/services/mount/machine/machine.h"

namespace cairn::mount {
namespace {

using Verb = OperatorRequest::Verb;
using Rows = std::vector<std::vector<std::string>>;

constexpr env::Duration kLookAgain = env::milliseconds(20);
// For the URLs of members that have not announced theirs. They may be down.
constexpr env::Duration kAnnouncePatience = env::seconds(1);
constexpr env::Duration kPollPatience = env::milliseconds(500);
constexpr env::Duration kAbandonedAfter = env::seconds(30);
constexpr size_t kMaxChecks = 4;

const Machine& MachineIn(member::GroupMember& group) { return Machine::Of(group.kind_applier()); }

std::string StateText(member::GroupMember& group, ClusterId cluster) {
  const Head& head = MachineIn(group).head();
  if (head.incomplete() || (head.life == 0 && !group.record().origin.empty())) return "incomplete";
  return MachineIn(group).IsOpenIn(cluster) ? "open" : "opening";
}

std::string NoSuchFileSystem(const std::string& name) {
  return "there is no file system " + Quoted(name) + "; see `cairn fs ls`";
}

std::string QuotaText(const placement::StoreRecord& record) {
  return record.quota_bytes > 0 ? monitor::Size(static_cast<uint64_t>(record.quota_bytes)) : "none";
}

size_t CountMounts(const Machine& machine) {
  return static_cast<size_t>(std::ranges::count_if(machine.sessions(), [](const auto& each) {
    return !each.second.lapsed && !each.second.evicted;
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
  if (report.problems == 0) return answer;
  answer.refusal = "found " + monitor::Counted(report.problems, "problem", "problems") +
                   "; if `cairn disk ls` shows a disk that is away, bring it back and check again";
  return answer;
}

}  // namespace

void OperatorCalls::Call::Reply(const OperatorAnswer& reply) const { answer(codec::Encode(reply)); }

OperatorCalls::OperatorCalls(env::Executor& executor, member::HostView& host, objects::Node& node,
                             NodeId self, uint64_t check_bytes)
    : executor_(executor), host_(host), node_(node), self_(self), check_bytes_(check_bytes) {
  host_.AddObserver(this);
}

OperatorCalls::~OperatorCalls() { host_.RemoveObserver(this); }

void OperatorCalls::OnClosing(member::GroupMember& group) {
  takings_.erase(group.id());
  std::erase_if(checks_, [&](const auto& each) { return each.second.group == group.id(); });
}

void OperatorCalls::Operate(std::string_view request, env::Time deadline, Answer answer) {
  Call call{{}, executor_.Now(), deadline, std::move(answer)};
  if (!DecodeRecord(request, &call.request))
    return call.answer(Invalid("the request is malformed"));
  Refresh(call, [this, call] { Dispatch(call); });
}

void OperatorCalls::FindGateways(std::string name, env::Time deadline, Answer answer) {
  const Call call{{.name = std::move(name)}, executor_.Now(), deadline, std::move(answer)};
  Refresh(call, [this, call] { WithCopy(call, &OperatorCalls::TellGateways); });
}

void OperatorCalls::Refresh(const Call& call, std::function<void()> then) {
  host_.admin().Refresh(call.deadline,
                        lifetime_.Guard([call, then = std::move(then)](const Status& fresh) {
                          if (fresh.ok()) return then();
                          call.answer(Status(StatusCode::kUnavailable, fresh.message()));
                        }));
}

void OperatorCalls::Dispatch(const Call& call) {
  const OperatorRequest& request = call.request;
  if (request.verb == Verb::kList) return List(call);
  if (request.verb == Verb::kCreate) return Create(call);
  const placement::StoreRecord* record = host_.stores().Find(request.name);
  if (record == nullptr || record->kind != kStoreKind) {
    return call.Refuse(NoSuchFileSystem(request.name));
  }
  switch (request.verb) {
    case Verb::kAwait:
      return WithCopy(call, &OperatorCalls::Await);
    case Verb::kStatus:
      return WithCopy(call, &OperatorCalls::Show);
    case Verb::kEvict:
      return WithCopy(call, &OperatorCalls::Evict);
    case Verb::kDisarm:
      return WithCopy(call, &OperatorCalls::Disarm);
    case Verb::kSnapshots:
      return WithCopy(call, &OperatorCalls::ListSnapshots);
    case Verb::kSnapshot:
    case Verb::kRemoveSnapshot:
    case Verb::kSchedule:
      return WithCopy(call, &OperatorCalls::ChangeSnapshots);
    case Verb::kSubtrees:
      return WithCopy(call, &OperatorCalls::ListSubtrees);
    case Verb::kSubtree:
    case Verb::kSubtreeQuota:
      return WithCopy(call, &OperatorCalls::ChangeSubtree);
    case Verb::kFsck:
      if (request.number != 0) return PollCheck(call, request.number);
      std::erase_if(checks_, [&](const auto& each) {
        return call.began - each.second.asked > kAbandonedAfter;
      });
      return WithCopy(call, &OperatorCalls::BeginCheck);
    case Verb::kRemove:
      return request.number != 0 ? Remove(call) : WithCopy(call, &OperatorCalls::RemoveIfUnused);
    case Verb::kQuota:
      return host_.admin().SetQuota(
          request.name, QuotaInMap(request.number), call.deadline,
          [done = Report(call, "set the quota of " + request.name + "\n")](const auto& changed) {
            done(changed.status());
          });
    default:
      return call.Refuse("the member is too old for this command");
  }
}

void OperatorCalls::WithCopy(const Call& call, Handler handler) {
  const placement::StoreRecord* record = host_.stores().Find(call.request.name);
  if (record == nullptr || record->kind != kStoreKind) {
    return call.answer(Status(StatusCode::kNotFound, NoSuchFileSystem(call.request.name)));
  }
  const GroupId id = record->group;
  const auto again = [this, call, handler, id] {
    host_.Hurry(id);
    Postpone(call, "its replica of the file system does not serve; see `cairn status`",
             [this, call, handler] { WithCopy(call, handler); });
  };
  member::GroupMember* group = host_.Find(id);
  if (group == nullptr || !group->serves() || group->replica().leader() == kNobody) return again();
  group->replica().ReadIndex(call.deadline,
                             lifetime_.Guard([this, call, handler, id, again](const Status& fresh) {
                               if (!fresh.ok() || host_.Find(id) == nullptr) return again();
                               (this->*handler)(call, *host_.Find(id));
                             }));
}

void OperatorCalls::Postpone(const Call& call, const char* why, env::Task again) {
  if (executor_.Now() + 10 * kLookAgain >= call.deadline) {
    return call.answer(Status(StatusCode::kUnavailable, why));
  }
  executor_.Schedule(executor_.Now() + kLookAgain, lifetime_.Guard(std::move(again)));
}

std::function<void(const Status&)> OperatorCalls::Report(const Call& call, std::string output) {
  return lifetime_.Guard([call, output = std::move(output)](const Status& status) {
    if (status.ok()) return call.Reply({output});
    call.Refuse(status.message() +
                (status.outcome_unknown() ? "; the change may still be made" : ""));
  });
}

// With a name, it gives only that one, in JSON.
void OperatorCalls::List(const Call& call) {
  std::map<std::string, GroupId> sorted;
  for (const auto& [id, record] : host_.stores().all()) {
    if (record.kind == kStoreKind &&
        (call.request.name.empty() || call.request.name == record.name))
      sorted.emplace(record.name, id);
  }
  client::Listing list({"NAME", "STATE", "INODES", "DATA", "QUOTA", "MOUNTS"});
  for (const auto& [name, id] : sorted) {
    const auto quota =
        client::QuotaCell(std::max<int64_t>(host_.stores().Find(name)->quota_bytes, 0));
    member::GroupMember* group = host_.Find(id);
    if (group == nullptr || !group->serves()) {
      const client::Listing::Cell unknown("-", "null");
      list.Add({name, std::string("not here"), unknown, unknown, quota, unknown});
      continue;
    }
    const Machine& machine = MachineIn(*group);
    const std::string state = StateText(*group, host_.group().cluster().id());
    const std::string mounts = std::to_string(CountMounts(machine));
    list.Add({name,
              group->replica().leader() == kNobody ? "no leader" : state,
              client::CountCell(machine.head().counts.inodes),
              client::SizeCell(machine.head().counts.data_bytes()),
              quota,
              {mounts, mounts}});
  }
  const bool json = call.request.number != 0;
  if (call.request.name.empty())
    return call.Reply({json ? client::JsonList("file_systems", list.objects()) : list.Table()});
  if (sorted.empty()) return call.Refuse(NoSuchFileSystem(call.request.name));
  call.Reply({list.objects().front() + "\n"});
}

void OperatorCalls::Create(const Call& call) {
  const Status allowed = host_.group().versions().Check(version::kObjects);
  if (!allowed.ok()) {
    // The members of a new cluster need a moment to agree on their version.
    if (executor_.Now() + env::seconds(1) >= call.deadline) return call.Refuse(allowed.message());
    return Postpone(call, "", [this, call] { Create(call); });
  }
  host_.admin().Create({.name = call.request.name,
                        .kind = std::string(kStoreKind),
                        .where = {.copies = placement::kEverywhere},
                        .quota_bytes = QuotaInMap(call.request.number)},
                       call.deadline,
                       [done = Report(call, "")](const auto& made) { done(made.status()); });
}

// A mount asks for the gateways only once, so it should hear of all.
bool OperatorCalls::IsReady(const Call& call, member::GroupMember& group) const {
  const Machine& machine = MachineIn(group);
  const auto has_announced = [&](NodeId id) { return machine.gateways().contains(id.value); };
  return machine.IsOpenIn(host_.group().cluster().id()) && has_announced(self_) &&
         (std::ranges::all_of(group.record().wanted.members, has_announced) ||
          executor_.Now() - call.began >= kAnnouncePatience);
}

void OperatorCalls::Await(const Call& call, member::GroupMember& group) {
  if (!IsReady(call, group)) {
    return Postpone(call, "the file system is made, but not open yet; see `cairn fs ls`",
                    [this, call] { WithCopy(call, &OperatorCalls::Await); });
  }
  call.Reply({"made the file system " + group.name() + "\n"});
}

void OperatorCalls::TellGateways(const Call& call, member::GroupMember& group) {
  if (!IsReady(call, group)) {
    return Postpone(call, "the file system is not open yet; see `cairn fs ls`",
                    [this, call] { WithCopy(call, &OperatorCalls::TellGateways); });
  }
  std::vector<std::string> all;
  for (const auto& [member, urls] : MachineIn(group).gateways()) {
    if (urls.empty() || !host_.group().cluster().Find(NodeId(member))) continue;
    all.insert(NodeId(member) == self_ ? all.begin() : all.end(), urls);
  }
  if (!all.empty()) return call.answer(Join(all, ","));
  call.answer(Status(StatusCode::kFailedPrecondition,
                     "no member serves mounts; start them with --listen-mount-urls"));
}

void OperatorCalls::Show(const Call& call, member::GroupMember& group) {
  const Machine& machine = MachineIn(group);
  const Counts& counts = machine.head().counts;
  const auto name_of = [this](NodeId id) {
    const auto member = host_.group().cluster().Find(id);
    return member ? monitor::Printable(member->name) : std::string();
  };
  Rows rows = {{"file system", group.name()},
               {"state", StateText(group, host_.group().cluster().id())},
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
  call.Reply(
      {monitor::Table(rows) + (machine.sessions().empty() ? "" : "\n" + SessionTable(machine))});
}

void OperatorCalls::Evict(const Call& call, member::GroupMember& group) {
  const auto done =
      Report(call, "evicted the session " + std::to_string(call.request.number) + "\n");
  group.replica().Propose(EncodeCommand(cmd::Evict{SessionId(call.request.number)}), call.deadline,
                          [done](const Result<std::string>& reply) { done(reply.status()); });
}

void OperatorCalls::Disarm(const Call& call, member::GroupMember& group) {
  const std::vector<alarm::Alarm> alarms = apply::AlarmsToDisarm(group.alarms());
  if (alarms.empty()) return call.Reply({group.name() + " has no alarm now\n"});
  group.replica().Propose(alarm::DisarmCommand(alarms.front()), call.deadline,
                          lifetime_.Guard([this, call](const Result<std::string>& reply) {
                            if (!reply.ok()) return call.Refuse(reply.status().message());
                            WithCopy(call, &OperatorCalls::Disarm);
                          }));
}

void OperatorCalls::RemoveIfUnused(const Call& call, member::GroupMember& group) {
  const size_t mounts = CountMounts(MachineIn(group));
  if (mounts == 0) return Remove(call);
  call.Refuse(Quoted(group.name()) + " has " + monitor::Counted(mounts, "mount", "mounts") +
              "; see `cairn fs status`, or add --force");
}

void OperatorCalls::Remove(const Call& call) {
  host_.admin().Remove(call.request.name, call.deadline,
                       [done = Report(call, "removed the file system " + call.request.name + "\n")](
                           const auto& removed) { done(removed.status()); });
}

void OperatorCalls::BeginCheck(const Call& call, member::GroupMember& group) {
  const env::Time now = executor_.Now();
  // After a restart, `files` may serve a little later. A check that finds no segments does without it.
  if (node_.store() == nullptr && now - call.began < (call.deadline - call.began) / 2) {
    return Postpone(call, "its replica of the store `files` does not serve; see `cairn status`",
                    [this, call] { WithCopy(call, &OperatorCalls::BeginCheck); });
  }
  if (checks_.size() >= kMaxChecks) return call.Refuse("too many checks run; try again later");
  const uint64_t id = executor_.random().Next() | 1;
  checks_.emplace(id, Check{group.id(), DiskReading(id), now});
  CatchUp(id);
  PollCheck(call, id);
}

// `files` must have all claims that came before the segments that the check sees.
void OperatorCalls::CatchUp(uint64_t id) {
  member::GroupMember* files = node_.store();
  if (files == nullptr) return StepCheck(id);
  files->replica().ReadIndex(executor_.Now() + kAbandonedAfter,
                             lifetime_.Guard([this, id](const Status& fresh) {
                               if (!fresh.ok() && checks_.contains(id))
                                 checks_.at(id).failure = fresh;
                               StepCheck(id);
                             }));
}

void OperatorCalls::CheckRecords(uint64_t id, Check& check) {
  const auto is_kept = [this, &check](const NewSegment& segment) -> Result<bool> {
    member::GroupMember* files = node_.store();
    if (files == nullptr) return FilesDoNotServe();
    return IsKept(files->store(), check.group, segment, check.disks.lost());
  };
  mvcc::Store& store = host_.Find(check.group)->store();
  check.fsck = std::make_unique<Fsck>(store, is_kept, check.disks.lost(),
                                      Fsck::PartsFor(store, check_bytes_));
  StepCheck(id);
}

// It takes half of the loop's time at most.
void OperatorCalls::StepCheck(uint64_t id) {
  const auto found = checks_.find(id);
  if (found == checks_.end()) return;
  Check& check = found->second;
  const env::Time began = executor_.NowExact();
  if (began - check.asked > kAbandonedAfter) return void(checks_.erase(found));
  Result<bool> more = false;
  if (!check.failure.ok()) {
    more = check.failure;
  } else if (check.fsck != nullptr) {
    more = check.fsck->Step();
    if (more.ok() && check.fsck->chose_revision()) return CatchUp(id);
  } else {
    more = check.disks.Step(host_.Find(check.group)->store(), node_.checks());
    if (more.ok() && !*more) return CheckRecords(id, check);
  }
  check.failure = more.status();
  check.done = !more.ok() || !*more;
  const env::Time now = executor_.NowExact();
  const env::Time next = now + (check.disks.waits() ? kLookAgain : now - began);
  // One that is done goes when its command has fetched it, or has given up.
  executor_.Schedule(check.done ? check.asked + kAbandonedAfter + kLookAgain : next,
                     lifetime_.Guard([this, id] { StepCheck(id); }));
}

void OperatorCalls::PollCheck(const Call& call, uint64_t id) {
  const auto found = checks_.find(id);
  if (found == checks_.end()) return call.Refuse("the check was interrupted; run it again");
  Check& check = found->second;
  check.asked = executor_.Now();
  if (!check.done) {
    if (check.asked - call.began >= kPollPatience) return call.Reply({.pending = id});
    executor_.Schedule(check.asked + kLookAgain,
                       lifetime_.Guard([this, call, id] { PollCheck(call, id); }));
    return;
  }
  const OperatorAnswer answer = check.failure.ok()
                                    ? VerdictOf(check.fsck->report())
                                    : OperatorAnswer{.refusal = check.failure.message()};
  checks_.erase(found);
  call.Reply(answer);
}

}  // namespace cairn::mount
