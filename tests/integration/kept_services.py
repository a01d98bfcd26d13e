"""The data of a release with the services of format version 4: how it is made, and how it is read.

Each service is changed twice. The first change is in the stores' files and in a backup, and the second only in the
logs. Large contents compress well, so that the archive is small.
"""

import contextlib
import datetime
import fcntl
import hashlib
import json
import os
import re
import shutil
import stat
import uuid

import cluster
import contents
import kept_data
import volumes
from contents import encoded
from jobs_workers import JobsCluster
from mounts import MountCluster
from primary_machines import Copy, compile_c
from s3_client import MIB, Key, b64
from secure import briefly_guarded

CENTURY_DAYS = 36_500  # no rule fires while the record is in use
SETTINGS = {
    "tagging": "<Tagging><TagSet><Tag><Key>owner</Key><Value>ann</Value></Tag></TagSet></Tagging>",
    "cors": "<CORSConfiguration><CORSRule><AllowedOrigin>https://a.example</AllowedOrigin>"
            "<AllowedMethod>GET</AllowedMethod></CORSRule></CORSConfiguration>",
    "versioning": "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>",
    "lifecycle": f"""<LifecycleConfiguration><Rule><ID>late</ID><Status>Enabled</Status><Filter/>
        <Expiration><Days>{CENTURY_DAYS}</Days></Expiration>
        <NoncurrentVersionExpiration><NoncurrentDays>{CENTURY_DAYS}</NoncurrentDays></NoncurrentVersionExpiration>
        </Rule></LifecycleConfiguration>""",
}
OBJECT_HEADERS = re.compile("etag|last-modified|content-(type|length)|x-amz-(meta|checksum|version-id|tagging).*")
WORDS = b"to be or\nnot to be\n" * 100
COUNTS = b"be\t200\nnot\t100\nor\t100\nto\t200\n"


def body(name, size):
    """No two stretches of it are equal."""
    return b"".join(f"{name} {at}".encode().ljust(1000, b".") for at in range(0, size, 1000))[:size]


def summary(data):
    return f"{len(data)} bytes, SHA-256 {hashlib.sha256(data).hexdigest()}"


def rewrite(path, **settings):
    """Replaces values in a file with lines like "name: value"."""
    text = path.read_text(encoding="utf-8")
    for name, value in settings.items():
        text = re.sub(rf"(?m)^({name.replace('_', '-')}: ).*", lambda found: f"{found[1]}{value}", text)
    path.write_text(text, encoding="utf-8")


