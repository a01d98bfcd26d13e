#!/usr/bin/env python3
"""Jobs of several accounts on one small worker, and the operator's view of them."""

import json
import unittest

from cluster import wait_for
from jobs_workers import JobsCluster
from s3_cluster import STEADY_MS

PRODUCTION = True


class Sharing(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(JobsCluster(
            1, workers=1, worker_flags=["--max-disk=20MiB", "--max-memory=3GiB"], election_ms=STEADY_MS))
        cls.keys = {"ours": cls.cluster.key, "theirs": cls.cluster.add_key("other", "--jobs", "--account=other")}
        for bucket, key in cls.keys.items():
            cls.cluster.client(key=key).put(bucket).ok()
            cls.cluster.client(key=key).put(f"{bucket}/in", b"1\n").ok()

    def run_job(self, bucket, output, *options):
        return self.cluster.job("run", "-input", f"s3://{bucket}/in", "-output", f"s3://{bucket}/{output}", *options,
                                key=self.keys[bucket])

    def operator(self, *words):
        told = self.cluster.cairn("job", *words, "--operator")
        self.assertEqual(told.returncode, 0, told.stderr)
        return told.stdout

    def await_status(self, job, *words):
        wait_for(lambda: any(all(word in line for word in words) for line in self.operator("status", job).split("\n")),
                 f"the status has {words}", explain=lambda: self.operator("status", job) + self.cluster.logs())

    def test_a_job_waits_for_disk_until_the_operator_kills_the_other(self):
        hog = self.run_job("theirs", "hog", "-background", "-mapper", "seq -f %08000g 2000",
                           "-reducer", "sleep 1000").stdout.strip()
        self.await_status(hog, "_r_0", "running")
        small = self.run_job("ours", "small", "-background", "-mapper", "seq -f %08000g 750",
                             "-reducer", "wc -l").stdout.strip()
        self.await_status(small, "the job waits for", "disk")
        listed = {job["job"]: job for job in json.loads(self.operator("ls", "--json"))["jobs"]}
        self.assertEqual((listed[hog]["account"], listed[hog]["waits_for"]), ("other", None))
        self.assertEqual(self.cluster.job("rm", hog).returncode, 1)
        self.operator("rm", hog)
        self.assertIn("by the operator", self.cluster.job("status", hog, key=self.keys["theirs"]).stdout)
        self.await_status(small, "s3://ours/small", "succeeded")
        self.assertEqual(self.cluster.client().read("ours/small/part-00000"), b"750\t\n")

    def test_a_limit_above_the_budget_is_lowered(self):
        told = self.run_job("ours", "generous", "-mapper", "cat", "-Dmapreduce.map.memory.mb=8192")
        self.assertEqual(told.returncode, 0, told.stderr)
        self.assertIn(f"has lowered mapreduce.map.memory.mb to {3072 - 100 - 16}", told.stderr)
        told = self.run_job("ours", "wide", "-mapper", "cat", "-Dmapreduce.map.memory.mb=8192",
                            "-Dcairn.input.window.mb=2048")
        self.assertIn(f"has lowered mapreduce.map.memory.mb to {3072 - 100 - 16 - (2048 - 128)}", told.stderr)

    def test_a_job_that_overflows_the_disk_alone_is_blamed(self):
        for mapper in ("seq -f %08000g inf", "sh -c 'head -c 21M /dev/zero > file'"):
            told = self.run_job("ours", "large", "-mapper", mapper, "-Dmapreduce.map.maxattempts=1",
                                "-Dmapreduce.map.skip.maxrecords=1", "-Dmapreduce.map.memory.mb=16",
                                "-Dmapreduce.task.io.sort.mb=2000")
            self.assertEqual(told.returncode, 1, told.stderr)
            self.assertIn("the job's files do not fit into the worker's --max-disk", told.stderr)
            self.assertNotIn("machines or the network", told.stderr)


if __name__ == "__main__":
    unittest.main()
