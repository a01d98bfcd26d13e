#!/usr/bin/env python3
"""Today's program keeps the promises of released ones. Their records are in tests/compatibility, one folder each."""

import json
import unittest

import contents
import kept_data
import kept_users
import kept_witness
import needs
import services_surface
import surface
from cluster import WITH_ZOOKEEPER, encode_json, run_cairn, wait_for
from kept_data import recorded

needs.program("curl", "curl")
needs.modules("python3-kazoo", "kazoo")

import kept_stores
from znodes import session

ALLOWANCE_S = 10  # extra time that a new leader gives to each lease
FORMAT_VERSION = 7
RELEASED_FORMATS = {"a67cd22": 1, "d9d8fd8": 2, "c1a4816": 3, "f37cf8e2": 4, "4696c9e3": 5, "3de5e2a0": 6}
OPENING_S = 60  # time until the leases are read
REMOVED = {"/commands/endurance/--services: gone"}  # the changelog names what replaces each


class Data(unittest.TestCase):
    """Data that a released program has stored can be opened completely."""

    def check(self, member, expected):
        found, left = contents.read(member)
        # After a start, leases have the time that was left at their last checkpoint.
        for lease, seconds in expected.pop("seconds left").items():
            self.assertLessEqual(left[lease], seconds + ALLOWANCE_S, lease)
            self.assertGreater(left[lease], seconds - OPENING_S, lease)
        for name, value in expected.items():
            self.assertEqual(found[name], value, name)

    def test_it_opens_whole_and_goes_on(self):
        self.opens_whole("data.tar.xz")

    def test_it_opens_whole_though_the_family_latest_is_behind(self):
        """RocksDB could leave the files in this state (docs/reference/formats/disk.md#store)."""
        self.opens_whole("latest-behind.tar.xz")

    @unittest.skipUnless(WITH_ZOOKEEPER, "the recorded data needs this service")
    def test_named_stores_users_and_zookeepers_tree_open_whole(self):
        for data in recorded("stores.tar.xz"):
            members = kept_data.Reopened(data)
            stores = kept_stores.Stores(members)
            with self.subTest(data), members:
                expected = json.loads((data.parent / "stores.json").read_text(encoding="utf-8"))
                self.assertEqual(stores.read(), expected)
                with session(stores.zookeeper) as client:
                    self.assertEqual(client.create("/log/queue/n", sequence=True), "/log/queue/n0000000003")
                self.rises(stores.member)
                self.converts(members, stores.read)
                stores.member.kill()
                verified = run_cairn("verify", f"--data-dir={stores.member.data_dir}")
                self.assertEqual(verified.returncode, 0, verified.stdout + verified.stderr)

    @unittest.skipUnless(WITH_ZOOKEEPER, "the recorded data needs this service")
    def test_a_backup_of_them_is_restored_whole(self):
        for backup in recorded("stores.cairn"):
            members = kept_data.Reopened(backup)
            stores = kept_stores.Stores(members)
            with self.subTest(backup), members:
                expected = json.loads((backup.parent / "stores-restored.json").read_text(encoding="utf-8"))
                found = stores.read()
                # The new cluster has another id, and its member another address.
                for record in (found, expected):
                    del record["shop"]["cluster"], record["shop"]["members"]
                self.assertEqual(found, expected)
                stores.change("today", 3)

    def test_users_open_whole_and_keep_their_rights(self):
        for data in recorded("users.tar.xz"):
            with self.subTest(data), kept_data.Reopened(data) as members:
                member = members.members[0]
                expected = json.loads((data.parent / "users.json").read_text(encoding="utf-8"))
                self.assertEqual(kept_users.read(member), expected)
                for user in kept_users.NAMES:
                    self.assertTrue(kept_users.may_write(member, user, f"{user}/new"))
                    self.assertFalse(kept_users.may_write(member, user, "foreign"))

    def test_a_witness_remembers_which_machine_has_the_last_writes(self):
        for record in recorded("witness.json"):
            expected = json.loads(record.read_text(encoding="utf-8"))
            pair = kept_witness.Pair()
            self.addCleanup(pair.end)
            pair.unpack(record.parent)
            pair.witness.start()
            for name, value in expected["witness"].items():
                pair.wait_until_witness_knows(name, value)
            pair.behind.start()
            wait_for(lambda p=pair: "the witness knows of entries" in p.behind.log_text(), "the witness refuses",
                     explain=pair.logs)
            self.assertFalse(pair.behind.leads())
            pair.behind.kill()

            pair.ahead.start()
            pair.wait_healthy([pair.ahead])
            self.assertEqual(pair.keys(pair.ahead), expected["keys"])
            pair.put_into_both("new")
            pair.behind.start()
            pair.wait_healthy()
            self.assertEqual(pair.keys(pair.behind), pair.keys(pair.ahead))

    def opens_whole(self, archive):
        for data in recorded(archive):
            with self.subTest(data), kept_data.Reopened(data) as members:
                expected = json.loads((data.parent / "data.json").read_text(encoding="utf-8"))
                self.check(members.members[0], expected)
                self.goes_on(members, members.members[0], expected)
                if RELEASED_FORMATS[data.parent.name] < FORMAT_VERSION:
                    self.rises(members.members[0])
                self.converts(members, lambda m=members: contents.read(m.members[0])[0])
                members.members[0].kill()
                verified = run_cairn("verify", f"--data-dir={members.members[0].data_dir}")
                self.assertEqual(verified.returncode, 0, verified.stdout + verified.stderr)

    def rises(self, member):
        """Without the members that are gone, the cluster goes on to today's format version
        (docs/operating/versions.md)."""
        listed = member.post("/v3/cluster/member/list", {})
        for other in listed["members"]:
            if other["ID"] != listed["header"]["member_id"]:
                member.post("/v3/cluster/member/remove", {"ID": other["ID"]})
        risen = f'the cluster has agreed on a version of its formats","version":{FORMAT_VERSION}'
        wait_for(lambda: risen in member.log_text(), "the newest format version is agreed on", explain=member.log_text)

    def converts(self, members, read):
        """All stores leave RocksDB, and hold the same after a crash."""
        member, before = members.members[0], read()
        wait_for(lambda: not any(member.data_dir.glob("member/**/db/CURRENT")), "the files are converted",
                 explain=member.log_text)
        member.kill()
        self.assertTrue(any(member.data_dir.glob("member/**/db/TABLES")))
        members.start()
        self.assertEqual(read(), before)

    def goes_on(self, members, member, expected):
        """The member accepts writes, and still has the old and the new data after a crash."""
        for alarm in expected["alarms"]:
            member.post("/v3/maintenance/alarm", {"action": "DEACTIVATE", **alarm})
        for key in ("bulk", "new"):
            member.post("/v3/kv/put", json.loads(encode_json(key=key, value="written by today's program")))
        changed, _ = contents.read(member)
        self.assertEqual(changed["revision"], expected["revision"] + 2)
        self.assertEqual({at: contents.hash_at(member, at) for at in expected["hashes"]}, expected["hashes"])
        self.assertIn("written by today's program",
                      [value for _, value, *_ in changed["states"][str(changed["revision"])]])
        member.kill()
        members.start()
        again, _ = contents.read(member)
        self.assertEqual(again, changed)


