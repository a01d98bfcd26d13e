// Tree: reads one name in one state of its store. Each kind of name has its own, and none of them knows
// whether its Source is running or saved. All calls block.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "src/operations/past/permit.h"
#include "src/operations/past/source.h"

namespace cairn::past {

inline constexpr size_t kPageItems = 256;

class Tree {
 public:
  virtual ~Tree() = default;

  virtual Result<std::optional<Item>> Find() = 0;
  // These two fail with Absent unless Find gives such an item.
  virtual Result<ItemPage> List(const std::string& from) = 0;
  virtual Result<ItemBytes> Read(uint64_t offset) = 0;

  // After Find: the item comes from the backup that stands in for missing versions.
  virtual bool found_in_fallback() const { return false; }
};

// The references outlive the tree.
struct TreeParts {
  const Name& name;
  const Permit& permit;
  const UnixUser& user;
  std::shared_ptr<Source> then;
  std::shared_ptr<Source> today;  // null for root, who passes ACLs and modes
};

inline Status Absent(const Name& name) {
  return {StatusCode::kNotFound, Quoted(name.Text()) + " is no longer there"};
}

std::unique_ptr<Tree> KeyTree(TreeParts parts);
std::unique_ptr<Tree> NodeTree(TreeParts parts);
std::unique_ptr<Tree> VolumeTree(TreeParts parts);

// With the snapshot 0, it has the source's own files.
std::unique_ptr<Tree> FileTree(TreeParts parts, uint64_t snapshot);
Result<std::vector<Origin>> SnapshotsIn(Source& source);

// With `at_ms`, it has the versions of that time, and for the other keys the objects of `fallback`.
// That may be null.
Result<std::unique_ptr<Tree>> ObjectTree(const TreeParts& parts, std::optional<int64_t> at_ms,
                                         const std::shared_ptr<Source>& fallback);
struct BucketHistory {
  std::vector<Origin> moments;  // when the bucket was made, and each version of the name
  bool keeps_versions = false;
};
Result<BucketHistory> HistoryOfBucket(Source& source, const Name& name);

}  // namespace cairn::past
