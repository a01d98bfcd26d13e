#!/usr/bin/env python3
"""Cairn beside etcd: three members each, same flags, same disk, in turn.

A round measures a group of shapes on one system, then on the other, each on members started fresh; the next round
begins with the other one. Printed are medians over the rounds with their ratios; what could not be measured is printed
too, and makes the command fail.

With --page the tables of docs/reference/performance.md are measured, most in three rounds, and rewritten.
"""

import argparse
import contextlib
import itertools
import json
import pathlib
import random
import shlex
import shutil
import signal
import sys
import time
from typing import Any, Sequence

ROOT = pathlib.Path(__file__).resolve().parent.parent
sys.path.insert(0, str(ROOT))

from bench.suite import etcd, library, page, report, selfcheck, shapes, tables
from bench.suite.context import Context
from bench.suite.errors import ShapeFailed, Skipped
from bench.suite.loading import Figures
from bench.suite.mode import Mode, Prepared, all_modes, beside
from bench.suite.processes import System

QUICK = {"rounds": 1, "seconds": 2.0, "warmup": 0.5, "keys": 50_000, "idle_watches": 10_000, "restart_mb": 100.0,
         "large_mb": 1024.0, "limit_mb": 256.0, "failovers": 2, "restart_stores": 100, "text_mb": 20.0}


def prepare(options: argparse.Namespace) -> Prepared:
    return shapes.chosen(options.shapes), beside(options, "etcd", lambda: etcd.command(options))


USUAL = Mode("", "", {}, prepare, lambda _: [], lambda _: "", shows_medians=True, tables=tables.ALL)
MODES = all_modes()
TABLES = {table.name: (table, mode) for mode in (USUAL, *MODES) for table in mode.tables}


def parser() -> argparse.ArgumentParser:
    result = argparse.ArgumentParser(prog="./x bench", description=__doc__)
    result.add_argument("--page", nargs="?", const="all", metavar="TABLES",
                        help=f"rewrite the tables of {page.PAGE}, or some of: {', '.join(TABLES)}")
    result.add_argument("--shapes", default="", help='comma-separated, or "all"; of: ' + ", ".join(shapes.ALL) +
                        " (default: all but those that take longest)")
    result.add_argument("--systems", default="etcd,cairn", help="one or both of etcd, cairn")
    modes = result.add_mutually_exclusive_group()
    for mode in MODES:
        modes.add_argument(f"--{mode.name}", help=mode.help, **mode.argument)
    result.add_argument("--restart-stores", type=int, default=1000, help="of stores-restart (default 1,000)")
    result.add_argument("--cpu-share", type=float,
                        help="of a core for each member of --sharded (default: what leaves half a core idle), "
                             "or each loop of --cores")
    result.add_argument("--quick", action="store_true",
                        help="a short run, to see that everything works; figures mean little")
    result.add_argument("--seed", type=int, default=random.randrange(10**9),
                        help="of the inputs of --wide (default: a new one, which is printed)")
    result.add_argument("--self", action="store_true", dest="self_check", help="only the load generator, beside h2load")
    result.add_argument("--rounds", type=int, default=3,
                        help="default 3; what takes long is measured once whatever this says")
    result.add_argument("--seconds", type=float, default=5, help="measured time of a shape (default 5)")
    result.add_argument("--warmup", type=float, default=2, help="load before that (default 2)")
    result.add_argument("--keys", type=int, default=1_000_000,
                        help="key space, filled before measuring (default 1,000,000)")
    result.add_argument("--watchers", type=int, default=1000, help="of one key (default 1,000)")
    result.add_argument("--idle-watches", type=int, default=100_000, help="default 100,000; a tenth of it as streams")
    result.add_argument("--restart-mb", type=float, default=1000,
                        help="data of the restart, join, backup and migration shapes (default 1,000)")
    result.add_argument("--large-mb", type=float, default=4096,
                        help="data of the limited shape (default 4,096 MiB), of the large objects of --s3, "
                        "or of the large sort of --jobs")
    result.add_argument("--limit-mb", type=float, default=1024,
                        help="memory of each of its members (default 1,024 MiB), or of the sorts of --jobs")
    result.add_argument("--text-mb", type=float, default=204, help="input of the other shapes of --jobs (default 204)")
    result.add_argument("--failovers", type=int, default=5, help="leaders killed, or asked to end (default 5)")
    result.add_argument("--preload-timeout", type=float, default=600, help="seconds that filling may take")
    result.add_argument("--disk", type=pathlib.Path, default=ROOT / "build", help="folder on the disk to measure on")
    result.add_argument("--ports", type=int, default=0, help="use free ports from this one on (default: any)")
    result.add_argument("--cairn", type=pathlib.Path, default=ROOT / "build/release/cairn")
    result.add_argument("--etcd", type=pathlib.Path,
                        help="default: the installed one if it is 3.5 or later, else Debian 13's, unpacked in build/")
    result.add_argument("--node", type=pathlib.Path, default=ROOT / "build/release/bench/node/cairn-node-bench")
    result.add_argument("--load", type=pathlib.Path, default=ROOT / "build/release/bench/load/cairn-load")
    result.add_argument("--echo", type=pathlib.Path, default=ROOT / "build/release/bench/http/cairn-http-echo")
    result.set_defaults(page_rounds=0)  # of all groups; --rounds then counts the turns within a shape
    result.add_argument("--json", type=pathlib.Path, help="write everything here too")
    result.add_argument("--markdown", type=pathlib.Path, help="write the table here, with machine and versions")
    return result


