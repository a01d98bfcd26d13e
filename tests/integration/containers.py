#!/usr/bin/env python3
"""Checks the Helm chart and the compose file.

Helm installs the chart in a real kube-apiserver, and the real controller makes its pods. No kubelet and no Docker runs
them: their commands run in test hosts, with a new address at each start. Every service must keep its writes.

It needs root. The first run installs Kubernetes, Helm and Compose from conda-forge, with micromamba.
"""

import argparse
import contextlib
import functools
import json
import os
import pathlib
import re
import shutil
import signal
import socket
import ssl
import subprocess
import sys
import tempfile
import time
import unittest

import needs

needs.modules("python3-kazoo", "kazoo")

import mounts
import services
from certificates import Authority
from cluster import PATIENCE_S, ROOT, Cluster, Process, local_cluster, wait_for
from container_hosts import Container, Network, make_volume
from sharding_kubernetes import ApiServer, installed


def output(*command):
    return subprocess.check_output(command, text=True, timeout=PATIENCE_S)


class Kubernetes:
    """A control plane without nodes. It keeps its objects in Cairn."""

    def __init__(self, stack, programs):
        store = stack.enter_context(Cluster(1))
        self.server = server = stack.enter_context(ApiServer(programs / "kube-apiserver", store, True))
        wait_for(server.ready, "kube-apiserver is ready")
        config = store.folder / "kubeconfig"
        config.touch(0o600)
        config.write_text(json.dumps({
            "clusters": [{"name": "a", "cluster": {"server": f"https://127.0.0.1:{server.port}",
                                                   "certificate-authority": "kubernetes/ca.pem"}}],
            "users": [{"name": "a", "user": {"token": server.token}}],
            "contexts": [{"name": "a", "context": {"cluster": "a", "user": "a"}}], "current-context": "a"}))
        self.helm = functools.partial(output, "env", f"HOME={store.folder}", programs / "helm",
                                      f"--kubeconfig={config}")
        self.controller = Process("controller", [
            programs / "kube-controller-manager", f"--kubeconfig={config}", "--controllers=statefulset,serviceaccount",
            "--leader-elect=false", "--secure-port=0"], store.folder / "controller.log")
        self.controller.start()
        stack.callback(self.controller.kill)

    def ask(self, *request):
        with contextlib.closing(self.server.connect()) as connection:
            return self.server.ask(connection, *request, status=(200, 201, 404))


class Containers(services.Everything):
    """Subclasses set `members` and `workers`."""

    def __init__(self):
        super().__init__(limit_s=10 * PATIENCE_S)

    def start(self):
        self.zookeepers = [f"{member.host}:2181" for member in self.members]
        for member in self.members:
            member.start()
        self.wait_ready()

    def wait_ready(self):
        for member in self.members:
            self.wait(lambda: not member.running() or self.is_ready(member), f"ready, {member.name} too")
            assert member.running(), member.log_text()
            self.wait(lambda: member.network.names.get(member.host) == member.address, "in DNS")

    def check(self, kinds, *more_steps):
        with contextlib.ExitStack() as stack:
            used, written = {kind.__name__: kind(self, stack) for kind in kinds}, set()
            for step in (self.wait_ready, self.roll, self.lose_one, self.lose_all, *more_steps):
                times, began = {}, time.monotonic()
                step()
                times["ready"] = time.monotonic() - began
                for service, (write, _) in used.items():
                    began = time.monotonic()
                    write(step.__name__)
                    times[service] = time.monotonic() - began
                written.add(step.__name__)
                self.wait_whole()
                print(f"  {step.__name__}:", ", ".join(f"{what} {s:.0f} s" for what, s in times.items()), flush=True)
            for service, (_, kept) in used.items():
                assert kept(written) == written, f"{service} has lost a write"

    def roll(self):
        for container in (*reversed(self.members), *self.workers):
            assert container.terminate() == 0, container.log_text()
            container.start()
            self.wait_ready()

    def lose(self, containers):
        for container in containers:
            container.kill()
        while self.clients:  # the test's own S3 client would wait for a dead connection
            self.clients.popitem()[1].close()
        for container in containers:
            container.start()
        self.wait_ready()

    def lose_one(self):
        self.lose([self.leader()])

    def lose_all(self):
        self.lose([*self.members, *self.workers])


