"""Finds out whose code is in the program and in the library, and collects their notices."""

import os
import pathlib
import re
import subprocess

# Libraries that are used as headers, so that the linker does not see them.
HEADERS_OF_PROGRAM = ["/usr/include/boost/version.hpp", "/usr/include/xxhash.h"]
HEADERS_OF_LIBRARY = ["/usr/include/absl/base/config.h", *HEADERS_OF_PROGRAM]
# Notices only point to these texts, but the binary also goes to systems that lack them.
FULL_TEXTS = ["Apache-2.0", "LGPL-2.1"]


def linked_archives(link_map: pathlib.Path) -> list[str]:
    """The archives of the system from which the linker has taken something."""
    return sorted(set(re.findall(r"(?<!\S)(/(?:usr/)?lib/\S+\.a)\(", link_map.read_text(errors="replace"))))


def sources_of(paths: list[str]) -> dict[str, str]:
    """For each source package, as "name (= version)", the installed package that has one of the files."""
    sources = {}
    for path in paths:
        package = subprocess.check_output(["dpkg-query", "--search", os.path.realpath(path)], text=True).split(": ")[0]
        source = subprocess.check_output(
            ["dpkg-query", "--show", "--showformat=${source:Package} (= ${source:Version})", package], text=True)
        sources[source] = package.partition(":")[0]
    return dict(sorted(sources.items()))


def section(title: str, text: str) -> str:
    return f"\n{'=' * 79}\n{title}\n{'=' * 79}\n\n{text}"


def notice(package: str) -> str:
    # Debian's file for Boost has 2 MB.
    if package.startswith("libboost"):
        return "Boost Software License 1.0, which asks for no notice in a compiled program.\n"
    return pathlib.Path(f"/usr/share/doc/{package}/copyright").read_text(encoding="utf-8")


def notices(sources: dict[str, str]) -> str:
    return "".join(section(source, notice(package)) for source, package in sources.items())


def full_texts() -> str:
    return "".join(section(name, pathlib.Path("/usr/share/common-licenses", name).read_text()) for name in FULL_TEXTS)
