"""The rules by which a life is judged. Nothing here talks to a cluster."""

import collections
import contextlib
import dataclasses
import fnmatch
import itertools
import math
import threading

DATA, RIGHTS, BACKUP, HEALTH = "data", "rights", "backup", "health"
SERVICE, COMMAND, PROCESS, RUNNER = "service", "command", "process", "runner"
# The status may say HEALTHY for this long while a client is not served, or data is at risk.
HEALTHY_LAG_S = 60
# Orders the events of all threads.
moment = itertools.count(1).__next__


class Violation(Exception):
    def __init__(self, check, text):
        super().__init__(text)
        self.check = check


Failure = collections.namedtuple("Failure", "check text round")


@dataclasses.dataclass(eq=False)
class Version:
    value: object  # None: the key is absent
    unanswered: bool = False  # its write may still take effect, once
    replaced: float = math.inf  # the moment from which no read may return it


class Model:
    """A linearizable map. Each key has one caller at a time."""

    def __init__(self):
        self.versions = collections.defaultdict(lambda: [Version(None)])
        self.lock = threading.RLock()

    def keys(self):
        with self.lock:
            return sorted(self.versions)

    def candidates(self, key):
        with self.lock:
            return [version for version in self.versions[key] if version.replaced == math.inf]

    def possible(self, key):
        return {version.value for version in self.candidates(key)}

    @contextlib.contextmanager
    def writing(self, key, value):
        """The write is acknowledged unless the block raises."""
        version = Version(value, unanswered=True)
        with self.lock:
            self.versions[key].append(version)
        yield
        self.confirm(key, version)

    def confirm(self, key, current):
        with self.lock:
            for version in self.candidates(key):
                if version is not current and not version.unanswered:
                    version.replaced = moment()
            current.unanswered = False

    def observe(self, key, value):
        """Judges a read."""
        matches = [version for version in self.candidates(key) if version.value == value]
        if not matches:
            written = any(version.value == value for version in self.versions[key])
            found = "is missing" if value is None else f"is {value}, which {'is stale' if written else 'nobody wrote'}"
            raise Violation(DATA, f"{key} {found}; it must be {' or '.join(sorted(map(str, self.possible(key))))}")
        self.confirm(key, min(matches, key=lambda version: version.unanswered))

    def since(self, began):
        """The model of a backup or snapshot that was taken between that moment and now."""
        copy = Model()
        with self.lock:
            for key, versions in self.versions.items():
                copy.versions[key] = [Version(version.value) for version in versions if version.replaced > began]
        return copy


def covers(grant, target):
    """Whether a permission such as store:shop/a or fs:* opens a target such as store:shop/app."""
    if grant == "root":
        return True
    if grant.endswith(":*"):
        return target.startswith(grant[:-1]) and not target.startswith("store:default/")  # only named stores
    return target.startswith(grant if "/" in grant else grant + "/")


def permitted(grants, user, access, target):
    """True, False, or None if a restore has left it open. `grants` maps (user, permission) to an access."""
    verdicts = [{access in (value or "") for value in grants.possible((who, grant))}
                for who, grant in grants.keys() if who == user and covers(grant, target)]
    if {True} in verdicts:
        return True
    return None if {True, False} in verdicts else False


def allows(statements, actions, key):
    """Whether a bucket policy allows the first of a request's actions, and denies none of them."""
    def says(wanted, action):
        return any(effect == wanted and fnmatch.fnmatchcase(action, named) and fnmatch.fnmatchcase(key, keys)
                   for effect, named, keys in statements or ())
    return says("Allow", actions[0]) and not any(says("Deny", action) for action in actions)


class Excuse:
    """A call may fail only if it overlaps a fault, which lasts until the cluster has settled."""

    def __init__(self):
        self.until = 0

    def begin(self):
        self.until = math.inf

    def end(self):
        self.until = min(self.until, moment())

    def covers(self, began):
        return began < self.until


class HealthJudge:
    """Gets a report at most once a second. It counts reports, not seconds, so a stalled machine adds nothing."""

    def __init__(self):
        self.hidden_for = {}

    def observe(self, healthy, troubles):
        self.hidden_for = {trouble: self.hidden_for.get(trouble, 0) + 1 for trouble in troubles if healthy}
        for trouble, reports in self.hidden_for.items():
            if reports > HEALTHY_LAG_S:
                raise Violation(HEALTH, f"the status has shown no trouble for {HEALTHY_LAG_S} s, although {trouble}")
