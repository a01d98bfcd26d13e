#!/usr/bin/env python3
"""Runs the same watches on Debian's etcd and on one of our members. Each watch must get the same responses.
CAIRN_DIFFERENTIAL_SEED=n and CAIRN_DIFFERENTIAL_REQUESTS=n work as in differential_test.py."""

import queue
import random
import re
import threading
import unittest
import urllib.request

import differential_test as base
import needs
from cluster import PATIENCE_S, wait_for

needs.program("etcd-server", "etcd")
needs.modules("python3-grpcio python3-protobuf", "grpc", "google.protobuf")
import grpc


class Stream:
    """One watch stream. It stores the responses for each watch."""

    def __init__(self, server, messages):
        self.messages = messages
        self.requests = queue.Queue()
        self.responses = {}
        self.created = []  # the answers to create requests
        self.count = 0
        self.error = None
        call = server.channel.stream_stream("/etcdserverpb.Watch/Watch")
        self.call = call(iter(self.requests.get, None))
        threading.Thread(target=self._read, daemon=True).start()

    def _read(self):
        try:
            for answer in self.call:
                response = self.messages.WatchResponse.FromString(answer)
                for field in ("cluster_id", "member_id", "raft_term"):
                    response.header.ClearField(field)
                if response.compact_revision:
                    response.header.ClearField("revision")  # etcd 3.4 does not send it
                self.responses.setdefault(response.watch_id, []).append(response)
                if response.created:
                    self.created.append(response)
                self.count += 1
        except grpc.RpcError as error:
            self.error = error

    def send(self, request):
        self.requests.put(request.SerializeToString())

    def close(self):
        self.call.cancel()
        self.requests.put(None)


class BothStreams(base.Beside):
    """One stream to each server."""

    def open(self):
        self.streams = [Stream(server, self.m) for server in (self.theirs, self.ours)]
        for stream in self.streams:
            self.addCleanup(stream.close)
        self.expected = 0

    def send(self, request):
        for stream in self.streams:
            stream.send(request)

    def wait_for(self, condition, what):
        wait_for(lambda: all(condition(stream) for stream in self.streams), what, PATIENCE_S,
                 lambda: "\n".join(f"{s.count}: {s.responses} {s.error}" for s in self.streams))


