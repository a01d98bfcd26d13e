// SettingsApplier: keeps the cluster's settings in the first group (docs/operating/settings.md).
//
// A command has the whole next record. It takes effect only on the record that its proposer has
// checked it with, so two changes that are each right cannot add up to a wrong one. The applier
// knows no setting, so members of different releases apply it alike.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "src/base/fields.h"
#include "src/cluster/apply/kind_applier.h"
#include "src/cluster/membership/cluster.h"
#include "src/cluster/version/versions.h"

namespace cairn::apply {

inline constexpr version::Version kClusterSettings = version::kSixth;
inline constexpr std::string_view kSettingsKey = "settings";

struct SettingsRecord {
  uint64_t number = 0;  // of changes so far
  // The identity of the cluster that has named the repository for backups. A restored copy has
  // another one.
  uint64_t owner = 0;
  std::map<std::string, std::string> values;  // by flag; none is empty
};
void Fields(auto& io, Is<SettingsRecord> auto& v) {
  io(v.number, codec::Fixed(v.owner), v.values);
  io.SkipRest();
}

inline SettingsRecord ReadSettings(const mvcc::Store& store) {
  return codec::Parse<SettingsRecord>(store.System(kSettingsKey).value_or(""))
      .value_or(SettingsRecord());
}

class SettingsApplier final : public CommandApplier {
 public:
  SettingsApplier(const version::Versions& versions, membership::Cluster& cluster,
                  std::unique_ptr<CommandApplier> next)
      : versions_(versions), cluster_(cluster), next_(std::move(next)) {}

  Result<std::string> Apply(Context& context, command::Kind kind, std::string_view body) override {
    if (kind != command::Kind::kSettings || versions_.agreed() < kClusterSettings)
      return next_->Apply(context, kind, body);
    const std::optional<SettingsRecord> record = codec::Parse<SettingsRecord>(body);
    if (!record) return command::Malformed();
    if (record->number != ReadSettings(context.store()).number + 1)
      return Status(StatusCode::kAborted, "the settings have changed meanwhile");
    context.txn().SetSystem(kSettingsKey, body);
    cluster_.Changed();
    return std::string();
  }

 private:
  const version::Versions& versions_;
  membership::Cluster& cluster_;
  const std::unique_ptr<CommandApplier> next_;
};

}  // namespace cairn::apply
