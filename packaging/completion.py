"""Completion of commands, flags and their values, for bash, zsh and fish."""

import re
import shlex

from commands import Command, Flag

BASH = """\
_cairn() {
  local word=$2 before=$3 words= files=
  # Bash splits --flag=value into three words.
  [[ $before != = ]] || before=${COMP_WORDS[COMP_CWORD - 2]}
  ((COMP_CWORD > 1)) && before="${COMP_WORDS[1]} $before" || before="help help"
  case $before in
%s
  esac
  mapfile -t COMPREPLY < <(compgen -W "$words" -- "$word")
  if [[ $files && $word != -* ]]; then
    COMPREPLY=()
    compopt -o default
  fi
}
complete -F _cairn cairn
"""

ZSH = """\
#compdef cairn
local -a subcommands=(
%s
)
if ((CURRENT == 2)) || [[ $CURRENT == 3 && $words[2] == help ]]; then
  _describe command subcommands
  return
fi
shift words
((CURRENT--))
case $words[1] in
%s
esac
"""


def bash(commands: list[Command]) -> str:
    def case(pattern: str, words: list[str], files: bool) -> str:
        return f"    {pattern}) words={shlex.quote(' '.join(words))}{' files=yes' if files else ''} ;;"

    cases = [case("'help help'", [command.name for command in commands], files=False)]
    for command in commands:
        flags = [flag.names[0] for flag in command.flags]
        if command.verbs:
            cases.append(case(f"'{command.name} {command.name}'", [*command.verbs, *flags], files=False))
        cases += [case(f"'{command.name} {flag.names[0]}'", flag.choices(), flag.takes_path())
                  for flag in command.flags if flag.value]
        cases.append(case(f"'{command.name} '*", flags, command.takes_file()))
    return BASH % "\n".join(cases)


def zsh_argument(flag: Flag) -> str:
    text = re.sub(r"([\[\]\\:])", r"\\\1", flag.summary())
    if not flag.value:
        return f"{flag.names[0]}[{text}]"
    action = "_files" if flag.takes_path() else f"({' '.join(flag.choices())})" if flag.choices() else " "
    return f"{flag.names[0]}{'=' if flag.names[0].startswith('--') else ''}[{text}]:value:{action}"


def zsh(commands: list[Command]) -> str:
    cases = []
    for command in commands:
        arguments = [zsh_argument(flag) for flag in command.flags] + ([":file:_files"] if command.takes_file() else [])
        if command.verbs:
            arguments += [f":verb:({' '.join(command.verbs)})", "*:name: "]
        if arguments:
            cases.append(" \\\n    ".join([f"  {command.name}) _arguments", *map(shlex.quote, arguments)]) + " ;;")
    return ZSH % ("\n".join("  " + shlex.quote(f"{c.name}:{c.summary}") for c in commands), "\n".join(cases))


def fish(commands: list[Command]) -> str:
    rules = [["-f"]]
    for command in commands:
        rules.append(["-n", "__fish_use_subcommand; or __fish_seen_subcommand_from help",
                      "-a", command.name, "-d", command.summary])
        within = ["-n", f"__fish_seen_subcommand_from {command.name}"]
        if command.takes_file():
            rules.append([*within, "-F"])
        if verbs := " ".join(command.verbs):
            rules.append(["-n", f"{within[1]}; and not __fish_seen_subcommand_from {verbs}", "-a", verbs])
        for flag in command.flags:
            value = ["-rF"] if flag.takes_path() else ["-xa", " ".join(flag.choices())] if flag.value else []
            kind = "-l" if flag.names[0].startswith("--") else "-o"
            rules.append([*within, kind, flag.names[0].lstrip("-"), *value, "-d", flag.summary()])
    return "".join(f"complete -c cairn {shlex.join(rule)}\n" for rule in rules)
