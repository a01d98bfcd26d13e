#!/usr/bin/env python3
"""Which folder of the product may include which. system_use_test.py says who may use the operating system."""

import itertools
import sys

from sources import check_all, includes_of, is_test

# The parts of a folder, from the lowest to the highest. A part may include those before the last "<" in front of it.
# "." stands for the files in the folder itself.
LAYERS = {
    "src": "base < env raft < net < replication < library store < convert < cluster < objects < services < config "
           "< operations < program",
    "src/net": "framing tls < bridge transport http < relay",
    "src/replication": "wal snapshot < replica",
    "src/library": "node < .",
    "src/store": "command mvcc < alarm auth lease",
    "src/cluster": "background membership < version monitor < placement trust < apply archive leader witness "
                   "< member < datadir",
    "src/objects": ". < cipher < disk ledger < chain catalog < client manager < backup check remote < node",
    "src/services": "frontend < console objects < etcd s3 zookeeper < router < jobs mount primary sharding volumes",
    "src/services/etcd": "bolt state < backup < api restore < config json < . < wiring",
    "src/services/jobs": "spec < core < programs records < local planner sandbox worker < api < wiring",
    "src/services/mount": "tree < wire < client machine < cleaner fuse gateway < wiring",
    "src/services/primary": ". < pair < wiring",
    "src/services/s3": "protocol < gateway link < config webhooks < wiring",
    "src/services/sharding": "state < order < gateway < reshard < recovery wiring",
    "src/services/volumes": "format < session state < api sqlite < wiring",
    "src/services/zookeeper": "wire < tree client < machine backup < api import < admin < config < wiring",
    "src/operations": "common logs offline < backups members < disks < trust < users settings < status declare "
                      "< activity stores setup sites past usage < imports",
    "src/operations/backups": ". repository < transfer < wiring < commands",
    "src/operations/users": ". < account < signon",
    "src/program": "data_node < server < witness < cli",
}
RANKS = {folder: {part: rank for rank, layer in enumerate(layers.split("<")) for part in layer.split()}
         for folder, layers in LAYERS.items()}
# Services and the object store see their member through host_view.h.
SERVICES = ("src/services/", "src/objects/", "examples/queue_service/")
WHOLE_HOST = tuple(f"src/cluster/member/{name}.h" for name in
                   ("all_groups", "group_member", "host", "host_context", "host_io", "host_loop"))


def parts(path):
    return [*path.split("/")[:-1], "."]


def problem_with(path, header):
    if path.startswith(SERVICES) and header in WHOLE_HOST:
        return "a service sees its member through src/cluster/member/host_view.h"
    if not path.startswith("src/"):
        return None
    if header.startswith(("../", "sim/", "tests/", "bench/", "fuzz/")):
        return "the product includes only itself, by paths from the root"
    if not header.startswith("src/"):
        return None
    shared = list(itertools.takewhile(lambda pair: pair[0] == pair[1], zip(parts(path), parts(header))))
    folder = "/".join(part for part, _ in shared)
    if folder not in RANKS:
        return None
    own, theirs = parts(path)[len(shared)], parts(header)[len(shared)]
    if unknown := {own, theirs} - RANKS[folder].keys():
        return f"{folder}/{unknown.pop()} is in no layer: add it to LAYERS"
    if RANKS[folder][theirs] >= RANKS[folder][own]:
        return f"in {folder}, {theirs} is not below {own}: move what both need into a lower layer"
    return None


def check_file(path, text):
    if is_test(path):
        return []
    return [(line, f"includes {header}: {why}") for line, _, header in includes_of(text)
            if (why := problem_with(path, header))]


BAD = [("src/base/x.h", "src/env/env.h"), ("src/raft/x.h", "src/env/time.h"), ("src/odd/x.cc", "src/base/types.h"),
       ("src/replication/wal/x.cc", "src/replication/replica/replica.h"), ("src/net/x.cc", "src/net/tls/context.h"),
       ("src/services/zookeeper/wiring/x.cc", "src/services/etcd/state/machine.h"),
       ("src/library/node/x.cc", "src/library/mailbox.h"),
       ("src/store/mvcc/x.cc", "src/convert/converter.h"),
       ("src/env/x.cc", "sim/world.h"), ("src/env/x.cc", "../base/types.h"),
       ("src/services/s3/wiring/x.cc", "src/cluster/member/host.h")]
GOOD = [("src/library/x.cc", "src/library/node/node.h"), ("src/store/mvcc/x.cc", "src/store/mvcc/files/flush.h"),
        ("src/base/x.cc", "src/base/types.h"), ("src/base/x_test.cc", "src/env/env.h"),
        ("src/services/s3/wiring/x_test.cc", "src/cluster/member/host.h")]

if __name__ == "__main__":
    examples = ([(path, f'#include "{header}"\n') for path, header in pairs] for pairs in (BAD, GOOD))
    sys.exit(check_all("layers", check_file, *examples))
