#include "src/services/volumes/state/records.h"

#include <cstring>

#include "src/base/ordered_key.h"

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

BlockKey::BlockKey(uint32_t index, Part part) {
  WriteOrderedKey(bytes_.data(), kBlockPrefix, index, part);
}

std::optional<BlockKey> BlockKey::Parse(std::string_view key) {
  BlockKey parsed(0, kImage);
  if (key.size() != parsed.bytes_.size() || key.front() != kBlockPrefix) return std::nullopt;
  if (static_cast<uint8_t>(key.back()) > kPatch) return std::nullopt;
  key.copy(parsed.bytes_.data(), key.size());
  return parsed;
}

uint32_t BlockKey::index() const { return NumberInKey<uint32_t>(view(), 1); }

void EncodeBlockValue(uint64_t checksum, std::string_view bytes, std::string* to) {
  to->clear();
  codec::Append(to, codec::Fixed(checksum), codec::Rest(bytes));
}

Result<Block> DecodeBlockValue(const BlockKey& key, std::string_view value) {
  WireReader r(value);
  const uint64_t checksum = r.U64();
  const bool image = key.part() == BlockKey::kImage;
  if (!r.ok() || !(image ? r.rest().size() == kBlockBytes : IsPatch(r.rest())))
    return Undecodable("a block");
  return Block{key.index(), image ? Block::Form::kWhole : Block::Form::kPatch, checksum, r.rest()};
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
        decoded = codec::Decode(kv.value, head);
        head.commit.revision = kv.mod_revision;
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
        decoded = codec::Decode(kv.value, upload.emplace());
        upload->revision = kv.mod_revision;
      });
  if (!found.ok()) return found.status();
  if (!decoded) return Undecodable("an upload");
  return upload;
}

Status ReadBlocks(mvcc::Store& store, int64_t revision, uint32_t first, uint32_t count,
                  absl::FunctionRef<void(const Block&)> visit) {
  const auto keys = [&](mvcc::KeyRange range, mvcc::Visitor add) {
    return store.Range({.keys = range, .revision = revision}, add).status();
  };
  return ReadBlocks(keys, first, count, visit);
}

Status ReadBlocks(ReadKeys keys, uint32_t first, uint32_t count,
                  absl::FunctionRef<void(const Block&)> visit) {
  Composer composer(first, visit);
  const auto read = [&](std::string_view key, std::string_view end) {
    const auto add = [&composer](const mvcc::KeyValue& kv) { composer.Add(kv); };
    return keys({key, end}, add);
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
