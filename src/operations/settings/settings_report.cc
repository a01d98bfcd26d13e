#include "src/operations/settings/settings_report.h"

#include <absl/strings/str_replace.h>

#include <algorithm>
#include <set>
#include <string>

#include "src/base/text.h"
#include "src/cluster/monitor/words.h"
#include "src/config/setting_rules.h"

namespace cairn::settings {
namespace {

const cairnpb::OwnSetting* FindOwnSetting(const cairnpb::Member& member, std::string_view name) {
  for (const cairnpb::OwnSetting& own : member.machine().own_settings()) {
    if (own.name() == name) return &own;
  }
  return nullptr;
}

// Empty if the members agree with the cluster, or with each other where the cluster has set nothing.
std::string DifferenceIn(const config::SettingRules& rules, const cairnpb::Report& report,
                         const config::FlagSpec& flag) {
  std::string set;
  std::vector<std::string_view> used;
  for (const cairnpb::Member& member : report.members()) {
    if (!member.has_machine() || member.role() == cairnpb::Member::WITNESS) continue;
    const cairnpb::OwnSetting* const own = FindOwnSetting(member, flag.name);
    used.push_back(own != nullptr ? std::string_view(own->value()) : flag.fallback);
    if (own != nullptr && set.empty()) set = own->cluster_value();
  }
  const auto like_first = [&](std::string_view v) { return rules.Same(flag.name, v, used[0]); };
  // By their flags, members may well save into different places.
  if (set.empty() && (rules.GoesWithPlace(flag.name) || std::ranges::all_of(used, like_first)))
    return "";
  std::vector<std::string> others;
  for (const frontend::OwnValue& other :
       OtherValues(rules, report, flag.name, set.empty() ? flag.fallback : std::string_view(set)))
    others.push_back((other.value.empty() ? "empty" : other.value) + " on " + other.member);
  if (others.empty()) return "";
  return "The setting " + std::string(flag.name) + " is " + (set.empty() ? "not set" : set) +
         ", but flags make it " + monitor::Listed(others) + ".";
}

void AddDifferences(const config::SettingRules& rules, const cairnpb::Report& report,
                    monitor::Risks* risks) {
  std::vector<std::string> sentences;
  for (const config::FlagSpec* flag : rules.All()) {
    std::string sentence = DifferenceIn(rules, report, *flag);
    if (!sentence.empty()) sentences.push_back(std::move(sentence));
  }
  if (sentences.empty()) return;
  risks->push_back({"members have different settings",
                    "settings",
                    {cairnpb::Problem::NOTE, "settings_differ", Join(sentences, " "),
                     "Set the right value with `cairn settings set`. Then remove those flags, and "
                     "restart their members one by one.",
                     "docs/operating/settings.md#flags-of-a-member"}});
}

}  // namespace

std::vector<frontend::OwnValue> OtherValues(const config::SettingRules& rules,
                                            const cairnpb::Report& report, std::string_view name,
                                            std::string_view value) {
  std::vector<frontend::OwnValue> others;
  for (const cairnpb::Member& member : report.members()) {
    const cairnpb::OwnSetting* const own = FindOwnSetting(member, name);
    if (own != nullptr && !rules.Same(name, own->value(), value))
      others.push_back({member.name(), own->value()});
  }
  return others;
}

void AddSettingRisks(const config::SettingRules& rules, const cairnpb::Report& report,
                     monitor::Risks* risks) {
  AddDifferences(rules, report, risks);
  std::set<std::string> paused;
  for (const cairnpb::Member& member : report.members()) {
    const cairnpb::Machine& machine = member.machine();
    paused.insert(machine.paused_settings().begin(), machine.paused_settings().end());
    if (machine.unusable_settings().empty()) continue;
    const std::vector<std::string> reasons(machine.unusable_settings().begin(),
                                           machine.unusable_settings().end());
    risks->push_back({"a member cannot use a setting",
                      "settings of " + member.name(),
                      {cairnpb::Problem::NOTE, "setting_unusable",
                       member.name() + " ignores a setting: " + Join(reasons, "; ") + ".",
                       "Upgrade that member, or change the setting.",
                       "docs/operating/settings.md#when-a-member-cannot-follow"}});
  }
  for (const std::string& place : paused) {
    risks->push_back(
        {"backups are paused",
         place,
         {cairnpb::Problem::WARNING, "backups_paused",
          "This cluster was restored or recovered, so it makes no backups into the original's " +
              place + ".",
          "If it is a trial, run `cairn settings rm backup-repository`. If it replaces the "
          "original, set that again:",
          "docs/operating/settings.md#after-a-restore",
          "cairn settings set '" + absl::StrReplaceAll(place, {{"'", R"('\'')"}}) + "'"}});
  }
}

}  // namespace cairn::settings
