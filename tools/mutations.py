#!/usr/bin/env python3
"""Activates each mutation in turn and counts how many seeds it takes to find it.

A mutation is a known bug with a name (src/base/mutation.h). Seeds run one after another, and each seed that fails is a
find. The median number of seeds per find shows how good the tests are at detecting this bug. A mutation that nothing
finds is a gap in the tests; the exit status is then 1.

Three searches look for a mutation, one after another until one finds it: a test written for it, the simulator, and the
random worlds of the core (src/raft/world_test.cc). --by selects one of them. --write generates
docs/internals/mutations.md, and --describe only its list of all mutations.

With --finds=1, the seed that last found a mutation runs first. Another seed that finds it is recorded instead.
"""

import argparse
import concurrent.futures
import fcntl
import functools
import json
import os
import pathlib
import re
import shlex
import statistics
import subprocess
import sys
import textwrap
import time
from typing import Callable, Optional

ROOT = pathlib.Path(__file__).resolve().parent.parent
sys.path.insert(0, str(ROOT))

from bench.suite import report

# Maximum length of a row in the page, see tests/docs_lines_test.py.
MOST_IN_ROWS = 160
PAGE = ROOT / "docs/internals/mutations.md"
# Each line has a mutation, the search that has found it, and the seed.
FINDING_SEEDS = ROOT / "tests/hunt/mutation_seeds.txt"

SCRIPT = "Scripts/ScriptTest.DoesAsWritten/"
LEDGER = "src/objects/ledger/objects_ledger_test"
MOUNT = "src/services/mount/client/mount_client_test"
SHARDS = "src/services/sharding/state/sharding_state_test"
STAMPS = "Machines.AWriteTakesItsTicketOnlyInItsTermAfterItsItemsAndForItsOwnKeys"
TABLES = "src/store/mvcc/mvcc_tables_test"
LOCAL_JOBS = "src/services/jobs/local/jobs_local_test"
SANDBOX = "src/services/jobs/sandbox/jobs_sandbox_test"
SESSIONS = "src/services/volumes/session/volumes_session_test"
NEIGHBOURS = "src/replication/replica/replica_neighbours_test"


def script(name: str) -> tuple[str, str]:
    return "src/raft/raft_test", SCRIPT + name


# The simulator looks for these in runs with users. The other runs have none.
WITH_USERS = {
    "old-permissions-remembered", "permission-judged-when-proposed", "token-of-deleted-user",
    "token-outlives-its-life", "watch-after-revocation"}

