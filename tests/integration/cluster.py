"""Real members on free ports of this machine, controlled with Debian's etcdctl. Used by the tests in this folder."""

import base64
import collections
import contextlib
import http.client
import itertools
import json
import os
import pathlib
import random
import re
import shutil
import socket
import subprocess
import sys
import tempfile
import threading
import unittest
import urllib.error
import urllib.request

ROOT = pathlib.Path(__file__).resolve().parent.parent.parent
sys.path.append(str(ROOT / "tools"))

import local_cluster
import process_ends
import retries
import writer
from certificates import shared_authority
from local_cluster import PATIENCE_S, wait_for
from production import ADDRESSES, CLUSTERS, FOLDERS, PASSWORD, chosen_by_file, equip, equip_as_peer, variables

BINARY = pathlib.Path(os.environ.get("CAIRN_BINARY", ROOT / "build/release/cairn"))
# Tests of clients must also pass with etcd itself. Check that with CAIRN_BINARY=/usr/bin/etcd.
ETCD = BINARY.name == "etcd"
COMMAND = [str(BINARY)] if ETCD else [str(BINARY), "server"]
# If the service is taken out of the tree, tests of the whole program go on without its part.
WITH_ZOOKEEPER = (ROOT / "src/services/zookeeper").is_dir()
# Most tests make their repositories without a key.
os.environ["CAIRN_BACKUP_PLAIN"] = "true"
# All members get these from the environment of the test.
INHERITED = {name: os.environ[name]
             for name in ("PATH", "ETCD_CONNECTION_LOOPS", "ETCD_GROUP_LOOPS", "ETCD_DATA_LOOPS", "TSAN_OPTIONS",
                          "CAIRN_BACKUP_PLAIN")
             if name in os.environ}
# The members' default. A leader hands over if a sync takes half of this. On a disk that several tests share, a shorter
# one causes elections.
ELECTION_MS = 1000
# The log is cut early, so that it does not hold what a member lacks that was away or has lost its state.
CUT_EARLY = ("--snapshot-count=200", "--snapshot-catchup-entries=50")
# Below the range from which the system chooses ports for connections (32768 and above). Otherwise a connection could
# take a port before its member listens there. Browsers refuse some ports up to 10080. `./x run` uses 22181 and up.
PORT_BLOCKS = range(11_000, 22_000, 50)


def own_ports():
    """Ports that no other test takes while this one runs. It claims each block by binding a socket of that name."""
    with contextlib.ExitStack() as claims:
        for first in random.sample(PORT_BLOCKS, len(PORT_BLOCKS)):
            try:
                claims.enter_context(socket.socket(socket.AF_UNIX)).bind(f"\0cairn-test-ports-{first}")
            except OSError:
                continue
            yield from range(first, first + PORT_BLOCKS.step)


UNUSED_PORTS = own_ports()
PORTS_LOCK = threading.Lock()


def free_ports(count):
    """Ports that are not in use. No port is given out twice, because it looks free while its member is down."""
    with PORTS_LOCK:
        return list(itertools.islice(filter(local_cluster.can_bind, UNUSED_PORTS), count))


def encode_json(**fields):
    """A body for the JSON gateway in which every field holds bytes."""
    return json.dumps({name: base64.b64encode(text.encode()).decode() for name, text in fields.items()}).encode()


def require_binaries():
    if not BINARY.exists():
        raise AssertionError(f"{BINARY} is missing: build it with ./x build")
    if shutil.which("etcdctl") is None:
        raise AssertionError("etcdctl is missing: install Debian's etcd-client (./x deps)")


def run_cairn(*arguments, environment=None, timeout_s=PATIENCE_S):
    """Runs the binary until it ends."""
    env = {name: value for name, value in INHERITED.items() if not name.startswith("ETCD_")}
    env |= variables(*arguments) | (environment or {})
    return subprocess.run([str(BINARY), *arguments], stdin=subprocess.DEVNULL, capture_output=True, text=True,
                          env=env, timeout=timeout_s, check=False)


class Process(process_ends.Judged, local_cluster.Process):
    """A program beside the members."""

    @property
    def inherited(self):
        return INHERITED | variables(*self.command)

    def start_until(self, text, **options):
        """Returns when it has logged the text once more. `options` are for Popen."""
        before = self.log_text().count(text)
        self.spawn([*self.command, *self.flags()], **options)
        wait_for(lambda: self.log_text().count(text) > before or not self.running(), f"{self.name} says {text!r}",
                 explain=self.log_text)
        assert self.running(), f"{self.name} ended with status {self.process.returncode}\n{self.log_text()}"


