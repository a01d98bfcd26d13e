#!/usr/bin/env python3
"""The bookkeeping of `./x release`, and the count of what tests leave out. The steps are invented."""

import contextlib
import io
import os
import pathlib
import sys
import tempfile
import unittest
from unittest import mock

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent.parent / "tools"))

import fuzz
import gaps
import release

CTEST_LOG = """Start testing
1/3 Testing: whole
OK
2/3 Testing: mounts
OK (skipped=12)
3/3 Testing: files
[  SKIPPED ] FileTest.Full (0 ms)
[  SKIPPED ] 1 test, listed below:
"""
SIM_LINE = "200 seeds, 0 failed, 33 skipped, 158 excused, 12 not reached, 137.4 s"
SIM_COUNTS = f"33 {gaps.SIM_SKIPPED}, 158 {gaps.SIM_EXCUSED}, 12 {gaps.SIM_NOT_REACHED}"


class Proof(unittest.TestCase):
    def setUp(self):
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.enterContext(mock.patch.object(gaps, "NOTES", self.folder / "gaps"))
        self.tree = self.enterContext(mock.patch.object(release, "committed_tree", return_value="tree"))
        self.output = self.enterContext(contextlib.redirect_stdout(io.StringIO()))
        self.ran = []

    def prove(self, *names, **scripts):
        def step_of(name):
            def action(step):
                self.ran.append(name)
                step.call("sh", "-c", scripts[name])
            action.__name__ = name
            return release.Step(action, self.folder)
        return release.prove(list(map(step_of, scripts)), names, "tree")

    def test_it_goes_on_after_a_failure_and_resumes_with_that_step(self):
        self.assertFalse(self.prove(a="false", b="true"))
        self.assertEqual(self.output.getvalue().splitlines()[-1], "1 of 2 steps have passed; still to pass: a")
        self.assertTrue(self.prove(a="true", b="true"))
        self.assertEqual(self.ran, ["a", "b", "a"])

    def test_a_named_step_runs_again_and_can_lose_its_result(self):
        self.assertTrue(self.prove(a="true", b="true"))
        self.assertFalse(self.prove("a", a="false", b="true"))
        self.assertEqual([path.name for path in self.folder.glob("*.passed")], ["b.passed"])

    def test_a_step_keeps_its_progress_only_until_it_has_passed(self):
        progress = self.folder / "a.progress"
        self.assertFalse(self.prove(a=f"touch {progress}; false"))
        self.assertTrue(self.prove(a=f"test -e {progress}"))
        self.assertFalse(progress.exists())

    def test_fuzzing_resumes_with_the_targets_that_failed_or_were_interrupted(self):
        fuzzer = self.folder / "fuzzer"  # the name of a target is its exit status
        fuzzer.write_text(f'#!/bin/sh\n[ $# = 0 ] || exit "${{1#*=}}"\necho 0 1 {fuzz.INTERRUPTED}\n')
        fuzzer.chmod(0o755)
        self.enterContext(mock.patch.object(sys, "argv", [
            "fuzz", f"--binary={fuzzer}", f"--corpus={self.folder}", f"--resume={self.folder}/progress"]))
        self.assertEqual(fuzz.main(), 1)
        self.assertEqual(fuzz.parse_options().names, ["1", str(fuzz.INTERRUPTED)])
        self.assertFalse(fuzz.fuzz(str(fuzz.INTERRUPTED), fuzz.parse_options()))

    def test_a_skip_fails_its_step_and_no_other(self):
        self.prove(a="echo 'OK (skipped=1)'", b=f"printf 'x\\t{gaps.SKIPPED}\\t1\\n' >{gaps.NOTES}", c="true")
        self.assertIn("still to pass: a b\n", self.output.getvalue())

    def test_a_step_does_not_count_if_the_tree_changed_meanwhile(self):
        self.tree.return_value = "another"
        with self.assertRaises(SystemExit):
            self.prove(a="true")
        self.assertEqual(list(self.folder.glob("*.passed")), [])

    def test_the_last_line_counts_skipped_cases(self):
        self.assertEqual(gaps.summary(), "all tests passed, with nothing skipped")
        gaps.note_ctest_log(CTEST_LOG)
        self.assertEqual(gaps.summary(), "skipped cases: mounts files\nall tests passed, with 13 skipped cases")

    def test_clusters_are_counted_but_are_no_gap(self):
        gaps.note_ctest_log(f"1/2 Testing: a\n0 of 2 {gaps.PRODUCTION}\n2/2 Testing: b\n3 of 4 {gaps.PRODUCTION}\n")
        self.assertEqual(gaps.summary(), f"all tests passed, with nothing skipped; 3 of 6 {gaps.PRODUCTION}")
        self.assertEqual(gaps.noted(), {})

    def test_the_last_line_counts_what_simulators_leave_out(self):
        gaps.note_ctest_log(f"1/1 Testing: sim\nskipped: 33 trials of a leader\n{SIM_LINE}\n")
        self.assertEqual(gaps.summary().splitlines()[-1], f"all tests passed, with {SIM_COUNTS}")

    def test_a_step_shows_the_gaps_that_it_may_have(self):
        self.assertTrue(self.prove(a=f"echo {SIM_LINE}", b=f"echo no race was seen, with 2 {gaps.UNRACED}: c d"))
        self.assertIn(f"a: passed, with {SIM_COUNTS}\n", self.output.getvalue())
        self.assertIn(f"b: passed, with 2 {gaps.UNRACED}\n", self.output.getvalue())

    def test_fresh_seeds_may_miss_only_rare_probes(self):
        self.enterContext(mock.patch.object(release, "ROOT", self.folder))
        (self.folder / "src").mkdir()
        (self.folder / "src/a.cc").write_text('PROBE("s3", "it rains"); RARE_PROBE("s3",\n  "it snows");')
        step = release.Step(release.seeds, self.folder)
        step.call = lambda *_: step.log.write_text(f"not reached: it never happened that {missed}\n")
        missed = "it snows"
        step.run()
        missed = "it rains"
        self.assertRaisesRegex(release.StepFailed, missed, step.run)

    def test_all_simulators_run_and_all_failures_are_named(self):
        def call(*command):
            if command[0] != "./x":
                raise release.StepFailed(command[-1])
        self.enterContext(mock.patch.object(release, "simulators", return_value=[["--a"], ["--b"], ["--c"]]))
        step = release.Step(release.seeds, self.folder)
        step.call = call
        self.assertRaisesRegex(release.StepFailed, "^--a; --b; --c$", step.run)

    def test_without_a_new_node_no_step_begins(self):
        self.enterContext(mock.patch.dict(os.environ, PATH=str(self.folder), CAIRN_NEW_NODE="/bin/false"))
        self.enterContext(mock.patch.object(release, "NODE_FOLDER", self.folder))
        run = self.enterContext(mock.patch.object(release.Step, "run", return_value=""))
        steps = [release.Step(action, self.folder) for action in release.ACTIONS]
        self.assertRaisesRegex(SystemExit, "Install micromamba", release.prove, steps, [], "tree")
        run.assert_not_called()
        self.assertTrue(release.prove(steps, ["seeds"], "tree"))
        os.environ["CAIRN_NEW_NODE"] = "/bin/true"
        self.assertTrue(release.prove(steps, [], "tree"))

    def test_every_simulator_gets_fresh_seeds(self):
        for options in ([], ["--mount"], ["--sharding", "--group-loops", "4"]):
            self.assertIn(options, release.simulators())


if __name__ == "__main__":
    unittest.main()
