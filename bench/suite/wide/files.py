"""A mount beside MooseFS, or beside the local disk where the kernel's cache should answer. mount.py describes them."""

import fcntl
import functools
import mmap
import os
import pathlib
import random
import shutil
import time
from typing import Any

from .. import mount_systems
from ..errors import Skipped
from ..mount import put
from ..page import OURS
from .rows import KIB, MIB, Command, Group, Site, Trial, Work, expect

MOOSEFS, LOCAL = "MooseFS", "the local disk"
GIT = ["git", "-c", "user.name=bench", "-c", "user.email=bench@localhost", "-c", "gc.auto=0"]


def sources(draw: random.Random, count: int) -> dict[str, bytes]:
    """Sizes are as in a tree of sources: the median is 4 KiB, and the mean 11 KiB."""
    return {f"folder{number // 25}/{draw.getrandbits(32):x}-{number}.c":
            draw.randbytes(min(int(draw.lognormvariate(8.3, 1.45)), MIB)) for number in range(count)}


def write_tree(top: pathlib.Path, tree: dict[str, bytes]) -> None:
    for name, data in tree.items():
        (top / name).parent.mkdir(parents=True, exist_ok=True)
        (top / name).write_bytes(data)


def read_tree(top: pathlib.Path) -> dict[str, bytes]:
    return {str(path.relative_to(top)): path.read_bytes() for path in top.glob("folder*/*")}


def synced(folder: pathlib.Path, *command: str | pathlib.Path) -> Command:
    """Runs the command, and then `fsync` on the folder."""
    return ["sh", "-ec", '"$@"; exec sync "$0"', folder, *command]


class Mounts:
    """Two mounts of one file system."""

    def __init__(self, site: Site, kind: type[mount_systems.Mounted] | None) -> None:
        self.site, self.a, self.b = site, site.folder, site.folder
        if kind:
            if os.geteuid() != 0 or not os.path.exists("/dev/fuse"):
                raise Skipped("it needs root and /dev/fuse")
            mounted = site.stack.enter_context(site.make(kind))
            self.a, self.b = mounted.a, mounted.b
            put(f"{self.a}/first", bytes(MIB), synced=True)  # it waits until the disks are ready

    def folder(self, trial: Trial) -> pathlib.Path:
        (self.a / trial.name).mkdir()
        return self.a / trial.name

    def repository(self, count: int) -> tuple[pathlib.Path, dict[str, bytes]]:
        """On the local disk, with its files."""
        top, tree = self.site.folder / f"git{count}", sources(self.site.random("git"), self.site.size(count))
        if not top.exists():
            write_tree(top, tree)
            for words in ["init"], ["add", "."], ["commit", "-m", "all"], ["repack", "-ad"]:
                self.site.execute([*GIT, "-C", top, *words])
        return top, tree

    @functools.cached_property
    def large(self) -> bytes:
        """The bytes of the local file `large`."""
        data = self.site.random("large").randbytes(self.site.size(128) * MIB)
        (self.site.folder / "large").write_bytes(data)
        return data

    def copy_of_large(self, trial: Trial) -> str:
        """B has never seen it."""
        put(f"{self.a}/{trial.name}", self.large, synced=True)
        return trial.name


def appends(size: int) -> Work[Mounts]:
    def work(mounts: Mounts, trial: Trial) -> None:
        pieces = [trial.random.randbytes(size) for _ in range(trial.size(100))]
        with open(mounts.a / trial.name, "ab", buffering=0) as file, trial.timed(len(pieces)):
            for piece in pieces:
                file.write(piece)
                os.fsync(file.fileno())
        expect("the file on B", (mounts.b / trial.name).read_bytes(), b"".join(pieces))
    return work


def turns(mounts: Mounts, trial: Trial) -> None:
    lines = [trial.random.randbytes(100) for _ in range(trial.size(100))]
    put(f"{mounts.a}/{trial.name}", b"")
    with trial.timed(len(lines)):
        for number, line in enumerate(lines):
            with open((mounts.a, mounts.b)[number % 2] / trial.name, "ab", buffering=0) as file:
                fcntl.flock(file, fcntl.LOCK_EX)
                file.write(line)
    last = (mounts.b, mounts.a)[len(lines) % 2]  # MooseFS lets the other one keep the old size for a second
    expect("the file", (last / trial.name).read_bytes(), b"".join(lines))


