"""The file system: three members of Cairn beside MooseFS, each with three copies and two mounts, A and B.

One cluster of each system serves all shapes of a round. Both have their default flags for mounts.
"""

import argparse
import concurrent.futures
import contextlib
import io
import itertools
import os
import pathlib
import random
import shutil
import tarfile
import time
from typing import Callable, Iterator, Sequence

from . import goals, report, shapes
from .context import Context, Outcomes
from .errors import ShapeFailed, Skipped
from .loading import Figures
from .mode import Mode, Prepared, beside
from .mount_systems import Cairn, Moose, Mounted, run
from .page import MS, OURS, Row, Table

THEIRS = "moosefs"
DEFAULTS = {"systems": f"{THEIRS},{OURS}", "keys": 3000, "large_mb": 1024.0, "rounds": 1, "seconds": 3.0}
MOST_FILES = 20_000
FILES_IN_A_FOLDER = 25
BLOCK = 1 << 20
GOALS = [("untar", "rate", 4.0), ("synced-create", "rate", 2.0), ("stat", "rate", 5.0), ("find", "rate", 2.0),
         ("remove", "rate", 2.0), ("shared-folder", "rate", 3.0), ("hand-over", "rate", 1.5),
         ("write", "mb_per_s", 1.5), ("read", "mb_per_s", 1.2)]
# Cairn's own figures: shape, figure, and the least and the greatest value.
LIMITS = [("shared-folder", "share", 1 / 3, 1.0), ("shared-folder", "p99_us", 0.0, 50_000.0),
          ("hand-over", "stale", 0.0, 0.0), ("write", "p99_over_alone", 0.0, 2.0)]


def run_and_sync(folder: pathlib.Path, *command: str | pathlib.Path) -> None:
    run(*command)
    descriptor = os.open(folder, os.O_RDONLY)
    try:
        os.fsync(descriptor)
    finally:
        os.close(descriptor)


def put(path: str, data: bytes, synced: bool = False) -> None:
    descriptor = os.open(path, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o644)
    try:
        if data:
            os.write(descriptor, data)
        if synced:
            os.fsync(descriptor)
    finally:
        os.close(descriptor)


def once(system: Mounted, operations: float, work: Callable[[], object]) -> Figures:
    cpu, began = system.cpu_seconds(), time.perf_counter()
    work()
    return {"rate": operations / (time.perf_counter() - began),
            "cpu_us_per_op": (system.cpu_seconds() - cpu) * 1e6 / operations}


def latencies(seconds: float, step: Callable[[int], object]) -> list[float]:
    times = [time.perf_counter()]
    while times[-1] < times[0] + seconds:
        step(len(times))
        times.append(time.perf_counter())
    return [after - before for before, after in itertools.pairwise(times)]


