"""The disks for objects: repair, space after deletes, reads from three copies, and two sizes of one metadata group.

All processes share this machine and one disk. The capped CPUs need root.
"""

import argparse
import concurrent.futures
import contextlib
import json
import os
import pathlib
import subprocess
import time
from typing import Any, Iterator, Sequence

from local_cluster import Process

from . import report, shapes, steady
from .cgroups import Groups
from .context import Context, Outcomes
from .errors import ShapeFailed
from .goals import Verdict
from .loading import Figures
from .mode import Mode, Prepared, Runs
from .page import MS, OURS, Row, Table, rounded
from .processes import START_TIMEOUT_S, Member, System
from .s3 import LARGE, SMALL, Store

# A fifth of a core, in both versions of cgroups.
CPU_LIMITS = {"cpu.cfs_period_us": "10000", "cpu.cfs_quota_us": "2000", "cpu.max": "2000 10000"}
DISKS_EACH = 5
SIZES = {"group-small": (4, 0.1), "group-large": (20, 1.0)}  # machines, and the share of --keys
SPACE_AIM_S = 600


class Disks(Store):
    disks_each = 1

    def __init__(self, context: Context) -> None:
        super().__init__(context.system, context.options.disk, context.options.ports)
        self.nodes: list[Member] = []

    def disk_flags(self, name: str) -> list[str]:
        return [f"--disk={self.folder}/{name}.disk{number}" for number in range(self.disks_each)]

    def make_member(self, number: int, size: int, *flags: str) -> Member:
        return super().make_member(number, size, *self.disk_flags(f"m{number}"), *flags)

    def processes(self) -> list[Process]:
        return [*self.nodes, *super().processes()]

    def status(self) -> Any:
        return json.loads(Member("", [], self.addresses[0][0], "", self.folder).page("/status/report") or "{}")

    def objects(self) -> Any:
        return self.status().get("objects") or {"disks": [], "counting": True}

    def whole(self) -> bool:
        now = self.objects()
        return (len(now["disks"]) == (len(self.members) + len(self.nodes)) * self.disks_each and
                not now["counting"] and not now["missing_copies"])

    def grow(self, machines: int) -> None:
        cairn = self.system.command[0]
        for name in (f"d{number}" for number in range(len(self.members), machines)):
            token = f"--token={self.folder}/{name}.token"
            subprocess.run([cairn, "node", "add", name, token, f"--endpoints={self.addresses[0][0]}"], check=True,
                           stdout=subprocess.DEVNULL, timeout=START_TIMEOUT_S, env={"PATH": os.environ["PATH"]})
            self.nodes.append(Member(name, [cairn, "data-node", token, *self.disk_flags(name)], "", "", self.folder))
            self.nodes[-1].start()
        self.wait(self.whole, "whole")

    def extent_files(self) -> list[pathlib.Path]:
        return list(self.folder.glob("*.disk*/extents/*"))

    def extent_bytes(self) -> int:
        total = 0
        for path in self.extent_files():
            with contextlib.suppress(FileNotFoundError):
                total += path.stat().st_blocks * 512
        return total

    def empty_caches(self) -> None:
        os.sync()
        for path in self.extent_files():
            with contextlib.suppress(FileNotFoundError), open(path, "rb") as file:
                os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)


class OneMachine(Disks):
    SIZE = 1


class ManyDisks(Disks):
    disks_each = DISKS_EACH


def workload(name: str, size: int, count: int, connections: int) -> list[str]:
    return [name, f"--connections={connections}", f"--keys={count}", f"--value-size={size}"]


def fill(context: Context, store: Disks, size: int, count: int) -> Figures:
    store.wait(store.whole, "whole")
    arguments = [*workload("s3-fill", size, count, 4 if size == LARGE else 64), "--max-errors=0"]
    return context.load(store, arguments, extra_s=context.options.preload_timeout)


def lose_disk(store: Disks) -> float:
    """Puts an empty folder in the place of a disk. Returns the time at which the member has taken it."""
    store.empty_caches()
    disk, known = store.folder / "m2.disk0", {each["id"] for each in store.objects()["disks"]}
    disk.rename(store.folder / f"lost-{time.monotonic_ns()}")
    store.wait((disk / "identity").exists, "using the new disk")
    began = time.monotonic()
    store.wait(lambda: any(each["id"] not in known for each in store.objects()["disks"]), "told of the new disk")
    return began


