#!/usr/bin/env python3
"""People work in the console, in a real browser. With CAIRN_SCREENSHOTS, it saves pictures in that folder."""

import base64
import concurrent.futures
import json
import os
import re
import unittest
import urllib.parse

import needs
from cluster import PATIENCE_S, free_ports, wait_for
from console import (ENTER, ESCAPE, MARKUP, TAB, VERSIONING, browser, confirm, log_in, post, shown_key, upload,
                     wait_for_no_dialog)
from jobs_workers import JobsCluster
from s3_cluster import STEADY_MS, S3Cluster

needs.modules("python3-kazoo", "kazoo")

from kazoo.client import KazooClient
from kazoo.security import make_digest_acl

NAME = "<img src=x onerror=alert(1)> &amp; 1/ü#?"
DRAWING = "┌───┐\n│ *a* │\n\n# └─▶ [b](c.md)\n"
FILLER = "Text.\n\n" * 60
MANUAL = {"new/tls.md": f"""\
# TLS
```text
{DRAWING}```
<!-- hidden -->
| name | size |
|---|---:|
| `a\\|b` &lt;c> | [far](../new/tls.md#word) |

A list:
1. one
   - inner
     line
2. {MARKUP}

### Limits
{FILLER}
<a id="tokens"></a>
## Tokens of nodes
{FILLER}
#### Limits
{FILLER}
- <a id="word"></a>**word**

{FILLER}"""}


def setUpModule():
    unittest.enterModuleContext(browser)


