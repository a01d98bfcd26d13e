// GuardApplier: judges the guard of a command (guard.h) and passes on the command within. It stands
// before all other appliers.
//
// What a user needs, as in etcd:
//
//     put           to write the key, and all keys of the lease that it names;
//                   with prev_kv, also to read the key
//     delete range  to write the range; with prev_kv, also to read it
//     transaction   to read what it compares, and all that the operations of both lists need,
//                   whichever is taken
//     lease revoke  to write all keys of the lease
//     lease grant   to be somebody
//     other         the role root
//
// A fence reads its key, so its user must be allowed to read that key.
//
// While authentication is on, a client's command without a guard is refused: it was proposed
// before. What members propose themselves always passes: versions, attributes, ends of leases,
// alarms, compactions.
#pragma once

#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "src/cluster/apply/kind_applier.h"
#include "src/services/etcd/state/guard.h"
#include "src/services/etcd/state/requests.h"
#include "src/store/auth/directory.h"
#include "src/store/lease/lessor.h"

namespace cairn::etcd {

class GuardApplier final : public apply::CommandApplier {
 public:
  GuardApplier(const auth::Directory& directory, const lease::Lessor& lessor,
               std::unique_ptr<apply::CommandApplier> next)
      : directory_(directory), lessor_(lessor), next_(std::move(next)) {}
  // Inline and not called through the base, so a command without a guard costs a branch.
  Result<std::string> Apply(apply::Context& context, command::Kind kind,
                            std::string_view body) override {
    if (kind == command::Kind::kGuarded) [[unlikely]]
      return ApplyGuarded(context, body);
    if (directory_.enabled()) [[unlikely]] {
      if (Status s = CheckUnguarded(kind); !s.ok()) return s;
    }
    return next_->Apply(context, kind, body);
  }
  // Whether the command's user may do it now, and read its fence.
  Status Judge(const GuardedCommand& command);

 private:
  Result<std::string> ApplyGuarded(apply::Context& context, std::string_view body);
  Status CheckUnguarded(command::Kind kind) const;
  // Whether caller_ may do this.
  Status CheckCaller(const GuardedCommand& command) const;
  static Status CheckFence(apply::Context& context, const Guard& guard);

  const auth::Directory& directory_;
  const lease::Lessor& lessor_;
  std::unique_ptr<apply::CommandApplier> next_;
  auth::Caller caller_;  // a member only to avoid allocations
};

// What each request needs of its user. Also for those who ask outside of an entry. Ok while
// authentication is off.
Status MayPut(const auth::Directory& directory, const lease::Lessor& lessor,
              const auth::Caller& caller, const PutRequest& request);
Status MayDelete(const auth::Directory& directory, const auth::Caller& caller,
                 const DeleteRangeRequest& request);
Status MayTxn(const auth::Directory& directory, const lease::Lessor& lessor,
              const auth::Caller& caller, const TxnRequest& request);
// Whether the caller may write, or read, all keys of the lease. There may be no such lease.
Status MayWriteKeysOf(int64_t id, const auth::Directory& directory, const lease::Lessor& lessor,
                      const auth::Caller& caller);
Status MayReadKeysOf(int64_t id, const auth::Directory& directory, const lease::Lessor& lessor,
                     const auth::Caller& caller);

}  // namespace cairn::etcd
