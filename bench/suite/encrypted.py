"""The cost of encryption at rest: the shapes of s3.py, on members with a master key and without."""

import argparse
import functools
import pathlib
import secrets
import tempfile

from . import goals, s3, shapes
from .mode import Mode, Prepared
from .page import OURS
from .processes import System

PLAIN = "plain"
SHAPES = ("put-4k", "get-4k", "put-4m", "get-4m")
GOALS = [(shape, "cpu_us_per_op", 1.2) for shape in SHAPES]


def prepare(options: argparse.Namespace) -> Prepared:
    key = pathlib.Path(options.stack.enter_context(tempfile.TemporaryDirectory())) / "master.key"
    key.write_text(secrets.token_hex(32))
    command = [str(options.cairn.resolve()), "server"]
    return shapes.chosen(options.shapes, s3.GROUPS), [System(PLAIN, command),
                                                      System(OURS, [*command, f"--master-key-file={key}"])]


MODE = Mode("encrypted", "S3 with encryption at rest and without; status 1 if it costs over a fifth more CPU",
            {"shapes": ",".join(SHAPES), "keys": 100_000, "large_mb": 1024.0, "rounds": 3}, prepare,
            functools.partial(goals.judge, GOALS, PLAIN), goals.table, pair=(PLAIN, OURS), shows_medians=True)
