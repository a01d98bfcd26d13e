"""The leader sends a backup while puts go on: what they notice while it plans the file, and while it sends it."""

import argparse
import concurrent.futures
import pathlib
import statistics
import tempfile
import time
from typing import Sequence

from .context import Context
from .errors import ShapeFailed
from .etcdctl import etcdctl
from .joining import LONGEST_S, VALUE_SIZE
from .loading import Figures
from .noise import PUT
from .processes import Cluster

SLICE_S = 1  # the puts are measured in runs of this length, one after another
SLICES_ALONE = 4  # before the backup, and again after it
# Of the highest rate: etcdctl receives the backup on the same processors.
SHARE = 0.25
# Stands for another machine. etcdctl syncs the whole file at once, which would hold up the logs of all three members.
IN_MEMORY = "/dev/shm"


def measure_one(context: Context, cluster: Cluster) -> Figures:
    keys = int(context.options.restart_mb * 1e6 / VALUE_SIZE)
    context.preload(cluster, keys, 16, VALUE_SIZE)
    put = [*PUT, f"--keys={keys}"]
    rate = SHARE * context.load(cluster, put, SLICE_S)["rate"]
    cluster.settle()

    def run() -> Figures:
        return context.load(cluster, [*put, f"--rate={rate:.0f}", "--max-errors=1", "--warmup=0.1"], SLICE_S)

    alone = [run() for _ in range(SLICES_ALONE)]
    phases: dict[str, list[Figures]] = {}
    with (tempfile.TemporaryDirectory(dir=IN_MEMORY) as folder,
          concurrent.futures.ThreadPoolExecutor(1) as thread):
        file = pathlib.Path(folder, "backup.db")
        began = time.monotonic()
        saving = thread.submit(etcdctl, cluster, "snapshot", "save", str(file), members=[cluster.leader()],
                               timeout_s=LONGEST_S)
        while not saving.done():
            phases.setdefault("sending" if has_bytes(file.with_suffix(".db.part")) else "planning", []).append(run())
        saving.result()
        figures = {"rate": rate, "backup_s": time.monotonic() - began, "backup_mb": file.stat().st_size / 1e6}
        alone += [run() for _ in range(SLICES_ALONE)]
    if "sending" not in phases:
        raise ShapeFailed("the backup was too short to measure; give a larger --restart-mb")
    figures["p99_us"] = mean(alone, "p99_us")
    for phase, runs in phases.items():
        for key in ("rate", "p99_us"):
            figures[f"{phase}_{key}_over_alone"] = mean(runs, key) / mean(alone, key)
    return figures


def mean(runs: Sequence[Figures], key: str) -> float:
    return statistics.fmean(run[key] for run in runs)


def has_bytes(file: pathlib.Path) -> bool:
    try:
        return file.stat().st_size > 0
    except FileNotFoundError:
        return False


def seconds(options: argparse.Namespace, shapes: Sequence[str]) -> float:
    return len(shapes) * (30 + options.restart_mb / 15)
