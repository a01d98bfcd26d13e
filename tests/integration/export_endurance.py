#!/usr/bin/env python3
"""Linux's own NFS client copies and lists a tree, and holds locks, while the exporting machine is killed.

Everything runs on one of Debian's kernels under qemu, because many machines' kernels lack that client."""

import argparse
import concurrent.futures
import errno
import fcntl
import os
import random
import shutil
import subprocess
import sys
import time

import emulated_linux
import exports
import mounts
from cluster import wait_for
from exports import ADDRESS, ExportCluster
from mounts import shell

VERSIONS = ("3", "4.0", "4.1")  # all that the export offers
PATIENCE_S = 900
# The emulated machine is too slow for the usual ttl, and for passwords.
SETTINGS = "ttl = 60s\ngrace = 60s\n[home]\nnfs-clients = 192.0.2.0/24\nroot-squash = no\n"


def tell(text):
    """The guest's clock begins with its boot."""
    print(f"{time.monotonic():4.0f} s: {text}", flush=True)


def start_client(folder):
    """NFSv3 needs statd for its locks. Returns a mount for each version."""
    shell("""hostname client; mkdir -p /run/rpcbind /var/lib/nfs/sm /var/lib/nfs/sm.bak; ln -s /run /var/run
             rpcbind; rpc.statd --no-notify""", "/")
    for version in VERSIONS:
        (folder / version).mkdir()
        shell(f"mount -n -t nfs -o vers={version} {ADDRESS}:/home {folder / version}", "/", PATIENCE_S)
    return [folder / version for version in VERSIONS]


def check_default_version(folder):
    """The manual's command tries the newest version first. It must end at one that this script checks."""
    folder.mkdir()
    options = shell(f"mount -n -t nfs {ADDRESS}:/home {folder}; grep ' {folder} ' /proc/mounts; umount {folder}", "/",
                    PATIENCE_S)
    assert f"vers={VERSIONS[-1]}," in options, options


def check_reads(clients, direct):
    """A client has the files that it has written in its cache. So each reads one of another mount, with a hole. That
    mount then deletes them, and must get their room back."""
    before, data = shutil.disk_usage(direct.path).used, random.Random(2).randbytes(300_000)
    for client in clients:
        path = direct / f"read{client.name}"
        with open(path, "wb") as file:
            file.write(data)
            file.seek(1 << 20)
            file.write(data)
        assert (client / path.name).read_bytes() == data.ljust(1 << 20, b"\0") + data, f"NFS {client.name} misreads"
        path.unlink()
    wait_for(lambda: shutil.disk_usage(direct.path).used < before + len(data), "the room is back", PATIENCE_S)


def make_source(folder, files):
    chance = random.Random(1)
    for count in range(files):
        path = folder / f"folder{count // 10}/file{count}"
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(chance.randbytes(chance.choice((1, 700, 40_000, 300_000))))
    (folder / "link").symlink_to("folder0/file0")


def copy_and_list(source, target):
    """A repeated MKDIR or SYMLINK may give EEXIST after any NFS server's restart. So rsync, which looks first, may run
    again after that error, and after no other."""
    while True:
        done = subprocess.run(["rsync", "-a", "--inplace", f"{source}/", target], capture_output=True, text=True)
        if done.returncode == 0:
            return shell("ls -lR", target, PATIENCE_S)
        assert "File exists" in done.stderr and "Stale" not in done.stderr, done.stderr


