// Writer: writes a bbolt file from its first byte to its last, as for a stream.
//
// The first page names the root page and the number of pages, so both must be known before. The
// same elements therefore go through two writers. The first one only plans. It looks at the sizes
// of values, not at their bytes:
//
//     Writer plan;
//     AddAll(plan);                   // BeginBucket and Add
//     Writer writer(plan.Finish());
//     AddAll(writer);                 // take the pages meanwhile
//     writer.Finish();
//
// A page is written once it is full: first the leaves of a branch, then the branch. So only one
// page of each level is in memory.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "src/services/etcd/bolt/format.h"

namespace cairn::bolt {

class Writer {
 public:
  struct Extent {
    PageId root = 0;
    PageId end = 0;  // the number of pages
    uint64_t bytes() const { return end * kPageBytes; }
    friend bool operator==(const Extent&, const Extent&) = default;
  };

  // Only plans.
  Writer() = default;
  explicit Writer(const Extent& planned);

  // Buckets may come in any order, each once.
  void BeginBucket(std::string_view name);
  // Within a bucket, keys must rise. They must not be empty.
  void Add(std::string_view key, std::string_view value) { AddToLeaf(0, key, value); }
  // Ends the file. If this is not what was planned, the file is of no use.
  Extent Finish();

  // The bytes of complete pages that were not taken yet.
  size_t pending_bytes() const { return pages_.size(); }
  std::string TakePages();

 private:
  // A page that is being filled.
  struct Node {
    size_t count = 0;
    size_t bytes = sizeof(PageHeader);  // of the page so far
    std::string first_key;
    std::string elements;  // their positions count from the end of all elements
    std::string data;
  };

  void AddToLeaf(uint32_t flags, std::string_view key, std::string_view value);
  void AddToBranch(size_t level, std::string_view key, PageId page);
  // Closes the node of this level if an element of this size does not fit in.
  void MakeRoom(size_t level, size_t bytes);
  // Counts an element into the node of this level.
  Node& Count(size_t level, std::string_view key, size_t bytes);
  // Writes the node's page, and adds it to the branch above.
  void Close(size_t level);
  PageId Write(size_t level);
  // Returns the root of what was added since the last call.
  PageId EndTree();
  void WriteHead(const Extent& planned);

  const bool keeps_pages_ = false;
  std::vector<Node> path_;  // the leaf, then the branches above it
  std::string bucket_;      // the current one
  std::map<std::string, PageId, std::less<>> roots_;
  PageId end_ = 3;  // the head has two meta pages and the list of free pages
  std::string pages_;
};

}  // namespace cairn::bolt
