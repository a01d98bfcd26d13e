// MapApplier: applies the changes of the map of stores, in the first group. The reply is the
// store's record.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "src/cluster/apply/kind_applier.h"
#include "src/cluster/membership/cluster.h"
#include "src/cluster/placement/map_records.h"

namespace cairn::apply {

class MapApplier final : public CommandApplier {
 public:
  MapApplier(const membership::Cluster& cluster, std::function<void()> changed,
             std::unique_ptr<CommandApplier> next)
      : cluster_(cluster), changed_(std::move(changed)), next_(std::move(next)) {}

  Result<std::string> Apply(Context& context, command::Kind kind, std::string_view body) override {
    if (kind != command::Kind::kStoreMap) return next_->Apply(context, kind, body);
    const auto command = placement::DecodeMapCommand(body);
    if (!command) return command::Malformed();
    const auto record =
        placement::MapRecords(context.store()).Apply(*command, cluster_, context.txn());
    if (!record.ok()) return record.status();
    changed_();
    return context.reply_wanted ? placement::EncodeRecord(*record) : std::string();
  }

 private:
  const membership::Cluster& cluster_;
  const std::function<void()> changed_;
  const std::unique_ptr<CommandApplier> next_;
};

}  // namespace cairn::apply
