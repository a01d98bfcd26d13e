#!/usr/bin/env python3
"""A sharded store as its clients see it, with plain gRPC, which repeats no call and so hides no error. One of the four
members has no copy of any group. sharding_differential_test.py compares the single answers with etcd's."""

import concurrent.futures
import contextlib
import json
import pathlib
import queue
import random
import threading
import unittest
import uuid

import needs
from cluster import PATIENCE_S, wait_for
from differential_test import load_messages
from secure import briefly_guarded
from sharded import STORE, ShardedCluster

needs.modules("python3-grpcio python3-protobuf", "grpc", "google.protobuf")
import grpc

SERVICES = {"KV": "Range Put DeleteRange Txn Compact", "Lease": "LeaseGrant LeaseRevoke LeaseTimeToLive LeaseLeases",
            "Maintenance": "Status HashKV Alarm", "Auth": "Authenticate UserRevokeRole"}


class Client:
    def __init__(self, member, messages, metadata=()):
        self.m, self.metadata = messages, list(metadata)
        self.channel = grpc.insecure_channel(member.client, [("grpc.max_receive_message_length", -1)])

    def __call__(self, method, metadata=(), **fields):
        service = next(name for name, methods in SERVICES.items() if method in methods.split())
        name = {"Compact": "Compaction", "UserRevokeRole": "AuthUserRevokeRole"}.get(method, method)
        request = getattr(self.m, name + "Request")(**fields).SerializeToString()
        answer = self.channel.unary_unary(f"/etcdserverpb.{service}/{method}")(
            request, timeout=PATIENCE_S, metadata=[*self.metadata, *metadata])
        return getattr(self.m, name + "Response").FromString(answer)

    def stream(self, path, response_type):
        """A function that sends, and the responses."""
        requests = queue.Queue()
        method = self.channel.stream_stream(path, lambda request: request.SerializeToString(), response_type.FromString)
        return requests.put, method(iter(requests.get, None), timeout=PATIENCE_S, metadata=self.metadata)

    def keep_alive(self, lease):
        send, responses = self.stream("/etcdserverpb.Lease/LeaseKeepAlive", self.m.LeaseKeepAliveResponse)
        send(self.m.LeaseKeepAliveRequest(ID=lease))
        return next(responses)

    def watch(self, **fields):
        send, responses = self.stream("/etcdserverpb.Watch/Watch", self.m.WatchResponse)
        send(self.m.WatchRequest(create_request=self.m.WatchCreateRequest(**fields)))
        return send, responses, next(responses)

    def put_op(self, key, value=b"", **fields):
        return self.m.RequestOp(request_put=self.m.PutRequest(key=key, value=value, **fields))


