"""Debian's libnfs, an NFS client that needs no kernel. With NFSv3 it reconnects, and sends its calls again."""

import contextlib
import ctypes
import os
import socket
import stat
import struct
from ctypes import POINTER, byref, c_char_p, c_int, c_uint32, c_uint64, c_void_p

PROGRAM, COMMIT = 100003, 21
TRY_LOCK = 1
OWN_PORTS = iter(range(200, 400))  # privileged, and below those that libnfs takes


class Entry(ctypes.Structure):
    """The beginning of a struct nfsdirent."""
    _fields_ = [("next", c_void_p), ("name", c_char_p), ("inode", c_uint64), ("type", c_uint32), ("mode", c_uint32),
                ("size", c_uint64)]


class Handle(ctypes.Structure):
    _fields_ = [("length", c_int), ("bytes", c_void_p)]


class Client:
    def __init__(self, address, share, version=3, uid=1000):
        self.library = ctypes.CDLL("libnfs.so")
        for name, result in (("init_context", c_void_p), ("get_error", c_char_p), ("readdir", POINTER(Entry)),
                             ("get_fh", POINTER(Handle))):
            getattr(self.library, f"nfs_{name}").restype = result
        # Release 6 has changed the order of the arguments of reads and writes.
        self.is_new = hasattr(self.library, "nfs_set_retrans")
        self.address, self.context = address, c_void_p(self.library.nfs_init_context())
        for setting, value in ("version", version), ("uid", uid), ("gid", uid), ("dircache", 0), ("autoreconnect", -1):
            getattr(self.library, f"nfs_set_{setting}")(self.context, value)
        self.call("mount", address, f"/{share}")

    def call(self, name, *arguments):
        words = [word.encode() if isinstance(word, str) else word for word in arguments]
        result = getattr(self.library, f"nfs_{name}")(self.context, *words)
        if result < 0:
            raise OSError(-result, f"{name}{arguments[:2]}: {self.library.nfs_get_error(self.context)}")
        return result

    def move_bytes(self, name, file, buffer, count, offset):
        count, offset = c_uint64(count), c_uint64(offset)
        return self.call(name, file, *((buffer, count, offset) if self.is_new else (offset, count, buffer)))

    @contextlib.contextmanager
    def opened(self, path, flags=os.O_RDONLY):
        file = c_void_p()
        self.call("open2", path, flags, 0o644, byref(file))
        yield file
        self.call("close", file)

    def write(self, path, data, file_sync=False):
        """The data is stable afterwards: by FILE_SYNC, or else by COMMIT."""
        with self.opened(path, os.O_CREAT | os.O_WRONLY | (os.O_SYNC if file_sync else 0)) as file:
            self.write_at(file, data, 0)
            if not file_sync:
                self.call("fsync", file)

    def write_at(self, file, data, offset):
        assert self.move_bytes("pwrite", file, data, len(data), offset) == len(data)

    def read_all(self, file):
        buffer, data = ctypes.create_string_buffer(1 << 18), b""
        while count := self.move_bytes("pread", file, buffer, len(buffer), len(data)):
            data += buffer.raw[:count]
        return data

    def read(self, path):
        with self.opened(path) as file:
            return self.read_all(file)

    def list(self, path):
        """Pairs of a name, and whether it is a folder."""
        folder, found = c_void_p(), []
        self.call("opendir", path, byref(folder))
        while entry := self.library.nfs_readdir(self.context, folder):
            if entry[0].name not in (b".", b".."):
                found.append((entry[0].name.decode(), stat.S_ISDIR(entry[0].mode)))
        self.library.nfs_closedir(self.context, folder)
        return sorted(found)

    def tree(self, path):
        """The bytes of all files, and None for each folder, by their paths."""
        found = {path: None}
        for name, is_folder in self.list(path):
            found |= self.tree(f"{path}/{name}") if is_folder else {f"{path}/{name}": self.read(f"{path}/{name}")}
        return found

    def lock(self, path):
        """Locks the first byte, with NFSv4. The file stays open, because libnfs 4 cannot close it afterwards."""
        file = c_void_p()
        self.call("open", path, os.O_RDWR, byref(file))
        self.call("lockf", file, TRY_LOCK, c_uint64(1))

    def write_verifier(self, file):
        """libnfs does not tell it, so this sends a COMMIT of NFSv3 on a connection of its own."""
        handle = self.library.nfs_get_fh(file)[0]
        user = struct.pack("!7I", 1, 20, 0, 0, 1000, 1000, 0)
        call = (struct.pack("!6I", 1, 0, 2, PROGRAM, 3, COMMIT) + user + struct.pack("!3I", 0, 0, handle.length) +
                ctypes.string_at(handle.bytes, handle.length) + bytes(-handle.length % 4 + 12))
        with (socket.create_connection((self.address, 2049), source_address=("", next(OWN_PORTS))) as connection,
              connection.makefile("rb") as stream):
            connection.sendall(struct.pack("!I", 1 << 31 | len(call)) + call)
            reply = stream.read(int.from_bytes(stream.read(4), "big") & ~(1 << 31))
        assert reply[4:28] == struct.pack("!6I", 1, 0, 0, 0, 0, 0), reply
        return reply[-8:]
