"""The compose file under real Docker."""

import concurrent.futures
import ctypes
import itertools
import re
import socket

import base
import load

CLONE_NEWNET = 0x40000000
PUBLISHED = {2379: (2379, 22379, 32379), 2181: (2181, 22181, 32181), 9000: (9000, 9001, 9002)}


class PublishedPorts:
    """Dials the members in turn, on the loopback address of Docker's machine."""

    def __init__(self, docker):
        def enter():
            with open(f"/proc/{docker.pid}/ns/net") as network:
                assert ctypes.CDLL(None).setns(network.fileno(), CLONE_NEWNET) == 0
        # A socket stays in the network of the thread that has made it.
        self.inside, self.turns = concurrent.futures.ThreadPoolExecutor(initializer=enter), itertools.count()

    def __call__(self, port):
        address = ("127.0.0.1", PUBLISHED[port][next(self.turns) % 3])
        return self.inside.submit(socket.create_connection, address, load.TIMEOUT_S).result()


def read_key(printed):
    return [re.search(rf"AWS_{name}='?([^'\s]+)", printed)[1] for name in ("ACCESS_KEY_ID", "SECRET_ACCESS_KEY")]


def serves_zookeeper(dial):
    with dial(2181) as connection:
        connection.sendall(b"srvr")
        return b"Mode: " in connection.makefile("rb").read()


def check(docker, image):
    def compose(*arguments):
        return docker.run("env", "DOCKER_API_VERSION=1.41", "docker-compose", "--file=/root/compose.yaml", *arguments)

    def up():
        compose("up", "--wait", "--no-build")
        load.until(lambda: compose("exec", "-T", "m1", "cairn", "status"), "the cluster is healthy")

    docker.copy(base.ROOT / "packaging/compose.yaml", "/root/compose.yaml")
    for member in ("m1", "m2", "m3"):
        docker.run("docker", "tag", image, f"cairn-{member}")
    up()
    dial = PublishedPorts(docker)
    assert all(serves_zookeeper(dial) for _ in range(3))
    objects = load.Objects(dial, read_key(compose("exec", "-T", "m1", "cairn", "key", "add", "me")))
    objects.request("PUT", "load")
    with load.Load(load.Keys(dial), objects) as writes:
        writes.wait_for_progress()
        compose("down")
        up()
        writes.wait_for_progress()
        compose("rm", "--stop", "--force", "m2")
        docker.run("docker", "volume", "rm", "cairn_m2")
        up()
        writes.wait_for_progress()
    print(" ", writes.check())
    compose("down", "--volumes")
