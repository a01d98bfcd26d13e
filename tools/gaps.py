#!/usr/bin/env python3
"""Counts the tests that have passed and failed, and what they have left out.

ctest calls a program passed even if it has skipped all its cases, and hides its output. So `./x` notes the results and
gaps after each run of ctest, and sums them up at its end. release.py decides which gaps fail a release.
"""

import argparse
import collections
import os
import pathlib
import re
from collections.abc import Container

NOTES = pathlib.Path(__file__).resolve().parent.parent / "build/gaps.txt"
LOG = NOTES.with_name("test-counts.log")
SKIPPED, RETRIED, UNSANITIZED = "skipped cases", "retries without a fault", "tests not run with sanitizers"
UNRACED = "tests not run with ThreadSanitizer"
SIM_SKIPPED, SIM_EXCUSED = "checks skipped by simulators", "expected refusals under injected faults"
SIM_NOT_REACHED = "situations not reached by simulators"
STARVED, COMMAND_RETRIED = "errors put down to a starved machine", "retries of commands without a fault"
LIVES_LAST_LINE = r"^\d+ lives passed, \d+ failed;.*"  # tests/lives/__main__.py
SIM_LAST_LINE = r"^\d+ seeds, \d+ failed,.*"  # sim/main.cc
SIGNS = (
    (SKIPPED, r"^OK \(skipped=(\d+)"),  # unittest
    (SKIPPED, r"^\[  SKIPPED \] (\d+) tests?, listed below"),  # GoogleTest
    (RETRIED, r"^(\d+) retries without a fault:"),  # tests/integration/retries.py
    (UNRACED, rf"^no race was seen, with (\d+) {UNRACED}"),  # ./x races
    (SIM_SKIPPED, rf"{SIM_LAST_LINE} (\d+) skipped,"),
    (SIM_EXCUSED, rf"{SIM_LAST_LINE} (\d+) excused,"),
    (SIM_NOT_REACHED, rf"{SIM_LAST_LINE} (\d+) not reached,"),
    (STARVED, rf"{LIVES_LAST_LINE} (\d+) {STARVED},"),
    (COMMAND_RETRIED, rf"{LIVES_LAST_LINE} (\d+) {COMMAND_RETRIED},"),
)
# tests/integration/production.py prints these two.
CLUSTERS, PRODUCTION = "test clusters", "test clusters had several loops, TLS and users"
PASSED, FAILED = "passed", "failed"
NO_GAPS = (CLUSTERS, PRODUCTION, PASSED, FAILED)
# The machine causes these, so its user should see them. Every run has the others, which go only into LOG.
SHOWN = (SKIPPED, RETRIED, UNSANITIZED)


def in_output(text: str) -> collections.Counter[str]:
    """How many gaps of each kind the output of test programs admits."""
    found: collections.Counter[str] = collections.Counter()
    for kind, sign in SIGNS:
        found[kind] += sum(map(int, re.findall(sign, text, re.MULTILINE)))
    return +found


def note(test: str, kind: str, count: int = 1) -> None:
    with open(NOTES, "a", encoding="utf-8") as notes:
        notes.write(f"{test}\t{kind}\t{count}\n")


def note_ctest_log(log: str, failed: Container[str] = ()) -> None:
    _, *parts = re.split(r"(?m)^\d+/\d+ Testing: (.*)$", log)
    for test, output in zip(parts[::2], parts[1::2]):
        note(test, FAILED if test in failed else PASSED)
        for kind, count in in_output(output).items():
            note(test, kind, count)
        for some, of in re.findall(rf"(?m)^(\d+) of (\d+) {PRODUCTION}$", output):
            note(test, PRODUCTION, int(some))
            note(test, CLUSTERS, int(of))


def note_ctest_run(folder: pathlib.Path) -> None:
    def text_of(name: str) -> str:
        log = folder / "Testing/Temporary" / name
        return log.read_text(errors="replace") if log.exists() else ""
    # The first log even calls a test passed whose program is missing.
    note_ctest_log(text_of("LastTest.log"), re.findall(r"(?m)^\d+:(.*)$", text_of("LastTestsFailed.log")))


def read_notes() -> dict[str, collections.Counter[str]]:
    """For each kind that has occurred, the counts by test."""
    found: dict[str, collections.Counter[str]] = collections.defaultdict(collections.Counter)
    for line in NOTES.read_text(encoding="utf-8").splitlines() if NOTES.exists() else []:
        test, kind, count = line.split("\t")
        found[kind][test] += int(count)
    return dict(found)


def noted() -> dict[str, collections.Counter[str]]:
    """The gaps among the notes."""
    return {kind: tests for kind, tests in read_notes().items() if kind not in NO_GAPS}


def describe(kind: str, tests: collections.Counter[str]) -> str:
    return f"{tests.total()} {kind}: {' '.join(tests)}"


def all_counts() -> str:
    lines = [describe(kind, tests) for kind, tests in noted().items()]
    if CLUSTERS in (notes := read_notes()):
        lines.append(f"{notes[PRODUCTION].total()} of {notes[CLUSTERS].total()} {PRODUCTION}")
    return "".join(f"{line}\n" for line in lines)


def closing_lines(status: int) -> list[str]:
    """`status`: that with which ./x ends."""
    notes = collections.defaultdict(collections.Counter, read_notes())
    lines = [describe(kind, notes[kind]) for kind in SHOWN if notes[kind]]
    if notes[FAILED]:
        lines.append(f"failed: {' '.join(sorted(notes[FAILED]))}")
    elif status != 0:
        lines.append("x: this run has failed, though not in a test: see above")
    return [*lines, f"{notes[PASSED].total()} {PASSED}, {notes[FAILED].total()} {FAILED}"]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    action = parser.add_mutually_exclusive_group(required=True)
    action.add_argument("folder", nargs="?", type=pathlib.Path, help="note ctest's last run in this folder")
    action.add_argument("--status", type=int, help="sum up the notes of a run that ends with this exit status")
    options = parser.parse_args()
    if options.folder is None:
        LOG.write_text(counts := all_counts(), encoding="utf-8")
        if counts:
            print(f"further counts are in {os.path.relpath(LOG)}")
        print(*closing_lines(options.status), sep="\n")
    else:
        note_ctest_run(options.folder)


if __name__ == "__main__":
    main()
