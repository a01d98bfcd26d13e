#!/usr/bin/python3
"""Kills, pauses and cuts for `cairn run` and `cairn pair`. Many locks or pairs run side by side on one cluster, whose
members fail too.

cairn run: two commands never run at once, and no write under an old token is accepted.
cairn pair: no answer is lost or contradicted, and no request runs twice.
"""

import argparse
import collections
import concurrent.futures
import contextlib
import http.client
import itertools
import json
import random
import signal
import threading
import time
import urllib.error

from cluster import Cluster, encode_json, free_ports, wait_for
from primary_machines import Copy, Machine, Proxies, ticket_programs

TTL_S = 2
# All processes of the command share the lock on the file. So it is free only when the last of them is gone.
COMMAND = """exec 9>>"$1/busy"; flock -n 9 || echo "$CAIRN_FENCE" >>"$1/overlaps"
$2 sleep 3600 &
echo "$CAIRN_FENCE $PPID" >>"$1/fences"; wait"""


class Lane:
    """One lock or pair: its machines, its clients, and one fault at a time."""

    def __init__(self, cluster, proxies, number, seed):
        self.cluster, self.name = cluster, f"{type(self).__name__}{number}"
        self.random = random.Random(f"{seed} {self.name}")
        self.links = [[proxies.add(m.client) for m in cluster.members] for _ in range(2)]
        self.machines, self.clients = [], []
        self.counts = collections.Counter()
        self.over = threading.Event()

    def endpoints(self, index):
        return ",".join(proxy.address for proxy in self.random.sample(self.links[index][:3], 3))

    def strike(self, index):
        machine, kind = self.machines[index], self.random.choice(["kills", "pauses", "cuts"])
        length = self.random.uniform(0.2, 1.6) * TTL_S
        self.counts[kind] += 1
        with machine.family(self.generations()) as send:
            if kind == "kills":
                send(signal.SIGKILL)
                machine.wait()
                time.sleep(length / 2)
                machine.start()
            elif kind == "pauses":
                send(signal.SIGSTOP)
                time.sleep(length)
                send(signal.SIGCONT)
            else:
                links = self.links[index]
                cut = links if self.random.random() < 0.7 else self.random.sample(links, 2)
                for proxy in cut:
                    proxy.set_cut(True)
                time.sleep(length)
                for proxy in cut:
                    proxy.set_cut(False)

    def logs(self):
        return "\n".join(f"--- {m.log.name}:\n{m.log_text()[-1500:]}" for m in self.machines)

    def run(self, faults):
        with contextlib.ExitStack() as stack:
            for machine in self.machines:
                stack.enter_context(machine)
            pool = stack.enter_context(concurrent.futures.ThreadPoolExecutor())
            stack.callback(self.over.set)
            clients = [pool.submit(client) for client in self.clients]
            for _ in range(faults):
                active = wait_for(self.active, f"{self.name} has a primary", explain=self.logs)
                time.sleep(self.random.uniform(0.1, 0.6))  # clients work meanwhile
                self.strike(self.machines.index(active) if self.random.random() < 0.8 else self.random.randrange(2))
            self.over.set()
            for client in clients:
                client.result()
            self.check()
        return self.counts


