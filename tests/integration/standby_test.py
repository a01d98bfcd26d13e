#!/usr/bin/env python3
"""A standby follows a site's backups, and takes over (docs/operating/standby.md). repository_endurance.py has longer
trials."""

import concurrent.futures
import json
import os
import pathlib
import random
import re
import subprocess
import sys
import tempfile
import unittest

import mounts
import needs
from cluster import BINARY, run_cairn, wait_for
from data_nodes import GrowingCluster
from s3_cluster import S3Cluster, aws_environment
from standbys import await_site, back_up, must, use_repository

needs.program("openssl", "openssl")
needs.program("iproute2", "ip")
needs.modules("python3-kazoo", "kazoo")
HINDRANCE = mounts.isolate()
TESTS = pathlib.Path(__file__).resolve().parents[1]
sys.path.append(str(TESTS))

from lives.plan import Move, Plan, Shape

SHAPE = Shape(members=1, data_nodes=2, disks=1, zones=0, connection_loops=0, group_loops=3, repair_after="10m",
              tls=True, users=True, encrypted=True, scheduled_backups=False, short_log=False, leader_lease=False,
              followers=False)


@unittest.skipIf(HINDRANCE, HINDRANCE)
class TwoSites(unittest.TestCase):
    """Each has its own network, TLS, users, coding, encryption, and writers on all services.

    This is one fixed life of `./x lives`, whose steps in tests/lives/steps/sites.py also run with random shapes."""

    def test_a_site_is_destroyed_and_the_next_switches_there_and_back(self):
        rounds = [[Move("code", 5)], [Move("fail_over", 1)], [Move("code", 5)], [Move("switch_and_back", 1)]]
        with tempfile.TemporaryDirectory() as folder:
            plan = pathlib.Path(folder, "plan.json")
            plan.write_text(Plan(1, SHAPE, rounds).to_json())
            life = subprocess.run([sys.executable, "-Bm", "lives", f"--replay={plan}", f"--binary={BINARY}",
                                   f"--folder={folder}", "--shorten=0"], cwd=TESTS, capture_output=True, text=True,
                                  check=False)
        self.assertEqual(life.returncode, 0, life.stdout + life.stderr)
        self.assertIn("0 steps skipped", life.stdout)
        self.assertIn("1 lives with stripes", life.stdout)


