#include "src/operations/imports/etcd/replay.h"

#include <string>

namespace cairn::etcd::migration {

Status Replay::Add(const mvcc::Change& change) {
  const mvcc::Revision next = change.revision;
  if (next <= last_) return OkStatus();
  const bool follows = next.main == last_.main ? next.sub == last_.sub + 1
                                               : next == mvcc::Revision{last_.main + 1, 0};
  if (!follows) {
    return {StatusCode::kAborted,
            "etcd has left out a change after revision " + std::to_string(last_.main)};
  }
  whole_ = next.main - 1;
  last_ = next;
  return apply_(change);
}

Status Replay::Overtaken() const {
  return {StatusCode::kAborted, "etcd has compacted the changes after revision " +
                                    std::to_string(certain_) + " before they were safely here"};
}

}  // namespace cairn::etcd::migration
