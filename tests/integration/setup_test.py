#!/usr/bin/env python3
"""`cairn init`, `invite` and `join` on test hosts with the package, as docs/operating/setup.md has them."""

import base64
import contextlib
import http.client
import pathlib
import re
import socket
import ssl
import struct
import subprocess
import tempfile
import time
import unittest

import hosts
import mounts
import needs
from certificates import trusting
from cluster import BINARY, PATIENCE_S, run_cairn, wait_for
from hosts import Host

needs.program("awscli", "/usr/bin/aws")
needs.program("bubblewrap", "bwrap")
needs.program("curl", "curl")
needs.program("iproute2", "ip")
needs.program("openssl", "openssl")
needs.program("sqlite3", "sqlite3")

OBSTACLE = mounts.isolate(more=["--net"])
ROOT = ". /etc/cairn/client.sh; export ETCDCTL_DIAL_TIMEOUT=60s ETCDCTL_COMMAND_TIMEOUT=60s; "
PKI, WORKER_PKI = "/var/lib/cairn/pki", "/var/lib/cairn-worker/pki"
AWS = 'aws --endpoint-url "$AWS_ENDPOINT_URL" s3'
AUDIT = "grep -rh Join/ /var/lib/cairn/audit"
SQL = "LD_PRELOAD=libcairn-sqlite.so sqlite3 db"
# Each round makes new connections, but for the mount. curl repeats nothing.
LOAD = f"""
. ./key; head -c 100000 /dev/urandom > bytes
s3() {{ curl -fsS --cacert $AWS_CA_BUNDLE --aws-sigv4 aws:amz:us-east-1:s3 \
        -u $AWS_ACCESS_KEY_ID:$AWS_SECRET_ACCESS_KEY -H x-amz-content-sha256:UNSIGNED-PAYLOAD "$@"; }}
for ((n = 0; ; n++)); do
  [ ! -e stop ] || last=1
  etcdctl put round $n
  s3 -T bytes $AWS_ENDPOINT_URL/books/bytes; s3 $AWS_ENDPOINT_URL/books/bytes | cmp - bytes
  dd if=bytes of=home/$n conv=fsync status=none
  {SQL} "insert into t values($n)"
  cairn job run -input s3://books/text -output s3://books/$n -mapper cat -reducer 'uniq -c'
  [ -z "$last" ] || break
  sleep 0.3
done > load.log 2>&1"""
# A download, as the console's page makes it.
CONSOLE = """
get() { curl -fs --retry 5 --cacert $ETCDCTL_CACERT -H client-api-version:console "$@"; }
status=${AWS_ENDPOINT_URL%:*}:2379/status
session=$(get -X POST -u anna:secret $status/session | cut -d'"' -f4)
form="target=books&key=text&seconds=600&host=${AWS_ENDPOINT_URL#*//}"
get $AWS_ENDPOINT_URL$(get -H authorization:$session -d "$form" $status/call/objects/link | tr -d '"')"""


def commands_in(output: str) -> list[str]:
    return re.findall(r"cairn join cairn1_\S+", output)


def get(host: Host, port: int, path: str) -> str:
    with contextlib.closing(http.client.HTTPConnection(host.address, port, timeout=PATIENCE_S)) as connection:
        connection.request("GET", path)
        return connection.getresponse().read().decode()


def connect(host: Host, port: int, authority: str = "ca", shows: str = "") -> ssl.SSLSocket:
    context = trusting(host.path(f"{PKI}/{authority}.pem"))
    context.maximum_version = ssl.TLSVersion.TLSv1_2  # so a refusal is part of the handshake
    if shows:
        context.load_cert_chain(host.path(f"{shows}.pem"), host.path(f"{shows}.key"))
    return context.wrap_socket(socket.create_connection((host.address, port), PATIENCE_S), server_hostname=host.address)


def end_of(host: Host, file: str) -> float:
    return ssl.cert_time_to_seconds(host.must(f"openssl x509 -noout -enddate -in {file}").strip().partition("=")[2])


class CommandLine(unittest.TestCase):
    def test_mistakes_are_named_before_anything_is_written(self) -> None:
        with tempfile.TemporaryDirectory() as folder:
            for words, text in ((["join", "cairn1_AJAc"], "not a whole join token"),
                                (["init", "--address=0.0.0.0"], "not the host name"),
                                (["init", "--address=a,IP:127.0.0.1"], "not the host name"),
                                (["init", "--name=a=b"], "--name"), (["init", "--certificate-lifetime=90"], "10s")):
                result = run_cairn(*words, f"--prefix={folder}")
                self.assertEqual((result.returncode, text in result.stderr), (2, True), result.stderr)
            self.assertEqual(list(pathlib.Path(folder).iterdir()), [])


