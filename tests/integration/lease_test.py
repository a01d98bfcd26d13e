#!/usr/bin/env python3
"""Leases during changes of the leader: they stay while they are kept alive, and otherwise end, but not too early."""

import json
import re
import time
import unittest

from cluster import Cluster, wait_for

PRODUCTION = True
# Enough time for a few commands and the start of a member, even on a machine that is ten times as slow.
TTL_S = 15


class Leases(unittest.TestCase):
    def setUp(self):
        self.cluster = Cluster()
        self.cluster.__enter__()
        self.addCleanup(self.cluster.end)

    def grant(self, seconds, on=None):
        said = self.cluster.etcdctl("lease", "grant", str(seconds), on=on)
        return re.fullmatch(r"lease ([0-9a-f]+) granted with TTL\(\d+s\)\n", said).group(1)

    def remaining(self, lease, on):
        return json.loads(self.cluster.etcdctl("lease", "timetolive", lease, "-w", "json", on=on))["ttl"]

    def kill_leader(self):
        leader = self.cluster.leader()
        leader.kill()
        # A member that is behind may not know the new leader yet.
        self.cluster.leader()
        self.cluster.wait_healthy(self.cluster.running())
        return leader

    def keep_alive(self, lease):
        for member in self.cluster.running():  # followers ask the new leader
            said = self.cluster.etcdctl("lease", "keep-alive", "--once", lease, on=member)
            self.assertEqual(said, f"lease {lease} keepalived with TTL({TTL_S})\n")

    def test_leases_outlive_their_leaders_and_still_end(self):
        """One lease is kept alive while three leaders die. Another is never renewed. They share the long wait."""
        kept = self.grant(TTL_S)
        self.cluster.etcdctl("put", f"--lease={kept}", "kept", "value")
        for _ in range(2):
            killed = self.kill_leader()
            self.keep_alive(kept)
            killed.start()
            self.cluster.wait_healthy()
            self.keep_alive(kept)
        asked = time.monotonic()
        lease = self.grant(TTL_S)
        self.cluster.etcdctl("put", f"--lease={lease}", "key", "value")
        killed = self.kill_leader()
        self.assertEqual(self.cluster.get("key"), "value")
        for member in self.cluster.running():
            self.assertTrue(0 < self.remaining(lease, member) <= TTL_S)
        self.keep_alive(kept)
        self.assertEqual(self.cluster.get("kept"), "value")
        wait_for(lambda: self.cluster.get("key") == "", "the lease ends")
        self.assertGreaterEqual(time.monotonic() - asked, TTL_S, "never early")
        wait_for(lambda: self.cluster.get("kept") == "", "the other ends once nobody keeps it")
        killed.start()
        self.cluster.wait_healthy()
        for member in self.cluster.members:
            self.assertEqual(self.cluster.get("key", on=member), "")
            self.assertEqual(self.remaining(lease, member), -1)
            self.assertNotIn(lease, self.cluster.etcdctl("lease", "list", on=member))

    def test_leases_survive_when_all_members_are_killed(self):
        leases = [self.grant(600) for _ in range(20)]
        for number, lease in enumerate(leases):
            self.cluster.etcdctl("put", f"--lease={lease}", f"all/{number}", "x")
        self.cluster.etcdctl("lease", "revoke", leases[0])
        for member in self.cluster.members:
            member.kill()
        for member in self.cluster.members:
            member.start()
        self.cluster.wait_healthy()
        for member in self.cluster.members:
            listed = self.cluster.etcdctl("lease", "list", on=member)
            self.assertEqual([lease in listed for lease in leases], [False] + [True] * 19)
        self.cluster.etcdctl("lease", "revoke", leases[1])
        self.assertEqual(len(self.cluster.get_prefix("all/")), 18)

    def test_without_a_majority_nobody_says_that_a_lease_lives(self):
        lease = self.grant(60)
        leader = self.cluster.leader()
        for member in self.cluster.members:
            if member is not leader:
                member.kill()
        result = self.cluster.etcdctl("lease", "keep-alive", "--once", lease, on=leader, check=False)
        self.assertNotEqual(result.returncode, 0, result.stdout)
        self.assertNotIn("keepalived", result.stdout)


if __name__ == "__main__":
    unittest.main()
