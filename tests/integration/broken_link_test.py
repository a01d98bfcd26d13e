#!/usr/bin/env python3
"""With one broken link, all members serve, and `cairn status` names the link."""

import contextlib
import os
import pathlib
import socket
import threading
import unittest

from cluster import Cluster, run_cairn, wait_for
from witness_faults import Links


class Firewall(Links):
    """A link that is cut refuses connections. It goes by the process that dials, because a bridge passes on the bytes
    of another."""

    def __init__(self, members):
        self.connections = []
        super().__init__(members)

    def dialler(self, port):
        rows = map(str.split, pathlib.Path("/proc/net/tcp").read_text().splitlines())
        sockets = {f"socket:[{row[9]}]" for row in rows if row[1].endswith(f":{port:04X}")}
        for member in filter(lambda each: each.started, self.urls):
            for descriptor in pathlib.Path(f"/proc/{member.process.pid}/fd").iterdir():
                with contextlib.suppress(OSError):
                    if os.readlink(descriptor) in sockets:
                        return member
        return None

    def relay(self, near, member):
        with near, contextlib.suppress(OSError):
            link = self.open.get(frozenset((self.dialler(near.getpeername()[1]), member)))
            self.connections.append((link, near))
            if link is None or not link.is_set():
                return
            with socket.create_connection(member.peer.split(":")) as far:
                back = threading.Thread(target=self.pump, args=(far, near, None), daemon=True)
                back.start()
                self.pump(near, far, None)
                back.join()

    def cut(self, a, b):
        super().cut(a, b)
        for link, connection in list(self.connections):
            with contextlib.suppress(OSError):
                if link and not link.is_set():
                    connection.shutdown(socket.SHUT_RDWR)


class BrokenLink(unittest.TestCase):
    def test_all_members_serve_and_name_it(self):
        cluster = Cluster()
        with contextlib.closing(Firewall(cluster.members)) as links, cluster:
            leader = cluster.leader()
            far = next(member for member in cluster.members if member is not leader)
            cluster.ensure_created("store", "shop", f"--members={leader.name}")
            links.cut(leader, far)

            def status(member):
                return run_cairn("status", f"--endpoints={member.endpoint()}").stdout.partition("\nLatest")[0]

            def tells_the_truth(member):
                text = status(member)
                return f"{far.name} cannot reach {leader.name}" in text and "no leader" not in text

            def relays():
                with contextlib.suppress(OSError):
                    return "header" in far.post("/v3/kv/put", {"key": "YQ=="}, {"cairn-store": "shop"})

            for member in cluster.members:
                cluster.put_again(member.name, "v", on=member)
                wait_for(lambda: tells_the_truth(member), "a true status", explain=lambda: status(member))
            cluster.wait_healthy()
            cluster.wait(relays, "passing calls on around the link")
            links.heal()
            cluster.wait(lambda: "a broken link works again" in far.log_text(), "connected directly")
            cluster.wait(lambda: "cannot reach" not in status(far), "without a warning")


if __name__ == "__main__":
    unittest.main()
