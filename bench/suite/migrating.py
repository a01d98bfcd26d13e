"""An etcd with much data is replaced by Cairn while puts go on (docs/operating/migration.md): how long no put is
accepted."""

import argparse
import concurrent.futures
import contextlib
import subprocess
import time
from typing import Sequence

from .context import Context, Outcomes
from .errors import ShapeFailed
from .failover import PUT
from .joining import VALUE_SIZE
from .loading import Figures
from .processes import START_TIMEOUT_S, Cluster, Member, System

SECONDS = 8


def measure(context: Context, shapes: Sequence[str]) -> Outcomes:
    if context.system.name == "cairn":
        etcd = System("etcd", [str(context.options.etcd)])
        with Context(context.options, etcd).cluster() as cluster, contextlib.ExitStack() as ends:
            yield shapes[0], measure_one(context, cluster, ends)


def measure_one(context: Context, cluster: Cluster, ends: contextlib.ExitStack) -> Figures:
    context.preload(cluster, int(context.options.restart_mb * 1e6 / VALUE_SIZE), 16, VALUE_SIZE)
    migrate = [context.system.command[0], "migrate", f"--from={cluster.endpoints()}"]
    began = time.monotonic()
    runs = []
    for member in cluster.members:
        flags = [*member.command[1:], f"--data-dir={member.name}.new"]
        member.command = [*context.system.command, *flags]
        command = [*migrate, f"--etcd-data-dir={member.name}.data",
                   *(flag for flag in flags if flag.startswith(("--name", "--data-dir", "--initial-")))]
        runs.append(Member(f"migrate-{member.name}", command, member.client, member.peer, cluster.folder))
        ends.callback(runs[-1].kill)
        runs[-1].start()
    cluster.wait(lambda: all(" 0 behind" in run.log_tail() for run in runs), "followed by `cairn migrate`")
    copy_s = time.monotonic() - began
    with context.begin_load(cluster, PUT, SECONDS) as load, concurrent.futures.ThreadPoolExecutor() as threads:
        time.sleep(2)  # until the load is steady
        subprocess.run([*migrate, "--freeze"], stdout=subprocess.DEVNULL, check=True)
        frozen = time.monotonic()
        finish_s = max(threads.map(switch, runs, cluster.members)) - frozen
        return {"copy_s": copy_s, "finish_s": finish_s, "gap_ms": load.finish()["longest_gap_ms"]}


def switch(run: Member, member: Member) -> float:
    """Returns the time at which `run` ended."""
    if run.process.wait(START_TIMEOUT_S) != 0:
        raise ShapeFailed(f"{run.name} has failed: {run.log_tail()}")
    ended = time.monotonic()
    member.kill()
    member.start()
    return ended


def seconds(options: argparse.Namespace, shapes: Sequence[str]) -> float:
    return len(shapes) * (SECONDS + options.restart_mb / 20)
