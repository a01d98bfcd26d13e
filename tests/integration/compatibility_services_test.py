#!/usr/bin/env python3
"""Today's program opens what a release has stored in its sharded stores, objects, jobs, file systems, volumes and
pairs, the files of its `cairn init`, and its standbys. compatibility_test.py has the rest."""

import datetime
import json
import re
import time
import unittest

import kept_sites
import mounts
import needs
from cluster import run_cairn, wait_for
from kept_data import recorded
from kept_installation import Installation
from kept_services import COUNTS, Services, body, summary
from s3_client import MIB, etag_of
from standbys import must

needs.program("bubblewrap", "bwrap")
needs.program("fuse3", "fusermount3")

HINDRANCE = mounts.isolate()
ENDED_JOBS_STAY_S = 23 * 3600  # at least
# The entries that the test changes itself.
CHANGED = re.compile("cairn/pair/.*|plain/records null|plain/files/open|shared|first|job_.*")


class Data(unittest.TestCase):
    maxDiff = None

    def test_a_data_directory_opens_whole_and_goes_on(self):
        for record in recorded("services.json"):
            with self.subTest(record), Services(record.parent) as services:
                services.reopen()
                self.assertEqual(services.keys.first_keys(), ["", "h", "p"])
                if "\nid:" not in services.worker.token.read_text():
                    self.replace_the_token(services)
                self.check(services, record, ["files", "log"])

    def replace_the_token(self, services):
        self.assertRegex(run_cairn("worker", *services.worker.flags()).stderr, "token of 0.3.0.*`cairn node add")
        self.assertIn("`cairn node add`", services.cairn("node", "retire-old-tokens", "--yes").stderr)
        services.worker.token.unlink()
        services.add_token(services.worker)

    def test_a_backup_is_restored_whole_and_goes_on(self):
        for record in recorded("restored.json"):
            with self.subTest(record), Services(record.parent) as services:
                services.restore()
                self.check(services, record, ["files"])

    def check(self, services, record, changes):
        """`changes`: the names of those that the data has."""
        expected = json.loads(record.read_text(encoding="utf-8"))
        before = services.read(with_files=not HINDRANCE)
        jobs = expected.pop("jobs")
        self.check_jobs(jobs, before["jobs"])
        for part in expected.keys() & before.keys():
            self.assertEqual(before[part], expected[part], part)
        self.check_the_volumes_past(services.volume)

        newest = int(re.search(r'formats="[^"]*?(\d+)"', services.member.get("/metrics")[1])[1])
        wait_for(lambda: json.loads(services.member.get("/status/report")[1])["format_version"] == newest,
                 "the newest format version is agreed on", explain=services.logs)
        self.keys_go_on(services.keys, before, changes)
        self.objects_go_on(services, changes)
        self.jobs_go_on(services, len(jobs))
        self.pair_goes_on(services, changes)
        services.volume.change("today")
        with self.subTest("the file system"):
            if HINDRANCE:
                self.skipTest(HINDRANCE)
            self.files_go_on(services.files, changes)

        after = services.read(with_files=not HINDRANCE)
        self.assertEqual((after["volume"]["first"], after["volume"]["today"]),
                         (len(changes) + 2, summary(body("today", 600_000))))
        for part, entries in before.items():
            kept = {name: entry for name, entry in entries.items() if not CHANGED.fullmatch(name)}
            self.assertEqual({name: after[part].get(name) for name in kept}, kept, part)
        self.survives_a_crash(services, after)

    def check_jobs(self, expected, found):
        """An ended job is forgotten after a day. Its id has the time of its start."""
        staying = {job: row for job, row in expected.items() if job in found or row[0] == "running" or
                   time.time() < int(job.split("_")[1]) + ENDED_JOBS_STAY_S}
        self.assertEqual(found, staying)

    def check_the_volumes_past(self, volume):
        """Unless the history has ended, or this machine's clock has not got that far."""
        moment = datetime.datetime.fromisoformat(re.search("(?m)^at: (.*)", volume.past.read_text())[1])
        day = datetime.timedelta(days=1)
        if moment < datetime.datetime.now(datetime.UTC) < moment + volume.KEEP - day:
            self.assertEqual(volume.read(volume.past), {"first": 1})

    def keys_go_on(self, keys, before, changes):
        # A backup of a sharded store lacks its request ids.
        for store in keys.STORES if "log" in changes else ["default"]:
            for name in changes:
                # The repetition gets the first answer.
                self.assertEqual(int(keys.put_once(store, name)), before[store][f"z/{name}/once"][3])
        keys.change("today")
        for found in keys.read().values():
            self.assertEqual(found["k/today/large"][1], summary(body("today", 100_000)))

    def objects_go_on(self, services, changes):
        s3, buckets = services.client(), services.buckets
        # A repeated record adds nothing. After a week its producer is forgotten, so the number is a wrong one.
        self.assertIn(buckets.append("files", 6).status, (200, 409))
        buckets.change("today")
        self.assertEqual(s3.read("plain/records"), b"".join(body(f"{name} {number}", 700 * number)
                                                            for name in (*changes, "today") for number in range(1, 7)))
        self.assertTrue(s3.read("plain/today/large") == body("today/large", MIB + 1))
        part = body("files/open", 20_000)
        s3.complete("plain/files/open", buckets.uploads()["plain/files/open"], [(2, etag_of(part))]).ok()
        answer = s3.get("plain/files/open").ok()
        self.assertEqual((answer.body, answer.headers["x-amz-meta-made"]), (part, "files"))

    def jobs_go_on(self, services, count):
        waiting = [job for job, row in services.jobs.read().items() if row[0] == "running"]
        services.worker.start()
        for job in waiting:
            wait_for(lambda j=job: services.jobs.read()[j][0] != "running", "the job ends", explain=services.logs)
            self.assertEqual(services.client().read("jobs/waiting/part-00000"), COUNTS)
        services.jobs.submit("today")
        self.assertEqual(services.worker.terminate(), 0)
        self.assertEqual(services.client().read("jobs/today/part-00000"), COUNTS)
        self.assertEqual(max(int(job.split("_")[2]) for job in services.jobs.read()), count + 1)

    def pair_goes_on(self, services, changes):
        """Only a replay with the same random bytes knows the last ticket's id."""
        number, last_id, *_ = (services.kept / f"{changes[-1]}.ticket").read_text().split()
        ticket = services.pair.change("today")[0]
        self.assertEqual((int(ticket[0]), ticket[2]), (int(number) + 1, last_id))

    def files_go_on(self, files, changes):
        files.change("today")
        files.unmount()
        self.assertEqual((files.root() / "shared").read_bytes(),
                         b"".join(body(name, 3000) for name in (*changes, "today")))
        self.assertEqual((files.root() / "today/inner/moved").read_bytes(), body("today/cut", 30_000))

    def survives_a_crash(self, services, expected):
        if not HINDRANCE:
            services.files.unmount()
        services.member.kill()
        verified = run_cairn("verify", f"--data-dir={services.member.data_dir}")
        self.assertEqual(verified.returncode, 0, verified.stdout + verified.stderr)
        services.start()
        found = services.read(with_files=not HINDRANCE)
        # Old jobs may be forgotten meanwhile.
        self.assertEqual({**found, "jobs": None}, {**expected, "jobs": None})
        services.must("fs", "fsck", "home")
        services.must("objects", "check")


