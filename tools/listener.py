"""Finds the process that listens on a TCP port of this machine. It reads /proc, because a minimal Debian has neither
`ss` nor `lsof`."""

import collections.abc
import contextlib
import dataclasses
import os
import pathlib
import pwd

PROC = pathlib.Path("/proc")
LISTEN = "0A"  # the state in /proc/net/tcp


@dataclasses.dataclass(frozen=True)
class Listener:
    """Only root and a process's owner can see its sockets. For other users `pid` is None and `command` empty."""
    user: str
    pid: int | None = None
    command: tuple[str, ...] = ()

    def describe(self) -> str:
        if self.pid is None:
            return f"a process of the user {self.user}"
        return f"process {self.pid} ({pathlib.Path(self.command[0]).name})" if self.command else f"process {self.pid}"


def listening_sockets() -> collections.abc.Iterator[tuple[int, str, int]]:
    """The port, inode and user of each."""
    for table in ("tcp", "tcp6"):
        try:
            lines = (PROC / "net" / table).read_text().splitlines()[1:]
        except OSError:
            continue
        for fields in map(str.split, lines):
            if fields[3] == LISTEN:
                yield int(fields[1].rpartition(":")[2], 16), fields[9], int(fields[7])


def find_listener(port: int) -> Listener | None:
    """None if no process listens on this port, on any address."""
    return next((owner_of_socket(inode, uid) for at, inode, uid in listening_sockets() if at == port), None)


def ports_of(pid: int) -> set[int]:
    files = set()
    for entry in (PROC / str(pid) / "fd").glob("*"):
        with contextlib.suppress(OSError):  # it was closed meanwhile
            files.add(os.readlink(entry))
    return {port for port, inode, _ in listening_sockets() if f"socket:[{inode}]" in files}


def owner_of_socket(inode: str, uid: int) -> Listener:
    try:
        user = pwd.getpwuid(uid).pw_name
    except KeyError:
        user = str(uid)
    for process in PROC.glob("[0-9]*"):
        try:
            if any(os.readlink(entry) == f"socket:[{inode}]" for entry in (process / "fd").iterdir()):
                command = (process / "cmdline").read_text(errors="replace").rstrip("\0").split("\0")
                return Listener(user, int(process.name), tuple(command))
        except OSError:
            continue  # it has ended or belongs to another user
    return Listener(user)
