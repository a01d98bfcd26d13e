// TreeDigest: the sum over all nodes that ZooKeeper writes behind each transaction, since 3.6.
#pragma once

#include <cstdint>

#include "src/services/zookeeper/backup/snapshot_reader.h"

namespace cairn::zookeeper {

class TreeDigest {
 public:
  void Add(const SnapshotNode& node);
  bool Is(int64_t digest) const;

 private:
  // ZooKeeper encodes paths by its locale. Without one, Java writes '?' for all that is not ASCII.
  uint64_t with_utf8_ = 0, with_ascii_ = 0;
};

}  // namespace cairn::zookeeper
