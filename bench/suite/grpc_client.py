"""A small gRPC client for asyncio, whose user decides when a stream or a connection is read.

Libraries read ahead, reconnect and retry, which hides what a server does under pressure. This client does not decode
HPACK, so its user judges a call by the messages.
"""

import asyncio
import re
import struct
from typing import Iterator, cast

DATA, HEADERS, RST_STREAM, SETTINGS, PING, WINDOW_UPDATE = 0, 1, 3, 4, 6, 8
END_STREAM = ACK = 1
END_HEADERS = 4
HEADER_TABLE_SIZE, INITIAL_WINDOW_SIZE = 1, 4
CANCEL = 8
FRAME_HEAD = struct.Struct(">IBI")  # the length with the type, the flags, and the stream
FRAME_BYTES = 16384
FIRST_WINDOW = 65535
READING_WINDOW = 1 << 20  # a stream gets this in addition when its user begins to read


class Ended(Exception):
    """The call has no further message. The text says what is known of the cause."""


def varint(number: int) -> bytes:
    out = bytearray()
    while number > 127:
        out.append(number & 127 | 128)
        number >>= 7
    return bytes([*out, number])


def field(number: int, value: int | bytes) -> bytes:
    """A field of a protobuf message: a number, or bytes."""
    if isinstance(value, int):
        return varint(number << 3) + varint(value)
    return varint(number << 3 | 2) + varint(len(value)) + value


def read_varint(data: bytes, at: int) -> tuple[int, int]:
    """The number, and the position behind it."""
    value = shift = 0
    while data[at] > 127:
        value, shift, at = value | (data[at] & 127) << shift, shift + 7, at + 1
    return value | data[at] << shift, at + 1


def find(message: bytes, number: int) -> Iterator[tuple[int, int]]:
    """For each field of this number: its value or length, and the position behind that."""
    at = 0
    while at < len(message):
        key, at = read_varint(message, at)
        value, at = read_varint(message, at)
        if key >> 3 == number:
            yield value, at
        if key & 7 == 2:
            at += value


def integer(message: bytes, number: int) -> int:
    return next(find(message, number), (0, 0))[0]


def parts(message: bytes, number: int) -> list[bytes]:
    return [message[at:at + length] for length, at in find(message, number)]


def frame(kind: int, flags: int, stream: int, payload: bytes = b"") -> bytes:
    return FRAME_HEAD.pack(len(payload) << 8 | kind, flags, stream) + payload


def window_update(stream: int, more: int) -> bytes:
    return frame(WINDOW_UPDATE, 0, stream, struct.pack(">I", more))


def greeting(stream_window: int) -> bytes:
    settings = struct.pack(">HIHI", HEADER_TABLE_SIZE, 0, INITIAL_WINDOW_SIZE, stream_window)
    return b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + frame(SETTINGS, 0, 0, settings) + window_update(0, 1 << 30)


def head(stream: int, path: str, store: str = "") -> bytes:
    fields = {":method": "POST", ":scheme": "http", ":path": path, ":authority": "x",
              "content-type": "application/grpc", "te": "trailers", **({"cairn-store": store} if store else {})}
    # HPACK: literals without indexing.
    block = b"".join(b"\0" + bytes([len(n)]) + n.encode() + bytes([len(v)]) + v.encode() for n, v in fields.items())
    return frame(HEADERS, END_HEADERS, stream, block)


def prefixed(message: bytes) -> bytes:
    return struct.pack(">BI", 0, len(message)) + message


class Stream:
    """One call. As in Go's client, the server gets window for it only while its user waits for a message."""

    def __init__(self, channel: "Channel", number: int) -> None:
        self.channel, self.number = channel, number
        self.unsent, self.last = bytearray(), False
        self.credit = 0  # for sending, beyond the server's initial window
        self.received, self.owed_window = bytearray(), READING_WINDOW
        self.changed = asyncio.Event()
        self.why_ended = channel.why_ended

    def send(self, message: bytes, last: bool = False) -> None:
        self.unsent += prefixed(message)
        self.last = last
        self.channel.flush()

    def open_window(self) -> None:
        if self.owed_window >= READING_WINDOW // 4:
            self.channel.write(window_update(self.number, self.owed_window))
            self.owed_window = 0

    async def receive(self) -> bytes:
        while len(self.received) < (end := 5 + int.from_bytes(self.received[1:5], "big")):
            if self.why_ended:
                raise Ended(self.why_ended)
            self.open_window()
            self.changed.clear()
            await self.changed.wait()
        message = bytes(memoryview(self.received)[5:end])
        del self.received[:end]
        return message

    def end(self, why: str) -> None:
        self.why_ended = why
        self.channel.streams.pop(self.number, None)
        self.changed.set()

    def cancel(self) -> None:
        if not self.why_ended:
            self.channel.write(frame(RST_STREAM, 0, self.number, struct.pack(">I", CANCEL)))
            self.end("cancelled")


