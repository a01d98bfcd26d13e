"""The disks for objects and files, their coding and their keys (docs/operating/disks.md, encryption.md)."""

import contextlib
import os
import re
import shutil

from data_nodes import BLOCK, flip

from .. import checks
from ..admin import Refused
from ..model import HEALTH
from ..plan import step
from ..services import Bucket, Files
from .faults import await_absence


def spare_disks(admin, world):
    """How many disks the status says may fail. The steps take it at its word."""
    checks.await_whole(world)
    objects = world.report()["objects"]
    spare = objects["may_fail"]["disks"]
    if objects["scheme"]:  # an extent may become such a stripe just after the report
        spare = min(spare, int(objects["scheme"].partition("+")[2]))
    admin.require(spare, "the status says that no disk may fail")
    return spare


@step(fault=True, lock="machines")
def add_disk(admin, world):
    machine = admin.take(world.site.machines())
    admin.stop(machine)
    machine.add_disk()
    admin.tell(f"# {machine.name} gets --disk={machine.disks[-1]}")
    admin.start(machine)


@step(fault=True, lock="machines")
def remove_disk(admin, world):
    fewest = 1 if len(world.site.machines()) > 1 else 2
    machine = admin.take([each for each in world.site.machines() if len(each.disks) > fewest])
    disk = admin.choose(machine.disks)
    admin.cairn("disk", "drain", machine.name, disk, "--fewer-copies")
    admin.stop(machine)
    machine.disks.remove(disk)
    admin.erase(disk)
    admin.start(machine)
    admin.cairn("disk", "rm", machine.name, disk, "--yes", done="no disk")


@step(fault=True)
def fill_disk(admin, world):
    disk = admin.choose(admin.take(world.site.machines()).disks)
    filler = disk.with_name("filler")
    admin.tell(f"cat /dev/zero >{filler}")
    with open(filler, "wb") as file, contextlib.suppress(OSError):
        while free := shutil.disk_usage(disk).free:
            os.posix_fallocate(file.fileno(), filler.stat().st_size, max(free // 2, BLOCK))
    checks.await_warning(world, f"{disk} is full", "objects_disk_full")
    admin.linger()
    admin.system("rm", filler)


@step(weight=2, fault=True, lock="machines")
def lose_disks(admin, world):
    """Empty disks take the place of as many as may fail."""
    owners = {disk: machine for machine in admin.take_some(world.site.machines(), 2) for disk in machine.disks}
    with world.clients_held():  # so that no write is newer than the status
        lost = admin.take_some(owners, spare_disks(admin, world))
        gone = {disk["id"] for disk in world.report()["objects"]["disks"] if disk["path"] in map(str, lost)}
        machines = list(dict.fromkeys(owners[disk] for disk in lost))
        admin.kill(*machines)
    admin.erase(*lost)
    await_absence(admin, world, machines)  # once they are back, the repair may be faster than the next report
    admin.start(*machines)
    world.wait(HEALTH, "the status to drop the lost disks", lambda: [
        disk["path"] for disk in world.report()["objects"]["disks"]
        if disk["id"] in gone and disk["state"] == "ok"])


def bad_blocks(world):
    """How many the cluster has found. None while no member reports that."""
    pages = "".join(member.page("/metrics") for member in world.site.members)
    return max(map(float, re.findall(r"^cairn_objects_bad_blocks_total (\S+)", pages, re.M)), default=None)


def damage_reports(world, disk):
    return sum("a copy of an extent is damaged" in line and str(disk) in line
               for member in world.site.members for line in member.log_text().splitlines())


@step(alone=True)
def rot_disk(admin, world):
    """No client may notice. The check then has the damage repaired, before another step relies on that copy."""
    with world.clients_held():
        spare_disks(admin, world)
        machine = admin.choose(world.site.machines())
        disk = admin.choose(machine.disks)
        found, reports = bad_blocks(world), damage_reports(world, disk)
        for path in admin.take_some(sorted(path for path in disk.glob("extents/*") if not path.suffix), 3):
            with contextlib.suppress(FileNotFoundError):
                offsets = range(admin.random.randrange(BLOCK), min(path.stat().st_size, 500 * BLOCK), 7 * BLOCK)
                admin.tell(f"# {len(offsets)} bits flip in {path}")
                flip(path, [8 * offset for offset in offsets])
    checks.check_data(world)
    check_bytes(admin, world)
    admin.cairn("disk", "drain", machine.name, disk, "--cancel")  # or else the faults add up to a failing disk
    # The bits may have hit only deleted bytes, which nobody reads.
    if found is not None and (bad_blocks(world) or 0) > found:
        world.count("warnings")
        if damage_reports(world, disk) == reports:
            world.fail(HEALTH, "damage", f"the cluster has found bad blocks, but no member's log names {disk}")


@step(weight=0.5, lock="things")
def check_bytes(admin, world):
    admin.cairn("objects", "check", passing="incomplete")
    for client in world.clients_of(Files):
        admin.cairn("fs", "fsck", client.name, passing="incomplete")


@step(weight=2, lock="machines")
def code(admin, world):
    """Only a large, sealed extent is coded, so this uploads enough to fill one."""
    client = admin.take([client for client in world.clients_of(Bucket) if client.name == "photos"])
    machines = world.site.machines()
    places = len(machines) if len(machines) > 1 else len(machines[0].disks)
    schemes = [f"{data}+{parity}" for data, parity in ((2, 1), (2, 2), (3, 2), (4, 2)) if data + parity <= places]
    admin.cairn("objects", "coding", admin.choose(["auto", *schemes]), "--after=0s",
                *admin.choose([[], ["--copies-first"]]))
    admin.tell(f"# 68 MB go to large in {client}")
    world.insist("a large upload", lambda: client.write("large", 68_000_000))


@step(weight=2, needs="encrypted", lock="keys")
def rotate_key(admin, world):
    """The operator puts the new key anywhere in the file, and drops the others once the command has succeeded."""
    def rotate(keys, **patterns):
        admin.tell(f"# the key file now has the keys {[world.master_keys.index(key) + 1 for key in keys]}")
        world.site.write_keys(keys)
        admin.linger([3])  # members read the file every two seconds
        admin.cairn("objects", "rotate-key", **patterns)
    old, new = world.site.key_file.read_text().split(), os.urandom(32).hex()
    world.master_keys.append(new)
    files = [[*old, new]]
    if len(old) == 1:  # after a restore, the last key need not be the one in use
        files.append([new, *old])
    if not admin.overlaps:  # without the old key, no member may restart
        files.append([new])
    keys = admin.choose(files)
    try:
        rotate(keys, refused=keys[-1] != new and "move it to the end")
    except Refused:
        rotate([*old, new])
    admin.tell("# the key file now has only the new key")
    world.site.write_keys([new])
