#include "src/operations/past/backups.h"

#include <algorithm>

#include "src/cluster/archive/parts.h"
#include "src/objects/ledger/key_table.h"
#include "src/objects/node/store_kind.h"
#include "src/operations/backups/repository/chain.h"
#include "src/operations/backups/repository/choice.h"
#include "src/operations/backups/transfer/saved.h"
#include "src/store/mvcc/codec.h"

namespace cairn::past {
namespace {

constexpr size_t kKeptNodeBytes = 4 << 20;

// The place before or behind all versions of a key, among a saved store's entries.
std::string EntryAt(void (*encode)(std::string_view, std::string*), std::string_view key) {
  std::string entry;
  encode(key, &entry);
  return entry.insert(0, 1, static_cast<char>(archive::kVersionsPart));
}

}  // namespace

struct Backups::Opened {
  Opened(const backup::Repository& repository, backup::Manifest its_manifest)
      : manifest(std::move(its_manifest)), blocks(repository, {&manifest.windows, 1}) {}

  Result<std::string> ReadDataKeys(backup::BlobReader& blobs) const {
    const backup::SavedStore* const files = manifest.Find(objects::kStoreName);
    if (files == nullptr)
      return Status(StatusCode::kDataLoss, "the backup lacks the store `files`; try another");
    std::string key = {static_cast<char>(archive::kRecordsPart), mvcc::kSystemRecordPrefix};
    key += objects::kLedgerKeysRecord;
    backup::StoreSeeker seeker(blobs, *files);
    const auto found = seeker.Seek(key);
    if (!found.ok()) return found.status();
    return std::string(found->key == key ? found->value.value_or("") : "");
  }

  const backup::Manifest manifest;
  backup::BlockReader blocks;
};

class Backups::SavedSource final : public Source {
 public:
  SavedSource(Backups& backups, const std::shared_ptr<Opened>& opened,
              const backup::SavedStore& store)
      : Source([&backups, opened] {
          return backups.load_keys_([&] { return opened->ReadDataKeys(backups.blobs_); });
        }),
        opened_(opened),
        seeker_(backups.blobs_, store) {}

 private:
  // The versions of a key come newest first.
  Result<RecordPage> ReadRecords(const RecordRange& range) override {
    const bool is_open = range.to == std::string_view("\0", 1);
    RecordPage page;
    std::string scratch;
    for (std::string at = EntryAt(mvcc::EncodeKeyStart, range.from);;) {
      const Result<backup::StoreSeeker::Found> found = seeker_.Seek(at);
      if (!found.ok()) return found.status();
      if (!found->key.starts_with(static_cast<char>(archive::kVersionsPart))) return page;
      std::string_view value;
      const auto version = mvcc::DecodeVersionKey(found->key.substr(1), &scratch);
      const auto meta = mvcc::DecodeVersion(found->value.value_or(""), &value);
      if (!version || !meta) return archive::Malformed();
      if (range.to.empty() ? version->key != range.from : !is_open && version->key >= range.to)
        return page;
      if (range.revision != 0 && version->revision.main > range.revision) {
        at = std::string(found->key) + '\0';
        continue;
      }
      if (meta->live() && !page.Add(range, version->key, value, version->revision.main))
        return page;
      if (range.to.empty()) return page;
      at = EntryAt(mvcc::EncodeKeyEnd, version->key);
    }
  }

  Result<std::string> ReadStored(const objects::Slice& slice) override {
    return backup::ReadSavedSlice(opened_->blocks, slice);
  }

  const std::shared_ptr<Opened> opened_;
  backup::StoreSeeker seeker_;
};

Backups::Backups(std::unique_ptr<backup::Repository> repository, backup::Manifest newest,
                 LoadKeys load_keys)
    : repository_(std::move(repository)),
      newest_(std::move(newest)),
      load_keys_(std::move(load_keys)),
      blobs_(*repository_, kKeptNodeBytes) {}

bool Backups::IsOwn(const backup::Manifest& manifest) const {
  return manifest.id <= newest_.id && backup::IsSameCluster(newest_, manifest);
}

Result<std::vector<Origin>> Backups::Moments(const Name& name, int64_t at_ms) {
  failed_ = true;
  const Result<backup::Contents> contents = repository_->List();
  if (!contents.ok()) return contents.status();
  // A folder that is gone lists as empty, and only opening it again would tell.
  if (contents->empty() && !summaries_.empty())
    return Status(StatusCode::kFailedPrecondition, "the repository is now empty; is it mounted?");
  std::erase_if(summaries_, [&](const auto& each) { return !contents->contains(each.first); });
  std::vector<Origin> moments;
  for (const auto& [id, stages] : *contents) {
    if (stages.finished() && !summaries_.contains(id)) {
      const auto read = repository_->ReadFinished({{id, stages}});
      if (!read.ok()) return read.status();
      for (const backup::Manifest& manifest : *read)
        summaries_[id] = {IsOwn(manifest), manifest.unix_seconds * 1000, manifest.missing_stores};
    }
    const auto known = summaries_.find(id);
    if (known == summaries_.end()) continue;
    const Summary& summary = known->second;
    if (!summary.is_own || std::ranges::count(summary.missing_stores, name.Store()) > 0) continue;
    moments.push_back({.kind = Origin::Kind::kBackup,
                       .time_ms = summary.time_ms,
                       .backup = id.number,
                       .backup_run = id.run,
                       .backup_ms = summary.time_ms});
    if (summary.time_ms <= at_ms) break;
  }
  failed_ = false;
  return moments;
}

Result<std::shared_ptr<Source>> Backups::Open(const Origin& origin, const Name& name,
                                              const Permit& permit) {
  const backup::BackupId id{origin.backup, origin.backup_run};
  if (opened_ == nullptr || opened_->manifest.id != id) {
    backup::Stages finished;
    finished.has[backup::kDone] = true;
    Result<backup::Manifest> manifest = repository_->Read(id, finished);
    if (manifest.ok() ? !IsOwn(*manifest) : manifest.status().code() == StatusCode::kNotFound) {
      return Status(StatusCode::kNotFound,
                    "the backup " + std::to_string(id.number) + " of this cluster is gone");
    }
    if (!manifest.ok()) return manifest.status();
    opened_ = std::make_shared<Opened>(*repository_, *std::move(manifest));
  }
  const backup::SavedStore* const store = opened_->manifest.Find(name.Store());
  cairnpb::BackupStore described;
  if (store == nullptr || !described.ParseFromString(store->description) ||
      !name.FitsStoreKind(described.kind()) ||
      (!permit.root && std::ranges::count(permit.groups, described.group()) == 0))
    return std::shared_ptr<Source>();
  return std::shared_ptr<Source>(std::make_shared<SavedSource>(*this, opened_, *store));
}

}  // namespace cairn::past
