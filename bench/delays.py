#!/usr/bin/env python3
"""How long other clients wait while a member serves one large request.

Small reads and writes go on at a steady rate. In the middle of them comes the large request. The figures are the
longest waits: of a linearizable read, of a serializable read, and of a put.
"""

import argparse
import base64
import http.client
import json
import pathlib
import sys
import tempfile
import time
from typing import Any, Callable

ROOT = pathlib.Path(__file__).resolve().parent.parent
sys.path.insert(0, str(ROOT))

from bench.endurance import Idler
from bench.suite.errors import ShapeFailed
from bench.suite.grpc_client import DATA, END_STREAM, HEADERS, field, frame
from bench.suite.loading import Running
from bench.suite.processes import Cluster, Member, System

PROBE_S = 3.0
BEFORE_S = 1.0  # of the probes, before the large request
LEASE = 7
OPERATIONS = 128  # in a transaction
# A path below /etcdserverpb., and a request.
Request = tuple[str, bytes]


class Alone(Cluster):
    """One member."""

    SIZE = 1


class Bench:
    def __init__(self, options: argparse.Namespace, cluster: Cluster) -> None:
        self.options, self.cluster = options, cluster
        self.member = cluster.leader()

    def load(self, arguments: list[str], member: Member | None = None) -> Running:
        return Running(self.options.load, arguments, (member or self.member).client, 120)

    def put_keys(self) -> None:
        keys = self.options.keys
        self.load(["put", "--connections=4", "--streams=16", "--total=1", f"--preload={keys}", f"--keys={keys}",
                   f"--value-size={self.options.value_size}"]).finish()

    def gateway(self, path: str, request: dict[str, Any]) -> dict[str, Any]:
        host, port = self.member.client.split(":")
        connection = http.client.HTTPConnection(host, int(port), timeout=30)
        connection.request("POST", f"/v3/{path}", json.dumps(request))
        answer = connection.getresponse()
        text = answer.read()
        connection.close()
        if answer.status != 200:
            raise ShapeFailed(f"{path}: {text.decode()}")
        return json.loads(text)

    def put_with_lease(self) -> None:
        self.gateway("lease/grant", {"ID": LEASE, "TTL": 3600})
        value = base64.b64encode(b"v" * self.options.value_size).decode()
        for first in range(0, self.options.keys, OPERATIONS):
            keys = [base64.b64encode(b"k%09d" % i).decode()
                    for i in range(first, min(first + OPERATIONS, self.options.keys))]
            self.gateway("kv/txn", {"success": [{"requestPut": {"key": k, "value": value, "lease": LEASE}}
                                                for k in keys]})

    def revision(self) -> int:
        return int(self.gateway("kv/range", {"key": "eA=="})["header"]["revision"])

    def call(self, request: Request) -> float:
        """Makes one call; milliseconds until it is answered. The load generator would make two."""
        began = time.monotonic()
        client = Idler(self.member.client, f"/etcdserverpb.{request[0]}", [request[1]], buffer=4 << 20)
        client.socket.settimeout(60)
        client.socket.sendall(frame(DATA, END_STREAM, 1, b""))
        with client.socket.makefile("rb", 1 << 20) as answer:
            ended = False
            while not ended:
                head = answer.read(9)
                if len(head) < 9:
                    raise ShapeFailed(f"{request[0]} is not answered")
                answer.read(int.from_bytes(head[:3], "big"))
                ended = head[3] in (DATA, HEADERS) and head[4] & END_STREAM != 0
        client.close()
        return (time.monotonic() - began) * 1e3


# ---- The large requests. Each puts the keys that it needs first. ----

def delete(bench: Bench, prev_kv: int = 0) -> Request:
    bench.put_keys()
    return "KV/DeleteRange", field(1, b"\0") + field(2, b"\0") + field(3, prev_kv)


def delete_and_show(bench: Bench) -> Request:
    return delete(bench, prev_kv=1)


def revoke(bench: Bench) -> Request:
    bench.put_with_lease()
    return "Lease/LeaseRevoke", field(1, LEASE)


def compact(bench: Bench, physical: int = 0) -> Request:
    bench.put_keys()
    bench.put_keys()
    return "KV/Compact", field(1, bench.revision()) + field(2, physical)


def compact_physically(bench: Bench) -> Request:
    return compact(bench, physical=1)


def put_and_show(bench: Bench) -> Request:
    request = field(1, b"large") + field(2, b"v" * 1_000_000)
    bench.call(("KV/Put", request))
    return "KV/Put", request + field(4, 1)


def nothing(bench: Bench) -> Request:
    bench.put_keys()
    return "KV/Range", field(1, b"x")


CASES: dict[str, Callable[[Bench], Request]] = {
    "nothing": nothing, "delete": delete, "delete-prev-kv": delete_and_show, "revoke": revoke, "compact": compact,
    "compact-physical": compact_physically, "put-prev-kv": put_and_show}


def measure(options: argparse.Namespace, case: str) -> str:
    system = System("cairn", [str(options.cairn.resolve()), "server"])
    with (Cluster if options.three else Alone)(system, options.disk) as cluster:
        bench = Bench(options, cluster)
        request = CASES[case](bench)
        cluster.settle()
        steady = ["--connections=1", "--streams=64", "--rate=300", "--keys=1000", f"--duration={PROBE_S}"]
        probes = {"read": bench.load(["range", *steady]),
                  "serializable read": bench.load(["range", "--serializable", *steady]),
                  "put": bench.load(["put", "--key-size=8", *steady])}
        if options.three:
            other = next(m for m in cluster.members if m is not bench.member)
            probes["read at a follower"] = bench.load(["range", *steady], other)
        time.sleep(BEFORE_S)
        took = bench.call(request)
        waits = [f"{name} {probe.finish()['max_us'] / 1e3:.0f}" for name, probe in probes.items()]
    return f"{case:18} took {took:5.0f} ms; longest waits in ms: {', '.join(waits)}"


def main() -> str | None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("cases", nargs="*", metavar="CASE", help=f"{', '.join(CASES)}; default: all")
    parser.add_argument("--keys", type=int, default=200_000, help="default 200,000")
    parser.add_argument("--value-size", type=int, default=128, help="bytes (default 128)")
    parser.add_argument("--three", action="store_true", help="a cluster of three members instead of one")
    parser.add_argument("--runs", type=int, default=1, help="of each case (default 1)")
    parser.add_argument("--disk", type=pathlib.Path, default=pathlib.Path(tempfile.gettempdir()),
                        help="folder for the data")
    parser.add_argument("--cairn", type=pathlib.Path, default=ROOT / "build/release/cairn")
    parser.add_argument("--load", type=pathlib.Path, default=ROOT / "build/release/bench/load/cairn-load")
    options = parser.parse_args()
    if unknown := set(options.cases) - set(CASES):
        return f"unknown: {', '.join(sorted(unknown))}"
    for case in options.cases or CASES:
        for _ in range(options.runs):
            try:
                print(measure(options, case), flush=True)
            except ShapeFailed as failure:
                return f"{case}: {failure}"
    return None


if __name__ == "__main__":
    sys.exit(main())
