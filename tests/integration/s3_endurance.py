#!/usr/bin/env python3
"""Three members with little memory, and one gateway that takes more than fits into it. Needs root.

"uploads" sends many large objects at once, and reads each back. It needs three times their size on the disk.
"objects" writes, lists, reads and deletes small objects, and then ten times as many in a new cluster.
No request may fail, and no member may end.
"""

import argparse
import concurrent.futures
import contextlib
import pathlib
import random
import sys
import time

from cluster import ROOT
from s3_client import MIB, UNSIGNED
from s3_cluster import S3Cluster

sys.path.insert(0, str(ROOT))

from bench.suite.errors import Skipped
from bench.suite.limited import MemoryGroups
from bench.suite.processes import first_number

POOL = memoryview(random.Random(1).randbytes(2 * MIB))
CONNECTIONS = 32


@contextlib.contextmanager
def small_cluster(options):
    with MemoryGroups(options.limit_mb * MIB) as groups:
        cluster = S3Cluster(election_ms=1000)  # the default of members
        for member, group in zip(cluster.members, groups.groups):
            member.command = ["sh", "-ec", 'echo $$ >"$0"; exec "$@"', str(group / "cgroup.procs"), *member.command]
        with cluster:
            cluster.client().put("soak").ok()
            yield cluster
            assert cluster.running() == cluster.members, "a member has ended"
            peaks = (first_number(proc(member, "status"), "VmHWM:") >> 10 for member in cluster.members)
            print(f"  memory of the members at most: {', '.join(map(str, peaks))} of {options.limit_mb} MiB")


def proc(member, name):
    return pathlib.Path(f"/proc/{member.process.pid}/{name}").read_text(encoding="utf-8")


def clocks(cluster):
    """Seconds on the wall, and of the members' CPU."""
    fields = [proc(member, "stat").rpartition(")")[2].split() for member in cluster.members]
    return time.monotonic(), sum(int(each[11]) + int(each[12]) for each in fields) / 100


def in_threads(threads, work, items):
    with concurrent.futures.ThreadPoolExecutor(threads) as pool:
        list(pool.map(lambda first: [work(item) for item in items[first::threads]], range(threads)))


def piece(number, size):
    """Bytes that differ from those of the numbers nearby."""
    return POOL[number * 4099 % MIB:][:size]


def uploads(options):
    def pieces(upload):
        return (piece(upload * options.upload_mb + n, MIB) for n in range(options.upload_mb))

    def put(upload):
        cluster.client().put(f"soak/{upload}", pieces(upload), payload=UNSIGNED,
                             headers={"content-length": options.upload_mb * MIB}).ok()

    def check(upload):
        assert cluster.client().read(f"soak/{upload}") == b"".join(pieces(upload)), f"upload {upload} has wrong bytes"
    print(f"{options.uploads} uploads of {options.upload_mb} MiB at once")
    with small_cluster(options) as cluster:
        for name, threads, work in (("written", options.uploads, put), ("read back", 8, check)):
            began = time.monotonic()
            in_threads(threads, work, range(options.uploads))
            print(f"  {name} at {options.uploads * options.upload_mb / (time.monotonic() - began):.0f} MiB/s")


def life_of_objects(options, count):
    """Returns how far both clocks have moved."""
    def key(number):
        return f"{number % 100:02}/{number:09}"

    def put(number):
        client.put(f"soak/{key(number)}", bytes(piece(number, 4096))).ok()

    def check(number):
        assert client.read(f"soak/{key(number)}") == piece(number, 4096), f"{key(number)} has wrong bytes"

    def list_all():
        assert client.keys("soak") == keys, "the list is wrong"

    def delete():
        for first in range(0, count, 1000):
            client.delete_keys("soak", keys[first:first + 1000], quiet=True).ok()
        client.delete("soak").ok()
    print(f"{count:,} objects of 4 KiB")
    numbers, keys = random.Random(2).sample(range(count), count), sorted(map(key, range(count)))
    with small_cluster(options) as cluster:
        client = cluster.client()
        marks = [clocks(cluster)]
        for name, work in (("put", lambda: in_threads(CONNECTIONS, put, range(count))), ("list", list_all),
                           ("get", lambda: in_threads(CONNECTIONS, check, numbers)), ("delete", delete)):
            work()
            marks.append(clocks(cluster))
            print(f"  {name:6} {marks[-1][0] - marks[-2][0]:7.2f} s, and {marks[-1][1] - marks[-2][1]:7.2f} s of CPU")
    return [end - begin for begin, end in zip(marks[0], marks[-1])]


def objects(options):
    few, many = (life_of_objects(options, count) for count in (options.objects, 10 * options.objects))
    wall, cpu = (large / small for small, large in zip(few, many))
    print(f"ten times the objects took {wall:.1f} times the time, and {cpu:.1f} times the members' CPU")
    assert max(wall, cpu) <= 10 * (1 + options.noise), "that is more than ten times"


def main():
    soaks = {"uploads": uploads, "objects": objects}
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--only", choices=soaks)
    parser.add_argument("--limit-mb", type=int, default=256, help="memory of each member (default 256 MiB)")
    parser.add_argument("--uploads", type=int, default=100, help="default 100")
    parser.add_argument("--upload-mb", type=int, default=100, help="size of each upload (default 100 MiB)")
    parser.add_argument("--objects", type=int, default=50_000, help="in the first cluster (default 50,000)")
    parser.add_argument("--noise", type=float, default=0.1, help="how much two equal runs may differ (default 0.1)")
    options = parser.parse_args()
    sys.stdout.reconfigure(line_buffering=True)
    try:
        for name in [options.only] if options.only else soaks:
            soaks[name](options)
    except Skipped as why:
        sys.exit(f"{why}; this needs root")


if __name__ == "__main__":
    main()
