"""An import from any S3 store, which is killed twice while that store takes writes."""

import concurrent.futures
import datetime
import hashlib
import itertools
import json
import random
import socket
import socketserver
import subprocess
import threading
import urllib.parse
from xml.etree import ElementTree

from cluster import BINARY, PATIENCE_S
from production import variables
from s3_client import MIB, b64
from s3_cluster import aws_environment

FAR = "2100-01-01T00:00:00Z"
LOCKED = {"x-amz-bucket-object-lock-enabled": "true"}
BUCKETS = ("locked", "plain", "versions")
ODD_KEYS = ("a b+c%20&<d>?", "dir/", "dir/x", "dir-", "dir.y", "dir0", "grüße/€")
RULES = ("<LifecycleConfiguration><Rule><ID>old</ID><Status>Enabled</Status><Filter><Prefix>tmp/</Prefix></Filter>"
         "<Expiration><Days>30</Days><ExpiredObjectAllVersions>true</ExpiredObjectAllVersions></Expiration>"
         "<DelMarkerExpiration><Days>7</Days></DelMarkerExpiration><NoncurrentVersionExpiration>"
         "<NewerNoncurrentVersions>3</NewerNoncurrentVersions></NoncurrentVersionExpiration>"
         "</Rule></LifecycleConfiguration>")
POLICY = json.dumps({"Version": "2012-10-17", "Statement": [
    {"Effect": "Allow", "Principal": {"AWS": ["*"]}, "Action": ["s3:GetObject", "s3:GetObjectVersion"],
     "Resource": ["arn:aws:s3:::plain/dir/*"]}]})
TAGS = "<Tagging><TagSet><Tag><Key>team</Key><Value>a b</Value></Tag></TagSet></Tagging>"


def versioning(status):
    return f"<VersioningConfiguration><Status>{status}</Status></VersioningConfiguration>"


def lock_rule(mode):
    return ("<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled><Rule><DefaultRetention>"
            f"<Mode>{mode}</Mode><Days>3</Days></DefaultRetention></Rule></ObjectLockConfiguration>")


def retain(mode, date=FAR):
    return {"x-amz-object-lock-mode": mode, "x-amz-object-lock-retain-until-date": date}


def put(s3, path, body, headers=None, query=None):
    return s3.put(path, body, query=query, headers={"content-md5": b64(hashlib.md5(body).digest()), **(headers or {})})


def configure(s3, path, name, document):
    return put(s3, path, document.encode(), query={name: ""})


def environment_of(cluster, source_key):
    return {**aws_environment(cluster.key, cluster.folder), "AWS_ENDPOINT_URL": cluster.url(), **cluster.trust(),
            **({"SOURCE_AWS_ACCESS_KEY_ID": source_key.id, "SOURCE_AWS_SECRET_ACCESS_KEY": source_key.secret,
                **{f"SOURCE_{name}": path for name, path in cluster.trust().items()}}
               if source_key else {})}


def run_with_key(cluster, *words, source_key=None):
    return subprocess.run([BINARY, *words], env=environment_of(cluster, source_key) | variables(*words),
                          stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=5 * PATIENCE_S,
                          check=False)


def versions_of(s3, bucket):
    """By key, and the newest first. Each has the elements of its entry in the list, and `kind`."""
    found, query = [], {"versions": "", "encoding-type": "url"}
    while True:
        page = s3.get(bucket, query=query).ok()
        for entry in ElementTree.fromstring(page.body):
            fields = {field.tag.split("}")[-1]: field.text for field in entry}
            if "Key" in fields:
                key = urllib.parse.unquote_plus(fields["Key"])
                found.append({**fields, "kind": entry.tag.split("}")[-1], "Key": key})
        if page.one("IsTruncated") == "false":
            return sorted(found, key=lambda version: version["Key"])
        query["key-marker"] = urllib.parse.unquote_plus(page.one("NextKeyMarker"))
        query["version-id-marker"] = page.one("NextVersionIdMarker")