def clients(context: Context, store: Disks, count: int) -> list[float]:
    """The rates of small PUTs and of large GETs at once, for a second."""
    loads = [context.begin_load(store, arguments, 1.0)
             for arguments in (workload("s3-put", SMALL, 1, 16), workload("s3-get", LARGE, min(count, 16), 1))]
    return [load.finish()["rate"] for load in loads]


def repair(context: Context) -> Figures:
    count = max(1, int(context.options.large_mb * (1 << 20) // LARGE))
    with Disks(context) as store:
        fill(context, store, LARGE, count)
        store.empty_caches()
        began = time.monotonic()
        subprocess.run(["cp", "-r", "--reflink=never", store.folder / "m1.disk0", store.folder / "copy"], check=True)
        os.sync()
        figures = {"cp_s": time.monotonic() - began}

        began = lose_disk(store)
        store.wait(store.whole, "repaired")
        figures["repair_s"] = time.monotonic() - began

        alone = [clients(context, store, count) for _ in range(4)][1:]
        began = lose_disk(store)
        beside = [clients(context, store, count)]
        while not store.whole():
            beside.append(clients(context, store, count))
            if time.monotonic() - began > 10 * START_TIMEOUT_S:
                raise ShapeFailed("the repair does not end beside clients")
        figures["loaded_repair_s"] = time.monotonic() - began
        beside = beside[:-1] or beside  # the repair has ended amid the last
        for column, name in enumerate(("put_share", "get_share")):
            figures[name] = (sum(rates[column] for rates in beside) / len(beside) /
                             (sum(rates[column] for rates in alone) / len(alone)))
        return {**figures, "repair_over_cp": figures["repair_s"] / figures["cp_s"],
                "loaded_over_cp": figures["loaded_repair_s"] / figures["cp_s"]}


def reads(context: Context) -> Figures:
    figures = {}
    for copies, store in ((1, OneMachine), (3, Disks)):
        with contextlib.ExitStack() as stack:
            groups, cluster = stack.enter_context(Groups("cpu", copies, list(CPU_LIMITS))), store(context)
            groups.write(CPU_LIMITS)
            groups.hold(cluster.members)
            stack.enter_context(cluster)
            for name, size, count, connections in (("small", SMALL, 2000, 96), ("large", LARGE, 16, 6)):
                fill(context, cluster, size, count)
                arguments = workload("s3-get", size, count, connections)
                figures[f"{name}_{copies}"] = steady.measure_one(context, cluster, arguments)["rate"]
    return {**figures, **{f"{name}_gain": figures[f"{name}_3"] / figures[f"{name}_1"] for name in ("small", "large")}}


def group_of(context: Context, shape: str) -> Figures:
    """The costs are those of the three members, which also are the gateways."""
    machines, share = SIZES[shape]
    count = max(1, int(share * context.options.keys))
    with ManyDisks(context) as store:
        store.grow(machines)
        before = store.usage()
        put = fill(context, store, SMALL, count)
        figures = {"objects": count, "disks": machines * DISKS_EACH, "put_rate": put["rate"],
                   "put_p99_us": put["p99_us"], "put_cpu_us": (store.usage() - before).cpu_seconds * 1e6 / count}
        store.settle(10)
        get = steady.measure_one(context, store, workload("s3-get", SMALL, count, 64))
        before = store.usage()
        time.sleep(4)  # the time that is measured
        files = next(each for each in store.status()["stores"] if each["name"] == "files")
        return {**figures, "get_rate": get["rate"], "get_p99_us": get["p99_us"], "get_cpu_us": get["cpu_us_per_op"],
                "idle_percent": (store.usage() - before).cpu_seconds / 4 * 100,
                "bytes_each": files["data_bytes"] / count, "rss_mb": max(store.rss_bytes()) / 1e6}


@contextlib.contextmanager
def space_returning(context: Context) -> Iterator["concurrent.futures.Future[float]"]:
    """Replaces all objects of a small store, and times in the background when the old ones' space is back."""
    def wait() -> float:
        while store.extent_bytes() > 1.05 * first and store.folder.exists():
            if time.monotonic() - began > 2 * SPACE_AIM_S:
                raise ShapeFailed(f"the space is not back after {2 * SPACE_AIM_S} s")
            time.sleep(1)
        return time.monotonic() - began
    with concurrent.futures.ThreadPoolExecutor(1) as pool, Disks(context) as store:
        fill(context, store, LARGE, 16)
        first = store.extent_bytes()
        fill(context, store, LARGE, 16)
        began = time.monotonic()
        yield pool.submit(wait)


def measure(context: Context, wanted: Sequence[str]) -> Outcomes:
    with contextlib.ExitStack() as stack:
        space = stack.enter_context(space_returning(context)) if "space" in wanted else None
        for shape in wanted:
            try:
                if shape in SIZES:
                    yield shape, group_of(context, shape)
                elif shape != "space":
                    yield shape, repair(context) if shape == "repair" else reads(context)
            except ShapeFailed as failure:
                yield shape, failure
        if space:
            yield "space", {"space_s": space.result()}


def seconds(options: argparse.Namespace, wanted: Sequence[str]) -> float:
    each = {"repair": 15 + options.large_mb / 40, "reads": 30, "group-small": 20 + options.keys / 80_000,
            "group-large": 25 + options.keys / 8000, "space": 5}
    return float(max(sum(each[shape] for shape in wanted), 130 if "space" in wanted else 0))


# Shape, figure, what it is, and its least or its most.
AIMS = [("repair", "repair_over_cp", "a repair / cp and sync", 0, 1.5),
        ("repair", "loaded_over_cp", "the same beside clients", 0, 1.5),
        ("repair", "put_share", "their PUTs / alone", 0.5, 0), ("repair", "get_share", "their GETs / alone", 0.5, 0),
        ("space", "space_s", "seconds until space is back", 0, SPACE_AIM_S),
        ("reads", "small_gain", "small GETs, three copies / one", 2.5, 0),
        ("reads", "large_gain", "large GETs, three copies / one", 2.5, 0)]


def judge(runs: Runs) -> list[Verdict]:
    medians = report.medians_of(runs)
    verdicts = [Verdict(f"{row.text.replace('*', ''):<60}"
                        f"{rounded(medians[row.shape][OURS][row.figure] * row.scale):>10}", False)
                for row in TABLE.rows if row.figure in medians.get(row.shape, {}).get(OURS, {})]
    for shape, figure, what, least, most in AIMS:
        if (value := medians.get(shape, {}).get(OURS, {}).get(figure)) is not None:
            missed = value < least if least else value > most
            verdicts.append(Verdict(f"{what:<60}{value:>10.2f}   aim {least or most}: {'MISSED' if missed else 'ok'}",
                                    missed))
    return verdicts


def text(verdicts: Sequence[Verdict]) -> str:
    return "\n".join(verdict.text for verdict in verdicts)


def prepare(options: argparse.Namespace) -> Prepared:
    groups = [shapes.Group(("repair", "reads", *SIZES, "space"), measure, seconds, True, True)]
    return shapes.chosen(options.shapes, groups), [System(OURS, [str(options.cairn.resolve()), "server"])]


def rows_of(shape: str) -> list[Row]:
    return [Row("**objects of 4 KiB**", shape, "objects"), Row("disks", shape, "disks"),
            Row("PUTs a second", shape, "put_rate"), Row("their p99, ms", shape, "put_p99_us", MS),
            Row("the members' CPU for each, us", shape, "put_cpu_us"), Row("GETs a second", shape, "get_rate"),
            Row("their p99, ms", shape, "get_p99_us", MS), Row("the members' CPU for each, us", shape, "get_cpu_us"),
            Row("the members' CPU when idle, % of a core", shape, "idle_percent"),
            Row("metadata for each object, bytes", shape, "bytes_each"), Row("memory of a member, MB", shape, "rss_mb")]


TABLE = Table("disks", rows=[
    Row("**`cp` and `sync` of a disk, s**", "repair", "cp_s"),
    Row("its repair, s", "repair", "repair_s"),
    Row("its repair beside clients, s", "repair", "loaded_repair_s"),
    Row("their PUTs of 4 KiB meanwhile, % of the rate before", "repair", "put_share", 100),
    Row("their GETs of 4 MiB, likewise", "repair", "get_share", 100),
    Row("**until the space of replaced objects is back, s**", "space", "space_s"),
    Row("**GETs of 4 KiB a second with capped CPUs, one machine**", "reads", "small_1"),
    Row("three machines", "reads", "small_3"),
    Row("GETs of 4 MiB, one machine", "reads", "large_1"),
    Row("three machines", "reads", "large_3"),
    *rows_of("group-small"), *rows_of("group-large"),
])

MODE = Mode("disks", "repair, space, reads of three copies, and 20 and 100 disks; 4 minutes, as root; status 1 if an "
            "aim is missed", {"keys": 500_000, "large_mb": 1536.0, "rounds": 1, "seconds": 3.0, "warmup": 1.0},
            prepare, judge, text, tables=[TABLE])
