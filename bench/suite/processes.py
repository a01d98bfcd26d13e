"""Members of a cluster as processes: started, asked, and measured through /proc."""

import contextlib
import itertools
import os
import pathlib
import random
import signal
import tempfile
import time
from typing import Callable, Iterable, Sequence, TypeVar

import local_cluster

from .certificate import Certificate
from .errors import ShapeFailed

MERGING_THREADS = ("merge", "reclaim", "rocksdb")  # the last in earlier releases
START_TIMEOUT_S = 120
ELECTION_MS = 1000

# Runs in the process of a member before its program does.
Enter = Callable[[], None]
T = TypeVar("T")


def free_ports(count: int, first: int = 0) -> list[int]:
    """`count` ports that are free now: from `first` on, or from anywhere below those that the system gives to
    connections, which might take one before its member listens there."""
    first = first or random.randrange(10_000, 32_000)
    return list(itertools.islice(filter(local_cluster.can_bind, range(first, 1 << 16)), count))


def first_number(text: str, key: str) -> int:
    """The number after `key` in a file of "key: number" lines; 0 without."""
    for line in text.splitlines():
        if line.startswith(key):
            return int(line[len(key):].split()[0])
    return 0


class Member(local_cluster.Server):
    """Any process that is measured. Its command is complete, and it runs in `folder`."""

    inherited = {"PATH": os.environ["PATH"]}
    http_timeout_s = 2.0

    def __init__(self, name: str, command: Sequence[str], client: str, peer: str, folder: pathlib.Path,
                 enter: Enter | None = None) -> None:
        super().__init__(name, command, folder / f"{name}.log", client, peer)
        self.folder, self.enter = folder, enter

    def start(self) -> None:
        self.spawn(self.command, cwd=self.folder, preexec_fn=self.enter)

    def proc(self, name: str) -> str:
        try:
            return pathlib.Path(f"/proc/{self.process.pid}/{name}").read_text(encoding="utf-8")
        except OSError as error:
            raise ShapeFailed(f"{self.name} is gone: {self.log_tail()}") from error

    def cpu_seconds(self) -> float:
        fields = self.proc("stat").rpartition(")")[2].split()
        return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")

    def merge_seconds(self) -> float:
        """CPU of the threads that merge the store's files."""
        ticks = 0
        for task in pathlib.Path(f"/proc/{self.process.pid}/task").glob("*"):
            with contextlib.suppress(OSError):  # it may just have ended
                if (task / "comm").read_text(encoding="utf-8").startswith(MERGING_THREADS):
                    fields = (task / "stat").read_text(encoding="utf-8").rpartition(")")[2].split()
                    ticks += int(fields[11]) + int(fields[12])
        return ticks / os.sysconf("SC_CLK_TCK")

    def rss_bytes(self) -> int:
        return first_number(self.proc("status"), "VmRSS:") * 1024

    def peak_rss_bytes(self) -> int:
        return first_number(self.proc("status"), "VmHWM:") * 1024

    def reset_peak_rss(self) -> None:
        with contextlib.suppress(OSError):
            pathlib.Path(f"/proc/{self.process.pid}/clear_refs").write_text("5", encoding="utf-8")

    def bytes_written(self) -> int:
        return first_number(self.proc("io"), "write_bytes:")

    def log_tail(self, size: int = 1500) -> str:
        return self.log_text()[-size:]


class System:
    """Something to measure: a name, and the command to which a member's flags are added. `tls`: for clients and
    between members. `users`: for measurements that know them (secure.py)."""

    def __init__(self, name: str, command: list[str], tls: bool = False, users: bool = False) -> None:
        self.name, self.command, self.tls, self.users = name, command, tls, users


