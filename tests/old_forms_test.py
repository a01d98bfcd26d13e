#!/usr/bin/env python3
"""Each idea has one form in the product: docs/internals/adding.md#the-kit. This test refuses the rivals."""

import re
import sys
from typing import NamedTuple

from sources import ROOT, check_all, is_test
from system_use_test import without_comments_and_strings


class Rule(NamedTuple):
    pattern: str
    advice: str
    example: str
    # The beginnings of the paths that may use the form, each with its reason.
    exceptions: dict[str, str]
    scope: tuple[str, ...] = ("src/", "examples/")


RULES = [
    Rule(r"\bTimerId\b|\bnode::Timer\b", "use env::Timer", "env::TimerId timer_;", {
        "src/env/": "implements timers",
        "src/cluster/member/group_scope.h": "is an Executor",
        "src/services/primary/pair/requests.h": "a hot path, where the scheduled task owns its request",
    }),
    Rule(r"\bBackgroundWork\b"
         r"|\b(?:Run|Work)\(\s*\[[^\]]*\](?:\(\) mutable)?\s*\{\s*(?:\*\w+ =|\w+->emplace\()",
         "use env::OnWorker", "worker_->Run([this, saved] { *saved = Save(); }, done);", {
             "src/env/worker.h": "implements it",
         }),
    Rule(r"\bstd::(?:async|promise)\b", "use env::OnWorker", "auto saved = std::async(Save);", {
        "src/library/node.cc": "the program's own threads wait for the node's loop",
        "src/operations/backups/transfer/": "blocking code, which has no loop that could take a result",
        "src/operations/backups/wiring/await_loop.h": "lets such code wait for a loop",
        "src/operations/imports/s3/pass.cc": "see backup/transfer",
        "src/operations/sites/followed_bytes.cc": "see backup/transfer",
    }),
    Rule(r"\bSetFrameHandler\(", "a new call between members is a transport::Endpoint; name its owner here",
         "host.SetFrameHandler(1, 2, handler);", {
             "src/cluster/member/": "hands out the frames; its own notices and the clock's are released formats",
             "src/operations/activity/exchange.cc": "owns Endpoints",
             "src/operations/backups/wiring/backup_service.cc": "owns an Endpoint",
             "src/operations/status/raft_view.cc": "a released format, with question and answer in one kind",
             "src/operations/backups/wiring/": "owns Endpoints",
             "src/services/router/store_router.cc": "the relay: streams on a hot path, in a released format",
             "src/services/sharding/order/": "calls to shards: batches on a hot path, in a released format",
             "src/services/router/user_copies.cc": "a released format without tags",
         }),
    Rule(r"\[\]\((?:const )?(?:Status|Result<[^()]*>|Bytes|auto)&*\) \{\}",
         "an error vanishes: use a background::Job, or background::LogFailure",
         "replica.Propose(command, deadline, [](const Result<std::string>&) {});", {
             "src/cluster/leader/lease_duties.cc": "the question only starts the leader's keeper of leases",
             "src/cluster/member/group_member.cc": "see lease_duties.cc",
             "src/services/mount/cleaner/fsck_part.cc": "visits items, not errors",
         }),
    Rule(r"(?:\(void\) ?|std::ignore = )co_await\b",
         "an error vanishes: return it, or give it to background::LogFailure", "(void)co_await Propose(command);", {
             "src/objects/backup/block_mover.cc": "fails next if any block is missing",
             "src/services/mount/wiring/lost_files.cc": "a failed scan only leaves a path incomplete",
             "src/operations/users/signon/service.cc": "only waits a moment for the user's copies",
         }),
    Rule(r"\bmessage\(\)\s*(?:\.(?:r?find|starts_with|ends_with|compare)\(|[=!]=)"
         r"|(?:[=!]=|\b(?:StrContains|StartsWith|EndsWith)\()\s*[\w.>()-]*\bmessage\(\)"
         r"|\b(\w+) = [\w.>()-]*\bmessage\(\);(?=[\s\S]{0,400}?\b\1(?:\.(?:r?find|starts_with|ends_with)\(| [=!]=))",
         "a message is for people: decide by a Reason", 'if (why.message().ends_with("busy")) Wait();', {
             "src/cluster/member/groups/local_groups.cc": "only avoids repeating a line of the log",
             "src/net/tls/credentials.cc": "see local_groups.cc",
             "src/objects/client/keyring.cc": "see local_groups.cc",
             "src/objects/node/own_disks.cc": "see local_groups.cc",
             "src/operations/members/member_changes.cc": "cuts a prefix from a message",
             "src/program/cli/command_line.cc": "only avoids saying the same words twice",
             "src/services/frontend/etcd/errors.cc": "decodes etcd's texts, which are its protocol",
             "src/services/jobs/local/tasks.cc": "cuts a message to its first line",
             "src/services/jobs/wiring/cluster_command.cc": "ends a message with a line break",
             "src/services/volumes/session/channel.cc": "see command_line.cc",
             "src/operations/stores/volume_command.cc": "see command_line.cc",
         }),
    Rule(r"\bEndpointList\b", "use client::BlockingClient", "client::EndpointList members(dialer);", {
        "src/services/frontend/client/": "implements it",
        "src/services/mount/fuse/gateway_finder.h": "searches while the mount's loop runs",
    }),
    Rule(r"\benv::(?:Enter|EnterMain|OnMain|TakeOn|StopLanes|ResumeLanes|RunsAlone|LaneLoop)\b|\bMarkSocketAsIo\b",
         "an object never leaves its loop: send it a message", "env::EnterMain();", {}),
    Rule(r"(?m)^ +constexpr char \w+\[", "make it static, or a pointer to it ends with its function",
         '  constexpr char kPage[] = "docs/README.md";', {}),
    Rule(r"\bGroupMember\b", "a service sees a store through its narrow interface", "member::GroupMember* group;", {},
         scope=("src/services/", "src/objects/", "examples/queue_service/")),
    Rule(r"\b(?:Wal::Open|WriteCatalog|RenewIdentity|datadir::WriteIdentity)\(", "use datadir::FolderWriter",
         "auto log = wal::Wal::Open(env, options);", {
             "src/config/data_dir.cc": "the member keeps its own identity",
         }, scope=("src/config/", "src/program/", "src/services/", "src/operations/")),
]


def check_file(path, text):
    if is_test(path):
        return []
    rules = [rule for rule in RULES if path.startswith(rule.scope) and not path.startswith(tuple(rule.exceptions))
             and re.search(rule.pattern, text)]
    code = without_comments_and_strings(text) if rules else ""
    return [(code.count("\n", 0, match.start()) + 1, f"{match.group().split('(')[0]}: {rule.advice}")
            for rule in rules for match in re.finditer(rule.pattern, code)]


def needless_exceptions():
    for rule in RULES:
        for name in rule.exceptions:
            files = [ROOT / name] if not name.endswith("/") else (ROOT / name).rglob("*.*")
            if not any(file.is_file() and re.search(rule.pattern, file.read_text(errors="replace")) for file in files):
                yield f"{name} no longer needs its exception from \"{rule.advice}\": remove that"


if __name__ == "__main__":
    bad = [("src/services/s3/x.cc", rule.example) for rule in RULES]
    good = [("src/services/s3/x_test.cc", rule.example) for rule in RULES]
    good += [("src/services/s3/x.cc", "env::Timer timer_;  // no TimerId"), ("src/program/x.cc", "GroupMember* group;")]
    needless = list(needless_exceptions())
    for problem in needless:
        print(problem)
    sys.exit(check_all("old forms", check_file, bad, good) or bool(needless))
