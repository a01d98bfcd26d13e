#!/usr/bin/env python3
"""`cairn mount` on the real kernel, as docs/using/mount.md describes it."""

import concurrent.futures
import contextlib
import ctypes
import errno
import fcntl
import itertools
import json
import mmap
import os
import pathlib
import shutil
import signal
import sqlite3
import stat
import struct
import subprocess
import sys
import tempfile
import unittest

import mount_work
import mounts
import needs
from certificates import Authority
from cluster import BINARY, PATIENCE_S, ROOT, free_ports, run_cairn, wait_for
from mounts import MountCluster, is_mounted, shell
from secure import switch_users_on
from standbys import must, use_repository

needs.program("acl", "setfacl")
needs.program("fuse3", "fusermount3")
needs.program("fio", "fio")
needs.program("make", "make")
needs.program("rsync", "rsync")

HINDRANCE = mounts.isolate()
needs_mounts = unittest.skipIf(HINDRANCE, HINDRANCE)
NOBODY = 65534
AS_NOBODY = ["setpriv", f"--reuid={NOBODY}", f"--regid={NOBODY}", "--clear-groups"]
RENAME_NOREPLACE, RENAME_EXCHANGE, AT_FDCWD, PUNCH_HOLE = 1, 2, -100, 3
AS_ANNA = "setpriv --reuid=1000 --regid=1000 --clear-groups"
MIB = 1 << 20
LIBC = ctypes.CDLL(None, use_errno=True)


def libc(name, *arguments):
    if getattr(LIBC, name)(*arguments) != 0:
        raise OSError(ctypes.get_errno(), name)


@contextlib.contextmanager
def mounted_over(path, *source):
    """Only this test's namespace sees it."""
    subprocess.run(["mount", *source, path], check=True)
    try:
        yield
    finally:
        subprocess.run(["umount", "--lazy", path], check=True)


def handle_of(path):
    handle = ctypes.create_string_buffer(struct.pack("I", 128), 136)
    libc("name_to_handle_at", AT_FDCWD, bytes(path), handle, ctypes.byref(ctypes.c_int()), 0)
    return handle.raw


@contextlib.contextmanager
def descriptor(number):
    try:
        yield number
    finally:
        os.close(number)


def by_handle(mount, handle, use=lambda opened: os.read(opened, 100)):
    with descriptor(os.open(mount.path, os.O_RDONLY)) as root:
        if (opened := LIBC.open_by_handle_at(root, handle, os.O_RDONLY)) < 0:
            raise OSError(ctypes.get_errno(), "open_by_handle_at")
    with descriptor(opened):
        return use(opened)


def page_of(folder, offset):
    """Some names and the offset behind them, as an NFS server lists them."""
    page, names, at = ctypes.create_string_buffer(2048), [], 0
    with descriptor(os.open(folder, os.O_RDONLY)) as opened:
        os.lseek(opened, offset, os.SEEK_SET)
        size = LIBC.getdents64(opened, page, len(page))
    assert size >= 0, os.strerror(ctypes.get_errno())
    while at < size:
        offset, length = struct.unpack_from("qH", page, at + 8)
        names.append(page[at + 19:at + length].partition(b"\0")[0].decode())
        at += length
    return names, offset


def needs_linux(*version):
    running = tuple(map(int, os.uname().release.split(".")[:2]))
    return unittest.skipIf(running < version, f"it needs Linux {version}")


def waits_in_fuse(process):
    return any(word in pathlib.Path(f"/proc/{process.pid}/wchan").read_text() for word in ("fuse", "request_wait"))


class Case(unittest.TestCase):
    def refused(self, *arguments, status=1):
        done = run_cairn("mount", *arguments)
        self.assertEqual(done.returncode, status, done.stderr)
        return done.stderr

    def fails(self, number, function, *arguments):
        with self.assertRaises(OSError) as caught:
            function(*arguments)
        self.assertEqual(errno.errorcode[caught.exception.errno], errno.errorcode[number])


class WithoutCluster(Case):
    def setUp(self):
        self.folder = self.enterContext(tempfile.TemporaryDirectory())
        self.nowhere = [f"--endpoints=127.0.0.1:{free_ports(1)[0]}", "--command-timeout=1ms"]

    def test_mistakes_are_named(self):
        self.assertIn("NAME DIR", self.refused("home", status=2))
        self.assertIn("make the folder first", self.refused("home", f"{self.folder}/none", *self.nowhere))
        self.assertIn("Not a directory", self.refused("home", __file__, *self.nowhere))

    @needs_mounts
    def test_what_the_machine_lacks_is_named(self):
        self.assertIn("--endpoints", self.refused("home", self.folder, *self.nowhere))
        with mounted_over("/dev", "-t", "tmpfs", "none"):
            os.mknod("/dev/null", stat.S_IFCHR | 0o666, os.makedev(1, 3))
            self.assertIn("modprobe fuse", self.refused("home", self.folder, *self.nowhere))
        with mounted_over(next(pathlib.Path("/usr/lib").glob("*/libfuse3.so.?")).resolve(), "--bind", "/dev/null"):
            self.assertEqual(run_cairn("config").returncode, 0)
            self.assertIn("install the package fuse3", self.refused("home", self.folder, *self.nowhere))


