"""A cgroup for each member, made by hand, with version 1 or 2 of cgroups."""

import contextlib
import itertools
import os
import pathlib
from typing import Iterator, Self, Sequence

from .errors import Skipped
from .processes import Enter, Member

ROOT = pathlib.Path("/sys/fs/cgroup")
CPU_FILES = ("cpu.cfs_quota_us", "cpu.max")
PERIOD_US = 20_000
NUMBERS = itertools.count()


class Groups:
    """They are gone at the end. A group of the controller has one of the `files`."""

    def __init__(self, controller: str, count: int, files: Sequence[str]) -> None:
        self.groups = [make(controller, files) for _ in range(count)]

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        for group in self.groups:
            with contextlib.suppress(OSError):
                group.rmdir()

    def write(self, values: dict[str, str]) -> None:
        for group in self.groups:
            write(group, values)

    def hold(self, members: Sequence[Member]) -> None:
        """Gives each of the members its own group."""
        for group, member in zip(self.groups, members):
            member.enter = entrance(group)


def write(group: pathlib.Path, values: dict[str, str]) -> None:
    """Into those files that this version has."""
    for file, value in values.items():
        if (group / file).exists():
            (group / file).write_text(value, encoding="utf-8")


def cpu_quota(share: float) -> dict[str, str]:
    """What to write for this share of a core."""
    quota = max(1000, int(share * PERIOD_US))
    return {"cpu.cfs_period_us": str(PERIOD_US), "cpu.cfs_quota_us": str(quota), "cpu.max": f"{quota} {PERIOD_US}"}


@contextlib.contextmanager
def capped_thread(parent: pathlib.Path, thread: int, share: float) -> Iterator[None]:
    """Meanwhile a thread of the process in `parent` gets at most this share of a core."""
    group = parent / str(thread)
    threads = "tasks" if (parent / "tasks").exists() else "cgroup.threads"
    try:
        try:
            group.mkdir()
            write(group, {"cgroup.type": "threaded"})
            write(parent, {"cgroup.subtree_control": "+cpu"})
            write(group, {**cpu_quota(share), threads: str(thread)})
        except OSError as why:
            raise Skipped(f"a thread cannot get a cgroup of its own: {why}") from why
        yield
    finally:
        with contextlib.suppress(OSError):
            for each in (group / threads).read_text(encoding="utf-8").split():  # it may have started others
                with contextlib.suppress(ProcessLookupError):
                    write(parent, {threads: each})
            group.rmdir()


def make(controller: str, files: Sequence[str]) -> pathlib.Path:
    for root in (ROOT / controller, ROOT):
        group = root / f"cairn-bench-{os.getpid()}-{next(NUMBERS)}"
        try:
            group.mkdir()
        except OSError:
            continue
        if any((group / file).exists() for file in files):
            return group
        group.rmdir()
    raise Skipped(f"no {controller} cgroup can be made under {ROOT}")


def entrance(group: pathlib.Path) -> Enter:
    """Puts the process that calls it into the group."""
    def enter() -> None:
        (group / "cgroup.procs").write_text(str(os.getpid()), encoding="utf-8")
    return enter
