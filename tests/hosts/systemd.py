#!/usr/bin/env python3
"""A cluster's first year on machines that boot Debian's systemd, with the real package and the manual's commands.

The previous release makes the cluster. Clients write all the time. After each step the cluster must be healthy, and
have every write that it has acknowledged."""

import argparse
import pathlib
import re
import shutil
import ssl
import time

import base
import booted
import holder
from load import Dialer, Keys, Load, Objects, Refused, until

LOGIN = ("app", "a-password")
REPOSITORY = "--repository=/shared/backups --encryption-key-file=/shared/backup.key"
TLS_OPTIONS = "cacert=/etc/cairn/ca.pem,cert=/var/lib/cairn/pki/root.pem,key=/var/lib/cairn/pki/root.key"
ROOT_FLAGS = " ".join(f"--{option}" for option in TLS_OPTIONS.split(","))
# Like a database, this service saves its state while its machine shuts down.
SAVER = """[Unit]
RequiresMountsFor=/mnt/home
[Service]
Type=oneshot
RemainAfterExit=yes
ExecStop=/bin/sh -c 'echo saved >/mnt/home/%H'
"""


class Year:
    """The methods that STEPS names run in that order, and each leaves a healthy cluster."""

    def __init__(self, folder: pathlib.Path, package: pathlib.Path, previous: pathlib.Path):
        self.folder, self.shared = folder, folder / "shared"
        self.shared.mkdir()
        for name, source in ("new", package), ("previous", previous):
            shutil.copy(next(source.glob("cairn_*.deb")), self.shared / f"{name}.deb")
        self.members, self.made = [], 0
        self.tls, self.load = None, None

    def new_machines(self, count: int, package: str = "new") -> list[booted.Machine]:
        numbers = range(self.made + 1, self.made + count + 1)
        self.made += count
        machines = [booted.Machine(self.folder, self.shared, f"m{number}", f"10.0.0.{number}") for number in numbers]
        booted.boot(*machines)
        for machine in machines:
            machine.run(f"dpkg -i /shared/{package}.deb")
        return machines

    def admin(self, script: str, at: booted.Machine | None = None) -> str:
        return (at or self.members[0]).run(f". /etc/cairn/client.sh; {script}")

    def join(self, machine: booted.Machine) -> None:
        machine.run(re.search(r"cairn join \S+", self.admin("cairn invite member"))[0])
        self.members.append(machine)

    def trust(self, machine: booted.Machine) -> None:
        """The clients take this machine's copy of the CAs."""
        self.tls = ssl.create_default_context(cadata=machine.run("cat /var/lib/cairn/pki/ca.pem"))

    def wait_until_healthy(self) -> None:
        def healthy():
            status = self.admin("cairn status")
            count = len(self.members)
            if "HEALTHY" not in status.splitlines()[0] or not re.search(rf"on {count} workers", status):
                raise Refused(status)
        for machine in self.members:
            until(lambda: machine.run("for unit in cairn cairn-worker; do systemctl is-active $unit; done"),
                  f"the services of {machine.name} run")
        until(healthy, "the cluster is healthy, with a worker on each machine")

    def run_job(self) -> None:
        """Each worker must reach the others, so this checks their certificates and addresses."""
        counted = self.admin(""". /shared/jobs.env; cd "$(mktemp -d)"
            mkdir in; for n in $(seq 8); do seq 50 >in/$n; done
            cairn job run -input in -output - -D cairn.staging=s3://load -mapper cat -reducer uniq \\
              -numReduceTasks 5 >out
            echo "lines: $(wc -l <out)" """)
        assert "lines: 50\n" in counted, counted

    def found(self) -> None:
        """`cairn init` and `cairn join` of the previous release"""
        first, *others = self.new_machines(3, "previous")
        commands = re.findall(r"cairn join \S+", first.run("cairn init"))
        for machine, command in zip(others, commands, strict=True):
            machine.run(command)
        self.members = [first, *others]
        self.wait_until_healthy()
        self.admin(f"""echo {LOGIN[1]} >/run/password; cairn user add app --new-password-file=/run/password
            cairn user grant app readwrite store:default/load/ 'bucket:*'
            cairn key add jobs --jobs >/shared/jobs.env; cairn fs create home""")
        exports = self.admin("cairn key add app --for app")
        key = re.findall(r"AWS_(?:ACCESS_KEY_ID|SECRET_ACCESS_KEY)='?([^'\s]+)", exports)
        self.trust(first)
        dial = Dialer(lambda: [machine.address for machine in self.members], lambda: self.tls)
        objects = Objects(dial, key)
        objects.request("PUT", "load")
        self.load = Load(Keys(dial, LOGIN), objects)

    def upgrade(self) -> None:
        """install the package, and restart one machine after another; their files stay as they are"""
        for machine in self.members:
            files = "cat /etc/cairn.yml /etc/cairn/*.* /etc/default/cairn*"
            before = machine.run(files)
            machine.run("dpkg -i /shared/new.deb; systemctl restart cairn cairn-worker")
            self.wait_until_healthy()
            assert machine.run(files) == before
            self.load.wait_for_progress()
        until(lambda: "format version 7" in self.admin("cairn status"), "the cluster has switched its formats")
        self.run_job()

    def change_settings(self) -> None:
        """schedule backups and add a name for clients, without a restart"""
        self.admin("""(umask 077; od -An -N32 -tx1 /dev/urandom | tr -d ' \\n' >/shared/backup.key)
            install -d -o cairn /shared/backups; chown cairn /shared/backup.key
            cairn settings set certificate-hosts=cairn.example backup-repository=/shared/backups \
              backup-encryption-key-file=/shared/backup.key""")
        until(lambda: self.admin(f"cairn repository ls {REPOSITORY} | grep whole"), "the schedule has saved a backup")
        self.check_name()

    def check_name(self) -> None:
        for machine in self.members:
            until(lambda: machine.run(f"curl -sS --cacert /var/lib/cairn/pki/ca.pem https://cairn.example:2379/version "
                                      f"--resolve cairn.example:2379:{machine.address}"),
                  f"the certificate of {machine.name} has the cluster's name")

    def reboot(self) -> None:
        """shut all machines down and boot them; what a service saves on a mount meanwhile is kept"""
        last = self.members[0]
        endpoints = ",".join(f"https://{machine.address}:2379" for machine in self.members)
        last.write("etc/fstab", f"cairn:home /mnt/home cairn _netdev,nofail,endpoints={endpoints},{TLS_OPTIONS},"
                                "command-timeout=1m 0 0\n")
        last.write("etc/systemd/system/saver.service", SAVER)
        last.run("mkdir /mnt/home; systemctl daemon-reload; systemctl start saver")
        # After the first machine, the one with the mount is needed for the majority.
        for machine in self.members[1], last, self.members[2]:
            booted.shut_down(machine)
        booted.boot(*self.members)
        self.wait_until_healthy()
        until(lambda: last.run("mountpoint /mnt/home"), "fstab has mounted the file system")
        assert last.run(f"cat /mnt/home/{last.name}; umount /mnt/home; : >/etc/fstab") == "saved\n"

    def lose_volume(self) -> None:
        """a member loses its data and objects, waits, and takes its place after `cairn member replace`"""
        machine = self.members[1]
        machine.pull_plug()
        holder.shell('cd "$1/var/lib/cairn"; rm -r data objects/*', machine.root)
        booted.boot(machine)
        until(lambda: machine.run("journalctl -u cairn | grep 'cairn member replace'"), "its log names the remedy")
        self.load.wait_for_progress()
        self.admin(f"cairn member replace {machine.name} --yes")

    def grow(self) -> None:
        """two more machines join, and get the cluster's settings"""
        for machine in self.new_machines(2):
            self.join(machine)
        self.wait_until_healthy()
        self.check_name()
        assert self.members[-1].run("cairn status").startswith("HEALTHY"), "the client file needs no client.sh"

    def move(self) -> None:
        """a new machine and one of the previous release get new addresses"""
        for machine in self.members[-1], self.members[2]:
            new = f"10.0.0.1{machine.name[1:]:0>2}"
            machine.run(f"sed -i 's/^address:.*/address: {new}/' /etc/cairn.yml")
            booted.shut_down(machine)
            machine.set_address(new)
            booted.boot(machine)
            self.wait_until_healthy()
            self.admin(f"cairn member ls | grep -F //{new}:2380")
        self.run_job()

    def shrink(self) -> None:
        """one machine leaves, another is removed with its keys, and new CAs replace those"""
        self.members.pop().run("cairn leave --yes; ! systemctl is-enabled cairn && test ! -e /etc/cairn.yml")
        self.wait_until_healthy()
        gone = self.members.pop()
        as_its_root = f"cairn user ls --endpoints=https://{self.members[0].address}:2379 {ROOT_FLAGS}"
        assert LOGIN[0] in gone.run(as_its_root)
        self.admin("cairn settings set ca-auto-replace=false")
        self.admin(f"cairn disk drain {gone.name}; cairn member rm {gone.name} --yes")
        until(lambda: gone.run("systemctl show --value -p ExecMainStatus cairn") == "3\n", "the removed member ends")
        until(lambda: gone.run(f"{as_its_root} 2>&1 | grep -i certificate"), "its certificate opens nothing")
        until(lambda: "cairn ca replace" in self.admin("cairn status || true"), "the status asks for new CAs")
        until(lambda: self.admin(f"cairn node rm {gone.name} --yes"), "its disk counts as gone")
        self.admin("cairn ca replace --yes")
        self.load.wait_for_progress()
        self.trust(self.members[0])
        self.run_job()

    def restore(self) -> None:
        """all machines are lost, and new ones take the newest backup"""
        saved = self.load.mark()
        self.admin(f"cairn backup {REPOSITORY}; chown -R cairn /shared/backups")
        lost = self.members
        for machine in lost:
            machine.pull_plug()
        with self.load.paused():
            self.load.rewind(saved)
            first, *others = self.new_machines(3)
            first.run(f"runuser -u cairn -- cairn restore {REPOSITORY} --name={first.name} "
                      "--data-dir=/var/lib/cairn/data; cairn init")
            self.members = [first]
            for machine in others:
                self.join(machine)
            self.trust(first)
            # The check is incomplete, because the cluster still counts on the lost machines' copies.
            self.admin(f"cairn repository refill {REPOSITORY}; cairn fs fsck home || [ $? = 3 ]; cairn objects resume")
            self.admin("cairn settings set backup-repository=/shared/backups")
            for machine in lost:
                forget = f"! cairn node ls | grep -w ^{machine.name} || cairn node rm {machine.name} --yes"
                until(lambda: self.admin(forget), f"the cluster has counted its copies without {machine.name}")


