// For tests: reads a bbolt file and checks it by bbolt's own rules.
#pragma once

#include <gtest/gtest.h>

#include <algorithm>
#include <cstring>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <utility>

#include "src/services/etcd/bolt/format.h"

namespace cairn::bolt {

using Pairs = std::map<std::string, std::string>;
using Buckets = std::map<std::string, Pairs>;

template <class T>
T At(std::string_view bytes, size_t at) {
  T value{};
  if (at + sizeof value > bytes.size()) {
    ADD_FAILURE() << "outside the file: " << at;
    return value;
  }
  std::memcpy(&value, bytes.data() + at, sizeof value);
  return value;
}

// Each page is used once, keys rise, and a branch knows the first key of each page below it.
// bbolt's rebalancing needs more: all leaves at one depth, two children in each branch, and no
// empty leaf but a root.
class CheckedFile {
 public:
  explicit CheckedFile(std::string_view file) : file_(std::move(file)) {}

  Buckets Read() {
    const auto meta = At<Meta>(file_, sizeof(PageHeader));
    for (const PageId id : {0, 1}) {
      EXPECT_EQ(At<PageHeader>(file_, id * kPageBytes).flags, kMetaPage);
      const auto copy = At<Meta>(file_, id * kPageBytes + sizeof(PageHeader));
      EXPECT_EQ(copy.magic, kMagic);
      EXPECT_EQ(copy.version, kVersion);
      EXPECT_EQ(copy.page_size, kPageBytes);
      EXPECT_EQ(copy.checksum, MetaChecksum(copy));
      EXPECT_EQ(copy.transaction, id);
      EXPECT_EQ(copy.root.root, meta.root.root);
      used_.insert(id);
    }
    EXPECT_EQ(meta.end * kPageBytes, file_.size());
    const auto free = At<PageHeader>(file_, meta.freelist * kPageBytes);
    EXPECT_EQ(free.flags, kFreelistPage);
    EXPECT_EQ(free.count, 0);
    used_.insert(meta.freelist);

    Buckets buckets;
    for (const auto& [name, bucket] : ReadTree(meta.root.root, kBucketElement)) {
      buckets[name] = ReadTree(At<Bucket>(bucket, 0).root, 0);
    }
    EXPECT_EQ(used_.size(), meta.end) << "pages that nobody uses";
    return buckets;
  }
  int depth() const { return depth_; }

 private:
  Pairs ReadTree(PageId root, uint32_t flags) {
    Pairs pairs;
    last_key_.clear();
    leaf_depth_ = 0;
    ReadPage(root, flags, 1, &pairs);
    return pairs;
  }

  // Returns the first key.
  std::string ReadPage(PageId id, uint32_t flags, int depth, Pairs* pairs) {
    depth_ = std::max(depth_, depth);
    const size_t page = id * kPageBytes;
    const auto header = At<PageHeader>(file_, page);
    EXPECT_EQ(header.id, id);
    for (PageId each = id; each <= id + header.overflow; ++each) {
      EXPECT_TRUE(used_.insert(each).second) << "page " << each << " is used twice";
    }
    if (header.flags == kBranchPage) {
      EXPECT_GE(header.count, 2) << "branch " << id;
    } else {
      EXPECT_TRUE(header.count > 0 || depth == 1) << "leaf " << id << " is empty";
      if (leaf_depth_ == 0) leaf_depth_ = depth;
      EXPECT_EQ(depth, leaf_depth_) << "leaf " << id;
    }
    const size_t page_end = page + (header.overflow + 1) * kPageBytes;
    std::string first;
    for (size_t i = 0; i < header.count; ++i) {
      const size_t at = page + sizeof header + i * sizeof(LeafElement);
      std::string key;
      if (header.flags == kBranchPage) {
        const auto element = At<BranchElement>(file_, at);
        key = file_.substr(std::min(at + element.position, file_.size()), element.key_size);
        EXPECT_LE(at + element.position + element.key_size, page_end);
        EXPECT_EQ(ReadPage(element.page, flags, depth + 1, pairs), key);
      } else {
        EXPECT_EQ(header.flags, kLeafPage);
        const auto element = At<LeafElement>(file_, at);
        EXPECT_EQ(element.flags, flags);
        key = file_.substr(std::min(at + element.position, file_.size()), element.key_size);
        EXPECT_GT(key, last_key_);
        last_key_ = key;
        const size_t value = at + element.position + element.key_size;
        EXPECT_LE(value + element.value_size, page_end);
        (*pairs)[key] = file_.substr(std::min(value, file_.size()), element.value_size);
      }
      if (i == 0) first = key;
    }
    return first;
  }

  const std::string_view file_;
  std::set<PageId> used_;
  std::string last_key_;
  int depth_ = 0, leaf_depth_ = 0;
};

}  // namespace cairn::bolt
