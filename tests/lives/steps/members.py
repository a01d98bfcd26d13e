"""Machines that join and leave (docs/operating/changing-members.md)."""

from ..model import COMMAND, HEALTH
from ..plan import step

REMOVED = 3  # a member's exit status


def groups_of(report):
    return [group for store in report["stores"] for group in (store, *store["shards"])]


def spare_members(world):
    """How many members may lose their data, while every Raft group keeps its majority."""
    sizes = [len(group["copies"]) for group in groups_of(world.report()) if group["copies"]]
    return (min([len(world.site.members), *sizes]) - 1) // 2


def admit_nodes(admin, nodes):
    """Starts data nodes and workers with new tokens."""
    for node in nodes:
        node.token = None
        # An interrupted command may leave an empty file.
        while not (node.token and node.token.stat().st_size):
            node.token = admin.world.folder / admin.world.new_name(f"{node.name}.token")
            admin.cairn("node", "add", node.name, f"--token={node.token}", done="exists")
        admin.start(node)


def admit(admin, world, member, learner=False):
    def lacks(*roles):
        rows = [row for row in (member.report() or {}).get("members", []) if row["name"] == member.name]
        return not any(row["role"] in roles and row["state"] == "ok" for row in rows) and f"it sees itself as {rows}"
    admin.command("etcdctl", "member", "add", member.name, f"--peer-urls={member.peer_url()}",
                  *(["--learner"] if learner else []), done="already exist")
    member.initial_cluster = ",".join(f"{each.name}={each.peer_url()}" for each in [*world.site.members, member])
    member.state = "existing"
    if all(each.binary == world.binary for each in world.site.members):
        member.binary = world.binary  # the cluster may have switched to the new formats
    admin.start(member)
    if learner:
        world.wait(HEALTH, f"{member.name} to catch up", lambda: lacks("learner"))
        admin.command("etcdctl", "member", "promote", id_of(world, member), done="only promote a learner member\n")
    world.wait(HEALTH, f"{member.name} to vote", lambda: lacks("follower", "leader"))
    world.site.members = [*world.site.members, member]


def id_of(world, member):
    ids = []

    def unknown():
        ids.extend(row["id"] for row in world.report()["members"] if member.peer_url() in row["peer_urls"])
        return not ids and "the status does not list it"
    world.wait(HEALTH, f"the id of {member.name}", unknown)
    return ids[0]


def expel(admin, world, member):
    world.site.members = [each for each in world.site.members if each is not member]
    admin.command("etcdctl", "member", "remove", id_of(world, member), done="member not found")


def drain(admin, world, machine):
    admin.require(sum(len(each.disks) for each in world.site.machines() if each is not machine) >= 2,
                  "one disk would have all bytes")
    admin.cairn("disk", "drain", machine.name, "--fewer-copies")


@step(weight=1.5, fault=True, lock="machines")
def join_member(admin, world):
    admin.require(len(world.site.members) < 6, "there are enough members")
    member = admin.take([world.site.new_member()])
    admit(admin, world, member, learner=admin.choose([False, True]))


@step(fault=True, lock="machines")
def remove_member(admin, world):
    admin.require(spare_members(world), "a store would lose its majority")
    member = admin.take(world.site.members)
    drain(admin, world, member)
    member.usual_statuses = (REMOVED,)
    expel(admin, world, member)
    world.wait(COMMAND, f"the end of {member.name}", lambda: member.running() and "it still runs")
    admin.erase(member.data_dir, *member.disks)


@step(fault=True, lock="machines")
def replace_member(admin, world):
    admin.require(spare_members(world), "a store would lose its majority")
    member = admin.take(world.site.members)
    admin.kill(member)
    admin.erase(member.data_dir)
    expel(admin, world, member)
    admit(admin, world, member)


@step(lock="machines")
def join_data_node(admin, world):
    admin.require(len(world.site.data_nodes) < 4, "there are enough data nodes")
    node = admin.take([world.site.new_data_node()])
    admit_nodes(admin, [node])
    world.site.data_nodes.append(node)


@step(lock="machines")
def remove_data_node(admin, world):
    node = admin.take(world.site.data_nodes)
    drain(admin, world, node)
    admin.stop(node)
    world.site.data_nodes.remove(node)
    admin.cairn("node", "rm", node.name, "--yes", done="no machine", passing="still answers")
    admin.erase(*node.disks)
