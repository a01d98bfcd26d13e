#!/usr/bin/env python3
"""The flags, commands and status of the S3 store (docs/operating/objects.md)."""

import json
import os
import pty
import subprocess
import unittest

from cluster import BINARY, PATIENCE_S, Cluster, run_cairn, wait_for
from production import variables
from s3_cluster import S3Cluster, aws_environment

PRODUCTION = True
BODY = bytes(range(256)) * 40


class Operator(unittest.TestCase):
    def cairn(self, *arguments, status=0):
        done = self.cluster.cairn(*arguments)
        self.assertEqual(done.returncode, status, done.stdout + done.stderr)
        return done.stdout + done.stderr

    def report(self):
        return json.loads(self.cluster.running()[0].get("/status/report")[1])

    def wait_no_problem(self):
        def sound():
            report = self.report()
            # The disk of the machine that runs this test may be low.
            return report["objects"] and {problem["code"] for problem in report["problems"]} <= {"disk_low"}
        wait_for(sound, "there is no problem", explain=lambda: str(self.report()["problems"]))

    def call_on(self, screen, *command, **options):
        endpoint = self.cluster.members[0].endpoint()
        return subprocess.call([*command, f"--endpoints={endpoint}"], env=os.environ | variables(endpoint),
                               stdin=screen, stdout=screen, stderr=screen, timeout=PATIENCE_S, **options)

    def on_terminal(self, answer, *arguments, behind=()):
        """The exit status, and what the terminal shows. As at a prompt, the command has its own process group."""
        keyboard, terminal = pty.openpty()
        with open(keyboard, "r+b", buffering=0) as person, open(terminal, "wb") as screen:
            person.write(answer)
            status = self.call_on(screen, *behind, BINARY, *arguments, process_group=0)
            shown = b""
            while b"[y/N]" not in shown:
                shown += person.read(4096)
            return status, shown.decode()

    def test_all_nouns_have_the_same_verbs(self):
        with S3Cluster(size=1) as self.cluster:
            environment = {**aws_environment(self.cluster.add_key("web"), self.cluster.folder),
                           "AWS_ENDPOINT_URL": self.cluster.url(), **self.cluster.trust()}

            def bucket(*words):
                return run_cairn("bucket", *words, environment=environment).returncode

            self.assertEqual((bucket("create", "No_Name"), bucket("create", "photos")), (2, 0))
            # With --endpoints, it needs no key.
            self.assertIn('account "default"', self.cairn("bucket", "create", "ours"))
            self.cluster.client().put("ours/key", BODY).ok()
            self.assertEqual(bucket("create", "photos"), 1)
            self.assertIn("exists already", self.cairn("bucket", "create", "ours", status=1))
            self.cairn("bucket", "create", "theirs", "--account=other")
            self.assertEqual(self.cluster.client().put("theirs/key", BODY).status, 403)
            self.assertIn("another account", self.cairn("bucket", "create", "theirs", status=1))
            self.cairn("bucket", "create", "both", f"--endpoint-url={self.cluster.url()}", status=2)
            self.cairn("user", "create", "anna", "--no-password")
            self.assertIn("already exists", self.cairn("user", "add", "anna", "--no-password", status=1))
            self.cairn("store", "create", "shop")
            for noun, name in (("key", "web"), ("bucket", "photos"), ("disk", "m1"), ("node", "m1")):
                shown = json.loads(self.cairn(noun, "status", name, "--json"))
                self.assertIn(name, shown.values())
                self.assertEqual(json.loads(self.cairn(noun, "ls", "--json"))[f"{noun}s"][0].keys(), shown.keys())
                self.assertIn(f"there is no {noun}", self.cairn(noun, "status", "other", status=1))
            self.assertEqual((bucket("rm", "photos"), bucket("rm", "photos", "--yes")), (1, 0))
            for noun, name in (("key", "web"), ("store", "shop")):
                for answer, expected in ((b"\n", 1), (b"y\n", 0)):
                    status, shown = self.on_terminal(answer, noun, "rm", name)
                    self.assertEqual((status, f"\n{name} " in shown), (expected, True), shown)
                self.cairn(noun, "status", name, status=1)
            self.cluster.add_key("script")
            # As behind `ssh -t`, it leads a session.
            status, _ = self.on_terminal(b"\n", "key", "rm", "script", behind=["setsid", "--ctty", "--wait"])
            self.assertEqual(status, 1)
            keyboard, terminal = pty.openpty()
            with open(keyboard, "rb"), open(terminal, "wb") as screen:
                self.assertEqual(self.call_on(screen, BINARY, "key", "rm", "script"), 0)

    def test_one_member_with_keys_quotas_and_users(self):
        with S3Cluster(size=1, production=False) as self.cluster:
            s3, member = self.cluster.client(), self.cluster.members[0]
            s3.put("bucket").ok()
            # Its bytes count once, although its part names them too until the trash is emptied.
            upload = s3.request("POST", "bucket/in/a", query={"uploads": ""}).ok().one("UploadId")
            etag = s3.put("bucket/in/a", BODY, query={"uploadId": upload, "partNumber": 1}).ok().headers["etag"]
            part = f"<Part><PartNumber>1</PartNumber><ETag>{etag}</ETag></Part>"
            s3.request("POST", "bucket/in/a", f"<CompleteMultipartUpload>{part}</CompleteMultipartUpload>".encode(),
                       {"uploadId": upload}).ok()
            key = self.cluster.add_key("reader", "--read-only", "--buckets", "bucket", "--prefixes=in/")
            listed = self.cairn("key", "ls")
            self.assertRegex(listed, rf"reader +{key.id} +default +\S+ +read +bucket/in/\*\n")
            self.assertNotIn(key.secret, listed)
            self.assertIn("exists already", self.cairn("key", "add", "reader", status=1))
            for wrong in (["add"], ["add", "a", "--buckets="], ["add", "a", "--prefixes=p"], ["add", "a", "--all"], []):
                self.assertIn("cairn help key", self.cairn("key", *wrong, status=2))
            self.assertEqual(self.cluster.client(key=key).read("bucket/in/a"), BODY)
            self.cairn("key", "rm", "reader")
            self.assertEqual(self.cluster.client(key=key).get("bucket/in/a").status, 403)
            self.assertIn("there is no key", self.cairn("key", "rm", "reader", status=1))

            self.cairn("bucket", "quota", "bucket", "15KiB")
            self.assertRegex(self.cairn("bucket", "ls"), r"bucket +default +\S+ +1 +10(\.0)? KiB +15(\.0)? KiB\n")
            self.assertGreaterEqual(s3.put("bucket/b", BODY).status, 400)
            self.assertRegex(self.cairn("disk", "ls"), rf"m1 +{member.disk} +ok ")
            self.cluster.wait_status(r"HEALTHY.*Objects +10(\.0)? KiB.*1 of 1 disk.*access key")
            wait_for(lambda: "keys_open" in [problem["code"] for problem in self.report()["problems"]], "it has a code")
            self.cairn("bucket", "quota", "bucket", "10KiB")
            full = 'subject="",member="",code="bucket_nearly_full"} 6'
            wait_for(lambda: full in member.get("/metrics")[1], full, explain=lambda: str(self.report()["promises"]))
            self.assertRegex(self.cairn("status", "--all", status=1),
                             r"(?s)WARNING +The bucket bucket uses 100% of its quota.*BROKEN +Buckets have room")
            self.cairn("bucket", "quota", "bucket", "15KiB")
            counted = 'cairn_s3_requests_total{operation="UploadPart",code="200"} 1'
            wait_for(lambda: counted in member.get("/metrics")[1], counted, explain=lambda: member.get("/metrics")[1])

            for command in ("user add root:secret", "role add root", "user grant-role root root", "user add app:word",
                            "auth enable"):
                self.cluster.etcdctl(*command.split())
            self.cairn("user", "open", "--yes", "--user=root:secret")
            for login in ([], ["--user=app:word"]):
                for command in ("key add other", "key ls", "bucket create new", "bucket ls", "disk ls",
                                "objects resume"):
                    self.assertIn("needs the role root of the default store; log in",
                                  self.cairn(*command.split(), *login, status=1))
            self.assertIn("no alarm", self.cairn("objects", "disarm", "--user=root:secret"))
            self.cairn("key", "add", "other", "--user=root:secret")

            def healthy_status():
                """A slow sync makes the status warn for a moment."""
                done = self.cluster.cairn("status", "--user=root:secret")
                return done.returncode == 0 and done.stdout + done.stderr
            self.assertNotIn("access key", wait_for(healthy_status, "the status is healthy", explain=self.cluster.logs))
            self.assertEqual(member.terminate(), 0)

    def test_the_status_follows_the_disks_over_the_peers_tls(self):
        with S3Cluster(extra=["--repair-after=1s"]) as self.cluster:
            s3, last = self.cluster.client(), self.cluster.members[-1]
            s3.put("bucket").ok()
            s3.put("bucket/a", BODY).ok()
            self.wait_no_problem()
            self.assertRegex(last.log_text(), r"serving the data port.*tls:")

            # A folder with other files is not taken for a disk.
            other = self.cluster.folder / "other"
            (other / "photos").mkdir(parents=True)
            self.assertEqual(last.terminate(), 0)
            last.extra.append(f"--disk={other}")
            last.start()
            self.cluster.wait_objects(lambda o: "lost" in {disk["state"] for disk in o["disks"]}, "the disk is lost")
            wait_for(lambda: f"{last.name} cannot use its disk {other}" in str(self.report()), "the status says why")
            # During an election it is worse.
            wait_for(lambda: (report := self.report())["health"] == "degraded" and "objects_disk_lost" in str(report),
                     "the lost disk makes it degraded", explain=self.report)

            (other / "photos").rmdir()
            wait_for(lambda: "cannot use" not in str(self.report()) and str(other) in self.cairn("disk", "ls"),
                     "the folder is a disk")
            self.assertIn("still answers", self.cairn("disk", "rm", last.name, other, status=1))
            # Once no copy is missing, the lost disk is also forgotten without the command.
            removed = self.cluster.cairn("disk", "rm", last.name, str(last.disk))
            self.assertRegex(removed.stdout + removed.stderr, "removed the disk|has no disk|may have the last copy")
            self.wait_no_problem()
            self.assertEqual(self.cluster.client(last).read("bucket/a"), BODY)

    def test_without_its_flags_the_service_leaves_no_trace(self):
        with Cluster(size=1) as self.cluster:
            member = self.cluster.members[0]
            wait_for(lambda: self.report()["format_version"] >= 4, "the version is agreed on")

            def refused():
                """The command tries until its time is over. On a busy machine, that may be before any answer."""
                told = run_cairn("key", "add", "me", f"--endpoints={member.endpoint()}", "--command-timeout=1s")
                self.assertEqual((told.returncode, told.stdout), (1, ""))
                return "--listen-s3-urls" in told.stderr
            wait_for(refused, "the error names the flag")
            self.assertEqual((self.report()["store_count"], self.report()["objects"]), (0, None))
            self.assertNotRegex(member.get("/metrics")[1], "cairn_(s3|objects)_")
            self.assertEqual(sorted(path.name for path in self.cluster.folder.iterdir()),
                             ["m1", "m1.log", "root.password"])

            member.kill()
            (self.cluster.folder / "link").symlink_to(member.data_dir)
            member.extra.append(f"--disk={self.cluster.folder}/link/objects")
            member.start()
            self.assertEqual(member.process.wait(PATIENCE_S), 1)
            self.assertIn("is in the data directory", member.log_text())


if __name__ == "__main__":
    unittest.main(verbosity=2)
