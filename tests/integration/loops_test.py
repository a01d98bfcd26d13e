#!/usr/bin/env python3
"""Members with connection loops. With ETCD_CONNECTION_LOOPS set, the members of all other tests have them too."""

import contextlib
import os
import pathlib
import unittest

from cluster import Cluster, wait_for
from secure import SecureCluster


def loops_of(member):
    count = 0
    for thread in pathlib.Path(f"/proc/{member.process.pid}/task").iterdir():
        # Other threads may end meanwhile, for example when a new member has converted its files.
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):
            count += (thread / "comm").read_text() == "connections\n"
    return count


class Loops(unittest.TestCase):
    def test_auto_follows_the_cores(self):
        cluster = Cluster(size=1)
        member = cluster.members[0]
        member.environment.update(ETCD_CONNECTION_LOOPS="auto", ETCD_GROUP_LOOPS="auto")
        member.command = ["taskset", "--cpu-list", str(min(os.sched_getaffinity(0))), *member.command]
        with cluster:
            self.assertEqual(loops_of(member), 0)

    def test_clients_with_tls_are_served_until_the_member_stops(self):
        with SecureCluster(size=1, loops=3) as cluster:
            member = cluster.members[0]
            self.assertEqual(loops_of(member), 3)
            with cluster.start_etcdctl("watch", "key") as watch:
                wait_for(lambda: member.metric("etcd_debugging_mvcc_watcher_total") == 1, "the watch is there")
                values = ["short", "long" * 250_000]
                for value in values:
                    cluster.etcdctl("put", "key", text_in=value)
                self.assertEqual(watch.wait_for_count(6)[2::3], values)
                self.assertEqual(member.terminate(), 0)


if __name__ == "__main__":
    unittest.main()
