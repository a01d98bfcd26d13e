#!/usr/bin/env python3
"""Stores and shards that are busy enough for group loops. `./x races` needs this load, because other tests hardly wake
those threads."""

import concurrent.futures
import contextlib
import pathlib
import re
import threading
import unittest
import uuid

import needs
from cluster import Cluster, wait_for
from differential_test import load_messages
from sharding_test import Client

needs.modules("python3-grpcio python3-protobuf", "grpc", "google.protobuf")

WRITERS = [("default", b"a"), ("plain", b"a"), ("other", b"a"), *(("shop", part) for part in (b"a", b"b", b"c"))]
KEYS = 100


def wakes_of_group_loops(member):
    wakes = []
    for thread in pathlib.Path(f"/proc/{member.process.pid}/task").iterdir():
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):
            if (thread / "comm").read_text() == "group-loop\n":
                wakes.append(int(re.search(r"^voluntary_ctxt_switches:\s*(\d+)", (thread / "status").read_text(),
                                           re.MULTILINE)[1]))
    return wakes


class GroupLoops(unittest.TestCase):
    def write(self, call, prefix, together, ending):
        """Each entry is heavy enough for a loop of its own. Returns how often the keys were written."""
        m, own, turns = call.m, {"key": prefix, "range_end": prefix + b"~"}, 0
        lease = call("LeaseGrant", TTL=600).ID
        _, events, _ = call.watch(key=prefix + b"0")
        while not ending.is_set():
            turns += 1
            value = b"%04d" % turns * 100
            puts = [call.put_op(prefix + b"%d" % key, value, lease=lease * (key % 2)) for key in range(KEYS)]
            with contextlib.suppress(threading.BrokenBarrierError):
                together.wait()
            answer = call("Txn", [("cairn-request-id", uuid.uuid4().hex)],
                          success=[*puts, m.RequestOp(request_range=m.RangeRequest(**own))])
            self.assertEqual([(kv.value, kv.version) for kv in answer.responses[-1].response_range.kvs],
                             [(value, turns)] * KEYS)
            self.assertEqual(next(events).events[0].kv.mod_revision, answer.header.revision)
        return turns

    def test_answers_events_and_the_log_are_right(self):
        cluster = Cluster(size=1, extra=["--snapshot-count=10"], election_ms=5000)
        member = cluster.members[0]
        member.environment["ETCD_GROUP_LOOPS"] = "3"
        with cluster, concurrent.futures.ThreadPoolExecutor(len(WRITERS)) as pool:
            for store in (["plain"], ["other"], ["shop", "--sharded", "--split-at=b,c"]):
                cluster.ensure_created("store", *store)
            messages = load_messages(cluster.folder)

            def client(store):
                call = Client(member, messages, [("cairn-store", store)])
                self.addCleanup(call.channel.close)
                return call
            self.assertEqual(len(wakes_of_group_loops(member)), 2)
            together, ending = threading.Barrier(len(WRITERS)), threading.Event()
            writers = [pool.submit(self.write, client(store), prefix, together, ending) for store, prefix in WRITERS]
            try:
                wait_for(lambda: sum(wakes_of_group_loops(member)) > 40 or any(each.done() for each in writers),
                         "the group loops have worked")
            finally:
                ending.set()
                together.abort()
            turns = [each.result() for each in writers]
            self.doCleanups()
            member.kill()
            member.start()
            cluster.wait_healthy()
            for (store, prefix), written in zip(WRITERS, turns):
                found = client(store)("Range", key=prefix, range_end=prefix + b"~")
                self.assertEqual([kv.version for kv in found.kvs], [written] * KEYS)


if __name__ == "__main__":
    unittest.main()
