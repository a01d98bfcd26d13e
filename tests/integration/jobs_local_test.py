#!/usr/bin/env python3
"""`cairn job run` on local files, with real programs."""

import contextlib
import gzip
import io
import os
import pathlib
import pty
import resource
import select
import shutil
import signal
import subprocess
import tarfile
import tempfile
import unittest
import zipfile

import needs
from cluster import BINARY, PATIENCE_S, ROOT
from jobs_reference import MARK, check_local_job
from pages import first_block

needs.program("unzip", "unzip")

SPLIT = "-Dmapreduce.input.fileinputformat.split.maxsize="
TOLERANT = "-Dstream.non.zero.exit.is.failure=false"


class JobTest(unittest.TestCase):
    def setUp(self):
        top = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.folder, self.scratch = top / "a folder", top / "scratch"
        self.scratch.mkdir()
        self.write("in/data", b"b\t1\na\t2\n")
        self.environment = {"PATH": f"{BINARY.parent}:/usr/bin:/bin", "TMPDIR": str(self.scratch)}

    def write(self, name, contents):
        path = self.folder / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(contents)
        return path

    def start(self, *options, input="in", output="out", stderr=subprocess.PIPE, **arguments):
        job = subprocess.Popen([BINARY, "job", "run", "-input", input, "-output", output, *options], text=True,
                               cwd=self.folder, env=self.environment, stderr=stderr, **arguments)
        self.enterContext(job)
        self.addCleanup(job.kill)
        return job

    def entries(self):
        return sorted([*os.listdir(self.folder), *os.listdir(self.scratch)])

    def succeeds(self, *options, **arguments):
        """Returns all parts. The messages are in self.said."""
        shutil.rmtree(self.folder / "out", ignore_errors=True)
        job = self.start(*options, **arguments)
        self.said = job.communicate(timeout=PATIENCE_S)[1]
        self.assertEqual(job.returncode, 0, self.said)
        self.assertEqual([name for name in self.entries() if "cairn" in name], [])
        return self.parts("out")

    def parts(self, output):
        return b"".join(path.read_bytes() for path in sorted((self.folder / output).glob("part-*")))

    def fails(self, status, options, *texts, **arguments):
        """Checks that the job leaves nothing behind, and that its messages have the texts."""
        before = self.entries()
        job = self.start(*options, **{"output": "new/out", **arguments})
        self.said = job.communicate(timeout=PATIENCE_S)[1]
        self.assertEqual(job.returncode, status, self.said)
        self.assertEqual(self.entries(), before)
        for text in texts:
            self.assertIn(text, self.said)


class Inputs(JobTest):
    def test_random_jobs_equal_the_reference(self):
        for seed in range(40):
            check_local_job(seed)

    def test_text_from_windows_with_every_split_size(self):
        text = MARK + b"b\t1\r\na\t2\r\n\r\nc\t3"
        self.write("in/data", text)
        for size in range(1, len(text) + 1):
            self.assertEqual(self.succeeds(f"{SPLIT}{size}"), b"\t\na\t2\nb\t1\nc\t3\n", size)

    def test_odd_files_and_names(self):
        long_line = b"l\t" + b"x" * 3_000_000 + b"\n"
        for name, contents in {"empty": b"", "-a, b [1]*.txt": b"\xff\t\0\n", "long": long_line, "_SUCCESS": b"no",
                               ".hidden": b"no", "z.gz": gzip.compress(b"z\t1")}.items():
            self.write(f"in/{name}", contents)
        (self.folder / "in/.#lock").symlink_to("nowhere")
        self.assertEqual(self.succeeds("-mapper", "cat", "-reducer", "cat"),
                         b"a\t2\nb\t1\n" + long_line + b"z\t1\n\xff\t\0\n")
        self.assertEqual(self.succeeds("-input", "in/-a, b [1]*.txt", "in/e*,in/{y,z}.gz", input="in/[d]ata"),
                         b"a\t2\nb\t1\nz\t1\n\xff\t\0\n")

    def test_utf16_fails_the_job(self):
        self.write("in/excel.txt", "a\tb\r\n".encode("utf-16") * 3)
        self.fails(1, [f"{SPLIT}8"], "excel.txt", "iconv -f UTF-16")

    def test_a_folder_without_files(self):
        self.write("none/_SUCCESS", b"")
        self.assertEqual(self.succeeds("-reducer", "cat", input="none"), b"")
        self.assertIn("no files", self.said)

    def test_exit_statuses(self):
        self.fails(1, ["-maper", "cat"], "-mapper")
        self.fails(1, ["-background"], "s3://")
        self.fails(2, [], '"nothing" does not exist', input="nothing")
        self.fails(2, ["-files", "nothing"], "nothing")
        self.fails(3, ["-D", "mapred.task.timeout=long"], "mapreduce.task.timeout")
        self.fails(4, [], '"in" exists', output="in")
        self.fails(4, ["-mapper", f"mkdir -p '{self.folder}/in/late'"], "exists", output="in/late")
        self.assertEqual(os.listdir(self.folder / "in/late"), [])
        self.fails(1, [], "subfolder", "recursive=true")
        os.mkfifo(self.folder / "pipe")
        self.fails(1, [], "is a pipe", input="pip*")

    def test_the_output_has_the_usual_permissions(self):
        self.succeeds("-numReduceTasks", "2", output="new/er/out/", umask=0o027)
        modes = {path.name: path.stat().st_mode & 0o777 for path in (self.folder / "new").rglob("*")}
        self.assertEqual(modes, {"er": 0o750, "out": 0o750, "_SUCCESS": 0o640, "part-00000": 0o640,
                                 "part-00001": 0o640})


