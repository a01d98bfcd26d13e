#!/usr/bin/env python3
"""How long a build has left, and which builds with sanitizers fit into CI's time. Ninja is real; the compiler isn't."""

import json
import pathlib
import subprocess
import sys
import tempfile
import time
import unittest
from unittest import mock

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent.parent / "tools"))

import progress
import sanitize

KB_BY_UNIT = {"a": 1, "b": 1, "c": 1, "d": 1, "small": 1, "large": 1000, "broken": 1}


class Build(unittest.TestCase):
    def setUp(self):
        self.path = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory())) / "release"
        self.path.mkdir()
        rules = ["rule cc\n  command = test $in != broken.cc && touch $out || { echo no such type; false; }",
                 "  description = Building $out"]
        commands = []
        for unit, kb in KB_BY_UNIT.items():
            (self.path / f"{unit}.cc").write_text("x" * 1000 * kb)
            rules.append(f"build {unit}.cc.o: cc {unit}.cc")
            commands.append({"file": str(self.path / f"{unit}.cc"), "command": f"c++ -O2 -o {unit}.cc.o -c {unit}.cc"})
        (self.path / "build.ninja").write_text("\n".join(rules) + "\n")
        (self.path / "compile_commands.json").write_text(json.dumps(commands))
        self.folder = progress.Folder(self.path)

    def build(self, *units):
        return subprocess.run([sys.executable, "-B", progress.__file__, "--jobs=1", self.path,
                               *(f"{unit}.cc.o" for unit in units)], capture_output=True, text=True)

    def have_compiled(self, pace):
        """Ninja's log then says that four units have taken this many times their cost."""
        self.build(*"abcd")
        log = self.path / ".ninja_log"
        head, *rows = log.read_text().splitlines(keepends=True)
        milliseconds = round(1000 * pace * self.folder.costs["a.cc.o"])
        log.write_text(head + "".join(f"0\t{milliseconds}\t" + row.split("\t", 2)[2] for row in rows))

    def test_the_size_of_a_unit_and_the_pace_of_the_machine_tell_the_time(self):
        self.have_compiled(pace=3)
        minutes = 3 * self.folder.costs["large.cc.o"] / 60
        self.assertRegex(progress.progress(self.folder, {"large.cc.o"}, self.folder.cost(self.folder.costs), 2),
                         rf"^\[release \d\d?%, about {minutes:.0f} min left\]$")
        self.assertEqual(self.build("small", "large").stdout.splitlines()[-1].split("]")[0], "[release 100%")

    def test_units_from_the_cache_tell_nothing(self):
        self.have_compiled(pace=0.01)
        self.assertIsNone(self.folder.pace())

    def test_a_finished_build_says_nothing(self):
        self.build("a")
        told = self.build("a")
        self.assertEqual((told.returncode, told.stdout), (0, ""))

    def test_errors_are_shown_and_fail_the_build(self):
        for unit, error in (("broken", "\nno such type\n"), ("unknown", "unknown target")):
            told = self.build(unit)
            self.assertEqual(told.returncode, 1)
            self.assertIn(error, told.stdout + told.stderr)

    def test_sanitizers_skip_a_build_that_would_not_end_in_time(self):
        self.have_compiled(pace=3)
        self.enterContext(mock.patch.object(time, "time", return_value=0))
        deadline = sanitize.TEST_S + 2 * self.folder.costs["large.cc.o"]
        self.assertFalse(sanitize.fits(deadline, self.folder, "large.cc.o"))
        self.assertTrue(sanitize.fits(deadline, self.folder, "small.cc.o"))
        self.assertTrue(sanitize.fits(None, self.folder, "large.cc.o"))


if __name__ == "__main__":
    unittest.main()
