"""What group loops take off the busiest thread of a member with 16 shards, and what they cost.

One cluster runs for each number of group loops, with as many connection loops. Their loads take turns.
With each loop capped at a tenth of a core, a small machine stands for one with many slow cores.
"""

import argparse
import collections
import contextlib
import os
import pathlib
import statistics
from typing import Sequence

from . import sharded
from .cgroups import CPU_FILES, Groups, capped_thread
from .context import Context, Outcomes
from .loading import Figures
from .loops import thread_nanoseconds
from .mode import Mode, Prepared, Runs
from .page import Row, Table
from .processes import Cluster, Member, System
from .shapes import Group
from .stores import Line, Verdict, table

DEFAULTS = {"systems": "cairn", "rounds": 3, "seconds": 2.0, "warmup": 1.0, "keys": 160_000}
CPU, CAPPED = "group-loops", "capped-loops"
SHARDS, COUNTS, SHARE = 16, (1, 2, 4, 8), 0.1
LINES = [
    Line(CPU, "busiest 1", "a put, one loop: the busiest thread, us"),
    Line(CPU, "all 1", "  all threads of a member, us"),
    *(line for count in COUNTS[1:]
      for line in (Line(CPU, f"busiest {count}", f"{count} loops, divided by that: the busiest", most=1.5 / count),
                   Line(CPU, f"all {count}", "  all threads", most=1.33))),
    Line(CAPPED, "rate 1", "puts/s with capped loops: one"),
    *(Line(CAPPED, f"rate {count}", f"  {count}, divided by that", least=0.7 * count, aim=True)
      for count in COUNTS[1:]),
]


def thread_names(member: Member) -> dict[int, str]:
    names = {}
    for task in pathlib.Path(f"/proc/{member.process.pid}/task").iterdir():
        with contextlib.suppress(OSError):  # it may just have ended
            names[int(task.name)] = (task / "comm").read_text(encoding="utf-8").strip()
    return {**names, member.process.pid: "main"}


def start(context: Context, stack: contextlib.ExitStack, count: int,
          groups: Groups | None = None) -> tuple[Cluster, list[str]]:
    """A warm cluster, and its load."""
    system = System("cairn", [*context.system.command, f"--connection-loops={count}", f"--group-loops={count}"])
    cluster = Cluster(system, context.options.disk, context.options.ports)
    if groups:
        groups.hold(cluster.members)
    stack.enter_context(cluster)
    load = ["put", *sharded.CLIENTS, *sharded.create(context, cluster, "shop", SHARDS)]
    context.load(cluster, load, context.options.warmup)
    return cluster, load


def medians(rounds: Sequence[dict[int, Figures]], what: str) -> Figures:
    """The figure with one loop, and the others divided by it."""
    return {f"{what} {n}": statistics.median(each[n][what] / (each[1][what] if n > 1 else 1) for each in rounds)
            for n in COUNTS}


def cpu_of_a_put(context: Context, cluster: Cluster, load: Sequence[str]) -> Figures:
    """In microseconds, as the mean of the members."""
    before = [thread_nanoseconds(member) for member in cluster.members]
    puts = context.load(cluster, load)["ops"]
    used = [{thread: (total - old.get(thread, 0)) / 1000 / puts for thread, total in thread_nanoseconds(member).items()}
            for member, old in zip(cluster.members, before)]
    return {"busiest": statistics.mean(max(each.values()) for each in used),
            "all": statistics.mean(sum(each.values()) for each in used),
            "names": [thread_names(member).get(max(each, key=each.__getitem__), "one that has ended")
                      for member, each in zip(cluster.members, used)]}


def measure_cpu(context: Context, stack: contextlib.ExitStack) -> Figures:
    running = {count: start(context, stack, count) for count in COUNTS}
    rounds = [{n: cpu_of_a_put(context, *running[n]) for n in COUNTS} for _ in range(context.options.rounds)]
    for count in COUNTS:
        names = collections.Counter(name for each in rounds for name in each[count]["names"])
        print(f"--group-loops={count}: the busiest thread is",
              ", ".join(f"{name} ({times} of {names.total()})" for name, times in names.most_common()), flush=True)
    return {**medians(rounds, "busiest"), **medians(rounds, "all")}


def measure_capped(context: Context, stack: contextlib.ExitStack) -> Figures:
    share, running = context.options.cpu_share or SHARE, {}
    for count in COUNTS:
        groups = stack.enter_context(Groups("cpu", Cluster.SIZE, CPU_FILES))
        cluster, _ = running[count] = start(context, stack, count, groups)
        loops = [(group, thread) for group, member in zip(groups.groups, cluster.members)
                 for thread, name in thread_names(member).items()
                 if name in ("main", "connections") or name.startswith("groups-")]
        for group, thread in loops:
            stack.enter_context(capped_thread(group, thread, share))
        if len(loops) * share > len(os.sched_getaffinity(0)):
            print(f"--group-loops={count}: the caps add up to {len(loops) * share:.1f} cores, so this machine may "
                  "limit the rate", flush=True)
    return medians([{n: context.load(*running[n]) for n in COUNTS} for _ in range(context.options.rounds)], "rate")


SHAPES = {CPU: measure_cpu, CAPPED: measure_capped}


def measure(context: Context, shapes: Sequence[str]) -> Outcomes:
    for shape in shapes:
        with contextlib.ExitStack() as stack:
            yield shape, SHAPES[shape](context, stack)


def seconds_of(options: argparse.Namespace, _: Sequence[str]) -> float:
    return float(len(COUNTS) * (5 + options.warmup + options.rounds * options.seconds))


def judge(runs: Runs) -> list[Verdict]:
    return [Verdict(line, run[line.figure]) for line in LINES for run in runs.get(line.shape, {}).get("cairn", [])]


def prepare(options: argparse.Namespace) -> Prepared:
    names = options.shapes.split(",") if options.shapes not in ("", "all") else list(SHAPES)
    if not set(names) <= set(SHAPES):
        raise ValueError(f"--cores has the shapes {', '.join(SHAPES)}")
    return ([(Group((name,), measure, seconds_of, False, False), [name]) for name in names],
            [System("cairn", [str(options.cairn.resolve()), "server"])])


TABLE = Table("cores", columns={f"{count} loops": str(count) for count in COUNTS[1:]}, options={"rounds": 3}, rows=[
    Row("CPU for a put: the busiest thread", CPU, "busiest {}"),
    Row("all threads", CPU, "all {}"),
    Row("puts a second, with a tenth of a core for each loop", CAPPED, "rate {}"),
])

MODE = Mode("cores", f"16 shards on 1, 2, 4 and 8 group loops: the CPU of the busiest thread and of all ({CPU}), and "
            f"the rate with a tenth of a core for each loop ({CAPPED}); 2 minutes, status 1 if a goal is missed",
            DEFAULTS, prepare, judge, table, tables=[TABLE])
