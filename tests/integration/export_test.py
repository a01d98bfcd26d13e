#!/usr/bin/env python3
"""NFS and SMB with takeovers, as docs/operating/nfs.md describes them. export_endurance.py has Linux's own client."""

import concurrent.futures
import errno
import json
import os
import pathlib
import random
import re
import socket
import struct
import subprocess
import tempfile
import threading
import unittest

import mounts
import needs

needs.program("nfs-ganesha-vfs", "ganesha.nfsd")
needs.file("samba samba-vfs-modules", "/usr/sbin/smbd")
needs.program("smbclient", "smbclient")
needs.program("libnfs-utils", "nfs-ls")
needs.program("iproute2", "ss")
needs.file("libnfs-dev", "/usr/include/nfsc/libnfs.h")

import exports
from cluster import PATIENCE_S, wait_for
from exports import ADDRESS, ADDRESS6, SETTINGS, ExportCluster
from nfs_client import Client

HINDRANCE = mounts.isolate(more=["--net"])
MINOR_VERSION_MISMATCH = 10021
SHARES = """grace = 4s
[home]
nfs-clients = 192.0.2.0/24, 2001:db8::/64
smb-users = daemon
[reports]
path = /reports
nfs-clients = *
smb-users = *
read-only = yes
[elsewhere]
nfs-clients = 192.0.2.7
[swapped]
path = /team/swapped
smb-users = *
[gone]
path = /gone
nfs-clients = *
"""


def sample_tree(top):
    """As Client.tree() gives it. Each folder comes before its files."""
    chance, tree = random.Random(1), {top: None}
    for folder in range(6):
        tree[f"{top}/{folder}"] = None
        for file in range(8):
            tree[f"{top}/{folder}/file{file}"] = chance.randbytes(chance.choice((1, 700, 40_000, 300_000)))
    return tree


def in_background(work):
    """A client waits for ever for a server that does not return, and must not keep the test from ending."""
    future = concurrent.futures.Future()

    def run():
        try:
            future.set_result(work())
        except Exception as error:
            future.set_exception(error)
    threading.Thread(target=run, daemon=True).start()
    return future


def with_version_4(work, address=ADDRESS):
    """libnfs neither waits for the end of the grace period, nor renews its lease. So each attempt has a new client."""
    def attempt():
        try:
            return [work(Client(address, "home", version=4))]
        except OSError as error:
            if not re.search("GRACE|EXPIRED|STALE_CLIENTID", str(error)):
                raise
    return wait_for(attempt, "the end of the grace period")[0]


def is_reset(connection):
    return connection.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR) in (errno.ECONNRESET, errno.EPIPE)


