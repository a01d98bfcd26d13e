#!/usr/bin/env python3
"""Every kind of caller makes every call of every service, on a closed cluster.

The tables are those of docs/reference/rights.md. The calls come from the running member or from their declarations, so
a new call fails here until it has a row. Requests are valid enough to be judged, but mostly name things that do not
exist, so that root destroys nothing."""

import contextlib
import functools
import hashlib
import hmac
import http.client
import json
import re
import time
import unittest

import needs

needs.modules("python3-cryptography python3-grpcio python3-jwt", "cryptography", "grpc", "jwt")

from closed_cluster import (OK, REFUSED, Caller, ClosedCluster, MountLink, as_json, as_proto, definite, jute,
                            outcome_of, sized)
from cluster import PATIENCE_S, ROOT, wait_for
from providers import Issuer, log_in, trust
from s3_client import Key, Signer, b64, token_field

PAGE = "docs/reference/rights.md"
SECTIONS = {part.partition("\n")[0]: part for part in (ROOT / PAGE).read_text().split("\n## ")}
LEVELS = re.findall(r"^\| (\w+) \|[^|]*\|$", SECTIONS["Callers"], re.M)[1:]
CALLERS = dict(re.findall(r"^\| (\w+) \| (\w+) \|.*\|$", SECTIONS["Callers"], re.M)[1:])
# The other callers are in all sections.
ONLY_IN = {**dict.fromkeys(("temporary", "narrowed", "orphaned"), ("S3", "STS", "Jobs")), "uploader": ("S3", "Console")}
STORES = ("default", "shop", "shards", "ledger")
# These do for a refusal if root gets the same. Error -119: no import is running.
NOT_OFFERED = re.compile(r"UNIMPLEMENTED|is (not )?a volume|has no hash|only be changed through|error -119")

KEY, LEASE, NAME, MEMBER = {"1 key": b"a/key"}, {"1 ID": 7}, {"1 name": "nobody"}, {"1 ID": 1}
LEADER = {"1 leader": {"1 name": b"a/vote", "2 key": b"a/vote/1", "3 rev": 1, "4 lease": 8}}
REQUESTS = {
    **dict.fromkeys(("Range", "RangeStream", "Put", "DeleteRange", "Unlock"), KEY),
    "Txn": {"2 success": [{"2 request_put": KEY}]}, "Watch": {"1 create_request": KEY},
    "LeaseGrant": {"1 TTL": 3600}, "LeaseKeepAlive": LEASE, "LeaseRevoke": LEASE,
    "LeaseTimeToLive": {**LEASE, "2 keys": True}, "Lock": {"1 name": b"a/lock", "2 lease": 8},
    "Campaign": {"1 name": b"a/vote", "2 lease": 8}, "Proclaim": LEADER, "Resign": LEADER,
    "Leader": {"1 name": b"a/vote"}, "Observe": {"1 name": b"a/vote"},
    **dict.fromkeys(("UserAdd", "UserChangePassword"), {"1 name": "spare", "2 password": "spare"}),
    **dict.fromkeys(("UserGet", "UserDelete"), {"1 name": "spare"}),
    "UserGrantRole": {"1 user": "spare", "2 role": "none"}, "UserRevokeRole": {"1 name": "spare", "2 role": "none"},
    "RoleAdd": NAME, "RoleGrantPermission": {**NAME, "2 perm": {"2 key": b"k"}},
    "MemberRemove": MEMBER, "MemberPromote": MEMBER, "Alarm": {"1 action": 2, "2 memberID": 1, "3 alarm": 1},
    "SetClosed": {"1 closed": 1}, "Compact": {"1 revision": 10**9}}

ACL, END = jute(1, 31, "world", "anyone"), jute(-1, b"\1", -1)
ZOOKEEPER = {
    **dict.fromkeys(("Create", "Create2", "CreateContainer", "CreateTtl", "ImportNode"),
                    jute("/a/node", "", ACL, bytes(68))),
    "SetData": jute("/a", "", -1), "SetAcl": jute("/a", ACL, -1), "Delete": jute("/a/node", -1),
    "Multi": jute(5, b"\0", -1, "/a", "", -1, END), "Check": jute(13, b"\0", -1, "/a", -1, END),
    "MultiRead": jute(4, b"\0", -1, "/a", b"\0", END), "Auth": jute(0, "ip", ""), "Ping": b"",
    **dict.fromkeys(("SetWatches", "SetWatches2", "ImportBegin", "ImportEnd"), bytes(28)),
    "Reconfig": jute("", "9", "", -1, -1)}

