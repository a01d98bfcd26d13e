"""Whether the cost of a request follows the live data: at ten times the keys or deleted keys, its CPU at most doubles.

Each shape runs on a lone member, so that replication hides nothing. A *turn* is what such a client does again and
again: it lists the first names, deletes the oldest, and adds a new one. Turns are measured with all keys, after most
of them were deleted, and after a restart. Nothing is compacted unless the shape itself does that.
"""

import abc
import argparse
import base64
import concurrent.futures
import contextlib
import hashlib
import hmac
import http.client
import json
import os
import time
from typing import Any, Sequence

from . import goals, mount_systems, report, s3, shapes
from .context import Context, Outcomes
from .errors import ShapeFailed
from .loading import Figures
from .mode import Mode, Prepared, Runs
from .page import OURS, Row, Table
from .processes import START_TIMEOUT_S, Cluster, System

GROWTH, BOUND = 10, 2.0
KEPT = 1000  # keys that stay
TURNS = 300
STATES = {"keys": "keys", "deleted": "deleted keys", "restarted": "deleted keys, after a restart"}


def name_of(number: int) -> str:
    return f"{number:012}"


def pieces(numbers: range, size: int) -> list[range]:
    return [numbers[at:at + size] for at in range(0, len(numbers), size)]


def ask(link: http.client.HTTPConnection, method: str, target: str, body: str, headers: dict[str, str]) -> bytes:
    link.request(method, target, body.encode(), headers)
    answer = link.getresponse()
    text = answer.read()
    if answer.status >= 300:
        raise ShapeFailed(f"{method} {target}: {answer.status} {text[:300]!r}")
    return text


def b64(text: str) -> str:
    return base64.b64encode(text.encode()).decode()


class Names(Cluster, abc.ABC):
    """A member with numbered names."""

    SIZE = 1

    @abc.abstractmethod
    def add(self, numbers: range) -> None: ...

    @abc.abstractmethod
    def remove(self, numbers: range) -> None: ...

    @abc.abstractmethod
    def look(self, oldest: int) -> bool:
        """Lists the first names. False if the answer is wrong."""

    def connect(self) -> http.client.HTTPConnection:
        return http.client.HTTPConnection(self.members[0].client, timeout=START_TIMEOUT_S)

    def start(self) -> None:
        super().start()
        self.link = self.connect()

    def cpu_us(self) -> float:
        """From the clock of the member's process, because /proc counts in steps of 10 ms."""
        return time.clock_gettime((~self.members[0].process.pid << 3) | 2) * 1e6


class Queue(Names):
    PREFIX, VALUE, PAGE = "/queue/", b64("v" * 600), 1

    def call(self, name: str, **request: Any) -> Any:
        return json.loads(ask(self.link, "POST", f"/v3/kv/{name}", json.dumps(request), {}))

    def key(self, number: int) -> str:
        return b64(self.PREFIX + name_of(number))

    def add(self, numbers: range) -> None:
        for piece in pieces(numbers, 128):
            self.call("txn", success=[{"request_put": {"key": self.key(n), "value": self.VALUE}} for n in piece])

    def remove(self, numbers: range) -> None:
        for piece in pieces(numbers, 128):
            self.call("txn", success=[{"request_delete_range": {"key": self.key(n)}} for n in piece])

    def page(self) -> Any:
        return self.call("range", key=b64(self.PREFIX), range_end=b64(self.PREFIX + "~"), limit=self.PAGE)

    def look(self, oldest: int) -> bool:
        return self.page()["kvs"][0]["key"] == self.key(oldest)


class Kubernetes(Queue):
    """Pods have random names, so the deleted ones lie between the others. The API server compacts."""

    PREFIX, VALUE, PAGE = "/registry/pods/", b64("v" * 2000), 50

    def key(self, number: int) -> str:
        return b64(self.PREFIX + hashlib.sha256(name_of(number).encode()).hexdigest()[:16])

    def remove(self, numbers: range) -> None:
        super().remove(numbers)
        if len(numbers) > 1:
            self.call("compaction", revision=self.page()["header"]["revision"])

    def look(self, oldest: int) -> bool:
        pods = self.page()["kvs"]
        pod = pods[oldest % len(pods)]
        unchanged = {"key": pod["key"], "target": "MOD", "mod_revision": pod["mod_revision"]}
        update = {"request_put": {"key": pod["key"], "value": self.VALUE}}
        return self.call("txn", compare=[unchanged], success=[update]).get("succeeded") and len(pods) == self.PAGE


