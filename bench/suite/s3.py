"""S3: three members of Cairn beside MinIO, with the same load generator, and with TLS on all connections.

MinIO is one process with four folders, two of them parity. Like Cairn's three copies, that survives the loss of two
disks, and both sync before they answer. But MinIO writes each byte only twice, and needs no network for it.

One cluster of each system serves all shapes of a round. PUTs are measured from rest to rest, so that their costs
include the work that they leave behind.

In the shapes `coded-*`, each system is one process with six folders and 4+2. The cost of Cairn's PUTs includes the
later coding of whatever they have left in copies.
"""

import argparse
import functools
import os
import pathlib
import re
import secrets
import shutil
import subprocess
import time
from typing import Sequence

from . import goals, report, shapes, steady
from .context import Context, Outcomes
from .errors import ShapeFailed, Skipped
from .loading import Figures
from .mode import Mode, Prepared, beside
from .network import ADDRESS
from .page import MS, OURS, Row, Table
from .processes import START_TIMEOUT_S, Cluster, Member, System, bytes_of, free_ports

THEIRS = "minio"
PREFIX = pathlib.Path(__file__).resolve().parents[2] / "build/minio"
DEFAULTS = {"systems": f"{THEIRS},{OURS}", "keys": 100_000, "large_mb": 1024.0, "rounds": 1}
SMALL, LARGE = 4 << 10, 4 << 20
SLOWEST_PUTS = {SMALL: 20, LARGE: 1}  # a second; below that, filling is given up
# Name: the generator's workload, the size of objects, and the connections. s3-fill comes before the reads of its size.
LOADS = {"put-4k": ("s3-fill", SMALL, 64), "get-4k": ("s3-get", SMALL, 64), "get-4k-lone": ("s3-get", SMALL, 1),
         "list": ("s3-list", SMALL, 1), "put-4k-lone": ("s3-put", SMALL, 1), "put-4m": ("s3-fill", LARGE, 4),
         "get-4m": ("s3-get", LARGE, 4)}
FILLS = {SMALL: "put-4k", LARGE: "put-4m"}
CODED = ("coded-put-4m", "coded-get-4m", "coded-get-4m-lost")
CODING_PATIENCE_S = 300
GOALS = [("put-4k", "cpu_us_per_op", 1 / 8), ("put-4k-lone", "p50_us", 1.5), ("get-4k", "cpu_us_per_op", 1 / 5),
         ("put-4m", "cpu_us_per_op", 1.0), ("put-4m", "mb_per_s", 2 / 3), ("get-4m", "cpu_us_per_op", 0.8),
         ("coded-put-4m", "disk_per_byte", 1.55 / 1.5), ("coded-put-4m", "cpu_us_per_op", 0.7),
         ("coded-get-4m", "cpu_us_per_op", 0.7)]
MINIO_SETTINGS = ["MINIO_STORAGE_CLASS_STANDARD=EC:2", "MINIO_SITE_REGION=us-east-1",
                  "MINIO_CI_CD=1",  # lets its folders share a disk
                  "MINIO_UPDATE=off", "MINIO_BROWSER=off", "MINIO_CALLHOME_ENABLE=off",
                  "AWS_EC2_METADATA_DISABLED=true"]


def minio() -> list[str]:
    """Debian has none."""
    program = PREFIX / "bin/minio"
    if not program.exists():
        if not shutil.which("micromamba"):
            raise Skipped(f"MinIO is missing: install micromamba, or put the program at {program}")
        command = ["micromamba", "create", "-qy", "-p", str(PREFIX), "-c", "conda-forge", "minio-server"]
        if subprocess.run(command, check=False).returncode != 0:
            raise Skipped(f"MinIO could not be installed: put the program at {program}")
    return [str(program)]


def versions() -> dict[str, str]:
    """MinIO's version is a date."""
    if not (PREFIX / "bin/minio").exists():
        return {}
    date = re.search(r"(\d{4})-(\d\d)-(\d\d)", report.first_line(*minio(), "--version"))
    return {THEIRS: f"MinIO {'.'.join(date.groups())}"} if date else {}


class Gateway(Member):
    """A process whose `client` address speaks S3."""

    def healthy(self) -> bool:
        return self.status("/minio/health/cluster" if self.name.startswith(THEIRS) else "/_cairn/health") == 200


