"""A machine that boots Debian's systemd in a container, on the holder's bridge. Call holder.enter() first."""

import os
import pathlib
import signal
import subprocess

import base
import holder
from load import Refused, until

ENVIRONMENT = {"PATH": "/usr/sbin:/usr/bin:/sbin:/bin", "HOME": "/root", "LANG": "C.UTF-8",
               "DEBIAN_FRONTEND": "noninteractive"}
LIBRARIES = "usr/lib/x86_64-linux-gnu"
# The first two would change the real machine's kernel. The timers only cost time.
MASKED = ("systemd-sysctl.service", "systemd-binfmt.service", "systemd-modules-load.service", "apt-daily.timer",
          "apt-daily-upgrade.timer", "dpkg-db-backup.timer", "e2scrub_all.timer", "fstrim.timer")
POWER_OFF = signal.SIGRTMIN + 4  # systemd(1)


class Machine:
    """Its files outlast a shutdown. All machines see the folder `shared` as /shared."""

    def __init__(self, folder: pathlib.Path, shared: pathlib.Path, name: str, address: str):
        self.name, self.shared, self.folder = name, shared, folder / name
        self.root, self.group = self.folder / "root", holder.GROUPS / name
        self.nspawn, self.init = None, None
        holder.shell('mkdir -p "$1/root" "$1/own" "$1/work"; '
                     'mount -t overlay overlay -o "lowerdir=$2,upperdir=$1/own,workdir=$1/work" "$1/root"',
                     self.folder, base.debian())
        self.write("etc/machine-id", "")
        self.write("etc/hostname", f"{name}\n")
        for unit in MASKED:
            (self.root / "etc/systemd/system" / unit).symlink_to("/dev/null")
        self.set_address(address)

    def write(self, path: str, text: str) -> None:
        (self.root / path).write_text(text)

    def set_address(self, address: str) -> None:
        """Takes effect at the next boot."""
        self.address = address
        self.write("etc/systemd/network/10-host0.network",
                   f"[Match]\nName=host0\n[Network]\nAddress={address}/24\nLinkLocalAddressing=no\nIPv6AcceptRA=no\n")

    def switch_on(self) -> None:
        debian = base.debian()
        # This machine may have no nspawn, or other libraries than the one in the minimal Debian needs.
        nspawn = [debian / LIBRARIES / "ld-linux-x86-64.so.2", "--library-path",
                  f"{debian / LIBRARIES}:{debian / LIBRARIES}/systemd", debian / "usr/bin/systemd-nspawn"]
        with open(self.folder / "console.log", "a") as console:
            # nspawn finds the control groups through process 1, so it needs process ids of its own.
            self.nspawn = subprocess.Popen(
                [*holder.in_group(self.group), "unshare", "--pid", "--kill-child", "--mount-proc", "--cgroup",
                 "sh", "-ec", f'umount {holder.GROUPS}; mount -t cgroup2 cgroup2 {holder.GROUPS}; "$@"; exit', "sh",
                 *nspawn, "--boot", f"--directory={self.root}", f"--machine={self.name}", "--register=no",
                 "--keep-unit", "--link-journal=no", "--resolv-conf=off", "--timezone=off", "--console=read-only",
                 f"--network-bridge={holder.BRIDGE}", "--bind=/dev/fuse", f"--bind={self.shared}:/shared",
                 "systemd.wants=systemd-networkd.service"],
                env={**os.environ, "SYSTEMD_NSPAWN_UNIFIED_HIERARCHY": "1", "SYSTEMD_NSPAWN_LOCK": "0"},
                stdin=subprocess.DEVNULL, stdout=console, stderr=console)

    def wait_until_booted(self) -> None:
        def find_init():
            assert self.nspawn.poll() is None, f"{self.name} does not boot: see {self.folder}/console.log"
            found = [procs.read_text().split() for procs in self.group.glob("*/init.scope/cgroup.procs")]
            return min(map(int, found[0])) if found and found[0] else False
        self.init = until(find_init, f"{self.name} starts systemd")
        until(lambda: self.run(f"systemctl is-active multi-user.target; ip address | grep -qF ' {self.address}/'"),
              f"{self.name} has booted")

    def shut_down(self) -> None:
        """Only the container's own process 1 gets the order, so a mistake here cannot stop the real machine."""
        assert self.init != 1
        os.kill(self.init, POWER_OFF)

    def wait_until_off(self) -> None:
        until(lambda: self.nspawn.poll() is not None, f"{self.name} is off")
        self.pull_plug()

    def pull_plug(self) -> None:
        holder.remove_group(self.group)
        self.nspawn.wait()
        self.init = None
        # The kernel removes the link only some time after the container has ended.
        subprocess.run(["ip", "link", "delete", f"vb-{self.name}"], stderr=subprocess.DEVNULL)

    def run(self, script: str, timeout: float = 600) -> str:
        """Runs shell commands as the machine's root, and returns their output. Raises Refused if one fails."""
        # In a control group of the container, the command ends with the machine.
        group = self.group / "payload/commands.scope"
        done = subprocess.run([*holder.in_group(group), "nsenter", f"--target={self.init}", "--all", "--root", "--wd",
                               "sh", "-ec", script], env=ENVIRONMENT, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                              stderr=subprocess.STDOUT, text=True, timeout=timeout)
        if done.returncode != 0:
            raise Refused(f"{self.name}: `{script}` ended with status {done.returncode}:\n{done.stdout}")
        return done.stdout


def boot(*machines: Machine) -> None:
    for machine in machines:
        machine.switch_on()
    for machine in machines:
        machine.wait_until_booted()


def shut_down(*machines: Machine) -> None:
    for machine in machines:
        machine.shut_down()
    for machine in machines:
        machine.wait_until_off()
