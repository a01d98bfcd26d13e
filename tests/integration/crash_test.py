#!/usr/bin/env python3
"""Members die, pause and return while clients write. No acknowledged write may be lost."""

import random
import unittest

from cluster import Cluster, wait_for
from writer import Writer

PRODUCTION = True
# The number of writes between two faults. It is high enough that writes are in progress at each fault.
SOME_WRITES = 300


class Crash(unittest.TestCase):
    def more_writes(self, cluster, writer, count=SOME_WRITES):
        goal = writer.count() + count
        wait_for(lambda: writer.count() >= goal, f"{count} more writes are acknowledged", explain=cluster.logs)

    def check_nothing_is_lost(self, cluster, writer):
        self.assertGreater(writer.count(), 0)
        for member in cluster.members:
            there = cluster.get_prefix("w/", on=member)
            missing = {k: v for k, v in writer.acknowledged.items() if there.get(k) != v}
            self.assertEqual(missing, {},
                             f"{len(missing)} of {writer.count()} acknowledged writes are not on {member.name}")

    def restart(self, cluster, *members):
        for member in members:
            member.start()
        cluster.wait_healthy(members)

    def test_the_leader_is_killed_under_load(self):
        with Cluster() as cluster, Writer(cluster.members) as writer:
            for _ in range(3):
                self.more_writes(cluster, writer)
                leader = cluster.leader()
                leader.kill()
                self.more_writes(cluster, writer)
                self.assertIsNot(cluster.leader(), leader)
                self.restart(cluster, leader)
            writer.__exit__()
            self.check_nothing_is_lost(cluster, writer)

    def test_random_members_are_killed_under_load(self):
        order = random.Random(7)
        with Cluster() as cluster, Writer(cluster.members) as writer:
            for _ in range(5):
                self.more_writes(cluster, writer)
                victim = order.choice(cluster.members)
                victim.kill()
                self.more_writes(cluster, writer)
                self.restart(cluster, victim)
            writer.__exit__()
            self.check_nothing_is_lost(cluster, writer)

    def test_all_are_killed_at_once_and_started_again(self):
        with Cluster() as cluster:
            with Writer(cluster.members) as writer:
                for _ in range(2):
                    self.more_writes(cluster, writer)
                    for member in cluster.members:
                        member.process.kill()
                    for member in cluster.members:
                        member.process.wait()
                    self.restart(cluster, *cluster.members)
                self.more_writes(cluster, writer)
            self.check_nothing_is_lost(cluster, writer)

    def test_without_a_majority_nothing_is_acknowledged(self):
        with Cluster() as cluster:
            survivor, *others = cluster.members
            for member in others:
                member.kill()
            # It may lead for a moment longer, but it cannot commit anything.
            wait_for(lambda: not survivor.healthy(), "the survivor says that it is not healthy")
            with Writer([survivor], timeout_s=1.0) as writer:
                wait_for(lambda: writer.failed >= 3, "writes fail")
            self.assertEqual(writer.acknowledged, {})
            self.restart(cluster, *others)
            cluster.put_again("again", "there")

    def test_a_paused_leader_is_replaced_and_catches_up(self):
        with Cluster() as cluster, Writer(cluster.members) as writer:
            self.more_writes(cluster, writer)
            leader = cluster.leader()
            leader.pause()
            self.more_writes(cluster, writer)
            self.assertIsNot(cluster.leader(), leader)
            leader.resume()
            self.more_writes(cluster, writer)
            cluster.wait_healthy()
            cluster.leader()
            writer.__exit__()
            self.check_nothing_is_lost(cluster, writer)

    def test_a_paused_follower_catches_up(self):
        with Cluster() as cluster, Writer(cluster.members) as writer:
            self.more_writes(cluster, writer)
            follower = cluster.followers()[0]
            follower.pause()
            self.more_writes(cluster, writer, 3 * SOME_WRITES)
            follower.resume()
            cluster.wait_healthy()
            writer.__exit__()
            self.check_nothing_is_lost(cluster, writer)

    def test_an_orderly_stop_ends_with_status_0_and_keeps_everything(self):
        with Cluster() as cluster:
            with Writer(cluster.members) as writer:
                self.more_writes(cluster, writer)
            self.assertEqual([m.terminate() for m in cluster.members], [0, 0, 0], cluster.logs())
            self.restart(cluster, *cluster.members)
            self.check_nothing_is_lost(cluster, writer)

    def test_a_single_member_survives_kills(self):
        with Cluster(size=1) as cluster, Writer(cluster.members) as writer:
            for _ in range(3):
                self.more_writes(cluster, writer)
                cluster.members[0].kill()
                self.restart(cluster, cluster.members[0])
            writer.__exit__()
            self.check_nothing_is_lost(cluster, writer)


if __name__ == "__main__":
    unittest.main(verbosity=2)
