"""Loads in a steady state on a store of many keys: rates, latencies, and what an operation costs.

One cluster of each system serves all shapes of a round: it is filled once, started again, and reads come first. Started
again because etcd's reads copy a buffer that has grown with the fastest writes so far: filling would slow them down.
"""

import argparse
import contextlib
import os
from typing import Iterator, Sequence

from .context import Context, Outcomes
from .errors import ShapeFailed
from .loading import Figures
from .processes import Cluster, Member

KEY_SIZE = 16

# Name: arguments of the generator, in the order in which they run. Values are 128 bytes unless they say otherwise.
SHAPES = {
    "range-1x1": ["range", "--expect-found", "--connections=1", "--streams=1"],
    "range-64x8": ["range", "--expect-found", "--connections=64", "--streams=8"],
    "serializable-64x8": ["range", "--expect-found", "--serializable", "--connections=64", "--streams=8"],
    "mixed-64x8": ["mixed", "--expect-found", "--reads=0.9", "--connections=64", "--streams=8"],
    "put-1x1": ["put", "--connections=1", "--streams=1"],
    "put-8x8": ["put", "--connections=8", "--streams=8"],
    "put-64x8": ["put", "--connections=64", "--streams=8"],
    "put-1000x1": ["put", "--connections=1000", "--streams=1"],
    "txn-64x8": ["txn", "--connections=64", "--streams=8"],
    "put-64x8-hot": ["put", "--connections=64", "--streams=8", "--distribution=hot"],
    "put-64x8-zipf": ["put", "--connections=64", "--streams=8", "--distribution=zipf"],
    "put-64x8-1k": ["put", "--connections=64", "--streams=8", "--value-size=1024"],
    "lease-grant-64x8": ["lease-grant", "--connections=64", "--streams=8"],
    "lease-keepalive-64x8": ["lease-keepalive", "--connections=64", "--streams=8"],
}
SUSTAINED = "put-64x8-sustained"  # long enough for several merges of the store's files
# Name: a shape from above, and its requests for each key.
COUNTED = {"txn-64x8-counted": ("txn-64x8", 0.1), "put-1000x1-counted": ("put-1000x1", 0.1),
           SUSTAINED: ("put-64x8", 2.0), "put-64x8-1k-counted": ("put-64x8-1k", 0.2)}
FILLED = "filled"  # no load: the members' start after they were filled and killed
SLOWEST_RATE = 500  # below it, a counted load is given up


def arguments_of(shape: str, options: argparse.Namespace) -> list[str]:
    arguments = [*SHAPES[shape], f"--keys={options.keys}", f"--key-size={KEY_SIZE}"]
    if not any(a.startswith("--value-size") for a in arguments):
        arguments.append("--value-size=128")
    return arguments


@contextlib.contextmanager
def filled(context: Context) -> Iterator[Cluster]:
    with context.cluster() as cluster:
        context.preload(cluster, context.options.keys, KEY_SIZE, 128)
        cluster.kill()
        cluster.start()
        cluster.settle()
        yield cluster


def measure(context: Context, shapes: Sequence[str]) -> Outcomes:
    """Yields (shape, figures or ShapeFailed)."""
    with filled(context) as cluster:
        for shape in shapes:
            try:
                if shape == FILLED:
                    yield shape, {"restart_s": cluster.start_s}
                elif shape in COUNTED:
                    load, share = COUNTED[shape]
                    share *= sustained_share(context) if shape == SUSTAINED else 1
                    yield shape, measure_counted(context, cluster, arguments_of(load, context.options), share)
                else:
                    # A follower adds a hop, and chance decides whether the first member is one.
                    members = [cluster.leader()] if shape.endswith("-1x1") else None
                    yield shape, measure_one(context, cluster, arguments_of(shape, context.options), members)
            except ShapeFailed as failure:
                yield shape, failure


def measure_one(context: Context, cluster: Cluster, arguments: Sequence[str],
                members: Sequence[Member] | None = None) -> Figures:
    context.load(cluster, arguments, context.options.warmup, members=members)
    cluster.reset_peaks()
    before = cluster.usage()
    figures = context.load(cluster, arguments, members=members)
    used = cluster.usage() - before
    return {**figures, **used.per_operation(figures["ops"]), "peak_rss_mb": cluster.peak_rss_bytes() / 1e6}


def sustained_share(context: Context) -> float:
    """Cairn needs a long load to show its merges. A fifth of it keeps a peer busy for at least as long."""
    return 0.2 if context.system.name in ("etcd", "zookeeper", "minio") else 1


def come_to_rest(cluster: Cluster) -> None:
    cluster.settle()
    os.sync()  # the disk counts bytes only when they reach it


def measure_counted(context: Context, cluster: Cluster, arguments: Sequence[str], share: float) -> Figures:
    total = max(1, round(share * context.options.keys))
    come_to_rest(cluster)
    return measure_to_rest(context, cluster, [*arguments, f"--total={total}"], total / SLOWEST_RATE)


def measure_to_rest(context: Context, cluster: Cluster, arguments: Sequence[str], longest_s: float) -> Figures:
    """Of a cluster at rest. The costs include the flushes and merges that the load leaves behind."""
    cluster.reset_peaks()
    before = cluster.usage()
    figures = context.load(cluster, arguments, extra_s=longest_s)
    come_to_rest(cluster)
    used = cluster.usage() - before
    return {**figures, **used.per_operation(figures["ops"]), "peak_rss_mb": cluster.peak_rss_bytes() / 1e6}


def seconds(options: argparse.Namespace, shapes: Sequence[str]) -> float:
    counted = sum(COUNTED[shape][1] for shape in shapes if shape in COUNTED) * options.keys / 15_000
    return 15 + options.keys / 40_000 + len(shapes) * (options.seconds + options.warmup + 1) + counted
