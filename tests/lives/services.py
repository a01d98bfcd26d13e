"""Every service as a map from names to bytes, so that one client and one model serve them all.

No call is tried again here. A failed one raises one of ERRORS, and a wrong answer raises Violation.
"""

import base64
import contextlib
import logging
import pathlib
import pickle
import random
import subprocess
import sys

from kazoo.client import KazooClient
from kazoo.exceptions import KazooException, NoNodeError
from kazoo.handlers.threading import KazooTimeoutError

import mounts
import process_ends
import s3_client
import volumes
from cluster import PATIENCE_S, Process, wait_for
from primary_machines import Copy
from s3_client import b64
from s3_cluster import aws_environment

from .machines import CALL_TIMEOUT_S, password_of
from .model import DATA, PROCESS, Violation
from .networks import keep_alive

logging.getLogger("kazoo").setLevel(logging.CRITICAL + 1)
ERRORS = (*s3_client.BROKEN, KazooException, KazooTimeoutError)


def access_key(user):
    return s3_client.Key(f"key-{user}", password_of(user))


class Service:
    """One user's connection to one store, bucket or the like. It has get(key), put(key, data) and delete(key)."""

    noun = None  # as in `cairn NOUN create`
    target = None  # the permission for just its data, with {} for the name
    refusal = None  # matches the errors for a missing permission
    sizes = (10, 300, 3000)
    pace_s = 1

    def __init__(self, site, name, user):
        self.site, self.name, self.user = site, name, user
        self.world = site.world
        self.stack = contextlib.ExitStack()

    def open(self):
        """Connects, and leaves the undoing to `stack`."""

    def prepare(self):
        """Runs before the first write, perhaps several times."""

    def close(self):
        """Another thread may call this, to end a call that waits."""
        self.stack.pop_all().close()


class Keys(Service):
    """Each value is under two keys, which a sharded store has in different shards."""

    noun, target = "store", "store:{}//app/"
    refusal = "permission denied|user name is empty|authentication failed"
    token = None

    def transact(self, key, kind, **fields):
        member, headers = self.site.any_member(), {"cairn-store": self.name}
        request = {"success": [{kind: {"key": b64(f"/app/{side}/{key}".encode()), **fields}} for side in "az"]}
        if not self.user:
            return member.call("/v3/kv/txn", request, headers)["responses"]
        if self.token:
            try:
                return member.call("/v3/kv/txn", request, {**headers, "authorization": self.token})["responses"]
            except OSError as error:
                if "invalid auth token" not in str(error):
                    raise
        login = {"name": self.user, "password": password_of(self.user)}
        self.token = member.call("/v3/auth/authenticate", login, headers)["token"]
        return member.call("/v3/kv/txn", request, {**headers, "authorization": self.token})["responses"]

    def get(self, key):
        first, second = ([(kv["mod_revision"], kv["value"]) for kv in answer["response_range"].get("kvs", [])]
                         for answer in self.transact(key, "request_range"))
        if first != second:
            raise Violation(DATA, f"{key} shows half of a transaction: {first!s:.60} and {second!s:.60}")
        return base64.b64decode(first[0][1]) if first else None

    def put(self, key, data):
        self.transact(key, "request_put", value=b64(data))

    def delete(self, key):
        self.transact(key, "request_delete_range")


class Tree(Service):
    target, refusal = "zookeeper:/{}/", "NoAuth|AuthFailed"

    def open(self):
        self.client = KazooClient(",".join(member.zookeeper for member in self.site.members), timeout=30,
                                  connection_retry={"max_tries": -1, "delay": 0.2, "max_delay": 1})
        self.stack.callback(self.client.stop)
        self.client.start(CALL_TIMEOUT_S)
        if self.user:
            self.client.add_auth_async("digest", f"{self.user}:{password_of(self.user)}").get(timeout=CALL_TIMEOUT_S)

    def prepare(self):
        self.client.ensure_path(self.name)

    def call(self, method, key, *arguments):
        """None if the node is missing."""
        with contextlib.suppress(NoNodeError):
            return method(f"/{self.name}/{key}", *arguments).get(timeout=CALL_TIMEOUT_S)
        return None

    def get(self, key):
        found = self.call(self.client.get_async, key)
        return found and found[0]

    def put(self, key, data):
        if not (self.call(self.client.set_async, key, data) or self.call(self.client.create_async, key, data)):
            raise Violation(DATA, f"the parent of {key} is missing")

    def delete(self, key):
        self.call(self.client.delete_async, key)


