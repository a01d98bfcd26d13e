#include "src/operations/backups/transfer/store_saver.h"

#include <utility>

#include "src/cluster/archive/parts.h"
#include "src/cluster/archive/stamp.h"
#include "src/operations/backups/repository/upkeep.h"

namespace cairn::backup {

StoreSaver::StoreSaver(NewPacks& packs, BlobReader& blobs, Meter& meter,
                       std::function<Status()> tick, SavedStore store)
    : packs_(packs),
      blobs_(blobs),
      meter_(meter),
      tick_(std::move(tick)),
      store_(std::move(store)) {}

// Without its stamp, the store is read whole, and nothing damaged is used again.
Result<FetchedStore> StoreSaver::Run(StoreFetcher& fetcher, const cairnpb::BackupPlan& plan,
                                     int place) {
  Manifest only;
  only.stores = {store_};
  const auto damaged = NeedingAny(packs_.repository, packs_.damaged, {only});
  if (!damaged.ok()) return damaged.status();
  if (!damaged->empty()) store_.stamp.clear();
  const Result<FetchedStore> got = Fetch(fetcher, plan, place);
  if (got.status().code() != StatusCode::kDataLoss || !is_link_) return got;
  store_.stamp.clear();
  store_.tree = {};  // the damage has no mark yet
  return Fetch(fetcher, plan, place);
}

Result<FetchedStore> StoreSaver::Fetch(StoreFetcher& fetcher, const cairnpb::BackupPlan& plan,
                                       int place) {
  const bool chains = plan.head().format_version() >= archive::kBackupChains.value;
  const Result<FetchedStore> got = fetcher.Fetch(plan, place, *this, store_.stamp, chains);
  if (!got.ok()) return got;
  if (got->outcome == FetchedStore::kSaved) {
    if (Status s = Finish(); !s.ok()) return s;
    store_.stamp = got->text;
  }
  store_.name = plan.sources(place).store().name();
  store_.description = plan.sources(place).store().SerializeAsString();
  return got;
}

Status StoreSaver::BeginTree(const Tree& shares_with) {
  writer_.emplace(packs_, blobs_, shares_with);
  bytes_ = 0;
  is_link_ = false;
  records_.reset();
  return OkStatus();
}

Status StoreSaver::BeginChanges(cairnpb::BackupPiece::Scope scope) {
  if (Status s = BeginTree(Tree()); !s.ok()) return s;
  is_link_ = true;
  if (scope == cairnpb::BackupPiece::CHANGES) return OkStatus();
  records_.emplace(blobs_, store_,
                   [this](std::string_view key, std::optional<std::string_view> value) {
                     return Write(key, (value ? archive::kPresentRecord : archive::kRemovedRecord) +
                                           std::string(value.value_or("")));
                   });
  return OkStatus();
}

Status StoreSaver::Add(std::string_view piece) {
  const uint64_t written = writer_->written();
  const Status added =
      archive::VisitEntries(piece, [this](std::string_view key, std::string_view value) {
        return is_link_ ? AddToLink(key, value) : Write(key, value);
      });
  meter_.Pass(writer_->written() - written);
  return added;
}

Status StoreSaver::AddToLink(std::string_view key, std::string_view value) {
  if (key.starts_with(archive::kPointPart)) return AddPoint(key, value);
  if (records_ && key.starts_with(archive::kRecordsPart)) return records_->OnRecord(key, value);
  if (records_ && key.starts_with(archive::kVersionsPart)) {
    if (Status s = records_->OnVersion(key); !s.ok()) return s;
  }
  return Write(key, value);
}

Status StoreSaver::AddPoint(std::string_view key, std::string_view value) {
  if (Status s = records_ ? records_->End() : OkStatus(); !s.ok()) return s;
  const Result<archive::SavedPoint> before = ReadPoint(blobs_, store_);
  if (!before.ok()) return before.status();
  std::optional<archive::SavedPoint> point = codec::Parse<archive::SavedPoint>(value);
  if (!point) return archive::Malformed();
  // The older records may come from another replica.
  point->rebuilt = point->rebuilt || before->rebuilt || (records_ && records_->has_stray_key());
  return bytes_ == 0 && *point == *before ? OkStatus() : Write(key, codec::Encode(*point));
}

Status StoreSaver::Write(std::string_view key, std::string_view value) {
  bytes_ += key.size() + value.size();
  return writer_->Add(key, value);
}

Status StoreSaver::Finish() {
  const Result<Tree> tree = writer_->Finish();
  if (!tree.ok()) return tree.status();
  if (!is_link_) {
    store_ = {{}, {}, {}, bytes_, *tree};
    return OkStatus();
  }
  if (bytes_ == 0) return OkStatus();
  store_.links.push_back({*tree, bytes_});
  store_.bytes += bytes_;
  uint64_t written = packs_.bytes;
  const auto tick = [&] {
    const uint64_t now = packs_.bytes;
    meter_.Pass(now - std::exchange(written, now));
    return tick_();
  };
  return MergeLinks(packs_, blobs_, tick, &store_);
}

}  // namespace cairn::backup
