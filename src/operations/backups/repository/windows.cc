#include "src/operations/backups/repository/windows.h"

#include <algorithm>
#include <utility>

#include "src/base/ordered_key.h"
#include "src/objects/block_ranges.h"

namespace cairn::backup {
namespace {

constexpr size_t kFrameBlocks = 64;
constexpr size_t kMostCachedBlobs = 16;

}  // namespace

BlockSet SetOf(std::span<const objects::BlockRange> ranges) {
  BlockSet set;
  for (const objects::BlockRange range : ranges)
    set |= ~BlockSet() << range.begin & ~(~BlockSet() << range.end);
  return set;
}

std::string WindowKey(objects::ExtentId extent, uint32_t block) {
  return OrderedKey(extent.number, extent.random, block / kWindowBlocks);
}

std::string EncodeParts(const std::vector<Part>& parts) {
  return codec::Encode(codec::Rest(parts));
}

Result<std::vector<Part>> DecodeParts(std::string_view value) {
  std::vector<Part> parts;
  if (codec::Decode(value, codec::Rest(parts))) return parts;
  return Status(StatusCode::kDataLoss, "a list of blocks in the repository cannot be decoded");
}

Result<std::vector<Blob>> ReadFrames(BlobReader& blobs, const Part& part) {
  const Result<std::string> index = blobs.Read(part.index);
  if (!index.ok()) return index.status();
  std::vector<Blob> frames;
  if (!codec::Decode(*index, frames)) return blobs.Damaged(part.index);
  return frames;
}

void PartWriter::Add(uint32_t block, std::string_view data) {
  objects::AppendRange({block, block + 1}, &part_.blocks);
  frame_ += data;
  if (frame_.size() == kFrameBlocks * objects::kBlockDataBytes) EndFrame();
}

void PartWriter::EndFrame() {
  frames_.push_back(pack_.Add(frame_));
  frame_.clear();
}

Result<Part> PartWriter::Finish() {
  if (!frame_.empty()) EndFrame();
  if (!frames_.empty()) part_.index = pack_.Add(codec::Encode(frames_));
  if (Status s = pack_.Flush(); !s.ok()) return s;
  return part_;
}

BlockReader::BlockReader(const Repository& repository, std::span<const Tree> trees)
    : blobs_(repository) {
  for (const Tree& tree : trees) trees_.emplace_back(blobs_, tree);
}

Result<std::string_view> BlockReader::Read(objects::ExtentId extent, uint32_t block,
                                           uint32_t most) {
  const std::string window = WindowKey(extent, block);
  Result<std::string_view> outcome = std::string_view();
  for (size_t tried = 0; tried < trees_.size(); ++tried, lucky_ = (lucky_ + 1) % trees_.size()) {
    const auto data = ReadIn(trees_[lucky_], window, block % kWindowBlocks, most);
    if (data.ok() ? !data->empty() : data.status().code() != StatusCode::kDataLoss) return data;
    if (!data.ok()) outcome = data;
  }
  return outcome;
}

Result<std::string_view> BlockReader::ReadIn(TreeReader& tree, const std::string& window,
                                             uint32_t block, uint32_t most) {
  const Result<std::string_view> value = tree.Get(window);
  if (!value.ok()) return value;
  const Result<std::vector<Part>> parts = DecodeParts(*value);
  if (!parts.ok()) return parts.status();
  for (const Part& part : *parts) {
    uint32_t before = 0;
    for (const objects::BlockRange range : part.blocks) {
      if (block >= range.begin && block < range.end)
        return ReadFrom(part, before + block - range.begin, std::min(most, range.end - block));
      before += range.end - range.begin;
    }
  }
  return std::string_view();
}

Result<std::string_view> BlockReader::ReadFrom(const Part& part, uint32_t place, uint32_t most) {
  const Result<std::string_view> index = Cached(part.index);
  if (!index.ok()) return index;
  std::vector<Blob> frames;
  if (!codec::Decode(*index, frames) || place / kFrameBlocks >= frames.size())
    return blobs_.Damaged(part.index);
  const Result<std::string_view> frame = Cached(frames[place / kFrameBlocks]);
  if (!frame.ok()) return frame;
  const size_t offset = place % kFrameBlocks * objects::kBlockDataBytes;
  if (offset + objects::kBlockDataBytes > frame->size()) return blobs_.Damaged(part.index);
  const size_t left = (frame->size() - offset) / objects::kBlockDataBytes;
  return frame->substr(offset, std::min<size_t>(most, left) * objects::kBlockDataBytes);
}

// Damage is kept too, or each block of a missing pack would cost a request.
Result<std::string_view> BlockReader::Cached(const Blob& blob) {
  auto found = cache_.find(blob);
  if (found == cache_.end()) {
    Result<std::string> read = blobs_.Read(blob);
    if (!read.ok() && read.status().code() != StatusCode::kDataLoss) return read.status();
    if (cache_.size() > kMostCachedBlobs) cache_.clear();
    found = cache_.emplace(blob, std::move(read)).first;
  }
  if (!found->second.ok()) return found->second.status();
  return std::string_view(*found->second);
}

}  // namespace cairn::backup
