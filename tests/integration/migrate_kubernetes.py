#!/usr/bin/env python3
"""Follows docs/operating/kubernetes.md: a real kube-apiserver moves from Debian's etcd to a cluster from `cairn init`.

The first run installs the server from conda-forge into build/kubernetes, with micromamba. It needs root.
"""

import argparse
import contextlib
import json
import os
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile
import types

import mounts
from certificates import Authority
from cluster import BINARY, INHERITED, PATIENCE_S, ROOT, wait_for
from debian_etcd import Etcd
from sharding_kubernetes import ApiServer, installed

PAGE = ROOT / "docs/operating/kubernetes.md"
ETCD_HOST = "10.9.0.9"
MAPS = "namespaces/shop/configmaps"


class Recipe:
    """The page's blocks, with this run's addresses and folders."""

    def __init__(self, folder):
        text = PAGE.read_text(encoding="utf-8").replace("10.0.0.", "10.9.0.").replace("/etc/kubernetes", str(folder))
        blocks = [block for kind, block in re.findall(r"^```(\w*)\n(.*?)^```", text, re.M | re.S) if not kind]
        self.prepare, self.certify, self.try_out, self.migrate, self.flags = blocks
        self.folder, self.own = folder, folder / "pki/cairn"
        self.own.mkdir(parents=True)
        (folder / "bin").mkdir()
        (folder / "bin/cairn").symlink_to(BINARY.resolve())

    def type(self, block, member=None):
        """On a member, or else on the control plane, which has no client file."""
        environment = {**INHERITED, "PATH": f"{self.folder}/bin:{os.environ['PATH']}",
                       "CAIRN_CLIENT_FILE": f"{member.prefix}/etc/cairn/client.yml" if member else os.devnull,
                       "ETCDCTL_COMMAND_TIMEOUT": "60s", "ETCDCTL_DIAL_TIMEOUT": "60s"}
        done = subprocess.run(["bash", "-ec", block], cwd=self.folder, env=environment, stdin=subprocess.DEVNULL,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=3 * PATIENCE_S,
                              check=False)
        print(block + done.stdout, flush=True)
        done.check_returncode()


def start_cairn(folder, stack):
    from trust_test import Machine  # its import leaves the network, which `installed` needs
    members = [Machine(folder, f"m{number}") for number in (1, 2, 3)]
    for member in members:
        if member is members[0]:
            member.must("cairn", "init", *member.flags, endpoints="", cacert="", cert="", key="")
        else:
            member.join(members[0].invite()).check_returncode()
        stack.callback(member.process.kill)
        member.start()
    wait_for(lambda: "can spare 1" in members[0].run("cairn", "status").stdout, "all members vote")
    return members


def start_etcd(folder, stack):
    """With the files that kubeadm gives an API server. Also returns the URL, the CA, the certificate and the key."""
    subprocess.run(["ip", "address", "add", f"{ETCD_HOST}/32", "dev", "lo"], check=True)
    authority = Authority(folder / "pki/etcd")
    for name in ("server", "client"):
        authority.sign(name, hosts=f"IP:{ETCD_HOST}")
    files = [shutil.copy(authority.path(made), folder / "pki" / name) for made, name in (
        ("ca.pem", "etcd/ca.crt"), ("client.pem", "apiserver-etcd-client.crt"),
        ("client.key", "apiserver-etcd-client.key"))]
    etcd = Etcd("etcd", folder)
    etcd.client, etcd.client_scheme = f"{ETCD_HOST}:2379", "https"
    etcd.extra, etcd.ssl_context = authority.server_flags("server"), authority.ssl_context("client")
    stack.callback(etcd.kill)
    etcd.start()
    return etcd, [etcd.client_url(), *files]


def etcdctl(access, *arguments):
    flags = [f"--{flag}={value}" for flag, value in zip(("endpoints", "cacert", "cert", "key"), access)]
    return subprocess.run(["etcdctl", *flags, "--dial-timeout=20s", "--command-timeout=60s", "-wjson", *arguments],
                          env={**INHERITED, "ETCDCTL_API": "3"}, capture_output=True, text=True, check=False)


def contents(access):
    everything = json.loads(etcdctl(access, "get", "", "--prefix").stdout)
    return everything["header"]["revision"], everything["kvs"]


