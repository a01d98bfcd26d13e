#!/usr/bin/env python3
"""A full member refuses writes, reports that, and recovers after deletes and a compaction. Also tests automatic
compaction."""

import json
import unittest

from cluster import Cluster, wait_for

PRODUCTION = True
QUOTA = 20_000_000
VALUE = "v" * 500_000
FULL = "etcdserver: mvcc: database space exceeded"


class Quota(unittest.TestCase):
    def db_size(self, cluster, member):
        return cluster.status()[member.endpoint()]["dbSize"]

    def health(self, member):
        try:
            return json.loads(member.get("/health")[1])["reason"]
        except OSError:  # it is still starting
            return None

    def fill(self, cluster, prefix):
        """Puts keys until a member refuses, and returns how many it accepted."""
        for number in range(2 * QUOTA // len(VALUE)):
            result = cluster.etcdctl_until_it_passes("put", f"{prefix}/{number}", text_in=VALUE)
            if result.returncode != 0:
                self.assertIn(FULL, result.stderr)
                return number
        raise AssertionError("no put was refused")

    def test_full_and_back(self):
        with Cluster(extra=[f"--quota-backend-bytes={QUOTA}"]) as cluster:
            leader = cluster.leader()
            # Twice, to check that the space is really free again.
            for turn in ("first", "second"):
                puts = self.fill(cluster, turn)
                self.assertGreater(puts, 10)
                alarms = cluster.etcdctl("alarm", "list")
                self.assertIn("alarm:NOSPACE", alarms)
                for member in cluster.members:
                    refused = cluster.etcdctl_until_it_passes("put", "small", "v", on=member)
                    self.assertIn(FULL, refused.stderr, member.name)
                    self.assertIn(FULL, cluster.etcdctl_until_it_passes("lease", "grant", "600", on=member).stderr)
                    self.assertEqual(len(cluster.get(f"{turn}/0", on=member)), len(VALUE))
                    wait_for(lambda m=member: self.health(m) == "ALARM NOSPACE", f"{member.name} says so",
                             explain=cluster.logs)
                    status, body = member.get("/health")
                    self.assertEqual((status, json.loads(body)["health"]), (503, "false"))
                    for path in ("/health?exclude=NOSPACE", "/readyz"):
                        wait_for(lambda m=member, p=path: m.status(p) == 200, f"{member.name} serves {path}",
                                 explain=cluster.logs)
                self.assertEqual(cluster.etcdctl("del", "--prefix", turn).strip(), str(puts))
                revision = json.loads(cluster.etcdctl("get", "none", "-w", "json"))["header"]["revision"]
                cluster.etcdctl("--command-timeout=60s", "compact", "--physical", str(revision), timeout_s=90)
                for member in cluster.members:
                    wait_for(lambda m=member: self.db_size(cluster, m) < QUOTA // 4, f"{member.name} has room again",
                             explain=lambda: json.dumps(cluster.status()))
                self.assertIn("alarm:NOSPACE", cluster.etcdctl("alarm", "list"), "it stands until disarmed")
                self.assertIn("alarm:NOSPACE", cluster.etcdctl("alarm", "disarm"))
                cluster.put("small", turn)
                self.assertEqual(cluster.etcdctl("alarm", "list"), "")
                cluster.wait_healthy()
            cluster.etcdctl("defrag")
            # The alarm remains after a restart of the member that raised it.
            self.fill(cluster, "third")
            leader.kill()
            leader.start()
            wait_for(lambda: self.health(leader) == "ALARM NOSPACE", "it knows the alarm", explain=cluster.logs)

    def test_the_usual_way_back_on_one_member_makes_room_on_all(self):
        with Cluster(extra=[f"--quota-backend-bytes={QUOTA}"]) as cluster:
            one = cluster.members[0]
            keys = [f"k/{number}" for number in range(12)]

            def put(key, member):
                return cluster.etcdctl_until_it_passes("put", key, text_in=VALUE, on=member)

            while all(put(key, one).returncode == 0 for key in keys):
                pass
            self.assertIn("alarm:NOSPACE", cluster.etcdctl("alarm", "list", on=one))
            revision = json.loads(cluster.etcdctl("get", "none", "-w", "json", on=one))["header"]["revision"]
            self.assertGreater(revision, 3 * len(keys), "three versions of each key")
            cluster.etcdctl("compact", str(revision), on=one)
            cluster.etcdctl("defrag", on=one)
            cluster.etcdctl("alarm", "disarm", on=one)
            # First a few keys, then more once all members have free space.
            for count in (1, 4):
                for member in cluster.members:
                    for key in keys[:count]:
                        result = put(key, member)
                        self.assertEqual(result.returncode, 0, f"{member.name}: {result.stderr}")
                for member in cluster.members:
                    wait_for(lambda m=member: self.db_size(cluster, m) < QUOTA * 3 // 4,
                             f"{member.name} has room again", explain=lambda: json.dumps(cluster.status()))
            self.assertEqual(cluster.etcdctl("alarm", "list"), "")

    def test_the_smallest_quota_holds_for_writes_sent_to_other_members(self):
        quota = 4_000_000
        with Cluster() as cluster:
            small, *others = cluster.members
            small.terminate()
            small.extra = [f"--quota-backend-bytes={quota}"]
            small.start()
            cluster.wait_healthy()
            value = "v" * 100_000
            for number in range(4 * quota // len(value)):
                other = others[number % len(others)]
                refused = cluster.etcdctl_until_it_passes("put", str(number), text_in=value, on=other).returncode != 0
                if refused:
                    break
            self.assertTrue(refused, f"{small.name} holds {self.db_size(cluster, small)} bytes")
            self.assertLess(self.db_size(cluster, small), quota * 9 // 8)
            alarm, = cluster.etcdctl("alarm", "list").splitlines()
            small_id = cluster.status()[small.endpoint()]["header"]["member_id"]
            self.assertEqual(alarm, f"memberID:{small_id} alarm:NOSPACE ")

    def test_old_revisions_go_by_the_clock(self):
        with Cluster(extra=["--auto-compaction-retention=1s"]) as cluster:
            for number in range(20):
                cluster.put("k", str(number))
            for member in cluster.members:
                wait_for(lambda m=member: m.metric("etcd_debugging_mvcc_compact_revision") >= 21,
                         f"{member.name} has compacted", explain=cluster.logs)
            refused = cluster.etcdctl("get", "--rev=3", "k", check=False)
            self.assertIn("etcdserver: mvcc: required revision has been compacted", refused.stderr)
            self.assertEqual(cluster.get("k"), "19")


if __name__ == "__main__":
    unittest.main()
