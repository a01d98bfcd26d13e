"""A member is added to a cluster with much data while puts go on: what they notice of it, and how long it takes."""

import argparse
import statistics
import time
from typing import Sequence

from .context import Context
from .errors import ShapeFailed
from .etcdctl import etcdctl
from .loading import Figures
from .noise import PUT
from .processes import Cluster, Member

VALUE_SIZE = 1024     # of the data that is there
SLICE_S = 3           # the puts are measured in runs of so long, one after another
FEWEST_SLICES = 4
LONGEST_S = 300
# Of the highest rate: the fourth member works on the same processors as the three, and is to find room there.
SHARE = 0.25


def measure_one(context: Context, cluster: Cluster) -> Figures:
    keys = int(context.options.restart_mb * 1e6 / VALUE_SIZE)
    context.preload(cluster, keys, 16, VALUE_SIZE)
    put = [*PUT, f"--keys={keys}"]
    highest = context.load(cluster, put)["rate"]
    cluster.settle()
    rate = SHARE * highest
    # What is not answered in time counts with the time that it has waited.
    paced = [*put, f"--rate={rate:.0f}", "--max-errors=1", "--warmup=0.5"]
    three = list(cluster.members)

    def run() -> Figures:
        return context.load(cluster, paced, SLICE_S, members=three)

    alone = [run() for _ in range(FEWEST_SLICES)]
    leader = cluster.leader()
    joining = cluster.another()
    etcdctl(cluster, "member", "add", joining.name, f"--peer-urls=http://{joining.peer}", members=three)
    began = time.monotonic()
    joining.start()
    beside, took = [], None
    # A load that is over when the member has caught up would have seen all of it, and no more.
    while took is None:
        beside.append(run())
        if caught_up(leader, joining, rate):
            took = time.monotonic() - began
        elif time.monotonic() - began > LONGEST_S:
            raise ShapeFailed(f"the new member has not caught up within {LONGEST_S} s: {joining.log_tail()}")
    figures = {"rate": rate, "join_s": took}
    for name, runs in (("alone", alone), ("beside", beside)):
        figures[f"{name}_rate"] = statistics.median(r["rate"] for r in runs)
        figures[f"{name}_p99_us"] = max(r["p99_us"] for r in runs)
    figures["rate_over_alone"] = figures["beside_rate"] / figures["alone_rate"]
    figures["p99_over_alone"] = figures["beside_p99_us"] / figures["alone_p99_us"]
    return figures


def caught_up(leader: Member, joining: Member, rate: float) -> bool:
    """Whether it has applied all but the writes of half a second."""
    last = leader.metrics().get("etcd_debugging_mvcc_current_revision")
    here = joining.metrics().get("etcd_debugging_mvcc_current_revision")
    return here is not None and last is not None and here >= last - rate / 2


def seconds(options: argparse.Namespace, shapes: Sequence[str]) -> float:
    return len(shapes) * (60 + options.restart_mb / 10 + SLICE_S * 2 * FEWEST_SLICES)
