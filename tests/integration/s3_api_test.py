#!/usr/bin/env python3
"""S3's operations, errors and limits, byte by byte, on three real members."""

import concurrent.futures
import hashlib
import random
import threading
import unittest
import urllib.parse
import zlib

from cluster import PATIENCE_S
from s3_client import MIB, UNSIGNED, Key, aws_chunked, b64, etag_of, receive, sha256
from s3_cluster import STEADY_MS, S3Case, S3Cluster

DATA = random.Random(1).randbytes(11 * MIB)
# In the record, in one block, at the edges of blocks, and in several appends.
SIZES = (0, 1, 1024, 1025, 4087, 4088, 4089, 4096, 100_000, 3 * MIB + 1)
LONG_AGO, FAR_AHEAD = "Sat, 01 Jan 2000 00:00:00 GMT", "Fri, 01 Jan 2100 00:00:00 GMT"
# The checksums of "123456789".
CHECKS = {"crc32": "cbf43926", "crc32c": "e3069283", "crc64nvme": "ae8b14860a799888",
          "sha1": hashlib.sha1(b"123456789").hexdigest(), "sha256": sha256(b"123456789")}


def setUpModule():
    S3Case.cluster = unittest.enterModuleContext(S3Cluster(election_ms=STEADY_MS))


def crc32(data):
    return zlib.crc32(data).to_bytes(4, "big")


class Buckets(S3Case):
    def test_a_bucket_from_its_creation_to_its_end(self):
        self.expect("200", self.s3.put(self.bucket))
        self.assertIn(self.bucket, self.other.get("").ok().all("Buckets/Bucket/Name"))
        self.assertEqual(self.other.head(self.bucket + "/").ok().headers["x-amz-bucket-region"], "us-east-1")
        self.s3.put(self.path("k"), b"v").ok()
        upload = self.s3.begin(self.path("open"))
        self.expect("409 BucketNotEmpty", self.other.delete(self.bucket))
        self.expect("204", self.s3.delete(self.path("k")))
        self.expect("204", self.other.delete(self.bucket))
        self.expect("404", self.s3.head(self.bucket))
        for method in ("GET", "PUT", "DELETE"):
            self.expect("404 NoSuchBucket", self.s3.request(method, self.path("k")))
        self.s3.put(self.bucket).ok()
        self.expect("404 NoSuchUpload", self.s3.put_part(self.path("open"), upload, 1, b"v"))

    def test_names(self):
        for name in ("ab", "a" * 64, "Upper", "-abc", "abc.", "a..b", "a.-b", "a_b", "127.0.0.1", "xn--abc"):
            self.expect("400 InvalidBucketName", self.s3.put(name), name)
        for name in ("a.1", "a" * 63):
            self.expect("200", self.s3.put(name), name)

    def test_settings_that_were_never_made(self):
        for name, outcome in {"location": "200", "versioning": "200", "policy": "404 NoSuchBucketPolicy",
                              "cors": "404 NoSuchCORSConfiguration", "tagging": "404 NoSuchTagSet",
                              "lifecycle": "404 NoSuchLifecycleConfiguration"}.items():
            self.expect(outcome, self.s3.get(self.bucket, query={name: ""}), name)
        self.s3.put(self.path("k"), b"v").ok()
        self.assertEqual(self.s3.get(self.path("k"), query={"tagging": ""}).ok().all("TagSet/Tag"), [])
        for path in (self.bucket, self.path("k")):
            acl = self.s3.get(path, query={"acl": ""}).ok()
            self.assertEqual(acl.all("AccessControlList/Grant/Permission"), ["FULL_CONTROL"])
            self.expect("200", self.s3.put(path, query={"acl": ""}, headers={"x-amz-acl": "private"}))
            self.expect("400 AccessControlListNotSupported",
                        self.s3.put(path, query={"acl": ""}, headers={"x-amz-acl": "public-read"}))
        self.assertEqual(self.s3.read(self.path("k")), b"v")

    def test_what_is_not_served_never_seems_to_succeed(self):
        path = self.path("k")
        self.s3.put(path, b"old").ok()
        for name in ("encryption", "replication", "website"):
            self.expect("501 NotImplemented", self.s3.put(self.bucket, b"<a/>", query={name: ""}), name)
        for name in ("retention", "legal-hold"):
            self.expect("400 MalformedXML", self.s3.put(path, b"<a/>", query={name: ""}), name)
        for name, value, outcome in (("x-amz-server-side-encryption", "AES256", "501 NotImplemented"),
                                     ("x-amz-object-lock-mode", "COMPLIANCE", "400 InvalidArgument"),
                                     ("x-cairn-other", "true", "501 NotImplemented"),
                                     ("x-amz-acl", "public-read", "400 AccessControlListNotSupported"),
                                     ("x-amz-storage-class", "GLACIER", "400 InvalidStorageClass"),
                                     ("x-amz-expected-bucket-owner", "123456789012", "403 AccessDenied")):
            self.expect(outcome, self.s3.put(path, b"new", headers={name: value}), name)
        self.assertEqual(self.s3.read(path), b"old")


