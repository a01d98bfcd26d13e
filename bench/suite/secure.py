"""What TLS and users cost, and Cairn beside etcd with both.

Four systems take turns: etcd and Cairn with TLS and users, Cairn with TLS only, and Cairn without either. The clients
with a user are an ordinary one that may read and write every key, not root, whom nobody checks.

The speed of a shared machine drifts by more than the 5% in question. So all clusters stay up and take many short turns.
The loads on the three kinds of Cairn even alternate twenty times a second.
"""

import argparse
import contextlib
import statistics
from dataclasses import dataclass
from typing import Sequence

from . import against, alternating, etcd, steady
from .context import Context, Outcomes
from .errors import ShapeFailed
from .etcdctl import etcdctl
from .loading import Figures
from .mode import Mode, Prepared
from .processes import Cluster, System
from .shapes import Group, Plan

DEFAULTS = {"rounds": 12, "seconds": 1.0, "warmup": 0.2, "keys": 100_000}
ETCD, BOTH, TLS, PLAIN = "etcd", "cairn", "cairn-tls", "cairn-plain"
FIGURE = "rate"
USER = "ann:ann"
PUT, RANGE = "put-64x8", "range-64x8"
# Puts beside logins, and what these send.
BESIDE = {"put-64x8-logins": USER, "put-64x8-guesses": "ann:wrong"}
# The same load on the three kinds of Cairn. While one generator runs, the others are paused.
PUTS, RANGES = "put-64x8-alternating", "range-64x8-alternating"
ALTERNATING = {RANGES: RANGE, PUTS: PUT}
ALTERNATING_TIMES = 6  # as long as other shapes
SHAPES = (RANGE, PUT, *BESIDE, *ALTERNATING)
LOGINS = ["login", "--connections=8", "--streams=16", "--rate=1000", "--max-errors=1"]
# How much longer than the puts the logins go on: the load generator starts twice meanwhile.
LONGER_S = 2


@dataclass(frozen=True)
class Goal:
    """The least ratio of two rates, each of a shape on a system."""
    what: str
    ours: tuple[str, str]
    base: tuple[str, str]
    least: float


GOALS = [
    Goal("put: Cairn / etcd, both with TLS and users", (PUT, BOTH), (PUT, ETCD), 5),
    Goal("range: Cairn / etcd, both with TLS and users", (RANGE, BOTH), (RANGE, ETCD), 8),
    Goal("put: with TLS / without", (PUTS, TLS), (PUTS, PLAIN), 0.75),
    Goal("range: with TLS / without", (RANGES, TLS), (RANGES, PLAIN), 0.75),
    Goal("put: with users / without, over TLS", (PUTS, BOTH), (PUTS, TLS), 0.95),
    Goal("range: with users / without, over TLS", (RANGES, BOTH), (RANGES, TLS), 0.95),
    Goal("put: beside 1,000 logins/s / alone", ("put-64x8-logins", BOTH), (PUT, BOTH), 0.8),
    Goal("put: beside 1,000 wrong passwords/s / alone", ("put-64x8-guesses", BOTH), (PUT, BOTH), 0.8),
]


def systems(options: argparse.Namespace) -> list[System]:
    command = [str(options.cairn.resolve()), "server"]
    return [System(ETCD, etcd.command(options), tls=True, users=True), System(BOTH, command, tls=True, users=True),
            System(TLS, command, tls=True), System(PLAIN, command)]


def add_user(cluster: Cluster) -> None:
    """All loads after this one log in."""
    for command in (["user", "add", "root:root"], ["user", "grant-role", "root", "root"], ["user", "add", USER],
                    ["role", "add", "all"], ["role", "grant-permission", "--prefix=true", "all", "readwrite", ""],
                    ["user", "grant-role", "ann", "all"], ["auth", "enable"]):
        etcdctl(cluster, *command)
    cluster.client_flags.append(f"--user={USER}")


