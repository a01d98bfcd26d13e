#include "src/operations/backups/transfer/store_fetcher.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "src/base/text.h"
#include "src/cluster/monitor/words.h"
#include "src/cluster/placement/store_map.h"
#include "src/objects/node/store_kind.h"
#include "src/operations/backups/repository/cipher.h"

namespace cairn::backup {
namespace {

using cairnpb::BackupPiece;
using cairnpb::BackupPlan;

// In timeouts: how long a store's copies are tried, and how long one may take for a piece.
constexpr int kStoreTimeout = 2, kPieceTimeout = 12;
constexpr env::Duration kBetweenAttempts = env::milliseconds(250);

// A plain store that becomes sharded gets another group.
bool IsSameStore(const cairnpb::BackupStore& planned, const cairnpb::BackupStore& now) {
  return now.group() == planned.group() ||
         (now.name() == planned.name() && planned.kind() == placement::kEtcdKind &&
          now.kind() == placement::kShardedKind);
}

// Describes a store as the plan does, because the backup's head knows no later groups.
class PlannedSink final : public PieceSink {
 public:
  PlannedSink(const cairnpb::BackupStore& store, PieceSink& sink) : store_(store), sink_(sink) {}
  Status Begin(const cairnpb::BackupStore&) override { return sink_.Begin(store_); }
  Status BeginChanges(BackupPiece::Scope scope) override { return sink_.BeginChanges(scope); }
  Status Add(std::string_view piece) override { return sink_.Add(piece); }
  Status Undo(const std::string& why) override { return sink_.Undo(why); }
  Status Tick() override { return sink_.Tick(); }