class Programs(JobTest):
    def test_scripts_that_cannot_start(self):
        for script, *texts in [(b"#!/bin/sh\r\ncat\r\n", "CRLF", "sed -i"),
                               (b"#!/usr/bin/env python3\r\n", "CRLF", "sed -i"),
                               (MARK + b"#!/bin/sh\ncat\n", "byte order mark", "Save it"),
                               (b"#!/usr/bin/python1.5\n", "/usr/bin/python1.5", "Install it"),
                               (b"#!/usr/bin/env snobol\n", '"snobol"', "Install it")]:
            self.write("m.py", script)
            for mapper in "m.py", "m.py | cat":
                self.fails(1, ["-files", "m.py", "-mapper", mapper], '"m.py"', *texts)
                self.assertNotIn("again", self.said)

    def test_scripts_that_fail_get_advice_and_show_their_stderr(self):
        self.write("m.sh", b"if true\r\nthen cat\r\nfi\r\n")
        self.fails(1, ["-files", "m.sh", "-mapper", "sh m.sh"], "CRLF", "Syntax error", "in/data", "4 times")
        self.write("m.py", b"print(1)\n")
        self.fails(1, ["-files", "m.py", "-mapper", "m.py"], "#!/usr/bin/env")
        self.fails(1, ["-mapper", "./m.py"], "add -files ./m.py")
        self.fails(1, ["-reducer", "sh m.py"], "reduce 0", "add -files m.py")
        self.fails(1, ["-mapper", r"""sh -c 'printf "\033[2Jred" >&2; exit 5'"""], "status 5", "  ?[2Jred")

    def test_grep(self):
        self.write("in/other", b"c\t3\n")
        self.assertEqual(self.succeeds("-mapper", "grep a | cut -f 2"), b"2\t\n")
        for mapper in "grep a", "cat | grep a", "bash -c 'cat | grep a'", "sh -c 'grep a'":
            self.assertEqual(self.succeeds("-mapper", mapper), b"a\t2\n")
        self.fails(1, ["-mapper", "sh -c ':; grep a'"], "in/other", "status 1", TOLERANT.removeprefix("-D"))
        self.fails(1, ["-mapper", "bash -c 'grep a <missing'"], "status 1")
        self.assertEqual(self.succeeds("-mapper", "sh -c ':; grep a'", TOLERANT), b"a\t2\n")

    def test_a_crashed_stage_fails_the_job(self):
        for option in "-mapper", "-combiner", "-reducer":
            for command in "cat - missing | cat", "bash -c 'for i in 1; do cat - missing|cat; done'":
                self.fails(1, [option, command], "has a stage that", "cairn.pipefail=false")

    def test_stderr_is_shown_if_it_may_be_the_only_sign_of_lost_records(self):
        self.succeeds("-mapper", "echo reporter:status:fine > /dev/stderr")
        self.assertNotIn("stderr", self.said)
        self.succeeds("-mapper", "sh -c 'sh missing.sh; cat'", f"{SPLIT}4")
        self.assertEqual(self.said.count("missing.sh"), 1, self.said)
        self.write("in/latin1", b"a\xe4\n")
        self.assertEqual(self.succeeds("-mapper", "grep -a a"), b"a\t2\na\xe4\t\n")
        self.succeeds("-mapper", "grep a")
        self.assertRegex(self.said, "in/latin1.*\n.*binary file matches")

    def test_variables_of_hadoops_properties(self):
        self.assertEqual(self.succeeds("-mapper", "printenv A", "-Dmapreduce.map.env=A=$PATH:x"),
                         f"{self.environment['PATH']}:x\t\n".encode())

    def test_commands_as_a_shell_takes_them(self):
        self.write("bin/m(1)", b"\n#!/bin/sh\ncat\n")
        for mapper in "'bin/m(1)'", "'bin/m(1)' | cat", 'cat | while read line\ndo echo "$line"\ndone':
            self.assertEqual(self.succeeds("-files", "bin/m(1)", "-mapper", mapper), b"a\t2\nb\t1\n")

    def test_tmpdir_leaves_room_for_the_path_of_a_socket(self):
        path = self.succeeds("-mapper", "printenv TMPDIR").strip().replace(bytes(self.scratch), b"/tmp")
        self.assertLess(len(path + b"/pymp-12345678/listener-12345678"), 100)  # as in Python's multiprocessing

    def test_variables_and_the_counters_of_the_last_attempt(self):
        self.write("bin/m", b"""#!/bin/sh
            echo reporter:counter:Mine,Attempts,1 >&2
            echo "$map_input_file $mapreduce_job_maps $my_name $A $(ls) $(ls $TMPDIR)"
            touch left $TMPDIR/left
            case $mapreduce_task_attempt_id in *_[01]) echo not yet >&2; exit 1; esac""")
        self.assertEqual(self.succeeds("-file", "bin/m", "-mapper", "bin/m", "-Dmy.name=x", "-cmdenv", "A=b c",
                                       "-verbose"), f"file:{self.folder}/in/data 1 x b c m \t\n".encode())
        self.assertIn("Mine\n  Attempts=1\n", self.said)
        self.assertIn("not yet", self.said)
        self.assertFalse(os.access(self.folder / "bin/m", os.X_OK))

    def test_too_many_counters(self):
        self.fails(1, ["-mapper", "seq -f reporter:counter:G,%g,1 121 > /dev/stderr"], "120")

    def test_timeout(self):
        self.fails(1, ["-mapper", "sleep 1000", "-Dmapreduce.task.timeout=20"], "20 ms", "mapreduce.task.timeout")

    def test_some_tasks_may_fail(self):
        self.write("in/broken.gz", b"not gzip")
        self.fails(1, ["-Dmapreduce.map.failures.maxpercent=49"], "broken.gz")
        self.assertEqual(self.succeeds("-Dmapreduce.map.failures.maxpercent=50"), b"a\t2\nb\t1\n")
        self.assertRegex(self.said, "(?s)broken.gz.*lacks the records of 1 task")

    def test_bad_records_are_skipped(self):
        self.write("in/data", b"1\n2\nbad\n4\n5\n")
        output = self.succeeds("-mapper", "awk '/bad/ { exit 1 } { print }'", "-Dmapreduce.map.skip.maxrecords=1")
        self.assertEqual(output.split(), [b"1", b"2", b"4", b"5"])
        self.assertEqual(self.parts("out/_skipped"), b"bad\n")
        self.assertIn("out/_skipped", self.said)

    def write_tar(self, name, files, links=()):
        with tarfile.open(self.folder / name, "w:gz") as archive:
            for link, target in links:
                entry = tarfile.TarInfo(link)
                entry.type, entry.linkname = tarfile.SYMTYPE, str(target)
                archive.addfile(entry)
            for path, contents in files.items():
                entry = tarfile.TarInfo(path)
                entry.size = len(contents)
                archive.addfile(entry, io.BytesIO(contents))

    def test_folders_and_archives(self):
        self.write("tables/deep/t", b"folder\n")
        self.write_tar("tools.tgz", {"bin/m": b"#!/bin/sh\ncat t/deep/t z.zip/d/f\n"})
        with zipfile.ZipFile(self.folder / "z.zip", "w") as archive:
            archive.writestr("d/f", "zip\n")
        self.assertEqual(self.succeeds("-files", "tables/#t", "-archives", "tools.tgz#tools,z.zip",
                                       "-mapper", "tools/bin/m"), b"folder\t\nzip\t\n")
        self.fails(1, ["-archives", "tables/deep/t"], "cannot unpack", "tables/deep/t")

    def test_archives_change_nothing_outside_their_folder(self):
        kept = self.write("outside/kept", b"kept")
        mode = kept.stat().st_mode
        upwards = "../../../../../a folder/outside/new"
        with zipfile.ZipFile(self.folder / "up.zip", "w") as archive:
            archive.writestr(upwards, "x")
        self.write_tar("up.tgz", {upwards: b"x"})
        self.write_tar("through.tgz", {"link/new": b"x"}, [("link", kept.parent)])
        self.write_tar("links.tgz", {f"{kept.parent}/new": b"x"}, [("folder", kept.parent), ("file", kept)])
        self.fails(1, ["-archives", "up.tgz"], "cannot unpack")
        self.fails(1, ["-archives", "through.tgz"], "cannot unpack")
        self.succeeds("-archives", "up.zip,links.tgz", "-mapper", "cat")
        self.assertEqual((os.listdir(kept.parent), kept.stat().st_mode), (["kept"], mode))


