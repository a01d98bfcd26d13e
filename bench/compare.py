#!/usr/bin/env python3
"""Cairn beside Debian's etcd: three members each, same flags, same disk, in turn.

A round measures a group of shapes on one system, then on the other, each on members started fresh; the next round
begins with the other one. Printed are medians over the rounds with their ratios; what could not be measured is printed
too, and makes the command fail.

With --against two binaries of Cairn take turns instead, and what is compared is the CPU that an operation costs.
With --secure both have TLS and users, and Cairn is also measured without them.
With --stores Cairn runs alone, with many named stores.
With --zookeeper Cairn speaks ZooKeeper's protocol, beside Debian's ZooKeeper.
"""

import argparse
import contextlib
import itertools
import json
import pathlib
import shlex
import shutil
import signal
import sys
import time
from typing import Sequence

ROOT = pathlib.Path(__file__).resolve().parent.parent
sys.path.insert(0, str(ROOT))

from bench.suite import against, report, secure, selfcheck, shapes, steady, stores, zookeeper
from bench.suite.context import Context
from bench.suite.errors import ShapeFailed, Skipped
from bench.suite.loading import Figures
from bench.suite.processes import System

QUICK = {"rounds": 1, "seconds": 2.0, "warmup": 0.5, "keys": 50_000, "idle_watches": 10_000, "restart_mb": 100.0,
         "large_mb": 1024.0, "limit_mb": 256.0, "failovers": 2, "restart_stores": 100}


def parser() -> argparse.ArgumentParser:
    result = argparse.ArgumentParser(prog="./x bench", description=__doc__)
    result.add_argument("--shapes", default="", help='comma-separated, or "all"; of: ' + ", ".join(shapes.ALL) +
                        " (default: all but limited, join, backup, migration, failover and planned-stop)")
    result.add_argument("--systems", default="etcd,cairn", help="one or both of etcd, cairn")
    result.add_argument("--against", type=pathlib.Path, metavar="BINARY",
                        help="compare with an older binary of Cairn: 10 short rounds of put-64x8, range-64x8 and "
                        "txn-64x8, 7 to 14 minutes; status 1 if an operation costs over 3%% more CPU than before")
    result.add_argument("--secure", action="store_true",
                        help="compare with TLS and users: 12 short rounds of put-64x8 and range-64x8, also beside "
                        "1,000 logins a second; status 1 if a goal is missed")
    result.add_argument("--stores", action="store_true",
                        help=f"many named stores, in the shapes {', '.join(stores.SHAPES)}; status 1 if a goal is "
                        "missed")
    result.add_argument("--restart-stores", type=int, default=1000, help="of stores-restart (default 1,000)")
    result.add_argument("--zookeeper", action="store_true",
                        help="compare with ZooKeeper, in these shapes: " + ", ".join(zookeeper.GROUPS[0].shapes) +
                        "; status 1 if a goal is missed")
    result.add_argument("--quick", action="store_true",
                        help="a short run, to see that everything works; figures mean little")
    result.add_argument("--self", action="store_true", dest="self_check", help="only the load generator, beside h2load")
    result.add_argument("--rounds", type=int, default=3,
                        help="default 3; what takes long is measured once whatever this says")
    result.add_argument("--seconds", type=float, default=5, help="measured time of a shape (default 5)")
    result.add_argument("--warmup", type=float, default=2, help="load before that (default 2)")
    result.add_argument("--keys", type=int, default=1_000_000,
                        help="key space, filled before measuring (default 1,000,000)")
    result.add_argument("--watchers", type=int, default=1000, help="of one key (default 1,000)")
    result.add_argument("--idle-watches", type=int, default=100_000, help="default 100,000; a tenth of it as streams")
    result.add_argument("--restart-mb", type=float, default=1000,
                        help="data of the restart, join, backup and migration shapes (default 1,000)")
    result.add_argument("--large-mb", type=float, default=4096, help="data of the limited shape (default 4,096 MiB)")
    result.add_argument("--limit-mb", type=float, default=1024,
                        help="memory of each of its members (default 1,024 MiB)")
    result.add_argument("--failovers", type=int, default=5, help="leaders killed, or asked to end (default 5)")
    result.add_argument("--preload-timeout", type=float, default=600, help="seconds that filling may take")
    result.add_argument("--disk", type=pathlib.Path, default=ROOT / "build", help="folder on the disk to measure on")
    result.add_argument("--ports", type=int, default=0, help="use free ports from this one on (default: any)")
    result.add_argument("--cairn", type=pathlib.Path, default=ROOT / "build/release/cairn")
    result.add_argument("--load", type=pathlib.Path, default=ROOT / "build/release/bench/load/cairn-load")
    result.add_argument("--echo", type=pathlib.Path, default=ROOT / "build/release/bench/http/cairn-http-echo")
    result.add_argument("--json", type=pathlib.Path, help="write everything here too")
    result.add_argument("--markdown", type=pathlib.Path, help="write the table here, with machine and versions")
    return result


