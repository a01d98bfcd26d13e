#!/usr/bin/env python3
"""The requests that Patroni 3.0.2 (Debian 12) sends to etcd, one by one, through the JSON gateway.

Two Patroni members work for one cluster. The requests are those of Patroni's dcs/etcd3.py, with the same bodies,
headers and connections: a persistent connection for calls and a separate one for the watch. The test reads each answer
in the same way as Patroni. CAIRN_BINARY=/usr/bin/etcd runs the same test against etcd.

Everything runs a second time with a user and password over TLS, as in the configuration

    etcd3: {protocol: https, username: ..., password: ..., cacert: ..., cert: ..., key: ...}
"""

import base64
import http.client
import json
import queue
import socket
import threading
import time
import unittest

from cluster import PATIENCE_S, Cluster, wait_for
from secure import SecureCluster

HEADERS = {"Accept-Encoding": "identity", "User-Agent": "Patroni/3.0.2 Python/3.11.2 Linux"}
NAMESPACE = "/service/"
PREFIX = NAMESPACE + "batman/"
LEADER = PREFIX + "leader"
TTL = 30


def b64(text):
    return base64.b64encode(text.encode()).decode()


def plain(text):
    return base64.b64decode(text).decode()


def end_of(prefix):
    return prefix[:-1] + chr(ord(prefix[-1]) + 1)


def connect(member):
    if member.ssl_context is None:
        return http.client.HTTPConnection(member.client, timeout=60)
    return http.client.HTTPSConnection(member.client, timeout=60, context=member.ssl_context)


class Refused(Exception):
    """An answer with status 400 or higher and a JSON body. Patroni identifies errors by their text, otherwise by their
    code."""

    def __init__(self, status, answer):
        super().__init__(answer)
        self.status, self.error, self.code = status, answer.get("error"), answer.get("code")


class Patroni:
    """The etcd client of one Patroni member."""

    def __init__(self, member, login=None):
        self.member = member
        self.connection = connect(member)
        self.watcher = None
        self.headers = dict(HEADERS)
        if login is not None:
            token = self.call("/auth/authenticate", {"name": login.user, "password": login.password})["token"]
            self.headers["authorization"] = token

    def close(self):
        self.connection.close()
        if self.watcher is not None:
            self.watcher.close()

    def ask(self, method, path, body=None):
        headers = dict(self.headers)
        if body is not None:
            body = json.dumps(body)
            headers["Content-Type"] = "application/json"
        self.connection.request(method, path, body, headers)
        answer = self.connection.getresponse()
        data = json.loads(answer.read().decode("utf-8"))
        if answer.status >= 400:
            raise Refused(answer.status, data)
        return data

    def call(self, path, fields):
        return self.ask("POST", "/v3" + path, fields)

    # These methods have the same names as Patroni's.

    def versions(self):
        answer = self.ask("GET", "/version")
        return tuple(tuple(int(part) for part in answer[name].split(".")) for name in ("etcdserver", "etcdcluster"))

    def members(self):
        listed = self.ask("POST", "/v3/cluster/member/list", {})["members"]
        return {url for member in listed for url in member.get("clientURLs", [])}

    def prefix(self, key):
        return self.call("/kv/range", {"key": b64(key), "range_end": b64(end_of(key)), "serializable": True})

    def lease_grant(self, ttl):
        return self.call("/lease/grant", {"TTL": ttl})["ID"]

    def lease_keepalive(self, lease):
        return self.call("/lease/keepalive", {"ID": lease}).get("result", {}).get("TTL")

    def txn(self, compare, success):
        return self.call("/kv/txn", {"compare": [compare], "success": [success]}).get("succeeded")

    def put(self, key, value, lease=None, create_revision=None, mod_revision=None):
        fields = {"key": b64(key), "value": b64(value)}
        if lease:
            fields["lease"] = lease
        if create_revision is not None:
            compare = {"target": "CREATE", "create_revision": create_revision}
        elif mod_revision is not None:
            compare = {"target": "MOD", "mod_revision": mod_revision}
        else:
            return self.call("/kv/put", fields)
        compare["key"] = fields["key"]
        return self.txn(compare, {"request_put": fields})

    def deleterange(self, key, range_end=None, mod_revision=None):
        fields = {"key": b64(key)}
        if range_end:
            fields["range_end"] = b64(range_end)
        if mod_revision is None:
            return self.call("/kv/deleterange", fields)
        compare = {"target": "MOD", "mod_revision": mod_revision, "key": fields["key"]}
        return self.txn(compare, {"request_delete_range": fields})

    def nodes(self):
        return {plain(kv["key"]): {**kv, "value": plain(kv.get("value", ""))}
                for kv in self.prefix(PREFIX).get("kvs", [])}

    def build_cache(self):
        """KVCache: reads all keys and watches from that revision on. Patroni sends the revision as the string that it
        received."""
        revision = self.prefix(PREFIX)["header"]["revision"]
        self.watcher = Watcher(self.member, self.headers, {"create_request": {
            "key": b64(PREFIX), "range_end": b64(end_of(PREFIX)), "start_revision": revision, "filters": []}})


