#!/usr/bin/env python3
"""A rolling upgrade with two builds: `cairn`, and `cairn-next`, which supports one more version.

docs/operating/versions.md defines the requirements. No acknowledged write is lost, and no member gets data that it
cannot read. The version rises when the last member is replaced. From then on the older program is refused.
"""

import json
import os
import pathlib
import unittest
import unittest.mock

import cluster
import contents
from cluster import BINARY, Cluster, wait_for
from writer import Writer

NEXT = pathlib.Path(os.environ.get("CAIRN_NEXT_BINARY", BINARY.with_name("cairn-next")))
NEXT_VERSION = 8
RISEN = f'the cluster has agreed on a version of its formats","version":{NEXT_VERSION}'
PUBLISHED = "the cluster knows which formats this member speaks"
NOT_UNDERSTOOD = "not understood"


def replace(member, binary):
    """Stops the member cleanly and starts the other program with its data."""
    if member.running():
        assert member.terminate() == 0, member.log_text()[-2000:]
    launch(member, binary)


def launch(member, binary):
    member.spawn([str(binary), "server", *member.flags()], env={"PATH": os.environ["PATH"]})


class Upgrade(unittest.TestCase):
    def setUp(self):
        cluster.require_binaries()
        if not NEXT.exists():
            raise AssertionError(f"{NEXT} is missing: build it with ./x build")

    def upgrade(self, members, member, binary):
        replace(member, binary)
        members.wait_healthy([member])
        wait_for(lambda: PUBLISHED in member.log_text().rpartition("cairn starts")[2],
                 f"{member.name} has published its formats", explain=members.logs)

    def expect_not_risen(self, members):
        # Long enough for members that ask once per election timeout.
        for member in members.members:
            members.put_again(f"asked-{member.name}", "x", on=member)
        for member in members.members:
            self.assertNotIn(RISEN, member.log_text())

    def expect_equal(self, members):
        """At one revision, because members may still write in the background."""
        revision = int(members.members[0].post("/v3/kv/range", {"key": "eA=="})["header"]["revision"])

        def hashes():
            try:
                return {contents.hash_at(member, revision) for member in members.members}
            except OSError:  # one member is not that far yet, or currently knows no leader
                return None
        self.assertEqual(len(wait_for(hashes, "all members have come that far", explain=members.logs)), 1)

    def test_a_cluster_is_replaced_member_by_member_under_load(self):
        with Cluster() as members:
            first, second, third = members.members
            with Writer(members.members) as writer:
                wait_for(lambda: writer.count() > 100, "the first writes")
                self.upgrade(members, first, NEXT)
                self.upgrade(members, second, NEXT)
                self.expect_not_risen(members)
                # Before all members are replaced, each can go back.
                self.upgrade(members, first, BINARY)
                self.upgrade(members, third, NEXT)
                self.expect_not_risen(members)
                before = writer.count()
                wait_for(lambda: writer.count() > before + 100, "writes while the versions differ")
                self.assertNotIn("rehearsal/", members.etcdctl("get", "--prefix", "rehearsal/", "--keys-only"))
                # A newer member crashes during the upgrade.
                second.kill()
                launch(second, NEXT)
                members.wait_healthy([second])
                self.upgrade(members, first, NEXT)
                for member in members.members:
                    wait_for(lambda m=member: RISEN in m.log_text(), f"{member.name} knows of the version",
                             explain=members.logs)
                # Members now write the new formats, and all of them can read these.
                rehearsed = ("get", "--prefix", "rehearsal/", "--keys-only")
                wait_for(lambda: members.etcdctl(*rehearsed).count("rehearsal/") == 3,
                         "each member writes in the new version", explain=members.logs)
                before = writer.count()
                wait_for(lambda: writer.count() > before + 100, "writes in the new version")
            kept = members.get_prefix("w/")
            lost = [key for key, value in writer.acknowledged.items() if kept.get(key) != value]
            self.assertEqual(lost, [])
            for member in members.members:
                self.assertNotIn(NOT_UNDERSTOOD, member.log_text())
                versions = json.loads(member.get("/version")[1])
                for name in ("etcdserver", "etcdcluster"):
                    self.assertRegex(versions[name], r"^3\.\d+\.\d+$")
            self.expect_equal(members)
            self.expect_refused(members, third)

    def expect_refused(self, members, member):
        self.assertEqual(member.terminate(), 0)
        launch(member, BINARY)

        def refused():
            return "this program speaks 1 to 7: start the program that this member had before" in member.log_text()
        wait_for(refused, "the older program is refused", explain=members.logs)
        member.usual_statuses = (1,)  # it may end by itself at this very moment
        member.kill()
        launch(member, NEXT)
        members.wait_healthy([member])

    def test_a_cluster_of_newer_programs_begins_in_their_version(self):
        with unittest.mock.patch.object(cluster, "COMMAND", [str(NEXT), "server"]), Cluster() as members:
            for member in members.members:
                wait_for(lambda m=member: RISEN in m.log_text(), f"{member.name} knows of the version",
                         explain=members.logs)


if __name__ == "__main__":
    unittest.main(verbosity=2)
