"""Many keys: their memory, and how long a cluster with much data takes to come back."""

import argparse
import json
from typing import Sequence

from .context import Context, Outcomes
from .errors import ShapeFailed
from .etcdctl import etcdctl
from .processes import Cluster

KEY_SIZE, VALUE_SIZE = 64, 256  # of the memory shape
RESTART_VALUE_SIZE = 1024


def measure_memory(context: Context, shapes: Sequence[str]) -> Outcomes:
    """Resident memory with many keys, once nothing goes on any more."""
    for shape in shapes:
        keys = context.options.keys
        try:
            with context.cluster() as cluster:
                empty = sum(cluster.rss_bytes()) / cluster.SIZE
                context.preload(cluster, keys, KEY_SIZE, VALUE_SIZE)
                filled = sum(cluster.rss_bytes()) / cluster.SIZE
                yield shape, {"rss_mb": filled / 1e6, "peak_rss_mb": cluster.peak_rss_bytes() / 1e6,
                              "empty_rss_mb": empty / 1e6, "bytes_each": (filled - empty) / keys,
                              "disk_mb": cluster.disk_bytes() / cluster.SIZE / 1e6}
        except ShapeFailed as failure:
            yield shape, failure


def measure_restart(context: Context, shapes: Sequence[str]) -> Outcomes:
    """All members killed (-9) with so much data; seconds until all of them serve again. The page cache is warm."""
    for shape in shapes:
        keys = int(context.options.restart_mb * 1e6 / RESTART_VALUE_SIZE)
        try:
            with context.cluster() as cluster:
                context.preload(cluster, keys, 16, RESTART_VALUE_SIZE)
                cluster.kill()
                cluster.start()
                there = count_of_keys(cluster)
                if there != keys:
                    raise ShapeFailed(f"{there} keys are there after the restart, {keys} were put")
                yield shape, {"restart_s": cluster.start_s, "rss_mb": max(cluster.rss_bytes()) / 1e6,
                              "disk_mb": cluster.disk_bytes() / cluster.SIZE / 1e6}
        except ShapeFailed as failure:
            yield shape, failure


def count_of_keys(cluster: Cluster) -> int:
    return json.loads(etcdctl(cluster, "get", "", "--from-key", "--keys-only", "--limit=1", "-w", "json"))["count"]


def memory_seconds(options: argparse.Namespace, shapes: Sequence[str]) -> float:
    return len(shapes) * (20 + options.keys / 30_000)


def restart_seconds(options: argparse.Namespace, shapes: Sequence[str]) -> float:
    return len(shapes) * (20 + options.restart_mb / 20)
