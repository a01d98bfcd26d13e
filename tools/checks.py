"""The checks that take too long for CI. `./x release` runs a fixed list of them, and `./x hunt` gives each its turn."""

import base64
import dataclasses
import functools
import json
import pathlib
import platform
import random
import re
import shutil
import sys
from collections.abc import Iterable
from typing import ClassVar, NamedTuple

import fuzz
import mutations
import previous_release

ROOT = pathlib.Path(__file__).resolve().parent.parent
Command = tuple[str, ...]
PYTHON = (sys.executable, "-B")
SIMULATOR = "build/release/sim/cairn-sim"
# A life that has begun may need this long. Most need five minutes.
LIFE_S = 7 * 60
# From this many seeds on, a range fails if it misses a probe (sim/coverage.h).
SEEDS_FOR_PROBES = 200


def build(preset: str, *targets: str) -> tuple[Command, ...]:
    return tuple(("./x", "build", preset, target) for target in targets)


PROGRAMS = build("release", "cairn", "cairn-convert", "cairn-sqlite")
PREVIOUS = (*PYTHON, "tools/previous_release.py")


@dataclasses.dataclass(frozen=True)
class Check:
    """A command that passes or fails. Subclasses give it a random input, which is called a case."""

    name: str  # KIND/WHAT
    words: Command
    seconds: float  # how long it runs on a fast machine; a guess, unless its command is told the time
    builds: tuple[Command, ...] = ()  # these come first, and their time does not count
    near: tuple[str, ...] = ()  # the beginnings of the paths that it tests best
    alone: bool = False  # it needs all cores, or a build folder for itself; the others need one core
    needs_root: bool = False
    lacks: str = ""  # what it needs and this machine does not have; its failure here would be no finding
    summary: str = ""  # a pattern; the report shows its first match in the output
    case: str | None = None  # that of the finding which it replays

    fresh: ClassVar[bool] = False  # each run draws new cases
    repeats: ClassVar[bool] = False  # the command runs again with new cases until the seconds are over

    @property
    def kind(self) -> str:
        return self.name.partition("/")[0]

    def limit_s(self) -> float:
        """After this time, its command counts as hanging."""
        return 3600 + 4 * self.seconds

    def command(self, scratch: pathlib.Path) -> Command:
        """It may write the case to `scratch`."""
        return self.words

    def failed_cases(self, output: str, failed: bool) -> list[str]:
        """The output begins with the command. One that was stopped has not `failed`, but may have found something."""
        return []


class Range(Check):
    """Its case is the first seed."""

    fresh = True

    def command(self, scratch: pathlib.Path) -> Command:
        return (*self.words, f"--seed={self.case or random.randrange(10**6, 10**12)}")

    def failed_cases(self, output: str, failed: bool) -> list[str]:
        return re.findall(r"\A.*--seed=(\d+)", output) if failed or "Replay: " in output else []


class Seeds(Range):
    """Each seed has a process of its own, so even a crash or an endless loop names its seed."""

    repeats = True

    def limit_s(self) -> float:
        return 600


class Lives(Check):
    """Its case is a plan, which stays valid when a new step changes what the seeds mean."""

    fresh = True

    def command(self, scratch: pathlib.Path) -> Command:
        if not self.case:
            return (*self.words, f"--minutes={max(self.seconds - LIFE_S, 1) / 60:.2f}")
        scratch.write_text(self.case, encoding="utf-8")
        # A plan does not fix the timing, so each of the runner's four jobs plays it.
        return (*self.words, f"--replay={scratch}", "--minutes=0.1")

    def failed_cases(self, output: str, failed: bool) -> list[str]:
        plans = re.findall(r"(?m)^  replay: \./x lives --replay=(.*/plan\.json) ", output)
        return [json.dumps(json.loads(pathlib.Path(plan).read_bytes()), separators=(",", ":")) for plan in plans]


