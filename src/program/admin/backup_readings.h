// BackupReadings: gives out this member's copies of stores in pieces, for `cairn backup`. A *reading*
// is one store at one moment. It has every write that was acknowledged before its first request.
//
// One piece is kept for a repeated request, and one more is prepared. So memory is bounded.
#pragma once

#include <absl/functional/any_invocable.h>

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "proto/cairn/backup.pb.h"
#include "src/base/lifetime.h"
#include "src/cluster/member/host.h"
#include "src/services/etcd/backup/backups.h"

namespace cairn::admin {

cairnpb::BackupPiece BackupPieceOf(cairnpb::BackupPiece::Outcome outcome, std::string data = {});

class BackupReadings final : private member::GroupObserver {
 public:
  using Kinds = decltype(member::HostOptions::kinds);
  // Runs once, within a quarter of a second, and perhaps inside Read.
  using Answer = absl::AnyInvocable<void(const cairnpb::BackupPiece&)>;

  // `patience`: how long a reading may wait for the leader. The references outlive this object.
  BackupReadings(env::Executor& executor, member::Host& host, Kinds kinds, env::Duration patience);
  BackupReadings(const BackupReadings&) = delete;
  BackupReadings& operator=(const BackupReadings&) = delete;
  ~BackupReadings();

  void Read(const cairnpb::BackupReadRequest& request, Answer answer);

 private:
  struct Reading {
    GroupId group;
    std::weak_ptr<etcd::backup::Backup> backup;
    uint64_t given = 0;                         // how many pieces
    cairnpb::BackupPiece latest;                // the last of them
    std::optional<cairnpb::BackupPiece> ready;  // the next one
    Answer waiting;
    std::string stamp;
    env::Time asked;
    member::AfterSave after;  // until its state is fixed
  };

  void OnOpened(member::GroupMember&) override {}
  void OnClosing(member::GroupMember& group) override;

  Status Begin(const cairnpb::BackupReadRequest& request);
  void OnFresh(uint64_t id, const std::string& unless);
  etcd::backup::Source SourceOf(member::GroupMember& group) const;
  void Prepare(uint64_t id);
  void OnReady(uint64_t id, cairnpb::BackupPiece piece);
  void ProposeAfterSave(const member::AfterSave& after);
  void Give(uint64_t id);
  void Tick();
  void DropSilent(env::Duration silence, std::optional<GroupId> only);
  void Drop(uint64_t id);

  env::Executor& executor_;
  member::Host& host_;
  const Kinds kinds_;
  const env::Duration patience_;
  uint64_t life_;  // random; it tells stamps of different processes and openings apart
  std::map<GroupId, etcd::backup::Backups> backups_;
  std::map<uint64_t, Reading> readings_;
  env::TimerId tick_;
  Lifetime lifetime_;
};

}  // namespace cairn::admin
