"""A small S3 client that sends exactly what a test tells it, also what real clients never send. It never tries
again."""

import base64
import collections
import hashlib
import hmac
import http.client
import json
import re
import select
import socket
import ssl
import time
import urllib.parse
import xml.etree.ElementTree as ElementTree
from xml.sax.saxutils import escape

from cluster import PATIENCE_S

Key = collections.namedtuple("Key", "id secret")
TemporaryKey = collections.namedtuple("TemporaryKey", "id secret token")
MIB = 1 << 20
UNSIGNED = "UNSIGNED-PAYLOAD"
# What a request raises if its member dies.
BROKEN = (OSError, http.client.HTTPException)


def quote(text, safe=""):
    return urllib.parse.quote(text, safe=safe)


def sha256(data):
    return hashlib.sha256(data).hexdigest()


def b64(data):
    return base64.b64encode(data).decode()


def etag_of(data):
    return f'"{hashlib.md5(data).hexdigest()}"'


def query_text(query):
    """A list repeats its name, and keeps its order as in MinIO's clients."""
    pairs = sorted((quote(name), value if isinstance(value, list) else [value]) for name, value in query.items())
    return "&".join(f"{name}={quote(str(value))}" for name, values in pairs for value in values)


def token_field(key, name="x-amz-security-token"):
    return {name: key.token} if isinstance(key, TemporaryKey) else {}


class Signer:
    """Signatures of version 4, for one request."""

    def __init__(self, key, region, at, service="s3"):
        self.time = time.strftime("%Y%m%dT%H%M%SZ", time.gmtime(at))
        self.scope = f"{self.time[:8]}/{region}/{service}/aws4_request"
        self.credential = f"{key.id}/{self.scope}"
        self.secret = b"AWS4" + key.secret.encode()
        for part in self.scope.split("/"):
            self.secret = hmac.digest(self.secret, part.encode(), "sha256")
        self.last = None  # each chunk's signature covers the one before it

    def sign(self, algorithm, *lines):
        text = "\n".join([algorithm, self.time, self.scope, *lines])
        self.last = hmac.digest(self.secret, text.encode(), "sha256").hex()
        return self.last

    def request(self, method, path, query, headers, payload):
        names = sorted(headers)
        fields = "".join(f"{name}:{re.sub(' +', ' ', headers[name].strip(' '))}\n" for name in names)
        canonical = "\n".join([method, path, query_text(query), fields, ";".join(names), payload])
        return self.sign("AWS4-HMAC-SHA256", sha256(canonical.encode("latin-1")))

    def chunk(self, data):
        return self.sign("AWS4-HMAC-SHA256-PAYLOAD", self.last, sha256(b""), sha256(data))

    def trailer(self, line):
        return self.sign("AWS4-HMAC-SHA256-TRAILER", self.last, sha256(f"{line}\n".encode()))


def aws_chunked(data, size, signer=None, trailer=None):
    """`data` in chunks of `size` bytes. `trailer` is a line such as "name:value"."""
    def head(piece):
        return (f"{len(piece):x}" + (f";chunk-signature={signer.chunk(piece)}" if signer else "") + "\r\n").encode()
    pieces = [data[at:at + size] for at in range(0, len(data), size)]
    body = b"".join(head(piece) + piece + b"\r\n" for piece in pieces) + head(b"")
    if trailer:
        body += f"{trailer}\r\n".encode()
        body += f"x-amz-trailer-signature:{signer.trailer(trailer)}\r\n".encode() if signer else b""
    return body + b"\r\n"


class Answer:
    def __init__(self, response):
        self.status, self.headers = response.status, response.headers
        self.body = b"" if self.headers["content-type"] == "text/event-stream" else response.read()  # it never ends

    def __repr__(self):
        return f"{self.status} {dict(self.headers)} {self.body[:1000]!r}"

    def ok(self):
        if self.status >= 300:
            raise AssertionError(f"the request failed: {self}")
        return self

    def all(self, path):
        """The texts of the elements at a path such as "Contents/Key"."""
        found = ElementTree.fromstring(self.body).findall("/".join("{*}" + name for name in path.split("/")))
        return [element.text or "" for element in found]

    def one(self, path):
        return next(iter(self.all(path)), None)

    def temporary_key(self):
        return TemporaryKey(*(self.ok().one(f"*/Credentials/{name}")
                              for name in ("AccessKeyId", "SecretAccessKey", "SessionToken")))

    def outcome(self):
        """Such as "200" or "404 NoSuchKey"."""
        if self.status < 400 or not self.body:
            return str(self.status)
        return f"{self.status} {self.one('Code') or self.one('Error/Code')}"


