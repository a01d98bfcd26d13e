"""Jobs: the local runner beside one pipeline of GNU's tools, and a cluster with three workers."""

import collections
import functools
import gzip
import shutil
from typing import Any, Sequence

from .. import jobs
from ..page import OURS
from .objects import Bucket
from .rows import KIB, Group, Site, Trial, Work, expect, need

GNU = "GNU's tools"
TEXT_BYTES = 20_000_000
PIPELINES = {"count": r"tr -s ' ' '\n' | sort -S1G | uniq -c", "sort": "sort -S1G"}


class Inputs:
    def __init__(self, site: Site, ours: bool = True) -> None:
        self.site, self.ours = site, ours

    @functools.cached_property
    def text(self) -> bytes:
        jobs.write_text(self.site.folder / "text", self.site.size(TEXT_BYTES), 1, self.site.options.seed)
        return (self.site.folder / "text").read_bytes()

    def pieces(self, count: int, size: int) -> list[bytes]:
        """Of whole lines, with about that many bytes each."""
        ends = [self.text.find(b"\n", number * size) + 1 or len(self.text) for number in range(1, count + 1)]
        return [self.text[begin:end] for begin, end in zip([0, *ends], ends)]


@functools.lru_cache(1)
def right_output(job: str, text: bytes) -> list[bytes]:
    """Its words, because the programs put different blanks around their counts."""
    if job == "sort":
        return b" ".join(sorted(text.splitlines())).split()
    return [each for word, count in sorted(collections.Counter(text.split()).items()) for each in (b"%d" % count, word)]


def local(job: str, files: int, size: int, *flags: str, zipped: bool = False) -> Work[Inputs]:
    def work(inputs: Inputs, trial: Trial) -> None:
        pieces = inputs.pieces(trial.size(files), trial.size(size) if files == 1 else size)
        source, target = inputs.site.folder / "in", inputs.site.folder / "out"
        if trial.number == 0:
            shutil.rmtree(source, ignore_errors=True)
            source.mkdir()
            for number, piece in enumerate(pieces):
                (source / f"{number}{'.gz' * zipped}").write_bytes(gzip.compress(piece, 1) if zipped else piece)
            inputs.site.execute(["sync", "--file-system", source])
        shutil.rmtree(target, ignore_errors=True)
        # A job's output is durable at its end, so the pipeline's must be too.
        pipeline = f"mkdir out; {'z' * zipped}cat in/* | {PIPELINES[job]} >out/part-00000; sync out/* out"
        trial.command([inputs.site.cairn, "job", "run", "-input", "in", "-output", "out", *jobs.JOBS[job], *flags]
                      if inputs.ours else ["sh", "-ec", pipeline])
        expect("the output", (target / "part-00000").read_bytes().split(), right_output(job, b"".join(pieces)))
    return work


LOCAL = Group[Inputs]("jobs", "a local job", {OURS: Inputs, GNU: lambda site: Inputs(site, ours=False)}, 5)
LOCAL.add("line", "a word count of one line", local("count", 1, 1))
LOCAL.add("files", "a word count of 5,000 files of 1 KiB", local("count", 5000, KIB), aim=4, runs=1)
LOCAL.add("combined", "a word count of 5,000 files, combined",
          local("count", 5000, KIB, "-Dcairn.input.combine=true"), aim=0.4)
LOCAL.add("count", "a word count of 20 MB", local("count", 1, TEXT_BYTES), runs=1)
LOCAL.add("gzip", "a word count of 20 MB in 20 gzip files", local("count", 20, TEXT_BYTES // 20, zipped=True), runs=1)
LOCAL.add("sort", "a sort of 20 MB", local("sort", 1, TEXT_BYTES))


class Workers(Inputs):
    def __init__(self, site: Site) -> None:
        need("bwrap", "curl")
        super().__init__(site)
        self.cluster = site.stack.enter_context(jobs.Workers(site, jobs.Workspace(site.options)))
        self.bucket = Bucket(site, self.cluster, create=False)


def on_cluster(files: int, size: int) -> Work[Workers]:
    def work(workers: Workers, trial: Trial) -> None:
        pieces: Sequence[bytes] = workers.pieces(trial.size(files), trial.size(size) if files == 1 else size)
        bucket, source = workers.bucket, f"in-{files}-{size}"
        if trial.number == 0:
            bucket.send(*(bucket.upload(f"/{source}/{number}", piece) for number, piece in enumerate(pieces)))
        trial.command([workers.site.cairn, "job", "run", "-input", f"s3://bench/{source}",
                       "-output", f"s3://bench/{trial.name}", *jobs.COUNT], 1, **workers.cluster.variables())
        expect("the output", bucket.send(bucket.request(f"/{trial.name}/part-00000")).split(),
               right_output("count", b"".join(pieces)))
    return work


CLUSTER = Group("workers", "a job on a cluster", {OURS: Workers}, 10)
CLUSTER.add("line", "a word count of one line", on_cluster(1, 1))
CLUSTER.add("objects", "a word count of 300 objects of 1 KiB", on_cluster(300, KIB), aim=0.95)
CLUSTER.add("count", "a word count of 20 MB", on_cluster(1, TEXT_BYTES))

GROUPS: list[Group[Any]] = [LOCAL, CLUSTER]
