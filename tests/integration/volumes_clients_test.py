#!/usr/bin/env python3
"""Unchanged programs on a volume, and what SQLite asks of one."""

import concurrent.futures
import contextlib
import datetime
import itertools
import os
import pathlib
import random
import re
import shutil
import socket
import sqlite3
import struct
import subprocess
import sys
import tempfile
import unittest

import better_sqlite3
import needs
import volumes
from cluster import BINARY, PATIENCE_S, Cluster, free_ports, run_cairn, wait_for
from secure import SecureCluster, briefly_guarded
from volumes import LIBRARY, one, shell, stats

needs.modules("python3-django", "django")
needs.program("sqlite3", "sqlite3")
needs.program("php-cli php-sqlite3", "php")

ROWS = "with n(i) as (values(1) union all select i + 1 from n where i < {}) insert into t select randomblob({}) from n"
NUMBERS = itertools.count()


def sockets():
    """The descriptors of this process, by the names of their sockets."""
    found = {}
    for entry in pathlib.Path("/proc/self/fd").iterdir():
        with contextlib.suppress(OSError):
            found[os.readlink(entry)] = int(entry.name)
    return {name: fd for name, fd in found.items() if name.startswith("socket:")}


def outcome(database, sql):
    """The first value of the answer, or the name of the error."""
    try:
        return one(database, sql)
    except sqlite3.Error as error:
        return error.sqlite_errorname


def run(*command, environment=None, folder=None):
    done = subprocess.run(command, cwd=folder, env=environment or volumes.environment(), stdin=subprocess.DEVNULL,
                          capture_output=True, text=True, timeout=2 * PATIENCE_S, check=False)
    if done.returncode != 0:
        raise AssertionError(f"{command} has ended with {done.returncode}: {done.stdout}{done.stderr}")
    return done.stdout.strip()


def python(code, *arguments):
    return run(sys.executable, "-Bc", "import os, sqlite3, sys\n" + code, *arguments)


def setUpModule():
    global CLUSTER
    CLUSTER = unittest.enterModuleContext(Cluster())
    volumes.create(CLUSTER, "shop")


class OnVolume(unittest.TestCase):
    """Each test finds the volume empty, and has a folder and a link of its own."""

    def setUp(self):
        self.folder = CLUSTER.folder / f"test {next(NUMBERS)}"
        self.folder.mkdir()
        self.link = self.new_link()
        self.empty()

    def new_link(self, name="shop", **settings):
        """No parked session serves it, because its text is new."""
        number = next(NUMBERS)
        settings = {"cache": (32 << 20) + number, **settings}
        return volumes.write_link(self.folder / f"{number}.db", name, CLUSTER.members, **settings)

    def connect(self, link=None, **options):
        database = volumes.connect(link or self.link, **options)
        self.addCleanup(database.close)
        return database

    def empty(self):
        with contextlib.closing(sqlite3.connect(":memory:")) as nothing:
            nothing.execute("vacuum")
            nothing.backup(self.connect())

    def error_of(self, link, sql="select * from sqlite_schema", **variables):
        done = shell(link, sql, check=False, **variables)
        self.assertGreater(done.returncode, 0, done.stdout + done.stderr)
        return done.stderr


