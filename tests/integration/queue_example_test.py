#!/usr/bin/env python3
"""The service of examples/queue_service, on three members of `cairn-queue`."""

import concurrent.futures
import json
import os
import subprocess
import unittest

from cluster import BINARY, PATIENCE_S, Cluster, run_cairn, wait_for
from production import variables

PRODUCTION = True
PROGRAM = BINARY.with_name("cairn-queue")
DONE, REFUSED, WRONG, UNKNOWN = range(4)


class QueueExample(unittest.TestCase):
    def setUp(self):
        self.assertTrue(PROGRAM.exists(), f"{PROGRAM} is missing: build it with ./x build")
        self.cluster = Cluster()
        for member in self.cluster.members:
            member.command = [str(PROGRAM), "server"]
        self.enterContext(self.cluster)
        wait_for(lambda: self.queue("ls").returncode == DONE, "the store serves", explain=self.cluster.logs)

    def queue(self, *arguments, on=None):
        endpoints = ",".join(member.endpoint() for member in on or self.cluster.members)
        return subprocess.run([PROGRAM, "queue", *arguments, f"--endpoints={endpoints}", "--command-timeout=60s"],
                              stdin=subprocess.DEVNULL, capture_output=True, text=True,
                              env={"PATH": os.environ["PATH"], **variables(endpoints)}, timeout=PATIENCE_S, check=False)

    def expect(self, status, *arguments, on=None):
        result = self.queue(*arguments, on=on)
        self.assertEqual(result.returncode, status, result)
        return result.stdout + result.stderr

    def leader(self):
        def leads(member):
            return member.metric('cairn_copy_is_leader{store="queues"}') == 1
        return wait_for(lambda: next(filter(leads, self.cluster.running()), None), "the store has a leader")

    def test_commands_status_and_removal(self):
        first, second, third = ([member] for member in self.cluster.members)
        self.expect(DONE, "create", "mail", on=first)
        self.assertIn("exists", self.expect(REFUSED, "create", "mail", on=second))
        self.expect(WRONG, "create", "No Name")
        self.assertIn("no queue", self.expect(REFUSED, "push", "other", "x"))
        for message in ("one", "two", "three"):
            self.expect(DONE, "push", "mail", message, on=second)
        self.assertEqual(self.expect(DONE, "pop", "mail", on=third), "one\n")
        self.assertEqual(json.loads(self.expect(DONE, "status", "mail", "--json", on=first)),
                         {"queues": [{"name": "mail", "messages": 2, "size": 8}]})
        self.cluster.wait_shown(r"Queues .*queues: 1, messages: 2", "status")

        self.assertIn("--yes", self.expect(REFUSED, "rm", "mail"))
        self.expect(DONE, "rm", "mail", "--yes")
        self.expect(REFUSED, "status", "mail")
        self.expect(DONE, "create", "mail")
        self.assertIn("empty", self.expect(REFUSED, "pop", "mail"))
        wait_for(lambda: first[0].metric('cairn_copy_keys{store="queues"}') == 1, "the old messages are deleted")
        self.assertEqual(run_cairn("help", "queue").returncode, WRONG, "the shipped program has no queues")

    def test_messages_outlive_the_leader_and_then_all_members(self):
        self.expect(DONE, "create", "work")
        leader = self.leader()
        leader_first = sorted(self.cluster.members, key=lambda member: member is not leader)
        pushed = []

        def push_all():
            for number in range(30):
                pushed.append(self.queue("push", "work", str(number), on=leader_first).returncode)
        with concurrent.futures.ThreadPoolExecutor() as threads:
            pushing = threads.submit(push_all)
            wait_for(lambda: len(pushed) >= 5, "some messages are in")
            leader.kill()
            pushing.result()
        self.assertLessEqual(set(pushed), {DONE, REFUSED, UNKNOWN})
        self.assertEqual(pushed[-1], DONE)

        for member in self.cluster.running():
            member.kill()
        for member in self.cluster.members:
            member.start()
        self.cluster.wait_healthy()
        wait_for(lambda: self.queue("ls", on=[leader]).returncode == DONE, "the old leader serves")
        popped, unknown_pops = [], 0
        while "empty" not in (result := self.queue("pop", "work", on=[leader])).stderr:
            self.assertLess(len(popped), len(pushed) + 1)
            popped += map(int, result.stdout.split())
            unknown_pops += result.returncode == UNKNOWN
        certain = [number for number in popped if pushed[number] == DONE]
        self.assertEqual(len(popped), len(set(popped)), "a message came twice")
        self.assertEqual(certain, sorted(certain))
        self.assertGreaterEqual(len(certain) + unknown_pops, pushed.count(DONE), "a message is lost")
        self.assertNotIn(REFUSED, [pushed[number] for number in popped])


if __name__ == "__main__":
    unittest.main()
