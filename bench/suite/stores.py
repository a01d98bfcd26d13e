"""Many stores in one cluster: what an idle one costs, how soon they are back, and what they do to each other."""

import argparse
import concurrent.futures
import os
import statistics
import subprocess
import time
from dataclasses import dataclass, replace
from typing import Sequence

from . import neighbours
from .context import Context, each_on_its_own
from .errors import ShapeFailed
from .loading import Figures
from .mode import Mode, Prepared
from .page import Row, Table
from .processes import START_TIMEOUT_S, Cluster, System
from .shapes import Group, Plan

DEFAULTS = {"systems": "cairn", "rounds": 9, "seconds": 3.0, "warmup": 0.5, "keys": 160_000}
IDLE, RESTART, LOADED = "stores-idle", "stores-restart", "stores-loaded"
NEIGHBOUR, LIST = "stores-neighbour", "stores-list"
IDLE_STORES, LOADED_STORES = 100, 16
FULL_LOAD = ["put", "--connections=64", "--streams=8"]
CREATORS = 8  # side by side
MIB = 1 << 20


def create(context: Context, cluster: Cluster, count: int) -> list[str]:
    """The names of new stores, each of which has taken a put."""
    def create_some(some: Sequence[str]) -> None:
        command = [context.system.command[0], "store", "create", *some, "--no-wait",
                   f"--endpoints={cluster.endpoints()}"]
        done = subprocess.run(command, capture_output=True, text=True, check=False, env={"PATH": os.environ["PATH"]})
        if done.returncode != 0:
            raise ShapeFailed(f"cairn store create: {done.stderr}")

    names = [f"s{number}" for number in range(count)]
    with concurrent.futures.ThreadPoolExecutor(CREATORS) as pool:
        list(pool.map(create_some, [names[first::CREATORS] for first in range(min(count, CREATORS))]))
    put_into_each(context, cluster, names)
    return names


def put_into_each(context: Context, cluster: Cluster, names: Sequence[str]) -> None:
    """Tries until all have taken one."""
    deadline = time.monotonic() + START_TIMEOUT_S
    while True:
        try:
            context.load(cluster, ["put", flag(names), f"--connections={len(names)}", f"--total={len(names)}",
                                   "--max-errors=0"])
            return
        except ShapeFailed:
            if time.monotonic() > deadline:
                raise


def flag(names: Sequence[str]) -> str:
    return f"--stores={','.join(names)}"


def idle_use(cluster: Cluster, seconds: float) -> dict[str, float]:
    """Of one member, on average."""
    cluster.settle(10)
    before = cluster.usage()
    time.sleep(seconds)  # the time that is measured
    use = {"cpu_percent": 100 * (cluster.usage() - before).cpu_seconds / seconds,
           "memory_mib": sum(cluster.rss_bytes()) / MIB, "disk_mib": cluster.disk_bytes() / MIB,
           "descriptors": sum(len(os.listdir(f"/proc/{m.process.pid}/fd")) for m in cluster.members),
           "threads": sum(len(os.listdir(f"/proc/{m.process.pid}/task")) for m in cluster.members)}
    return {name: value / cluster.SIZE for name, value in use.items()}


def measure_idle(context: Context, cluster: Cluster) -> Figures:
    """All that a member uses, divided by its stores. So each also bears a share of the process and of the log."""
    create(context, cluster, IDLE_STORES)
    return {name: value / IDLE_STORES for name, value in idle_use(cluster, 3 * context.options.seconds).items()}


def measure_restart(context: Context, cluster: Cluster) -> Figures:
    names = create(context, cluster, context.options.restart_stores)
    cluster.kill()
    began = time.monotonic()
    for member in cluster.members:
        member.start()
    put_into_each(context, cluster, names[-1:])
    first = time.monotonic() - began
    put_into_each(context, cluster, names)
    return {"first_s": first, "all_s": time.monotonic() - began}


