"""Members as processes on this machine, for `./x run`, the integration tests and the benchmarks.

It needs only the standard library, because `./x run` must work on a fresh machine.
"""

import contextlib
import functools
import http.client
import os
import pathlib
import shutil
import signal
import socket
import ssl
import subprocess
import time
import urllib.error
import urllib.request
from collections.abc import Callable, Mapping, Sequence
from typing import Any, Generic, TypeVar

# Far longer than anything takes here, even on a machine that is ten times as slow. So only something that never happens
# fails.
PATIENCE_S = 180.0

T = TypeVar("T")


class NoMetric(OSError):
    """A member lacks a metric while it starts, and that of a store until it has opened the store."""


def wait_for(condition: Callable[[], T | None], what: str, timeout_s: float = PATIENCE_S,
             explain: Callable[[], str] = lambda: "", failure: type[Exception] = AssertionError,
             longest_pause_s: float = 0.25) -> T:
    """Calls condition() until it returns a true value, and returns that value. Fails after the timeout."""
    began = time.monotonic()
    while True:
        try:
            if value := condition():
                return value
            missing = None
        except NoMetric as error:
            missing = error
        waited_s = time.monotonic() - began
        if waited_s > timeout_s:
            raise failure(f"{what} did not come about within {timeout_s:.0f} s\n{explain()}") from missing
        # Many conditions start a program. A long wait must not take the CPU from the members.
        time.sleep(min(max(0.02, waited_s / 20), longest_pause_s))


def can_bind(port: int, reuse: bool = False) -> bool:
    """`reuse`: like a member, ignore what is left of old connections."""
    with socket.socket() as probe:
        probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, reuse)
        try:
            probe.bind(("127.0.0.1", port))
        except OSError:
            return False
        return True


class Process:
    """A program that appends its output to a log. It can be started again after its end."""

    inherited: Mapping[str, str] = os.environ  # `environment` is added to these

    def __init__(self, name: str, command: Sequence[str], log: pathlib.Path) -> None:
        self.name, self.command, self.log = name, command, log
        self.environment: Mapping[str, str] = {}
        self.started: subprocess.Popen[bytes] | None = None

    @property
    def process(self) -> subprocess.Popen[bytes]:
        assert self.started is not None, f"{self.name} was never started"
        return self.started

    def flags(self) -> list[str]:
        """They follow the command."""
        return []

    def start(self) -> None:
        self.spawn([*self.command, *self.flags()])

    def spawn(self, command: Sequence[str], **options: Any) -> None:
        """`options` are for Popen."""
        options.setdefault("env", {**self.inherited, **self.environment})
        with open(self.log, "ab") as log:
            # A new session: Ctrl-C only reaches this script, which then ends its processes in order.
            self.started = self.popen(command, stdin=subprocess.DEVNULL, stdout=log, stderr=log,
                                      start_new_session=True, **options)

    def popen(self, command: Sequence[str], **options: Any) -> subprocess.Popen[bytes]:
        return subprocess.Popen(command, **options)

    def running(self) -> bool:
        return self.started is not None and self.started.poll() is None

    def kill(self) -> None:
        """Like a crash of the process: nothing of it still runs when this returns."""
        if self.started is not None:
            self.started.kill()
            self.started.wait()

    def terminate(self) -> int:
        """Asks it to stop, and returns its exit status."""
        self.process.terminate()
        return self.process.wait(PATIENCE_S)

    def wait_or_kill(self, timeout_s: float) -> bool:
        """Whether it has ended by itself."""
        with contextlib.suppress(subprocess.TimeoutExpired):
            self.process.wait(timeout_s)
            return True
        self.kill()
        return False

    def pause(self) -> None:
        self.process.send_signal(signal.SIGSTOP)
        # The signal takes a moment to have an effect.
        wait_for(self.is_paused, f"{self.name} is stopped")

    def resume(self) -> None:
        self.process.send_signal(signal.SIGCONT)

    def is_paused(self) -> bool:
        return pathlib.Path(f"/proc/{self.process.pid}/stat").read_text().rpartition(")")[2].split()[0] == "T"

    def log_text(self) -> str:
        return self.log.read_text(errors="replace") if self.log.exists() else ""

    def log_end(self, lines: int) -> str:
        return "\n".join([f"--- {self.name}, end of its log:", *self.log_text().splitlines()[-lines:]])


@functools.lru_cache(maxsize=8)
def opener(context: ssl.SSLContext | None) -> urllib.request.OpenerDirector:
    """The servers are on this machine, so it ignores any proxy from the environment."""
    return urllib.request.build_opener(urllib.request.ProxyHandler({}), urllib.request.HTTPSHandler(context=context))


