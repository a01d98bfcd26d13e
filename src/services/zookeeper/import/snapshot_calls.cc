#include "src/services/zookeeper/import/snapshot_calls.h"

#include <algorithm>

#include "src/base/quoted.h"
#include "src/services/zookeeper/import/side.h"

namespace cairn::zookeeper::importing {

Result<std::vector<Call>> SnapshotCalls::Next(size_t bytes) {
  std::vector<Call> batch;
  for (size_t taken = 0; !ended_ && taken < bytes && batch.size() < kBatchNodes;) {
    const Result<const SnapshotNode*> read = source_->Next();
    if (!read.ok()) return read.status();
    const SnapshotNode* const node = *read;
    ended_ = node == nullptr;
    if (ended_ || node->ephemeral() || node->path == kConfigPath) continue;
    if (node->acl.empty()) {
      return Status(StatusCode::kDataLoss,
                    "the ACL of the node " + Quoted(node->path) +
                        " is missing; the file is damaged, or needs ZooKeeper's logs beside it");
    }
    // As if all children had been deleted again.
    Stat stat = node->stat;
    stat.cversion = static_cast<int32_t>(2 * static_cast<uint32_t>(stat.cversion));
    if (std::ranges::count(kFirstPaths, node->path) == 0) ++nodes_;
    batch.push_back(call::ImportNode(node->path, node->data, node->acl, stat));
    taken += batch.back().body.size();
  }
  return batch;
}

Status SnapshotCalls::CheckNodes(int64_t in_tree) const {
  if (in_tree == nodes_) return OkStatus();
  return {StatusCode::kFailedPrecondition,
          "the target also has nodes from another import; empty it with `cairn store rm "
          "zookeeper`, and run this again"};
}

}  // namespace cairn::zookeeper::importing
