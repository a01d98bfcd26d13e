#!/usr/bin/env python3
"""Sends the same JSON requests to Debian's etcd and to one of our members. The status and every field of the answer
must be equal. CAIRN_DIFFERENTIAL_SEED=n and CAIRN_DIFFERENTIAL_REQUESTS=n work as in differential_test.py."""

import base64
import http.client
import json
import random
import unittest

import differential_test as base
import needs
from debian_etcd import version_of

needs.program("etcd-server", "etcd")
needs.modules("python3-grpcio python3-protobuf", "grpc", "google.protobuf")
from google.protobuf import json_format

# grpc-gateway has changed this since 3.4, because FAILED_PRECONDITION is not an HTTP precondition.
STATUS_SINCE = {412: 400}
PATHS = {"Range": "/v3/kv/range", "Put": "/v3/kv/put", "DeleteRange": "/v3/kv/deleterange", "Txn": "/v3/kv/txn",
         "Compact": "/v3/kv/compaction", "LeaseGrant": "/v3/lease/grant", "LeaseRevoke": "/v3/lease/revoke",
         "LeaseTimeToLive": "/v3/lease/timetolive", "LeaseLeases": "/v3/lease/leases",
         "Defragment": "/v3/maintenance/defragment"}


def b64(text):
    return base64.b64encode(text.encode()).decode()


def comparable(value):
    """A copy without values that may differ between two servers."""
    if isinstance(value, list):
        return [comparable(element) for element in value]
    if not isinstance(value, dict):
        return value
    plain = {name: "is there" if name in ("cluster_id", "member_id", "raft_term") else comparable(element)
             for name, element in value.items()}
    if "grantedTTL" in plain:  # a new second may start between the two answers
        plain["TTL"] = "is there"
        plain["keys"] = sorted(plain.get("keys", []))
    if "leases" in plain:
        plain["leases"].sort(key=str)
    # Only errors of etcd itself must have the same text.
    if "error" in plain and not str(plain["error"]).startswith("etcdserver: "):
        plain["error"] = plain["message"] = "some text"
    return plain


class Client:
    def __init__(self, address):
        self.connection = http.client.HTTPConnection(address, timeout=30)

    def for_etcd(self, answer):
        """The answer with the revisions that etcd would have."""
        return answer

    def ask(self, path, body, method="POST", headers=None):
        """(status, content type, answer). JSON answers are parsed; several lines become a list."""
        self.connection.request(method, path, body=body, headers=headers or {})
        with self.connection.getresponse() as response:
            text = response.read().decode()
            kind = response.headers.get("Content-Type", "")
        status = STATUS_SINCE.get(response.status, response.status)
        if kind != "application/json":
            return status, kind, text
        return status, kind, [comparable(json.loads(line)) for line in text.splitlines()]


