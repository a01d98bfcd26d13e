#!/usr/bin/env python3
"""A member with 512 MiB and all services, whose clients stop reading. `./x endurance --bursts` has etcd's clients."""

import asyncio
import contextlib
import os
import pathlib
import socket
import struct
import sys
import unittest

import mounts
import volumes
from cluster import PATIENCE_S, free_ports, wait_for
from s3_cluster import S3Cluster

sys.path.append(str(pathlib.Path(__file__).resolve().parents[2]))

from bench import bursts
from bench.suite.grpc_client import connect, field, integer, parts, read_varint, varint
from bench.suite.limited import showing_limit

HINDRANCE = mounts.isolate()
MIB = 1 << 20


class SmallMember(S3Cluster, mounts.MountCluster):
    def __init__(self):
        super().__init__(size=1)
        member = self.members[0]
        member.command = [*showing_limit(512 * MIB), *member.command]
        member.extra.append(f"--listen-zookeeper-urls=127.0.0.1:{free_ports(1)[0]}")


class RawMount:
    """Speaks the protocol of src/services/mount/wire/frames.h, and reads only when it is told to."""
    HELLO, JOIN, KEEP_ALIVE, READ, WELCOME = 0, 1, 2, 9, 10

    def __init__(self, test, name):
        def dial():
            connection = test.enterContext(socket.create_connection(("127.0.0.1", test.member.mount_port), PATIENCE_S))
            return test.enterContext(connection.makefile("rwb"))
        self.control = dial()
        self.send(self.control, self.HELLO, 2, name, b"", b"", b"", True, 0, 0, 0)
        welcome, at = self.receive(self.control)[0], 1
        test.assertEqual(welcome[0], self.WELCOME, welcome)
        for _ in range(7):  # the last number is the length of the ticket
            length, at = read_varint(welcome, at)
        self.data = dial()
        self.send(self.data, self.JOIN, welcome[at:at + length])

    @staticmethod
    def send(connection, *values):
        fields = b"".join(varint(len(each)) + each if isinstance(each, bytes) else varint(each) for each in values)
        connection.write(struct.pack("<II", len(fields), 0) + fields)
        connection.flush()

    @staticmethod
    def receive(connection):
        """The fields and the file data of a frame."""
        return [connection.read(size) for size in struct.unpack("<II", connection.read(8))]

    def ask(self, inode, times):
        self.send(self.control, self.KEEP_ALIVE, 1)
        for call in range(1, times + 1):
            self.send(self.data, self.READ, call, inode, 0, MIB)

    def count(self, content, times):
        return sum(self.receive(self.data)[1] == content for _ in range(times))


async def volume_reply(stream):
    """Skips the signs of life, which have neither a commit nor blocks nor an error."""
    while not (integer(reply := await stream.receive(), 3) or parts(reply, 15)):
        assert not parts(reply, 17), reply
    return reply


async def ask_volume(channel, session, times):
    """Asks for the first 256 blocks again and again. The protocol is in docs/reference/formats/records.md#volumes."""
    stream = channel.start("/cairnpb.Volume/Session", field(1, 1) + field(8, session), last=False)
    begun = await volume_reply(stream)
    read = field(2, 1) + field(3, integer(begun, 3)) + field(4, integer(begun, 4)) + field(8, session) + field(11, 256)
    for tag in range(2, times + 2):
        stream.send(field(1, tag) + read)
    return stream


@unittest.skipIf(HINDRANCE, HINDRANCE)
class Memory(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(SmallMember())
        cls.member = cls.cluster.members[0]

    def figure(self, name, service):
        return self.member.metric(f'cairn_client_memory_{name}{{service="{service}"}}')

    def test_each_service_may_use_all_memory_for_clients_while_the_others_are_idle(self):
        for service in ("etcd", "zookeeper", "s3", "mount"):
            wait_for(lambda s=service: self.figure("limit_bytes", s) >= 26 * MIB, f"{service} may borrow")

    def test_paused_mounts_hold_little_and_keep_nobody_waiting(self):
        self.cluster.fs("create", "home")
        content = os.urandom(MIB)
        with open(self.cluster.mount("home") / "file", "wb", buffering=0) as file:
            file.write(content)
            os.fsync(file.fileno())
            inode = os.fstat(file.fileno()).st_ino
        healthy, *paused = [RawMount(self, b"home") for _ in range(9)]
        for each in paused:
            each.ask(inode, 16)
        wait_for(lambda: self.figure("waits_total", "mount") > 0, "reads wait")
        healthy.ask(inode, 16)
        self.assertEqual(healthy.count(content, 16), 16)
        self.assertLessEqual(self.figure("used_bytes", "mount"), self.figure("limit_bytes", "mount") / 2 + 9 * MIB)
        self.assertEqual(paused[0].count(content, 16), 16)
        self.doCleanups()
        wait_for(lambda: self.figure("used_bytes", "mount") == 0, "the memory is free again")

    def test_paused_lists_of_a_sharded_store_need_not_give_way_to_another(self):
        self.cluster.ensure_created("store", "wide", "--sharded", "--split-at=l0025")

        async def run():
            with contextlib.ExitStack() as stack:
                healthy, *paused = [await connect(self.member.client, "wide") for _ in range(31)]
                for channel in (healthy, *paused):
                    stack.callback(channel.transport.abort)
                for number in range(bursts.LISTED):
                    await bursts.put(healthy, b"l%04d" % number)
                lists = [bursts.start_list(channel) for channel in paused]
                for stream in lists:
                    await stream.changed.wait()
                for stream in (bursts.start_list(healthy), *lists):
                    await bursts.read_list(stream)
        asyncio.run(asyncio.wait_for(run(), PATIENCE_S))

    def test_paused_sessions_of_a_volume_end_no_other_session(self):
        with contextlib.closing(volumes.connect(volumes.create(self.cluster, "shop"))) as database:
            database.execute("create table t as select randomblob(?)", (MIB,))

        async def scan(channel, session):
            stream = await ask_volume(channel, session, 4)
            return [len(parts(await volume_reply(stream), 15)) for _ in range(4)]

        async def run():
            with contextlib.ExitStack() as stack:
                healthy, *paused = [await connect(self.member.client, "shop") for _ in range(5)]
                for channel in (healthy, *paused):
                    stack.callback(channel.transport.abort)
                for session, channel in enumerate(paused, 1):
                    await ask_volume(channel, session, 8)
                return await asyncio.gather(*(scan(healthy, session) for session in range(100, 112)))
        self.assertEqual(asyncio.run(asyncio.wait_for(run(), PATIENCE_S)), [[256] * 4] * 12)


if __name__ == "__main__":
    unittest.main()
