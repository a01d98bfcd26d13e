#!/usr/bin/env python3
"""Reads names of source files, and builds and runs the compiled tests of their folders in a build with sanitizers.

A simulator's folder, or one without such tests, gets those that link its library. The most changed folders come first.
With --until, it skips a test whose build would take longer than the time that is left.
"""

import argparse
import collections
import concurrent.futures
import os
import pathlib
import re
import subprocess
import sys
import time

import gaps
import progress
from test_files import files_by_test

ROOT = pathlib.Path(__file__).resolve().parent.parent
JOBS = len(os.sched_getaffinity(0))
# A build must leave this much time for its test.
TEST_S = 30
# That of a slow machine. It stands in for Folder.pace, until the folder has compiled enough to tell.
USUAL_PACE = 1.5


def built_in(source: str) -> pathlib.PurePath:
    """The folder whose CMakeLists.txt has the file."""
    return next(folder for folder in pathlib.PurePath(source).parents if (ROOT / folder / "CMakeLists.txt").exists())


def linked_folders(build: pathlib.Path, program: str) -> set[pathlib.PurePath]:
    inputs = subprocess.run(["ninja", "-C", build, "-t", "query", program], stdout=subprocess.PIPE, text=True,
                            check=True).stdout
    return {pathlib.PurePath(word).parent for word in inputs.split() if word.endswith(".a")}


def tests_of(sources: list[str], build: pathlib.Path, further_seeds: bool) -> list[tuple[str, str]]:
    """Each test's name and program."""
    programs = {name: files[0] for name, files in files_by_test(build).items()
                if files and not files[0].endswith(".py") and (further_seeds or not name.endswith("_more_seeds"))}
    homes = {name: pathlib.PurePath(program).parent for name, program in programs.items()}
    linked = {name: linked_folders(build, program) for name, program in programs.items()}
    changed = collections.Counter(built_in(source) for source in sources)
    tested_by_others = {folder for folder in changed if folder not in homes.values() or folder.parts[:1] == ("sim",)}
    names = [name for name in programs if homes[name] in changed or tested_by_others & linked[name]]
    names.sort(key=lambda name: (-changed[homes[name]], len(linked[name]), name))
    return [(name, programs[name]) for name in names]


def fits(deadline: float | None, folder: progress.Folder, program: str) -> bool:
    """Whether the program can be built and run in time, even if ccache has none of it."""
    if deadline is None:
        return True
    left_s = deadline - time.time() - TEST_S
    if left_s <= 0:
        return False
    units = [folder.cost([step]) for step in folder.steps_for([program]) or []]
    return max([sum(units) / JOBS, *units]) * (folder.pace() or USUAL_PACE) <= left_s


def compile_until(deadline: float | None, build: pathlib.Path, program: str) -> bool:
    """False if the time has run out. Ends this program if the compiler fails."""
    with subprocess.Popen(["ninja", "--quiet", "-C", build, f"-j{JOBS}", program]) as ninja:
        try:
            if ninja.wait(None if deadline is None else deadline - time.time()) != 0:
                sys.exit(f"{program} does not build with sanitizers")
        except subprocess.TimeoutExpired:
            ninja.terminate()  # unlike a kill, this ends its compilers too
            return False
    return True


def passes(deadline: float | None, build: pathlib.Path, name: str) -> bool | None:
    """None if the time has run out."""
    # To ctest, a time of day that has just passed is tomorrow's.
    stop = [] if deadline is None else ["--stop-time", time.strftime("%H:%M:%S", time.localtime(deadline + 10))]
    done = subprocess.run(["ctest", "--test-dir", build, "--output-on-failure", "--no-tests=error", "-R", f"^{name}$",
                           *stop], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, errors="replace")
    cut_off = deadline is not None and time.time() >= deadline and "***Timeout" in done.stdout
    if cut_off and not any(sign in done.stdout for sign in ("Sanitizer", "runtime error:", "[  FAILED  ]")):
        return None
    print(f"{name} passed with sanitizers" if done.returncode == 0 else done.stdout, flush=True)
    return done.returncode == 0


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("build", type=pathlib.Path, help="a build folder that CMake has configured")
    parser.add_argument("--all", action="store_true", help="also the simulators' further seeds, which take long")
    parser.add_argument("--until", type=float, help="stop at this time, in seconds since 1970")
    parser.add_argument("--skip", default="^$", metavar="REGEX", help="leave out these tests, which have run already")
    options = parser.parse_args()
    build = options.build.resolve()
    folder = progress.Folder(build)
    tests = [(name, program) for name, program in tests_of(sys.stdin.read().split(), build, options.all)
             if not re.search(options.skip, name)]
    runs: dict[str, concurrent.futures.Future[bool | None]] = {}
    # Two at a time: a test runs beside the compiler of the next one, or beside that test.
    with concurrent.futures.ThreadPoolExecutor(2) as pool:
        for name, program in tests:
            if len(running := [run for run in runs.values() if not run.done()]) > 1:
                concurrent.futures.wait(running, return_when=concurrent.futures.FIRST_COMPLETED)
            if fits(options.until, folder, program) and compile_until(options.until, build, program):
                runs[name] = pool.submit(passes, options.until, build, name)
    results = {name: runs[name].result() if name in runs else None for name, _ in tests}
    for name, result in results.items():
        gaps.note(name, {True: gaps.PASSED, False: gaps.FAILED, None: gaps.UNSANITIZED}[result])
    if left := [name for name, result in results.items() if result is None]:
        print(f"There was no time for {len(left)} of {len(tests)} tests with sanitizers. ./x hunt runs them.")
    if failed := [name for name, result in results.items() if result is False]:
        sys.exit(f"These tests have failed with sanitizers: {' '.join(failed)}")


if __name__ == "__main__":
    main()
