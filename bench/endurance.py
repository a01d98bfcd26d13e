#!/usr/bin/env python3
"""One member with little memory, and clients that want more of it than there is, all at once.

Some read nothing of what they have asked for, some send large requests or half of one, some ask for much work with few
bytes. The member must live, serve a modest client meanwhile, and be as good as new when they are gone. Needs root, for
a memory control group.
"""

import argparse
import contextlib
import http.client
import pathlib
import re
import socket
import subprocess
import sys
import tempfile
import threading
import time
from typing import Iterator, Sequence

ROOT = pathlib.Path(__file__).resolve().parent.parent
sys.path.insert(0, str(ROOT))

from bench.suite.errors import ShapeFailed, Skipped
from bench.suite.grpc_client import DATA, field, frame, greeting, head, prefixed
from bench.suite.limited import MemoryGroups
from bench.suite.loading import Running
from bench.suite.processes import Member, free_ports

import local_cluster

KEYS = 200_000
ALONE_S = 10
COMPACT_EVERY_S = 5
EVERYTHING = b"\0"
MAX_REQUEST_BYTES = 16 << 20  # allows JSON bodies of 34 MB
# An ordinary application: small puts and linearizable reads, of keys that nobody else has.
STEADY = ["mixed", "--reads=0.5", "--connections=8", "--streams=64", "--rate=1000", "--keys=1000", "--key-size=8"]


def everything(order: int = 0, target: int = 0, limit: int = 0, keys_only: int = 0) -> bytes:
    """A RangeRequest."""
    return (field(1, EVERYTHING) + field(2, EVERYTHING) + field(3, limit) + field(5, order) + field(6, target) +
            field(7, 1) + field(8, keys_only))


PUT = field(1, b"written") + field(2, b"v")
LAST_BY_REVISION = field(1, everything(order=2, target=3, limit=1))  # a RequestOp


class Idler:
    """A connection over which something is said, and nothing read."""

    def __init__(self, address: str, path: str, messages: Sequence[bytes], cut: int | None = None,
                 buffer: int = 4096) -> None:
        """`cut`: send at most this many bytes of the messages. `buffer`: what the system takes of the answer."""
        host, port = address.split(":")
        self.socket = socket.socket()
        self.socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, buffer)
        self.socket.settimeout(5)
        said = b"".join(map(prefixed, messages))[:cut]
        frames = [greeting(2**31 - 1), head(1, path)]
        frames += [frame(DATA, 0, 1, said[at:at + 16384]) for at in range(0, len(said), 16384)]
        self.socket.connect((host, int(port)))
        with contextlib.suppress(OSError):  # it may be refused in the middle
            self.socket.sendall(b"".join(frames))

    def close(self) -> None:
        self.socket.close()


def idlers(address: str) -> Iterator[Idler]:
    """What each of them holds, it holds until it is closed."""
    watch = field(1, field(1, EVERYTHING) + field(2, EVERYTHING))
    key_watch = field(1, field(1, b"k" * 200))
    kinds: list[tuple[str, list[bytes], int | None, int]] = [
        ("Watch/Watch", [watch], None, 250), ("Watch/Watch", [key_watch] * 4000, None, 50),
        ("KV/Range", [everything()], None, 50), ("KV/RangeStream", [everything()], None, 50),
        ("KV/Put", [field(1, b"half") + field(2, bytes(1_400_000))], 700_000, 100)]
    for path, messages, cut, count in kinds:
        for _ in range(count):
            with contextlib.suppress(OSError):  # closed as it came
                yield Idler(address, f"/etcdserverpb.{path}", messages, cut)