class Channel(asyncio.Protocol):
    """One connection. Its own window never holds the server back."""

    transport: asyncio.Transport

    def __init__(self, store: str) -> None:
        self.store, self.why_ended, self.next_number = store, "", 1
        self.streams: dict[int, Stream] = {}
        self.window = self.stream_window = FIRST_WINDOW  # for sending
        self.partial, self.owed_window = b"", 0

    def start(self, path: str, message: bytes, last: bool = True) -> Stream:
        stream = self.streams[self.next_number] = Stream(self, self.next_number)
        self.next_number += 2
        self.write(head(stream.number, path, self.store))
        stream.send(message, last)
        return stream

    def write(self, data: bytes) -> None:
        if not self.transport.is_closing():
            self.transport.write(data)

    def flush(self) -> None:
        for each in self.streams.values():
            while each.unsent and (room := min(FRAME_BYTES, self.window, self.stream_window + each.credit)) > 0:
                piece = bytes(each.unsent[:room])
                del each.unsent[:room]
                self.window -= len(piece)
                each.credit -= len(piece)
                self.write(frame(DATA, END_STREAM if each.last and not each.unsent else 0, each.number, piece))

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self.transport = cast(asyncio.Transport, transport)
        self.write(greeting(FIRST_WINDOW))

    def connection_lost(self, exc: Exception | None) -> None:
        self.why_ended = "the connection was closed"
        for stream in list(self.streams.values()):
            stream.end(self.why_ended)

    def data_received(self, data: bytes) -> None:
        rest = memoryview(self.partial + data)
        while len(rest) >= FRAME_HEAD.size:
            length_and_kind, flags, number = FRAME_HEAD.unpack_from(rest)
            if len(rest) < (end := FRAME_HEAD.size + (length_and_kind >> 8)):
                break
            self.on_frame(length_and_kind & 255, flags, number, rest[FRAME_HEAD.size:end])
            rest = rest[end:]
        self.partial = bytes(rest)
        if self.owed_window >= READING_WINDOW:
            self.write(window_update(0, self.owed_window))
            self.owed_window = 0
        self.flush()

    def on_frame(self, kind: int, flags: int, number: int, payload: memoryview) -> None:
        stream = self.streams.get(number)
        if kind == DATA:
            self.owed_window += len(payload)
            if stream:
                stream.received += payload
                stream.owed_window += len(payload)
                stream.changed.set()
        elif kind == HEADERS and flags & END_STREAM and stream:
            stream.end("a status: " + b" ".join(re.findall(rb"[ -~]{20,}", payload)).decode())
        elif kind == RST_STREAM and stream:
            stream.end(f"RST_STREAM with code {int.from_bytes(payload, 'big')}")
        elif kind == SETTINGS and not flags & ACK:
            settings = {name: value for name, value in struct.iter_unpack(">HI", payload)}
            self.stream_window = settings.get(INITIAL_WINDOW_SIZE, self.stream_window)
            self.write(frame(SETTINGS, ACK, 0))
        elif kind == PING and not flags & ACK:
            self.write(frame(PING, ACK, 0, bytes(payload)))
        elif kind == WINDOW_UPDATE and number == 0:
            self.window += int.from_bytes(payload, "big")
        elif kind == WINDOW_UPDATE and stream:
            stream.credit += int.from_bytes(payload, "big")


async def connect(address: str, store: str = "") -> Channel:
    host, port = address.split(":")
    return (await asyncio.get_running_loop().create_connection(lambda: Channel(store), host, int(port)))[1]
