"""One cluster with every service, and a writer for each. It needs kazoo.

Each function of `WITHOUT_MOUNTS`, and `file_system`, sets a service up and returns two functions. write(name) returns
when the service has acknowledged the write. kept(names) gives those of the writes that are there. It asks the members,
and no client's cache."""

import collections
import contextlib
import logging
import os
import random
import sqlite3

from kazoo.client import KazooClient
from kazoo.exceptions import NodeExistsError

import mounts
import retries
import volumes
from cluster import PATIENCE_S, free_ports, wait_for
from contents import EVERYTHING, encoded, text
from jobs_workers import JobsCluster
from primary_machines import EXAMPLES, Copy, compile_c
from s3_client import BROKEN

logging.getLogger("kazoo").setLevel(logging.CRITICAL)
# Only a wrong clock can make this rule delete something.
EXPIRY = (b"<LifecycleConfiguration><Rule><Status>Enabled</Status><Filter/><Expiration><Days>300</Days></Expiration>"
          b"</Rule></LifecycleConfiguration>")
READ_VOLUME = """import sqlite3, sys
for name, content in sqlite3.connect(sys.argv[1], timeout=180).execute("select name, content from t"):
    if content == name.encode() * (len(content) // len(name)):
        print(name, len(content))"""


class Everything(JobsCluster, mounts.MountCluster):
    def __init__(self, **options):
        super().__init__(workers=1, **options)
        self.zookeepers = [f"127.0.0.1:{port}" for port in free_ports(len(self.members))]
        for member, address in zip(self.members, self.zookeepers):
            member.extra.append(f"--listen-zookeeper-urls={address}")

    def any_member(self):
        return random.choice(self.running() or self.members)

    def until_answered(self, call, errors):
        """Repeats a call that does no harm if it happens twice. Returns its result."""
        last = None

        def attempt():
            nonlocal last
            try:
                return [call()]
            except errors as error:
                last = error
                retries.count(error)
                return None
        return wait_for(attempt, "an answer", explain=lambda: f"{last!r}\n{self.logs()}")[0]

    def s3(self, method, path, body=b"", **options):
        """The body of the answer. None if a GET finds no object."""
        def attempt():
            answer = self.client(self.any_member()).request(method, path, body, **options)
            return None if (method, answer.status) == ("GET", 404) else answer.ok().body
        return self.until_answered(attempt, (*BROKEN, AssertionError))


def content(name):
    """Too large to be kept in a record, so it goes to the disks."""
    return name.encode() * (300_000 // len(name))


def keys(cluster, _, store="default"):
    def call(path, **request):
        return cluster.until_answered(
            lambda: cluster.any_member().post(f"/v3/kv/{path}", request, {"cairn-store": store}), BROKEN)

    def write(name):
        call("txn", success=[{"request_put": {"key": encoded(f"{first}/{name}")}} for first in "az"])

    def kept(names):
        found = {text(kv["key"]) for kv in call("range", **EVERYTHING)["kvs"]}
        return {name for name in names if {f"a/{name}", f"z/{name}"} <= found}
    return write, kept


def sharded_keys(cluster, stack):
    cluster.ensure_created("store", "shards", "--sharded", "--split-at=m")
    return keys(cluster, stack, "shards")


def zookeeper(cluster, stack):
    retry = {"max_tries": -1, "delay": 0.05, "max_delay": 0.2}
    client = KazooClient(",".join(cluster.zookeepers), timeout=40, connection_retry=retry,
                         command_retry={**retry, "deadline": PATIENCE_S})
    stack.callback(client.close)
    stack.callback(client.stop)
    client.start(PATIENCE_S)

    def write(name):
        with contextlib.suppress(NodeExistsError):  # the answer to an earlier try was lost
            client.retry(client.create, f"/{name}")
    return write, lambda names: set(names) & set(client.retry(client.get_children, "/"))


def objects(cluster, _):
    cluster.s3("PUT", "objects")
    cluster.s3("PUT", "objects", EXPIRY, query={"lifecycle": ""})
    return (lambda name: cluster.s3("PUT", f"objects/{name}", content(name)),
            lambda names: {name for name in names if cluster.s3("GET", f"objects/{name}") == content(name)})


def jobs(cluster, _):
    cluster.s3("PUT", "jobs")
    cluster.s3("PUT", "jobs/words", b"to\nbe\nor\nnot\nto\nbe\n")

    def write(name):
        done = cluster.job("run", "-input", "s3://jobs/words", "-output", f"s3://jobs/{name}", "-mapper", "cat",
                           "-reducer", "uniq", member=cluster.any_member())
        assert done.returncode == 0, done

    def kept(names):
        return {name for name in names
                if (cluster.s3("GET", f"jobs/{name}/part-00000") or b"").split() == b"be not or to".split()}
    return write, kept


def volume(cluster, stack):
    link = volumes.create(cluster, "shop")
    database = stack.enter_context(contextlib.closing(volumes.connect(link, check_same_thread=False)))
    database.execute("create table t(name primary key, content)")

    def write(name):
        cluster.until_answered(lambda: database.execute("replace into t values(?, ?)", (name, content(name))),
                               sqlite3.OperationalError)

    def kept(names):
        with volumes.start_python(READ_VOLUME, link) as reader:
            assert reader.wait_for_end() == 0, reader.lines[-10:]
        return {name for name in names if f"{name} {len(content(name))}" in reader.lines}
    return write, kept


def file_system(cluster, _):
    cluster.ensure_created("fs", "home")
    # Each mount has a folder of its own, so both hold closed files at once that only the later fsync makes durable.
    folders = [cluster.mount("home", at, "--sync-close=false") / str(at) for at in range(2)]
    for folder in folders:
        folder.mkdir()

    def write(name):
        for folder in folders:
            (folder / name).write_bytes(content(name))
        for folder in folders:
            with open(folder / name, "rb") as file:
                os.fsync(file.fileno())

    def kept(names):
        for mount in cluster.mounts:
            assert mount.unmount() == 0, mount.log_text()
        reader = cluster.mount("home", 2)
        return {name for name in names if all(path.exists() and path.read_bytes() == content(name)
                                              for path in (reader / folder.name / name for folder in folders))}
    return write, kept


def pair(cluster, stack):
    program = compile_c(EXAMPLES / "tickets.c", cluster.folder / "tickets")
    copy = stack.enter_context(Copy(cluster.folder, cluster.endpoints(), "tickets", [program], "--save-line=SAVE",
                                    "--answer-timeout=60s"))
    tickets, asked = {}, set()

    def ask(name):
        asked.add(name)

        def attempt():
            status, ticket = copy.ask(name, key=name)[:2]
            assert status == 200, ticket
            return ticket
        return cluster.until_answered(attempt, (*BROKEN, AssertionError))

    def kept(names):
        copy.kill()
        copy.start()
        # Tickets are numbered, so a lost request shows as a number that is given again.
        numbers = {name: int(tickets[name].split()[0]) for name in names}
        given, following = collections.Counter(numbers.values()), int(ask("following").split()[0])
        assert following <= len(asked), "a request has run twice"
        # A recent key also gets its first answer again, with its random part.
        forgotten = {name for name in list(tickets)[-5:] if ask(name) != tickets[name]}
        return {name for name, number in numbers.items() if given[number] == 1 and number < following} - forgotten
    return lambda name: tickets.update({name: ask(name)}), kept


WITHOUT_MOUNTS = (keys, sharded_keys, zookeeper, objects, jobs, volume, pair)