def parsed(arguments: Sequence[str], table: page.Table | None = None) -> argparse.Namespace:
    """The options. Where nothing else was asked for: those of the table, of the mode, or of --quick."""
    result = parser()
    first = result.parse_args(arguments)
    mode = TABLES[table.name][1] if table else next((mode for mode in MODES if getattr(first, mode.name)), USUAL)
    defaults = {**table.defaults, **mode.defaults, **table.options} if table else mode.defaults
    result.set_defaults(**{**defaults, **(QUICK if first.quick else {})}, mode=mode)
    if table:
        result.set_defaults(page_rounds=1 if first.quick else table.rounds)
    return result.parse_args(arguments)


def options_of(arguments: Sequence[str], table: page.Table | None = None) -> argparse.Namespace:
    """The same, checked, and with the plan and the systems."""
    options = parsed(arguments, table)
    options.disk.mkdir(parents=True, exist_ok=True)
    options.stack = contextlib.ExitStack()
    try:
        need(options.load, options.echo if options.self_check else options.cairn)
        if not options.self_check:
            options.plan, options.chosen_systems = options.mode.prepare(options)
            planned = {shape for _, wanted in options.plan for shape in wanted}
            if planned & set(library.SHAPES):
                need(options.node)
            if planned & {"migration", "stores-list", "sharded-transfers"}:  # they start an etcd themselves
                etcd.command(options)
    except (ValueError, Skipped) as error:
        parser().error(str(error))
    return options


def need(*programs: pathlib.Path) -> None:
    for program in programs:
        if not program.exists():
            raise ValueError(f"{program} is missing: build it with ./x build")