class Endings(JobTest):
    def start_sleeper(self, **arguments):
        """Returns the job, and a pipe that ends when a grandchild of the job has."""
        path = self.folder / "in/_alive"
        path.unlink(missing_ok=True)
        os.mkfifo(path)
        alive = self.enterContext(open(os.open(path, os.O_RDONLY | os.O_NONBLOCK), "rb", buffering=0))
        job = self.start("-reducer", f"(trap '' INT TERM HUP; echo; sleep 1000) > '{path}' | cat", **arguments)
        self.assertEqual(self.next_byte(alive), b"\n")
        return job, alive

    def next_byte(self, pipe):
        self.assertTrue(select.select([pipe], [], [], PATIENCE_S)[0])
        return pipe.read(1)

    def test_signals_leave_nothing(self):
        for number in signal.SIGINT, signal.SIGTERM, signal.SIGHUP:
            job, alive = self.start_sleeper(preexec_fn=lambda: signal.signal(number, signal.SIG_DFL))
            job.send_signal(number)
            self.assertEqual(job.wait(PATIENCE_S), -number)
            self.assertEqual(self.entries(), ["in"])
            self.assertEqual(self.next_byte(alive), b"")

    def test_the_next_job_clears_up_after_a_killed_one_but_not_after_a_live_one(self):
        job, alive = self.start_sleeper(start_new_session=True)
        during = self.entries()
        self.assertEqual(len(during), 3)
        self.assertEqual(self.start(output="other").wait(PATIENCE_S), 0)
        os.killpg(job.pid, signal.SIGKILL)
        job.wait(PATIENCE_S)
        self.assertEqual(self.next_byte(alive), b"")
        self.assertEqual(self.entries(), [*during, "other"])
        self.succeeds()

    def test_a_full_disk_leaves_nothing(self):
        def limit():
            resource.setrlimit(resource.RLIMIT_FSIZE, (1000, 1000))
        self.fails(1, ["-mapper", "seq 10000"], "too large", "$TMPDIR", preexec_fn=limit)
        self.fails(1, ["-reducer", "seq 10000"], "too large", preexec_fn=limit)

    def test_a_terminal_gets_a_bar(self):
        master, terminal = pty.openpty()
        screen = self.enterContext(open(master, "rb", buffering=0))
        job, _ = self.start_sleeper(stderr=terminal)
        os.close(terminal)
        shown = b""
        while not shown.endswith(b"\r[#######################.] 99%  maps 1/1  reduces 0/1\033[K"):
            shown += self.next_byte(screen)
            self.assertNotIn(b"100%", shown)
        job.terminate()
        with contextlib.suppress(OSError):
            while True:
                shown += self.next_byte(screen)
        self.assertTrue(shown.endswith(b"\r\033[Kcairn: the job was interrupted\r\n"), shown[-200:])

    def test_the_bar_is_gone_before_the_result_comes(self):
        master, terminal = pty.openpty()
        screen = self.enterContext(open(master, "rb", buffering=0))
        os.mkfifo(gate := self.folder.with_name("gate"))
        self.start("-reducer", f"cat {gate} -", output="-", stdout=terminal, stderr=terminal)
        os.close(terminal)
        shown = b""
        while b"reduces 0/1" not in shown:
            shown += self.next_byte(screen)
        gate.write_text("result\n")
        while not shown.endswith(b"result"):
            shown += self.next_byte(screen)
        self.assertTrue(shown.endswith(b"\r\033[Kresult"), shown[-200:])


