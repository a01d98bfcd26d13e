"""Identity providers on loopback, and what their clients do. Import it after needs.modules has found jwt."""

import base64
import http.server
import json
import secrets
import subprocess
import threading
import time
import urllib.parse

import jwt
from cryptography.hazmat.primitives.asymmetric import ec, ed25519, rsa

from cluster import PATIENCE_S, wait_for
from s3_client import TemporaryKey
from s3_cluster import aws_environment

ROLE = "arn:aws:iam::123456789012:role/any"


def unpadded(data):
    return base64.urlsafe_b64encode(data).rstrip(b"=").decode()


class Issuer(http.server.ThreadingHTTPServer):
    """Publishes keys, and signs whatever a test asks for. Use it as a context."""

    class Handler(http.server.BaseHTTPRequestHandler):
        protocol_version = "HTTP/1.1"

        def do_GET(self):
            if self.server.away:
                return
            text = json.dumps({"keys": self.server.published} if self.path == "/keys" else
                              {"issuer": self.server.url, "jwks_uri": f"{self.server.url}/keys",
                               "authorization_endpoint": self.server.url, "token_endpoint": self.server.url,
                               "scopes_supported": ["openid", "profile", "email"]})
            chunks = "".join(f"{len(piece):x}\r\n{piece}\r\n" for piece in (text[:9], text[9:], ""))
            self.wfile.write(f"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n{chunks}".encode())

        def do_POST(self):
            form = dict(urllib.parse.parse_qsl(self.rfile.read(int(self.headers["content-length"])).decode()))
            text = json.dumps({"error": "invalid_client", "error_description": f"no code for {form['redirect_uri']}"})
            self.wfile.write(f"HTTP/1.1 401 Unauthorized\r\nContent-Length: {len(text)}\r\n\r\n{text}".encode())

    def __init__(self):
        super().__init__(("127.0.0.1", 0), self.Handler)
        self.url, self.away, self.published = f"http://127.0.0.1:{self.server_port}", False, []
        self.key = self.add_key("ES256")
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def __exit__(self, *_):
        self.shutdown()
        self.server_close()

    def add_key(self, algorithm, bits=2048):
        """Returns the arguments for jwt.encode."""
        if algorithm == "ES256":
            key = ec.generate_private_key(ec.SECP256R1())
            point = key.public_key().public_numbers()
            public = {"kty": "EC", "crv": "P-256", "x": unpadded(point.x.to_bytes(32)),
                      "y": unpadded(point.y.to_bytes(32))}
        else:
            edwards = algorithm == "EdDSA"
            key = ed25519.Ed25519PrivateKey.generate() if edwards else rsa.generate_private_key(65537, bits)
            public = json.loads(jwt.algorithms.get_default_algorithms()[algorithm].to_jwk(key.public_key()))
        name = {"kid": secrets.token_hex(4)}
        self.published.append(public | name)
        return {"key": key, "algorithm": algorithm, "headers": name}

    def token(self, subject, *groups, key=None, **changes):
        """A claim whose value is None is left out."""
        claims = {"iss": self.url, "aud": "cairn", "sub": subject, "groups": groups, "iat": time.time(),
                  "exp": int(time.time()) + 3600, **changes}
        return jwt.encode({name: value for name, value in claims.items() if value is not None}, **key or self.key)


def trust(cluster, providers):
    """Before the cluster starts."""
    (cluster.folder / "oidc.yml").write_text(json.dumps(providers))
    for member in cluster.members:
        member.extra.append(f"--oidc-file={cluster.folder}/oidc.yml")
    return cluster


def log_in(cluster, token):
    """Returns the user, the password and the access key."""
    (cluster.folder / "token").write_text(token + "\n")
    tries = []

    def attempt():  # a stall may end one
        tries.append(cluster.cairn("login", f"--token-file={cluster.folder}/token", "--json"))
        return tries[-1].stdout
    got = json.loads(wait_for(attempt, "the token signs on", explain=lambda: tries[-1].stderr))
    key = TemporaryKey(got["access_key_id"], got["secret_access_key"], got["session_token"])
    return got["user"], got["password"], key


def keys_of_real_clients(cluster, token):
    """awscli and boto3 each trade the token for a key."""
    from s3_boto import boto_client
    printed = subprocess.run(
        ["/usr/bin/aws", f"--endpoint-url={cluster.url()}", "sts", "assume-role-with-web-identity",
         f"--role-arn={ROLE}", "--role-session-name=test", f"--web-identity-token={token}"],
        env=aws_environment(cluster.key, cluster.folder), stdout=subprocess.PIPE, timeout=5 * PATIENCE_S, check=True)
    with boto_client(cluster.url(), cluster.key, service="sts") as sts:
        answer = sts.assume_role_with_web_identity(RoleArn=ROLE, RoleSessionName="test", WebIdentityToken=token)
    return [key_in(json.loads(printed.stdout)), key_in(answer)]


def key_in(answer):
    return TemporaryKey(*(answer["Credentials"][name] for name in ("AccessKeyId", "SecretAccessKey", "SessionToken")))
