// The order of a RangeAnswer that needs an index of sort values and keys.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "src/env/executor.h"
#include "src/services/etcd/state/range/range_memory.h"
#include "src/services/etcd/state/range/range_reader.h"

namespace cairn::etcd {

// Selects the first items in a request's order, as many as its memory allows, and sorts them.
class SortIndex {
 public:
  struct Item {
    int64_t number;
    size_t begin;   // position among the kept fields, if the answer is whole
    uint32_t size;  // of the key's field in the answer
    // Size of the value in `text`, if it is the sort value; the key follows it.
    uint32_t value_size;
    std::string text;
    std::string_view value() const { return std::string_view(text).substr(0, value_size); }
    std::string_view key() const { return std::string_view(text).substr(value_size); }
    size_t memory() const { return sizeof(Item) + text.capacity(); }
  };

  SortIndex(env::Executor& executor, const RangeRequest& request, size_t max_bytes,
            std::shared_ptr<IndexBudget> budget);
  SortIndex(const SortIndex&) = delete;
  SortIndex& operator=(const SortIndex&) = delete;
  ~SortIndex();

  // The order of the answer. Equal items are in key order.
  bool Before(const Item& a, const Item& b) const;

  // Whether `item` is among the first `max_items` so far, and before all that did not fit.
  bool Wants(const Item& item, uint64_t max_items) const;
  // Requires Wants. False: other requests leave too little memory for a useful index.
  bool Add(Item&& item, uint64_t max_items);
  // True when the items are sorted. Nothing may be added after the first step.
  bool SortStep();
  // Removes all items and returns the last in the order. There must be one.
  Item Clear();

  const std::deque<Item>& items() const { return items_; }
  uint64_t field_bytes() const { return field_bytes_; }
  // Whether items after these did not fit into memory.
  bool overflowed() const { return overflowed_; }

 private:
  auto Less() const {
    return [this](const Item& a, const Item& b) { return Before(a, b); };
  }
  void DropLast();

  env::Executor& executor_;
  const SortTarget target_;
  const SortOrder direction_;
  const size_t max_bytes_;
  BudgetShare memory_;
  // A heap with the last item on top, followed by `sorted_` items in their final places. It is a
  // deque, so that growing does not move it.
  std::deque<Item> items_;
  size_t sorted_ = 0;
  uint64_t field_bytes_ = 0;
  bool overflowed_ = false;
};

// The index holds one *part* of the answer, which is usually all of it. The values of its keys are
// looked up one by one. After a part is written, the range is scanned again for the next one.
// RangeAnswer::Order explains the functions.
class IndexOrder {
 public:
  IndexOrder(RangeReader& reader, env::Executor& executor, RangeLimits limits,
             std::shared_ptr<IndexBudget> budget);

  mvcc::RangeSpec Spec() const;
  Result<bool> MeasureStep() { return FillStep(); }
  const RangeTotals& totals() const { return totals_; }
  bool whole() const { return kept_.has_value(); }
  void AppendWhole(std::string* to) const;
  Result<bool> WriteStep(size_t room, std::string* to);

 private:
  // What happens to the current part.
  enum class Phase : uint8_t { kScanning, kSorting, kWriting, kLookingUp };
  // How far totals_ is known.
  enum class Sizing : uint8_t {
    kFirstScan,  // it counts all keys, as if there were no limit
    kByParts,    // the limit cuts the answer, so it adds up the parts within the limit
    kKnown,
  };

  // Scans for the current part and sorts it. True when it can be written.
  Result<bool> FillStep();
  // False as in SortIndex::Add.
  bool Offer(const mvcc::KeyValue& kv);
  void EndScan();
  void StartFirstPart();
  void StartNextPart();
  // True when the item's field is appended.
  Result<bool> LookUpStep(const SortIndex::Item& item, std::string* to);

  RangeReader& reader_;
  const size_t whole_bytes_;
  const uint64_t max_keys_;  // in the answer
  RangeTotals totals_;
  Sizing sizing_ = Sizing::kFirstScan;
  // The fields of all keys that have entered the index, in key order, as long as they fit.
  std::optional<std::string> kept_{std::in_place};

  SortIndex index_;
  Phase phase_ = Phase::kScanning;
  std::optional<SortIndex::Item> after_;  // the last key of the previous part
  uint64_t part_begin_ = 0;               // keys in earlier parts
  uint64_t written_keys_ = 0;
};

}  // namespace cairn::etcd
