#include "src/cluster/archive/state.h"

#include <algorithm>
#include <array>
#include <limits>
#include <utility>

#include "src/base/invalid.h"
#include "src/base/wire.h"
#include "src/cluster/archive/parts.h"
#include "src/store/alarm/alarms.h"
#include "src/store/auth/records.h"
#include "src/store/mvcc/files/latest_family.h"
#include "src/store/mvcc/skips.h"

namespace cairn::archive {
namespace {

using mvcc::Family;

constexpr size_t kLoadBatchBytes = 64 << 20;
constexpr uint64_t kMostNumber = std::numeric_limits<int64_t>::max() / 2;

Family FamilyOf(uint8_t part) {
  if (part == kRecordsPart) return Family::kSystem;
  return part == kVersionsPart ? Family::kVersions : Family::kRevisions;
}

// The records of members, versions and the map (docs/reference/formats/records.md#commands). A
// restored cluster gets new ones.
bool IsOfCluster(std::string_view name) {
  constexpr std::array<std::string_view, 5> kPrefixes = {"member/", "removed/", "version/",
                                                         "group/", "store/"};
  return name == "conf" || name == "stores" || name == auth::kCopyKey ||
         name == mvcc::kSkipDueRecord ||
         std::ranges::any_of(kPrefixes, [&](std::string_view p) { return name.starts_with(p); });
}

class Loader {
 public:
  explicit Loader(mvcc::SortedFiles& files) : files_(files) {}

  Status Add(std::string_view piece) {
    WireReader r(piece);
    const uint8_t part = r.U8();
    if (part < part_ || part > kPointPart || part_ == kPointPart) return Malformed();
    if (std::exchange(part_, part) != part) last_key_.clear();
    if (part == kPointPart) return ReadPoint(r) ? OkStatus() : Malformed();
    while (!r.rest().empty()) {
      const std::string_view key = r.String();
      const std::string_view value = r.String();
      if (!r.ok() || key <= last_key_ || !Admit(key, value)) return Malformed();
      Put(FamilyOf(part), key, value);
      last_key_ = key;
    }
    return batch_bytes_ < kLoadBatchBytes ? OkStatus() : Commit();
  }

  Result<LoadedState> Finish(uint64_t bump_revision) {
    if (part_ != kPointPart) return Status(StatusCode::kDataLoss, "the end of a store is missing");
    mvcc::DurablePoint& point = state_.point;
    if (bump_revision > kMostNumber - static_cast<uint64_t>(point.revision))
      return Invalid("--bump-revision is too large");
    point.revision += static_cast<int64_t>(bump_revision);
    if (bump_revision > 0) point.compacted_revision = point.revision;
    // The next two keys sort before the records.
    if (Status s = Commit(); !s.ok()) return s;
    Put(Family::kSystem, mvcc::kDurablePointKey, mvcc::EncodeDurablePoint(point));
    Put(Family::kSystem, mvcc::kLatestMarkKey, mvcc::EncodeLatestMark(latest_, point));
    if (Status s = Commit(); !s.ok()) return s;
    return state_;
  }

 private:
  bool Admit(std::string_view key, std::string_view value) {
    if (part_ == kVersionsPart) return AdmitVersion(key, value);
    if (part_ == kRevisionsPart) {
      return mvcc::DecodeRevision(key) &&
             mvcc::VisitRevisionChunk(value, [](mvcc::Revision, std::string_view) {});
    }
    if (key.front() != mvcc::kSystemRecordPrefix) return key.front() == mvcc::kOwnedRecordPrefix;
    const std::string_view name = key.substr(1);
    state_.users += name.starts_with(auth::kUserPrefix) ? 1 : 0;
    state_.alarms += name.starts_with(alarm::kRecordPrefix) ? 1 : 0;
    return !IsOfCluster(name);
  }

