#include "src/cluster/member/snapshots/offered_snapshot.h"

#include <algorithm>
#include <functional>
#include <utility>

#include "src/base/log.h"
#include "src/env/worker.h"

namespace cairn::member {

OfferedSnapshot::OfferedSnapshot(const SnapshotMember& member, snapshot::PieceServer& server,
                                 std::string folder, raft::ConfState conf)
    : member_(member), server_(server), folder_(std::move(folder)), conf_(std::move(conf)) {}

// ---- Increments ----

// Each member that asks has its own revision. An increment also serves members with a later
// revision than the one it was made for.
bool OfferedSnapshot::MaybeMakeIncrement(const snapshot::Request& request) {
  if (request.file != snapshot::kManifestFile || server_.offered() != request.id) return false;
  const auto have = static_cast<int64_t>(std::min<uint64_t>(request.have, INT64_MAX));
  if (have <= no_increment_upto_ || server_.HasIncrementFor(request.have)) return false;
  if (!making_increment_) MakeIncrement(have);
  return true;
}

std::string OfferedSnapshot::IncrementFolder(int64_t since) const {
  return member_.home.incoming() + ".since-" + std::to_string(since);
}

void OfferedSnapshot::MakeIncrement(int64_t since) {
  making_increment_ = true;
  increments_.push_back(IncrementFolder(since));
  env::OnWorker(
      member_.worker,
      [&files = member_.env.files, kind = member_.kind, whole = folder_,
       folder = increments_.back(), since, id = *server_.offered(),
       stop = lifetime_.ended()]() -> Result<std::optional<snapshot::Manifest>> {
        const Result<bool> worth = MakeIncrementSet(files, kind, whole, folder, since, *stop);
        if (!worth.ok()) return worth.status();
        if (!*worth) return std::optional<snapshot::Manifest>();
        auto manifest = snapshot::ManifestOf(files, mvcc::DataFolder(folder), id);
        if (!manifest.ok()) return manifest.status();
        return std::optional(*std::move(manifest));
      },
      lifetime_.Guard(std::bind_front(&OfferedSnapshot::OnIncrementMade, this, since)));
}

void OfferedSnapshot::OnIncrementMade(int64_t since,
                                      Result<std::optional<snapshot::Manifest>> made) {
  making_increment_ = false;
  if (!made.ok()) {
    log::Warn("cannot offer an incremental snapshot; offering a full one",
              {{"revision", since}, {"error", made.status()}});
    if (made.status().code() == StatusCode::kDataLoss) member_.check_store();
  }
  if (!made.ok() || !*made) {
    no_increment_upto_ = std::max(no_increment_upto_, since);
    return;
  }
  snapshot::Manifest manifest = **std::move(made);
  manifest.since = static_cast<uint64_t>(since);
  log::Info("offering an incremental snapshot",
            {{"index", manifest.id.index}, {"revision", since}, {"bytes", manifest.TotalBytes()}});
  server_.Offer(std::move(manifest), mvcc::DataFolder(IncrementFolder(since)));
}

// ---- Damage ----

// A source copies its files without verifying their checksums, so the fetching member sees damage
// first. Or the fetching member's own disk is bad, while others fetch the same files intact. So the
// snapshot is offered until it has been read here. Once is enough: it does not change.
void OfferedSnapshot::Check(NodeId told_by, env::Task damaged) {
  if (std::exchange(checked_, true)) return;
  log::Warn("a member reports that this one's snapshot is damaged; it is checked",
            {{"member", told_by}, {"index", server_.offered()->index}});
  env::OnWorker(
      member_.worker,
      [&files = member_.env.files, kind = member_.kind, folder = folder_,
       stop = lifetime_.ended()]() -> Status {
        const auto set = kind.open_to_read(files, folder);
        return set.ok() ? VerifyParts(**set, {}, *stop) : set.status();
      },
      lifetime_.Guard([this, told_by, damaged = std::move(damaged)](const Status& found) mutable {
        if (found.ok()) {
          log::Warn(
              "the snapshot is whole here: check the disk of the member that reported the damage",
              {{"member", told_by}});
        } else if (found.code() == StatusCode::kDataLoss) {
          log::Warn("the snapshot is damaged; the state is checked", {{"error", found}});
          damaged();
        } else {
          log::Warn("the snapshot could not be checked", {{"error", found}});
          checked_ = false;  // the next report counts
        }
      }));
}

}  // namespace cairn::member