class Objects(S3Case):
    def test_every_gateway_reads_what_another_has_just_written(self):
        for size in SIZES:
            data = DATA[size:2 * size]
            self.assertEqual(self.s3.put(self.path("k"), data).ok().headers["etag"], etag_of(data))
            for member in self.cluster.members:
                answer = self.cluster.client(member).get(self.path("k")).ok()
                self.assertTrue(answer.body == data, size)
                self.assertEqual(answer.headers["etag"], etag_of(data))
        for _ in range(2):
            self.expect("204", self.s3.delete(self.path("k")))
        self.expect("404 NoSuchKey", self.other.get(self.path("k")))

    def test_headers_are_kept(self):
        headers = {"content-type": "text/x-a; b=c", "content-language": "de", "cache-control": "no-cache",
                   "content-disposition": 'attachment; filename="a b"', "expires": FAR_AHEAD, "x-amz-meta-a": "B  <c>"}
        self.s3.put(self.path("k"), b"value", headers=headers).ok()
        for answer in (self.other.get(self.path("k")), self.other.head(self.path("k"))):
            self.assertEqual({name: answer.headers[name] for name in headers}, headers)
            self.assertEqual([answer.headers[name] for name in ("content-length", "accept-ranges", "server")],
                             ["5", "bytes", "cairn"])
            self.assertRegex(answer.headers["x-amz-request-id"], r"^[0-9a-fA-F]{16}$")
        answer = self.s3.get(self.path("k"), query={"response-content-type": "a/b"})
        self.assertEqual(answer.headers["content-type"], "a/b")
        answer = self.s3.get(self.path("k"), query={"response-content-type": "a/b\r\nx-added: 1"})
        self.assertIsNone(answer.headers["x-added"])
        self.s3.put(self.path("k"), b"value").ok()
        answer = self.s3.head(self.path("k"))
        self.assertEqual((answer.headers["content-type"], answer.headers["x-amz-meta-a"]),
                         ("binary/octet-stream", None))

    def test_a_key_is_only_bytes(self):
        keys = ["a//b", "a/./b", "a/../b", "../../b", "/a", "a/", "a", "<a>&amp;", "a\r\nb: c", "a\x01", "a?b#c",
                "a\\b", "\N{GRINNING FACE}", "\uffee", "k" * 1024]
        for key in keys:
            self.s3.put(self.path(key), key.encode()).ok()
        self.assertEqual(self.other.keys(self.bucket), sorted(keys, key=str.encode))
        self.assertEqual([self.other.read(self.path(key)).decode() for key in keys], keys)

    def test_ranges(self):
        size = 100_000
        self.s3.put(self.path("k"), DATA[:size]).ok()
        for text, begin, end in (("0-0", 0, 1), ("4087-4088", 4087, 4089), ("5000-", 5000, size),
                                 ("-10", size - 10, size), ("-200000", 0, size), ("99999-200000", 99_999, size)):
            answer = self.other.get(self.path("k"), headers={"range": f"bytes={text}"})
            self.assertEqual((answer.status, answer.headers["content-range"]), (206, f"bytes {begin}-{end - 1}/{size}"))
            self.assertTrue(answer.body == DATA[begin:end], text)
        for text in ("bytes=0-1,5-6", "bytes=5-1", "lines=1-2"):
            answer = self.other.get(self.path("k"), headers={"range": text})
            self.assertEqual((answer.status, len(answer.body)), (200, size), text)
        answer = self.other.get(self.path("k"), headers={"range": f"bytes={size}-"})
        self.expect("416 InvalidRange", answer)
        self.assertEqual(answer.headers["content-range"], f"bytes */{size}")

    def test_conditions_of_reads(self):
        etag = self.s3.put(self.path("k"), b"v").ok().headers["etag"]
        modified = self.s3.head(self.path("k")).headers["last-modified"]
        for headers, status in (({"if-match": etag}, 200), ({"if-match": etag.strip('"')}, 200),
                                ({"if-match": '"other"'}, 412), ({"if-none-match": etag}, 304),
                                ({"if-modified-since": modified}, 304), ({"if-modified-since": LONG_AGO}, 200),
                                ({"if-unmodified-since": modified}, 200), ({"if-unmodified-since": LONG_AGO}, 412),
                                ({"if-match": etag, "if-unmodified-since": LONG_AGO}, 200),
                                ({"if-none-match": '"other"', "if-modified-since": modified}, 200)):
            for method in ("GET", "HEAD"):
                self.assertEqual(self.other.request(method, self.path("k"), headers=headers).status, status, headers)

    def test_a_copy_outlives_its_source(self):
        source, target = self.path("source"), self.path("target")
        etag = self.s3.put(source, DATA[:100_000], headers={"x-amz-meta-a": "1"}).ok().headers["etag"]
        self.expect("404 NoSuchKey", self.s3.copy(self.path("none"), target))
        self.expect("412 PreconditionFailed", self.s3.copy(source, target, {"x-amz-copy-source-if-none-match": etag}))
        self.expect("400 InvalidRequest", self.s3.copy(source, source))
        self.assertEqual(self.other.copy(source, target).ok().one("ETag"), etag)
        self.s3.delete(source).ok()
        self.assertEqual(self.s3.head(target).headers["x-amz-meta-a"], "1")
        self.s3.copy(target, target, {"x-amz-metadata-directive": "REPLACE", "x-amz-meta-b": "2"}).ok()
        answer = self.s3.get(target).ok()
        self.assertEqual((answer.headers["x-amz-meta-a"], answer.headers["x-amz-meta-b"]), (None, "2"))
        self.assertTrue(answer.body == DATA[:100_000])

    def test_append(self):
        def append(client, offset, size):
            return client.put(self.path("log"), DATA[offset:offset + size],
                              headers={"x-amz-write-offset-bytes": offset, "x-amz-checksum-crc32":
                                       b64(crc32(DATA[offset:offset + size]))})
        self.expect("400 InvalidWriteOffset", append(self.s3, 1, 1))
        end = 0
        for number, size in enumerate((10, 900, 500, 5000, 1, 100_000, 7, 4088, 2000)):
            answer = append((self.s3, self.other)[number % 2], end, size).ok()
            end += size
            self.assertEqual(answer.headers["x-amz-object-size"], str(end))
        for offset in (0, end - 1, end + 1):
            self.expect("400 InvalidWriteOffset", append(self.s3, offset, 5))
        answer = self.other.get(self.path("log"), headers={"x-amz-checksum-mode": "ENABLED"}).ok()
        self.assertTrue(answer.body == DATA[:end])
        self.assertEqual(answer.headers["x-amz-checksum-crc32"], b64(crc32(DATA[:end])))
        self.assertEqual(self.s3.get(self.path("log"), headers={"range": "bytes=905-6411"}).body, DATA[905:6412])

    def test_delete_many(self):
        for key in "abc":
            self.s3.put(self.path(key), b"v").ok()
        self.expect("400 MalformedXML", self.s3.delete_keys(self.bucket, ["a"] + [f"k{n}" for n in range(1000)]))
        for body in (b"<Delete><Object><Key>a</Key></Object>", b"<Other/>",
                     b'<!DOCTYPE d [<!ENTITY e "a">]><Delete><Object><Key>&e;</Key></Object></Delete>'):
            self.expect("400 MalformedXML", self.s3.post_delete(self.bucket, body), body)
        self.expect("400 InvalidRequest", self.s3.request(
            "POST", self.bucket, b"<Delete><Object><Key>a</Key></Object></Delete>", {"delete": ""}))
        self.assertEqual(self.s3.keys(self.bucket), ["a", "b", "c"])
        keys = ["c"] + [f"{n:04}" + "k" * 1020 for n in range(998)] + ["a"]
        self.assertTrue(self.s3.delete_keys(self.bucket, keys).ok().all("Deleted/Key") == keys)
        self.assertEqual(self.other.keys(self.bucket), ["b"])
        self.assertEqual(self.s3.delete_keys(self.bucket, ["b"], quiet=True).ok().all("Deleted"), [])
        self.assertEqual(self.other.keys(self.bucket), [])


