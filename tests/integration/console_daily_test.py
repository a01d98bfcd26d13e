#!/usr/bin/env python3
"""The console stays true in daily use: while data and rights change, calls are slow, and logins end."""

import base64
import concurrent.futures
import json
import pathlib
import re
import unittest
import urllib.parse

from cluster import ROOT, free_ports, wait_for
from console import (ENTER, ESCAPE, MARKUP, TAB, answer_login, browser, confirm, log_in, post, shown_key, upload,
                     wait_for_no_dialog)
from s3_cluster import STEADY_MS, S3Cluster


def visit(place, selector, text):
    browser.run("location.hash = arguments[0]; return new Promise((done) => (window.onhashchange = () => done()))",
                f"#/{place}")
    browser.wait_for_text(selector, text)


def wait_until_fresh(selector, text, shown=True):
    """A page catches up when its tab is shown again, which spares the test each pause."""
    def fresh():
        browser.run("document.dispatchEvent(new Event('visibilitychange'))")
        return (text in browser.text(selector)) == shown
    wait_for(fresh, f"{selector} has {text!r}: {shown}", explain=lambda: browser.text("body"))


def hold(call, after=0):
    """Such calls wait for release(), except the first ones."""
    browser.run("""let [name, free] = arguments;
        const [real, released] = [fetch, new Promise((resolve) => (window.release = resolve))];
        window.held = false;
        window.fetch = async (url, how) => {
            if (String(url).endsWith(name) && free-- <= 0) await (window.held = true, released);
            return real(url, how);
        }""", f"call/{call}", after)


def wait_held():
    wait_for(lambda: browser.run("return held"), "a call is held")


def buttons():
    return set(browser.text("#page button").splitlines())


def search(text):
    browser.run("document.querySelector('[type=search]').value = ''")
    browser.type("[type=search]", text + ENTER)