class Server(Process):
    """A process that answers HTTP at the address `client`, as a member does."""

    http_timeout_s = 30.0

    def __init__(self, name: str, command: Sequence[str], log: pathlib.Path, client: str, peer: str) -> None:
        super().__init__(name, command, log)
        self.client, self.peer = client, peer
        self.client_scheme = self.peer_scheme = "http"
        self.ssl_context: ssl.SSLContext | None = None  # for https

    def client_url(self) -> str:
        return f"{self.client_scheme}://{self.client}"

    def peer_url(self) -> str:
        return f"{self.peer_scheme}://{self.peer}"

    def endpoint(self) -> str:
        """For etcdctl, which names plain endpoints without their scheme."""
        return self.client if self.client_scheme == "http" else self.client_url()

    def get(self, path: str, timeout_s: float | None = None) -> tuple[int, str]:
        """(status, body) of an HTTP GET. OSError if nobody answers or the process ends meanwhile."""
        try:
            with opener(self.ssl_context).open(self.client_url() + path,
                                               timeout=timeout_s or self.http_timeout_s) as answer:
                return answer.status, answer.read().decode()
        except urllib.error.HTTPError as error:
            return error.code, error.read().decode()
        except http.client.HTTPException as error:
            raise OSError(f"{self.name} did not end its answer: {error!r}") from error

    def status(self, path: str) -> int | None:
        """The status of an HTTP GET. None if nobody answers, for example before the member serves."""
        try:
            return self.get(path)[0]
        except OSError:
            return None

    def page(self, path: str) -> str:
        """The body of an HTTP GET. Empty unless that succeeds."""
        try:
            status, body = self.get(path)
        except OSError:
            return ""
        return body if status == 200 else ""

    def healthy(self) -> bool:
        return self.status("/health") == 200

    def metrics(self) -> dict[str, float]:
        """By name and labels. Empty if nobody answers."""
        return parse_metrics(self.page("/metrics"))

    def metric(self, name: str) -> float:
        """OSError if nobody answers."""
        value = parse_metrics(self.get("/metrics")[1]).get(name)
        if value is None:
            raise NoMetric(f"{self.name} has no metric {name}")
        return value

    def leads(self) -> bool:
        try:
            return self.running() and not self.is_paused() and self.metric("etcd_server_is_leader") == 1
        except OSError:
            return False


def parse_metrics(text: str) -> dict[str, float]:
    samples = {}
    for line in text.splitlines():
        name, _, value = line.rpartition(" ")
        with contextlib.suppress(ValueError):  # comments, and the pages of other programs
            samples[name] = float(value)
    return samples


class Member(Server):
    """A member of Cairn or etcd. Its attributes become its flags at each start."""

    def __init__(self, name: str, command: Sequence[str], client: str, peer: str, folder: pathlib.Path) -> None:
        super().__init__(name, command, folder / f"{name}.log", client, peer)
        self.data_dir = folder / name
        self.election_ms: int | None = None  # None: the program's default
        self.extra: list[str] = []
        self.initial_cluster = ""

    def flags(self) -> list[str]:
        times = [] if self.election_ms is None else [f"--heartbeat-interval={self.election_ms // 10}",
                                                     f"--election-timeout={self.election_ms}"]
        return [
            f"--name={self.name}", f"--data-dir={self.data_dir}",
            f"--listen-client-urls={self.client_url()}", f"--advertise-client-urls={self.client_url()}",
            f"--listen-peer-urls={self.peer_url()}", f"--initial-advertise-peer-urls={self.peer_url()}",
            *times, *self.extra, *([f"--initial-cluster={self.initial_cluster}"] if self.initial_cluster else []),
        ]


def introduce(members: Sequence[Member]) -> None:
    """Makes them the first members of one cluster."""
    for member in members:
        member.initial_cluster = ",".join(f"{each.name}={each.peer_url()}" for each in members)


AnyServer = TypeVar("AnyServer", bound=Server)
Self = TypeVar("Self", bound="Cluster[Any]")


class Cluster(Generic[AnyServer]):
    """Use it as a context. At its end all its processes are killed, and its folder is deleted."""

    failure: type[Exception] = AssertionError

    def __init__(self, folder: pathlib.Path, members: list[AnyServer]) -> None:
        self.folder, self.members = folder, members

    def __enter__(self: Self) -> Self:
        try:
            self.start()
        except BaseException:
            self.end()
            raise
        return self

    def __exit__(self, *_: object) -> None:
        self.end()

    def processes(self) -> list[Process]:
        """Subclasses add what runs beside the members. They are killed in this order."""
        return list(self.members)

    def start(self) -> None:
        for member in self.members:
            member.start()
        self.wait_healthy()

    def kill(self) -> None:
        for process in self.processes():
            process.kill()

    def end(self) -> None:
        self.kill()
        shutil.rmtree(self.folder, ignore_errors=True)

    def logs(self, lines: int = 25) -> str:
        return "\n".join(process.log_end(lines) for process in self.processes())

    def wait(self, condition: Callable[[], T | None], what: str) -> T:
        """Waits until the members are `what`."""
        return wait_for(condition, f"'the members are {what}'", explain=self.logs, failure=self.failure)

    def wait_healthy(self, members: Sequence[AnyServer] | None = None) -> None:
        for member in members or self.members:
            self.wait(lambda: member.healthy() or not member.running(), f"healthy, {member.name} too")
            if not member.running():
                raise self.failure(f"{member.name} ended with status {member.process.returncode}\n{self.logs()}")

    def leader(self) -> AnyServer:
        """The leader, as soon as exactly one member says that it leads."""
        def only() -> AnyServer | None:
            leaders = [m for m in self.members if m.leads()]
            return leaders[0] if len(leaders) == 1 else None
        return self.wait(only, "led by one of them")
