#!/usr/bin/env python3
"""Bucket policies, anonymous callers, and the habits of other stores' clients."""

import email.utils
import hmac
import json
import time
import unittest

from s3_client import Key, b64
from s3_cluster import STEADY_MS, S3Case, S3Cluster
from s3_manual import example

DENIED = "403 AccessDenied"
VERSIONING = b"<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>"


def setUpModule():
    cluster = S3Cluster(election_ms=STEADY_MS)
    cluster.members[1].extra.append("--s3-trusted-proxies=127.0.0.0/8")
    S3Case.cluster = unittest.enterModuleContext(cluster)
    S3Case.guest = cluster.client(cluster.members[2], cluster.add_key("guest", "--account=guests"))


class Policies(S3Case):
    def setUp(self):
        super().setUp()
        for key in ("public/ä", "secret"):
            self.s3.put(self.path(key), b"old").ok()

    def rule(self, effect, action, below="/*", **more):
        return {"Effect": effect, "Principal": "*", "Action": f"s3:{action}",
                "Resource": f"arn:aws:s3:::{self.bucket}{below}", **more}

    def put_policy(self, *statements, text=None):
        return self.s3.put(self.bucket, (text or json.dumps({"Statement": statements})).encode(), query={"policy": ""})

    def anybody(self, method, target, headers=None, member=2):
        client = self.cluster.client(self.cluster.members[member])
        request = client.unsigned(method, f"/{self.bucket}/{target}", b"new" if method == "PUT" else b"")
        request.headers.update(headers or {})
        return client.send(request)

    def test_the_manuals_public_prefix_opens_nothing_else(self):
        text = example("Public buckets", page="s3-policies.md").replace("photos", self.bucket)
        self.put_policy(text=text).ok()
        self.assertEqual(self.other.get(self.bucket, query={"policy": ""}).body.decode(), text)
        self.assertEqual(self.anybody("GET", "public/%C3%A4").ok().body, b"old")
        for target in ("secret", "public/none", "public/../secret", "public/%C3%A4?versionId=null", "?policy",
                       "public/%C3%A4?tagging", "public/%C3%A4?acl", "?prefix=public/", "?versions", "?location"):
            self.expect(DENIED, self.anybody("GET", target), target)
        for method in ("PUT", "DELETE"):
            for target in ("public/%C3%A4", "?policy", ""):
                self.expect(DENIED, self.anybody(method, target), target)
        self.expect("400 InvalidRequest", self.anybody("GET", "public/%C3%A4?response-content-type=a"))
        wrong = self.cluster.client(key=Key(self.cluster.key.id, "wrong"))
        self.expect("403 SignatureDoesNotMatch", wrong.get(self.path("public/ä")))
        acl = {"x-amz-acl": "public-read"}
        self.s3.put(self.path("public/b"), headers=acl).ok()
        self.expect("400 AccessControlListNotSupported", self.s3.put(self.path("b"), headers=acl))

        self.cluster.wait_status(rf"are\s+public:[^.]*{self.bucket}\b")
        self.s3.delete(self.bucket, query={"policy": ""}).ok()
        self.expect(DENIED, self.anybody("GET", "public/%C3%A4"))
        self.cluster.wait_objects(lambda objects: self.bucket not in objects["public_buckets"], "it is private")

    def test_a_new_bucket_inherits_no_policy(self):
        self.put_policy(self.rule("Allow", "*", "*")).ok()
        self.s3.delete_keys(self.bucket, ["public/ä", "secret"]).ok()
        self.s3.delete(self.bucket).ok()
        self.s3.put(self.bucket).ok()
        self.expect(DENIED, self.anybody("GET", ""))

    def test_deny_wins_key_by_key_and_the_owner_can_mend_it(self):
        self.put_policy(self.rule("Allow", "*"), self.rule("Deny", "*", "/p*/?"), self.rule("Deny", "*", "")).ok()
        self.anybody("PUT", "public/ab").ok()
        self.expect(DENIED, self.guest.copy(self.path("public/ä"), self.path("copy")))
        deleted = self.s3.delete_keys(self.bucket, ["public/ä", "public/ab"])
        self.assertEqual((deleted.all("Error/Key"), deleted.all("Deleted/Key")), (["public/ä"], ["public/ab"]))
        reader = self.cluster.client(key=self.cluster.add_key(self.bucket, "--read-only"))
        self.expect(DENIED, reader.put(self.path("secret")))
        self.s3.delete(self.bucket, query={"policy": ""}).ok()
        self.assertEqual(self.s3.read(self.path("public/ä")), b"old")

    def test_an_account_lists_one_prefix(self):
        self.put_policy(self.rule("Allow", "ListBucket", "", Principal={"AWS": ["arn:aws:iam::guests:root"]},
                                  Condition={"StringLike": {"s3:prefix": "public/*"}})).ok()
        self.assertEqual(self.guest.keys(self.bucket, prefix="public/"), ["public/ä"])
        self.expect("404 NoSuchKey", self.guest.get(self.path("public/none")))
        for answer in (self.guest.get(self.bucket), self.guest.get(self.path("public/ä")),
                       self.anybody("GET", "?prefix=public/")):
            self.expect(DENIED, answer)
        self.assertEqual(self.s3.get(self.bucket, query={"policyStatus": ""}).one("IsPublic"), "false")

    def test_only_a_named_proxy_tells_who_calls(self):
        self.put_policy(self.rule("Allow", "GetObject", Condition={
            "IpAddress": {"aws:SourceIp": ["192.0.2.0/25", "2001:db8::/32"]}, "Bool": {"aws:SecureTransport": True}
        })).ok()
        for status, member, hops, scheme in ((200, 1, "192.0.2.127, 127.0.0.2", "https"),
                                             (200, 1, "2001:db8::1", "https"), (403, 1, "192.0.2.1", "http"),
                                             (403, 1, "192.0.2.1, 192.0.2.128", "https"),
                                             (403, 1, "192.0.2.1, junk", "https"), (403, 2, "192.0.2.1", "https")):
            answer = self.anybody("GET", "secret", {"x-forwarded-for": hops, "x-forwarded-proto": scheme}, member)
            self.assertEqual(answer.status, status, hops)
        self.put_policy(self.rule("Deny", "*", Condition={"IpAddress": {"aws:SourceIp": "127.0.0.1"}})).ok()
        self.expect(DENIED, self.s3.put(self.path("secret")))

    def test_tags_decide_also_for_an_upload_in_parts(self):
        self.put_policy(self.rule("Allow", "PutObject", Condition={"StringEquals": {"s3:RequestObjectTag/A": "1"}}),
                        self.rule("Allow", "GetObject", Condition={"Null": {"s3:ExistingObjectTag/A": "false"}})).ok()
        path = self.path("new")
        self.expect(DENIED, self.anybody("PUT", "new", {"x-amz-tagging": "a=1"}))
        self.expect(DENIED, self.anybody("POST", "new?uploads"))
        upload = self.guest.begin(path, {"x-amz-tagging": "A=1"})
        self.guest.complete(path, upload, [(1, self.guest.put_part(path, upload, 1, b"x").ok().headers["etag"])]).ok()
        self.assertEqual(self.guest.read(path), b"x")
        self.expect(DENIED, self.guest.get(self.path("secret")))

    def test_numbers_limit_lists_and_links(self):
        for test, denied in (("Equals", [5]), ("NotEquals", [4, 6]), ("LessThan", [4]), ("LessThanEquals", [4, 5]),
                             ("GreaterThan", [6]), ("GreaterThanEquals", [5, 6])):
            self.put_policy(self.rule("Deny", "ListBucket", "", Condition={f"Numeric{test}": {"s3:max-keys": 5}})).ok()
            self.assertEqual([n for n in (4, 5, 6)
                              if self.s3.get(self.bucket, query={"max-keys": f"0{n}"}).status == 403], denied, test)
        self.put_policy(self.rule("Deny", "*", Condition={"NumericGreaterThan": {"s3:signatureAge": "600000"}})).ok()
        for age_s, status in ((0, 200), (700, 403)):
            link = self.s3.presign("GET", self.path("secret"), expires_s=9000, skew_s=-age_s)
            self.assertEqual(self.s3.send(link).status, status)

    def test_a_cap_on_retentions_binds_every_way_to_set_one(self):
        def lock(days):
            until = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(time.time() + days * 86400))
            return {"x-amz-object-lock-mode": "GOVERNANCE", "x-amz-object-lock-retain-until-date": until}
        self.bucket += "-locked"
        self.s3.put(self.bucket, headers={"x-amz-bucket-object-lock-enabled": "true"}).ok()
        path, above = self.path("k"), {"NumericGreaterThan": {"s3:object-lock-remaining-retention-days": "10"}}
        for action in ("PutObject", "PutObjectRetention"):
            self.put_policy(self.rule("Deny", action, Condition=above)).ok()
            self.s3.put(path, headers=lock(9.9)).ok()
            self.expect(DENIED, self.s3.put(path, headers=lock(10.1)))
            self.expect(DENIED, self.s3.copy(path, self.path("copy"), lock(11)))
            upload = self.s3.begin(path)
            parts = [(1, self.s3.put_part(path, upload, 1, b"x").ok().headers["etag"])]
            self.expect(DENIED, self.s3.complete(path, upload, parts, lock(11)))
        body = "<Retention><Mode>{}</Mode><RetainUntilDate>{}</RetainUntilDate></Retention>".format(*lock(11).values())
        self.expect(DENIED, self.s3.put(path, body.encode(), query={"retention": ""}))

    def test_conditions_on_the_names_of_tags_and_on_a_version(self):
        for quantifier, allowed in (("ForAllValues", ["", "a=1"]), ("ForAnyValue", ["a=1", "c=1&a=1"])):
            self.put_policy(self.rule("Allow", "PutObject", Condition={
                f"{quantifier}:StringEquals": {"s3:RequestObjectTagKeys": ["a", "b"]}})).ok()
            self.assertEqual([tags for tags in ("", "a=1", "c=1&a=1", "c=1")
                              if self.anybody("PUT", "k", {"x-amz-tagging": tags}).status == 200], allowed)
        self.s3.put(self.bucket, VERSIONING, query={"versioning": ""}).ok()
        old, new = (self.s3.put(self.path("k")).ok().headers["x-amz-version-id"] for _ in range(2))
        self.put_policy(self.rule("Deny", "*ObjectVersion", Condition={"StringEquals": {"s3:VersionId": old}})).ok()
        self.expect(DENIED, self.s3.delete(self.path("k"), query={"versionId": old}))
        self.s3.delete(self.path("k"), query={"versionId": new}).ok()

    def test_blocks_and_ownership_controls_are_enforced(self):
        def block(name):
            body = f"<PublicAccessBlockConfiguration><{name}>true</{name}></PublicAccessBlockConfiguration>"
            self.s3.put(self.bucket, body.encode(), query=setting).ok()
            self.assertEqual(self.other.get(self.bucket, query=setting).one(name), "true")

        def publish():
            grant = (b"<AccessControlPolicy><AccessControlList><Grant><Grantee><URI>"
                     b"http://acs.amazonaws.com/groups/global/AllUsers</URI></Grantee><Permission>READ</Permission>"
                     b"</Grant></AccessControlList></AccessControlPolicy>")
            return {self.s3.put(self.path("secret"), headers={"x-amz-acl": "public-read"}).status,
                    self.s3.put(self.path("secret"), grant, query={"acl": ""}).status}
        setting, public = {"publicAccessBlock": ""}, self.rule("Allow", "*", "*")
        self.assertEqual(publish(), {400})
        block("BlockPublicPolicy")
        self.expect(DENIED, self.put_policy(public))
        block("BlockPublicAcls")
        self.put_policy(public).ok()
        self.assertEqual(publish(), {403})
        self.expect(DENIED, self.anybody("DELETE", "?publicAccessBlock"))
        block("RestrictPublicBuckets")
        self.expect(DENIED, self.anybody("GET", "secret"))
        self.expect(DENIED, self.guest.put(self.path("secret")))
        self.s3.delete(self.bucket, query=setting).ok()
        self.expect("404 NoSuchPublicAccessBlockConfiguration", self.s3.get(self.bucket, query=setting))
        self.assertEqual(publish(), {200})
        self.s3.put(self.bucket, b"<OwnershipControls><Rule><ObjectOwnership>BucketOwnerEnforced</ObjectOwnership>"
                    b"</Rule></OwnershipControls>", query={"ownershipControls": ""}).ok()
        self.assertEqual(publish(), {400})
        self.s3.put(self.path("k"), headers={"x-amz-acl": "bucket-owner-full-control",
                                             "x-amz-storage-class": "REDUCED_REDUNDANCY"}).ok()
        self.s3.delete(self.bucket, query={"ownershipControls": ""}).ok()
        self.assertEqual(publish(), {200})

    def test_a_client_that_never_sets_ownership_controls_meets_none(self):
        self.bucket += "-new"
        self.s3.put(self.bucket, headers={"x-amz-object-ownership": "BucketOwnerEnforced"}).ok()
        self.s3.put(self.bucket, query={"acl": ""}, headers={"x-amz-acl": "private"}).ok()
        self.expect(DENIED, self.guest.get(self.bucket, query={"ownershipControls": ""}))
        self.put_policy(self.rule("Allow", "ListBucket", "")).ok()
        self.expect("404 OwnershipControlsNotFoundError", self.guest.get(self.bucket, query={"ownershipControls": ""}))

    def test_what_is_not_understood_is_refused(self):
        good = self.rule("Allow", "GetObject")
        for word, change in (("Conditions", {"Conditions": {}}), ("allow", {"Effect": "allow"}),
                             ("s3:Read", {"Action": "s3:Read"}), ("empty", {"Action": []}),
                             ("one each", {"NotAction": "s3:*"}), ("Service", {"Principal": {"Service": "*"}}),
                             ("anna", {"Principal": {"AWS": "anna"}}), ("other", {"Resource": "arn:aws:s3:::other/*"}),
                             ("variable", {"Resource": good["Resource"] + "${aws:usrname}"}),
                             ("GetObject, so", {"Effect": "Deny", "Action": "s3:GetObjectAttributes"}),
                             ("whole number", {"Condition": {"NumericLessThan": {"s3:signatureAge": "1h"}}}),
                             ("DateLessThan", {"Condition": {"DateLessThan": {"aws:CurrentTime": "2020"}}}),
                             ("aws:SourceVpc", {"Condition": {"StringEquals": {"aws:SourceVpc": "a"}}}),
                             ("/33", {"Condition": {"NotIpAddress": {"aws:SourceIp": "192.0.2.0/33"}}}),
                             ("20 KiB", {"Sid": "x" * 21000})):
            answer = self.put_policy({**good, **change})
            self.expect("400 MalformedPolicy", answer, word)
            self.assertIn(word, answer.one("Message"))
        for text in ("{", "[]", "[" * 9999, '{"Statement": {"Effect": "Deny", ' + json.dumps(good)[1:] + "}"):
            self.expect("400 MalformedPolicy", self.put_policy(text=text))
        self.expect(DENIED, self.anybody("GET", "secret"))

    def test_a_statement_that_cannot_match_is_refused(self):
        def when(test, key, value="a"):
            return {"Condition": {test: {key: value}}}

        def negated(name, statement):
            return {("Not" + key if key == name else key): value for key, value in statement.items()}
        both = {"Action": ["s3:GetObject", "s3:ListBucket"]}
        for word, statement in (
                (f"{self.bucket}/*", self.rule("Deny", "DeleteObject", "")),
                ("no resource", self.rule("Deny", "GetObject", "/")),
                ("no resource", self.rule("Allow", "ListBucket")),
                ("ListBucket", self.rule("Deny", "", **both)),
                ("s3:prefix", self.rule("Deny", "*", **when("StringLike", "s3:prefix"))),
                ("GetObject", self.rule("Allow", "", "*", **both, **when("StringNotLike", "s3:prefix"))),
                ("have no", self.rule("Deny", "DeleteObject", **when("StringEquals", "s3:RequestObjectTag/a"))),
                ("never", self.rule("Deny", "*", **when("StringEquals", "aws:SecureTransport", "no"))),
                ("nobody", negated("Principal", self.rule("Deny", "*"))),
                ("no action", negated("Action", self.rule("Deny", "*"))),
                ("no resource", negated("Resource", self.rule("Deny", "GetObject")))):
            answer = self.put_policy(statement)
            self.expect("400 MalformedPolicy", answer, statement)
            self.assertIn(word, answer.one("Message"))
        self.put_policy(self.rule("Allow", "", **both), negated("Resource", self.rule("Deny", "GetObject", "/p*")),
                        self.rule("Deny", "", "*", **both, **when("StringLikeIfExists", "s3:prefix"))).ok()

    def test_a_deny_of_tagging_binds_every_way_to_set_tags(self):
        tags, tagged, new = {"x-amz-tagging": "scan=clean"}, self.path("tagged"), self.path("new")
        self.s3.put(tagged, headers=tags).ok()
        self.put_policy(self.rule("Deny", "PutObjectTagging")).ok()
        for answer in (self.s3.put(new, headers=tags), self.s3.copy(tagged, new),
                       self.s3.request("POST", new, query={"uploads": ""}, headers=tags),
                       self.s3.put(tagged, b"<Tagging><TagSet/></Tagging>", query={"tagging": ""})):
            self.expect(DENIED, answer)
        self.s3.put(new).ok()

    def test_a_wide_allow_gives_no_way_around_a_deny(self):
        self.put_policy(self.rule("Allow", "*", "*"), self.rule("Deny", "GetObject", "/secret"),
                        self.rule("Deny", "DeleteObject")).ok()
        self.anybody("GET", "public/%C3%A4?versionId=null").ok()
        for method, target in (("GET", "secret?versionId=null"), ("DELETE", "secret?versionId=null"),
                               ("PUT", "?policy"), ("DELETE", "?policy")):
            self.expect(DENIED, self.anybody(method, target), target)
        self.expect(DENIED, self.guest.delete(self.path("secret"), query={"versionId": "null"}))
        self.expect(DENIED, self.guest.delete(self.bucket, query={"policy": ""}))

    def test_patterns_that_take_too_long_deny(self):
        self.put_policy(self.rule("Deny", "*", "/*" + "a" * 500 + "b")).ok()
        self.s3.put(self.path("c" * 1000)).ok()
        self.expect(DENIED, self.s3.put(self.path("a" * 1000)))

    def test_a_key_that_keeps_versions(self):
        keeper, path = self.cluster.client(key=self.cluster.add_key("keeper", "--keep-versions")), self.path("secret")
        self.expect(DENIED, keeper.put(path))
        self.expect(DENIED, keeper.delete(path))
        self.s3.put(self.bucket, VERSIONING, query={"versioning": ""}).ok()
        keeper.put(path).ok()
        keeper.delete(path).ok()
        self.expect(DENIED, keeper.delete(path, query={"versionId": "null"}))
        self.expect(DENIED, keeper.put(self.bucket, VERSIONING, query={"versioning": ""}))
        self.expect(DENIED, keeper.delete(self.bucket, query={"lifecycle": ""}))
        self.assertEqual(keeper.get(path, query={"versionId": "null"}).body, b"old")


