#include "src/store/mvcc/memory/value_cache.h"

#include <cstring>
#include <new>

#include "src/base/check.h"
#include "src/store/mvcc/memory/window.h"

namespace cairn::mvcc {
namespace {

size_t BytesOf(size_t value_size) {
  constexpr size_t kAlign = alignof(ValueCopy);
  return (sizeof(ValueCopy) + value_size + kAlign - 1) / kAlign * kAlign;
}

ValueCopy* At(char* p) { return std::launder(reinterpret_cast<ValueCopy*>(p)); }

}  // namespace

void ValueCache::Add(KeyState* state, std::string_view value) {
  DCHECK(!state->has_copy);
  if ((blocks_.empty() && full()) || value.size() > kMaxValueBytes) return;
  const size_t bytes = BytesOf(value.size());
  if (blocks_.empty() || blocks_.back().used + bytes > kBlockBytes) NextBlock();
  Block& block = blocks_.back();
  char* at = block.data.get() + block.used;
  block.used += bytes;
  auto* copy = new (at) ValueCopy{.state = state, .size = static_cast<uint32_t>(value.size())};
  if (!value.empty()) std::memcpy(at + sizeof(ValueCopy), value.data(), value.size());
  state->copy = copy;
  state->has_copy = true;
  state->copy_used = false;
}

std::string_view ValueCache::Read(KeyState* state) {
  DCHECK(state->has_copy);
  state->copy_used = true;
  return state->copy->value();
}

void ValueCache::Drop(KeyState* state) {
  if (!state->has_copy) return;
  state->copy->state = nullptr;
  state->copy = nullptr;
  state->has_copy = false;
}

bool ValueCache::Shrink() {
  if (blocks_.empty()) return false;
  Sweep(blocks_.front(), 0);
  blocks_.pop_front();
  bytes_.Subtract(kBlockBytes);
  return true;
}

void ValueCache::NextBlock() {
  // Another loop may have filled the cache since Add has looked.
  if (blocks_.empty() || !full()) {
    blocks_.push_back({.data = std::make_unique_for_overwrite<char[]>(kBlockBytes)});
    bytes_.Add(kBlockBytes);
    return;
  }
  blocks_.splice(blocks_.end(), blocks_, blocks_.begin());
  // Half of the block becomes free, so that enough new values fit in it to be worth the sweep.
  Sweep(blocks_.back(), kBlockBytes / 2);
}

void ValueCache::Sweep(Block& block, size_t most_bytes) {
  char* const begin = block.data.get();
  char* to = begin;
  for (size_t at = 0; at < block.used;) {
    ValueCopy* copy = At(begin + at);
    const size_t bytes = BytesOf(copy->size);
    at += bytes;
    KeyState* state = copy->state;
    if (state == nullptr) continue;
    const bool stays = state->copy_used && static_cast<size_t>(to - begin) + bytes <= most_bytes;
    if (!stays) {
      Drop(state);
      continue;
    }
    state->copy_used = false;
    std::memmove(to, copy, bytes);
    state->copy = At(to);
    to += bytes;
  }
  block.used = static_cast<size_t>(to - begin);
}

}  // namespace cairn::mvcc
