// Buffer: growing bytes with slack behind them, and the operations that use that slack.
//
// The hot loops read whole words and mask off what lies beyond the end, which saves a branch for
// each length. A view is *padded* if that is allowed: it lies in a Buffer.
#pragma once

#include <algorithm>
#include <array>
#include <bit>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <memory>
#include <string_view>

#ifdef __SSE2__
#include <emmintrin.h>
#endif

namespace cairn::jobs {

class Buffer {
 public:
  static constexpr size_t kSlack = 64;

  // Memory that is never written costs nothing.
  explicit Buffer(size_t capacity = 0) : data_(new char[capacity + kSlack]), capacity_(capacity) {}

  char* data() { return data_.get(); }
  size_t size() const { return size_; }
  bool empty() const { return size_ == 0; }
  std::string_view view() const { return {data_.get(), size_}; }

  // Space for `bytes` behind the end. Commit adds what was written there.
  char* Room(size_t bytes) {
    if (size_ + bytes > capacity_) [[unlikely]]
      Grow(size_ + bytes);
    return data() + size_;
  }
  void Commit(size_t bytes) { size_ += bytes; }
  void Append(std::string_view bytes) {
    std::copy(bytes.begin(), bytes.end(), Room(bytes.size()));
    size_ += bytes.size();
  }
  void Append(char byte) {
    *Room(1) = byte;
    ++size_;
  }
  // As WireReader reads it.
  void AppendVarint(uint64_t value) {
    for (; value >= 0x80; value >>= 7) Append(static_cast<char>(value | 0x80));
    Append(static_cast<char>(value));
  }
  void Assign(std::string_view bytes) {
    Clear();
    Append(bytes);
  }
  void DropFront(size_t bytes) {
    size_ -= bytes;
    if (bytes > 0) std::memmove(data(), data() + bytes, size_);
  }
  void Clear() { size_ = 0; }

 private:
  [[gnu::noinline]] void Grow(size_t needed) {
    Buffer larger(std::max(needed, capacity_ + capacity_ / 2));
    std::memcpy(larger.data(), data(), size_);
    larger.size_ = size_;
    *this = std::move(larger);
  }

  std::unique_ptr<char[]> data_;
  size_t capacity_;
  size_t size_ = 0;
};

template <class T>
T LoadAs(const char* from) {
  T value;
  std::memcpy(&value, from, sizeof value);
  return value;
}

template <class T>
void StoreAs(char* to, const T& value) {
  std::memcpy(to, &value, sizeof value);
}

// The first 16 bytes of a text, filled up with zeros, as two words of the machine.
struct Head {
  uint64_t first;
  uint64_t second;

  friend bool operator==(const Head&, const Head&) = default;
};

inline Head HeadOf(std::string_view padded) {
  static constexpr std::array<uint64_t, 4> kOnesThenZeros = {UINT64_MAX, UINT64_MAX, 0, 0};
  const char* mask = reinterpret_cast<const char*>(kOnesThenZeros.data()) + sizeof(Head) -
                     std::min(padded.size(), sizeof(Head));
  return {LoadAs<uint64_t>(padded.data()) & LoadAs<uint64_t>(mask),
          LoadAs<uint64_t>(padded.data() + 8) & LoadAs<uint64_t>(mask + 8)};
}

// Both are padded.
[[gnu::always_inline]] inline bool SameBytes(std::string_view a, std::string_view b) {
  return a.size() == b.size() && HeadOf(a) == HeadOf(b) && (a.size() <= sizeof(Head) || a == b);
}

// Bit i is set if padded[i] is `a` or `b`, for the first 64 bytes.
inline uint64_t MatchEither(std::string_view padded, char a, char b) {
  uint64_t mask = 0;
#ifdef __SSE2__
#pragma GCC unroll 4
  for (int i = 0; i < 64; i += 16) {
    const auto bytes = LoadAs<__m128i>(padded.data() + i);
    const __m128i found = _mm_or_si128(_mm_cmpeq_epi8(bytes, _mm_set1_epi8(a)),
                                       _mm_cmpeq_epi8(bytes, _mm_set1_epi8(b)));
    mask |= static_cast<uint64_t>(_mm_movemask_epi8(found)) << i;
  }
#else
  constexpr uint64_t kOnes = 0x0101010101010101, kLow = 0x7f * kOnes;
  const auto differs = [](uint64_t word, char byte) {  // in the top bit of each byte
    word ^= static_cast<uint8_t>(byte) * kOnes;
    return ((word & kLow) + kLow) | word;
  };
  for (int i = 0; i < 64; i += 8) {
    const auto word = LoadAs<uint64_t>(padded.data() + i);
    const uint64_t found = ~(differs(word, a) & differs(word, b)) & ~kLow;
    mask |= ((found * 0x0002040810204081) >> 56) << i;  // gathers the top bits
  }
#endif
  return padded.size() < 64 ? mask & ((uint64_t{1} << padded.size()) - 1) : mask;
}

}  // namespace cairn::jobs
