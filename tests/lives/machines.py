"""The processes and disks of a cluster. Each machine has a loopback address of its own, with the usual ports."""

import base64
import collections
import contextlib
import http.client
import itertools
import json
import random
import re
import select
import shutil
import subprocess

import local_cluster
import process_ends
from cluster import CUT_EARLY, Process
from s3_client import BROKEN

from .model import COMMAND
from .networks import Network, keep_alive

ADDRESSES = [f"127.0.0.{number}" for number in range(1, 100)]
DISK_SIZES_MIB = (600, 800, 1100)
CALL_TIMEOUT_S = 30
ELECTION_MS = 2000
AUTHORITY_FILES = ("ca.pem", "peer-ca.pem", "ca.key", "peer-ca.key")


def password_of(user):
    return f"{user}-secret"


class AtSite:
    """A process that runs in its site's network."""

    def popen(self, command, **options):
        return super().popen([*self.site.network.within, *command], **options)


class Machine:
    """What members and data nodes share."""

    def equip(self, site, address):
        self.site, self.address, self.binary = site, address, site.binary
        self.disks, self.disk_numbers = [], itertools.count(1)
        for _ in range(site.shape.disks):
            self.add_disk()

    def add_disk(self):
        device = self.site.folder / f"{self.name}.disk{next(self.disk_numbers)}"
        device.mkdir()
        size = random.Random(f"{self.site.world.seed} {device.name}").choice(DISK_SIZES_MIB)
        subprocess.run(["mount", "-t", "tmpfs", "-o", f"size={size}m", "disk", device], check=True)
        self.disks.append(device / "cairn")
        self.disks[-1].mkdir()

    def storage_flags(self):
        zones = self.site.shape.zones
        return [*(f"--disk={disk}" for disk in self.disks), *self.site.peer_flags(self),
                f"--listen-data-urls={self.site.scheme}://{self.address}:2382",
                *([f"--zone=z{ADDRESSES.index(self.address) % zones}"] if zones else [])]


class Member(Machine, AtSite, process_ends.Judged, local_cluster.Member):
    # New members get the CAs by hand, from the world's copy.
    inherited = {"CAIRN_BACKUP_PLAIN": "true", "ETCD_CA_AUTO_REPLACE": "false"}

    def __init__(self, site, name, address):
        super().__init__(name, [], f"{address}:2379", f"{address}:2380", site.folder)
        self.equip(site, address)
        self.log = site.world.logs / f"{name}.log"
        self.client_scheme = self.peer_scheme = site.scheme
        self.ssl_context, self.election_ms = site.tls, ELECTION_MS
        self.s3, self.zookeeper = f"{address}:9000", f"{address}:2181"
        self.state, self.pki = "new", site.folder / f"{name}.pki"
        self.idle = collections.deque()

    def flags(self):
        scheme = self.site.scheme
        return [self.binary, "server", *super().flags(), *self.storage_flags(), *self.site.settings(),
                *self.certificate_flags(),
                f"--initial-cluster-state={self.state}", f"--listen-s3-urls={scheme}://{self.s3}",
                f"--listen-zookeeper-urls={self.zookeeper}", f"--listen-mount-urls={scheme}://{self.address}:9400"]

    def certificate_flags(self):
        if not self.site.shape.pki:
            return self.site.world.authority.server_flags("machine")[:2] if self.site.tls else []
        return [f"--cert-file={self.pki}/member.pem", f"--key-file={self.pki}/member.key",
                f"--trusted-ca-file={self.pki}/ca.pem", "--client-cert-auth", "--client-cert-optional",
                "--peer-cert-allowed-cn=cairn:member", "--peer-skip-client-san-verification=true"]

    def start(self):
        if self.site.shape.pki and not self.pki.exists():
            copy_files(AUTHORITY_FILES, self.site.world.authority.folder, self.pki)
        super().start()

    def connection(self):
        with contextlib.suppress(IndexError):
            while True:
                link = self.idle.pop()
                if link.sock and not select.select([link.sock], [], [], 0)[0]:
                    return link
                link.close()
        if self.ssl_context:
            return http.client.HTTPSConnection(self.client, context=self.ssl_context)
        return http.client.HTTPConnection(self.client)

    def call(self, path, request=None, headers=None, timeout_s=CALL_TIMEOUT_S):
        """JSON over a kept connection. OSError has the text of a refusal."""
        link = self.connection()
        link.timeout = timeout_s
        try:
            link.request("POST" if request else "GET", path, request and json.dumps(request).encode(), headers or {})
            link.sock.settimeout(timeout_s)
            keep_alive(link.sock)
            answer = link.getresponse()
            body = answer.read()
        except BROKEN as error:
            link.close()
            raise OSError(f"{self.name}: {error!r}") from error
        self.idle.append(link)
        if answer.status != 200:
            raise OSError(f"{self.name}: {answer.status} {body.decode(errors='replace')}")
        return json.loads(body)

    def report(self):
        """None if it gives none."""
        login = base64.b64encode(f"root:{password_of('root')}".encode()).decode()
        headers = {"authorization": f"Basic {login}"} if self.site.root else {}
        with contextlib.suppress(OSError):
            return self.call("/status/report?stores=all", headers=headers, timeout_s=3)
        return None


