#include "src/services/volumes/state/records.h"

#include <cstring>

#include "src/base/wire.h"

namespace cairn::volumes {
namespace {

constexpr char kBlockPrefix = 'b';
// Up to this many blocks, single keys cost less than a walk through the files.
constexpr uint32_t kMostPointReads = 4;

Status Undecodable(std::string_view what) {
  return {StatusCode::kDataLoss, "volume: " + std::string(what) + " cannot be decoded"};
}

// Makes whole blocks of keys that come in order.
class Composer {
 public:
  Composer(uint32_t first, absl::FunctionRef<void(const Block&)> visit)
      : index_(first), visit_(visit) {}

  void Add(const mvcc::KeyValue& kv) {
    const std::optional<BlockKey> key = BlockKey::Parse(kv.key);
    const Result<Block> stored = key ? DecodeBlockValue(*key, kv.value) : Undecodable("a key");
    if (!stored.ok()) {
      status_ = stored.status();
      return;
    }
    FinishBefore(stored->index);
    if (stored->form == Block::Form::kWhole) {
      std::memcpy(bytes_.data(), stored->bytes.data(), kBlockBytes);
    } else {
      if (!checksum_) bytes_.fill(0);
      ApplyPatch(stored->bytes, bytes_);
    }
    checksum_ = stored->checksum;
  }

  void FinishBefore(uint32_t end) {
    const std::string_view bytes(bytes_.data(), bytes_.size());
    for (; index_ < end; ++index_) {
      if (!checksum_) {
        bytes_.fill(0);
        checksum_ = BlockChecksum(index_, bytes);
      }
      visit_({index_, Block::Form::kWhole, *checksum_, bytes});
      checksum_.reset();
    }
  }

  const Status& status() const { return status_; }

 private:
  uint32_t index_;
  const absl::FunctionRef<void(const Block&)> visit_;
  std::optional<uint64_t> checksum_;  // set once the block has had a key
  std::array<char, kBlockBytes> bytes_;
  Status status_;
};

}  // namespace

BlockKey::BlockKey(uint32_t index, Part part)
    : bytes_{kBlockPrefix,
             static_cast<char>(index >> 24),
             static_cast<char>(index >> 16),
             static_cast<char>(index >> 8),
             static_cast<char>(index),
             static_cast<char>(part)} {}

std::optional<BlockKey> BlockKey::Parse(std::string_view key) {
  BlockKey parsed(0, kImage);
  if (key.size() != parsed.bytes_.size() || key.front() != kBlockPrefix) return std::nullopt;
  if (static_cast<uint8_t>(key.back()) > kPatch) return std::nullopt;
  key.copy(parsed.bytes_.data(), key.size());
  return parsed;
}

uint32_t BlockKey::index() const {
  uint32_t index = 0;
  for (const char byte : view().substr(1, 4)) index = index << 8 | static_cast<uint8_t>(byte);
  return index;
}

void EncodeBlockValue(uint64_t checksum, std::string_view bytes, std::string* to) {
  to->clear();
  WireWriter w(to);
  w.U64(checksum);
  w.Bytes(bytes);
}

Result<Block> DecodeBlockValue(const BlockKey& key, std::string_view value) {
  WireReader r(value);
  const uint64_t checksum = r.U64();
  const bool image = key.part() == BlockKey::kImage;
  if (!r.ok() || !(image ? r.rest().size() == kBlockBytes : IsPatch(r.rest())))
    return Undecodable("a block");
  return Block{key.index(), image ? Block::Form::kWhole : Block::Form::kPatch, checksum, r.rest()};
}

std::string EncodeHead(const Snapshot& head) {
  std::string bytes;
  WireWriter w(&bytes);
  w.Varint(head.commit.id);
  w.Varint(head.size);
  w.Varint(head.time_ms);
  return bytes;
}

std::string EncodeUpload(const Upload& upload) {
  std::string bytes;
  WireWriter w(&bytes);
  w.Varint(upload.id);
  w.Varint(upload.size);
  w.Varint(upload.owner.session);
  w.Varint(upload.owner.tag);
  w.Varint(upload.next_part);
  w.Varint(upload.next_block);
  w.Varint(upload.undoing ? 1 : 0);
  w.Varint(static_cast<uint64_t>(upload.previous));
  for (const uint32_t index : upload.blocks) w.Varint(index);
  return bytes;
}

Result<bool> ReadValue(mvcc::Store& store, std::string_view key, int64_t revision,
                       std::string* value) {
  const auto found = store.Range({.keys = {key, {}}, .revision = revision},
                                 [value](const mvcc::KeyValue& kv) { value->assign(kv.value); });
  if (!found.ok()) return found.status();
  return found->count > 0;
}

Result<Snapshot> ReadHead(mvcc::Store& store, int64_t revision) {
  Snapshot head{.commit = {.revision = 1}};
  bool decoded = true;
  const auto found =
      store.Range({.keys = {kHeadKey, {}}, .revision = revision}, [&](const mvcc::KeyValue& kv) {
        WireReader r(kv.value);
        head = {{kv.mod_revision, r.Varint()}, r.Varint(), r.Varint()};
        decoded = r.done() && head.size <= kMaxVolumeBytes;
      });
  if (!found.ok()) return found.status();
  if (!decoded) return Undecodable("the head");
  return head;
}

Result<std::optional<Upload>> ReadUpload(mvcc::Store& store, int64_t revision) {
  std::optional<Upload> upload;
  bool decoded = true;
  const auto found =
      store.Range({.keys = {kUploadKey, {}}, .revision = revision}, [&](const mvcc::KeyValue& kv) {
        WireReader r(kv.value);
        const auto small = [&r] { return static_cast<uint32_t>(r.Varint()); };
        upload = Upload{.id = r.Varint(),
                        .size = r.Varint(),
                        .owner = {r.Varint(), r.Varint()},
                        .next_part = small(),
                        .next_block = small(),
                        .undoing = r.Varint() != 0,
                        .previous = static_cast<int64_t>(r.Varint()),
                        .revision = kv.mod_revision};
        while (!r.rest().empty()) upload->blocks.push_back(small());
        decoded = r.ok();
      });
  if (!found.ok()) return found.status();
  if (!decoded) return Undecodable("an upload");
  return upload;
}

Status ReadBlocks(mvcc::Store& store, int64_t revision, uint32_t first, uint32_t count,
                  absl::FunctionRef<void(const Block&)> visit) {
  Composer composer(first, visit);
  const auto read = [&](std::string_view key, std::string_view end) {
    const auto add = [&composer](const mvcc::KeyValue& kv) { composer.Add(kv); };
    return store.Range({.keys = {key, end}, .revision = revision}, add).status();
  };
  const uint32_t end = first + count;
  Status status;
  if (count > kMostPointReads) {
    status = read(BlockKey(first, BlockKey::kImage).view(), BlockKey(end, BlockKey::kImage).view());
  } else {
    for (uint32_t index = first; index < end && status.ok(); ++index) {
      status = read(BlockKey(index, BlockKey::kImage).view(), {});
      if (status.ok()) status = read(BlockKey(index, BlockKey::kPatch).view(), {});
    }
  }
  if (!status.ok()) return status;
  composer.FinishBefore(end);
  return composer.status();
}

}  // namespace cairn::volumes
