#!/usr/bin/env python3
"""Members without data: some start for the first time, in any order, and others have lost all their data."""

import shutil
import socket
import unittest

from cluster import PATIENCE_S, Cluster, free_ports, run_cairn, wait_for
from membership_test import GrowingCluster

PRODUCTION = True


class LateCluster(Cluster):
    """Starts two of its three members. It cannot be closed before the third has told its version."""

    def __init__(self):
        super().__init__(production=False)

    def start(self):
        for member in self.members[:2]:
            member.start()
        self.wait_healthy(self.members[:2])


class FirstStart(unittest.TestCase):
    def wait_refused(self, cluster, member, *words):
        self.assertEqual(member.process.wait(PATIENCE_S), 1, cluster.logs())
        last = member.log_text().splitlines()[-1]
        for word in words:
            self.assertIn(word, last)

    def wait_waiting(self, cluster, member):
        wait_for(lambda: f"cairn member replace {member.name}" in member.log_text(), "it waits", explain=cluster.logs)
        self.assertFalse(member.healthy())

    def wait_promising(self, cluster, member):
        def promising():
            try:
                return member.metric("cairn_pleading") == 0
            except OSError:
                return False
        wait_for(promising, f"{member.name} is readmitted", explain=cluster.logs)

    def test_who_has_lost_its_whole_directory_does_not_come_back_as_new(self):
        with Cluster() as cluster:
            cluster.put("k", "v")
            lost, away = cluster.followers()
            lost.kill()
            shutil.rmtree(lost.data_dir)
            lost.start()
            self.wait_waiting(cluster, lost)
            # The other remaining member cannot help either: it may lack entries that the lost member has acknowledged.
            leader = cluster.leader()
            lost.kill()
            away.pause()
            leader.kill()
            away.resume()
            lost.log.unlink()
            lost.start()
            self.wait_waiting(cluster, lost)
            leader.start()
            cluster.wait_healthy([leader, away])
            # etcd's commands solve the problem too, while it waits.
            listed = cluster.etcdctl("member", "list", on=away).splitlines()
            member_id = next(line.split(",")[0] for line in listed if lost.name in line)
            cluster.etcdctl_until_it_passes("member", "remove", member_id, on=away)
            added = cluster.etcdctl_until_it_passes("member", "add", lost.name, f"--peer-urls={lost.peer_url()}",
                                                    on=away)
            self.assertEqual(added.returncode, 0, added.stderr)
            cluster.wait_healthy()
            self.assertEqual(cluster.get("k", on=lost), "v")

    def test_who_starts_much_later_than_the_others_becomes_a_full_member(self):
        with LateCluster() as cluster:
            cluster.write(49, "v")
            cluster.put("k49", "v")
            first, _, late = cluster.members
            late.start()
            cluster.wait_healthy()
            self.wait_promising(cluster, late)
            self.assertEqual(cluster.get("k49", on=late), "v")
            # With this member, the cluster can lose another one.
            first.kill()
            wait_for(lambda: any(m.leads() for m in cluster.running()), "a leader", explain=cluster.logs)
            cluster.put("after", "1", on=late)
            first.start()
            cluster.wait_healthy()

    def test_who_finds_nobody_begins_with_the_first_who_comes(self):
        cluster = Cluster(production=False)
        first, second, third = cluster.members
        try:
            first.start()
            wait_for(lambda: "begins once a majority" in first.log_text(), "it waits", explain=cluster.logs)
            self.assertFalse(first.healthy())
            self.assertNotIn("ready to serve client requests", first.log_text())
            third.start()
            cluster.wait_healthy([first, third])
            wait_for(lambda: "ready to serve client requests" in first.log_text(), "it serves", explain=cluster.logs)
            self.assertNotIn("readmit", first.log_text() + third.log_text())
            second.start()
            cluster.wait_healthy()
            self.wait_promising(cluster, second)
        finally:
            cluster.end()

    def test_two_of_whom_one_has_lost_its_directory_elect_nobody(self):
        with Cluster() as cluster:
            cluster.put("k", "old")
            lost, lacks = cluster.followers()
            holds = cluster.leader()
            lacks.kill()
            cluster.put("k", "new", on=holds)
            holds.kill()
            lost.kill()
            shutil.rmtree(lost.data_dir)
            lost.log.unlink()  # its first start may have logged the lines that the test waits for
            lost.start()
            wait_for(lambda: "begins once a majority" in lost.log_text(), "it waits", explain=cluster.logs)
            lacks.start()
            # That member may not know the other's name yet, but it knows that the cluster has already started.
            wait_for(lambda: any(words in lost.log_text() for words in ("has been started before", "is to readmit it")),
                     "it is not taken for a new one", explain=cluster.logs)
            holds.start()
            cluster.wait_healthy([holds, lacks])
            self.assertEqual(cluster.get("k", on=lacks), "new")

    def test_members_with_an_address_begin_only_together(self):
        cluster = Cluster(production=False, extra=["--address=127.0.0.1", *(
            f"--listen-{port}-urls=none" for port in ("s3", "zookeeper", "mount", "metrics"))])
        self.addCleanup(cluster.end)
        *early, last = cluster.members
        for member in early:
            member.start()
        for member in early:
            wait_for(lambda m=member: f'"no-answer":"{last.name}"' in m.log_text() or m.healthy(),
                     "it has heard the other", explain=cluster.logs)
            self.assertFalse(member.healthy())
        last.start()
        cluster.wait_healthy()

    def test_a_member_that_begins_anew_does_not_elect_an_old_one(self):
        with Cluster() as cluster:
            old, founder, waiting = cluster.members
            wait_for(lambda: "ready to serve client requests" in founder.log_text(), "its name is published")
            # A commit index reaches the disk with the next entry.
            for value in ("older", "old"):
                cluster.put_again("k", value, on=old)
            for member in cluster.members:
                member.kill()
            waiting.extra.append("--initial-cluster-needs-all")  # it answers the founder, but never votes
            for member in (founder, waiting):
                shutil.rmtree(member.data_dir)
                member.start()
            self.wait_promising(cluster, founder)
            waiting.kill()
            old.start()
            wait_for(lambda: "its vote does not count" in old.log_text() or old.leads(), "an election",
                     explain=cluster.logs)
            self.assertFalse(old.leads())

    def test_a_first_member_that_lost_its_directory_ends_when_the_others_find_it(self):
        with GrowingCluster(1) as cluster:
            first = cluster.members[0]
            for name in ("m2", "m3"):
                cluster.join(name)
            cluster.put("k", "v")
            # Only a voter can lead. Once both others can, they are a majority without this one.
            others = cluster.members[1:]
            for other in others:
                identity = cluster.hex_id(other)
                wait_for(lambda: cluster.etcdctl("move-leader", identity, check=False).returncode == 0,
                         f"{other.name} votes", explain=cluster.logs)
            first.kill()
            shutil.rmtree(first.data_dir)
            for _ in range(2):  # with its usual flags, which name only itself
                first.start()
                self.assertEqual(first.process.wait(PATIENCE_S), 3, cluster.logs())
                self.assertIn("cairn member replace m1", first.log_text())
            self.assertIn("had lost its data", first.log_text().splitlines()[-1])
            cluster.wait_healthy(others)
            self.assertEqual(cluster.get("k", on=others[0]), "v")

    def test_a_cluster_of_its_own_does_not_serve_for_the_one_that_it_is_to_join(self):
        with GrowingCluster(1) as cluster:
            cluster.put("precious", "data")
            stray = cluster.new_member("m2")
            # The operator forgot this flag and --initial-cluster.
            stray.extra.remove("--initial-cluster-state=existing")
            cluster.members.append(stray)
            stray.start()
            cluster.wait_healthy()
            self.assertEqual(cluster.get("precious", on=stray), "")
            stray.kill()
            cluster.add(stray)
            stray.extra.append("--initial-cluster-state=existing")
            stray.start()
            self.wait_refused(cluster, stray, "holds a cluster of its own", "with an empty directory")
            shutil.rmtree(stray.data_dir)
            stray.start()
            cluster.wait_healthy()
            self.assertEqual(cluster.get("precious", on=stray), "data")

    def test_strangers_at_an_old_members_address_do_not_stop_who_holds_data(self):
        with GrowingCluster(1) as cluster, Cluster(size=1) as strangers:
            first = cluster.members[0]
            cluster.put("precious", "data")
            gone = cluster.join("m2")
            cluster.wait_healthy()  # a member that is removed before it has its identity fails to start
            cluster.remove(gone, on=first)
            wait_for(lambda: not gone.running(), "it has left", explain=cluster.logs)
            cluster.members.remove(gone)
            first.kill()
            first.initial_cluster = f"m1={first.peer_url()},m2={strangers.members[0].peer_url()}"
            first.extra.append("--initial-cluster-state=existing")
            first.start()
            wait_for(lambda: "names a member of cluster" in first.log_text(), "it warns", explain=cluster.logs)
            cluster.wait_healthy()
            self.assertEqual(cluster.get("precious"), "data")

    def test_a_file_that_hides_which_cluster_to_join_is_refused(self):
        with GrowingCluster(1) as cluster:
            new = cluster.new_member("m2")
            cluster.add(new)
            file = cluster.folder / "m2.yml"
            file.write_text(f"name: m2\ndata-dir: {new.data_dir}\nlisten-peer-urls: http://{new.peer}\n")
            told = run_cairn("server", f"--config-file={file}", environment={
                "ETCD_NAME": "m2", "ETCD_INITIAL_CLUSTER": new.initial_cluster,
                "ETCD_INITIAL_CLUSTER_STATE": "existing"})
            self.assertEqual(told.returncode, 2, told.stderr)
            self.assertIn("initial-cluster-state: existing", told.stderr)
            self.assertFalse(new.data_dir.exists())

    def test_a_first_start_that_finds_an_address_in_use_leaves_no_mark(self):
        cluster = Cluster(size=1, production=False)
        member = cluster.members[0]
        try:
            for taken in (member.peer, member.client):
                with socket.create_server(("127.0.0.1", int(taken.partition(":")[2]))):
                    member.start()
                    self.wait_refused(cluster, member, taken)
            member.client, member.peer = (f"127.0.0.1:{port}" for port in free_ports(2))
            member.initial_cluster = f"{member.name}=http://{member.peer}"
            member.start()
            cluster.wait_healthy()
        finally:
            cluster.end()

    def test_a_first_start_that_broke_off_is_gone_on_with(self):
        with LateCluster() as cluster:
            late = cluster.members[2]
            for _ in range(5):
                late.start()
                wait_for(lambda: late.data_dir.exists() or not late.running(), "it has begun", explain=cluster.logs)
                late.kill()
            late.start()
            wait_for(lambda: not late.running() or late.healthy(), "it is there", explain=cluster.logs)
            self.assertTrue(late.running(), cluster.logs())
            self.wait_promising(cluster, late)


