#!/usr/bin/env python3
"""Jobs with real members and workers: the output equals that of the local runner, also after deaths."""

import gzip
import itertools
import json
import os
import random
import subprocess
import unittest

from cluster import BINARY, PATIENCE_S, run_cairn, wait_for
from jobs_workers import JobsCluster
from s3_cluster import STEADY_MS

PRODUCTION = True
NUMBERS = itertools.count()
SPLIT_SIZE = "mapreduce.input.fileinputformat.split.maxsize"


def words(lines, seed):
    dice = random.Random(seed)
    return "".join(" ".join(f"w{dice.randrange(5000)}" for _ in range(8)) + "\n" for _ in range(lines)).encode()


class Twins:
    """The same input in a folder and in a bucket, and the same job on both."""

    def __init__(self, cluster, files):
        self.cluster, self.bucket = cluster, f"job-{next(NUMBERS)}"
        self.folder = cluster.folder / self.bucket
        (self.folder / "in").mkdir(parents=True)
        cluster.client().put(self.bucket).ok()
        for name, data in files.items():
            (self.folder / "in" / name).write_bytes(data)
            cluster.client().put(f"{self.bucket}/in/{name}", data).ok()

    def script(self, name, text):
        (self.folder / name).write_bytes(text)
        return str(self.folder / name)

    def arguments(self, *options):
        return ["run", "-input", f"s3://{self.bucket}/in", "-output", f"s3://{self.bucket}/out", *options]

    def output(self, member=None):
        s3 = self.cluster.client(member)
        return {key.removeprefix("out/"): s3.read(f"{self.bucket}/{key}") for key in s3.keys(self.bucket, prefix="out")}

    def local_output(self, *options):
        out = self.folder / "out"
        told = run_cairn("job", "run", "-input", str(self.folder / "in"), "-output", str(out), *options,
                         environment={"LC_ALL": "C.UTF-8", "TMPDIR": str(self.folder)})
        assert told.returncode == 0, told.stderr
        self.said_locally = told.stderr
        return {str(path.relative_to(out)): path.read_bytes() for path in out.rglob("*") if path.is_file()}


def leftovers(cluster):
    return [path for worker in cluster.workers for path in (worker.scratch / "tasks/cairn-jobs").iterdir()]