# Mutations that a specific test finds and a random run hardly ever would: mutation -> binary, test.
UNITS = {
    "busy-store-never-yields": (NEIGHBOURS, "FairTurnsTest.ABusyWriterKeepsTheLoopFullAndAQuietOneStaysQuick"),
    "user-changes-fit-any-copy": ("src/store/auth/auth_test", "ChangedUsersTest.*"),
    "user-changes-omit-removal": ("src/store/auth/auth_test", "ChangedUsersTest.*"),
    "busy-store-starves": (NEIGHBOURS, "FairTurnsTest.AQuietGroupWithWorkInEveryTurnStarvesNobody"),
    "conversion-published-early": (TABLES, "*FaultsTest*"),
    "found-manifest-not-synced": (TABLES, "*FaultsTest*"),
    "merge-drops-needed-tombstone": (TABLES, "TableFilesTest.*"),
    "reused-segment-unmasked": ("src/replication/wal/wal_test", "ReuseTest.*"),
    "volumes-cut-stays-shared": (SESSIONS, "SharedCaches.*"),
    "volumes-shared-block-too-new": (SESSIONS, "SharedCaches.*"),
    "volumes-shared-chains-mixed": (SESSIONS, "SharedCaches.*"),
    "volumes-tip-follows-by-revision": (SESSIONS, "SharedCaches.*"),
    "volumes-torn-slot-served": (SESSIONS, "SharedCaches.*"),
    "volumes-turn-lacks-earlier-change": ("src/services/volumes/api/volumes_api_test", "PendingCommitsTest.*"),
    "table-error-ends-run": (TABLES, "DamageTest.*"),
    "table-name-not-synced": (TABLES, "*FaultsTest*"),
    "table-removed-while-read": (TABLES, "TableFilesTest.*"),
    "sweep-ignores-skipped-table": (TABLES, "TableFilesTest.*"),
    "removal-needs-room-for-all": (TABLES, "TableFilesTest.*"),
    "manifest-copy-stays-behind": (TABLES, "TableFilesTest.*"),
    "read-not-repeated": (TABLES, "TableFilesTest.*"),
    "damage-mark-is-final": ("src/cluster/member/member_test", "PassingFailureTest.*"),
    "outage-taken-for-damage": ("src/cluster/member/member_test", "PassingFailureTest.*"),
    "certificate-without-its-ca": ("src/net/tls/tls_test", "TlsTest.ACertificateOfAnotherAuthorityIsRefused"),
    "tls-batches-stay-large": ("src/net/tls/tls_test", "TlsSim.BatchesAreLargeOnlyWhileFewConnectionsHaveStalled"),
    "tls-batch-hides-progress": ("src/net/tls/tls_test", "TlsSim.TheWriterSeesASlowReadersProgressWithinALargeBatch"),
    "hashes-share-their-blocks": (
        "src/services/s3/protocol/s3_protocol_test", "Hashes.APairEqualsItsTwoHashesAtEveryShiftAndCut"),
    "cached-units-not-joined": (
        "src/objects/disk/objects_disk_test", "DiskTest.NeighbouringUnitsOfAFragmentAreOneReadAlsoFromTheCache"),
    "change-answered-when-applied": (
        "src/replication/replica/replica_test", "MembershipTest.AChangeIsConfirmedByTheLeaderBeforeItIsAnswered"),
    "change-commits-before-its-undoing": script("membership_undo_together"),
    "conf-change-before-own-commit": script("membership_before_own_commit"),
    "deleted-role-stays-granted": ("src/store/auth/auth_test", "DirectoryTest.ADeletedRoleIsTakenFromItsUsers"),
    "fence-of-any-revision": (
        "src/services/etcd/state/etcd_state_test", "GuardApplierTest.AFenceHoldsForOneHolderOfALock"),
    "flush-in-two-steps": ("src/store/mvcc/mvcc_test", "*TwinTest.SameAnswersAcrossPowerCuts*"),
    "increment-over-compaction": ("src/store/mvcc/mvcc_files_test", "*IncrementTest.ThereIsNoneBehindWhatIsCompacted*"),
    "increment-without-deletes": ("src/store/mvcc/mvcc_files_test", "*IncrementTest.WhoGetsItIsAsWhoGaveIt*"),
    "jobs-changed-folder-reused": (LOCAL_JOBS, "OneSlotTest.AChangedFolderIsNotUsedAgain"),
    "jobs-daemon-outlives-program": (SANDBOX, "KeptSandboxTest.TheNextProgramFindsNoProcessAndNoFile"),
    "jobs-failed-map-removes-others": (LOCAL_JOBS, "SharedMapFileTest.AFailedMapRemovesOnlyItsOwnBytes"),
    "jobs-folder-shared-with-daemon": (LOCAL_JOBS, "OneSlotTest.ADaemonDoesNotWriteIntoTheFolderOfTheNextMap"),
    "jobs-share-a-sandbox": (
        "src/services/jobs/worker/jobs_worker_test", "KeptProgramsTest.TheyServeOneJobWithOneLimit"),
    "jobs-used-sandbox-kept": (SANDBOX, "KeptSandboxTest.OtherLeftoversEndTheSandbox"),
    "jobs-variables-of-last-attempt": (LOCAL_JOBS, "OneSlotTest.EachMapHasItsOwnVariablesAndAnEmptyFolder"),
    "lease-after-transfer": script("lease_transfer"),
    "lease-forgotten-at-restart": script("lease_voters"),
    "lease-of-any-answer": script("lease_settings"),
    "loop-answer-to-reused-number": (
        "src/net/http/http_test", "Loops.ALateAnswerDoesNotReachTheNextConnectionWithTheSameNumber"),
    "loop-batches-out-of-order": ("src/net/http/http_test", "Loops.StreamsArriveWholeAndInOrderWhileLoopsStall"),
    "loop-credit-lost": ("src/net/http/http_test", "Loops.StreamsArriveWholeAndInOrderWhileLoopsStall"),
    "mount-kernel-outlasts-lease": (MOUNT, "Scans.NoTimeoutOutlastsTheLease"),
    "mount-prolonged-after-lease": (MOUNT, "Scans.LongTimeoutsAreDroppedWhenTheLeaseEnds"),
    "mount-prolonged-name-forgotten": (MOUNT, "Scans.TheGateKnowsANameForAsLongAsTheKernel"),
    "mount-read-overtakes-write": (MOUNT, "Mount.AWriteDropsPagesThatAnotherThreadMayHaveReadMeanwhile"),
    "mount-records-go-before-items": (MOUNT, "Turns.AGrantThatOvertakesTheReleaseUndoesNoChange"),
    "mount-release-without-its-item": (
        "src/services/mount/machine/mount_machine_test", "MachineTest.AReleaseSharesTheFateOfItsItem"),
    "objects-copy-not-checked": (LEDGER, "LedgerTest.ACopyKeepsTheBytesUntilAPurgeHasBegun"),
    "objects-free-while-held": (LEDGER, "LedgerTest.AHeldExtentIsNeverQueued"),
    "one-branch-judged": (
        "src/services/etcd/state/etcd_state_test", "GuardApplierTest.ATransactionNeedsWhatBothListsNeed"),
    "removed-leader-stays": script("membership_remove_leader"),
    "shard-command-passes-lost-item": (SHARDS, STAMPS),
    "shard-commit-ignores-lease": (SHARDS, "Machines.ALeaseEndsInAllShardsAndStopsTheCommitsThatDependOnIt"),
    "shard-commit-ignores-users": (SHARDS, "Machines.WhateverDropsThePartsAlsoStopsTheirCommit"),
    "shard-import-passes-compaction": (
        "src/services/sharding/reshard/sharding_reshard_test",
        "ReshardTest.ACompactionThatOvertakesTheCopyEndsItOnlyIfItsSourceIsLost/0"),
    "shard-item-of-any-term": (SHARDS, "Machines.TheRootHandsOutNoRevisionTwiceAndTakesNoneOfAnotherTerm"),
    "shard-read-unconfirmed": (
        "src/services/sharding/order/sharding_order_test", "OrderTest.AShardThatIsCutOffClosesNothing"),
    "shard-release-hits-next-try": (SHARDS, "Machines.APartHoldsWhatItComparesUntilItsCommit"),
    "shard-request-id-not-held": (SHARDS, "Machines.OnlyOneTryWithARequestIdCommits"),
    "shard-revision-of-any-term": (SHARDS, STAMPS),
    "shard-root-unconfirmed": (
        "src/services/sharding/order/sharding_order_test", "OrderTest.ARootThatIsCutOffGivesNoTicketAndNoNow"),
    "shard-sealed-closes": ("src/services/sharding/order/sharding_order_test", "OrderTest.ASealedShardClosesNothing"),
    "snapshot-back-in-time": script("snapshot_never_back_cut"),
    "snapshot-over-newer-state": (
        "src/cluster/member/member_test", "SnapshotsSimTest.ASnapshotThatTheLogHasOvertakenIsNotUsed"),
    "snapshot-old-membership": script("snapshot_membership"),
    "window-limits-rate": (NEIGHBOURS, "FairTurnsTest.TheWindowIsNoLimitForMembersThatAreFarApart"),
    "witness-as-successor": script("witness_never_leads"),
    "witness-before-copies": script("witness_leader_dies"),
    "witness-before-disk": script("witness"),
    "witness-forgets": script("witness"),
    "witness-leads": script("witness_never_leads"),
    "witness-without-rejoin": ("src/cluster/witness/witness_test", "WitnessSimTest.NorByAWitnessThatHasLostItsLog"),
    "witness-without-hysteresis": script("witness_hysteresis"),
    "transfer-never-ends": script("transfer_fails"),
    "keepalive-counts-when-applied": ("src/store/lease/lease_test",
                                      "KeeperTest.TimeBeginsAnewWhenTheLeaderIsConfirmedNotWhenItCanAnswer"),
    "lease-ends-for-the-one-before": ("src/services/etcd/state/etcd_state_test",
                                      "LeaseApplierTest.WhatALeaderDecidedIsOfTheLeasesThatItKnew"),
    "lookahead-of-old-files": ("src/store/mvcc/mvcc_test", "LookaheadTest.AnAnswerThatAFlushHasOvertakenIsNotBelieved"),
    "lease-starts-again": ("src/store/lease/lease_test", "KeeperTest.ANewLeaderNeitherShortensALeaseNorStartsItAgain"),
}


