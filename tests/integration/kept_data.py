"""Stores a member's data directory in a small archive, from which it can be unpacked byte for byte and served again.

The unused end of a log segment is filled with 8 bytes per sector that do not compress (docs/reference/formats/disk.md).
The archive leaves them out, and unpacking computes them again.
"""

import contextlib
import io
import pathlib
import struct
import tarfile

import cluster

SECTOR = 512
FIRST_RECORD = 8192
MASK = (1 << 64) - 1
# Files without data: RocksDB's messages, locks, spare segments (their contents mean nothing), and snapshots offered
# to other members.
LEFT_OUT = ("LOG", "LOG.old*", "LOCK", "reserve", "*.spare", "*.offer", "*.offer/*", "*.offer/*/*")
# A member does not flush when it stops.
FLUSH_AT_ONCE = "--snapshot-count=1"


def recorded(name):
    """The file with this name from each release that has one."""
    files = sorted((cluster.ROOT / "tests/compatibility").glob(f"*/{name}"))
    assert files, f"no release has {name}"
    return files


def wait_for_tables(folder, text=b""):
    """Waits until one of a store's tables has the text."""
    def flushed():
        with contextlib.suppress(FileNotFoundError):  # a merge has removed it
            return any(text in table.read_bytes() for table in folder.glob("*/db/*.table"))
    cluster.wait_for(flushed, f"{folder} is flushed")


def fill(generation, sector):
    word = (generation + (sector + 1) * 0x9e3779b97f4a7c15) & MASK
    word = ((word ^ (word >> 30)) * 0xbf58476d1ce4e5b9) & MASK
    word = ((word ^ (word >> 27)) * 0x94d049bb133111eb) & MASK
    return struct.pack("<Q", word ^ (word >> 31)) * (SECTOR // 8)


def head_of(segment):
    """(generation, bytes) of a segment."""
    return struct.unpack_from("<QQ", segment, 32)


def is_reusable(segment):
    return len(segment) % SECTOR != 0


def without_fill(segment):
    """A reusable segment stays whole."""
    if is_reusable(segment):
        return segment
    generation, size = head_of(segment)
    assert size == len(segment), "the segment is not whole"
    end = size // SECTOR
    while end * SECTOR > FIRST_RECORD and segment[(end - 1) * SECTOR:end * SECTOR] == fill(generation, end - 1):
        end -= 1
    return segment[:end * SECTOR]


def with_fill(segment):
    generation, size = head_of(segment)
    return segment + b"".join(fill(generation, sector) for sector in range(len(segment) // SECTOR, size // SECTOR))


def pack(folder, archive):
    """Archives the files of a stopped member. Names and times in the archive are always the same."""
    with tarfile.open(archive, "w:xz") as tar:
        for path in sorted(pathlib.Path(folder).rglob("*")):
            if any(path.match(pattern) for pattern in LEFT_OUT):
                continue
            entry = tarfile.TarInfo(str(path.relative_to(folder)))
            if path.is_dir():
                entry.type, entry.mode = tarfile.DIRTYPE, 0o700
                tar.addfile(entry)
                continue
            contents = path.read_bytes()
            if path.suffix == ".wal":
                short = without_fill(contents)
                assert with_fill(short) == contents, f"{path} cannot be restored"
                contents = short
            entry.size, entry.mode = len(contents), 0o600
            tar.addfile(entry, io.BytesIO(contents))


def unpack(archive, folder):
    folder = pathlib.Path(folder)
    folder.mkdir(mode=0o700)
    with tarfile.open(archive) as tar:
        tar.extractall(folder)
    for segment in folder.rglob("*.wal"):
        segment.write_bytes(with_fill(segment.read_bytes()))


def restore(backup, member):
    """Makes the member's data directory from a file of `cairn backup`."""
    own = [flag for flag in member.flags() if flag.startswith(("--name", "--data-dir", "--initial-"))]
    # The records have the backup's own revisions.
    done = cluster.run_cairn("restore", backup, "--bump-revision=0", *own)
    assert done.returncode == 0, done


class Reopened(cluster.Cluster):
    """A single member that uses the data of an archive, or of a backup."""

    def __init__(self, archive):
        super().__init__(size=1)
        if archive.suffix == ".cairn":
            restore(archive, self.members[0])
        else:
            unpack(archive, self.members[0].data_dir)
        # The data directory knows the cluster, which had other URLs.
        self.members[0].initial_cluster = ""

    def start(self):
        """Waits until the member serves. /health would also report alarms."""
        member = self.members[0]
        member.start()
        cluster.wait_for(lambda: member.status("/readyz") == 200 or not member.running(), "it serves",
                         explain=self.logs)
        assert member.running(), self.logs()
