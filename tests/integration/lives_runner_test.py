#!/usr/bin/env python3
"""The runner of `./x lives` with a real life. tests/lives_test.py has its rules and plans."""

import contextlib
import json
import pathlib
import subprocess
import sys
import tempfile
import unittest

import mounts
import needs
from cluster import BINARY, wait_for

needs.modules("python3-kazoo", "kazoo")
needs.program("iproute2", "ss")

HINDRANCE = mounts.isolate()


def commands():
    for path in pathlib.Path("/proc").glob("[0-9]*/cmdline"):
        with contextlib.suppress(OSError):
            yield path.read_bytes()


@unittest.skipIf(HINDRANCE, HINDRANCE)
class Runner(unittest.TestCase):
    def test_a_life_ends_in_order_if_its_runner_is_killed(self):
        folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        command = [sys.executable, "-Bm", "lives", "--seed=7", f"--binary={BINARY}", f"--folder={folder}"]
        runner = self.enterContext(subprocess.Popen(command, cwd=pathlib.Path(__file__).parents[1]))
        self.addCleanup(runner.kill)

        def text_of(name):
            return "".join(path.read_text() for path in folder.glob(f"*/{name}"))

        def await_text(name):
            return wait_for(lambda: text_of(name), name, explain=lambda: text_of("runner.log"))
        await_text("story.txt")
        runner.kill()
        self.assertIn("the runner has ended", json.loads(await_text("outcome.json"))["failures"][-1])
        wait_for(lambda: not any(bytes(folder) in command for command in commands()), "the end of its processes")


if __name__ == "__main__":
    unittest.main(verbosity=2)
