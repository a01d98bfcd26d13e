"""Groups of rows, and how one row is timed on one system.

A row is a function that prepares one run, times it with its Trial, and checks the result. It runs several times on
each system. Cairn and its peers get the same function, and the same inputs.
"""

import argparse
import contextlib
import itertools
import os
import pathlib
import random
import shutil
import sqlite3
import statistics
import subprocess
import sys
import tempfile
import time
from dataclasses import dataclass
from typing import Any, Callable, Generic, Iterator, Mapping, Sequence, TypeVar

from ..context import Context
from ..errors import ShapeFailed, Skipped
from ..jobs import cpu_of_descendants
from ..loading import Figures
from ..page import OURS
from ..processes import Cluster, Member, System

S = TypeVar("S")  # a started system, as the rows of its group know it
Command = Sequence[str | pathlib.Path]
KIB, MIB = 1 << 10, 1 << 20
QUICK_DIVISOR = 20
PATIENCE_S = 600
FAILURES = (ShapeFailed, OSError, sqlite3.Error, subprocess.SubprocessError)


def expect(what: str, found: object, right: object) -> None:
    if found != right:
        raise ShapeFailed(f"a wrong answer: {what} is {found!r:.200}, and not {right!r:.200}")


def need(*programs: str) -> None:
    if missing := [program for program in programs if not shutil.which(program)]:
        raise Skipped(f"it needs {', '.join(missing)}")