class BadUploads(S3Case):
    """None of them changes the object."""

    def setUp(self):
        super().setUp()
        self.object = self.path("k")
        self.s3.put(self.object, b"old").ok()

    def tearDown(self):
        self.assertEqual(self.other.read(self.object), b"old")

    def test_wrong_digests(self):
        for body in (b"new", DATA[:MIB]):
            self.expect("400 XAmzContentSHA256Mismatch", self.s3.put(self.object, body, payload=sha256(b"other")))
            self.expect("400 BadDigest", self.s3.put(self.object, body, headers={"content-md5": b64(bytes(16))}))
            for name, value in CHECKS.items():
                headers = {f"x-amz-checksum-{name}": b64(bytes.fromhex(value))}
                self.expect("400 BadDigest", self.s3.put(self.object, body, headers=headers), name)
        self.expect("400 InvalidDigest", self.s3.put(self.object, b"new", headers={"content-md5": "short"}))
        self.expect("400 InvalidRequest", self.s3.put(self.object, b"new", headers={"x-amz-checksum-crc32": "AA=="}))

    def test_limits_are_enforced_before_the_body_comes(self):
        for outcome, path, headers in (("400 EntityTooLarge", self.object, {"content-length": (5 << 30) + 1}),
                                       ("400 KeyTooLongError", self.path("k" * 1025), {"content-length": 5}),
                                       ("400 MetadataTooLarge", self.object,
                                        {"content-length": 5, "x-amz-meta-a": "v" * 2048}),
                                       ("411 MissingContentLength", self.object, {})):
            with self.s3.connect() as connection:
                connection.sendall(self.s3.sign("PUT", path, [], headers=headers, payload=UNSIGNED).head())
                self.expect(outcome, receive(connection))

    def test_a_body_that_ends_early(self):
        with self.s3.connect() as connection:
            request = self.s3.sign("PUT", self.object, DATA[:MIB], payload=UNSIGNED)
            connection.sendall(request.head() + request.body[:-1])
            connection.shutdown(1)
            self.assertNotIn(b" 200 ", connection.recv(4096))

    def test_chunks_that_were_changed_or_miscounted(self):
        def send(length, change=lambda body: body):
            headers = {"content-encoding": "aws-chunked", "x-amz-decoded-content-length": length}
            request = self.s3.sign("PUT", self.object, [], headers=headers,
                                   payload="STREAMING-AWS4-HMAC-SHA256-PAYLOAD")
            request.body = change(aws_chunked(b"a" * 20_000 + b"marker", 8192, request.signer))
            request.headers["content-length"] = len(request.body)
            return self.s3.send(request)
        self.expect("403 SignatureDoesNotMatch", send(20_006, lambda body: body.replace(b"marker", b"market")))
        self.expect("400 IncompleteBody", send(20_005))
        self.expect("400 IncompleteBody", send(20_007))
        self.expect("400 IncompleteBody", send(20_006, lambda body: body[:body.rindex(b"0;chunk")]))

    def test_wrong_signatures(self):
        key = self.cluster.key
        for outcome, wrong in (("403 SignatureDoesNotMatch", Key(key.id, "wrong")),
                               ("403 InvalidAccessKeyId", Key("A" * len(key.id), key.secret))):
            self.expect(outcome, self.cluster.client(key=wrong).put(self.object, b"new"))
        for skew_s in (-3600, 3600):
            self.expect("403 RequestTimeTooSkewed", self.s3.put(self.object, b"new", skew_s=skew_s))
        for outcome, name, value in (("403 AccessDenied", "x-amz-meta-unsigned", "1"),
                                     ("400 AuthorizationHeaderMalformed", "authorization", "AWS4-HMAC-SHA256 a=b"),
                                     ("403 SignatureDoesNotMatch", "authorization", f"AWS {key.id}:c2lnbmF0dXJl")):
            request = self.s3.sign("PUT", self.object, b"new")
            request.headers[name] = value
            self.expect(outcome, self.s3.send(request))
        for method in ("GET", "PUT", "DELETE"):
            self.expect("403 AccessDenied", self.s3.send(self.s3.unsigned(method, "/" + self.object)))

    def test_a_link_does_only_what_it_was_made_for(self):
        link = self.s3.presign("GET", self.object)
        self.assertEqual(self.s3.send(link).ok().body, b"old")
        link.method = "DELETE"
        self.expect("403 SignatureDoesNotMatch", self.s3.send(link))
        self.expect("403 AccessDenied", self.s3.send(self.s3.presign("PUT", self.object, b"new", 60, skew_s=-120)))
        self.expect("403 AccessDenied", self.s3.send(self.s3.presign("PUT", self.object, b"new", 604_801)))
        # Its age may exceed the 15 minutes that a clock may be wrong.
        self.expect("200", self.s3.send(self.s3.presign("GET", self.object, expires_s=7200, skew_s=-3600)))


