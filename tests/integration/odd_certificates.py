"""Certificates of any shape, also of shapes that libraries refuse to make. Needs python3-cryptography."""

import base64
import datetime
import functools
import ipaddress
import itertools
import subprocess

from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec, ed448, ed25519, padding

LOOPBACK = x509.IPAddress(ipaddress.ip_address("127.0.0.1"))
SERIALS = itertools.count(1)
HASHES = {"sha1": hashes.SHA1, "sha224": hashes.SHA224, "sha256": hashes.SHA256, "sha512": hashes.SHA512}
RSA_WITH = {"sha1": 5, "sha224": 14, "sha256": 11, "sha512": 13}
ECDSA_WITH = {"sha1": "1", "sha224": "3.1", "sha256": "3.2", "sha512": "3.4"}


def der(tag, *parts):
    body = b"".join(parts)
    size = len(body).to_bytes(2, "big").lstrip(b"\0") or b"\0"
    return bytes([tag]) + (size if len(body) < 128 else bytes([128 + len(size)]) + size) + body


def sequence(*parts):
    return der(0x30, *parts)


def integer(number):
    return der(2, number.to_bytes(number.bit_length() // 8 + 1, "big"))


def oid(dotted):
    first, second, *rest = map(int, dotted.split("."))
    body = [40 * first + second]
    for number in rest:
        body += [128 | number >> shift & 127 for shift in (21, 14, 7) if number >> shift] + [number & 127]
    return der(6, bytes(body))


def day(from_now):
    time = datetime.datetime.now(datetime.timezone.utc) + datetime.timedelta(days=from_now)
    return der(0x17, time.strftime("%y%m%d%H%M%SZ").encode())


def pem(label, data):
    return f"-----BEGIN {label}-----\n{base64.encodebytes(data).decode()}-----END {label}-----\n"


@functools.cache
def rsa_key(bits):
    """From the openssl program, because newer versions of the library make none below 1,024 bits."""
    made = subprocess.run(["openssl", "genrsa", str(bits)], check=True, capture_output=True)
    return serialization.load_pem_private_key(made.stdout, None)


def signer(key, digest, salt):
    """The algorithm's identifier, and a function that signs."""
    if isinstance(key, (ed25519.Ed25519PrivateKey, ed448.Ed448PrivateKey)):
        return sequence(oid("1.3.101.112" if isinstance(key, ed25519.Ed25519PrivateKey) else "1.3.101.113")), key.sign
    how = HASHES[digest]()
    if isinstance(key, ec.EllipticCurvePrivateKey):
        return sequence(oid(f"1.2.840.10045.4.{ECDSA_WITH[digest]}")), lambda data: key.sign(data, ec.ECDSA(how))
    if salt is None:
        return (sequence(oid(f"1.2.840.113549.1.1.{RSA_WITH[digest]}"), der(5)),
                lambda data: key.sign(data, padding.PKCS1v15(), how))
    sha256 = sequence(oid("2.16.840.1.101.3.4.2.1"), der(5))
    parameters = sequence(der(0xa0, sha256), der(0xa1, sequence(oid("1.2.840.113549.1.1.8"), sha256)),
                          der(0xa2, integer(salt)))
    return (sequence(oid("1.2.840.113549.1.1.10"), parameters),
            lambda data: key.sign(data, padding.PSS(padding.MGF1(how), salt), how))


def extension(value, critical=False):
    return sequence(oid(value.oid.dotted_string), der(1, b"\xff") if critical else b"", der(4, value.public_bytes()))


def key_usage(*names):
    every = ("digital_signature content_commitment key_encipherment data_encipherment key_agreement key_cert_sign "
             "crl_sign encipher_only decipher_only").split()
    return extension(x509.KeyUsage(**{name: name in names for name in every}), critical=True)


def extended_usage(*names):
    return extension(x509.ExtendedKeyUsage([getattr(x509.ExtendedKeyUsageOID, name) for name in names]))


class Certificate:
    """Without `issuer` it signs itself. `salt` asks for RSA-PSS. `name` is a common name or an x509.Name."""

    def __init__(self, issuer, extensions, name=None, key=None, days=(-2, 2), digest="sha256", salt=None, serial=None):
        self.serial = serial or next(SERIALS)
        self.name = name or f"certificate {next(SERIALS)}"
        if isinstance(self.name, str):
            self.name = x509.Name([x509.NameAttribute(x509.NameOID.COMMON_NAME, self.name)])
        self.key = key or ec.generate_private_key(ec.SECP256R1())
        issuer = issuer or self
        algorithm, sign = signer(issuer.key, digest, salt)
        public = self.key.public_key().public_bytes(serialization.Encoding.DER,
                                                    serialization.PublicFormat.SubjectPublicKeyInfo)
        # Without extensions it is of version 1.
        body = sequence(der(0xa0, integer(2)) if extensions else b"", integer(self.serial), algorithm,
                        issuer.name.public_bytes(), sequence(*map(day, days)), self.name.public_bytes(), public,
                        der(0xa3, sequence(*extensions)) if extensions else b"")
        self.pem = pem("CERTIFICATE", sequence(body, algorithm, der(3, b"\0", sign(body))))

    def key_pem(self, form=serialization.PrivateFormat.PKCS8):
        return self.key.private_bytes(serialization.Encoding.PEM, form, serialization.NoEncryption()).decode()

    def revoke(self, *serials):
        """A revocation list in DER format."""
        algorithm, sign = signer(self.key, "sha256", None)
        body = sequence(integer(1), algorithm, self.name.public_bytes(), day(-1), day(1),
                        sequence(*(sequence(integer(serial), day(-1)) for serial in serials)))
        return sequence(body, algorithm, der(3, b"\0", sign(body)))


def authority(issuer=None, *extensions, path_length=None, **options):
    return Certificate(issuer, [extension(x509.BasicConstraints(True, path_length), True), *extensions], **options)


def leaf(issuer, *extensions, hosts=(LOOPBACK,), **options):
    names = [x509.DNSName(host) if isinstance(host, str) else host for host in hosts]
    return Certificate(issuer, [extension(x509.SubjectAlternativeName(names)), *extensions], **options)
