#include "src/services/frontend/help.h"

#include <absl/strings/str_replace.h>
#include <absl/strings/str_split.h>

#include <algorithm>
#include <array>
#include <iterator>
#include <utility>

#include "src/base/json.h"
#include "src/base/text.h"

namespace cairn::frontend {
namespace {

constexpr size_t kHelpColumns = 80, kTextColumn = 21;
// By Task.
constexpr std::array<std::string_view, 6> kTaskHeadings = {
    "Run a cluster", "Keep keys, databases and files", "Keep objects (S3)",
    "Run programs",  "Back up, repair and move in",    "About this program"};

std::vector<std::string> UsageOf(const Command& command) {
  std::vector<std::string> lines;
  for (const Verb& verb : command.verbs) {
    if (verb.names.empty() && verb.operands.empty() && command.verbs.size() > 1) continue;
    const size_t program = std::min(verb.operands.find(" -- "), verb.operands.size());
    std::string line = "cairn " + std::string(command.name);
    for (const std::string_view part : {verb.names, verb.operands.substr(0, program)}) {
      if (!part.empty()) line.append(" ").append(part);
    }
    if (!command.flags.empty()) line += " [flags]";
    lines.push_back(line.append(verb.operands.substr(program)));
  }
  return lines;
}

std::string HeadingOf(const FlagGroup& group) {
  if (!group.heading.empty()) return std::string(group.heading);
  if (group.verbs.empty()) return "Flags";
  return "Flags of " + absl::StrReplaceAll(std::string(group.verbs), {{" ", ", "}});
}

// With their dashes. Hadoop's options bring their own.
std::vector<std::string> SpellingsOf(const Flag& flag) {
  std::vector<std::string> spellings;
  for (const std::string_view name : Split(flag.names, '|')) {
    const char* dashes = name.starts_with('-') ? "" : name.size() == 1 ? "-" : "--";
    spellings.push_back(dashes + std::string(name));
  }
  return spellings;
}

std::string TextOf(const Flag& flag) {
  return std::string(flag.help) + (flag.fallback.empty() ? "" : "; default: ") +
         std::string(flag.fallback);
}

std::string JsonOfGroup(const FlagGroup& group) {
  std::vector<std::string> flags;
  for (const Flag& flag : group.flags) {
    if (flag.help.empty()) continue;
    JsonObject json;
    json.Texts("names", SpellingsOf(flag)).Text("value", flag.value).Text("help", TextOf(flag));
    flags.push_back(json.End());
  }
  return JsonObject().Text("heading", HeadingOf(group)).List("flags", flags).End();
}

std::string JsonOfCommand(const Command& command) {
  std::vector<std::string> verbs, groups;
  for (const Verb& verb : command.verbs) {
    if (verb.names.empty()) continue;
    verbs.push_back(
        JsonObject().Texts("names", Split(verb.names, '|')).Text("help", verb.help).End());
  }
  std::ranges::transform(command.flags, std::back_inserter(groups), JsonOfGroup);
  JsonObject json;
  json.Text("name", command.name).Text("task", kTaskHeadings.at(static_cast<size_t>(command.task)));
  json.Text("summary", command.summary).Text("about", command.about);
  json.Text("example", command.example).Text("exit_status", command.exit_status);
  return json.Texts("usage", UsageOf(command)).List("verbs", verbs).List("groups", groups).End();
}

}  // namespace

std::string Wrapped(std::string head, std::string_view text, size_t indent) {
  std::string lines, line = std::move(head);
  if (!line.empty() && line.size() + 2 > indent) lines = std::exchange(line, "") + '\n';
  line.resize(indent, ' ');
  for (const absl::string_view word : absl::StrSplit(std::string(text), absl::ByAnyChar(" \n"))) {
    if (line.size() > indent && line.size() + 1 + word.size() > kHelpColumns)
      lines += std::exchange(line, std::string(indent, ' ')) + '\n';
    line.append(line.size() > indent ? " " : "").append(word.data(), word.size());
  }
  return lines + line + '\n';
}

std::string Overview(std::span<const Command> commands) {
  std::string text = "usage: cairn COMMAND\n";
  for (size_t task = 0; task < kTaskHeadings.size(); ++task) {
    text += "\n" + std::string(kTaskHeadings.at(task)) + ":\n";
    for (const Command& command : commands) {
      if (command.task == static_cast<Task>(task))
        text += Wrapped("  " + std::string(command.name), command.summary, kTextColumn - 1);
    }
  }
  return text + R"(
To read and write data, use each service's usual client: etcdctl for keys,
zkCli.sh for ZooKeeper, `aws s3` for objects, and sqlite3 for volumes.
If the program is installed as etcd, it takes the server's flags directly.
)";
}

std::string HelpOf(const Command& command) {
  std::string text = "usage: " + Join(UsageOf(command), "\n       ") + "\n", verbs;
  for (const Verb& verb : command.verbs) {
    if (!verb.names.empty())
      verbs += Wrapped("  " + std::string(Split(verb.names, '|').front()), verb.help, 12);
  }
  if (!verbs.empty()) text += "\n" + verbs;
  const std::vector<std::string> paragraphs = absl::StrSplit(std::string(command.about), "\n\n");
  for (const std::string& paragraph : paragraphs) text += "\n" + Wrapped("", paragraph, 0);
  if (!command.example.empty()) {
    text += "\nExample:\n";
    for (const std::string_view line : Split(command.example, '\n'))
      text += "  " + std::string(line) + "\n";
  }
  for (const FlagGroup& group : command.flags) {
    text += "\n" + HeadingOf(group) + ":\n";
    for (const Flag& flag : group.flags) {
      if (flag.help.empty()) continue;
      const std::string value = (flag.value.empty() ? "" : " ") + std::string(flag.value);
      text += Wrapped("  " + Join(SpellingsOf(flag), ", ") + value, TextOf(flag), kTextColumn);
    }
  }
  return text + "\n" + Wrapped("", "Exit status: " + std::string(command.exit_status), 0);
}

std::string HelpAsJson(std::span<const Command> commands) {
  std::vector<Command> sorted(commands.begin(), commands.end());
  std::ranges::stable_sort(sorted, {}, &Command::task);
  std::vector<std::string> jsons;
  std::ranges::transform(sorted, std::back_inserter(jsons), JsonOfCommand);
  return JsonObject().List("commands", jsons).End() + "\n";
}

}  // namespace cairn::frontend