def contents_of(s3, bucket):
    """All that must be equal after an import."""
    for name, path in (("versioning", "Status"), ("object-lock", "Rule/DefaultRetention/*"),
                       ("lifecycle", "Rule/*/*"), ("tagging", "TagSet/Tag/*")):
        yield name, sorted(s3.get(bucket, query={name: ""}).all(path))
    policy = s3.get(bucket, query={"policy": ""})
    yield policy.status == 200 and [{**statement, "Action": sorted(statement["Action"])}
                                    for statement in json.loads(policy.body)["Statement"]]
    for version in versions_of(s3, bucket):
        path, name = f"{bucket}/{version['Key']}", version["VersionId"]
        query = {"versionId": name}
        kept_name = name if len(name) >= 24 else hashlib.md5(name.encode()).hexdigest()
        yield path, kept_name, version["kind"], version["IsLatest"], version["LastModified"]
        if version["kind"] == "DeleteMarker":
            continue
        answer = s3.get(path, query=query).ok()
        headers = {name.lower(): value for name, value in answer.headers.items() if name.lower().startswith(
            ("x-amz-meta-", "x-amz-object-lock-", "etag", "last-modified", "content-type", "cache-control"))}
        until = headers.pop("x-amz-object-lock-retain-until-date", None)
        yield path, hashlib.sha256(answer.body).hexdigest(), headers, until and datetime.datetime.fromisoformat(until)
        if answer.headers["x-amz-tagging-count"]:
            yield path, sorted(s3.get(path, query={**query, "tagging": ""}).ok().all("TagSet/Tag/*"))
        if len(answer.body) > MIB:
            yield path, s3.head(path, query={**query, "partNumber": 1}).headers["content-length"]


def fill(s3):
    data = random.Random(1).randbytes(15 * MIB)
    for bucket in BUCKETS:
        s3.put(bucket, headers=LOCKED if bucket == "locked" else None).ok()
        for i, key in enumerate(ODD_KEYS):
            put(s3, f"{bucket}/{key}", b"" if key.endswith("/") else data[:i * 700],
                {"x-amz-meta-n": i, "cache-control": "no-cache", "x-amz-tagging": "a=1&b=x%20y"}).ok()
    for name, document in (("lifecycle", RULES), ("policy", POLICY), ("tagging", TAGS)):
        configure(s3, "plain", name, document).ok()
    put(s3, "plain/whole", data[:9 * MIB]).ok()
    for status in ("Enabled", "Suspended", "Enabled"):  # so the version null is amid others
        configure(s3, "versions", "versioning", versioning(status)).ok()
        s3.delete("versions/dir0").ok()
        put(s3, "versions/dir0", status.encode()).ok()
    # More than a page of a list, which ends within a key.
    for _ in range(3):
        with concurrent.futures.ThreadPoolExecutor(8) as pool:
            list(pool.map(lambda n: put(s3, f"versions/many/{n}", b"%d" % n).ok(), range(340)))
    put(s3, "locked/held", b"held", {"x-amz-object-lock-legal-hold": "ON"}).ok()
    configure(s3, "locked", "object-lock", lock_rule("GOVERNANCE")).ok()
    upload = s3.begin("locked/parts", {**retain("COMPLIANCE"), "content-type": "video/mp4"})
    cuts = itertools.pairwise((0, 5 * MIB + 1, 14 * MIB, 15 * MIB))
    parts = [(n, put(s3, "locked/parts", data[a:b], query={"uploadId": upload, "partNumber": n}).ok().headers["etag"])
             for n, (a, b) in enumerate(cuts, 1)]
    s3.complete("locked/parts", upload, parts).ok()


def churn(s3, stop):
    """It slows down, so that even a slow import leaves less than 1 MiB for the last pass."""
    draw, pauses = random.Random(2), itertools.count(0.005, 0.0001)
    while not stop.wait(next(pauses)):
        bucket = draw.choice(BUCKETS)
        path = f"{bucket}/busy/{draw.randrange(8)}"
        answer = (s3.delete(path) if draw.random() < 0.3 else put(s3, path, draw.randbytes(draw.randrange(5000)))).ok()
        if draw.random() < 0.6 and answer.headers["x-amz-version-id"]:
            s3.delete(path, query={"versionId": answer.headers["x-amz-version-id"]},
                      headers={"x-amz-bypass-governance-retention": "true"}).ok()


