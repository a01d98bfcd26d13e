// KeyBlock: the keys of a range as a worker has read them from the files, for a KeyWalk on the loop.
#pragma once

#include <algorithm>
#include <cstddef>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "src/store/mvcc/codec.h"
#include "src/store/mvcc/key_walk.h"

namespace cairn::mvcc {

// It has the entries of the keys in [from, to). An empty `to` means no end.
struct KeyBlock {
  struct Entry {
    size_t begin, key_bytes, value_bytes;  // in `bytes`
    LatestMeta latest;
  };

  void Add(std::string_view key, const LatestMeta& latest, std::string_view value = {}) {
    entries.push_back({bytes.size(), key.size(), value.size(), latest});
    bytes.append(key).append(value);
  }
  std::string_view KeyOf(const Entry& entry) const {
    return {&bytes[entry.begin], entry.key_bytes};
  }
  bool EndsBy(std::string_view key) const { return !to.empty() && to <= key; }

  std::string from, to;
  std::string bytes;
  std::vector<Entry> entries;
};

class BlockKeys final : public FileKeys {
 public:
  BlockKeys(std::shared_ptr<const KeyBlock> block, std::string_view from)
      : block_(std::move(block)) {
    SkipTo(from);
  }

  void SkipTo(std::string_view target) override {
    at_ = std::partition_point(at_, block_->entries.end(), [&](const KeyBlock::Entry& entry) {
      return block_->KeyOf(entry) < target;
    });
  }
  bool Valid() const override { return at_ != block_->entries.end(); }
  void Next() override { ++at_; }
  std::string_view key() const override { return Valid() ? block_->KeyOf(*at_) : block_->to; }
  Revision mod() const override { return at_->latest.mod; }
  const VersionMeta& meta() const override { return at_->latest.meta; }
  std::string_view value() const override {
    return {&block_->bytes[at_->begin + at_->key_bytes], at_->value_bytes};
  }
  Status status() const override { return OkStatus(); }
  // Also at the end of what is read ahead, because the caller's range may be longer.
  bool paused() const override { return !Valid() && !block_->to.empty(); }

 private:
  const std::shared_ptr<const KeyBlock> block_;
  std::vector<KeyBlock::Entry>::const_iterator at_ = block_->entries.begin();
};

}  // namespace cairn::mvcc
