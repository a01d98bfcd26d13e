#include "src/services/sharding/reshard/old_versions.h"

#include <algorithm>
#include <utility>

#include "src/services/sharding/reshard/messages.h"
#include "src/services/sharding/state/import.h"
#include "src/services/sharding/state/import_applier.h"
#include "src/store/mvcc/codec.h"
#include "src/store/mvcc/files/change_journal.h"
#include "src/store/mvcc/reader.h"

namespace cairn::sharding::reshard {
namespace {

// A backup reads all shards at once, so each gets little memory.
constexpr size_t kSortBytes = 8 << 20;
constexpr size_t kPiecesInAStep = 16;  // of the listing

}  // namespace

OldVersions::OldVersions(std::unique_ptr<mvcc::SortedFiles> files, env::FileSystem& system,
                         std::string folder, const Wanted& wanted)
    : files_(std::move(files)),
      wanted_(wanted),
      lister_(*files_, wanted.compacted),
      order_(system, std::move(folder), kSortBytes),
      next_(wanted.from) {}

Result<std::string> OldVersions::Next() {
  if (ended_) return std::string();
  if (Status s = cursor_ ? OkStatus() : Sort(); !s.ok()) return s;
  std::string versions;
  while (cursor_ && !ended_ && versions.size() < wanted_.piece_bytes) {
    const Result<bool> more = cursor_->Next();
    if (!more.ok()) return more.status();
    ended_ = !*more;
    if (ended_ || cursor_->version().revision < next_) continue;
    if (Status s = Append(cursor_->version(), &versions); !s.ok()) return s;
  }
  if (ended_) {
    const auto point = mvcc::ReadDurablePoint(*files_);
    if (!point.ok()) return point.status();
    next_ = std::max(next_, {point->value_or(mvcc::DurablePoint()).revision + 1, 0});
  }
  return Pack(AskVersions::Answer{next_.main, next_.sub, std::move(versions)});
}

Status OldVersions::Sort() {
  const size_t bytes = kPiecesInAStep * wanted_.piece_bytes;
  const Result<bool> more = wanted_.changes ? ListChanges(bytes) : lister_.Step(bytes, &order_);
  if (!more.ok() || *more) return more.status();
  if (Status s = order_.Finish(); !s.ok()) return s;
  cursor_.emplace(order_);
  return OkStatus();
}

Status OldVersions::OpenChanges() {
  const mvcc::Moment since{0, wanted_.from.main - 1};
  const Result<bool> covered = mvcc::JournalCovers(*files_, since);
  if (!covered.ok()) return covered.status();
  // A new shard has never seen the deletions before the base of its import.
  const Result<bool> imported = files_->Get(
      mvcc::Family::kSystem, mvcc::kOwnedRecordPrefix + std::string(kImportBaseKey), &stored_);
  if (!imported.ok()) return imported.status();
  const int64_t base = *imported ? codec::Parse<int64_t>(stored_).value_or(INT64_MAX) : 0;
  if (!*covered || base > wanted_.from.main) return ChangesAreGone();
  changes_ = mvcc::NewChangedVersions(*files_, since, wanted_.compacted);
  changes_->Seek("");
  return OkStatus();
}

Result<bool> OldVersions::ListChanges(size_t bytes) {
  if (Status s = changes_ ? OkStatus() : OpenChanges(); !s.ok()) return s;
  for (size_t seen = 0; changes_->Valid() && seen < bytes; changes_->Next()) {
    seen += changes_->key().size() + changes_->value().size();
    std::string_view value;
    const auto version = mvcc::DecodeVersionKey(changes_->key(), &key_);
    const auto meta = mvcc::DecodeVersion(changes_->value(), &value);
    if (!version || !meta)
      return Status(StatusCode::kDataLoss, "store: a version cannot be decoded");
    const Status added = order_.Add({version->revision, !meta->live(), value.size(), version->key});
    if (!added.ok()) return added;
  }
  if (Status s = changes_->status(); !s.ok()) return s;
  return changes_->Valid();
}

Status OldVersions::Append(const etcd::backup::ListedVersion& version, std::string* to) {
  mvcc::EncodeVersionKey(version.key, version.revision, &key_);
  // The files may have dropped a tombstone that the journal names.
  if (version.deleted) mvcc::EncodeVersion({}, {}, &stored_);
  const Result<bool> found =
      version.deleted ? Result<bool>(true) : files_->Get(mvcc::Family::kVersions, key_, &stored_);
  if (!found.ok()) return found.status();
  std::string_view value;
  const auto meta = *found ? mvcc::DecodeVersion(stored_, &value) : std::nullopt;
  if (!meta) return {StatusCode::kDataLoss, "store: a listed version cannot be read"};
  AppendVersion({mvcc::ToKeyValue(version.key, version.revision, *meta, value), !meta->live(),
                 version.revision},
                to);
  next_ = {version.revision.main, version.revision.sub + 1};
  return OkStatus();
}

}  // namespace cairn::sharding::reshard
