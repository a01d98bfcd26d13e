#include "src/operations/sites/stage.h"

#include <algorithm>
#include <memory>
#include <set>
#include <utility>

#include "proto/cairn/backup.pb.h"
#include "src/base/checksum.h"
#include "src/base/log.h"
#include "src/base/quoted.h"
#include "src/cluster/archive/parts.h"
#include "src/cluster/archive/state.h"
#include "src/objects/node/store_kind.h"
#include "src/operations/backups/repository/chain.h"
#include "src/operations/offline/saved_stores.h"
#include "src/store/mvcc/files/files_home.h"
#include "src/store/mvcc/files/latest_family.h"

namespace cairn::standby {
namespace {

using mvcc::Family;

// The next backup and a promotion wait for a step.
constexpr uint64_t kStageScrubStepBytes = 64 << 20;

// Each store ranks the members in an order of its own.
placement::StoreRecord Placed(const cairnpb::BackupStore& store, std::vector<NodeId> members,
                              const std::vector<NodeId>& away) {
  std::ranges::sort(members, {},
                    [&](NodeId id) { return Checksum(codec::Encode(store.group(), id)); });
  if (store.copies() != placement::kEverywhere && store.copies() < members.size()) {
    const auto is_present = [&](NodeId id) { return std::ranges::count(away, id) == 0; };
    const auto present =
        std::count_if(members.begin(), members.begin() + store.copies(), is_present);
    if (2 * static_cast<size_t>(present) <= store.copies())
      std::stable_partition(members.begin(), members.end(), is_present);
    members.resize(store.copies());
  }
  std::ranges::sort(members);
  return offline::RecordOfSaved(store, members);
}

// Writes the changes of a saved store into sorted files, as one batch.
class ChangeWriter {
 public:
  ChangeWriter(mvcc::SortedFiles& files, mvcc::DurablePoint point)
      : files_(files), point_(point), empty_(point.keys == 0) {}

  Status Add(std::string_view entry, std::optional<std::string_view> value) {
    if (entry.empty()) return archive::Malformed();
    const auto part = static_cast<uint8_t>(entry.front());
    const std::string_view key = entry.substr(1);
    if (part == archive::kRecordsPart) return AddRecord(key, value);
    if (!value) return archive::Malformed();
    if (part == archive::kVersionsPart) return AddVersion(key, *value);
    if (part == archive::kPointPart) return ReadPoint(*value);
    batch_->Put(Family::kRevisions, key, *value);
    return OkStatus();
  }

  Status Commit(const Label& label) {
    if (!has_point_) return archive::Malformed();
    records_[std::string(mvcc::kDurablePointKey)] = mvcc::EncodeDurablePoint(point_);
    records_[std::string(mvcc::kLatestMarkKey)] = mvcc::EncodeLatestMark(latest_, point_);
    records_[std::string(kLabelKey)] = label.Encode();
    for (const auto& [key, value] : records_)
      value ? batch_->Put(Family::kSystem, key, *value) : batch_->Delete(Family::kSystem, key);
    // Before the batch, its tombstones are missing, and nothing more may be dropped.
    if (Status s = batch_->Commit(); !s.ok()) return s;
    files_.DropHiddenBelow(point_.compacted_revision);
    return OkStatus();
  }

 private:
  // The first version of each key is its newest one, which the family `latest` repeats.
  Status AddVersion(std::string_view key, std::string_view stored) {
    std::string_view value;
    const std::optional<mvcc::VersionKey> version = mvcc::DecodeVersionKey(key, &unescaped_);
    const std::optional<mvcc::VersionMeta> meta = mvcc::DecodeVersion(stored, &value);
    if (!version || !meta || key <= last_version_) return archive::Malformed();
    const bool newest = !last_version_.starts_with(mvcc::VersionKeyPrefix(key));
    last_version_ = key;
    batch_->Put(Family::kVersions, key, stored);
    return newest ? SetLatest(version->key, {version->revision, *meta}) : OkStatus();
  }

