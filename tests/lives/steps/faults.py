"""Faults that pass, and lose nothing."""

import contextlib
import glob

from .. import checks
from ..model import HEALTH, HEALTHY_LAG_S
from ..plan import step

DAY_S = 24 * 3600
OUTAGES_S = (1, 1, 3, 3, 3, 6, 6, 14, 14, HEALTHY_LAG_S + 20)


def victims(admin, world):
    """One process, two, or all."""
    processes = world.site.processes()
    return admin.take_some(processes, admin.choose([1, 1, 2, len(processes)]))


def await_absence(admin, world, absent):
    """The status must name machines that are away, if a member is sure to be left that can give it."""
    machines = [each.name for each in absent if each in world.site.machines()]
    if machines and set(world.site.members) - set(absent) and not admin.overlaps:
        checks.await_warning(world, f"{machines} are away", "member_down|no_majority|objects_disk_(away|lost)")


def endure(admin, world, absent):
    admin.linger(OUTAGES_S)
    await_absence(admin, world, absent)


@step(weight=3, fault=True)
def kill(admin, world):
    chosen = victims(admin, world)
    admin.linger([0, 0.02, 0.1, 0.5])
    admin.kill(*chosen)
    endure(admin, world, chosen)
    admin.start(*chosen)


@step(weight=2, fault=True)
def pause(admin, world):
    chosen = victims(admin, world)
    names = " ".join(process.name for process in chosen)
    admin.tell(f"kill -STOP {names}")
    for process in chosen:
        process.pause()
    endure(admin, world, chosen)
    admin.tell(f"kill -CONT {names}")
    for process in chosen:
        process.resume()


@step(fault=True)
def restart(admin, world):
    process = admin.take(world.site.processes())
    admin.stop(process)
    admin.start(process)


@step(weight=1.5, fault=True, lock="network")
def cut_network(admin, world):
    """Drops all packets, or those for one machine's ports. That machine's own connections go on."""
    address = admin.choose(["127.0.0.0/8", admin.choose(world.site.machines()).address])
    sides = ((), world.site.network.within)
    for within in sides:
        admin.system(*within, "ip", "rule", "add", "priority", 10, "to", address, "blackhole")
    admin.linger(OUTAGES_S)
    for within in sides:
        admin.system(*within, "ip", "rule", "delete", "priority", 10)


@contextlib.contextmanager
def wrong_clock(admin, member, shift_s):
    library, = glob.glob("/usr/lib/*/faketime/libfaketimeMT.so.1")
    admin.kill(member)
    admin.tell(f"# the clock of {member.name} is off by {shift_s} s, until its next kill")
    # The two further libraries keep jemalloc out, with which faketime hangs.
    member.environment = {"LD_PRELOAD": f"{library} libstdc++.so.6 libc.so.6", "DONT_FAKE_MONOTONIC": "1",
                          "FAKETIME": f"{shift_s:+}"}
    admin.start(member)
    yield
    admin.kill(member)
    member.environment = {}
    admin.start(member)


@step(fault=True, lock="machines")
def set_clock(admin, world):
    def unnoticed():
        codes = {problem["code"] for problem in world.report()["problems"]}
        # With TLS, such a member takes the others' certificates for invalid.
        return not codes & {"clocks_differ", *(["member_down"] if world.shape.tls else [])} and f"it has {codes}"
    admin.require(len(world.site.members) >= 3, "a majority of the clocks must be right")
    with wrong_clock(admin, admin.take(world.site.members), admin.choose([400 * DAY_S, -400 * DAY_S, 7200])):
        admin.linger([6, 14, 30])
        world.wait(HEALTH, "the status to name the wrong clock", unnoticed)