 private:
  const cairnpb::BackupStore& store_;
  PieceSink& sink_;
};

}  // namespace

bool HasBytes(const BackupPlan& plan) {
  return std::ranges::any_of(plan.sources(), [](const BackupPlan::Source& source) {
    return source.store().kind() == objects::kStoreName;
  });
}

Result<BackupPlan> StoreFetcher::Plan() { return cluster_.Ask(frontend::kPlanBackupCall); }

// The backup is good, whatever the answer is.
void StoreFetcher::NoteDone() {
  const Status noted = cluster_.Ask(frontend::kBackupDoneCall).status();
  if (!noted.ok())
    cluster_.Report("cairn: the cluster has not noted the time of this backup: " + noted.message());
}

Result<FetchedStore> StoreFetcher::Fetch(const BackupPlan& plan, int place, PieceSink& sink,
                                         const std::string& unless, bool changes) {
  cairnpb::BackupReadRequest request;
  request.set_held(held_);
  request.set_unless(unless);
  request.set_changes(changes);
  BackupPlan::Source source = plan.sources(place);
  PlannedSink planned(plan.sources(place).store(), sink);
  label_ = "[" + std::to_string(place + 1) + "/" + std::to_string(plan.sources_size()) + "] " +
           source.store().name() + ": ";
  const std::string failure = "the store " + Quoted(source.store().name()) + " cannot be saved: ";
  const env::Time until = cluster_.Now() + kStoreTimeout * cluster_.timeout();
  while (true) {
    std::vector<BackupPlan::Holder> holders(source.holders().begin(), source.holders().end());
    std::stable_partition(holders.begin(), holders.end(),
                          [&](const auto& h) { return !failed_.contains(h.id()); });
    std::vector<std::string> errors;
    bool lacks_changes = false;
    for (const BackupPlan::Holder& holder : holders) {
      const Result<FetchedStore> got = FetchFrom(source.store(), holder, planned, request);
      if (!got.ok()) return Status(got.status().code(), failure + got.status().message());
      if (got->outcome != FetchedStore::kUnreadable) return got;
      lacks_changes = lacks_changes || got->text.empty();
      if (got->text.empty()) continue;
      failed_.insert(holder.id());
      errors.push_back(got->text);
    }
    if (lacks_changes) {
      request.clear_unless();
      continue;
    }
    const bool last_round = cluster_.Now() >= until;
    cluster_.Pause(kBetweenAttempts);
    if (const Result<BackupPlan> now = Plan(); now.ok()) {
      const auto found = std::ranges::find_if(
          now->sources(), [&](const auto& s) { return IsSameStore(source.store(), s.store()); });
      if (found == now->sources().end()) {
        cluster_.Report(label_ + "it has just been removed");
        return FetchedStore{FetchedStore::kRemoved};
      }
      source = *found;
    }
    if (last_round) {
      return FetchedStore{FetchedStore::kUnreadable,
                          failure + Join(errors, "; ") + ". See `cairn status`"};
    }
  }
}

// kUnreadable without a text: the holder cannot give the changes, but perhaps the whole store.
Result<FetchedStore> StoreFetcher::FetchFrom(const cairnpb::BackupStore& store,
                                             const BackupPlan::Holder& holder, PieceSink& sink,
                                             cairnpb::BackupReadRequest request) {
  request.set_reading(RandomNumber());
  request.set_holder(holder.id());
  request.set_group(store.group());
  for (uint64_t bytes = 0;; request.set_number(request.number() + 1)) {
    const Result<BackupPiece> piece = AwaitPiece(request, sink);
    if (!piece.ok()) return piece.status();
    const bool first = request.number() == 0;
    const bool whole = piece->scope() == BackupPiece::WHOLE;
    if (piece->outcome() == BackupPiece::UNCHANGED && !request.unless().empty()) {
      cluster_.Report(label_ + "unchanged");
      return FetchedStore{FetchedStore::kUnchanged};
    }
    if (piece->outcome() == BackupPiece::END && !first) {
      cluster_.Report(label_ + monitor::Size(bytes) + (whole ? "" : " of changes") + " from " +
                      holder.name());
      return FetchedStore{FetchedStore::kSaved, piece->stamp()};
    }
    if (piece->outcome() == BackupPiece::FAILED && first && !whole && !request.unless().empty())
      return FetchedStore{FetchedStore::kUnreadable};
    if (piece->outcome() != BackupPiece::PIECE) {
      const std::string why =
          holder.name() + ": " + (piece->data().empty() ? "its answer is unknown" : piece->data());
      if (Status s = first ? OkStatus() : sink.Undo(why); !s.ok()) return s;
      return FetchedStore{FetchedStore::kUnreadable, why};
    }
    if (first) {
      if (Status s = whole ? sink.Begin(store) : sink.BeginChanges(piece->scope()); !s.ok())
        return s;
    }
    if (Status s = sink.Add(piece->data()); !s.ok()) return s;
    bytes += piece->data().size();
    if (meter_.IsTimeToReport()) cluster_.Report(label_ + monitor::Size(bytes) + " so far");
  }
}

// A holder that has begun may be unreachable for a moment.
Result<BackupPiece> StoreFetcher::AwaitPiece(const cairnpb::BackupReadRequest& request,
                                             PieceSink& sink) {
  const env::Duration timeout = cluster_.timeout();
  env::Time began = cluster_.Now();
  std::string progress;  // of a store that is being gathered
  while (true) {
    if (Status s = sink.Tick(); !s.ok()) return s;
    Result<BackupPiece> piece = cluster_.Ask(frontend::kReadBackupCall, request);
    if (!piece.ok()) return piece;
    if (piece->outcome() == BackupPiece::PENDING) {
      if (!piece->data().empty() && std::exchange(progress, piece->data()) != piece->data())
        began = cluster_.Now();
      if (cluster_.Now() - began < kPieceTimeout * timeout) continue;
      piece->set_data("it makes no progress; its disk may be stuck");
    }
    if (piece->outcome() != BackupPiece::UNREACHABLE || request.number() == 0 ||
        cluster_.Now() - began >= timeout) {
      return piece;
    }
    cluster_.Pause(kBetweenAttempts);
  }
}

}  // namespace cairn::backup
