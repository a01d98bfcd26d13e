"""`cairn pair` beside a put: what a request costs, and how long a takeover takes.

Two copies run examples/pair/tickets.c on one cluster. The primary and the puts use the same member. Puts come from the
load generator over gRPC, and requests from h2load over HTTP/1.1. Both have 128 bytes.
"""

import argparse
import contextlib
import http.client
import json
import pathlib
import random
import statistics
import subprocess
import time
from dataclasses import dataclass
from typing import Iterator, Sequence

from . import report
from .context import Context, Outcomes
from .errors import ShapeFailed
from .loading import Figures
from .mode import Mode, Prepared, Runs
from .page import MS, OURS, Row, Table
from .processes import Cluster, Member, System, free_ports
from .shapes import Group

SOURCE = pathlib.Path(__file__).resolve().parents[2] / "examples/pair/tickets.c"
LEASE_S = 5  # the default of --ttl
CLIENTS = {"pair-1": 1, "pair-64": 64}
TAKEOVER = "pair-takeover"


class Copy(Member):
    def role(self) -> str:
        return str(json.loads(self.page("/status") or "{}").get("role"))

    def answers(self) -> bool:
        with contextlib.closing(http.client.HTTPConnection(self.client)) as connection:
            connection.request("POST", "/", b"ticket", {"Idempotency-Key": str(time.time_ns())})
            return connection.getresponse().status == 200


@contextlib.contextmanager
def two_copies(context: Context, cluster: Cluster) -> Iterator[list[Copy]]:
    """The primary first."""
    subprocess.run(["gcc", "-O2", "-o", cluster.folder / "tickets", SOURCE], check=True)
    leader = cluster.leader()
    endpoints = cluster.endpoints(sorted(cluster.members, key=lambda member: member is not leader))
    copies = [Copy(f"copy{port}", [context.system.command[0], "pair", "bench", f"--endpoints={endpoints}",
                                   f"--listen-urls=http://127.0.0.1:{port}", "--save-line=SAVE", "--", "./tickets"],
                   f"127.0.0.1:{port}", "", cluster.folder) for port in free_ports(2, context.options.ports)]
    with contextlib.ExitStack() as stack:
        for copy, role in zip(copies, ("primary", "backup")):
            copy.start()
            stack.callback(copy.kill)
            cluster.wait(lambda: copy.role() == role, f"joined by a {role}")
        yield copies


def load(copy: Copy, clients: int, length_s: float) -> Figures:
    body, log = copy.folder / "request", copy.folder / "requests.log"
    body.write_text("x" * 128, encoding="utf-8")
    log.unlink(missing_ok=True)
    subprocess.run(["h2load", "--h1", f"--clients={clients}", f"--duration={round(length_s * 1000)}ms",
                    f"--data={body}", f"--log-file={log}", f"http://{copy.client}/"],
                   stdout=subprocess.DEVNULL, check=True)
    rows = [line.split() for line in log.read_text(encoding="utf-8").splitlines()]
    if not rows or any(status != "200" for _, status, _ in rows):
        raise ShapeFailed(f"a request has failed: {copy.log_tail()}")
    return {"rate": len(rows) / length_s, "p50_us": statistics.median(int(row[2]) for row in rows)}


def beside_puts(context: Context, cluster: Cluster, copies: Sequence[Copy], clients: int) -> Figures:
    for length_s in (context.options.warmup, context.options.seconds):
        puts = context.load(cluster, ["put", f"--connections={clients}", "--streams=1", "--value-size=128"], length_s,
                            members=[cluster.leader()])
        figures = load(copies[0], clients, length_s)
        ended = time.monotonic()
        cluster.wait(lambda: len({json.loads(copy.page("/status"))["requests"] for copy in copies}) == 1, "replayed")
    return {**figures, "put_rate": puts["rate"], "put_p50_us": puts["p50_us"], "lag_s": time.monotonic() - ended,
            "rate_over_put": figures["rate"] / puts["rate"], "p50_over_put": figures["p50_us"] / puts["p50_us"]}


def takeovers(context: Context, cluster: Cluster, copies: list[Copy]) -> Figures:
    """From kill -9 of the primary to the backup's first answer."""
    gaps = []
    for _ in range(context.options.failovers):
        time.sleep(random.uniform(0, LEASE_S / 10))  # any moment between two keep-alives
        began = time.monotonic()
        copies[0].kill()
        if not copies[1].answers():
            raise ShapeFailed(f"the backup does not take over: {copies[1].log_tail()}")
        gaps.append(time.monotonic() - began)
        copies[0].start()
        cluster.wait(lambda: copies[0].role() == "backup", "joined by a backup")
        copies.reverse()
    return {"gap_ms": max(gaps) * 1000}


def measure(context: Context, shapes: Sequence[str]) -> Outcomes:
    with context.cluster() as cluster, two_copies(context, cluster) as copies:
        for shape in shapes:
            yield shape, (takeovers(context, cluster, copies) if shape == TAKEOVER else
                          beside_puts(context, cluster, copies, CLIENTS[shape]))


def seconds(options: argparse.Namespace, shapes: Sequence[str]) -> float:
    return float(3 + sum(options.failovers * (LEASE_S + 1) if shape == TAKEOVER else
                         2 * (options.warmup + options.seconds) for shape in shapes))


@dataclass(frozen=True)
class Verdict:
    what: str
    value: float
    most: float

    @property
    def failed(self) -> bool:
        return self.value > self.most


AIMS = [("a lone request / a lone put", "pair-1", "p50_over_put", 1.5),
        ("the backup's lag after 64 clients, s", "pair-64", "lag_s", 1),
        ("the longest takeover, ms", TAKEOVER, "gap_ms", (LEASE_S + 1) * 1000)]


def judge(runs: Runs) -> list[Verdict]:
    return [Verdict(what, report.median_of(runs[shape][OURS])[figure], most)
            for what, shape, figure, most in AIMS if runs[shape][OURS]]


def text(verdicts: Sequence[Verdict]) -> str:
    return "\n".join(f"{v.what:<40}{v.value:>10.2f}   at most {v.most:g}: {'MISSED' if v.failed else 'ok'}"
                     for v in verdicts)


def prepare(options: argparse.Namespace) -> Prepared:
    groups = [Group(tuple(CLIENTS), measure, seconds, True, True), Group((TAKEOVER,), measure, seconds, False, True)]
    return [(group, list(group.shapes)) for group in groups], [System(OURS, [str(options.cairn.resolve()), "server"])]


TABLE = Table("pair", rows=[
    Row("median of one client alone, ms", "pair-1", "p50_us", MS),
    Row("the same for a put, ms", "pair-1", "put_p50_us", MS),
    Row("**requests a second of 64 clients**", "pair-64", "rate"),
    Row("the same for puts", "pair-64", "put_rate"),
    Row("the backup's lag afterwards, s", "pair-64", "lag_s"),
    Row(f"longest takeover with a lease of {LEASE_S} s, s", TAKEOVER, "gap_ms", MS),
])

MODE = Mode("pair", "`cairn pair` beside a put, and its takeover; 2 minutes, status 1 if an aim is missed",
            {"seconds": 3.0, "warmup": 1.0}, prepare, judge, text, tables=[TABLE])