class Checksums(S3Case):
    def test_each_is_checked_kept_and_returned(self):
        for name, value in CHECKS.items():
            header, value = f"x-amz-checksum-{name}", b64(bytes.fromhex(value))
            # That one is the default.
            sent = {} if name == "crc64nvme" else {header: value}
            self.assertEqual(self.s3.put(self.path("k"), b"123456789", headers=sent).ok().headers[header], value)
            mode = {"x-amz-checksum-mode": "ENABLED"}
            self.assertEqual(self.other.get(self.path("k"), headers=mode).headers[header], value)
            self.assertIsNone(self.other.get(self.path("k"), headers={**mode, "range": "bytes=1-2"}).headers[header])

    def test_those_of_parts_are_combined(self):
        pieces = [DATA[:5 * MIB], DATA[5 * MIB:5 * MIB + 1000]]
        for kind, expected in (("COMPOSITE", b64(crc32(b"".join(map(crc32, pieces)))) + "-2"),
                               ("FULL_OBJECT", b64(crc32(b"".join(pieces))))):
            path = self.path(kind)
            upload = self.s3.begin(path, {"x-amz-checksum-algorithm": "CRC32", "x-amz-checksum-type": kind})
            parts = [(n, self.s3.put_part(path, upload, n, piece).ok().headers["etag"])
                     for n, piece in enumerate(pieces, 1)]
            self.assertEqual(self.s3.complete(path, upload, parts).ok().one("ChecksumCRC32"), expected)
            headers = self.other.head(path, headers={"x-amz-checksum-mode": "ENABLED"}).headers
            self.assertEqual((headers["x-amz-checksum-crc32"], headers["x-amz-checksum-type"]), (expected, kind))


