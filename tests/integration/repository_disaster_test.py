#!/usr/bin/env python3
"""A cluster with TLS, users and every kind of data is saved under load, and deleted with all its disks. It comes back
from the repository alone, on fewer machines.

CAIRN_TEST_REPOSITORY may name an empty place to use instead of a folder. The variables AWS_* are then passed on."""

import concurrent.futures
import contextlib
import itertools
import json
import os
import pathlib
import random
import shutil
import sqlite3
import sys
import tempfile
import threading
import unittest

import mounts
import needs
import volumes
from cluster import PATIENCE_S, free_ports, local_cluster, run_cairn, wait_for
from contents import EVERYTHING, encoded, text
from s3_client import BROKEN, MIB
from s3_cluster import STEADY_MS, S3Cluster
from secure import open_other_services, switch_users_on

needs.program("openssl", "openssl")
needs.modules("python3-boto3 python3-kazoo", "boto3", "kazoo")
HINDRANCE = mounts.isolate()
PLACE = os.environ.get("CAIRN_TEST_REPOSITORY")
AWS = {name: value for name, value in os.environ.items() if PLACE and name.startswith("AWS_")}

import saved_buckets
import services
from kazoo.security import make_digest_acl
from s3_boto import boto_client
from znodes import SUPER, session, tree


class Site(S3Cluster, mounts.MountCluster):
    """All ports but ZooKeeper's have TLS. Commands log in with the certificate of root."""

    any_member, until_answered = services.Everything.any_member, services.Everything.until_answered
    s3 = services.Everything.s3

    def __init__(self, size):
        super().__init__(size, tls=True, extra=["--bcrypt-cost=4"], election_ms=STEADY_MS, limit_s=5 * PATIENCE_S)
        self.etcdctl_flags = self.authority.etcdctl_flags("root")
        self.zookeepers = [f"127.0.0.1:{port}" for port in free_ports(size)]
        for member, zookeeper in zip(self.members, self.zookeepers):
            member.client_scheme = member.peer_scheme = "https"
            member.ssl_context = self.authority.ssl_context("client")
            member.environment.update(AWS)
            member.extra += [*self.authority.server_flags("member"), *self.authority.server_flags("member", "--peer-"),
                             f"--listen-zookeeper-urls={zookeeper}"]
        local_cluster.introduce(self.members)

    def cairn(self, *arguments):
        return run_cairn(*arguments, f"--endpoints={self.endpoints()}", "--command-timeout=60s", *self.etcdctl_flags,
                         environment=AWS)

    def must(self, *arguments):
        done = self.cairn(*arguments)
        assert done.returncode == 0, done
        return done.stdout

    def report(self):
        return json.loads(self.cairn("status", "--json").stdout or "{}")

    def objects(self):
        return self.report().get("objects") or {}

    def is_healthy(self):
        """Only the default store has users here, and the status warns of that."""
        report = self.report()
        return report and all(problem["severity"].lower() == "note" or "open to everybody" in problem["what"]
                              for problem in report["problems"])

    def boto(self):
        return boto_client(self.url(), self.key, authority=self.authority.path("ca.pem"))

    def database(self, name):
        path = self.authority.path
        link = volumes.write_link(self.folder / f"{name}.db", name, self.members, cacert=path("ca.pem"),
                                  cert=path("client.pem"), key=path("client.key"))
        return contextlib.closing(volumes.connect(link, check_same_thread=False))

    def keys(self, store, path, **request):
        return self.until_answered(
            lambda: self.any_member().post(f"/v3/kv/{path}", request, {"cairn-store": store}), BROKEN)