class Gateway(s3_client.Client):
    def connect(self):
        connection = super().connect()
        connection.settimeout(2 * CALL_TIMEOUT_S)
        keep_alive(connection)
        return connection


class Bucket(Service):
    noun, target, refusal = "bucket", "bucket:{}/", "403 (AccessDenied|InvalidAccessKeyId)"
    sizes = (10, 3000, 40_000, 300_000)
    # Only a wrong clock can make this rule delete something.
    EXPIRY = (b"<LifecycleConfiguration><Rule><Status>Enabled</Status><Filter/><Expiration><Days>300</Days>"
              b"</Expiration></Rule></LifecycleConfiguration>")

    def open(self):
        self.gateways = {}
        self.key = access_key("owner" if self.user == self.site.root else self.user)

    def request(self, method, key="", body=b"", accept=(), signed=True, **options):
        """`accept`: the codes of errors that count as answers."""
        member = self.site.any_member()
        if member not in self.gateways:
            self.gateways[member] = Gateway(member.s3, self.key, self.site.tls)
            self.stack.callback(self.gateways[member].close)
        request = self.gateways[member].sign(method, f"{self.name}/{key}".rstrip("/"), body,
                                             payload=s3_client.UNSIGNED, **options)
        if not signed or self.site.root and not self.user:
            del request.headers["authorization"]
        answer = self.gateways[member].send(request)
        if answer.status >= 300 and answer.outcome().split()[-1] not in accept:
            raise OSError(f"{member.name}: {method} {key}: {answer.outcome()} {answer.body and answer.one('Message')}")
        return answer

    def prepare(self):
        self.request("PUT", accept=["BucketAlreadyOwnedByYou"])
        self.request("PUT", body=self.EXPIRY, query={"lifecycle": ""})

    def get(self, key):
        answer = self.request("GET", key, accept=["NoSuchKey"])
        return answer.body if answer.status == 200 else None

    def put(self, key, data):
        self.request("PUT", key, data)

    def delete(self, key):
        self.request("DELETE", key)


class Log(Bucket):
    """Each change is a record that is appended to one object."""

    noun = target = None
    sizes, pace_s = (10, 50), 1.5

    def open(self):
        super().open()
        self.producer, self.sequence, self.unanswered = self.world.new_name("producer"), 1, None

    def flush(self):
        if self.unanswered:
            self.request("PUT", "log", self.unanswered, headers={
                "x-cairn-append": "true", "x-cairn-producer": self.producer, "x-cairn-sequence": self.sequence})
            self.sequence, self.unanswered = self.sequence + 1, None

    def put(self, key, data):
        self.flush()
        self.unanswered = f"{self.producer},{self.sequence},{key},{data.hex()}\n".encode()
        self.flush()

    def delete(self, key):
        self.put(key, b"")

    def get(self, key):
        values, counts = {}, {}
        for record in (super().get("log") or b"").decode(errors="replace").splitlines():
            producer, *fields = record.split(",")
            counts[producer] = counts.get(producer, 0) + 1
            if len(fields) != 3 or fields[0] != str(counts[producer]):
                raise Violation(DATA, f"record {counts[producer]} of its producer is {record!r:.200}")
            values[fields[1]] = fields[2]
        return bytes.fromhex(values.get(key, "")) or None


