"""ZooKeeper's protocol: Cairn beside Debian's ZooKeeper, with the same load generator.

One cluster of each system serves all shapes of a round. It is filled, its memory is measured, and reads come first.
ZooKeeper runs with the heap that its own start script gives it. Its reads may be stale; Cairn's are linearizable.
"""

import argparse
import functools
import pathlib
import socket
from typing import Sequence

from . import goals, report, shapes, steady
from .context import Context, Outcomes
from .errors import ShapeFailed
from .mode import Mode, Prepared, beside
from .page import MS, Row, Table
from .processes import Cluster, Member, first_number, free_ports

THEIRS, OURS = "zookeeper", "cairn"
JAR = pathlib.Path("/usr/share/java/zookeeper.jar")
# Java compiles its code while it runs. So ZooKeeper gets this many more warm-ups for each kind of request.
JAVA_WARMUPS = 12
DEFAULTS = {"systems": f"{THEIRS},{OURS}"}
COMMAND = ["java", "-Xmx1000m", "-cp", str(JAR), "org.apache.zookeeper.server.quorum.QuorumPeerMain"]
VALUE = "--value-size=100"
# Name: the generator's workload, and how many of the nodes it uses at most.
LOADS = {"get-64x8": ("zk-get", None), "get-64x8-10k": ("zk-get", 10_000), "set-64x8": ("zk-set", None),
         "set-64x8-10k": ("zk-set", 10_000), "set-64x8-sustained": ("zk-set", None),
         "create-64x8": ("zk-create", None)}
SUSTAINED = "set-64x8-sustained"  # Cairn gets as many sets as there are nodes
GOALS = [("create-64x8", "rate", 4.0), ("create-64x8", "cpu_us_per_op", 0.2), ("set-64x8", "rate", 4.0),
         ("set-64x8", "cpu_us_per_op", 0.2), ("get-64x8", "rate", 4.0), ("memory", "rss_mb", 1 / 3)]


def versions() -> dict[str, str]:
    package = report.first_line("dpkg-query", "--show", "--showformat=ZooKeeper ${Version}", "zookeeper")
    return {THEIRS: f"{package} on {report.first_line('java', '--version')}"}


class Server(Member):
    """A member whose `client` address speaks ZooKeeper's protocol."""

    def told(self) -> str:
        """Its answer to `srvr`, if any."""
        host, port = self.client.split(":")
        try:
            with socket.create_connection((host, int(port)), timeout=5) as connection:
                connection.sendall(b"srvr")
                return connection.makefile().read()
        except OSError:
            return ""

    def nodes(self) -> int:
        """0 while it does not serve."""
        return first_number(self.told(), "Node count:")

    def healthy(self) -> bool:
        return self.nodes() > 0


class Ensemble(Cluster):
    def make_member(self, number: int, size: int, *flags: str) -> Member:
        last_port = int(self.addresses[-1][1].split(":")[1])
        address = f"127.0.0.1:{free_ports(size, last_port + 1)[number]}"
        member = super().make_member(number, size, f"--listen-zookeeper-urls={address}", *flags)
        command = member.command if self.system.name == OURS else [*COMMAND, self.write_zoo_cfg(number, address)]
        return Server(member.name, command, address, member.peer, self.folder)

    def write_zoo_cfg(self, number: int, address: str) -> str:
        folder = self.folder / f"m{number}.data"
        folder.mkdir()
        (folder / "myid").write_text(f"{number + 1}\n")
        host, port = address.split(":")
        lines = ["tickTime=2000", "initLimit=10", "syncLimit=10", "admin.enableServer=false", f"dataDir={folder}",
                 f"clientPortAddress={host}", f"clientPort={port}"]
        for i, (election, peer) in enumerate(self.addresses[:self.SIZE]):
            lines.append(f"server.{i + 1}={peer}:{election.split(':')[1]}")
        (folder / "zoo.cfg").write_text("\n".join(lines) + "\n")
        return str(folder / "zoo.cfg")


def measure(context: Context, wanted: Sequence[str]) -> Outcomes:
    options = context.options
    compiled = set()
    with Ensemble(context.system, options.disk, options.ports) as cluster:
        context.load(cluster, ["zk-set", "--connections=3", "--total=100", f"--preload={options.keys}",
                               f"--keys={options.keys}", VALUE], extra_s=options.preload_timeout)
        cluster.wait(lambda: all(isinstance(m, Server) and m.nodes() > options.keys for m in cluster.members), "filled")
        cluster.settle()
        for shape in wanted:
            if shape == "memory":
                yield shape, {"rss_mb": sum(cluster.rss_bytes()) / cluster.SIZE / 1e6}
                continue
            workload, most = LOADS[shape]
            keys = min(options.keys, most or options.keys)
            arguments = [workload, "--connections=64", "--streams=8", f"--keys={keys}", VALUE]
            try:
                if context.system.name == THEIRS and workload not in compiled:
                    compiled.add(workload)
                    context.load(cluster, arguments, JAVA_WARMUPS * options.warmup)
                yield shape, (steady.measure_counted(context, cluster, arguments, steady.sustained_share(context))
                              if shape == SUSTAINED else steady.measure_one(context, cluster, arguments))
            except ShapeFailed as failure:
                yield shape, failure


def seconds(options: argparse.Namespace, wanted: Sequence[str]) -> float:
    return steady.seconds(options, wanted) + (options.keys / 15_000 if SUSTAINED in wanted else 0)


GROUPS = [shapes.Group(("memory", *LOADS), measure, seconds, True, True, on_request=(SUSTAINED,))]

TABLE = Table("zookeeper", peer="ZooKeeper", rows=[
    Row("**sets a second, sustained**", SUSTAINED, "rate"),
    Row("their p99, ms", SUSTAINED, "p99_us", MS),
    Row("CPU for each, us", SUSTAINED, "cpu_us_per_op"),
    Row("bytes written to the disk for each", SUSTAINED, "written_bytes_per_op"),
    Row("peak memory meanwhile, MB", SUSTAINED, "peak_rss_mb"),
    Row("**gets a second**", "get-64x8", "rate"),
    Row("their p99, ms", "get-64x8", "p99_us", MS),
])


def prepare(options: argparse.Namespace) -> Prepared:
    return shapes.chosen(options.shapes, GROUPS), beside(options, THEIRS, lambda: COMMAND)


MODE = Mode("zookeeper", f"compare with Debian's ZooKeeper, in the shapes {', '.join(GROUPS[0].shapes)}; status 1 if "
            "a goal is missed", DEFAULTS, prepare, functools.partial(goals.judge, GOALS, "ZooKeeper"), goals.table,
            pair=(THEIRS, OURS), shows_medians=True, versions=versions, tables=[TABLE])