class Tripwire(socketserver.ThreadingTCPServer):
    """A proxy. It holds back the request that has `word`, so its client cannot end by itself."""

    daemon_threads, request_queue_size = True, 64

    def __init__(self, target, word):
        super().__init__(("127.0.0.1", 0), None)
        self.target, self.word, self.tripped = target, word, threading.Event()
        threading.Thread(target=self.serve_forever, args=(0.02,), daemon=True).start()

    def finish_request(self, request, client_address):
        with socket.create_connection(tuple(self.target.split(":"))) as server:
            threading.Thread(target=self.pump, args=(server, request), daemon=True).start()
            self.pump(request, server)

    def pump(self, source, sink):
        try:
            sink.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            while (data := source.recv(MIB)) and self.word not in data:
                sink.sendall(data)
            if data:
                self.tripped.set()
            sink.shutdown(socket.SHUT_RDWR)
        except OSError:
            pass


def import_through_kills(source, cluster):
    """`source` is a client of an empty store."""
    url, target = f"http://{source.address}", cluster.client()
    fill(source)
    stop = threading.Event()
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        writer = pool.submit(churn, source, stop)
        try:
            for word in (b"partNumber=2", b"PUT /versions/many/200 "):
                with Tripwire(target.address, word) as proxy, subprocess.Popen(
                        [BINARY, "import-s3", url, "--yes",
                         f"--endpoint-url=http://127.0.0.1:{proxy.server_address[1]}"],
                        env=environment_of(cluster, source.key), stdout=subprocess.PIPE,
                        stderr=subprocess.STDOUT) as run:
                    while not proxy.tripped.wait(0.1) and run.poll() is None:
                        pass
                    run.kill()
                    proxy.shutdown()
                    assert proxy.tripped.is_set(), run.stdout.read().decode()
        finally:
            stop.set()
        writer.result()
    assert target.put("plain/early").outcome() == "409 OperationAborted"

    # These are all copied by now. No list shows the first three changes.
    configure(source, "plain/dir/x", "tagging", TAGS).ok()
    configure(source, "locked/held", "legal-hold", "<LegalHold><Status>OFF</Status></LegalHold>").ok()
    configure(source, "locked/dir0", "retention",
              f"<Retention><Mode>COMPLIANCE</Mode><RetainUntilDate>{FAR}</RetainUntilDate></Retention>").ok()
    source.delete("plain/dir-").ok()
    put(source, "plain/dir0", b"replaced").ok()
    middle = [version for version in versions_of(source, "versions") if version["Key"] == "many/0"][1]
    source.delete("versions/many/0", query={"versionId": middle["VersionId"]}).ok()

    done = run_with_key(cluster, "import-s3", "finish", url, "--yes", source_key=source.key)
    assert done.returncode == 0 and done.stdout.count(": equal") == len(BUCKETS), done.stdout + done.stderr
    assert "copied" in done.stderr and " MiB\n" not in done.stderr, f"it has begun anew:\n{done.stderr}"
    for bucket in BUCKETS:
        for there, here in itertools.zip_longest(contents_of(source, bucket), contents_of(target, bucket)):
            assert there == here, f"the source has\n{there}, but the copy\n{here}"
        assert not target.get(bucket, query={"uploads": ""}).all("Upload")
    assert target.send(target.unsigned("GET", "/plain/dir/x")).status == 200
    locked = {"versionId": target.head("locked/parts").headers["x-amz-version-id"]}
    assert target.delete("locked/parts", query=locked).status == 403

    target.put("plain/later", b"stays").ok()
    for verb in ([], ["rm", "--yes"]):
        assert "finished already" in run_with_key(cluster, "import-s3", *verb, url, source_key=source.key).stdout
    assert target.read("plain/later") == b"stays"
    return done.stderr + done.stdout
