// Replay: puts etcd's changes in their order, each one once, and notices if one is missing. They
// come from watches, which may break at any point, and last from a database.
//
// Aborted means that changes are lost, so only a new snapshot helps.
#pragma once

#include <cstdint>
#include <functional>
#include <utility>

#include "src/base/status.h"
#include "src/store/mvcc/store.h"

namespace cairn::etcd::migration {

class Replay {
 public:
  using Apply = std::function<Status(const mvcc::Change&)>;

  // A snapshot has brought everything up to `revision`.
  Replay(int64_t revision, Apply apply)
      : apply_(std::move(apply)),
        last_{revision, INT64_MAX},
        whole_(revision),
        certain_(revision) {}

  // Skips a change that it has had.
  Status Add(const mvcc::Change& change);
  mvcc::Revision last() const { return last_; }

  // No change of the last revision is outstanding.
  void EndRevision() { whole_ = last_.main; }
  // A new watch begins after this revision.
  int64_t whole() const { return whole_; }

  // A compaction silently takes the deletions of its own revision from a watch that is behind. So
  // changes are only certain if etcd had not compacted them when they arrived.
  int64_t certain() const { return certain_; }
  // etcd still had the revision certain() at some time after `whole` had arrived.
  void Confirm(int64_t whole) { certain_ = whole; }
  // The error for a compaction above certain().
  Status Overtaken() const;

 private:
  const Apply apply_;
  mvcc::Revision last_;
  int64_t whole_;
  int64_t certain_;
};

}  // namespace cairn::etcd::migration
