"""Sharded stores beside plain ones.

For rates, each member gets the same CPU quota, so that it stands for a slow machine of its own. That shows CPU only:
the members share the disk and the network. Quotas stall processes, so latencies are measured without them.
"""

import argparse
import contextlib
import http.client
import json
import os
import statistics
import subprocess
import time
from dataclasses import dataclass, replace
from typing import Callable, Iterator, Sequence

from . import etcd
from .cgroups import CPU_FILES, Groups, cpu_quota
from .context import Context, Outcomes
from .errors import ShapeFailed
from .loading import Figures
from .mode import Mode, Prepared, Runs
from .page import MS, Row, Table
from .processes import Cluster, Member, System
from .shapes import Group
from .stores import Line, Verdict, flag, put_into_each, table

DEFAULTS = {"systems": "cairn", "rounds": 3, "seconds": 3.0, "warmup": 1.0, "keys": 180_000}
NINE, THREE, TRANSFERS = "sharded-nine", "sharded-three", "sharded-transfers"
LATENCY, RELAY, GROWTH = "sharded-latency", "sharded-relay", "sharded-growth"
TENFOLD = "sharded-tenfold"
# The same clients for every store, on all members.
CLIENTS = ["--connections=18", "--streams=256"]
HOT_CLIENTS = ["--connections=18", "--streams=1", "--keys=10"]
LONE = ["--connections=1", "--streams=1"]
# So that a short run includes flushes and merges, as many for each put in all stores.
FLUSHES = "--snapshot-count=30000"
GROWTH_S = 180
TENFOLD_LOADS: dict[str, list[str]] = {
    "put": ["put", *CLIENTS], "read": ["range", *CLIENTS], "lone put": ["put", *LONE],
    "transfer": ["transfer", "--connections=18", "--streams=32"], "lease": []}


class NineMembers(Cluster):
    SIZE = 9


class FourMembers(Cluster):
    SIZE = 4


@dataclass
class Capped:
    cluster: Cluster
    groups: Groups
    share: float

    @contextlib.contextmanager
    def slow(self) -> Iterator[None]:
        self.groups.write(cpu_quota(self.share))
        try:
            yield
        finally:
            self.groups.write({"cpu.cfs_quota_us": "-1", "cpu.max": "max"})


@contextlib.contextmanager
def started(context: Context, kind: type[Cluster] = Cluster, system: System | None = None) -> Iterator[Capped]:
    options = context.options
    # A tenth of the machine is for the load generator.
    share = options.cpu_share or min(0.5, (0.9 * len(os.sched_getaffinity(0)) - 0.5) / NineMembers.SIZE)
    with Groups("cpu", kind.SIZE, CPU_FILES) as groups:
        cluster = kind(system or System(context.system.name, [*context.system.command, FLUSHES]), options.disk,
                       options.ports)
        groups.hold(cluster.members)
        with cluster:
            yield Capped(cluster, groups, share)


def store(context: Context, cluster: Cluster, *arguments: str) -> str:
    done = subprocess.run([context.system.command[0], "store", *arguments, f"--endpoints={cluster.endpoints()}"],
                          capture_output=True, text=True, check=False, env={"PATH": os.environ["PATH"]})
    if done.returncode != 0:
        raise ShapeFailed(f"cairn store {arguments[0]}: {done.stderr}")
    return done.stdout


def create(context: Context, cluster: Cluster, name: str, shards: int = 0, keys: int = 0) -> list[str]:
    """A plain store, or one whose shards divide the keys equally and stay as they are. Returns the load's flags."""
    keys = keys or context.options.keys
    splits = [f"--split-at=k{keys * number // shards:015}" for number in range(1, shards)]
    store(context, cluster, "create", name, *(["--sharded", *splits] if shards else []))
    if shards > 1:
        store(context, cluster, "balance", name, "off")
    put_into_each(context, cluster, [name])
    return [flag([name]), f"--keys={keys}"]


