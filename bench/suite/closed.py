"""What it costs to close a cluster: the members' CPU for a put in a named store, a PUT, and a commit of a volume.

Both clusters have the same TLS, and take many short turns. In the closed one the client is an ordinary user, and the
audit log is on. S3 has no TLS, which would only hide a difference.
"""

import argparse
import contextlib
import functools
import os
import pathlib
import re
import sqlite3
import subprocess
import time
from typing import Sequence

from . import goals, sqlite_volume, steady
from .context import Context, Outcomes
from .errors import ShapeFailed
from .loading import Figures, Running
from .mode import Mode, Prepared
from .page import OURS
from .processes import START_TIMEOUT_S, Cluster, Member, System, free_ports
from .shapes import Group

OPEN = "cairn-open"
DEFAULTS = {"rounds": 10, "seconds": 2.0, "keys": 100_000}
SHAPES = ("store-put", "s3-put", "volume-commit")
GOALS = [(shape, "cpu_us_per_op", 1.1) for shape in SHAPES]


class Services(Cluster):
    def __init__(self, context: Context) -> None:
        self.gateways: list[str] = []
        super().__init__(context.system, context.options.disk, context.options.ports)

    def make_member(self, number: int, size: int, *flags: str) -> Member:
        last_port = int(self.addresses[-1][1].split(":")[1])
        self.gateways.append(f"127.0.0.1:{free_ports(size, last_port + 1)[number]}")
        audit = [f"--audit-log={self.folder}/audit{number}"] if self.system.users else []
        return super().make_member(number, size, f"--listen-s3-urls=http://{self.gateways[-1]}", *audit, *flags)

    def cairn(self, *words: str) -> str:
        done = subprocess.run([self.system.command[0], *words, f"--endpoints={self.endpoints()}", *self.client_flags,
                               "--command-timeout=60s"], capture_output=True, text=True, check=False,
                              timeout=START_TIMEOUT_S, env={"PATH": os.environ["PATH"]})
        if done.returncode != 0:
            raise ShapeFailed(f"cairn {' '.join(words)}: {done.stderr}")
        return done.stdout

    def start(self) -> None:
        super().start()
        self.cairn("store", "create", "shop")
        self.cairn("volume", "create", "ledger")
        self.link = self.folder / "ledger.db"
        settings = "cacert: cert.pem\n"
        if self.system.users:
            password = self.folder / "ledger.db.password"
            password.touch(0o600)
            password.write_text("secret", encoding="utf-8")
            self.cairn("user", "add", "ann", f"--new-password-file={password}")
            self.cairn("user", "grant", "ann", "readwrite", "store:shop", "bucket:*", "volume:ledger")
            self.cairn("user", "close", "--yes", f"--new-password-file={password}")
            added = self.cairn("key", "add", "bench", "--for=ann", "--user=root:secret")
            self.client_flags.append("--user=ann:secret")
            settings += "user: ann\npassword-file: ledger.db.password\n"
        else:
            added = self.cairn("key", "add", "bench")
        self.key = ":".join(re.findall(r"^export AWS_\w+=(\S+)$", added, re.MULTILINE))
        self.link.write_text(f"cairn-volume ledger\nendpoints: {self.endpoints()}\n{settings}", encoding="utf-8")
        with contextlib.closing(sqlite3.connect(":memory:")) as loader:
            loader.enable_load_extension(True)
            loader.load_extension(str(sqlite_volume.library_of(pathlib.Path(self.system.command[0]))))

    def commit(self, seconds: float) -> int:
        count, until = 0, time.monotonic() + seconds
        with contextlib.closing(sqlite_volume.connect(self.link)) as database:
            database.execute("create table if not exists t(v)")
            while count == 0 or time.monotonic() < until:
                count += database.execute("insert into t values(randomblob(100))").rowcount
        return count

    def work(self, context: Context, shape: str, seconds: float) -> int:
        """Returns the number of operations."""
        if shape == "volume-commit":
            return self.commit(seconds)
        if shape == "store-put":
            arguments = [*steady.arguments_of("put-64x8", context.options), "--stores=shop"]
            return int(context.load(self, arguments, seconds)["ops"])
        arguments = ["s3-put", "--connections=64", "--value-size=4096", f"--user={self.key}", f"--duration={seconds}"]
        return int(Running(context.options.load, arguments, ",".join(self.gateways), seconds).finish()["ops"])

    def measure(self, context: Context, shape: str) -> Figures:
        self.work(context, shape, 0.2)  # the first login hashes a password
        before = self.usage()
        count = self.work(context, shape, context.options.seconds)
        return {"rate": count / context.options.seconds, **(self.usage() - before).per_operation(count)}


def measure(clusters: dict[tuple[str, str], Services], context: Context, shapes: Sequence[str]) -> Outcomes:
    """Each shape has its own clusters, so that none pays for what another has left behind."""
    for shape in shapes:
        key = context.system.name, shape
        if key not in clusters:
            clusters[key] = context.options.stack.enter_context(Services(context))
        yield shape, clusters[key].measure(context, shape)


def prepare(options: argparse.Namespace) -> Prepared:
    wanted = options.shapes.split(",") if options.shapes else SHAPES
    if not set(wanted) <= set(SHAPES):
        raise ValueError(f"--closed has the shapes {', '.join(SHAPES)}")
    command = [str(options.cairn.resolve()), "server"]
    plan = [(Group((shape,), functools.partial(measure, {}), lambda o, _: float(o.seconds), True, False), [shape])
            for shape in wanted]
    return plan, [System(OPEN, command, tls=True), System(OURS, command, tls=True, users=True)]


MODE = Mode("closed", "compare a closed cluster with an open one; status 1 if it needs over a tenth more CPU", DEFAULTS,
            prepare, functools.partial(goals.judge, GOALS, OPEN), goals.table, pair=(OPEN, OURS), shows_medians=True)
