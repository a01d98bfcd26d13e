"""Join tokens, revoked keys and new CAs, in a cluster that keeps its certificates (docs/operating/certificates.md)."""

import json
import re
import shutil
import socket
import ssl

from certificates import trusting

from ..machines import AUTHORITY_FILES, CALL_TIMEOUT_S, copy_files
from ..model import COMMAND, RIGHTS, Violation
from ..plan import step
from . import members

CLIENT_PORTS, DATA_PORT, PEER_PORT = (2379, 9400), 2382, 2380


def verdict(site, machine, port, holder):
    """What the port says to the certificate in HOLDER.pem."""
    context = trusting(site.world.authority.path("ca.pem" if port in CLIENT_PORTS else "peer-ca.pem"))
    context.maximum_version = ssl.TLSVersion.TLSv1_2  # so a refusal is part of the handshake
    context.load_cert_chain(f"{holder}.pem", f"{holder}.key")
    if port == PEER_PORT:
        port = int(machine.peer.rpartition(":")[2])  # a member may have moved it
    try:
        with socket.create_connection((machine.address, port), CALL_TIMEOUT_S) as plain:
            context.wrap_socket(plain, server_hostname=machine.address).close()
    except OSError as error:
        return str(error)
    return "accepted"


def await_verdict(world, holder, ports, wanted):
    """At each machine that has these ports. The other step of the round may keep one from answering for a while."""
    def obstacle():
        doors = [(machine, port) for port in ports
                 for machine in (world.site.machines() if port == DATA_PORT else world.site.members)]
        return [f"{machine.name}:{port}: {found}" for machine, port in doors
                if wanted not in (found := verdict(world.site, machine, port, holder))]
    world.wait(RIGHTS, f"the answer '{wanted}' to {holder}.pem", obstacle)


def keep_files(world, machine):
    return shutil.copytree(machine.pki, world.folder / world.new_name(f"{machine.name}.kept"),
                           ignore=shutil.ignore_patterns("*.new"))


def invitations_for(admin, node):
    return [row for row in json.loads(admin.cairn("invite", "ls", "--json"))["invitations"]
            if row["address"] == node.address]


def invite(admin, node):
    """Returns the words of `cairn join`. Repeated and interrupted commands leave further invitations."""
    token = admin.cairn("invite", "data-node", f"--address={node.address}").split()[-1]
    if not invitations_for(admin, node):
        raise Violation(COMMAND, f"`cairn invite ls` lacks the token for {node.address}")
    return ["join", token, f"--prefix={node.data_dir}.root", f"--name={node.name}", f"--address={node.address}"]


@step(needs="pki", lock="machines", on_previous=False)
def invite_data_node(admin, world):
    admin.require(len(world.site.data_nodes) < 4, "there are enough data nodes")
    node = admin.take([world.site.new_data_node()])
    admin.cairn(*invite(admin, node))
    if node.name not in [row["used_by"] for row in invitations_for(admin, node)]:
        raise Violation(COMMAND, f"`cairn invite ls` does not say that {node.name} has used a token")
    root = world.folder / f"{node.name}.root"
    node.pki = root / "var/lib/cairn-data-node/pki"
    node.token = node.certified_token = root / "etc/cairn/data-node.token"
    admin.start(node)
    world.site.data_nodes.append(node)


@step(needs="pki", lock="machines", on_previous=False)
def end_invitation(admin, world):
    node = world.site.new_data_node()
    words = invite(admin, node)
    for row in invitations_for(admin, node):
        admin.cairn("invite", "rm", row["id"], done="no such join token")
    if left := invitations_for(admin, node):
        raise Violation(COMMAND, f"`cairn invite ls` still has {left}")

    def unclear():
        status, said = admin.run(["cairn", *words])
        if status == 0:
            raise Violation(RIGHTS, f"{node.name} has joined with a token that was ended")
        return "`cairn invite` makes another" not in said and said
    admin.tell(f"cairn {' '.join(words)}  # must fail")
    world.wait(COMMAND, "the refusal of the token", unclear)


@step(needs="pki", fault=True, lock="machines", on_previous=False)
def shut_out_member(admin, world):
    """A machine leaves, but keeps its certificates."""
    kept = {member: keep_files(world, member) for member in world.site.members}
    members.remove_member(admin, world)
    folder, = [folder for member, folder in kept.items() if member not in world.site.members]
    await_verdict(world, folder / "peer", (PEER_PORT, DATA_PORT), "revoked")
    for name in ("member", "root"):
        await_verdict(world, folder / name, CLIENT_PORTS, "revoked")


@step(needs="pki", lock="machines", on_previous=False)
def shut_out_data_node(admin, world):
    before = list(world.site.data_nodes)
    members.remove_data_node(admin, world)
    node, = set(before) - set(world.site.data_nodes)
    await_verdict(world, node.pki / "peer", [DATA_PORT], "revoked")


@step(needs="pki", lock="machines users", on_previous=False)
def revoke_certificate(admin, world):
    holder = world.folder / world.new_name("holder")
    said = admin.cairn("cert", "create", admin.choose(["root", *world.users]), f"--out={holder}")
    await_verdict(world, holder, CLIENT_PORTS, "accepted")
    admin.cairn("cert", "rm", re.search(r"the certificate (\w+)", said)[1], "--yes", done="no such certificate")
    await_verdict(world, holder, CLIENT_PORTS, "revoked")


@step(weight=1.5, needs="pki", lock="machines keys", on_previous=False)
def replace_authorities(admin, world):
    """No client may fail. They still trust only the old CA when it ends."""
    member = admin.choose(world.site.members)
    old = keep_files(world, member)
    # Nobody uses the logins from earlier steps.
    admin.cairn("ca", "replace", "--yes", "--clients-wait=2s", "--wait=60s", passing="has not ended yet")
    admin.command("etcdctl", "get", "probe")
    copy_files(AUTHORITY_FILES, member.pki, world.authority.folder)
    world.site.tls.load_verify_locations(world.authority.path("ca.pem"))
    await_verdict(world, old / "root", CLIENT_PORTS, "unknown ca")
    await_verdict(world, old / "peer", (PEER_PORT, DATA_PORT), "unknown ca")
    await_verdict(world, member.pki / "peer", (PEER_PORT, DATA_PORT), "accepted")
