"""Everything that a member's API says about its data, in a form that can be stored as JSON and compared."""

import base64
import hashlib
import json

LONGEST = 256  # for longer values only the hash is stored
OPS_IN_TXN = 128  # the default limit of a member
EVERYTHING = {"key": "AA==", "range_end": "AA=="}


def encoded(plain):
    return base64.b64encode(plain.encode()).decode()


def text(base64_text):
    """Converts bytes from the gateway to text with one character per byte."""
    value = base64.b64decode(base64_text)
    if len(value) > LONGEST:
        return f"{len(value)} bytes, SHA-256 {hashlib.sha256(value).hexdigest()}"
    return value.decode("latin-1")


def key_value(kv):
    """[key, value, create revision, modification revision, version, lease]. For a deletion, only the first and the
    fourth are valid."""
    return [text(kv["key"]), text(kv.get("value", "")),
            *(int(kv.get(name, 0)) for name in ("create_revision", "mod_revision", "version", "lease"))]


def state_at(member, revision):
    return member.post("/v3/kv/range", {**EVERYTHING, "revision": revision}).get("kvs", [])


def hash_at(member, revision):
    return member.post("/v3/maintenance/hashkv", {"revision": revision})["hash"]


def events_from(member, first, last):
    """The events that a watch of all keys gets from revision `first` to `last`."""
    request = {"create_request": {**EVERYTHING, "start_revision": first, "prev_kv": True}}
    events = []
    with member.open("/v3/watch", request) as stream:
        for line in stream:
            result = json.loads(line)["result"]
            assert not result.get("canceled"), result
            events += result.get("events", [])
            if events and int(events[-1]["kv"]["mod_revision"]) >= last:
                return events
    raise AssertionError(f"the watch ended before revision {last}")


def otherwise_alone(member, newest, events):
    """Keys for which a read of the single key differs from a read of a range. The two use different files."""
    together = {kv["key"]: [kv] for kv in newest}
    keys = sorted(together.keys() | {event["kv"]["key"] for event in events})
    differ = []
    for at in range(0, len(keys), OPS_IN_TXN):
        some = keys[at:at + OPS_IN_TXN]
        answer = member.post("/v3/kv/txn", {"success": [{"request_range": {"key": key}} for key in some]})
        alone = [response["response_range"].get("kvs", []) for response in answer["responses"]]
        differ += [text(key) for key, kvs in zip(some, alone, strict=True) if kvs != together.get(key, [])]
    return differ


def leases_of(member):
    """By id: the granted TTL and the keys. The remaining seconds are returned separately."""
    leases, left = {}, {}
    for lease in member.post("/v3/lease/leases", {}).get("leases", []):
        answer = member.post("/v3/lease/timetolive", {"ID": lease["ID"], "keys": True})
        leases[lease["ID"]] = {"ttl": int(answer["grantedTTL"]),
                               "keys": sorted(text(key) for key in answer.get("keys", []))}
        left[lease["ID"]] = int(answer["TTL"])
    return leases, left


def members_of(member):
    """Without client URLs, because the member publishes new ones when it starts."""
    members = member.post("/v3/cluster/member/list", {})["members"]
    return sorted([each["ID"], each.get("name", ""), each["peerURLs"], each.get("isLearner", False)]
                  for each in members)


def read(member):
    """(contents, remaining seconds of each lease)"""
    newest = member.post("/v3/maintenance/hashkv", {})
    revision, compacted = int(newest["header"]["revision"]), int(newest["compact_revision"])
    states = {at: state_at(member, at) for at in (compacted, (compacted + revision) // 2, revision)}
    events = events_from(member, compacted, revision)
    leases, left = leases_of(member)
    return {
        "cluster": newest["header"]["cluster_id"],
        "revision": revision,
        "compacted revision": compacted,
        "hashes": {str(at): hash_at(member, at) for at in states},
        "states": {str(at): [key_value(kv) for kv in state] for at, state in states.items()},
        "events": [[event.get("type", "PUT"), key_value(event["kv"]),
                    key_value(event["prev_kv"]) if "prev_kv" in event else None]
                   for event in events],
        "otherwise alone": otherwise_alone(member, states[revision], events),
        "leases": leases,
        "alarms": member.post("/v3/maintenance/alarm", {}).get("alarms", []),
        "members": members_of(member),
    }, left
