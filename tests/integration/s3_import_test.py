#!/usr/bin/env python3
"""`cairn import-s3`, from another Cairn. s3_minio.py imports from MinIO."""

import http.client
import http.server
import json
import threading
import unittest

from s3_client import Key
from s3_cluster import STEADY_MS, S3Cluster
from s3_imports import LOCKED, TAGS, configure, import_through_kills, retain, run_with_key, versions_of


class DamagedSource(http.server.BaseHTTPRequestHandler):
    """A proxy for the store at `server.store`. It replaces the bodies and header values in `server.damage`, and tells
    the quotas in `server.quotas` as MinIO does."""

    def do_GET(self):
        if self.path.startswith("/minio/admin/v3/get-bucket-quota?bucket="):
            quota = self.server.quotas.get(self.path.split("=")[1])
            body = json.dumps({"quota": quota, "size": 0, "quotatype": "hard"}).encode()
            self.send_response_only(403 if quota is None else 200)
            self.send_header("content-length", len(body))
            self.end_headers()
            self.wfile.write(body)
            return
        link, damage = http.client.HTTPConnection(self.server.store), self.server.damage
        link.request(self.command, self.path, headers=dict(self.headers))
        answer = link.getresponse()
        body = answer.read()
        link.close()
        body = damage.get(body, body)
        headers = {name.lower(): damage.get(value, value) for name, value in answer.getheaders()}
        if self.command == "GET":
            headers.update({"content-length": len(body), "transfer-encoding": None})
        self.send_response_only(answer.status)
        for name, value in headers.items():
            if value is not None:
                self.send_header(name, value)
        self.end_headers()
        self.wfile.write(body)

    do_HEAD, protocol_version, disable_nagle_algorithm = do_GET, "HTTP/1.1", True


