"""The users of a made-up MinIO, and a table of calls. One test builds their export, and one has MinIO make it."""

import hashlib
import json
import re

from s3_client import Key, b64
from s3_imports import run_with_key

ROOT = "importer"
BUCKETS = ("uploads", "shared", "logs-a", "private")
OBJECTS = ("uploads/a", "uploads/a.jpg", "uploads/secret/a", "shared/home/anna/a", "shared/home/bert/a", "logs-a/a",
           "private/a")


def statement(effect, actions, resources, **more):
    return {"Effect": effect, "Action": [word if ":" in word else f"s3:{word}" for word in actions.split()],
            **({"Resource": [f"arn:aws:s3:::{word}" for word in resources.split()]} if resources else {}), **more}


def policy(*statements):
    return {"Version": "2012-10-17", "Statement": list(statements)}


def allow(*words, **more):
    return statement("Allow", *words, **more)


def deny(*words, **more):
    return statement("Deny", *words, **more)


BUILT_IN = {"readwrite": policy(allow("*", "*")), "readonly": policy(allow("GetBucketLocation GetObject", "*")),
            "writeonly": policy(allow("PutObject", "*")),
            "consoleAdmin": policy(allow("admin:*", ""), allow("kms:*", ""), allow("*", "*"))}
POLICIES = {
    "usual": policy(allow("GetObject PutObject DeleteObject ListBucket", "uploads uploads/*")),
    "whole": policy(allow("*", "uploads/*")),
    "no-secrets": policy(deny("*", "uploads/secret/*")),
    "keep-versions": policy(deny("DeleteObjectVersion", "*")),
    "home": policy(allow("ListBucket", "shared", Condition={"StringLike": {"s3:prefix": ["home/${aws:username}/*"]}}),
                   allow("*Object", "shared/home/${aws:username}/*")),
    "patterns": policy(allow("Get* List*", "logs-*"), allow("GetObjectVersion", "uploads/*.jpg")),
    "most": policy(allow("*", "*"), deny("DeleteObject PutBucketPolicy", "*"), deny("Put* Delete*", "private/*")),
    "nearby": policy(allow("GetObject", "uploads/*", Condition={"IpAddress": {"aws:SourceIp": ["127.0.0.0/8"]}}),
                     allow("GetObject", "private/*", Condition={"IpAddress": {"aws:SourceIp": ["192.0.2.0/24"]}}),
                     deny("GetObject", "uploads/secret/*", Condition={"Bool": {"aws:SecureTransport": ["false"]}})),
    "dated": policy(allow("GetObject", "uploads/*"),
                    allow("PutObject", "uploads/*",
                          Condition={"DateGreaterThan": {"aws:CurrentTime": ["2020-01-01T00:00:00Z"]}}),
                    deny("GetObject", "uploads/secret/*",
                         Condition={"DateLessThan": {"aws:CurrentTime": ["2020-01-01T00:00:00Z"]}})),
    "maker": policy(allow("CreateBucket DeleteBucket", "logs-*"), allow("ListAllMyBuckets", "*"))}
# The policies of each.
USERS = {"app": "usual", "owner": "whole", "careful": "whole,no-secrets,keep-versions", "anna": "", "bert": "usual",
         "viewer": "readonly", "dropper": "writeonly", "admin": "consoleAdmin", "auditor": "patterns",
         "almost": "most", "local": "nearby", "timed": "dated", "builder": "maker", "idle": "", "gone": "readwrite",
         "paused": "readwrite", "root": "usual"}
# The policies and the members of each.
GROUPS = {"staff": ("home", "anna bert"), "team": ("usual,no-secrets", "bert"), "former": ("readonly", "paused")}
# The parent of each service account, and its own policy.
ACCOUNTS = {"app-copy": ("app", None), "app-narrow": ("app", policy(allow("GetObject PutObjectTagging", "*"))),
            "anna-laptop": ("anna", POLICIES["home"]), "owner-narrow": ("owner", POLICIES["usual"]),
            "app-off": ("app", None), "app-ending": ("app", None), "gone-copy": ("gone", None),
            "top-copy": (ROOT, None), "top-narrow": (ROOT, POLICIES["usual"])}
DISABLED, EXPIRING = {"gone", "former", "app-off"}, {"app-ending"}


def key_of(name):
    return Key(name, f"it's #{name}: $ecret")


def fill(s3):
    for bucket in BUCKETS:
        s3.put(bucket)
    s3.put("uploads", b"<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>",
           query={"versioning": ""}).ok()
    for path in OBJECTS:
        s3.put(path, b"a").ok()


def translate_users(cluster, export):
    """Closes the cluster. Returns what the import has printed, and a function that applies its file."""
    folder, password = cluster.folder / "users", cluster.folder / "password"
    password.write_text("secret")
    closed = cluster.change_users("close", "--yes", f"--new-password-file={password}", "--user=root:secret")
    assert closed.returncode == 0, closed.stderr
    moved = run_with_key(cluster, "import-s3", "users", str(export), str(folder), f"--root-user={ROOT}")
    assert moved.returncode == 0, moved.stderr

    def apply(status=0):
        applied = cluster.cairn("apply", str(folder / "users.yml"), "--user=root:secret")
        assert applied.returncode == status, applied.stderr
        return applied.stdout + applied.stderr
    return moved.stdout + moved.stderr, apply


