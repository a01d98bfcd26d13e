"""A volume on a cluster that is measured."""

import contextlib
import os
import pathlib
import sqlite3
import subprocess
import time
import urllib.request
from typing import Sequence

from .errors import ShapeFailed
from .processes import START_TIMEOUT_S, Cluster, Member, first_number
from .sqlite_peers import Prepare, Statement


def library_of(cairn: pathlib.Path) -> pathlib.Path:
    return cairn.resolve().parent / "libcairn-sqlite.so"


class Volume:
    def __init__(self, cluster: Cluster, name: str) -> None:
        self.cluster, self.name, self.links = cluster, name, 0
        self.library = library_of(pathlib.Path(cluster.system.command[0]))
        done = subprocess.run([cluster.system.command[0], "volume", "create", name, "--command-timeout=60s",
                               f"--endpoints={cluster.endpoints()}"], capture_output=True, text=True, check=False,
                              timeout=START_TIMEOUT_S, env={"PATH": os.environ["PATH"]})
        if done.returncode != 0:
            raise ShapeFailed(f"no volume: {done.stderr}")
        with contextlib.closing(sqlite3.connect(":memory:")) as loader:
            loader.enable_load_extension(True)
            loader.load_extension(str(self.library))

    def metric(self, member: Member, name: str) -> float:
        """Of this member's copy. 0 if it does not answer."""
        request = urllib.request.Request(f"http://{member.client}/metrics", headers={"cairn-store": self.name})
        with contextlib.suppress(OSError), urllib.request.urlopen(request, timeout=2) as answer:
            return float(answer.read().decode().partition(f"\n{name} ")[2].partition("\n")[0] or 0)
        return 0

    def is_led_by(self, member: Member) -> bool:
        return self.metric(member, "etcd_server_is_leader") == 1

    def stored_bytes(self) -> float:
        """Of all keys and values that one copy has written."""
        if stored := self.metric(self.members()[0], "etcd_debugging_mvcc_total_put_size_in_bytes"):
            return stored
        raise ShapeFailed("the leader does not tell what it has stored")

    def members(self) -> list[Member]:
        """Its leader comes first."""
        self.cluster.wait(lambda: sum(map(self.is_led_by, self.cluster.members)) == 1, "leading the volume")
        return sorted(self.cluster.members, key=self.is_led_by, reverse=True)

    def link(self, members: Sequence[Member] | None = None, settings: str = "") -> pathlib.Path:
        """Each has another text, so its first connection begins with a new session."""
        self.links += 1
        path = self.cluster.folder / f"{self.name}-{self.links}.db"
        endpoints = self.cluster.endpoints(members or self.members())
        path.write_text(f"cairn-volume {self.name}\nendpoints: {endpoints}\n{settings}\n# {self.links}\n",
                        encoding="utf-8")
        return path

    def shell(self, database: pathlib.Path, *commands: str) -> tuple[float, float]:
        """Runs Debian's sqlite3. Returns its seconds, and its peak memory in MB."""
        began = time.monotonic()
        done = subprocess.run(["sqlite3", "-bail", database, *commands, ".shell cat /proc/$PPID/status"], text=True,
                              capture_output=True, stdin=subprocess.DEVNULL, check=False,
                              env={"PATH": os.environ["PATH"], "LD_PRELOAD": str(self.library),
                                   "CAIRN_SQLITE_LOG": "1", "SQLITE_TMPDIR": str(self.cluster.folder)})
        if done.returncode != 0:
            raise ShapeFailed(f"sqlite3: {done.stderr}")
        return time.monotonic() - began, first_number(done.stdout, "VmHWM:") * 1024 / 1e6


def connect(path: pathlib.Path) -> sqlite3.Connection:
    """With Python's usual busy timeout of 5 s."""
    return sqlite3.connect(path, isolation_level=None)


def statements_of(database: sqlite3.Connection) -> Prepare:
    def prepare(sql: str) -> Statement:
        cursor, text = database.cursor(), sql.replace("$", "?")

        def run(*values: int | str) -> int | None:
            rows = cursor.execute(text, values).fetchall()
            return int(rows[0][0]) if rows else None
        return run
    return prepare


def counted(database: sqlite3.Connection, name: str) -> int:
    told = database.execute("pragma cairn_stats").fetchone()[0]
    return int(dict(word.split("=") for word in told.split())[name])