def full_load(context: Context, cluster: Cluster, names: Sequence[str]) -> tuple[float, float]:
    """Puts a second, and a member's syncs of the log a second. The stores divide the clients and the keys."""
    def syncs() -> float:
        return statistics.mean(m.metrics().get("etcd_disk_wal_fsync_duration_seconds_count", 0)
                               for m in cluster.members)

    arguments = [*FULL_LOAD, flag(names), f"--keys={max(1, context.options.keys // len(names))}"]
    cluster.settle()
    context.load(cluster, arguments, context.options.warmup)
    before = syncs()
    figures = context.load(cluster, arguments)
    return figures["rate"], (syncs() - before) / figures["seconds"]


def medians(rounds: Sequence[dict[str, float]]) -> Figures:
    return {name: statistics.median(each[name] for each in rounds) for name in rounds[0]}


def measure_loaded(context: Context, cluster: Cluster) -> Figures:
    single, *many = create(context, cluster, 1 + LOADED_STORES)
    rounds = []
    for _ in range(context.options.rounds):
        one_rate, one_syncs = full_load(context, cluster, [single])
        rate, syncs = full_load(context, cluster, many)
        rounds.append({"one_rate": one_rate, "many_rate": rate, "rate_ratio": rate / one_rate,
                       "one_syncs": one_syncs, "many_syncs": syncs, "syncs_ratio": syncs / one_syncs})
    return medians(rounds)


def measure_neighbour(context: Context, cluster: Cluster) -> Figures:
    with context.cluster() as second, context.cluster() as third:
        for each in (cluster, second, third):
            busy, quiet = create(context, each, 2)
        return neighbours.measure_stores(context, neighbours.Place(cluster, cluster), neighbours.Place(second, third),
                                         flag([busy]), flag([quiet]))


SHAPES = {IDLE: measure_idle, RESTART: measure_restart, LOADED: measure_loaded, NEIGHBOUR: measure_neighbour,
          LIST: neighbours.measure_list}


def seconds_of(options: argparse.Namespace, shapes: Sequence[str]) -> float:
    rounds = {NEIGHBOUR: neighbours.ROUND_S, LIST: 3}.get(shapes[0], 2 * (options.seconds + options.warmup + 2))
    return float(10 + options.rounds * rounds)


def chosen(text: str) -> Plan:
    """As shapes.chosen."""
    names = list(SHAPES) if text in ("", "all") else text.split(",")
    if not set(names) <= set(SHAPES):
        raise ValueError(f"--stores has the shapes {', '.join(SHAPES)}")
    return [(Group((name,), each_on_its_own(SHAPES[name]), seconds_of, False, False), [name]) for name in names]


@dataclass(frozen=True)
class Line:
    shape: str
    figure: str
    what: str
    least: float | None = None
    most: float | None = None
    aim: bool = False  # missing it does not fail the command


def neighbour_lines(load: str, rate: int) -> list[Line]:
    key = f"{load}_{rate}"
    kept = Line(NEIGHBOUR, f"{key}_kept", f"  beside {rate} writes/s: share of that", least=0.5)
    p50 = Line(NEIGHBOUR, f"{key}_p50_ratio", "      divided by the control's", most=2)
    return [kept, *([replace(kept, what="", least=0.9, aim=True)] if rate == 1 else []),
            Line(NEIGHBOUR, f"{key}_p50", "    the quiet store's p50, ms"),
            p50, replace(p50, what="", most=1.5, aim=True),
            *([Line(NEIGHBOUR, f"{key}_p99_ratio", "    its p99, divided by the control's", most=1.5, aim=True)]
              if rate > 1 else [])]


