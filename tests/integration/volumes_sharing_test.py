#!/usr/bin/env python3
"""Programs on a volume share a cache of blocks, and writers share syncs."""

import concurrent.futures
import contextlib
import os
import pathlib
import sqlite3
import unittest

import needs
import volumes
from cluster import Cluster, wait_for
from volumes import one, shell, stats

needs.program("sqlite3", "sqlite3")

FOLDER = pathlib.Path(f"/dev/shm/cairn-sqlite-{os.geteuid()}")
FILL = "insert into t select zeroblob(1000) || '{}' from generate_series(1, 6000)"
SCAN = "select count(*), min(substr(cast(x as blob), 1001)) from t"
SCATTERED = "select sum(length(x)) from generate_series(1, 3000) cross join t on t.rowid = value * 1237 % 6000 + 1"


def setUpModule():
    global CLUSTER
    CLUSTER = unittest.enterModuleContext(Cluster())


def counted(link, sql, **variables):
    """The answer of a new program, and its counters."""
    answer, told = shell(link, sql, "pragma cairn_stats", **variables).splitlines()
    return answer, {key: int(value) for key, value in (word.split("=") for word in told.split())}


class SharedCache(unittest.TestCase):
    def filled(self, name, letter="a"):
        link = volumes.create(CLUSTER, name)
        shell(link, "create table t(x)", FILL.format(letter), CAIRN_SQLITE_SHARED_CACHE="0")
        return link

    def test_a_program_finds_the_blocks_of_the_last_one_also_after_a_commit_from_elsewhere(self):
        link = self.filled("warm")
        answer, cold = counted(link, SCATTERED)
        self.assertLess(cold["requests"], 60)
        shell(link, "update t set x = zeroblob(1000) || 'A' where rowid = 77", CAIRN_SQLITE_SHARED_CACHE="0")

        def is_warm():
            """Other tests of this Unix user may push the file out, and a slow member is asked again."""
            again, warm = counted(link, SCATTERED)
            self.assertEqual(again, answer)
            return warm["requests"] <= 3 and warm["bytes_received"] < 10_000
        wait_for(is_warm, "a new program fetches no block")
        self.assertEqual(shell(link, SCAN), "6000|A")
        self.assertEqual(FOLDER.stat().st_mode & 0o777, 0o700)

    def test_a_new_volume_of_the_same_name_and_revision_gets_no_old_block(self):
        self.assertEqual(shell(self.filled("again"), SCAN), "6000|a")
        self.assertEqual(CLUSTER.cairn("volume", "rm", "again", "--yes").returncode, 0)
        self.assertEqual(shell(self.filled("again", "b"), SCAN), "6000|b")

    def test_another_login_has_another_cache(self):
        link = self.filled("logins")
        shell(link, SCAN)
        other = volumes.write_link(CLUSTER.folder / "other.db", "logins", CLUSTER.members, user="other",
                                   password_file="other.db.password")
        (CLUSTER.folder / "other.db.password").write_text("secret\n", encoding="utf-8")
        self.assertGreater(counted(other, SCAN)[1]["bytes_received"], 6_000_000)

    def test_a_program_works_without_it(self):
        link = self.filled("without")
        for size in "0", "plenty":
            answer, told = counted(link, SCAN, CAIRN_SQLITE_SHARED_CACHE=size)
            self.assertEqual((answer, told["shared_blocks"]), ("6000|a", 0))


class EarlyTurns(unittest.TestCase):
    def contend(self, name, work, enough, **settings):
        """Four writers repeat `work` until `enough` of their counters. Returns the link and the counters."""
        link = volumes.write_link(volumes.create(CLUSTER, name), name, CLUSTER.members, **settings)
        shell(link, "create table n(x); insert into n values(0); create table seen(x unique)")
        with contextlib.ExitStack() as stack, concurrent.futures.ThreadPoolExecutor(4) as pool:
            databases = [stack.enter_context(contextlib.closing(volumes.connect(link, check_same_thread=False)))
                         for _ in range(4)]

            def run():
                list(pool.map(lambda database: [work(database, i) for i in range(20)], databases))
                told = {key: sum(stats(each)[key] for each in databases) for key in ("commits", "early_turns")}
                return told if enough(told) else None
            return link, wait_for(run, "the writers have met")

    def test_lone_statements_build_on_proposed_commits(self):
        added = []

        def work(database, i):
            added.append(database.execute("update n set x = x + 1").rowcount)
            database.execute("update n set x = 0 where x < 0")
            with contextlib.suppress(sqlite3.IntegrityError):
                database.execute("insert into seen values(?)", (i,))
        link, _ = self.contend("lone", work, lambda told: told["early_turns"] >= 10, share_syncs="")
        self.assertEqual(shell(link, "select x from n", "select count(*) from seen", "pragma integrity_check"),
                         f"{len(added)}\n20\nok")

    def test_a_program_sees_no_row_that_could_be_lost(self):
        def work(database, _):
            one(database, "update n set x = x + 1 returning x")
            database.executescript("begin immediate; update n set x = x + 1; commit;"
                                   "begin; update n set x = x + 1; commit")
        link, told = self.contend("careful", work, lambda told: True, share_syncs="")
        self.assertEqual((shell(link, "select x from n"), told["early_turns"]), ("240", 0))

    def test_by_default_no_statement_sees_such_a_row(self):
        link, told = self.contend("plain", lambda database, _: database.execute("update n set x = x + 1"), bool)
        self.assertEqual((shell(link, "select x from n"), told["early_turns"]), ("80", 0))


if __name__ == "__main__":
    unittest.main(verbosity=2)
