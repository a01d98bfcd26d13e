"""The faults that `./x run` causes from a second terminal: signals and cut links."""

import collections.abc
import contextlib
import os
import pathlib
import signal

from cluster_folder import CannotRun, ClusterFolder
from listener import PROC
from local_cluster import wait_for

LIBRARY = "libcairn-cut.so"
PORTS = 1 << 16


def state_and_parent(pid: int) -> list[str]:
    with contextlib.suppress(OSError):
        return (PROC / str(pid) / "stat").read_text().rpartition(")")[2].split()[:2]
    return ["X", ""]


def find_process(folder: ClusterFolder, name: str) -> int | None:
    """A member or a worker, but only one that the `./x run` of this folder has started."""
    parent = folder.taken_by()
    flag = f"--{'scratch' if name.endswith('.worker') else 'data-dir'}={(folder.path / name).resolve()}"
    for process in PROC.glob("[0-9]*"):
        with contextlib.suppress(OSError):
            if state_and_parent(int(process.name))[1] == parent and \
                    os.fsencode(flag) in (process / "cmdline").read_bytes().split(b"\0"):
                return int(process.name)
    return None


def require_process(folder: ClusterFolder, name: str) -> int:
    pid = find_process(folder, name)
    if pid is None:
        raise CannotRun(f"{name} does not run, or was started elsewhere. --restart {name} starts it.")
    return pid


def send_signal(folder: ClusterFolder, names: list[str], number: signal.Signals) -> None:
    """Returns when it has had its effect."""
    pids = [require_process(folder, name) for name in names]
    for pid in pids:
        with contextlib.suppress(ProcessLookupError):
            os.kill(pid, number)
    if number != signal.SIGCONT:
        states = "ZX" if number == signal.SIGKILL else "TtZX"
        wait_for(lambda: all(state_and_parent(pid)[0] in states for pid in pids), "the stop", failure=CannotRun)


class Cuts:
    """The ports to which one member cannot send. cut_links.cc obeys this file."""

    def __init__(self, file: pathlib.Path) -> None:
        self.file = file

    def environment(self, binary: pathlib.Path) -> dict[str, str]:
        """For the member. LD_PRELOAD cannot have a path with blanks."""
        if not binary.with_name(LIBRARY).exists():
            return {}
        added = {"LD_PRELOAD": LIBRARY, "LD_LIBRARY_PATH": str(binary.parent)}
        return {"CAIRN_CUT_FILE": str(self.file.resolve()),
                **{name: f"{os.environ.get(name, '')}:{value}".lstrip(":") for name, value in added.items()}}

    def has(self, port: int) -> bool:
        with contextlib.suppress(OSError):
            return self.file.read_bytes()[port] != 0
        return False

    def add(self, ports: collections.abc.Iterable[int]) -> None:
        with open(self.file, "r+b") as file:
            for port in (*ports, 0):
                os.pwrite(file.fileno(), b"\1", port)

    def clear(self) -> None:
        # The member has it mapped, so it must never be shorter.
        self.file.touch()
        with open(self.file, "r+b") as file:
            file.write(bytes(PORTS))


def require_library(pid: int, name: str) -> None:
    if LIBRARY not in (PROC / str(pid) / "maps").read_text(errors="replace"):
        raise CannotRun(f"{name} runs without {LIBRARY}, which cuts the links. Start ./x run without --binary.")
