"""What a program offers to its users: flags, variables, keys of the configuration file, exit statuses, HTTP routes,
gRPC methods, metrics and commands of ./x. services_surface.py adds what needs further services. `lost` compares two
programs and returns the names that only the first one has.
"""

import json
import pathlib
import re
import subprocess
import tempfile
import urllib.error
import urllib.request

import cluster
from cluster import ROOT, run_cairn

MISSING = "missing"  # may be added later
UNIMPLEMENTED = 12  # status in gRPC

# Accepted values other than a flag's default.
VALUES = """
--auto-compaction-mode=revision --auto-compaction-retention=1
--auto-compaction-mode=periodic --auto-compaction-retention=30m
--cors=* --cors=http://a,http://b
--debug
-name m1 -max-txn-ops 5 --max-wals 5 -pre-vote
--election-timeout=50000
--enable-grpc-gateway=false
--force-new-cluster
--grpc-keepalive-interval=0s
--initial-cluster=m1=http://localhost:2380 --name=m1
--initial-cluster-state=existing
--initial-cluster-state=new
--leader-lease --leader-lease-drift=1
--listen-client-urls=http://[::1]:0,unix://client --advertise-client-urls=http://example.com:2379
--listen-peer-urls=http://127.0.0.1:0
--log-format=console
--log-level=debug
--log-level=warn
--log-level=error
--log-level=fatal
--log-outputs=stdout,stderr
--max-request-bytes=16777216
--pre-vote=f
--quota-backend-bytes=-1
--serializable-max-staleness=1s
--snapshot-catchup-entries=0
--snapshot-count=1
""".strip().splitlines()

# Exit statuses. DIR is an empty folder, FILE is a file.
COMMANDS = """

--version
--help
help recover
version
sever
server --version
server --help
server --nonsense
server --name
server --heartbeat-interval=fast
server --initial-cluster-state=old
server --listen-client-urls=127.0.0.1:2379
server --data-dir=FILE/data
recover --data-dir=DIR
recover --data-dir=DIR --yes --initial-advertise-peer-urls=http://127.0.0.1:1
verify
verify --help
verify --data-dir=DIR --wal-dir=FILE
""".removeprefix("\n").removesuffix("\n").split("\n")

PROBES = ["/health", "/health?serializable=true&exclude=NOSPACE", "/livez", "/livez?verbose",
          "/livez/serializable_read", "/metrics", "/readyz", "/readyz?verbose&exclude=non_learner",
          "/readyz/data_corruption", "/readyz/linearizable_read", "/readyz/non_learner", "/readyz/serializable_read",
          "/readyz/nothing", "/version", "/nothing"]


def flags():
    """The flags with their defaults, from `cairn help server`."""
    return dict(re.findall(r"^  --([a-z0-9-]+)=?(.*)$", run_cairn("help", "server").stdout, re.MULTILINE))


# Flags whose default cannot be given as a value.
WITHOUT_DEFAULT = {"initial-cluster": "default=http://localhost:2380", "snapshot-count": "1",
                   "snapshot-catchup-entries": "1", "experimental-snapshot-catchup-entries": "1"}
TRANSPORT_KEYS = ["cert-file", "key-file", "client-cert-file", "client-key-file", "client-cert-auth", "trusted-ca-file",
                  "auto-tls", "crl-file", "allowed-hostname", "skip-client-san-verification"]


def warnings_of(result):
    """The warnings of a program that accepted its settings and then failed to start. Wrong ones end with status 2."""
    assert result.returncode == 1, result.stderr
    return [json.loads(line)["msg"] for line in result.stderr.splitlines() if '"warn"' in line]


def known(names, warnings):
    return {name: MISSING if any(f"{name} is unknown" in warning for warning in warnings) else "known"
            for name in names}


def settings(defaults, folder):
    """Sets all flags at once to their defaults, as variables and as keys of a file."""
    nowhere = str(folder / "file/data")
    values = {**defaults, **WITHOUT_DEFAULT, "data-dir": nowhere}
    variables = ["ETCD_" + name.upper().replace("-", "_") for name in defaults]
    # A flag takes precedence over its variable. There is a warning about that unless the variable is unknown.
    by_variables = run_cairn("server", *(f"--{name}={value}" for name, value in values.items()),
                             environment={name: "1" for name in variables})
    sides = ("client-transport-security", "peer-transport-security")
    keys = [*values, *(f"{side}.{key}" for side in sides for key in TRANSPORT_KEYS)]
    file = folder / "config.yml"
    lines = [f"{name}: '{value}'" for name, value in values.items() if name != "config-file"]
    lines += [f"{side}: {{{', '.join(f'{key}: ' for key in TRANSPORT_KEYS)}}}" for side in sides]
    file.write_text("\n".join(lines), encoding="utf-8")
    by_file = run_cairn("server", f"--config-file={file}")
    return {"variables": known(variables, warnings_of(by_variables)),
            "keys of the file": known(keys, warnings_of(by_file))}


