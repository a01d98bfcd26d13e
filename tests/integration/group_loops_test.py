#!/usr/bin/env python3
"""Stores, shards and volumes on members with different numbers of lanes, while an operator changes them.

A race shows only if two lanes do the same rare thing at once. So all stores do each thing together, at one member.
This is the main load of `./x races`."""

import base64
import concurrent.futures
import contextlib
import hashlib
import http.client
import itertools
import pathlib
import signal
import sqlite3
import threading
import unittest
import urllib.error
import uuid

import needs
import volumes
import retries
from cluster import PATIENCE_S, Cluster, Member, wait_for
from contents import encoded
from differential_test import load_messages
from secure import briefly_guarded
from sharding_test import Client

needs.modules("python3-grpcio python3-protobuf", "grpc", "google.protobuf")
import grpc

LOOPS = [(4, 2), (3, 0), (1, 1)]  # of each member: for groups, and for connections
STORES = {"one": [], "two": [], "moves": [], "grows": [], "shop": ["--sharded", "--split-at=g,p"]}
COUNTED = (b"a-count", b"z-count")  # in different shards
PASSING_CODES = (grpc.StatusCode.UNAVAILABLE, grpc.StatusCode.DEADLINE_EXCEEDED)


def together(work, items):
    with concurrent.futures.ThreadPoolExecutor(len(items)) as pool:
        return list(pool.map(work, items))


def cpu_ticks(thread):
    return sum(map(int, (thread / "stat").read_text().rpartition(")")[2].split()[11:13]))


def ticks_of_lanes(member):
    """By the threads' names. A lane without groups never wakes."""
    ticks = {}
    for thread in pathlib.Path(f"/proc/{member.process.pid}/task").iterdir():
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):
            if (name := (thread / "comm").read_text().strip()).startswith("groups-"):
                ticks[name] = cpu_ticks(thread)
    return ticks


def check_no_crash(member):
    assert member.process.poll() in (None, 0, -signal.SIGKILL), member.log_end(25)


class Session(Client):
    """A store's user root at one member. Each `use_` method may be repeated after a failure."""

    def __init__(self, member, messages, store):
        super().__init__(member, messages, [("cairn-store", store)])
        self.member = member

    def post(self, path, **request):
        return self.member.post(f"/v3/{path}", request, dict(self.metadata))

    def log_in(self):
        token = self("Authenticate", name="root", password="secret").token
        self.metadata = [self.metadata[0], ("authorization", token)]

    def use_json(self):
        key = uuid.uuid4().hex
        self.post("kv/put", key=encoded(key), value=encoded(key))
        found = self.post("kv/range", key=encoded(key))["kvs"]
        assert base64.b64decode(found[0]["value"]).decode() == key, found

    def use_large_value(self):
        key = uuid.uuid4().bytes
        self("Put", key=key, value=key * 20_000)
        assert self("Range", key=key).kvs[0].value == key * 20_000
        self("DeleteRange", key=key)

    def use_watch(self):
        send, responses, _ = self.watch(key=b"a", range_end=b"zz")
        try:
            key = b"w" + uuid.uuid4().bytes
            revision = self("Put", key=key).header.revision
            seen = next(event.kv for each in responses for event in each.events if event.kv.mod_revision >= revision)
            assert (seen.key, seen.mod_revision) == (key, revision), seen
        finally:
            responses.cancel()
            send(None)

    def use_lease_and_lock(self):
        from proto.etcd import lock_pb2
        lease = self("LeaseGrant", TTL=3600).ID
        send, responses = self.stream("/etcdserverpb.Lease/LeaseKeepAlive", self.m.LeaseKeepAliveResponse)
        send(self.m.LeaseKeepAliveRequest(ID=lease))
        send(None)
        assert next(responses).TTL == 3600
        lock = self.channel.unary_unary("/v3lockpb.Lock/Lock", lock_pb2.LockRequest.SerializeToString,
                                        lock_pb2.LockResponse.FromString)
        key = lock(lock_pb2.LockRequest(name=b"lock%d" % lease, lease=lease), PATIENCE_S, self.metadata).key
        self.post("lock/lock", name=encoded(f"other{lease}"), lease=lease)
        assert self("Range", key=key).count == 1
        self("LeaseRevoke", ID=lease)
        assert self("Range", key=key).count == 0

    def use_short_lease(self):
        lease = self("LeaseGrant", TTL=1).ID
        try:
            self("Put", key=b"short/%d" % lease, lease=lease)
        except grpc.RpcError as error:
            if error.code() != grpc.StatusCode.NOT_FOUND:
                raise

    def use_compaction(self):
        self("Compact", revision=self("Put", key=b"compacted").header.revision)

    def use_snapshot(self):
        save = self.channel.unary_stream("/etcdserverpb.Maintenance/Snapshot", None, self.m.SnapshotResponse.FromString)
        saved = b"".join(piece.blob for piece in save(b"", PATIENCE_S, self.metadata))
        assert hashlib.sha256(saved[:-32]).digest() == saved[-32:]

    def use_status(self):
        assert self("Status").raftIndex > 0
        self.member.metric("etcd_server_has_leader")

    USES = (log_in, use_json, use_large_value, use_watch, use_lease_and_lock, use_short_lease, use_compaction,
            use_snapshot, use_status)


