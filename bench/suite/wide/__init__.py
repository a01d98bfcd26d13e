"""Everyday operations of every service, each beside the peer that a user would pick.

Each file of this folder with GROUPS has the rows of one service; rows.py says how they are timed. A group starts its
peers itself, and puts their names before their figures.
"""

import argparse
import contextlib
import fnmatch
import functools
import itertools
import shutil
from typing import Any, Iterator, Sequence

from .. import etcd, jobs as job_shapes, mount, page, report, s3, shapes, sqlite_peers, zookeeper
from ..context import Context, Outcomes
from ..errors import ShapeFailed, Skipped
from ..loading import Figures
from ..mode import Mode, Prepared
from ..page import OURS
from ..processes import System
from . import backups, exports, files, jobs, keys, objects, operating, sql, table, znodes
from .rows import Group, Row

PEERS = "peers"
GROUPS: list[Group[Any]] = [*keys.GROUPS, *znodes.GROUPS, *objects.GROUPS, *files.GROUPS, *exports.GROUPS,
                            *sql.GROUPS, *jobs.GROUPS, *backups.GROUPS, *operating.GROUPS]
ROWS = [row for group in GROUPS for row in group.rows]


def chosen(text: str) -> set[str]:
    """The names of the rows that a list of groups, rows and patterns selects."""
    names: set[str] = set()
    for word in ["*"] if text in ("", "all") else text.split(","):
        found = {row.name for group in GROUPS for row in group.rows
                 if word == group.name or fnmatch.fnmatchcase(row.name, word)}
        if not found:
            raise ValueError(f"--wide has no group or row {word}; its rows are {', '.join(row.name for row in ROWS)}")
        names |= found
    return names


def systems_of(row: Row, options: argparse.Namespace) -> list[str]:
    return [*(row.peers if PEERS in options.systems.split(",") else []), OURS]


def merged(outcomes: dict[str, Figures | Exception]) -> Figures | ShapeFailed:
    """Of one row, by system."""
    figures: Figures = {"doubts": []}
    for system, outcome in outcomes.items():
        if isinstance(outcome, Skipped):
            figures["doubts"].append(f"{system} is skipped: {outcome}")
        elif isinstance(outcome, Exception):
            return ShapeFailed(f"with {system}: {outcome}")
        else:
            figures |= {name if system == OURS else f"{system}_{name}": value for name, value in outcome.items()}
    return figures


def measure(group: Group[Any], rounds: Iterator[int], context: Context, wanted: Sequence[str]) -> Outcomes:
    job_shapes.adopt_orphans()
    outcomes: dict[str, dict[str, Figures | Exception]] = {name: {} for name in wanted}
    # The seed decides who goes first, and that changes with each round.
    for system in list(group.systems)[::1 if next(rounds) % 2 else -1]:
        if rows := [row for row in group.rows if row.name in wanted and system in systems_of(row, context.options)]:
            for name, outcome in group.measure(context, system, rows).items():
                outcomes[name][system] = outcome
    for name in wanted:
        yield name, merged(outcomes[name])


def seconds(group: Group[Any], options: argparse.Namespace, wanted: Sequence[str]) -> float:
    systems = [systems_of(row, options) for row in group.rows if row.name in wanted]
    each = 0.5 if options.quick else options.seconds + 1.5
    return float(group.start_s * len(set(itertools.chain(*systems))) + each * sum(map(len, systems)))


def prepare(options: argparse.Namespace) -> Prepared:
    if set(options.systems.split(",")) not in ({OURS}, {PEERS, OURS}):
        raise ValueError(f"--wide has --systems {PEERS},{OURS} or {OURS}")
    names = chosen(options.shapes)
    # Peers are fetched now, so that their versions are known. A row says later if one is missing.
    peers = " ".join(system for row in ROWS if row.name in names for system in systems_of(row, options))
    with contextlib.suppress(Skipped):
        if keys.ETCD in peers:
            etcd.command(options)
    with contextlib.suppress(Skipped):
        if objects.MINIO in peers:
            s3.minio()
    plan = [(shapes.Group(tuple(wanted), functools.partial(measure, group, itertools.count(options.seed)),
                          functools.partial(seconds, group), True, True), wanted)
            for group in GROUPS if (wanted := [row.name for row in group.rows if row.name in names])]
    return plan, [System(OURS, [str(options.cairn.resolve()), "server"])]


def versions() -> dict[str, str]:
    return {**s3.versions(), **mount.versions(), **sqlite_peers.postgresql_version(),
            **(zookeeper.versions() if zookeeper.JAR.exists() else {}),
            **({"restic": report.first_line("restic", "version")} if shutil.which("restic") else {})}


TABLE = page.Table("wide", [page.Row(row.text, row.name, "wall_s") for row in ROWS], rounds=1,
                   own_text=lambda runs, facts: table.markdown(table.lines_of(ROWS, runs), facts))

MODE = Mode("wide", "time everyday operations of all services beside their peers, and print the worst ratio first; "
            f"--shapes takes rows, patterns such as 's3-get*', or the groups {', '.join(g.name for g in GROUPS)}; "
            "each row repeats for --seconds; status 1 if an answer is wrong",
            {"systems": f"{PEERS},{OURS}", "rounds": 1, "seconds": 1.0}, prepare,
            functools.partial(table.lines_of, ROWS), table.text, versions=versions, tables=[TABLE], seeded=True)