class Sharding(unittest.TestCase):
    """Each test has its own first part of the keys, and a shard begins at its "/5"."""

    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(ShardedCluster(
            [f"{name}/5" for name in ("bank", "large", "lease", "once", "users")], size=4, election_ms=2000,
            create=["--members=m1,m2,m3"], extra=["--watch-progress-notify-interval=200ms"]))
        cls.m = load_messages(pathlib.Path(cls.cluster.folder))

    def client(self, member=-1, metadata=()):
        client = Client(self.cluster.members[member], self.m, metadata)
        self.addCleanup(client.channel.close)
        return client

    def refused(self, text, call, *arguments, **fields):
        with self.assertRaises(grpc.RpcError) as raised:
            call(*arguments, **fields)
        self.assertIn(text, raised.exception.details())

    def transfer(self, call, rng, accounts):
        """Returns whether it has happened."""
        m = self.m
        reads = [m.RequestOp(request_range=m.RangeRequest(key=key)) for key in rng.sample(accounts, 2)]
        kvs = [each.response_range.kvs[0] for each in call("Txn", success=reads).responses]
        return call("Txn", compare=[m.Compare(key=kv.key, target="MOD", mod_revision=kv.mod_revision) for kv in kvs],
                    success=[call.put_op(kv.key, b"%d" % (int(kv.value) + change))
                             for kv, change in zip(kvs, (-7, 7))]).succeeded

    def test_bank_during_splits(self):
        """The sum is right in each read, and after each revision of a watch. No client gets an error."""
        accounts, everything = [b"bank/%d" % i for i in range(10)], {"key": b"bank/", "range_end": b"bank0"}
        call = self.client()
        first = call("Txn", success=[call.put_op(key, b"100") for key in accounts]).header.revision
        send, responses, _ = call.watch(**everything, start_revision=first, prev_kv=True)
        ending, commits = threading.Event(), [0] * 4

        def work(member):
            own, rng = self.client(member), random.Random(member)
            while not ending.is_set():
                commits[member] += self.transfer(own, rng, accounts)
                self.assertEqual(sum(int(kv.value) for kv in own("Range", **everything).kvs), 1000)
        with concurrent.futures.ThreadPoolExecutor(4) as threads:
            self.addCleanup(ending.set)
            workers = [threads.submit(work, member) for member in range(4)]
            try:
                for key in ("bank/3", "bank/7", "bank/5"):
                    before = list(commits)
                    self.cluster.toggle(key)
                    wait_for(lambda b=before: any(w.done() for w in workers) or all(map(int.__gt__, commits, b)),
                             "each client commits")
            finally:
                ending.set()
            for worker in workers:
                worker.result()
        last = call("Range", **everything)
        send(self.m.WatchRequest(progress_request=self.m.WatchProgressRequest()))
        copy, revisions = {}, []
        for response in responses:
            for event in response.events:
                if [event.kv.mod_revision] != revisions[-1:]:
                    self.assertEqual(sum(copy.values()), 1000 if copy else 0)
                    revisions.append(event.kv.mod_revision)
                self.assertEqual(int(event.prev_kv.value or 0), copy.get(event.kv.key, 0))
                copy[event.kv.key] = int(event.kv.value)
            if not response.events:
                self.assertGreaterEqual(response.header.revision, last.header.revision)
                break
        self.assertEqual(copy, {kv.key: int(kv.value) for kv in last.kvs})
        self.assertEqual((revisions, len(revisions)), (sorted(set(revisions)), 1 + sum(commits)))

    def test_large_answers_and_a_slow_reader(self):
        call, m, everything = self.client(), self.m, {"key": b"large/", "range_end": b"large0"}
        keys = [b"large/%02d" % i for i in range(0, 100, 4)]
        # It reads nothing until all is written, so its inner watches pause, end and begin anew.
        _, responses, _ = call.watch(**everything)
        for key in keys:
            call("Put", key=key, value=key * 100_000)
        self.cluster.toggle("large/3")
        self.assertEqual([(kv.key, kv.value) for kv in call("Range", **everything).kvs],
                         [(key, key * 100_000) for key in keys])
        send, pieces = call.stream("/etcdserverpb.KV/RangeStream", m.RangeStreamResponse)
        send(m.RangeRequest(**everything, limit=20, sort_order="DESCEND"))
        send(None)
        pieces = [piece.range_response for piece in pieces]
        self.assertEqual([kv.key for piece in pieces for kv in piece.kvs], keys[::-1][:20])
        self.assertEqual((pieces[-1].count, pieces[-1].more), (25, True))
        self.assertEqual(len(call("DeleteRange", **everything, prev_kv=True).prev_kvs), 25)
        seen = []
        while len(seen) < 50:
            seen += [(event.type, event.kv.key) for event in next(responses).events]
        self.assertEqual(seen, [(kind, key) for kind in (0, 1) for key in keys])

    def test_serializable_reads_show_own_writes(self):
        for member in range(4):
            call = self.client(member)
            for end in (b"", b"own0") * 3:
                def read():
                    return [kv.value for kv in call("Range", key=b"own/1", range_end=end, serializable=True).kvs]
                lease = call("LeaseGrant", TTL=600).ID
                call("Txn", success=[call.put_op(key, b"both") for key in (b"another shard", b"own/1")])
                self.assertEqual(read(), [b"both"])
                call("Put", key=b"own/1", value=b"one", lease=lease)
                self.assertEqual(read(), [b"one"])
                call("LeaseRevoke", ID=lease)
                self.assertEqual(read(), [])

    def test_a_lease_ends_in_one_revision(self):
        call, keys = self.client(), [b"lease/1", b"lease/9"]
        _, responses, _ = call.watch(key=b"lease/", range_end=b"lease0", filters=["NOPUT"], progress_notify=True)

        def write():
            """Fails if the machine stalls for longer than the lease lives."""
            lease = call("LeaseGrant", TTL=1).ID
            with contextlib.suppress(grpc.RpcError):
                return call("Txn", success=[call.put_op(key, lease=lease) for key in keys]).header.revision
        written = wait_for(write, "the keys are written")
        reports = []
        while not (response := next(responses)).events:
            reports.append(response.header.revision)
        self.assertEqual([event.kv.key for event in response.events], keys)
        self.assertEqual(len({event.kv.mod_revision for event in response.events}), 1)
        self.assertGreaterEqual(next(responses).header.revision, max([written, *reports]))

    def test_a_request_id_outlasts_a_merge(self):
        call, once = self.client(), [("cairn-request-id", str(uuid.uuid4()))]
        call("Put", key=b"once/1", value=b"old")
        request = {"success": [call.put_op(b"once/1", b"new", prev_kv=True), call.put_op(b"once/9")]}
        first = call("Txn", once, **request)
        self.assertEqual(first.responses[0].response_put.prev_kv.value, b"old")
        self.assertEqual(call("Txn", once, **request), first)
        self.cluster.toggle("once/5")
        self.assertEqual(call("Txn", once, **request), first)
        self.assertEqual(call("Range", key=b"once/9").kvs[0].version, 1)
        once = [("cairn-request-id", str(uuid.uuid4()))]
        self.assertEqual(call("LeaseGrant", once, TTL=600).ID, call("LeaseGrant", once, TTL=600).ID)

    def test_locks_elections_and_fences(self):
        call, member = self.client(), self.cluster.members[-1]
        name = {"name": "bG9jaw=="}
        leases = [call("LeaseGrant", TTL=600).ID for _ in range(2)]
        first = member.post("/v3/lock/lock", {**name, "lease": leases[0]})
        fence = [("cairn-fence", f"lock/{leases[0]:x}@{first['header']['revision']}")]
        call("Put", fence, key=b"a key of another shard")
        self.refused("only Put, DeleteRange and Txn", call, "LeaseGrant", fence, TTL=600)
        with concurrent.futures.ThreadPoolExecutor(1) as threads:
            second = threads.submit(member.post, "/v3/lock/lock", {**name, "lease": leases[1]})
            wait_for(lambda: call("Range", key=b"lock/", range_end=b"lock0").count == 2, "the second one waits")
            self.cluster.toggle(f"lock/{max(f'{lease:x}' for lease in leases)}")
            self.assertFalse(second.done())
            released = call("LeaseRevoke", ID=leases[0]).header.revision
            self.assertGreaterEqual(int(second.result()["header"]["revision"]), released)
        self.refused("the lock is lost", call, "Put", fence, key=b"a key of another shard")
        member.post("/v3/election/campaign", {"name": "dm90ZQ==", "lease": leases[1], "value": "bWU="})
        self.assertEqual(member.post("/v3/election/leader", {"name": "dm90ZQ=="})["kv"]["value"], "bWU=")

    def test_status_and_refusals(self):
        call = self.client()
        revision = call("Put", key=b"status").header.revision
        status = call("Status")
        self.assertGreaterEqual(status.header.revision, revision)
        self.assertEqual((status.dbSize > 0, list(status.errors)), (True, []))
        self.assertEqual(len({self.client(i)("Range", key=b"z").header.cluster_id for i in range(4)}
                             | {status.header.cluster_id}), 1)
        members = json.loads(self.cluster.etcdctl("member", "list", "-w", "json"))["members"]
        self.assertEqual(sorted(member["name"] for member in members), ["m1", "m2", "m3"])
        wait_for(self.cluster.members[-1].healthy, "the store is healthy", explain=self.cluster.logs)
        wait_for(lambda: call("Range", key=b"status", serializable=True).count == 1, "a copy has the key")
        self.refused("a sharded store has no hash", call, "HashKV")
        plain = grpc.insecure_channel(self.cluster.admins[self.cluster.members[0]].removeprefix("http://"))
        self.addCleanup(plain.close)
        with self.assertRaises(grpc.RpcError):
            plain.unary_unary("/etcdserverpb.KV/Put")(self.m.PutRequest(key=b"k").SerializeToString(), PATIENCE_S,
                                                      [("cairn-store", self.cluster.shards()[0]["name"])])

    def test_users(self):
        """Ann may use the keys of one shard. Those of a lease in other shards count too."""
        etcdctl = self.cluster.etcdctl
        for command in ("user add root:root", "user grant-role root root", "user add ann:ann", "role add low",
                        "role grant-permission low readwrite users/0 users/5", "user grant-role ann low"):
            etcdctl(*command.split())
        nobody = self.client()
        lease = nobody("LeaseGrant", TTL=600).ID
        nobody("Put", key=b"users/9", lease=lease)
        self.assertIn("cairn user close", etcdctl("auth", "enable", check=False).stderr)
        with briefly_guarded(self.cluster):
            etcdctl("auth", "enable")
        self.addCleanup(etcdctl, "--user=root:root", "auth", "disable")
        ann = self.client(metadata=[("token", nobody("Authenticate", name="ann", password="ann").token)])
        self.refused("user name is empty", nobody, "Range", key=b"users/1")
        self.refused("invalid auth token", nobody, "Put", [("token", "wrong")], key=b"users/1")
        ann("Put", key=b"users/1")
        self.check_leases_just_after_the_loss_of_root(nobody, lease)
        for method, fields in (("Range", {"key": b"users/1", "range_end": b"users/6"}),
                               ("Txn", {"success": [ann.put_op(b"users/2")], "failure": [ann.put_op(b"users/7")]}),
                               ("Put", {"key": b"users/2", "lease": lease}), ("LeaseRevoke", {"ID": lease}),
                               ("LeaseTimeToLive", {"ID": lease, "keys": True}), ("LeaseLeases", {}),
                               ("Compact", {"revision": 1})):
            self.refused("permission denied", ann, method, **fields)
        self.refused("permission denied", ann.keep_alive, lease)
        self.assertIn("permission denied", ann.watch(key=b"users/1", range_end=b"users/6")[2].cancel_reason)
        _, responses, _ = ann.watch(key=b"users/1", range_end=b"users/5")
        etcdctl("--user=root:root", "user", "revoke-role", "ann", "low")
        etcdctl("--user=root:root", "put", "users/2", "secret")
        self.assertIn("permission denied", next(responses).cancel_reason)

    def check_leases_just_after_the_loss_of_root(self, nobody, lease):
        """The gateway remembers for a second that Bob may do anything."""
        for command in ("user add bob:bob", "user grant-role bob root", "role add wide",
                        "role grant-permission wide readwrite users/0 users/7", "user grant-role bob wide"):
            self.cluster.etcdctl("--user=root:root", *command.split())
        bob = self.client(metadata=[("token", nobody("Authenticate", name="bob", password="bob").token)])
        own = bob("LeaseGrant", TTL=600).ID

        def in_two_shards(lease):
            return [{"request_put": {"key": b"users/3", "lease": lease}}, bob.put_op(b"users/6")]

        self.assertEqual(bob.keep_alive(lease).TTL, 600)
        bob("UserRevokeRole", name="bob", role="root")
        self.refused("permission denied", bob, "Put", key=b"users/3", lease=lease)
        self.refused("permission denied", bob, "Txn", success=in_two_shards(lease))
        bob("Put", key=b"users/3", lease=own)
        bob("Txn", success=in_two_shards(own))
        self.refused("permission denied", bob, "LeaseLeases")
        self.refused("permission denied", bob.keep_alive, lease)
        self.refused("permission denied", bob, "LeaseRevoke", ID=lease)


