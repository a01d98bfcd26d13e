"""A way to run `./x bench`, such as --secure. A module or package of this folder adds one by having a MODE."""

import argparse
import importlib
import pathlib
import pkgutil
from dataclasses import dataclass, field
from typing import Any, Callable, Sequence

from . import page, shapes
from .page import OURS, Table
from .processes import System

Runs = page.Runs
Prepared = tuple[shapes.Plan, list[System]]


@dataclass(frozen=True)
class Mode:
    name: str  # of its option
    help: str
    defaults: dict[str, Any]
    # Starts no member yet. Put cleanups on options.stack. ValueError says what is wrong.
    prepare: Callable[[argparse.Namespace], Prepared]
    judge: Callable[[Runs], Sequence[Any]]  # verdicts, each with `failed`
    text: Callable[[Any], str]              # of these verdicts
    argument: dict[str, Any] = field(default_factory=lambda: {"action": "store_true"})
    pair: tuple[str, str] = ("etcd", OURS)  # a ratio is the second system's figure divided by the first one's
    shows_medians: bool = False
    versions: Callable[[], dict[str, str]] = dict  # of systems whose program does not tell it
    tables: Sequence[Table] = ()                   # of the page
    seeded: bool = False                           # its inputs follow from --seed


def all_modes() -> list[Mode]:
    names = [each.name for each in pkgutil.iter_modules([str(pathlib.Path(__file__).parent)])]
    modules = [importlib.import_module(f".{name}", __package__) for name in names if not name.endswith("_test")]
    return [module.MODE for module in modules if hasattr(module, "MODE")]


def beside(options: argparse.Namespace, peer: str, command: Callable[[], list[str]]) -> list[System]:
    """Those of the peer and Cairn that --systems names."""
    names = options.systems.split(",")
    if unknown := set(names) - {peer, OURS}:
        raise ValueError(f"no system {', '.join(unknown)}: {peer} or {OURS}")
    return [System(name, command() if name == peer else [str(options.cairn.resolve()), "server"]) for name in names]
