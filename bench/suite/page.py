"""Writes the tables of docs/reference/performance.md, and the README's headline figures."""

import pathlib
import re
from dataclasses import dataclass, field
from typing import Any, Sequence

from . import report

PAGE, README = "docs/reference/performance.md", "README.md"
OURS = "cairn"
MS = 1e-3  # the scale of a figure in microseconds
FAILED = "failed"


@dataclass(frozen=True)
class Row:
    text: str
    shape: str
    figure: str
    scale: float = 1

    def value(self, medians: report.Medians, system: str, column: str = "") -> float | None:
        """A shape that starts the peer itself puts the peer's name before those figures."""
        systems, figure = medians.get(self.shape, {}), self.figure.format(column)
        found = systems.get(system, {}).get(figure, systems.get(OURS, {}).get(f"{system}_{figure}"))
        return None if found is None else found * self.scale


@dataclass(frozen=True)
class Table:
    """Its shapes are those of its rows. They are measured together, as by `./x bench --shapes`."""
    name: str
    rows: Sequence[Row]
    peer: str = ""      # as it is written; in small letters, the name of a system
    headline: str = ""  # the words after the first row's figure in the README
    columns: dict[str, str] = field(default_factory=dict)  # instead of a peer: headings, and the {} of each figure
    between: dict[str, str] = field(default_factory=dict)  # instead of a peer: the headings of two systems of a mode
    options: dict[str, Any] = field(default_factory=dict)  # of ./x bench, where they are not the usual ones

    @property
    def systems(self) -> list[str]:
        return [self.peer.lower(), OURS] if self.peer else list(self.between.values()) or [OURS]

    @property
    def defaults(self) -> dict[str, Any]:
        return {"shapes": ",".join(dict.fromkeys(row.shape for row in self.rows)), "systems": ",".join(self.systems),
                "rounds": 1, **self.options}


def rounded(value: float | None, digits: int = 3) -> str:
    """More digits would be noise."""
    if value is None:
        return FAILED
    near = float(f"{value:.{digits}g}")
    return f"{near:,.0f}" if near >= 100 else f"{near:g}"


def ratio(ours: float | None, theirs: float | None) -> str:
    return rounded(ours / theirs, 2) if ours is not None and theirs else ""


def peer_of(table: Table, facts: dict[str, Any], parts: int = 3) -> str:
    """With this many parts of its version."""
    version = re.findall(r"\d+(?:\.\d+)+", facts[table.systems[0]])[0]
    return f"{table.peer} {'.'.join(version.split('.')[:parts])}"


def text_of(table: Table, medians: report.Medians, facts: dict[str, Any]) -> str:
    columns = table.columns or {"Cairn": ""}
    compares = len(table.systems) == 2
    headings = [*(table.between or [table.peer, "Cairn"]), "ratio"] if compares else list(columns)
    lines = [f"| | {' | '.join(headings)} |", "|---|" + "---:|" * len(headings)]
    for row in table.rows:
        values = [row.value(medians, system, column) for system in table.systems for column in columns.values()]
        cells = [*map(rounded, values), *([ratio(values[1], values[0])] if compares else [])]
        lines.append(f"| {row.text} | {' | '.join(cells)} |")
    beside = f" and {peer_of(table, facts)}" if table.peer else ""
    return "\n".join([*lines, "", f"*{facts[OURS].capitalize()} ({facts['commit']}){beside}, {facts['date'][:10]}.",
                      f"{report.hardware(facts)}.*"])


def with_table(page: str, table: Table, text: str) -> str:
    """ValueError if the page has no place for it."""
    begin, end = f"<!-- table {table.name} -->", "<!-- end -->"
    result, count = re.subn(f"{begin}(?:(?!<!--).)*{end}", lambda _: f"{begin}\n{text}\n{end}", page, flags=re.DOTALL)
    if count != 1:
        raise ValueError(f"{PAGE} must have these two lines once: {begin} and {end}")
    return result


def headline_of(table: Table, medians: report.Medians, facts: dict[str, Any]) -> str | None:
    """None if it has none, or if that was not measured."""
    values = [table.rows[0].value(medians, system) for system in table.systems]
    if not table.headline or None in values:
        return None
    times = f", {ratio(values[1], values[0])} times {peer_of(table, facts, 2)}" if table.peer else ""
    return f"{rounded(values[-1])} {table.headline}{times}"


def with_headline(readme: str, table: Table, text: str) -> str:
    """ValueError if the README has no place for it."""
    result, count = re.subn(rf"\| [\d,.]+ {table.headline}[^|\n]*\|", lambda _: f"| {text} |", readme)
    if count != 1:
        raise ValueError(f'{README} must have one cell that begins with a number and "{table.headline}"')
    return result


def write(root: pathlib.Path, table: Table, text: str, headline: str | None) -> None:
    page, readme = root / PAGE, root / README
    page.write_text(with_table(page.read_text(encoding="utf-8"), table, text), encoding="utf-8")
    if headline:
        readme.write_text(with_headline(readme.read_text(encoding="utf-8"), table, headline), encoding="utf-8")
