"""Tells a stall of the disk itself from one of the members."""

import os
import pathlib
import tempfile
import threading
import time
from typing import Self

BETWEEN_SYNCS_S = 0.25


class DiskProbe(threading.Thread):
    """Overwrites and syncs one block of a file of its own, while it is entered."""

    def __init__(self, folder: pathlib.Path) -> None:
        super().__init__()
        self.folder, self.ending = folder, threading.Event()
        self.slowest_s = 0.0

    def __enter__(self) -> Self:
        self.start()
        return self

    def __exit__(self, *_: object) -> None:
        self.ending.set()
        self.join()

    def run(self) -> None:
        # Short measurements end before the first sync, so the probe does not disturb them.
        if self.ending.wait(4 * BETWEEN_SYNCS_S):
            return
        with tempfile.TemporaryFile(dir=self.folder) as file:
            while not self.ending.wait(BETWEEN_SYNCS_S):
                began = time.monotonic()
                os.pwrite(file.fileno(), bytes(4096), 0)
                os.fdatasync(file.fileno())
                self.slowest_s = max(self.slowest_s, time.monotonic() - began)
