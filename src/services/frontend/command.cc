#include "src/services/frontend/command.h"

#include <absl/strings/str_replace.h>

#include <algorithm>
#include <cstdio>
#include <optional>
#include <utility>

#include "src/base/invalid.h"
#include "src/base/text.h"
#include "src/services/frontend/config/spelling.h"
#include "src/services/frontend/config/values.h"

namespace cairn::frontend {
namespace {

bool IsAmong(std::string_view word, std::string_view words, char separator) {
  return std::ranges::count(Split(words, separator), word) > 0;
}

std::string_view FirstSpelling(std::string_view names) { return names.substr(0, names.find('|')); }

struct FoundFlag {
  const FlagGroup* group = nullptr;
  const Flag* flag = nullptr;        // null: the command has no such flag
  std::optional<std::string> value;  // if the same word has one
};

FoundFlag FindFlag(const Command& command, std::string_view name) {
  for (const FlagGroup& group : command.flags) {
    for (const Flag& flag : group.flags) {
      if (IsAmong(name, flag.names, '|')) return {&group, &flag, std::nullopt};
    }
  }
  return {};
}

FoundFlag FlagOfWord(const Command& command, std::string_view word) {
  const size_t dashes = word.find_first_not_of('-'), equals = word.find('=');
  if (dashes == 0 || dashes == std::string_view::npos) return {};
  FoundFlag found = FindFlag(command, word.substr(0, equals).substr(dashes));
  if (equals != std::string_view::npos) found.value = word.substr(equals + 1);
  if (found.flag != nullptr || dashes > 1) return found;
  // A letter may have its value right behind it, as in -oro.
  found = FindFlag(command, word.substr(1, 1));
  found.value = word.substr(2);
  return found;
}

// The verb with this name, or else the one without a name, or else null.
const Verb* FindVerb(const Command& command, std::string_view word) {
  if (word == "list") word = "ls";
  if (word == "remove" || word == "delete") word = "rm";
  for (const std::string_view name : {word, std::string_view()}) {
    for (const Verb& verb : command.verbs) {
      if (IsAmong(name, verb.names, '|')) return &verb;
    }
  }
  return nullptr;
}

bool RunsProgram(const Verb& verb) { return IsAmong("--", verb.operands, ' '); }

std::string Shown(const Command& command, std::string_view verb = "") {
  return "`cairn " + std::string(command.name) + (verb.empty() ? "" : " ") +
         std::string(FirstSpelling(verb)) + "`";
}

Status NoSuchFlag(const Command& command, std::string_view shown) {
  std::vector<std::string_view> names;
  for (const FlagGroup& group : command.flags) {
    for (const Flag& flag : group.flags) {
      if (!flag.help.empty()) names.push_back(FirstSpelling(flag.names));
    }
  }
  const size_t dashes = std::min(shown.find_first_not_of('-'), shown.size());
  return Invalid(Shown(command) + " has no flag " + Quoted(shown) +
                 config::DidYouMean(shown.substr(dashes), names, "--"));
}

// Sorts the arguments into flags, operands and program.
Status ReadWords(Invocation& call) {
  const Command& command = *call.command;
  const std::span<const std::string> words = call.arguments;
  bool after_dashes = false;
  for (size_t i = 0; i < words.size(); ++i) {
    const std::string& word = words[i];
    if (word == "--" && !std::exchange(after_dashes, true)) {
      if (std::ranges::none_of(command.verbs, RunsProgram)) continue;
      call.program.assign(words.begin() + i + 1, words.end());
      break;
    }
    auto [group, flag, value] = FlagOfWord(command, word);
    const bool hidden = after_dashes && (flag == nullptr || !group->lenient);
    if (hidden || word == "-" || !word.starts_with('-')) {
      call.operands.push_back(word);
      continue;
    }
    const std::string shown = word.substr(0, word.find('='));  // the value may be a secret
    if (flag == nullptr) return NoSuchFlag(command, shown);
    if (flag->value.empty()) {
      const std::optional<bool> on = config::ParseBool(value.value_or("true"));
      if (!on) return Invalid(shown + " is true or false");
      value = *on ? "true" : "false";
    }
    // A variable that is not set leaves an empty value, or the next flag in the value's place.
    if (!value && ++i < words.size() &&
        (group->lenient || FlagOfWord(command, words[i]).flag == nullptr)) {
      value = words[i];
    }
    if (!value || (value->empty() && !group->lenient)) return Invalid(shown + " needs a value");
    call.flags.push_back({FirstSpelling(flag->names), *std::move(value)});
  }
  return OkStatus();
}

Status CheckFlags(const Invocation& call) {
  const Command& command = *call.command;
  const std::string_view verb = FirstSpelling(call.verb->names);
  for (const Invocation::Given& given : call.flags) {
    const std::string_view verbs = FindFlag(command, given.name).group->verbs;
    if (verbs.empty() || IsAmong(verb.empty() ? command.name : verb, verbs, ' ')) continue;
    return Invalid(Shown(command, verb) + " has no flag " + Quoted("--" + std::string(given.name)));
  }
  return OkStatus();
}

Status CheckOperands(const Invocation& call) {
  const std::string shown = Shown(*call.command, call.verb->names);
  if (RunsProgram(*call.verb) && call.program.empty())
    return Invalid("write the program to run after \" -- \"");
  const std::vector<std::string>& given = call.operands;
  const Status wrong = Invalid(shown + " needs " + std::string(call.verb->operands));
  size_t most = 0;
  for (const std::string_view word : Split(call.verb->operands, ' ')) {
    if (word.empty() || word == "--") break;
    if (const Flag* flag = FlagOfWord(*call.command, word).flag) {
      const std::string name(FirstSpelling(flag->names));
      if (call.Has(name)) continue;
      return Invalid("--" + name + " is missing; give --" + name + " " + std::string(flag->value) +
                     ": " + std::string(flag->help));
    }
    const bool is_choice = word.find('|') != std::string_view::npos;
    if (most >= given.size() ? !word.starts_with('[')
                             : is_choice && !IsAmong(given[most], word, '|')) {
      return wrong;
    }
    most = word.find("...") == std::string_view::npos ? most + 1 : given.size();
  }
  if (given.size() <= most) return OkStatus();
  return Invalid(Quoted(given[most]) + " is one word too many for " + shown);
}

}  // namespace

Result<Invocation> Parse(const Command& command, std::span<const std::string> arguments,
                         std::span<const std::string> environment) {
  Invocation call{&command, FindVerb(command, arguments.empty() ? "" : arguments.front()),
                  arguments, environment};
  if (call.verb != nullptr && call.verb->own_syntax) return call;
  if (Status s = ReadWords(call); !s.ok()) return s;
  // Before a program, a word is a name even if it looks like a verb.
  const bool may_be_verb = !call.operands.empty() && call.program.empty();
  call.verb = FindVerb(command, may_be_verb ? call.operands.front() : "");
  if (call.verb == nullptr) return NeedsVerb(command);
  if (!call.verb->names.empty()) call.operands.erase(call.operands.begin());
  if (Status s = CheckFlags(call); !s.ok()) return s;
  if (Status s = CheckOperands(call); !s.ok()) return s;
  return call;
}

Status NeedsVerb(const Command& command) {
  std::vector<std::string> names;
  for (const Verb& verb : command.verbs) {
    if (!verb.names.empty()) names.emplace_back(FirstSpelling(verb.names));
  }
  return Invalid(Shown(command) + " needs a verb: " + Join(names, ", "));
}

bool Invocation::Is(std::string_view name) const { return FirstSpelling(verb->names) == name; }

std::vector<std::string> Invocation::All(std::string_view flag) const {
  const Flag* declared = FindFlag(*command, flag).flag;
  std::vector<std::string> values;
  for (const Given& given : flags) {
    if (declared != nullptr && given.name == FirstSpelling(declared->names))
      values.push_back(given.value);
  }
  return values;
}

std::string Invocation::Get(std::string_view flag) const {
  if (Has(flag)) return All(flag).back();
  const Flag* declared = FindFlag(*command, flag).flag;
  return std::string(declared != nullptr ? declared->fallback : "");
}

std::string Invocation::Variable(std::string_view name) const {
  const std::string beginning = std::string(name) + "=";
  for (const std::string& variable : environment) {
    if (variable.starts_with(beginning)) return variable.substr(beginning.size());
  }
  return "";
}

int Complain(const std::string& message, int exit_status) {
  std::fprintf(stderr, "cairn: %s\n", message.c_str());
  return exit_status;
}

void Say(const std::string& line) {
  std::puts(line.c_str());
  std::fflush(stdout);
}

Status WithClientFlags(const Status& error) {
  Status renamed(
      error.code(), error.reason(),
      absl::StrReplaceAll(error.message(), {{"--trusted-ca-file", "--cacert"},
                                            {"--client-cert-file", "--cert"},
                                            {"--client-key-file", "--key"},
                                            {"--initial-advertise-peer-urls", "--endpoints"}}));
  return error.outcome_unknown() ? Status::OutcomeUnknown(std::move(renamed)) : renamed;
}

}  // namespace cairn::frontend