class Lists(S3Case):
    KEYS = ["a", "a b", "a+b", "a/", "a/1", "a/2/x", "a/2/y", "a0", "b/1", "b/2", "c--d--e", "c--f", "ä/1"]

    def expected(self, prefix, delimiter, after):
        def entry(key):
            at = key.find(delimiter, len(prefix)) if delimiter else -1
            return key if at < 0 else key[:at + len(delimiter)]
        return sorted(name for name in {entry(key) for key in self.KEYS if key.startswith(prefix)} if name > after)

    def pages(self, query, element, next_query):
        """All entries. next_query(page, names) says how to ask for the next page."""
        entries, query = [], {**query, "encoding-type": "url", "max-keys": 2}
        for _ in self.KEYS:
            page = self.other.get(self.bucket, query=query).ok()
            names = sorted(map(urllib.parse.unquote, page.all(f"{element}/Key") + page.all("CommonPrefixes/Prefix")))
            entries += names
            if page.one("IsTruncated") == "false":
                break
            self.assertEqual(len(names), 2)
            query.update(next_query(page, names))
        return entries

    def test_all_three_kinds_agree_with_a_model(self):
        for key in self.KEYS:
            self.s3.put(self.path(key)).ok()
        for prefix, delimiter, after in (("", "", ""), ("", "/", ""), ("a/", "/", ""), ("a", "/", "a"), ("z", "", ""),
                                         ("", "/", "a/1"), ("", "/", "a/"), ("c", "--", ""), ("c--", "--", ""),
                                         ("b", "", "a"), ("a", "", "b")):
            query, expected = {"prefix": prefix, "delimiter": delimiter}, self.expected(prefix, delimiter, after)
            with self.subTest(query=query, after=after):
                self.assertEqual(expected, self.pages({**query, "marker": after}, "Contents",
                                                      lambda _, names: {"marker": names[-1]}))
                self.assertEqual(expected, self.pages(
                    {**query, "list-type": 2, "start-after": after}, "Contents",
                    lambda page, _: {"continuation-token": page.one("NextContinuationToken")}))
                self.assertEqual(expected, self.pages(
                    {**query, "versions": "", "key-marker": after}, "Version",
                    lambda page, _: {"key-marker": urllib.parse.unquote(page.one("NextKeyMarker"))}))

    def test_a_page_has_at_most_1000_keys(self):
        keys = [f"{n:04}" for n in range(1001)]
        with concurrent.futures.ThreadPoolExecutor(32) as pool:
            list(pool.map(lambda key: self.s3.put(self.path(key), b"v").ok(), keys))
        page = self.other.get(self.bucket, query={"list-type": 2, "max-keys": 5000}).ok()
        self.assertEqual([page.one(name) for name in ("KeyCount", "IsTruncated", "Contents/Size", "Contents/ETag")],
                         ["1000", "true", "1", etag_of(b"v")])
        self.assertEqual(self.other.keys(self.bucket), keys)
        page = self.other.get(self.bucket, query={"max-keys": 0}).ok()
        self.assertEqual((page.all("Contents"), page.one("IsTruncated")), ([], "false"))
        for wrong in ("-1", "many"):
            self.expect("400 InvalidArgument", self.other.get(self.bucket, query={"max-keys": wrong}))