class Site(Context):
    """The place of one system. Its folder, and all that is on its stack, end after the group's last row."""

    def __init__(self, options: argparse.Namespace, system: System, stack: contextlib.ExitStack) -> None:
        super().__init__(options, system)
        self.stack, self.seeds = stack, itertools.count(options.seed)
        self.folder = pathlib.Path(stack.enter_context(
            tempfile.TemporaryDirectory(prefix="bench-wide-", dir=options.disk))).resolve()
        self.cairn = system.command[0]

    def load(self, cluster: Cluster, arguments: Sequence[str], seconds: float | None = None, **more: Any) -> Figures:
        """--seconds is for a whole row, and may be 0. Most loads have a count, and then ignore their duration."""
        return super().load(cluster, arguments, seconds or 1, **more)

    def random(self, purpose: str) -> random.Random:
        """It depends neither on the system, nor on the rows that were chosen."""
        return random.Random(f"{self.options.seed} {purpose}")

    def size(self, full: int) -> int:
        return max(1, full // QUICK_DIVISOR) if self.options.quick else full

    def make(self, kind: Callable[[System, pathlib.Path, int], S], system: System | None = None) -> S:
        """A cluster that has not started yet."""
        return kind(system or self.system, self.folder, self.options.ports)

    def execute(self, command: Command, **variables: str) -> pathlib.Path:
        """Returns the file with its output. Reading a pipe would make this process a part of the measurement."""
        need(str(command[0]))
        with open(self.folder / "stdout", "wb") as out:
            done = subprocess.run(command, stdin=subprocess.DEVNULL, stdout=out, stderr=subprocess.PIPE, check=False,
                                  cwd=self.folder, timeout=PATIENCE_S,
                                  env={"PATH": os.environ["PATH"], "HOME": str(self.folder), "LC_ALL": "C",
                                       "TMPDIR": str(self.folder), "AWS_EC2_METADATA_DISABLED": "true", **variables})
        if done.returncode != 0:
            said = done.stderr or (self.folder / "stdout").read_bytes()
            raise ShapeFailed(f"{' '.join(map(str, command[:3]))} ended with {done.returncode}: "
                              f"{said[-500:].decode(errors='replace').strip()}")
        return self.folder / "stdout"

    def output(self, command: Command, **variables: str) -> bytes:
        return self.execute(command, **variables).read_bytes()


class Trial:
    """One run of a row. Its figures are for each of the `count` operations."""

    def __init__(self, site: Site, row: str, number: int) -> None:
        self.site, self.number, self.size = site, number, site.size
        self.random = site.random(f"{row} {number}")
        self.name = f"{row}-{number}"  # for whatever it creates
        self.count, self.wall_s, self.cpu_s = 0, 0.0, 0.0

    @contextlib.contextmanager
    def timed(self, count: int = 1) -> Iterator[None]:
        """CPU is that of all processes, the client's too."""
        others, own, began = cpu_of_descendants(), time.process_time(), time.perf_counter()
        yield
        self.count, self.wall_s = count, (time.perf_counter() - began) / count
        self.cpu_s = (time.process_time() - own + cpu_of_descendants() - others) / count

    def command(self, command: Command, count: int = 1, **variables: str) -> bytes:
        """Times a program, and returns its output."""
        (self.site.folder / "stdout").unlink(missing_ok=True)  # freeing a large one takes time
        with self.timed(count):
            file = self.site.execute(command, **variables)
        return file.read_bytes()

    def load(self, cluster: Cluster, arguments: Sequence[str], count: int,
             members: Sequence[Member] | None = None) -> Figures:
        """Times so many calls of the load generator, by its own clock, which leaves its start out."""
        with self.timed(count):
            figures = self.site.load(cluster, [*arguments, f"--total={count}", "--max-errors=0"], members=members,
                                     extra_s=PATIENCE_S)
        self.wall_s = 1 / figures["rate"]
        return figures


Work = Callable[[S, Trial], None]


@dataclass(frozen=True)
class Row:
    name: str
    text: str
    work: Work[Any]
    peers: Sequence[str]
    aim: float | None  # the greatest ratio to the first peer; without a peer, the most seconds
    runs: int          # at least; more follow until --seconds are over


class Group(Generic[S]):
    """Rows that share their started systems. They run in the order in which they were added."""

    def __init__(self, name: str, title: str, systems: Mapping[str, Callable[[Site], S]], start_s: float,
                 peers: Sequence[str] | None = None, warm_ups_s: Mapping[str, float] | None = None) -> None:
        """`systems` start Cairn and each peer. `peers`: those of a row that names none; by default all."""
        self.name, self.title, self.systems, self.start_s = name, title, systems, start_s
        self.peers = [each for each in systems if each != OURS] if peers is None else peers
        self.warm_ups_s = warm_ups_s or {}
        self.rows: list[Row] = []

    def add(self, name: str, text: str, work: Work[S], peers: Sequence[str] | None = None, aim: float | None = None,
            runs: int = 3) -> None:
        self.rows.append(Row(f"{self.name}-{name}", f"{self.title}: {text}", work,
                             self.peers if peers is None else peers, aim, runs))

    def measure(self, context: Context, system: str, rows: Sequence[Row]) -> dict[str, Figures | Exception]:
        """By row: its figures, or why it has none."""
        outcomes: dict[str, Figures | Exception] = {}
        try:
            with contextlib.ExitStack() as stack:
                site = Site(context.options, context.system, stack)
                started = self.systems[system](site)
                for row in rows:
                    try:
                        outcomes[row.name] = repeat(row, site, started, self.warm_ups_s.get(system, 0))
                    except (*FAILURES, Skipped) as why:
                        outcomes[row.name] = why
                    print(f"  {row.name} on {system}: {outcomes[row.name]}", file=sys.stderr, flush=True)
        except (*FAILURES, Skipped) as why:
            return {row.name: outcomes.get(row.name, why) for row in rows}
        return outcomes


def repeat(row: Row, site: Site, started: object, warm_up_s: float) -> Figures:
    """The median time, and the mean CPU, because the kernel counts that in ticks."""
    numbers = itertools.count()
    share = 1 / QUICK_DIVISOR if site.options.quick else 1

    def runs(least: int, seconds: float) -> list[Trial]:
        trials: list[Trial] = []
        end = time.monotonic() + share * seconds
        while len(trials) < least or time.monotonic() < end:
            trials.append(Trial(site, row.name, next(numbers)))
            row.work(started, trials[-1])
            assert trials[-1].count, f"{row.name} has timed nothing"
            if len(trials) == 1 and least > 1:  # the first run may have made the row's data
                end = time.monotonic() + share * seconds
        return trials
    os.sync()  # the previous row's dirty pages are not this one's cost
    runs(0, warm_up_s)
    trials = runs(1 if site.options.quick else row.runs, site.options.seconds)
    return {"wall_s": float(f"{statistics.median(each.wall_s for each in trials):.4g}"),
            "cpu_s": float(f"{statistics.mean(each.cpu_s for each in trials):.4g}"), "runs": len(trials)}
