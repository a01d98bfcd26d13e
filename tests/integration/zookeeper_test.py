#!/usr/bin/env python3
"""ZooKeeper's protocol on real members, with kazoo."""

import contextlib
import json
import logging
import random
import re
import socket
import subprocess
import unittest
import urllib.request

import needs
from certificates import Authority
from cluster import PATIENCE_S, WITH_ZOOKEEPER, Cluster, free_ports, run_cairn, wait_for
from production import PASSWORD
from secure import open_other_services, switch_users_on

needs.modules("python3-kazoo python3-pure-sasl", "kazoo", "puresasl")

from kazoo.client import KazooClient
from kazoo.exceptions import NoAuthError, NodeExistsError
from kazoo.security import make_acl

assert WITH_ZOOKEEPER, "the other tests leave out their checks of this service"
logging.getLogger("kazoo").setLevel(logging.CRITICAL)
ROOT_LOGIN = [("digest", f"root:{PASSWORD}")]
RETRY = {"max_tries": -1, "delay": 0.05, "max_delay": 0.2}


def listen(member, scheme=""):
    address = f"127.0.0.1:{free_ports(1)[0]}"
    member.extra.append(f"--listen-zookeeper-urls={scheme}{address}")
    return address


@contextlib.contextmanager
def connect(*addresses, **options):
    client = KazooClient(",".join(addresses), timeout=40, randomize_hosts=False, connection_retry=RETRY,
                         command_retry={**RETRY, "deadline": PATIENCE_S}, **options)
    try:
        client.start(PATIENCE_S)
        yield client
    finally:
        client.stop()
        client.close()


