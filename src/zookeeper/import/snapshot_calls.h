// SnapshotCalls: turns a snapshot file into the calls that import its nodes, a batch at a time.
#pragma once

#include <cstdint>
#include <iterator>
#include <vector>

#include "src/zookeeper/backup/snapshot_reader.h"
#include "src/zookeeper/client/calls.h"
#include "src/zookeeper/tree/path.h"

namespace cairn::zookeeper::importing {

class SnapshotCalls {
 public:
  // `file` must outlive it.
  explicit SnapshotCalls(env::File& file) : reader_(file) {}

  // Reads until the batch has `bytes`, or kBatchNodes calls. An empty batch is the end. Errors are
  // those of SnapshotReader.
  Result<std::vector<Call>> Next(size_t bytes);

  // These are known at the end.
  int64_t zxid() const { return reader_.zxid(); }
  int64_t nodes() const { return nodes_; }  // that a tree has after these calls
  // Whether a tree with this many nodes holds no others. An earlier import may have left some.
  Status CheckNodes(int64_t in_tree) const;

 private:
  SnapshotReader reader_;
  bool ended_ = false;
  int64_t nodes_ = std::ssize(kFirstPaths);
};

}  // namespace cairn::zookeeper::importing
