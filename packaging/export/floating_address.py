"""An address that moves between the machines of one Ethernet."""

import ipaddress
import json
import socket
import struct
import subprocess
from typing import Any

from export_settings import Address, BadSetting

ETHERNET_ARP = 0x0806
NEIGHBOR_ADVERTISEMENT = 136
TCP_ACK = 0x10


def links() -> list[dict[str, Any]]:
    return json.loads(subprocess.check_output(["ip", "-json", "address", "show"]))


def checksum(data: bytes) -> int:
    """That of RFC 1071, for an even number of bytes."""
    return -int.from_bytes(data, "big") % 0xFFFF


def find_interface(address: Address, wanted: str) -> str:
    found = []
    for link in links():
        for entry in link["addr_info"]:
            own = ipaddress.ip_interface(f"{entry['local']}/{entry['prefixlen']}")
            if own.ip != address:
                found += [link["ifname"]] if address in own.network else []
            elif own.network.num_addresses > 1 or not entry.get("dynamic"):
                raise BadSetting(f"{address} is this machine's own address; the export needs a free one")
    if not wanted and not found:
        raise OSError(f"no interface is in the subnet of {address}; check addresses, or give interface")
    return wanted or found[0]


class FloatingAddress:
    def __init__(self, address: Address, interface: str):
        self.address, self.interface = address, find_interface(address, interface)
        self.family = socket.AF_INET if address.version == 4 else socket.AF_INET6
        # As a subnet of its own, it changes no route, and never becomes the source of this machine's connections.
        self.words = [f"{address}/{address.max_prefixlen}", "dev", self.interface]

    def check_link(self) -> None:
        if not any(link["ifname"] == self.interface and "LOWER_UP" in link["flags"] for link in links()):
            raise OSError(f"the interface {self.interface} has no link")

    def hold(self, lifetime_s: int) -> None:
        """Adds or renews the address. The kernel removes it after that time, even if all our processes are killed."""
        # IPv6 would refuse the address while the previous holder still has it.
        more = ["preferred_lft", "0", "nodad"] if self.address.version == 6 else ["preferred_lft", str(lifetime_s)]
        subprocess.run(["ip", "address", "replace", *self.words, "valid_lft", str(lifetime_s), *more], check=True)

    def release(self) -> None:
        subprocess.run(["ip", "address", "delete", *self.words], stderr=subprocess.DEVNULL, check=False)

    def announce(self) -> None:
        """Tells the neighbours, which would otherwise keep sending to the previous holder."""
        with socket.socket(socket.AF_PACKET, socket.SOCK_DGRAM) as link:
            link.bind((self.interface, 0))
            mac, address = link.getsockname()[4], self.address.packed
            if len(mac) != 6:
                return
            if self.address.version == 4:
                request = struct.pack("!HHBBH6s4s6s4s", 1, 0x0800, 6, 4, 1, mac, address, b"", address)
                link.sendto(request, (self.interface, ETHERNET_ARP, 0, 0, b"\xff" * 6))
                return
        with socket.socket(socket.AF_INET6, socket.SOCK_RAW, socket.IPPROTO_ICMPV6) as icmp:
            icmp.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_MULTICAST_HOPS, 255)
            icmp.bind((str(self.address), 0))
            # It has the flag "override", and the option "target link-layer address". The kernel adds the checksum.
            advertisement = struct.pack("!BBHI16sBB6s", NEIGHBOR_ADVERTISEMENT, 0, 0, 1 << 29, address, 2, 1, mac)
            icmp.sendto(advertisement, ("ff02::1", 0, 0, socket.if_nametoindex(self.interface)))

    def connections(self) -> list[tuple[int, str, int]]:
        """Each has our port, the client's address, and the client's port."""
        listed = subprocess.check_output(["ss", "-Htn", "state", "established", "src", f"[{self.address}]"], text=True)
        found = []
        for line in listed.splitlines():
            ours, theirs = (word.rpartition(":") for word in line.split()[2:4])
            client = theirs[0].strip("[]").removeprefix("::ffff:")
            if client != str(self.address):
                found.append((int(ours[2]), client, int(theirs[2])))
        return sorted(found)

    def tickle(self, port: int, client: str, client_port: int) -> None:
        """Ends a connection that the previous holder had.

        An idle client would not notice the takeover, and a busy one backs off for up to two minutes. Either might miss
        the grace period. So we send a stray ACK. The client answers with its true sequence numbers, and our kernel,
        which does not know the connection, resets it."""
        def segment(check: int) -> bytes:
            return struct.pack("!HHIIBBHHH", port, client_port, 0, 0, 5 << 4, TCP_ACK, 1024, check, 0)
        # The pseudo-headers of IPv4 and IPv6 differ only by zeros and by their order, which do not change the sum.
        pseudo = self.address.packed + ipaddress.ip_address(client).packed + struct.pack("!HH", socket.IPPROTO_TCP, 20)
        with socket.socket(self.family, socket.SOCK_RAW, socket.IPPROTO_TCP) as raw:
            raw.bind((str(self.address), 0))
            raw.sendto(segment(checksum(pseudo + segment(0))), (client, 0))