def content(name):
    return name.encode() * (20_000 // len(name))


def files_in(folder):
    return {str(path.relative_to(folder)): (path.lstat().st_mode, path.lstat().st_uid, path.lstat().st_mtime_ns,
                                            path.is_file() and path.read_bytes()) for path in folder.rglob("*")}


class Data:
    """The clients of all services of a site."""

    def __init__(self, site, stack):
        self.site = site
        self.boto, self.database = stack.enter_context(site.boto()), stack.enter_context(site.database("shop"))
        self.write_node, self.kept_nodes = services.zookeeper(site, stack)
        self.home = None if HINDRANCE else site.mount("home", 0, *site.etcdctl_flags)
        self.acknowledged = []

    def fill(self):
        self.site.s3("PUT", "load")
        self.site.put_again("ann/key", "value")
        self.database.execute("create table t(name primary key, content)")
        saved_buckets.fill(self.boto, "photos")
        with session(self.site.zookeepers[0]) as client:
            client.create("/still", b"data", acl=[make_digest_acl(*SUPER.split(":"), all=True)])
        if self.home:
            mounts.shell("mkdir -m 750 still; cd still; seq 200000 > a; seq 90000 > b; ln -s a c; chown 7 a; sync a b",
                         self.home.path)
            self.site.must("fs", "snapshot", "home", "monday")
            mounts.shell("rm b; seq 7 50000 > a; sync a .", self.home / "still")

    def still(self):
        """What the load does not change."""
        with session(self.site.zookeepers[0]) as client:
            node = tree(client)["/still"]
        return {"node": node, "photos": saved_buckets.contents(self.boto, "photos"),
                "access keys": self.site.must("key", "ls"),
                "etcd": [self.site.etcdctl(*line.split()) for line in ("user get ann", "role get ann", "get ann/key")],
                "files": self.home and [files_in(self.home / path) for path in ("still", ".snapshots/monday/still")]}

    def write_until(self, ending):
        for name in (f"n{number}." for number in itertools.count()):
            self.write(name)
            self.acknowledged.append(name)
            if ending.is_set():
                return

    def write(self, name):
        self.site.keys("shards", "txn", success=[{"request_put": {"key": encoded(first + name)}} for first in "az"])
        self.site.s3("PUT", f"load/{name}", content(name))
        self.write_node(name)
        self.site.until_answered(lambda: self.database.execute("replace into t values(?, ?)", (name, content(name))),
                                 sqlite3.OperationalError)
        if self.home:
            with open(self.home / name, "wb", buffering=0) as file:
                file.write(content(name))
                os.fsync(file.fileno())


class Disaster(unittest.TestCase):
    maxDiff = None

    def setUp(self):
        if HINDRANCE:
            print(f"No file system is mounted: {HINDRANCE}", file=sys.stderr)
        folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory(prefix="cairn-repository-")))
        (folder / "key").write_text(os.urandom(32).hex())
        self.repository = f"--repository={PLACE or folder / 'backups'}", f"--encryption-key-file={folder}/key"

    def save_under_load(self, data):
        """Returns what was acknowledged before the last backup began."""
        ending, count = threading.Event(), 0
        with concurrent.futures.ThreadPoolExecutor() as pool:
            load = pool.submit(data.write_until, ending)
            try:
                for _ in range(3):
                    wait_for(lambda least=count + 3: len(data.acknowledged) >= least or load.done(), "more is written")
                    count = len(data.acknowledged)
                    data.site.must("backup", *self.repository)
            finally:
                ending.set()
            load.result()
        return set(data.acknowledged[:count])

    def restore(self, site):
        for member in site.members:
            own = [flag for flag in member.flags() if flag.startswith(("--name", "--data-dir", "--initial-"))]
            done = run_cairn("restore", *self.repository, *own, environment=AWS)
            self.assertEqual(done.returncode, 0, done)
        mounts.MountCluster.__enter__(site)
        site.must("repository", "refill", *self.repository)
        site.wait_shown("freed", "objects", "resume")
        site.wait_whole()
        # A member whose new disk came after the last byte keeps the record of its old one.
        for disk in site.objects().get("disks", ()):
            if disk["state"] == "away" and disk["member"] in {member.name for member in site.members}:
                site.cairn("disk", "rm", disk["member"], disk["path"], "--force")

    def check_load(self, site, names, store, bucket, volume):
        """Later writes may be there too, but only whole ones."""
        keys = [text(kv["key"]) for kv in site.keys(store, "range", **EVERYTHING)["kvs"]]
        low, high = ({key[1:] for key in keys if key[0] == first} for first in "az")
        self.assertEqual(low, high)
        self.assertLessEqual(names, low)
        with site.database(volume) as database:
            rows = dict(database.execute("select name, content from t"))
        listed = site.until_answered(lambda: site.client().keys(bucket), (*BROKEN, AssertionError))
        for found in (rows, {name: site.s3("GET", f"{bucket}/{name}") for name in listed}):
            self.assertLessEqual(names, set(found))
            self.assertEqual([name for name in found if found[name] != content(name)], [])

    def test_everything_comes_back(self):
        with Site(3) as old, contextlib.ExitStack() as stack:
            switch_users_on(old.etcdctl_until_it_passes, prefix="ann/")
            open_other_services(old)
            reader = old.add_key("reader", "--read-only", "--buckets=photos")
            for words in ("store shards --sharded --split-at=m", "volume shop", "fs home"):
                old.ensure_created(*words.split())
            data = Data(old, stack)
            data.fill()
            still, names = data.still(), self.save_under_load(data)
        self.assertFalse(any(member.disk.exists() or member.data_dir.exists() for member in old.members))

        with contextlib.ExitStack() as stack:
            new = stack.push(Site(2))
            new.key = old.key
            self.restore(new)
            data = Data(new, stack)
            for part, now in data.still().items():
                self.assertTrue(now == still[part], part)
            self.check_load(new, names, "shards", "load", "shop")
            self.assertEqual(data.kept_nodes(names), names)
            for name in names if data.home else ():
                self.assertTrue((data.home / name).read_bytes() == content(name), name)
            client = new.client(key=reader)
            self.assertEqual([client.get("photos/a").status, client.get("load").status], [200, 403])
            self.assertIn("permission denied", new.etcdctl_until_it_passes("--user=ann:ann", "get", "other").stderr)
            data.write("afterwards")

            for words in ("store create shards2 --from-store=shards", "bucket create load2 --from-bucket=load",
                          "volume create shop2 --from-store=shop"):
                new.must(*words.split(), *self.repository)
            self.check_load(new, names, "shards2", "load2", "shop2")
            new.must("objects", "check")
            wait_for(new.is_healthy, "the status is healthy", explain=lambda: new.cairn("status").stdout)

    def test_members_share_the_bytes_and_bring_them_back_as_stripes(self):
        def newest():
            listed = run_cairn("repository", "ls", "--json", f"--repository={folder}")
            backups = json.loads(listed.stdout)["backups"] if listed.returncode == 0 else []
            return max((int(backup["backup"]) for backup in backups if backup["state"] == "whole"), default=0)

        def put(name, size):
            bodies[name] = random.Random(name).randbytes(size)
            cluster.client().put(f"bucket/{name}", bodies[name]).ok()

        with S3Cluster(election_ms=STEADY_MS, extra=["--objects-trash-time=100ms"]) as cluster:
            folder, bodies = cluster.folder / "backups", {}
            cluster.wait_shown("coding 2", "objects", "coding", "2+1")
            cluster.client().put("bucket").ok()
            put("large", 40 * MIB)
            put("small", 5000)
            cluster.wait_shown("", "settings", "set", f"backup-repository={folder}", "backup-every=1s")
            wait_for(newest, "the schedule saves", explain=cluster.logs)
            self.assertGreater(sum(member.metric("cairn_backup_helped_bytes_total") for member in cluster.members), MIB)
            # This goes into an extent that the first backup has listed.
            put("later", 5000)
            before = newest()
            wait_for(lambda: newest() >= before + 2, "a backup has begun since", explain=cluster.logs)

            for member in cluster.members:
                member.kill()
            for member in cluster.members:
                shutil.rmtree(member.data_dir)
                shutil.rmtree(member.disk)
                own = [flag for flag in member.flags() if flag.startswith(("--name", "--data-dir", "--initial-"))]
                done = run_cairn("restore", f"--repository={folder}", *own)
                self.assertEqual(done.returncode, 0, done)
            # With this much room, the first members would not wait for the last.
            aside = folder.rename(cluster.folder / "aside")
            for member in cluster.members:
                member.start()
            cluster.wait_objects(lambda figures: not figures["counting"] and
                                 [disk["state"] for disk in figures["disks"]].count("ok") == 3, "all new disks are up")
            aside.rename(folder)
            wait_for(lambda: not any((member.data_dir / "member/refill").exists() for member in cluster.members),
                     "the bytes are back", explain=cluster.logs)
            cluster.wait_whole()
            self.assertGreater(cluster.objects()["coded_extents"], 0)
            used = sum(path.stat().st_blocks * 512 for member in cluster.members
                       for path in member.disk.glob("extents/*"))
            self.assertLess(used, 2 * 40 * MIB)
            for name, body in bodies.items():
                self.assertTrue(cluster.client().read(f"bucket/{name}") == body, name)


if __name__ == "__main__":
    unittest.main(verbosity=2)
