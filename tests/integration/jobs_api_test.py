#!/usr/bin/env python3
"""`cairn job` on a cluster: its verbs, rights and exit statuses, and jobs on the status page."""

import itertools
import json
import re
import select
import shutil
import signal
import socket
import threading
import unittest
import urllib.parse

import needs
from browser import Browser
from cluster import BINARY, PATIENCE_S, Lines, free_ports, run_cairn, wait_for
from jobs_workers import JobsCluster
from s3_client import etag_of
from s3_cluster import STEADY_MS

needs.program("chromium", "chromium")
needs.program("chromium-driver", "chromedriver")

MARKUP = "<i>count</i>&amp;<script>alert(1)</script>"
HANG = f"sh -c 'echo reporter:status:dozing >&2; sleep {PATIENCE_S}'"
NUMBERS = itertools.count()


class Relay:
    """Passes one connection on to `url`, and stalls after `limit` bytes of requests."""

    def __init__(self, url, limit):
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.url = f"http://127.0.0.1:{self.listener.getsockname()[1]}"
        self.sockets, self.stalled = [self.listener], threading.Event()
        threading.Thread(target=self.relay, args=(urllib.parse.urlsplit(url), limit), daemon=True).start()

    def relay(self, target, limit):
        client, server = self.listener.accept()[0], socket.create_connection((target.hostname, target.port))
        self.sockets += [client, server]
        while limit > 0:
            source = select.select([client, server], [], [])[0][0]
            if not (data := source.recv(1 << 16)):
                return
            (server if source is client else client).sendall(data)
            limit -= len(data)
        self.stalled.set()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        for each in self.sockets:
            each.close()


