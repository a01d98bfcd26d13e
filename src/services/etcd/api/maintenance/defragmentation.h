// Defragmentation: etcdserverpb.Maintenance.Defragment. Our files need none, but the caller wants
// the space back. So this flushes the memory and removes compacted versions. As in etcd, the answer
// comes when that is done, and the size has its new value.
#pragma once

#include <cstdint>
#include <vector>

#include "src/base/status.h"
#include "src/base/types.h"
#include "src/net/http/server.h"
#include "src/store/mvcc/store.h"

namespace cairn::etcd {

class Defragmentation {
 public:
  explicit Defragmentation(mvcc::Store& store) : store_(store) {}

  void Begin(http::UnaryCall call);
  // Call this after each flush of the store, and when its removed_revision() has advanced.
  void OnProgress();
  // Nothing will be done any more.
  void Fail(const Status& why);

 private:
  struct Waiting {
    LogIndex applied;   // must be in the files
    int64_t compacted;  // what it hides must be gone
    http::UnaryCall call;
  };
  bool IsDone(const Waiting& waiting) const;

  mvcc::Store& store_;
  std::vector<Waiting> waiting_;
};

}  // namespace cairn::etcd
