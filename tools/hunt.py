#!/usr/bin/env python3
"""Spends a given time on the checks that take too long for CI. Builds do not count, and Ctrl-C stops it at any moment.

Open findings run first, then the checks of changed code, then those that have waited longest.
It fails if a check fails, if a finding stays open, or if it has run no check. See docs/internals/testing.md#the-hunt.
"""

import argparse
import collections
import dataclasses
import functools
import json
import math
import os
import random
import subprocess
import sys
import time
from typing import NamedTuple

import checks
import findings
import runner
from checks import ROOT, Check
from children import GRACE_S, Children
from runner import duration, say

HISTORY = runner.FOLDER / "history.json"
# Each hunt begins with a planted bug of Raft and one of objects. Passing seeds mean little if these are not found.
CANARIES = ("mutations/match-by-heartbeat", "mutations/objects-append-not-synced")
# For a check that has never run here, the code of this many commits counts as changed.
RECENT_COMMITS = 30


class Past(NamedTuple):
    """A check's last run in this checkout."""

    commit: str = ""
    when: float = 0  # in seconds since 1970
    seconds: float = 0


def git(*words: str) -> str:
    """Nothing after an error: a rebase may have removed a commit, and a source archive has none."""
    return subprocess.run(["git", *words], cwd=ROOT, capture_output=True, text=True).stdout


@functools.cache
def changes_since(commit: str) -> list[list[str]]:
    """The paths of each change. The uncommitted one is first, and then the newest."""
    known = commit and git("rev-parse", "--verify", f"{commit}^{{commit}}")
    log = git("log", "--name-only", "--format=%x00", f"{commit}..HEAD" if known else f"-{RECENT_COMMITS}")
    return [paths.split() for paths in (git("diff", "--name-only", "HEAD") + log).split("\0")]


def by_urgency(wanted: list[Check], history: dict[str, Past]) -> list[Check]:
    # Among equals the kinds take turns, or hundreds of mutations would crowd out the two checks with lives.
    turns: collections.Counter[str] = collections.Counter()

    def rank(check: Check) -> tuple[bool, float, float, int]:
        past = history.get(check.name, Past())
        change = next((age for age, paths in enumerate(changes_since(past.commit))
                       if any(path.startswith(check.near) for path in paths)), math.inf)
        turns[check.kind] += 1
        return (False, 0, 0, 0) if check.name in CANARIES else (True, change, past.when, turns[check.kind])
    return sorted(random.sample(wanted, len(wanted)), key=rank)


def next_batch(queue: list[Check], seconds: float) -> list[Check]:
    """Fills the time from the front of the queue. Returns the first of those checks, and the others of its kind."""
    planned, core_seconds = [], seconds * runner.CORES
    for check in queue:
        cost = check.seconds * (runner.CORES if check.alone else 1)
        if check.seconds < seconds and cost < core_seconds:
            planned.append(check)
            core_seconds -= cost
    return [check for check in planned
            if check.kind == planned[0].kind and (check.case is None) == (planned[0].case is None)]


