// Blocks, patches and checksums. A volume is a file of blocks, and the members know no more of it.
// docs/reference/formats/records.md#volumes has the bytes.
//
// A block that was never written, or was cut off, is all zeros. Members cut only whole blocks: the
// writer decides what the last one holds beyond the end of the file.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>

namespace cairn::volumes {

inline constexpr size_t kBlockBytes = 4096;
// So the number of a block, and the count of all, fit into 32 bits.
inline constexpr uint64_t kMaxVolumeBytes = uint64_t{UINT32_MAX} * kBlockBytes;

constexpr uint64_t BlocksIn(uint64_t bytes) { return (bytes + kBlockBytes - 1) / kBlockBytes; }

using BlockSpan = std::span<char, kBlockBytes>;

// `bytes` is a whole block. The checksum covers its number, so a misplaced block fails too.
uint64_t BlockChecksum(uint32_t index, std::string_view bytes);

// ---- A patch is a list of ranges of a block with their new bytes, in rising order. It may be empty.

// Whether bytes from outside are a patch. The functions below take only those that are.
bool IsPatch(std::string_view patch);
// Replaces *patch with what turns the block `before` into `after`. Empty: they are equal.
void MakePatch(std::string_view before, std::string_view after, std::string* patch);
void ApplyPatch(std::string_view patch, BlockSpan block);
// Appends the patch that has the effect of `first` and then `second`.
void JoinPatches(std::string_view first, std::string_view second, std::string* to);

// One block in a message. It refers to bytes of others.
struct Block {
  enum class Form : uint8_t {
    kWhole = 0,  // `bytes` is the block
    kPatch = 1,  // `bytes` is a patch for the block that the receiver has
    kDrop = 2,   // the receiver must forget the block; no bytes, no checksum
  };
  uint32_t index = 0;
  Form form = Form::kWhole;
  uint64_t checksum = 0;  // of the whole new block
  std::string_view bytes = {};

  friend bool operator==(const Block&, const Block&) = default;
};

// The shorter way to send a written block. `before` is empty if the old bytes are not known. A block
// that has not changed gives a patch without bytes, which need not be sent. The result refers to
// `after` or to *patch.
Block ChangeOf(uint32_t index, std::string_view before, std::string_view after, std::string* patch);

// Brings `block` up to date with a change that is no kDrop. False: the checksum is wrong, and `block`
// must not be used.
[[nodiscard]] bool ApplyChange(const Block& change, BlockSpan block);

}  // namespace cairn::volumes
