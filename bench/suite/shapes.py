"""All shapes: what each is called, what measures it, how often, and how long that takes."""

import argparse
from dataclasses import dataclass
from typing import Callable, Sequence

from .context import Context, Outcomes, each_on_its_own
from . import backing_up, failover, joining, library, limited, migrating, noise, steady, storing, watching


@dataclass(frozen=True)
class Group:
    """Shapes that are measured by one function, in their order."""
    shapes: tuple[str, ...]
    measure: Callable[[Context, Sequence[str]], Outcomes]
    seconds: Callable[[argparse.Namespace, Sequence[str]], float]  # about how long that is, for one system
    each_round: bool    # else once: what takes long and varies little
    by_default: bool
    on_request: tuple[str, ...] = ()  # those of its shapes that are never measured by default


# Groups in their order, each with those of its shapes that are wanted.
Plan = list[tuple[Group, list[str]]]

GROUPS = [
    Group((steady.FILLED, *steady.SHAPES, *steady.COUNTED), steady.measure, steady.seconds, True, True,
          on_request=(steady.FILLED, *steady.COUNTED)),
    Group(tuple(watching.FANOUT), watching.measure_fanout, watching.fanout_seconds, True, True),
    Group(tuple(watching.IDLE), watching.measure_idle, watching.idle_seconds, False, True),
    Group(("memory",), storing.measure_memory, storing.memory_seconds, False, True),
    Group(("restart",), storing.measure_restart, storing.restart_seconds, False, True),
    Group(("noise",), each_on_its_own(noise.measure_one), noise.seconds, False, True),
    Group(("limited",), limited.measure, limited.seconds, False, False),
    Group(("join",), each_on_its_own(joining.measure_one), joining.seconds, False, False),
    Group(("backup",), each_on_its_own(backing_up.measure_one), backing_up.seconds, False, False),
    Group(("migration",), migrating.measure, migrating.seconds, False, False),
    Group(tuple(failover.SHAPES), failover.measure, failover.seconds, False, False),
    Group(tuple(library.SHAPES), library.measure, library.seconds, True, False),
]
ALL = [shape for group in GROUPS for shape in group.shapes]


def chosen(text: str, groups: Sequence[Group] = GROUPS) -> Plan:
    """ValueError names what does not exist. "" is the default, "all" everything."""
    names = [name for name in text.split(",") if name]
    known = [shape for group in groups for shape in group.shapes]
    unknown = [name for name in names if name not in known and name != "all"]
    if unknown:
        raise ValueError(f"no shape {', '.join(unknown)}; there are {', '.join(known)}")
    result = []
    for group in groups:
        usual = [s for s in group.shapes if group.by_default and s not in group.on_request]
        wanted = [s for s in group.shapes if "all" in names or s in (names or usual)]
        if wanted:
            result.append((group, wanted))
    return result


def total_seconds(plan: Plan, options: argparse.Namespace, systems: int) -> float:
    return sum(group.seconds(options, shapes) * systems
               * (options.page_rounds or (options.rounds if group.each_round else 1)) for group, shapes in plan)
