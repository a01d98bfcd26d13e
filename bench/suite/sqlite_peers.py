"""The peers of SQLite on a volume: three servers of PostgreSQL, and three of dqlite, as Debian has them.

Each has a thin client with prepared statements, whose own work is a few microseconds.
"""

import contextlib
import ctypes
import glob
import os
import pathlib
import shutil
import signal
import socket
import struct
import subprocess
import time
from typing import Callable, Iterator, Protocol

from . import report
from .errors import ShapeFailed, Skipped
from .processes import START_TIMEOUT_S, Member, free_ports


class Statement(Protocol):
    def __call__(self, *values: int | str) -> int | None:
        """The first value of the answer, which is a number, if there is a row."""


# Takes SQL with $1, $2 and so on, in this order.
Prepare = Callable[[str], Statement]


def wait_until(condition: Callable[[], bool], servers: list[Member], what: str) -> None:
    deadline = time.monotonic() + START_TIMEOUT_S
    while time.monotonic() < deadline and all(server.process.poll() is None for server in servers):
        with contextlib.suppress(OSError, ShapeFailed):
            if condition():
                return
        time.sleep(0.1)
    raise ShapeFailed(f"{what} has not come about:\n" + "\n".join(server.log_tail(600) for server in servers))


def postgresql_programs() -> pathlib.Path:
    found = sorted(glob.glob("/usr/lib/postgresql/*/bin/postgres"))
    if not found:
        raise Skipped("PostgreSQL is missing: install postgresql")
    return pathlib.Path(found[-1]).parent


def postgresql_version() -> dict[str, str]:
    with contextlib.suppress(Skipped):
        return {"postgresql": report.first_line(str(postgresql_programs() / "postgres"), "--version")}
    return {}


def versions() -> dict[str, str]:
    found = postgresql_version()
    return found and {**found, "dqlite": report.first_line("dpkg-query", "-Wf", "dqlite ${Version}", "libdqlite0")}


class PostgresqlClient:
    def __init__(self, port: int) -> None:
        self.pq = ctypes.CDLL("libpq.so.5")
        for name in "PQconnectdb", "PQprepare", "PQexecPrepared":
            getattr(self.pq, name).restype = ctypes.c_void_p
        self.pq.PQerrorMessage.restype = self.pq.PQgetvalue.restype = ctypes.c_char_p
        self.connection = ctypes.c_void_p(self.pq.PQconnectdb(
            f"host=127.0.0.1 port={port} user=bench dbname=postgres sslmode=disable gssencmode=disable".encode()))
        self.statements = 0

    def close(self) -> None:
        self.pq.PQfinish(self.connection)

    def value_of(self, address: int | None) -> int | None:
        result, command_ok, tuples_ok = ctypes.c_void_p(address), 1, 2
        status = self.pq.PQresultStatus(result)
        text = self.pq.PQgetvalue(result, 0, 0) if status == tuples_ok else None
        self.pq.PQclear(result)
        if status not in (command_ok, tuples_ok):
            raise ShapeFailed(f"PostgreSQL: {self.pq.PQerrorMessage(self.connection).decode()}")
        return int(text) if text else None

    def prepare(self, sql: str) -> Statement:
        self.statements += 1
        name, texts = b"s%d" % self.statements, ctypes.c_char_p * sql.count("$")
        self.value_of(self.pq.PQprepare(self.connection, name, sql.encode(), 0, None))
        return lambda *values: self.value_of(self.pq.PQexecPrepared(
            self.connection, name, len(values), texts(*[str(value).encode() for value in values]), None, None, 0))


@contextlib.contextmanager
def postgresql_connection(port: int) -> Iterator[Prepare]:
    with contextlib.closing(PostgresqlClient(port)) as client:
        yield client.prepare


@contextlib.contextmanager
def postgresql(folder: pathlib.Path) -> Iterator[Prepare]:
    with postgresql_servers(folder) as port, postgresql_connection(port) as prepare:
        yield prepare


