#!/usr/bin/python3
"""All functions of Debian's python3-etcd3 for keys, transactions, watches, leases and maintenance, plain and as a user
over TLS."""

import queue
import sys
import threading
import time
import unittest

import needs
from cluster import PATIENCE_S, Cluster, wait_for
from secure import SecureCluster

needs.modules("python3-etcd3", "etcd3", "grpc")
import etcd3
import grpc


def end_of_thread(what):
    """A watch thread always ends with this exception when its client is closed."""
    if "Channel closed" not in str(what.exc_value):
        sys.__excepthook__(what.exc_type, what.exc_value, what.exc_traceback)


threading.excepthook = end_of_thread


def connect(member, login=None, timeout=60):
    host, port = member.client.split(":")
    secure = {"ca_cert": login.ca, "cert_cert": login.cert, "cert_key": login.key, "user": login.user,
              "password": login.password} if login else {}
    return etcd3.client(host=host, port=int(port), timeout=timeout, **secure)


class Client(unittest.TestCase):
    CLUSTER = Cluster

    @classmethod
    def setUpClass(cls):
        # These tests repeat no call, so a stall of the machine must not cause an election.
        cls.cluster = cls.CLUSTER(election_ms=3000)
        cls.cluster.__enter__()
        cls.clients = [connect(m, cls.cluster.login) for m in cls.cluster.members]
        cls.client = cls.clients[0]

    @classmethod
    def tearDownClass(cls):
        for client in cls.clients:
            client.close()
        cls.cluster.end()

    def values(self, prefix, **options):
        return [(meta.key.decode(), value.decode()) for value, meta in self.client.get_prefix(prefix, **options)]


