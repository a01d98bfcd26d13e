#!/usr/bin/env python3
"""Lines in the documents are at most 119 characters long, so that they are easy to read in any editor and in a diff.

A row of a table cannot be broken, so it may have 200. A line without a space after its indent, such as a long link,
has no limit. Nor has a row of measured ranges.

No example gives etcdctl a flag whose variable client.sh sets (docs/operating/operations.md), because etcdctl refuses
that.
"""

import pathlib
import re
import sys

ROOT = pathlib.Path(__file__).resolve().parent.parent
PATTERNS = ["docs/**/*.md", "README.md", "CONTRIBUTING.md", "CHANGELOG.md"]
MOST_CHARACTERS = 119
MOST_IN_ROWS = 200

UNBREAKABLE = re.compile(r"\s*(?:(?:[-*>]|\d+\.)\s+)?(?:\[[^]]*\]:\s+)?\S+\Z")
MEASURED = re.compile(r"\|.*\d \([-\d.,]+–")
CLASH = re.compile(r"\betcdctl [^`]*--(?:endpoints|cacert|cert|key)[= ]")


def most_in(line):
    if UNBREAKABLE.match(line) or MEASURED.match(line):
        return len(line)
    if line.startswith("|"):
        return MOST_IN_ROWS
    return MOST_CHARACTERS


def long_lines(text):
    """(number, length, maximum length) of each line that is too long."""
    for number, line in enumerate(text.splitlines(), 1):
        if len(line) > most_in(line):
            yield number, len(line), most_in(line)


def problems_of(pages):
    for path, text in sorted(pages.items()):
        for number, length, most in long_lines(text):
            yield f"{path}:{number} has {length} characters, {most} are allowed: wrap it, or shorten the cells"
        for number, line in enumerate(text.splitlines(), 1):
            if CLASH.search(line):
                yield f"{path}:{number} gives etcdctl a flag that clashes with client.sh: set its variable instead"


def try_on_lines():
    long = "a word " * 20
    for line, expected in {
            long: 1,
            "| `code` " + long + "|": 0,
            "| `code` " + 2 * long + "|": 1,
            "- [a](" + "x" * 200 + ")": 0,
            "[a]: " + "x" * 200: 0,
            "é" * 100 + " ü": 0,
    }.items():
        if len(list(long_lines(line))) != expected:
            sys.exit(f"the test judges this line wrongly: {line}")


def main():
    try_on_lines()
    pages = {str(path.relative_to(ROOT)): path.read_text(encoding="utf-8")
             for pattern in PATTERNS for path in ROOT.glob(pattern)}
    problems = list(problems_of(pages))
    for problem in problems:
        print(problem)
    print(f"lines of documents: {len(pages)} files, {len(problems)} problems")
    return 1 if problems else 0


if __name__ == "__main__":
    sys.exit(main())
