#!/usr/bin/env python3
"""Three ready nodes in one process keep a dictionary. The leader loses its disk, and gets the state back.

usage: three_nodes.py 127.0.0.1:7001 127.0.0.1:7002 127.0.0.1:7003
"""

import contextlib
import json
import sys
import tempfile
from collections.abc import Callable

from cairn_raft import Error, Node, Outcome


class Dictionary:
    def __init__(self) -> None:
        self.items: dict[str, int] = {}

    def apply(self, index: int, command: bytes) -> bytes:
        self.items.update(json.loads(command))
        return b""

    def snapshot(self) -> bytes:
        return json.dumps(self.items, sort_keys=True).encode()

    def restore(self, snapshot: bytes) -> None:
        self.items = json.loads(snapshot)


def insist(call: Callable[[], bytes]) -> bytes:
    """Tries again. After UNKNOWN that is safe only because each key here gets one value."""
    while True:
        try:
            return call()
        except Error as error:
            if error.outcome not in (Outcome.UNAVAILABLE, Outcome.UNKNOWN):
                raise


def main(members: dict[int, str], cleanup: contextlib.ExitStack) -> None:
    nodes = {}
    states = {}

    def start_empty(i: int) -> None:
        directory = cleanup.enter_context(tempfile.TemporaryDirectory())
        states[i] = Dictionary()
        nodes[i] = cleanup.enter_context(Node(i, directory, members, states[i], snapshot_after_bytes=100))

    for i in members:
        start_empty(i)
    # Only when all three vote can the group spare one.
    leader = 0
    while leader == 0 or not all(node.info().voting for node in nodes.values()):
        insist(lambda: nodes[1].propose(b'{"before": 1}'))
        leader = nodes[1].info().leader

    print("the leader stops, and loses its disk")
    nodes[leader].stop()
    insist(lambda: nodes[leader % 3 + 1].propose(b'{"meanwhile": 2}'))
    start_empty(leader)
    for i in members:
        print(f"node {i} reads", insist(lambda: nodes[i].read(states[i].snapshot)).decode())


if __name__ == "__main__":
    if len(sys.argv) != 4:
        sys.exit(__doc__)
    with contextlib.ExitStack() as stack:
        main(dict(enumerate(sys.argv[1:], start=1)), stack)