class Sizes(unittest.TestCase):
    SPLIT_AT = ["limits/5", "list/5", "ops/5"]

    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(ShardedCluster(
            cls.SPLIT_AT, size=1, election_ms=4000, extra=["--max-txn-ops=32768"]))
        cls.m = load_messages(pathlib.Path(cls.cluster.folder))
        cls.call = Client(cls.cluster.members[0], cls.m)
        cls.addClassCleanup(cls.call.channel.close)

    def test_many_overlapping_operations(self):
        """If each delete looked at all earlier ones, this would take minutes."""
        call, keys = self.call, [b"ops/%04d" % i for i in range(10_000)]
        call("Txn", success=[call.put_op(key) for key in keys[::100]])
        deletes = [{"request_delete_range": {"key": b"ops/", "range_end": key + b"!"}} for key in keys]
        self.assertEqual([each.response_delete_range.deleted for each in call("Txn", success=deletes).responses],
                         ([1] + [0] * 99) * 100)

    def test_a_list_beyond_the_memory_for_answers(self):
        """No member gathers more than 256 MiB. The answer shows one revision, although its last key keeps changing."""
        call, keys = self.call, [b"list/%03d" % i for i in range(0, 1000, 5)]
        for key in keys:
            call("Put", key=key, value=key * 170_000)
        for fields, expected in (({"range_end": b"list0", "limit": 10_000}, keys),
                                 ({"range_end": b"list/1", "serializable": True}, keys[:20])):
            written = {call("Put", key=expected[-1]).header.revision}
            with concurrent.futures.ThreadPoolExecutor(1) as threads:
                listed = threads.submit(call, "Range", key=b"list/", **fields)
                while not listed.done():
                    written.add(call("Put", key=expected[-1], value=b"x" * (len(written) % 100)).header.revision)
            answer = listed.result()
            self.assertEqual(([kv.key for kv in answer.kvs], answer.count), (expected, len(expected)))
            self.assertTrue(all(kv.value == kv.key * 170_000 for kv in answer.kvs[:-1]))
            self.assertEqual(answer.kvs[-1].mod_revision, max(r for r in written if r <= answer.header.revision))
        everything = {"key": b"list/", "range_end": b"list0"}
        for key in (keys[19], keys[-1]):
            call("Put", key=key, value=key * 170_000)
        by_value = call("Range", **everything, sort_target="VALUE", sort_order="DESCEND", keys_only=True)
        self.assertEqual([kv.key for kv in by_value.kvs], keys[::-1])
        # Without an order, etcd sorts only the first keys.
        by_age = call("Range", **everything, sort_target="MOD", limit=150, keys_only=True)
        self.assertEqual(([kv.key for kv in by_age.kvs], by_age.count, by_age.more),
                         (keys[:19] + keys[20:151], 200, True))
        self.refused("RESOURCE_EXHAUSTED", "Txn", success=[{"request_range": everything}])
        self.assertEqual(len(call("DeleteRange", key=b"list/4", range_end=b"list/6", prev_kv=True).prev_kvs), 40)

    def refused(self, text, method, **fields):
        with self.assertRaisesRegex(grpc.RpcError, text):
            self.call(method, **fields)

    def test_limits_of_requests(self):
        call, keys = self.call, (b"limits/1", b"limits/9")
        call("Txn", success=[call.put_op(key, b"v" * 780_000) for key in keys])
        self.refused("request is too large", "Txn", success=[call.put_op(key, b"v" * 790_000) for key in keys])
        self.refused("too many operations", "Txn", success=[call.put_op(b"%d" % i) for i in range(32_769)])
        self.refused("duplicate key", "Txn", success=[call.put_op(key) for key in keys * 2])
        self.assertEqual([kv.version for kv in call("Range", key=b"limits/", range_end=b"limits0").kvs], [1, 1])


class SizesOfAPlainStore(Sizes):
    SPLIT_AT = None


class Removal(unittest.TestCase):
    def test_calls_end_with_the_store(self):
        with ShardedCluster(["m"], size=1) as cluster:
            call = Client(cluster.members[0], load_messages(cluster.folder))
            self.addCleanup(call.channel.close)
            _, responses, _ = call.watch(key=b"a", range_end=b"z")
            cluster.store("rm", STORE, "--yes")
            with self.assertRaises(grpc.RpcError) as raised:
                next(responses)
            self.assertEqual(raised.exception.code(), grpc.StatusCode.NOT_FOUND)
            self.assertEqual(cluster.members[0].terminate(), 0)


if __name__ == "__main__":
    unittest.main()