class Store(Cluster):
    FOLDERS = 4

    def make_member(self, number: int, size: int, *flags: str) -> Member:
        last_port = int(self.addresses[-1][1].split(":")[1])
        address = f"127.0.0.1:{free_ports(size, last_port + 1)[number]}"
        scheme = "https" if self.certificate else "http"
        member = super().make_member(number, size, f"--listen-s3-urls={scheme}://{address}", *flags)
        return self.gateway(member.name, member.command, address, member.peer)

    def gateway(self, name: str, command: Sequence[str], address: str, peer: str) -> Gateway:
        made = Gateway(name, command, address, peer, self.folder)
        if self.certificate:
            made.client_scheme, made.ssl_context = "https", self.certificate.context
        return made

    def trust(self) -> list[str]:
        return [f"--cacert={self.certificate.file}"] if self.certificate else []

    def run(self, *words: str) -> str:
        """Runs a command of Cairn, and returns its output."""
        endpoint = f"{self.members[0].client_scheme}://{self.addresses[0][0]}"
        done = subprocess.run([self.system.command[0], *words, f"--endpoints={endpoint}", *self.trust()],
                              capture_output=True, text=True, check=False, timeout=START_TIMEOUT_S,
                              env={"PATH": os.environ["PATH"]})
        if done.returncode != 0:
            raise ShapeFailed(f"cairn {' '.join(words)}: {done.stderr}")
        return done.stdout

    def start(self) -> None:
        """Also gives the generator an access key."""
        if self.system.name != THEIRS:
            super().start()
            user = self.add_key()
        else:
            user = self.make_minio()
            super().start()
        self.client_flags = [f"--user={user}", *self.trust()]

    def add_key(self) -> str:
        return ":".join(re.findall(r"^export AWS_\w+=(\S+)$", self.run("key", "add", "bench"), re.MULTILINE))

    def make_minio(self) -> str:
        secret = secrets.token_hex(20)
        command = ["env", f"HOME={self.folder}", "MINIO_ROOT_USER=bench", f"MINIO_ROOT_PASSWORD={secret}",
                   *MINIO_SETTINGS, *self.system.command, "server", "--quiet", f"--certs-dir={self.folder}/certs"]
        if self.certificate:
            (self.folder / "certs").mkdir(exist_ok=True)
            shutil.copy(self.certificate.file, self.folder / "certs/public.crt")
            shutil.copy(self.certificate.key, self.folder / "certs/private.key")
        self.members = [self.gateway(f"{THEIRS}{number}", [*command, *arguments], address, "")
                        for number, (address, arguments) in enumerate(self.minio_processes().items())]
        return f"bench:{secret}"

    def minio_processes(self) -> dict[str, list[str]]:
        """Their own arguments, by their addresses."""
        address = self.members[0].client
        return {address: [f"--address={address}", f"{self.folder}/{{1...{self.FOLDERS}}}"]}


class FourMinios(Store):
    """Each process has one of the folders, so bytes cross the network as between Cairn's members. In a container they
    refuse to meet at 127.0.0.1, so use them within network.own_network()."""
    SIZE = 4

    def minio_processes(self) -> dict[str, list[str]]:
        ports = {member.client: member.client.split(":")[1] for member in self.members}
        folders = [f"{self.members[0].client_scheme}://{ADDRESS}:{port}{self.folder}/{port}" for port in ports.values()]
        return {address: [f"--address=:{port}", *folders] for address, port in ports.items()}


class CodedStore(Store):
    SIZE, FOLDERS = 1, 6

    def make_member(self, number: int, size: int, *flags: str) -> Member:
        return super().make_member(number, size, *(f"--disk={self.folder}/{n + 1}" for n in range(self.FOLDERS)))

    def restart(self, lose_disk: bool = False) -> None:
        self.members[0].kill()
        if lose_disk:
            shutil.rmtree(self.folder / "1")
            (self.folder / "1").touch()  # so that no new disk is made there
        Cluster.start(self)

    def convert(self, size: int) -> float:
        """Returns the seconds of CPU that it takes to code that many bytes."""
        self.restart()  # its open extents are then released sooner
        before, deadline = self.usage(), time.monotonic() + CODING_PATIENCE_S
        self.run("objects", "coding", "4+2", "--after=0s")
        while True:
            self.settle()
            if self.disk_bytes() < 1.55 * size:
                return (self.usage() - before).cpu_seconds
            if time.monotonic() > deadline:
                raise ShapeFailed(f"the objects are not coded after {CODING_PATIENCE_S} s")

    def disk_bytes(self) -> int:
        return bytes_of(self.folder.glob("[1-9]/**/*"))


