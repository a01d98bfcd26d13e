// The two orders of a RangeAnswer that need no sorting. RangeAnswer::Order explains their functions.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "src/services/etcd/state/range/range_memory.h"
#include "src/services/etcd/state/range/range_reader.h"

namespace cairn::etcd {

// The first pass keeps the beginning of the answer. The second one writes that and scans the rest.
class KeyOrder {
 public:
  KeyOrder(RangeReader& reader, size_t whole_bytes) : reader_(reader), whole_bytes_(whole_bytes) {}

  mvcc::RangeSpec Spec() const { return reader_.Spec(); }
  Result<bool> MeasureStep();
  const RangeTotals& totals() const { return totals_; }
  bool whole() const { return totals_.bytes <= whole_bytes_; }
  void AppendWhole(std::string* to) const { to->append(kept_.fields); }
  Result<bool> WriteStep(size_t room, std::string* to);
  // Writes without a first pass. Of the totals, it sets only `range`.
  Result<bool> StreamStep(std::string* to);

 private:
  enum class Source : uint8_t { kKept, kScan };
  struct Kept {
    std::string fields;
    uint64_t keys = 0;
    std::string last_key;
    size_t written_bytes = 0;
  };

  void ScanRest();

  RangeReader& reader_;
  const size_t whole_bytes_;
  RangeTotals totals_;
  Kept kept_;
  Source source_ = Source::kKept;  // of the next fields to write
  uint64_t keys_left_ = 0;         // for the second scan
};

// The store scans only forwards. So the first pass records where blocks of the answer start, and the
// second one reads the blocks from the last to the first. The request must have no limit.
class ReverseKeyOrder {
 public:
  ReverseKeyOrder(RangeReader& reader, size_t whole_bytes, std::shared_ptr<IndexBudget> budget)
      : reader_(reader), whole_bytes_(whole_bytes), memory_(std::move(budget)) {}

  mvcc::RangeSpec Spec() const { return reader_.Spec(); }
  Result<bool> MeasureStep();
  const RangeTotals& totals() const { return totals_; }
  bool whole() const { return totals_.bytes <= whole_bytes_; }
  void AppendWhole(std::string* to);
  Result<bool> WriteStep(size_t room, std::string* to);

 private:
  enum class Phase : uint8_t { kWriting, kReadingBlock };

  void Measure(const mvcc::KeyValue& kv);
  void PushField(const mvcc::KeyValue& kv);
  void PopField(std::string* to);
  void StartLastBlock();
  Result<bool> ReadBlockStep();

  RangeReader& reader_;
  const size_t whole_bytes_;
  RangeTotals totals_;

  std::deque<std::string> blocks_;  // the first key of each block that is not read yet
  BudgetShare memory_;              // of blocks_
  size_t block_bytes_ = 0;          // of the last block, during the first pass
  std::string block_end_;           // end of the last block, during the second pass

  // A stack with the fields of one block or of the whole answer, and where each field begins.
  std::string fields_;
  std::vector<size_t> begins_;

  Phase phase_ = Phase::kWriting;
  uint64_t written_keys_ = 0;
};

}  // namespace cairn::etcd
