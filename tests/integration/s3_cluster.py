"""Real members that serve S3, and what its clients need to reach them."""

import itertools
import json
import re
import unittest

from certificates import shared_authority
from cluster import Cluster, free_ports, wait_for
from s3_client import BROKEN, Client, Key

# An election timeout for tests that kill nobody. With a shorter one, a busy machine may cause an answer 503.
STEADY_MS = 2000


def aws_environment(key, home):
    """For a real client. It then reads no configuration of this machine, and asks no other host for keys."""
    return {"PATH": "/usr/bin:/bin", "HOME": str(home), "LANG": "C.UTF-8", "AWS_EC2_METADATA_DISABLED": "true",
            "AWS_ACCESS_KEY_ID": key.id, "AWS_SECRET_ACCESS_KEY": key.secret,
            "AWS_DEFAULT_REGION": "us-east-1", "AWS_REGION": "us-east-1"}


class S3Cluster(Cluster):
    """Each member also has `s3`, the address of its gateway, and `disk`, a folder. `key` may do everything."""

    def __init__(self, size=3, tls=False, **options):
        super().__init__(size, **options)
        self.key = self.tls = None
        self.clients = {}
        if tls or self.production:
            self.authority = shared_authority()
            self.tls = self.authority.ssl_context()
        for member, port in zip(self.members, free_ports(size)):
            member.s3 = f"127.0.0.1:{port}"
            member.disk = self.folder / f"{member.name}.objects"
            member.extra.append(f"--listen-s3-urls={self.url(member)}")
            if tls:
                path = self.authority.path("member")
                member.extra += [f"--s3-cert-file={path}.pem", f"--s3-key-file={path}.key"]

    def __enter__(self):
        super().__enter__()
        try:
            self.key = self.add_key("test")
            self.wait_whole()
        except BaseException:
            self.end()
            raise
        return self

    def end(self):
        for client in self.clients.values():
            client.close()
        super().end()

    def url(self, member=None):
        return f"{'https' if self.tls else 'http'}://{(member or self.members[0]).s3}"

    def trust(self):
        """The variables with which a real client accepts the gateways' certificate."""
        return {"AWS_CA_BUNDLE": self.authority.path("ca.pem")} if self.tls else {}

    def client(self, member=None, key=None, address=None, region="us-east-1"):
        """`address`: that of a proxy."""
        arguments = (address or (member or self.members[0]).s3, key or self.key, self.tls, region)
        return self.clients.setdefault(arguments, Client(*arguments))

    def add_key(self, name, *flags):
        result = self.cairn("key", "add", name, *flags)
        if result.returncode != 0:
            raise AssertionError(f"cairn key add failed: {result.stderr}\n{self.logs()}")
        exports = dict(re.findall(r"^export (\w+)=(\S+)$", result.stdout, re.MULTILINE))
        return Key(exports["AWS_ACCESS_KEY_ID"], exports["AWS_SECRET_ACCESS_KEY"])

    def serves(self, member):
        client = self.client(member)
        try:
            return client.send(client.unsigned("GET", "/_cairn/health")).status == 200
        except BROKEN:
            return False

    def wait_serving(self):
        """Waits for the gateways of the running members."""
        self.wait_healthy(self.running())
        for member in self.running():
            wait_for(lambda m=member: self.serves(m), f"{member.name} serves S3", explain=self.logs)

    def objects(self):
        """What the status says about disks and copies (Objects in monitor.proto). Empty while it says nothing."""
        try:
            status, body = self.running()[0].get("/status/report")
        except OSError:
            return {}
        return (json.loads(body).get("objects") or {}) if status == 200 else {}

    def wait_objects(self, condition, what):
        """Waits until condition(objects()) holds."""
        wait_for(lambda: (objects := self.objects()) and condition(objects), what,
                 explain=lambda: f"{self.objects()}\n{self.logs()}")

    def wait_status(self, pattern):
        """Waits for `cairn status`. It warns for a moment whenever a disk comes or goes."""
        wait_for(lambda: re.search(pattern, self.cairn("status").stdout, re.DOTALL), f"the status shows {pattern}",
                 explain=lambda: self.cairn("status").stdout)

    def wait_whole(self):
        """Waits until the gateways serve, each running member has a disk in use, and no copy is missing."""
        def whole(objects):
            in_use = {disk["member"] for disk in objects["disks"] if disk["state"] == "ok"}
            return (in_use >= {member.name for member in self.running()} and not objects["counting"] and
                    not objects["missing_copies"])
        self.wait_serving()
        self.wait_objects(whole, "all disks are in use, and no copy is missing")


class S3Case(unittest.TestCase):
    """Its tests share `cluster`, and each has a new bucket. `s3` and `other` are clients of different gateways."""

    cluster = None
    numbers = itertools.count()

    def setUp(self):
        self.s3, self.other = self.cluster.client(), self.cluster.client(self.cluster.members[-1])
        self.bucket = f"bucket-{next(self.numbers)}"
        self.s3.put(self.bucket).ok()

    def path(self, key):
        return f"{self.bucket}/{key}"

    def expect(self, outcome, answer, case=""):
        self.assertEqual(answer.outcome(), outcome, f"{case} {answer}")
