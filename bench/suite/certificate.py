"""A certificate for the members of a cluster. It has signed itself, so clients and members trust it by its file."""

import pathlib
import ssl
import subprocess

from .network import ADDRESS


class Certificate:
    def __init__(self, folder: pathlib.Path) -> None:
        self.file, self.key = folder / "cert.pem", folder / "key.pem"
        subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes",
                        "-days", "2", "-subj", "/CN=bench", "-addext", f"subjectAltName=IP:127.0.0.1,IP:{ADDRESS}",
                        "-keyout", str(self.key), "-out", str(self.file)], check=True, capture_output=True)
        self.context = ssl.create_default_context(cafile=str(self.file))

    def member_flags(self) -> list[str]:
        """TLS for clients and between members."""
        return [*(f"--{side}cert-file={self.file}" for side in ("", "peer-")),
                *(f"--{side}key-file={self.key}" for side in ("", "peer-")), f"--peer-trusted-ca-file={self.file}"]
