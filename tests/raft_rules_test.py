#!/usr/bin/env python3
"""Checks that everything exists that these pages refer to: docs/internals/raft-rules.md (what covers each rule of
Raft), docs/internals/raft.md (code and tests) and docs/internals/testing.md (what finds known faults of other systems).

The test also fails if no script or test covers a rule, and if no rule names a script. A file name alone does not count,
because it runs nothing. The test is first tried on bad tables.
"""

import pathlib
import re
import sys

ROOT = pathlib.Path(__file__).resolve().parent.parent
SCRIPTS = ROOT / "src/raft/testdata"
RULES = ROOT / "docs/internals/raft-rules.md"
OVERVIEW = ROOT / "docs/internals/raft.md"
FAULTS = ROOT / "docs/internals/testing.md"
COURSE = ROOT / "docs/using/course.md"
MUTATIONS = ROOT / "src/base/mutation_list.h"
LEAST_RULES = 70

TEST = re.compile(r"\bTEST(?:_F|_P)?\(\s*(\w+),\s*(\w+)\s*\)")
# Numbers (10'000), strings and characters are matched too, because they may contain something that looks like a
# comment.
COMMENT_OR_LITERAL = re.compile(
    r'\b\d[\w\']*|R"([^(\s]*)\(.*?\)\1"|"(?:\\.|[^"\\\n])*"|\'(?:\\.|[^\'\\\n])*\'|//[^\n]*|/\*.*?\*/', re.DOTALL)
NAME = re.compile(r"`([^`]+)`")
TEST_NAME = re.compile(r"(\w+)\.(\w+)\Z")
# A path in the repository, optionally followed by a line of that file.
PATH_NAME = re.compile(r"(?:src|sim|tests|docs|bench|proto)/[\w./-]+\Z")


def tests_in(text):
    """Suite.Test of every gtest in a C++ file, except in comments and disabled ones."""
    code = COMMENT_OR_LITERAL.sub(lambda m: " " if m.group().startswith("/") else '""', text)
    return {f"{suite}.{test}" for suite, test in TEST.findall(code) if not test.startswith("DISABLED_")}


def tests_of_the_tree():
    """Suite.Test of every gtest."""
    names = set()
    for folder in ("src", "sim", "tests", "bench"):
        for path in (ROOT / folder).rglob("*.cc"):
            names |= tests_in(path.read_text(errors="replace"))
    return names


def rows(text):
    """(line number, cells) of each table row, without the header."""
    found = []
    for number, line in enumerate(text.splitlines(), 1):
        if line.startswith("|") and not set(line) <= set("|- "):
            cells = [cell.strip() for cell in line.strip("|").split("|")]
            if cells[0] != "rule":
                found.append((number, cells))
    return found


def check(text, scripts, tests, exists):
    """The errors in the page, one line each, and the number of rules."""
    errors = []
    used = set()
    rules = rows(text)
    for number, cells in rules:
        if len(cells) != 2 or not cells[0]:
            errors.append(f"line {number}: not a rule and what shows it")
            continue
        names = NAME.findall(cells[1])
        if all(PATH_NAME.match(name) for name in names):
            errors.append(f"line {number}: no script or test shows this rule")
        for name in names:
            if PATH_NAME.match(name):
                if not exists(name):
                    errors.append(f"line {number}: no file {name}")
            elif TEST_NAME.match(name):
                if name not in tests:
                    errors.append(f"line {number}: no test {name}")
            elif name in scripts:
                used.add(name)
            else:
                errors.append(f"line {number}: no script {name}")
    errors += [f"no rule names the script {name}" for name in sorted(scripts - used)]
    return errors, len(rules)


def check_overview(text, scripts, tests, exists):
    """Checks the names of tests, scripts and files in the text. Other words in backquotes are code."""
    errors = []
    for number, line in enumerate(text.splitlines(), 1):
        for name in NAME.findall(line):
            if PATH_NAME.match(name) and not exists(name):
                errors.append(f"line {number}: no file {name}")
            elif TEST_NAME.match(name) and name.split(".")[0].endswith("Test") and name not in tests:
                errors.append(f"line {number}: no test {name}")
        # Scripts appear as links.
        for name in re.findall(r"testdata/([a-z0-9_]+)\.txt", line):
            if name not in scripts:
                errors.append(f"line {number}: no script {name}")
    return errors


