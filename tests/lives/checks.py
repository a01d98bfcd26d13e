"""What must hold all the time, and after each round. steps/backups.py checks that the newest backup restores."""

import contextlib
import re
import time

import process_ends

from . import policies
from .clients import KEYS
from .model import HEALTH, PROCESS, RIGHTS, SERVICE, HealthJudge, Violation, permitted
from .services import ERRORS

# These tell of the last half minute or of a slow machine. Only the end of a life waits for them to go.
AFTERMATH = {"requests_fail", "slow_disk", "backup_fails", "backup_late", "site_unwatched"}


def warnings(site, report, ignored=()):
    """Without those that may be right for good, because copies or stripes have too few machines."""
    objects, lasting = report["objects"] or {}, set()
    if len(site.machines()) < 3 or objects.get("coded_extents"):
        lasting.add("objects_share_machines")

    return [f"{problem['code']}: {problem['what']}" for problem in report["problems"]
            if problem["severity"] != "note" and problem["code"] not in {*lasting, *ignored}]


def check_ends(world):
    with world.lock:
        if complaints := process_ends.complaints():
            raise Violation(PROCESS, complaints)


def watch(world):
    """Runs beside everything else. No process ends without an order, and HEALTHY is true."""
    judge = HealthJudge()
    while True:
        time.sleep(1)
        check_ends(world)
        if report := world.site.any_member().report():
            waiting = [f"{client} is not served after its write {client.rounds}"
                       for client in list(world.clients) if client.is_working() and client.is_waiting]
            judge.observe(not warnings(world.site, report), [*world.risks, *waiting])


def await_warning(world, risk, codes):
    """The status must name a risk that lasts. watch() limits the time for which it may say HEALTHY."""
    def obstacle():
        found = warnings(world.site, world.report())
        return not any(re.match(codes, warning) for warning in found) and f"it has only {found}"
    world.risks.append(risk)
    world.wait(HEALTH, f"the status to say that {risk}", obstacle)
    world.risks.remove(risk)
    world.count("warnings")


def unrest(site, ignored=AFTERMATH):
    """Why the cluster is not whole, by any member's report. None if it is."""
    disks = {str(disk) for machine in site.machines() for disk in machine.disks}
    for member in list(site.members):
        if not (report := member.report()) or not report["objects"]:
            return f"{member.name} gives no full report"
        if found := warnings(site, report, ignored):
            return f"{member.name} says {found}"
        if report["working_voters"] != len(site.members):
            return f"{member.name} counts {report['working_voters']} voters"
        if missing := disks - {disk["path"] for disk in report["objects"]["disks"] if disk["state"] == "ok"}:
            return f"{member.name} does not use {sorted(missing)}"
        if busy := [store["name"] for store in report["stores"] if store["state"] != "ok"]:
            return f"{member.name} still works on {busy}"
    return None


def await_whole(world, ignored=AFTERMATH):
    world.wait(HEALTH, "a healthy cluster", lambda: unrest(world.site, ignored))


def settle(world):
    """The cluster heals by itself, and serves every client. Then the excuse for errors ends."""
    await_whole(world)
    before = {client: client.rounds for client in world.clients if client.is_working()}

    def unserved():
        behind = [client for client, rounds in before.items() if client.rounds == rounds]
        for client in behind:
            if client.last_error or not client.is_waiting:
                client.hurry()
        return [f"{client}: {client.last_error!r}" for client in behind]
    world.wait(SERVICE, "a write of each client", unserved)
    await_whole(world)  # the first reports may have been older than the fault
    world.excuse.end()


def check_data(world):
    for client in world.clients:
        client.read_all()


def accesses(client, user):
    """Tries what the user can do with a client's data. Only a clear refusal counts as one."""
    found = set()

    @contextlib.contextmanager
    def refusable():
        try:
            yield
        except ERRORS as error:
            if not re.search(client.kind.refusal, repr(error)):
                raise
    with contextlib.closing(client.kind(client.site, client.name, user)) as service, refusable():
        service.open()
        with refusable():
            service.get(KEYS[-1])
            found.add("read")
        service.put("probe", client.world.new_name("probe").encode())
        found.add("write")
    return found


def check_user(world, user, clients):
    """It also demands what was granted, or else a broken login would pass for a refusal."""
    for client in clients:
        if not client.kind.target or client.read_only:
            continue
        found = world.insist(f"a try of {user} at {client}", lambda: accesses(client, user))
        for access in ("read", "write"):
            world.count("probes")
            if permitted(world.grants, user, access, client.kind.target.format(client.name)) is (access not in found):
                held = {key[1]: world.grants.possible(key) for key in world.grants.keys() if key[0] == user}
                who = "a user" if user in world.users else "a removed user" if user else "a client without a login"
                what = f"{who} {'can' if access in found else 'cannot'} {access}"
                world.fail(RIGHTS, (what, client.kind), f"{what} {client}; {user or 'it'} has {held}")


def check_rights(world, everybody=False):
    """Tries each pair of a user and a client's data that is new or has changed, and all of one more user."""
    policies.check(world)
    if not world.shape.users:
        return
    users = [None, *world.users, *world.removed_users]
    for user in users:
        wholly = everybody or user in world.taken or user == users[world.round % len(users)]
        check_user(world, user, [client for client in world.clients if wholly or client.born > world.round_began])
