#include "src/services/mount/wiring/fill_calls.h"

#include <utility>
#include <vector>

#include "src/base/invalid.h"
#include "src/base/quoted.h"
#include "src/cluster/member/host_view.h"
#include "src/objects/node/node.h"
#include "src/services/common/config/values.h"
#include "src/services/mount/cleaner/snapshotter.h"
#include "src/services/mount/cleaner/tenancy.h"

namespace cairn::mount {
namespace {

constexpr size_t kMaxFillRequests = 8;
constexpr size_t kMaxFillRequestBytes = 8 << 20;
constexpr env::Duration kFillPoll = env::milliseconds(20);
constexpr env::Duration kBetweenTidies = env::seconds(1);
// With the clone's group, it names the snapshot that is taken for it.
constexpr std::string_view kClonePrefix = ".clone-";

Status TryAgain(const std::string& why) { return {StatusCode::kUnavailable, why}; }

Status NoMountPort() {
  return TryAgain(
      "this member cannot store files; add one with --listen-mount-urls to --endpoints");
}

bool IsRefusal(const Status& status) {
  using enum StatusCode;
  const StatusCode code = status.code();
  return code == kInvalidArgument || code == kNotFound || code == kAlreadyExists ||
         code == kDataLoss || code == kResourceExhausted;
}

Result<FillAnswer> FillStateOf(member::GroupMember& group) {
  Result<FillNeed> need = ReadFillNeed(group.store());
  if (!need.ok()) return need.status();
  const Head& head = Machine::Of(group.kind_applier()).head();
  return FillAnswer{.group = group.id(),
                    .complete = head.life != 0,
                    .need = *std::move(need),
                    .inodes = head.counts.inodes,
                    .data_bytes = head.counts.data_bytes()};
}

}  // namespace

// The new store's `origin`. Commands with equal plans make equal file systems, so one may finish
// another's work.
struct FillCalls::Plan {
  ClusterId cluster{};  // after a recovery, `files` may lack the segments of earlier parts
  GroupId from{};
  uint64_t snapshot = 0;
  std::string path{};
  uint64_t fingerprint = 0;

