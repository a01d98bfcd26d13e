"""Gives Samba paths to a share and to its previous versions that no user can redirect.

Samba follows symlinks in a share's path, whenever it uses that path. A user who replaced the share's folder by a
symlink would therefore reach the holder's own disk, at once or through a later snapshot. So Samba gets bind mounts in a
local folder, and the holder makes those without following a symlink.
"""

import contextlib
import ctypes
import errno
import os
import pathlib
from collections.abc import Iterator

LIBC = ctypes.CDLL(None, use_errno=True)
MS_BIND, MNT_DETACH = 4096, 2
SNAPSHOTS_INODE = 1 << 63
GONE = errno.ENOENT, errno.ENOTDIR, errno.ESTALE


def check(result: int, path: pathlib.Path) -> None:
    if result != 0:
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()), str(path))


def mount_home(home: pathlib.Path) -> None:
    """The folder of all bound shares. One lazy unmount takes it away with all that is in it."""
    home.mkdir(exist_ok=True)
    check(LIBC.mount(b"cairn-export", bytes(home), b"tmpfs", ctypes.c_ulong(0), b"mode=755"), home)


@contextlib.contextmanager
def opened_folder(root: pathlib.Path, path: pathlib.PurePath) -> Iterator[int | None]:
    """None: the path is missing, or a part of it is not a real folder."""
    with contextlib.ExitStack() as stack:
        folder: int | None = None
        for part in str(root), *path.parts:
            try:
                folder = os.open(part, os.O_PATH | os.O_DIRECTORY | os.O_NOFOLLOW, dir_fd=folder)
            except OSError as error:
                if error.errno not in GONE:
                    raise
                folder = None
                break
            stack.callback(os.close, folder)
        yield folder


def list_snapshots(files: pathlib.Path) -> dict[str, int]:
    """Their inode numbers tell a snapshot from an earlier one of the same name."""
    with opened_folder(files, pathlib.PurePath(".snapshots")) as folder:
        # A wider mount can make a real folder of that name.
        if folder is None or os.fstat(folder).st_ino != SNAPSHOTS_INODE:
            return {}
        with os.scandir(f"/proc/self/fd/{folder}") as entries:
            return {entry.name: entry.inode() for entry in entries}


def bind(folder: int, target: pathlib.Path) -> bool:
    """False: the folder has just been removed."""
    target.mkdir(mode=0)
    result = LIBC.mount(f"/proc/self/fd/{folder}".encode(), bytes(target), None, ctypes.c_ulong(MS_BIND), None)
    if result != 0 and ctypes.get_errno() in GONE:
        target.rmdir()
        return False
    check(result, target)
    return True


def unbind(target: pathlib.Path) -> None:
    """It does not look into the mount, whose folder may be gone."""
    if target.name in os.listdir(target.parent):
        check(LIBC.umount2(bytes(target), MNT_DETACH), target)
        target.rmdir()


class BoundShare:
    """`live` is the share's folder. `versions` has that folder as each snapshot has it."""

    def __init__(self, files: pathlib.Path, path: pathlib.PurePath, home: pathlib.Path):
        self.files, self.path = files, path
        self.live, self.versions = home / "live", home / "versions"
        self.inode: int | None = None  # of `live`
        self.snapshots: dict[str, int] = {}  # also those that lack the folder
        self.versions.mkdir(parents=True)
        self.follow_folder()

    def follow_folder(self) -> None:
        """While the path names no folder, Samba refuses the share."""
        with opened_folder(self.files, self.path) as folder:
            inode = None
            with contextlib.suppress(OSError):  # it has just been removed
                inode = None if folder is None else os.fstat(folder).st_ino
            if inode != self.inode:
                unbind(self.live)
                self.inode = inode if folder is not None and inode is not None and bind(folder, self.live) else None

    def follow_snapshots(self, snapshots: dict[str, int]) -> None:
        for name, _ in self.snapshots.items() - snapshots.items():
            unbind(self.versions / name)
        for name, _ in snapshots.items() - self.snapshots.items():
            with opened_folder(self.files, ".snapshots" / pathlib.PurePath(name) / self.path) as folder:
                if folder is not None:
                    bind(folder, self.versions / name)
        self.snapshots = snapshots
