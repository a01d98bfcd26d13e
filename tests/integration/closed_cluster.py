"""A member with all services and with TLS, and bare clients that send one call and tell whether it was refused.

They need grpc. Each returns OK, REFUSED or another error's text."""

import collections
import contextlib
import http.client
import json
import os
import queue
import select
import socket
import ssl
import struct

import grpc

from certificates import shared_authority
from cluster import PATIENCE_S, free_ports, wait_for
from s3_client import b64
from s3_cluster import STEADY_MS, S3Cluster

OK, REFUSED = "ok", "refused"
REFUSALS = ("permission denied", "user name is empty", "invalid auth token", "needs a login", "user name not found",
            "for no user of this store")
# A valid token gets this too, if the member has stalled while it checked an invalid one.
THROTTLED = "too many invalid tokens"
PROTOCOLS = ("http/1.1", "cairn-mount")
# Every client needs a certificate, and that of "client" has no name. `tokens` are by store.
Caller = collections.namedtuple("Caller", "user password certificate tokens key", defaults=("", "", "client", {}, None))


def varint(number):
    return bytes([number]) if number < 128 else bytes([number & 127 | 128]) + varint(number >> 7)


def sized(text):
    data = text.encode() if isinstance(text, str) else text
    return varint(len(data)) + data


def as_proto(request):
    """The fields of a request are named like "1 key", so that it has a form in JSON too."""
    def field(number, value):
        if isinstance(value, list):
            return b"".join(field(number, each) for each in value)
        if isinstance(value, int):
            return varint(number << 3) + varint(value)
        return varint(number << 3 | 2) + sized(as_proto(value) if isinstance(value, dict) else value)
    return b"".join(field(int(name.split()[0]), value) for name, value in request.items())


def as_json(value):
    if isinstance(value, dict):
        return {name.split()[1]: as_json(each) for name, each in value.items()}
    return list(map(as_json, value)) if isinstance(value, list) else b64(value) if isinstance(value, bytes) else value


def jute(*values):
    """Bytes stay as they are."""
    return b"".join(struct.pack(">i", v) if isinstance(v, int) else jute(len(v), v.encode()) if isinstance(v, str)
                    else v for v in values)


def outcome_of(answer, error=None):
    """A watch has its refusal in a good answer."""
    if THROTTLED in f"{answer} {error}":
        return f"UNAVAILABLE {THROTTLED}"
    return REFUSED if any(text in f"{answer} {error}" for text in REFUSALS) else error or OK


def definite(call, *arguments):
    """The first outcome of call(*arguments) that does not ask for another try."""
    return wait_for(lambda: "UNAVAILABLE" not in (outcome := call(*arguments)) and outcome,
                    f"an answer to {arguments}", explain=lambda: call(*arguments))


def read_exactly(connection, size):
    data = b""
    while len(data) < size:
        if not (more := connection.recv(size - len(data))):
            raise EOFError
        data += more
    return data


