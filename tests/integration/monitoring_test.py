#!/usr/bin/env python3
"""The log of real members, and the metrics that the alert rules and the Grafana board ask for."""

import contextlib
import json
import os
import pathlib
import pty
import re
import subprocess
import sys
import tempfile
import unittest

from certificates import Authority
from cluster import COMMAND, PATIENCE_S, ROOT, Cluster, Member, free_ports, run_cairn, wait_for
from witness_faults import Pair

ALERTS = (ROOT / "packaging/monitoring/alerts.yml").read_text()
BOARD = json.loads((ROOT / "packaging/monitoring/grafana.json").read_text())
REFERENCE = (ROOT / "docs/reference/metrics.md").read_text()


def events(member, words=""):
    whole_lines = member.log_text().split("\n")[:-1]
    return [event for event in map(json.loads, whole_lines) if words in event["msg"]]


class Log(unittest.TestCase):
    def test_warnings_tell_of_a_lost_majority_and_of_its_return(self):
        with Cluster(extra=["--log-level=warn"], production=True) as cluster:
            m1, m2, m3 = cluster.members
            status = cluster.status()
            ids = {m.name: f"{status[m.endpoint()]['header']['member_id']:x}" for m in cluster.members}
            wait_for(lambda: events(m3, "ready to serve"), "m3 is ready", explain=cluster.logs)
            before = len(events(m3, "no majority"))
            m1.kill()
            m2.kill()
            warning = wait_for(lambda: events(m3, "no majority")[before:], "the warning", explain=cluster.logs)[-1]
            self.assertRegex(warning["missing"], rf"m1\({ids['m1']}\) since \S+Z, m2\({ids['m2']}\) since \S+Z")
            m1.start()
            wait_for(lambda: events(m3, "has a leader again"), "the end", explain=cluster.logs)
            for event in events(m3):
                self.assertEqual((event["local-member-name"], event["local-member-id"]), ("m3", ids["m3"]), event)
            self.assertEqual({(event["peer-name"], event["peer"]) for event in events(m3, "to a peer")},
                             {("m1", ids["m1"]), ("m2", ids["m2"])})

    def first_line(self, ends, *flags, environment=None):
        """Of a member that writes into a pipe or terminal. It ends at once, because its folder is a file."""
        with tempfile.NamedTemporaryFile() as file, open(ends[0]) as reader, open(ends[1], "w") as writer:
            member = Member("m1", *free_ports(2), pathlib.Path(file.name))
            subprocess.run([*COMMAND, *member.flags(), *flags], stderr=writer, env=environment or {},
                           timeout=PATIENCE_S, check=False)
            return reader.readline()

    def test_a_terminal_gets_text_unless_a_format_is_given(self):
        self.assertRegex(self.first_line(pty.openpty()), r"^\S+Z INFO  m1\(\w+\) cairn starts  version=")
        self.assertRegex(self.first_line(pty.openpty(), "--log-format=json"), r'^\{"level":"info"')

    def test_only_the_journal_gets_priorities(self):
        journal, other = os.pipe(), os.pipe()
        stream = os.fstat(journal[1])
        environment = {"JOURNAL_STREAM": f"{stream.st_dev}:{stream.st_ino}"}
        self.assertRegex(self.first_line(journal, environment=environment), r'^<6>\{"level":"info"')
        self.assertRegex(self.first_line(other, environment=environment), r'^\{"level":"info"')


