#!/usr/bin/env python3
"""A file of the wrong kind for a TLS flag is named as what it is, and the command in the message converts it."""

import pathlib
import shutil
import subprocess
import tempfile
import unittest

import needs
from certificates import Authority
from cluster import PATIENCE_S, free_ports, run_cairn

needs.program("default-jdk-headless", "keytool")

PASSWORD = "secret"
EXPORT = f"openssl pkcs12 -export -in m.pem -inkey m.key -passout pass:{PASSWORD} -out"
# The flag, the command that makes the file f, what the message calls it, and whether it can be converted.
WRONG = [
    ("cert-file", "cp m.key f", "a private key,", False),
    ("cert-file", "cp m.csr f", "a certificate request", False),
    ("cert-file", "openssl x509 -in m.pem -outform DER -out f", "a certificate in DER", True),
    ("cert-file", f"{EXPORT} f", "a PKCS#12 key store", True),
    ("cert-file", "base64 m.pem > f", "PEM that is encoded in base64 once more", True),
    ("cert-file", "iconv -t UTF-16 m.pem > f", "text in UTF-16", True),
    ("key-file", "cp m.pem f", "a certificate,", False),
    ("key-file", "openssl pkey -in m.key -pubout -out f", "a public key", False),
    ("key-file", "openssl pkey -in m.key -outform DER -out f", "a private key in DER", True),
    ("key-file", f"openssl pkey -in m.key -aes128 -passout pass:{PASSWORD} -out f", "a private key with a pass", True),
    ("key-file", f"openssl ec -in m.key -aes128 -passout pass:{PASSWORD} -out f", "a private key with a pass", True),
    ("key-file", f"{EXPORT} f", "a PKCS#12 key store", True),
    ("key-file", f"{EXPORT} m.p12 && keytool -importkeystore -srckeystore m.p12 -srcstorepass {PASSWORD} "
                 f"-destkeystore f -deststoretype JKS -deststorepass {PASSWORD}", "a Java key store", True),
    ("trusted-ca-file", "touch f", "an empty file", False),
    ("trusted-ca-file", "cp list f", "a revocation list,", False),
    ("trusted-ca-file", "openssl crl -in list -outform DER -out f", "a revocation list in DER", False),
    ("trusted-ca-file", "openssl crl2pkcs7 -nocrl -certfile ca.pem -out f", "a PKCS#7 bundle", True),
    ("trusted-ca-file", "openssl crl2pkcs7 -nocrl -certfile ca.pem -outform DER -out f", "a PKCS#7 bundle", True),
    ("trusted-ca-file", "openssl x509 -in ca.pem -addtrust clientAuth -out f", "a certificate with OpenSSL's", True),
    ("client-crl-file", "cp ca.pem f", "a certificate,", False),
    ("peer-crl-file", "gzip < list > f", "a file compressed with gzip", False),
    ("peer-trusted-ca-file", "cp ca.key f", "a private key,", False),
]


class Files(unittest.TestCase):
    def setUp(self):
        self.folder = pathlib.Path(tempfile.mkdtemp(prefix="cairn-tls-files-"))
        self.addCleanup(shutil.rmtree, self.folder, ignore_errors=True)
        Authority(self.folder).sign("m")

    def shell(self, command):
        """Answers each question with the password. In a session of its own, programs have no terminal to ask at."""
        result = subprocess.run(f"yes {PASSWORD} | ({command})", shell=True, cwd=self.folder, capture_output=True,
                                text=True, start_new_session=True, timeout=PATIENCE_S, check=False)
        self.assertEqual(result.returncode, 0, f"{command}: {result.stderr}")

    def error_with(self, flag, name):
        """The data directory cannot be made, so the member also ends if it accepts the files."""
        files = {"cert-file": "m.pem", "key-file": "m.key", flag: name}
        client, peer = (f"http://127.0.0.1:{port}" for port in free_ports(2))
        result = run_cairn("server", f"--data-dir={self.folder}/m.pem/data", f"--listen-peer-urls={peer}",
                           f"--listen-client-urls={client}", f"--advertise-client-urls={client}",
                           *(f"--{one}={self.folder / file}" for one, file in files.items()))
        self.assertEqual(result.returncode, 1, result.stderr)
        return result.stderr.splitlines()[-1]

    def test_the_kind_is_named_and_the_advice_works(self):
        (self.folder / "ca.cnf").write_text("[ca]\ndefault_ca=a\n[a]\ndatabase=index\ndefault_md=sha256\n")
        self.shell("touch index && openssl ca -config ca.cnf -cert ca.pem -keyfile ca.key -gencrl -crldays 1 -out list")
        for flag, make, kind, convertible in WRONG:
            with self.subTest(flag=flag, make=make):
                self.shell(f"rm -f f new.* && {make}")
                message = self.error_with(flag, "f")
                self.assertIn(f"--{flag}: {self.folder}/f seems to be {kind}", message)
                command = message.partition("; convert it: ")[2]
                self.assertEqual(bool(command), convertible, message)
                if command:
                    for step in command.split(" && "):  # one program would eat the answers for the next
                        self.shell(step)
                    self.assertIn("m.pem/data", self.error_with(flag, "new.pem"))

    def test_a_command_names_its_own_flag(self):
        result = run_cairn("status", f"--endpoints=https://127.0.0.1:{free_ports(1)[0]}",
                           f"--cacert={self.folder}/ca.key")
        self.assertIn(f"--cacert: {self.folder}/ca.key seems to be a private key", result.stderr)

    def test_a_key_that_go_cannot_use_is_refused(self):
        self.shell("openssl req -x509 -newkey ed448 -nodes -subj /CN=m -keyout m.key -out m.pem")
        self.assertIn("a key that etcd's clients cannot use", self.error_with("cert-file", "m.pem"))


if __name__ == "__main__":
    unittest.main()
