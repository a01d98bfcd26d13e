#include "src/cluster/member/snapshots/snapshot_source.h"

#include <utility>
#include <vector>

#include "src/base/log.h"
#include "src/cluster/background/report.h"
#include "src/env/worker.h"
#include "src/replication/replica/conf_record.h"

namespace cairn::member {
namespace {

// The time between two checks of an offer, and before retrying a snapshot that could not be made.
constexpr env::Duration kOfferPause = env::seconds(5);
// A member that fetches is never silent for longer than FetchOptions::longest_silence. After this
// many times that, an offer may give way to a newer one that somebody needs.
constexpr int kSilencesWhenUnused = 2;

}  // namespace

SnapshotSource::SnapshotSource(const SnapshotMember& member)
    : member_(member),
      folder_(member.home.incoming() + ".offer"),
      server_(member.env, member.group, member.link, [this] {
        // Reads in progress may report the same damage.
        if (std::holds_alternative<OfferedSnapshot>(state_)) End(env::Duration(0));
        member_.check_store();
      }) {}

void SnapshotSource::OnNeeded(NodeId peer) {
  needed_by_.insert(peer);
  if (std::holds_alternative<Nothing>(state_)) return Make();
  if (std::holds_alternative<OfferedSnapshot>(state_)) OfferToPeers();
}

void SnapshotSource::OnAsked(NodeId peer, LogIndex least) {
  if (member_.store.applied().index < least) return;
  asked_by_[peer] = least;
  if (std::holds_alternative<Nothing>(state_)) return Make();
  if (!std::holds_alternative<OfferedSnapshot>(state_)) return;
  AnswerPeers();
  if (!asked_by_.empty() && member_.Now() >= UnusedAt()) End(kOfferPause);
}

void SnapshotSource::OnRequest(NodeId from, const snapshot::Request& request) {
  auto* offered = std::get_if<OfferedSnapshot>(&state_);
  if (offered != nullptr && offered->MaybeMakeIncrement(request)) {
    return server_.Postpone(from, request);
  }
  server_.OnRequest(from, request);
}

void SnapshotSource::OnDamageReported(NodeId from, raft::EntryId last) {
  auto* offered = std::get_if<OfferedSnapshot>(&state_);
  if (offered == nullptr || server_.offered() != last) return;
  offered->Check(from, [this] {
    End(kOfferPause);  // the next one is made from the files in use at that time
    member_.check_store();
  });
}

// ---- Making ----

void SnapshotSource::Make() {
  state_.emplace<Making>();
  timer_.Cancel();
  // The log keeps everything that the checkpoint will not hold.
  member_.replica.HoldLog(member_.store.applied().index);
  making_.emplace(MakeAndOffer()).Start([this] {
    if (making_->result().ok()) return;
    log::Error("a snapshot could not be made", {{"error", making_->result()}});
    End(kOfferPause);
  });
}

env::Routine<Status> SnapshotSource::MakeAndOffer() {
  env::FileSystem* const files = &member_.env.files;
  const auto clearing = env::OnWorker(
      member_.worker, [files, folder = folder_] { return env::RemoveTree(*files, folder); });
  const Status cleared = co_await clearing;
  if (!cleared.ok()) co_return cleared;
  const env::Future<Result<mvcc::Store::CheckpointInfo>> copying;
  member_.store.Checkpoint(folder_, std::string(replica::kConfRecord), copying.Setter());
  const Result<mvcc::Store::CheckpointInfo> made = co_await copying;
  if (!made.ok()) co_return made.status();
  Result<raft::ConfState> conf = replica::ReadConfRecord(made->system, member_.first_conf);
  if (!conf.ok()) co_return conf.status();
  const auto listing = env::OnWorker(
      member_.worker, [files, folder = mvcc::DataFolder(folder_), last = made->applied] {
        return snapshot::ManifestOf(*files, folder, last);
      });
  Result<snapshot::Manifest> manifest = co_await listing;
  if (!manifest.ok()) co_return manifest.status();
  Offer(*std::move(manifest), *std::move(conf));
  co_return OkStatus();
}

// ---- Offering ----

void SnapshotSource::Offer(snapshot::Manifest manifest, raft::ConfState conf) {
  log::Info("a snapshot is offered",
            {{"index", manifest.id.index}, {"bytes", manifest.TotalBytes()}});
  server_.Offer(std::move(manifest), mvcc::DataFolder(folder_));
  state_.emplace<OfferedSnapshot>(member_, server_, folder_, std::move(conf));
  SetTimer(member_.Now() + kOfferPause);
  OfferToPeers();
}

void SnapshotSource::OfferToPeers() {
  const raft::EntryId last = *server_.offered();
  // The log may have been cut further since, so nobody could continue from here. But a member that
  // is fetching this snapshot must not start over: afterwards it will only lack the newest entries.
  // Until it has finished, the others wait.
  if (last.index.Next() < member_.replica.status().first_index) {
    if (member_.Now() >= UnusedAt()) return End(env::Duration(0));
    return SetTimer(UnusedAt());
  }
  for (const NodeId peer : std::exchange(needed_by_, {})) {
    member_.replica.OfferSnapshot(peer, {last, std::get<OfferedSnapshot>(state_).conf()});
  }
  AnswerPeers();
}

void SnapshotSource::AnswerPeers() {
  const raft::EntryId last = *server_.offered();
  std::erase_if(asked_by_, [&](const auto& peer) {
    if (last.index < peer.second) return false;
    member_.link.Offer(peer.first, last);
    return true;
  });
}

env::Time SnapshotSource::UnusedAt() const {
  return server_.last_used() + kSilencesWhenUnused * member_.options.fetch.longest_silence();
}

void SnapshotSource::SetTimer(env::Time at) {
  timer_.At(at, [this] { OnTimer(); });
}

void SnapshotSource::OnTimer() {
  if (std::holds_alternative<Nothing>(state_)) return Make();
  const env::Duration unused = member_.Now() - server_.last_used();
  if (needed_by_.empty() && unused > member_.options.offer_for) return End(kOfferPause);
  SetTimer(member_.Now() + kOfferPause);
  if (!needed_by_.empty()) OfferToPeers();
}

// ---- Ending ----

void SnapshotSource::End(env::Duration pause) {
  std::vector<std::string> folders = {folder_};
  if (const auto* offered = std::get_if<OfferedSnapshot>(&state_)) {
    folders.insert(folders.end(), offered->increments().begin(), offered->increments().end());
  }
  // The next snapshot uses the same folders: it waits until they are gone.
  state_.emplace<Ending>();
  timer_.Cancel();
  member_.replica.HoldLog(std::nullopt);
  server_.Withdraw([this, pause, folders = std::move(folders)] {
    const auto remove = [&files = member_.env.files, folders] {
      return RemoveSets(files, folders);
    };
    env::OnWorker(member_.worker, remove, lifetime_.Guard([this, pause](const Status& removed) {
      background::LogFailure("remove a snapshot")(removed);  // the next one removes the remains
      state_.emplace<Nothing>();
      if (!needed_by_.empty() || !asked_by_.empty()) SetTimer(member_.Now() + pause);
    }));
  });
}

}  // namespace cairn::member
