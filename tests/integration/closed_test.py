#!/usr/bin/env python3
"""`cairn user`: one user in stores, volumes, file systems and ZooKeeper, from the closing to its removal."""

import contextlib
import json
import logging
import os
import socket
import sqlite3
import struct
import sys
import unittest
import urllib.error
import urllib.request

import mounts
import needs
import volumes
from cluster import PATIENCE_S, Lines, free_ports, run_cairn, wait_for
from contents import EVERYTHING, encoded
from s3_cluster import STEADY_MS

needs.modules("python3-kazoo", "kazoo")
HINDRANCE = mounts.isolate()

from kazoo.client import KazooClient, KazooState
from kazoo.exceptions import KazooException, NoAuthError
from kazoo.protocol.serialization import Auth, Connect, Create, Exists, Ping
from kazoo.security import OPEN_ACL_UNSAFE

logging.getLogger("kazoo").setLevel(logging.CRITICAL)
PASSWORD = "secret"


class Site(mounts.MountCluster):
    """All users have the same password."""

    def __init__(self, size=1):
        super().__init__(size, extra=["--bcrypt-cost=4"], election_ms=STEADY_MS)
        self.zookeeper, self.shop = (f"127.0.0.1:{port}" for port in free_ports(2))
        self.members[0].extra += [f"--listen-zookeeper-urls={self.zookeeper}",
                                  f"--listen-store=shop=http://{self.shop}"]
        self.password_file = self.folder / "password"
        self.password_file.write_text(PASSWORD + "\n")
        self.etcdctl_flags = [f"--user=root:{PASSWORD}"]

    def cairn(self, *arguments):
        return super().cairn(*arguments, *self.etcdctl_flags)

    def user(self, line, status=0):
        password = [f"--new-password-file={self.password_file}"] if line.startswith(("add", "close")) else []
        done = self.change_users(*line.split(), *password)
        assert done.returncode == status, done
        return done.stdout + done.stderr

    def call(self, store, path, token="", **request):
        """The answer, or the text of a refusal."""
        def definite():
            try:
                return self.members[0].post(f"/v3/{path}", request, {"cairn-store": store, "Authorization": token})
            except urllib.error.HTTPError as error:
                return error.code < 500 and json.load(error)["message"]
        return wait_for(definite, f"an answer of {store}", explain=self.logs)

    def token(self, store, user, password=PASSWORD):
        answer = self.call(store, "auth/authenticate", name=user, password=password)
        return answer["token"] if isinstance(answer, dict) else None

    def puts(self, store, token, key="k"):
        return isinstance(self.call(store, "kv/put", token, key=encoded(key)), dict)

    @contextlib.contextmanager
    def session(self, user=None):
        client = KazooClient(self.zookeeper, timeout=40, auth_data=user and [("digest", f"{user}:{PASSWORD}")])
        client.start(PATIENCE_S)
        try:
            yield client
        finally:
            client.stop()
            client.close()


class BareSession(contextlib.ExitStack):
    """A connection to ZooKeeper that sends nothing by itself."""

    def __init__(self, site, number=0, password=bytes(16)):
        super().__init__()
        self.link = self.enter_context(socket.create_connection(tuple(site.zookeeper.split(":")), PATIENCE_S))
        self.replies = self.enter_context(self.link.makefile("rb"))
        reply, _ = Connect.deserialize(self.exchange(Connect(0, 0, 40_000, number, password, False).serialize()), 0)
        self.identity = reply.session_id, reply.passwd

    def exchange(self, frame):
        self.link.sendall(struct.pack(">i", len(frame)) + frame)
        return self.replies.read(int.from_bytes(self.replies.read(4), "big"))

    def passes(self, xid, request):
        with contextlib.suppress(ConnectionError):
            return self.exchange(struct.pack(">ii", xid, request.type) + request.serialize())[12:16] == bytes(4)
        return False


def fails(call, errors):
    try:
        call()
    except errors:
        return True
    return False


