#include "src/services/jobs/core/sorter.h"

#include <sys/mman.h>

#include <algorithm>
#include <array>
#include <bit>
#include <cstring>
#include <span>
#include <utility>

#include "src/base/checksum.h"
#include "src/base/prefetch.h"

namespace cairn::jobs {
namespace {

constexpr size_t kMaxSortBytes = size_t{2} << 30;  // offsets have 32 bits
constexpr size_t kFirstSortBytes = 256 << 10;
constexpr size_t kMaxFoldSlots = size_t{1} << 18;
// After each so many stored records, folding stops if it has saved less than a sixteenth.
constexpr uint32_t kFoldTrialRecords = 1 << 14;
constexpr uint32_t kFewEntries = 32;
constexpr uint32_t kPrefixBytes = 7;
constexpr uint32_t kPrefetchDistance = 12;

uint64_t PrefixOf(std::string_view key, uint32_t depth) {
  key.remove_prefix(depth);
  const uint64_t bytes = __builtin_bswap64(HeadOf(key).first);
  return (bytes & ~uint64_t{0xff}) | std::min<size_t>(key.size(), kPrefixBytes + 1);
}

// Small pages cost a fault each, and a miss of the TLB for most records that the sort looks at. The
// start keeps them, so that a small task stays small.
void AskForHugePages(char* memory, size_t bytes) {
  constexpr size_t kHugePageBytes = 2 << 20;
  const size_t start = kHugePageBytes - reinterpret_cast<uintptr_t>(memory) % kHugePageBytes;
  if (bytes > start)
    ::madvise(memory + start, (bytes - start) / kHugePageBytes * kHugePageBytes, MADV_HUGEPAGE);
}

}  // namespace

Sorter::Sorter(size_t memory_bytes, uint32_t partitions)
    : slot_shift_(65 - static_cast<int>(std::bit_width(
                           std::clamp<size_t>(memory_bytes / 64, 2, kMaxFoldSlots)))),
      capacity_(std::min(memory_bytes, kMaxSortBytes)),
      room_(std::min(capacity_, kFirstSortBytes)),
      memory_(room_),
      partition_sizes_(partitions) {}

[[gnu::noinline]] void Sorter::TakeAllMemory() {
  if (std::exchange(room_, capacity_) == capacity_) return;
  Buffer all(capacity_);
  AskForHugePages(all.data(), capacity_);
  all.Append(memory_.view());
  memory_ = std::move(all);
}

inline SortRecord Sorter::RecordAt(uint32_t offset) {
  const auto header = LoadAs<Header>(memory_.data() + offset);
  const char* key = memory_.data() + offset + sizeof header;
  return {{key, header.key_bytes}, {key + header.key_bytes, header.value_bytes}, header.count};
}

inline uint32_t* Sorter::SlotOf(std::string_view key) {
  if (key.size() > sizeof(Head)) return &last_[Checksum(key) >> slot_shift_];
  const Head head = HeadOf(key);
  const uint64_t hash = head.first * 0x9e3779b97f4a7c15u + head.second * 0xbf58476d1ce4e5b9u;
  return &last_[hash >> slot_shift_];
}

inline bool Sorter::MaybeFold(uint32_t offset, const KeyValue& record) {
  if (offset == kNone) return false;
  const SortRecord last = RecordAt(offset);
  if (!SameBytes(last.key, record.key) || !SameBytes(last.value, record.value) ||
      last.count == UINT32_MAX) {
    return false;
  }
  StoreAs(memory_.data() + offset + offsetof(Header, count), static_cast<uint32_t>(last.count + 1));
  ++folded_;
  return true;
}

bool Sorter::MaybeStore(const KeyValue& record, uint32_t partition) {
  const size_t bytes = sizeof(Header) + record.key.size() + record.value.size();
  const size_t needed = bytes + 2 * sizeof(Entry) * (size_t{records_} + 1);
  if (memory_.size() + needed > room_) [[unlikely]] {
    TakeAllMemory();
    if (memory_.size() + needed > capacity_ && records_ > 0) return false;
  }
  StoreAs(memory_.Room(needed), Header{static_cast<uint32_t>(record.key.size()),
                                       static_cast<uint32_t>(record.value.size()), 1, partition});
  memory_.Commit(sizeof(Header));
  memory_.Append(record.key);
  memory_.Append(record.value);
  ++partition_sizes_[partition];
  if (++records_ % kFoldTrialRecords == 0 && folded_ < records_ / 16) folding_ = false;
  return true;
}

size_t Sorter::Add(std::span<const KeyValue> batch, absl::FunctionRef<uint32_t(size_t)> partition) {
  CHECK_LE(batch.size(), kBatch);
  size_t taken = 0;
  if (!folding_) {
    while (taken < batch.size() && MaybeStore(batch[taken], partition(taken))) ++taken;
    return taken;
  }
  if (last_.empty()) last_.assign(size_t{1} << (64 - slot_shift_), kNone);
  std::array<uint32_t*, kBatch> slots;
  for (size_t i = 0; i < batch.size(); ++i) {
    slots[i] = SlotOf(batch[i].key);
    PrefetchLine(slots[i]);
  }
  for (size_t i = 0; i < batch.size(); ++i) {
    PrefetchLine(memory_.data() + std::min<size_t>(*slots[i], memory_.size()) + sizeof(Header));
  }
  // Keys that share a slot only displace each other. So a record is never folded into any but the
  // last one with its key, which keeps the sort stable.
  for (; taken < batch.size(); ++taken) {
    if (MaybeFold(*slots[taken], batch[taken])) continue;
    const auto offset = static_cast<uint32_t>(memory_.size());
    if (!MaybeStore(batch[taken], partition(taken))) break;
    *slots[taken] = offset;
  }
  return taken;
}

// By partition, and within each in the order of arrival.
Sorter::Entry* Sorter::BuildIndex() {
  auto* index = reinterpret_cast<Entry*>(memory_.Room(2 * sizeof(Entry) * records_));
  std::vector<Entry*> next;
  next.reserve(partition_sizes_.size());
  Entry* begin = index;
  for (const uint32_t size : partition_sizes_) next.push_back(std::exchange(begin, begin + size));
  for (size_t at = 0; at < memory_.size();) {
    PrefetchLine(memory_.data() + std::min(at + 1024, memory_.size()));
    const auto offset = static_cast<uint32_t>(at);
    const auto header = LoadAs<Header>(memory_.data() + at);
    *next[header.partition]++ = {PrefixOf(RecordAt(offset).key, 0), offset};
    at += sizeof header + header.key_bytes + header.value_bytes;
  }
  return index;
}

void Sorter::Descend(Group group) {
  if ((group.begin->prefix & 0xff) <= kPrefixBytes) return;
  group.depth += kPrefixBytes;
  for (uint32_t i = 0; i < group.size; ++i) {
    if (i + kPrefetchDistance < group.size) {
      PrefetchLine(memory_.data() + group.begin[i + kPrefetchDistance].offset);
    }
    group.begin[i].prefix = PrefixOf(RecordAt(group.begin[i].offset).key, group.depth);
  }
  unsorted_.push_back(group);
}

void Sorter::SortFew(Group group) {
  Entry* const entries = group.begin;
  for (uint32_t i = 1; i < group.size; ++i) {
    const Entry entry = entries[i];
    uint32_t to = i;
    for (; to > 0 && entries[to - 1].prefix > entry.prefix; --to) entries[to] = entries[to - 1];
    entries[to] = entry;
  }
  for (uint32_t begin = 0, end = 1; begin < group.size; begin = end++) {
    while (end < group.size && entries[end].prefix == entries[begin].prefix) ++end;
    if (end - begin > 1) Descend({entries + begin, end - begin, group.depth});
  }
}

// One pass of the radix sort, by the highest 8 bits in which the prefixes differ.
void Sorter::Distribute(Group group, uint64_t differing_bits, Entry* spare) {
  const int shift = std::max(0, 56 - std::countl_zero(differing_bits));
  const auto bucket = [shift](const Entry& entry) { return (entry.prefix >> shift) & 0xff; };
  const std::span<const Entry> entries(group.begin, group.size);
  std::array<uint32_t, 256> next = {};
  for (const Entry& entry : entries) ++next[bucket(entry)];
  uint32_t begin = 0;
  for (uint32_t& size : next) {
    if (size > 1) unsorted_.push_back({group.begin + begin, size, group.depth});
    begin += std::exchange(size, begin);
  }
  for (const Entry& entry : entries) spare[next[bucket(entry)]++] = entry;
  std::memcpy(group.begin, spare, entries.size_bytes());
}

// A list of groups instead of recursion, because keys may agree for megabytes.
void Sorter::Sort(Group all, Entry* spare) {
  unsorted_.push_back(all);
  while (!unsorted_.empty()) {
    const Group group = unsorted_.back();
    unsorted_.pop_back();
    if (group.size <= kFewEntries) {
      SortFew(group);
      continue;
    }
    uint64_t differing_bits = 0;
    for (uint32_t i = 1; i < group.size; ++i) {
      differing_bits |= group.begin[i].prefix ^ group.begin->prefix;
    }
    if (differing_bits == 0) {
      Descend(group);
    } else {
      Distribute(group, differing_bits, spare);
    }
  }
}

void Sorter::Drain(const TaskContext& context, RecordSink& out) {
  Entry* entries = BuildIndex();
  Entry* const spare = entries + records_;
  for (uint32_t& size : partition_sizes_) {
    if (context.ok()) Sort({entries, size, 0}, spare);
    for (uint32_t i = 0; i < size && context.ok(); ++i) {
      if (i + kPrefetchDistance < size) {
        const char* ahead = memory_.data() + entries[i + kPrefetchDistance].offset;
        PrefetchLine(ahead);
        PrefetchLine(ahead + Buffer::kSlack);
      }
      out.Add(RecordAt(entries[i].offset));
    }
    out.EndPartition();
    entries += std::exchange(size, 0);
  }
  memory_.Clear();
  last_.clear();
  records_ = 0;
  folded_ = 0;
  folding_ = true;
}

}  // namespace cairn::jobs