class Member(process_ends.Judged, local_cluster.Member):
    inherited = INHERITED
    usual_statuses = (3,)  # it was removed from its cluster, which is an order too
    foreign = False  # whether it only borrows the folder of a cluster

    def __init__(self, name, client_port, peer_port, folder):
        super().__init__(name, COMMAND, f"127.0.0.1:{client_port}", f"127.0.0.1:{peer_port}", folder)
        self.election_ms = ELECTION_MS
        self.security = []  # flags that stay if a test replaces `extra`
        self.logins = {}
        if folder in FOLDERS and not self.foreign:
            equip(self)
            ADDRESSES.add(self.client)

    def flags(self):
        return [*self.security, *super().flags()]

    def start(self, descriptors=None):
        """`descriptors`: the maximum number of open files; by default the same as for this process."""
        limit = [] if descriptors is None else ["prlimit", f"--nofile={descriptors}:{descriptors}"]
        self.spawn([*limit, *self.command, *self.flags()])

    def post(self, path, request, headers=None):
        """Returns the JSON gateway's answer."""
        with self.open(path, request, headers) as answer:
            return json.loads(answer.read())

    def open(self, path, request, headers=None, timeout_s=60):
        """That answer as a stream. In a production cluster it acts as root, unless `headers` have an authorization."""
        def send(login):
            call = urllib.request.Request(self.client_url() + path, json.dumps(request).encode(), headers | login)
            return urllib.request.urlopen(call, timeout=timeout_s, context=self.ssl_context)
        headers = {name.lower(): value for name, value in (headers or {}).items()}
        if "authorization" in headers:
            return send({})
        store = headers.get("cairn-store")
        key = self.started, self.client, store
        if login := self.logins.get(key):
            try:
                return send(login)
            except urllib.error.HTTPError as error:
                if error.code != 401:  # a token ends, for example if the member restarts itself
                    raise
        login = self.logins[key] = self.log_in(store, timeout_s)
        return send(login)

    def log_in(self, store=None, timeout_s=60):
        """Root's header for the JSON gateway, which takes no user from a certificate. Other clusters than those with
        `production` need none."""
        if self.client not in ADDRESSES:
            return {}
        headers = {"authorization": "", **({"cairn-store": store} if store else {})}
        with self.open("/v3/auth/authenticate", {"name": "root", "password": PASSWORD}, headers, timeout_s) as answer:
            return {"Authorization": json.load(answer)["token"]}

    def connect(self, timeout_s=PATIENCE_S):
        """A connection for many requests, which saves their handshakes."""
        if self.client_scheme == "http":
            return http.client.HTTPConnection(self.client, timeout=timeout_s)
        return http.client.HTTPSConnection(self.client, timeout=timeout_s, context=self.ssl_context)

    def metric_is(self, name, condition):
        """Whether condition() holds for the metric. False while nobody answers, for example while the member restarts
        itself."""
        try:
            return condition(self.metric(name))
        except OSError:
            return False


class Lines:
    """A running program whose output is read as it arrives. Use it as a context: the program ends with it."""

    def __init__(self, command, environment):
        self.process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                                        stderr=subprocess.STDOUT, text=True, bufsize=1, env=environment)
        self.lines = []
        self.reader = threading.Thread(target=self.read, daemon=True)
        self.reader.start()

    def read(self):
        for line in self.process.stdout:
            self.lines.append(line.rstrip("\n"))

    def __enter__(self):
        return self

    def __exit__(self, *_):
        if self.process.poll() is None:
            self.process.kill()
        self.process.wait()
        self.reader.join(PATIENCE_S)
        self.process.stdin.close()
        self.process.stdout.close()

    def say(self, line):
        self.process.stdin.write(line + "\n")
        self.process.stdin.flush()

    def wait_for(self, condition, what):
        """Waits until condition(lines) is true, and returns its value."""
        return wait_for(lambda: condition(list(self.lines)), what, explain=lambda: "\n".join(self.lines[-50:]))

    def wait_for_line(self, text):
        return self.wait_for(lambda lines: next((line for line in lines if text in line), None), f"the line {text!r}")

    def wait_for_count(self, count):
        """Waits for the first `count` lines and returns them."""
        return self.wait_for(lambda lines: lines[:count] if len(lines) >= count else None, f"{count} lines")

    def wait_for_end(self):
        """Returns the exit status."""
        status = self.process.wait(PATIENCE_S)
        self.reader.join(PATIENCE_S)
        return status


