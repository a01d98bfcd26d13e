"""Each site has a network namespace of its own. The clients stay in the life's, which has a link to each site.

The life's namespace forwards nothing, so one site cannot reach another."""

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
