"""Real members with real data nodes, and what tests do to their disks."""

import contextlib
import subprocess

from cluster import BINARY, INHERITED, Member, wait_for
from s3_cluster import S3Cluster

# docs/reference/formats/extents.md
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


class DataNode:
    def __init__(self, name, folder, disks, extra):
        self.name, self.token, self.log = name, folder / f"{name}.token", folder / f"{name}.node.log"
        self.disks = disks or [folder / f"{name}.disk"]
        self.flags = [f"--token={self.token}", f"--data-dir={folder / name}.node",
                      *(f"--disk={disk}" for disk in self.disks), *extra]
        self.process = None

    def start(self):
        """Returns when the cluster knows its disks."""
        before = self.log_text().count(JOINED)
        with open(self.log, "ab") as log:
            self.process = subprocess.Popen([BINARY, "data-node", *self.flags], stdin=subprocess.DEVNULL, stdout=log,
                                            stderr=log, start_new_session=True, env=INHERITED)
        wait_for(lambda: self.log_text().count(JOINED) > before or not self.running(), f"{self.name} has joined",
                 explain=self.log_text)
        assert self.running(), f"{self.name} ended with status {self.process.returncode}\n{self.log_text()}"

    def log_text(self):
        return self.log.read_text(errors="replace") if self.log.exists() else ""

    running, kill, terminate = Member.running, Member.kill, Member.terminate


class GrowingCluster(S3Cluster):
    def __init__(self, size=3, **options):
        super().__init__(size, **options)
        self.nodes = []

    def end(self):
        for node in self.nodes:
            if node.running():
                node.kill()
        super().end()

    def logs(self, lines=25):
        return "\n".join([super().logs(lines), *(
            f"--- {n.name}, end of its log:\n" + "\n".join(n.log_text().splitlines()[-lines:]) for n in self.nodes)])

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
