#!/usr/bin/env python3
"""The long checks of the file system, on three real members and two mounts. Run it as root."""

import argparse
import contextlib
import glob
import os
import random
import re
import shutil
import signal
import subprocess
import sys
import time

import emulated_linux
import mount_work
import mounts
from cluster import ROOT, wait_for
from mounts import MountCluster, shell

NAME = "endurance"
FILES_IN_A_FOLDER = 1000


def coherence(cluster, a, b, options):
    looks = mount_work.check_coherence(a, b, options.changes, lanes=16)
    return f"0 stale results in {looks:,} looks at {options.changes:,} changes"


def appends(cluster, a, b, options):
    turns = mount_work.check_appends(a, b, options.appends // 4)
    return f"{options.appends:,} records landed once and whole; the mounts took {turns:,} turns"


def followers(cluster, a, b, options):
    mount_work.check_followers(a, b, options.lines)
    return f"readers followed 4 logs of {options.lines:,} lines, and got only what was written"


def kills(cluster, a, b, options):
    """Each kill gets a folder that is made beforehand. So nobody waits for the lease of a dead mount."""
    for count in range(options.kills):
        (a / f"kill{count}").mkdir()
    assert a.unmount() == 0, a.log_text()
    a.start()
    writers = []
    for count in range(options.kills):
        writer = mount_work.SyncingWriter(a / f"kill{count}")
        writers.append(writer)
        wait_for(lambda w=writer: w.synced or w.error, "a file is synced", explain=cluster.logs)
        time.sleep(random.random() * 0.1)
        assert not writer.error, writer.error
        if count % 2 == 0:
            cluster.restart(random.choice(cluster.members))
            writer.stop()
            assert not writer.error, writer.error
            continue
        a.process.kill()
        if count % 10 == 9:
            cluster.restart(*cluster.members)
        a.kill()
        writer.stop()
        a.start()
    for writer in writers:
        writer.check(b)
    return f"{options.kills} kills of a member, the mount or both lost none of {sum(w.synced for w in writers):,} files"


def programs(cluster, a, b, options):
    with mount_work.members_being_killed(cluster, pause_s=2) as killed:
        rounds = 0
        while len(killed) < options.program_kills:
            rounds += 1
            mount_work.check_programs(a, b, f"round{rounds}", ROOT / "src", units=50, mib=32)
    return f"tar, rsync, git, make and fio worked {rounds} times, while {len(killed)} members were killed"


def make_files(top, folders):
    for folder in folders:
        os.mkdir(f"{top}/{folder}")
        for count in range(FILES_IN_A_FOLDER):
            os.mknod(f"{top}/{folder}/file-number-{count}")


def files(cluster, a, b, options):
    folders = range(options.files // FILES_IN_A_FOLDER)
    mount_work.in_processes(make_files, [(a.path, folders[first::4]) for first in range(4)])
    # -size makes it look at each inode.
    found = int(shell("find -type f -size 0 | wc -l", b.path, timeout_s=3600))
    assert found == len(folders) * FILES_IN_A_FOLDER, found
    peaks = f"the mount that made {found:,} files had {a.peak_mib():.0f} MiB, and the other one {b.peak_mib():.0f}"
    assert max(a.peak_mib(), b.peak_mib()) <= 512, peaks
    return peaks


def seconds_of(work):
    began = time.monotonic()
    work()
    return time.monotonic() - began


def waits(cluster, a, b, options):
    with open(a / "f", "wb", buffering=0) as file:
        def save():
            file.write(bytes(100_000))
            os.fsync(file.fileno())
        for_members = []
        for member in cluster.members:
            save()
            member.kill()
            for_members.append(seconds_of(save))
            member.start()
            cluster.wait_healthy()
            time.sleep(2)
        file.write(b"before")
        with a.paused():
            time.sleep(5)
        save()
    a.kill()
    for_mount = seconds_of((b / "f").read_bytes)
    a.start()
    text = f"a dead member held a write up for {max(for_members):.1f} s, and a dead mount a read for {for_mount:.1f} s"
    assert max(for_members) <= 1.5 and for_mount <= 12, text
    return text


@contextlib.contextmanager
def postgres_in(folder, sockets):
    """Yields the words that go before one of its clients. It listens only on a socket in `sockets`."""
    programs = glob.glob("/usr/lib/postgresql/*/bin")
    assert programs, "install the package postgresql"
    user = f"setpriv --reuid=postgres --regid=postgres --clear-groups env PGHOST={sockets} {max(programs)}/"
    for path in (folder, sockets):
        path.mkdir(mode=0o700, exist_ok=True)
        shutil.chown(path, "postgres")
    new = not os.listdir(folder)
    if new:
        shell(f"{user}initdb --data-checksums {folder}", "/", timeout_s=600)
    shell(f"{user}pg_ctl start -t 600 -D {folder} -l {sockets}/log -o '-k {sockets} -c listen_addresses='", "/", 600)
    try:
        if new:
            shell(f"{user}pgbench --initialize --scale=4", "/", timeout_s=600)
        yield user
    finally:
        shell(f"{user}pg_ctl stop -m immediate -D {folder}", "/")


def postgres(cluster, a, b, options):
    """In the end PostgreSQL stops without a checkpoint, and recovers on the other mount."""
    sockets, rates = cluster.folder / "sockets", []
    with postgres_in(cluster.folder / "local", cluster.folder / "local-sockets") as local, \
            postgres_in(a / "data", sockets) as user:
        for each in (local, user):
            rates.append(float(re.search(r"tps = ([\d.]+)", shell(f"{each}pgbench -c4 -T10", "/"))[1]))
        with subprocess.Popen(f"{user}pgbench -c4 -T60".split(), cwd="/", stdout=subprocess.PIPE, text=True) as bench:
            with mount_work.members_being_killed(cluster, pause_s=2) as killed:
                time.sleep(15)
            for number, seconds in ((signal.SIGSTOP, 30), (signal.SIGCONT, 0)):
                for member in cluster.members:
                    member.process.send_signal(number)
                time.sleep(seconds)
            report = bench.communicate()[0]
        assert bench.returncode == 0, (sockets / "log").read_text()
    done = int(re.search(r"actually processed: (\d+)", report)[1])
    with postgres_in(b / "data", sockets) as user:
        kept = shell(f"{user}pg_amcheck --install-missing --heapallindexed postgres; {user}psql -Atc 'select count(*), "
                     "(select sum(abalance) from pgbench_accounts) = (select sum(bbalance) from pgbench_branches) "
                     "from pgbench_history'", "/", timeout_s=600)
    assert kept == f"{done}|t\n", (kept, done)
    return (f"{len(killed)} kills and a pause of 30 s lost none of {done:,} transactions; without faults it makes "
            f"{rates[1]:,.0f} a second, and {rates[0]:,.0f} on a local disk")


def garbage(cluster, a, b, options):
    size = options.garbage_mib << 20
    fio = f"fio --name=f --size={size} --end_fsync=1 --verify=crc32c --verify_state_save=0 --bs=4k"
    shell(f"head -c {size} /dev/urandom >f.0.0; for seed in 1 2; do {fio} --rw=randwrite --do_verify=0 "
          "--randrepeat=0 --randseed=$seed; done", a.path, timeout_s=3600)

    def largest_copy():
        time.sleep(1)
        return max(int(shell("du -sB1 . 2>/dev/null | cut -f1 || true", member.disk)) for member in cluster.members)
    took = seconds_of(lambda: wait_for(lambda: largest_copy() <= 1.5 * size, "the space is back", timeout_s=600,
                                       explain=lambda: f"{largest_copy():,} bytes\n{cluster.fs('status', NAME)}"))
    copied = sum(float(line.split()[-1]) for member in cluster.members
                 for line in member.get("/metrics")[1].splitlines() if line.startswith("cairn_fs_copied_bytes_total"))
    shell(f"{fio} --rw=read", b.path, timeout_s=3600)
    text = f"in sizes of the file, a disk has {largest_copy() / size:.2f} after {took:.0f} s; {copied / size:.1f} moved"
    assert copied <= 8 * size, text
    return text


CHECKS = {check.__name__: check
          for check in (coherence, appends, followers, kills, programs, files, waits, postgres, garbage)}
SIZES = {"changes": 100_000, "appends": 40_000, "lines": 20_000, "kills": 100, "program-kills": 10, "files": 1_000_000,
         "garbage-mib": 1024, "members": 3}
EMULATED_SIZES = {"changes": 160, "appends": 400, "lines": 1000, "members": 1}


def run_emulated(options):
    sizes = [f"--{name}={getattr(options, name.replace('-', '_'))}" for name in SIZES]
    checks = options.checks or ["coherence", "appends", "followers"]
    return emulated_linux.run(options.kernel, [os.path.realpath(__file__), *checks, *sizes], limit_s=3600)


def main():
    parser = argparse.ArgumentParser(prog="./x endurance --mount", description=__doc__)
    parser.add_argument("checks", nargs="*", metavar="CHECK",
                        help=f"of {', '.join(CHECKS)}; default: all but garbage, which takes up to 15 minutes")
    parser.add_argument("--kernel", nargs="?", const="linux-image-amd64", metavar="PACKAGE",
                        help="run the first three checks briefly on this kernel of Debian's, under qemu")
    for name, default in SIZES.items():
        parser.add_argument(f"--{name}", type=int, default=default, help=f"default {default:,}")
    options = parser.parse_args()
    if unknown := set(options.checks) - set(CHECKS):
        parser.error(f"no check {', '.join(unknown)}")
    if options.kernel:
        parser.set_defaults(**EMULATED_SIZES)
        sys.exit(0 if run_emulated(parser.parse_args()) else "the guest has failed")
    if hindrance := mounts.isolate(limit_s=24 * 3600):
        sys.exit(f"this cannot run here: {hindrance}")
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    for name in options.checks or list(CHECKS)[:-1]:
        with MountCluster(options.members, limit_s=7200) as cluster:
            cluster.fs("create", NAME, "--keep=none")
            a, b, began = cluster.mount(NAME, 0), cluster.mount(NAME, 1), time.monotonic()
            print(f"{name}: {CHECKS[name](cluster, a, b, options)}; {time.monotonic() - began:.0f} s", flush=True)
            assert (a.unmount(), b.unmount()) == (0, 0), cluster.logs()
            cluster.fs("fsck", NAME)


if __name__ == "__main__":
    main()
