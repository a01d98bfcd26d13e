#include "src/cluster/membership/majority_clock.h"
#include "src/objects/ledger/following.h"
#include "src/objects/ledger/list_table.h"
#include "src/objects/manager/passes.h"

namespace cairn::objects {
namespace {

constexpr size_t kReleasedAtOnce = 64;

pb::LedgerCommand NextPurge(const ManagerContext& context) {
  const pb::LedgerState& state = context.state();
  pb::LedgerCommand command;
  const uint64_t end = context.ripe_trash_end();
  if (HasTrashToPurge(state, end) && MayPurge(state, context.parts.cluster)) {
    command.mutable_purge()->set_cluster(context.parts.cluster.value);
    command.mutable_purge()->set_trash_end(end);
  }
  for (const pb::BackupHold& hold : state.holds()) {
    if (hold.until_ms() > context.parts.clock.ReachedMs().value_or(0)) continue;
    command.mutable_hold()->set_id(hold.id());
  }
  return command;
}

}  // namespace

env::Routine<Status> PurgeTrash(ManagerContext& context, background::Job& job) {
  // The followed site does it. A freeze from a restore or a recovery would only keep a standby from
  // fetching and freeing bytes, because the repository has all that its records name.
  if (const std::optional<follow::Record> following = follow::Read(context.parts.store)) {
    if (following->sealed || !context.frozen()) co_return OkStatus();
    pb::LedgerCommand resume;
    resume.mutable_resume()->set_cluster(context.parts.cluster.value);
    co_return co_await context.Propose(resume);
  }
  for (;; job.Advance()) {
    const pb::LedgerCommand command = NextPurge(context);
    if (command.what_case() == pb::LedgerCommand::WHAT_NOT_SET) co_return OkStatus();
    const Status purged = co_await context.Propose(command);
    if (!purged.ok()) co_return purged;
  }
}

env::Routine<Status> ReleaseEndedSessions(ManagerContext& context, uint64_t* swept,
                                          background::Job& job) {
  const uint64_t ended = context.state().ended_sessions();
  if (ended == *swept || follow::Read(context.parts.store)) co_return OkStatus();
  background::Pages held =
      context.Keys(LedgerKey::Holding(0, 0), LedgerKey::Holding(UINT64_MAX, 0), kReleasedAtOnce);
  for (;;) {
    co_await held.Next();
    if (held.empty()) break;
    const uint64_t session = LedgerKey::FirstNumber(held.front().key);
    pb::SessionRecord record;
    const Result<bool> alive =
        ReadRecord(context.parts.store, LedgerKey::Session(session), &record);
    if (!alive.ok()) co_return alive.status();
    if (*alive) {
      held.MoveTo(LedgerKey::Holding(session + 1, 0).view());
      continue;
    }
    pb::LedgerCommand command;
    pb::LedgerCommand::Release& release = *command.mutable_release();
    release.set_session(session);
    for (const auto& holding : held) {
      if (LedgerKey::FirstNumber(holding.key) != session) break;
      release.add_handles(LedgerKey::LastNumber(holding.key));
    }
    const Status released = co_await context.Propose(command);
    if (!released.ok()) co_return released;
    job.Advance(static_cast<uint64_t>(release.handles_size()));
    held.MoveTo(LedgerKey::Holding(session, *release.handles().rbegin() + 1).view());
  }
  if (held.status().ok()) *swept = ended;
  co_return held.status();
}

}  // namespace cairn::objects
