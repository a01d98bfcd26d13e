#!/usr/bin/env python3
"""Join tokens, revoked keys and new CAs, as docs/operating/certificates.md has them.

The machines are folders for --prefix, with addresses on the loopback of a network of the test's own."""

import json
import os
import pathlib
import re
import shutil
import socket
import ssl
import struct
import subprocess
import tempfile
import threading
import unittest

import mounts
import needs
from cluster import BINARY, INHERITED, PATIENCE_S, Process, wait_for

needs.program("curl", "curl")
needs.program("iproute2", "ip")
needs.program("openssl", "openssl")

OBSTACLE = mounts.isolate(more=["--net"])
ETCDCTL = ["etcdctl", "--dial-timeout=30s", "--command-timeout=30s"]


class Machine:
    count = 0

    def __init__(self, folder: pathlib.Path, name: str, role: str = "server"):
        Machine.count += 1
        self.name, self.address, self.prefix = name, f"10.9.0.{Machine.count}", folder / name
        subprocess.run(["ip", "address", "add", f"{self.address}/32", "dev", "lo"], check=True)
        member = role == "server"
        self.home = self.prefix / ("var/lib/cairn" if member else f"var/lib/cairn-{role}")
        self.pki, self.is_member = self.home / "pki", member
        config = self.prefix / ("etc/cairn.yml" if member else f"etc/cairn/{role}.yml")
        self.process = Process(name, [str(BINARY), role, f"--config-file={config}"], folder / f"{name}.log")
        self.flags = [f"--prefix={self.prefix}", f"--name={name}", f"--address={self.address}", "--no-worker"]

    def run(self, *command: object, **variables: object) -> subprocess.CompletedProcess:
        """As root of this machine, with the ca.pem that it got when it joined."""
        variables = {"endpoints": f"https://{self.address}:2379", "cacert": self.prefix / "etc/cairn/ca.pem",
                     "cert": self.pki / "root.pem", "key": self.pki / "root.key", **variables}
        environment = {f"ETCDCTL_{name.upper()}": str(value) for name, value in variables.items() if value}
        return subprocess.run([str(BINARY if word == "cairn" else word) for word in command], text=True,
                              env={**INHERITED, **environment}, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                              stderr=subprocess.STDOUT, timeout=3 * PATIENCE_S, check=False)

    def must(self, *command: object, **variables: object) -> str:
        done = self.run(*command, **variables)
        assert done.returncode == 0, f"{command}: {done.stdout}\n{self.process.log_end(30)}"
        return done.stdout

    def invite(self, role: str = "member", *flags: str, **variables: object) -> str:
        return self.must("cairn", "invite", role, *flags, **variables).split()[-1]

    def join(self, token: str) -> subprocess.CompletedProcess:
        return self.run("cairn", "join", token, *self.flags, endpoints="", cacert="", cert="", key="")

    def start(self) -> None:
        if not self.is_member:
            return self.process.start_until("has joined its cluster")
        self.process.start()
        wait_for(lambda: self.run("curl", "-sf", "-m5", f"http://{self.address}:2381/readyz").returncode == 0,
                 f"{self.name} is ready", explain=lambda: self.process.log_end(30))

    def accepts(self, port: int, pair: pathlib.Path) -> bool:
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
        context.maximum_version = ssl.TLSVersion.TLSv1_2  # so a refusal is part of the handshake
        try:
            context.load_cert_chain(pair.with_suffix(".pem"), pair.with_suffix(".key"))
            context.wrap_socket(socket.create_connection((self.address, port), PATIENCE_S)).close()
        except ssl.SSLError:  # also for a key and a certificate that do not match yet
            return False
        return True

    def sign(self, pair: pathlib.Path, name: str, authority: str = "ca", key: pathlib.Path | None = None) -> None:
        """By hand, with its copy of a CA. Without `key`, it makes one."""
        if key:
            shutil.copy(key, f"{pair}.key")
        own = ["-key", f"{pair}.key"] if key else ["-newkey", "ed25519", "-nodes", "-keyout", f"{pair}.key"]
        self.must("openssl", "req", "-x509", *own, "-subj", f"/CN={name}", "-CA", self.pki / f"{authority}.pem",
                  "-CAkey", self.pki / f"{authority}.key", "-out", f"{pair}.pem")

    def post(self, path: str, request: dict, token: str = "", store: str = "default") -> dict:
        """A call of the JSON gateway, without a certificate."""
        return json.loads(self.must("curl", "-sS", "--cacert", self.pki / "ca.pem", f"-HAuthorization:{token}",
                                    f"-Hcairn-store:{store}", "-d", json.dumps(request),
                                    f"https://{self.address}:2379/v3/{path}"))

    def peer_connections(self) -> set[str]:
        """The other ends of those that it has accepted."""
        listed = self.must("ss", "-Htn", "state", "established", "src", f"{self.address}:2380")
        return {line.split()[-1] for line in listed.splitlines()}

    def problems(self) -> list[str]:
        return re.findall(r'"code": ?"(\w+)"', self.run("cairn", "status", "--json").stdout)

    def ca_status(self) -> dict:
        return json.loads(self.must("cairn", "ca", "status", "--json"))

    def call(self, name: str, request: bytes, pair: pathlib.Path) -> tuple[int, bytes]:
        (self.prefix / "request").write_bytes(struct.pack(">xi", len(request)) + request)
        answer = self.prefix / "answer"
        answer.write_bytes(b"")
        headers = self.must("curl", "-sS", "-D-", "-o", answer, "--cacert", self.pki / "ca.pem", "--cert",
                            pair.with_suffix(".pem"), "--key", pair.with_suffix(".key"), "-H",
                            "content-type:application/grpc", "--data-binary", f"@{self.prefix}/request",
                            f"https://{self.address}:2379/cairnpb.Trust/{name}")
        return int(re.search(r"grpc-status: (\d+)", headers)[1]), answer.read_bytes()[5:]

    def certify(self, user: str, pair: pathlib.Path, caller: pathlib.Path, seconds: int = 0, signed=True) -> int:
        """Returns gRPC's status."""
        key = pair.with_suffix(".key")
        self.must("openssl", "genpkey", "-algorithm", "EC", "-pkeyopt", "ec_paramgen_curve:P-256", "-out", key)
        public = self.must("openssl", "pkey", "-pubout", "-in", key)
        proof = subprocess.check_output(["openssl", "dgst", "-sha256", "-sign", key],
                                        input=f"cairn certify {public if signed else 'another key'}".encode())
        request = b"".join(varint(len(text)) + text.encode() for text in (user, public))
        request += varint(seconds) + varint(len(proof)) + proof
        status, answer = self.call("SignUser", request, caller)
        if status == 0:
            pair.with_suffix(".pem").write_bytes(re.findall(rb"-----BEGIN.*?END CERTIFICATE-----\n", answer, re.S)[-1])
            pair.with_suffix(".id").write_bytes(answer[-16:])
        return status


