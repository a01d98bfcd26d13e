#!/usr/bin/env python3
"""`cairn status`, and the routes behind the status page."""

import base64
import json
import shutil
import types
import unittest
import urllib.error
import urllib.request

from cluster import BINARY, CUT_EARLY, PATIENCE_S, Cluster, Lines, free_ports, run_cairn, wait_for
from secure import SecureCluster, open_other_services, switch_users_on

HEALTHY, DEGRADED, BAD_FLAG, FAILING, NO_REPORT = range(5)


def endpoints(*members):
    return "--endpoints=" + ",".join(m.endpoint() for m in members)


def wait_for_status(code, text, *flags):
    """Runs the command until it ends with `code` and prints `text`. Returns its output."""
    def matches():
        result = run_cairn("status", *flags)
        return result.returncode == code and text in result.stdout and result.stdout
    return wait_for(matches, f"status {code} with {text!r}", explain=lambda: str(run_cairn("status", *flags)))


def ask(member, method, path, context=None, **headers):
    request = urllib.request.Request(member.client_url() + path, method=method, headers=headers)
    try:
        answer = urllib.request.urlopen(request, timeout=PATIENCE_S, context=context or member.ssl_context)
    except urllib.error.HTTPError as error:
        answer = error
    with answer:
        return answer.status, answer.read().decode()


def ask_console(member, context=None, **headers):
    return ask(member, "POST", "/status/call/me?own-host", context, **{"client-api-version": "console"}, **headers)


def open_session(member, login):
    basic = "Basic " + base64.b64encode(login.encode()).decode()
    return json.loads(ask(member, "POST", "/status/session", authorization=basic)[1])["session"]


