"""etcd's API, beside etcd: a plain store, a sharded one, and one with much data. All have three members."""

import base64
import contextlib
import functools
import http.client
import json
from typing import Any, Sequence

from .. import etcd, sharded
from ..errors import ShapeFailed
from ..grpc_client import field
from ..page import OURS
from ..processes import Cluster, System
from . import curl
from .rows import KIB, PATIENCE_S, Command, Group, Site, Trial, Work, expect

ETCD, PLAIN = "etcd", "a plain store"
KEYS, VALUE_BYTES = 10_000, 128
FILLED_KEYS = 100_000  # of 1 KiB
IN_A_TRANSACTION = 125
LONE, MANY = ("--connections=1", "--streams=1"), ("--connections=64", "--streams=8")
FIRST, END = b"k", b"l"  # around the load generator's keys


def encoded(data: bytes) -> str:
    return base64.b64encode(data).decode()


def etcd_system(site: Site) -> System:
    return System(ETCD, etcd.command(site.options))


class Store:
    def __init__(self, site: Site, system: System | None = None, shards: int = 0) -> None:
        self.site, self.cluster = site, site.stack.enter_context(site.make(Cluster, system))
        self.keys, self.name = site.size(KEYS), "sharded" if shards else ""
        self.flags = (sharded.create(site, self.cluster, self.name, shards, self.keys) if shards else
                      [f"--keys={self.keys}"])
        # A lone client goes there, because chance decides whether another member is a follower.
        self.leader = self.cluster.leader()
        self.call("kv/deleterange", key=FIRST, range_end=END)  # the trial put of a new store

    def call(self, path: str, **request: object) -> Any:
        """In JSON. Bytes are encoded."""
        with contextlib.closing(http.client.HTTPConnection(self.leader.client, timeout=PATIENCE_S)) as link:
            link.request("POST", f"/v3/{path}", json.dumps(request, default=encoded),
                         {"cairn-store": self.name} if self.name else {})
            answer = json.load(link.getresponse())
        if "header" not in answer:
            raise ShapeFailed(f"{path}: {answer}")
        return answer

    def put(self, pairs: dict[bytes, bytes]) -> None:
        puts = [{"request_put": {"key": key, "value": value}} for key, value in pairs.items()]
        for first in range(0, len(puts), IN_A_TRANSACTION):
            self.call("kv/txn", success=puts[first:first + IN_A_TRANSACTION])

    def read(self, **request: object) -> list[tuple[bytes, bytes]]:
        return [(base64.b64decode(each["key"]), base64.b64decode(each.get("value", "")))
                for each in self.call("kv/range", **request).get("kvs", [])]

    def revision(self) -> int:
        return int(self.call("kv/range", key=FIRST)["header"]["revision"])

    def versions(self) -> int:
        """Each put adds one."""
        kvs = self.call("kv/range", key=FIRST, range_end=END, keys_only=True).get("kvs", [])
        return sum(int(each["version"]) for each in kvs)

    @functools.cached_property
    def pairs(self) -> dict[bytes, bytes]:
        """Valid until a row writes, so those that read come first."""
        draw = self.site.random("keys")
        pairs = {b"k%015d" % number: draw.randbytes(VALUE_BYTES) for number in range(self.keys)}
        self.put(pairs)
        return pairs

    @functools.cached_property
    def filled_keys(self) -> int:
        self.site.preload(self.cluster, self.site.size(FILLED_KEYS), 16, KIB)
        return self.site.size(FILLED_KEYS)

    def load(self, trial: Trial, arguments: Sequence[str], count: int) -> dict[str, Any]:
        members = [self.leader] if LONE[0] in arguments else None
        return trial.load(self.cluster, [*arguments, *self.flags], count, members)

    def timed_call(self, trial: Trial, path: str, **request: object) -> None:
        """For one short request that causes much work, and cannot be repeated."""
        with trial.timed():
            self.call(path, **request)

    def etcdctl(self, *words: str) -> Command:
        return ["etcdctl", f"--endpoints={self.leader.client}", f"--command-timeout={PATIENCE_S}s", *words]

    def posts(self, path: str, bodies: Sequence[object]) -> Command:
        url = f"http://{self.leader.client}/v3/{path}"
        return curl.command(self.site, [[("url", url), ("data", json.dumps(body, default=encoded))] for body in bodies])


def reads(count: int, *clients: str) -> Work[Store]:
    def work(store: Store, trial: Trial) -> None:
        key, value = trial.random.choice(list(store.pairs.items()))
        store.load(trial, ["range", "--expect-found", *clients], trial.size(count))
        expect("a key", store.read(key=key), [(key, value)])
    return work