def varint(number: int) -> bytes:
    return bytes([number]) if number < 128 else bytes([number & 127 | 128]) + varint(number >> 7)


@unittest.skipIf(OBSTACLE, OBSTACLE)
class Trust(unittest.TestCase):
    def setUp(self) -> None:
        subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory(prefix="cairn-trust-")))
        self.m1 = self.machine("m1")
        printed = self.m1.must("cairn", "init", *self.m1.flags, endpoints="", cacert="", cert="", key="")
        self.tokens = re.findall(r"cairn1_\S+", printed)
        self.m1.start()

    def machine(self, name: str, role: str = "server") -> Machine:
        machine = Machine(self.folder, name, role)
        self.addCleanup(machine.process.kill)
        return machine

    def joined(self, name: str, token: str, role: str = "server") -> Machine:
        machine = self.machine(name, role)
        done = machine.join(token)
        self.assertEqual(done.returncode, 0, done.stdout)
        machine.start()
        return machine

    def refused(self, machine: Machine, token: str, why: str = "was ended, or is unknown") -> None:
        done = machine.join(token)
        self.assertEqual((done.returncode, why in done.stdout), (1, True), done.stdout)
        self.assertFalse((machine.pki / "ca.key").exists())

    def remove(self, member: Machine) -> None:
        (line,) = [each for each in self.m1.must(*ETCDCTL, "member", "list").splitlines() if member.address in each]
        command = [*ETCDCTL, "member", "remove", line.partition(",")[0]]
        wait_for(lambda: re.search("removed from|member not found", self.m1.run(*command).stdout),
                 f"{member.name} is removed", explain=lambda: self.m1.run(*command).stdout)

    def test_tokens_and_certificates_end_with_their_users_and_do_not_outlive_a_restore(self) -> None:
        m1, stranger, root = self.m1, self.machine("stranger"), self.m1.pki / "root"
        anna, second, boss = (self.folder / name for name in ("anna", "second", "boss"))
        for user in ("anna", "boss"):
            m1.must("cairn", "user", "add", user, "--no-password")
        m1.must("cairn", "user", "join", "boss", "root")
        self.assertEqual([m1.certify("anna", anna, root), m1.certify("boss", boss, root)], [0, 0])
        as_anna, as_boss = ({"cert": f"{pair}.pem", "key": f"{pair}.key"} for pair in (anna, boss))
        denied, missing = 7, 5
        self.assertEqual(m1.certify("", second, anna, signed=False), 7)
        self.assertEqual([m1.certify("root", second, anna), m1.certify("", second, anna, seconds=100 * 86400),
                          m1.certify("nobody", second, root), m1.certify("", second, anna)],
                         [denied, denied, missing, 0])
        self.assertIn("SSL server : No", m1.must("openssl", "x509", "-noout", "-purpose", "-in", f"{second}.pem"))
        self.assertNotIn(b"boss", m1.call("Certificates", b"", anna)[1])
        self.assertEqual([m1.call("Revoke", pair.with_suffix(".id").read_bytes(), anna)[0] for pair in (boss, second)],
                         [missing, 0])
        for words in (["invite", "member"], ["invite", "ls"], ["ca", "replace", "--yes"]):
            self.assertRegex(m1.run("cairn", *words, **as_anna).stdout, "permission denied|role root")

        of_boss = m1.invite(**as_boss)
        listed = json.loads(m1.must("cairn", "invite", "ls", "--json"))["invitations"]
        self.assertEqual(json.loads(m1.must("cairn", "invite", "status", listed[-1]["id"], "--json")), listed[-1])
        self.assertCountEqual([each["maker"] for each in listed], ["root", "root", "boss"])
        m1.must("cairn", "user", "rm", "boss", "--yes")
        m1.must("cairn", "user", "add", "boss", "--no-password")
        m1.must("cairn", "user", "join", "boss", "root")
        self.refused(stranger, of_boss)
        wait_for(lambda: not m1.accepts(2379, boss) and not m1.accepts(2379, second), "both are revoked")
        self.assertTrue(m1.accepts(2379, anna))
        self.assertEqual(m1.certify("anna", self.folder / "brief", root, seconds=30), 0)
        wait_for(lambda: "of the user anna expire" in m1.run("cairn", "status", "--json").stdout, "the status names it")
        self.assertEqual(m1.call("Revoke", (self.folder / "brief.id").read_bytes(), root)[0], 0)

        m1.must("cairn", "backup", self.folder / "saved")
        later = self.folder / "later"
        self.assertEqual(m1.certify("anna", later, root), 0)
        self.check_made_by_hand()
        m1.must("cairn", "invite", "rm", self.tokens[0])
        self.refused(stranger, self.tokens[0])
        self.check_names_outlast_a_restart()
        shutil.rmtree(m1.home / "data")
        m1.must("cairn", "restore", self.folder / "saved", "--name=m1", f"--data-dir={m1.home}/data",
                f"--initial-advertise-peer-urls=https://{m1.address}:2380",
                f"--initial-cluster=m1=https://{m1.address}:2380")
        m1.start()
        self.refused(stranger, self.tokens[0])
        self.assertEqual(json.loads(m1.must("cairn", "invite", "ls", "--json"))["invitations"], [])
        self.assertEqual(m1.ca_status()["exposed"], [])
        self.assertFalse(m1.accepts(2379, boss))
        self.assertTrue(m1.accepts(2379, anna))
        wait_for(lambda: later.with_suffix(".id").read_text() in m1.must("cairn", "cert", "ls") and
                 m1.accepts(2379, later), "a certificate that is newer than the backup works")

        # Here the cluster keeps its id, as it does if several members restore one backup again.
        m1.process.terminate()
        copy, last = shutil.copytree(m1.home / "data", self.folder / "copy"), self.folder / "last"
        m1.start()
        self.assertEqual(m1.certify("anna", last, root), 0)
        its_id = last.with_suffix(".id").read_text()
        wait_for(lambda: its_id.encode() in bytes_of(m1.pki / "certificates"), "the folder remembers it")
        m1.process.terminate()
        shutil.rmtree(m1.home / "data")
        m1.must("cairn", "recover", f"--data-dir={copy.rename(m1.home / 'data')}", "--yes")
        m1.start()
        wait_for(lambda: its_id in m1.must("cairn", "cert", "ls") and m1.accepts(2379, last),
                 "a certificate that is newer than the copy works")

    def check_made_by_hand(self) -> None:
        m1, made = self.m1, self.folder / "made"
        wait_for((m1.pki / "ca.pem.admitted").exists, "only recorded keys count")
        for name, authority, port in (("anna", "ca", 2379), ("balancer", "ca", 2379), ("gateway", "peer-ca", 2382)):
            m1.sign(made, name, authority)
            self.assertFalse(m1.accepts(port, made))
            if name == "anna":
                shown = {"cert": f"{made}.pem", "key": f"{made}.key"}
                self.assertIn("cairn cert record", m1.run("cairn", "cert", "ls", **shown).stdout)
            self.assertRegex(m1.run("cairn", "cert", "record", f"{made}.pem", cert=self.folder / "anna.pem",
                                    key=self.folder / "anna.key").stdout, "permission denied|role root")
            recorded = m1.must("cairn", "cert", "record", f"{made}.pem").split()[3]
            self.assertTrue(m1.accepts(port, made))
            self.assertRegex(m1.must("cairn", "cert", "ls"), f"{recorded} +{name}")
            m1.must("cairn", "cert", "rm", recorded, "--yes")
            self.assertIn("was revoked", m1.run("cairn", "cert", "record", f"{made}.pem").stdout)
            wait_for(lambda: not m1.accepts(port, made), "it is revoked")
        self.assertIn("has no certificate", m1.run("cairn", "cert", "record", f"{made}.key").stdout)
        m1.must("openssl", "req", "-x509", "-key", f"{made}.key", "-subj", "/CN=root", "-out", f"{made}.pem")
        self.assertIn("has signed", m1.run("cairn", "cert", "record", f"{made}.pem").stdout)

    def check_names_outlast_a_restart(self) -> None:
        """Leaves the member stopped."""
        m1 = self.m1
        shown = ["openssl", "x509", "-noout", "-text", "-in", m1.pki / "member.pem"]
        m1.must("cairn", "settings", "set", "certificate-hosts=balancer.example")
        wait_for(lambda: "DNS:balancer.example" in m1.must(*shown), "the certificate has the name")
        m1.process.terminate()
        before = m1.must(*shown)
        with socket.create_server((m1.address, 2380)):  # so the start ends before it can read the settings
            m1.process.start()
            self.assertEqual(m1.process.process.wait(PATIENCE_S), 1)
        self.assertNotEqual(m1.must(*shown), before)
        self.assertIn("DNS:balancer.example", m1.must(*shown))

    def test_a_removal_ends_the_login_tokens_of_all_stores(self) -> None:
        """The removed member has the secrets that sign them."""
        m1, password = self.m1, self.folder / "password"
        password.write_text("secret")
        m1.must("cairn", "user", "add", "anna", f"--new-password-file={password}")
        m1.must("cairn", "user", "join", "anna", "root")
        m1.must("cairn", "store", "create", "shop")
        m1.must("cairn", "store", "create", "tenant", f"--root-password-file={password}")
        users = {"default": "anna", "shop": "anna", "tenant": "root"}

        def log_in(store: str) -> str:
            return m1.post("auth/authenticate", {"name": users[store], "password": "secret"}, store=store)["token"]

        def works(store: str, token: str) -> bool:
            return "header" in m1.post("kv/range", {"key": "YQ=="}, token, store)
        tokens = {store: log_in(store) for store in users}
        self.assertTrue(all(works(*each) for each in tokens.items()))
        m2 = self.machine("m2")
        self.assertEqual(m2.join(self.tokens[0]).returncode, 0)
        self.remove(m2)
        wait_for(lambda: not any(works(*each) for each in tokens.items()), "the tokens have ended")
        self.assertTrue(all(works(store, log_in(store)) for store in users))

    def test_a_member_that_waits_for_the_others_reports_no_failed_job(self) -> None:
        m1, m2 = self.m1, self.joined("m2", self.tokens[0])
        wait_for(lambda: re.search(r"m2, .*, false", m1.must(*ETCDCTL, "member", "list")), "m2 votes")
        for member in (m1, m2):
            member.process.kill()
        earlier = len(m1.process.log_text())
        m1.process.start()
        wait_for(lambda: m1.run("curl", "-sf", "-m5", f"http://{m1.address}:2381/livez").returncode == 0, "m1 runs")
        # This read outlasts the first one of the job.
        self.assertNotEqual(m1.run("etcdctl", "--command-timeout=6s", "get", "key").returncode, 0)
        self.assertNotIn("a background job has failed", m1.process.log_text()[earlier:])

    def test_a_removed_member_opens_nothing_and_the_cas_are_replaced(self) -> None:
        m1 = self.m1
        m2, m3 = self.joined("m2", self.tokens[0]), self.joined("m3", self.tokens[1])
        node = self.joined("node", m1.invite("data-node", f"--address=10.9.0.{Machine.count + 1}"), "data-node")
        of_m2, of_m3 = m2.invite(), m3.invite()
        m1.must("cairn", "settings", "set", "ca-auto-replace=false")

        def wait_for_stores() -> None:
            """A store that still moves from two members to three can lose none."""
            wait_for(lambda: len(re.findall(r" ok +m. +m.,m.,m. ", m1.run("cairn", "store", "ls").stdout)) == 2,
                     "the stores of S3 and ZooKeeper are on all members")
        wait_for_stores()

        m1.must("cairn", "user", "add", "anna", "--no-password")
        m1.must("cairn", "cert", "create", "anna", f"--out={self.folder}/anna")

        # It is removed while it is off, so that no peer can tell it.
        m3.process.kill()
        self.remove(m3)
        for port, pair in ((2379, "root"), (2380, "peer"), (2382, "peer")):
            wait_for(lambda: not m2.accepts(port, m3.pki / pair), f"the port {port} refuses m3")
        m3.process.start()
        self.assertEqual(m3.process.process.wait(PATIENCE_S), 3, m3.process.log_end(30))
        wait_for(lambda: "ca_keys_exposed" in m1.problems(), "the status asks for new CAs")
        self.refused(self.machine("late"), of_m3)
        m4 = self.joined("m4", of_m2)
        forged = self.folder / "forged"
        # Neither a new key gets in, nor one that the cluster knows under another name.
        for key in (None, node.pki / "peer.key"):
            m3.sign(forged, "cairn:member", "peer-ca", key)
            self.assertFalse(m1.accepts(2380, forged) or m4.accepts(2380, forged) or m2.accepts(2382, forged) or
                             node.accepts(2385, forged))
        for key in (self.folder / "anna.key", None):
            m3.sign(forged, "root", "ca", key)
            self.assertFalse([port for port in (2379, 2281, 9400) if m4.accepts(port, forged)])
        wait_for(lambda: node.accepts(2385, m4.pki / "peer"), "the data node admits the new member")
        m1.must("cairn", "user", "rm", "anna", "--yes")
        m1.must("cairn", "cert", "record", f"{forged}.pem")
        self.assertTrue(m1.accepts(2379, forged))

        # The first phase waits for m4, and outlasts the command and a crash of its member.
        wait_for(lambda: "m4" in m1.must(*ETCDCTL, "member", "list"), "m4 votes")
        m4.process.kill()
        self.assertRegex(m1.run("cairn", "ca", "replace", "--yes", "--wait=0s").stdout,
                         r"goes on by itself.*--without=\S*m4")
        m1.process.kill()
        m1.start()
        self.assertEqual(m2.ca_status()["phase"], "trust-both")
        self.assertIn("are being replaced", m2.run("cairn", "invite", "member").stdout)
        self.assertIn("no member or node", m2.run("cairn", "ca", "replace", "--without=typo").stdout)
        wait_for(lambda: len(m1.peer_connections()) >= 2, "m2 has dialled both channels")
        connections = m1.peer_connections()
        self.assertIn("Both CAs are replaced", self.under_load(m1, lambda: m2.must("cairn", "ca", "replace",
                                                                                   "--without=m4")))
        self.assertFalse(m1.accepts(2379, forged) or m2.accepts(2379, forged))
        self.assertTrue(connections & m1.peer_connections(), "a cut would fail the calls that members relay")
        self.assertEqual(m1.must("cairn", "ca", "cert"), (node.pki / "ca.pem").read_text())
        self.assertTrue(m1.accepts(2382, node.pki / "peer"))
        secret = (m1.pki / "ca.key").read_bytes().splitlines()[1]
        for path, _, names in os.walk(m1.home / "data"):
            self.assertFalse([name for name in names if secret in bytes_of(pathlib.Path(path, name))])

        m4.start()
        self.assertEqual((m4.pki / "ca.key").read_text(), (m1.pki / "ca.key").read_text())
        m4.must(*ETCDCTL, "put", "back", "again")
        wait_for_stores()

        # With its own folder of keys, it takes its place again, and is no danger.
        m4.process.kill()
        shutil.rmtree(m4.home / "data")
        old = shutil.copytree(m4.pki, self.folder / "old") / "root"
        m1.must("cairn", "member", "replace", "m4", "--yes")
        m4.start()
        wait_for(lambda: m1.accepts(2379, m4.pki / "root") and not m1.accepts(2379, old) and
                 not m1.ca_status()["exposed"], "m4 has a new key of root")
        wait_for(lambda: not [code for code in m1.problems() if code.startswith("ca_")], "the status is content")
        self.assertEqual(m1.ca_status(), {"phase": "settled", "replacements": 1, "members": ["m1", "m2", "m4"],
                                          "awaited": [], "exposed": []})

    def under_load(self, member: Machine, work):
        """Each write makes a new connection, and trusts only the first CA."""
        outcomes, done = [], threading.Event()

        def write() -> None:
            while not done.wait(0.2):
                outcomes.append(member.run(*ETCDCTL, "put", "key", "value").stdout)
        writer = threading.Thread(target=write)
        writer.start()
        try:
            result = work()
        finally:
            done.set()
            writer.join()
        self.assertEqual(set(outcomes), {"OK\n"})
        return result


def bytes_of(path: pathlib.Path) -> bytes:
    try:
        return path.read_bytes()
    except FileNotFoundError:  # the member has just removed it
        return b""


if __name__ == "__main__":
    unittest.main(verbosity=2)
