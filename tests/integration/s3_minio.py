#!/usr/bin/env python3
"""Imports from a real MinIO. `./x engines` runs this; by itself it takes the path of that program."""

import contextlib
import subprocess
import sys

from cluster import free_ports, wait_for
from s3_client import BROKEN, Client, Key, b64
from s3_cluster import STEADY_MS, S3Cluster
from s3_imports import import_through_kills, run_with_key

KEY = Key("importer", "not-a-real-secret")


@contextlib.contextmanager
def minio(program, folder, **variables):
    """Gives a client. The server talks to no other host."""
    def serves():
        with contextlib.suppress(*BROKEN):
            return client.get("").status == 200
    client = Client(f"127.0.0.1:{free_ports(1)[0]}", KEY)
    environment = {"HOME": str(folder), "MINIO_ROOT_USER": KEY.id, "MINIO_ROOT_PASSWORD": KEY.secret,
                   "MINIO_KMS_SECRET_KEY": f"test:{b64(bytes(32))}",
                   "MINIO_UPDATE": "off", "MINIO_BROWSER": "off", "MINIO_CALLHOME_ENABLE": "off", **variables}
    with subprocess.Popen([program, "server", "--quiet", "--address", client.address, folder / "minio"],
                          env=environment) as server:
        try:
            wait_for(serves, "MinIO serves")
            yield client
        finally:
            client.close()
            server.kill()


def import_from_minio(program):
    with S3Cluster(election_ms=STEADY_MS) as cluster, minio(program, cluster.folder) as source:
        print(import_through_kills(source, cluster) + "the import from MinIO is equal")
        source.put("secret").ok()
        for key, body in (("folder/", b""), ("k", b"bytes")):
            source.put(f"secret/{key}", body, headers={"x-amz-server-side-encryption": "AES256"}).ok()
        for flags, text in (([], "--master-key-file"), (["--skip=encryption"], "equal, 2 versions")):
            done = run_with_key(cluster, "import-s3", f"http://{source.address}", *flags, source_key=source.key)
            assert text in done.stdout + done.stderr, done.stdout + done.stderr


if __name__ == "__main__":
    import_from_minio(sys.argv[1])
