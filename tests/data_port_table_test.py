#!/usr/bin/env python3
"""Each call of the data port has a row in its table of rights, and the manual has the same table."""

import pathlib
import re
import unittest

ROOT = pathlib.Path(__file__).resolve().parent.parent
TABLE = "src/objects/chain/access.cc"
# The handshake, answers, and what follows Open.
NO_CALLS = {"Hello", "Challenge", "Proof", "Append", "Durable", "Waiting", "Broken", "Answer", "More"}


def text(path):
    return re.sub("//.*", "", (ROOT / path).read_text())


def enum(path, name):
    body = re.search(rf"enum (?:class )?{name}\b[^;{{]*{{(.*?)}}", text(path), re.DOTALL)[1]
    values = re.findall(r"k(\w+)(?: = (\d+))?", body)
    return {(int(number or place), word) for place, (word, number) in enumerate(values)}


def constants(kind):
    """Those of the store `files`, and of the jobs in it."""
    return {(int(number), name)
            for folder in ("src/objects", "src/services/jobs", "src/services/objects", "src/services/s3",
                           "src/operations/disks")
            for path in (ROOT / folder).rglob("*.h")
            for name, number in re.findall(rf"\b{kind} k(\w+){{(\d+)}}", text(path))}


def calls():
    ledger = re.search(r"message LedgerCommand.*?\n  oneof what {(.*?)}", text("proto/cairn/ledger.proto"), re.DOTALL)
    frames = enum("src/objects/chain/frames.h", "FrameType") | constants("FrameType")
    layers = {"Frame": {(number, name.removesuffix("Frame")) for number, name in frames if name not in NO_CALLS},
              "Command": constants("Kind"),
              "Catalog": enum("src/objects/chain/access.h", "Catalog"),
              "Query": enum("src/store/command/query_kind.h", "QueryKind") | constants("QueryKind"),
              "Inspection": enum("src/objects/client/inspections.h", "Inspection"),
              "Permit": enum("src/objects/chain/authority.h", "Purpose"),
              "Ledger": {(int(number), name) for name, number in re.findall(r"(\w+) = (\d+);", ledger[1])}}
    return [(layer, *call) for layer, found in layers.items() for call in found]


def rows():
    return [((layer, int(number), name), tuple(re.findall(r"k(\w+)", rights.lower())))
            for layer, number, name, rights in re.findall(r'{Deed::k(\w+), *(\d+), "(\w+)", *{(.*?)}}', text(TABLE))]


class Table(unittest.TestCase):
    maxDiff = None

    def test_each_call_has_one_row(self):
        self.assertCountEqual([call for call, _ in rows()], calls(), f"say in {TABLE} who may make the call")

    def test_the_manual_has_all_that_a_token_may_do(self):
        page = (ROOT / "docs/operating/tokens.md").read_text()
        shown = [(layer, name, tuple(rights.split()[::2]))
                 for layer, names, rights in re.findall(r"^\| (\w+) (`.*?)\|((?: (?:yes|own|no) \|){3})", page, re.M)
                 for name in re.findall(r"`(\w+)`", names)]
        self.assertCountEqual(shown, [(layer.lower(), name, rights) for (layer, _, name), rights in rows()
                                      if set(rights) != {"no"}])


if __name__ == "__main__":
    unittest.main()