class Keys(Client):
    def test_put_get_delete(self):
        response = self.client.put("/a", "1")
        self.assertIsNotNone(response.header)
        for client in self.clients:
            value, meta = client.get("/a")
            self.assertEqual((value, meta.key, meta.version, meta.create_revision), (b"1", b"/a", 1, meta.mod_revision))
            self.assertEqual(meta.response_header.revision, meta.mod_revision)
        previous = self.client.put("/a", b"\x00\xff", prev_kv=True)
        self.assertEqual(previous.prev_kv.value, b"1")
        self.assertEqual(self.client.get("/a", serializable=True)[0], b"\x00\xff")
        self.assertEqual(self.client.get("/none"), (None, None))
        self.assertTrue(self.client.delete("/a"))
        self.assertFalse(self.client.delete("/a"))
        deleted = self.client.delete("/a", return_response=True)
        self.assertEqual(deleted.deleted, 0)

    def test_prefixes_ranges_and_all(self):
        for number in range(5):
            self.client.put(f"/p/{number}", str(9 - number))
        self.client.put("/q", "x")
        self.assertEqual(self.values("/p/"), [(f"/p/{n}", str(9 - n)) for n in range(5)])
        self.assertEqual([v for _, v in self.values("/p/", sort_order="ascend", sort_target="value")], list("56789"))
        self.assertEqual([k for k, _ in self.values("/p/", sort_order="descend", sort_target="mod")],
                         [f"/p/{n}" for n in range(4, -1, -1)])
        self.assertEqual(self.values("/p/", keys_only=True)[0], ("/p/0", ""))
        self.assertEqual([v for v, _ in self.client.get_range("/p/1", "/p/3")], [b"8", b"7"])
        everything = {meta.key: value for value, meta in self.client.get_all()}
        self.assertEqual(everything[b"/q"], b"x")
        self.assertTrue({f"/p/{n}".encode() for n in range(5)} <= set(everything))
        self.assertEqual(self.client.get_prefix_response("/p/").count, 5)
        self.assertEqual(self.client.delete_prefix("/p/").deleted, 5)

    def test_replace_and_put_if_not_exists(self):
        self.client.put("/r", "old")
        self.assertTrue(self.clients[1].replace("/r", "old", "new"))
        self.assertFalse(self.clients[2].replace("/r", "old", "newer"))
        self.assertEqual(self.client.get("/r")[0], b"new")
        self.client.delete("/once")
        self.assertTrue(self.client.put_if_not_exists("/once", "1"))
        self.assertFalse(self.clients[1].put_if_not_exists("/once", "2"))
        self.assertEqual(self.clients[2].get("/once")[0], b"1")

    def test_transactions(self):
        t = self.client.transactions
        self.client.put("/t", "v")
        meta = self.client.get("/t")[1]
        compares = [t.value("/t") == "v", t.value("/t") > "a", t.value("/t") != "w", t.version("/t") == 1,
                    t.version("/t") < 2, t.create("/t") == meta.create_revision, t.mod("/t") == meta.mod_revision,
                    t.create("/none") == 0]
        done, answers = self.client.transaction(
            compares, success=[t.put("/t", "w"), t.get("/t"), t.put("/u", "u", prev_kv=True), t.delete("/none")],
            failure=[t.delete("/t")])
        self.assertTrue(done)
        self.assertEqual(answers[1][0][0], b"w")
        for compare in compares[:1] + compares[3:4] + compares[6:7]:
            done, answers = self.client.transaction([compare], success=[t.delete("/t")], failure=[t.get("/t")])
            self.assertFalse(done)
            self.assertEqual(answers[0][0][0], b"w")

    def test_nested_transactions_and_compares_of_ranges(self):
        t = self.client.transactions
        for number in range(3):
            self.client.put(f"/n/{number}", "1")
        same = etcd3.transactions.Value("/n/", range_end="/n0") == "1"
        inner = t.txn(compare=[t.value("/n/0") == "2"], success=[t.put("/n/inner", "yes")],
                      failure=[t.put("/n/inner", "no")])
        done, _ = self.client.transaction([same], success=[t.put("/n/0", "2"), inner], failure=[])
        self.assertTrue(done)
        self.assertEqual(self.client.get("/n/inner")[0], b"no", "all compares are of the state before the transaction")
        done, _ = self.client.transaction([same], success=[t.put("/n/bad", "x")], failure=[])
        self.assertFalse(done)
        revisions = {self.client.get(key)[1].mod_revision for key in ("/n/0", "/n/inner")}
        self.assertEqual(len(revisions), 1)

    def test_a_key_twice_in_a_transaction_is_refused(self):
        t = self.client.transactions
        with self.assertRaises(grpc.RpcError) as caught:
            self.client.transaction([], success=[t.put("/twice", "1"), t.put("/twice", "2")], failure=[])
        self.assertEqual(caught.exception.details(), "etcdserver: duplicate key given in txn request")
        self.assertEqual(caught.exception.code(), grpc.StatusCode.INVALID_ARGUMENT)

    def test_many_counters_at_once(self):
        """Many threads increment a counter on all members by compare-and-swap. No increment may be lost."""
        self.client.put("/counter", "0")

        def count(client):
            for _ in range(10):
                while True:
                    now = client.get("/counter")[0]
                    if client.replace("/counter", now, str(int(now) + 1)):
                        break
        threads = [threading.Thread(target=count, args=[c]) for c in self.clients for _ in range(2)]
        for thread in threads:
            thread.start()
        for thread in threads:
            thread.join()
        self.assertEqual(self.client.get("/counter")[0], b"60")


