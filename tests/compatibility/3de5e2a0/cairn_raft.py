"""The ready node of cairn/raft.h for Python, by ctypes. Copy this file into your program."""

import ctypes
import dataclasses
import enum
import io
import itertools
import os
import traceback
from collections.abc import Callable
from ctypes import CFUNCTYPE, POINTER, c_char_p, c_int, c_int32, c_size_t, c_uint32, c_uint64, c_void_p
from typing import Any, BinaryIO, Protocol, runtime_checkable

try:
    _library = ctypes.CDLL("libcairn-c-tls.so.1")
except OSError:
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


class _Ended(OSError):
    """The node wants no more of a snapshot, and knows why."""


class StateMachine(Protocol):
    """Runs on the node's thread. An exception stops the node."""

    def apply(self, index: int, command: bytes) -> bytes:
        """Applies a committed command, and returns the answer for its proposer."""

    def snapshot(self) -> bytes:
        """Returns the whole state."""

    def restore(self, snapshot: bytes) -> None:
        """Replaces the whole state."""


@runtime_checkable
class StreamingStateMachine(Protocol):
    """For a large state, which is saved while commands go on."""

    def apply(self, index: int, command: bytes) -> bytes:
        """As above."""

    def freeze(self) -> Callable[[BinaryIO], object]:
        """Returns a function that writes the present state. It runs later, on another thread."""

    def load(self, file: BinaryIO) -> None:
        """Replaces the whole state."""


@dataclasses.dataclass
class Tls:
    cert_file: str
    key_file: str
    trusted_ca_file: str


@dataclasses.dataclass
class Info:
    leader: int  # 0: none is known
    voting: bool
    members: dict[int, str]
    lags: dict[int, int]  # at the leader: how many entries each follower lacks


class _Member(ctypes.Structure):
    _fields_ = [("id", c_uint64), ("address", c_char_p), ("voter", c_int32)]


class _Follower(ctypes.Structure):
    _fields_ = [("id", c_uint64), ("match_index", c_uint64), ("lag", c_uint64), ("connected", c_int32),
                ("needs_snapshot", c_int32)]


class _Call(ctypes.Structure):
    _fields_ = [("struct_size", c_size_t), ("client", c_uint64), ("number", c_uint64), ("timeout_ms", c_uint64)]


class _Info(ctypes.Structure):
    _fields_ = [("leader", c_uint64), ("term", c_uint64), ("commit_index", c_uint64), ("applied_index", c_uint64),
                ("snapshot_index", c_uint64), ("first_index", c_uint64), ("members", POINTER(_Member)),
                ("member_count", c_size_t), ("voting", c_int32), ("health", c_int32), ("error", c_char_p),
                ("followers", POINTER(_Follower)), ("follower_count", c_size_t)]


_Apply = CFUNCTYPE(c_int, c_void_p, c_uint64, c_void_p, c_size_t, c_void_p)
_Reader = CFUNCTYPE(c_int, c_void_p, c_void_p)
_Restore = CFUNCTYPE(c_int, c_void_p, c_void_p, c_size_t)
_Freeze = CFUNCTYPE(c_int, c_void_p, POINTER(c_size_t))
_Save = CFUNCTYPE(c_int, c_void_p, c_size_t, c_void_p)
_Release = CFUNCTYPE(None, c_void_p, c_size_t)
_Observer = CFUNCTYPE(None, c_void_p, POINTER(_Info))


class _Options(ctypes.Structure):
    _fields_ = [("struct_size", c_size_t), ("id", c_uint64), ("directory", c_char_p), ("members", POINTER(_Member)),
                ("member_count", c_size_t), ("context", c_void_p), ("apply", _Apply), ("snapshot", _Reader),
                ("restore", _Restore), ("on_change", c_void_p), ("listen", c_char_p), ("group", c_char_p),
                ("election_timeout_ms", c_uint32), ("request_timeout_ms", c_uint32), ("snapshot_after_bytes", c_uint64),
                ("freeze", _Freeze), ("save", _Save), ("release", _Release), ("load", _Reader), ("tls", c_void_p)]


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
_stream_write = _declare("stream_write", c_int, c_void_p, c_char_p, c_size_t)
_stream_read = _declare("stream_read", c_size_t, c_void_p, c_void_p, c_size_t)
_propose = _declare("node_propose_with", c_int32, c_void_p, POINTER(_Call), c_char_p, c_size_t, *3 * [c_void_p])
_read = _declare("node_read_with", c_int32, c_void_p, POINTER(_Call), _Reader, *3 * [c_void_p])
_read_stale = _declare("node_read_stale", c_int32, c_void_p, _Reader, c_void_p, c_void_p)
_new_client = _declare("node_new_client", c_int32, c_void_p, POINTER(c_uint64), c_void_p)
_take_snapshot = _declare("node_take_snapshot", c_int32, c_void_p, c_void_p)
_add_learner = _declare("node_add_learner", c_int32, c_void_p, c_uint64, c_char_p, c_void_p)
_promote = _declare("node_promote", c_int32, c_void_p, c_uint64, c_void_p)
_remove = _declare("node_remove", c_int32, c_void_p, c_uint64, c_void_p)
_change_address = _declare("node_change_address", c_int32, c_void_p, c_uint64, c_char_p, c_void_p)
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
    except _Ended:
        return 1
    except BaseException:
        traceback.print_exc()
        return 1