def stores_can_spare_one(member):
    """Two founders may make a service's store before the third has come. It needs both until a move has ended."""
    try:
        metrics = local_cluster.parse_metrics(member.get("/metrics")[1])
    except OSError:
        return False

    def of_copies(name):
        return [value for key, value in metrics.items() if key.startswith(name + "{")]
    return (sum(of_copies("cairn_copy_serves")) == metrics.get("cairn_stores", 0) and
            all(voters >= 3 for voters in of_copies("cairn_copy_voters")))


class Cluster(local_cluster.Cluster):
    """Members on free ports, and the ways in which tests talk to them. For `production`, see production.py."""

    login = None  # what clients need to log in (secure.py)
    authority = None
    production = has_users = False

    def __init__(self, size=3, extra=(), election_ms=ELECTION_MS, loops=None, production=None):
        require_binaries()
        folder = pathlib.Path(tempfile.mkdtemp(prefix="cairn-integration-"))
        self.production = not ETCD and (chosen_by_file() if production is None else production)
        if self.production:
            FOLDERS.add(folder)
            self.authority = shared_authority()
        super().__init__(folder, [Member(f"m{i + 1}", *free_ports(2), folder) for i in range(size)])
        CLUSTERS.append(self)
        self.etcdctl_flags = self.authority.etcdctl_flags("root") if self.production else []
        local_cluster.introduce(self.members)
        for member in self.members:
            member.extra = list(extra)
            member.election_ms = election_ms
            if loops is not None:
                member.environment["ETCD_CONNECTION_LOOPS"] = str(loops)

    def with_loops_and_peer_tls(self):
        """For a test that sets up the clients' TLS and the users itself. It sets `has_users` once they are on."""
        for member in self.members:
            equip_as_peer(member)
        local_cluster.introduce(self.members)
        return self

    def start(self):
        is_new = not any(os.path.exists(member.data_dir) for member in self.members)
        super().start()
        # Members serve before all of them know each other's names.
        for member in self.members:
            wait_for(lambda m=member: self.all_published(m), f"{member.name} knows all by name", explain=self.logs)
        if is_new and len(self.members) >= 3:
            wait_for(lambda: all(map(stores_can_spare_one, self.members)), "each store has three voters",
                     explain=self.logs)
        if self.production and not self.has_users:
            self.require_users()

    def require_users(self):
        """Closes the cluster, and returns when all running members know of that."""
        password = self.folder / "root.password"
        password.write_text(PASSWORD, encoding="utf-8")
        closed = self.change_users("close", "--yes", f"--new-password-file={password}")
        assert closed.returncode == 0, f"{closed}\n{self.logs()}"
        self.has_users = True
        self.wait_healthy(self.running())  # the check is a linearizable read

    def __exit__(self, kind, value, trace):
        if kind is not None and not issubclass(kind, unittest.SkipTest):
            print(self.logs())
        self.end()

    def end(self):
        self.kill()
        process_ends.kill_remaining(self.folder)
        complaints = process_ends.complaints(self.folder)
        super().end()
        assert not complaints, complaints

    def running(self):
        return [m for m in self.members if m.running()]

    def wait_level(self):
        """Waits until all members have applied the same entries."""
        def level():
            try:
                applied = {m.metric("etcd_server_proposals_applied_total") for m in self.members}
            except OSError:
                return False
            return len(applied) == 1
        wait_for(level, "all members have applied the same", explain=self.logs)

    def check_works_without(self, member, value):
        """The others accept a put while this member is down. Afterwards it runs again."""
        member.kill()
        self.put_again("after", value)
        member.start()
        self.wait_healthy()

    def all_published(self, on):
        """Whether this member knows the names of all members."""
        told = self.etcdctl("member", "list", "-w", "json", on=on, check=False)
        if told.returncode != 0:
            return False
        names = [m.get("name", "") for m in json.loads(told.stdout)["members"]]
        return sorted(names) == sorted(m.name for m in self.members)

    def followers(self):
        leader = self.leader()
        return [m for m in self.running() if m is not leader]

    def etcdctl(self, *arguments, on=None, text_in=None, check=True, timeout_s=PATIENCE_S):
        """Runs etcdctl against one member, or against all running ones. Returns its standard output."""
        targets = [on] if on else self.running()
        endpoints = ",".join(m.endpoint() for m in targets)
        result = subprocess.run(["etcdctl", f"--endpoints={endpoints}", "--dial-timeout=20s", "--command-timeout=20s",
                                 *self.etcdctl_flags, *arguments],
                                input=text_in, capture_output=True, text=True, timeout=timeout_s,
                                env={"PATH": os.environ["PATH"], "ETCDCTL_API": "3"}, check=False)
        if check and result.returncode != 0:
            raise AssertionError(f"etcdctl {arguments} failed: {result.stdout}{result.stderr}\n{self.logs()}")
        return result.stdout if check else result

    def start_etcdctl(self, *arguments, on=None, environment=None):
        """Starts etcdctl and returns it while it runs, so that the caller can read its lines."""
        endpoints = ",".join(m.endpoint() for m in ([on] if on else self.running()))
        return Lines(["etcdctl", f"--endpoints={endpoints}", "--dial-timeout=20s", "--command-timeout=20s",
                      *self.etcdctl_flags, *arguments],
                     {"PATH": os.environ["PATH"], "ETCDCTL_API": "3", **(environment or {})})

    def cairn(self, *arguments):
        """Runs a command of cairn against the running members."""
        endpoints = ",".join(m.endpoint() for m in self.running())
        return run_cairn(*arguments, f"--endpoints={endpoints}", "--command-timeout=60s")

    def change_users(self, *arguments):
        """Runs `cairn user`. The command leaves it to its caller to try again after an election or a stall."""
        def definite():
            result = self.cairn("user", *arguments)
            return None if retries.wanted(result) else result
        return wait_for(definite, f"a definite answer to {arguments[:3]}", explain=self.logs)

    def wait_shown(self, pattern, *arguments, status=0):
        """Waits until a command of cairn prints the pattern. Figures and states come from the members' reports, which
        are a moment late."""
        def shown():
            result = self.cairn(*arguments)
            return result.returncode == status and re.search(pattern, result.stdout + result.stderr)
        wait_for(shown, f"{arguments} shows {pattern}", explain=lambda: f"{self.cairn(*arguments)}\n{self.logs()}")

    def ensure_created(self, kind, name, *flags):
        """Runs `cairn KIND create`. Tries again after any error, because the cluster may still be young."""
        def exists():
            result = self.cairn(kind, "create", name, *flags)
            created = result.returncode == 0 or "exists" in result.stderr
            if not created:
                retries.count(result.stderr)
            return created
        wait_for(exists, f"the {kind} {name} is created", explain=self.logs)

    def create_store(self, name):
        self.ensure_created("store", name, "--no-wait")

    def put(self, key, value, on=None):
        self.etcdctl("put", "--", key, value, on=on)

    def etcdctl_until_it_passes(self, *arguments, on=None, text_in=None):
        """Like etcdctl with check=False, but tries again while the error is a temporary one.

        The command may be executed more than once.
        """
        def definite():
            result = self.etcdctl(*arguments, on=on, text_in=text_in, check=False)
            return None if retries.wanted(result) else result
        return wait_for(definite, f"a definite answer to {arguments[:3]}", explain=self.logs)

    def put_again(self, key, value, on=None):
        """Repeats the put until it succeeds, because the leader may just have died. It may be executed twice."""
        result = self.etcdctl_until_it_passes("put", "--", key, value, on=on)
        if result.returncode != 0:
            raise AssertionError(f"put {key} failed: {result.stdout}{result.stderr}\n{self.logs()}")

    def write(self, count, value, on=None):
        """Does `count` puts of about 1 kB on the keys k0 to k99, one after another. Each is tried until it succeeds."""
        puts = collections.deque((f"k{i % 100}", f"{value} {i} " + "x" * 1000) for i in range(count))
        while puts:
            wait_for(lambda: self.take(puts, on), f"put {count - len(puts)} is taken", explain=self.logs)

    def take(self, puts, on):
        """Whether any member accepts some of the puts, which it removes. They share a connection, because a handshake
        of TLS costs far more than a put."""
        before = len(puts)
        for member in [on] if on else self.running():
            try:
                with contextlib.closing(writer.Connection(member.client, 30)) as connection:
                    while puts:
                        connection.put(*puts[0])
                        puts.popleft()
                break
            except (OSError, writer.NotAcknowledged) as error:
                retries.count(error)
        return len(puts) < before

    def get(self, key, *options, on=None):
        return self.etcdctl("get", "--print-value-only", *options, "--", key, on=on).removesuffix("\n")

    def get_prefix(self, prefix, on=None):
        lines = self.etcdctl("get", "--prefix", "--", prefix, on=on).splitlines()
        return dict(zip(lines[::2], lines[1::2]))

    def status(self):
        """`endpoint status` of all running members, by endpoint."""
        answers = json.loads(self.etcdctl("endpoint", "status", "-w", "json"))
        return {answer["Endpoint"]: answer["Status"] for answer in answers}
