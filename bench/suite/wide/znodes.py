"""ZooKeeper's protocol, beside ZooKeeper.

No tool sends the rarer requests, so a thin client does. It encodes them before the clock starts, and decodes the
answers after it has stopped.
"""

import contextlib
import functools
import socket
import struct
from typing import Any, Sequence

from .. import zookeeper
from ..errors import ShapeFailed, Skipped
from ..page import OURS
from ..processes import Member, System
from .keys import LONE, MANY
from .rows import PATIENCE_S, Group, Site, Trial, Work, expect

ZOOKEEPER = "ZooKeeper"
CREATE, DELETE, GET_DATA, SET_DATA, CHILDREN, MULTI, CLOSE = 1, 2, 4, 5, 8, 14, -11
EPHEMERAL = 1
ANY_VERSION, NO_WATCH = struct.pack(">i", -1), b"\0"
NODES = 10_000
Request = tuple[int, bytes]


def sized(data: bytes) -> bytes:
    return struct.pack(">i", len(data)) + data


def create(path: str, data: bytes = b"", flags: int = 0) -> Request:
    open_to_all = struct.pack(">ii", 1, 31) + sized(b"world") + sized(b"anyone")
    return CREATE, sized(path.encode()) + sized(data) + open_to_all + struct.pack(">i", flags)


def multi(requests: Sequence[Request]) -> Request:
    return MULTI, b"".join(struct.pack(">i?i", kind, kind < 0, -1) + body for kind, body in (*requests, (-1, b"")))


def read(kind: int, path: str) -> Request:
    return kind, sized(path.encode()) + NO_WATCH


def strings(answer: bytes) -> list[str]:
    found, at = [], 4
    while at < len(answer):
        end = at + 4 + int.from_bytes(answer[at:at + 4], "big")
        found.append(answer[at + 4:end].decode())
        at = end
    return sorted(found)


class Session:
    def __init__(self, member: Member) -> None:
        host, port = member.client.split(":")
        self.socket = socket.create_connection((host, int(port)), PATIENCE_S)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.answers, self.sent = self.socket.makefile("rb"), 0
        self.exchange(struct.pack(">iqiq", 0, 0, 40_000, 0) + sized(bytes(16)) + b"\0")

    def exchange(self, message: bytes) -> bytes:
        self.socket.sendall(sized(message))
        return self.answers.read(int.from_bytes(self.answers.read(4), "big"))

    def ask(self, request: Request) -> bytes:
        self.sent += 1
        answer = self.exchange(struct.pack(">ii", self.sent, request[0]) + request[1])
        if answer[12:16] != bytes(4):
            raise ShapeFailed(f"the request {request[0]} has the answer {answer[:16].hex()}")
        return answer[16:]

    def close(self) -> None:
        with self.socket, self.answers:
            self.ask((CLOSE, b""))


class Tree:
    def __init__(self, site: Site, system: System | None = None) -> None:
        self.site, self.cluster = site, site.stack.enter_context(site.make(zookeeper.Ensemble, system))
        self.leader = self.cluster.wait(lambda: next(
            (m for m in self.cluster.members if isinstance(m, zookeeper.Server) and "Mode: leader" in m.told()), None),
            "led by one of them")
        self.flags = [f"--keys={site.size(NODES)}", zookeeper.VALUE]
        site.load(self.cluster, ["zk-set", "--total=1", f"--preload={site.size(NODES)}", *self.flags],
                  extra_s=PATIENCE_S)

    def session(self) -> contextlib.closing[Session]:
        return contextlib.closing(Session(self.leader))

    @functools.cached_property
    def children(self) -> list[str]:
        draw = self.site.random("children")
        names = [f"{draw.getrandbits(32):08x}{number}" for number in range(self.site.size(50_000))]
        with self.session() as session:
            session.ask(create("/wide"))
            for first in range(0, len(names), 500):
                session.ask(multi([create(f"/wide/{name}") for name in names[first:first + 500]]))
        return sorted(names)


