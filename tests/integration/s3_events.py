"""What tests of bucket events share: a webhook's receiver, a reader of streams, and every kind of change."""

import hashlib
import http.client
import http.server
import json
import threading

from cluster import wait_for
from s3_client import b64

CHANGES = ("s3:ObjectCreated:*", "s3:ObjectRemoved:*")


class Receiver(http.server.ThreadingHTTPServer):
    """It answers with `status`. `bodies` has what it has confirmed."""

    request_queue_size = 64

    class Handler(http.server.BaseHTTPRequestHandler):
        protocol_version = "HTTP/1.1"

        def do_POST(self):
            body, status = self.rfile.read(int(self.headers["content-length"])), self.server.status
            self.server.last_head = (self.path, self.headers["content-type"], self.headers["authorization"])
            if status == 200:
                self.server.bodies.append(json.loads(body))
            self.wfile.write(b"HTTP/1.1 %d -\r\nContent-Length: 0\r\n\r\n" % status)

        def log_message(self, *_):
            pass

    def __init__(self, status=200, tls=None):
        super().__init__(("127.0.0.1", 0), self.Handler)
        if tls:
            self.socket = tls.wrap_socket(self.socket, server_side=True)
        self.status, self.bodies, self.last_head = status, [], None
        self.url = f"{'https' if tls else 'http'}://127.0.0.1:{self.server_port}/hook"
        threading.Thread(target=self.serve_forever, args=(0.05,), daemon=True).start()

    def __exit__(self, *_):
        self.shutdown()
        self.server_close()

    def events(self):
        """Pairs of a name and a path, in the order of the changes and without repetitions."""
        by_sequencer = {body["Records"][0]["s3"]["object"]["sequencer"]: body for body in list(self.bodies)}
        return [(body["EventName"], body["Key"]) for _, body in sorted(by_sequencer.items())]

    def wait(self, count):
        wait_for(lambda: len(self.events()) >= count, f"{count} events arrive", explain=lambda: str(self.events()))
        return self.events()


class Stream:
    """It has begun to listen when it is made."""

    def __init__(self, client, bucket, events="s3:ObjectCreated:*", **query):
        self.connection = client.connect()
        self.connection.sendall(client.sign("GET", bucket, query={"events": events, "ping": 1, **query}).head())
        self.response = http.client.HTTPResponse(self.connection)
        self.response.begin()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.response.close()
        self.connection.close()

    def next(self):
        """The next record, or None once the server has ended the stream."""
        found = []

        def read_line():
            try:
                line = self.response.readline()
            except http.client.IncompleteRead:
                line = b""
            found.extend(json.loads(line)["Records"] or [] if line else [None])
            return found
        wait_for(read_line, "the stream has a record")
        return found[0]

    def next_key(self):
        return self.next()["s3"]["object"]["key"]


def subscribe(client, bucket, webhook, events=CHANGES, **filters):
    rules = "".join(f"<FilterRule><Name>{k}</Name><Value>{v}</Value></FilterRule>" for k, v in filters.items())
    body = (f"<NotificationConfiguration><QueueConfiguration><Queue>arn:minio:sqs::{webhook}:webhook</Queue>" +
            "".join(f"<Event>{name}</Event>" for name in events) +
            f"<Filter><S3Key>{rules}</S3Key></Filter></QueueConfiguration></NotificationConfiguration>")
    return put_document(client, bucket, "notification", body)


def put_document(client, path, name, text):
    body = text.encode()
    return client.put(path, body, query={name: ""}, headers={"content-md5": b64(hashlib.md5(body).digest())})


def change_in_every_way(s3, plain, locked):
    """Yields the name and the path of each event, after its change. The second bucket has object lock."""
    odd = f"{plain}/a/b c+ü&~.txt"
    s3.put(odd, b"bytes", headers={"content-type": "text/plain", "cache-control": "no-cache",
                                   "x-amz-meta-two-words": 'a "b"'}).ok()
    yield "s3:ObjectCreated:Put", odd
    s3.put(f"{plain}/empty").ok()
    yield "s3:ObjectCreated:Put", f"{plain}/empty"
    s3.copy(odd, f"{plain}/copy").ok()
    yield "s3:ObjectCreated:Copy", f"{plain}/copy"
    s3.send(s3.form(plain, {"key": "form", "Content-Type": "text/plain"})).ok()
    yield "s3:ObjectCreated:Post", f"{plain}/form"
    upload = s3.begin(f"{plain}/parts", {"content-type": "image/png"})
    s3.complete(f"{plain}/parts", upload, [(1, s3.put_part(f"{plain}/parts", upload, 1, b"p").headers["etag"])]).ok()
    yield "s3:ObjectCreated:CompleteMultipartUpload", f"{plain}/parts"
    put_document(s3, odd, "tagging", "<Tagging><TagSet><Tag><Key>k</Key><Value>v</Value></Tag></TagSet></Tagging>").ok()
    yield "s3:ObjectCreated:PutTagging", odd
    s3.delete(odd, query={"tagging": ""}).ok()
    yield "s3:ObjectCreated:DeleteTagging", odd
    s3.delete(odd).ok()
    yield "s3:ObjectRemoved:Delete", odd
    s3.delete_keys(plain, ["copy"]).ok()
    yield "s3:ObjectRemoved:Delete", f"{plain}/copy"

    path = f"{locked}/k"
    version = s3.put(path, b"first").ok().headers["x-amz-version-id"]
    yield "s3:ObjectCreated:Put", path
    put_document(s3, path, "legal-hold", "<LegalHold><Status>OFF</Status></LegalHold>").ok()
    yield "s3:ObjectCreated:PutLegalHold", path
    put_document(s3, path, "retention", "<Retention><Mode>GOVERNANCE</Mode>"
                 "<RetainUntilDate>2099-01-01T00:00:00Z</RetainUntilDate></Retention>").ok()
    yield "s3:ObjectCreated:PutRetention", path
    s3.delete(path).ok()
    yield "s3:ObjectRemoved:DeleteMarkerCreated", path
    s3.delete(path, query={"versionId": version}, headers={"x-amz-bypass-governance-retention": "true"}).ok()
    yield "s3:ObjectRemoved:Delete", path