class Hunt:
    def __init__(self, run: runner.Runner) -> None:
        self.runner = run
        saved = json.loads(HISTORY.read_bytes()) if HISTORY.exists() else {}
        self.history = {name: Past(*past) for name, past in saved.items()}
        self.commit = git("rev-parse", "HEAD").strip()
        self.ended: list[runner.Run] = []  # with a verdict
        self.spent_s = self.building_s = 0.0
        self.unbuilt = False

    def with_known_time(self, check: Check) -> Check:
        seconds = self.history.get(check.name, Past()).seconds
        return dataclasses.replace(check, seconds=seconds) if seconds and not check.fresh else check

    def note(self, run: runner.Run) -> None:
        check, past = run.check, self.history.get(run.check.name, Past())
        if run.verdict == runner.FAILED and not run.cases and not check.case:
            findings.add(check.name, "")
        if run.verdict == runner.STOPPED:  # it keeps its place in the queue
            self.history[check.name] = past._replace(seconds=max(run.seconds, check.seconds))
        else:
            self.ended.append(run)
            if not check.case:
                seconds = run.seconds if run.verdict == runner.PASSED else past.seconds
                self.history[check.name] = Past(self.commit, time.time(), seconds)
        HISTORY.write_text(json.dumps(self.history), encoding="utf-8")

    def spend(self, queue: list[Check], seconds: float) -> None:
        queue = list(map(self.with_known_time, queue))
        while not self.runner.children.interrupted:
            left_s = seconds - self.spent_s
            if left_s < seconds / 10:  # a build can take an hour, which the last minutes are not worth
                queue = [check for check in queue if self.runner.built.issuperset(check.builds)]
            if not (batch := next_batch(queue, left_s)):
                break
            queue = [check for check in queue if check not in batch]
            try:
                self.building_s += sum(self.runner.build(batch).values())
            except runner.BuildFailed as failure:
                say(str(failure))
                self.unbuilt = True
                queue = [check for check in queue if check.kind != batch[0].kind]
                continue
            began = time.monotonic()
            for run in self.runner.run(batch, left_s):
                self.note(run)
                if run.verdict == runner.PASSED and run.check.fresh and run.check.case is None:
                    queue.append(run.check)
            self.spent_s += time.monotonic() - began

    def report(self, wanted: list[Check]) -> bool:
        """Returns whether the hunt has passed."""
        reached = {run.check.name for run in self.ended if not run.check.case}
        for kind, count in collections.Counter(check.kind for check in wanted).items():
            if left := [check.name.partition("/")[2] for check in wanted
                        if check.kind == kind and check.name not in reached]:
                say(f"not reached: {len(left)} of {count} {kind}: {' '.join(left[:5])}{' ...' if left[5:] else ''}")
        blocked = runner.report_findings()
        failed = sum(run.verdict == runner.FAILED for run in self.ended)
        say(f"{len(self.ended) - failed} checks passed, {failed} failed, in {duration(self.spent_s)}, "
            f"beside {duration(self.building_s)} of builds{'; a build has failed' if self.unbuilt else ''}")
        if not (self.ended or self.unbuilt or self.runner.children.interrupted):
            say("FAILED: no check has ended in this time; raise --minutes")
        return bool(self.ended) and not (failed or blocked or self.unbuilt)


def hunt(wanted: list[Check], replays: list[Check], seconds: float, run: runner.Runner) -> bool:
    state = Hunt(run)
    wanted = by_urgency(wanted, state.history)
    # A finding without a case is the check itself.
    queue = replays + [check for check in wanted if dataclasses.replace(check, case="") not in replays]
    if os.geteuid() != 0 and (kinds := sorted({check.kind for check in queue if check.needs_root})):
        say(f"these need root, and are left out: {' '.join(kinds)}")
        queue = [check for check in queue if not check.needs_root]
    for check in queue:
        if check.lacks:
            say(f"{check.name} needs {check.lacks}, and is left out")
    state.spend([check for check in queue if not check.lacks], seconds)
    return state.report(wanted)


def main() -> int:
    kinds = list(dict.fromkeys(check.kind for check in checks.all_checks(0)))
    parser = argparse.ArgumentParser(prog="./x hunt", description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--minutes", type=float, required=True, metavar="N", help="for the checks, without builds")
    parser.add_argument("--only", type=lambda text: text.split(","), default=kinds, metavar="KINDS",
                        help=f"some of {','.join(kinds)}")
    options = parser.parse_args()
    if not 0 < options.minutes < math.inf:
        parser.error("--minutes must be a number above 0")
    if unknown := [kind for kind in options.only if kind not in kinds]:
        parser.error(f"there is no kind '{unknown[0]}'; choose from {', '.join(kinds)}")
    known = checks.all_checks(turn_s=min(max(3 * options.minutes, 5), 600))
    with runner.take_checkout(), Children() as children:
        wanted, replays = ([check for check in some if check.kind in options.only]
                           for some in (known, runner.replays(known)))
        passed = hunt(wanted, replays, 60 * options.minutes - GRACE_S, runner.Runner(children))
        return 0 if passed else 1


if __name__ == "__main__":
    sys.exit(main())