class Results:
    """What has been measured, and what could not be."""

    def __init__(self, plan: shapes.Plan, systems: Sequence[System]) -> None:
        self.runs: dict[str, dict[str, list[Figures]]] = {
            shape: {system.name: [] for system in systems} for _, wanted in plan for shape in wanted}
        self.problems: list[str] = []  # what failed
        self.notes: list[str] = []     # what makes figures doubtful, or was skipped

    def add(self, shape: str, system: str, outcome: Figures | ShapeFailed, when: str) -> None:
        if isinstance(outcome, ShapeFailed):
            self.problems.append(f"{shape} on {system}: {outcome}")
            print(f"{when}{shape} {system}: FAILED: {outcome}", flush=True)
            return
        self.runs[shape][system].append(outcome)
        doubts = [d for d in outcome.get("doubts", [outcome.get("generator", {}).get("doubt")]) if d]
        self.notes += [f"{shape} on {system}: {doubt}" for doubt in doubts]
        told = [f"{heading} {report.number(outcome[key])}" for key, heading, _ in report.FIGURES if key in outcome]
        errors = outcome.get("errors")
        print(f"{when}{shape} {system}: {', '.join(told)}{f', errors {errors}' if errors else ''}"
              f"{''.join(f' [{doubt}]' for doubt in doubts)}", flush=True)


def measure_group(group: shapes.Group, wanted: Sequence[str], order: Sequence[System], options: argparse.Namespace,
                  results: Results, when: str) -> None:
    for system in order:
        left = list(wanted)
        try:
            for shape, outcome in group.measure(Context(options, system), wanted):
                left.remove(shape)
                results.add(shape, system.name, outcome, when)
        except ShapeFailed as failure:
            for shape in left:
                results.add(shape, system.name, failure, when)
        except Skipped as why:
            results.notes.append(f"{', '.join(left)}: skipped: {why}")
            print(f"{', '.join(left)}: skipped: {why}", flush=True)
            return


def measure(options: argparse.Namespace) -> Results:
    results = Results(options.plan, options.chosen_systems)
    orders = list(itertools.permutations(options.chosen_systems))
    for number in range(options.page_rounds or options.rounds):
        # One system first in one round, the other in the next: neither always finds the disk as the other left it.
        order = orders[number % len(orders)]
        for group, wanted in options.plan:
            repeats = group.each_round or options.page_rounds
            if repeats or number == 0:
                measure_group(group, wanted, order, options, results, f"round {number + 1} " if repeats else "")
    return results


def facts_of(options: argparse.Namespace) -> dict[str, Any]:
    """The machine, and the version of each system that takes part."""
    binaries = {"cairn": options.cairn.resolve(), **({"etcd": options.etcd} if options.etcd else {}),
                **{system.name: pathlib.Path(system.command[0]) for system in options.chosen_systems}}
    facts = {**report.machine(ROOT, binaries), **options.mode.versions()}
    if not options.cairn.resolve().is_relative_to(ROOT):
        facts["commit"] = "built elsewhere"
    if options.mode.seeded:
        facts["seed"] = options.seed
    return {**facts, "file_system": report.first_line("findmnt", "-no", "FSTYPE", "-T", str(options.disk))}


def minutes_of(options: argparse.Namespace) -> float:
    return shapes.total_seconds(options.plan, options, len(options.chosen_systems)) / 60


def run(options: argparse.Namespace) -> dict[str, Any]:
    """Measures, and prints the results. Returns them as --json has them."""
    mode, began = options.mode, time.monotonic()
    seed = f", with --seed {options.seed}" if mode.seeded else ""
    with options.stack:
        facts = facts_of(options)
        print(f"about {minutes_of(options):.0f} minutes{seed}; {report.hardware(facts)}, load {facts['load_before']}, "
              f"{shutil.disk_usage(options.disk).free / 1e9:.0f} GB free in {options.disk}", flush=True)
        results = measure(options)
    medians, verdicts = report.medians_of(results.runs), mode.judge(results.runs)
    texts = [report.table(medians, *mode.pair) if mode.shows_medians else "", mode.text(verdicts)]
    print(*(f"\n{text}" for text in texts if text), f"\nin {(time.monotonic() - began) / 60:.1f} minutes{seed}",
          *(f"note: {note}" for note in results.notes), *(f"FAILED: {problem}" for problem in results.problems),
          sep="\n", flush=True)
    told = {k: str(v) for k, v in vars(options).items() if k not in ("plan", "chosen_systems", "mode", "stack")}
    return {"machine": facts, "options": told, "medians": medians, "runs": results.runs, "notes": results.notes,
            "problems": results.problems, "missed": any(verdict.failed for verdict in verdicts)}


