#!/usr/bin/env python3
"""Producers append numbered lines to one object with `cairn objects append`, while members are killed in turn.

Each line must be there once, whole, and in its producer's order.
"""

import argparse
import itertools
import subprocess
import sys
import time

from cluster import BINARY, PATIENCE_S
from s3_cluster import S3Cluster, aws_environment

LOG = "logs/all"


def line(producer, number):
    return b"%d %d %s\n" % (producer, number, b"x" * (number % 90))


def start_producer(cluster, first=0, path=LOG, **options):
    urls = [cluster.url(member) for member in cluster.members[first:] + cluster.members[:first]]
    return subprocess.Popen([str(BINARY), "objects", "append", f"s3://{path}", "--endpoint-url", ",".join(urls)],
                            stdin=subprocess.PIPE, env=aws_environment(cluster.key, cluster.folder) | cluster.trust(),
                            **options)


def append_through_kills(cluster, producers, lines_each, kills, burst=50):
    """Returns the number of requests that carried the lines."""
    cluster.client().put("logs").ok()
    running = [start_producer(cluster, n % len(cluster.members), bufsize=0) for n in range(producers)]
    victims, bursts = itertools.cycle(cluster.members), range(0, lines_each, burst)
    strikes = set(bursts[len(bursts) // (kills + 1)::len(bursts) // (kills + 1)][:kills])
    try:
        for first in bursts:
            for n, producer in enumerate(running):
                producer.stdin.write(b"".join(line(n, i) for i in range(first, min(first + burst, lines_each))))
            time.sleep(0.003)  # so that the lines travel in many requests
            if first in strikes:
                victim = next(victims)
                victim.kill()
                victim.start()
                cluster.wait_serving()
        for producer in running:
            producer.stdin.close()
        assert [producer.wait(10 * PATIENCE_S) for producer in running] == [0] * producers, cluster.logs()
    finally:
        for producer in running:
            producer.kill()
            producer.wait()
    counts = [0] * producers
    for found in cluster.client().read(LOG).splitlines(keepends=True):
        n = int(found.split()[0])
        assert found == line(n, counts[n]), f"line {counts[n]} of producer {n} is {found!r}"
        counts[n] += 1
    assert counts == [lines_each] * producers, f"lines are missing: {counts}"
    return int(cluster.client().head(LOG).headers["etag"].strip('"').split("-a")[1])


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--producers", type=int, default=16, help="default 16")
    parser.add_argument("--records", type=int, default=1_000_000, help="of all producers (default 1,000,000)")
    parser.add_argument("--kills", type=int, default=30, help="default 30")
    options = parser.parse_args()
    sys.stdout.reconfigure(line_buffering=True)
    each = options.records // options.producers
    with S3Cluster() as cluster:
        requests = append_through_kills(cluster, options.producers, each, options.kills)
    print(f"{each * options.producers:,} records in {requests:,} requests, through {options.kills} kills: "
          "each is there once, whole and in order")


if __name__ == "__main__":
    main()
