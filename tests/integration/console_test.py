#!/usr/bin/env python3
"""People work in the console, in a real browser. With CAIRN_SCREENSHOTS, it saves pictures in that folder."""

import base64
import concurrent.futures
import http.client
import json
import re
import unittest
import urllib.parse

import needs
from browser import Browser
from cluster import PATIENCE_S, free_ports, wait_for
from jobs_workers import JobsCluster
from s3_cluster import STEADY_MS, S3Cluster

needs.program("chromium", "chromium")
needs.program("chromium-driver", "chromedriver")
needs.modules("python3-kazoo", "kazoo")

from kazoo.client import KazooClient
from kazoo.security import make_digest_acl

MARKUP = "<img src=x onerror=alert(1)> &amp; 100% ü#?"
TAB, ENTER, ESCAPE = "\ue004", "\ue007", "\ue00c"
VERSIONING = b"<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>"
DRAWING = "┌───┐\n│ *a* │\n\n# └─▶ [b](c.md)\n"
FILLER = "Text.\n\n" * 60
MANUAL = {"moved.md": "| old | new |\n|---|---|\n| `old/tokens.md` | [TLS](new/tls.md#tokens) |\n", "new/tls.md": f"""\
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
browser = Browser()


def setUpModule():
    unittest.enterModuleContext(browser)


def post(member, path, body="", **headers):
    link = http.client.HTTPConnection(member.client, timeout=PATIENCE_S)
    try:
        link.request("POST", f"/status/{path}", body, {"client-api-version": "console", **headers})
        answer = link.getresponse()
        return answer.status, json.load(answer)
    finally:
        link.close()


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
                       ["close", "--yes", password]):
            done = cluster.change_users(*change)
            assert done.returncode == 0, done

    def log_in(self, user, place):
        browser.open(self.member.client_url() + "/version")
        browser.run("sessionStorage.clear()")
        browser.open(f"{self.member.client_url()}/#/{place}")
        browser.wait_for_text("#login", "Log in")
        browser.press(f"{user}{TAB}secret{ENTER}")
        browser.wait_for_text("#me", user)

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
        post(self.member, "call/keys/put", urllib.parse.urlencode(change), authorization=session)
        browser.choose("Delete")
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
        browser.choose("Volumes")
        browser.choose("ledger")
        browser.wait_for_text("#summary", "Last commit")
        wait_for(lambda: browser.run("return import('/status/member.js').then((member) => member.call('backups'))"
                                     ".then(({ backups }) => backups.length, () => 0)"), "a backup has begun")
        browser.choose("Backups")
        browser.wait_for_text("#backups", "on m1")
        browser.check_layouts("backups")

    def test_a_session_ends_with_its_user(self):
        session = post(self.member, "session", authorization=b"Basic " + base64.b64encode(b"bob:secret"))[1]["session"]
        self.assertEqual(post(self.member, "call/buckets", authorization=session), (200, {"buckets": [], "more": 0}))
        self.cluster.change_users("rm", "bob", "--yes", "--user=root:secret")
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

    def test_the_manual_shows_drawings_and_finds_anchors_and_moved_pages(self):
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
        for place, selector in (("old/tokens.md", "article h2"), ("old/tokens.md#limits", "article h4"),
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
