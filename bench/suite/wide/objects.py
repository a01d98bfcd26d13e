"""S3 beside MinIO, with TLS on all connections: plain, encrypted at rest, and coded. s3.py describes the servers."""

import base64
import functools
import hashlib
import pathlib
import re
from typing import Any, Sequence

from local_cluster import wait_for

from .. import s3
from ..errors import ShapeFailed
from ..network import own_network
from ..page import OURS
from ..processes import START_TIMEOUT_S, System
from . import curl
from .rows import KIB, MIB, PATIENCE_S, Command, Group, Site, Trial, Work, expect, need

MINIO, FOUR = "MinIO", "MinIO, 4 processes"
COUNTS = {4 * KIB: 2000, 512 * KIB: 100, 4 * MIB: 32}  # of the objects that are read, by their size


def tags(name: str, document: bytes) -> list[str]:
    return re.findall(f"<{name}>([^<]*)</{name}>", document.decode())


class Bucket:
    """The bucket `bench` of a store that has started."""

    def __init__(self, site: Site, store: s3.Store, create: bool = True) -> None:
        self.site, self.store, self.fills = site, store, set[int]()
        self.user = store.client_flags[0].removeprefix("--user=")
        self.gateway = store.members[0]
        if create:
            self.insist(self.request("", ("request", "PUT")))

    def request(self, key: str, *options: tuple[str, object], bucket: str = "bench") -> curl.Request:
        """Debian 12's curl signs a query as it is, so sort that, and give each name its `=`."""
        certificate = self.store.certificate
        return [("url", f"{self.gateway.client_url()}/{bucket}{key}"), ("aws-sigv4", "aws:amz:us-east-1:s3"),
                ("user", self.user), ("header", "x-amz-content-sha256: UNSIGNED-PAYLOAD"),
                *([("cacert", certificate.file)] if certificate else []), *options]

    def send(self, *requests: curl.Request) -> bytes:
        return self.site.output(curl.command(self.site, requests))

    def insist(self, request: curl.Request) -> None:
        """A server that has just started may still refuse."""
        refusals = [""]

        def succeeds() -> bool:
            try:
                return self.send(request) is not None
            except ShapeFailed as refusal:
                refusals[0] = str(refusal)
                return False
        wait_for(succeeds, "an answer of S3", START_TIMEOUT_S, lambda: refusals[0], ShapeFailed, longest_pause_s=0.02)

    def timed(self, trial: Trial, requests: Sequence[curl.Request]) -> bytes:
        return trial.command(curl.command(self.site, requests), len(requests))

    def upload(self, key: str, data: bytes) -> curl.Request:
        file = self.site.folder / "uploads" / key.replace("/", "-")
        file.parent.mkdir(exist_ok=True)
        file.write_bytes(data)
        return self.request(key, ("upload-file", file))

    def rclone(self, *words: str | pathlib.Path) -> Command:
        key, secret = self.user.split(":")
        assert self.store.certificate
        return ["rclone", *words, "--config=/dev/null", "--s3-provider=Minio", "--s3-region=us-east-1",
                f"--s3-endpoint={self.gateway.client_url()}", f"--s3-access-key-id={key}",
                f"--s3-secret-access-key={secret}", f"--ca-cert={self.store.certificate.file}", "--disable-http2",
                "--s3-disable-http2", "--s3-no-check-bucket", "--s3-upload-cutoff=5M", "--retries=1"]

    @functools.cached_property
    def large(self) -> bytes:
        """The bytes of the file `large`."""
        draw = self.site.random("large")
        data = b"".join(draw.randbytes(MIB) for _ in range(self.site.size(256)))
        (self.site.folder / "large").write_bytes(data)
        return data

    @functools.cached_property
    def stored(self) -> bytes:
        """The same, once they are the object `large`."""
        data = self.large
        self.send(self.request("/large", ("upload-file", "large")))
        return data

    def filled(self, size: int) -> list[str]:
        """The load generator's flags for its objects of that size."""
        flags = [f"--keys={self.site.size(COUNTS[size])}", f"--value-size={size}"]
        if size not in self.fills:
            self.site.load(self.store, ["s3-fill", "--connections=8", "--max-errors=0", *flags], extra_s=PATIENCE_S)
            self.fills.add(size)
        return flags

    def check_one(self, trial: Trial, size: int, count: int) -> None:
        """The generator compares only sizes."""
        number = trial.random.randrange(count)
        answer = self.send(self.request(f"/{number // 1000}/{number}", ("include", True), bucket=f"load-{size}"))
        head, _, body = answer.partition(b"\r\n\r\n")
        expect("an object's size", len(body), size)
        if b"x-amz-server-side-encryption" in head.lower():  # MinIO's ETag is then no MD5
            data = trial.random.randbytes(size)
            expect("an object", self.send(self.upload("/known", data), self.request("/known")), data)
        else:
            expect("its ETag", re.findall(r'(?im)^etag: "(.*)"', head.decode()), [hashlib.md5(body).hexdigest()])


