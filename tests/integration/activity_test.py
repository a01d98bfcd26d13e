#!/usr/bin/env python3
"""`cairn top`, `cairn trace`, `cairn user limit`, and their pages in a real browser, with all services.

With CAIRN_SCREENSHOTS, it saves pictures in that folder. The simulator checks the rates: exchange_sim_test.cc."""

import concurrent.futures
import contextlib
import json
import os
import pty
import re
import subprocess
import threading
import unittest

import mounts
import needs
import volumes
from browser import Browser
from cluster import BINARY, PATIENCE_S, Lines, free_ports, wait_for
from data_nodes import DataNode, GrowingCluster
from s3_client import Client
from s3_cluster import STEADY_MS

HINDRANCE = mounts.isolate()
needs.program("chromium", "chromium")
needs.program("chromium-driver", "chromedriver")
needs.modules("python3-kazoo", "kazoo")

from kazoo.client import KazooClient

ODD = "<img src=x onerror=alert(1)>\"\\\x1b[2J"
VALUE = "a-value-that-no-trace-shows"
TAB, ENTER = "\ue004", "\ue007"
WRITER = """
import sqlite3, sys
database = sqlite3.connect(sys.argv[1], timeout=600, isolation_level=None)
database.execute("begin immediate")
print("has the lock")
sys.stdin.readline()
"""


