// DeleteLimit: limits how many keys one request may delete and how many its conditions may read.
// Each member keeps the whole deletion in memory until the entry is applied, about 250 bytes a key.
// Later entries also wait until the conditions are decided. An oversized request must therefore be
// refused before it is in the log, because no member could skip it there.
//
// The member that receives the request counts the keys in its ranges, in slices. It also evaluates
// the conditions to see how many keys they read. A store with few keys needs no count. The limit is
// approximate: keys put between the count and the entry are deleted too. Keys deleted with their
// lease do not count.
#pragma once

#include <absl/functional/any_invocable.h>

#include <cstdint>
#include <memory>
#include <string_view>

#include "src/env/env.h"
#include "src/net/http/server.h"
#include "src/services/etcd/api/kv/range_job.h"
#include "src/services/etcd/api/limits.h"
#include "src/services/etcd/api/read_failures.h"
#include "src/services/etcd/state/requests.h"
#include "src/services/frontend/sliced_work.h"
#include "src/store/command/command.h"
#include "src/store/mvcc/store.h"

namespace cairn::etcd {

class DeleteLimit {
 public:
  // What must be counted before a request may be proposed.
  struct Work {
    bool deleted = false;
    bool compared = false;
    bool empty() const { return !deleted && !compared; }
  };
  // Gets the request's bytes, or the reason why it must not be proposed.
  using Counted = absl::AnyInvocable<void(const Result<std::string_view>& request)>;

  DeleteLimit(mvcc::Store& store, const ReadFailures& failures, const Limits& limits,
              std::shared_ptr<frontend::SliceQueue> slices)
      : store_(store),
        failures_(failures),
        max_deleted_(limits.max_deleted_keys),
        max_compared_(limits.max_compared_keys),
        slices_(std::move(slices)) {}
  DeleteLimit(const DeleteLimit&) = delete;
  DeleteLimit& operator=(const DeleteLimit&) = delete;

  // Empty if the request may be proposed immediately. In a transaction, the ranges of all branches
  // count.
  Work ToCount(const DeleteRangeRequest& request);
  Work ToCount(const TxnRequest& request);
  // Counts the keys of `request`, a command of `kind`, and then runs `done` in a later turn.
  // Destroying the result stops that; `done` must not do it.
  std::unique_ptr<http::AnswerMaker> Count(Work work, command::Kind kind,
                                           std::unique_ptr<HeldRequest> request, Counted done);

 private:
  int64_t Keys();  // in the store, recently
  bool MayDeleteTooMany();

  mvcc::Store& store_;
  const ReadFailures& failures_;
  const int64_t max_deleted_, max_compared_;
  const std::shared_ptr<frontend::SliceQueue> slices_;
  int64_t keys_ = 0;  // in the store at polled_at_
  env::Time polled_at_ = env::Time::Never();
};

}  // namespace cairn::etcd
