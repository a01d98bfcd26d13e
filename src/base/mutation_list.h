// The names of mutations (mutation.h). A service's are in its workload (sim/workload.h). Ordinary
// builds hardly read this file, so a new line here compiles little again.
#pragma once

#include <string_view>

namespace cairn::base {

struct MutationInfo {
  std::string_view name;
  std::string_view what;  // the bug in a few words
};

// tests/mutations_page_test.py checks that the sources use these names and no others.
inline constexpr MutationInfo kMutations[] = {
    // Votes, terms and commit.
    {"vote-not-durable", "a vote is sent before it is on disk"},
    {"vote-forgotten", "the record of a new term does not include the vote"},
    {"vote-without-log-check", "a node votes for a candidate with an older log"},
    {"old-term-commit", "an entry of an earlier term is committed by counting copies (figure 8)"},
    {"commit-beyond-verified",
     "a follower commits entries that it has not compared with the leader's log"},
    {"match-by-heartbeat", "a reply to a heartbeat counts as an acknowledgement of entries"},
    {"match-from-hint", "the hint in a rejection counts as an acknowledgement"},
    // Members and leadership.
    {"conf-change-before-own-commit",
     "a new leader changes the members before it has committed an entry of its term"},
    {"conf-kept-by-truncation", "a configuration stays in force after its entry is truncated"},
    {"commit-by-new-half", "a joint configuration commits with the new majority alone"},
    {"conf-entries-forgotten",
     "a restarted node ignores membership changes that are not applied yet"},
    {"conf-not-durable", "the durable point does not include the configuration"},
    {"promotion-not-durable", "a learner's promotion is not written to the store"},
    {"learner-not-caught-up", "a learner is promoted before it holds the log"},
    {"change-commits-before-its-undoing",
     "a change that is being undone is committed without the entry that undoes it"},
    {"change-answered-when-applied",
     "a change is confirmed to the client although it may still be undone"},
    {"removed-member-heard", "a removed member can still connect"},
    {"removed-leader-stays", "a leader keeps leading after its removal is committed"},
    {"transfer-never-ends", "after a failed leadership transfer, proposals are refused for ever"},
    {"disk-stall-ignored", "a leader keeps leading although its disk no longer accepts writes"},
    {"lease-after-transfer",
     "a leader serves reads by lease after it has told a successor to campaign"},
    {"lease-without-drift",
     "a leader lease makes no allowance for clocks that run at different speeds"},
    {"lease-on-stopping-clock",
     "a leader lease uses a clock that stops while the machine is suspended"},
    {"lease-on-wall-clock", "a leader lease uses a clock that can be set"},
    {"lease-forgotten-at-restart", "a voter restarts and votes although it had promised not to"},
    {"lease-of-any-answer", "a leader lease counts answers that promise nothing"},
    {"plea-counted", "a leader counts a member that has lost its promises"},
    {"plea-forgotten", "a member that has lost its log continues as if it had promised nothing"},
    {"plea-votes", "a member that has lost its promises votes"},
    {"lost-data-acknowledged", "an entry is acknowledged although its data is lost"},
    {"damaged-store-used", "a state machine with damaged files is opened and serves requests"},
    {"snapshot-back-in-time", "a snapshot replaces a newer state"},
    {"snapshot-over-newer-state", "a fetched snapshot is used although the state is newer by then"},
    {"snapshot-old-membership", "a snapshot is installed without its configuration"},
    // Witnesses.
    {"witness-leads", "a witness campaigns and leads"},
    {"witness-as-successor", "a leader hands leadership to a witness"},
    {"witness-before-disk", "a witness hears of an entry that no disk holds yet"},
    {"witness-before-copies", "a witness hears of an entry that a living voter lacks"},
    {"witness-without-hysteresis",
     "a voter that was left out is waited for again while it is slow"},
    {"witness-forgets", "a witness acknowledges an entry without writing its id"},
    {"witness-without-plea", "a witness votes in a group that it may have forgotten"},
    // Durability.
    {"ack-before-fsync", "acknowledgements and votes are sent before their write is durable"},
    {"sync-skipped", "the log reports a write as durable without a sync"},
    {"leader-vote-early", "the leader counts its own entries before they are on its disk"},
    {"truncation-keeps-writes",
     "a write in progress marks entries as stable that were truncated meanwhile"},
    {"directory-not-synced", "the directory is not synced after a new segment is created"},
    {"torn-tail-kept", "a torn record at the end of the log is accepted as complete"},
    {"reused-segment-unmasked", "a sector that is written as it was before counts as missing"},
    {"log-cut-ahead", "the log is cut at the applied index instead of the durable one"},
    // Commands and reads.
    {"forward-taken-twice", "a copy of a forwarded command is appended again"},
    {"held-forward-outlives-term",
     "commands held back during a leadership transfer are proposed in a later term"},
    {"resent-at-leader-change", "a command with an unknown outcome is sent again to a new leader"},
    {"answer-to-another", "a reply goes to another request that used the same number"},
    {"unknown-called-failed", "a command that may be in the log is reported as failed"},
    {"read-without-round", "a leader serves reads without confirming that it still leads"},
    {"read-before-own-commit", "a new leader serves reads before it has committed an entry"},
    {"read-before-apply", "a read does not wait until its index is applied"},
    // Leases.
    {"lease-expiry-of-any-term", "a former leader's decision to end leases is applied"},
    {"lease-ends-for-the-one-before",
     "a leader's decision ends a newer lease that was granted with the same id"},
    {"keepalive-without-round",
     "a leader keeps leases alive without confirming that it still leads"},
    {"lease-starts-again", "a new leader gives every lease its whole TTL again"},
    {"keepalive-counts-when-applied",
     "a keep-alive restarts the time only after all committed entries are applied"},
    {"lease-renewal-not-logged",
     "a keep-alive is answered while the log has less than the lease's TTL"},
    // The store.
    {"durable-point-ahead",
     "the durable point of a flush covers entries that are not in the flush"},
    {"durable-point-behind", "the durable point of a flush misses entries that are in the flush"},
    {"flush-in-two-steps", "a flush writes its data and its durable point in two batches"},
    {"window-dropped-early", "a sealed window cannot be read while it is being flushed"},
    {"compaction-forgotten", "the durable point does not include the compacted revision"},
    {"compaction-removes-its-own", "compaction also removes the versions of its own revision"},
    {"increment-over-compaction",
     "a member gets only the new versions although deletions that it lacks are compacted"},
    {"increment-without-deletes",
     "a member that gets only the new versions keeps keys that were deleted"},
    {"lookahead-of-old-files",
     "a value read ahead from the files is used after the files have changed"},
    // The store's tables.
    {"table-not-synced", "a manifest names a table that is not durable"},
    {"table-name-not-synced", "a manifest names a table whose name is not durable"},
    {"found-manifest-not-synced", "a start relies on a manifest that is only in the page cache"},
    {"table-checksum-ignored", "a block with a wrong checksum is used"},
    {"table-error-ends-run", "a cursor takes a failed read for the end of a run"},
    {"table-removed-while-read", "a merge removes a file that a cursor still needs"},
    {"merge-drops-needed-deletion", "a merge drops a deletion although an older run has the key"},
    {"merge-drops-needed-tombstone",
     "a merge drops a tombstone that hides a version in another run"},
    {"live-value-forgotten", "a file of values is removed as soon as one of them is dead"},
    {"conversion-misses-batches",
     "batches do not reach the part of a set that is converted already"},
    // Watches.
    {"watch-full-loses", "a watch whose stream was full skips the events that did not fit"},
    {"watch-synced-early", "a watch that is catching up counts as up to date slightly too early"},
    // Connection loops.
    {"loop-batches-out-of-order", "a large batch of answers is overtaken by the next one"},
    {"loop-answer-to-reused-number", "an answer goes to the next connection with the same number"},
    {"loop-credit-lost", "of two reports that part of an answer is sent, the second is lost"},
    // Versions.
    {"format-before-agreement",
     "a member writes its newest formats before the cluster has agreed on them"},
    {"version-agreed-by-leader", "a version is agreed on although not all members support it"},
    // Users, and commands with a guard.
    {"one-branch-judged", "a transaction's user needs permissions for one of its two lists only"},
    {"fence-of-any-revision", "a fence holds although its lock was lost and taken again"},
    {"deleted-role-stays-granted",
     "users keep a deleted role and get it back when it is added again"},
    {"permission-judged-when-proposed",
     "a write is judged by the member that takes it, and not again when it is applied"},
    {"old-permissions-remembered", "a member keeps a user's permissions after they have changed"},
    {"watch-after-revocation", "a watch goes on after its user lost the permission for it"},
    {"token-of-deleted-user", "a token is valid for whoever has its user's name now"},
    {"token-outlives-its-life", "a token that nobody has used for its whole life is still valid"},
    {"certificate-without-its-ca", "a certificate is accepted whoever has signed it"},
    // Groups.
    {"returning-copy-votes", "a copy that was deleted and comes back votes without a plea"},
    {"plea-in-first-group-only", "a member that has lost its log pleads only in the first group"},
    {"reopened-before-log-is-durable", "a group opens again while its writes are still under way"},
    {"frame-for-the-next-group", "a frame for a group that is not here goes to another one"},
    {"group-id-reused", "a new store gets the group of a removed one"},
    {"map-goes-back", "a member follows the first group's older state after a restart"},
    {"copy-deleted-while-it-votes", "a move ends before the old copies have left the group"},
    {"move-ended-by-an-earlier-one", "the end of a move also ends the move that has replaced it"},
    {"deletion-not-resumed", "a crash leaves the remains of a deleted copy for ever"},
    // Fair turns.
    {"busy-store-never-yields", "a busy store takes long turns beside a quiet one"},
    {"busy-store-starves", "a busy store sits out every turn in which a quiet one has work"},
    {"window-limits-rate", "a busy store's window is the same however long a commit takes"},
    // Apply.
    {"apply-depends-on-member", "the member that received a command applies it differently"},
};

}  // namespace cairn::base
