#!/usr/bin/env python3
"""Tokens, and gateways on data nodes (docs/operating/tokens.md). remote_test.cc tries what each kind may call."""

import ctypes
import hmac
import json
import random
import re
import socket
import struct
import unittest

from cluster import PATIENCE_S, free_ports, run_cairn, wait_for
from data_nodes import DataNode, GrowingCluster, blocks_on, names_of
from jobs_workers import JobsCluster
from s3_client import MIB

REFUSED = "refuses this token"
XXH3 = ctypes.CDLL("libxxhash.so.0").XXH3_64bits
XXH3.argtypes, XXH3.restype = (ctypes.c_char_p, ctypes.c_size_t), ctypes.c_uint64
HELLO, PROOF, PING = 1, 3, 10


def ping(token_file, count):
    """Whether a member answers a first call that is signed with this count (docs/reference/formats/wire.md)."""
    token = dict(re.findall(r"(?m)^(\w+): (.*)", token_file.read_text()))
    secret, nonce = bytes.fromhex(token["secret"]), random.randbytes(32) + struct.pack("<Q", int(token["id"]))
    with socket.create_connection(token["members"].split(":"), PATIENCE_S) as link, link.makefile("rb") as answers:
        def send(kind, fields):
            frame = struct.pack("<IIHH", len(fields), 0, 0, kind) + fields
            link.sendall(struct.pack("<I", XXH3(frame, len(frame)) & 0xffffffff) + frame)

        def string(data):
            return bytes([len(data)]) + data
        send(HELLO, struct.pack("<I", 1) + string(nonce))
        other = answers.read(16 + 4 + 41 + 33)[21:61]
        ids = struct.pack("<IQQ", 1, int(token["cluster"], 16), int(token["store"], 16))
        proved = string(b"cairn data client") + ids + string(nonce) + string(other)
        send(PROOF, string(hmac.digest(secret, proved, "sha256")))
        key = hmac.digest(secret, b"cairn calls" + nonce + other, "sha256")
        send(PING, hmac.digest(key, struct.pack("<QII", count, PING, 0), "sha256")[:16])
        return answers.read(1) != b""


class Fleet(GrowingCluster, JobsCluster):
    def add_gateway(self, name, with_disk):
        node = DataNode(name, self.folder, (), [])
        node.s3, node.disk = f"127.0.0.1:{free_ports(1)[0]}", node.disks[0]
        node.disks = node.disks if with_disk else []
        node.extra.append(f"--listen-s3-urls={self.url(node)}")
        self.nodes.append(node)
        self.must("node", "add", name, "--for=gateway", f"--token={node.token}")
        node.start()
        wait_for(lambda: self.serves(node), f"{name} serves S3", explain=self.logs)
        for path in node.disks:
            self.wait_disk(path, lambda disk: disk["state"] == "ok", "is in use")
        return node

    def tokens(self):
        return [(token["name"], token["for"]) for token in json.loads(self.must("node", "tokens", "--json"))["tokens"]]


class Tokens(unittest.TestCase):
    def refused(self, says, *command):
        told = run_cairn(*command)
        self.assertEqual((told.returncode, says in told.stderr), (1, True), told.stderr)

    def test_gateways_serve_objects_and_jobs_until_their_tokens_end(self):
        with Fleet(size=1, workers=2, slots=1) as cluster:
            first = cluster.add_gateway("g1", with_disk=True)
            cluster.must("node", "replace-secret")  # so the tokens are of two secrets
            second = cluster.add_gateway("g2", with_disk=False)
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
            self.assertEqual([ping(node.token, count) for count in (1, 2)], [True, False])
            self.assertIn("--for takes", cluster.must("node", "add", "d2", "--for=member", status=2))
            cluster.must("node", "add", "d2", f"--token={node.token}", status=1)
            old = [f"--token={node.token}", f"--data-dir={folder / 'other'}"]
            self.refused("--for=gateway", "data-node", *old, "--listen-s3-urls=http://127.0.0.1:0")
            self.refused("belongs to a data node", "worker", old[0], f"--scratch={folder / 'w'}", "--isolation=none")
            self.assertIn("cairn node revoke d1", cluster.must("node", "rm", "d1", status=1))

            self.assertIn("these tokens: d1 1.", cluster.must("node", "replace-secret"))
            self.assertRegex(cluster.must("node", "tokens"), r"d1 +1 .* earlier-secret")
            self.assertTrue(ping(node.token, 1))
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
            self.assertNotIn("earlier", cluster.must("node", "tokens"))


if __name__ == "__main__":
    unittest.main()
