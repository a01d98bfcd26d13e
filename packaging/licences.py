"""Finds out whose code is in the program and in the library, and collects their notices."""

import pathlib
import re
import subprocess

# Libraries that are used as headers, so that the linker does not see them.
HEADERS_OF_PROGRAM = ["/usr/include/boost/version.hpp", "/usr/include/xxhash.h"]
HEADERS_OF_LIBRARY = ["/usr/include/absl/base/config.h", *HEADERS_OF_PROGRAM]
# Notices only point to these texts, but the binary also goes to systems that lack them.
FULL_TEXTS = ["Apache-2.0", "LGPL-2.1"]


def linked_archives(link_map: pathlib.Path, sysroot: pathlib.Path | None) -> list[str]:
    """The archives of the system from which the linker has taken something."""
    # A cross compiler has its glibc in a folder such as /usr/aarch64-linux-gnu.
    folders = r"/lib|/usr/lib|/usr/[\w-]+/lib" + (f"|{re.escape(str(sysroot))}" if sysroot else "")
    return sorted(set(re.findall(rf"(?<!\S)((?:{folders})/\S+\.a)\(", link_map.read_text(errors="replace"))))


def sources_of(paths: list[str], sysroot: pathlib.Path | None) -> dict[str, pathlib.Path]:
    """For each source package that has one of the files, as "name (= version)", Debian's file with its notices."""
    sources = {}
    for path in (pathlib.Path(path).resolve() for path in paths):
        root, query = pathlib.Path("/"), ["dpkg-query"]
        if sysroot and path.is_relative_to(sysroot):
            root, query = sysroot, ["dpkg-query", f"--admindir={sysroot}/dpkg"]
        package = subprocess.check_output([*query, "--search", f"/{path.relative_to(root)}"], text=True).split(": ")[0]
        source = subprocess.check_output(
            [*query, "--show", "--showformat=${source:Package} (= ${source:Version})", package], text=True)
        sources[source] = root / "usr/share/doc" / package.partition(":")[0] / "copyright"
    return dict(sorted(sources.items()))


def section(title: str, text: str) -> str:
    return f"\n{'=' * 79}\n{title}\n{'=' * 79}\n\n{text}"


def notice(file: pathlib.Path) -> str:
    # Debian's file for Boost has 2 MB.
    if file.parent.name.startswith("libboost"):
        return "Boost Software License 1.0, which asks for no notice in a compiled program.\n"
    return file.read_text(encoding="utf-8")


def notices(sources: dict[str, pathlib.Path]) -> str:
    return "".join(section(source, notice(file)) for source, file in sources.items())


def full_texts() -> str:
    return "".join(section(name, pathlib.Path("/usr/share/common-licenses", name).read_text()) for name in FULL_TEXTS)
