#!/usr/bin/env python3
"""Volumes as their operator sees them (docs/operating/volumes.md)."""

import concurrent.futures
import contextlib
import datetime
import json
import queue
import shutil
import sqlite3
import unittest
import urllib.error

import needs
import volumes
from cluster import Cluster, Member, free_ports, run_cairn, wait_for
from contents import EVERYTHING, encoded
from secure import SecureCluster, briefly_guarded

needs.modules("python3-etcd3", "grpc")

import grpc  # noqa: E402

ROWS = "select group_concat(x) from t"


def cairn(cluster, *arguments, status=0, flags=None):
    done = cluster.cairn(*arguments, *(cluster.etcdctl_flags if flags is None else flags))
    if done.returncode != status:
        raise AssertionError(f"{done}\n{cluster.logs()}")
    return done.stdout + done.stderr


def create(cluster, name, *flags):
    link = cluster.folder / f"{name}.db"
    cairn(cluster, "volume", "create", name, f"--link={link}", "--no-wait", *flags)
    return link


def call(member, volume, path, token=None, **request):
    return member.post(f"/v3/{path}", request, {"cairn-store": volume, **({"Authorization": token} if token else {})})


def log_in(member, volume, user, password):
    return call(member, volume, "auth/authenticate", name=user, password=password)["token"]


def add_user(member, volume, token, user, right):
    """Its password and its role have its name."""
    call(member, volume, "auth/user/add", token, name=user, password=user)
    call(member, volume, "auth/role/add", token, name=user)
    call(member, volume, "auth/role/grant", token, name=user, perm={"permType": right, **EVERYTHING})
    call(member, volume, "auth/user/grant", token, user=user, role=user)


def varint(number):
    return bytes([number]) if number < 128 else bytes([number & 127 | 128]) + varint(number >> 7)


class RawSession:
    """Speaks the protocol of docs/reference/formats/records.md#volumes, to stop where the library never would."""
    BEGIN, READ, WRITE, END = 0, 1, 2, 4

    def __init__(self, test, member, volume, first_tag=1, token=""):
        channel = grpc.insecure_channel(member.client, [("grpc.enable_http_proxy", 0)])
        self.requests, self.tag = queue.Queue(), first_tag - 1
        test.addCleanup(channel.close)
        test.addCleanup(self.requests.put, None)
        self.replies = channel.stream_stream("/cairnpb.Volume/Session")(
            iter(self.requests.get, None), metadata=[("cairn-store", volume), ("token", token)])
        test.addCleanup(self.replies.cancel)

    def send(self, kind, fields):
        self.tag += 1
        fields = {1: self.tag, 2: kind, 8: 77, **fields}
        self.requests.put(b"".join(varint(field << 3 | 2) + varint(len(value)) + value if isinstance(value, bytes)
                                   else varint(field << 3) + varint(value) for field, value in fields.items()))

    def ask(self, kind, fields):
        """The fields of the final reply."""
        self.send(kind, fields)
        return next(reply for reply in map(self.decode, self.replies) if reply.get(2) not in (1, 2))

    @staticmethod
    def decode(message):
        rest, fields = iter(message), {}

        def number(byte):
            return byte if byte < 128 else byte & 127 | number(next(rest)) << 7
        for first in rest:
            key, value = number(first), number(next(rest))
            fields[key >> 3] = bytes(next(rest) for _ in range(value)) if key & 7 == 2 else value
        return fields


