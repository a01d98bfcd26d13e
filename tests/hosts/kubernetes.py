#!/usr/bin/env python3
"""Runs the image and the chart under a real kubelet, and the compose file under real Docker.

It needs root, and changes nothing on its machine. The first run installs Docker from Debian, and Kubernetes from
conda-forge with micromamba. docs/operating/containers.md says what it covers."""

import argparse
import contextlib
import functools
import json
import pathlib
import re
import socket
import ssl
import subprocess
import time
import unittest

import docker_compose
import docker_machine
import holder
import load
from docker_machine import output
from kubernetes_cluster import Kubernetes
from kubernetes_release import CHART, Release, SecureRelease

OLD, NEW = "cairn:old", "cairn:new"
expect = unittest.TestCase()


@contextlib.contextmanager
def under_load(release, may_fail):
    """The clients write from before the block until the cluster is healthy again. No acknowledged write may be lost."""
    if not may_fail:
        release.kubernetes.forget_connections()
    with release.load as writes:
        writes.wait_for_progress()
        for failures in writes.failures.values():
            failures.clear()
        yield
        release.wait_healthy()
        writes.wait_for_progress()
    print(" ", writes.check(), flush=True)
    assert may_fail or not any(writes.failures.values()), list(writes.failures.values())


class Scenarios:
    """They run in this order, and each also runs alone. Most share one release."""
    NAMES = ("default", "upgrade", "roll", "restart", "lose-one", "resize", "lose-two", "restore")

    def __init__(self, kubernetes, package, previous):
        self.kubernetes, self.package, self.previous, self.latest = kubernetes, package, previous, None

    def release(self, kind, namespace, *more):
        self.latest = kind(self.kubernetes, namespace, *more)
        return self.latest

    @functools.cached_property
    def shared(self):
        backups = load.Objects(load.Dialer(lambda: [holder.ADDRESS]), self.kubernetes.s3_key)
        backups.request("PUT", "backups")
        release = self.release(SecureRelease, "shared")
        release.install(image=NEW, backup=release.repository, flags=["--backup-every=30s"])
        release.wait_healthy()
        release.make_load()
        return release

    def default(self):
        """Without further values, the cluster is closed, and keeps its password."""
        release = self.release(Release, "default-values")
        release.install(image=NEW)
        login = release.check_closed()
        release.upgrade(stopDelaySeconds=0)
        assert release.check_closed() == login
        release.remove()

    def upgrade(self):
        """From the previous release: first the chart with all values unchanged, and then the image."""
        release = self.release(Release, "old")
        release.install(self.previous / "chart", image=OLD)
        release.wait_healthy()
        release.key = docker_compose.read_key(release.cairn("key", "add", "load"))
        release.make_load()
        load.until(lambda: release.objects.request("PUT", "load"), "the Service answers")
        with under_load(release, may_fail=True):  # the old pods stop without a delay
            release.upgrade(clusterState="existing")
        with under_load(release, may_fail=True):
            release.upgrade(image=NEW)
        self.lose_one(release)
        # The clients have had no login so far.
        release.upgrade(closed=True)
        release.check_closed()
        release.remove()

    def roll(self):
        release = self.shared
        before = release.runs()
        with under_load(release, may_fail=False):
            release.kubectl("rollout", "restart", "statefulset/cairn")
        assert all(run != before[name] for name, run in release.runs().items())

    def restart(self):
        """All pods stop, and return with new addresses. A mount and a worker must find them again."""
        def addresses():
            return {pod["status"]["podIP"] for pod in release.pods().values()}
        release, node = self.shared, self.kubernetes.node.name
        self.add_worker(release)
        before = addresses()
        with self.mounted(release) as folder, under_load(release, may_fail=True):
            (folder / "before").write_text("before" * 100_000)
            release.kubectl("cordon", node)
            release.kubectl("delete", "pods", "--all")
            release.kubectl("uncordon", node)
            release.wait_healthy()
            (folder / "after").write_text("after" * 100_000)
        assert not before & addresses()
        with self.mounted(release) as folder:
            assert all((folder / name).read_text() == name * 100_000 for name in ("before", "after"))
        assert docker_compose.serves_zookeeper(release.dial)
        self.run_job(release)
        release.upgrade(workers={"count": 0})
        release.kubectl("wait", "--for=delete", "pod/cairn-worker-0", "--timeout=5m")
        release.cairn("node", "rm", "w0", "--yes")

    def add_worker(self, release):
        token = release.kubectl("exec", "cairn-0", "--", "sh", "-ec",
                                'cd /tmp; cairn node add w0 "$@" >&2; cat w0.token', "sh", *release.flags)
        release.add_secret("tokens", {"cairn-worker-0": token})
        release.upgrade(workers={"count": 1, "tokenSecret": "tokens", "tlsSecret": "workers",
                                 "resources": release.values["resources"]})
        release.kubectl("rollout", "status", "statefulset/cairn-worker", "--timeout=5m")
        # Jobs can read the worker's key, so it must not open the peer port.
        member = f"cairn-0.cairn-pods.{release.namespace}.svc.cluster.local"
        for name, outcome in (("pods", contextlib.nullcontext()), ("workers", expect.assertRaises(ssl.SSLError))):
            context = self.kubernetes.authority.ssl_context(name, protocols=[])
            context.maximum_version = ssl.TLSVersion.TLSv1_2  # so a refusal is part of the handshake
            with outcome, socket.create_connection((member, 2380), load.TIMEOUT_S) as link:
                context.wrap_socket(link, server_hostname=member).close()

    def run_job(self, release):
        release.objects.request("PUT", "load/words", b"to\nbe\nor\nnot\nto\nbe\n")
        output(self.package / "cairn", "job", "run", "-input", "s3://load/words", "-output", "s3://load/counted",
               "-mapper", "cat", "-reducer", "uniq", timeout=load.PATIENCE_S, env={
                   "AWS_ENDPOINT_URL": f"https://{release.host}:9000", "AWS_ACCESS_KEY_ID": release.key[0],
                   "AWS_SECRET_ACCESS_KEY": release.key[1], "AWS_REGION": "us-east-1",
                   "AWS_CA_BUNDLE": self.kubernetes.authority.path("ca.pem"), "AWS_EC2_METADATA_DISABLED": "true"})
        assert release.objects.request("GET", "load/counted/part-00000").split() == b"be not or to".split()

    @contextlib.contextmanager
    def mounted(self, release):
        folder = pathlib.Path("/run/home")
        folder.mkdir(exist_ok=True)
        with open(self.kubernetes.folder / "mount.log", "a") as log:
            mount = subprocess.Popen(
                [self.package / "cairn", "mount", "home", folder, "--foreground", "--sync-close",
                 f"--endpoints=https://{release.host}:2379", f"--cacert={self.kubernetes.authority.path('ca.pem')}",
                 f"--user={':'.join(release.login)}"], stderr=log)
        load.until(lambda: mount.poll() is not None or folder.is_mount(), "the file system is mounted")
        assert mount.poll() is None, f"see {log.name}"
        yield folder
        mount.terminate()
        assert mount.wait(load.PATIENCE_S) == 0, f"see {log.name}"

    def lose_one(self, release=None):
        """It is the first pod, which an update would reach last."""
        release = release or self.shared
        ids, runs = release.member_ids(), release.runs()
        with under_load(release, may_fail=True):
            release.lose_volumes("cairn-0")
        assert changed(ids, release.member_ids()) == changed(runs, release.runs()) == {"cairn-0"}

    def resize(self):
        release = self.shared
        runs = release.runs()
        self.kubernetes.add_volumes(4)
        with under_load(release, may_fail=False):
            release.upgrade(members=5)
        assert sorted(release.member_ids()) == [f"cairn-{number}" for number in range(5)]
        # With both replicas gone at once, this store would lose its majority.
        release.cairn("store", "create", "edge", "--members=cairn-2,cairn-3,cairn-4")
        with expect.assertRaisesRegex(load.Refused, "pre-upgrade"):
            release.upgrade(members=3, shrink={"passwordSecret": ""})
        assert len(release.member_ids()) == len(release.pods()) == 5
        with under_load(release, may_fail=True):
            notes = release.upgrade(members=3)
        assert sorted(release.member_ids()) == ["cairn-0", "cairn-1", "cairn-2"]
        with expect.assertRaisesRegex(load.Refused, "data of a removed member"):
            release.upgrade(members=4)
        release.kubectl(*re.search(r"delete pvc .*", notes)[0].split())
        assert release.runs() == runs, "a member that stays has restarted"

    def lose_two(self):
        release = self.shared
        with under_load(release, may_fail=True):
            pass
        # A recovery may lose the latest writes, but the survivor has had time for these.
        mark = release.load.mark()
        with under_load(release, may_fail=True):
            release.lose_volumes("cairn-0", "cairn-1")
            for pod in ("cairn-0", "cairn-1"):
                load.until(lambda: "cairn recover" in release.kubectl("logs", pod), f"{pod} says what to do")
            with expect.assertRaisesRegex(load.Refused, "ended with 3"):
                release.kubectl("exec", "cairn-2", "--", "cairn", "status", *release.flags)
            release.load.rewind(mark)
            release.kubectl("exec", "cairn-2", "--", "sh", "-c", "touch /tmp/recover && kill 1")
            load.until(lambda: release.cairn("objects", "resume"), "the objects are no longer frozen")
        assert len(release.member_ids()) == 3

    def restore(self):
        """Into another namespace, from a backup of the schedule."""
        def newest():
            listed = saved.kubectl("exec", "cairn-0", "--", "cairn", "repository", "ls", "--json",
                                   f"--repository={saved.repository['repository']}",
                                   "--encryption-key-file=/backup-key/backup.key")
            return max((int(each["backup"]) for each in json.loads(listed)["backups"] if each["state"] == "whole"),
                       default=0)
        saved = self.shared
        with saved.load as writes:
            writes.wait_for_progress()
            mark, before = writes.mark(), load.until(newest, "the repository exists")
            # The next backup may have begun already.
            load.until(lambda: newest() >= before + 2, "a later backup is complete")
            number = newest()
            saved.remove()
        release = self.release(SecureRelease, "restored", saved)
        release.install(image=NEW, restore={**saved.repository, "flags": [f"--backup={number}"]})
        load.until(lambda: release.cairn("objects", "resume"), "the objects are no longer frozen")
        release.wait_healthy()
        saved.host, release.load = release.host, saved.load
        release.load.rewind(mark)
        print(" ", release.load.check(), flush=True)
        # The values still ask for a restore, which would now lose the later writes.
        self.lose_one(release)
        assert "restoring nothing" in release.kubectl("logs", "cairn-0", "--container=restore")


