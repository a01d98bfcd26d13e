#!/usr/bin/env python3
"""Builds the previous release from git, for the tests that upgrade from it, and prints the folder with the result.

A release never changes, so the result is kept until `./x clean`."""

import argparse
import pathlib
import shutil
import subprocess
import sys

ROOT = pathlib.Path(__file__).resolve().parent.parent
# 0.5.0. docs/internals/adding.md#a-release says when this changes.
COMMIT = "3de5e2a0"
CHECKOUT = ROOT / f"build/previous/{COMMIT}"
PROGRAMS = CHECKOUT / "build/release"
PACKAGES = CHECKOUT / "build/packages"


def call(*command: str | pathlib.Path) -> None:
    subprocess.run(command, stdout=sys.stderr, check=True)


def make(packages: bool) -> None:
    if not CHECKOUT.exists():
        call("git", "clone", "--no-checkout", ROOT, CHECKOUT)
    call("git", "-C", CHECKOUT, "checkout", "--force", "--detach", COMMIT)
    # Its own `./x package` would compile everything a second time, with a profile.
    more = ["cairn-portable", "cairn_libraries"] if packages else []
    call(CHECKOUT / "x", "build", "release", "cairn", "cairn-sqlite", *more)
    if packages:
        call(sys.executable, "-B", CHECKOUT / "packaging/package.py", PROGRAMS, PACKAGES)
        shutil.copytree(CHECKOUT / "packaging/chart", PACKAGES / "chart", dirs_exist_ok=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--packages", action="store_true", help="make its packages too, and put its chart beside them")
    packages = parser.parse_args().packages
    folder = PACKAGES if packages else PROGRAMS
    if not (complete := folder / "complete").exists():
        make(packages)
        complete.touch()
    print(folder)


if __name__ == "__main__":
    main()
