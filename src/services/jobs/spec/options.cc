#include "src/services/jobs/spec/options.h"

#include <algorithm>
#include <array>
#include <optional>
#include <utility>
#include <vector>

#include "src/base/text.h"
#include "src/services/jobs/spec/glob.h"
#include "src/services/jobs/spec/spec.h"
#include "src/services/jobs/spec/words.h"
#include "src/services/s3/protocol/xml.h"

namespace cairn::jobs {
namespace {

struct RunOption {
  enum Kind { kValue, kPaths, kIo, kVariable, kDefine, kConf, kSwitch, kOnlyLocal, kRefused };

  std::string_view name;
  Kind kind;
  std::string_view text = {};  // the property that it sets, or what to do instead
};

constexpr auto kRunOptions = std::to_array<RunOption>({
    {"input", RunOption::kPaths, property::kInput},
    {"output", RunOption::kValue, property::kOutput},
    {"mapper", RunOption::kValue, property::kMapper},
    {"combiner", RunOption::kValue, property::kCombiner},
    {"reducer", RunOption::kValue, property::kReducer},
    {"numReduceTasks", RunOption::kValue, property::kReduces},
    {"partitioner", RunOption::kValue, property::kPartitioner},
    {"files", RunOption::kPaths, property::kFiles},
    {"file", RunOption::kPaths, property::kFiles},
    {"cacheFile", RunOption::kPaths, property::kFiles},
    {"archives", RunOption::kPaths, property::kArchives},
    {"cacheArchive", RunOption::kPaths, property::kArchives},
    {"cmdenv", RunOption::kVariable},
    {"D", RunOption::kDefine},
    {"jobconf", RunOption::kDefine},
    {"conf", RunOption::kConf},
    {"inputformat", RunOption::kValue, property::kInputFormat},
    {"outputformat", RunOption::kValue, property::kOutputFormat},
    {"io", RunOption::kIo, "stream.map.input"},
    {"lazyOutput", RunOption::kSwitch},
    {"background", RunOption::kSwitch},
    {"verbose", RunOption::kSwitch},
    {"debug", RunOption::kSwitch},
    {"help", RunOption::kSwitch},
    {"info", RunOption::kSwitch},
    {"libjars", RunOption::kRefused, "Cairn runs no Java classes; ship programs with -files"},
    {"inputreader", RunOption::kRefused, "end records with -D textinputformat.record.delimiter"},
    {"mapdebug", RunOption::kRefused, "a failed job shows the end of the program's stderr"},
    {"reducedebug", RunOption::kRefused, "a failed job shows the end of the program's stderr"},
    {"fs", RunOption::kOnlyLocal, "the paths say where a job runs: they are local or s3://"},
    {"dfs", RunOption::kOnlyLocal, "the paths say where a job runs: they are local or s3://"},
    {"jt", RunOption::kOnlyLocal, "the paths say where a job runs: they are local or s3://"},
});

Status BadOption(std::string message) { return {StatusCode::kInvalidArgument, std::move(message)}; }

Status UnknownOption(const std::string& argument) {
  if (!argument.starts_with('-')) {
    return BadOption("no option comes before " + Quoted(argument) +
                     "; put a command with blanks in quotes, as in -mapper 'cut -f 1'");
  }
  std::vector<std::string> names;
  for (const RunOption& option : kRunOptions) {
    if (option.kind < RunOption::kOnlyLocal) names.push_back("-" + std::string(option.name));
  }
  return BadOption("there is no option " + Quoted(argument) + "; these are: " + Join(names, " "));
}

Status ReadHadoopConf(const std::string& text, Properties& properties) {
  s3::XmlElement root;
  if (const s3::MaybeError error = s3::ParseXml(text, "configuration", &root)) {
    return BadOption((text.empty() ? "it is empty" : error->message) +
                     "; it must be Hadoop's <configuration>");
  }
  for (const s3::XmlElement& element : root.children) {
    const std::string_view name = Trim(element.TextOf("name").value_or(""));
    if (element.name != "property" || name.empty())
      return BadOption("<" + element.name + "> is not a <property> with <name> and <value>");
    if (const auto value = element.TextOf("value")) SetProperty(properties, name, *value);
  }
  return OkStatus();
}

// A shipped file may be named by its path on the caller's machine. Programs find it under its name.
std::string WithShippedNames(const std::string& command, const std::vector<Shipped>& shipped) {
  for (const Shipped& item : shipped) {
    const bool is_it = command == item.name || command == "./" + item.name;
    if (is_it && command.find(' ') != std::string::npos) return '"' + command + '"';
  }
  std::string result = command;
  const std::vector<CommandWord> words = SplitCommand(command).words;
  for (size_t i = words.size(); i-- > 0;) {
    const CommandWord& word = words[i];
    const auto item = std::ranges::find(shipped, word.text, &Shipped::path);
    if (item == shipped.end() || item->path == item->name) continue;
    if (i > 0 && word.text.find('/') == std::string::npos) continue;  // it may be any other word
    const std::string quote = item->name.find('\'') == std::string::npos ? "'" : "\"";
    const bool plain = !word.quoted && item->name.find_first_of(" \t'\"") == std::string::npos;
    result.replace(word.begin, word.end - word.begin,
                   plain ? "./" + item->name : quote + "./" + item->name + quote);
  }
  return result;
}

// Puts quotes around the operators that are arguments: `all`, or those of `cut -d | -f 1`.
std::string WithQuotedOperators(std::string command, bool all) {
  const std::vector<CommandWord> words = SplitCommand(command).words;
  for (size_t i = words.size(); i-- > 1;) {
    const CommandWord& word = words[i];
    const bool is_value =
        (word.text == "|" || word.text == ";") && words[i - 1].text.starts_with('-') &&
        (i + 1 == words.size() ? word.text == "|" : words[i + 1].text.starts_with('-'));
    if (word.IsOperator() && (all || is_value))
      command.replace(word.begin, word.end - word.begin, "'" + word.text + "'");
  }
  return command;
}

bool IsCommandProperty(std::string_view name) {
  return name == property::kMapper || name == property::kCombiner || name == property::kReducer;
}

class RunOptionsParser {
 public:
  RunOptionsParser(const ReadConfFile& read, const PathExists& exists, const Dialect& dialect)
      : read_(read), exists_(exists), dialect_(dialect) {}