class Store:
    def __init__(self, members, messages, name):
        self.name, self.count = name, 0
        self.sessions = [Session(member, messages, name) for member in members]

    def at(self, member, work):
        """Returns work(session). After a passing failure it goes on to the next member."""
        numbers, failures = itertools.count(member), []

        def attempt():
            session = self.sessions[next(numbers) % len(self.sessions)]
            check_no_crash(session.member)
            try:
                if len(session.metadata) == 1:
                    session.log_in()
                return [work(session)]
            except grpc.RpcError as error:
                if error.code() not in PASSING_CODES:
                    raise
                failures.append(error)
            except (OSError, http.client.HTTPException) as error:
                if isinstance(error, urllib.error.HTTPError) and error.code not in (503, 504):
                    raise AssertionError(error.read()) from error
                failures.append(error)
            return None
        return wait_for(attempt, f"an answer of {self.name}", explain=lambda: str(failures[-3:]))[0]

    def step(self):
        """A write is applied once, and a read at the next member sees it."""
        once, value = [("cairn-request-id", uuid.uuid4().hex)], b"%d" % (self.count + 1)
        self.at(self.count, lambda call: call("Txn", once, success=[call.put_op(key, value) for key in COUNTED]))
        self.count += 1
        self.check(self.count)

    def check(self, member):
        for key in COUNTED:
            (found,) = self.at(member, lambda call: call("Range", key=key)).kvs
            assert found.version == int(found.value) == self.count, (self.name, self.count, found)


class Volume:
    def __init__(self, cluster, name):
        self.link, self.count = volumes.create(cluster, name), 0
        self.database = volumes.connect(self.link, check_same_thread=False)

    def step(self):
        try:
            self.database.execute("create table if not exists t(n integer primary key, filler)")
            self.database.execute("replace into t values(?, randomblob(1000))", (self.count,))
            self.count += 1
        except sqlite3.OperationalError as error:  # a new leader may have taken its lock
            if not error.sqlite_errorname.startswith("SQLITE_BUSY"):
                raise

    def check(self):
        with contextlib.closing(volumes.connect(self.link)) as database:
            assert volumes.one(database, "select count(*) from t") == self.count
            assert volumes.one(database, "pragma integrity_check") == "ok"


class Chorus:
    """In each step, all stores do the same. It goes through all uses at one member, and then at the next."""

    def __init__(self, stores):
        self.stores, self.count = stores, 0

    def step(self):
        member, use = divmod(self.count, len(Session.USES))
        together(lambda store: store.at(member, Session.USES[use]), self.stores)
        self.count += 1


@contextlib.contextmanager
def running(loads):
    """Runs each load's `step` in a loop. Yields advance(n), which waits for n more steps of every load."""
    ending = threading.Event()

    def repeat(load):
        while not ending.wait(0.03):
            load.step()

    def advance(steps):
        for load, goal in [(load, load.count + step + 1) for step in range(steps) for load in loads]:
            wait_for(lambda: [each.result() for each in threads if each.done()] or load.count >= goal,
                     f"progress of {load}")
    with concurrent.futures.ThreadPoolExecutor(len(loads)) as pool:
        threads = [pool.submit(repeat, load) for load in loads]
        try:
            yield advance
        finally:
            ending.set()
        for thread in threads:
            thread.result()


