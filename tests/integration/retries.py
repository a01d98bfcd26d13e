"""Decides whether a test may try a request again, and counts the retries for which it has injected no fault.

A retry can hide a bug: a sound cluster that refuses every tenth put would pass. But a starved machine causes elections
too, so such a retry does not fail the test. `./x test` counts it at its end, and `./x release` allows none.

The faults are signals, restarts and changes of members. The first start of a cluster is not one.
"""

import atexit
import re
import sys
import time

import process_ends

# Errors that go away once a leader is known, and has heard from the others.
TEMPORARY = ("leader changed", "no leader", "timed out", "deadline exceeded", "connection refused", "Unavailable",
             "EOF", "too many requests", "unhealthy cluster", "not enough started", "cannot change now",
             "has not reached the store")
# A request that met the fault can take etcdctl's timeout of 20 s to fail.
AFTERMATH_S = 25
UNEXPLAINED = []


def follows_a_fault():
    # A fault ends with its cluster's folder. Otherwise the kills at the end of one test would excuse the next test.
    return any(time.monotonic() - when <= AFTERMATH_S and folder.exists()
               for folder, when in process_ends.LAST_FAULTS.copy().items())


def count(error):
    """The caller is going to try again after this error."""
    if not follows_a_fault():
        UNEXPLAINED.append(str(error).strip())


def wanted(result):
    """Whether the command has failed with a temporary error."""
    # A refused change counts too: as in etcd, members refuse one until they have been connected for a while.
    if re.search(r" member (add|remove|promote|update) ", " ".join(map(str, result.args))):
        for run in list(process_ends.UNJUDGED):
            run.note_fault()
    text = result.stdout + result.stderr
    temporary = result.returncode != 0 and any(error in text for error in TEMPORARY)
    if temporary:
        count(text)
    return temporary


@atexit.register
def report():
    if UNEXPLAINED:
        print(f"{len(UNEXPLAINED)} retries without a fault:", *UNEXPLAINED[:10], sep="\n  ", file=sys.stderr)
