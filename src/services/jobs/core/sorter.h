// Sorter: a stable sort of as many records as fit into its memory, by partition and key.
//
// A record that equals the last one with its key only raises that one's count. So a word count sorts
// each word about once. The rest is a radix sort of an index that holds 7 bytes of each key.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>
#include <vector>

#include "src/base/checksum.h"
#include "src/services/jobs/core/buffer.h"
#include "src/services/jobs/core/context.h"

namespace cairn::jobs {

class Sorter {
 public:
  Sorter(size_t memory_bytes, uint32_t partitions);

  // The views are padded. `partition` is called only if the record is stored. Returns false if there
  // is no room. An empty Sorter takes a record of any size below 4 GiB.
  template <class Partition>
  bool Add(std::string_view key, std::string_view value, Partition partition) {
    uint32_t* last = nullptr;
    if (folding_) {
      last = &last_[SlotOf(key)];
      if (*last != kNone && MaybeFold(memory_.data() + *last, key, value)) return true;
    }
    return Store(key, value, partition(), last);
  }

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

  size_t SlotOf(std::string_view key) const {
    if (key.size() > sizeof(Head)) return Checksum(key) >> slot_shift_;
    const Head head = HeadOf(key);
    return (head.first * 0x9e3779b97f4a7c15u + head.second * 0xbf58476d1ce4e5b9u) >> slot_shift_;
  }
  bool MaybeFold(char* record, std::string_view key, std::string_view value) {
    auto header = LoadAs<Header>(record);
    const char* text = record + sizeof header;
    if (!SameBytes({text, header.key_bytes}, key) ||
        !SameBytes({text + header.key_bytes, header.value_bytes}, value) ||
        header.count == UINT32_MAX) {
      return false;
    }
    StoreAs(record + offsetof(Header, count), header.count + 1);
    ++folded_;
    return true;
  }
  bool Store(std::string_view key, std::string_view value, uint32_t partition, uint32_t* last);
  SortRecord RecordAt(uint32_t offset);
  Entry* BuildIndex();
  void Sort(Group all, Entry* spare);
  void SortFew(Group group);
  void Distribute(Group group, uint64_t differing_bits, Entry* spare);
  // For entries with equal prefixes: queues them with their next bytes, if they have any.
  void Descend(Group group);

  std::vector<uint32_t> last_;  // by the key's hash: the last record that was stored
  int slot_shift_;
  size_t capacity_;
  Buffer memory_;  // the records, and during Drain the index behind them
  std::vector<uint32_t> partition_sizes_;
  std::vector<Group> unsorted_;
  uint32_t records_ = 0;
  uint64_t folded_ = 0;
  bool folding_ = true;
};

}  // namespace cairn::jobs
