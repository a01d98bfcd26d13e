#!/usr/bin/env python3
"""All etcdctl commands for keys, watches, leases and maintenance, with all their flags. Over TLS and with a user, also
all others that need a cluster."""

import base64
import json
import re
import unittest

from cluster import Cluster, wait_for
from secure import SecureCluster


def text(encoded):
    return base64.b64decode(encoded or "").decode()


class Commands(unittest.TestCase):
    CLUSTER = Cluster

    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.CLUSTER()
        cls.cluster.__enter__()
        cls.members = cls.cluster.members

    @classmethod
    def tearDownClass(cls):
        cls.cluster.end()

    def ctl(self, *arguments, **more):
        return self.cluster.etcdctl(*arguments, **more)

    def json(self, *arguments, **more):
        return json.loads(self.ctl(*arguments, "-w", "json", **more))

    def revision(self):
        return self.json("get", "no such key")["header"]["revision"]

    def fails(self, words, *arguments, **more):
        result = self.ctl(*arguments, check=False, **more)
        self.assertNotEqual(result.returncode, 0, result.stdout)
        self.assertIn(words, result.stdout + result.stderr)

    def grant(self, seconds):
        said = self.ctl("lease", "grant", str(seconds))
        found = re.fullmatch(r"lease ([0-9a-f]+) granted with TTL\((\d+)s\)\n", said)
        self.assertTrue(found, said)
        self.assertEqual(int(found.group(2)), seconds)
        return found.group(1)