class OnOneCluster(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(Cluster(extra=["--bcrypt-cost=4"]))

    def connect(self, link):
        database = volumes.connect(link)
        self.addCleanup(database.close)
        return database

    def wait_for_commit(self, database, sql):
        def commits():
            try:
                return database.execute(sql)
            except sqlite3.OperationalError as error:
                self.assertEqual(error.sqlite_errorname, "SQLITE_FULL")
        wait_for(commits, sql, explain=self.cluster.logs)

    def test_commands(self):
        cluster, member = self.cluster, self.cluster.members[0]
        link = cluster.folder / "first.db"
        link.write_text("precious")
        self.assertIn("not a link", cairn(cluster, "volume", "create", "first", f"--link={link}", status=2))
        self.assertIn("at least 5m", cairn(cluster, "volume", "create", "first", "--keep=1m", status=2))
        self.assertIn("has no flag", cairn(cluster, "volume", "ls", "--keep=1h", status=2))
        wal = link.rename(f"{link}-wal")
        self.assertIn("part of a database", cairn(cluster, "volume", "create", "first", f"--link={link}", status=2))
        wal.unlink()
        told = run_cairn("volume", f"--endpoints={member.client}", "create", "first", "--link", link, "--keep=7d")
        self.assertEqual(told.returncode, 0, told)
        self.assertTrue(link.with_name("first.db-cairn").exists())
        self.assertIn("open to everybody", cairn(cluster, "volume", "user", "first", "ann", "read", status=1))
        for each in cluster.members:
            self.assertIn(each.client, link.read_text())
        self.assertEqual(volumes.shell(link, "create table t(x); insert into t values (1)", ROWS), "1")
        self.assertIn("for 7d", cairn(cluster, "volume", "keep", "first"))
        self.assertIn("for 90m", cairn(cluster, "volume", "keep", "first", "1.5h"))

        cluster.create_store("volume")  # the name of the kind is not reserved
        listed = {s["name"]: s for s in json.loads(cairn(cluster, "volume", "ls", "--json"))["stores"]}
        self.assertNotIn("volume", listed)
        self.assertIsNone(listed["first"]["quota_bytes"])
        self.assertIn("no volume", cairn(cluster, "volume", "rm", "volume", "--yes", status=1))
        self.assertIn("not a volume", cairn(cluster, "volume", "link", "volume", cluster.folder / "x", status=1))
        wait_for(lambda: "SQLite" in cluster.cairn("status").stdout, "the status has a row for volumes")
        self.assertGreaterEqual(member.metric("cairn_volume_commits_total"), 2)
        self.assertIn('cairn_volume_size_bytes{store="first"} 8192', member.get("/metrics")[1])

        for path, request in (("kv/put", {"key": encoded("head")}), ("kv/deleterange", {"key": encoded("head")}),
                              ("kv/compaction", {"revision": 2})):
            with self.assertRaises(urllib.error.HTTPError) as refusal:
                call(member, "first", path, **request)
            with refusal.exception as answer:
                self.assertIn("is a volume", answer.read().decode())

        cairn(cluster, "volume", "rm", "first", status=1)
        cairn(cluster, "volume", "rm", "first", "--yes")
        self.assertIn("no store", volumes.shell(link, ROWS, check=False).stderr)

    def test_the_past(self):
        link, then = create(self.cluster, "past"), self.cluster.folder / "then.db"
        database = self.connect(link)
        database.executescript("create table t(x); insert into t values ('right')")
        moment = datetime.datetime.now(datetime.UTC)
        wait_for(lambda: datetime.datetime.now(datetime.UTC) - moment > datetime.timedelta(milliseconds=2), "later")
        database.execute("update t set x = 'wrong'")
        for time, text in ("2001-01-01T00:00Z", "does not reach back"), ("2101-01-01T00:00Z", "in the future"):
            self.assertIn(text, cairn(self.cluster, "volume", "link", "past", then, "--at", time, status=1))
        cairn(self.cluster, "volume", "link", "past", then, "--at", moment.isoformat())
        self.assertEqual(volumes.shell(then, ROWS), "right")
        volumes.shell(link, f".restore {then}")
        self.assertEqual(volumes.one(database, ROWS), "right")

    def test_a_transaction_goes_on_through_moves_and_a_member_without_a_copy(self):
        create(self.cluster, "moving", "--members=m2")
        database = self.connect(volumes.write_link(self.cluster.folder / "m1.db", "moving", self.cluster.members[:1]))
        database.execute("create table t(x)")
        for member in "m1", "m3":
            database.execute("begin immediate").execute("insert into t values (?)", (member,))
            cairn(self.cluster, "volume", "move", "moving", f"--members={member}")
            database.execute("commit")
        self.assertEqual(volumes.shell(self.cluster.folder / "moving.db", ROWS), "m1,m3")

    def test_a_reader_cannot_end_an_upload(self):
        member = self.cluster.members[0]
        with briefly_guarded(self.cluster) as login:
            create(self.cluster, "closed", "--closed", "--members=m1", login)
        root = log_in(member, "closed", "root", (self.cluster.folder / "closed.db.password").read_text().strip())
        add_user(member, "closed", root, "ann", "READ")
        writer, commit = RawSession(self, member, "closed", token=root), {3: 1, 5: 4096, 12: 5}
        self.assertEqual(writer.ask(writer.WRITE, {**commit, 13: 1}), {1: 1})
        # It has the number of the writer's session.
        reader = RawSession(self, member, "closed", first_tag=100, token=log_in(member, "closed", "ann", "ann"))
        reader.ask(reader.BEGIN, {})
        reader.send(reader.END, {})
        reader.ask(reader.BEGIN, {})
        self.assertEqual(writer.ask(writer.WRITE, {**commit, 13: 2, 14: 1}).get(4), 5)

    def test_a_commit_beyond_the_quota_is_undone(self):
        database = self.connect(create(self.cluster, "small", "--quota=2MiB"))
        database.executescript("create table t(x); insert into t values ('kept')")
        with self.assertRaisesRegex(sqlite3.OperationalError, "full"):
            database.execute("insert into t values (randomblob(6000000))")
        self.assertEqual(volumes.one(database, ROWS), "kept")
        self.wait_for_commit(database, "insert into t values (2)")
        self.assertEqual(volumes.one(database, ROWS), "kept,2")
        self.assertEqual(volumes.one(database, "pragma integrity_check"), "ok")

    def test_a_full_volume_can_be_emptied_and_its_quota_raised(self):
        database = self.connect(create(self.cluster, "full", "--members=m1"))
        database.executescript("pragma secure_delete=0; create table t(x); create table u(x);"
                               "insert into t values (randomblob(3000000))")
        cairn(self.cluster, "volume", "quota", "full", "2MiB")
        member = self.cluster.members[0]

        def is_alarmed():
            self.wait_for_commit(database, "insert into u values (1)")
            return call(member, "full", "maintenance/alarm").get("alarms")
        wait_for(is_alarmed, "the alarm is raised")
        self.assertRaisesRegex(sqlite3.OperationalError, "full", database.execute, "create table v(x)")
        self.wait_for_commit(database, "drop table t")
        cairn(self.cluster, "volume", "quota", "full", "none")
        self.wait_for_commit(database, "insert into u values (randomblob(4000000))")


class OnTheirOwn(unittest.TestCase):
    def test_a_writer_keeps_its_turn_while_all_members_restart(self):
        def keeps_it(cluster, name):
            link = volumes.create(cluster, name)
            volumes.shell(link, "create table t(x)")
            with contextlib.closing(volumes.connect(link)) as holder, concurrent.futures.ThreadPoolExecutor() as pool:
                holder.execute("begin immediate").execute("insert into t values ('holder')")
                rival = pool.submit(volumes.shell, link, "insert into t values ('rival')")
                for member in cluster.members:
                    member.terminate()
                    member.start()
                    cluster.wait_healthy()
                try:
                    holder.execute("commit")
                except sqlite3.OperationalError as error:
                    self.assertEqual(error.sqlite_errorname, "SQLITE_IOERR_WRITE")
                    return False
                rival.result()
            self.assertEqual(volumes.shell(link, ROWS), "holder,rival")
            return True
        # On a busy machine, the restarts may take longer than a holder without a stream is waited for.
        with Cluster(production=True) as cluster:
            self.assertTrue(any(keeps_it(cluster, f"try{number}") for number in range(5)))

    def test_users_and_tls(self):
        with SecureCluster(size=1, loops=1, extra=["--bcrypt-cost=4"]) as cluster:
            member, tls = cluster.members[0], cluster.authority.etcdctl_flags("client")
            link = create(cluster, "shop", "--closed", "--keep=2h")
            volumes.shell(link, "create table t(x); insert into t values (1)")
            password = (cluster.folder / "shop.db.password").read_text().strip()
            self.assertNotIn(password, link.read_text())
            token = log_in(member, "shop", "root", password)
            add_user(member, "shop", token, "bob", "READWRITE")
            old, new, secret = (cluster.folder / name for name in ("old", "new", "secret"))
            old.write_text("ann")
            root = [*tls, "--user=root", f"--password-file={cluster.folder / 'shop.db.password'}"]
            for words in (["ann", "write", f"--new-password-file={old}"], ["ann", "read"], ["eve", "read"],
                          ["eve", "none"]):
                cairn(cluster, "volume", "user", "shop", *words, flags=root)
            self.assertEqual(call(member, "shop", "auth/user/list", token)["users"], ["ann", "bob", "root"])

            def link_with(name, flags, status=0):
                return cairn(cluster, "volume", "link", "shop", cluster.folder / name, flags=flags, status=status)
            self.assertIn("log in", link_with("nobody", tls, status=1))
            self.assertIn("authentication failed", link_with("ann", [*tls, "--user=ann:bob"], status=1))
            self.assertIn("role root", cairn(cluster, "volume", "keep", "shop", "1h", flags=[*tls, "--user=bob:bob"],
                                             status=1))
            secret.symlink_to(old)
            self.assertIn("will not follow", link_with("copied", [*tls, "--user=ann", f"--password-file={secret}"]))
            self.assertEqual(volumes.shell(cluster.folder / "copied", ROWS), "1")
            old.write_text("ann\n" + link.read_text())
            self.assertNotIn("beside it", link_with("ann", [*tls, "--user=ann", f"--password-file={secret}"]))
            secret.unlink()
            secret.symlink_to(old.rename(new))  # as Kubernetes renews a secret
            cluster.authority.sign("bob", subject="/CN=bob@shop")
            link_with("bob", cluster.authority.etcdctl_flags("bob"))
            volumes.shell(cluster.folder / "bob", "insert into t values (2)")
            self.assertEqual(volumes.shell(cluster.folder / "ann", ROWS), "1,2")
            self.assertIn("may not write", volumes.shell(cluster.folder / "ann", "delete from t", check=False).stderr)

            database = volumes.connect(cluster.folder / "bob")
            database.execute("begin immediate").execute("delete from t")
            call(member, "shop", "auth/user/revoke", token, name="bob", role="bob")
            self.assertRaises(sqlite3.DatabaseError, database.execute, "commit")
            database.close()
            self.assertEqual(volumes.shell(link, ROWS), "1,2")

    def test_backup_and_restore_with_an_open_upload(self):
        cluster = Cluster(size=1)
        member, file = cluster.members[0], cluster.folder / "backup"
        door = Member(member.name, *free_ports(2), cluster.folder)
        member.extra.append(f"--listen-store=shop={door.client_url()}")
        with cluster:
            link = create(cluster, "shop", "--keep=3h")
            volumes.shell(link, "create table t(x); insert into t values ('old')")
            refused = cluster.etcdctl("snapshot", "save", str(file), on=door, check=False)
            self.assertIn("only `cairn backup`", refused.stderr)
            cached = volumes.connect(link)
            self.addCleanup(cached.close)
            self.assertEqual(volumes.one(cached, ROWS), "old")
            raw = RawSession(self, member, "shop")
            old = raw.ask(raw.BEGIN, {})
            block = raw.ask(raw.READ, {3: old[3], 4: old[4], 10: 1, 11: 1})[15]
            volumes.shell(link, "update t set x = 'new'")
            head = raw.ask(raw.BEGIN, {9: 1})
            part = {3: head[3], 4: head[4], 5: head[5], 12: 5, 13: 1}
            self.assertIn(b"checksum", raw.ask(raw.WRITE, {**part, 15: block[:-1] + b"?"})[17])
            self.assertEqual(raw.ask(raw.WRITE, {**part, 15: block}), {1: raw.tag})
            cairn(cluster, "backup", file)

            def check(name):
                path = volumes.write_link(cluster.folder / "again.db", name, [member])
                self.assertEqual(volumes.shell(path, ROWS), "new")
                RawSession(self, member, name, first_tag=100).send(raw.END, {})  # spares 10 s of silence
                self.assertEqual(volumes.shell(path, "insert into t values ('newer')", ROWS), "new,newer")
                self.assertIn("for 3h", cairn(cluster, "volume", "keep", name))
            copy = "create", "copy", f"--from={file}", "--from-store=shop"
            self.assertIn("cairn volume create", cairn(cluster, "store", *copy, status=1))
            cairn(cluster, "volume", *copy, "--no-wait")
            check("copy")

            member.kill()
            shutil.rmtree(member.data_dir)
            own = [flag for flag in member.flags() if flag.startswith(("--name", "--data-dir", "--initial-"))]
            restored = run_cairn("restore", file, "--bump-revision=1000", "--mark-compacted", *own)
            self.assertEqual(restored.returncode, 0, restored)
            member.start()
            cluster.wait_healthy()
            self.assertEqual(volumes.one(cached, ROWS), "new", "the restored history tells what has changed")
            check("shop")

    def test_six_copies_in_three_zones(self):
        with Cluster(size=6, production=True) as cluster:
            link = create(cluster, "shop", "--copies=all")
            database = volumes.connect(link)
            self.addCleanup(database.close)
            database.executescript("create table t(x); insert into t values ('before')")

            def leader():
                return json.loads(cluster.cairn("volume", "status", "shop", "--json").stdout).get("leader")
            zone = (int(wait_for(leader, "the volume has a leader")[1:]) - 1) // 2
            for member in cluster.members[2 * zone:2 * zone + 2]:
                member.kill()
            database.execute("insert into t values ('after')")
            self.assertEqual(volumes.shell(link, ROWS), "before,after")

            # With one more, nothing is committed. But each survivor has all commits, and says so.
            cluster.running()[0].kill()
            survivor = cluster.running()[0]
            stale, there = cluster.folder / "stale.db", f"--endpoints={survivor.client}"
            linked = run_cairn("volume", "link", "shop", stale, "--max-stale=1h", there, "--command-timeout=60s")
            self.assertEqual(linked.returncode, 0, linked)
            wait_for(lambda: volumes.shell(stale, ROWS) == "before,after", "stale reads go on")
            self.assertEqual(run_cairn("volume", "keep", "shop", there, "--command-timeout=250ms").returncode, 1)
            survivor.kill()
            plan = run_cairn("recover", f"--data-dir={survivor.data_dir}").stdout
            self.assertRegex(plan, r"shop: after entry \d+ \(term [1-9]\d*\)")


if __name__ == "__main__":
    unittest.main()
