"""More data than memory: each member in a memory cgroup of its own, as small as the options say."""

import argparse
from typing import Sequence

from .cgroups import Groups
from .context import Context, Outcomes
from .errors import ShapeFailed
from .loading import Figures
from .processes import Cluster

VALUE_SIZE = 1024
SMALL_KEYS = 100_000
PUT = ["put", "--connections=64", "--streams=8", f"--value-size={VALUE_SIZE}"]


class MemoryGroups(Groups):
    def __init__(self, limit_bytes: int) -> None:
        super().__init__("memory", Cluster.SIZE, ("memory.limit_in_bytes", "memory.max"))
        self.write({"memory.limit_in_bytes": str(limit_bytes), "memory.max": str(limit_bytes)})


def showing_limit(limit_bytes: int) -> list[str]:
    """A command behind this sees the limit as that of its cgroup, but nothing enforces it. It needs root."""
    script = ("mount -t tmpfs limit /sys/fs/cgroup && mkdir /sys/fs/cgroup/memory && "
              f'echo {limit_bytes} | tee /sys/fs/cgroup/memory.max >/sys/fs/cgroup/memory/memory.max && exec "$@"')
    return ["unshare", "--mount", "sh", "-c", script, "sh"]


def measure(context: Context, shapes: Sequence[str]) -> Outcomes:
    for shape in shapes:
        try:
            with MemoryGroups(int(context.options.limit_mb * 2**20)) as groups:
                yield shape, measure_one(context, groups)
        except ShapeFailed as failure:
            yield shape, failure


def measure_one(context: Context, groups: MemoryGroups) -> Figures:
    keys = int(context.options.large_mb * 2**20 / VALUE_SIZE)
    cluster = context.cluster()
    groups.hold(cluster.members)
    with cluster:
        context.preload(cluster, SMALL_KEYS, 16, VALUE_SIZE)
        context.load(cluster, [*PUT, f"--keys={SMALL_KEYS}"], context.options.warmup)
        small = context.load(cluster, [*PUT, f"--keys={SMALL_KEYS}"])
        context.preload(cluster, keys, 16, VALUE_SIZE)
        context.load(cluster, [*PUT, f"--keys={keys}"], context.options.warmup)
        large = context.load(cluster, [*PUT, f"--keys={keys}"])
        reads = context.load(cluster, ["range", "--expect-found", "--connections=64", "--streams=8", f"--keys={keys}"])
        cluster.kill()
        cluster.start()
        return {"rate": large["rate"], "small_rate": small["rate"], "share": large["rate"] / small["rate"],
                "range_rate": reads["rate"], "p99_us": large["p99_us"], "restart_s": cluster.start_s}


def seconds(options: argparse.Namespace, shapes: Sequence[str]) -> float:
    return len(shapes) * (60 + 3 * options.seconds + options.large_mb / 15)
