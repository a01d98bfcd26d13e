"""Which etcd Cairn is compared with: 3.5 or later, because 3.4 reads far more slowly than what people run today.

Debian 12 has 3.4. There the package of Debian 13 is unpacked into a folder of ours, and never installed.
"""

import argparse
import pathlib
import re
import shutil
import subprocess
import tempfile

from . import report
from .errors import Skipped

LEAST = (3, 5)
FOLDER = pathlib.Path(__file__).resolve().parents[2] / "build/etcd"
SUITE = "trixie"
KEYRING = "/usr/share/keyrings/debian-archive-keyring.gpg"


def command(options: argparse.Namespace) -> list[str]:
    """Also sets options.etcd."""
    options.etcd = (options.etcd or find(FOLDER)).resolve()
    if not options.etcd.is_file():
        raise ValueError(f"--etcd: there is no file {options.etcd}")
    return [str(options.etcd)]


def is_recent(binary: pathlib.Path) -> bool:
    told = re.search(r"(\d+)\.(\d+)", report.first_line(str(binary), "--version"))
    return told is not None and (int(told[1]), int(told[2])) >= LEAST


def find(folder: pathlib.Path) -> pathlib.Path:
    """The installed one if it is recent, else Debian 13's in `folder`, else the installed one after all."""
    installed = shutil.which("etcd")
    if installed and is_recent(pathlib.Path(installed)):
        return pathlib.Path(installed)
    try:
        if not (folder / "etcd").exists():
            print(f"downloading Debian 13's etcd into {folder}", flush=True)
            download(folder)
        return folder / "etcd"
    except (Skipped, OSError) as why:
        if not installed:
            raise Skipped(f"there is no etcd, so name one with --etcd: {why}") from why
        print(f"note: the installed etcd is old, and there is no newer one: {why}", flush=True)
        return pathlib.Path(installed)


def download(folder: pathlib.Path) -> None:
    """From the machine's own mirror. apt checks the signatures, and keeps its state apart from the system's."""
    folder.mkdir(parents=True, exist_ok=True)
    with tempfile.TemporaryDirectory(dir=folder) as name:
        work = pathlib.Path(name)

        def run(*command: str) -> str:
            done = subprocess.run(command, cwd=work, capture_output=True, text=True, check=False)
            if done.returncode != 0:
                raise Skipped(f"{' '.join(command)}: {done.stderr.strip()[-500:]}")
            return done.stdout

        mirrors = run("apt-get", "indextargets", "--format", "$(REPO_URI)", "Label: Debian").split()
        if not mirrors:
            raise Skipped("apt knows no mirror of Debian; perhaps apt-get update has not run yet")
        (work / "lists/partial").mkdir(parents=True)
        (work / "sources.list").write_text(f"deb [signed-by={KEYRING}] {mirrors[0]} {SUITE} main\n", encoding="utf-8")
        (work / "apt.conf").write_text(
            f'Dir::Etc::SourceList "{work}/sources.list"; Dir::Etc::SourceParts "-"; Dir::Cache "{work}";\n'
            f'Dir::State::Lists "{work}/lists"; Dir::State::status "/dev/null"; Acquire::Languages "none";\n'
            "#clear APT::Update;\n", encoding="utf-8")  # its hooks would refresh the system's caches
        run("apt-get", "-c", "apt.conf", "update", "--error-on=any")
        run("apt-get", "-c", "apt.conf", "download", "etcd-server")
        run("dpkg-deb", "--extract", next(work.glob("*.deb")).name, "unpacked")
        run("unpacked/usr/bin/etcd", "--version")  # the C library might be too old for it
        (work / "unpacked/usr/bin/etcd").rename(folder / "etcd")
