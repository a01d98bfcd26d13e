#!/usr/bin/env python3
"""Cairn accepts the certificates that Debian's etcd accepts, and refuses the others. docs/operating/security.md lists
the exceptions.

Each case says what is right, so the test also fails if both are wrong.
"""

import contextlib
import dataclasses
import ipaddress
import pathlib
import selectors
import shutil
import socket
import ssl
import subprocess
import tempfile
import unittest

import needs

needs.program("etcd-server", "etcd")
needs.modules("python3-cryptography", "cryptography")

from cryptography import x509
from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric import ec, ed448, ed25519

from cluster import BINARY, COMMAND, PATIENCE_S, Member, free_ports, wait_for
from debian_etcd import ENVIRONMENT, version_of
from odd_certificates import (LOOPBACK, Certificate, authority, der, extended_usage, extension, key_usage, leaf,
                              pem, rsa_key)

# As which side of a connection a certificate is accepted.
BOTH, CLIENT, SERVER, NEVER = {"client", "server"}, {"client"}, {"server"}, set()
TLS12, TLS13 = ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3
NEW_GO = version_of("Go") >= (1, 24)
ROOT = authority(name="root")
ISSUER = authority(ROOT, name="issuer", serial=0x10000)


@dataclasses.dataclass
class Case:
    name: str
    accepted: set
    sent: list
    trusted: tuple = ()  # beside ROOT
    in_etcd: set = None  # if Cairn differs on purpose


def below(name, accepted, root, **options):
    return Case(name, accepted, [leaf(root, **options)], (root,))


def through(name, accepted, issuer, /, *extensions, **options):
    return Case(name, accepted, [leaf(issuer, *extensions, **options), issuer])


def usages():
    # RSA, because Python's TLS cannot serve with such a certificate for ECDSA.
    yield Case("no digitalSignature", BOTH, [leaf(ROOT, key_usage("key_encipherment", "data_encipherment"),
                                                  key=rsa_key(2048))])
    yield Case("only keyCertSign", BOTH, [leaf(ROOT, key_usage("key_cert_sign"), key=rsa_key(2048))])
    for usage, accepted in (("SERVER_AUTH", SERVER), ("CLIENT_AUTH", CLIENT), ("ANY_EXTENDED_KEY_USAGE", BOTH),
                            ("CODE_SIGNING", NEVER)):
        yield Case(f"leaf for {usage}", accepted, [leaf(ROOT, extended_usage(usage))])
        yield through(f"issuer for {usage}", accepted, authority(ROOT, extended_usage(usage)),
                      extended_usage("SERVER_AUTH", "CLIENT_AUTH"))
        yield below(f"root for {usage}", accepted, authority(None, extended_usage(usage)))
    yield below("root without keyCertSign", NEVER, authority(None, key_usage("digital_signature")))
    yield through("issuer without keyCertSign", NEVER, authority(ROOT, key_usage("crl_sign")))
    only_for_mail = x509.UnrecognizedExtension(x509.ObjectIdentifier("2.16.840.1.113730.1.1"), b"\x03\x02\x05\x20")
    yield Case("Netscape's type", BOTH, [leaf(ROOT, extension(only_for_mail))])
    yield Case("unknown critical extension", NEVER, [leaf(ROOT, extension(only_for_mail, critical=True))])
    yield Case("repeated extension", NEVER, [leaf(ROOT, *[extension(x509.OCSPNoCheck())] * 2)])
    yield Case("empty list of usages", BOTH, [leaf(ROOT, extended_usage())])
    for name, value in (("host with an umlaut", der(0x82, "ü.example".encode())), ("short address", der(0x87, b"abc"))):
        names = x509.UnrecognizedExtension(x509.ExtensionOID.SUBJECT_ALTERNATIVE_NAME,
                                           der(0x30, der(0x87, LOOPBACK.value.packed), value))
        yield Case(name, NEVER, [Certificate(ROOT, [extension(names)])])
    issuers = x509.AccessDescription(x509.AuthorityInformationAccessOID.CA_ISSUERS, x509.DNSName("a.example"))
    for value in (x509.SubjectKeyIdentifier(b"one"), x509.AuthorityKeyIdentifier(b"two", None, None),
                  x509.AuthorityInformationAccess([issuers])):
        yield Case(f"critical {type(value).__name__}", BOTH, [leaf(ROOT, extension(value, critical=True))],
                   in_etcd=NEVER if NEW_GO else BOTH)