class Multipart(S3Case):
    def test_parts_come_in_any_order_to_any_gateway(self):
        path = self.path("k")
        pieces = {2: DATA[:5 * MIB], 7: DATA[5 * MIB:10 * MIB + 1], 10_000: DATA[10 * MIB + 1:10 * MIB + 100]}
        upload = self.s3.begin(path, {"x-amz-meta-a": "1"})
        for number in (7, 8):
            self.s3.put_part(path, upload, number, b"replaced or left out").ok()
        for member, number in zip(self.cluster.members, (10_000, 2, 7)):
            self.cluster.client(member).put_part(path, upload, number, pieces[number]).ok()
        self.assertEqual((self.s3.head(path).status, self.s3.keys(self.bucket)), (404, []))
        page = self.other.get(path, query={"uploadId": upload, "part-number-marker": 2, "max-parts": 2}).ok()
        self.assertEqual((page.all("Part/PartNumber"), page.one("IsTruncated")), (["7", "8"], "true"))
        self.assertEqual(self.other.get(self.bucket, query={"uploads": ""}).ok().all("Upload/UploadId"), [upload])

        digests = b"".join(hashlib.md5(piece).digest() for piece in pieces.values())
        for client in (self.s3, self.other):  # as if the first answer was lost
            answer = client.complete(path, upload, [(number, etag_of(piece)) for number, piece in pieces.items()])
            self.assertEqual(answer.ok().one("ETag"), f'"{hashlib.md5(digests).hexdigest()}-3"')
        answer = self.other.get(path).ok()
        self.assertTrue(answer.body == DATA[:10 * MIB + 100])
        self.assertEqual(answer.headers["x-amz-meta-a"], "1")
        answer = self.other.get(path, query={"partNumber": 2})
        self.assertEqual((answer.status, answer.headers["x-amz-mp-parts-count"]), (206, "3"))
        self.assertTrue(answer.body == pieces[7])
        self.assertEqual(self.other.get(self.bucket, query={"uploads": ""}).ok().all("Upload"), [])

    def test_no_id_looks_like_a_number(self):
        """npm's minio would send 0012 back as 12."""
        for key in "12":
            self.s3.put(self.path(key)).ok()
        token = self.s3.get(self.bucket, query={"list-type": 2, "max-keys": 1}).ok().one("NextContinuationToken")
        for text in (token, self.s3.begin(self.path("k"))):
            self.assertRegex(text, "^[A-Za-z]")

    def test_parts_are_copied_from_ranges(self):
        self.s3.put(self.path("source"), DATA[:6 * MIB]).ok()
        upload, parts = self.s3.begin(self.path("k")), []
        for number, (begin, end) in enumerate(((MIB - 1, 6 * MIB), (5, 50)), 1):
            answer = self.other.copy(self.path("source"), self.path("k"),
                                     {"x-amz-copy-source-range": f"bytes={begin}-{end - 1}"},
                                     query={"uploadId": upload, "partNumber": number})
            parts.append((number, answer.ok().one("ETag")))
        self.s3.delete(self.path("source")).ok()
        self.s3.complete(self.path("k"), upload, parts).ok()
        self.assertTrue(self.s3.read(self.path("k")) == DATA[MIB - 1:6 * MIB] + DATA[5:50])

    def test_refusals_leave_the_upload_open(self):
        path, etag = self.path("k"), etag_of(b"v")
        self.s3.put(path, b"old").ok()
        upload = self.s3.begin(path)
        for number, outcome in ((0, "400 InvalidArgument"), (10_001, "400 InvalidArgument"), (1, "200")):
            self.expect(outcome, self.s3.put_part(path, upload, number, DATA[:5 * MIB] if number == 1 else b"v"))
        for number in (2, 3):
            self.s3.put_part(path, upload, number, b"v").ok()
        for outcome, parts in (("400 MalformedXML", []), ("400 InvalidPart", [(4, etag)]),
                               ("400 InvalidPart", [(2, etag_of(b"w"))]),
                               ("400 InvalidPartOrder", [(2, etag), (1, etag_of(DATA[:5 * MIB]))]),
                               ("400 EntityTooSmall", [(2, etag), (3, etag)])):
            self.expect(outcome, self.s3.complete(path, upload, parts), parts)
        self.expect("404 NoSuchUpload", self.s3.complete(self.path("other"), upload, [(2, etag)]))
        self.expect("412 PreconditionFailed", self.s3.complete(path, upload, [(2, etag)], {"if-none-match": "*"}))
        self.expect("204", self.other.delete(path, query={"uploadId": upload}))
        self.expect("404 NoSuchUpload", self.s3.complete(path, upload, [(2, etag)]))
        self.assertEqual(self.s3.read(path), b"old")


