#!/usr/bin/env python3
"""Makes the same changes in Cairn and in a real MinIO, and compares what a webhook, a stream and mc get.

`./x engines` runs this; by itself it takes the paths of minio and mc.
"""

import json
import re
import subprocess
import sys

from cluster import PATIENCE_S, Lines, wait_for
from s3_cluster import STEADY_MS, S3Cluster, aws_environment
from s3_events import Receiver, Stream, change_in_every_way
from s3_minio import minio
from s3_tools import QUIET

ARN = "arn:minio:sqs::hook:webhook"
TIME = r"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}Z"
# Of these fields only the form can be equal.
FORMS = {"eventTime": TIME, "time": TIME, "sequencer": "[0-9A-F]{16}", "versionId": r"\S+", "responseElements": "{.*}"}


def comparable(value, s3):
    if isinstance(value, dict):
        return {name: bool(re.fullmatch(FORMS[name], str(field))) if name in FORMS else comparable(field, s3)
                for name, field in value.items()}
    if isinstance(value, list):
        return [comparable(item, s3) for item in value]
    return value.replace(s3.key.id, "KEY").replace(s3.address, "HOST") if isinstance(value, str) else value


class Mc:
    """Its configuration has only the alias `s`."""

    def __init__(self, program, s3, folder):
        folder.mkdir()
        alias = {"url": f"http://{s3.address}", "accessKey": s3.key.id, "secretKey": s3.key.secret, "api": "S3v4",
                 "path": "on"}
        (folder / "config.json").write_text(json.dumps({"version": "10", "aliases": {"s": alias}}))
        self.command = [program, "--json", f"--config-dir={folder}"]
        self.environment = {**aws_environment(s3.key, folder), **QUIET}

    def run(self, *arguments):
        done = subprocess.run([*self.command, *arguments], env=self.environment, capture_output=True, text=True,
                              timeout=PATIENCE_S, check=False)
        assert done.returncode == 0, f"mc {arguments}: {done.stdout}{done.stderr}"
        return [json.loads(line) for line in done.stdout.splitlines()]

    def start(self, *arguments):
        return Lines([*self.command, *arguments], self.environment)


def observe(s3, mc, receiver):
    """Each change waits for the event of the last, because MinIO keeps no order."""
    def watched():
        return [json.loads(line) for line in list(watch.lines) if "/probe" not in line]
    s3.put("probe").ok()
    s3.put("plain").ok()
    with Stream(s3, "", "s3:BucketCreated:*") as stream:
        s3.put("locked", headers={"x-amz-bucket-object-lock-enabled": "true"}).ok()
        streamed = [stream.next()]
    mc.run("event", "add", "s/plain", ARN, "--event=put,delete")
    mc.run("event", "add", "s/locked", ARN, "--event=put,delete", "--prefix=k")
    with (mc.start("watch", "s", "--events=put,delete") as watch, Stream(s3, "") as created,
          Stream(s3, "", "s3:ObjectRemoved:*") as removed):
        watch.wait_for(lambda lines: lines or not (s3.put("probe/k").ok() and created.next()), "mc listens")
        for count, (name, _) in enumerate(change_in_every_way(s3, "plain", "locked"), 1):
            streamed.append((created if "Created:" in name else removed).next())
            wait_for(lambda n=count: len(receiver.bodies) == len(watched()) == n, name, explain=lambda: str(watched()))
    mc.run("event", "rm", "s/plain", "--force")
    mc.run("event", "add", "s/probe", ARN, "--suffix=.jpg")
    rules = [mc.run("event", "ls", f"s/{bucket}") for bucket in ("plain", "locked", "probe")]
    return comparable({"webhook": [*receiver.bodies, *receiver.last_head], "stream": streamed, "mc watch": watched(),
                       "mc event": rules}, s3)


def mirror(s3, mc):
    s3.put("mirror").ok()
    with mc.start("mirror", "--watch", "--remove", "--overwrite", "s/plain", "s/mirror") as running:
        def wait_equal():
            running.wait_for(lambda _: s3.keys("mirror") == s3.keys("plain"), "the mirror is equal")
        wait_equal()
        running.wait_for(lambda _: s3.put("plain/probe").ok() and s3.head("mirror/probe").status == 200, "mc listens")
        s3.put("plain/new/a b+c", b"new").ok()
        s3.delete("plain/form").ok()
        wait_equal()
        assert s3.read("mirror/new/a b+c") == b"new"
        # If its stream fails, mc lists the buckets again, and gets the same result.
        assert all(json.loads(line)["status"] == "success" for line in running.lines), running.lines


def compare_events(minio_program, mc_program):
    with S3Cluster(election_ms=STEADY_MS) as cluster, Receiver() as ours, Receiver() as theirs:
        variables = {f"MINIO_NOTIFY_WEBHOOK_{name}_hook": value
                     for name, value in (("ENABLE", "on"), ("ENDPOINT", theirs.url), ("AUTH_TOKEN", "secret"))}
        with minio(minio_program, cluster.folder, **variables) as s3:
            expected = observe(s3, Mc(mc_program, s3, cluster.folder / "their-mc"), theirs)
        # MinIO forgets who has signed a form. Cairn must name the key there too.
        expected = json.loads(json.dumps(expected).replace('"principalId": ""', '"principalId": "KEY"'))
        (cluster.folder / "token").write_text("secret")
        cluster.wait_shown(ARN, "webhook", "create", "hook", ours.url, f"--token-file={cluster.folder}/token")
        mc = Mc(mc_program, cluster.client(cluster.members[1]), cluster.folder / "our-mc")
        for name, records in observe(cluster.client(cluster.members[1]), mc, ours).items():
            for got, wanted in zip(records, expected[name], strict=True):
                assert got == wanted, f"{name}:\nCairn: {got}\nMinIO: {wanted}"
            print(f"{name}: {len(records)} results equal MinIO's")
        mirror(cluster.client(), mc)
        print("mc mirror --watch works")


if __name__ == "__main__":
    compare_events(*sys.argv[1:])
