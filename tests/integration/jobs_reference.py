"""Random jobs with real programs, and a plain MapReduce in Python that says what their output must be."""

import bz2
import collections
import fractions
import gzip
import itertools
import pathlib
import random
import re
import subprocess
import tempfile
import zlib

from cluster import BINARY, PATIENCE_S

MARK = b"\xef\xbb\xbf"
WORDS = [b"a", b"b", b"ab", b"B", b"", b"7", b"-3", b"10", b"2.5", b"007", "größe".encode(), b"\xff\xfd", b"x" * 40]
CODECS = {"GzipCodec": (".gz", gzip), "BZip2Codec": (".bz2", bz2), "DefaultCodec": (".deflate", zlib)}

# Each command, and what it makes of its lines.
MAPPERS = {
    "IdentityMapper": lambda lines: lines,
    "cat": lambda lines: lines,
    r"tr ' ' '\n'": lambda lines: [word for line in lines for word in line.split(b" ")],
    "cut -f 2-": lambda lines: [line.split(b"\t", 1)[-1] for line in lines],
    "tr ab ba | sed p": lambda lines: [line.translate(bytes.maketrans(b"ab", b"ba")) for line in lines for _ in "12"],
}
REDUCERS = {
    "cat": lambda lines: lines,
    "tac": lambda lines: lines[::-1],
    "head -n 3": lambda lines: lines[:3],
    "wc -l": lambda lines: [b"%d" % len(lines)],
    "env LC_ALL=C uniq -c": lambda lines: [b"%7d %s" % (len(list(same)), line)
                                           for line, same in itertools.groupby(lines)],
}
COUNT_WORDS = r"""env LC_ALL=C awk '{ for (i = 1; i <= NF; i++) print "LongValueSum:" $i "\t" i }'"""


def record_of(line, separator=b"\t", fields=1):
    pieces = line.split(separator)
    return separator.join(pieces[:fields]), separator.join(pieces[fields:])


def hash_of(data, start):
    for byte in data:
        start = (31 * start + byte - (256 if byte > 127 else 0)) & 0xffffffff
    return start & 0x7fffffff


def number_of(field):
    sign, whole, fraction = re.match(rb"(-?)(\d*)(?:\.(\d*))?", field).groups(b"")
    number = fractions.Fraction(f"{sign.decode()}0{whole.decode()}.{fraction.decode()}0")
    # In Hadoop, other text counts as zero, and is ordered by its first byte.
    return number, b"" if number else field[:1] or b"0"