# A frame's fields, and the answer that shows that the link has taken it.
MOUNT = {"KeepAlive": (b"\1", "Alive"), "LockRequest": (b"\1\1\0\2", "Granted"), "Release": (b"\1\0", "Released"),
         "List": (b"\1\1\0\1", "Listed"), "Probe": (b"\1\1", "Probed"), "Goodbye": (b"", "Farewell"),
         "Change": (b"\1" + bytes(8) + b"\6\1" + bytes(6), "Confirmed"), "Read": (b"\1\1\0\1", "Data"),
         "Inspect": (b"\1\1\1", "Inspected"), "Flushed": (b"\1", "Alive"), "Seek": (b"\1\0\1\0\0", "Sought"),
         "Paused": (b"\1", "Alive")}

TAGS = "<Tagging><TagSet><Tag><Key>k</Key><Value>v</Value></Tag></TagSet></Tagging>"
S3_BODIES = {
    "DeleteObjects": "<Delete><Object><Key>a/key</Key></Object></Delete>", "PutObjectTagging": TAGS,
    "PutBucketTagging": TAGS, "PutObjectLegalHold": "<LegalHold><Status>OFF</Status></LegalHold>",
    "PutObjectRetention": "<Retention/>", "PutBucketNotification": "<NotificationConfiguration/>",
    "PutPublicAccessBlock": "<PublicAccessBlockConfiguration/>",
    "PutBucketOwnershipControls": "<OwnershipControls><Rule><ObjectOwnership>BucketOwnerPreferred</ObjectOwnership>"
                                  "</Rule></OwnershipControls>",
    "PutObjectLockConfiguration": "<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled>"
                                  "</ObjectLockConfiguration>",
    "CompleteMultipartUpload": f"<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>{'0' * 32}</ETag>"
                               "</Part></CompleteMultipartUpload>",
    "PutBucketVersioning": "<VersioningConfiguration><Status>Suspended</Status></VersioningConfiguration>",
    "PutBucketCors": "<CORSConfiguration><CORSRule><AllowedOrigin>*</AllowedOrigin><AllowedMethod>GET</AllowedMethod>"
                     "</CORSRule></CORSConfiguration>",
    "PutBucketLifecycleConfiguration": "<LifecycleConfiguration><Rule><Status>Enabled</Status><Filter/><Expiration>"
                                       "<Days>9</Days></Expiration></Rule></LifecycleConfiguration>",
    "PutBucketEncryption": "<ServerSideEncryptionConfiguration><Rule><ApplyServerSideEncryptionByDefault><SSEAlgorithm>"
                           "AES256</SSEAlgorithm></ApplyServerSideEncryptionByDefault></Rule>"
                           "</ServerSideEncryptionConfiguration>",
    "PutBucketPolicy": json.dumps({"Version": "2012-10-17", "Statement": [
        {"Effect": "Deny", "Principal": "*", "Action": "s3:GetObject", "Resource": "arn:aws:s3:::data/none"}]})}
COPY, PRIVATE = {"x-amz-copy-source": "data/a/kept"}, {"x-amz-acl": "private"}
S3_HEADERS = {"CopyObject": COPY, "UploadPartCopy": COPY, "PutBucketAcl": PRIVATE, "PutObjectAcl": PRIVATE,
              "GetObjectAttributes": {"x-amz-object-attributes": "ETag"}}
# For the operations whose declaration has no method.
S3_FORMS = {"ListObjectsV2": ("GET", "Bucket", "list-type"), "GetBucketSetting": ("GET", "Bucket", "logging"),
            "CopyObject": ("PUT", "Object", ""), "UploadPartCopy": ("PUT", "Object", "uploadId")}
JOBS = {"submit": ("POST", ""), "list": ("GET", ""), "kill": ("DELETE", "/1"), "wait": ("GET", "/1"),
        "tasks": ("GET", "/1/tasks"), "log": ("GET", "/1/log")}


def declared(path, pattern, begin="", end=r"\Z"):
    """The matches in a source file, between two other patterns."""
    return re.findall(pattern, re.search(f"{begin}(.*?){end}", (ROOT / path).read_text(), re.S)[1])


