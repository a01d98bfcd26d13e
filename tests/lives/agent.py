"""A program that uses mounts and volumes for the runner, which sends it pickled calls.

The runner cannot open files on a mount itself. Each new child would close them, and so hang while the cluster is down.
A process of its own can also load another release's SQLite library.
"""

import concurrent.futures
import contextlib
import functools
import os
import pickle
import sqlite3
import sys
import threading
import time

FOLLOWERS = 3


@contextlib.contextmanager
def opened(path, flags):
    descriptor = os.open(path, flags, 0o644)
    try:
        yield descriptor
    finally:
        os.close(descriptor)


def read_file(path):
    with contextlib.suppress(FileNotFoundError), open(path, "rb") as file:
        os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)  # the kernel's cache would hide lost bytes
        return file.read()
    return None


def follow(path, over):
    """What `tail -f` prints."""
    with open(path, "rb", buffering=0) as file:
        pieces = []
        while not over.wait(0.0003):
            pieces.append(file.read(1 << 16))
        return b"".join(pieces) + file.readall()


def append_followed(path, data):
    """Appends in small pieces, beside readers. Returns what each has seen."""
    over, size = threading.Event(), len(data) // 20 + 1
    with open(path, "ab") as file, concurrent.futures.ThreadPoolExecutor(FOLLOWERS) as pool:
        followers = [pool.submit(follow, path, over) for _ in range(FOLLOWERS)]
        try:
            for at in range(0, len(data), size):
                file.write(data[at:at + size])
                file.flush()
                time.sleep(0.0003)
        finally:
            over.set()
        return [follower.result() for follower in followers]


def replace_file(path, draft, data, followed):
    """Returns what readers of the draft have seen."""
    seen = []
    if followed:
        seen = append_followed(draft, data)
    else:
        with open(draft, "wb") as file:
            file.write(data)
    os.rename(draft, path)
    sync_folder_of(path)
    return seen


def remove_file(path):
    with contextlib.suppress(FileNotFoundError):
        os.unlink(path)
    sync_folder_of(path)


def sync_folder_of(path):
    with opened(os.path.dirname(path), os.O_RDONLY) as folder:
        os.fsync(folder)


@functools.cache
def database(link):
    return sqlite3.connect(link, timeout=30, isolation_level=None)


def sql(link, statement, *values):
    return database(link).execute(statement, values).fetchall()


def main():
    calls = {call.__name__: call for call in (read_file, replace_file, remove_file, sql)}
    while sys.stdin.buffer.peek(1):
        name, arguments = pickle.load(sys.stdin.buffer)
        try:
            answer = calls[name](*arguments)
        except (OSError, sqlite3.Error) as error:
            answer = OSError(f"{getattr(error, 'sqlite_errorname', name)}: {error}")
        pickle.dump(answer, sys.stdout.buffer)
        sys.stdout.buffer.flush()


if __name__ == "__main__":
    main()
