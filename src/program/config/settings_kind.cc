#include "src/program/config/settings_kind.h"

#include <absl/strings/ascii.h>

#include <set>

#include "src/base/file_kind.h"
#include "src/base/text.h"
#include "src/program/config/flags.h"
#include "src/program/config/properties.h"

namespace cairn::config {
namespace {

// The lines of all these kinds can be read as properties.
std::optional<SettingsKind> KindOfLine(const Property& line) {
  const std::string key = absl::AsciiStrToLower(line.key);
  if (FindFlag(key) != nullptr) return SettingsKind::kYaml;
  if (line.key.starts_with("ETCD_") || line.value.starts_with("ETCD_")) {
    return SettingsKind::kVariables;
  }
  if (key == "clientport" || key == "secureclientport" || key == "ticktime" || key == "initlimit" ||
      key == "dynamicconfigfile" || key.starts_with("server.")) {
    return SettingsKind::kZooCfg;
  }
  if ((line.key + line.value).find("LoginModule") != std::string::npos) return SettingsKind::kJaas;
  return std::nullopt;
}

std::string_view Describe(SettingsKind kind) {
  switch (kind) {
    case SettingsKind::kYaml:
      return "a configuration file in etcd's YAML; give it as --config-file";
    case SettingsKind::kZooCfg:
      return "ZooKeeper's zoo.cfg; give it as --zookeeper-config-file";
    case SettingsKind::kJaas:
      return "a JAAS file; give it as --zookeeper-jaas-file";
    case SettingsKind::kVariables:
      return "a file of environment variables; load it with the shell, or as systemd's "
             "EnvironmentFile";
  }
  return {};
}

}  // namespace

std::optional<std::string> OtherKindOfSettings(std::string_view text, std::string_view path,
                                               SettingsKind wanted) {
  std::set<SettingsKind> kinds;
  for (const Property& line : ReadProperties(text)) {
    if (const auto kind = KindOfLine(line)) kinds.insert(*kind);
  }
  if (kinds.contains(wanted)) return std::nullopt;
  const std::string seems = Quoted(path) + " seems to be ";
  const FileGuess guess = GuessFileKind(text);
  if (guess.kind != FileKind::kText && guess.kind != FileKind::kUnknown &&
      guess.kind != FileKind::kEmpty) {
    return seems + std::string(guess.name) + ", not a file of settings" +
           (guess.advice.empty() ? "" : "; ") + std::string(guess.advice);
  }
  if (kinds.empty()) return std::nullopt;
  return seems + std::string(Describe(*kinds.begin()));
}

}  // namespace cairn::config
