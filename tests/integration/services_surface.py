"""What a member with all services offers beyond surface.py: results of commands, S3's operations, Cairn's own gRPC
methods, ZooKeeper's pages, and the names in the status and the metrics."""

import hashlib
import json
import re
import urllib.request
import xml.etree.ElementTree as ElementTree

import surface
from cluster import PATIENCE_S, WITH_ZOOKEEPER, free_ports, run_cairn, wait_for
from s3_client import b64
from s3_cluster import S3Cluster, aws_environment

# These run in this order, and each depends on those before it. DIR is the cluster's folder.
COMMANDS = """
store create shop --quota=1GiB --copies=1
store create shop
store create Shop
store quota shop none
store move shop --members=m1
store balance shop on
store create shards --sharded --split-at=m
store balance shards off
store split shards c
store merge shards c
store status none
store rm shop
store ls
volume create sql --keep=7d --link=DIR/sql.db
volume link sql DIR/stale.db --max-stale=1s
volume keep sql 12h
volume keep sql 1s
volume quota sql 1GiB
volume ls
volume rm none --yes
fs create home --quota=1GiB
fs create home
fs create gone
fs rm gone
fs quota home none
fs evict home 7
fs fsck home
fs disarm home
fs ls
key add other --account=other --read-only --buckets=photos --prefixes=a/
key add other
key add
key ls
key rm other
bucket quota photos 1GiB
bucket quota none 1GiB
bucket ls
disk drain m1
disk rm m1 /none
disk ls
node add w1 --token=DIR/w1.token
node rm m1
node ls
objects check --quick --delete-orphans
objects resume
objects disarm
backup DIR/backup.cairn
store create copy --from=DIR/backup.cairn --from-store=shop
store rm copy --yes
raft
store create later
store shard later m
volume status sql
fs status home
fs subtree home:/anna --quota=1GiB --owner=1000:1000
fs subtrees home
fs snapshot home monday
fs snapshots home
fs clone home@monday cloned
fs schedule home --keep=daily=7
fs rm cloned --yes
key status jobs
bucket status photos
disk status m1
node tokens
objects coding
objects coding 2+3
objects rotate-key
user add anna --new-password-file=DIR/words
user grant anna read fs:home bucket:photos/a
user status anna
user ls
user revoke anna fs:home
backup --repository=DIR/backups
store create saved --from-store=shards --repository=DIR/backups
store rm saved --yes
""".strip().splitlines()

# These take no --endpoints, or take them before their last words. AT is that flag.
OTHER_COMMANDS = """
restore DIR/backup.cairn --data-dir=DIR/restored
restore DIR/backup.cairn --data-dir=DIR/one --store=shop
run --lock=job --ttl=1m AT -- false
run --lock=job AT -- no-such-program
run AT -- true
pair name AT -- no-such-program
pair AT
mount home AT
worker --check --isolation=none
worker --slots=0
data-node --token=DIR/w1.token
job run -input DIR/words -output DIR/counts -mapper cat -reducer uniq -numReduceTasks 2
job run -input DIR/words -output DIR/counts
job run -input DIR/words -output DIR/other -mapper false
job run -input DIR/none -output DIR/other
job run -input DIR/words -output DIR/other -D mapreduce.task.timeout=long
job run -input s3://photos/a -output s3://photos/counts -background
job run -input s3://photos/a -output s3://none/counts
job ls
job ls 1
job log 1
job kill 2
objects append s3://photos/lines
objects append photos
repository ls --repository=DIR/backups
repository status --repository=DIR/backups
repository check --repository=DIR/backups
repository prune --repository=DIR/backups --keep=last=1 --yes
restore --repository=DIR/backups --data-dir=DIR/from-repository
hadoop fs -ls s3://photos
hadoop fs -ls s3://photos/none
""".strip().splitlines()

# The methods that no file in proto/cairn has. The release's commands, workers, nodes, mounts and SQLite call them.
METHODS = [f"/cairnpb.{service}/{method}" for service, methods in {
    "Objects": "Read Write Figures Resume Drain RemoveDisks Check Disarm Token AddKey ChangeTokens Coding Release "
               "Restore RotateKey Tokens",
    "Mount": "Operate Gateways Fill LostFiles", "Volume": "Session Keep", "Audit": "Strangers",
    "Backup": "Done Plan Read", "Blocks": "Hold List Read Refill", "Jobs": "Inquire Kill",
    "Join": "Authority Invite Redeem Renew", "Users": "GetClosed ListPasswordless SetClosed",
}.items() for method in methods.split()]

