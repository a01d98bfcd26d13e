#!/usr/bin/env python3
"""Disks that rot, fail, come and go. Nobody helps the cluster beyond one command.

"scrub" flips bits in copies that no client reads. Each must be found and repaired.
"reboot" stops a machine under load. It must copy no extent that it had before.
"troubles" fills, freezes, unmounts and pulls a disk, adds a fourth machine and drains the first, all under load. It
needs root: the disks are small file systems in memory, which only this run sees.
"month" is simulated: 20 machines with 100 disks lose and gain disks.
"""

import argparse
import collections
import contextlib
import fcntl
import hashlib
import itertools
import os
import pathlib
import random
import shutil
import struct
import subprocess
import sys
import tempfile
import threading
import time

from cluster import BINARY, wait_for
from data_nodes import BLOCK, GrowingCluster, blocks_on, flip, names_of
from s3_client import BROKEN, MIB, UNSIGNED

DISK_BYTES = 1024 * MIB
EXT4_IOC_SHUTDOWN, WITHOUT_FLUSH = 0x8004587D, 2


@contextlib.contextmanager
def step(what):
    began = time.monotonic()
    yield
    print(f"  {what}: {time.monotonic() - began:.0f} s")


class Load:
    """Clients of all gateways put, read and delete objects. An answer may be 503, but never wrong."""

    def __init__(self, cluster, most_each=60):
        self.cluster, self.most_each = cluster, most_each
        self.kept = [{} for _ in range(6)]  # by client: the digest of each acknowledged object
        self.answers, self.wrong, self.longest_s = collections.Counter(), [], 0
        self.stopping = threading.Event()
        self.threads = [threading.Thread(target=self.work, args=(number,)) for number in range(len(self.kept))]

    def __enter__(self):
        self.cluster.client().put("load").ok()
        for thread in self.threads:
            thread.start()
        return self

    def __exit__(self, *_):
        self.stopping.set()
        for thread in self.threads:
            thread.join()

    def work(self, number):
        for count in itertools.count():
            if self.stopping.wait(0.1):
                return
            began = time.monotonic()
            try:
                answer = self.request(self.kept[number], f"load/{number}-{count}")
            except BROKEN:
                self.answers["broken"] += 1
                continue
            self.longest_s = max(self.longest_s, time.monotonic() - began)
            self.answers[answer.status] += 1
            if answer.status not in (200, 204, 503):
                self.wrong.append(answer)

    def request(self, kept, new):
        client = self.cluster.client(random.choice(self.cluster.running()))
        old = random.choice(list(kept)) if kept else None
        if old and random.random() < 0.4:
            answer = client.get(old)
            if answer.status == 200 and hashlib.sha1(answer.body).digest() != kept[old]:
                self.wrong.append(f"{old} has other bytes")
            return answer
        if len(kept) >= self.most_each:
            del kept[old]
            return client.delete(old)
        data = random.randbytes(random.choice([5000, 60_000, 200_000, MIB + 1]))
        answer = client.put(new, data, payload=UNSIGNED)
        if answer.status == 200:
            kept[new] = hashlib.sha1(data).digest()
        return answer

    def go_on(self, answers=200):
        """Waits for so many further successes."""
        goal = self.answers[200] + answers
        wait_for(lambda: self.answers[200] >= goal, "the clients go on", explain=self.cluster.logs)

    def verify(self):
        """After the end."""
        assert not self.wrong, self.wrong[:5]
        kept = dict(collections.ChainMap(*self.kept))
        for path, digest in kept.items():
            assert hashlib.sha1(self.cluster.client().read(path)).digest() == digest, f"{path} has other bytes"
        self.cluster.wait_copies()
        assert "damaged" not in (told := self.cluster.must("objects", "check")), told
        print(f"  answers: {dict(self.answers)}; the longest took {self.longest_s:.1f} s; all {len(kept)} objects are "
              "whole")


