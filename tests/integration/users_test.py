#!/usr/bin/python3
"""Users, roles and permissions on real members over TLS, with etcdctl, the JSON gateway and python3-etcd3."""

import base64
import pathlib
import shutil
import tempfile
import unittest
import urllib.error

import needs
from certificates import Authority
from cluster import Cluster, wait_for

needs.modules("python3-etcd3", "etcd3", "grpc")
import etcd3

ROOT = "--user=root:root-password"
ANN = "--user=ann:ann-password"


def add_users(cluster):
    """root, and ann, who may read and write the keys that begin with /a/."""
    cluster.etcdctl("user", "add", "root:root-password")
    cluster.etcdctl("user", "grant-role", "root", "root")
    cluster.etcdctl("user", "add", "ann:ann-password")
    cluster.etcdctl("role", "add", "a")
    cluster.etcdctl("role", "grant-permission", "--prefix=true", "a", "readwrite", "/a/")
    cluster.etcdctl("user", "grant-role", "ann", "a")


class Users(unittest.TestCase):
    def setUp(self):
        self.folder = pathlib.Path(tempfile.mkdtemp(prefix="cairn-users-"))
        self.addCleanup(shutil.rmtree, self.folder, ignore_errors=True)
        self.authority = Authority(self.folder)
        self.authority.sign("member")

    def secured(self, cluster, certificate=None):
        """With TLS. With a certificate, clients must show one."""
        cluster.etcdctl_flags = self.authority.etcdctl_flags(certificate)
        for member in cluster.members:
            member.client_scheme = "https"
            member.ssl_context = self.authority.ssl_context(certificate)
            flags = self.authority.server_flags("member")
            member.extra += flags if certificate else flags[:2]
        return cluster.with_loops_and_peer_tls()

    def refused(self, cluster, why, *arguments, on=None):
        result = cluster.etcdctl_until_it_passes(*arguments, on=on)
        self.assertNotEqual(result.returncode, 0, arguments)
        self.assertIn(why, result.stderr)

    def test_a_cluster_with_users(self):
        with self.secured(Cluster()) as cluster:
            add_users(cluster)
            cluster.etcdctl("put", "/b/1", "secret")
            cluster.etcdctl("auth", "enable")
            cluster.has_users = True
            self.check_permissions(cluster)
            self.check_gateway(cluster)
            self.check_python(cluster)
            self.check_a_watch_ends_with_its_permission(cluster)
            self.check_members_restart(cluster)
            cluster.etcdctl(ROOT, "auth", "disable")
            self.assertEqual(cluster.get("/b/1"), "secret")

    def check_permissions(self, cluster):
        for member in cluster.members:
            cluster.etcdctl(ANN, "put", "/a/1", member.name, on=member)
            self.assertIn(member.name, cluster.etcdctl(ANN, "get", "/a/1", on=member))
            self.refused(cluster, "permission denied", ANN, "get", "/b/1", on=member)
            self.refused(cluster, "permission denied", ANN, "get", "--prefix", "/", on=member)
            self.refused(cluster, "permission denied", ANN, "put", "/b/1", "x", on=member)
            self.refused(cluster, "permission denied", ANN, "user", "add", "eve:eve", on=member)
            self.refused(cluster, "user name is empty", "get", "/a/1", on=member)
            self.refused(cluster, "invalid user ID or password", "--user=ann:wrong", "get", "/a/1", on=member)
            self.assertIn("secret", cluster.etcdctl(ROOT, "get", "/b/1", on=member))
        self.assertIn("KV Read:\n\t[/a/, /a0) (prefix /a/)", cluster.etcdctl(ANN, "role", "get", "a"))

    def check_gateway(self, cluster):
        member = cluster.members[0]

        def log_in(name, password):
            return member.post("/v3/auth/authenticate", {"name": name, "password": password})["token"]
        token = log_in("ann", "ann-password")

        def get(key, headers):
            return member.post("/v3/kv/range", {"key": base64.b64encode(key.encode()).decode()}, headers)

        self.assertEqual(get("/a/1", {"Authorization": token})["count"], "1")
        for key, headers, status in (("/b/1", {"Authorization": token}, 403), ("/a/1", {}, 400),
                                     ("/a/1", {"Authorization": "made up"}, 401)):
            with self.assertRaises(urllib.error.HTTPError) as refused:
                get(key, headers)
            self.assertEqual(refused.exception.code, status)
        root = {"Authorization": log_in("root", "root-password")}
        self.assertTrue(member.post("/v3/auth/status", {}, root)["enabled"])

    def check_python(self, cluster):
        host, port = cluster.members[1].client.split(":")
        client = etcd3.client(host=host, port=int(port), user="ann", password="ann-password", timeout=60,
                              ca_cert=self.authority.path("ca.pem"))
        client.put("/a/2", "from Python")
        self.assertEqual(client.get("/a/2")[0], b"from Python")
        lease = client.lease(60)
        client.put("/a/3", "leased", lease=lease)
        lease.revoke()
        self.assertIsNone(client.get("/a/3")[0])
        client.close()

    def check_a_watch_ends_with_its_permission(self, cluster):
        member = cluster.followers()[0]
        with cluster.start_etcdctl(ANN, "watch", "--prefix", "/a/", on=member) as watch:
            def seen():
                cluster.etcdctl(ROOT, "put", "/a/watched", "before")
                return "before" in watch.lines
            wait_for(seen, "the watch sees a change")
            cluster.etcdctl(ROOT, "role", "revoke-permission", "--prefix=true", "a", "/a/")
            cluster.etcdctl(ROOT, "put", "/a/watched", "after")
            watch.wait_for_line("watch is canceled by the server")
            self.assertNotIn("after", watch.lines)
        cluster.etcdctl(ROOT, "role", "grant-permission", "--prefix=true", "a", "readwrite", "/a/")

    def check_members_restart(self, cluster):
        for member in cluster.members:
            member.kill()
        for member in cluster.members:
            member.start()
        cluster.wait_healthy()
        self.refused(cluster, "permission denied", ANN, "get", "/b/1")
        self.assertIn("secret", cluster.etcdctl(ROOT, "get", "/b/1"))

    def test_a_certificate_names_its_user(self):
        self.authority.sign("root")
        self.authority.sign("ann")
        with self.secured(Cluster(size=1), "root") as cluster:
            add_users(cluster)
            cluster.etcdctl("user", "delete", "ann")
            cluster.etcdctl("user", "add", "ann", "--no-password")
            cluster.etcdctl("user", "grant-role", "ann", "a")
            cluster.etcdctl("auth", "enable")
            cluster.has_users = True
            cluster.etcdctl("put", "/b/1", "secret")
            cluster.etcdctl_flags = self.authority.etcdctl_flags("ann")
            cluster.etcdctl("put", "/a/1", "mine")
            self.refused(cluster, "permission denied", "get", "/b/1")


if __name__ == "__main__":
    unittest.main()
