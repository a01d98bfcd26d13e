"""Members that lose their data, and the ways back (docs/operating/recovery.md, backup.md#restoring)."""

import contextlib

from s3_client import b64

from .. import checks
from ..model import DATA, HEALTH, Violation
from ..plan import step
from . import backups, members, settings, stores


def choose_survivor(admin, world):
    """A recovery keeps only what its member has. So this one has every group, and is level with the others."""
    def applied():
        return {group["name"]: {copy["member"]: copy["applied_index"] or 0 for copy in group["copies"]}
                for group in members.groups_of(world.report())}
    admin.linger([3])  # for reports that are newer than the last write
    goals = applied()
    survivor = admin.choose([member for member in world.site.members
                             if all(member.name in copies for copies in goals.values())])
    world.wait(HEALTH, f"{survivor.name} to catch up", lambda: [
        name for name, copies in applied().items()
        if name in goals and copies.get(survivor.name, 0) < max(goals[name].values())])
    world.wait(HEALTH, f"{survivor.name} to serve", lambda: not survivor.healthy() and "it fails /health")
    return survivor


def resume(admin, world):
    """The last steps of a restore and of a recovery."""
    admin.cairn("objects", "check", passing="incomplete")
    admin.cairn("objects", "resume")
    checks.await_whole(world)
    backups.make_first_backup(admin, world)


def go_on_alone(admin, survivor):
    """Returns the site's other members."""
    site = admin.site
    admin.kill(*site.processes())
    others, site.members = [member for member in site.members if member is not survivor], [survivor]
    admin.erase(*(member.data_dir for member in others))
    admin.cairn("recover", f"--data-dir={survivor.data_dir}", "--yes")
    survivor.state, site.repair_after = "existing", "10m"  # or else the cluster forgets the others' disks
    admin.start(survivor)
    return others


def grow_again(admin, world, others):
    for member in others:
        members.admit(admin, world, member)
    if others:
        members.admit_nodes(admin, admin.site.nodes())
    else:
        admin.start(*admin.site.nodes())  # the cluster has kept its id, so their tokens are still valid


def recover_from(admin, world, survivor):
    others = go_on_alone(admin, survivor)
    settings.resume_schedule(admin, world)
    grow_again(admin, world, others)
    resume(admin, world)


def rewind(world):
    """The models go back to the newest backup. What was made later may be missing, and is used no more."""
    began = world.backup_began
    world.clients = backups.saved_clients(world)
    for client in world.clients:
        client.model = client.model.since(began)
    world.grants, world.policies = world.grants.since(began), world.policies.since(began)
    world.users = {user: added for user, added in world.users.items() if added < began}
    world.taken.update(world.users, world.removed_users)


def remove_former_disks(admin, world):
    """A backup still lists disks that were removed after it. If no bytes need a refill, the cluster waits for them."""
    present = {str(disk) for machine in world.site.machines() for disk in machine.disks}
    for disk in world.report()["objects"]["disks"]:
        if disk["path"] not in present:
            admin.complete(["cairn", "disk", "rm", disk["member"], disk["path"], "--yes"], again=True,
                           done="no disk|no machine")


def restore_all(admin, world):
    site = world.site
    admin.kill(*site.processes())
    admin.erase(*(member.data_dir for member in site.members))
    if loses_disks := admin.choose([True, False]):
        admin.erase(*(disk for machine in site.machines() for disk in machine.disks))
    site.cluster_token = world.new_name("cluster")
    rewind(world)
    with backups.restoring(world):
        backups.restore_site(admin, world, site)
        settings.resume_schedule(admin, world)
        members.admit_nodes(admin, site.nodes())
        backups.refill(admin, world)
        checks.check_data(world)
        if not loses_disks:
            remove_former_disks(admin, world)
        for client in world.clients_of(*stores.WITH_QUOTA):
            stores.lift_quota(admin, client.kind, client.name)  # the backup may have one
        resume(admin, world)


@step(fault=True, alone=True, on_previous=False)
def restore(admin, world):
    admin.kill(*world.site.members)
    with world.clients_stopped():
        restore_all(admin, world)


@step(fault=True, alone=True, on_previous=False)
def recover(admin, world):
    with world.clients_stopped():
        recover_from(admin, world, choose_survivor(admin, world))


def run_unattended(admin, world, wiped):
    """After a power cut, a supervisor starts all members with their usual flags, and a monitor writes to them."""
    admin.kill(*world.site.processes())
    admin.erase(*(member.data_dir for member in wiped))
    for member in wiped:
        member.usual_statuses = (1, members.REMOVED)  # it may refuse to run without its data
    for member in admin.random.sample(world.site.members, len(world.site.members)):
        admin.start(member)
        admin.linger([0, 6])
    for _ in range(admin.choose([3, 8])):
        admin.linger([3])
        with contextlib.suppress(OSError):
            admin.choose(wiped).call("/v3/kv/put", {"key": b64(b"monitor")}, timeout_s=2)


@step(weight=2, fault=True, alone=True, on_previous=False)
def wipe(admin, world):
    """Any number of members lose their data directories. The operator comes later, and does what is left to do."""
    everybody, spare = world.site.members, members.spare_members(world)
    with world.clients_stopped():
        count = admin.random.randint(1, len(everybody))
        survivor = choose_survivor(admin, world) if spare < count < len(everybody) else None
        wiped = admin.take_some([member for member in everybody if member is not survivor], count)
        run_unattended(admin, world, wiped)
        if survivor and 2 * count >= len(everybody) and survivor.healthy():
            raise Violation(DATA, f"{survivor.name} serves again, with a majority that has forgotten its writes")
        admin.kill(*wiped)
        checks.check_ends(world)
        for member in wiped:
            member.usual_statuses = ()
        if survivor:
            recover_from(admin, world, survivor)
        elif count == len(everybody):
            restore_all(admin, world)
        else:
            admin.start(*world.site.nodes())
            for member in wiped:
                admin.erase(member.data_dir)
                members.expel(admin, world, member)
            for member in wiped:
                members.admit(admin, world, member)
