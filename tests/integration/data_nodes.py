"""Real members with real data nodes, and what tests do to their disks."""

import contextlib

from cluster import BINARY, Process
from production import node_flags
from s3_cluster import S3Cluster

# docs/reference/formats/disk.md#extents
BLOCK, BLOCK_DATA = 4096, 4088
JOINED = "has joined its cluster"


def names_of(objects):
    """Random bytes are known by their beginning. These are the beginnings of the blocks of the objects."""
    return {data[at:at + 16] for data in objects.values() for at in range(0, len(data), BLOCK_DATA)}


def blocks_on(member):
    """The name, file, offset and bytes of each block on a member's disk. After a stall, some are there twice."""
    for path in member.disk.glob("extents/*"):
        with contextlib.suppress(FileNotFoundError):
            data = b"" if path.suffix else path.read_bytes()
            yield from ((data[at:at + 16], path, at, data[at:at + BLOCK]) for at in range(0, len(data), BLOCK))


def flip(path, bits):
    with open(path, "r+b") as file:
        for bit in bits:
            file.seek(bit // 8)
            byte = file.read(1)[0]
            file.seek(bit // 8)
            file.write(bytes([byte ^ 1 << bit % 8]))


class DataNode(Process):
    def __init__(self, name, folder, disks, extra):
        super().__init__(name, [BINARY, "data-node"], folder / f"{name}.node.log")
        self.token, self.data_dir, self.extra = folder / f"{name}.token", folder / f"{name}.node", extra
        self.disks = disks or [folder / f"{name}.disk"]

    def flags(self):
        return [f"--token={self.token}", f"--data-dir={self.data_dir}", *(f"--disk={disk}" for disk in self.disks),
                *node_flags(self.log.parent), *self.extra]

    def start(self):
        """Returns when the cluster knows its disks."""
        self.start_until(JOINED)


class GrowingCluster(S3Cluster):
    def __init__(self, size=3, **options):
        super().__init__(size, **options)
        self.nodes = []

    def processes(self):
        return [*self.nodes, *super().processes()]

    def must(self, *arguments, status=0):
        """Runs a command of cairn, and returns all that it has said."""
        told = self.cairn(*map(str, arguments))
        assert told.returncode == status, f"{arguments} ended with {told.returncode}: {told.stdout}{told.stderr}"
        return told.stdout + told.stderr

    def add_node(self, name, disks=(), extra=()):
        node = DataNode(name, self.folder, disks, extra)
        self.nodes.append(node)
        self.must("node", "add", name, f"--token={node.token}")
        node.start()
        return node

    def wait_disk(self, path, condition, what):
        """Waits until condition() holds for what the status says of the disk."""
        self.wait_objects(lambda figures: any(disk["path"] == str(path) and condition(disk)
                                              for disk in figures["disks"]), f"{path} {what}")

    def wait_copies(self):
        self.wait_objects(lambda figures: not figures["counting"] and not figures["missing_copies"],
                          "no copy is missing")