def parse(arguments: list[str]) -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="./x mutations", description=__doc__.split("\n", maxsplit=1)[0])
    parser.add_argument("names", nargs="*", help="only these; without any: all")
    parser.add_argument("--binary", default="build/mutations/sim/cairn-sim", help="the simulator")
    parser.add_argument("--worlds", default="build/mutations/src/raft/raft_world_test", help="the core's random worlds")
    parser.add_argument("--by", choices=["sim", "worlds", "unit", "any"], default="any",
                        help="what is to find it; any: one after another until one does (%(default)s)")
    parser.add_argument("--first", type=int, default=1, help="the first seed (%(default)s)")
    parser.add_argument("--most", type=int, default=600, help="give up after this many seeds (%(default)s)")
    parser.add_argument("--finds", type=int, default=5, help="stop after this many finds (%(default)s)")
    parser.add_argument("--jobs", type=int, default=os.cpu_count(), help="mutations at once (%(default)s)")
    parser.add_argument("--write", type=pathlib.Path, metavar="FILE",
                        help="write the results of all mutations to FILE, as docs/internals/mutations.md has them")
    parser.add_argument("--describe", action="store_true", help="only renew that page's list, from the sources")
    parser.add_argument("--resume", type=pathlib.Path, metavar="FILE",
                        help="add each find to FILE, and do not search again for those that it has")
    parser.add_argument("--programs", action="store_true", help="only list the programs that must be built")
    args = parser.parse_args(arguments)
    if args.write and args.names:
        parser.error("--write replaces the whole page, so it measures all mutations: leave the names out")
    return args


