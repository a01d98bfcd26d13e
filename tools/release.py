#!/usr/bin/env python3
"""Runs what must pass before a release, beside ./x ci. It needs root.

Open findings run first, and block the release until they pass. A step that has passed runs again only when a file that
it reads has changed, so the same command resumes after an interruption. See docs/internals/testing.md#before-a-release.
"""

import argparse
import dataclasses
import hashlib
import json
import math
import os
import pathlib
import subprocess
import sys
import time
from collections.abc import Callable

import checks
import gaps
import runner
from checks import ROOT, Check
from children import Children
from runner import duration, say

RESULTS = ROOT / "build/proof"
# A step fails if it takes this many times its budget.
SLOW_MACHINE = 1.7
# A test that has one of these has looked away. The page says why the other gaps fail no step.
FORBIDDEN_GAPS = {gaps.SKIPPED, gaps.RETRIED, gaps.STARVED}
# The tests with the most traffic between threads. `./x hunt` runs all.
THREADED_TESTS = "(crash|services|loops|watch|zookeeper|s3_append)$"

# Git's pathspecs. No step reads tests/hunt, so a new finding voids no result. The program also holds the manual, for
# its console, but only the step `package` depends on that.
EVERY_STEP = ("x", "tools/x", "CMakeLists.txt", "CMakePresets.json", "cmake", "include", "proto", "src", ":!*_test.cc",
              *(f"tools/{name}.py" for name in ("release", "checks", "runner", "children", "gaps")))
CLUSTERS = ("tests/integration", "tools/local_cluster.py")
HARNESS = (*CLUSTERS, ":!*_test.py")
LIVES = ("tests/lives", *HARNESS)


@dataclasses.dataclass(frozen=True)
class Step:
    name: str
    what: str
    minutes: float  # its budget, without builds
    checks: Callable[[float], list[Check]]  # for a budget in seconds
    reads: tuple[str, ...]


def in_equal_shares(make: Callable[[float], list[Check]]) -> Callable[[float], list[Check]]:
    """The rest of the budget is for each check's start, and for its last case."""
    return lambda seconds: make(0.85 * seconds / math.ceil(len(make(0)) / runner.CORES))


def package(seconds: float) -> list[Check]:
    # As in ./x package.
    fits = [*checks.PYTHON, "packaging/pgo.py", "fits", "packaging/profile.tar.xz", os.environ.get("CXX", "c++")]
    preset = "package" if subprocess.run(fits, cwd=ROOT).returncode == 0 else "release"
    return [Check("package/debian", ("./x", "package"), seconds,
                  checks.build(preset, "cairn-portable", "cairn-sqlite", "cairn_libraries"))]


STEPS = (
    Step("seeds", "fresh seeds, with equal time for each simulator", 20, in_equal_shares(checks.seeds),
         ("sim", "tests/expensive_checks.cc")),
    Step("lives", "random lives of real clusters", 15, lambda seconds: [checks.lives(seconds, upgrade=False)], LIVES),
    Step("upgrade", "lives that begin on the previous release, and upgrade one machine at a time", 15,
         lambda seconds: [checks.lives(seconds, upgrade=True)], (*LIVES, "tools/previous_release.py")),
    Step("races", "some integration tests, on members with several loops and ThreadSanitizer", 15,
         lambda seconds: [checks.races("some", THREADED_TESTS, seconds / 60)],
         (*CLUSTERS, "tests/compatibility", "examples/pair/tickets.c")),
    Step("fuzzers", "random input, with equal time for each parser", 10, in_equal_shares(checks.fuzzers),
         ("fuzz", "tools/fuzz.py")),
    Step("package", "the Debian packages and the portable binary", 5, package,
         ("packaging", "examples", "docs", "README.md", "LICENSE")),
    Step("systemd", "the package under systemd, beginning with the previous release's", 20,
         lambda seconds: [checks.on_hosts("systemd/year", "--systemd", seconds / 60)],
         ("packaging", "tests/hosts", *HARNESS, "tools/previous_release.py")),
)


def git(*words: str) -> str:
    return subprocess.check_output(["git", *words], cwd=ROOT, text=True)


def uncommitted(step: Step) -> str:
    return git("status", "--short", "--", *EVERY_STEP, *step.reads)


def result_file(step: Step) -> pathlib.Path:
    """It exists if the step has passed on the files that it now reads."""
    ids = git("ls-files", "--stage", "--", *EVERY_STEP, *step.reads)
    return RESULTS / f"{step.name}-{hashlib.sha256(ids.encode()).hexdigest()[:16]}.json"


