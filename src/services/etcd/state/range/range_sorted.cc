#include "src/services/etcd/state/range/range_sorted.h"

#include <algorithm>
#include <utility>

#include "src/base/check.h"
#include "src/services/etcd/state/range/free_in_slices.h"

namespace cairn::etcd {
namespace {

constexpr int kStepSorts = 64;
// The index may use at least limit / kLeastPartOfIndex. A smaller one would need too many scans.
constexpr size_t kLeastPartOfIndex = 8;

Status NoMemoryToSort() {
  return {StatusCode::kResourceExhausted, Reason::kOther,
          "other requests take all the memory that there is for sorting; try again "
          "later, or ask for the keys in key order"};
}

}  // namespace

SortIndex::SortIndex(env::Executor& executor, const RangeRequest& request, size_t max_bytes,
                     std::shared_ptr<IndexBudget> budget)
    : executor_(executor),
      target_(request.sort_target),
      direction_(request.sort_order),
      max_bytes_(std::min(max_bytes, budget->limit / 2)),
      memory_(std::move(budget)) {}

SortIndex::~SortIndex() { FreeInSlices(executor_, std::move(items_)); }

bool SortIndex::Before(const Item& a, const Item& b) const {
  const bool descending = direction_ == SortOrder::kDescend;
  int order = 0;
  switch (target_) {
    case SortTarget::kKey:
      order = a.key().compare(b.key());
      return descending ? order > 0 : order < 0;
    case SortTarget::kValue:
      order = a.value().compare(b.value());
      break;
    default:
      order = a.number < b.number ? -1 : a.number > b.number ? 1 : 0;
  }
  if (order == 0) return a.key() < b.key();
  return descending ? order > 0 : order < 0;
}

bool SortIndex::Wants(const Item& item, uint64_t max_items) const {
  const bool full = items_.size() >= max_items || overflowed_;
  return !full || Before(item, items_.front());
}

bool SortIndex::Add(Item&& item, uint64_t max_items) {
  memory_.Add(item.memory());
  field_bytes_ += item.size;
  items_.push_back(std::move(item));
  std::push_heap(items_.begin(), items_.end(), Less());
  if (items_.size() > max_items) DropLast();
  while (items_.size() > 1 && (memory_.bytes() > max_bytes_ || memory_.over_budget())) {
    if (memory_.bytes() < max_bytes_ / kLeastPartOfIndex) return false;
    DropLast();
    overflowed_ = true;
  }
  return true;
}

void SortIndex::DropLast() {
  std::pop_heap(items_.begin(), items_.end(), Less());
  memory_.Release(items_.back().memory());
  field_bytes_ -= items_.back().size;
  items_.pop_back();
}

// A heap sort, a few keys at a time.
bool SortIndex::SortStep() {
  const size_t size = items_.size();
  for (int i = 0; i < kStepSorts && sorted_ < size; ++i, ++sorted_) {
    std::pop_heap(items_.begin(), items_.end() - static_cast<ptrdiff_t>(sorted_), Less());
  }
  return sorted_ == size;
}

SortIndex::Item SortIndex::Clear() {
  Item last = std::move(sorted_ > 0 ? items_.back() : items_.front());
  FreeInSlices(executor_, std::exchange(items_, {}));
  memory_.Release(memory_.bytes());
  sorted_ = 0;
  field_bytes_ = 0;
  overflowed_ = false;
  return last;
}

IndexOrder::IndexOrder(RangeReader& reader, env::Executor& executor, RangeLimits limits,
                       std::shared_ptr<IndexBudget> budget)
    : reader_(reader),
      whole_bytes_(limits.whole_bytes),
      max_keys_(reader.request().limit > 0 ? static_cast<uint64_t>(reader.request().limit)
                                           : UINT64_MAX),
      index_(executor, reader.request(), limits.index_bytes, std::move(budget)) {}

mvcc::RangeSpec IndexOrder::Spec() const {
  const RangeRequest& request = reader_.request();
  mvcc::RangeSpec spec = reader_.Spec();
  if (request.sort_target == SortTarget::kValue) spec.keys_only = false;
  // Without an explicit order, etcd reads one key more than the limit, sorts what it has, and
  // removes the last one.
  const bool cut_first = request.sort_order == SortOrder::kNone && !IsFiltered(request);
  spec.limit = cut_first && max_keys_ < INT64_MAX ? static_cast<int64_t>(max_keys_) + 1 : 0;
  return spec;
}

Result<bool> IndexOrder::FillStep() {
  if (phase_ == Phase::kScanning) {
    bool fits = true;
    const Result<bool> done =
        reader_.Step([&](const mvcc::KeyValue& kv) { fits = fits && Offer(kv); });
    if (!done.ok()) return done;
    if (!fits) return NoMemoryToSort();
    if (*done) EndScan();
  }
  if (phase_ == Phase::kSorting && index_.SortStep()) phase_ = Phase::kWriting;
  return phase_ == Phase::kWriting;
}

bool IndexOrder::Offer(const mvcc::KeyValue& kv) {
  const SortTarget target = reader_.request().sort_target;
  SortIndex::Item item{
      .number = SortNumber(target, kv),
      .begin = whole() ? kept_->size() : 0,
      .size = static_cast<uint32_t>(reader_.FieldSize(kv)),
      .value_size = target == SortTarget::kValue ? static_cast<uint32_t>(kv.value.size()) : 0,
      .text = {}};
  item.text.reserve(item.value_size + kv.key.size());
  item.text.append(kv.value.substr(0, item.value_size)).append(kv.key);
  if (after_.has_value() && !index_.Before(*after_, item)) return true;  // in an earlier part
  if (sizing_ == Sizing::kFirstScan) {
    ++totals_.keys;
    totals_.bytes += item.size;
  }
  const uint64_t max_items = max_keys_ - part_begin_;
  if (!index_.Wants(item, max_items)) return true;
  const size_t kept_bytes = item.begin + item.size;
  if (!index_.Add(std::move(item), max_items)) return false;
  if (kept_bytes > whole_bytes_ || index_.overflowed()) kept_.reset();
  if (whole()) reader_.AppendField(kv, &*kept_);
  return true;
}

// Goes on to sort the part, unless it takes more scans to learn the length of the answer.
void IndexOrder::EndScan() {
  phase_ = Phase::kSorting;
  if (sizing_ == Sizing::kFirstScan) {
    totals_.range = {.count = reader_.summary().count, .more = totals_.keys > max_keys_};
    sizing_ = totals_.range.more ? Sizing::kByParts : Sizing::kKnown;
    if (sizing_ == Sizing::kByParts) totals_.keys = totals_.bytes = 0;
  }
  if (sizing_ == Sizing::kKnown) return;
  totals_.keys += index_.items().size();
  totals_.bytes += index_.field_bytes();
  if (totals_.keys < max_keys_) return StartNextPart();
  sizing_ = Sizing::kKnown;
  if (part_begin_ > 0) StartFirstPart();
}

void IndexOrder::StartFirstPart() {
  part_begin_ = 0;
  after_.reset();
  index_.Clear();
  phase_ = Phase::kScanning;
  reader_.Restart(Spec());
}

void IndexOrder::StartNextPart() {
  part_begin_ += index_.items().size();
  after_ = index_.Clear();
  phase_ = Phase::kScanning;
  reader_.Restart(Spec());
}

void IndexOrder::AppendWhole(std::string* to) const {
  for (const SortIndex::Item& item : index_.items()) to->append(*kept_, item.begin, item.size);
}

// Writes one key at most, so it needs no `room`.
Result<bool> IndexOrder::WriteStep(size_t /*room*/, std::string* to) {
  if (phase_ == Phase::kScanning || phase_ == Phase::kSorting) {
    const Result<bool> filled = FillStep();
    if (!filled.ok()) return filled;
    return false;
  }
  if (written_keys_ == totals_.keys) return true;
  const uint64_t next = written_keys_ - part_begin_;
  if (next == index_.items().size()) {
    StartNextPart();
    return false;
  }
  const SortIndex::Item& item = index_.items()[next];
  if (whole()) {
    to->append(*kept_, item.begin, item.size);
  } else if (const Result<bool> found = LookUpStep(item, to); !found.ok() || !*found) {
    return found;
  }
  ++written_keys_;
  return false;
}

Result<bool> IndexOrder::LookUpStep(const SortIndex::Item& item, std::string* to) {
  if (phase_ == Phase::kWriting) {
    phase_ = Phase::kLookingUp;
    mvcc::RangeSpec spec;
    spec.keys.key = item.key();
    spec.keys_only = reader_.request().keys_only;
    reader_.Restart(spec);
  }
  const size_t before = to->size();
  const auto write = [&](const mvcc::KeyValue& kv) { reader_.AppendField(kv, to); };
  const Result<bool> done = reader_.Step(write, RangeReader::kBytesPerStep, /*max_keys=*/1);
  if (!done.ok()) return done;
  if (!*done && to->size() == before) return false;
  CHECK_EQ(to->size() - before, item.size);
  phase_ = Phase::kWriting;
  return true;
}

}  // namespace cairn::etcd
