"""NFSv3 from nfs-ganesha and SMB from Samba, on a mount of Cairn or of MooseFS. Both get the export's own settings.

The clients are libnfs's tools and smbclient, which need nothing of the kernel.
"""

import pathlib
import string
import time
from typing import Any, Callable, Sequence

from .. import mount_systems
from ..mount import put
from ..page import OURS
from ..processes import Member
from ..sqlite_peers import wait_until
from .files import MOOSEFS, Mounts, write_tree
from .rows import KIB, MIB, Command, Group, Site, Trial, Work, expect, need

TEMPLATES = pathlib.Path(__file__).resolve().parents[3] / "packaging/export"
URL = "nfs://127.0.0.1/bench"
READY = "in its network"
# NFS's clients need privileged ports, and closed connections would soon hold them all.
GANESHA = """echo 0 >/proc/sys/net/ipv4/tcp_max_tw_buckets; mkdir /run/rpcbind; rpcbind
exec ganesha.nfsd -F -L STDERR -f ganesha.conf -p /run/ganesha.pid"""
SAMBA = """mkdir /run/samba /run/private; printf 'bench\\nbench\\n' | smbpasswd -c smb.conf -s -a root
smbd --foreground --no-process-group --configfile="$PWD/smb.conf" & wait"""


class ExportedCairn(mount_systems.Cairn):
    def mount(self, *commands: Sequence[str]) -> None:
        """As the export mounts it. MooseFS's master syncs each change of a name anyway."""
        super().mount(*([*command, "-o", "dirsync"] for command in commands))


def template(name: str, /, **values: object) -> str:
    return string.Template((TEMPLATES / name).read_text(encoding="utf-8")).substitute(values)


class Export(Mounts):
    """A server on mount A. It has its own network, processes and /run."""

    def serve(self, script: str) -> None:
        self.server = Member("server", ["unshare", "--net", "--mount", "--pid", "--fork", "--kill-child", "sh", "-ec",
                                        f"mount -t tmpfs run /run; ip link set lo up; echo {READY}\n{script}"],
                             "", "", self.site.folder)
        self.server.start()
        self.site.stack.callback(self.server.kill)

    def client(self, *command: str) -> Command:
        return ["nsenter", f"--net=/proc/{self.server.process.pid}/ns/net", *command]

    def wait(self, command: Callable[[], Command]) -> None:
        """Until it succeeds. Before the server's first line, the client could still land in this machine's network."""
        wait_until(lambda: READY in self.server.log_text() and bool(self.site.execute(command())), [self.server],
                   "the export's start")


def start_ganesha(site: Site, kind: type[mount_systems.Mounted]) -> Export:
    need("ganesha.nfsd", "rpcbind", "nfs-cp", "ip")
    export = Export(site, kind)
    (site.folder / "ganesha.conf").write_text(
        template("ganesha.conf", versions=3, has_version_3="false", identity="bench", state="/run", grace=4, lease=3) +
        template("ganesha-share.conf", number=1, folder=export.a, name="bench", squash="no_root_squash", options="",
                 clients="127.0.0.1", access="RW"), encoding="utf-8")
    export.serve(GANESHA)
    export.wait(lambda: export.client("nfs-cp", "ganesha.conf", f"{URL}/{time.time_ns()}"))
    return export


def start_samba(site: Site, kind: type[mount_systems.Mounted]) -> Export:
    need("smbd", "smbclient", "ip")
    export = Export(site, kind)
    (site.folder / "smb.conf").write_text(
        template("smb.conf", netbios_name="bench", state="/run", local="/run", fence="fence") +
        f"log file = /run/log\n[bench]\npath = {export.a}\nshadow:mountpoint = {export.a}\nread only = no\n",
        encoding="utf-8")
    export.serve(SAMBA)
    export.wait(lambda: smbclient(export, "ls"))
    return export


def smbclient(export: Export, commands: str) -> Command:
    return export.client("smbclient", "--configfile=/dev/null", "//127.0.0.1/bench", "-Uroot%bench", "-c", commands)


def writes(size: int, count: int, command: Callable[[Export, str, list[str]], Command]) -> Work[Export]:
    """`command` copies a local file to each of some names."""
    def work(export: Export, trial: Trial) -> None:
        data = export.large[:size]
        (export.site.folder / "source").write_bytes(data)
        names = [f"{trial.name}-{number}" for number in range(trial.size(count))]
        trial.command(command(export, "source", names), len(names))
        expect("the files on B", [(export.b / name).read_bytes() for name in names], [data] * len(names))
        for name in names:
            (export.b / name).unlink()
    return work


def reads(command: Callable[[Export, str], Command]) -> Work[Export]:
    """B has written the file, so the server's mount has not cached it."""
    def work(export: Export, trial: Trial) -> None:
        put(f"{export.b}/{trial.name}", export.large, synced=True)
        trial.command(command(export, trial.name))
        expect("the file", (export.site.folder / trial.name).read_bytes(), export.large)
        (export.site.folder / trial.name).unlink()
        (export.b / trial.name).unlink()
    return work


def lists(command: Callable[[Export], Command]) -> Work[Export]:
    def work(export: Export, trial: Trial) -> None:
        draw = export.site.random("names")
        names = sorted(f"{draw.getrandbits(32):x}-{number}.c" for number in range(trial.size(1000)))
        if trial.number == 0:
            write_tree(export.a / "names", dict.fromkeys(names, b""))
        told = trial.command(command(export)).decode().split()
        expect("the files", sorted(word for word in told if word.endswith(".c")), names)
    return work


def nfs_put(export: Export, source: str, names: list[str]) -> Command:
    return export.client("sh", "-ec", "; ".join(f"nfs-cp {source} {URL}/{name}" for name in names))


def smb_put(export: Export, source: str, names: list[str]) -> Command:
    return smbclient(export, "; ".join(f"put {source} {name}" for name in names))


NFS = Group("nfs", "NFS", {OURS: lambda site: start_ganesha(site, ExportedCairn),
                           MOOSEFS: lambda site: start_ganesha(site, mount_systems.Moose)}, 8)
SMB = Group("smb", "SMB", {OURS: lambda site: start_samba(site, ExportedCairn),
                           MOOSEFS: lambda site: start_samba(site, mount_systems.Moose)}, 8)
NFS.add("list", "a list of 1,000 files", lists(lambda export: export.client("nfs-ls", f"{URL}/names")))
SMB.add("list", "a list of 1,000 files", lists(lambda export: smbclient(export, "ls names/*")))
NFS.add("read", "a read of 128 MiB", reads(lambda export, name: export.client("nfs-cp", f"{URL}/{name}", name)),
        runs=1)
SMB.add("read", "a read of 128 MiB", reads(lambda export, name: smbclient(export, f"get {name}")), runs=1)
for group, upload in (NFS, nfs_put), (SMB, smb_put):
    group.add("create", "a new file of 4 KiB", writes(4 * KIB, 40, upload))
    group.add("write", "a write of 128 MiB", writes(128 * MIB, 1, upload), runs=1)

GROUPS: list[Group[Any]] = [NFS, SMB]
