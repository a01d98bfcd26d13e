#include "src/services/frontend/config/settings_kind.h"

#include <absl/strings/ascii.h>

#include <algorithm>
#include <set>
#include <vector>

#include "src/base/file_kind.h"
#include "src/base/text.h"
#include "src/services/frontend/config/plain_text.h"

namespace cairn::config {
namespace {

constexpr SettingsKind kYaml{"config-file", "a configuration file in etcd's YAML", nullptr};
constexpr SettingsKind kVariables{
    "", "a file of environment variables; load it with the shell, or as systemd's EnvironmentFile",
    nullptr};

// The lines of all kinds begin with a key. Null: a comment, or a line that tells nothing.
const SettingsKind* KindOfLine(const FlagTable& table, std::string_view line) {
  if (line.empty() || line[0] == '#' || line[0] == '!') return nullptr;
  constexpr std::string_view kBehindKey = "=: \t";
  const size_t end = std::min(line.find_first_of(kBehindKey), line.size());
  const std::string key = absl::AsciiStrToLower(std::string(line.substr(0, end)));
  if (table.Find(key) != nullptr) return &kYaml;
  const size_t value = std::min(line.find_first_not_of(kBehindKey, end), line.size());
  if (line.starts_with("ETCD_") || line.substr(value).starts_with("ETCD_")) return &kVariables;
  for (const FlagSet& set : table.sets()) {
    for (const SettingsKind& kind : set.files) {
      if (kind.has_line(key, line)) return &kind;
    }
  }
  return nullptr;
}

// In the order in which they are believed.
std::vector<const SettingsKind*> KindsOfLines(const FlagTable& table, std::string_view text) {
  const std::string plain = PlainText(text);
  std::set<const SettingsKind*> seen;
  for (const std::string_view line : Split(plain, '\n')) seen.insert(KindOfLine(table, Trim(line)));
  std::vector<const SettingsKind*> kinds = {&kYaml};
  for (const FlagSet& set : table.sets()) {
    for (const SettingsKind& kind : set.files) kinds.push_back(&kind);
  }
  kinds.push_back(&kVariables);
  std::erase_if(kinds, [&seen](const SettingsKind* kind) { return !seen.contains(kind); });
  return kinds;
}

}  // namespace

std::optional<std::string> OtherKindOfSettings(const FlagTable& table, std::string_view text,
                                               std::string_view path, std::string_view flag) {
  const std::vector<const SettingsKind*> kinds = KindsOfLines(table, text);
  if (std::ranges::count(kinds, flag, &SettingsKind::flag) > 0) return std::nullopt;
  const std::string seems = Quoted(path) + " seems to be ";
  const FileGuess guess = GuessFileKind(text);
  if (guess.kind != FileKind::kText && guess.kind != FileKind::kUnknown &&
      guess.kind != FileKind::kEmpty) {
    return seems + std::string(guess.name) + ", not a file of settings" +
           (guess.advice.empty() ? "" : "; ") + std::string(guess.advice);
  }
  if (kinds.empty()) return std::nullopt;
  const SettingsKind& kind = *kinds.front();
  return seems + std::string(kind.name) + (kind.flag.empty() ? "" : "; give it as --") +
         std::string(kind.flag);
}

}  // namespace cairn::config
