#include "src/services/mount/cleaner/default_snapshots.h"

#include <algorithm>
#include <string>

#include "src/base/log.h"
#include "src/objects/ledger/expiry.h"
#include "src/objects/ledger/placement.h"
#include "src/services/mount/cleaner/snapshotter.h"
#include "src/store/mvcc/files/sorted_files.h"

namespace cairn::mount {
namespace {

constexpr env::Duration kBetweenLooksAtRoom = env::seconds(5);
// The prune of a large file system takes too long to await it for each snapshot.
constexpr env::Duration kMostPruneWait = env::seconds(2);
// A busy file system needs this much of each data directory for its small writes.
constexpr uint64_t kSmallWritesBytes = 512 << 20;

// No counter has the old records and small writes that snapshots keep. They are at most the whole store,
// and the merge that frees them needs room too.
bool DataDirectoryNeedsRoom(const CleanerParts& parts) {
  mvcc::SortedFiles* const files = parts.own.files();
  return files != nullptr &&
         files->RoomBytes() < kSmallWritesBytes + parts.store.stats().files_bytes;
}

env::Routine<bool> MustGiveWay(const CleanerParts& parts) {
  const bool crowded =
      parts.machine.snapshots().all().size() > kMaxScheduled || DataDirectoryNeedsRoom(parts);
  const bool leads = parts.replica.leader() == parts.self;
  const uint64_t held_bytes = leads ? parts.machine.head().counts.held_bytes : 0;
  if (!crowded && held_bytes == 0) co_return false;
  // A restored cluster frees no room, and its operator may be after just these snapshots.
  const auto asked = parts.files.ReadStore<bool>(
      [crowded, held_bytes, cluster = parts.cluster](mvcc::Store& files) {
        return objects::MayDeleteByAge(files, cluster) &&
               (crowded || DisksNeedRoom(objects::ReadNodes(files), held_bytes));
      });
  const Result<bool> must = co_await asked;
  co_return must.ok() && *must;
}

}  // namespace

env::Routine<Status> BeginDefaultSchedule(member::HostView& host, member::StoreCopy& copy,
                                          env::Time deadline) {
  if (!copy.versions().Allows(kDefaultScheduleVersion)) co_return OkStatus();
  const std::string command = EncodeCommand(cmd::SetSchedule{
      std::string(kDefaultSchedule), 0, host.UseClock().NowMs() / 1000, /*initial=*/true});
  co_return co_await background::Propose(copy.replica(), command, deadline);
}

// It asks whether writes would fail if all tight disks were full. So one small machine among many costs
// no snapshot.
bool DisksNeedRoom(const objects::NodeRecords& nodes, uint64_t held_bytes) {
  objects::NodeRecords supposed = nodes;
  for (const objects::pb::NodeRecord& node : nodes) {
    for (const objects::pb::DiskRecord& disk : node.disks()) {
      // The record may be that far behind.
      const uint64_t room =
          disk.free_bytes() - std::min(disk.free_bytes(), disk.total_bytes() / 64);
      const bool four_fifths_used = room < disk.blocks() * objects::kBlockBytes / 4;
      if (four_fifths_used && held_bytes > room / 10) supposed.Change(disk.id())->set_full(true);
    }
  }
  return held_bytes > 0 &&
         objects::ChooseChain({}, supposed).status().code() == StatusCode::kResourceExhausted;
}

env::Routine<Status> MakeSnapshotsGiveWay(const CleanerParts& parts, background::Job& job) {
  job.PauseFor(kBetweenLooksAtRoom);
  const Snapshots& snapshots = parts.machine.snapshots();
  for (;; job.Advance()) {
    const bool must = co_await MustGiveWay(parts);
    const uint64_t oldest = snapshots.OldestThatGivesWay();
    if (!must || oldest == 0) co_return OkStatus();
    const std::string name = snapshots.all().at(oldest).name;
    const Command remove = cmd::RemoveSnapshot{oldest, std::string(kDefaultSchedule)};
    const Status removed =
        co_await ProposeUntilApplied(parts.executor, parts.replica, remove, parts.Deadline());
    // A mount holds it up, or another member or the operator has been faster.
    if (removed.code() == StatusCode::kOutOfRange || removed.code() == StatusCode::kAborted)
      co_return OkStatus();
    if (!removed.ok()) co_return removed;
    log::Warn("a default snapshot has given way; add room, or set a rule with `cairn fs schedule`",
              {{"file_system", parts.own.name()}, {"snapshot", name}});
    // The held bytes fall only with the prune, and then tell whether the next one must go too.
    const env::Time until = parts.executor.Now() + kMostPruneWait;
    while (!snapshots.state().prune_from.empty() && parts.executor.Now() < until)
      co_await env::Sleep(parts.executor, parts.options.tick);
  }
}

}  // namespace cairn::mount
