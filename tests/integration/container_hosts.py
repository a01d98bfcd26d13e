"""Test hosts that stand in for containers. Each start gives a new network namespace with another address, a read-only
root, the volumes, and a user without privileges. Only for a script that has its own network and mounts."""

import collections
import contextlib
import itertools
import os
import pathlib
import signal
import subprocess
import threading

from cluster import BINARY, PATIENCE_S, Member
from primary_machines import children_of

USER = 2379
DNS_DELAY_S = 2


def ip(command):
    subprocess.run(["ip", *command.split()], check=True)


class Network:
    """A bridge without a way out. /etc/hosts plays DNS."""

    def __init__(self, folder):
        self.names, self.lock, self.numbers = {"localhost": "127.0.0.1"}, threading.Lock(), itertools.count()
        # So few that a host soon gets an address which DNS still has for another.
        self.free = collections.deque(f"192.0.2.{number}" for number in range(2, 8))
        for name, text in (("hosts", "127.0.0.1 localhost\n"), ("nsswitch.conf", "hosts: files\n")):
            (folder / name).write_text(text)
            subprocess.run(["mount", "--bind", folder / name, f"/etc/{name}"], check=True)
        self.hosts = folder / "hosts"
        subprocess.run(["mount", "-t", "tmpfs", "run", "/run"], check=True)
        for command in ("link set lo up", "link add pods address 02:00:00:00:00:01 type bridge",
                        "addr add 192.0.2.1/24 dev pods", "link set pods up"):
            ip(command)

    def attach(self, name):
        space, address = f"pod{next(self.numbers)}", self.free.popleft()
        ip(f"netns add {space}")
        hardware = f"02:00:00:00:00:0{address[-1]}"  # no stale ARP
        ip(f"link add {space} up master pods type veth peer name eth0 address {hardware} netns {space}")
        for command in ("link set lo up", f"addr add {address}/24 dev eth0", "link set eth0 up"):
            ip(f"-n {space} {command}")
        threading.Timer(DNS_DELAY_S, self.publish, (name, address)).start()
        return space, address

    def detach(self, space, address):
        ip(f"link del {space}")
        ip(f"netns del {space}")
        self.free.append(address)

    def publish(self, name, address):
        with self.lock, open(self.hosts, "r+", encoding="ascii") as hosts:
            self.names[name] = address
            hosts.write("".join(f"{at} {each}\n" for each, at in self.names.items()))


def make_volume(path):
    """As Kubernetes leaves it for fsGroup."""
    (path / "lost+found").mkdir(parents=True, exist_ok=True)
    os.chown(path, 0, USER)
    path.chmod(0o2775)
    return path


class Container(Member):
    """describe() is called at each start. It returns the arguments, the variables, and the volumes by their paths."""

    def __init__(self, name, host, network, folder, describe):
        super().__init__(name, 0, 0, folder)
        self.host, self.network, self.describe = host, network, describe
        self.client, self.s3, self.mount_port = f"{host}:2379", f"{host}:9000", 9400
        self.space = self.address = self.inside = None

    def start(self):
        arguments, variables, volumes = self.describe()
        self.space, self.address = self.network.attach(self.host)
        self.inside = ["nsenter", f"--net=/run/netns/{self.space}", "bwrap", "--dev", "/dev",
                       "--bind", "/proc", "/proc"]
        system = {path: path for path in ("/usr", "/bin", "/lib", "/lib64", "/etc", "/sys")}
        for path, source in {**system, "/image/cairn": BINARY, **volumes}.items():
            self.inside += ["--dir", pathlib.Path(path).parent, "--bind" if path in volumes else "--ro-bind",
                            source, path]
        self.inside += ["--remount-ro", "/", "--chdir", "/var/lib/cairn", "setpriv", f"--reuid={USER}",
                        f"--regid={USER}", "--clear-groups", "env", "-i", "PATH=/image:/usr/bin",
                        *map("=".join, variables.items())]
        self.spawn([*self.inside, "cairn", *arguments])

    def execute(self, *command):
        return subprocess.run([*self.inside, *command], capture_output=True, text=True, timeout=PATIENCE_S, check=False)

    def signal(self, number):
        for pid in children_of(self.process.pid) if self.running() else []:
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, number)
        return self.process.wait(PATIENCE_S)

    def terminate(self):
        status = self.signal(signal.SIGTERM)
        self.kill()
        return status

    def kill(self):
        """Like the loss of its node: no peer is told."""
        if self.space:
            self.network.detach(self.space, self.address)
            self.space = None
            self.signal(signal.SIGKILL)
