"""An operator's commands: a first start, the status, and `cairn apply`."""

import json
from typing import Any

from .. import s3
from ..etcdctl import etcdctl
from ..page import OURS
from ..processes import Cluster, System
from ..sqlite_peers import wait_until
from .keys import ETCD, PLAIN_KEYS, Store, etcd_system
from .objects import MINIO, Bucket
from .rows import Group, Site, Trial, Work, expect, need


def first_put(system: System, trial: Trial) -> None:
    cluster = trial.site.make(Cluster, system)
    try:
        with trial.timed():
            cluster.start()
            etcdctl(cluster, "put", "first", trial.name)
        expect("the key", etcdctl(cluster, "get", "first").split(), ["first", trial.name])
    finally:
        cluster.end()


def first_object(system: System, trial: Trial) -> None:
    """Cairn's time includes the command that makes an access key. MinIO gets its key from a variable."""
    need("curl")
    store, data = trial.site.make(s3.Store, system), trial.random.randbytes(100_000)
    try:
        with trial.timed():
            store.start()
            bucket = Bucket(trial.site, store)
            bucket.insist(bucket.upload("/first", data))
        expect("the object", bucket.send(bucket.request("/first")), data)
    finally:
        store.end()


# Elections take a random time.
START = Group("start", "a first start", {OURS: lambda site: site.system, ETCD: etcd_system,
                                         MINIO: lambda _: System(s3.THEIRS, s3.minio())}, 3)
START.add("keys", "until it has stored a key", first_put, [ETCD], aim=0.5, runs=5)
START.add("objects", "until it has stored an object", first_object, [MINIO], aim=1, runs=5)


def status(store: Store, trial: Trial) -> None:
    words = [store.site.cairn, "status"] if store.cluster.system.name == OURS else ["etcdctl", "endpoint", "status"]
    words.append(f"--endpoints={store.cluster.endpoints()}")
    if trial.number == 0:  # it warns while the members are still meeting
        wait_until(lambda: bool(store.site.execute(words)), store.cluster.members, "a status without warnings")
    told = trial.command(words).decode()
    expect("the members that it leaves out",
           [m.name for m in store.cluster.members if m.client not in told and m.name not in told], [])


STATUS = Group("status", "the status", PLAIN_KEYS.systems, 3)
STATUS.add("members", "`cairn status`, or `etcdctl endpoint status`", status)


def declaration(trial: Trial) -> dict[str, dict[str, object]]:
    names = [f"{trial.random.getrandbits(32):08x}-{number}" for number in range(trial.size(100))]
    return {"buckets": {f"{kind}-{name}": {"versioning": kind == "kept"} for name in names for kind in ("kept", "new")},
            "roles": {f"role-{name}": {"permissions": [f"read bucket:kept-{name}"]} for name in names},
            "users": {f"user-{name}": {"roles": [f"role-{name}"], "permissions": [f"readwrite bucket:new-{name}"]}
                      for name in names},
            "keys": {f"key-{name}": {"secret-env": "SECRET", "buckets": [f"new-{name}"]} for name in names}}


def apply(again: bool) -> Work[Site]:
    def work(site: Site, trial: Trial) -> None:
        things, secret = declaration(trial), trial.random.randbytes(20).hex()
        (site.folder / "things.json").write_text(json.dumps(things), encoding="utf-8")
        with site.make(s3.Store) as store:
            bucket = Bucket(site, store)
            command = [site.cairn, "apply", "things.json", f"--endpoints={store.addresses[0][0]}"]
            if again:
                site.execute(command, SECRET=secret)
            trial.command(command, SECRET=secret)
            listed = (bucket.send(bucket.request("", bucket="")).decode() + store.run("user", "ls") +
                      store.run("key", "ls"))
            expect("what is missing", [name for section in things.values() for name in section if name not in listed],
                   [])
    return work


APPLY = Group[Site]("apply", "`cairn apply`", {OURS: lambda site: site}, 10)
APPLY.add("first", "500 new buckets, roles, users and keys", apply(again=False), aim=0.88, runs=1)
APPLY.add("again", "500 things that exist", apply(again=True), aim=0.26, runs=1)

GROUPS: list[Group[Any]] = [START, STATUS, APPLY]
