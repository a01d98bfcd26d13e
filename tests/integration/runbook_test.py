#!/usr/bin/env python3
"""What operators do by the book: runbooks for etcd, the steps in the docs, and the advice in messages."""

import json
import os
import pathlib
import re
import shutil
import subprocess
import unittest

import needs
from certificates import Authority, openssl
from cluster import BINARY, PATIENCE_S, Cluster, free_ports, run_cairn, wait_for
from debian_etcd import ENVIRONMENT, Etcd
from secure import open_other_services

needs.program("etcd-server", "etcd")


def etcd_in_place_of(member):
    etcd = Etcd(member.name, member.data_dir.parent)
    etcd.client, etcd.peer, etcd.initial_cluster = member.client, member.peer, member.initial_cluster
    return etcd


def refusal(member):
    """Starts a member that cannot start, and returns its last words."""
    member.start()
    assert member.process.wait(PATIENCE_S) == 1, member.log_text()
    return member.log_text().splitlines()[-1]


def follow(advice, word, folder):
    """Runs the command in a message that contains `word`."""
    (command,) = (each for each in re.findall("`([^`]*)`", advice) if word in each)
    subprocess.run(f'cairn() {{ "{BINARY}" "$@"; }}; {command}', shell=True, cwd=folder, check=True,
                   stdout=subprocess.DEVNULL, timeout=PATIENCE_S)


