#!/usr/bin/env python3
"""The way from the releases before 0.3, whose stores are RocksDB's: docs/operating/versions.md.

compatibility_test.py shows that their data opens whole. These tests are about the refusals, the offline commands,
and a conversion that is interrupted.
"""

import contextlib
import ctypes
import json
import os
import shutil
import socket
import struct
import subprocess
import threading
import unittest

import contents
import kept_data
import kept_witness
from cluster import BINARY, PATIENCE_S, ROOT, Cluster, Member, free_ports, run_cairn, wait_for

RELEASE_0_2 = ROOT / "tests/compatibility/c1a4816"
ORDER = 'member \\"old\\" still runs a release before 0.5.0'
CONVERTING = "converting the store's files"
UPGRADED_LOG = 3

XXH3 = ctypes.CDLL("libxxhash.so.0").XXH3_64bits_withSeed
XXH3.argtypes, XXH3.restype = (ctypes.c_char_p, ctypes.c_size_t, ctypes.c_uint64), ctypes.c_uint64


def hello(cluster_id, formats):
    """docs/reference/formats/wire.md#peers"""
    body = struct.pack("<QQQBB3sII", cluster_id, 7, 8, 0, 3, b"old", *formats)
    prelude = b"\x89CAIRNH\n" + struct.pack("<HHI", 1, 2, len(body))
    return prelude + struct.pack("<Q", XXH3(body, len(body), XXH3(prelude, len(prelude), 0))) + body


def cluster_id_of(member):
    return struct.unpack_from("<Q", (member.data_dir / "member/identity").read_bytes(), 13)[0]


@contextlib.contextmanager
def dialled(member, *hellos):
    """Stands in for other members that run."""
    ended = threading.Event()
    host, port = member.peer.split(":")

    def dial():
        while not ended.wait(0.05):
            for said in hellos:
                with contextlib.suppress(OSError), socket.create_connection((host, int(port)), 5) as connection:
                    connection.sendall(said)
                    connection.recv(1)
    thread = threading.Thread(target=dial)
    thread.start()
    try:
        yield
    finally:
        ended.set()
        thread.join()


def files_of(member):
    return {path: path.read_bytes() for path in member.data_dir.rglob("*") if path.is_file() and path.name != "LOCK"}


def log_version(member):
    return (member.data_dir / "member/wal/log").read_bytes()[12]


def has_rocksdb(member):
    return any(member.data_dir.glob("member/**/db/CURRENT"))


