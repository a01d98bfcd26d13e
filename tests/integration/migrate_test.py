#!/usr/bin/env python3
"""`cairn migrate` moves a running etcd to Cairn, and loses nothing whichever process is killed."""

import json
import os
import signal
import unittest

import contents
import needs
from certificates import Authority
from cluster import BINARY, Cluster, Lines, free_ports, run_cairn, wait_for
from contents import encoded
from debian_etcd import Etcd
from restore_test import ROOT, add_users, comparable, fill, users_of
from steady_clients import ERRORS, SteadyClients

needs.program("etcd-server", "etcd")
STEPS = ("taking a snapshot", "loading the snapshot", "following at revision")


def insist(call):
    """On a busy machine, a leader may change at any time."""
    def attempt():
        try:
            return [call()]
        except ERRORS:
            return None
    return wait_for(attempt, "an answer")[0]


def revision_of(member):
    return int(insist(lambda: member.post("/v3/kv/range", {"key": "AA=="}))["header"]["revision"])


class Migrate(unittest.TestCase):
    def prepare(self, size):
        """Members of etcd, and members of Cairn with the same addresses. None runs yet."""
        self.cluster = Cluster(size)
        self.addCleanup(self.cluster.end)
        (self.cluster.folder / "etcd").mkdir()
        self.etcds = []
        for member in self.cluster.members:
            etcd = Etcd(member.name, self.cluster.folder / "etcd")
            etcd.client, etcd.peer, etcd.initial_cluster = member.client, member.peer, member.initial_cluster
            self.etcds.append(etcd)
        self.addCleanup(self.kill_etcd)
        return self.etcds[0]

    def start_etcd(self):
        for etcd in self.etcds:
            etcd.launch()
        for etcd in self.etcds:
            revision_of(etcd)

    def kill_etcd(self):
        for etcd in self.etcds:
            if etcd.running():
                etcd.kill()

    def arguments(self, n, *flags, local=True):
        member = self.cluster.members[n]
        return ["migrate", "--from", member.client, "--command-timeout=20s", f"--name={member.name}",
                f"--data-dir={member.data_dir}", f"--initial-cluster={member.initial_cluster}",
                f"--initial-advertise-peer-urls={member.peer_url()}",
                *([f"--etcd-data-dir={self.etcds[n].data_dir}"] if local else []), *flags]

    def migrate(self, n, *flags, local=True, until=STEPS[-1]):
        """Returns it once it has said `until`. It gives up if etcd has no leader at its very beginning."""
        tries = []

        def begun():
            tries.append(self.enterContext(Lines([BINARY, *self.arguments(n, *flags, local=local)], {})))
            return not tries[-1].wait_for_count(1)[0].startswith("cairn: ") or len(tries) == 50
        wait_for(begun, "migrate has reached etcd")
        tries[-1].wait_for_line(until)
        return tries[-1]

    def freeze(self, *flags):
        wait_for(lambda: run_cairn("migrate", f"--from={self.etcds[0].client}", "--freeze", *flags).returncode == 0,
                 "etcd is frozen")

    def finished(self, running):
        self.assertEqual(running.wait_for_end(), 0, running.lines)
        return "\n".join(running.lines)

    def refused(self, status, says, *arguments):
        told = run_cairn(*arguments, environment={"ETCDCTL_COMMAND_TIMEOUT": "20s", "ETCDCTL_DIAL_TIMEOUT": "20s"})
        self.assertEqual(told.returncode, status, told.stderr)
        self.assertIn(says, told.stderr)

    def test_clients_go_through_it_while_everything_is_killed(self):
        etcd = self.prepare(3)
        self.start_etcd()
        # Each member of etcd makes another hash of the password.
        names = (f"user{n}" for n in range(1000))
        insist(lambda: etcd.post("/v3/auth/user/add", {"name": next(names), "password": "secret"}))
        insist(lambda: etcd.post("/v3/kv/put", {"key": encoded("gone")}))
        insist(lambda: etcd.post("/v3/kv/deleterange", {"key": encoded("gone")}))
        deletion = revision_of(etcd)
        with SteadyClients(self.cluster.members, deletion + 1) as clients:
            clients.wait_for_progress()
            self.kill_migrate_at_each_step()
            # Only the first snapshot has the deletion.
            runs = [self.migrate(0)]
            self.cluster.etcdctl_until_it_passes("compact", "--physical", str(deletion), on=etcd)
            runs += [self.migrate(1, until=STEPS[1]), self.migrate(2, until=STEPS[0])]
            self.kill_etcd()
            for run in runs:
                run.wait_for_line("waiting")
            self.start_etcd()
            clients.wait_for_progress()
            self.switch(runs, clients)
            clients.wait_for_progress()
            self.cluster.check_works_without(self.cluster.leader(), "1")
            clients.wait_for_progress()
        self.check_clients(clients, deletion + 1)
        self.refused(1, "this is Cairn already", "migrate", "--from", etcd.client, "--freeze")

    def kill_migrate_at_each_step(self):
        for step in STEPS:
            running = self.migrate(0, until=step)
            running.process.kill()
            running.wait_for_end()
            told = run_cairn("server", *self.cluster.members[0].flags())
            self.assertNotEqual(told.returncode, 0)
            self.assertIn("did not finish", told.stderr)

    def switch(self, runs, clients):
        """The first run ends as planned. The second one misses the last writes, and ends when etcd is gone. The third
        one is killed, and begins again after the freeze."""
        reached = revision_of(self.etcds[0])
        for run in runs:
            run.wait_for(lambda lines: lines[-1].startswith(STEPS[-1]) and int(lines[-1].split()[3][:-1]) > reached,
                         "it follows again")
        runs[1].process.send_signal(signal.SIGSTOP)
        runs[2].process.kill()
        self.kill_etcd()
        self.start_etcd()
        clients.wait_for_progress()
        self.freeze()
        revision = revision_of(self.etcds[0])
        told = [self.finished(runs[0])]
        self.kill_etcd()
        self.start_etcd()
        told.append(self.finished(self.migrate(2, until="migrated")))
        state = insist(lambda: contents.state_at(self.etcds[1], 0))
        self.etcds[1].etcdctl("snapshot", "save", str(self.cluster.folder / "unused.db"))  # it writes its database
        self.kill_etcd()
        runs[1].process.send_signal(signal.SIGCONT)
        told.append(self.finished(runs[1]))
        for text in told:
            self.assertIn(f"migrated: revision {revision}, {len(state)} keys", text)
        for member in self.cluster.members:
            member.start()
            wait_for(lambda m=member: "cairn starts" in m.log_text(), "it starts")
            member.kill()
            member.start()
        self.cluster.wait_healthy()
        for member in self.cluster.members:
            self.assertEqual(insist(lambda m=member: contents.state_at(m, revision)), state)
        self.assertEqual(len({contents.hash_at(m, revision) for m in self.cluster.members}), 1)

    def check_clients(self, clients, first):
        last = clients.next_revision - 1
        for member in self.cluster.members:
            newest = revision_of(member)
            stored = {kv["key"]: kv["mod_revision"] for kv in insist(lambda m=member: contents.state_at(m, newest))}
            self.assertEqual({key: stored.get(key) for key in clients.puts}, clients.puts)
            history = [contents.key_value(event["kv"]) for event in contents.events_from(member, first, newest)]
            self.assertEqual([contents.key_value(event["kv"]) for event in clients.events],
                             [kv for kv in history if kv[3] <= last])
            leases = {lease["ID"] for lease in insist(lambda m=member: m.post("/v3/lease/leases", {}))["leases"]}
            self.assertLessEqual(clients.kept_leases, leases)
            self.assertFalse(clients.revoked_leases & leases)
        self.assertEqual({int(event["kv"]["mod_revision"]) for event in clients.events}, set(range(first, last + 1)))
        wait_for(lambda: len({m.post("/v3/maintenance/hash", {})["hash"] for m in self.cluster.members}) == 1,
                 "all members have the same state")

    def test_what_no_watch_carries_and_the_way_back(self):
        etcd = self.prepare(1)
        etcd.start()
        running = self.migrate(0, ROOT)
        running.process.send_signal(signal.SIGSTOP)
        fill(etcd)
        running.process.send_signal(signal.SIGCONT)
        again = running.lines.index(running.wait_for_line("etcd has compacted"))
        # The first attempt may have said the same, before it noticed the compaction.
        caught_up = f"following at revision {revision_of(etcd)}, 0 behind"
        running.wait_for(lambda lines: any(caught_up in line for line in lines[again:]), "the second attempt follows")
        add_users(etcd)
        running.wait_for_line("users or roles have changed")
        before, users = comparable(etcd)[:2], users_of(etcd.etcdctl)
        etcd.etcdctl("auth", "enable")
        self.refused(1, "the role root", "migrate", "--from", etcd.client, "--freeze", "--user=ann:ann-password")
        self.freeze(ROOT)
        self.assertIn("authentication is on", self.finished(running))
        etcd.kill()
        self.check_status_before_any_login()
        self.cluster.etcdctl_flags = [ROOT]
        with self.cluster as cluster:
            cluster.etcdctl("auth", "disable")
            self.assertEqual(comparable(cluster.members[0])[0], before[0])
            cluster.etcdctl("snapshot", "save", str(cluster.folder / "back.db"))
            back = Etcd("back", cluster.folder)
            self.etcds.append(back)
            back.restore(cluster.folder / "back.db")
            back.start()
            self.assertEqual((comparable(back)[:2], users_of(back.etcdctl)), (before, users))

    def check_status_before_any_login(self):
        """The cluster has no secret for tokens yet."""
        member = self.cluster.members[0]
        member.start()
        status = ("status", f"--endpoints={member.client}")
        wait_for(lambda: run_cairn(*status, ROOT).returncode in (0, 1), "a report")
        self.assertEqual(run_cairn(*status, "--user=root:wrong").returncode, 4)
        member.kill()

    def test_from_another_machine_with_tls(self):
        etcd = self.prepare(1)
        authority = Authority(self.cluster.folder / "ca")
        authority.sign("etcd")
        secure = f"127.0.0.1:{free_ports(1)[0]}"
        etcd.extra = [*authority.server_flags("etcd"), f"--listen-client-urls={etcd.client_url()},https://{secure}"]
        etcd.start()
        fill(etcd)
        running = self.migrate(0, f"--from={secure}", *authority.etcdctl_flags("etcd"), local=False)
        etcd.post("/v3/lease/grant", {"ID": 9, "TTL": 7000})
        etcd.etcdctl("put", "k/016", "has another lease", "--lease=9")
        etcd.etcdctl("put", "k/018", "has no lease")
        etcd.etcdctl("lease", "revoke", "8")
        etcd.etcdctl("compact", "--physical", "31")
        before = comparable(etcd)[0]
        self.freeze()
        self.finished(running)
        self.refused(1, "holds data already", *self.arguments(0))

        # Only the operator ends the freeze.
        etcd.post("/v3/maintenance/alarm", {"action": "ACTIVATE", "memberID": 1, "alarm": "NOSPACE"})
        self.assertRaisesRegex(AssertionError, "corrupt cluster", etcd.etcdctl, "del", "large")
        etcd.etcdctl("alarm", "disarm")
        self.assertEqual(json.loads(etcd.etcdctl("del", "large", "-w", "json"))["deleted"], 1)
        etcd.kill()
        with self.cluster as cluster:
            self.assertEqual(comparable(cluster.members[0])[0], before)

    def test_it_gives_up_on_a_stopped_etcd(self):
        etcd = self.prepare(1)
        self.start_etcd()
        running = self.migrate(0, "--timeout=1s", "--command-timeout=2s")
        etcd.pause()
        self.assertEqual(running.wait_for_end(), 1)
        self.assertIn("out of reach for longer than --timeout", running.lines[-1])
        etcd.resume()
        self.migrate(0)

    def test_mistakes_change_nothing(self):
        etcd = self.prepare(1)
        self.refused(2, "--from", "migrate", "--freeze")
        self.refused(2, "makes no member", *self.arguments(0, "--freeze"))
        self.refused(2, "makes no member", *self.arguments(0, "--store=shop"))
        self.refused(2, "need --store", *self.arguments(0, "--to=127.0.0.1:1"))
        self.refused(2, "not that of etcd", *self.arguments(0, f"--data-dir={etcd.data_dir}/"))
        self.refused(1, etcd.client, *self.arguments(0))
        other = Etcd("other", self.cluster.folder)
        self.etcds.append(other)
        self.start_etcd()
        other.terminate()
        self.refused(1, "another cluster", *self.arguments(0, f"--etcd-data-dir={other.data_dir}"))
        self.refused(1, "--etcd-data-dir: cannot use", *self.arguments(0, f"--etcd-data-dir={os.devnull}"))
        self.refused(1, "holds data already", *self.arguments(0, f"--data-dir={etcd.data_dir}", local=False))
        self.assertFalse(self.cluster.members[0].data_dir.exists())


if __name__ == "__main__":
    unittest.main()
