#!/usr/bin/env python3
"""Counts what a run of tests has left out.

ctest calls a program passed even if it has skipped all its cases, and hides its output. So `./x` notes the gaps after
each run of ctest, and counts them in its last line. That line also says how many test clusters were like those in
production. release.py decides which gaps fail a release.
"""

import argparse
import collections
import pathlib
import re

NOTES = pathlib.Path(__file__).resolve().parent.parent / "build/gaps.txt"
SKIPPED, RETRIED, UNSANITIZED = "skipped cases", "retries without a fault", "tests not run with sanitizers"
UNRACED = "tests not run with ThreadSanitizer"
SIM_SKIPPED, SIM_EXCUSED = "checks skipped by simulators", "failures excused by simulators"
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
# These two are noted like gaps, but are none. tests/integration/production.py prints them.
CLUSTERS, PRODUCTION = "test clusters", "test clusters had several loops, TLS and users"


def in_output(text: str) -> collections.Counter[str]:
    """How many gaps of each kind the output of test programs admits."""
    found: collections.Counter[str] = collections.Counter()
    for kind, sign in SIGNS:
        found[kind] += sum(map(int, re.findall(sign, text, re.MULTILINE)))
    return +found


def note(test: str, kind: str, count: int = 1) -> None:
    with open(NOTES, "a", encoding="utf-8") as notes:
        notes.write(f"{test}\t{kind}\t{count}\n")


def note_ctest_log(log: str) -> None:
    _, *parts = re.split(r"(?m)^\d+/\d+ Testing: (.*)$", log)
    for test, output in zip(parts[::2], parts[1::2]):
        for kind, count in in_output(output).items():
            note(test, kind, count)
        for some, of in re.findall(rf"(?m)^(\d+) of (\d+) {PRODUCTION}$", output):
            note(test, PRODUCTION, int(some))
            note(test, CLUSTERS, int(of))


def read_notes() -> dict[str, collections.Counter[str]]:
    """For each kind that has occurred, the counts by test."""
    found: dict[str, collections.Counter[str]] = collections.defaultdict(collections.Counter)
    for line in NOTES.read_text(encoding="utf-8").splitlines() if NOTES.exists() else []:
        test, kind, count = line.split("\t")
        found[kind][test] += int(count)
    return dict(found)


def noted() -> dict[str, collections.Counter[str]]:
    """The gaps among the notes."""
    return {kind: tests for kind, tests in read_notes().items() if kind not in (CLUSTERS, PRODUCTION)}


def summary() -> str:
    found = noted()
    details = [f"{kind}: {' '.join(tests)}" for kind, tests in found.items()]
    counts = ", ".join(f"{tests.total()} {kind}" for kind, tests in found.items())
    last = f"all tests passed, with {counts or 'nothing skipped'}"
    if CLUSTERS in (notes := read_notes()):
        last += f"; {notes[PRODUCTION].total()} of {notes[CLUSTERS].total()} {PRODUCTION}"
    return "\n".join([*details, last])


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("folder", nargs="?", type=pathlib.Path,
                        help="note the gaps of ctest's last run in this folder; without it, print the summary")
    if folder := parser.parse_args().folder:
        note_ctest_log((folder / "Testing/Temporary/LastTest.log").read_text(errors="replace"))
    else:
        print(summary())


if __name__ == "__main__":
    main()
