// Fetch: copies a snapshot of another member into a folder, piece by piece. It continues where an
// earlier attempt of this process stopped. docs/reference/formats/wire.md#snapshots has the rules.
//
// The owner empties the folder when it starts, and after an error of the disk. Data that a failed
// sync leaves in the page cache can be read, but never reaches the disk.
//
// The receiver sets the pace. It limits the bytes in flight and those per second, and asks again
// for lost pieces. It accepts pieces only in order, so a file always holds a prefix of its final
// contents.
//
// The other member offers the snapshot as long as it gets requests. So a few are sent even after
// everything has arrived, until the Fetch is destroyed.
//
// All calls are on the executor's thread; a worker writes to the disk.
#pragma once

#include <absl/functional/any_invocable.h>

#include <cstdint>
#include <memory>
#include <string>

#include "src/env/env.h"
#include "src/replication/snapshot/snapshot.h"

namespace cairn::snapshot {

// What a fetch copies, and where to.
struct FetchTarget {
  std::string directory;            // created if missing; must hold nothing else
  std::string increment_directory;  // the same, used if the snapshot turns out to be an increment
  uint64_t have = 0;                // this member has everything up to here: see Request
};

struct FetchOptions {
  uint32_t piece_bytes = 256 << 10;  // at most kMaxPieceBytes
  uint64_t window_bytes = 2 << 20;   // requested and not yet on the disk
  // Leaves bandwidth for the members' writes.
  uint64_t bytes_per_second = 256 << 20;
  // When nothing has arrived for this long, the requested pieces count as lost and are requested
  // again. The time grows on a slow link, and with each repetition that brings nothing.
  env::Duration piece_timeout = env::milliseconds(500);
  // The longest time between two requests, unless this member's own disk is slower.
  env::Duration longest_silence() const { return 10 * piece_timeout; }
};

struct FetchProgress {
  uint64_t bytes_done = 0, bytes_total = 0;  // total 0: not known yet
  env::Duration silence{0};                  // how long an answer has been awaited
};

class Fetch {
 public:
  // Ok: the folder holds all files of the manifest, synced but not verified. Manifest::since says
  // which folder. NotFound: the other member no longer offers the snapshot. ResourceExhausted: the
  // disk has no room for it. InvalidArgument: the other member sent invalid data. Any other error
  // comes from the disk.
  using Done = absl::AnyInvocable<void(Result<Manifest>)>;

  // Begins at once. `link` outlives the fetch. If the fetch is destroyed, `done` never runs, and
  // the folder is left for a later attempt.
  Fetch(env::Env env, GroupId group, Link& link, NodeId from, raft::EntryId id, FetchTarget target,
        const FetchOptions& options, Done done);
  ~Fetch();

  NodeId from() const;
  raft::EntryId id() const;
  FetchProgress progress() const;
  void OnPiece(NodeId from, const Piece& piece);

 private:
  class Impl;
  std::shared_ptr<Impl> impl_;
};

}  // namespace cairn::snapshot
