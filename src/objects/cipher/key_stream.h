// AES-256 in counter mode. It keeps sizes and offsets, so slices can cut encrypted bytes anywhere.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>

namespace cairn::objects {

inline constexpr size_t kCipherKeyBytes = 32;

// Encrypts or decrypts `from`, which lies at `offset` in the key's stream. `to` has the same size,
// and may be the same memory. Never encrypt different bytes at one offset. Any thread may call it.
void ApplyKeyStream(std::string_view key, uint64_t offset, std::string_view from, char* to);

}  // namespace cairn::objects