TAGS = "<Tagging><TagSet><Tag><Key>a</Key><Value>b</Value></Tag></TagSet></Tagging>"
RECORD = {"x-cairn-append": "true", "x-cairn-producer": "p", "x-cairn-sequence": "1"}
# Method, path with query, body and headers. UPLOAD is the last upload's id. Add new ones at the end.
S3 = [
    ("PUT", "photos"), ("HEAD", "photos"), ("GET", ""), ("GET", "photos?location"), ("GET", "photos?acl"),
    ("PUT", "photos/a", "a" * 5000, {"x-amz-meta-a": "b"}), ("PUT", "photos/a", "", {"if-none-match": "*"}),
    ("GET", "photos/a"), ("HEAD", "photos/a", "", {"x-amz-checksum-mode": "ENABLED"}), ("GET", "photos/none"),
    ("GET", "photos/a", "", {"range": "bytes=1-2"}), ("GET", "photos/a?acl"),
    ("GET", "photos/a?attributes", "", {"x-amz-object-attributes": "ETag,Checksum,ObjectSize,StorageClass"}),
    ("PUT", "photos/b/c", "", {"x-amz-copy-source": "photos/a"}),
    ("PUT", "photos/b/c", "more", {"x-amz-write-offset-bytes": "5000"}), ("PUT", "photos/log", "line", RECORD),
    ("GET", "photos?delimiter=/&max-keys=2"), ("GET", "photos?list-type=2&delimiter=/&max-keys=2"),
    ("PUT", "photos/a?tagging", TAGS), ("GET", "photos/a?tagging"), ("DELETE", "photos/a?tagging"),
    ("POST", "photos/parts?uploads"), ("PUT", "photos/parts?uploadId=UPLOAD&partNumber=1", "part"),
    ("PUT", "photos/parts?uploadId=UPLOAD&partNumber=2", "", {"x-amz-copy-source": "photos/a"}),
    ("GET", "photos/parts?uploadId=UPLOAD"), ("GET", "photos?uploads"),
    ("POST", "photos/parts?uploadId=UPLOAD", "<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>"
     f"{hashlib.md5(b'part').hexdigest()}</ETag></Part></CompleteMultipartUpload>"),
    ("POST", "photos/aborted?uploads"), ("DELETE", "photos/aborted?uploadId=UPLOAD"),
    ("POST", "photos?delete", "<Delete><Object><Key>parts</Key></Object></Delete>"), ("DELETE", "photos"),
    ("PUT", "old"), ("PUT", "old?versioning", "<VersioningConfiguration><Status>Enabled</Status>"
                     "</VersioningConfiguration>"),
    ("GET", "old?versioning"), ("PUT", "old/a", "a"), ("DELETE", "old/a"), ("GET", "old?versions"),
    ("PUT", "old?tagging", TAGS), ("GET", "old?tagging"), ("DELETE", "old?tagging"),
    ("PUT", "old?lifecycle", "<LifecycleConfiguration><Rule><Status>Enabled</Status><Filter/><Expiration><Days>9</Days>"
     "</Expiration></Rule></LifecycleConfiguration>"), ("GET", "old?lifecycle"), ("DELETE", "old?lifecycle"),
    ("PUT", "old?cors", "<CORSConfiguration><CORSRule><AllowedOrigin>*</AllowedOrigin><AllowedMethod>GET"
     "</AllowedMethod></CORSRule></CORSConfiguration>"), ("GET", "old?cors"),
    ("OPTIONS", "old/a", "", {"origin": "https://a.example", "access-control-request-method": "GET"}),
    ("DELETE", "old?cors"), ("PUT", "gone"), ("DELETE", "gone"),
    ("GET", "_cairn/"), ("GET", "_cairn/health"), ("GET", "_cairn/jobs"),
    ("PUT", "old?policy", '{"Version": "2012-10-17", "Statement": [{"Effect": "Allow", "Principal": "*", '
     '"Action": "s3:GetObject", "Resource": "arn:aws:s3:::old/*"}]}'), ("GET", "old?policy"), ("DELETE", "old?policy"),
    ("PUT", "locked", "", {"x-amz-bucket-object-lock-enabled": "true"}), ("GET", "locked?object-lock"),
    ("PUT", "locked/a", "a", {"x-amz-object-lock-legal-hold": "ON", "x-amz-object-lock-mode": "GOVERNANCE",
                              "x-amz-object-lock-retain-until-date": "2100-01-01T00:00:00Z"}),
    ("HEAD", "locked/a"), ("GET", "locked/a?retention"), ("GET", "locked/a?legal-hold"),
]


