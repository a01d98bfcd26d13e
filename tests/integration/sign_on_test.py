#!/usr/bin/env python3
"""Temporary keys and sign-on (docs/operating/sign-on.md). rights_test.py tries them in every call of every service."""

import hashlib
import json
import pathlib
import re
import shutil
import time
import unittest
import urllib.error
import urllib.parse
import urllib.request

import needs

needs.program("awscli", "/usr/bin/aws")
needs.program("chromium", "chromium")
needs.program("chromium-driver", "chromedriver")
needs.modules("python3-boto3 python3-cryptography python3-jwt", "boto3", "cryptography", "jwt")

from browser import Browser
from cluster import BINARY, PATIENCE_S, ROOT, Lines, Process, free_ports, run_cairn, wait_for
from data_nodes import DataNode, GrowingCluster
from providers import ROLE, Issuer, key_in, keys_of_real_clients, log_in, trust, unpadded
from s3_boto import boto_client
from s3_client import Key, query_text, sha256
from s3_cluster import STEADY_MS, aws_environment
from s3_events import Receiver, subscribe

DENIED, ENDED, BAD_TOKEN = "403 AccessDenied", "400 ExpiredToken", "400 InvalidIdentityToken"
SECRET = "a secret: 100%"
OF_KMS = {"Effect": "Allow", "Action": ["kms:*"], "Resource": "*", "Condition": {"ArnLike": {"kms:ViaService": "s3.*"}}}


def statement(effect, action, *resources, **more):
    return {"Effect": effect, "Action": action, "Resource": [f"arn:aws:s3:::{each}" for each in resources], **more}


def policy(*statements):
    return json.dumps({"Version": "2012-10-17", "Statement": statements})


def post(url, /, **form):
    try:
        answer = urllib.request.urlopen(url, query_text(form).encode(), PATIENCE_S)
    except urllib.error.HTTPError as error:
        answer = error
    with answer:
        return json.load(answer)


def query_of(url):
    return dict(urllib.parse.parse_qsl(urllib.parse.urlsplit(url).query))


def act_as_person(url, name):
    """Fills in the provider's forms, and returns the address at which that ends."""
    opener = urllib.request.build_opener(urllib.request.HTTPCookieProcessor(), urllib.request.ProxyHandler({}))
    for form in (None, f"prompt=login&login={name}&password=any".encode(), b"prompt=consent"):
        with opener.open(url, form, PATIENCE_S) as page:
            url = page.url
    return url


class RootedCluster(GrowingCluster):
    def cairn(self, *arguments):
        return super().cairn(*arguments, "--user=root:secret")