class Activity(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cluster = cls.cluster = GrowingCluster(election_ms=STEADY_MS, extra=["--bcrypt-cost=4"])
        cls.zookeeper, mount_port = free_ports(2)
        cluster.members[1].extra.append(f"--listen-mount-urls=http://127.0.0.1:{mount_port}")
        cluster.members[2].extra.append(f"--listen-zookeeper-urls=127.0.0.1:{cls.zookeeper}")
        cls.enterClassContext(cluster)
        for kind, name, *flags in (("volume", "ledger"), ("fs", "home"), ("store", "wide", "--sharded")):
            cluster.ensure_created(kind, name, *flags)
        cluster.client().put("photos").ok()
        cls.gateway = DataNode("g1", cluster.folder, (), [])
        cls.gateway.disks, cls.gateway.s3 = [], f"127.0.0.1:{free_ports(1)[0]}"
        cls.gateway.extra.append(f"--listen-s3-urls={cluster.url(cls.gateway)}")
        cluster.nodes.append(cls.gateway)
        cluster.must("node", "add", "g1", "--for=gateway", f"--token={cls.gateway.token}")
        cls.gateway.start()
        cls.password = cluster.folder / "password"
        cls.password.write_text("secret")
        password = f"--new-password-file={cls.password}"
        rights = ["store:default/app/", "store:wide", "bucket:photos", "fs:home", "volume:ledger", "zookeeper:/"]
        for change in (*(["add", name, password] for name in ("anna", "bob", ODD)),
                       *(["grant", name, "readwrite", *rights] for name in ("anna", "bob", ODD)),
                       ["close", "--yes", password]):
            done = cluster.change_users(*change)
            assert done.returncode == 0, done
        cls.keys = {name: cluster.add_key(f"key{i}", f"--for={name}", "--user=root:secret")
                    for i, name in enumerate(("anna", "bob", ODD))}
        cls.link = volumes.write_link(cluster.folder / "anna.db", "ledger", cluster.members, user="anna",
                                      password_file=cluster.folder / "anna.password")
        head = cls.link.read_text().splitlines(keepends=True)[:2]  # the volume and its endpoints
        (cluster.folder / "anna.password").write_text("secret\n" + "".join(head))
        cls.endpoints = "--endpoints=" + ",".join(member.endpoint() for member in cluster.members)

    def tearDown(self):
        self.limit("anna", "none", "none")

    def cairn(self, *arguments, user="root"):
        def succeeds():
            done = self.cluster.cairn(*arguments, f"--user={user}:secret")
            return done.returncode == 0 and done
        return wait_for(succeeds, f"{arguments} succeeds",
                        explain=lambda: self.cluster.cairn(*arguments, f"--user={user}:secret")).stdout

    def limit(self, user, requests, size):
        return self.cairn("user", "limit", user, f"--requests={requests}", f"--bytes={size}")

    def top(self, *flags, user="root"):
        return json.loads(self.cairn("top", "--json", "--interval=700ms", *flags, user=user))

    def wait_top(self, condition, *flags, user="root"):
        return wait_for(lambda: condition(found := self.top(*flags, user=user)) and found, f"top {flags} is right",
                        explain=lambda: self.top(*flags, user=user))

    def trace(self, *flags, user="root"):
        trace = self.enterContext(Lines([str(BINARY), "trace", self.endpoints, f"--user={user}:secret", *flags], {}))
        trace.wait_for_line("until Ctrl-C")
        return trace

    def repeat(self, step):
        """Until the test ends. Errors count for nothing, because the test waits for what it wants to see."""
        ended = threading.Event()

        def run():
            while not ended.wait(0.05):
                with contextlib.suppress(Exception):
                    step()
        thread = threading.Thread(target=run)
        thread.start()
        self.addCleanup(thread.join)
        self.addCleanup(ended.set)

    def s3(self, user, gateway=None):
        return self.enterContext(contextlib.closing(Client((gateway or self.cluster.members[0]).s3, self.keys[user])))

    def mount(self, user):
        mount = mounts.Mount("home", self.cluster.folder / f"{self._testMethodName}-{user}",
                             [self.endpoints, f"--user={user}:secret", "--sync-close=false"])
        mount.start()
        self.addCleanup(mount.kill)
        return mount

    def kazoo(self, user):
        client = KazooClient(f"127.0.0.1:{self.zookeeper}", timeout=40, auth_data=[("digest", f"{user}:secret")])
        client.start(PATIENCE_S)
        self.addCleanup(client.close)
        self.addCleanup(client.stop)
        return client

    def use_all_services(self):
        """As anna. Returns the targets."""
        s3, tree, member = self.s3("anna"), self.kazoo("anna"), self.cluster.members[1]
        self.repeat(lambda: s3.put("photos/a", VALUE.encode()))
        tree.ensure_path("/app/node")
        self.repeat(lambda: tree.set("/app/node", VALUE.encode()))
        self.repeat(lambda: self.cluster.etcdctl("--user=anna:secret", "put", "app/key", VALUE, on=member))

        def put_into_shards():
            headers = {"cairn-store": "wide"}
            headers["authorization"] = member.post("/v3/auth/authenticate", {"name": "anna", "password": "secret"},
                                                   {**headers, "authorization": ""})["token"]
            member.post("/v3/kv/put", {"key": "aw=="}, headers)
        self.repeat(put_into_shards)
        insert = f"create table if not exists t(v); insert into t values('{VALUE}')"
        self.repeat(lambda: volumes.shell(self.link, insert))
        targets = {"bucket:photos", "zookeeper:/app", "store:default", "store:wide", "volume:ledger"}
        if HINDRANCE:
            return targets
        mount = self.mount("anna")
        self.repeat(lambda: mounts.shell(f"echo {VALUE} > file; sync file", mount.path))
        return targets | {"fs:home"}

    @staticmethod
    def targets_in(lines, condition=lambda request: True):
        requests = (json.loads(line) for line in lines if line.startswith("{"))
        return {request["target"] for request in requests if request["user"] == "anna" and condition(request)}

    def test_all_services_are_seen_and_wait_for_a_limit(self):
        trace, own = self.trace("--json"), self.trace(user="bob")
        targets = self.use_all_services()
        trace.wait_for(lambda lines: self.targets_in(lines) >= targets, "each service is traced")
        seen = set()
        self.wait_top(lambda found: seen.update(row["name"] for row in found["rows"]) or seen >= targets,
                      "--by=target", "--of=anna")
        self.assertEqual(seen, targets)
        self.wait_top(lambda found: [row["name"] for row in found["rows"]] == ["127.0.0.1"], "--by=client")
        self.assertEqual(self.top(user="bob")["rows"], [])
        self.s3("bob").get("photos/absent")
        self.assertRegex(own.wait_for_line("absent"), r'^[\d:.]{12} m1 bob at 127.0.0.1:\d+: GetObject bucket:photos '
                                                      r'"absent", \d+ B, [\d.,]+ ms, failed: NoSuchKey$')
        self.assertNotIn("anna", "".join(own.lines))

        self.assertEqual(self.limit("anna", 10, "1MB"), "the limit of anna is 10 requests and 977 KiB a second\n")
        trace.wait_for(lambda lines: self.targets_in(lines, lambda request: request["waited_ms"] > 0) >= targets,
                       "each service makes anna wait")
        self.assertNotRegex("".join(trace.lines), f"{VALUE}|secret|{re.escape(self.keys['anna'].secret)}")
        self.limit("anna", "none", "none")

    def test_only_root_sees_others(self):
        for arguments, status, text in ((["top", "--of=anna", "--user=bob:secret"], 1, "only the role root"),
                                        (["trace"], 1, "log in"),
                                        (["user", "limit", "bob", "--bytes=none", "--user=bob:secret"], 1, "root"),
                                        (["top", "--by=size"], 2, "user, client"),
                                        (["trace", "--slower=5"], 2, "100ms"),
                                        (["trace", "--service=nfs"], 2, "mount"),
                                        (["user", "limit", "anna", "--bytes=20"], 2, "100kB"),
                                        (["user", "limit", "anna", "--requests=0"], 2, "none"),
                                        (["user", "limit", "no", "--requests=1", "--user=root:secret"], 1, "no user")):
            self.assertIn(text, self.cluster.must(*arguments, status=status))
        self.limit("anna", 1000, "none")
        self.assertEqual(self.cairn("user", "limit", user="bob"), "no limits\n")
        self.assertRegex(self.cairn("user", "limit", user="anna"), r"\nanna +1,000 +none\n")

    def test_names_stay_text_on_a_terminal(self):
        s3, trace = self.s3(ODD), self.trace("--failed")
        self.repeat(lambda: s3.get(f"photos/{ODD}"))
        self.assertNotIn("\x1b", trace.wait_for_line("onerror"))
        self.wait_top(lambda found: ODD in [row["name"] for row in found["rows"]])
        screen, terminal = pty.openpty()
        top = subprocess.Popen([BINARY, "top", "--interval=200ms", self.endpoints, "--user=root:secret"],
                               stdout=terminal, env={})
        for end in (lambda: os.close(screen), top.wait, top.kill):
            self.addCleanup(end)
        os.close(terminal)
        shown = bytearray()
        wait_for(lambda: shown.extend(os.read(screen, 4096)) or shown.count(b"onerror") >= 2, "two screens")
        self.assertIn(b"\x1b[2KUSER ", shown)
        self.assertNotIn(b"\x1b[2J", shown)

    def test_locks(self):
        def queue(start, held):
            """Anna gets the lock, and bob waits."""
            self.enterContext(start("anna")).wait_for_line(held)
            self.enterContext(start("bob"))
        queue(lambda user: self.cluster.start_etcdctl(f"--user={user}:secret", "lock", "app/lock"), "app/lock/")
        queue(lambda user: volumes.start_python(WRITER, self.link), "has the lock")
        self.kazoo("anna").Lock("/locks/one").acquire()
        waiter = self.kazoo("bob").Lock("/locks/one")
        self.repeat(waiter.acquire)
        self.addCleanup(waiter.cancel)
        wanted = {"store:default/app/lock": r"anna at 127.0.0.1:\d+, lease \w+$", "volume:ledger": "anna at 127",
                  "zookeeper:/locks/one": r"anna at 127.0.0.1:\d+, session 0x\w+$"}
        if not HINDRANCE:
            folders = {user: self.mount(user) for user in ("anna", "bob")}
            (folders["anna"] / "locked").touch()
            queue(lambda user: Lines(["flock", "--no-fork", str(folders[user] / "locked"), "sh", "-c",
                                      "echo has the lock; exec cat"], None), "has the lock")
            wanted[f"fs:home, inode {(folders['anna'] / 'locked').stat().st_ino}"] = "anna at "

        def right(found):
            locks = {lock["name"]: lock for lock in found["locks"]}
            return locks.keys() == wanted.keys() and all(
                re.match(holder, locks[name]["holder"]) and locks[name]["waiters"] == 1
                for name, holder in wanted.items())
        self.wait_top(right, "--interval=2s")
        self.assertEqual(self.top(user="bob")["locks"], [])

    def test_s3_waits_also_at_a_data_node_and_slows_down_only_with_a_full_queue(self):
        trace, body = self.trace("--json", "--of=anna"), os.urandom(3 << 20)
        self.limit("anna", "none", "2MB")
        for number, gateway in enumerate((self.cluster.members[0], self.gateway)):
            def waits(s3=self.s3("anna", gateway), path=f"photos/large{number}"):
                s3.put(path, body).ok()
                self.assertEqual(s3.read(path), body)
                requests = [json.loads(line) for line in trace.lines if line.startswith("{")]
                return {"PutObject", "GetObject"} <= {each["call"] for each in requests if each["waited_ms"] > 0
                                                      and each["bytes"] == len(body) and path.endswith(each["key"])}
            wait_for(waits, "both directions wait", explain=lambda: "\n".join(trace.lines))

        self.limit("anna", 1, "none")
        with concurrent.futures.ThreadPoolExecutor(300) as pool:
            def keep_asking(s3):
                while not refused.is_set():
                    if (outcome := s3.get("photos/absent").outcome()) != "404 NoSuchKey":
                        refused.set()
                        return outcome
                return "404 NoSuchKey"
            refused = threading.Event()
            outcomes = [pool.submit(keep_asking, self.s3("anna")) for _ in range(300)]
            try:
                self.assertTrue(refused.wait(PATIENCE_S))
                self.s3("bob").put("photos/of-bob").ok()
            finally:
                refused.set()
                self.limit("anna", "none", "none")
        self.assertEqual({each.result() for each in outcomes}, {"404 NoSuchKey", "503 SlowDown"})

    @unittest.skipIf(HINDRANCE, HINDRANCE)
    def test_a_limited_mount_does_not_hold_up_another(self):
        """At its limit, anna's journal would take over three minutes, and bob waits for all of it."""
        anna, bob, body = self.mount("anna"), self.mount("bob"), os.urandom(20 << 20)
        trace = self.trace("--json", "--of=anna")
        self.limit("anna", "none", "100kB")

        def is_limited():
            mounts.shell("head -c 120000 /dev/zero > probe; sync probe; touch probe; sync probe", anna.path)
            return self.targets_in(list(trace.lines), lambda request: request["waited_ms"] > 0)
        wait_for(is_limited, "the mount's member knows the limit")
        (anna / "large").write_bytes(body)
        self.assertEqual(mounts.shell("wc -c < large", bob.path).strip(), str(len(body)))
        self.assertEqual((bob / "large").read_bytes(), body)

    def test_apply_declares_limits_and_they_end_with_their_user(self):
        file = self.cluster.folder / "limits.yml"

        def apply(limit):
            file.write_text(f"users:\n  ci:\n    limit: {limit}\n")
            return self.cairn("apply", str(file))

        def limits():
            return json.loads(self.cairn("user", "limit", "ci", "--json"))["limits"]
        self.assertIn("the limit of ci to 200 requests and 19.1 MiB a second", apply("{requests: 200, bytes: 20MB}"))
        self.assertEqual(apply("{requests: 200}"), "nothing to change\n")
        self.assertEqual(limits(), [{"user": "ci", "requests": 200, "bytes": 20_000_000}])
        self.assertIn("to none", apply("none"))
        apply("{bytes: 1GB/s}")
        self.cairn("user", "rm", "ci", "--yes")
        self.assertEqual(limits(), [])
        file.write_text("users:\n  ci:\n    limit: 200\n")
        self.assertIn("line 3: write `limit: {requests", self.cluster.cairn("apply", str(file)).stderr)

    def test_pages(self):
        browser, url = self.enterContext(Browser()), self.cluster.members[0].client_url()

        def log_in(user):
            browser.open(url + "/version")
            browser.run("sessionStorage.clear()")
            browser.open(f"{url}/#/activity")
            browser.wait_for_text("#login", "Log in")
            browser.press(f"{user}{TAB}secret{ENTER}")
        anna, odd = self.s3("anna"), self.s3(ODD)
        self.repeat(lambda: anna.put("photos/picture", bytes(50_000)))
        self.repeat(lambda: odd.get(f"photos/{ODD}"))
        log_in("root")
        for text in ("anna", ODD):
            browser.wait_for_text("#top", text)
        browser.choose("Limit a user")
        browser.fill("User", "anna")
        browser.fill("Bytes", "20")
        browser.choose("Set", within="dialog")
        browser.wait_for_text("dialog", "from 100kB on")
        browser.fill("Bytes", "200kB")
        browser.choose("Set", within="dialog")
        browser.wait_for_text("#limits", "195 KiB")
        wait_for(lambda: browser.run("return [...document.querySelectorAll('#charts .line')]"
                                     ".filter((e) => e.getAttribute('d').split('L').length > 2).length") == 4,
                 "both charts have two lines", explain=browser.errors)
        browser.check_layouts("activity")
        browser.choose("By target")
        browser.choose("bucket:photos", within="#top")
        for text in ("PutObject", "waited", ODD, "NoSuchKey"):
            browser.wait_for_text("#lines", text)
        browser.check_layouts("trace")
        browser.type("#filter [name=user]", "anna" + ENTER)
        wait_for(lambda: "picture" in (text := browser.text("#lines")) and "onerror" not in text, "the filter works")

        log_in("anna")
        browser.wait_for_text("#top", "anna")
        browser.wait_for_text("#limits", "195 KiB")
        self.assertNotRegex(browser.text("#page"), "onerror|Limit a user|Change")
        self.assertEqual(browser.errors(), [])


if __name__ == "__main__":
    unittest.main(verbosity=2)