  friend void Fields(auto& io, Is<Plan> auto& v) {
    io(v.cluster, v.from, v.snapshot, v.path, v.fingerprint);
  }
};

FillCalls::FillCalls(env::Executor& executor, member::HostView& host, objects::Node& node,
                     HostedMounts& mounts, NodeId self)
    : executor_(executor), host_(host), node_(node), mounts_(mounts), self_(self), tidy_(executor) {
  host_.AddObserver(this);
  tidy_.After(kBetweenTidies, [this] { Tidy(); });
}

FillCalls::~FillCalls() { host_.RemoveObserver(this); }

void FillCalls::OnClosing(member::GroupMember&) {
  while (!requests_.empty())
    Finish(requests_.begin()->first, TryAgain("a store closes on this member"));
}

void FillCalls::Serve(std::string_view bytes, env::Time deadline,
                      frontend::RootCall::Answer answer) {
  FillFragment fragment;
  if (!codec::Decode(bytes, fragment) || fragment.offset > kMaxFillRequestBytes)
    return answer(Invalid("the request is malformed"));
  auto upload = uploads_.extract(fragment.request);
  std::string whole = upload.empty() ? std::string() : std::move(upload.mapped().bytes);
  if (whole.size() != fragment.offset) return answer(codec::Encode(FillAnswer{.resend = true}));
  if (uploads_.size() + requests_.size() >= kMaxFillRequests)
    return answer(TryAgain("too many file systems are being copied"));
  whole += fragment.bytes;
  if (!fragment.last) {
    uploads_[fragment.request] = {std::move(whole), deadline};
    return answer(codec::Encode(FillAnswer()));
  }
  FillRequest request;
  if (!codec::Decode(whole, request)) return answer(Invalid("the request is malformed"));
  const uint64_t id = ++last_request_;
  executor_.Schedule(deadline, lifetime_.Guard([this, id] {
    Finish(id, TryAgain("a store or the disks do not answer; see `cairn status`"));
  }));
  Work& work = requests_.emplace(id, Request{Run(std::move(request), deadline), std::move(answer)})
                   .first->second.work;
  work.Start([this, id, &work] { Finish(id, work.result()); });
}

void FillCalls::Finish(uint64_t id, const Result<FillAnswer>& result) {
  const auto request = requests_.extract(id);
  if (request.empty()) return;
  const frontend::RootCall::Answer& answer = request.mapped().answer;
  if (result.ok()) return answer(codec::Encode(*result));
  if (!IsRefusal(result.status())) return answer(TryAgain(result.status().message()));
  answer(codec::Encode(FillAnswer{.refusal = result.status().message()}));
}

FillCalls::Work FillCalls::Run(FillRequest request, env::Time deadline) {
  const env::Future<Status> refreshed;
  host_.admin().Refresh(deadline, refreshed.Setter());
  const Status fresh = co_await refreshed;
  if (!fresh.ok()) co_return TryAgain(fresh.message());
  // The members of a new cluster need a moment to agree on their version.
  while (!host_.group().versions().Allows(version::kFifth)) {
    if (executor_.Now() + env::seconds(1) >= deadline)
      co_return Invalid(host_.group().versions().Check(version::kFifth).message());
    co_await env::Sleep(executor_, kFillPoll);
  }
  auto* begin = std::get_if<FillBegin>(&request);
  const Work work =
      begin != nullptr ? Begin(*begin, deadline) : Step(std::get<FillStep>(request), deadline);
  co_return co_await work;
}

env::Routine<Result<member::GroupMember*>> FillCalls::FreshCopy(GroupId id, const char* role,
                                                                env::Time deadline) {
  for (;;) {
    const placement::StoreRecord* record = host_.stores().Find(id);
    if (record == nullptr || record->kind != kStoreKind)
      co_return Status(StatusCode::kNotFound, std::string(role) + " was removed meanwhile");
    member::GroupMember* group = host_.Find(id);
    if (group != nullptr && group->serves() && group->replica().leader() != kNobody) {
      const Status fresh = co_await background::ReadIndex(group->replica(), deadline);
      if (fresh.ok()) co_return group;
    }
    host_.Hurry(id);
    co_await env::Sleep(executor_, kFillPoll);
  }
}

env::Routine<Status> FillCalls::PlanClone(FillBegin& begin, Plan& plan, env::Time deadline) {
  const placement::StoreRecord* record = host_.stores().Find(begin.from);
  if (record == nullptr || record->kind != kStoreKind)
    co_return Invalid("there is no file system " + Quoted(begin.from) + "; see `cairn fs ls`");
  plan.from = record->group;
  if (!begin.quota) begin.quota = record->quota_bytes;
  const auto from = co_await FreshCopy(plan.from, "the origin", deadline);
  if (!from.ok()) co_return from.status();
  const Machine& machine = Machine::Of((*from)->kind_applier());
  if (!machine.IsOpenIn(plan.cluster))
    co_return Invalid("the file system " + Quoted(begin.from) + " is not open; see `cairn fs ls`");
  plan.snapshot = machine.snapshots().NumberOf(begin.snapshot);
  if (plan.snapshot == 0 && !begin.snapshot.empty())
    co_return Invalid("there is no snapshot " + Quoted(begin.snapshot) +
                      "; see `cairn fs snapshots " + begin.from + "`");
  mvcc::Store& store = (*from)->store();
  co_return Origin::At(View(store, plan.snapshot), View(store, 0), plan.path).status();
}

FillCalls::Work FillCalls::Begin(FillBegin& begin, env::Time deadline) {
  Plan plan{.cluster = host_.group().cluster().id(),
            .path = begin.path,
            .fingerprint = begin.fingerprint};
  if (!begin.from.empty()) {
    const Status planned = co_await PlanClone(begin, plan, deadline);
    if (!planned.ok()) co_return planned;
  } else if (mounts_.coordinator() == nullptr) {
    co_return NoMountPort();
  }
  const std::string origin = codec::Encode(plan);
  const env::Future<Status> created;
  host_.admin().Create({.name = begin.name,
                        .kind = std::string(kStoreKind),
                        .where = {.copies = placement::kEverywhere},
                        .quota_bytes = begin.quota.value_or(-1),
                        .origin = origin},
                       deadline, background::StatusSetter(created));
  const Status made = co_await created;
  if (!made.ok() && made.code() != StatusCode::kAlreadyExists) co_return made;
  const Status taken = Invalid("the name " + Quoted(begin.name) +
                               " is in use; choose another one, or see `cairn fs ls`");
  const placement::StoreRecord* record = host_.stores().Find(begin.name);
  if (record == nullptr || record->kind != kStoreKind || record->origin.empty()) co_return taken;
  const auto group = co_await FreshCopy(record->group, "the new file system", deadline);
  if (!group.ok()) co_return group.status();
  Result<FillAnswer> state = FillStateOf(**group);
  if (state.ok() && state->complete) co_return taken;
  if ((*group)->record().origin != origin) {
    co_return Invalid(Quoted(begin.name) +
                      " is an incomplete copy of something else; name the same backup or snapshot "
                      "as before, or delete it with `cairn fs rm`");
  }
  co_return state;
}

// Segments of a part that is never applied stay claimed until the file system opens or is removed.
FillCalls::Work FillCalls::Step(FillStep& step, env::Time deadline) {
  const auto found = co_await FreshCopy(step.group, "the new file system", deadline);
  if (!found.ok()) co_return found.status();
  member::GroupMember& group = **found;
  Plan plan;
  if (!codec::Decode(group.record().origin, plan) || plan.cluster != host_.group().cluster().id())
    co_return Invalid("the cluster was restored or recovered meanwhile");
  Result<FillAnswer> before = FillStateOf(group);
  if (!before.ok() || before->complete) co_return before;
  const uint64_t number = before->need.progress.number + 1;
  if (before->need.finished) {
    const int64_t quota = group.record().quota_bytes;
    if (quota > 0 &&
        std::cmp_greater_equal(Machine::Of(group.kind_applier()).head().used_bytes(), quota))
      before->warning = "its quota is used up already; raise that with `cairn fs quota`";
    step.part = {
        .number = number, .cluster = plan.cluster.value, .life = executor_.random().Next() | 1};
  } else if (plan.from != GroupId()) {
    Result<cmd::Fill> part = co_await NextOfClone(plan, *before, deadline);
    if (!part.ok()) co_return part.status();
    step.part = *std::move(part);
  } else if (step.part.number != number) {
    co_return before;
  } else {
    const Status stored = co_await StoreBytes(step);
    if (!stored.ok()) co_return stored;
  }
  const std::string command = EncodeCommand(std::move(step.part));
  const Status applied = co_await background::Propose(group.replica(), command, deadline);
  if (!applied.ok()) co_return applied;
  Result<FillAnswer> after = FillStateOf(group);
  if (after.ok()) after->warning = before->warning;
  co_return after;
}

env::Routine<Status> FillCalls::StoreBytes(FillStep& step) {
  step.part.segments.clear();
  if (step.bytes.empty()) co_return OkStatus();
  if (mounts_.coordinator() == nullptr) co_return NoMountPort();
  std::vector<Source> sources;
  sources.emplace_back(SharedBytes::Copy(std::exchange(step.bytes, {})));
  const env::Future<Result<std::vector<NewSegment>>> stored;
  mounts_.Copy(step.group, std::move(sources), /*floor=*/0, stored.Setter());
  Result<std::vector<NewSegment>> segments = co_await stored;
  if (!segments.ok()) co_return segments.status();
  step.part.segments = *std::move(segments);
  co_return OkStatus();
}

env::Routine<Result<cmd::Fill>> FillCalls::NextOfClone(const Plan& plan, FillAnswer& state,
                                                       env::Time deadline) {
  const auto found = co_await FreshCopy(plan.from, "the origin", deadline);
  if (!found.ok()) co_return found.status();
  member::GroupMember& from = **found;
  const Machine& machine = Machine::Of(from.kind_applier());
  const std::string own = std::string(kClonePrefix) + std::to_string(state.group.value);
  if (plan.snapshot == 0 && state.need.progress.number == 0) {
    const cmd::TakeSnapshot take{own, from.UseClock().NowMs() / 1000};
    const auto late = co_await FlushAndSnapshot(executor_, from.replica(), machine, take, deadline);
    if (!late.ok() && late.status().code() != StatusCode::kAlreadyExists) co_return late.status();
    if (late.ok() && !late->empty())
      state.warning =
          "the clone may lack the last changes of a mount that has not answered in time";
  }
  const uint64_t snapshot = plan.snapshot != 0 ? plan.snapshot : machine.snapshots().NumberOf(own);
  if (!machine.snapshots().all().contains(snapshot))
    co_return Status(StatusCode::kNotFound, "the snapshot was removed meanwhile");
  const Result<Origin> origin =
      Origin::At(View(from.store(), snapshot), View(from.store(), 0), plan.path);
  if (!origin.ok()) co_return origin.status();
  Result<cmd::Fill> part = origin->Next(state.need, UINT64_MAX);
  if (!part.ok() || part->segments.empty()) co_return part;
  member::GroupMember* files = node_.store();
  if (files == nullptr) co_return TryAgain("the store `files` does not serve on this member");
  const Status shared =
      co_await Share(files->replica(), plan.from, state.group, part->segments, deadline);
  // Most likely the origin's cleaner has just moved these bytes.
  if (shared.code() == StatusCode::kNotFound)
    co_return TryAgain("bytes of the origin are gone; check it with `cairn fs fsck`");
  if (!shared.ok()) co_return shared;
  co_return part;
}

// Each of these states is final, so an old view of the map or the clone only delays the removal.
bool FillCalls::IsLeftOver(std::string_view snapshot) const {
  if (!snapshot.starts_with(kClonePrefix)) return false;
  const GroupId id(
      static_cast<uint64_t>(config::ParsePadded(snapshot.substr(kClonePrefix.size())).value_or(0)));
  const placement::StoreRecord* record = host_.stores().Find(id);
  if (record == nullptr) return id <= host_.stores().last_group();
  if (record->kind != kStoreKind) return true;
  member::GroupMember* clone = host_.Find(id);
  return clone != nullptr && Machine::Of(clone->kind_applier()).head().life != 0;
}

void FillCalls::Tidy() {
  tidy_.After(kBetweenTidies, [this] { Tidy(); });
  const env::Time now = executor_.Now();
  std::erase_if(uploads_, [now](const auto& each) { return each.second.until < now; });
  for (member::GroupMember* group : host_.OpenGroups()) {
    if (group->kind() != kStoreKind || group->replica().leader() != self_) continue;
    for (const auto& [number, snapshot] : Machine::Of(group->kind_applier()).snapshots().all()) {
      if (!IsLeftOver(snapshot.name)) continue;
      group->replica().Propose(EncodeCommand(cmd::RemoveSnapshot{number}), now + kBetweenTidies,
                               [](const Result<std::string>&) {});
    }
  }
}

}  // namespace cairn::mount