class Programs(OnVolume):
    def test_the_shell(self):
        shell(self.link, "create table t(x)", "insert into t values('hello')")
        plain = {"PATH": os.environ["PATH"]}
        self.assertEqual(run("sqlite3", ":memory:", f".load {LIBRARY}", f".open '{self.link}'", "select * from t",
                             environment=plain), "hello")
        self.assertIn("file is not a database", self.error_of(self.link, LD_PRELOAD=""))
        self.assertEqual(sorted(path.name for path in self.folder.iterdir()),
                         [self.link.name, f"{self.link.name}-cairn"])

    def test_other_databases_stay_as_they_are(self):
        local = self.folder / "local.db"
        self.assertEqual(shell(local, "pragma journal_mode=wal", "create table t(x)", "insert into t values(1)"), "wal")
        shell(local, f"attach '{self.link}' as v", "create table v.t as select * from t",
              "insert into main.t values(2)")
        self.assertEqual(shell(local, "select sum(x) from t", LD_PRELOAD=""), "3")
        self.assertEqual(shell(self.link, "select sum(x) from t"), "1")

    def test_python_gets_no_thread_and_no_library(self):
        told = python("def libraries():\n"
                      "    return {line.split()[-1] for line in open('/proc/self/maps') if '.so' in line}\n"
                      "before = libraries()\n"
                      "with sqlite3.connect(sys.argv[1]) as db:\n"
                      "    db.execute('create table t(x)').executemany('insert into t values(?)', [(1,), (2,)])\n"
                      "print(len(os.listdir('/proc/self/task')), libraries() - before)", self.link)
        self.assertEqual(told, "1 set()")
        self.assertEqual(shell(self.link, "select sum(x) from t"), "3")
        needed = set(re.findall(r"NEEDED\s+(\w+)", run("objdump", "--private-headers", LIBRARY)))
        self.assertLessEqual(needed, {"libc", "libm", "ld"})
        self.assertEqual(run("nm", "--dynamic", "--defined-only", "--just-symbols", LIBRARY).split(),
                         ["dlsym", "sqlite3_extension_init", "sqlite3_open", "sqlite3_open16", "sqlite3_open_v2"])

    def test_django(self):
        def manage(*arguments):
            return run(sys.executable, "-B", "manage.py", *arguments, folder=self.folder)
        run(sys.executable, "-Bm", "django", "startproject", "site_of_shop", self.folder)
        (self.folder / "db.sqlite3").symlink_to(self.link)
        self.assertIn("Applying sessions.0001_initial... OK", manage("migrate"))
        self.assertEqual(manage("shell", "-c", "from django.contrib.auth.models import User\n"
                                "from django.test import Client\n"
                                "client = Client(HTTP_HOST='localhost')\n"
                                "client.force_login(User.objects.create_superuser('ann'))\n"
                                "print(client.post('/admin/auth/group/add/', {'name': 'cooks'}).status_code)"), "302")
        self.assertEqual(shell(self.link, "select name from auth_group", "pragma integrity_check"), "cooks\nok")

    def test_php(self):
        told = run("php", "-r", '(new PDO("sqlite:$argv[1]"))->exec("create table t(x); insert into t values(7)");'
                   'echo (new SQLite3($argv[1]))->querySingle("select x from t");', self.link)
        self.assertEqual((told, shell(self.link, "select x from t")), ("7", "7"))

    def test_ctypes(self):
        run(sys.executable, "-Bc", "import ctypes, sys\n"
            "sqlite, db = ctypes.CDLL('libsqlite3.so.0'), ctypes.c_void_p()\n"
            "assert sqlite.sqlite3_config(3) == 0, 'SQLite was started too early'\n"
            "assert sqlite.sqlite3_open(sys.argv[1].encode(), ctypes.byref(db)) == 0\n"
            "assert sqlite.sqlite3_exec(db, b'create table t as select 7', None, None, None) == 0", self.link)
        self.assertEqual(shell(self.link, "select * from t"), "7")

    def test_dlsym_still_knows_its_caller(self):
        # ctypes calls through libffi, which only its own scope has. Our library would not find it.
        self.assertEqual(python("import ctypes\n"
                                "dlsym = ctypes.CDLL(None).dlsym\n"
                                "print(dlsym(None, b'ffi_call') != 0, dlsym(None, b'absent'))"), "True 0")

    def test_after_sqlite3_shutdown(self):
        python("import ctypes\n"
               "sqlite3.connect(sys.argv[1]).close()\n"
               "assert ctypes.CDLL('libsqlite3.so.0').sqlite3_shutdown() == 0\n"
               "sqlite3.connect(sys.argv[1]).execute('create table t as select 7')", self.link)
        self.assertEqual(shell(self.link, "select * from t"), "7")

    def test_node_sqlite(self):
        node = os.environ.get("CAIRN_NEW_NODE", "node")  # Debian 12's is too old
        if tuple(map(int, run(node, "-p", "process.versions.node").split("."))) < (22, 13):
            self.skipTest("node:sqlite needs Node 22.13")
        run(node, "-r", LIBRARY.with_name("cairn-sqlite.cjs"), "--input-type=module", "-e",
            "import { DatabaseSync } from 'node:sqlite';"
            "new DatabaseSync(process.argv[1]).exec('create table t as select 7');", self.link,
            environment={"PATH": os.environ["PATH"]})
        self.assertEqual(shell(self.link, "select * from t"), "7")

    def test_better_sqlite3(self):
        better_sqlite3.build()
        told = run("node", "-r", LIBRARY.with_name("cairn-sqlite.cjs"),
                   pathlib.Path(__file__).parent / "node/sqlite_test.js", self.link,
                   environment={"PATH": os.environ["PATH"], "NODE_PATH": str(better_sqlite3.MODULES)})
        self.assertEqual(told, "1000 40")
        self.assertEqual(shell(self.link, "select count(*) from cats"), "1000")

    def test_the_script_for_node_lets_npm_install_better_sqlite3(self):
        unbuilt = self.folder / "node_modules/better-sqlite3"
        unbuilt.mkdir(parents=True)
        (unbuilt / "index.js").write_text("module.exports = function () { throw new Error('no bindings file'); };")
        self.assertEqual(run("node", "-r", LIBRARY.with_name("cairn-sqlite.cjs"), "-p", "1", folder=unbuilt,
                             environment={"PATH": os.environ["PATH"]}), "1")

    def test_a_failed_check_ends_only_its_connection(self):
        shell(self.link, "create table t(x)")
        (self.folder / "entropy.c").write_text(
            "#include <stdlib.h>\n#include <sys/random.h>\n"
            'int getentropy(void* to, size_t n) { return getenv("NO_ENTROPY") || getrandom(to, n, 0) < 0 ? -1 : 0; }')
        run("cc", "-shared", "-fPIC", "entropy.c", "-o", "entropy.so", folder=self.folder,
            environment={"PATH": os.environ["PATH"]})
        told = run(sys.executable, "-Bc", """
import os, sqlite3, sys
def connect():
    return sqlite3.connect(sys.argv[1], isolation_level=None, timeout=100)
def fails(work):
    try:
        work()
    except sqlite3.Error as error:
        print(error.sqlite_errorname)
ended, other = connect(), connect()
os.environ["NO_ENTROPY"] = "1"
fails(lambda: ended.execute("insert into t values(100)"))
fails(connect)
del os.environ["NO_ENTROPY"]
fails(lambda: ended.execute("select * from t"))
other.execute("insert into t values(1)")
ended.close()
print(*connect().execute("select sum(x) from t").fetchone())""", self.link, folder=self.folder,
                   environment=volumes.environment(LD_PRELOAD=f"./entropy.so {LIBRARY}"))
        self.assertEqual(told.split(), ["SQLITE_IOERR", "SQLITE_CANTOPEN", "SQLITE_IOERR", "1"])

    def test_a_daemon_closes_all_descriptors(self):
        python("""
sqlite3.connect(sys.argv[1]).execute("create table t(x)").connection.close()
os.closerange(3, 256)
own = [os.open(sys.argv[2], os.O_WRONLY | os.O_CREAT | os.O_APPEND) for _ in range(4)]
if os.fork() != 0:
    assert os.wait()[1] == 0
sqlite3.connect(sys.argv[1]).execute("select * from t").fetchall()
for fd in own:
    os.write(fd, b"x")""", self.link, self.folder / "log")
        self.assertEqual((self.folder / "log").read_text(), 8 * "x")

    def test_threads(self):
        shell(self.link, "create table t(x)", "insert into t values(0)")

        def work(_):
            with contextlib.closing(volumes.connect(self.link)) as database:
                database.execute("update t set x = x + 1")
        with concurrent.futures.ThreadPoolExecutor(12) as pool:
            list(pool.map(work, range(120)))
        self.assertEqual(shell(self.link, "select x from t"), "120")

    def test_fork(self):
        told = python("""
def in_child(work):
    if os.fork() == 0:
        try:
            work()
        except sqlite3.Error as error:
            print(error.sqlite_errorname, flush=True)
        db.close()
        os._exit(0)
    assert os.wait()[1] == 0
db = sqlite3.connect(sys.argv[1], isolation_level=None, timeout=100)
db.execute("create table t(x)")
sqlite3.connect(sys.argv[1]).close()  # parks a session
in_child(lambda: db.execute("insert into t values(1)"))
in_child(lambda: sqlite3.connect(sys.argv[1], isolation_level=None).execute("insert into t values(2)"))
db.execute("begin").execute("insert into t values(4)")
in_child(lambda: db.execute("insert into t values(100)").execute("commit"))
in_child(lambda: sqlite3.connect(sys.argv[1], timeout=0).execute("insert into t values(200)"))
print(db.execute("commit").execute("select sum(x) from t").fetchone()[0])""", self.link)
        self.assertEqual(told.split(), ["SQLITE_IOERR_WRITE", "SQLITE_BUSY", "7"])


