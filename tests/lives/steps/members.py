"""Machines that join and leave (docs/operating/changing-members.md)."""

import shutil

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


def uses_cairn(admin):
    """Operators use both programs."""
    return admin.choose([True, False])


def await_role(world, member, *roles):
    def obstacle():
        rows = [row for row in (member.report() or {}).get("members", []) if row["name"] == member.name]
        return not any(row["role"] in roles and row["state"] == "ok" for row in rows) and f"it sees itself as {rows}"
    world.wait(HEALTH, f"{member.name} to be {' or '.join(roles)}", obstacle)


def admit(admin, world, member, learner=False):
    program = "cairn" if uses_cairn(admin) else "etcdctl"
    admin.command(program, "member", "add", member.name, f"--peer-urls={member.peer_url()}",
                  *(["--learner"] if learner else []), done="already exist")
    member.initial_cluster = ",".join(f"{each.name}={each.peer_url()}" for each in [*admin.site.members, member])
    member.state = "existing"
    if all(each.binary == world.binary for each in admin.site.members):
        member.binary = world.binary  # the cluster may have switched to the new formats
    admin.start(member)
    if learner:
        await_role(world, member, "learner")
        admin.command(program, "member", "promote", id_of(world, member), done="only promote a learner member\n")
    await_role(world, member, "follower", "leader")
    admin.site.members = [*admin.site.members, member]


def id_of(world, member):
    ids = []

    def unknown():
        ids.extend(row["id"] for row in world.report()["members"] if member.peer_url() in row["peer_urls"])
        return not ids and "the status does not list it"
    world.wait(HEALTH, f"the id of {member.name}", unknown)
    return ids[0]


def expel(admin, world, member):
    world.site.members = [each for each in world.site.members if each is not member]
    if uses_cairn(admin):
        admin.cairn("member", "rm", member.name, "--yes", done="there is no member")
    else:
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


@step(needs="pki", fault=True, alone=True)
def leave_cluster(admin, world):
    """Lives start members by flags, so this first writes the files that `cairn join` would have left."""
    admin.require(len(world.site.members) >= 3 and spare_members(world), "a store would lose its majority")
    member = admin.take(world.site.members)
    prefix = world.folder / world.new_name(f"{member.name}.root")
    pki, settings = prefix / "var/lib/cairn/pki", prefix / "etc/cairn.yml"
    shutil.copytree(member.pki, pki, ignore=shutil.ignore_patterns("*.new", "*.tmp"))
    settings.parent.mkdir()
    settings.write_text(f"pki-dir: {pki}\ndata-dir: {member.data_dir}\ndisk: {','.join(map(str, member.disks))}\n")
    member.usual_statuses = (REMOVED, 0)
    world.site.members = [each for each in world.site.members if each is not member]
    admin.cairn("leave", f"--prefix={prefix}", "--yes", "--fewer-copies")
    world.wait(COMMAND, f"the end of {member.name} and its files", lambda: (
        member.running() or settings.exists() or (member.data_dir / "member").exists()) and "something stays")


@step(fault=True, lock="machines")
def replace_member(admin, world):
    admin.require(spare_members(world), "a store would lose its majority")
    member = admin.take(world.site.members)
    admin.kill(member)
    admin.erase(member.data_dir)
    expel(admin, world, member)
    admit(admin, world, member)


def lose_data(admin, world, member, state):
    """The member starts again with an empty directory, and its usual flags apart from the state."""
    admin.require(spare_members(world), "a store would lose its majority")
    admin.kill(member)
    admin.erase(member.data_dir)
    member.state = state
    admin.start(member)


@step(fault=True, lock="machines")
def replace_waiting_member(admin, world):
    member = admin.take(world.site.members)
    lose_data(admin, world, member, "existing")
    admin.linger([0.2, 3])
    admin.cairn("member", "replace", member.name, "--yes", done="runs, and has data")
    await_role(world, member, "follower", "leader")


@step(fault=True, alone=True)
def member_replaces_itself(admin, world):
    """One other member with `auto` is enough. Either of the two may crash at any point."""
    admin.require(not world.shape.pki, "the others refuse its new keys")
    admin.require(spare_members(world), "a store would lose its majority")
    member, granter = admin.take_some(world.site.members, 2)
    usual, granter.state = granter.state, "auto"
    admin.stop(granter)
    admin.start(granter)
    await_role(world, granter, "follower", "leader")
    member.initial_cluster = ",".join(f"{each.name}={each.peer_url()}" for each in world.site.members)
    lose_data(admin, world, member, "auto")
    admin.linger([0.2, 0.5, 1, 2])
    crashed = admin.choose([member, granter])
    admin.kill(crashed)
    admin.start(crashed)
    await_role(world, member, "follower", "leader")
    member.state, granter.state = "existing", usual


@step(fault=True, alone=True)
def move_member(admin, world):
    """Only its peer port changes, so that the clients need not follow."""
    member = admin.take(world.site.members)
    admin.stop(member)
    old_url = member.peer_url()
    member.peer = f"{member.address}:{2390 if member.peer.endswith(':2380') else 2380}"
    member.initial_cluster = member.initial_cluster.replace(old_url, member.peer_url())
    member.state = "existing"
    if admin.choose([True, False]):
        member.extra = [*member.extra, f"--address={member.address}"]
    admin.start(member)
    if f"--address={member.address}" not in member.extra:
        admin.cairn("member", "update", member.name, f"--peer-urls={member.peer_url()}")
    id_of(world, member)


@step(fault=True, lock="machines")
def hand_over(admin, world):
    admin.cairn("store", "lead", "default", admin.take(world.site.members).name)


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