def start(site: Site, kind: type[s3.Store], name: str, command: list[str]) -> Bucket:
    need("curl")
    return Bucket(site, site.stack.enter_context(site.make(kind, System(name, command, tls=True))))


def four_minios(site: Site) -> Bucket:
    site.stack.enter_context(own_network())
    return start(site, s3.FourMinios, s3.THEIRS, s3.minio())


def puts(size: int, count: int, connections: int) -> Work[Bucket]:
    def work(bucket: Bucket, trial: Trial) -> None:
        # The generator has a bucket for each size. So with a few bytes less, no run replaces another's objects.
        own = next(each for each in range(size - 1, 0, -1) if each not in bucket.fills)
        bucket.fills.add(own)
        keys = trial.size(count)
        trial.load(bucket.store, ["s3-fill", f"--connections={connections}", f"--keys={keys}", f"--value-size={own}"],
                   keys)
        bucket.check_one(trial, own, keys)
    return work


def gets(size: int, count: int, connections: int) -> Work[Bucket]:
    def work(bucket: Bucket, trial: Trial) -> None:
        trial.load(bucket.store, ["s3-get", f"--connections={connections}", *bucket.filled(size)], trial.size(count))
        bucket.check_one(trial, size, trial.size(COUNTS[size]))
    return work


def put_large(bucket: Bucket, trial: Trial) -> None:
    data, key = bucket.large, f"/{trial.name}"
    bucket.timed(trial, [bucket.request(key, ("upload-file", "large"))])
    expect("the object", bucket.send(bucket.request(key), bucket.request(key, ("request", "DELETE"))), data)


def get_large(bucket: Bucket, trial: Trial) -> None:
    data = bucket.stored
    expect("the object", bucket.timed(trial, [bucket.request("/large")]), data)


def parts(bucket: Bucket, trial: Trial) -> None:
    data, key = bucket.large, f"/{trial.name}"
    trial.command(bucket.rclone("copyto", "large", f":s3:bench{key}"))
    expect("the object", bucket.send(bucket.request(key), bucket.request(key, ("request", "DELETE"))), data)


def ranges(bucket: Bucket, trial: Trial) -> None:
    data, size = bucket.stored, 64 * KIB
    starts = [trial.random.randrange(len(data) - size) for _ in range(trial.size(200))]
    answers = bucket.timed(trial, [bucket.request("/large", ("range", f"{at}-{at + size - 1}")) for at in starts])
    expect("the ranges", answers, b"".join(data[at:at + size] for at in starts))


def heads(count: int, *options: tuple[str, object]) -> Work[Bucket]:
    def work(bucket: Bucket, trial: Trial) -> None:
        size, requests = len(bucket.stored), trial.size(count)
        answers = bucket.timed(trial, [bucket.request("/large", ("head", True), *options)] * requests)
        expect("the sizes", re.findall(rb"(?im)^content-length: (\d+)", answers), [b"%d" % size] * requests)
    return work


