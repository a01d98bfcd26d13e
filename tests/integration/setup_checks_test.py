#!/usr/bin/env python3
"""The checks of `cairn init` and `join`, a new address, and `cairn leave`, as docs/operating/setup.md has them.

Each machine is a folder for --prefix, with a loopback address in a network of the test's own."""

import contextlib
import glob
import json
import os
import pathlib
import pty
import re
import shutil
import socket
import subprocess
import tempfile
import unittest

import mounts
import needs
import process_ends
from cluster import BINARY, INHERITED, PATIENCE_S, Process, wait_for

needs.program("bubblewrap", "bwrap")
needs.program("curl", "curl")
needs.file("libfaketime", "/usr/lib/x86_64-linux-gnu/faketime/libfaketimeMT.so.1")
needs.program("iproute2", "ip")

OBSTACLE = mounts.isolate(more=["--net"])
NO_SANDBOX = ["unshare", "--mount", "sh", "-ec", 'mount --bind /bin/false "$(which bwrap)"; exec "$@"', "sh"]
S3 = """s3() { curl -fsS --retry 20 --retry-delay 1 --cacert $AWS_CA_BUNDLE --aws-sigv4 aws:amz:us-east-1:s3 \
               -u $AWS_ACCESS_KEY_ID:$AWS_SECRET_ACCESS_KEY -H x-amz-content-sha256:UNSIGNED-PAYLOAD "$@"; }; """
PROCESSES = {"member": ("server", "etc/cairn.yml", "ready to serve client requests"),
             "data-node": ("data-node", "etc/cairn/data-node.yml", "has joined its cluster"),
             "worker": ("worker", "etc/cairn/worker.yml", "ready for tasks")}


def ip(words: str) -> None:
    subprocess.run(["ip", *words.split()], check=True)


@contextlib.contextmanager
def firewall(address: str, port: int):
    ip(f"rule add pref 1 to {address} ipproto tcp dport {port} prohibit")
    try:
        yield
    finally:
        ip("rule del pref 1")


def shifted_clock(shift: str) -> list[str] | None:
    """faketime hangs with jemalloc. Two further libraries keep that out, but not from a package's binary."""
    linked = subprocess.check_output(["ldd", BINARY])
    preloaded, = glob.glob("/usr/lib/*/faketime/libfaketimeMT.so.1")
    if b"libjemalloc" in linked:
        preloaded += " libstdc++.so.6 libc.so.6"
    elif b"libtsan" not in linked:  # that has its own allocator
        return None
    return ["env", f"LD_PRELOAD={preloaded}", "DONT_FAKE_MONOTONIC=1", f"FAKETIME={shift}"]


class Machine:
    def __init__(self, folder: pathlib.Path, name: str, number: int):
        self.folder, self.name, self.address, self.root = folder, name, f"127.0.1.{number}", folder / name
        self.processes = {}

    def run(self, *command) -> tuple[int, str]:
        done = subprocess.run(command, cwd=self.folder, env=INHERITED, stdin=subprocess.DEVNULL, text=True,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, timeout=3 * PATIENCE_S, check=False)
        return done.returncode, done.stdout

    def set_up(self, verb: str, *words: str, around=()) -> tuple[int, str]:
        own = [] if verb == "leave" else [f"--name={self.name}", f"--address={self.address}"]
        return self.run(*around, BINARY.resolve(), verb, f"--prefix={self.root}", *own, *words)

    def as_root(self, script: str) -> tuple[int, str]:
        return self.run("bash", "-eo", "pipefail", "-c", f"""cairn() {{ {BINARY.resolve()} "$@"; }}
            . {self.root}/etc/cairn/client.sh; export ETCDCTL_DIAL_TIMEOUT=60s ETCDCTL_COMMAND_TIMEOUT=60s
            {S3} {script}""")

    def start(self, *roles: str) -> None:
        for role in roles:
            verb, file, ready = PROCESSES[role]
            self.processes[role] = Process(role, [BINARY, verb, f"--config-file={self.root / file}"],
                                           self.folder / f"{self.name}-{role}.log")
            self.processes[role].usual_statuses = (0, 3)  # `cairn leave` ends them
            self.processes[role].start_until(ready)

    def files(self) -> list[str]:
        return [str(path.relative_to(self.root)) for path in self.root.rglob("*")
                if path.is_file() and path.name != ".lock"]


