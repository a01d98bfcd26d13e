"""Makes what users install: Debian packages, the portable binary, and the recipe for a container image."""

import argparse
import datetime
import hashlib
import os
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile

import commands
import completion
import licences
import man_pages
from deb import DEBIAN, Deb, Release

HERE = pathlib.Path(__file__).resolve().parent
ROOT = HERE.parent
PROMISED_GLIBC = 36  # 2.36, that of Debian 12


def output(*command: str | pathlib.Path) -> str:
    return subprocess.check_output(command, text=True).strip()


def find_release(binary: pathlib.Path) -> Release:
    """The time of the commit is part of the version, so that apt takes each later build for an upgrade."""
    version = output(binary, "version").split()[-1]
    git = subprocess.run(["git", "-C", ROOT, "log", "-1", "--no-show-signature", "--format=%ct%n%h%n%cn <%ce>"],
                         capture_output=True, text=True, check=False)
    if git.returncode != 0:
        print(f"package: git names no commit here, so the version is just {version}", file=sys.stderr)
        return Release(version, datetime.datetime.now(datetime.UTC), "The Cairn authors <cairn@cairn.invalid>")
    seconds, commit, maintainer = git.stdout.splitlines()
    time = datetime.datetime.fromtimestamp(int(seconds), datetime.UTC)
    return Release(f"{version}+git{time:%Y%m%d.%H%M%S}.{commit}", time, maintainer)


def needed_glibc(binary: pathlib.Path) -> int:
    """The N of glibc 2.N."""
    return max(int(minor) for minor in re.findall(r"GLIBC_2\.(\d+)", output("objdump", "--private-headers", binary)))


def check_portable(binary: pathlib.Path) -> None:
    for library in re.findall(r"NEEDED\s+(\S+)", output("objdump", "--private-headers", binary)):
        if not library.startswith(("libc.so.", "libm.so.", "ld-linux")):
            sys.exit(f"package: {binary} needs {library}; name its archive in packaging/CMakeLists.txt")
    if (glibc := needed_glibc(binary)) > PROMISED_GLIBC:
        print(f"package: this binary needs glibc 2.{glibc}; build on Debian 12 for older systems", file=sys.stderr)


def add_program(deb: Deb, binary: pathlib.Path) -> None:
    deb.add("usr/bin/cairn", binary, 0o755)
    for unit in ("cairn.service", "cairn-data-node.service", "cairn-worker.service"):
        deb.add(f"usr/lib/systemd/system/{unit}", HERE / unit)
    deb.add("usr/lib/systemd/system-generators/cairn-generator", HERE / "cairn-generator", 0o755)
    for script in ("await-unmounts", "check-mounts"):
        deb.add(f"usr/libexec/cairn/{script}", HERE / script, 0o755)
    for helper in ("mount.cairn", "umount.fuse.cairn"):
        deb.add(f"usr/sbin/{helper}", HERE / helper, 0o755)
    for file in (HERE / "cairn.yml", HERE / "monitoring/alerts.yml", HERE / "monitoring/grafana.json"):
        deb.add(f"usr/share/cairn/{file.name}", file)
    # Messages of the program name these pages.
    for page in (ROOT / "README.md", *(ROOT / "docs").rglob("*.*")):
        deb.add(f"usr/share/doc/cairn/{page.relative_to(ROOT)}", page)
    declared = commands.read(binary)
    version = deb.release.version.partition("+")[0]
    for name, text in man_pages.pages(declared, version, f"{deb.release.time:%Y-%m-%d}").items():
        deb.add(f"usr/share/man/man1/{name}.gz", text)
    deb.add("usr/share/bash-completion/completions/cairn", completion.bash(declared))
    deb.add("usr/share/zsh/vendor-completions/_cairn", completion.zsh(declared))
    deb.add("usr/share/fish/vendor_completions.d/cairn.fish", completion.fish(declared))


def add_sqlite_library(deb: Deb, library: pathlib.Path) -> None:
    # The loader searches this folder, so LD_PRELOAD needs no path.
    deb.add(f"usr/lib/{library.name}", library)
    deb.add("usr/share/cairn/cairn-sqlite.cjs", ROOT / "src/services/volumes/sqlite/cairn-sqlite.cjs")


def pack_library(deb: Deb, build: pathlib.Path, out: pathlib.Path) -> pathlib.Path:
    output("cmake", "--install", build, "--component", "library", "--strip", "--prefix", deb.root / "usr")
    output("strip", "--strip-debug", "--enable-deterministic-archives", *deb.root.rglob("*.a"))
    for file in (*ROOT.glob("docs/using/library*.md"), *ROOT.glob("examples/*/*.*")):
        if file.parent.name != "queue_service":  # it needs the program's sources
            deb.add(f"usr/share/doc/{deb.name}/{file.relative_to(ROOT)}", file)
    sources = licences.sources_of(licences.HEADERS_OF_LIBRARY)
    deb.add(f"usr/share/doc/{deb.name}/copyright", (DEBIAN / "copyright").read_text() + licences.notices(sources))
    return deb.pack(out, glibc=f"2.{max(map(needed_glibc, deb.root.rglob('*.so')))}",
                    gcc=output("g++", "-dumpversion"), built_using=", ".join(sources))


def make(build: pathlib.Path, out: pathlib.Path, scratch: pathlib.Path) -> list[pathlib.Path]:
    binary, library = out / "cairn", out / "libcairn-sqlite.so"
    for file, built in (binary, "cairn-portable"), (library, library.name):
        output("strip", "--remove-section=.comment", "-o", file, build / built)
        check_portable(file)
    release = find_release(binary)
    linked = [*licences.linked_archives(build / "cairn-portable.map"),
              *licences.linked_archives(build / "cairn-sqlite.map")]
    sources = licences.sources_of(linked + licences.HEADERS_OF_PROGRAM)
    notices = "\n".join((DEBIAN / name).read_text() for name in ("copyright", "copyright-linked"))
    notices += licences.notices(sources)
    (out / "copyright").write_text(notices + licences.full_texts(), encoding="utf-8")
    shutil.copy(HERE / "Dockerfile", out)

    program = Deb("cairn", release, scratch / "program")
    add_program(program, binary)
    add_sqlite_library(program, library)
    program.add("usr/share/doc/cairn/copyright", notices)
    glibc = max(needed_glibc(binary), needed_glibc(library))
    return [program.pack(out, glibc=f"2.{glibc}", built_using=", ".join(sources)),
            pack_library(Deb("libcairn-dev", release, scratch / "library"), build, out),
            binary, library, out / "copyright", out / "Dockerfile"]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("build", type=pathlib.Path, help="the folder of a release build")
    parser.add_argument("out", type=pathlib.Path, help="the folder for the results")
    options = parser.parse_args()
    if shutil.which("dpkg-deb") is None:
        sys.exit("package: this needs Debian or Ubuntu, whose packages have the licences of the libraries")
    os.umask(0o022)
    options.out.mkdir(parents=True, exist_ok=True)
    with tempfile.TemporaryDirectory(prefix="cairn-package-") as scratch:
        files = make(options.build, options.out.resolve(), pathlib.Path(scratch))
    (options.out / "SHA256SUMS").write_text(
        "".join(f"{hashlib.sha256(file.read_bytes()).hexdigest()}  {file.name}\n" for file in files))
    for file in files:
        print(f"{file.stat().st_size / 1e6:5.1f} MB  {options.out / file.name}")


if __name__ == "__main__":
    main()