def summary(*clients: list[float]) -> Figures:
    ordered = sorted(itertools.chain(*clients))
    return {"rate": len(ordered) / max(sum(each) for each in clients), "p50_us": ordered[len(ordered) // 2] * 1e6,
            "p99_us": ordered[len(ordered) * 99 // 100] * 1e6}


def files_of(options: argparse.Namespace) -> int:
    return int(min(options.keys, MOST_FILES))


def archive(context: Context, system: Mounted) -> pathlib.Path:
    """Sizes are as in a tree of sources: the median is 4 KiB, and the mean 11 KiB."""
    path, draw = system.folder / "tree.tar", random.Random(1)
    if not path.exists():
        with tarfile.open(path, "w") as tar:
            for number in range(files_of(context.options)):
                folder = number // FILES_IN_A_FOLDER
                entry = tarfile.TarInfo(f"part{folder // FILES_IN_A_FOLDER}/folder{folder}/file{number}.c")
                entry.size = min(int(draw.lognormvariate(8.3, 1.45)), BLOCK)
                tar.addfile(entry, io.BytesIO(draw.randbytes(entry.size)))
    return path


def unpack(context: Context, system: Mounted, name: str) -> Figures:
    tar, tree = archive(context, system), system.a / name
    tree.mkdir()
    return once(system, files_of(context.options), lambda: run_and_sync(tree, "tar", "-xf", tar, "-C", tree))


def untar(context: Context, system: Mounted) -> Figures:
    return unpack(context, system, "tree")


def find(context: Context, system: Mounted) -> Figures:
    if not (system.a / "tree").exists():
        untar(context, system)
    lines: list[str] = []
    figures = once(system, files_of(context.options),
                   lambda: lines.extend(run("find", system.b / "tree", "-type", "f", "-ls").splitlines()))
    if len(lines) != files_of(context.options):
        raise ShapeFailed(f"B has only {len(lines)} files")
    return figures


def remove(context: Context, system: Mounted) -> Figures:
    unpack(context, system, "doomed")
    return once(system, files_of(context.options), lambda: run_and_sync(system.a, "rm", "-r", system.a / "doomed"))


def synced_create(context: Context, system: Mounted) -> Figures:
    folder, data = system.a / "synced", random.randbytes(4096)
    folder.mkdir()
    return summary(latencies(context.options.seconds, lambda number: put(f"{folder}/{number}", data, synced=True)))


def stat(context: Context, system: Mounted) -> Figures:
    folder = system.a / "usr/include/linux"
    folder.mkdir(parents=True)
    paths = [f"{folder}/{number}.h" for number in range(100)]
    for path in paths:
        put(path, b"")
    rounds = latencies(context.options.seconds, lambda _: [os.stat(path) for path in paths])
    return {"rate": len(paths) * len(rounds) / sum(rounds)}


def create_in(prefix: str, seconds: float) -> list[float]:
    return latencies(seconds, lambda number: put(f"{prefix}{number}", b""))


def shared_folder(context: Context, system: Mounted) -> Figures:
    (system.a / "shared").mkdir()
    prefixes = [f"{system.a}/shared/a", f"{system.b}/shared/b"]
    with concurrent.futures.ProcessPoolExecutor(2) as pool:
        clients = list(pool.map(create_in, prefixes, [context.options.seconds] * 2))
    return {**summary(*clients), "share": min(map(len, clients)) / sum(map(len, clients))}


def hand_over(context: Context, system: Mounted) -> Figures:
    """B reads once after each replacement. A stale result counts as an operation too."""
    (system.a / "handed").mkdir()
    stale = 0

    def step(number: int) -> None:
        nonlocal stale
        data, seen = b"%4096d" % number, b""
        put(f"{system.a}/handed/new", data)
        os.rename(f"{system.a}/handed/new", f"{system.a}/handed/file")
        with contextlib.suppress(OSError):
            seen = (system.b / "handed/file").read_bytes()
        stale += seen != data
    return {**summary(latencies(context.options.seconds, step)), "stale": stale}


def blocks(context: Context) -> Iterator[bytearray]:
    block = bytearray(random.Random(1).randbytes(BLOCK))
    for number in range(int(context.options.large_mb)):
        block[:8] = number.to_bytes(8, "little")
        yield block


def fill(context: Context, path: pathlib.Path) -> None:
    with open(path, "wb", buffering=0) as file:
        for block in blocks(context):
            file.write(block)
        os.fsync(file.fileno())


def in_bytes(figures: Figures) -> Figures:
    return {"mb_per_s": figures["rate"] * BLOCK / 1e6, "cpu_us_per_op": figures["cpu_us_per_op"]}


def write(context: Context, system: Mounted) -> Figures:
    figures = in_bytes(once(system, int(context.options.large_mb), lambda: fill(context, system.a / "large")))
    if context.system.name != OURS:
        return figures
    puts = ["put", "--connections=1", "--streams=1"]
    alone = context.load(system, puts)
    with context.begin_load(system, puts) as load:
        while load.process.poll() is None:
            fill(context, system.a / "noise")
        return {**figures, "p99_over_alone": load.finish()["p99_us"] / alone["p99_us"]}


def read(context: Context, system: Mounted) -> Figures:
    """B has never seen the file. The servers may have it in the kernel's cache."""
    if not (system.a / "large").exists():
        fill(context, system.a / "large")

    def compare() -> None:
        seen = bytearray(BLOCK)
        with open(system.b / "large", "rb", buffering=0) as file:
            if not all(file.readinto(seen) == BLOCK and seen == block for block in blocks(context)):
                raise ShapeFailed("B reads other bytes than A has written")
    return in_bytes(once(system, int(context.options.large_mb), compare))


SHAPES = {"untar": untar, "find": find, "synced-create": synced_create, "stat": stat, "shared-folder": shared_folder,
          "hand-over": hand_over, "remove": remove, "write": write, "read": read}


def measure(context: Context, wanted: Sequence[str]) -> Outcomes:
    if os.geteuid() != 0 or not os.path.exists("/dev/fuse"):
        raise Skipped("it needs root and /dev/fuse")
    kind = Cairn if context.system.name == OURS else Moose
    with kind(context.system, context.options.disk.resolve(), context.options.ports) as system:
        for shape in wanted:
            try:
                yield shape, SHAPES[shape](context, system)
            except (ShapeFailed, OSError) as failure:
                yield shape, ShapeFailed(str(failure))


def seconds(options: argparse.Namespace, wanted: Sequence[str]) -> float:
    takes = {"untar": files_of(options) / 600, "remove": files_of(options) / 400, "write": options.large_mb / 80}
    return float(5 + sum(takes.get(shape, options.seconds) for shape in wanted))


def judge(runs: dict[str, dict[str, list[Figures]]]) -> list[goals.Verdict]:
    verdicts, medians = goals.judge(GOALS, "MooseFS", runs), report.medians_of(runs)
    for shape, figure, least, most in LIMITS:
        if (value := medians.get(shape, {}).get(OURS, {}).get(figure)) is not None:
            goal = f"at least {report.number(least)}" if least else f"at most {report.number(most)}"
            verdicts.append(goals.Verdict(f"{shape}, {figure}: {report.number(value)}; the goal is {goal}",
                                          not least <= value <= most))
    return verdicts


GROUPS = [shapes.Group(tuple(SHAPES), measure, seconds, True, True)]

TABLE = Table("mount", peer="MooseFS", rows=[
    Row("**untar on A, then `fsync`, files a second**", "untar", "rate"),
    Row("CPU for each, us", "untar", "cpu_us_per_op"),
    Row("**create, write 4 KiB and `fsync`, a second**", "synced-create", "rate"),
    Row("**`stat` of a known path, a second**", "stat", "rate"),
    Row("**first `find -ls` on B, files a second**", "find", "rate"),
    Row("**`rm -r` on A, files a second**", "remove", "rate"),
    Row("**A and B create in one directory, a second**", "shared-folder", "rate"),
    Row("p99, ms", "shared-folder", "p99_us", MS),
    Row("**A replaces a file and B reads it, a second**", "hand-over", "rate"),
    Row("old, empty or missing files among these", "hand-over", "stale"),
    Row("**sequential write with `fsync`, MB/s**", "write", "mb_per_s"),
    Row("**first read on B, MB/s**", "read", "mb_per_s"),
])


def versions() -> dict[str, str]:
    return {THEIRS: report.first_line("mfsmaster", "-v")} if shutil.which("mfsmaster") else {}


def prepare(options: argparse.Namespace) -> Prepared:
    # The systems start their own programs. This one only has to know --version.
    return shapes.chosen(options.shapes, GROUPS), beside(options, THEIRS, lambda: ["mount"])


MODE = Mode("mount", f"compare with MooseFS, as root, in the shapes {', '.join(SHAPES)}; --keys counts files; "
            "status 1 if a goal is missed", DEFAULTS, prepare, judge, goals.table, pair=(THEIRS, OURS),
            shows_medians=True, versions=versions, tables=[TABLE])