@unittest.skipIf(HINDRANCE, HINDRANCE)
class Export(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        exports.make_switch()
        cls.cluster = cls.enterClassContext(ExportCluster(SHARES, limit_s=1200))
        cls.direct = cls.cluster.mount("home")
        (cls.direct / "reports").mkdir()
        (cls.direct / "reports").chmod(0o777)
        (cls.direct / "team/swapped").mkdir(parents=True)
        (cls.direct / "gone").symlink_to("/etc")
        cls.holder, cls.standby = cls.cluster.machines
        cls.holder.start_export()
        cls.holder.wait_serving()
        cls.holder.run("printf 'secret\\nsecret\\n' | smbpasswd -c /run/cairn-export/smb.conf -s -a daemon")

    def setUp(self):
        if not self.standby.export.running():
            self.standby.start_export()

    def run(self, result):
        before = len(result.errors + result.failures)
        super().run(result)
        if len(result.errors + result.failures) > before:
            print(self.cluster.logs())

    def await_takeover(self):
        self.standby.wait_serving()
        type(self).holder, type(self).standby = self.standby, self.holder

    def smb(self, commands, share="home", password="secret"):
        done = subprocess.run(["smbclient", "--configfile=/dev/null", f"//{ADDRESS}/{share}", f"-Udaemon%{password}",
                               "-c", commands], cwd=self.cluster.folder, capture_output=True, text=True,
                              timeout=PATIENCE_S, check=False)
        return done.stdout + done.stderr

    def versions(self, share, path):
        return sorted(set(re.findall(r"@GMT-[-.\d]+", self.smb(f"allinfo {path}", share))))

    def server_sid(self):
        return re.search(r"S-1-5-21\S+", self.holder.run("net -s /run/cairn-export/smb.conf getlocalsid"))[0]

    def test_a_client_copies_and_lists_a_tree_while_the_machine_is_killed(self):
        client, tree = Client(ADDRESS, "home"), sample_tree("/tree")
        paths = list(tree)

        def copy(part):
            for count, path in enumerate(part):
                if tree[path] is None:
                    client.call("mkdir", path)
                else:
                    client.write(path, tree[path], file_sync=count % 2 == 0)
        copy(paths[:28])
        client.call("rename", "/tree/0/file0", "/tree/0/draft")
        idle = [self.enterContext(socket.create_connection((address, 2049))) for address in (ADDRESS, ADDRESS6)]
        self.holder.wait_recorded()
        sid = self.server_sid()
        with client.opened("/tree/1/file1") as kept:
            verifier = client.write_verifier(kept)
            client.list("/tree/0")
            # Whatever the machine acknowledges from now on is lost with it. So the rename must wait for its successor.
            self.holder.lose_cluster()
            renamed = in_background(lambda: client.call("rename", "/tree/0/draft", "/tree/0/file0"))
            concurrent.futures.wait([renamed], timeout=1)
            self.holder.pull_plug()
            rest = in_background(lambda: (renamed.result(), copy(paths[28:]), client.tree("/tree")))
            self.await_takeover()
            self.standby.boot()
            listed = rest.result(PATIENCE_S)[2]
            self.assertCountEqual(listed, tree)
            self.assertTrue(listed == tree)
            self.assertEqual(client.read_all(kept), tree["/tree/1/file1"])
            self.assertNotEqual(client.write_verifier(kept), verifier)
        for connection in idle:
            wait_for(lambda: is_reset(connection), "the idle client hears of the takeover")
        self.assertTrue(with_version_4(lambda client: client.tree("/tree"), ADDRESS6) == tree)
        self.assertEqual((self.direct / "tree/5/file7").read_bytes(), tree["/tree/5/file7"])
        self.assertIn("file7", self.smb("ls tree/5/*"))
        self.assertEqual(self.server_sid(), sid)

    def test_a_machine_that_is_cut_off_acknowledges_nothing_and_leaves(self):
        client = Client(ADDRESS, "home")
        client.write("/log", b"before ")
        with client.opened("/log", os.O_WRONLY | os.O_SYNC) as log:
            self.holder.wait_recorded()
            self.holder.lose_cluster()
            written = in_background(lambda: client.write_at(log, b"after", 7))
            self.assertFalse(concurrent.futures.wait([written], timeout=1).done)
            self.holder.pause_mount()  # whatever waits for it cannot die before it does
            self.assertEqual(self.holder.export.process.wait(PATIENCE_S), 75)
            self.assertEqual(self.holder.floating_addresses(), set())
            self.holder.regain_cluster()
            self.await_takeover()
            written.result(PATIENCE_S)
        self.assertEqual((self.direct / "log").read_bytes(), b"before after")
        self.assertNotRegex(self.cluster.fs("status", "home"), f"{self.standby.name}|lapsed")

    def test_the_export_moves_when_it_is_stopped_or_its_session_ends(self):
        client = Client(ADDRESS, "home")
        client.write("/moved", b"twice")
        self.assertEqual(self.holder.stop_export(), 0)
        self.assertEqual(self.holder.floating_addresses(), set())
        self.assertNotIn("fuse.cairn", self.holder.run("grep cairn-export /proc/mounts || true"))
        self.await_takeover()
        self.standby.start_export()
        (self.direct / ".cairn-export.lock").unlink()
        wait_for((self.direct / ".cairn-export.lock").exists, "the holder makes its fence again")
        self.cluster.fs("evict", "home", re.search(rf"(\d+) +{self.holder.name}", self.cluster.fs("status", "home"))[1])
        self.assertEqual(self.holder.export.process.wait(PATIENCE_S), 1)
        self.assertIn("the mount has lost its session", self.holder.export.log_text())
        self.await_takeover()
        self.assertEqual(in_background(lambda: client.read("/moved")).result(PATIENCE_S), b"twice")

    def test_nfs_sees_the_changes_and_the_locks_of_other_mounts(self):
        mounts.shell("mkdir -m 777 seen; cd seen; seq -f name%03g 400 | xargs touch; chmod 666 name001",
                     self.direct.path)
        for version, ask in (3, lambda work: work(Client(ADDRESS, "home"))), (4, with_version_4):
            self.assertEqual([name for name, _ in ask(lambda client: client.list("/seen"))],
                             sorted(os.listdir(self.direct / "seen")))
            for text in b"short", b"somewhat longer":
                (self.direct / "seen/new").write_bytes(text)
                (self.direct / "seen/new").rename(self.direct / f"seen/v{version}")
                self.assertIn((f"v{version}", False), ask(lambda client: client.list("/seen")))
                self.assertEqual(ask(lambda client: client.read(f"/seen/v{version}")), text)
        with open(self.direct / "seen/name001", "r+b") as same:
            with_version_4(lambda client: client.lock("/seen/name001"))
            self.assertRaises(BlockingIOError, os.lockf, same.fileno(), os.F_TLOCK, 1)

    def test_each_share_admits_whom_it_names(self):
        Client(ADDRESS, "home", uid=0).write("/reports/by root", b"squashed")
        self.assertEqual((self.direct / "reports/by root").stat().st_uid, 65534)
        reports = Client(ADDRESS, "reports")
        self.assertEqual(reports.read("/by root"), b"squashed")
        self.assertRaisesRegex(OSError, "ROFS", reports.call, "mkdir", "/new")
        for share in "elsewhere", "gone":
            self.assertRaises(OSError, Client, ADDRESS, share)
        listed = subprocess.run(["nfs-ls", f"nfs://{ADDRESS}/home?uid=1000"], user=65534, capture_output=True,
                                timeout=PATIENCE_S, check=False)
        self.assertNotIn(b"reports", listed.stdout, "a user without privileges may choose an id")
        self.assertIn("[gone] is left out", self.holder.export.log_text())
        self.assertIn("by root", self.smb("ls", "reports"))
        self.assertRegex(self.smb("mkdir new", "reports"), "ACCESS_DENIED|WRITE_PROTECTED")
        self.assertIn("LOGON_FAILURE", self.smb("ls", password="wrong"))

    def test_nfs_4_2_is_not_offered(self):
        def status_of(minor):
            """Of a COMPOUND without operations."""
            with socket.create_connection((ADDRESS, 2049)) as connection, connection.makefile("rb") as answer:
                connection.sendall(struct.pack("!14I", 1 << 31 | 52, 1, 0, 2, 100003, 4, 1, 0, 0, 0, 0, 0, minor, 0))
                return struct.unpack("!8I", answer.read(32))[7]
        self.assertEqual([status_of(minor) for minor in (0, 1, 2)], [0, 0, MINOR_VERSION_MISMATCH])

    def test_a_file_that_nfs_has_read_is_freed_when_another_mount_deletes_it(self):
        (self.direct / "read once").write_bytes(b"room")
        self.assertEqual(Client(ADDRESS, "home").read("/read once"), b"room")
        (self.direct / "read once").unlink()
        wait_for(lambda: "read once" not in self.holder.run("ls -l /proc/$(cat /run/cairn-export/ganesha.pid)/fd || :"),
                 "Ganesha closes the file", 3 * PATIENCE_S)

    def test_a_symlink_in_place_of_a_share_does_not_lead_to_the_holders_disk(self):
        self.holder.run("mkdir -p /run/local/swapped; echo local >/run/local/swapped/private")
        (self.direct / "team/swapped/own").write_text("own")
        self.assertIn("own", self.smb("ls", "swapped"))
        mounts.shell("mv team before; ln -s /run/local team", self.direct.path)
        self.assertNotIn("private", self.smb("ls", "swapped"))
        self.cluster.fs("snapshot", "home", "swapped-2020-05-05-050505")
        mounts.shell("rm team; mkdir -p team/swapped; touch team/swapped/anew", self.direct.path)
        self.cluster.fs("snapshot", "home", "mended-2020-06-06-060606")
        wait_for(lambda: "@GMT-2020.06.06-06.06.06" in self.versions("swapped", "anew"), "the new folder is served")
        self.assertIn("NT_STATUS", self.smb("get @GMT-2020.05.05-05.05.05/private private", "swapped"))
        for name in "swapped-2020-05-05-050505", "mended-2020-06-06-060606":
            self.cluster.fs("rm-snapshot", "home", name, "--yes")
        wait_for(lambda: "mended" not in self.holder.run("cat /proc/mounts"), "the holder lets the snapshot go")

    def test_smbclient_stores_renames_and_reads_previous_versions(self):
        def store(text):
            (self.cluster.folder / "letter").write_text(text)
            self.assertNotIn("NT_STATUS", self.smb("put letter reports/draft; rename reports/draft reports/letter -f"))
            self.assertEqual((self.direct / "reports/letter").read_text(), text)
        store("first")
        self.cluster.fs("snapshot", "home", "before-audit-2020-01-02-030405")
        self.cluster.fs("snapshot", "home", "monday")
        store("second")
        self.cluster.fs("schedule", "home", "--keep=last=100", "--every=1s")
        wait_for(lambda: len(json.loads(self.cluster.fs("snapshots", "home", "--json"))["snapshots"]) > 2, "a third")
        self.cluster.fs("schedule", "home", "--keep=none")
        store("third")
        for share, path in ("home", "reports/letter"), ("reports", "letter"):
            wait_for(lambda: self.versions(share, path)[-1:] > ["@GMT-2021"], "a scheduled snapshot shows")
            versions = self.versions(share, path)
            self.assertEqual(versions[:1], ["@GMT-2020.01.02-03.04.05"])
            for version, text in (versions[0], "first"), (versions[-1], "second"):
                self.assertNotIn("NT_STATUS", self.smb(f"get {version}/{path} old", share))
                self.assertEqual((self.cluster.folder / "old").read_text(), text)


class Settings(unittest.TestCase):
    def test_a_wrong_setting_is_named(self):
        folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        program, share = exports.install(folder), "[a]\nnfs-clients = *\n"
        for text, problem in (
                (share, r"\[export\] is missing"), (SETTINGS, "there is no share"), (SETTINGS + "[a]", "nobody may"),
                (SETTINGS + share + share, "already exists"), (SETTINGS + share + "readonly = yes", "no setting reado"),
                (SETTINGS + share + "path = /b/../..", "must not contain"), (SETTINGS + "ttl = 10\n" + share, "6s to"),
                (SETTINGS + share + "[A]\nsmb-users = *", "could not tell"), (SETTINGS + "[a b]", "a share's name"),
                (SETTINGS + "[a]\nnfs-clients = 192.0.2.1/24", "host bits set"),
                (SETTINGS + "[a]\nsmb-users = anna  # not bob", "only names"),
                (SETTINGS + '[a]\nsmb-users = ""', "only names"),
                (SETTINGS + "nfs-versions = 4.1\n" + share, "3, 4, or both"),
                (SETTINGS.replace("home-export", "home:/state") + share, "must be another file system"),
                (SETTINGS.replace(ADDRESS, f"{ADDRESS}/24") + share, "without a prefix length")):
            (folder / "export.conf").write_text(text)
            done = subprocess.run([program, folder / "export.conf"], capture_output=True, text=True, check=False)
            self.assertEqual(done.returncode, 2, done)
            self.assertRegex(done.stderr, problem)


if __name__ == "__main__":
    unittest.main()
