"""The workers of `./x run`: one beside each member."""

import collections.abc
import os
import pathlib
import subprocess

from local_cluster import Process

STOP_TIMEOUT_S = 15.0

# Runs a command of cairn until it ends.
Cairn = collections.abc.Callable[..., subprocess.CompletedProcess[str]]


class Workers:
    def __init__(self, binary: str, data: pathlib.Path) -> None:
        self.binary = binary
        self.data = data
        self.processes: list[Process] = []

    def start(self, names: list[str], cairn: Cairn, endpoint: str, prepare: collections.abc.Callable[[], None]) -> str:
        """Returns why they cannot start, or nothing. `prepare` runs in each new process."""
        if cairn("worker", "--check").returncode != 0:
            return "no sandbox can be made here. `cairn worker --check` says why"
        slots = max(1, len(os.sched_getaffinity(0)) // len(names))
        for name in names:
            # The cluster may be a new one.
            token = self.data.resolve() / f"{name}.token"
            token.unlink(missing_ok=True)
            cairn("node", "revoke", name, "--yes", f"--endpoints={endpoint}")
            added = cairn("node", "add", name, f"--token={token}", f"--endpoints={endpoint}")
            if added.returncode != 0:
                return f"no token could be made: {added.stderr.strip()}"
            command = [self.binary, "worker", f"--token={token}", f"--scratch={token.with_suffix('.worker').resolve()}",
                       f"--slots={slots}"]
            worker = Process(name, command, self.data / f"{name}.worker.log")
            worker.spawn(command, preexec_fn=prepare)
            self.processes.append(worker)
        return ""

    def newly_ended(self) -> list[str]:
        """A line for each worker that has ended since the last call."""
        ended = [worker for worker in self.processes if worker.started is not None and not worker.running()]
        for worker in ended:
            worker.started = None
        return [f"The worker beside {worker.name} has ended. {worker.log} may say why." for worker in ended]

    def restart(self, name: str, prepare: collections.abc.Callable[[], None]) -> None:
        self.stop(name)
        for worker in self.processes:
            if worker.name == name:
                worker.spawn(worker.command, preexec_fn=prepare)

    def stop(self, name: str | None = None) -> None:
        running = [worker for worker in self.processes if worker.running() and name in (None, worker.name)]
        for worker in running:
            worker.process.terminate()
            worker.resume()
        for worker in running:
            worker.wait_or_kill(STOP_TIMEOUT_S)