class Transactions(OnVolume):
    def test_readers_and_the_writer_do_not_block_each_other(self):
        writer, reader = self.connect(), self.connect(timeout=0)
        writer.executescript("create table t(x); insert into t values(1); begin exclusive; update t set x = 2")
        self.assertEqual(outcome(reader, "select x from t"), 1)
        self.assertEqual(outcome(reader, "update t set x = 3"), "SQLITE_BUSY")
        self.assertEqual(outcome(reader, "create temp table copy as select x from t"), None)
        reader.execute("begin").execute("select x from t").fetchall()
        writer.execute("commit")
        self.assertEqual(outcome(reader, "select x from t"), 1)
        self.assertEqual(outcome(reader, "update t set x = 3"), "SQLITE_BUSY_SNAPSHOT")
        self.assertEqual(outcome(reader.execute("rollback"), "select x from t"), 2)

    def test_a_statement_that_writes_elsewhere_or_nothing_blocks_no_writer(self):
        writer = self.connect(timeout=0)
        writer.execute("create table t(x)")
        for before, sql in (("", "create temp table copy as select * from t"), ("", "create table if not exists t(x)"),
                            ("create temp table u(x)", "insert into u select * from t"),
                            ("attach ':memory:' as m; create table m.u(x)", "insert into u select * from t")):
            with self.subTest(before=before, sql=sql):
                reader = self.connect()
                reader.executescript(f"{before}; select * from t; begin; {sql}")
                self.assertEqual(outcome(writer, "insert into t values(1)"), None)

    def test_a_writer_that_has_lost_the_lock_is_refused(self):
        def cut_off(setting):
            """Each has a volume of its own, so that their graces run side by side."""
            link = volumes.create(CLUSTER, f"late{next(NUMBERS)}", "--copies=1")
            other = self.connect(link)
            other.executescript("create table t(x); insert into t values(0); create table u(x);"
                                "insert into u values(1), (2), (3)")
            before = sockets()
            late = self.connect(link)
            (its_socket,) = (fd for name, fd in sockets().items() if name not in before)
            cursor = late.execute("select * from u" if setting == "cursor" else f"pragma {setting or 'encoding'}")
            if setting != "cursor":
                cursor.fetchall()
            late.execute("begin immediate").execute("update t set x = 'late'")
            with socket.socket(fileno=os.dup(its_socket)) as line:
                line.shutdown(socket.SHUT_RDWR)
            return setting, other, late, cursor
        settings = "", "cursor", "journal_mode=memory", "journal_mode=off", "synchronous=off", "locking_mode=exclusive"
        for setting, other, late, cursor in list(map(cut_off, settings)):
            with self.subTest(setting):
                other.execute("update t set x = ?", (setting,))
                self.assertEqual(outcome(late, "commit"), "SQLITE_IOERR_WRITE")  # BUSY would invite a second try
                self.assertFalse(late.in_transaction)
                self.assertNotEqual(outcome(late, "select x from t"), "late")
                cursor.close()
                self.assertEqual(outcome(late, "select x from t"), setting)
                self.assertEqual(outcome(late, "insert into u values(4)"), None)

    def test_a_rollback_sends_nothing_in_any_mode(self):
        for mode, synchronous in zip(("delete", "truncate", "persist", "memory", "off", "wal"),
                                     itertools.cycle(("full", "off"))):
            with self.subTest(mode):
                self.empty()
                database = self.connect()
                self.assertEqual(one(database, f"pragma journal_mode={mode}"), mode.replace("wal", "delete"))
                database.executescript(f"pragma synchronous={synchronous}; pragma cache_size=10; create table t(x);"
                                       f"{ROWS.format(200, 1000)}; delete from t where rowid > 100")
                before = stats(database)["commits"]
                database.executescript("begin; update t set x = randomblob(3000); rollback")
                self.assertEqual(stats(database)["commits"], before)
                self.assertEqual(one(database, "select sum(length(x)) from t"), 100 * 1000)
                database.executescript("begin; savepoint s; update t set x = randomblob(2000); release s; commit;"
                                       "vacuum")
                self.assertEqual(stats(database)["commits"], before + 2)
                self.assertEqual(shell(self.link, "pragma integrity_check", "select sum(length(x)) from t"),
                                 "ok\n200000")

    def test_a_transaction_that_is_larger_than_the_memory(self):
        database = self.connect(self.new_link(cache="1MB"))
        database.executescript(f"create table t(x); {ROWS.format(100, 100_000)}")
        before = shell(self.link, ".sha3sum")
        database.executescript("begin; update t set x = randomblob(length(x)); rollback")
        self.assertEqual(one(database, "pragma integrity_check"), "ok")
        database.execute("vacuum into ?", (str(self.folder / "copy.db"),))
        self.assertEqual(shell(self.folder / "copy.db", ".sha3sum"), before)

    def test_a_commit_sends_the_changed_bytes_in_two_requests(self):
        database = self.connect()
        database.execute("create table log(id integer primary key, body)")
        before = stats(database)
        for _ in range(200):
            database.execute("insert into log(body) values(?)", (random.randbytes(100),))
        after = stats(database)
        self.assertLess((after["bytes_sent"] - before["bytes_sent"]) / 200, 4096 / 10)
        self.assertLess((after["requests"] - before["requests"]) / 200, 2.2)

    def test_a_closed_connection_leaves_its_cache_to_the_next(self):
        link = self.new_link()
        shell(link, "create table t(x)", ROWS.format(100, 1000))
        received = []
        for _ in range(2):
            with contextlib.closing(volumes.connect(link)) as database:
                self.assertEqual(one(database, "select sum(length(x)) from t"), 100_000)
                received.append(stats(database)["bytes_received"])
        self.assertTrue(0 < received[1] - received[0] < 1000, received)

    def test_a_connection_without_locks_does_not_read_a_parked_snapshot(self):
        link = self.new_link()
        shell(link, "create table t(x)", "insert into t values(1)")
        volumes.connect(link).execute("select * from t").connection.close()
        shell(link, "update t set x = 2")
        self.assertEqual(one(self.connect(f"{link.as_uri()}?immutable=1", uri=True), "select x from t"), 2)
        self.assertIn("remove nolock", self.error_of(f"{link.as_uri()}?nolock=1"))

    def test_max_stale(self):
        shell(self.link, "create table t(x)", "insert into t values(1)")
        patient, hasty = (self.connect(self.new_link(max_stale=age)) for age in ("1h", "50ms"))
        wait_for(lambda: outcome(hasty, "select x from t") == 1, "the row is seen")
        patient.execute("update t set x = 2")
        asked = stats(patient)["requests"]
        shell(self.link, "update t set x = x + 1")
        self.assertEqual((one(patient, "select x from t"), stats(patient)["requests"]), (2, asked))
        wait_for(lambda: one(hasty, "select x from t") == 3, "the change is seen")
        self.assertEqual(one(patient.execute("update t set x = x + 1"), "select x from t"), 4)

    def test_an_unknown_outcome_is_told_and_then_settled(self):
        link = self.new_link(timeout="1s")
        shell(self.link, "create table t(x)")
        with volumes.start_python("import sqlite3, sys\n"
                                  "db = None\n"
                                  "for line in sys.stdin:\n"
                                  "    try:\n"
                                  "        db = db or sqlite3.connect(sys.argv[1], isolation_level=None)\n"
                                  "        print('=', *db.execute(line).fetchall())\n"
                                  "    except sqlite3.Error as error: print('=', error.sqlite_errorname)",
                                  link) as program:
            def ask(sql):
                count = len(program.lines)
                program.say(sql)
                return program.wait_for(lambda lines: [line for line in lines[count:] if line[0] == "="], sql)[0]
            # On a busy machine, each step may run into the link's short timeout.
            wait_for(lambda: ask("rollback") and ask("begin immediate") == "=" == ask("insert into t values(1)"),
                     "a row is written")
            with contextlib.ExitStack() as paused:
                for member in CLUSTER.members:
                    member.pause()
                    paused.callback(member.resume)
                self.assertEqual(ask("commit"), "= SQLITE_IOERR")
            program.wait_for_line("outcome unknown")
            seen = wait_for(lambda: re.search(r"\((\d),\)", ask("select count(*) from t")), "an answer")[1]
        self.assertEqual(shell(self.link, "create table u(x)", "select count(*) from t"), seen)


