#!/usr/bin/env python3
"""Prints docs/reference/commands.md for the given program. tests/integration/cli_test.py compares the two."""

import itertools
import pathlib
import re
import sys
import textwrap
from collections.abc import Iterable

import commands

HEAD = """# Commands

`cairn help COMMAND` prints the same. This page is [generated](../internals/adding.md#a-command-of-cairn).

- Flags have one dash or two, and may come before or after the other words. A value follows `=`, or is the next word.
  A switch takes a value only after `=`, as in `--pre-vote=false`.
- `ls` is also spelled `list`, and `rm` also `remove` and `delete`.
- With `--json`, `ls` prints one object with a list, and `status` one object for each thing (`user status` prints one
  list). Sizes are bytes, and durations are seconds. Null means none, or unknown.
- At a shell's prompt, a verb that deletes asks first, unless it gets `--yes`. So it does with a terminal of its
  own, as behind `ssh -t` or `docker exec -t`. Scripts are not asked, and some verbs refuse them without `--yes`.
  `runuser` and `timeout` count as scripts."""

# The groups of flags that the page has shown, each with its command.
Shown = list[tuple[str, list[commands.Flag]]]


def wrapped(text: str, first: str = "") -> str:
    text = re.sub(r"(?<![`\w-])--[a-z][a-z0-9-]*(?=(?:[^`]*`[^`]*`)*[^`]*$)", r"`\g<0>`", text)
    text = re.sub(r"\bdocs/([\w/-]+/([\w-]+\.md)(?:#[\w-]+)?)", r"[\2](../\1)", text)
    text = re.sub(r"<(?=[a-z])", "&lt;", text)
    return textwrap.fill(text, 119, initial_indent=first, subsequent_indent=" " * len(first), break_long_words=False,
                         break_on_hyphens=False)


def listed(pairs: Iterable[tuple[str, str]]) -> str:
    return "\n".join(wrapped(f"`{term}`: {text}", "- ") for term, text in pairs)


def code(lines: list[str]) -> str:
    return "\n".join(["```", *lines, "```"])


def section(command: commands.Command, earlier: Shown) -> list[str]:
    blocks = [f"### cairn {command.name}", code(command.usage), listed(command.verbs.items()),
              *map(wrapped, command.paragraphs()), "Example:", code(command.example.splitlines())]
    for heading, flags in command.groups:
        same = next((name for name, group in earlier if len(flags) > 3 and group == flags), None)
        if same:
            blocks.append(wrapped(f"{heading}: as for [{same}](#cairn-{same})."))
        elif not heading.endswith("without effect"):
            blocks += [wrapped(f"{heading}:"), listed((flag.term(), flag.help) for flag in flags)]
            earlier.append((command.name, flags))
    return [*blocks, wrapped(f"Exit status: {command.exit_status}")]


def page(binary: pathlib.Path) -> str:
    index, blocks = ["| task | commands |", "|---|---|"], []
    earlier: Shown = []
    for task, group in itertools.groupby(commands.read(binary), lambda command: command.task):
        some = list(group)
        index.append(f"| [{task}](#{re.sub(r'[^a-z0-9 ]', '', task.lower()).replace(' ', '-')}) | "
                     + ", ".join(f"`{command.name}`" for command in some) + " |")
        blocks += [f"## {task}", *(block for command in some for block in section(command, earlier) if block)]
    return "\n\n".join([HEAD, "\n".join(index), *blocks]) + "\n"


if __name__ == "__main__":
    print(page(pathlib.Path(sys.argv[1])), end="")
