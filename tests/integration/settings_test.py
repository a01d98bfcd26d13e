#!/usr/bin/env python3
"""The cluster keeps its own settings, and its members follow them while they run (docs/operating/settings.md)."""

import base64
import concurrent.futures
import json
import shutil
import unittest
import urllib.error

from cluster import CUT_EARLY, Cluster, run_cairn, wait_for

PRODUCTION = True
QUOTA = "etcd_server_quota_backend_bytes"
SMALL, LARGE = 2_000_000, 50_000_000


def b64(text):
    return base64.b64encode(text.encode()).decode()


class SettingsTest(unittest.TestCase):
    cluster = None

    def settings(self, *arguments, status=0):
        result = self.cluster.cairn("settings", *arguments)
        self.assertEqual(result.returncode, status, f"{result}\n{self.cluster.logs()}")
        return result.stdout + result.stderr

    def row(self, name):
        row, = json.loads(self.settings("status", name, "--json").splitlines()[0])["settings"]
        return row

    def wait(self, condition, what):
        return wait_for(condition, what, explain=self.cluster.logs)

    def problem(self, code):
        problems = json.loads(self.cluster.cairn("status", "--json").stdout or "{}").get("problems", [])
        return next((problem for problem in problems if problem["code"] == code), None)


class Members(SettingsTest):
    """Its tests share a cluster, and leave it without settings."""

    STORES = ("default", "plain", "sharded")

    @classmethod
    def setUpClass(cls):
        cls.cluster = Cluster(extra=CUT_EARLY)
        for member in cls.cluster.members:
            member.extra.append(f"--audit-log={member.data_dir}.audit")
        cls.enterClassContext(cls.cluster)
        cls.cluster.ensure_created("store", "plain")
        cls.cluster.ensure_created("store", "sharded", "--sharded")

    def refusal(self, store, path, request):
        """The error of a call that may be repeated. Empty if it succeeds."""
        def definite():
            try:
                self.cluster.running()[0].post(path, request, {"cairn-store": store})
                return [""]
            except urllib.error.HTTPError as error:
                return None if error.code == 503 else [error.read().decode()]
        return self.wait(definite, f"an answer to {path}")[0]

    def put(self, store, key, value="v" * 250_000):
        return self.refusal(store, "/v3/kv/put", {"key": b64(key), "value": b64(value)})

    def wait_quota(self, quota, members):
        for member in members:
            self.wait(lambda m=member: m.metric_is(QUOTA, lambda found: found == quota), f"{member.name} has {quota}")

    def test_a_quota_reaches_open_stores_and_a_member_that_was_away_raises_no_alarm(self):
        cluster = self.cluster
        self.addCleanup(self.settings, "rm", "quota-backend-bytes")
        self.settings("set", f"quota-backend-bytes={SMALL}")
        self.wait_quota(SMALL, cluster.members)
        away = cluster.followers()[0]
        applied = away.metric("etcd_server_proposals_applied_total")
        self.assertEqual(away.terminate(), 0)
        for store in self.STORES:
            refusals = (self.put(store, f"full/{number}") for number in range(40))
            self.assertIn("database space exceeded", next(filter(None, refusals), ""), store)
        self.assertIn("would take no more writes", self.settings("set", "quota-backend-bytes=8", status=2))
        self.settings("set", f"quota-backend-bytes={LARGE}")
        self.wait_quota(LARGE, cluster.running())
        for store in self.STORES:
            headers = {"cairn-store": store}
            for alarm in cluster.running()[0].post("/v3/maintenance/alarm", {}, headers)["alarms"]:
                self.assertEqual(self.refusal(store, "/v3/maintenance/alarm", {**alarm, "action": "DEACTIVATE"}), "")
            self.assertEqual([self.put(store, f"more/{number}") for number in range(8)], [""] * 8, store)
        # The new quota then comes in a snapshot, which the other stores overtake.
        cluster.write(500, "while away")
        self.wait(lambda: all(member.metric("cairn_log_first_index") > applied + 10 for member in cluster.running()),
                  "the log is cut")
        away.start()
        self.wait(lambda: "a snapshot is put in use" in away.log_text(), "it gets a snapshot")
        self.wait_quota(LARGE, [away])
        cluster.wait_shown(r"\bHEALTHY", "status")
        for store in self.STORES:
            away.post("/v3/kv/put", {"key": b64("last")}, {"cairn-store": store})

    def test_compaction_begins_in_open_stores(self):
        for store in self.STORES:
            for _ in range(3):
                self.assertEqual(self.put(store, "old", "v"), "")
        self.addCleanup(self.settings, "rm", "auto-compaction-retention")
        self.settings("set", "auto-compaction-retention=1s")
        for store in self.STORES:
            self.wait(lambda s=store: "compacted" in self.refusal(s, "/v3/kv/range", {"key": b64("k"), "revision": 2}),
                      f"{store} is compacted")

    def test_changes_are_atomic_and_audited_and_do_not_lose_each_other(self):
        wanted = {"repair-after": "1h", "scrub-interval": "24h", "certificate-hosts": "a.example,b.example"}
        self.assertIn("is not a duration", self.settings("set", "repair-after=1h", "scrub-interval=soon", status=2))
        self.assertEqual(self.row("repair-after")["state"], "default")
        self.addCleanup(self.settings, "rm", *wanted)

        def change(member, name):
            return run_cairn("settings", "set", f"{name}={wanted[name]}", f"--endpoints={member.endpoint()}",
                             "--command-timeout=60s").returncode
        with concurrent.futures.ThreadPoolExecutor() as pool:
            self.assertEqual(list(pool.map(change, self.cluster.members, wanted)), [0] * 3)
        self.assertEqual({name: self.row(name)["value"] for name in wanted}, wanted)
        self.assertEqual(self.row("repair-after"),
                         {"name": "repair-after", "value": "1h", "state": "set", "default": "10m", "own_flags": []})
        self.settings("set", "backup-repository=https://id:hush@127.0.0.1/bucket", status=2)

        def audited():
            return "".join(path.read_text() for path in self.cluster.folder.glob("*.audit/*.log"))
        self.wait(lambda: '{"repair-after":"1h"}' in audited() and "key belongs" in audited(), "they are audited")
        self.assertNotIn("hush", audited())

    def test_a_declaration_sets_and_removes_them(self):
        path = self.cluster.folder / "declared.yml"

        def apply(text):
            path.write_text(text)
            result = self.cluster.cairn("apply", str(path))
            return result.stdout + result.stderr
        declared = "settings:\n  repair-after: 2h\n  certificate-hosts: [a.example, b.example]\n"
        self.assertEqual(apply(declared), "done: change the settings certificate-hosts, repair-after\n")
        self.assertEqual(apply(declared), "nothing to change\n")
        self.assertEqual(self.row("certificate-hosts")["value"], "a.example,b.example")
        self.assertRegex(apply("settings: {repair-after: never}"), "line 1: repair-after.*Nothing was changed")
        apply("settings: {repair-after: , certificate-hosts: []}")
        self.assertEqual({self.row(name)["state"] for name in ("repair-after", "certificate-hosts")}, {"default"})


