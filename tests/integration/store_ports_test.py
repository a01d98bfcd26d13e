#!/usr/bin/env python3
"""A store's port is part of its record, and `cairn migrate` fills a store of a running cluster. migrate_kubernetes.py
does the same with a real API server."""

import contextlib
import json
import shutil
import socket
import unittest

import needs
from cluster import BINARY, Cluster, Lines, Member, free_ports, run_cairn, wait_for
from cluster_backup_test import restore
from contents import encoded
from debian_etcd import Etcd
from local_cluster import introduce
from membership_test import GrowingCluster
from restore_test import comparable, fill

needs.program("etcd-server", "etcd")
PATIENT = {"ETCDCTL_COMMAND_TIMEOUT": "60s", "ETCDCTL_DIAL_TIMEOUT": "60s"}


def is_open(host, port):
    with socket.socket() as probe:
        return probe.connect_ex((host, port)) == 0


class Case(unittest.TestCase):
    def door(self, port, host="127.0.0.1"):
        door = Member("door", port, 0, self.cluster.folder)
        door.client = f"{host}:{port}"
        return door

    def store(self, name):
        return json.loads(self.cluster.cairn("store", "status", name, "--json").stdout or "{}")

    def await_listeners(self, name, *states):
        def reached():
            return sorted(each["state"] for each in self.store(name).get("listeners", [])) == sorted(states)
        wait_for(reached, f"the listeners are {states}", explain=lambda: f"{self.store(name)}\n{self.cluster.logs()}")

    def create(self, name, port, *flags):
        """A creation that an election interrupts may leave the store without its port."""
        self.cluster.ensure_created("store", name, f"--port={port}", *flags)
        self.cluster.wait_shown(f"{name} has the port {port}", "store", "port", name, str(port))

    def problems(self):
        report = json.loads(self.cluster.cairn("status", "--json").stdout)
        return [problem["what"] for problem in report["problems"] if problem["code"] == "store_port_closed"]


class Ports(Case):
    def test_every_member_follows_the_record(self):
        cluster = self.cluster = GrowingCluster(2, production=False)
        for host, member in zip(("127.0.0.2", "127.0.0.3"), cluster.members):
            member.client, member.peer = (each.replace("127.0.0.1", host) for each in (member.client, member.peer))
        introduce(cluster.members)
        first, second = free_ports(2)
        self.enterContext(cluster)

        with socket.create_server(("127.0.0.3", first)):
            self.create("shop", first)
            self.await_listeners("shop", "open", "failed")
            self.assertRegex(self.problems()[0], f"^m2 cannot open the port {first} of the store shop: .*in use")
            self.assertEqual(cluster.cairn("store", "status", "shop").returncode, 3)
            self.assertEqual([copy["client_urls"] for copy in self.store("shop")["copies"] if copy["member"] == "m2"],
                             [[]], "clients are not sent to the other program")
        self.await_listeners("shop", "open", "open")
        cluster.put_again("k", "of shop", on=self.door(first, "127.0.0.3"))
        self.assertEqual(cluster.get("k"), "")

        own = cluster.members[0].peer.rpartition(":")[2]
        for status, says, port in ((1, 'the store "shop" has the port', first), (1, "needs the port", own),
                                   (2, "is no port", 65536), (2, "is no port", "http://0.0.0.0:2401")):
            cluster.wait_shown(says, "store", "create", "other", f"--port={port}", status=status)
        self.assertEqual(self.store("other"), {})

        cluster.join("m3")
        self.await_listeners("shop", "open", "open", "open")
        self.assertEqual(cluster.get("k", on=self.door(first)), "of shop")

        declared = cluster.folder / "cairn.yml"
        declared.write_text(f"stores: {{shop: {{port: {second}}}}}")
        cluster.wait_shown("", "apply", str(declared))
        wait_for(lambda: is_open("127.0.0.2", second) and not is_open("127.0.0.2", first), "the port has changed")

        backup = str(cluster.folder / "backup")
        cluster.wait_shown("", "backup", backup)
        wait_for(lambda: cluster.cairn("store", "rm", "shop", "--yes") and not is_open("127.0.0.2", second),
                 "the port has gone with its store")
        cluster.kill()
        alone = cluster.members[0]
        shutil.rmtree(alone.data_dir)
        introduce([alone])
        restore(alone, backup).check_returncode()
        alone.start()
        self.await_listeners("shop", "open")
        self.assertEqual(cluster.get("k", on=self.door(second, "127.0.0.2")), "of shop")