  // Takes one option and its values.
  Status Take(std::span<const std::string>& arguments) {
    const std::string& argument = arguments.front();
    arguments = arguments.subspan(1);
    if (!argument.starts_with('-')) return UnknownOption(argument);
    std::string name = argument.substr(argument.starts_with("--") ? 2 : 1);
    std::optional<std::string> value;
    if (name.size() > 1 && name[0] == 'D') {
      value = name.substr(1);
      name = "D";
    } else if (const size_t equals = name.find('='); equals != std::string::npos) {
      value = name.substr(equals + 1);
      name.resize(equals);
    }
    const auto option = std::ranges::find(kRunOptions, std::string_view(name), &RunOption::name);
    if (option == kRunOptions.end()) return UnknownOption(argument);
    if (option->kind == RunOption::kRefused)
      return BadOption("-" + name + " is not supported: " + std::string(option->text));
    if (option->kind == RunOption::kSwitch) {
      if (value) return BadOption("-" + name + " takes no value");
      Switch(name);
      return OkStatus();
    }
    if (!value) {
      if (arguments.empty()) return BadOption("-" + name + " needs a value");
      value = arguments.front();
      arguments = arguments.subspan(1);
    }
    Status status = Set(*option, Unquoted(*value));
    // The shell may have expanded a pattern.
    while (option->kind == RunOption::kPaths && !arguments.empty() &&
           (!arguments.front().starts_with('-') || arguments.front() == kStandardStream)) {
      AddPaths(option->text, arguments.front());
      arguments = arguments.subspan(1);
    }
    return status;
  }

  Result<RunOptions> Finish() {
    if (result_.help) return RunOptions{.help = true};
    Properties& all = result_.properties;
    all = given_;
    all.merge(defined_);
    all.merge(configured_);
    for (auto& [name, value] : all) {
      if (IsCommandProperty(name)) {
        value = WithQuotedOperators(value, dialect_.hadoop);
      } else if (dialect_.hadoop || !name.starts_with(property::kVariablePrefix)) {
        value = FilledIn(value);
      }
    }
    if (Status s = ResolvePaths(); !s.ok()) return s;
    for (auto& [name, value] : given_) value = all[name];
    for (const std::string_view needed : {property::kInput, property::kOutput}) {
      if (!all.contains(needed))
        return BadOption(OptionOf(needed) + " is missing; see `cairn help job`");
      given_.insert(*all.find(needed));
    }
    // Mistakes in the options alone are reported under their names.
    const Result<Spec> spec = MakeSpec(given_);
    if (!spec.ok()) {
      const std::string message = spec.status().message();
      const size_t end = message.find_first_of("=:");
      return BadOption(OptionOf(message.substr(0, end)) + (message[end] == '=' ? " " : ":") +
                       message.substr(end + 1));
    }
    for (auto& [name, value] : all) {
      if (IsCommandProperty(name)) value = WithShippedNames(value, spec->shipped);
    }
    return std::move(result_);
  }

 private:
  static std::string OptionOf(std::string_view name) {
    const auto option = std::ranges::find(kRunOptions, name, &RunOption::text);
    return option == kRunOptions.end() ? std::string(name) : "-" + std::string(option->name);
  }

