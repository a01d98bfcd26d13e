"""A command, a mount and a SQLite program that share one login, and the sites that they use."""

import errno
import json
import os
import pathlib
import re
import subprocess
import tempfile
import unittest

import needs
from cluster import BINARY, PATIENCE_S, Process, wait_for
from trust_test import OBSTACLE, Machine

needs.program("sqlite3", "sqlite3")

WITHOUT_LOGIN = {"endpoints": "", "cacert": "", "cert": "", "key": ""}


def cairn(member: Machine, *words: object) -> str:
    """As root of that machine."""
    return member.must("cairn", *words, command_timeout="60s", dial_timeout="30s")


class Clients:
    def __init__(self, test: unittest.TestCase, folder: pathlib.Path, member: Machine):
        self.test, self.folder, self.rounds = test, folder, 0
        self.file = folder / ".config/cairn/client.yml"
        self.variables = {"PATH": os.environ["PATH"], "HOME": str(folder), "ETCDCTL_COMMAND_TIMEOUT": "30s",
                          "ETCDCTL_DIAL_TIMEOUT": "30s"}
        (folder / "home").mkdir(parents=True)
        (folder / "password").write_text("secret")
        cairn(member, "user", "add", "anna", f"--new-password-file={folder}/password")
        cairn(member, "fs", "create", "home")
        cairn(member, "volume", "create", "shop")
        cairn(member, "user", "grant", "anna", "readwrite", "fs:home", "volume:shop")
        test.assertIn("renews itself", self.must("login", member.address, "--user=anna:secret",
                                                 f"--fingerprint={cairn(member, 'cert', 'fingerprint').strip()}"))
        self.must("volume", "link", "shop", "shop.db")
        with (folder / "shop.db").open("a") as link:
            link.write(f"timeout: {PATIENCE_S}s\n")
        self.preloaded = self.variables | {"LD_PRELOAD": str(BINARY.parent / "libcairn-sqlite.so")}
        self.program = subprocess.Popen(["sqlite3", "shop.db"], cwd=folder, env=self.preloaded, text=True, bufsize=1,
                                        stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        test.enterContext(self.program)
        test.addCleanup(self.program.kill)
        test.assertEqual(self.sql("create table t(x); select 0"), "0")
        self.mount = Process("mount", [str(BINARY), "mount", "home", str(folder / "home"), "-f"], folder / "mount.log")
        test.addCleanup(subprocess.run, ["umount", "-flq", folder / "home"], check=False)
        test.addCleanup(self.mount.kill)
        self.start_mount()

    def run(self, *words: str) -> subprocess.CompletedProcess:
        return subprocess.run([BINARY, *words], env=self.variables, cwd=self.folder, stdin=subprocess.DEVNULL,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=PATIENCE_S,
                              check=False)

    def must(self, *words: str) -> str:
        done = self.run(*words)
        self.test.assertEqual(done.returncode, 0, done)
        return done.stdout

    def log_in_again(self, member: Machine) -> str:
        """Returns the id of a second login, which nobody uses."""
        said = self.must("login", member.address, "--user=anna:secret", "--client-file=spare.yml",
                         f"--cacert={member.pki}/ca.pem")
        return re.search(r"the certificate (\w+)", said)[1]

    def sql(self, statements: str) -> str:
        """The last statement prints one line."""
        print(f"{statements};", file=self.program.stdin)
        return self.program.stdout.readline().strip()

    def start_mount(self) -> None:
        self.mount.start_until("mounted", env=self.variables)

    def text_of(self, key: str) -> str:
        """Of the file that the client file names so."""
        return (self.file.parent / re.search(rf'^{key}: "(.*)"', self.file.read_text(), re.M)[1]).read_text()

    def work(self) -> None:
        """The command comes last, because it would renew for the others."""
        self.rounds += 1
        (self.folder / f"home/{self.rounds}").write_text("saved")
        self.test.assertEqual(len(os.listdir(self.folder / "home")), self.rounds)
        self.test.assertEqual(self.sql("insert into t values(1); select count(*) from t"), str(self.rounds))
        self.test.assertIn("anna", self.must("user", "status"))

    def await_failure_of_mount(self, *numbers: int) -> None:
        def fails():
            try:
                (self.folder / "home/late").write_text("lost")
            except OSError as error:
                return error.errno in numbers
            return False
        wait_for(fails, f"the mount gives {errno.errorcode[numbers[0]]}", explain=self.mount.log_text)

    def follow_switch(self) -> None:
        self.test.assertEqual(self.sql("select count(*) from t"), str(self.rounds))
        wait_for(lambda: "mount the other site" in self.mount.log_text(), "the mount gives up",
                 explain=self.mount.log_text)
        self.await_failure_of_mount(errno.EIO, errno.EROFS)
        subprocess.run(["umount", "-c", "-i", self.folder / "home"], check=True, timeout=PATIENCE_S)
        self.mount.process.wait(PATIENCE_S)
        self.start_mount()
        self.work()


@unittest.skipIf(OBSTACLE, OBSTACLE)
class WithSites(unittest.TestCase):
    def setUp(self) -> None:
        subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory(prefix="cairn-logins-")))

    def machine(self, name: str) -> Machine:
        machine = Machine(self.folder, name)
        self.addCleanup(machine.process.kill)
        return machine

    def found(self, name: str) -> Machine:
        """A cluster of one member, without join tokens."""
        first = self.machine(name)
        printed = first.must("cairn", "init", *first.flags, **WITHOUT_LOGIN)
        first.start()
        wait_for((first.pki / "ca.pem.admitted").exists, "only recorded keys count")
        for token in re.findall(r"cairn1_\S+", printed):
            cairn(first, "invite", "rm", token)
        return first

    def invited(self, name: str, by: Machine) -> Machine:
        machine = self.machine(name)
        done = machine.join(cairn(by, "invite", "member").split()[-1])
        self.assertEqual(done.returncode, 0, done.stdout)
        return machine

    def follow(self, standby: Machine, site: Machine, clients: Clients) -> None:
        repository = self.folder / "repository"
        cairn(site, "settings", "set", f"backup-repository={repository}", "backup-every=2s", "backup-plain=true")
        wait_for(lambda: standby.run("cairn", "standby", "follow", f"--repository={repository}", "--yes",
                                     command_timeout="60s").returncode == 0, "the standby follows")
        wait_for(lambda: clients.must("user", "status") and f"//{standby.address}:" in clients.file.read_text(),
                 "the client file names the standby", explain=site.process.log_text)

    def switch(self, site: Machine, standby: Machine) -> None:
        cairn(site, "standby", "hand-over", "--yes")
        cairn(standby, "standby", "promote")

    def await_replacements(self, member: Machine, count: int) -> None:
        def ended():
            done = member.run("cairn", "ca", "status", "--json")
            status = json.loads(done.stdout) if done.returncode == 0 else {}
            return status.get("phase") == "settled" and status["replacements"] >= count and not status["exposed"]
        wait_for(ended, "the CAs are replaced", explain=lambda: member.run("cairn", "ca", "status").stdout)