def programs(name: str) -> list[str]:
    """The targets that the search for this mutation needs."""
    return [os.path.basename(UNITS[name][0])] if name in UNITS else ["cairn-sim", "raft_world_test"]


def finding_seeds(**new: tuple[str, int]) -> dict[str, tuple[str, int]]:
    """Records `new`, and returns all. Several searches may do this at once."""
    with open(FINDING_SEEDS, "r+", encoding="utf-8") as file:
        fcntl.flock(file, fcntl.LOCK_EX)
        found = {name: (where, int(seed)) for name, where, seed in map(str.split, file)} | new
        if new:
            file.seek(0)
            file.write("".join(f"{name} {where} {seed}\n" for name, (where, seed) in sorted(found.items())))
            file.truncate()
    return found


@functools.cache
def passes(*command: str) -> bool:
    return subprocess.run(command, capture_output=True, check=False).returncode == 0


# The first seed that fails, and what found it. None if no seed fails.
Find = Optional[tuple[int, str]]


class Search:
    """The search for one mutation, and its finds."""

    def __init__(self, name: str) -> None:
        self.name = name
        self.gaps: list[int] = []  # number of seeds for each find
        self.by: list[str] = []  # what found it
        self.where = ""  # the search that found it, by its name for --by
        self.seed: Optional[int] = None  # of the last find
        self.seeds = 0
        self.seconds = 0.0

    def run(self, args: argparse.Namespace) -> "Search":
        begun = time.monotonic()
        # For a measurement, the known seed would make the tests look better than they are.
        known = finding_seeds().get(self.name) if args.finds == 1 and not args.write else None
        tries = [(known[0], known[1], 1)] if known else []
        tries += [(where, args.first, args.most) for where in ("unit", "sim", "worlds")]
        for where, first, count in tries:
            if args.by in (where, "any") and not self.gaps:
                if where == "unit":
                    self.run_unit()
                else:
                    self.search(args, self.simulate if where == "sim" else self.run_worlds, first, count)
                self.where = where if self.gaps else ""
        if args.finds == 1 and self.seed is not None and (self.where, self.seed) != known:
            finding_seeds(**{self.name: (self.where, self.seed)})
        self.seconds = time.monotonic() - begun
        return self

    def simulate(self, args: argparse.Namespace, first: int, last: int) -> Find:
        command = [args.binary, "--mutation", self.name, "--seeds", f"{first}..{last}", "--quiet", "--stop"]
        if self.name in WITH_USERS:
            command.append("--users")
        done = subprocess.run(command, capture_output=True, text=True, errors="replace")
        if done.returncode == 0:
            return None
        text = done.stdout + done.stderr
        found = re.search(r"Replay: \./x sim --seed (\d+)(.*) --mutation", text)
        if not found:
            sys.exit(f"{self.name}: the simulator failed and names no seed:\n{text}")
        control = ["--seed", found.group(1), *found.group(2).split()]
        if not passes(args.binary, *control):
            sys.exit(f"{self.name}: ./x sim {' '.join(control)} fails without it too")
        return int(found.group(1)), self.finder(text)

    def run_worlds(self, args: argparse.Namespace, first: int, last: int) -> Find:
        environment = {**os.environ, "CAIRN_MUTATION": self.name, "CAIRN_RAFT_SEEDS": f"{first}..{last}"}
        done = subprocess.run([args.worlds, "--gtest_filter=WorldTest.*"], capture_output=True, text=True,
                              errors="replace", env=environment)
        text = done.stdout + done.stderr
        found = re.search(r"replay: CAIRN_RAFT_SEED=(\d+)", text)
        # With few worlds, the test may also fail because too little happened in them. It then names no seed, and this
        # is not a find.
        if not found:
            return None
        control = subprocess.run([args.worlds, "--gtest_filter=WorldTest.*"], capture_output=True,
                                 env={**os.environ, "CAIRN_RAFT_SEEDS": f"{found.group(1)}..{found.group(1)}"})
        if found.group(0).encode() in control.stdout + control.stderr:
            sys.exit(f"{self.name}: world {found.group(1)} fails without it too")
        return int(found.group(1)), self.finder(text)

    def run_unit(self) -> None:
        """Runs one test, which must fail with the mutation and pass without it."""
        if self.name not in UNITS:
            return
        binary, test = UNITS[self.name]
        command = [f"build/mutations/{binary}", f"--gtest_filter={test}"]
        if not passes(*command):
            sys.exit(f"{self.name}: {test} fails without it too")
        environment = {**os.environ, "CAIRN_MUTATION": self.name}
        if subprocess.run([*command, "--gtest_fail_fast"], capture_output=True, env=environment).returncode != 0:
            self.gaps.append(1)
            self.by.append(test)

    def search(self, args: argparse.Namespace, run: Callable[[argparse.Namespace, int, int], Find], seed: int,
               count: int) -> None:
        self.seeds = 0
        since = seed  # the seed after the last find
        end = seed + count
        while seed < end and len(self.gaps) < args.finds:
            found = run(args, seed, end - 1)
            if found is None:
                self.seeds += end - seed
                break
            at, finder = found
            self.seeds += at - seed + 1
            seed = at + 1
            if finder == "vacuity":  # the run was too uneventful to show anything
                continue
            self.gaps.append(at - since + 1)
            self.by.append(finder)
            self.seed, since = at, seed

    @staticmethod
    def finder(text: str) -> str:
        violation = re.search(r"VIOLATION of ([^:]+):", text)
        if violation:
            return violation.group(1)
        # /anywhere/src/raft/invariants.cc:92: CHECK failed: ...
        check = re.search(r"\b((?:src|sim|tests)/[\w/]+\.(?:cc|h)):\d+", text)
        return f"a CHECK in {check.group(1)}" if check else "a crash"

    def finders(self) -> list[str]:
        """What found it, most frequent first."""
        return sorted(dict.fromkeys(self.by), key=lambda by: -self.by.count(by))

    def line(self) -> str:
        if not self.gaps:
            return f"{self.name:28} NOT FOUND in {self.seeds} seeds ({self.seconds:.0f} s)"
        if len(self.gaps) == 1:
            seed = "" if self.seed is None else f" in seed {self.seed}, after {self.seeds - 1} others"
            return f"{self.name:28} found by {self.by[0]}{seed} ({self.where}, {self.seconds:.0f} s)"
        return (f"{self.name:28} median {statistics.median(self.gaps):5g} seeds  "
                f"({len(self.gaps)} finds in {self.seeds} seeds, {self.seconds:.0f} s; "
                f"{self.where}: {', '.join(self.finders())})")

    def row(self) -> str:
        """Its row in docs/internals/mutations.md. Names of files and tests are formatted as code."""
        if self.where == "unit":
            test = self.by[0].strip("*")
            shown = f"script `{test.removeprefix(SCRIPT)}`" if SCRIPT in test else f"`{test}`"
            return f"| `{self.name}` | {shown} |"
        start = f"| `{self.name}` | {statistics.median(self.gaps):g} | {len(self.gaps)} in {self.seeds} | "
        finders = [re.sub(r"\S+/\S+", r"`\g<0>`", finder) for finder in self.finders()]
        row = f"{start}{', '.join(finders)} |"
        while len(row) > MOST_IN_ROWS and len(finders) > 1:
            finders.pop()
            row = f"{start}{', '.join(finders)}, others |"
        return row


