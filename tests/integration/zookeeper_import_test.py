#!/usr/bin/env python3
"""`cairn import-zookeeper`, from Debian's ZooKeeper. kazoo compares both trees independently."""

import contextlib
import pathlib
import random
import select
import signal
import socket
import socketserver
import struct
import tempfile
import threading
import unittest

import needs
from cluster import BINARY, Cluster, Lines, free_ports, run_cairn, wait_for

needs.program("zookeeper", "/usr/share/zookeeper/bin/zkServer.sh")
needs.modules("python3-kazoo", "kazoo")

from kazoo import exceptions
from kazoo.security import make_acl, make_digest_acl
from znodes import SUPER, SUPER_DIGEST, real_zookeeper, session, tree


def churn(client, count):
    """Makes and deletes small subtrees faster than an import can follow."""
    for _ in range(count):
        path = "/churn/" + "/".join(random.choices("ab", k=random.randint(1, 3)))
        client.create_async(path, ephemeral=random.random() < 0.1)
        client.set_async(path, random.randbytes(10))
        client.delete_async("/churn/" + "/".join(random.choices("ab", k=random.randint(1, 3))))
    client.sync("/")


class Relay(socketserver.ThreadingTCPServer):
    """Passes connections on to ZooKeeper. With `old`, ZooKeeper does not understand addWatch, as before 3.6."""

    daemon_threads = True

    def __init__(self, port, old=False):
        super().__init__(("127.0.0.1", 0), None)
        self.port, self.old, self.to_client = port, old, None
        self.address = f"127.0.0.1:{self.server_address[1]}"
        threading.Thread(target=self.serve_forever, args=(0.05,), daemon=True).start()

    def __exit__(self, *_):
        self.shutdown()
        self.server_close()

    def finish_request(self, request, _):
        self.to_client = request
        add_watch, unknown = (struct.pack(">iisi", op, 1, b"/", 1) for op in (106, 999))
        with contextlib.suppress(OSError), socket.create_connection(("127.0.0.1", self.port)) as server:
            other = {request: server, server: request}
            for end in other:
                end.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            while data := (end := select.select(other, [], [])[0][0]).recv(1 << 16):
                other[end].sendall(data.replace(add_watch, unknown) if self.old else data)