@unittest.skipIf(OBSTACLE, OBSTACLE)
class Machines(unittest.TestCase):
    @classmethod
    def setUpClass(cls) -> None:
        # The rules of a firewall must come before the one for local addresses.
        for words in ("link set lo up", "rule add pref 100 lookup local", "rule del pref 0"):
            ip(words)

    def setUp(self) -> None:
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory(prefix="cairn-machines-")))
        self.addCleanup(process_ends.kill_remaining, self.folder)
        self.m1, self.m2, self.m3, self.d1 = (Machine(self.folder, name, number + 1)
                                              for number, name in enumerate(("m1", "m2", "m3", "d1")))

    def must(self, outcome: tuple[int, str]) -> str:
        self.assertEqual(outcome[0], 0, outcome[1])
        return outcome[1]

    def refused(self, outcome: tuple[int, str], pattern: str) -> None:
        self.assertEqual(outcome[0], 1, outcome[1])
        self.assertRegex(outcome[1], pattern)

    def invite(self, role: str, machine: Machine) -> str:
        return self.must(self.m1.as_root(f"cairn invite {role} --address={machine.address}")).split()[-1]

    def wait_for_three_replicas(self) -> None:
        wait_for(lambda: len(re.findall(r" ok +m. +m.,m.,m. ", self.m1.as_root("cairn store ls")[1])) == 2,
                 "the stores of S3 and ZooKeeper are on all members")

    def has_left(self, machine: Machine, *flags: str) -> None:
        self.must(machine.set_up("leave", "--yes", *flags))
        self.assertEqual(machine.files(), [])
        for process in machine.processes.values():
            process.process.wait(PATIENCE_S)

    def test_a_failed_check_leaves_nothing_and_keeps_the_token(self) -> None:
        m1, m2 = self.m1, self.m2
        key, wrong_key, full, used = (self.folder / name for name in ("key", "wrong-key", "full", "used"))
        for file in (key, wrong_key):
            file.write_text(os.urandom(32).hex() + "\n")
        full.mkdir()
        (full / "photo").touch()

        def fails(machine: Machine, pattern: str, *words: str, around=()) -> None:
            with self.subTest(pattern):
                if around is None:
                    self.skipTest("this binary's clock cannot be shifted")
                self.refused(machine.set_up(*words, around=around), pattern)
                self.assertFalse(machine.root.exists())
        fails(m1, "cannot run a worker.*--no-worker", "init", around=NO_SANDBOX)
        fails(m1, "needs an empty folder", "init", f"--disk={full}")
        fails(m1, "clock is years behind", "init", "--no-worker", around=shifted_clock("-30y"))
        for options, pattern in (("ro", "Read-only"), ("size=1m", "has only 1.* free")):
            small = ["unshare", "--mount", "sh", "-ec", f'mount -t tmpfs -o {options} tmpfs {full}; exec "$@"', "sh"]
            fails(m1, pattern, "init", f"--disk={full}", around=small)
        with socket.create_server((m1.address, 9000)):
            fails(m1, "9000.*free it", "init")
        self.must(self.m3.set_up("init", "--no-worker", f"--disk={used}"))
        self.m3.start("member")
        wait_for((used / "identity").exists, "the other cluster has its disk")
        self.m3.processes["member"].kill()
        fails(m1, "another cluster", "init", f"--disk={used}")

        self.must(m1.set_up("init", "--no-worker", f"--master-key-file={key}"))
        m1.start("member")
        wait_for(lambda: re.search(r'"master_key":"\w', m1.as_root("cairn status --json")[1]), "the cluster encrypts")
        join = ("join", self.invite("member", m2), "--no-worker")
        with firewall(m2.address, 2380):
            fails(m2, f"the member cannot reach {m2.address} at the port 2380", *join)
        with firewall(m1.address, 2382):
            fails(m2, f"cannot reach the member m1 at {m1.address}:2382", *join)
        fails(m2, "the member m1 has this name", *join, "--name=m1")
        fails(m2, "the member m1 has this name", "join", self.invite("data-node", m2), "--name=m1")
        fails(m2, "clock is 10 min ahead", *join, around=shifted_clock("+630"))
        fails(m2, "clock and the member's differ", *join, around=shifted_clock("-3d"))
        fails(m2, "another cluster", *join, f"--disk={used}")
        fails(m2, "the cluster encrypts.*master.key", *join)
        fails(m2, "lacks the key", *join, f"--master-key-file={wrong_key}")
        self.assertEqual(self.must(m1.as_root("etcdctl member list")).count("\n"), 1)
        self.must(m2.set_up(*join, f"--master-key-file={key}"))
        self.assertIn(str(key), (m2.root / "etc/cairn.yml").read_text())

        # Without a named address, the member dials none but the caller's, which is 127.0.0.1.
        anywhere = self.must(m1.as_root("cairn invite worker")).split()[-1]
        self.refused(self.d1.set_up("join", anywhere), "not for the address")
        self.assertFalse(self.d1.root.exists())
        self.has_left(m2)  # it has never run
        self.assertEqual(self.must(m1.as_root("etcdctl member list")).count("\n"), 1)

    def test_one_line_moves_a_machine_and_its_only_member_leaves_only_if_unused(self) -> None:
        m1 = self.m1
        beside = m1.root / "var/lib/cairn-disk1"  # its path begins like that of the member's folder
        self.must(m1.set_up("init", f"--disk={beside}"))
        self.refused(m1.set_up("leave"), "give --yes")
        keyboard, terminal = pty.openpty()
        os.write(keyboard, b"n\n")
        subprocess.run([BINARY, "leave", f"--prefix={m1.root}"], stdin=terminal, stderr=terminal, process_group=0,
                       timeout=PATIENCE_S, check=False)
        os.close(terminal)
        asked = ""
        with open(keyboard, "rb", buffering=0) as screen:
            while "[y/N]" not in asked:
                asked += screen.read(4096).decode()
        for path in (beside, m1.root / "etc/cairn.yml"):
            self.assertIn(str(path), asked)
        self.has_left(m1)
        self.assertIn("has nothing", self.must(m1.set_up("leave", "--yes")))

        self.must(m1.set_up("init"))
        settings = m1.root / "etc/cairn.yml"
        self.assertEqual(settings.read_text().count(m1.address), 1)
        settings.write_text(settings.read_text().replace(m1.address, "127.0.0.1"))
        m1.start("member", "worker")
        wait_for(lambda: m1.as_root("echo $AWS_ENDPOINT_URL")[1] == "https://127.0.0.1:9000\n", "client.sh follows")
        self.must(m1.as_root("cairn fs create home"))
        self.refused(m1.set_up("leave", "--yes"), "only member, and the cluster has the store home")
        # This ends the command after its first deletions.
        self.must(m1.run("sh", "-ec", f"cd {m1.root}/etc/cairn; mount --bind client.sh client.sh"))
        self.refused(m1.set_up("leave", "--yes", "--force"), "client.sh")
        self.must(m1.run("umount", m1.root / "etc/cairn/client.sh"))
        self.refused(m1.set_up("init"), "`cairn leave` was interrupted")
        self.has_left(m1)

    def test_machines_leave_without_losing_a_byte(self) -> None:
        m1, m2, m3, d1 = self.m1, self.m2, self.m3, self.d1
        self.must(m1.set_up("init", "--no-worker"))
        m1.start("member")
        for machine, roles in ((m2, ["member", "worker"]), (d1, ["data-node"])):
            self.must(machine.set_up("join", self.invite(roles[0], machine)))
            machine.start(*roles)
        (self.folder / "bytes").write_bytes(os.urandom(1 << 20))
        self.must(m1.as_root("""cairn key add me > key; . ./key; s3 -X PUT $AWS_ENDPOINT_URL/books
            s3 -T bytes $AWS_ENDPOINT_URL/books/bytes
            echo secret > password; cairn user add anna --new-password-file=password; cairn user join anna root"""))
        login = ("--user=anna", "--password-file=password")
        self.refused(d1.set_up("leave", "--yes"), "only an administrator")
        self.refused(d1.set_up("leave", "--yes", *login), "the data-node stays.*--fewer-copies")
        self.must(m3.set_up("join", self.invite("member", m3), "--no-worker"))
        m3.start("member")
        wait_for(lambda: re.search(r"m3 .* ok ", m1.as_root("cairn disk ls")[1]), "m3 has its disk")
        self.has_left(d1, *login)

        wait_for(lambda: any((m3.root / "var/lib/cairn/objects/extents").iterdir()), "m3 has a copy")
        self.wait_for_three_replicas()
        m3.processes["member"].kill()
        self.refused(m3.set_up("leave", "--yes"), "does not run")
        m3.start("member")
        self.wait_for_three_replicas()
        self.has_left(m2, "--fewer-copies")
        self.assertEqual(json.loads(self.must(m1.as_root("cairn node tokens --json")))["tokens"], [])
        self.assertEqual(re.findall(r"started, (\w+)", self.must(m1.as_root("etcdctl member list"))).count("m2"), 0)
        self.assertNotIn("m2", self.must(m1.as_root("cairn disk ls")))
        self.assertEqual(json.loads(self.must(m1.as_root("cairn ca status --json")))["exposed"], [])

        # Nobody has drained this one, and it is off when it is removed.
        self.must(m2.set_up("join", self.invite("member", m2), "--no-worker"))
        m2.start("member")
        self.wait_for_three_replicas()
        m3.processes["member"].kill()
        wait_for(lambda: m1.as_root("cairn member rm m3 --yes")[0] == 0, "m3 is removed")
        self.assertIn("Kept ", self.must(m3.set_up("leave", "--yes")))
        self.assertEqual({os.path.dirname(file).removesuffix("/extents") for file in m3.files()},
                         {"var/lib/cairn/objects"})
        shutil.rmtree(m3.root)
        self.assertEqual(json.loads(self.must(m1.as_root("cairn ca status --json")))["exposed"], ["m3"])
        self.must(m1.as_root(". ./key; s3 $AWS_ENDPOINT_URL/books/bytes | cmp - bytes"))


if __name__ == "__main__":
    unittest.main(verbosity=2)