class Attached(OnVolume):
    """Two databases in one connection. Each has a table t, whose only row is 0 at first."""

    SUMS = "select (select sum(x) from a.t) || ' ' || (select sum(x) from b.t)"

    @classmethod
    def setUpClass(cls):
        volumes.create(CLUSTER, "second")

    def check_pair(self, database, kind, order):
        other = self.new_link("second") if kind == "volume" else self.folder / f"{next(NUMBERS)}.db"
        database.execute("pragma user_version=1")  # BEGIN IMMEDIATE changes an empty database
        for name, file in zip("ab", [self.link, other][::order]):
            database.executescript(f"attach '{file}' as {name}; drop table if exists {name}.t;"
                                   f"create table {name}.t as select 0 x")
        if kind != "volume":
            setting = "locking_mode" if kind == "exclusive" else "journal_mode"
            self.assertEqual(one(database, f"pragma {'ab'[::order][1]}.{setting}={kind}"), kind)
        for begin in "begin", "begin exclusive":
            database.executescript(f"{begin}; update a.t set x = x + 100; update b.t set x = x + 100")
            self.assertEqual(outcome(database, "commit"), "SQLITE_IOERR_WRITE")
            self.assertFalse(database.in_transaction)
        self.assertEqual(one(database, self.SUMS), "0 0")
        for begin, (to, source) in itertools.product(("begin", "begin immediate"), ("ab", "ba")):
            database.executescript(f"{begin}; update {to}.t set x = (select x + 1 from {source}.t); commit")
        self.assertEqual(one(database, self.SUMS), "3 4")
        for super_journal in self.folder.glob("*-mj*"):
            super_journal.unlink()
            self.assertIn(kind, ("wal", "off"), "SQLite forgets it only if no journal names it")

    def test_a_transaction_changes_one_of_them_or_none(self):
        # Each kind comes before and after the volume. SQLite writes a super-journal only beside a main file.
        for main, kind, order in itertools.product((":memory:", self.folder / "main.db"),
                                                   ("volume", "delete", "wal", "memory", "off", "exclusive"), (1, -1)):
            with self.subTest(main=main, kind=kind, order=order), contextlib.closing(volumes.connect(main)) as database:
                self.check_pair(database, kind, order)

    def test_an_open_cursor_keeps_no_refused_row(self):
        shell(self.link, "create table t as select 0 x union all select 0 union all select 0")
        database = self.connect(self.folder / "local.db")
        database.executescript(f"create table u(x); attach '{self.link}' as v")
        cursor = database.execute("select * from t")
        database.execute("begin").execute("update t set x = 1").execute("insert into u values(1)")
        self.assertEqual(outcome(database, "commit"), "SQLITE_IOERR_WRITE")
        self.assertNotEqual(outcome(database, "select sum(x) from t"), 3)
        cursor.close()
        self.assertEqual(outcome(database, "select sum(x) + (select count(*) from u) from t"), 0)

    def test_a_commit_in_the_second_phase_reports_its_failure(self):
        link = volumes.create(CLUSTER, "tight", "--quota=1MiB", "--copies=1")
        database = self.connect(link)
        database.executescript(f"create table t(x); attach '{self.folder}/local.db' as l; create table l.u(x)")
        for begin in "begin", "begin immediate":
            database.execute(begin).execute("insert into t values(randomblob(6000000))")
            self.assertEqual(outcome(database, "commit"), "SQLITE_FULL")
            self.assertEqual(outcome(database, "select count(*) from t"), 0)

    def test_exclusive_locking_reads_no_stale_rows(self):
        shell(self.link, "create table t as select 0 x")
        attach, exclusive = f"attach '{self.link}' as v", "pragma locking_mode=exclusive"
        for main, steps in itertools.product((":memory:", self.folder / "main.db"),
                                             ((attach, exclusive), (exclusive, attach))):
            self.assertIn("PRAGMA main.locking_mode", shell(main, *steps, "select x from t", check=False).stderr)
        database = self.connect(self.folder / "main.db")
        database.executescript(f"pragma main.locking_mode=exclusive; {attach}; select x from t")
        shell(self.link, "update t set x = 1")
        self.assertEqual(one(database, "select x from t"), 1)

    def test_a_writer_waits_only_for_its_busy_timeout(self):
        self.connect().executescript("create table t(x); begin immediate")
        late = self.connect(":memory:", timeout=0.05).execute(f"attach '{self.link}' as v")
        self.assertEqual(outcome(late, "insert into t values(1)"), "SQLITE_BUSY")


