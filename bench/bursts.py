#!/usr/bin/env python3
"""Offers the same bursts to three members of etcd 3.5 and of Cairn: lists, large puts, watches that catch up, and
readers that pause. Meanwhile, two clients keep their leases alive. One of them shares a connection with the bursts.

With 2 GiB for each member, Cairn must answer every call that etcd answers. With 512 MiB, calls may fail. With either,
no member and no lease may end. Needs root, for memory control groups.
"""

import argparse
import asyncio
import collections
import contextlib
import dataclasses
import os
import pathlib
import subprocess
import sys
import tempfile
import time
from typing import Awaitable, Iterable, Sequence

ROOT = pathlib.Path(__file__).resolve().parent.parent
sys.path.insert(0, str(ROOT))

from bench.suite import etcd
from bench.suite.errors import ShapeFailed, Skipped
from bench.suite.grpc_client import Channel, Ended, Stream, connect, field, integer, parts
from bench.suite.limited import MemoryGroups, showing_limit
from bench.suite.processes import Cluster, System, free_ports

CHART_MIB, SMALL_MIB = 2048, 512
VALUE = os.urandom(20_000)
LISTED, HISTORY, NEWS = 50, 200, 250  # keys under "l", "h" and "n": 1, 4 and 5 MB
LEASE_S = 5
KEEP_ALIVES = "keep-alives"
SORTED = field(5, 2) + field(6, 3)  # descending, by the revision of the last change


@dataclasses.dataclass(frozen=True)
class Layout:
    loops: int = 0
    store: Sequence[str] = ()  # flags of `cairn store create`; none: the default store


# The clients connect to m0. In the sharded store, each list and each watch spans two shards.
LAYOUTS = {"plain": Layout(), "loops": Layout(4, ["--copies=3"]),
           "sharded": Layout(0, ["--sharded", "--split-at=h0100,l0025,n0125"]),
           "relayed": Layout(0, ["--members=m1,m2"])}


def under(prefix: bytes) -> bytes:
    """The range of a list or of a watch."""
    return field(1, prefix) + field(2, prefix + b"~")


def start_list(channel: Channel, prefix: bytes = b"l", more: bytes = b"") -> Stream:
    return channel.start("/etcdserverpb.KV/Range", under(prefix) + more)


def check_list(answer: bytes, count: int) -> None:
    whole = sum(each.endswith(VALUE) for each in parts(answer, 2))
    if whole != count:
        raise ShapeFailed(f"a list has {whole} of {count} values")


async def read_list(stream: Stream, count: int = LISTED) -> None:
    check_list(await stream.receive(), count)


async def list_in_transaction(channel: Channel) -> None:
    request = field(2, field(2, field(1, b"t"))) + field(2, field(1, under(b"l")))
    answer = await channel.start("/etcdserverpb.KV/Txn", request).receive()
    check_list(parts(parts(answer, 3)[1], 1)[0], LISTED)


async def put(channel: Channel, key: bytes, value: bytes = VALUE) -> int:
    """Returns the revision."""
    answer = await channel.start("/etcdserverpb.KV/Put", field(1, key) + field(2, value)).receive()
    return integer(parts(answer, 1)[0], 3)


def start_watch(channel: Channel, prefix: bytes, revision: int) -> Stream:
    return channel.start("/etcdserverpb.Watch/Watch", field(1, under(prefix) + field(3, revision)), last=False)


async def read_watch(stream: Stream, count: int) -> None:
    revisions: list[int] = []
    while len(revisions) < count:
        answer = await stream.receive()
        if integer(answer, 4):
            raise Ended(f"the watch was cancelled: {parts(answer, 6)}")
        revisions += [integer(parts(event, 2)[0], 3) for event in parts(answer, 11)]
    stream.cancel()
    if len(revisions) != count or revisions != sorted(set(revisions)):
        raise ShapeFailed(f"a watch has repeated or reordered events: {revisions}")


