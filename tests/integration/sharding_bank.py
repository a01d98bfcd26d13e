#!/usr/bin/env python3
"""A bank on a sharded store, while shards are split and merged and members are killed.

Each member is a gateway for the clients. No client and no operator repairs anything. The sum of all accounts must be
right in every read, after every revision of a watch, and in a backup. No acknowledged transfer may be lost."""

import argparse
import base64
import collections
import concurrent.futures
import contextlib
import http.client
import json
import random
import re
import threading
import time

from cluster import Cluster, wait_for
from contents import encoded

ACCOUNTS = [f"account/{i:02}" for i in range(40)]
OPENING = 100
ALL_ACCOUNTS = {"key": encoded("account/"), "range_end": encoded("account0")}


class Failed(Exception):
    """A call without a result. It may have had its effect."""


class Client:
    """A store through the JSON gateway. After a failure it goes to another member."""

    def __init__(self, members, store):
        self.members, self.headers, self.connection = members, {"cairn-store": store}, None
        self.login = {}

    def send(self, path, request):
        if not self.connection:
            member = random.choice(self.members)
            self.connection = member.connect()
            self.login = member.log_in(self.headers["cairn-store"])
        self.connection.request("POST", f"/v3/{path}", json.dumps(request), self.login | self.headers)
        return self.connection.getresponse()

    def call(self, path, **request):
        with self.failures():
            answer = json.load(self.send(path, request))
            if "error" in answer:
                raise Failed(answer["error"])
            return answer

    @contextlib.contextmanager
    def failures(self):
        try:
            yield
        except (OSError, http.client.HTTPException, json.JSONDecodeError) as error:
            self.close()
            raise Failed(repr(error)) from error

    def close(self):
        if self.connection:
            self.connection.close()
        self.connection = None


def number(kv):
    return int(base64.b64decode(kv["value"]))


def put(key, value):
    return {"request_put": {"key": encoded(key), "value": encoded(str(value))}}


def check_sum(kvs, where):
    assert (len(kvs), sum(map(number, kvs))) == (len(ACCOUNTS), len(ACCOUNTS) * OPENING), f"{where}: {kvs}"


class Bank(contextlib.ExitStack):
    """Clients in threads, for as long as it is open. `done` counts their work, and `failed` has their errors."""

    def __init__(self, cluster, store="bank", tellers=3, pause_s=0.01):
        super().__init__()
        self.cluster, self.store, self.pause_s = cluster, store, pause_s
        self.done, self.failed, self.longest_s = collections.Counter(), collections.Counter(), 0.0
        self.receipts = [0] * tellers  # acknowledged transfers
        self.revision = self.watched = int(self.client().call(
            "kv/txn", success=[put(account, OPENING) for account in ACCOUNTS])["header"]["revision"])
        self.copy = {encoded(account): {"value": encoded(str(OPENING))} for account in ACCOUNTS}
        threads = self.enter_context(concurrent.futures.ThreadPoolExecutor(tellers + 5))
        self.ending = threading.Event()
        self.callback(self.ending.set)
        self.threads, self.running = threads, []
        for teller in range(tellers):
            self.repeat(self.transfer, teller)
        self.repeat(self.audit)
        self.repeat(self.watch)

    def client(self, store=None):
        client = Client(self.cluster.members, store or self.store)
        self.callback(client.close)
        return client

    def repeat(self, work, *arguments):
        def run(client):
            since = time.monotonic()
            while not self.ending.wait(self.pause_s):
                try:
                    work(client, *arguments)
                except Failed as error:
                    self.failed[str(error)] += 1
                    continue
                if work == self.transfer:
                    self.longest_s = max(self.longest_s, time.monotonic() - since)
                    since = time.monotonic()
        self.running.append(self.threads.submit(run, self.client()))

    def transfer(self, client, teller):
        keys = [*random.sample(ACCOUNTS, 2), f"teller/{teller}"]
        acknowledged = self.receipts[teller]  # before the read: at the end, two threads work for one teller
        read = client.call("kv/txn", success=[{"request_range": {"key": encoded(key)}} for key in keys])
        kvs = [each["response_range"].get("kvs", [{"value": encoded("0")}])[0] for each in read["responses"]]
        giver, taker, receipts = map(number, kvs)
        assert receipts >= acknowledged, f"teller {teller} has lost a transfer"
        amount = random.randrange(1, 10)
        answer = client.call(
            "kv/txn",
            compare=[{"key": encoded(key), "target": "MOD", "mod_revision": kv.get("mod_revision", 0)}
                     for key, kv in zip(keys, kvs)],
            success=[put(key, value) for key, value in zip(keys, (giver - amount, taker + amount, receipts + 1))])
        if answer.get("succeeded"):
            self.receipts[teller] = receipts + 1
            self.revision = max(self.revision, int(answer["header"]["revision"]))
            self.done["transfers"] += 1

    def audit(self, client):
        past = self.revision
        now = client.call("kv/range", **ALL_ACCOUNTS)
        assert int(now["header"]["revision"]) >= past, "a read is stale"
        check_sum(now["kvs"], "now")
        check_sum(client.call("kv/range", **ALL_ACCOUNTS, revision=past)["kvs"], f"revision {past}")
        self.done["audits"] += 1
        self.ending.wait(5 * self.pause_s)

    def watch(self, client):
        with client.failures(), contextlib.closing(client):
            lines = client.send("watch", {"create_request": {**ALL_ACCOUNTS, "start_revision": self.watched + 1}})
            for line in lines:
                result = json.loads(line).get("result")
                if result is None or result.get("canceled"):
                    raise Failed(line.decode())
                revisions = collections.defaultdict(list)
                for event in result.get("events", []):
                    revisions[int(event["kv"]["mod_revision"])].append(event["kv"])
                for revision, kvs in revisions.items():
                    assert revision > self.watched, f"the watch goes back to {revision}"
                    self.copy.update((kv["key"], kv) for kv in kvs)
                    check_sum(self.copy.values(), f"the watch at {revision}")
                    self.watched = revision
                    self.done["events"] += len(kvs)
                if self.ending.is_set():
                    return
            raise Failed("the watch has ended")

    def wait_until(self, condition, what):
        def holds():
            for thread in self.running:
                if thread.done():
                    thread.result()
            return condition()
        wait_for(holds, what, explain=lambda: f"{self.done} {self.failed.most_common(5)}")

    def wait_for_more(self, *counts):
        before = self.done.copy()
        self.wait_until(lambda: all(self.done[count] > before[count] for count in counts), f"more {counts}")

    def check_backup(self, *flags):
        """Saves the cluster, and makes another store of this one."""
        path, acknowledged = self.cluster.folder / "backup", self.revision
        for command in (["backup", path], ["store", "create", "again", f"--from={path}", f"--from-store={self.store}",
                                           *flags]):
            result = self.cluster.cairn(*command)
            assert result.returncode == 0, result
        saved = self.client("again").call("kv/range", **ALL_ACCOUNTS)
        assert int(saved["header"]["revision"]) >= acknowledged
        check_sum(saved["kvs"], "the backup")
        assert self.cluster.cairn("store", "rm", "again", "--yes").returncode == 0

    def finish(self):
        revision = self.revision
        self.wait_until(lambda: self.watched >= revision, "the watch has all transfers")
        self.wait_for_more("transfers", "audits")
        self.ending.set()
        # The watch ends with its next event.
        while not self.running[len(self.receipts) + 1].done():
            with contextlib.closing(self.client()) as client:
                self.transfer(client, 0)
        for thread in self.running:
            thread.result()


