"""The part of the package that serves NFS and SMB. Tests lay it out with the same function."""

import pathlib

from deb import Deb

HERE = pathlib.Path(__file__).resolve().parent


def add_export(deb: Deb) -> None:
    deb.add("usr/lib/systemd/system/cairn-export.service", HERE / "cairn-export.service")
    for file in (HERE / "export").glob("*.*"):
        deb.add(f"usr/share/cairn/export/{file.name}", file, 0o755 if file.name == "serve.py" else 0o644)
