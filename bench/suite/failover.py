"""A leader is killed, or asked to end: how long no write is accepted."""

import argparse
import statistics
import time
from typing import Callable, Sequence

from .context import Context, Outcomes
from .errors import ShapeFailed
from .processes import ELECTION_MS, Member

SECONDS = 2 + 3 * ELECTION_MS / 1000
PUT = ["put", "--connections=4", "--streams=400", "--rate=200", "--timeout=4", "--warmup=1", "--max-errors=1"]


# What is done to the leader.
SHAPES = {"failover": Member.kill, "planned-stop": Member.terminate}


def measure(context: Context, shapes: Sequence[str]) -> Outcomes:
    for shape in shapes:
        try:
            gaps = sorted(gap_ms(context, SHAPES[shape]) for _ in range(context.options.failovers))
            # A planned stop takes so little that the load's own gaps matter.
            calm = {"calm_gap_ms": gap_ms(context, lambda _: None)} if shape == "planned-stop" else {}
            yield shape, {"gap_ms": statistics.median(gaps), "worst_gap_ms": gaps[-1], "gaps_ms": gaps, **calm}
        except ShapeFailed as failure:
            yield shape, failure


def gap_ms(context: Context, end: Callable[[Member], object]) -> float:
    """The longest time without an accepted write. The clients use the other members, and a write is due each 5 ms."""
    with context.cluster() as cluster:
        leader = cluster.leader()
        others = [m for m in cluster.members if m is not leader]
        cluster.settle()  # a member's first minute is busy with making files
        with context.begin_load(cluster, PUT, SECONDS, members=others) as load:
            time.sleep(1.5)  # until the load is steady; the moment of the end within it does not matter
            end(leader)
            return load.finish()["longest_gap_ms"]


def seconds(options: argparse.Namespace, shapes: Sequence[str]) -> float:
    return len(shapes) * options.failovers * (SECONDS + 5)
