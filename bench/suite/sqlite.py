"""SQLite on a volume of three members, beside PostgreSQL with a synchronous standby, and beside dqlite.

Each system has three copies on one disk, and a commit is durable on two. One Python process is the client of all, and
they take turns of 50 ms. Each shape starts its peers itself, and puts their names before their figures.
"""

import argparse
import concurrent.futures
import contextlib
import functools
import itertools
import os
import pathlib
import random
import sqlite3
import statistics
import time
from typing import Callable, Sequence
from unittest import mock

from . import failover, goals, report, shapes, sqlite_peers
from .alternating import TURN_S
from .context import Context, Outcomes, each_on_its_own
from .errors import ShapeFailed
from .loading import Figures
from .mode import Mode, Prepared, Runs
from .page import OURS, Row, Table
from .processes import Cluster, System
from .sqlite_peers import Prepare
from .sqlite_volume import Volume, connect, counted, statements_of

Work = Callable[[], object]
ACCOUNTS = 1000
BLOCK = 4096
MIB = 1 << 20
LOG = "create table log(id integer primary key, body text)"
PEERS = {"postgresql_": sqlite_peers.postgresql, "dqlite_": sqlite_peers.dqlite}
# Shape, figure, and its bound: a number, or a share of another figure. Rates must reach it, and others stay below.
BARS: list[tuple[str, str, float, str]] = [
    ("insert", "p50_us", 1.2, "postgresql_p50_us"), ("insert", "p50_us", 0.4, "dqlite_p50_us"),
    ("five", "p50_us", 0.6, "postgresql_p50_us"), ("select", "p50_us", 1.6, "postgresql_p50_us"),
    ("stale", "p50_us", 1.5, "file_p50_us"), ("append", "bytes_each", BLOCK / 10, ""),
    ("append", "stored_bytes_each", BLOCK / 3, ""), ("large", "open_us", 2, "small_open_us"),
    ("large", "open_bytes", 256 << 10, ""), ("large", "import_rate", 0.6, "txn_rate"),
    ("large", "scan_rate", 0.6, "ranges_rate"), ("large", "rss_mb", 128 * MIB / 1e6, ""),
    ("large", "peak_rss_mb", 512 * MIB / 1e6, ""), ("writers", "rate", 0.7, "alone_rate"),
    ("writers", "slowest_rate", 0.5 / 8, "rate"), ("pause", "gap_ms", 1.5, "put_gap_ms")]


def body() -> str:
    return random.randbytes(50).hex()


def workloads(prepare: Prepare, first_id: int) -> dict[str, Work]:
    """They make the tables if their ids begin at 0."""
    if first_id == 0:
        prepare(LOG)()
        prepare("create table accounts(id integer primary key, balance integer, name text)")()
        prepare("insert into accounts values " + ",".join(f"({i}, 0, '{body()}')" for i in range(ACCOUNTS)))()
    ids = itertools.count(first_id)
    begin, commit, insert = prepare("begin"), prepare("commit"), prepare("insert into log values($1, $2)")
    add = prepare("update accounts set balance = balance + $1 where id = $2")
    balance = prepare("select balance from accounts where id = $1")

    def transfer() -> None:
        one, other = random.randrange(ACCOUNTS), random.randrange(ACCOUNTS)
        begin()
        add(-5, one)
        add(5, other)
        balance(one)
        balance(other)
        insert(next(ids), body())
        commit()
    return {"insert": lambda: insert(next(ids), body()), "five": transfer,
            "select": lambda: balance(random.getrandbits(9))}


def in_turns(works: dict[str, Work], options: argparse.Namespace) -> Figures:
    """The median time of each. Its name comes before that of the figure."""
    times: dict[str, list[float]] = {name: [] for name in works}
    for turn in range(-round(options.warmup / TURN_S), max(1, round(options.seconds / TURN_S))):
        for name, work in works.items():
            now = began = time.perf_counter()
            while now < began + TURN_S:
                before = now
                work()
                now = time.perf_counter()
                if turn >= 0:
                    times[name].append(now - before)
    return {f"{name}p50_us": statistics.median(each) * 1e6 for name, each in times.items()}


