#!/usr/bin/env python3
"""`cairn usage`, its metrics, and its page in a real browser. With CAIRN_SCREENSHOTS, it saves pictures there."""

import json
import os
import re
import unittest

import mounts
import needs
from browser import Browser
from cluster import free_ports, wait_for
from s3_cluster import STEADY_MS, S3Cluster

HINDRANCE = mounts.isolate()
needs.program("chromium", "chromium")
needs.program("chromium-driver", "chromedriver")

VERSIONING = b"<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>"
MARKUP = "<img src=x onerror=alert(1)>\"\\"
ESCAPING = f"{MARKUP}\x1b[2J"
ODD = f"home:/{MARKUP}"
MANY = 210  # more than a member reads at once
MB = 1_000_000
TAB, ENTER = "\ue004", "\ue007"


class Usage(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cluster = cls.cluster = S3Cluster(1, election_ms=STEADY_MS,
                                          extra=["--bcrypt-cost=4", "--objects-trash-time=1h"])
        [cls.member], [port] = cluster.members, free_ports(1)
        cls.member.extra.append(f"--listen-mount-urls=http://127.0.0.1:{port}")
        cls.enterClassContext(cluster)
        for kind, name in (("store", "shop"), ("volume", "ledger"), ("fs", "home")):
            cluster.ensure_created(kind, name)
        s3 = cls.s3 = cluster.client()
        for bucket in ("photos", "small", *(f"empty-{number}" for number in range(MANY))):
            s3.put(bucket).ok()
        cluster.client(key=cluster.add_key("other", "--account=acme")).put("theirs").ok()
        s3.put("photos", VERSIONING, query={"versioning": ""}).ok()
        for size in (*[10] * MANY, 3 * MB, 5 * MB):
            s3.put("photos/a", b"x" * size).ok()
        s3.put_part("photos/b", s3.begin("photos/b"), 1, b"x" * MB).ok()
        for size in (MB, 900):
            s3.put("small/a", b"x" * size).ok()
        (cluster.folder / "password").write_text("secret")
        password = f"--new-password-file={cluster.folder}/password"
        for command in (["bucket", "quota", "photos", "20MB"], ["bucket", "quota", "small", "1000"],
                        ["fs", "subtree", "home:/bob", "--quota=8MB"], ["fs", "subtree", ODD],
                        *(["user", "add", name, password] for name in ("anna", "bob", "cleo", ESCAPING)),
                        ["user", "grant", ESCAPING, "readwrite", "bucket:empty-0"],
                        ["user", "grant", "anna", "readwrite", "bucket:photos", "fs:home", "fs:home/bob", "store:shop"],
                        ["user", "grant", "bob", "readwrite", "bucket:photos/bob/", "fs:home/bob,root_squash",
                         "store:shop/bob/", "store:default/bob/"],
                        ["user", "grant", "bob", "write", "bucket:small"],
                        ["user", "grant", "cleo", "read", "store:default", "store:*"],
                        ["user", "grant", "role:staff", "readwrite", "volume:ledger", "store:shop"],
                        ["user", "join", "cleo", "staff"], ["user", "close", "--yes", password]):
            done = cluster.change_users(*command[1:]) if command[0] == "user" else cluster.cairn(*command)
            assert done.returncode == 0, done

    def cairn(self, *arguments, user="root"):
        def succeeds():
            done = self.cluster.cairn(*arguments, f"--user={user}:secret")
            return done.returncode == 0 and done
        return wait_for(succeeds, f"{arguments} succeeds",
                        explain=lambda: self.cluster.cairn(*arguments, f"--user={user}:secret")).stdout

    def rows(self, *flags, user="root"):
        """By name; sums by their kind or owner."""
        return {row.get("name") or row.get("kind") or "".join(row["owners"]): row
                for row in json.loads(self.cairn("usage", "--json", *flags, user=user))["usage"]}

    def wait_row(self, name, condition):
        wait_for(lambda: condition(self.rows()[name]), f"the row {name} is right", explain=lambda: self.rows()[name])

    def test_figures(self):
        old = 10 * MANY + 3 * MB
        expected = {"kind": "bucket", "name": "photos", "owners": ["anna"], "used": old + 6 * MB, "quota": 20 * MB,
                    "live": 5 * MB, "versions": old, "uploads": MB, "snapshots": 0, "trash": 0}
        self.wait_row("photos", lambda row: row == expected)
        self.wait_row("all", lambda row: row["trash"] >= MB)
        rows = self.rows()
        self.assertEqual(sum(row["kind"] == "bucket" for row in rows.values()), MANY + 3)
        self.assertEqual([rows[name]["owners"] for name in ("theirs", "shop", "home:/bob", "default")],
                         [["account:acme"], ["anna", "role:staff"], ["anna", "bob"], []])
        self.assertEqual((rows["ledger"]["kind"], rows["ledger"]["versions"]), ("volume", None))
        self.assertRegex(self.cairn("usage", "--kind=bucket", "--top=1"),
                         rf"\nbucket +photos +anna +8.59 MiB +19.1 MiB +45% +2.86 MiB .*\nand {MANY + 2} more\n$")
        self.assertEqual(list(self.rows("--fullest", "--kind=bucket")), ["small", "photos"])
        self.assertEqual(self.rows("--by=kind")["bucket"]["used"], expected["used"] + 900)
        # The subtree is in anna's file system already.
        self.assertEqual({name: row["count"] for name, row in self.rows("--by=owner").items() if name},
                         {"anna": 3, "bob": 2, "role:staff": 2, "account:acme": 1, ESCAPING: 1})

        version = self.s3.put("photos/a", b"y").ok().headers["x-amz-version-id"]
        self.wait_row("photos", lambda row: (row["live"], row["versions"]) == (1, old + 5 * MB))
        self.s3.delete("photos/a", query={"versionId": version}).ok()
        self.wait_row("photos", lambda row: row == expected)

    @unittest.skipIf(HINDRANCE, HINDRANCE)
    def test_files_and_snapshots(self):
        mount = mounts.Mount("home", self.cluster.folder / "mount",
                             [f"--endpoints={self.member.endpoint()}", "--user=root:secret"])
        mount.start()
        self.addCleanup(mount.unmount)
        with open(mount / "bob/file", "wb") as file:
            file.write(os.urandom(4 * MB))
            file.flush()
            os.fsync(file.fileno())
        self.wait_row("home:/bob", lambda row: row["used"] > 4 * MB and row["quota"] == 8 * MB)
        self.cairn("fs", "snapshot", "home", "before")
        (mount / "bob/file").unlink()
        self.wait_row("home", lambda row: row["used"] < MB and row["snapshots"] >= 4 * MB)

    def test_users_see_what_they_may_read_whole(self):
        def owners(user):
            return {name: row["owners"] for name, row in self.rows(user=user).items()}
        self.assertEqual(owners("anna"), {**dict.fromkeys(("photos", "home", "home:/bob", "shop"), ["anna"]), ODD: []})
        self.assertEqual(owners("bob"), {"home:/bob": ["bob"]})
        self.assertEqual(owners("cleo"), {"default": [], "shop": ["role:staff"], "ledger": ["role:staff"]})
        self.assertEqual(list(self.rows("--by=kind", user="bob")), ["subtree"])
        self.assertEqual(self.rows("--owner=anna", user="bob"), {})
        refused = self.cluster.cairn("usage")
        self.assertEqual((refused.returncode, refused.stdout), (1, ""))
        self.assertIn("log in as a user", refused.stderr)

    def test_terminal_and_wrong_flags(self):
        self.assertIn(f"{MARKUP}?[2J", self.cairn("usage"))
        for flag, advice in (("--by=size", "owner or kind"), ("--kind=x", "bucket, fs"), ("--top=0", "--top=20")):
            done = self.cluster.cairn("usage", flag)
            self.assertEqual(done.returncode, 2, done)
            self.assertIn(advice, done.stderr)

    def test_metrics_name_nothing_unless_told(self):
        def page():
            return self.member.get("/metrics")[1]
        self.rows()
        wait_for(lambda: f'cairn_usage_things{{kind="bucket"}} {MANY + 3}\n' in page(), "the sums", explain=page)
        self.assertEqual(self.member.metric('cairn_usage_bytes{kind="bucket",part="uploads"}'), MB)
        self.assertNotRegex(page(), "photos|anna|/bob")
        refused = self.cluster.cairn("settings", "set", "usage-metrics-names=201", "--user=root:secret")
        self.assertIn("from 0 to 200", refused.stderr)
        self.cairn("settings", "set", "usage-metrics-names=1")
        wait_for(lambda: "photos" in page(), "the names", explain=page)
        self.assertEqual(set(re.findall(r'cairn_usage_.*(?:name|owner)="(.*?)"', page())), {"photos", "small", "anna"})
        self.assertEqual(self.member.metric('cairn_usage_thing_quota_bytes{kind="bucket",name="small"}'), 1000)
        self.cairn("settings", "rm", "usage-metrics-names")
        wait_for(lambda: "photos" not in page(), "the names are gone", explain=page)

    def test_the_flag_for_names_counts_from_the_start(self):
        with S3Cluster(1, extra=["--usage-metrics-names=1"]) as cluster:
            cluster.client().put("named").ok()
            cluster.client().put("named/a", bytes(MB)).ok()
            wait_for(lambda: cluster.cairn("usage") and 'name="named"' in cluster.members[0].get("/metrics")[1],
                     "the bucket is named")

    def test_page(self):
        browser = self.enterContext(Browser())

        def log_in(user):
            browser.open(self.member.client_url() + "/version")
            browser.run("sessionStorage.clear()")
            browser.open(f"{self.member.client_url()}/#/usage")
            browser.wait_for_text("#login", "Log in")
            browser.press(f"{user}{TAB}secret{ENTER}")
        log_in("root")
        for text in ("Old versions 2.86 MiB", "45% of 19.1 MiB", ODD, ESCAPING):
            browser.wait_for_text("#usage", text)
        self.assertIn("more are not shown", browser.text("#space"))
        widths = browser.run("return [...document.querySelectorAll('#usage tbody tr:first-child rect')]"
                             ".map((e) => 9 * e.getBoundingClientRect().width / e.parentNode.clientWidth)")
        self.assertEqual([round(width) for width in widths], [5, 3, 1])
        browser.check_layouts("usage")
        browser.choose("By owner")
        browser.wait_for_text("#usage", "No owner")
        browser.check_layouts("usage-owners")
        browser.choose("role:staff")
        browser.wait_for_text("#usage", "ledger")
        self.assertNotIn("photos", browser.text("#usage"))
        log_in("bob")
        browser.wait_for_text("#usage", "home:/bob")
        self.assertNotRegex(browser.text("#space"), "photos|anna")
        self.assertEqual(browser.errors(), [])


if __name__ == "__main__":
    unittest.main(verbosity=2)
