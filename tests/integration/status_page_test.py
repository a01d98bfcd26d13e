#!/usr/bin/env python3
"""The status page in a real browser."""

import json
import unittest

import needs
from browser import Browser
from certificates import Authority
from cluster import Cluster, wait_for
from secure import switch_users_on

needs.program("chromium", "chromium")
needs.program("chromium-driver", "chromedriver")

MARKUP = "<i>m3</i>&amp;<script>alert(1)</script>"
ARROW_LEFT = "\ue012"


class Page(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.browser = cls.enterClassContext(Browser())

    def check_policy(self, origin):
        self.assertEqual([error for error in self.browser.errors() if origin in error], [])
        asked = self.browser.run("return performance.getEntriesByType('resource').map((e) => new URL(e.name).origin)")
        self.assertEqual(set(asked), {origin})
        with self.assertRaisesRegex(AssertionError, "TrustedHTML"):
            self.browser.run("document.body.innerHTML = '<b>markup</b>'")
        self.browser.open("about:blank")

    def check_charts(self):
        self.browser.choose("Keys")
        self.browser.wait_for_text("figure:last-child li", "keys 20")
        self.assertTrue(self.browser.run("return [...document.querySelectorAll('figure')]"
                                         ".every((chart) => chart.querySelector('.line[d^=M]'))"))
        self.browser.type("figure", ARROW_LEFT)
        self.browser.wait_for_text("figure:last-child time", ":")
        self.browser.click("#ranges [value='60']")
        self.assertEqual(self.browser.text("[aria-pressed=true]"), "1 hour")

    def check_services(self):
        mail = {"name": "Mail", "members": ["m1", "m2"], "requests_per_second": 12.5, "request_ms": None,
                "figures": [{"name": "boxes", "value": 1234}]}
        shown = self.browser.run("""return (async () => {
            const { open } = await import("/status/overview.js");
            const report = { ...await (await fetch("/status/report")).json(), services: [arguments[0]] };
            const root = document.createElement("div");
            open({ root, report, tiles: [], signal: AbortSignal.abort() })(report);
            return root.querySelector("figure").textContent;
        })()""", mail)
        self.assertRegex(shown, "^Mail.*boxes: 1,234")

    def check_shards(self):
        self.assertEqual(self.browser.text("#shards"), "")
        shard = {"name": "shop.3", "state": "ok", "keys": 12, "data_bytes": 2048,
                 "range": {"role": "serving", "first_key": MARKUP, "note": "one key"},
                 "copies": [{"member": "m1", "state": "leader", "load": 0.31}]}
        shop = {**shard, "name": "shop", "kind": "sharded", "alarms": [], "revision": 5, "quota_bytes": None,
                "backup_ms": None, "shards": [shard]}
        shown = self.browser.run("""return (async () => {
            const { copiesOf } = await import("/status/stores.js");
            document.getElementById("page").append(copiesOf(arguments[0]));
            return document.querySelector("#shards tbody").innerText;
        })()""", shop)
        self.assertEqual(" ".join(shown.split()),
                         f"shop.3 from {MARKUP} OK Not split: one key 12 2 KiB 31% m1 (leader)")

    def test_follows_a_cluster_that_falls_apart(self):
        cluster, browser = Cluster(), self.browser
        m1, m2, m3 = cluster.members
        m3.name = MARKUP
        for member in cluster.members:
            member.initial_cluster = member.initial_cluster.replace("m3=", MARKUP + "=")
        with cluster:
            browser.emulate(1280, "light")
            cluster.write(20, "before the page opens")
            wait_for(lambda: any(s["load"]["writes_per_second"] for s in json.loads(m1.get("/status/history")[1])),
                     "the writes are in the history")
            browser.open(m1.client_url())
            browser.wait_for_text("#verdict", "The cluster serves")
            browser.wait_for_text("#members", "Leader")
            browser.wait_for_text("#promises", "The default store uses 0% of its quota")
            browser.choose("All events")
            browser.wait_for_text("#details #events", "leads in term")
            self.assertEqual(browser.text("#members .key").splitlines(), [MARKUP, "m1", "m2"])
            browser.choose(MARKUP)
            browser.wait_for_text("#summary", "Free for the data")
            browser.check_layouts("member")
            self.check_charts()
            self.check_services()
            self.check_shards()
            cluster.create_store("shop")
            browser.wait_for_text("#stores", "shop")
            browser.choose("Overview")

            m3.kill()
            browser.wait_for_text("#verdict", "Degraded")
            browser.wait_for_text("#problems", f"m1 has not reached {MARKUP}")
            m2.kill()
            browser.wait_for_text("#problems", "There is no majority")
            browser.check_layouts("failing")

            m1.kill()
            browser.wait_for_text("#offline", m2.client_url())
            m1.start()
            m2.start()
            browser.wait_for_text("#verdict", "Degraded")
            browser.wait_for_text("#live", "Live")
            self.check_policy(m1.client_url())

    def test_login_over_tls_without_a_majority(self):
        cluster, browser = Cluster(size=2, extra=["--bcrypt-cost=4"]), self.browser
        m1, m2 = cluster.members
        authority = Authority(cluster.folder / "certificates")
        authority.sign("member")
        cluster.etcdctl_flags = authority.etcdctl_flags()
        for member in cluster.members:
            member.client_scheme, member.ssl_context = "https", authority.ssl_context()
            member.extra += authority.server_flags("member")[:2]
        with cluster:
            browser.open(m1.client_url() + "/status/")
            browser.wait_for_text("#members", "m2")
            switch_users_on(cluster.etcdctl_until_it_passes, user="zoë")
            browser.wait_for_text("#login", "Log in")
            self.assertNotIn("m2", browser.run("return document.body.textContent"))
            m2.kill()

            browser.type("#user", "zoë")
            browser.type("#password", "wrong\n")
            browser.wait_for_text("#refusal", "the user or the password is wrong")
            browser.type("#password", "zoë\n")
            browser.wait_for_text("#problems", "There is no majority")
            browser.open(m1.client_url())
            browser.wait_for_text("#verdict", "Failing")
            self.assertNotIn("Audit log", browser.text("#menu"))
            browser.click("#logout")
            browser.wait_for_text("#login", "Log in")
            self.check_policy(m1.client_url())


if __name__ == "__main__":
    unittest.main()