class Jobs(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(JobsCluster(1, workers=1, election_ms=STEADY_MS))
        cls.member = cls.cluster.members[0]

    def setUp(self):
        self.s3, self.bucket = self.cluster.client(), f"bucket-{next(NUMBERS)}"
        self.s3.put(self.bucket).ok()
        self.s3.put(f"{self.bucket}/in/a", b"b\na\n").ok()

    def arguments(self, *options, source="in", output="out"):
        return ["run", "-input", f"s3://{self.bucket}/{source}", "-output", f"s3a://{self.bucket}/{output}", *options]

    def expect(self, status, text, *arguments, key=None):
        told = self.cluster.job(*arguments, key=key)
        self.assertEqual(told.returncode, status, told.stderr + self.cluster.logs())
        self.assertIn(text, told.stdout + told.stderr)
        return told

    def submit(self, *options, **paths):
        return self.expect(0, "job_", *self.arguments("-background", *options, **paths)).stdout.strip()

    def start(self, *options):
        """Returns the running command and its job's id."""
        command = self.enterContext(Lines([BINARY, "job", *self.arguments(*options)], self.cluster.job_environment()))
        return command, re.search(r"job_\w+", command.wait_for_line("the job job_"))[0]

    def wait_listed(self, job, text):
        wait_for(lambda: text in self.cluster.job("ls", job).stdout, f"the job shows {text!r}",
                 explain=lambda: self.cluster.job("ls", job).stdout + self.cluster.logs())

    def read(self, key):
        return self.s3.read(f"{self.bucket}/{key}")

    def test_patterns_shipped_files_and_counters(self):
        for key in ("2024/x y.txt", "2025/z.txt", "2025/z.csv", "2025/_hidden.txt"):
            self.s3.put(f"{self.bucket}/in/{key}", f"{key}\n".encode() * 200).ok()
        self.s3.put(f"{self.bucket}/lib/deep/stored", b"stored\n").ok()
        folder = self.cluster.folder / "tools"
        (folder / "empty").mkdir(parents=True)
        (folder / "large").write_bytes(b"x" * 700_000)
        (folder / "run").write_text("#!/bin/sh\necho reporter:counter:mine,maps,1 >&2\ntest -d tools/empty || exit 1\n"
                                    "cat - lib/deep/stored; wc -c <tools/large\n")
        told = self.expect(0, "mine", *self.arguments("-files", f"{folder},s3://{self.bucket}/lib", "-mapper",
                                                      "sh tools/run", source="in/20*/*.txt"))
        self.assertRegex(told.stderr, r"maps\D+2\n")
        part = b"2024/x y.txt\t\n" * 200 + b"2025/z.txt\t\n" * 200 + b"700000\t\n" * 2 + b"stored\t\n" * 2
        self.assertEqual(self.s3.keys(self.bucket, prefix="out"), ["out/_SUCCESS", "out/part-00000"])
        for key, data in [("out/part-00000", part), ("out/_SUCCESS", b"")]:
            answer = self.s3.get(f"{self.bucket}/{key}").ok()
            self.assertEqual((answer.body, answer.headers["etag"]), (data, etag_of(data)))

    def test_an_interrupted_submission_leaves_nothing(self):
        large = self.cluster.folder / "sparse"
        with open(large, "wb") as file:
            file.truncate(64 << 20)
        for number, status in [(signal.SIGKILL, -signal.SIGKILL), (signal.SIGINT, 128 + signal.SIGINT)]:
            with Relay(self.cluster.url(), 1 << 20) as relay, Lines(
                    [BINARY, "job", *self.arguments("-files", str(large))],
                    {**self.cluster.job_environment(), "AWS_ENDPOINT_URL": relay.url}) as command:
                self.assertTrue(relay.stalled.wait(PATIENCE_S))
                command.process.send_signal(number)
                self.assertEqual(command.wait_for_end(), status, command.lines)
        self.assertEqual(self.s3.get(self.bucket, query={"uploads": ""}).ok().all("Upload"), [])
        self.assertNotIn(self.bucket + "/", self.cluster.job("ls").stdout)

    def test_splits_by_lines(self):
        self.s3.put(f"{self.bucket}/in/a", b"line\n" * 500).ok()
        self.expect(0, "3 maps", *self.arguments("-inputformat", "NLineInputFormat", "-mapper", "wc -l", "-D",
                                                 "mapreduce.input.lineinputformat.linespermap=200"))
        self.assertEqual(self.read("out/part-00000"), b"100\t\n200\t\n200\t\n")

    def test_exit_statuses(self):
        self.expect(2, "does not exist", *self.arguments(source="missing"))
        self.expect(2, "does not exist", *self.arguments("-files", self.cluster.folder / "missing"))
        self.expect(3, "must name its bucket", "run", "-input", "s3://*/in", "-output", f"s3://{self.bucket}/out")
        self.expect(3, "must be UTF-8", *self.arguments(output="caf\udce9"))
        self.expect(4, "exists", *self.arguments(output="in"))
        self.expect(5, "there is no bucket", "run", "-input", f"s3://{self.bucket}/in", "-output", "s3://none/out")
        self.expect(2, "needs JOB", "kill")
        self.expect(1, "no such job", "kill", "99999")
        closed = f"http://127.0.0.1:{free_ports(1)[0]}"
        for name, value, text in [("AWS_ENDPOINT_URL", "", "set AWS_ENDPOINT_URL"),
                                  ("AWS_ENDPOINT_URL", closed, f"{closed} does not serve"),
                                  ("AWS_ENDPOINT_URL", self.member.client_url(), "--listen-s3-urls"),
                                  ("AWS_SECRET_ACCESS_KEY", "", "cairn key add"),
                                  ("AWS_SECRET_ACCESS_KEY", "wrong", "SignatureDoesNotMatch")]:
            told = run_cairn("job", *self.arguments(), environment={**self.cluster.job_environment(), name: value})
            self.assertEqual(told.returncode, 5, told.stderr)
            self.assertIn(text, told.stderr)
        self.assertEqual(self.s3.keys(self.bucket), ["in/a"])

    def test_only_the_account_sees_and_kills_its_jobs(self):
        told = self.expect(1, "secret 4000", *self.arguments("-mapper", "sh -c 'seq -f \"secret %g\" 4000 >&2; exit 7'",
                                                             "-D", "mapreduce.map.maxattempts=2"))
        job = re.search(r"job_\w+", told.stderr)[0]
        log = self.expect(0, "_m_000000_1 on w1: failed", "log", job).stdout
        self.assertEqual(log.count("secret 1\n"), 2)
        self.assertEqual(self.expect(0, "", "log", job.split("_")[-1], "m_000000_0").stdout.count("secret 1\n"), 1)
        self.assertRegex(self.expect(0, "status 7", "ls", job).stdout, r"failed +0/1 +0/1")
        shown = json.loads(self.expect(0, job, "status", job, "--json").stdout)
        self.assertEqual((shown["state"], shown["maps"]), ("failed", {"done": 0, "tasks": 1}))
        self.assertIn(shown, json.loads(self.expect(0, job, "ls", "--json").stdout)["jobs"])
        self.expect(1, "failed already", "kill", job)
        self.assertNotIn("secret", self.member.get("/status/report")[1])

        plain, stranger = self.cluster.add_key("plain"), self.cluster.add_key("stranger", "--jobs", "--account=other")
        self.assertIn("write,jobs", self.cluster.cairn("key", "ls").stdout)
        for shipped in ([], ["-files", __file__]):
            self.expect(5, "--jobs", *self.arguments(*shipped), key=plain)
        self.expect(5, "may not read", *self.arguments(), key=stranger)
        self.assertNotIn(job, self.expect(0, "STATE", "ls", key=stranger).stdout)
        for verb in ("ls", "log", "kill"):
            self.expect(1, "--jobs", verb, job, key=plain)
            self.expect(1, "no such job", verb, job, key=stranger)
        self.assertEqual(self.s3.send(self.s3.unsigned("GET", "/_cairn/jobs")).status, 403)
        self.assertEqual(self.s3.request("POST", "_cairn/jobs", b"\xff").status, 400)
        self.assertEqual(self.s3.request("POST", "_cairn/jobs", b"x", query={"bundle": "2"}).status, 400)

        narrow = self.cluster.add_key("narrow", "--jobs", f"--buckets={self.bucket}", "--prefixes=in/,out/")
        self.expect(5, "may not write", *self.arguments(output="other"), key=narrow)
        self.expect(0, "its output is in", *self.arguments(), key=narrow)

    def test_ctrl_c_and_kill_leave_nothing(self):
        command, job = self.start("-mapper", HANG)
        self.wait_listed(job, "dozing")
        command.process.send_signal(signal.SIGINT)
        self.assertEqual(command.wait_for_end(), 128 + signal.SIGINT)
        self.wait_listed(job, "killed")

        command, job = self.start("-mapper", HANG)
        self.expect(0, f"killed {job}", "kill", job)
        self.assertEqual(command.wait_for_end(), 1)
        self.assertEqual(self.s3.keys(self.bucket), ["in/a"])
        wait_for(lambda: self.member.metric("cairn_jobs_busy_slots") == 0, "the programs have ended")

    def test_a_job_waits_for_a_worker_and_for_its_gateway(self):
        worker = self.cluster.workers[0]
        worker.terminate()
        command, _ = self.start()
        command.wait_for_line("the cluster has no worker")
        wait_for(lambda: "1 job waits, because there is no worker" in self.cluster.cairn("status").stdout, "the text")
        problems = json.loads(self.cluster.cairn("status", "--json").stdout)["problems"]
        self.assertIn(("jobs_no_worker", "warning"), [(each["code"], each["severity"]) for each in problems])
        self.s3.delete(f"{self.bucket}/in/a").ok()
        self.member.kill()
        self.member.start()
        self.cluster.wait_serving()
        worker.start()
        self.assertEqual(command.wait_for_end(), 0, command.lines)
        self.assertEqual(self.read("out/part-00000"), b"a\t\nb\t\n")

    def test_the_status_shows_each_task(self):
        for name in "bcd":
            self.s3.put(f"{self.bucket}/in/{name}", b"hang\n").ok()
        job = self.submit("-mapper", f"sh -c '! grep -q hang || sleep {PATIENCE_S}'", "-D",
                          f"mapreduce.job.name={MARKUP}")
        self.addCleanup(self.cluster.job, "kill", job)
        wait_for(lambda: "1 running; 2 of 2 slots busy, on 1 worker" in self.cluster.cairn("status").stdout, "the row")
        with Browser() as browser:
            browser.open(self.member.client_url() + "/#/jobs")
            browser.wait_for_text("#jobs", "1 of 4")
            browser.wait_for_text("#workers", "2 of 2")
            browser.choose(MARKUP)
            browser.wait_for_text("#tasks", "map 0")
            tasks = browser.run("return [...document.querySelectorAll('#tasks li')].map((task) => task.innerText)")
            self.assertEqual([" ".join(task.split()) for task in tasks],
                             ["map 0 Succeeded w1, 1 attempt", "map 1 Running w1, 1 attempt",
                              "map 2 Running w1, 1 attempt", "map 3 Waiting –", "reduce 0 Waiting –"])
            browser.check_layouts("tasks")
            self.assertEqual(browser.errors(), [])
        self.assertEqual(json.loads(self.member.get("/status/report")[1])["jobs"]["jobs"][0]["id"], job)


class Restores(unittest.TestCase):
    def test_a_job_of_a_backup_goes_on(self):
        with JobsCluster(1, workers=1, production=True) as cluster:
            [member], [worker], s3 = cluster.members, cluster.workers, cluster.client()
            file, lines = cluster.folder / "backup.cairn", b"key\tvalue\n" * 1000
            worker.terminate()
            s3.put("bucket").ok()
            s3.put("bucket/in", lines).ok()
            job = cluster.job("run", "-input", "s3://bucket/in", "-output", "s3://bucket/out", "-background").stdout
            s3.delete("bucket/in").ok()
            self.assertEqual(cluster.cairn("backup", file).returncode, 0)
            self.assertEqual(cluster.job("kill", job.strip()).returncode, 0)

            member.kill()
            shutil.rmtree(member.data_dir)
            own = [flag for flag in member.flags() if flag.startswith(("--name", "--data-dir", "--initial-"))]
            self.assertEqual(run_cairn("restore", file, *own).returncode, 0)
            member.start()
            cluster.wait_whole()
            worker.token.unlink()
            cluster.add_token(worker)
            worker.start()
            wait_for(lambda: "succeeded" in cluster.job("ls").stdout, "the job succeeds", explain=cluster.logs)
            self.assertEqual(s3.read("bucket/out/part-00000"), lines)
            self.assertTrue(cluster.objects()["frozen"])


if __name__ == "__main__":
    unittest.main()