class SignOn(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.issuer = cls.enterClassContext(Issuer())
        cluster = cls.cluster = RootedCluster(election_ms=STEADY_MS, extra=["--bcrypt-cost=4"])
        [port], cls.console = free_ports(1), f"{cluster.members[0].client_url()}/status"
        cls.provider_url = f"http://127.0.0.1:{port}"
        (cluster.folder / "client").write_text(SECRET + "\n")
        (cluster.folder / "password").write_text("secret")
        roles = {"roles": {"staff": "staff", "readers": "readers", "lost": "missing"}}
        people = {"issuer": cls.provider_url, "scopes": "openid groups", **roles}
        programs = {"issuer": cls.issuer.url, **roles}
        cls.enterClassContext(trust(cluster, {
            "corp": {**people, "client-id": "public"},
            "partner": {**people, "client-id": "confidential", "client-secret-file": f"{cluster.folder}/client"},
            "ci": {**programs, "audience": "cairn"}, "named": {**programs, "audience": "named", "user-claim": "name"},
            "mock": {**programs, "client-id": "mock", "login-on-localhost": True},
            "brief": {**programs, "audience": "brief", "lifetime": "3s"}}))
        script = pathlib.Path(__file__).resolve().parent / "node/provider.js"
        provider = Process("provider", [shutil.which("node"), script, str(port), cls.console, SECRET],
                           cluster.folder / "provider.log")
        cluster.nodes.append(provider)
        provider.start_until("the provider listens", env={"NODE_PATH": str(ROOT / "build/node/node_modules")})
        cls.users("close", "--yes", f"--new-password-file={cluster.folder}/password")
        cls.users("grant", "role:staff", "readwrite", "bucket:data", "store:default/a/", "jobs")
        cls.users("grant", "role:readers", "read", "bucket:data")
        cls.s3 = cluster.client()
        for path in ("data", "other", "data/secret", "data/a/kept"):
            cls.s3.put(path).ok()

    @classmethod
    def users(cls, *arguments):
        done = cls.cluster.change_users(*arguments)
        assert done.returncode == 0, done
        return done.stdout

    def expect(self, outcome, *answers):
        for answer in answers:
            self.assertEqual(answer.outcome(), outcome, answer)

    def using(self, key):
        """A client of another member than the one that has issued the key."""
        return self.cluster.client(self.cluster.members[1], key)

    def ask(self, client, *action, **parameters):
        def definite():
            answer = client.send(client.sts(*action, **parameters))
            return answer.status != 503 and answer
        return wait_for(definite, "STS answers", explain=self.cluster.logs)

    def assume(self, key, **parameters):
        return self.using(self.ask(self.cluster.client(key=key), **parameters).temporary_key())

    def trade(self, token, client=None, **parameters):
        return self.ask(client or self.s3, "AssumeRoleWithWebIdentity", WebIdentityToken=token, **parameters)

    def logs_in(self, user, password):
        def status():
            try:
                self.cluster.members[2].post("/v3/auth/authenticate", {"name": user, "password": password})
                return 200
            except urllib.error.HTTPError as error:
                with error:
                    return error.code < 500 and error.code
        return wait_for(status, "a login is answered") == 200

    def test_a_policy_narrows(self):
        narrow = policy(statement("Allow", ["s3:PutObject", "s3:GetObject", "s3:DeleteObject"], "data/a/*"),
                        statement("Allow", "s3:ListBucket", "data", Condition={"StringLike": {"s3:prefix": "a/*"}}),
                        statement("Deny", "s3:DeleteObject", "data/a/kept"),
                        {"Effect": "Allow", "Action": "kms:Decrypt", "Resource": "arn:aws:kms:::key/1"},
                        OF_KMS, {**OF_KMS, "Effect": "Deny"})
        with boto_client(self.cluster.url(), self.cluster.key, service="sts") as sts:
            key = key_in(sts.assume_role(RoleArn=ROLE, RoleSessionName="test", Policy=narrow))
        client = self.using(key)
        upload = client.begin("data/a/parts")
        etag = client.put_part("data/a/parts", upload, 1, b"part").ok().headers["etag"]
        client.complete("data/a/parts", upload, [(1, etag)]).ok()
        client.get("data", query={"prefix": "a/"}).ok()
        client.send(client.presign("GET", "data/a/parts")).ok()
        with boto_client(self.cluster.url(), key) as s3:  # its links have signatures of version 2
            link = s3.generate_presigned_url("get_object", {"Bucket": "data", "Key": "a/parts"})
        client.send(client.unsigned("GET", link.removeprefix(self.cluster.url()))).ok()
        self.assertEqual(client.get("").all("Buckets/Bucket/Name"), ["data"])
        self.s3.put("other", policy(statement("Allow", "s3:PutObject", "other/*", Principal="*")).encode(),
                    query={"policy": ""}).ok()
        self.expect(DENIED, client.get("data/secret"), client.get("data"), client.put("other/a/k"), client.put("new"),
                    client.copy("data/secret", "data/a/copy"), client.delete("data/a/kept"),
                    client.delete("other", query={"policy": ""}), client.send(client.presign("GET", "data/secret")))
        self.assertIn(b"AccessDenied", client.delete_keys("data", ["secret"]).body)

    def test_a_key_cannot_be_widened(self):
        parent = self.cluster.add_key("parent", "--read-only", "--jobs")
        wide, narrow = self.assume(parent), self.assume(parent, Policy=policy(statement("Allow", "s3:*", "data/a/*")))
        self.expect("200", wide.get("data/secret"), wide.get("_cairn/jobs"), narrow.get("data/a/kept"))
        self.expect(DENIED, wide.put("data/a/k"), narrow.put("data/a/k"), self.ask(narrow), self.ask(wide))
        self.expect(DENIED, self.assume(parent, Policy=policy(OF_KMS)).get("data/secret"))
        self.assertEqual(narrow.get("_cairn/jobs").status, 403)
        # The gateway knows the secret each time, and must not be content with that.
        for outcome, key in ((ENDED, narrow.key._replace(token=wide.key.token)),
                             ("403 InvalidAccessKeyId", Key(*narrow.key[:2]))):
            narrow.get("data/a/kept").ok()
            self.expect(outcome, self.using(key).get("data/secret"))
        self.assertNotIn(wide.key.id, self.cluster.must("key", "ls"))
        self.cluster.must("key", "rm", "parent")
        self.expect(ENDED, wide.get("_cairn/jobs"), wide.get("data/secret"))

    def test_requests_that_sts_refuses(self):
        self.expect("400 InvalidAction", self.ask(self.s3, "GetFederationToken"))
        self.expect("403 InvalidClientTokenId", self.ask(self.using(Key("nobody", "x"))))
        self.expect("403 SignatureDoesNotMatch", self.ask(self.using(Key(self.cluster.key.id, "x"))))
        for parameters in ({"DurationSeconds": 899}, {"PolicyArns.member.1.arn": "a"}, {"Policy": "x" * 33_000}):
            self.expect("400 ValidationError", self.ask(self.s3, **parameters))
        for wrong in (statement("Allow", "s3:*", "*", Principal="*"), statement("Deny", "s3:GetObjekt", "*"),
                      statement("Deny", "s3:*", Resource="data/*"), statement("Allow", "s3:*", "x" * 5000),
                      statement("Deny", "*:*", "*"), {**OF_KMS, "Action": ["kms:*", "s3:*"]}):
            self.expect("400 MalformedPolicyDocument", self.ask(self.s3, Policy=policy(wrong)))
        changed = self.s3.sts(Policy=policy(statement("Allow", "s3:*", "data/a/*")))
        changed.body = changed.body.replace(b"Policy", b"Unread")
        self.expect(DENIED, self.s3.send(changed))
        changed.headers["x-amz-content-sha256"] = sha256(changed.body)
        self.expect("403 SignatureDoesNotMatch", self.s3.send(changed))

    def test_tokens_that_are_refused(self):
        def token(**changes):
            return self.issuer.token("eve", "staff", **changes)
        good = self.issuer.key
        self.expect("400 ExpiredTokenException", self.trade(token(exp=int(time.time()) - 10)))
        forged = token(sub="anna").rpartition(".")[0] + "." + token().rpartition(".")[2]
        for why, wrong in (("audience", token(aud="other")), ("audience", token(aud=None)),
                           ("issuer", token(iss=self.issuer.url + "/")), ("signature", forged),
                           ("signature", token(iss=self.provider_url, aud="public")),
                           ("signature", token(key=self.issuer.add_key("RS256", bits=1024))),
                           ("algorithm", token(key={**good, "algorithm": "none", "key": None})),
                           ("algorithm", token(key={**good, "algorithm": "HS256", "key": "public"})),
                           ("crit", token(key={**good, "headers": {**good["headers"], "crit": ["x"]}})),
                           ("exp", token(exp=None)), ("exp", token(exp="never")), ("sub", token(sub=None)),
                           ("not valid yet", token(nbf=time.time() + 3000)), ("not a signed", "opaque")):
            self.expect(BAD_TOKEN, answer := self.trade(wrong))
            self.assertIn(why, answer.one("Error/Message"))
        self.expect(DENIED, self.trade(token(groups=["root"])), self.trade(token(groups=["lost"])))
        self.assertNotIn("~eve", self.users("ls"))

    def test_a_subject_never_becomes_somebody_else(self):
        user, password, _ = log_in(self.cluster, self.issuer.token("root", "staff"))
        self.assertEqual((user, self.logs_in(user, password), self.logs_in("root", password)), ("ci~root", True, False))
        self.users("add", "ci~local", "--no-password")
        self.trade(self.issuer.token("1", "readers", aud="named", name="anna")).ok()
        self.expect(DENIED, self.trade(self.issuer.token("local", "staff")),
                    self.trade(self.issuer.token("2", "staff", aud="named", name="anna")))

    def test_roles_follow_the_newest_token(self):
        older = self.issuer.token("ben", "staff", iat=time.time() - 100)
        user, password, key = log_in(self.cluster, older)
        self.expect(BAD_TOKEN, self.trade(self.issuer.token("ben", groups=None, _claim_names={"groups": "src1"})))
        self.using(key).put("data/ben").ok()
        for token in (self.issuer.token("ben", "readers"), older):
            self.using(self.trade(token).temporary_key()).get("data/ben").ok()
            self.expect(DENIED, self.using(key).put("data/ben"))
        self.expect(DENIED, self.trade(self.issuer.token("ben", groups=None)), self.using(key).get("data/ben"))
        self.users("rm", user, "--yes")
        self.trade(self.issuer.token("ben", "staff")).ok()
        self.expect(ENDED, self.using(key).get("data/ben"))
        self.assertFalse(self.logs_in(user, password))

    def test_a_sign_on_makes_nothing_that_outlasts_it(self):
        user, password, _ = log_in(self.cluster, self.issuer.token("gwen", "staff"))
        login = (f"--endpoints={self.cluster.members[0].client_url()}", f"--user={user}:{password}")
        self.assertIn("bucket:data", run_cairn("user", "status", *login).stdout)
        for words in (("key", "create", "mine"), ("user", "passwd")):
            self.assertIn("signed on with a provider", run_cairn(*words, *login).stderr)

    def test_a_sign_on_ends(self):
        user, password, key = log_in(self.cluster, self.issuer.token("cleo", "staff", aud="brief"))

        def ended():  # further sign-ons keep the user, but must not keep the first key
            post(f"{self.console}/sign-on/token", token=self.issuer.token("cleo", "staff", aud="brief"))
            return self.using(key).get("data/secret").outcome() == ENDED
        wait_for(ended, "the key has ended")
        self.expect(ENDED, self.using(key).get("_cairn/jobs"), self.using(key).put("data/late"))
        self.assertFalse(self.logs_in(user, password))
        wait_for(lambda: "there is no user" in self.cluster.cairn("user", "status", user).stderr, "the user has ended")

    def test_the_provider_changes_its_keys_and_goes_away(self):
        issuer, withdrawn = self.issuer, self.issuer.token("dan", "staff")
        user, password, key = log_in(self.cluster, withdrawn)
        issuer.published.clear()
        for issuer.key in [issuer.add_key(algorithm) for algorithm in ("EdDSA", "PS384", "ES256")]:
            self.trade(issuer.token("dan", "staff")).ok()
        self.expect(BAD_TOKEN, self.trade(withdrawn))
        issuer.away = True
        self.addCleanup(setattr, issuer, "away", False)
        unknown = issuer.token("dan", "staff", key=issuer.add_key("ES256"))
        self.assertIn("cannot use the provider", post(f"{self.console}/sign-on/token", token=unknown)["error"])
        self.expect("200", self.trade(issuer.token("dan", "staff")), self.using(key).get("data/secret"))
        self.assertTrue(self.logs_in("root", "secret") and self.logs_in(user, password))

    def test_a_gateway_on_a_data_node(self):
        cluster, node = self.cluster, DataNode("gateway", self.cluster.folder, (), [])
        node.s3, node.disks = f"127.0.0.1:{free_ports(1)[0]}", []
        node.extra += [f"--listen-s3-urls={cluster.url(node)}", "--s3-cors-origins=*"]
        cluster.nodes.append(node)
        cluster.must("node", "add", node.name, "--for=gateway", f"--token={node.token}")
        node.start()
        wait_for(lambda: cluster.serves(node), "the gateway serves", explain=cluster.logs)
        self.expect(BAD_TOKEN, self.trade("opaque", cluster.client(node)))
        answer = self.trade(self.issuer.token("fay", "staff"), cluster.client(node),
                            Policy=policy(statement("Allow", "s3:*", "*/a/*")))
        client = cluster.client(node, answer.temporary_key())
        answer = client.put("data/a/fay", headers={"origin": "http://app.test"}).ok()
        self.assertEqual(answer.headers["access-control-allow-origin"], "*")
        self.expect(DENIED, client.put("data/fay"), client.get("other/a/fay"))

    def begin(self, provider, redirect=None):
        def begun():
            answer = post(f"{self.console}/sign-on/begin", provider=provider, redirect_uri=redirect or self.console)
            return "url" in answer and answer
        return wait_for(begun, "the provider answers", explain=self.cluster.logs)

    def test_scopes_redirects_and_the_providers_reason(self):
        self.assertEqual(query_of(self.begin("mock")["url"])["redirect_uri"], self.console)
        callback, renamed = "http://127.0.0.1:2378/callback", "http://localhost:2378/callback"
        flow = self.begin("mock", callback)
        asked = query_of(flow["url"])
        self.assertEqual((asked["scope"], asked["redirect_uri"]), ("openid profile", renamed))
        answer = post(f"{self.console}/sign-on/finish", provider="mock", redirect_uri=callback, code="x", **flow)
        self.assertIn(f'"invalid_client": "no code for {renamed}"', answer["error"])
        wait_for(lambda: renamed in self.cluster.members[0].log_text(), "the log has the reason")

    def test_real_clients_with_a_real_provider(self):
        flow = self.begin("corp")
        self.assertEqual(query_of(flow["url"])["code_challenge"],
                         unpadded(hashlib.sha256(flow["verifier"].encode()).digest()))
        form = {"code": query_of(act_as_person(flow["url"], "gus"))["code"], "redirect_uri": self.console}
        finish = f"{self.console}/sign-on/finish"
        self.assertIn("invalid_grant", post(finish, provider="corp", verifier="x" * 43, **form)["error"])
        self.assertIn("another provider", post(finish, provider="corp", iss=self.issuer.url, **flow, **form)["error"])
        token = post(f"{self.provider_url}/token", grant_type="authorization_code", client_id="public",
                     code_verifier=flow["verifier"], **form)["id_token"]
        for key in keys_of_real_clients(self.cluster, token):
            self.using(key).put("data/gus").ok()
            self.expect(DENIED, self.using(key).get("other"))

    def test_the_command_line(self):
        cluster = self.cluster
        self.assertIn('"corp", "partner"', cluster.must("login", "--port=0", status=1))
        self.begin("partner")
        endpoints = f"--endpoints=127.0.0.1:{free_ports(1)[0]},{cluster.members[0].endpoint()}"
        with Lines([BINARY, "login", "--provider=partner", "--port=0", endpoints], {}) as login:
            login.wait_for_count(1)
            url = login.lines[0].split()[-1]
            with self.assertRaises(urllib.error.HTTPError) as stray:
                urllib.request.urlopen(query_of(url)["redirect_uri"] + "?code=x&state=y", timeout=PATIENCE_S)
            stray.exception.close()
            act_as_person(url, "hana")
            login.wait_for_end()
        variables = dict(re.findall(r"export (\w+)='(.*)'", "\n".join(login.lines)))
        self.assertEqual(variables.get("ETCDCTL_USER"), "partner~hana", login.lines)
        with cluster.start_etcdctl("put", "a/hana", "v", environment=variables) as put:
            put.wait_for_line("OK")
        variables = {**aws_environment(cluster.key, cluster.folder), **variables, "AWS_ENDPOINT_URL": cluster.url()}
        listed = run_cairn("job", "ls", environment=variables)
        self.assertEqual(listed.returncode, 0, listed)

    def test_a_browser(self):
        self.begin("corp")
        with Browser() as browser:
            browser.open(f"{self.console}?code=x&state=y")
            browser.wait_for_text("#refusal", "did not begin in this tab")
            browser.wait_for_text("#providers", "Sign on with partner")
            browser.check_layouts("sign-on")
            browser.run("location.hash = '#/buckets/data'")
            browser.choose("Sign on with corp")
            browser.wait_for_text("h1", "Sign-in")
            browser.type("[name=login]", "ida")
            browser.type("[name=password]", "any")
            browser.click("button")
            browser.wait_for_text("button", "Continue")
            browser.click("button")
            browser.wait_for_text("#me", "corp~ida")
            browser.wait_for_text("#page", "secret")
            self.assertEqual(browser.run("return location.search"), "")
            browser.check_layouts("signed-on")
            link = browser.run("return import('./status/member.js').then((m) => m.call('objects/link', arguments[0]))",
                               {"target": "data", "key": "secret", "seconds": "600", "host": self.s3.address})
            self.assertEqual(browser.errors(), [])
        self.s3.send(self.s3.unsigned("GET", link)).ok()
        self.assertNotIn("console~", self.cluster.must("key", "ls"))


class Restore(unittest.TestCase):
    def test_a_trial_keeps_keys_and_events_and_calls_no_receiver(self):
        issuer, receiver = self.enterContext(Issuer()), self.enterContext(Receiver(status=500))
        cluster = RootedCluster(size=1, election_ms=STEADY_MS, extra=["--bcrypt-cost=4"])
        [member], file = cluster.members, cluster.folder / "backup"
        member.extra.append(f"--audit-log={cluster.folder}/audit")
        provider = {"issuer": issuer.url, "audience": "cairn", "roles": {"admins": "root"}}
        s3 = self.enterContext(trust(cluster, {"ci": provider})).client()
        (cluster.folder / "password").write_text("secret")
        cluster.change_users("close", "--yes", f"--new-password-file={cluster.folder}/password").check_returncode()
        cluster.wait_shown("arn:", "webhook", "create", "hook", receiver.url)
        s3.put("data").ok()
        subscribe(s3, "data", "hook").ok()
        user, password, key = log_in(cluster, issuer.token("anna", "admins"))
        assumed, federated = cluster.client(key=s3.send(s3.sts()).temporary_key()), cluster.client(key=key)
        federated.put("data/before").ok()
        wait_for(lambda: '"SignOn"' in (cluster.folder / "audit/changes.log").read_text(), "the new root is audited")
        cluster.must("backup", file)
        member.kill()
        shutil.rmtree(member.data_dir)
        own = [flag for flag in member.flags() if flag.startswith(("--name", "--data-dir", "--initial-"))]
        run_cairn("restore", file, *own).check_returncode()
        receiver.status = 200
        member.start()
        cluster.wait_serving()
        wait_for(lambda: federated.get("data/before").status == 200, "the format version is agreed on")
        assumed.put("data/after").ok()
        self.assertIn("token", member.post("/v3/auth/authenticate", {"name": user, "password": password}))
        cluster.wait_status(r"2\s+of\s+at\s+most.*in\s+a\s+trial\s+cluster")
        self.assertEqual(receiver.events(), [])
        cluster.must("objects", "resume")
        self.assertEqual([path for _, path in receiver.wait(2)], ["data/before", "data/after"])


if __name__ == "__main__":
    unittest.main()
