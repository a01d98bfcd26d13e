#!/usr/bin/env python3
"""A backup into a repository reads and writes only what has changed (docs/operating/backup.md#what-a-backup-costs)."""

import contextlib
import itertools
import pathlib
import random
import re
import shutil
import time
import unittest
import uuid

from cluster import Cluster, run_cairn, wait_for
from contents import EVERYTHING, encoded
from s3_cluster import STEADY_MS

STORES = ("default", "shards")
KEYS, CHANGES = 1280, 128


def key_of(number):
    """Neighbours are far apart, and in both shards."""
    return encoded(f"{number:06}"[::-1])


def bytes_read(process):
    """A process also counts those of its children, once they have ended."""
    return int(re.search(r"rchar: (\d+)", pathlib.Path(f"/proc/{process}/io").read_text())[1])


def bytes_read_without_merges(member):
    """A store merges its files at moments of its own, with or without backups."""
    pid, merged = member.process.pid, 0
    for thread in pathlib.Path(f"/proc/{pid}/task").iterdir():
        with contextlib.suppress(OSError):  # another thread may have ended
            if (thread / "comm").read_text().strip() in ("merge", "reclaim"):
                merged += bytes_read(f"{pid}/task/{thread.name}")
    return bytes_read(pid) - merged


class RepositoryChangesTest(unittest.TestCase):
    def setUp(self):
        self.began = time.monotonic()
        cluster = Cluster(extra=["--scrub-interval=0"], election_ms=STEADY_MS)
        self.cluster = self.enterContext(cluster.with_loops_and_peer_tls())
        self.cluster.ensure_created("store", "shards", "--sharded", "--split-at=5")
        self.folder, self.random = self.cluster.folder / "backups", random.Random(1)

    def call(self, store, path, **request):
        """A write has an id, so that it can be repeated while leaders change."""
        headers, errors = {"cairn-store": store}, []
        if path == "kv/txn":
            headers["cairn-request-id"] = uuid.uuid4().hex

        def attempt():
            try:
                return self.cluster.running()[0].post(f"/v3/{path}", request, headers)
            except OSError as error:
                errors.append(error)
                return None
        return wait_for(attempt, f"{path} in {store}", explain=lambda: str(errors[-3:]))

    def put(self, store, numbers, **more):
        """Returns the revision."""
        for first in range(0, len(numbers), 128):
            puts = [{"request_put": {"key": key_of(n), "value": encoded(self.random.randbytes(200).hex()), **more}}
                    for n in numbers[first:first + 128]]
            answer = self.call(store, "kv/txn", success=puts)
        return int(answer["header"]["revision"])

    def change(self, keys):
        """The compaction hides every trace of the deleted keys."""
        for store in STORES:
            numbers = self.random.sample(range(keys), CHANGES + 8)
            deletes = [{"request_delete_range": {"key": key_of(n)}} for n in numbers[CHANGES:]]
            self.call(store, "kv/txn", success=deletes)
            self.call(store, "kv/compaction", revision=self.put(store, numbers[:CHANGES]))

    def back_up(self):
        """Returns what it says of each store."""
        done = run_cairn("backup", f"--repository={self.folder}", f"--endpoints={self.cluster.running()[0].client}",
                         "--command-timeout=60s")
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        told = dict(re.findall(r"\] (\w+): (.*)", done.stdout + done.stderr))
        return [told[store] for store in STORES]

    def back_up_changes(self):
        for told in self.back_up():
            self.assertIn("of changes", told)

    def await_comparison(self):
        """A minute after their start, members read all their keys to compare them. Only a slow run gets that far."""
        def rests():
            nonlocal read, since
            now = sum(map(bytes_read_without_merges, self.cluster.members))
            if now - read > 100_000:
                read, since = now, time.monotonic()
            return time.monotonic() - since > 3

        read, since = 0, time.monotonic()
        if since - self.began > 55:
            wait_for(rests, "the members have stopped reading")

    def cost(self, keys, change_more=lambda: None):
        """The median bytes that the members and the command read, and that the repository gets."""
        def counts():
            return (sum(map(bytes_read_without_merges, self.cluster.members)), bytes_read("self"),
                    sum(file.stat().st_size for file in self.folder.glob("data/*/*")))
        rounds = []
        for _ in range(3):
            change_more()
            self.change(keys)
            self.await_comparison()
            before = counts()
            self.back_up_changes()
            rounds.append([after - earlier for after, earlier in zip(counts(), before)])
        print(keys, "keys; read by members, read by the command, written:", rounds)
        return [sorted(each)[1] for each in zip(*rounds)]

    def contents(self, store):
        leases = [self.call(store, "lease/timetolive", ID=lease["ID"], keys=True)
                  for lease in self.call(store, "lease/leases")["leases"]]
        return (self.call(store, "kv/range", **EVERYTHING)["kvs"],
                sorted((lease["ID"], sorted(lease.get("keys", []))) for lease in leases))

    def test_the_cost_follows_the_changes_whoever_gives_them_and_everything_comes_back(self):
        costs = []
        for first, keys in ((0, KEYS), (KEYS, 10 * KEYS)):
            for store in STORES:
                self.put(store, range(first, keys))
            for _ in range(2):  # the second one finds a link that outweighs its base, or no change
                self.back_up()
                self.change(keys)
            self.back_up()
            costs.append(self.cost(keys))
        for small, large in zip(*costs):
            self.assertLess(large, 1.5 * small, costs)

        packs = set(self.folder.glob("data/*/*"))
        self.back_up()
        self.assertLess(sum(file.stat().st_size for file in set(self.folder.glob("data/*/*")) - packs), 1000)

        # New shards have never seen the deletions that were compacted before the split.
        self.change(10 * KEYS)
        wait_for(lambda: self.cluster.cairn("store", "split", "shards", "7").returncode == 0, "the shard is split",
                 explain=self.cluster.logs)
        self.assertEqual(["of changes" in told for told in self.back_up()], [True, False])

        for store in STORES:
            for lease in (1, 2, 3):
                self.call(store, "lease/grant", ID=lease, TTL=3600)
                self.put(store, range(100 * lease, 100 * lease + 40), lease=lease)
        self.back_up_changes()
        for store in STORES:
            self.call(store, "lease/revoke", ID=3)
            self.put(store, range(100, 110))
            self.put(store, range(110, 120), lease=2)
        # The member that has given all backups so far misses one. So it leaves the next to the others too.
        giver = self.cluster.members[0]
        for step in (giver.kill, giver.start, lambda: None):
            step()
            self.cluster.wait_healthy(self.cluster.running())
            self.change(10 * KEYS)
            self.back_up_changes()

        self.expect_restores(STORES)

    def test_a_sharded_stores_cost_does_not_follow_its_leases(self):
        for store in STORES:
            self.put(store, range(2 * KEYS))
        self.back_up()
        live, ids, costs = [], itertools.count(1), []

        def grant(count):
            """Each lease holds a key of its own."""
            new = list(itertools.islice(ids, count))
            for lease in new:
                self.call("shards", "lease/grant", ID=lease, TTL=3600)
            for first in range(0, count, 128):
                self.call("shards", "kv/txn", success=[{"request_put": {"key": key_of(10 * KEYS + n), "lease": n}}
                                                       for n in new[first:first + 128]])
            live.extend(new)

        def replace_some():
            for _ in range(4):
                self.call("shards", "lease/revoke", ID=live.pop(self.random.randrange(len(live))))
            grant(4)

        for leases in (100, 1000):
            grant(leases - len(live))
            self.assertIn("of changes", self.back_up()[STORES.index("shards")])  # the other store is idle
            costs.append(self.cost(2 * KEYS, replace_some))
        for small, large in zip(*costs):
            self.assertLess(large, 1.5 * small, costs)

        # A change of leases alone makes no revision.
        self.call("shards", "lease/grant", ID=5000, TTL=3600)
        self.back_up()
        self.call("shards", "lease/revoke", ID=5000)
        self.call("shards", "lease/grant", ID=5001, TTL=3600)
        self.back_up()
        self.expect_restores(["shards"])

    def expect_restores(self, stores):
        saved = [self.contents(store) for store in stores]
        for member in self.cluster.members:
            member.kill()
            shutil.rmtree(member.data_dir)
            own = [flag for flag in member.flags() if flag.startswith(("--name", "--data-dir", "--initial-"))]
            restored = run_cairn("restore", f"--repository={self.folder}", *own)
            self.assertEqual(restored.returncode, 0, restored.stderr)
        for member in self.cluster.members:
            member.start()
        self.cluster.wait_healthy()
        self.assertTrue([self.contents(store) for store in stores] == saved)


if __name__ == "__main__":
    unittest.main()
