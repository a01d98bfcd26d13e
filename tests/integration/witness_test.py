#!/usr/bin/env python3
"""Two machines and a witness, as an operator meets them (docs/operating/witness.md). witness_faults.py has the long
trial."""

import json
import shutil
import unittest

from cluster import PATIENCE_S, Member, free_ports, run_cairn, wait_for
from witness_faults import WITNESS, Pair, Trial

# On a busy machine a member may be late just before the other one is killed. Those two faults would stop the cluster.
PATIENT = "--witness-after=3s"


def wait_for_problem(pair, member, code):
    """Returns the report of `cairn status` once it has this problem."""
    def found():
        report = json.loads(run_cairn("status", f"--endpoints={member.client}", "--json").stdout)
        return report if any(problem["code"] == code for problem in report["problems"]) else None
    return wait_for(found, f"the problem {code}", explain=pair.logs)


def listed(pair):
    return json.loads(pair.etcdctl("member", "list", "-w", "json"))["members"]


class WitnessTest(unittest.TestCase):
    def test_one_copy_is_reported_and_recover_knows_what_is_missing(self):
        with Pair(extra=[PATIENT], production=True) as pair:
            first = pair.leader()
            later = next(m for m in pair.machines if m is not first)
            self.assertEqual({m["name"]: "clientURLs" in m for m in listed(pair)},
                             {"m1": True, "m2": True, "m3": False})
            pair.wait_whole()
            first.kill()
            pair.write(5, "alone")
            wait_for(lambda: later.metric("cairn_data_copies") == 1, "one copy")
            wait_for(lambda: "one copy" in json.loads(later.get("/health")[1]).get("warning", ""), "a warning")
            wait_for(lambda: "only one copy" in later.log_text(), "a line in the log")
            report = wait_for_problem(pair, later, "one_copy")
            self.assertEqual(report["members"][2]["role"], "witness")

            later.kill()
            first.start()
            wait_for_problem(pair, first, "copy_out_of_date")
            wait_for(lambda: "the witness knows of entries" in first.log_text(), "a line in the log")
            first.kill()
            self.assertRegex(run_cairn("recover", f"--data-dir={first.data_dir}").stdout, "lacks at least [1-9]")

            pair.witness.kill()
            for command, member, hint in (("server", pair.witness, "witness"), ("witness", first, "server")):
                refused = run_cairn(command, *member.flags())
                self.assertEqual(refused.returncode, 1)
                self.assertIn(f"`cairn {hint}`", refused.stderr)

    def test_a_witness_loses_its_disk_and_is_replaced_over_tls(self):
        pair = Pair(extra=("--peer-auto-tls", "--strict-reconfig-check=false", PATIENT))
        old, new = pair.witness, Member("w2", *free_ports(2), pair.folder)
        for member in (*pair.members, new):
            member.peer_scheme = "https"
            member.initial_cluster = member.initial_cluster.replace("http:", "https:")
        with pair:
            self.assertEqual(old.terminate(), 0)
            shutil.rmtree(old.data_dir)
            old.start()
            pair.wait_whole()

            old_id = next(m["ID"] for m in listed(pair) if m["name"] == old.name)
            pair.etcdctl_until_it_passes("member", "remove", f"{old_id:x}")
            self.assertEqual(old.process.wait(PATIENCE_S), 3)
            pair.etcdctl_until_it_passes("member", "add", new.name, f"--peer-urls={new.peer_url()}")
            pair.witness = pair.members[2] = new
            new.command, new.extra = WITNESS, ["--peer-auto-tls", "--initial-cluster-state=existing"]
            new.initial_cluster = ",".join(f"{m.name}={m.peer_url()}" for m in pair.members)
            new.start()
            wait_for(lambda: all(map(pair.all_published, pair.machines)), "the new witness votes", explain=pair.logs)
            pair.wait_whole()
            pair.leader().kill()
            pair.put_again("after", "1")

    def test_the_values_of_witness_after(self):
        for value, status in {"Never": 0, "1.5s": 0, "250": 0, "0": 2, "-1s": 2, "soon": 2}.items():
            self.assertEqual(run_cairn("config", f"--witness-after={value}").returncode, status, value)

    def test_the_trial_runs(self):
        self.assertTrue(Trial(seed=1, election_ms=500, extra=[PATIENT]).run(faults=3).history.acknowledged)


if __name__ == "__main__":
    unittest.main()
