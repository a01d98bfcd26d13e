// A volume is one file: the database at its last commit.
#include <algorithm>
#include <utility>

#include "src/operations/past/tree.h"
#include "src/services/volumes/format/block.h"
#include "src/services/volumes/state/records.h"

namespace cairn::past {
namespace {

class SavedVolume final : public Tree {
 public:
  explicit SavedVolume(TreeParts parts) : parts_(std::move(parts)) {}

  Result<std::optional<Item>> Find() override {
    const Result<volumes::Snapshot> head = Head();
    if (!head.ok()) return head.status();
    return std::optional(Item{.has_bytes = true,
                              .size = head->size,
                              .changed_ns = static_cast<int64_t>(head->time_ms) * 1'000'000,
                              .stamp = head->commit.id | 1});
  }

  Result<ItemPage> List(const std::string&) override { return Absent(parts_.name); }

  Result<ItemBytes> Read(uint64_t offset) override {
    using volumes::kBlockBytes;
    const Result<volumes::Snapshot> head = Head();
    if (!head.ok()) return head.status();
    ItemBytes read{head->commit.id | 1};
    if (offset >= head->size) return read;
    // A large commit that was unfinished has already overwritten blocks.
    parts_.then->Pin(head->commit.revision);
    const uint64_t first = offset / kBlockBytes, begin = first * kBlockBytes;
    const uint64_t end = std::min(head->size, begin + kPageBytes);
    bool sound = true;
    const auto append = [&](const volumes::Block& block) {
      sound = sound && block.checksum == volumes::BlockChecksum(block.index, block.bytes);
      read.bytes += block.bytes;
    };
    const auto range = [this](mvcc::KeyRange keys, mvcc::Visitor visit) {
      return Visit(keys, visit);
    };
    const auto count = static_cast<uint32_t>(volumes::BlocksIn(end - begin));
    if (Status s = volumes::ReadBlocks(range, static_cast<uint32_t>(first), count, append); !s.ok())
      return s;
    if (!sound) return Status(StatusCode::kDataLoss, "a block of the volume is damaged");
    read.bytes = read.bytes.substr(offset - begin, end - offset);
    return read;
  }

 private:
  Result<volumes::Snapshot> Head() const {
    const Result<std::optional<Record>> record = parts_.then->Get(std::string(volumes::kHeadKey));
    if (!record.ok()) return record.status();
    volumes::Snapshot head;
    if (!*record) return head;
    if (!codec::Decode((*record)->value, head))
      return Status(StatusCode::kDataLoss, "the head of the volume is damaged");
    head.commit.revision = (*record)->revision;
    return head;
  }

  Status Visit(mvcc::KeyRange keys, mvcc::Visitor visit) const {
    for (std::optional<std::string> next(keys.key); next;) {
      Result<RecordPage> page = parts_.then->Page(*next, std::string(keys.range_end), kPageItems);
      if (!page.ok()) return page.status();
      for (const Record& record : page->records) visit({.key = record.key, .value = record.value});
      next = std::move(page->rest);
    }
    return OkStatus();
  }

  const TreeParts parts_;
};

}  // namespace

std::unique_ptr<Tree> VolumeTree(TreeParts parts) {
  return std::make_unique<SavedVolume>(std::move(parts));
}

}  // namespace cairn::past