class Habits(S3Case):
    def test_the_condition_of_an_upload_counts_at_its_end(self):
        path, new = self.path("once"), {"if-none-match": "*", "x-amz-acl": "bucket-owner-full-control"}
        for upload, outcome in zip([self.s3.begin(path, new) for _ in range(2)], ("200", "412 PreconditionFailed")):
            etag = self.s3.put_part(path, upload, 1, outcome.encode()).headers["etag"]
            self.expect(outcome, self.other.complete(path, upload, [(1, etag)]))
        self.expect("412 PreconditionFailed", self.s3.request("POST", path, query={"uploads": ""}, headers=new))
        self.assertEqual(self.s3.read(path), b"200")

    def test_a_plus_in_the_source_of_a_copy_is_a_blank(self):
        for key, spelled in (("a+b", "a%2Bb"), ("a b", "a+b")):
            self.s3.put(self.path(key), key.encode()).ok()
            self.s3.put(self.path("copy"), headers={"x-amz-copy-source": self.path(spelled)}).ok()
            self.assertEqual(self.s3.read(self.path("copy")).decode(), key)

    def test_a_bucket_is_made_with_tags(self):
        self.s3.put("tagged", b"<CreateBucketConfiguration><Tags><Tag><Key>a</Key><Value>b</Value></Tag></Tags>"
                              b"</CreateBucketConfiguration>").ok()
        self.assertEqual(self.s3.get("tagged", query={"tagging": ""}).all("TagSet/Tag/Value"), ["b"])

    def test_version_2_in_the_header(self):
        key, now, target = self.cluster.key, email.utils.formatdate(usegmt=True), "/" + self.path("a")
        for outcome, header, date, added in (("200", "date", now, ""), ("200", "x-amz-date", now, ""),
                                             ("403 SignatureDoesNotMatch", "date", now, "?legal-hold"),
                                             ("403 RequestTimeTooSkewed", "date", "Tue, 27 Mar 2007 19:36:42 GMT", "")):
            lines = date if header == "date" else f"\n{header}:{date}"
            signature = b64(hmac.digest(key.secret.encode(), f"PUT\n\n\n{lines}\n{target}".encode(), "sha1"))
            request = self.s3.unsigned("PUT", target + added, b"x")
            request.headers.update({header: date, "authorization": f"AWS {key.id}:{signature}"})
            self.expect(outcome, self.s3.send(request))

    def test_minios_probes_hide_no_object(self):
        self.s3.put("minio").ok()
        for probe in ("live", "ready", "cluster", "cluster/read"):
            self.expect("200", self.s3.send(self.s3.unsigned("GET", f"/minio/health/{probe}")))
            self.expect("404 NoSuchKey", self.s3.get(f"minio/health/{probe}"))


if __name__ == "__main__":
    unittest.main()