class Import(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        folder = pathlib.Path(cls.enterClassContext(tempfile.TemporaryDirectory()))
        cls.port = cls.enterClassContext(real_zookeeper(folder))
        cls.source = f"127.0.0.1:{cls.port}"
        cls.zk = zk = cls.enterClassContext(session(cls.source))
        for path, data in {"/null": None, "/grüß": b"\0\xff", "/many": b"", "/churn": b"",
                           "/zookeeper/quota/null/zookeeper_limits": b"count=5,bytes=-1",
                           "/zookeeper/quota/null/zookeeper_stats": b"count=0,bytes=0"}.items():
            zk.create(path, data, makepath=True)
        for i in range(600):
            zk.create_async("/many/n", b"%d" % i, sequence=True, ephemeral=i % 100 == 0)
        for i in range(6):  # more than one batch
            zk.create(f"/large{i}", b"%d" % i * 900_000)
        zk.delete("/many/n0000000599")
        zk.set("/", b"root")
        zk.create("/private", acl=[make_digest_acl("bob", "pw", all=True), make_acl("world", "anyone", read=True)])
        zk.create("/private/inner", acl=[make_digest_acl("ann", "pw", all=True)])

    def start_cairn(self, *flags, production=True):
        self.target = f"127.0.0.1:{free_ports(1)[0]}"
        extra = [f"--listen-zookeeper-urls={self.target}", "--zookeeper-tick-time=10s", *flags]
        return self.enterContext(Cluster(size=1, extra=extra, production=production)).members[0]

    def follow(self, source):
        return Lines([BINARY, "import-zookeeper", source, "--to", self.target, "--timeout=3m"],
                     {"CAIRN_ZOOKEEPER_AUTH": SUPER})

    def finish(self, status, text, *flags, source=None):
        done = run_cairn("import-zookeeper", source or self.source, f"--to={self.target}", "--finish", "--timeout=3m",
                         *flags)
        self.assertIn(text, done.stdout + done.stderr)
        self.assertEqual(done.returncode, status)

    def check_caught_up(self, follower):
        zxid = self.zk.set("/churn", b"mark").mzxid
        follower.wait_for(lambda lines: any(int(line.split()[4][:-1], 16) >= zxid
                                            for line in lines if line.endswith("up to date")), "it is up to date")
        with session(self.target) as cairn:
            self.assertEqual(tree(cairn), tree(self.zk))
            self.assertRaises(exceptions.NotReadOnlyCallError, cairn.create, "/early")

    def test_a_live_tree_moves_in_spite_of_kills(self):
        member = self.start_cairn(f"--zookeeper-super-digest={SUPER_DIGEST}")
        self.zk.create("/gone/with/children", makepath=True)
        with self.follow(self.source) as follower:
            churn(self.zk, 100)
            follower.wait_for_line("compared:")
            churn(self.zk, 300)
            self.check_caught_up(follower)
            churn(self.zk, 100)
        self.zk.delete("/gone", recursive=True)

        with Relay(self.port) as relay, self.follow(relay.address) as follower:
            follower.wait_for_line("compared:")
            follower.process.send_signal(signal.SIGSTOP)
            relay.to_client.shutdown(socket.SHUT_RDWR)
            self.zk.create("/without-an-event")
            member.kill()
            follower.process.send_signal(signal.SIGCONT)
            member.start()
            self.check_caught_up(follower)

            # No watch reports this.
            self.zk.set_acls("/grüß", [make_acl("ip", "127.0.0.0/8", all=True)])
            follower.process.send_signal(signal.SIGSTOP)
            self.finish(0, "both trees are equal", "--auth", SUPER)
            follower.process.send_signal(signal.SIGCONT)
            self.assertEqual(follower.wait_for_end(), 1)
            self.assertIn("another run", follower.lines[-1])

        # A client that has seen ZooKeeper's last zxid switches, and gets a new session.
        with Relay(self.port) as relay, session(relay.address) as client:
            before, old_session = tree(client), client.client_id
            relay.port = int(self.target.split(":")[1])
            relay.to_client.shutdown(socket.SHUT_RDWR)
            wait_for(lambda: client.client_id not in (None, old_session), "the client has switched")
            self.assertEqual(tree(client), before)
            self.assertEqual(client.create("/many/n", sequence=True), "/many/n0000000600")
            self.assertGreater(client.last_zxid, self.zk.last_zxid)
        self.finish(1, "its import is finished", "--auth", SUPER)

    def test_a_source_without_recursive_watches(self):
        self.start_cairn(f"--zookeeper-super-digest={SUPER_DIGEST}")
        with Relay(self.port, old=True) as relay, session(self.target) as cairn:
            with self.follow(relay.address) as follower:
                follower.wait_for_line("no recursive watches")
                follower.wait_for_line("ms behind")
                self.zk.create("/polled")
                wait_for(lambda: cairn.exists("/polled"), "the new node is copied")
            self.finish(0, "both trees are equal", "--auth", SUPER, source=relay.address)

    def test_mistakes_are_explained(self):
        self.start_cairn(production=False)
        self.finish(1, 'the source refuses to show "/private": a permission is missing')
        self.finish(1, 'the target refuses to change "/private/inner": a permission is missing', "--auth", SUPER)
        self.finish(1, "the source does not answer", "--timeout=200ms", source=f"127.0.0.1:{free_ports(1)[0]}")
        self.finish(2, "HOST:PORT", source=f"{self.source}/chroot")
        self.target = self.source
        self.finish(1, "--to is not Cairn")


if __name__ == "__main__":
    unittest.main(verbosity=2)
