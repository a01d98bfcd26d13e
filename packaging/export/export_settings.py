"""Reads /etc/cairn/export.conf, which docs/operating/nfs.md describes."""

import configparser
import dataclasses
import ipaddress
import pathlib
import re
import zlib

Address = ipaddress.IPv4Address | ipaddress.IPv6Address


class BadSetting(Exception):
    """The operator must change something, so a restart would not help."""


@dataclasses.dataclass(frozen=True)
class Share:
    name: str
    path: pathlib.PurePosixPath  # relative to the root of the mount
    nfs_clients: list[str]  # empty without NFS
    smb_users: list[str]  # empty without SMB
    read_only: bool
    root_squash: bool
    ganesha: str  # further lines, in each server's own syntax
    samba: str

    @property
    def number(self) -> int:
        """Ganesha's Export_Id, which has 16 bits, and is 0 for its own root."""
        return zlib.crc32(self.name.encode()) % 65535 + 1


@dataclasses.dataclass(frozen=True)
class Settings:
    file_system: str
    state: str
    addresses: list[Address]
    interface: str  # if empty, each address goes to the interface of its subnet
    nfs_versions: list[str]
    ttl_s: int
    grace_s: int
    samba: str
    shares: list[Share]

    @property
    def has_nfs(self) -> bool:
        return any(share.nfs_clients for share in self.shares)

    @property
    def has_nfs3(self) -> bool:
        return self.has_nfs and "3" in self.nfs_versions

    @property
    def has_smb(self) -> bool:
        return any(share.smb_users for share in self.shares)


class Section:
    """Each setting can be taken once, so those that are left at the end are unknown."""

    def __init__(self, section: configparser.SectionProxy):
        self.name, self.left = section.name, dict(section)

    def refuse(self, problem: str) -> BadSetting:
        return BadSetting(f"[{self.name}]: {problem}")

    def text(self, key: str, default: str | None = None) -> str:
        if value := self.left.pop(key, ""):
            return value
        if default is None:
            raise self.refuse(f"the setting {key} is missing")
        return default

    def words(self, key: str, default: str | None = None) -> list[str]:
        return re.findall(r'(?:"[^"]*"|[^\s,"])+', self.text(key, default))

    def flag(self, key: str, default: str) -> bool:
        if (value := self.text(key, default)) not in ("yes", "no"):
            raise self.refuse(f"{key} must be yes or no")
        return value == "yes"

    def seconds(self, key: str, default: str, least: int, most: int) -> int:
        found = re.fullmatch(r"([0-9]{1,9})s", self.text(key, default))
        if not found or not least <= int(found[1]) <= most:
            raise self.refuse(f"{key} must be from {least}s to {most}s")
        return int(found[1])

    def finish(self) -> None:
        if self.left:
            raise self.refuse(f"there is no setting {min(self.left)}; see docs/operating/nfs.md")


def read_network(section: Section, word: str) -> str:
    """Host names are refused: if DNS failed during a takeover, Ganesha would drop the share."""
    if word == "*":
        return word
    try:
        network = ipaddress.ip_network(word)
    except ValueError as error:
        raise section.refuse(f"nfs-clients takes addresses, networks such as 10.0.0.0/24, or *: {error}") from None
    if network.prefixlen == 0:
        raise section.refuse(f"in nfs-clients, write * instead of {word}")
    return str(network.network_address if network.num_addresses == 1 else network)


def read_share(section: Section) -> Share:
    if not re.fullmatch(r"[A-Za-z0-9][A-Za-z0-9_.-]{0,79}", section.name):
        raise section.refuse("a share's name has up to 80 letters, digits, dots, dashes and underscores")
    if section.name.lower() in ("global", "homes", "printers"):
        raise section.refuse("this name has a special meaning for Samba; choose another")
    path = pathlib.PurePosixPath(section.text("path", "/").lstrip("/"))
    if ".." in path.parts or re.search(r'["\\%\n]', str(path)):
        raise section.refuse('path must not contain .., ", \\ or %')
    share = Share(section.name, path, [read_network(section, word) for word in section.words("nfs-clients", "")],
                  section.words("smb-users", ""), section.flag("read-only", "no"), section.flag("root-squash", "yes"),
                  section.text("ganesha", ""), section.text("samba", ""))
    section.finish()
    # Samba would admit the words of a comment, and everybody if the list were empty.
    if any(re.search(r'[#;]|\\$|^"\s*"$', word) for word in share.smb_users):
        raise section.refuse("smb-users takes only names; a comment needs a line of its own")
    if not share.nfs_clients and not share.smb_users:
        raise section.refuse("nobody may use this share; give nfs-clients or smb-users")
    return share


def read_shares(sections: list[Section]) -> list[Share]:
    shares = [read_share(section) for section in sections]
    if not shares:
        raise BadSetting("there is no share; add a section such as [home] with nfs-clients or smb-users")
    for count, share in enumerate(shares):
        for other in shares[:count]:
            if share.number == other.number or share.name.lower() == other.name.lower():
                raise BadSetting(f"clients could not tell [{other.name}] from [{share.name}]; rename the newer one")
    return shares


def read(path: pathlib.Path) -> Settings:
    parser = configparser.ConfigParser(interpolation=None, default_section="", delimiters="=")
    try:
        parser.read_string(path.read_text(encoding="utf-8"), path.name)
    except (OSError, UnicodeError, configparser.Error) as error:
        raise BadSetting(f"{error}; /usr/share/cairn/export/export.conf is an example") from None
    if not parser.has_section("export"):
        raise BadSetting("the section [export] is missing")
    top = Section(parser["export"])
    try:
        addresses = [ipaddress.ip_address(word) for word in top.words("addresses")]
    except ValueError as error:
        raise top.refuse(f"addresses takes IP addresses without a prefix length: {error}") from None
    if not addresses or any(each.is_link_local or each.is_loopback or each.is_multicast or each.is_unspecified
                            for each in addresses):
        raise top.refuse("addresses takes free addresses of the machines' subnet, and no link-local ones")
    settings = Settings(top.text("file-system"), top.text("state"), addresses, top.text("interface", ""),
                        top.words("nfs-versions", "3 4"), top.seconds("ttl", "10s", 6, 600),
                        top.seconds("grace", "40s", 4, 160), top.text("samba", ""),
                        read_shares([Section(parser[name]) for name in parser.sections() if name != "export"]))
    top.finish()
    if sorted(settings.nfs_versions) not in (["3"], ["4"], ["3", "4"]):
        raise top.refuse("nfs-versions must be 3, 4, or both")
    if re.split("[:@]", settings.state)[0] == re.split("[:@]", settings.file_system)[0]:
        raise top.refuse("state holds passwords, so it must be another file system; make one with `cairn fs create`")
    return settings
