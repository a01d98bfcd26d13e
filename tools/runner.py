"""Builds and runs checks within a given time, and keeps the list of findings up to date."""

import dataclasses
import fcntl
import math
import os
import pathlib
import re
import sys
import time
from collections.abc import Iterable, Iterator
from typing import TextIO

import findings
from checks import ROOT, Check, Command
from children import TIMED_OUT, Children

CORES = len(os.sched_getaffinity(0))
FOLDER = ROOT / "build/checks"
PASSED, FAILED, STOPPED = "passed", "FAILED", "stopped"


class BuildFailed(Exception):
    pass


@dataclasses.dataclass
class Run:
    check: Check
    log: pathlib.Path
    began: float = dataclasses.field(default_factory=time.monotonic)
    commands: int = 0
    verdict: str = STOPPED
    seconds: float = 0
    output: str = ""  # of the last command
    cases: list[str] = dataclasses.field(default_factory=list)  # those that have failed


def duration(seconds: float) -> str:
    return f"{seconds:.0f} s" if seconds < 120 else f"{seconds / 60:.1f} min"


def say(text: str) -> None:
    try:
        print(text, flush=True)
    except OSError:  # the terminal has closed, but the results must still be written
        os.dup2(os.open(os.devnull, os.O_WRONLY), sys.stdout.fileno())


def take_checkout() -> TextIO:
    """Two runs would share their build folders and the findings. The lock lasts until the file is closed."""
    os.chdir(ROOT)
    FOLDER.mkdir(parents=True, exist_ok=True)
    lock = open(FOLDER / "lock", "w", encoding="utf-8")
    try:
        fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except BlockingIOError:
        sys.exit("./x hunt or ./x release already runs in this checkout: wait until it ends, or stop it")
    return lock


def replays(checks: Iterable[Check]) -> list[Check]:
    """A check for each open finding."""
    known = {check.name: check for check in checks}
    if unknown := [name for name, _ in findings.read() if name not in known]:
        sys.exit(f"{os.path.relpath(findings.FILE)} names the check {unknown[0]}, which does not exist. "
                 "If it was renamed, rename it there too")
    return [dataclasses.replace(known[name], case=case) for name, case in findings.read()]


def report_findings() -> bool:
    """Returns whether any is open."""
    if names := [name for name, _ in findings.read()]:
        say(f"open findings in {os.path.relpath(findings.FILE)}, which block a release: {' '.join(names)}")
    return bool(names)


class Runner:
    def __init__(self, children: Children) -> None:
        self.children = children
        self.built: set[Command] = set()

    def build(self, checks: Iterable[Check]) -> dict[str, float]:
        """Builds what these still need. Returns the seconds of each build."""
        groups: dict[Command, list[Command]] = {}
        for each in dict.fromkeys(each for check in checks for each in check.builds if each not in self.built):
            groups.setdefault(each[:3] if each[:2] == ("./x", "build") else each, []).append(each)
        seconds = {}
        for start, builds in groups.items():
            command = (*start, *(word for each in builds for word in each[len(start):]))
            title = " ".join(word for word in command if word not in (sys.executable, "-B"))
            log, began = FOLDER / "build.log", time.monotonic()
            say(f"building: {title}; see {os.path.relpath(log)}")
            self.children.start(command, log)
            ended = self.children.wait(math.inf)
            self.children.end_all()
            if ended is None:
                break
            if ended[1] != 0:
                last_lines = log.read_text(encoding="utf-8", errors="replace").splitlines()[-20:]
                raise BuildFailed("\n  ".join([f"{title} has failed:", *last_lines]))
            self.built.update(builds)
            seconds[title] = time.monotonic() - began
            say(f"built in {duration(seconds[title])}")
        return seconds

    def run(self, checks: Iterable[Check], seconds: float) -> Iterator[Run]:
        """Yields each run when it has ended. A check begins only if it can end in time, and is stopped otherwise."""
        deadline = time.monotonic() + seconds
        waiting = list(checks)
        running: dict[int, Run] = {}

        def start(run: Run) -> None:
            run.commands += 1
            command = run.check.command(run.log.with_suffix(".case"))
            running[self.children.start(command, run.log, run.check.limit_s())] = run

        def has_room(check: Check) -> bool:
            beside = [run.check for run in running.values()]
            return not beside or len(beside) < CORES and not any(each.alone for each in (check, *beside))

        while not self.children.interrupted:
            while waiting and has_room(waiting[0]):
                if time.monotonic() + (check := waiting.pop(0)).seconds <= deadline:
                    start(Run(check, self.new_log(check)))
            if not running or (ended := self.children.wait(deadline)) is None:
                break
            run, status = running.pop(ended[0]), ended[1]
            again = run.check.repeats and not run.check.case and time.monotonic() < run.began + run.check.seconds
            if status == 0 and again:
                start(run)
            else:
                yield self.finish(run, status)
        self.children.end_all()
        for run in running.values():
            yield self.finish(run, None)

    @staticmethod
    def new_log(check: Check) -> pathlib.Path:
        """A failure may never come again, so no later run overwrites its log."""
        log = FOLDER / f"logs/{check.name}-{time.time_ns() // 1000}.log"
        log.parent.mkdir(parents=True, exist_ok=True)
        return log

    @staticmethod
    def finish(run: Run, status: int | None) -> Run:
        """The status is None if the command was stopped."""
        check = run.check
        run.seconds = time.monotonic() - run.began
        run.output = run.log.read_text(encoding="utf-8", errors="replace")
        run.cases = check.failed_cases(run.output, bool(status)) if status != 0 else []
        run.verdict = FAILED if status or run.cases else PASSED if status == 0 else STOPPED
        notes = [f"{run.commands} seeds"] if check.repeats and not check.case else []
        notes += re.findall(check.summary, run.output)[:1] if check.summary else []
        notes += ["it hangs"] if status == TIMED_OUT else []
        notes += [f"see {os.path.relpath(run.log)}"] if run.verdict == FAILED else []
        for case in run.cases if not check.case else []:
            findings.add(check.name, case)
        if run.verdict == PASSED and check.case is not None:
            findings.remove(check.name, check.case)
            notes.append("its finding is closed")
        say("; ".join([f"{check.name}: {run.verdict} after {duration(run.seconds)}", *notes]))
        return run
