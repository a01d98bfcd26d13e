#!/usr/bin/env python3
"""`cairn raft` and its page. The course and run_test.py look at members that are cut off."""

import json
import unittest

import needs
from browser import Browser
from cluster import Cluster, local_cluster, run_cairn

needs.program("chromium", "chromium")
needs.program("chromium-driver", "chromedriver")

MARKUP = "m3<i>&amp;"


def logs(member, *arguments):
    told = run_cairn("raft", "--json", f"--endpoints={member.endpoint()}", *arguments)
    return {log["name"]: log for log in json.loads(told.stdout)["members"]} if told.returncode == 0 else {}


def agree(seen, count):
    outlines = [(log["term"], log["leader"], log["cells"]) for log in seen.values() if log["leader"]]
    return len(outlines) == count and outlines == outlines[:1] * count and seen


class RaftView(unittest.TestCase):
    def test_command(self):
        with Cluster() as cluster:
            m1, m2, m3 = cluster.members
            cluster.ensure_created("store", "shop", "--members=m2,m3")
            self.assertEqual(list(cluster.wait(lambda: agree(logs(m1, "shop"), 2), "of one mind")), ["m2", "m3"])
            told = cluster.cairn("raft", "shoq")
            self.assertEqual((told.returncode, told.stdout), (1, ""))
            self.assertIn('there is no store "shoq"', told.stderr)
            self.assertEqual([m1.status(f"/status/raft?{query}") for query in ("store=shoq", "x")], [404, 400])

            for command in ("user add root:secret", "role add root", "user grant-role root root", "auth enable"):
                cluster.etcdctl_until_it_passes(*command.split())
            login = "--user=root:secret"
            cluster.wait(lambda: m1.status("/status/raft") == 401, "asking for a login")
            self.assertEqual(logs(m1, "--watch"), {})
            seen = cluster.wait(lambda: agree(logs(m1, login), 3), "of one mind")
            leader = seen[seen["m1"]["leader"]]
            self.assertEqual((leader["role"], leader["voters"], len(leader["followers"])), ("leader", list(seen), 2))
            self.assertGreaterEqual([log["vote"] for log in seen.values()].count(leader["name"]), 2)
            self.assertEqual(leader["runs"][-1]["term"], leader["term"])

            m2.kill()
            m3.pause()
            cluster.wait(lambda: [log["error"] or log["role"] for log in logs(m1, login).values()] ==
                         ["pre-candidate", "no answer", "no answer"], "shown without a majority")

    def test_page(self):
        cluster = Cluster()
        m1, m2, m3 = cluster.members
        m3.name = MARKUP
        local_cluster.introduce(cluster.members)
        with cluster, Browser() as browser:
            browser.open(f"{m1.client_url()}/status#/raft")
            browser.wait_for_text("#logs th", MARKUP)
            browser.wait_for_text("#raft .badge", "leader")
            m2.kill()
            browser.wait_for_text("#logs td", "no answer. Open its own page")
            cluster.put_again("a", "b")
            cluster.wait(lambda: browser.text("#logs .committed").split()[-1:] ==
                         [f"{m1.metric('cairn_raft_term'):.0f}"], "shown with their term")
            browser.emulate(360, "dark")
            cluster.wait(lambda: browser.run("return document.documentElement.scrollWidth <= 360"), "shown on a phone")
            self.assertEqual(browser.errors(), [])


if __name__ == "__main__":
    unittest.main(verbosity=2)
