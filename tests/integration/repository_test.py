#!/usr/bin/env python3
"""Backups into a repository, as an operator meets them (docs/operating/backup.md). repository_disaster_test.py has a
cluster with all services."""

import contextlib
import http.server
import json
import random
import re
import select
import shutil
import socket
import ssl
import subprocess
import threading
import types
import unittest

import needs
from certificates import Authority
from cluster import BINARY, Cluster, free_ports, run_cairn, wait_for
from s3_client import MIB
from s3_cluster import STEADY_MS, S3Cluster, aws_environment
from s3_imports import configure
from secure import open_other_services, switch_users_on

needs.program("openssl", "openssl")

PRODUCTION = True
BODIES = {f"bucket/{size}": random.Random(size).randbytes(size) for size in (10, 5000, 300_000, 9 * MIB)}


def fill(cluster):
    cluster.put_again("key", "saved")
    cluster.client().put("bucket").ok()
    for path, body in BODIES.items():
        cluster.client().put(path, body).ok()


def own_flags(member):
    return [flag for flag in member.flags() if flag.startswith(("--name", "--data-dir", "--initial-"))]


class SwallowingProxy(http.server.BaseHTTPRequestHandler):
    """An empty bucket, which answers uploads with status 200 and stores nothing."""
    protocol_version = "HTTP/1.1"

    def answer(self, status, body):
        self.send_response_only(status)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def do_GET(self):
        if "list-type" in self.path:
            self.answer(200, b"<ListBucketResult></ListBucketResult>")
        else:
            self.answer(404, b"<Error><Code>NoSuchKey</Code></Error>")

    def do_PUT(self):
        self.rfile.read(int(self.headers["Content-Length"]))
        self.answer(200, b"<html>Please log in</html>")


class Pod(http.server.BaseHTTPRequestHandler):
    """What a pod has around it: an agent that gives a key for its token, and a proxy. Each of the proxy's tunnels ends
    at `server.target`, behind TLS."""

    def do_GET(self):
        key = self.server.target.key
        self.send_response_only(200 if self.headers["Authorization"] == "the token" else 403)
        self.end_headers()
        self.wfile.write(json.dumps({"AccessKeyId": key.id, "SecretAccessKey": key.secret}).encode())

    def do_CONNECT(self):
        self.server.tunnels.add(self.path)
        self.send_response_only(200)
        self.end_headers()
        host, port = self.server.target.members[0].s3.split(":")
        with (self.server.tls.wrap_socket(self.connection, server_side=True) as client,
              socket.create_connection((host, int(port))) as store, contextlib.suppress(OSError)):
            while True:
                ready = select.select([client, store], [], [])[0][0]
                if not (data := ready.recv(1 << 16)):
                    return
                (store if ready is client else client).sendall(data)