class Copies(OnVolume):
    def test_import_restore_and_export(self):
        for size in 512, 4096, 65536:
            with self.subTest(page_size=size):
                self.empty()
                plain, copy = self.folder / f"plain{size}.db", self.folder / f"copy{size}.db"
                shell(plain, f"pragma page_size={size}", "pragma journal_mode=wal", "create table t(x)",
                      ROWS.format(9000, 100), f".backup '{self.link}'")
                database, reader = self.connect(), self.connect(self.new_link())
                self.assertEqual((one(reader, "pragma page_size"), one(reader, "select count(*) from t")), (size, 9000))
                database.executescript("delete from t where rowid = 7; alter table t add y")
                self.assertEqual(outcome(reader, "select y from t"), None)
                before = stats(database)["blocks_sent"]
                self.connect(plain).backup(database)
                self.assertLess(stats(database)["blocks_sent"] - before, 10)
                self.assertEqual(outcome(reader, "select y from t"), "SQLITE_ERROR")
                database.executescript("pragma page_size=8192; vacuum")
                self.assertEqual((one(reader, "pragma integrity_check"), one(reader, "pragma page_size")), ("ok", 8192))
                shell(self.link, f".backup '{copy}'")
                self.assertEqual(shell(copy, ".sha3sum", LD_PRELOAD=""), shell(plain, ".sha3sum"))

    def test_reading_the_past_and_going_back(self):
        def now():
            return datetime.datetime.now(datetime.UTC)
        shell(self.link, "create table t(x)", "insert into t values('then')")
        moment = now() + datetime.timedelta(milliseconds=2)
        wait_for(lambda: now() > moment + datetime.timedelta(milliseconds=2), "the moment is over")
        shell(self.link, "drop table t")
        then = self.folder / "then.db"
        made = CLUSTER.cairn("volume", "link", "shop", "--at", moment.isoformat(), str(then))
        self.assertEqual(made.returncode, 0, made.stderr)
        self.assertEqual(shell(then, "select x from t"), "then")
        self.assertIn("readonly", self.error_of(then, "delete from t"))
        shell(self.link, f".restore '{then}'")
        self.assertEqual(shell(self.link, "select x from t"), "then")
        self.assertIn("history", self.error_of(self.new_link(at="2001-01-01T00:00Z")))

    def test_a_replaced_volume_is_not_mixed_up_with_the_old_one(self):
        link = volumes.create(CLUSTER, "twice")
        old = self.connect(link)
        old.execute("create table old(x)")
        volumes.connect(link).execute("select * from old").connection.close()  # parks a session
        self.assertEqual(CLUSTER.cairn("volume", "rm", "twice", "--yes").returncode, 0)
        shell(volumes.create(CLUSTER, "twice"), "create table new(x)", "insert into new values(1)")
        for _ in range(2):
            self.assertRegex(outcome(old, "select * from old"), "^SQLITE_IOERR")
        self.assertEqual(one(self.connect(link), "select x from new"), 1)


