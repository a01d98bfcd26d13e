#!/usr/bin/env python3
"""A data node from `cairn join` follows new addresses and CAs (docs/operating/tokens.md#certificates-of-nodes)."""

import pathlib
import re
import shutil
import socket
import ssl
import struct
import subprocess
import tempfile
import unittest

import mounts
import needs
from certificates import Authority, trusting
from cluster import BINARY, PATIENCE_S, Process, run_cairn, wait_for

needs.program("curl", "curl")
needs.program("iproute2", "ip")

OBSTACLE = mounts.isolate(more=["--net"])
# All connections between loopback addresses come from the last one.
MEMBER, FIRST, SOURCE = "127.0.0.2", "127.0.0.3", "127.0.0.1"
JOINED = "has joined its cluster"


@unittest.skipIf(OBSTACLE, OBSTACLE)
class NodeCertificates(unittest.TestCase):
    def setUp(self) -> None:
        subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory(prefix="cairn-nodes-")))
        self.pki, self.node_pki = self.folder / "m/var/lib/cairn/pki", self.folder / "d/var/lib/cairn-data-node/pki"
        self.must("init", f"--prefix={self.folder}/m", "--name=m", f"--address={MEMBER}", "--no-worker")
        self.member = self.process("m", "server", f"--config-file={self.folder}/m/etc/cairn.yml")
        self.member.start()
        wait_for(lambda: self.member.running() and self.as_root("node", "tokens").returncode == 0, "the member serves",
                 explain=self.member.log_text)
        self.join(FIRST)

    def join(self, host: str) -> None:
        token = self.as_root("invite", "data-node", f"--address={host}").stdout.split()[-1]
        self.must("join", token, f"--prefix={self.folder}/d", "--name=d", f"--address={host}")

    def must(self, *words: str) -> None:
        result = run_cairn(*words)
        self.assertEqual(result.returncode, 0, result)

    def as_root(self, *words: str) -> subprocess.CompletedProcess[str]:
        return run_cairn(*words, f"--endpoints=https://{MEMBER}:2379", f"--cacert={self.pki}/ca.pem",
                         f"--cert={self.pki}/root.pem", f"--key={self.pki}/root.key", "--command-timeout=60s")

    def process(self, name: str, *words: str) -> Process:
        process = Process(name, [str(BINARY), *words], self.folder / f"{name}.log")
        self.addCleanup(process.kill)
        return process

    def node_at(self, host: str) -> Process:
        return self.process(f"d-{host}", "data-node", f"--config-file={self.folder}/d/etc/cairn/data-node.yml",
                            f"--listen-data-urls=https://{SOURCE}:2385", f"--advertise-data-url=https://{host}:2385")

    def connect(self, host: str, port: int, shows: pathlib.Path) -> ssl.SSLSocket:
        context = trusting(self.pki / "peer-ca.pem")
        context.maximum_version = ssl.TLSVersion.TLSv1_2  # so a refusal is part of the handshake
        context.load_cert_chain(shows / "peer.pem", shows / "peer.key")
        return context.wrap_socket(socket.create_connection((host, port), PATIENCE_S), server_hostname=host)

    def refuses(self, host: str, port: int, shows: pathlib.Path) -> bool:
        try:
            self.connect(host, port, shows).close()
        except ssl.SSLError as error:
            return "REVOKED" in error.reason
        return False

    def answer_to(self, call: str, request: bytes) -> str:
        return subprocess.run(["curl", "-sS", "-D-", "-o/dev/null", "--cacert", self.pki / "ca.pem", "--data-binary",
                               "@-", "-Hcontent-type:application/grpc", f"https://{MEMBER}:2379/cairnpb.Join/{call}"],
                              input=struct.pack(">xi", len(request)) + request, capture_output=True, check=True,
                              timeout=PATIENCE_S).stdout.decode()

    def check_another_key(self) -> None:
        """The CA's signature on the node's name is not enough."""
        other = Authority(self.folder / "other", "peer-ca")
        for name in ("peer-ca.pem", "peer-ca.key"):
            shutil.copy(self.pki / name, other.folder)
        subject = subprocess.check_output(["openssl", "x509", "-noout", "-subject", "-nameopt", "compat", "-in",
                                           self.node_pki / "peer.pem"], text=True)
        other.sign("peer", f"IP:{FIRST}", subject.strip().removeprefix("subject="))
        self.assertIn("grpc-status: 7", self.answer_to("Renew", (other.folder / "peer.pem").read_bytes()))
        self.assertIn("grpc-status: 0", self.answer_to("Renew", (self.node_pki / "peer.pem").read_bytes()))
        self.assertIn("grpc-status: 3", self.answer_to("CheckIn", b"\xff"))

    def test_a_node_moves_misses_new_authorities_and_is_removed(self) -> None:
        self.check_another_key()
        before = (self.node_pki / "peer.pem").read_text()
        for host in (MEMBER, "node.example"):
            node = self.node_at(host)
            node.usual_statuses = (1,)
            node.start()
            self.assertEqual(node.process.wait(PATIENCE_S), 1, node.log_text())
            self.assertRegex(node.log_text(), f"calls from, which is {SOURCE}. .* --address={host}")
        self.assertEqual((self.node_pki / "peer.pem").read_text(), before)

        replaced = self.as_root("ca", "replace", "--without=d", "--yes")
        self.assertEqual(replaced.returncode, 0, replaced)
        node = self.node_at(SOURCE)
        node.start_until(JOINED)
        self.connect(SOURCE, 2385, self.pki).close()
        self.assertEqual((self.node_pki / "ca.pem").read_text(), (self.pki / "ca.pem").read_text())

        self.assertFalse(self.refuses(MEMBER, 2382, self.node_pki))
        revoked = self.as_root("node", "revoke", "d", "--yes")
        self.assertEqual(revoked.returncode, 0, revoked)
        wait_for(lambda: self.refuses(MEMBER, 2382, self.node_pki), "the member refuses the node's key",
                 explain=self.member.log_text)

    def test_a_replacement_names_the_token_of_a_lost_node_whose_successor_runs(self) -> None:
        lost = (self.node_pki / "peer.pem").read_bytes()
        shutil.rmtree(self.folder / "d")
        self.join(SOURCE)
        self.node_at(SOURCE).start_until(JOINED)
        waiting = self.as_root("ca", "replace", "--yes", "--wait=1s")
        self.assertEqual(re.findall("`cairn node revoke (.*?)`", waiting.stderr), ["d 1"], waiting)
        self.assertEqual(self.as_root("node", "revoke", "d", "1", "--yes").returncode, 0)
        wait_for(lambda: "No replacement" in self.as_root("ca", "status").stdout, "the replacement ends")
        self.connect(SOURCE, 2385, self.pki).close()
        self.assertIn("grpc-status: 7", self.answer_to("Renew", lost))


if __name__ == "__main__":
    unittest.main(verbosity=2)
