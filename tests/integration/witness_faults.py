#!/usr/bin/env python3
"""Kills, pauses and cuts real clusters of two machines and a witness while clients write.

It checks that no acknowledged write is lost, that there are never two writers, and that no single fault stops a
cluster. It prints how long writes waited. The members have their default timeouts.
"""

import argparse
import base64
import collections
import concurrent.futures
import contextlib
import http.client
import itertools
import json
import random
import socket
import statistics
import threading
import time

from cluster import BINARY, Cluster, encode_json, free_ports, wait_for
from writer import Clients

WITNESS = [str(BINARY), "witness"]
KINDS = ("kill", "pause", "isolate", "cut a link")


class Pair(Cluster):
    """`members` has the two machines and then the witness."""

    def __init__(self, **options):
        super().__init__(3, **options)
        *self.machines, self.witness = self.members
        self.witness.command = WITNESS

    def running(self):
        return [m for m in self.machines if m.running()]

    def all_published(self, on):
        return on.command is WITNESS or super().all_published(on)

    def whole(self):
        """Whether it can spare any one of the three."""
        def two_copies(member):
            with contextlib.suppress(OSError):
                return "\ncairn_data_copies 2\n" in member.get("/metrics")[1]
            return False
        return all(m.healthy() for m in (self.witness, *self.machines)) and all(map(two_copies, self.machines))

    def wait_whole(self):
        wait_for(lambda: self.whole() or time.sleep(0.1), "there are two copies and a witness", explain=self.logs)


class Links:
    """Relays in front of the members' peer ports. A link that is cut holds its bytes back, as TCP would."""

    def __init__(self, members):
        self.open = {frozenset(pair): threading.Event() for pair in itertools.combinations(members, 2)}
        self.heal()
        self.urls, self.listeners = {}, []
        for member, port in zip(members, free_ports(len(members))):
            self.urls[member] = f"http://127.0.0.1:{port}"
            self.listeners.append(socket.create_server(("127.0.0.1", port)))
            member.extra.append(f"--initial-advertise-peer-urls={self.urls[member]}")
            threading.Thread(target=self.accept, args=(self.listeners[-1], member), daemon=True).start()
        for member in members:
            member.initial_cluster = ",".join(f"{m.name}={url}" for m, url in self.urls.items())

    def cut(self, a, b):
        self.open[frozenset((a, b))].clear()

    def heal(self):
        for link in self.open.values():
            link.set()

    def close(self):
        self.heal()
        for listener in self.listeners:
            listener.shutdown(socket.SHUT_RDWR)
            listener.close()

    def accept(self, listener, member):
        with contextlib.suppress(OSError):
            while True:
                threading.Thread(target=self.relay, args=(listener.accept()[0], member), daemon=True).start()

    def relay(self, near, member):
        with near, contextlib.suppress(OSError), socket.create_connection(member.peer.split(":")) as far:
            # A member's first bytes have its URL. Those of a process that only asks who it is do not.
            hello = near.recv(4096, socket.MSG_PEEK)
            caller = next((m for m, url in self.urls.items() if url.encode() in hello), None)
            link = self.open.get(frozenset((caller, member)))
            back = threading.Thread(target=self.pump, args=(far, near, link), daemon=True)
            back.start()
            self.pump(near, far, link)
            back.join()

    @staticmethod
    def pump(source, sink, link):
        with contextlib.suppress(OSError):
            sink.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            while data := source.recv(65536):
                if link is not None:
                    link.wait()
                sink.sendall(data)
        with contextlib.suppress(OSError):
            sink.shutdown(socket.SHUT_RDWR)


class History(Clients):
    """One writer at each machine. Two leaders would give out a revision twice, or one that is not new."""

    def __init__(self, machines):
        super().__init__(machines, len(machines))
        self.acknowledged = {}  # revision -> key
        self.newest = 0
        self.violations = []
        self.times = collections.deque(maxlen=100)  # when the latest of them began and ended

    def first_after(self, moment):
        """When the first write ended that began after this moment."""
        with self._lock:
            return min((ended for began, ended in self.times if began > moment), default=None)

    def _run(self, index):
        with contextlib.closing(http.client.HTTPConnection(self.addresses[index], timeout=5)) as connection:
            for number in itertools.count():
                if self._stop.wait(0.05):
                    return
                try:
                    self._put(connection, f"w/{index}/{number}")
                except (OSError, http.client.HTTPException):
                    connection.close()

    def _put(self, connection, key):
        known, began = self.newest, time.monotonic()
        connection.request("POST", "/v3/kv/put", encode_json(key=key, value="v"))
        answer = connection.getresponse()
        body = answer.read()
        if answer.status != 200:
            return
        revision = int(json.loads(body)["header"]["revision"])
        with self._lock:
            if revision <= known or revision in self.acknowledged:
                self.violations.append(f"two writers: {key} got revision {revision}, after {known}")
            self.acknowledged[revision] = key
            self.newest = max(self.newest, revision)
            self.times.append((began, time.monotonic()))

    def check(self, machine):
        def read():
            with contextlib.suppress(OSError):
                return machine.post("/v3/kv/range", json.loads(encode_json(key="w/", range_end="w0")))["kvs"]
            return None
        held = {int(kv["mod_revision"]): base64.b64decode(kv["key"]).decode() for kv in wait_for(read, "a read")}
        lost = self.acknowledged.items() - held.items()
        assert not lost and not self.violations, f"{machine.name} has lost {sorted(lost)[:10]}; {self.violations[:10]}"


