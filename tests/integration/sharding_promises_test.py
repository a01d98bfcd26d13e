#!/usr/bin/env python3
"""The plain store's tests, on a sharded one. sharding_test.py has those of sizes and limits, for both kinds."""

import functools
import unittest
from unittest import mock

import gateway_test
import locks_test
import needs
import quota_test
from cluster import wait_for
from s3_cluster import STEADY_MS
from sharded import ShardedCluster

needs.program("curl", "curl")
needs.modules("python3-etcd3gw python3-grpcio python3-protobuf", "etcd3gw", "grpc", "google.protobuf")

SHARDED = functools.partial(ShardedCluster, ["c", "full/2", "m", "s"], election_ms=STEADY_MS)


def setUpModule():
    unittest.enterModuleContext(mock.patch.object(locks_test, "Cluster", SHARDED))


class Gateway(gateway_test.Gateway):
    CLUSTER = SHARDED
    test_watch_by_curl = None  # it reads the store's own /metrics


class Locks(locks_test.Locks):
    pass


class Quota(unittest.TestCase):
    def test_health_shows_a_full_store(self):
        with SHARDED(size=1, create=["--quota=2MB"], production=True) as cluster:
            member = cluster.members[0]
            wait_for(lambda: quota_test.FULL in cluster.etcdctl(
                "put", "full", text_in=quota_test.VALUE, check=False).stderr, "the store is full")
            wait_for(lambda: "ALARM NOSPACE" in member.get("/health")[1], "its health says so")
            wait_for(lambda: member.status("/health?exclude=NOSPACE") == 200, "it is well otherwise")


if __name__ == "__main__":
    unittest.main()
