#!/usr/bin/env python3
"""Two sites with TLS, users, coding, encryption, and writers on all services. The first is lost, and the standby is
promoted. The first returns, stops its writes, follows, and takes over again in a planned switch.

This is one fixed life of `./x lives`, whose steps in tests/lives/steps/sites.py also run with random shapes."""

import pathlib
import subprocess
import sys
import tempfile
import unittest

import mounts
import needs
from cluster import BINARY

needs.program("openssl", "openssl")
needs.program("iproute2", "ip")
needs.modules("python3-kazoo", "kazoo")
HINDRANCE = mounts.isolate()
TESTS = pathlib.Path(__file__).resolve().parents[1]
sys.path.append(str(TESTS))

from lives.plan import Move, Plan, Shape

SHAPE = Shape(members=1, data_nodes=0, disks=3, zones=0, connection_loops=0, group_loops=3, repair_after="10m",
              tls=True, users=True, encrypted=True, scheduled_backups=False, short_log=False, leader_lease=False,
              followers=False)


@unittest.skipIf(HINDRANCE, HINDRANCE)
class TwoSites(unittest.TestCase):
    def test_a_site_is_lost_and_comes_back(self):
        with tempfile.TemporaryDirectory() as folder:
            plan = pathlib.Path(folder, "plan.json")
            plan.write_text(Plan(1, SHAPE, [[Move("code", 5)], [Move("fail_over_and_back", 1)]]).to_json())
            life = subprocess.run([sys.executable, "-Bm", "lives", f"--replay={plan}", f"--binary={BINARY}",
                                   f"--folder={folder}", "--shorten=0"], cwd=TESTS, capture_output=True, text=True,
                                  check=False)
        self.assertEqual(life.returncode, 0, life.stdout + life.stderr)
        self.assertIn("0 steps skipped", life.stdout)
        self.assertIn("1 lives with stripes", life.stdout)


if __name__ == "__main__":
    unittest.main()
