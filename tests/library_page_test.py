#!/usr/bin/env python3
"""The code on the library's page is identical to the examples'."""

import pathlib
import re
import sys

ROOT = pathlib.Path(__file__).resolve().parent.parent
PAGE = "docs/using/library.md"
EXAMPLES = ["counter/counter.cc", "raft/replicated_map.cc", "c/three_nodes.c", "c/three_cores.c",
            "python/three_nodes.py"]


def is_true(page, examples):
    text = (ROOT / page).read_text(encoding="utf-8")
    # That section shows single calls, which no example makes.
    text = re.sub(r"^## The ready node\n.*?(?=^## )", "", text, flags=re.MULTILINE | re.DOTALL)
    code = "".join((ROOT / "examples" / name).read_text(encoding="utf-8") for name in examples)
    pieces = re.findall(r"^```(?:cpp|c|python)\n(.*?)^```$", text, re.MULTILINE | re.DOTALL)
    strange = [piece for piece in pieces if piece not in code]
    for piece in strange:
        print(f"{page} has code that its examples have not:\n{piece}")
    print(f"{page}: {len(pieces)} pieces of code, {len(strange)} problems")
    return pieces and not strange


if __name__ == "__main__":
    sys.exit(0 if is_true(PAGE, EXAMPLES) else 1)
