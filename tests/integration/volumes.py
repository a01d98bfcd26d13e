"""Volumes for the tests in this folder. `./x test` builds their library, cairn-sqlite, beside the binary."""

import os
import pathlib
import sqlite3
import subprocess
import sys

from cluster import BINARY, PATIENCE_S, ROOT, Lines
from production import credentials

# A build with sanitizers has none, because ordinary programs could not load it.
BESIDE = BINARY.resolve().parent / "libcairn-sqlite.so"
LIBRARY = BESIDE if BESIDE.exists() else ROOT / "build/release" / BESIDE.name


def require_library():
    if not LIBRARY.exists():
        raise AssertionError(f"{LIBRARY} is missing: build it with ./x build")


def environment(**more):
    """For a program that knows nothing of volumes. The library tells its errors on the standard error."""
    require_library()
    return {"PATH": os.environ["PATH"], "LD_PRELOAD": str(LIBRARY), "CAIRN_SQLITE_LOG": "1", **more}


def create(cluster, name, *flags):
    """Makes a volume, and returns the path of a link to it."""
    cluster.ensure_created("volume", name, *flags)
    return write_link(cluster.folder / f"{name}.db", name, cluster.members)


def write_link(path, name, members, **settings):
    """A link that tries these members in this order. In `settings`, max_stale stands for max-stale."""
    endpoints = ",".join(m.client_url() for m in members)
    settings = {"endpoints": endpoints, "timeout": f"{PATIENCE_S}s", **credentials(endpoints), **settings}
    lines = [f"cairn-volume {name}", *(f"{key.replace('_', '-')}: {value}" for key, value in settings.items())]
    lines.append(f"# written-as: {path}")
    pathlib.Path(path).write_text("\n".join(lines) + "\n", encoding="utf-8")
    return pathlib.Path(path)


def connect(link, timeout=PATIENCE_S, **options):
    """A connection of this process, which commits each statement outside BEGIN and COMMIT."""
    require_library()
    loader = sqlite3.connect(":memory:")
    loader.enable_load_extension(True)
    loader.load_extension(str(LIBRARY))
    loader.close()
    return sqlite3.connect(link, timeout=timeout, isolation_level=None, **options)


def one(database, sql, *values):
    """The first value of the answer. None if there is no row."""
    rows = database.execute(sql, values).fetchall()
    return rows[0][0] if rows else None


def stats(database):
    """The counters of the connection's session."""
    return {key: int(value) for key, value in (word.split("=") for word in one(database, "pragma cairn_stats").split())}


def shell(link, *commands, check=True, timeout_s=2 * PATIENCE_S, **variables):
    """Runs Debian's sqlite3. Returns its output, or without `check` the finished process."""
    done = subprocess.run(["sqlite3", "-bail", "-cmd", f".timeout {PATIENCE_S * 1000:.0f}", str(link), *commands],
                          stdin=subprocess.DEVNULL, capture_output=True, text=True, env=environment(**variables),
                          timeout=timeout_s, check=False)
    if check and done.returncode != 0:
        raise AssertionError(f"sqlite3 {link} {commands} failed: {done.stdout}{done.stderr}")
    return done.stdout.removesuffix("\n") if check else done


def start_python(code, *arguments):
    """A Python program with the library, as a context. Its output is not buffered."""
    return Lines([sys.executable, "-uB", "-c", code, *map(str, arguments)], environment())
