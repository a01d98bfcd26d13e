#!/usr/bin/env python3
"""Tokens, and gateways on data nodes (docs/operating/tokens.md). remote_test.cc tries what each kind may call."""

import json
import random
import unittest

from cluster import free_ports, run_cairn, wait_for
from data_nodes import DataNode, GrowingCluster, blocks_on, names_of
from jobs_workers import JobsCluster
from s3_client import MIB

REFUSED = "refuses this token"


class Fleet(GrowingCluster, JobsCluster):
    def add_gateway(self, name, with_disk):
        node = DataNode(name, self.folder, (), [])
        node.s3, node.disk = f"127.0.0.1:{free_ports(1)[0]}", node.disks[0]
        node.disks = node.disks if with_disk else []
        node.extra.append(f"--listen-s3-urls={self.url(node)}")
        self.nodes.append(node)
        self.must("node", "add", name, "--for=gateway", f"--token={node.token}")
        node.start()
        return node

    def tokens(self):
        return [(token["name"], token["for"]) for token in json.loads(self.must("node", "tokens", "--json"))["tokens"]]


class Tokens(unittest.TestCase):
    def refused(self, says, *command):
        told = run_cairn(*command)
        self.assertEqual((told.returncode, says in told.stderr), (1, True), told.stderr)

    def test_gateways_serve_objects_and_jobs_until_their_tokens_end(self):
        with Fleet(size=1, workers=2, slots=1) as cluster:
            first, second = cluster.add_gateway("g1", with_disk=True), cluster.add_gateway("g2", with_disk=False)
            clients = [cluster.client(first), cluster.client(second), cluster.client()]
            clients[0].put("bucket").ok()
            objects = {}
            for number, writer in enumerate(clients):
                data = objects[f"bucket/{number}"] = random.randbytes(MIB + number)
                writer.put(f"bucket/{number}", data).ok()
                writer.put(f"bucket/in/{number}", b"word\n" * 2000).ok()
                self.assertTrue(all(reader.read(f"bucket/{number}") == data for reader in clients))
            wait_for(lambda: names_of(objects) <= {block[0] for block in blocks_on(first)}, "g1 has copies")
            ran = cluster.job("run", "-input", "s3://bucket/in", "-output", "s3://bucket/out", "-mapper", "cat",
                              "-reducer", "wc -l", "-numReduceTasks", 1, member=second)
            self.assertEqual(ran.returncode, 0, ran.stderr)
            self.assertEqual(clients[0].read("bucket/out/part-00000").strip(), b"6000")

            worker = cluster.workers[0]
            for node in (second, worker):
                self.assertIn("revoked 1 token", cluster.must("node", "rm", node.name))
            wait_for(lambda: not cluster.serves(second), "the gateway is shut out")
            wait_for(lambda: "revoked" in worker.log_text(), "the worker says why it waits")
            self.assertEqual(second.terminate(), 0)
            self.refused(REFUSED, "data-node", *second.flags())
            self.assertEqual(cluster.tokens(), [("w2", "worker"), ("g1", "gateway")])
            self.assertTrue(clients[0].read("bucket/1") == objects["bucket/1"])

    def test_a_token_keeps_its_kind_and_can_be_replaced(self):
        with Fleet(size=1, workers=0) as cluster:
            node, folder = cluster.add_node("d1"), cluster.folder
            self.assertNotIn("0.3.0", cluster.must("node", "tokens"))
            self.assertIn("--for takes", cluster.must("node", "add", "d2", "--for=member", status=2))
            cluster.must("node", "add", "d2", f"--token={node.token}", status=1)
            old = [f"--token={node.token}", f"--data-dir={folder / 'other'}"]
            self.refused("--for=gateway", "data-node", *old, "--listen-s3-urls=http://127.0.0.1:0")
            self.refused("belongs to a data node", "worker", old[0], f"--scratch={folder / 'w'}", "--isolation=none")
            self.assertIn("cairn node revoke d1", cluster.must("node", "rm", "d1", status=1))

            node.token = folder / "next"
            cluster.must("node", "add", "d1", f"--token={node.token}")
            self.assertEqual(cluster.tokens(), [("d1", "data-node"), ("d1", "unused")])
            self.assertIn("no token", cluster.must("node", "revoke", "d1", "9", "--yes", status=1))
            cluster.must("node", "revoke", "d1", "1", "--yes")
            cluster.wait_disk(node.disks[0], lambda disk: disk["state"] == "away", "is away though its node runs")
            self.refused(REFUSED, "data-node", *old, f"--disk={folder / 'new'}")
            node.kill()
            node.start()
            cluster.wait_disk(node.disks[0], lambda disk: disk["state"] == "ok", "is back")


if __name__ == "__main__":
    unittest.main()
