#include <absl/algorithm/container.h>

#include "src/base/log.h"
#include "src/objects/backup/steps.h"
#include "src/objects/chain/node_client.h"
#include "src/objects/ledger/list_table.h"

namespace cairn::objects {
namespace {

constexpr uint32_t kPurgingHoldSeconds = 60;
constexpr int kPurgesInACall = 64;

Status NotKnownYet(const std::string& why) { return {StatusCode::kUnavailable, why}; }

void OrderState(pb::DiskRecord disk, pb::DiskRecord::State state, pb::LedgerCommand* command) {
  disk.set_state(state);
  *command->mutable_update_disks()->add_disks() = std::move(disk);
}

// Since the restore. If such a disk is silent, its machine probably just restarts.
bool HasServed(const ManagerContext& context, const pb::DiskRecord& disk) {
  return context.has_marked_old_disks() && disk.copies() > 0 && disk.unread_from() != kWhollyUnread;
}

// Restored records call the disks of the old machines up. The manager would wait seconds for them.
env::Routine<Status> ConfirmDisks(ManagerContext& context) {
  const NodeRecords nodes = context.nodes();
  const auto is_up = [](const pb::DiskRecord& disk) { return disk.state() == pb::DiskRecord::UP; };
  std::vector<env::Future<Result<NodeReport>>> reports(nodes.size());
  for (size_t i = 0; i < nodes.size(); ++i) {
    if (absl::c_any_of(nodes[i].disks(), is_up)) {
      context.parts.nodes.Report({nodes[i].address()}, reports[i].Setter());
    } else {
      reports[i].Setter()(NodeReport());
    }
  }
  Status known;
  pb::LedgerCommand away;
  for (size_t i = 0; i < nodes.size(); ++i) {
    const Result<NodeReport> report = co_await reports[i];
    for (const pb::DiskRecord& disk : nodes[i].disks()) {
      const auto is_it = [&](const DiskReport& served) { return served.disk.value == disk.id(); };
      const bool silent = is_up(disk) && (!report.ok() || absl::c_none_of(report->disks, is_it));
      if (silent && !HasServed(context, disk)) OrderState(disk, pb::DiskRecord::AWAY, &away);
      if (silent || disk.surveyed() != disk.turn())
        known = NotKnownYet("the copies on the disks of " + nodes[i].name() + " are being counted");
    }
  }
  if (away.has_update_disks() && context.frozen()) {
    const auto marked = co_await context.Propose(away);
    background::LogFailure("mark silent disks as away")(marked);
  }
  co_return known;
}

// The saved cluster went on purging its trash during the backup, so that may lack those blocks. A
// frozen store frees no byte by a purge, and makes one only under a hold.
env::Routine<Status> PurgeRestoredTrash(ManagerContext& context) {
  const uint64_t end = context.state().trash_end(), hold = context.parts.cluster.value;
  if (!HasTrashToPurge(context.state(), end)) co_return OkStatus();
  pb::LedgerCommand purge;
  purge.mutable_purge()->set_cluster(context.parts.cluster.value);
  purge.mutable_purge()->set_trash_end(end);
  Status status = co_await SetHold(context, hold, kPurgingHoldSeconds);
  for (int i = 0; i < kPurgesInACall && status.ok() && HasTrashToPurge(context.state(), end); ++i)
    status = co_await context.Propose(purge);
  status = co_await SetHold(context, hold, 0);
  co_return HasTrashToPurge(context.state(), end) ? NotKnownYet("the trash is being purged")
                                                  : status;
}

// The copies on a disk that has just gone still count as good until its survey.
template <class Predicate>
uint32_t CountPresentDisks(const NodeRecords& nodes, Predicate counts) {
  uint32_t disks = 0;
  for (const pb::NodeRecord& node : nodes) {
    for (const pb::DiskRecord& disk : node.disks()) {
      const bool present = disk.state() == pb::DiskRecord::UP || disk.surveyed() != disk.turn();
      if (present && counts(disk)) ++disks;
    }
  }
  return disks;
}

// The disks are read only once. So the records must first name all blocks that are needed, and no
// others.
env::Routine<Status> MarkOldDisks(ManagerContext& context, const Status& reclaimed) {
  if (!reclaimed.ok()) co_return NotKnownYet(reclaimed.message());
  Status purged;
  if (context.frozen()) purged = co_await PurgeRestoredTrash(context);
  if (!purged.ok()) co_return purged;
  pb::LedgerCommand command;
  command.set_mark_old_disks(context.parts.cluster.value);
  co_return co_await context.Propose(command);
}

}  // namespace

env::Routine<Result<uint32_t>> HaveOldDisksRead(ManagerContext& context, bool restored,
                                                const Status& reclaimed) {
  const auto is_unread = [](const pb::DiskRecord& disk) { return disk.unread_from() != 0; };
  context.Observe();
  if (restored && !context.has_marked_old_disks()) {
    const Status marked = co_await MarkOldDisks(context, reclaimed);
    if (!marked.ok()) co_return marked;
  }
  co_return CountPresentDisks(context.nodes(), is_unread);
}

// Until the old machines are forgotten, they count for the number of copies that a write needs.
env::Routine<Status> ForgetOldDisks(ManagerContext& context) {
  if (!context.frozen() || context.state().extents(0) > 0) co_return OkStatus();
  pb::LedgerCommand command;
  for (const pb::NodeRecord& node : context.nodes()) {
    const auto is_up = [](const auto& disk) { return disk.state() == pb::DiskRecord::UP; };
    const bool member = !node.standalone() && context.parts.is_member(node.name());
    if (member && absl::c_none_of(node.disks(), is_up)) continue;  // it may not have started yet
    for (const pb::DiskRecord& disk : node.disks()) {
      if (is_up(disk) || disk.surveyed() != disk.turn() || HasServed(context, disk)) continue;
      log::Info("a disk from before the restore is forgotten",
                {{"node", node.name()}, {"path", disk.path()}});
      OrderState(disk, pb::DiskRecord::REMOVED, &command);
    }
  }
  if (!command.has_update_disks()) co_return OkStatus();
  co_return co_await context.Propose(command);
}

env::Routine<Status> ReleaseLacking(ManagerContext& context) {
  background::Pages held(context.parts.executor, context.parts.store,
                         {std::string(LedgerKey::Holding(0, 0).view()),
                          std::string(LedgerKey::Holding(UINT64_MAX, 0).view()), 64, true});
  for (;;) {
    co_await held.Next();
    if (held.empty()) co_return held.status();
    for (const auto& record : held) {
      pb::Holding holding;
      if (!ParseRecord(record.value, &holding)) co_return DamagedLedger();
      const std::optional<pb::ExtentRecord> extent = context.FindExtent(holding.extent());
      if (!extent || GoodCopies(*extent) > 0) continue;
      pb::LedgerCommand command;
      command.mutable_release()->set_session(LedgerKey::FirstNumber(record.key));
      command.mutable_release()->add_handles(LedgerKey::LastNumber(record.key));
      const Status released = co_await context.Propose(command);
      if (!released.ok()) co_return released;
    }
  }
}

env::Routine<Status> SettleLacking(ManagerContext& context, const Status& reclaimed) {
  const auto lacks = [&] { return context.state().extents(0) > 0; };
  Status status = co_await ConfirmDisks(context);
  // If the old disks have brought all bytes, those that are silent will probably come too.
  const auto& extents = context.state().extents();
  if (!lacks() && absl::c_any_of(extents, [](uint64_t count) { return count > 0; }))
    co_return status;
  // A tenant may name further blocks, but only of extents that have not died.
  if (status.ok() && lacks() && context.frozen() && !reclaimed.ok())
    status = NotKnownYet(reclaimed.message());
  if (status.ok() && lacks()) status = co_await ReleaseLacking(context);
  if (status.ok() && lacks() && context.frozen()) status = co_await PurgeRestoredTrash(context);
  if (status.ok()) status = co_await ForgetOldDisks(context);
  co_return status;
}

}  // namespace cairn::objects