def creates(mounts: Mounts, trial: Trial) -> None:
    folder = mounts.folder(trial)
    files = {f"{number}": trial.random.randbytes(4 * KIB) for number in range(trial.size(50))}
    with trial.timed(len(files)):
        for name, data in files.items():
            put(f"{folder}/{name}", data, synced=True)
    expect("the files on B", {path.name: path.read_bytes() for path in (mounts.b / trial.name).iterdir()}, files)


def shared_folder(mounts: Mounts, trial: Trial) -> None:
    folder, count = mounts.folder(trial), trial.size(100)
    mounts.site.execute(["sync", folder])
    names = [[f"{side}{number}" for number in range(count)] for side in "ab"]
    script = (f"(cd {folder}; touch {' '.join(names[0])}) & "
              f"(cd {mounts.b / trial.name}; touch {' '.join(names[1])}); wait $!")
    trial.command(["sh", "-ec", script], 2 * count)
    expect("the names", sorted(os.listdir(folder)), sorted(names[0] + names[1]))


def renames(mounts: Mounts, trial: Trial) -> None:
    folder, count = mounts.folder(trial), trial.size(500)
    put(f"{folder}/0", b"")
    descriptor = os.open(folder, os.O_RDONLY)
    with trial.timed(count):
        for number in range(count):
            os.rename(f"{folder}/{number}", f"{folder}/{number + 1}")
        os.fsync(descriptor)
    os.close(descriptor)
    expect("the names on B", os.listdir(mounts.b / trial.name), [str(count)])


def untar(mounts: Mounts, trial: Trial) -> None:
    (top, tree), folder = mounts.repository(200), mounts.folder(trial)
    mounts.site.execute(["tar", "-cf", "tree.tar", "--exclude=.git", "-C", top, "."])
    trial.command(synced(folder, "tar", "-xf", "tree.tar", "-C", folder))
    expect("the tree on B", read_tree(mounts.b / trial.name), tree)


def clone(mounts: Mounts, trial: Trial) -> None:
    top, tree = mounts.repository(200)
    trial.command(synced(mounts.a, *GIT, "clone", "--no-hardlinks", top, mounts.a / trial.name))
    expect("the tree on B", read_tree(mounts.b / trial.name), tree)


def empty_tree(mounts: Mounts, trial: Trial) -> list[str]:
    names = list(sources(trial.random, trial.size(500)))
    write_tree(mounts.a / trial.name, dict.fromkeys(names, b""))
    mounts.site.execute(["sync", mounts.a / trial.name])
    return sorted(names)


def disk_usage(mounts: Mounts, trial: Trial) -> None:
    names = empty_tree(mounts, trial)
    told = trial.command(["du", "--all", mounts.b / trial.name]).decode().split()
    expect("the files", sorted(word.partition(f"/{trial.name}/")[2] for word in told if word.endswith(".c")), names)


def remove(mounts: Mounts, trial: Trial) -> None:
    empty_tree(mounts, trial)
    trial.command(synced(mounts.a, "rm", "-r", mounts.a / trial.name))
    expect("whether B has the tree", (mounts.b / trial.name).exists(), False)


def copy_in(mounts: Mounts, trial: Trial) -> None:
    data, file = mounts.large, mounts.a / trial.name
    trial.command(synced(file, "cp", "large", file))
    expect("the file on B", (mounts.b / trial.name).read_bytes(), data)
    file.unlink()


def read_out(mounts: Mounts, trial: Trial) -> None:
    trial.command(["cmp", "large", mounts.b / mounts.copy_of_large(trial)])
    (mounts.a / trial.name).unlink()


