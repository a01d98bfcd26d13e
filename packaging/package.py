"""Makes what users install: Debian packages, the portable binary, and the recipe for a container image."""

import argparse
import dataclasses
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
from export_files import add_export

HERE = pathlib.Path(__file__).resolve().parent
ROOT = HERE.parent
PROMISED_GLIBC = 34  # 2.34, that of RHEL 9. Only a build on Debian 12 keeps this (src/env/posix/old_glibc.cc).


def output(*command: str | pathlib.Path) -> str:
    return subprocess.check_output(command, text=True).strip()


@dataclasses.dataclass(frozen=True)
class Target:
    """The kind of machine that a build is for."""
    sysroot: pathlib.Path | None = None  # only that of the preset arm64, from sysroot.py

    @property
    def architecture(self) -> str:
        return "arm64" if self.sysroot else output("dpkg", "--print-architecture")

    @property
    def largest_page(self) -> int:
        return 64 << 10 if self.architecture == "arm64" else 4 << 10

    @property
    def emulator(self) -> list[str]:
        return ["qemu-aarch64", "-L", str(self.sysroot)] if self.sysroot else []

    def tool(self, name: str) -> str:
        return f"aarch64-linux-gnu-{name}" if self.sysroot else name

    def sources_of(self, headers: list[str], *link_maps: pathlib.Path) -> dict[str, pathlib.Path]:
        archives = [archive for file in link_maps for archive in licences.linked_archives(file, self.sysroot)]
        return licences.sources_of(archives + [f"{self.sysroot or ''}{header}" for header in headers], self.sysroot)


def target_of(build: pathlib.Path) -> Target:
    found = re.search(r"(?m)^CAIRN_SYSROOT:\w+=(.+)", (build / "CMakeCache.txt").read_text(encoding="utf-8"))
    return Target(pathlib.Path(found[1]).resolve() if found else None)


def find_release(binary: pathlib.Path, target: Target = Target()) -> Release:
    """The time of the commit is part of the version, so that apt takes each later build for an upgrade."""
    version = output(*target.emulator, binary, "version").split()[-1]
    git = subprocess.run(["git", "-C", ROOT, "log", "-1", "--no-show-signature", "--format=%ct%n%h%n%cn <%ce>"],
                         capture_output=True, text=True, check=False)
    if git.returncode != 0:
        print(f"package: git names no commit here, so the version is just {version}", file=sys.stderr)
        return Release(version, datetime.datetime.now(datetime.UTC), "The Cairn authors <cairn@cairn.invalid>",
                       target.architecture)
    seconds, commit, maintainer = git.stdout.splitlines()
    time = datetime.datetime.fromtimestamp(int(seconds), datetime.UTC)
    return Release(f"{version}+git{time:%Y%m%d.%H%M%S}.{commit}", time, maintainer, target.architecture)


def needed_glibc(binary: pathlib.Path) -> int:
    """The N of glibc 2.N."""
    versions = re.findall(r"\bGLIBC_[\w.]+", output("readelf", "--version-info", "--wide", binary))
    # A name without a number, such as GLIBC_ABI_DT_RELR, stands for a feature. This machine's release surely has it.
    own = os.confstr("CS_GNU_LIBC_VERSION") or ""
    return max(int(re.findall(r"2\.(\d+)", f"{version} {own}")[0]) for version in versions)


def check_portable(binary: pathlib.Path, target: Target) -> None:
    headers = output("readelf", "--dynamic", "--segments", "--wide", binary)
    for library in re.findall(r"\(NEEDED\).*\[(.*)\]", headers):
        if not library.startswith(("libc.so.", "libm.so.", "ld-linux")):
            sys.exit(f"package: {binary} needs {library}; name its archive in packaging/CMakeLists.txt")
    if min(int(size, 16) for size in re.findall(r"(?m)^ +LOAD .* (\w+)$", headers)) < target.largest_page:
        sys.exit(f"package: {binary} would not load with large pages; link it with -z max-page-size=65536")
    if (glibc := needed_glibc(binary)) > PROMISED_GLIBC:
        print(f"package: {binary.name} needs glibc 2.{glibc}; build on Debian 12 for older systems", file=sys.stderr)