class Fuzzer(Check):
    """Its case is an input. The prefix tells an empty one from none."""

    fresh = True
    PREFIX = "base64:"

    def command(self, scratch: pathlib.Path) -> Command:
        target = self.name.partition("/")[2]
        if not self.case:
            return (*self.words, target, f"--seconds={max(int(self.seconds), 1)}")
        scratch.write_bytes(base64.b64decode(self.case.removeprefix(self.PREFIX)))
        return (str(fuzz.PROGRAM), f"--target={target}", *fuzz.LIMITS, str(scratch))

    def failed_cases(self, output: str, failed: bool) -> list[str]:
        inputs = re.findall(r"(?m)^  the input is in (.*)$", output)
        return [self.PREFIX + base64.b64encode(pathlib.Path(path).read_bytes()).decode() for path in inputs]


@functools.cache
def matches(pattern: str, files: str) -> list[tuple[pathlib.Path, re.Match[str]]]:
    return [(path, match) for path in sorted(ROOT.glob(files))
            for match in re.finditer(pattern, path.read_text(encoding="utf-8"))]


def module_of(path: pathlib.Path) -> str:
    """Such as src/raft/ or src/services/s3/."""
    parts = path.relative_to(ROOT).parent.parts
    return "/".join(parts[:3 if parts[:2] in (("src", "services"), ("src", "operations")) else 2]) + "/"


def near(files: Iterable[pathlib.Path]) -> tuple[str, ...]:
    """These files, and the modules that they include."""
    found = set()
    for path in files:
        found.add(str(path.relative_to(ROOT)))
        headers = re.findall(r'(?m)^#include "(src/[^"]+)"', path.read_text(encoding="utf-8"))
        found.update(module_of(ROOT / header) for header in headers)
    return tuple(sorted(found - {"src/base/", "src/env/"}))  # nearly every file includes these two


class Setting(NamedTuple):
    """A simulator with its options, as cairn_seeds declares it for CTest."""

    name: str
    more: int  # this many seeds take up to 35 seconds on a fast machine
    options: Command
    near: tuple[str, ...]


@functools.cache
def settings() -> list[Setting]:
    def sources(folder: pathlib.Path) -> list[pathlib.Path]:
        return [path for path in folder.glob("*.cc") if "invariants" not in path.name]  # those include every service
    return [Setting(match[1], int(match[2]), tuple(match[3].split()), near(sources(path.parent)))
            for path, match in matches(r"(?m)^\s*cairn_seeds\((\w+) \d+ (\d+)([^)]*)\)", "sim/**/CMakeLists.txt")]


def seeds(seconds: float) -> list[Check]:
    return [Seeds(f"seeds/{each.name}", (SIMULATOR, *each.options, "--quiet", "--twice-every=10"), seconds,
                  build("release", "cairn-sim"), each.near) for each in settings()]


def probes() -> list[Check]:
    """With --group-loops, the simulator demands no probe."""
    return [Range(f"probes/{each.name}", (SIMULATOR, *each.options, "--quiet", f"--count={SEEDS_FOR_PROBES}"),
                  35 * SEEDS_FOR_PROBES / each.more, build("release", "cairn-sim"), each.near)
            for each in settings() if "--group-loops" not in each.options]


def lives(seconds: float, upgrade: bool) -> Check:
    # Shortening a failed plan would take half an hour.
    words: Command = ("./x", "lives", "--binary=build/release/cairn", "--stop", "--shorten=0")
    if upgrade:
        words += (f"--previous={previous_release.PROGRAMS}/cairn",)
    return Lives("lives/upgrade" if upgrade else "lives/new", words, max(seconds, LIFE_S),
                 (*PROGRAMS, PREVIOUS) if upgrade else PROGRAMS,
                 ("tests/lives/", "src/cluster/", "src/config/", "src/program/", "src/operations/"),
                 alone=True, needs_root=True, summary=r"\d+ lives passed, \d+ failed")


def fuzzers(seconds: float) -> list[Check]:
    return [Fuzzer(f"fuzzers/{match[1]}", (*PYTHON, "tools/fuzz.py"), seconds, build("fuzz", "cairn-fuzz"),
                   near([path]), summary=r"[\d,]+ inputs")
            for path, match in matches(r'\bAddTarget\("(\w+)"', "fuzz/**/*.cc")]


