#!/usr/bin/env python3
"""Moves a real MinIO with its users, groups, policies and quotas. Each key then makes a table of calls on both sides.

`./x engines` runs this; by itself it takes the paths of minio and mc."""

import contextlib
import datetime
import json
import re
import subprocess
import sys

from cluster import PATIENCE_S
from minio_users import (ACCOUNTS, CALLS, DISABLED, EXPIRING, GROUPS, POLICIES, USERS, fill, is_allowed, key_of,
                         translate_users)
from s3_client import Client
from s3_cluster import STEADY_MS, S3Cluster
from s3_imports import run_with_key
from s3_minio import minio
from s3_tools import QUIET

# Each matches "KEY CALL PATH" of calls that only MinIO allows. No call may be allowed only by Cairn.
EXCEPTIONS = {
    r"app-ending .*": "a key that would expire is left out",
    r"timed (Put(Tagged)?Object|PostObject|CopyObject|CreateMultipartUpload|UploadPartCopy) uploads/.*":
        "an Allow with a condition on dates is left out",
    r"timed (GetObject|GetObjectVersion|GetByLink) uploads/secret/a": "a Deny with a condition on dates always applies",
    r"auditor GetBucket-policy logs-a": "to read a bucket's policy needs readwrite",
    r"builder ListBuckets (?!any).*": "a key sees only the buckets that it may list or locate",
}


def add_users(mc, folder):
    def written(document):
        (folder / "policy.json").write_text(json.dumps(document))
        return folder / "policy.json"
    for name, document in POLICIES.items():
        mc("admin", "policy", "create", "old", name, written(document))
    for name in USERS:
        mc("admin", "user", "add", "old", *key_of(name))
    for name, (_, members) in GROUPS.items():
        mc("admin", "group", "add", "old", name, *members.split())
    for kind, attached in (("user", USERS), ("group", {name: group[0] for name, group in GROUPS.items()})):
        for name, policies in attached.items():
            if policies:
                mc("admin", "policy", "attach", "old", *policies.split(","), f"--{kind}={name}")
    for name, (parent, own) in ACCOUNTS.items():
        mc("admin", "user", "svcacct", "add", "old", parent, f"--access-key={name}",
           f"--secret-key={key_of(name).secret}", *([f"--policy={written(own)}"] if own else []),
           *([f"--expiry={datetime.date.today() + datetime.timedelta(30)}"] if name in EXPIRING else []))
    for name in DISABLED:
        kind = ["user"] if name in USERS else ["group"] if name in GROUPS else ["user", "svcacct"]
        mc("admin", *kind, "disable", "old", name)


def allowed_calls(root):
    allowed = set()
    for name in (*USERS, *ACCOUNTS):
        with contextlib.closing(Client(root.address, key_of(name), root.tls)) as s3:
            allowed.update(f"{name} {call}" for call in CALLS if is_allowed(s3, root, call))
    return allowed


def compare_users(program, mc_program):
    # Without TLS on both sides, because a policy asks for that.
    with S3Cluster(1, election_ms=STEADY_MS, production=False) as cluster, minio(program, cluster.folder) as source:
        def mc(*words):
            subprocess.run([mc_program, "--quiet", *words], cwd=cluster.folder, stdout=subprocess.DEVNULL, check=True,
                           timeout=PATIENCE_S, stdin=subprocess.DEVNULL,
                           env={**QUIET, "HOME": str(cluster.folder), "PATH": "/usr/bin:/bin",
                                "MC_HOST_old": f"http://{source.key.id}:{source.key.secret}@{source.address}"})
        fill(source)
        add_users(mc, cluster.folder)
        mc("quota", "set", "old/uploads", "--size=200MiB")
        mc("admin", "cluster", "iam", "export", "old")

        done = run_with_key(cluster, "import-s3", "finish", f"http://{source.address}", source_key=source.key)
        assert done.returncode == 0, done.stdout + done.stderr
        listed = cluster.cairn("bucket", "ls").stdout
        assert re.findall(r"^(\S+) .* 200(?:\.0)? MiB$", listed, re.M) == ["uploads"], listed
        told, apply = translate_users(cluster, cluster.folder / "old-iam-info.zip")
        print(done.stderr + told)
        apply()
        before, after = allowed_calls(source), allowed_calls(cluster.client())

    assert after <= before, f"only Cairn allows {sorted(after - before)}"
    unexplained = lost = before - after
    for pattern, why in EXCEPTIONS.items():
        explained = {call for call in lost if re.fullmatch(pattern, call)}
        assert explained, f"this is no exception: {pattern}"
        print(f"  {len(explained)} calls are refused only here: {why}")
        unexplained = unexplained - explained
    assert not unexplained, f"only MinIO allows {sorted(unexplained)}"
    print(f"{len(USERS) + len(ACCOUNTS)} keys made {len(CALLS)} calls each; MinIO allows {len(before)}, "
          f"and Cairn {len(after)} of those and no other")


if __name__ == "__main__":
    compare_users(*sys.argv[1:])