def start_zookeeper(site: Site) -> Tree:
    if not zookeeper.JAR.exists():
        raise Skipped("it needs the package zookeeper")
    return Tree(site, System(zookeeper.THEIRS, zookeeper.COMMAND))


def calls(workload: str, count: int, clients: Sequence[str]) -> Work[Tree]:
    def work(tree: Tree, trial: Trial) -> None:
        figures = trial.load(tree.cluster, [workload, *clients, *tree.flags], trial.size(count),
                             [tree.leader] if clients == LONE else None)
        data_and_stat = 4 + 100 + 68
        expect("the size of the answers", figures["bytes_per_answer"], data_and_stat if workload == "zk-get" else 68)
    return work


def children(tree: Tree, trial: Trial) -> None:
    names, request = tree.children, read(CHILDREN, "/wide")
    with tree.session() as session, trial.timed(10):
        answers = [session.ask(request) for _ in range(10)]
    expect("the children", strings(trial.random.choice(answers)), names)


def multis(tree: Tree, trial: Trial) -> None:
    names = [[f"{batch}-{number}" for number in range(100)] for batch in range(trial.size(20))]
    requests = [multi([create(f"/{trial.name}/{name}", trial.random.randbytes(100)) for name in some])
                for some in names]
    with tree.session() as session:
        session.ask(create(f"/{trial.name}"))
        with trial.timed(len(requests)):
            for request in requests:
                session.ask(request)
        expect("the children", strings(session.ask(read(CHILDREN, f"/{trial.name}"))), sorted(sum(names, [])))


def large_sets(tree: Tree, trial: Trial) -> None:
    values = [trial.random.randbytes(500_000) for _ in range(trial.size(20))]
    requests = [(SET_DATA, sized(f"/{trial.name}".encode()) + sized(value) + ANY_VERSION) for value in values]
    with tree.session() as session:
        session.ask(create(f"/{trial.name}", flags=EPHEMERAL))
        with trial.timed(len(requests)):
            for request in requests:
                session.ask(request)
        expect("the data", session.ask(read(GET_DATA, f"/{trial.name}"))[4:-68], values[-1])


def locks(tree: Tree, trial: Trial) -> None:
    path, count = f"/{trial.name}/lock", trial.size(100)
    steps = [create(path, flags=EPHEMERAL), read(CHILDREN, f"/{trial.name}"),
             (DELETE, sized(path.encode()) + ANY_VERSION)]
    with tree.session() as session:
        session.ask(create(f"/{trial.name}"))
        with trial.timed(count):
            answers = [session.ask(step) for step in steps * count]
    expect("the holders", [strings(answer) for answer in answers[1::3]], [["lock"]] * count)


def connections(tree: Tree, trial: Trial) -> None:
    with trial.timed(trial.size(100)):
        for _ in range(trial.size(100)):
            Session(tree.leader).close()


# Java compiles its code while it runs.
GROUP = Group[Tree]("zookeeper", "nodes", {OURS: Tree, ZOOKEEPER: start_zookeeper}, 20, warm_ups_s={ZOOKEEPER: 8})
GROUP.add("sets", "a set, 64 x 8", calls("zk-set", 10_000, MANY))
GROUP.add("gets", "a get, 64 x 8", calls("zk-get", 30_000, MANY))
GROUP.add("set", "a lone set", calls("zk-set", 300, LONE))
GROUP.add("get", "a lone get", calls("zk-get", 2000, LONE))
GROUP.add("children", "a list of 50,000 children", children)
GROUP.add("multi", "a multi of 100 creates", multis)
GROUP.add("lock", "taking and releasing a lock", locks)
GROUP.add("connect", "a session's start and end", connections)
GROUP.add("set-500k", "a set of 500 kB", large_sets)

GROUPS: list[Group[Any]] = [GROUP]
