#include "src/store/mvcc/record_journal.h"

#include <algorithm>
#include <cstring>
#include <utility>

namespace cairn::mvcc {
namespace {

// A record, which is only ever in memory, consists of:
// - a varint: the key's size times four, plus the kind
// - a varint: the value's size, unless the record is an erasure
// - the key and the value
constexpr size_t kMaxVarint = 10;
constexpr int kKindBits = 2;
constexpr size_t kFirstChunkBytes = 4 << 10;

char* PutVarint(uint64_t v, char* to) {
  for (; v >= 0x80; v >>= 7) *to++ = static_cast<char>(v | 0x80);
  *to++ = static_cast<char>(v);
  return to;
}

uint64_t GetVarint(const char** from) {
  uint64_t v = 0;
  for (int shift = 0;; shift += 7) {
    const auto b = static_cast<uint8_t>(*(*from)++);
    v |= static_cast<uint64_t>(b & 0x7f) << shift;
    if (b < 0x80) return v;
  }
}

char* PutBytes(std::string_view v, char* to) {
  if (!v.empty()) std::memcpy(to, v.data(), v.size());
  return to + v.size();
}

}  // namespace

BlockPool::Block BlockPool::Take() {
  const auto kept = free_.Lock();
  if (kept->empty()) return Block(new char[kBlockBytes]);
  Block block = std::move(kept->back());
  kept->pop_back();
  return block;
}

void BlockPool::Give(Block block) {
  const auto kept = free_.Lock();
  if (kept->size() < keep_blocks_) kept->push_back(std::move(block));
}

RecordJournal::~RecordJournal() {
  for (Chunk& chunk : chunks_) {
    if (chunk.bytes == BlockPool::kBlockBytes) pool_->Give(std::move(chunk.block));
  }
}

char* RecordJournal::Room(size_t bytes) {
  if (chunks_.empty() || chunks_.back().bytes - chunks_.back().used < bytes) {
    // Chunks grow, so that a store with a few records does not take a whole block.
    const size_t next = chunks_.empty() ? kFirstChunkBytes : 2 * chunks_.back().bytes;
    const size_t size = std::max(bytes, std::min(next, BlockPool::kBlockBytes));
    if (size != BlockPool::kBlockBytes) {
      chunks_.push_back({BlockPool::Block(new char[size]), size});
    } else {
      chunks_.push_back({pool_->Take(), BlockPool::kBlockBytes});
    }
  }
  return chunks_.back().block.get() + chunks_.back().used;
}

size_t RecordJournal::Append(Kind kind, std::string_view key, std::string_view value) {
  char* const begin = Room(2 * kMaxVarint + key.size() + value.size());
  char* at = PutVarint(key.size() << kKindBits | static_cast<uint8_t>(kind), begin);
  if (kind != Kind::kErase) at = PutVarint(value.size(), at);
  at = PutBytes(key, at);
  if (kind != Kind::kErase) at = PutBytes(value, at);
  const auto bytes = static_cast<size_t>(at - begin);
  chunks_.back().used += bytes;
  ++size_;
  return bytes;
}

RecordJournal::Record RecordJournal::Read(const char* at, const char** end) {
  const uint64_t head = GetVarint(&at);
  Record record{static_cast<Kind>(head & ((1 << kKindBits) - 1)), {}, {}};
  const size_t value_size = record.kind == Kind::kErase ? 0 : GetVarint(&at);
  record.key = {at, head >> kKindBits};
  record.value = {at + record.key.size(), value_size};
  *end = at + record.key.size() + value_size;
  return record;
}

RecordJournal::Record RecordJournal::At(Position position) const {
  const char* end = nullptr;
  return Read(Address(position), &end);
}

void RecordJournal::Visit(absl::FunctionRef<void(Position, const Record&)> visit) const {
  for (size_t i = 0; i < chunks_.size(); ++i) {
    const char* const begin = chunks_[i].block.get();
    for (const char* at = begin; at != begin + chunks_[i].used;) {
      const Position position = i << kChunkShift | static_cast<Position>(at - begin);
      const Record record = Read(at, &at);
      visit(position, record);
    }
  }
}

}  // namespace cairn::mvcc