class Compose(Containers):
    def __init__(self, network, program):
        super().__init__()
        config = output(program, "-f", ROOT / "packaging/compose.yaml", "config", "--format=json")
        self.declared = json.loads(config.replace("$$", "$"))["services"]
        self.members = [Container(name, name, network, self.folder, functools.partial(self.describe, service))
                        for name, service in self.declared.items()]
        self.workers = []

    def describe(self, service):
        return service["command"], service["environment"], {
            volume["target"]: make_volume(self.folder / volume["source"]) for volume in service["volumes"]}

    def is_ready(self, member):
        return member.execute("sh", "-c", self.declared[member.name]["healthcheck"]["test"][1]).returncode == 0


class Release(Containers):
    """Secrets are folders here."""

    def __init__(self, network, kubernetes, namespace, *values):
        super().__init__()
        self.network, self.kubernetes, self.namespace, self.specs = network, kubernetes, namespace, {}
        self.sidecars = {}
        kubernetes.ask("POST", "namespaces", {"metadata": {
            "name": namespace, "labels": {"pod-security.kubernetes.io/enforce": "restricted"}}})
        self.install("image=cairn:test", "workers.count=1", "workers.tokenSecret=tokens", *values)
        self.members = [self.container(f"cairn-{number}") for number in range(3)]
        self.workers = [self.container("cairn-worker-0")]

    def install(self, *values):
        self.kubernetes.helm("upgrade", "--install", "--reuse-values", "cairn", ROOT / "packaging/chart",
                             f"--namespace={self.namespace}", f"--set={','.join(values)}")

    def pod(self, name):
        return wait_for(lambda: self.kubernetes.ask("GET", f"namespaces/{self.namespace}/pods/{name}").get("spec"),
                        f"the pod {name} exists", explain=self.kubernetes.controller.log_text)

    def container(self, name):
        pod = self.pod(name)
        service = self.kubernetes.ask("GET", f"namespaces/{self.namespace}/services/{pod['subdomain']}")["spec"]
        assert service["clusterIP"] == "None" and service["publishNotReadyAddresses"], "DNS would lack the pod"
        return Container(name, f"{pod['hostname']}.{pod['subdomain']}.{self.namespace}.svc.cluster.local",
                         self.network, self.folder, functools.partial(self.describe, name))

    def volume(self, volume):
        name = volume.get("persistentVolumeClaim", {}).get("claimName") or volume.get("secret", {}).get("secretName")
        folder = make_volume(self.folder / (name or tempfile.mkdtemp(dir=self.folder)))
        if "configMap" in volume:
            path = f"namespaces/{self.namespace}/configmaps/{volume['configMap']['name']}"
            for file, text in self.kubernetes.ask("GET", path)["data"].items():
                (folder / file).write_text(text)
        return folder

    def describe(self, name):
        def expand(text):
            return re.sub(r"\$\((\w+)\)", lambda match: variables[match[1]], text)
        pod, variables = self.pod(name), {}
        spec, *self.sidecars[name] = pod["containers"]
        self.specs[name] = spec
        for each in spec["env"]:
            field = each.get("valueFrom", {}).get("fieldRef", {}).get("fieldPath")
            variables[each["name"]] = name if field == "metadata.name" else expand(each["value"])
        volumes = {volume["name"]: self.volume(volume) for volume in pod["volumes"]}
        return (list(map(expand, spec["args"])), variables,
                {mount["mountPath"]: volumes[mount["name"]] for each in pod["containers"]
                 for mount in each["volumeMounts"]})

    def probe(self, member, kind):
        spec = self.specs[member.name]
        get = spec[kind]["httpGet"]
        [port] = [each["containerPort"] for each in spec["ports"] if each["name"] == get["port"]]
        return local_cluster.Server("", [], member.log, f"{member.address}:{port}", "").status(get["path"])

    def is_ready(self, member):
        for kind in ("startupProbe", "livenessProbe"):
            assert self.probe(member, kind) in (None, 200), f"the {kind} would end {member.name}"
        return self.probe(member, "readinessProbe") == 200

    def add_token(self, worker):
        made = self.members[0].execute("sh", "-c", f"cd /tmp && cairn node add {worker.name} >&2 && cat *.token")
        assert made.returncode == 0, made.stderr
        (make_volume(self.folder / "tokens") / worker.name).write_text(made.stdout)

    def apply(self):
        """Runs the second container of each pod, all at once."""
        def passes(member):
            return member.execute(*self.sidecars[member.name][0]["readinessProbe"]["exec"]["command"]).returncode == 0
        assert not any(map(passes, self.members)), "a pod is ready too early"
        with contextlib.ExitStack() as stack:
            for member in self.members:
                sidecar = subprocess.Popen([*member.inside, *self.sidecars[member.name][0]["command"]],
                                           start_new_session=True)
                stack.enter_context(sidecar)
                stack.callback(os.killpg, sidecar.pid, signal.SIGKILL)
            self.wait(lambda: all(map(passes, self.members)), "ready with the file applied")
        assert "declared" in self.members[0].execute("cairn", "bucket", "ls").stdout

    def grow(self):
        peer = f"http://{self.members[0].host.replace('-0.', '-3.')}:2380"
        added = self.etcdctl_until_it_passes("member", "add", "cairn-3", f"--peer-urls={peer}")
        assert added.returncode == 0, added.stderr
        self.install("members=4", "clusterState=existing")
        self.members.append(self.container("cairn-3"))
        self.members[-1].start()
        self.wait_ready()