class Outputs(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(JobsCluster(1, election_ms=STEADY_MS))

    def tearDown(self):
        wait_for(lambda: not leftovers(self.cluster), "the workers have no files",
                 explain=lambda: str(leftovers(self.cluster)))

    def output_of(self, twins, *options, notes=()):
        """Both runners must give the notes."""
        told = self.cluster.job(*twins.arguments(*options))
        self.assertEqual(told.returncode, 0, told.stderr + self.cluster.logs())
        output = twins.output()
        self.assertEqual(output, twins.local_output(*options))
        for note in notes:
            self.assertIn(note, told.stderr)
            self.assertIn(note, twins.said_locally)
        return output

    def error_of(self, twins, *options):
        told = self.cluster.job(*twins.arguments(*options))
        self.assertEqual(told.returncode, 1, told.stderr + self.cluster.logs())
        self.assertEqual(twins.output(), {})
        return told.stderr

    def test_a_combiner_a_shipped_script_and_compression(self):
        twins = Twins(self.cluster, {"a b": words(2000, 1), "c.gz": gzip.compress(words(500, 2)), "empty": b""})
        script = twins.script("sum.awk", b'{ n[$1] += $2 } END { for (w in n) print w "\\t" n[w] }\n')
        output = self.output_of(
            twins, "-files", script, "-mapper", "tr ' ' '\\n' | sed 's/$/\\t1/'", "-combiner", "awk -f sum.awk",
            "-reducer", "awk -f sum.awk | sort", "-numReduceTasks", "3", "-D", f"{SPLIT_SIZE}=30000",
            "-D", "mapreduce.output.fileoutputformat.compress=true",
            "-D", "mapreduce.output.fileoutputformat.compress.codec=GzipCodec")
        lines = b"".join(gzip.decompress(part) for part in output.values()).splitlines()
        self.assertEqual(sum(int(line.split()[1]) for line in lines), 2500 * 8)

    def test_a_record_that_kills_the_mapper_is_skipped(self):
        twins = Twins(self.cluster, {"lines": b"a\nb\npoison\nc\n"})
        output = self.output_of(twins, "-mapper", "awk '/poison/ { exit 3 } 1'",
                                "-D", "mapreduce.map.skip.maxrecords=1",
                                notes=["warning: skipped 1 record on which the mapper fails", "/out/_skipped"])
        self.assertEqual(output["part-00000"], b"a\t\nb\t\nc\t\n")
        self.assertIn(b"poison", output["_skipped/part-00000"])

    def test_a_crash_inside_a_pipe(self):
        twins = Twins(self.cluster, {"lines": b"a\nb\n"})
        options = ["-mapper", "sh -c 'head -n 1; expr 6 \\* 7 >&2; exit 3' | sort"]
        self.assertIn("has a stage that ended with status 3", self.error_of(twins, *options))
        self.output_of(twins, *options, "-Dcairn.pipefail=false",
                       notes=["warning: map 0 may lack records", "Its stderr ends with:\n  42",
                              "succeeded, but wrote to stderr", "It ends with:\n  42"])

    def test_the_longest_stderr_is_shown(self):
        twins = Twins(self.cluster, {"a": b"50%\n", "b": b"half of the records are lost\n", "c": b"\n"})
        told = self.cluster.job(*twins.arguments("-mapper", "sh -c 'cat >&2'"))
        self.assertEqual(told.returncode, 0, told.stderr + self.cluster.logs())
        self.assertRegex(told.stderr, "map 1 succeeded, but wrote to stderr.*\n  half of the records are lost")

    def test_input_that_is_no_text(self):
        twins = Twins(self.cluster, {"lines": b"a\n" * 50, "table": b"PAR1\x15\0\n" * 5})
        tolerant = "-Dmapreduce.map.failures.maxpercent=50"
        self.assertIn('table" seems to be a Parquet file', self.error_of(twins, tolerant, f"-D{SPLIT_SIZE}=20"))
        self.output_of(twins, tolerant, notes=["a Parquet file", "the output lacks the records of 1 task"])

    def test_a_script_that_works_only_on_the_laptop(self):
        twins = Twins(self.cluster, {"lines": b"a\n"})
        for text, expected in [(b"#!/bin/sh\r\ncat\r\n", ["Windows line endings", "sed -i"]),
                               (b"#!/opt/laptop/ruby\n", ["/opt/laptop/ruby", "Install it"]),
                               (b"#!/bin/sh\necho no module named x >&2\nexit 2\n",
                                [f"s3://{twins.bucket}/in/lines", "no module named x"])]:
            error = self.error_of(twins, "-files", twins.script("map.py", text), "-mapper", "map.py")
            for part in ["map.py", "_m_000000", *expected]:
                self.assertIn(part, error)

    def test_grep_in_a_pipe_and_without_a_match(self):
        twins = Twins(self.cluster, {"one": b"error 1\nfine\n", "other": b"fine\n"})
        self.assertEqual(self.output_of(twins, "-mapper", "cat | grep error")["part-00000"], b"error 1\t\n")

    def test_input_from_windows_with_a_split_between_cr_and_lf(self):
        twins = Twins(self.cluster, {"windows.txt": b"\xef\xbb\xbfb\t1\r\na\t2\r\nc\t3"})
        output = self.output_of(twins, "-mapper", "cat", "-D", f"{SPLIT_SIZE}=7")
        self.assertEqual(output, {"part-00000": b"a\t2\nb\t1\nc\t3\n", "_SUCCESS": b""})


class Deaths(unittest.TestCase):
    def leader_of_files(self, cluster):
        def leader():
            report = json.loads(cluster.members[0].get("/status/report")[1])
            name = next(store["leader"] for store in report["stores"] if store["name"] == "files")
            return next((member for member in cluster.members if member.name == name), None)
        return wait_for(leader, "the store `files` has a leader", explain=cluster.logs)

    def test_a_job_survives_a_worker_and_the_member_with_the_planner(self):
        with JobsCluster(3) as cluster:
            twins = Twins(cluster, {"a": words(20000, 3), "b": words(20000, 4)})
            worker, member = cluster.workers[0], self.leader_of_files(cluster)
            other = next(each for each in cluster.members if each is not member)
            # Reducers hang on that worker, so the job cannot end before its death. It has map files by then.
            script = twins.script("reduce.sh", f"""#!/bin/sh
                case $PWD in {worker.scratch}/*) touch hanging; sleep {PATIENCE_S};; esac
                uniq -c""".encode())
            options = ["-files", script, "-mapper", "tr ' ' '\\n'", "-reducer", "reduce.sh", "-numReduceTasks", "4",
                       "-D", f"{SPLIT_SIZE}=300000", "-D", "mapreduce.reduce.speculative=false"]
            job = subprocess.Popen([BINARY, "job", *twins.arguments(*options)], env=cluster.job_environment(other),
                                   stdin=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True)
            self.addCleanup(job.kill)
            wait_for(lambda: files_named(worker, "hanging"), "a reducer hangs", explain=cluster.logs)
            self.assertTrue(files_named(worker, "map-"))
            self.assertEqual(twins.output(other), {})
            worker.kill()
            member.kill()

            _, told = job.communicate(timeout=PATIENCE_S)
            self.assertEqual(job.returncode, 0, told + cluster.logs())
            self.assertEqual(twins.output(other), twins.local_output(*options))
            self.assertTrue(files_named(worker, "map-"))
            worker.start()
            wait_for(lambda: not leftovers(cluster), "the workers have no files", explain=cluster.logs)


def files_named(worker, start):
    """Folders may vanish meanwhile."""
    return [name for _, _, names in os.walk(worker.scratch) for name in names if name.startswith(start)]


if __name__ == "__main__":
    unittest.main()