class LogElsewhere(unittest.TestCase):
    def test_a_place_that_would_mix_the_log_with_other_things_is_refused(self):
        with Cluster(size=1) as cluster:
            member = cluster.members[0]
            cluster.put("k", "v")
            member.kill()
            link = cluster.folder / "link"
            link.symlink_to(cluster.folder)
            for wrong in (cluster.folder, member.data_dir, member.data_dir / "member/store", link,
                          member.data_dir / "member/.."):
                for command in ("verify", "recover", "server"):
                    told = run_cairn(command, f"--data-dir={member.data_dir}", f"--wal-dir={wrong}")
                    self.assertEqual(told.returncode, 2, f"{command} {wrong}: {told.stdout} {told.stderr}")
                    self.assertIn("--wal-dir", told.stderr)
            told = run_cairn("verify", f"--data-dir={member.data_dir}")
            self.assertEqual(told.returncode, 0, told.stdout + told.stderr)

    def test_a_link_to_what_is_not_mounted_is_no_lost_log(self):
        with Cluster() as cluster:
            cluster.put("k", "v")
            member = cluster.followers()[0]
            member.kill()
            wal = member.data_dir / "member/wal"
            mounted = cluster.folder / "mounted"
            wal.rename(mounted)
            wal.symlink_to(mounted)
            self.assertEqual(run_cairn("verify", f"--data-dir={member.data_dir}").returncode, 0)
            away = cluster.folder / "away"
            mounted.rename(away)
            for command in (("verify",), ("recover", "--yes")):
                told = run_cairn(command[0], f"--data-dir={member.data_dir}", *command[1:])
                self.assertEqual(told.returncode, 1, told.stdout + told.stderr)
                self.assertIn("cannot look into the log's folder", told.stderr)
            member.start()
            self.assertNotEqual(member.process.wait(PATIENCE_S), 0, cluster.logs())
            self.assertIn("cannot look into the log's folder", member.log_text())
            self.assertTrue(wal.is_symlink())
            away.rename(mounted)
            member.start()
            cluster.wait_healthy()
            self.assertEqual(run_cairn("verify", f"--data-dir={member.data_dir}").returncode, 2, "it runs")

    def test_the_log_of_another_member_is_refused(self):
        with Cluster() as cluster:
            cluster.put("k", "v")
            swapped = cluster.followers()
            logs = [cluster.folder / f"log-of-{member.name}" for member in swapped]
            for member, log in zip(swapped, logs):
                member.kill()
                (member.data_dir / "member/wal").rename(log)
            own = [list(member.extra) for member in swapped]
            for member, extra, log in zip(swapped, own, reversed(logs)):
                member.extra = [*extra, f"--wal-dir={log}"]
                member.start()
                self.assertNotEqual(member.process.wait(PATIENCE_S), 0, cluster.logs())
                self.assertIn(f"is not that of member \\\"{member.name}\\\"", member.log_text())
                for command in (("verify",), ("recover", "--yes")):
                    told = run_cairn(command[0], f"--data-dir={member.data_dir}", f"--wal-dir={log}", *command[1:])
                    self.assertEqual(told.returncode, 1, told.stdout + told.stderr)
                    self.assertIn("is not that of member", told.stderr)
            for member, extra, log in zip(swapped, own, logs):
                member.extra = [*extra, f"--wal-dir={log}"]
                member.start()
            cluster.wait_healthy()
            self.assertEqual(cluster.get("k", on=swapped[0]), "v")

    def test_a_log_in_a_folder_with_other_things_is_put_aside_alone(self):
        with Cluster() as cluster:
            cluster.put("k", "v")
            member = cluster.followers()[0]
            member.kill()
            shared = cluster.folder / "shared"
            (member.data_dir / "member/wal").rename(shared)
            (shared / "accounts.db").write_text("of others")
            member.extra = [*member.extra, f"--wal-dir={shared}"]
            for _ in range(3):
                next(shared.glob("*.wal")).write_bytes(b"no segment")
                member.start()
                cluster.wait_healthy()
                wait_for(lambda: not (shared / "wal.plea").exists(), "it is readmitted", explain=cluster.logs)
                self.assertEqual((shared / "accounts.db").read_text(), "of others")
                member.kill()
            for aside in ("wal.damaged", "wal.damaged.2", "wal.damaged.3"):
                self.assertEqual(len(list((shared / aside).glob("*.wal"))) > 0, True, aside)
            member.start()
            cluster.wait_healthy()
            self.assertEqual(cluster.get("k", on=member), "v")


if __name__ == "__main__":
    unittest.main()
