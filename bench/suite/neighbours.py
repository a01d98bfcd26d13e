"""What work on one member does to other work there: a busy store and a quiet one, and a large list and writes.

The two stores are measured in one cluster, and in two more clusters on the same machine, one each: the control.
The loads alternate in short slices, so any drift of the machine hits all alike.
"""

import math
import random
import statistics
import time
from collections import defaultdict
from typing import NamedTuple, Sequence

from .context import Context
from .disk_probe import DiskProbe
from .errors import ShapeFailed
from .loading import Figures, Running
from .processes import Cluster, System

# The large values come last, because their merges go on for long.
BUSY_LOADS = {"reads": ("reads", ["range", "--expect-found"]), "puts": ("puts", ["put"]),
              "large": ("puts of 4 KiB", ["put", "--value-size=4096"])}
QUIET_RATES = (1, 50, 200)
WARMUP_S, SLICE_S = 0.1, 0.4
PASSES = 2  # in each round
ROUND_S = 27
STALL_S, MOST_STALLS = 2, 20
LIST_KEYS, LIST_VALUE_BYTES, LIST_WRITE_RATE = 100_000, 1000, 100
LIST_SLICE_S = 1.5


class Place(NamedTuple):
    """The clusters of the two stores."""
    busy: Cluster
    quiet: Cluster


class Slice(NamedTuple):
    busy_rate: float
    latencies: list[float]  # of the quiet store, like the errors
    errors: int
    stalls: int             # of the disk, in earlier tries


def quantile(values: Sequence[float], share: float) -> float:
    return sorted(values)[math.ceil(share * len(values)) - 1]


def begin_writes(context: Context, cluster: Cluster, rate: int, arguments: Sequence[str], seconds: float,
                 turn: int) -> Running:
    """The members take turns in getting the first call, because a slice may measure only one."""
    first = turn % cluster.SIZE
    return context.begin_load(cluster, ["put", "--connections=12", "--streams=1", f"--rate={rate}", "--timeout=5",
                                        "--max-errors=1", f"--warmup={WARMUP_S}", *arguments],
                              seconds, cluster.members[first:] + cluster.members[:first])


def figures_or_none(load: Running) -> Figures | None:
    """None if no call has succeeded."""
    try:
        return load.finish()
    except ShapeFailed as failure:
        if not str(failure).startswith("no call succeeded"):
            raise
        return None


def measure_slice(context: Context, place: Place, busy: Sequence[str], quiet: str, rate: int, turn: int) -> Slice:
    """If the quiet store's calls fail while the disk itself stalls, that says nothing. It is measured again then."""
    seconds = max(SLICE_S, 1 / rate)
    for stalls in range(MOST_STALLS):
        with (DiskProbe(context.options.disk) as probe,
              context.begin_load(place.busy, [*busy, "--max-errors=1", f"--warmup={WARMUP_S}"], seconds) as load):
            writes = figures_or_none(begin_writes(context, place.quiet, rate, [quiet], seconds, turn))
            loaded = figures_or_none(load)
        errors = sum(writes["errors"].values()) if writes else round(rate * seconds)
        if errors == 0 or probe.slowest_s < STALL_S:
            return Slice(loaded["rate"] if loaded else 0, writes["each_latency_us"] if writes else [], errors, stalls)
    raise ShapeFailed(f"the disk has stalled {MOST_STALLS} times in a row, each time for over {STALL_S} s")