def copy(bucket: Bucket, trial: Trial) -> None:
    data, key = bucket.stored, f"/{trial.name}"
    bucket.timed(trial, [bucket.request(key, ("request", "PUT"), ("header", "x-amz-copy-source: /bench/large"))])
    expect("the copy", bucket.send(bucket.request(key), bucket.request(key, ("request", "DELETE"))), data)


def list_all(bucket: Bucket, trial: Trial) -> None:
    """The generator counts the keys."""
    flags = bucket.filled(4 * KIB)
    with trial.timed():
        figures = bucket.site.load(bucket.store, ["s3-list", *flags], extra_s=PATIENCE_S)
    trial.wall_s = figures["ops"] / figures["rate"]


def list_some(query: str, tag: str, right: str) -> Work[Bucket]:
    def work(bucket: Bucket, trial: Trial) -> None:
        bucket.filled(4 * KIB)
        answers = bucket.timed(trial, [bucket.request(f"?{query}", bucket=f"load-{4 * KIB}")] * trial.size(20))
        expect(f"how often {right} is listed", tags(tag, answers).count(right), trial.size(20))
    return work


def versions(bucket: Bucket, trial: Trial) -> None:
    count = trial.size(200)
    if trial.number == 0:
        enable = "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>"
        bucket.send(bucket.request("", ("request", "PUT"), bucket="versions"),
                    bucket.request("?versioning=", ("request", "PUT"), ("data", enable), bucket="versions"),
                    *(bucket.request(f"/{number % 10}", ("request", "PUT"), ("data", trial.random.random()),
                                     bucket="versions") for number in range(count)))
    answers = bucket.timed(trial, [bucket.request("?versions=", bucket="versions")] * 20)
    expect("the number of versions", (len(tags("VersionId", answers)), len(set(tags("VersionId", answers)))),
           (20 * count, count))


def deletes(together: bool) -> Work[Bucket]:
    def work(bucket: Bucket, trial: Trial) -> None:
        keys = [f"{trial.name}/{number}" for number in range(trial.size(200))]
        bucket.send(*(bucket.request(f"/{key}", ("request", "PUT"), ("data", trial.random.random())) for key in keys))
        body = "<Delete>" + "".join(f"<Object><Key>{key}</Key></Object>" for key in keys) + "</Delete>"
        digest = base64.b64encode(hashlib.md5(body.encode()).digest()).decode()
        (bucket.site.folder / "delete").write_text(body, encoding="utf-8")
        delete_all = bucket.request("?delete=", ("data-binary", "@delete"), ("header", f"Content-MD5: {digest}"))
        bucket.timed(trial, [delete_all] if together else
                     [bucket.request(f"/{key}", ("request", "DELETE")) for key in keys])
        expect("the rest", tags("Key", bucket.send(bucket.request(f"?list-type=2&prefix={trial.name}%2F"))), [])
    return work


PLAIN = Group("s3", "S3", {OURS: lambda site: start(site, s3.Store, OURS, site.system.command),
                           MINIO: lambda site: start(site, s3.Store, s3.THEIRS, s3.minio()),
                           FOUR: four_minios}, 20)
PLAIN.add("get-4k", "a lone GET of 4 KiB", gets(4 * KIB, 500, 1))
PLAIN.add("gets-4k", "a GET of 4 KiB, 64 clients", gets(4 * KIB, 2000, 64), [MINIO])
PLAIN.add("gets-512k", "a GET of 512 KiB, 4 clients", gets(512 * KIB, 400, 4), [MINIO])
PLAIN.add("gets-4m", "a GET of 4 MiB, 4 clients", gets(4 * MIB, 100, 4), aim=0.5)
PLAIN.add("get-256m", "a GET of 256 MiB", get_large)
PLAIN.add("range", "a range of 64 KiB", ranges)
PLAIN.add("head", "a HEAD", heads(500), [MINIO])
PLAIN.add("connect", "a HEAD on a new connection", heads(100, ("header", "Connection: close")), [MINIO])
PLAIN.add("list", "a list of 2,000 keys", list_all)
PLAIN.add("folders", "a list of the two folders of 2,000 keys", list_some("delimiter=%2F&list-type=2", "Prefix", "0/"),
          [MINIO])
