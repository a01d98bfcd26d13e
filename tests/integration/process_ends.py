"""Fails a test if one of its processes ends without an order.

A cluster hides a crash well: the other members go on, and clients try again. So the harness judges every end. A test
orders one by sending a signal, or expects one by calling wait(). Neither excuses a crash.
"""

import atexit
import os
import signal
import subprocess
import sys
import time

ENDING = {signal.SIGKILL, signal.SIGTERM, signal.SIGINT}
CRASHES = {signal.SIGABRT, signal.SIGSEGV, signal.SIGBUS, signal.SIGILL, signal.SIGFPE, signal.SIGTRAP, signal.SIGSYS}
UNJUDGED = []
STARTED = set()  # the logs of all runs so far
LAST_FAULTS = {}  # times, by the folder of the affected process's log; see retries.py


class Run(subprocess.Popen):
    """One run of `owner`, a process that may be started several times."""

    def __init__(self, owner, command, **options):
        super().__init__(command, **options)
        self.owner = owner
        self.end_is_expected = None  # the first order or wait() decides
        UNJUDGED.append(self)
        if owner.log in STARTED or "--initial-cluster-state=existing" in command:
            self.note_fault()
        STARTED.add(owner.log)

    def note_fault(self):
        LAST_FAULTS[self.owner.log.parent] = time.monotonic()

    def send_signal(self, sig):
        if sig in ENDING and self.end_is_expected is None:
            self.end_is_expected = self.poll() is None
        self.note_fault()
        super().send_signal(sig)

    def wait(self, timeout=None):
        status = super().wait(timeout)
        if self.end_is_expected is None:
            self.end_is_expected = True
        return status

    def complaint(self):
        status = self.poll()
        if status is None or status in self.owner.usual_statuses or self.end_is_expected and -status not in CRASHES:
            return None
        how = f"by {signal.Signals(-status).name}" if status < 0 else f"with status {status}"
        return f"{self.owner.name} ended {how}, and the test had not ordered that\n{self.owner.log_end(40)}"


class Judged:
    """A base of local_cluster.Process's subclasses."""

    usual_statuses = ()  # with these it may end at any time

    def popen(self, command, **options):
        return Run(self, command, **options)


def kill_remaining(folder):
    """Kills the runs that have their logs in `folder`. They might end by themselves once it is deleted."""
    for run in list(UNJUDGED):
        if run.owner.log.is_relative_to(folder) and run.poll() is None:
            run.kill()
            run.wait()


def complaints(folder=None):
    """About the runs that have their logs in `folder`, or about all. Each is made once."""
    ended = [run for run in UNJUDGED
             if run.poll() is not None and (folder is None or run.owner.log.is_relative_to(folder))]
    for run in ended:
        UNJUDGED.remove(run)
    return "\n".join(filter(None, (run.complaint() for run in ended)))


@atexit.register
def judge_those_outside_of_clusters():
    if text := complaints():
        sys.stdout.flush()
        print(f"FAILED: {text}", file=sys.stderr, flush=True)
        os._exit(1)  # an exception would not change the exit status any more
