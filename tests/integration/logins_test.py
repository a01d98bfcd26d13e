#!/usr/bin/env python3
"""Logins renew themselves, and follow a switch: docs/operating/client-file.md. logins_endurance.py has a whole life."""

import json
import re
import shutil
import subprocess
import unittest

import logins
from cluster import BINARY, PATIENCE_S, wait_for
from logins import Clients, cairn


class Logins(logins.WithSites):
    def test_a_removal_replaces_the_cas_and_the_clients_go_on(self) -> None:
        m1 = self.found("m1")
        cairn(m1, "settings", "set", "certificate-lifetime=100h")
        clients = Clients(self, self.folder / "anna", m1)
        first = clients.text_of("cert")
        frozen = shutil.copytree(clients.file.parent, self.folder / "frozen")
        for file in frozen.iterdir():
            file.chmod(0o400)

        # By the new lifetime, the certificate is near its end.
        cairn(m1, "settings", "set", "certificate-lifetime=2160h")
        wait_for(lambda: clients.must("user", "status") and clients.text_of("cert") != first, "it is renewed")

        clients.log_in_again(m1)  # so the replacement waits
        m2 = self.invited("m2", m1)
        listed = m1.must("etcdctl", "--command-timeout=60s", "member", "list")
        its_id = re.search(rf"(?m)^(\w+), .*//{m2.address}:", listed)[1]
        remove = ("etcdctl", "--command-timeout=60s", "member", "remove", its_id)
        wait_for(lambda: re.search("removed from|member not found", m1.run(*remove).stdout), "m2 is removed")
        wait_for(lambda: json.loads(cairn(m1, "ca", "status", "--json"))["replacements"] == 1, "a replacement begins",
                 explain=lambda: cairn(m1, "ca", "status"))
        with subprocess.Popen([BINARY, "invite", "member", f"--client-file={m1.prefix}/etc/cairn/client.yml"],
                              env=clients.variables, stdout=subprocess.PIPE, stderr=subprocess.PIPE,
                              text=True) as invite:
            self.assertIn("waiting until the cluster has replaced its CAs", invite.stderr.readline())
            self.assertIn("renew at their next use: anna", cairn(m1, "ca", "replace", "--now"))
            self.assertRegex(invite.communicate(timeout=PATIENCE_S)[0], r"^cairn join cairn1_\S+\n$")
        self.await_replacements(m1, 1)
        clients.work()
        self.assertEqual(clients.text_of("cacert"), cairn(m1, "ca", "cert"))
        self.assertEqual(cairn(m1, "cert", "fingerprint"), clients.must("cert", "fingerprint"))

        as_frozen = ("user", "status", f"--client-file={frozen}/client.yml")
        self.assertRegex(clients.must(*as_frozen), r"(?s)holds only until this program ends.*anna")
        cairn(m1, "user", "rm", "anna", "--yes")
        done = clients.run(*as_frozen, "--command-timeout=1s")
        self.assertEqual((done.returncode, "its user was removed" in done.stdout), (1, True), done)

        def opened() -> str:
            return subprocess.run(["sqlite3", "shop.db", "select 1 from t"], cwd=clients.folder, env=clients.preloaded,
                                  capture_output=True, text=True, check=False).stderr
        wait_for(lambda: "its user was removed" in opened(), "the library names the cause", explain=opened)

    def test_clients_follow_a_switch_and_so_does_a_revocation(self) -> None:
        first, second = self.found("first"), self.found("second")
        clients = Clients(self, self.folder / "anna", first)
        clients.work()
        old = shutil.copytree(clients.file.parent, self.folder / "old")
        old_pair = next(old.glob("*.key"))
        spare = clients.log_in_again(first)
        self.follow(second, first, clients)
        self.switch(first, second)
        clients.follow_switch()
        self.assertNotIn(f"//{first.address}:", clients.file.read_text())
        unaware = shutil.copytree(old, self.folder / "unaware") / "client.yml"
        clients.must("user", "status", f"--client-file={unaware}")
        self.assertIn(f'endpoints: "https://{second.address}:', unaware.read_text(), "the old site tells the way")
        self.assertTrue(first.accepts(2379, old_pair))

        self.follow(first, second, clients)
        self.assertIn("revoked only here", first.run("cairn", "cert", "rm", spare, "--yes", command_timeout="60s",
                                                     dial_timeout="30s").stdout)
        [login] = [each for each in json.loads(cairn(second, "cert", "ls", "--json"))["certificates"]
                   if each["id"] != spare]
        cairn(second, "cert", "rm", login["id"], "--yes")
        wait_for(lambda: not first.accepts(2379, old_pair), "the other site refuses it too")
        self.assertIn("was revoked", clients.run("user", "status", "--command-timeout=1s").stdout)


if __name__ == "__main__":
    unittest.main(verbosity=2)
