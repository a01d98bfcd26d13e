#!/usr/bin/env python3
"""S3 behind nginx, Caddy and a cache, each with the manual's configuration; and clients that must find the region."""

import contextlib
import gzip
import json
import random
import re
import shutil
import subprocess
import unittest
import urllib.parse

import needs
from certificates import shared_authority
from cluster import BINARY, PATIENCE_S, free_ports, wait_for
from s3_client import BROKEN, MIB, Client, Key, aws_chunked, etag_of
from s3_cluster import STEADY_MS, S3Case, S3Cluster, aws_environment
from s3_manual import example

NGINX = "/usr/sbin/nginx"
needs.program("nginx-light", NGINX)
needs.program("caddy", "caddy")
needs.modules("python3-boto3", "boto3")

from s3_boto import boto_client

REGION = "moon"
ORIGIN = "https://app.example"
DATA = random.Random(1).randbytes(6 * MIB)


def setUpModule():
    flags = [f"--s3-region={REGION}", "--s3-trusted-proxies=127.0.0.1", f"--s3-cors-origins={ORIGIN}"]
    S3Case.cluster = unittest.enterModuleContext(S3Cluster(size=1, election_ms=STEADY_MS, extra=flags))


def configuration(heading):
    """The manual's, with the tests' certificate. Its other two members are down."""
    text = example(heading, "{up}").replace("/etc/ssl/s3.", shared_authority().path("member."))
    for old, new in zip((9001, 9002), free_ports(2)):
        text = text.replace(f"127.0.0.1:{old}", f"127.0.0.1:{new}")
    return text.replace("{up}", S3Case.cluster.members[0].s3)


def new_place():
    """An address and a folder for a proxy."""
    port = free_ports(1)[0]
    folder = S3Case.cluster.folder / f"proxy-{port}"
    folder.mkdir()
    return f"127.0.0.1:{port}", folder


@contextlib.contextmanager
def running(command, address, folder):
    """Gives a client of the proxy, once that reaches the member."""
    def serves():
        assert process.poll() is None, (folder / "log").read_text()
        with contextlib.suppress(*BROKEN):
            return client.send(client.unsigned("GET", "/_cairn/health")).status == 200
    client = Client(address, S3Case.cluster.key, shared_authority().ssl_context(), REGION)
    with (folder / "log").open("w") as log, contextlib.closing(client), \
            subprocess.Popen(command, cwd=folder, env={"HOME": str(folder)}, stderr=log) as process:
        try:
            wait_for(serves, "the proxy serves", explain=(folder / "log").read_text)
            yield client
        finally:
            process.kill()


