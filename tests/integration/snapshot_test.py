#!/usr/bin/env python3
"""While a member is away, the others cut the log that it needs. It catches up with a snapshot, and nothing is lost."""

import json
import unittest

from cluster import CUT_EARLY, Cluster, wait_for

PRODUCTION = True


class Snapshots(unittest.TestCase):
    def lagging(self, cluster, writes=700):
        """Kills a follower. The others continue until they have cut the log."""
        behind = next(member for member in cluster.members if not member.leads())
        has = behind.metric("etcd_server_proposals_applied_total")
        behind.kill()
        cluster.write(writes, "while away")
        wait_for(lambda: all(m.metric("cairn_log_first_index") > has + 10 for m in cluster.running()), "the log is cut",
                 explain=cluster.logs)
        return behind

    def test_a_member_that_was_away_is_brought_back(self):
        with Cluster(extra=CUT_EARLY) as cluster:
            cluster.write(100, "before")
            behind = self.lagging(cluster)
            behind.start()
            wait_for(lambda: "a snapshot is put in use" in behind.log_text(), "the snapshot's install",
                     explain=cluster.logs)
            cluster.wait_healthy()
            self.assertEqual(behind.log_text().count("cairn starts"), 2, "the process has not restarted itself")
            self.assertEqual([line for line in behind.log_text().splitlines() if '"level":"error"' in line], [])
            cluster.wait_level()
            for member in cluster.members:
                got = cluster.etcdctl("get", "--prefix", "k", "--consistency=s", on=member)
                self.assertEqual(got.count("while away"), 100)
            # It is a full member: the cluster works with it and without another one.
            other = next(m for m in cluster.members if m is not behind)
            cluster.check_works_without(other, "1")
            # It also starts again from its own files.
            behind.kill()
            behind.start()
            cluster.wait_healthy()
            self.assertEqual(cluster.get("after"), "1")

    def test_who_has_most_of_the_state_fetches_what_is_new(self):
        with Cluster(extra=CUT_EARLY) as cluster:
            cluster.write(2000, "before")
            cluster.put_again("gone", "1")
            cluster.put_again("taken out", "1")
            behind = self.lagging(cluster, writes=500)
            cluster.etcdctl("del", "gone")
            behind.start()
            wait_for(lambda: "a snapshot is put in use" in behind.log_text(), "the snapshot's install",
                     explain=cluster.logs)
            fetched = next(json.loads(line) for line in behind.log_text().splitlines()
                           if "a snapshot is fetched" in line)
            self.assertGreater(int(fetched["new-since-revision"]), 1000)
            self.assertLess(int(fetched["bytes"]), 1_000_000, "not the whole of 2 MB")
            cluster.wait_healthy()
            cluster.wait_level()
            hashes = {cluster.etcdctl("endpoint", "hashkv", on=member).split(", ")[1] for member in cluster.members}
            self.assertEqual(len(hashes), 1)
            self.assertEqual(cluster.etcdctl("get", "gone", "--consistency=s", on=behind), "")
            self.assertEqual(cluster.get("taken out", "--consistency=s", on=behind), "1")

    def test_killed_while_it_fetches_and_installs(self):
        # Each case needs a new cluster. After a snapshot was used, the log keeps later entries for a while, so the next
        # start may not need another one. How far a start gets between its log line and its end is random.
        for word in ("needs a snapshot", "is being checked", "is put in use"):
            with self.subTest(word), Cluster(extra=CUT_EARLY) as cluster:
                behind = self.lagging(cluster)
                behind.start()
                wait_for(lambda m=behind, w=word: w in m.log_text(), word, explain=cluster.logs)
                behind.kill()
                cluster.write(300, "meanwhile")
                behind.start()
                cluster.wait_healthy()
                cluster.wait_level()


if __name__ == "__main__":
    unittest.main()