  // The first version of each key is its newest one, which the family `latest` repeats.
  bool AdmitVersion(std::string_view key, std::string_view stored) {
    std::string_view value;
    const std::optional<mvcc::VersionKey> version = mvcc::DecodeVersionKey(key, &unescaped_);
    const std::optional<mvcc::VersionMeta> meta = mvcc::DecodeVersion(stored, &value);
    if (!version || !meta) return false;
    newest_ = std::max(newest_, version->revision.main);
    if (!meta->live() || last_key_.starts_with(mvcc::VersionKeyPrefix(key))) return true;
    mvcc::EncodeLatest({version->revision, *meta}, &encoded_);
    Put(Family::kLatest, version->key, encoded_);
    ++state_.point.keys;
    return true;
  }

  bool ReadPoint(WireReader& r) {
    const uint64_t index = r.Varint(), revision = r.Varint(), compacted = r.Varint();
    latest_ = r.U8() == 0 ? mvcc::LatestState::kRight : mvcc::LatestState::kRebuilt;
    mvcc::DurablePoint& point = state_.point;
    point.applied = {Term(1), LogIndex(std::max<uint64_t>(index, 1))};
    point.revision = static_cast<int64_t>(revision);
    point.compacted_revision = static_cast<int64_t>(compacted);
    return r.done() && index <= kMostNumber && revision <= kMostNumber && compacted <= revision &&
           point.revision >= newest_;
  }

  void Put(Family family, std::string_view key, std::string_view value) {
    if (batch_ == nullptr) batch_ = files_.NewBatch();
    batch_->Put(family, key, value);
    batch_bytes_ += key.size() + value.size();
  }

  Status Commit() {
    batch_bytes_ = 0;
    const auto batch = std::exchange(batch_, nullptr);
    return batch == nullptr ? OkStatus() : batch->Commit();
  }

