"""Clients that write all the time, and later read back every write that the cluster has acknowledged.

A client has write(number) and read(number), which raise one of FAILURES if the request fails. A read returns None if
the cluster says that there is no such thing."""

import base64
import contextlib
import http.client
import itertools
import json
import socket
import sys
import threading
import time

import base

sys.path.append(str(base.ROOT / "tests/integration"))

import s3_client

TIMEOUT_S = 20
PATIENCE_S = 300


class Refused(Exception):
    pass


FAILURES = (Refused, OSError, http.client.HTTPException)


def until(action, what):
    """Repeats `action` while it fails or returns False, and returns its result."""
    deadline = time.monotonic() + PATIENCE_S
    while True:
        try:
            if (result := action()) is not False:
                return result
        except FAILURES as failure:
            result = failure
        assert time.monotonic() < deadline, f"waited in vain until {what}: {result}"
        time.sleep(0.5)


class Client:
    pause_s = 0.2  # limits the load
    lines = 1

    def value(self, number):
        return f"{type(self).__name__} {number}\n".encode() * self.lines


class Dialer:
    """Makes each connection to the next host. A test may change the answers of `hosts()` and `tls()` at any time."""

    def __init__(self, hosts, tls=lambda: None):
        self.hosts, self.tls, self.turns = hosts, tls, itertools.count()

    def __call__(self, port):
        hosts, tls = self.hosts(), self.tls()
        host = hosts[next(self.turns) % len(hosts)]
        connection = socket.create_connection((host, port), TIMEOUT_S)
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        return tls.wrap_socket(connection, server_hostname=host) if tls else connection


class Keys(Client):
    """`login` is a user's name and password, for a closed cluster."""

    def __init__(self, dial, login=None):
        self.dial, self.login, self.headers = dial, login, {}

    def post(self, path, request):
        with contextlib.closing(http.client.HTTPConnection("cairn")) as connection:
            connection.sock = self.dial(2379)
            connection.host = connection.sock.getpeername()[0]
            connection.request("POST", f"/v3/{path}", json.dumps(request), self.headers)
            answer = connection.getresponse()
            if answer.status != 200:
                self.headers = {}  # the token may have ended
                raise Refused(f"{answer.status} {answer.read()}")
            return json.load(answer)

    def call(self, path, **fields):
        if self.login and not self.headers:
            name, password = self.login
            self.headers["authorization"] = self.post("auth/authenticate", dict(name=name, password=password))["token"]
        return self.post(path, {name: base64.b64encode(field).decode() for name, field in fields.items()})

    def write(self, number):
        self.call("kv/put", key=b"load/%d" % number, value=self.value(number))

    def read(self, number):
        found = self.call("kv/range", key=b"load/%d" % number).get("kvs")
        return base64.b64decode(found[0]["value"]) if found else None


class Objects(Client):
    """`key` is an access key's id and secret. Make the bucket first, with request("PUT", "load")."""
    pause_s = 0.5
    lines = 10000  # so the bytes go to the disks, and not into the object's record

    def __init__(self, dial, key):
        self.dial, self.key = dial, s3_client.Key(*key)

    def request(self, method, path, body=b""):
        with self.dial(9000) as connection:
            request = s3_client.Client(f"{connection.getpeername()[0]}:9000", self.key).sign(method, path, body)
            connection.sendall(request.head() + body)
            answer = s3_client.receive(connection, method)
        if (method, answer.status) == ("GET", 404):
            return None
        if answer.status != 200:
            raise Refused(f"{answer.status} {answer.body[:500]}")
        return answer.body

    def write(self, number):
        self.request("PUT", f"load/{number}", self.value(number))

    def read(self, number):
        return self.request("GET", f"load/{number}")


class Load:
    """The clients write within `with`, which a test may enter several times. They never repeat a write."""

    def __init__(self, *clients):
        self.clients, self.numbers = clients, itertools.count()
        self.acknowledged = {client: [] for client in clients}
        self.failures = {client: [] for client in clients}
        self.ending, self.threads = threading.Event(), []

    def __enter__(self):
        self.ending.clear()
        self.threads = [threading.Thread(target=self.repeat, args=[client], daemon=True) for client in self.clients]
        for thread in self.threads:
            thread.start()
        return self

    def __exit__(self, error, *_):
        self.ending.set()
        if not error:
            until(lambda: not any(thread.is_alive() for thread in self.threads), "the last writes have ended")

    @contextlib.contextmanager
    def paused(self):
        self.__exit__(None)
        yield
        self.__enter__()

    def repeat(self, client):
        while not self.ending.is_set():
            number = next(self.numbers)
            try:
                client.write(number)
                self.acknowledged[client].append(number)
            except FAILURES as failure:
                self.failures[client].append(f"{time.strftime('%T')} {failure!r}")
            self.ending.wait(client.pause_s)

    def wait_for_progress(self):
        """Returns when each client has made a write that began after this call."""
        now = next(self.numbers)

        def goes_on(client):
            if max(self.acknowledged[client], default=-1) < now:
                raise Refused(self.failures[client][-3:])
        for client in self.clients:
            until(lambda: goes_on(client), f"a write of {type(client).__name__} succeeds")

    def mark(self):
        """The writes that are acknowledged by now. A backup that begins later must have them."""
        return {client: list(numbers) for client, numbers in self.acknowledged.items()}

    def rewind(self, mark):
        """Forgets the writes after `mark`, which a restore may lose."""
        self.acknowledged = mark

    def check(self):
        """Reads all acknowledged writes, and returns a summary. It repeats a failed read, but never a wrong one."""
        summary = []
        for client, numbers in self.mark().items():
            name = type(client).__name__
            assert numbers, f"no write of {name} was acknowledged: {self.failures[client][-3:]}"
            for number in numbers:
                found = until(lambda: client.read(number), f"{name} {number} can be read")
                assert found == client.value(number), f"{name} {number} was acknowledged, but reads {found!r:.100}"
            summary.append(f"{name}: {len(numbers)} read back, {len(self.failures[client])} writes failed")
        return "; ".join(summary)
