#include "src/config/setting_rules.h"

#include <absl/strings/ascii.h>

#include <algorithm>
#include <utility>

#include "src/base/invalid.h"
#include "src/base/text.h"
#include "src/services/frontend/config/spelling.h"
#include "src/services/frontend/config/values.h"

namespace cairn::config {
namespace {

// All settings are in one record, and in each member's reports.
constexpr size_t kMostSettingBytes = 4096;

Status CheckSettingText(const FlagSpec& flag, const std::string& value) {
  const std::string name(flag.name);
  if (value.size() > kMostSettingBytes) return Invalid(name + " has more than 4,096 bytes");
  const auto is_control = [](unsigned char c) { return absl::ascii_iscntrl(c); };
  if (!IsUtf8(value) || std::ranges::any_of(value, is_control))
    return Invalid(name + " is not one line of UTF-8 text");
  // Members may have different working directories.
  if (flag.kind == FlagKind::kPath && !value.starts_with('/') && value.find("://") == value.npos)
    return Invalid(name + "=" + Quoted(value) + " is relative; give the path from /");
  return OkStatus();
}

}  // namespace

SettingRules::SettingRules(FlagValues own, const Check& check) : own_(std::move(own)) {
  for (const FlagSpec* flag : All()) {
    const SettingGroup* const declared = flag->setting;
    auto group = std::ranges::find(groups_, declared, &Group::declared);
    if (group == groups_.end() || declared == &kSingleSetting) {
      group = groups_.insert(
          groups_.end(),
          Group{declared, declared->check != nullptr ? Check(declared->check) : check});
    }
    group->names.push_back(flag->name);
  }
}

const SettingRules::Group* SettingRules::GroupOf(std::string_view name) const {
  for (const Group& group : groups_) {
    if (std::ranges::count(group.names, name) > 0) return &group;
  }
  return nullptr;
}

bool SettingRules::IsOwn(const Group& group) const {
  return std::ranges::any_of(group.names, [&](std::string_view name) { return own_.Given(name); });
}

std::vector<const FlagSpec*> SettingRules::All() const {
  std::vector<const FlagSpec*> all;
  for (const FlagSpec& flag : own_.table->all()) {
    if (flag.setting != nullptr) all.push_back(&flag);
  }
  return all;
}

SettingRules::Values SettingRules::Own() const {
  Values own;
  for (const Group& group : groups_) {
    if (!IsOwn(group)) continue;
    for (const std::string_view name : group.names) own.emplace(name, own_.Get(name));
  }
  return own;
}

bool SettingRules::IsPlace(std::string_view name) const {
  return GoesWithPlace(name) && GroupOf(name)->declared->place == name;
}

bool SettingRules::GoesWithPlace(std::string_view name) const {
  const Group* const group = GroupOf(name);
  return group != nullptr && !group->declared->place.empty();
}

bool SettingRules::Same(std::string_view name, std::string_view a, std::string_view b) const {
  const FlagSpec* const flag = own_.table->Find(name);
  if (flag == nullptr || a == b) return a == b;
  if (flag->kind == FlagKind::kList) return std::ranges::is_permutation(SplitList(a), SplitList(b));
  return ParseDuration(a).has_value() && ParseDuration(a) == ParseDuration(b);
}

Status SettingRules::Unknown(const std::string& name) const {
  if (own_.table->Find(name) != nullptr) {
    return Invalid("the cluster does not keep " + name +
                   "; give it to each member as a flag, and restart them");
  }
  std::vector<std::string_view> names;
  for (const FlagSpec* flag : All()) names.push_back(flag->name);
  return Invalid("there is no setting " + Quoted(name) + DidYouMean(name, names, "") +
                 "; `cairn settings ls` shows all");
}

Result<FlagValues> SettingRules::Read(const Group& group, const Values& settings) const {
  FlagValues values;
  values.table = own_.table;
  for (const std::string_view name : group.names) {
    const auto found = settings.find(std::string(name));
    if (found == settings.end()) continue;
    const FlagSpec& flag = *own_.table->Find(name);
    if (Status s = values.Set(flag, found->first, found->second); !s.ok()) return s;
    if (Status s = CheckSettingText(flag, found->second); !s.ok()) return s;
  }
  if (!values.doubts.empty()) return Invalid(values.doubts.front());
  if (Status s = values.given.empty() ? OkStatus() : group.check(values); !s.ok()) return s;
  return values;
}

Result<SettingRules::Values> SettingRules::Change(Values now, const Values& changes) const {
  // The rest of a place's group needs the place, so it goes too.
  for (const auto& [name, value] : changes) {
    if (!value.empty() || !IsPlace(name)) continue;
    for (const std::string_view other : GroupOf(name)->names) now.erase(std::string(other));
  }
  for (const auto& [name, value] : changes) {
    const bool removed = now.erase(name) > 0 && value.empty();
    if (GroupOf(name) == nullptr && !removed) return Unknown(name);
    if (!value.empty()) now[name] = value;
  }
  // Only the groups that change, so that a newer release's value in another one blocks nothing.
  for (const auto& change : changes) {
    const Group* const group = GroupOf(change.first);
    if (group == nullptr) continue;
    const Result<FlagValues> read = Read(*group, now);
    if (!read.ok() && change.second.empty())
      return Invalid(read.status().message() + "; remove or change both in one command");
    if (!read.ok()) return read.status();
    for (const auto& [name, setting] : read->given) now[name] = setting.value;
  }
  // A list of nothing but commas.
  std::erase_if(now, [](const auto& setting) { return setting.second.empty(); });
  return now;
}

SettingRules::Resolved SettingRules::Resolve(const Values& settings, bool with_places) const {
  Resolved resolved{own_, {}, {}, {}};
  resolved.taken.table = own_.table;
  for (const Group& group : groups_) {
    if (IsOwn(group)) continue;
    if (!group.declared->place.empty() && !with_places) {
      const auto place = settings.find(std::string(group.declared->place));
      if (place != settings.end()) resolved.paused.push_back(place->first + "=" + place->second);
      continue;
    }
    const Result<FlagValues> read = Read(group, settings);
    if (read.ok()) {
      resolved.taken.given.insert(read->given.begin(), read->given.end());
    } else {
      resolved.unusable.push_back(read.status().message());
    }
  }
  resolved.flags.given.insert(resolved.taken.given.begin(), resolved.taken.given.end());
  for (const auto& [name, value] : settings) {
    if (GroupOf(name) == nullptr) resolved.unusable.push_back("its release has no setting " + name);
  }
  return resolved;
}

}  // namespace cairn::config
