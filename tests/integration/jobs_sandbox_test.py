#!/usr/bin/env python3
"""`cairn node`, `cairn worker` and its sandbox, with the members, files and ports of this test."""

import contextlib
import io
import itertools
import os
import pathlib
import re
import resource
import shutil
import socket
import subprocess
import tarfile
import unittest

from cluster import BINARY, PATIENCE_S, run_cairn, wait_for
from jobs_workers import JobsCluster, Worker, why_no_sandbox
from s3_cluster import STEADY_MS

NUMBERS = itertools.count()


class WithWorker(unittest.TestCase):
    """One member and one worker for all tests of the class."""

    worker_flags = ()

    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(JobsCluster(1, workers=1, worker_flags=cls.worker_flags,
                                                        election_ms=STEADY_MS))
        cls.member, cls.worker, cls.s3 = cls.cluster.members[0], cls.cluster.workers[0], cls.cluster.client()
        cls.s3.put("bucket").ok()
        cls.s3.put("bucket/in", b"line\n").ok()

    def run_script(self, script, *options):
        """Runs it as the only mapper. Returns how the command ended, and the name of the part."""
        name = f"job{next(NUMBERS)}"
        file = self.cluster.folder / f"{name}.sh"
        file.write_text(f"#!/bin/sh\n{script}\n")
        told = self.cluster.job("run", "-input", "s3://bucket/in", "-output", f"s3://bucket/{name}", "-files", file,
                                "-mapper", file.name, "-numReduceTasks", "0", "-D", "mapreduce.map.maxattempts=1",
                                *options)
        return told, f"bucket/{name}/part-00000"

    def lines_of(self, script, *options):
        told, part = self.run_script(script, *options)
        self.assertEqual(told.returncode, 0, told.stderr + self.cluster.logs())
        return [line.rstrip("\t") for line in self.s3.read(part).decode().splitlines()]

    def error_of(self, script, *options):
        told, _ = self.run_script(script, *options)
        self.assertEqual(told.returncode, 1, told.stderr + self.cluster.logs())
        return told.stderr

    @contextlib.contextmanager
    def restarted(self, *flags, **options):
        """Meanwhile the worker has these flags too."""
        def restart(extra, **more):
            self.assertEqual(self.worker.terminate(), 0, self.worker.log_text())
            self.worker.extra = extra
            self.worker.start(**more)
        before = self.worker.extra
        restart([*before, *flags], **options)
        try:
            yield
        finally:
            restart(before)


def processes_with(word):
    """Of this machine, by their command lines."""
    found = []
    for file in pathlib.Path("/proc").glob("[0-9]*/cmdline"):
        with contextlib.suppress(OSError):
            found += [file.parent.name] if word.encode() in file.read_bytes().split(b"\0") else []
    return found


