#include "src/services/mount/wiring/fill_calls.h"

#include <functional>
#include <memory>
#include <utility>
#include <vector>

#include "src/base/invalid.h"
#include "src/base/quoted.h"
#include "src/services/mount/cleaner/default_snapshots.h"
#include "src/services/mount/cleaner/snapshotter.h"
#include "src/services/mount/cleaner/tenancy.h"

namespace cairn::mount {
namespace {

constexpr size_t kMaxFillRequests = 8;
constexpr size_t kMaxFillRequestBytes = 8 << 20;
constexpr char kOriginRemoved[] = "the origin was removed meanwhile";
constexpr char kTargetRemoved[] = "the new file system was removed meanwhile";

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

Result<FillAnswer> FillStateOf(member::StoreCopy& group) {
  Result<FillNeed> need = ReadFillNeed(group.store());
  if (!need.ok()) return need.status();
  const Head& head = Machine::Of(group.kind_applier()).head();
  return FillAnswer{.group = group.id(),
                    .complete = head.life != 0,
                    .need = *std::move(need),
                    .inodes = head.counts.inodes,
                    .data_bytes = head.counts.data_bytes()};
}

FillCalls::Work ReadFillState(member::HostView&, member::StoreCopy& group) {
  co_return FillStateOf(group);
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

FillCalls::Work FillCalls::Serve(const frontend::Incoming<kFillCall>& call) {
  const FillFragment& fragment = call.request;
  if (fragment.offset > kMaxFillRequestBytes) co_return frontend::MalformedCall();
  std::string whole;
  if (const auto earlier = uploads_.extract(fragment.request))
    whole = std::move(earlier.mapped().bytes);
  FillAnswer answer;
  answer.resend = whole.size() != fragment.offset;
  if (answer.resend) co_return answer;
  if (uploads_.size() + requests_ >= kMaxFillRequests)
    co_return TryAgain("too many file systems are being copied");
  whole += fragment.bytes;
  if (!fragment.last) {
    Upload& upload = uploads_.try_emplace(fragment.request, host_.executor()).first->second;
    upload.bytes = std::move(whole);
    upload.expiry.At(call.deadline, [this, id = fragment.request] { uploads_.erase(id); });
    co_return answer;
  }
  FillRequest request;
  if (!codec::Decode(std::exchange(whole, std::string()), request))
    co_return frontend::MalformedCall();
  ++requests_;
  Result<FillAnswer> result = co_await Run(request, call.deadline);
  --requests_;
  if (result.ok()) co_return result;
  if (!IsRefusal(result.status())) co_return TryAgain(result.status().message());
  answer.refusal = result.status().message();
  co_return answer;
}

FillCalls::Work FillCalls::Run(FillRequest& request, env::Time deadline) {
  const Status fresh = co_await RefreshMap(host_, deadline);
  if (!fresh.ok()) co_return fresh;
  if (auto* begin = std::get_if<FillBegin>(&request)) co_return co_await Begin(*begin, deadline);
  // Its megabytes are not copied with the function.
  const auto step = std::make_shared<FillStep>(std::get<FillStep>(std::move(request)));
  const auto work = [this, step, deadline](member::HostView& host, member::StoreCopy& group) {
    return Step(*step, deadline, host, group);
  };
  const CopyRoutines::Target target{step->group, deadline, kTargetRemoved};
  const Work stepping = copies_.Run<FillAnswer>(host_, target, work);
  co_return co_await stepping;
}

env::Routine<Result<FillCalls::Plan>> FillCalls::PlanClone(Plan plan, const FillBegin& begin,
                                                           member::HostView&,
                                                           member::StoreCopy& from) {
  plan.from = from.id();
  const Machine& machine = Machine::Of(from.kind_applier());
  if (!machine.IsOpenIn(plan.cluster))
    co_return Invalid("the file system " + Quoted(begin.from) + " is not open; see `cairn fs ls`");
  plan.snapshot = machine.snapshots().NumberOf(begin.snapshot);
  if (plan.snapshot == 0 && !begin.snapshot.empty())
    co_return Invalid("there is no snapshot " + Quoted(begin.snapshot) +
                      "; see `cairn fs snapshots " + begin.from + "`");
  const Status found =
      Origin::At(View(from.store(), plan.snapshot), View(from.store(), 0), plan.path).status();
  if (!found.ok()) co_return found;
  co_return plan;
}

FillCalls::Work FillCalls::Begin(FillBegin& begin, env::Time deadline) {
  Result<Plan> plan =
      Plan{.cluster = host_.cluster().id, .path = begin.path, .fingerprint = begin.fingerprint};
  if (!begin.from.empty()) {
    const placement::StoreRecord* from = FindFileSystem(host_, begin.from);
    if (from == nullptr) co_return Invalid(NoSuchFileSystem(begin.from));
    if (!begin.quota) begin.quota = from->quota_bytes;
    const CopyRoutines::Target target{from->group, deadline, kOriginRemoved};
    const auto planning =
        copies_.Run<Plan>(host_, target, std::bind_front(PlanClone, *plan, begin));
    plan = co_await planning;
    if (!plan.ok()) co_return plan.status();
  } else if (!mounts_.has_gateway()) {
    co_return NoMountPort();
  }
  const std::string origin = codec::Encode(*plan);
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
  const placement::StoreRecord* record = FindFileSystem(host_, begin.name);
  if (record == nullptr || record->origin.empty()) co_return taken;
  const bool has_same_origin = record->origin == origin;
  const std::optional<Plan> earlier = codec::Parse<Plan>(record->origin);
  const CopyRoutines::Target target{record->group, deadline, kTargetRemoved};
  const Work reading = copies_.Run<FillAnswer>(host_, target, ReadFillState);
  Result<FillAnswer> state = co_await reading;
  if (state.ok() && state->complete) co_return taken;
  const bool repeats_clone = plan->from != GroupId() && plan->snapshot == 0 && earlier &&
                             earlier->from == plan->from && earlier->snapshot == 0;
  if (state.ok() && !has_same_origin && repeats_clone) {
    co_return Invalid(
        Quoted(begin.name) +
        " is an incomplete copy, and a clone without a snapshot cannot resume; delete "
        "it with `cairn fs rm`, and repeat this command");
  }
  if (state.ok() && !has_same_origin) {
    co_return Invalid(Quoted(begin.name) +
                      " is an incomplete copy of something else; name the same backup or snapshot "
                      "as before, or delete it with `cairn fs rm`");
  }
  co_return state;
}

// Segments of a part that is never applied stay claimed until the file system opens or is removed.
FillCalls::Work FillCalls::Step(FillStep& step, env::Time deadline, member::HostView& host,
                                member::StoreCopy& group) {
  Plan plan;
  if (!codec::Decode(group.record().origin, plan) || plan.cluster != host.cluster().id)
    co_return Invalid("the cluster was restored or recovered meanwhile");
  Result<FillAnswer> before = FillStateOf(group);
  if (!before.ok() || before->complete) co_return before;
  const uint64_t number = before->need.progress.number + 1;
  if (before->need.finished) {
    const int64_t quota = group.record().quota_bytes;
    if (quota > 0 &&
        std::cmp_greater_equal(Machine::Of(group.kind_applier()).head().used_bytes(), quota))
      before->warning = "its quota is used up already; raise that with `cairn fs quota`";
    const Status begun = co_await BeginDefaultSchedule(host, group, deadline);
    if (!begun.ok()) co_return begun;
    step.part = {.number = number,
                 .cluster = plan.cluster.value,
                 .life = host.executor().random().Next() | 1};
  } else if (plan.from != GroupId()) {
    Result<ClonePart> next = co_await NextOfClone(plan, *before, deadline, host);
    if (!next.ok()) co_return next.status();
    step.part = std::move(next->part);
    before->warning = next->warning;
  } else if (step.part.number != number) {
    co_return before;
  } else {
    const Status stored = co_await StoreBytes(step, deadline, host.executor());
    if (!stored.ok()) co_return stored;
  }
  const std::string command = EncodeCommand(std::move(step.part));
  const Status applied = co_await background::Propose(group.replica(), command, deadline);
  if (!applied.ok()) co_return applied;
  Result<FillAnswer> after = FillStateOf(group);
  if (after.ok()) after->warning = before->warning;
  co_return after;
}

env::Routine<Status> FillCalls::StoreBytes(FillStep& step, env::Time deadline,
                                           env::Executor& executor) {
  step.part.segments.clear();
  if (step.bytes.empty()) co_return OkStatus();
  if (!mounts_.has_gateway()) co_return NoMountPort();
  std::vector<Source> sources;
  sources.emplace_back(SharedBytes::Copy(std::exchange(step.bytes, {})));
  const auto stored = mounts_.Copy(executor, step.group, std::move(sources), /*floor=*/0);
  env::Timer timeout(executor);
  timeout.At(deadline, [set = stored.Setter()] {
    set(TryAgain("a store or the disks do not answer; see `cairn status`"));
  });
  Result<std::vector<NewSegment>> segments = co_await stored;
  if (!segments.ok()) co_return segments.status();
  step.part.segments = *std::move(segments);
  co_return OkStatus();
}

// The origin may lose its snapshot, and free these bytes, before the claim arrives. The store `files`
// then refuses the claim, so a part never names freed bytes.
env::Routine<Result<FillCalls::ClonePart>> FillCalls::NextOfClone(const Plan& plan,
                                                                  const FillAnswer& state,
                                                                  env::Time deadline,
                                                                  member::HostView& host) {
  const CopyRoutines::Target origin{plan.from, deadline, kOriginRemoved};
  const auto reading =
      copies_.Run<ClonePart>(host, origin, std::bind_front(ReadOrigin, plan, state, deadline));
  Result<ClonePart> next = co_await reading;
  if (!next.ok() || next->part.segments.empty()) co_return next;
  const FilesHandle files(host.executor(), node_);
  const Status shared = co_await files.Share(plan.from, state.group, next->part.segments, deadline);
  // Most likely the origin's cleaner has just moved these bytes.
  if (shared.code() == StatusCode::kNotFound)
    co_return TryAgain("bytes of the origin are gone; check it with `cairn fs fsck`");
  if (!shared.ok()) co_return shared;
  co_return next;
}

env::Routine<Result<FillCalls::ClonePart>> FillCalls::ReadOrigin(const Plan& plan,
                                                                 const FillAnswer& state,
                                                                 env::Time deadline,
                                                                 member::HostView& host,
                                                                 member::StoreCopy& from) {
  const Machine& machine = Machine::Of(from.kind_applier());
  const std::string own = std::string(kClonePrefix) + std::to_string(state.group.value);
  ClonePart next;
  if (plan.snapshot == 0 && state.need.progress.number == 0) {
    const cmd::TakeSnapshot take{own, host.UseClock().NowMs() / 1000};
    const auto late =
        co_await FlushAndSnapshot(host.executor(), from.replica(), machine, take, deadline);
    if (!late.ok() && late.status().code() != StatusCode::kAlreadyExists) co_return late.status();
    if (late.ok() && !late->empty())
      next.warning = "the clone may lack the last changes of a mount that has not answered in time";
  }
  const uint64_t snapshot = plan.snapshot != 0 ? plan.snapshot : machine.snapshots().NumberOf(own);
  if (!machine.snapshots().all().contains(snapshot))
    co_return Status(StatusCode::kNotFound, "the snapshot was removed meanwhile");
  const Result<Origin> origin =
      Origin::At(View(from.store(), snapshot), View(from.store(), 0), plan.path);
  if (!origin.ok()) co_return origin.status();
  Result<cmd::Fill> part = origin->Next(state.need, UINT64_MAX);
  if (!part.ok()) co_return part.status();
  next.part = *std::move(part);
  co_return next;
}

}  // namespace cairn::mount
