"""Kills a member in the middle of a client's transfer, however fast the client or the machine is."""

import contextlib
import itertools
import socket
import threading


class Balancer:
    """A balancer of TCP, which prefers the first of its members. It calls `strike` once `after_bytes` have passed."""

    def __init__(self, members, after_bytes, strike):
        self.members, self.after_bytes, self.strike = members, after_bytes, strike
        self.passed, self.lock = 0, threading.Lock()
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.address = f"127.0.0.1:{self.listener.getsockname()[1]}"
        threading.Thread(target=self.accept, daemon=True).start()

    def close(self):
        self.listener.shutdown(socket.SHUT_RDWR)
        self.listener.close()

    def accept(self):
        with contextlib.suppress(OSError):
            while True:
                threading.Thread(target=self.serve, args=(self.listener.accept()[0],), daemon=True).start()

    def serve(self, client):
        with client, contextlib.suppress(OSError):
            with self.lock:
                host, port = next(member for member in self.members if member.running()).s3.split(":")
            with socket.create_connection((host, int(port))) as gateway:
                for end in (client, gateway):
                    end.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                back = threading.Thread(target=self.pump, args=(gateway, client), daemon=True)
                back.start()
                self.pump(client, gateway)
                back.join()

    def pump(self, source, target):
        with contextlib.suppress(OSError):
            while data := source.recv(1 << 16):
                with self.lock:
                    self.passed += len(data)
                    if self.passed - len(data) < self.after_bytes <= self.passed:
                        self.strike()
                target.sendall(data)
        for end in (source, target):
            with contextlib.suppress(OSError):
                end.shutdown(socket.SHUT_RDWR)


class Deaths:
    """The members of an S3Cluster die in turn."""

    def __init__(self, cluster, after_bytes):
        self.cluster, self.after_bytes, self.victims = cluster, after_bytes, itertools.cycle(cluster.members)

    @contextlib.contextmanager
    def next(self, own=False):
        """Yields an address for a client. With `own`, its gateway is the one that dies. At the end all serve again."""
        victim = next(self.victims)
        others = [member for member in self.cluster.members if member is not victim]
        balancer = Balancer([victim, *others] if own else others, self.after_bytes, victim.kill)
        try:
            yield balancer.address
            assert not victim.running(), "the client has moved too few bytes"
            assert self.cluster.running() == others, "another member has ended too"
        except BaseException:
            print(self.cluster.logs())
            raise
        finally:
            balancer.close()
            if not victim.running():
                victim.start()
            self.cluster.wait_serving()