class Import(OnVolume):
    def run_import(self, *words, first=()):
        return run_cairn("volume", "import", *map(str, words), "--command-timeout=60s",
                         "--endpoints=" + ",".join([*first, *(member.client for member in CLUSTER.members)]))

    def import_during(self, file, action):
        """The first endpoint holds the import up, after it has locked the file."""
        shell(file, "pragma journal_mode=wal", "create table t as select 7 x")
        name = f"new{next(NUMBERS)}"
        volumes.create(CLUSTER, name)
        with concurrent.futures.ThreadPoolExecutor() as pool, socket.create_server(("127.0.0.1", 0)) as silent:
            silent.settimeout(PATIENCE_S)
            done = pool.submit(self.run_import, file, name, "--dial-timeout=60s",
                               first=[f"http://127.0.0.1:{silent.getsockname()[1]}"])
            with silent.accept()[0], silent:
                action()
        return done.result()

    def test_a_program_that_starts_meanwhile_loses_no_commit(self):
        file, opened = self.folder / "a.db", []
        done = self.import_during(file, lambda: opened.append(sqlite3.connect(file, isolation_level=None)))
        with contextlib.closing(opened[0]) as late:
            late.execute("update t set x = 8")
        self.assertEqual(shell(file, "select x from t"), "8")
        self.assertIn("stop it first", done.stderr)

    def test_it_hands_out_no_file_of_another_folder(self):
        def redirect():
            staged.rmdir()
            staged.symlink_to(other)
        staged, other = self.folder / "a.db-cairn-import", self.folder / "other"
        other.mkdir()
        (other / "a.db.password").touch()
        self.assertIn(staged.name, self.import_during(self.folder / "a.db", redirect).stderr)
        self.assertTrue((other / "a.db.password").exists())

    def test_a_crashed_database_moves_in_with_its_journal(self):
        for mode, journal, page_size in ("wal", "-wal", 512), ("delete", "-journal", 16384):
            file = self.folder / f"{mode}.db"
            python("db = sqlite3.connect(sys.argv[1])\ndb.executescript(sys.argv[2])\nos._exit(0)", file,
                   f"pragma page_size={page_size}; pragma journal_mode={mode}; pragma wal_autocheckpoint=0; "
                   f"pragma user_version=5; create table t(x); {ROWS.format(1000, 900)}; "
                   "pragma cache_size=1; begin; update t set x = zeroblob(900)")
            self.assertGreater(os.path.getsize(f"{file}{journal}"), 500_000)
            file.chmod(0o664)
            owner = os.geteuid() or 1234
            os.chown(file, owner, -1)
            done = self.run_import(file)
            self.assertEqual(done.returncode, 0, done)
            self.assertEqual(sorted(path.name for path in self.folder.glob(f"{mode}*")),
                             [file.name, f"{file.name}-cairn", f"{file.name}.imported"])
            self.assertEqual((file.stat().st_uid, file.stat().st_mode & 0o777), (owner, 0o664))
            for each in file, self.new_link(mode), f"{file}.imported":
                self.assertEqual(shell(each, "select count(distinct x) from t", "pragma user_version",
                                       "pragma integrity_check"), "1000\n5\nok")
            self.assertIn("already a link file", self.run_import(file).stderr)

    def test_a_store_has_the_name(self):
        file = self.folder / "taken.db"
        shell(file, "create table t(x)")
        self.assertEqual(CLUSTER.cairn("store", "create", "taken").returncode, 0)
        self.assertIn("cairn volume import FILE NAME", self.run_import(file).stderr)
        self.assertEqual(self.run_import(file, "untaken").returncode, 0)

    def test_a_password_and_a_symbolic_link(self):
        file, alias, password = (self.folder / name for name in ("real.db", "guarded.db", "secret"))
        password.write_text("word\n")
        with briefly_guarded(CLUSTER) as login:
            volumes.create(CLUSTER, "guarded", f"--root-password-file={password}", login)
        shell(file, "pragma auto_vacuum=incremental", "create table t(x)", ROWS.format(900, 900),
              "delete from t where rowid > 7")
        file.chmod(0o644)
        alias.symlink_to(file)
        self.assertIn("--user", self.run_import(alias).stderr)
        self.assertIn("import as the program's user", self.run_import(alias, "absent", "--user=root:word").stderr)
        done = self.run_import(alias, "--user=root:word")
        self.assertEqual(done.returncode, 0, done)
        self.assertEqual(os.stat(f"{file}.password").st_mode & 0o777, 0o600)
        self.assertEqual(shell(alias, ".vfsname", "select count(*) from t"), "cairn\n7")

    def test_it_overwrites_nothing(self):
        def refused(text):
            before, done = file.read_bytes(), self.run_import(file, "shop")
            self.assertEqual((done.returncode, file.read_bytes()), (1, before), done)
            self.assertIn(text, done.stderr)
        file, old = self.folder / "a.db", self.folder / "a.db.imported"
        file.write_text("a letter")
        refused("not a database")
        file.unlink()
        shell(file, "create table t as select 7 x")
        with contextlib.closing(sqlite3.connect(file)):
            refused("stop it first")
        shell(self.link, "create table t as select 8 x")
        refused("holds another database")
        self.assertEqual(shell(self.link, "select x from t"), "8")
        old.touch()
        refused("move it away")
        old.unlink()
        shell(file, f".backup '{self.link}'")
        refused("holds another database")

    def test_only_the_file_that_has_filled_a_volume_resumes(self):
        first, second = self.folder / "first/twin.db", self.folder / "second/twin.db"
        first.parent.mkdir()
        shell(first, "create table t as select 7 x")
        # This import fails after its commit, because it cannot put the password in place.
        obstacle = pathlib.Path(f"{first}.password")
        obstacle.mkdir()
        volumes.create(CLUSTER, "twin")
        self.assertIn(obstacle.name, self.run_import(first, "--user=ann:word").stderr)
        obstacle.rmdir()
        run("cp", "-a", first.parent, second.parent)
        self.assertIn("holds another database", self.run_import(second).stderr)
        done = self.run_import(first)
        self.assertEqual(done.returncode, 0, done)
        self.assertEqual(shell(first, ".vfsname", "select x from t"), "cairn\n7")

    def test_the_acl_stays_and_only_its_writers_get_the_password(self):
        def acl(writer, reader, group, mask):
            entries = (1, 6, -1), (2, writer, 1001), (2, reader, 1002), (4, group, -1), (16, mask, -1), (32, 0, -1)
            return struct.pack("<I", 2) + b"".join(struct.pack("<HHi", *entry) for entry in entries)
        file, name = self.folder / "listed.db", "system.posix_acl_access"
        shell(file, "create table t(x)")
        try:
            os.setxattr(file, name, acl(6, 4, 4, 6))
        except OSError as error:
            self.skipTest(f"no ACLs here: {error}")
        volumes.create(CLUSTER, "listed")
        done = self.run_import(file, "--user=ann:word")
        self.assertEqual(done.returncode, 0, done)
        self.assertEqual(os.getxattr(file, name), acl(6, 4, 4, 6))
        self.assertEqual(os.getxattr(f"{file}.password", name), acl(4, 0, 0, 4))


