"""A repository whose backups are links, and a standby that was killed before the last of them."""

import base64
import random
import shutil

import kept_data
from cluster import run_cairn, wait_for
from contents import EVERYTHING, encoded, text
from s3_client import Key
from s3_cluster import S3Cluster
from standbys import await_site, must, newest

STORES = ("default", "plain", "sharded")
# Each backup after the first adds a key and an object, and deletes the pair that its predecessor has left for that.
CHANGES = ("base", "applied", "waiting")


def body(name):
    """A base must be much larger than the changes, or the next backup is no link."""
    return random.Random(name).randbytes(30_000 if name == "base" else 2_500).hex()


class Site(S3Cluster):
    """One member. Its folder `kept` has all that is archived."""

    def __init__(self, release):
        """`release`: its folder in tests/compatibility."""
        super().__init__(size=1)
        self.archive, self.kept, self.member = release / "sites.tar.xz", self.folder / "kept", self.members[0]
        self.member.data_dir, self.member.disk = self.kept / "data", self.kept / "disk"
        self.repository = [f"--repository={self.kept}/backups", f"--encryption-key-file={self.kept}/backup.key"]
        self.member.extra += [f"--disk={self.member.disk}", *(f"--backup-{flag[2:]}" for flag in self.repository)]

    def __enter__(self):
        return self

    def make(self):
        """Writes the archive, with this site as the standby."""
        self.kept.mkdir()
        (self.kept / "backup.key").write_text(random.randbytes(32).hex() + "\n")
        (self.kept / "backup.key").chmod(0o600)
        with S3Cluster(size=1) as first:
            (self.kept / "access.key").write_text(f"{first.key.id} {first.key.secret}")
            first.ensure_created("store", "plain")
            first.ensure_created("store", "sharded", "--sharded", "--split-at=b")
            first.client().put("bucket").ok()
            for name in CHANGES:
                change(first, name)
                said = must(first, "backup", *self.repository)
                assert name == "base" or said.count("of changes") >= len(STORES), said
                if name == "base":
                    self.start()
                    must(self, "standby", "follow", "--yes", *self.repository)
                if self.member.running():
                    await_site(self, "standby", newest(self.repository))
                if name == "applied":
                    self.member.kill()
            assert read(first) == expected()
        kept_data.pack(self.kept, self.archive)

    def start(self):
        self.member.start()
        wait_for(lambda: "ready to serve client requests" in self.member.log_text(), "it serves", explain=self.logs)

    def unpack(self):
        kept_data.unpack(self.archive, self.kept)
        self.key = Key(*(self.kept / "access.key").read_text().split())

    def promote(self):
        """The standby applies the backup that it has missed, and takes over."""
        self.member.initial_cluster = ""
        self.start()
        await_site(self, "standby", len(CHANGES))
        must(self, "standby", "promote", "--yes")
        self.wait_serving()

    def restore(self):
        """Only the repository is left."""
        shutil.rmtree(self.member.data_dir)
        shutil.rmtree(self.member.disk)
        own = [flag for flag in self.member.flags() if flag.startswith(("--name", "--data-dir", "--initial-"))]
        done = run_cairn("restore", *self.repository, *own)
        assert done.returncode == 0, done
        self.start()
        self.wait_serving()
        must(self, "repository", "refill", *self.repository)


def call(site, store, method, **request):
    return site.members[0].post(f"/v3/kv/{method}", request, {"cairn-store": store})


def change(site, name):
    for store in STORES:
        call(site, store, "deleterange", key=encoded("doomed/"), range_end=encoded("doomed0"))
        call(site, store, "put", key=encoded(f"doomed/{name}"), value=encoded(name))
        call(site, store, "put", key=encoded(name), value=encoded(body(name)))
    s3 = site.client()
    for key in s3.keys("bucket"):
        if key.startswith("doomed/"):
            s3.delete(f"bucket/{key}").ok()
    s3.put(f"bucket/doomed/{name}", name.encode()).ok()
    s3.put(f"bucket/{name}", body(name).encode()).ok()


def read(site):
    found = {store: {text(kv["key"]): base64.b64decode(kv["value"]).decode()
                     for kv in call(site, store, "range", **EVERYTHING)["kvs"]} for store in STORES}
    s3 = site.client()
    return found | {"bucket": {key: s3.read(f"bucket/{key}").decode() for key in s3.keys("bucket")}}


def expected(changes=CHANGES):
    each = {name: body(name) for name in changes} | {f"doomed/{changes[-1]}": changes[-1]}
    return dict.fromkeys((*STORES, "bucket"), each)
