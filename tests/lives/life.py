"""Plays the plan in a folder, and writes the outcome there. __main__ starts this in new namespaces."""

import contextlib
import faulthandler
import json
import os
import pathlib
import queue
import subprocess
import sys

from local_cluster import PATIENCE_S, introduce

from . import checks, networks, policies
from .admin import Admin, Skip
from .machines import Worker
from .model import RUNNER, SERVICE, Failure, Violation, moment
from .plan import STEPS, Plan
from .services import Bucket, Files, Jobs, Keys, Log, Pair, Tree, Volume, abort_mount
from .steps import backups, disks, members, users
from .world import World

# Each wait has a shorter limit of its own. This one ends a life in which a call hangs.
ROUND_LIMIT_S = 6 * PATIENCE_S
FIRST_COMMANDS = ("store create plain", "store create sharded --sharded --split-at=/app/m", "fs create home",
                  "volume create shop")
FIRST_CLIENTS = ((Keys, "default"), (Keys, "plain"), (Keys, "sharded"), (Tree, "app"), (Bucket, "photos"),
                 (Log, "logs"), (Jobs, "jobs"), (Files, "home"), (Volume, "shop"), (Pair, "memory"))


def found(admin, world):
    site = world.site
    world.excuse.begin()
    site.members = [site.new_member() for _ in range(world.shape.members)]
    introduce(site.members)
    admin.start(*site.members)
    world.spawn(checks.watch, world)
    checks.await_whole(world)
    if world.shape.users:
        users.close_cluster(admin, world)
    site.data_nodes = [site.new_data_node() for _ in range(world.shape.data_nodes)]
    site.workers = [Worker(site, "w1")]
    members.admit_nodes(admin, site.nodes())
    users.add_key(admin, "owner", "--jobs")
    world.together(lambda words: admin.cairn(*words.split(), done="exists"), FIRST_COMMANDS)
    policies.prepare(world)
    world.together(lambda each: world.add_client(*each), FIRST_CLIENTS)
    world.clients.sort(key=str)  # so that a seed chooses the same ones in each run
    for _ in range(2 if world.shape.users else 0):
        users.add_user(admin, world)
    checks.settle(world)
    backups.make_first_backup(admin, world)


def begin_round(world, title):
    world.round, world.round_began = world.round + 1, moment()
    world.taken.clear()
    world.tell(f"# round {world.round}: {title}")


def play_round(world, moves):
    def play(move):
        overlaps = len(moves) > 1
        admin = Admin(world, move.seed, move.manner, "ab"[moves.index(move)] if overlaps else "", overlaps)
        step = STEPS[move.step]
        try:
            admin.require(step.fits(world.shape), f"it needs {step.needs}")  # a saved plan may have any shape
            step.action(admin, world)
            world.count(f"step {move.step}")
        except Skip as reason:
            admin.tell(f"# {move.step} is skipped: {reason}")
            world.count("skipped")
    begin_round(world, " beside ".join(map(str, moves)))
    if any(STEPS[move.step].fault for move in moves):
        world.excuse.begin()
    world.together(play, moves)
    if any(client.is_outdated() for client in world.clients):
        world.reconnect_clients()
    checks.settle(world)
    checks.check_data(world)
    checks.check_rights(world)


def finish(admin, world):
    begin_round(world, "the last checks")
    checks.check_rights(world, everybody=True)
    world.reconnect_clients()
    checks.settle(world)
    checks.check_data(world)
    disks.check_bytes(admin, world)
    backups.try_backup(admin, world)
    checks.await_whole(world, ignored={"slow_disk"})
    if world.report()["objects"]["coded_extents"]:
        world.count("coded")


def live(world, plan):
    admin = Admin(world, plan.seed)
    world.tell(f"# {plan.shape}")
    found(admin, world)
    for moves in plan.rounds:
        play_round(world, moves)
    with admin.at(world.site):  # a standby may have taken over
        finish(admin, world)
    world.ends.put(None)


def watch_runner(lifeline):
    """Ends the life when the runner has gone, as after Ctrl-C. Killing it would skip the abort of its mounts."""
    os.read(lifeline, 1)
    raise Violation(RUNNER, "the runner has ended")


def await_end(world):
    while True:
        before = world.round
        try:
            return world.ends.get(timeout=ROUND_LIMIT_S)
        except queue.Empty:
            if world.round == before:
                faulthandler.dump_traceback()
                return Violation(SERVICE, "a call hangs; runner.log shows where")


def prepare_namespaces(folder):
    if subprocess.run(["ip", "-o", "link", "show", "up"], capture_output=True, check=True).stdout:
        sys.exit("A life takes the network away, so it runs only in a new namespace. Use ./x lives")
    folder.mkdir()
    subprocess.run(["mount", "-t", "tmpfs", "-o", "size=64g", "life", folder], check=True)
    networks.prepare()
    os.chdir(folder)


def cpu_seconds():
    """Of all processes in the namespace, with those that have ended."""
    ticks = 0
    for stat in pathlib.Path("/proc").glob("[0-9]*/stat"):
        with contextlib.suppress(OSError):
            ticks += sum(map(int, stat.read_text().rpartition(")")[2].split()[11:15]))
    return ticks / os.sysconf("SC_CLK_TCK")


def write_outcome(world, violation, logs):
    failures = list(world.failures.values())
    if violation:
        failures.append(Failure(violation.check, str(violation), world.round))
    outcome = {"failures": failures, "round": world.round, "counts": world.counts, "cpu_s": cpu_seconds()}
    (logs / "outcome.json").write_text(json.dumps(outcome))
    if violation:
        (logs / "status.json").write_text(json.dumps([each.report() for each in world.site.members], indent=1))


def main(logs, binary, previous=None):
    lifeline = os.dup(0)
    os.dup2(os.open(os.devnull, os.O_RDONLY), 0)  # no child may wait for input
    plan = Plan.from_json((logs / "plan.json").read_text())
    prepare_namespaces(logs / "data")
    world = World(plan, logs, logs / "data", binary, previous)
    world.spawn(watch_runner, lifeline)
    world.spawn(live, world, plan)
    violation = await_end(world)
    with world.lock:  # the story ends here
        try:
            write_outcome(world, violation, logs)
        finally:
            # The end of the namespace kills a mount together with its guard, which can leave it hanging for ever.
            for path in world.folder.iterdir():
                if path.name.startswith("mount"):
                    abort_mount(path)
        os._exit(0)  # the namespaces take all processes and mounts with them


if __name__ == "__main__":
    main(*map(pathlib.Path, sys.argv[1:]))
