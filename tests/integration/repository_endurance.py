#!/usr/bin/env python3
"""Long trials of repositories. Each that is named runs, or else all.

"targets" runs repository_disaster_test.py with MinIO and with a second Cairn. MinIO needs micromamba.
"kills" kills backups and prunes that run side by side, checks after each, and restores at the end.
"speed" saves and restores objects of one member beside restic, with encryption. It needs four times their size on disk.
"lag" measures a standby's lag under load, and the time from its promotion until all services take writes.
"switch" kills a promoted member before each call with which it changes its folders, and starts it again.
"full" fills the disks of a coded cluster, and restores it onto disks of the same size.
"""

import argparse
import collections
import concurrent.futures
import contextlib
import itertools
import os
import random
import re
import shutil
import statistics
import subprocess
import sys
import threading
import time

import mounts

HINDRANCE = mounts.isolate(limit_s=24 * 3600)  # before repository_disaster_test sets a shorter limit

import standbys
from cluster import BINARY, ROOT, Process, free_ports, wait_for
from contents import EVERYTHING, encoded
from repository_disaster_test import Data, Site
from repository_test import own_flags
from s3_client import BROKEN, MIB, UNSIGNED, Client
from s3_cluster import S3Cluster, aws_environment

sys.path.insert(0, str(ROOT))

from bench.suite.s3 import MINIO_SETTINGS, minio

LOAD_MB_S = 5
CHANGING_CALLS = "rename,renameat,renameat2,unlink,unlinkat,mkdir,rmdir,link,fsync,fdatasync"
SMALL_DISK_MIB = 512


def timed(*command):
    """Seconds, and the most memory in MiB."""
    began = time.monotonic()
    with subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=subprocess.PIPE) as process:
        errors = process.stderr.read()
        _, status, usage = os.wait4(process.pid, 0)
    assert status == 0, (command, errors)
    return time.monotonic() - began, usage.ru_maxrss >> 10


def lose_and_restore(cluster, flags):
    """Seconds until all bytes are back."""
    member = cluster.members[0]
    member.kill()
    shutil.rmtree(member.data_dir)
    shutil.rmtree(member.disk)
    os.sync()
    began = time.monotonic()
    timed(BINARY, "restore", *flags, *own_flags(member))
    member.start()
    wait_for(lambda: not (member.data_dir / "member/refill").exists(), "all bytes are back", 3600, cluster.logs)
    return time.monotonic() - began


def targets(_):
    def makes_bucket(address):
        try:
            return Client(address, cairn.key).put("backups").status == 200
        except BROKEN:
            return False

    with S3Cluster(size=1) as cairn:
        folder, theirs = cairn.folder, f"127.0.0.1:{free_ports(1)[0]}"
        server = Process("minio", ["env", f"HOME={folder}", f"MINIO_ROOT_USER={cairn.key.id}",
                                   f"MINIO_ROOT_PASSWORD={cairn.key.secret}", *MINIO_SETTINGS, *minio(), "server",
                                   f"--address={theirs}", f"{folder}/minio{{1...4}}"], folder / "minio.log")
        server.start()
        try:
            for name, address in (("MinIO", theirs), ("Cairn", cairn.members[0].s3)):
                wait_for(lambda a=address: makes_bucket(a), f"{name} serves", explain=server.log_text)
                place = f"http://{address}/backups/site"
                subprocess.run(["/usr/bin/python3", "-B", ROOT / "tests/integration/repository_disaster_test.py"],
                               env={**aws_environment(cairn.key, folder), "PATH": os.environ["PATH"],
                                    "CAIRN_BINARY": BINARY, "CAIRN_TEST_REPOSITORY": place}, check=True)
                print(f"  everything came back from {name}")
        finally:
            server.kill()