class Migration(Case):
    """With TLS, users and several loops, and with all members on one machine."""

    def setUp(self):
        cluster = self.cluster = self.enterContext(Cluster(production=True))
        self.etcd = Etcd("etcd", cluster.folder)
        self.addCleanup(self.etcd.kill)
        self.etcd.start()
        self.client_file = cluster.folder / "client.yml"
        path = cluster.authority.path
        self.client_file.write_text(f"endpoints: {cluster.members[0].client_url()}\ncacert: {path('ca.pem')}\n"
                                    f"cert: {path('root.pem')}\nkey: {path('root.key')}\n")

    def arguments(self, store, *flags):
        return ["migrate", f"--from={self.etcd.client_url()}", f"--store={store}",
                f"--to-client-file={self.client_file}", *flags]

    def refused(self, says, *arguments):
        def told():
            return run_cairn(*self.arguments(*arguments), environment=PATIENT)
        wait_for(lambda: says in told().stderr, f"migrate says {says!r}", explain=lambda: str(told()))

    def test_an_etcd_moves_into_a_store_whose_user_may_do_all_that_kubernetes_does(self):
        cluster, etcd, (port,) = self.cluster, self.etcd, free_ports(1)
        fill(etcd)
        before = comparable(etcd)[0]
        self.create("k8s", port, "--quota=10KiB")
        self.await_listeners("k8s", "open", "shared", "shared")
        self.assertEqual(self.problems(), [])

        self.refused("make it first", "absent", "--freeze")
        self.refused("cairn store quota", "k8s", "--freeze")
        self.assertEqual(etcd.etcdctl("alarm", "list"), "", "a refusal leaves etcd as it is")
        cluster.wait_shown("set the quota", "store", "quota", "k8s", "1GiB")

        self.migrate()
        door = self.door(port)
        self.assertEqual(comparable(door)[0], before)
        cluster.wait_shown(rf"(?s)of 1\S* GiB.*Port +{port}.*\nm1 .*\nm2 .*\nm3 ", "store", "status", "k8s")
        self.check_user(door, before["revision"])
        self.refused("has had writes", "k8s")
        self.check_early_write()

        (holder,) = [each["member"] for each in self.store("k8s")["listeners"] if each["state"] == "open"]
        next(member for member in cluster.members if member.name == holder).kill()
        self.await_listeners("k8s", "open", "shared")
        cluster.put_again("after", "the loss of the member that had the port", on=door)

    def migrate(self):
        """A run ends early if it still sees the old quota, or meets an election."""
        def ended_well():
            with Lines([BINARY, *self.arguments("k8s")], PATIENT) as running:
                running.wait_for(lambda lines: any(line.startswith(("ready", "cairn: ", "migrated")) for line in lines),
                                 "migrate has checked both sides")
                run_cairn("migrate", f"--from={self.etcd.client_url()}", "--freeze", environment=PATIENT)
                return running.wait_for_end() == 0 or "has had writes" in running.lines[-1]
        wait_for(ended_well, "the store is filled", explain=self.cluster.logs)

    def check_early_write(self):
        """The write comes so late that the members' figures seldom show it. It may come first, or after the filling."""
        member, early = self.cluster.members[0], {"cairn-store": "early"}

        def call(path, **request):
            with contextlib.suppress(OSError):
                return member.post(f"/v3/kv/{path}", {"key": encoded("early"), **request}, early)
        self.cluster.ensure_created("store", "early")
        wait_for(lambda: call("range"), "the store serves")
        with Lines([BINARY, *self.arguments("early")], PATIENT) as running:
            running.wait_for(lambda lines: any(line.startswith(("sending", "cairn: ")) for line in lines), "it sends")
            acknowledged = call("put", value=encoded("kept"))
            running.wait_for_end()
        if acknowledged:
            self.assertIn("kvs", wait_for(lambda: call("range"), "the store serves"), running.lines)

    def check_user(self, door, revision):
        cluster = self.cluster
        for name, right in (("api", "store:k8s"), ("part", "store:k8s//registry/")):
            cluster.authority.sign(name)
            cluster.change_users("add", name, "--no-password")
            cluster.change_users("grant", name, "readwrite", right).check_returncode()
        root_flags = cluster.etcdctl_flags

        def told(user, *arguments, on=door):
            cluster.etcdctl_flags = cluster.authority.etcdctl_flags(user)
            done = cluster.etcdctl_until_it_passes(*arguments, on=on)
            cluster.etcdctl_flags = root_flags
            return done.stdout + done.stderr
        self.assertIn("granted", told("api", "lease", "grant", "60"))
        self.assertIn("OK", told("api", "put", "--lease=7", "compact_rev_key", "0"))
        self.assertIn("dbSize", told("api", "endpoint", "status", "-w", "json"))
        self.assertIn("permission denied", told("part", "compact", str(revision)))
        self.assertIn("permission denied", told("api", "compact", "1", on=cluster.members[0]))
        self.assertIn("permission denied", told("api", "defrag"))
        self.assertIn("permission denied", told("api", "compact", "--physical", str(revision)))
        self.assertRegex(told("api", "compact", str(revision)), "compacted revision|has been compacted")
        (written,) = door.post("/v3/kv/range", {"key": encoded("compact_rev_key")})["kvs"]
        self.assertEqual(int(written["create_revision"]), revision + 1, "no revision is skipped")

        self.create("wide", port := free_ports(1)[0], "--sharded")
        cluster.change_users("grant", "api", "readwrite", "store:wide").check_returncode()
        wait_for(lambda: "compacted" in told("api", "compact", "1", on=self.door(port)), "it compacts all shards")
        self.assertIn("permission denied", told("api", "compact", "--physical", "1", on=self.door(port)))


if __name__ == "__main__":
    unittest.main()