class Jobs(Bucket):
    """Each value is cut into shuffled lines, and a job must sort them before it is stored."""

    noun = target = None
    pace_s, sizes = 15, (300, 3000)

    def put(self, key, data):
        job = self.world.new_name("job")
        lines = [f"{at:06}\t{data[at:at + 30].hex()}\n".encode() for at in range(0, len(data), 30)]
        super().put(f"{job}.in", b"".join(random.sample(lines, len(lines))))
        command = [self.site.binary, "job", "run", "-input", f"s3://{self.name}/{job}.in",
                   "-output", f"s3://{self.name}/{job}", "-mapper", "cat", "-reducer", "cat"]
        variables = {**self.site.environment(None), **aws_environment(self.key, self.site.folder),
                     "AWS_ENDPOINT_URL": f"{self.site.scheme}://{self.site.any_member().s3}"}
        with subprocess.Popen(command, env=variables, stdout=subprocess.PIPE, stderr=subprocess.STDOUT) as process:
            self.stack.callback(process.kill)
            said = process.communicate()[0]
        if -process.returncode in process_ends.CRASHES:
            raise Violation(PROCESS, f"`cairn job run` has crashed: {said[-2000:]}")
        if process.returncode != 0:
            raise OSError(f"{job} ended with status {process.returncode}: {said[-300:]}")
        if (output := self.get(f"{job}/part-00000")) != b"".join(lines):
            raise Violation(DATA, f"{job} has succeeded with a wrong output: {output!r:.200}")
        super().put(key, data)


class Agent(Process):
    """Runs agent.py as long as the service is open."""

    def __init__(self, service, **variables):
        name = service.world.new_name("agent")
        super().__init__(name, [sys.executable, "-BIS", pathlib.Path(__file__).with_name("agent.py")],
                         service.world.logs / f"{name}.log")
        with open(self.log, "ab") as log:
            self.started = process_ends.Run(self, self.command, stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                                            stderr=log, env=variables)
        service.stack.callback(self.process.kill)

    def call(self, name, *arguments):
        pickle.dump((name, arguments), self.process.stdin)
        self.process.stdin.flush()
        try:
            answer = pickle.load(self.process.stdout)
        except (EOFError, pickle.UnpicklingError) as error:
            raise OSError(f"{self.name} has ended") from error
        if isinstance(answer, OSError):
            raise OSError(f"{answer} {self.log_text()[-200:]}")
        return answer


def abort_mount(path):
    """Takes away what is mounted there, and fails the calls that wait for it."""
    if mounts.is_mounted(path):
        subprocess.run(["umount", "--internal-only", "--no-canonicalize", "--force", "--lazy", path], check=False)


class Files(Service):
    """Calls go through any of its mounts. The name of a snapshot is NAME@SNAPSHOT."""

    noun, target = "fs", "fs:{}/"
    refusal = "Read-only file system|log in with --user|the password is wrong|needs a role with read"
    sizes, pace_s = Bucket.sizes, 2

    def open(self):
        name, _, snapshot = self.name.partition("@")
        paths = [self.mount(name) for _ in range(1 if snapshot or self.user != self.site.root else 2)]
        self.folders = [path / ".snapshots" / snapshot if snapshot else path for path in paths]
        self.agent = Agent(self)
        self.has_followers = self.site.shape.followers

    def mount(self, name):
        path = self.site.folder / self.world.new_name("mount")
        path.mkdir()
        mount = Process(path.name, [self.site.binary, "mount", "--foreground", name, path],
                        self.world.logs / f"{path.name}.log")
        mount.environment, mount.usual_statuses = self.site.environment(self.user), (1,)
        mount.start()
        self.stack.callback(self.unmount, mount, path)
        wait_for(lambda: " mounted name=" in mount.log_text() or not mount.running(), "a mount", failure=OSError)
        if not mount.running():
            raise OSError(mount.log_end(3))
        mount.usual_statuses = ()
        return path

    @staticmethod
    def unmount(mount, path):
        mount.process.terminate()
        mount.wait_or_kill(3)
        abort_mount(path)

    def path(self, key):
        return f"{random.choice(self.folders)}/{key}"

    def get(self, key):
        return self.agent.call("read_file", self.path(key))

    def put(self, key, data):
        path, followed = self.path(key), self.has_followers and len(data) < 10_000
        for seen in self.agent.call("replace_file", path, path + self.world.new_name(".draft"), data, followed):
            if seen != data:
                self.world.fail(DATA, "follower",
                                f"a reader beside the writer of {key} in {self.name} got {len(seen)} bytes with "
                                f"{seen.count(0)} zeros, in place of {len(data)} with {data.count(0)}")

    def delete(self, key):
        self.agent.call("remove_file", self.path(key))