@unittest.skipIf(why_no_sandbox(), why_no_sandbox())
class Sandbox(WithWorker):
    worker_flags = ("--max-task-disk=8MiB", "--max-task-processes=64")

    def test_a_program_sees_no_data_key_or_token_and_changes_only_its_own_folders(self):
        hidden = [self.member.data_dir, self.member.disk, self.worker.token, self.worker.scratch / "members",
                  f"/proc/{self.member.process.pid}/root", pathlib.Path(__file__).resolve(), "/etc/shadow", "/var/lib"]
        for path in hidden:
            self.assertTrue(os.path.lexists(path), path)
        seen = self.lines_of(f"""
            for path in {" ".join(f"'{path}'" for path in hidden)} /usr/bin; do test -e "$path" && echo "$path"; done
            for path in / /usr /etc /dev /proc/sys/kernel/core_pattern "$(dirname "$(readlink -f "$0")")"; do
                test -w "$path" && echo "$path"
            done
            touch here "$TMPDIR/here" /tmp/here /dev/shm/here && grep CapEff /proc/self/status""")
        self.assertEqual(seen, ["/usr/bin", "CapEff:\t0000000000000000"])

    def test_a_program_inherits_no_variable_and_no_descriptor(self):
        self.worker.environment["OF_THE_WORKER"] = "x"
        with open(self.worker.token) as token, self.restarted(pass_fds=[token.fileno()]):
            lines = self.lines_of("ls -l /proc/self/fd /proc/1/fd | grep -c -e token -e socket -e memfd; env | sort",
                                  "-cmdenv", "OF_THE_JOB=a b")
        self.assertEqual(lines[0], "0")
        self.assertLessEqual({"OF_THE_JOB=a b", "LC_ALL=C.UTF-8", "PATH=/usr/local/bin:/usr/bin:/bin"}, set(lines))
        self.assertFalse([line for line in lines if line.startswith(("OF_THE_WORKER", "AWS_", "HOME"))])

    def test_the_variables_of_a_job_do_not_reach_the_loader_outside(self):
        output = self.cluster.folder / "loader"
        self.lines_of("cat", "-cmdenv", "LD_DEBUG=files", "-cmdenv", f"LD_DEBUG_OUTPUT={output}")
        self.assertEqual(list(self.cluster.folder.glob("loader*")), [])

    def test_the_network_and_further_files_need_their_flags(self):
        tools = self.cluster.folder / "tools"
        tools.mkdir()
        with socket.create_server(("127.0.0.1", 0)) as server:
            script = f"""bash -c 'exec 3<>/dev/tcp/127.0.0.1/{server.getsockname()[1]}' && echo connected
                         test -d '{tools}' && echo visible; cat"""
            self.assertEqual(self.lines_of(script), ["line"])
            with self.restarted("--allow-network", f"--read-only={tools}"):
                self.assertEqual(self.lines_of(script), ["connected", "visible", "line"])

    def test_localhost_has_an_address(self):
        self.assertIn("127.0.0.1", self.lines_of("getent ahosts localhost | grep 127")[0])

    def test_an_error_tells_nothing_about_hidden_files(self):
        hidden = self.cluster.folder / "hidden"
        hidden.write_text("#!/a/secret\n")
        hidden.chmod(0o755)
        for path in (hidden, self.worker.token, "/var/lib/../../usr/bin/cat"):
            told = self.cluster.job("run", "-input", "s3://bucket/in", "-output", "s3://bucket/no", "-mapper", path)
            self.assertIn("there is no program", told.stderr)

    def test_an_archive_cannot_bring_the_token_in(self):
        archive = self.cluster.folder / "links.tgz"
        with tarfile.open(archive, "w:gz") as tar:
            link, file = tarfile.TarInfo("link"), tarfile.TarInfo("file")
            link.type, link.linkname, file.size = tarfile.SYMTYPE, str(self.worker.token), 3
            tar.addfile(link)
            tar.addfile(file, io.BytesIO(b"in\n"))
        self.assertEqual(self.lines_of("cat a/link; cat a/file", "-archives", f"{archive}#a"), ["in"])
        self.assertEqual(self.worker.token.stat().st_mode & 0o777, 0o600)

    def test_the_message_names_the_limit_that_was_hit(self):
        def hold(megabytes):
            return f"""exec python3 -c 'import time; held = b"x" * ({megabytes} << 20); time.sleep({PATIENCE_S})'"""
        small = ("-D", "mapreduce.map.memory.mb=32")
        for script, options, limit in (
                (hold(64), small, "32 MiB of memory"),
                (hold(1 << 20), small, "32 MiB of memory"),
                (f"cd /tmp; head -c 8M /dev/zero | tee a b c /dev/shm/a > /dev/shm/b; sleep {PATIENCE_S}", small,
                 "32 MiB of memory"),
                ("""exec python3 -c 'import os, time; [os.write(os.memfd_create("m"), b"x" * (4 << 20)) """
                 f"for _ in range(16)]; time.sleep({PATIENCE_S})'", small, "32 MiB of memory"),
                ("head -c 5M /dev/zero > a; head -c 5M /dev/zero > $TMPDIR/b", (), "8 MiB of disk"),
                ("exec head -c 50M /dev/zero > a", (), "8 MiB of disk"),
                ("exec > a; rm a; exec head -c 50M /dev/zero", (), "8 MiB of disk"),
                (f"exec 3> a 4> b; rm a; head -c 5M /dev/zero >&3; head -c 5M /dev/zero >&4; sleep {PATIENCE_S}", (),
                 "8 MiB of disk"),
                (f"exec cat '{self.worker.token}'", (), "In the sandbox it can read only"),
                (f"for i in $(seq 80); do sleep {PATIENCE_S} & done; wait", (), "64 processes")):
            with self.subTest(script):
                self.assertIn(limit, self.error_of(script, *options))

    def test_python_node_and_java_start_within_the_usual_memory(self):
        commands = [c for c in ("python3 -c pass", "node -e 0", "java -version")
                    if shutil.which(c.split()[0], path="/usr/bin")]
        with self.restarted("--max-task-processes=1024"):
            self.assertEqual(self.lines_of(" && ".join([*commands, "cat"])), ["line"])

    def test_it_starts_although_the_user_may_have_fewer_processes_than_a_task(self):
        most = resource.getrlimit(resource.RLIMIT_NPROC)[1]
        most = 60000 if most == resource.RLIM_INFINITY else min(most, 60000)
        told = subprocess.run(["prlimit", f"--nproc={most}", BINARY, "worker", "--check", "--max-task-processes=32768"],
                              capture_output=True, text=True, timeout=PATIENCE_S, check=False)
        self.assertEqual(told.returncode, 0, told.stderr)

    def test_nothing_outlives_its_attempt_or_a_killed_worker(self):
        mark = f"{PATIENCE_S * 2}{os.getpid()}"
        daemon = f"setsid sleep {mark} </dev/null >/dev/null 2>&1 & until grep -q ^sleep /proc/$!/cmdline; do :; done"
        self.assertEqual(self.lines_of(f"{daemon}; cat"), ["line"])
        wait_for(lambda: not processes_with(mark), "the attempt's daemon has ended")

        job = self.run_script(f"{daemon}; sleep {mark}", "-background")[0].stdout.strip()
        wait_for(lambda: len(processes_with(mark)) == 2, "both run", explain=self.cluster.logs)
        self.worker.kill()
        wait_for(lambda: not processes_with(mark), "the killed worker's programs have ended")
        self.assertEqual(self.cluster.job("kill", job).returncode, 0)
        self.worker.start()
        self.assertEqual([path for path in self.worker.scratch.rglob("*.sh")], [])

    def test_a_slot_keeps_its_sandbox_for_one_job(self):
        for number in range(8):
            self.s3.put(f"bucket/small/{number}", b"%d\n" % number).ok()
        script = self.cluster.folder / "small.sh"
        script.write_text("""#!/bin/sh
            echo "$(cat) ${mapreduce_map_input_file##*/} $(ls . /dev/shm | xargs)\t$PWD $(readlink /proc/self/ns/pid)"
            touch left /dev/shm/left""")
        sandboxes = []
        for output in "first", "second":
            told = self.cluster.job("run", "-input", "s3://bucket/small", "-output", f"s3://bucket/{output}",
                                    "-files", script, "-mapper", script.name, "-D", "mapreduce.map.speculative=false")
            self.assertEqual(told.returncode, 0, told.stderr)
            lines = [line.split("\t") for line in self.s3.read(f"bucket/{output}/part-00000").decode().splitlines()]
            self.assertEqual([seen for seen, _ in lines], [f"{n} {n} .: small.sh /dev/shm:" for n in range(8)])
            sandboxes.append({sandbox for _, sandbox in lines})
            self.assertLess(len(sandboxes[-1]), len(lines))
        self.assertFalse(sandboxes[0] & sandboxes[1])
        threads = pathlib.Path(f"/proc/{self.worker.process.pid}/task")
        wait_for(lambda: sum(len(file.read_text().split()) for file in threads.glob("*/children")) == 1,
                 "the worker has no child but its guardian")
        wait_for(lambda: not list((self.worker.scratch / "tasks/cairn-jobs").iterdir()), "the jobs' folders are gone")

    def test_a_worker_does_not_start_if_programs_could_read_its_token(self):
        told = run_cairn("worker", *self.worker.flags(), f"--read-only={self.cluster.folder}")
        self.assertEqual(told.returncode, 1)
        self.assertRegex(told.stderr, "the sandbox cannot be made: programs could read .*w1.token.*--isolation=none")


