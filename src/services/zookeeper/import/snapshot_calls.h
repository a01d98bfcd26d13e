// SnapshotCalls: turns a snapshot file into the calls that import its nodes, a batch at a time.
#pragma once

#include <cstdint>
#include <iterator>
#include <memory>
#include <utility>
#include <vector>

#include "src/services/zookeeper/backup/snapshot_reader.h"
#include "src/services/zookeeper/client/calls.h"
#include "src/services/zookeeper/tree/path.h"

namespace cairn::zookeeper::importing {

class SnapshotCalls {
 public:
  // `file` must outlive it.
  explicit SnapshotCalls(env::File& file) : source_(std::make_unique<SnapshotReader>(file)) {}
  explicit SnapshotCalls(std::unique_ptr<NodeSource> source) : source_(std::move(source)) {}

  // Reads until the batch has `bytes`, or kBatchNodes calls. An empty batch is the end. Ephemeral
  // nodes are left out. DataLoss: the source is damaged.
  Result<std::vector<Call>> Next(size_t bytes);

  // These are known at the end.
  int64_t zxid() const { return source_->zxid(); }
  int64_t nodes() const { return nodes_; }  // that a tree has after these calls
  // Whether a tree with this many nodes holds no others. An earlier import may have left some.
  Status CheckNodes(int64_t in_tree) const;

 private:
  std::unique_ptr<NodeSource> source_;
  bool ended_ = false;
  int64_t nodes_ = std::ssize(kFirstPaths);
};

}  // namespace cairn::zookeeper::importing
