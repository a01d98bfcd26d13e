"""The ready node of cairn/raft.h for Python, by ctypes. Copy this file into your program."""

import ctypes
import dataclasses
import enum
import os
import traceback
from collections.abc import Callable
from ctypes import CFUNCTYPE, POINTER, c_char_p, c_int, c_int32, c_size_t, c_uint32, c_uint64, c_void_p
from typing import Any, Protocol

_library = ctypes.CDLL("libcairn-c.so.1")


class Outcome(enum.IntEnum):
    OK = 0
    UNKNOWN = 1  # the only failure after which the call may still take effect
    UNAVAILABLE = 2
    BUSY = 3
    REFUSED = 4
    INVALID = 5
    STOPPED = 6
    DAMAGED = 7
    FAILED = 8


class Error(Exception):
    def __init__(self, outcome: Outcome, message: str) -> None:
        super().__init__(message)
        self.outcome = outcome


class StateMachine(Protocol):
    """Runs on the node's thread. An exception stops the node."""

    def apply(self, index: int, command: bytes) -> bytes:
        """Applies a committed command, and returns the answer for its proposer."""

    def snapshot(self) -> bytes:
        """Returns the whole state."""

    def restore(self, snapshot: bytes) -> None:
        """Replaces the whole state."""


@dataclasses.dataclass
class Info:
    leader: int  # 0: none is known
    voting: bool
    members: dict[int, str]


class _Member(ctypes.Structure):
    _fields_ = [("id", c_uint64), ("address", c_char_p), ("voter", c_int32)]


class _Info(ctypes.Structure):
    _fields_ = [("leader", c_uint64), ("term", c_uint64), ("commit_index", c_uint64), ("applied_index", c_uint64),
                ("snapshot_index", c_uint64), ("first_index", c_uint64), ("members", POINTER(_Member)),
                ("member_count", c_size_t), ("voting", c_int32), ("health", c_int32), ("error", c_char_p)]


_Apply = CFUNCTYPE(c_int, c_void_p, c_uint64, c_void_p, c_size_t, c_void_p)
_Reader = CFUNCTYPE(c_int, c_void_p, c_void_p)
_Restore = CFUNCTYPE(c_int, c_void_p, c_void_p, c_size_t)
_Observer = CFUNCTYPE(None, c_void_p, POINTER(_Info))


class _Options(ctypes.Structure):
    _fields_ = [("struct_size", c_size_t), ("id", c_uint64), ("directory", c_char_p), ("members", POINTER(_Member)),
                ("member_count", c_size_t), ("context", c_void_p), ("apply", _Apply), ("snapshot", _Reader),
                ("restore", _Restore), ("on_change", c_void_p), ("listen", c_char_p), ("group", c_char_p),
                ("election_timeout_ms", c_uint32), ("request_timeout_ms", c_uint32), ("snapshot_after_bytes", c_uint64)]


def _declare(name: str, result: Any, *arguments: Any) -> Any:
    return CFUNCTYPE(result, *arguments)(("cairn_" + name, _library))


_buffer_new = _declare("buffer_new", c_void_p)
_buffer_free = _declare("buffer_free", None, c_void_p)
_buffer_append = _declare("buffer_append", None, c_void_p, c_char_p, c_size_t)
_buffer_data = _declare("buffer_data", c_void_p, c_void_p)
_buffer_size = _declare("buffer_size", c_size_t, c_void_p)
_start = _declare("node_start", c_int32, POINTER(_Options), POINTER(c_void_p), c_void_p)
_stop = _declare("node_stop", None, c_void_p)
_free = _declare("node_free", None, c_void_p)
_propose = _declare("node_propose", c_int32, c_void_p, c_char_p, c_size_t, c_void_p)
_read = _declare("node_read", c_int32, c_void_p, _Reader, c_void_p, c_void_p)
_add_learner = _declare("node_add_learner", c_int32, c_void_p, c_uint64, c_char_p, c_void_p)
_promote = _declare("node_promote", c_int32, c_void_p, c_uint64, c_void_p)
_remove = _declare("node_remove", c_int32, c_void_p, c_uint64, c_void_p)
_transfer = _declare("node_transfer_leadership", c_int32, c_void_p, c_uint64, c_void_p)
_inspect = _declare("node_inspect", None, c_void_p, _Observer, c_void_p)


def _call(function: Any, *arguments: Any) -> bytes:
    out = _buffer_new()
    try:
        outcome = Outcome(function(*arguments, out))
        answer = ctypes.string_at(_buffer_data(out), _buffer_size(out))
    finally:
        _buffer_free(out)
    if outcome != Outcome.OK:
        raise Error(outcome, answer.decode(errors="replace"))
    return answer


def _answer(buffer: int | None, function: Callable[..., Any], *arguments: Any) -> int:
    """ctypes would swallow an exception, and the node would go on with a wrong state."""
    try:
        answer = function(*arguments)
        if buffer is not None:
            _buffer_append(buffer, answer, len(answer))
        return 0
    except BaseException:
        traceback.print_exc()
        return 1


class Node:
    """Any thread may call it. Stop it before the interpreter ends, best by `with`."""

    def __init__(self, node_id: int, directory: str, members: dict[int, str], machine: StateMachine, *,
                 listen: str = "", group: str = "", election_timeout_ms: int = 0, request_timeout_ms: int = 0,
                 snapshot_after_bytes: int = 0) -> None:
        self._node = c_void_p()
        listed = (_Member * len(members))(*(_Member(i, address.encode()) for i, address in members.items()))
        # The options keep the callbacks alive.
        self._options = _Options(
            ctypes.sizeof(_Options), node_id, os.fsencode(directory), listed, len(listed), None,
            _Apply(lambda _, index, data, size, to: _answer(to, machine.apply, index, ctypes.string_at(data, size))),
            _Reader(lambda _, to: _answer(to, machine.snapshot)),
            _Restore(lambda _, data, size: _answer(None, machine.restore, ctypes.string_at(data, size))),
            None, listen.encode(), group.encode(), election_timeout_ms, request_timeout_ms, snapshot_after_bytes)
        _call(_start, self._options, self._node)

    def __enter__(self) -> "Node":
        return self

    def __exit__(self, *_: object) -> None:
        self.stop()

    def __del__(self, free: Any = _free) -> None:
        free(getattr(self, "_node", None))

    def stop(self) -> None:
        _stop(self._node)

    def propose(self, command: bytes) -> bytes:
        return _call(_propose, self._node, command, len(command))

    def read(self, reader: Callable[[], bytes]) -> bytes:
        """A linearizable read. `reader` runs on the node's thread."""
        return _call(_read, self._node, _Reader(lambda _, to: _answer(to, reader)), None)

    def add_learner(self, node_id: int, address: str) -> None:
        _call(_add_learner, self._node, node_id, address.encode())

    def promote(self, node_id: int) -> None:
        _call(_promote, self._node, node_id)

    def remove(self, node_id: int) -> None:
        _call(_remove, self._node, node_id)

    def transfer_leadership(self, node_id: int = 0) -> None:
        _call(_transfer, self._node, node_id)

    def info(self) -> Info:
        found = []

        def note(_: None, pointer: Any) -> None:
            info = pointer.contents
            members = {member.id: member.address.decode() for member in info.members[:info.member_count]}
            found.append(Info(info.leader, bool(info.voting), members))

        _inspect(self._node, _Observer(note), None)
        return found[0]