class Surface(unittest.TestCase):
    """Everything that a released program offered to its users still exists."""

    def test_nothing_is_lost(self):
        records = {file.parent.name: json.loads(file.read_text(encoding="utf-8")) for file in recorded("surface.json")}

        def lost(now):
            return [f"{release}: {name}" for release, before in records.items() for name in surface.lost(before, now)
                    if name not in REMOVED and (WITH_ZOOKEEPER or "zookeeper" not in name.lower())]
        now = surface.read()
        with services_surface.Services() as services:
            now |= services.read()
            # Figures come with the members' reports. A loss of anything else needs no waiting.
            self.assertEqual([name for name in lost(now) if "/figures/" not in name], [])
            wait_for(lambda: not lost(now | services.figures()), "all figures are there",
                     explain=lambda: lost(now | services.figures()))

    def test_a_loss_is_seen_and_an_addition_is_none(self):
        before = {"flags": {"name": "default", "cors": ""}, "routes": {"/health": {"shape": [{"reason": "str"}]}},
                  "methods": {"Lock": surface.MISSING, "Put": 3}}
        more = {**before, "methods": {"Lock": 0, "Put": 3, "Get": 0}}
        self.assertEqual(surface.lost(before, more), [])
        less = {"flags": {"name": "other"}, "routes": {"/health": {"shape": [{}]}},
                "methods": {"Lock": 0, "Put": surface.MISSING}}
        self.assertEqual(surface.lost(before, less), [
            "/flags/name: was 'default', is 'other'", "/flags/cors: gone", "/routes//health/shape[]/reason: gone",
            "/methods/Put: was 3, is 'missing'"])


if __name__ == "__main__":
    unittest.main(verbosity=2)
