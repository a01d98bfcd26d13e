"""What group loops take off the busiest thread of a member with 16 shards, and what they cost.

One cluster runs for each number of loops, and their loads take turns. All have one connection loop.
"""

import argparse
import contextlib
import statistics
from typing import Sequence

from . import sharded
from .context import Context, Outcomes
from .loading import Figures
from .loops import thread_nanoseconds
from .mode import Mode, Prepared, Runs
from .processes import Cluster, System
from .shapes import Group
from .stores import Line, Verdict, table

DEFAULTS = {"systems": "cairn", "rounds": 3, "seconds": 2.0, "warmup": 1.0, "keys": 160_000}
SHAPE, SHARDS, COUNTS = "group-loops", 16, (1, 2, 4, 8)
LINES = [
    Line(SHAPE, "busiest 1", "a put, one loop: the busiest thread, us"),
    Line(SHAPE, "all 1", "  all threads of a member, us"),
    *(line for count in COUNTS[1:]
      for line in (Line(SHAPE, f"busiest {count}", f"{count} loops, divided by that: the busiest", most=1.5 / count),
                   Line(SHAPE, f"all {count}", "  all threads", most=1.33))),
]


def cpu_of_a_put(context: Context, cluster: Cluster, load: Sequence[str]) -> dict[str, float]:
    """In microseconds, as the mean of the members."""
    before = [thread_nanoseconds(member) for member in cluster.members]
    puts = context.load(cluster, load)["ops"]
    used = [[(total - old.get(thread, 0)) / 1000 / puts for thread, total in thread_nanoseconds(member).items()]
            for member, old in zip(cluster.members, before)]
    return {"busiest": statistics.mean(max(each) for each in used), "all": statistics.mean(sum(each) for each in used)}


def measure(context: Context, _: Sequence[str]) -> Outcomes:
    options, running = context.options, {}
    with contextlib.ExitStack() as stack:
        for count in COUNTS:
            system = System("cairn", [*context.system.command, "--connection-loops=1", f"--group-loops={count}"])
            cluster = stack.enter_context(Cluster(system, options.disk, options.ports))
            load = ["put", *sharded.CLIENTS, *sharded.create(context, cluster, "shop", SHARDS)]
            context.load(cluster, load, options.warmup)
            running[count] = cluster, load
        rounds = [{count: cpu_of_a_put(context, *running[count]) for count in COUNTS} for _ in range(options.rounds)]
    figures: Figures = {
        f"{what} {count}": statistics.median(each[count][what] / (each[1][what] if count > 1 else 1) for each in rounds)
        for what in ("busiest", "all") for count in COUNTS}
    yield SHAPE, figures


def seconds_of(options: argparse.Namespace, _: Sequence[str]) -> float:
    return float(len(COUNTS) * (5 + options.warmup + options.rounds * options.seconds))


def judge(runs: Runs) -> list[Verdict]:
    return [Verdict(line, run[line.figure]) for line in LINES for run in runs.get(SHAPE, {}).get("cairn", [])]


def prepare(options: argparse.Namespace) -> Prepared:
    if options.shapes:
        raise ValueError("--cores has its own shape")
    return ([(Group((SHAPE,), measure, seconds_of, False, False), [SHAPE])],
            [System("cairn", [str(options.cairn.resolve()), "server"])])


MODE = Mode("cores", "16 shards on 1, 2, 4 and 8 group loops: the CPU of the busiest thread, and of all; "
            "1 minute, status 1 if a goal is missed", DEFAULTS, prepare, judge, table)
