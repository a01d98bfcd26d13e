"""One Debian package: its files are gathered in a folder, and dpkg-deb packs them. This needs no root."""

import dataclasses
import datetime
import email.utils
import gzip
import hashlib
import os
import pathlib
import string
import subprocess

DEBIAN = pathlib.Path(__file__).resolve().parent / "debian"
CONTROL_FILES = {"postinst": 0o755, "prerm": 0o755, "postrm": 0o755, "shlibs": 0o644, "triggers": 0o644}


@dataclasses.dataclass
class Release:
    version: str
    time: datetime.datetime  # of all files, so that the same binary gives the same package
    maintainer: str
    architecture: str  # as Debian names it


class Deb:
    def __init__(self, name: str, release: Release, root: pathlib.Path):
        self.name = name
        self.release = release
        self.root = root

    def add(self, path: str, content: str | pathlib.Path, mode: int = 0o644) -> None:
        """`content` is a text, or a file to copy. It is compressed if `path` ends with .gz."""
        data = content.encode() if isinstance(content, str) else content.read_bytes()
        file = self.root / path
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_bytes(gzip.compress(data, mtime=0) if file.suffix == ".gz" else data)
        file.chmod(mode)

    def pack(self, folder: pathlib.Path, **values: str) -> pathlib.Path:
        """Adds the files debian/NAME.*, and returns the package. `values` are for the $names in NAME.control."""
        name, release = self.name, self.release
        self.add(f"usr/share/doc/{name}/changelog.gz",
                 f"cairn ({release.version}) unstable; urgency=medium\n\n  * NEWS.gz lists the changes.\n\n"
                 f" -- {release.maintainer}  {email.utils.format_datetime(release.time)}\n")
        self.add(f"usr/share/doc/{name}/NEWS.gz", DEBIAN.parent.parent / "CHANGELOG.md")
        if (DEBIAN / f"{name}.lintian-overrides").exists():
            self.add(f"usr/share/lintian/overrides/{name}", DEBIAN / f"{name}.lintian-overrides")
        files = sorted(file for file in self.root.rglob("*") if file.is_file() and not file.is_symlink())
        self.add("DEBIAN/md5sums", "".join(
            f"{hashlib.md5(file.read_bytes()).hexdigest()}  {file.relative_to(self.root)}\n" for file in files))
        for part, mode in CONTROL_FILES.items():
            if (DEBIAN / f"{name}.{part}").exists():
                self.add(f"DEBIAN/{part}", DEBIAN / f"{name}.{part}", mode)
        fields = {"Package": name, "Source": "cairn", "Version": release.version, "Architecture": release.architecture,
                  "Maintainer": release.maintainer, "Priority": "optional",
                  "Installed-Size": sum(file.stat().st_size // 1024 + 1 for file in files)}
        self.add("DEBIAN/control", "".join(f"{key}: {value}\n" for key, value in fields.items()) +
                 string.Template((DEBIAN / f"{name}.control").read_text()).substitute(values))
        package = folder / f"{name}_{release.version}_{release.architecture}.deb"
        subprocess.run(["dpkg-deb", "--root-owner-group", "--build", self.root, package], stdout=subprocess.DEVNULL,
                       env={**os.environ, "SOURCE_DATE_EPOCH": str(int(release.time.timestamp()))}, check=True)
        return package