class GroupLoops(unittest.TestCase):
    def setUp(self):
        # The log is cut so early that a member needs snapshots after an outage.
        self.cluster = Cluster(extra=["--snapshot-count=50", "--snapshot-catchup-entries=5", "--bcrypt-cost=4",
                                      "--auth-token-ttl=3600"])
        for member, (groups, connections) in zip(self.cluster.members, LOOPS):
            member.environment.update(ETCD_GROUP_LOOPS=str(groups), ETCD_CONNECTION_LOOPS=str(connections))

    def create(self):
        cluster, password = self.cluster, self.cluster.folder / "password"
        password.write_text("secret")
        with briefly_guarded(cluster) as login:
            together(lambda name: cluster.ensure_created("store", name, f"--root-password-file={password}", login,
                                                         *STORES[name]), STORES)
        self.operate(["store balance shop off"])
        messages = load_messages(cluster.folder)
        self.stores = [Store(cluster.members, messages, name) for name in STORES]
        self.volumes = together(lambda name: Volume(cluster, name), ["left", "right"])
        for store in self.stores:
            for session in store.sessions:
                self.addCleanup(session.channel.close)
        for volume in self.volumes:
            self.addCleanup(volume.database.close)

    def operate(self, commands):
        """Repeats a command that has failed for a passing cause. It may then find its work done."""
        for command in commands:
            results = []

            def ended():
                together(check_no_crash, self.cluster.members)
                results.append(self.cluster.cairn(*command.split()))
                return not retries.wanted(results[-1])
            wait_for(ended, command, explain=lambda: str(results[-1]))
            self.assertTrue(results[-1].returncode == 0 or len(results) > 1, results)

    def check_threads(self):
        for member, (count, _) in zip(self.cluster.members, LOOPS):
            self.assertEqual(set(ticks_of_lanes(member)), {f"groups-{n + 1}" for n in range(count) if count > 1})
            wait_for(lambda: all(ticks_of_lanes(member).values()), f"each lane of {member.name} has worked")
        member = self.cluster.members[0]
        main = cpu_ticks(pathlib.Path(f"/proc/{member.process.pid}/task/{member.process.pid}"))
        self.assertGreater(sum(ticks_of_lanes(member).values()), main / 10)

    def change_stores(self):
        together(self.operate, [
            ["store split shop d t", "store merge shop g"],
            ["store shard grows m"],
            ["store move moves --members=m2,m3", "store move moves --members=m1,m2,m3"],
            ["volume move left --members=m1,m3", "volume move left --members=m1,m2,m3"],
            ["store create x y", "store rm x y --yes"]])
        self.operate([f"backup {self.cluster.folder}/backup"])
        self.cluster.wait_shown("grows.*sharded", "store", "ls")

    def test_nothing_acknowledged_is_lost(self):
        with self.cluster as cluster:
            self.create()
            first, second, third = cluster.members
            with running([*self.stores, *self.volumes, Chorus(self.stores)]) as advance:
                advance(len(LOOPS) * len(Session.USES))
                self.change_stores()
                self.check_threads()
                for member, how in (first, signal.SIGKILL), (second, signal.SIGTERM), (first, signal.SIGTERM):
                    member.process.send_signal(how)
                    self.assertEqual(member.process.wait(PATIENCE_S), 0 if how == signal.SIGTERM else -how)
                    advance(5)
                    member.start()
                    cluster.wait_healthy()
                    cluster.wait_shown("shop", "store", "status", *STORES)
            self.assertEqual(cluster.running(), cluster.members)
            cluster.kill()
            # Nothing on the disk depends on the lanes.
            first.environment, third.environment = third.environment, first.environment
            cluster.start()
            for store in self.stores:
                together(store.check, range(len(LOOPS)))
                wait_for(lambda: store.at(0, lambda call: call("Range", key=b"short/", range_end=b"short0")).count == 0,
                         "the short leases have run out")
            together(Volume.check, self.volumes)
            self.assertEqual(together(Member.terminate, cluster.members), [0] * len(LOOPS))


if __name__ == "__main__":
    unittest.main()
