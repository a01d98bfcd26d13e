// Window: the versions that were applied between two seals, in revision order, in memory.
// - A Version is written once and never changes. Its header, metadata and value are in the window's
//   arena. A deletion has only the header. Each version points to the next older one of its key, so
//   a key's versions in memory form a chain from newest to oldest.
// - A KeyState holds what is known of one key: the metadata of its newest version. The KeyTable has
//   one for each key with a version in memory, and for as many others as fit. So a put of such a
//   key need not ask the files.
// - Windows are dropped whole, oldest first. Versions above one revision, the store's *files
//   revision*, are in memory, and all others are in the files. So a pointer to a version is valid
//   if and only if that version's revision is above the files revision. Dropping a window changes
//   no chain and no KeyState.
//
// memory.h explains why a read always finds a key's newest version.
//
// Threads: the store's thread. The flush worker may read a sealed window's versions and their keys,
// which do not change. It must not use the key index.
#pragma once

#include <absl/container/btree_set.h>

#include <cstdint>
#include <memory>
#include <optional>
#include <string_view>
#include <vector>

#include "src/store/mvcc/codec.h"
#include "src/store/mvcc/memory/value_cache.h"
#include "src/store/mvcc/record_journal.h"

namespace cairn::mvcc {

struct Version;

struct KeyState {
  union {
    const Version* newest;  // valid if mod_main is above the files revision
    ValueCopy* copy;        // of its value if has_copy, which needs mod_main at or below it
  };
  // Of the newest version, in memory or not. mod_main 0: there never was one.
  int64_t mod_main;
  VersionMeta meta;
  uint32_t mod_sub;
  const uint32_t hash;  // low bits of the key's hash
  const uint32_t key_size;
  bool used;                 // since the table's hand last came by (second chance)
  bool has_copy, copy_used;  // the ValueCache's
  uint8_t run;  // versions of this key in the newest version's window, modulo Version::kSkip

  std::string_view key() const { return {reinterpret_cast<const char*>(this + 1), key_size}; }
  Revision mod() const { return {mod_main, mod_sub}; }
  bool live() const { return meta.live(); }
  // Takes over what the files know.
  void Set(const LatestMeta& latest) {
    mod_main = latest.mod.main;
    mod_sub = static_cast<uint32_t>(latest.mod.sub);
    meta = latest.meta;
  }
};

struct Version {
  static constexpr uint8_t kSkip = 64;

  const KeyState* state;
  const Version* older;  // of the same key; valid if older_main is above the files revision
  int64_t older_main;
  // An older version of the key in the same window, at most kSkip before this one. Its own skip
  // leads kSkip further. So a read of a hot key's past need not walk over all its versions. Null if
  // there is none.
  const Version* skip;
  int64_t main;
  uint32_t sub;
  uint32_t value_size;  // kDeletion: neither metadata nor value follows

  static constexpr uint32_t kDeletion = UINT32_MAX;

  std::string_view key() const { return state->key(); }
  bool live() const { return value_size != kDeletion; }
  VersionMeta meta() const {
    return live() ? *reinterpret_cast<const VersionMeta*>(this + 1) : VersionMeta{};
  }
  std::string_view value() const {
    if (!live()) return {};
    return {reinterpret_cast<const char*>(this + 1) + sizeof(VersionMeta), value_size};
  }
  Revision revision() const { return {main, sub}; }
};
static_assert(sizeof(Version) % alignof(VersionMeta) == 0);

class Window {
 public:
  // Holds versions above `base_revision`. `pool` outlives the window.
  Window(int64_t base_revision, BlockPool* pool)
      : base_revision_(base_revision), pool_(pool), records_(pool) {}
  Window(const Window&) = delete;
  Window& operator=(const Window&) = delete;
  ~Window();

  // Appends a version, and makes it the state's newest. Revisions must rise from call to call. A
  // version that is not live has no value.
  void Append(KeyState* state, Revision revision, const VersionMeta& meta, std::string_view value);

  // Appends a record. For an erasure, the value does not matter.
  void AppendRecord(RecordJournal::Kind kind, std::string_view key, std::string_view value) {
    bytes_ += records_.Append(kind, key, value);
  }

  // In revision order. Watches and the flush read them.
  const std::vector<const Version*>& versions() const { return versions_; }
  // The position of the first version at or above revision `main`. Cheap near the end.
  size_t FirstAtOrAfter(int64_t main) const;
  const RecordJournal& records() const { return records_; }
  int64_t base_revision() const { return base_revision_; }
  size_t bytes() const { return bytes_; }
  // Counts memory elsewhere that is needed only for this window's versions.
  void Charge(size_t bytes) { bytes_ += bytes; }

  // The keys that have a version here, in key order. A put only notes its key, and the next ordered
  // read sorts the keys that were noted since the last one. So a load without ordered reads never
  // pays for the order. With them, each key is sorted once, in batches.
  struct KeyLess {
    using is_transparent = void;
    bool operator()(const KeyState* a, const KeyState* b) const { return a->key() < b->key(); }
    bool operator()(const KeyState* a, std::string_view b) const { return a->key() < b; }
    bool operator()(std::string_view a, const KeyState* b) const { return a < b->key(); }
  };
  using KeyIndex = absl::btree_set<const KeyState*, KeyLess>;
  // Has all keys with a version here at or below `revision`, and perhaps others.
  const KeyIndex& OrderedKeys(int64_t revision) {
    OrderSome(revision, new_keys_.size());
    return keys_;
  }
  // Sorts a part of the noted keys, at most `max_keys`. True if OrderedKeys has nothing left to do.
  bool OrderSome(int64_t revision, size_t max_keys);

 private:
  char* Allocate(size_t size);

  const int64_t base_revision_;
  BlockPool* const pool_;
  std::vector<BlockPool::Block> blocks_;
  std::vector<std::unique_ptr<char[]>> single_;  // one version each
  size_t block_used_ = BlockPool::kBlockBytes;
  size_t bytes_ = 0;
  std::vector<const Version*> versions_;
  RecordJournal records_;
  // The first version of each key here, in revision order. Those from ordered_ on are not in keys_
  // yet.
  std::vector<const Version*> new_keys_;
  size_t ordered_ = 0;
  KeyIndex keys_;
};

// Speeds up sorting by key. It takes the eight bytes where the keys of a set begin to differ. These
// settle nearly every comparison without a look at the keys, which are scattered over the memory.
class KeyDigest {
 public:
  void Include(std::string_view key);
  // Two different digests have the order of their keys. It is the eight bytes after the shared
  // prefix, as a big-endian number.
  uint64_t Digest(std::string_view key) const;

 private:
  std::string_view first_;
  size_t shared_ = 0;
  bool any_ = false;
};

}  // namespace cairn::mvcc