class Watches(Client):
    def collect(self, key, **options):
        """Returns a queue with the events of a watch, and the watch's id."""
        events = queue.Queue()

        def on_response(response):
            for event in [response] if isinstance(response, Exception) else response.events:
                events.put(event)
        return events, self.client.add_watch_callback(key, on_response, **options)

    def next(self, events):
        return events.get(timeout=PATIENCE_S)

    def test_callbacks(self):
        events, watch = self.collect("/w")
        self.clients[1].put("/w", "1")
        self.clients[2].delete("/w")
        put, delete = self.next(events), self.next(events)
        self.assertIsInstance(put, etcd3.events.PutEvent)
        self.assertEqual((put.key, put.value), (b"/w", b"1"))
        self.assertIsInstance(delete, etcd3.events.DeleteEvent)
        self.assertEqual(delete.mod_revision, put.mod_revision + 1)
        self.client.cancel_watch(watch)
        other, _ = self.collect("/w")
        self.client.put("/w", "2")
        self.assertEqual(self.next(other).value, b"2")
        self.assertTrue(events.empty(), "a cancelled watch hears nothing more")

    def test_many_watches_share_a_stream(self):
        watches = {f"/m/{n}": self.collect(f"/m/{n}")[0] for n in range(50)}
        for key in watches:
            self.clients[1].put(key, key)
        for key, events in watches.items():
            self.assertEqual(self.next(events).value.decode(), key)
            self.assertTrue(events.empty())

    def test_a_prefix_from_the_past_with_previous_values(self):
        start = self.client.put("/past/a", "1").header.revision
        self.client.put("/past/a", "2")
        self.client.delete("/past/a")
        iterator, cancel = self.client.watch_prefix("/past/", start_revision=start, prev_kv=True)
        seen = [next(iterator) for _ in range(3)]
        cancel()
        self.assertEqual([(type(e).__name__, e.value, e.prev_value) for e in seen],
                         [("PutEvent", b"1", b""), ("PutEvent", b"2", b"1"), ("DeleteEvent", b"", b"2")])

    def test_a_watch_of_the_future(self):
        now = self.client.put("/future", "0").header.revision
        events, _ = self.collect("/future", start_revision=now + 3)
        for number in range(1, 5):
            self.client.put("/future", str(number))
        self.assertEqual([self.next(events).value for _ in range(2)], [b"3", b"4"])

    def test_filters_and_once(self):
        revision = self.client.put("/o", "x").header.revision
        self.assertEqual(self.client.watch_once("/o", timeout=PATIENCE_S, start_revision=revision).value, b"x")
        with self.assertRaises(etcd3.exceptions.WatchTimedOut):
            self.client.watch_once("/o", timeout=0.2)

    def test_a_compacted_start(self):
        first = self.client.put("/c", "1").header.revision
        last = self.client.put("/c", "2").header.revision
        self.client.compact(last)
        events, _ = self.collect("/c", start_revision=first)
        error = self.next(events)
        self.assertIsInstance(error, etcd3.exceptions.RevisionCompactedError)
        self.assertGreaterEqual(error.compacted_revision, last)

    def test_one_transaction_is_one_response(self):
        responses = queue.Queue()
        self.client.add_watch_prefix_callback("/one/", responses.put)
        t = self.client.transactions
        self.client.transaction([], success=[t.put(f"/one/{n}", "x") for n in range(100)], failure=[])
        self.assertEqual([e.key.decode() for e in responses.get(timeout=PATIENCE_S).events],
                         [f"/one/{n}" for n in range(100)])


class Leases(Client):
    def test_from_grant_to_revoke(self):
        lease = self.client.lease(600)
        self.assertEqual((lease.ttl, lease.granted_ttl), (600, 600))
        self.clients[1].put("/l/1", "x", lease=lease)
        self.clients[2].put("/l/2", "x", lease=lease.id)
        self.assertEqual(sorted(lease.keys), [b"/l/1", b"/l/2"])
        self.assertEqual(self.client.get("/l/1")[1].lease_id, lease.id)
        self.assertGreater(lease.remaining_ttl, 500)
        self.assertEqual(lease.refresh()[0].TTL, 600)
        lease.revoke()
        self.assertEqual(self.values("/l/"), [])
        self.assertEqual(self.client.get_lease_info(lease.id).TTL, -1)
        self.assertEqual(list(self.client.refresh_lease(lease.id))[0].TTL, 0)

    def test_an_id_of_ones_own(self):
        lease = self.client.lease(600, lease_id=0x1234567)
        self.assertEqual(lease.id, 0x1234567)
        with self.assertRaises(etcd3.exceptions.PreconditionFailedError):
            self.clients[1].lease(600, lease_id=0x1234567)
        with self.assertRaises(grpc.RpcError) as caught:
            self.client.put("/l/none", "x", lease=0x7777777)
        self.assertEqual(caught.exception.details(), "etcdserver: requested lease not found")
        lease.revoke()

    def test_expiry_takes_the_keys_along_and_a_refresh_puts_it_off(self):
        # Without refreshes, the kept lease would end first. Less than its TTL passes between two refreshes, even on a
        # slow machine.
        kept, short = self.clients[1].lease(6), self.client.lease(8)
        self.client.put("/e/short", "x", lease=short)
        self.client.put("/e/kept", "x", lease=kept)
        while self.client.get("/e/short")[0] is not None:
            self.assertEqual(kept.refresh()[0].TTL, 6)
            time.sleep(0.1)  # the interval between a client's refreshes
        self.assertEqual(self.client.get("/e/kept")[0], b"x")
        wait_for(lambda: self.clients[2].get("/e/kept")[0] is None, "the other one expires too")

    def test_locks_exclude_each_other(self):
        """The client's lock: a transaction puts a key with a lease, and other clients wait with a watch."""
        inside, worst, done = [0], [0], []

        def work(client):
            for _ in range(5):
                lease = client.lease(60)
                while not client.put_if_not_exists("/lock", "held", lease=lease):
                    wait_for(lambda: client.get("/lock")[0] is None, "the lock is free")
                inside[0] += 1
                worst[0] = max(worst[0], inside[0])
                inside[0] -= 1
                lease.revoke()
                done.append(1)
        threads = [threading.Thread(target=work, args=[c]) for c in self.clients]
        for thread in threads:
            thread.start()
        for thread in threads:
            thread.join()
        self.assertEqual((worst[0], len(done)), (1, 15))

    def test_the_lock_object(self):
        lock = self.client.lock("mine", ttl=60)
        self.assertTrue(lock.acquire())
        self.assertTrue(lock.is_acquired())
        self.assertEqual(lock.refresh()[0].TTL, 60)
        self.assertFalse(self.clients[1].lock("mine", ttl=60).is_acquired())
        self.assertTrue(lock.release())
        with self.clients[2].lock("mine", ttl=60) as again:
            self.assertTrue(again.is_acquired())


