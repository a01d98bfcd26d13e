#include "src/objects/catalog/deferred_work.h"

#include <algorithm>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "src/objects/catalog/keys.h"
#include "src/objects/catalog/limits.h"
#include "src/objects/catalog/records.h"
#include "src/objects/ledger/ledger.h"

namespace cairn::objects {
namespace {

constexpr int64_t kProducerMillis = 7 * kDayMillis;
constexpr size_t kSweptRecords = 256;  // in one entry
constexpr size_t kSeekCost = 8;        // counts as this many records

// Work that a wrong clock has put far ahead must not hold up the work behind it.
bool IsDue(const catalogpb::DeferredWork& work, int64_t now) {
  return work.due() <= now || work.due() - now > 2 * kDayMillis;
}

bool FindFirst(CatalogRecords& records, catalog_keys::Queue queue,
               const catalogpb::State::Queue& positions, catalogpb::DeferredWork* work) {
  return positions.begin() < positions.end() &&
         records.Find(catalog_keys::DeferredWork(queue, positions.begin()), work);
}

void PopFirst(CatalogRecords& records, catalog_keys::Queue queue,
              catalogpb::State::Queue* positions) {
  records.Delete(catalog_keys::DeferredWork(queue, positions->begin()));
  positions->set_begin(positions->begin() + 1);
}

// The first `count` keys of a range. WriteTxn::Range would walk on to count the rest.
Result<std::vector<std::string>> FirstKeys(mvcc::Store& store, mvcc::KeyRange range, size_t count) {
  Result<std::unique_ptr<mvcc::RangeScan>> scan = store.Scan({.keys = range, .keys_only = true});
  if (!scan.ok()) return scan.status();
  std::vector<std::string> found;
  while (found.size() < count) {
    const Result<bool> more = (*scan)->Step(count, SIZE_MAX, [&](const mvcc::KeyValue& kv) {
      if (found.size() < count) found.emplace_back(kv.key);
    });
    if (!more.ok()) return more.status();
    if (!*more) break;
  }
  return found;
}

std::string PrefixToDrop(const catalogpb::DeferredWork& work) {
  if (work.has_drop_events()) return catalog_keys::Events(work.drop_events());
  return work.drop_uploads() ? catalog_keys::Uploads(work.bucket(), "")
                             : catalog_keys::Parts(work.bucket(), work.drop_parts());
}

// Drops up to `count` parts, uploads or events, and returns their number.
size_t DropSome(mvcc::Store& store, CatalogRecords& records, Ledger& ledger,
                catalogpb::DeferredWork& work, size_t count) {
  const std::string prefix = PrefixToDrop(work);
  const Result<std::vector<std::string>> found =
      FirstKeys(store, {std::max(prefix, work.from()), catalog_keys::Behind(prefix)}, count);
  if (!found.ok()) {
    records.Note(found.status());
    return 0;
  }
  catalogpb::Upload upload;
  catalogpb::Part part;
  for (const std::string& key : *found) {
    if (work.drop_uploads()) {
      if (records.Find(key, &upload)) DropPartsLater(records, work.bucket(), upload, false);
    } else if (work.has_drop_parts() && records.Find(key, &part) && part.list().count() > 0) {
      ledger.Drop(part.list(), work.completed());
    }
    records.Delete(key);
  }
  if (!found->empty()) work.set_from(found->back());
  return found->size();
}

void Forget(CatalogRecords& records, const catalogpb::DeferredWork& work, int64_t now) {
  if (work.has_forget_completion()) {
    return records.Delete(catalog_keys::Completion(work.bucket(), work.forget_completion()));
  }
  catalogpb::Producer producer;
  if (!records.Find(work.forget_producer(), &producer)) return;
  if (now - producer.time() >= kProducerMillis) return records.Delete(work.forget_producer());
  ForgetProducerLater(records, work.forget_producer(), now);
}

}  // namespace

void DropPartsLater(CatalogRecords& records, uint64_t bucket, const catalogpb::Upload& upload,
                    bool completed) {
  if (upload.version() == 0) return;
  catalogpb::DeferredWork work;
  work.set_bucket(bucket);
  work.set_drop_parts(upload.id());
  work.set_completed(completed);
  records.Defer(catalog_keys::Queue::kNow, work);
}

void ForgetCompletionLater(CatalogRecords& records, uint64_t bucket, uint64_t upload, int64_t now) {
  catalogpb::DeferredWork work;
  work.set_bucket(bucket);
  work.set_forget_completion(upload);
  work.set_due(now + kDayMillis);
  records.Defer(catalog_keys::Queue::kLater, work);
}

// All work in this queue waits equally long, so a producer is looked at once a day.
void ForgetProducerLater(CatalogRecords& records, const std::string& key, int64_t now) {
  catalogpb::DeferredWork work;
  work.set_forget_producer(key);
  work.set_due(now + kDayMillis);
  records.Defer(catalog_keys::Queue::kLater, work);
}

bool HasDeferredWork(mvcc::Store& store, int64_t now) {
  CatalogRecords records(store, /*waits=*/true);
  const catalogpb::State& state = records.state();
  catalogpb::DeferredWork work;
  return state.deferred_now().begin() < state.deferred_now().end() ||
         (FindFirst(records, catalog_keys::Queue::kLater, state.deferred_later(), &work) &&
          IsDue(work, now));
}

std::optional<int64_t> TimeThatForgetsNothing(mvcc::Store& store) {
  CatalogRecords records(store, /*waits=*/true);
  catalogpb::DeferredWork work;
  if (!FindFirst(records, catalog_keys::Queue::kLater, records.state().deferred_later(), &work)) {
    return std::nullopt;
  }
  return work.due() - kDayMillis;  // when it was added
}

void DoDeferredWork(mvcc::Store& store, CatalogRecords& records, Ledger& ledger, int64_t now) {
  using catalog_keys::Queue;
  catalogpb::State& state = records.state();
  catalogpb::DeferredWork work;
  size_t spent = 0;
  while (spent < kSweptRecords && FindFirst(records, Queue::kNow, state.deferred_now(), &work)) {
    const size_t count = kSweptRecords - spent;
    const size_t dropped = DropSome(store, records, ledger, work, count);
    spent += dropped + kSeekCost;
    if (dropped < count) {
      PopFirst(records, Queue::kNow, state.mutable_deferred_now());
    } else {
      records.Put(catalog_keys::DeferredWork(Queue::kNow, state.deferred_now().begin()), work);
    }
  }
  while (spent++ < kSweptRecords &&
         FindFirst(records, Queue::kLater, state.deferred_later(), &work) && IsDue(work, now)) {
    Forget(records, work, now);
    PopFirst(records, Queue::kLater, state.mutable_deferred_later());
  }
}

}  // namespace cairn::objects
