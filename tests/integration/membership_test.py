#!/usr/bin/env python3
"""etcdctl adds, promotes, replaces and removes members while clients write. Nothing is lost."""

import json
import subprocess
import threading
import unittest

import retries
from cluster import BINARY, CUT_EARLY, PATIENCE_S, Cluster, Member, free_ports, wait_for
from writer import Connection, NotAcknowledged

PRODUCTION = True
REMOVED = 3  # exit status


class Writer:
    """Puts one key after another on any member that answers, and remembers the acknowledged ones."""

    def __init__(self, cluster):
        self.cluster = cluster
        self.acknowledged = []
        self.connections = {}
        self.stopping = threading.Event()
        self.thread = threading.Thread(target=self.run, daemon=True)

    def __enter__(self):
        self.thread.start()
        return self

    def __exit__(self, *_):
        self.stopping.set()
        self.thread.join()
        for connection in self.connections.values():
            connection.close()

    def run(self):
        number = 0
        while not self.stopping.is_set():
            number += 1
            key = f"w/{number:06}"
            if any(self.put(member, key, str(number)) for member in self.cluster.running()):
                self.acknowledged.append(key)
            else:
                self.stopping.wait(0.01)

    def put(self, member, key, value):
        """Whether the member acknowledges it."""
        try:
            if member not in self.connections:
                self.connections[member] = Connection(member.client, 5)
            self.connections[member].put(key, value)
            return True
        except (OSError, NotAcknowledged):
            if member in self.connections:
                self.connections.pop(member).close()
            return False

    def wait_for_more(self, count=20):
        seen = len(self.acknowledged)
        wait_for(lambda: len(self.acknowledged) >= seen + count, f"{count} more writes", PATIENCE_S + count / 2,
                 explain=self.cluster.logs)


class GrowingCluster(Cluster):
    def new_member(self, name, extra=()):
        client, peer = free_ports(2)
        member = Member(name, client, peer, self.folder)
        member.extra = [*self.members[0].extra, "--initial-cluster-state=existing", *extra]
        return member

    def member_list(self, on=None):
        """The members by their peer addresses."""
        text = self.etcdctl("member", "list", "-w", "json", on=on)
        return {m["peerURLs"][0].partition("://")[2]: m for m in json.loads(text)["members"]}

    def hex_id(self, member, on=None):
        """A member lists what it has applied so far."""
        listed = wait_for(lambda: self.member_list(on).get(member.peer), f"{member.name} is listed", explain=self.logs)
        return f"{listed['ID']:x}"

    def add(self, member, *flags, check=True):
        """Asks the cluster to add the member, and sets up the member as etcdctl says."""
        result = self.etcdctl("member", "add", member.name, f"--peer-urls={member.peer_url()}", *flags, check=check)
        if check:
            line = next(each for each in result.splitlines() if each.startswith("ETCD_INITIAL_CLUSTER="))
            member.initial_cluster = line.partition("=")[2].strip('"')
        return result

    def join(self, name, *flags):
        member = self.new_member(name)
        wait_for(lambda: self.try_add(member, *flags), f"{name} is added", explain=self.logs)
        self.members.append(member)
        member.start()
        return member

    def try_add(self, member, *flags):
        """Tries until the cluster accepts. It takes one change at a time, and none while a member is missing."""
        result = self.add(member, *flags, check=False)
        if result.returncode == 0:
            line = next(each for each in result.stdout.splitlines() if each.startswith("ETCD_INITIAL_CLUSTER="))
            member.initial_cluster = line.partition("=")[2].strip('"')
            return True
        text = result.stdout + result.stderr
        # The first attempt may have succeeded.
        if "already exist" in text:  # the URLs, or the id, which is computed from the URLs and the time
            members = self.member_list()
            others = [f"{m.name}={m.peer_url()}" for m in self.members if m.peer in members]
            member.initial_cluster = ",".join([*others, f"{member.name}={member.peer_url()}"])
            return True
        if retries.wanted(result):
            return False
        raise AssertionError(text)

    def remove(self, member, on=None):
        identity = self.hex_id(member, on)

        def removed():
            result = self.etcdctl("member", "remove", identity, on=on, check=False)
            text = result.stdout + result.stderr
            if result.returncode == 0 or "not found" in text:
                return True
            if retries.wanted(result):
                return False
            raise AssertionError(text)
        wait_for(removed, f"{member.name} is removed", explain=self.logs)

    def wait_voting(self, count):
        """Waits until `count` members vote. Each of them then needs the others."""
        def voting():
            try:
                return all(m.log_text() for m in self.members) and \
                    sum(1 for m in self.member_list().values() if m.get("name") and not m.get("isLearner")) == count
            except AssertionError:
                return False
        wait_for(voting, f"{count} members", explain=self.logs)

    def wait_caught_up(self, count):
        """The leader at that time logs a line about each member that has caught up."""
        wait_for(lambda: sum(m.log_text().count("a member has caught up and votes") for m in self.members) >= count,
                 f"{count} members have caught up", explain=self.logs)

    def check_all(self, writer):
        acknowledged = list(writer.acknowledged)
        for member in self.running():
            got = set(self.get_prefix("w/", on=member))
            missing = [key for key in acknowledged if key not in got]
            assert not missing, f"{member.name} lacks {missing[:5]} of {len(acknowledged)}\n{self.logs()}"