def chains():
    lower = authority(ISSUER)
    yield Case("plain", BOTH, [leaf(ROOT)])
    yield Case("stranger", NEVER, [leaf(authority())])
    stranger = authority()
    yield Case("stranger with its root", NEVER, [leaf(stranger), stranger])
    forged = authority(authority(name="root"))
    yield Case("forged issuer", NEVER, [leaf(forged), forged])
    yield Case("forged leaf", NEVER, [leaf(authority(name="issuer")), ISSUER])
    yield Case("in order", BOTH, [leaf(lower), lower, ISSUER])
    yield Case("out of order, with extras", BOTH, [leaf(lower), ROOT, stranger, ISSUER, ISSUER, lower])
    yield Case("missing issuer", NEVER, [leaf(lower), lower])
    yield below("intermediate as anchor", BOTH, authority(stranger))
    for name, pinned in (("self-signed", leaf(None, key_usage("digital_signature"))), ("signed", leaf(stranger))):
        yield Case(f"{name} leaf as anchor", BOTH, [pinned], (pinned,))
    yield Case("self-signed leaf", NEVER, [leaf(None)])
    expired = leaf(None, days=(-2, -1))
    yield Case("expired leaf as anchor", NEVER, [expired], (expired,))
    yield Case("expired", NEVER, [leaf(ROOT, days=(-2, -1))])
    yield Case("not yet valid", NEVER, [leaf(ROOT, days=(1, 2))])
    for length, accepted in ((0, NEVER), (1, BOTH)):
        root = authority(path_length=length)
        issuer = authority(root, path_length=0)
        yield Case(f"path length {length}", accepted, [leaf(issuer), issuer], (root,))
    yield Case("leaf of version 1", CLIENT, [Certificate(ROOT, [])])
    yield below("root of version 1", BOTH, Certificate(None, []))
    yield through("issuer of version 1", NEVER, Certificate(ROOT, []))
    yield below("root without basic constraints", NEVER, Certificate(None, [key_usage("key_cert_sign")]))
    yield through("leaf as issuer", NEVER, leaf(ROOT))
    yield through("issuer with CA:FALSE", NEVER, leaf(ROOT, extension(x509.BasicConstraints(False, None))))
    namesakes = [authority(name="same") for _ in range(30)]
    yield Case("more chains than can be tried", NEVER, [leaf(namesakes[0]), *namesakes])
    a, b = authority(), authority()
    yield Case("circle", NEVER, [leaf(a), authority(b, name=a.name, key=a.key), authority(a, name=b.name, key=b.key)])


def constraints():
    def limited(permitted=None, excluded=None, critical=True):
        return authority(ROOT, extension(x509.NameConstraints(permitted, excluded), critical))
    domain = [x509.DNSName("a.example")]
    for host, accepted in (("a.example", BOTH), ("M.A.example", BOTH), ("*.a.example", BOTH), ("ba.example", NEVER)):
        yield through(f"{host} in a.example", accepted, limited(domain), hosts=[LOOPBACK, host])
    yield through("only below", NEVER, limited([x509.DNSName(".a.example")]), hosts=[LOOPBACK, "a.example"])
    yield through("excluded", NEVER, limited(None, domain), hosts=[LOOPBACK, "m.a.example"])
    yield through("common name outside", BOTH, limited(domain), name="m.b.example")
    for net, accepted in (("127.0.0.0/8", BOTH), ("10.0.0.0/8", NEVER), ("::/0", NEVER)):
        yield through(f"in {net}", accepted, limited([x509.IPAddress(ipaddress.ip_network(net))]))
    for host, accepted in (("m.a.example", BOTH), ("b.example", NEVER)):
        yield through(f"mail at {host}", accepted, limited([x509.RFC822Name("a.example")]),
                      hosts=[LOOPBACK, x509.RFC822Name(f"ann@{host}")])
        yield through(f"URI at {host}", accepted, limited([x509.UniformResourceIdentifier("a.example")]),
                      hosts=[LOOPBACK, x509.UniformResourceIdentifier(f"spiffe://{host}:1/app")])
    yield through("constraint on subjects", BOTH, limited([x509.DirectoryName(ROOT.name)], critical=False))
    yield through("critical constraint on subjects", NEVER, limited([x509.DirectoryName(ROOT.name)]))
    policy = extension(x509.CertificatePolicies([x509.PolicyInformation(x509.ObjectIdentifier("1.2.3"), None)]))
    demanding = authority(ROOT, policy, extension(x509.PolicyConstraints(0, None)))
    yield through("demanded policy", BOTH, demanding, policy)
    yield Case("demanded policy is missing", NEVER, [leaf(demanding), demanding], in_etcd=NEVER if NEW_GO else BOTH)


