#!/usr/bin/env python3
"""--listen-metrics-urls: separate addresses for health and metrics only. Also tests what probes and alerts see."""

import os
import subprocess
import unittest
import urllib.error
import urllib.request

from cluster import PATIENCE_S, Cluster, free_ports, wait_for


def fetch(address, path, data=None, headers=None):
    """(status, body) of a GET, or of a POST if there is data."""
    request = urllib.request.Request(f"http://{address}{path}", data=data, headers=headers or {})
    try:
        with urllib.request.urlopen(request, timeout=PATIENCE_S) as answer:
            return answer.status, answer.read().decode()
    except urllib.error.HTTPError as error:
        return error.code, error.read().decode()


class MetricsUrls(unittest.TestCase):
    def test_health_and_metrics_and_nothing_else(self):
        addresses = [f"127.0.0.1:{port}" for port in free_ports(2)]
        urls = ",".join(f"http://{address}" for address in addresses)
        with Cluster(size=1, extra=[f"--listen-metrics-urls={urls}"], production=True) as cluster:
            cluster.put("key", "value")
            for address in addresses:
                self.assertEqual(fetch(address, "/health"), (200, '{"health":"true","reason":""}'))
                self.assertEqual(fetch(address, "/readyz")[0], 200)
                status, metrics = fetch(address, "/metrics")
                self.assertEqual(status, 200)
                self.assertIn("\netcd_server_has_leader 1\n", metrics)
                # These addresses serve no data, neither as JSON nor over gRPC.
                self.assertEqual(fetch(address, "/v3/kv/range", b'{"key":"a2V5"}')[0], 404)
                get = subprocess.run(["etcdctl", f"--endpoints={address}", "--command-timeout=60s", "get", "key"],
                                     env={"PATH": os.environ["PATH"], "ETCDCTL_API": "3"}, capture_output=True,
                                     text=True, timeout=PATIENCE_S, check=False)
                self.assertNotEqual(get.returncode, 0)
                self.assertIn("Unimplemented", get.stdout + get.stderr)
            # The client address serves both.
            self.assertEqual(cluster.members[0].get("/metrics")[0], 200)
            self.assertEqual(cluster.get("key"), "value")

    def test_host_names_are_checked_only_where_clients_come(self):
        metrics = f"127.0.0.1:{free_ports(1)[0]}"
        flags = ["--host-whitelist=127.0.0.1", f"--listen-metrics-urls=http://{metrics}"]
        with Cluster(size=1, extra=flags) as cluster:
            client = cluster.members[0].client
            other = {"Host": "rebound.example"}
            self.assertEqual(fetch(client, "/version")[0], 200)
            status, body = fetch(client, "/version", headers=other)
            self.assertEqual(status, 421)
            self.assertIn("--host-whitelist", body)
            self.assertEqual(fetch(metrics, "/health", headers=other)[0], 200)

    def test_a_taken_address_is_named(self):
        with Cluster(size=1) as cluster:
            taken = cluster.members[0].client
            other = Cluster(size=1, extra=[f"--listen-metrics-urls=http://{taken}"])
            self.addCleanup(other.end)
            (member,) = other.members
            member.start()
            self.assertEqual(member.process.wait(PATIENCE_S), 1, member.log_text())
            self.assertIn(taken, member.log_text().splitlines()[-1])

    def expect_waiting(self, address):
        self.assertEqual(fetch(address, "/livez")[0], 200)
        status, body = fetch(address, "/health")
        self.assertEqual(status, 503)
        self.assertIn("no member yet", body)

    def test_who_waits_for_the_others_lives_and_is_not_ready(self):
        cluster = Cluster()
        first, second, _ = cluster.members
        address = f"127.0.0.1:{free_ports(1)[0]}"
        first.extra = [f"--listen-metrics-urls=http://{address}"]
        try:
            first.start()
            wait_for(lambda: "begins once a majority" in first.log_text(), "it waits", explain=cluster.logs)
            self.expect_waiting(address)
            # A client must not mistake the process for a member that serves, so nothing listens on the client address
            # yet.
            with self.assertRaises(urllib.error.URLError):
                fetch(first.client, "/livez")
            second.start()
            cluster.wait_healthy([first, second])
            self.assertEqual(fetch(address, "/readyz")[0], 200)
        finally:
            cluster.end()

    def test_who_waits_without_an_address_for_metrics_answers_where_clients_ask(self):
        cluster = Cluster()
        first = cluster.members[0]
        try:
            first.start()
            wait_for(lambda: "begins once a majority" in first.log_text(), "it waits", explain=cluster.logs)
            self.expect_waiting(first.client)
        finally:
            cluster.end()

    def test_messages_to_a_dead_member_are_counted(self):
        """etcd's alert etcdMembersDown depends on this metric."""
        for loops in (1, 3):
            with self.subTest(loops=loops):
                self.check_that_messages_are_counted(loops)

    def check_that_messages_are_counted(self, loops):
        cluster = Cluster()
        for member in cluster.members:
            member.environment["ETCD_GROUP_LOOPS"] = str(loops)
        with cluster:
            dead = cluster.followers()[0]
            listed = cluster.etcdctl("member", "list").splitlines()
            dead_id = next(line.split(",")[0] for line in listed if dead.name in line)
            name = f'etcd_network_peer_sent_failures_total{{To="{dead_id}"}}'
            dead.kill()
            before = sum(member.metric(name) for member in cluster.running())
            wait_for(lambda: sum(member.metric(name) for member in cluster.running()) > before + 10, "they are counted",
                     explain=cluster.logs)


if __name__ == "__main__":
    unittest.main(verbosity=2)
