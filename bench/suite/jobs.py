"""Jobs: the local runner beside GNU sort, a pipeline and dask; and a cluster beside the local runner.

The system "other" is whatever a shape compares with. All runs of a job must give the same output. CPU is that of every
process that this one has started, so it includes the mappers and reducers.
"""

import argparse
import array
import contextlib
import ctypes
import hashlib
import itertools
import multiprocessing
import os
import pathlib
import random
import re
import resource
import shutil
import statistics
import string
import subprocess
import tempfile
import threading
import time
from typing import Iterator, Sequence

from local_cluster import Process

from . import goals, report, s3, shapes
from .context import Context, Outcomes
from .errors import ShapeFailed
from .loading import Figures
from .mode import Mode, Prepared, Runs, beside
from .page import OURS, Row, Table
from .processes import Member

OTHER = "other"
DEFAULTS = {"systems": f"{OTHER},{OURS}", "large_mb": 2048.0, "limit_mb": 256.0, "rounds": 1}
WORDS, WORDS_IN_LINE = 86_446, 12
PATIENCE_S = 3600
LINE_RUNS = 9  # of a job of one line, of which the median counts
SORT = ["-io", "keyonlytext", "-mapper", "cat", "-reducer", "cat"]
COUNT = ["-mapper", r"tr -s ' ' '\n'", "-reducer", "uniq -c"]
JOBS = {"sort": SORT, "sort-large": SORT, "count": COUNT, "line": COUNT}
# Each shape's job.
LOCAL = {"sort": "sort", "count": "count", "count-dask": "count", "line": "line", "sort-large": "sort-large"}
CLUSTER = {"cluster-line": "line", "cluster-sort": "sort", "cluster-count": "count", "cluster-loss": "count"}
GOALS = [("sort", "cpu_s", 1.0), ("sort-large", "cpu_s", 1.0), ("count", "cpu_s", 1 / 3), ("count", "wall_s", 1.0),
         ("count-dask", "cpu_s", 1.0), ("count-dask", "wall_s", 1.0), ("cluster-sort", "cpu_s", 2.0),
         ("cluster-count", "cpu_s", 2.0), ("cluster-loss", "cpu_s", 3.0)]
BOUNDS = [("line", "wall_s", 0.1), ("cluster-line", "wall_s", 1.0), ("sort-large", "share_of_limit", 1.0)]
DEBIAN_PYTHON = "/usr/bin/python3"
DASK_COUNT = """
import sys, dask.bag
words = dask.bag.read_text(sys.argv[1], blocksize="16MiB").map(str.split).flatten()
for word, count in sorted(words.frequencies().compute()):
    print(count, word)
"""


def write_text(path: pathlib.Path, size: int, uses: int, seed: int = 1) -> None:
    """Lines of 12 words, which are drawn by Zipf's law. To save time, the drawn words may be used
    several times, each time with other line ends."""
    rng = random.Random(seed)
    known: dict[bytes, None] = {}
    while len(known) < WORDS:
        known["".join(rng.choices(string.ascii_lowercase, k=rng.randint(2, 10))).encode()] = None
    # To draw from a table with random bits is several times faster than random.choices.
    sums = list(itertools.accumulate((1 / rank for rank in range(1, WORDS + 1)), initial=0.0))
    ends = [round(each / sums[-1] * (1 << 21)) for each in sums]
    table = [word for word, begin, end in zip(known, ends, ends[1:]) for _ in range(begin, end)]
    batch = WORDS_IN_LINE * 1024
    mask = int.from_bytes(array.array("I", [len(table) - 1] * batch).tobytes(), "little")
    with open(path, "wb") as file:
        while file.tell() < size:
            places = array.array("I", (rng.getrandbits(32 * batch) & mask).to_bytes(4 * batch, "little"))
            words = list(map(table.__getitem__, places))
            for first in range(uses):
                lines = zip(*[iter(words[first:])] * WORDS_IN_LINE)
                file.write(b"\n".join(map(b" ".join, lines)) + b"\n")
        file.flush()
        os.fsync(file.fileno())