class Keys(Commands):
    def test_credentials_that_nobody_asks_for(self):
        self.assertEqual(self.ctl("--user=root:secret", "put", "c", "1"), "OK\n")

    def test_get_sorts_by_everything(self):
        # The versions are 3, 1 and 2. The orders of values and creations differ too.
        for key, value in [("s/c", "m"), ("s/a", "x"), ("s/b", "n"), ("s/c", "k"), ("s/a", "l"), ("s/a", "z")]:
            self.cluster.put(key, value)
        orders = {"KEY": "abc", "VERSION": "bca", "CREATE": "cab", "MODIFY": "bca", "VALUE": "cba"}
        for target, keys in orders.items():
            for order, expected in (("ASCEND", keys), ("DESCEND", keys[::-1])):
                got = self.ctl("get", "--prefix", "--keys-only", f"--sort-by={target}", f"--order={order}",
                               "s/").split()
                self.assertEqual("".join(k[-1] for k in got), expected, f"{target} {order}")
        first_two = self.ctl("get", "--prefix", "--keys-only", "--sort-by=VALUE", "--order=DESCEND", "--limit=2",
                             "s/").split()
        self.assertEqual(first_two, ["s/a", "s/b"])

    def test_get_ranges(self):
        for key in ("r/a", "r/b", "r/b/x", "r/c"):
            self.cluster.put(key, key.upper())
        self.assertEqual(self.ctl("get", "--keys-only", "r/a", "r/c").split(), ["r/a", "r/b", "r/b/x"])
        self.assertEqual(self.ctl("get", "--keys-only", "--prefix", "r/b").split(), ["r/b", "r/b/x"])
        self.assertEqual(self.ctl("get", "--keys-only", "--from-key", "--limit=2", "r/b/").split(), ["r/b/x", "r/c"])
        self.assertEqual(self.ctl("get", "--print-value-only", "r/b"), "R/B\n")
        self.assertEqual(self.ctl("get", "r/zzz"), "")
        self.assertEqual(self.ctl("get", "r/c", "r/a"), "")

    def test_get_prints_in_every_format(self):
        self.cluster.put("f", "v\u00fc")
        self.cluster.put("f", "v\u00fc")
        answer = self.json("get", "f")
        kv = answer["kvs"][0]
        self.assertEqual((text(kv["key"]), text(kv["value"]), kv["version"], answer["count"]), ("f", "v\u00fc", 2, 1))
        self.assertIn('"Value" : "v\u00fc"', self.ctl("get", "-w", "fields", "f"))
        self.assertEqual(self.ctl("get", "--hex", "f"), "\\x66\n\\x76\\xc3\\xbc\n")

    def test_get_at_old_revisions(self):
        revisions = []
        for value in "123":
            revisions.append(self.json("put", "old", value)["header"]["revision"])
        self.ctl("del", "old")
        for revision, value in zip(revisions, "123"):
            for member in self.members:
                self.assertEqual(self.cluster.get("old", f"--rev={revision}", on=member), value)
        self.assertEqual(self.cluster.get("old"), "")
        self.assertEqual(self.cluster.get("old", f"--rev={revisions[0] - 1}"), "")
        self.fails("etcdserver: mvcc: required revision is a future revision", "get", "old",
                   f"--rev={revisions[-1] + 1000}")

    def test_more_and_count(self):
        for number in range(7):
            self.cluster.put(f"m/{number}", "x")
        answer = self.json("get", "--prefix", "--limit=3", "m/")
        self.assertEqual((len(answer["kvs"]), answer["count"], answer.get("more", False)), (3, 7, True))
        answer = self.json("get", "--prefix", "--limit=7", "m/")
        self.assertEqual((len(answer["kvs"]), answer["count"], answer.get("more", False)), (7, 7, False))

    def test_put_and_what_it_leaves_as_it_was(self):
        lease = self.grant(600)
        self.assertEqual(self.ctl("put", "p", "one"), "OK\n")
        self.assertEqual(self.ctl("put", "--prev-kv", "p", "two"), "OK\np\none\n")
        self.assertEqual(self.ctl("put", "--prev-kv", "never/before", "x"), "OK\n")
        self.ctl("put", "--ignore-value", f"--lease={lease}", "p")
        kv = self.json("get", "p")["kvs"][0]
        self.assertEqual((text(kv["value"]), kv["lease"], kv["version"]), ("two", int(lease, 16), 3))
        self.ctl("put", "--ignore-lease", "p", "three")
        kv = self.json("get", "p")["kvs"][0]
        self.assertEqual((text(kv["value"]), kv["lease"]), ("three", int(lease, 16)))
        self.ctl("put", "p", "four")
        self.assertEqual(self.json("get", "p")["kvs"][0].get("lease", 0), 0)
        self.ctl("put", "from stdin", text_in="a\nb\n")
        self.assertEqual(self.cluster.get("from stdin"), "a\nb\n")
        self.fails("etcdserver: key not found", "put", "--ignore-value", "no/such/key")
        self.fails("etcdserver: requested lease not found", "put", "--lease=7fffffff", "p", "x")
        self.fails("etcdserver: key is not provided", "put", "", "x")

    def test_del(self):
        for key in ("d/a", "d/b", "d/c", "d/d", "d/e"):
            self.cluster.put(key, key.upper())
        self.assertEqual(self.ctl("del", "--prev-kv", "d/a"), "1\nd/a\nD/A\n")
        self.assertEqual(self.ctl("del", "d/b", "d/d"), "2\n")
        self.assertEqual(self.ctl("del", "--prefix", "--prev-kv", "d/d"), "1\nd/d\nD/D\n")
        before = self.revision()
        self.assertEqual(self.ctl("del", "d/a"), "0\n")
        self.assertEqual(self.revision(), before, "nothing deleted is no revision")
        self.cluster.put("zz/1", "x")
        self.cluster.put("zz/2", "x")
        self.assertEqual(self.ctl("del", "--from-key", "zz/"), "2\n")
        self.assertEqual(self.cluster.get("d/e"), "D/E")

    def test_txn_compares_everything(self):
        lease = self.grant(600)
        revision = self.json("put", "t", "b")["header"]["revision"]
        self.ctl("put", f"--lease={lease}", "t/leased", "x")
        true = ['value("t") = "b"', 'value("t") > "a"', 'value("t") < "c"', 'ver("t") = "1"', 'ver("t") > "0"',
                f'mod("t") = "{revision}"', f'create("t") = "{revision}"', f'mod("t") < "{revision + 1}"',
                'create("t/none") = "0"', 'ver("t/none") = "0"']
        false = ['value("t") = "c"', 'value("t/none") = ""', 'ver("t") > "1"', f'mod("t") > "{revision}"',
                 'create("t") = "0"']
        for compares, expected in ([(c, "SUCCESS") for c in true] + [(c, "FAILURE") for c in false] +
                                   [("\n".join(true), "SUCCESS"), ("\n".join([*true, false[0]]), "FAILURE"),
                                    ("", "SUCCESS")]):
            for member in self.members:
                said = self.ctl("txn", on=member, text_in=f"{compares}\n\nget t\n\nget t/leased\n\n" if compares
                                else "\nget t\n\nget t/leased\n\n")
                found = ["t", "b"] if expected == "SUCCESS" else ["t/leased", "x"]
                self.assertEqual(said.split(), [expected, *found], compares)

    def test_txn_does_all_or_nothing(self):
        self.ctl("del", "--prefix", "x/")
        self.cluster.put("x/1", "1")
        before = self.revision()
        said = self.ctl("txn", text_in='ver("x/1") = "1"\n\n'
                        'put x/2 two\nget x/2\ndel x/1\nget x/ --prefix\nput x/3 three\n\n\n')
        self.assertEqual(said.split(), ["SUCCESS", "OK", "x/2", "two", "1", "x/2", "two", "OK"])
        self.assertEqual(self.revision(), before + 1, "one transaction is one revision")
        kvs = self.json("get", "--prefix", "x/")["kvs"]
        self.assertEqual([(text(kv["key"]), kv["mod_revision"]) for kv in kvs],
                         [("x/2", before + 1), ("x/3", before + 1)])
        self.fails("etcdserver: duplicate key given in txn request", "txn", text_in="\nput x/4 a\nput x/4 b\n\n\n")
        self.assertEqual(self.cluster.get("x/4"), "")
        self.assertEqual(self.revision(), before + 1)

    def test_txn_interactive(self):
        said = self.ctl("txn", "-i", text_in='ver("i/none") = "0"\n\nput i/1 one\n\nget i/1\n\n')
        self.assertIn("SUCCESS", said)
        self.assertEqual(self.cluster.get("i/1"), "one")