def restart(server, access):
    names = ("--etcd-servers", "--etcd-cafile", "--etcd-certfile", "--etcd-keyfile")
    server.kill()
    server.command = [*(word for word in server.command if not str(word).startswith(names)),
                      *(f"{name}={value}" for name, value in zip(names, access))]
    server.log.write_text("")
    server.start()
    wait_for(server.ready, "kube-apiserver is ready", explain=lambda: server.log_end(25))


def ask(server, *request, **options):
    with contextlib.closing(server.connect()) as connection:
        return server.ask(connection, *request, **options)


def await_write(server, name):
    def written():
        with contextlib.closing(server.connect()) as connection:
            return server.open(connection, "POST", f"/api/v1/{MAPS}", {"metadata": {"name": name}}).status in (201, 409)
    wait_for(written, f"{name} is written", explain=lambda: server.log_end(25))


def check_all_calls(server, access, saved, revision):
    """An API server only logs that a compaction or the status has failed."""
    changed = ask(server, "PUT", f"{MAPS}/before", saved | {"data": {"moved": "yes"}})
    assert revision < int(changed["metadata"]["resourceVersion"]) < revision + 10_000, changed
    ask(server, "PUT", f"{MAPS}/before", saved, status=[409])
    for event in json.loads(etcdctl(access, "get", "/registry/events/shop/", "--prefix").stdout)["kvs"]:
        assert json.loads(etcdctl(access, "lease", "timetolive", f"{event['lease']:x}").stdout)["ttl"] > 0
    ask(server, "POST", "namespaces/shop/events",
        {"metadata": {"name": "after"}, "involvedObject": {"namespace": "shop"}})
    wait_for(lambda: "has been compacted" in etcdctl(access, "get", "x", f"--rev={revision}").stderr,
             "kube-apiserver has compacted", explain=lambda: server.log_end(25), longest_pause_s=2)
    metrics = server.open(server.connect(), "GET", "/metrics").read().decode()
    assert float(re.search(r"^apiserver_storage_size_bytes\S* (\S+)", metrics, re.M)[1]) > 0
    assert "permission denied" not in server.log_text(), server.log_end(25)


def run(program, folder, stack):
    recipe, members = Recipe(folder), start_cairn(folder, stack)
    etcd, old = start_etcd(folder, stack)
    server = ApiServer(program, types.SimpleNamespace(folder=folder, members=[]), cached=True)
    stack.callback(server.kill)
    restart(server, old)
    ask(server, "POST", "namespaces", {"metadata": {"name": "shop"}})
    saved = ask(server, "POST", MAPS, {"metadata": {"name": "before"}})
    ask(server, "POST", "namespaces/shop/events",
        {"metadata": {"name": "before"}, "involvedObject": {"namespace": "shop"}})

    recipe.type(recipe.prepare, members[0])
    for name in ("password", "ca.pem"):
        shutil.move(folder / name, recipe.own)
    recipe.type(recipe.certify)
    recipe.type(recipe.try_out)
    recipe.type(recipe.migrate, members[0])
    new = [line.partition("=")[2] for line in recipe.flags.splitlines()]
    revision, keys = contents(old)
    assert contents(new) == (revision, keys), "the store differs from etcd"
    etcd.kill()
    restart(server, new)
    check_all_calls(server, new, saved, revision)
    print(f"{len(keys)} keys have moved, and kube-apiserver goes on from revision {revision}", flush=True)

    recipe.type("cairn ca replace --yes\n", members[0])
    recipe.type(recipe.certify)
    members[0].process.kill()
    await_write(server, "later")
    print("it goes on without a restart, after new CAs and the loss of a member")


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--server", type=pathlib.Path, help="a kube-apiserver to use instead")
    options, _ = parser.parse_known_args()
    program = options.server or installed({"kube-apiserver": "kubernetes-server"}) / "kube-apiserver"
    if obstacle := mounts.isolate(more=["--net"]):
        return print(f"{PAGE.name} is not tried, because {obstacle}", file=sys.stderr)
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    with tempfile.TemporaryDirectory(prefix="cairn-kubernetes-") as folder, contextlib.ExitStack() as stack:
        run(program, pathlib.Path(folder), stack)


if __name__ == "__main__":
    main()
