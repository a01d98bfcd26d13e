"""Writes the tables of docs/reference/performance.md, and the README's headline figures."""

import pathlib
import re
import statistics
from dataclasses import dataclass, field
from typing import Any, Callable, Sequence

from . import report
from .loading import Figures

PAGE, README = "docs/reference/performance.md", "README.md"
OURS = "cairn"
MS = 1e-3  # the scale of a figure in microseconds
FAILED = "failed"
ROUNDS = 3
Runs = dict[str, dict[str, list[Figures]]]  # by shape and system
HEADLINES = "headlines"  # the README's table
HEADINGS = ["| service | measure | ratio | where the peer wins most | ratio |", "|---|---|---:|---|---:|"]


@dataclass(frozen=True)
class Row:
    text: str
    shape: str
    figure: str
    scale: float = 1

    def values(self, runs: Runs, rounds: int, system: str, column: str = "") -> list[float]:
        """One for each round, or none if any has failed. A shape that starts the peer itself puts the peer's name
        before those figures."""
        systems, figure = runs.get(self.shape, {}), self.figure.format(column)
        for measured_by, key in (system, figure), (OURS, f"{system}_{figure}"):
            found = [run[key] * self.scale for run in systems.get(measured_by, []) if key in run]
            if len(found) == rounds:
                return found
        return []


@dataclass(frozen=True)
class Table:
    """Its shapes are those of its rows. They are measured together, as by `./x bench --shapes`."""
    name: str
    rows: Sequence[Row]
    peer: str = ""      # as it is written; in small letters, the name of a system
    columns: dict[str, str] = field(default_factory=dict)  # instead of a peer: headings, and the {} of each figure
    between: dict[str, str] = field(default_factory=dict)  # instead of a peer: the headings of two systems of a mode
    options: dict[str, Any] = field(default_factory=dict)  # of ./x bench, where they are not the usual ones
    rounds: int = ROUNDS
    own_text: Callable[[Runs, dict[str, Any]], str] | None = None  # of the runs and the facts, in place of text_of's

    @property
    def systems(self) -> list[str]:
        return [self.peer.lower(), OURS] if self.peer else list(self.between.values()) or [OURS]

    @property
    def defaults(self) -> dict[str, Any]:
        return {"shapes": ",".join(dict.fromkeys(row.shape for row in self.rows)), "systems": ",".join(self.systems),
                "rounds": 1, **self.options}


@dataclass(frozen=True)
class Headline:
    """A table's row in the README."""
    service: str
    shape: str                 # its first row is the figure
    peer: str                  # the name of a system
    own: tuple[str, ...] = ()  # shapes that begin so compare Cairn with itself


def rounded(value: float, digits: int = 3) -> str:
    """More digits would be noise."""
    near = float(f"{value:.{digits}g}")
    return f"{near:,.0f}" if near >= 100 else f"{near:g}"


def with_range(middle: float, values: Sequence[float], digits: int = 3) -> str:
    return f"{rounded(middle, digits)} ({rounded(min(values), digits)}–{rounded(max(values), digits)})"


def cell(values: Sequence[float]) -> str:
    return with_range(statistics.median(values), values) if values else FAILED


def ratio(ours: Sequence[float], theirs: Sequence[float]) -> str:
    """Of the medians, with the range of the rounds' own ratios."""
    if not ours or not theirs or 0 in theirs:
        return ""
    return with_range(statistics.median(ours) / statistics.median(theirs), [a / b for a, b in zip(ours, theirs)], 2)


def text_of(table: Table, runs: Runs, rounds: int, facts: dict[str, Any]) -> str:
    if table.own_text:
        return table.own_text(runs, facts)
    columns = table.columns or {"Cairn": ""}
    compares = len(table.systems) == 2
    headings = [*(table.between or [table.peer, "Cairn"]), "ratio"] if compares else list(columns)
    lines = [f"| | {' | '.join(headings)} |", "|---|" + "---:|" * len(headings)]
    for row in table.rows:
        values = [row.values(runs, rounds, system, column) for system in table.systems for column in columns.values()]
        cells = [*map(cell, values), *([ratio(values[1], values[0])] if compares else [])]
        lines.append(f"| {row.text} | {' | '.join(cells)} |")
    beside = f" and {table.peer} " + re.findall(r"\d+(?:\.\d+)+", facts[table.systems[0]])[0] if table.peer else ""
    return "\n".join([*lines, "", f"*{facts[OURS].capitalize()} ({facts['commit']}){beside}, {facts['date'][:10]}.",
                      f"{report.hardware(facts)}.*"])


def headline_of(table: Table, headline: Headline, runs: Runs, rounds: int) -> str | None:
    """None unless all rows were measured, because the peer may win a missing one."""
    pairs = {row: (row.values(runs, rounds, OURS), row.values(runs, rounds, headline.peer))
             for row in table.rows if not row.shape.startswith(headline.own)}
    if not all(ours and theirs for ours, theirs in pairs.values()):
        return None
    more_is_better = {key for key, _, more in report.FIGURES if more}

    def lead_of_peer(row: Row) -> float:
        ours, theirs = (statistics.median(values) + 1e-9 for values in pairs[row])
        return theirs / ours if row.figure in more_is_better or row.figure.endswith("rate") else ours / theirs

    def first_of(shape: str) -> Row:
        return next(row for row in pairs if row.shape == shape)

    def told(row: Row) -> str:
        """The first row of a shape says what the others are about."""
        first = first_of(row.shape)
        subject = "" if row is first else re.split("[,:]| a second", first.text)[0] + ", "
        text = re.sub(",? [um]?s$", "", row.text)  # a ratio has no unit
        return f"{subject}{text} | {ratio(*pairs[row]) or cell(pairs[row][0]) + ' to 0'}".replace("**", "")
    worst = max(pairs, key=lead_of_peer)
    loss = told(worst) if lead_of_peer(worst) > 1 else "in no row of its table |"
    return f"| {headline.service} | {told(first_of(headline.shape))} | {loss} |"


def split_at(page: str, name: str) -> tuple[str, str, str]:
    """What is before a table, in it, and after it. ValueError if the page has no place for it."""
    begin, end = f"<!-- table {name} -->", "<!-- end -->"
    found = re.search(f"{begin}\n((?:(?!<!--).)*){end}", page, flags=re.DOTALL)
    if found is None:
        raise ValueError(f"these two lines are missing: {begin} and {end}")
    return page[:found.start(1)], found[1], page[found.end(1):]


def with_table(page: str, name: str, text: str) -> str:
    before, _, after = split_at(page, name)
    return f"{before}{text}\n{after}"


def with_headline(readme: str, line: str) -> str:
    """It replaces the row of its service, or comes last."""
    old = split_at(readme, HEADLINES)[1].strip().splitlines()[len(HEADINGS):]
    rows = {row.split("|")[1]: row for row in (*old, line)}
    return with_table(readme, HEADLINES, "\n".join([*HEADINGS, *rows.values()]))


def write(root: pathlib.Path, table: Table, text: str, headline: str | None) -> None:
    page, readme = root / PAGE, root / README
    page.write_text(with_table(page.read_text(encoding="utf-8"), table.name, text), encoding="utf-8")
    if headline:
        readme.write_text(with_headline(readme.read_text(encoding="utf-8"), headline), encoding="utf-8")
