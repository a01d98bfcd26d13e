"""The library's ready node, measured by cairn-node-bench."""

import argparse
import re
import subprocess
import tempfile
from typing import Sequence

from .context import Context, Outcomes
from .errors import ShapeFailed
from .loading import SLACK_S
from .processes import free_ports

# Name: what a client is.
SHAPES = {"library-threads": "threads", "library-callbacks": "callbacks"}
CLIENTS, BYTES = 128, 256


def measure(context: Context, shapes: Sequence[str]) -> Outcomes:
    options = context.options
    lasts = max(1, round(options.seconds))
    for shape in shapes if context.system.name == "cairn" else []:
        with tempfile.TemporaryDirectory(prefix="bench-library-", dir=options.disk) as folder:
            command = [options.node, f"{folder}/nodes", free_ports(1, options.ports)[0], SHAPES[shape], CLIENTS, BYTES]
            done = subprocess.run([*map(str, command), str(lasts)], capture_output=True, text=True, check=False,
                                  timeout=lasts + SLACK_S)
        told = re.fullmatch(r"(\d+) commands/s, median (\S+) ms, p99 (\S+) ms\n", done.stdout)
        if told is None or done.returncode != 0:
            yield shape, ShapeFailed(f"{options.node.name} said: {done.stdout}{done.stderr}")
        else:
            yield shape, {"rate": float(told[1]), "p50_us": 1e3 * float(told[2]), "p99_us": 1e3 * float(told[3])}


def seconds(options: argparse.Namespace, shapes: Sequence[str]) -> float:
    return len(shapes) * (2 + options.seconds)