class Volume(Service):
    """Calls go through any of its two connections."""

    noun, target, refusal = "volume", "volume:{}/", "SQLITE_PERM|SQLITE_READONLY|SQLITE_AUTH"
    sizes = (10, 3000, 20_000)

    def open(self):
        self.links = [self.write_link() for _ in range(2)]
        self.agent = Agent(self, LD_PRELOAD=self.site.binary.with_name("libcairn-sqlite.so"), CAIRN_SQLITE_LOG="1")

    def write_link(self):
        link = self.site.folder / self.world.new_name("link")
        settings = {"endpoints": self.site.endpoints(), "timeout": f"{CALL_TIMEOUT_S}s"}
        if self.user:
            link.with_suffix(".password").write_text(password_of(self.user))
            settings.update(user=self.user, password_file=f"{link.name}.password")
        if self.site.tls:
            settings.update(cacert=self.world.authority.path("ca.pem"))
        return str(volumes.write_link(link, self.name, [], **settings))

    def sql(self, *statement):
        try:
            return self.agent.call("sql", random.choice(self.links), *statement)
        except OSError as error:
            if "SQLITE_CORRUPT" in str(error):
                raise Violation(DATA, str(error)) from error
            raise

    def prepare(self):
        self.sql("create table if not exists t(key primary key, data)")

    def get(self, key):
        rows = self.sql("select data from t where key = ?", key)
        return rows[0][0] if rows else None

    def put(self, key, data):
        self.sql("replace into t values(?, ?)", key, data)

    def delete(self, key):
        self.sql("delete from t where key = ?", key)


class Pair(Service):
    """A program that keeps the map in its memory, and notices a request that runs twice."""

    sizes, pace_s = (10, 50), 1.5
    PROGRAM = """import json, sys
values, seen = json.loads(input() or "[{}, []]")
print("ready")
for line in sys.stdin:
    if line == "SAVE\\n":
        print(json.dumps([values, seen]))
        continue
    request, key, *value = line.split()
    if value:
        values[key] = value[0]
        seen.append(request)
    print(values.get(key, "-") if len(set(seen)) == len(seen) else "twice")"""

    def open(self):
        variables = self.site.environment(self.user)
        self.copy = Copy(self.world.logs, variables.pop("ETCDCTL_ENDPOINTS"), self.name,
                         [sys.executable, "-BS", "-c", self.PROGRAM], "--save-line=SAVE", "--save-every=50",
                         f"--answer-timeout={PATIENCE_S:.0f}s", environment=variables)
        self.copy.command = [self.site.binary, *self.copy.command[self.copy.command.index("pair"):]]
        self.copy.start()
        self.stack.callback(self.copy.wait_or_kill, 3)
        self.stack.callback(self.copy.process.terminate)
        wait_for(lambda: self.copy.call("GET", "/status")[0] or not self.copy.running(), "a pair", failure=OSError)
        if not self.copy.running():
            raise OSError(self.copy.log_end(3))
        self.copy.usual_statuses = ()

    def ask(self, line):
        request = self.world.new_name("request")
        for _ in range(random.choice([1, 1, 2])):  # with the same idempotency key
            status, answer = self.copy.ask(f"{request} {line}", request, 2 * CALL_TIMEOUT_S)
            if status != 200:
                raise OSError(f"{status} {answer}")
            if answer == "twice":
                raise Violation(DATA, "a request has run twice")
        return None if answer == "-" else bytes.fromhex(answer)

    def get(self, key):
        return self.ask(key)

    def put(self, key, data):
        self.ask(f"{key} {data.hex()}")

    def delete(self, key):
        self.ask(f"{key} -")
