// Sorter: a stable sort of as many records as fit into its memory, by partition and key.
//
// A record that equals the last one with its key only raises that one's count. So a word count sorts
// each word about once. The rest is a radix sort of an index that holds 7 bytes of each key.
#pragma once

#include <absl/functional/function_ref.h>

#include <cstddef>
#include <cstdint>
#include <span>
#include <string_view>
#include <vector>

#include "src/services/jobs/core/buffer.h"
#include "src/services/jobs/core/context.h"

namespace cairn::jobs {

class Sorter {
 public:
  Sorter(size_t memory_bytes, uint32_t partitions);

  // Records come in batches, so that the cache misses of their lookups overlap.
  static constexpr size_t kBatch = 32;
  // Takes records from the front of `batch` while there is room, and returns their number. An empty
  // Sorter takes one of any size below 4 GiB. The views are padded. `partition` gets the place in
  // the batch, and is called only for records that are stored.
  size_t Add(std::span<const KeyValue> batch, absl::FunctionRef<uint32_t(size_t)> partition);

  bool empty() const { return records_ == 0; }
  // Gives all records to `out` in order, and is then empty. It stops early if the task fails.
  void Drain(const TaskContext& context, RecordSink& out);

 private:
  // In memory, each record is this header, the key and the value.
  struct Header {
    uint32_t key_bytes;
    uint32_t value_bytes;
    uint32_t count;
    uint32_t partition;
  };
  struct [[gnu::packed]] Entry {
    uint64_t prefix;  // 7 bytes of the key from some depth on, then how many are left, at most 8
    uint32_t offset;  // of the record
  };
  // Entries whose keys agree before `depth`.
  struct Group {
    Entry* begin;
    uint32_t size;
    uint32_t depth;
  };
  static constexpr uint32_t kNone = UINT32_MAX;

  void TakeAllMemory();
  uint32_t* SlotOf(std::string_view key);
  bool MaybeFold(uint32_t offset, const KeyValue& record);
  bool MaybeStore(const KeyValue& record, uint32_t partition);
  SortRecord RecordAt(uint32_t offset);
  Entry* BuildIndex();
  void Sort(Group all, Entry* spare);
  void SortFew(Group group);
  void Distribute(Group group, uint64_t differing_bits, Entry* spare);
  // For entries with equal prefixes: queues them with their next bytes, if they have any.
  void Descend(Group group);

  std::vector<uint32_t> last_;  // by the key's hash: the last record stored; empty after Drain
  int slot_shift_;
  size_t capacity_;
  size_t room_;    // a small task never asks for the whole capacity
  Buffer memory_;  // the records, and during Drain the index behind them
  std::vector<uint32_t> partition_sizes_;
  std::vector<Group> unsorted_;
  uint32_t records_ = 0;
  uint64_t folded_ = 0;
  bool folding_ = true;
};

}  // namespace cairn::jobs