class Closed(unittest.TestCase):
    def test_closing_shows_what_is_open_and_then_refuses_strangers(self):
        with Site() as site, site.session() as stranger, site.session("root") as root:
            site.ensure_created("store", "shop")
            site.call("shop", "auth/user/add", name="eve", password=PASSWORD)
            site.call("default", "auth/user/add", name="root", password="of eve")
            stranger.create("/lock", ephemeral=True)
            root.create("/kept", ephemeral=True)
            self.assertTrue(site.puts("shop", ""))
            self.assertRegex(site.user("close", status=1), r"(?s)store:shop +127.0.0.1.*zookeeper:/.*--yes")
            self.assertTrue(site.puts("shop", ""))

            site.user("close --yes")
            site.ensure_created("store", "tenant", "--closed", f"--root-password-file={site.password_file}")
            for words in ("new", "big --sharded --split-at=m"):
                site.ensure_created("store", *words.split(), "--no-wait")
            for store in ("big", "new", "default", "shop", "tenant"):
                self.assertFalse(site.puts(store, ""), store)
                self.assertTrue(site.puts(store, site.token(store, "root")), store)
            self.assertEqual([site.token("shop", "eve"), site.token("default", "root", "of eve")], [None, None])
            self.assertFalse(site.puts("new", site.token("shop", "root")))
            self.assertIn("cairn user open", site.call("default", "auth/disable", site.token("default", "root")))
            site.call("tenant", "auth/disable", site.token("tenant", "root"))
            self.assertFalse(site.puts("tenant", ""))
            with site.session("root") as observer:
                wait_for(lambda: fails(lambda: stranger.get("/"), KazooException) and not observer.exists("/lock"),
                         "the stranger's session ends")
                wait_for(lambda: not fails(lambda: root.get("/kept"), KazooException), "root's session goes on")

            site.user("open --yes")
            self.assertEqual([site.puts(store, "") for store in ("shop", "big", "default")], [True, True, False])

    def test_etcds_switch_guards_all_stores_and_opens_them_again(self):
        def opened():
            return [site.puts(store, "") for store in ("default", "shop", "big")]
        with Site() as site:
            for words in ("store shop", "store big --sharded", "volume db"):
                site.ensure_created(*words.split())
            # Anybody could save or remove a store, so none may seem guarded.
            self.assertIn("cairn user close", site.cairn("store", "create", "tenant", "--closed").stderr)
            for store in ("shop", "default"):
                site.call(store, "auth/user/add", name="root", password=PASSWORD)
                site.call(store, "auth/user/grant", user="root", role="root")
            self.assertIn("cairn user close", site.call("shop", "auth/enable"))
            for _ in range(2):
                site.etcdctl("auth", "enable")
                self.assertEqual(opened(), [False] * 3)
                self.assertIn("user name is empty", site.call("db", "kv/range", key=encoded("k")))
                self.assertTrue(site.puts("shop", site.token("shop", "root")))
                site.etcdctl("auth", "disable")
                self.assertEqual(opened(), [True] * 3)

            # What the operator has left open shows, and a program that repeats its set-up does not end it.
            site.etcdctl("auth", "enable")
            site.user("open --yes")
            site.etcdctl("auth", "enable")
            self.assertEqual(opened(), [False, True, True])
            site.wait_shown(r"\(anybody\).*store:big.*volume:db.*store:shop.*zookeeper:/", "user", "ls")
            site.user("close --yes")
            self.assertNotIn("anybody", site.user("ls"))

    def test_what_exists_or_can_never_match_is_refused(self):
        def console(call, form):
            request = urllib.request.Request(
                f"{site.members[0].client_url()}/status/call/{call}", form.encode(),
                {"authorization": site.token("default", "root"), "client-api-version": "console"})
            try:
                answer = urllib.request.urlopen(request, timeout=PATIENCE_S)
            except urllib.error.HTTPError as error:
                answer = error
            with answer:
                return answer.read().decode()
        site = Site()
        site.members[0].extra.append(f"--listen-s3-urls=http://127.0.0.1:{free_ports(1)[0]}")
        with site:
            for line in ("close --yes", "add anna", "grant anna read fs:home", "grant role:staff read fs:home"):
                site.user(line)
            site.wait_shown("", "bucket", "ls")
            self.assertEqual(console("buckets/create", "target=photos").strip(), "{}")
            self.assertIn("exists already", console("buckets/create", "target=photos"))
            before = site.user("ls")
            for role in ("staff", "root", "user:anna"):
                form = f"target=role:{role}&access=read&key=bucket:photos&only_new=1"
                self.assertIn("exists already", console("users/grant", form))
            self.assertIn("open nothing", console("users/grant", "target=anna&access=read&key=bucket:photos%20"))
            self.assertIn("blank", console("users/add", "target=anna%20&no_password=1"))
            for words in (("add", "anna ", "--no-password"), ("grant", "role: staff", "read", "fs:home"),
                          ("grant", "anna", "read", "bucket:Photos"), ("grant", "role:root", "read", "fs:home")):
                self.assertEqual(site.change_users(*words).returncode, 2, words)
            self.assertEqual(site.user("ls"), before)

    def test_rights_cover_prefixes_and_subtrees(self):
        with Site() as site:
            site.ensure_created("store", "shop")
            for line in ("close --yes", "add anna", "add bob", "grant bob readwrite store:default",
                         "grant role:staff write store:shop/app/ zookeeper:/apps/one", "join anna staff"):
                site.user(line)
            anna = site.token("shop", "anna")
            self.assertEqual([site.puts("shop", anna, key) for key in ("app/x", "apple")], [True, False])
            self.assertIn("permission denied", site.call("shop", "kv/range", anna, key=encoded("app/x")))
            self.assertIsNone(site.token("shop", "bob"))
            with site.session("root") as root, site.session("anna") as own, site.session("bob") as other:
                root.create("/apps")
                own.ensure_path("/apps/one/a")
                own.create("/apps/one/", sequence=True)
                for call in (lambda: own.create("/apps/one", sequence=True), lambda: own.create("/apps/ones"),
                             lambda: own.get_children("/apps"), lambda: own.exists("/x"), lambda: other.get("/")):
                    self.assertRaises(NoAuthError, call)
            self.assertIn("was not granted", site.user("revoke anna store:shop/app/", status=1))
            site.user("revoke role:staff store:shop/app/")
            self.assertFalse(site.puts("shop", anna, "app/x"))
            self.assertEqual(json.loads(site.user("status anna --json"))["users"],
                             [{"name": "anna", "roles": ["staff"], "rights": ["readwrite zookeeper:/apps/one"]}])
            site.etcdctl("user", "delete", "bob")
            site.user("add bob")
            self.assertRegex(site.user("grant bob read fs:home"), r"bob +- +read fs:home\n")

    def test_a_login_that_is_delayed_keeps_the_locks(self):
        login = -4, Auth(0, "digest", f"root:{PASSWORD}")

        def owner_again(path):
            with BareSession(site) as first:
                self.assertTrue(first.passes(*login) and first.passes(1, Create(path, b"", OPEN_ACL_UNSAFE, 1)))
                return BareSession(site, *first.identity)
        with Site() as site:
            site.user("close --yes")
            with site.session("root") as root, owner_again("/kept") as silent, owner_again("/lost") as stranger:
                wait_for(lambda: not stranger.passes(-2, Ping()) and not root.exists("/lost"), "the time is over")
                self.assertTrue(silent.passes(*login) and silent.passes(2, Exists("/kept", None)))

    def test_a_removal_ends_all_that_is_open(self):
        with Site() as site, contextlib.ExitStack() as stack:
            for words in ("store shop", "volume db", "fs home"):
                site.ensure_created(*words.split())
            for line in ("close --yes", "add anna", "grant anna readwrite store:* volume:db fs:home zookeeper:/"):
                site.user(line)
            login = "--user=anna", f"--password-file={site.password_file}"
            done = run_cairn("volume", "link", "db", site.folder / "db", f"--endpoints={site.endpoints()}", *login,
                             "--command-timeout=60s")
            self.assertEqual(done.returncode, 0, done)
            database = stack.enter_context(contextlib.closing(volumes.connect(site.folder / "db")))
            database.executescript("create table t(a); begin; insert into t values(1)")
            tree, states = stack.enter_context(site.session("anna")), []
            tree.create("/lock", ephemeral=True)
            tree.add_listener(states.append)
            watch = stack.enter_context(Lines(
                ["etcdctl", f"--endpoints={site.shop}", f"--user=anna:{PASSWORD}", "--dial-timeout=60s", "watch",
                 "--rev=1", "k"], {**os.environ, "ETCDCTL_API": "3"}))
            self.assertTrue(site.puts("shop", site.token("shop", "anna")))
            watch.wait_for_line("PUT")
            if HINDRANCE:
                print(f"No file system is mounted: {HINDRANCE}", file=sys.stderr)
            else:
                home = site.mount("home", 0, *login)
                mounts.shell("echo 1 > a; sync a", home.path)

            site.user("rm anna --yes")
            for statement in ("commit", "select * from t"):
                self.assertRaises(sqlite3.DatabaseError, database.execute, statement)
            self.assertNotEqual(watch.wait_for_end(), 0)
            wait_for(lambda: KazooState.LOST in states, "the session expires")
            if not HINDRANCE:
                # If the mount has not heard of it yet, it takes the first write, and the sync gets EIO.
                first, second = (f"cd {home.path.name}; echo 2 > {name}; sync {name}" for name in "bc")
                self.assertRaises(AssertionError, mounts.shell, first, site.folder)
                self.assertRaisesRegex(AssertionError, "Permission denied", mounts.shell, second, site.folder)

    @unittest.skipIf(HINDRANCE, HINDRANCE)
    def test_a_right_for_keys_opens_no_other_service(self):
        with Site() as site:
            site.ensure_created("fs", "home")
            for line in ("close --yes", "add app"):
                site.user(line)
            self.assertNotIn("fs:", site.user("grant app readwrite store:default"))
            for prefix in ("", "f", "fs/home", "bucket/b/", "zookeeper/a", "jobs"):
                self.assertIn("would open other", site.user(f"grant app read store:default//cairn/{prefix}", status=2))
            site.user("grant app read store:default//cairn/myapp/ store:default//cairn/stores/")
            login, place = f"--user=app:{PASSWORD}", site.folder / "refused"
            place.mkdir()
            self.assertIn("fs:home", run_cairn("mount", "home", place, f"--endpoints={site.endpoints()}", login).stderr)
            site.user("grant app read fs:home")
            self.assertRaises(OSError, (site.mount("home", 0, login).path / "a").touch)

    def test_a_revocation_names_the_store_that_lacks_it(self):
        with Site(3) as site:
            site.ensure_created("store", "lone", "--members=m3")
            for line in ("close --yes", "add anna", "grant anna write store:lone"):
                site.user(line)
            site.members[2].terminate()

            def refusal():
                done = site.etcdctl("role", "delete", "user:anna", "--command-timeout=2s", check=False)
                self.assertNotEqual(done.returncode, 0, done)
                return done.stderr
            # Other stores may lack a leader for a while.
            wait_for(lambda: 'has not reached the store "lone";' in refusal(), "it names the store", explain=refusal)
            site.members[2].start()
            site.wait_shown("is closed", "user", "close")
            self.assertIsNone(site.token("lone", "anna"))

    def test_a_restored_store_gets_the_users_of_today(self):
        with Site() as site, contextlib.ExitStack() as stack:
            site.ensure_created("store", "shop")
            site.ensure_created("store", "big", "--sharded")
            for line in ("close --yes", "add anna", "grant anna write store:*"):
                site.user(line)
            backup = site.folder / "backup.cairn"
            site.wait_shown("", "backup", backup)
            site.user("rm anna --yes")
            site.ensure_created("store", "again", f"--from={backup}", "--from-store=shop")
            self.assertIsNone(site.token("again", "anna"))

            new = stack.push(Site())
            own = [flag for flag in new.members[0].flags() if flag.startswith(("--name", "--data-dir", "--initial-"))]
            done = run_cairn("restore", backup, *own)
            self.assertEqual(done.returncode, 0, done)
            new.__enter__()
            for store in ("shop", "big"):
                self.assertEqual([new.puts(store, token) for token in ("", new.token(store, "anna"))], [False, True])

            place = f"--repository={site.folder}/backups"
            site.wait_shown("", "backup", place)
            for source, saved, store in ((backup, "shop", "default"), (place, "big", "big")):
                alone = stack.push(Site())
                own = [f for f in alone.members[0].flags() if f.startswith(("--name", "--data-dir", "--initial-"))]
                self.assertIn("only root", run_cairn("restore", source, f"--store={saved}", *own).stdout)
                alone.__enter__()
                self.assertEqual([alone.puts(store, each) for each in ("", alone.token(store, "root"))], [False, True])
                self.assertIn("is closed", alone.user("ls"))

    def test_a_recovered_store_waits_for_the_users(self):
        with Site(2) as site:
            survivor = site.members[0]
            site.ensure_created("store", "big", "--sharded")
            # A log that is short, but slow to apply. So the survivor learns late of the closing.
            for batch in range(8):
                site.call("default", "kv/txn",
                          success=[{"request_put": {"key": encoded(f"{batch}/{n}")}} for n in range(128)])
            scans = [{**EVERYTHING, "target": "VERSION", "result": "GREATER", "version": 0}] * 100
            for _ in range(20):
                site.call("default", "kv/txn", compare=scans, success=[{"request_put": {"key": encoded("k")}}])
            site.user("close --yes")
            site.kill()
            done = run_cairn("recover", f"--data-dir={survivor.data_dir}", "--yes")
            self.assertEqual(done.returncode, 0, done)
            del site.members[1:]
            survivor.initial_cluster = ""
            survivor.start()
            wait_for(lambda: not fails(lambda: self.assertFalse(site.puts("big", "")), OSError), "it listens")
            self.assertTrue(site.puts("big", site.token("big", "root")))


if __name__ == "__main__":
    unittest.main(verbosity=2)