@dataclass
class Runner:
    """One load on capped members. Its figures are sums over all rounds, so rare flushes count too."""
    capped: Capped
    arguments: Sequence[str]
    members: Sequence[Member] | None = None  # to which the clients connect; None: all

    def __post_init__(self) -> None:
        self.ops = self.seconds = self.wall = 0.0
        self.cpu = [0.0] * self.capped.cluster.SIZE

    def run(self, context: Context) -> None:
        """Each run warms up anew. Capped members take up to a second for their first answers, and counting that
        time would cost the slowest system most."""
        cluster = self.capped.cluster
        with self.capped.slow():
            before, began = [m.cpu_seconds() for m in cluster.members], time.monotonic()
            figures = context.load(cluster, [*self.arguments, f"--warmup={context.options.warmup}"],
                                   members=self.members)
        self.wall += time.monotonic() - began
        self.cpu = [sum_ + m.cpu_seconds() - old for sum_, m, old in zip(self.cpu, cluster.members, before)]
        self.ops, self.seconds = self.ops + figures["ops"], self.seconds + figures["seconds"]

    def figures(self) -> Figures:
        uses = [100 * cpu / self.wall / self.capped.share for cpu in self.cpu]
        return {"rate": self.ops / self.seconds, "uses": uses,
                "cpu_us": 1e6 * sum(self.cpu) / self.wall * self.seconds / self.ops}


def in_turns(context: Context, **runners: Runner) -> Figures:
    """The figures of each, with its name in front."""
    for _ in range(context.options.rounds):
        for runner in runners.values():
            runner.run(context)
    for name, runner in runners.items():
        print(f"{name}: the members used {', '.join(f'{use:.0f}' for use in runner.figures()['uses'])}% of their "
              f"{runner.capped.share:.2f} cores", flush=True)
    return {f"{name}_{key}": value for name, runner in runners.items() for key, value in runner.figures().items()}


def measure_puts(context: Context, kind: type[Cluster]) -> Figures:
    with started(context) as three, started(context, kind) as many:
        plain, sharded = create(context, three.cluster, "plain"), create(context, many.cluster, "sharded", kind.SIZE)
        figures = in_turns(context, plain=Runner(three, ["put", *CLIENTS, *plain]),
                           sharded=Runner(many, ["put", *CLIENTS, *sharded]))
    return {**figures, "ratio": figures["sharded_rate"] / figures["plain_rate"]}


def measure_transfers(context: Context) -> Figures:
    load = ["transfer", "--connections=18", "--streams=32"]
    with started(context) as ours, started(context, system=System("etcd", etcd.command(context.options))) as theirs:
        plain, sharded = create(context, ours.cluster, "plain"), create(context, ours.cluster, "sharded", 2)
        figures = in_turns(context, etcd=Runner(theirs, [*load, f"--keys={context.options.keys}"]),
                           plain=Runner(ours, [*load, *plain]), sharded=Runner(ours, [*load, *sharded]))
        hot = context.load(ours.cluster, ["transfer", *HOT_CLIENTS, create(context, ours.cluster, "hot", 2, 10)[0]])
    return {**figures, "of_plain": figures["sharded_rate"] / figures["plain_rate"],
            "of_etcd": figures["sharded_rate"] / figures["etcd_rate"], "hot_rate": hot["rate"],
            "hot_longest_ms": hot["max_us"] * MS}


def measure_latency(context: Context) -> Figures:
    """One client on each member in turn, because it matters which groups that member leads."""
    loads = {"put": (["put", *LONE], "p50_us"), "read": (["range", *LONE], "p50_us"),
             "watch": (["watch", "--all-keys", "--watchers=1", *LONE], "p99_us")}
    figures: Figures = {}
    with context.cluster() as cluster:
        plain = create(context, cluster, "plain")
        three, nine = create(context, cluster, "three", 3), create(context, cluster, "nine", 9)
        for name, (arguments, figure) in loads.items():
            for kind, flags in (("plain", plain), ("sharded", nine if name == "watch" else three)):
                figures[f"{name}_{kind}"] = statistics.mean(
                    context.load(cluster, [*arguments, *flags], context.options.seconds / 3, members=[member])[figure]
                    for member in cluster.members)
            figures[f"{name}_ratio"] = figures[f"{name}_sharded"] / figures[f"{name}_plain"]
    return figures


