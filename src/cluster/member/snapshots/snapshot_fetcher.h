// SnapshotFetcher: fetches a snapshot that this member needs, and puts it in use. It handles one at
// a time. A leader has offered it, or another member in answer to the search (SnapshotSearch).
//
//   state       next         when
//   idle        kFetching    a snapshot is offered
//   kFetching   kChecking    all of it is on the disk
//               idle         its source no longer has it, or is silent
//   kChecking   kOver        it is put in use, and the group is opened again
//   (these two) kRemoving    it is damaged, no longer needed, or too large for the disk
//               kOver        the disk has failed, and the member stops
//   kRemoving   idle         after a pause
//
// A start from new files is the same as a start after a crash. The next table shows what each state
// leaves on the disk, and what a start does with it. N is the set of files in use
// (src/store/mvcc/files/files_home.h).
//
//   idle        perhaps a part of N+1, for a later fetch                      removed
//   kFetching   the beginnings of files, in N+1 or (N+1).increment            removed
//   kChecking   all files; of an increment, also a copy of N to add it to     removed
//   kRemoving   a part of these                                               removed
//   kOver       N+1, and `current` names N, or N+1 if that is complete        the other is removed
//
// No fetched data is reused after a restart. After a failed sync it may only be in the page cache.
// It would then be read as good, and never reach the disk.
#pragma once

#include <memory>
#include <optional>

#include "src/cluster/member/snapshots/incoming_set.h"
#include "src/cluster/member/snapshots/snapshot_member.h"
#include "src/cluster/member/snapshots/snapshot_search.h"
#include "src/env/routine.h"
#include "src/env/timer.h"
#include "src/replication/snapshot/fetch.h"

namespace cairn::member {

class SnapshotFetcher {
 public:
  SnapshotFetcher(const SnapshotMember& member, const SnapshotSearch& search);

  bool idle() const { return !attempt_.has_value(); }

  // `from` leads, and offers a snapshot that the core waits for from now on.
  void OnOffered(raft::EntryId last, NodeId from);
  // `from` answers the search.
  void OnFound(raft::EntryId last, NodeId from);
  void OnSearchEnded();
  void OnPiece(NodeId from, const SharedBytes& payload);

 private:
  enum class Stage { kFetching, kChecking, kRemoving, kOver };
  struct Attempt {
    Attempt(raft::EntryId last_entry, bool search) : last(last_entry), only_for_search(search) {}

    const raft::EntryId last;  // the snapshot's
    bool only_for_search;  // the core does not know of it, and it is useless once the search ends
    Stage stage = Stage::kFetching;
    // Until the set is checked. Its requests tell the source to keep offering the snapshot, and so
    // to keep its log from there on.
    std::unique_ptr<snapshot::Fetch> fetch;
    // A leader has since offered this snapshot. It was not accepted, and the core waits for it.
    std::optional<LogIndex> missed;
    std::optional<env::Routine<Status>> steps;
  };

  void Begin(raft::EntryId last, NodeId from, bool only_for_search);
  // These return why the attempt has failed, or Ok if its stage is kOver.
  env::Routine<Status> FetchAndUse(NodeId from);
  Status OnFetchError(const Status& why);
  Status OnChecked(const Status& found);

  // Nothing: the log has overtaken the snapshot.
  using Fetched = std::optional<Result<snapshot::Manifest>>;
  env::Future<Fetched> StartFetch(NodeId from);
  bool SourceIsGone() const;
  env::Routine<Status> Check(const snapshot::Manifest& fetched);
  void PutInUse();
  env::Routine<> Remove(Status why);
  void GiveUp(const Status& why);
  // The log has brought this member at least as far. Its state must not go back in time.
  bool Overtaken() const;

  const SnapshotMember& member_;
  const SnapshotSearch& search_;
  IncomingSet incoming_;
  std::optional<Attempt> attempt_;
  env::Timer timer_{member_.env.executor};  // polls the source of a fetch
  env::Duration retry_pause_;               // after the next unusable set
  bool whole_only_ = false;                 // no increment next time: the last one was damaged
};

}  // namespace cairn::member
