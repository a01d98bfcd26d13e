"""Certificates for tests, made with the openssl program in a folder of the test."""

import atexit
import functools
import pathlib
import shutil
import ssl
import subprocess
import tempfile
import time

import needs

needs.program("openssl", "openssl")


def openssl(*arguments, folder):
    subprocess.run(["openssl", *arguments], cwd=folder, check=True, capture_output=True, timeout=60)


def trusting(ca_file):
    """A client that checks certificates as strictly as Python does from 3.13 on, so Debian 12 fails where 13 would."""
    context = ssl.create_default_context(cafile=ca_file)
    context.verify_flags |= ssl.VERIFY_X509_STRICT
    return context


class Authority:
    def __init__(self, folder, name="ca"):
        folder.mkdir(exist_ok=True)
        self.folder = folder
        self.name = name
        openssl("req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-days", "2",
                "-subj", f"/CN={name}", "-addext", "keyUsage=critical,keyCertSign,cRLSign",
                "-keyout", f"{name}.key", "-out", f"{name}.pem", folder=folder)

    def path(self, name):
        return str(self.folder / name)

    def sign(self, name, hosts="IP:127.0.0.1,DNS:localhost", subject=None, days=1, purposes="serverAuth,clientAuth"):
        """Makes NAME.pem and NAME.key, or replaces them. By default NAME is also the common name."""
        openssl("req", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes",
                "-subj", subject or f"/CN={name}", "-keyout", f"{name}.key.new", "-out", f"{name}.csr",
                folder=self.folder)
        (self.folder / f"{name}.ext").write_text(f"subjectAltName={hosts}\nextendedKeyUsage={purposes}\n")
        openssl("x509", "-req", "-in", f"{name}.csr", "-CA", f"{self.name}.pem", "-CAkey", f"{self.name}.key",
                "-CAcreateserial", "-days", str(days), "-extfile", f"{name}.ext", "-out", f"{name}.pem.new",
                folder=self.folder)
        for kind in ("key", "pem"):
            (self.folder / f"{name}.{kind}.new").rename(self.folder / f"{name}.{kind}")

    def sign_expired(self, name):
        """OpenSSL 3.5 refuses a negative number of days, so the certificate ends in the second of its making."""
        self.sign(name, days=0)
        last_valid_second = int(time.time())
        while int(time.time()) <= last_valid_second:
            time.sleep(0.05)

    def server_flags(self, name, prefix="--"):
        return [f"{prefix}cert-file={self.path(name)}.pem", f"{prefix}key-file={self.path(name)}.key",
                f"{prefix}trusted-ca-file={self.path(self.name)}.pem", f"{prefix}client-cert-auth"]

    def etcdctl_flags(self, name=None):
        own = [f"--cert={self.path(name)}.pem", f"--key={self.path(name)}.key"] if name else []
        return [f"--cacert={self.path(self.name)}.pem", *own]

    def ssl_context(self, name=None, protocols=("http/1.1",)):
        context = trusting(self.path(f"{self.name}.pem"))
        context.set_alpn_protocols(list(protocols))
        if name:
            context.load_cert_chain(self.path(f"{name}.pem"), self.path(f"{name}.key"))
        return context


@functools.cache
def shared_authority():
    """The CA for all clusters of this process. A test may sign more names, but must replace none of these."""
    folder = pathlib.Path(tempfile.mkdtemp(prefix="cairn-certificates-"))
    atexit.register(shutil.rmtree, folder, ignore_errors=True)
    authority = Authority(folder)
    authority.sign("member")
    authority.sign("root")
    # etcd's JSON gateway refuses a certificate with a common name.
    authority.sign("client", subject="/O=clients")
    return authority