class Services(JobsCluster, MountCluster):
    """One member with all services, and a worker that does not run yet. The folder `kept` has all that is archived."""

    def __init__(self, release):
        """`release`: its folder in tests/compatibility."""
        super().__init__(size=1, workers=1, limit_s=5 * cluster.PATIENCE_S)
        self.release, self.kept = release, self.folder / "kept"
        self.member, self.worker = self.members[0], self.workers[0]
        self.member.data_dir, self.member.disk = self.kept / "data", self.kept / "disk"
        self.worker.token, self.backup = self.kept / "worker.token", self.kept / "backup.cairn"
        self.data_port = f"127.0.0.1:{cluster.free_ports(1)[0]}"
        self.member.extra += [f"--disk={self.member.disk}", f"--listen-data-urls=http://{self.data_port}",
                              f"--listen-mount-urls=http://127.0.0.1:{self.member.mount_port}", "--bcrypt-cost=4"]
        self.keys, self.buckets, self.jobs = Keys(self), Buckets(self), Jobs(self)
        self.volume, self.pair, self.files = Volume(self), Pair(self), Files(self)

    def __enter__(self):
        self.watchdog.start()
        return self

    def must(self, *arguments):
        done = self.cairn(*map(str, arguments))
        assert done.returncode == 0, f"{done}\n{self.logs()}"
        return done.stdout

    def start(self):
        self.member.start()
        self.wait_healthy()
        self.wait_whole()

    def make(self):
        """Writes the archive, and returns what was there in the end."""
        parts = self.keys, self.buckets, self.jobs, self.volume, self.pair, self.files
        self.kept.mkdir()
        self.member.extra.append(kept_data.FLUSH_AT_ONCE)
        self.start()
        for part in parts:
            part.create()
        for part in parts:
            part.change("files")
        self.files.unmount()
        self.must("backup", self.backup)
        stores = json.loads(self.must("store", "ls", "--json"))["stores"]
        shards = [shard for store in stores for shard in store["shards"] if shard["range"]["role"] == "serving"]
        for group in stores + shards:
            kept_data.wait_for_tables(self.member.data_dir / f"member/groups/{group['id']}")
        assert self.member.terminate() == 0
        self.member.extra.remove(kept_data.FLUSH_AT_ONCE)
        self.start()
        for part in parts:
            part.change("log")
        self.jobs.submit("waiting", "-background")
        with self.files.leaving_a_session():
            found = self.read()
            self.member.kill()
        kept_data.pack(self.kept, self.release / "services.tar.xz")
        return found

    def reopen(self):
        """Starts on the archive. Its links and its token name addresses and paths that are gone."""
        self.unpack()
        self.member.initial_cluster = ""
        self.start()

    def restore(self):
        """Starts on the archive's backup and its disk."""
        self.unpack()
        shutil.rmtree(self.member.data_dir)
        kept_data.restore(self.backup, self.member)
        self.start()
        self.worker.token.unlink()
        self.add_token(self.worker)

    def unpack(self):
        kept_data.unpack(self.release / "services.tar.xz", self.kept)
        self.key = self.buckets.key("owner")
        rewrite(self.worker.token, members=self.data_port)
        # The second link of 0.3.0 has no password file of its own, so the first one's must consent.
        shared = self.volume.link.with_suffix(".db.password")
        with shared.open("a", encoding="utf-8") as file:
            file.write(f"\ncairn-volume shop\nendpoints: {self.member.client_url()}\n")
        for link in (self.volume.link, self.volume.past):
            rewrite(link, endpoints=self.member.client_url(), password_file=shared)

    def read(self, with_files=True):
        """In a form that can be stored as JSON and compared. It changes nothing."""
        found = {**self.keys.read(), **self.buckets.read(), "volume": self.volume.read(), "jobs": self.jobs.read()}
        return json.loads(json.dumps({**found, **({"files": self.files.read()} if with_files else {})}))


class Part:
    def __init__(self, services):
        self.services, self.must = services, services.must


class Keys(Part):
    """The default store, and a sharded one with users."""

    STORES = ("default", "shards")
    LOGIN = {"name": "root", "password": "secret"}

    def call(self, store, path, request_id=None, **request):
        member, headers = self.services.member, {"cairn-store": store}
        if store == "shards":
            headers["Authorization"] = member.post("/v3/auth/authenticate", self.LOGIN, headers)["token"]
        return member.post(f"/v3/{path}", request, headers | ({"cairn-request-id": request_id} if request_id else {}))

    def create(self):
        password = self.services.folder / "password"
        password.write_text(self.LOGIN["password"])
        with briefly_guarded(self.services) as login:
            self.must("store", "create", "shards", "--sharded", "--split-at=h", f"--root-password-file={password}",
                      login)
        self.must("store", "balance", "shards", "off")

    def put_once(self, store, name):
        """A transaction over all shards, with a request id. Returns its revision."""
        puts = [{"request_put": {"key": encoded(f"{first}/{name}/once"), "value": encoded(name)}} for first in "akz"]
        request_id = str(uuid.uuid5(uuid.NAMESPACE_OID, name))
        return self.call(store, "kv/txn", request_id, success=puts)["header"]["revision"]

    def change(self, name):
        if name == "files":
            self.must("store", "split", "shards", "p")
        for store in self.STORES:
            lease = self.call(store, "lease/grant", TTL=10**6)["ID"]
            for first in "akza":
                self.call(store, "kv/put", key=encoded(f"{first}/{name}"), value=encoded(first), lease=lease)
            self.call(store, "kv/put", key=encoded(f"k/{name}/large"), value=b64(body(name, 100_000)))
            self.call(store, "kv/deleterange", key=encoded(f"z/{name}"))
            self.put_once(store, name)

    def read(self):
        found = {}
        for store in self.STORES:
            newest = self.call(store, "kv/range", **contents.EVERYTHING)["kvs"]
            # At the first change of the first key, which was overwritten.
            oldest = self.call(store, "kv/range", **contents.EVERYTHING, revision=newest[0]["create_revision"])["kvs"]
            leases = [self.call(store, "lease/timetolive", ID=lease["ID"], keys=True)
                      for lease in self.call(store, "lease/leases")["leases"]]
            found[store] = {
                **{contents.text(kv["key"]): contents.key_value(kv) for kv in newest},
                **{f"lease {lease['ID']}": [lease["grantedTTL"], sorted(lease["keys"])] for lease in leases},
                "the past": [contents.key_value(kv) for kv in oldest]}
        return found

    def first_keys(self):
        """Of the shards, once the store is well."""
        def well():
            done = self.services.cairn("store", "status", "shards", "--json")
            return done.returncode == 0 and json.loads(done.stdout)["shards"]
        shards = cluster.wait_for(well, "the sharded store is well", explain=self.services.logs)
        return [shard["range"]["first_key"] for shard in shards if shard["range"]["role"] == "serving"]


