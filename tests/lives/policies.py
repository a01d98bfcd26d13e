"""Random policies of one bucket, and what they must mean for a client without a key."""

import contextlib
import json

from .model import RIGHTS, allows
from .services import Bucket

BUCKET = "shared"
FOLDERS = ("public", "private")
ACTIONS = ("GetObject", "PutObject", "DeleteObject", "PutObjectTagging", "Get*", "Put*")
# Each request with the actions that it amounts to.
REQUESTS = (
    ("GET", {}, ["GetObject"]),
    ("GET", {"query": {"versionId": "null"}}, ["GetObjectVersion", "GetObject"]),
    ("GET", {"query": {"tagging": ""}}, ["GetObjectTagging"]),
    ("PUT", {}, ["PutObject"]),
    ("PUT", {"headers": {"x-amz-tagging": "a=b"}}, ["PutObject", "PutObjectTagging"]),
    ("DELETE", {}, ["DeleteObject"]),
    ("DELETE", {"query": {"versionId": "null"}}, ["DeleteObjectVersion", "DeleteObject"]),
)


def draw(rng):
    """Statements, each an effect, an action and a pattern of keys."""
    patterns = ["*", *(f"{folder}/*" for folder in FOLDERS)]
    return (("Allow", rng.choice(["*", "*", *ACTIONS]), rng.choice(patterns)),
            *((rng.choice(["Allow", "Deny", "Deny"]), rng.choice(ACTIONS), rng.choice(patterns)) for _ in range(2)))


def document(statements):
    return json.dumps({"Version": "2012-10-17", "Statement": [
        {"Effect": effect, "Principal": "*", "Action": f"s3:{action}", "Resource": f"arn:aws:s3:::{BUCKET}/{keys}"}
        for effect, action, keys in statements]})


@contextlib.contextmanager
def requests(world):
    """A function that repeats a request until it is answered. Each try runs in the context around()."""
    def request(*words, around=contextlib.nullcontext, **options):
        def attempt():
            with around():
                return bucket.request(*words, **options)
        return world.insist(f"a call to {BUCKET}", attempt)
    with contextlib.closing(Bucket(world.site, BUCKET, world.site.root)) as bucket:
        bucket.open()
        yield request


def prepare(world):
    with requests(world) as request:
        request("PUT", accept=["BucketAlreadyOwnedByYou"])
        for folder in FOLDERS:
            request("PUT", f"{folder}/GET", b"text")


def check(world):
    possible = world.policies.possible(BUCKET)
    with requests(world) as request:
        for folder in FOLDERS:
            for method, options, actions in REQUESTS:
                key = f"{folder}/{method}"
                passes = request(method, key, signed=False, accept=["AccessDenied"], **options).status < 300
                world.count("probes")
                if passes not in {allows(statements, actions, key) for statements in possible}:
                    world.fail(RIGHTS, (passes, *actions),
                               f"an unsigned {method} of {key} with {options} "
                               f"{'passes' if passes else 'is refused'} under the policy {possible}")
