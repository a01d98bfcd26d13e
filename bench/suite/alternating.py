"""The same load on several clusters, in turns of 50 ms.

The speed of a shared machine drifts by tens of percent within seconds. In such short turns, any drift hits all alike.
"""

import contextlib
import itertools
import signal
import time
from typing import Sequence

from .context import Context
from .loading import Figures
from .processes import Cluster

TURN_S = 0.05


def load(clusters: Sequence[tuple[Context, Cluster]], arguments: Sequence[str], seconds: float) -> list[Figures]:
    """While one generator runs, the others are paused. Each gets its share of `seconds`, and "rate" refers to that."""
    with contextlib.ExitStack() as stack:
        loads = [stack.enter_context(context.begin_load(cluster, arguments, seconds)) for context, cluster in clusters]
        began = time.monotonic()
        for turn in itertools.count(1):
            if all(each.process.poll() is not None for each in loads):
                break
            for i, each in enumerate(loads):
                each.process.send_signal(signal.SIGCONT if i == turn % len(loads) else signal.SIGSTOP)
            time.sleep(max(0.0, began + turn * TURN_S - time.monotonic()))
        runs = [each.finish() for each in loads]
    # The pauses distort the latencies and the generators' warnings, so both are left out.
    return [{"ops": run["ops"], "errors": run["errors"], "rate": run["ops"] / (seconds / len(runs))} for run in runs]
