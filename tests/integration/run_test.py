#!/usr/bin/env python3
"""`./x run`: output, errors, members that die and return, and Ctrl-C. Also tests `./x` itself, without a build."""

import contextlib
import fcntl
import json
import os
import pathlib
import pty
import re
import shutil
import signal
import socket
import struct
import subprocess
import sys
import tempfile
import termios
import unittest
import urllib.request

import needs
from cluster import BINARY, ROOT, WITH_ZOOKEEPER, require_binaries, wait_for
from jobs_workers import why_no_sandbox
from s3_client import Client, Key

needs.program("curl", "curl")
needs.program("sqlite3", "sqlite3")

SCRIPT = ROOT / "tools/run_cluster.py"
# The tests may have been started by nohup, and their children would then ignore SIGHUP too.
WITH_DEFAULT_SIGNALS = ("/usr/bin/env", "--default-signal")
WELCOME = "Talk to the cluster"
STATUS = r"m1 \w+  m2 \w+  m3 \w+  [\d,]+ writes/s  term [1-9]\d*  commit \d+  lag \d+ \d+ \d+  \d\d:\d\d:\d\d"


class Run(unittest.TestCase):
    def setUp(self):
        require_binaries()
        for port in (2379, 2380, 22379, 22380, 32379, 32380, 2181, 22181, 32181, 9000, 9001, 9002, 9400, 9401, 9402):
            with socket.socket() as probe:
                probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
                try:
                    probe.bind(("127.0.0.1", port))
                except OSError:
                    self.fail(f"port {port} is in use, and ./x run needs it: stop what uses it, and test again")
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        self.folder = pathlib.Path(folder.name)
        (self.folder / "release").symlink_to(BINARY.resolve().parent)
        self.output = self.folder / "output"
        self.runner = None
        self.addCleanup(self.end)

    def end(self):
        if self.runner is not None and self.runner.poll() is None:
            # The kernel tells the members that their parent has ended.
            self.runner.kill()
            self.runner.wait()

    def command(self, *options):
        # Like `./x run`, with relative paths.
        return [sys.executable, str(SCRIPT), f"--binary=release/{BINARY.name}", "--data=data", *options]

    def start(self, *options, under=WITH_DEFAULT_SIGNALS):
        with open(self.output, "wb") as out:
            self.runner = subprocess.Popen([*under, *self.command(*options)], cwd=self.folder, stdin=subprocess.DEVNULL,
                                           stdout=out, stderr=out, start_new_session=True)

    def start_on_terminal(self, columns):
        """Starts the runner on a pty. Returns the terminal, and a function that gives all that it has shown."""
        outer, inner = pty.openpty()
        terminal = self.enterContext(open(outer, "rb", buffering=0))
        fcntl.ioctl(inner, termios.TIOCSWINSZ, struct.pack("HHHH", 24, columns, 0, 0))
        self.runner = subprocess.Popen([*WITH_DEFAULT_SIGNALS, *self.command()], cwd=self.folder, stdin=inner,
                                       stdout=inner, stderr=inner, start_new_session=True)
        os.close(inner)
        os.set_blocking(outer, False)
        received = bytearray()

        def shown():
            with contextlib.suppress(OSError):  # EIO, once the runner has ended
                received.extend(terminal.read(1 << 16) or b"")
            return received.decode()
        return terminal, shown

    def run_beside(self, *options):
        """The output of a second `./x run` in another terminal."""
        return subprocess.run(self.command(*options), cwd=self.folder, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                              stderr=subprocess.STDOUT, text=True, timeout=120, check=False)

    def text(self):
        return self.output.read_text() if self.output.exists() else ""

    def wait_for_text(self, pattern):
        wait_for(lambda: re.search(pattern, self.text()) or self.runner.poll() is not None, pattern, explain=self.text)
        self.assertRegex(self.text(), pattern)

    def kill(self, name):
        """Follows the instructions for the user."""
        victim = int(re.search(rf"kill {name} and.*\n  kill -9 (\d+)\n", self.text()).group(1))
        command = pathlib.Path(f"/proc/{victim}/cmdline").read_text().rstrip("\0").split("\0")
        os.kill(victim, signal.SIGKILL)
        self.wait_for_text(rf"{name} was killed by signal 9 \(SIGKILL\)\n")
        return command

    def stop(self):
        self.runner.send_signal(signal.SIGINT)
        self.assertEqual(self.runner.wait(60), 0, self.text())
        self.assertNotRegex(self.text(), r"was killed by signal (?!9 )", "a member has crashed")

    def etcdctl(self, *arguments):
        return subprocess.run(["etcdctl", "--endpoints=127.0.0.1:2379,127.0.0.1:22379,127.0.0.1:32379",
                               "--dial-timeout=20s", "--command-timeout=20s", *arguments],
                              env={"PATH": os.environ["PATH"], "ETCDCTL_API": "3"}, capture_output=True, text=True,
                              timeout=120, check=True).stdout

    def s3(self):
        key = re.findall(r"KEY\w*=(\w+)", (self.folder / "data/s3.env").read_text())
        client = Client("127.0.0.1:9001", Key(*key))
        self.addCleanup(client.close)
        return client

    def check_first_job(self):
        """Follows the instructions for the user."""
        if why_no_sandbox():
            self.assertIn("No workers: no sandbox can be made here.", self.text())
            return
        self.s3().put("photos/README.md", b"b a b\n").ok()
        job = re.search(r"cairn job run .*\n.*", self.text())[0]
        told = subprocess.run(["/bin/sh", "-c", f". data/s3.env; {job}"], cwd=self.folder, env={"PATH": "/nowhere"},
                              timeout=120, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False)
        self.assertEqual(told.returncode, 0, told.stderr)
        self.assertEqual(self.s3().read("photos/words/part-00000").split(), [b"1", b"a", b"2", b"b"])

    def check_rate(self):
        """The status line has the cluster's own figure, which counts writes and not Raft's entries."""
        def agrees():
            subprocess.run(["curl", "-sZ", "--parallel-immediate", "--noproxy", "*", "-d", '{"key":"eA=="}',
                            "127.0.0.1:2379/v3/kv/put?[1-200]"], capture_output=True, timeout=120, check=True)
            with urllib.request.urlopen("http://127.0.0.1:2379/status/history", timeout=60) as answer:
                rates = [sample["load"]["writes_per_second"] for sample in json.load(answer)]
            return any(f"  {rate:,.0f} writes/s" in self.text() for rate in rates if rate > 50)
        wait_for(agrees, "the line shows the rate of the report", explain=self.text)

    def check_first_volume(self):
        if BINARY.with_name("libcairn-sqlite.so").exists():  # not in a build with sanitizers
            typed = re.search(r"^SQLite: (.*\n.*)", self.text(), re.MULTILINE)[1]
            told = subprocess.run(["sh", "-ec", typed], cwd=self.folder, input="create table t as select 42; "
                                  "select * from t;", capture_output=True, text=True, timeout=120, check=False)
            self.assertEqual(told.stdout.splitlines()[-1:], ["42"], told.stderr)

    def test_start_status_death_restart_stop_and_data_at_the_next_start(self):
        self.start()
        self.wait_for_text(STATUS)
        # On a busy machine, complaints may come before and after the welcome.
        first_screen = re.search(r"(?ms)^Three members run.*?(?=^m\d )", self.text())[0].splitlines()
        self.assertLess(len(first_screen), 24, self.text())
        self.assertLessEqual(max(map(len, first_screen)), 80, self.text())
        self.assertIn("etcdctl put greeting hello", "\n".join(first_screen[-5:]))
        self.etcdctl("put", "greeting", "hello")
        self.assertEqual("zkCli.sh -server " in self.text(), WITH_ZOOKEEPER)
        self.assertIn("S3: . data/s3.env ", self.text())
        self.s3().put("photos").ok()
        self.s3().put("photos/a", b"x" * 5000).ok()
        self.check_first_job()
        self.check_first_volume()
        self.check_rate()

        self.kill("m1")
        self.assertNotIn('{"level"', self.text())
        self.assertIn("  ./x run --restart m1\n", self.text())
        self.wait_for_text(r"m1 DOWN  m2 \w+  m3 \w+  ")
        told = self.run_beside("--restart=m1")
        self.assertEqual((told.returncode, told.stdout), (0, "m1 runs again\n"))
        self.wait_for_text(r"m1 is back as process \d+\n")
        self.assertEqual(self.etcdctl("get", "--print-value-only", "greeting").strip(), "hello")
        # A running member is stopped cleanly first.
        self.assertEqual(self.run_beside("--restart=m2").returncode, 0)
        self.wait_for_text(r"m2 is back as process \d+\n")
        self.assertNotIn("m2 was killed", self.text())

        told = self.run_beside()
        self.assertEqual(told.returncode, 1)
        self.assertIn("runs already, in another terminal.", told.stdout)
        self.assertIn(f"\n  kill {self.runner.pid}\n", told.stdout)
        self.stop()
        self.assertNotIn("still runs", self.text())
        told = self.run_beside("--restart=m1")
        self.assertEqual(told.returncode, 1)
        self.assertEqual(told.stdout, "No cluster runs in data/. ./x run starts all its members.\n")

        self.start(*(["--zookeeper"] if WITH_ZOOKEEPER else []), under=["nohup"])
        self.wait_for_text(WELCOME)
        os.killpg(self.runner.pid, signal.SIGHUP)  # as a shell does when its terminal closes
        if WITH_ZOOKEEPER:
            self.assertIn("zkCli.sh -server 127.0.0.1:2181,127.0.0.1:22181,127.0.0.1:32181\n", self.text())
            with socket.create_connection(("127.0.0.1", 32181), 60) as zookeeper:
                zookeeper.sendall(b"ruok")
                self.assertEqual(zookeeper.recv(4), b"imok")
        self.assertEqual(self.etcdctl("get", "--print-value-only", "greeting").strip(), "hello")
        self.assertEqual(self.s3().read("photos/a"), b"x" * 5000)
        self.assertNotIn("stopping", self.text())
        self.stop()
        self.assertIn("stopped", self.text())

    def test_faults(self):
        def order(*options):
            told = self.run_beside(*options)
            self.assertEqual(told.returncode, 0, told.stdout)

        def role_of_m1():
            with urllib.request.urlopen("http://127.0.0.1:22379/status/raft", timeout=60) as answer:
                return json.load(answer)["members"][0]["role"]
        self.start()
        self.wait_for_text(WELCOME)
        if BINARY.with_name("libcairn-cut.so").exists():  # not in a build with sanitizers
            order("--lead=m2", "--cut=m1")
            self.wait_for_text("cut m1>m2 m1>m3 m2>m1 m3>m1  ")
            wait_for(lambda: role_of_m1() == "pre-candidate", "m2 shows that m1 hears nobody")
            order("--heal", "--cut-from=m1")
            self.wait_for_text("cut m1>m2 m1>m3  ")
            wait_for(lambda: role_of_m1() == "follower", "m1 hears its leader")
        order("--kill=m3", "--pause=m1")
        self.wait_for_text(r"m1 PAUSED  m2 \w+  m3 DOWN")
        told = self.run_beside("--kill", "m2", "m3")
        self.assertEqual(told.returncode, 1)
        self.assertIn("m3 does not run", told.stdout)
        self.stop()
        self.assertNotIn("m2 was killed", self.text())

    def test_a_member_that_the_user_has_started_is_named_with_its_process(self):
        self.start()
        self.wait_for_text(WELCOME)
        command = self.kill("m1")
        with open(self.folder / "elsewhere.log", "wb") as log:
            again = subprocess.Popen(command, cwd="/", stdin=subprocess.DEVNULL, stdout=log, stderr=log,
                                     start_new_session=True)
        try:
            self.wait_for_text(rf"m1 is back: it was started elsewhere. `kill {again.pid}` stops it\n")
            self.stop()
            self.assertIn(f"m1 still runs: it was started elsewhere. `kill {again.pid}` stops it\n", self.text())
            told = self.run_beside()
            self.assertEqual(told.returncode, 1)
            self.assertEqual(told.stdout, f"m1 runs already, as process {again.pid}: it was started elsewhere.\n"
                                          f"To stop it: kill {again.pid}\n")
        finally:
            again.terminate()
            again.wait(60)
        with socket.create_server(("127.0.0.1", 9002)):
            self.start()
            self.wait_for_text(WELCOME)
        self.assertIn("S3 stays off, because its port 9002 is in use.", self.text())
        self.stop()

    def test_a_narrow_terminal_shows_the_health_of_all_members(self):
        _, shown = self.start_on_terminal(columns=40)

        def status_lines():
            return re.findall(r"\x1b\[J([^\r\n\x1b]+)\r?\x1b", shown())
        wait_for(lambda: len(status_lines()) >= 2, "the status line is rewritten", explain=shown)
        for line in status_lines():
            self.assertLess(len(line), 40)
            self.assertRegex(line, r"^m1 \w+  m2 \w+  m3 \w+")
        self.runner.send_signal(signal.SIGINT)
        wait_for(lambda: "stopped" in shown(), "all members are stopped", explain=shown)
        self.assertEqual(self.runner.wait(60), 0, shown())

    def test_a_terminal_that_closes_stops_even_a_paused_member(self):
        terminal, shown = self.start_on_terminal(columns=80)
        wait_for(lambda: WELCOME in shown(), "the welcome", explain=shown)
        m1 = int(re.search(r"kill -9 (\d+)", shown())[1])
        self.assertEqual(self.run_beside("--pause=m1").returncode, 0)
        terminal.close()
        self.runner.send_signal(signal.SIGHUP)  # as a shell does; the pty is not the runner's controlling terminal
        with contextlib.suppress(subprocess.TimeoutExpired):
            self.runner.wait(120)
        with self.assertRaises(ProcessLookupError):
            os.kill(m1, signal.SIGKILL)  # if it has stayed, the next tests need its ports
        self.assertIsNotNone(self.runner.poll())

    def test_a_busy_port_is_named_with_its_process_and_nothing_starts(self):
        with socket.socket() as taken:
            # Old connections of the last test may still exist.
            taken.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            taken.bind(("127.0.0.1", 22380))
            taken.listen()
            told = self.run_beside()
        self.assertEqual(told.returncode, 1)
        self.assertIn(f"Port 22380, which m2 needs, is in use by process {os.getpid()} (python", told.stdout)
        self.assertIn(f"\nTo stop it: kill {os.getpid()}\n", told.stdout)
        self.assertFalse((self.folder / "data").exists())

    def test_a_folder_of_another_user_is_refused_without_a_traceback(self):
        data = self.folder / "data"
        data.mkdir()
        (data / "m1.log").touch(mode=0o400)
        # Root can write everywhere. In that case another user runs it, with scripts that this user can read.
        other = []
        if os.getuid() == 0:
            other = ["setpriv", "--reuid=65534", "--regid=65534", "--clear-groups"]
            self.folder.chmod(0o755)
            data.chmod(0o777)
        tools = shutil.copytree(SCRIPT.parent, self.folder / "tools", ignore=shutil.ignore_patterns("__pycache__"))
        for folder, what in (("data", "data/m1.log belongs to "), ("/proc/here", "/proc/here cannot be created: ")):
            command = ["/usr/bin/python3", "-B", tools / SCRIPT.name, "--binary=/bin/true", f"--data={folder}"]
            told = subprocess.run([*other, *command], cwd=self.folder, capture_output=True, text=True, timeout=60,
                                  check=False)
            self.assertEqual((told.returncode, told.stdout), (1, ""), told.stderr)
            self.assertTrue(told.stderr.startswith(what), told.stderr)
            self.assertIn("--data", told.stderr)

    def test_a_member_that_cannot_start_is_said_with_the_end_of_its_log(self):
        (self.folder / "data" / "m2" / "member" / "snap").mkdir(parents=True)
        self.start()
        self.assertEqual(self.runner.wait(60), 1)
        self.assertRegex(self.text(), "m2 exited with status 1")
        self.assertIn("holds data of etcd", self.text())
        with self.assertRaises(OSError):
            urllib.request.urlopen("http://127.0.0.1:2379/health", timeout=1)