def options_of(arguments: Sequence[str]) -> argparse.Namespace:
    """The options, with those of --against, --secure, --stores and --quick where nothing else was asked for."""
    result = parser()
    first = result.parse_args(arguments)
    if first.against:
        result.set_defaults(**against.DEFAULTS)
    if first.secure:
        result.set_defaults(**secure.DEFAULTS)
    if first.stores:
        result.set_defaults(**stores.DEFAULTS)
    if first.zookeeper:
        if first.against or first.secure or first.stores:
            result.error("--zookeeper cannot be combined with --against, --secure or --stores")
        result.set_defaults(**zookeeper.DEFAULTS)
    if first.quick:
        result.set_defaults(**QUICK)
    options = result.parse_args(arguments)
    try:
        groups = zookeeper.GROUPS if options.zookeeper else shapes.GROUPS
        options.plan = stores.chosen(options.shapes) if options.stores else shapes.chosen(options.shapes, groups)
    except ValueError as error:
        result.error(str(error))
    theirs = {zookeeper.THEIRS: zookeeper.COMMAND} if options.zookeeper else {"etcd": ["etcd"]}
    commands = {**theirs, "cairn": [str(options.cairn.resolve()), "server"]}
    options.chosen_systems = []
    for name in options.systems.split(","):
        if name not in commands:
            result.error(f"no system {name}: {' or '.join(commands)}")
        options.chosen_systems.append(System(name, commands[name]))
    needed = [options.load, options.echo] if options.self_check else [options.load, options.cairn]
    for file in needed:
        if not file.exists():
            result.error(f"{file} is missing: build it with ./x build")
    if options.stores and (options.against or options.secure or options.systems != "cairn"):
        result.error("--stores measures Cairn alone, and cannot be combined with --against or --secure")
    if options.secure:
        if options.against or options.shapes:
            result.error("--secure has its own shapes, and cannot be combined with --against")
        options.chosen_systems = secure.systems(options.cairn)
    if options.against:
        if not options.against.is_file():
            result.error(f"--against: there is no file {options.against}")
        if not set(options.shapes.split(",")) <= set(steady.SHAPES):
            result.error("--against compares only " + ", ".join(steady.SHAPES))
    return options


class Results:
    """What has been measured, and what could not be."""

    def __init__(self, plan: shapes.Plan, systems: Sequence[System]) -> None:
        self.runs: dict[str, dict[str, list[Figures]]] = {
            shape: {system.name: [] for system in systems} for _, wanted in plan for shape in wanted}
        self.problems: list[str] = []  # what failed
        self.notes: list[str] = []     # what makes figures doubtful, or was skipped

    def add(self, shape: str, system: str, outcome: Figures | ShapeFailed, when: str) -> None:
        if isinstance(outcome, ShapeFailed):
            self.problems.append(f"{shape} on {system}: {outcome}")
            print(f"{when}{shape} {system}: FAILED: {outcome}", flush=True)
            return
        self.runs[shape][system].append(outcome)
        doubts = [d for d in outcome.get("doubts", [outcome.get("generator", {}).get("doubt")]) if d]
        self.notes += [f"{shape} on {system}: {doubt}" for doubt in doubts]
        told = [f"{heading} {report.number(outcome[key])}" for key, heading, _ in report.FIGURES if key in outcome]
        errors = outcome.get("errors")
        print(f"{when}{shape} {system}: {', '.join(told)}{f', errors {errors}' if errors else ''}"
              f"{''.join(f' [{doubt}]' for doubt in doubts)}", flush=True)


