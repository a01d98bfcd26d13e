"""A cgroup for each member, made by hand, with version 1 or 2 of cgroups."""

import contextlib
import itertools
import os
import pathlib
from typing import Self, Sequence

from .errors import Skipped
from .processes import Enter, Member

ROOT = pathlib.Path("/sys/fs/cgroup")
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
        """Into those files that this version has."""
        for group, (file, value) in itertools.product(self.groups, values.items()):
            if (group / file).exists():
                (group / file).write_text(value, encoding="utf-8")

    def hold(self, members: Sequence[Member]) -> None:
        """Gives each of the members its own group."""
        for group, member in zip(self.groups, members):
            member.enter = entrance(group)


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