class Standbys(unittest.TestCase):
    def setUp(self):
        self.first, self.bodies = self.enterContext(S3Cluster(size=1)), {}
        self.first.client().put("bucket").ok()

    def write(self, site, name):
        """A key and an object. The key is large enough for later backups to be links."""
        self.bodies[name] = random.Random(name).randbytes(20_000).hex()
        site.put_again(name, self.bodies[name])
        site.client().put(f"bucket/{name}", self.bodies[name].encode()).ok()

    def follower(self, flags, backup):
        site = self.enterContext(S3Cluster(size=1))
        site.key = self.first.key
        must(site, "standby", "follow", "--yes", *flags)
        await_site(site, "standby", backup)
        return site

    def promote(self, site, *flags, has):
        self.assertIn("may be LOST", must(site, "standby", "promote", "--yes", *flags))
        site.wait_serving()
        wanted = {name: self.bodies[name] for name in has}
        self.assertTrue(site.get_prefix("") == wanted)
        s3 = site.client()
        self.assertTrue({name: s3.read(f"bucket/{name}").decode() for name in s3.keys("bucket")} == wanted)

    def bucket_for_backups(self):
        """Of another cluster. Returns the flags."""
        target, credentials = self.enterContext(S3Cluster(size=1)), self.first.folder / "backup.env"
        target.client().put("backups").ok()
        credentials.write_text("".join(f"{name}={value}\n"
                                       for name, value in aws_environment(target.key, target.folder).items()))
        return [f"--repository={target.url()}/backups/site", f"--credentials-file={credentials}"]

    def outlast_base(self, standby, flags, base):
        standby.kill()
        self.first.etcdctl("del", "deleted")
        self.first.client().delete("bucket/deleted").ok()
        must(self.first, "backup", "--full", *flags)
        for words in (f"release {base}", "prune --keep=last=1 --yes"):
            self.assertEqual(run_cairn("repository", *words.split(), *flags).returncode, 0)
        left = json.loads(run_cairn("repository", "ls", "--json", *flags).stdout)["backups"]
        self.assertEqual([int(backup["backup"]) for backup in left], [base + 1])
        standby.members[0].start()
        await_site(standby, "standby", base + 1)

    def damage_stage(self, standby):
        """No backup's changes make it read these bytes."""
        member = standby.members[0]
        member.kill()
        with open(max(member.data_dir.glob("member/standby/1/*/db/*.values"), key=os.path.getsize), "r+b") as file:
            file.seek(10_000)
            file.write(b"damage")
        member.start()
        wait_for(lambda: "a staged store is damaged" in member.log_text(), "it sees the damage", explain=standby.logs)

    def test_it_begins_with_a_backup_that_has_left_out_the_trash(self):
        flags = [f"--repository={self.first.folder}/backups"]
        for name in ("deleted", "kept"):
            self.write(self.first, name)
        self.first.etcdctl("del", "deleted")
        self.first.client().delete("bucket/deleted").ok()
        base = back_up(self.first, flags)
        standby = self.follower(flags, base)
        standby.wait_objects(lambda objects: not objects["missing_copies"], "the trash needs no copy")
        self.write(self.first, "later")
        self.first.client().delete("bucket/later").ok()
        await_site(standby, "standby", back_up(self.first, flags))
        standby.wait_objects(lambda objects: not objects["missing_copies"], "the trash needs no copy")
        self.promote(standby, f"--backup={base}", has=["kept"])
        standby.wait_whole()

    def refuses(self, site, words, why):
        done = site.cairn("standby", *words)
        self.assertEqual(done.returncode, 1, done)
        self.assertRegex(done.stderr, why)

    def recover(self, site):
        site.kill()
        done = run_cairn("recover", f"--data-dir={site.members[0].data_dir}", "--yes")
        self.assertEqual(done.returncode, 0, done)
        site.members[0].start()
        return done.stdout

    def test_a_data_node_joins_a_standby_and_gets_copies(self):
        flags = [f"--repository={self.first.folder}/backups"]
        self.write(self.first, "early")
        base, site = back_up(self.first, flags), self.enterContext(GrowingCluster(size=1))
        must(site, "standby", "follow", "--yes", *flags)
        await_site(site, "standby", base)
        node = site.add_node("d1")
        site.wait_disk(node.disks[0], lambda disk: disk["copies"] > 0, "has a copy")

    def test_the_commands_refuse_what_would_lose_data(self):
        first, repository = self.first, self.first.folder / "backups"
        flags = [f"--repository={repository}"]
        self.write(first, "early")
        use_repository(first, flags, "backup-every=5s")
        base = back_up(first, flags)
        site = self.enterContext(S3Cluster(size=1))
        must(site, "settings", "set", "auto-compaction-retention=7h")
        settings = must(site, "settings", "ls")
        key = site.folder / "backup.key"
        key.touch(0o600)
        key.write_text(random.randbytes(32).hex())
        self.refuses(site, ["follow", "--yes", *flags, f"--encryption-key-file={key}"], "not encrypted.*Nothing has")
        site.client().put("locked", headers={"x-amz-bucket-object-lock-enabled": "true"}).ok()
        self.refuses(site, ["follow", "--yes", *flags], "object lock.*Nothing has changed")
        site.client().delete("locked").ok()
        self.assertEqual(must(site, "settings", "ls"), settings)
        site.key = first.key
        must(site, "standby", "follow", "--yes", *flags)
        await_site(site, "standby", base)
        self.assertRegex(must(site, "standby", "rehearse"), r"(?s)would serve the backup.*still a standby")

        self.assertIn("stays a standby", self.recover(site))
        identity = re.search(r"--from=\w+", self.recover(first))[0]
        first.wait_serving()
        use_repository(first, flags, "backup-every=5s")
        self.write(first, "recovered")
        first.client().delete("bucket/early").ok()  # a frozen standby would try to purge this trash
        recovered = back_up(first, flags)
        self.refuses(site, ["promote", "--yes"], f"(?s)another cluster.*{identity}.*still a standby")
        must(site, "standby", "follow", "--yes", identity)
        await_site(site, "standby", recovered)

        site.kill()
        late = random.Random(1).randbytes(1_000_000)
        first.client().put("bucket/late", late).ok()
        must(first, "standby", "hand-over", "--yes")
        pack = max(repository.glob("data/*/*"), key=os.path.getsize)
        sound = pack.read_bytes()
        pack.write_bytes(sound[:500_000] + b"damage" + sound[500_006:])
        site.members[0].start()
        self.refuses(site, ["promote"], "(?s)damaged.*still a standby")
        elsewhere = [f"--repository={first.folder}/elsewhere"]
        back_up(first, elsewhere)
        use_repository(first, elsewhere)
        with concurrent.futures.ThreadPoolExecutor() as pool:
            resumed = pool.submit(must, first, "standby", "resume")
            wait_for(lambda: "of this switch" in first.cairn("status", "--json").stdout, "it misses its repository")
            use_repository(first, flags)
            self.assertIn("This cluster takes writes", resumed.result())
        pack.write_bytes(sound)
        must(first, "standby", "hand-over", "--yes")
        self.assertIn("no write is lost", must(site, "standby", "promote"))
        site.wait_serving()
        self.assertTrue(site.client().read("bucket/late") == late)
        self.assertNotIn("7h", must(site, "settings", "ls"))
        self.refuses(site, ["follow", "--yes", identity], "follow itself")

    def test_two_standbys_follow_in_s3_and_take_over_in_turn(self):
        flags = self.bucket_for_backups()
        self.write(self.first, "early")
        self.write(self.first, "deleted")
        base = back_up(self.first, flags)
        other = self.follower(flags, base)
        self.outlast_base(other, flags, base)
        self.damage_stage(other)

        self.write(self.first, "late")
        late = back_up(self.first, flags)
        use_repository(self.first, flags, "backup-every=1s")
        one = self.follower(flags, late)
        self.promote(one, f"--backup={base + 1}", has=["early"])
        await_site(self.first, "superseded")
        for site, why in ((self.first, "another site has taken over"), (other, "it is a standby")):
            self.assertIn(why, site.etcdctl("put", "k", "v", check=False).stderr)
            for size in (1, 300_000):
                answer = site.client().put("bucket/refused", bytes(size))
                self.assertEqual(answer.outcome(), "503 ServiceUnavailable")
                self.assertIn(why, answer.one("Message"))

        self.write(one, "next")
        must(one, "backup", *flags)
        self.promote(other, has=["early", "next"])


if __name__ == "__main__":
    unittest.main()