class Loads:
    """Load generators that begin anew when they end, as impatient clients do."""

    def __init__(self, options: argparse.Namespace, address: str, folder: pathlib.Path) -> None:
        self.options, self.address, self.folder, self.count = options, address, folder, 0
        txn = field(2, field(2, PUT)) + field(2, LAST_BY_REVISION) * 20
        empty = field(2, b"")  # an empty operation in a nested transaction
        nested = field(2, field(4, empty * 120)) * 120
        too_deep = b""
        for _ in range(300):
            too_deep = field(2, field(4, too_deep))
        self.arguments = [
            ["put", "--connections=4", "--streams=8", f"--keys={KEYS}", "--value-size=1000"],
            ["put", "--connections=32", "--streams=8", "--keys=64", "--value-size=1000000"],
            self.call("Txn", txn, 2), self.call("Txn", nested, 2), [*self.call("Txn", too_deep, 1), "--rate=100"],
            *(self.call("Range", everything(order=2, target=target), 1) for target in (0, 3, 4)),
            # A quarter of the keys. The rest stays for the lists.
            self.call("DeleteRange", field(1, b"k%015d" % (KEYS * 3 // 4)) + field(2, b"k%015d" % KEYS) + field(3, 1),
                      1)]

    def call(self, method: str, body: bytes, streams: int) -> list[str]:
        self.count += 1
        file = self.folder / f"body-{self.count}"
        file.write_bytes(body)
        return ["call", f"--path=/etcdserverpb.KV/{method}", f"--body={file}", "--connections=2",
                f"--streams={streams}"]

    def begin(self, seconds: int) -> list[Running]:
        # Many are refused, which is what should become of them.
        more = [f"--duration={seconds}", "--max-errors=1"]
        return [Running(self.options.load, [*each, *more], self.address, seconds) for each in self.arguments]


def send_large_json(address: str, stop: threading.Event) -> None:
    """The largest body that is allowed, made of the smallest values, again and again."""
    body = b'{"a":[' + b"1," * 17_000_000 + b"1]}"
    while not stop.wait(0.2):
        with (contextlib.closing(http.client.HTTPConnection(address, timeout=30)) as connection,
              contextlib.suppress(OSError, http.client.HTTPException)):  # it may be refused in the middle
            connection.request("POST", "/v3/kv/put", body)
            connection.getresponse().read()


def begin_steady(options: argparse.Namespace, address: str, seconds: int) -> Running:
    return Running(options.load, [*STEADY, f"--duration={seconds}", "--max-errors=1"], address, seconds)


class ModestClient(threading.Thread):
    """Puts and gets a key with Debian's etcdctl, again and again; notes the longest wait and what failed."""

    def __init__(self, address: str) -> None:
        super().__init__(daemon=True)
        self.address, self.stop, self.longest_s, self.done = address, threading.Event(), 0.0, 0
        self.failures: list[str] = []

    def answered(self) -> int:
        return self.done - len(self.failures)

    def ask(self, *arguments: str) -> subprocess.CompletedProcess[str]:
        return subprocess.run(["etcdctl", f"--endpoints={self.address}", "--command-timeout=10s", *arguments],
                              text=True, capture_output=True, check=False,
                              env={"ETCDCTL_API": "3", "PATH": "/usr/bin:/bin"})

    def run(self) -> None:
        while not self.stop.wait(0.2):
            for arguments in (["put", "modest", "v"], ["get", "modest"]):
                began = time.monotonic()
                result = self.ask(*arguments)
                self.longest_s = max(self.longest_s, time.monotonic() - began)
                self.done += 1
                if result.returncode != 0:
                    self.failures.append(result.stderr.strip()[-200:])


def compact(client: ModestClient) -> None:
    """Large puts would fill the disk. One of these may come too late, so none has to succeed."""
    status = client.ask("endpoint", "status", "--write-out=json").stdout
    if found := re.search(r'"revision":(\d+)', status):
        client.ask("compaction", found[1])


def hold_out(options: argparse.Namespace, member: Member, folder: pathlib.Path) -> str:
    """What is wrong at the end; empty: nothing."""
    deadline = time.monotonic() + 30
    while not member.healthy():
        if member.process.poll() is not None or time.monotonic() > deadline:
            return f"it does not start: {member.log_tail()}"
        time.sleep(0.05)
    Running(options.load, ["put", "--connections=8", "--streams=64", "--total=1", f"--preload={KEYS}", f"--keys={KEYS}",
                           "--value-size=100"], member.client, 60).finish()
    modest = ModestClient(member.client)
    modest.start()
    steady_alone = begin_steady(options, member.client, ALONE_S).finish()
    alone = modest.answered() / ALONE_S
    holding = list(idlers(member.client))
    loads = Loads(options, member.client, folder).begin(options.seconds)
    threading.Thread(target=send_large_json, args=(member.client, modest.stop), daemon=True).start()
    steady = begin_steady(options, member.client, options.seconds)
    before, began = modest.answered(), time.monotonic()
    while time.monotonic() < began + options.seconds and member.process.poll() is None:
        time.sleep(COMPACT_EVERY_S)
        compact(modest)
    beside = (modest.answered() - before) / (time.monotonic() - began)
    peak = 0 if member.process.poll() is not None else member.peak_rss_bytes()
    for load in loads:
        load.stop()
    for idler in holding:
        idler.close()
    modest.stop.set()
    modest.join()
    if member.process.poll() is not None:
        steady.stop()
        return f"the member ended with {member.process.returncode}: {member.log_tail()}"
    print(f"alive after {options.seconds} s, {peak / 2**20:.0f} MiB of memory at most; a modest client had "
          f"{beside:.1f} answers a second (alone {alone:.1f}), waited for {modest.longest_s:.1f} s at most, and "
          f"{len(modest.failures)} of its {modest.done} requests failed")
    for failure in modest.failures[:10]:
        print(f"  {failure}")
    steady_beside = steady.finish()
    print(f"a steady application had {steady_beside['rate']:.0f} answers a second (alone {steady_alone['rate']:.0f}); "
          f"p50 {steady_beside['p50_us'] / 1e3:.0f} ms, p99 {steady_beside['p99_us'] / 1e3:.0f} ms")
    if beside < alone / 2 or steady_beside["rate"] < steady_alone["rate"] / 2:
        return "a well-behaved client lost more than half of its rate"
    deadline = time.monotonic() + 10
    while (last := modest.ask("put", "after", "v")).returncode != 0 and time.monotonic() < deadline:
        pass  # it is still busy with what the clients have left behind
    return "" if last.returncode == 0 else f"it takes no writes once they are gone: {last.stderr}"


def endure(options: argparse.Namespace, groups: MemoryGroups, folder: pathlib.Path) -> str:
    """What is wrong at the end; empty: nothing."""
    client, peer = (f"127.0.0.1:{port}" for port in free_ports(2))
    plan = local_cluster.Member("m0", [], client, peer, folder)
    local_cluster.introduce([plan])
    plan.extra = [f"--max-request-bytes={MAX_REQUEST_BYTES}", "--quota-backend-bytes=-1"]  # memory is what runs out
    member = Member(plan.name, [str(options.cairn.resolve()), "server", *plan.flags()], client, peer, folder)
    groups.hold([member])
    try:
        member.start()
        return hold_out(options, member, folder)
    finally:
        member.kill()


def main() -> str | None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--seconds", type=int, default=60, help="default 60")
    parser.add_argument("--limit-mb", type=int, default=512, help="memory of the member (default 512 MiB)")
    parser.add_argument("--cairn", type=pathlib.Path, default=ROOT / "build/release/cairn")
    parser.add_argument("--load", type=pathlib.Path, default=ROOT / "build/release/bench/load/cairn-load")
    options = parser.parse_args()
    with tempfile.TemporaryDirectory(prefix="cairn-endurance-") as folder:
        try:
            with MemoryGroups(options.limit_mb << 20) as groups:
                return endure(options, groups, pathlib.Path(folder)) or None
        except Skipped as why:
            return f"{why}; this needs root"
        except ShapeFailed as failure:
            return str(failure)


if __name__ == "__main__":
    sys.exit(main())