class Bucket(Names, s3.Store):
    user = ""

    def add_key(self) -> str:
        if not self.user:
            self.user = super().add_key()
            with contextlib.closing(self.connect()) as link:
                self.call(link, "PUT", "")
        return self.user

    def call(self, link: http.client.HTTPConnection, method: str, path: str, query: str = "", body: str = "") -> bytes:
        key, secret = self.user.split(":")
        now, payload = time.strftime("%Y%m%dT%H%M%SZ", time.gmtime()), hashlib.sha256(body.encode()).hexdigest()
        scope = f"{now[:8]}/us-east-1/s3/aws4_request"
        headers = {"content-md5": base64.b64encode(hashlib.md5(body.encode()).digest()).decode(),
                   "host": self.members[0].client, "x-amz-content-sha256": payload, "x-amz-date": now}
        request = "\n".join([method, f"/bench{path}", query, *(f"{name}:{value}" for name, value in headers.items()),
                             "", ";".join(headers), payload])
        signature = f"AWS4{secret}".encode()
        digest = hashlib.sha256(request.encode()).hexdigest()
        for part in (*scope.split("/"), f"AWS4-HMAC-SHA256\n{now}\n{scope}\n{digest}"):
            signature = hmac.digest(signature, part.encode(), "sha256")
        headers["authorization"] = (f"AWS4-HMAC-SHA256 Credential={key}/{scope}, SignedHeaders={';'.join(headers)}, "
                                    f"Signature={signature.hex()}")
        return ask(link, method, f"/bench{path}?{query}", body, headers)

    def add(self, numbers: range) -> None:
        def put(piece: range) -> None:
            with contextlib.closing(self.connect()) as link:
                for number in piece:
                    self.call(link, "PUT", f"/{name_of(number)}", body="v" * 100)
        with concurrent.futures.ThreadPoolExecutor(32) as threads:
            list(threads.map(put, pieces(numbers, 100)))

    def remove(self, numbers: range) -> None:
        for piece in pieces(numbers, 1000):
            objects = "".join(f"<Object><Key>{name_of(number)}</Key></Object>" for number in piece)
            self.call(self.link, "POST", "", "delete=", f"<Delete>{objects}</Delete>")

    def look(self, oldest: int) -> bool:
        return name_of(oldest).encode() in self.call(self.link, "GET", "", "list-type=2&max-keys=10")


class Directory(Names, mount_systems.Cairn):
    def add(self, numbers: range) -> None:
        for number in numbers:
            os.mknod(self.a / name_of(number))
        self.sync()

    def remove(self, numbers: range) -> None:
        for number in numbers:
            os.unlink(self.a / name_of(number))
        self.sync()

    def sync(self) -> None:
        folder = os.open(self.a, os.O_RDONLY)
        os.fsync(folder)
        os.close(folder)

    def mount(self, *commands: Sequence[str]) -> None:
        super().mount(*commands, *commands)

    def look(self, oldest: int) -> bool:
        """The other mount has to ask the member."""
        with os.scandir(self.b) as entries:
            return int(next(entries).name) >= oldest


SHAPES: dict[str, type[Names]] = {"queue": Queue, "kubernetes": Kubernetes, "bucket": Bucket, "directory": Directory}


def costs_at(context: Context, shape: str, keys: int) -> dict[str, float]:
    """The CPU of a turn in us, by state. It includes what the member does in the background meanwhile."""
    costs = {}
    with SHAPES[shape](context.system, context.options.disk, context.options.ports) as names:
        live = range(keys + KEPT)
        names.add(live)
        for state in STATES:
            if state == "deleted":
                names.remove(live[:keys])
                live = live[keys:]
            elif state == "restarted":
                for daemon in getattr(names, "daemons", ()):
                    daemon.terminate()
                names.members[0].terminate()
                names.start()
            names.settle()
            before = names.cpu_us()
            for _ in range(TURNS):
                if not names.look(live.start):
                    raise ShapeFailed(f"a wrong list with {keys} {STATES[state]}")
                names.remove(live[:1])
                live = range(live.start + 1, live.stop + 1)
                names.add(live[-1:])
            costs[state] = (names.cpu_us() - before) / TURNS
    return costs


def measure(context: Context, wanted: Sequence[str]) -> Outcomes:
    for shape in wanted:
        figures: Figures = {}
        for size, keys in (("few", context.options.keys // GROWTH), ("many", context.options.keys)):
            figures |= {f"{state}_{size}": cost for state, cost in costs_at(context, shape, keys).items()}
        worst = max(figures[f"{state}_many"] / figures[f"{state}_few"] for state in STATES)
        yield shape, {**figures, "cpu_us_per_op": max(figures.values()), "worst_growth": worst}


def judge(runs: Runs) -> list[goals.Verdict]:
    verdicts = []
    for shape, systems in report.medians_of(runs).items():
        for state, text in STATES.items() if systems else ():
            few, many = (systems[OURS][f"{state}_{size}"] for size in ("few", "many"))
            verdicts.append(goals.Verdict(f"{shape}, {GROWTH} times the {text}: from {few:.0f} to {many:.0f} us a "
                                          f"turn, {many / few:.2f} times", many > BOUND * few))
    return verdicts


GROUPS = [shapes.Group((shape,), measure, lambda options, _: 20 + options.keys / 5000, True, True) for shape in SHAPES]


def prepare(options: argparse.Namespace) -> Prepared:
    return shapes.chosen(options.shapes, GROUPS), [System(OURS, [str(options.cairn.resolve()), "server"])]


TABLE = Table("growth", rows=[Row(text, shape, "worst_growth") for text, shape in
                              zip(("a queue", "Kubernetes' churn", "a bucket", "a directory"), SHAPES)])

MODE = Mode("growth", f"CPU at --keys and at a tenth of them, in the shapes {', '.join(SHAPES)}; status 1 if it more "
            "than doubles", {"keys": 100_000, "rounds": 1}, prepare, judge, goals.table, tables=[TABLE])