def random_reads(mapped: bool) -> Work[Mounts]:
    def work(mounts: Mounts, trial: Trial) -> None:
        data, size = mounts.large, 4 * KIB
        starts = [trial.random.randrange(len(data) // size) * size for _ in range(trial.size(500))]
        with (open(mounts.b / mounts.copy_of_large(trial), "rb") as file,
              mmap.mmap(file.fileno(), 0, prot=mmap.PROT_READ) as memory, trial.timed(len(starts))):
            found = [memory[at:at + size] if mapped else os.pread(file.fileno(), size, at) for at in starts]
        expect("the blocks", found, [data[at:at + size] for at in starts])
        (mounts.a / trial.name).unlink()
    return work


def random_writes(mounts: Mounts, trial: Trial) -> None:
    data, size = bytearray(mounts.large), 4 * KIB
    writes = {trial.random.randrange(len(data) // size) * size: trial.random.randbytes(size)
              for _ in range(trial.size(500))}
    with open(mounts.a / mounts.copy_of_large(trial), "r+b") as file, trial.timed(len(writes)):
        for at, block in writes.items():
            os.pwrite(file.fileno(), block, at)
        os.fsync(file.fileno())
    for at, block in writes.items():
        data[at:at + size] = block
    expect("the file on B", (mounts.b / trial.name).read_bytes(), data)
    (mounts.a / trial.name).unlink()


def list_again(mounts: Mounts, trial: Trial, pause_s: float = 0) -> None:
    draw, folder = mounts.site.random("names"), mounts.a / f"names-{pause_s}"
    names = sorted(f"{draw.getrandbits(32):x}-{number}" for number in range(trial.size(20_000)))
    if trial.number == 0:
        folder.mkdir()
        for name in names:
            os.mknod(folder / name)
        mounts.site.execute(synced(folder, "ls", "-l", folder))
    time.sleep(pause_s)
    lines = trial.command(["ls", "-l", folder]).decode().splitlines()
    expect("the names", [line.split()[-1] for line in lines[1:]], names)


def git_status(mounts: Mounts, trial: Trial, pause_s: float = 0) -> None:
    (top, tree), folder = mounts.repository(3000), mounts.a / f"status-{pause_s}"
    changed = min(tree)
    if trial.number == 0:
        shutil.copytree(top, folder)  # with the old times, so that git need not doubt its index
        (folder / changed).write_bytes(b"changed")
        mounts.site.execute(synced(folder, *GIT, "-C", folder, "status"))
    time.sleep(pause_s)
    expect("the status", trial.command([*GIT, "-C", folder, "status", "--short"]).decode(), f" M {changed}\n")


GROUP = Group("mount", "mount", {OURS: lambda site: Mounts(site, mount_systems.Cairn),
                                 MOOSEFS: lambda site: Mounts(site, mount_systems.Moose),
                                 LOCAL: lambda site: Mounts(site, None)}, 15, [MOOSEFS])
GROUP.add("append-4k", "an append of 4 KiB with `fsync`", appends(4 * KIB))
GROUP.add("append-64k", "an append of 64 KiB with `fsync`", appends(64 * KIB), aim=0.5)
GROUP.add("flock", "A and B take turns to `flock` and append", turns, aim=0.5)
GROUP.add("create", "a new file of 4 KiB with `fsync`", creates)
GROUP.add("shared", "a new file, while A and B fill one directory", shared_folder)
GROUP.add("rename", "a rename", renames)
GROUP.add("untar", "`tar -x` of 200 files", untar, runs=1)
GROUP.add("clone", "`git clone` of 200 files", clone, runs=1)
GROUP.add("du", "a first `du` of 500 files on B", disk_usage)
GROUP.add("remove", "`rm -r` of 500 files", remove)
# The kernel keeps the attributes of listed files for 5 s.
GROUP.add("ls", "`ls -l` of 20,000 names again at once", list_again, [LOCAL], aim=1.5)
GROUP.add("ls-later", "`ls -l` again 6 s later", functools.partial(list_again, pause_s=6), [LOCAL],
          aim=1.5, runs=1)
GROUP.add("status", "`git status` of 3,000 files again at once", git_status, [LOCAL], aim=2)
GROUP.add("status-later", "`git status` again 6 s later", functools.partial(git_status, pause_s=6), [LOCAL],
          aim=2, runs=1)
GROUP.add("write", "`cp` of 128 MiB", copy_in)
GROUP.add("read", "a first read of 128 MiB on B", read_out)
GROUP.add("pread", "a first read of 4 KiB at random on B", random_reads(mapped=False), runs=1)
GROUP.add("mmap", "the first touch of a mapped page on B", random_reads(mapped=True), runs=1)
GROUP.add("pwrite", "a write of 4 KiB at random, with one `fsync` for 500", random_writes, runs=1)

GROUPS: list[Group[Any]] = [GROUP]
