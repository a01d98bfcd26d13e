// Snapshots: sends a member the state of another one when the logs no longer hold what it lacks.
// Each member can do both sides:
//
//   SnapshotSource    makes a snapshot of this member's files, and offers it
//   SnapshotSearch    asks the other members for one, if no leader knows that this one needs it
//   SnapshotFetcher   fetches one, checks every block of it, and puts it in use by one step on the
//                     disk; then the group is opened again from the new files
//
// The headers of SnapshotSource and SnapshotFetcher say what a crash leaves behind, and what the
// next start does about it. docs/internals/snapshots.md is the introduction.
//
// Everything runs on the executor's thread, except for long work on files.
#pragma once

#include <functional>
#include <memory>
#include <optional>

#include "src/cluster/member/snapshots/file_sets.h"
#include "src/cluster/member/snapshots/snapshot_fetcher.h"
#include "src/cluster/member/snapshots/snapshot_link.h"
#include "src/cluster/member/snapshots/snapshot_member.h"
#include "src/cluster/member/snapshots/snapshot_options.h"
#include "src/cluster/member/snapshots/snapshot_search.h"
#include "src/cluster/member/snapshots/snapshot_source.h"
#include "src/env/env.h"
#include "src/net/transport/transport.h"
#include "src/replication/replica/replica.h"
#include "src/store/mvcc/files/files_home.h"
#include "src/store/mvcc/store.h"

namespace cairn::member {

class Snapshots final : public replica::SnapshotHooks {
 public:
  // All references outlive it. `first_conf` and the two functions: as in SnapshotMember.
  Snapshots(env::Env env, GroupId group, const SnapshotOptions& options, FilesKind kind,
            mvcc::FilesHome& home, mvcc::Store& store, replica::Replica& replica,
            transport::Sender& sender, raft::ConfState first_conf, std::function<void()> reopen,
            std::function<void()> check_store);

  // The files in use are damaged, and `store` is an empty replacement. Searches for a snapshot that
  // covers `least` until one is in use, and offers none.
  void Repair(LogIndex least);
  void OnStranger(NodeId peer) { search_.AddPeer(peer); }

  void OnWanted(NodeId peer) override;
  void OnOffered(const raft::Snapshot& offered, NodeId from) override;
  void OnStateNeeded(std::optional<LogIndex> least) override;
  void OnFrame(NodeId from, replica::FrameKind kind, const SharedBytes& payload) override;

  // This member searches for a snapshot. (Without a search it may still fetch one that a leader has
  // offered.)
  bool wanting() const { return search_.active(); }

 private:
  env::Routine<> RecheckFiles();

  const std::unique_ptr<env::Worker> worker_;
  SnapshotLink link_;
  const SnapshotMember member_;
  SnapshotSource source_;
  SnapshotSearch search_;
  SnapshotFetcher fetcher_;
  bool damaged_ = false;  // the files in use are damaged, until the group is opened again
  std::optional<env::Routine<>> recheck_;
};

}  // namespace cairn::member
