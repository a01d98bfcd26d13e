// Encrypted inline data, in a batch and in a record. It begins with a head, which says where its
// first byte lies in a key stream. So the state machine can cut and join it without a key.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "src/base/wire.h"
#include "src/objects/extent.h"

namespace cairn::mount {

inline constexpr uint32_t kCipherHeadBytes = 20;
// This bit is set in the number of such a record. The offsets of its pieces count the head.
inline constexpr uint64_t kEncryptedSource = uint64_t{1} << 62;

// `place` is as for objects::DataKeys::Apply.
inline std::string CipherHead(const objects::Slice& place) {
  std::string head;
  WireWriter out(&head);
  out.U64(place.extent.number);
  out.U64(place.extent.random);
  out.U32(place.offset);
  return head;
}

// The place of the byte at `offset` of `data`, which begins with a head.
inline objects::Slice CipherPlace(std::string_view data, size_t offset = kCipherHeadBytes) {
  WireReader in(data);
  return {{in.U64(), in.U64()}, static_cast<uint32_t>(in.U32() + offset - kCipherHeadBytes)};
}

}  // namespace cairn::mount