class Status(unittest.TestCase):
    def test_from_healthy_to_gone(self):
        with Cluster(production=True) as cluster:
            asked, other = cluster.followers()
            [last] = [m for m in cluster.members if m not in (asked, other)]
            cluster.write(5, "v")
            report = json.loads(wait_for_status(HEALTHY, '"keys":5,', endpoints(asked), "-w", "json"))
            version = run_cairn("version").stdout.split()[1]
            self.assertEqual([(m["name"], m["version"], m["data_bytes"] > 0) for m in report["members"]],
                             [(m.name, version, True) for m in cluster.members])

            with Lines([BINARY, "status", "--watch", endpoints(asked), *cluster.etcdctl_flags], {}) as watch:
                watch.wait_for_line(f"seen from {asked.name}")
                other.pause()
                watch.wait_for_line(f"has not reached {other.name}")
            wait_for_status(DEGRADED, "cannot spare a voter", endpoints(other, asked))
            other.kill()
            cluster.write(5, "w")
            wait_for(lambda: any(m["name"] == other.name and m["lag"] >= 5
                                 for m in json.loads(asked.get("/status/report")[1])["members"]), "its lag shows")

            last.kill()
            screen = wait_for_status(FAILING, "There is no majority", endpoints(*cluster.members)).splitlines()
            self.assertLessEqual(max(map(len, screen)), 80)
            asked.kill()
            wait_for_status(NO_REPORT, '"health":"unknown"', endpoints(asked), "--json")
            asked.start()
            wait_for_status(FAILING, "There is no majority", endpoints(asked))

    def test_alarm_other_cluster_and_routes(self):
        with Cluster(size=1, extra=["--host-whitelist=127.0.0.1"]) as cluster, Cluster(size=1) as foreign:
            [member] = cluster.members
            wait_for_status(DEGRADED, "belongs to another cluster", endpoints(member, *foreign.members))
            own = member.post("/v3/maintenance/status", {})["header"]["member_id"]
            member.post("/v3/maintenance/alarm", {"action": "ACTIVATE", "alarm": "NOSPACE", "memberID": own})
            wait_for_status(FAILING, "cairn store disarm default", endpoints(member))
            cluster.etcdctl("alarm", "disarm")
            wait_for_status(HEALTHY, "The alarm NOSPACE was disarmed for m1", endpoints(member))

            for request, status in {"OPTIONS /": 200, "HEAD /": 404, "POST /": 404, "GET /": 200, "HEAD /status": 200,
                                    "OPTIONS /status/session": 200, "GET /status/../x": 404, "PUT /status/report": 405,
                                    "GET /status/history?after=noon": 400}.items():
                self.assertEqual(ask(member, *request.split())[0], status, request)
            for path in ("/", "/status/report"):
                self.assertEqual(ask(member, "GET", path, host="unknown.test")[0], 421)
            self.assertEqual(run_cairn("status", endpoints(member), "--wach").returncode, BAD_FLAG)

    def test_the_console_has_no_data_where_json_has_none(self):
        url = f"http://127.0.0.1:{free_ports(1)[0]}"
        with Cluster(1, extra=["--enable-grpc-gateway=false", f"--listen-store=default={url}"]) as cluster:
            wait_for(lambda: "needs --enable-grpc-gateway" in ask_console(cluster.members[0])[1], "a refusal")
            store = types.SimpleNamespace(client_url=lambda: url, ssl_context=None)
            self.assertIn("for one store", ask_console(store)[1])

    def test_users_and_certificates(self):
        with SecureCluster(size=2, extra=["--bcrypt-cost=4"], election_ms=1000) as cluster:
            member, other = cluster.members
            open_other_services(cluster, *cluster.etcdctl_flags)
            flags = [endpoints(member), *cluster.authority.etcdctl_flags("client")]
            wait_for_status(NO_REPORT, "needs a login", *flags)
            wait_for_status(NO_REPORT, "password is wrong", *flags, "--user=ann:wrong", "--watch")
            for path in ("/status/report", "/status/history"):
                for proof in ("", "nonsense", "status-00", "Basic !", "Basic YW5u"):
                    self.assertEqual(ask(member, "GET", path, authorization=proof)[0], 401, proof)
            with self.assertRaises(OSError):
                ask(member, "GET", "/", cluster.authority.ssl_context())
            self.assertEqual(ask(member, "GET", "/status/report", cluster.authority.ssl_context("root"))[0], 200)

            def status_with(proof):
                return ask(member, "GET", "/status/report", authorization=proof)[0]

            token = member.post("/v3/auth/authenticate", {"name": "ann", "password": "ann"})["token"]
            session, closed = open_session(member, "ann:ann"), open_session(member, "ann:ann")
            ask(member, "DELETE", "/status/session", authorization=closed)
            self.assertEqual([status_with(proof) for proof in (token, session, closed)], [200, 200, 401])
            proxy = cluster.authority.ssl_context("root")
            self.assertEqual(ask_console(member, proxy)[0], 403)
            wait_for(lambda: '"name":"ann"' in ask_console(member, proxy, authorization=session)[1], "ann's console")
            with self.assertRaisesRegex(urllib.error.HTTPError, "401"):
                member.post("/v3/kv/range", {"key": "aw=="}, {"Authorization": session})
            cluster.etcdctl_until_it_passes("user", "passwd", "ann", "--interactive=false", text_in="new\n", on=member)
            self.assertEqual(status_with(session), 401)

            other.kill()
            wait_for_status(FAILING, "no majority", *flags, "--user=ann:new")
            wait_for_status(FAILING, "no majority", endpoints(member), *cluster.authority.etcdctl_flags("root"))
            wait_for_status(NO_REPORT, "needs a login", endpoints(member), *cluster.authority.etcdctl_flags("member"))

    def test_a_member_that_has_lost_its_users_shows_nothing(self):
        with Cluster(size=2, extra=["--bcrypt-cost=4", *CUT_EARLY]) as cluster:
            member, other = cluster.members
            wait_for(lambda: cluster.write(100, "v") or member.metric("cairn_log_first_index") > 1, "its log is cut")
            switch_users_on(cluster.etcdctl_until_it_passes)
            member.kill()
            other.kill()
            shutil.rmtree(member.data_dir / "member/store")
            member.start()
            self.assertEqual(wait_for(lambda: member.status("/status/report"), "it answers"), 503)
            wait_for_status(NO_REPORT, "damaged", endpoints(member))


if __name__ == "__main__":
    unittest.main()
