// The calls for the cluster's settings (docs/operating/settings.md).
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "src/base/fields.h"
#include "src/base/quoted.h"
#include "src/base/text.h"
#include "src/services/frontend/call.h"

namespace cairn::frontend {

struct SettingsChange {
  std::map<std::string, std::string> values;  // by flag; empty: back to the default
  bool only_first = false;                    // do nothing if any setting was ever changed
  bool dry_run = false;
};
void Fields(auto& io, Is<SettingsChange> auto& v) { io(v.values, v.only_first, v.dry_run); }

// A flag of a member that takes the place of a setting.
struct OwnValue {
  std::string member, value;
};
void Fields(auto& io, Is<OwnValue> auto& v) { io(v.member, v.value); }

struct SettingRow {
  enum class State : uint8_t { kDefault, kSet, kPaused, kUnknown };

  std::string name, value, fallback;
  State state = State::kDefault;
  std::vector<OwnValue> others = {};  // those that differ from `value`
};
void Fields(auto& io, Is<SettingRow> auto& v) {
  io(v.name, v.value, v.fallback, v.state, v.others);
}

struct SettingList {
  std::vector<SettingRow> rows;  // by name
  bool outdated = false;         // the member has no leader
};
void Fields(auto& io, Is<SettingList> auto& v) {
  io(v.rows, v.outdated);
  io.SkipRest();
}

struct SettingsChanged {
  std::string refusal;               // not empty: what is wrong with the change; nothing was done
  std::vector<std::string> changed;  // the names of those that were different before
  SettingList now;
};
void Fields(auto& io, Is<SettingsChanged> auto& v) { io(v.refusal, v.changed, v.now); }

inline audit::Details DescribeSettingsChange(const SettingsChange& change,
                                             const SettingsChanged* outcome) {
  std::vector<std::string> pairs;
  for (const auto& [name, value] : change.values) {
    // Such a URL is refused, but it has a password.
    const bool secret = value.find("://") != value.npos && value.find('@') != value.npos;
    pairs.push_back(Quoted(name) + ":" + (value.empty() ? "null" : Quoted(secret ? "?" : value)));
  }
  return {.changes = !change.dry_run,
          .request = "{" + Join(pairs, ",") + "}",
          .error = outcome != nullptr ? outcome->refusal : ""};
}

inline constexpr Call<Empty, SettingList> kListSettingsCall{
    "/cairnpb.Settings/List", Permission::kRoot, OnlyReads, {.needs_leader = false}};
// It may be repeated. FailedPrecondition: the members have not agreed on its format, which a new
// cluster does a moment after its first election.
inline constexpr Call<SettingsChange, SettingsChanged> kChangeSettingsCall{
    "/cairnpb.Settings/Change", Permission::kRoot, DescribeSettingsChange};

// What `cairn init` sets, so that a cluster neither fills with history nor stops on a large disk.
// A merge needs the store's size again, and other stores and the log need room too.
inline SettingsChange LastingSettings(uint64_t disk_bytes) {
  const uint64_t quota_gib = std::clamp<uint64_t>(disk_bytes / 4 >> 30, 2, 32);
  return {.values = {{"auto-compaction-retention", "8h"},
                     {"quota-backend-bytes", std::to_string(quota_gib << 30)}},
          .only_first = true};
}

}  // namespace cairn::frontend