class Watching(Commands):
    def mirror_flags(self):
        return []

    def test_watch_prefix_with_previous_values(self):
        with self.cluster.start_etcdctl("watch", "--prefix", "--prev-kv", f"--rev={self.revision() + 1}",
                                        "w/") as watch:
            self.cluster.put("w/a", "1")
            self.cluster.put("w/a", "2")
            self.cluster.put("other", "x")
            self.ctl("del", "w/a")
            self.assertEqual(watch.wait_for_count(3 + 5 + 5), ["PUT", "w/a", "1", "PUT", "w/a", "1", "w/a", "2",
                                                               "DELETE", "w/a", "2", "w/a", ""])

    def test_watch_from_every_member_sees_what_any_member_took(self):
        start = self.revision() + 1
        watches = [self.cluster.start_etcdctl("watch", "e/", "e0", f"--rev={start}", on=m) for m in self.members]
        try:
            for number, member in enumerate(self.members * 3):
                self.cluster.put(f"e/{number}", str(number), on=member)
            expected = [line for number in range(9) for line in ("PUT", f"e/{number}", str(number))]
            for watch in watches:
                self.assertEqual(watch.wait_for_count(27), expected)
        finally:
            for watch in watches:
                watch.__exit__()

    def test_watch_from_the_past(self):
        first = self.json("put", "past", "1")["header"]["revision"]
        self.cluster.put("past", "2")
        self.ctl("del", "past")
        with self.cluster.start_etcdctl("watch", "past", f"--rev={first}") as watch:
            self.assertEqual(watch.wait_for_count(8), ["PUT", "past", "1", "PUT", "past", "2", "DELETE", "past"])

    def test_watch_of_a_transaction_comes_in_one_piece(self):
        start = self.revision() + 1
        with self.cluster.start_etcdctl("watch", "--prefix", "-w", "json", f"--rev={start}", "one/") as watch:
            self.ctl("txn", text_in="\nput one/a 1\nput one/b 2\nput one/c 3\n\n\n")
            answer = json.loads(watch.wait_for_count(1)[0])
            self.assertEqual([text(e["kv"]["key"]) for e in answer["Events"]], ["one/a", "one/b", "one/c"])
            self.assertEqual({e["kv"]["mod_revision"] for e in answer["Events"]}, {start})

    def test_watch_from_before_a_compaction_is_canceled(self):
        for number in range(5):
            last = self.json("put", "cw", str(number))["header"]["revision"]
        self.ctl("compaction", str(last))
        with self.cluster.start_etcdctl("watch", "cw", f"--rev={last - 2}") as watch:
            watch.wait_for_line("etcdserver: mvcc: required revision has been compacted")
            self.assertNotEqual(watch.wait_for_end(), 0)

    def test_watch_interactive_has_many_watches_on_one_stream(self):
        with self.cluster.start_etcdctl("watch", "-i") as watch:
            start = self.revision() + 1
            watch.say(f"watch --rev={start} many/a")
            watch.say(f"watch --prefix --rev={start} many/b")
            watch.say("progress")
            self.cluster.put("many/a", "1")
            self.cluster.put("many/b/x", "2")
            self.cluster.put("many/c", "3")
            watch.wait_for(lambda lines: "many/a" in lines and "many/b/x" in lines, "both watches see theirs")
            watch.wait_for(lambda lines: any(line.startswith("progress notify:") for line in lines),
                           "a progress notification")
            self.assertNotIn("many/c", watch.lines)

    def test_watch_runs_a_command_for_each_event(self):
        with self.cluster.start_etcdctl("watch", f"--rev={self.revision() + 1}", "exec", "--", "sh", "-c",
                                        "echo $ETCD_WATCH_EVENT_TYPE $ETCD_WATCH_KEY $ETCD_WATCH_VALUE") as watch:
            self.cluster.put("exec", "value")
            watch.wait_for_line('"PUT" "exec" "value"')

    def test_make_mirror(self):
        self.cluster.put("from/old", "1")
        with self.cluster.start_etcdctl("make-mirror", "--prefix=from/", "--dest-prefix=to/", *self.mirror_flags(),
                                        self.members[1].endpoint()):
            wait_for(lambda: self.cluster.get("to/old") == "1", "what was there is there")
            self.cluster.put("from/new", "2")
            wait_for(lambda: self.cluster.get("to/new") == "2", "what is put comes too")
            self.ctl("del", "from/old")
            wait_for(lambda: self.cluster.get("to/old") == "", "what is deleted goes")