def has_passed(step: Step) -> bool:
    return result_file(step).exists() and not uncommitted(step)


def run_step(step: Step, run: runner.Runner) -> str:
    """Returns why it has failed, or nothing."""
    result = result_file(step)
    result.unlink(missing_ok=True)
    wanted = step.checks(60 * step.minutes)
    builds = run.build(wanted)
    began, limit_s = time.monotonic(), 60 * step.minutes * SLOW_MACHINE
    runs = list(run.run(wanted, limit_s))
    seconds = time.monotonic() - began
    if failed := [each.check.name for each in runs if each.verdict == runner.FAILED]:
        return " ".join(failed)
    if sum(each.verdict == runner.PASSED for each in runs) < len(wanted):
        return "it was interrupted" if run.children.interrupted else f"it needs more than {duration(limit_s)}"
    for each in runs:
        if kinds := gaps.in_output(each.output).keys() & FORBIDDEN_GAPS:
            return f"it has {' and '.join(sorted(kinds))}; see {os.path.relpath(each.log)}"
    if result != result_file(step) or uncommitted(step):
        return "its files have changed meanwhile"
    RESULTS.mkdir(parents=True, exist_ok=True)
    result.write_text(json.dumps({"commit": git("rev-parse", "--short", "HEAD").strip(), "seconds": seconds,
                                  "builds": builds}, indent=1), encoding="utf-8")
    return ""


def replay_findings(replays: list[Check], run: runner.Runner) -> None:
    try:
        run.build(replays)
        list(run.run(replays, math.inf))
    except runner.BuildFailed as failure:
        say(f"the findings cannot run: {failure}")


def report(steps: tuple[Step, ...]) -> None:
    results = {step.name: json.loads(result_file(step).read_bytes()) for step in steps if has_passed(step)}
    for step in steps:
        if result := results.get(step.name):
            say(f"{step.name:8} passed in {duration(result['seconds'])} of {step.minutes:g} min, at {result['commit']}")
            for title, seconds in result["builds"].items():
                say(f"{'':8}   after {duration(seconds)} for {title}")
        else:
            say(f"{step.name:8} has not passed")
    say(f"{len(results)} of {len(steps)} steps have passed, in "
        f"{duration(sum(result['seconds'] for result in results.values()))} without their builds")


def prove(steps: tuple[Step, ...], names: list[str], replays: list[Check], run: runner.Runner) -> bool:
    """Runs the named steps, or else those that have not passed. One run should show all failures, so it goes on."""
    chosen = [step for step in steps if (step.name in names if names else not has_passed(step))]
    if changes := sorted({line for step in chosen for line in uncommitted(step).splitlines()}):
        sys.exit("\n".join(["./x release proves a commit. Commit or remove these changes first:", *changes]))
    replay_findings(replays, run)
    for step in chosen:
        if run.children.interrupted:
            break
        say(f"step {step.name}: {step.what}; {step.minutes:g} min")
        try:
            failure = run_step(step, run)
        except runner.BuildFailed as error:
            failure = str(error)
        say(f"step {step.name}: " + (f"FAILED: {failure}" if failure else "passed"))
    report(steps)
    blocked = runner.report_findings()
    return not (blocked or run.children.interrupted) and all(map(has_passed, chosen if names else steps))


def main() -> int:
    parser = argparse.ArgumentParser(
        prog="./x release", description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter,
        epilog="steps, with their minutes:\n" + "\n".join(f"  {s.name:8}{s.minutes:3}  {s.what}" for s in STEPS))
    parser.add_argument("steps", nargs="*", metavar="STEP", help="run only these, even if they have passed")
    names = parser.parse_args().steps
    known = [step.name for step in STEPS]
    if unknown := [name for name in names if name not in known]:
        parser.error(f"there is no step {unknown[0]}; choose from {', '.join(known)}")
    if os.geteuid() != 0 and not (names and set(names) <= {"seeds", "fuzzers", "package"}):
        sys.exit("./x release needs root for mounts and namespaces. Only seeds, fuzzers and package run without it")
    with runner.take_checkout(), Children() as children:
        return 0 if prove(STEPS, names, runner.replays(checks.all_checks(60)), runner.Runner(children)) else 1


if __name__ == "__main__":
    sys.exit(main())
