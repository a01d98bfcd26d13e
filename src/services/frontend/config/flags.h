// Flags: etcd's command line, environment and configuration file, read by etcd's rules.
//
// This is a table-driven reader of our own because C++ libraries do not read Go's flag syntax:
//   - A flag has one dash or two. Its value follows '=' or is the next argument.
//   - A boolean is bare or `=false`, never with a separate value.
//   - The last value of a repeated flag counts. Only those marked `adds_up` are joined.
//   - The first word that is not a flag ends the flags.
#pragma once

#include <absl/functional/function_ref.h>

#include <map>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "src/base/status.h"

namespace cairn::config {

enum class FlagKind : uint8_t {
  kText,
  kPath,   // may be any bytes
  kList,   // items with commas between
  kPaths,  // the same, and items may be any bytes
  kBool,
  kInteger,
  kDuration,
};

// The sections of the help, in its order.
enum class FlagTopic : uint8_t {
  kMember,
  kCluster,
  kElections,
  kData,
  kClients,
  kClientTls,
  kPeerTls,
  kUsers,
  kLog,
  kOwn,       // under the heading of the flag's FlagSet
  kNoEffect,  // accepted, with a warning that it has no effect here
};

struct FlagValues;

// A setting is a flag that the cluster can also keep for all members (docs/operating/settings.md).
// Changes arrive in frontend::Running::OnSettings. Flags whose rows name the same group make sense
// only together, so a member that is given one of them takes none from the cluster.
struct SettingGroup {
  // Checks what holds on every machine, so it reads no file. Null: the checks of a start do that.
  Status (*check)(const FlagValues& values) = nullptr;
  // The group's flag, if any, that names a place which members write to. A restored or recovered
  // copy of the cluster leaves the group unused, until somebody sets that flag again.
  std::string_view place = {};
};

// Each flag with this mark is a group of its own.
inline constexpr SettingGroup kSingleSetting;

struct FlagSpec {
  std::string_view name;
  FlagKind kind = FlagKind::kText;
  std::string_view fallback;  // the default
  FlagTopic topic = FlagTopic::kNoEffect;
  // What it does, or why it has no effect.
  std::string_view help;
  const SettingGroup* setting = nullptr;  // null: only a flag
  bool adds_up = false;                   // a list that may be given again
};

// A kind of file of settings. With these, a message can say that one was given in the place of
// another.
struct SettingsKind {
  std::string_view flag;  // that takes such a file
  std::string_view name;  // "a JAAS file"
  // Whether only such a file has this line. `key` is its first word, in lower case.
  bool (*has_line)(std::string_view key, std::string_view line);
};

// The flags of the process, or of one service. All of it must be static.
struct FlagSet {
  std::span<const FlagSpec> rows;
  std::string_view heading = {};  // of those with FlagTopic::kOwn; the set before may have the same
  std::span<const SettingsKind> files = {};
};

class FlagTable {
 public:
  // No name may come twice.
  void Add(const FlagSet& set);

  // In order of name.
  std::span<const FlagSpec> all() const { return all_; }
  const FlagSpec* Find(std::string_view name) const;
  std::span<const FlagSet> sets() const { return sets_; }
  // For `cairn help server`. The last section has the flags without effect.
  struct Section {
    std::string_view heading;
    std::vector<FlagSpec> flags;
  };
  std::vector<Section> Sections() const;

 private:
  std::vector<FlagSet> sets_;
  std::vector<FlagSpec> all_;
};

// "ETCD_INITIAL_CLUSTER" for "initial-cluster".
std::string EnvironmentName(std::string_view flag);

// The value given for one flag. It fits the flag's kind and is normalised: "true" or "false", a
// decimal number, or a list without blanks and duplicates.
struct Setting {
  std::string value;
  std::string shown;  // where the user wrote it: "--name", "ETCD_NAME", "f.yml, line 3: name"
};

// All given values, by flag name.
struct FlagValues {
  const FlagTable* table = nullptr;  // must outlive the values
  std::map<std::string, Setting, std::less<>> given;
  std::vector<std::string> warnings;
  // Ambiguous values. A member without data refuses to start with them; a member with data starts
  // with a warning.
  std::vector<std::string> doubts;
  // The two values that choose the data directory, with their quotes and blanks. Empty for a key
  // of a file in another spelling. Version 0.1.0 kept its data where these say.
  std::string literal_name;
  std::string literal_data_dir;
  bool help = false;
  bool version = false;

  bool Given(std::string_view name) const { return given.contains(name); }
  // The given value, or else the default.
  std::string_view Get(std::string_view name) const;
  std::vector<std::string> GetList(std::string_view name) const;
  // The flag as the user wrote it, for messages.
  std::string Shown(std::string_view name) const;
  // Sets `flag` to `value`, replacing an earlier one. InvalidArgument: the value does not fit.
  Status Set(const FlagSpec& flag, const std::string& shown, std::string_view value);
  void NoteLiteral(std::string_view name, std::string_view text);
  // Adds one warning for each given flag that has no effect here.
  void WarnOfNoEffect();
};

// Environment variables as main() gets them: "NAME=value".
using Environment = std::span<const std::string>;

// `arguments` excludes the program's name. Flags override the environment. InvalidArgument has one
// line that says what to do.
Result<FlagValues> ReadFlags(const FlagTable& table, std::span<const std::string> arguments,
                             Environment environment);

// Reads the text of a configuration file (YAML, etcd's keys), in any encoding that YAML allows. As
// in etcd, a file replaces flags and environment: the result has only its values. Messages name
// `path` and the line. In config_file.cc.
Result<FlagValues> ReadConfigFile(const FlagTable& table, std::string_view text,
                                  std::string_view path);
// A configuration file with the given values, and the warnings as comments.
std::string ToConfigFile(const FlagValues& values);

using TextOfFile = absl::FunctionRef<Result<std::string>(const std::string& path)>;

}  // namespace cairn::config