  Status SetLatest(std::string_view key, const mvcc::LatestMeta& now) {
    const Result<bool> was_live = empty_ ? false : files_.Get(Family::kLatest, key, &encoded_);
    if (!was_live.ok()) return was_live.status();
    point_.keys += (now.meta.live() ? 1 : 0) - (*was_live ? 1 : 0);
    if (now.meta.live()) {
      mvcc::EncodeLatest(now, &encoded_);
      batch_->Put(Family::kLatest, key, encoded_);
    } else if (*was_live) {
      batch_->Delete(Family::kLatest, key);
    }
    return OkStatus();
  }

  Status AddRecord(std::string_view key, std::optional<std::string_view> value) {
    if (!key.starts_with(mvcc::kOwnedRecordPrefix) && !key.starts_with(mvcc::kSystemRecordPrefix))
      return archive::Malformed();
    records_[std::string(key)] = value;
    return OkStatus();
  }

  Status ReadPoint(std::string_view value) {
    const auto saved = codec::Parse<archive::SavedPoint>(value);
    if (!saved) return archive::Malformed();
    point_.applied = {Term(1), LogIndex(std::max<uint64_t>(saved->index, 1))};
    point_.revision = saved->revision;
    point_.compacted_revision = saved->compacted_revision;
    latest_ = saved->rebuilt ? mvcc::LatestState::kRebuilt : mvcc::LatestState::kRight;
    has_point_ = true;
    return OkStatus();
  }

