"""Machines that export a file system with the package's files, and with Debian's nfs-ganesha and Samba.

Call mounts.isolate(more=["--net"]) first. The script is then the client, on a switch that has only these machines."""

import configparser
import contextlib
import datetime
import json
import os
import re
import subprocess
import sys
import tempfile

from cluster import BINARY, PATIENCE_S, ROOT, Cluster, Process, wait_for
from mounts import MountCluster, shell

sys.path.append(str(ROOT / "packaging"))
from deb import Deb, Release
from export_files import add_export

ADDRESS, ADDRESS6 = "192.0.2.100", "2001:db8::100"
CLIENT, MEMBER = "192.0.2.254", "198.51.100.1"  # apart, so that a machine can lose the one and keep the other
SETTINGS = f"""
[export]
file-system = home
state = home-export
addresses = {ADDRESS} {ADDRESS6}
"""


def make_switch():
    """It has no DNS, and nobody may wait for that."""
    with tempfile.NamedTemporaryFile("w") as sources:
        print("hosts: files", file=sources, flush=True)
        os.chmod(sources.name, 0o644)
        shell(f"mount --bind {sources.name} /etc/nsswitch.conf", "/")
    shell(f"""ip link set lo up; ip address add {MEMBER} dev lo
              ip link add name switch address 02:00:00:00:00:fe type bridge; ip address add {CLIENT}/24 dev switch
              ip address add 2001:db8::fe/64 dev switch nodad; ip link set switch up""", "/")


def install(root):
    """Lays the export's files out as the package does. Returns the unit's command."""
    add_export(Deb("cairn", Release("0", datetime.datetime.now(), "", "all"), root))
    unit = configparser.ConfigParser()
    unit.read(root / "usr/lib/systemd/system/cairn-export.service")
    return f"{root}{unit['Service']['ExecStart']}"


class Machine(Process):
    """It has its own network, host name, processes, /run and /var. Its process is the first of those namespaces."""

    def __init__(self, cluster, number):
        super().__init__(f"nas{number}", [], cluster.folder / f"nas{number}.log")
        self.cluster, self.number = cluster, number
        self.environment = {"PATH": f"{cluster.folder}/bin:/usr/sbin:/usr/bin",
                            "CAIRN_CLIENT_FILE": str(cluster.folder / "client.yml")}
        self.export = Process(f"export{number}", [], cluster.folder / f"export{number}.log")
        self.export.environment, self.export.usual_statuses = self.environment, range(-9, 256)

    def boot(self):
        self.command = ["unshare", "--net", "--mount", "--uts", "--pid", "--fork", "--kill-child", "--mount-proc",
                        "sh", "-ec", f"""mount -t tmpfs run /run; mount -t tmpfs var /var; ln -s /run /var/run
                        mkdir -p /run/rpcbind /var/log/samba /var/lib/samba/private /var/tmp; hostname {self.name}
                        ip link set lo up; rpcbind; echo booted; sleep infinity"""]
        self.start_until("booted")
        self.port = f"port{self.process.pid}"
        shell(f"""ip link add name {self.port} type veth peer name eth0 netns {self.process.pid}
                  ip link set {self.port} master switch up""", "/")
        self.run(f"""ip address add 192.0.2.{self.number}/24 dev eth0; ip link set eth0 up
                     ip address add 2001:db8::{self.number}/64 dev eth0 nodad; ip route add default via {CLIENT}""")

    def within(self):
        return ["nsenter", f"--target={self.process.pid}", "--net", "--mount", "--uts",
                f"--pid=/proc/{self.process.pid}/ns/pid_for_children"]

    def run(self, script):
        done = subprocess.run([*self.within(), "sh", "-ec", script], env=self.environment, stdin=subprocess.DEVNULL,
                              capture_output=True, text=True, timeout=PATIENCE_S, check=False)
        assert done.returncode == 0, f"{self.name}: {script}\n{done.stdout}{done.stderr}"
        return done.stdout

    def start_export(self):
        self.export.command = [*self.within(), "sh", "-c", 'echo $$ >/run/export.pid; exec "$@"', "sh",
                               self.cluster.program, self.cluster.folder / "export.conf"]
        self.served_before = self.export.log_text().count(": serving ")
        self.export.start()

    def stop_export(self):
        """As systemd does. Returns the exit status."""
        self.run("kill $(cat /run/export.pid)")
        return self.export.process.wait(PATIENCE_S)

    def wait_serving(self, timeout_s=PATIENCE_S):
        wait_for(lambda: self.export.log_text().count(": serving ") > self.served_before or not self.export.running(),
                 f"{self.name} serves", timeout_s, explain=self.cluster.logs)
        assert self.export.running(), self.cluster.logs()

    def floating_addresses(self):
        own = {entry["local"] for entry in json.loads(self.run("ip -json address show eth0"))[0]["addr_info"]}
        return own & {ADDRESS, ADDRESS6}

    def wait_recorded(self):
        """Until the next holder would reset all present connections. libnfs has no timeout that would do so."""
        ports = re.findall(r":(\d+)\s*$", self.run("ss -Htn state established sport 2049"), re.MULTILINE)

        def recorded():
            now = self.run("ss -Htn state established sport 2049")
            known = self.run("cat /run/cairn-export/state/connections || true")
            return all(f" {port}]" in known for port in ports if f":{port}" in now)
        wait_for(recorded, f"{self.name} records the connections")

    def pause_mount(self):
        session = re.search(rf"{self.name}:(\d+) .* live", self.cluster.fs("status", "home"))
        self.run(f"kill -STOP {session[1]}")

    def lose_cluster(self):
        """Clients still reach it."""
        self.run(f"ip route add blackhole {MEMBER}")

    def regain_cluster(self):
        self.run(f"ip route delete blackhole {MEMBER}")

    def pull_plug(self):
        """The cable goes first, so that nobody hears of the closed connections."""
        shell(f"ip link delete {self.port}", "/")
        self.kill()
        self.export.process.wait(PATIENCE_S)


