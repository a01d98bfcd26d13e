"""Profile-guided builds with GCC (docs/internals/adding.md#the-build).

  pgo.py generate|use ARCHIVE HASH COMPILER ARGUMENT...    CMake's launcher; a new HASH makes Ninja compile again
  pgo.py store ARCHIVE FOLDER COMPILER                     packs the counts that a training run has left in FOLDER
  pgo.py fits ARCHIVE COMPILER                             status 0 if this compiler can use them
"""

import io
import os
import pathlib
import shutil
import struct
import subprocess
import sys
import tarfile

ROOT = pathlib.Path(__file__).resolve().parent.parent
# A file of counts, from GCC 12 on: a header, and records that each begin with a tag and a length.
HEADER_BYTES, FUNCTION_TAG, ARCS_TAG = 16, 0x01000000, 0x01A10000
GENERATE = ["-fprofile-generate", "-fprofile-update=prefer-atomic"]
# Functions that have changed, or that the training has not run, are optimized as if there were no profile.
USE = ["-fprofile-use", "-fprofile-partial-training", "-fprofile-correction", "-Wno-coverage-mismatch"]


def identity(compiler: str) -> bytes:
    return b"".join(subprocess.run([compiler, flag], capture_output=True, check=False).stdout
                    for flag in ("-dumpfullversion", "-dumpmachine"))


def without_idle_functions(counts: bytes) -> bytes:
    """Empty if no function has run."""
    parts, ran, at = [counts[:HEADER_BYTES]], [0], HEADER_BYTES
    while at + 8 <= len(counts):
        tag, length = struct.unpack_from("=Ii", counts, at)
        record = counts[at:at + 8 + max(length, 0)]  # a negative length stands for zeros
        at += len(record)
        if tag == FUNCTION_TAG:
            parts.append(b"")
        parts[-1] += record
        if tag == ARCS_TAG and any(record[8:]):
            ran.append(len(parts) - 1)
    return b"".join(parts[number] for number in ran) + counts[at:] if ran[1:] else b""


def store(archive: pathlib.Path, folder: pathlib.Path, compiler: str) -> None:
    units = {str(path.relative_to(folder)): counts for path in sorted(folder.rglob("*.gcda"))
             if (counts := without_idle_functions(path.read_bytes()))}
    if not units:
        sys.exit(f"pgo: no program has left counts in {folder}")
    with tarfile.open(archive, "w:xz") as packed:
        for name, data in {"compiler": identity(compiler), **units}.items():
            entry = tarfile.TarInfo(name)
            entry.size = len(data)
            packed.addfile(entry, io.BytesIO(data))
    print(f"{archive}: {len(units)} units, {archive.stat().st_size / 1000:.0f} kB")


def load(archive: pathlib.Path, compiler: str) -> dict[str, bytes]:
    """Empty if there is no profile for this compiler."""
    if not archive.exists():
        return {}
    with tarfile.open(archive) as packed:
        files = {entry.name: file.read() for entry in packed if (file := packed.extractfile(entry))}
    return files if files["compiler"] == identity(compiler) else {}


def relative(argument: str) -> str:
    """GCC knows a static function by its file's path, which must not depend on the place of the checkout."""
    flag, slash, rest = argument.partition("/")
    if flag not in ("", "-I") or not slash:
        return argument
    path = pathlib.Path(slash + rest).resolve()
    return flag + os.path.relpath(path) if path.is_relative_to(ROOT) else argument


def launch(step: str, archive: pathlib.Path, command: list[str]) -> None:
    """Units without a profile come from ccache, as the release build has left them."""
    target = pathlib.Path(command[command.index("-o") + 1])
    counts, flags = target.with_suffix(".gcda"), []
    if step == "generate" and "-O1" not in command:  # see cairn_cold
        flags = GENERATE
    elif step == "use" and (stored := load(archive, command[0]).get(str(counts))):
        counts.write_bytes(stored)
        flags = USE
    if flags:
        # Other inlining brings false warnings. The release build has judged this code.
        command = [*map(relative, command), *flags, "-w", f"-fdebug-prefix-map={os.getcwd()}=."]
    elif shutil.which("ccache"):
        command = ["ccache", *command]
    os.execvp(command[0], command)


def main() -> None:
    match sys.argv[1:]:
        case ["generate" | "use" as step, archive, _, *command]:
            launch(step, pathlib.Path(archive), command)
        case ["store", archive, folder, compiler]:
            store(pathlib.Path(archive), pathlib.Path(folder), compiler)
        case ["fits", archive, compiler]:
            sys.exit(0 if load(pathlib.Path(archive), compiler) else 1)
        case _:
            sys.exit(__doc__)


if __name__ == "__main__":
    main()
