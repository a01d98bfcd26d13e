#!/usr/bin/env python3
"""Leadership moves on request, and before a leader is stopped, without a single failed request."""

import json
import time
import unittest
import urllib.error
import urllib.request

from cluster import PATIENCE_S, Cluster, wait_for
from writer import Clients, Connection, NotAcknowledged

# Long enough that a delay on a busy machine does not end the leader's term, and that a transfer takes much less time.
ELECTION_MS = 15_000


class RetryingClients(Clients):
    """Each thread has one request at a time. After an error, it tries another member.

    A request fails if no member has accepted it within the given time.
    """

    def __init__(self, members, threads=6, patience_s=60.0):
        super().__init__(members, threads)
        self.patience_s = patience_s
        self.acknowledged = []  # times, in order
        self.slowest_s = 0.0
        self.retries = []
        self.failed = []

    def count(self):
        with self._lock:
            return len(self.acknowledged)

    def longest_gap_ms(self, since):
        with self._lock:
            times = [since] + [t for t in self.acknowledged if t > since]
        return max(b - a for a, b in zip(times, times[1:])) * 1000

    def _run(self, index):
        connection, turn, number = None, index, 0
        while not self._stop.is_set():
            began, number = time.monotonic(), number + 1
            while True:
                try:
                    if connection is None:
                        connection = Connection(self.addresses[turn % len(self.addresses)], 30.0)
                    connection.put(f"w/{index}/{number}", "v")
                    break
                except (OSError, NotAcknowledged) as why:
                    with self._lock:
                        self.retries.append(str(why))
                    if connection is not None:
                        connection.close()
                    connection, turn = None, turn + 1
                    if time.monotonic() - began > self.patience_s:
                        with self._lock:
                            self.failed.append(str(why))
                        return
            now = time.monotonic()
            with self._lock:
                self.acknowledged.append(now)
                self.slowest_s = max(self.slowest_s, now - began)
            if connection.closing:
                connection.close()
                connection, turn = None, turn + 1
        if connection is not None:
            connection.close()


class Leadership(unittest.TestCase):
    def more(self, cluster, clients, count=300):
        goal = clients.count() + count
        wait_for(lambda: clients.count() >= goal or clients.failed, f"{count} more writes", explain=cluster.logs)
        self.assertEqual(clients.failed, [])

    def ids(self, cluster):
        members = json.loads(cluster.etcdctl("member", "list", "-w", "json"))["members"]
        return {m["name"]: m["ID"] for m in members}

    def move_leader(self, cluster, ids):
        """Returns when the transfer began, or None if it has failed because a slow sync moved the leadership."""
        def stalls():
            return [member.log_text().count("the disk takes") for member in cluster.members]

        before = stalls()
        leader, follower = cluster.leader(), cluster.followers()[0]
        began = time.monotonic()
        told = cluster.etcdctl("move-leader", f"{ids[follower.name]:x}", check=False)
        expected = f"Leadership transferred from {ids[leader.name]:x} to {ids[follower.name]:x}"
        if expected in told.stdout and cluster.leader() is follower:
            return began
        # A stall logs its beginning and its end.
        self.assertTrue(stalls() != before or any(count % 2 for count in before),
                        f"{follower.name} should follow {leader.name}: {told.stdout}{told.stderr}")
        return None

    def test_move_leader(self):
        with Cluster(election_ms=ELECTION_MS) as cluster, RetryingClients(cluster.members) as clients:
            ids = self.ids(cluster)
            for _ in range(6):
                self.more(cluster, clients)
                began = wait_for(lambda: self.move_leader(cluster, ids), "a transfer without a slow sync")
                self.more(cluster, clients)
                # An election after a timeout would have taken longer.
                self.assertLess(clients.longest_gap_ms(began), ELECTION_MS)
            self.assertEqual(clients.retries, [], "no client has noticed")

    def test_what_cannot_be_is_refused(self):
        with Cluster(election_ms=ELECTION_MS) as cluster:
            ids = self.ids(cluster)
            leader, follower = cluster.leader(), cluster.followers()[0]
            told = cluster.etcdctl("move-leader", "deadbeef", check=False)
            self.assertNotEqual(told.returncode, 0)
            self.assertIn("bad leader transferee", told.stdout + told.stderr)
            told = cluster.etcdctl("move-leader", f"{ids[leader.name]:x}", on=follower, check=False)
            self.assertNotEqual(told.returncode, 0)
            self.assertIn("no leader endpoint given", told.stdout + told.stderr)
            request = urllib.request.Request(f"http://{follower.client}/v3/maintenance/transfer-leadership",
                                             json.dumps({"targetID": str(ids[leader.name])}).encode())
            with self.assertRaises(urllib.error.HTTPError) as refused:
                urllib.request.urlopen(request, timeout=PATIENCE_S)
            with refused.exception as answer:
                self.assertEqual(json.loads(answer.read())["message"], "etcdserver: not leader")
            # A transfer to the leader itself: nothing to do.
            cluster.etcdctl("move-leader", f"{ids[leader.name]:x}")
            self.assertIs(cluster.leader(), leader)

    def test_a_leader_hands_over_before_its_planned_end(self):
        with Cluster(election_ms=ELECTION_MS) as cluster, RetryingClients(cluster.members) as clients:
            for _ in range(5):
                self.more(cluster, clients)
                leader = cluster.leader()
                began = time.monotonic()
                self.assertEqual(leader.terminate(), 0, cluster.logs())
                self.more(cluster, clients)
                gap = clients.longest_gap_ms(began)
                print(f"longest gap {gap:.0f} ms, slowest request {clients.slowest_s * 1000:.0f} ms, "
                      f"{len(clients.retries)} retries")
                self.assertLess(gap, ELECTION_MS, "an election after a silence would have taken longer")
                self.assertIn("leadership is handed over", leader.log_text())
                leader.start()
                cluster.wait_healthy([leader])
            self.assertEqual(clients.failed, [])


if __name__ == "__main__":
    unittest.main(verbosity=2)
