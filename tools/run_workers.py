"""The workers of `./x run`: one beside each member."""

import collections.abc
import os
import pathlib
import subprocess

STOP_TIMEOUT_S = 15.0

# Runs a command of cairn until it ends.
Cairn = collections.abc.Callable[..., subprocess.CompletedProcess[str]]


class Workers:
    def __init__(self, binary: str, data: pathlib.Path) -> None:
        self.binary = binary
        self.data = data
        self.processes: dict[str, subprocess.Popen[bytes]] = {}

    def log(self, name: str) -> pathlib.Path:
        return self.data / f"{name}.worker.log"

    def start(self, names: list[str], cairn: Cairn, endpoint: str, prepare: collections.abc.Callable[[], None]) -> str:
        """Returns why they cannot start, or nothing. `prepare` runs in each new process."""
        if cairn("worker", "--check").returncode != 0:
            return "no sandbox can be made here. `cairn worker --check` says why"
        slots = max(1, len(os.sched_getaffinity(0)) // len(names))
        for name in names:
            # The cluster may be a new one.
            token = self.data.resolve() / f"{name}.token"
            token.unlink(missing_ok=True)
            added = cairn("node", "add", name, f"--token={token}", f"--endpoints={endpoint}")
            if added.returncode != 0:
                return f"no token could be made: {added.stderr.strip()}"
            with open(self.log(name), "ab") as log:
                self.processes[name] = subprocess.Popen(
                    [self.binary, "worker", f"--token={token}", f"--scratch={token.with_suffix('.worker')}",
                     f"--slots={slots}"],
                    stdin=subprocess.DEVNULL, stdout=log, stderr=log, start_new_session=True, preexec_fn=prepare)
        return ""

    def newly_ended(self) -> list[str]:
        """A line for each worker that has ended since the last call."""
        ended = [name for name, process in self.processes.items() if process.poll() is not None]
        for name in ended:
            del self.processes[name]
        return [f"The worker beside {name} has ended. {self.log(name)} may say why." for name in ended]

    def stop(self) -> None:
        for process in self.processes.values():
            process.terminate()
        for process in self.processes.values():
            try:
                process.wait(STOP_TIMEOUT_S)
            except subprocess.TimeoutExpired:
                process.kill()
                process.wait()