LINES = [
    Line(IDLE, "memory_mib", "an idle store on a member: memory, MiB", most=2),
    Line(IDLE, "cpu_percent", "  % of a core", most=0.03),
    Line(IDLE, "disk_mib", "  disk, MiB", most=1),
    Line(IDLE, "descriptors", "  descriptors"),
    Line(IDLE, "threads", "  threads"),
    Line(RESTART, "first_s", "after kill -9: the store asked for, s", most=2),
    Line(RESTART, "all_s", "  all stores, s", most=60),
    Line(LOADED, "one_rate", "puts/s: one store"),
    Line(LOADED, "many_rate", f"  {LOADED_STORES} stores"),
    Line(LOADED, "rate_ratio", "  ratio", least=0.95),
    Line(LOADED, "one_syncs", "syncs of the log/s: one store"),
    Line(LOADED, "many_syncs", f"  {LOADED_STORES} stores"),
    Line(LOADED, "syncs_ratio", "  ratio", most=1),
    *(line for load, (what, _) in neighbours.BUSY_LOADS.items()
      for line in [Line(NEIGHBOUR, f"{load}_rate", f"a busy store alone: {what}/s"),
                   *(each for rate in neighbours.QUIET_RATES for each in neighbour_lines(load, rate))]),
    Line(NEIGHBOUR, "quiet_errors", "calls of the quiet store that failed", most=0),
    Line(NEIGHBOUR, "disk_stalls", "slices repeated because the disk stalled"),
    Line(LIST, "list_s", "a list of 100 MB beside 100 writes/s, s"),
    Line(LIST, "etcd_list_s", "  on etcd"),
    Line(LIST, "list_ratio", "  ratio", most=0.5, aim=True),
    Line(LIST, "write_p50", "the writes meanwhile: p50, ms"),
    Line(LIST, "etcd_write_p50", "  on etcd"),
    Line(LIST, "write_p99", "  p99, ms"),
    Line(LIST, "etcd_write_p99", "  on etcd"),
]


@dataclass(frozen=True)
class Verdict:
    line: Line
    value: float

    @property
    def failed(self) -> bool:
        return self.missed and not self.line.aim

    @property
    def missed(self) -> bool:
        least, most = self.line.least, self.line.most
        return (least is not None and self.value < least) or (most is not None and self.value > most)

    def __str__(self) -> str:
        line = self.line
        text = f"{line.what:<42}{self.value:>12,.{0 if self.value >= 100 else 3}f}"
        if line.least is None and line.most is None:
            return text
        goal = f"at least {line.least:g}" if line.least is not None else f"at most {line.most:g}"
        verdict = "MISSED" if self.failed else "not reached" if self.missed else "ok"
        return f"{text}   {'aim: ' if line.aim else ''}{goal}: {verdict}"


def judge(runs: dict[str, dict[str, list[Figures]]]) -> list[Verdict]:
    """Of the shapes that were measured."""
    return [Verdict(line, run[line.figure]) for line in LINES for run in runs.get(line.shape, {}).get("cairn", [])]


def table(verdicts: Sequence[Verdict]) -> str:
    return "\n".join(map(str, verdicts))


def prepare(options: argparse.Namespace) -> Prepared:
    if options.systems != "cairn":
        raise ValueError("--stores measures Cairn alone")
    return chosen(options.shapes), [System("cairn", [str(options.cairn.resolve()), "server"])]


TABLES = [
    Table("neighbours", columns={f"{rate} writes/s": str(rate) for rate in neighbours.QUIET_RATES}, rows=[
        row for load, (what, _) in neighbours.BUSY_LOADS.items()
        for row in [Row(f"busy with {what}: the share of its rate that it keeps", NEIGHBOUR, f"{load}_{{}}_kept"),
                    Row("the quiet store's median, divided by the control's", NEIGHBOUR, f"{load}_{{}}_p50_ratio")]
    ], options={"rounds": 3}),
]

MODE = Mode("stores", f"many named stores, in the shapes {', '.join(SHAPES)}; status 1 if a goal is missed", DEFAULTS,
            prepare, judge, table, tables=TABLES)
