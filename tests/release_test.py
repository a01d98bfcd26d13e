#!/usr/bin/env python3
"""The bookkeeping of `./x release` and `./x hunt`. The checks are invented, and run in a repository of their own."""

import contextlib
import dataclasses
import io
import os
import pathlib
import re
import signal
import subprocess
import sys
import tempfile
import unittest
from unittest import mock

ROOT = pathlib.Path(__file__).resolve().parent.parent
sys.path.insert(0, str(ROOT / "tools"))

import checks
import children
import findings
import fuzz
import gaps
import hunt
import mutations
import release
import runner

FOR_EVER = "tail -f /dev/null"
HOUR = 3600


def check(name, script="true", seconds=1, kind=checks.Check, **fields):
    """It adds its name and its arguments to the file `ran`."""
    return kind(name, ("sh", "-c", f'echo {name} "$@" >>ran; {script}', "sh"), seconds, **fields)


def step(name, *some, reads=()):
    return release.Step(name, "invented", 60, lambda _: list(some or [check(name)]), reads)


def write(path, text, mode=0o644):
    pathlib.Path(path).parent.mkdir(parents=True, exist_ok=True)
    pathlib.Path(path).write_text(text)
    os.chmod(path, mode)


class Checkout(unittest.TestCase):
    def setUp(self):
        folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.enterContext(contextlib.chdir(folder))
        for module, name, value in (
                (release, "ROOT", folder), (release, "RESULTS", folder / "build/proof"), (hunt, "ROOT", folder),
                (hunt, "HISTORY", folder / "history"), (runner, "FOLDER", folder / "build"), (runner, "CORES", 1),
                (findings, "FILE", folder / "tests/hunt/findings.txt"), (children, "GRACE_S", 0)):
            self.enterContext(mock.patch.object(module, name, value))
        own = {name: value for name, value in os.environ.items() if not name.startswith("GIT_")}
        self.enterContext(mock.patch.dict(os.environ, own, clear=True, GIT_CONFIG_GLOBAL=os.devnull))
        self.output = self.enterContext(contextlib.redirect_stdout(io.StringIO()))
        subprocess.run(["git", "init", "--quiet"], check=True)
        write("x", '#!/bin/sh\necho "$@" >>ran\n[ "$2" != broken ]\n', 0o755)
        self.commit("x", "tests/hunt/findings.txt")

    def commit(self, *paths):
        for path in paths:
            write(path, (pathlib.Path(path).read_text() if os.path.exists(path) else "") + "# more\n", 0o755)
        subprocess.run(["git", "add", *paths], check=True)
        subprocess.run(["git", "-c", "user.name=a", "-c", "user.email=a@b.invalid", "commit", "-qm."], check=True)

    def ran(self):
        """Since the last call."""
        path = pathlib.Path("ran")
        path.touch()
        lines = path.read_text().splitlines()
        path.unlink()
        return lines

    def prove(self, *steps, names=()):
        with children.Children() as own:
            known = [each for step in steps for each in step.checks(0)]
            return release.prove(steps, names, runner.replays(known), runner.Runner(own))

    def hunt(self, *some, seconds=HOUR):
        hunt.changes_since.cache_clear()
        with children.Children() as own:
            return hunt.hunt(list(some), runner.replays(some), seconds, runner.Runner(own))

    def assert_said(self, pattern):
        self.assertRegex(self.output.getvalue(), pattern)


