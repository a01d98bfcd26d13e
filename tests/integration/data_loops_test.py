#!/usr/bin/env python3
"""Members and a data node with different numbers of data loops, on real threads, with TLS and encryption."""

import concurrent.futures
import pathlib
import random
import re
import secrets
import shutil
import unittest

from cluster import free_ports, wait_for
from data_nodes import DataNode, GrowingCluster
from s3_client import MIB, Client
from s3_cluster import STEADY_MS

PRODUCTION = True
LOOPS = (4, 2, 1)  # with four, the first loop takes no connections
SIZES = (2000, 70_000, MIB + 7) * 2


def data_threads(process):
    names = (task.read_text().strip() for task in pathlib.Path(f"/proc/{process.process.pid}/task").glob("*/comm"))
    return sorted(name for name in names if re.fullmatch(r"data(-\d+)?", name))


class DataLoops(unittest.TestCase):
    def at_once(self, cluster, gateways, work):
        """Calls work(client, number) for each size at each gateway. Each call has a new connection."""
        def call(gateway, number):
            client = Client(gateway.s3, cluster.key, cluster.tls)
            try:
                work(client, number)
            finally:
                client.close()
        with concurrent.futures.ThreadPoolExecutor(len(SIZES)) as pool:
            for done in [pool.submit(call, gateway, number) for gateway in gateways for number in range(len(SIZES))]:
                done.result()

    def add_gateway(self, cluster):
        node = DataNode("d1", cluster.folder, (), ["--data-loops=4"])
        node.s3, path = f"127.0.0.1:{free_ports(1)[0]}", cluster.authority.path("member")
        node.extra += [f"--listen-s3-urls={cluster.url(node)}", f"--s3-cert-file={path}.pem",
                       f"--s3-key-file={path}.key"]
        cluster.nodes.append(node)
        cluster.must("node", "add", node.name, "--for=gateway", f"--token={node.token}")
        node.start()
        cluster.wait_disk(node.disks[0], lambda disk: disk["state"] == "ok", "is in use")
        return node

    def test_all_loops_write_read_and_repair_and_then_stop_in_order(self):
        cluster, chance, objects = GrowingCluster(election_ms=STEADY_MS), random.Random(1), {}
        key_file = cluster.folder / "master.key"
        key_file.write_text(secrets.token_hex(32))
        for member, loops in zip(cluster.members, LOOPS):
            member.extra += [f"--data-loops={loops}", f"--master-key-file={key_file}"]
        bodies = [chance.randbytes(size) for size in SIZES]

        def put(client, number):
            path = f"bucket/{client.address}-{number}"
            client.put(path, bodies[number]).ok()
            objects[path] = bodies[number]

        def check(client, number):
            for path in sorted(objects)[number::len(SIZES)]:
                self.assertTrue(client.read(path) == objects[path], path)

        with cluster:
            first, node = cluster.members[0], self.add_gateway(cluster)
            gateways = [*cluster.members, node]
            self.assertEqual(data_threads(first), ["data", "data-1", "data-2", "data-3"])
            self.assertEqual(data_threads(node), ["data-1", "data-2", "data-3"])  # and its main thread
            cluster.client().put("bucket").ok()
            self.at_once(cluster, gateways, put)
            wait_for(lambda: first.metric("cairn_s3_received_bytes_total") == sum(SIZES), "all loops are counted")
            self.assertEqual(first.page("/metrics").count('cairn_client_memory_used_bytes{service="s3"}'), 1)
            self.at_once(cluster, gateways, check)

            shutil.rmtree(first.disk, ignore_errors=True)
            cluster.wait_objects(lambda figures: figures["repaired_copies"], "the repair has begun")
            cluster.wait_whole()
            self.at_once(cluster, [first, node], check)
            self.assertEqual((node.terminate(), first.terminate()), (0, 0))


if __name__ == "__main__":
    unittest.main(verbosity=2)