class Node(AtSite, Process):
    """A process that joins with a node token."""

    def __init__(self, site, name):
        super().__init__(name, [], site.world.logs / f"{name}.log")
        self.site, self.binary = site, site.binary
        self.token, self.data_dir = None, site.folder / name
        self.pki, self.certified_token = site.folder / f"{name}.pki", None

    def start(self):
        if self.site.shape.pki and self.token != self.certified_token:
            self.certify()
        super().start()

    def certify(self):
        """Gives it the files of a node that has joined under 0.4.0, and has the cluster admit its key."""
        fields, authority = dict(re.findall(r"(\w+): (.*)", self.token.read_text())), self.site.world.peer_authority
        authority.sign(self.name, f"IP:{self.address}", f"/CN=cairn:node:{fields['cluster']}:{fields['id']}")
        empty(self.pki)
        copy_files(AUTHORITY_FILES[:2], authority.folder, self.pki)
        for kind in ("pem", "key"):
            shutil.move(authority.path(f"{self.name}.{kind}"), self.pki / f"peer.{kind}")
        self.site.world.wait(COMMAND, f"the record of the key of {self.name}", self.record_key)
        self.certified_token = self.token

    def record_key(self):
        """Returns the obstacle. A cluster that is too old for this records the key at the node's first call."""
        site = self.site
        done = subprocess.run([*site.network.within, site.binary, "cert", "record", self.pki / "peer.pem"], text=True,
                              env=site.environment(site.root), capture_output=True, check=False)
        too_old = done.returncode == 2 or re.search("too old|not all members", done.stderr)
        return done.returncode != 0 and not too_old and done.stderr


class DataNode(Machine, Node):
    def __init__(self, site, name, address):
        super().__init__(site, name)
        self.equip(site, address)

    def flags(self):
        return [self.binary, "data-node", f"--token={self.token}", f"--data-dir={self.data_dir}",
                *self.storage_flags()]


class Worker(Node):
    def __init__(self, site, name):
        super().__init__(site, name)
        self.address = site.network.new_address() if site.shape.pki else None

    def flags(self):
        return [self.binary, "worker", f"--token={self.token}", f"--scratch={self.data_dir}", "--slots=2",
                "--isolation=none", *self.site.peer_flags(self),
                *([f"--listen-url=https://{self.address}:2383"] if self.address else [])]


class Site:
    """One cluster. A life has a second one while it tries a backup, or has a standby."""

    def __init__(self, world, binary, root=None):
        self.world, self.shape, self.folder = world, world.shape, world.folder
        self.binary = binary  # of commands, clients and new machines
        self.root = root  # the operator's user; None while the cluster is open
        self.network = Network(world)
        self.members, self.data_nodes, self.workers = [], [], []
        self.scheme = "https" if self.shape.tls else "http"
        self.tls = world.authority.ssl_context() if self.shape.tls else None
        self.cluster_token = world.new_name("cluster")
        self.key_file = self.folder / f"{self.cluster_token}.key"
        self.repair_after = self.shape.repair_after
        self.write_keys(world.master_keys)

    def new_member(self, prefix="m"):
        return Member(self, self.world.new_name(prefix), self.network.new_address())

    def new_data_node(self):
        return DataNode(self, self.world.new_name("d"), self.network.new_address())

    def machines(self):
        return self.members + self.data_nodes

    def nodes(self):
        return self.data_nodes + self.workers

    def processes(self):
        return self.members + self.nodes()

    def write_keys(self, keys):
        draft = self.key_file.with_suffix(".new")
        draft.touch(0o600)
        draft.write_text("".join(f"{key}\n" for key in keys))
        draft.rename(self.key_file)

    def peer_flags(self, process):
        if self.shape.pki:
            return [f"--pki-dir={process.pki}", f"--peer-cert-file={process.pki}/peer.pem",
                    f"--peer-key-file={process.pki}/peer.key", f"--peer-trusted-ca-file={process.pki}/peer-ca.pem"]
        return self.world.authority.server_flags("machine", "--peer-")[:3] if self.tls else []

    def settings(self):
        """The flags that all members share."""
        shape = self.shape
        flags = [f"--connection-loops={shape.connection_loops}", f"--group-loops={shape.group_loops}",
                 f"--repair-after={self.repair_after}", f"--initial-cluster-token={self.cluster_token}",
                 "--objects-trash-time=20s", "--s3-lifecycle-day=100s", "--bcrypt-cost=4", "--log-format=text"]
        if shape.encrypted:
            flags.append(f"--master-key-file={self.key_file}")
        if shape.scheduled_backups:
            flags += [f"--backup-repository={self.world.repository}", "--backup-every=20s", "--backup-keep=last=2"]
        if shape.short_log:
            flags += CUT_EARLY
        if shape.leader_lease:
            flags.append("--leader-lease")
        return flags

    def any_member(self):
        return random.choice(self.members)

    def endpoints(self):
        members = list(self.members)
        random.shuffle(members)
        return ",".join(member.client_url() for member in members)

    def environment(self, user):
        """For cairn and etcdctl."""
        variables = {"PATH": "/usr/sbin:/usr/bin:/sbin:/bin", "ETCDCTL_ENDPOINTS": self.endpoints(),
                     "ETCDCTL_COMMAND_TIMEOUT": f"{CALL_TIMEOUT_S}s", "ETCDCTL_DIAL_TIMEOUT": "5s",
                     "CAIRN_BACKUP_PLAIN": "true"}
        if user:
            variables["ETCDCTL_USER"] = f"{user}:{password_of(user)}"
        if self.tls:
            variables["ETCDCTL_CACERT"] = variables["AWS_CA_BUNDLE"] = self.world.authority.path("ca.pem")
        return variables


def copy_files(names, source, target):
    """Readers of the target see each file whole."""
    target.mkdir(0o700, exist_ok=True)
    for name in names:
        shutil.copy(source / name, target / f"{name}.copy")
        (target / f"{name}.copy").rename(target / name)


def empty(folder):
    with contextlib.suppress(FileNotFoundError):
        shutil.rmtree(folder)
    folder.mkdir(0o700)
