"""A release of the chart in a namespace of its own, with clients that use it through its Service."""

import json
import secrets
import unittest
from base64 import b64decode

import base
import holder
import load

CHART = base.ROOT / "packaging/chart"
ONE_NODE = {"spreadBy": "", "resources": {"requests": {"cpu": "10m", "memory": "100Mi"}}}
DECLARED = """
closed: {root-password-file: /secrets/root.password}
buckets: [load]
file-systems: [home]
keys: {load: {secret-file: /secrets/load.secret, user: root, jobs: true}}
"""


class Release:
    """Without TLS. Its values are all known to the chart of 0.4.0."""

    def __init__(self, kubernetes, namespace):
        self.kubernetes, self.namespace, self.members = kubernetes, namespace, 3
        self.host, self.key = f"cairn.{namespace}.svc.cluster.local", ("load", secrets.token_hex(16))
        self.values, self.tls, self.login, self.flags = dict(ONE_NODE), None, None, []
        kubernetes.create({"apiVersion": "v1", "kind": "Namespace", "metadata": {
            "name": namespace, "labels": {"pod-security.kubernetes.io/enforce": "restricted"}}})
        self.dial = load.Dialer(lambda: [self.host], lambda: self.tls)

    def kubectl(self, *arguments, **options):
        return self.kubernetes.kubectl(f"--namespace={self.namespace}", *arguments, **options)

    def helm(self, *arguments, **options):
        return self.kubernetes.helm(f"--namespace={self.namespace}", *arguments, **options)

    def get(self, *what):
        return json.loads(self.kubectl("get", "--output=json", *what))

    def cairn(self, *arguments, pod="cairn-0"):
        return self.kubectl("exec", pod, "--", "cairn", *arguments, *self.flags)

    def add_secret(self, name, entries):
        self.kubernetes.create({"apiVersion": "v1", "kind": "Secret", "stringData": entries,
                                "metadata": {"name": name, "namespace": self.namespace}})

    def install(self, chart=CHART, **values):
        self.kubernetes.add_volumes(2 * self.members)
        self.helm("install", "cairn", chart, "--values=-", input=json.dumps({**self.values, **values}))

    def upgrade(self, **values):
        """Returns the chart's notes."""
        notes = self.helm("upgrade", "cairn", CHART, "--reuse-values", "--timeout=10m", "--values=-",
                          input=json.dumps(values))
        self.members = values.get("members", self.members)
        return notes

    def pods(self):
        return {pod["metadata"]["name"]: pod
                for pod in self.get("pods", "--selector=app.kubernetes.io/component=member")["items"]}

    def runs(self):
        """An entry changes whenever that member starts again."""
        return {name: [container.get("containerID") for container in pod["status"].get("containerStatuses", [])]
                for name, pod in self.pods().items()}

    def member_ids(self):
        return {member["name"]: member["id"] for member in json.loads(self.cairn("member", "ls", "--json"))["members"]}

    def wait_healthy(self):
        self.kubectl("rollout", "status", "statefulset/cairn", "--timeout=10m")
        load.until(lambda: self.cairn("status"), "the cluster is healthy")

    def check_closed(self):
        """Returns the login that the chart has drawn."""
        self.wait_healthy()
        login = ("root", b64decode(self.get("secret", "cairn-root")["data"]["root.password"]).decode())
        load.until(lambda: load.Keys(self.dial, login).write(0), "root can write")
        with unittest.TestCase().assertRaisesRegex(load.Refused, "user name is empty"):
            load.Keys(self.dial).read(0)
        return login

    def lose_volumes(self, *pods):
        self.kubernetes.add_volumes(2 * len(pods))
        self.kubectl("delete", "pvc", "--wait=false", *(f"{kind}-{pod}" for pod in pods for kind in ("data", "disk-0")))
        self.kubectl("delete", "pod", "--grace-period=1", *pods)

    def make_load(self):
        self.objects = load.Objects(self.dial, self.key)
        self.load = load.Load(load.Keys(self.dial, self.login), self.objects)

    def explain(self):
        for command in (["get", "pods,pvc,jobs"], ["logs", "--selector=app.kubernetes.io/name=cairn", "--prefix",
                                                   "--all-containers", "--ignore-errors", "--tail=20"]):
            print(self.kubectl(*command), flush=True)

    def remove(self):
        self.kubernetes.kubectl("delete", "namespace", self.namespace, "--wait=false")


class SecureRelease(Release):
    """With TLS, users, a master key and backups. It can take the Secrets of an earlier release."""

    def __init__(self, kubernetes, namespace, earlier=None):
        super().__init__(kubernetes, namespace)
        authority = kubernetes.authority
        self.secrets = earlier.secrets if earlier else {
            "app": {"root.password": secrets.token_hex(16), "load.secret": self.key[1]},
            "keys": {"master.key": secrets.token_hex(32), "backup.key": secrets.token_hex(32)},
            "aws": {"AWS_ACCESS_KEY_ID": kubernetes.s3_key[0], "AWS_SECRET_ACCESS_KEY": kubernetes.s3_key[1],
                    "AWS_REGION": "us-east-1", "AWS_EC2_METADATA_DISABLED": "true"}}
        for name, hosts in (("pods", f",DNS:{self.host}"), ("workers", "")):
            authority.sign(name, f"DNS:*.cairn-{name}.{namespace}.svc.cluster.local{hosts}")
            self.secrets[name] = {entry: (authority.folder / file).read_text() for entry, file in (
                ("tls.crt", f"{name}.pem"), ("tls.key", f"{name}.key"), ("ca.crt", "ca.pem"))}
        for name, entries in self.secrets.items():
            self.add_secret(name, entries)
        self.tls, self.login = authority.ssl_context(), ("root", self.secrets["app"]["root.password"])
        self.key = ("load", self.secrets["app"]["load.secret"])
        self.flags = ["--user=root", "--password-file=/app/root.password"]
        self.repository = {"repository": f"http://{holder.ADDRESS}:9000/backups/{namespace}",
                           "credentialsSecret": "aws", "keySecret": "keys"}
        self.values.update(
            tlsSecret="pods", masterKeySecret="keys", apply={"file": DECLARED, "secret": "app"},
            shrink={"passwordSecret": "app"}, extraEnv=[{"name": "ETCD_LOG_FORMAT", "value": "text"}],
            extraVolumes=[{"name": "app", "secret": {"secretName": "app"}}],
            extraVolumeMounts=[{"name": "app", "mountPath": "/app"}])