class Leases(Commands):
    def test_a_lease_from_grant_to_revoke(self):
        lease = self.grant(600)
        for member in self.members:
            self.assertIn(lease, self.ctl("lease", "list", on=member))
        self.ctl("put", f"--lease={lease}", "l/a", "1", on=self.members[0])
        self.ctl("put", f"--lease={lease}", "l/b", "1", on=self.members[1])
        for member in self.members:
            said = self.ctl("lease", "timetolive", "--keys", lease, on=member)
            found = re.fullmatch(rf"lease {lease} granted with TTL\(600s\), remaining\((\d+)s\), "
                                 r"attached keys\(\[(.*)\]\)\n", said)
            self.assertTrue(found, said)
            self.assertGreater(int(found.group(1)), 500)
            self.assertEqual(sorted(found.group(2).split()), ["l/a", "l/b"])
        for member in self.members:
            self.assertEqual(self.ctl("lease", "keep-alive", "--once", lease, on=member),
                             f"lease {lease} keepalived with TTL(600)\n")
        before = self.revision()
        self.assertEqual(self.ctl("lease", "revoke", lease, on=self.members[2]), f"lease {lease} revoked\n")
        self.assertEqual(self.cluster.get_prefix("l/"), {})
        self.assertEqual(self.revision(), before + 1, "its keys go in one revision")
        self.fails("etcdserver: requested lease not found", "lease", "revoke", lease)
        self.assertIn("already expired", self.ctl("lease", "timetolive", lease))
        self.assertNotIn(lease, self.ctl("lease", "list"))

    def test_a_key_put_without_its_lease_outlives_it(self):
        lease = self.grant(600)
        self.ctl("put", f"--lease={lease}", "o/stays", "1")
        self.ctl("put", f"--lease={lease}", "o/goes", "1")
        self.cluster.put("o/stays", "2")
        self.ctl("lease", "revoke", lease)
        self.assertEqual(self.cluster.get_prefix("o/"), {"o/stays": "2"})

    def test_a_lease_that_nobody_keeps_expires_and_a_watch_says_so(self):
        lease = self.grant(12)  # etcdctl starts slowly on a busy machine
        with self.cluster.start_etcdctl("watch", f"--rev={self.revision() + 1}", "--prefix", "short/") as watch:
            self.ctl("put", f"--lease={lease}", "short/1", "1")
            self.ctl("put", f"--lease={lease}", "short/2", "1")
            self.assertEqual(watch.wait_for_count(12)[6:], ["DELETE", "short/1", "", "DELETE", "short/2", ""])
        for member in self.members:
            self.assertEqual(self.cluster.get_prefix("short/", on=member), {})

    def test_a_lease_that_is_kept_alive_stays(self):
        lease = self.grant(6)  # two commands start within this time
        self.ctl("put", f"--lease={lease}", "kept", "1")
        with self.cluster.start_etcdctl("lease", "keep-alive", lease) as keeper:
            lines = keeper.wait_for_count(5)  # one line per third of the TTL, so more than the TTL passes
            self.assertEqual(set(lines[:5]), {f"lease {lease} keepalived with TTL(6)"})
            self.assertEqual(self.cluster.get("kept"), "1")
        wait_for(lambda: self.cluster.get("kept") == "", "it expires once nobody keeps it")

    def test_keep_alive_of_an_unknown_lease(self):
        self.assertIn("expired or revoked", self.ctl("lease", "keep-alive", "--once", "7fffffff", check=False).stderr +
                      self.ctl("lease", "keep-alive", "7fffffff", check=False).stdout)