def check_nothing_is_lost(volume: Volume, writer: sqlite3.Connection, reader: sqlite3.Connection) -> None:
    query = "select count(*), (select sum(balance) from accounts) from log"
    reader.execute(query).fetchall()
    writer.execute("insert into log values((select min(id) - 1 from log), 'last')")
    written = writer.execute(query).fetchall()
    if reader.execute(query).fetchall() != written:
        raise ShapeFailed("another connection does not see a commit")
    volume.cluster.kill()
    volume.cluster.start()
    with contextlib.closing(connect(volume.link())) as again:
        if again.execute(query).fetchall() != written:
            raise ShapeFailed("a commit is lost after all members were killed")


def measure_statements(context: Context, wanted: Sequence[str]) -> Outcomes:
    with contextlib.ExitStack() as stack:
        volume = Volume(stack.enter_context(context.cluster()), "bench")
        members, folder = volume.members(), volume.cluster.folder
        links = {"": volume.link(members), "follower_": volume.link(members[1:]), "file_": folder / "local.db",
                 "stale_": volume.link(members, "max-stale: 1s")}
        if set(wanted) != {"stale"}:
            with_lease = Context(context.options, System(OURS, [*context.system.command, "--leader-lease"]))
            links["lease_"] = Volume(stack.enter_context(with_lease.cluster()), "bench").link()
        databases, loads = {}, {}
        # One after another, because a stale connection must open after the tables are made.
        for name, path in links.items():
            databases[name] = stack.enter_context(contextlib.closing(connect(path)))
            loads[name] = workloads(statements_of(databases[name]), {"follower_": 1 << 30, "stale_": 1}.get(name, 0))
        if set(wanted) != {"stale"}:
            loads |= {name: workloads(stack.enter_context(start(folder)), 0) for name, start in PEERS.items()}
        for shape in wanted:
            works = {"": loads["stale_"]["select"], "file_": loads["file_"]["select"]} if shape == "stale" else {
                name: loads[name][shape] for name in (*PEERS, "", "follower_", "lease_")}
            figures = in_turns(works, context.options)
            if shape == wanted[-1]:
                check_nothing_is_lost(volume, databases[""], databases["follower_"])
            yield shape, figures


def append(context: Context, cluster: Cluster) -> Figures:
    volume, commits = Volume(cluster, "log"), round(1000 * context.options.seconds)
    with contextlib.closing(connect(volume.link())) as database:
        database.execute(LOG)
        sent, stored = counted(database, "bytes_sent"), volume.stored_bytes()
        for _ in range(commits):
            database.execute("insert into log(body) values(?)", (body(),))
        return {"bytes_each": (counted(database, "bytes_sent") - sent) / commits,
                "stored_bytes_each": (volume.stored_bytes() - stored) / commits}


def open_and_read(link: pathlib.Path, rows: int) -> tuple[float, int]:
    """Its seconds, and the bytes that it has read."""
    began = time.perf_counter()
    with contextlib.closing(connect(link)) as database:
        database.execute("select x from t where rowid = ?", (random.randint(1, rows),)).fetchone()[0]
        return time.perf_counter() - began, counted(database, "bytes_received")


def fill(volume: Volume, rows: int) -> tuple[float, float, float]:
    """Imports `rows` rows of 1,000 bytes. Returns (size in MB, seconds, peak memory in MB)."""
    plain = volume.cluster.folder / "plain.db"
    volume.shell(plain, "create table t(x)", f"insert into t select randomblob(1000) from generate_series(1, {rows})")
    result = plain.stat().st_size / 1e6, *volume.shell(plain, f".backup '{volume.link()}'")
    plain.unlink()
    return result


