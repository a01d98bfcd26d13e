#!/usr/bin/env python3
"""Runs everything that must pass before a release. It needs root, and about a day on two cores.

A step that has passed for the committed tree is not run again, so the same command resumes after an interruption.
A step fails if a test skips a case or retries without a fault, or if fresh seeds miss a situation that is not rare.
"""

import argparse
import concurrent.futures
import os
import pathlib
import random
import re
import shlex
import shutil
import subprocess
import sys
from collections.abc import Callable

import gaps
import previous_release

ROOT = pathlib.Path(__file__).resolve().parent.parent
SEEDS = 200
LIVES_MINUTES = 90
UPGRADE_MINUTES = 20
# These gaps fail no step: docs/internals/testing.md#before-a-release says why. The step `seeds` has its own rule for
# what is not reached.
ONLY_COUNTED = {gaps.SIM_SKIPPED, gaps.SIM_EXCUSED, gaps.SIM_NOT_REACHED, gaps.UNRACED, gaps.COMMAND_RETRIED}
NODE_FOLDER = ROOT / "build/new-node"


class StepFailed(Exception):
    pass


class Step:
    """One step of the proof of one tree. Its log, and the mark that it has passed, lie in `folder`."""

    def __init__(self, action: Callable[["Step"], None], folder: pathlib.Path) -> None:
        self.action, self.name = action, action.__name__
        self.log = folder / f"{self.name}.log"
        self.mark = folder / f"{self.name}.passed"
        # A command that takes hours notes here what it need not repeat after an interruption or a failure.
        self.progress = folder / f"{self.name}.progress"

    def call(self, *command: object) -> None:
        words = [str(word) for word in command]
        with open(self.log, "a", encoding="utf-8") as log:
            print("$", shlex.join(words), file=log, flush=True)
            status = subprocess.run(words, cwd=ROOT, stdin=subprocess.DEVNULL, stdout=log, stderr=log).returncode
        if status != 0:
            raise StepFailed(f"{shlex.join(words)} ended with status {status}")

    def run(self) -> str:
        """Returns the counts of the gaps that a release may have."""
        print(f"{self.name}: running, see {os.path.relpath(self.log)}", flush=True)
        self.log.parent.mkdir(parents=True, exist_ok=True)
        self.log.write_text("")
        self.mark.unlink(missing_ok=True)
        gaps.NOTES.unlink(missing_ok=True)
        self.action(self)
        self.progress.unlink(missing_ok=True)
        found = gaps.in_output(self.log.read_text(errors="replace"))
        found.update({kind: counts.total() for kind, counts in gaps.noted().items()})
        if kinds := found.keys() - ONLY_COUNTED:
            raise StepFailed(f"it has {' and '.join(sorted(kinds))}")
        return ", ".join(f"{count} {kind}" for kind, count in found.items())


def lint(step: Step) -> None:
    """format, layers, scripts, and clang-tidy on all files"""
    step.call("./x", "lint", "--all")


def tests(step: Step) -> None:
    """all unit and integration tests, and the fixed seeds"""
    step.call("./x", "test", "--all")


def simulators() -> list[list[str]]:
    """The options of each simulator that has fixed seeds."""
    return [options.split() for path in sorted(ROOT.glob("sim/**/CMakeLists.txt"))
            for options in re.findall(r"(?m)^\s*cairn_seeds\(\w+ \d+ \d+(.*)\)", path.read_text(encoding="utf-8"))]


def missed_situations(output: str) -> list[str]:
    """The simulators may miss nothing but a RARE_PROBE."""
    rare = {f"it never happened that {branch}" for path in ROOT.glob("src/**/*.cc")
            for branch in re.findall(r'RARE_PROBE\("\w+",\s*"([^"]+)"', path.read_text(encoding="utf-8"))}
    return sorted(set(re.findall(r"(?m)^not reached: (.*)$", output)) - rare)


def seeds(step: Step) -> None:
    """fresh seeds of each simulator"""
    step.call("./x", "sim", "--help")  # builds it
    first = random.randrange(10**6, 10**12)
    command = ["build/release/sim/cairn-sim", f"--seeds={first}..{first + SEEDS - 1}", "--quiet", "--twice-every=50"]

    def failure_of(options: list[str]) -> str:
        try:
            step.call(*command, *options)
        except StepFailed as failure:  # it would make the pool drop the simulators that still wait
            return str(failure)
        return ""
    with concurrent.futures.ThreadPoolExecutor(len(os.sched_getaffinity(0))) as pool:
        failures = list(filter(None, pool.map(failure_of, simulators())))
    if missed := missed_situations(step.log.read_text(errors="replace")):
        failures.append(f"in {SEEDS} seeds of a simulator, {'; '.join(missed)}")
    if failures:
        raise StepFailed("; ".join(failures))


def lives(step: Step) -> None:
    """random lives of real clusters"""
    step.call("./x", "lives", f"--minutes={LIVES_MINUTES}", "--strict")