class Closed(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cluster = cls.cluster = JobsCluster(3, workers=1, election_ms=STEADY_MS, extra=["--bcrypt-cost=4"])
        cls.member, (zookeeper, mounts) = cluster.members[0], free_ports(2)
        cls.member.extra += [f"--listen-zookeeper-urls=127.0.0.1:{zookeeper}",
                             f"--listen-mount-urls=http://127.0.0.1:{mounts}", f"--audit-log={cluster.folder}/audit",
                             f"--backup-repository={cluster.folder}/backups"]
        cls.enterClassContext(cluster)
        cluster.ensure_created("store", "shop", "--members=m2")  # so its calls are relayed
        cluster.ensure_created("store", "wide", "--sharded", "--split-at=app/m")
        cluster.ensure_created("fs", "home")
        cluster.ensure_created("volume", "ledger")
        cls.s3 = cluster.client()
        for bucket in ("photos", "private"):
            cls.s3.put(bucket).ok()
        cls.s3.put("photos", VERSIONING, query={"versioning": ""}).ok()
        tree = KazooClient(f"127.0.0.1:{zookeeper}", timeout=40)
        tree.start(PATIENCE_S)
        tree.create(f"/app/{MARKUP}", MARKUP.encode(), makepath=True)
        tree.create("/app/guarded", b"secret", [make_digest_acl("bob", "bob", all=True)])
        tree.stop()
        tree.close()
        (cluster.folder / "password").write_text("secret")
        password = f"--new-password-file={cluster.folder}/password"
        rights = ["store:shop/app/", "store:wide/app/", "bucket:photos/anna/", "zookeeper:/app", "fs:home",
                  "store:default/app/", "volume:ledger", "jobs"]
        for change in (["add", "anna", password], ["add", "bob", password], ["grant", "anna", "readwrite", *rights],
                       ["add", "cleo", password], ["grant", "cleo", "readwrite", "bucket:cleos"],
                       ["close", "--yes", password]):
            done = cluster.change_users(*change)
            assert done.returncode == 0, done

    def log_in(self, user, place):
        log_in(self.member, user, place)

    def session(self, user, password="secret"):
        login = b"Basic " + base64.b64encode(f"{user}:{password}".encode())
        return post(self.member, "session", authorization=login)[1].get("session")

    def as_root(self, *arguments):
        return self.cluster.change_users(*arguments, "--user=root:secret")

    def tearDown(self):
        self.assertEqual(browser.errors(), [])

    def test_keys(self):
        for store in ("shop", "wide", "default"):
            self.log_in("anna", f"stores/{store}")
            browser.wait_for_text("#keys", "You have no permission")
            browser.choose("app/")
            browser.wait_for_text("#keys", "no keys here")
            browser.choose("New key")
            browser.type("dialog input", f"z\\xff/{MARKUP}")
            browser.type("dialog textarea", MARKUP)
            browser.choose("Save")
            browser.choose("z\\xff/")
            browser.choose(MARKUP)
            browser.wait_for_text("pre", MARKUP)
        browser.check_layouts("key")

        change = {"target": "default", "key": b"app/z\xff/" + MARKUP.encode()}
        session = browser.run("return Object.values(sessionStorage)[0]")
        [seen] = post(self.member, "call/keys", urllib.parse.urlencode(change), authorization=session)[1]["keys"]
        change |= {"revision": seen["revision"], "value": "newer"}
        browser.choose("Delete")
        post(self.member, "call/keys/put", urllib.parse.urlencode(change), authorization=session)
        browser.press(TAB + ENTER)
        browser.wait_for_text("dialog", "has changed meanwhile")
        browser.call("/refresh", {})
        browser.wait_for_text("pre", "newer")
        browser.choose("Delete")
        browser.press(TAB + ENTER)
        browser.wait_for_text("#keys", "no keys here")
        audit = self.cluster.folder / "audit/tenant-changes.log"  # no user may push root's lines out
        wait_for(lambda: audit.exists() and '"keys/delete","user":"anna"' in audit.read_text(), "the delete is audited")

    def test_nodes_by_keyboard(self):
        self.log_in("anna", "")
        for text in ("ZooKeeper", "/app/", MARKUP):
            browser.wait_for_text("a", text)
            wait_for(lambda: browser.press(TAB) == text, f"the focus reaches {text}")
            browser.press(ENTER)
        browser.wait_for_text("pre", MARKUP)
        browser.check_layouts("node")
        browser.choose("app/")
        browser.choose("guarded")
        browser.wait_for_text("#children", "its ACL")

    def test_objects_with_versions_and_links(self):
        path = f"photos/anna/../{MARKUP}"
        for body in (b"first", b"second"):
            self.s3.put(path, body).ok()
        self.log_in("anna", "buckets")
        browser.wait_for_text("#count", "1\u00a0bucket")
        for text in ("photos", "anna/", "../", "Delete"):
            browser.choose(text)
        browser.check_layouts("question")
        browser.press(ENTER)  # the focus is on Cancel
        self.assertEqual(self.s3.read(path), b"second")
        browser.choose("Delete")
        browser.press(TAB + ENTER)
        browser.wait_for_text("#objects", "no objects here")
        self.assertEqual(self.s3.get(path).status, 404)
        browser.choose("Show versions")
        browser.wait_for_text("#objects", "Delete marker")
        browser.check_layouts("versions")
        browser.choose("Share", within="tr:last-child")
        browser.choose("Sign")
        browser.wait_for_text("dialog", "Link")
        link = browser.run("return new URL(document.querySelector('textarea').value).href")
        self.assertEqual(self.s3.send(self.s3.unsigned("GET", link.removeprefix(self.cluster.url()))).body, b"first")
        browser.press(ESCAPE)
        browser.choose("Delete", within="tr:last-child")
        browser.press(TAB + ENTER)
        wait_for(lambda: "5 B" not in browser.text("#objects") and not browser.text("dialog"), "the oldest is gone")
        browser.choose("Delete")  # the marker
        browser.press(TAB + ENTER)
        wait_for(lambda: self.s3.get(path).body == b"second", "the object is back")

    def test_a_failed_job_says_why_to_those_who_may_know(self):
        self.s3.put("private/in", b"a\n").ok()
        self.cluster.job("run", "-D", "mapreduce.map.maxattempts=1", "-D", f"mapreduce.job.name={MARKUP}", "-input",
                         "s3://private/in", "-output", "s3://private/out", "-mapper",
                         "sh -c 'seq 2000 >&2; echo \"<b>no\" luck >&2; exit 3'")
        self.log_in("root", "jobs")
        browser.choose(MARKUP)
        browser.wait_for_text("#why", "Why it failed")
        browser.wait_for_text("#attempts", "Failed")
        browser.check_layouts("job")
        browser.choose("stderr")
        browser.wait_for_text("#log", "<b>no luck")
        self.log_in("anna", browser.run("return location.hash.slice(2)"))
        browser.wait_for_text("#log [role=alert]", "job")

    def test_snapshots_volumes_and_backups(self):
        self.log_in("root", "fs")
        browser.choose("home")
        browser.choose("Take a snapshot")
        browser.type("dialog input", MARKUP + ENTER)
        browser.wait_for_text("#snapshots", MARKUP)
        browser.check_layouts("fs")
        browser.choose("Delete")
        browser.press(TAB + ENTER)
        wait_for(lambda: MARKUP not in browser.text("body"), "the snapshot is gone")
        browser.choose("File systems")
        browser.wait_for_text("#stores [data-name=Snapshots]", "0")
        session = self.session("root")
        self.assertEqual(post(self.member, "call/fs/snapshot", "target=home&key=later", authorization=session)[0], 200)
        browser.wait_for_text("#stores [data-name=Snapshots]", "1")
        browser.choose("Volumes")
        browser.choose("ledger")
        browser.wait_for_text("#summary", "Last commit")
        wait_for(lambda: browser.run("return import('/status/member.js').then((member) => member.call('backups'))"
                                     ".then(({ backups }) => backups.length, () => 0)"), "a backup has begun")
        browser.choose("Backups")
        browser.wait_for_text("#backups", "on m1")
        browser.block("*/status/call/backups*")
        browser.call("/refresh", {})
        browser.wait_for_text("#repository", "does not answer")
        browser.block()
        browser.wait_for_text("#backups", "on m1")
        browser.check_layouts("backups")

    def test_root_manages_users_and_keys_and_finds_that_in_the_audit_log(self):
        self.log_in("root", "users")
        browser.choose("New role")
        browser.press(f"staff{TAB}volume:ledger{ENTER}")
        browser.wait_for_text("#rights", "read volume:ledger")
        browser.choose("Users")
        browser.choose("New user")
        browser.fill("Name", f"{NAME}{TAB}first{TAB}firts{ENTER}")
        self.assertEqual(browser.run("return document.activeElement.validationMessage"), "The two passwords differ.")
        browser.check_layouts("new-user")
        browser.fill("Once more", "first" + ENTER)
        browser.wait_for_text("h1", NAME)
        browser.choose("Grant")
        browser.fill("Permission", "store:default//cairn/" + ENTER)
        browser.wait_for_text("dialog", "would open other services")
        browser.fill("Permission", f"bucket:private/{MARKUP}{TAB}readw")
        browser.choose("Grant", within="dialog")
        wait_for_no_dialog()
        browser.choose("Give a role")
        browser.fill("Role", "staff" + ENTER)
        wait_for_no_dialog()
        browser.wait_for_text("#rights", "volume:ledger")
        [described] = json.loads(self.as_root("status", NAME, "--json").stdout)["users"]
        self.assertEqual(described["rights"], ["read volume:ledger", f"readwrite bucket:private/{MARKUP}"])
        browser.choose("Set a password")
        browser.press(f"unheard{TAB}unheard{ENTER}")
        browser.wait_for_text("dialog", "The password is set")
        self.assertEqual([bool(self.session(NAME, each)) for each in ("first", "unheard")], [False, True])
        browser.press(ENTER)

        browser.choose("New access key")
        browser.fill("Name", MARKUP + ENTER)
        s3 = self.cluster.client(key=(key := shown_key()))
        browser.check_layouts("secret")
        browser.press(ESCAPE)
        self.assertEqual([s3.put(f"private/{name}").status for name in (MARKUP, "other")], [200, 403])
        browser.wait_for_text("#access-keys", key.id)
        self.assertNotIn(key.secret, browser.run("return document.body.outerHTML"))
        browser.check_layouts("user")
        confirm("Revoke")
        wait_for_no_dialog()
        self.assertEqual(s3.put(f"private/{MARKUP}").status, 403)
        confirm("Take away")
        wait_for(lambda: not browser.text("#rights, #roles, dialog"), "nothing is left")
        browser.choose("Access keys")
        browser.wait_for_text("#access-keys", NAME)
        browser.check_layouts("access-keys")
        browser.type("[type=search]", key.id + ENTER)
        wait_for(lambda: len(browser.text("#access-keys button").splitlines()) == 1, "one key fits")
        confirm("Delete")
        browser.wait_for_text("#keys", "no access keys")
        browser.choose("Users")
        browser.wait_for_text("#role-rows", "staff")
        browser.check_layouts("users")
        browser.choose(NAME)
        confirm("Delete")
        browser.wait_for_text("#rows", "anna")
        self.assertNotIn("<img", self.as_root("ls").stdout)

        changes = self.cluster.folder / "audit/changes.log"  # as for the command, no user can push these out
        wait_for(lambda: '"Auth/UserDelete","user":"root"' in changes.read_text().rpartition(key.id)[2], "a line")
        for file in changes.parent.iterdir():
            self.assertNotRegex(file.read_text(), f"{key.secret}|unheard")
        browser.choose("Audit log")
        browser.wait_for_text("h1", "Audit log of m1")
        browser.wait_for_text("#rows", NAME)
        self.assertEqual(browser.text("#whose a").splitlines(), ["Read more", "m2", "m3"])
        browser.check_layouts("audit")
        browser.type("[type=search]", "service=etcd user=root onerror auth/user" + ENTER)
        wait_for(lambda: re.findall(r"Auth/User(\w+)", browser.text("#rows")) ==
                 ["Delete", "RevokeRole", "ChangePassword", "GrantRole", "GrantRole", "Add"], "the newest comes first",
                 explain=lambda: browser.text("#page"))

    def test_a_user_has_her_own_password_keys_and_bucket(self):
        self.log_in("cleo", "buckets")
        self.assertNotRegex(browser.text("#menu"), "Users|Access keys|Audit")
        browser.choose("New bucket")
        browser.fill("Name", "others" + ENTER)
        browser.wait_for_text("dialog", "no permission")
        browser.fill("Name", "cleos" + ENTER)
        browser.wait_for_text("#objects", "no objects here")
        browser.choose("Your account")
        browser.wait_for_text("#rights", "readwrite bucket:cleos")
        browser.choose("New access key")
        browser.fill("Name", f"laptop{TAB}cleos/a/{TAB} {ENTER}")  # the blank checks the box
        s3 = self.cluster.client(key=shown_key())
        browser.press(ESCAPE)
        self.assertEqual([s3.get("cleos/a/b").status, s3.get("cleos/b").status, s3.put("cleos/a/b").status],
                         [404, 403, 403])
        browser.wait_for_text("#access-keys", "cleo/laptop")
        browser.check_layouts("account")
        browser.choose("Change your password")
        browser.press(f"wrong{TAB}newer{TAB}newer{ENTER}")
        browser.wait_for_text("dialog", "old password is wrong")
        browser.fill("Present password", "secret" + ENTER)
        browser.wait_for_text("dialog", "is changed")
        browser.press(ENTER)
        self.assertEqual([bool(self.session("cleo", each)) for each in ("secret", "newer")], [False, True])
        confirm("Delete")  # this page is still logged in
        wait_for_no_dialog()
        self.assertEqual(s3.get("cleos/a/b").status, 403)
        browser.run("location.hash = '#/audit'")
        browser.wait_for_text("#audit", "no permission")
        browser.run("location.hash = '#/buckets/cleos'")
        confirm("Delete the bucket")
        browser.wait_for_text("#buckets", "no such bucket")

    def test_uploads_obey_the_permissions_and_the_policy(self):
        odd = MARKUP.replace("ü", "") + ".txt"  # the browser's driver has no locale
        files = {odd: b"text", "empty": b"", "large": os.urandom((16 << 20) + 1_234_567), "run.exe": b"MZ"}
        for name, content in files.items():
            (self.cluster.folder / name).write_bytes(content)
        paths = [self.cluster.folder / name for name in files]
        self.s3.put("photos", json.dumps({"Statement": [{
            "Effect": "Deny", "Principal": "*", "Action": "s3:PutObject", "Resource": "arn:aws:s3:::photos/*.exe",
            "Condition": {"IpAddress": {"aws:SourceIp": "127.0.0.0/8"}}}]}).encode(), query={"policy": ""}).ok()
        self.s3.put("photos/anna/new/large", b"older").ok()
        self.log_in("anna", "buckets/photos/objects/anna/new/")
        upload(paths[0], folder="bob")
        browser.wait_for_text("#uploads", "no permission")
        upload(*paths)
        browser.wait_for_text("#uploads li:last-child", "no permission")
        browser.wait_for_text("#uploads li:nth-child(4)", "exists already")
        self.assertEqual(self.s3.read("photos/anna/new/large"), b"older")
        browser.wait_for_text("#objects", odd)
        browser.check_layouts("uploads")
        browser.choose("Replace")
        browser.wait_for_text("#objects", "MiB")
        self.assertEqual(self.s3.get("photos/anna/new/run.exe").status, 404)
        for name in list(files)[:3]:
            self.assertEqual(self.s3.read(f"photos/anna/new/{name}"), files[name], name)
        self.assertEqual(self.s3.get(f"photos/anna/new/{odd}").headers["content-type"], "text/plain")
        self.assertNotIn(b"<Upload>", self.s3.get("photos", query={"uploads": ""}).ok().body)

    def test_uploads_take_only_the_next_piece_of_their_own_user(self):
        anna, root = self.session("anna"), self.session("root")

        def send(session, call, piece, **form):
            form = urllib.parse.urlencode({"target": "photos", "key": "anna/pieces", "size": 6, **form})
            return post(self.member, f"call/objects/{call}", f"{form}\n{piece}", authorization=session)
        for wrong in ({"type": "a\r\nb: c"}, {"target": "_cairn"}, {"key": ""}, {"size": 2}, {"size": 3}):
            self.assertEqual(send(anna, "send", "abc", **wrong)[0], 400, wrong)
        opened = send(anna, "send", "a\n&")[1]
        self.assertEqual(send(root, "put", "xyz", offset=3, **opened)[0], 503)
        self.assertEqual(send(anna, "put", "wxyz", offset=2, **opened)[0], 503)
        self.assertEqual(self.s3.get("photos/anna/pieces").status, 404)
        self.assertEqual(send(anna, "put", "def", offset=3, **opened)[0], 200)
        self.assertEqual(self.s3.read("photos/anna/pieces"), b"a\n&def")
        self.s3.delete("photos/anna/pieces").ok()

    def test_a_session_ends_with_its_user(self):
        session = self.session("bob")
        self.assertEqual(post(self.member, "call/buckets", authorization=session), (200, {"buckets": [], "more": 0}))
        self.as_root("rm", "bob", "--yes")
        self.assertEqual(post(self.member, "call/buckets", authorization=session)[0], 401)

    def test_with_a_dead_member_there_is_one_warning(self):
        self.s3.put("private/large", bytes(100_000)).ok()
        self.log_in("anna", "")
        self.cluster.members[2].kill()  # this test is the last
        for effect in ("a copy that does not work", "of m3 is away"):
            browser.wait_for_text("#problems small", effect)
        wait_for(lambda: not re.search("not work|is away|copies", browser.text("#problems strong")), "no more warnings")
        self.cluster.wait_shown(r"\n  so +The disk", "status", "--user=anna:secret", status=1)
        self.assertEqual(browser.text("figcaption a").splitlines(),
                         ["Keys", "ZooKeeper", "Buckets", "File systems", "Volumes", "Jobs"])
        wait_for(lambda: len(browser.text("figure:has(.line[d^=M]) strong").splitlines()) == 6, "each has a line")
        browser.check_layouts("overview")
        browser.run("document.querySelector('#problems a[href*=manual]').click()")  # each report may replace it
        browser.wait_for_text("article", "member")
        browser.check_layouts("manual")


class Open(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(S3Cluster(size=1, extra=["--cors=*"], election_ms=STEADY_MS))
        cls.member, cls.s3 = cls.cluster.members[0], cls.cluster.client()
        cls.s3.put("site").ok()

    def test_a_bucket_is_made_filled_and_deleted_without_users(self):
        (file := self.cluster.folder / "notes").write_bytes(os.urandom(700_000))
        browser.open(self.member.client_url() + "/#/buckets")
        browser.choose("New bucket")
        browser.fill("Name", "Fresh" + ENTER)
        browser.wait_for_text("dialog", "may have only a-z")
        browser.fill("Name", "fresh" + ENTER)
        browser.wait_for_text("h1", "fresh")
        upload(file)
        browser.wait_for_text("#objects", "notes")
        self.assertEqual(self.s3.read("fresh/notes"), file.read_bytes())
        confirm("Delete the bucket")
        browser.wait_for_text("dialog", "still has objects")
        self.s3.delete("fresh/notes").ok()
        browser.choose("Delete", within="dialog")
        browser.wait_for_text("#count", "1\u00a0bucket")
        for page, text in (("Audit log", "writes no audit log"), ("Users", "not closed"), ("Your account", "are off")):
            browser.choose(page)
            browser.wait_for_text("#page", text)

    def test_ten_thousand_buckets(self):
        with concurrent.futures.ThreadPoolExecutor(32) as pool:
            list(pool.map(lambda n: wait_for(lambda: self.s3.put(f"b-{n:04}").status == 200, "a bucket"), range(9999)))
        browser.open(self.member.client_url() + "/#/buckets")
        browser.wait_for_text("#count", "10,000")
        browser.choose("Show more")
        browser.wait_for_text("#rows", "b-0399")
        self.assertEqual(len(browser.text("#rows a").splitlines()), 400)
        browser.check_layouts("buckets")
        browser.type("[type=search]", "9876" + ENTER)
        browser.choose("b-9876")
        browser.wait_for_text("#objects", "no objects here")

    def test_pages_of_keys_pass_over_large_folders(self):
        keys = [f"a/{n}" for n in range(250)] + [f"b{n:03}" for n in range(250)]
        for first in range(0, len(keys), 100):
            puts = "".join(f"put {key} x\n" for key in keys[first:first + 100])
            self.cluster.etcdctl_until_it_passes("txn", text_in=f"\n{puts}\n\n")
        browser.open(self.member.client_url() + "/#/stores/default")
        browser.choose("Show more")
        browser.wait_for_text("#rows", "b249")
        self.assertEqual(browser.text("#rows a").splitlines(), ["a/", *keys[250:]])

    def test_pages_of_versions_are_those_of_the_protocol(self):
        self.s3.put("kept").ok()
        self.addCleanup(lambda: self.s3.delete("kept").ok())
        self.s3.put("kept/f100").ok()  # the version null
        self.s3.put("kept", VERSIONING, query={"versioning": ""}).ok()
        with concurrent.futures.ThreadPoolExecutor(8) as pool:
            list(pool.map(lambda n: self.s3.put(f"kept/f{n:03}").ok(), [*range(210), *range(0, 210, 2)]))
        listed = self.s3.get("kept", query={"versions": ""}).ok()
        versions = list(zip(listed.all("Version/Key"), listed.all("Version/VersionId")))
        for key, version in versions:
            self.addCleanup(self.s3.delete, f"kept/{key}", query={"versionId": version})
        self.assertEqual(len(versions), 316)
        browser.open(self.member.client_url() + "/#/buckets/kept/versions")
        browser.choose("Show more")
        browser.wait_for_text("#rows", "f209")
        self.assertEqual(list(zip(browser.text("#rows a").splitlines(), browser.text("#rows code").splitlines())),
                         versions)

    def test_the_manual_shows_drawings_and_finds_anchors(self):
        def wait_at_top(selector):
            wait_for(lambda: browser.run("const y = document.querySelector(arguments[0])?.getBoundingClientRect().top;"
                                         "return y >= 0 && y < 50", selector), f"{selector} is at the top")
        browser.open(self.member.client_url() + "/status#/manual")
        browser.wait_for_text("article a", "ZooKeeper")
        self.addCleanup(browser.open, "about:blank")
        browser.run("""const [pages, real] = [arguments[0], fetch];
            window.fetch = async (url, how) => {
                const name = String(url).split("status/docs/")[1];
                return name ? new Response(pages[name], { status: pages[name] ? 200 : 404 }) : real(url, how);
            }""", MANUAL)
        for place, selector in (("new/tls.md#tokens", "article h2"),
                                ("new/tls.md#limits", "article h3"), ("new/tls.md#limits-1", "article h4")):
            browser.run("return import('/status/parts.js').then(({ linked }) => linked(arguments[0])[1].click())",
                        f"see docs/{place}.")
            wait_at_top(selector)
        browser.choose("far")
        wait_at_top("article strong")
        self.assertEqual(browser.text("pre.drawing"), DRAWING)
        self.assertEqual(browser.text("article td"), "a|b <c>\nfar")
        self.assertEqual(browser.text("article ol ul"), "inner line")
        self.assertIn("<img src=x", browser.text("article ol"))
        self.assertNotRegex(browser.text("article"), "hidden|<a id")
        browser.check_layouts("drawing")
        browser.run("location.hash = '#/manual/old/none.md'")
        browser.wait_for_text("#page", "did not return this page")

    def test_another_site_cannot_make_it_act(self):
        self.s3.put("site/page", b"<p>another site", headers={"content-type": "text/html"}).ok()
        browser.open(self.cluster.url() + self.s3.presign("GET", "site/page").target)
        call, form = "call/objects/delete?own-host", "target=site&key=page"
        outcomes = browser.run("""const [url, body, headers] = arguments;
            return Promise.all([{}, { headers }, { headers, mode: "no-cors" }].map((how) =>
                fetch(url, { method: "POST", body, ...how }).then((answer) => answer.status, () => "blocked")))""",
                               f"{self.member.client_url()}/status/{call}", form, {"client-api-version": "console"})
        self.assertEqual(outcomes, [403, "blocked", 0])
        browser.errors()
        self.assertEqual(post(self.member, call, form, host="rebound.example")[0], 421)
        self.assertEqual(post(self.member, "call/objects/delete", form, host="rebound.example")[0], 403)
        self.assertEqual(post(self.member, call, form + "&etag=older")[0], 409)
        self.assertEqual(post(self.member, call, form + "%f")[0], 400)
        self.assertEqual(self.s3.get("site/page").status, 200)
        self.assertEqual(post(self.member, call, form)[0], 200)
        self.assertEqual(self.s3.get("site/page").status, 404)


if __name__ == "__main__":
    unittest.main()
