#!/usr/bin/env python3
"""The page of the buckets in a real browser. With CAIRN_SCREENSHOTS, it saves pictures in that folder."""

import os
import unittest

import needs
from browser import Browser
from cluster import wait_for
from s3_cluster import STEADY_MS, S3Cluster

needs.program("chromium", "chromium")
needs.program("chromium-driver", "chromedriver")

MARKUP = "<img src=x onerror=alert(1)> &amp; 100% ü+.txt"


class Buckets(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.browser = cls.enterClassContext(Browser())
        cls.cluster = cls.enterClassContext(S3Cluster(size=1, extra=["--s3-region=home"], election_ms=STEADY_MS))
        cls.s3 = cls.cluster.client(region="home")
        cls.s3.put("photos").ok()

    def log_in(self, secret):
        self.browser.run("document.getElementById('user').value = arguments[0]", self.cluster.key.id)
        self.browser.type("#password", secret + "\n")

    def test_browses_uploads_and_downloads(self):
        browser, folder = self.browser, self.cluster.folder
        for key in ("top", f"../{MARKUP}", "../report.txt"):
            self.s3.put(f"photos/{key}", key.encode()).ok()
        browser.call("/goog/cdp/execute", {"cmd": "Browser.setDownloadBehavior",
                                           "params": {"behavior": "allow", "downloadPath": str(folder / "saved")}})
        browser.open(self.cluster.members[0].client_url() + "/#/disks")
        browser.wait_for_text("#disks", "free")
        browser.wait_for_text(".facts", "Missing copies")
        browser.check_layouts("disks")
        browser.open(self.cluster.url() + "/_cairn/#photos/")
        browser.wait_for_text("#login", "Access key")
        self.log_in("wrong")
        browser.wait_for_text("#refusal", "check the secret key")
        browser.check_layouts("login")
        self.log_in(self.cluster.key.secret)
        browser.choose("Buckets")
        browser.wait_for_text("#entries", "photos/")
        browser.choose("photos/")
        browser.choose("../")
        browser.wait_for_text("#entries", MARKUP)
        browser.choose("report.txt")
        saved = folder / "saved" / "report.txt"
        wait_for(lambda: saved.exists() and saved.read_text() == "../report.txt", "the download is saved")

        new = folder / "new (1).bin"
        new.write_bytes(os.urandom(300_000))
        browser.type("#files", str(new))
        browser.wait_for_text("#entries", new.name)
        self.assertEqual(self.s3.read(f"photos/../{new.name}"), new.read_bytes())
        browser.run("window.confirm = () => false")
        saved.write_text("another")
        browser.type("#files", str(saved))
        browser.wait_for_text("#uploads", "it exists already")
        self.assertEqual(self.s3.read("photos/../report.txt"), b"../report.txt")
        browser.check_layouts("folder")
        self.assertEqual(browser.errors(), [])

    def test_a_stored_page_has_another_origin(self):
        pages = {"text/html": "<p>stored</p>", "image/svg+xml": "<svg xmlns='http://www.w3.org/2000/svg'/>"}
        for kind, page in pages.items():
            self.s3.put("photos/page", page.encode(), headers={"content-type": kind}).ok()
            self.browser.open(self.cluster.url() + self.s3.presign("GET", "photos/page").target)
            self.assertEqual(self.browser.run("return [document.contentType, origin]"), [kind, "null"])
        self.browser.errors()


if __name__ == "__main__":
    unittest.main()