def check_course(text, scripts, tests, read):
    """In the table of the lectures' words, each file must have our names, and each test must exist."""
    table = text.partition("# From the lectures to the code\n")[2].partition("\n#")[0]
    errors = check_overview(table, scripts, tests, read) if rows(table) else ["the table of words is missing"]
    for _, (_, ours, file, test) in rows(table)[1:]:
        words = re.findall(r"\w+", read(file.strip("`")))
        errors += [f"{file} lacks {name}" for name in NAME.findall(ours) if name.split("::")[-1] not in words]
        errors += [f"no test {name}" for name in NAME.findall(test) if TEST_NAME.match(name) and name not in tests]
    return errors


def check_faults(text, scripts, tests, mutations):
    """The table of other systems' faults in docs/internals/testing.md. For each fault there must be something that
    finds it."""
    errors = []
    for _, cells in rows(text.split("# Faults that others had\n")[1].partition("\n## ")[0]):
        names = NAME.findall(cells[-1])
        if cells[0] != "fault" and not names:
            errors.append(f"nothing finds: {cells[0]}")
        errors += [f"no test, script or mutation {name}" for name in names if name not in scripts | tests | mutations]
    return errors


def try_on_bad_pages():
    bad = {
        "a script that is none": ("| a | `other` |", "no script other"),
        "a test that is none": ("| a | `one` `S.No` |", "no test S.No"),
        "a file that is none": ("| a | `one` `src/none.cc` |", "no file src/none.cc"),
        "a rule without proof": ("| a | `one` |\n| b | |", "line 2: no script or test shows this rule"),
        "a rule that only code shows": ("| a | `one` |\n| b | `src/there.cc` |",
                                        "line 2: no script or test shows this rule"),
        "a script left out": ("| a | `S.T` |", "no rule names the script one"),
    }
    for what, (page, expected) in bad.items():
        errors, _ = check(page, {"one"}, {"S.T"}, lambda name: name == "src/there.cc")
        if not any(expected in error for error in errors):
            sys.exit(f"the test does not find {what}: {errors}")
    errors, count = check("| rule | shown by |\n|---|---|\n| a | `one` `S.T` `src/there.cc` |", {"one"}, {"S.T"},
                          lambda name: name == "src/there.cc")
    if errors or count != 1:
        sys.exit(f"the test refuses a good page: {errors}")
    errors = check_overview("`src/none.cc` `FooTest.Bar` testdata/none.txt `x.y`", set(), set(), lambda name: False)
    if len(errors) != 3:
        sys.exit(f"the test does not look at the running text: {errors}")
    errors = check_faults("## Faults that others had\n| fault | found by |\n"
                          "| a | `one` `S.T` `m` |\n| b | |\n| c | `x` |",
                          {"one"}, {"S.T"}, {"m"})
    if errors != ["nothing finds: b", "no test, script or mutation x"]:
        sys.exit(f"the test does not look at the faults: {errors}")
    found = tests_in("""// TEST(A, InAComment) {
TEST(B, Real) { const char* s = "/* \\\" // "; } /* TEST(C, InAComment) {
*/ TEST_P(D, AfterOne) { char c = '"'; } TEST_F(E, Last) {}
const char* kText = R"x(TEST(F, InAString))x"; TEST(G, DISABLED_Off) {}""")
    if found != {"B.Real", "D.AfterOne", "E.Last"}:
        sys.exit(f"the test takes these for tests: {found}")


def main():
    try_on_bad_pages()
    scripts = {path.stem for path in SCRIPTS.glob("*.txt")}
    tests = tests_of_the_tree()

    def exists(name):
        return (ROOT / name).exists()

    def read(name):
        return (ROOT / name).read_text() if exists(name) else ""

    errors, rules = check(RULES.read_text(), scripts, tests, exists)
    errors = [f"docs/internals/raft-rules.md: {error}" for error in errors]
    if rules < LEAST_RULES:
        errors.append(f"docs/internals/raft-rules.md: only {rules} rules")
    errors += [f"docs/internals/raft.md: {error}"
               for error in check_overview(OVERVIEW.read_text(), scripts, tests, exists)]
    errors += [f"{COURSE.name}: {error}" for error in check_course(COURSE.read_text(), scripts, tests, read)]
    mutations = set(re.findall(r'^    \{"([\w-]+)"', MUTATIONS.read_text(), re.MULTILINE))
    errors += [f"docs/internals/testing.md: {error}"
               for error in check_faults(FAULTS.read_text(), scripts, tests, mutations)]
    for error in errors:
        print(error)
    print(f"{rules} rules, {len(scripts)} scripts, {len(errors)} errors")
    return 1 if errors else 0


if __name__ == "__main__":
    sys.exit(main())