class WatchDifferential(BothStreams, unittest.TestCase):
    def create(self, key, end=b"", come=1, **fields):
        self.send(self.m.WatchRequest(create_request=self.m.WatchCreateRequest(key=key, range_end=end, **fields)))
        self.come(come)

    def come(self, count):
        """Waits for `count` more responses from both servers. Each watch must have the same ones."""
        self.expected += count
        self.wait_for(lambda stream: stream.count >= self.expected, f"{self.expected} responses")
        theirs, ours = (s.responses for s in self.streams)
        self.assertEqual(theirs, ours)
        self.assertEqual([s.count for s in self.streams], [self.expected] * 2)

    def delete(self, key, end=b""):
        self.same("/etcdserverpb.KV/DeleteRange", self.m.DeleteRangeRequest(key=key, range_end=end),
                  self.m.DeleteRangeResponse)

    def txn(self, *operations):
        self.same("/etcdserverpb.KV/Txn", self.m.TxnRequest(success=operations), self.m.TxnResponse)

    def test_events(self):
        create = self.m.WatchCreateRequest
        for number in range(3):
            self.put(b"e/1", b"%d" % number)
        self.delete(b"e/1")
        self.put(b"e/1", b"again")
        first = self.revision() - 4
        self.open()
        self.create(b"e/1", come=2, start_revision=first)
        self.create(b"e/1", come=2, start_revision=first + 1, prev_kv=True, watch_id=7)
        self.create(b"e/", b"e0")
        self.create(b"e/", b"\x00", filters=[create.NOPUT], prev_kv=True)
        self.create(b"e/", b"e0", filters=[create.NODELETE])
        self.create(b"", b"\x00", start_revision=self.revision() + 2, watch_id=40)
        self.put(b"e/1", b"live")  # for watches 0, 7, 1 and 3
        self.come(4)
        self.put(b"f", b"other")  # for watch 40
        self.come(1)
        self.txn(self.m.RequestOp(request_put=self.m.PutRequest(key=b"e/2", value=b"a", lease=0)),
                 self.m.RequestOp(request_put=self.m.PutRequest(key=b"e/3", value=b"b")),
                 self.m.RequestOp(request_put=self.m.PutRequest(key=b"z")))  # for watches 1, 3 and 40
        self.come(3)
        self.delete(b"e/", b"e0")  # for watches 0, 7, 1, 2 and 40
        self.come(5)
        self.delete(b"e/", b"e0")  # nothing is left to delete

    def test_requests_that_are_refused_and_cancelled(self):
        self.open()
        self.create(b"r")
        self.create(b"r", watch_id=5)
        self.create(b"r", watch_id=5)
        self.create(b"r", b"r")
        self.create(b"r", b"a")
        self.create(b"r", b"a", watch_id=5)
        self.create(b"r")
        self.send(self.m.WatchRequest(cancel_request=self.m.WatchCancelRequest(watch_id=5)))
        self.come(1)
        self.send(self.m.WatchRequest(cancel_request=self.m.WatchCancelRequest(watch_id=99)))
        self.send(self.m.WatchRequest())
        self.create(b"r", watch_id=5)
        self.send(self.m.WatchRequest(progress_request=self.m.WatchProgressRequest()))
        self.come(1)
        self.put(b"r")
        self.come(3)

    def test_compacted(self):
        for _ in range(3):
            self.put(b"c")
        revision = self.revision()
        self.same("/etcdserverpb.KV/Compact", self.m.CompactionRequest(revision=revision), self.m.CompactionResponse)
        self.open()
        self.create(b"c", come=2, start_revision=revision - 1)
        self.create(b"c", come=2, start_revision=revision)

    def test_fragments(self):
        for number in range(60):
            self.put(b"large/%d" % number, b"x" * 100_000)
        self.open()
        self.create(b"large/", b"large0", prev_kv=True, fragment=True)
        self.create(b"large/", b"large0", prev_kv=True)
        self.delete(b"large/", b"large0")
        self.come(4)
        self.assertEqual([r.fragment for r in self.streams[1].responses[0]], [False, True, True, False])


class Watched:
    """An active watch and the events that it must get."""

    def __init__(self, request, start):
        self.request = request
        self.start = start

    def wants(self, event):
        key, end = self.request.key or b"\0", self.request.range_end
        inside = event.kv.key == key if not end else event.kv.key >= key and (end == b"\0" or event.kv.key < end)
        return inside and event.type not in self.request.filters and event.kv.mod_revision >= self.start