def measure_group(group: shapes.Group, wanted: Sequence[str], order: Sequence[System], options: argparse.Namespace,
                  results: Results, when: str) -> None:
    for system in order:
        left = list(wanted)
        try:
            for shape, outcome in group.measure(Context(options, system), wanted):
                left.remove(shape)
                results.add(shape, system.name, outcome, when)
        except ShapeFailed as failure:
            for shape in left:
                results.add(shape, system.name, failure, when)
        except Skipped as why:
            results.notes.append(f"{', '.join(left)}: skipped: {why}")
            print(f"{', '.join(left)}: skipped: {why}", flush=True)
            return


def measure(options: argparse.Namespace) -> Results:
    results = Results(options.plan, options.chosen_systems)
    orders = list(itertools.permutations(options.chosen_systems))
    for number in range(options.rounds):
        # One system first in one round, the other in the next: neither always finds the disk as the other left it.
        order = orders[number % len(orders)]
        for group, wanted in options.plan:
            if group.each_round or number == 0:
                measure_group(group, wanted, order, options, results,
                              f"round {number + 1} " if group.each_round else "")
    return results


def main(arguments: Sequence[str]) -> int:
    options = options_of(arguments)
    options.disk.mkdir(parents=True, exist_ok=True)
    if options.self_check:
        return selfcheck.run(options)
    with contextlib.ExitStack() as stack:
        binaries = {"etcd": pathlib.Path("etcd"), "cairn": options.cairn}
        if options.against:
            binaries = {against.OLD: options.against, against.NEW: options.cairn}
            options.chosen_systems = stack.enter_context(against.systems(options.cairn, options.against, options.disk))
            options.plan = against.plan(options.chosen_systems, options.shapes)
        if options.secure:
            options.plan = stack.enter_context(secure.Clusters()).plan()
        if options.zookeeper:
            binaries = {zookeeper.THEIRS: pathlib.Path("java"), zookeeper.OURS: options.cairn}
        base, ours = binaries
        facts = report.machine(ROOT, binaries)
        if options.zookeeper:
            facts[base] = f"{zookeeper.version()} on {facts[base]}"
        free_gb = shutil.disk_usage(options.disk).free / 1e9
        minutes = shapes.total_seconds(options.plan, options, len(options.chosen_systems)) / 60
        print(f"about {minutes:.0f} minutes; {facts['cores']} x {facts['cpu']}, load {facts['load_before']}, "
              f"{free_gb:.0f} GB free in {options.disk}", flush=True)
        began = time.monotonic()
        results = measure(options)
    medians = report.medians_of(results.runs)
    comparison = against if options.against else secure if options.secure else stores if options.stores else None
    verdicts = comparison.judge(results.runs) if comparison else []
    table = comparison.table(verdicts) if comparison else report.table(medians, base, ours)
    if options.zookeeper:
        verdicts = zookeeper.judge(results.runs)
        table += f"\n\n{zookeeper.table(verdicts)}"
    print(f"\n{table}\n\nin {(time.monotonic() - began) / 60:.1f} minutes")
    for note in results.notes:
        print(f"note: {note}")
    for problem in results.problems:
        print(f"FAILED: {problem}")
    if options.json:
        told = {k: str(v) for k, v in vars(options).items() if k not in ("plan", "chosen_systems")}
        record = {"machine": facts, "options": told, "medians": medians, "runs": results.runs,
                  "notes": results.notes, "problems": results.problems}
        options.json.write_text(json.dumps(record, indent=1) + "\n", encoding="utf-8")
    if options.markdown:
        command = shlex.join(["./x", "bench", *arguments])
        options.markdown.write_text(report.markdown(medians, base, ours, facts, command,
                                                    results.problems + results.notes),
                                    encoding="utf-8")
    return 1 if results.problems or any(verdict.failed for verdict in verdicts) else 0


if __name__ == "__main__":
    # Like Ctrl-C, so that the members are stopped too.
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    sys.exit(main(sys.argv[1:]))