def objects_of(context: Context, size: int) -> int:
    if size == SMALL:
        return max(1, int(context.options.keys * steady.sustained_share(context)))
    return max(1, int(context.options.large_mb * (1 << 20) // size))


def measure_one(context: Context, store: Store, shape: str) -> Figures:
    workload, size, connections = LOADS[shape]
    objects = objects_of(context, size)
    arguments = [workload, f"--connections={connections}", f"--keys={objects}", f"--value-size={size}"]
    if workload == "s3-list":
        took = context.load(store, arguments, extra_s=context.options.preload_timeout)["seconds"]
        return {"list_s": took, "rate": objects / took}
    if workload == "s3-fill":
        steady.come_to_rest(store)
        had = store.disk_bytes()
        figures = steady.measure_to_rest(context, store, [*arguments, "--max-errors=0"], objects / SLOWEST_PUTS[size])
        figures["disk_per_byte"] = (store.disk_bytes() - had) / (objects * size)
    else:
        figures = steady.measure_one(context, store, arguments)
    return {**figures, "mb_per_s": figures["rate"] * size / 1e6}


def with_fills(wanted: Sequence[str]) -> list[str]:
    needed = {FILLS[LOADS[shape][1]] for shape in wanted if LOADS[shape][0] != "s3-put"}
    return [shape for shape in LOADS if shape in wanted or shape in needed]


def measure(context: Context, wanted: Sequence[str]) -> Outcomes:
    with Store(context.system, context.options.disk, context.options.ports) as store:
        for shape in with_fills(wanted):
            try:
                outcome: Figures | ShapeFailed = measure_one(context, store, shape)
            except ShapeFailed as failure:
                if shape in FILLS.values():
                    raise
                outcome = failure
            if shape in wanted:
                yield shape, outcome


def measure_coded(context: Context, wanted: Sequence[str]) -> Outcomes:
    objects = objects_of(context, LARGE)
    with CodedStore(context.system, context.options.disk, context.options.ports) as store:
        put = measure_one(context, store, "put-4m")
        if context.system.name == OURS:
            put["cpu_us_per_op"] += store.convert(objects * LARGE) * 1e6 / objects
        put["disk_per_byte"] = store.disk_bytes() / (objects * LARGE)
        get = measure_one(context, store, "get-4m")
        store.restart(lose_disk=True)
        for shape, figures in zip(CODED, (put, get, measure_one(context, store, "get-4m"))):
            if shape in wanted:
                yield shape, figures


def coded_seconds(options: argparse.Namespace, _: Sequence[str]) -> float:
    return float(30 + options.large_mb / 50 + 2 * (options.seconds + options.warmup))


def seconds(options: argparse.Namespace, wanted: Sequence[str]) -> float:
    fills = {"put-4k": 6 + options.keys / 2000, "put-4m": 6 + options.large_mb / 100}
    return float(sum(fills.get(shape, options.seconds + options.warmup) for shape in with_fills(wanted)))


GROUPS = [shapes.Group(tuple(LOADS), measure, seconds, True, True),
          shapes.Group(CODED, measure_coded, coded_seconds, True, True)]

TABLE = Table("s3", peer="MinIO", rows=[
    Row("**PUTs of 4 KiB a second**", "put-4k", "rate"),
    Row("CPU for each, us", "put-4k", "cpu_us_per_op"),
    Row("**GETs of 4 KiB a second**", "get-4k", "rate"),
    Row("CPU for each, us", "get-4k", "cpu_us_per_op"),
    Row("**PUTs of 4 MiB: CPU for each, ms**", "put-4m", "cpu_us_per_op", MS),
    Row("bytes on disk for each byte", "put-4m", "disk_per_byte"),
    Row("peak memory of a process meanwhile, MB", "put-4m", "peak_rss_mb"),
    Row("**GETs of 4 MiB: CPU for each, ms**", "get-4m", "cpu_us_per_op", MS),
    Row("**4+2 on one machine: bytes on disk for each byte**", "coded-put-4m", "disk_per_byte"),
    Row("CPU for a PUT of 4 MiB and its coding, ms", "coded-put-4m", "cpu_us_per_op", MS),
    Row("coded GETs of 4 MiB: CPU for each, ms", "coded-get-4m", "cpu_us_per_op", MS),
])


def prepare(options: argparse.Namespace) -> Prepared:
    systems = [System(each.name, each.command, tls=True) for each in beside(options, THEIRS, minio)]
    return shapes.chosen(options.shapes, GROUPS), systems


MODE = Mode("s3", f"compare with MinIO, in the shapes {', '.join([*LOADS, *CODED])}; status 1 if a goal is missed",
            DEFAULTS, prepare, functools.partial(goals.judge, GOALS, "MinIO"), goals.table, pair=(THEIRS, OURS),
            shows_medians=True, versions=versions, tables=[TABLE])