class BeforeTheOutage(unittest.TestCase):
    def report_with(self, cluster, member, codes):
        """Waits until the problems have exactly these codes."""
        def report():
            return json.loads(run_cairn("status", f"--endpoints={member.client}", "--json").stdout)

        def matching():
            now = report()
            # The disk of the machine that runs this test may be low.
            now["problems"] = [p for p in now["problems"] if p["code"] != "disk_low"]
            return [p["code"] for p in now["problems"]] == codes and now
        return wait_for(matching, str(codes), explain=lambda: f"{report()}\n{cluster.logs()}")

    def test_certificate_disk_and_clock_of_a_witness_and_the_last_backup(self):
        pair = Pair()
        (m1, m2), witness = pair.machines, pair.witness
        authority = Authority(pair.folder / "tls")
        authority.sign_expired("member")
        witness.extra += authority.server_flags("member")[:2]
        with pair:
            wait_for(lambda: events(witness, "a certificate has expired"), "the warning", explain=pair.logs)
            report = self.report_with(pair, m1, ["certificate_expired"])
            self.assertRegex(report["problems"][0]["what"], r'"CN=member" in --cert-file of m3 expired \d+ (s|min) ago')
            self.assertEqual((report["health"], report["default_backup_ms"]), ("degraded", None))
            self.assertEqual([len(m["machine"]["disks"]) for m in report["members"]], [2, 2, 1])
            self.assertGreater(witness.metric('cairn_disk_free_bytes{dir="data"}'), 0)
            wait_for(lambda: 'cairn_clock_ahead_seconds{member="m3"' in m1.get("/metrics")[1], "its clock")
            authority.sign("member")
            self.assertEqual(self.report_with(pair, m1, [])["health"], "healthy")
            self.assertEqual(len(events(witness, "a certificate has expired")), 1)

            pair.etcdctl("snapshot", "save", str(pair.folder / "saved.db"), on=m2)
            metric = 'cairn_store_backup_timestamp_seconds{store="default"}'
            saved = wait_for(lambda: m1.metric(metric), "m1 hears of the backup", explain=pair.logs)
            m2.kill()
            self.assertEqual(m1.terminate(), 0)
            m1.start()
            wait_for(lambda: m1.metric_is(metric, lambda time: time == saved), "m1 remembers", explain=pair.logs)
            self.assertEqual(m1.metric("cairn_cluster_backup_timestamp_seconds"), 0)

    def test_a_member_that_cannot_join_names_its_expired_certificate(self):
        cluster = Cluster()
        self.addCleanup(cluster.end)
        member = cluster.members[0]
        authority = Authority(cluster.folder / "tls")
        authority.sign_expired("member")
        member.extra += authority.server_flags("member", "--peer-")
        member.start()
        [warning] = wait_for(lambda: events(member, "has expired"), "the warning", explain=member.log_text)
        self.assertIn("--peer-cert-file", warning["what"])


class Metrics(unittest.TestCase):
    def test_every_metric_and_label_of_the_alerts_and_the_board_exists(self):
        cluster = Cluster(production=True)
        member = cluster.members[0]
        member.extra.append(f"--disk={cluster.folder}/disk")
        member.extra += [f"--listen-{service}127.0.0.1:{port}" for service, port in
                         zip(("s3-urls=http://", "mount-urls=http://", "zookeeper-urls="), free_ports(3))]
        with cluster:
            cluster.create_store("shop")
            cluster.ensure_created("volume", "db")
            cluster.ensure_created("fs", "home")
            wait_for(lambda: "cairn_objects_disk_up" in member.get("/metrics")[1], "the disk", explain=cluster.logs)
            wait_for(lambda: "cairn_copy_keys" in member.get("/metrics")[1], "the store is open", explain=cluster.logs)

            def raised(alarm):
                with contextlib.suppress(OSError):
                    return member.post("/v3/maintenance/alarm", {"action": "ACTIVATE", "memberID": 1, "alarm": alarm})
            # Alarms have a metric only while they are on.
            wait_for(lambda: raised("NOSPACE") and raised("CORRUPT"), "the alarms", explain=cluster.logs)
            # Some come with the reports of the other members.
            wait_for(lambda: not self.missing(cluster), "all are there", explain=lambda: self.missing(cluster))
            served = "".join(each.get("/metrics")[1] for each in cluster.members)
            listed = " ".join(REFERENCE.split())
            self.assertEqual({name for name, text in re.findall(r"# HELP (\w+) (.*)", served)
                              if f"`{name}`: {text}" not in listed}, set(), "the reference lacks these")

    def test_the_reference_is_current(self) -> None:
        made = subprocess.check_output([sys.executable, "-B", ROOT / "tools/metrics_page.py"], text=True)
        self.assertEqual(REFERENCE, made, "run: tools/metrics_page.py > docs/reference/metrics.md")

    def missing(self, cluster):
        page, wanted = "\n".join(member.get("/metrics")[1] for member in cluster.members), []
        queries = [target["expr"] for panel in BOARD["panels"] for target in panel.get("targets", [])]
        queries += [variable["query"] for variable in BOARD["templating"]["list"]]
        for text in (ALERTS, "\n".join(queries)):
            named = set(re.findall(r"(\w+)\{(job.*?)\}", text) + re.findall(r"\b((?:cairn|etcd)_\w+)()", text))
            self.assertGreater(len(named), 10)
            for name, labels in named:
                # Prometheus adds the metric `up` and the label `job`.
                wanted += [] if name == "up" else [rf"\n{name}[ {{]"]
                for label, values in re.findall(r', (\w+)=~?"(.*?)"', labels):
                    wanted += [rf'\n{name}\{{.*{label}="{value}"' for value in values.split("|")]
        return [pattern for pattern in wanted if not re.search(pattern, page)]


if __name__ == "__main__":
    unittest.main(verbosity=2)
