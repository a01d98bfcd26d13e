#include "src/store/mvcc/tables/block.h"

#include <algorithm>
#include <bit>
#include <cstring>

#include "src/base/check.h"
#include "src/base/proto.h"
#include "src/base/wire.h"

namespace cairn::mvcc::tables {
namespace {

constexpr int kKindBits = 2;
constexpr size_t kMostEntryHeadBytes = 30;  // three varints

template <class Word>
Word LoadWord(const char* at) {
  Word word;
  std::memcpy(&word, at, sizeof word);
  return word;
}

}  // namespace

size_t SharedPrefix(std::string_view a, std::string_view b) {
  const size_t most = std::min(a.size(), b.size());
  size_t same = 0;
  for (; same + sizeof(uint64_t) <= most; same += sizeof(uint64_t)) {
    const uint64_t differs = LoadWord<uint64_t>(&a[same]) ^ LoadWord<uint64_t>(&b[same]);
    if (differs != 0) return same + static_cast<size_t>(std::countr_zero(differs)) / 8;
  }
  while (same < most && a[same] == b[same]) ++same;
  return same;
}

char* BlockBuilder::Room(size_t bytes) {
  if (bytes_.size() < used_ + bytes) bytes_.resize(2 * used_ + bytes);
  return bytes_.data() + used_;
}

void BlockBuilder::Add(std::string_view key, EntryKind kind, std::string_view value) {
  size_t shared = SharedPrefix(last_key_, key);
  CHECK(!any_ || last_key().substr(shared, 1) < key.substr(shared, 1), "keys must rise");
  any_ = true;
  if (last_key_.size() != key.size()) last_key_.resize(key.size());
  key.substr(shared).copy(last_key_.data() + shared, key.size() - shared);
  if (until_restart_ == 0) {
    restarts_.push_back(static_cast<uint32_t>(used_));
    until_restart_ = restart_interval_;
    shared = 0;
  }
  --until_restart_;
  key.remove_prefix(shared);
  char* at = Room(kMostEntryHeadBytes + key.size() + value.size());
  at = ProtoWriter::PutVarint(at, shared);
  at = ProtoWriter::PutVarint(at, key.size());
  at = ProtoWriter::PutVarint(at, value.size() << kKindBits | static_cast<uint8_t>(kind));
  at += key.copy(at, key.size());
  at += value.copy(at, value.size());
  used_ = static_cast<size_t>(at - bytes_.data());
}

std::string_view BlockBuilder::Finish() {
  restarts_.push_back(static_cast<uint32_t>(restarts_.size()));
  const size_t bytes = restarts_.size() * sizeof(uint32_t);
  std::memcpy(Room(bytes), restarts_.data(), bytes);
  used_ += bytes;
  return {bytes_.data(), used_};
}

void BlockBuilder::Clear() {
  used_ = 0;
  restarts_.clear();
  until_restart_ = 0;
}

void BlockCursor::Reset(std::string_view block) {
  const size_t words = block.size() / sizeof(uint32_t);
  restart_count_ = words == 0 ? 0 : LoadWord<uint32_t>(&block[block.size() - sizeof(uint32_t)]);
  valid_ = false;
  damaged_ = restart_count_ == 0 || restart_count_ >= words;
  if (damaged_) return;
  entries_ = block.substr(0, block.size() - (restart_count_ + size_t{1}) * sizeof(uint32_t));
  restarts_ = entries_.data() + entries_.size();
}

void BlockCursor::MoveToRestart(uint32_t restart) {
  const uint32_t at = LoadWord<uint32_t>(restarts_ + restart * sizeof(uint32_t));
  damaged_ = at >= entries_.size();
  rest_ = damaged_ ? std::string_view() : entries_.substr(at);
  key_bytes_ = 0;
  Next();
}

void BlockCursor::SeekToFirst() {
  if (!damaged_) MoveToRestart(0);
}

void BlockCursor::Seek(std::string_view target) {
  if (damaged_) return;
  // Finds the last restart below the target, or else the first.
  uint32_t low = 0, high = restart_count_;
  while (high - low > 1) {
    const uint32_t middle = low + (high - low) / 2;
    MoveToRestart(middle);
    if (damaged_) return;
    (key() < target ? low : high) = middle;
  }
  for (MoveToRestart(low); valid_ && key() < target;) Next();
}

void BlockCursor::Next() {
  valid_ = false;
  if (rest_.empty()) return;
  WireReader r(rest_);
  const uint64_t shared = r.Varint(), own_bytes = r.Varint(), tag = r.Varint();
  const std::string_view own = r.Bytes(own_bytes);
  value_ = r.Bytes(tag >> kKindBits);
  kind_ = static_cast<EntryKind>(tag & ((1 << kKindBits) - 1));
  damaged_ = !r.ok() || shared > key_bytes_ || kind_ > EntryKind::kAddress;
  if (damaged_) return;
  rest_ = r.rest();
  key_bytes_ = shared + own.size();
  if (key_.size() < key_bytes_) key_.resize(std::max(key_bytes_, key_.capacity()));
  own.copy(key_.data() + shared, own.size());
  valid_ = true;
}

}  // namespace cairn::mvcc::tables
