#!/usr/bin/env python3
"""A program with a SQLite of its own, which no library reaches, keeps its database on a mount."""

import subprocess
import unittest

import mounts
import needs
import volumes
from cluster import PATIENCE_S

needs.program("gcc", "gcc")
needs.program("sqlite3", "sqlite3")
HINDRANCE = mounts.isolate()

# It never closes the database, so it leaves its WAL as a crash does.
PROGRAM = """
#include <sqlite3.h>
#include <stdio.h>
static int print(void* unused, int count, char** values, char** names) { return puts(values[0]) < 0; }
int main(int argc, char** argv) {
  sqlite3* db;
  return sqlite3_open(argv[1], &db) || sqlite3_busy_timeout(db, 120000) || sqlite3_exec(db, argv[2], print, 0, 0);
}
"""


@unittest.skipIf(HINDRANCE, HINDRANCE)
class OwnSqlite(unittest.TestCase):
    def test_two_machines_at_once_and_with_wal_in_turn(self):
        def start(mount, sql):
            return subprocess.Popen([program, mount / "db", sql], stdout=subprocess.PIPE, text=True)

        def answer(process):
            words = process.communicate(timeout=2 * PATIENCE_S)[0].split()
            self.assertEqual(process.returncode, 0, process.args)
            return words
        cluster = self.enterContext(mounts.MountCluster(size=1, production=True))
        program = cluster.folder / "program"
        subprocess.run(["gcc", "-static", "-xc", "-", "-lsqlite3", "-lm", "-o", program], input=PROGRAM, text=True,
                       capture_output=True, check=True)
        cluster.fs("create", "home")
        a, b = cluster.mount("home"), cluster.mount("home")
        count = "update t set n = n + 1;" * 10
        answer(start(a, "create table t as select 0 n"))
        for process in [start(a, count), start(b, count)]:
            answer(process)
        for mount in a, b:
            self.assertEqual(answer(start(mount, f"pragma journal_mode=wal; {count}")), ["wal"])
        self.assertEqual(answer(start(a, "select n from t; pragma integrity_check")), ["40", "ok"])

        # A link file in a snapshot would show today's rows.
        volumes.write_link(a / "link.db", "shop", cluster.members)
        cluster.fs("snapshot", "home", "monday")
        for folder in a / ".snapshots/monday", cluster.mount("home@monday").path:
            refused = volumes.shell(folder / "link.db", "select * from sqlite_schema", check=False)
            self.assertIn("is a link file in a snapshot", refused.stderr)


if __name__ == "__main__":
    unittest.main()