def check_allocator(binary: pathlib.Path, target: Target) -> None:
    """jemalloc refuses to start if the machine's pages are larger than those that it was built for."""
    # It then reports while it runs. With stats_print it would hang, because its first caller holds the lock of atexit.
    report = {"MALLOC_CONF": "stats_interval:10000,stats_interval_opts:mdablxeh"}
    said = subprocess.run([*target.emulator, binary, "version"], env=os.environ | report,
                          capture_output=True, text=True, check=True).stderr
    if (page := int(re.findall(r"Page size: (\d+)", said)[0])) < target.largest_page:
        sys.exit(f"package: this jemalloc takes no pages above {page} bytes; build it with --with-lg-page=16")


def add_program(deb: Deb, binary: pathlib.Path, target: Target = Target()) -> None:
    deb.add("usr/bin/cairn", binary, 0o755)
    for unit in ("cairn.service", "cairn-data-node.service", "cairn-worker.service"):
        deb.add(f"usr/lib/systemd/system/{unit}", HERE / unit)
    add_export(deb)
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
    declared = commands.read(*target.emulator, binary)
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


def pack_library(deb: Deb, build: pathlib.Path, out: pathlib.Path, target: Target) -> pathlib.Path:
    output("cmake", "--install", build, "--component", "library", "--strip", "--prefix", deb.root / "usr")
    output(target.tool("strip"), "--strip-debug", "--enable-deterministic-archives", *deb.root.rglob("*.a"))
    for file in (*ROOT.glob("docs/using/library*.md"), *ROOT.glob("examples/*/*.*")):
        if file.parent.name != "queue_service":  # it needs the program's sources
            deb.add(f"usr/share/doc/{deb.name}/{file.relative_to(ROOT)}", file)
    sources = target.sources_of(licences.HEADERS_OF_LIBRARY)
    deb.add(f"usr/share/doc/{deb.name}/copyright", (DEBIAN / "copyright").read_text() + licences.notices(sources))
    return deb.pack(out, glibc=f"2.{max(map(needed_glibc, deb.root.rglob('*.so')))}",
                    gcc=output(target.tool("g++"), "-dumpversion"), built_using=", ".join(sources))


def make(build: pathlib.Path, out: pathlib.Path, scratch: pathlib.Path) -> list[pathlib.Path]:
    target = target_of(build)
    binary, converter, library = out / "cairn", out / "cairn-convert", out / "libcairn-sqlite.so"
    for file, built in (binary, "cairn-portable"), (converter, "cairn-convert-portable"), (library, library.name):
        output(target.tool("strip"), "--remove-section=.comment", "-o", file, build / built)
        check_portable(file, target)
    check_allocator(binary, target)
    release = find_release(binary, target)
    link_maps = (build / f"{name}.map" for name in ("cairn-portable", "cairn-convert-portable", "cairn-sqlite"))
    sources = target.sources_of(licences.HEADERS_OF_PROGRAM, *link_maps)
    notices = "\n".join((DEBIAN / name).read_text() for name in ("copyright", "copyright-linked"))
    notices += licences.notices(sources)
    (out / "copyright").write_text(notices + licences.full_texts(), encoding="utf-8")
    shutil.copy(HERE / "Dockerfile", out)

    program = Deb("cairn", release, scratch / "program")
    add_program(program, binary, target)
    program.add("usr/bin/cairn-convert", converter, 0o755)
    add_sqlite_library(program, library)
    program.add("usr/share/doc/cairn/copyright", notices)
    glibc = max(map(needed_glibc, (binary, converter, library)))
    return [program.pack(out, glibc=f"2.{glibc}", built_using=", ".join(sources)),
            pack_library(Deb("libcairn-dev", release, scratch / "library"), build, out, target),
            binary, converter, library, out / "copyright", out / "Dockerfile"]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("build", type=pathlib.Path, help="a folder of the preset release, package or arm64")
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