class OwnFlags(SettingsTest):
    def test_a_flag_wins_and_is_shown_and_a_lone_member_remembers_the_settings(self):
        self.cluster = Cluster(size=2, production=False)
        follows, differs = self.cluster.members
        differs.extra.append(f"--quota-backend-bytes={SMALL}")
        with self.cluster as cluster:
            self.assertIn(f"not set, but flags make it {SMALL} on m2",
                          self.wait(lambda: self.problem("settings_differ"), "the status tells")["what"])
            self.assertIn("keep their values", self.settings("set", f"quota-backend-bytes={LARGE}"))
            self.assertEqual(self.row("quota-backend-bytes")["own_flags"], [{"member": "m2", "value": str(SMALL)}])
            self.wait(lambda: follows.metric(QUOTA) == LARGE, "m1 follows")
            self.assertEqual(differs.metric(QUOTA), SMALL)
            self.wait(lambda: follows.metric("cairn_store_flush_duration_seconds_count") > 0, "m1 has flushed")
            differs.kill()
            self.wait(lambda: follows.metric("etcd_server_has_leader") == 0, "m1 has no leader")
            self.assertRegex(self.settings("ls"), f"(?s)quota-backend-bytes +{LARGE} +set.*this may be old")
            follows.kill()
            follows.start()
            self.wait(lambda: follows.metric_is(QUOTA, lambda found: found == LARGE), "m1 remembers")
            differs.extra.clear()
            differs.start()
            self.wait(lambda: differs.metric_is(QUOTA, lambda found: found == LARGE), "m2 follows")
            cluster.wait_healthy()
            self.wait(lambda: not self.problem("settings_differ"), "the note ends")


