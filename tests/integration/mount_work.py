"""Work on two mounts, with checks. mount_test.py does a little of it, and mount_endurance.py a lot."""

import collections
import concurrent.futures
import contextlib
import hashlib
import itertools
import operator
import os
import random
import threading
import time

from cluster import PATIENCE_S
from mounts import shell

LARGE = 1 << 24


def in_processes(function, argument_lists):
    with concurrent.futures.ProcessPoolExecutor(len(argument_lists)) as pool:
        return [job.result() for job in [pool.submit(function, *arguments) for arguments in argument_lists]]


def number(version):
    return b"%10d" % version


class Side:
    """One mount's view of a folder. For each kind of change there are two functions. `set_KIND(v)` makes version v of
    something, and `has_KIND(v)` says whether this mount sees at least that version."""

    KINDS = ("data", "page", "longer", "shorter", "file", "name", "time", "xattr", "link", "folder")

    def __init__(self, path):
        self.path = path
        self.open = {name: os.open(path / name, os.O_RDWR) for name in ("data", "longer")}

    @staticmethod
    def prepare(path):
        for name in ("names/0", "folders/0/inside"):
            (path / name).mkdir(parents=True)
        for name, data in {"data": number(0), "page": bytes(9000) + number(0), "longer": b"", "shorter": b"",
                           "file": number(0), "time": b""}.items():
            (path / name).write_bytes(data)
        os.truncate(path / "shorter", LARGE)
        os.utime(path / "time", (0, 0))
        os.setxattr(path / "time", "user.version", number(0))
        os.symlink("0", path / "link")

    def set_data(self, version):
        os.pwrite(self.open["data"], number(version), 0)

    def has_data(self, version):
        return int(os.pread(self.open["data"], 10, 0)) >= version

    def set_page(self, version):
        """Size and mtime end up as before, so they do not give the change away."""
        with open(self.path / "page", "r+b", buffering=0) as file:
            os.pwrite(file.fileno(), number(version), 9000)
            os.utime(file.fileno(), (0, 0))

    def has_page(self, version):
        return int((self.path / "page").read_bytes()[9000:]) >= version

    def set_longer(self, version):
        os.pwrite(self.open["longer"], b"x", version - 1)

    def has_longer(self, version):
        return version == 0 or os.pread(self.open["longer"], 1, version - 1) == b"x"

    def set_shorter(self, version):
        os.truncate(self.path / "shorter", LARGE - version)

    def has_shorter(self, version):
        return os.stat(self.path / "shorter").st_size <= LARGE - version

    def set_file(self, version):
        (self.path / "file.new").write_bytes(number(version))
        os.rename(self.path / "file.new", self.path / "file")

    def has_file(self, version):
        return int((self.path / "file").read_bytes()) >= version

    def set_name(self, version):
        os.mkdir(self.path / f"names/{version}")
        if version >= 50:
            os.rmdir(self.path / f"names/{version - 50}")

    def has_name(self, version):
        os.path.exists(self.path / f"names/{version + 1}")  # the kernel may now remember that it is absent
        exists = os.path.exists(self.path / f"names/{version}")
        newest = max(map(int, os.listdir(self.path / "names")))
        return newest >= version and (exists or newest >= version + 50)

    def set_time(self, version):
        os.utime(self.path / "time", (version, version))

    def has_time(self, version):
        return os.stat(self.path / "time").st_mtime >= version

    def set_xattr(self, version):
        os.setxattr(self.path / "time", "user.version", number(version))

    def has_xattr(self, version):
        return int(os.getxattr(self.path / "time", "user.version")) >= version

    def set_link(self, version):
        os.symlink(str(version), self.path / "link.new")
        os.rename(self.path / "link.new", self.path / "link")

    def has_link(self, version):
        return int(os.readlink(self.path / "link")) >= version

    def set_folder(self, version):
        os.rename(self.path / f"folders/{version - 1}", self.path / f"folders/{version}")

    def has_folder(self, version):
        os.path.exists(self.path / f"folders/{version}/inside")
        return not os.path.exists(self.path / f"folders/{version - 1}/inside")


