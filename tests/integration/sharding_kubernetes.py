#!/usr/bin/env python3
"""Runs Kubernetes' API server on a sharded store. Clients create, change, list and watch objects while the shards are
split and merged.

The first run installs the server from conda-forge into build/kubernetes, with micromamba.
"""

import argparse
import collections
import concurrent.futures
import http.client
import json
import pathlib
import secrets
import shutil
import subprocess
import sys
import threading
import time

from certificates import Authority, openssl
from cluster import PATIENCE_S, ROOT, Process, free_ports, wait_for
from sharded import ShardedCluster

NAMESPACES = ["blue", "green", "red"]
# The server watches and lists all objects of a kind as one range, which these keys divide.
KEYS = ["/registry/configmaps/green/", "/registry/configmaps/green/w1-5", "/registry/configmaps/red/",
        "/registry/configmaps/blue/w0-3", "/registry/events/", "/registry/namespaces/green", "/registry/pods"]


def installed(packages):
    """`packages` are by the names of their programs. Returns the folder of those."""
    folder = ROOT / "build/kubernetes"
    if missing := [package for program, package in packages.items() if not (folder / "bin" / program).exists()]:
        if shutil.which("micromamba") is None:
            sys.exit("micromamba is missing. Kubernetes is not in Debian, so it comes from conda-forge")
        subprocess.run(["micromamba", "install" if folder.exists() else "create", "--quiet", "--yes",
                        "--prefix", folder, "--override-channels", "--channel", "conda-forge", *missing], check=True)
    return folder / "bin"


class ApiServer(Process):
    """Listens on the loopback address only. Use it as a context."""

    def __init__(self, program, cluster, cached):
        folder, self.port, self.token = cluster.folder, free_ports(1)[0], secrets.token_hex(16)
        authority = Authority(folder / "kubernetes")
        authority.sign("server")
        self.context = authority.ssl_context()
        openssl("genrsa", "-out", "accounts.key", "2048", folder=folder)
        (folder / "tokens").write_text(f"{self.token},admin,1,system:masters\n")
        command = [
            program, "--bind-address=127.0.0.1", "--advertise-address=127.0.0.1", f"--secure-port={self.port}",
            "--endpoint-reconciler-type=none", "--service-cluster-ip-range=10.0.0.0/24",
            f"--etcd-servers={','.join(member.client_url() for member in cluster.members)}",
            "--etcd-compaction-interval=10s", f"--watch-cache={str(cached).lower()}",
            f"--tls-cert-file={authority.path('server.pem')}", f"--tls-private-key-file={authority.path('server.key')}",
            f"--token-auth-file={folder}/tokens", "--authorization-mode=RBAC",
            f"--service-account-key-file={folder}/accounts.key", "--service-account-issuer=https://127.0.0.1",
            f"--service-account-signing-key-file={folder}/accounts.key"]
        super().__init__("kube-apiserver", command, folder / "kube-apiserver.log")

    def __enter__(self):
        self.start()
        return self

    def __exit__(self, kind, value, trace):
        self.kill()
        if kind is not None:
            print(self.log_end(25))

    def ready(self):
        assert self.process.poll() is None, "kube-apiserver has ended"
        try:
            return self.open(self.connect(), "GET", "/readyz").status == 200
        except OSError:
            return False

    def connect(self):
        return http.client.HTTPSConnection("127.0.0.1", self.port, context=self.context, timeout=PATIENCE_S)

    def open(self, connection, method, path, body=None):
        connection.request(method, path, body and json.dumps(body),
                           {"Authorization": f"Bearer {self.token}", "Content-Type": "application/json"})
        return connection.getresponse()

    def ask(self, connection, method, path, body=None, status=(200, 201)):
        response = self.open(connection, method, "/api/v1/" + path, body)
        answer = json.loads(response.read())
        assert response.status in status, f"{method} {path}: {response.status} {answer}"
        return answer

    def list(self, connection):
        """All ConfigMaps in pages: their versions by name, and that of the list."""
        found, rest = {}, ""
        while True:
            page = self.ask(connection, "GET", f"configmaps?labelSelector=test&limit=50&continue={rest}")
            found.update(version_of(each) for each in page["items"])
            rest = page["metadata"].get("continue")
            if not rest:
                return found, int(page["metadata"]["resourceVersion"])


