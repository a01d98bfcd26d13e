"""Bounds for Cairn's figures, as shares of a peer's."""

from dataclasses import dataclass
from typing import Sequence

from . import report
from .mode import Runs
from .page import OURS

Goal = tuple[str, str, float]  # shape, figure, and the bound for Cairn's figure divided by the peer's


@dataclass(frozen=True)
class Verdict:
    text: str
    failed: bool


def judge(goals: Sequence[Goal], peer: str, runs: Runs) -> list[Verdict]:
    """Of the goals that were measured on both systems. `peer`: as in page.Table."""
    medians = report.medians_of(runs)
    more_is_better = {key: more for key, _, more in report.FIGURES}
    verdicts = []
    for shape, figure, bound in goals:
        if len(medians.get(shape, {})) == 2 and medians[shape][peer.lower()][figure]:
            ratio = medians[shape][OURS][figure] / medians[shape][peer.lower()][figure]
            verdicts.append(Verdict(f"{shape}, {figure}: {ratio:.2f} of {peer}'s; the goal is {bound:.2f}",
                                    ratio < bound if more_is_better[figure] else ratio > bound))
    return verdicts


def table(verdicts: list[Verdict]) -> str:
    return "\n".join(f"{'MISSED' if verdict.failed else 'ok':<8}{verdict.text}" for verdict in verdicts)
