#include "src/services/zookeeper/config/zoo_cfg_keys.h"

#include <absl/strings/ascii.h>

#include <algorithm>

#include "src/base/invalid.h"
#include "src/base/text.h"
#include "src/services/frontend/config/values.h"
#include "src/services/zookeeper/config/properties.h"

namespace cairn::config {
namespace {

// People put comments behind values, and quotes around them.
std::string_view BareValue(std::string_view value) {
  value = Trim(value.substr(0, std::min(value.find(" #"), value.find("\t#"))));
  const bool quoted =
      value.size() > 1 && value.find_first_of("\"'") == 0 && value.back() == value[0];
  return quoted ? value.substr(1, value.size() - 2) : value;
}

std::string InLowerCase(std::string_view text) { return absl::AsciiStrToLower(std::string(text)); }

}  // namespace

void ZooKeys::Add(std::string_view text, const std::string& path) {
  for (Property& property : ReadProperties(text)) {
    // People copy the names of system properties.
    for (const std::string_view prefix : {"-D", "zookeeper."}) {
      if (property.key.starts_with(prefix)) property.key.erase(0, prefix.size());
    }
    const std::string name = InLowerCase(property.key), value(BareValue(property.value));
    const std::string shown =
        path + ", line " + std::to_string(property.line) + ": " + property.key;
    keys_[name] = {property.key, {value, shown}};
    if (value.empty()) keys_.erase(name);
  }
}

std::optional<Setting> ZooKeys::Peek(std::string_view key) const {
  const auto found = keys_.find(InLowerCase(key));
  return found == keys_.end() ? std::nullopt : std::optional(found->second.setting);
}

std::optional<Setting> ZooKeys::Take(std::string_view key) {
  std::optional<Setting> setting = Peek(key);
  keys_.erase(InLowerCase(key));
  return setting;
}

std::string ZooKeys::TakeWord(std::string_view key, std::string_view fallback) {
  const std::optional<Setting> setting = Take(key);
  return InLowerCase(setting ? std::string_view(setting->value) : fallback);
}

std::optional<Setting> ZooKeys::TakeIf(std::string_view key, bool value) {
  const std::optional<Setting> setting = Take(key);
  if (!setting) return std::nullopt;
  const std::optional<bool> on = ParseBool(setting->value);
  if (!on) Refuse(*setting, "=" + Quoted(setting->value) + " is not true or false");
  return on == value ? setting : std::nullopt;
}

std::map<std::string, Setting> ZooKeys::TakeAll(std::string_view prefix) {
  const std::string begin = InLowerCase(prefix);
  std::map<std::string, Setting> taken;
  for (auto it = keys_.lower_bound(begin); it != keys_.end() && it->first.starts_with(begin);) {
    taken[it->first.substr(begin.size())] = it->second.setting;
    it = keys_.erase(it);
  }
  return taken;
}

std::vector<std::string> ZooKeys::Rest() const {
  std::vector<std::string> rest;
  rest.reserve(keys_.size());
  for (const auto& [name, key] : keys_) rest.push_back(key.written);
  return rest;
}

void ZooKeys::Set(std::string_view flag, Setting setting) {
  if (values_.Given(flag) || !status_.ok()) return;
  const FlagSpec& spec = *values_.table->Find(flag);
  if (spec.kind == FlagKind::kDuration) {
    const std::optional<int64_t> ms = ParsePadded(setting.value);
    if (!ms) {
      return Refuse(setting, "=" + Quoted(setting.value) + " is not a number of milliseconds");
    }
    if (*ms == -1) return;  // the default
    setting.value = std::to_string(*ms) + "ms";
  }
  if (flag.starts_with("zookeeper-max-connections") && setting.value.starts_with('-')) {
    setting.value = "0";
  }
  status_ = values_.Set(spec, setting.shown, setting.value);
}

void ZooKeys::Warn(const Setting& setting, const std::string& what) {
  values_.warnings.push_back(setting.shown + what);
}

void ZooKeys::Doubt(const Setting& setting, const std::string& what) {
  values_.doubts.push_back(setting.shown + what);
}

void ZooKeys::Refuse(const Setting& setting, const std::string& what) {
  if (status_.ok()) status_ = Invalid(setting.shown + what);
}

}  // namespace cairn::config
