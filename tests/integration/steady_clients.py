"""Clients that put, watch, and take locks with leases, whoever serves at their addresses. They note what they are told,
and try again after every error."""

import collections
import concurrent.futures
import http.client
import itertools
import json
import random
import threading
import urllib.error

import contents
from cluster import wait_for
from contents import encoded

ERRORS = (OSError, http.client.HTTPException, ValueError)
BETWEEN_CALLS_S = 0.01  # limits the load


class SteadyClients:
    """Use it as a context."""

    def __init__(self, members, first_revision):
        self.members = members
        self.next_revision = first_revision  # of the watch
        self.events = []
        self.puts = {}  # the revision of each acknowledged one, by key
        self.kept_leases, self.revoked_leases = set(), set()
        self.rounds = collections.Counter()
        self.numbers = itertools.count(1000)
        self.inside = threading.Lock()  # held together with the cluster's lock
        self.ending = threading.Event()
        self.works = (self.put, self.put, self.lease, self.lock, self.lock, self.watch)
        self.threads = concurrent.futures.ThreadPoolExecutor(len(self.works))
        self.running = []

    def __enter__(self):
        self.running = [self.threads.submit(self.repeat, work) for work in self.works]
        return self

    def __exit__(self, *_):
        self.ending.set()
        self.threads.shutdown()
        for one in self.running:
            one.result()

    def wait_for_progress(self):
        before = self.rounds.copy()
        wait_for(lambda: all(self.rounds[work] >= before[work] + 3 for work in self.works), "all clients go on",
                 explain=lambda: str(self.rounds))

    def repeat(self, work):
        while not self.ending.wait(BETWEEN_CALLS_S):
            try:
                work()
                self.rounds[work] += 1
            except ERRORS:
                pass

    def open(self, path, request):
        return random.choice(self.members).open(f"/v3/{path}", request, timeout_s=2)

    def call(self, path, **request):
        with self.open(path, request) as answer:
            return json.load(answer)

    def put(self, lease=0):
        key = encoded(f"put/{next(self.numbers)}")
        self.puts[key] = self.call("kv/put", key=key, value=key, lease=lease)["header"]["revision"]

    def grant(self):
        return self.call("lease/grant", ID=next(self.numbers), TTL=5000)["ID"]

    def lease(self):
        lease = self.grant()
        self.kept_leases.add(lease)
        self.put(lease)

    def lock(self):
        lease = self.grant()
        try:
            self.call("lock/lock", name=encoded("lock"), lease=lease)
            assert not self.inside.locked(), "two clients hold the lock"
            with self.inside:
                self.put()
        finally:
            while not self.revoke(lease) and not self.ending.wait(BETWEEN_CALLS_S):
                pass

    def revoke(self, lease):
        try:
            self.call("lease/revoke", ID=lease)
        except ERRORS as error:
            return isinstance(error, urllib.error.HTTPError) and error.code == 404
        self.revoked_leases.add(lease)
        return True

    def watch(self):
        request = {"create_request": {**contents.EVERYTHING, "start_revision": self.next_revision}}
        with self.open("watch", request) as stream:
            for line in stream:
                for event in json.loads(line).get("result", {}).get("events", []):
                    self.events.append(event)
                    self.next_revision = int(event["kv"]["mod_revision"]) + 1
                    self.rounds[self.watch] += 1
                if self.ending.is_set():
                    return