def write_json(options: argparse.Namespace, record: dict[str, Any]) -> None:
    if options.json:
        options.json.write_text(json.dumps(record, indent=1) + "\n", encoding="utf-8")


def tables_of(arguments: Sequence[str]) -> list[tuple[page.Table, argparse.Namespace]]:
    """Those that --page names, each with its options. Whatever is wrong shows before the first one is measured."""
    asked = parser().parse_args(arguments)
    if any(getattr(asked, name) != parser().get_default(name)
           for name in ("shapes", "systems", "self_check", "markdown", *(mode.name for mode in MODES))):
        parser().error("--page chooses the shapes, the systems and the file to write itself")
    names = list(TABLES) if asked.page == "all" else asked.page.split(",")
    if not set(names) <= set(TABLES):
        parser().error(f"--page has the tables {', '.join(TABLES)}")
    chosen = [(TABLES[name][0], options_of(arguments, TABLES[name][0])) for name in names]
    if any((table.peer == "etcd" or table.name in ("sharded", "wide"))
           and not (options.etcd and etcd.is_recent(options.etcd)) for table, options in chosen):
        parser().error("--page needs etcd 3.5 or later: name one with --etcd")
    if any(table.name in tables.HEADLINES and has_own_sizes(options, table) for table, options in chosen):
        try:
            page.split_at((ROOT / page.README).read_text(encoding="utf-8"), page.HEADLINES)
        except ValueError as error:
            parser().error(f"{page.README}: {error}")
    return chosen


def has_own_sizes(options: argparse.Namespace, table: page.Table) -> bool:
    """The page's words name the sizes, so figures of other sizes would make it lie."""
    own = parsed([], table)
    return all(getattr(options, size) == getattr(own, size) for size in (*QUICK, "watchers"))


def write_page(arguments: Sequence[str]) -> int:
    """The page has the figures as they are, so a missed goal does not fail the command."""
    chosen = tables_of(arguments)
    print(f"all tables: about {sum(minutes_of(options) for _, options in chosen):.0f} minutes", flush=True)
    records: dict[str, Any] = {}
    for table, options in chosen:
        records[table.name] = run(options)
        write_json(options, records)
        medians, runs, facts = (records[table.name][key] for key in ("medians", "runs", "machine"))
        text, headline = page.text_of(table, runs, options.page_rounds, facts), None
        if table.name in tables.HEADLINES:
            headline = page.headline_of(table, tables.HEADLINES[table.name], runs, options.page_rounds)
        print(f"\n{text}\n\n{headline or ''}", flush=True)
        if not has_own_sizes(options, table):
            print(f"note: {page.PAGE} stays as it is, because the sizes are not its own", flush=True)
        elif any(medians.values()):
            page.write(ROOT, table, text, headline)
    return 1 if any(record["problems"] for record in records.values()) else 0


def main(arguments: Sequence[str]) -> int:
    if parser().parse_args(arguments).page:
        return write_page(arguments)
    options = options_of(arguments)
    if options.self_check:
        return selfcheck.run(options)
    record = run(options)
    write_json(options, record)
    if options.markdown:
        base, ours = options.mode.pair
        command = shlex.join(["./x", "bench", *arguments])
        options.markdown.write_text(report.markdown(record["medians"], base, ours, record["machine"], command,
                                                    record["problems"] + record["notes"]), encoding="utf-8")
    return 1 if record["problems"] or record["missed"] else 0


if __name__ == "__main__":
    # Like Ctrl-C, so that the members are stopped too.
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    try:
        sys.exit(main(sys.argv[1:]))
    except KeyboardInterrupt:
        print("interrupted", file=sys.stderr)
        sys.exit(130)