class RandomJob:
    def __init__(self, seed):
        draw = self.draw = random.Random(seed)
        self.large = draw.random() < 0.03  # it spills
        self.files = [self.text() for _ in range(draw.randint(1, 3))]
        self.aggregates = draw.random() < 0.15
        self.mapper = COUNT_WORDS if self.aggregates else draw.choice(list(MAPPERS))
        self.reducer = "aggregate" if self.aggregates else draw.choice(["IdentityReducer", *REDUCERS])
        self.reducers = draw.choice([1, 2, 5] if self.aggregates else [0, 1, 1, 2, 5])
        self.separator = b"\t" if self.aggregates else draw.choice([b"\t", b"\t", b" ", b"::"])
        self.fields = 1 if self.aggregates else draw.choice([1, 1, 2, 3])
        self.by_field = not self.aggregates and draw.random() < 0.3
        self.order = [] if self.aggregates or draw.random() < 0.6 else [
            (draw.randint(1, 2), draw.choice(["", "n", "r", "nr"])) for _ in range(draw.randint(1, 2))]
        self.codec = draw.choice([None] * 6 + list(CODECS))
        self.lazy = draw.random() < 0.2

    def text(self):
        draw = self.draw
        endings = draw.choice([[b"\n"], [b"\r\n"], [b"\n", b"\r\n", b"\r"]])
        lines = [draw.choice([b"\t", b" ", b"::"]).join(draw.choices(WORDS, k=draw.randint(1, 4)))
                 + draw.choice(endings) for _ in range(20_000 if self.large else draw.choice([0, 1, 5, 60]))]
        return draw.choice([b"", b"", MARK]) + b"".join(lines) + draw.choice([b"", b"", b"last"])

    def write_input(self, folder):
        folder.mkdir()
        for number, text in enumerate(self.files):
            suffix, codec = self.draw.choice([("", None)] * 9 + list(CODECS.values()))
            (folder / f"file {number}{suffix}").write_bytes(codec.compress(text) if codec else text)

    def options(self):
        draw, separator = self.draw, self.separator.decode()
        properties = {"stream.map.output.field.separator": separator, "map.output.key.field.separator": separator,
                      "stream.num.map.output.key.fields": self.fields, "io.sort.mb": 1,
                      "mapred.max.split.size": max(map(len, self.files)) // draw.randint(1, 4) + 1}
        options = ["-mapper", self.mapper, "-reducer", self.reducer, "-numReduceTasks", str(self.reducers)]
        if self.by_field:
            options += ["-partitioner", "KeyFieldBasedPartitioner"]
            properties["mapred.text.key.partitioner.options"] = "-k1,1"
        if self.order:
            properties["mapred.output.key.comparator.class"] = "KeyFieldBasedComparator"
            properties["mapred.text.key.comparator.options"] = " ".join(f"-k{n},{n}{how}" for n, how in self.order)
        if self.codec:
            properties.update({"mapred.output.compress": "true", "mapred.output.compression.codec": self.codec})
        if (self.separator, self.fields) == (b"\t", 1) and draw.random() < 0.5:
            options += ["-combiner", "cat"]
        return options + ["-lazyOutput"] * self.lazy + [f"-D{name}={value}" for name, value in properties.items()]

    def partition_of(self, key):
        if self.by_field:
            return hash_of(key.split(self.separator)[0], 0) % self.reducers
        return hash_of(key, 1) % self.reducers

    def sort(self, records):
        if not self.order:
            records.sort(key=lambda record: record[0])
        for field, how in reversed(self.order):
            def rank(record):
                rest = record[0].split(self.separator)[field - 1:]
                if rest in ([], [b""]):  # as in Hadoop, a range that begins at the key's end is missing
                    return []
                return [number_of(rest[0]) if "n" in how else rest[0]]
            records.sort(key=rank, reverse="r" in how)

    def reduce(self, records):
        self.sort(records)
        if self.aggregates:
            return [(key.partition(b":")[2], b"%d" % sum(int(value) for _, value in same))
                    for key, same in itertools.groupby(records, key=lambda record: record[0])]
        if not records or self.reducer == "IdentityReducer":
            return records
        return [record_of(line) for line in REDUCERS[self.reducer]([b"\t".join(record) for record in records])]

    def expected(self):
        """The parts by their numbers. Without reducers, they are joined into one."""
        lines = [line for text in self.files for line in text.removeprefix(MARK).splitlines()]
        if self.aggregates:
            lines = [b"LongValueSum:%s\t%d" % (word, i) for line in lines for i, word in enumerate(line.split(), 1)]
        else:
            lines = MAPPERS[self.mapper](lines)
        records = [record_of(line, self.separator, self.fields) for line in lines]
        parts = {0: records}
        if self.reducers:
            shares = collections.defaultdict(list)
            for record in records:
                shares[self.partition_of(record[0])].append(record)
            parts = {number: self.reduce(shares[number]) for number in range(self.reducers)
                     if shares[number] or not self.lazy}
        return {number: b"".join(b"%s\t%s\n" % record for record in part) for number, part in parts.items()}

    def read_output(self, folder):
        suffix, codec = CODECS.get(self.codec, ("", None))
        assert (folder / "_SUCCESS").exists()
        parts = {int(path.name.removeprefix("part-").removesuffix(suffix)):
                 codec.decompress(path.read_bytes()) if codec else path.read_bytes()
                 for path in sorted(folder.glob("part-*"))}
        return parts if self.reducers else {0: b"".join(parts.values())}


def check_local_job(seed):
    job = RandomJob(seed)
    with tempfile.TemporaryDirectory() as name:
        folder = pathlib.Path(name)
        job.write_input(folder / "in")
        command = [BINARY, "job", "run", "-input", folder / "in", "-output", folder / "out", *job.options()]
        result = subprocess.run(command, capture_output=True, text=True, timeout=PATIENCE_S)
        again = f"./x endurance --jobs --seed {seed} --count 1\n{command[7:]}\n{result.stderr}"
        assert result.returncode == 0, again
        got, expected = job.read_output(folder / "out"), job.expected()
        assert got == expected, f"{again}\n     got {got!r:.2000}\nexpected {expected!r:.2000}"
