#!/usr/bin/env python3
"""An inner join of two tables on their first column. Tabs separate the columns.

`map PATTERN` marks the rows of the files whose names match as the left table, and all others as the right one. The mark
is the second field of the key, so `reduce` gets the left rows of an id first. It keeps only those in memory.
"""

import fnmatch
import itertools
import os
import sys

LEFT, RIGHT = "0", "1"


def mark_rows(pattern: str) -> None:
    name = os.path.basename(os.environ["mapreduce_map_input_file"])
    side = LEFT if fnmatch.fnmatch(name, pattern) else RIGHT
    for line in sys.stdin:
        key, _, rest = line.removesuffix("\n").partition("\t")
        if key:
            print(key, side, rest, sep="\t")


def join_rows() -> None:
    rows = (line.removesuffix("\n").split("\t", 2) for line in sys.stdin)
    for key, group in itertools.groupby(rows, key=lambda row: row[0]):
        left = []
        for _, side, rest in group:
            if side == LEFT:
                left.append(rest)
            elif left:
                sys.stdout.writelines(f"{key}\t{other}\t{rest}\n" for other in left)
            else:
                print("reporter:counter:Join,Right rows without a partner,1", file=sys.stderr)


if __name__ == "__main__":
    if sys.argv[1] == "map":
        mark_rows(sys.argv[2])
    else:
        join_rows()