def measure_relay(context: Context) -> Figures:
    """A plain store on three of four members. The clients are at one with a copy, or at the one without."""
    with started(context, FourMembers) as capped:
        cluster = capped.cluster
        store(context, cluster, "create", "plain", "--members=m0,m1,m2")
        leader = json.loads(store(context, cluster, "status", "plain", "--json"))["leader"]
        follower = next(m for m in cluster.members[:3] if m.name != leader)
        load = ["put", "--connections=8", "--streams=64", flag(["plain"]), f"--keys={context.options.keys}"]
        figures = in_turns(context, direct=Runner(capped, load, [follower]),
                           relayed=Runner(capped, load, cluster.members[3:]))
    return {**figures, "extra_us": figures["relayed_cpu_us"] - figures["direct_cpu_us"]}


def use_leases(context: Context, cluster: Cluster, name: str) -> int:
    """Grants a lease, puts one key and revokes it, again and again. Returns how often."""
    lease, until = 0, time.monotonic() + context.options.seconds
    with contextlib.closing(http.client.HTTPConnection(cluster.members[0].client, timeout=60)) as connection:
        while time.monotonic() < until:
            lease += 1
            for path, request in (("lease/grant", {"ID": lease, "TTL": 60}),
                                  ("kv/put", {"key": "YQ==", "lease": lease}), ("lease/revoke", {"ID": lease})):
                connection.request("POST", f"/v3/{path}", json.dumps(request), {"cairn-store": name})
                answer = json.load(connection.getresponse())
                if "header" not in answer:
                    raise ShapeFailed(f"{path}: {answer}")
    return lease


def measure_tenfold(context: Context) -> Figures:
    """The CPU of all members for a request, with 3 and with 30 shards. It includes the heartbeats of all groups."""
    figures: Figures = {}
    for shards in (3, 30):
        with context.cluster() as cluster:
            flags = create(context, cluster, "shop", shards)
            for name, load in TENFOLD_LOADS.items():
                before = sum(member.cpu_seconds() for member in cluster.members)
                done = context.load(cluster, [*load, *flags])["ops"] if load else use_leases(context, cluster, "shop")
                figures[f"{name} {shards}"] = 1e6 * (sum(m.cpu_seconds() for m in cluster.members) - before) / done
    return {**figures, **{name: figures[f"{name} 30"] / figures[f"{name} 3"] for name in TENFOLD_LOADS}}


def measure_growth(context: Context) -> Figures:
    """The balancer splits one shard under load. Then the store is measured beside one that was split by hand."""
    with started(context, NineMembers) as capped:
        cluster = capped.cluster
        by_hand, grown = create(context, cluster, "by-hand", 9), create(context, cluster, "grown", 1)
        with capped.slow():
            during = context.load(cluster, ["put", "--connections=18", "--streams=16", "--max-errors=0", *grown],
                                  GROWTH_S)
        store(context, cluster, "balance", "grown", "off")
        figures = in_turns(context, by_hand=Runner(capped, ["put", *CLIENTS, *by_hand]),
                           grown=Runner(capped, ["put", *CLIENTS, *grown]))
    return {**figures, "ratio": figures["grown_rate"] / figures["by_hand_rate"], "longest_ms": during["max_us"] * MS}


SHAPES: dict[str, Callable[[Context], Figures]] = {
    NINE: lambda context: measure_puts(context, NineMembers), THREE: lambda context: measure_puts(context, Cluster),
    TRANSFERS: measure_transfers, LATENCY: measure_latency, RELAY: measure_relay, TENFOLD: measure_tenfold,
    GROWTH: measure_growth}


def measure(context: Context, shapes: Sequence[str]) -> Outcomes:
    for shape in shapes:
        yield shape, SHAPES[shape](context)


def seconds_of(options: argparse.Namespace, shapes: Sequence[str]) -> float:
    each = options.rounds * (options.warmup + options.seconds)
    return float(8 + {TRANSFERS: 3 * each, LATENCY: 6 * options.seconds, TENFOLD: 10 * options.seconds,
                      GROWTH: GROWTH_S + 2 * each}.get(shapes[0], 2 * each))


