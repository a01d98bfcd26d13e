#!/usr/bin/env python3
"""A mount, a SQLite program and a command outlive all machines, two pairs of CAs, their first certificate, and the
site. Nobody touches their login. It needs root, and takes about 2 minutes."""

import errno
import json
import re
import subprocess
import threading
import unittest

import logins
from cluster import wait_for
from logins import Clients, cairn


class Life(logins.WithSites):
    def joined(self, name, by):
        machine = self.invited(name, by)
        machine.start()
        return machine

    def await_stores(self, members):
        def settled():
            rows = re.findall(r".*\bm\d\b.*", members[-1].run("cairn", "store", "ls").stdout)
            holder = f"(?:{'|'.join(member.name for member in members)})"
            return rows and all(re.search(rf" ok +{holder} +{holder}(,{holder}){{2,}}( |$)", row) for row in rows)
        wait_for(settled, "each store has three replicas", explain=lambda: cairn(members[-1], "store", "ls"))

    def test_life(self):
        members = [self.found("m1")]
        cairn(members[0], "settings", "set", "certificate-lifetime=80s")
        members += [self.joined(name, members[0]) for name in ("m2", "m3")]
        clients = Clients(self, self.folder / "anna", members[0])
        first_certificate, first_authority = clients.text_of("cert"), clients.text_of("cacert")
        clients.work()

        for name in ("m4", "m5", "m6"):
            members.append(self.joined(name, members[-1]))
            self.await_stores(members)
            old = members.pop(0)
            old.process.usual_statuses = (0, 3)  # a removed member ends by itself
            if name != "m6":
                leave = ("cairn", "leave", "--yes", f"--prefix={old.prefix}")
                wait_for(lambda: old.run(*leave, **logins.WITHOUT_LOGIN).returncode == 0, f"{old.name} has left")
            else:
                cairn(members[-1], "disk", "drain", old.name)
                wait_for(lambda: members[-1].run("cairn", "member", "rm", old.name, "--yes").returncode == 0,
                         f"{old.name} is removed")
                self.await_replacements(members[-1], 1)
            self.await_stores(members)
            clients.work()
        self.assertNotIn(first_authority, clients.text_of("cacert"))

        said = []
        replacing = threading.Thread(target=lambda: said.append(cairn(members[0], "ca", "replace", "--yes")))
        replacing.start()
        while replacing.is_alive():
            clients.work()
            replacing.join(1)
        self.assertRegex("".join(said), r"(?s)logins of anna renew themselves.*Both CAs are replaced")

        def has_ended():
            clients.work()
            return subprocess.run(["openssl", "x509", "-noout", "-checkend", "0"], input=first_certificate, text=True,
                                  stdout=subprocess.DEVNULL, check=False).returncode != 0
        wait_for(has_ended, "the first certificate has ended", longest_pause_s=5)

        standby = self.found("far")
        self.follow(standby, members[0], clients)
        self.switch(members[0], standby)
        for member in members:
            member.process.kill()
        clients.follow_switch()

        [login] = json.loads(cairn(standby, "cert", "ls", "--json"))["certificates"]
        cairn(standby, "cert", "rm", login["id"], "--yes")
        clients.await_failure_of_mount(errno.EACCES)


if __name__ == "__main__":
    unittest.main(verbosity=2)
