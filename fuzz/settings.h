// Shared by the targets for flags and files of settings. Values that name files or hosts stay text:
// nothing is opened or looked up.
#pragma once

#include "fuzz/target.h"
#include "src/base/text.h"
#include "src/config/config.h"
#include "src/services/etcd/config/etcd_flags.h"

namespace cairn::config {

// The first byte of an input. A service's own forms follow these.
enum SettingsForm : uint8_t { kYaml, kFlags };

inline FlagTable TableWithEtcd() {
  FlagTable table = ProcessFlags();
  table.Add(EtcdFlags());
  return table;
}

// One argument or variable a line.
inline Result<FlagValues> ReadLines(const FlagTable& table, std::string_view text) {
  std::vector<std::string> arguments, environment;
  for (const std::string_view line : Split(text, '\n')) {
    (line.starts_with("ETCD_") ? environment : arguments).emplace_back(line);
  }
  return ReadFlags(table, arguments, environment);
}

// The file that we print sets the same flags and no others.
inline void CheckPrintedFile(const FlagTable& table, const FlagValues& values) {
  const auto is_text = [](const auto& given) { return IsUtf8(given.second.value); };
  if (values.given.empty() || !std::ranges::all_of(values.given, is_text)) return;
  const std::string text = ToConfigFile(values);
  const Result<FlagValues> again = ReadConfigFile(table, text, "printed");
  CHECK(again.ok(), again.status().message() + "\n" + text);
  for (const auto& [name, setting] : again->given) CHECK(values.Given(name), text);
  for (const auto& [name, setting] : values.given) {
    // A file has no empty values or blanks around them, and a duration may get a unit.
    const std::string_view value = Trim(setting.value);
    if (value.empty() || table.Find(name)->kind == FlagKind::kDuration) continue;
    CHECK(again->Get(name) == value, text);
  }
}

// `service_accepts` checks the flags that the table has besides those of TableWithEtcd.
inline void CheckSettings(const FlagTable& table, Result<FlagValues> values,
                          bool (*service_accepts)(const FlagValues&, Config*)) {
  if (!values.ok()) return;
  Result<Config> config = MakeConfig(*values, /*look_up=*/nullptr);
  if (!config.ok() || !ReadEtcd(*values, &*config).ok() || !service_accepts(*values, &*config))
    return;
  values->warnings = config->warnings;
  CheckPrintedFile(table, *values);
}

// These command lines, and every flag with its default, eight to a seed.
inline std::vector<std::string> SeedsOfFlags(const FlagTable& table,
                                             std::vector<std::string> lines) {
  size_t count = 0;
  for (const FlagSpec& flag : table.all()) {
    if (count++ % 8 == 0) lines.emplace_back("--name=m1");
    lines.back() += "\n--" + std::string(flag.name) + "=" + std::string(flag.fallback);
  }
  for (std::string& flags : lines) flags = fuzz::WithByte(kFlags, flags);
  return lines;
}

}  // namespace cairn::config