class Release(Checkout):
    def test_it_goes_on_after_a_failure_and_resumes_with_that_step(self):
        self.assertFalse(self.prove(step("a", check("a", "false")), step("b")))
        self.assert_said("1 of 2 steps have passed")
        self.assertTrue(self.prove(step("a"), step("b")))
        self.assertEqual(self.ran(), ["a", "b", "a"])

    def test_a_named_step_runs_again_and_can_lose_its_result(self):
        self.assertTrue(self.prove(step("a"), step("b")))
        self.assertFalse(self.prove(step("a", check("a", "false")), step("b"), names=["a"]))
        self.assertEqual(list(map(release.has_passed, (step("a"), step("b")))), [False, True])

    def test_a_commit_repeats_only_the_steps_that_read_its_files(self):
        steps = [step(real.name, reads=real.reads) for real in release.STEPS]
        self.prove(*steps)
        everything = self.ran()
        for paths, repeated in ((["docs/README.md", "README.md", "CHANGELOG.md"], ["package"]),
                                (["src/a_test.cc", "tests/hunt/mutation_seeds.txt", "bench/a.py"], []),
                                (["sim/a.cc"], ["seeds"]), (["tests/compatibility/a/data"], ["races"]),
                                (["tests/lives/a.py"], ["lives", "upgrade"]), (["src/a.cc"], everything)):
            self.commit(*paths)
            self.assertTrue(self.prove(*steps))
            self.assertEqual(self.ran(), repeated, paths)

    def test_uncommitted_files_are_not_proven(self):
        self.assertTrue(self.prove(step("a")))
        write("src/new.cc", "")
        self.assertRaisesRegex(SystemExit, r"Commit or remove(.|\n)*src", self.prove, step("a"))

    def test_a_step_does_not_count_if_its_files_change_meanwhile(self):
        self.assertFalse(self.prove(step("a", check("a", "echo >>x"))))
        self.assert_said("changed meanwhile")

    def test_the_times_of_steps_and_builds_are_kept(self):
        a = step("a", check("a", builds=checks.build("p", "one")), check("b", builds=checks.build("p", "one", "two")))
        self.prove(a)
        self.output.truncate(0)
        self.assertTrue(self.prove(a))
        self.assertEqual(self.ran(), ["build p one two", "a", "b"])
        self.assert_said(r"a +passed in \d+ s of 60 min, at \w+\n +after \d+ s for ./x build p one two\n")

    def test_a_step_fails_if_it_does_not_build_or_overruns(self):
        slow = dataclasses.replace(step("b", check("b", FOR_EVER, seconds=0)), minutes=0.001)
        self.assertFalse(self.prove(step("a", check("a", builds=checks.build("broken", "all"))), slow))
        self.assert_said(r"a: FAILED: ./x build broken all has failed(.|\n)*b: FAILED: it needs more than")

    def test_a_skip_fails_its_step_and_no_other(self):
        self.prove(step("a", check("a", r"printf 'OK (skipped=1)\n'")),
                   step("b", check("b", f"echo no race was seen, with 2 {gaps.UNRACED}: c d")))
        self.assert_said(f"a: FAILED: it has {gaps.SKIPPED}(.|\n)*step b: passed")

    def test_a_failed_seed_runs_first_and_blocks_until_it_passes(self):
        steps = step("a"), step("b", check("seeds/b", "[ -e mended ]", seconds=0, kind=checks.Seeds))
        self.assertFalse(self.prove(*steps))
        seed = self.ran()[-1]
        self.assertEqual(findings.read(), [("seeds/b", seed.partition("=")[2])])
        self.assertFalse(self.prove(*steps, names=["a"]))
        self.assertEqual(self.ran(), [seed, "a"])
        write("mended", "")
        self.assertTrue(self.prove(*steps))
        self.assertEqual((self.ran()[0], findings.lines()), (seed, ["# more"]))

    def test_a_finding_of_an_unknown_check_is_not_dropped(self):
        findings.add("seeds/gone", "7")
        self.assertRaisesRegex(SystemExit, "seeds/gone, which does not exist", self.prove, step("a"))


