#!/usr/bin/env python3
"""Jobs in scripts: pipes, mixed paths, a total order, combined files, and the stand-in for Hadoop."""

import os
import pathlib
import signal
import subprocess
import tempfile
import unittest

from cluster import BINARY, PATIENCE_S, wait_for
from jobs_workers import JobsCluster
from s3_cluster import STEADY_MS
from s3_imports import configure, lock_rule

PRODUCTION = True


class Shell(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(JobsCluster(1, election_ms=STEADY_MS))
        cls.s3 = cls.cluster.client()
        cls.s3.put("bucket").ok()

    def setUp(self):
        self.folder = pathlib.Path(tempfile.mkdtemp(prefix="a [b] ", dir=self.cluster.folder))
        self.variables = {**os.environ, **self.cluster.job_environment(), "CAIRN": str(BINARY), "LC_ALL": "C",
                          "TMPDIR": str(self.folder), "HADOOP_USER_NAME": "ada"}

    def tearDown(self):
        self.assertEqual([key for key in self.s3.keys("bucket") if "staging" in key], [])
        self.assertEqual(list(self.folder.glob(".cairn*")), [])

    def sh(self, script, status=0, **variables):
        prelude = 'run() { "$CAIRN" job run "$@"; }; fs() { "$CAIRN" hadoop fs "$@"; }\n'
        told = subprocess.run(["bash", "-eo", "pipefail", "-c", prelude + script], cwd=self.folder, text=True,
                              env={**self.variables, **variables}, stdin=subprocess.DEVNULL, capture_output=True,
                              timeout=3 * PATIENCE_S, check=False)
        self.assertEqual(told.returncode, status, told.stdout + told.stderr)
        self.said = told.stderr
        return told.stdout

    def test_pipes(self):
        self.assertEqual(self.sh("printf 'c\\na' | run -input <(echo b) - -output - -io keyonlytext"), "a\nb\nc\n")
        self.assertEqual(self.sh("run -input - -output -"), "")
        self.assertEqual(self.sh("seq 100000 | run -input - -output - | head -n 1", 141), "1\t\n")
        self.assertEqual(self.sh("seq 3 | run -input - -output - -mapper 'cat - missing'", 1), "")

    def test_a_signal_ends_the_wait_for_stdin(self):
        with subprocess.Popen([BINARY, "job", "run", "-input", "-", "-output", "-"], env=self.variables,
                              stdin=subprocess.PIPE) as job:
            wait_for(lambda: list(self.folder.glob(".cairn*/input-0")), "it reads")
            job.terminate()
            self.assertEqual(job.wait(PATIENCE_S), -signal.SIGTERM)

    def test_a_closed_terminal_ends_a_job_only_while_its_input_is_incomplete(self):
        def start(*options):
            command = [BINARY, "job", "run", "-input", "-", "-Dcairn.staging=s3://bucket/tmp", *options]
            job = subprocess.Popen(command, env=self.variables, cwd=self.folder, stdin=subprocess.PIPE,
                                   stderr=subprocess.PIPE,
                                   preexec_fn=lambda: signal.signal(signal.SIGHUP, signal.SIG_DFL))
            self.enterContext(job)
            self.addCleanup(job.kill)
            job.stdin.write(b"a\n")
            return job
        job = start("-output", "cut")
        wait_for(lambda: list(self.folder.glob(".cairn*")), "it reads")
        job.send_signal(signal.SIGHUP)
        job.stdin.close()
        self.assertGreater(job.wait(PATIENCE_S), 128)
        self.assertFalse((self.folder / "cut").exists())

        job = start("-output", "whole")
        job.stdin.close()
        next(line for line in job.stderr if b"has 1 map" in line)
        job.stderr.close()
        job.send_signal(signal.SIGHUP)
        self.assertEqual(job.wait(PATIENCE_S), 0)
        self.assertEqual((self.folder / "whole/part-00000").read_text(), "a\t\n")

    def test_no_temporary_copy_is_locked(self):
        self.s3.put("locked", headers={"x-amz-bucket-object-lock-enabled": "true"}).ok()
        configure(self.s3, "locked", "object-lock", lock_rule("COMPLIANCE")).ok()
        job = "echo a | run -input - -output s3://locked/out"
        self.sh(f"{job} 2> said || grep cairn.staging said")
        self.sh(f"{job} -Dcairn.staging=s3://bucket/tmp")
        self.assertEqual(list(self.s3.keys("locked")), ["out/_SUCCESS", "out/part-00000"])

    def test_mixed_paths(self):
        self.s3.put("bucket/mixed/in", b"stored\n").ok()
        self.assertEqual(self.sh("""mkdir logs none; echo local > logs/a; echo hidden > logs/_b
            echo piped | run -input 'logs/../l*' none - s3://bucket/mixed/in -output s3://bucket/mixed/out
            run -input s3://bucket/mixed/out -output here/out -mapper 'cut -c 1'; ls here/out; cat here/out/part*
            run -input s3://bucket/mixed/out -output -""").split(),
                         ["_SUCCESS", "part-00000", "l", "p", "s", "local", "piped", "stored"])
        self.sh("run -input logs -output s3://bucket/mixed/out", 4)
        self.sh("run -input s3://bucket/mixed/in -output here", 4)
        self.sh("run -input logs missing -output s3://bucket/mixed/no", 2)
        self.sh("run -input logs -output s3://bucket/mixed/no -mapper false", 1)

    def test_staging_leaves_no_versions_if_the_key_may_delete_them(self):
        def versions():
            return self.s3.get("history", query={"versions": ""}).ok().body
        self.s3.put("history").ok()
        self.s3.put("history", b"<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>",
                    query={"versioning": ""}).ok()
        job = "echo a | run -input - -output - '-Dcairn.staging=s3://history/a & b'"
        keeper = self.cluster.add_key("keeper", "--keep-versions", "--jobs")
        self.assertEqual(self.sh(job, **self.cluster.job_environment(key=keeper)), "a\t\n")
        self.assertEqual(list(self.s3.keys("history")), [])
        of_another_job = versions()
        self.assertIn(b"<DeleteMarker>", of_another_job)
        self.assertEqual(self.sh(job), "a\t\n")
        self.assertEqual(versions(), of_another_job)

    def test_a_large_file_goes_in_parts(self):
        self.sh("head -c 17M /dev/urandom | tee big | fs -put - s3://bucket/big; fs -cat s3://bucket/big | cmp - big")

    def test_a_move_keeps_metadata_and_tags(self):
        self.s3.put("bucket/here/a +%b", b"1", headers={"x-amz-meta-by": "ann", "x-amz-tagging": "k=v"}).ok()
        self.sh("fs -mv s3://bucket/here s3://bucket/there")
        moved = self.s3.get("bucket/there/a +%b").ok()
        self.assertEqual((moved.body, moved.headers["x-amz-meta-by"], moved.headers["x-amz-tagging-count"]),
                         (b"1", "ann", "1"))

    def test_a_file_goes_without_the_folder_of_the_same_name(self):
        for key in ("a", "a/kept", "b", "b/kept"):
            self.s3.put(f"bucket/twins/{key}", b"1").ok()
        self.sh("fs -rm 's3://bucket/twins/a*'; fs -mv 's3://bucket/twins/b*' s3://bucket/twins/c")
        self.assertEqual([key for key in self.s3.keys("bucket") if key.startswith("twins")],
                         ["twins/a/kept", "twins/b/kept", "twins/c"])

    def test_a_total_order_of_the_mappers_keys_in_even_parts(self):
        numeric = ("-Dmapreduce.job.output.key.comparator.class=KeyFieldBasedComparator "
                   "-Dmapreduce.partition.keycomparator.options=-nr")
        for output, options, order in (("a", "", ""), ("b", numeric, "-nr"), ("s3://bucket/ordered", numeric, "-nr")):
            sizes = self.sh(f"""seq -f x%g 20000 | run -input - -output {output} -mapper 'tr -d x' -io keyonlytext \\
                    -partitioner TotalOrderPartitioner -numReduceTasks 4 -Dmapreduce.job.maps=3 {options}
                fs -cat '{output}/part-*' | cmp - <(seq 20000 | sort {order})
                for i in 0 1 2 3; do fs -cat {output}/part-0000$i | wc -l; done""")
            self.assertTrue(all(4000 < int(size) < 6000 for size in sizes.split()), sizes)
        self.assertEqual(self.sh("run -input - -output - -partitioner TotalOrderPartitioner -numReduceTasks 3"), "")

    def test_small_files_share_a_map(self):
        self.sh("mkdir in; for i in $(seq 101); do printf $i > in/$i; done; seq 999 > in/x; seq 5 | gzip > in/y.gz")
        for where in ("", "-Dcairn.staging=s3://bucket"):
            self.assertEqual(self.sh(f"run -input in -output - -mapper 'wc -l' -Dcairn.input.combine=true {where}"),
                             "100\t\n1005\t\n")
        self.assertEqual(self.sh("""run -input 'in/[1-3]' -output out -mapper "awk '/2/ { exit 3 } 1'" \\
            -Dcairn.input.combine=true -Dmapreduce.map.skip.maxrecords=1; cat out/part* out/_skipped/*"""),
                         "1\t\n3\t\n2\n")

    def test_a_folder_is_as_new_as_its_newest_file(self):
        self.sh("echo | fs -put - s3://bucket/dated/a/b/file; fs -mkdir s3://empty; mkdir d; ln -s lost d/link")
        listed = self.sh("fs -ls -R s3://bucket/dated; fs -ls -d s3://bucket/dated 's3://bucket/dat*' s3://empty 'd/*'")
        dates = [line.split()[5:7] for line in listed.splitlines()]
        self.assertEqual(dates[:5], [dates[2]] * 5)
        self.assertGreaterEqual(min(dates[5], dates[6]), dates[2])

    def test_dots_and_double_slashes_reach_no_key(self):
        self.sh("""mkdir -p d/e; cd d; touch f; at=s3://bucket/dots; fs -mkdir $at; fs -put . $at; fs -put -f e/.. $at
            fs -put f $at/./x/..//g; fs -touchz s3://bucket//dots/h; fs -ls -R $at""")
        self.assertEqual([key for key in self.s3.keys("bucket") if "dots" in key],
                         ["dots/", "dots/e/", "dots/f", "dots/g", "dots/h"])

    def test_a_script_for_hadoop(self):
        (self.folder / "m.sh").write_text('#!/bin/sh\necho reporter:counter:own,runs,1 >&2; sed "s/^/$1$2/"\n')
        for root in ("s3://bucket/hdfs", str(self.cluster.folder / "hdfs")):
            lines = self.sh("""eval "$("$CAIRN" hadoop home home)"; seq 2 > n
                hdfs dfs -mkdir -p in; hadoop fs -put n in; hadoop fs -put m.sh hdfs://host:8020/m.sh
                hadoop jar "$HADOOP_HOME"/share/hadoop/tools/lib/hadoop-streaming-*.jar -files hdfs:///m.sh#m \\
                    -input in -output /user/ada/out -mapper 'm > 1'
                hadoop fs -mv out moved; hadoop fs -test -e out || echo gone; hadoop fs -ls -C 'm*/*'
                hadoop fs -getmerge moved merged; cat merged; hadoop fs -du -s in
                hadoop fs -put n in 2>&1 || hadoop fs -rm -r in; hadoop fs -ls in 2>&1 || true
                hadoop fs -rm -r / 2>&1 || hadoop fs -ls -R hdfs:///user""", CAIRN_HDFS=root).splitlines()
            self.assertEqual(lines[:9], ["gone", "moved/_SUCCESS", "moved/part-00000", ">11\t", ">12\t", "4  4  in",
                                         "put: `in/n': File exists", "Deleted in",
                                         "ls: `in': No such file or directory"])
            self.assertRegex(lines[-1], r"^-rw.* 10 2\S+ \d\d:\d\d hdfs:///user/ada/moved/part-00000$")
            self.assertRegex(self.said, r" INFO mapreduce.Job: Counters: \d+\n(\t.*\n)+\town\n\t\truns=1\n")


if __name__ == "__main__":
    unittest.main()
