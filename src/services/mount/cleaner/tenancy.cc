#include "src/services/mount/cleaner/tenancy.h"

#include <string>
#include <utility>

#include "src/objects/ledger/ledger.h"
#include "src/objects/ledger/placement.h"
#include "src/objects/ledger/records.h"
#include "src/objects/ledger/slices.h"

namespace cairn::mount {
namespace {

using objects::LedgerKey;

static_assert(kSegmentsAtOnce <= objects::kSlicesAtOnce);

}  // namespace

uint64_t LastSegmentNumber(const FilesCopy& files) {
  return objects::ReadLedgerState(files.store).last_id();
}

Result<std::vector<uint64_t>> ListSegments(const FilesCopy& files, GroupId tenant, uint64_t after,
                                           uint64_t last) {
  std::vector<uint64_t> numbers;
  const auto read =
      ReadPage(files.store, LedgerKey::Segment(tenant.value, after + 1).view(),
               LedgerKey::Segment(tenant.value, last + 1).view(), kSegmentsAtOnce,
               [&](const mvcc::KeyValue& kv) { numbers.push_back(LedgerKey::LastNumber(kv.key)); });
  if (!read.ok()) return read.status();
  return numbers;
}

Result<bool> IsKept(mvcc::Store& files, GroupId tenant, const NewSegment& segment,
                    const LostBlocks& read) {
  objects::pb::SliceList list;
  objects::pb::ExtentRecord extent;
  Result<bool> found =
      objects::ReadRecord(files, LedgerKey::Segment(tenant.value, segment.number), &list);
  if (!found.ok() || !*found) return found;
  if (list.slices_size() != 1 || objects::SliceOf(list.slices(0)) != segment.slice) return false;
  found = objects::ReadRecord(files, LedgerKey::Extent(segment.slice.extent.number), &extent);
  if (!found.ok() || !*found) return found;
  return read.contains(segment.slice.extent.number) || objects::GoodCopies(extent) > 0;
}

env::Future<Status> Disclaim(const FilesCopy& files, GroupId tenant,
                             std::span<const uint64_t> segments, env::Time deadline) {
  objects::pb::LedgerCommand command;
  command.mutable_disclaim()->set_tenant(tenant.value);
  for (const uint64_t number : segments) command.mutable_disclaim()->add_segments(number);
  return background::Propose(files.replica, objects::EncodeCommand(command), deadline);
}

env::Future<Status> Reclaim(const FilesCopy& files, ClusterId cluster, GroupId tenant,
                            std::span<const NewSegment> segments, env::Time deadline) {
  objects::pb::LedgerCommand command;
  objects::pb::LedgerCommand::Reclaim& reclaim = *command.mutable_reclaim();
  reclaim.set_cluster(cluster.value);
  reclaim.set_tenant(tenant.value);
  for (const NewSegment& segment : segments) {
    reclaim.add_segments(segment.number);
    objects::SetSlice(segment.slice, reclaim.add_slices());
  }
  return background::Propose(files.replica, objects::EncodeCommand(command), deadline);
}

env::Routine<Status> Share(replica::Replica& files, GroupId owner, GroupId tenant,
                           std::span<NewSegment> parts, env::Time deadline) {
  objects::pb::LedgerCommand command;
  objects::pb::LedgerCommand::Claim& claim = *command.mutable_claim();
  claim.set_owner(owner.value);
  claim.set_tenant(tenant.value);
  for (const NewSegment& part : parts) {
    claim.add_shared(part.number);
    objects::SetSlice(part.slice, claim.add_slices());
  }
  const env::Future<Result<std::string>> applied;
  files.Propose(objects::EncodeCommand(command), deadline, applied.Setter());
  const Result<std::string> reply = co_await applied;
  const Result<objects::pb::LedgerReply> claimed = objects::DecodeLedgerReply(reply);
  if (!claimed.ok()) co_return claimed.status();
  for (size_t i = 0; i < parts.size(); ++i) parts[i].number = claimed->segment() + i;
  co_return OkStatus();
}

env::Routine<Status> FreeFormerTenants(const FormerTenants& parts, background::Job& job) {
  // The next segment to look at is the first behind `after` of `from`, or of a later tenant.
  for (uint64_t from = 0, after = 0;;) {
    const std::optional<FilesCopy> files = parts.files();
    if (!files) co_return OkStatus();
    GroupId tenant;
    const auto read = ReadPage(
        files->store, LedgerKey::Segment(from, after + 1).view(),
        LedgerKey::Segment(UINT64_MAX, 0).view(), 1,
        [&](const mvcc::KeyValue& kv) { tenant = GroupId(LedgerKey::FirstNumber(kv.key)); });
    if (!read.ok() || tenant == GroupId()) co_return read.status();
    if (std::exchange(from, tenant.value) != tenant.value) after = 0;
    Result<std::vector<uint64_t>> numbers = std::vector<uint64_t>();
    if (parts.is_removed(tenant)) numbers = ListSegments(*files, tenant, after, UINT64_MAX - 1);
    if (!numbers.ok()) co_return numbers.status();
    if (numbers->empty()) {
      ++from;
      after = 0;
      continue;
    }
    const env::Time deadline = parts.executor.Now() + parts.request_timeout;
    const Status freed = co_await Disclaim(*files, tenant, *numbers, deadline);
    if (!freed.ok()) co_return freed;
    job.Advance(numbers->size());
    after = numbers->back();
  }
}

}  // namespace cairn::mount
