#!/usr/bin/env python3
"""An inverted index: each word with the names of the files that have it. The argument is `map` or `reduce`."""

import itertools
import os
import re
import sys


def map_words() -> None:
    name = os.path.basename(os.environ["mapreduce_map_input_file"])
    words: set[str] = set()
    for line in sys.stdin:
        words.update(re.findall(r"\w+", line.casefold()))
    sys.stdout.writelines(f"{word}\t{name}\n" for word in words)


def reduce_words() -> None:
    records = (line.removesuffix("\n").split("\t", 1) for line in sys.stdin)
    for word, group in itertools.groupby(records, key=lambda record: record[0]):
        # A large file has several maps, so its name may come more than once.
        print(word, *sorted({name for _, name in group}), sep="\t")


if __name__ == "__main__":
    {"map": map_words, "reduce": reduce_words}[sys.argv[1]]()