class Lock(Lane):
    def __init__(self, cluster, proxies, number, seed):
        super().__init__(cluster, proxies, number, seed)
        self.folder = cluster.folder / self.name
        self.folder.mkdir()
        (self.folder / "fences").touch()
        self.escapes = number % 2 == 1
        self.machines = [Machine(self.folder / f"{i}.log",
                                 ["run", "--lock", self.name, f"--ttl={TTL_S}", f"--endpoints={self.endpoints(i)}",
                                  "--", "sh", "-c", COMMAND, "sh", self.folder, "setsid" if self.escapes else ""])
                         for i in range(2)]
        self.clients = [self.write]
        self.accepted = []  # (revision, token)

    def generations(self):
        """`cairn run`, its guard and the command. A child that leaves its group needs one of the first two."""
        return 1 if self.escapes else self.random.randint(1, 3)

    def fences(self):
        """Each with the pid of its guard."""
        return [line.split() for line in (self.folder / "fences").read_text().split("\n")[:-1]]

    def active(self):
        for machine in self.machines:
            if machine.process.poll() is not None:
                assert machine.process.returncode == 75, self.logs()
                machine.start()
        return next((m for m in self.machines for _, guard in self.fences()[-1:] if m.has_child(int(guard))), None)

    def write(self):
        """As the command, and as late writes of the commands before it."""
        chance = random.Random(self.name)
        while not self.over.wait(0.2):
            if not (fences := [fence for fence, _ in self.fences()]):
                continue
            fence = chance.choice(fences[-2:])
            try:
                answer = chance.choice(self.cluster.members).post(
                    "/v3/kv/put", json.loads(encode_json(key=f"data of {self.name}")), {"Cairn-Fence": fence})
            except urllib.error.HTTPError as error:
                self.counts["refused writes"] += b"the lock is lost" in error.read()
            except (OSError, http.client.HTTPException):
                pass
            else:
                assert fence == fences[-1], f"a write with {fence} was accepted after {fences[-1]} had the lock"
                self.accepted.append((int(answer["header"]["revision"]), int(fence.rpartition("@")[2])))

    def check(self):
        wait_for(self.active, f"{self.name} has a holder", explain=self.logs)
        assert not (self.folder / "overlaps").exists(), f"two commands of {self.name} ran at once"
        tokens = [int(fence.rpartition("@")[2]) for fence, _ in self.fences()]
        assert tokens == sorted(set(tokens)), f"the tokens of {self.name} do not rise: {tokens}"
        successors = dict(itertools.pairwise(tokens))
        for revision, token in self.accepted:
            assert revision <= successors.get(token, revision), f"{self.name}: a write with {token} at {revision}"
        self.counts.update({"commands": len(tokens), "accepted writes": len(self.accepted)})


class Pair(Lane):
    def __init__(self, cluster, proxies, number, seed, program):
        super().__init__(cluster, proxies, number, seed)
        for index, port in enumerate(free_ports(2)):
            self.links[index].append(proxies.add(port))  # for the other copy; clients are not cut off
            self.machines.append(Copy(cluster.folder, self.endpoints(index), self.name, program, f"--ttl={TTL_S}",
                                      f"--advertise-url=http://{self.links[index][-1].address}", "--save-line=SAVE",
                                      "--save-every=50", *cluster.etcdctl_flags, port=port))
        self.clients = [lambda c=client: self.ask(c) for client in "ab"]
        self.answers = {}  # by request
        self.highest = 0

    def generations(self):
        return 1

    def active(self):
        assert all(m.process.poll() is None for m in self.machines), f"a copy has stopped\n{self.logs()}"
        return next((m for m in self.machines if m.status().get("role") == "primary"), None)

    def note(self, line, text, highest_before):
        if line not in self.answers:
            assert int(text.split()[0]) > highest_before, f"{self.name}: {text!r} came after ticket {highest_before}"
        assert text.endswith(f" {line}"), f"{self.name}: {line} got the answer {text!r}"
        assert self.answers.setdefault(line, text) == text, f"{self.name}: {text!r} contradicts {self.answers[line]!r}"

    def ask(self, client):
        chance, keys = random.Random(self.name + client), []
        for count in itertools.count():
            repeats = bool(keys) and chance.random() < 0.15
            line = chance.choice(keys[-100:]) if repeats else f"{client}{count}"
            keyed, highest, status = repeats or chance.random() < 0.7, self.highest, None
            while status is None or keyed and status != 200:
                if self.over.wait(0.15):
                    return
                status, text = chance.choice(self.machines).ask(line, line if keyed else None, timeout_s=TTL_S)
                assert status in (0, 200, 503, 504), f"{self.name}: {status} {text}"
            if status == 200:
                self.note(line, text, highest)
                self.highest = max(self.highest, int(text.split()[0]))
                keys += [line] if keyed and not repeats else []
            self.counts["repeated requests" if repeats else "answers" if status == 200 else "unanswered"] += 1

    def check(self):
        def last():
            status, text = wait_for(self.active, "a primary", explain=self.logs).ask("last", "last")
            return status == 200 and text
        self.note("last", wait_for(last, f"{self.name} answers", explain=self.logs), self.highest)
        tickets = {int(text.split()[0]): text.split() for text in self.answers.values()}
        assert len(tickets) == len(self.answers), f"{self.name} has given out a number twice"
        for number, ticket in tickets.items():
            following = tickets.get(number + 1)
            assert following is None or following[2] == ticket[1], f"{self.name}: {following} contradicts {ticket}"
        # Each client may have left one more request open.
        most = len(tickets) + self.counts["unanswered"] + len(self.clients)
        assert max(tickets) <= most, f"{self.name} has run a request twice"

        def level():
            return self.active() and len({m.status().get("requests") for m in self.machines}) == 1
        wait_for(level, f"the backup of {self.name} has replayed everything", explain=self.logs)
        self.counts["takeovers"] = sum(m.log_text().count("this copy is the primary") for m in self.machines) - 1


