#!/usr/bin/env python3
"""The load from which `./x profile` learns. It takes --cairn, --load, --disk and --seconds as `./x bench` does."""

import contextlib
import pathlib
import sys
from typing import Iterator

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent.parent))

from bench import compare
from bench.suite import s3, sharded, steady, zookeeper
from bench.suite.context import Context
from bench.suite.processes import Cluster, System


@contextlib.contextmanager
def members(context: Context, kind: type[Cluster], *flags: str, tls: bool = False) -> Iterator[Cluster]:
    """Only a member that ends in order writes its counts."""
    system = System("cairn", [*context.system.command, sharded.FLUSHES, *flags], tls)
    with kind(system, context.options.disk) as cluster:
        yield cluster
        for member in cluster.members:
            if member.terminate() != 0:
                sys.exit(f"{member.name} has failed: {member.log_tail()}")


def train(context: Context) -> None:
    options = context.options
    with members(context, Cluster) as cluster:
        context.preload(cluster, options.keys, steady.KEY_SIZE, 128)
        for shape in steady.SHAPES:
            context.load(cluster, steady.arguments_of(shape, options))
        context.load(cluster, ["range", "--limit=100", f"--keys={options.keys}"])
        context.load(cluster, ["watch", "--watchers=100", "--connections=100", "--streams=8"])
        store = sharded.create(context, cluster, "sharded", 3)
        for load in "put", "range", "transfer":
            context.load(cluster, [load, "--connections=18", "--streams=8", *store])
    with members(context, Cluster, "--connection-loops=2", tls=True) as cluster:
        for load in "put", "range":
            context.load(cluster, [load, "--connections=16", "--streams=8", "--keys=10000"])
    with members(context, Cluster, "--group-loops=2", "--connection-loops=2") as cluster:
        for store in sharded.create(context, cluster, "plain"), sharded.create(context, cluster, "sharded", 4):
            for load in "put", "range":
                context.load(cluster, [load, "--connections=18", "--streams=8", *store], options.seconds / 2)
    with members(context, zookeeper.Ensemble) as cluster:
        context.load(cluster, ["zk-set", "--connections=3", "--total=100", "--preload=10000", "--keys=10000"],
                     extra_s=options.preload_timeout)
        for load in "zk-set", "zk-get", "zk-create":
            context.load(cluster, [load, "--connections=16", "--streams=8", "--keys=10000"])
    with members(context, s3.Store) as cluster:
        for size, count, connections in (s3.SMALL, options.keys // 20, 64), (s3.LARGE, 32, 4):
            for load in "s3-fill", "s3-get", "s3-list":
                context.load(cluster, [load, f"--connections={connections}", f"--keys={count}", f"--value-size={size}"],
                             extra_s=options.preload_timeout)


if __name__ == "__main__":
    chosen = compare.parsed(["--keys=200000", "--seconds=2", *sys.argv[1:]])
    train(Context(chosen, System("cairn", [str(chosen.cairn.resolve()), "server"])))
