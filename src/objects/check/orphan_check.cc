#include "src/objects/check/orphan_check.h"

#include <absl/algorithm/container.h>

#include <vector>

#include "src/objects/chain/node_client.h"
#include "src/objects/ledger/ledger.h"
#include "src/objects/ledger/stripes.h"
#include "src/store/alarm/alarms.h"

namespace cairn::objects {
namespace {

constexpr size_t kFilesInATurn = 64;
constexpr env::Duration kBetweenFiles = env::milliseconds(1);

Result<bool> IsOrphan(const ManagerContext& context, DiskId disk, CopyId file) {
  pb::ExtentRecord extent;
  const Result<bool> found =
      ReadRecord(context.parts.store, LedgerKey::Extent(file.extent.number), &extent);
  if (!found.ok()) return found.status();
  if (!*found || extent.random() != file.extent.random) return true;
  // A pull that ends after its copy was given up leaves a file of a known extent. It may still have
  // a block that others lack.
  const auto names_it = [&](const pb::Copy& copy) {
    return copy.disk() == disk.value && copy.generation() == file.generation;
  };
  // After a restore, only the surveys show which of the recorded copies exist.
  const NodeRecords& nodes = context.nodes();
  const auto is_certain = [&](const pb::Copy& copy) {
    return copy.state() == pb::Copy::GOOD && FindDisk(nodes, copy.disk()).surveyed();
  };
  const auto certain = static_cast<uint32_t>(absl::c_count_if(extent.copies(), is_certain));
  return absl::c_none_of(extent.copies(), names_it) &&
         SerialOf(file.generation) <= extent.generation() &&
         FindDisk(nodes, disk.value).surveyed() &&
         certain >= (extent.has_stripe() ? SchemeOf(extent).width() : WantedCopies(nodes));
}

// Returns false if the disk has not answered.
env::Routine<Result<bool>> FindOrphans(ManagerContext& context, Place place, bool deletes,
                                       diskspb::CheckReport::Orphans* found) {
  for (CopyId after{};;) {
    const env::Future<Result<std::vector<CopyId>>> listing;
    context.parts.nodes.List(place.address, place.disk, after, listing.Setter());
    const Result<std::vector<CopyId>> files = co_await listing;
    if (!files.ok()) co_return false;
    // A record comes before its file. So a read that begins after the list finds each record that
    // will ever name one of these files.
    const Status fresh = co_await context.CatchUp();
    if (!fresh.ok()) co_return fresh;
    context.Observe();
    for (size_t i = 0; i < files->size(); ++i) {
      if ((i + 1) % kFilesInATurn == 0) co_await env::Sleep(context.parts.executor, kBetweenFiles);
      after = (*files)[i];
      const Result<bool> orphan = IsOrphan(context, place.disk, after);
      if (!orphan.ok()) co_return orphan.status();
      if (!*orphan) continue;
      if (deletes) {
        if (Status s = MayDeleteOrphans(context.parts); !s.ok()) co_return s;
        const env::Future<Status> deletion;
        place.generation = after.generation;
        context.parts.nodes.Delete(after.extent, place, deletion.Setter());
        const Status deleted = co_await deletion;
        if (!deleted.ok()) co_return false;
      }
      found->set_files(found->files() + 1);
    }
    if (files->size() < NodeClient::kListPage) co_return true;
  }
}

}  // namespace

Status MayDeleteOrphans(const Manager::Parts& parts) {
  if (alarm::Alarms(parts.store).IsRaised(alarm::Type::kCorrupt)) {
    return {StatusCode::kFailedPrecondition, "no file is deleted under the alarm CORRUPT"};
  }
  if (!IsFrozen(ReadLedgerState(parts.store), parts.cluster)) return OkStatus();
  return {StatusCode::kFailedPrecondition,
          "no file is deleted until `cairn objects resume`: a later backup may name it"};
}

env::Routine<Status> CheckOrphans(ManagerContext& context, bool deletes,
                                  diskspb::CheckReport* report) {
  context.Observe();
  std::vector<uint64_t> disks;
  for (const pb::NodeRecord& node : context.nodes()) {
    for (const pb::DiskRecord& disk : node.disks()) {
      if (disk.state() != pb::DiskRecord::REMOVED) disks.push_back(disk.id());
    }
  }
  for (const uint64_t id : disks) {
    context.Observe();
    const FoundDisk disk = FindDisk(context.nodes(), id);
    // A drained disk may be taken out before its last files are deleted.
    if (disk.disk == nullptr || (!disk.up() && disk.disk->copies() == disk.disk->dropped()))
      continue;
    diskspb::CheckReport::Orphans found;
    found.set_node(disk.node->name());
    found.set_path(disk.disk->path());
    const Place place{DiskId(id), 0, {disk.node->address()}};
    Result<bool> read = false;
    if (disk.up()) read = co_await FindOrphans(context, place, deletes, &found);
    if (!read.ok()) co_return read.status();
    if (!*read) report->set_unread_disks(report->unread_disks() + 1);
    if (found.files() > 0) *report->add_orphans() = found;
  }
  co_return OkStatus();
}

}  // namespace cairn::objects
