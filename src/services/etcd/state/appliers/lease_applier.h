// LeaseApplier: applies entries about leases: grants, revocations, and the leader's decisions by
// its clock (src/store/lease/entries.h).
#pragma once

#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "src/cluster/apply/kind_applier.h"
#include "src/store/lease/lessor.h"

namespace cairn::etcd {

class LeaseApplier final : public apply::CommandApplier {
 public:
  LeaseApplier(lease::Lessor& lessor, std::unique_ptr<apply::CommandApplier> next)
      : lessor_(lessor), next_(std::move(next)) {}
  Result<std::string> Apply(apply::Context& context, command::Kind kind,
                            std::string_view body) override;

 private:
  Result<std::string> Grant(apply::Context& context, std::string_view body);
  Result<std::string> Revoke(apply::Context& context, std::string_view body);
  Result<std::string> Expire(apply::Context& context, std::string_view body);

  lease::Lessor& lessor_;
  std::unique_ptr<apply::CommandApplier> next_;
};

}  // namespace cairn::etcd