NINE_RATIO = Line(NINE, "ratio", "  ratio", least=1.5)
LINES = [
    Line(NINE, "plain_rate", "puts/s: a plain store on 3 members"),
    Line(NINE, "sharded_rate", "  9 shards on 9 members"),
    NINE_RATIO, replace(NINE_RATIO, what="", least=2.5, aim=True),
    Line(NINE, "plain_cpu_us", "CPU of all members for a put, us: plain"),
    Line(NINE, "sharded_cpu_us", "  sharded"),
    Line(THREE, "ratio", "3 shards on 3 members: share of plain", least=0.9, aim=True),
    Line(TRANSFERS, "sharded_rate", "transfers/s over two shards"),
    Line(TRANSFERS, "of_plain", "  divided by a plain store's", least=0.2, aim=True),
    Line(TRANSFERS, "of_etcd", "  divided by etcd's", least=2, aim=True),
    Line(TRANSFERS, "hot_rate", "  on 10 accounts, without quotas"),
    Line(TRANSFERS, "hot_longest_ms", "  the longest of these, ms", most=1000, aim=True),
    *(line for name, what, most in (("put", "one client: p50 of a put", 1.6), ("read", "one client: p50 of a read", 3),
                                    ("watch", "p99 of a watch over 9 shards", 3))
      for line in (Line(LATENCY, f"{name}_sharded", f"{what}, us"),
                   Line(LATENCY, f"{name}_ratio", "  divided by a plain store's", most=most, aim=True))),
    Line(RELAY, "direct_cpu_us", "CPU for a put in a plain store, us"),
    Line(RELAY, "extra_us", "  more if it is passed on"),
    *(line for name in TENFOLD_LOADS
      for line in (Line(TENFOLD, f"{name} 3", f"CPU for a {name} with 3 shards, us"),
                   Line(TENFOLD, name, "  with 30, divided by that", most=2))),
    Line(GROWTH, "ratio", "grown in 3 min, divided by split by hand", least=0.9, aim=True),
    Line(GROWTH, "longest_ms", "  the longest put meanwhile, ms", most=300, aim=True),
]


def judge(runs: Runs) -> list[Verdict]:
    """Of the shapes that were measured."""
    return [Verdict(line, run[line.figure]) for line in LINES for run in runs.get(line.shape, {}).get("cairn", [])]


def prepare(options: argparse.Namespace) -> Prepared:
    names = (options.shapes.split(",") if options.shapes not in ("", "all") else
             [name for name in SHAPES if name != GROWTH or options.shapes])
    if options.systems != "cairn" or not set(names) <= set(SHAPES):
        raise ValueError(f"--sharded chooses its systems itself, and has the shapes {', '.join(SHAPES)}")
    return ([(Group((name,), measure, seconds_of, False, False), [name]) for name in names],
            [System("cairn", [str(options.cairn.resolve()), "server"])])


TABLES = [
    Table("sharded", options={"rounds": DEFAULTS["rounds"]}, rows=[
        Row("puts a second: a plain store on 3 members", NINE, "plain_rate"),
        Row("9 shards on 9 members, divided by that", NINE, "ratio"),
        Row("3 shards on 3 members, divided by that", THREE, "ratio"),
        Row("transfers over two shards, divided by a plain store's", TRANSFERS, "of_plain"),
        Row("the same, divided by etcd's", TRANSFERS, "of_etcd"),
        Row("one client: a put's median, divided by a plain store's", LATENCY, "put_ratio"),
        Row("the same for a read", LATENCY, "read_ratio"),
        Row("a watch over 9 shards: its p99, divided by a plain store's", LATENCY, "watch_ratio"),
        Row("a plain store: extra CPU for a put that is passed on, us", RELAY, "extra_us")]),
]

MODE = Mode("sharded", f"sharded stores with equal CPU quotas, in the shapes {', '.join(SHAPES)} (the last only by "
            "name); status 1 if nine members miss 1.5 times the puts of three, or if ten times the shards take over "
            "twice the CPU", DEFAULTS, prepare, judge, table, tables=TABLES)
