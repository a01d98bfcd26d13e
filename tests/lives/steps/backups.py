"""Backups, and the check that the newest one restores (docs/operating/backup.md)."""

import contextlib
import json

from local_cluster import introduce

from ..admin import Refused
from ..clients import Client
from ..machines import Site
from ..model import BACKUP, Violation, moment
from ..plan import step
from ..services import Bucket, Files, Keys, Volume
from .stores import WITH_QUOTA, lift_quota, require_room


def place(world):
    return f"--repository={world.repository}"


def listed(admin, world):
    """The whole backups, the newest last."""
    rows = json.loads(admin.cairn("repository", "ls", "--json", place(world)))["backups"]
    return [row for row in rows if row["state"] == "whole"]


def saved_clients(world):
    return [client for client in world.clients if client.born < world.backup_began]


def newest_own(admin, world):
    """The flag that names the newest backup of the cluster that was saved last."""
    own = [row for row in listed(admin, world)
           if all(row.get(column) == world.backup_row.get(column) for column in ("cluster", "identity"))]
    if not own:
        raise Violation(BACKUP, f"no backup is left of the cluster that made {world.backup_row}")
    return f"--backup={own[-1].get('identity') or own[-1]['backup']}"


@contextlib.contextmanager
def restoring(world):
    try:
        yield
    except Violation as violation:
        raise Violation(BACKUP, f"the newest backup does not restore: {violation}") from None
    world.count("restores")


def restore_site(admin, world, site):
    """The operator names a backup only if the command asks for that."""
    introduce(site.members)
    site.write_keys(world.master_keys)
    for member in site.members:
        words = ["restore", place(world), f"--name={member.name}", f"--data-dir={member.data_dir}",
                 f"--initial-cluster={member.initial_cluster}", f"--initial-cluster-token={site.cluster_token}",
                 f"--initial-advertise-peer-urls={member.peer_url()}"]
        try:
            admin.cairn(*words, done="holds data already", refused="--backup")
        except Refused:
            admin.cairn(*words, newest_own(admin, world), done="holds data already")
        member.state = "existing"
    admin.start(*site.members)
    world.wait(BACKUP, "the restored stores", lambda: leaderless(site))


def leaderless(site):
    if not (report := site.any_member().report()) or not report["leader"] or not report["objects"]:
        return "the default store or the store of objects does not serve"
    return [store["name"] for store in report["stores"] if store["state"] != "ok"]


def refill(admin, world):
    admin.cairn("repository", "refill", place(world))


@step(weight=2)
def back_up(admin, world, *flags):
    began = moment()
    admin.cairn("backup", place(world), *(flags or admin.choose([[], [], ["--full"]])))
    world.backup_began = max(world.backup_began, began)


def make_first_backup(admin, world):
    """Follows each change of the cluster's identity, which the operator notes for later restores."""
    back_up(admin, world)
    world.backup_row = [row for row in listed(admin, world) if row["made_by"] == "command"][-1]


@step()
def prune(admin, world):
    admin.cairn("repository", "prune", place(world), f"--keep=last={admin.choose([1, 2])}", "--yes")
    admin.cairn("repository", "check", place(world))


@step(lock="things keys")
def try_backup(admin, world):
    """Restores a second cluster with the same settings, beside the first, and reads everything there."""
    began, saved = world.backup_began, saved_clients(world)
    trial = Site(world, world.site.binary, world.site.root)
    trial.members = [member := trial.new_member("trial")]
    with restoring(world), admin.at(trial):
        restore_site(admin, world, trial)
        refill(admin, world)
        for client in saved:
            with contextlib.closing(Client(trial, client.kind, client.name, client.model.since(began))) as copy:
                copy.read_all()
    admin.kill(member)
    admin.erase(member.data_dir, *member.disks)


@step(weight=2, lock="keys")
def restore_part(admin, world):
    require_room(admin, world)
    began, saved = world.backup_began, saved_clients(world)
    kinds = [Keys, Volume, Files]
    if len(world.clients_of(Bucket)) == 1:  # more copies of its large object would fill the disks
        kinds.append(Bucket)
    origin = admin.take([client for client in world.clients_of(*kinds) if client in saved])
    noun, name = origin.kind.noun, world.new_name("restored")
    flags = [f"--from-{'store' if origin.kind is Volume else noun}={origin.name}"]
    if world.shape.encrypted and origin.kind in (Bucket, Files):
        (world.folder / "all.key").write_text("\n".join(world.master_keys))
        flags.append("--master-key-file=all.key")
    with restoring(world):
        admin.cairn(noun, "create", name, *flags, place(world), done="exists|is in use")
        if origin.kind in WITH_QUOTA:
            lift_quota(admin, origin.kind, name)  # the backup may have one
        world.add_client(origin.kind, name, origin.model.since(began))
