#include "src/services/frontend/config/flags.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "src/base/invalid.h"
#include "src/base/text.h"
#include "src/services/frontend/config/spelling.h"
#include "src/services/frontend/config/values.h"

namespace cairn::config {
namespace {

constexpr std::string_view kPrefix = "ETCD_";

std::string_view KindName(FlagKind kind) {
  switch (kind) {
    case FlagKind::kText:
    case FlagKind::kPath:
    case FlagKind::kList:
    case FlagKind::kPaths:
      return "text";
    case FlagKind::kBool:
      return "true or false";
    case FlagKind::kInteger:
      return "a whole number";
    case FlagKind::kDuration:
      return "a duration such as 500ms, 10s or 2h";
  }
  return "";
}

// The value as Setting stores it. nullopt: it does not fit the flag's kind.
std::optional<std::string> Normal(FlagKind kind, std::string_view value) {
  switch (kind) {
    case FlagKind::kText:
    case FlagKind::kPath:
      return std::string(value);
    case FlagKind::kList:
    case FlagKind::kPaths: {
      std::vector<std::string> items;
      for (const std::string_view item : SplitList(value)) items.emplace_back(item);
      return Join(items, ",");
    }
    case FlagKind::kBool:
      if (const auto yes = ParseBool(value)) return *yes ? "true" : "false";
      return std::nullopt;
    case FlagKind::kInteger:
      if (const auto number = ParsePadded(value)) return std::to_string(*number);
      return std::nullopt;
    case FlagKind::kDuration:
      if (ParseDuration(value)) return std::string(value);
      return std::nullopt;
  }
  return std::nullopt;
}

// Environment files and lists of arguments often contain quotes that no shell removes (docker
// --env-file, args in Kubernetes). No valid value begins and ends with a quote.
std::string_view WithoutQuotes(const std::string& shown, std::string_view value,
                               FlagValues* values) {
  const bool quoted = value.size() >= 2 && value.front() == value.back() &&
                      (value.front() == '"' || value.front() == '\'');
  if (!quoted) return value;
  values->warnings.push_back(shown + "=" + std::string(value) +
                             ": the quotes are not taken for a part of the value; remove them");
  return value.substr(1, value.size() - 2);
}

// Reads the value of a flag or variable.
Status Take(const FlagSpec& flag, const std::string& shown, std::string_view value,
            FlagValues* values) {
  value = WithoutQuotes(shown, value, values);
  const bool any_bytes = flag.kind == FlagKind::kPath || flag.kind == FlagKind::kPaths;
  if (!any_bytes && !IsUtf8(value)) {
    values->doubts.push_back(shown + " is not UTF-8 text: " + Quoted(value) +
                             " was written in another encoding");
  }
  return values->Set(flag, shown, value);
}

Status UnknownServerFlag(const FlagTable& table, std::string_view argument, std::string_view name) {
  std::vector<std::string_view> names;
  names.reserve(table.all().size());
  for (const FlagSpec& flag : table.all()) names.push_back(flag.name);
  return Invalid("unknown flag " + Quoted(argument) + DidYouMean(name, names, "--") +
                 "; see `cairn help server`");
}

// Reads the command line alone.
Status ReadArguments(std::span<const std::string> arguments, FlagValues* values) {
  for (size_t i = 0; i < arguments.size(); ++i) {
    const std::string_view argument = arguments[i];
    std::string_view name = argument;
    if (!name.starts_with('-') || name == "-" || name == "--") {
      return Invalid(Quoted(argument) +
                     " is not a flag; flags begin with --, see `cairn help server`");
    }
    name.remove_prefix(name.starts_with("--") ? 2 : 1);
    const size_t equals = name.find('=');
    const bool has_value = equals != std::string_view::npos;
    std::string_view value = has_value ? name.substr(equals + 1) : std::string_view();
    name = name.substr(0, equals);
    if (name == "help" || name == "h") {
      values->help = true;
      continue;
    }
    if (name == "version") {
      values->version = true;
      continue;
    }
    const FlagSpec* flag = values->table->Find(name);
    if (flag == nullptr) return UnknownServerFlag(*values->table, argument, name);
    const std::string shown = "--" + std::string(name);
    if (!has_value) {
      if (flag->kind == FlagKind::kBool) {
        value = "true";
      } else if (++i < arguments.size()) {
        value = arguments[i];
      } else {
        return Invalid(shown + " needs a value: " + std::string(KindName(flag->kind)));
      }
    }
    std::string all;
    if (flag->adds_up && values->Given(flag->name)) {
      all = std::string(values->Get(flag->name)) + "," + std::string(value);
      value = all;
    }
    values->NoteLiteral(flag->name, value);
    if (Status s = Take(*flag, shown, value, values); !s.ok()) return s;
  }
  return OkStatus();
}

// Adds what the environment sets and the command line does not.
Status ReadEnvironment(Environment environment, FlagValues* values) {
  std::map<std::string, std::string, std::less<>> ours;
  for (const std::string& variable : environment) {
    if (!variable.starts_with(kPrefix)) continue;
    const size_t equals = variable.find('=');
    if (equals == std::string::npos) continue;
    ours.insert_or_assign(variable.substr(0, equals), variable.substr(equals + 1));
  }
  for (const FlagSpec& flag : values->table->all()) {
    auto found = ours.extract(EnvironmentName(flag.name));
    if (found.empty()) continue;
    // An empty variable counts as not set.
    if (found.mapped().empty()) continue;
    if (!values->Given(flag.name)) values->NoteLiteral(flag.name, found.mapped());
    // A file from Windows leaves a carriage return at the end.
    const std::string_view value = Trim(found.mapped());
    if (value.empty()) continue;
    if (values->Given(flag.name)) {
      values->warnings.push_back("environment variable " + found.key() + " is ignored: --" +
                                 std::string(flag.name) + " is given");
      continue;
    }
    if (Status s = Take(flag, found.key(), value, values); !s.ok()) return s;
  }
  for (const auto& [name, value] : ours) {
    if (value.empty()) continue;
    values->warnings.push_back("environment variable " + name + " is unknown and ignored");
  }
  return OkStatus();
}

}  // namespace

std::string EnvironmentName(std::string_view flag) {
  std::string name(kPrefix);
  for (const char c : flag) {
    name += c == '-' ? '_' : static_cast<char>(c >= 'a' && c <= 'z' ? c - 'a' + 'A' : c);
  }
  return name;
}

std::string_view FlagValues::Get(std::string_view name) const {
  const auto found = given.find(name);
  if (found != given.end()) return found->second.value;
  const FlagSpec* flag = table->Find(name);
  CHECK(flag != nullptr, "no such flag: " + std::string(name));
  return flag->fallback;
}

std::vector<std::string> FlagValues::GetList(std::string_view name) const {
  const std::vector<std::string_view> items = SplitList(Get(name));
  return {items.begin(), items.end()};
}

void FlagValues::NoteLiteral(std::string_view name, std::string_view text) {
  if (name == "name") literal_name = text;
  if (name == "data-dir") literal_data_dir = text;
}

std::string FlagValues::Shown(std::string_view name) const {
  const auto found = given.find(name);
  return found != given.end() ? found->second.shown : "--" + std::string(name);
}

Status FlagValues::Set(const FlagSpec& flag, const std::string& shown, std::string_view value) {
  const auto normal = Normal(flag.kind, value);
  if (!normal) {
    return Invalid(shown + "=" + Quoted(value) + " is not " + std::string(KindName(flag.kind)) +
                   " (" + std::string(flag.help) + ")");
  }
  if (flag.kind == FlagKind::kInteger && !ParseInteger(value)) {
    doubts.push_back(shown + "=" + Quoted(value) + std::string(kPaddedDoubt));
  }
  given.insert_or_assign(std::string(flag.name), Setting{*normal, shown});
  return OkStatus();
}

void FlagValues::WarnOfNoEffect() {
  for (const auto& [name, setting] : given) {
    const FlagSpec* flag = table->Find(name);
    if (flag->topic != FlagTopic::kNoEffect) continue;
    warnings.push_back("--" + name + " has no effect: " + std::string(flag->help));
  }
}

Result<FlagValues> ReadFlags(const FlagTable& table, std::span<const std::string> arguments,
                             Environment environment) {
  FlagValues values;
  values.table = &table;
  if (Status s = ReadArguments(arguments, &values); !s.ok()) return s;
  if (values.help || values.version) return values;
  if (Status s = ReadEnvironment(environment, &values); !s.ok()) return s;
  values.WarnOfNoEffect();
  return values;
}

void FlagTable::Add(const FlagSet& set) {
  sets_.push_back(set);
  all_.insert(all_.end(), set.rows.begin(), set.rows.end());
  std::ranges::sort(all_, {}, &FlagSpec::name);
  const auto twice = std::ranges::adjacent_find(all_, {}, &FlagSpec::name);
  CHECK(twice == all_.end(), "two flags have one name");
}

const FlagSpec* FlagTable::Find(std::string_view name) const {
  const auto at = std::ranges::lower_bound(all_, name, {}, &FlagSpec::name);
  return at != all_.end() && at->name == name ? &*at : nullptr;
}

std::vector<FlagTable::Section> FlagTable::Sections() const {
  std::vector<Section> sections;
  const auto section = [&](std::string_view title, FlagTopic topic, const FlagSet* own = nullptr) {
    const bool shared = !sections.empty() && sections.back().heading == title;
    if (!shared) sections.push_back({title, {}});
    for (const FlagSpec& flag : own != nullptr ? own->rows : all()) {
      if (flag.topic == topic) sections.back().flags.push_back(flag);
    }
    if (shared) std::ranges::sort(sections.back().flags, {}, &FlagSpec::name);
  };
  section("This member:", FlagTopic::kMember);
  section("The cluster:", FlagTopic::kCluster);
  section("Elections and reads:", FlagTopic::kElections);
  section("Data:", FlagTopic::kData);
  section("Clients:", FlagTopic::kClients);
  section("TLS:", FlagTopic::kClientTls);
  section("TLS between members:", FlagTopic::kPeerTls);
  section("Users:", FlagTopic::kUsers);
  section("Log and metrics:", FlagTopic::kLog);
  for (const FlagSet& set : sets_) {
    if (!set.heading.empty()) section(set.heading, FlagTopic::kOwn, &set);
  }
  section("Accepted for compatibility, with a warning and without effect:", FlagTopic::kNoEffect);
  return sections;
}

}  // namespace cairn::config
