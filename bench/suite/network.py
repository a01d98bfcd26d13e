"""A private network for peers that refuse to talk to each other at 127.0.0.1."""

import contextlib
import ctypes
import os
import shutil
import subprocess
from typing import Iterator

from .errors import Skipped

ADDRESS = "192.0.2.1"  # of its loopback device, beside the usual one
SET_UP = f"ip link set lo up && ip address add {ADDRESS}/32 dev lo"
CLONE_NEWNET = 0x40000000


@contextlib.contextmanager
def own_network() -> Iterator[None]:
    """This thread is in it meanwhile. The programs that it starts stay there."""
    libc = ctypes.CDLL(None, use_errno=True)
    with open("/proc/thread-self/ns/net", "rb") as before:
        if not shutil.which("ip") or libc.unshare(CLONE_NEWNET) != 0:
            raise Skipped("it needs root and iproute2, for a network namespace")
        try:
            subprocess.run(["sh", "-c", SET_UP], check=True)
            yield
        finally:
            if libc.setns(before.fileno(), CLONE_NEWNET) != 0:
                raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))