  mvcc::SortedFiles& files_;
  std::unique_ptr<mvcc::SortedFiles::Batch> batch_;
  size_t batch_bytes_ = 0;
  uint8_t part_ = kVersionsPart;
  std::string last_key_, unescaped_, encoded_;
  int64_t newest_ = 1;  // the highest revision so far
  mvcc::LatestState latest_ = mvcc::LatestState::kRight;
  LoadedState state_;
};

}  // namespace

StateSaver::StateSaver(mvcc::SortedFiles& files, SaveRecord save, size_t piece_bytes)
    : files_(files), save_(std::move(save)), piece_bytes_(piece_bytes) {}

Status StateSaver::Begin() {
  const auto point = mvcc::ReadDurablePoint(files_);
  if (!point.ok()) return point.status();
  const Result<mvcc::LatestState> latest = mvcc::ReadLatestState(files_);
  if (!latest.ok()) return latest.status();
  const mvcc::DurablePoint durable = point->value_or(mvcc::DurablePoint());
  point_ = {durable.applied.index.value, durable.revision, durable.compacted_revision,
            *latest != mvcc::LatestState::kRight};
  hidden_.emplace(point_.compacted_revision, whole_ && !since_);
  part_ = kVersionsPart;
  return OkStatus();
}

Result<std::string> StateSaver::Next() {
  if (Status s = part_ == 0 ? Begin() : OkStatus(); !s.ok()) return s;
  std::string piece;
  if (part_ > kPointPart) return piece;
  WireWriter w(&piece);
  w.U8(part_);
  if (part_ == kPointPart) {
    codec::Append(&piece, point_);
    ++part_;
    return piece;
  }
  if (cursor_ == nullptr) OpenCursor();
  // What is left out counts too, so that no call takes long.
  for (size_t seen = 0; cursor_->Valid() && seen < piece_bytes_; cursor_->Next()) {
    seen += cursor_->key().size() + cursor_->value().size();
    if (Status s = Add(cursor_->key(), cursor_->value(), &piece); !s.ok()) return s;
  }
  if (Status s = cursor_->status(); !s.ok()) return s;
  if (!cursor_->Valid()) {
    cursor_.reset();
    ++part_;
  }
  return piece;
}

void StateSaver::OpenCursor() {
  std::string first;
  if (part_ == kRevisionsPart && since_)
    mvcc::EncodeRevision({std::max(since_->revision + 1, point_.compacted_revision), 0}, &first);
  if (part_ == kRecordsPart) first.assign(1, mvcc::kOwnedRecordPrefix);
  if (!since_ || part_ == kRevisionsPart) {
    cursor_ = files_.NewCursor(FamilyOf(part_));
  } else if (part_ == kVersionsPart) {
    cursor_ = mvcc::NewChangedVersions(files_, *since_, point_.compacted_revision);
  } else {
    cursor_ = mvcc::NewChangedRecords(files_, *since_);
  }
  cursor_->Seek(first);
}

Status StateSaver::Add(std::string_view key, std::string_view value, std::string* piece) {
  std::string saved;
  if (part_ == kVersionsPart) {
    if (hidden_->Drops(key, value)) return OkStatus();
  } else if (part_ == kRevisionsPart) {
    const std::optional<mvcc::Revision> last = mvcc::DecodeRevision(key);
    if (last && last->main < point_.compacted_revision) return OkStatus();
    if (since_) {
      std::optional<std::string> above = RevisionsAbove(since_->revision, value);
      if (!above) return {StatusCode::kDataLoss, "store: a chunk of revisions cannot be decoded"};
      value = saved = *std::move(above);
    }
  } else {
    const bool system = key.starts_with(mvcc::kSystemRecordPrefix);
    if (system ? IsOfCluster(key.substr(1)) : !key.starts_with(mvcc::kOwnedRecordPrefix))
      return OkStatus();
    if (system && save_ && !cursor_->deleted()) value = saved = save_(key.substr(1), value);
    if (since_)
      value = saved = (cursor_->deleted() ? kRemovedRecord : kPresentRecord) + std::string(value);
  }
  codec::Append(piece, key, value);
  return OkStatus();
}

std::optional<std::string> RevisionsAbove(int64_t revision, std::string_view chunk) {
  mvcc::RevisionChunk above;
  const bool sound = mvcc::VisitRevisionChunk(chunk, [&](mvcc::Revision at, std::string_view key) {
    if (at.main > revision) above.Add(at, key);
  });
  if (!sound) return std::nullopt;
  return std::string(above.bytes());
}

// A key begins with its part. The point has no other key.
Status VisitEntries(std::string_view piece,
                    absl::FunctionRef<Status(std::string_view key, std::string_view value)> visit) {
  WireReader r(piece);
  std::string key(r.Bytes(1));
  if (!r.ok()) return Malformed();
  if (key[0] == kPointPart) return visit(key, r.rest());
  while (!r.rest().empty()) {
    key.erase(1).append(r.String());
    const std::string_view value = r.String();
    if (Status s = r.ok() ? visit(key, value) : Malformed(); !s.ok()) return s;
  }
  return OkStatus();
}

void AppendEntry(std::string_view key, std::string_view value, std::vector<std::string>* pieces) {
  const std::string_view part = key.substr(0, 1);
  if (pieces->empty() || !pieces->back().starts_with(part)) pieces->emplace_back(part);
  WireWriter w(&pieces->back());
  if (part.starts_with(kPointPart)) return w.Bytes(value);
  w.String(key.substr(part.size()));
  w.String(value);
}

Result<LoadedState> LoadState(Reader& reader, mvcc::SortedFiles& files, uint64_t bump_revision) {
  Loader loader(files);
  while (true) {
    const Result<std::string_view> piece = reader.NextPiece();
    if (!piece.ok()) return piece.status();
    if (piece->empty()) break;
    if (Status s = loader.Add(*piece); !s.ok()) return reader.Explain(s);
  }
  Result<LoadedState> state = loader.Finish(bump_revision);
  if (!state.ok()) return reader.Explain(state.status());
  return state;
}

}  // namespace cairn::archive