class Buckets(Part):
    """The buckets `plain` and `versions`, and `jobs` with the input and output of jobs."""

    KEYS = {"owner": ["--jobs"], "reader": ["--read-only", "--buckets=plain", "--prefixes=files/"],
            "stranger": ["--account=other"], "removed": []}

    def key(self, name):
        return Key(*(self.services.kept / f"{name}.key").read_text().split())

    def create(self):
        for name, flags in self.KEYS.items():
            (self.services.kept / f"{name}.key").write_text(" ".join(self.services.add_key(name, *flags)))
        self.must("key", "rm", "removed")
        self.services.key = self.key("owner")
        s3 = self.services.client()
        for bucket in ("plain", "versions", "jobs"):
            s3.put(bucket).ok()
        self.must("bucket", "quota", "plain", "1GiB")
        for name, text in SETTINGS.items():
            s3.put("versions", text.encode(), query={name: ""}).ok()

    def append(self, name, number):
        """To an object that all changes share."""
        headers = {"x-cairn-append": "true", "x-cairn-producer": name, "x-cairn-sequence": number}
        return self.services.client().put("plain/records", body(f"{name} {number}", 700 * number), headers=headers)

    def change(self, name):
        s3, at = self.services.client(), f"plain/{name}"
        headers = {"content-type": "text/plain", "x-amz-meta-made": name, "x-amz-tagging": f"made={name}"}
        for key, size in {"empty": 0, "inline ä": 100, "block": 4088, "large": MIB + 1, "deleted": 10_000}.items():
            s3.put(f"{at}/{key}", body(f"{name}/{key}", size), headers=headers).ok()
        s3.copy(f"{at}/deleted", f"{at}/copy").ok()
        s3.delete(f"{at}/deleted").ok()
        # More slices than an object's own record holds.
        for number in range(1, 7):
            self.append(name, number).ok()

        upload = s3.begin(f"{at}/parts", {"x-amz-checksum-algorithm": "CRC32"})
        s3.complete(f"{at}/parts", upload, [
            (number, s3.put_part(f"{at}/parts", upload, number, body(name, size)).ok().headers["etag"])
            for number, size in ((1, 5 * MIB), (3, 100))]).ok()
        s3.put_part(f"{at}/open", s3.begin(f"{at}/open", headers), 2, body(f"{name}/open", 20_000)).ok()

        for size in (10, 10_000):
            s3.put("versions/shared", body(name, size), headers=headers).ok()
        s3.put(f"versions/{name}/hidden", body(name, 5000)).ok()
        s3.delete(f"versions/{name}/hidden").ok()

    def read_object(self, path, version):
        s3, query = self.services.client(), {"versionId": version}
        answer = s3.get(path, query=query, headers={"x-amz-checksum-mode": "ENABLED"}).ok()
        headers = {name.lower(): value for name, value in answer.headers.items()}
        tags = s3.get(path, query={**query, "tagging": ""}).ok()
        return [summary(answer.body), {name: headers[name] for name in headers if OBJECT_HEADERS.fullmatch(name)},
                tags.all("TagSet/Tag/Key"), tags.all("TagSet/Tag/Value")]

    def uploads(self):
        """The id of each open upload, by its path."""
        listed = self.services.client().get("plain", query={"uploads": ""}).ok()
        return {f"plain/{key}": upload for key, upload in zip(listed.all("Upload/Key"), listed.all("Upload/UploadId"))}

    def read(self):
        s3, objects, uploads = self.services.client(), {}, {}
        for bucket in s3.get("").ok().all("Buckets/Bucket/Name"):
            listed = s3.get(bucket, query={"versions": ""}).ok()
            for kind in ("Version", "DeleteMarker"):
                for key, version in zip(listed.all(f"{kind}/Key"), listed.all(f"{kind}/VersionId")):
                    path = f"{bucket}/{key}"
                    objects[f"{path} {version}"] = self.read_object(path, version) if kind == "Version" else kind
        for path, upload in self.uploads().items():
            parts = s3.get(path, query={"uploadId": upload}).ok()
            uploads[path] = [upload, *(parts.all(f"Part/{name}") for name in ("PartNumber", "ETag", "Size"))]
        settings = {name: s3.get("versions", query={name: ""}).ok().body.decode() for name in SETTINGS}
        settings["quota"] = re.search(r"(?m)^plain .* (\S+ \S+)$", self.must("bucket", "ls"))[1]
        rights = {name: [client.get("plain/files/block").outcome(), client.get("plain/records").outcome(),
                         client.delete("plain/files/absent").outcome()]
                  for name in self.KEYS for client in [self.services.client(key=self.key(name))]}
        return {"objects": objects, "uploads": uploads, "settings": settings, "rights": rights}