@unittest.skipUnless(version_of("etcd") == (3, 4), "Cairn follows the JSON of etcd 3.4, and this etcd has other errors")
class GatewayDifferential(base.Beside, unittest.TestCase):
    CHANGES_OF_MEMBERS = [("cluster/member/remove", '{"ID":5}'), ("cluster/member/promote", '{"ID":"5"}'),
                          ("cluster/member/update", '{"ID":5,"peerURLs":["http://127.0.0.1:5"]}')]

    def client_of(self, server):
        return Client(server.address)

    def setUp(self):
        self.clients = [self.client_of(server) for server in (self.theirs, self.ours)]
        for client in self.clients:
            self.addCleanup(client.connection.close)

    def same_json(self, path, body, note="", **how):
        """Sends the request to both and fails if the answers differ. Returns (status, answer)."""
        theirs, ours = (client.ask(path, body, **how) for client in self.clients)
        self.assertEqual(theirs, ours, f"{note}{path} {body}")
        return ours[0], ours[2]

    def test_random_requests(self):
        rng = random.Random(base.SEED)
        requests = base.Requests(rng, self.m)
        statuses = {}
        for number in range(base.REQUESTS // 2):
            path, request, _ = requests.any()
            self.choose_member(request)
            body = json_format.MessageToDict(request, preserving_proto_field_name=rng.random() < 0.7,
                                             use_integers_for_enums=rng.random() < 0.3,
                                             including_default_value_fields=rng.random() < 0.2)
            if rng.random() < 0.3:
                body = self.with_numbers(body)
            status, answer = self.same_json(PATHS[path.rpartition("/")[2]], json.dumps(body),
                                            f"seed {base.SEED}, request {number}: ")
            statuses[status] = statuses.get(status, 0) + 1
            if status == 200 and "header" in answer[0]:
                requests.revision = max(requests.revision, int(answer[0]["header"]["revision"]))
                if path.endswith("Compact"):
                    requests.compacted = request.revision
        self.assertGreater(statuses[200], statuses[400], statuses)

    def with_numbers(self, value, name=""):
        """Converts 64-bit integers from strings to numbers."""
        if isinstance(value, list):
            return [self.with_numbers(element) for element in value]
        if isinstance(value, dict):
            return {name: self.with_numbers(element, name) for name, element in value.items()}
        is_bytes = name in ("key", "value", "range_end", "rangeEnd")
        return int(value) if isinstance(value, str) and not is_bytes and value.lstrip("-").isdigit() else value

    def test_forms_of_requests(self):
        put, key = "/v3/kv/put", b64("foo")
        outcomes = set()
        for body in (
                "", "{}", "null", "[]", "5", '"x"', "true", "{", "nonsense", "{'key':'x'}", f'{{"key":"{key}",}}',
                f'{{"key":"{key}"}} and more', f'{{"key":"{key}"}}{{"key":"{key}"}}', f'  {{"key":"{key}"}} \n',
                f'{{"Key":"{key}"}}', f'{{"key":"{key}","KEY":"{b64("x")}"}}',
                f'{{"key":"{key}","key":"{b64("twice")}"}}', f'{{"key":"{key}","of tomorrow":{{"a":[1]}}}}',
                '{"key":null}', f'{{"key":"{key}","value":null}}', '{"key":5}', f'{{"key":["{key}"]}}', '{"key":{}}',
                # Base64 with a line end, a wrong length, extra bits, or invalid characters.
                '{"key":"Zm\\n9v"}', '{"key":"Zm9v="}', '{"key":"a"}',
                '{"key":"Zh=="}', '{"key":"Zm 9v"}', '{"key":"!!!!"}',
                # Numbers.
                *(f'{{"key":"{key}","lease":{lease}}}' for lease in (
                    "5", '"5"', "-5", '"-5"', "0", "null", '"x"', '""', '"+5"', "5.5", '"5.5"', "true", "[5]", "{}",
                    "99999999999999999999", '"99999999999999999999"', "9223372036854775807", '"-9223372036854775808"')),
                *(f'{{"key":"{key}","prev_kv":{flag}}}' for flag in ("true", "false", '"true"', "1", "null"))):
            with self.subTest(body):
                outcomes.add(self.same_json(put, body.encode())[0])
        for order in ("2", '"DESCEND"', '"descend"', '"NEITHER"', "null", '""', "true"):
            with self.subTest(order=order):
                outcomes.add(self.same_json("/v3/kv/range",
                                            f'{{"key":"AA==","range_end":"AA==","sort_order":{order}}}')[0])
        self.assertEqual(outcomes, {200, 400, 404})
        self.same_json("/v3/kv/range", '{"key":"AA==","range_end":"AA=="}')

    def test_forms_of_transactions(self):
        key = b64("foo")
        for body in ('{"success":[{}]}', '{"success":{}}', '{"success":null}', '{"success":[5]}', '{"compare":[{}]}',
                     "{}", '{"success":[{"request_put":null}]}', '{"success":[{"request_put":{}}]}',
                     '{"success":[{"request_txn":{}}]}', '{"success":[{"requestTxn":{"success":[]}}]}',
                     *(f'{{"compare":[{{"key":"{key}",{compare}}}],"success":[{{"request_put":{{"key":"{key}"}}}}]}}'
                       for compare in (
                         '"target":"CREATE","create_revision":"0"', '"target":1,"createRevision":0,"result":"GREATER"',
                         '"target":"VALUE","value":""', '"target":"VALUE"', '"target":"LEASE","lease":"0"',
                         '"target":"VERSION"', '"target":"MOD","version":"1"', '"range_end":"AA=="'))):
            with self.subTest(body):
                self.same_json("/v3/kv/txn", body)

    def test_large_requests(self):
        """Limits apply to the size of the message, not to the size of its JSON."""
        outcomes = []
        for size in (1_500_000, 1_572_700, 1_573_000, 2_000_000, 2_200_000):
            body = json.dumps({"key": b64("large"), "value": b64("?" * size)})
            # Some clients escape each slash with a backslash, and base64 contains many slashes.
            outcomes.extend(self.same_json("/v3/kv/put", text)[0] for text in (body, body.replace("/", "\\/")))
        self.assertEqual(outcomes, [200] * 4 + [400] * 4 + [429] * 2)

    def test_other_methods(self):
        for path, body in (
                ("lease/grant", '{"TTL":100,"ID":"77"}'), ("lease/grant", '{"TTL":100,"ID":77}'),
                ("lease/grant", '{"TTL":-1,"ID":78}'), ("lease/revoke", '{"ID":78}'),
                ("lease/grant", '{"TTL":"9000000001","ID":79}'),
                ("kv/put", f'{{"key":"{b64("held")}","lease":"77"}}'),
                ("lease/timetolive", '{"ID":77,"keys":true}'), ("kv/lease/timetolive", '{"ID":"77"}'),
                ("lease/timetolive", '{"ID":1234}'), ("lease/timetolive", ""),
                ("lease/leases", ""), ("kv/lease/leases", "{}"),
                ("lease/keepalive", '{"ID":77}'), ("lease/keepalive", '{"ID":77}{"ID":"1234"}\n{"ID":77}'),
                ("lease/keepalive", '{"ID":1234}'), ("lease/keepalive", ""),
                ("lease/revoke", '{"ID":77}'), ("lease/revoke", '{"ID":77}'), ("kv/lease/revoke", '{"ID":1234}'),
                ("cluster/member/add", "{}"), ("cluster/member/add", '{"peerURLs":["none"]}'),
                *self.CHANGES_OF_MEMBERS,
                ("maintenance/transfer-leadership", '{"targetID":5}'), ("maintenance/defragment", "{}"),
                ("auth/authenticate", '{"name":"root","password":"x"}'),
                ("nothing", "{}"), ("kv", "{}"), ("kv/range/", "{}"), ("", "{}")):
            with self.subTest(path + " " + body):
                self.same_json(f"/v3/{path}", body)
        for method in ("GET", "PUT", "DELETE", "HEAD", "PATCH"):
            self.same_json("/v3/kv/range", None, method=method)
            self.same_json("/v3beta/kv/range", None, method=method)

    def test_watch(self):
        """Compares line by line. Like ours, etcd sends each message as a separate chunk."""
        key, end = b64("w/"), b64("w0")
        connections = []
        for client in self.clients:
            watch = http.client.HTTPConnection(client.connection.host, client.connection.port, timeout=30)
            self.addCleanup(watch.close)
            creations = ({"key": key, "rangeEnd": end, "prev_kv": True},
                         {"key": key, "watch_id": "9", "filters": ["NOPUT"]})
            watch.request("POST", "/v3/watch", "".join(json.dumps({"create_request": each}) for each in creations))
            connections.append(watch)
        streams = [watch.getresponse() for watch in connections]

        def come(count):
            """Reads `count` lines from each server. Lines of different watches may come in any order."""
            lines = [sorted((client.for_etcd(comparable(json.loads(stream.readline()))) for _ in range(count)), key=str)
                     for client, stream in zip(self.clients, streams)]
            self.assertEqual(*lines)
            return lines[0]

        self.assertEqual([stream.status for stream in streams], [200, 200])
        self.assertEqual([line["result"]["created"] for line in come(2)], [True, True])
        for value in ("1", ""):
            self.same_json("/v3/kv/put", json.dumps({"key": key, "value": b64(value)}))
            come(1)
        self.same_json("/v3/kv/deleterange", json.dumps({"key": key}))
        self.assertEqual({line["result"]["events"][0]["type"] for line in come(2)}, {"DELETE"})


if __name__ == "__main__":
    unittest.main()
