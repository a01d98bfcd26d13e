// The bytes of objects and files in a repository. A *window* is 2,048 blocks of an extent. A *part* is
// a pack with some of them, and the tree Manifest::windows lists the parts of each window.
//
// A block never changes, and no two extents of any clusters have the same id. So a backup reads only
// the blocks that its forerunner lacks.
#pragma once

#include <bitset>
#include <cstdint>
#include <map>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "src/objects/extent_fields.h"
#include "src/operations/backups/repository/tree.h"

namespace cairn::backup {

inline constexpr uint32_t kWindowBlocks = 2048;
// Block numbers in a window count from its beginning.
using BlockSet = std::bitset<kWindowBlocks>;
BlockSet SetOf(std::span<const objects::BlockRange> ranges);

struct Part {
  std::vector<objects::BlockRange> blocks;
  Blob index;  // the Blobs of its *frames*, each of which has the next 64 blocks
};
void Fields(auto& io, Is<Part> auto& v) { io(v.blocks, v.index); }

// Of the window with this block.
std::string WindowKey(objects::ExtentId extent, uint32_t block);
// A window's value in the tree.
std::string EncodeParts(const std::vector<Part>& parts);
Result<std::vector<Part>> DecodeParts(std::string_view value);
Result<std::vector<Blob>> ReadFrames(BlobReader& blobs, const Part& part);

class PartWriter {
 public:
  explicit PartWriter(NewPacks& packs) : pack_(packs) {}

  // Blocks rise.
  void Add(uint32_t block, std::string_view data);
  // It is durable. Without blocks, nothing is written.
  Result<Part> Finish();

 private:
  void EndFrame();

  PackWriter pack_;
  Part part_;
  std::string frame_;
  std::vector<Blob> frames_;
};

// Finds blocks in the windows of some backups.
class BlockReader {
 public:
  BlockReader(const Repository& repository, std::span<const Tree> trees);
  BlockReader(const BlockReader&) = delete;
  BlockReader& operator=(const BlockReader&) = delete;

  // The data of that block, and perhaps of those that follow it, `most` in all. It is valid until the
  // next call. Empty: no backup has the block. DataLoss: only damaged ones may.
  Result<std::string_view> Read(objects::ExtentId extent, uint32_t block, uint32_t most = 1);

 private:
  Result<std::string_view> ReadIn(TreeReader& tree, const std::string& window, uint32_t block,
                                  uint32_t most);
  Result<std::string_view> ReadFrom(const Part& part, uint32_t place, uint32_t most);
  Result<std::string_view> Cached(const Blob& blob);

  BlobReader blobs_;
  std::vector<TreeReader> trees_;
  size_t lucky_ = 0;  // the tree that had the last block
  std::map<Blob, Result<std::string>> cache_;
};

}  // namespace cairn::backup