PLAIN.add("prefix", "a list of 111 of 2,000 keys", list_some("list-type=2&prefix=0%2F1", "Key", "0/1"), [MINIO])
PLAIN.add("versions", "a list of 200 versions", versions, [MINIO])
PLAIN.add("put-4k", "a lone PUT of 4 KiB", puts(4 * KIB, 100, 1))
PLAIN.add("puts-4k", "a PUT of 4 KiB, 64 clients", puts(4 * KIB, 500, 64), [MINIO])
PLAIN.add("puts-512k", "a PUT of 512 KiB, 4 clients", puts(512 * KIB, 100, 4), [MINIO])
PLAIN.add("puts-4m", "a PUT of 4 MiB, 4 clients", puts(4 * MIB, 32, 4), aim=0.8)
PLAIN.add("put-256m", "a PUT of 256 MiB", put_large, aim=0.8)
PLAIN.add("parts", "rclone uploads 256 MiB in parts", parts, aim=0.8)
PLAIN.add("copy", "a copy of 256 MiB", copy, [MINIO], runs=1)
PLAIN.add("delete", "a DELETE", deletes(together=False), [MINIO], runs=1)
PLAIN.add("delete-many", "one request deletes 200 objects", deletes(together=True), [MINIO], runs=1)


def encrypted_cairn(site: Site) -> Bucket:
    (site.folder / "master.key").write_text(site.random("key").randbytes(32).hex(), encoding="utf-8")
    return start(site, s3.Store, OURS, [*site.system.command, f"--master-key-file={site.folder}/master.key"])


def encrypted_minio(site: Site) -> Bucket:
    key = base64.b64encode(site.random("key").randbytes(32)).decode()
    return start(site, s3.Store, s3.THEIRS,
                 ["env", f"MINIO_KMS_SECRET_KEY=bench:{key}", "MINIO_KMS_AUTO_ENCRYPTION=on", *s3.minio()])


def coded_cairn(site: Site) -> Bucket:
    bucket = start(site, s3.CodedStore, OURS, site.system.command)
    bucket.store.run("objects", "coding", "4+2")
    return bucket


def coded_gets(bucket: Bucket, trial: Trial) -> None:
    """It must be the first row, so that the disks have nothing else."""
    gets(4 * MIB, 100, 4)(bucket, trial)
    room = bucket.store.disk_bytes() / (trial.size(COUNTS[4 * MIB]) * 4 * MIB)
    expect(f"whether {room:.2f} bytes for each byte are coded", room < 2, True)


def gets_without_a_disk(bucket: Bucket, trial: Trial) -> None:
    assert isinstance(bucket.store, s3.CodedStore)
    if trial.number == 0:
        bucket.filled(4 * MIB)
        bucket.store.restart(lose_disk=True)
        bucket.insist(bucket.request("/0/0", bucket=f"load-{4 * MIB}"))
    gets(4 * MIB, 100, 4)(bucket, trial)


ENCRYPTED = Group("encrypted", "encrypted S3", {OURS: encrypted_cairn, MINIO: encrypted_minio}, 5)
CODED = Group("coded", "S3 with 4+2",
              {OURS: coded_cairn, MINIO: lambda site: start(site, s3.CodedStore, s3.THEIRS, s3.minio())}, 5)
ENCRYPTED.add("put-4k", "a lone PUT of 4 KiB", puts(4 * KIB, 100, 1))
for group, reads in (ENCRYPTED, gets(4 * MIB, 100, 4)), (CODED, coded_gets):
    group.add("gets-4m", "a GET of 4 MiB, 4 clients", reads)
    group.add("range", "a range of 64 KiB", ranges)
    group.add("puts-4m", "a PUT of 4 MiB, 4 clients", puts(4 * MIB, 32, 4))
CODED.add("get-256m", "a GET of 256 MiB", get_large)
CODED.add("lost", "a GET of 4 MiB with a lost disk, 4 clients", gets_without_a_disk)

GROUPS: list[Group[Any]] = [PLAIN, ENCRYPTED, CODED]
