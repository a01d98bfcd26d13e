"""The rolling upgrade (docs/operating/versions.md). These steps have no weight, because plan.draw places them."""

import re

from .. import checks
from ..model import HEALTH
from ..plan import step
from . import backups

# Until a member that went back has logged this, the cluster may switch without it.
ANNOUNCED = "the cluster knows which formats this member speaks"


def install(admin, world, process, binary):
    admin.stop(process)
    admin.tell(f"# {process.name} gets {binary}")
    process.binary = binary
    admin.start(process)
    checks.await_whole(world)


@step(weight=0, fault=True, lock="machines")
def change_release(admin, world):
    """Upgrades a member, which sometimes goes back. One stays old, so the cluster does not switch yet."""
    old = [member for member in world.site.members if member.binary == world.previous]
    admin.require(len(old) > 1, "the last member waits")
    member = admin.take(old)
    install(admin, world, member, world.binary)
    if admin.random.random() < 0.3:
        admin.linger()
        before = member.log_text().count(ANNOUNCED)
        install(admin, world, member, world.previous)
        world.wait(HEALTH, f"{member.name} to announce its formats",
                   lambda: member.log_text().count(ANNOUNCED) == before and "its log does not say so")


@step(weight=0, fault=True, alone=True)
def finish_upgrade(admin, world):
    """The old nodes, mounts and libraries must work with the new members, before they are upgraded too."""
    def unfinished():
        reports = [member.report() or {} for member in site.members]
        formats = {report.get("format_version") for report in reports}
        return formats != {newest} and f"the members have the formats {formats}"
    site = world.site
    for member in site.members:
        if member.binary != world.binary:
            install(admin, world, member, world.binary)
    newest = int(re.search(r'cairn_build_info{formats="[^"]*?(\d+)"', site.members[0].page("/metrics"))[1])
    world.wait(HEALTH, f"the switch to format {newest}", unfinished)
    checks.settle(world)
    checks.check_data(world)
    world.excuse.begin()
    for node in site.nodes():
        install(admin, world, node, world.binary)
    site.binary = world.binary
    world.reconnect_clients()
    backups.try_backup(admin, world)
    backups.make_first_backup(admin, world)