def rates_of_keys(context: Context) -> Figures:
    """MB a second of etcd's API with as many values of a block's size, and as many bytes under way."""
    keys = round(context.options.large_mb * MIB / BLOCK)
    flags = ["--connections=1", f"--keys={keys}", f"--value-size={BLOCK}"]
    with context.cluster() as cluster:
        leader, began = [cluster.leader()], time.monotonic()
        context.load(cluster, ["put", *flags, "--streams=8", "--total=1", f"--preload={keys}"], members=leader,
                     extra_s=context.options.preload_timeout)
        txn_rate = keys * BLOCK / 1e6 / (time.monotonic() - began)
        cluster.settle()
        ranges = context.load(cluster, ["range", *flags, "--streams=3", "--limit=256"], members=leader)
        return {"txn_rate": txn_rate, "ranges_rate": ranges["rate"] * 256 * BLOCK / 1e6}


def large(context: Context, cluster: Cluster) -> Figures:
    rows = {Volume(cluster, "small"): 2048, Volume(cluster, "large"): round(context.options.large_mb * 1024)}
    small, big = rows
    fill(small, rows[small])
    megabytes, import_s, import_mb = fill(big, rows[big])
    member_mb = cluster.peak_rss_bytes() / 1e6
    cluster.settle()
    cluster.kill()
    cluster.start()
    with mock.patch.dict(os.environ, CAIRN_SQLITE_SHARED_CACHE="0"):  # each open is cold
        opens = [[open_and_read(volume.link(), count) for volume, count in rows.items()] for _ in range(21)]
    scan_s, scan_mb = big.shell(big.link(), "select sum(length(x)) from t")
    member_mb = max(member_mb, cluster.peak_rss_bytes() / 1e6)
    cluster.kill()
    return {"import_rate": megabytes / import_s, "scan_rate": megabytes / scan_s, "rss_mb": max(import_mb, scan_mb),
            "peak_rss_mb": member_mb, "open_bytes": max(each[1][1] for each in opens),
            "small_open_us": statistics.median(each[0][0] for each in opens) * 1e6,
            "open_us": statistics.median(each[1][0] for each in opens) * 1e6,
            **({} if context.options.page_rounds else rates_of_keys(context))}  # the page does not show these


def commit_times(link: pathlib.Path, begin: float, end: float, pause_s: float = 0) -> list[float]:
    """Inserts rows until the end. Returns when it has committed between these times. Any error fails it."""
    times = []
    with contextlib.closing(connect(link)) as database:
        while (now := time.monotonic()) < end:
            times.append(now)
            database.execute("insert into log(body) values(?)", (body(),))
            if pause_s:
                time.sleep(pause_s)
    return [each for each in (*times, now) if each >= begin]


def with_log(cluster: Cluster) -> Volume:
    volume = Volume(cluster, "log")
    with contextlib.closing(connect(volume.link())) as database:
        database.execute(LOG)
    return volume


def writers(context: Context, cluster: Cluster) -> Figures:
    volume, length = with_log(cluster), context.options.seconds
    members = volume.members()

    def rates(count: int) -> list[float]:
        links = [volume.link([members[i % len(members)]]) for i in range(count)]
        begin = time.monotonic() + context.options.warmup
        with concurrent.futures.ProcessPoolExecutor(count) as pool:
            runs = pool.map(functools.partial(commit_times, begin=begin, end=begin + length), links)
            return [len(times) / length for times in runs]
    before, eight, after = rates(1), rates(8), rates(1)
    return {"rate": sum(eight), "slowest_rate": min(eight), "alone_rate": (before[0] + after[0]) / 2}


def pause_ms(context: Context) -> float:
    """As failover.gap_ms measures it for puts."""
    with context.cluster() as cluster, concurrent.futures.ThreadPoolExecutor() as pool:
        volume = with_log(cluster)
        cluster.settle()
        (leader, *others), begin = volume.members(), time.monotonic() + 1
        run = pool.submit(commit_times, volume.link(others), begin, begin + failover.SECONDS, 0.005)
        time.sleep(1.5)
        leader.kill()
        return max(after - before for before, after in itertools.pairwise(run.result())) * 1000