class Joining(WithWorker):
    def test_a_token_is_private_and_replaces_no_file(self):
        text = self.worker.token.read_text()
        self.assertEqual(self.worker.token.stat().st_mode & 0o777, 0o600)
        port = re.search(r"^m1 +(\S+) ", self.cluster.cairn("node", "ls").stdout, re.MULTILINE)[1]
        self.assertIn(f"members: {port}\n", text)
        self.assertEqual(self.cluster.cairn("node", "add", "w9", f"--token={self.worker.token}").returncode, 1)
        self.assertEqual(self.worker.token.read_text(), text)
        self.assertEqual(self.cluster.cairn("node", "add", "../w").returncode, 2)

    def test_a_wrong_start_says_what_to_do(self):
        folder, text = self.cluster.folder, self.worker.token.read_text()
        (folder / "cut").write_text(text[:-9])
        (folder / "other").write_text(re.sub("secret: .*", "secret: " + "0" * 64, text))
        fresh = f"--scratch={folder / 'fresh'}"
        for flags, status, says in (([f"--token={folder / 'cut'}"], 1, "`secret:` is missing or damaged"),
                                    ([f"--token={folder / 'other'}", fresh], 1, "Make a new token"),
                                    ([], 1, "another worker uses"),
                                    ([f"--scratch={self.member.disk}"], 1, "has other files"),
                                    (["--listen-url=https://127.0.0.1:0", fresh], 1, "with http://"),
                                    (["--slots=0"], 2, "from 1 to 1024"),
                                    (["--slot=1"], 2, "see `cairn help worker`")):
            told = run_cairn("worker", *self.worker.flags(), *flags)
            self.assertEqual((told.returncode, says in told.stderr), (status, True), told.stderr)

    def test_it_tells_systemd_and_goes_on_after_a_restart_of_the_member(self):
        with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as systemd:
            systemd.bind(self.worker.environment.setdefault("NOTIFY_SOCKET", str(self.cluster.folder / "notify")))
            systemd.settimeout(PATIENCE_S)
            with self.restarted("--isolation=none"):
                self.assertIn(b"READY=1", systemd.recv(100))
                self.member.kill()
                self.member.start()
                self.cluster.wait_whole()
                self.assertEqual(self.lines_of("cat"), ["line"])


class Tls(unittest.TestCase):
    def test_workers_shuffle_with_the_certificates_of_the_peers(self):
        with JobsCluster(1, workers=0, election_ms=STEADY_MS, production=True) as cluster:
            worker = Worker("w1", cluster.folder)
            cluster.workers.append(worker)
            cluster.add_token(worker)
            without_tls = [flag for flag in worker.flags() if not flag.startswith("--peer-")]
            self.assertIn("give --peer-cert-file", run_cairn("worker", *without_tls).stderr)
            worker.start()
            s3 = cluster.client()
            s3.put("bucket").ok()
            s3.put("bucket/in", b"b\na\n" * 2000).ok()
            told = cluster.job("run", "-input", "s3://bucket/in", "-output", "s3://bucket/out", "-reducer", "uniq")
            self.assertEqual(told.returncode, 0, told.stderr)
            self.assertEqual(s3.read("bucket/out/part-00000"), b"a\t\nb\t\n")


if __name__ == "__main__":
    unittest.main(verbosity=2)