def command_lines():
    """Exit statuses."""
    with tempfile.TemporaryDirectory(prefix="cairn-surface-") as name:
        folder = pathlib.Path(name)
        (folder / "file").touch()
        (folder / "empty").mkdir()

        def status(line):
            arguments = line.replace("FILE", f"{folder}/file").replace("DIR", f"{folder}/empty").split()
            return run_cairn(*arguments).returncode

        defaults = flags()
        return {"flags": defaults, **settings(defaults, folder),
                "values": {line: status(f"server --data-dir=FILE/data {line}") for line in VALUES},
                "exit statuses": {line: status(line) for line in COMMANDS}}


def shape(value):
    """The names and types in a JSON value, on which programs may rely."""
    if isinstance(value, dict):
        return {name: shape(each) for name, each in value.items()}
    if isinstance(value, list):
        # Fields with default values are left out, so the elements may have different fields.
        shapes = [shape(each) for each in value]
        if shapes and isinstance(shapes[0], dict):
            return [{name: each[name] for each in shapes for name in each}]
        return shapes[:1]
    return type(value).__name__


def fetch(member, path, body=None):
    """Status, content type, and the shape of a JSON body. For a stream, only the first line."""
    data = None if body is None else json.dumps(body).encode()
    try:
        answer = urllib.request.urlopen(urllib.request.Request(f"http://{member.client}{path}", data), timeout=60)
    except urllib.error.HTTPError as error:
        answer = error
    with answer:
        kind = answer.headers["Content-Type"]
        if answer.status == 501:
            return MISSING
        said = {"status": answer.status, "type": kind}
        return {**said, "shape": shape(json.loads(answer.readline()))} if kind == "application/json" else said


KEY = {"key": "a2V5"}
WATCH = {"create_request": {**KEY, "start_revision": 1, "prev_kv": True}}
# These run in this order on one member, and each depends on those before it. So add new ones at the end.
GATEWAY = [
    ("lease/grant", {"ID": 7, "TTL": 1000}), ("kv/put", {**KEY, "value": "dg==", "lease": 7}),
    ("kv/put", {**KEY, "value": "dw==", "lease": 7, "prev_kv": True}), ("kv/put", {}), ("kv/range", KEY),
    ("kv/range", {**KEY, "revision": 99}),
    ("kv/txn", {"compare": [{**KEY, "target": "VERSION", "version": 2}],
                "success": [{"request_range": KEY}, {"request_put": KEY}]}),
    ("watch", WATCH), ("lease/keepalive", {"ID": 7}), ("lease/timetolive", {"ID": 7, "keys": True}),
    ("kv/lease/timetolive", {"ID": 8}), ("lease/leases", {}), ("kv/lease/leases", {}),
    ("kv/deleterange", {**KEY, "prev_kv": True}), ("kv/compaction", {"revision": 2}),
    ("kv/compaction", {"revision": 1}), ("lease/revoke", {"ID": 7}), ("kv/lease/revoke", {"ID": 7}),
    ("cluster/member/list", {}),
    ("cluster/member/add", {"peerURLs": ["unix:///nonexistent/cairn"], "isLearner": True}),
    ("cluster/member/remove", {"ID": 1}),
    ("cluster/member/update", {"ID": 1, "peerURLs": ["http://127.0.0.1:1"]}), ("cluster/member/promote", {"ID": 1}),
    ("maintenance/alarm", {"action": "ACTIVATE", "alarm": "NOSPACE", "memberID": 1}), ("kv/put", KEY),
    ("maintenance/alarm", {}),
    ("maintenance/alarm", {"action": "DEACTIVATE", "alarm": "NOSPACE", "memberID": 1}), ("maintenance/status", {}),
    ("maintenance/defragment", {}), ("maintenance/hash", {}), ("maintenance/hashkv", {}), ("maintenance/snapshot", {}),
    ("maintenance/transfer-leadership", {"targetID": 1}), ("maintenance/downgrade", {}), ("auth/status", {}),
    ("auth/authenticate", {}), ("lock/lock", {}), ("election/campaign", {"name": "ZQ=="}), ("nothing", {}),
]


def routes(member):
    found = {f"POST /v3/{path} {json.dumps(body)}": fetch(member, f"/v3/{path}", body) for path, body in GATEWAY}
    assert len(found) == len(GATEWAY), "two requests are equal"
    return {**found, **{f"GET {path}": fetch(member, path) for path in PROBES},
            **{f"POST {base}/kv/range": fetch(member, f"{base}/kv/range", KEY) for base in ("/v3beta", "/v3alpha")}}


