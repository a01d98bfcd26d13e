#!/usr/bin/env python3
"""How the CPU for large objects spreads over a member's threads. It fails if one thread has over a quarter.

Three members use TLS everywhere. One of them takes all PUTs and GETs. Then another loses its disk, and fills a new one.
The shares are of CPU time, so the machine needs no core for each loop. With fewer than 8 loops, it only measures.
"""

import argparse
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile
from typing import Callable

ROOT = pathlib.Path(__file__).resolve().parent.parent
sys.path.insert(0, str(ROOT))

from bench.suite.errors import ShapeFailed
from bench.suite.loading import Running
from bench.suite.processes import Cluster, Member, System, free_ports
from local_cluster import wait_for

GOAL, LOOPS_OF_GOAL = 0.25, 8
LARGE = 4 << 20
PATIENCE_S = 600
# By a thread's id: its name, and the seconds of CPU that it has used.
Threads = dict[str, tuple[str, float]]


class SecureStore(Cluster):
    """`gateways` has the members' addresses for S3."""

    def make_member(self, number: int, size: int, *flags: str) -> Member:
        last_port = int(self.addresses[-1][1].split(":")[1])
        self.gateways = [f"https://127.0.0.1:{port}" for port in free_ports(size, last_port + 1)]
        return super().make_member(number, size, f"--listen-s3-urls={self.gateways[number]}",
                                   f"--disk={self.folder}/disk-{number}", *flags)

    def add_key(self) -> str:
        """Returns the flag that gives it to the generator."""
        said = subprocess.run([self.system.command[0], "key", "add", "bench", f"--endpoints={self.endpoints()}",
                               *self.client_flags], capture_output=True, text=True, check=True,
                              env={"PATH": ""}).stdout
        return "--user=" + ":".join(re.findall(r"^export AWS_\w+=(\S+)$", said, re.MULTILINE))


def threads_of(member: Member) -> Threads:
    return {task.name: ((task / "comm").read_text().strip(), int((task / "schedstat").read_text().split()[0]) / 1e9)
            for task in pathlib.Path(f"/proc/{member.process.pid}/task").iterdir()}


def measure(what: str, members: dict[str, Member], gigabytes: float, work: Callable[[], object]) -> float:
    """Prints a line for each of the members, which it knows by their roles. Returns the largest share.

    A member that has used less than a third of the busiest one's CPU has moved hardly any bytes, so it does not count.
    """
    before = {role: threads_of(member) for role, member in members.items()}
    work()
    shares = []
    for role, member in members.items():
        used = [(seconds - before[role].get(task, ("", 0))[1], name)
                for task, (name, seconds) in threads_of(member).items()]
        total, (most, name) = sum(seconds for seconds, _ in used), max(used)
        shares.append((total, most / total))
        print(f"{what:6} {role:8} {total / gigabytes:5.2f} s of CPU for a GB; the busiest thread, {name}, has "
              f"{most / total:.0%}", flush=True)
    return max(share for total, share in shares if total >= max(shares)[0] / 3)


def run(options: argparse.Namespace, store: SecureStore) -> float:
    first, second, third = store.members
    objects = options.megabytes * (1 << 20) // LARGE
    size = objects * LARGE
    store.wait(lambda: sum(name.startswith("cairn_objects_disk_free_bytes") for name in first.metrics()) == 3,
               "using all disks")
    user = store.add_key()

    def load(*arguments: str) -> None:
        Running(options.load, [*arguments, user, *store.client_flags, f"--connections={options.connections}",
                               f"--keys={objects}", f"--value-size={LARGE}", "--max-errors=0"],
                store.gateways[0], PATIENCE_S).finish()

    def repair() -> None:
        shutil.rmtree(store.folder / "disk-1", ignore_errors=True)
        wait_for(lambda: second.metric("cairn_objects_repaired_bytes_total") >= size, "the new disk is filled",
                 PATIENCE_S, lambda: store.logs(5), ShapeFailed, longest_pause_s=0.5)

    return max(measure("PUT", {"gateway": first, "copy": second}, size / 1e9, lambda: load("s3-fill")),
               measure("GET", {"gateway": first}, 4 * size / 1e9, lambda: load("s3-get", f"--total={4 * objects}")),
               measure("repair", {"target": second, "source": first, "other": third}, size / 1e9, repair))


def main() -> str | None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--loops", type=int, default=LOOPS_OF_GOAL, help="--data-loops (default 8); 0: give no flag")
    parser.add_argument("--megabytes", type=int, default=8192,
                        help="of all objects (default 8192); a repair of few extents cannot be even")
    parser.add_argument("--connections", type=int, default=32, help="default 32")
    parser.add_argument("--disk", type=pathlib.Path, default=pathlib.Path(tempfile.gettempdir()),
                        help="folder for the data")
    parser.add_argument("--cairn", type=pathlib.Path, default=ROOT / "build/release/cairn")
    parser.add_argument("--load", type=pathlib.Path, default=ROOT / "build/release/bench/load/cairn-load")
    options = parser.parse_args()
    command = [str(options.cairn.resolve()), "server", *([f"--data-loops={options.loops}"] if options.loops else [])]
    try:
        with SecureStore(System("cairn", command, tls=True), options.disk) as store:
            share = run(options, store)
    except ShapeFailed as failure:
        return str(failure)
    return f"a thread has {share:.0%} of its member's CPU" if options.loops >= LOOPS_OF_GOAL and share > GOAL else None


if __name__ == "__main__":
    sys.exit(main())