class Maintenance(Client):
    def test_status_members_hash_defragment_alarms(self):
        status = self.client.status()
        self.assertIn(status.leader.name, {"m1", "m2", "m3"})
        self.assertGreater(status.db_size, 0)
        self.assertGreater(status.raft_term, 0)
        self.assertEqual(sorted(m.name for m in self.client.members), ["m1", "m2", "m3"])
        if self.cluster.login is None:  # the client sends no token with this request
            self.assertIsInstance(self.client.hash(), int)
        self.client.defragment()
        self.assertEqual(list(self.client.list_alarms()), [])

    def test_compact(self):
        first = self.client.put("/c", "1").header.revision
        second = self.client.put("/c", "2").header.revision
        self.client.compact(second, physical=True)
        self.assertEqual(self.client.get("/c")[0], b"2")
        with self.assertRaises(grpc.RpcError) as caught:
            self.client.compact(first)
        self.assertEqual(caught.exception.details(), "etcdserver: mvcc: required revision has been compacted")
        self.assertEqual(caught.exception.code(), grpc.StatusCode.OUT_OF_RANGE)


class Secure(Keys, Watches, Leases, Maintenance):
    """All of them in one cluster, over TLS and as root."""

    CLUSTER = SecureCluster
    test_expiry_takes_the_keys_along_and_a_refresh_puts_it_off = None  # it waits, which has nothing to do with users


class Surviving(unittest.TestCase):
    CLUSTER = Cluster

    def test_a_client_goes_on_when_its_cluster_has_a_new_leader(self):
        with self.CLUSTER() as cluster:
            leader = cluster.leader()
            follower = next(m for m in cluster.members if m is not leader)
            client = connect(follower, cluster.login)
            self.addCleanup(client.close)
            lease = client.lease(30)
            client.put("/k/leased", "x", lease=lease)
            events = queue.Queue()
            client.add_watch_prefix_callback("/k/", lambda r: [events.put(e) for e in getattr(r, "events", [r])])
            for number in range(5):
                client.put(f"/k/{number}", "x")
            leader.kill()

            def put(key):
                try:
                    client.put(key, "x")
                    return True
                except (etcd3.exceptions.Etcd3Exception, grpc.RpcError):
                    return False
            for number in range(5, 10):
                wait_for(lambda n=number: put(f"/k/{n}"), "a put at the new leader", explain=cluster.logs)
            seen = {}  # a put that was repeated may have two events
            while "/k/9" not in seen:
                seen[events.get(timeout=PATIENCE_S).key.decode()] = True
            self.assertEqual(list(seen), [f"/k/{n}" for n in range(10)])

            # The new leader knows the lease and gives it the whole TTL.
            def refreshed():
                try:
                    return list(client.refresh_lease(lease.id))[0].TTL
                except (etcd3.exceptions.Etcd3Exception, grpc.RpcError):
                    return None
            self.assertEqual(wait_for(refreshed, "the lease is refreshed"), 30)
            self.assertEqual(client.get("/k/leased")[0], b"x")


class SecureSurviving(Surviving):
    """The new leader accepts the token, and the watch goes on."""

    CLUSTER = SecureCluster


del Client  # not a test by itself

if __name__ == "__main__":
    unittest.main(verbosity=2)
