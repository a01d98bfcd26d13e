#!/usr/bin/python3
"""Writers on all services at once, while members are killed and paused, the network is away, and one clock is wild.

Each writer keeps a ledger of what was acknowledged. In the end all of that must be there. After each fault, every
service must take writes again. The run has a network of its own, so it needs root.

With --upgrade-from there are no faults. The members begin with an older program, and are replaced one by one."""

import argparse
import collections
import contextlib
import email.utils
import glob
import http.client
import itertools
import os
import random
import subprocess
import sys
import threading
import time

import mounts
import needs
from cluster import COMMAND, PATIENCE_S, wait_for

needs.modules("python3-kazoo", "kazoo")

from services import WITHOUT_MOUNTS, Everything, file_system

FAKETIME = glob.glob("/usr/lib/*/faketime/libfaketimeMT.so.1")
LONGEST_OUTAGE_S = 60
PACE_S = 0.3
DAY_S = 24 * 3600


class Writer(threading.Thread):
    def __init__(self, kind, cluster, stack):
        super().__init__(name=kind.__name__, daemon=True)
        self.write, self.kept = kind(cluster, stack)
        self.ledger, self.errors = set(), collections.Counter()
        self.last_error = ""
        self.over = threading.Event()

    def run(self):
        for number in itertools.takewhile(lambda _: not self.over.wait(PACE_S), itertools.count()):
            try:
                self.take(f"write-{number}")
            except Exception as error:  # a write may fail, as long as its client is told
                self.errors[type(error).__name__] += 1
                self.last_error = f"{error}"[-300:]

    def take(self, name):
        self.write(name)
        self.ledger.add(name)


class Faults:
    """One at a time. Each ends with all members running."""

    def __init__(self, cluster, writers, seed):
        self.cluster, self.writers, self.random = cluster, writers, random.Random(seed)
        self.kinds = [self.kill_one, self.kill_all, self.pause_one, self.pause_all, self.cut_network, self.set_clock]

    def last(self):
        time.sleep(self.random.uniform(1, self.random.choice([10, LONGEST_OUTAGE_S])))

    def kill(self, members):
        for member in members:
            member.kill()
        self.last()
        for member in members:
            member.start()

    def pause(self, members):
        for member in members:
            member.pause()
        self.last()
        for member in members:
            member.resume()

    def kill_one(self):
        self.kill(self.random.sample(self.cluster.members, 1))

    def kill_all(self):
        self.kill(self.cluster.members)

    def pause_one(self):
        self.pause(self.random.sample(self.cluster.members, 1))

    def pause_all(self):
        self.pause(self.cluster.members)

    def cut_network(self):
        set_network("down")
        self.last()
        set_network("up")

    def set_clock(self, shifts_s=(400 * DAY_S, -400 * DAY_S, 7200)):
        """Always that of the last member. It stays wrong during the following faults."""
        member, shift_s = self.cluster.members[-1], self.random.choice(shifts_s)
        # The two further libraries keep jemalloc out, with which faketime hangs.
        member.environment.update(LD_PRELOAD=f"{FAKETIME[0]} libstdc++.so.6 libc.so.6", DONT_FAKE_MONOTONIC="1",
                                  FAKETIME=f"{shift_s:+}")
        member.kill()
        member.start()
        shown_s = self.cluster.until_answered(lambda: clock_of(member), OSError) - time.time()
        assert abs(shown_s - shift_s) < PATIENCE_S, f"the clock is off by {shown_s:.0f} s, and not by {shift_s}"

    def wait_for_writes(self, more=1):
        before = {writer: len(writer.ledger) for writer in self.writers}

        def stuck():
            return [writer for writer, count in before.items() if len(writer.ledger) < count + more]
        wait_for(lambda: not stuck(), "a write of each service", 2 * PATIENCE_S,
                 explain=lambda: "\n".join(f"{writer.name}: {writer.last_error}" for writer in stuck()))

    def run(self, seconds):
        began = time.monotonic()
        left = []
        while time.monotonic() - began < seconds:
            left = left or self.random.sample(self.kinds, len(self.kinds))
            fault = left.pop()
            print(f"{time.monotonic() - began:5.0f} s: {fault.__name__.replace('_', ' ')}", flush=True)
            fault()
            self.cluster.wait_healthy()
            self.wait_for_writes()
            time.sleep(self.random.uniform(2, 20))
        self.set_clock([0])
        self.cluster.wait_whole()

    def upgrade(self):
        for member in self.cluster.members:
            self.wait_for_writes(20)
            print(f"upgrading {member.name}", flush=True)
            assert member.terminate() == 0, member.log_end(25)
            member.command = COMMAND
            member.start()
            self.cluster.wait_healthy()
        self.wait_for_writes(20)
        self.cluster.wait_whole()


def clock_of(member):
    with contextlib.closing(http.client.HTTPConnection(member.client, timeout=PATIENCE_S)) as connection:
        connection.request("GET", "/version")
        return email.utils.parsedate_to_datetime(connection.getresponse().headers["Date"]).timestamp()


def set_network(state):
    subprocess.run(["ip", "link", "set", "lo", state], check=True)


def judge(writer):
    writer.take("last")
    lost = writer.ledger - writer.kept(writer.ledger)
    errors = ", ".join(f"{count} {kind}" for kind, count in writer.errors.items()) or "none"
    print(f"{writer.name}: {len(writer.ledger)} acknowledged, {len(lost)} lost; errors: {errors}", *sorted(lost)[:10])
    if writer.last_error:
        print(f"  the last one: {writer.last_error}")
    return not lost


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--minutes", type=float, default=20)
    parser.add_argument("--seed", type=int, default=int(time.time()), help="chooses the faults")
    parser.add_argument("--upgrade-from", type=os.path.abspath, metavar="BINARY", help="the cairn of a release")
    options = parser.parse_args()
    limit_s = int(options.minutes * 60 + 10 * PATIENCE_S)
    if hindrance := mounts.isolate(limit_s, more=["--net"]):
        sys.exit(f"This cannot run here: {hindrance}")
    if not FAKETIME:
        sys.exit("libfaketime is missing. Install it, or run ./x endurance --services")
    if subprocess.run(["ip", "-o", "link", "show", "up"], capture_output=True, check=True).stdout:
        sys.exit("This takes the network away, so it runs only in a new namespace")
    print(f"seed {options.seed}")
    set_network("up")
    cluster = Everything(limit_s=limit_s, extra=["--s3-lifecycle-day=100s"])
    for member in cluster.members if options.upgrade_from else []:
        member.command = [options.upgrade_from, "server"]
    with cluster, contextlib.ExitStack() as stack:
        writers = [Writer(kind, cluster, stack) for kind in (*WITHOUT_MOUNTS, file_system)]
        for writer in writers:
            writer.start()
        faults = Faults(cluster, writers, options.seed)
        if options.upgrade_from:
            faults.upgrade()
        else:
            faults.run(options.minutes * 60)
        for writer in writers:
            writer.over.set()
        for writer in writers:
            writer.join(2 * PATIENCE_S)
            assert not writer.is_alive(), f"a write of {writer.name} hangs"
        verdicts = [judge(writer) for writer in writers]
        assert all(verdicts), "acknowledged writes are lost"


if __name__ == "__main__":
    main()