class Watcher:
    """Reads the messages of a watch. They are JSON objects in a chunked body, which may be split at any point."""

    def __init__(self, member, headers, body):
        self.connection = connect(member)
        self.connection.request("POST", "/v3/watch", json.dumps(body), {**headers, "Content-Type": "application/json"})
        self.answer = self.connection.getresponse()
        self.events = queue.Queue()
        self.thread = threading.Thread(target=self.run, daemon=True)
        self.thread.start()

    def run(self):
        decoder, text = json.JSONDecoder(), ""
        try:
            while piece := self.answer.read1(65536):
                text += piece.decode("utf-8")
                while text.strip():
                    try:
                        message, at = decoder.raw_decode(text.lstrip())
                    except ValueError:
                        break
                    text = text.lstrip()[at:]
                    for event in message.get("result", {}).get("events", []):
                        self.events.put(event)
        except (OSError, http.client.HTTPException, ValueError, AttributeError):
            pass

    def next(self):
        return self.events.get(timeout=PATIENCE_S)

    def close(self):
        # Like Patroni, shut down the socket while the other thread reads from it.
        self.connection.sock.shutdown(socket.SHUT_RDWR)
        self.thread.join()
        self.connection.close()


class PatroniTest(unittest.TestCase):
    CLUSTER = Cluster

    @classmethod
    def setUpClass(cls):
        # These tests repeat no call, so a stall of the machine must not cause an election.
        cls.cluster = cls.CLUSTER(election_ms=3000)
        cls.cluster.__enter__()

    @classmethod
    def tearDownClass(cls):
        cls.cluster.end()

    def setUp(self):
        self.one, self.two = self.patroni(0), self.patroni(1)
        self.one.deleterange(NAMESPACE, end_of(NAMESPACE))
        for patroni in (self.one, self.two):
            wait_for(lambda p=patroni: not p.nodes(), "nothing is left of the test before")

    def patroni(self, member):
        client = Patroni(self.cluster.members[member], self.cluster.login)
        self.addCleanup(client.close)
        return client

    def test_finds_the_members(self):
        server, cluster = self.one.versions()
        self.assertGreaterEqual(server, (3, 4, 0))
        self.assertGreaterEqual(cluster, (3, 4, 0))  # Patroni then uses /v3
        self.assertEqual(self.one.members(), {member.client_url() for member in self.cluster.members})

    def test_bootstraps_a_cluster(self):
        lease = self.one.lease_grant(TTL)
        self.assertIsInstance(lease, str)
        self.assertEqual(self.one.nodes(), {})
        self.assertTrue(self.one.put(PREFIX + "initialize", "", None, 0))
        self.assertFalse(self.two.put(PREFIX + "initialize", "", None, 0))  # the other member must wait
        self.assertIn("header", self.one.put(PREFIX + "members/one", '{"state":"running"}', lease))
        self.assertIn("header", self.one.put(PREFIX + "initialize", "7061", None, None))
        self.assertIn("header", self.one.put(PREFIX + "config", '{"ttl":30}'))
        self.assertTrue(self.one.put(LEADER, "one", lease, 0))
        wait_for(lambda: LEADER in self.two.nodes(), "a serializable read at another member shows it")
        node = self.two.nodes()[LEADER]
        self.assertEqual((node["value"], node["lease"]), ("one", lease))
        self.assertGreater(int(node["mod_revision"]), 0)

    def test_takes_keeps_and_loses_the_leader_key(self):
        mine, other = self.one.lease_grant(TTL), self.two.lease_grant(TTL)
        self.assertTrue(self.one.put(LEADER, "one", mine, 0))
        self.assertFalse(self.two.put(LEADER, "two", other, 0))
        for _ in range(3):
            self.assertEqual(self.one.lease_keepalive(mine), str(TTL))
        wait_for(lambda: LEADER in self.one.nodes(), "the leader is seen")
        index = self.one.nodes()[LEADER]["mod_revision"]
        self.assertFalse(self.one.deleterange(LEADER, mod_revision=str(int(index) + 1)))
        self.assertTrue(self.one.deleterange(LEADER, mod_revision=index))
        self.assertTrue(self.two.put(LEADER, "two", other, 0))

    def test_a_lease_that_is_gone(self):
        lease = self.one.lease_grant(TTL)
        self.cluster.etcdctl("lease", "revoke", f"{int(lease):x}")
        self.assertFalse(self.one.lease_keepalive(lease))  # Patroni then requests a new lease
        with self.assertRaises(Refused) as refused:
            self.one.put(LEADER, "one", lease, 0)
        # Patroni recognises LeaseNotFound by this text.
        self.assertEqual(refused.exception.error, "etcdserver: requested lease not found")
        self.assertEqual(refused.exception.code, 5)
        with self.assertRaises(Refused) as refused:
            self.one.put(PREFIX + "members/one", "{}", lease)
        self.assertEqual(refused.exception.error, "etcdserver: requested lease not found")

    def test_failover_when_a_leader_stops_its_keepalives(self):
        self.two.build_cache()
        began = time.monotonic()
        lease = self.one.lease_grant(5)
        self.assertTrue(self.one.put(LEADER, "one", lease, 0))
        event = self.two.watcher.next()
        while event.get("type") == "DELETE":  # by setUp: the watch starts at the revision that was read
            event = self.two.watcher.next()
        self.assertEqual(plain(event["kv"]["value"]), "one")
        event = self.two.watcher.next()
        self.assertGreaterEqual(time.monotonic() - began, 5, "never early")
        self.assertEqual((event["type"], plain(event["kv"]["key"])), ("DELETE", LEADER))
        self.assertTrue(self.two.put(LEADER, "two", self.two.lease_grant(TTL), 0))

    def test_the_watch_tells_each_change_once(self):
        self.one.put(PREFIX + "status", "before")
        wait_for(lambda: PREFIX + "status" in self.two.nodes(), "it is seen")
        self.two.build_cache()
        # The watch starts at the revision that was read, so it reports the last change again. Patroni ignores that.
        first = self.two.watcher.next()
        self.assertEqual(plain(first["kv"]["value"]), "before")
        self.assertEqual(self.two.watcher.answer.headers["Transfer-Encoding"], "chunked")
        revisions = [int(first["kv"]["mod_revision"])]
        for number in range(20):
            self.one.put(PREFIX + "status", json.dumps({"optime": number}))
        for number in range(20):
            event = self.two.watcher.next()
            self.assertNotEqual(event.get("type"), "DELETE")
            self.assertEqual(json.loads(plain(event["kv"]["value"])), {"optime": number})
            revisions.append(int(event["kv"]["mod_revision"]))
        self.assertEqual(revisions, sorted(set(revisions)))
        self.one.deleterange(PREFIX, end_of(PREFIX))  # patronictl remove
        self.assertEqual(self.two.watcher.next()["type"], "DELETE")

    def test_switchover_config_and_sync_keys(self):
        """Keys that may only change if no other client has changed them."""
        for key in ("failover", "config", "sync"):
            self.one.put(PREFIX + key, "{}")
            wait_for(lambda name=PREFIX + key: name in self.one.nodes(), "it is seen")
            index = self.one.nodes()[PREFIX + key]["mod_revision"]
            self.assertTrue(self.one.put(PREFIX + key, '{"a":1}', mod_revision=index))
            self.assertFalse(self.two.put(PREFIX + key, '{"a":2}', mod_revision=index))
        self.one.put(PREFIX + "history", "[]")
        self.one.deleterange(PREFIX + "sync")
        wait_for(lambda: PREFIX + "sync" not in self.one.nodes(), "it is gone")


class ClusterWithPatroni(SecureCluster):
    """Its user may only read and write the keys of Patroni's namespace."""

    def __init__(self, **options):
        super().__init__(user="patroni", prefix=NAMESPACE, **options)


class SecurePatroniTest(PatroniTest):
    CLUSTER = ClusterWithPatroni


if __name__ == "__main__":
    unittest.main(verbosity=2)
