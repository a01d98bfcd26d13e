// The keys of a volume, and how to read them (docs/reference/formats/records.md#volumes).
//
// The errors here are those of the store, and DataLoss for a value that cannot be decoded. The
// revision 0 is the newest.
#pragma once

#include <absl/functional/function_ref.h>

#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "src/base/fields.h"
#include "src/base/status.h"
#include "src/services/volumes/format/messages.h"
#include "src/store/mvcc/store.h"

namespace cairn::volumes {

inline constexpr std::string_view kHeadKey = "head";
inline constexpr std::string_view kUploadKey = "upload";
inline constexpr std::string_view kAfterBlockKeys = "c";
// A user's rights must cover this range.
inline constexpr mvcc::KeyRange kAllKeys{{"\0", 1}, {"\0", 1}};

class BlockKey {
 public:
  enum Part : uint8_t { kImage = 0, kPatch = 1 };

  BlockKey(uint32_t index, Part part);
  // Nothing for other keys.
  static std::optional<BlockKey> Parse(std::string_view key);

  std::string_view view() const { return {bytes_.data(), bytes_.size()}; }
  uint32_t index() const;
  Part part() const { return static_cast<Part>(bytes_.back()); }

 private:
  std::array<char, 6> bytes_;
};

// Replaces *to with the value of an image or a patch.
void EncodeBlockValue(uint64_t checksum, std::string_view bytes, std::string* to);
// An image is whole. The result refers to `value`.
Result<Block> DecodeBlockValue(const BlockKey& key, std::string_view value);

// Orders what one session does about the lock: see Request.
struct Ticket {
  uint64_t session = 0;
  uint64_t tag = 0;
};

// An unfinished large commit. Its base is the head.
struct Upload {
  uint64_t id = 0;
  uint64_t size = 0;
  Ticket owner = {};  // of the newest part
  uint32_t next_part = 1;
  uint32_t next_block = 0;  // those below may have been written
  bool undoing = false;
  int64_t previous = 0;               // the revision that describes the part before; 0: none
  std::vector<uint32_t> blocks = {};  // of the newest part
  int64_t revision = 0;               // of this record; not stored
};
void Fields(auto& io, Is<Upload> auto& v) {
  io(v.id, v.size, v.owner.session, v.owner.tag, v.next_part, v.next_block, v.undoing, v.previous,
     codec::Rest(v.blocks));
}

// The head. Its revision is that of its record.
void Fields(auto& io, Is<Snapshot> auto& v) {
  io(v.commit.id, v.size, v.time_ms);
  io.Check(v.size <= kMaxVolumeBytes);
}

// Whether the key exists. If so, *value is replaced.
Result<bool> ReadValue(mvcc::Store& store, std::string_view key, int64_t revision,
                       std::string* value);
// The newest commit up to that revision.
Result<Snapshot> ReadHead(mvcc::Store& store, int64_t revision);
Result<std::optional<Upload>> ReadUpload(mvcc::Store& store, int64_t revision);
// Visits all of these blocks in order, each whole and with its stored checksum.
Status ReadBlocks(mvcc::Store& store, int64_t revision, uint32_t first, uint32_t count,
                  absl::FunctionRef<void(const Block&)> visit);
// The same for a volume that is not in a running store.
using ReadKeys = absl::FunctionRef<Status(mvcc::KeyRange keys, mvcc::Visitor visit)>;
Status ReadBlocks(ReadKeys keys, uint32_t first, uint32_t count,
                  absl::FunctionRef<void(const Block&)> visit);

}  // namespace cairn::volumes
