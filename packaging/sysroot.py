"""Unpacks Debian's libraries for another processor into a folder, for the cross compiler and for qemu.

Installing them beside the machine's own would need root, and can make apt remove those. This takes the machine's
sources of packages, but keeps lists and files of its own. Each run looks for updates, because the portable binary
contains these libraries.
"""

import argparse
import os
import pathlib
import shutil
import subprocess
import sys


def download(state: pathlib.Path, architecture: str, dependencies: list[str]) -> list[pathlib.Path]:
    """The packages that a machine without any would install."""
    for folder in ("lists/partial", "archives/partial", "empty/partial"):
        (state / folder).mkdir(parents=True, exist_ok=True)
    (state / "status").touch()
    # The machine's hooks are meant for its own lists.
    (state / "apt.conf").write_text(f"""
        #clear APT::Architectures;
        #clear APT::Update;
        APT::Architecture "{architecture}";
        APT::Architectures {{ "{architecture}"; }};
        APT::Install-Recommends "false";
        Dir::State "{state}";
        Dir::State::status "{state}/status";
        Dir::Cache "{state}";
        Debug::NoLocking "true";
        """)

    def apt(*arguments: str) -> str:
        done = subprocess.run(["apt-get", f"--config-file={state}/apt.conf", "-qq", "--yes", *arguments],
                              stdout=subprocess.PIPE, text=True, check=False)
        if done.returncode != 0:
            sys.exit(f"sysroot: apt-get {arguments[0]} has failed. This needs Debian's packages for {architecture}")
        return done.stdout
    apt("update")
    apt("satisfy", "--download-only", *dependencies)
    # The folder also has versions that an update has replaced. apt names the right ones if it believes it empty.
    wanted = apt("satisfy", "--print-uris", "--option=Dir::Cache::archives=empty", *dependencies)
    return sorted(state / "archives" / line.split()[1] for line in wanted.splitlines() if line.startswith("'"))


def unpack(package: pathlib.Path, root: pathlib.Path) -> None:
    """Also tells dpkg-query about the package, because licences.py asks whose files are in the binary."""
    files = subprocess.check_output(["dpkg-deb", "--fsys-tarfile", package])
    # The files get today's time, so that Ninja notices an update. qemu would show programs and settings in here to
    # its guest, in the place of the machine's.
    unwanted = [f"--exclude=./{folder}" for folder in ("bin", "sbin", "usr/bin", "usr/sbin", "etc", "var")]
    names = subprocess.check_output(["tar", "--extract", "--verbose", "--touch", "--keep-directory-symlink",
                                     "--no-same-owner", *unwanted], input=files, cwd=root).decode().splitlines()
    fields = subprocess.check_output(["dpkg-deb", "--field", package], text=True)
    with open(root / "dpkg/status", "a", encoding="utf-8") as status:
        status.write(f"Status: install ok unpacked\n{fields}\n")
    name = package.name.partition("_")[0]
    (root / f"dpkg/info/{name}.list").write_text("".join(f"{path[1:].rstrip('/') or '/.'}\n" for path in names))


def make(root: pathlib.Path, packages: list[pathlib.Path]) -> None:
    shutil.rmtree(root, ignore_errors=True)
    for folder in ("usr/lib", "dpkg/info"):
        (root / folder).mkdir(parents=True)
    (root / "lib").symlink_to("usr/lib")
    for package in packages:
        unpack(package, root)
    # An absolute link would lead to the machine's own file.
    for link in [path for path in (root / "usr").rglob("*") if path.is_symlink()]:
        if (target := link.readlink()).is_absolute():
            link.unlink()
            link.symlink_to(os.path.relpath(root / target.relative_to("/"), link.parent))
    # So would the paths in some files for CMake, such as Snappy's.
    for file in (root / "usr").rglob("*.cmake"):
        file.write_bytes(file.read_bytes().replace(b'"/usr', b'"${CMAKE_SYSROOT}/usr'))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("folder", type=pathlib.Path, help="gets the libraries in root/, and apt's files in apt/")
    parser.add_argument("architecture", help="as Debian names it, such as arm64")
    parser.add_argument("dependencies", nargs="+", help="as in a package's control file")
    options = parser.parse_args()
    folder = options.folder.resolve()
    packages = download(folder / "apt", options.architecture, options.dependencies)
    listed, wanted = folder / "root/unpacked", "".join(f"{package.name}\n" for package in packages)
    if not listed.exists() or listed.read_text() != wanted:
        print(f"unpacking {len(packages)} packages for {options.architecture}", file=sys.stderr)
        make(folder / "root", packages)
        listed.write_text(wanted)


if __name__ == "__main__":
    main()
