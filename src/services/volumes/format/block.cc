#include "src/services/volumes/format/block.h"

#include <algorithm>
#include <cstring>

#include "src/base/checksum.h"
#include "src/base/mutation.h"

namespace cairn::volumes {
namespace {

// The offset and the length of a range, in two bytes each.
constexpr size_t kRangeHead = 4;

struct PatchRange {
  size_t at = kBlockBytes;  // beyond the last range
  std::string_view bytes = {};

  size_t end() const { return at + bytes.size(); }
};

size_t Load16(const char* from) {
  uint16_t value;
  std::memcpy(&value, from, sizeof value);
  return value;
}

void Store16(size_t value, char* to) {
  const auto narrow = static_cast<uint16_t>(value);
  std::memcpy(to, &narrow, sizeof narrow);
}

PatchRange TakeRange(std::string_view* patch) {
  if (patch->empty()) return {};
  const PatchRange range{Load16(patch->data()),
                         patch->substr(kRangeHead, Load16(patch->data() + 2))};
  patch->remove_prefix(kRangeHead + range.bytes.size());
  return range;
}

// Takes ranges in rising order, and makes one of those that touch.
class PatchWriter {
 public:
  explicit PatchWriter(std::string* to) : to_(to) {}

  void Add(size_t at, std::string_view bytes) {
    if (bytes.empty()) return;
    if (at != end_) {
      begin_ = at;
      head_ = to_->size();
      to_->append(kRangeHead, '\0');
      Store16(at, to_->data() + head_);
    }
    to_->append(bytes);
    end_ = at + bytes.size();
    Store16(end_ - begin_, to_->data() + head_ + 2);
  }

 private:
  std::string* const to_;
  size_t head_ = 0, begin_ = 0, end_ = SIZE_MAX;  // of the last range
};

size_t NextDifference(std::string_view a, std::string_view b, size_t at) {
  constexpr size_t kStride = 32;
  while (at + kStride <= kBlockBytes && std::memcmp(&a[at], &b[at], kStride) == 0) at += kStride;
  while (at < kBlockBytes && a[at] == b[at]) ++at;
  return at;
}

}  // namespace

uint64_t BlockChecksum(uint32_t index, std::string_view bytes) { return Checksum(bytes) ^ index; }

bool IsPatch(std::string_view patch) {
  for (size_t least = 0; !patch.empty();) {
    if (patch.size() < kRangeHead) return false;
    const size_t length = Load16(patch.data() + 2);
    const PatchRange range = TakeRange(&patch);
    if (length == 0 || range.bytes.size() != length) return false;
    if (range.at < least || range.end() > kBlockBytes) return false;
    least = range.end();
  }
  return true;
}

void MakePatch(std::string_view before, std::string_view after, std::string* patch) {
  patch->clear();
  PatchWriter writer(patch);
  for (size_t at = NextDifference(before, after, 0); at < kBlockBytes;) {
    // A gap that is no longer than the head of a range is cheaper to send than to leave out.
    size_t end = at + 1;
    for (size_t next = end; next < kBlockBytes && next <= end + kRangeHead; ++next) {
      if (before[next] != after[next]) end = next + 1;
    }
    writer.Add(at, after.substr(at, end - at));
    at = NextDifference(before, after, end);
  }
}

void ApplyPatch(std::string_view patch, BlockSpan block) {
  while (!patch.empty()) {
    const PatchRange range = TakeRange(&patch);
    std::memcpy(block.data() + range.at, range.bytes.data(), range.bytes.size());
  }
}

void JoinPatches(std::string_view first, std::string_view second, std::string* to) {
  PatchWriter writer(to);
  PatchRange under = TakeRange(&first);
  // Goes through the ranges of `first` up to the offset `end`.
  const auto pass = [&](size_t end, bool keep) {
    while (under.at < end) {
      const size_t length = std::min(under.end(), end) - under.at;
      if (keep) writer.Add(under.at, under.bytes.substr(0, length));
      under = length < under.bytes.size() ? PatchRange{end, under.bytes.substr(length)}
                                          : TakeRange(&first);
    }
  };
  while (!second.empty()) {
    const PatchRange over = TakeRange(&second);
    pass(over.at, /*keep=*/true);
    writer.Add(over.at, over.bytes);
    pass(over.end(), /*keep=*/false);
  }
  pass(kBlockBytes, /*keep=*/!MUTATION("volumes-patch-loses-range"));
}

Block ChangeOf(uint32_t index, std::string_view before, std::string_view after,
               std::string* patch) {
  const uint64_t checksum = BlockChecksum(index, after);
  if (!before.empty()) {
    MakePatch(before, after, patch);
    if (patch->size() < kBlockBytes) return {index, Block::Form::kPatch, checksum, *patch};
  }
  return {index, Block::Form::kWhole, checksum, after};
}

bool ApplyChange(const Block& change, BlockSpan block) {
  if (change.form == Block::Form::kWhole) {
    std::memcpy(block.data(), change.bytes.data(), kBlockBytes);
  } else {
    ApplyPatch(change.bytes, block);
  }
  return BlockChecksum(change.index, {block.data(), block.size()}) == change.checksum;
}

}  // namespace cairn::volumes
