#include "src/operations/settings/settings_command.h"

#include <algorithm>
#include <array>
#include <string>
#include <vector>

#include "src/base/invalid.h"
#include "src/base/json.h"
#include "src/base/text.h"
#include "src/cluster/monitor/words.h"
#include "src/operations/settings/calls.h"
#include "src/services/frontend/client/options.h"
#include "src/services/frontend/client/output.h"
#include "src/services/frontend/config/flags.h"
#include "src/services/frontend/help.h"

namespace cairn::settings {
namespace {

client::Listing::Cell SettingCell(const std::string& value) {
  return {value.empty() ? "-" : monitor::Printable(value), Quoted(value)};
}

client::Listing::Cell OtherValuesCell(const std::vector<frontend::OwnValue>& others) {
  std::vector<std::string> texts, objects;
  for (const frontend::OwnValue& other : others) {
    texts.push_back(monitor::Printable(other.member) + ": " + SettingCell(other.value).text);
    objects.push_back(JsonObject().Text("member", other.member).Text("value", other.value).End());
  }
  return {texts.empty() ? "-" : Join(texts, "; "), "[" + Join(objects, ",") + "]"};
}

std::string ShowSettings(const frontend::Invocation& call,
                         const std::vector<frontend::SettingRow>& rows) {
  constexpr std::array<const char*, 4> kStates = {"default", "set", "paused", "unknown"};
  client::Listing listing({"NAME", "VALUE", "STATE", "DEFAULT", "OWN-FLAGS"});
  for (const frontend::SettingRow& row : rows) {
    const std::string state = kStates[std::min(static_cast<size_t>(row.state), kStates.size() - 1)];
    listing.Add({SettingCell(row.name), SettingCell(row.value), state, SettingCell(row.fallback),
                 OtherValuesCell(row.others)});
  }
  return call.On("json") ? client::JsonList("settings", listing.objects()) : listing.Table();
}

// Adds what the flag's help says, if this release has the flag.
std::string ExplainSetting(const frontend::Invocation& call, const frontend::SettingRow& row) {
  const config::FlagSpec* const flag = call.member_flags->Find(row.name);
  const bool explains = flag != nullptr && !call.On("json");
  return ShowSettings(call, {row}) + (explains ? "\n" + frontend::Wrapped("", flag->help, 0) : "");
}

Result<int> ListSettings(const frontend::Invocation& call) {
  const auto cluster = call.connect();
  const auto list = cluster.ok() ? (*cluster)->Ask(frontend::kListSettingsCall) : cluster.status();
  if (!list.ok()) return client::Finish(list.status());
  if (list->outdated) frontend::Complain("the member has no leader, so this may be old", 0);
  if (call.Is("ls")) return client::Finish(ShowSettings(call, list->rows));
  const auto row = std::ranges::find(list->rows, call.operands[0], &frontend::SettingRow::name);
  if (row != list->rows.end()) return client::Finish(ExplainSetting(call, *row));
  return Invalid("there is no setting " + Quoted(call.operands[0]) +
                 "; `cairn settings ls` shows all");
}

Result<int> ChangeSettings(const frontend::Invocation& call) {
  frontend::SettingsChange change;
  const bool sets = call.Is("set");
  for (const std::string& word : call.operands) {
    const size_t equals = word.find('=');
    if (sets == (equals == std::string::npos))
      return Invalid(sets ? "write each setting as NAME=VALUE" : "give only the names");
    const std::string name = word.substr(0, equals), value = sets ? word.substr(equals + 1) : "";
    // A script's variable may be empty by mistake.
    if (sets && value.empty())
      return Invalid(Quoted(name) + " has no value; `cairn settings rm` brings its default back");
    if (!change.values.emplace(name, value).second) return Invalid(Quoted(name) + " comes twice");
  }
  const auto cluster = call.connect();
  auto answer =
      cluster.ok() ? (*cluster)->Ask(frontend::kChangeSettingsCall, change) : cluster.status();
  if (!answer.ok()) return client::Finish(answer.status());
  if (!answer->refusal.empty()) return Invalid(monitor::Printable(answer->refusal));
  std::vector<frontend::SettingRow>& rows = answer->now.rows;
  std::erase_if(rows, [&](const auto& row) { return !change.values.contains(row.name); });
  const Result<int> printed = client::Finish(ShowSettings(call, rows));
  if (std::ranges::any_of(rows, [](const auto& row) { return !row.others.empty(); }))
    frontend::Complain("the members under OWN-FLAGS keep their values until those flags go", 0);
  return printed;
}

}  // namespace

frontend::Command SettingsCommand() {
  return {
      "settings",
      frontend::Task::kCluster,
      "show and change backups, quotas and other settings of all members",
      R"(The cluster keeps these settings, and all members follow a change without a restart. Each has
the name and the syntax of a flag of `cairn server`. A member that is given that flag keeps its own
value. With authentication on, this needs the role root. See docs/operating/settings.md.)",
      {{"ls", "", "show each setting, its default, and the members whose flags differ",
        ListSettings},
       {"status", "NAME", "show one setting, and what it means", ListSettings},
       {"set", "NAME=VALUE...", "change these settings, all or none", ChangeSettings},
       {"rm", "NAME...", "bring the defaults of these settings back", ChangeSettings}},
      {{"", {client::kJsonFlag}}, client::ConnectionFlags()},
      "cairn settings set backup-every=10m backup-keep=hourly=24,daily=7",
      "0 if it is done. 1 if not; the message says why. 2 if a name or a value is wrong."};
}

}  // namespace cairn::settings
