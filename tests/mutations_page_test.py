#!/usr/bin/env python3
"""The page that `./x mutations --write` generates. The results are invented, so the simulator does not run."""

import contextlib
import io
import pathlib
import re
import sys
import unittest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent.parent))

from tests.docs_lines_test import long_lines
from tools import mutations


def search(name, where, gaps=(), by=(), seeds=0):
    result = mutations.Search(name)
    result.where, result.gaps, result.by, result.seeds = where, list(gaps), list(by), seeds
    return result


def page(*searches):
    return mutations.page(list(searches), "./x mutations --most 9", "2026-01-02", "2 x Z80, Linux 6")


class Page(unittest.TestCase):
    def test_the_head_says_how_it_was_measured(self):
        text = page()
        for line in ("| command | `./x mutations --most 9` |", "| date | 2026-01-02 |",
                     "| machine | 2 x Z80, Linux 6 |"):
            self.assertIn(line, text.splitlines())

    def test_each_search_has_a_table(self):
        text = page(
            search("a", "sim", [2, 5, 8, 1], ["leases", "revisions", "revisions", "a CHECK in src/raft/log.cc"], 16),
            search("b", "worlds", [3], ["a CHECK in src/raft/testing/oracle.cc"], 9),
            search("c", "unit", [1], [mutations.UNITS["lease-after-transfer"][1]]),
            search("d", "unit", [1], ["*IncrementTest.One*"]))
        rows = [line for line in text.splitlines() if line.startswith("| `")]
        self.assertEqual(rows, [
            "| `a` | 3.5 | 4 in 16 | revisions, leases, a CHECK in `src/raft/log.cc` |",
            "| `b` | 3 | 1 in 9 | a CHECK in `src/raft/testing/oracle.cc` |",
            "| `c` | script `lease_transfer` |",
            "| `d` | `IncrementTest.One` |"])
        self.assertEqual(text.count("\n## "), 3)

    def test_what_nothing_finds_is_said(self):
        self.assertIn("## Nothing finds these\n\nEach is a hole in the tests.\n\n- `a`\n", page(search("a", "")))

    def test_no_line_is_too_long(self):
        checks = [f"a CHECK in src/raft/part_{number}.cc" for number in range(9)]
        text = page(search("a-name", "sim", [1] * 9, checks, 9))
        self.assertEqual(list(long_lines(text)), [])
        self.assertIn("`src/raft/part_0.cc`", text)
        self.assertIn(", others |", text)


class Finder(unittest.TestCase):
    def test_a_check_is_named_by_its_file_in_the_tree(self):
        text = "/home/a/cairn-1/src/raft/log.cc:92: CHECK failed: a < b"
        self.assertEqual(mutations.Search.finder(text), "a CHECK in src/raft/log.cc")

    def test_a_violation_by_its_checker(self):
        self.assertEqual(mutations.Search.finder("seed 3: VIOLATION of leader commit: it did"), "leader commit")


class Names(unittest.TestCase):
    def test_the_sources_use_the_listed_names_and_no_others(self):
        source = mutations.ROOT / "src"
        used = {name for path in source.rglob("*") if path.suffix in (".h", ".cc") and path.name != "mutation.h"
                for name in re.findall(r'\bMUTATION\(\s*"([^"]+)"', path.read_text())}
        self.assertEqual(used, set(mutations.declared()))

    def test_the_page_describes_all(self):
        text = mutations.PAGE.read_text(encoding="utf-8")
        self.assertEqual(text, mutations.with_list(text, mutations.declared()),
                         "run: python3 tools/mutations.py --describe")

    def test_the_list_claims_no_result_that_is_missing(self):
        bugs = {"a": "found", "b": "missed", "c": "new"}
        text = mutations.with_list(page(search("a", "sim", [1], ["leases"], 1), search("b", "")), bugs)
        self.assertIn("- `a`: found\n- `b`: missed\n- `c` (not measured): new\n", text)
        self.assertEqual(mutations.with_list(text, bugs), text)


class Options(unittest.TestCase):
    def test_a_part_does_not_replace_the_page(self):
        with contextlib.redirect_stderr(io.StringIO()) as told, self.assertRaises(SystemExit):
            mutations.parse(["one", "--write", "page.md"])
        self.assertIn("leave the names out", told.getvalue())


if __name__ == "__main__":
    unittest.main()