class Import(unittest.TestCase):
    def start(self, plain=()):
        """A cluster must be plain if a proxy reads its requests."""
        self.source, self.target = (
            self.enterContext(S3Cluster(size=1, election_ms=STEADY_MS, production=side not in plain))
            for side in ("source", "target"))

    def expect(self, status, text, *words, key=None):
        done = run_with_key(self.target, "import-s3", *words, source_key=key or self.source.key)
        self.assertIn(text, done.stdout + done.stderr)
        self.assertEqual(done.returncode, status, done.stdout + done.stderr)

    def start_proxy(self):
        proxy = self.enterContext(http.server.ThreadingHTTPServer(("127.0.0.1", 0), DamagedSource))
        proxy.store, proxy.damage = self.source.client().address, {}
        threading.Thread(target=proxy.serve_forever, args=(0.02,), daemon=True).start()
        self.addCleanup(proxy.shutdown)
        return proxy, f"http://127.0.0.1:{proxy.server_port}"

    def test_it_is_equal_after_kills_and_writes(self):
        self.start(plain=["source", "target"])
        import_through_kills(self.source.client(), self.target)

    def test_it_asks_before_it_removes_a_locked_version_or_a_large_share(self):
        self.start()
        url, there, here = self.source.url(), self.source.client(), self.target.client()
        there.put("many").ok()
        configure(there, "many", "tagging", TAGS).ok()
        there.put("vault", headers=LOCKED).ok()
        for n in range(12):
            there.put(f"many/{n}").ok()
            locked = there.put("vault/k", headers=retain("GOVERNANCE")).ok().headers["x-amz-version-id"]
        self.expect(0, "vault: equal", url)

        there.delete("many/0").ok()
        for n in range(1, 12):
            there.put(f"many/{n}", b"an overwrite is no removal").ok()
        self.expect(0, "many/0: removed", url)

        there.delete_keys("many", list("1234")).ok()
        there.delete("many", query={"tagging": ""}).ok()
        there.delete("vault/k", query={"versionId": locked}, headers={"x-amz-bypass-governance-retention": "true"}).ok()
        self.expect(1, "lacks 4 of the copy's 11 versions", "finish", url, "many")
        self.expect(1, "(1 locked)", url, "vault")

        def copy():
            tags = here.get("many", query={"tagging": ""})
            return len(here.keys("many")), len(versions_of(here, "vault")), tags.status
        self.assertEqual(copy(), (11, 12, 200))
        self.expect(0, "many: removed 4 versions", "finish", url, "--yes")
        self.assertEqual(copy(), (7, 11, 404))

    def test_a_damaged_source_spoils_neither_bytes_nor_locks(self):
        self.start(plain=["source"])
        there, here = self.source.client(), self.target.client()
        (proxy, url), note = self.start_proxy(), {"x-amz-meta-note": "old"}
        there.put("plain").ok()
        there.put("plain/k", b"good", headers=note).ok()
        there.put("vault", headers=LOCKED).ok()
        there.put("vault/k", b"good",
                  headers={**note, **retain("COMPLIANCE"), "x-amz-object-lock-legal-hold": "ON"}).ok()
        self.expect(0, "vault: equal", url)

        def copy():
            headers = here.head("vault/k").ok().headers
            return (here.read("plain/k"), here.read("vault/k"), headers["x-amz-meta-note"],
                    headers["x-amz-object-lock-mode"], headers["x-amz-object-lock-legal-hold"])

        # Another header makes the import copy the version again.
        for damage, text, *flags in (
                ({b"good": b"evil"}, "other bytes", "--compare-bytes", "--yes"),
                ({b"good": b"go", "old": "new"}, "1 key has failed", "--yes"),
                ({b"good": b"evil", "old": "new"}, "other bytes", "--yes"),
                ({"COMPLIANCE": None}, "weaker lock"), ({"COMPLIANCE": "GOVERNANCE"}, "weaker lock"),
                ({"ON": None}, "weaker lock"), ({"COMPLIANCE": None, "old": "new"}, "weaker lock")):
            with self.subTest(damage=damage):
                proxy.damage = damage
                self.expect(1, text, url, *flags)
                self.assertEqual(copy(), (b"good", b"good", "old", "COMPLIANCE", "ON"))
        self.expect(0, "vault: equal", url, "--yes")
        self.assertEqual(copy(), (b"good", b"good", "new", None, "ON"))

    def test_quotas_come_at_the_end_and_the_rest_is_named(self):
        self.start(plain=["source"])
        there, here, (proxy, url) = self.source.client(), self.target.client(), self.start_proxy()
        proxy.quotas = {"over": 4, "capped": 1000, "free": 0}
        for bucket in (*proxy.quotas, "untold"):
            there.put(bucket).ok()
        there.put("over/k", b"too much").ok()
        there.begin("free/open")
        done = run_with_key(self.target, "import-s3", url, "--from-minio", source_key=self.source.key)
        for text in ("import-s3 users", "over: its quota of", "untold: any quota is left out", "free: its open"):
            self.assertIn(text, done.stderr)
        self.assertEqual(self.target.cairn("bucket", "quota", "capped", "2").returncode, 0)
        self.expect(0, "run `cairn bucket quota capped 1000`", "finish", url, "--from-minio")
        self.assertEqual(here.read("over/k"), b"too much")
        here.put("free", headers={"x-cairn-import-quota": "1"}).ok()  # only an import may
        self.assertEqual([here.put(f"{bucket}/new", b"abc").status == 200 for bucket in proxy.quotas],
                         [False, False, True])

    def test_a_policy_of_minio_keeps_its_meaning(self):
        self.start()
        there, here = self.source.client(), self.target.client()
        there.put("site", headers=LOCKED).ok()
        there.put("site/open").ok()
        configure(there, "site", "policy", json.dumps({"Statement": [
            {"Effect": effect, "Principal": {"AWS": [who]}, "Action": [f"s3:{action}"],
             "Resource": [f"arn:aws:s3:::site/{key}"]} for effect, who, action, key in (
                ("Allow", "*", "GetObject", "*"), ("Deny", "*", "GetObject", "private"),
                ("Deny", "*", "PutObject", "*"), ("Allow", "*", "DeleteObjectVersion", "*"),
                ("Allow", "arn:aws:iam::guests:root", "*", "*"))]})).ok()
        self.expect(0, "binds only unsigned requests", "finish", self.source.url(), "--from-minio")
        here.put("site/private").ok()
        for status, method, key in ((200, "GET", "open"), (403, "GET", "private"), (403, "DELETE", "open")):
            version = here.head(f"site/{key}").ok().headers["x-amz-version-id"]
            for query in ("", f"?versionId={version}"):
                self.assertEqual(here.send(here.unsigned(method, f"/site/{key}{query}")).status, status, key + query)
        guest = self.target.client(key=self.target.add_key("guest", "--account=guests"))
        self.assertEqual(guest.get("site/private").status, 403)

    def test_bad_input_and_giving_up(self):
        self.start()
        url, there, here = self.source.url(), self.source.client(), self.target.client()
        for s3, bucket in ((there, "both"), (here, "both"), (there, "logs")):
            s3.put(bucket).ok()
        here.put("both/own", b"own").ok()
        there.put("trial", headers=LOCKED).ok()
        there.put("trial/k", headers=retain("COMPLIANCE")).ok()
        for line in (b"one\n", b"two\n"):  # its ETag is no MD5
            there.put("logs/k", line, headers={"x-cairn-append": "true"}).ok()

        self.expect(2, "buckets after it", f"{url}/logs")
        self.expect(2, "--skip takes", url, "--skip=locks")
        self.expect(1, "set SOURCE_AWS_ACCESS_KEY_ID", url, key=Key("", ""))
        self.expect(1, "SignatureDoesNotMatch", url, key=Key(self.source.key.id, "wrong"))
        self.expect(1, "the source has no bucket", url, "typo")
        self.expect(1, "both: it exists here", "finish", url)
        self.assertEqual(self.target.cairn("bucket", "ls").stdout.count("importing"), 2)
        self.expect(0, "logs: equal", url, "logs", "--compare-bytes")
        self.assertEqual(here.head("logs/k").headers["etag"], there.head("logs/k").headers["etag"])

        there.delete("logs/k").ok()
        there.delete("logs").ok()
        self.expect(1, "no longer has it", url, "logs")
        there.put("logs").ok()
        self.expect(1, "has made it anew", url, "logs")
        self.source.members[0].kill()
        self.expect(0, "logs: finished", "keep", url, "logs", "--yes")
        self.expect(0, "trial: removed", "rm", url, "--yes")
        here.put("logs/k", b"three\n", headers={"x-cairn-append": "true"}).ok()
        self.assertEqual((here.read("logs/k"), here.read("both/own"), here.head("trial").status),
                         (b"one\ntwo\nthree\n", b"own", 404))


if __name__ == "__main__":
    unittest.main()