@needs_mounts
class TwoMounts(Case):
    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(MountCluster())
        cls.cluster.fs("create", "home")
        cls.mounts = cls.cluster.mount("home", 0), cls.cluster.mount("home", 1)

    @classmethod
    def tearDownClass(cls):
        assert [mount.unmount() for mount in cls.mounts] == [0, 0], cls.cluster.logs()
        cls.cluster.fs("fsck", "home")

    def setUp(self):
        self.a, self.b = (mount / self._testMethodName for mount in self.mounts)
        self.a.mkdir()

    def test_no_result_is_stale(self):
        mount_work.check_coherence(self.a, self.b, changes=300, lanes=3)

    def test_appends_land_once_and_whole(self):
        mount_work.check_appends(self.a, self.b, records=100)

    def test_readers_of_a_growing_file_get_only_written_bytes(self):
        mount_work.check_followers(self.a, self.b, lines=150)

    def test_under_a_file_lock_an_append_knows_its_position(self):
        files = [self.enterContext(open(side / "f", "ab", buffering=0)) for side in (self.a, self.b)]
        for count, file in enumerate(files * 2):
            fcntl.flock(file, fcntl.LOCK_EX)
            file.write(b"x")
            self.assertEqual(file.tell(), count + 1)
            fcntl.flock(file, fcntl.LOCK_UN)

    def test_writers_that_take_turns_under_a_file_lock_miss_no_line(self):
        def count(side):
            with open(side / "f", "a+b", buffering=0) as file:
                for _ in range(200):
                    fcntl.flock(file, fcntl.LOCK_EX)
                    file.write(b"%3d\n" % (os.fstat(file.fileno()).st_size // 4))
                    fcntl.flock(file, fcntl.LOCK_UN)

        with concurrent.futures.ThreadPoolExecutor() as pool:
            list(pool.map(count, (self.a, self.b)))
        self.assertEqual([int(line) for line in (self.a / "f").read_text().split()], list(range(400)))

    def test_a_repeated_listing_shows_remote_changes(self):
        shell("touch grown moved removed", self.a)
        shell("ls -l; ls -l", self.b)
        shell("echo more >grown; mv moved new; rm removed", self.a)
        self.assertFalse((self.b / "moved").exists() or (self.b / "removed").exists())
        self.assertEqual(shell("ls -l --full-time", self.b), shell("ls -l --full-time", self.a))

    def test_only_the_first_append_after_a_remote_one_has_a_stale_position(self):
        ours, theirs = (self.enterContext(open(side / "f", "ab", buffering=0)) for side in (self.a, self.b))
        for file in (ours, theirs, ours, ours):
            file.write(b"x")
        self.assertEqual(ours.tell(), 4)

    def test_sendfile_gets_to_see_that_a_file_has_grown(self):
        with open(self.a / "f", "wb", buffering=0) as writer, open(self.b / "f", "rb") as reader, \
                tempfile.TemporaryFile() as copy:
            writer.write(b"more")
            wait_for(lambda: os.sendfile(copy.fileno(), reader.fileno(), 0, 100) == 4, "the new size")

    def test_offsets_hold_on_another_mount_while_names_come_and_go(self):
        shell("seq -f 'report-%04g.pdf' 600 | xargs touch", self.a)
        staying, listed, offset = {".", "..", *os.listdir(self.a)}, [], 0
        for ours, theirs in itertools.cycle([(self.a, self.b), (self.b, self.a)]):
            names, offset = page_of(ours, offset)
            if not names:
                break
            listed += names
            last = int(names[-1][7:11])
            for near in staying & {f"report-{number:04}.pdf" for number in range(last - 2, last + 3)}:
                (theirs / near).unlink()
                staying.remove(near)
            (theirs / f"a-{last}").touch()
        self.assertEqual([name for name in listed if name in staying], sorted(staying))

    def test_handles_hold_on_a_new_mount(self):
        shell("mkdir -p d/e; echo then >d/e/f; touch deleted; sync .", self.a)
        self.cluster.fs("snapshot", "home", "handles")
        past = self.mounts[0] / ".snapshots/handles" / self.a.name
        file, folder, deleted, old_file, old_folder = map(
            handle_of, (self.a / "d/e/f", self.a / "d/e", self.a / "deleted", past / "d/e/f", past / "d/e"))
        shell("echo now >d/e/f; mv d moved; rm deleted; sync .", self.a)
        new = self.cluster.mount("home", 2)
        self.assertEqual([by_handle(new, file), by_handle(new, old_file)], [b"now\n", b"then\n"])
        self.assertEqual([by_handle(new, each, os.listdir) for each in (folder, old_folder)], [["f"], ["f"]])
        self.assertNotIn(".snapshots", os.listdir(new.path))
        self.fails(errno.ESTALE, by_handle, new, deleted)
        # After its size and type, a handle has the two halves of the inode's number, and the generation.
        for high in (0, 1 << 31, 0xA0000123, 0xFFFFFFFF):
            self.fails(errno.ESTALE, by_handle, new, file[:8] + struct.pack("II", high, 5) + file[16:])
        part = self.cluster.mount(f"home:/{self.a.name}/moved/e", 2)
        for outside in (folder, handle_of(self.a)):
            self.fails(errno.ESTALE, by_handle, part, outside)
        ours, same, other = (os.getxattr(each.path, "system.cairn.id") for each in (self.mounts[0], new, part))
        self.assertTrue(ours == same != other, (ours, same, other))
        self.assertEqual([new.unmount(), part.unmount()], [0, 0])

    @needs_linux(6, 18)
    def test_a_cached_name_does_not_keep_the_handle_of_a_deleted_file_working(self):
        (self.a / "f").touch()
        handle = handle_of(self.a / "f")
        (self.b / "f").unlink()
        with self.assertRaises(OSError) as caught:
            wait_for(lambda: by_handle(self.mounts[0], handle), "the handle is stale")
        self.assertEqual(caught.exception.errno, errno.ESTALE)

    def test_with_dirsync_the_cluster_knows_a_file_once_it_is_made(self):
        exporter = self.cluster.mount("home", 2, "-o", "dirsync")
        for path in (exporter / self.a.name / str(number) for number in range(10)):
            os.mknod(path, 0o640)
            self.assertEqual(by_handle(self.mounts[1], handle_of(path), os.fstat).st_ino, path.stat().st_ino)
        self.assertEqual(exporter.unmount(), 0)

    def test_overwrites_and_mapped_pages_are_saved_at_a_quota(self):
        self.cluster.fs("create", "small", "--quota=64KiB")
        self.cluster.fs("create", "large")
        self.cluster.fs("subtree", "large:/small", "--quota=64KiB")
        for name, error in (("small", errno.ENOSPC), ("large:/small", errno.EDQUOT)):
            mount = self.cluster.mount(name)
            with open(mount / "sparse", "w+b", buffering=0) as file:
                os.pwrite(file.fileno(), bytes(100_000), MIB)
                os.fsync(file.fileno())
                self.fails(error, file.write, b"into a hole")
                wait_for(lambda: f" {name} uses " in self.cluster.cairn("status").stdout, "the status names it")
                os.pwrite(file.fileno(), b"a", MIB)
                with mmap.mmap(file.fileno(), 0) as mapped:
                    mapped[9000], mapped[-1] = b"bc"
            self.assertEqual(mount.unmount(), 0, mount.log_text())
            mount.start()
            self.assertEqual((mount / "sparse").read_bytes().replace(b"\0", b""), b"bac")
            shell("rm sparse; echo room >new", mount.path)
            self.assertEqual(mount.unmount(), 0, mount.log_text())

    @needs_linux(5, 13)
    def test_groups_count_in_a_container(self):
        mount = self.cluster.mount("home", within=["unshare", "--pid", "--fork", "--kill-child"])
        script = """touch 7 8; chown 1000:7 7; chown 1000:8 8; chmod 2750 7 8
                    setpriv --reuid=1000 --regid=1000 --groups=7 setfacl -m u:5:r 7 8; stat -c %a 7 8"""
        self.assertEqual(shell(script, mount / self.a.name).split(), ["2750", "750"])
        self.assertEqual(mount.unmount(), 0, mount.log_text())

    def test_programs_work_while_a_member_is_killed(self):
        with concurrent.futures.ThreadPoolExecutor(1) as pool:
            work = pool.submit(mount_work.check_programs, *self.mounts, "programs", ROOT / "packaging", 4, 1)
            wait_for(lambda: (self.mounts[0] / "programs/copied").exists() or work.done(), "the work has begun")
            self.cluster.restart(self.cluster.members[0])
            work.result()

    def test_names_and_attributes(self):
        shell("echo one >f; ln f hard; ln -s f soft; mkfifo fifo; mknod null c 1 3; chown 5:6 f; chmod 2751 f; "
              "touch -d '1960-01-01 0:00:00.25 UTC' f; echo two >g", self.a)
        seen = os.stat(self.b / "soft")
        self.assertEqual((seen.st_nlink, seen.st_uid, seen.st_gid, seen.st_mode, seen.st_mtime),
                         (2, 5, 6, 0o102751, -315619199.75))
        self.assertEqual(os.stat(self.b / "null").st_rdev, os.makedev(1, 3))
        swap = ["renameat2", AT_FDCWD, bytes(self.b / "f"), AT_FDCWD, bytes(self.b / "g")]
        self.fails(errno.EEXIST, libc, *swap, RENAME_NOREPLACE)
        libc(*swap, RENAME_EXCHANGE)
        self.assertEqual(shell("cat f g; ls -F", self.a).split(), "two one f fifo| g* hard* null soft@".split())
        self.fails(errno.ENAMETOOLONG, os.mkdir, self.a / ("x" * 256))
        self.fails(errno.ENOTEMPTY, os.rmdir, self.b)
        self.assertGreater(shutil.disk_usage(self.a).free, 0)

    def test_a_long_listing_has_each_name_once(self):
        names = sorted(f"{count:0{1 + count % 200}}" for count in range(1100))
        for name in names:
            os.mknod(self.a / name)
        self.assertEqual(sorted(os.listdir(self.b)), names)

    def test_holes_mappings_and_unlinked_files(self):
        with open(self.a / "f", "w+b", buffering=0) as ours, open(self.b / "f", "rb", buffering=0) as theirs:
            os.pwrite(ours.fileno(), b"far", 1 << 40)
            with mmap.mmap(ours.fileno(), 8192) as mapped:
                mapped[4090:4100] = b"0123456789"
                mapped.flush()
            libc("fallocate", ours.fileno(), PUNCH_HOLE, ctypes.c_long(4092), ctypes.c_long(6))
            self.assertLess(os.fstat(theirs.fileno()).st_blocks, 100)
            os.unlink(self.a / "f")
            ours.close()
            self.assertEqual(os.pread(theirs.fileno(), 10, 4090), b"01" + bytes(6) + b"89")
            self.assertEqual(os.pread(theirs.fileno(), 10, (1 << 40) - 1), b"\0far")

    def test_modes_hold_for_other_users(self):
        shell("echo secret >closed; chmod 600 closed; touch setuid; chmod 4777 setuid", self.a)
        self.assertIn("Permission denied", shell(f"! {' '.join(AS_NOBODY)} cat closed 2>&1", self.b))
        subprocess.run([*AS_NOBODY, "sh", "-c", "echo more >>setuid"], cwd=self.b, check=True)
        self.assertEqual(stat.S_IMODE(os.stat(self.a / "setuid").st_mode), 0o777)

    def test_a_write_takes_privileges_away(self):
        capability = struct.pack("<5I", 0x02000000, 1, 0, 0, 0)
        for command in ("echo >>f", "echo 1<>f", ": >f", "truncate -s1 f", "fallocate -l9 f"):
            shell("rm -f f; echo >f; chmod 6777 f", self.a)
            os.setxattr(self.a / "f", "security.capability", capability)
            shell(f"{AS_ANNA} sh -c '{command}'", self.b)
            self.assertEqual((os.stat(self.a / "f").st_mode, os.listxattr(self.a / "f")), (0o100777, []), command)

    def fetched(self):
        return sum(float(line.split()[-1]) for member in self.cluster.members
                   for line in member.get("/metrics")[1].splitlines() if line.startswith("cairn_fs_read_bytes_total"))

    def test_a_write_keeps_the_cached_pages_and_shows_its_time(self):
        data = bytearray(os.urandom(4 * MIB))
        with open(self.a / "f", "w+b", buffering=0) as file:
            file.write(data)
            os.fsync(file.fileno())
            before, times = self.fetched(), set()
            for count in range(10):
                data[count] = count
                os.pwrite(file.fileno(), data[count:count + 1], count)
                self.assertTrue((self.a / "f").read_bytes() == data)
                times |= {os.stat(path).st_mtime_ns for path in (file.fileno(), self.a / "f", self.b / "f")}
                self.assertEqual(len(times), count + 1)
        self.assertLess(self.fetched() - before, 3 * len(data))

    def test_acls_are_enforced_inherited_and_copied(self):
        shell("mkdir t; cd t; setfacl -dm u:1000:rw,o::- .; umask 777; echo one >f; mkdir d; ln f hard; "
              "echo far | dd of=sparse bs=1M seek=50 status=none; setfacl -m g:7:r sparse", self.a)
        self.assertIn("default:user:1000:rw-", shell("getfacl -n t/d", self.b))
        for change, verdict in (("true", ""), ("chmod g= t/f", "!"), ("setfacl -m m::r t/f", ""),
                                ("setfacl -x u:1000 t/f", "!")):
            shell(change, self.a)
            for side in (self.a, self.b):
                shell(f"{verdict} {AS_ANNA} cat t/f", side)
        shell(f"rsync -aHAXS {self.b}/t/ copy/", self.a)
        self.assertEqual(shell(f"rsync -aHAXScni {self.a}/t/ copy/", self.b), "")
        self.assertEqual(shell("getfacl -R .", self.a / "t"), shell("getfacl -R .", self.b / "copy"))
        self.assertLess(os.stat(self.b / "copy/sparse").st_blocks, 100)

    def test_holes_are_found_and_counted(self):
        with open(self.a / "f", "w+b", buffering=0) as ours, open(self.b / "f", "rb", buffering=0) as theirs:
            ours.truncate(64 * MIB)
            for _ in range(3):
                os.pwrite(ours.fileno(), b"x" * MIB, 20 * MIB)
            libc("fallocate", ours.fileno(), PUNCH_HOLE, ctypes.c_long(0), ctypes.c_long(20 * MIB + 8192))
            for file in (ours.fileno(), theirs.fileno()):
                self.assertEqual(os.fstat(file).st_blocks * 512, MIB - 8192)
                self.assertEqual(os.lseek(file, 0, os.SEEK_DATA), 20 * MIB + 8192)
                self.assertEqual(os.lseek(file, 20 * MIB + 8192, os.SEEK_HOLE), 21 * MIB)
                self.fails(errno.ENXIO, os.lseek, file, 21 * MIB, os.SEEK_DATA)
            with mmap.mmap(ours.fileno(), 8192) as mapped:
                mapped[5000] = 1
                self.assertLessEqual(os.lseek(ours.fileno(), 0, os.SEEK_DATA), 4096)

    @needs_linux(6, 1)
    def test_a_temporary_file_gets_its_name_later(self):
        with open(os.open(self.a, os.O_TMPFILE | os.O_RDWR), "wb", buffering=0) as file:
            file.write(b"whole")
            self.assertEqual(os.listdir(self.b), [])
            shell(f"ln -L /proc/{os.getpid()}/fd/{file.fileno()} f", self.a)
        self.assertEqual((self.b / "f").read_text(), "whole")

    @unittest.skipUnless("overlay" in pathlib.Path("/proc/filesystems").read_text(), "it needs overlayfs")
    def test_an_upper_layer_of_overlayfs(self):
        shell("mkdir -p lower/d upper work merged; echo one | tee lower/{moved,gone,d/f}", self.a)
        layers = "lowerdir={0}/lower,upperdir={0}/upper,workdir={0}/work"
        with mounted_over(self.a / "merged", "-t", "overlay", "none", "-o", layers.format(self.a)):
            shell("mv moved new; echo two >>new; rm -r gone d; mkdir d", self.a / "merged")
        with mounted_over(self.b / "merged", "-t", "overlay", "none", "-o", layers.format(self.b)):
            self.assertEqual(shell("find * | sort; cat new", self.b / "merged").split(), ["d", "new", "one", "two"])

    @unittest.skipUnless("overlay" in pathlib.Path("/proc/filesystems").read_text(), "it needs overlayfs")
    def test_a_lower_layer_of_overlayfs(self):
        shell("mkdir -p lower/d; echo one | tee lower/{f,d/f}; sync .", self.a)
        local = self.cluster.folder / "overlay"
        local.mkdir()
        with mounted_over(local, "-t", "tmpfs", "none"):
            shell("mkdir upper work merged", local)
            # The later mounts do not have the origins of the copied files in their kernel's cache.
            for lines, options in ((4, []), (6, []), (8, ["-o", "no-export"])):
                own = self.cluster.mount("home", 0, *options)
                layers = f"lowerdir={own / self.a.name}/lower,upperdir={local}/upper,workdir={local}/work"
                with mounted_over(local / "merged", "-t", "overlay", "none", "-o", f"{layers},redirect_dir=on"):
                    text = shell("echo two | tee -a f d/f >/dev/null; chmod 600 f; cat f d/f", local / "merged")
                self.assertEqual(len(text.split()), lines)
                self.assertEqual(own.unmount(), 0)

    def test_seekdir_finds_its_name_after_unlinks(self):
        script = """opendir(D, "."); @seen = map { scalar readdir D } 1..500; $at = telldir D; @rest = readdir D;
                    unlink @seen; seekdir(D, $at); exit(@rest != 1002 || "@rest" ne join " ", readdir D)"""
        shell(f"touch {{1..1500}}; perl -e '{script}'", self.a)

    def test_sqlite_takes_turns_between_mounts(self):
        sides = [self.enterContext(contextlib.closing(sqlite3.connect(side / "db", isolation_level=None)))
                 for side in (self.a, self.b)]
        sides[0].execute("create table t (n, filler)")
        for count in range(30):
            sides[count // 3 % 2].execute("insert into t select count(*), randomblob(9000) from t")
        self.assertEqual(sides[0].execute("select n from t").fetchall(), [(count,) for count in range(30)])
        self.assertEqual(sides[1].execute("pragma integrity_check").fetchall(), [("ok",)])

    def test_a_subtree_has_its_own_root_quota_and_snapshots(self):
        fs, path = self.cluster.fs, f"/{self.a.name}/anna"
        shell("touch outside; sync .", self.a)
        fs("snapshot", "home@before")
        fs("subtree", f"home:{path}", "--quota=1MiB", "--owner=1000")
        own = self.cluster.mount(f"home:{path}", 2)
        self.assertEqual(shutil.disk_usage(own.path).total, MIB)
        shell(f"{AS_ANNA} sh -ec 'mkdir -p d/e/f g; mv g d/e/f; echo mine >d/small'", own.path)
        self.assertEqual(sorted(os.listdir(self.cluster.mount(f"home:{path}/d").path)), ["e", "small"])
        for move in (os.rename, os.link):
            self.fails(errno.EXDEV, move, self.a / "outside", self.a / "anna/inside")
        self.fails(errno.EBUSY, os.rename, self.a / "anna", self.a / "other")
        fs("snapshot", "home@after")
        self.assertEqual(shell("ls .snapshots; cat .snapshots/after/d/small", own.path), "after\nmine\n")
        shell("head -c 2M /dev/zero >anna/large || true; sync .; echo >outside", self.a)
        self.fails(errno.EDQUOT, os.mkdir, self.a / "anna/more")
        fs("quota", f"home:{path}", "1GiB")
        wait_for(lambda: shell("mkdir anna/more && echo made || true", self.a), "there is room again")
        fs("clone", "home@after", "copy")
        self.assertEqual([each["path"] for each in json.loads(fs("subtrees", "copy", "--json"))["subtrees"]], [path])
        fs("fsck", "copy")
        shell("rm -r anna; sync .", self.b)
        self.assertNotIn(path, fs("subtrees", "home"))

    def test_file_locks_hold_between_mounts(self):
        with open(self.a / "f", "w") as ours, open(self.b / "f", "w") as theirs:
            fcntl.lockf(ours, fcntl.LOCK_EX, 10, 5)
            fcntl.flock(ours, fcntl.LOCK_EX)
            fcntl.lockf(theirs, fcntl.LOCK_EX | fcntl.LOCK_NB, 5, 0)
            self.fails(errno.EAGAIN, fcntl.lockf, theirs, fcntl.LOCK_EX | fcntl.LOCK_NB, 6, 0)
            found = fcntl.fcntl(theirs, fcntl.F_GETLK, struct.pack("hhqqi4x", fcntl.F_WRLCK, 0, 0, 0, 0))
            self.assertEqual(struct.unpack("hhqqi4x", found)[:4], (fcntl.F_WRLCK, 0, 5, 10))
            self.assertEqual(subprocess.run(["flock", "--wait=0.1", self.b / "f", "true"], check=False).returncode, 1)
            with concurrent.futures.ThreadPoolExecutor(2) as pool:
                waits = [pool.submit(lock, theirs, fcntl.LOCK_EX) for lock in (fcntl.lockf, fcntl.flock)]
                ours.close()
            self.assertEqual([wait.result() for wait in waits], [None, None])

    def test_file_locks_hold_on_a_read_only_mount(self):
        reader = self.cluster.mount("home", 2, "--read-only")
        with open(self.a / "f", "w") as writing, open(reader / self.a.name / "f") as reading:
            for lock in fcntl.lockf, fcntl.flock:
                lock(reading, fcntl.LOCK_SH)
                self.fails(errno.EAGAIN, lock, writing, fcntl.LOCK_EX | fcntl.LOCK_NB)
                lock(reading, fcntl.LOCK_UN)
                lock(writing, fcntl.LOCK_EX | fcntl.LOCK_NB)
                self.fails(errno.EAGAIN, lock, reading, fcntl.LOCK_SH | fcntl.LOCK_NB)
        self.assertEqual(reader.unmount(), 0, reader.log_text())

    def test_umount_and_sigterm_save_the_changes(self):
        for name in ("umount", "sigterm"):
            mount, data = self.cluster.mount("home", 0, "--sync-close=false"), os.urandom(3 << 20)
            (mount / self.a.name / name).write_bytes(data)
            if name == "umount":
                mount.unmount()
            else:
                mount.process.terminate()
            self.assertEqual(mount.process.wait(PATIENCE_S), 0, mount.log_text())
            self.assertFalse(is_mounted(mount.path))
            self.assertEqual((self.b / name).read_bytes(), data)

    def test_fstab(self):
        folder, tools = self.cluster.folder / "from fstab", self.cluster.folder / "sbin"
        folder.mkdir()
        shutil.copytree(ROOT / "packaging", tools)
        (tools / "cairn").symlink_to(BINARY.resolve())
        escaped = str(folder).replace(" ", r"\040")
        (tools / "fstab").write_text(f"cairn:home {escaped} cairn endpoints={self.cluster.endpoints()},noexec\n")
        with mounted_over(os.path.realpath("/sbin"), "--bind", tools):
            shell(f"for twice in 1 2; do mount --all --fstab {tools}/fstab; done", "/")
            self.assertIn("noexec", shell(f"findmnt '{folder}'", "/"))
            self.assertIn("mounted already", self.refused("home", folder, f"--endpoints={self.cluster.endpoints()}"))
            (folder / self.a.name / "f").write_text("saved")
            shell(f"umount '{folder}'", "/")
        self.assertFalse(is_mounted(folder))
        self.assertEqual((self.b / "f").read_text(), "saved")

    def test_a_user_mounts(self):
        folder, device = self.cluster.folder / "own", self.cluster.folder / "device"
        folder.mkdir()
        device.mkdir()
        os.chown(folder, NOBODY, NOBODY)
        self.a.chmod(0o777)
        with contextlib.ExitStack() as stack:
            stack.enter_context(mounted_over(device, "-t", "tmpfs", "none"))
            os.mknod(device / "fuse", stat.S_IFCHR, os.stat("/dev/fuse").st_rdev)
            (device / "fuse").chmod(0o666)
            (device / "cairn").touch()
            stack.enter_context(mounted_over("/dev/fuse", "--bind", device / "fuse"))
            stack.enter_context(mounted_over(device / "cairn", "--bind", BINARY))
            subprocess.run([*AS_NOBODY, "sh", "-ec", f"{device}/cairn mount home own --endpoints=$0; "
                            f"echo mine >own/{self.a.name}/f; fusermount3 -u own", self.cluster.endpoints()],
                           cwd=self.cluster.folder, check=True, timeout=PATIENCE_S)
        self.assertEqual(os.stat(self.b / "f").st_uid, NOBODY)

    def test_a_missing_file_system_is_named(self):
        self.assertIn("cairn fs ls", self.refused("none", self.a, f"--endpoints={self.cluster.endpoints()}"))


@needs_mounts
class Faults(Case):
    def setUp(self):
        self.cluster = self.enterContext(MountCluster(size=1, production=True))
        self.cluster.fs("create", "home")
        self.member, self.a = self.cluster.members[0], self.cluster.mount("home")

    def start(self, *command):
        process = self.enterContext(subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL))
        self.addCleanup(process.kill)
        wait_for(lambda: process.poll() is not None or waits_in_fuse(process), f"{command} waits")
        self.assertIsNone(process.poll(), command)
        return process

    def test_calls_wait_for_the_cluster_and_can_be_interrupted(self):
        shell("touch patient killed appender handled", self.a.path)
        self.member.kill()
        dd = ["dd", "if=/dev/zero", "count=1"]
        patient, killed = (self.start(*dd, f"of={self.a / name}", "conv=fsync") for name in ("patient", "killed"))
        appender = self.start(*dd, f"of={self.a / 'appender'}", "oflag=append,dsync")
        handled = self.start(sys.executable, "-c", f"import os; os.fsync(os.open('{self.a / 'handled'}', os.O_TRUNC))")
        killed.terminate()
        handled.send_signal(signal.SIGINT)
        self.assertEqual([killed.wait(PATIENCE_S), handled.wait(PATIENCE_S)], [-signal.SIGTERM, -signal.SIGINT])
        self.assertEqual([patient.poll(), appender.poll()], [None, None])
        self.member.start()
        self.assertEqual([patient.wait(PATIENCE_S), appender.wait(PATIENCE_S)], [0, 0])
        self.assertEqual(shell("stat -c %s patient appender", self.cluster.mount("home").path), "512\n512\n")

    def saves_before_it_ends(self, change, wait):
        """Both are lines of Python. The member pauses before them, and everything is killed afterwards."""
        script = f"import os; file = os.open('f', os.O_CREAT | os.O_WRONLY); os.fsync(file); print(); input(); " \
                 f"{change}; print(); {wait}"
        program = self.enterContext(subprocess.Popen([sys.executable, "-uc", script], cwd=self.a.path,
                                                     stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0))
        self.addCleanup(program.kill)
        program.stdout.readline()
        self.member.pause()
        program.stdin.write(b"\n")
        program.stdout.readline()
        wait_for(lambda: program.poll() is not None or "tries another gateway" in self.a.log_text(), "an outage")
        self.assertIsNone(program.poll())
        self.member.resume()
        self.assertEqual(program.wait(PATIENCE_S), 0)
        self.a.kill()
        self.cluster.restart(self.member)
        self.a.start()

    def test_close_waits_until_the_file_and_earlier_changes_are_durable(self):
        self.saves_before_it_ends("os.write(file, b'report'); os.mkdir('d')", "os.close(file); os._exit(0)")
        self.assertEqual(shell("cat f; ls", self.a.path), "reportd\nf\n")

    @needs_linux(6, 18)
    def test_plain_sync_waits(self):
        if "plain `sync` will not wait" in self.a.log_text():
            self.skipTest("it needs a loop device")
        self.saves_before_it_ends("os.close(file); os.mkdir('d')", "os.sync()")
        self.assertEqual(shell("ls", self.a.path), "d\nf\n")

    def test_killing_everything_loses_no_synced_file(self):
        (self.a / "files").mkdir()
        writer = mount_work.SyncingWriter(self.a / "files")
        wait_for(lambda: writer.synced >= 30 or writer.error, "files are synced")
        self.member.kill()
        self.a.kill()
        writer.join(PATIENCE_S)
        self.assertIn(writer.error.errno, (errno.ENOTCONN, errno.ECONNABORTED))
        self.fails(errno.ENOTCONN, open, self.a / "not on the local disk", "w")
        self.member.start()
        self.a.start()
        writer.check(self.a)

    def test_a_loss_is_named_and_fails_umount_and_the_exit(self):
        shell("mkdir folder; touch folder/f folder/removed", self.a.path)
        folder = os.open(self.a / "folder", os.O_PATH)
        # The first mount loses the listing that has the folder's name.
        (self.cluster.mount("home") / "other").touch()
        for name in (".", "f", "removed"):
            os.utime(name, dir_fd=folder)
        # A mount takes changes until it notices the silence.
        self.member.pause()
        os.chmod("f", 0o600, dir_fd=folder)
        os.unlink("removed", dir_fd=folder)
        os.close(folder)
        self.member.kill()
        with self.a.paused():
            self.member.start()
            self.cluster.fs("evict", "home", "1")
        done = subprocess.run(["sh", ROOT / "packaging/umount.fuse.cairn", self.a.path], capture_output=True,
                              text=True, timeout=PATIENCE_S, check=False)
        self.assertEqual((done.returncode, self.a.process.wait(PATIENCE_S)), (1, 1), done.stderr)
        self.assertIn("may be lost", done.stderr)
        for path in ("/folder/f", "/folder/removed"):
            self.assertIn(path, self.a.log_text())

    def map_and_change(self):
        script = ("import mmap, sys; f = open(sys.argv[1], 'r+b'); m = mmap.mmap(f.fileno(), 0); m[:] = b'new'; "
                  "print(flush=True); sys.stdin.read()")
        shell("printf old >mapped; sync mapped", self.a.path)
        self.enterContext(subprocess.Popen([sys.executable, "-c", script, self.a / "mapped"], stdin=subprocess.PIPE,
                                           stdout=subprocess.PIPE, stderr=subprocess.DEVNULL)).stdout.readline()

    def test_a_shutdown_saves_mapped_pages_before_the_member_stops(self):
        self.map_and_change()
        systemctl = self.cluster.folder / "systemctl"
        systemctl.write_text("#!/bin/sh\necho $STATE\n")
        systemctl.chmod(0o755)
        script = [ROOT / "packaging/await-unmounts"]
        env = {"PATH": f"{self.cluster.folder}:{os.environ['PATH']}", "MAINPID": str(self.member.process.pid)}
        subprocess.run(script, env={**env, "STATE": "running"}, check=True, timeout=PATIENCE_S)
        stop = self.enterContext(subprocess.Popen(script, env={**env, "STATE": "stopping"}, stdout=subprocess.PIPE))
        self.addCleanup(stop.kill)
        self.assertIn(b"serving until", stop.stdout.readline())
        with self.a.paused():
            self.a.process.terminate()
            self.a.process.send_signal(signal.SIGHUP)
            self.assertIsNone(stop.poll())
        self.assertEqual([stop.wait(PATIENCE_S), self.a.process.wait(PATIENCE_S)], [0, 0], self.a.log_text())
        self.assertEqual((self.cluster.mount("home") / "mapped").read_text(), "new")

    def test_a_second_signal_names_the_mapped_file(self):
        self.map_and_change()
        self.member.kill()
        self.a.process.terminate()
        wait_for(lambda: "received signal" in self.a.log_text(), "the mount begins to save")
        self.a.process.terminate()
        self.assertEqual(self.a.process.wait(PATIENCE_S), 1)
        self.assertIn("/mapped", self.a.log_text())

    def test_a_paused_mount_is_fenced(self):
        b = self.cluster.mount("home")
        with open(self.a / "f", "wb", buffering=0) as file:
            fcntl.flock(file, fcntl.LOCK_EX)
            file.write(b"old")
            os.fsync(file.fileno())
            # It starts first, because a new process closes our file, and would wait for the paused mount.
            successor = self.start("flock", b / "f", "sh", "-c", f"printf new >{b / 'f'}")
            with self.a.paused():
                self.assertEqual(successor.wait(PATIENCE_S), 0)
            self.fails(errno.EIO, file.write, b"late")
            with contextlib.suppress(OSError):
                file.close()
        self.assertEqual([(mount / "f").read_text() for mount in (self.a, b)], ["new", "new"])

    def test_a_hand_over_cuts_no_change_off_and_programs_go_on_after_resume(self):
        use_repository(self.cluster, [f"--repository={self.cluster.folder}/backups"])
        scratch = self.cluster.mount("home", 0, "--sync-close=false")
        loop = "import sys\nfor n in range(10**9): open(f'{sys.argv[1]}/{n % 100}', 'w').close()"
        writer = self.enterContext(subprocess.Popen([sys.executable, "-c", loop, scratch.path]))
        self.addCleanup(writer.kill)
        wait_for((self.a / "99").exists, "the program writes")
        must(self.cluster, "standby", "hand-over", "--yes")
        must(self.cluster, "standby", "resume")
        (self.a / "99").unlink()
        wait_for((self.a / "99").exists, "the program goes on")
        must(self.cluster, "standby", "hand-over", "--yes")
        writer.kill()
        self.assertEqual(writer.wait(PATIENCE_S), -signal.SIGKILL)
        scratch.process.terminate()
        self.assertEqual(scratch.process.wait(PATIENCE_S), 0, "a change is unsaved")


@needs_mounts
class ManyLocks(Case):
    def test_a_mount_returns_after_another_took_all_its_locks(self):
        # The cluster is plain, because the other mount must take all locks before the session ends.
        cluster = self.enterContext(MountCluster(size=1))
        cluster.fs("create", "home")
        a = cluster.mount("home")
        names = [str(number) for number in range(17000)]
        for name in names:
            os.mknod(a / name)
        b = cluster.mount("home")
        with open(a / "f", "wb", buffering=0) as file:
            # With this lock, the write below fails if the session has ended.
            fcntl.flock(file, fcntl.LOCK_EX)
            os.fsync(file.fileno())
            with a.paused():
                self.assertEqual({path.stat().st_size for path in b.path.iterdir()}, {0})
                (b / names[-1]).write_text("new")
            file.write(b"kept")
            os.fsync(file.fileno())
        self.assertEqual([(b / "f").read_text(), (a / names[-1]).read_text()], ["kept", "new"])


class Units(unittest.TestCase):
    @unittest.skipUnless(shutil.which("systemd-escape"), "it needs systemd")
    def test_services_follow_their_disks_but_no_mount_of_cairn(self):
        folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        (folder / "fstab").write_text("/dev/sdz /srv/far\\040disk ext4 _netdev\ncairn:home /mnt/own cairn _netdev\n"
                                      "/mnt/own/a /srv/own none bind,_netdev\n")
        shell(f"SYSTEMD_FSTAB=fstab {ROOT}/packaging/cairn-generator .", folder)
        for unit in ("cairn.service", "cairn-data-node.service"):
            order = shell(f"grep -h ^After= {ROOT}/packaging/{unit} {unit}.d/*", folder)
            self.assertIn(r"After=srv-far\x20disk.mount", order)
            self.assertNotRegex(order, "remote-fs|own")


@needs_mounts
class Secure(Case):
    def test_rights_to_a_subtree_and_root_squash(self):
        cluster = self.enterContext(MountCluster(size=1))
        cluster.fs("create", "home")
        for name in ("ann", "bob"):
            cluster.fs("subtree", f"home:/{name}")
        switch_users_on(cluster.etcdctl, "ann", "nothing")
        for words in (["grant", "ann", "readwrite", "fs:home/ann,root_squash"], ["close", "--yes"]):
            done = run_cairn("user", *words, "--user=root:root", f"--endpoints={cluster.endpoints()}")
            self.assertEqual(done.returncode, 0, done.stderr)
        for other in ("home", "home:/bob", "home:/anna"):
            self.assertIn("needs a role",
                          self.refused(other, cluster.folder, "--user=ann:ann", f"--endpoints={cluster.endpoints()}"))
        own = cluster.mount("home:/ann", 0, "--user=ann:ann")
        shell(f"{AS_ANNA} sh -ec 'mkdir -m700 closed; touch f closed/f secret; chmod 600 secret; ls -l closed'; "
              "cat f; echo >made; chmod 600 made; mv made moved", own.path)
        self.assertEqual(shell("stat -c %u:%g moved", own.path), f"{NOBODY}:{NOBODY}\n")
        for command in ("cat secret", "cat closed/f", "ls closed", "touch f", "echo >f", "rm -f f", "mv moved f",
                        "chmod 777 f", "setfacl -m o::w f", "chown 0 moved", "chown 1000 moved", "mknod null c 1 3"):
            self.assertRegex(shell(f"! ({command}) 2>&1", own.path), "Permission denied|not permitted")
        # A right to a plain folder gives nothing, and takes nothing away.
        os.mkdir(own / "plain")
        self.assertEqual(own.unmount(), 0, own.log_text())
        done = run_cairn("user", "grant", "ann", "readwrite", "fs:home/ann/plain", "--user=root:root",
                         f"--endpoints={cluster.endpoints()}")
        self.assertEqual(done.returncode, 0, done.stderr)
        plain = cluster.mount("home:/ann/plain", 0, "--user=ann:ann")
        self.assertEqual(shell("touch f; stat -c %u f", plain.path), f"{NOBODY}\n")

    def test_large_files_pass_several_threads_on_both_sides(self):
        cluster = MountCluster(size=1)
        authority, member = Authority(cluster.folder / "certificates"), cluster.members[0]
        for name in ("member", "root"):
            authority.sign(name)
        member.client_scheme, member.ssl_context = "https", authority.ssl_context("root")
        member.extra += [*authority.server_flags("member"), "--data-loops=4"]
        cluster.etcdctl_flags = authority.etcdctl_flags("root")
        with cluster:
            cluster.fs("create", "home")
            writer, reader = (cluster.mount("home", 0, *cluster.etcdctl_flags, "-o", "threads=3") for _ in range(2))
            expected = bytearray()
            (writer / "f").touch()
            for number in range(24):
                expected += os.urandom(1 << 20)
                # The small write takes another connection than the large one that it must follow.
                with open(writer / "f", "r+b", buffering=0) as file:
                    os.pwrite(file.fileno(), expected[number << 20:], number << 20)
                    os.pwrite(file.fileno(), bytes([number]), (number << 20) + 5)
                expected[(number << 20) + 5] = number
                if number == 12:
                    cluster.restart(member)
            self.assertTrue((reader / "f").read_bytes() == expected)
            self.assertEqual([writer.unmount(), reader.unmount()], [0, 0], cluster.logs())

    def test_tls_and_roles(self):
        cluster = MountCluster(size=1).with_loops_and_peer_tls()
        authority, member = Authority(cluster.folder / "certificates"), cluster.members[0]
        for name in ("member", "root", "ann"):
            authority.sign(name)
        authority.sign("client", subject="/O=clients")
        member.client_scheme, member.ssl_context = "https", authority.ssl_context("root")
        member.extra += authority.server_flags("member")
        cluster.etcdctl_flags = authority.etcdctl_flags("root")
        with cluster:
            switch_users_on(cluster.etcdctl, "ann", "/cairn/fs/home")
            cluster.has_users = True
            cluster.etcdctl("role", "grant-permission", "ann", "read", "/cairn/fs/docs")
            for name in ("home", "docs", "secret"):
                cluster.fs("create", name)
            by_name, nameless = authority.etcdctl_flags("ann"), authority.etcdctl_flags("client")
            (cluster.folder / "password").write_text("ann\n")
            (cluster.mount("home", 0, *by_name) / "f").write_text("hello")
            login = f"user=ann,password-file={cluster.folder}/password"
            by_password = cluster.mount("home", 0, *nameless, "-o", login)
            self.assertEqual((by_password / "f").read_text(), "hello")
            readable = cluster.mount("docs", 0, *by_name)
            self.fails(errno.EROFS, os.mkdir, readable / "new")
            with open(cluster.mount("docs", 0, *cluster.etcdctl_flags) / "f", "w") as writing, \
                    open(readable / "f") as reading:
                fcntl.lockf(reading, fcntl.LOCK_SH)
                self.fails(errno.EAGAIN, fcntl.lockf, writing, fcntl.LOCK_EX | fcntl.LOCK_NB)
            place = [cluster.folder / "certificates", f"--endpoints={cluster.endpoints()}"]
            self.assertIn("/cairn/fs/secret", self.refused("secret", *place, *by_name))
            self.assertIn("--user", self.refused("home", *place, *nameless))
            self.assertIn("password", self.refused("home", *place, *nameless, "--user=ann:wrong"))
            (cluster.folder / "password").write_text("new\n")
            cluster.etcdctl("user", "passwd", "ann", "--interactive=false", text_in="new\n")
            wait_for(lambda: "password is wrong" in by_password.log_text() or "is served" in by_password.log_text(),
                     "the mount logs in again", explain=by_password.log_text)
            shell("echo more >>f; sync f", by_password.path)


if __name__ == "__main__":
    unittest.main()