class Clients:
    """They count their calls and the causes of failures, by the kind of call."""

    def __init__(self, address: str, store: str, timeout_s: float) -> None:
        self.address, self.store, self.timeout_s = address, store, timeout_s
        self.channels: list[Channel] = []
        self.calls: collections.Counter[str] = collections.Counter()
        self.failures: dict[str, list[str]] = collections.defaultdict(list)
        self.finished = False

    async def connect(self, count: int) -> list[Channel]:
        self.channels += [await connect(self.address, self.store) for _ in range(count)]
        return self.channels[-count:]

    async def burst(self, kind: str, calls: Iterable[Awaitable[object]]) -> bool:
        """Returns whether all calls of this kind have been answered so far."""
        async def count(call: Awaitable[object]) -> None:
            self.calls[kind] += 1
            try:
                await asyncio.wait_for(call, self.timeout_s)
            except (Ended, TimeoutError) as why:
                self.failures[kind].append(str(why) or f"no answer within {self.timeout_s} s")
        await asyncio.gather(*map(count, calls))
        return not self.failures[kind]

    async def fill(self, kind: str, channel: Channel, prefix: bytes, count: int) -> bool:
        for first in range(0, count, 25):
            if not await self.burst(kind, (put(channel, b"%s%04d" % (prefix, first + n)) for n in range(25))):
                return False
        return True

    async def keep_alive(self, channel: Channel, lease: int) -> None:
        async def renewed(stream: Stream) -> None:
            if integer(await stream.receive(), 3) != LEASE_S:
                raise Ended("the lease has ended")
        grant = channel.start("/etcdserverpb.Lease/LeaseGrant", field(1, LEASE_S) + field(2, lease))
        await self.burst(KEEP_ALIVES, [renewed(grant)])
        stream = channel.start("/etcdserverpb.Lease/LeaseKeepAlive", field(1, lease), last=False)
        unanswered = 1

        # In a burst, one turn of this process may take a second. Awaiting each answer first would cost several.
        def renew() -> None:
            nonlocal unanswered
            unanswered += 1
            stream.send(field(1, lease))
            if not self.finished:
                asyncio.get_running_loop().call_later(LEASE_S / 10, renew)
        renew()
        while (unanswered or not self.finished) and await self.burst(KEEP_ALIVES, [renewed(stream)]):
            unanswered -= 1

    async def rush(self, shared: Channel, revision: int) -> None:
        """What a Kubernetes does when it restarts."""
        crowd = await self.connect(100)
        await self.burst("lists on one connection", (read_list(start_list(shared)) for _ in range(100)))
        await self.burst("lists on many connections", (read_list(start_list(each)) for each in crowd * 2))
        await self.burst("sorted lists", (read_list(start_list(each, b"h", SORTED), HISTORY) for each in crowd[:30]))
        await self.burst("lists in transactions", map(list_in_transaction, crowd[:50]))
        watchers = [shared] * 40 + crowd[:20]
        await self.burst("watches that catch up",
                         (read_watch(start_watch(each, b"h", revision), HISTORY) for each in watchers))

    async def pause(self, shared: Channel, healthy: Channel) -> None:
        """Some clients leave streams unread, and some their socket. Then they go on."""
        revision = await asyncio.wait_for(put(healthy, b"mark"), self.timeout_s)
        crowd, stopped = await self.connect(150), await self.connect(10)
        watches = [start_watch(each, b"n", revision) for each in [shared] * 20 + crowd]
        lists = [start_list(each) for each in [shared] * 10 + crowd[:20] + stopped * 8]
        for stream in lists:
            if stream.channel in stopped:
                stream.open_window()
                stream.channel.transport.pause_reading()
        written = await self.fill("puts beside paused readers", shared, b"n", NEWS)
        for _ in range(LEASE_S + 1):
            if not await self.burst("lists beside paused readers",
                                    (read_list(start_list(each)) for each in [shared, healthy] * 4)):
                break
            await asyncio.sleep(1)  # the pause outlasts a lease
        for channel in stopped:
            channel.transport.resume_reading()
        await self.burst("lists after their pause", map(read_list, lists))
        if written:
            await self.burst("watches after their pause", (read_watch(each, NEWS) for each in watches[::10]))
        await self.burst("large puts", (put(each, b"large", VALUE * 50) for each in crowd[:30]))

    async def run(self) -> None:
        try:
            shared, healthy = await self.connect(2)
            revision = await asyncio.wait_for(put(shared, b"mark"), self.timeout_s)
            if not (await self.fill("puts", shared, b"l", LISTED) and await self.fill("puts", shared, b"h", HISTORY)):
                raise ShapeFailed(f"the first puts fail: {self.failures['puts'][0]}")
            leases = asyncio.gather(self.keep_alive(shared, 1), self.keep_alive(healthy, 2))
            await self.rush(shared, revision)
            await self.pause(shared, healthy)
            self.finished = True
            await leases
        finally:
            for channel in self.channels:
                channel.transport.abort()