def change_and_look(paths, changes, seed):
    """Either mount changes something, and then both must see it. Meanwhile a thread keeps looking."""
    Side.prepare(paths[0])
    sides, versions, draw = [Side(path) for path in paths], collections.Counter(), random.Random(seed)
    stale, looks, kind, over = [], itertools.count(), Side.KINDS[0], threading.Event()

    def look(side, what):
        version = versions[what]
        next(looks)
        if not getattr(side, f"has_{what}")(version):
            stale.append(f"{what} {version} in {side.path}")

    def keep_looking():
        while not over.is_set():
            look(random.choice(sides), kind)
            time.sleep(random.random() * 0.01)

    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        looking = pool.submit(keep_looking)
        try:
            for _ in range(changes):
                kind, (writer, reader) = draw.choice(Side.KINDS), draw.sample(sides, 2)
                getattr(writer, f"set_{kind}")(versions[kind] + 1)
                versions[kind] += 1
                look(reader, kind)
                look(writer, kind)
        finally:
            over.set()
        looking.result()
    return stale, next(looks)


def check_coherence(a, b, changes, lanes):
    """Returns the number of looks."""
    results = in_processes(change_and_look, [([a / f"lane{lane}", b / f"lane{lane}"], -(-changes // lanes), lane)
                                             for lane in range(lanes)])
    stale = [what for found, _ in results for what in found]
    assert not stale, f"{len(stale)} stale results, of {sorted({what.split()[0] for what in stale})}: {stale[:20]}"
    return sum(looks for _, looks in results)


def record(writer, count):
    draw = random.Random(f"{writer} {count}")
    size = 999_900 if count % 1000 == 7 else int(draw.expovariate(1 / 500))
    return b"%d %d %s\n" % (writer, count, bytes([65 + draw.randrange(26)]) * size)


def append(path, writer, records):
    with open(path, "ab", buffering=0) as file:
        for count in range(records):
            file.write(record(writer, count))
            if count % 10 == 0:
                time.sleep(0.001)  # lets the other mount in


def check_appends(a, b, records):
    """Four writers append this many records each. Returns how often the mounts took turns."""
    in_processes(append, [(mount / "log", writer, records) for writer, mount in enumerate((a, b, a, b))])
    counts, sides = [0] * 4, []
    with open(b / "log", "rb") as file:
        for line in file:
            writer = int(line[:1])
            assert line == record(writer, counts[writer]), f"after {counts} comes {line[:50]}, {len(line)} bytes"
            counts[writer] += 1
            sides.append(writer % 2)
    assert counts == [records] * 4, counts
    return sum(1 for _ in itertools.groupby(sides))


def log_lines(lines):
    return [b"line %d %s\n" % (count, b"." * (count * 37 % 90)) for count in range(lines)]


def write_log(path, flags, lines):
    with open(os.open(path, os.O_WRONLY | flags), "wb", buffering=0) as file:
        for line in log_lines(lines):
            file.write(line)
            if random.random() < 0.4:
                time.sleep(random.random() / 500)  # lets the readers reach the end


def follow_log(path, lines):
    """Reads the log while it grows, and returns the reads that were wrong. Each repeats some bytes, so that the kernel
    always uses the last page. A `stat` is another way for the kernel to learn the size."""
    whole, at, wrong, grown = b"".join(log_lines(lines)), 0, [], time.monotonic()
    with open(path, "rb", buffering=0) as file:
        while at < len(whole):
            if random.random() < 0.3:
                os.stat(path)
            first = max(0, at - 10)
            got = os.pread(file.fileno(), 8192, first)
            if not whole.startswith(got, first):
                wrong.append(f"{got[:80]} at {first} of {path}")
            if first + len(got) > at:
                at, grown = first + len(got), time.monotonic()
            assert time.monotonic() < grown + PATIENCE_S, f"{path} ends at {at}"
            time.sleep(random.random() / 2000)
    return wrong


def check_followers(a, b, lines):
    """Logs grow by appends and by plain writes. Readers follow on the writer's mount, and then on both."""
    wrong = []
    for flags, sides in itertools.product((os.O_APPEND, 0), ((a, a, a, a), (a, b, b))):
        name = f"{'appended' if flags else 'written'}-for-{len(sides)}"
        (a / name).touch()
        readers = [(follow_log, side / name, lines) for side in sides]
        wrong += sum(in_processes(operator.call, [*readers, (write_log, a / name, flags, lines)])[:-1], [])
        assert (b / name).read_bytes() == b"".join(log_lines(lines)), name
    assert not wrong, f"{len(wrong)} reads have returned bytes that nobody wrote: {wrong[:10]}"


def contents(path):
    """From 1 byte to 300 KB, by the last two names of the path."""
    seed = hashlib.sha256(f"{path.parent.name}/{path.name}".encode()).digest()
    return hashlib.shake_128(seed).digest(1 + seed[0] * (1200 if seed[1] < 40 else 16))


class SyncingWriter(threading.Thread):
    """Writes the files 0, 1, 2... under another name and renames them, until it is stopped or its mount dies."""

    def __init__(self, folder):
        super().__init__(daemon=True)
        self.folder, self.synced, self.error, self.stopping = folder, 0, None, False
        self.start()

    def run(self):
        try:
            for count in itertools.takewhile(lambda _: not self.stopping, itertools.count()):
                path = self.folder / str(count)
                with open(self.folder / "new", "wb") as file:
                    file.write(contents(path))
                    file.flush()
                    os.rename(self.folder / "new", path)
                    if count % 3 == 2:
                        os.fsync(file.fileno())
                        self.synced = count + 1
        except OSError as error:
            self.error = error

    def stop(self):
        self.stopping = True
        self.join()

    def check(self, mount):
        """The files are a prefix of those written, each is whole, and the synced ones are among them."""
        folder = mount / self.folder.name
        found = sorted(int(name) for name in os.listdir(folder) if name != "new")
        assert found == list(range(len(found))), f"{folder} has gaps: {found}"
        assert len(found) >= self.synced, f"{folder} has {len(found)} files, but {self.synced} were synced"
        for path in (folder / str(count) for count in found):
            assert path.read_bytes() == contents(path), f"{path} is wrong"


PROGRAMS = r"""
mkdir {a}/{name}; cd {a}/{name}
tar -cf - -C {source} . | (mkdir untarred; tar -xf - -C untarred)
diff -r {source} {b}/{name}/untarred
rsync -aHX {b}/{name}/untarred/ copied/
rsync -aHXcni {source}/ {b}/{name}/copied/ | (! grep .)
chown $(id -u) copied  # git refuses a folder of another user, such as the one who has typed sudo
git init -q copied; git -C copied add .; git -C copied -c user.name=a -c user.email=a@b.invalid commit -qm first
git -C {b}/{name}/copied gc -q; git -C copied fsck --strict
git clone -q {b}/{name}/copied {b}/{name}/cloned; diff -r -x .git {source} cloned
mkdir built; cd built
for i in $(seq {units})
do echo "int f$i(void) {{ return $i; }}" >f$i.c; echo "int f$i(void); s += f$i();"; done >sum.h
printf 'int main(void) {{ int s = 0;\n#include "sum.h"\nreturn s != {units} * ({units} + 1) / 2; }}' >main.c
printf 'main: $(patsubst %%.c,%%.o,$(wildcard *.c))' >Makefile
make -sj4; {b}/{name}/built/main; make -qC {b}/{name}/built; cd ..
fio() {{ command fio --verify=crc32c --verify_state_save=0 --size={mib}m --bsrange=4k-256k --rw=randwrite "$@"; }}
jobs="--name=cached --name=direct --direct=1 --ioengine=libaio --iodepth=4 --name=mapped --ioengine=mmap"
fio --end_fsync=1 $jobs; cd {b}/{name}; fio --verify_only $jobs; cd /
rm -r {a}/{name}
"""


def check_programs(a, b, name, source, units, mib):
    """tar, rsync and git on the tree `source`, a build of `units` files, and fio on three files of `mib` MiB."""
    shell(PROGRAMS.format(a=a.path, b=b.path, name=name, source=source, units=units, mib=mib), "/", timeout_s=1800)


@contextlib.contextmanager
def members_being_killed(cluster, pause_s):
    """Yields the list of those killed so far."""
    killed, over = [], threading.Event()

    def work():
        while not over.wait(pause_s):
            killed.append(random.choice(cluster.members))
            cluster.restart(killed[-1])
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        killing = pool.submit(work)
        try:
            yield killed
        finally:
            over.set()
        killing.result()