class Links(OnVolume):
    def test_as_people_save_them(self):
        shell(self.link, "create table t(x)", "insert into t values(1)")
        text = self.link.read_text(encoding="utf-8")
        for encoding in "utf-8-sig", "utf-16":
            self.link.write_text("# the shop\n\n" + text.replace("\n", "  \n"), encoding=encoding, newline="\r\n")
            self.assertEqual(run("sqlite3", self.link.name, "select x from t", folder=self.folder), "1")

    def test_journals_of_the_former_database_are_left_alone(self):
        former = self.folder / "former.db"
        shell(self.link, "create table t(x)")
        python("db = sqlite3.connect(sys.argv[1], isolation_level=None)\n"
               f"db.executescript('create table t(x); pragma cache_size=2; {ROWS.format(50, 1000)};'\n"
               "                 'begin; update t set x = zeroblob(1000)')\n"
               "os._exit(0)", former)
        volumes.write_link(former, "shop", CLUSTER.members)
        self.assertEqual(shell(former, "insert into t values(1)", "select count(*) from t"), "1")
        self.assertTrue((self.folder / "former.db-journal").exists())

    def test_no_local_database_takes_the_place_of_a_link(self):
        symbolic = self.folder / "symbolic.db"
        symbolic.symlink_to(self.link)
        shell(symbolic, "create table t(x)")
        for name in symbolic, self.link:
            name.unlink()
            self.assertEqual(python("try: sqlite3.connect(sys.argv[1])\n"
                                    "except sqlite3.Error as error: print(error.sqlite_errorname)", name),
                             "SQLITE_CANTOPEN")
            self.assertFalse(name.exists())
        shell(self.link, "create table local(x)", LD_PRELOAD="")
        self.assertIn("was a link file of a volume", self.error_of(self.link))
        pathlib.Path(f"{self.link}-cairn").unlink()
        self.assertEqual(shell(self.link, "select count(*) from local"), "0")

    def test_a_link_sends_only_a_password_that_is_meant_for_its_members(self):
        secret, ours = self.folder / "secret", ",".join(member.client for member in CLUSTER.members)
        others = pathlib.Path(f"{self.link}.password")
        others.write_text("dummy\n", encoding="utf-8")
        with socket.create_server(("127.0.0.1", 0)) as listener:
            link = self.new_link(endpoints=f"127.0.0.1:{listener.getsockname()[1]}", user="ann", timeout="1s")
            own, text = pathlib.Path(f"{link}.password"), link.read_text(encoding="utf-8")
            own.symlink_to(secret)
            for file, consent in (secret, ""), (own, ""), (others, ""), (secret, self.link.read_text(encoding="utf-8")):
                secret.write_text(f"dummy\n{consent}", encoding="utf-8")
                link.write_text(f"{text}password-file: {file}\n", encoding="utf-8")
                self.assertIn("is not meant for these members", self.error_of(link, ETCDCTL_ENDPOINTS=ours))
            listener.setblocking(False)
            self.assertRaises(BlockingIOError, listener.accept)
        secret.write_text("dummy\n", encoding="utf-8")
        link = self.new_link(user="ann", password_file=secret)
        self.assertIn("put these endpoints into ETCDCTL_ENDPOINTS", self.error_of(link))
        self.assertEqual(shell(link, "select count(*) from sqlite_schema", ETCDCTL_ENDPOINTS=ours), "0")

    def test_a_refused_password_file_works_with_the_lines_that_the_refusal_names(self):
        for name in "shop.password", "ann.password", f"{self.link.name}.password":
            file = self.folder / name
            file.write_text("dummy\n", encoding="utf-8")
            link = self.new_link(user="ann", password_file=name)
            lines = re.search(r"add the lines `(.*?)` and `(.*?)` below the password", self.error_of(link)).groups()
            file.write_text("\n".join(("dummy", *lines)), encoding="utf-8")
            self.assertEqual(shell(link, "select count(*) from sqlite_schema"), "0")
        # Its name alone would make shop.password this link's own.
        with socket.create_server(("127.0.0.1", 0)) as listener:
            other = volumes.write_link(self.folder / "shop", "shop", [], user="ann", password_file="shop.password",
                                       endpoints=f"127.0.0.1:{listener.getsockname()[1]}", timeout="1s")
            self.assertIn("is not meant for these members", self.error_of(other))
            (self.folder / "shop.password").write_text("dummy\n", encoding="utf-8")
            self.assertIn("is not meant for these members", self.error_of(other, ETCDCTL_ENDPOINTS="127.0.0.1:1"))
            listener.setblocking(False)
            self.assertRaises(BlockingIOError, listener.accept)

    def test_a_link_that_cannot_be_written_only_reads(self):
        made = self.folder / "made.db"
        self.assertEqual(CLUSTER.cairn("volume", "link", "shop", made).returncode, 0)
        shell(made, "create table t as select 7 x")
        bound_by_modes = ["setpriv", "--bounding-set=-dac_override"] if os.geteuid() == 0 else []
        for link, left in (made, "1"), (self.link, "0"):
            link.chmod(0o444)
            script = 'sqlite3 "$0" "delete from t"; sqlite3 "$0" "select count(*) from t"'
            self.assertEqual(run(*bound_by_modes, "sh", "-c", script, link), left)

    def test_a_copy_is_refused_unless_it_is_deployed(self):
        def copy(original, name):
            (self.folder / name).parent.mkdir(parents=True, exist_ok=True)
            return pathlib.Path(shutil.copy(original, self.folder / name))
        made, plain = self.folder / "app.db", self.folder / "plain.db"
        self.assertEqual(CLUSTER.cairn("volume", "link", "shop", made).returncode, 0)
        plain.write_text(re.sub("# written-as.*", "", made.read_text()))  # by hand, or by release 0.5.0
        shell(plain, "create table t as select 7 x")
        for scratch in copy(made, "scratch.db"), copy(made, "away/app.bak"), copy(plain, "plain.bak"):
            for _ in range(2):
                refusal = self.error_of(scratch, "drop table t", CAIRN_SQLITE_LOG="")
                self.assertIn("is a copy of the link file", refusal)
            line = re.search("`(# written-as.*)`", refusal)[1]
            scratch.write_text(re.sub("# written-as.*", "", scratch.read_text()) + line)
            self.assertEqual(shell(scratch, "select x from t"), "7")
        for link in made, plain:
            (self.folder / f"alias-{link.name}").symlink_to(link)
            for name in copy(link, f"deployed/{link.name}"), self.folder / f"alias-{link.name}":
                shell(name, "update t set x = x + 1")
            self.assertIn("--at TIME", self.error_of(copy(link, f".snapshots/monday/{link.name}")))
        (self.folder / "away/app.db").symlink_to(copy(made, "store/1f3a-app"))  # as Nix deploys a file
        self.assertEqual(shell(self.folder / "away/app.db", "select x from t"), "11")
        with tempfile.TemporaryDirectory(dir="/tmp") as folder:
            trial = pathlib.Path(folder, "app.db")
            trial.write_text(re.sub("# written-as.*", "# written-as: /srv/app.db", made.read_text()))
            self.assertIn("is a copy of the link file /srv/app.db", self.error_of(trial))

    def test_errors_say_what_is_wrong(self):
        CLUSTER.create_store("keys")
        for link, text in ((self.new_link("absent"), "absent"), (self.new_link("keys"), "not a volume"),
                           (self.new_link(endpoints=f"127.0.0.1:{free_ports(1)[0]}", timeout="1s"),
                            "within 1000 ms.*Connection refused"),
                           (self.new_link(endpoints=f"127.0.0.1:{free_ports(1)[0]},unix://gone", timeout="1s"),
                            "(?=.*Connection refused)(?=.*gone)"),
                           (self.new_link(max_stale="soon"), "such as 5s"),
                           (self.new_link(user="ann", password_file="lost"), "password-file"),
                           (self.new_link(endpoints=CLUSTER.members[0].client, cacert="lost"), "cacert")):
            with self.subTest(text):
                self.assertRegex(self.error_of(link, CAIRN_SQLITE_LOG=""), f"cairn: .*{text}.*{link.name}.*anew")
        quiet = {"CAIRN_SQLITE_LOG": "0"}
        self.assertNotIn("cairn: ", self.error_of(link, **quiet))
        self.assertIn("cairn: ", shell(":memory:", ".log stderr", f"attach '{link}' as v", check=False, **quiet).stderr)

    def test_running_out_of_descriptors_is_an_error(self):
        shell(self.link, "create table t(x)")
        told = python("import resource\n"
                      "resource.setrlimit(resource.RLIMIT_NOFILE, (12, 12))\n"
                      "kept = []\n"
                      "try:\n"
                      "    while True: kept.append(sqlite3.connect(sys.argv[1], isolation_level=None))\n"
                      "except sqlite3.Error as error: print(error.sqlite_errorname)\n"
                      "kept[0].execute('insert into t values(1)')", self.link)
        self.assertEqual((told, shell(self.link, "select x from t")), ("SQLITE_CANTOPEN", "1"))