def cpu_of_descendants() -> float:
    """Seconds so far, of those that run and those that have ended."""
    children: dict[int, list[tuple[int, int]]] = {}
    for stat in pathlib.Path("/proc").glob("[0-9]*/stat"):
        with contextlib.suppress(OSError):  # it may just have ended
            fields = stat.read_bytes().rpartition(b")")[2].split()
            children.setdefault(int(fields[1]), []).append((int(stat.parent.name), sum(map(int, fields[11:15]))))

    def ticks_below(parent: int) -> int:
        return sum(ticks + ticks_below(pid) for pid, ticks in children.get(parent, []))
    ended = resource.getrusage(resource.RUSAGE_CHILDREN)
    return ended.ru_utime + ended.ru_stime + ticks_below(os.getpid()) / os.sysconf("SC_CLK_TCK")


def adopt_orphans() -> None:
    """A sandbox ends before its last process does. That one's CPU would go to init, and not be counted."""
    set_child_subreaper = 36
    if ctypes.CDLL(None).prctl(set_child_subreaper, 1, 0, 0, 0) != 0:
        raise ShapeFailed("cannot adopt the processes of sandboxes")


class Workspace:
    """The inputs, which are made when first needed, and what each job's output must be."""

    def __init__(self, options: argparse.Namespace) -> None:
        self.options = options
        self.folder = pathlib.Path(options.stack.enter_context(
            tempfile.TemporaryDirectory(prefix="bench-jobs-", dir=options.disk))).resolve()
        self.variables = {"PATH": os.environ["PATH"], "LC_ALL": "C", "TMPDIR": str(self.folder)}
        self.digests: dict[str, str] = {}
        adopt_orphans()

    def input_of(self, job: str) -> pathlib.Path:
        path = self.folder / {"line": "line", "sort-large": "large"}.get(job, "text")
        if job == "line":
            path.write_text("a job of one line\n", encoding="utf-8")
        elif not path.exists():
            size, uses = ((self.options.large_mb * (1 << 20), WORDS_IN_LINE) if job == "sort-large" else
                          (self.options.text_mb * 1e6, 1))
            # In another process, because a child's peak memory starts at its parent's.
            writer = multiprocessing.Process(target=write_text, args=(path, int(size), uses))
            writer.start()
            writer.join()
            if writer.exitcode != 0:
                raise ShapeFailed(f"cannot write {path}")
        return path

    def run(self, command: Sequence[str], **variables: str) -> Figures:
        """Its stdout goes to the file "stdout". The peak is that of the largest process."""
        with open(self.folder / "stdout", "wb") as out, open(self.folder / "stderr", "w+b") as errors:
            cpu, began = cpu_of_descendants(), time.monotonic()
            with subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=out, stderr=errors, cwd=self.folder,
                                  env={**self.variables, **variables}) as process:
                watchdog = threading.Timer(PATIENCE_S, process.terminate)
                watchdog.daemon = True
                watchdog.start()
                _, status, usage = os.wait4(process.pid, 0)
                wall_s, process.returncode = time.monotonic() - began, os.waitstatus_to_exitcode(status)
                watchdog.cancel()
            if status != 0:
                errors.seek(0)
                raise ShapeFailed(f"{command[0]} ended with {process.returncode}: "
                                  f"{errors.read()[-1500:].decode(errors='replace')}")
        return {"cpu_s": cpu_of_descendants() - cpu, "wall_s": wall_s, "peak_rss_mb": usage.ru_maxrss * 1024 / 1e6,
                "share_of_limit": usage.ru_maxrss / 1024 / self.options.limit_mb}

    def check(self, job: str, name: str) -> None:
        """Compares and removes an output. The programs put different blanks around their counts."""
        with open(self.folder / name, "rb") as file:
            digest = (hashlib.file_digest(file, "sha1") if JOBS[job] is SORT else
                      hashlib.sha1(b" ".join(file.read().split()))).hexdigest()
        (self.folder / name).unlink()
        if self.digests.setdefault(job, digest) != digest:
            raise ShapeFailed("the output differs from that of the job's first run")

    def job_command(self, job: str, source: str, target: str) -> list[str]:
        return [str(self.options.cairn.resolve()), "job", "run", "-input", source, "-output", target, *JOBS[job]]

    def run_local(self, job: str) -> Figures:
        command = self.job_command(job, self.input_of(job).name, "out")
        if JOBS[job] is SORT:  # as GNU sort below: two threads, whose buffers leave some of the limit
            command += ["-Dmapreduce.local.map.tasks.maximum=2",
                        f"-Dmapreduce.task.io.sort.mb={int(self.options.limit_mb * 0.4)}"]
        shutil.rmtree(self.folder / "out", ignore_errors=True)
        figures = self.run(command)
        self.check(job, "out/part-00000")
        return figures

    def run_other(self, shape: str) -> Figures:
        job = LOCAL[shape]
        source = self.input_of(job).name
        if shape == "count-dask":
            figures = self.run([DEBIAN_PYTHON, "-c", DASK_COUNT, source])
        elif JOBS[job] is SORT:
            figures = self.run(["sort", "--parallel=2", f"-S{int(self.options.limit_mb * 0.97)}M", source])
        else:
            figures = self.run(["sh", "-c", rf"tr -s ' ' '\n' <{source} | sort --parallel=2 -S1G | uniq -c"])
        self.check(job, "stdout")
        return figures


