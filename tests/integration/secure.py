"""A cluster whose clients use TLS and log in. Tests of clients run a second time with it, and with connection loops."""

from certificates import Authority
from cluster import Cluster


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


class SecureCluster(Cluster):
    """Clients must show a certificate. etcdctl logs in as root, and `login` is for other clients."""

    def __init__(self, size=3, user="root", prefix="", loops=2, **options):
        super().__init__(size, loops=loops, **options)
        self.authority = Authority(self.folder / "certificates")
        self.authority.sign("member")
        self.authority.sign("root")
        # etcd's JSON gateway refuses a certificate with a common name.
        self.authority.sign("client", subject="/O=clients")
        self.login = Login(self.authority, user, user)
        self.prefix = prefix
        self.etcdctl_flags = self.authority.etcdctl_flags("client")
        for member in self.members:
            member.client_scheme = "https"
            member.ssl_context = self.login.ssl_context()
            member.extra += self.authority.server_flags("member")

    def __enter__(self):
        super().__enter__()
        try:
            switch_users_on(self.etcdctl, "ann" if self.login.user == "root" else self.login.user, self.prefix)
        except BaseException:
            self.end()
            raise
        self.etcdctl_flags.append("--user=root:root")
        return self