def is_locked(path):
    with open(path, "r+b") as file:
        try:
            fcntl.lockf(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except OSError as error:
            assert error.errno == errno.EAGAIN, error
            return True
    return False


class Witness:
    """An open file with a lock, and a listing that has begun. Both must go on after each takeover."""

    def __init__(self, mount, direct):
        self.name, self.direct, self.written = f"locked{mount.name}", direct, b""
        self.file = os.open(mount / self.name, os.O_RDWR | os.O_CREAT)
        fcntl.lockf(self.file, fcntl.LOCK_EX)
        assert is_locked(direct / self.name)
        self.listing = os.scandir(mount / "many")
        self.listed = [next(self.listing).name]

    def check_lock(self):
        """Linux answers a write with EIO once it has lost a lock of NFSv4."""
        self.written += b"one more takeover\n"
        os.pwrite(self.file, self.written, 0)
        os.fsync(self.file)
        assert (self.direct / self.name).read_bytes() == self.written
        assert is_locked(self.direct / self.name), f"the lock of {self.name} is lost"

    def finish(self):
        self.listed += [entry.name for entry in self.listing]
        assert sorted(self.listed) == sorted(os.listdir(self.direct / "many"))
        os.close(self.file)
        wait_for(lambda: not is_locked(self.direct / self.name), f"{self.name} is unlocked")


def take_over(cluster, clients, direct, source, count):
    holder, standby = cluster.machines[count % 2], cluster.machines[1 - count % 2]
    standby.start_export()
    names = [f"copy{count}-{client.name}" for client in clients]
    with concurrent.futures.ThreadPoolExecutor() as pool:
        copies = [pool.submit(copy_and_list, source, client / name) for client, name in zip(clients, names)]
        wait_for(lambda: any(copy.done() for copy in copies) or
                 all((direct / name / "folder0/file1").exists() for name in names), "all copy", PATIENCE_S)
        assert not any(copy.done() for copy in copies), [copy.result() for copy in copies]
        holder.pull_plug()
        tell(f"{holder.name} is killed")
        standby.wait_serving(PATIENCE_S)
        tell(f"{standby.name} serves")
        for copy in copies:
            assert "file1" in copy.result()
    for client, name in zip(clients, names):
        shell(f"diff -r {source} {client / name}; diff -r {source} {direct / name}", "/", PATIENCE_S)
    # Opening a file of NFSv4 has waited for the end of the grace period. So no lock can be reclaimed any more.
    holder.boot()


def run_guest(options):
    exports.make_switch()
    with ExportCluster(SETTINGS, closed=False, limit_s=7200) as cluster:
        tell("the cluster runs")
        direct, source = cluster.mount("home"), cluster.folder / "source"
        cluster.machines[0].start_export()
        make_source(source, options.files)
        (direct / "many").mkdir()
        for number in range(700):
            os.mknod(direct / f"many/a-name-that-fills-the-pages-{number:04}", 0o644)
        cluster.machines[0].wait_serving(PATIENCE_S)
        tell("the export runs")
        clients = start_client(cluster.folder)
        check_default_version(cluster.folder / "default")
        tell("the clients have mounted")
        check_reads(clients, direct)
        tell(f"NFS {', '.join(VERSIONS)}: the bytes are right, and deleted files are freed")
        witnesses = [Witness(client, direct) for client in clients]
        tell("the clients hold locks")
        for count in range(options.takeovers):
            take_over(cluster, clients, direct, source, count)
            for witness in witnesses:
                witness.check_lock()
            tell(f"NFS {', '.join(VERSIONS)}: the trees are equal, and the locks are held")
        for witness in witnesses:
            witness.finish()
        shell(f"umount {' '.join(map(str, clients))}", "/")


def main():
    parser = argparse.ArgumentParser(prog="./x endurance --nfs", description=__doc__)
    parser.add_argument("--kernel", default="linux-image-amd64", metavar="PACKAGE", help="default %(default)s")
    parser.add_argument("--files", type=int, default=60, help="in the tree, at least 20; default %(default)s")
    parser.add_argument("--takeovers", type=int, default=2, help="default %(default)s")
    options = parser.parse_args()
    if os.environ.get(mounts.ISOLATED):
        return run_guest(options)
    if not emulated_linux.run(options.kernel, [os.path.realpath(__file__), *sys.argv[1:]], limit_s=7200,
                              more_modules=("veth", "bridge", "nfsv3", "nfsv4"), more_folders=["/etc"]):
        sys.exit("the guest has failed")


if __name__ == "__main__":
    main()
