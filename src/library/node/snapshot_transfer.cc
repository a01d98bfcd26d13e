#include "src/library/node/snapshot_transfer.h"

#include <utility>

#include "src/base/log.h"
#include "src/env/worker.h"

namespace cairn::node {

using replica::FrameKind;

SnapshotTransfer::SnapshotTransfer(env::Env env, const Settings& settings,
                                   const Directory& directory, Machine& machine,
                                   replica::Replica& replica, transport::Sender& sender,
                                   Fetched fetched)
    : env_(env),
      settings_(settings),
      directory_(directory),
      machine_(machine),
      replica_(replica),
      sender_(sender),
      fetched_(std::move(fetched)),
      server_(env, kFirstGroup, *this, [this] { ReplaceDamagedOffer(); }),
      pause_(env.executor),
      worker_(env.executor.NewWorker("snapshot-check", env::Priority::kOrdinary)) {}

void SnapshotTransfer::Tick() {
  // The other node is silent while it restores the snapshot, and then needs the log from there.
  constexpr env::Duration kOfferFor = env::seconds(30);
  if (offer_ && env_.executor.Now() - server_.last_used() > kOfferFor) EndOffer();
  if (fetch_ && !settling_ && fetch_->id().index <= machine_.applied().index) GiveUp();
}

// ---- Frames ----

void SnapshotTransfer::OnFrame(NodeId from, FrameKind kind, const SharedBytes& payload) {
  if (kind == FrameKind::kSnapshotRequest) {
    const auto request = snapshot::DecodeRequest(payload.view());
    if (request.ok()) server_.OnRequest(from, *request);
  } else if (kind == FrameKind::kSnapshotPiece) {
    const auto piece = snapshot::DecodePiece(payload);
    if (piece.ok() && fetch_) fetch_->OnPiece(from, *piece);
  } else if (kind == FrameKind::kSnapshotDamaged) {
    const auto damaged = snapshot::DecodeOffered(payload.view());
    if (damaged.ok() && offer_ && offer_->last == damaged->id) ReplaceDamagedOffer();
  }
}

void SnapshotTransfer::Send(NodeId to, const snapshot::Request& request) {
  SendFrame(to, FrameKind::kSnapshotRequest, snapshot::EncodeRequest(request));
}

void SnapshotTransfer::Send(NodeId to, snapshot::Piece piece) {
  SendFrame(to, FrameKind::kSnapshotPiece, snapshot::EncodePieceHead(piece), {piece.bytes});
}

void SnapshotTransfer::SendFrame(NodeId to, FrameKind kind, std::string head,
                                 std::vector<SharedBytes> body) {
  sender_.Send(to, transport::Channel::kBulk,
               {static_cast<uint8_t>(kind), std::move(head), std::move(body)});
}

// ---- Offering ----

// The log always continues after the newest snapshot. An older offer stays while the log continues
// after that too, so that a node which fetches it need not start over.
void SnapshotTransfer::OnWanted(NodeId peer) {
  if (!offer_ || offer_->last.index.Next() < replica_.status().first_index) {
    const SnapshotFile& file = machine_.newest();
    offer_ = {file.last, machine_.newest_conf()};
    machine_.Keep(file.name());
    replica_.HoldLog(file.last.index);
    server_.Offer({file.last, {{file.name(), file.bytes}}}, directory_.snapshots());
  }
  replica_.OfferSnapshot(peer, *offer_);
}

void SnapshotTransfer::EndOffer() {
  offer_.reset();
  replica_.HoldLog(std::nullopt);
  server_.Withdraw([this] {
    if (!offer_) machine_.Keep({});
  });
}

void SnapshotTransfer::ReplaceDamagedOffer() {
  log::Warn("the offered snapshot is damaged, so a new one is taken",
            {{"member", settings_.self()}});
  EndOffer();
  machine_.Flush();
}

// ---- Fetching ----

void SnapshotTransfer::OnOffered(const raft::Snapshot& snapshot, NodeId from) {
  last_offered_ = snapshot.last.index;
  if (settling_) return;
  log::Info("this member needs a snapshot, and fetches it",
            {{"member", settings_.self()}, {"from", from}, {"index", snapshot.last.index}});
  fetch_.reset();  // it uses the same folder
  // Files of two nodes may have the same name and size, and still other bytes. So nothing is kept
  // of an earlier attempt.
  if (Status s = env::RemoveTree(env_.files, directory_.incoming()); !s.ok())
    return OnFetchError(s);
  fetch_ = std::make_unique<snapshot::Fetch>(
      env_, kFirstGroup, static_cast<snapshot::Link&>(*this), from, snapshot.last,
      snapshot::FetchTarget{directory_.incoming(), {}}, snapshot::FetchOptions(),
      [this](const Result<snapshot::Manifest>& manifest) { OnFetched(manifest); });
}

void SnapshotTransfer::OnStateNeeded(std::optional<LogIndex> least) {
  if (!least) return;
  replica_.Stop(
      {StatusCode::kDataLoss, "entry " + std::to_string(least->value) +
                                  " is damaged, and another node has cut it from its log"});
}

void SnapshotTransfer::OnFetched(const Result<snapshot::Manifest>& manifest) {
  if (!manifest.ok()) return OnFetchError(manifest.status());
  if (manifest->files.size() != 1) {
    return OnFetchError({StatusCode::kInvalidArgument, "it does not consist of one file"});
  }
  settling_ = true;
  const std::string& name = manifest->files.front().name;
  env::OnWorker(
      *worker_, [&directory = directory_, name] { return directory.CheckIncoming(name); },
      [this, name](const Result<SnapshotFile>& file) { OnChecked(name, file); });
}

void SnapshotTransfer::OnChecked(const std::string& name, const Result<SnapshotFile>& file) {
  if (!replica_.stopped().ok()) return;
  // Each piece arrived as it was read, so the source's file is the likely cause.
  if (file.status().code() == StatusCode::kDataLoss) {
    SendFrame(fetch_->from(), FrameKind::kSnapshotDamaged,
              snapshot::EncodeOffered({kFirstGroup, fetch_->id()}));
  }
  if (!file.ok()) return OnFetchError(file.status());
  if (file->last.index <= machine_.applied().index) return GiveUp();
  fetched_(name, *file);
}

void SnapshotTransfer::OnFetchError(const Status& why) {
  if (why.code() == StatusCode::kInternal) return replica_.Stop(why);  // the disk has failed
  log::Warn("a snapshot was not fetched", {{"member", settings_.self()}, {"reason", why}});
  GiveUp();
}

// Frees the disk. After a pause the leader hears of it, and offers again if that is still needed.
void SnapshotTransfer::GiveUp() {
  fetch_.reset();
  settling_ = true;
  const auto tell = [this] {
    settling_ = false;
    replica_.SnapshotFailed(settings_.self(), last_offered_);
  };
  // If the removal fails, the next attempt reports it.
  worker_->Run([&files = env_.files,
                folder = directory_.incoming()] { (void)env::RemoveTree(files, folder); },
               [this, tell] { pause_.After(settings_.election_timeout, tell); });
}

}  // namespace cairn::node