def renewals():
    for order in (1, -1):
        old = authority(days=(-3, -1))
        new = authority(name=old.name, key=old.key)
        yield Case(f"renewed root {order}", BOTH, [leaf(old), old], (old, new)[::order])
        old = authority(ROOT, days=(-3, -1))
        new = authority(ROOT, name=old.name, key=old.key)
        yield Case(f"renewed issuer {order}", BOTH, [leaf(old), *(old, new)[::order]])
        first = authority()
        yield Case(f"replaced root {order}", BOTH, [leaf(first)], (first, authority(name=first.name))[::order])
        first = authority(ROOT)
        yield Case(f"replaced issuer {order}", BOTH, [leaf(first), *(first, authority(ROOT, name=first.name))[::order]])
    roots = [authority(name="yearly root") for _ in range(4)]
    issuers = [authority(root, name="yearly issuer") for root in roots]
    yield Case("sends the authorities of all years", BOTH, [leaf(issuers[-1]), *issuers, *roots], tuple(roots))
    yield below("expired root", NEVER, authority(days=(-3, -1)))
    yield through("expired issuer", NEVER, authority(ROOT, days=(-3, -1)))
    old = authority(ROOT, days=(-3, -1))
    yield Case("expired issuer is trusted, the new one sent", BOTH,
               [leaf(old), authority(ROOT, name=old.name, key=old.key)], (old,))
    new = authority(name=ROOT.name)
    yield Case("new root signed by the old", BOTH, [leaf(new), new, authority(ROOT, name=new.name, key=new.key)])
    root = authority(None, extension(x509.SubjectKeyIdentifier(b"one")))
    yield Case("other key identifier", BOTH, [leaf(root, extension(x509.AuthorityKeyIdentifier(b"two", None, None)))],
               (root,))
    root = authority()
    by_serial = x509.AuthorityKeyIdentifier(None, [x509.DirectoryName(root.name)], root.serial)
    yield Case("names the serial number of the earlier root", BOTH, [leaf(root, extension(by_serial))],
               (authority(name=root.name, key=root.key),))
    root = authority(name="Upper")
    yield Case("issuer in other letters", NEVER, [leaf(root)], (authority(name="upper", key=root.key),))


def keys():
    for name, key, accepted in (("RSA 1024", rsa_key(1024), BOTH), ("RSA 2048", rsa_key(2048), BOTH),
                                ("P-384", ec.generate_private_key(ec.SECP384R1()), BOTH),
                                ("P-521", ec.generate_private_key(ec.SECP521R1()), BOTH),
                                ("secp256k1", ec.generate_private_key(ec.SECP256K1()), NEVER),
                                ("Ed25519", ed25519.Ed25519PrivateKey.generate(), BOTH),
                                ("Ed448", ed448.Ed448PrivateKey.generate(), NEVER)):
        yield Case(f"leaf with {name}", accepted, [leaf(ROOT, key=key)])
        yield through(f"issuer with {name}", accepted, authority(ROOT, key=key))
    yield through("issuer with P-224", BOTH, authority(ROOT, key=ec.generate_private_key(ec.SECP224R1())))
    weak = authority(ROOT, key=rsa_key(768))
    yield Case("issuer with RSA 768", NEVER, [leaf(weak), weak], in_etcd=BOTH)
    for digest, accepted in (("sha1", NEVER), ("sha224", NEVER), ("sha512", BOTH)):
        yield Case(f"ECDSA with {digest}", accepted, [leaf(ROOT, digest=digest)])
        yield below(f"RSA with {digest}", accepted, authority(key=rsa_key(2048)), digest=digest)
    yield below("root that signs itself with sha1", BOTH, authority(digest="sha1"))
    yield through("issuer signed with sha1", NEVER, authority(ROOT, digest="sha1"))
    for salt, accepted in ((32, BOTH), (222, NEVER)):
        yield below(f"PSS with a salt of {salt}", accepted, authority(key=rsa_key(2048)), salt=salt)