def reshard(bank, key, bounds):
    """One split or merge at this key. `bounds` has the keys at which shards begin."""
    merges = key in bounds
    while (result := bank.cluster.cairn("store", "merge" if merges else "split", bank.store, key)).returncode != 0:
        bank.failed[result.stderr] += 1
        if bank.ending.wait(0.05):
            return
    bounds.remove(key) if merges else bounds.add(key)
    bank.done["merges" if merges else "splits"] += 1


def groups_led_by(member):
    try:
        return re.findall(r'cairn_copy_is_leader\{store="(.*)"\} 1', member.get("/metrics")[1])
    except OSError:
        return []


def kill_one(bank, of_root):
    """Returns as soon as the victim listens again, which may be before its groups have new leaders."""
    for victim in random.sample(bank.cluster.members, len(bank.cluster.members)):
        led = groups_led_by(victim)
        if bank.store in led if of_root else led:
            break
    assert victim.running(), f"{victim.name} has ended by itself"
    victim.kill()
    victim.start()
    bank.done.update({"kills": 1, "of the root's leader": bank.store in led,
                      "of a shard's leader": bool(set(led) - {bank.store})})
    bank.wait_until(lambda: victim.status("/version") == 200 or not victim.running(), f"{victim.name} is back")
    assert victim.running(), f"{victim.name} does not start"


def run(cluster, kills, say=lambda text: None):
    bounds = {ACCOUNTS[20]}
    created = cluster.cairn("store", "create", "bank", "--sharded", f"--split-at={min(bounds)}")
    assert created.returncode == 0, created
    with Bank(cluster) as bank:
        # Several commands at once, so that the store always has a replacement to do.
        for account in ACCOUNTS[10::10]:
            bank.repeat(lambda _, key: reshard(bank, key, bounds), account)
        for kill in range(1, kills + 1):
            kill_one(bank, of_root=kill % 3 == 1)
            # The kills must not be so quick that they hit a store that does nothing.
            if kill % 4 == 0:
                bank.wait_for_more("transfers")
            bank.wait_until(lambda: bank.done["splits"] + bank.done["merges"] >= bank.done["kills"] // 10, "a split")
            if kill % 100 == 0:
                say(dict(bank.done))
        cluster.wait_healthy()
        bank.check_backup()
        bank.finish()
        say(f"The bank is right: {dict(bank.done)}")
        say(f"{bank.failed.total()} calls failed. The longest wait of a teller was {bank.longest_s:.1f} s.")
    assert all(member.running() for member in cluster.members)


def main():
    parser = argparse.ArgumentParser(prog="./x endurance --bank", description=__doc__)
    parser.add_argument("--kills", type=int, default=1000)
    parser.add_argument("--members", type=int, default=4)
    parser.add_argument("--election-ms", type=int, default=100)
    options = parser.parse_args()
    began = time.monotonic()
    with Cluster(options.members, election_ms=options.election_ms) as cluster:
        run(cluster, options.kills, lambda text: print(f"{time.monotonic() - began:4.0f} s  {text}", flush=True))


if __name__ == "__main__":
    main()
