#!/usr/bin/env python3
"""A short run of volumes_faults.py."""

import random
import unittest

import needs
import volumes_faults
from cluster import Cluster

needs.program("sqlite3", "sqlite3")


class Faults(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(Cluster(production=True))

    def setUp(self):
        self.seed = random.randrange(1_000_000)
        print(f"seed {self.seed}")

    def test_random_sql_gives_the_same_as_on_a_local_twin(self):
        print(volumes_faults.twin(self.cluster, volumes_faults.FAULTS, self.seed))

    def test_eight_writers_lose_no_update(self):
        print(volumes_faults.writers(self.cluster, ("kill_member", "kill_program"), self.seed))


if __name__ == "__main__":
    unittest.main(verbosity=2)