def nginx(text):
    address, folder = new_place()
    text = text.replace("listen 443", f"listen {address}").replace("/var/cache/cairn", "cache")
    paths = "".join(f"{name}_temp_path {name};" for name in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi"))
    (folder / "conf").write_text("daemon off; master_process off; pid pid; error_log stderr; events {}\n"
                                 f"http {{ access_log off; {paths}\n{text}}}\n")
    return running([NGINX, "-p", folder, "-c", "conf", "-e", "stderr"], address, folder)


@contextlib.contextmanager
def caddy():
    address, folder = new_place()
    text = configuration("Behind Caddy").replace("s3.example.com {", f"https://{address} {{\nbind 127.0.0.1")
    (folder / "Caddyfile").write_text("{\nadmin off\nauto_https off\n}\n" + text)
    log = folder / "log"
    with running([shutil.which("caddy"), "run", "--config", "Caddyfile"], address, folder) as client:
        # Until it knows of the two dead members, an upload may get 502. It logs a check before it notes the result.
        wait_for(lambda: len(re.findall("health_checker.*refused", log.read_text())) >= 4,
                 "Caddy has checked the members twice", explain=log.read_text)
        yield client


def without(pattern, text):
    return "\n".join(line for line in text.splitlines() if not re.search(pattern, line))


class Case(S3Case):
    """`s3` is a client of the member itself."""

    def setUp(self):
        self.s3 = self.cluster.client(region=REGION)
        self.bucket = f"bucket-{next(self.numbers)}"
        self.s3.put(self.bucket).ok()

    def publish(self, prefix, **more):
        statement = {"Effect": "Allow", "Principal": "*", "Action": "s3:GetObject",
                     "Resource": f"arn:aws:s3:::{self.path(prefix)}*", **more}
        policy = json.dumps({"Version": "2012-10-17", "Statement": [statement]})
        self.s3.put(self.bucket, policy.encode(), query={"policy": ""}).ok()

    def fetch(self, client, key, headers=None):
        request = client.unsigned("GET", "/" + self.path(key))
        request.headers.update(headers or {})
        return client.send(request)


class ThroughProxy:
    """The tests for each proxy. `proxy` is a client of it, and `label` a name of metadata that it passes."""

    def test_boto3(self):
        with boto_client(f"https://{self.proxy.address}", self.cluster.key, attempts=1,
                         authority=shared_authority().path("ca.pem")) as boto:
            for key, data in (("a//b/../c d+%", DATA), ("empty", b""), ("small", DATA[:5000])):
                self.proxy.put(self.path(key), b"old").ok()
                boto.head_object(Bucket=self.bucket, Key=key)  # it learns the region
                boto.put_object(Bucket=self.bucket, Key=key, Body=data, Metadata={self.label: "c"})
                self.assertEqual(self.proxy.head(self.path(key)).headers[f"x-amz-meta-{self.label}"], "c")
                self.assertTrue(boto.get_object(Bucket=self.bucket, Key=key)["Body"].read() == data)
                self.assertTrue(self.s3.read(self.path(key)) == data)
            self.assertEqual(boto.list_objects_v2(Bucket=self.bucket)["KeyCount"], 3)

    def test_signed_headers_of_the_transport(self):
        path = self.path("k")
        self.proxy.put(path, b"one", headers={"expect": "100-continue", "content-length": 3}).ok()
        self.assertEqual(self.proxy.get(path, headers={"connection": "keep-alive"}).ok().body, b"one")
        request = self.proxy.sign("PUT", path, b"two", headers={"transfer-encoding": "chunked"})
        del request.headers["content-length"]
        request.body = aws_chunked(b"two", 2)  # without signatures, HTTP's chunks look the same
        self.proxy.send(request).ok()
        self.assertEqual(self.s3.read(path), b"two")
        for method in ("GET", "HEAD", "DELETE"):
            self.proxy.request(method, path, headers={"content-length": 0}).ok()
        self.expect("404 NoSuchKey", self.s3.get(path))

    def test_an_object_comes_back_as_it_was_stored(self):
        packed, name = gzip.compress(b"text"), "inline; filename=" + "n" * 8000
        self.proxy.put(self.path("k"), packed, headers={"content-encoding": "gzip"}).ok()
        self.assertEqual(self.proxy.send(self.proxy.presign("GET", self.path("k"))).ok().body, packed)
        self.proxy.put(self.path("k"), headers={"content-disposition": name}).ok()
        self.assertEqual(self.proxy.get(self.path("k")).ok().headers["content-disposition"], name)

    def test_urls_in_answers_have_the_clients_scheme(self):
        path = self.path("a b")
        url = f"https://{self.proxy.address}/{self.bucket}/a%20b"
        answer = self.proxy.send(self.proxy.form(self.bucket, {"key": "a b", "success_action_status": "201"})).ok()
        self.assertEqual((answer.headers["location"], answer.one("Location")), (url, url))
        upload = self.proxy.begin(path)
        self.proxy.put_part(path, upload, 1, b"x").ok()
        self.assertEqual(self.proxy.complete(path, upload, [(1, etag_of(b"x"))]).ok().one("Location"), url)

    def test_a_policy_sees_the_clients_tls(self):
        self.s3.put(self.path("k")).ok()
        self.publish("", Condition={"Bool": {"aws:SecureTransport": True}})
        self.expect("200", self.fetch(self.proxy, "k"))
        self.expect("403 AccessDenied", self.fetch(self.s3, "k"))


class Caddy(ThroughProxy, Case):
    label = "a-b"  # that of Debian 13 drops headers with an underscore

    @classmethod
    def setUpClass(cls):
        cls.proxy = cls.enterClassContext(caddy())


class Nginx(ThroughProxy, Case):
    label = "a_b"

    @classmethod
    def setUpClass(cls):
        cls.proxy = cls.enterClassContext(nginx(configuration("Behind nginx")))

    def test_with_its_default_of_http_1_0_and_whole_bodies(self):
        with nginx(without("proxy_http_version|_buffering", configuration("Behind nginx"))) as self.proxy:
            self.test_signed_headers_of_the_transport()
            self.test_boto3()

    def test_a_refusal_shows_what_the_proxy_has_changed(self):
        with nginx(without("Host|ignore_invalid_headers", configuration("Behind nginx"))) as proxy:
            answer = proxy.put(self.path("k"), headers={"x-amz-meta-a_b": "c"})
        self.expect("403 SignatureDoesNotMatch", answer)
        self.assertIn("\nhost:cairn\n", answer.one("CanonicalRequest"))
        self.assertIn('"x-amz-meta-a_b" has not arrived', answer.one("Message"))


class Caches(Case):
    def test_nginx_keeps_public_objects_for_each_origin(self):
        self.publish("public")
        for key in ("public", "private"):
            self.s3.put(self.path(key), b"old", headers={"cache-control": "max-age=86400"}).ok()
        upstream = configuration("Behind nginx").split("server {")[0]
        with nginx(upstream + configuration("Behind a cache")) as cache:
            for _ in range(2):
                for headers in ({}, {"origin": ORIGIN}):
                    answer = self.fetch(cache, "public", headers).ok()
                    self.assertEqual((answer.body, answer.headers["access-control-allow-origin"]),
                                     (b"old", headers.get("origin")))
                self.s3.put(self.path("public"), b"new").ok()
            self.expect("403 AccessDenied", cache.get(self.path("private")))

    def test_each_answer_has_the_headers_that_caches_need(self):
        stored = {"cache-control": "max-age=60", "expires": "Thu, 01 Jan 2099 00:00:00 GMT"}
        self.s3.put(self.path("k"), b"text", headers=stored).ok()
        wanted = {**stored, "vary": "Origin", "etag": etag_of(b"text")}
        for status, headers in ((200, {}), (206, {"range": "bytes=0-0"}), (304, {"if-none-match": wanted["etag"]})):
            for method in ("GET", "HEAD"):
                answer = self.s3.request(method, self.path("k"), headers=headers)
                self.assertEqual((answer.status, {name: answer.headers[name] for name in wanted}), (status, wanted))
        answer = self.s3.get(self.path("k"), query={"response-cache-control": "no-cache"},
                             headers={"if-none-match": "*"})
        self.assertEqual((answer.status, answer.headers["cache-control"]), (304, "no-cache"))
        for answer in (self.s3.get(self.path("none")), self.fetch(self.s3, "k"), self.s3.get(self.bucket)):
            self.assertEqual(answer.headers.get_all("vary"), ["Origin"])


class Forms(Case):
    def post(self, *arguments, **options):
        return self.s3.send(self.s3.form(self.bucket, *arguments, **options))

    def test_the_files_name_goes_into_each_field(self):
        fields = {"key": "k", "x-amz-meta-name": "${filename}", "Content-Disposition": 'inline; filename="${filename}"'}
        conditions = [{"key": "k"}, ["starts-with", "$x-amz-meta-name", "r"],
                      ["starts-with", "$Content-Disposition", "inline"], ["content-length-range", 0.0, 1e7]]
        self.post(fields, conditions, "report.pdf", until="2099-01-01T00:00:00.123456+00:00").ok()
        headers = self.s3.head(self.path("k")).headers
        self.assertEqual((headers["x-amz-meta-name"], headers["content-disposition"]),
                         ("report.pdf", 'inline; filename="report.pdf"'))
        self.expect("403 AccessDenied", self.post(fields, conditions, "other.pdf"))
        self.assertIn("sign starts-with", self.post(fields).one("Message"))

    def test_a_files_name_passes_the_checks_of_its_field(self):
        answer = self.post({"key": "k", "x-amz-storage-class": "${filename}"},
                           [{"key": "k"}, ["starts-with", "$x-amz-storage-class", ""]], "STANDARD")
        self.expect("204", answer)
        answer = self.post({"key": "k", "acl": "${filename}"}, [{"key": "k"}, ["starts-with", "$acl", ""]],
                           "public-read")
        self.expect("400 AccessControlListNotSupported", answer)

    def test_a_redirect_keeps_its_fragment_last(self):
        answer = self.post({"key": "k", "success_action_redirect": f"{ORIGIN}/#/done?a"})
        url = urllib.parse.urlsplit(answer.headers["location"])
        self.assertEqual((answer.status, url.fragment), (303, "/done?a"))
        self.assertIn("&key=k", url.query)

    def test_each_header_for_the_scheme(self):
        for scheme, headers in (("http", {}), ("https", {"x-forwarded-proto": "HTTPS, http"}),
                                ("https", {"x-forwarded-scheme": "https"}),
                                ("https", {"forwarded": 'for=192.0.2.1;proto="https", proto=http'}),
                                ("http", {"x-forwarded-proto": "javascript"})):
            request = self.s3.form(self.bucket, {"key": "k"})
            request.headers.update(headers)
            location = self.s3.send(request).ok().headers["location"]
            self.assertEqual(location, f"{scheme}://{self.s3.address}/{self.path('k')}")


class Regions(Case):
    def test_only_the_two_questions_take_any_region(self):
        for region in ("us-east-1", "eu-west-1"):
            lost = self.cluster.client(region=region)
            self.assertIn(f">{REGION}<".encode(), lost.get(self.bucket, query={"location": ""}).ok().body)
            self.assertEqual(lost.get("").ok().headers["x-amz-bucket-region"], REGION)
            for answer in (lost.get(self.bucket), lost.head(self.bucket), lost.put(self.path("k")),
                           lost.get(self.path("k"), query={"location": ""}),
                           lost.delete(self.bucket, query={"location": ""}),
                           lost.get("", query={"events": "s3:ObjectCreated:*"}),
                           lost.send(lost.presign("GET", self.path("k"))),
                           lost.send(lost.form(self.bucket, {"key": "k"}))):
                self.assertEqual((answer.status, answer.headers["x-amz-bucket-region"]), (400, REGION), answer)
        wrong = self.cluster.client(key=Key(self.cluster.key.id, "wrong"))
        self.expect("403 SignatureDoesNotMatch", wrong.get(self.bucket, query={"location": ""}))

    def test_a_head_without_a_signature_tells_it(self):
        answer = self.s3.send(self.s3.unsigned("HEAD", f"/{self.bucket}"))
        self.assertEqual((answer.status, answer.headers["x-amz-bucket-region"]), (403, REGION))
        answer = self.s3.head("no-such-bucket")
        self.assertEqual((answer.status, answer.headers["x-amz-bucket-region"]), (404, None))

    def test_our_own_commands_find_it(self):
        subprocess.run([BINARY, "objects", "append", f"s3://{self.path('log')}", "--endpoint-url", self.cluster.url()],
                       env=aws_environment(self.cluster.key, self.cluster.folder), input=b"line\n", check=True,
                       timeout=PATIENCE_S)
        self.assertEqual(self.s3.read(self.path("log")), b"line\n")


if __name__ == "__main__":
    unittest.main(verbosity=2)