def trouble_members(cluster, seed, over, counts):
    chance = random.Random(seed)
    while not over.wait(chance.uniform(2, 8) * TTL_S):
        member = chance.choice([cluster.leader(), *cluster.members])
        harm, mend = chance.choice([(member.kill, member.start), (member.pause, member.resume)])
        harm()
        over.wait(chance.uniform(0.5, 1.5) * TTL_S)
        mend()
        cluster.wait_healthy()
        counts["faults of members"] += 1


def endure(cluster, command, faults, lanes, seed):
    """Returns counts of what happened. AssertionError if a promise was broken."""
    proxies, over, counts = Proxies(), threading.Event(), collections.Counter()
    if command == "run":
        all_lanes = [Lock(cluster, proxies, number, seed) for number in range(lanes)]
    else:
        programs = ticket_programs(cluster.folder)
        languages = itertools.chain(["node", "python"], itertools.cycle(["c", "c", "c", "python"]))
        all_lanes = [Pair(cluster, proxies, number, seed, programs[next(languages)]) for number in range(lanes)]
    with concurrent.futures.ThreadPoolExecutor(lanes + 1) as pool:
        members = pool.submit(trouble_members, cluster, seed, over, counts)
        running = [pool.submit(lane.run, len(range(number, faults, lanes))) for number, lane in enumerate(all_lanes)]
        concurrent.futures.wait(running)
        over.set()
        members.result()
    return sum((lane.result() for lane in running), counts)


def main():
    parser = argparse.ArgumentParser(prog="./x endurance --primary", description=__doc__)
    parser.add_argument("--commands", nargs="+", choices=["run", "pair"], default=["run", "pair"])
    parser.add_argument("--faults", type=int, default=500, help="for each command (default 500)")
    parser.add_argument("--lanes", type=int, default=16, help="locks or pairs side by side (default 16)")
    parser.add_argument("--seed", type=int, default=random.randrange(1 << 32), help="chooses the faults")
    options = parser.parse_args()
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    for command in options.commands:
        began = time.monotonic()
        with Cluster() as cluster:
            counts = endure(cluster, command, options.faults, options.lanes, options.seed)
        print(f"cairn {command}, seed {options.seed}, {time.monotonic() - began:.0f} s: "
              + ", ".join(f"{count} {name}" for name, count in sorted(counts.items())), flush=True)
        needed = ["accepted writes", "refused writes"] if command == "run" else ["answers", "takeovers"]
        assert all(counts[name] for name in needed), "the run is too short to show anything"


if __name__ == "__main__":
    main()
