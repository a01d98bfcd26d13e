"""A cluster with one sharded store, whose shards are split and merged while a test runs."""

import contextlib
import json
import random
import threading

from certificates import shared_authority
from cluster import Cluster, free_ports, run_cairn, wait_for
from production import ADDRESSES
from secure import Login, briefly_guarded, switch_users_on

STORE = "shop"


class ShardedCluster(Cluster):
    """Once it is entered, each member's `client` is the address of the store. So all methods of Cluster use that.

    `secure`: with TLS and the users of secure.py. The certificate "own" is that of the store's user root.
    `create`: more flags for `cairn store create`. If `split_at` is None, the store is a plain one."""

    def __init__(self, split_at, size=3, extra=(), secure=False, create=(), **options):
        if secure:
            options["production"] = False
        super().__init__(size, ["--bcrypt-cost=4", *extra], **options)
        self.split_at = set(split_at or ())
        self.create_flags = [*create, *([] if split_at is None else ["--sharded"])]
        self.admin_flags = []
        if secure:
            self.authority = shared_authority()
            self.authority.sign("own", subject=f"/CN=root@{STORE}")
            self.login = Login(self.authority, "root", "root")
            self.admin_flags = self.authority.etcdctl_flags("client")
            self.etcdctl_flags = list(self.admin_flags)
        self.doors = {member: f"127.0.0.1:{port}" for member, port in zip(self.members, free_ports(size))}
        if self.production:
            ADDRESSES.update(self.doors.values())
        for member in self.members:
            if secure:
                member.client_scheme, member.ssl_context = "https", self.login.ssl_context()
                member.extra += self.authority.server_flags("member")
            member.extra.append(f"--listen-store={STORE}={member.client_scheme}://{self.doors[member]}")
        self.admins = {member: member.client_url() for member in self.members}

    def __enter__(self):
        super().__enter__()
        try:
            keys = [f"--split-at={','.join(sorted(self.split_at))}"] if self.split_at else []

            def exists():
                result = self.cairn("store", "create", STORE, *keys, *self.create_flags)
                return result.returncode == 0 or "exists" in result.stderr
            wait_for(exists, "the store is created", explain=self.logs)
            self.store("balance", STORE, "off")
            for member in self.members:
                # A restart needs the old flags.
                member.flags = member.flags().copy
                member.client = self.doors[member]
            if self.login:
                with briefly_guarded(self):
                    switch_users_on(self.etcdctl)
                self.etcdctl_flags.append("--user=root:root")
        except BaseException:
            self.end()
            raise
        return self

    def cairn(self, *arguments):
        endpoints = ",".join(self.admins[member] for member in self.running())
        return run_cairn(*arguments, f"--endpoints={endpoints}", "--command-timeout=60s", *self.admin_flags)

    def store(self, *arguments):
        result = self.cairn("store", *arguments)
        if result.returncode != 0:
            raise AssertionError(f"{result}\n{self.logs()}")
        return result.stdout

    def shards(self):
        """Waits until the store is well. A split may return before the members have reported the new shards."""
        def well():
            result = self.cairn("store", "status", STORE, "--json")
            return result.returncode == 0 and json.loads(result.stdout)
        return wait_for(well, "the store is well", explain=self.logs)["shards"]

    def toggle(self, key):
        """Splits a shard at the key, or merges the two that meet there."""
        self.store("merge" if key in self.split_at else "split", STORE, key)
        self.split_at ^= {key}

    @contextlib.contextmanager
    def resharding(self, keys, seed=1):
        """Toggles random keys, one after another, until the context ends. It yields the list of those that are done."""
        done, failures, ending = [], [], threading.Event()

        def work(rng=random.Random(seed)):
            try:
                while not ending.is_set():
                    key = rng.choice(keys)
                    self.toggle(key)
                    done.append(key)
            except AssertionError as failure:
                failures.append(failure)
        thread = threading.Thread(target=work, daemon=True)
        thread.start()
        try:
            yield done
        finally:
            ending.set()
            thread.join()
        if failures:
            raise failures[0]