class Membership(unittest.TestCase):
    def test_grow_from_one_to_five(self):
        with GrowingCluster(1) as cluster, Writer(cluster) as writer:
            writer.wait_for_more()
            for number in range(2, 6):
                cluster.join(f"m{number}")
                cluster.wait_healthy()
                writer.wait_for_more()
            cluster.wait_voting(5)

            def lists():
                return {cluster.etcdctl("member", "list", on=m) for m in cluster.members}
            # Each member answers from what it has applied so far.
            wait_for(lambda: len(lists()) == 1, "all list the same members", explain=lambda: str(lists()))
            # Five voters can lose two.
            cluster.wait_caught_up(4)
            for member in cluster.members[:2]:
                member.kill()
            writer.wait_for_more()
            for member in cluster.members[:2]:
                member.start()
            cluster.wait_healthy()
            writer.wait_for_more()
            cluster.check_all(writer)

    def test_replace_a_dead_member_under_load(self):
        with GrowingCluster(3) as cluster, Writer(cluster) as writer:
            writer.wait_for_more()
            dead = cluster.followers()[0]
            dead.kill()
            writer.wait_for_more()
            cluster.remove(dead)
            cluster.members.remove(dead)
            cluster.join("m4")
            cluster.wait_healthy()
            cluster.wait_caught_up(1)
            writer.wait_for_more()
            # The new member votes: the cluster works with it and without another one.
            cluster.followers()[0].kill()
            writer.wait_for_more()
            # The removed member is told about it, stops by itself, and remembers it.
            dead.start()
            self.assertEqual(dead.process.wait(PATIENCE_S), REMOVED, dead.log_text()[-2000:])
            self.assertIn("was removed from the cluster", dead.log_text())
            dead.start()
            self.assertEqual(dead.process.wait(PATIENCE_S), REMOVED)
            # etcd ends with status 0 then, and so does a program of that name.
            etcd = cluster.folder / "etcd"
            etcd.symlink_to(BINARY)
            ended = subprocess.run([etcd, *dead.flags()], capture_output=True, timeout=PATIENCE_S, check=False)
            self.assertEqual((ended.returncode, b"removed" in ended.stderr), (0, True), ended.stderr[-2000:])
            writer.wait_for_more()
            cluster.check_all(writer)

    def test_remove_the_leader(self):
        with GrowingCluster(3) as cluster, Writer(cluster) as writer:
            writer.wait_for_more()
            leader = cluster.leader()
            cluster.remove(leader)
            self.assertEqual(leader.process.wait(PATIENCE_S), REMOVED, leader.log_text()[-2000:])
            cluster.members.remove(leader)
            cluster.wait_healthy()
            writer.wait_for_more()
            self.assertEqual(len(cluster.member_list()), 2)
            cluster.check_all(writer)

    def test_a_learner_is_promoted(self):
        with GrowingCluster(3) as cluster, Writer(cluster) as writer:
            writer.wait_for_more()
            learner = cluster.new_member("learner")
            wait_for(lambda: cluster.try_add(learner, "--learner"), "the learner is added", explain=cluster.logs)
            identity = cluster.hex_id(learner)
            result = cluster.etcdctl_until_it_passes("member", "promote", identity)
            self.assertIn("can only promote a learner member which is in sync with leader", result.stderr)
            second = cluster.new_member("second")
            result = cluster.etcdctl_until_it_passes("member", "add", "second", f"--peer-urls={second.peer_url()}",
                                                     "--learner")
            self.assertIn("too many learner members in cluster", result.stderr)
            learner.start()

            def on_learner(words, *arguments):
                """Whether the command now succeeds, or fails with these words."""
                result = cluster.etcdctl(*arguments, on=learner, check=False)
                return words in result.stderr if words else result.returncode == 0
            wait_for(lambda: on_learner("rpc not supported for learner", "put", "k", "v"), "it refuses",
                     explain=learner.log_text)
            wait_for(lambda: on_learner(None, "get", "--prefix", "w/", "--consistency=s"), "it serves",
                     explain=learner.log_text)
            for _ in range(10):  # whichever member etcdctl tries first, it continues until one answers
                cluster.etcdctl(f"--endpoints={learner.endpoint()}", "get", "k")

            def promoted():
                result = cluster.etcdctl("member", "promote", identity, check=False)
                return result.returncode == 0 or "can only promote a learner member\n" in result.stderr
            wait_for(promoted, "the learner is promoted", explain=cluster.logs)
            cluster.members.append(learner)
            wait_for(lambda: not cluster.member_list()[learner.peer].get("isLearner"), "it is listed as a voter")
            wait_for(lambda: on_learner(None, "put", "k", "v"), "it knows that it is promoted", explain=cluster.logs)
            again = cluster.etcdctl_until_it_passes("member", "promote", identity)
            self.assertIn("can only promote a learner member", again.stderr)
            writer.wait_for_more()
            cluster.check_all(writer)

    def test_refused_with_a_reason(self):
        with GrowingCluster(3) as cluster:
            def refused(words, *arguments):
                def told():
                    result = cluster.etcdctl("member", *arguments, check=False)
                    self.assertNotEqual(result.returncode, 0, arguments)
                    if words not in result.stderr and retries.wanted(result):
                        return None
                    return result.stderr
                self.assertIn(words, wait_for(told, f"{arguments} is refused", explain=cluster.logs))
            refused("member not found", "remove", "1234")
            refused("member not found", "promote", "1234")
            refused("member not found", "update", "1234", "--peer-urls=https://127.0.0.1:1")
            refused("Peer URLs already exists", "add", "x", f"--peer-urls={cluster.members[0].peer_url()}")
            first = cluster.hex_id(cluster.members[0])
            refused("can only promote a learner member", "promote", first)
            refused("Peer URLs already exists", "update", first, f"--peer-urls={cluster.members[1].peer_url()}")
            dead = cluster.followers()[0]
            others = [m for m in cluster.members if m is not dead]
            dead.kill()
            # The leader notices it at once, by its connections.
            refused("unhealthy cluster", "add", "x", "--peer-urls=https://127.0.0.1:1")
            refused("unhealthy cluster", "remove", cluster.hex_id(others[0]))
            # A learner needs only a majority.
            learner = cluster.new_member("learner")
            wait_for(lambda: cluster.try_add(learner, "--learner"), "the learner is added", explain=cluster.logs)
            cluster.remove(learner)
            dead.start()
            cluster.wait_healthy()
            # After its peer URL has changed, the other members find it at the new one.
            dead.kill()
            (port,) = free_ports(1)
            identity = cluster.hex_id(dead)
            dead.peer = f"127.0.0.1:{port}"
            updated = cluster.etcdctl_until_it_passes("member", "update", identity, f"--peer-urls={dead.peer_url()}")
            self.assertEqual(updated.returncode, 0, updated.stderr)
            dead.initial_cluster = ""
            dead.start()
            cluster.wait_healthy()
            self.assertEqual(cluster.hex_id(dead), identity)

    def test_not_added_or_started_before(self):
        with GrowingCluster(1) as cluster:
            stranger = cluster.new_member("m2")
            stranger.initial_cluster = f"m1={cluster.members[0].peer_url()},m2={stranger.peer_url()}"
            stranger.start()
            self.assertEqual(stranger.process.wait(PATIENCE_S), 1)
            self.assertIn("add it first", stranger.log_text())
            member = cluster.join("m3")
            cluster.wait_healthy()
            cluster.wait_caught_up(1)
            member.kill()
            member.data_dir = cluster.folder / "elsewhere"
            # The first member alone has no majority any more, but it can say who the members are.
            member.start()
            wait_for(lambda: "has been started before" in member.log_text(), "it waits", explain=cluster.logs)
            # Its disk is mounted late.
            (cluster.folder / "m3").rename(member.data_dir)
            cluster.wait_healthy()

    def test_killed_in_the_middle_of_changes(self):
        with GrowingCluster(3) as cluster, Writer(cluster) as writer:
            writer.wait_for_more()
            for number in range(4, 7):
                # The leader dies immediately after the request. The next leader knows the result.
                leader = cluster.leader()
                member = cluster.new_member(f"m{number}")
                asked = threading.Thread(target=lambda m=member: cluster.add(m, check=False))
                asked.start()
                leader.kill()
                asked.join()
                leader.start()
                cluster.wait_healthy()
                wait_for(lambda m=member: cluster.try_add(m), f"m{number} is added", explain=cluster.logs)
                member.start()
                cluster.members.append(member)
                # The new member also dies while it catches up.
                wait_for(lambda m=member: "member started" in m.log_text(), "it has started", explain=cluster.logs)
                member.kill()
                member.start()
                cluster.wait_healthy()
                writer.wait_for_more()
                old = cluster.members[0]
                cluster.remove(old)
                self.assertEqual(old.process.wait(PATIENCE_S), REMOVED, old.log_text()[-2000:])
                cluster.members.remove(old)
                writer.wait_for_more()
            cluster.check_all(writer)

    def test_a_new_member_gets_a_snapshot(self):
        with GrowingCluster(1, extra=CUT_EARLY) as cluster:
            with Writer(cluster) as writer:
                writer.wait_for_more(600)
            member = cluster.join("m2")
            wait_for(lambda: "a snapshot is put in use" in member.log_text(), "the snapshot's install",
                     explain=cluster.logs)
            cluster.wait_healthy()
            cluster.check_all(writer)  # writes without an answer may exist too
            cluster.wait_caught_up(1)

    def test_over_json(self):
        with GrowingCluster(1) as cluster:
            def call(path, body):
                return cluster.members[0].post(f"/v3/cluster/member/{path}", body)
            (port,) = free_ports(1)
            added = call("add", {"peerURLs": [f"https://127.0.0.1:{port}"], "isLearner": True})
            identity = added["member"]["ID"]
            self.assertEqual(len(added["members"]), 2)
            self.assertTrue(added["member"]["isLearner"])
            updated = call("update", {"ID": identity, "peerURLs": [f"https://127.0.0.1:{port}", "https://127.0.0.2:1"]})
            self.assertIn("https://127.0.0.2:1", json.dumps(updated))
            self.assertEqual(len(call("remove", {"ID": identity})["members"]), 1)
            self.assertEqual(len(call("list", {})["members"]), 1)


if __name__ == "__main__":
    unittest.main(verbosity=2)
