#!/usr/bin/env python3
"""Bits flip and files disappear while members are down. Each member repairs itself from the others, and no acknowledged
write is lost."""

import random
import shutil
import unittest

from cluster import CUT_EARLY, PATIENCE_S, Cluster, run_cairn, wait_for
from membership_test import GrowingCluster

PRODUCTION = True


def flip(path, at, bit=3):
    with open(path, "r+b") as file:
        file.seek(at)
        byte = file.read(1)
        assert byte, f"{path} is shorter than {at}"
        file.seek(at)
        file.write(bytes([byte[0] ^ (1 << bit)]))


class Damage(unittest.TestCase):
    def check_all_hold(self, cluster, value):
        cluster.wait_healthy()
        cluster.wait_level()
        for member in cluster.members:
            wait_for(lambda m=member: self.count(cluster, m, value) == 100, f"{member.name} holds all of {value}",
                     explain=cluster.logs)

    def count(self, cluster, member, value):
        """How often the value occurs in this member's data. 0 if it does not answer, for example while it restarts
        itself."""
        told = cluster.etcdctl("get", "--prefix", "k", "--consistency=s", on=member, check=False)
        return told.stdout.count(value) if told.returncode == 0 else 0

    def wait_readmitted(self, cluster, member):
        wait_for(lambda: member.metric_is("cairn_pleading", lambda value: value == 0), f"{member.name} is readmitted",
                 explain=cluster.logs)

    def follower(self, cluster):
        cluster.leader()
        return next(m for m in cluster.members if not m.leads())

    def segments(self, member):
        return sorted((member.data_dir / "member/wal").glob("*.wal"))

    def verify(self, member):
        return run_cairn("verify", f"--data-dir={member.data_dir}")

    def lose_entry(self, member, text):
        for segment in self.segments(member):
            at = segment.read_bytes().find(text.encode())
            if at >= 0:
                return flip(segment, at)
        raise AssertionError(f"{text} is in no segment")

    def test_every_kind_of_damage_to_the_store(self):
        def files(member, pattern):
            """Without the snapshot that a former leader may still offer, because damage there does not count."""
            sets = [path for path in (member.data_dir / "member/store").iterdir() if path.name.isdigit()]
            return sorted(path for folder in sets for path in folder.glob(f"db/{pattern}"))

        def tables(member):
            return files(member, "*.table")

        def flip_in_a_table(member):
            # This also removes tables that do not count, which a kill during a flush or merge leaves behind.
            told = self.verify(member)
            self.assertEqual(told.returncode, 0, told.stdout + told.stderr)
            table = max(tables(member), key=lambda path: path.stat().st_size)
            for at in range(50, table.stat().st_size, 997):
                flip(table, at)

        def lose_a_table(member):
            for table in tables(member):  # the newest may not count yet, and the oldest no more
                table.unlink()

        def flip_the_manifest(member):
            for manifest in files(member, "TABLES") + files(member, "TABLES.copy"):
                for at in range(20, manifest.stat().st_size, 200):
                    flip(manifest, at)

        def damage_current(member):
            current = member.data_dir / "member/store/current"
            flip(current, 10)
            flip(current, 4096 + 10)

        def lose_all(member):
            shutil.rmtree(member.data_dir / "member/store")

        with Cluster(extra=CUT_EARLY) as cluster:
            cluster.write(700, "first")
            for number, damage in enumerate([flip_in_a_table, lose_a_table, flip_the_manifest, damage_current,
                                             lose_all]):
                with self.subTest(damage.__name__):
                    member = self.follower(cluster)
                    wait_for(lambda m=member: tables(m) and not files(m, "CURRENT"),
                             "its state is flushed into tables", explain=cluster.logs)
                    member.kill()
                    damage(member)
                    told = self.verify(member)
                    self.assertEqual(told.returncode, 1, told.stdout + told.stderr)
                    self.assertIn("store: DAMAGED", told.stdout)
                    self.assertIn("log:   whole", told.stdout)
                    member.start()
                    cluster.write(300, f"round {number}")
                    self.check_all_hold(cluster, f"round {number}")
                    # It is a full member: the cluster works with it and without another one.
                    other = next(m for m in cluster.members if m is not member and not m.leads())
                    cluster.check_works_without(other, str(number))

    def test_while_it_fetches_it_votes_and_serves_nobody(self):
        with Cluster(extra=CUT_EARLY) as cluster:
            cluster.write(700, "first")
            member = self.follower(cluster)
            wait_for(lambda: list((member.data_dir / "member/store").glob("*/db/*.table")), "its state is flushed")
            cluster.wait_level()  # a member with a longer log would not vote for it
            member.kill()
            others = [m for m in cluster.members if m is not member]
            for other in others:
                other.kill()
            shutil.rmtree(member.data_dir / "member/store")
            # No member can send the state yet. With the damaged member's vote, the only intact member that runs is
            # elected.
            member.start()
            others[0].start()
            wait_for(others[0].leads, "a leader is elected with the damaged member's vote", explain=cluster.logs)
            cluster.put_again("k", "v", on=others[0])
            others[1].start()
            self.check_all_hold(cluster, "first")

    def test_bits_flip_anywhere_in_the_log(self):
        order = random.Random(11)
        with Cluster() as cluster:
            cluster.write(300, "first")
            for number in range(4):
                member = self.follower(cluster)
                member.kill()
                segment = self.segments(member)[0]
                for _ in range(3):
                    flip(segment, order.randrange(8192, 250_000))
                member.start()
                cluster.write(100, f"round {number}")
                self.check_all_hold(cluster, f"round {number}")
                # It already serves earlier, because the lost entries may be part of its state.
                wait_for(lambda m=member: m.metric_is("cairn_log_entries_lost", lambda lost: lost == 0),
                         "the log is whole again", explain=cluster.logs)
                # If no answer came in time, it has cut the entries. A kill could forget that cut.
                member.terminate()
                told = self.verify(member)
                self.assertEqual(told.returncode, 0, told.stdout + told.stderr)
                member.start()
                cluster.wait_healthy()

    def test_a_log_that_is_lost(self):
        with Cluster(extra=CUT_EARLY) as cluster:
            cluster.write(300, "first")
            for number, lose in enumerate([lambda m: self.segments(m)[0].unlink(),
                                           lambda m: (m.data_dir / "member/wal/log").unlink(),
                                           lambda m: shutil.rmtree(m.data_dir / "member/wal")]):
                member = self.follower(cluster)
                member.kill()
                lose(member)
                told = self.verify(member)
                self.assertEqual(told.returncode, 1, told.stdout + told.stderr)
                self.assertIn("log:   DAMAGED", told.stdout)
                rejoins = member.log_text().count("until a leader has readmitted it")
                member.start()
                self.wait_readmitted(cluster, member)
                self.assertGreater(member.log_text().count("until a leader has readmitted it"), rejoins)
                cluster.write(100, f"round {number}")
                self.check_all_hold(cluster, f"round {number}")
                # It votes and acknowledges again.
                other = next(m for m in cluster.members if m is not member and not m.leads())
                cluster.check_works_without(other, str(number))

    def test_a_cluster_that_was_grown_from_one_member_repairs_itself(self):
        with GrowingCluster(size=1, extra=CUT_EARLY) as cluster:
            cluster.write(100, "first")
            for name in ("m2", "m3"):
                cluster.join(name)
            cluster.wait_voting(3)
            cluster.write(700, "second")
            first, _, third = cluster.members
            for member, lost in ((third, "wal"), (first, "store"), (first, "wal")):
                with self.subTest(f"{member.name} loses {lost}"):
                    member.kill()
                    shutil.rmtree(member.data_dir / "member" / lost)
                    self.assertIn("it fetches what it lacks from the others", self.verify(member).stdout)
                    member.start()
                    cluster.write(100, f"{member.name} {lost}")
                    self.check_all_hold(cluster, f"{member.name} {lost}")
                    self.wait_readmitted(cluster, member)

    def test_a_member_alone_says_what_is_damaged_and_does_not_start(self):
        with Cluster(size=1, extra=CUT_EARLY) as cluster:
            cluster.write(300, "first")
            member = cluster.members[0]
            member.kill()
            flip(self.segments(member)[0], 8192 + 20)
            flip(self.segments(member)[0], 20)
            member.start()
            cluster.wait_healthy()  # both copies of the head are intact
            member.kill()
            (member.data_dir / "member/wal/log").unlink()
            member.start()
            self.assertEqual(member.process.wait(PATIENCE_S), 1)
            self.assertIn("the log is gone", member.log_text())

    def test_a_member_alone_needs_no_data_of_what_its_state_holds(self):
        flushes = "etcd_disk_backend_commit_duration_seconds_count"
        with Cluster(size=1) as cluster:
            cluster.write(150, "first")
            member = cluster.members[0]
            before = member.metric(flushes)
            cluster.etcdctl("defrag")
            wait_for(lambda: member.metric(flushes) > before, "the state is durable", explain=cluster.logs)
            member.terminate()
            self.lose_entry(member, "first 5 x")
            told = self.verify(member)
            self.assertEqual(told.returncode, 1, told.stdout + told.stderr)
            self.assertIn("the data of 1 entries is lost", told.stdout)
            self.assertIn("needs nothing from anybody", told.stdout)
            member.start()
            wait_for(lambda: member.metric_is("cairn_log_entries_lost", lambda lost: lost == 0), "the log is cut",
                     explain=cluster.logs)
            member.terminate()  # before the log would write the cut by itself
            told = self.verify(member)
            self.assertEqual(told.returncode, 0, told.stdout + told.stderr)
            member.start()
            self.check_all_hold(cluster, "first")

    def test_an_identity_file_is_mended_by_its_copy(self):
        with Cluster(size=1) as cluster:
            member = cluster.members[0]
            cluster.put("k", "v")
            for name in ("identity", "identity.copy"):
                member.kill()
                flip(member.data_dir / "member" / name, 20)
                told = self.verify(member)
                self.assertEqual(told.returncode, 1, told.stdout + told.stderr)
                self.assertIn("identity: DAMAGED", told.stdout)
                member.start()
                cluster.wait_healthy()
                self.assertEqual(cluster.get("k"), "v")
            member.kill()
            self.assertEqual(self.verify(member).returncode, 0)
            for name in ("identity", "identity.copy"):
                flip(member.data_dir / "member" / name, 20)
            told = self.verify(member)
            self.assertEqual(told.returncode, 1, "damage, and no mistake of the caller's")
            self.assertIn("identity", told.stderr)


if __name__ == "__main__":
    unittest.main()