class Workers(s3.Store):
    """Three members, each with a worker."""

    def __init__(self, context: Context, workspace: Workspace) -> None:
        super().__init__(context.system, context.options.disk.resolve(), context.options.ports)
        self.workspace, self.key, self.outputs = workspace, ["", ""], itertools.count()
        self.workers = [Member(f"w{i}", [self.system.command[0], "worker", f"--token=w{i}.token"], "", "", self.folder)
                        for i in range(self.SIZE)]
        self.took_s: dict[str, float] = {}

    def command(self, *arguments: str) -> str:
        self.workspace.run([self.system.command[0], *arguments, f"--endpoints={self.addresses[0][0]}"])
        return (self.workspace.folder / "stdout").read_text(encoding="utf-8")

    def add_key(self) -> str:
        self.key = re.findall(r"^export AWS_\w+=(\S+)$", self.command("key", "add", "bench", "--jobs"), re.MULTILINE)
        return ":".join(self.key)

    def start(self) -> None:
        super().start()
        for worker in self.workers:
            self.command("node", "add", worker.name, f"--token={self.folder}/{worker.name}.token")
            worker.start()
        self.wait(lambda: all("ready for tasks" in each.log_tail() or each.process.poll() for each in self.workers),
                  "joined by their workers")
        if ended := [each for each in self.workers if each.process.poll()]:
            raise ShapeFailed(f"a worker has ended: {ended[0].log_tail()}")
        self.request("", "-XPUT")

    def processes(self) -> list[Process]:
        return [*self.workers, *super().processes()]

    def request(self, path: str, *flags: str) -> None:
        self.workspace.run(["curl", "-sS", "--fail", "--aws-sigv4", "aws:amz:us-east-1:s3",
                            "--user", ":".join(self.key),
                            "-H", "x-amz-content-sha256: UNSIGNED-PAYLOAD", *flags,
                            f"http://{self.members[0].client}/bench{path}"])

    def variables(self) -> dict[str, str]:
        """For `cairn job run`."""
        return {"AWS_ACCESS_KEY_ID": self.key[0], "AWS_SECRET_ACCESS_KEY": self.key[1], "AWS_REGION": "us-east-1",
                "AWS_ENDPOINT_URL": f"http://{self.members[0].client}", "AWS_EC2_METADATA_DISABLED": "true"}

    def run_job(self, shape: str) -> Figures:
        job, target = CLUSTER[shape], f"out{next(self.outputs)}"
        source = self.workspace.input_of(job)
        if job not in self.took_s:
            self.request(f"/{job}", "-T", str(source))
            self.settle()
        # The loss comes amid the maps, when the worker has the output of some.
        loss = threading.Timer(self.took_s.get(job, 1) / 3, self.workers[0].kill)
        if shape == "cluster-loss":
            loss.start()
        figures = self.workspace.run(self.workspace.job_command(job, f"s3://bench/{job}", f"s3://bench/{target}"),
                                     **self.variables())
        loss.cancel()
        if shape == "cluster-loss" and self.workers[0].process.returncode is None:
            raise ShapeFailed("the job has ended before the worker was killed")
        self.took_s[job] = figures["wall_s"]
        if job != "line":  # the work that it leaves behind counts too
            cpu = cpu_of_descendants()
            self.settle()
            figures["cpu_s"] += cpu_of_descendants() - cpu
        self.request(f"/{target}/part-00000")
        self.workspace.check(job, "stdout")
        return figures