class Jobs(Part):
    def create(self):
        self.services.add_token(self.services.worker)
        self.services.client().put("jobs/words", WORDS).ok()

    def submit(self, name, *options):
        """A word count with two maps and a shipped file. Its part is COUNTS."""
        script = self.services.folder / "map.sh"
        script.write_text("#!/bin/sh\necho reporter:counter:Own,Maps,1 >&2\n"
                          "tr ' ' '\\n' | sed 's/.*/LongValueSum:&\\t1/'\n")
        done = self.services.job("run", "-input", "s3://jobs/words", "-output", f"s3://jobs/{name}", "-files", script,
                                 "-mapper", "map.sh", "-reducer", "aggregate", "-D", f"mapreduce.job.name={name}",
                                 "-D", "mapreduce.input.fileinputformat.split.maxsize=1000", *options)
        assert done.returncode == 0, f"{done}\n{self.services.logs()}"

    def change(self, name):
        self.services.worker.start()
        self.submit(name)
        assert self.services.worker.terminate() == 0

    def read(self):
        """The state and the tasks of each job, by its id."""
        listed = self.services.job("ls")
        assert listed.returncode == 0, listed
        rows = re.findall(r"(?m)^(job_\w+) +(\w+) +(\d+/\d+) +(\d+/\d+)", listed.stdout)
        return {job: row for job, *row in rows}


class Volume(Part):
    """It has users. The link `past` reads it as it was before the first change."""

    KEEP = datetime.timedelta(days=3650)  # the longest history

    def __init__(self, services):
        super().__init__(services)
        self.link, self.past = services.kept / "shop.db", services.kept / "then.db"

    def create(self):
        with briefly_guarded(self.services) as login:
            self.must("volume", "create", "shop", "--closed", f"--keep={self.KEEP.days}d", f"--link={self.link}", login)
        with contextlib.closing(volumes.connect(self.link)) as database:
            database.executescript("create table t(name primary key, value); insert into t values('first', 1)")
        moment = datetime.datetime.now(datetime.UTC)
        self.must("volume", "link", "shop", self.past, f"--at={moment.isoformat()}", "--user=root",
                  f"--password-file={self.link}.password")

    def change(self, name):
        """A commit in several parts, one that sends a few bytes, and one that makes the database shorter."""
        with contextlib.closing(volumes.connect(self.link)) as database:
            for key, size in ((name, 600_000), ("deleted", 50_000)):
                database.execute("insert into t values(?, ?)", (key, body(name, size)))
            database.executescript("delete from t where name = 'deleted'; vacuum;"
                                   "update t set value = value + 1 where name = 'first'")

    def read(self, link=None):
        with contextlib.closing(volumes.connect(link or self.link)) as database:
            assert volumes.one(database, "pragma integrity_check") == "ok"
            return {name: summary(value) if isinstance(value, bytes) else value
                    for name, value in database.execute("select * from t")}


