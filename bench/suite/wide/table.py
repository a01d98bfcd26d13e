"""The wide table: a line for each row and peer, with the worst ratio first."""

import re
from dataclasses import dataclass
from typing import Any, Sequence

from .. import page, report
from ..page import OURS
from .rows import Row

SKIPPED = "skipped"
ALONE = ""  # the peer of a row that has none


def duration(seconds: float | None, otherwise: str = "") -> str:
    if seconds is None:
        return otherwise
    unit, scale = ("s", 1.0) if seconds >= 0.9995 else ("ms", 1e3) if seconds >= 0.0009995 else ("us", 1e6)
    return f"{page.rounded(seconds * scale)} {unit}"


@dataclass(frozen=True)
class Line:
    row: Row
    peer: str
    figures: dict[str, float] | None  # None: it has failed, which the command reports
    failed = False  # a missed aim does not fail the command

    def figure(self, system: str, name: str = "wall_s") -> float | None:
        return (self.figures or {}).get(name if system == OURS else f"{system}_{name}")

    @property
    def ratio(self) -> float | None:
        ours, theirs = self.figure(OURS), self.figure(self.peer)
        return ours / theirs if ours is not None and theirs else None

    def time_of(self, system: str) -> str:
        lack = page.FAILED if self.figures is None else SKIPPED
        return "" if system == ALONE else duration(self.figure(system), lack)

    @property
    def aim(self) -> str:
        if self.row.aim is None or self.peer not in (ALONE, *self.row.peers[:1]):
            return ""
        value, text = (self.ratio, f"{self.row.aim:g}") if self.peer else (self.figure(OURS), duration(self.row.aim))
        return f"{text}, missed" if value is not None and value > self.row.aim else text

    def cells(self) -> list[str]:
        return [self.peer, self.time_of(self.peer), self.time_of(OURS),
                "" if self.ratio is None else page.rounded(self.ratio, 2), self.aim]


def lines_of(rows: Sequence[Row], runs: page.Runs) -> list[Line]:
    """Of the rows that were chosen. Lines without a ratio come last, in their order."""
    medians = report.medians_of(runs)
    lines = [Line(row, peer, medians[row.name].get(OURS)) for row in rows if row.name in runs
             for peer in row.peers or [ALONE]]
    return sorted(lines, key=lambda line: -(line.ratio or 0))


def text(lines: Sequence[Line]) -> str:
    """For a terminal, with the names that --shapes takes."""
    cells = [["row", "peer", "its time", "Cairn's", "ratio", "aim", "its CPU", "Cairn's", ""],
             *([line.row.name, *line.cells(), *(duration(line.figure(each, "cpu_s")) for each in (line.peer, OURS)),
                line.row.text] for line in lines)]
    widths = [max(map(len, column)) for column in zip(*cells)]
    return "\n".join("  ".join(f"{cell:{side}{width}}" for cell, side, width in zip(line, "<<>>><>><", widths)).rstrip()
                     for line in cells)


def markdown(lines: Sequence[Line], facts: dict[str, Any]) -> str:
    peers = {"etcd": "etcd", "zookeeper": "ZooKeeper", "minio": "MinIO", "moosefs": "MooseFS",
             "postgresql": "PostgreSQL", "restic": "restic"}
    versions = [f"{name} {found[0]}" for key, name in peers.items()
                if (found := re.search(r"\d+(?:\.\d+)+", facts.get(key, "")))]
    return "\n".join([
        "| operation | peer | its time | Cairn's | ratio | aim |", "|---|---|---:|---:|---:|---|",
        *(f"| {' | '.join([line.row.text, *line.cells()])} |" for line in lines), "",
        f"*{facts[OURS].capitalize()} ({facts['commit']}), {facts['date'][:10]}, with the seed {facts['seed']}.",
        f"{', '.join(versions)}.", f"{report.hardware(facts)}.*"])
