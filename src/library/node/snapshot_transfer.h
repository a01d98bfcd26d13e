// SnapshotTransfer: offers the newest snapshot to nodes that are behind the log, and fetches one
// when this node is. docs/reference/formats/wire.md#snapshots has the protocol.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "src/env/timer.h"
#include "src/library/node/machine.h"
#include "src/library/node/settings.h"
#include "src/replication/replica/replica.h"
#include "src/replication/snapshot/fetch.h"
#include "src/replication/snapshot/piece_server.h"

namespace cairn::node {

class SnapshotTransfer final : public replica::SnapshotHooks, private snapshot::Link {
 public:
  // The file `name` in Directory::incoming() is verified, and newer than the applied state.
  using Fetched = std::function<void(const std::string& name, const SnapshotFile& file)>;

  SnapshotTransfer(env::Env env, const Settings& settings, const Directory& directory,
                   Machine& machine, replica::Replica& replica, transport::Sender& sender,
                   Fetched fetched);

  // Ends an offer or a fetch that nobody needs any more.
  void Tick();
  bool fetching() const { return fetch_ != nullptr; }

  void OnWanted(NodeId peer) override;
  void OnOffered(const raft::Snapshot& snapshot, NodeId from) override;
  void OnStateNeeded(std::optional<LogIndex> least) override;
  void OnFrame(NodeId from, replica::FrameKind kind, const SharedBytes& payload) override;

 private:
  void Send(NodeId to, const snapshot::Request& request) override;
  void Send(NodeId to, snapshot::Piece piece) override;
  void SendFrame(NodeId to, replica::FrameKind kind, std::string head,
                 std::vector<SharedBytes> body = {});

  void EndOffer();
  void ReplaceDamagedOffer();

  void OnFetched(const Result<snapshot::Manifest>& manifest);
  void OnChecked(const std::string& name, const Result<SnapshotFile>& file);
  void OnFetchError(const Status& why);
  void GiveUp();

  const env::Env env_;
  const Settings& settings_;
  const Directory& directory_;
  Machine& machine_;
  replica::Replica& replica_;
  transport::Sender& sender_;
  const Fetched fetched_;

  std::optional<raft::Snapshot> offer_;
  snapshot::PieceServer server_;

  std::unique_ptr<snapshot::Fetch> fetch_;
  LogIndex last_offered_;  // to this node; the core waits to hear what became of it
  bool settling_ = false;  // the incoming folder is being checked or emptied
  env::Timer pause_;
  std::unique_ptr<env::Worker> worker_;
};

}  // namespace cairn::node
