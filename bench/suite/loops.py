"""What a connection loop takes off the main loop, and what it costs.

One member runs with a connection loop and one without, and their loads take turns. The CPU of each thread comes from
its schedstat, so other load on the machine matters little. The latency of a lone client does need an idle machine.
"""

import argparse
import contextlib
import pathlib
from dataclasses import dataclass
from typing import Sequence

from . import against, report, steady
from .context import Context, Outcomes
from .mode import Mode, Prepared, Runs
from .processes import MERGING_THREADS, Cluster, Member, System
from .shapes import Group, Plan

DEFAULTS = {"rounds": 7, "seconds": 1.0, "warmup": 0.2, "keys": 100_000}
WITHOUT, WITH = "no-loop", "one-loop"
MAIN, ALL, P50 = "main_cpu_us_per_op", "threads_cpu_us_per_op", "p50_us"
TLS = "-tls"  # at the end of one of steady's shapes
SHAPES = ("range-64x8-tls", "range-1x1-tls", "put-64x8", "put-1x1")


@dataclass(frozen=True)
class Goal:
    """The highest ratio of a figure with a connection loop to the same without."""
    what: str
    shape: str
    figure: str
    most: float


GOALS = [
    Goal("put: CPU of the main loop", "put-64x8", MAIN, 0.55),
    Goal("put: CPU of all threads", "put-64x8", ALL, 1.2),
    Goal("put: p50 of a lone client", "put-1x1", P50, 1.2),
    Goal("range over TLS: CPU of the main loop", "range-64x8-tls", MAIN, 0.35),
    Goal("range over TLS: CPU of all threads", "range-64x8-tls", ALL, 1.2),
    Goal("range over TLS: p50 of a lone client", "range-1x1-tls", P50, 1.2),
]


class LoneMember(Cluster):
    SIZE = 1


def thread_nanoseconds(member: Member) -> dict[int, int]:
    """The CPU of each thread, by its id. Merges are left out, because they come at random times."""
    used = {}
    for task in pathlib.Path(f"/proc/{member.process.pid}/task").iterdir():
        with contextlib.suppress(OSError):  # it may just have ended
            if not (task / "comm").read_text(encoding="utf-8").startswith(MERGING_THREADS):
                used[int(task.name)] = int((task / "schedstat").read_text(encoding="utf-8").split()[0])
    return used


class Members(contextlib.ExitStack):
    """They stay up through all rounds: one for each system, with TLS and without."""

    def __init__(self) -> None:
        super().__init__()
        self.running: dict[tuple[str, bool], Cluster] = {}

    def of(self, context: Context, tls: bool) -> Cluster:
        key = context.system.name, tls
        if key not in self.running:
            system = System(context.system.name, context.system.command, tls=tls)
            self.running[key] = self.enter_context(LoneMember(system, context.options.disk, context.options.ports))
            context.preload(self.running[key], context.options.keys, steady.KEY_SIZE, 128)
        return self.running[key]

    def measure(self, context: Context, shapes: Sequence[str]) -> Outcomes:
        for shape in shapes:
            cluster = self.of(context, shape.endswith(TLS))
            member = cluster.members[0]
            arguments = steady.arguments_of(shape.removesuffix(TLS), context.options)
            context.load(cluster, arguments, context.options.warmup)
            before = thread_nanoseconds(member)
            figures = context.load(cluster, arguments)
            used = {thread: (total - before.get(thread, 0)) / 1000 / figures["ops"]
                    for thread, total in thread_nanoseconds(member).items()}
            yield shape, {**figures, MAIN: used[member.process.pid], ALL: sum(used.values())}

    def plan(self) -> Plan:
        return [(Group((shape,), self.measure, seconds, True, False), [shape]) for shape in SHAPES]


def seconds(options: argparse.Namespace, _: Sequence[str]) -> float:
    return float(options.warmup + options.seconds + 0.5)


@dataclass(frozen=True)
class Verdict:
    goal: Goal
    without: float
    with_loop: float
    ratio: against.Ratios

    @property
    def failed(self) -> bool:
        return self.ratio.median > self.goal.most


def judge(runs: Runs) -> list[Verdict]:
    """Of every goal whose shape was measured in all rounds."""
    verdicts = []
    for goal in GOALS:
        without, with_loop = runs[goal.shape][WITHOUT], runs[goal.shape][WITH]
        if without and len(without) == len(with_loop):
            before, after = (report.median_of(each)[goal.figure] for each in (without, with_loop))
            verdicts.append(Verdict(goal, before, after, against.ratios(with_loop, without, goal.figure)))
    return verdicts


def table(verdicts: Sequence[Verdict]) -> str:
    lines = [f"{'microseconds for a call':<40}{WITHOUT:>10}{WITH:>10}   {'ratio':<27}goal"]
    for v in verdicts:
        lines.append(f"{v.goal.what:<40}{v.without:>10.1f}{v.with_loop:>10.1f}   {v.ratio!s:<27}"
                     f"at most {v.goal.most:g}: {'MISSED' if v.failed else 'ok'}")
    return "\n".join(lines)


def prepare(options: argparse.Namespace) -> Prepared:
    if options.shapes:
        raise ValueError("--loops has its own shapes")
    systems = [System(name, [str(options.cairn.resolve()), "server", f"--connection-loops={loops}"])
               for loops, name in enumerate((WITHOUT, WITH))]
    return options.stack.enter_context(Members()).plan(), systems


MODE = Mode("loops", "one member with a connection loop and without: the CPU of each thread, and a lone client's "
            "latency; 2 minutes, status 1 if a goal is missed", DEFAULTS, prepare, judge, table, pair=(WITHOUT, WITH))