class Secure(unittest.TestCase):
    def test_a_link_with_a_password_gets_the_key_of_the_shell_only_if_it_must(self):
        for extra in [], ["--client-cert-optional"]:
            with SecureCluster(size=1, extra=["--bcrypt-cost=4", *extra]) as cluster:
                login, link = cluster.login, cluster.folder / "shop.db"
                run(BINARY, "volume", "create", "shop", "--closed", f"--link={link}", "--user=root:root",
                    f"--endpoints={cluster.members[0].client_url()}", "--command-timeout=60s",
                    environment={"ETCDCTL_CACERT": login.ca, "ETCDCTL_CERT": login.cert, "ETCDCTL_KEY": login.key})
                self.assertEqual("\nkey:" in link.read_text(encoding="utf-8"), not extra)
                shell(link, "create table t(x)")

    def test_tls_and_users(self):
        with SecureCluster(size=1) as cluster:
            member, login, folder = cluster.members[0], cluster.login, cluster.folder
            for user in "root", "ann":
                (folder / user).write_text(f"{user}\r\ncairn-volume shop\r\nendpoints: {member.client_url()}\r\n",
                                           encoding="utf-8")
            made = run_cairn("volume", "create", "shop", "--closed", f"--root-password-file={folder / 'root'}",
                             f"--endpoints={member.client_url()}", "--command-timeout=60s", *cluster.etcdctl_flags)
            self.assertEqual(made.returncode, 0, made.stderr)
            headers = {"cairn-store": "shop"}
            headers["Authorization"] = member.post("/v3/auth/authenticate", {"name": "root", "password": "root"},
                                                   headers)["token"]
            everything = {"permType": "READ", "key": "AA==", "range_end": "AA=="}
            for path, request in (("user/add", {"name": "ann", "password": "ann"}), ("role/add", {"name": "reader"}),
                                  ("role/grant", {"name": "reader", "perm": everything}),
                                  ("user/grant", {"user": "ann", "role": "reader"})):
                member.post(f"/v3/auth/{path}", request, headers)
            login.authority.sign("named", subject="/CN=root@shop")
            shutil.copytree(login.authority.folder, folder / "certificates")

            def link(certificate="client", **settings):
                """Through a symbolic link in another folder, with relative paths."""
                number = next(NUMBERS)
                real = volumes.write_link(folder / f"{number}.db", "shop", [member], cacert="certificates/ca.pem",
                                          cert=f"certificates/{certificate}.pem",
                                          key=f"certificates/{certificate}.key", **settings)
                (folder / f"certificates/{number}.db").symlink_to(real)
                return folder / f"certificates/{number}.db"
            shell(link(user="root", password_file="root"), "create table t(x)", ROWS.format(20, 100_000))
            shell(link("named"), "insert into t values(1)")
            reader = link(user="ann", password_file="ann")
            self.assertEqual(shell(reader, "select count(*) from t"), "21")
            for wrong, text in ((reader, "readonly database"), (link(), "give a user"),
                                (link(user="ann", password_file="root"), "cannot log in as ann")):
                self.assertIn(text, shell(wrong, "delete from t", check=False).stderr)
            with contextlib.closing(volumes.connect(reader)) as database:
                member.kill()
                member.start()  # which forgets its tokens
                self.assertEqual(one(database, "select count(*) from t"), 21)


if __name__ == "__main__":
    unittest.main(verbosity=2)