class OldReleases(unittest.TestCase):
    def unpacked(self, archive=RELEASE_0_2 / "data.tar.xz"):
        members = kept_data.Reopened(archive)
        self.addCleanup(members.end)
        return members, members.members[0]

    def expect_refused(self, member, words):
        before = files_of(member)
        member.start()
        self.assertEqual(member.process.wait(PATIENCE_S), 1, member.log_text())
        self.assertIn(words, member.log_text().rpartition("cairn starts")[2])
        self.assertEqual(files_of(member), before)

    def expect_whole(self, members, skipped=False):
        members.start()
        expected = json.loads((RELEASE_0_2 / "data.json").read_text(encoding="utf-8"))
        member, states = members.members[0], expected["states"]
        if skipped:  # the revision has risen, but the newest state and the history are the same
            for at, state in {**states, "0": states[str(expected["revision"])]}.items():
                self.assertEqual([contents.key_value(kv) for kv in contents.state_at(member, at)], state)
        else:
            self.assertEqual(contents.read(member)[0]["states"], states)
        self.assertFalse(has_rocksdb(members.members[0]))
        self.assertEqual(log_version(members.members[0]), UPGRADED_LOG)

    def test_a_member_refuses_while_one_before_0_5_runs(self):
        members, member = self.unpacked()
        own = cluster_id_of(member)
        with dialled(member, hello(own, (1, 7)), hello(own, (1, 5))):
            self.expect_refused(member, ORDER)
        with dialled(member, hello(own, (1, 6))):
            self.expect_refused(member, "runs in a cluster below format version 6")
        with dialled(member, hello(own, (1, 7)), hello(own ^ 1, (1, 3))):
            self.expect_whole(members)

    def test_a_new_member_does_not_join_beside_one(self):
        with Cluster(1) as members:
            first = members.members[0]
            new = Member("m2", *free_ports(2), members.folder)
            members.etcdctl_until_it_passes("member", "add", "m2", "--learner", f"--peer-urls={new.peer_url()}")
            new.initial_cluster = f"{first.initial_cluster},m2={new.peer_url()}"
            members.members.append(new)
            # It listens at another port than it advertises, because the first member's hello would end the listening.
            with socket.create_server(("127.0.0.1", int(new.peer.split(":")[1]))):
                new.extra = ["--initial-cluster-state=existing", f"--initial-advertise-peer-urls={new.peer_url()}"]
                new.peer = f"127.0.0.1:{free_ports(1)[0]}"
                with dialled(new, hello(cluster_id_of(first), (1, 3))):
                    self.expect_refused(new, ORDER)

    def test_a_member_alone_keeps_its_damaged_state_for_the_earlier_program(self):
        _, member = self.unpacked()
        for table in member.data_dir.glob("member/store/*/db/*.sst"):
            data = table.read_bytes()
            table.write_bytes(data[:10] + bytes([data[10] ^ 1]) + data[11:])
        self.expect_refused(member, "Nothing was changed. See `cairn verify`")

    def test_a_member_without_room_for_the_conversion_changes_nothing(self):
        members, member = self.unpacked()
        unpacked = member.data_dir.rename(members.folder / "unpacked")
        member.data_dir.mkdir()
        mount = ["mount", "-t", "tmpfs", "-o", "size=400m,mode=700", "cairn-test", member.data_dir]
        if subprocess.run(mount, capture_output=True, check=False).returncode != 0:
            self.skipTest("a small disk cannot be mounted here")
        self.addCleanup(subprocess.run, ["umount", "--lazy", member.data_dir], check=False)
        shutil.copytree(unpacked, member.data_dir, dirs_exist_ok=True)
        filler = member.data_dir / "filler"
        with open(filler, "wb") as file:
            os.posix_fallocate(file.fileno(), 0, shutil.disk_usage(member.data_dir).free - (10 << 20))
            filler.unlink()
            self.expect_refused(member, "converting its files needs")
        self.expect_whole(members)

    def test_without_the_converter_nothing_changes_until_it_is_on_the_path(self):
        members, member = self.unpacked()
        alone = members.folder / "cairn"
        try:
            os.link(BINARY.resolve(), alone)
        except OSError:
            shutil.copy(BINARY, alone)
        member.command, member.environment = [str(alone), "server"], {"PATH": "/nowhere"}
        self.expect_refused(member, "needs the program cairn-convert")
        before = files_of(member)
        for command in (["verify"], ["recover", "--yes"]):
            done = subprocess.run([alone, *command, f"--data-dir={member.data_dir}"], env=member.environment,
                                  capture_output=True, text=True, timeout=PATIENCE_S, check=False)
            self.assertEqual(done.returncode, 1, done)
            self.assertIn("needs the program cairn-convert", done.stderr)
        self.assertEqual(files_of(member), before)
        member.environment = {"PATH": str(BINARY.parent)}
        self.expect_whole(members)

    def test_verify_and_a_look_of_recover_change_nothing(self):
        _, member = self.unpacked(RELEASE_0_2 / "stores.tar.xz")
        before = files_of(member)
        for command in ("verify", "recover"):
            self.assertIn("nothing is damaged", run_cairn(command, f"--data-dir={member.data_dir}").stdout)
        self.assertEqual(files_of(member), before)

    def test_a_recovered_member_opens_whole(self):
        members, member = self.unpacked()
        done = run_cairn("recover", f"--data-dir={member.data_dir}", "--yes")
        self.assertEqual(done.returncode, 0, done)
        self.expect_whole(members, skipped=True)

    def test_a_conversion_that_is_killed_begins_again(self):
        members, member = self.unpacked()
        member.start()
        while member.running() and not any(member.data_dir.glob("member/store/1/db/*.table")):
            pass
        member.kill()
        self.assertEqual(log_version(member), UPGRADED_LOG, "the mark comes before any table")
        self.expect_whole(members)

    def test_a_cluster_that_was_stopped_goes_on(self):
        pair = kept_witness.Pair()
        self.addCleanup(pair.end)
        pair.unpack(RELEASE_0_2)
        for member in pair.members:
            member.start()
        pair.wait_healthy()
        pair.put_into_both("new")
        wait_for(lambda: not any(map(has_rocksdb, pair.members)), "all is converted", explain=pair.logs)

    def test_new_and_restored_members_begin_with_tables(self):
        with Cluster(1, production=True) as members:
            self.assertNotIn(CONVERTING, members.members[0].log_text())
            self.assertEqual(log_version(members.members[0]), UPGRADED_LOG)
        _, restored = self.unpacked(kept_data.recorded("stores.cairn")[0])
        self.assertFalse(has_rocksdb(restored))
        self.assertEqual(log_version(restored), UPGRADED_LOG)


if __name__ == "__main__":
    unittest.main(verbosity=2)
