#!/usr/bin/env python3
"""`cairn member`, and members that find their place by themselves. The clusters are closed, and nobody runs etcdctl
for a repair."""

import json
import shutil
import unittest

from cluster import PATIENCE_S, Cluster, Member, free_ports, run_cairn, wait_for

PRODUCTION = True
REMOVED = 3  # a member's exit status


class Members(Cluster):
    def passes(self, *arguments):
        result = self.cairn(*arguments)
        assert result.returncode == 0, f"{result}\n{self.logs()}"
        return result.stdout

    def refusal(self, *arguments):
        result = self.cairn(*arguments)
        assert result.returncode == 1, f"{result}\n{self.logs()}"
        return result.stderr

    def listed(self):
        return {row["name"]: row for row in json.loads(self.passes("member", "ls", "--json"))["members"]}

    def wait_whole(self, copies=3):
        """All members vote, and the store `shop` has its replicas on them."""
        def whole():
            report = json.loads(self.cairn("status", "--json").stdout)
            rows = [(row["name"], row["state"], row["role"] in ("leader", "follower")) for row in report["members"]]
            stores = [(store["state"], len(store["copies"])) for store in report["stores"]]
            return rows == [(m.name, "ok", True) for m in self.members] and stores == [("ok", copies)]
        wait_for(whole, "the cluster is whole", explain=lambda: f"{self.cairn('status').stdout}\n{self.logs()}")

    def wait_logged(self, member, text):
        wait_for(lambda: text in member.log_text(), f"{member.name} says {text!r}", explain=self.logs)

    def new_member(self, name):
        member = Member(name, *free_ports(2), self.folder)
        member.extra = list(self.members[0].extra)
        member.initial_cluster = ",".join(f"{m.name}={m.peer_url()}" for m in [*self.members, member])
        return member


def lose_data(member):
    member.kill()
    shutil.rmtree(member.data_dir)
    member.log.unlink()
    member.start()


