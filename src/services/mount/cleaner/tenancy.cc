#include "src/services/mount/cleaner/tenancy.h"

#include <algorithm>
#include <string>
#include <utility>

#include "src/cluster/apply/fence.h"
#include "src/cluster/background/proposal.h"
#include "src/objects/ledger/ledger.h"
#include "src/objects/ledger/placement.h"
#include "src/objects/ledger/records.h"
#include "src/objects/ledger/slices.h"
#include "src/services/mount/machine/machine.h"

namespace cairn::mount {
namespace {

using objects::LedgerKey;

static_assert(kSegmentsAtOnce <= objects::kSlicesAtOnce);

}  // namespace

Result<Claims> ListClaims(mvcc::Store& files, GroupId tenant, uint64_t after, uint64_t last) {
  Claims claims{objects::ReadLedgerState(files).last_id(), {}};
  last = std::min(last, claims.last);
  if (last <= after) return claims;
  const auto read = ReadPage(
      files, LedgerKey::Segment(tenant.value, after + 1).view(),
      LedgerKey::Segment(tenant.value, last + 1).view(), kSegmentsAtOnce,
      [&](const mvcc::KeyValue& kv) { claims.numbers.push_back(LedgerKey::LastNumber(kv.key)); });
  if (!read.ok()) return read.status();
  return claims;
}

Result<bool> IsKept(mvcc::Store& files, GroupId tenant, const NewSegment& segment, bool was_read) {
  objects::pb::SliceList list;
  objects::pb::ExtentRecord extent;
  Result<bool> found =
      objects::ReadRecord(files, LedgerKey::Segment(tenant.value, segment.number), &list);
  if (!found.ok() || !*found) return found;
  if (list.slices_size() != 1 || objects::SliceOf(list.slices(0)) != segment.slice) return false;
  found = objects::ReadRecord(files, LedgerKey::Extent(segment.slice.extent.number), &extent);
  if (!found.ok() || !*found) return found;
  return was_read || objects::GoodCopies(extent) > 0;
}

Status FilesDoNotServe() {
  return {StatusCode::kUnavailable, "the store `files` does not serve on this member"};
}

env::Future<Status> FilesHandle::CatchUp(env::Time deadline) const {
  const auto work = [&node = node_, deadline](const env::Reply<Status>& reply) {
    if (node.store() == nullptr) return reply(FilesDoNotServe());
    node.store()->replica().ReadIndex(deadline, reply);
  };
  return env::Ask<Status>(from_, node_.host().executor(), work);
}

env::Future<Result<Claims>> FilesHandle::List(GroupId tenant, uint64_t after, uint64_t last) const {
  return ReadStore<Claims>(
      [=](mvcc::Store& files) { return ListClaims(files, tenant, after, last); });
}

void FilesHandle::Propose(std::string command, env::Time deadline,
                          env::Reply<Result<std::string>> done) const {
  auto work = [&node = node_, bytes = std::move(command),
               deadline](const env::Reply<Result<std::string>>& reply) {
    if (node.store() == nullptr) return reply(FilesDoNotServe());
    node.store()->replica().Propose(bytes, deadline, reply);
  };
  env::Ask<Result<std::string>>(from_, node_.host().executor(), std::move(work), std::move(done));
}

env::Future<Status> FilesHandle::Disclaim(GroupId tenant, std::span<const uint64_t> segments,
                                          env::Time deadline) const {
  objects::pb::LedgerCommand command;
  command.mutable_disclaim()->set_tenant(tenant.value);
  for (const uint64_t number : segments) command.mutable_disclaim()->add_segments(number);
  env::Future<Status> applied;
  Propose(objects::EncodeCommand(command), deadline, background::StatusSetter(applied));
  return applied;
}

env::Future<Status> FilesHandle::Reclaim(ClusterId cluster, GroupId tenant,
                                         std::span<const NewSegment> segments,
                                         env::Time deadline) const {
  objects::pb::LedgerCommand command;
  objects::pb::LedgerCommand::Reclaim& reclaim = *command.mutable_reclaim();
  reclaim.set_cluster(cluster.value);
  reclaim.set_tenant(tenant.value);
  for (const NewSegment& segment : segments) {
    reclaim.add_segments(segment.number);
    objects::SetSlice(segment.slice, reclaim.add_slices());
  }
  env::Future<Status> applied;
  Propose(objects::EncodeCommand(command), deadline, background::StatusSetter(applied));
  return applied;
}

env::Routine<Status> FilesHandle::Share(GroupId owner, GroupId tenant, std::span<NewSegment> parts,
                                        env::Time deadline) const {
  objects::pb::LedgerCommand command;
  objects::pb::LedgerCommand::Claim& claim = *command.mutable_claim();
  claim.set_owner(owner.value);
  claim.set_tenant(tenant.value);
  for (const NewSegment& part : parts) {
    claim.add_shared(part.number);
    objects::SetSlice(part.slice, claim.add_slices());
  }
  const env::Future<Result<std::string>> applied;
  Propose(objects::EncodeCommand(command), deadline, applied.Setter());
  const Result<std::string> reply = co_await applied;
  const Result<objects::pb::LedgerReply> claimed = objects::DecodeLedgerReply(reply);
  if (!claimed.ok()) co_return claimed.status();
  for (size_t i = 0; i < parts.size(); ++i) parts[i].number = claimed->segment() + i;
  co_return OkStatus();
}

// A standby's `files` has the file systems of another map.
bool MayFreeFormerTenants(objects::Node& node) {
  member::StoreCopy* files = node.store();
  return files != nullptr && files->replica().leader() == node.host().self() &&
         !apply::IsFenced(files->store());
}

env::Routine<Status> FreeFormerTenants(objects::Node& node, env::Duration request_timeout,
                                       background::Job& job) {
  env::Executor& executor = node.host().executor();
  const FilesHandle handle(executor, node);
  // The next segment to look at is the first behind `after` of `from`, or of a later tenant.
  for (uint64_t from = 0, after = 0; MayFreeFormerTenants(node);) {
    mvcc::Store& files = node.store()->store();
    GroupId tenant;
    const auto read = ReadPage(
        files, LedgerKey::Segment(from, after + 1).view(), LedgerKey::Segment(UINT64_MAX, 0).view(),
        1, [&](const mvcc::KeyValue& kv) { tenant = GroupId(LedgerKey::FirstNumber(kv.key)); });
    if (!read.ok() || tenant == GroupId()) co_return read.status();
    if (std::exchange(from, tenant.value) != tenant.value) after = 0;
    Result<Claims> claims = Claims();
    if (IsRemovedFileSystem(node.host().stores(), tenant))
      claims = ListClaims(files, tenant, after, UINT64_MAX);
    if (!claims.ok()) co_return claims.status();
    if (claims->numbers.empty()) {
      ++from;
      after = 0;
      continue;
    }
    const Status freed =
        co_await handle.Disclaim(tenant, claims->numbers, executor.Now() + request_timeout);
    if (!freed.ok()) co_return freed;
    job.Advance(claims->numbers.size());
    after = claims->numbers.back();
  }
  co_return OkStatus();
}

// A restored `files` may know a file system that was made during the backup. Another store then gets
// its group.
bool IsRemovedFileSystem(const placement::StoreMap& stores, GroupId group) {
  const placement::StoreRecord* record = stores.Find(group);
  return record != nullptr ? record->kind != kStoreKind : group <= stores.last_group();
}

}  // namespace cairn::mount
