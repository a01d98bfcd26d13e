"""What makes a test's cluster like one in production: several loops of each kind, TLS for clients and peers, and users.

`PRODUCTION = True` in a test's file chooses that for all its clusters, and `Cluster(production=...)` for one. Such a
cluster is closed once it has started, and the helpers act as root. They show root's certificate, which needs no login.
"""

import atexit
import functools
import re
import sys

from certificates import shared_authority

LOOPS = {"ETCD_CONNECTION_LOOPS": "2", "ETCD_GROUP_LOOPS": "3"}
PASSWORD = "root"
# Tests make members, nodes and commands without a cluster at hand. A folder or a client address tells that they belong
# to such a cluster, because neither is ever used twice.
FOLDERS, ADDRESSES = set(), set()
CLUSTERS = []  # of both kinds


def chosen_by_file():
    """Only the file that runs counts, because tests import each other."""
    return getattr(sys.modules["__main__"], "PRODUCTION", False)


@functools.cache
def root_context(protocol):
    return shared_authority().ssl_context("root", [protocol])


def equip(member):
    """Gives it the loops and TLS."""
    equip_as_peer(member)
    member.client_scheme, member.ssl_context = "https", root_context("http/1.1")
    member.security += [*shared_authority().server_flags("member"), "--bcrypt-cost=4"]


def equip_as_peer(member):
    """Gives it the loops, and TLS for peers only. `./x races` has its own numbers of loops."""
    member.peer_scheme, member.security = "https", shared_authority().server_flags("member", "--peer-")
    member.environment = {name: member.inherited.get(name, count) for name, count in LOOPS.items()} | member.environment


def node_flags(folder):
    """For a data node or a worker of the cluster in this folder."""
    return shared_authority().server_flags("member", "--peer-")[:3] if folder in FOLDERS else []


def credentials(*arguments):
    """Root's files, by the names of etcdctl's flags. Empty unless an argument names a member of such a cluster."""
    if ADDRESSES.isdisjoint(re.findall(r"127\.0\.0\.1:\d+", " ".join(map(str, arguments)))):
        return {}
    path = shared_authority().path
    return {"cacert": path("ca.pem"), "cert": path("root.pem"), "key": path("root.key")}


def variables(*arguments):
    """The credentials for a command of cairn with these arguments. Its flags win, and so does a login."""
    return {f"ETCDCTL_{name.upper()}": path for name, path in credentials(*arguments).items()}


def has_everything(cluster):
    """It looks at the members, because a test may have changed them, or started them itself without users."""
    def equipped(member):
        return (member.client_scheme == member.peer_scheme == "https" and
                all(member.environment.get(name, "auto") not in ("auto", "0", "1") for name in LOOPS))
    return cluster.has_users and all(map(equipped, cluster.members))


@atexit.register
def report():
    """tools/gaps.py adds these lines up."""
    if started := [cluster for cluster in CLUSTERS if any(member.started for member in cluster.members)]:
        print(f"{sum(map(has_everything, started))} of {len(started)} test clusters had several loops, TLS and users",
              file=sys.stderr)
