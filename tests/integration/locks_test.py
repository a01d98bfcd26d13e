#!/usr/bin/python3
"""Locks and elections as clients use them, and writes that need a lock. A program that is stopped for longer than its
lease lasts must not write afterwards. python_etcd3_test.py has the locks of python3-etcd3."""

import pathlib
import re
import signal
import subprocess
import sys
import tempfile
import threading
import time
import unittest

import needs
from cluster import ETCD, PATIENCE_S, ROOT, Cluster, wait_for
from production import credentials

needs.modules("python3-grpcio python3-protobuf", "grpc", "google.protobuf")
import grpc

FOLDER = tempfile.TemporaryDirectory(prefix="cairn-locks-")
subprocess.run(["protoc", f"-I{ROOT}", f"--python_out={FOLDER.name}", "proto/etcd/kv.proto", "proto/etcd/auth.proto",
                "proto/etcd/rpc.proto", "proto/etcd/lock.proto", "proto/etcd/election.proto"], cwd=ROOT, check=True)
sys.path.insert(0, FOLDER.name)
from proto.etcd import election_pb2, lock_pb2, rpc_pb2

PRODUCTION = True
TTL_S = 8  # the holder must outlast a stall of the machine


class Client:
    """Calls one member over gRPC."""

    def __init__(self, address, *tls_files):
        if tls_files:
            ca, cert, key = (pathlib.Path(path).read_bytes() for path in tls_files)
            self.channel = grpc.secure_channel(address, grpc.ssl_channel_credentials(ca, key, cert))
        else:  # with etcd
            self.channel = grpc.insecure_channel(address)

    def call(self, path, request, response, timeout=PATIENCE_S, metadata=()):
        method = self.channel.unary_unary(path, request_serializer=type(request).SerializeToString,
                                          response_deserializer=response.FromString)
        return method(request, timeout=timeout, metadata=metadata)

    def grant(self, seconds):
        return self.call("/etcdserverpb.Lease/LeaseGrant", rpc_pb2.LeaseGrantRequest(TTL=seconds),
                         rpc_pb2.LeaseGrantResponse).ID

    def lock(self, name, lease, **options):
        return self.call("/v3lockpb.Lock/Lock", lock_pb2.LockRequest(name=name, lease=lease), lock_pb2.LockResponse,
                         **options)

    def unlock(self, key):
        self.call("/v3lockpb.Lock/Unlock", lock_pb2.UnlockRequest(key=key), lock_pb2.UnlockResponse)

    def fence(self, key):
        """The metadata for writes that need this lock."""
        found = self.call("/etcdserverpb.KV/Range", rpc_pb2.RangeRequest(key=key), rpc_pb2.RangeResponse)
        return ("cairn-fence", f"{key.decode()}@{found.kvs[0].create_revision}")

    def put(self, key, value, metadata=()):
        self.call("/etcdserverpb.KV/Put", rpc_pb2.PutRequest(key=key, value=value), rpc_pb2.PutResponse,
                  metadata=metadata)


def client_arguments(member):
    return member.client, *credentials(member.client).values()


def hold(client):
    """Runs in a process of its own: takes the lock, and writes with its fence for each line of its input."""
    lease = client.grant(TTL_S)
    key = client.lock(b"job", lease).key
    fence = client.fence(key)
    keep_alive = client.channel.stream_stream(
        "/etcdserverpb.Lease/LeaseKeepAlive", request_serializer=rpc_pb2.LeaseKeepAliveRequest.SerializeToString,
        response_deserializer=rpc_pb2.LeaseKeepAliveResponse.FromString)

    def renewals():
        while True:
            yield rpc_pb2.LeaseKeepAliveRequest(ID=lease)
            time.sleep(TTL_S / 4)  # as often as clients keep leases alive
    threading.Thread(target=lambda: list(keep_alive(renewals())), daemon=True).start()
    print(fence[1], flush=True)
    for line in sys.stdin:
        try:
            client.put(b"result", line.strip().encode(), metadata=[fence])
            print("written", flush=True)
        except grpc.RpcError as error:
            print(error.code().name, error.details(), flush=True)


