#!/usr/bin/env python3
"""TLS for clients and members, with etcdctl and Python's own TLS as clients."""

import json
import pathlib
import shutil
import signal
import socket
import ssl
import subprocess
import tempfile
import unittest
import urllib.request

from certificates import Authority, openssl, trusting
from cluster import BINARY, PATIENCE_S, Cluster, wait_for
from pages import first_block


def follow(page, heading, folder):
    """Runs the first commands under a heading of the manual."""
    script = first_block(f"docs/operating/{page}", heading)
    subprocess.run(["bash", "-ec", script], cwd=folder, check=True, timeout=PATIENCE_S)


class Tls(unittest.TestCase):
    def setUp(self):
        self.folder = pathlib.Path(tempfile.mkdtemp(prefix="cairn-tls-"))
        self.addCleanup(shutil.rmtree, self.folder, ignore_errors=True)
        self.authority = Authority(self.folder)
        self.authority.sign("member")
        self.authority.sign("client")

    def secure_clients(self, cluster):
        cluster.etcdctl_flags = self.authority.etcdctl_flags("client")
        for member in cluster.members:
            member.client_scheme = "https"
            member.ssl_context = self.authority.ssl_context("client")
            member.extra += self.authority.server_flags("member")
        return cluster

    def secure_peers(self, cluster):
        for member in cluster.members:
            member.peer_scheme = "https"
            member.extra += self.authority.server_flags("member", "--peer-")
        self.list_members(cluster)
        return cluster

    @staticmethod
    def list_members(cluster):
        initial = ",".join(f"{m.name}={m.peer_url()}" for m in cluster.members)
        for member in cluster.members:
            member.initial_cluster = initial

    def test_clients_need_a_certificate(self):
        with self.secure_clients(Cluster(size=1)) as cluster:
            member = cluster.members[0]
            cluster.put("key", "value")
            self.assertEqual(cluster.get("key"), "value")
            large = "x" * 1_000_000
            cluster.etcdctl("put", "large", text_in=large)
            self.assertEqual(cluster.get("large"), large)
            # gRPC and HTTP/1.1 on one port.
            for offered, chosen in ((["h2", "http/1.1"], "h2"), (["http/1.1"], "http/1.1"), (["grpc-exp", "h2"], "h2")):
                host, port = member.client.split(":")
                context = self.authority.ssl_context("client", offered)
                with socket.create_connection((host, int(port)), 30) as plain:
                    with context.wrap_socket(plain, server_hostname=host) as stream:
                        self.assertEqual(stream.selected_alpn_protocol(), chosen)
            # Without a certificate, and with one of another authority.
            with self.assertRaises((OSError, ssl.SSLError)):
                urllib.request.urlopen(member.client_url() + "/health", timeout=30,
                                       context=self.authority.ssl_context())
            wait_for(lambda: "none was given" in member.log_text(), "the refusal is in the log", explain=cluster.logs)
            self.assertIn('"flag":"--trusted-ca-file"', member.log_text())
            # Plain text.
            with self.assertRaises(OSError):
                urllib.request.urlopen(f"http://{member.client}/health", timeout=30)
            wait_for(lambda: "speaks no TLS" in member.log_text(), "plain text is in the log", explain=cluster.logs)

    def test_a_tls_client_at_a_plain_address_is_in_the_log(self):
        with Cluster(size=1) as cluster:
            member = cluster.members[0]
            with self.assertRaises(OSError):
                urllib.request.urlopen(f"https://{member.client}/health", timeout=30,
                                       context=self.authority.ssl_context())
            wait_for(lambda: "a client speaks TLS to an address without it" in member.log_text(), "it is in the log")

    def test_three_members_and_a_changed_certificate(self):
        with self.secure_peers(self.secure_clients(Cluster())) as cluster:
            cluster.put("key", "value")
            for member in cluster.members:
                self.assertEqual(cluster.get("key", on=member), "value")
            follower = cluster.followers()[0]
            follower.kill()
            # All members use the new files at once, and those that run were not started again.
            self.authority.sign("member")
            cluster.put("key", "other")
            follower.start()
            cluster.wait_healthy([follower])
            self.assertEqual(cluster.get("key", on=follower), "other")
            running = [m for m in cluster.members if m is not follower]
            for member in running:
                # A member looks at the files before a handshake, at most once a second.
                wait_for(lambda m=member: cluster.get("key", on=m) == "other" and
                         "using changed certificate files" in m.log_text(),
                         f"{member.name} uses the new files", explain=cluster.logs)

            # The open connections go on, but no member could return from a restart.
            def faults():
                flags = [f"--endpoints={follower.client_url()}", *self.authority.etcdctl_flags("client")]
                said = subprocess.run([BINARY, "status", "--json", *flags], capture_output=True, timeout=PATIENCE_S)
                problems = json.loads(said.stdout).get("problems", [])
                return [each["what"] for each in problems if each["code"] == "restart_fails"]

            self.assertEqual(faults(), [])
            self.authority.sign("member", purposes="serverAuth")
            wait_for(lambda: len(faults()) == 3, "the status warns of each member", explain=cluster.logs)
            self.assertIn("would refuse the certificate", faults()[0])

    def test_an_authority_is_replaced_by_one_of_the_same_name(self):
        """The steps of docs/operating/security.md. After each, a member restarts, so that it needs new handshakes."""
        old, new = self.authority, Authority(self.folder / "new")
        trusted = self.folder / "ca.pem"
        shutil.copytree(self.folder, self.folder / "old")
        for name in ("m1", "m2", "m3", "client"):
            old.sign(name)
            new.sign(name)
        cluster = self.secure_peers(self.secure_clients(Cluster()))
        for member in cluster.members:
            member.extra = old.server_flags(member.name) + old.server_flags(member.name, "--peer-")

        def check(member, value):
            member.ssl_context = old.ssl_context("client")
            self.assertEqual(member.terminate(), 0)
            member.start()
            cluster.wait_healthy([member])
            cluster.put_again("key", value, on=member)

        def install(name):
            for kind in ("key", "pem"):
                shutil.copy(new.path(f"{name}.{kind}"), self.folder)

        def refuses_the_old_client(member):
            member.ssl_context = trusting(trusted)
            member.ssl_context.load_cert_chain(self.folder / "old/client.pem", self.folder / "old/client.key")
            return member.status("/version") is None and "but with another key" in member.log_text()

        with cluster:
            trusted.write_text(trusted.read_text() + (new.folder / "ca.pem").read_text())
            for member in cluster.members:
                install(member.name)
                check(member, f"new certificate of {member.name}")
            install("client")
            check(cluster.members[0], "new client")
            shutil.copy(new.path("ca.pem"), trusted)
            check(cluster.members[1], "only the new authority")
            for member in cluster.members:
                wait_for(lambda m=member: refuses_the_old_client(m), "the old client is refused", explain=cluster.logs)
            self.assertEqual(cluster.get("key"), "only the new authority")

    def test_a_strict_client_accepts_the_certificates_that_the_manual_makes(self):
        follow("operations.md", "2. Certificates", self.folder)
        for made, name in (("ca", "ca"), ("m1", "member")):
            for kind in ("key", "pem"):
                shutil.copy(self.folder / f"ca/{made}.{kind}", self.folder / f"{name}.{kind}")
        self.authority.sign("client")
        with self.secure_clients(Cluster(size=1)) as cluster:
            self.assertEqual(cluster.members[0].status("/version"), 200)

    def check_renewal(self, heading):
        shutil.copy(self.folder / "member.pem", self.folder / "m1.pem")
        follow("security.md", heading, self.folder)
        (self.folder / "renewed.pem").rename(self.folder / "ca.pem")
        with self.secure_clients(Cluster(size=1)) as cluster:
            self.assertEqual(cluster.members[0].status("/version"), 200)
            cluster.put("key", "value")
            self.assertEqual(cluster.get("key"), "value")

    def test_an_authority_is_renewed_with_its_key(self):
        self.check_renewal("Renew a CA")

    def test_an_authority_gains_a_key_usage(self):
        openssl("req", "-x509", "-key", "ca.key", "-subj", "/CN=ca", "-out", "ca.pem", folder=self.folder)
        with self.assertRaises(subprocess.CalledProcessError):
            openssl("verify", "-x509_strict", "-CAfile", "ca.pem", "member.pem", folder=self.folder)
        self.check_renewal("Add a key usage to a CA")

    def test_a_first_start_says_that_a_certificate_is_for_another_host(self):
        self.authority.sign("member", hosts="DNS:elsewhere.example")
        cluster = self.secure_peers(Cluster(size=2))
        self.addCleanup(cluster.end)
        for member in cluster.members:
            member.start()
        for member in cluster.members:
            wait_for(lambda m=member: "not for 127.0.0.1; it is valid for DNS:elsewhere.example" in m.log_text(),
                     "the reason is in the log", explain=cluster.logs)

    def test_signals_that_ask_for_a_reload_end_nobody(self):
        cluster = Cluster()
        self.addCleanup(cluster.end)
        first, second, witness = cluster.members
        witness.command = [str(BINARY), "witness"]

        def signal_all():
            for member in cluster.running():
                for number in (signal.SIGHUP, signal.SIGUSR1, signal.SIGUSR2, signal.SIGPIPE):
                    member.process.send_signal(number)

        for member in (first, witness):  # without the second, they cannot finish their start
            member.start()
            wait_for(lambda m=member: "cairn starts" in m.log_text(), f"{member.name} starts")
        signal_all()
        second.start()
        cluster.wait_healthy()
        signal_all()
        self.assertEqual([member.terminate() for member in cluster.members], [0, 0, 0])

    def test_certificates_that_members_make(self):
        cluster = Cluster()
        for member in cluster.members:
            member.client_scheme = member.peer_scheme = "https"
            member.ssl_context = ssl._create_unverified_context()  # pylint: disable=protected-access
            member.extra += ["--auto-tls", "--peer-auto-tls"]
        self.list_members(cluster)
        cluster.etcdctl_flags = ["--insecure-skip-tls-verify", "--insecure-transport=false"]
        with cluster:
            cluster.put("key", "value")
            self.assertEqual(cluster.get("key"), "value")

    def test_a_running_cluster_moves_to_tls_member_by_member(self):
        with Cluster() as cluster:
            members = [line.split(", ") for line in cluster.etcdctl("member", "list").splitlines()]
            identities = {fields[2]: fields[0] for fields in members}
            # First all members get certificates, then their addresses change.
            for flags, scheme in ((self.authority.server_flags("member", "--peer-"), "http"), ([], "https")):
                for member in cluster.members:
                    cluster.put_again("key", f"before {scheme} of {member.name}")
                    self.assertEqual(member.terminate(), 0)
                    member.extra += flags
                    member.peer_scheme = scheme
                    member.start()
                    cluster.wait_healthy([member])
                    # Members that start later look for it there.
                    cluster.etcdctl_until_it_passes("member", "update", identities[member.name],
                                                    f"--peer-urls={member.peer_url()}")
                    cluster.put_again("key", member.name)
                    self.assertEqual(cluster.get("key", on=member), member.name)
            for member in cluster.members:
                cluster.get("key", on=member)  # a member lists what it has applied, and this read makes it catch up
                urls = [line.split(", ")[3] for line in cluster.etcdctl("member", "list", on=member).splitlines()]
                self.assertCountEqual(urls, [each.peer_url() for each in cluster.members])
            for member in cluster.members:
                member.kill()
                cluster.put_again("key", member.name)
                member.start()
                cluster.wait_healthy([member])
                self.assertEqual(cluster.get("key", on=member), member.name)


if __name__ == "__main__":
    unittest.main()