class Daily(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.enterClassContext(browser)
        cluster = cls.cluster = S3Cluster(size=1, election_ms=STEADY_MS, extra=["--bcrypt-cost=4"])
        cls.member = cluster.members[0]
        cls.member.extra.append(f"--audit-log={cluster.folder}/audit")
        cls.enterClassContext(cluster)
        cls.s3 = cluster.client()
        for path in ("docs", "docs/a/one", "docs/b/two"):
            cls.s3.put(path, b"12345" if "/" in path else b"").ok()
        cluster.put("a/one", "1")
        (cluster.folder / "password").write_text("secret")
        password = f"--new-password-file={cluster.folder}/password"
        for change in (["add", "anna", password], ["add", "rita", password],
                       ["grant", "anna", "readwrite", "bucket:docs/a/", "store:default/a/"],
                       ["grant", "role:readers", "read", "bucket:docs", "store:default/a/"],
                       ["join", "rita", "readers"], ["close", "--yes", password]):
            done = cluster.change_users(*change)
            assert done.returncode == 0, done

    def tearDown(self):
        self.assertEqual(browser.errors(), [])

    def as_root(self, call, **form):
        login = b"Basic " + base64.b64encode(b"root:secret")
        session = post(self.member, "session", authorization=login)[1]["session"]
        status, answer = post(self.member, f"call/{call}", urllib.parse.urlencode(form), authorization=session)
        self.assertEqual(status, 200, answer)
        return answer

    def open_uploads(self, bucket):
        return self.s3.get(bucket, query={"uploads": ""}).ok().all("Upload/Key")

    def test_a_cluster_with_only_small_objects_shows_a_size(self):
        log_in(self.member, "rita", "disks")
        browser.wait_for_text(".facts small", "0 B in 0")  # this test is the first
        wait_for(lambda: re.match(r"[1-9]", browser.text(".facts b")), "they have a size")
        visit("", "figure", "their records")
        self.assertNotRegex(browser.text("figure b"), r"(?m)^0 B")

    def test_any_bytes_can_be_stored_and_changed(self):
        def saved():
            browser.choose("Save")
            wait_for_no_dialog()
            return base64.b64decode(self.as_root("keys", target="default", key="a/bytes")["keys"][0]["value"])
        log_in(self.member, "anna", "stores/default/keys/a/")
        browser.choose("New key")
        browser.type("dialog input", "bytes")
        browser.fill("Value", r"\x00\xFF\r")
        browser.wait_for_text("dialog", "stored as four characters")
        browser.click("dialog [type=checkbox]")
        browser.choose("Save")
        self.assertIn("must begin", browser.run("return document.activeElement.validationMessage"))
        browser.fill("Value", "\\x00\\xFF\\x5c\\x0d\nb")
        browser.wait_for_text("dialog", "6\u00a0bytes")
        browser.check_layouts("escapes")
        self.assertEqual(saved(), b"\0\xff\\\r\nb")
        browser.choose("bytes")
        browser.choose("Edit")
        browser.type("dialog textarea", r"\x01")
        self.assertEqual(saved(), b"\0\xff\\\r\nb\1")
        self.as_root("keys/put", target="default", key="a/bytes", value="C:\\x41",
                     revision=self.as_root("keys", target="default", key="a/bytes")["keys"][0]["revision"])
        wait_until_fresh("pre", "C:\\x41")
        browser.choose("Edit")
        browser.click("dialog [type=checkbox]")
        self.assertEqual(saved(), b"C:\\x41")

    def test_versions_are_switched_on_and_restored(self):
        path = f"drafts/{MARKUP}+"
        self.s3.put("drafts").ok()
        self.s3.put(path, b"first").ok()
        log_in(self.member, "root", "buckets/drafts/versions/")
        browser.choose("Delete", within="#rows")
        self.assertRegex(browser.text("dialog"), r"(?s)^Delete this object\?(?!.*null)")
        browser.press(ESCAPE)
        confirm("Switch versioning on")
        browser.wait_for_text("#head", "Suspend versioning")
        self.s3.put(path, b"the second").ok()
        wait_until_fresh("#rows", "10 B")
        browser.check_layouts("restore")
        confirm("Restore")
        wait_for_no_dialog()
        self.assertEqual(self.s3.read(path), b"first")
        browser.choose("Delete", within="#rows")
        browser.wait_for_text("dialog", "the version before it comes back")
        browser.press(TAB + ENTER)
        wait_for_no_dialog()
        self.assertEqual(self.s3.read(path), b"the second")
        confirm("Suspend versioning")
        browser.wait_for_text("#summary", "Suspended")

    def test_a_dialog_stays_until_its_call_has_ended(self):
        log_in(self.member, "root", "access-keys")
        hold("access-keys/add")
        browser.choose("New access key")
        browser.fill("Name", f"nightly{TAB}anna{ENTER}")
        wait_held()
        browser.choose("Cancel")
        browser.press(ESCAPE + ESCAPE)
        visit("audit/change/nightly", "h1", "Audit log")
        browser.run("release()")
        self.assertEqual(self.cluster.client(key=shown_key()).read("docs/a/one"), b"12345")
        browser.press(ESCAPE)
        visit("users/anna", "#access-keys", "nightly")
        confirm("Delete", within="#access-keys tr:last-child")
        wait_until_fresh("#theirs", "nightly", shown=False)
        visit("audit/change/nightly", "#when", "As of")
        wait_for(lambda: browser.choose("Read again") or "access-keys/delete" in browser.text("#rows"), "its line")

    def begin_upload(self, bucket):
        self.s3.put(bucket).ok()
        (file := self.cluster.folder / "large").write_bytes(bytes((16 << 20) + 1))
        visit(f"buckets/{bucket}", "h1", bucket)
        hold("objects/send", after=2)
        upload(file)
        wait_held()
        self.assertEqual(self.open_uploads(bucket), ["large"])

    def test_the_end_of_a_login_strands_no_parts(self):
        log_in(self.member, "root", "")
        self.begin_upload("left")
        browser.click("#logout")
        browser.choose("Log out", within="dialog")
        browser.run("release()")
        browser.wait_for_text("#login", "Log in")
        self.assertEqual(self.open_uploads("left"), [])

        answer_login("root")
        self.begin_upload("cut")
        session = browser.run("return Object.values(sessionStorage)[0]")
        post(self.member, "session", method="DELETE", authorization=session)  # as a restart would
        answer_login("root")
        browser.wait_for_text("#uploads", "Interrupted")
        wait_for(lambda: not self.open_uploads("cut"), "its parts are freed")

        self.s3.put_part("cut/of a client", self.s3.begin("cut/of a client"), 1, bytes(2048)).ok()
        browser.choose("Show open uploads")
        browser.wait_for_text("#rows", "2 KiB")
        browser.check_layouts("open-uploads")
        confirm("Delete", within="#rows")
        browser.wait_for_text("#objects", "no open uploads")
        self.assertEqual(self.open_uploads("cut"), [])

    def test_pages_follow_outages_and_grants(self):
        self.as_root("users/add", target="late", password="secret")
        log_in(self.member, "late", "account")
        browser.choose("New access key")
        browser.fill("Name", "mine" + ENTER)
        shown_key()
        browser.press(ESCAPE)
        browser.wait_for_text("#access-keys", "nothing")
        self.as_root("users/grant", target="late", access="read", key="bucket:docs/a/")
        browser.wait_for_text("#access-keys", "docs/a/")  # by itself
        wait_until_fresh("#rights", "docs/a/")
        visit("buckets/docs/objects/b/", "#objects", "no permission")
        self.as_root("users/grant", target="late", access="readwrite", key="bucket:docs/b/")
        wait_until_fresh("#objects", "Delete")

        self.addCleanup(browser.block)
        browser.block("*/status/call/*")
        wait_until_fresh("#objects", "does not answer")
        browser.block()
        wait_until_fresh("#objects", "does not answer", shown=False)
        browser.block("*/status/call/*")
        browser.call("/refresh", {})
        browser.wait_for_text("#objects", "does not answer")
        self.assertNotIn("Audit log", browser.text("#menu"))
        browser.block()
        wait_until_fresh("#objects", "Delete")
        self.assertNotIn("does not answer", browser.text("#page"))

        self.as_root("users/delete", target="late")
        self.as_root("users/add", target="late", password="secret")
        log_in(self.member, "root", "users/late")
        wait_until_fresh("#theirs", "no access keys")
        visit("access-keys", "#access-keys", "an earlier user")
        visit("users/role:readers", "#holders", "rita")
        self.assertEqual(browser.text("#holders a"), "rita")

    def test_a_download_that_fails_leaves_the_console_open(self):
        def tabs():
            targets = browser.call("/goog/cdp/execute", {"cmd": "Target.getTargets", "params": {}})["targetInfos"]
            return [each for each in targets if each["type"] == "page" and self.member.client not in each["url"]]
        browser.call("/goog/cdp/execute", {"cmd": "Browser.setDownloadBehavior", "params": {
            "behavior": "allow", "downloadPath": browser.folder}})
        self.s3.put("docs/a/gone").ok()
        log_in(self.member, "anna", "buckets/docs/objects/a/")
        hold("objects/link")
        browser.choose("Download")
        self.s3.delete("docs/a/gone").ok()
        browser.run("release()")
        browser.wait_for_text("dialog", "The download has failed")
        browser.press(ESCAPE)
        wait_until_fresh("#rows", "gone", shown=False)
        browser.choose("Download")
        file = pathlib.Path(browser.folder, "one")
        wait_for(lambda: file.exists() and file.read_bytes() == b"12345", "the file is saved")
        wait_for(lambda: not tabs(), "its tab closes")
        browser.choose("Use another address")
        browser.fill("Address", f"http://127.0.0.1:{free_ports(1)[0]}{ENTER}")
        [failed] = wait_for(tabs, "another tab shows the error")
        browser.call("/goog/cdp/execute", {"cmd": "Target.closeTarget", "params": {"targetId": failed["targetId"]}})
        browser.wait_for_text("#gateway", "comes from")
        browser.check_layouts("download")

    def test_long_lists_keep_their_place_and_find_whole_keys(self):
        self.s3.put("many").ok()
        with concurrent.futures.ThreadPoolExecutor(8) as pool:
            list(pool.map(lambda n: self.s3.put(f"many/in/{n:03}").ok(), range(210)))
        for first in (0, 105):
            puts = "".join(f"put in/{n:03} x\n" for n in range(first, first + 105))
            self.cluster.etcdctl_until_it_passes("txn", "--user=root:secret", text_in=f"\n{puts}\n\n")
        log_in(self.member, "root", "")
        for place, opens in (("buckets/many/objects/in/", False), ("stores/default/keys/in/", True)):
            visit(place, "#rows", "000")
            browser.choose("Show more")
            browser.wait_for_text("#rows", "209")
            if opens:
                browser.choose("209")
            confirm("Delete", within="#page" if opens else "#rows tr:last-child")
            wait_for(lambda: browser.text("#rows a").endswith("208") and browser.run("return scrollY") > 1000,
                     "the list stays at its end", explain=lambda: browser.text("#page"))
            wait_for_no_dialog()
            search("in/007")
            wait_for(lambda: browser.text("#rows a") == "007", "the key is found")

    def test_only_permitted_changes_are_offered(self):
        log_in(self.member, "rita", "")
        for place, shown, offered in (("buckets", "docs", set()), ("buckets/docs", "Objects", set()),
                                      ("buckets/docs/objects/a/", "one", {"Download", "Share"}),
                                      ("stores/default/keys/a/", "one", set()),
                                      ("stores/default/key/a/one", "Lease", set()),
                                      ("users/rita", "bucket:docs", set()), ("users", "no permission", set())):
            visit(place, "#page", shown)
            self.assertEqual(buttons(), offered, place)
        visit("buckets/docs/objects/b/", "#rows", "two")
        self.addCleanup(self.s3.delete, "docs", query={"policy": ""})
        self.s3.put("docs", json.dumps({"Statement": [{
            "Effect": "Allow", "Principal": {"AWS": "arn:aws:iam::default:user/rita"}, "Action": "s3:PutObject",
            "Resource": "arn:aws:s3:::docs/b/*"}]}).encode(), query={"policy": ""}).ok()
        wait_until_fresh("#page button", "Upload")
        self.assertEqual(buttons(), {"Upload", "Download", "Share"})

        log_in(self.member, "anna", "buckets")
        browser.wait_for_text("#rows", "docs")
        self.assertEqual((buttons(), browser.text("#rows td[data-name=Size]")), (set(), "–"))
        visit("buckets/docs/objects/a/", "#rows", "one")
        self.assertEqual(buttons(), {"Upload", "Download", "Share", "Delete"})
        self.assertEqual(browser.text("#summary dt").splitlines(), ["Versioning", "Access"])

    def test_the_manual_is_searched(self):
        log_in(self.member, "rita", "manual")
        browser.wait_for_text("article", "The manual")
        search("signed LINKS")
        browser.wait_for_text("#manual", f"in the {len(list((ROOT / 'docs').rglob('*.md')))}\u00a0pages")
        self.assertEqual(set(browser.text("#found mark").lower().split()), {"signed", "link", "links"})
        browser.check_layouts("search")
        browser.choose("Signed links")
        wait_for(lambda: browser.run("const y = document.querySelector('[data-anchor=signed-links]')"
                                     "?.getBoundingClientRect().top; return y >= 0 && y < 50"), "its heading is shown")
        search("member_without_vote")
        browser.wait_for_text("#found", "Codes of problems")
        self.assertIn("member_without_vote warning It is new", browser.text("#found p"))
        search(f"({MARKUP}[")
        browser.wait_for_text("#manual", "No section")


if __name__ == "__main__":
    unittest.main()