class _Stream(io.RawIOBase):
    def __init__(self, handle: int) -> None:
        self._handle = handle

    def readable(self) -> bool:
        return True

    def writable(self) -> bool:
        return True

    def readinto(self, buffer: Any) -> int:
        return int(_stream_read(self._handle, (ctypes.c_char * len(buffer)).from_buffer(buffer), len(buffer)))

    def write(self, data: Any) -> int:
        piece = bytes(data[:1 << 20])
        if _stream_write(self._handle, piece, len(piece)) != 0:
            raise _Ended("the disk has failed, or the node stops")
        return len(piece)


def _use_streams(options: _Options, machine: StreamingStateMachine) -> None:
    savers: dict[int, Callable[[BinaryIO], object]] = {}
    numbers = itertools.count(1)

    def freeze(frozen: Any) -> None:
        frozen[0] = next(numbers)
        savers[frozen[0]] = machine.freeze()

    def save(frozen: int, stream: int) -> None:
        with io.BufferedWriter(_Stream(stream)) as file:
            savers[frozen](file)

    def load(stream: int) -> None:
        with io.BufferedReader(_Stream(stream)) as file:
            machine.load(file)

    options.freeze = _Freeze(lambda _, frozen: _answer(None, freeze, frozen))
    options.save = _Save(lambda _, frozen, stream: _answer(None, save, frozen, stream))
    options.release = _Release(lambda _, frozen: savers.pop(frozen))
    options.load = _Reader(lambda _, stream: _answer(None, load, stream))


def _start_with_tls(options: _Options, node: c_void_p, tls: Tls) -> None:
    if not hasattr(_library, "cairn_tls_new"):
        raise Error(Outcome.INVALID, "TLS needs libcairn-c-tls.so.1 and OpenSSL 3: install them")
    new = _declare("tls_new", c_void_p, c_char_p, c_char_p, c_char_p)
    options.tls = new(*map(os.fsencode, dataclasses.astuple(tls)))
    try:
        _call(_start, options, node)
    finally:
        _declare("tls_free", None, c_void_p)(options.tls)


class Node:
    """Any thread may call it. Stop it before the interpreter ends, best by `with`."""

    def __init__(self, node_id: int, directory: str, members: dict[int, str],
                 machine: StateMachine | StreamingStateMachine, *, listen: str = "", group: str = "",
                 election_timeout_ms: int = 0, request_timeout_ms: int = 0, snapshot_after_bytes: int = 0,
                 tls: Tls | None = None) -> None:
        self._node = c_void_p()
        listed = (_Member * len(members))(*(_Member(i, address.encode()) for i, address in members.items()))
        # The options keep the callbacks alive.
        options = self._options = _Options(
            ctypes.sizeof(_Options), node_id, os.fsencode(directory), listed, len(listed), None,
            _Apply(lambda _, index, data, size, to: _answer(to, machine.apply, index, ctypes.string_at(data, size))),
            listen=listen.encode(), group=group.encode(), election_timeout_ms=election_timeout_ms,
            request_timeout_ms=request_timeout_ms, snapshot_after_bytes=snapshot_after_bytes)
        if isinstance(machine, StreamingStateMachine):
            _use_streams(options, machine)
        else:
            snapshot, restore = machine.snapshot, machine.restore
            options.snapshot = _Reader(lambda _, to: _answer(to, snapshot))
            options.restore = _Restore(lambda _, data, size: _answer(None, restore, ctypes.string_at(data, size)))
        if tls is None:
            _call(_start, options, self._node)
        else:
            _start_with_tls(options, self._node, tls)

    def __enter__(self) -> "Node":
        return self

    def __exit__(self, *_: object) -> None:
        self.stop()

    def __del__(self, free: Any = _free) -> None:
        free(getattr(self, "_node", None))

    def stop(self) -> None:
        _stop(self._node)

    def propose(self, command: bytes, *, client: int = 0, number: int = 0, timeout_ms: int = 0) -> bytes:
        """A command that is repeated with the same `client` and `number` is applied once."""
        call = _Call(ctypes.sizeof(_Call), client, number, timeout_ms)
        return _call(_propose, self._node, call, command, len(command), None, None)

    def read(self, reader: Callable[[], bytes], *, timeout_ms: int = 0) -> bytes:
        """A linearizable read. `reader` runs on the node's thread."""
        call = _Call(ctypes.sizeof(_Call), timeout_ms=timeout_ms)
        return _call(_read, self._node, call, _Reader(lambda _, to: _answer(to, reader)), None, None)

    def read_stale(self, reader: Callable[[], bytes]) -> bytes:
        """Reads the present state, however old. It needs no other node."""
        return _call(_read_stale, self._node, _Reader(lambda _, to: _answer(to, reader)), None)

    def new_client(self) -> int:
        client = c_uint64()
        _call(_new_client, self._node, client)
        return client.value

    def take_snapshot(self) -> None:
        _call(_take_snapshot, self._node)

    def add_learner(self, node_id: int, address: str) -> None:
        _call(_add_learner, self._node, node_id, address.encode())

    def promote(self, node_id: int) -> None:
        _call(_promote, self._node, node_id)

    def remove(self, node_id: int) -> None:
        _call(_remove, self._node, node_id)

    def change_address(self, node_id: int, address: str) -> None:
        _call(_change_address, self._node, node_id, address.encode())

    def transfer_leadership(self, node_id: int = 0) -> None:
        _call(_transfer, self._node, node_id)

    def info(self) -> Info:
        found = []

        def note(_: None, pointer: Any) -> None:
            info = pointer.contents
            members = {member.id: member.address.decode() for member in info.members[:info.member_count]}
            lags = {follower.id: follower.lag for follower in info.followers[:info.follower_count]}
            found.append(Info(info.leader, bool(info.voting), members, lags))

        _inspect(self._node, _Observer(note), None)
        return found[0]