def scrub(options):
    cluster = GrowingCluster(extra=["--scrub-interval=0"])
    with cluster:
        objects = {f"bucket/{number}": random.randbytes(size)
                   for number, size in enumerate([options.flips * BLOCK // 9] * 6 + [5000] * 100)}
        cluster.client().put("bucket").ok()
        for (path, data), member in zip(objects.items(), itertools.cycle(cluster.members)):
            cluster.client(member).put(path, data).ok()
        # Most blocks are hit on two disks. So no copy is whole, but each block is good somewhere.
        names = names_of(objects)
        hits = set(random.sample([(member, name) for name in names for member in random.sample(cluster.members, 2)],
                                 options.flips))
        good, bits = set(), collections.defaultdict(list)
        for member in cluster.members:
            member.terminate()
        for member in cluster.members:
            for name, path, at, block in blocks_on(member):
                good.add(block)
                if (member, name) in hits:
                    bits[path].append(8 * at + random.randrange(8 * BLOCK))
        for path, places in bits.items():
            flip(path, places)
        for member in cluster.members:
            member.extra.append("--scrub-interval=5s")
            member.start()

        def repaired(member):
            blocks = [(name, block) for name, _, _, block in blocks_on(member) if any(block)]
            return all(block in good for _, block in blocks) and names <= {name for name, _ in blocks}
        with step(f"{options.flips:,} flipped bits are repaired"):
            cluster.wait_objects(lambda figures: figures["bad_blocks"] >= options.flips, "the scrub finds each bit")
            cluster.wait_copies()
            wait_for(lambda: all(map(repaired, cluster.members)) or time.sleep(1), "no bad block is left on a disk")
        print(f"  the scrub has counted {cluster.objects()['bad_blocks']:,} bad blocks")
        assert all(cluster.client().read(path) == data for path, data in objects.items())


def reboot(_):
    def files():
        return {path.name for path in member.disk.glob("extents/*")}
    with GrowingCluster(election_ms=1000) as cluster:
        member = cluster.members[2]
        with Load(cluster, most_each=10_000) as load:
            load.go_on(400)
            old = files()
            member.kill()
            cluster.wait_disk(member.disk, lambda disk: disk["state"] == "away", "is away")
            load.go_on()
            member.start()
            cluster.wait_whole()
        load.verify()
        # A name has the extent, and then the generation of its copy.
        extents = {name.rpartition("-")[0] for name in old}
        again = {name for name in files() - old if name.rpartition("-")[0] in extents}
        assert old and not again, f"old extents were copied again: {again}"
        print(f"  it kept its {len(old)} copies, and got {cluster.objects()['repaired_copies']} that it had missed")


class SmallDisk:
    """An ext4 of its own. Each fault first makes sure that it hits this file system, and no other."""

    def __init__(self, folder, name):
        self.image, self.point = folder / f"{name}.image", folder / name
        self.path = self.point / "objects"
        with open(self.image, "wb") as file:
            file.truncate(DISK_BYTES)
        subprocess.run(["mkfs.ext4", "-q", "-m0", self.image], check=True)
        self.point.mkdir()
        self.mount()

    def mount(self):
        subprocess.run(["mount", "-o", "loop,discard", self.image, self.point], check=True)
        self.device = self.point.stat().st_dev

    def own(self):
        assert self.point.is_mount() and self.point.stat().st_dev == self.device
        return self.point

    def unmount(self):
        subprocess.run(["umount", "--lazy", self.own()], check=True)

    @contextlib.contextmanager
    def filled(self):
        with open(self.own() / "ballast", "wb") as file:
            with contextlib.suppress(OSError):
                os.posix_fallocate(file.fileno(), 0, DISK_BYTES)
        yield
        (self.point / "ballast").unlink()

    @contextlib.contextmanager
    def frozen(self):
        """It thaws even if this process is killed, and after four minutes at the latest."""
        script = 'fsfreeze --freeze "$0" && echo frozen; timeout 240 cat; fsfreeze --unfreeze "$0"'
        with subprocess.Popen(["sh", "-c", script, self.own()], stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                              start_new_session=True) as freezer:
            assert freezer.stdout.readline() == b"frozen\n"
            yield

    def pull(self):
        """From now on all reads and writes fail, and what was not synced is lost."""
        folder = os.open(self.own(), os.O_RDONLY)
        fcntl.ioctl(folder, EXT4_IOC_SHUTDOWN, struct.pack("I", WITHOUT_FLUSH))
        os.close(folder)


def suffer(cluster, load, disks):
    def becomes(disk, *states):
        cluster.wait_disk(disk.path, lambda told: told["state"] in states, f"is {' or '.join(states)}")
        load.go_on(100)
    load.go_on(300)
    with step("a disk is full, and then has room again"):
        with disks["m1-a"].filled():
            becomes(disks["m1-a"], "full")
        becomes(disks["m1-a"], "ok")
    with step("a disk hangs, and then goes on"):
        with disks["m2-a"].frozen():
            becomes(disks["m2-a"], "away", "lost")
        becomes(disks["m2-a"], "ok")
        cluster.wait_copies()
    with step("a disk is unmounted, and then mounted again"):
        disks["m3-a"].unmount()
        becomes(disks["m3-a"], "away", "lost")
        assert not list(disks["m3-a"].point.iterdir()), "something was written below the mount point"
        disks["m3-a"].mount()
        becomes(disks["m3-a"], "ok")
        cluster.wait_copies()
    with step("a disk is pulled, and its copies are made again"):
        disks["m2-b"].pull()
        becomes(disks["m2-b"], "away", "lost", "drained")
        cluster.wait_copies()
    with step("a fourth machine gets copies"):
        moved = cluster.objects()["moved_copies"]
        cluster.add_node("d4", disks=[disks["d4-a"].path])
        cluster.wait_disk(disks["d4-a"].path, lambda disk: disk["used_bytes"] > 0, "has copies")
        cluster.wait_objects(lambda figures: figures["moved_copies"] > moved, "copies move")
    with step("the first machine is drained, and its disks are taken out"):
        assert cluster.must("disk", "drain", "m1").count("may be taken out") == 2
        disks["m1-a"].pull()
        disks["m1-b"].pull()
        load.go_on()
        assert not cluster.objects()["missing_copies"]


def troubles(_):
    with contextlib.ExitStack() as stack:
        folder = pathlib.Path(tempfile.mkdtemp(prefix="cairn-disks-", dir="/dev/shm"))
        stack.callback(shutil.rmtree, folder)
        disks = {}
        for name in ("m1-a", "m1-b", "m2-a", "m2-b", "m3-a", "m3-b", "d4-a"):
            disks[name] = SmallDisk(folder, name)
            stack.callback(subprocess.run, ["umount", "--lazy", "--quiet", disks[name].point], check=False)
        cluster = GrowingCluster(election_ms=1000, extra=["--repair-after=15s", "--objects-trash-time=10s"])
        for member in cluster.members:
            member.extra += [f"--disk={disks[f'{member.name}-{which}'].path}" for which in "ab"]
        stack.enter_context(cluster)
        with Load(cluster) as load:
            suffer(cluster, load, disks)
        assert cluster.running() == cluster.members and cluster.nodes[0].running(), "a process has ended"
        load.verify()


def month(options):
    subprocess.run([BINARY.parent / "src/objects/manager/objects_manager_test", "--gtest_filter=LargeCluster*",
                    "--gtest_brief=1"], check=True,
                   env={"CAIRN_TEST_DAYS": str(options.days), "CAIRN_TEST_SEED": str(options.seed)})


def main():
    parts = {"scrub": scrub, "reboot": reboot, "troubles": troubles, "month": month}
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--only", choices=parts)
    parser.add_argument("--flips", type=int, default=10_000, help="default 10,000")
    parser.add_argument("--days", type=int, default=30, help="of the month (default 30)")
    parser.add_argument("--seed", type=int, default=1, help="of the month (default 1)")
    options = parser.parse_args()
    sys.stdout.reconfigure(line_buffering=True)
    if options.only in (None, "troubles") and "CAIRN_OWN_MOUNTS" not in os.environ:
        if os.geteuid() != 0:
            sys.exit("the part `troubles` needs root; see --only")
        os.execvpe("unshare", ["unshare", "--mount", sys.executable, "-B", *sys.argv],
                   {**os.environ, "CAIRN_OWN_MOUNTS": "1"})
    for name in [options.only] if options.only else parts:
        print(name)
        parts[name](options)


if __name__ == "__main__":
    main()