class MemberCommand(unittest.TestCase):
    def test_auto_replaces_adds_and_waits(self):
        with Members(extra=["--initial-cluster-state=auto"]) as cluster:
            m1, m2, m3 = cluster.members
            cluster.put_again("k", "v")
            cluster.create_store("shop")
            cluster.wait_whole()
            old = cluster.listed()["m2"]["id"]
            lose_data(m2)
            cluster.wait_logged(m2, "ready to serve client requests")
            cluster.wait_whole()
            self.assertNotEqual(cluster.listed()["m2"]["id"], old)

            # Two are lost. They wait, and one goes on when its disk is mounted after all.
            for member in (m2, m3):
                member.kill()
            unmounted = m3.data_dir.rename(cluster.folder / "unmounted")
            lose_data(m2)
            m3.start()
            cluster.wait_logged(m2, "run `cairn recover` on a survivor")
            cluster.wait_shown("Mount its disk", "status", status=3)
            self.assertFalse(m2.data_dir.exists() or m3.data_dir.exists())
            unmounted.rename(m3.data_dir)
            cluster.wait_logged(m2, "ready to serve client requests")
            cluster.wait_whole()

            stranger = cluster.new_member("stranger")
            stranger.extra.append("--initial-cluster-token=another")
            stranger.start()
            cluster.wait_logged(stranger, "has another --initial-cluster-token")
            stranger.kill()
            cluster.members += [cluster.new_member("m4"), cluster.new_member("m5")]
            for member in cluster.members[3:]:
                member.initial_cluster = ",".join(f"{m.name}={m.peer_url()}" for m in cluster.members)
                member.start()
            cluster.wait_whole()
            m5 = cluster.members.pop()
            self.assertEqual(cluster.get("k", on=m5), "v")

            cluster.passes("member", "rm", "m5", "--yes")
            self.assertEqual(m5.process.wait(PATIENCE_S), REMOVED)
            m5.start()
            self.assertEqual(m5.process.wait(PATIENCE_S), REMOVED)
            self.assertEqual(cluster.get("k", on=m1), "v")

    def test_an_operator_repairs_the_cluster(self):
        with Members() as cluster:
            m1, m2, m3 = cluster.members
            cluster.create_store("shop")
            cluster.wait_whole()
            self.assertIn("runs, and has data", cluster.refusal("member", "replace", "m3", "--yes"))
            self.assertIn("there is no member", cluster.refusal("member", "rm", "m9", "--yes"))
            self.assertIn("give --yes", cluster.refusal("member", "rm", "m3"))
            self.assertIn("has this peer URL", cluster.refusal("member", "add", "m4", f"--peer-urls={m1.peer_url()}"))

            # Its list names nobody else, as on the first machine of `cairn init`.
            m3.initial_cluster = f"m3={m3.peer_url()}"
            m3.extra.append("--initial-cluster-state=existing")
            old = cluster.listed()["m3"]["id"]
            lose_data(m3)
            cluster.wait_logged(m3, "cairn member replace m3")
            cluster.wait_shown(f"cairn member replace {old}", "status", status=1)
            self.assertIn("majority", cluster.refusal("member", "rm", "m2", "--yes"))
            cluster.passes("member", "replace", "m3", "--yes")
            cluster.wait_whole()
            self.assertIn("removed already", cluster.passes("member", "rm", old, "--yes"))

            # A member is known by its name before it starts.
            add = ("member", "add", "m4", "--learner", "--peer-urls=https://127.0.0.1:1")
            self.assertIn("initial-cluster-state: existing", cluster.passes(*add))
            self.assertIn("is a member already", cluster.passes(*add))
            self.assertIn("has not run yet", cluster.passes("member", "replace", "m4", "--yes"))
            cluster.passes("member", "rm", "m4", "--yes")

            for store, member in (("default", m2), ("shop", m1), ("default", m3)):
                lead = run_cairn("store", "lead", store, member.name, f"--endpoints={m1.endpoint()}")
                self.assertEqual(lead.stdout.split()[::2], [member.name, "leads"], lead)
            alarm = {"action": "ACTIVATE", "memberID": "1", "alarm": "NOSPACE"}
            m1.post("/v3/maintenance/alarm", alarm)
            cluster.passes("store", "disarm", "default")
            cluster.put_again("k", "v")
            self.assertIn("at revision 2", cluster.passes("store", "compact", "default"))
            self.assertIn("compacted", cluster.etcdctl("get", "k", "--rev=1", check=False).stderr)
            cluster.passes("store", "save", "shop", saved := str(cluster.folder / "shop.db"))
            cluster.passes("store", "create", "copy", "--sharded", f"--from={saved}")
            m1.post("/v3/maintenance/alarm", alarm, {"cairn-store": "copy"})
            cluster.passes("store", "disarm", "copy")
            self.assertNotIn("alarms", m1.post("/v3/maintenance/alarm", {}, {"cairn-store": "copy"}))

    def test_members_move_one_after_another(self):
        with Members(production=False) as cluster:
            m1, m2, _ = cluster.members
            m2.kill()  # so it does not learn where m1 goes
            for member in cluster.members:
                member.kill()
                member.client, member.peer = (f"127.0.0.1:{port}" for port in free_ports(2))
                member.extra += ["--address=127.0.0.1",
                                 *(f"--listen-{port}-urls=none" for port in ("s3", "zookeeper", "mount", "metrics"))]
                member.start()
                cluster.wait_logged(member, "published this member's new address")
                if member is m1:
                    # m2 needs the leader to publish its address, and the two know only each other's old ones.
                    lead = ("store", "lead", "default", "m1", f"--endpoints={m1.endpoint()}")
                    wait_for(lambda: run_cairn(*lead).returncode == 0, "m1 leads", explain=cluster.logs)
            # Their flags name none of the new addresses.
            cluster.put_again("k", "v")
            cluster.wait_level()
            cluster.put_again("k", "w")
            cluster.kill()
            cluster.start()
            self.assertEqual({name: (row["peer_urls"], row["client_urls"]) for name, row in cluster.listed().items()},
                             {m.name: ([m.peer_url()], [m.client_url()]) for m in cluster.members})

            # A pod of another cluster dials a name that leads here, as it does while DNS is out of date.
            pod = cluster.new_member("pod")
            pod.extra = ["--initial-cluster-state=auto"]
            pod.initial_cluster = f"pod={pod.peer_url()},other={member.peer_url().replace('127.0.0.1', '127.1')}"
            pod.start()
            cluster.wait_logged(pod, "a member of another cluster answers")
            pod.kill()


if __name__ == "__main__":
    unittest.main()
