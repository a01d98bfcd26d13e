#include "src/services/etcd/api/maintenance/hash_queue.h"

#include <utility>

#include "proto/etcd/rpc.pb.h"
#include "src/services/etcd/state/appliers/membership_applier.h"
#include "src/services/etcd/state/range/range_answer.h"
#include "src/services/frontend/etcd/errors.h"

namespace cairn::etcd {
namespace {

// The limits of one step: a small part of a slice, unless values are large.
constexpr size_t kStepVersions = 64;
constexpr size_t kHashStepBytes = 64 << 10;

// The store's hash has 64 bits, etcd's answer has 32.
uint32_t Fold(uint64_t hash) { return static_cast<uint32_t>(hash ^ hash >> 32); }

}  // namespace

HashQueue::HashQueue(mvcc::Store& store, const ThisMember& member, const ReadFailures& failures,
                     ApiStats& stats, std::shared_ptr<frontend::SliceQueue> slices)
    : frontend::SlicedWork(std::move(slices)),
      store_(store),
      member_(member),
      failures_(failures),
      stats_(stats) {}

void HashQueue::Add(Request request) {
  if (waiting_.size() >= kMaxWaiting) {
    return request.call.Fail(EtcdError(Reason::kTooManyRequests));
  }
  waiting_.push_back(std::move(request));
  Continue();
}

bool HashQueue::RunSlice() {
  TimeSlice slice(queue().executor(), frontend::SliceQueue::kSlice);
  do {
    if (waiting_.empty()) return false;
    if (waiting_.front().call.cancelled()) {
      Next();
    } else if (scan_ == nullptr) {
      if (!Begin()) Next();
    } else {
      const Result<bool> more = scan_->Step(kStepVersions, kHashStepBytes);
      if (!more.ok()) {
        waiting_.front().call.Fail(failures_.Report(more.status()));
        Next();
      } else if (!*more) {
        Answer();
        Next();
      }
    }
  } while (!slice.Over());
  return !waiting_.empty();
}

bool HashQueue::Begin() {
  began_ = queue().executor().NowExact();
  Result<std::unique_ptr<mvcc::HashScan>> scan = store_.ScanHash(waiting_.front().revision);
  if (!scan.ok()) {
    waiting_.front().call.Fail(failures_.Report(scan.status()));
    return false;
  }
  scan_ = *std::move(scan);
  return true;
}

void HashQueue::Answer() {
  const env::Duration took = queue().executor().NowExact() - began_;
  Request& request = waiting_.front();
  const uint32_t hash = Fold(scan_->hash());
  if (request.kind == Kind::kAll) {
    stats_.hash.Observe(took);
    etcdserverpb::HashResponse response;
    // The revision that was hashed. The store may have newer ones by now.
    FillHeader(member_.header(), response.mutable_header());
    response.mutable_header()->set_revision(scan_->revision());
    response.set_hash(hash);
    return request.call.Reply(response.SerializeAsString());
  }
  stats_.hash_revision.Observe(took);
  etcdserverpb::HashKVResponse response;
  FillHeader(member_.header(), response.mutable_header());
  response.mutable_header()->set_revision(store_.revision());
  response.set_hash(hash);
  // etcd returns -1 before the first compaction.
  const int64_t compacted = scan_->compacted_revision();
  response.set_compact_revision(compacted == 0 ? -1 : compacted);
  response.set_hash_revision(scan_->revision());
  request.call.Reply(response.SerializeAsString());
}

void HashQueue::Next() {
  scan_.reset();  // releases its resources in the store immediately
  waiting_.pop_front();
}

}  // namespace cairn::etcd
