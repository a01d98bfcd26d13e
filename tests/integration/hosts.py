"""Test hosts on which the package is installed. Each has its own network, host name, /etc, /usr, /var and /run.

Call mounts.isolate(more=["--net"]) first, so that the hosts reach only each other. They have no systemd: as a program,
this file is their systemctl. It runs a unit's commands as the unit's user, without its other restrictions."""

import os
import pathlib
import re
import select
import shutil
import signal
import socket
import string
import subprocess
import sys

ROOT = pathlib.Path(__file__).resolve().parents[2]
ENVIRONMENT = {"PATH": "/usr/sbin:/usr/bin:/sbin:/bin", "HOME": "/run", "AWS_EC2_METADATA_DISABLED": "true",
               "AWS_DEFAULT_REGION": "us-east-1", "AWS_PAGER": ""}
PATIENCE_S = 180


def shell(script: str) -> None:
    subprocess.run(["sh", "-ec", script], env=ENVIRONMENT, check=True, stdout=subprocess.DEVNULL)


def overlays(own: pathlib.Path, below: pathlib.Path | None = None) -> str:
    lower = f"{below}/$d:/$d" if below else "/$d"
    return f"""for d in etc usr var; do mkdir -p {own}/$d {own}/$d.work
               mount -t overlay overlay -o lowerdir={lower},upperdir={own}/$d,workdir={own}/$d.work /$d; done
               mount -t tmpfs tmpfs /run"""


def prepare(folder: pathlib.Path, binary: pathlib.Path) -> None:
    """Makes the switch, and installs a package with this binary into a layer that all hosts share."""
    sys.path.append(str(ROOT / "packaging"))
    import package
    os.umask(0o022)
    os.environ["DPKG_DEB_COMPRESSOR_TYPE"] = "none"
    shell(f"""mount -t tmpfs -o size=16g tmpfs {folder}; strip -o {folder}/cairn {binary}
              ip link add name switch type bridge; ip address add 10.0.0.254/24 dev switch; ip link set switch up""")
    deb = package.Deb("cairn", package.find_release(binary), folder / "package")
    package.add_program(deb, folder / "cairn")
    package.add_sqlite_library(deb, binary.parent / "libcairn-sqlite.so")
    (folder / "systemctl").write_text(f'#!/bin/sh\nexec {sys.executable} -BS {__file__} "$@"\n')
    shell(f"""unshare --mount sh -ec '{overlays(folder / "installed")}
              dpkg --no-triggers --install {deb.pack(folder, glibc="2.36", built_using="")}
              install {folder}/systemctl /bin/systemctl'""")


class Host:
    count = 0

    def __init__(self, folder: pathlib.Path, name: str):
        Host.count += 1
        self.name, self.address, self.folder = name, f"10.0.0.{Host.count}", folder / str(Host.count)
        self.holder = subprocess.Popen(
            ["unshare", "--net", "--mount", "--uts", "--pid", "--fork", "--kill-child", "--mount-proc", "sh", "-ec",
             f"{overlays(self.folder, folder / 'installed')}; hostname {name}; "
             "mkdir -p /run/systemd/system; echo; cat"],
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, env=ENVIRONMENT)
        assert self.holder.stdout.readline(), "the host cannot be made"
        shell(f"""ip link add name port{Host.count} type veth peer name eth0 netns {self.holder.pid}
                  ip link set port{Host.count} master switch up""")
        self.must(f"ip address add {self.address}/24 dev eth0; ip link set eth0 up; ip link set lo up")

    def end(self) -> None:
        self.holder.communicate()
        shutil.rmtree(self.folder)

    def path(self, inside: str) -> pathlib.Path:
        return pathlib.Path(f"/proc/{self.holder.pid}/root{inside}")

    def spawn(self, script: str) -> subprocess.Popen:
        return subprocess.Popen(
            ["nsenter", f"--target={self.holder.pid}", "--net", "--mount", "--uts",
             f"--pid=/proc/{self.holder.pid}/ns/pid_for_children", "bash", "-eo", "pipefail", "-c",
             f"cd /run; {script}"],
            env=ENVIRONMENT, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)

    def run(self, script: str) -> tuple[int, str]:
        process = self.spawn(script)
        output = process.communicate(timeout=PATIENCE_S)[0]
        return process.returncode, output

    def must(self, script: str) -> str:
        status, output = self.run(script)
        assert status == 0, f"{self.name}: {script}\n{output}\n{self.logs()[-4000:]}"
        return output

    def logs(self) -> str:
        return "".join(log.read_text() for log in self.path("/run").glob("*.log"))


def start_unit(name: str, pid_file: pathlib.Path) -> None:
    def settings(path: str) -> dict[str, str]:
        return dict(re.findall(r"^(\w+)=-?(.*)", pathlib.Path(path).read_text(), re.M))
    unit = settings(f"/usr/lib/systemd/system/{name}.service")
    variables = {**ENVIRONMENT, "NOTIFY_SOCKET": f"@{name}", "CREDENTIALS_DIRECTORY": f"/run/{name}"}
    if "LoadCredential" in unit:
        credential, source = unit["LoadCredential"].split(":")
        shell(f"install -D -m 400 -o {unit['User']} {source} /run/{name}/{credential}")
        variables |= settings(unit["EnvironmentFile"])
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as notices, open(f"/run/{name}.log", "a") as log:
        notices.bind(f"\0{name}")
        options = dict(user=unit["User"], group=unit["User"], extra_groups=[], env=variables, stdout=log, stderr=log,
                       start_new_session=True)
        subprocess.run(unit.get("ExecStartPre", "true").split(), check=True, **options)
        process = subprocess.Popen(string.Template(unit["ExecStart"]).substitute(variables).split(), **options)
        pid_file.write_text(str(process.pid))
        if notices not in select.select([notices, os.pidfd_open(process.pid)], [], [])[0]:
            sys.exit(f"{name} has ended")


def systemctl(verb: str, name: str) -> None:
    pid_file = pathlib.Path(f"/run/{name}.pid")
    try:
        process = os.pidfd_open(int(pid_file.read_text()))
        if verb in ("stop", "restart"):
            signal.pidfd_send_signal(process, signal.SIGTERM)
            select.select([process], [], [])
        runs = not select.select([process], [], [], 0)[0]
    except (FileNotFoundError, ProcessLookupError):
        runs = False
    if verb in ("start", "restart") and not runs:
        start_unit(name, pid_file)


if __name__ == "__main__":
    systemctl(*sys.argv[-2:])
