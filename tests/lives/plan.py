"""What a seed chooses: the shape of a cluster, and rounds of one or two moves."""

import dataclasses
import json
import random
from collections.abc import Callable

ONCE, INTERRUPTED, REPEATED = "once", "interrupted", "repeated"
STEPS = {}


@dataclasses.dataclass
class Shape:
    members: int
    data_nodes: int
    disks: int  # of each machine
    zones: int  # 0: each machine is a zone
    connection_loops: int
    group_loops: int
    repair_after: str
    tls: bool
    users: bool
    encrypted: bool
    scheduled_backups: bool
    short_log: bool
    leader_lease: bool
    followers: bool  # programs read files while these grow
    pki: bool = False  # the cluster keeps its own certificates, as after `cairn init`

    @classmethod
    def draw(cls, rng):
        members = rng.choice([1, 1, 3, 3, 3, 3, 3, 5])
        switches = {field.name: rng.random() < 0.5 for field in dataclasses.fields(cls) if field.type is bool}
        switches["pki"] &= switches["tls"]
        switches["users"] |= switches["pki"]
        return cls(members=members, data_nodes=rng.choice([0, 0, 1, 3]),
                   disks=rng.choice([2, 3, 6] if members == 1 else [1, 2]), zones=rng.choice([0, 0, 3]),
                   connection_loops=rng.choice([0, 2]), group_loops=rng.choice([1, 3]),
                   repair_after=rng.choice(["8s", "10m"]), **switches)


@dataclasses.dataclass
class Step:
    action: Callable  # takes an Admin and the World
    weight: float = 1
    needs: str = ""  # a switch of Shape
    fault: bool = False  # clients may get errors until the cluster has settled
    lock: str = ""  # words; two steps that share one never overlap
    alone: bool = False  # no step overlaps it
    on_previous: bool = True  # False: the previous release has a known fault here, so the step waits for the upgrade

    def fits(self, shape):
        return not self.needs or getattr(shape, self.needs)

    def may_overlap(self, other):
        return not (self.alone or other.alone or set(self.lock.split()) & set(other.lock.split()))


def step(**traits):
    """Makes a function a step of lives. `traits` are fields of Step."""
    def register(action):
        STEPS[action.__name__] = Step(action, **traits)
        return action
    return register


@dataclasses.dataclass(frozen=True)
class Move:
    """A step chooses its targets when it runs, by this seed. So a move stays valid if others are left out."""

    step: str
    seed: int
    manner: str = ONCE  # of its commands

    def __str__(self):
        return self.step if self.manner == ONCE else f"{self.step} ({self.manner})"


@dataclasses.dataclass
class Plan:
    seed: int
    shape: Shape
    rounds: list[list[Move]]

    def moves(self):
        return [move for moves in self.rounds for move in moves]

    def without(self, unwanted):
        rounds = [[move for move in moves if move not in unwanted] for moves in self.rounds]
        return dataclasses.replace(self, rounds=list(filter(None, rounds)))

    def to_json(self):
        return json.dumps(dataclasses.asdict(self), indent=1)

    @classmethod
    def from_json(cls, text):
        fields = json.loads(text)
        return cls(fields["seed"], Shape(**fields["shape"]),
                   [[Move(**move) for move in moves] for moves in fields["rounds"]])


def draw_round(rng, steps, first=None):
    def pick(names):
        return rng.choices(names, [steps[name].weight for name in names])[0]
    drawn = [name for name in sorted(steps) if steps[name].weight]
    if not (first or drawn):
        return []
    names = [first or pick(drawn)]
    partners = [name for name in drawn if steps[name].may_overlap(steps[names[0]])]
    if partners and rng.random() < 0.6:
        names.append(pick(partners))
    return [Move(name, rng.getrandbits(32), rng.choice([ONCE, ONCE, INTERRUPTED, REPEATED])) for name in names]


def draw(seed, steps, length, upgrades=False):
    """With `upgrades`, the first half of the life is on the previous release, or on both."""
    rng = random.Random(seed)
    shape = Shape.draw(rng)
    # Each life favours some steps, so that these meet each other more often than an even choice would let them.
    steps = {name: dataclasses.replace(each, weight=each.weight * rng.choice([1, 1, 4]))
             for name, each in sorted(steps.items()) if each.fits(shape)}
    rounds = []
    if upgrades:
        early = {name: each for name, each in steps.items() if each.on_previous}
        firsts = [None] * (length // 2) + ["change_release"] * (shape.members - 1)
        rng.shuffle(firsts)
        rounds = [draw_round(rng, early, first) for first in (*firsts, "finish_upgrade")]
        length -= length // 2
    rounds += [draw_round(rng, steps) for _ in range(length)]
    return Plan(seed, shape, list(filter(None, rounds)))


def schedule(plans, seconds, missed, now_s):
    """Yields all `plans` for `seconds`, and at least one. Then it yields only those that have a step of missed().

    Few shapes allow some steps, so even a hundred lives can miss one by chance. The search for it takes at most half
    as long again, because a broken step may never run."""
    began_s = now_s()
    for plan in plans:
        yield plan
        if now_s() - began_s >= seconds:
            break
    for plan in plans:
        wanted = missed()
        if not wanted or now_s() - began_s >= 1.5 * seconds:
            break
        if any(move.step in wanted for move in plan.moves()):
            yield plan


def shorten(plan, fails, tries):
    """Leaves out ever smaller runs of moves, as long as fails(plan) holds. It calls that at most `tries` times."""
    def optional():
        return [move for move in plan.moves() if move.step != "finish_upgrade"]
    # The last move is the likeliest cause, so the first try has only that.
    size, passed = max(len(optional()) - 1, 1), []
    while size:
        at = 0
        while tries and (unwanted := optional()[at:at + size]):
            shorter = plan.without(unwanted)
            if shorter not in passed:
                tries -= 1
                if fails(shorter):
                    plan = shorter
                    continue
                passed.append(shorter)
            at += size
        size //= 2
    return plan