def version_of(thing):
    return thing["metadata"]["name"], int(thing["metadata"]["resourceVersion"])


def write(server, number, ending, counts):
    """Keeps 30 objects of its own. Each list must show exactly what it has written."""
    connection, own = server.connect(), {}
    for step in range(1 << 60):
        if ending.is_set():
            return
        name, space = f"w{number}-{step % 30}", f"namespaces/{NAMESPACES[step % 3]}"
        thing = {"metadata": {"name": name, "labels": {"test": ""}}, "data": {"step": str(step)}}
        if name not in own:
            own.update([version_of(server.ask(connection, "POST", f"{space}/configmaps", thing))])
        elif step % 7 == 0:
            server.ask(connection, "DELETE", f"{space}/configmaps/{name}")
            del own[name]
        else:
            thing["metadata"]["resourceVersion"] = str(own[name])
            own.update([version_of(server.ask(connection, "PUT", f"{space}/configmaps/{name}", thing))])
        counts[f"writes of {number}"] += 1
        if step % 10 == 0:
            if "resourceVersion" in thing["metadata"]:
                server.ask(connection, "PUT", f"{space}/configmaps/{name}", thing, status=[409])
            # Events have leases.
            server.ask(connection, "POST", f"{space}/events", {
                "metadata": {"generateName": "event-"}, "involvedObject": {"namespace": NAMESPACES[step % 3]}})
            listed = server.list(connection)[0]
            assert own == {key: version for key, version in listed.items() if key.startswith(f"w{number}-")}
            counts[f"lists of {number}"] += 1


def run(program, cached, seconds):
    with ShardedCluster(KEYS[:1], election_ms=2000) as cluster, ApiServer(program, cluster, cached) as server:
        wait_for(server.ready, "kube-apiserver is ready")
        connection = server.connect()
        for name in NAMESPACES:
            server.ask(connection, "POST", "namespaces", {"metadata": {"name": name}})
        copy, version = server.list(connection)
        watch = server.open(server.connect(), "GET",
                            f"/api/v1/configmaps?labelSelector=test&watch=1&resourceVersion={version}")
        events = []
        threading.Thread(target=lambda: events.extend(map(json.loads, watch)), daemon=True).start()
        ending, counts = threading.Event(), collections.Counter()
        with concurrent.futures.ThreadPoolExecutor(2) as threads:
            writers = [threads.submit(write, server, number, ending, counts) for number in range(2)]
            try:
                with cluster.resharding(KEYS) as done:
                    until = time.monotonic() + seconds
                    wait_for(lambda: any(w.done() for w in writers) or (len(done) >= 5 and time.monotonic() > until),
                             "the shards have changed five times", seconds + PATIENCE_S)
            finally:
                ending.set()
            for writer in writers:
                writer.result()
        writes, lists = (sum(counts[f"{what} of {number}"] for number in range(2)) for what in ("writes", "lists"))
        wait_for(lambda: len(events) >= writes, "the watch has all events", explain=lambda: str(events[-1:]))
        for event in events:
            name, later = version_of(event["object"])
            assert later > version and (event["type"] == "ADDED") == (name not in copy), event
            copy[name] = version = later
            if event["type"] == "DELETED":
                del copy[name]
        assert (len(events), copy) == (writes, server.list(server.connect())[0])
        print(f"{'with' if cached else 'without'} the watch cache: {writes} writes, {lists} lists and one watch were "
              f"right, during {len(done)} splits and merges")


def main():
    parser = argparse.ArgumentParser(prog="./x endurance --kubernetes", description=__doc__)
    parser.add_argument("--seconds", type=int, default=25, help="of load, in each of the two runs")
    parser.add_argument("--server", type=pathlib.Path, help="a kube-apiserver that you have")
    options = parser.parse_args()
    program = options.server or installed({"kube-apiserver": "kubernetes-server"}) / "kube-apiserver"
    subprocess.run([program, "--version"], check=True)
    for cached in (True, False):
        run(program, cached, options.seconds)


if __name__ == "__main__":
    main()