class Maintenance(Commands):
    def of_all_members(self):
        return ["--cluster"]

    def test_compaction(self):
        revisions = [self.json("put", "c", str(n))["header"]["revision"] for n in range(6)]
        said = self.ctl("compaction", str(revisions[2]))
        self.assertEqual(said, f"compacted revision {revisions[2]}\n")
        for member in self.members:
            wait_for(lambda m=member: self.ctl("get", "c", f"--rev={revisions[1]}", on=m, check=False).returncode != 0,
                     f"{member.name} has compacted")
            result = self.ctl("get", "c", f"--rev={revisions[1]}", on=member, check=False)
            self.assertIn("etcdserver: mvcc: required revision has been compacted", result.stderr)
            for n in (2, 3, 5):
                self.assertEqual(self.cluster.get("c", f"--rev={revisions[n]}", on=member), str(n))
        self.fails("etcdserver: mvcc: required revision has been compacted", "compaction", str(revisions[1]))
        self.fails("etcdserver: mvcc: required revision is a future revision", "compaction", str(revisions[5] + 1000))
        self.ctl("compaction", "--physical", str(revisions[5]))
        self.assertEqual(self.cluster.get("c"), "5")

    def test_hashes_agree_on_all_members(self):
        for number in range(20):
            last = self.json("put", f"h/{number}", "x", on=self.members[number % 3])["header"]["revision"]
        wait_for(lambda: len({s["header"]["revision"] for s in self.cluster.status().values()}) == 1,
                 "all have everything")
        for revision in ("0", str(last), str(last - 5)):
            answers = json.loads(self.ctl("endpoint", "hashkv", f"--rev={revision}", "-w", "json"))
            self.assertEqual(len(answers), 3)
            self.assertEqual(len({a["HashKV"]["hash"] for a in answers}), 1, f"at {revision}: {answers}")
        now = json.loads(self.ctl("endpoint", "hashkv", "-w", "json"))[0]["HashKV"]["hash"]
        before = json.loads(self.ctl("endpoint", "hashkv", f"--rev={last - 5}", "-w", "json"))[0]["HashKV"]["hash"]
        self.assertNotEqual(now, before)

    def test_endpoint_commands_know_the_cluster(self):
        def healthy():
            told = self.ctl("endpoint", "health", *self.of_all_members(), on=self.members[0], check=False)
            return told.returncode == 0 and (told.stdout + told.stderr).count("is healthy") == 3
        wait_for(healthy, "all three are healthy", explain=self.cluster.logs)
        status = json.loads(self.ctl("endpoint", "status", *self.of_all_members(), "-w", "json", on=self.members[1]))
        self.assertEqual(len(status), 3)
        self.assertEqual(len({s["Status"]["header"]["member_id"] for s in status}), 3)
        for one in status:
            self.assertRegex(one["Status"]["version"], r"^\d+\.\d+\.\d+")
            self.assertGreater(one["Status"]["dbSize"], 0)
            self.assertGreaterEqual(one["Status"]["raftIndex"], one["Status"].get("raftAppliedIndex", 0))
        self.assertIn("| ", self.ctl("endpoint", "status", "-w", "table"))
        self.assertIn('"DBSize"', self.ctl("endpoint", "status", "-w", "fields"))

    def test_member_list_in_every_format(self):
        members = json.loads(self.ctl("member", "list", "-w", "json"))["members"]
        self.assertEqual(sorted(m["name"] for m in members), ["m1", "m2", "m3"])
        self.assertEqual(len({m["ID"] for m in members}), 3)
        self.assertIn("started", self.ctl("member", "list", "-w", "table"))
        self.assertIn('"Name" : "m2"', self.ctl("member", "list", "-w", "fields"))

    def test_defragmentation_answers(self):
        self.assertEqual(self.ctl("defrag").count("Finished defragmenting"), 3)
        said = self.ctl("defrag", *self.of_all_members(), on=self.members[0])
        self.assertEqual(said.count("Finished defragmenting"), 3)

    def test_there_are_no_alarms(self):
        self.assertEqual(self.ctl("alarm", "list"), "")
        self.assertEqual(self.ctl("alarm", "disarm"), "")