class Hunt(Checkout):
    def test_changed_code_comes_first_and_then_what_has_waited_longest(self):
        a, b, c, d = (check(f"k/{name}", near=(f"src/{name}/",)) for name in "abcd")
        for each in (b, a, c, d):
            self.assertTrue(self.hunt(each))
        self.ran()
        self.commit("src/c/a.cc")
        self.commit("src/d/a.cc")
        self.assertTrue(self.hunt(a, b, c, d, check("k/new")))
        self.assertEqual(self.ran(), ["k/d", "k/c", "k/new", "k/b", "k/a"])

    def test_each_hunt_begins_with_the_findings_and_the_canaries(self):
        self.commit("src/a.cc")
        findings.add("k/found", "")
        self.assertTrue(self.hunt(check("k/changed", near=("src/",)), check("k/found"), *map(check, hunt.CANARIES)))
        first, *canaries, last = self.ran()
        self.assertEqual((first, sorted(canaries), last), ("k/found", sorted(hunt.CANARIES), "k/changed"))

    def test_it_builds_nothing_for_a_check_that_cannot_fit_and_names_that(self):
        long = check("slow/a", seconds=2 * HOUR, builds=checks.build("p", "all"))
        self.assertFalse(self.hunt(long))
        self.assert_said("FAILED: no check has ended")
        self.assertTrue(self.hunt(long, check("k/a")))
        self.assertEqual(self.ran(), ["k/a"])
        self.assert_said("not reached: 1 of 1 slow: a\n1 checks passed, 0 failed")

    def test_what_this_machine_cannot_run_is_left_out_and_is_no_finding(self):
        self.assertTrue(self.hunt(checks.needing("a tool", False, check("k/a", "false")), check("k/b")))
        self.assertEqual((self.ran(), findings.read()), (["k/b"], []))
        self.assert_said("k/a needs a tool(.|\n)*not reached: 1 of 2 k: a")

    def test_builds_do_not_count(self):
        def now():
            return HOUR * pathlib.Path("ran").read_text().count("build")
        write("ran", "")
        self.enterContext(mock.patch("time.monotonic", now))
        self.assertTrue(self.hunt(*(check(f"{kind}/a", builds=checks.build(kind, "all")) for kind in "ab"), seconds=9))
        self.assert_said("2 checks passed, 0 failed, in 0 s, beside 120.0 min of builds")

    def test_a_failed_build_fails_the_hunt_but_is_no_finding(self):
        self.assertFalse(self.hunt(check("a/a", builds=checks.build("broken", "all")), check("b/a")))
        self.assertEqual(("b/a" in self.ran(), findings.read()), (True, []))

    def test_a_check_without_random_input_is_a_finding_too(self):
        self.assertFalse(self.hunt(check("k/a", "false")))
        self.assertFalse(self.hunt(check("k/a", "false")))
        self.assertEqual((self.ran(), findings.read()), (["k/a", "k/a"], [("k/a", "")]))

    def test_a_check_that_overruns_is_stopped_and_is_no_finding(self):
        self.assertFalse(self.hunt(check("k/a", FOR_EVER, seconds=0), seconds=0.1))
        self.assertEqual(findings.read(), [])

    def test_a_seed_that_hangs_is_a_finding(self):
        self.enterContext(mock.patch.object(checks.Seeds, "limit_s", return_value=0.1))
        self.assertFalse(self.hunt(check("seeds/a", FOR_EVER, kind=checks.Seeds)))
        self.assertRegex(findings.lines()[-1], r"^seeds/a \d+$")

    def test_a_signal_stops_it_and_no_process_is_left(self):
        for number in (signal.SIGINT, signal.SIGTERM):
            script = f"(setsid {FOR_EVER} & echo $! >pid); trap '' INT; kill -{number:d} {os.getpid()}; {FOR_EVER}"
            self.assertFalse(self.hunt(check("k/a", script)))
            self.assertRaises(ProcessLookupError, os.kill, int(pathlib.Path("pid").read_text()), 0)
            self.assertEqual((children.own_children(), findings.read()), ([], []))
        self.assert_said("not reached: 1 of 1 k: a")

    def test_a_failed_plan_is_kept_even_if_the_lives_are_stopped(self):
        write("life/plan.json", '{\n "seed": 7\n}')
        script = f"echo '  replay:' ./x lives --replay=life/plan.json --binary=a; kill {os.getpid()}; {FOR_EVER}"
        self.assertFalse(self.hunt(check("lives/a", script, kind=checks.Lives)))
        self.assertEqual(findings.read(), [("lives/a", '{"seed":7}')])
        replay = check("lives/a", f'cp "${{1#*=}}" played; kill {os.getpid()}; {FOR_EVER}', kind=checks.Lives)
        self.assertFalse(self.hunt(replay))
        self.assertEqual((pathlib.Path("played").read_text(), len(findings.read())), ('{"seed":7}', 1))

    def test_a_fuzzers_input_is_kept_and_replayed(self):
        write("fuzzer", r'''#!/bin/sh
            for last; do :; done
            case "$*" in
              "") echo a ;;
              *--seeds=*) ;;
              *-max_total_time=*) printf '\0\377\n' >input; echo "Test unit written to input"; exit 1 ;;
              *) cp "$last" replayed; exit 1 ;;
            esac''', 0o755)
        self.enterContext(mock.patch.object(fuzz, "PROGRAM", "./fuzzer"))
        words = (*checks.PYTHON, fuzz.__file__, f"--binary={os.getcwd()}/fuzzer", "--corpus=corpus")
        fuzzer = checks.Fuzzer("fuzzers/a", words, 1)
        self.assertFalse(self.hunt(fuzzer))
        self.assertFalse(self.hunt(fuzzer))
        self.assertEqual((pathlib.Path("replayed").read_bytes(), len(findings.read())), (b"\0\xff\n", 1))

    def test_the_seed_that_has_found_a_mutation_runs_first(self):
        self.enterContext(mock.patch.object(mutations, "FINDING_SEEDS", "seeds"))
        write("seeds", "a sim 5\nb worlds 1\n")
        write("sim", '''#!/bin/sh
            [ "$1" = --mutation ] || exit 0
            echo "$4" >>ran
            [ "$4" = 5..5 ] || { echo "Replay: ./x sim --seed 9 --mutation a"; exit 1; }''', 0o755)
        for _ in range(2):
            mutations.Search("a").run(mutations.parse(["--binary=./sim", "--finds=1"]))
        self.assertEqual(self.ran(), ["5..5", "1..600", "9..9"])
        self.assertEqual(pathlib.Path("seeds").read_text(), "a sim 9\nb worlds 1\n")


