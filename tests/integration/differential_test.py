#!/usr/bin/env python3
"""Sends the same requests to Debian's etcd and to one of our members. The answers must be equal, field by field,
including error codes and messages. Values that may differ (ids of cluster and member, the term) are removed first.

Random requests come from a seed, so a difference can be reproduced with CAIRN_DIFFERENTIAL_SEED=n.
CAIRN_DIFFERENTIAL_REQUESTS=n changes their number.
"""

import json
import os
import pathlib
import queue
import random
import shutil
import subprocess
import sys
import tempfile
import unittest

import needs
from cluster import ELECTION_MS, PATIENCE_S, ROOT, Cluster, Member, free_ports, wait_for
from secure import SecureCluster, switch_users_on

needs.program("etcd-server", "etcd")
needs.modules("python3-grpcio python3-protobuf", "grpc", "google.protobuf")
import grpc
from google.protobuf import text_format

SEED = int(os.environ.get("CAIRN_DIFFERENTIAL_SEED", "1"))
REQUESTS = int(os.environ.get("CAIRN_DIFFERENTIAL_REQUESTS", "3000"))
MAX_REQUEST_BYTES = 1572864
MAX_TXN_OPS = 128


def load_messages(folder):
    """The generated classes for our own description of the API."""
    subprocess.run(["protoc", f"-I{ROOT}", f"--python_out={folder}", "proto/etcd/auth.proto", "proto/etcd/kv.proto",
                    "proto/etcd/lock.proto", "proto/etcd/rpc.proto"], cwd=ROOT, check=True)
    sys.path.insert(0, str(folder))
    from proto.etcd import rpc_pb2
    return rpc_pb2


def comparable(response):
    """A copy without values that may differ between two servers. It still shows whether an id or a term was present."""
    plain = type(response)()
    plain.CopyFrom(response)
    fields = {field.name for field in plain.DESCRIPTOR.fields}
    if "header" in fields and plain.HasField("header"):
        for field in ("cluster_id", "member_id", "raft_term"):
            if getattr(plain.header, field):
                setattr(plain.header, field, 1)
    if "grantedTTL" in fields:  # for LeaseTimeToLive: a new second may start between the two answers
        plain.TTL = min(plain.TTL, 1)
        plain.keys.sort()
    if "leases" in fields:
        plain.leases.sort(key=lambda lease: lease.ID)
    return plain


class Server:
    """A client of one server. call() returns ("ok", text of the answer) or (code, message). `credentials`: for TLS."""

    def __init__(self, address, messages, credentials=None):
        self.address = address
        self.messages = messages
        options = [("grpc.max_receive_message_length", -1), ("grpc.max_send_message_length", -1)]
        self.channel = (grpc.secure_channel(address, credentials, options) if credentials else
                        grpc.insecure_channel(address, options))
        self.methods = {}
        self.metadata = []

    def raw(self, path, request_bytes):
        """(answer's bytes, None) or (None, the error)."""
        method = self.methods.get(path)
        if method is None:
            method = self.methods[path] = self.channel.unary_unary(path)
        try:
            return method(request_bytes, timeout=30, metadata=self.metadata), None
        except grpc.RpcError as error:
            return None, error

    def call(self, path, request, response_type):
        answer, error = self.raw(path, request.SerializeToString())
        if error is not None:
            return error.code().name, error.details(), None
        response = response_type.FromString(answer)
        return "ok", text_format.MessageToString(comparable(response)), response


