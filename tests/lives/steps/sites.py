"""A second site follows the backups, and takes over (docs/operating/standby.md)."""

import contextlib
import re
import threading
import time

from local_cluster import introduce
from s3_client import b64

from .. import checks
from ..machines import Site, Worker
from ..model import BACKUP, COMMAND, DATA, HEALTH, RUNNER, Violation
from ..plan import step
from ..services import Keys
from . import backups, disasters, members, settings, stores, users


def schedule(admin, world):
    """A site sees a takeover only in its own repository. Flags for that win over these settings."""
    settings.change(admin, backup_repository=world.repository, backup_every="3s", backup_keep="last=2")


def found_standby(admin, world):
    """It has a network, machines, certificates, tokens and users of its own."""
    standby = Site(world, world.binary)
    standby.members = [standby.new_member("s") for _ in range(min(len(world.site.members), 3))]
    standby.workers = [Worker(standby, world.new_name("sw"))]
    introduce(standby.members)
    with admin.at(standby):
        admin.start(*standby.members)
        world.wait(HEALTH, "a second cluster", lambda: checks.unrest(standby))
        if world.shape.users and (world.shape.pki or admin.choose([True, False])):
            users.close_cluster(admin, world)
        standby.data_nodes = [standby.new_data_node() for _ in world.site.data_nodes[:3]]
        members.admit_nodes(admin, standby.nodes())
        if admin.run(["bash", "-c", f"</dev/tcp/{world.site.members[0].address}/2379"])[0] == 0:
            raise Violation(RUNNER, "one site reaches the other")
        admin.cairn("standby", "follow", backups.place(world), f"--from={world.backup_row['identity']}", "--yes",
                    passing=settings.TOO_EARLY)
    return standby


def await_role(world, site, role, backup=0):
    def obstacle():
        for member in site.members:
            found = (member.report() or {}).get("site") or {}
            if found.get("role") != role or found["backup"] < backup:
                return f"{member.name} has {found}, and says {checks.unrest(site)}"
        return None
    world.wait(BACKUP, f"the role {role}, at the backup {backup} or later", obstacle)


def await_backup(admin, world, standby):
    """Makes a backup, and waits until the standby has it."""
    backups.back_up(admin, world)
    made = [row for row in backups.listed(admin, world) if row["made_by"] == "command"][-1]
    await_role(world, standby, "standby", int(str(made["backup"]).partition("-")[0]))


def some_members(admin, site):
    return admin.random.sample(site.members, admin.random.randint(1, len(site.members)))


def outlast_pins(admin, world):
    """As after weeks: no backup is left that a standby has applied."""
    old = backups.listed(admin, world)
    backups.back_up(admin, world, "--full")
    for row in old:
        if row["pinned_by"]:
            admin.run(["cairn", "repository", "release", str(row["backup"]), backups.place(world)])  # it may be gone
    admin.cairn("repository", "prune", backups.place(world), "--keep=last=1", "--yes")


def follow_through_trouble(admin, world, standby):
    """Members of both sites are killed while backups are made and applied. The standby's may stay away for long."""
    await_backup(admin, world, standby)
    away, crashing = some_members(admin, standby), admin.choose([[], some_members(admin, world.site)])
    admin.linger([0.1, 1, 2])
    admin.kill(*away, *crashing)
    admin.start(*crashing)
    if admin.choose([True, False]):
        outlast_pins(admin, world)
    admin.start(*away)
    await_backup(admin, world, standby)
    rehearse(admin, standby)


def rehearse(admin, standby):
    with admin.at(standby):
        if "A promotion would serve" not in (said := admin.cairn("standby", "rehearse")):
            raise Violation(COMMAND, f"a rehearsal proves nothing: {said}")
    require_refusal(standby, "it is a standby")


def recover_standby(admin, world, standby):
    """It must go on following, without a command for that."""
    with admin.at(standby):
        others = disasters.go_on_alone(admin, admin.choose(standby.members))
        require_refusal(standby, "it is a standby")
        disasters.grow_again(admin, world, others)
    await_backup(admin, world, standby)


def put_probe(site, store):
    """Returns the store's revision."""
    with contextlib.closing(Keys(site, store, site.root)) as keys:
        answers = keys.transact("probe", "request_put", value=b64(b"probe"))
    return int(answers[0]["response_put"]["header"]["revision"])


def revisions(world):
    return {client.name: world.insist(f"a write to {client}", lambda: put_probe(world.site, client.name))
            for client in world.clients_of(Keys)}


def require_refusal(site, reason):
    def obstacle():
        try:
            put_probe(site, "default")
        except OSError as error:
            return f"takes no writes, because {reason}" not in str(error) and str(error)
        raise Violation(DATA, f"a cluster takes a write, although {reason}")
    site.world.wait(COMMAND, "a refusal that says why", obstacle)