def add_services(cluster: Cluster, layout: Layout) -> None:
    """Those of the Helm chart. They stay idle, but have their part of the memory."""
    ports = iter(free_ports(12, int(cluster.addresses[-1][1].split(":")[1]) + 1))
    for member in cluster.members:
        member.command = [*member.command, f"--connection-loops={layout.loops}", f"--group-loops={layout.loops or 1}",
                          f"--listen-zookeeper-urls=127.0.0.1:{next(ports)}",
                          *(f"--listen-{name}-urls=http://127.0.0.1:{next(ports)}" for name in ("s3", "mount", "data"))]


def offer(options: argparse.Namespace, name: str, limit_mib: int) -> Clients:
    """`name`: a layout, or "etcd". Raises ShapeFailed if a member ends or an answer is wrong."""
    layout, limit = LAYOUTS.get(name), limit_mib << 20
    command = [str(options.cairn), "server"] if layout else [str(options.etcd)]
    cluster = Cluster(System(name, showing_limit(limit) + command if options.no_cgroup else command), options.disk)
    clients = Clients(cluster.members[0].client, "bursts" if layout and layout.store else "", options.timeout)
    with contextlib.ExitStack() as stack:
        if not options.no_cgroup:
            stack.enter_context(MemoryGroups(limit)).hold(cluster.members)
        if layout:
            add_services(cluster, layout)
        stack.enter_context(cluster)
        if layout and layout.store:
            subprocess.run([options.cairn, "store", "create", clients.store, *layout.store, "--command-timeout=60s",
                            f"--endpoints={cluster.endpoints()}"], check=True, stdout=subprocess.DEVNULL)
        began = time.monotonic()
        try:
            asyncio.run(clients.run())
        except (Ended, OSError) as why:
            raise ShapeFailed(f"the member does not serve: {why!r}\n{cluster.logs(5)}") from why
        for member in cluster.members:
            if not member.running():
                raise ShapeFailed(f"{member.name} ended with {member.process.returncode}: {member.log_tail()}")
        peak = cluster.peak_rss_bytes()
    print(f"{name} with {limit_mib} MiB: {sum(map(len, clients.failures.values()))} of {clients.calls.total()} calls "
          f"failed in {time.monotonic() - began:.0f} s; a member took {peak >> 20} MiB at most", flush=True)
    for kind, causes in clients.failures.items():
        for cause, count in collections.Counter(causes).items():
            print(f"  {count} of {clients.calls[kind]} {kind}: {cause}", flush=True)
    if layout and options.no_cgroup and peak > limit:
        raise ShapeFailed("a member has exceeded its limit")
    return clients


def faults_of(options: argparse.Namespace, name: str, limit_mib: int, of_etcd: Clients | None) -> list[str]:
    try:
        failures = offer(options, name, limit_mib).failures
    except ShapeFailed as failure:
        return [str(failure)]
    faults = ["a live client could not keep its lease"] if failures.pop(KEEP_ALIVES) else []
    if limit_mib >= CHART_MIB:
        faults += [f"{len(causes)} {kind} failed" for kind, causes in failures.items()
                   if len(causes) > (len(of_etcd.failures[kind]) if of_etcd else 0)]
    return faults


def main() -> str | None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--cairn", type=pathlib.Path, default=ROOT / "build/release/cairn")
    parser.add_argument("--etcd", type=pathlib.Path, help="default: the installed one if it is 3.5, else Debian 13's")
    parser.add_argument("--no-etcd", action="store_true", help="assume that etcd answers every call")
    parser.add_argument("--layouts", nargs="+", choices=LAYOUTS, default=list(LAYOUTS),
                        help="loops: four of each kind; relayed: the clients' member has no replica; default: all")
    parser.add_argument("--limit-mb", nargs="+", type=int, default=[CHART_MIB, SMALL_MIB], help="of each Cairn member")
    parser.add_argument("--timeout", type=int, default=30, help="seconds for each call (default 30)")
    parser.add_argument("--disk", type=pathlib.Path, default=tempfile.gettempdir(), help="a folder for the data")
    parser.add_argument("--no-cgroup", action="store_true",
                        help="only tell the members their limit, and compare their peak memory with it")
    options = parser.parse_args()
    options.cairn = options.cairn.resolve()
    try:
        if not options.no_etcd and not etcd.is_recent(pathlib.Path(etcd.command(options)[0])):
            return f"{options.etcd} is older than 3.5; name another with --etcd"
        of_etcd = None if options.no_etcd else offer(options, "etcd", CHART_MIB)
        return "\n".join(f"FAILED: {name} with {limit} MiB: {fault}" for limit in options.limit_mb
                         for name in options.layouts for fault in faults_of(options, name, limit, of_etcd)) or None
    except (Skipped, ShapeFailed) as why:
        return f"there is no comparison: {why}"


if __name__ == "__main__":
    sys.exit(main())
