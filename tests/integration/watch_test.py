#!/usr/bin/env python3
"""The output of `etcdctl watch` on every member, also when one of them dies."""

import json
import os
import queue
import subprocess
import threading
import time
import unittest

from cluster import PATIENCE_S, Cluster, wait_for
from production import variables

PRODUCTION = True


class Watch:
    """A running `etcdctl watch`. Its lines are available as soon as they are printed."""

    def __init__(self, members, *arguments):
        endpoints = ",".join(member.endpoint() for member in members)
        self.process = subprocess.Popen(
            ["etcdctl", f"--endpoints={endpoints}", "--dial-timeout=20s", "watch", *arguments],
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
            env={"PATH": os.environ["PATH"], "ETCDCTL_API": "3", **variables(endpoints)})
        self.lines = queue.Queue()
        threading.Thread(target=self._read, daemon=True).start()

    def _read(self):
        for line in self.process.stdout:
            self.lines.put(line.rstrip("\n"))

    def take(self, count):
        """The next lines, in order."""
        lines = []
        deadline = time.monotonic() + PATIENCE_S
        while len(lines) < count:
            try:
                lines.append(self.lines.get(timeout=max(0.01, deadline - time.monotonic())))
            except queue.Empty:
                raise AssertionError(f"{count} lines were to come, there are {lines}") from None
        return lines

    def nothing_waits(self):
        return self.lines.empty()

    def say(self, line):
        self.process.stdin.write(line + "\n")
        self.process.stdin.flush()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.process.kill()
        self.process.wait()
        for pipe in (self.process.stdin, self.process.stdout):
            pipe.close()


class WatchTest(unittest.TestCase):
    def revision(self, cluster, on=None):
        """The revision after all acknowledged writes. The member has then applied them."""
        return json.loads(cluster.etcdctl("get", "none", "-w", "json", on=on))["header"]["revision"]

    def watchers(self, member):
        return member.metric("etcd_debugging_mvcc_watcher_total")

    def start(self, member, *arguments):
        """Starts a watch and waits until the member has it. An earlier one is still counted for a moment."""
        wait_for(lambda: self.watchers(member) == 0, "earlier watches are gone")
        watch = Watch([member], *arguments)
        wait_for(lambda: self.watchers(member) == 1, "the watch is there")
        return watch

    def test_on_every_member(self):
        with Cluster() as cluster:
            self.live(cluster)
            self.past_and_previous(cluster)
            self.transaction(cluster)
            self.compacted(cluster)
            self.progress(cluster)
            for member in cluster.members:
                wait_for(lambda m=member: self.watchers(m) == 0, "no watch is left")

    def live(self, cluster):
        for reader in cluster.members:
            self.revision(cluster, on=reader)  # a member that lags would show the last round's changes as new ones
            with self.start(reader, "--prefix", "live/") as watch:
                for writer in cluster.members:
                    cluster.put(f"live/{writer.name}", reader.name, on=writer)
                    cluster.put("other", "x", on=writer)
                cluster.etcdctl("del", "live/m1")
                self.assertEqual(watch.take(12), [
                    "PUT", "live/m1", reader.name, "PUT", "live/m2", reader.name, "PUT", "live/m3", reader.name,
                    "DELETE", "live/m1", ""])
                self.assertTrue(watch.nothing_waits())

    def past_and_previous(self, cluster):
        cluster.put("past", "0")
        first = self.revision(cluster) + 1
        for number in range(1, 4):
            cluster.put("past", str(number))
        for member in cluster.members:
            with self.start(member, f"--rev={first}", "--prev-kv", "past") as watch:
                expected = []
                for number in range(1, 4):
                    expected += ["PUT", "past", str(number - 1), "past", str(number)]
                self.assertEqual(watch.take(15), expected)
            # Start at a future revision, on a member that may be behind.
            with self.start(member, f"--rev={self.revision(cluster) + 2}", "past") as watch:
                cluster.put("past", "too early")
                cluster.put("past", "in time")
                self.assertEqual(watch.take(3), ["PUT", "past", "in time"])
            cluster.etcdctl("del", "past")
            cluster.put("past", "0")

    def transaction(self, cluster):
        with self.start(cluster.members[0], "--prefix", "txn/") as watch:
            cluster.etcdctl("txn", text_in="\nput txn/a 1\nput txn/b 2\nput elsewhere 3\n\n\n")
            self.assertEqual(watch.take(6), ["PUT", "txn/a", "1", "PUT", "txn/b", "2"])

    def compacted(self, cluster):
        cluster.put("old", "1")
        cluster.put("old", "2")
        now = self.revision(cluster)
        cluster.etcdctl("compaction", str(now))
        for member in cluster.members:
            wait_for(lambda m=member: m.metric("etcd_debugging_mvcc_compact_revision") == now, "it is compacted")
            with Watch([member], f"--rev={now - 1}", "old") as watch:
                self.assertIn("required revision has been compacted", watch.take(1)[0])
                self.assertNotEqual(watch.process.wait(PATIENCE_S), 0)
            with self.start(member, f"--rev={now}", "old") as watch:
                self.assertEqual(watch.take(3), ["PUT", "old", "2"])

    def progress(self, cluster):
        member = cluster.members[1]
        wait_for(lambda: self.watchers(member) == 0, "earlier watches are gone")
        with Watch([member], "-i") as watch:
            watch.say("watch anything")
            wait_for(lambda: self.watchers(member) == 1, "the watch is there")
            now = self.revision(cluster, on=member)
            watch.say("progress")
            self.assertEqual(watch.take(1), [f"progress notify: {now}"])

    def test_a_watch_survives_its_member(self):
        """The client continues on another member, without missing or repeating an event."""
        with Cluster() as cluster:
            with Watch(cluster.members, "--prefix", "n/") as watch:
                host = wait_for(lambda: next((m for m in cluster.members if self.watchers(m) == 1), None),
                                "some member has the watch")
                for number in range(5):
                    cluster.put(f"n/{number}", "before")
                host.kill()
                rest = cluster.running()
                cluster.leader()  # a put that fails because of a new leader may still be executed
                cluster.wait_healthy(rest)
                for number in range(5, 10):
                    cluster.put(f"n/{number}", "after", on=rest[number % 2])
                lines = watch.take(30)
                expected = []
                for number in range(10):
                    expected += ["PUT", f"n/{number}", "before" if number < 5 else "after"]
                self.assertEqual(lines, expected)
                self.assertTrue(watch.nothing_waits())
                host.start()


if __name__ == "__main__":
    unittest.main(verbosity=2)