class Runbook(unittest.TestCase):
    def cluster(self, *arguments, **options):
        cluster = Cluster(*arguments, **options)
        self.addCleanup(cluster.end)
        return cluster

    def passes(self, cluster, *arguments):
        result = cluster.etcdctl_until_it_passes(*arguments)
        self.assertEqual(result.returncode, 0, result.stderr)
        return result.stdout

    def backup_of_etcd(self, etcd, folder):
        self.addCleanup(lambda: etcd.running() and etcd.kill())
        etcd.start()
        etcd.etcdctl("put", "k", "saved")
        etcd.etcdctl("snapshot", "save", str(folder / "backup.db"))
        etcd.kill()
        return folder / "backup.db"

    def test_three_members_start_on_what_etcdctl_has_restored(self):
        cluster = self.cluster()
        backup = self.backup_of_etcd(Etcd("old", cluster.folder), cluster.folder)
        first, second, third = cluster.members
        first.extra += [f"--wal-dir={cluster.folder}/log"]
        for member in cluster.members:
            etcd_in_place_of(member).etcdctl(
                "snapshot", "restore", str(backup), f"--data-dir={member.data_dir}", f"--name={member.name}",
                f"--initial-cluster={member.initial_cluster}", f"--initial-advertise-peer-urls={member.peer_url()}",
                "--initial-cluster-token=restored", *member.extra)
        # The old flags, whatever they say.
        first.extra += ["--initial-cluster-token=old"]
        second.extra += ["--initial-cluster-state=existing"]
        third.initial_cluster = "m3=http://127.0.0.1:1"
        with cluster:
            for member in cluster.members:
                self.assertEqual(cluster.get("k", on=member), "saved")
                self.assertEqual(os.listdir(member.data_dir), ["member"])
            cluster.check_works_without(third, "1")

    def test_one_member_is_restored_without_flags(self):
        cluster = self.cluster(1)
        (member,) = cluster.members
        member.extra += ["--initial-cluster-token=old"]
        etcd = Etcd("old", cluster.folder)
        backup = str(self.backup_of_etcd(etcd, cluster.folder))
        for restore in (lambda *arguments: etcd.etcdctl("snapshot", *arguments), run_cairn):
            restore("restore", backup, f"--data-dir={member.data_dir}")
            member.start()
            cluster.wait_healthy()
            self.assertEqual(cluster.get("k"), "saved")
            wait_for(lambda: cluster.all_published(member), "it has the name of its flags")
            self.assertEqual(member.terminate(), 0)
            shutil.rmtree(member.data_dir)
        self.assertIn("cairn member update", member.log_text())

    def test_a_directory_in_which_etcd_has_run_is_refused_with_advice_that_works(self):
        cluster = self.cluster(1)
        (member,) = cluster.members
        self.backup_of_etcd(etcd_in_place_of(member), cluster.folder)
        advice = refusal(member)
        self.assertIn("etcd has run there", advice)
        follow(advice, "cairn restore", cluster.folder)
        with cluster:
            self.assertEqual(cluster.get("k"), "saved")

    def test_a_lone_member_without_its_log_goes_on_as_its_message_says(self):
        with Cluster(1, production=True) as cluster:
            (member,) = cluster.members
            cluster.put("k", "kept")
            cluster.etcdctl("defrag")
            member.kill()
            shutil.rmtree(member.data_dir / "member/wal")
            advice = refusal(member)
            note = pathlib.Path(re.search('write why into "([^"]*)"', advice).group(1))
            note.parent.mkdir()
            note.write_text("the disk broke")
            follow(advice, "cairn recover", cluster.folder)
            member.start()
            cluster.wait_healthy()
            self.assertEqual(cluster.get("k"), "kept")

    def test_members_are_replaced_one_after_another(self):
        with Cluster() as cluster:
            for member in cluster.members[:2]:
                member.kill()
                shutil.rmtree(member.data_dir)
                listed = json.loads(self.passes(cluster, "member", "list", "-w", "json"))["members"]
                (old,) = (f"{m['ID']:x}" for m in listed if m.get("name") == member.name)
                cluster.etcdctl_until_it_passes("member", "remove", old)
                cluster.etcdctl_until_it_passes("member", "add", member.name, f"--peer-urls={member.peer_url()}")
                member.extra += ["--initial-cluster-state=existing"]
                member.start()
                cluster.wait_healthy()
                wait_for(lambda m=member: cluster.all_published(m), f"{member.name} has joined", explain=cluster.logs)
            for member in cluster.members:
                blamed = [line for line in member.log_text().splitlines()
                          if "check the peer URLs" in line and (member.peer in line or "refused a peer" in line)]
                self.assertEqual(blamed, [])

    def test_a_small_quota_has_room_again(self):
        with Cluster(1, extra=["--quota-backend-bytes=53248"]) as cluster:
            wait_for(lambda: "space exceeded" in cluster.etcdctl("put", "k", "v" * 4096, check=False).stderr, "no room")
            revision = json.loads(cluster.etcdctl("get", "x", "-w", "json"))["header"]["revision"]
            for command in (["compact", "--physical", str(revision)], ["defrag"], ["alarm", "disarm"]):
                cluster.etcdctl(*command)
            cluster.put("small", "1")

    def test_a_login_is_no_background_work(self):
        with Cluster(1, production=True) as cluster:
            cluster.etcdctl("user", "add", "ann:secret")
            pid = cluster.members[0].process.pid
            (thread,) = (int(name.parent.name) for name in pathlib.Path(f"/proc/{pid}/task").glob("*/comm")
                         if name.read_text() == "passwords\n")
            self.assertEqual(os.getpriority(os.PRIO_PROCESS, thread), os.getpriority(os.PRIO_PROCESS, pid))

    def test_users_in_a_named_store_and_lost_root_passwords(self):
        """The steps of docs/operating/users.md."""
        cluster = self.cluster(1).with_loops_and_peer_tls()
        (member,) = cluster.members
        authority = Authority(cluster.folder / "ca")
        for name in ("member", "root", "root@shop"):
            authority.sign(name)
        shop = f"https://127.0.0.1:{free_ports(1)[0]}"
        usual = [*authority.server_flags("member"), f"--listen-store=shop={shop}"]
        member.client_scheme, member.ssl_context, member.extra = "https", authority.ssl_context("root"), usual
        cluster.etcdctl_flags = authority.etcdctl_flags("root")

        def etcdctl(endpoint, *arguments):
            result = subprocess.run(["etcdctl", endpoint, "--dial-timeout=20s", "--command-timeout=20s",
                                     *cluster.etcdctl_flags, *arguments], capture_output=True, timeout=PATIENCE_S,
                                    env=ENVIRONMENT, input=b"new\n", check=False)
            self.assertEqual(result.returncode, 0, result.stderr)

        def restart(flags, context):
            member.kill()
            member.extra, member.ssl_context = flags, context
            member.start()
            cluster.wait_healthy()

        with cluster:
            endpoints = {"root": f"--endpoints={member.endpoint()}", "root@shop": f"--endpoints={shop}"}
            create = ["store", "create", "shop", *cluster.etcdctl_flags]
            wait_for(lambda: "exists" in cluster.cairn(*create).stderr, "the store is there")
            for name, endpoint in endpoints.items():
                cluster.etcdctl_flags = authority.etcdctl_flags(name)
                for command in ("user add root:lost", "user grant-role root root", "auth enable", "put k v"):
                    etcdctl(endpoint, *command.split())
                open_other_services(cluster, *authority.etcdctl_flags("root"))  # for the store's own root to begin
            cluster.has_users = True
            for name, endpoint in endpoints.items():
                openssl("req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-days", "1",
                        "-subj", f"/CN={name}", "-addext", "subjectAltName=IP:127.0.0.1", "-keyout", "rescue.key",
                        "-out", "rescue.pem", folder=authority.folder)
                pem, key = authority.path("rescue.pem"), authority.path("rescue.key")
                context = authority.ssl_context("rescue")
                context.load_verify_locations(pem)
                restart([f"--cert-file={pem}", f"--key-file={key}", f"--trusted-ca-file={pem}", "--client-cert-auth",
                         usual[-1]], context)
                cluster.etcdctl_flags = [f"--cacert={pem}", f"--cert={pem}", f"--key={key}"]
                etcdctl(endpoint, "user", "passwd", "root", "--interactive=false")
            restart(usual, authority.ssl_context("member"))
            cluster.etcdctl_flags = authority.etcdctl_flags("member")
            for endpoint in endpoints.values():
                etcdctl(endpoint, "--user=root:new", "get", "k")


if __name__ == "__main__":
    unittest.main()
