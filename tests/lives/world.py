"""The state of one life, which steps, clients and checks share."""

import collections
import contextlib
import itertools
import os
import queue
import threading
import time
import traceback

from certificates import Authority
from local_cluster import PATIENCE_S

from .clients import Client
from .machines import ADDRESSES, Site
from .model import RUNNER, SERVICE, Excuse, Failure, Model, Violation, moment
from .services import ERRORS

# With this many runnable threads for each core, members miss their timeouts without any fault.
STARVED_LOAD = 3


class World:
    def __init__(self, plan, logs, folder, binary, previous):
        self.seed, self.shape, self.logs, self.folder = plan.seed, plan.shape, logs, folder
        self.binary, self.previous = binary, previous
        self.lock = threading.RLock()
        self.ends = queue.SimpleQueue()  # gets each Violation, or None after the last check
        self.failures = {}  # the first of each kind
        self.counts = collections.Counter()
        self.numbers = collections.defaultdict(lambda: itertools.count(1))
        self.addresses = iter(ADDRESSES[1:])
        self.excuse = Excuse()
        self.round = self.round_began = 0
        self.taken = set()  # what steps of this round have for themselves
        self.risks = []  # what the status must warn of now
        self.clients = []
        self.users, self.removed_users = {}, []  # the first has the moment at which each was complete
        self.grants = Model()  # (user, permission): access
        self.policies = Model()  # bucket: statements
        self.master_keys = [os.urandom(32).hex()]  # the operator's copies, the newest last
        self.repository = folder / "repository"
        self.backup_began = 0  # the newest backup has all writes before this moment
        self.backup_row = None  # of `cairn repository ls`; it names the cluster
        if self.shape.tls:
            self.authority = Authority(folder / "certificates")
            self.authority.sign("machine", hosts=",".join(f"IP:{address}" for address in ADDRESSES))
        if self.shape.pki:  # these two are then the operator's copy of the cluster's CAs
            self.peer_authority = Authority(self.authority.folder, "peer-ca")
        self.site = Site(self, previous or binary)

    def new_name(self, prefix):
        with self.lock:
            return f"{prefix}{next(self.numbers[prefix])}"

    def count(self, what):
        with self.lock:
            self.counts[what] += 1

    def tell(self, text, file="story.txt"):
        with self.lock, open(self.logs / file, "a", encoding="utf-8") as story:
            print(time.strftime("%T", time.gmtime()), text.replace(f"{self.folder}/", ""), file=story)

    def fail(self, check, kind, text):
        """For a violation that leaves the models valid. The life goes on, so that a frequent bug hides no rare one."""
        with self.lock:
            if (check, kind) not in self.failures:
                self.failures[check, kind] = Failure(check, text, self.round)
                self.tell(f"  # the check '{check}' fails: {text}")

    def spawn(self, function, *arguments):
        """Starts a thread. Its failure ends the life."""
        def guarded():
            try:
                function(*arguments)
            except Violation as violation:
                self.ends.put(violation)
            except Exception:
                self.ends.put(Violation(RUNNER, traceback.format_exc()))
        thread = threading.Thread(target=guarded, daemon=True)
        thread.start()
        return thread

    def together(self, function, items):
        for thread in [self.spawn(function, item) for item in list(items)]:
            thread.join()

    def judge_error(self, began, text, check=SERVICE):
        """Returns only if a call that began at that moment was allowed to fail."""
        if self.excuse.covers(began):
            self.tell(text, "errors.txt")
        elif os.getloadavg()[0] > STARVED_LOAD * len(os.sched_getaffinity(0)):
            self.tell(f"# put down to the starved machine: {text}")
            self.count("starved")
        else:
            raise Violation(check, f"an error without a fault: {text}")

    def wait(self, check, what, obstacle):
        """Waits until obstacle() names none. Only the pauses count in full, so a slow machine gets more time."""
        waited_s = 0
        while True:
            began_s = time.monotonic()
            if not (found := obstacle()):
                return
            if waited_s > PATIENCE_S:
                raise Violation(check, f"waited in vain for {what}: {found}")
            pause_s = min(0.2 + waited_s / 8, 3)
            waited_s += pause_s + (time.monotonic() - began_s) / 2
            time.sleep(pause_s)

    def insist(self, what, call):
        """The result of a call that may happen twice. It is repeated only after an error that has an excuse."""
        results = []

        def obstacle():
            began = moment()
            try:
                return results.append(call())
            except ERRORS as error:
                self.judge_error(began, f"{what}: {error!r}")
                return repr(error)
        self.wait(SERVICE, what, obstacle)
        return results[0]

    def report(self):
        """The status, from any member that has opened its stores."""
        report = None

        def obstacle():
            nonlocal report
            report = self.site.any_member().report()
            return not (report and report["objects"] and report["stores"]) and "no member gives a full report"
        self.wait(SERVICE, "a status", obstacle)
        return report

    def add_client(self, kind, name, model=None):
        """`model`: that of a copy, which has data already."""
        client = Client(self.site, kind, name, model)
        if model:
            client.read_all()
        else:
            self.insist(f"the first writes to {client}", client.prepare)
        client.born = moment()
        with self.lock:
            client.start()
            self.clients.append(client)

    def clients_of(self, *kinds):
        return [client for client in self.clients if client.kind in kinds and not client.read_only]

    def drop_client(self, client):
        self.clients.remove(client)
        client.stop()

    @contextlib.contextmanager
    def clients_stopped(self):
        """Afterwards they connect anew, with the present members and programs, and with empty caches."""
        self.together(Client.stop, self.clients)
        try:
            yield
        finally:
            for client in self.clients:
                client.start()

    def reconnect_clients(self):
        with self.clients_stopped():
            self.tell("  # the clients connect anew")

    @contextlib.contextmanager
    def clients_held(self):
        with contextlib.ExitStack() as turns:
            for client in list(self.clients):
                turns.enter_context(client.turn)
            yield