def upgrade(step: Step) -> None:
    """lives that begin on the previous release's own binary, and upgrade one machine at a time"""
    step.call("./x", "deps")
    step.call(sys.executable, "-B", previous_release.__file__)
    # No --strict: so few lives would miss some kind of step by chance.
    step.call("./x", "lives", f"--minutes={UPGRADE_MINUTES}", f"--previous={previous_release.PROGRAMS}/cairn")


def hosts(step: Step) -> None:
    """the package under systemd, and the image under Docker and a kubelet, beginning with the previous release's"""
    step.call("./x", "endurance", "--systemd")
    step.call("./x", "endurance", "--containers")


def nfs(step: Step) -> None:
    """Linux's own NFS client works through takeovers of an export"""
    step.call("./x", "endurance", "--nfs")


def arm64(step: Step) -> None:
    """the packages for arm64, and under qemu its unit tests, the recorded data, and a cluster with x86 members"""
    step.call("./x", "package", "--arch", "arm64")
    step.call("./x", "endurance", "--arm64")
    step.call("./x", "endurance", "--arm64", "--only", "cluster", "--page-size", "65536")


def mutations(step: Step) -> None:
    """a test finds each planted bug"""
    step.call("./x", "mutations", "--finds=1", f"--resume={step.progress}")


def sanitizers(step: Step) -> None:
    """unit tests and simulators with AddressSanitizer and UndefinedBehaviorSanitizer"""
    step.call("./x", "test", "asan")


def races(step: Step) -> None:
    """the integration tests on members with several loops and ThreadSanitizer"""
    step.call("./x", "races")


def fuzzers(step: Step) -> None:
    """random input for each parser"""
    step.call("./x", "fuzz", f"--resume={step.progress}")


ACTIONS = (lint, tests, seeds, lives, upgrade, hosts, nfs, arm64, mutations, sanitizers, races, fuzzers)


def new_node() -> str:
    """A Node with node:sqlite, which Debian 12 lacks. It stays out of PATH, because better-sqlite3 is compiled for the
    Node there."""
    ours = str(NODE_FOLDER / "bin/node")
    for name in (os.environ.get("CAIRN_NEW_NODE", "node"), ours):
        node = shutil.which(name)
        if node and subprocess.run([node, "-e", "require('node:sqlite')"], capture_output=True).returncode == 0:
            return node
    command = ["micromamba", "create", "--quiet", "--yes", "--prefix", str(NODE_FOLDER), "--override-channels",
               "--channel", "conda-forge", "nodejs>=22.13,<23"]
    if not shutil.which("micromamba") or subprocess.run(command).returncode != 0:
        sys.exit("the steps tests and races need Node 22.13 or later, and micromamba is missing or has failed. "
                 "Install micromamba, or set CAIRN_NEW_NODE to the path of such a Node")
    return ours


def committed_tree() -> str:
    """The id of the tree in the checkout. A result would prove nothing about files that no commit has."""
    if changes := subprocess.check_output(["git", "status", "--short"], cwd=ROOT, text=True):
        sys.exit(f"./x release proves a commit. Commit or remove these changes first:\n{changes.rstrip()}")
    return subprocess.check_output(["git", "rev-parse", "--short=12", "HEAD^{tree}"], cwd=ROOT, text=True).strip()


def prove(steps: list[Step], names: list[str], tree: str) -> bool:
    """Runs the named steps, or else those that have not passed. One night should show all failures, so it goes on."""
    chosen = [step for step in steps if (step.name in names if names else not step.mark.exists())]
    if any(step.action in (tests, races) for step in chosen):
        os.environ["CAIRN_NEW_NODE"] = new_node()
    for step in chosen:
        try:
            counts = step.run()
        except StepFailed as failure:
            print(f"{step.name}: FAILED: {failure}", flush=True)
            continue
        if committed_tree() != tree:
            sys.exit(f"the checkout has changed during the step {step.name}: start again")
        step.mark.touch()
        print(f"{step.name}: passed" + (f", with {counts}" if counts else ""), flush=True)
    left = [step.name for step in steps if not step.mark.exists()]
    rest = f"; still to pass: {' '.join(left)}" if left else ""
    print(f"{len(steps) - len(left)} of {len(steps)} steps have passed{rest}")
    return all(step.mark.exists() for step in chosen)


def main() -> int:
    known = {action.__name__: action.__doc__ for action in ACTIONS}
    parser = argparse.ArgumentParser(
        prog="./x release", description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter,
        epilog="steps:\n" + "\n".join(f"  {name:12}{what}" for name, what in known.items()))
    parser.add_argument("steps", nargs="*", metavar="STEP", help="run only these, even if they have passed")
    names = parser.parse_args().steps
    if unknown := [name for name in names if name not in known]:
        parser.error(f"there is no step {unknown[0]}; choose from {', '.join(known)}")
    if not names and os.geteuid() != 0:
        sys.exit("./x release needs root, because the tests of mounts, disks and packages would be skipped otherwise")
    tree = committed_tree()
    return 0 if prove([Step(action, ROOT / "build/proof" / tree) for action in ACTIONS], names, tree) else 1


if __name__ == "__main__":
    try:
        sys.exit(main())
    except KeyboardInterrupt:
        sys.exit("interrupted; the same command resumes with this step")
