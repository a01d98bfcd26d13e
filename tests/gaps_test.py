#!/usr/bin/env python3
"""What `./x test` says at its end, and what it only logs. integration/run_test.py tries that with the real ctest."""

import pathlib
import sys
import tempfile
import unittest
from unittest import mock

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent.parent / "tools"))

import gaps


def run(*failed, **outputs):
    gaps.note_ctest_log("".join(f"1/9 Testing: {name}\n{output}\n" for name, output in outputs.items()), failed)


class Counts(unittest.TestCase):
    def setUp(self):
        folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.enterContext(mock.patch.object(gaps, "NOTES", folder / "gaps"))

    def test_skipped_cases_are_shown(self):
        run(whole="OK", mounts="OK (skipped=12)",
            files="[  SKIPPED ] FileTest.Full (0 ms)\n[  SKIPPED ] 1 test, listed below:")
        self.assertEqual(gaps.closing_lines(0), ["13 skipped cases: mounts files", "3 passed, 0 failed"])

    def test_failures_of_all_runs_are_named(self):
        run("a", a="FAILED")
        run(b="OK")
        self.assertEqual(gaps.closing_lines(1), ["failed: a", "1 passed, 1 failed"])

    def test_a_failure_beside_the_tests_is_not_hidden(self):
        run(a="OK")
        self.assertIn("has failed", gaps.closing_lines(1)[0])

    def test_clusters_are_logged_but_are_no_gap(self):
        run(a=f"0 of 2 {gaps.PRODUCTION}", b=f"3 of 4 {gaps.PRODUCTION}")
        self.assertEqual(gaps.all_counts(), f"3 of 6 {gaps.PRODUCTION}\n")
        self.assertEqual(gaps.noted(), {})

    def test_what_simulators_leave_out_is_only_logged(self):
        run(sim="skipped: 33 trials of a leader\n200 seeds, 0 failed, 33 skipped, 158 excused, 12 not reached, 137.4 s")
        self.assertEqual(gaps.closing_lines(0), ["1 passed, 0 failed"])
        self.assertEqual(gaps.all_counts().splitlines(), [
            f"33 {gaps.SIM_SKIPPED}: sim", f"158 {gaps.SIM_EXCUSED}: sim", f"12 {gaps.SIM_NOT_REACHED}: sim"])


if __name__ == "__main__":
    unittest.main()