def lists(limit: int = 0, keys_only: bool = False, count_only: bool = False, descending: bool = False) -> Work[Store]:
    def work(store: Store, trial: Trial) -> None:
        pairs = sorted(store.pairs.items(), reverse=descending)[:0 if count_only else limit or None]
        right = [(key, b"" if keys_only else value) for key, value in pairs]
        options = {"limit": (3, limit), "sort_order": (5, 2 * descending), "keys_only": (8, keys_only),
                   "count_only": (9, count_only)}
        message = field(1, FIRST) + field(2, END) + b"".join(field(*each) for each in options.values() if each[1])
        (store.site.folder / "message").write_bytes(message)
        call = ["call", "--path=/etcdserverpb.KV/Range", f"--body={store.site.folder}/message", *LONE]
        size = store.load(trial, call, trial.size(40))["bytes_per_answer"]
        expect("whether the answers are large enough", size >= sum(len(key + value) for key, value in right), True)
        if trial.number == 0:
            request = {name: value for name, (_, value) in options.items()}
            expect("the list", store.read(key=FIRST, range_end=END, **request), right)
            expect("its count", int(store.call("kv/range", key=FIRST, range_end=END, **request)["count"]), store.keys)
    return work


def writes(count: int, *arguments: str, puts_each: int = 1) -> Work[Store]:
    def work(store: Store, trial: Trial) -> None:
        before = store.versions()
        store.load(trial, arguments, trial.size(count))
        expect("the number of puts", store.versions() - before, trial.size(count) * puts_each)
    return work


def json_puts(store: Store, trial: Trial) -> None:
    pairs = [(b"json/%04d" % number, trial.random.randbytes(VALUE_BYTES)) for number in range(trial.size(300))]
    trial.command(store.posts("kv/put", [{"key": key, "value": value} for key, value in pairs]), len(pairs))
    expect("the keys", store.read(key=b"json/", range_end=b"json0"), pairs)


def range_delete(store: Store, trial: Trial) -> None:
    first, end = f"{trial.name}/".encode(), f"{trial.name}0".encode()
    store.put({first + b"%d" % number: trial.random.randbytes(VALUE_BYTES) for number in range(store.keys)})
    store.timed_call(trial, "kv/deleterange", key=first, range_end=end)
    expect("the rest", store.read(key=first, range_end=end), [])