class Trial:
    """One cluster and its faults."""

    def __init__(self, seed, election_ms=1000, extra=()):
        self.random = random.Random(seed)
        self.pair = Pair(election_ms=election_ms, extra=extra)
        self.links = Links(self.pair.members)
        self.history = History(self.pair.machines)
        self.killed = set()
        self.waits = collections.defaultdict(list)  # (fault, role) -> seconds until the next write

    def run(self, faults):
        with contextlib.closing(self.links), self.pair:
            with self.history:
                while faults > 0:
                    faults -= 1
                    self.single_fault()
                    while faults > 0 and self.random.random() < 0.5:
                        faults -= 1
                        self.further_fault()
                    self.links.heal()
                    for member in self.pair.members:
                        self.revive(member)
            self.pair.wait_whole()
            for machine in self.pair.machines:
                self.history.check(machine)
        return self

    def single_fault(self):
        self.pair.wait_whole()
        victim, kind = self.random.choice(self.pair.members), self.random.choice(KINDS)
        role = "witness" if victim is self.pair.witness else "leader" if victim.leads() else "follower"
        began = time.monotonic()
        self.strike(victim, kind)
        struck = time.monotonic()
        ended = wait_for(lambda: self.history.first_after(struck), f"a write after '{kind}' of the {role}",
                         explain=self.pair.logs)
        self.waits[kind, role].append(ended - began)

    def further_fault(self):
        """It meets whatever is still broken, and members return in any order."""
        alive = [m for m in self.pair.members if m.running() and not m.is_paused()]
        self.strike(self.random.choice(alive), self.random.choice(KINDS))
        if self.random.random() < 0.5:
            self.links.heal()
        for member in self.random.sample(self.pair.members, self.random.randint(1, 2)):
            self.revive(member)
        time.sleep(self.random.uniform(0, 2 * self.pair.witness.election_ms / 1000))

    def strike(self, victim, kind):
        others = [m for m in self.pair.members if m is not victim]
        if kind == "kill":
            victim.kill()
            self.killed.add(victim)
        elif kind == "pause":
            victim.pause()
        else:
            for other in others if kind == "isolate" else [self.random.choice(others)]:
                self.links.cut(victim, other)

    def revive(self, member):
        if member in self.killed:
            self.killed.remove(member)
            member.start()
        assert member.running(), f"{member.name} has ended by itself"
        member.resume()


def main():
    parser = argparse.ArgumentParser(prog="./x witness", description=__doc__.split("\n", maxsplit=1)[0])
    parser.add_argument("--faults", type=int, default=1000, help="in all clusters together (%(default)s)")
    parser.add_argument("--clusters", type=int, default=2, help="side by side (%(default)s)")
    parser.add_argument("--seed", type=int, default=1, help="chooses the faults (%(default)s)")
    args = parser.parse_args()
    if not 0 < args.clusters <= args.faults:
        parser.error("give at least one cluster, and at least one fault for each")
    trials = [Trial(f"{args.seed}/{i}") for i in range(args.clusters)]
    with concurrent.futures.ThreadPoolExecutor(args.clusters) as pool:
        list(pool.map(Trial.run, trials, ((args.faults + i) // args.clusters for i in range(args.clusters))))
    writes = sum(len(trial.history.acknowledged) for trial in trials)
    print(f"{args.faults} faults, {writes} acknowledged writes: none lost, never two writers")
    print("seconds from a single fault until a new write is acknowledged:")
    for kind, role in itertools.product(KINDS, ("leader", "follower", "witness")):
        if waits := [wait for trial in trials for wait in trial.waits[kind, role]]:
            print(f"  {kind:10} {role:8} {len(waits):4} times, median {statistics.median(waits):.2f}, "
                  f"most {max(waits):.2f}")


if __name__ == "__main__":
    main()
