// BackupReadings: gives out this member's copies of stores in pieces, for `cairn backup`. A *reading*
// is one store at one moment. It has every write that was acknowledged before its first request.
//
// One piece is kept for a repeated request, and one more is prepared. So memory is bounded.
//
// A reading has only the changes if the client's stamp names a mark of this replica, and its journal
// reaches back to that. Each such backup leaves a new mark at all replicas, so any can give the next.
//
// Each loop has one, for its own copies.
#pragma once

#include <absl/functional/any_invocable.h>

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "proto/cairn/backup.pb.h"
#include "src/base/lifetime.h"
#include "src/cluster/archive/stamp.h"
#include "src/cluster/member/host.h"
#include "src/env/timer.h"
#include "src/services/etcd/backup/backups.h"

namespace cairn::backup {

cairnpb::BackupPiece BackupPieceOf(cairnpb::BackupPiece::Outcome outcome, std::string data = {});

class BackupReadings final : private member::GroupObserver {
 public:
  using Kinds = decltype(member::HostOptions::kinds);
  // Runs once, within a quarter of a second, and perhaps inside Read.
  using Answer = absl::AnyInvocable<void(const cairnpb::BackupPiece&)>;
  // Sends a request with a mark to that member, which may be this one. It may get lost.
  using SendMark = std::function<void(NodeId, const cairnpb::BackupReadRequest&)>;

  // `timeout`: how long a reading may wait for the leader. `host` outlives this object.
  BackupReadings(member::HostView& host, Kinds kinds, env::Duration timeout, SendMark send_mark);
  BackupReadings(const BackupReadings&) = delete;
  BackupReadings& operator=(const BackupReadings&) = delete;
  ~BackupReadings();

  void Read(const cairnpb::BackupReadRequest& request, Answer answer);
  void OnMark(const cairnpb::BackupReadRequest& request);

 private:
  // What a reading's worker is to save, and what it has found. The loop and the worker take turns.
  struct Saving;
  class SavedState;

  struct Reading {
    GroupId group;
    std::weak_ptr<etcd::backup::Backup> backup;
    uint64_t given = 0;                         // how many pieces
    cairnpb::BackupPiece latest;                // the last of them
    std::optional<cairnpb::BackupPiece> ready;  // the next one
    Answer waiting;
    std::shared_ptr<Saving> saving;
    archive::Stamp before, stamp;  // the client's, and the one that it will get
    uint64_t files_bytes = 0;      // of the store, when the reading began
    env::Time asked;
    member::AfterSave after;  // until its state is fixed
  };

  void OnOpened(member::StoreCopy&) override {}
  void OnClosing(member::StoreCopy& group) override;

  Status Begin(const cairnpb::BackupReadRequest& request);
  void OnFresh(const cairnpb::BackupReadRequest& request);
  etcd::backup::Source SourceOf(member::GroupMember& group,
                                const std::shared_ptr<Saving>& saving) const;
  void Prepare(uint64_t id);
  void OnReady(uint64_t id, cairnpb::BackupPiece piece);
  void OnFixed(Reading& reading);
  void SendMarks(GroupId group, const mvcc::ChangeMark& mark);
  void ProposeAfterSave(const member::AfterSave& after);
  void Give(uint64_t id);
  void Tick();
  void DropSilent(env::Duration silence, std::optional<GroupId> only);
  void Drop(uint64_t id);

  env::Executor& executor_;
  member::HostView& host_;
  const Kinds kinds_;
  const env::Duration timeout_;
  const SendMark send_mark_;
  uint64_t life_;  // random; it tells stamps of different processes and openings apart
  std::map<GroupId, etcd::backup::Backups> backups_;
  std::map<uint64_t, Reading> readings_;
  env::Timer tick_{executor_};
  Lifetime lifetime_;
};

}  // namespace cairn::backup
