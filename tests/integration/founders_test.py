#!/usr/bin/env python3
"""A new cluster from etcd's flags serves everything as soon as a majority of its founders is up."""

import contextlib
import unittest

import needs

needs.modules("python3-kazoo", "kazoo")

from services import Everything, objects, zookeeper


class TwoOfThree(unittest.TestCase):
    def test_users_objects_and_zookeeper_need_no_third_founder(self) -> None:
        cluster = Everything(production=False)
        self.addCleanup(cluster.end)
        *early, late = cluster.members
        for member in early:
            member.start()
        cluster.wait_healthy(early)
        added = cluster.etcdctl_until_it_passes("user", "add", "ann:secret", on=early[0])
        self.assertEqual(added.returncode, 0, added)
        cluster.wait_serving()
        cluster.key = cluster.add_key("test")
        with contextlib.ExitStack() as stack:
            services = [kind(cluster, stack) for kind in (zookeeper, objects)]
            for write, _ in services:
                write("early")

            late.start()
            cluster.wait_whole()
            cluster.wait_status(r"\bHEALTHY")
            early[0].kill()
            for write, kept in services:
                write("late")
                self.assertEqual(kept({"early", "late"}), {"early", "late"})
        self.assertIn("ann", cluster.etcdctl_until_it_passes("user", "list", on=late).stdout)


if __name__ == "__main__":
    unittest.main(verbosity=2)