TAGS = "<Tagging><TagSet><Tag><Key>k</Key><Value>v</Value></Tag></TagSet></Tagging>"
NO_UPLOAD, PRIVATE = {"uploadId": "0" * 15 + "1"}, {"x-amz-acl": "private"}
# The method, the query, the body and the headers of each call.
OBJECT_CALLS = {
    "GetObject": ("GET",), "GetObjectVersion": ("GET", {"versionId": "null"}), "PutObject": ("PUT", {}, "a"),
    "GetObjectAttributes": ("GET", {"attributes": ""}, "", {"x-amz-object-attributes": "ETag"}),
    "CopyObject": ("PUT", {}, "", {"x-amz-copy-source": "uploads/secret/a", "x-amz-metadata-directive": "REPLACE"}),
    "GetObjectTagging": ("GET", {"tagging": ""}), "PutObjectTagging": ("PUT", {"tagging": ""}, TAGS),
    "DeleteObjectTagging": ("DELETE", {"tagging": ""}), "GetObjectAcl": ("GET", {"acl": ""}),
    "PutObjectAcl": ("PUT", {"acl": ""}, "", PRIVATE), "GetObjectRetention": ("GET", {"retention": ""}),
    "GetObjectLegalHold": ("GET", {"legal-hold": ""}),
    "PutObjectLegalHold": ("PUT", {"legal-hold": ""}, "<LegalHold><Status>OFF</Status></LegalHold>"),
    "CreateMultipartUpload": ("POST", {"uploads": ""}), "ListParts": ("GET", NO_UPLOAD),
    "AbortMultipartUpload": ("DELETE", NO_UPLOAD), "DeleteObjectVersion": ("DELETE", {"versionId": "null"}),
    "PutTaggedObject": ("PUT", {}, "a", {"x-amz-tagging": "k=v"}), "DeleteObject": ("DELETE",)}
BUCKET_CALLS = {
    "HeadBucket": ("HEAD",), "ListObjects": ("GET", {"list-type": 2}), "ListVersions": ("GET", {"versions": ""}),
    "ListAnna": ("GET", {"prefix": "home/anna/"}), "ListUploads": ("GET", {"uploads": ""}),
    **{f"GetBucket-{name}": ("GET", {name: ""})
       for name in "location versioning tagging lifecycle encryption object-lock notification acl policy".split()},
    "PutBucketTagging": ("PUT", {"tagging": ""}, TAGS), "DeleteBucketLifecycle": ("DELETE", {"lifecycle": ""}),
    "PutBucketVersioning": ("PUT", {"versioning": ""},
                            "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>"),
    "PutBucketPolicy": ("PUT", {"policy": ""}, json.dumps(policy(deny("GetObject", "@/none", Principal={"AWS": "*"})))),
    "DeleteBucketPolicy": ("DELETE", {"policy": ""}), "DeleteBucket": ("DELETE",)}
NEW_BUCKET_CALLS = {"CreateBucket": ("PUT",),
                    "CreateLockedBucket": ("PUT", {}, "", {"x-amz-bucket-object-lock-enabled": "true"})}


def copy_part(s3, root, path):
    upload = root.begin("uploads/a")
    answer = s3.copy(path, "uploads/a", query={"uploadId": upload, "partNumber": 1})
    root.delete("uploads/a", query={"uploadId": upload}).ok()
    return answer


# Other ways to reach an object.
DETOURS = {
    "GetByLink": lambda s3, _, path: s3.send(s3.presign("GET", path)), "UploadPartCopy": copy_part,
    "PostObject": lambda s3, _, path: s3.send(s3.form(path.split("/")[0], {"key": path.split("/", 1)[1]})),
    "DeleteObjects": lambda s3, _, path: s3.delete_keys(path.split("/")[0], path.split("/", 1)[1:])}
CALLS = [*(f"{call} {path}" for path in OBJECTS for call in (*OBJECT_CALLS, *DETOURS)),
         *(f"{call} {bucket}" for bucket in BUCKETS for call in BUCKET_CALLS),
         *(f"ListBuckets {bucket}" for bucket in BUCKETS), *(f"{call} logs-new" for call in NEW_BUCKET_CALLS),
         "ListBuckets any", "GetMissing uploads/none"]


def is_allowed(s3, root, call):
    """Whether the store judges the call, such as "GetObject uploads/a", to be allowed. `root` undoes its harm."""
    name, path = call.split()

    def send(method, query=None, body="", headers=None):
        data = body.replace("@", path).encode()
        headers = {"content-md5": b64(hashlib.md5(data).digest()), **(headers or {})}
        return s3.request(method, path, data, query, headers)
    if name == "ListBuckets":
        listed = s3.get("")
        return listed.status == 200 and path in ("any", *listed.all("Buckets/Bucket/Name"))
    answer = (DETOURS[name](s3, root, path) if name in DETOURS else
              send(*{**OBJECT_CALLS, **BUCKET_CALLS, **NEW_BUCKET_CALLS, "GetMissing": ("GET",)}[name]))
    assert answer.status < 500, f"{call}: {answer}"
    if answer.status >= 400 and not s3.tls:
        s3.close()  # MinIO may close the connection without saying so
    if answer.status == 403 or (answer.status == 200 and b"<Error>" in answer.body):
        return False
    if answer.status < 300 and re.fullmatch("DeleteObject(Version|s)?", name):
        root.put(path, b"a").ok()
    if answer.status < 300 and name in NEW_BUCKET_CALLS:
        root.delete(path).ok()
    return True