def kills(options):
    with S3Cluster(size=1, extra=["--objects-trash-time=100ms"]) as cluster:
        s3, place, bodies, killed = cluster.client(), f"--repository={cluster.folder}/backups", {}, 0
        backup = [BINARY, "backup", place, f"--endpoints={cluster.members[0].client}"]
        prune = [BINARY, "repository", "prune", place, "--keep=last=1", "--yes"]
        s3.put("bucket").ok()
        seconds, _ = timed(*backup)
        while killed < options.kills:
            path = f"bucket/{random.randrange(10)}"
            bodies[path] = random.randbytes(random.randrange(MIB))
            s3.put(path, bodies[path]).ok()
            running = [subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
                       for command in (backup, prune)]
            time.sleep(random.uniform(0, 2 * seconds))  # the moment of the kill
            for process in running:
                process.kill()
                killed += process.wait() < 0
            timed(BINARY, "repository", "check", place)
        timed(*backup)
        timed(*prune)
        lose_and_restore(cluster, [place])
        assert all(s3.read(path) == body for path, body in bodies.items())
        print(f"  {killed} kills spoiled nothing")


def speed(options):
    with S3Cluster(size=1) as cluster:
        s3, folder = cluster.client(), cluster.folder
        (folder / "key").write_text("a passphrase")
        (folder / "files").mkdir()
        s3.put("bucket").ok()
        flags = [f"--repository={folder}/cairn", f"--encryption-key-file={folder}/key"]
        restic = ["restic", f"--repo={folder}/restic", f"--password-file={folder}/key", f"--cache-dir={folder}/cache"]
        timed(*restic, "init")

        def size(name):
            return sum(path.stat().st_size for path in (folder / name).rglob("*") if path.is_file())

        count = int(options.gb * 1000)
        for what, numbers in (("first backup", range(count)), ("after 1 MB of changes", [count // 2])):
            for number in numbers:
                body = os.urandom(1_000_000)
                (folder / f"files/{number}").write_bytes(body)
                s3.put(f"bucket/{number}", body, payload=UNSIGNED).ok()
            for name, command in (("cairn", [BINARY, "backup", *flags, f"--endpoints={cluster.members[0].client}"]),
                                  ("restic", [*restic, "backup", folder / "files"])):
                os.sync()
                before, (seconds, memory) = size(name), timed(*command)
                print(f"  {what}, {name}: {seconds:.1f} s, {(size(name) - before) / 1e6:.1f} MB, in {memory} MiB")
        print(f"  restore, cairn: {lose_and_restore(cluster, flags):.1f} s")
        assert all(s3.read(f"bucket/{path.name}") == path.read_bytes() for path in (folder / "files").iterdir())
        shutil.rmtree(folder / "files")
        os.sync()
        seconds = timed(*restic, "restore", "latest", f"--target={folder}/files")[0] + timed("sync")[0]
        print(f"  restore and sync, restic: {seconds:.1f} s")


def add_data(site, number):
    """An object of 1 MB, and 256 keys."""
    site.client().put(f"bulk/{number}", os.urandom(1_000_000), payload=UNSIGNED).ok()
    for half in "az":
        site.keys("shards", "txn", success=[
            {"request_put": {"key": encoded(f"{half}/{number}/{n}"), "value": encoded(os.urandom(100).hex())}}
            for n in range(128)])


def lags_under_load(data, standby, first, seconds):
    """Returns the greatest lag of a member in each second, and the rounds of add_data in a second."""
    ending, lags, began = threading.Event(), [], time.monotonic()

    def write():
        for count in itertools.count(1):
            if count % LOAD_MB_S == 0:
                data.write(f"n{count}.")
            add_data(data.site, first + count)
            if ending.wait(began + count / LOAD_MB_S - time.monotonic()):
                return count / (time.monotonic() - began)
    with concurrent.futures.ThreadPoolExecutor() as pool:
        load = pool.submit(write)
        try:
            while len(lags) < seconds and not load.done():
                time.sleep(1)
                lags.append(max(member.metric("cairn_standby_lag_seconds") for member in standby.members))
        finally:
            ending.set()
        return lags, load.result()


def switch_under_load(old, new, first, stack):
    """Returns the seconds from the old site's last acknowledged write until all services of the new have taken one."""
    def write():
        last = time.monotonic()
        with contextlib.suppress(AssertionError, OSError, *BROKEN):
            for number in itertools.count(first):
                add_data(old, number)
                last = time.monotonic()
                time.sleep(1 / LOAD_MB_S)  # it awaits nothing, but sets the rate
        return last
    with concurrent.futures.ThreadPoolExecutor() as pool:
        load = pool.submit(write)
        old.must("standby", "hand-over", "--yes")
        new.key = old.key
        new.must("standby", "promote")
        Data(new, stack).write("switched")
        return time.monotonic() - load.result()


def lag(options):
    with Site(3) as old, Site(3) as new, contextlib.ExitStack() as stack:
        (old.folder / "key").write_text("a passphrase")
        flags = [f"--repository={old.folder}/backups", f"--encryption-key-file={old.folder}/key"]
        for words in ("store shards --sharded --split-at=m", "volume shop", "fs home"):
            old.ensure_created(*words.split())
        data, count = Data(old, stack), int(options.gb * 1000)
        data.fill()
        old.s3("PUT", "bulk")
        for number in range(count):
            add_data(old, number)
        first = standbys.back_up(old, flags)
        new.must("standby", "follow", "--yes", *flags)
        standbys.await_site(new, "standby", first)
        standbys.use_repository(old, flags, f"backup-every={options.every}")
        standbys.await_site(new, "standby", first + 1)
        lags, rate = lags_under_load(data, new, count, options.seconds)
        print(f"  lag beside {rate:.1f} MB and {256 * rate:.0f} keys a second: median {statistics.median(lags):.0f} s, "
              f"at most {max(lags):.0f} s")
        stack.close()
        began, said = time.monotonic(), standbys.must(new, "standby", "rehearse")
        print(f"  a rehearsal takes {time.monotonic() - began:.1f} s, and says: {said.splitlines()[-1]}")
        gap = switch_under_load(old, new, count + 2 * LOAD_MB_S * options.seconds, stack)
        print(f"  a planned switch stops the writes for {gap:.1f} s")
        stack.close()
        old.must("standby", "follow", "--yes")
        standbys.await_site(old, "standby", standbys.back_up(new, flags))
        new.kill()
        began = time.monotonic()
        old.must("standby", "promote", "--yes")
        print(f"  a forced promotion ends after {time.monotonic() - began:.1f} s")
        Data(old, stack).write("afterwards")
        print(f"  all services have taken a write after {time.monotonic() - began:.1f} s")


def stop_before_switch(standby):
    """Promotes it. Its member dies as it begins the switch."""
    member = standby.members[0]
    member.kill()
    member.usual_statuses = (-9,)
    member.spawn(["strace", "-Dfqq", "-o/dev/null", f"-P{member.data_dir}/member/standby/emptied",
                  "--inject=all:signal=KILL", *member.command, *member.flags()])
    standbys.await_site(standby, "standby")
    with subprocess.Popen([BINARY, "standby", "promote", "--yes", f"--endpoints={member.client}"],
                          stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as command:
        wait_for(lambda: not member.running(), "the switch begins", explain=standby.logs)
        command.kill()


def switch(options):
    def start_from_copy(*tracing):
        for folder in folders:
            shutil.rmtree(folder)
            shutil.copytree(f"{folder}.copy", folder)
        member.log.write_text("")
        member.spawn(["strace", "-Dqq", f"-o{trace}", f"--trace={CHANGING_CALLS},write", *tracing, *member.command,
                      *member.flags()])
        wait_for(lambda: not member.running() or member.healthy(), "it dies or serves", explain=new.logs)
        died = not member.running()
        member.kill()
        return died

    def contents(site):
        """Revisions too."""
        return [site.members[0].post("/v3/kv/range", EVERYTHING, {"cairn-store": store})["kvs"]
                for store in ("default", "shards")] + [site.client().read("bucket/object")]

    with S3Cluster(size=1) as old, S3Cluster(size=1) as new:
        flags, member, trace = [f"--repository={old.folder}/backups"], new.members[0], new.folder / "trace"
        old.ensure_created("store", "shards", "--sharded", "--split-at=m")
        for store, key in itertools.product(("default", "shards"), "az"):
            old.members[0].post("/v3/kv/put", {"key": encoded(key)}, {"cairn-store": store})
        old.client().put("bucket").ok()
        old.client().put("bucket/object", os.urandom(MIB)).ok()
        saved, backup = contents(old), standbys.back_up(old, flags)
        old.kill()
        standbys.must(new, "standby", "follow", "--yes", *flags)
        standbys.await_site(new, "standby", backup)
        stop_before_switch(new)
        new.key, folders = old.key, (member.data_dir, member.disk, old.folder / "backups")
        for folder in folders:
            shutil.copytree(folder, f"{folder}.copy")
        start_from_copy()
        calls = re.findall(r"^(\w+)\(", trace.read_text().rpartition("standby.old")[0], re.MULTILINE)
        moments = [(call, n + 1) for call, count in collections.Counter(calls).items() for n in range(count)]
        killed = 0
        for call, number in random.sample(moments, min(options.kills, len(moments))):
            killed += start_from_copy(f"--inject={call}:signal=KILL:when={number}")
            member.start()
            new.wait_serving()
            assert contents(new) == saved, (call, number)
            revision = int(member.post("/v3/kv/put", {"key": encoded("new")})["header"]["revision"])
            assert 2**50 < revision <= time.time_ns() // 1000, (call, number, revision)
            member.kill()
        assert killed, "strace has killed nothing"
        print(f"  kills at {killed} of {len(moments)} calls spoiled nothing")


def full(_):
    def used():
        return [100 * shutil.disk_usage(member.disk).used // (SMALL_DISK_MIB * MIB) for member in cluster.members]

    def body(number):
        return random.Random(number).randbytes(MIB) * 16

    assert not HINDRANCE, HINDRANCE
    cluster = S3Cluster(extra=["--objects-trash-time=100ms"])
    with contextlib.ExitStack() as stack:
        stack.callback(cluster.end)
        for member in cluster.members:
            member.disk.mkdir()
            timed("mount", "-t", "tmpfs", "-o", f"size={SMALL_DISK_MIB}m", "disk", member.disk)
            stack.callback(timed, "umount", "--lazy", member.disk)
        cluster.__enter__()
        s3, flags, count = cluster.client(), [f"--repository={cluster.folder}/backups"], 0
        standbys.must(cluster, "objects", "coding", "2+1", "--after=0s")
        s3.put("bucket").ok()
        with contextlib.suppress(TimeoutError):
            while True:  # a disk may be full only until copies have become stripes
                wait_for(lambda: s3.put(f"bucket/{count}", body(count), payload=UNSIGNED).status == 200, "room", 8,
                         failure=TimeoutError, longest_pause_s=2)
                count += 1
        assert 16 * count > SMALL_DISK_MIB, "copies would fit too"
        standbys.back_up(cluster, flags)
        before = used()
        cluster.kill()
        for member in cluster.members:
            shutil.rmtree(member.data_dir)
            timed("find", member.disk, "-mindepth", "1", "-delete")
            timed(BINARY, "restore", *flags, *own_flags(member))
        cluster.start()
        wait_for(lambda: not any((member.data_dir / "member/refill").exists() for member in cluster.members),
                 "the bytes are back", explain=cluster.logs)
        cluster.wait_whole()
        assert all(s3.read(f"bucket/{number}") == body(number) for number in range(count))
        print(f"  {16 * count} MiB took {before} % of the disks, and take {used()} % after the restore")


def main():
    trials = {trial.__name__: trial for trial in (targets, kills, speed, lag, switch, full)}
    parser = argparse.ArgumentParser(prog="./x endurance --backup", description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("trials", nargs="*", choices=[[], *trials], metavar="TRIAL")
    parser.add_argument("--gb", type=float, default=10, help="of objects, for speed and lag (default 10)")
    parser.add_argument("--every", default="5s", help="the schedule of backups, for lag (default 5s)")
    parser.add_argument("--seconds", type=int, default=300, help="of load, for lag (default 300)")
    parser.add_argument("--kills", type=int, default=200, help="for kills and switch (default 200)")
    options = parser.parse_args()
    for name in options.trials or trials:
        print(name, flush=True)
        trials[name](options)


if __name__ == "__main__":
    main()