class ZooKeeper(unittest.TestCase):
    def test_a_lock_outlives_its_member_and_a_crash_of_all(self):
        cluster = Cluster(production=True)
        first, second = (listen(member) for member in cluster.members[:2])  # the third only keeps a copy
        with cluster, connect(second, auth_data=ROOT_LOGIN) as rival:
            with connect(first, second, auth_data=ROOT_LOGIN) as holder:
                session = holder.client_id
                self.assertTrue(holder.Lock("/lock", "holder").acquire(timeout=PATIENCE_S))
                lock = rival.Lock("/lock", "rival")

                cluster.members[0].kill()
                holder.retry(holder.set, "/lock", b"written")
                self.assertEqual(rival.retry(rival.get, "/lock")[0], b"written")

                for member in cluster.running():
                    member.kill()
                for member in cluster.members:
                    member.start()
                self.assertEqual(holder.retry(holder.get, "/lock")[0], b"written")
                self.assertEqual(holder.client_id, session)
                self.assertEqual(rival.retry(lock.contenders), ["holder"])
                events = []
                rival.retry(rival.get_children, "/lock", events.append)
            wait_for(lambda: events, "the rival hears of the holder's end", explain=cluster.logs)
            self.assertTrue(lock.acquire(timeout=PATIENCE_S))
            self.assertEqual(cluster.etcdctl_until_it_passes("get", "--prefix", "").stdout, "")
            self.assertEqual(cluster.members[1].terminate(), 0)

    def test_the_status_shows_the_load_and_warns_of_an_open_port(self):
        cluster = Cluster(extra=["--zookeeper-words=srst"])
        first, second = (listen(member) for member in cluster.members[:2])
        m1, _, m3 = cluster.members  # the third serves no such clients, and reports on them all the same

        def status(*flags):
            return run_cairn("status", f"--endpoints={m3.endpoint()}", *flags).stdout

        with cluster, connect(first) as one, connect(second):
            def busy_row():
                one.exists("/")
                rows = json.loads(m3.get("/status/report")[1]).get("services", [])
                return [row for row in rows if row["requests_per_second"] and
                        row["figures"] == [{"name": "connections", "value": 2}, {"name": "sessions", "value": 2}]]
            [row] = wait_for(busy_row, "the load shows", explain=status)
            self.assertEqual((row["name"], row["members"]), ("ZooKeeper", ["m1", "m2"]))
            line = r"\nZooKeeper [\d.,]+ requests/s .*connections: 2, sessions: 2"
            wait_for(lambda: busy_row() and re.search(line, status()), "the command shows it", explain=status)

            answered = m1.metric("cairn_zookeeper_requests_total")
            self.assertGreater(answered, 0)
            self.assertIn("reset", one.command(b"srst"))
            self.assertGreaterEqual(m1.metric("cairn_zookeeper_requests_total"), answered)

            self.assertNotIn("open to everybody", status())
            switch_users_on(cluster.etcdctl)
            open_other_services(cluster, "--user=root:root")
            wait_for(lambda: "port is open to everybody on m1 and m2" in status("--user=ann:ann"), "the note")
            members = json.loads(status("--user=ann:ann", "--json"))["members"]
            self.assertEqual([member["zookeeper_open"] for member in members], [True, True, False])

    def test_certificates_and_sasl_give_identities(self):
        cluster = Cluster(size=1)
        authority = Authority(cluster.folder / "tls")
        authority.sign("server")
        authority.sign("app", subject="/O=Example/CN=app")
        authority.sign("other", subject="/CN=other/emailAddress=a@b.c")
        jaas = cluster.folder / "jaas.conf"
        jaas.write_text('Server { org.apache.zookeeper.server.auth.DigestLoginModule required user_ann="secret"; };')
        cluster.members[0].extra += [*authority.server_flags("server"), f"--zookeeper-jaas-file={jaas}"]
        address = listen(cluster.members[0], "tls://")

        def client(name, password=None):
            sasl = password and {"mechanism": "DIGEST-MD5", "username": "ann", "password": password}
            return connect(address, use_ssl=True, ca=authority.path("ca.pem"), certfile=authority.path(f"{name}.pem"),
                           keyfile=authority.path(f"{name}.key"), sasl_options=sasl)

        with cluster, client("app") as app, client("other") as other, client("other", "secret") as ann:
            app.create("/a", b"x", [make_acl("x509", "CN=app,O=Example", all=True), make_acl("sasl", "ann", read=True)])
            self.assertEqual((app.get("/a")[0], ann.get("/a")[0]), (b"x", b"x"))
            self.assertRaises(NoAuthError, other.get, "/a")
            self.assertRaises(NoAuthError, ann.set, "/a", b"y")
            # As ZooKeeper writes the subject, and as release 0.2.0 did.
            for form in ("1.2.840.113549.1.9.1=#16056140622e63,CN=other", "emailAddress=a@b.c,CN=other"):
                path = app.create("/b", b"x", [make_acl("x509", form, read=True)], sequence=True)
                self.assertEqual(other.get(path)[0], b"x")
                self.assertRaises(NoAuthError, app.get, path)

    def test_an_operators_zoo_cfg_becomes_a_cluster_by_the_advice(self):
        cluster = Cluster()
        host = f"127.{random.randrange(1, 255)}.{random.randrange(255)}.1"  # the advice has fixed ports
        ports = free_ports(6)
        servers = "".join(f"server.{n + 1}={host}:{2888 + n}:{3888 + n};127.0.0.1:{ports[n]}\n" for n in range(3))
        for n, member in enumerate(cluster.members):
            folder = cluster.folder / f"zookeeper{n}"
            folder.mkdir()
            (folder / "myid").write_text(f"{n + 1}\n")
            (folder / "zoo.cfg").write_text(f"""dataDir={folder}
                skipACL=yes
                jute.maxbuffer=31457280
                metricsProvider.className=org.apache.zookeeper.metrics.prometheus.PrometheusMetricsProvider
                metricsProvider.httpHost=127.0.0.1
                metricsProvider.httpPort={ports[3 + n]}
                {servers}server.4={host}:2891:3891:observer""")
            flags = [flag for flag in member.flags() if not re.match("--(name|initial|listen-peer)", flag)]
            flags.append(f"--zookeeper-config-file={folder}/zoo.cfg")
            refusal = subprocess.run([*member.command, *flags], capture_output=True, text=True, timeout=PATIENCE_S,
                                     check=False).stderr
            member.flags = (flags + re.search("--name=.*", refusal)[0].split()).copy

        large = random.randbytes(20_000_000)
        with cluster, connect(f"127.0.0.1:{ports[0]}") as writer, connect(f"127.0.0.1:{ports[2]}") as reader:
            with contextlib.suppress(NodeExistsError):
                writer.retry(writer.create, "/large", large, [make_acl("digest", "nobody:x", all=True)])
            self.assertTrue(reader.retry(reader.get, "/large")[0] == large)
            line = f"server.3={host}:2400:0:participant;127.0.0.1:{ports[2]}\n".encode()
            wait_for(lambda: line in reader.retry(reader.get, "/zookeeper/config")[0], "the member has its line")
            with urllib.request.urlopen(f"http://127.0.0.1:{ports[3]}/metrics", timeout=PATIENCE_S) as answer:
                self.assertIn(b"etcd_server_has_leader", answer.read())
            self.assertIn("skipACL switches ACLs off", cluster.members[0].log_text())

    def test_one_port_serves_clients_with_and_without_tls(self):
        cluster = Cluster(size=1)
        authority = Authority(cluster.folder / "tls")
        authority.sign("server")
        authority.sign("admin")
        pages = f"127.0.0.1:{free_ports(1)[0]}"
        cluster.members[0].extra = [*authority.server_flags("server"), "--zookeeper-super-subject=CN=admin",
                                    f"--listen-zookeeper-admin-urls=tls+plain://{pages}", "--zookeeper-admin-path=/zk",
                                    "--zookeeper-admin-pages-off=snapshot"]
        address = listen(cluster.members[0], "tls+plain://")
        tls = {"use_ssl": True, "ca": authority.path("ca.pem"), "certfile": authority.path("admin.pem"),
               "keyfile": authority.path("admin.key")}
        with cluster, connect(address) as plain, connect(address, **tls) as admin:
            # The tree is unused, but only the super user may begin an import.
            done = run_cairn("import-zookeeper", address, f"--to={address}", "--finish")
            self.assertIn("a permission is missing", done.stderr)
            plain.create("/a", b"x", [make_acl("digest", "nobody:x", all=True)])
            self.assertRaises(NoAuthError, plain.get, "/a")
            self.assertEqual(admin.get("/a")[0], b"x")
            wait_for(lambda: plain.get("/zookeeper/config")[0], "the member has its line")
            self.assertIn(b":participant\n", plain.get("/zookeeper/config")[0])
            for scheme in ("http", "https"):
                with urllib.request.urlopen(f"{scheme}://{pages}/zk/ruok", timeout=PATIENCE_S,
                                            context=authority.ssl_context("admin")) as answer:
                    self.assertIn(b"ruok", answer.read())
            with self.assertRaisesRegex(OSError, "503"):
                urllib.request.urlopen(f"http://{pages}/zk/snap", timeout=PATIENCE_S)

    def test_a_single_member_does_not_send_remote_clients_to_their_own_loopback(self):
        cluster = Cluster(size=1, extra=["--advertise-zookeeper-url=0.0.0.0:2181"], production=True)
        address = listen(cluster.members[0])
        with cluster, connect(address, auth_data=ROOT_LOGIN) as client:
            wait_for(lambda: client.get("/zookeeper/config")[0], "the member has its line")
            self.assertIn(b":participant\n", client.get("/zookeeper/config")[0])

    def test_a_long_answer_to_a_word_survives_the_end_of_the_input(self):
        cluster = Cluster(size=1, extra=["--zookeeper-words=wchc"])
        address = listen(cluster.members[0])
        with cluster, connect(address) as client, socket.socket() as tool:
            path = "/" + "x" * 500_000
            client.exists(path, lambda _: None)
            tool.settimeout(PATIENCE_S)
            tool.setsockopt(socket.IPPROTO_TCP, socket.TCP_MAXSEG, 1000)  # small buffers, as on a real network
            tool.connect(("127.0.0.1", int(address.split(":")[1])))
            tool.sendall(b"wchc\n")
            tool.shutdown(socket.SHUT_WR)
            client.sync("/")
            with tool.makefile() as answer:
                self.assertGreater(len(answer.read()), len(path))


if __name__ == "__main__":
    unittest.main()
