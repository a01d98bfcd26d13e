"""Stores, volumes, buckets and file systems (docs/operating/stores.md, file-systems.md)."""

from ..admin import Refused
from ..clients import KEYS
from ..model import COMMAND, DATA, Violation, moment
from ..plan import step
from ..services import Bucket, Files, Keys, Volume

MOST_CLIENTS = 15
MOST_CLONE_TRIES = 5
WITH_QUOTA = (Bucket, Files, Volume)
# Steps do not take a store for themselves, so the other step may remove it meanwhile.
GONE = "no store|no volume|no file system"


def require_room(admin, world):
    admin.require(len(world.clients) < MOST_CLIENTS, "there are enough clients")


def named_stores(world, sharded):
    names = {client.name for client in world.clients_of(Keys)}
    return sorted(store["name"] for store in world.report()["stores"]
                  if store["name"] in names and bool(store["shards"]) == sharded)


def gone(admin):
    return admin.overlaps and GONE


def lift_quota(admin, kind, name):
    admin.cairn(kind.noun, "quota", name, "none")


def split_key(admin):
    return f"/app/{admin.choose('az')}/{admin.choose(KEYS)}"


@step()
def create_store(admin, world):
    require_room(admin, world)
    kind, *flags = admin.choose([[Keys], [Keys], [Keys, "--sharded", "--split-at=/app/m"], [Volume]])
    name = world.new_name(kind.noun)
    admin.cairn(kind.noun, "create", name, *flags, done="exists")
    world.add_client(kind, name)


@step(lock="things")
def remove_store(admin, world):
    """The last one of each kind stays, and so does a file system with snapshots."""
    origins = {client.name.partition("@")[0] for client in world.clients if client.read_only}
    client = admin.take([client for client in world.clients_of(Keys, Volume, Files)
                         if client.name not in {"default", *origins} and len(world.clients_of(client.kind)) > 1])
    world.drop_client(client)
    admin.cairn(client.kind.noun, "rm", client.name, "--yes", *(["--force"] if client.kind is Files else []), done=GONE)
    world.wait(DATA, f"the removed {client} to go",
               lambda: [store for store in world.report()["stores"] if store["name"] == client.name])


@step(fault=True)
def shard_store(admin, world):
    admin.cairn("store", "shard", admin.choose(named_stores(world, sharded=False)), split_key(admin),
                refused=gone(admin))


@step(weight=1.5)
def split_or_merge(admin, world):
    verb, key = admin.choose([("split", split_key(admin)), ("split", "/app/m"), ("merge", "/app/m")])
    admin.cairn("store", verb, admin.choose(named_stores(world, sharded=True)), key, refused=gone(admin))


@step(weight=1.5, fault=True, lock="machines")
def move_store(admin, world):
    members = [member.name for member in world.site.members]
    admin.require(len(members) > 1, "there is only one member")
    client = admin.choose([client for client in world.clients_of(Keys, Volume) if client.name != "default"])
    # One or two replicas would not survive the other steps, so the store ends with three if it can.
    for count in (admin.random.randint(1, len(members)), min(3, len(members))):
        admin.cairn(client.kind.noun, "move", client.name,
                    f"--members={','.join(admin.random.sample(members, count))}", refused=gone(admin))


@step(fault=True)
def squeeze_quota(admin, world):
    client = admin.take(world.clients_of(*WITH_QUOTA))
    admin.cairn(client.kind.noun, "quota", client.name, admin.choose(["100KB", "1MB"]))
    admin.linger()
    lift_quota(admin, client.kind, client.name)


@step(weight=1.5)
def snapshot(admin, world):
    require_room(admin, world)
    origin, began = admin.take(world.clients_of(Files)), moment()
    name = f"{origin.name}@{world.new_name('snapshot')}"
    admin.cairn("fs", "snapshot", name, done="exists")
    world.add_client(Files, name, origin.model.since(began))


@step(lock="things")
def remove_snapshot(admin, world):
    client = admin.take([client for client in world.clients if client.read_only])
    world.drop_client(client)
    admin.cairn("fs", "rm-snapshot", client.name, "--yes", done="no snapshot")


@step()
def clone(admin, world):
    require_room(admin, world)
    origin, began = admin.take([client for client in world.clients if client.kind is Files]), moment()
    name = world.new_name("clone")
    words, patterns = ["cairn", "fs", "clone", origin.name, name], {"done": "is in use", "refused": "cannot resume"}
    for tries in range(MOST_CLONE_TRIES):
        try:
            if tries == 0:
                admin.command(*words, **patterns)
            else:
                admin.complete(words, False, **patterns)
            break
        except Refused:  # a killed or failed try has left an incomplete copy
            admin.complete(["cairn", "fs", "rm", name, "--yes"], False, done=GONE)
    else:
        raise Violation(COMMAND, f"{MOST_CLONE_TRIES} clones of {origin.name} have stayed incomplete")
    world.add_client(Files, name, origin.model.since(began))