class ExportCluster(MountCluster):
    """One member with the file system `home`, and two machines that may export it."""

    def __init__(self, settings, closed=True, **options):
        super().__init__(1, production=False, **options)
        self.closed, self.machines = closed, [Machine(self, number) for number in (1, 2)]
        self.program = install(self.folder / "package")
        (self.folder / "export.conf").write_text(SETTINGS + settings)
        (self.folder / "bin").mkdir()
        os.symlink(BINARY.resolve(), self.folder / "bin/cairn")

    def __enter__(self):
        member = self.members[0]
        member.client = member.client.replace("127.0.0.1", MEMBER)
        member.extra.append(f"--listen-mount-urls=http://{MEMBER}:{member.mount_port}")
        self.watchdog.start()
        with contextlib.ExitStack() as stack:
            stack.push(self)
            Cluster.__enter__(self)
            for name in "home", "home-export":
                self.fs("create", name)
            login = self.add_user() if self.closed else ""
            (self.folder / "client.yml").write_text(f"endpoints: [http://{member.client}]\n{login}")
            for machine in self.machines:
                machine.boot()
            stack.pop_all()
        return self

    def add_user(self):
        """It has only the permissions that the manual names. Returns its lines for a client file."""
        password = self.folder / "password"
        password.write_text("a password for tests")
        for words in (["add", "nas", f"--new-password-file={password}"],
                      ["grant", "nas", "readwrite", "fs:home", "fs:home-export", "store:default/cairn/export/"],
                      ["close", "--yes", f"--new-password-file={password}"]):
            done = self.change_users(*words)
            assert done.returncode == 0, done
        self.etcdctl_flags = ["--user=root", f"--password-file={password}"]
        return f"user: nas\npassword-file: {password}\n"

    def processes(self):
        return [*self.machines, *(machine.export for machine in self.machines), *super().processes()]

    def mount(self, name):
        return super().mount(name, 0, *self.etcdctl_flags)