def measure_pause(context: Context, _: Sequence[str]) -> Outcomes:
    gaps = [(pause_ms(context), failover.gap_ms(context, failover.SHAPES["failover"]))
            for _ in range(context.options.failovers)]
    yield "pause", {"gap_ms": statistics.median(ours for ours, _ in gaps),
                    "put_gap_ms": statistics.median(put for _, put in gaps)}


def group(names: tuple[str, ...], measure: Callable[[Context, Sequence[str]], Outcomes],
          seconds: Callable[[argparse.Namespace], float]) -> shapes.Group:
    """`seconds`: of one shape. An error of SQLite fails the shapes, and not the command."""
    def guarded(context: Context, wanted: Sequence[str]) -> Outcomes:
        try:
            yield from measure(context, wanted)
        except sqlite3.Error as error:
            raise ShapeFailed(f"SQLite: {error}") from error
    return shapes.Group(names, guarded, lambda options, wanted: len(wanted) * seconds(options), True, True)


GROUPS = [group(("insert", "five", "select", "stale"), measure_statements, lambda o: 5 * (o.seconds + o.warmup) + 3),
          group(("append",), each_on_its_own(append), lambda o: o.seconds + 2),
          group(("writers",), each_on_its_own(writers), lambda o: 3 * (o.seconds + o.warmup) + 2),
          group(("large",), each_on_its_own(large), lambda o: 30 + o.large_mb / 15),
          group(("pause",), measure_pause, lambda o: 2 * failover.seconds(o, ["pause"]))]

TABLES = [
    Table("sqlite", columns={"PostgreSQL": "postgresql_", "dqlite": "dqlite_", "Cairn": "",
                             "Cairn, at a follower": "follower_", "Cairn, `--leader-lease`": "lease_"}, rows=[
        Row("one insert: median, us", "insert", "{}p50_us"),
        Row("five statements and COMMIT: median, us", "five", "{}p50_us"),
        Row("a cached SELECT: median, us", "select", "{}p50_us")]),
    Table("volumes", options={"failovers": 1}, rows=[
        Row("a cached SELECT with `max-stale`: median, us", "stale", "p50_us"),
        Row("the same on a local file, us", "stale", "file_p50_us"),
        Row("bytes sent for a new row of 100 bytes", "append", "bytes_each"),
        Row("bytes stored for it, in each copy", "append", "stored_bytes_each"),
        Row("commits a second of one writer", "writers", "alone_rate"),
        Row("of eight writers on three members", "writers", "rate"),
        Row("import of 2 GiB, MB/s", "large", "import_rate"),
        Row("a scan of it after a restart, MB/s", "large", "scan_rate"),
        Row("peak memory of the program meanwhile, MB", "large", "rss_mb"),
        Row("opening it and reading a row, us", "large", "open_us"),
        Row("the same with 2 MiB, us", "large", "small_open_us"),
        Row("longest time without a commit when the leader is killed, ms", "pause", "gap_ms")])]


def judge(runs: Runs) -> list[goals.Verdict]:
    medians, verdicts = report.medians_of(runs), []
    for shape, figure, bound, other in BARS:
        if (figures := medians.get(shape, {}).get(OURS)) and (not other or other in figures):
            value = figures[figure] / (figures[other] if other else 1)
            beside = f", which is {value:.2f} of {other} ({report.number(figures[other])})" if other else ""
            verdicts.append(goals.Verdict(
                f"{shape}, {figure}: {report.number(figures[figure])}{beside}; the goal is {report.number(bound)}",
                value < bound if figure.endswith("rate") else value > bound))
    return verdicts


def prepare(options: argparse.Namespace) -> Prepared:
    return shapes.chosen(options.shapes, GROUPS), [System(OURS, [str(options.cairn.resolve()), "server"])]


MODE = Mode("sqlite", "SQLite on a volume beside PostgreSQL and dqlite, in the shapes "
            f"{', '.join(shape for each in GROUPS for shape in each.shapes)}; status 1 if a goal is missed",
            {"large_mb": 2048.0, "rounds": 1, "failovers": 3, "warmup": 1.0}, prepare, judge, goals.table,
            versions=sqlite_peers.versions, tables=TABLES)