SEEDS_HEAD = "| mutation | median | finds in seeds | found by |\n|---|---:|---:|---|\n"
# For each value of Search.where: title, reason and header of its table.
SECTIONS = {
    "sim": ("The simulator finds these", "Its members run the code that ships.", SEEDS_HEAD),
    "worlds": ("The random worlds of the core find these",
               "The simulator meets what these need too seldom, or never. 600 worlds take about a second.", SEEDS_HEAD),
    "unit": ("One test finds each of these", "Random runs seldom meet what these need.",
             "| mutation | test |\n|---|---|\n"),
}


def page(searches: list[Search], command: str, date: str, machine: str) -> str:
    """The text of docs/internals/mutations.md."""
    text = f"""# Mutations, measured

A mutation is a known bug that a special build can switch on. This page says how many seeds it takes until a test finds
each one. [testing.md](testing.md#mutations) explains mutations, and [the list](#all-mutations) describes them all.

| | |
|---|---|
| command | `{command}` |
| date | {date} |
| machine | {machine} |

`./x mutations --write docs/internals/mutations.md` measures again and replaces this page, so do not edit it.

- **Median:** of the numbers of seeds that each find took. A seed is the same run with the same compiler.
- **Found by:** the checks that failed, the most frequent one first.
"""
    for where, (title, reason, head) in SECTIONS.items():
        rows = [search.row() + "\n" for search in searches if search.where == where]
        if rows:
            text += f"\n## {title}\n\n{reason}\n\n{head}{''.join(rows)}"
    missed = [f"- `{search.name}`\n" for search in searches if not search.where]
    if missed:
        text += f"\n## Nothing finds these\n\nEach is a hole in the tests.\n\n{''.join(missed)}"
    return text


