#!/usr/bin/env python3
"""The harness notices each process that ends without an order."""

import os
import pathlib
import signal
import subprocess
import sys
import unittest
from unittest import mock

import retries
from cluster import Cluster, Process, wait_for


def started(cluster, script):
    process = Process("other", ["sh", "-c", f"ulimit -c 0; {script}"], cluster.folder / "other.log")
    process.start()
    return process


def until_ended(process):
    wait_for(lambda: not process.running(), "it ends")
    return process


class Ends(unittest.TestCase):
    def test_a_member_that_died_fails_the_test_also_after_its_restart(self):
        with self.assertRaisesRegex(AssertionError, "m1 ended by SIGKILL"), Cluster(size=1) as cluster:
            member = cluster.members[0]
            os.kill(member.process.pid, signal.SIGKILL)  # as the kernel does when memory is short
            until_ended(member).kill()
            cluster.start()
        self.assertFalse(cluster.folder.exists())

    def test_a_quiet_exit_fails_it_and_shows_the_log(self):
        with self.assertRaisesRegex(AssertionError, "(?s)with status 0.*goodbye"), Cluster(size=0) as cluster:
            until_ended(started(cluster, "echo goodbye"))

    def test_waiting_excuses_no_crash(self):
        with self.assertRaisesRegex(AssertionError, "by SIGABRT"), Cluster(size=0) as cluster:
            started(cluster, "kill -ABRT $$").process.wait()

    def test_ordered_and_awaited_ends_pass(self):
        with Cluster(size=0) as cluster:
            started(cluster, "exec sleep 600").kill()
            self.assertEqual(started(cluster, "exec sleep 600").terminate(), -signal.SIGTERM)
            self.assertEqual(started(cluster, "exit 1").process.wait(), 1)

    def test_a_process_does_not_outlive_its_clusters_folder(self):
        with Cluster(size=0) as cluster:
            process = started(cluster, "exec sleep 600")
            self.addCleanup(process.kill)
        self.assertFalse(process.running())

    def test_a_process_outside_of_any_cluster_fails_the_script(self):
        script = ("from process_ends_test import *; process = Process('lone', ['false'], pathlib.Path(os.devnull));"
                  "process.start(); until_ended(process)")
        done = subprocess.run([sys.executable, "-Bc", script], cwd=pathlib.Path(__file__).parent, text=True,
                              capture_output=True, check=False)
        self.assertEqual((done.returncode, "lone ended with status 1" in done.stderr), (1, True), done.stderr)


class Retries(unittest.TestCase):
    def setUp(self):
        self.enterContext(mock.patch.object(retries, "AFTERMATH_S", float("inf")))

    def is_counted(self, *arguments):
        with mock.patch.object(retries, "UNEXPLAINED", []) as unexplained:
            self.assertTrue(retries.wanted(subprocess.CompletedProcess(["etcdctl", *arguments], 1, "", "no leader")))
        return bool(unexplained)

    def test_only_a_fault_excuses_a_retry_and_only_until_its_cluster_ends(self):
        for fault in (lambda: running.kill(), lambda: ended.start() or ended.process.wait(),
                      lambda: self.is_counted("member", "remove", "1")):
            with Cluster(size=0) as cluster:
                running = started(cluster, "exec sleep 600")
                ended = Process("short", ["true"], cluster.folder / "short.log")
                ended.start()
                ended.process.wait()
                self.assertTrue(self.is_counted("member", "list"))
                fault()
                self.assertFalse(self.is_counted("put", "k", "v"))


if __name__ == "__main__":
    unittest.main(verbosity=2)
