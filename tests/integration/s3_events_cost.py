#!/usr/bin/env python3
"""Measures the CPU of three members for a small PUT, without and with a webhook. It fails above 1.5 times.

It needs cairn and cairn-load from `./x build`. The receiver's own CPU does not count.
"""

import argparse
import os
import pathlib
import statistics
import subprocess
import sys

from cluster import BINARY, wait_for
from s3_cluster import STEADY_MS, S3Cluster
from s3_events import Receiver, put_document, subscribe

GOAL = 1.5


def cpu_seconds(cluster):
    stats = (pathlib.Path(f"/proc/{member.process.pid}/stat").read_text() for member in cluster.members)
    return sum(sum(map(int, stat.rpartition(")")[2].split()[11:13])) for stat in stats) / os.sysconf("SC_CLK_TCK")


def cost_us(cluster, options, receiver, events):
    receiver.bodies.clear()
    before = cpu_seconds(cluster)
    subprocess.run([options.load, "s3-fill", f"--endpoints={','.join(member.s3 for member in cluster.members)}",
                    f"--user={cluster.key.id}:{cluster.key.secret}", f"--connections={options.connections}",
                    f"--keys={options.puts}", f"--value-size={options.size}", "--max-errors=0"],
                   stdout=subprocess.DEVNULL, check=True)
    wait_for(lambda: len(receiver.bodies) >= events, "all events arrive")
    wait_for(lambda: cluster.members[0].metric('cairn_s3_webhook_waiting_events{webhook="hook"}') == 0, "none waits")
    return (cpu_seconds(cluster) - before) * 1e6 / options.puts


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    for name, default in (("puts", 10_000), ("size", 4096), ("connections", 64), ("rounds", 3)):
        parser.add_argument(f"--{name}", type=int, default=default)
    parser.add_argument("--load", default=pathlib.Path(BINARY).parent / "bench/load/cairn-load")
    options = parser.parse_args()
    with S3Cluster(election_ms=STEADY_MS) as cluster, Receiver() as receiver:
        s3, bucket, ratios = cluster.client(), f"load-{options.size}", []
        cluster.wait_shown("arn:", "webhook", "create", "hook", receiver.url)
        cost_us(cluster, options, receiver, 0)  # so that all measured PUTs replace an object
        for _ in range(options.rounds):
            put_document(s3, bucket, "notification", "<NotificationConfiguration/>").ok()
            plain = cost_us(cluster, options, receiver, 0)
            subscribe(s3, bucket, "hook").ok()
            hooked = cost_us(cluster, options, receiver, options.puts)
            ratios.append(hooked / plain)
            print(f"CPU for a PUT: {plain:.0f} us, and {hooked:.0f} us with a webhook")
    print(f"median: {statistics.median(ratios):.2f} times; the goal is {GOAL}")
    return statistics.median(ratios) > GOAL


if __name__ == "__main__":
    sys.exit(main())
