"""SQLite on a volume, beside PostgreSQL with a synchronous standby. sqlite.py describes them.

Both get the same SQL, which also makes the table's rows. A model in Python knows each answer.
"""

import contextlib
import functools
import multiprocessing
import multiprocessing.synchronize
import os
import pathlib
import threading
from typing import Any, Callable, ContextManager, Iterator

from .. import sqlite_peers
from ..errors import ShapeFailed
from ..page import OURS
from ..processes import Cluster
from ..sqlite_peers import Prepare
from ..sqlite_volume import Volume, connect, statements_of
from .rows import PATIENCE_S, Group, Site, Trial, Work, expect

POSTGRESQL, FILE = "PostgreSQL", "a local file"
ROWS, KINDS = 400_000, 50  # 90 MB; 8,000 scattered rows have each kind
PRIME = 2**31 - 1
Connect = Callable[[], ContextManager[Prepare]]


class Database:
    def __init__(self, site: Site, connection: Connect) -> None:
        self.site, self.connection = site, connection
        self.prepare = site.stack.enter_context(connection())
        self.rows, draw = site.size(ROWS), site.random("table")
        self.factors = [draw.randrange(PRIME // 2, PRIME) for _ in range(22)]
        self.kinds, self.values = ([number * number % PRIME * factor % PRIME % bound for number in range(self.rows)]
                                   for factor, bound in zip(self.factors, (KINDS, 1000)))
        self.prepare("create table log(id integer primary key, body text)")()
        self.logged = 0

    def run(self, sql: str) -> int | None:
        return self.prepare(sql)()

    def fill(self, table: str, rows: int) -> None:
        kind, value, *digits = [f"i * i % {PRIME} * {factor} % {PRIME}" for factor in self.factors]
        body = " || ".join(f"cast({each} as text)" for each in digits)
        self.run(f"create table {table}(id integer primary key, kind integer, value integer, body text)")
        self.run(f"insert into {table} with recursive n(i) as (select cast(0 as bigint) union all select i + 1 from n "
                 f"where i < {rows - 1}) select i, {kind} % {KINDS}, {value} % 1000, {body} from n")

    @functools.cached_property
    def table(self) -> str:
        self.fill("t", self.rows)
        for sql in "create index by_kind on t(kind)", "vacuum", "analyze":
            self.run(sql)
        return "t"

    def sum_of(self, kind: int) -> int:
        return sum(value for each, value in zip(self.kinds, self.values) if each == kind)


@contextlib.contextmanager
def sqlite(path: pathlib.Path) -> Iterator[Prepare]:
    with contextlib.closing(connect(path)) as database:
        database.execute(f"pragma busy_timeout = {PATIENCE_S * 1000}")
        yield statements_of(database)


@contextlib.contextmanager
def default_shared_cache() -> Iterator[None]:
    """The cache's file outlives the cluster, and nobody would use it again."""
    os.environ.pop("CAIRN_SQLITE_SHARED_CACHE", None)
    folder = pathlib.Path(f"/dev/shm/cairn-sqlite-{os.geteuid()}")
    before = set(folder.glob("*"))
    try:
        yield
    finally:
        for file in set(folder.glob("*")) - before:
            file.unlink(missing_ok=True)


def on_volume(site: Site) -> Database:
    site.stack.enter_context(default_shared_cache())
    link = Volume(site.stack.enter_context(site.make(Cluster)), "bench").link()
    return Database(site, lambda: sqlite(link))


def on_postgresql(site: Site) -> Database:
    port = site.stack.enter_context(sqlite_peers.postgresql_servers(site.folder))
    return Database(site, lambda: sqlite_peers.postgresql_connection(port))


def points(database: Database, trial: Trial) -> None:
    query = database.prepare(f"select value from {database.table} where id = $1")
    ids = [trial.random.randrange(database.rows) for _ in range(trial.size(2000))]
    with trial.timed(len(ids)):
        found = [query(each) for each in ids]
    expect("the values", found, [database.values[each] for each in ids])


def indexed(database: Database, trial: Trial) -> None:
    query = database.prepare(f"select sum(value) from {database.table} where kind = $1")
    kinds = trial.random.sample(range(KINDS), 5)
    with trial.timed(len(kinds)):
        found = [query(kind) for kind in kinds]
    expect("the sums", found, [database.sum_of(kind) for kind in kinds])


def scan(database: Database, trial: Trial) -> None:
    query, least = database.prepare(f"select sum(value) from {database.table} where value >= $1"), trial.number % 10
    with trial.timed():
        found = query(least)
    expect("the sum", found, sum(value for value in database.values if value >= least))


def open_and_query(database: Database, trial: Trial) -> None:
    sql = f"select value from {database.table} where id = $1"
    ids, found = [trial.random.randrange(database.rows) for _ in range(trial.size(40))], []
    with trial.timed(len(ids)):
        for each in ids:
            with database.connection() as prepare:
                found.append(prepare(sql)(each))
    expect("the values", found, [database.values[each] for each in ids])


def update(database: Database, trial: Trial) -> None:
    statement = database.prepare(f"update {database.table} set value = value + 1 where kind = $1 and id % 2 = $2")
    kind, half = trial.random.randrange(KINDS), trial.random.randrange(2)
    with trial.timed():
        statement(kind, half)
    for number in range(half, database.rows, 2):
        database.values[number] += database.kinds[number] == kind
    with database.connection() as other:
        expect("the sum", other(f"select sum(value) from t where kind = {kind}")(), database.sum_of(kind))


def write(connection: Connect, rows: dict[int, str], barrier: multiprocessing.synchronize.Barrier) -> None:
    try:
        with connection() as prepare:
            insert = prepare("insert into log values($1, $2)")
            prepare("select count(*) from log where id < 0")()  # connects, and reads the schema
            barrier.wait()
            for row in rows.items():
                insert(*row)
            barrier.wait()
    except BaseException:
        barrier.abort()
        raise


def commits(writers: int) -> Work[Database]:
    """Each writer is a process, and commits each row by itself."""
    def work(database: Database, trial: Trial) -> None:
        count, forking = writers * trial.size(200), multiprocessing.get_context("fork")
        first, barrier = database.logged, forking.Barrier(writers + 1, timeout=PATIENCE_S)
        processes = [forking.Process(target=write, daemon=True, args=(database.connection, {
            number: trial.random.randbytes(50).hex() for number in range(first + writer, first + count, writers)},
            barrier)) for writer in range(writers)]
        for process in processes:
            process.start()
        try:
            while barrier.n_waiting < writers and not barrier.broken:
                processes[0].join(0.001)
            with trial.timed(count):
                barrier.wait()
                barrier.wait()
        except threading.BrokenBarrierError:
            raise ShapeFailed("a writer has failed") from None
        finally:
            for process in processes:
                process.join()
        database.logged += count
        expect("the number of rows", database.run("select count(*) from log"), database.logged)
    return work


def bulk_insert(database: Database, trial: Trial) -> None:
    with trial.timed():
        database.fill("bulk", database.rows // 4)
    expect("the sum", database.run("select sum(kind) from bulk"), sum(database.kinds[:database.rows // 4]))
    database.run("drop table bulk")


def create_index(database: Database, trial: Trial) -> None:
    statement = database.prepare(f"create index by_value on {database.table}(value)")
    with trial.timed():
        statement()
    expect("the count", database.run("select count(*) from t where value = 7"), database.values.count(7))
    database.run("drop index by_value")


GROUP = Group("sqlite", "SQLite", {OURS: on_volume, POSTGRESQL: on_postgresql,
                                   FILE: lambda site: Database(site, lambda: sqlite(site.folder / "local.db"))},
              15, [POSTGRESQL])
GROUP.add("point", "a point query in a table of 90 MB", points, aim=1, runs=9)
GROUP.add("indexed", "8,000 rows of 90 MB through an index", indexed, [POSTGRESQL, FILE], aim=1.6)
GROUP.add("scan", "a scan of 90 MB", scan, [POSTGRESQL, FILE], aim=2.8)
GROUP.add("open", "a running program opens it again, for one query", open_and_query)
GROUP.add("update", "an update of 4,000 scattered rows", update, [POSTGRESQL, FILE], aim=2)
GROUP.add("commit", "a commit of a lone writer", commits(1))
GROUP.add("writers", "a commit, four writers", commits(4), aim=1)
GROUP.add("index", "an index of 400,000 rows", create_index)
GROUP.add("insert", "an insert of 100,000 rows", bulk_insert)

GROUPS: list[Group[Any]] = [GROUP]
