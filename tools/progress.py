#!/usr/bin/env python3
"""Runs Ninja, and shows how long it has left.

Ninja counts steps, but one step takes a second and another a minute. So each unit gets a cost from the size of its
sources, and the units that this build folder has already compiled tell how fast the machine is.
"""

import argparse
import json
import os
import pathlib
import re
import shutil
import signal
import subprocess
import sys
from collections.abc import Iterable

ROOT = pathlib.Path(__file__).resolve().parent.parent
# Costs are roughly seconds, but only their proportions matter once some units are compiled.
HEADERS_COST = 4.0
COST_OF_KB = 0.2
COST_OF_PROTO_KB = 1.0
# A unit that took less came from ccache, and says nothing about the machine.
LEAST_COMPILE_S = 1.5
LEAST_SAMPLES = 4
# Begins Ninja's own line for each step, and none of the compiler's.
STEP = "[step] "


def cost_of(source: pathlib.Path) -> float:
    if source.name.endswith(".pb.cc"):  # it may not be generated yet
        proto = ROOT / "proto" / source.parent.name / source.name.replace(".pb.cc", ".proto")
        own = COST_OF_PROTO_KB * size_kb([proto])
    elif source.name.endswith(".joined.cc"):  # cmake/compile_time.cmake
        own = COST_OF_KB * size_kb(ROOT / path for path in re.findall(r'"(.+)"', source.read_text(encoding="utf-8")))
    elif source.resolve().is_relative_to(ROOT / "build"):  # embedded files, which are large but no code
        own = 0.0
    else:
        own = COST_OF_KB * size_kb([source])
    return HEADERS_COST + own


def size_kb(files: Iterable[pathlib.Path]) -> float:
    return sum(file.stat().st_size for file in files if file.exists()) / 1000


class Folder:
    """A build folder that CMake has configured."""

    def __init__(self, path: pathlib.Path) -> None:
        self.path = path.resolve()
        commands = json.loads((self.path / "compile_commands.json").read_text(encoding="utf-8"))
        self.costs = {output: cost_of(pathlib.Path(each["file"]))
                      for each in commands for output in re.findall(r" -o (\S+)", each["command"])}

    def ninja(self, *arguments: str) -> "subprocess.Popen[str]":
        return subprocess.Popen(["ninja", *arguments], cwd=self.path, env=os.environ | {"NINJA_STATUS": STEP},
                                stdout=subprocess.PIPE, text=True, errors="replace")

    def steps_for(self, targets: list[str]) -> list[str] | None:
        """The last word of each step that is due, which for a unit is its object. None if Ninja refuses."""
        # By its full name, Ninja does not take build.ninja for a file to be made anew, where a dry run would end.
        with self.ninja("-f", str(self.path / "build.ninja"), "-n", *targets) as ninja:
            lines = ninja.communicate()[0].splitlines()
        return [line.split()[-1] for line in lines if line.startswith(STEP)] if ninja.returncode == 0 else None

    def cost(self, steps: Iterable[str]) -> float:
        return sum(self.costs.get(step, 0.0) for step in steps)

    def pace(self) -> float | None:
        """The seconds that this machine needs for a cost of 1. None while too few units are compiled."""
        log = self.path / ".ninja_log"
        rows = re.findall(r"(?m)^(\d+)\t(\d+)\t\d+\t(.+\.cc\.o)\t", log.read_text("utf-8") if log.exists() else "")
        times = {output: seconds for start, end, output in rows
                 if (seconds := (int(end) - int(start)) / 1000) >= LEAST_COMPILE_S and output in self.costs}
        return sum(times.values()) / self.cost(times) if len(times) >= LEAST_SAMPLES else None


def progress(folder: Folder, due: set[str], total: float, jobs: int) -> str:
    left = folder.cost(due)
    text = f"{folder.path.name} {100 - 100 * left / total if total else 100:.0f}%"
    if left and (pace := folder.pace()):
        minutes = left * pace / min(jobs, len(due)) / 60
        text += f", about {minutes:.0f} min left" if minutes >= 1 else ", under 1 min left"
    return f"[{text}]"


def build(folder: Folder, targets: list[str], jobs: int) -> int:
    """Returns Ninja's exit status. Prints nothing if there is nothing to do."""
    steps = folder.steps_for(targets)
    if not steps:
        return 1 if steps is None else 0
    due = set(steps) & folder.costs.keys()
    total = folder.cost(due)
    # On a terminal, each step replaces the line of the one before.
    erase = "\r\033[K" if sys.stdout.isatty() and os.environ.get("TERM") != "dumb" else ""
    unfinished_line = False
    with folder.ninja(f"-j{jobs}", *targets) as ninja:
        # Ctrl-C reaches Ninja too. It must be able to clean up, and to say so.
        signal.signal(signal.SIGINT, signal.SIG_IGN)
        for line in ninja.stdout or ():
            if line.startswith(STEP):
                due.discard(line.split()[-1])
                without_folders = re.sub(r"\S*/", "", line.removeprefix(STEP))
                line = f"{progress(folder, due, total, jobs)} {without_folders}"
                if erase:
                    line = erase + line.rstrip()[:shutil.get_terminal_size().columns - 1]
            elif unfinished_line:
                line = "\n" + line
            print(line, end="", flush=True)
            unfinished_line = not line.endswith("\n")
    if unfinished_line:
        print()
    return ninja.returncode


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--jobs", type=int, required=True)
    parser.add_argument("folder", type=pathlib.Path, help="a build folder that CMake has configured")
    parser.add_argument("targets", nargs="+")
    options = parser.parse_args()
    try:
        sys.exit(build(Folder(options.folder), options.targets, options.jobs))
    except KeyboardInterrupt:
        sys.exit(128 + signal.SIGINT)


if __name__ == "__main__":
    main()