def call(member, method):
    """The status of a gRPC call with an empty message."""
    # A method that is not served refuses before the message has arrived, and curl then drops the answer. So try again
    # without a message.
    for body in (bytes(5), b""):
        result = subprocess.run(["curl", "--silent", "--http2-prior-knowledge", "--max-time", "60", "--dump-header",
                                 "-", "--output", "/dev/null", "--header", "content-type: application/grpc",
                                 "--header", "te: trailers", "--header", "grpc-timeout: 5S",  # a lock may be taken
                                 "--data-binary", "@-", f"http://{member.client}{method}"],
                                input=body, capture_output=True, check=False)
        status = re.search(rb"^grpc-status: *(\d+)", result.stdout, re.MULTILINE)
        if status:
            return MISSING if int(status.group(1)) == UNIMPLEMENTED else int(status.group(1))
    raise AssertionError(f"{method} gave no status: {result}")


def methods(folder="etcd"):
    """All methods in a description of an API that do not take a stream of messages. The gateway's routes cover
    those."""
    for file in sorted((ROOT / "proto" / folder).glob("*.proto")):
        text = file.read_text(encoding="utf-8")
        package = re.search(r"^package (\w+);", text, re.MULTILINE)
        for service, body in re.findall(r"^service (\w+) \{(.*?)^\}", text, re.MULTILINE | re.DOTALL):
            for method in re.findall(r"rpc (\w+)\((?!stream)", body):
                yield f"/{package.group(1)}.{service}/{method}"


def metrics(member):
    """The types of all metrics, with the names of their labels."""
    page = member.get("/metrics")[1]
    types = dict(re.findall(r"^# TYPE (\S+) (\S+)$", page, re.MULTILINE))
    found = {name: {"type": kind, "labels": {}} for name, kind in types.items()}
    for name, labels in re.findall(r"^(\w+)(?:\{(.*)\})? ", page, re.MULTILINE):
        family = name if name in types else re.sub("_(bucket|sum|count)$", "", name)
        found[family]["labels"].update((label, "there") for label in re.findall(r'(\w+)="', labels))
    return found


def commands():
    """The commands of ./x, with their options."""
    def options(*command):
        told = subprocess.run([*command, "--help"], capture_output=True, text=True, cwd=ROOT, check=True).stdout
        return {option: "there" for option in re.findall(r"^  (?:-\w, )?(--[a-z0-9-]+)", told, re.MULTILINE)}
    told = subprocess.run(["./x", "help"], capture_output=True, text=True, cwd=ROOT, check=True).stdout
    found = {command: {} for command in re.findall(r"^  ([a-z]+)", told, re.MULTILINE)}
    found["run"] = options("python3", "-B", "tools/run_cluster.py")
    found["bench"] = options("python3", "-B", "bench/compare.py")
    found["endurance"] = options("./x", "endurance")
    for command, option in re.findall(r"^  ([a-z]+) \[?(--[a-z0-9-]+)", told, re.MULTILINE):
        found[command][option] = "there"
    return found


def usages():
    """The verbs and flags of each command of cairn but the server, from its help."""
    found = {}
    for command in sorted(set(re.findall(r"^  ([a-z][\w-]*)", run_cairn("help").stdout, re.MULTILINE)) - {"server"}):
        told = run_cairn("help", command).stdout
        verbs = re.findall(rf"^(?:usage:| +) cairn {command} ([a-z|]+)(?: |$)", told, re.MULTILINE)
        # A line may begin with several flags, each with the name of its value.
        heads = re.findall(r"^  (-\S+(?: (?:-\S+|[A-Z]\S*))*)", told, re.MULTILINE)
        names = [*"|".join(verbs).split("|"), *re.findall(r"(?<!\S)-[\w-]+", " ".join(heads))]
        found[command] = {name: "there" for name in names if name}
    return found


def read():
    with cluster.Cluster(size=1) as members:
        member = members.members[0]
        # The routes add a learner that never starts. Without an agreement before that, calls for users would wait.
        cluster.wait_for(lambda: "has agreed on a version" in member.log_text(), "the formats are agreed on")
        served = {"routes": routes(member), "methods": {method: call(member, method) for method in methods()}}
        return {**command_lines(), **served, "metrics": metrics(member), "commands": commands(), "usages": usages()}


def lost(before, now, path=""):
    """The names that `before` has and `now` lacks or defines differently."""
    if before == MISSING:
        return []
    if isinstance(before, dict) and isinstance(now, dict):
        return [each for name in before if before[name] != MISSING for each in
                (lost(before[name], now[name], f"{path}/{name}") if name in now else [f"{path}/{name}: gone"])]
    if isinstance(before, list) and isinstance(now, list) and before and now:
        return lost(before[0], now[0], f"{path}[]")
    return [] if before == now else [f"{path}: was {before!r}, is {now!r}"]