@contextlib.contextmanager
def crash(admin, victims, within_s, sign=None):
    """Kills and starts them at a random moment. The time counts from when the file `sign` appears."""
    delay_s, over = admin.random.uniform(0, within_s), threading.Event()

    def kill_and_start():
        while sign and not sign.exists() and not over.wait(0.001):
            pass
        time.sleep(delay_s)  # it awaits nothing, but picks the moment of the fault
        admin.kill(*victims)
        admin.start(*victims)
    killer = admin.world.spawn(kill_and_start if victims else lambda: None)
    yield
    over.set()
    killer.join()


def promote(admin, world, standby, *flags):
    """One member may miss all of it. Returns what the command says."""
    victim, trouble = admin.choose(standby.members), admin.choose(["none", "away", "killed", "killed in its switch"])
    away = trouble == "away" and len(standby.members) > 2
    if away:
        admin.kill(victim)
    sign = victim.data_dir / "member/standby/emptied" if trouble == "killed in its switch" else None
    with crash(admin, [victim] if "killed" in trouble else [], 0.02 if sign else 4, sign), admin.at(standby):
        said = admin.cairn("standby", "promote", *flags, done="is no standby|needs the role root")
    if away:
        admin.start(victim)
    return said


def move_to(admin, world, site, before):
    """The life goes on there. `before` has revisions that the other site has given out."""
    site.root, admin.site, world.site = world.site.root, site, site
    for client in world.clients:
        client.site = site
    checks.await_whole(world)
    with backups.restoring(world):
        checks.check_data(world)
    for client in world.clients_of(*stores.WITH_QUOTA):
        stores.lift_quota(admin, client.kind, client.name)  # the backup may have one
    if lower := [store for store, now in revisions(world).items() if now <= before.get(store, 0)]:
        raise Violation(DATA, f"the revisions of {lower} have gone back")
    world.wait(HEALTH, "the object store to resume", lambda: world.report()["objects"]["frozen"] and "it is frozen")
    backups.make_first_backup(admin, world)


def switch(admin, world, standby):
    """The clients write until the fence stops them, and their models do not go back."""
    old, before = world.site, revisions(world)
    with crash(admin, admin.choose([[], some_members(admin, old)]), 1.5):
        admin.cairn("standby", "hand-over", "--yes")
    if admin.choose([True, False, False]):
        admin.cairn("standby", "resume")
        before = revisions(world)
        admin.cairn("standby", "hand-over", "--yes")
    with world.clients_stopped():
        require_refusal(old, "it hands over")
        if re.search("LOST", promote(admin, world, standby)):
            raise Violation(COMMAND, "a planned switch warns of lost writes")
        move_to(admin, world, standby, before)
    return old


def follow_again(admin, world, old):
    with admin.at(old):
        admin.cairn("standby", "follow", "--yes")
    await_backup(admin, world, old)


def give_up(admin, site):
    admin.kill(*site.processes())
    admin.erase(*(member.data_dir for member in site.members), *(d for each in site.machines() for d in each.disks))
    admin.system("ip", "link", "delete", site.network.link)


def end_schedule(admin, world):
    admin.cairn("settings", "rm", "backup-repository", "backup-every", "backup-keep")


def lose_site(admin, world, for_good, recovers_standby=False):
    """Returns the lost site. All writes since the last backup may be gone."""
    schedule(admin, world)
    old, standby = world.site, found_standby(admin, world)
    follow_through_trouble(admin, world, standby)
    if recovers_standby:
        recover_standby(admin, world, standby)
    before = revisions(world)
    if for_good:
        give_up(admin, old)
    else:
        admin.kill(*old.processes())
    with world.clients_stopped():
        disasters.rewind(world)
        said = promote(admin, world, standby, "--yes")
        if "This cluster serves" in said and "STOP IT" not in said:
            raise Violation(COMMAND, f"the promotion does not warn of the other site: {said}")
        move_to(admin, world, standby, before)
    return old


@step(fault=True, alone=True, on_previous=False)
def fail_over(admin, world):
    lose_site(admin, world, for_good=True)
    end_schedule(admin, world)


@step(fault=True, alone=True, on_previous=False)
def fail_over_to_recovered(admin, world):
    lose_site(admin, world, for_good=True, recovers_standby=True)
    end_schedule(admin, world)


@step(fault=True, alone=True, on_previous=False)
def fail_over_and_back(admin, world):
    """The lost site returns with writes that no backup has. It stops, follows, and takes over again."""
    old = lose_site(admin, world, for_good=False)
    admin.start(*old.processes())
    await_role(world, old, "superseded")
    require_refusal(old, "another site has taken over")
    follow_again(admin, world, old)
    give_up(admin, switch(admin, world, old))
    end_schedule(admin, world)


@step(fault=True, alone=True, on_previous=False)
def switch_and_back(admin, world):
    schedule(admin, world)
    standby = found_standby(admin, world)
    follow_through_trouble(admin, world, standby)
    old = switch(admin, world, standby)
    follow_again(admin, world, old)
    give_up(admin, switch(admin, world, old))
    end_schedule(admin, world)