class Requests:
    """Random requests with few keys, values, leases and revisions, so that they affect each other. Each run chooses how
    often they contain something wrong or rare."""

    TARGETS = range(5)
    # At most 12 keys: only then does Go's sort keep the order of equal elements.
    KEYS = [b"a", b"a\x00", b"a/1", b"a/2", b"b", b"b/", b"b/1", b"c", b"\x00", b"\xff", b"\xff\xff", b"z"]
    ENDS = [b"\x00", b"a0", b"b", b"b0", b"c", b"a", b"\xff", b"\xff\xff\xff", b"a\x00\x00"]
    VALUES = [b"", b"1", b"2", b"\x00\xff", b"much longer than the others " * 3]
    LEASES = [1, 2, 3, 4, 99]  # the last one is never granted

    def __init__(self, rng, messages):
        self.rng = rng
        self.m = messages
        self.revision = 1
        self.compacted = 0
        self.wrong = rng.choice([0.005, 0.01, 0.1])
        self.bounds = rng.choice([0.02, 0.1, 0.4])
        self.leases = rng.choice([0.02, 0.15, 0.4])

    def key(self):
        return b"" if self.rng.random() < self.wrong else self.rng.choice(self.KEYS)

    def span(self, request):
        request.key = self.key()
        if self.rng.random() < 0.5:
            request.range_end = self.rng.choice(self.ENDS)

    def old_revision(self):
        """Usually a revision that exists."""
        return self.rng.randint(max(self.compacted - 2, -1), self.revision + 1)

    def maybe(self, chance, value):
        return value() if self.rng.random() < chance else 0

    def lease(self):
        return self.rng.choice(self.LEASES)

    def range(self):
        r = self.m.RangeRequest()
        self.span(r)
        r.limit = self.maybe(0.4, lambda: self.rng.randint(-1, len(self.KEYS) // 2))
        r.revision = self.maybe(0.3, self.old_revision)
        r.sort_order = self.maybe(0.4, lambda: self.rng.randint(0, 2))
        r.sort_target = self.maybe(0.5, lambda: self.rng.choice(self.TARGETS))
        r.serializable = self.rng.random() < 0.3
        r.keys_only = self.rng.random() < 0.2
        r.count_only = self.rng.random() < 0.1
        for field in ("min_mod_revision", "max_mod_revision", "min_create_revision", "max_create_revision"):
            setattr(r, field, self.maybe(self.bounds, lambda: self.rng.randint(-1, self.revision + 1)))
        return r

    def put(self):
        r = self.m.PutRequest(key=self.key(), value=self.rng.choice(self.VALUES))
        r.prev_kv = self.rng.random() < 0.3
        r.ignore_value = self.rng.random() < 0.15
        r.ignore_lease = self.rng.random() < 0.15
        r.lease = self.maybe(self.leases, self.lease)
        if r.ignore_value and self.rng.random() < 0.8:
            r.value = b""
        if r.ignore_lease and self.rng.random() < 0.8:
            r.lease = 0
        return r

    def delete_range(self):
        r = self.m.DeleteRangeRequest()
        self.span(r)
        r.prev_kv = self.rng.random() < 0.5
        return r

    def compare(self):
        c = self.m.Compare(result=self.rng.randint(0, 3), target=self.rng.randint(0, 4))
        c.key = self.key()
        if self.rng.random() < 0.3:
            c.range_end = self.rng.choice(self.ENDS)
        # Usually the field that fits the target.
        field = ("version", "create_revision", "mod_revision", "value", "lease")[
            c.target if self.rng.random() < 0.9 else self.rng.randint(0, 4)]
        if field == "value":
            c.value = self.rng.choice(self.VALUES)
        elif field == "version":
            c.version = self.rng.randint(-1, 4)
        elif field == "lease":
            c.lease = self.rng.choice([0, *self.LEASES])
        else:
            setattr(c, field, self.rng.choice([0, self.rng.randint(0, self.revision + 1)]))
        if self.rng.random() < 0.05:
            c.ClearField(field)
        return c

    def op(self, depth):
        o = self.m.RequestOp()
        kind = self.rng.random()
        if kind < 0.35:
            o.request_range.CopyFrom(self.range())
            # Most revisions and most leases would make the whole transaction fail.
            if self.rng.random() < 0.7:
                o.request_range.revision = 0
        elif kind < 0.7:
            o.request_put.CopyFrom(self.put())
            if self.rng.random() < 0.8:
                o.request_put.lease = 0
        elif kind < 0.85:
            o.request_delete_range.CopyFrom(self.delete_range())
        elif kind < 0.995 and depth > 0:
            o.request_txn.CopyFrom(self.txn(depth - 1))
        return o

    def whole_txn(self):
        """A transaction that does not crash etcd. A put that keeps the value of a key which the same transaction has
        just deleted would do that. etcd usually refuses this as an overlap, but not if the deleted range has no end."""
        t = self.txn()
        if self.deletes_endlessly(t):
            self.keep_nothing(t)
        return t

    def deletes_endlessly(self, t):
        return any(o.request_delete_range.range_end == b"\x00" or self.deletes_endlessly(o.request_txn)
                   for o in [*t.success, *t.failure]
                   if o.HasField("request_delete_range") or o.HasField("request_txn"))

    def keep_nothing(self, t):
        for o in [*t.success, *t.failure]:
            if o.HasField("request_put"):
                o.request_put.ignore_value = o.request_put.ignore_lease = False
            elif o.HasField("request_txn"):
                self.keep_nothing(o.request_txn)

    def txn(self, depth=2):
        t = self.m.TxnRequest()
        t.compare.extend(self.compare() for _ in range(self.rng.choice([0, 0, 1, 1, 2])))
        t.success.extend(self.op(depth) for _ in range(self.rng.randint(0, 3)))
        t.failure.extend(self.op(depth) for _ in range(self.rng.randint(0, 3)))
        return t

    def compact(self):
        # If nothing was ever compacted, etcd accepts revision 0 once, which shows nothing useful. Revision 1 always
        # counts as compacted, but in transactions etcd treats it differently from revision -1.
        return self.m.CompactionRequest(revision=max(2, self.old_revision()), physical=self.rng.random() < 0.5)

    def any(self):
        """(path, request, type of the response)."""
        m = self.m
        kind = self.rng.random()
        if kind < 0.30:
            return "/etcdserverpb.KV/Put", self.put(), m.PutResponse
        if kind < 0.55:
            return "/etcdserverpb.KV/Range", self.range(), m.RangeResponse
        if kind < 0.62:
            return "/etcdserverpb.KV/DeleteRange", self.delete_range(), m.DeleteRangeResponse
        if kind < 0.92:
            return "/etcdserverpb.KV/Txn", self.whole_txn(), m.TxnResponse
        if kind < 0.94:
            return "/etcdserverpb.KV/Compact", self.compact(), m.CompactionResponse
        if kind < 0.96:
            # Grant more often than revoke, so that most leases exist.
            return "/etcdserverpb.Lease/LeaseGrant", m.LeaseGrantRequest(
                ID=self.rng.choice(self.LEASES[:-1]),
                TTL=self.rng.choice([36000, 72000, 9_000_000_001])), m.LeaseGrantResponse
        if kind < 0.97:
            return "/etcdserverpb.Lease/LeaseRevoke", m.LeaseRevokeRequest(ID=self.lease()), m.LeaseRevokeResponse
        if kind < 0.99:
            return "/etcdserverpb.Lease/LeaseTimeToLive", m.LeaseTimeToLiveRequest(
                ID=self.lease(), keys=self.rng.random() < 0.8), m.LeaseTimeToLiveResponse
        if kind < 0.995:
            return "/etcdserverpb.Lease/LeaseLeases", m.LeaseLeasesRequest(), m.LeaseLeasesResponse
        # Our member writes its memory to files, so the following reads use both.
        return "/etcdserverpb.Maintenance/Defragment", m.DefragmentRequest(), m.DefragmentResponse


class JudgedRequests(Requests):
    """Without those of which etcd 3.4 judges differently who may make them: every user may do what transactions in
    transactions contain, and a range that ends before it begins needs a permission."""

    def txn(self, depth=0):
        return super().txn(0)

    def span(self, request):
        super().span(request)
        self.end_after_begin(request)

    def compare(self):
        compare = super().compare()
        self.end_after_begin(compare)
        return compare

    @staticmethod
    def end_after_begin(request):
        if b"\x00" != request.range_end <= request.key:
            request.range_end = b""


class ManyKeys(Requests):
    """The same with thousands of keys, sorted only by key."""

    TARGETS = [0]
    KEYS = [b"many/%04d" % number for number in range(0, 4000, 2)]
    ENDS = [*Requests.ENDS, b"many0", *(b"many/%d" % number for number in range(10)), *KEYS[::100]]


class Beside:
    """etcd and our members, and the requests to both. With TLS and users, the client's certificate says that it is
    root."""

    SIZE = 1
    ELECTION_MS = ELECTION_MS
    SECURE = False  # whether both have TLS and users
    HASHES = True  # whether our store has them

    @classmethod
    def make_cluster(cls):
        return (SecureCluster if cls.SECURE else Cluster)(size=cls.SIZE, election_ms=cls.ELECTION_MS)

    @classmethod
    def connect(cls, member, credentials=None):
        return Server(member.client, cls.m, credentials)

    @classmethod
    def setUpClass(cls):
        cls.folder = pathlib.Path(tempfile.mkdtemp(prefix="cairn-differential-"))
        cls.etcd_member = None
        cls.cluster = None
        try:
            cls.m = load_messages(cls.folder)
            cls.cluster = cls.make_cluster()
            etcd = cls.etcd_member = Member("e", *free_ports(2), cls.folder)
            etcd.initial_cluster = f"e={etcd.peer_url()}"
            # The same times as our member's, because the minimum TTL of a lease depends on them.
            etcd.election_ms = cls.ELECTION_MS
            credentials = None
            if cls.SECURE:
                authority = cls.cluster.authority
                etcd.client_scheme, etcd.extra = "https", authority.server_flags("member")
                credentials = grpc.ssl_channel_credentials(*(pathlib.Path(authority.path(name)).read_bytes()
                                                             for name in ("ca.pem", "root.key", "root.pem")))
            etcd.spawn(["etcd", *etcd.flags()], env={"PATH": os.environ["PATH"]})
            cls.cluster.__enter__()
            cls.theirs = Server(etcd.client, cls.m, credentials)
            cls.ours = cls.connect(cls.cluster.members[0], credentials)
            wait_for(lambda: cls.theirs.call("/etcdserverpb.KV/Range", cls.m.RangeRequest(key=b"k"),
                                             cls.m.RangeResponse)[0] == "ok", "etcd serves")
            if cls.SECURE:
                switch_users_on(lambda *command: cls.cluster.etcdctl(*command, on=etcd))
        except BaseException:
            cls.tearDownClass()
            raise

    @classmethod
    def tearDownClass(cls):
        if cls.cluster is not None:
            cls.cluster.end()
        if cls.etcd_member is not None:
            cls.etcd_member.kill()
        shutil.rmtree(cls.folder, ignore_errors=True)

    def same(self, path, request, response_type, note=""):
        """Sends the request to both and fails if the answers differ. Returns (code, text, our response)."""
        theirs = self.theirs.call(path, request, response_type)
        ours = self.ours.call(path, request, response_type)
        self.assertEqual(theirs[:2], ours[:2],
                         f"{note}{path}\n{text_format.MessageToString(request)}\n"
                         f"etcd:\n{theirs[0]} {theirs[1]}\nours:\n{ours[0]} {ours[1]}")
        return ours

    def put(self, key, value=b"v", **fields):
        return self.same("/etcdserverpb.KV/Put", self.m.PutRequest(key=key, value=value, **fields),
                         self.m.PutResponse)

    def everything(self):
        return self.same("/etcdserverpb.KV/Range", self.m.RangeRequest(key=b"\x00", range_end=b"\x00"),
                         self.m.RangeResponse)

    def revision(self):
        return self.everything()[2].header.revision

    def choose_member(self, request):
        """Called before each random request."""

    def ask_randomly(self, requests, count):
        """Returns how often each method ended with each result."""
        outcomes = {}
        for number in range(count):
            path, request, response_type = requests.any()
            self.choose_member(request)
            code, _, response = self.same(path, request, response_type, f"seed {SEED}, request {number}: ")
            outcomes[path, code] = outcomes.get((path, code), 0) + 1
            if response is not None:
                requests.revision = max(requests.revision, response.header.revision)
                if path.endswith("Compact"):
                    requests.compacted = request.revision
            if number % 100 == 99:
                self.everything()
        return outcomes


class Differential(Beside, unittest.TestCase):
    def test_random_requests(self):
        outcomes = self.ask_randomly(Requests(random.Random(SEED), self.m), REQUESTS)
        # Some requests must have succeeded.
        for method in ("Put", "Range", "DeleteRange", "Txn"):
            done = outcomes.get((f"/etcdserverpb.KV/{method}", "ok"), 0)
            refused = sum(n for (path, code), n in outcomes.items() if path.endswith("/" + method) and code != "ok")
            self.assertGreater(done, refused / 4, outcomes)
            if method != "DeleteRange":  # a DeleteRange is hardly ever wrong
                self.assertGreater(refused, 0, outcomes)
        self.assertIn(("/etcdserverpb.KV/Compact", "ok"), outcomes)

    def test_many_keys(self):
        requests = ManyKeys(random.Random(SEED), self.m)
        for begin in range(0, len(requests.KEYS), 100):
            puts = [self.m.RequestOp(request_put=self.m.PutRequest(key=key, value=key * 10))
                    for key in requests.KEYS[begin:begin + 100]]
            requests.revision = self.same("/etcdserverpb.KV/Txn", self.m.TxnRequest(success=puts),
                                          self.m.TxnResponse)[2].header.revision
        self.ask_randomly(requests, REQUESTS // 5)

    def test_hashes(self):
        m = self.m
        path = "/etcdserverpb.Maintenance/HashKV"
        for number in range(10):
            self.put(b"h", str(number).encode())
        revision = self.revision()
        for compact in (None, revision - 5):
            if compact is not None:
                self.same("/etcdserverpb.KV/Compact", m.CompactionRequest(revision=compact), m.CompactionResponse)
            for at in range(revision - 8, revision + 3):
                theirs, ours = (server.call(path, m.HashKVRequest(revision=at), m.HashKVResponse)
                                for server in (self.theirs, self.ours))
                if at == compact:  # only etcd 3.4 refuses this revision
                    continue
                if theirs[0] != "ok":
                    self.assertEqual(theirs[:2], ours[:2], at)
                    continue
                # The hashes cover different storage formats, so they are not compared. etcd 3.4 does not return the
                # revision.
                self.assertEqual(ours[0], "ok", at)
                self.assertEqual(theirs[2].compact_revision, ours[2].compact_revision, at)
                self.assertEqual(theirs[2].header.revision, ours[2].header.revision, at)

    def test_bad_requests(self):
        m = self.m
        put = "/etcdserverpb.KV/Put"
        txn = "/etcdserverpb.KV/Txn"
        revision = self.revision()
        cases = [
            (put, m.PutRequest(), m.PutResponse),
            (put, m.PutRequest(key=b"none", ignore_value=True), m.PutResponse),
            (put, m.PutRequest(key=b"none", ignore_lease=True), m.PutResponse),
            (put, m.PutRequest(key=b"k", value=b"v", ignore_value=True), m.PutResponse),
            (put, m.PutRequest(key=b"k", lease=5, ignore_lease=True), m.PutResponse),
            (put, m.PutRequest(key=b"k", lease=-5), m.PutResponse),
            (put, m.PutRequest(key=b"k", value=b"x" * (MAX_REQUEST_BYTES + 1000)), m.PutResponse),
            ("/etcdserverpb.KV/Range", m.RangeRequest(), m.RangeResponse),
            ("/etcdserverpb.KV/Range", m.RangeRequest(key=b"k", revision=revision + 1), m.RangeResponse),
            ("/etcdserverpb.KV/Range", m.RangeRequest(key=b"k", revision=1 << 62, serializable=True), m.RangeResponse),
            ("/etcdserverpb.KV/DeleteRange", m.DeleteRangeRequest(range_end=b"x"), m.DeleteRangeResponse),
            ("/etcdserverpb.KV/Compact", m.CompactionRequest(revision=revision + 1), m.CompactionResponse),
            ("/etcdserverpb.KV/Compact", m.CompactionRequest(revision=-1), m.CompactionResponse),
        ]
        if self.HASHES:
            cases.append(("/etcdserverpb.Maintenance/HashKV", m.HashKVRequest(revision=revision + 1), m.HashKVResponse))
        too_many = m.TxnRequest()
        too_many.compare.extend(m.Compare(key=b"k") for _ in range(MAX_TXN_OPS + 1))
        nested = m.TxnRequest()
        nested.success.extend(m.RequestOp(request_range=m.RangeRequest(key=b"k")) for _ in range(MAX_TXN_OPS - 1))
        nested.success.add().request_txn.success.extend(
            m.RequestOp(request_range=m.RangeRequest(key=b"k")) for _ in range(2))
        for request in (too_many, nested, m.TxnRequest(compare=[m.Compare()]), m.TxnRequest(success=[m.RequestOp()])):
            cases.append((txn, request, m.TxnResponse))
        for case in cases:
            code, _, _ = self.same(*case)
            self.assertNotEqual(code, "ok", case)
        self.assertEqual(self.revision(), revision, "none has changed anything")

    def test_overlaps_in_transactions(self):
        m = self.m

        def put(key):
            return m.RequestOp(request_put=m.PutRequest(key=key))

        def erase(key, end=b""):
            return m.RequestOp(request_delete_range=m.DeleteRangeRequest(key=key, range_end=end))

        def inner(success, failure=()):
            return m.RequestOp(request_txn=m.TxnRequest(success=success, failure=failure))

        cases = [
            [put(b"a"), put(b"a")],
            [put(b"a"), erase(b"a")],
            [erase(b"a"), put(b"a")],
            [erase(b"a", b"c"), put(b"b")],
            [erase(b"a", b"c"), put(b"c")],
            [erase(b"a", b"\x00"), put(b"b")],
            [erase(b"c", b"a"), put(b"b")],
            [erase(b"a", b"c"), erase(b"b", b"d"), put(b"e")],
            [inner([put(b"a")]), put(b"a")],
            [inner([put(b"a")], [put(b"a")])],
            [inner([put(b"a")], [put(b"a")]), put(b"a")],
            [inner([put(b"a")]), inner([put(b"a")])],
            [inner([put(b"a")]), inner([], [put(b"a")])],
            [inner([erase(b"a")]), put(b"a")],
            [inner([], [erase(b"a", b"c")]), put(b"b")],
            [erase(b"a", b"c"), inner([put(b"b")])],
            [inner([erase(b"a")]), inner([put(b"a")])],
            [inner([put(b"a")]), inner([erase(b"a")])],
            [inner([inner([put(b"a")])]), inner([inner([put(b"a")])])],
        ]
        outcomes = set()
        for operations in cases:
            for request in (m.TxnRequest(success=operations), m.TxnRequest(failure=operations)):
                outcomes.add(self.same("/etcdserverpb.KV/Txn", request, m.TxnResponse)[0])
        self.assertEqual(outcomes, {"ok", "INVALID_ARGUMENT"})
        self.everything()

    def test_messages_that_are_none(self):
        for method in ("KV/Range", "KV/Put", "KV/DeleteRange", "KV/Txn", "KV/Compact", "Maintenance/Alarm",
                       *["Maintenance/HashKV"] * self.HASHES):
            # A truncated message, a tag without a type, a length beyond the end, and the same inside an operation.
            for broken in (b"\x0a", b"\x0f", b"\x0a\x05ab", b"\x12\x02\x0a\x09"):
                # etcd's Go code rejects a field with the wrong type. Other implementations, including ours, skip it.
                if broken[0] == 0x12 and method != "KV/Txn":
                    continue
                path = f"/etcdserverpb.{method}"
                answers = [server.raw(path, broken)[1] for server in (self.theirs, self.ours)]
                codes = [None if error is None else error.code() for error in answers]
                self.assertEqual(codes[0], codes[1], f"{path} {broken}")

    def test_text_that_is_none(self):
        """The client gets an error. Nothing else may be written to the log, whose lines are JSON."""
        self.assertIsNotNone(self.ours.raw("/etcdserverpb.Cluster/MemberAdd", b"\x0a\x02\xff\xfe")[1])
        for line in self.cluster.members[0].log_text().splitlines():
            json.loads(line)

    def test_alarms(self):
        m = self.m
        path = "/etcdserverpb.Maintenance/Alarm"

        def alarm(action, kind, member=0):
            request = m.AlarmRequest(action=action, alarm=kind, memberID=member)
            # etcd 3.4 leaves out the header.
            answers = [server.call(path, request, m.AlarmResponse) for server in (self.theirs, self.ours)]
            self.assertEqual([code for code, _, _ in answers], ["ok", "ok"])
            self.assertEqual(answers[0][2].alarms, answers[1][2].alarms)
            return answers[1]

        txns = [m.TxnRequest(success=[m.RequestOp(request_put=m.PutRequest(key=b"t"))]),
                m.TxnRequest(failure=[m.RequestOp(request_put=m.PutRequest(key=b"t"))]),
                m.TxnRequest(success=[m.RequestOp(request_delete_range=m.DeleteRangeRequest(key=b"t"))]),
                m.TxnRequest(success=[m.RequestOp(request_range=m.RangeRequest(key=b"t"))])]
        self.put(b"t")
        revision = self.revision()
        for kind in (m.NOSPACE, m.CORRUPT):
            alarm(m.AlarmRequest.GET, m.NONE)
            alarm(m.AlarmRequest.ACTIVATE, kind, 77)
            alarm(m.AlarmRequest.ACTIVATE, kind, 77)
            self.assertEqual(len(alarm(m.AlarmRequest.GET, m.NONE)[2].alarms), 1)
            alarm(m.AlarmRequest.GET, m.NOSPACE)
            alarm(m.AlarmRequest.GET, m.CORRUPT)
            self.assertNotEqual(self.put(b"u")[0], "ok")
            for txn in txns:
                self.same("/etcdserverpb.KV/Txn", txn, m.TxnResponse)
            self.same("/etcdserverpb.KV/DeleteRange", m.DeleteRangeRequest(key=b"t"), m.DeleteRangeResponse)
            self.same("/etcdserverpb.KV/Compact", m.CompactionRequest(revision=revision), m.CompactionResponse)
            self.everything()
            alarm(m.AlarmRequest.DEACTIVATE, kind, 78)
            alarm(m.AlarmRequest.DEACTIVATE, m.NONE, 77)
            alarm(m.AlarmRequest.DEACTIVATE, kind, 77)
            alarm(m.AlarmRequest.DEACTIVATE, kind, 77)
            self.assertEqual(self.put(b"u")[0], "ok")

    def test_defragment(self):
        self.same("/etcdserverpb.Maintenance/Defragment", self.m.DefragmentRequest(), self.m.DefragmentResponse)


class AnyMember(Beside, unittest.TestCase):
    """Sends each request to a random one of three members. It must see everything that was answered before."""

    SIZE = 3
    ELECTION_MS = 3000  # long enough to avoid further elections, even on a busy machine

    def choose_member(self, request):
        self.ours = self.rng.choice(self.servers)
        if "serializable: true" in text_format.MessageToString(request):
            self.everything()  # afterwards its own answers are up to date

    def test_random_requests(self):
        self.rng = random.Random(SEED)
        self.servers = [self.connect(member) for member in self.cluster.members]
        self.ask_randomly(Requests(self.rng, self.m), REQUESTS // 3)


class Secure(Beside, unittest.TestCase):
    """With TLS and users."""

    SECURE = True
    PODS, END = b"/registry/pods/", b"/registry/pods0"

    def write(self, key, revision, operation):
        """Does it if the key is still of that revision, otherwise reads the key. 0: there must be none."""
        m = self.m
        request = m.TxnRequest(
            compare=[m.Compare(key=key, target=m.Compare.MOD, result=m.Compare.EQUAL, mod_revision=revision)],
            success=[operation], failure=[m.RequestOp(request_range=m.RangeRequest(key=key))])
        response = self.same("/etcdserverpb.KV/Txn", request, m.TxnResponse)[2]
        return response.succeeded, response.header.revision

    def put_if(self, key, revision, value, lease=0):
        return self.write(key, revision, self.m.RequestOp(
            request_put=self.m.PutRequest(key=key, value=value, lease=lease)))

    def list(self, **fields):
        return self.same("/etcdserverpb.KV/Range", self.m.RangeRequest(**fields), self.m.RangeResponse)[2]

    def watch(self, server, request):
        """The responses to a watch."""
        requests = queue.Queue()
        requests.put(self.m.WatchRequest(create_request=request))
        self.addCleanup(requests.put, None)
        method = server.channel.stream_stream("/etcdserverpb.Watch/Watch",
                                              request_serializer=self.m.WatchRequest.SerializeToString,
                                              response_deserializer=self.m.WatchResponse.FromString)
        return method(iter(requests.get, None), timeout=PATIENCE_S, metadata=[("hasleader", "true")])

    def test_requests_of_kubernetes(self):
        """All that its API server sends. The server's certificate names its user."""
        m = self.m
        key = self.PODS + b"default/a"
        created, first = self.put_if(key, 0, b"one")
        self.assertEqual((created, self.put_if(key, 0, b"two")[0]), (True, False))
        watches = [self.watch(server, m.WatchCreateRequest(
            key=self.PODS, range_end=self.END, start_revision=first + 1, prev_kv=True, progress_notify=True))
            for server in (self.theirs, self.ours)]

        def see():
            theirs, ours = (comparable(next(watch)) for watch in watches)
            self.assertEqual(theirs, ours)
            return ours
        self.assertTrue(see().created)

        updated, second = self.put_if(key, first, b"two")
        self.assertTrue(updated)
        self.assertEqual(see().events[0].prev_kv.value, b"one")
        self.assertFalse(self.put_if(key, first, b"three")[0])
        delete = m.RequestOp(request_delete_range=m.DeleteRangeRequest(key=key))
        self.assertFalse(self.write(key, first, delete)[0])
        self.assertTrue(self.write(key, second, delete)[0])
        self.assertEqual(see().events[0].type, 1)

        lease = self.same("/etcdserverpb.Lease/LeaseGrant", m.LeaseGrantRequest(ID=7, TTL=3600),
                          m.LeaseGrantResponse)[2].ID
        self.assertTrue(self.put_if(b"/registry/events/e", 0, b"event", lease)[0])
        for number in range(25):
            self.assertTrue(self.put_if(self.PODS + b"default/%02d" % number, 0, b"pod")[0])
        # Pages of one revision.
        page = self.list(key=self.PODS, range_end=self.END, limit=10)
        self.assertTrue(self.put_if(self.PODS + b"default/late", 0, b"pod")[0])
        found, revision = list(page.kvs), page.header.revision
        while page.more:
            page = self.list(key=found[-1].key + b"\0", range_end=self.END, limit=10, revision=revision)
            found += page.kvs
        self.assertEqual(len(found), 25)
        self.assertEqual(self.list(key=self.PODS, range_end=self.END, count_only=True).count, 26)
        self.list(key=self.PODS, range_end=self.END, keys_only=True)
        self.list(key=b"/registry/health")

        # One of the servers is chosen to compact: the one that writes this key.
        self.assertTrue(self.put_if(b"compact_rev_key", 0, b"%d" % revision)[0])
        self.same("/etcdserverpb.KV/Compact", m.CompactionRequest(revision=revision), m.CompactionResponse)
        refused = self.same("/etcdserverpb.KV/Range",
                            m.RangeRequest(key=self.PODS, range_end=self.END, revision=first), m.RangeResponse)
        self.assertEqual(refused[0], "OUT_OF_RANGE")
        for server in (self.theirs, self.ours):
            code, _, status = server.call("/etcdserverpb.Maintenance/Status", m.StatusRequest(), m.StatusResponse)
            self.assertEqual(code, "ok")
            self.assertGreater(status.dbSize, 0)

    def log_in(self, server, name):
        request = self.m.AuthenticateRequest(name=name, password=name)
        token = server.call("/etcdserverpb.Auth/Authenticate", request, self.m.AuthenticateResponse)[2].token
        server.metadata.append(("token", token))
        self.addCleanup(server.metadata.clear)

    def test_random_requests_of_a_user(self):
        """The user may read and write the keys that begin with "a", and read "b"."""
        for change in (["role", "revoke-permission", "--prefix=true", "ann", ""],
                       ["role", "grant-permission", "--prefix=true", "ann", "readwrite", "a"],
                       ["role", "grant-permission", "ann", "read", "b"]):
            for server in (self.etcd_member, self.cluster.members[0]):
                self.cluster.etcdctl(*change, on=server)
        for server in (self.theirs, self.ours):
            self.log_in(server, "ann")
        requests = JudgedRequests(random.Random(SEED), self.m)
        outcomes = {}
        for number in range(REQUESTS // 6):
            path, request, response_type = requests.any()
            # etcd 3.4 lets everybody do some of the others.
            if not path.startswith("/etcdserverpb.KV/") or path.endswith("Compact"):
                continue
            self.choose_member(request)
            code, _, response = self.same(path, request, response_type, f"seed {SEED}, request {number}: ")
            outcomes[code] = outcomes.get(code, 0) + 1
            if response is not None:
                requests.revision = max(requests.revision, response.header.revision)
        self.assertGreater(outcomes["ok"], REQUESTS // 60, outcomes)
        self.assertGreater(outcomes["PERMISSION_DENIED"], REQUESTS // 60, outcomes)


if __name__ == "__main__":
    unittest.main()
