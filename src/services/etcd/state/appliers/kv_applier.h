// KvApplier: Put, DeleteRange, Txn and Compact.
#pragma once

#include <memory>
#include <string>
#include <string_view>

#include "src/cluster/apply/kind_applier.h"
#include "src/services/etcd/state/txn/late_txn.h"
#include "src/store/lease/lessor.h"

namespace cairn::etcd {

class KvApplier final : public apply::CommandApplier {
 public:
  // A put may only use leases that `lessor` knows. A reply that needs more work is left empty,
  // and what it needs goes into `late`. While `past` is not null, it gets the path and the counts
  // of deleted keys.
  KvApplier(const lease::Lessor& lessor, std::unique_ptr<LateTxn>& late, Past* const& past,
            std::unique_ptr<apply::CommandApplier> next)
      : lessor_(lessor), late_(late), past_(past), next_(std::move(next)) {}
  Result<std::string> Apply(apply::Context& context, command::Kind kind,
                            std::string_view body) override;

 private:
  const lease::Lessor& lessor_;
  std::unique_ptr<LateTxn>& late_;
  Past* const& past_;
  std::unique_ptr<apply::CommandApplier> next_;
};

}  // namespace cairn::etcd