class Secure(Keys, Watching, Leases, Maintenance):
    """All of them in one cluster, over TLS and as root."""

    CLUSTER = SecureCluster
    # The user would be a wrong one here.
    test_credentials_that_nobody_asks_for = None
    # These take long, and test nothing that users or TLS could change.
    test_compaction = test_get_sorts_by_everything = test_txn_compares_everything = None
    test_a_lease_that_nobody_keeps_expires_and_a_watch_says_so = None
    test_a_lease_that_is_kept_alive_stays = None

    # Without flags that say otherwise, etcdctl 3.4 has no token for the list of members and for the destination of a
    # mirror. There the certificate must name the user.

    def of_all_members(self):
        return ["--cluster", *self.cluster.authority.etcdctl_flags("root")]

    def mirror_flags(self):
        return ["--dest-insecure-transport=false",
                *(flag.replace("--", "--dest-") for flag in self.cluster.authority.etcdctl_flags("root"))]

    def test_users_and_roles(self):
        steps = [
            ("role add r", "Role r created"),
            ("role grant-permission r read u/", "Role r updated"),
            ("role grant-permission --prefix=true r write u/w/", "Role r updated"),
            ("role get r", "KV Write:\n\t[u/w/, u/w0) (prefix u/w/)"),
            ("role list", "r\n"),
            ("user add eve:first", "User eve created"),
            ("user grant-role eve r", "Role r is granted to user eve"),
            ("user get eve --detail", "KV Read:\n\tu/\n"),
            ("user list", "eve\n"),
            ("user passwd --interactive=false eve", "Password updated"),  # the password is in standard input
            ("--user=eve:second put u/w/1 x", "OK"),
            ("role revoke-permission r u/", "Permission of key u/ is revoked from role r"),
            ("user revoke-role eve r", "Role r is revoked from user eve"),
            ("role delete r", "Role r deleted"),
            ("user delete eve", "User eve deleted")]
        for command, words in steps:
            self.assertIn(words, self.ctl(*command.split(), text_in="second\n"), command)
        self.fails("invalid user ID or password", "--user=eve:second", "get", "u/w/1")
        self.ctl("auth", "disable")
        self.ctl("auth", "enable")

    def test_locks_and_elections(self):
        self.assertEqual(self.ctl("lock", "mutex", "echo", "locked"), "locked\n")
        with self.cluster.start_etcdctl("elect", "election", "mine") as leader:
            leader.wait_for_line("mine")
            with self.cluster.start_etcdctl("elect", "--listen", "election") as listener:
                listener.wait_for_line("mine")

    def test_members(self):
        # As in etcd, the leader refuses this until it has been connected to all voters for five seconds.
        added = self.cluster.etcdctl_until_it_passes("member", "add", "m4", "--learner",
                                                     "--peer-urls=http://127.0.0.1:1")
        self.assertEqual(added.returncode, 0, added.stderr)
        member = re.match(r"Member +([0-9a-f]+) added", added.stdout).group(1)
        self.assertIn("updated", self.ctl("member", "update", member, "--peer-urls=http://127.0.0.1:2"))
        self.fails("can only promote a learner member which is in sync with leader", "member", "promote", member,
                   on=self.cluster.leader())
        self.assertIn("removed", self.ctl("member", "remove", member))
        follower = self.json("endpoint", "status", on=self.cluster.followers()[0])[0]["Status"]["header"]["member_id"]
        self.assertIn("Leadership transferred", self.ctl("move-leader", f"{follower:x}"))


