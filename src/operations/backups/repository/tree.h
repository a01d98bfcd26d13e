// A tree holds sorted entries, in nodes of about 12 KiB. The leaves are level 0. An entry of a higher
// level has the last key of a node below, and its Child.
//
// The keys decide where a node ends. So a tree with few changes has mostly the nodes of its
// forerunner, at the same keys. Finding them needs no index, and one node a level in memory.
#pragma once

#include <cstddef>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "src/operations/backups/repository/packs.h"

namespace cairn::backup {

struct Entry {
  std::string key, value;
};
void Fields(auto& io, Is<Entry> auto& v) { io(v.key, v.value); }

Result<std::vector<Entry>> ReadNode(BlobReader& blobs, const Blob& node);

class TreeReader {
 public:
  TreeReader(BlobReader& blobs, Tree tree)
      : blobs_(blobs), tree_(std::move(tree)), path_(tree_.levels) {}

  const Tree& tree() const { return tree_; }
  // The entries from `key` on, to the end of their node. Empty: there are none. They are valid until
  // the next call.
  Result<std::span<const Entry>> Seek(std::string_view key, size_t level = 0);
  // The value of that key in a leaf, or an empty one.
  Result<std::string_view> Get(std::string_view key);

 private:
  BlobReader& blobs_;
  Tree tree_;
  std::vector<std::pair<Blob, std::vector<Entry>>> path_;  // by level
};

class TreeWriter {
 public:
  // It shares nothing with a `base` whose packs are mostly dead, so that a prune can remove them.
  TreeWriter(NewPacks& packs, BlobReader& blobs, const Tree& base);

  // Keys rise. After an error the writer is of no use.
  Status Add(std::string_view key, std::string_view value) { return Add(0, key, value); }
  // After this, a copy of the writer can go on by itself.
  Status Flush();
  // The tree is durable.
  Result<Tree> Finish();
  uint64_t written() const { return tree_.written; }

 private:
  struct OpenNode {
    std::string bytes, last_key;
    size_t entries = 0;
  };

  Status Add(size_t level, std::string_view key, std::string_view value);
  Status EndNode(size_t level);
  Result<Child> InBase(size_t level, std::string_view last_key);

  const std::set<PackId>& damaged_;
  TreeReader base_;
  PackWriter leaves_, branches_;  // apart, because the next backup reads only the branches
  std::vector<OpenNode> open_;    // by level
  Tree tree_;                     // its root is the last node that has ended
};

}  // namespace cairn::backup
