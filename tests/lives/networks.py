"""Each site has a network namespace of its own. The clients stay in the life's, which has a link to each site.

The life's namespace forwards nothing, so one site cannot reach another."""

import socket
import subprocess

CLIENTS_ADDRESS = "127.0.0.254"


def ip(within, *lines):
    subprocess.run([*within, "ip", "-batch", "-"], input="\n".join(lines), text=True, check=True)


def prepare(within=()):
    """The rule for local addresses moves back, so that links and rules which cut a machine off come before it."""
    ip(within, "link set lo up", "rule add priority 100 lookup local", "rule delete priority 0",
       "rule add priority 50 lookup main")
    subprocess.run([*within, "sh", "-c", "echo 1 >/proc/sys/net/ipv4/conf/all/route_localnet && "
                    "echo 0 >/proc/sys/net/ipv4/ip_forward"], check=True)


def keep_alive(connection):
    """A member gives up a connection that has been cut for 30 s, and its reset is lost in the cut. Without probes of
    its own, a client would keep that connection, and fail on it when no fault excuses errors any more."""
    connection.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
    for option, value in (socket.TCP_KEEPIDLE, 1), (socket.TCP_KEEPINTVL, 1), (socket.TCP_KEEPCNT, 20):
        connection.setsockopt(socket.IPPROTO_TCP, option, value)


class Network:
    """`within` begins a command that runs there."""

    def __init__(self, world):
        self.world, self.link = world, world.new_name("site")
        file = world.folder / f"{self.link}.net"
        file.touch()
        subprocess.run(["unshare", f"--net={file}", "true"], check=True)
        self.within = ["nsenter", f"--net={file}"]
        prepare(self.within)
        ip((), f"link add {self.link} type veth peer name clients netns {file}", f"link set {self.link} up")
        ip(self.within, "link set clients up", f"route add {CLIENTS_ADDRESS} dev clients")

    def new_address(self):
        address = next(self.world.addresses)
        ip((), f"route add {address} dev {self.link} src {CLIENTS_ADDRESS}")
        return address