  // Hadoop drops one pair of double quotes. A file whose name has blanks needs them as a command.
  std::string Unquoted(const std::string& value) const {
    if (!value.starts_with('"') || value.find('"', 1) != value.size() - 1) return value;
    std::string inner = value.substr(1, value.size() - 2);
    return inner.find(' ') != std::string::npos && exists_ && exists_(inner) ? value : inner;
  }

  std::optional<std::string> ValueOf(std::string_view name) const {
    const auto found = result_.properties.find(CurrentName(name));
    if (found != result_.properties.end()) return found->second;
    if (name == "user.name") name = "env.USER";
    if (!name.starts_with("env.") || !dialect_.variable) return std::nullopt;
    std::string value = dialect_.variable(name.substr(4));
    return value.empty() ? std::nullopt : std::optional(std::move(value));
  }

  // Replaces each ${NAME} that has a value. The bounds end those that name each other.
  std::string FilledIn(std::string text) const {
    constexpr int kMaxReplacements = 20;
    size_t at = text.find("${");
    for (int count = 0; at < text.size() && count < kMaxReplacements; at = text.find("${", at)) {
      const size_t end = text.find('}', at);
      if (end == std::string::npos || text.size() > kLongestVariable) break;
      if (const auto value = ValueOf(std::string_view(text).substr(at + 2, end - at - 2))) {
        text.replace(at, end + 1 - at, *value);
        ++count;
      } else {
        at += 2;
      }
    }
    return text;
  }

  Status ResolvePaths() {
    for (auto& [name, value] : result_.properties) {
      const bool ships = name == property::kFiles || name == property::kArchives;
      const bool is_list = ships || name == property::kInput;
      if (!dialect_.resolve || (!is_list && name != property::kOutput)) continue;
      std::vector<std::string> paths = is_list ? SplitPaths(value) : std::vector{value};
      for (std::string& path : paths) {
        const Result<std::string> meant = dialect_.resolve(path, ships || local_files_);
        if (!meant.ok()) return meant.status();
        path = *meant;
      }
      value = Join(paths, ",");
    }
    return OkStatus();
  }

  void Switch(std::string_view name) {
    if (name == "lazyOutput") SetProperty(given_, property::kLazyOutput, "true");
    if (name == "background") result_.background = true;
    if (name == "verbose" || name == "debug") result_.verbose = true;
    if (name == "help" || name == "info") result_.help = true;
  }

  void AddPaths(std::string_view name, const std::string& paths) {
    std::string& list = given_[std::string(name)];
    if (!list.empty()) list += ',';
    list += exists_ && exists_(paths) ? EscapeGlob(paths) : paths;
  }

  Status Set(const RunOption& option, const std::string& value) {
    const std::string shown = "-" + std::string(option.name);
    if (option.kind == RunOption::kPaths) {
      AddPaths(option.text, value);
    } else if (option.kind == RunOption::kValue) {
      const auto [earlier, is_new] = given_.emplace(option.text, value);
      if (!is_new && earlier->second != value) return BadOption(shown + " is given twice");
    } else if (option.kind == RunOption::kOnlyLocal) {
      if (value != "local" && value != "file:///")
        return BadOption(shown + " can only be `local`: " + std::string(option.text));
      local_files_ |= option.name != "jt";
    } else if (option.kind == RunOption::kIo) {
      for (const char* pipe : {"map.input", "map.output", "reduce.input", "reduce.output"})
        given_[std::string("stream.") + pipe] = value;
    } else if (option.kind == RunOption::kConf) {
      const Result<std::string> text = read_(value);
      const Status status = text.ok() ? ReadHadoopConf(*text, configured_) : text.status();
      if (!status.ok()) return BadOption(shown + " " + Quoted(value) + ": " + status.message());
    } else {
      const size_t equals = value.find('=');
      const std::string name(Trim(std::string_view(value).substr(0, equals)));
      if (equals == std::string::npos || name.empty())
        return BadOption(shown + " " + Quoted(value) + ": write NAME=VALUE, without blanks");
      if (option.kind == RunOption::kDefine) {
        SetProperty(defined_, name, value.substr(equals + 1));
      } else {
        given_[std::string(property::kVariablePrefix) + name] = value.substr(equals + 1);
      }
    }
    return OkStatus();
  }

  const ReadConfFile& read_;
  const PathExists& exists_;
  const Dialect& dialect_;
  bool local_files_ = false;
  Properties given_;       // by options
  Properties defined_;     // by -D
  Properties configured_;  // by -conf
  RunOptions result_;
};

}  // namespace

Result<RunOptions> ParseRunOptions(std::span<const std::string> arguments, const ReadConfFile& read,
                                   const PathExists& exists, const Dialect& dialect) {
  RunOptionsParser parser(read, exists, dialect);
  while (!arguments.empty()) {
    if (Status s = parser.Take(arguments); !s.ok()) return s;
  }
  return parser.Finish();
}

}  // namespace cairn::jobs