class ClosedCluster(S3Cluster):
    """It begins open. Commands come with the certificate of root."""

    def __init__(self, size=1, extra=(), **options):
        super().__init__(size, election_ms=STEADY_MS, extra=["--bcrypt-cost=4", "--auth-token-ttl=3600", *extra],
                         production=False, **options)
        self.authority = shared_authority()
        self.contexts = {name: self.authority.ssl_context(name, PROTOCOLS) for name in ("client", "root")}
        self.channels = {}
        self.etcdctl_flags = self.authority.etcdctl_flags("root")
        self.member = self.members[0]
        (self.folder / "master.key").write_text(os.urandom(32).hex(), encoding="utf-8")
        for member in self.members:
            member.client_scheme, member.ssl_context = "https", self.contexts["root"]
            member.zookeeper, member.pages, member.mounts = free_ports(3)
            member.extra += [*self.authority.server_flags("client"), f"--audit-log={self.folder / member.name}.audit",
                             f"--listen-zookeeper-urls=tls://127.0.0.1:{member.zookeeper}",
                             f"--listen-zookeeper-admin-urls=http://127.0.0.1:{member.pages}",
                             f"--listen-mount-urls=https://127.0.0.1:{member.mounts}",
                             f"--master-key-file={self.folder}/master.key"]

    def end(self):
        for channel in self.channels.values():
            channel.close()
        super().end()

    def sign(self, name, **options):
        self.authority.sign(name, **options)
        self.contexts[name] = self.authority.ssl_context(name, PROTOCOLS)

    def cairn(self, *arguments):
        return super().cairn(*arguments, *self.etcdctl_flags)

    def must(self, *arguments):
        done = self.change_users(*arguments[1:]) if arguments[0] == "user" else self.cairn(*arguments)
        assert done.returncode == 0, f"{done}\n{self.logs()}"
        return done.stdout

    def password_file(self, user):
        (self.folder / "password").write_text(f"{user}-secret", encoding="utf-8")
        return self.folder / "password"

    def add_user(self, name, *rights):
        self.must("user", "add", name, f"--new-password-file={self.password_file(name)}")
        if rights:
            self.must("user", "grant", name, *rights)

    def close(self):
        self.must("user", "close", "--yes", f"--new-password-file={self.password_file('root')}")
        self.has_users = True

    def log_in(self, user, store, password=None):
        """The token, or None."""
        def answer():
            request = {"name": user, "password": password or f"{user}-secret"}
            status, text = self.http(Caller(), "/v3/auth/authenticate", request, store)
            return status < 500 and json.loads(text)
        return wait_for(answer, f"{store} answers a login", explain=self.logs).get("token")

    def connect(self, caller, port):
        connection = socket.create_connection(("127.0.0.1", port), PATIENCE_S)
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        return self.contexts[caller.certificate].wrap_socket(connection, server_hostname="127.0.0.1")

    def http(self, caller, path, request=None, store="default"):
        """The status, and the first line of the answer. A text as `request` is a form for the console."""
        headers = {"cairn-store": store, **({"authorization": caller.tokens[store]} if caller.tokens else {})}
        link = self.channels.setdefault((self.member.name, caller.certificate, "http"), http.client.HTTPSConnection(
            self.member.client, timeout=PATIENCE_S, context=self.contexts[caller.certificate]))
        if link.sock and select.select([link.sock], [], [], 0)[0]:
            link.close()  # the member has closed it
        if isinstance(request, str):
            del headers["cairn-store"]
            link.request("POST", path, request, {**headers, "client-api-version": "console"})
        else:
            link.request(*(("GET", path, None) if request is None else ("POST", path, json.dumps(request))), headers)
        with link.getresponse() as answer:
            line = answer.readline() if answer.chunked else answer.read()
            if answer.chunked:
                link.close()
            return answer.status, line.decode()

    def ask(self, caller, path, request, store):
        """The first message of the answer, and the error. One of them is None."""
        key = self.member.name, caller.certificate
        if key not in self.channels:
            files = ("ca.pem", f"{caller.certificate}.key", f"{caller.certificate}.pem")
            self.channels[key] = grpc.secure_channel(self.member.client, grpc.ssl_channel_credentials(
                *((self.authority.folder / name).read_bytes() for name in files)), [("grpc.enable_http_proxy", 0)])
        metadata = [("cairn-store", store), *([("token", caller.tokens[store])] if caller.tokens else [])]
        requests = queue.SimpleQueue()
        if path.endswith("/Session"):  # it would end with the last request
            requests.put(as_proto(request))
            call = self.channels[key].stream_stream(path)(iter(requests.get, None), PATIENCE_S, metadata)
        else:
            call = self.channels[key].unary_stream(path)(as_proto(request), PATIENCE_S, metadata)
        try:
            return next(call), None
        except grpc.RpcError as error:
            return None, f"{error.code().name} {error.details()}"
        finally:
            requests.put(None)
            call.cancel()

    def grpc(self, caller, path, request, store="default"):
        return outcome_of(*self.ask(caller, path, request, store))

    def volume(self, caller, kind, store):
        """`kind`: the number of a request. It names no commit of the volume, so it changes nothing."""
        request = {"1 tag": 1, "2 kind": kind, "8 session": 1, "11 count": 1, "12 id": 1, "13 part": 1, "14 last": 1}
        answer, error = self.ask(caller, "/cairnpb.Volume/Session", request, store)
        if error or answer[2:4] in (b"\x10\x01", b"\x10\x04"):
            return error or "UNAVAILABLE"
        return REFUSED if answer[2:4] in (b"\x10\x07", b"\x10\x08") else OK

    def zookeeper(self, caller, op, body):
        def exchange(frame):
            connection.sendall(jute(len(frame), frame))
            return read_exactly(connection, struct.unpack(">i", read_exactly(connection, 4))[0])
        try:
            with self.connect(caller, self.member.zookeeper) as connection:
                exchange(jute(bytes(12), 40_000, bytes(8), 16, bytes(17)))
                if caller.user:
                    exchange(jute(-4, 100, 0, "digest", f"{caller.user}:{caller.password}"))
                reply = exchange(jute(1, op, body))
        except (EOFError, ConnectionError, ssl.SSLError) as broken:
            return f"UNAVAILABLE {broken!r}"
        in_multi = op in (14, 22) and reply[16:21] == jute(-1, b"\0")
        error, = struct.unpack_from(">i", reply, 25 if in_multi else 12)
        return {0: OK, -102: REFUSED}.get(error, f"error {error}")


class MountLink(contextlib.ExitStack):
    """Speaks the mount port's protocol without a kernel. EOFError or OSError: the member has ended the link."""

    FRAMES = ("Hello Join KeepAlive LockRequest Release List Probe Goodbye Change Read Welcome Farewell Alive Granted "
              "Revoke Released Listed Probed Confirmed Data Inspect Flushed Inspected Flush Seek Sought "
              "Paused").split()

    def __init__(self, cluster, caller):
        super().__init__()
        self.caller = caller
        self.control, self.data = (self.enter_context(cluster.connect(caller, cluster.member.mounts)) for _ in range(2))

    def send(self, name, fields=b""):
        connection = self.data if name in ("Join", "Change", "Read") else self.control
        connection.sendall(struct.pack("<IIB", len(fields) + 1, 0, self.FRAMES.index(name)) + fields)

    def receive(self, *names):
        connection = self.data if "Data" in names else self.control
        while True:
            frame = read_exactly(connection, sum(struct.unpack("<II", read_exactly(connection, 8))))
            if self.FRAMES[frame[0]] in names:
                return self.FRAMES[frame[0]], frame[1:]

    def hello(self, name):
        """Sets `ticket` and `read_only` if it is welcome."""
        self.send("Hello", b"\2" + b"".join(map(sized, (name, self.caller.user, self.caller.password, ""))) + bytes(4))
        kind, fields = self.receive("Welcome", "Farewell")
        if kind == "Farewell":
            return REFUSED if fields[0] == 2 else f"UNAVAILABLE {fields}"
        sixth = [at for at, byte in enumerate(fields) if byte < 128][5]  # each varint ends with such a byte
        self.read_only, self.ticket = fields[sixth], fields[sixth + 1:]
        return OK
