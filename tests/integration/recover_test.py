#!/usr/bin/env python3
"""A majority is lost for good. The survivor becomes a new cluster and reports what may be lost."""

import contextlib
import json
import os
import re
import shutil
import subprocess
import unittest

from cluster import BINARY, CUT_EARLY, PATIENCE_S, Cluster, run_cairn, wait_for
from membership_test import GrowingCluster
from writer import Connection

PRODUCTION = True


def put_once(member, values):
    with contextlib.closing(Connection(member.client, PATIENCE_S)) as connection:
        for key, value in values.items():
            connection.put(key, value)


class Recover(unittest.TestCase):
    def lose_majority(self, cluster):
        survivor, *others = cluster.members
        put_once(survivor, {f"k{i}": str(i) for i in range(50)})
        cluster.wait_level()
        cluster.kill()
        return survivor, others

    def alone(self, member):
        """Starts it in the way that an operator does afterwards."""
        member.extra = [f for f in member.extra if not f.startswith("--force")]
        member.flags = lambda flags=[f for f in member.flags() if not f.startswith("--initial-cluster=")]: flags

    def check_alone(self, cluster, survivor):
        cluster.wait_healthy([survivor])
        self.assertEqual(cluster.get("k49", on=survivor), "49")
        cluster.put("after", "1", on=survivor)
        members = cluster.etcdctl("member", "list", on=survivor).strip().splitlines()
        self.assertEqual(len(members), 1, members)
        self.assertIn(survivor.name, members[0])

    def test_recover_tells_before_it_does_anything(self):
        with Cluster() as cluster:
            survivor, others = self.lose_majority(cluster)
            told = run_cairn("recover", f"--data-dir={survivor.data_dir}")
            self.assertEqual(told.returncode, 1, told.stderr)
            for part in ("What may be lost", "at term", "with revision 51 and 50 keys", "Nothing was changed",
                         "Never start them again", *(f"{m.name} {m.peer_url()}" for m in others)):
                self.assertIn(part, told.stdout)
            # Nothing was changed: the cluster is still the old one.
            for member in cluster.members:
                member.start()
            cluster.wait_healthy()
            for member in cluster.members:
                member.kill()

            done = run_cairn("recover", f"--data-dir={survivor.data_dir}", "--yes")
            self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
            self.assertIn("cairn member update", done.stdout.splitlines()[-1])
            self.alone(survivor)
            survivor.start()
            self.check_alone(cluster, survivor)
            # The new cluster ignores the old members, whatever they do.
            others[0].start()
            others[1].start()
            cluster.wait_healthy(others)
            cluster.put_again("theirs", "1", on=others[0])
            self.assertEqual(cluster.get("theirs", on=survivor), "")
            self.assertEqual(cluster.get("after", on=others[0]), "")
            again = run_cairn("recover", f"--data-dir={survivor.data_dir}")
            self.assertEqual(again.returncode, 2, "a member runs in it")

    def test_a_second_time_the_members_stay_and_the_identity_changes(self):
        with Cluster() as cluster:
            survivor, _ = self.lose_majority(cluster)
            self.assertEqual(run_cairn("recover", f"--data-dir={survivor.data_dir}", "--yes").returncode, 0)
            survivor.start()  # with its usual flags
            self.check_alone(cluster, survivor)
            survivor.kill()
            lineage = survivor.data_dir / "member/lineage"
            before = lineage.read_bytes()
            again = run_cairn("recover", f"--data-dir={survivor.data_dir}", "--yes")
            self.assertEqual(again.returncode, 0)
            self.assertIn("the only one already", again.stdout)
            self.assertNotEqual(lineage.read_bytes(), before)
            survivor.start()
            cluster.wait_healthy([survivor])

    def test_others_without_data_do_not_begin_a_second_cluster(self):
        with Cluster() as cluster:
            survivor, others = self.lose_majority(cluster)
            self.assertEqual(run_cairn("recover", f"--data-dir={survivor.data_dir}", "--yes").returncode, 0)
            survivor.start()
            self.check_alone(cluster, survivor)
            # New disks with the old flags. Together these members would be an empty majority of the old cluster.
            for member in others:
                shutil.rmtree(member.data_dir)
                refused = run_cairn("server", *member.flags())
                self.assertEqual(refused.returncode, 1, refused.stderr)
                self.assertIn(f"cairn member add {member.name} ", refused.stderr.splitlines()[-1])
                self.assertFalse(member.data_dir.exists())

    def test_force_new_cluster(self):
        with Cluster() as cluster:
            survivor, _ = self.lose_majority(cluster)
            survivor.extra = [*survivor.extra, "--force-new-cluster"]
            survivor.start()
            self.check_alone(cluster, survivor)
            self.assertIn("What may be lost", survivor.log_text())
            survivor.kill()
            survivor.start()
            self.check_alone(cluster, survivor)

    def test_who_was_added_after_a_forced_start_stays_whatever_the_process_does(self):
        with GrowingCluster(1, extra=(*CUT_EARLY, "--force-new-cluster")) as cluster:
            first = cluster.members[0]
            for name in ("m2", "m3"):
                member = cluster.new_member(name)
                member.extra.remove("--force-new-cluster")
                wait_for(lambda m=member: cluster.try_add(m), f"{name} is added", explain=cluster.logs)
                cluster.members.append(member)
                member.start()
                cluster.wait_healthy()
            cluster.wait_caught_up(2)
            others = cluster.members[1:]
            # The member falls behind the start of the others' log. So it needs their snapshot.
            first.pause()
            leader = wait_for(lambda: next((m for m in others if m.leads()), None), "the others go on",
                              explain=cluster.logs)
            cluster.write(900, "meanwhile", on=leader)
            cluster.put_again("k49", "last", on=leader)
            revision = json.loads(cluster.etcdctl("get", "k49", "-w", "json", on=leader))["header"]["revision"]
            first.resume()
            wait_for(lambda: "a snapshot is put in use" in first.log_text(), "the snapshot", explain=cluster.logs)

            def check():
                cluster.wait_healthy()
                for member in cluster.members:
                    self.assertEqual(cluster.get("k49", on=member), "last")
                    self.assertEqual(len(cluster.etcdctl("member", "list", on=member).strip().splitlines()), 3)
                status = cluster.etcdctl("get", "k49", "-w", "json", on=first)
                self.assertGreaterEqual(json.loads(status)["header"]["revision"], revision)
            check()
            # A supervisor restarts the process with the same flags.
            first.kill()
            first.start()
            check()
            self.assertIn("--force-new-cluster is ignored", first.log_text())

    def test_a_member_alone_that_lost_what_its_state_lacks(self):
        with Cluster(size=1) as cluster:
            member = cluster.members[0]
            put_once(member, {f"k{i}": f"value {i};" for i in range(50)})
            member.kill()
            [segment] = [p for p in member.data_dir.glob("member/wal/*.wal") if b"value 40;" in p.read_bytes()]
            at = segment.read_bytes().find(b"value 40;")
            with open(segment, "r+b") as file:
                file.seek(at)
                file.write(b"?")
            member.start()
            wait_for(lambda: "there is no other member to ask" in member.log_text(), "it says so", explain=cluster.logs)
            self.assertEqual(wait_for(lambda: member.status("/health"), "it answers", explain=cluster.logs), 503)
            member.kill()
            done = run_cairn("recover", f"--data-dir={member.data_dir}", "--yes")
            self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
            self.assertIn("are lost here", done.stdout)
            self.assertEqual(run_cairn("verify", f"--data-dir={member.data_dir}").returncode, 0)
            self.alone(member)
            member.start()
            cluster.wait_healthy()
            self.assertEqual(cluster.get("k39"), "value 39;")
            self.assertEqual(cluster.get("k40"), "")
            cluster.put("after", "1")

    def test_a_copy_goes_on_elsewhere_and_members_join_it_there(self):
        with GrowingCluster(1) as cluster:
            original = cluster.members[0]
            cluster.put("k", "v")
            original.kill()
            copy = cluster.new_member("copy")
            copy.name, copy.extra = original.name, list(original.extra)
            shutil.copytree(original.data_dir, copy.data_dir)
            done = run_cairn("recover", f"--data-dir={copy.data_dir}", "--yes",
                             f"--initial-advertise-peer-urls={copy.peer_url()}")
            self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
            self.assertIn(f"look for it at {copy.peer_url()}", done.stdout)
            original.start()
            copy.start()
            cluster.wait_healthy([original, copy])
            cluster.members = [copy]
            try:
                cluster.join("m2")
                cluster.wait_healthy()
                joined = cluster.members[1]
                self.assertEqual(cluster.get("k", on=joined), "v")
                # Both clusters have the same founder, but this directory does not belong to the original.
                joined.kill()
                flags = [flag for flag in joined.flags() if not flag.startswith("--initial-cluster")]
                refused = run_cairn("server", *flags, f"--initial-cluster={original.name}={original.peer_url()}")
                self.assertEqual(refused.returncode, 1, refused.stderr)
                self.assertIn("the flags name none of these places", refused.stderr)
            finally:
                cluster.members.append(original)
            self.assertEqual(len(cluster.etcdctl("member", "list", on=original).splitlines()), 1)

    def test_new_members_replay_the_log_of_a_survivor_that_was_no_founder(self):
        def agreed(member):
            return re.findall(r'has agreed on a version of its formats","version":(\d+)', member.log_text())

        with GrowingCluster(1) as cluster:
            founder = cluster.members[0]
            newest = wait_for(lambda: agreed(founder), "the founder agrees with itself")[-1]
            survivor = cluster.join("m2")
            cluster.wait_caught_up(1)
            cluster.put("k", "v")
            cluster.wait_level()
            survivor.terminate()  # so its own state needs no replay
            founder.kill()
            cluster.members = [survivor]
            done = run_cairn("recover", f"--data-dir={survivor.data_dir}", "--yes")
            self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
            survivor.start()
            cluster.wait_healthy()
            newcomer = cluster.join("m3")
            cluster.wait_healthy()
            self.assertEqual(cluster.get("k", on=newcomer), "v")
            self.assertIn(newest, agreed(newcomer))
            # To its operator this is a new cluster, so the flags may call these two its founders.
            cluster.wait_caught_up(1)
            for member in cluster.members:
                member.kill()
                member.extra = [flag for flag in member.extra if flag != "--initial-cluster-state=existing"]
                member.initial_cluster = newcomer.initial_cluster
                member.start()
            cluster.wait_healthy()
            # With another cluster's addresses, a copy of either directory would vote beside its original.
            for member in cluster.members:
                member.kill()
                member.initial_cluster = "m2=http://127.0.0.1:1,m3=http://127.0.0.1:2"
                member.start()
                self.assertEqual(member.process.wait(timeout=60), 1)
                self.assertIn("the flags name none of these places", member.log_text())

    def test_a_log_that_is_elsewhere_is_not_taken_for_lost(self):
        with Cluster() as cluster:
            survivor = cluster.members[0]
            survivor.kill()
            survivor.data_dir.joinpath("member/wal").rename(cluster.folder / "elsewhere")
            told = run_cairn("recover", f"--data-dir={survivor.data_dir}", "--yes")
            self.assertEqual(told.returncode, 1, told.stdout)
            self.assertIn("--wal-dir", told.stderr)
            self.assertEqual(run_cairn("verify", f"--data-dir={survivor.data_dir}").returncode, 1)
            there = run_cairn("verify", f"--data-dir={survivor.data_dir}", f"--wal-dir={cluster.folder / 'elsewhere'}")
            self.assertEqual(there.returncode, 0, there.stdout)

    def test_a_folder_that_is_none_and_a_state_that_is_lost(self):
        with Cluster() as cluster:
            survivor, _ = self.lose_majority(cluster)
            self.assertEqual(run_cairn("recover", "--data-dir=/nonexistent").returncode, 2)
            (survivor.data_dir / "member/store/current").unlink()
            without_log = cluster.folder / "without-log"
            shutil.copytree(survivor.data_dir, without_log)
            next((without_log / "member/wal").glob("*.wal")).write_bytes(b"no segment")
            told = run_cairn("recover", f"--data-dir={without_log}", "--yes")
            self.assertEqual(told.returncode, 1, told.stdout)
            self.assertIn("cannot be the survivor", told.stderr)
            # The log still contains everything.
            told = run_cairn("recover", f"--data-dir={survivor.data_dir}", "--yes")
            self.assertEqual(told.returncode, 0, told.stderr)
            self.assertIn("with revision 51 and 50 keys", told.stdout)
            self.alone(survivor)
            survivor.start()
            self.check_alone(cluster, survivor)

    def test_who_may_not_look_into_the_folder_is_told_so(self):
        if os.geteuid() != 0:
            self.skipTest("only root can be somebody else")
        with Cluster(size=1) as cluster:
            member = cluster.members[0]
            member.kill()
            member.data_dir.chmod(0o755)  # the files inside still belong to their owner
            cluster.folder.chmod(0o755)
            binary = shutil.copy(BINARY, cluster.folder)
            for command in ("verify", "recover", "server"):
                told = subprocess.run(["setpriv", "--reuid=65534", "--regid=65534", "--clear-groups", binary, command,
                                       f"--data-dir={member.data_dir}"], capture_output=True, text=True, check=False)
                self.assertEqual(told.returncode, 1, told.stderr)
                self.assertIn("Permission denied", told.stderr)
                self.assertIn("run this as the user that the member runs as", told.stderr)


if __name__ == "__main__":
    unittest.main()
