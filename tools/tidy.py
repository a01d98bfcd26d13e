#!/usr/bin/env python3
"""Runs clang-tidy on the given files, but not on what it has already found clean.

It checks a file together with the others of its target (cmake/cairn.cmake). Such a unit is known by its text after
preprocessing, and by the configuration. Names of clean ones are kept in ~/.cache/cairn-tidy, so all checkouts of a user
share them.
"""

import argparse
import concurrent.futures
import dataclasses
import hashlib
import json
import os
import pathlib
import re
import shlex
import subprocess
import sys
import tempfile
import time

ROOT = pathlib.Path(__file__).resolve().parent.parent
# Versions before 21 also search the system's headers, which takes most of their time.
TIDY = "clang-tidy-22"
# It finds such calls inside GCC 12's standard library.
MORE_FLAGS = ["-Wno-deprecated-declarations"]
KEPT_FOR_S = 30 * 24 * 3600


def cache() -> pathlib.Path:
    home = os.environ.get("XDG_CACHE_HOME") or os.path.expanduser("~/.cache")
    folder = pathlib.Path(home) / "cairn-tidy"
    folder.mkdir(parents=True, exist_ok=True)
    return folder


def remove_old(folder: pathlib.Path) -> None:
    for stamp in folder.iterdir():
        if stamp.stat().st_mtime < time.time() - KEPT_FOR_S:
            stamp.unlink(missing_ok=True)


@dataclasses.dataclass
class Unit:
    """What the compiler reads in one run."""
    file: pathlib.Path
    sources: list[str]  # relative to ROOT
    folder: str
    compiler: str
    flags: list[str]

    def fingerprint(self, settings: bytes) -> str | None:
        """None if it cannot be preprocessed: then clang-tidy says why."""
        # Comments stay, because NOLINT is one. So do macros, also those that nothing uses.
        done = subprocess.run([self.compiler, *self.flags, "-E", "-dD", "-CC", self.file], cwd=self.folder,
                              stdout=subprocess.PIPE, stderr=subprocess.DEVNULL)
        if done.returncode != 0:
            return None
        return hashlib.sha256(settings + done.stdout.replace(os.fsencode(ROOT), b"")).hexdigest()

    def findings(self) -> str:
        """Some checks look only at the main file. So the sources are copied into one, and not included."""
        places, lines = [], []
        for source in self.sources:
            # After an #undef, the check for repeated includes starts over.
            for number, line in enumerate(["#undef NEXT_SOURCE", *(ROOT / source).read_text().split("\n")]):
                places.append(f"{source}:{number}")
                lines.append(line)
        with tempfile.NamedTemporaryFile("w", dir=self.folder, suffix=".cc") as copy:
            print(*lines, sep="\n", file=copy, flush=True)
            done = subprocess.run([TIDY, "--quiet", copy.name, "--", *self.flags, *MORE_FLAGS], cwd=self.folder,
                                  capture_output=True, text=True)
        if done.returncode == 0:
            return ""
        said = done.stdout or done.stderr or f"{self.file}: {TIDY} ended with status {done.returncode}\n"
        return re.sub(re.escape(copy.name) + r":(\d+)", lambda found: places[int(found[1]) - 1], said)


def units(build: pathlib.Path) -> list[Unit]:
    found = {}
    for entry in json.loads((build / "compile_commands.json").read_text()):
        file = pathlib.Path(entry["file"])
        joined = file.name.endswith(".joined.cc")
        sources = re.findall(r'"(.+)"', file.read_text()) if joined else [os.path.relpath(file, ROOT)]
        compiler, *flags = shlex.split(entry["command"])
        found[file] = Unit(file, sources, entry["directory"], compiler, flags[:flags.index("-o")])
    return list(found.values())


def main() -> int:
    parser = argparse.ArgumentParser(description="Runs clang-tidy on files that it has not found clean before.")
    parser.add_argument("build", type=pathlib.Path, help="the folder with compile_commands.json")
    parser.add_argument("files", nargs="*")
    parser.add_argument("--jobs", type=int, default=os.cpu_count())
    options = parser.parse_args()

    wanted = [unit for unit in units(options.build) if set(unit.sources) & set(options.files)]
    if unknown := set(options.files).difference(*(unit.sources for unit in wanted)):
        sys.exit(f"nothing compiles {', '.join(sorted(unknown))}")
    version = subprocess.run([TIDY, "--version"], stdout=subprocess.PIPE, check=True).stdout
    settings = version + (ROOT / ".clang-tidy").read_bytes()
    stamps = cache()
    remove_old(stamps)

    def is_clean(unit: Unit) -> bool:
        key = unit.fingerprint(settings)
        findings = "" if key is not None and (stamps / key).exists() else unit.findings()
        print(findings, end="", flush=True)
        if key is not None and not findings:
            (stamps / key).touch()
        return not findings

    with concurrent.futures.ThreadPoolExecutor(options.jobs) as pool:
        return 0 if all(list(pool.map(is_clean, wanted))) else 1


if __name__ == "__main__":
    sys.exit(main())
