"""The clients that write and read while the steps run."""

import contextlib
import math
import random
import threading
import zlib

from .model import Model, Violation, moment
from .services import ERRORS

KEYS = [f"k{number}" for number in range(12)]
# Some keys change all the time, and others keep their value through many steps.
KEY_WEIGHTS = [1 / rank ** 1.5 for rank in range(1, len(KEYS) + 1)]
# A prime, so that a block at the wrong offset of a large value shows.
PERIOD = 100_003


def fingerprint(data):
    return None if data is None else f"{len(data)} bytes with CRC {zlib.crc32(data):08x}"


class Client:
    """The only writer of one store, bucket or the like."""

    def __init__(self, site, kind, name, model=None):
        self.site, self.world, self.kind, self.name = site, site.world, kind, name
        self.model = model or Model()
        self.random = random.Random(f"{self.world.seed} {name}")
        self.born = math.inf  # backups that begin after this moment have it
        self.read_only = "@" in name
        self.rounds = 0  # of a write and a read that have both succeeded
        self.is_waiting = False  # from the first try of a round until one succeeds
        self.last_error = None
        self.service, self.is_open, self.known_members = None, False, set()
        self.turn = threading.RLock()
        self.thread, self.stopping, self.woken = None, threading.Event(), threading.Event()

    def __str__(self):
        return f"{self.kind.__name__.lower()} {self.name}"

    @contextlib.contextmanager
    def connected(self):
        with self.turn:
            if not self.is_open:
                self.close()
                self.service = self.kind(self.site, self.name, self.site.root)
                self.known_members = set(self.site.members)
                self.service.open()
                self.is_open = True
            try:
                yield self.service
            except Violation as violation:
                raise Violation(violation.check, f"{self}: {violation}") from None

    def close(self):
        self.is_open = False
        if self.service:
            self.service.close()

    def prepare(self):
        with self.connected() as service:
            service.prepare()
        for key in KEYS[-max(1, int(4 / self.kind.pace_s)):]:
            self.write(key)

    def write(self, key, size=None):
        size = size or self.random.choice(self.kind.sizes) + self.random.randrange(50)
        data = (self.random.randbytes(min(size, PERIOD)) * (size // PERIOD + 1))[:size]
        with self.connected() as service, self.model.writing(key, fingerprint(data)):
            service.put(key, data)
        self.world.count("writes")

    def delete(self, key):
        with self.connected() as service, self.model.writing(key, None):
            service.delete(key)

    def read(self, key):
        with self.connected() as service:
            self.model.observe(key, fingerprint(service.get(key)))
        self.world.count("reads")

    def read_all(self):
        for key in self.model.keys():
            self.world.insist(f"reading {key} of {self}", lambda: self.read(key))

    def work(self):
        while True:
            self.woken.wait(self.kind.pace_s * self.random.uniform(0.5, 1.5))
            self.woken.clear()
            if self.stopping.is_set():
                return
            began, (key,) = moment(), self.random.choices(KEYS, KEY_WEIGHTS)
            self.is_waiting = True
            try:
                if self.random.random() < 0.1:
                    self.delete(self.random.choice(KEYS[:len(KEYS) // 2]))
                self.write(key)
                self.read(self.random.choice([key, self.random.choice(KEYS)]))
                self.rounds, self.is_waiting, self.last_error = self.rounds + 1, False, None
            except ERRORS as error:
                self.last_error = error
                if not self.stopping.is_set():
                    self.world.judge_error(began, f"{self}: {error!r}")

    def start(self):
        if not self.read_only:
            self.stopping.clear()
            self.thread = self.world.spawn(self.work)

    def hurry(self):
        self.woken.set()

    def is_outdated(self):
        """Whether it has the address of a member that has left."""
        return self.is_open and not self.known_members <= set(self.site.members)

    def is_working(self):
        return self.thread is not None and not self.stopping.is_set()

    def stop(self):
        """A call that still waits is broken off, so its outcome is unknown."""
        self.stopping.set()
        self.hurry()
        while self.thread and self.thread.is_alive():
            self.thread.join(3)
            self.close()
        self.close()
