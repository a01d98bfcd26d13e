"""Drives real clusters through random steps of operators and random faults, while clients use all services.

It checks that acknowledged data is there, that nobody has more permissions than were granted, that the newest backup
restores, and that HEALTHY is true. Each life has namespaces of its own, so this needs root.
See docs/internals/testing.md#lives."""

import argparse
import collections
import concurrent.futures
import dataclasses
import itertools
import json
import os
import pathlib
import random
import shutil
import signal
import subprocess
import sys
import tempfile
import threading
import time

from . import ROOT, plan as plans
from .model import RUNNER, Failure
from .steps import STEPS

# A life ends with the first process of its namespace. That is a shell, which no mount can hold up.
ISOLATED = ["unshare", "--mount", "--net", "--pid", "--fork", "--kill-child", "--mount-proc",
            "sh", "-c", '"$@"; exit', "sh"]


@dataclasses.dataclass
class Outcome:
    folder: pathlib.Path
    failures: list[Failure]
    round: int = 0  # the last that was begun
    cpu_s: float = 0
    counts: dict = dataclasses.field(default_factory=dict)


class Campaign:
    def __init__(self, options):
        self.options = options
        self.counts = collections.Counter()
        self.lock = threading.Lock()
        # The lives read from this pipe. Nobody writes to it, so they see its end when this process has ended.
        self.lifeline, _ = os.pipe()

    def play(self, plan):
        folder = pathlib.Path(tempfile.mkdtemp(prefix=f"{plan.seed}-", dir=self.options.folder))
        (folder / "plan.json").write_text(plan.to_json())
        (folder / "story.txt").touch()
        binaries = filter(None, [self.options.binary, self.options.previous])
        with open(folder / "runner.log", "wb") as log:
            subprocess.run([*ISOLATED, sys.executable, "-Bm", "lives.life", folder, *binaries], check=False,
                           stdin=self.lifeline, stdout=log, stderr=log, start_new_session=True,
                           env={"PATH": f"{os.environ['PATH']}:/usr/sbin", "PYTHONPATH": ROOT / "tests"})
        if not (folder / "outcome.json").exists():
            return Outcome(folder, [Failure(RUNNER, (folder / "runner.log").read_text(), 0)])
        fields = json.loads((folder / "outcome.json").read_text())
        failures = [Failure(*each) for each in fields.pop("failures")]
        return Outcome(folder, failures, **fields)

    def show_failure(self, title, outcome):
        previous = f" --previous={self.options.previous}" if self.options.previous else ""
        lines = [f"{title} in round {each.round}, check '{each.check}': {each.text}\n" for each in outcome.failures]
        print(f"{(outcome.folder / 'story.txt').read_text()}{''.join(lines)}"
              f"  logs:   {outcome.folder}\n"
              f"  replay: ./x lives --replay={outcome.folder}/plan.json --binary={self.options.binary}{previous}")

    def shorten(self, plan, failure):
        found = []

        def fails(shorter):
            outcome = self.play(shorter)
            checks = [each.check for each in outcome.failures]
            if not checks:
                shutil.rmtree(outcome.folder)
            elif failure.check in checks:
                found.append(outcome)
            else:
                print(f"seed {plan.seed}: a shorter life fails the check '{checks[0]}'; see {outcome.folder}")
            return failure.check in checks
        played = dataclasses.replace(plan, rounds=plan.rounds[:failure.round])
        shortest = plans.shorten(played, fails, self.options.shorten)
        if found:
            self.show_failure(f"seed {plan.seed}, shortened to {len(shortest.moves())} of {len(played.moves())} steps, "
                              "fails", found[-1])
        else:
            print(f"seed {plan.seed}: no shorter life was found")

    def judge(self, plan):
        began_s = time.monotonic()
        outcome = self.play(plan)
        with self.lock:
            self.counts.update(outcome.counts)
            self.counts["failed" if outcome.failures else "passed"] += 1
            self.counts["unplayed"] += sum(map(len, plan.rounds[outcome.round:]))
        if outcome.failures:
            self.show_failure(f"seed {plan.seed} FAILED", outcome)
            last = outcome.failures[-1]  # frequent failures come early, and are easy to meet again
            if self.options.shorten and last.check != RUNNER:
                self.shorten(plan, last)
        else:
            print(f"seed {plan.seed} passed: {len(plan.moves())} steps in {time.monotonic() - began_s:.0f} s, "
                  f"with {outcome.cpu_s:.0f} s of CPU")
            if starved := outcome.counts.get("starved"):
                print(f"  the machine's load has excused {starved} of its calls; see {outcome.folder}/story.txt")
            elif not self.options.keep:
                shutil.rmtree(outcome.folder)

    def plans(self):
        options = self.options
        if options.replay:
            yield from itertools.repeat(plans.Plan.from_json(options.replay.read_text()))
            return
        steps = {name: step for name, step in STEPS.items() if name in (options.only or STEPS) or not step.weight}
        for seed in itertools.count(options.seed):
            plan = plans.draw(seed, steps, options.rounds, upgrades=bool(options.previous))
            if options.group_loops:
                plan.shape = dataclasses.replace(plan.shape, group_loops=options.group_loops)
            yield plan

    def run(self):
        waiting = plans.schedule(self.plans(), 60 * self.options.minutes, self.owed_steps, time.monotonic)

        def next_plan():
            with self.lock:
                return None if self.options.stop and self.counts["failed"] else next(waiting, None)

        def work(_):
            for plan in iter(next_plan, None):
                self.judge(plan)
        with concurrent.futures.ThreadPoolExecutor(self.options.jobs) as pool:
            list(pool.map(work, range(self.options.jobs)))

    def missed_steps(self):
        return [name for name, step in STEPS.items()
                if not self.counts[f"step {name}"] and (step.weight or self.options.previous)]

    def owed_steps(self):
        """The kinds of steps that must still run."""
        return self.missed_steps() if self.options.strict and not self.options.only else []

    def gaps(self):
        """What --strict refuses."""
        if self.counts["starved"]:
            yield "errors were put down to a starved machine; lower --jobs, or use an idle machine"
        if self.owed_steps():
            yield "some kinds of steps were not reached; raise --minutes"

    def summary(self):
        counts, missed = self.counts, self.missed_steps()
        return (f"{sum(counts[f'step {name}'] for name in STEPS)} steps, {counts['interruptions']} killed commands, "
                f"{counts['writes']} writes, {counts['reads']} reads, {counts['probes']} tries of permissions, "
                f"{counts['restores']} restores, {counts['warnings']} awaited warnings, "
                f"{counts['coded']} lives with stripes\n"
                f"{counts['passed']} lives passed, {counts['failed']} failed; {counts['skipped']} steps skipped, "
                f"{counts['unplayed']} left after failures, {counts['starved']} errors put down to a starved machine, "
                f"{counts['retries']} retries of commands without a fault, "
                f"{len(missed)} kinds of steps not reached{': ' if missed else ''}{' '.join(missed)}")