def measure_busy_load(context: Context, shared: Place, control: Place, busy: Sequence[str], quiet: str) -> Figures:
    """The busy store counts as alone while the control's quiet store gets one write a second."""
    slices = [(rate, place) for rate in QUIET_RATES for place in (shared, control)]
    rates: dict[tuple[int, Place], list[float]] = defaultdict(list)
    latencies: dict[tuple[int, Place], list[float]] = defaultdict(list)
    errors = stalls = 0
    for turn in range(PASSES * context.options.rounds):
        for rate, place in random.sample(slices, len(slices)):
            measured = measure_slice(context, place, busy, quiet, rate, turn)
            rates[rate, place].append(measured.busy_rate)
            latencies[rate, place] += measured.latencies
            errors += measured.errors if place == shared else 0
            stalls += measured.stalls
    figures = {"rate": statistics.mean(rates[1, control]), "errors": errors, "stalls": stalls}
    for rate in QUIET_RATES:
        together, apart = latencies[rate, shared], latencies[rate, control]
        figures |= {f"{rate}_kept": statistics.mean(rates[rate, shared]) / figures["rate"],
                    f"{rate}_p50": statistics.median(together) / 1000,
                    f"{rate}_p50_ratio": statistics.median(together) / statistics.median(apart),
                    f"{rate}_p99_ratio": quantile(together, 0.99) / quantile(apart, 0.99)}
    return figures


def measure_stores(context: Context, shared: Place, control: Place, busy: str, quiet: str) -> Figures:
    """`busy` and `quiet`: the generator's flags that name the stores."""
    keys = context.options.keys
    full = ["--connections=64", "--streams=8", busy, f"--keys={keys}"]
    for place in (shared, control):
        context.load(place.busy, ["put", *full, "--total=1", f"--preload={keys}"])
    control.busy.settle()
    figures: Figures = {"quiet_errors": 0, "disk_stalls": 0}
    for name, (_, arguments) in BUSY_LOADS.items():
        measured = measure_busy_load(context, shared, control, [*arguments, *full], quiet)
        figures["quiet_errors"] += measured.pop("errors")
        figures["disk_stalls"] += measured.pop("stalls")
        figures |= {f"{name}_{key}": value for key, value in measured.items()}
    return figures


def list_seconds(context: Context, cluster: Cluster) -> float:
    answer = context.load(cluster, ["range", "--expect-found", f"--limit={LIST_KEYS}", "--keys=1", "--total=1",
                                    "--connections=1"])
    if answer["bytes_per_answer"] < LIST_KEYS * LIST_VALUE_BYTES:
        raise ShapeFailed(f"a list of {LIST_KEYS} keys has only {answer['bytes_per_answer']:.0f} bytes")
    return float(answer["p50_us"]) / 1e6


def lists_beside_writes(context: Context, cluster: Cluster, turn: int) -> tuple[list[float], list[float]]:
    """The seconds of each list, and the latencies of the writes. Lists follow each other as long as the writes last."""
    lists = []
    with begin_writes(context, cluster, LIST_WRITE_RATE, [f"--value-size={LIST_VALUE_BYTES}", f"--keys={LIST_KEYS}"],
                      LIST_SLICE_S, turn) as writes:
        end = time.monotonic() + LIST_SLICE_S
        while time.monotonic() < end:
            lists.append(list_seconds(context, cluster))
        latencies = writes.finish()["each_latency_us"]
    # The last list has outlasted the writes.
    return lists[:-1] or lists, latencies


def measure_list(context: Context, cluster: Cluster) -> Figures:
    with Context(context.options, System("etcd", ["etcd"])).cluster() as etcd:
        clusters = {"": cluster, "etcd_": etcd}
        lists: dict[str, list[float]] = defaultdict(list)
        writes: dict[str, list[float]] = defaultdict(list)
        for each in clusters.values():
            context.preload(each, LIST_KEYS, 16, LIST_VALUE_BYTES)
            list_seconds(context, each)  # fills the caches
        for turn in range(context.options.rounds):
            for name, each in clusters.items():
                seconds, latencies = lists_beside_writes(context, each, turn)
                lists[name] += seconds
                writes[name] += latencies
    figures: Figures = {}
    for name in clusters:
        figures |= {f"{name}list_s": statistics.median(lists[name]),
                    f"{name}write_p50": statistics.median(writes[name]) / 1000,
                    f"{name}write_p99": quantile(writes[name], 0.99) / 1000}
    return figures | {"list_ratio": figures["list_s"] / figures["etcd_list_s"]}