class Backups(SettingsTest):
    def listed(self, place, *flags):
        result = run_cairn("repository", "ls", "--json", f"--repository={place}", *flags)
        rows = json.loads(result.stdout)["backups"] if result.returncode == 0 else []
        return [row for row in rows if row["state"] == "whole"]

    def check_paused_until_set(self, place):
        def files():
            return sorted(path for path in place.rglob("*") if path.is_file())
        member, before, old = self.cluster.members[0], files(), {row["identity"] for row in self.listed(place)}
        member.start()
        problem = self.wait(lambda: self.problem("backups_paused"), "the status tells")
        self.assertEqual(problem["command"], f"cairn settings set 'backup-repository={place}'")
        self.cluster.wait_shown("settings rm backup-repository", "status", status=1)
        self.settings("set", "backup-keep=last=1")
        self.assertEqual(self.row("backup-repository")["state"], "paused")
        self.assertEqual(member.metric("cairn_backup_interval_seconds"), 0)
        self.assertEqual(member.metric(QUOTA), LARGE)
        self.assertEqual(files(), before)
        self.settings("set", f"backup-repository={place}")
        self.wait(lambda: {row["identity"] for row in self.listed(place)} > old, "it saves, and prunes no others")
        member.terminate()

    def test_the_schedule_follows_and_a_copy_of_the_cluster_leaves_the_repository_alone(self):
        self.cluster = Cluster(size=1, production=False)
        member, folder = self.cluster.members[0], self.cluster.folder
        first, second, key = folder / "first", folder / "second", folder / "key"
        with self.cluster:
            self.settings("set", f"backup-repository={first}", "backup-every=1s", f"backup-encryption-key-file={key}",
                          f"quota-backend-bytes={LARGE}")
            self.assertRegex(self.wait(lambda: self.problem("backup_fails"), "the status tells")["what"],
                             f"m1.*backup-encryption-key-file.*{key}")
            self.assertFalse(first.exists())
            key.write_text("0123456789abcdef" * 4)
            self.wait(lambda: self.listed(first, f"--encryption-key-file={key}"), "it saves")
            self.settings("rm", "backup-encryption-key-file", "backup-every", "backup-repository")
            self.wait(lambda: member.metric("cairn_backup_interval_seconds") == 0, "the schedule ends")
            self.settings("set", f"backup-repository={second}", "backup-every=1s")
            self.wait(lambda: self.listed(second), "it saves into the other place")
            member.terminate()

            shutil.rmtree(member.data_dir)
            own = [flag for flag in member.flags() if flag.startswith(("--name", "--data-dir", "--initial-"))]
            self.assertIn("cairn settings set", run_cairn("restore", f"--repository={second}", *own).stdout)
            self.check_paused_until_set(second)
            self.assertEqual(run_cairn("recover", f"--data-dir={member.data_dir}", "--yes").returncode, 0)
            self.check_paused_until_set(second)
            # A trial ends the warning by giving the repository up.
            self.assertEqual(run_cairn("recover", f"--data-dir={member.data_dir}", "--yes").returncode, 0)
            member.start()
            self.wait(lambda: self.problem("backups_paused"), "the status tells")
            self.settings("rm", "backup-repository")
            self.cluster.wait_shown("^HEALTHY", "status")


if __name__ == "__main__":
    unittest.main()
