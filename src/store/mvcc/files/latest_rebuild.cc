#include "src/store/mvcc/files/latest_rebuild.h"

#include <utility>

#include "src/base/log.h"

namespace cairn::mvcc {

Result<CheckedFiles> CheckFiles(std::unique_ptr<SortedFiles> files) {
  const Result<LatestState> latest = ReadLatestState(*files);
  if (!latest.ok()) return latest.status();
  if (*latest != LatestState::kUnknown) return CheckedFiles{std::move(files), *latest, nullptr};
  auto untrusted = std::make_unique<LatestFromVersions>(std::move(files));
  LatestFromVersions* const same = untrusted.get();
  return CheckedFiles{std::move(untrusted), *latest, same};
}

LatestRebuild::LatestRebuild(LatestFromVersions& files, Flusher& flusher,
                             std::unique_ptr<ChangesHold> at, int64_t counted_keys, Done done)
    : files_(files),
      flusher_(flusher),
      at_(std::move(at)),
      counted_keys_(counted_keys),
      done_(std::move(done)) {
  log::Info("rebuilding the index of newest versions once, because an earlier release wrote it",
            {{"keys", counted_keys}});
  StartStep();
}

void LatestRebuild::StartStep() {
  flusher_.BetweenFlushes([this] { Step(); }, [this] { OnStep(); });
}

void LatestRebuild::Step() {
  Result<RebuiltPiece> piece = RebuildLatest(files_, from_, at_->revision(), {});
  status_ = piece.status();
  if (!piece.ok()) return;
  keys_ += piece->keys;
  complete_ = !piece->rest.has_value();
  if (!complete_) {
    from_ = *std::move(piece->rest);
    return;
  }
  log::Info("the index of newest versions has been rebuilt", {{"keys", keys_}});
}

void LatestRebuild::OnStep() {
  if (!status_.ok()) return flusher_.Stop(status_);
  if (!complete_) return StartStep();
  files_.TrustStored();
  Done done = std::move(done_);  // it may end this object
  done(keys_ - counted_keys_);
}

}  // namespace cairn::mvcc