class Locks(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        # These tests repeat no call, so a stall of the machine must not cause an election.
        cls.cluster = Cluster(election_ms=3000)
        cls.cluster.__enter__()
        cls.clients = [Client(*client_arguments(member)) for member in cls.cluster.members]

    @classmethod
    def tearDownClass(cls):
        for client in cls.clients:
            client.channel.close()
        cls.cluster.end()

    def begin(self, call):
        """Runs the call in a thread. Returns it and the list that gets its result."""
        results = []
        thread = threading.Thread(target=lambda: results.append(call()))
        thread.start()
        return thread, results

    def keys(self, prefix):
        return list(self.cluster.get_prefix(prefix))

    def test_etcdctl_and_the_service_wait_for_each_other(self):
        with self.cluster.start_etcdctl("lock", "both", "--ttl=600") as holder:
            key = holder.wait_for_count(1)[0]
            self.assertRegex(key, "^both/[0-9a-f]+$")
            waiting, locked = self.begin(lambda: self.clients[1].lock(b"both", self.clients[1].grant(60)))
            wait_for(lambda: len(self.keys("both/")) == 2, "the second one waits")
            self.assertEqual(locked, [])
            holder.process.send_signal(signal.SIGINT)
            waiting.join(PATIENCE_S)
        with self.cluster.start_etcdctl("lock", "both", "--ttl=600") as third:
            wait_for(lambda: len(self.keys("both/")) == 2, "the third one waits")
            self.assertEqual(third.lines, [])
            self.clients[2].unlock(locked[0].key)
            third.wait_for_count(1)
            third.process.send_signal(signal.SIGINT)
            third.wait_for_end()

    def test_etcdctl_elect(self):
        with self.cluster.start_etcdctl("elect", "room", "first") as leader:
            leader.wait_for_line("first")
            found = self.clients[0].call("/v3electionpb.Election/Leader", election_pb2.LeaderRequest(name=b"room"),
                                         election_pb2.LeaderResponse)
            self.assertEqual(found.kv.value, b"first")
            with self.cluster.start_etcdctl("elect", "--listen", "room") as listener:
                listener.wait_for_line("first")
                request = election_pb2.CampaignRequest(name=b"room", lease=self.clients[1].grant(60), value=b"second")
                waiting, won = self.begin(lambda: self.clients[1].call(
                    "/v3electionpb.Election/Campaign", request, election_pb2.CampaignResponse))
                wait_for(lambda: len(self.keys("room/")) == 2, "the second candidate waits")
                leader.process.send_signal(signal.SIGINT)
                listener.wait_for_line("second")
                waiting.join(PATIENCE_S)
                self.assertEqual(won[0].leader.name, b"room")

    def test_waiters_on_all_members_take_turns(self):
        holders, most = [], []
        guard = threading.Lock()

        def work(client, lease):
            key = client.lock(b"turns", lease).key
            with guard:
                holders.append(key)
                most.append(len(holders))
            time.sleep(0.005)  # a second holder would come in now
            with guard:
                holders.remove(key)
            client.unlock(key)
        threads = [self.begin(lambda c=client: work(c, c.grant(60)))[0] for client in self.clients for _ in range(8)]
        for thread in threads:
            thread.join(PATIENCE_S)
        self.assertEqual(most, [1] * 24)
        self.assertEqual(self.keys("turns/"), [])

    def test_a_client_that_gives_up_leaves_no_key(self):
        client = self.clients[0]
        key = client.lock(b"given", client.grant(60)).key
        with self.assertRaises(grpc.RpcError):
            self.clients[1].lock(b"given", client.grant(60), timeout=0.2)
        wait_for(lambda: self.keys("given/") == [key.decode()], "the key is deleted")

    @unittest.skipIf(ETCD, "etcd has no fences: it takes the late write")
    def test_a_holder_that_was_stopped_cannot_write(self):
        arguments = client_arguments(self.cluster.members[0])
        with subprocess.Popen([sys.executable, "-B", __file__, "hold", *arguments], stdin=subprocess.PIPE,
                              stdout=subprocess.PIPE, text=True, bufsize=1) as holder:
            try:
                fence = holder.stdout.readline().strip()
                self.assertTrue(re.fullmatch(r"job/[0-9a-f]+@\d+", fence), fence)
                print("one", file=holder.stdin)
                self.assertEqual(holder.stdout.readline(), "written\n")

                holder.send_signal(signal.SIGSTOP)
                client = self.clients[1]
                key = client.lock(b"job", client.grant(60)).key  # waits until the holder's lease has ended
                client.put(b"result", b"two", metadata=[client.fence(key)])
                holder.send_signal(signal.SIGCONT)

                print("late", file=holder.stdin)
                self.assertRegex(holder.stdout.readline(), "^FAILED_PRECONDITION cairn: the lock is lost")
                self.assertEqual(self.cluster.get("result"), "two")
                client.put(b"result", b"three")  # without a fence, nobody is asked
                self.assertEqual(self.cluster.get("result"), "three")
            finally:
                holder.kill()


if __name__ == "__main__":
    if sys.argv[1:2] == ["hold"]:
        hold(Client(*sys.argv[2:]))
    else:
        unittest.main()