class RandomWatches(BothStreams, unittest.TestCase):
    """Watches start and end while keys change. One additional watch gets every change. So it is known what each other
    watch must get before the next step, and the servers' timing does not matter."""

    ALL = 1000  # the id of the additional watch

    def events(self, responses):
        return [event for response in responses for event in response.events]

    def start_revision(self):
        """A past, present or future revision, but not the compacted one: there, etcd 3.4 no longer knows what was
        deleted."""
        revision = self.rng.randint(0, self.requests.revision + 5)
        return revision + 1 if revision == self.requests.compacted else revision

    def cancellation(self, number):
        return self.m.WatchRequest(cancel_request=self.m.WatchCancelRequest(watch_id=number))

    def told(self, number):
        """The responses of each server for one watch."""
        return [list(stream.responses.get(number, [])) for stream in self.streams]

    def create(self, **fields):
        request = self.m.WatchCreateRequest(**fields)
        before = len(self.streams[0].created)
        self.send(self.m.WatchRequest(create_request=request))
        self.wait_for(lambda stream: len(stream.created) > before, f"an answer to {request}")
        theirs, ours = (stream.created[-1] for stream in self.streams)
        self.assertEqual(theirs, ours, request)
        if ours.canceled:
            return
        start = request.start_revision or ours.header.revision + 1
        self.watches[ours.watch_id] = Watched(request, start)
        if start < self.requests.compacted:
            self.end(ours.watch_id)

    def end(self, number):
        """Waits until a watch has ended, and compares all its responses."""
        self.wait_for(lambda stream: stream.responses[number][-1].canceled, f"watch {number} is over")
        self.compare(number, self.watches.pop(number))
        theirs = self.streams[0]
        if theirs.responses[number][-1].compact_revision:
            # etcd keeps the id until the client cancels the watch, although it is already cancelled.
            count = theirs.count
            theirs.send(self.cancellation(number))
            wait_for(lambda: theirs.count > count, f"the end of {number} is confirmed")
        for stream in self.streams:
            del stream.responses[number]  # another watch may get the same id

    def compare(self, number, watch):
        theirs, ours = self.told(number)
        note = f"seed {base.SEED}, watch {number}: {watch.request}"
        self.assertEqual(self.events(theirs), self.events(ours), note)
        self.assertEqual(*([r for r in told if not r.events] for told in (theirs, ours)), note)

    def settle(self):
        """Waits until every watch has all events and etcd knows that. Before that, a compaction would end a watch."""
        revision = self.requests.revision
        self.wait_for(lambda stream: any(event.kv.mod_revision >= revision
                                         for event in self.events(stream.responses[self.ALL][-1:])),
                      f"the events of revision {revision}")
        changes = self.events(self.streams[0].responses[self.ALL])
        for number, watch in self.watches.items():
            count = sum(watch.wants(change) for change in changes)
            self.wait_for(lambda stream, n=number, c=count: len(self.events(stream.responses[n])) >= c,
                          f"{count} events of watch {number}, {watch.request}")
            self.compare(number, watch)
        wait_for(lambda: re.search("^etcd_debugging_mvcc_slow_watcher_total 0$", self.metrics(), re.M),
                 "no watch is behind")

    def metrics(self):
        with urllib.request.urlopen(f"http://{self.theirs.address}/metrics") as answer:
            return answer.read().decode()

    def test_random_watches(self):
        rng = self.rng = random.Random(base.SEED)
        self.requests = requests = base.Requests(rng, self.m)
        self.watches = {}
        self.open()
        self.create(key=b"\0", range_end=b"\0", prev_kv=True, watch_id=self.ALL)
        requests.revision = self.put(b"a")[2].header.revision
        created = 0
        for number in range(base.REQUESTS // 5):
            kind = rng.random()
            if kind < 0.1 and len(self.watches) < 30:
                self.create(key=requests.key(), range_end=requests.maybe(0.6, lambda: rng.choice(requests.ENDS)) or b"",
                            start_revision=requests.maybe(0.6, self.start_revision),
                            prev_kv=rng.random() < 0.5, fragment=rng.random() < 0.2, progress_notify=rng.random() < 0.2,
                            watch_id=requests.maybe(0.3, lambda: rng.randint(-1, 40)),
                            filters=rng.choice([[], [], [], [0], [1], [0, 1], [1, 1], [2]]))
                created += 1
            elif kind < 0.15:
                self.settle()
                watch_id = rng.choice([*self.watches, 77, -1])
                if watch_id != self.ALL:
                    self.send(self.cancellation(watch_id))
                    if watch_id in self.watches:
                        self.end(watch_id)
            else:
                path, request, response_type = requests.any()
                self.choose_member(request)
                if path.endswith("Compact"):
                    self.settle()
                answer = self.same(path, request, response_type, f"seed {base.SEED}, request {number}: ")[2]
                if answer is not None:
                    requests.revision = max(requests.revision, answer.header.revision)
                    if path.endswith("Compact"):
                        requests.compacted = request.revision
        self.settle()
        self.assertGreater(created, 10)
        self.assertGreater(len(self.watches), 1)


if __name__ == "__main__":
    unittest.main()
