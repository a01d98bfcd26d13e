#include "src/services/mount/wiring/copy_routines.h"

#include "src/base/quoted.h"
#include "src/cluster/background/proposal.h"
#include "src/cluster/member/store_handle.h"
#include "src/services/mount/machine/machine.h"

namespace cairn::mount {
namespace {

Status CopyDoesNotServe() {
  return {StatusCode::kUnavailable,
          "its replica of the file system does not serve; see `cairn status`"};
}

}  // namespace

CopyRoutines::CopyRoutines(member::HostView& host) {
  for (member::HostView* view : host.views()) loops_.emplace_back(*view);
}

env::Routine<Status> CopyRoutines::Begin(member::HostView& from, const Target& target,
                                         const Errand& errand) {
  using Back = member::StoreHandle::Done<env::Nothing>;
  const auto start = [this, errand, deadline = target.deadline](member::StoreCopy& copy,
                                                                const Back& back) {
    if (!copy.serves() || copy.replica().leader() == kNobody) return back(CopyDoesNotServe());
    copy.replica().ReadIndex(deadline, [this, errand, &copy, back](const Status& fresh) {
      if (!fresh.ok()) return back(CopyDoesNotServe());
      back(env::Nothing());
      loops_[copy.env().executor.lane()].Start(copy, errand);
    });
  };
  for (;;) {
    const placement::StoreRecord* record = from.stores().Find(target.group);
    if (record == nullptr || record->kind != kStoreKind)
      co_return Status(StatusCode::kNotFound, target.removed);
    const env::Future<Status> asked;
    member::StoreHandle(from, target.group)
        .Post<env::Nothing>(target.deadline, start, background::StatusSetter(asked));
    const Status begun = co_await asked;
    if (begun.ok() || begun.outcome_unknown()) co_return begun;
    if (from.executor().Now() + kAnswerMargin >= target.deadline) co_return CopyDoesNotServe();
    from.Prioritize(target.group);
    co_await env::Sleep(from.executor(), kRoutinePollInterval);
  }
}

void CopyRoutines::Loop::Start(member::StoreCopy& copy, const Errand& errand) {
  running_.push_front({copy.id(), errand.run(host_, copy), errand.fail});
  running_.front().routine.Start([this, ended = running_.begin()] { running_.erase(ended); });
}

void CopyRoutines::Loop::OnClosing(member::StoreCopy& copy) {
  const Status closed = Status::OutcomeUnknown(
      StatusCode::kUnavailable,
      "a store closes on this member: its replica of " + Quoted(copy.name()));
  running_.remove_if([&](const Running& each) {
    if (each.group != copy.id()) return false;
    each.fail(closed);
    return true;
  });
}

const placement::StoreRecord* FindFileSystem(const member::HostView& host, std::string_view name) {
  const placement::StoreRecord* record = host.stores().Find(name);
  return record != nullptr && record->kind == kStoreKind ? record : nullptr;
}

std::string NoSuchFileSystem(std::string_view name) {
  return "there is no file system " + Quoted(name) + "; see `cairn fs ls`";
}

env::Routine<bool> PollUntil(env::Executor& executor, env::Time deadline,
                             absl::FunctionRef<bool()> holds) {
  while (!holds()) {
    if (executor.Now() + kAnswerMargin >= deadline) co_return false;
    co_await env::Sleep(executor, kRoutinePollInterval);
  }
  co_return true;
}

env::Routine<Status> RefreshMap(member::HostView& host, env::Time deadline) {
  const env::Future<Status> refreshed;
  host.admin().Refresh(deadline, refreshed.Setter());
  const Status fresh = co_await refreshed;
  co_return fresh.ok() ? fresh : Status(StatusCode::kUnavailable, fresh.message());
}

}  // namespace cairn::mount