def measure(context: Context, wanted: Sequence[str]) -> Outcomes:
    options, ours = context.options, context.system.name == OURS
    if not hasattr(options, "workspace"):
        options.workspace = Workspace(options)
    workspace: Workspace = options.workspace
    with contextlib.ExitStack() as stack:
        cluster = stack.enter_context(Workers(context, workspace)) if ours and wanted[0] in CLUSTER else None

        def runs(shape: str) -> Iterator[Figures]:
            job = {**LOCAL, **CLUSTER}[shape]
            for _ in range(LINE_RUNS if job == "line" else 1):
                yield (cluster.run_job(shape) if cluster else
                       workspace.run_local(job) if ours or shape in CLUSTER else workspace.run_other(shape))

        for shape in wanted:
            try:
                figures = list(runs(shape))
            except ShapeFailed as failure:
                yield shape, failure
                continue
            # Elsewhere the largest process says little, or is smaller than this one.
            keys = ["cpu_s", "wall_s", *(["peak_rss_mb", "share_of_limit"] if shape.startswith("sort") else [])]
            yield shape, {key: statistics.median(each[key] for each in figures) for key in keys}


def seconds(options: argparse.Namespace, wanted: Sequence[str]) -> float:
    return float(sum(options.large_mb / 60 if shape == "sort-large" else 2 + options.text_mb / 30 for shape in wanted))


def judge(runs: Runs) -> list[goals.Verdict]:
    ours = {shape: systems[OURS] for shape, systems in report.medians_of(runs).items() if OURS in systems}
    return [*goals.judge(GOALS, OTHER, runs),
            *(goals.Verdict(f"{shape}, {figure}: {ours[shape][figure]:.2f}; the goal is {bound:.2f}",
                            ours[shape][figure] > bound) for shape, figure, bound in BOUNDS if shape in ours)]


GROUPS = [shapes.Group(tuple(names), measure, seconds, True, True) for names in (LOCAL, CLUSTER)]

TABLE = Table("jobs", between={"the other": OTHER, "Cairn": OURS}, rows=[
    Row("**a sort of 204 MB beside GNU sort,** CPU s", "sort", "cpu_s"),
    Row("time, s", "sort", "wall_s"),
    Row("peak memory, MB", "sort", "peak_rss_mb"),
    Row("**the same with 2 GiB,** CPU s", "sort-large", "cpu_s"),
    Row("time, s", "sort-large", "wall_s"),
    Row("peak memory, MB", "sort-large", "peak_rss_mb"),
    Row("**a word count beside `tr`, `sort` and `uniq -c`,** CPU s", "count", "cpu_s"),
    Row("time, s", "count", "wall_s"),
    Row("time for one line, s", "line", "wall_s"),
    Row("**the word count beside dask,** CPU s", "count-dask", "cpu_s"),
    Row("time, s", "count-dask", "wall_s"),
    Row("**a cluster beside the local runner:** the sort, CPU s", "cluster-sort", "cpu_s"),
    Row("the word count, CPU s", "cluster-count", "cpu_s"),
    Row("the same if a worker is killed", "cluster-loss", "cpu_s"),
])


def prepare(options: argparse.Namespace) -> Prepared:
    return shapes.chosen(options.shapes, GROUPS), beside(options, OTHER, lambda: ["sort"])


MODE = Mode("jobs", f"compare jobs with GNU sort and dask, in the shapes {', '.join([*LOCAL, *CLUSTER])}; "
            "status 1 if a goal is missed", DEFAULTS, prepare, judge, goals.table, pair=(OTHER, OURS),
            shows_medians=True, tables=[TABLE])
