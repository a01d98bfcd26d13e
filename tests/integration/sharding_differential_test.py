#!/usr/bin/env python3
"""Runs the comparisons with Debian's etcd on a sharded store, while its shards are split and merged. Revisions have
gaps there, so the client renumbers them. CAIRN_DIFFERENTIAL_SEED and CAIRN_DIFFERENTIAL_REQUESTS work as in
differential_test.py."""

import bisect
import contextlib
import json
import os
import re
import threading
import unittest

import differential_test as base
import gateway_differential_test as gateway
import needs
import watch_differential_test as watches
from sharded import ShardedCluster

needs.program("etcd-server", "etcd")
needs.modules("python3-grpcio python3-protobuf", "grpc", "google.protobuf")

base.REQUESTS = int(os.environ.get("CAIRN_DIFFERENTIAL_REQUESTS", "600"))
# They lie between the keys of the tests, and on some of them.
FIRST_KEYS = ["a/2", "b", "c", "e/2", "many/2", "/registry/pods/default/10"]
KEYS = [*FIRST_KEYS, "a", "a/", "b/1", "e/1", "large/3", "many/1001", "t", "/registry/pods/default/b"]
FUTURE = 1 << 60


class Numbers:
    """Translates between the revisions of a sharded store and those that etcd gives to the same changes. It must see
    each write, and only one call may be open at a time."""

    def __init__(self):
        self.ours = [0, 1]  # by etcd's revision
        self.lock = threading.RLock()

    def of_etcd(self, name, revision):
        """The sharded store's revision for a field of a request."""
        if revision < len(self.ours):
            return self.ours[revision] if revision > 0 else revision
        is_lower_bound = name.startswith(("min", "start"))
        return self.ours[-1] + 1 if is_lower_bound and revision == len(self.ours) else FUTURE + revision

    def for_etcd(self, name, revision):
        number = bisect.bisect_right(self.ours, revision) - 1
        assert name == "revision" or self.ours[number] == revision, f"no write has had the {name} {revision}"
        return number

    def note_change(self, revision):
        assert revision > self.ours[-1], f"a write has got revision {revision}, after {self.ours[-1]}"
        self.ours.append(revision)


def renumber(message, translate):
    for field, value in message.ListFields():
        if field.message_type is not None:
            for each in value if field.label == field.LABEL_REPEATED else [value]:
                renumber(each, translate)
        elif field.name.endswith("revision"):
            setattr(message, field.name, translate(field.name, value))


def has_changed(response):
    kind = response.DESCRIPTOR.name
    if kind == "TxnResponse":
        return any(has_changed(getattr(each, each.WhichOneof("response"))) for each in response.responses)
    return kind == "PutResponse" or (kind == "DeleteRangeResponse" and response.deleted > 0)


class WatchCall:
    """A watch stream with etcd's revisions. A watch of the future begins now, and loses its first events."""

    def __init__(self, method, requests, server, **options):
        self.m, self.numbers = server.messages, server.numbers
        self.starts, self.start_of = [], {}
        self.call = method(map(self.translate, requests), **options)
        self.cancel = self.call.cancel

    def translate(self, request):
        request = self.m.WatchRequest.FromString(request if isinstance(request, bytes) else request.SerializeToString())
        if request.HasField("create_request"):
            with self.numbers.lock:
                create = request.create_request
                self.starts.append(create.start_revision)
                create.start_revision = min(create.start_revision, len(self.numbers.ours))
                renumber(request, self.numbers.of_etcd)
        return request.SerializeToString()

    def responses(self):
        for answer in self.call:
            response = self.m.WatchResponse.FromString(answer)
            with self.numbers.lock:
                renumber(response, self.numbers.for_etcd)
            if response.created:
                self.start_of[response.watch_id] = self.starts.pop(0)
            early = sum(event.kv.mod_revision < self.start_of[response.watch_id] for event in response.events)
            del response.events[:early]
            if response.events or not early:
                yield response