class TlsRelease(Release):
    def __init__(self, network, kubernetes):
        super().__init__(network, kubernetes, "secure", "tlsSecret=pods", "workers.tlsSecret=workers", "disks.count=2")
        self.authority = authority = Authority(self.folder / "authority")
        for secret in ("pods", "workers"):
            authority.sign(secret, f"DNS:*.cairn-{secret}.secure.svc.cluster.local")
            for source, name in ((f"{secret}.pem", "tls.crt"), (f"{secret}.key", "tls.key"), ("ca.pem", "ca.crt")):
                shutil.copyfile(authority.path(source), make_volume(self.folder / secret) / name)
        self.tls, self.etcdctl_flags = authority.ssl_context(), authority.etcdctl_flags()
        for member in self.members:
            member.client_scheme, member.ssl_context = "https", self.tls

    def pose_as_member(self):
        for secret, expected in (("pods", contextlib.nullcontext()),
                                 ("workers", unittest.TestCase().assertRaises(ssl.SSLError))):
            context, member = self.authority.ssl_context(secret), self.members[0]
            context.maximum_version = ssl.TLSVersion.TLSv1_2  # so a refusal is part of the handshake
            context.set_alpn_protocols([])
            with expected, socket.create_connection((member.address, 2380), PATIENCE_S) as link:
                context.wrap_socket(link, server_hostname=member.host).close()

    def cairn(self, *arguments):
        return super().cairn(*arguments, *self.etcdctl_flags)

    def mount(self, name, at=0):
        return super().mount(name, at, *self.etcdctl_flags)


def main():
    parser = argparse.ArgumentParser(prog="./x endurance --containers", description=__doc__)
    parser.add_argument("--only", choices=["compose", "chart", "tls"])
    only = parser.parse_args().only
    programs = installed({"kube-apiserver": "kubernetes-server", "helm": "kubernetes-helm",
                          "docker-compose": "docker-compose"})
    if why_not := mounts.isolate(more=["--net"]):
        sys.exit(f"No test hosts can be made: {why_not}")
    kinds = (*services.WITHOUT_MOUNTS, services.file_system)
    with tempfile.TemporaryDirectory() as folder, contextlib.ExitStack() as stack:
        network = Network(pathlib.Path(folder))
        kubernetes = None if only == "compose" else Kubernetes(stack, programs)
        if only in (None, "compose"):
            print("the compose file", flush=True)
            with Compose(network, programs / "docker-compose") as cluster:
                cluster.check([kind for kind in kinds if kind is not services.jobs])
        if only in (None, "chart"):
            print("the chart", flush=True)
            kubernetes.helm("lint", "--strict", "--set=image=cairn:test", ROOT / "packaging/chart")
            with Release(network, kubernetes, "plain", "apply.file=buckets: [declared]") as cluster:
                cluster.check(kinds, cluster.apply, cluster.grow)
        if only in (None, "tls"):
            print("the chart with TLS", flush=True)
            with TlsRelease(network, kubernetes) as cluster:
                cluster.pose_as_member()
                cluster.check([services.keys, services.objects, services.jobs, services.file_system])
    print("All services have kept their writes.")


if __name__ == "__main__":
    main()