STEPS = (Year.upgrade, Year.change_settings, Year.reboot, Year.lose_volume, Year.grow, Year.move, Year.shrink,
         Year.restore)


def live(year: Year, steps) -> None:
    began = time.monotonic()
    year.found()
    with year.load:
        for step in steps:
            print(f"{time.monotonic() - began:4.0f} s  {step.__name__}: {step.__doc__}", flush=True)
            year.load.wait_for_progress()
            step(year)
            year.wait_until_healthy()
            year.load.wait_for_progress()
            print(f"  {year.load.check()}", flush=True)


def main() -> None:
    names = [step.__name__ for step in STEPS]
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--package", type=pathlib.Path, required=True, help="a folder that `./x package` has filled")
    parser.add_argument("--previous", type=pathlib.Path, required=True, help="the same of the previous release")
    parser.add_argument("--skip", action="append", default=[], choices=names, help="leave a step out")
    options = parser.parse_args()
    base.debian()
    year = Year(holder.enter("systemd"), options.package, options.previous)
    try:
        live(year, [step for step in STEPS if step.__name__ not in options.skip])
    finally:
        for machine in year.members:
            if machine.init:
                (machine.folder / "journal.log").write_text(machine.run("journalctl --no-pager"))


if __name__ == "__main__":
    main()
