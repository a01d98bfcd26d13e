#!/usr/bin/env python3
"""Runs libFuzzer on our parsers. docs/internals/testing.md#fuzzing says what to do with a finding.

The exit status is 1 if a target has found a fault, or was stopped before its time."""

import argparse
import concurrent.futures
import os
import pathlib
import re
import shlex
import subprocess
import sys

ROOT = pathlib.Path(__file__).resolve().parent.parent
PROGRAM = ROOT / "build/fuzz/fuzz/cairn-fuzz"
# No input of this size should take that much time or memory.
LIMITS = ["-max_len=8192", "-timeout=60", "-malloc_limit_mb=256"]
INTERRUPTED = 72  # libFuzzer's exit status after Ctrl-C
VERDICTS = {0: "nothing found", INTERRUPTED: "interrupted"}
PROGRESS = re.compile(r"^#(\d+)\s.* cov: (\d+)", re.MULTILINE)
FINDING = re.compile(r"Test unit written to (.*)")
CAUSE = re.compile(r"^.*(?:CHECK|runtime error:|ERROR: |terminate called).*", re.MULTILINE)


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="./x fuzz", description=__doc__)
    parser.add_argument("names", nargs="*", metavar="NAME", help="the targets to run (default: all)")
    parser.add_argument("--seconds", type=int, default=600, help="for each target (default: 600)")
    parser.add_argument("--jobs", type=int, default=len(os.sched_getaffinity(0)),
                        help="how many targets run at once (default: one for each core)")
    parser.add_argument("--corpus", type=pathlib.Path, default=ROOT / "build/fuzz/corpus",
                        help="keeps inputs for the next run, logs and findings (default: build/fuzz/corpus)")
    parser.add_argument("--binary", type=pathlib.Path, default=PROGRAM, help=argparse.SUPPRESS)
    options = parser.parse_args()
    if options.seconds < 1 or options.jobs < 1:
        parser.error("--seconds and --jobs must be 1 or more")
    known = subprocess.run([options.binary], stdout=subprocess.PIPE, text=True, check=True).stdout.split()
    for name in options.names:
        if name not in known:
            parser.error(f"there is no target {name}; choose from {', '.join(known)}")
    options.names = list(dict.fromkeys(options.names)) or known
    return options


def fuzz(name: str, options: argparse.Namespace) -> bool:
    """Returns whether the target has run for all its time and found nothing."""
    program = [str(options.binary), f"--target={name}"]
    corpus = options.corpus / name
    corpus.mkdir(parents=True, exist_ok=True)
    findings = [str(folder) for folder in (ROOT / "fuzz/findings").glob(name)]
    log = options.corpus / f"{name}.log"
    with log.open("wb") as output:
        status = subprocess.run([*program, f"--seeds={corpus}"], stdout=output, stderr=output).returncode
        status = status or subprocess.run(
            [*program, *LIMITS, f"-max_total_time={options.seconds}", f"-artifact_prefix={corpus}-", str(corpus),
             *findings], stdout=output, stderr=output).returncode
    verdict = VERDICTS.get(status, "FAILED")
    text = log.read_text(encoding="utf-8", errors="replace")
    inputs, edges = [(0, 0), *PROGRESS.findall(text)][-1]
    lines = [f"{name}: {int(inputs):,} inputs, {int(edges):,} edges: {verdict}"]
    if status not in VERDICTS:
        lines += [*CAUSE.findall(text)[:1], f"the report is in {log}"]
        for path in FINDING.findall(text)[-1:]:  # earlier ones were only slow
            lines += [f"the input is in {path}", f"to repeat it: {shlex.join([*program, *LIMITS, path])}"]
    print("\n  ".join(lines), flush=True)
    return status == 0


def main() -> int:
    options = parse_options()
    os.environ.setdefault("UBSAN_OPTIONS", "print_stacktrace=1")
    print(f"fuzzing for {options.seconds} s each, {options.jobs} at a time: {' '.join(options.names)}", flush=True)
    with concurrent.futures.ThreadPoolExecutor(options.jobs) as pool:
        try:
            return 0 if all(list(pool.map(lambda name: fuzz(name, options), options.names))) else 1
        except KeyboardInterrupt:  # the running fuzzers have got the signal too
            pool.shutdown(cancel_futures=True)
            return 130


if __name__ == "__main__":
    sys.exit(main())