def compaction(store: Store, trial: Trial) -> None:
    store.put({b"old": b""})
    store.call("kv/compaction", revision=store.revision(), physical=True)  # the history of other rows
    for _ in range(10):
        pairs = {b"old/%04d" % number: trial.random.randbytes(VALUE_BYTES) for number in range(store.keys // 10)}
        store.put(pairs)
    revision = store.revision()
    store.timed_call(trial, "kv/compaction", revision=revision, physical=True)
    expect("the newest versions", store.read(key=b"old/", range_end=b"old0"), list(pairs.items()))
    try:
        answer: object = store.read(key=b"old", revision=revision - 1)
    except ShapeFailed as refusal:
        answer = refusal
    expect("whether the history is gone", "has been compacted" in str(answer), True)


def watches(store: Store, trial: Trial) -> None:
    """This load lasts for a time. It puts again only when all watchers have an event."""
    before, arguments = store.revision(), ["watch", "--watchers=100", "--connections=100", "--streams=8"]
    with trial.timed():
        figures = store.site.load(store.cluster, [*arguments, "--max-errors=0"], 0.3)
    trial.wall_s, trial.cpu_s = 1 / figures["rate"], trial.cpu_s / figures["ops"]
    expect("whether each event has a put", figures["ops"] <= 100 * (store.revision() - before), True)


def lease_grants(store: Store, trial: Trial) -> None:
    before = len(store.call("lease/leases").get("leases", []))
    store.load(trial, ["lease-grant", "--ttl=3600", *LONE], trial.size(200))
    expect("the number of new leases", len(store.call("lease/leases")["leases"]) - before, trial.size(200))


def lease_renewals(store: Store, trial: Trial) -> None:
    count = trial.size(20_000)
    expect("the number of renewals", store.load(trial, ["lease-keepalive", "--ttl=3600", *MANY], count)["ops"], count)


def lease_revocation(store: Store, trial: Trial) -> None:
    lease = int(store.call("lease/grant", TTL=3600)["ID"])
    for batch in range(trial.size(10)):
        store.call("kv/txn", success=[{"request_put": {"key": b"leased/%d/%d" % (batch, number), "lease": lease}}
                                      for number in range(100)])
    store.timed_call(trial, "lease/revoke", ID=lease)
    expect("the rest", store.read(key=b"leased/", range_end=b"leased0"), [])


def locked(with_cairn_run: bool) -> Work[Store]:
    def work(store: Store, trial: Trial) -> None:
        command = store.etcdctl("lock", trial.name)
        if with_cairn_run and store.cluster.system.name == OURS:
            command = [store.site.cairn, "run", f"--lock={trial.name}", f"--endpoints={store.leader.client}"]
        expect("the output", trial.command([*command, "--", "echo", trial.name]).split(), [trial.name.encode()])
    return work


def add_users(store: Store, trial: Trial) -> None:
    def users(prefix: str, count: int) -> list[dict[str, object]]:
        return [{"name": f"{prefix}-{trial.random.getrandbits(64):x}", "options": {"no_password": True}}
                for _ in range(trial.size(count))]
    if trial.number == 0:
        store.site.execute(store.posts("auth/user/add", users("old", 500)))
    new = users("new", 50)
    trial.command(store.posts("auth/user/add", new), len(new))
    expect("the number of users", len(store.call("auth/user/list")["users"]), trial.size(500) + len(new))
    store.site.execute(store.posts("auth/user/delete", [{"name": user["name"]} for user in new]))


PLAIN_KEYS = Group[Store]("etcd", "keys", {OURS: Store, ETCD: lambda site: Store(site, etcd_system(site))}, 3)
SHARDS = Group("shards", "nine shards", {OURS: lambda site: Store(site, shards=9), ETCD: PLAIN_KEYS.systems[ETCD]}, 3)
for group in PLAIN_KEYS, SHARDS:
    group.add("get", "a lone read", reads(1000, *LONE))
    group.add("list", "a list of 10,000", lists())
    group.add("page", "a page of 500", lists(limit=500))
PLAIN_KEYS.add("count", "a count of 10,000", lists(count_only=True))
PLAIN_KEYS.add("names", "a list of 10,000 names, backwards", lists(keys_only=True, descending=True))
PLAIN_KEYS.add("gets", "a read, 64 x 8", reads(10_000, *MANY))
for group in PLAIN_KEYS, SHARDS:
    group.add("put", "a lone put", writes(300, "put", *LONE))
    group.add("puts", "a put, 64 x 8", writes(5000, "put", *MANY))
SHARDS.add("transfers", "a transaction on two of them, 8 x 8",
           writes(2000, "transfer", "--connections=8", "--streams=8", puts_each=2))
PLAIN_KEYS.add("json", "a put in JSON", json_puts)
PLAIN_KEYS.add("watch", "an event for one of 100 watchers", watches)
PLAIN_KEYS.add("delete", "a delete of 10,000", range_delete)
PLAIN_KEYS.add("compact", "a compaction of 10,000 versions", compaction)
PLAIN_KEYS.add("grant", "a new lease", lease_grants)
PLAIN_KEYS.add("renew", "a lease's renewal, 64 x 8", lease_renewals)
PLAIN_KEYS.add("revoke", "the end of a lease with 1,000 keys", lease_revocation)
PLAIN_KEYS.add("lock", "a command under `etcdctl lock`", locked(with_cairn_run=False))
PLAIN_KEYS.add("run", "a command under `cairn run`, or `etcdctl lock`", locked(with_cairn_run=True))
PLAIN_KEYS.add("user", "a new user among 500", add_users)
PLAIN_KEYS.add("put-1m", "a put of 1 MB", writes(20, "put", "--value-size=1000000", *LONE))


def snapshot(store: Store, trial: Trial) -> None:
    keys, file = store.filled_keys, store.site.folder / "snapshot"
    trial.command(store.etcdctl("snapshot", "save", str(file)))
    status = json.loads(store.site.output(["etcdctl", "snapshot", "status", "--write-out=json", file]))
    expect("whether it has all keys", status["totalKey"] >= keys and file.stat().st_size >= keys * KIB, True)
    file.unlink()


def restart(store: Store, trial: Trial) -> None:
    keys = store.filled_keys
    store.cluster.kill()
    with trial.timed():
        store.cluster.start()
        store.revision()
    expect("the number of keys", int(store.call("kv/range", key=FIRST, range_end=END, count_only=True)["count"]), keys)


FILLED = Group("filled", "100 MB of keys", PLAIN_KEYS.systems, 15)
FILLED.add("snapshot", "`etcdctl snapshot save`", snapshot, aim=0.8)
FILLED.add("restart", "from `kill -9` until all members serve", restart)


class Spread:
    """A store with three copies, on as many members as it has shards, or else on three."""

    def __init__(self, site: Site, kind: type[Cluster], shards: int) -> None:
        system = System(OURS, [*site.system.command, sharded.FLUSHES])
        self.cluster = site.stack.enter_context(site.make(kind, system))
        self.flags = sharded.create(site, self.cluster, "spread", shards, site.size(180_000))


def busiest(spread: Spread, trial: Trial) -> None:
    members, count = spread.cluster.members, trial.size(200_000)
    before = [member.cpu_seconds() for member in members]
    expect("the number of puts", trial.load(spread.cluster, ["put", *sharded.CLIENTS, *spread.flags], count)["ops"],
           count)
    trial.wall_s = max(member.cpu_seconds() - old for member, old in zip(members, before)) / count


NINE = Group("nine", "nine shards on nine members", {OURS: lambda site: Spread(site, sharded.NineMembers, 9),
                                                     PLAIN: lambda site: Spread(site, Cluster, 0)}, 12)
NINE.add("busiest", "a put's CPU on the busiest", busiest, aim=0.38)

GROUPS: list[Group[Any]] = [PLAIN_KEYS, SHARDS, FILLED, NINE]