class RenumberingServer(base.Server):
    def __init__(self, address, messages, credentials, numbers):
        super().__init__(address, messages, credentials)
        self.numbers = numbers
        self.plain_stream, self.channel.stream_stream = self.channel.stream_stream, self.stream_stream

    def call(self, path, request, response_type):
        with self.numbers.lock:
            renumbered = type(request).FromString(request.SerializeToString())
            renumber(renumbered, self.numbers.of_etcd)
            ends_keys = path.endswith("LeaseRevoke") and self.has_keys(request.ID)
            code, text, response = super().call(path, renumbered, response_type)
            if response is None:
                return code, text, response
            if ends_keys or has_changed(response):
                self.numbers.note_change(response.header.revision)
            renumber(response, self.numbers.for_etcd)
            return code, base.text_format.MessageToString(base.comparable(response)), response

    def has_keys(self, lease):
        request = self.messages.LeaseTimeToLiveRequest(ID=lease, keys=True)
        answer = super().call("/etcdserverpb.Lease/LeaseTimeToLive", request, self.messages.LeaseTimeToLiveResponse)
        return len(answer[2].keys) > 0

    def stream_stream(self, path, response_deserializer=None, request_serializer=None):
        def begin(requests, **options):
            call = WatchCall(self.plain_stream(path), requests, self, **options)
            return call.responses() if response_deserializer else Serialized(call)
        return begin


class Serialized:
    def __init__(self, call):
        self.call, self.cancel = call, call.cancel

    def __iter__(self):
        return (response.SerializeToString() for response in self.call.responses())


class Sharded:
    """Put this before the test's class."""

    HASHES = False

    @classmethod
    def make_cluster(cls):
        cls.numbers = Numbers()
        return ShardedCluster(FIRST_KEYS, size=cls.SIZE, secure=cls.SECURE, election_ms=cls.ELECTION_MS)

    @classmethod
    def connect(cls, member, credentials=None):
        if credentials:
            files = (cls.cluster.authority.folder / name for name in ("ca.pem", "own.key", "own.pem"))
            credentials = base.grpc.ssl_channel_credentials(*(file.read_bytes() for file in files))
        return RenumberingServer(member.client, cls.m, credentials, cls.numbers)

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.running = contextlib.ExitStack()
        cls.running.enter_context(cls.cluster.resharding(KEYS, base.SEED))

    @classmethod
    def tearDownClass(cls):
        try:
            getattr(cls, "running", contextlib.ExitStack()).close()
        finally:
            super().tearDownClass()

    def choose_member(self, request):
        """The header of a serializable read has the revision of one shard, which may be older than the store's."""
        if isinstance(request, self.m.RangeRequest):
            request.serializable = False


class Differential(Sharded, base.Differential):
    test_hashes = None


class AnyMember(Sharded, base.AnyMember):
    def choose_member(self, request):
        super().choose_member(request)
        self.ours = self.rng.choice(self.servers)


class Secure(Sharded, base.Secure):
    ELECTION_MS = 2000  # its watch requires a leader, and must outlast a stall during a split


class WatchDifferential(Sharded, watches.WatchDifferential):
    pass


class RandomWatches(Sharded, watches.RandomWatches):
    def events(self, responses):
        """Within a revision, the events of several shards come in the order of the shards."""
        return sorted(super().events(responses), key=lambda event: (event.kv.mod_revision, event.kv.key))


class RenumberingClient(gateway.Client):
    def __init__(self, server):
        super().__init__(server.address)
        self.server, self.numbers = server, server.numbers

    def ask(self, path, body, method="POST", headers=None):
        def of_etcd(found):
            return f"{found[1]}{self.numbers.of_etcd(found[2], int(found[3]))}"
        if isinstance(body, str):
            body = re.sub(r'("(\w*[rR]evision)": ?"?)(-?\d+)', of_etcd, body)
        ends_keys = path.endswith("/revoke") and self.server.has_keys(int(json.loads(body).get("ID", 0)))
        status, kind, answer = super().ask(path, body, method, headers)
        if status == 200 and (ends_keys or path.endswith("/put") or re.search("'response_put'|'deleted'", str(answer))):
            self.numbers.note_change(int(answer[0]["header"]["revision"]))
        return status, kind, self.for_etcd(answer)

    def for_etcd(self, value, name=""):
        if isinstance(value, list):
            return [self.for_etcd(element) for element in value]
        if isinstance(value, dict):
            return {name: self.for_etcd(element, name) for name, element in value.items()}
        return str(self.numbers.for_etcd(name, int(value))) if name.endswith("revision") else value


class GatewayDifferential(Sharded, gateway.GatewayDifferential):
    CHANGES_OF_MEMBERS = []  # every named store refuses them

    def client_of(self, server):
        return RenumberingClient(server) if server is self.ours else super().client_of(server)


if __name__ == "__main__":
    unittest.main()