def form(key):
    """The body of a PostObject."""
    fields = {"key": "a/key"}
    if key:
        signer = Signer(key, "us-east-1", time.time())
        fields |= {"x-amz-algorithm": "AWS4-HMAC-SHA256", "x-amz-credential": signer.credential,
                   "x-amz-date": signer.time, **token_field(key)}
        conditions = [{name: value} for name, value in {"bucket": "data", **fields}.items()]
        fields["policy"] = b64(json.dumps({"expiration": "2200-01-01T00:00:00Z", "conditions": conditions}).encode())
        fields["x-amz-signature"] = hmac.digest(signer.secret, fields["policy"].encode(), "sha256").hex()
    return "".join(f'--b\r\nContent-Disposition: form-data; name="{name}"\r\n\r\n{value}\r\n'
                   for name, value in {**fields, "file": "x"}.items()).encode() + b"--b--\r\n"


def make_temporary_callers(cluster, issuer, callers):
    def signed_on(subject):
        user, password, key = log_in(cluster, issuer.token(subject, "writers"))
        tokens = {store: wait_for(functools.partial(cluster.log_in, user, store, password), f"{store} knows {user}")
                  for store in STORES}
        return Caller(user, password, "client", tokens, key)

    def assumed(parent, **parameters):
        client = cluster.client(key=callers[parent].key)
        return client.send(client.sts(**parameters)).temporary_key()
    reads = json.dumps({"Statement": [{"Effect": "Allow", "Action": ["s3:Get*", "s3:List*"], "Resource": "*"},
                                      {"Effect": "Deny", "Action": "s3:GetBucketPolicy*", "Resource": "*"}]})
    made = {"federated": signed_on("root"), "departed": signed_on("departed"),
            "temporary": Caller(key=assumed("writer")),
            "narrowed": Caller(key=assumed("root", Policy=reads)),
            "orphaned": Caller(key=assumed("removed"))}
    cluster.must("user", "rm", made["departed"].user, "--yes")
    return made


def make_callers(cluster, issuer):
    def within(prefix):
        return [f"{place}/{prefix}" for place in ("store:default", "store:shop", "store:shards", "bucket:data",
                                                  "zookeeper:")]

    def proofs(name):
        # Where a user has no right, it cannot log in. It then shows the token of another store.
        tokens = {store: cluster.log_in(name, store) or cluster.log_in(name, "default") for store in STORES}
        return Caller(name, f"{name}-secret", "client", tokens, cluster.add_key(name, f"--for={name}"))
    own = [*within("a/"), "volume:ledger", "fs:home"]
    rights = {"idle": [], "neighbour": ["readwrite", *within("b/")], "reader": ["read", *own],
              **dict.fromkeys(("writer", "removed"), ["readwrite", *own, "jobs"]),
              "uploader": ["readwrite", *(place for place in own if not place.startswith("bucket:")), "jobs"],
              "owner": ["readwrite", *own, *within(""), "bucket:fresh", "jobs"]}
    for name, granted in rights.items():
        cluster.add_user(name, *granted)
    cluster.must("user", "grant", "uploader", "objects", "bucket:data", "bucket:fresh")
    callers = {name: proofs(name) for name in ("root", *rights)}
    callers |= make_temporary_callers(cluster, issuer, callers)
    cluster.must("user", "rm", "removed", "--yes")
    for name in ("unknown", "writer", "root@tenant"):
        cluster.sign(name)
    writer, tenant = callers["writer"], cluster.log_in("root", "tenant", "tenant-secret")
    assert tenant
    return {**callers, "stranger": Caller(), "unknown": Caller(certificate="unknown"),
            "certified": Caller(certificate="writer", key=writer.key),
            "guesser": Caller("writer", "wrong", "client", {s: t.swapcase() for s, t in writer.tokens.items()},
                              Key(writer.key.id, "wrong")),
            "tenant": Caller("root", "tenant-secret", "root@tenant", dict.fromkeys(STORES, tenant),
                             cluster.add_key("tenant", "--account=tenant"))}