def there(names):
    return {name: "there" for name in names}


def paths_in(value, path=""):
    """The names in a JSON value. Unlike its types, they do not depend on the moment."""
    if isinstance(value, dict):
        return {each for name in value for each in {f"{path}/{name}"} | paths_in(value[name], f"{path}/{name}")}
    return {each for element in value for each in paths_in(element, path)} if isinstance(value, list) else set()


def as_json(element):
    return [{child.tag.rpartition("}")[2]: as_json(child)} for child in element]


class Services(S3Cluster):
    def __init__(self):
        self.mount_port, zookeeper, self.admin_port = free_ports(3)
        with_zookeeper = [f"--listen-zookeeper-urls=127.0.0.1:{zookeeper}",
                          f"--listen-zookeeper-admin-urls=http://127.0.0.1:{self.admin_port}"]
        super().__init__(size=1, extra=[f"--listen-mount-urls=http://127.0.0.1:{self.mount_port}",
                                        *(with_zookeeper if WITH_ZOOKEEPER else [])])
        self.member = self.members[0]

    def operations(self):
        """The status of each request, with the names of its answer's headers and elements."""
        found, upload = {}, ""
        for number, (method, target, *more) in enumerate(S3):
            body, headers = *more, *("", {})[len(more):]
            path, _, query = target.replace("UPLOAD", upload).partition("?")
            query = dict(word.partition("=")[::2] for word in query.split("&") if word)
            digest = {"content-md5": b64(hashlib.md5(body.encode()).digest())} if body else {}
            answer = self.client().request(method, path, body.encode(), query, headers | digest)
            is_xml = answer.body.startswith(b"<?xml")
            upload = is_xml and answer.one("UploadId") or upload
            found[f"{number} {method} /{target}"] = {
                "outcome": answer.outcome(), **there(sorted(name.lower() for name in answer.headers)),
                **there(sorted(paths_in(as_json(ElementTree.fromstring(answer.body)))) if is_xml else [])}
        return found

    def results(self):
        """The exit status of each command, with the columns of its table."""
        (self.folder / "words").write_text("b\na\n")
        environment = {**aws_environment(self.key, self.folder), "AWS_ENDPOINT_URL": self.url(),
                       "TMPDIR": str(self.folder)}
        found = {}
        for line in [*(f"{line} AT" for line in COMMANDS), *OTHER_COMMANDS]:
            filled = line.replace(" AT", f" --endpoints={self.member.client} --command-timeout=60s")
            done = run_cairn(*(word.replace("DIR", str(self.folder)) for word in filled.split()),
                             environment=environment)
            head = re.match(r"[A-Z ]+(?=\n)", done.stdout)
            assert line not in found, "two commands are equal"
            found[line] = {"status": done.returncode, **there(head[0].split() if head else [])}
        return found

    def page(self, path):
        with urllib.request.urlopen(f"http://127.0.0.1:{self.admin_port}/commands{path}", timeout=PATIENCE_S) as answer:
            return json.load(answer)

    def pages(self):
        """The fields of ZooKeeper's admin pages that only show figures."""
        wait_for(lambda: self.page("/srvr").get("node_count"), "ZooKeeper's store serves", explain=self.logs)
        names = set(self.page("")["commands"]) - {"snapshot", "restore", "shed_connections"}
        return {name: there(self.page(f"/{name}")) for name in sorted(names)}

    def figures(self):
        """These are whole only a moment after read()."""
        shown = {f"GET {path}": self.member.get(path)[1] for path in ("/status/report", "/status/history")}
        shown |= {line: self.cairn(*line.split()).stdout
                  for line in ("status --json", "store ls --json", "store status shards --json", "volume ls --json",
                               *(f"{noun} ls --json" for noun in ("bucket", "disk", "fs", "key", "node", "user")))}
        fields = {name: there(sorted(paths_in(json.loads(text or "{}")))) for name, text in shown.items()}
        return {"figures": {**surface.metrics(self.member), **fields}}

    def read(self):
        self.key = self.add_key("jobs", "--jobs")
        found = {"S3": self.operations(), "results": self.results(),
                 "ZooKeeper's pages": self.pages() if WITH_ZOOKEEPER else {},
                 "routes of the status": {path: self.member.get(path)[0] for path in ("/", "/status", "/status/")}}
        served = {method: surface.call(self.member, method) for method in (*surface.methods("cairn"), *METHODS)}
        # What an empty message means is not promised.
        found["own methods"] = there(method for method, status in served.items() if status != surface.MISSING)
        return found | self.figures()
