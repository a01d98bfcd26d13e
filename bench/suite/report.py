"""Results: medians, the table, markdown."""

import os
import pathlib
import platform
import statistics
import subprocess
from typing import Any, Iterator, Sequence

from .loading import Figures

Medians = dict[str, dict[str, dict[str, float]]]  # by shape, system and figure
Row = tuple[str, str, float | None, float | None, float | None, str]

# (key, heading, whether more is better: None when it is neither)
FIGURES = [
    ("rate", "rate /s", True), ("p50_us", "p50 us", False), ("p99_us", "p99 us", False), ("p999_us", "p99.9 us", False),
    ("cpu_us_per_op", "CPU us/op", False), ("peak_rss_mb", "peak RSS MB", False), ("rss_mb", "RSS MB", False),
    ("written_bytes_per_op", "disk writes B/op", False), ("dirtied_bytes_per_op", "write_bytes B/op", False),
    ("bytes_each", "bytes each", False), ("create_s", "create s", False),
    ("disk_mb", "disk MB", False), ("restart_s", "restart s", False), ("gap_ms", "gap ms", False),
    ("calm_gap_ms", "calm gap ms", False),
    ("small_rate", "small-data rate /s", True), ("share", "share of it", True), ("range_rate", "range rate /s", True),
    ("idle_p999_us", "p99.9 us alone", False), ("compaction_p999_us", "with compaction", False),
    ("hash_p999_us", "with hash", False), ("list_p999_us", "with 100 MB lists", False),
    ("compaction_over_idle", "compaction / alone", False), ("hash_over_idle", "hash / alone", False),
    ("list_over_idle", "list / alone", False), ("join_s", "join s", False),
    ("rate_over_alone", "rate / alone", True), ("p99_over_alone", "p99 / alone", False),
    ("backup_mb", "backup MB", False), ("backup_s", "backup s", False),
    ("planning_rate_over_alone", "plan: rate / alone", True),
    ("planning_p99_us_over_alone", "plan: p99 / alone", False),
    ("sending_rate_over_alone", "send: rate / alone", True), ("sending_p99_us_over_alone", "send: p99 / alone", False),
    ("copy_s", "copy s", False), ("finish_s", "finish s", False),
    ("logins_rate", "logins /s", True), ("mb_per_s", "MB/s", True), ("disk_per_byte", "disk B/B", False),
    ("list_s", "list s", False), ("cpu_s", "CPU s", False), ("wall_s", "time s", False), ("stale", "stale", False),
]


def median_of(results: Sequence[Figures]) -> dict[str, float]:
    """The median of every number that all results have."""
    keys = [k for k, v in results[0].items() if isinstance(v, (int, float)) and not isinstance(v, bool)]
    return {k: statistics.median(r[k] for r in results) for k in keys if all(k in r for r in results)}


def medians_of(runs: dict[str, dict[str, list[Figures]]]) -> Medians:
    """`runs`: by shape and system. Of what has been measured."""
    return {shape: {system: median_of(results) for system, results in systems.items() if results}
            for shape, systems in runs.items()}


def rows(medians: Medians, base: str, ours: str) -> Iterator[Row]:
    """(shape, heading, base's figure, ours, ours / base, "better" | "worse" | "") in the order of FIGURES; None where
    not measured."""
    for shape, systems in medians.items():
        for key, heading, more_is_better in FIGURES:
            theirs, own = systems.get(base, {}).get(key), systems.get(ours, {}).get(key)
            if theirs is None and own is None:
                continue
            ratio = own / theirs if own is not None and theirs else None
            verdict = "" if ratio is None or ratio == 1 else "better" if (ratio > 1) == more_is_better else "worse"
            yield shape, heading, theirs, own, ratio, verdict


def number(value: float | None) -> str:
    if value is None:
        return "-"
    return f"{value:,.0f}" if abs(value) >= 100 else f"{value:,.3g}"


def table(medians: Medians, base: str, ours: str) -> str:
    lines = [f"{'shape':<22}{'figure':<20}{base:>14}{ours:>14}   {ours}/{base}"]
    for shape, heading, theirs, own, ratio, verdict in rows(medians, base, ours):
        tail = "" if ratio is None else f"{ratio:.2f}{' (worse)' if verdict == 'worse' else ''}"
        lines.append(f"{shape:<22}{heading:<20}{number(theirs):>14}{number(own):>14}   {tail}")
    return "\n".join(lines)


def hardware(facts: dict[str, Any]) -> str:
    linux = ".".join(facts["kernel"].split(".")[:2])
    return f"{facts['cores']} x {facts['cpu']}, {facts['memory_gb']:.0f} GB, Linux {linux}, {facts['file_system']}"


def markdown(medians: Medians, base: str, ours: str, facts: dict[str, Any], command: str,
             problems: Sequence[str]) -> str:
    lines = [f"{hardware(facts)}; {facts.get(base, f'no {base}')}; {facts.get(ours, ours)} ({facts['commit']}); "
             f"{facts['date']}; load before: {facts['load_before']}.",
             "", "```", command, "```", "", f"| shape | figure | {base} | {ours} | ratio |", "|---|---|---:|---:|---:|"]
    last = None
    for shape, heading, theirs, own, ratio, _ in rows(medians, base, ours):
        lines.append(f"| {shape if shape != last else ''} | {heading} | {number(theirs)} | {number(own)} | "
                     f"{'' if ratio is None else f'{ratio:.2f}'} |")
        last = shape
    if problems:
        lines += ["", *(f"- {problem}" for problem in problems)]
    return "\n".join(lines) + "\n"


def first_line(*command: str) -> str:
    return subprocess.run(command, capture_output=True, text=True, check=True).stdout.splitlines()[0]


def machine(root: pathlib.Path, binaries: dict[str, pathlib.Path]) -> dict[str, Any]:
    """`binaries`: what is measured, by name."""
    model, memory = "?", 0.0
    for line in pathlib.Path("/proc/cpuinfo").read_text(encoding="utf-8").splitlines():
        if line.startswith("model name"):
            model = line.partition(":")[2].strip()
            break
    for line in pathlib.Path("/proc/meminfo").read_text(encoding="utf-8").splitlines():
        if line.startswith("MemTotal:"):
            memory = int(line.split()[1]) / 1e6
    return {"cpu": model, "cores": os.cpu_count(), "kernel": platform.release(), "memory_gb": memory,
            **{name: first_line(str(binary), "--version") for name, binary in binaries.items()},
            "commit": first_line("git", "-C", str(root), "rev-parse", "--short", "HEAD"),
            "date": first_line("date", "-u", "+%Y-%m-%d %H:%M UTC"), "load_before": f"{os.getloadavg()[0]:.2f}"}
