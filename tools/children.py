"""Starts commands so that none of their processes outlives this one, and turns signals into a flag."""

import contextlib
import ctypes
import os
import pathlib
import shlex
import signal
import time
from collections.abc import Sequence

# After Ctrl-C, a test has this long to remove its mounts and control groups.
GRACE_S = 20
# A process that outlasts SIGKILL for this long hangs in the kernel.
UNKILLABLE_S = 30
TIMED_OUT = 124  # the exit status of a command that has reached its limit
PR_SET_CHILD_SUBREAPER = 36


def own_children() -> list[int]:
    found = []
    for stat in pathlib.Path("/proc").glob("[0-9]*/stat"):
        with contextlib.suppress(OSError):
            if int(stat.read_bytes().rpartition(b")")[2].split()[1]) == os.getpid():
                found.append(int(stat.parent.name))
    return found


class Children:
    """Within this context, signals arrive only in wait(). So they cannot tear a file that is being written."""

    def __init__(self) -> None:
        self.interrupted = False
        self.running: set[int] = set()
        self.signals = {signal.SIGCHLD, signal.SIGINT, signal.SIGTERM}
        if signal.getsignal(signal.SIGHUP) != signal.SIG_IGN:  # as under nohup
            self.signals.add(signal.SIGHUP)

    def __enter__(self) -> "Children":
        # Members and lives begin sessions of their own. If their parent ends, they become children of this process.
        ctypes.CDLL(None).prctl(PR_SET_CHILD_SUBREAPER, ctypes.c_ulong(1))
        self.mask = signal.pthread_sigmask(signal.SIG_BLOCK, self.signals)
        return self

    def __exit__(self, *_: object) -> None:
        self.end_all()
        signal.pthread_sigmask(signal.SIG_SETMASK, self.mask)

    def start(self, command: Sequence[str], log: pathlib.Path, limit_s: float = 0) -> int:
        """Replaces `log` with the command's output. 0 means no limit."""
        # `timeout` passes each signal on to the command's whole process group.
        words = ["setpriv", "--pdeathsig=INT", "timeout", "--signal=INT", f"--kill-after={GRACE_S}", str(limit_s)]
        log.parent.mkdir(parents=True, exist_ok=True)
        with log.open("w", encoding="utf-8") as output:
            print("$", shlex.join(command), file=output, flush=True)
            files = [(os.POSIX_SPAWN_DUP2, output.fileno(), 1), (os.POSIX_SPAWN_DUP2, 1, 2),
                     (os.POSIX_SPAWN_OPEN, 0, os.devnull, os.O_RDONLY, 0)]
            pid = os.posix_spawnp(words[0], [*words, *command], os.environ, file_actions=files, setsid=True,
                                  setsigmask=(), setsigdef=(signal.SIGINT, signal.SIGPIPE))
        self.running.add(pid)
        return pid

    def pause(self, seconds: float) -> None:
        got = signal.sigtimedwait(self.signals, max(seconds, 0))
        self.interrupted |= got is not None and got.si_signo != signal.SIGCHLD

    def wait(self, deadline: float) -> tuple[int, int] | None:
        """The pid and exit status of a command that has ended. None at the deadline, or after a signal."""
        self.pause(0)
        while not self.interrupted:
            pid, status = os.waitpid(-1, os.WNOHANG)
            if pid in self.running:
                self.running.remove(pid)
                return pid, os.waitstatus_to_exitcode(status)
            if pid == 0:
                if time.monotonic() >= deadline:
                    break
                self.pause(min(deadline - time.monotonic(), 60))
        return None

    def end_all(self) -> None:
        """Interrupts the running commands, and then kills whatever they have left."""
        while self.running:
            os.kill(self.running.pop(), signal.SIGINT)
        began = time.monotonic()
        with contextlib.suppress(ChildProcessError):  # no child is left
            while (waited := time.monotonic() - began) < GRACE_S + UNKILLABLE_S:
                if os.waitpid(-1, os.WNOHANG)[0] == 0:
                    for pid in own_children() if waited >= GRACE_S else []:
                        os.kill(pid, signal.SIGKILL)
                    self.pause(0.1)
