#include "src/objects/disk/fragment_blocks.h"

#include <cstring>
#include <string>
#include <utility>
#include <vector>

#include "src/base/mutation.h"
#include "src/objects/disk/block_checksum.h"
#include "src/objects/disk/blocks.h"
#include "src/objects/disk/reed_solomon.h"

namespace cairn::objects {
namespace {

constexpr size_t kCodedBytes = kBlockDataBytes + sizeof(uint32_t);
// It is added to the number of a filler. So no reader takes one for bytes that were written.
constexpr uint32_t kFillerNumbers = 1 << 16;

uint32_t ParityChecksum(ExtentId extent, Fragment fragment, uint32_t column, const char* block) {
  return static_cast<uint32_t>(
      ChecksumOfBlock({block, kCodedBytes}, SeedOfBlock(extent, fragment.bits() + column)));
}

// Writes the last four bytes of a computed block. Returns false if it is wrong.
bool CompleteBlock(ExtentId extent, Fragment fragment, uint32_t column, char* block) {
  if (fragment.is_parity()) {
    const uint32_t checksum = ParityChecksum(extent, fragment, column, block);
    std::memcpy(block + kCodedBytes, &checksum, sizeof checksum);
    return true;
  }
  uint32_t decoded = 0;
  std::memcpy(&decoded, block + kBlockDataBytes, sizeof decoded);
  const uint32_t number = fragment.scheme.BlockAt(fragment.index, column);
  for (const uint32_t candidate : {number, number + kFillerNumbers}) {
    StampBlocks(extent, candidate, {block, kBlockBytes});
    if (std::memcmp(&decoded, block + kBlockDataBytes, sizeof decoded) == 0) return true;
  }
  return false;
}

}  // namespace

bool VerifyStoredBlocks(CopyId file, uint32_t first, std::string_view blocks) {
  const Fragment fragment = Fragment::Of(file.generation);
  if (!fragment.scheme.coded()) return VerifyBlocks(file.extent, first, blocks);
  for (uint32_t column = first; blocks.size() >= kBlockBytes; ++column) {
    const std::string_view block = blocks.substr(0, kBlockBytes);
    if (fragment.is_parity()) {
      const uint32_t checksum = ParityChecksum(file.extent, fragment, column, block.data());
      if (std::memcmp(&checksum, &block[kCodedBytes], sizeof checksum) != 0) return false;
    } else {
      const uint32_t number = fragment.scheme.BlockAt(fragment.index, column);
      if (!VerifyBlocks(file.extent, number, block) && !HasFiller(file.extent, number, block))
        return false;
    }
    blocks.remove_prefix(kBlockBytes);
  }
  return blocks.empty();
}

void MakeFillers(ExtentId extent, uint32_t first, std::span<char> blocks) {
  std::memset(blocks.data(), 0, blocks.size());
  StampBlocks(extent, first + kFillerNumbers, blocks);
}

bool HasFiller(ExtentId extent, uint32_t first, std::string_view blocks) {
  for (size_t at = 0; at < blocks.size(); at += kBlockBytes, ++first) {
    if (blocks[at] == 0 &&
        VerifyBlocks(extent, first + kFillerNumbers, blocks.substr(at, kBlockBytes)))
      return true;
  }
  return false;
}

Result<SharedBytes> ComputeFragment(ExtentId extent, Fragment wanted, uint32_t first,
                                    const std::map<uint32_t, SharedBytes>& others) {
  std::vector<uint32_t> indexes;
  std::vector<const char*> inputs;
  for (auto other = others.begin(); indexes.size() < wanted.scheme.data; ++other) {
    indexes.push_back(other->first);
    inputs.push_back(other->second.view().data());
  }
  if (MUTATION("objects-fragments-swapped") && wanted.index == 1) std::swap(inputs[0], inputs[1]);
  const auto count = static_cast<uint32_t>(others.begin()->second.size() / kBlockBytes);
  BlockBuffer buffer = AllocateBlocks(count);
  SumProducts(FactorsFor(wanted.index, indexes), inputs, buffer.memory);
  for (uint32_t i = 0; i < count; ++i) {
    if (CompleteBlock(extent, wanted, first + i, &buffer.memory[size_t{i} * kBlockBytes])) continue;
    return Status(StatusCode::kDataLoss,
                  "the fragments of the extent " + std::to_string(extent.number) + " do not agree");
  }
  return std::move(buffer.bytes);
}

Result<std::vector<SharedBytes>> ComputeParity(ExtentId extent, Fragment parity, uint32_t first,
                                               const std::map<uint32_t, SharedBytes>& data) {
  const Scheme scheme = parity.scheme;
  std::vector<SharedBytes> made;
  for (; parity.index < scheme.width(); ++parity.index)
    made.push_back(*ComputeFragment(extent, parity, first, data));
  // The last k fragments include all parity, and the first depends on each of them.
  std::vector<uint32_t> indexes;
  std::vector<const char*> inputs;
  for (uint32_t index = scheme.parity; index < scheme.width(); ++index) {
    indexes.push_back(index);
    inputs.push_back((index < scheme.data ? data.at(index) : made[index - scheme.data]).data());
  }
  const std::string_view expected = data.at(0).view();
  const BlockBuffer decoded = AllocateBlocks(static_cast<uint32_t>(expected.size() / kBlockBytes));
  SumProducts(FactorsFor(0, indexes), inputs, decoded.memory);
  for (size_t at = 0; at < expected.size(); at += kBlockBytes) {
    if (std::memcmp(&decoded.memory[at], &expected[at], kCodedBytes) == 0) continue;
    return Status(StatusCode::kDataLoss, "this machine has computed wrong parity; test its memory");
  }
  return made;
}

SharedBytes MakeCoverBlock(ExtentId extent, Fragment parity, std::string_view cover) {
  BlockBuffer block = AllocateBlocks(1);
  const auto size = static_cast<uint16_t>(cover.size());
  std::memset(block.memory.data(), 0, kBlockBytes);
  std::memcpy(block.memory.data(), &size, sizeof size);
  FillBlocks(block.memory, sizeof size, cover);
  CompleteBlock(extent, parity, 0, block.memory.data());
  return std::move(block.bytes);
}

std::string_view CoverIn(std::string_view block) {
  uint16_t size = 0;
  std::memcpy(&size, block.data(), sizeof size);
  return block.substr(sizeof size, size);
}

}  // namespace cairn::objects
