#!/usr/bin/env python3
"""`cairn fs clone` and `cairn fs create --from`, as docs/operating/file-systems.md describes them."""

import contextlib
import hashlib
import json
import os
import pathlib
import socket
import stat
import subprocess
import threading
import unittest

import mounts
from cluster import BINARY, PATIENCE_S, run_cairn, wait_for
from mounts import MountCluster, shell

HINDRANCE = mounts.isolate()
MIB = 1 << 20


def populate(mount):
    shell("""
        mkdir -p anna/deep/er anna/empty bob many
        head -c 13000000 /dev/urandom >anna/large
        for i in $(seq 300); do echo $i >many/$i; done
        sync anna/large
        echo patch | dd of=anna/large bs=1 seek=1048573 conv=notrunc,fsync status=none
        echo far | dd of=anna/sparse bs=1 seek=5000000 status=none
        truncate -s 6000000 anna/sparse
        echo linked >anna/deep/er/one; ln anna/deep/er/one anna/two; ln anna/two bob/three
        ln -s deep/er anna/symlink; mkfifo anna/fifo; touch -d 2001-02-03 $'anna/\\xff name'
        chown 12:34 anna anna/two; chmod 2750 anna anna/two""", mount.path)
    for name in ("anna", "anna/two"):
        os.setxattr(mount / name, "user.colour", b"\0blue")
    shell("sync anna/two", mount.path)


def describe(root):
    found = {}
    for path in [root, *root.rglob("*")]:
        s = path.lstat()
        found[str(path.relative_to(root))] = {
            "links": s.st_nlink,
            "stat": (s.st_mode, s.st_uid, s.st_gid, s.st_size, s.st_blocks, s.st_mtime_ns, s.st_ctime_ns),
            "inode": path != root and s.st_ino,
            "xattrs": {name: os.getxattr(path, name) for name in os.listxattr(path, follow_symlinks=False)},
            "target": stat.S_ISLNK(s.st_mode) and os.readlink(path),
            "bytes": stat.S_ISREG(s.st_mode) and hashlib.sha256(path.read_bytes()).hexdigest()}
    return found


def disk_bytes(cluster):
    total = 0
    for folder, _, names in os.walk(cluster.members[0].disk):
        for name in names:
            with contextlib.suppress(FileNotFoundError):
                total += pathlib.Path(folder, name).stat().st_blocks * 512
    return total


@contextlib.contextmanager
def stalling_proxy(member, limit):
    """Yields an endpoint, and an event: a connection has sent `limit` bytes, and the rest is held back."""
    stalled = threading.Event()
    port = int(member.endpoint().rsplit(":", 1)[1])

    def pump(source, target, left):
        with contextlib.suppress(OSError):
            while left > 0 and not stalled.is_set() and (data := source.recv(1 << 16)):
                target.sendall(data)
                left -= len(data)
        if left <= 0:
            stalled.set()

    def accept():
        with contextlib.suppress(OSError), contextlib.ExitStack() as ends:
            while True:
                near = ends.enter_context(listener.accept()[0])
                far = ends.enter_context(socket.create_connection(("127.0.0.1", port)))
                ends.callback(hang_up, near, far)
                for arguments in ((near, far, limit), (far, near, 1 << 60)):
                    threading.Thread(target=pump, args=arguments, daemon=True).start()

    def hang_up(*ends):
        for end in ends:
            with contextlib.suppress(OSError):
                end.shutdown(socket.SHUT_RDWR)

    with socket.create_server(("127.0.0.1", 0)) as listener:
        threading.Thread(target=accept, daemon=True).start()
        try:
            yield f"http://127.0.0.1:{listener.getsockname()[1]}", stalled
        finally:
            hang_up(listener)


