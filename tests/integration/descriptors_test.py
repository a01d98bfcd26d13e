#!/usr/bin/env python3
"""Clients open as many connections as they can. Enough file descriptors must remain for the log and the store."""

import contextlib
import http.client
import socket
import unittest

from cluster import Cluster, encode_json, wait_for

FEW = 128
LARGE = "x" * 900_000


class Descriptors(unittest.TestCase):
    def test_connections_do_not_stop_the_log(self):
        with Cluster(size=1) as cluster, contextlib.ExitStack() as connections:
            member = cluster.members[0]
            member.kill()
            member.start(descriptors=FEW)
            cluster.wait_healthy()
            host, port = member.client.split(":")
            client = http.client.HTTPConnection(host, int(port), timeout=30)
            connections.callback(client.close)

            def put(number):
                client.request("POST", "/v3/kv/put", encode_json(key=f"k{number % 4}", value=LARGE))
                answer = client.getresponse()
                answer.read()
                return answer.status

            self.assertEqual(put(0), 200)
            for _ in range(FEW + 30):
                connections.enter_context(socket.create_connection((host, int(port)), timeout=30))
            # The log uses several segments of 64 MiB.
            for number in range(200):
                self.assertEqual(put(number), 200, cluster.logs())
            client.request("GET", "/health")
            answer = client.getresponse()
            self.assertEqual((answer.status, answer.read()), (200, b'{"health":"true","reason":""}'))
            self.assertIn("the connection limit is reached", member.log_text())
            connections.close()
            wait_for(member.healthy, "there is room for others again", explain=cluster.logs)


if __name__ == "__main__":
    unittest.main()