class RealChecks(unittest.TestCase):
    def test_the_budgets_of_a_release_add_up_to_100_minutes(self):
        self.assertLessEqual(sum(step.minutes for step in release.STEPS), 100)

    def test_the_steps_read_paths_that_exist(self):
        paths = {*release.EVERY_STEP, *(path for step in release.STEPS for path in step.reads)}
        self.assertEqual([path for path in paths if not path.startswith(":!") and not (ROOT / path).exists()], [])

    def test_the_recorded_findings_and_seeds_name_checks_that_exist(self):
        known = checks.all_checks(1)
        runner.replays(known)
        names = [each.name for each in known]
        self.assertEqual(len(names), len(set(names)))
        recorded = {f"mutations/{line.split()[0]}" for line in mutations.FINDING_SEEDS.read_text().splitlines()}
        self.assertEqual({*hunt.CANARIES, *recorded} - set(names), set())

    def test_each_setting_of_a_simulator_in_ctest_gets_fresh_seeds(self):
        workloads = [match[1] for _, match in checks.matches(r'Workload k\w+ ?=? ?{\s*\.name = "(\w+)"', "sim/*/*.cc")]
        self.assertIn("mount", workloads)

        def setting(text):
            return frozenset(re.findall(rf"--(?:users|{'|'.join(workloads)}|group-loops \d+)\b", text))
        calls = checks.matches(r"(?m)^ *(?:cairn_\w*seeds?|add_test)\([^)]*", "sim/**/CMakeLists.txt")
        tested = {setting(match[0]) for _, match in calls} | {setting(f"--{name}") for name in workloads}
        self.assertEqual(tested - {setting(" ".join(each.words)) for each in checks.seeds(1)}, set())


if __name__ == "__main__":
    unittest.main()