  mvcc::SortedFiles& files_;
  const std::unique_ptr<mvcc::SortedFiles::Batch> batch_ = files_.NewBatch();
  mvcc::DurablePoint point_;
  const bool empty_;
  bool has_point_ = false;
  mvcc::LatestState latest_ = mvcc::LatestState::kRight;
  std::map<std::string, std::optional<std::string>> records_;  // a batch needs them in order
  std::string last_version_, unescaped_, encoded_;
};

Status StageStops() { return {StatusCode::kCancelled, "the member stops"}; }

Status WriteChanges(const backup::Repository& repository, const backup::SavedStore& from,
                    const Label& to, const std::function<bool()>& stops, mvcc::SortedFiles& files) {
  const auto point = mvcc::ReadDurablePoint(files);
  if (!point.ok()) return point.status();
  ChangeWriter writer(files, point->value_or(mvcc::DurablePoint()));
  backup::BlobReader blobs(repository);
  const Status visited = backup::VisitChanges(
      blobs, from, to.store(), [&](std::string_view key, std::optional<std::string_view> value) {
        return stops() ? StageStops() : writer.Add(key, value);
      });
  if (Status s = visited.ok() ? writer.Commit(to) : visited; !s.ok()) return s;
  // A merge that has not ended is lost when the files close. One that fails changes nothing.
  for (bool more = true; more && !stops();) {
    const Result<mvcc::SortedFiles::MergeStep> step = files.MergeSome();
    more = step.ok() && step->next > mvcc::SortedFiles::MergeStep::Next::kLater;
  }
  return OkStatus();
}

}  // namespace

Label Label::Of(const backup::Manifest& manifest, std::string_view store) {
  Label label;
  label.manifest.id = manifest.id;
  label.manifest.cluster = manifest.cluster;
  label.manifest.identity = manifest.identity;
  label.manifest.restarts = manifest.restarts;
  const backup::SavedStore* saved = manifest.Find(store);
  label.manifest.stores = {saved != nullptr ? *saved : backup::SavedStore()};
  return label;
}

std::string Label::Encode() const {
  return codec::Encode(manifest.id.number, manifest.id.run, manifest.identity,
                       backup::EncodeManifest(manifest));
}

std::optional<Label> Label::Parse(std::string_view bytes) {
  backup::BackupId id;
  uint64_t identity = 0;
  std::string_view encoded;
  if (!codec::Decode(bytes, id.number, id.run, identity, encoded)) return std::nullopt;
  Label label;
  if (!backup::DecodeManifest(encoded, &label.manifest) || label.manifest.stores.size() != 1)
    return std::nullopt;
  label.manifest.id = id;
  label.manifest.identity = identity;
  return label;
}

bool Label::HasSameState(const Label& other) const {
  return backup::IsSameState(store(), other.store());
}

bool Label::LeadsTo(const Label& later) const {
  return manifest.series() == later.manifest.series() && manifest.id < later.manifest.id &&
         !store().name.empty() && store().name == later.store().name;
}

placement::StoreMap MapOf(const backup::Manifest& manifest, const std::vector<NodeId>& members,
                          const std::vector<NodeId>& away, bool has_files) {
  cairnpb::BackupHead head;
  if (!head.ParseFromString(manifest.head)) head.Clear();
  uint64_t last_group = std::max(head.last_group(), kFirstGroup.value);
  std::vector<placement::StoreRecord> records;
  cairnpb::BackupStore files;
  for (const backup::SavedStore& saved : manifest.stores) {
    cairnpb::BackupStore store;
    if (!store.ParseFromString(saved.description) || GroupId(store.group()) == kFirstGroup)
      continue;
    if (store.kind() == objects::kStoreName) {
      files = store;
      continue;
    }
    records.push_back(Placed(store, members, away));
    if (store.kind() == placement::kShardedKind)
      records.push_back(offline::OnlyShardOf(records.back(), GroupId(++last_group)));
  }
  if (has_files) {
    if (files.group() == 0) files.set_quota_bytes(-1);
    if (files.group() == 0) files.set_group(++last_group);
    files.set_name(std::string(objects::kStoreName));
    files.set_kind(files.name());
    files.set_copies(placement::kEverywhere);
    records.push_back(Placed(files, members, away));
  }
  placement::StoreMap map(1, GroupId(last_group));
  for (placement::StoreRecord& record : records) map.Add(std::move(record));
  return map;
}

std::string StageFolder(const std::string& data_dir) { return data_dir + "/member/standby"; }

std::string StagedFolder(const std::string& stage, const placement::StoreRecord& store) {
  if (store.kind == objects::kStoreName) return stage + "/files";
  return stage + "/" + std::to_string((store.is_shard() ? store.owner : store.group).value);
}

Status Stage::Advance(const backup::Repository& repository, const backup::Manifest& manifest,
                      const placement::StoreMap& map, NodeId self,
                      const std::function<bool()>& stops) {
  std::vector<Work> wanted;
  wanted.push_back({repository, stops, StagedFolder(folder_, {.group = kFirstGroup}),
                    Label::Of(manifest, placement::kDefaultStore)});
  for (const auto& [group, store] : map.all()) {
    if (!store.IsHolder(self) || store.is_shard() || store.kind == objects::kStoreName) continue;
    wanted.push_back(
        {repository, stops, StagedFolder(folder_, store), Label::Of(manifest, store.name)});
  }
  if (Status s = RemoveOthers(wanted); !s.ok()) return s;
  for (const Work& work : wanted) {
    if (Status s = AdvanceStore(work); !s.ok())
      return {s.code(), "the store " + Quoted(work.to.store().name) + ": " + s.message()};
  }
  return OkStatus();
}

// Only stores, and what a crash has left of them, have names that begin with a digit.
Status Stage::RemoveOthers(const std::vector<Work>& wanted) {
  if (!files_.Exists(folder_)) {
    if (Status s = files_.CreateDirectories(folder_); !s.ok()) return s;
    return env::SyncFoldersAbove(files_, folder_);
  }
  const Result<std::vector<std::string>> names = files_.List(folder_);
  if (!names.ok()) return names.status();
  std::set<std::string_view> kept;
  for (const Work& work : wanted) kept.insert(work.folder);
  for (const std::string& name : *names) {
    const std::string path = folder_ + "/" + name;
    if (name.front() < '0' || name.front() > '9' || kept.contains(path)) continue;
    labels_.erase(path);
    if (Status s = env::RemoveTree(files_, path); !s.ok()) return s;
  }
  return OkStatus();
}

Status Stage::AdvanceStore(const Work& work) {
  const auto known = labels_.find(work.folder);
  if (known != labels_.end() && known->second.HasSameState(work.to)) return OkStatus();
  labels_.erase(work.folder);
  Status status = damaged_.contains(work.folder) ? Status(StatusCode::kDataLoss, "it is damaged")
                                                 : Update(work);
  // The earlier backup may be pruned, or this member's files may be damaged.
  if (status.code() == StatusCode::kFailedPrecondition || status.code() == StatusCode::kDataLoss)
    status = Rebuild(work);
  if (!status.ok()) return status;
  labels_.emplace(work.folder, work.to);
  damaged_.erase(work.folder);
  return OkStatus();
}

void Stage::BeginScrub() {
  if (!unscrubbed_.empty()) return;
  for (const auto& each : labels_) unscrubbed_.insert(each.first);
}

Status Stage::ScrubSome() {
  if (unscrubbed_.empty()) return OkStatus();
  const std::string folder = *unscrubbed_.begin();
  const Result<bool> ended = labels_.contains(folder) ? VerifySome(folder) : Result<bool>(true);
  if (ended.ok() && !*ended) return OkStatus();
  // Descriptors or memory are lacking. The next step tries again.
  if (ended.status().code() == StatusCode::kResourceExhausted) return ended.status();
  unscrubbed_.erase(folder);
  verified_.clear();
  if (ended.ok()) return OkStatus();
  log::Warn("a staged store is damaged, so this member reads it from the repository again",
            {{"error", ended.status()}});
  labels_.erase(folder);
  damaged_.insert(folder);
  return OkStatus();
}

Status Stage::ScrubAll(const std::function<bool()>& stops) {
  unscrubbed_.clear();
  verified_.clear();
  BeginScrub();
  while (!unscrubbed_.empty()) {
    if (Status s = stops() ? StageStops() : ScrubSome(); !s.ok()) return s;
  }
  return OkStatus();
}

Result<bool> Stage::VerifySome(const std::string& folder) {
  using Part = mvcc::SortedFiles::Part;
  const auto home = mvcc::FilesHome::Open(files_, folder);
  const auto set = home.ok() ? open_(files_, home->current()) : home.status();
  if (!set.ok()) return set.status();
  Result<std::vector<Part>> parts = (*set)->Parts();
  if (!parts.ok()) return parts.status();
  std::ranges::sort(*parts, {}, &Part::name);
  uint64_t bytes = 0;
  for (const Part& part : *parts) {
    if (part.name <= verified_) continue;
    if (bytes >= kStageScrubStepBytes) return false;
    if (Status s = (*set)->VerifyPart(part); !s.ok()) return s;
    verified_ = part.name;
    bytes += part.bytes;
  }
  return true;
}

Status Stage::Update(const Work& work) {
  Status unrelated(StatusCode::kFailedPrecondition, "no earlier backup of it is staged");
  if (!files_.Exists(work.folder)) return unrelated;
  const auto home = mvcc::FilesHome::Open(files_, work.folder);
  const auto set = home.ok() ? open_(files_, home->current()) : home.status();
  if (!set.ok()) return set.status();
  std::string bytes;
  const Result<bool> found = (*set)->Get(Family::kSystem, kLabelKey, &bytes);
  if (!found.ok()) return found.status();
  const std::optional<Label> from = *found ? Label::Parse(bytes) : std::nullopt;
  if (from && from->HasSameState(work.to)) return OkStatus();
  if (!from || !from->LeadsTo(work.to)) return unrelated;
  return WriteChanges(work.repository, from->store(), work.to, work.stops, **set);
}

// The old state stays until the new one is complete, because the backup may be damaged.
Status Stage::Rebuild(const Work& work) {
  const std::string fresh = work.folder + ".new", old = work.folder + ".old";
  {
    const auto home = mvcc::FilesHome::Open(files_, fresh);
    const auto set = home.ok() ? open_(files_, home->current()) : home.status();
    if (!set.ok()) return set.status();
    const Status written = WriteChanges(work.repository, {}, work.to, work.stops, **set);
    if (!written.ok()) return written;
    for (const std::string& path : {home->current(), fresh}) {
      if (Status s = files_.SyncDirectory(path); !s.ok()) return s;
    }
  }
  if (Status s = files_.Exists(work.folder) ? files_.Rename(work.folder, old) : OkStatus(); !s.ok())
    return s;
  if (Status s = files_.Rename(fresh, work.folder); !s.ok()) return s;
  if (Status s = files_.SyncDirectory(folder_); !s.ok()) return s;
  return env::RemoveTree(files_, old);
}

}  // namespace cairn::standby