class RepositoryTest(unittest.TestCase):
    environment = None

    def cairn(self, *arguments, status=0):
        result = run_cairn(*arguments, environment=self.environment)
        self.assertEqual(result.returncode, status, result.stdout + result.stderr)
        return result.stdout if status == 0 else result.stderr

    def back_up(self, cluster, *flags, status=0):
        return self.cairn("backup", f"--endpoints={cluster.running()[0].client}", *flags, status=status)

    def listed(self, *flags):
        result = run_cairn("repository", "ls", "--json", *flags, environment=self.environment)
        return json.loads(result.stdout)["backups"] if result.returncode == 0 else []

    def lose_all_and_restore(self, cluster, *flags):
        for member in cluster.running():
            member.kill()
        for member in cluster.members:
            shutil.rmtree(member.data_dir)
            shutil.rmtree(member.disk)
            told = self.cairn("restore", *flags, *own_flags(member))
        for member in cluster.members:
            member.start()
        for member in cluster.members:
            wait_for(lambda m=member: not (m.data_dir / "member/refill").exists(), "the bytes are back",
                     explain=cluster.logs)
        cluster.wait_whole()
        self.assertEqual(cluster.get("key"), "saved")
        for path, body in BODIES.items():
            self.assertTrue(cluster.client().read(path) == body, path)
        return told

    def test_another_cairn_keeps_the_backups_and_the_members_fetch_the_bytes_from_it(self):
        with S3Cluster(size=1) as cluster, S3Cluster(size=1, tls=True) as target:
            fill(cluster)
            key = cluster.folder / "key"
            key.write_text("a passphrase\n")
            flags = (f"--repository={target.url()}/backups/site a+b/", f"--encryption-key-file={key}")
            self.assertIn("AWS_ACCESS_KEY_ID", self.back_up(cluster, *flags, status=2))
            self.environment = {**aws_environment(target.key, cluster.folder),
                                "AWS_CA_BUNDLE": f"{target.authority.path('ca')}.pem"}
            self.assertIn("the bucket does not exist", self.back_up(cluster, *flags, status=1))
            target.client().put("backups").ok()
            self.assertIn("a bucket of this cluster", self.back_up(target, *flags, status=1))
            # The shell names another CA, as after client.sh. The file replaces its variables.
            credentials = cluster.folder / "backup.env"
            credentials.write_text("".join(f"{name}={value}\n" for name, value in self.environment.items()))
            self.environment["AWS_CA_BUNDLE"] = f"{Authority(cluster.folder / 'other').path('ca')}.pem"
            self.assertIn("AWS_CA_BUNDLE", self.back_up(cluster, *flags, status=1))
            flags += (f"--credentials-file={credentials}",)
            for _ in range(2):
                self.back_up(cluster, *flags)
            first, second = self.listed(*flags)
            self.assertGreater(first["added"], 9 * MIB)
            self.assertLess(second["added"], 50_000)
            self.assertIn("--yes", self.cairn("repository", "prune", "--keep=last=1", *flags, status=1))
            self.cairn("repository", "prune", "--keep=last=1", "--yes", *flags)
            self.assertIn("1 backup is sound", self.cairn("repository", "check", *flags))
            self.assertIn("it is encrypted", self.cairn("repository", "ls", flags[0], flags[2], status=1))
            self.assertIn("--backup-repository=", self.lose_all_and_restore(cluster, *flags))
            self.back_up(cluster, *flags)
            self.assertLess(self.listed(*flags)[-1]["added"], 50_000)
            self.assertIn("several clusters", self.cairn("restore", *flags, f"--data-dir={cluster.folder}/x", status=1))
            self.cairn("bucket", "create", "again", "--from-bucket=bucket", "--prefix=5", *flags,
                       f"--endpoints={cluster.members[0].client}")
            self.assertEqual([backup["pinned_by"] for backup in self.listed(*flags)], [None, None])

    def test_a_killed_backup_and_a_damaged_file_spoil_no_other_backup(self):
        with S3Cluster(size=1, extra=["--objects-trash-time=100ms"]) as cluster:
            fill(cluster)
            folder = cluster.folder / "backups"
            place = f"--repository={folder}"
            self.assertIn("there is no repository", self.cairn("repository", "check", place, status=1))
            cluster.client().put("bucket/short-lived", BODIES["bucket/300000"]).ok()
            self.back_up(cluster, place)
            cluster.client().delete("bucket/short-lived").ok()
            cluster.wait_objects(lambda o: o["bytes"] <= sum(map(len, BODIES.values())) and not o["trash_bytes"],
                                 "a finished backup holds no bytes")
            with subprocess.Popen([BINARY, "backup", f"--endpoints={cluster.members[0].client}", place, "--full",
                                   "--limit-rate=100KB", *cluster.etcdctl_flags], stderr=subprocess.DEVNULL) as slow:
                wait_for(lambda: list(folder.glob("backups/*.progress")), "it has noted its progress")
                slow.kill()
            self.assertEqual([backup["state"] for backup in self.listed(place)], ["whole", "unfinished"])
            self.cairn("repository", "check", place)

            largest = max(folder.glob("data/*/*"), key=lambda path: path.stat().st_size)
            with largest.open("r+b") as file:
                file.write(b"rot")
            self.assertIn(f"{largest.name} is damaged", self.cairn("repository", "check", place, status=1))
            self.back_up(cluster, place)
            self.assertEqual([backup["state"] for backup in self.listed(place)], ["damaged", "unfinished", "whole"])
            self.cairn("repository", "keep", "1", place)
            self.assertIn("is kept", self.cairn("repository", "rm", "1", "--yes", place, status=1))
            self.cairn("repository", "release", "1", place)
            self.cairn("repository", "rm", "1", "2", "--yes", place)
            self.assertFalse(largest.exists())
            self.cairn("repository", "check", place)
            self.assertEqual([store["store"] for store in json.loads(
                self.cairn("repository", "status", "--json", place))["stores"]], ["default", "files"])

    def test_a_restore_names_each_missing_file_and_can_take_the_rest(self):
        with S3Cluster(size=1) as cluster:
            fill(cluster)
            cluster.create_store("shop")
            folder = cluster.folder / "backups"
            place = f"--repository={folder}"
            self.cairn("repository", "create", place)
            self.assertIn("no finished backup", self.cairn("repository", "check", place, status=1))
            self.back_up(cluster, place)
            self.cairn("repository", "prune", "--keep=last=1", place)
            remedies = {'"shop" cannot': "--without=shop", '"default" cannot': "--store=shop --without=default",
                        '"files" cannot': "--without=files", "would lack bytes": "--backup=1"}
            causes = set()
            for pack in sorted(folder.glob("data/*/*")):
                restore = ("restore", place, f"--data-dir={cluster.folder / pack.name}")
                aside = pack.rename(folder / "aside")
                told = self.cairn(*restore, status=1)
                self.assertIn(f"{pack.name} is missing", told)
                causes.add(cause := next(cause for cause in remedies if cause in told))
                if cause == '"default" cannot':
                    self.assertIn("the store would be open", self.cairn(*restore, "--store=shop", status=1))
                self.cairn(*restore, *remedies[cause].split())
                aside.rename(pack)
            self.assertEqual(causes, set(remedies))
            self.assertEqual(self.listed(place)[0]["pinned_by"], "restore")

    def test_the_schedule_outlasts_its_member_and_names_a_store_that_it_cannot_read(self):
        cluster = S3Cluster(election_ms=STEADY_MS)
        place = f"--repository={cluster.folder}/backups"
        for member in cluster.members:
            member.extra += [f"--backup-repository={cluster.folder}/backups", "--backup-every=1s",
                             "--backup-keep=last=2"]

        def newest(state):
            return next((backup for backup in reversed(self.listed(place)) if backup["state"] == state), None)

        with cluster:
            fill(cluster)
            made = wait_for(lambda: (backup := newest("whole")) and backup["size"] > 9 * MIB and backup,
                            "a backup has the objects", explain=cluster.logs)
            maker = next(member for member in cluster.members if member.name == made["made_by"])
            wait_for(lambda: maker.metric("cairn_backup_scheduled_timestamp_seconds") > 0, "a metric has its time")
            cluster.wait_status("whole cluster")
            cluster.ensure_created("store", "scratch", f"--members={maker.name}")
            maker.kill()
            wait_for(lambda: newest("lacks the store scratch"), "another member saves the rest", explain=cluster.logs)
            cluster.wait_status(r"has\s+failed.*scratch")
            for member in cluster.running():
                self.assertEqual(member.terminate(), 0)
            for choice in ([], ["--backup=latest"], [f"--backup={self.listed(place)[0]['identity']}"]):
                self.assertIn("or the whole one",
                              self.cairn("restore", place, *choice, f"--data-dir={cluster.folder}/x", status=1))
            last = [each["backup"] for each in self.listed(place) if each["state"] == "lacks the store scratch"][-1]
            self.assertIn("LACKS the store scratch", self.lose_all_and_restore(cluster, place, f"--backup={last}"))

    def test_an_emptied_cluster_with_the_same_flags_prunes_only_its_own_backups(self):
        def whole():
            return {backup["backup"]: backup["identity"] for backup in self.listed(place) if backup["state"] == "whole"}

        cluster = Cluster(size=1)
        member, place = cluster.members[0], f"--repository={cluster.folder}/backups"
        member.extra += [f"--backup-repository={cluster.folder}/backups", "--backup-every=1s", "--backup-keep=last=1"]
        with cluster:
            wait_for(whole, "the schedule saves", explain=cluster.logs)
            member.kill()
            old = whole()
            shutil.rmtree(member.data_dir)
            member.start()
            new = wait_for(lambda: whole().items() - old.items(), "the empty cluster saves", explain=cluster.logs)
            wait_for(lambda: new - whole().items(), "it prunes", explain=cluster.logs)
            member.kill()
            self.assertLessEqual(old.items(), whole().items())
            self.assertEqual(len(set(whole().values())), 2)
            restore = ("restore", place, f"--data-dir={cluster.folder}/x")
            self.assertIn("several clusters", self.cairn(*restore, status=1))
            self.cairn(*restore, f"--backup={old.popitem()[1]}")

    def serve(self, handler):
        server = self.enterContext(http.server.ThreadingHTTPServer(("127.0.0.1", 0), handler))
        threading.Thread(target=server.serve_forever).start()
        self.addCleanup(server.shutdown)
        return server

    def test_a_pod_reaches_a_virtual_host_through_a_proxy(self):
        with S3Cluster(size=1, extra=["--s3-domain=s3.test"], production=False) as target, Cluster(size=1) as cluster:
            target.client().put("backups").ok()
            authority = Authority(cluster.folder / "store")
            authority.sign("store", hosts="DNS:*.s3.test")
            pod = self.serve(Pod)
            pod.target, pod.tunnels, pod.tls = target, set(), ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            pod.tls.load_cert_chain(authority.path("store.pem"), authority.path("store.key"))
            (token := cluster.folder / "token").write_text("the token\n")
            address = f"http://127.0.0.1:{pod.server_port}"
            self.environment = {"https_proxy": address, "AWS_CONTAINER_CREDENTIALS_FULL_URI": f"{address}/key",
                                "AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE": str(token), "AWS_REGION": "us-east-1",
                                "AWS_CA_BUNDLE": authority.path("ca.pem"), "AWS_EC2_METADATA_DISABLED": "true"}
            self.assertIn("AWS_S3_ADDRESSING_STYLE=virtual",
                          self.cairn("repository", "ls", "--repository=https://backups.s3.test/site", status=1))
            self.environment["AWS_S3_ADDRESSING_STYLE"] = "virtual"
            place = "--repository=https://s3.test/backups/site"
            for _ in range(2):
                cluster.put_again("key", "saved")
                self.back_up(cluster, place)
            self.cairn("repository", "prune", "--keep=last=1", "--yes", place)
            self.assertIn("1 backup is sound", self.cairn("repository", "check", place))
            self.assertIn("site/config", target.client().keys("backups"))
            self.assertEqual(pod.tunnels, {"backups.s3.test:443"})

    def test_the_schedule_finds_and_replaces_a_damaged_file_and_follows_a_new_key(self):
        def whole_after(number):
            return [each for each in self.listed(*flags) if int(each["backup"]) > number and each["state"] == "whole"]

        cluster = S3Cluster(size=1)
        folder, key, new_key = (cluster.folder / name for name in ("backups", "key", "new-key"))
        key.write_text("old")
        new_key.write_text("new")
        flags = (f"--repository={folder}", f"--encryption-key-file={key}")
        cluster.members[0].extra += [f"--backup-repository={folder}", f"--backup-encryption-key-file={key}",
                                     "--backup-every=1s", "--backup-keep=all", "--backup-check-every=2s"]
        with cluster:
            cluster.client().put("bucket").ok()
            cluster.client().put("bucket/object", BODIES["bucket/300000"]).ok()
            wait_for(lambda: any(each["size"] > 300_000 for each in whole_after(0)), "a backup has the object")
            with max(folder.glob("data/*/*-????????"), key=lambda path: path.stat().st_size).open("r+b") as file:
                file.write(b"rot")
            cluster.wait_status(r"1\s+damaged\s+file")
            self.assertEqual(cluster.members[0].metric("cairn_backup_damaged_files"), 1)
            last = max(int(each["backup"]) for each in self.listed(*flags) if each["state"] == "damaged")
            wait_for(lambda: whole_after(last), "a later backup does without it", explain=cluster.logs)

            for _ in range(2):
                self.cairn("repository", "change-key", f"--new-key-file={new_key}", *flags)
            self.assertIn("the key is wrong", self.cairn("repository", "ls", *flags, status=1))
            cluster.wait_status(r"key\s+is\s+wrong")
            key.write_text("new")
            last = int(self.listed(*flags)[-1]["backup"])
            wait_for(lambda: whole_after(last), "the member reads the new key", explain=cluster.logs)

    def test_an_upload_without_an_etag_has_failed(self):
        server = self.serve(SwallowingProxy)
        self.environment = {"AWS_ACCESS_KEY_ID": "id", "AWS_SECRET_ACCESS_KEY": "secret", "AWS_REGION": "us-east-1",
                            "AWS_EC2_METADATA_DISABLED": "true"}
        place = f"--repository=http://127.0.0.1:{server.server_port}/bucket"
        self.assertIn("has no ETag", self.cairn("repository", "create", place, status=1))

    def test_nothing_expires_after_a_restore_until_the_operator_resumes(self):
        def snapshots():
            return set(re.findall(r"auto-[-0-9]+", cluster.cairn("fs", "snapshots", "home").stdout))

        with S3Cluster(size=1) as cluster:
            fill(cluster)
            cluster.ensure_created("fs", "home")
            cluster.wait_shown("", "fs", "schedule", "home", "--keep=last=1", "--every=1s")
            place = f"--repository={cluster.folder}/backups"
            self.back_up(cluster, place)
            cluster.members[0].extra.append("--s3-lifecycle-day=1s")
            self.lose_all_and_restore(cluster, place)
            configure(cluster.client(), "bucket", "lifecycle",
                      "<LifecycleConfiguration><Rule><Status>Enabled</Status><Filter/>"
                      "<Expiration><Days>1</Days></Expiration></Rule></LifecycleConfiguration>").ok()
            count = len(snapshots())
            wait_for(lambda: len(snapshots()) >= count + 3, "two such days have passed, and no snapshot has gone")
            self.assertEqual(len(cluster.client().keys("bucket")), len(BODIES))
            cluster.wait_shown("freed", "objects", "resume")
            wait_for(lambda: len(snapshots()) == 1 and not cluster.client().keys("bucket"), "both rules apply")

    def test_a_copy_of_the_default_store_is_guarded_but_has_no_former_user(self):
        def read(login):
            return cluster.etcdctl(f"--user={login}", "get", "key", on=store, check=False).stdout

        def copy(*login, status=0):
            return self.cairn("store", "create", "old", "--from-store=default", place, *login,
                              f"--endpoints={cluster.members[0].client}", status=status)

        port = f"127.0.0.1:{free_ports(1)[0]}"
        store = types.SimpleNamespace(endpoint=lambda: port)
        with Cluster(1, ["--bcrypt-cost=4", f"--listen-store=old=http://{port}"], production=False) as cluster:
            cluster.put_again("key", "saved")
            switch_users_on(cluster.etcdctl_until_it_passes)
            open_other_services(cluster, "--user=root:root")
            place = f"--repository={cluster.folder}/backups"
            self.back_up(cluster, place, "--user=root:root")
            copy("--user=root:root")
            wait_for(lambda: "saved" in read("root:root"), "root reads the copy")
            self.assertEqual([read("ann:ann"), read("")], ["", ""])
            # An open cluster could not guard it.
            cluster.members[0].kill()
            shutil.rmtree(cluster.members[0].data_dir)
            cluster.members[0].start()
            cluster.wait_healthy()
            cluster.ensure_created("store", "other")
            self.assertIn("cairn user close", copy(status=1))

    def test_wrong_command_lines_say_what_to_do(self):
        for words, advice in (("backup ls --repository=r", "`cairn repository`"),
                              ("backup file --encryption-key-file=k", "needs --repository"),
                              ("backup --repository=r --limit-rate=fast", "such as 50MB"),
                              ("backup --repository=r --encryption-key-file=/dev/null", "it is empty"),
                              ("repository ls --repository=ftp://127.0.0.1/r", "https://HOST/BUCKET"),
                              ("config --backup-every=1m", "needs --backup-repository"),
                              ("config --backup-repository=r --backup-keep=7", "such as hourly=24")):
            self.assertIn(advice, self.cairn(*words.split(), status=2))


if __name__ == "__main__":
    unittest.main(verbosity=2)
