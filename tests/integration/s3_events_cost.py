#!/usr/bin/env python3
"""Measures the CPU of three members for a small PUT, without and with a webhook. It fails above 1.5 times.

It needs `./x build`. The receiver is cairn-http-echo, whose own CPU does not count. One in Python would take the cores
from the members, whose batches would then be smaller.
"""

import argparse
import os
import pathlib
import statistics
import subprocess
import sys

from cluster import BINARY, Lines, free_ports
from s3_cluster import STEADY_MS, S3Cluster
from s3_events import put_document, subscribe

GOAL = 1.5


def cpu_seconds(cluster):
    stats = (pathlib.Path(f"/proc/{member.process.pid}/stat").read_text() for member in cluster.members)
    return sum(sum(map(int, stat.rpartition(")")[2].split()[11:13])) for stat in stats) / os.sysconf("SC_CLK_TCK")


def cost_us(cluster, options):
    before = cpu_seconds(cluster)
    subprocess.run([options.bench / "load/cairn-load", "s3-fill",
                    f"--endpoints={','.join(member.s3 for member in cluster.members)}",
                    f"--user={cluster.key.id}:{cluster.key.secret}", f"--connections={options.connections}",
                    f"--keys={options.puts}", f"--value-size={options.size}", "--max-errors=0"],
                   stdout=subprocess.DEVNULL, check=True)
    cluster.wait_shown('"waiting":0,', "webhook", "status", "hook", "--json")
    return (cpu_seconds(cluster) - before) * 1e6 / options.puts


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    for name, default in (("puts", 10_000), ("size", 4096), ("connections", 64), ("rounds", 5)):
        parser.add_argument(f"--{name}", type=int, default=default)
    parser.add_argument("--bench", type=pathlib.Path, default=pathlib.Path(BINARY).parent / "bench")
    options = parser.parse_args()
    receiver = f"127.0.0.1:{free_ports(1)[0]}"
    with S3Cluster(election_ms=STEADY_MS) as cluster, Lines([options.bench / "http/cairn-http-echo", receiver], {}):
        s3, bucket, ratios = cluster.client(), f"load-{options.size}", []
        cluster.wait_shown("arn:", "webhook", "create", "hook", f"http://{receiver}/echo")
        cost_us(cluster, options)  # so that all measured PUTs replace an object
        for _ in range(options.rounds):
            put_document(s3, bucket, "notification", "<NotificationConfiguration/>").ok()
            plain = cost_us(cluster, options)
            subscribe(s3, bucket, "hook").ok()
            hooked = cost_us(cluster, options)
            ratios.append(hooked / plain)
            print(f"CPU for a PUT: {plain:.0f} us, and {hooked:.0f} us with a webhook")
        posted = cluster.members[0].metric('cairn_s3_webhook_events_total{webhook="hook"}')
        assert posted >= options.rounds * options.puts, f"only {posted} PUTs had an event"
    print(f"median: {statistics.median(ratios):.2f} times; the goal is {GOAL}")
    return statistics.median(ratios) > GOAL


if __name__ == "__main__":
    sys.exit(main())