def parse_options():
    def path(text):
        return pathlib.Path(text).resolve()
    parser = argparse.ArgumentParser(prog="./x lives", description=__doc__, epilog=f"Steps: {', '.join(STEPS)}.")
    add = parser.add_argument
    add("--seed", type=int, default=random.randrange(10**9), help="of the first life; default: a fresh one")
    add("--minutes", type=float, default=0, help="begin lives with the next seeds for this long; default: one life")
    add("--jobs", type=int, default=4, help="lives side by side, each with a quarter of a core; default: 4")
    add("--rounds", type=int, default=12, help="of one or two steps, in each life; default: 12")
    add("--only", type=lambda text: text.split(","), default=[], metavar="STEPS", help="draw only these")
    add("--group-loops", type=int, choices=range(1, 9), metavar="N", help="of each member; default: by the seed")
    add("--binary", type=path, default=os.environ.get("CAIRN_BINARY", str(ROOT / "build/release/cairn")),
        help="the cairn to test, with libcairn-sqlite.so beside it")
    add("--previous", "--upgrade-from", type=path, metavar="BINARY",
        help="each life begins on this release, and upgrades one machine at a time")
    add("--replay", type=path, metavar="PLAN", help="play the plan.json of an earlier life; with --minutes, repeatedly")
    add("--shorten", type=int, default=6, metavar="N", help="try up to N shorter lives after a failure; default: 6")
    add("--folder", type=path, default=ROOT / "build/lives", help="for plans and logs; default: build/lives")
    add("--strict", action="store_true",
        help="also fail if an error was put down to a starved machine or, without --only, a kind of step never ran; "
             "the search for such a step may add half of --minutes")
    add("--stop", action="store_true", help="begin no more lives once one has failed")
    add("--keep", action="store_true", help="also keep the logs of lives that pass")
    options = parser.parse_args()
    if unknown := set(options.only) - set(STEPS):
        parser.error(f"there is no step {min(unknown)}; --help lists them")
    for binary in filter(None, [options.binary, options.previous]):
        for file in (binary, binary.with_name("libcairn-sqlite.so")):
            if not file.exists():
                parser.error(f"{file} is missing; build the targets cairn and cairn-sqlite")
    if os.geteuid() != 0 or not os.path.exists("/dev/fuse"):
        parser.error("lives need root and /dev/fuse, for their namespaces, disks and mounts")
    return options


def main():
    signal.signal(signal.SIGINT, signal.SIG_DFL)  # the lives end with this process
    sys.stdout.reconfigure(line_buffering=True)
    campaign = Campaign(parse_options())
    campaign.options.folder.mkdir(parents=True, exist_ok=True)
    campaign.run()
    gaps = list(campaign.gaps()) if campaign.options.strict else []
    for gap in gaps:
        print(f"FAILED with --strict: {gap}")
    print(campaign.summary())
    return 1 if campaign.counts["failed"] or gaps else 0


if __name__ == "__main__":
    sys.exit(main())
