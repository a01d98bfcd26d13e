"""A cluster whose clients use TLS and log in. Tests of clients run a second time with it, and with several loops."""

import contextlib
import types

from certificates import shared_authority
from cluster import Cluster, local_cluster
from production import equip


class Login:
    """What a client needs. Its certificate names no user, so its calls also need the token of a login."""

    def __init__(self, authority, user, password):
        self.user, self.password = user, password
        self.authority = authority
        self.ca, self.cert, self.key = (authority.path(name) for name in ("ca.pem", "client.pem", "client.key"))

    def ssl_context(self):
        return self.authority.ssl_context("client")


def switch_users_on(etcdctl, user="ann", prefix=""):
    """`etcdctl`: a function that runs it. Afterwards there are root, and a user who may read and write the keys that
    begin with `prefix`. The password of each is its name."""
    for command in (["user", "add", "root:root"], ["user", "grant-role", "root", "root"],
                    ["user", "add", f"{user}:{user}"], ["role", "add", user],
                    ["role", "grant-permission", "--prefix=true", user, "readwrite", prefix],
                    ["user", "grant-role", user, user], ["auth", "enable"]):
        etcdctl(*command)


def open_other_services(cluster, *flags):
    """After `auth enable`, leaves only the default store and the file systems guarded, as in an upgraded cluster."""
    done = cluster.change_users("open", "--yes", *flags)
    assert done.returncode == 0, done


@contextlib.contextmanager
def briefly_guarded(cluster):
    """A store can get users of its own only while the default store has some. This is for tests of such a store whose
    other commands do not log in. It yields the flag for a login as the cluster's root."""
    login, password = "--user=root:brief", cluster.folder / "brief.password"
    password.write_text("brief", encoding="utf-8")
    done = cluster.change_users("close", "--yes", f"--new-password-file={password}")
    assert done.returncode == 0, done
    open_other_services(cluster, login)
    yield login
    member = cluster.running()[0]
    default = types.SimpleNamespace(endpoint=lambda: getattr(cluster, "admins", {}).get(member, member.endpoint()))
    done = cluster.etcdctl_until_it_passes(login, "auth", "disable", on=default)
    assert done.returncode == 0, done


class SecureCluster(Cluster):
    """The members of a production cluster, for tests of logins. Users are switched on in etcd's way, and no helper
    shows root's certificate. etcdctl logs in as root, and `login` is for other clients."""

    def __init__(self, size=3, user="root", prefix="", **options):
        super().__init__(size, production=False, **options)
        self.authority = shared_authority()
        self.login = Login(self.authority, user, user)
        self.prefix = prefix
        self.etcdctl_flags = self.authority.etcdctl_flags("client")
        for member in self.members:
            equip(member)
            member.ssl_context = self.login.ssl_context()
        local_cluster.introduce(self.members)

    def __enter__(self):
        super().__enter__()
        try:
            switch_users_on(self.etcdctl, "ann" if self.login.user == "root" else self.login.user, self.prefix)
        except BaseException:
            self.end()
            raise
        self.etcdctl_flags.append("--user=root:root")
        self.has_users = True
        return self