class Installed(unittest.TestCase):
    maxDiff = None

    def test_a_machine_starts_with_its_old_files_and_goes_on(self):
        self.check(Installation.boot, "later")

    def test_its_repository_is_restored_whole_and_takes_further_backups(self):
        self.check(Installation.restore, "saved")

    def check(self, start, moment):
        for record in recorded("installation.json"):
            with self.subTest(record), Installation(record.parent) as machine:
                machine.unpack()
                start(machine)
                expected = {name: entry for name, entry in json.loads(record.read_text())[moment].items()
                            if not (HINDRANCE and name.startswith("file "))}
                self.assertEqual(machine.read(with_files=not HINDRANCE), expected)
                machine.change("today", with_files=not HINDRANCE)
                machine.must("backup", *machine.repository)
                machine.must("repository", "check", *machine.repository)
                machine.must("objects", "check")


class Sites(unittest.TestCase):
    def test_a_standby_catches_up_and_takes_over(self):
        self.check(kept_sites.Site.promote)

    def test_a_repository_with_links_is_restored_whole(self):
        self.check(kept_sites.Site.restore)

    def check(self, start):
        for record in recorded("sites.tar.xz"):
            with self.subTest(record), kept_sites.Site(record.parent) as site:
                site.unpack()
                start(site)
                self.assertTrue(kept_sites.read(site) == kept_sites.expected())
                kept_sites.change(site, "today")
                self.assertTrue(kept_sites.read(site) == kept_sites.expected((*kept_sites.CHANGES, "today")))
                must(site, "backup", *site.repository)
                checked = run_cairn("repository", "check", *site.repository)
                self.assertEqual(checked.returncode, 0, checked.stdout + checked.stderr)


if __name__ == "__main__":
    unittest.main(verbosity=2)