@contextlib.contextmanager
def postgresql_servers(folder: pathlib.Path) -> Iterator[int]:
    """The port of a primary that waits until one of two standbys has synced, with the usual settings otherwise."""
    # It refuses to run as root. In a namespace it has another name, and may still use the folder.
    user = ["unshare", "--user", "--map-user=nobody"] if os.geteuid() == 0 else []
    programs, ports = postgresql_programs(), free_ports(3)
    servers: list[Member] = []

    def run(program: str, *arguments: str) -> None:
        done = subprocess.run([*user, programs / program, *arguments], cwd=folder, capture_output=True, text=True,
                              env={"PATH": os.environ["PATH"]}, timeout=START_TIMEOUT_S, check=False)
        if done.returncode != 0:
            raise ShapeFailed(f"{program}: {done.stderr.strip()[-500:]}")

    def counts(sql: str) -> int | None:
        with postgresql_connection(ports[0]) as prepare:
            return prepare(f"select count(*) {sql}")()
    with contextlib.ExitStack() as stack:
        for i, port in enumerate(ports):
            if i == 0:
                run("initdb", "--auth=trust", "--username=bench", "pg0")
            else:
                run("pg_basebackup", "--host=127.0.0.1", f"--port={ports[0]}", "--username=bench", f"--pgdata=pg{i}",
                    "--write-recovery-conf", "--checkpoint=fast")
            server = Member(f"pg{i}", [*user, str(programs / "postgres"), "-D", f"pg{i}", f"--port={port}",
                                       "--listen_addresses=127.0.0.1", "--unix_socket_directories=",
                                       "--synchronous_standby_names=ANY 1 (*)"], "", "", folder)
            server.start()
            stack.callback(server.process.wait)
            stack.callback(server.process.send_signal, signal.SIGQUIT)  # which also ends its children
            servers.append(server)
            wait_until(lambda: counts("from pg_stat_replication where sync_state = 'quorum'") == len(servers) - 1,
                       servers, "PostgreSQL with its standbys")
        yield ports[0]


def dqlite_text(text: str) -> bytes:
    data = text.encode()
    return data + bytes(8 - len(data) % 8)


class DqliteClient:
    """Its wire protocol, in which everything is padded to words of 8 bytes."""
    OPEN, PREPARE, EXECUTE, QUERY, CLUSTER = 3, 4, 5, 6, 16
    FAILURE = 0
    INTEGER, TEXT = 1, 3

    def __init__(self, port: int) -> None:
        self.socket = socket.create_connection(("127.0.0.1", port))
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.answers = self.socket.makefile("rb")
        self.socket.sendall(struct.pack("<Q", 1))
        self.database = b""

    def close(self) -> None:
        self.answers.close()
        self.socket.close()

    def ask(self, kind: int, body: bytes) -> bytes:
        self.socket.sendall(struct.pack("<IB3x", len(body) // 8, kind) + body)
        head = self.answers.read(8)
        answer = self.answers.read(8 * int.from_bytes(head[:4], "little"))
        if len(head) < 8 or head[4] == self.FAILURE:
            raise ShapeFailed(f"dqlite: {answer[8:]!r}")
        return answer

    def voters(self) -> int:
        rest, count = self.ask(self.CLUSTER, struct.pack("<Q", 1))[8:], 0
        while rest:  # an id, an address, and a role, which is 0 for a voter
            role = rest.index(b"\0", 8) // 8 * 8 + 8
            count, rest = count + (rest[role] == 0), rest[role + 8:]
        return count

    def prepare(self, sql: str) -> Statement:
        self.database = self.database or self.ask(self.OPEN, dqlite_text("bench") + bytes(8) + dqlite_text("volatile"))
        prepared = self.ask(self.PREPARE, self.database[:4] + bytes(4) + dqlite_text(sql))[:8]
        kind = self.QUERY if sql.startswith("select") else self.EXECUTE

        def run(*values: int | str) -> int | None:
            types = bytes([len(values), *[self.TEXT if isinstance(v, str) else self.INTEGER for v in values]])
            words = [dqlite_text(v) if isinstance(v, str) else struct.pack("<q", v) for v in values]
            answer = self.ask(kind, prepared + (types + bytes(-len(types) % 8) + b"".join(words) if values else b""))
            return int.from_bytes(answer[-16:-8], "little") if kind == self.QUERY else None
        return run


@contextlib.contextmanager
def dqlite(folder: pathlib.Path) -> Iterator[Prepare]:
    """Three voters. The first one leads."""
    if shutil.which("dqlite-demo") is None:
        raise Skipped("dqlite is missing: install go-dqlite")
    ports = free_ports(6)
    servers: list[Member] = []

    def newest_has_joined() -> bool:
        with socket.create_connection(("127.0.0.1", ports[2 + len(servers)])):
            return True

    def voters() -> int:
        with contextlib.closing(DqliteClient(ports[0])) as client:
            return client.voters()
    with contextlib.ExitStack() as stack:
        for i in range(3):
            server = Member(f"dqlite{i}", ["dqlite-demo", f"--db=127.0.0.1:{ports[i]}", f"--dir={folder}/dqlite{i}",
                                           f"--api=127.0.0.1:{ports[3 + i]}",
                                           *([f"--join=127.0.0.1:{ports[0]}"] if i else [])], "", "", folder)
            server.start()
            stack.callback(server.kill)
            servers.append(server)
            wait_until(newest_has_joined, servers, "dqlite's start")
        wait_until(lambda: voters() == 3, servers, "dqlite with three voters")
        yield stack.enter_context(contextlib.closing(DqliteClient(ports[0]))).prepare