def declared() -> dict[str, str]:
    """Names and descriptions, without a build."""
    paths = [ROOT / "src/base/mutation_list.h", *sorted(ROOT.glob("sim/*/workload.cc")),
             ROOT / "sim/stripes/uploads.cc"]
    literal = r'"((?:\\.|[^"\\])*)"'
    return {name: "".join(re.findall(literal, what)).replace('\\"', '"') for path in paths
            for name, what in re.findall(r'(?ms)^    {"([^"]+)",(.*?")}', path.read_text(encoding="utf-8"))}


def with_list(text: str, bugs: dict[str, str]) -> str:
    """The page with its results as they are, and a new list of all mutations."""
    heading = "\n## All mutations\n"
    results = text.partition(heading)[0]
    unmeasured = bugs.keys() - set(re.findall(r"(?m)^[|-] `([^`]+)`", results))
    lines = [textwrap.fill(f"- `{name}`{' (not measured)' if name in unmeasured else ''}: {what}", 119,
                           subsequent_indent="  ") for name, what in bugs.items()]
    return "\n".join([results + heading, f"The sources declare {len(bugs)}. The run above has measured "
                      f"{len(bugs) - len(unmeasured)} of them, on the code of its date.", "", *lines, ""])


def search_all(names: list[str], args: argparse.Namespace) -> list[Search]:
    searches = {name: Search(name) for name in names}
    if args.resume and args.resume.exists():
        for find in map(json.loads, args.resume.read_text(encoding="utf-8").splitlines()):
            if find["name"] in searches:
                vars(searches[find["name"]]).update(find)
    pool = concurrent.futures.ThreadPoolExecutor(args.jobs)
    try:
        running = [pool.submit(search.run, args) for search in searches.values() if not search.gaps]
        for done in concurrent.futures.as_completed(running):
            search = done.result()
            print(search.line(), flush=True)
            if args.resume and search.gaps:
                with open(args.resume, "a", encoding="utf-8") as finds:
                    print(json.dumps(vars(search)), file=finds)
    finally:
        pool.shutdown(cancel_futures=True)
    return list(searches.values())


def main(arguments: list[str]) -> int:
    args = parse(arguments)
    if args.programs:
        print(*sorted({program for name in declared() for program in programs(name)}))
        return 0
    if args.describe:
        PAGE.write_text(with_list(PAGE.read_text(encoding="utf-8"), declared()), encoding="utf-8")
        return 0
    all_names = declared()
    names = args.names or list(all_names)
    for name in names:
        if name not in all_names:
            sys.exit(f"no mutation \"{name}\"; there are:\n  " + "\n  ".join(all_names))
    searches = search_all(names, args)
    missed = [search.name for search in searches if not search.gaps]
    if args.write:
        facts = report.machine(ROOT, {})
        machine = f"{facts['cores']} x {facts['cpu']}, Linux {facts['kernel']}"
        text = page(searches, shlex.join(["./x", "mutations", *arguments]), facts["date"], machine)
        args.write.write_text(with_list(text, declared()), encoding="utf-8")
    print(f"{len(names)} mutations, {len(missed)} not found" + (": " + " ".join(missed) if missed else ""))
    return 1 if missed else 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
