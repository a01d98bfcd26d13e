// Copier: makes nodes of the target equal to those of the source, many at a time.
//
// The source may change meanwhile. Then the target may lack the parent of a node that is written,
// or have children below one that is deleted. Such a write is skipped. The caller hears of the
// change that caused it, and copies these nodes again.
#pragma once

#include <absl/functional/function_ref.h>

#include <optional>
#include <set>
#include <string>
#include <vector>

#include "src/services/zookeeper/import/side.h"

namespace cairn::zookeeper::importing {

class Copier {
 public:
  struct Counts {
    uint64_t nodes = 0;       // of the source, without the ephemeral ones
    uint64_t ephemerals = 0;  // left out
    uint64_t corrected = 0;   // written or deleted
    std::string last_corrected;
  };

  Copier(Side& source, Side& target) : source_(source), target_(target) {}

  // Compares both trees node by node, and corrects the target. Calls `progress` after each batch.
  Result<Counts> CopyTree(absl::FunctionRef<void(const Counts&)> progress);
  // Copies or deletes these nodes, without a look at their children or at the target.
  Status CopyNodes(const std::set<std::string>& paths);

 private:
  struct Node {
    std::optional<std::string> data;
    std::string acl;
    Stat stat;
    std::vector<std::string> children;  // sorted
  };
  using Nodes = std::vector<std::optional<Node>>;
  using Paths = std::vector<std::string>;

  // These two stop at about kBatchBytes of data. So they may return only the first nodes.
  static Result<Nodes> ReadAcls(Side& side, std::span<const std::string> paths);
  static Result<Nodes> Read(Side& side, std::span<const std::string> paths, bool with_children);
  static Status ReadChildren(Side& side, std::span<const std::string> paths, Nodes& nodes);
  static bool Equal(const std::string& path, const Node& a, const Node& b);
  Status CompareBatch(bool in_target, Counts& counts);
  Status CopyEach(const Paths& paths);
  Status DeleteSurplus();
  Status Write(const std::vector<Call>& calls);

  Side& source_;
  Side& target_;
  // Nodes that CopyTree has yet to visit. Their parents are done.
  Paths in_target_, only_in_source_;
  std::set<std::string> surplus_;  // to be deleted from the target
};

}  // namespace cairn::zookeeper::importing
