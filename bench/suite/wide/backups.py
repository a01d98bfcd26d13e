"""Backups into an encrypted folder. Cairn saves the objects of one member, and restic the same bytes as files."""

import abc
import os
import shutil
from typing import Any

from .. import s3
from ..page import OURS
from .objects import Bucket
from .rows import Command, Group, Site, Trial, expect, need

RESTIC = "restic"
COUNT, SIZE = 200, 1_000_000


class Saved(abc.ABC):
    def __init__(self, site: Site) -> None:
        self.site, draw = site, site.random("files")
        self.files = {str(number): draw.randbytes(SIZE) for number in range(site.size(COUNT))}
        (site.folder / "key").write_text(draw.randbytes(32).hex(), encoding="utf-8")
        self.repository = site.folder / "repository"

    @abc.abstractmethod
    def write(self, files: dict[str, bytes]) -> None:
        """Durably."""

    @abc.abstractmethod
    def backup(self) -> Command:
        """Makes the repository first, if that is a step of its own."""

    @abc.abstractmethod
    def check(self) -> Command:
        """Reads all data."""

    @abc.abstractmethod
    def restore(self, trial: Trial) -> list[bytes]:
        """Loses all data, times its return until that is durable, and reads it."""

    def save_once(self) -> None:
        if not self.repository.exists():
            self.site.execute(self.backup())

    def stored_bytes(self) -> int:
        return sum(path.stat().st_size for path in self.repository.rglob("*") if path.is_file())


class LoneMember(s3.Store):
    SIZE = 1


class Cairn(Saved):
    def __init__(self, site: Site) -> None:
        need("curl")
        super().__init__(site)
        self.bucket = Bucket(site, site.stack.enter_context(site.make(LoneMember)))
        self.flags = [f"--repository={self.repository}", f"--encryption-key-file={site.folder}/key"]
        self.write(self.files)

    def write(self, files: dict[str, bytes]) -> None:
        self.bucket.send(*(self.bucket.upload(f"/{name}", data) for name, data in files.items()))

    def backup(self) -> Command:
        return [self.site.cairn, "backup", *self.flags, f"--endpoints={self.bucket.store.addresses[0][0]}"]

    def check(self) -> Command:
        return [self.site.cairn, "repository", "check", *self.flags]

    def restore(self, trial: Trial) -> list[bytes]:
        store, member = self.bucket.store, self.bucket.gateway
        data = store.folder / f"{member.name}.data"
        member.kill()
        shutil.rmtree(data)
        os.sync()
        with trial.timed():
            self.site.execute([self.site.cairn, "restore", *self.flags, *(
                flag for flag in member.command if flag.startswith(("--name", "--data-dir", "--initial-")))])
            member.start()
            store.wait(lambda: not (data / "member/refill").exists() and member.healthy(), "refilled")
        return [self.bucket.send(self.bucket.request(f"/{name}")) for name in self.files]


class Restic(Saved):
    def __init__(self, site: Site) -> None:
        need("restic")
        super().__init__(site)
        self.restic = ["restic", f"--repo={self.repository}", "--password-file=key"]
        (site.folder / "files").mkdir()
        self.write(self.files)

    def write(self, files: dict[str, bytes]) -> None:
        for name, data in files.items():
            (self.site.folder / "files" / name).write_bytes(data)
        os.sync()

    def backup(self) -> Command:
        if not self.repository.exists():
            self.site.execute([*self.restic, "init"])
        return [*self.restic, "backup", "files"]

    def check(self) -> Command:
        return [*self.restic, "check", "--read-data"]

    def restore(self, trial: Trial) -> list[bytes]:
        shutil.rmtree(self.site.folder / "files")
        os.sync()
        with trial.timed():
            self.site.execute([*self.restic, "restore", "latest", "--target=."])
            self.site.execute(["sync", "--file-system", "files"])
        return [(self.site.folder / "files" / name).read_bytes() for name in self.files]


def first(saved: Saved, trial: Trial) -> None:
    shutil.rmtree(saved.repository, ignore_errors=True)
    trial.command(saved.backup())
    expect("whether the repository is large enough", saved.stored_bytes() >= len(saved.files) * SIZE, True)


def again(saved: Saved, trial: Trial) -> None:
    saved.save_once()
    change, before = {trial.random.choice(list(saved.files)): trial.random.randbytes(SIZE)}, saved.stored_bytes()
    saved.files |= change
    saved.write(change)
    trial.command(saved.backup())
    expect("whether the repository has grown", saved.stored_bytes() - before >= SIZE, True)


def check(saved: Saved, trial: Trial) -> None:
    saved.save_once()
    trial.command(saved.check())


def restore(saved: Saved, trial: Trial) -> None:
    saved.save_once()
    expect("the restored bytes", saved.restore(trial), list(saved.files.values()))


GROUP = Group[Saved]("backup", "backups", {OURS: Cairn, RESTIC: Restic}, 8)
GROUP.add("first", "the first, of 200 objects of 1 MB", first)
GROUP.add("check", "a check that reads 200 MB", check)
GROUP.add("again", "one after 1 MB has changed", again)
GROUP.add("restore", "a restore of 200 MB", restore, runs=1)

GROUPS: list[Group[Any]] = [GROUP]
