// LeaseApplier: applies entries about leases: grants, revocations, and the leader's decisions by
// its clock (src/lease/entries.h).
#pragma once

#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "src/etcd/state/applier.h"
#include "src/lease/lessor.h"

namespace cairn::etcd {

class LeaseApplier final : public CommandApplier {
 public:
  LeaseApplier(lease::Lessor& lessor, std::unique_ptr<CommandApplier> next)
      : lessor_(lessor), next_(std::move(next)) {}
  Result<std::string> Apply(ApplyContext& context, command::Kind kind,
                            std::string_view body) override;

 private:
  Result<std::string> Grant(ApplyContext& context, std::string_view body);
  Result<std::string> Revoke(ApplyContext& context, std::string_view body);
  Result<std::string> Expire(ApplyContext& context, std::string_view body);
  Result<std::string> Checkpoint(ApplyContext& context, std::string_view body);

  lease::Lessor& lessor_;
  std::unique_ptr<CommandApplier> next_;
};

}  // namespace cairn::etcd