class ConditionalWrites(S3Case):
    RACERS = 9

    def race(self, racer):
        """Returns racer(client, number) of each racer. They begin at once, on all gateways."""
        start = threading.Barrier(self.RACERS)

        def run(number):
            client = self.cluster.client(self.cluster.members[number % 3])
            start.wait(PATIENCE_S)
            return racer(client, number)
        with concurrent.futures.ThreadPoolExecutor(self.RACERS) as pool:
            return list(pool.map(run, range(self.RACERS)))

    def test_the_table_of_outcomes(self):
        path, etag = self.path("k"), etag_of(b"E")
        self.s3.put(self.path("source"), b"new").ok()
        conditions = [{"if-none-match": "*"}, {"if-none-match": etag}, {"if-match": "*"}, {"if-match": etag}]
        writes = (lambda headers: self.other.put(path, b"new", headers=headers),
                  lambda headers: self.other.copy(self.path("source"), path, headers))
        for old, statuses in ((None, (200, 200, 404, 404)), (b"E", (412, 412, 200, 200)), (b"F", (412, 200, 200, 412))):
            for headers, status in zip(conditions, statuses):
                for write in writes:
                    (self.s3.put(path, old) if old else self.s3.delete(path)).ok()
                    self.assertEqual(write(headers).status, status, (old, headers))
                    now = self.s3.get(path)
                    self.assertEqual(now.body if now.status == 200 else None, b"new" if status == 200 else old)
        self.expect("412 PreconditionFailed", self.s3.delete(path, headers={"if-match": etag}))
        for _ in range(2):
            self.expect("204", self.s3.delete(path, headers={"if-match": etag_of(b"F")}))
        self.expect("404", self.s3.head(path))

    def test_one_racer_creates_the_object(self):
        for size in (10, 5000, 300_000) * 3:
            path = self.path("k")
            answers = self.race(lambda client, n: client.put(path, DATA[n:n + size], headers={"if-none-match": "*"}))
            statuses = [answer.status for answer in answers]
            self.assertEqual(sorted(statuses), [200] + [412] * (self.RACERS - 1))
            self.assertTrue(self.s3.read(path) == DATA[statuses.index(200):][:size])
            self.s3.delete(path).ok()

    def test_a_counter_loses_no_step(self):
        def add(client, _):
            for _ in range(3 * self.RACERS):
                old = client.get(self.path("n")).ok()
                answer = client.put(self.path("n"), b"%2000d" % (int(old.body) + 1),
                                    headers={"if-match": old.headers["etag"]})
                if answer.status != 412:
                    return answer.status
            return "it lost more often than the others won"
        self.s3.put(self.path("n"), b"0").ok()
        for _ in range(3):
            self.assertEqual(self.race(add), [200] * self.RACERS)
        self.assertEqual(int(self.s3.read(self.path("n"))), 3 * self.RACERS)

    def test_one_racer_appends_at_each_offset(self):
        log = b""
        for size in (10, 5000) * 3:
            answers = self.race(lambda client, n: client.put(self.path("log"), DATA[n:n + size],
                                                             headers={"x-amz-write-offset-bytes": len(log)}))
            outcomes = [answer.outcome() for answer in answers]
            self.assertEqual(sorted(outcomes), ["200"] + ["400 InvalidWriteOffset"] * (self.RACERS - 1))
            log += DATA[outcomes.index("200"):][:size]
        self.assertTrue(self.s3.read(self.path("log")) == log)


if __name__ == "__main__":
    unittest.main(verbosity=2)
