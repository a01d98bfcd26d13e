"""What every measurement is given: the options, and short forms of what all of them do."""

import argparse
import itertools
from typing import Any, Callable, Iterator, Sequence

from .errors import ShapeFailed
from .loading import Figures, Running
from .processes import Cluster, Enter, Member, System

# Each shape with what was measured, or why it could not be.
Outcomes = Iterator[tuple[str, Figures | ShapeFailed]]


class Context:
    def __init__(self, options: argparse.Namespace, system: System) -> None:
        self.options, self.system = options, system
        # Each load draws other keys. Otherwise it would find those of its warm-up in the caches.
        self.seeds = itertools.count(1)

    def cluster(self, enter: Enter | None = None) -> Cluster:
        return Cluster(self.system, self.options.disk, self.options.ports, enter)

    def load(self, cluster: Cluster, arguments: Sequence[str], seconds: float | None = None, **more: Any) -> Figures:
        """A finished run of the generator."""
        return self.begin_load(cluster, arguments, seconds, **more).finish()

    def begin_load(self, cluster: Cluster, arguments: Sequence[str], seconds: float | None = None,
                   members: Sequence[Member] | None = None, extra_s: float = 0.0) -> Running:
        lasts = seconds or self.options.seconds
        flags = [*cluster.client_flags, *arguments, f"--duration={lasts}", f"--seed={next(self.seeds)}"]
        return Running(self.options.load, flags, cluster.endpoints(members), lasts + extra_s)

    def preload(self, cluster: Cluster, keys: int, key_size: int, value_size: int) -> None:
        """Puts the first `keys` keys, in transactions of 64, and lets the members settle."""
        self.load(cluster, ["put", "--connections=6", "--streams=8", "--total=1", f"--preload={keys}", f"--keys={keys}",
                            f"--key-size={key_size}", f"--value-size={value_size}"],
                  extra_s=self.options.preload_timeout)
        cluster.settle()


def each_on_its_own(
        measure_one: Callable[[Context, Cluster], Figures]) -> Callable[[Context, Sequence[str]], Outcomes]:
    """What measures shapes (see shapes.Group) with `measure_one(context, cluster)`, each on a cluster of its own."""
    def measure(context: Context, shapes: Sequence[str]) -> Outcomes:
        for shape in shapes:
            try:
                with context.cluster() as cluster:
                    yield shape, measure_one(context, cluster)
            except ShapeFailed as failure:
                yield shape, failure
    return measure