def revocations():
    """ISSUER has revoked its own serial number."""
    number = ISSUER.serial
    yield Case("revoked", NEVER, [leaf(ISSUER, serial=number)], (ISSUER,))
    yield Case("not revoked", BOTH, [leaf(ISSUER)])
    yield Case("revoked by another issuer", NEVER, [leaf(ROOT, serial=number)])
    yield Case("sends the issuer, which has a revoked number", BOTH, [leaf(ISSUER), ISSUER], in_etcd=NEVER)
    yield through("revoked issuer", NEVER, authority(ISSUER, serial=number))
    yield through("revoked issuer with its issuer's name", NEVER, authority(ISSUER, serial=number, name=ISSUER.name))
    yield below("root with a revoked number", BOTH, authority(name=ISSUER.name, serial=number))
    gone = authority(ISSUER, serial=number)
    yield Case("revoked issuer is trusted", NEVER, [leaf(gone)], (gone,), in_etcd=BOTH)


def host_names():
    """For the host m1.etcd."""
    for host, accepted in (("m1.etcd", BOTH), ("M1.Etcd", BOTH), ("*.etcd", BOTH), ("*.ETCD", BOTH),
                           ("m1.etcd.", NEVER), ("m*.etcd", NEVER), ("*.m1.etcd", NEVER), ("m1.*", NEVER),
                           ("*", NEVER), ("*.*", NEVER), ("etcd", NEVER), ("m2.etcd", NEVER)):
        yield Case(host, accepted, [leaf(ROOT, hosts=[LOOPBACK, host])])
    yield Case("only the common name", NEVER, [Certificate(ROOT, [], name="m1.etcd")])


def addresses():
    """For a server at 127.0.0.1."""
    yield Case("other address", CLIENT, [leaf(ROOT, hosts=[x509.IPAddress(ipaddress.ip_address("127.0.0.2"))])])
    yield Case("address as a name", CLIENT, [leaf(ROOT, hosts=["127.0.0.1"], name="127.0.0.1")])
    yield Case("mapped address", BOTH, [leaf(ROOT, hosts=[x509.IPAddress(ipaddress.ip_address("::ffff:127.0.0.1"))])])


def general_cases():
    return [*usages(), *chains(), *constraints(), *renewals(), *keys()]


def stop(process):
    process.kill()
    process.wait()