class Manual(JobTest):
    """Runs the commands as the pages have them."""

    def follow(self, page, heading):
        script = first_block(page, heading)
        result = subprocess.run(["bash", "-ec", script], cwd=self.folder, env=self.environment, text=True,
                                capture_output=True, timeout=PATIENCE_S)
        self.assertEqual(result.returncode, 0, result.stderr)
        return result

    def example(self, heading):
        shutil.copytree(ROOT / "examples/jobs", self.folder, dirs_exist_ok=True)
        return self.follow("examples/jobs/README.md", heading).stderr

    def test_tutorial(self):
        self.assertEqual(self.follow("docs/using/jobs.md", "A first job").stdout.split(),
                         "2 be 1 not 1 or 2 to".split())
        self.follow("docs/using/jobs.md", "Your own program")
        self.assertEqual(self.parts("sums"), b"be\t2\nnot\t1\nor\t1\nto\t2\n")

    def test_log_analysis(self):
        line = b'192.0.2.%d - - [%s/Mar/2024:10:00:00 +0000] "GET /a\\" HTTP/1.1" %s "-" "curl \xff"\n'
        self.write("logs/access.log", line % (1, b"02", b"200 10") + line % (1, b"02", b"304 -") + b"cut off")
        self.write("logs/access.log.1.gz", gzip.compress(line % (2, b"02", b"200 5") + line % (2, b"01", b"404 7")))
        self.assertIn("Unreadable lines=1", self.example("Log analysis"))
        self.assertEqual(sorted(self.parts("days").decode().replace("2024-03-", "").splitlines()),
                         ["01 bytes\t7", "01 clients\t1", "01 requests\t1", "01 status 404\t1", "02 bytes\t15",
                          "02 clients\t2", "02 requests\t3", "02 status 200\t2", "02 status 304\t1"])

    def test_inverted_index(self):
        self.write("books/one book", "The Größe, the\n".encode())
        self.write("books/two", b"the \xff end")
        self.example("An inverted index")
        self.assertEqual(self.parts("index").decode(), "end\ttwo\ngrösse\tone book\nthe\tone book\ttwo\n")

    def test_join_and_sort(self):
        self.write("customers.tsv", b"1\tAda\tLondon\n2\tBob\tOslo\n10\tCy\tLima\n")
        self.write("orders/may", b"10\tpen\t9.5\n1\tink\t10\n")
        self.write("orders/june", b"3\tcup\t-2\n1\tmap\t10\n")
        self.assertIn("without a partner=1", self.example("A join"))
        self.assertEqual(sorted(self.parts("joined").splitlines()),
                         [b"1\tAda\tLondon\tink\t10", b"1\tAda\tLondon\tmap\t10", b"10\tCy\tLima\tpen\t9.5"])
        self.example("A sort")
        self.assertEqual(gzip.decompress(self.parts("sorted")), b"1\tmap\t10\n1\tink\t10\n10\tpen\t9.5\n3\tcup\t-2\n")


if __name__ == "__main__":
    unittest.main()