def planted_bugs() -> list[Check]:
    places: dict[str, list[str]] = {}
    for path, match in matches(r'\bMUTATION\(\s*"([^"]+)"', "src/**/*.[ch]*"):
        places.setdefault(match[1], []).append(f"{path.parent.relative_to(ROOT)}/")
    return [Check(f"mutations/{name}", (*PYTHON, "tools/mutations.py", name, "--finds=1"), 15,
                  build("mutations", *mutations.programs(name)), tuple(places.get(name, ())), summary=r"found by .*")
            for name in mutations.declared()]


def unit_tests() -> dict[str, str]:
    """Each name and folder, without the one test that cannot link with a sanitizer."""
    return {match[1]: f"{path.parent.relative_to(ROOT)}/" for folder in ("src", "sim", "fuzz", "tests", "bench")
            for path, match in matches(r"(?m)^ *cairn_test\((\w+)", f"{folder}/**/CMakeLists.txt")
            if match[1] != "old_glibc_test"}


def sanitizers() -> list[Check]:
    def test(name: str, program: str, paths: tuple[str, ...]) -> Check:
        words = ("ctest", "--test-dir", "build/asan", "--output-on-failure", "--no-tests=error", "-R", f"^{name}$")
        return Check(f"sanitizers/{name}", words, 60, build("asan", program), paths)
    return [*(test(name, name, (folder,)) for name, folder in unit_tests().items()),
            test("http_loops_test", "http_test", ("src/net/http/",)),
            *(test(f"sim_{each.name}_seeds", "cairn-sim", each.near) for each in settings())]


def races(name: str, pattern: str, minutes: float) -> Check:
    return Check(f"races/{name}", ("./x", "races", pattern), 60 * minutes,
                 build("release", "cairn-convert", "cairn-sqlite") + build("tsan", "cairn"), ("src/env/", "src/net/"),
                 alone=True, needs_root=True)


def endurance(name: str, options: Iterable[str], minutes: float, builds: tuple[Command, ...], *paths: str) -> Check:
    return Check(name, ("./x", "endurance", *options), 60 * minutes, builds, paths, alone=True, needs_root=True)


def on_hosts(name: str, run: str, minutes: float) -> Check:
    options = (run, f"--package={ROOT}/build/packages", f"--previous={previous_release.PACKAGES}")
    debian = ("env", "PYTHONPATH=tests/hosts", *PYTHON, "-c", "import base; base.debian()")
    return endurance(name, options, minutes, (("./x", "package"), (*PREVIOUS, "--packages"), debian),
                     "packaging/", "tests/hosts/")


def needing(what: str, is_there: bool, check: Check) -> Check:
    return check if is_there else dataclasses.replace(check, lacks=what)


def arm64() -> list[Check]:
    def run(name: str, minutes: float, builds: tuple[Command, ...], *options: str) -> Check:
        check = endurance(f"arm64/{name}", ("--arm64", "--only", *options), minutes, builds, "src/env/", "cmake/arm64")
        return needing("Linux 6.7 on x86", linux >= [6, 7] and platform.machine() == "x86_64", check)
    linux = [int(number) for number in re.findall(r"\d+", platform.release())[:2]]
    members = PROGRAMS + build("arm64", "cairn-portable")
    return [run("units", 120, build("arm64", *unit_tests()), "units"), run("data", 20, members, "data"),
            run("cluster", 15, members, "cluster"), run("large_pages", 15, members, "cluster", "--page-size=65536"),
            Check("arm64/package", ("./x", "package", "--arch", "arm64"), 300,
                  build("arm64", "cairn-portable", "cairn-sqlite", "cairn_libraries"), ("packaging/",), alone=True)]


def all_checks(turn_s: float) -> list[Check]:
    """Each check with fresh input searches for `turn_s`."""
    return [*seeds(turn_s), *probes(), lives(LIFE_S + turn_s, upgrade=False), lives(LIFE_S + turn_s, upgrade=True),
            *fuzzers(turn_s), *planted_bugs(), *sanitizers(), races("all", "", 90), *arm64(),
            endurance("nfs/takeovers", ["--nfs"], 30, PROGRAMS, "packaging/export/", "src/services/mount/"),
            needing("micromamba", bool(shutil.which("micromamba")), on_hosts("containers/all", "--containers", 30))]