class Differential(unittest.TestCase):
    maxDiff = None

    def setUp(self):
        self.folder = pathlib.Path(tempfile.mkdtemp(prefix="cairn-certificates-"))
        self.addCleanup(shutil.rmtree, self.folder, ignore_errors=True)

    def save(self, name, contents):
        path = self.folder / name
        path.write_bytes(contents if isinstance(contents, bytes) else contents.encode())
        return path

    def save_authorities(self, cases):
        return self.save("ca.pem", ROOT.pem + "".join(one.pem for case in cases for one in case.trusted))

    def context(self, protocol, sent):
        """Sends whatever it is given, and checks nothing."""
        context = ssl.SSLContext(protocol)
        context.check_hostname = False
        context.verify_mode = ssl.CERT_NONE
        context.set_ciphers("DEFAULT:@SECLEVEL=0")
        context.load_cert_chain(self.save("sent.pem", "".join(one.pem for one in sent) + sent[0].key_pem()))
        return context

    def start(self, program, flags, own=None, environment=None):
        """A lone member with TLS on both ports."""
        member = Member(program, *free_ports(2), pathlib.Path(tempfile.mkdtemp(dir=self.folder)))
        member.command = ["etcd"] if program == "etcd" else COMMAND
        member.client_scheme = member.peer_scheme = "https"
        member.initial_cluster = f"{program}={member.peer_url()}"
        member.environment = environment or {}
        own = own or leaf(ROOT, hosts=[LOOPBACK, "m1.etcd"])
        pair = self.save(f"{program}.pem", own.pem + own.key_pem())
        health = f"127.0.0.1:{free_ports(1)[0]}"
        member.extra = [*flags, f"--listen-metrics-urls=http://{health}",
                        *(f"--{side}{flag}={pair}" for side in ("", "peer-") for flag in ("cert-file", "key-file"))]
        member.start()
        self.addCleanup(stop, member.process)
        probe = Member(program, health.split(":")[1], 0, self.folder)
        wait_for(lambda: probe.healthy() or not member.running(), f"{program} serves", explain=member.log_text)
        self.assertTrue(member.running(), member.log_text())
        return member

    @staticmethod
    def lets_in(address, context, version, speaks_http=True):
        context.maximum_version = version
        host, port = address.split(":")
        with socket.create_connection((host, int(port)), PATIENCE_S) as plain:
            try:
                with context.wrap_socket(plain) as stream:
                    if not speaks_http:  # in TLS 1.2, a refusal is part of the handshake
                        return True
                    stream.sendall(b"GET /version HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n")
                    return stream.recv(100).startswith(b"HTTP/1.1 200")
            except (ssl.SSLError, ConnectionError):
                return False

    def check(self, program, side, cases, seen):
        def right(case):
            return side in (case.in_etcd if program == "etcd" and case.in_etcd is not None else case.accepted)
        wrong = {case.name: "accepted" if one else "refused" for case, one in zip(cases, seen) if one != right(case)}
        self.assertEqual(wrong, {})

    def compare_listeners(self, cases, *flags, environment=None):
        if environment is None:
            flags += tuple(f"--{side}trusted-ca-file={self.save_authorities(cases)}" for side in ("", "peer-"))
        contexts = [self.context(ssl.PROTOCOL_TLS_CLIENT, case.sent) for case in cases]
        etcd, cairn = (self.start(program, flags, environment=environment) for program in ("etcd", "cairn"))
        for member, port, version in ((etcd, "client", TLS12), (etcd, "peer", TLS12), (cairn, "client", TLS12),
                                      (cairn, "client", TLS13), (cairn, "peer", TLS12)):
            with self.subTest(program=member.name, port=port, version=version.name):
                speaks_http = member is etcd or port == "client"
                self.check(member.name, "client", cases,
                           [self.lets_in(getattr(member, port), one, version, speaks_http) for one in contexts])

    def test_certificates_of_those_who_connect(self):
        self.compare_listeners(general_cases())

    def test_addresses_from_which_members_connect(self):
        elsewhere = x509.IPAddress(ipaddress.ip_address("127.0.0.2"))
        shown = [leaf(ROOT), leaf(ROOT, hosts=[elsewhere, "localhost"]), Certificate(ROOT, []),
                 leaf(ROOT, hosts=[elsewhere], name="elsewhere")]
        trusted = f"--peer-trusted-ca-file={self.save_authorities([])}"
        contexts = [self.context(ssl.PROTOCOL_TLS_CLIENT, [one]) for one in shown]
        etcd = self.start("etcd", [trusted])
        self.assertEqual([self.lets_in(etcd.peer, one, TLS12) for one in contexts], [True, True, True, False])
        # Unlike etcd, Cairn also refuses one that no member could serve with.
        for refused, says in ((contexts[3], "elsewhere.*it is shown from"), (contexts[2], "it is a client's")):
            cairn = self.start("cairn", [trusted])
            for one in (*contexts[:2], refused):  # the check follows the handshake, so only the log tells
                self.lets_in(cairn.peer, one, TLS12)
            wait_for(lambda: "refused a certificate" in cairn.log_text(), "the warning", explain=cairn.log_text)
            self.assertRegex(cairn.log_text(), f"refused a certificate.*{says}")

    def test_revocation_lists_in_der_and_pem(self):
        revoked = ISSUER.revoke(ISSUER.serial)
        self.compare_listeners(list(revocations()), f"--client-crl-file={self.save('der', revoked)}",
                               f"--peer-crl-file={self.save('pem', pem('X509 CRL', revoked))}")

    def test_with_several_lists_each_counts_for_its_issuer(self):
        lists = pem("X509 CRL", ROOT.revoke(0x20000)) + pem("X509 CRL", ISSUER.revoke(0x30000))
        cases = [Case(f"{serial:x} of {issuer.name}", accepted, [leaf(issuer, serial=serial), ISSUER])
                 for issuer, serial, accepted in ((ROOT, 0x20000, NEVER), (ROOT, 0x30000, BOTH),
                                                  (ISSUER, 0x20000, BOTH), (ISSUER, 0x30000, NEVER))]
        member = self.start("cairn", [f"--trusted-ca-file={self.save_authorities([])}",
                                      f"--client-crl-file={self.save('lists', lists)}"])
        self.check("cairn", "client", cases,
                   [self.lets_in(member.client, self.context(ssl.PROTOCOL_TLS_CLIENT, c.sent), TLS13) for c in cases])

    def test_allowed_host_names(self):
        self.compare_listeners(list(host_names()), "--client-cert-allowed-hostname=m1.etcd",
                               "--peer-cert-allowed-hostname=m1.etcd")

    def test_authorities_of_the_system(self):
        in_folder = authority()
        (self.folder / "trusted").mkdir()
        self.save("trusted/any name", in_folder.pem)
        cases = [Case("in the file", BOTH, [leaf(ROOT)]), Case("in the folder", BOTH, [leaf(in_folder)]),
                 Case("stranger", NEVER, [leaf(authority())])]
        self.compare_listeners(cases, "--client-cert-auth", "--peer-client-cert-auth",
                               environment={"SSL_CERT_FILE": str(self.save_authorities([])),
                                            "SSL_CERT_DIR": f"{self.folder}/missing:{self.folder}/trusted"})

    def handshakes_with(self, contexts, make_command):
        """Runs a program that dials one server for each context. Tells whether each first handshake succeeds."""
        with contextlib.ExitStack() as stack:
            waiting = stack.enter_context(selectors.DefaultSelector())
            urls = []
            for number in range(len(contexts)):
                listener = stack.enter_context(socket.create_server(("127.0.0.1", 0)))
                waiting.register(listener, selectors.EVENT_READ, number)
                urls.append(f"https://127.0.0.1:{listener.getsockname()[1]}")
            log = stack.enter_context(open(self.folder / "log", "wb"))
            stack.callback(stop, subprocess.Popen(make_command(urls), stdout=log, stderr=log, env=ENVIRONMENT))
            seen = {}
            while len(seen) < len(contexts):
                ready = waiting.select(PATIENCE_S)
                self.assertTrue(ready, (self.folder / "log").read_text())
                for key, _ in ready:
                    plain = stack.enter_context(key.fileobj.accept()[0])
                    plain.settimeout(PATIENCE_S)
                    try:
                        contexts[key.data].wrap_socket(plain, server_side=True).close()
                        seen[key.data] = True
                    except (ssl.SSLEOFError, ssl.SSLZeroReturnError, ConnectionError):
                        continue  # it has lost patience, and dials again
                    except ssl.SSLError:
                        seen[key.data] = False
                    waiting.unregister(key.fileobj)
            return [seen[number] for number in range(len(contexts))]

    def test_certificates_of_those_who_are_dialled(self):
        cases = [*general_cases(), *addresses()]
        trusted = self.save_authorities(cases)
        contexts = [self.context(ssl.PROTOCOL_TLS_SERVER, case.sent) for case in cases]
        own = leaf(ROOT)
        pair = self.save("own.pem", own.pem + own.key_pem())

        def command(*words):
            return lambda urls: [*words, f"--endpoints={','.join(urls)}", f"--cacert={trusted}",
                                 f"--dial-timeout={PATIENCE_S:.0f}s", f"--command-timeout={PATIENCE_S:.0f}s"]

        def server(*words):
            def make(urls):
                member = Member("self", *free_ports(2), pathlib.Path(tempfile.mkdtemp(dir=self.folder)))
                member.election_ms = 5000
                member.initial_cluster = ",".join([f"self={member.peer_url()}",
                                                   *(f"m{i}={url}" for i, url in enumerate(urls))])
                return [*words, *member.flags(), f"--peer-trusted-ca-file={trusted}", f"--peer-cert-file={pair}",
                        f"--peer-key-file={pair}"]
            return make

        for program, what, make in (("etcd", "command", command("etcdctl", "endpoint", "health")),
                                    ("cairn", "command", command(BINARY, "status")),
                                    ("etcd", "member", server("etcd")), ("cairn", "member", server(*COMMAND))):
            with self.subTest(program=program, what=what):
                self.check(program, "server", cases, self.handshakes_with(contexts, make))

    def file_forms(self):
        """(name, whether etcdctl accepts it, whether cairn does, the certificate's file, the key's)."""
        one, with_rsa, small = leaf(ROOT), leaf(ROOT, key=rsa_key(2048)), leaf(ROOT, key=rsa_key(1024))
        old, issued = serialization.PrivateFormat.TraditionalOpenSSL, leaf(ISSUER)
        curve = pem("EC PARAMETERS", bytes.fromhex("06082a8648ce3d030107"))
        for name, in_etcd, in_cairn, certificate, key in (
                ("PKCS#8", True, True, one.pem, one.key_pem()),
                ("PKCS#1", True, True, with_rsa.pem, with_rsa.key_pem(old)),
                ("RSA 1024", True, True, small.pem, small.key_pem()),
                ("EC PARAMETERS first", True, True, one.pem, curve + one.key_pem(old)),
                ("wrong label", True, True, one.pem, one.key_pem(old).replace("EC PRIVATE", "PRIVATE")),
                ("one file", True, True, one.key_pem() + one.pem, one.pem + one.key_pem()),
                ("CRLF", True, True, one.pem.replace("\n", "\r\n"), one.key_pem().replace("\n", "\r\n")),
                ("blank lines", True, True, one.pem.replace("\n", "\n\n"), one.key_pem().replace("\n", "\n\n")),
                ("text around", True, True, f"Subject: one\n{one.pem}end", f"# key\n{one.key_pem().strip()}"),
                ("SHA-1 in an extra", True, True, one.pem + authority(ROOT, digest="sha1").pem, one.key_pem()),
                ("byte order mark", False, True, "\ufeff" + one.pem, "\ufeff" + one.key_pem()),
                ("issuer first", False, False, ISSUER.pem + issued.pem, issued.key_pem()),
                ("key of another type", False, False, one.pem, with_rsa.key_pem())):
            yield name, in_etcd, in_cairn, self.save("form.pem", certificate), self.save("form.key", key)

    def test_forms_of_files(self):
        trusted = self.save_authorities([])
        # In TLS 1.2, OpenSSL would neither serve with this certificate nor accept it.
        member = self.start("cairn", [f"--trusted-ca-file={trusted}", "--tls-max-version=TLS1.2"],
                            own=leaf(ROOT, key_usage("key_encipherment")))
        for name, in_etcd, in_cairn, certificate, key in self.file_forms():
            for words, accepted in ((["etcdctl", "member", "list"], in_etcd), ([BINARY, "store", "list"], in_cairn)):
                result = subprocess.run([*words, f"--endpoints={member.client_url()}", f"--cacert={trusted}",
                                         f"--cert={certificate}", f"--key={key}", "--dial-timeout=60s",
                                         "--command-timeout=60s"],
                                        capture_output=True, text=True, env=ENVIRONMENT, check=False)
                with self.subTest(form=name, program=words[0]):
                    self.assertEqual(result.returncode == 0, accepted, result.stderr)


if __name__ == "__main__":
    unittest.main()
