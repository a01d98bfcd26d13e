"""Two binaries of ours beside each other: does an operation cost more CPU than before?

The old binary runs twice, the second time as a copy. The difference between these two runs is noise. All
three clusters are up together, and their loads alternate twenty times a second.

Merges of the store's files do not count here. One takes seconds and comes after some 600,000 writes, so whether it
falls into a short run is luck. Only the sustained shape includes them. It also counts the disk's bytes, so there the
clusters run one after the other.
"""

import argparse
import contextlib
import itertools
import pathlib
import shutil
import statistics
import tempfile
from dataclasses import dataclass
from typing import Iterator, Sequence

from . import alternating, report, steady
from .context import Context, Outcomes
from .errors import ShapeFailed
from .loading import Figures
from .mode import Mode, Prepared
from .processes import Cluster, System
from .shapes import Group, Plan

FIGURE = "steady_cpu_us_per_op"
SHAPES = "put-64x8,range-64x8,txn-64x8"
# Many short rounds: a median over them lets single disturbances pass.
DEFAULTS = {"rounds": 10, "seconds": 2.0, "warmup": 0.5, "keys": 100_000, "shapes": SHAPES}
NEW, OLD, CONTROL = "new", "old", "old again"
MOST_RISE = 0.03


@contextlib.contextmanager
def systems(new: pathlib.Path, old: pathlib.Path, disk: pathlib.Path) -> Iterator[list[System]]:
    """The three that take turns."""
    with tempfile.TemporaryDirectory(prefix="bench-control-", dir=disk) as folder:
        copy = shutil.copy(old, folder)
        binaries = {NEW: new.resolve(), OLD: old.resolve(), CONTROL: copy}
        yield [System(name, [str(binary), "server"]) for name, binary in binaries.items()]


def measure_shape(options: argparse.Namespace, clusters: Sequence[tuple[Context, Cluster]],
                  shape: str) -> list[Figures]:
    arguments = steady.arguments_of(shape, options)
    alternating.load(clusters, arguments, len(clusters) * options.warmup)
    before = [cluster.usage() for _, cluster in clusters]
    figures = alternating.load(clusters, arguments, len(clusters) * options.seconds)
    used = [cluster.usage() - earlier for (_, cluster), earlier in zip(clusters, before)]
    costs = [use.per_operation(each["ops"]) for each, use in zip(figures, used)]
    # The disk's count of bytes is that of all three clusters, so it is left out.
    return [{**each, "cpu_us_per_op": cost["cpu_us_per_op"], FIGURE: cost[FIGURE]}
            for each, cost in zip(figures, costs)]


class Rounds:
    """The first system of a round measures for all. The others report what it has found for them."""

    def __init__(self, chosen: Sequence[System]) -> None:
        self.orders = itertools.cycle(itertools.permutations(chosen))
        self.unreported: dict[str, dict[str, Figures | ShapeFailed]] = {}  # by system and shape

    def measure(self, context: Context, shapes: Sequence[str]) -> Outcomes:
        if not self.unreported:
            self.measure_all(context.options, shapes)
        yield from self.unreported.pop(context.system.name).items()

    def measure_all(self, options: argparse.Namespace, shapes: Sequence[str]) -> None:
        order = next(self.orders)
        self.unreported = {system.name: {} for system in order}
        try:
            with contextlib.ExitStack() as stack:
                contexts = [Context(options, system) for system in order]
                clusters = [(context, stack.enter_context(steady.filled(context))) for context in contexts]
                for shape in shapes:
                    for system, figures in zip(order, measure_shape(options, clusters, shape)):
                        self.unreported[system.name][shape] = figures
        except ShapeFailed as failure:
            for outcomes in self.unreported.values():
                outcomes.update({shape: failure for shape in shapes if shape not in outcomes})


def plan(chosen: Sequence[System], wanted: str) -> Plan:
    shapes = [shape for shape in steady.SHAPES if shape in wanted.split(",")]
    sustained = [shape for shape in wanted.split(",") if shape == steady.SUSTAINED]
    groups = [Group(tuple(shapes), Rounds(chosen).measure, steady.seconds, True, False),
              Group(tuple(sustained), steady.measure, steady.seconds, True, False)]
    return [(group, list(group.shapes)) for group in groups if group.shapes]


@dataclass(frozen=True)
class Ratios:
    """Of one system's figure to another's in the same round."""
    median: float
    lowest: float
    highest: float

    def __str__(self) -> str:
        return f"{self.median:.3f} ({self.lowest:.3f} to {self.highest:.3f})"


@dataclass(frozen=True)
class Verdict:
    shape: str
    medians: dict[str, float]
    new: Ratios
    control: Ratios

    @property
    def most(self) -> float:
        """The median ratio that the new binary may have: whatever the control is off by, either way, is noise."""
        return 1 + abs(self.control.median - 1) + MOST_RISE

    @property
    def failed(self) -> bool:
        return self.new.median > self.most


def ratios(runs: list[Figures], base: list[Figures], figure: str = FIGURE) -> Ratios:
    each = [run[figure] / other[figure] for run, other in zip(runs, base, strict=True)]
    return Ratios(statistics.median(each), min(each), max(each))


def figure_of(shape: str) -> str:
    return "cpu_us_per_op" if shape == steady.SUSTAINED else FIGURE


def judge(runs: dict[str, dict[str, list[Figures]]]) -> list[Verdict]:
    """Of every shape that was measured in all rounds."""
    medians = report.medians_of(runs)
    return [Verdict(shape, {name: medians[shape][name][figure_of(shape)] for name in (NEW, OLD, CONTROL)},
                    ratios(of[NEW], of[OLD], figure_of(shape)), ratios(of[CONTROL], of[OLD], figure_of(shape)))
            for shape, of in runs.items() if of[OLD] and len({len(each) for each in of.values()}) == 1]


def table(verdicts: list[Verdict]) -> str:
    lines = [f"{'CPU us/op':<20}{NEW:>8}{OLD:>8}{CONTROL:>11}   {'new / old':<27}{'old again / old':<27}"]
    for v in verdicts:
        figures = f"{v.medians[NEW]:>8.2f}{v.medians[OLD]:>8.2f}{v.medians[CONTROL]:>11.2f}"
        verdict = f"COSTS MORE, at most {v.most:.3f} is allowed" if v.failed else "ok"
        lines.append(f"{v.shape:<20}{figures}   {v.new!s:<27}{v.control!s:<27}{verdict}")
    return "\n".join(lines)


def prepare(options: argparse.Namespace) -> Prepared:
    if not options.against.is_file():
        raise ValueError(f"--against: there is no file {options.against}")
    known = [*steady.SHAPES, steady.SUSTAINED]
    if not set(options.shapes.split(",")) <= set(known):
        raise ValueError("--against compares only " + ", ".join(known))
    chosen = options.stack.enter_context(systems(options.cairn, options.against, options.disk))
    return plan(chosen, options.shapes), chosen


MODE = Mode("against", "compare with an older binary of Cairn: 10 short rounds of put-64x8, range-64x8 and txn-64x8, "
            "7 to 14 minutes; status 1 if an operation costs over 3%% more CPU than before", DEFAULTS, prepare, judge,
            table, argument={"type": pathlib.Path, "metavar": "BINARY"}, pair=(OLD, NEW))
