"""Two file systems for mount.py, each with three copies and two mounts, A and B."""

import os
import pathlib
import pwd
import shutil
import subprocess
from typing import Sequence

from .errors import ShapeFailed, Skipped
from .network import ADDRESS, SET_UP
from .processes import START_TIMEOUT_S, Cluster, Member, free_ports

NAME = "bench"
EMPTY_METADATA = "MFSM NEW"


def run(*command: str | pathlib.Path) -> str:
    done = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False,
                          timeout=10 * START_TIMEOUT_S, env={"PATH": os.environ["PATH"]})
    if done.returncode != 0:
        raise ShapeFailed(f"{' '.join(map(str, command))}: {done.stderr}")
    return done.stdout


class Mounted(Cluster):
    """`daemons` are the processes of the two mounts."""

    daemons: Sequence[Member] = ()

    @property
    def a(self) -> pathlib.Path:
        return self.folder / "a"

    @property
    def b(self) -> pathlib.Path:
        return self.folder / "b"

    def mount(self, *commands: Sequence[str]) -> None:
        self.daemons = [Member(place.name, [*command, str(place)], "", "", self.folder)
                        for place, command in zip((self.a, self.b), commands)]
        for daemon in self.daemons:
            (self.folder / daemon.name).mkdir(exist_ok=True)
            daemon.start()
        self.wait(lambda: all(self.is_mounted(daemon) for daemon in self.daemons), "mounted")

    def is_mounted(self, daemon: Member) -> bool:
        if daemon.process.poll() is not None:
            raise ShapeFailed(f"the mount has ended: {daemon.log_tail()}")
        return (self.folder / daemon.name).is_mount()

    def cpu_seconds(self) -> float:
        return sum(process.cpu_seconds() for process in (*self.members, *self.daemons))

    def kill(self) -> None:
        for daemon in self.daemons:
            subprocess.run(["umount", "--force", "--lazy", self.folder / daemon.name], capture_output=True, check=False)
            daemon.kill()
        super().kill()


class Cairn(Mounted):
    def make_member(self, number: int, size: int, *flags: str) -> Member:
        port = free_ports(size, int(self.addresses[-1][1].split(":")[1]) + 1)[number]
        return super().make_member(number, size, f"--listen-mount-urls=http://127.0.0.1:{port}", *flags)

    def start(self) -> None:
        super().start()
        cairn = self.system.command[0]
        if not self.daemons:
            run(cairn, "fs", "create", NAME, f"--endpoints={self.endpoints()}", "--command-timeout=60s")
        self.mount(*([cairn, "mount", "--foreground", f"--endpoints={member.client}", "--command-timeout=60s", NAME]
                     for member in self.members[:2]))


class Moose(Mounted):
    """Master and chunk servers sync before they answer. All else is as Debian ships it."""

    def start(self) -> None:
        if os.geteuid() != 0 or not all(map(shutil.which, ("ip", "mfsmaster", "mfschunkserver", "mfsmount"))):
            raise Skipped("MooseFS needs root, iproute2, moosefs-master, moosefs-chunkserver and moosefs-client")
        # MooseFS refuses 127.0.0.1.
        script = f"{SET_UP} && echo up && exec sleep infinity"
        network = Member("network", ["unshare", "--net", "sh", "-c", script], "", "", self.folder)
        self.members = [network]
        network.start()
        self.wait(lambda: network.log_tail().endswith("up\n"), "in their network")
        inside = ["nsenter", f"--net=/proc/{network.process.pid}/ns/net"]
        master = self.start_master(inside)
        for number in range(self.SIZE):
            self.start_chunk_server(inside, number)
        self.wait(lambda: master.log_tail(100_000).count("chunkserver register end") >= self.SIZE, "registered")
        self.mount(*[[*inside, "mfsmount", "-f", "-H", ADDRESS, "-o", "mfscfgfile=/dev/null"]] * 2)
        run(*inside, "mfssetgoal", "3", self.a)

    def start_master(self, inside: Sequence[str]) -> Member:
        (self.folder / "master").mkdir()
        return self.start_server(
            inside, "mfsmaster", "master", CHANGELOG_SAVE_MODE=2,
            EXPORTS_FILENAME=self.write("exports.cfg", f"{ADDRESS} / rw,alldirs,admin,maproot=0:0\n"),
            TOPOLOGY_FILENAME=self.write("topology.cfg", ""),
            DATA_PATH=self.write("master/metadata.mfs", EMPTY_METADATA).parent,
            **{f"{port}_LISTEN_HOST": ADDRESS for port in ("MATOCL", "MATOCS", "MATOML")})

    def start_chunk_server(self, inside: Sequence[str], number: int) -> None:
        name = f"chunks{number}"
        disk = self.folder / name / "disk"
        disk.mkdir(parents=True)
        self.start_server(inside, "mfschunkserver", name, HDD_FSYNC_BEFORE_CLOSE=1, DATA_PATH=disk.parent,
                          HDD_CONF_FILENAME=self.write(f"{name}.disks", f"{disk}\n"), MASTER_HOST=ADDRESS,
                          CSSERV_LISTEN_HOST=ADDRESS, CSSERV_LISTEN_PORT=9422 + number)

    def start_server(self, inside: Sequence[str], program: str, name: str, **settings: object) -> Member:
        settings["WORKING_USER"] = pwd.getpwuid(os.geteuid()).pw_name
        file = self.write(f"{name}.cfg", "".join(f"{key} = {value}\n" for key, value in settings.items()))
        server = Member(name, [*inside, program, "-f", "-c", str(file)], "", "", self.folder)
        self.members.append(server)
        server.start()
        if program == "mfsmaster":
            self.wait(lambda: "initialized properly" in server.log_tail(100_000), "started")
        return server

    def write(self, name: str, text: str) -> pathlib.Path:
        (self.folder / name).write_text(text, encoding="utf-8")
        return self.folder / name