class Request:
    """A signed request. A test may change it before it is sent."""

    def __init__(self, method, target, headers, body, signer):
        self.method, self.target, self.headers, self.body, self.signer = method, target, headers, body, signer

    def head(self, version="1.1"):
        """The bytes before the body."""
        fields = "".join(f"{name}: {value}\r\n" for name, value in self.headers.items())
        return f"{self.method} {self.target} HTTP/{version}\r\n{fields}\r\n".encode("latin-1")


class Client:
    """Threads may share it. A `path` is "bucket/key", not encoded."""

    def __init__(self, address, key, tls=None, region="us-east-1"):
        self.address, self.key, self.tls, self.region = address, key, tls, region
        self.idle = collections.deque()

    def close(self):
        while self.idle:
            self.idle.pop().close()

    def connect(self):
        host, port = self.address.split(":")
        connection = socket.create_connection((host, int(port)), PATIENCE_S)
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        return self.tls.wrap_socket(connection, server_hostname=host) if self.tls else connection

    def connection(self):
        while True:
            try:
                connection = self.idle.pop()
            except IndexError:
                return self.connect()
            if not select.select([connection], [], [], 0)[0]:
                return connection
            connection.close()  # the member has closed it

    def sign(self, method, path, body=b"", query=None, headers=None, payload=None, skew_s=0, service="s3"):
        """`body`: bytes, or pieces of bytes. With pieces, the caller gives the payload hash and the length."""
        signer = Signer(self.key, self.region, time.time() + skew_s, service)
        path, query, payload = "/" + quote(path, "/"), query or {}, payload or sha256(body)
        headers = {"host": self.address, "x-amz-date": signer.time, "x-amz-content-sha256": payload,
                   **token_field(self.key), **{name.lower(): str(value) for name, value in (headers or {}).items()}}
        signature = signer.request(method, path, query, headers, payload)
        headers["authorization"] = (f"AWS4-HMAC-SHA256 Credential={signer.credential}, "
                                    f"SignedHeaders={';'.join(sorted(headers))}, Signature={signature}")
        if isinstance(body, bytes) and (body or method in ("PUT", "POST")):
            headers.setdefault("content-length", str(len(body)))
        return Request(method, f"{path}?{query_text(query)}" if query else path, headers, body, signer)

    def presign(self, method, path, body=b"", expires_s=600, skew_s=0):
        signer = Signer(self.key, self.region, time.time() + skew_s)
        path, headers = "/" + quote(path, "/"), {"host": self.address}
        query = {"X-Amz-Algorithm": "AWS4-HMAC-SHA256", "X-Amz-Credential": signer.credential,
                 "X-Amz-Date": signer.time, "X-Amz-Expires": expires_s, "X-Amz-SignedHeaders": "host",
                 **token_field(self.key, "X-Amz-Security-Token")}
        query["X-Amz-Signature"] = signer.request(method, path, query, headers, UNSIGNED)
        return self.unsigned(method, f"{path}?{query_text(query)}", body)

    def form(self, bucket, fields, conditions=None, file_name="f", until="2099-01-01T00:00:00.000Z"):
        """Returns the request, whose file has one byte. Without `conditions`, the policy demands just `fields`."""
        signer = Signer(self.key, self.region, time.time())
        own = {"x-amz-algorithm": "AWS4-HMAC-SHA256", "x-amz-credential": signer.credential, "x-amz-date": signer.time}
        exact = {"bucket": bucket, **own, **({} if conditions else fields)}
        conditions = [["eq", f"${name}", value] for name, value in exact.items()] + (conditions or [])
        policy = b64(json.dumps({"expiration": until, "conditions": conditions}).encode())
        fields = {**fields, **own, "policy": policy,
                  "x-amz-signature": hmac.digest(signer.secret, policy.encode(), "sha256").hex()}
        parts = [f'name="{name}"\r\n\r\n{value}' for name, value in fields.items()]
        parts.append(f'name="file"; filename="{file_name}"\r\n\r\nx')
        body = "".join(f"--cut\r\nContent-Disposition: form-data; {part}\r\n" for part in parts) + "--cut--\r\n"
        request = self.unsigned("POST", f"/{bucket}", body.encode())
        request.headers["content-type"] = "multipart/form-data; boundary=cut"
        return request

    def sts(self, action="AssumeRole", **parameters):
        """Returns the request. Only AssumeRole is signed."""
        request = self.sign("POST", "", query_text({"Action": action, **parameters}).encode(), service="sts",
                            headers={"content-type": "application/x-www-form-urlencoded"})
        if action != "AssumeRole":
            del request.headers["authorization"]
        return request

    def unsigned(self, method, target, body=b""):
        return Request(method, target, {"host": self.address, "content-length": str(len(body))}, body, None)

    def send(self, request):
        connection = self.connection()
        try:
            try:
                connection.sendall(request.head())
                for piece in [request.body] if isinstance(request.body, bytes) else request.body:
                    connection.sendall(piece)
            except (ConnectionError, ssl.SSLEOFError):
                pass  # a refusal may come before the body's end
            answer = receive(connection, request.method)
        except BaseException:
            connection.close()
            raise
        if answer.headers["connection"] == "close":
            connection.close()
        else:
            self.idle.append(connection)
        return answer

    def request(self, *arguments, **options):
        return self.send(self.sign(*arguments, **options))

    def put(self, path, body=b"", **options):
        return self.request("PUT", path, body, **options)

    def get(self, path, **options):
        return self.request("GET", path, **options)

    def head(self, path, **options):
        return self.request("HEAD", path, **options)

    def delete(self, path, **options):
        return self.request("DELETE", path, **options)

    def read(self, path):
        return self.get(path).ok().body

    def copy(self, source, target, headers=None, **options):
        return self.put(target, headers={"x-amz-copy-source": quote(source, "/"), **(headers or {})}, **options)

    def keys(self, bucket, **query):
        """All keys of a bucket, page by page."""
        keys, query = [], {"list-type": 2, "encoding-type": "url", **query}
        while True:
            page = self.get(bucket, query=query).ok()
            keys += [urllib.parse.unquote(key) for key in page.all("Contents/Key")]
            if page.one("IsTruncated") == "false":
                return keys
            query["continuation-token"] = page.one("NextContinuationToken")

    def post_delete(self, bucket, body):
        return self.request("POST", bucket, body, {"delete": ""}, {"content-md5": b64(hashlib.md5(body).digest())})

    def delete_keys(self, bucket, keys, quiet=False):
        objects = "".join(f"<Object><Key>{escape(key)}</Key></Object>" for key in keys)
        return self.post_delete(bucket, f"<Delete><Quiet>{str(quiet).lower()}</Quiet>{objects}</Delete>".encode())

    def begin(self, path, headers=None):
        """Begins a multipart upload, and returns its id."""
        return self.request("POST", path, query={"uploads": ""}, headers=headers).ok().one("UploadId")

    def put_part(self, path, upload, number, body, **options):
        return self.put(path, body, query={"uploadId": upload, "partNumber": number}, **options)

    def complete(self, path, upload, parts, headers=None):
        """`parts`: pairs of a number and an ETag."""
        listed = "".join(f"<Part><PartNumber>{n}</PartNumber><ETag>{etag}</ETag></Part>" for n, etag in parts)
        body = f"<CompleteMultipartUpload>{listed}</CompleteMultipartUpload>".encode()
        return self.request("POST", path, body, {"uploadId": upload}, headers)


def receive(connection, method="GET"):
    """The next final answer on a socket."""
    with http.client.HTTPResponse(connection, method=method) as response:
        response.begin()
        return Answer(response)