@unittest.skipIf(HINDRANCE, HINDRANCE)
class Copies(unittest.TestCase):
    def begin(self, size, *flags):
        # After an election, a command would leave the proxy for the next endpoint.
        self.cluster = MountCluster(size, election_ms=3000 if size > 1 else 1000, production=size == 1)
        for member in self.cluster.members:
            member.extra.extend(flags)
        self.enterContext(self.cluster)
        self.fs = self.cluster.fs
        self.fs("create", "home", "--quota=1GiB")
        self.home = self.cluster.mount("home")
        populate(self.home)
        self.tree = describe(self.home.path)

    def backup(self, target, *flags):
        done = run_cairn("backup", target, *flags, f"--endpoints={self.cluster.endpoints()}", "--command-timeout=60s")
        self.assertEqual(done.returncode, 0, done.stderr)
        return target

    def row(self, name):
        return json.loads(self.fs("status", name, "--json"))

    def refused(self, text, *arguments, cluster=None, status=1):
        done = run_cairn("fs", *arguments, f"--endpoints={(cluster or self.cluster).endpoints()}",
                         "--command-timeout=60s")
        self.assertIn(text, done.stdout + done.stderr)
        self.assertEqual(done.returncode, status)

    def check(self, name, tree, cluster=None):
        cluster = cluster or self.cluster
        mount = cluster.mount(name)
        self.assertEqual(describe(mount.path), tree)
        cluster.fs("fsck", name)
        return mount

    def test_a_file_system_or_a_folder_comes_back(self):
        self.begin(1, "--max-request-bytes=100000")
        anna = describe(self.home / "anna")
        anna["two"]["links"] = anna["deep/er/one"]["links"] = 2
        self.fs("snapshot", "home", "monday")
        shell("rm -r anna/deep; echo new >anna/sparse; sync anna/sparse", self.home.path)
        newest = describe(self.home.path)
        self.assertEqual(self.home.unmount(), 0)
        row = self.row("home")
        file = self.backup(self.cluster.folder / "night.cairn")
        bare = self.backup(self.cluster.folder / "bare.cairn", "--without-bytes")
        repository = self.backup(f"--repository={self.cluster.folder}/repository")

        self.refused("is in use", "create", "home", "--from", file)
        self.refused('--from-fs: "home"', "create", "x", "--from", file, "--from-fs=hmoe")
        self.refused('it has "monday"', "create", "x", "--from", file, "--from-fs=home@friday")
        self.refused('"/carl" does not exist', "create", "x", "--from", file, "--path=/carl/x")
        self.refused("is not a folder", "create", "x", "--from", file, "--path=anna/two")
        self.refused("--from or --repository", "create", "x", "--path=anna", status=2)
        self.refused("no file system", "status", "x")

        self.fs("rm", "home", "--force")
        self.fs("create", "home", "--from", file)
        self.assertEqual([self.row("home")[key] for key in ("data", "quota")], [row["data"], 1 << 30])
        shell("mkdir new; echo more >new/file; sync new/file", self.check("home", newest).path)
        self.refused("is in use", "create", "home", "--from", file)
        self.fs("create", "anna", "--from", file, "--from-fs=home@monday", "--path=/anna/", "--quota=none")
        self.check("anna", anna)
        self.assertIsNone(self.row("anna")["quota"])

        with MountCluster(1, production=True) as other:
            self.refused("a saved file cannot be read", "create", "home", "--from", bare, cluster=other)
            self.assertIn("incomplete", other.fs("ls"))
            other.fs("rm", "home")
            other.fs("create", "home", repository, "--from-fs=home@monday")
            self.check("home", self.tree, other)
            other.fs("create", "whole", "--from", file, "--from-fs=home")
            self.check("whole", newest, other)
            self.refused('left out "/anna/large"', "create", "rest", "--from", bare, "--skip-lost", cluster=other)
            rest = describe(other.mount("rest").path)
            self.assertNotIn("anna/large", rest)
            self.assertIn("anna/symlink", rest)
            self.assertEqual([name for name in rest if rest[name]["bytes"] != newest[name]["bytes"]], [])
            other.fs("fsck", "rest")

    def test_a_restore_outlives_its_command_and_the_members(self):
        self.begin(3)
        self.assertEqual(self.home.unmount(), 0)
        file = self.backup(self.cluster.folder / "night.cairn")

        @contextlib.contextmanager
        def stalled_restore():
            with stalling_proxy(self.cluster.members[0], 6 * MIB) as (endpoint, stalled):
                command = self.enterContext(subprocess.Popen(
                    [BINARY, "fs", "create", "again", "--from", file, "--command-timeout=60s",
                     f"--endpoints={endpoint},{self.cluster.endpoints()}"],
                    stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True))
                self.addCleanup(command.kill)
                self.assertTrue(stalled.wait(PATIENCE_S))
                yield command

        with stalled_restore() as command:
            command.kill()
        self.refused("incomplete", "fsck", "again")
        self.refused("is not open", "clone", "again", "x")
        self.refused("copy of something else", "create", "again", "--from", file, "--path=anna")
        self.refused("copy of something else", "clone", "home", "again")
        self.refused("was incomplete", "create", "x", "--from-fs=again",
                     "--from", self.backup(self.cluster.folder / "half.cairn"))
        with stalled_restore() as command:
            self.cluster.restart(*self.cluster.members)
        output = command.communicate(timeout=PATIENCE_S)[0]
        self.assertEqual(command.returncode, 0, output)
        self.assertIn("going on after", output)
        self.check("again", self.tree)

    def test_a_clone_copies_nothing_and_outlives_its_origin(self):
        self.begin(1, "--objects-trash-time=1s")
        self.fs("snapshot", "home", "monday")
        shell("rm -r anna; head -c 20000000 /dev/urandom >bob/new", self.home.path)
        self.fs("clone", "home", "now")
        self.check("now", describe(self.home.path)).unmount()
        self.fs("clone", "home@monday", "test")
        wait_for(lambda: ".clone" not in self.fs("snapshots", "home"), "the clone's own snapshot goes")
        self.refused("no snapshot", "clone", "home@friday", "x")
        self.refused("no file system", "clone", "hmoe", "x")
        self.refused("NAME@SNAPSHOT", "clone", "home@", "x", status=2)

        self.assertEqual(self.home.unmount(), 0)
        self.cluster.restart(*self.cluster.members)  # else its open extents keep their bytes for minutes
        self.assertLess(disk_bytes(self.cluster), 42 * MIB)
        for name in ("home", "now"):
            self.fs("rm", name, "--force")
        wait_for(lambda: disk_bytes(self.cluster) < 20 * MIB, "only the clone's bytes stay")
        test = self.check("test", self.tree)
        self.assertEqual(self.row("test")["quota"], 1 << 30)
        shell(": >anna/large; sync anna/large", test.path)
        wait_for(lambda: disk_bytes(self.cluster) < 5 * MIB, "the clone frees its bytes")


if __name__ == "__main__":
    unittest.main()
