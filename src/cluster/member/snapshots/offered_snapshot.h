// OfferedSnapshot: one snapshot, while it is offered. Makes increments of it for members that have
// most of the state, and reads it when another member says that it is damaged.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "src/base/lifetime.h"
#include "src/cluster/member/snapshots/snapshot_member.h"
#include "src/replication/snapshot/piece_server.h"

namespace cairn::member {

class OfferedSnapshot {
 public:
  // `server` offers the set of files in `folder` for as long as this object lives. `conf` is the
  // group's configuration as of the snapshot's last entry.
  OfferedSnapshot(const SnapshotMember& member, snapshot::PieceServer& server, std::string folder,
                  raft::ConfState conf);

  const raft::ConfState& conf() const { return conf_; }
  // The sets of files made from it, which must be removed with it.
  const std::vector<std::string>& increments() const { return increments_; }

  // True: an increment that suits this request is being made, so it should be sent again.
  bool MaybeMakeIncrement(const snapshot::Request& request);

  // `told_by` has found the snapshot to be damaged. Runs `damaged` if the files are damaged here
  // too. That may destroy this object.
  void Check(NodeId told_by, env::Task damaged);

 private:
  void MakeIncrement(int64_t since);
  void OnIncrementMade(int64_t since, Result<std::optional<snapshot::Manifest>> made);
  std::string IncrementFolder(int64_t since) const;

  const SnapshotMember& member_;
  snapshot::PieceServer& server_;
  const std::string folder_;
  const raft::ConfState conf_;
  std::vector<std::string> increments_;
  bool making_increment_ = false;  // one at a time
  int64_t no_increment_upto_ = 0;  // members with this revision, or a lower one, get the whole
  bool checked_ = false;           // or a check is in progress
  Lifetime lifetime_;
};

}  // namespace cairn::member