@unittest.skipIf(OBSTACLE, OBSTACLE)
class SetUp(unittest.TestCase):
    @classmethod
    def setUpClass(cls) -> None:
        cls.folder = pathlib.Path(cls.enterClassContext(tempfile.TemporaryDirectory(prefix="cairn-hosts-")))
        cls.addClassCleanup(subprocess.run, ["umount", "--lazy", cls.folder], check=False)
        hosts.prepare(cls.folder, BINARY.resolve())

    def host(self, name: str) -> Host:
        host = Host(self.folder, name)
        self.addCleanup(host.end)
        return host

    def refused(self, host: Host, script: str, pattern: str) -> None:
        status, output = host.run(script)
        self.assertNotEqual(status, 0, f"{script}: {output}")
        self.assertRegex(output, pattern)

    def wait_healthy(self, host: Host) -> None:
        wait_for(lambda: host.run(ROOT + "cairn status")[0] == 0, "the cluster is healthy",
                 explain=lambda: host.run(ROOT + "cairn status")[1])

    def test_three_commands_give_a_closed_cluster_that_renews_its_certificates(self) -> None:
        m1, m2, m3, other = map(self.host, ("m1", "m2", "m3", "other"))
        second, third = commands_in(m1.must("cairn init --certificate-lifetime=20s"))
        at_once = m2.spawn(second)
        m3.must(third)
        self.assertIn("The member is set up", at_once.communicate(timeout=hosts.PATIENCE_S)[0])
        self.refused(other, second, "another machine has used the token")
        other.must(m2.must(ROOT + "cairn invite data-node").strip() + " --disk=/var/disks/one")
        self.assertIn("\ncairn_node_open_disks 1\n", get(other, 2386, "/metrics"))
        self.assertIn("cairn_certificate_expiry_timestamp_seconds", get(m3, 2384, "/metrics"))
        wait_for(lambda: len(re.findall(r" ok +m. +m.,m.,m. ", m1.run(ROOT + "cairn store ls")[1])) == 2,
                 "the stores of S3 and ZooKeeper are on all members")
        other.must("systemctl stop cairn-data-node")
        m1.must(ROOT + f"""cairn key add me --jobs > key; . ./key; {AWS} mb s3://books
                           echo -e 'be\\nbe' | {AWS} cp - s3://books/text
                           cairn fs create home; mkdir home; cairn mount home home
                           cairn volume create shop --link db; {SQL} 'create table t(x)'""")
        load = m1.spawn(ROOT + LOAD)

        def last_end() -> float:
            return max(end_of(other, "/var/lib/cairn-data-node/pki/peer.pem"),
                       *(end_of(m, f"{pki}/peer.pem") for m in (m1, m2, m3) for pki in (PKI, WORKER_PKI)))
        wait_for(lambda: last_end() < time.time() + 21, "all certificates have the cluster's lifetime")
        first_end = last_end()
        self.check_strangers(m2, other)
        wait_for(lambda: time.time() > first_end + 1, "all certificates from before the load have expired")
        m1.path("/run/stop").touch()
        load.communicate(timeout=hosts.PATIENCE_S)
        self.assertEqual(load.returncode, 0, m1.path("/run/load.log").read_text()[-2000:])
        self.assertNotIn("expired", m1.logs() + m2.logs() + m3.logs())
        self.assertIn("2 be", m1.must(ROOT + f"umount home; . ./key; {AWS} cp s3://books/0/part-00000 -"))
        self.assertEqual(m2.must(ROOT + CONSOLE), "be\nbe\n")
        for port in (2379, 2281, 9000, 9400):
            connect(m3, port).close()
        for port in (2380, 2382, 2383):
            connect(m3, port, "peer-ca", f"{PKI}/peer").close()
        other.must("systemctl start cairn-data-node")  # it was off beyond the end of its certificate
        self.wait_healthy(m3)
        self.assertEqual(m1.must(ROOT + "echo $ETCDCTL_ENDPOINTS").count("https://"), 3)

    def check_strangers(self, member: Host, stranger: Host) -> None:
        stranger.path("/run/ca.pem").write_text(member.path("/etc/cairn/ca.pem").read_text())
        url = f"https://{member.address}"
        client = f"export ETCDCTL_ENDPOINTS={url}:2379 ETCDCTL_CACERT=/run/ca.pem ETCDCTL_COMMAND_TIMEOUT=60s; "
        stranger.path("/run/db").write_text(f"cairn-volume shop\nendpoints: {url}:2379\ncacert: ca.pem\n")
        for script in ("etcdctl get round", "cairn status", "cairn invite member", "cairn key add mine",
                       "mkdir home; cairn mount home home", f"{SQL} 'select * from t'",
                       f"curl -fsS --cacert ca.pem {url}:9000/books/text",
                       f"curl -fsS --cacert ca.pem {url}:2379/status/report"):
            self.refused(stranger, client + script, "user name is empty|log in|--user|permission denied|: 40[13]")
        with connect(member, 2281) as tree, tree.makefile("rb") as answers:
            for request in (struct.pack(">iqiqi16x", 0, 0, 30000, 0, 16), struct.pack(">iii2s", 1, 8, 1, b"/")):
                tree.sendall(struct.pack(">i", len(request)) + request)
                answer = answers.read(int.from_bytes(answers.read(4), "big"))
            self.assertEqual(answer[12:], struct.pack(">i", -102), "listing the root gives NoAuth")
        worker, root = f"{WORKER_PKI}/peer", f"{PKI}/root"
        for attempt in ((2379, "ca", worker), (2380, "peer-ca", worker), (2380, "peer-ca", root), (2380, "peer-ca"),
                        (2382, "peer-ca"), (2383, "peer-ca"), (2383, "ca", f"{PKI}/peer")):
            with self.subTest(attempt), self.assertRaises(ssl.SSLError):
                connect(member, *attempt)
        self.refused(member, f"runuser -u cairn-worker cat {PKI}/ca.key", "Permission denied")
        member.must(ROOT + "cairn user add anna --new-password-file=<(echo secret); cairn user join anna root")
        stranger.must(client + "etcdctl --dial-timeout=60s --user=anna:secret get round")

    def test_tokens_interruptions_and_a_removed_member(self) -> None:
        m1, m2, m3 = map(self.host, ("m1", "m2", "m3"))
        # A folder in the place of a new file ends the command at that step.
        m1.must("""mkdir -p /etc/cairn.yml.next.new; ! cairn init --no-worker; test -e /etc/cairn/client.sh
                   rmdir /etc/cairn.yml.next.new""")
        join, spare = commands_in(m1.must("cairn init --no-worker"))
        self.assertIn("set up already", m1.must("cairn init"))
        short, made = m1.must(ROOT + "cairn invite member --ttl=1s"), time.time()
        for at, text in ((-1, "is unknown"), (-20, "is not of the cluster")):  # the secret, the fingerprint
            token = bytearray(base64.urlsafe_b64decode(join.partition("_")[2] + "=="))
            token[at] ^= 1
            self.refused(m2, f"echo cairn1_{base64.urlsafe_b64encode(token).decode()} | cairn join -", text)
        self.refused(m2, m1.must(ROOT + "cairn invite worker").strip() + " --address=m1 --skip-checks",
                     "not for the address")
        wait_for(lambda: time.time() > made + 1, "the token has expired")
        self.refused(m2, short, "has expired")
        self.refused(m2, join + " --name=m1", "the member m1 has this name")
        m2.must(f"test ! -e /etc/cairn; runuser -u cairn -- mkdir {PKI}")
        for file in (f"{PKI}/peer-ca.pem", "/etc/cairn/worker.token", "/etc/cairn.yml.next"):
            self.refused(m2, f"mkdir {file}.new; trap 'rmdir {file}.new' EXIT; {join}", "Is a directory")
        m2.must(join + " --no-start")
        m2.must(join)
        m3.must(m1.must(ROOT + "cairn invite member").strip() + " --no-worker")
        (member,) = re.findall(r"(\w+), started, m2", listed := m2.must(ROOT + "etcdctl member list"))
        self.assertEqual(listed.count("started"), 3)

        remove = ROOT + f"ETCDCTL_ENDPOINTS=https://{m1.address}:2379 etcdctl member remove {member}"
        wait_for(lambda: re.search("removed from|member not found", m1.run(remove)[1]), "m2 is removed",
                 explain=lambda: m1.run(remove)[1])
        wait_for(lambda: "was removed" in m2.run(spare)[1], "it knows that")
        m2.must(f"cairn leave --yes; test ! -e {PKI}; test ! -e {WORKER_PKI}")
        self.refused(m2, join, "another machine has used the token")
        m2.must(spare)
        self.wait_healthy(m2)

        for host in (m3, m2, m1):
            host.must("systemctl stop cairn")
        m1.must("runuser -u cairn -- cairn recover --data-dir=/var/lib/cairn/data --yes; systemctl start cairn")
        join = m1.must(ROOT + "cairn invite member")
        self.refused(m3, join, "before a restore or a recovery")
        self.refused(m3, f"rm -r /etc/cairn.yml {PKI}; cairn init", "a cluster with other members")
        m3.must("rm -r /var/lib/cairn/data; " + join)
        self.assertEqual(m3.must(ROOT + "etcdctl member list").count(":2380"), 2)

    def test_a_cluster_outlives_its_certificates_its_authorities_and_its_machines(self) -> None:
        m1, new = map(self.host, ("m1", "new"))
        m1.must("cairn init; " + ROOT + "etcdctl put greeting hello")
        m1.must(f"openssl verify -attime {int(time.time()) - 14 * 3600} -CAfile {PKI}/peer-ca.pem {PKI}/peer.pem")

        def for_both_authorities(script: str) -> None:
            m1.must(f"""systemctl stop cairn-worker; systemctl stop cairn; cd {PKI}
                        for ca in ca peer-ca; do {script}; done; cp ca.pem /etc/cairn
                        systemctl start cairn; rm /run/cairn-worker.log; systemctl start cairn-worker""")
            wait_for(lambda: "renewed its certificate" in m1.logs(), "the worker has renewed", explain=m1.logs)
            self.assertIn("hello", m1.must(ROOT + "etcdctl get greeting"))
        for_both_authorities("""for own in $([ $ca = ca ] && echo member root || echo peer); do
                                  openssl req -new -key $own.key -subj /CN=expired |
                                  openssl x509 -req -CA $ca.pem -CAkey $ca.key -days 0 -out $own.pem; done
                                last_valid_second=$(date +%s)
                                while [ $(date +%s) -le $last_valid_second ]; do sleep 0.05; done
                                openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=new-$ca \
                                  -keyout /run/$ca.key -out /run/$ca.pem; cat /run/$ca.pem >> $ca.pem""")
        for_both_authorities("cp /run/$ca.key .")
        for_both_authorities("cp /run/$ca.pem .")

        renew = (f"curl -sS -D- -o /dev/null --cacert /etc/cairn/ca.pem -H content-type:application/grpc "
                 f"--data-binary @call https://{m1.address}:2379/cairnpb.Join/Renew")

        def renewal_of(file: str) -> str:
            certificate = m1.path(file).read_bytes()
            m1.path("/run/call").write_bytes(struct.pack(">xi", len(certificate)) + certificate)
            return re.search(r"grpc-status: (\d+)", m1.must(renew))[1]
        self.assertEqual([renewal_of(pem) for pem in (f"{WORKER_PKI}/peer.pem", f"{PKI}/peer.pem", f"{PKI}/root.pem")],
                         ["0", "7", "7"])
        m1.must(ROOT + "cairn node revoke m1 --yes")
        self.assertEqual(renewal_of(f"{WORKER_PKI}/peer.pem"), "7")
        m1.must(m1.must(ROOT + "cairn invite worker"))
        wait_for(lambda: re.search('"refus.*Join/Renew', m1.must(AUDIT)), "the audit log has the refusal")
        self.assertEqual(set(re.findall(r'"change".*Join/(\w+)', m1.must(AUDIT))), {"Invite", "Redeem"})

        m1.must(ROOT + "cairn backup saved")
        new.path("/run/saved").write_bytes(m1.path("/run/saved").read_bytes())
        new.must("runuser -u cairn -- cairn restore saved --name=new --data-dir=/var/lib/cairn/data; cairn init")
        self.assertIn(f"https://{new.address}:2380", new.must(ROOT + "etcdctl member list"))
        self.assertIn("hello", new.must(ROOT + "etcdctl get greeting"))
        self.refused(new, "rm /etc/cairn/ca.pem; " + m1.must(ROOT + "cairn invite member"), "is of another cluster")


if __name__ == "__main__":
    unittest.main(verbosity=2)
