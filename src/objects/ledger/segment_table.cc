#include "src/objects/ledger/segment_table.h"

#include <vector>

#include "src/objects/ledger/ledger.h"
#include "src/objects/ledger/placement.h"
#include "src/objects/ledger/slices.h"

namespace cairn::objects {
namespace {

// Sessions share the counter, and their numbers must stay ids of leases.
constexpr uint64_t kMaxSegmentNumber = uint64_t{1} << 62;

bool AreFewSegments(int count) { return static_cast<size_t>(count) <= kSlicesAtOnce; }

}  // namespace

void SegmentTable::SkipNumbersUpTo(uint64_t number) {
  if (number > txn_.state().last_id()) txn_.ChangeState().set_last_id(number);
}

// A segment has its reference for as long as it is owned. So no dead byte comes back to life.
Status SegmentTable::MayShare(const Command::Claim& claim) {
  if (claim.shared_size() != claim.slices_size()) return command::Malformed();
  pb::SliceList list;
  for (int i = 0; i < claim.slices_size(); ++i) {
    if (!txn_.Get(LedgerKey::Segment(claim.owner(), claim.shared(i)), &list)) {
      return {StatusCode::kNotFound, Reason::kOther, "the bytes were deleted"};
    }
    const Slice whole = SliceOf(list.slices(0)), part = SliceOf(claim.slices(i));
    if (part.extent != whole.extent || part.length == 0 || part.offset < whole.offset ||
        uint64_t{part.offset} + part.length > uint64_t{whole.offset} + whole.length) {
      return command::Malformed();
    }
  }
  return OkStatus();
}

Status SegmentTable::Claim(const Command::Claim& claim, pb::LedgerReply* reply) {
  if (!AreFewSegments(claim.slices_size()) || claim.above() > kMaxSegmentNumber) {
    return command::Malformed();
  }
  std::vector<Slice> slices;
  slices.reserve(claim.slices_size());
  for (const pb::Slice& slice : claim.slices()) slices.push_back(SliceOf(slice));
  const Status allowed =
      claim.owner() != 0 ? MayShare(claim) : sessions_.MayName(SessionId(claim.session()), slices);
  if (!allowed.ok()) return allowed;
  SkipNumbersUpTo(claim.above());
  reply->set_segment(txn_.state().last_id() + 1);
  for (const Slice& slice : slices) {
    pb::SliceList list;
    lists_.Add({&slice, 1}, &list);
    txn_.Put(LedgerKey::Segment(claim.tenant(), list.id()), list, /*fresh=*/true);
  }
  return OkStatus();
}

Status SegmentTable::Disclaim(const Command::Disclaim& disclaim) {
  if (!AreFewSegments(disclaim.segments_size())) return command::Malformed();
  pb::SliceList list;
  for (const uint64_t number : disclaim.segments()) {
    const LedgerKey key = LedgerKey::Segment(disclaim.tenant(), number);
    if (!txn_.Get(key, &list)) continue;
    txn_.Delete(key);
    lists_.Drop(list, /*copied=*/false);
  }
  return OkStatus();
}

// A frozen store has ordered no hole since its records were saved. So dead bytes may come back to
// life here, and only here.
Status SegmentTable::Reclaim(const Command::Reclaim& reclaim) {
  if (!AreFewSegments(reclaim.segments_size()) ||
      reclaim.segments_size() != reclaim.slices_size()) {
    return command::Malformed();
  }
  for (const uint64_t number : reclaim.segments()) {
    if (number > kMaxSegmentNumber) return command::Malformed();
  }
  const bool frozen = IsFrozen(txn_.state(), ClusterId(reclaim.cluster()));
  for (int i = 0; i < reclaim.segments_size(); ++i) {
    SkipNumbersUpTo(reclaim.segments(i));
    const LedgerKey key = LedgerKey::Segment(reclaim.tenant(), reclaim.segments(i));
    const Slice slice = SliceOf(reclaim.slices(i));
    pb::SliceList list;
    if (!frozen || slice.length == 0 || txn_.Get(key, &list)) continue;
    const pb::ExtentRecord* extent = extents_.Find(slice.extent.number);
    if (extent == nullptr || extent->random() != slice.extent.random || IsDead(*extent)) continue;
    lists_.Add({&slice, 1}, &list);
    txn_.Put(key, list, /*fresh=*/true);
  }
  return OkStatus();
}

}  // namespace cairn::objects
