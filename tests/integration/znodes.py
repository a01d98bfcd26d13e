"""What the tests of ZooKeeper's import and backups share. They need kazoo, and Debian's ZooKeeper."""

import contextlib
import logging
import socket
import struct

from cluster import PATIENCE_S, Lines, free_ports, wait_for
from kazoo.client import KazooClient
from kazoo.protocol.serialization import Create
from kazoo.security import OPEN_ACL_UNSAFE, make_digest_acl_credential

SUPER = "super:secret"
SUPER_DIGEST = make_digest_acl_credential(*SUPER.split(":"))
CONTAINER, WITH_TTL = 4, 5
logging.getLogger("kazoo").setLevel(logging.CRITICAL)


@contextlib.contextmanager
def session(address, **options):
    client = KazooClient(address, timeout=PATIENCE_S, auth_data=[("digest", SUPER)],
                         connection_retry={"max_tries": -1, "max_delay": 0.2}, **options)
    client.start(PATIENCE_S)
    try:
        yield client
    finally:
        client.stop()
        client.close()


def send(client, request):
    """For the kinds of nodes that kazoo does not know."""
    result = client.handler.async_result()
    client._call(request, result)
    result.get(timeout=PATIENCE_S)


def create_container(client, path):
    send(client, Create(path, None, OPEN_ACL_UNSAFE, CONTAINER))


def create_with_ttl(client, path, ttl_ms):
    class CreateWithTtl(Create):
        type = 21

        def serialize(self):
            return super().serialize() + struct.pack(">q", ttl_ms)

    send(client, CreateWithTtl(path, b"", OPEN_ACL_UNSAFE, WITH_TTL))


def tree(client):
    """All that an import keeps, by path."""
    nodes, paths = {}, ["/"]
    while paths:
        asked = [(p, client.get_async(p), client.get_acls_async(p), client.get_children_async(p)) for p in paths]
        paths = []
        for path, node, acl, children in asked:
            data, stat = node.get()
            paths += [f"{path.rstrip('/')}/{name}" for name in children.get()]
            if not stat.ephemeralOwner and path != "/zookeeper/config":
                childless = stat._replace(cversion=stat.cversion + stat.numChildren, numChildren=0)
                nodes[path] = (data, acl.get()[0], childless)
    return nodes


@contextlib.contextmanager
def real_zookeeper(folder, *settings):
    """Runs a single server with its data in this folder, and yields its port. `settings` are lines of zoo.cfg."""
    port, = free_ports(1)
    (folder / "zoo.cfg").write_text(f"""tickTime=10000
        dataDir={folder}
        clientPortAddress=127.0.0.1
        clientPort={port}
        admin.enableServer=false
        forceSync=no
        extendedTypesEnabled=true
        DigestAuthenticationProvider.superDigest={SUPER_DIGEST}\n""" + "\n".join(settings))

    def serves():
        with contextlib.suppress(OSError), socket.create_connection(("127.0.0.1", port), 1) as connection:
            connection.sendall(b"srvr")
            return b"Zookeeper version" in connection.recv(100)

    with Lines(["java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-cp",
                "/usr/share/java/zookeeper.jar:/usr/share/java/snappy-java.jar",
                "org.apache.zookeeper.server.ZooKeeperServerMain", folder / "zoo.cfg"], None) as server:
        wait_for(serves, "ZooKeeper serves", explain=lambda: "\n".join(server.lines))
        yield port
