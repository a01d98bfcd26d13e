// PieceServer: offers a snapshot, whole and perhaps also as increments. It answers the members that
// fetch it, and keeps no state for them: each request is complete in itself.
//
// All calls are on the executor's thread; a worker reads the files.
#pragma once

#include <cstddef>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "src/base/lifetime.h"
#include "src/env/env.h"
#include "src/replication/snapshot/snapshot.h"

namespace cairn::snapshot {

// The manifest of a folder whose files no longer change.
Result<Manifest> ManifestOf(env::FileSystem& files, const std::string& folder, raft::EntryId id);

class PieceServer {
 public:
  // `link` outlives this object. `unreadable` runs when the offered files cannot be read, and are
  // therefore no longer offered. A lack of descriptors or memory does not count, because it is
  // temporary.
  PieceServer(env::Env env, GroupId group, Link& link, env::Task unreadable);
  ~PieceServer();

  // Offers the files in `directory`. They must not change until Withdraw has run `done`. A whole
  // snapshot replaces everything that was offered before. An increment is offered together with the
  // whole snapshot of the same entry.
  void Offer(Manifest manifest, std::string directory);
  // Whether an increment serves a member that has everything up to `have`.
  bool HasIncrementFor(uint64_t have) const;
  // Ends all offers. `done` runs when no offered file is in use.
  void Withdraw(env::Task done);
  std::optional<raft::EntryId> offered() const;
  // The time of the last request for a piece, or of the last offer.
  env::Time last_used() const { return last_used_; }

  // Answers with a piece, or that the snapshot is gone. A request for the manifest gets the one of
  // the smallest suitable increment, or else of the whole snapshot. Requests are dropped while too
  // many are being answered.
  void OnRequest(NodeId from, const Request& request);
  // Answers that the right files for `from` are being made, so it should ask again. Counts as use
  // of the offer.
  void Postpone(NodeId from, const Request& request);

 private:
  struct FileSet;
  struct Reader;

  // Null: the set is gone.
  std::shared_ptr<const FileSet> Find(const Request& request) const;
  void Answer(NodeId from, const Request& request, PieceState state, SharedBytes bytes);

  env::Env env_;
  const GroupId group_;
  Link& link_;
  env::Task unreadable_;
  std::vector<std::shared_ptr<const FileSet>> offered_;  // the whole one first
  env::Time last_used_;
  size_t reads_ = 0;  // in progress on the worker
  Lifetime lifetime_;
  std::shared_ptr<Reader> reader_;  // used only on the worker
  std::unique_ptr<env::Worker> worker_;
};

}  // namespace cairn::snapshot