class Rights(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        issuer = cls.issuer = cls.enterClassContext(Issuer())
        flags = ["--zookeeper-words=*", "--zookeeper-reconfig", "--zookeeper-skip-acl"]
        cluster = cls.cluster = cls.enterClassContext(trust(
            ClosedCluster(extra=flags).with_loops_and_peer_tls(),
            {"corp": {"issuer": issuer.url, "audience": "cairn", "roles": {"writers": "user:writer"}}}))
        # Some are older than the closing, and some younger.
        cluster.ensure_created("store", "shop")
        cluster.ensure_created("fs", "home")
        cluster.close()
        cluster.ensure_created("store", "tenant", f"--root-password-file={cluster.password_file('tenant')}")
        cluster.ensure_created("store", "shards", "--sharded", "--split-at=a/l")
        cluster.ensure_created("volume", "ledger")
        cls.callers = make_callers(cluster, issuer)
        cls.root = cls.callers["root"]
        methods = re.findall(r'grpc_server_started_total\{grpc_method="(\w+)",grpc_service="(.*?)"',
                             cluster.member.get("/metrics")[1])
        cls.paths = {f"{service.rpartition('.')[2]}/{method}": f"/{service}/{method}" for method, service in methods}

    def walk(self, section, calls, make, only=None, **levels):
        """make(caller, call) gives the outcome. `levels`: of the callers that have another one here."""
        table = {call: level for level, cell in re.findall(r"^\| (\w+) \|(.*?)\|", SECTIONS[section], re.M)
                 for call in re.findall("`(.*?)`", cell)}
        self.assertEqual(set(calls), set(table), f"these calls differ between the program and {PAGE}")
        wrong = []
        callers = [name for name in CALLERS if section in ONLY_IN.get(name, (section,))]
        for call in table if only is None else only:
            outcomes = {name: definite(make, self.callers[name], call) for name in callers}
            for name, outcome in outcomes.items():
                may = LEVELS.index(levels.get(name, CALLERS[name])) >= LEVELS.index(table[call])
                absent = NOT_OFFERED.search(outcome) and outcome == outcomes["root"]
                if may == (outcome == REFUSED) and not absent:
                    wrong.append(f"{call} needs {table[call]}, but {name} gets: {outcome}")
        if wrong:
            self.fail("\n".join(wrong))

    def request(self, call, store):
        """Makes what it names first."""
        def as_root(name, request):
            definite(self.cluster.grpc, self.root, self.paths[name], request, store)
        if call.startswith("Lease/"):
            as_root("Lease/LeaseGrant", {"1 TTL": 3600, "2 ID": 7})
            as_root("KV/Put", {"1 key": b"a/leased", "3 lease": 7})
        if call in ("Election/Observe", "Election/Campaign", "Lock/Lock"):
            as_root("Lease/LeaseGrant", {"1 TTL": 3600, "2 ID": 8})
            as_root("Election/Campaign", REQUESTS["Campaign"])
        if call.startswith("Auth/User"):
            as_root("Auth/UserAdd", {"1 name": "spare", "3 options": {"1 no_password": 1}})
        taken = [self.cluster.member.peer_url()]
        if call in ("Cluster/MemberAdd", "Cluster/MemberUpdate"):
            return {"1 peerURLs": taken} if call.endswith("Add") else {**MEMBER, "2 peerURLs": taken}
        return {} if call.startswith("Health/") else REQUESTS.get(call.partition("/")[2], {})

    def test_grpc(self):
        def make(store, caller, call):
            if call == "Volume/Session":
                return self.cluster.volume(caller, 0, store)
            return self.cluster.grpc(caller, self.paths[call], self.request(call, store), store)
        for store in STORES:
            levels = {"default": {"idle": "user"}, "ledger": {"neighbour": "anybody"}}.get(store, {})
            # A volume can have no lease and no leader that these could name.
            moot = ("Lease/LeaseKeepAlive", "Lease/LeaseRevoke", "Election/Observe") if store == "ledger" else ()
            with self.subTest(store):
                self.walk("gRPC", self.paths, functools.partial(make, store),
                          [call for call in self.paths if call not in moot], **levels)

    def test_json_gateway(self):
        paths = {f"{service}/{method}": path for service, method, path in
                 declared("src/services/etcd/json/json_gateway.cc", r'\{"\w+\.(\w+)\.(\w+)", "(.*?)"')}
        self.assertIn("KV/Put", paths)

        def make(caller, call):
            status, text = self.cluster.http(caller, "/v3" + paths[call], as_json(self.request(call, "shop")), "shop")
            return outcome_of(text, {200: None, 503: "UNAVAILABLE"}.get(status, text))
        self.walk("gRPC", self.paths, make, only=paths, certified="anybody")

    def test_console(self):
        calls = [call for file in (ROOT / "src").rglob("*.cc") if "_test" not in file.name
                 for call in declared(file, r'ConsoleCall \w+\{\s*"(.*?)"')]
        forms = {"nodes": "key=/a", "objects": "target=data&key=a/absent&seconds=1", "fs": "target=home&key=.",
                 "volume": "target=ledger", "buckets/create": "target=fresh", "buckets/delete": "target=data",
                 "objects/put": "target=data&key=a/put", "objects/begin": "target=data&key=a/put",
                 "buckets/versioning": "target=data&state=Suspended", "past": "target=store:default/a/",
                 "objects/restore": "target=data&key=a/kept&version=null",
                 **dict.fromkeys(("objects/send", "objects/complete", "objects/abort"),
                                 f"target=data&key=a/put&upload={'0' * 15}1&part=1&etags={'0' * 32}")}

        def make(store, caller, call):
            known = {**forms, "keys": f"target={store}&key=a/absent&revision=1"}
            form = known.get(call, known.get(call.split("/")[0], ""))
            status, text = self.cluster.http(caller, f"/status/call/{call}", form)
            return {200: OK, 401: REFUSED, 403: REFUSED, 503: "UNAVAILABLE"}.get(status, text)
        s3 = self.cluster.client(key=self.root.key)
        for path in ("data", "data/a/kept"):
            s3.put(path).ok()
        self.addCleanup(s3.delete, "fresh")
        for store in ("default", "shop", "shards"):
            only = [call for call in calls if store == "default" or call.startswith("keys")]
            self.walk("Console", calls, lambda *given: make(store, *given), only, idle="user")

    def test_http(self):
        paths = [path for folder in ("src/services/etcd", "src/operations/status", "src/program")
                 for file in (ROOT / folder).rglob("*.cc")
                 if "_test" not in file.name for path in declared(file, r'(?:HandleHttp|std::pair)\(\s*"(/.*?)"')]

        def make(caller, path):
            request = {} if path == "/status/session" else None
            if request is not None:  # it takes only a password
                shown = self.callers["writer"] if caller.certificate == "writer" else caller
                caller = caller._replace(tokens={"default": "Basic " + b64(f"{shown.user}:{shown.password}".encode())})
            return {200: OK, 401: REFUSED, 503: "UNAVAILABLE"}[self.cluster.http(caller, path, request)[0]]
        self.walk("HTTP", paths, make, idle="user")

    def test_volumes(self):
        kinds = declared("src/services/volumes/format/messages.h", r"\w+", "std::variant<", ">")
        self.walk("Volumes", set(kinds) - {"End", "Alive"},
                  lambda caller, kind: self.cluster.volume(caller, kinds.index(kind), "ledger"))

    def test_mounts(self):
        def use(link, name):
            if name == "Change" and not link.read_only:
                link.send("LockRequest", b"\1\1\0\3")
                link.receive("Granted")
            link.send("Join", link.ticket)
            link.send(name, MOUNT[name][0])
            if name in ("Flushed", "Paused"):
                link.send("KeepAlive", b"\1")
            link.receive(MOUNT[name][1])
            if name != "Goodbye":
                link.send("Goodbye")
                link.receive("Farewell")

        def make(caller, name):
            with MountLink(self.cluster, caller) as link:
                link.read_only, link.ticket = True, sized(bytes(24))  # whoever is refused goes on all the same
                outcome = link.hello("home")
                if name == "Hello" or outcome not in (OK, REFUSED):
                    return outcome
                try:
                    use(link, "Read" if name == "Join" else name)
                except (EOFError, OSError):
                    return REFUSED
                return OK
        self.assertEqual(declared("src/services/mount/wire/frames.h", r"\w+", r"Frame =\s+std::variant<", ">"),
                         MountLink.FRAMES, f"a new frame of a mount needs a row in {PAGE}")
        self.walk("Mounts", ["Hello", "Join", *MOUNT], make)

    def test_zookeeper(self):
        ops = {name: int(number) for name, number in
               declared("src/services/zookeeper/wire/protocol.h", r"k(\w+) = (-?\d+)", "enum class Op ", "}")}
        ops["Check"] = ops["Multi"]  # it exists only within one
        definite(self.cluster.zookeeper, self.root, 1, jute("/a", "", ACL, 0))
        self.walk("ZooKeeper", set(ops) - {"Error"},
                  lambda caller, op: self.cluster.zookeeper(caller, ops[op], ZOOKEEPER.get(op, jute("/a", 1))))
        # Its name would be /a0000000001.
        self.assertEqual(definite(self.cluster.zookeeper, self.callers["writer"], 1, jute("/a", "", ACL, 2)), REFUSED)

    def test_zookeepers_words(self):
        def make(caller, word):
            with self.cluster.connect(caller, self.cluster.member.zookeeper) as connection:
                connection.sendall(word.encode())
                return REFUSED if b"is not executed" in connection.recv(1000) else OK
        self.walk("ZooKeeper's words",
                  declared("src/services/zookeeper/admin/words.cc", r'\n    \{"(\w{4})"', "kWords =", r"\n\}"), make)

    def test_zookeepers_admin_pages(self):
        def make(caller, page):
            link = http.client.HTTPConnection("127.0.0.1", self.cluster.member.pages, PATIENCE_S)
            with contextlib.closing(link):
                link.request("GET", f"/commands/{page}", None,
                             {"authorization": f"digest {caller.user}:{caller.password}"})
                return REFUSED if link.getresponse().status in (401, 403) else OK
        self.walk("ZooKeeper's admin pages",
                  declared("src/services/zookeeper/admin/pages.cc", r'\n    \{"(\w+)', "kPages =", r"\n\}"), make)

    def s3(self, caller, method, path, body=b"", query=None, headers=None):
        client = self.cluster.client(key=caller.key)
        request = client.sign(method, path, body, query, headers)
        if caller.key is None or "content-type" in request.headers:
            del request.headers["authorization"]
        answer = client.send(request)
        if method == "HEAD" and answer.status == 400:  # it has no body that names the error
            return REFUSED if client.get(path).outcome() == "400 ExpiredToken" else answer.outcome()
        if answer.status == 403 or b"AccessDenied" in answer.body or b"ExpiredToken" in answer.body:
            return REFUSED
        return {200: OK, 503: "UNAVAILABLE"}.get(answer.status, f"{answer.status} {answer.body[:200]}")

    def test_s3(self):
        rows = declared("src/services/s3/gateway/operation_table.h",
                        r'\{"(\w+)",\s+\{(?:"(\w+)", k(\w+))?(?:, "(.*?)")?\}', "kOperationRows =", r"\n\}")
        forms = {name: S3_FORMS.get(name, rest) for name, *rest in rows if name != "Other"}
        root = self.cluster.client(key=self.root.key)
        root.put("data").ok()
        root.put("data/a/kept").ok()

        def make(caller, name):
            if name == "PostObject":
                return self.s3(caller, "POST", "data", form(caller.key),
                               headers={"content-type": "multipart/form-data; boundary=b"})
            method, resource, sub = forms[name]
            path = {"Service": "", "Bucket": "data", "Object": "data/a/kept" if sub or method in ("GET", "HEAD")
                    else "data/a/key"}[resource]
            query = {sub: root.begin(path) if sub == "uploadId" else 2 if sub == "list-type" else ""} if sub else {}
            query |= {"partNumber": 1} if "UploadPart" in name else {"prefix": "a/"} if "List" in name else {}
            query |= {"events": "s3:ObjectCreated:*"} if sub == "events" else {}
            body = S3_BODIES.get(name, "").encode()
            if name == "CreateBucket":
                root.delete(path := "fresh")
            return self.s3(caller, method, path, body, query,
                           {"content-md5": b64(hashlib.md5(body).digest()), **S3_HEADERS.get(name, {})})
        # Each account has buckets of its own.
        self.walk("S3", forms, make, only=["ListBuckets", "CreateBucket"], idle="user", tenant="whole")
        self.walk("S3", forms, make, only=[name for name in forms if name not in ("ListBuckets", "CreateBucket")])

    def test_sts(self):
        def make(caller, action):
            client = self.cluster.client(key=caller.key)
            request = client.sts(action, WebIdentityToken=self.issuer.token("guest", "writers"))
            if caller.key is None:
                request.headers.pop("authorization", None)
            return {200: OK, 400: REFUSED, 403: REFUSED, 503: "UNAVAILABLE"}[client.send(request).status]
        self.walk("STS", declared("src/services/s3/gateway/sts.cc", r'action_ [!=]= "(\w+)"'), make, idle="user",
                  tenant="user", federated="anybody", temporary="anybody", narrowed="anybody")

    def test_jobs(self):
        found = declared("src/services/jobs/api/api.cc", r"(?:Run\(Serve|inquiry\.set_|inquiry\.mutable_)(\w+)",
                         "void ServeJobs", r"\n\}")
        self.walk("Jobs", {name.lower() for name in found} - {"job", "inquiry"}, lambda caller, name: self.s3(
            caller, JOBS[name][0], "_cairn/jobs" + JOBS[name][1], as_proto({"1 token": "t"}) * (name == "submit")))


if __name__ == "__main__":
    unittest.main()