class Script(unittest.TestCase):
    """Tests a copy of `./x`, with fakes for everything that would install or compile."""

    def setUp(self):
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        self.folder = pathlib.Path(folder.name).resolve()
        self.tools = self.folder / "tools"
        self.tools.mkdir()
        shutil.copy(ROOT / "x", self.folder)
        shutil.copytree(ROOT / "tools/x", self.tools / "x")
        for tool in ("sh", "chmod", "dirname", "dpkg", "find", "grep", "mkdir", "rm", "sed", "tee"):
            (self.tools / tool).symlink_to(shutil.which(tool))
        self.stand_in("id", "echo 1000")
        self.stand_in("apt-get", "exit 1")

    def stand_in(self, tool, script):
        path = self.tools / tool
        path.write_text(f"#!/bin/sh\n{script}\n")
        path.chmod(0o755)

    def installed(self, **packages):
        """Sets dpkg-query's answers: the version of each package. _ stands for all other packages."""
        cases = "\n".join(f"{name.replace('_', '-') if name != '_' else '*'}) version={version} ;;"
                          for name, version in packages.items())
        self.stand_in("dpkg-query", f'''case "$3" in
{cases}
esac
case "$2" in
  *Status*) [ -z "$version" ] || printf "install ok installed" ;;
  *) printf "%s" "$version" ;;
esac''')

    def x(self, *arguments):
        return subprocess.run([*WITH_DEFAULT_SIGNALS, self.folder / "x", *arguments], env={"PATH": str(self.tools)},
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=60, check=False)

    def test_without_root_it_gives_one_command_for_all_packages(self):
        self.installed(git=1)
        told = self.x("run")
        self.assertEqual(told.returncode, 1)
        packages = re.search("^apt-get update && apt-get satisfy (.*)$", told.stdout, re.MULTILINE).group(1).split()
        for package in ("g++", "libprotobuf-dev", "etcd-client", "'libboost1.81-dev|libboost-dev(>=1.75)'"):
            self.assertIn(package, packages)
        for package in ("git", "libgtest-dev", "libnghttp2-dev", "librocksdb-dev"):
            self.assertNotIn(package, packages)

    def test_tests_are_configured_on_demand_and_then_stay(self):
        self.installed(_=1)
        self.stand_in("cmake", 'echo "$@" >asked; exit 1')

        def configured(command):
            self.x(command)
            return (self.folder / "asked").read_text().split()[-1]
        self.assertEqual((configured("run"), configured("sim")), ("-DCAIRN_TESTS=OFF", "-DCAIRN_TESTS=ON"))
        (self.folder / "build" / "release").mkdir()
        (self.folder / "build" / "release" / "CTestTestfile.cmake").touch()
        self.assertEqual(configured("run"), "-DCAIRN_TESTS=ON")

    def test_wrong_options_are_refused_before_anything_is_installed_or_compiled(self):
        shutil.copytree(SCRIPT.parent, self.tools, dirs_exist_ok=True, ignore=shutil.ignore_patterns("__pycache__"))
        (self.tools / "python3").symlink_to(sys.executable)
        self.installed(git=1)
        told = self.x("run", "--bogus")
        self.assertEqual(told.returncode, 2, told.stdout)
        self.assertTrue(told.stdout.endswith("unrecognized arguments: --bogus\n"), told.stdout)

    def test_help_needs_no_build(self):
        self.installed(python3=1, openssl=1, etcd_client=1)
        self.stand_in("python3", 'echo "$@"')
        for command in ("bench", "engines", "fuzz", "mutations", "witness"):
            for flag in ("-h", "--help"):
                told = self.x(command, flag)
                self.assertEqual(told.returncode, 0, told.stdout)
                self.assertRegex(told.stdout, r"\A-B \S+\.py --help\n\Z")

    def test_every_named_target_is_built_and_every_named_test_is_run(self):
        self.installed(_=1)
        for tool in ("cmake", "python3"):
            self.stand_in(tool, f'echo {tool} "$@" >>asked')
        self.stand_in("ctest", 'echo ctest "$@" >>asked; [ "$5" = rfat ] && n=0 || n=1; echo "Total Tests: $n"')
        for words, asked in (("build", r"python3 -B tools/progress.py .* build/release all"),
                             ("build debug cairn wal_test", r"python3 .* build/debug cairn wal_test"),
                             ("test wal raft", r"ctest .* -R wal\|raft")):
            told = self.x(*words.split())
            self.assertEqual(told.returncode, 0, told.stdout)
            self.assertRegex((self.folder / "asked").read_text(), f"(?m)^{asked}$")
        for words, error in (("test wal rfat", 'no test matches "rfat"'), ("test asan wal", "takes no names")):
            told = self.x(*words.split())
            self.assertEqual(told.returncode, 1)
            self.assertIn(error, told.stdout)

    def test_the_last_line_counts_the_tests_also_after_a_failure(self):
        self.installed(_=1)
        shutil.copy(ROOT / "tools/gaps.py", self.tools)
        self.stand_in("python3", f'[ "$2" != tools/gaps.py ] || exec {sys.executable} "$@"')
        self.stand_in("cmake", "mkdir -p build/debug")
        (self.tools / "ctest").symlink_to(shutil.which("ctest"))
        listing = self.folder / "build/debug/CTestTestfile.cmake"
        listing.parent.mkdir(parents=True)
        passing = 'add_test(good /bin/true)\nadd_test(shy /bin/echo "OK (skipped=2)")\n'
        failing = "add_test(bad /bin/false)\nadd_test(missing /nowhere)\n"
        for tests, status, end in ((passing + failing, 8, "failed: bad missing\n2 passed, 2 failed\n"),
                                   (passing, 0, "2 skipped cases: shy\n2 passed, 0 failed\n")):
            listing.write_text(tests)
            told = self.x("test", "debug")
            self.assertEqual((told.returncode, told.stdout[-len(end):]), (status, end), told.stdout)

    def test_the_help_of_endurance_lists_the_runs_that_there_are(self):
        self.installed(_=1)
        (self.tools / "cat").symlink_to(shutil.which("cat"))
        listed = re.findall(r"(?m)^  (--\w+)", self.x("endurance", "--help").stdout)
        script = (ROOT / "x").read_text()
        rows = dict(re.findall(r"(?m)^(--\w+) +\S+ +([\w/.-]+)", script))
        self.assertCountEqual(listed, [*rows, *re.findall(r"(?m)^ +(--\w+)\) shift;", script)])
        self.assertEqual([path for path in rows.values() if path.endswith(".py") and not (ROOT / path).exists()], [])

    def test_a_package_counts_only_in_a_version_that_will_do(self):
        for version, missing in (("1.74.0.3", True), ("1.83.0.2+b2", False)):
            self.installed(libboost_dev=version, **{"libboost1.81_dev": "", "_": 1})
            self.stand_in("cmake", "exit 1")
            self.assertEqual("libboost" in self.x("build").stdout, missing, version)

    def test_new_servers_stay_off_and_a_closed_terminal_leaves_no_shield_behind(self):
        shield, presets = self.folder / "policy-rc.d", self.folder / "presets"
        script = self.tools / "x/packages.sh"
        script.write_text(script.read_text().replace("/usr/sbin/policy-rc.d", str(shield))
                          .replace("/run/systemd/system-preset", str(presets)))
        self.installed(git="", _=1)
        shielded = f"[ -e {shield} ] && grep -qxF 'disable *' {presets}/*.preset"
        self.stand_in("sudo", f'[ "$1" != apt-get ] || {{ {shielded} && kill -HUP $PPID; exit; }}; exec "$@"')
        self.assertEqual(self.x("build").returncode, 129)
        self.assertFalse(shield.exists())
        self.assertEqual(list(presets.iterdir()), [])

    def test_the_files_of_a_test_are_found_through_a_link(self):
        (self.folder / "real").mkdir()
        (self.folder / "link").symlink_to("real")
        (self.folder / "real" / "CTestTestfile.cmake").write_text(
            f'add_test([=[some_test]=] "{self.folder}/link/src/some_test")\nadd_test([=[odd_test]=] "/bin/true")\n'
            'add_test([=[project_test]=] "/bin/ctest" "--build-and-test" "from" "to")\n'
            'add_test([=[tree_test]=] "/bin/python3" "-B" "tree_test.py")\n')
        for name, status, output in (("some_test", 0, "src/some_test\n"), ("odd_test", 1, ""),
                                     ("project_test", 0, "\n"), ("tree_test", 0, "tree_test.py\n")):
            self.stand_in("ctest", f"""echo '{{"tests":[{{"name":"{name}"}}]}}'""")
            told = subprocess.run([sys.executable, "-B", ROOT / "tools/test_files.py", self.folder / "link", name],
                                  env={"PATH": str(self.tools)}, capture_output=True, text=True, timeout=60,
                                  check=False)
            self.assertEqual((told.returncode, told.stdout), (status, output), told.stderr)

    def test_a_build_folder_from_elsewhere_is_made_anew(self):
        self.installed(_=1)
        self.stand_in("cmake", "mkdir -p build/release")
        self.stand_in("python3", "true")
        built = self.folder / "build" / "release"
        built.mkdir(parents=True)
        for home, kept in ((built, True), ("/somewhere/else", False)):
            (built / "CMakeCache.txt").write_text(f"CMAKE_CACHEFILE_DIR:INTERNAL={home}\n")
            told = self.x("build")
            self.assertEqual((told.returncode, "moved or copied" in told.stdout), (0, not kept), told.stdout)
            self.assertEqual((built / "CMakeCache.txt").exists(), kept)


if __name__ == "__main__":
    unittest.main(verbosity=2)