class Clusters(contextlib.ExitStack):
    """One for each system and shape, so that no shape pays for what another has left behind."""

    def __init__(self) -> None:
        super().__init__()
        self.running: dict[tuple[str, str], Cluster] = {}
        self.unreported: dict[str, Figures | ShapeFailed] = {}  # of an alternating shape, by system

    def of(self, context: Context, shape: str) -> Cluster:
        key = context.system.name, shape
        if key not in self.running:
            cluster = self.enter_context(steady.filled(context))
            if context.system.users:
                add_user(cluster)
            self.running[key] = cluster
        return self.running[key]

    def measure(self, context: Context, shapes: Sequence[str]) -> Outcomes:
        for shape in shapes:
            if shape in ALTERNATING:
                if context.system.name != ETCD:
                    try:
                        self.unreported = self.unreported or dict(self.alternate(context.options, shape))
                    except ShapeFailed as failure:
                        self.unreported = {name: failure for name in (BOTH, TLS, PLAIN)}
                    yield shape, self.unreported.pop(context.system.name)
            elif shape not in BESIDE and context.system.name in (ETCD, BOTH):
                arguments = steady.arguments_of(shape, context.options)
                yield shape, steady.measure_one(context, self.of(context, shape), arguments)
            elif context.system.name == BOTH:
                yield shape, measure_beside_logins(context, self.of(context, shape), BESIDE[shape])

    def alternate(self, options: argparse.Namespace, shape: str) -> dict[str, Figures]:
        contexts = [Context(options, system) for system in options.chosen_systems if system.name != ETCD]
        clusters = [self.of(context, shape) for context in contexts]
        arguments = [*steady.arguments_of(ALTERNATING[shape], options), f"--warmup={len(contexts) * options.warmup}"]
        figures = alternating.load(list(zip(contexts, clusters)), arguments, ALTERNATING_TIMES * options.seconds)
        return {context.system.name: each for context, each in zip(contexts, figures)}

    def plan(self) -> Plan:
        return [(Group((shape,), self.measure, seconds, True, False), [shape]) for shape in SHAPES]


def seconds(options: argparse.Namespace, _: Sequence[str]) -> float:
    return float(options.warmup + options.seconds)


def measure_beside_logins(context: Context, cluster: Cluster, user: str) -> Figures:
    lasts = context.options.warmup + context.options.seconds + LONGER_S
    with context.begin_load(cluster, [*LOGINS, f"--user={user}"], lasts) as logins:
        figures = steady.measure_one(context, cluster, steady.arguments_of(PUT, context.options))
        if logins.process.poll() is not None:
            raise ShapeFailed("the logins ended before the puts")
        if user == USER:  # there are no figures if none succeeds
            figures["logins_rate"] = logins.finish()["rate"]
    return figures


@dataclass(frozen=True)
class Verdict:
    goal: Goal
    ours: float
    base: float
    ratio: against.Ratios

    @property
    def failed(self) -> bool:
        return self.ratio.median < self.goal.least


def judge(runs: dict[str, dict[str, list[Figures]]]) -> list[Verdict]:
    """Of every goal whose two shapes were measured in all rounds."""
    verdicts = []
    for goal in GOALS:
        ours, base = (runs[shape][system] for shape, system in (goal.ours, goal.base))
        if ours and len(ours) == len(base):
            verdicts.append(Verdict(goal, median(ours), median(base), against.ratios(ours, base, FIGURE)))
    return verdicts


def median(runs: Sequence[Figures]) -> float:
    return statistics.median(run[FIGURE] for run in runs)


def table(verdicts: Sequence[Verdict]) -> str:
    lines = [f"{'rates':<46}{'/s':>10}{'/s':>10}   {'ratio':<27}goal"]
    for v in verdicts:
        lines.append(f"{v.goal.what:<46}{v.ours:>10,.0f}{v.base:>10,.0f}   {v.ratio!s:<27}"
                     f"at least {v.goal.least:g}: {'MISSED' if v.failed else 'ok'}")
    return "\n".join(lines)


def prepare(options: argparse.Namespace) -> Prepared:
    if options.shapes:
        raise ValueError("--secure has its own shapes")
    return options.stack.enter_context(Clusters()).plan(), systems(options)


MODE = Mode("secure", "compare with TLS and users: 12 short rounds of put-64x8 and range-64x8, also beside 1,000 "
            "logins a second; status 1 if a goal is missed", DEFAULTS, prepare, judge, table)