class Pair(Part):
    """The release's example tickets.c. Its log is in the default store, and has a checkpoint."""

    REQUESTS = 4  # of each change

    def create(self):
        shutil.copy(cluster.BINARY.parents[2] / "examples/pair/tickets.c", self.services.release)

    def change(self, name):
        """Returns the tickets: number, random id, the id of the one before, time and request."""
        folder = self.services.folder
        program = compile_c(self.services.release / "tickets.c", folder / "tickets")
        with Copy(folder, self.services.member.client, "tickets", [program], "--save-line=SAVE", "--save-every=3",
                  "--answer-timeout=60s", "--ttl=60s") as copy:
            copy.wait_for_role("primary")
            tickets = [copy.ask(name, key=f"{name} {number}")[1].split() for number in range(self.REQUESTS)]
            copy.process.terminate()
            assert copy.wait() == 0
        (self.services.kept / f"{name}.ticket").write_text(" ".join(tickets[-1]))
        return tickets


class Files(Part):
    """The file system `home`. Only create() works without the right to mount."""

    mount = None

    def root(self):
        self.mount = self.mount or self.services.mount("home")
        return self.mount.path

    def unmount(self):
        assert self.mount.unmount() == 0, self.mount.log_text()
        self.mount = None

    def create(self):
        self.must("fs", "create", "home", "--quota=1GiB")

    @staticmethod
    def write(path, data, at=0):
        with open(os.open(path, os.O_WRONLY | os.O_CREAT, 0o644), "wb", buffering=0) as file:
            os.pwrite(file.fileno(), data, at)
            os.fsync(file.fileno())

    def change(self, name):
        folder = self.root() / name
        (folder / "inner").mkdir(parents=True)
        for file, size in {"empty": 0, "large": 2 * MIB + 1, "cut": 50_000, "gone": 50_000, "small ä": 10}.items():
            self.write(folder / file, body(f"{name}/{file}", size))
        self.write(folder / "large", body("overwritten", 10_000), MIB - 5000)
        self.write(folder / "sparse", b"behind a hole", 3 * MIB)
        os.truncate(folder / "cut", 30_000)
        (folder / "gone").unlink()
        (folder / "cut").rename(folder / "inner/moved")
        os.link(folder / "large", folder / "inner/hard")
        os.symlink("../large", folder / "inner/soft")
        os.mkfifo(folder / "fifo")
        os.mknod(folder / "device", stat.S_IFCHR | 0o600, os.makedev(1, 3))
        for path in (folder / "large", folder / "inner"):
            os.setxattr(path, "user.made", name.encode() + b"\0\xff")
        os.chown(folder / "large", 5, 6)
        os.chmod(folder / "large", 0o2751)
        os.utime(folder / "empty", ns=(1, -10**18))
        # All changes share this file. Its sync also makes the calls above durable.
        shared = self.root() / "shared"
        self.write(shared, body(name, 3000), shared.stat().st_size if shared.exists() else 0)

    @contextlib.contextmanager
    def leaving_a_session(self):
        """The mount has a file lock and a deleted file that is open, and is killed in the end."""
        path = self.root() / "open"
        self.write(path, body("open", 50_000))
        file = os.open(path, os.O_RDWR)
        fcntl.flock(file, fcntl.LOCK_EX)
        path.unlink()
        os.fsync(file)
        yield
        self.mount.kill()
        with contextlib.suppress(OSError):
            os.close(file)

    def read(self):
        found = {}
        for path in sorted(self.root().rglob("*")):
            seen = path.lstat()
            content = (os.readlink(path) if stat.S_ISLNK(seen.st_mode) else
                       summary(path.read_bytes()) if stat.S_ISREG(seen.st_mode) else seen.st_rdev)
            names = [name for name in os.listxattr(path, follow_symlinks=False) if name.startswith("user.")]
            found[str(path.relative_to(self.root()))] = [
                content, stat.filemode(seen.st_mode), seen.st_ino, seen.st_nlink, seen.st_uid, seen.st_gid,
                seen.st_mtime_ns, seen.st_ctime_ns, {name: os.getxattr(path, name).hex() for name in names}]
        return found