def changed(before, after):
    return {name for name in before | after if before.get(name) != after.get(name)}


@contextlib.contextmanager
def step(name):
    print(name, flush=True)
    began = time.monotonic()
    yield
    print(f"  {time.monotonic() - began:.0f} s", flush=True)


def main():
    names = ("compose", *Scenarios.NAMES)
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--package", type=pathlib.Path, required=True, help="a folder that `./x package` has filled")
    parser.add_argument("--previous", type=pathlib.Path, help="the same of the previous release, with its chart")
    parser.add_argument("scenarios", nargs="*", metavar="SCENARIO", help=f"default: all of {', '.join(names)}")
    groups = {"compose": ["compose"], "chart": Scenarios.NAMES, "tls": Scenarios.NAMES}
    parser.add_argument("--only", choices=groups, help="all scenarios of the compose file, or of the chart")
    options = parser.parse_args()
    chosen = set(options.scenarios or groups.get(options.only, names))
    if unknown := chosen - set(names):
        parser.error(f"there is no scenario {unknown.pop()}")
    if "upgrade" in chosen and not options.previous:
        parser.error("the scenario upgrade needs --previous")
    package = options.package.resolve()
    docker_machine.prepare()
    folder = holder.enter("kubernetes")
    print(f"the logs are in {folder}", flush=True)
    images = {NEW: package, **({OLD: options.previous} if "upgrade" in chosen else {})}
    with docker_machine.Docker(folder, "docker", 1) as docker:
        with step("building the images"):
            for tag, source in images.items():
                docker.build(source, tag)
            archive = docker.save(*images)
        if "compose" in chosen:
            with step("compose"):
                docker_compose.check(docker, NEW)
    if chosen == {"compose"}:
        return
    with docker_machine.Machine(folder, "node", 2) as node:
        kubernetes = Kubernetes(folder, node)
        with step("starting Kubernetes"):
            kubernetes.start(package / "cairn", archive)
            kubernetes.helm("lint", "--strict", f"--set=image={NEW},rootSecret=root", CHART)
        scenarios = Scenarios(kubernetes, package, options.previous)
        try:
            for name in filter(chosen.__contains__, Scenarios.NAMES):
                with step(name):
                    getattr(scenarios, name.replace("-", "_"))()
        except Exception:
            if scenarios.latest:
                scenarios.latest.explain()
            raise


if __name__ == "__main__":
    main()
