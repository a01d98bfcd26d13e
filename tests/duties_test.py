#!/usr/bin/env python3
"""Each background job says which promise of the status it keeps (docs/internals/adding.md#a-duty).

A job that hangs, or never starts, reports no error. Only a promise whose evidence grows old shows that.
"""

import re
import sys

from sources import ROOT, check_all, is_test

# By the file and the variables of the jobs.
KEEPS = {
    "src/cluster/leader/auto_compactor.h job_": "store_room",
    "src/operations/backups/wiring/scheduling.cc job_": "backup",
    "src/operations/sites/service.cc thread_": "standby",
    "src/operations/sites/service.cc lookout_thread_": "only_site",
    "src/operations/trust/keeper.h files_ record_ peers_": "certificates user_certificates",
    "src/services/s3/wiring/bucket_room.h job_": "bucket_room",
    "src/services/volumes/api/duties.h trim_": "store_room",
}
# For the others: how the operator learns that they have stopped, or why that does no harm.
WAITED_FOR = "a command or a client waits for it"
ONLY_ROOM = "it only frees room, and the status warns of full disks"
ONLY_SPEED = "only speed depends on it"
NO_PROMISE = {
    "src/cluster/leader/leader_members.h promote_": WAITED_FOR,
    "src/cluster/member/host.h jobs_": "the status shows a store as moving; the rest is only speed",
    "src/cluster/version/version_keeper.h job_": "the last step of an upgrade waits for it",
    "src/objects/manager/coder.h job_": ONLY_ROOM,
    "src/objects/manager/manager.cc purge_ release_ collect_ sweep_": ONLY_ROOM,
    "src/objects/manager/manager.cc job repair_": "the problems objects_counting and objects_lack_copies last",
    "src/objects/manager/mover.h job_": "a draining disk stays so; the rest is only balance",
    "src/operations/backups/wiring/member_job.h job_": "each MemberJob has a row of its own",
    "src/operations/backups/wiring/service.cc refill_": "the problem objects_unreadable lasts",
    "src/operations/sites/fence_keeper.h job_": WAITED_FOR,
    "src/operations/stores/balancer.h job_": ONLY_SPEED,
    "src/operations/usage/survey.h job_": WAITED_FOR,
    "src/services/mount/cleaner/cleaner.h announce_": WAITED_FOR,
    "src/services/mount/cleaner/collector.h open_ fill_ upgrade_": WAITED_FOR,
    "src/services/mount/cleaner/collector.h orphans_ remains_ dead_ floor_ sweep_ clones_ prune_": ONLY_ROOM,
    "src/services/mount/cleaner/collector.h give_way_": ONLY_ROOM,
    "src/services/mount/cleaner/compactor.h urgent_ compact_": ONLY_ROOM,
    "src/services/mount/wiring/hosted_mounts.cc free_removed_": ONLY_ROOM,
    "src/services/s3/webhooks/dispatcher.h clear_streams_": ONLY_ROOM,
    "src/services/sharding/reshard/copier.h copy_ abandon_": "a shard that is not split fills its own quota",
    "src/services/sharding/reshard/driver.h open remove sample": "a shard that is not split fills its own quota",
    "src/services/volumes/api/duties.h disarm_ undo_ pin_": WAITED_FOR,
}
# The status shows only their errors and long passes. This list may only shrink.
UNPROVEN = [
    "src/cluster/leader/state_comparison.h ask_",
    "src/objects/manager/manager.cc scrub_ old_disks_",
    "src/objects/manager/watcher.cc wanted",
    "src/objects/manager/watcher.h watches_ review_",
    "src/operations/trust/recorded_keys.h begin_ recall_ logins_ welcome_",
    "src/operations/trust/recorded_nodes.h ending_",
    "src/operations/users/signon/service.cc expiry_",
    "src/services/mount/cleaner/collector.h lapsed_ schedule_",
    "src/services/s3/gateway/gateway.cc expire_",
    "src/services/s3/webhooks/sender.h job_",
    "src/services/volumes/api/duties.h save_ages_",
    "src/services/zookeeper/api/sweeper.h job_",
]
DECLARED = {(row.split()[0], name) for row in [*KEEPS, *NO_PROMISE, *UNPROVEN] for name in row.split()[1:]}


def jobs_in(text):
    """(line, variable) of each job."""
    kinds = "background::Job|MemberJob" + ("|Job" if "using Job = background::Job" in text else "")
    return [(text.count("\n", 0, match.start()) + 1, name)
            for match in re.finditer(rf"\b(?:{kinds})>* +(\w+(?:,\s+\w+)*)\s*[;{{=]", text)
            for name in re.findall(r"\w+", match[1])]


def check_file(path, text):
    if not path.startswith("src/") or is_test(path):
        return []
    return [(line, f"say in tests/duties_test.py which promise the job {name} keeps")
            for line, name in jobs_in(text) if (path, name) not in DECLARED]


def wrong_rows():
    promises = re.findall(r'\.name = "(\w+)"', (ROOT / "src/cluster/monitor/promises.cc").read_text())
    manual = (ROOT / "docs/operating/status.md").read_text()
    yield from (f"status.md lacks the promise {name}" for name in promises if f"| `{name}` |" not in manual)
    yield from (f"there is no promise {name}" for row in KEEPS.values() for name in row.split() if name not in promises)
    for path, name in sorted(DECLARED):
        if not (ROOT / path).exists() or name not in [found for _, found in jobs_in((ROOT / path).read_text())]:
            yield f"{path} has no job {name} any more"


BAD = [("src/x.h", text) for text in ("background::Job a_;", "std::optional<backup::MemberJob> a_;",
                                      "std::unique_ptr<background::Job> a_ = Make();", "background::Job a_{runner_")]
BAD.append(("src/operations/stores/balancer.h", "background::Job job_,\n  other_;"))
GOOD = [("src/x.h", "void Pass(background::Job& job);"), ("src/x_test.cc", "background::Job a_;")]

if __name__ == "__main__":
    wrong = list(wrong_rows())
    print(*wrong, sep="\n", end="\n" if wrong else "")
    sys.exit(check_all("duties", check_file, BAD, GOOD) or bool(wrong))