class Cluster(local_cluster.Cluster[Member]):
    """Three fresh members with equal flags; gone with their folder at the end."""

    SIZE = 3
    failure = ShapeFailed

    def __init__(self, system: System, disk: pathlib.Path, first_port: int = 0, enter: Enter | None = None) -> None:
        super().__init__(pathlib.Path(tempfile.mkdtemp(prefix=f"bench-{system.name}-", dir=disk)), [])
        self.system, self.enter = system, enter
        self.start_s = 0.0  # what the last start took
        self.certificate = Certificate(self.folder) if system.tls else None
        # For the load generator and etcdctl, which have the same ones.
        self.client_flags = [f"--cacert={self.certificate.file}"] if self.certificate else []
        # And two for one that may join.
        ports = free_ports(2 * self.SIZE + 2, first_port)
        self.addresses = [(f"127.0.0.1:{client}", f"127.0.0.1:{peer}") for client, peer in zip(ports[::2], ports[1::2])]
        self.members = [self.make_member(i, self.SIZE) for i in range(self.SIZE)]

    def make_member(self, number: int, size: int, *flags: str) -> Member:
        """Member `number` of a cluster of the first `size`."""
        plans = [local_cluster.Member(f"m{i}", [], *self.addresses[i], self.folder) for i in range(size)]
        for each in plans:
            each.client_scheme = each.peer_scheme = "https" if self.certificate else "http"
        local_cluster.introduce(plans)
        plan = plans[number]
        plan.data_dir, plan.election_ms = self.folder / f"{plan.name}.data", ELECTION_MS
        # etcd stops at 2 GiB by default, amid the fastest shapes.
        plan.extra = [f"--quota-backend-bytes={16 << 30}",
                      *(self.certificate.member_flags() if self.certificate else []), *flags]
        member = Member(plan.name, self.system.command + plan.flags(), plan.client, plan.peer, self.folder, self.enter)
        if self.certificate:
            member.client_scheme, member.ssl_context = "https", self.certificate.context
        return member

    def another(self) -> Member:
        """One more, to be added and then started."""
        self.members.append(self.make_member(self.SIZE, self.SIZE + 1, "--initial-cluster-state=existing"))
        return self.members[-1]

    def start(self) -> None:
        began = time.monotonic()
        super().start()
        self.start_s = time.monotonic() - began

    def wait(self, condition: Callable[[], T | None], what: str) -> T:
        """It looks often, because some waits are measured. It gives up as soon as a member has failed."""
        def holds() -> T | None:
            if value := condition():
                return value
            for member in self.members:
                if member.process.poll() not in (None, -signal.SIGKILL):
                    raise ShapeFailed(f"{member.name} ended with {member.process.returncode}: {member.log_tail()}")
            return None
        return local_cluster.wait_for(holds, f"'the members are {what}'", START_TIMEOUT_S, lambda: self.logs(5),
                                      ShapeFailed, longest_pause_s=0.02)

    def endpoints(self, members: Sequence[Member] | None = None) -> str:
        return ",".join(m.endpoint() for m in members or self.members)

    def settle(self, longest_s: float = 60, busy: float = 0.05) -> None:
        """Until what goes on in the background (flushes, compactions) is over: little CPU for two seconds, longer than
        it rests in between."""
        deadline = time.monotonic() + longest_s
        while time.monotonic() < deadline:
            before = self.usage()
            time.sleep(2)  # the time that is measured
            if (self.usage() - before).cpu_seconds < 2 * busy * self.SIZE:
                return

    def usage(self) -> "Usage":
        return Usage(sum(m.cpu_seconds() for m in self.members), sum(m.merge_seconds() for m in self.members),
                     sum(m.bytes_written() for m in self.members),
                     device_bytes_written(self.folder))

    def rss_bytes(self) -> list[int]:
        return [m.rss_bytes() for m in self.members]

    def reset_peaks(self) -> None:
        for member in self.members:
            member.reset_peak_rss()

    def peak_rss_bytes(self) -> int:
        return max(m.peak_rss_bytes() for m in self.members)

    def disk_bytes(self) -> int:
        """What the members' files take, all together. A reserve file has no data."""
        return bytes_of(path for path in self.folder.rglob("*") if path.name != "reserve")


def bytes_of(paths: Iterable[pathlib.Path]) -> int:
    """Members may delete files meanwhile."""
    total = 0
    for path in paths:
        with contextlib.suppress(FileNotFoundError):
            total += path.stat().st_blocks * 512 if path.is_file() else 0
    return total


def device_bytes_written(folder: pathlib.Path) -> int:
    """What the folder's disk has written so far, for whomever; 0 where the system does not tell."""
    device = os.stat(folder).st_dev
    try:
        text = pathlib.Path(f"/sys/dev/block/{os.major(device)}:{os.minor(device)}/stat").read_text(encoding="utf-8")
    except OSError:
        return 0
    return int(text.split()[6]) * 512


class Usage:
    """What all members have used so far. The kernel counts `bytes_written` when a page gets dirty: where it keeps files
    in pages of up to 2 MiB, a few bytes may count as so much. The disk's own count, `disk_bytes`, is the truth where
    nothing else writes."""

    def __init__(self, cpu_seconds: float, merge_seconds: float, bytes_written: int, disk_bytes: int) -> None:
        self.cpu_seconds, self.merge_seconds = cpu_seconds, merge_seconds
        self.bytes_written, self.disk_bytes = bytes_written, disk_bytes

    def __sub__(self, earlier: "Usage") -> "Usage":
        return Usage(self.cpu_seconds - earlier.cpu_seconds, self.merge_seconds - earlier.merge_seconds,
                     self.bytes_written - earlier.bytes_written,
                     self.disk_bytes - earlier.disk_bytes)

    def per_operation(self, operations: int) -> dict[str, float]:
        return {"cpu_us_per_op": self.cpu_seconds * 1e6 / operations,
                "steady_cpu_us_per_op": (self.cpu_seconds - self.merge_seconds) * 1e6 / operations,
                "dirtied_bytes_per_op": self.bytes_written / operations,
                "written_bytes_per_op": self.disk_bytes / operations}