class Surviving(unittest.TestCase):
    def test_a_watch_misses_nothing_when_its_member_and_the_leader_die(self):
        with Cluster() as cluster:
            cluster.put("s/start", "0")
            revision = json.loads(cluster.etcdctl("get", "x", "-w", "json"))["header"]["revision"]
            with cluster.start_etcdctl("watch", "--prefix", f"--rev={revision + 1}", "s/") as watch:
                number = 0
                for _ in range(3):
                    for _ in range(10):
                        number += 1
                        wait_for(lambda n=number: cluster.etcdctl("put", f"s/{n}", str(n), check=False).returncode == 0,
                                 "a put", explain=cluster.logs)
                    leader = cluster.leader()
                    leader.kill()
                    cluster.leader()
                    leader.start()
                    cluster.wait_healthy()
                watch.wait_for(lambda lines: str(number) in lines, f"event {number}")
                keys = watch.lines[1::3]
                # If an answer was lost, the put may have been executed twice. But none may be missing or out of order.
                self.assertEqual(list(dict.fromkeys(keys)), [f"s/{n}" for n in range(1, number + 1)])
                self.assertEqual(keys, sorted(keys, key=lambda k: int(k[2:])))


del Commands  # not a test by itself

if __name__ == "__main__":
    unittest.main(verbosity=2)
