#include "src/store/mvcc/tables/table_files.h"

#include <algorithm>
#include <array>
#include <optional>
#include <utility>

#include "src/store/mvcc/codec.h"
#include "src/store/mvcc/tables/cursors.h"
#include "src/store/mvcc/tables/merges.h"

namespace cairn::mvcc::tables {
namespace {

// Cursors report skipped keys in such portions. Fewer do no harm.
constexpr uint64_t kSkipsInReport = 32;
constexpr size_t kTombstoneBytes = 1;

// Unavailable: it would have to wait.
Result<bool> LookUp(const Runs& runs, Family family, std::string_view key, Wait wait,
                    std::string* value) {
  // Runs of versions hardly share revisions, so the revision tells more than a filter.
  const bool by_revision = family == Family::kVersions;
  const int64_t revision = by_revision ? RevisionOf(key) : 0;
  const uint64_t hash = by_revision ? 0 : FilterHash(key);
  for (const auto& run : runs) {
    const auto from = TablesFrom(run->tables, key);
    if (from.empty()) continue;
    const Table& table = *from.front();
    const TableFacts& facts = table.facts();
    if (revision < facts.lowest_revision || revision > facts.highest_revision ||
        key < facts.first) {
      continue;
    }
    if (!by_revision) {
      const Result<bool> may_have = table.MayHave(hash, wait);
      if (!may_have.ok()) return may_have.status();
      if (!*may_have) continue;
    }
    RunCursor cursor(*run, wait);
    cursor.SeekIn(from, key);
    if (!cursor.status().ok()) return cursor.status();
    if (!cursor.Valid() || cursor.key() != key) continue;
    if (cursor.kind() == EntryKind::kDeletion) return false;
    if (cursor.kind() == EntryKind::kValue) {
      value->assign(cursor.value());
    } else if (Status s = run->ReadValue(cursor.value(), wait, value); !s.ok()) {
      return s;
    }
    return true;
  }
  return false;
}

class FamilyCursor final : public SortedFiles::Cursor {
 public:
  FamilyCursor(std::shared_ptr<const Manifest> manifest, Family family, SortedFiles::Reach reach,
               Merges& merges)
      : manifest_(std::move(manifest)),
        wait_(reach == SortedFiles::Reach::kStepwiseNow ? Wait::kNo : Wait::kYes),
        entries_((*manifest_)[family], wait_),
        family_(family),
        reach_(reach),
        merges_(merges) {}

  void Seek(std::string_view target) override {
    status_ = OkStatus();
    const bool one_key = reach_ == SortedFiles::Reach::kOneKey;
    const uint64_t hash = one_key ? FilterHash(VersionKeyPrefix(target)) : 0;
    entries_.Start([&](RunCursor& cursor) {
      const auto from = TablesFrom(cursor.run().tables, target);
      // If the key's versions go on in later tables, this one ends with one of them.
      const bool skips = one_key && !from.empty() && !MayHave(*from.front(), hash);
      cursor.SeekIn(skips ? from.first(0) : from, target);
    });
    Settle();
  }
  void Next() override {
    entries_.Next();
    Settle();
  }
  bool Valid() const override { return entries_.Valid() && status_.ok(); }
  std::string_view key() const override { return entries_.entry().key(); }
  std::string_view value() const override {
    CHECK(loaded_, "a value is loaded before it is used");
    return value_;
  }
  Status status() const override { return status_.ok() ? entries_.status() : status_; }
  bool deleted() const override { return entries_.entry().kind() == EntryKind::kDeletion; }
  bool loaded() const override { return loaded_; }
  bool Load() override {
    if (Valid() && !loaded_) ReadValue();
    return Valid();
  }

 private:
  bool MayHave(const Table& table, uint64_t hash) {
    const Result<bool> may_have = table.MayHave(hash, Wait::kYes);
    if (!may_have.ok()) status_ = may_have.status();
    return may_have.ok() && *may_have;
  }
  void Settle() {
    const bool stepwise = reach_ == SortedFiles::Reach::kStepwise || wait_ == Wait::kNo;
    for (; Valid(); entries_.Next()) {
      if (entries_.shadowed()) continue;
      const RunCursor& entry = entries_.entry();
      if ((deleted() || IsHiddenTombstone(entry)) && ++skipped_ == kSkipsInReport) {
        merges_.OnSkipped(family_, std::exchange(skipped_, 0));
      }
      if (deleted() && !stepwise) continue;
      value_ = entry.value();
      loaded_ = entry.kind() != EntryKind::kAddress;
      if (!loaded_ && !stepwise) ReadValue();
      return;
    }
  }
  bool IsHiddenTombstone(const RunCursor& entry) const {
    if (entry.value().size() != kTombstoneBytes || family_ != Family::kVersions ||
        entry.kind() != EntryKind::kValue) {
      return false;
    }
    std::string_view value;
    const std::optional<VersionMeta> meta = DecodeVersion(entry.value(), &value);
    return meta && !meta->live() && RevisionOf(entry.key()) < merges_.bound();
  }
  void ReadValue() {
    const RunCursor& entry = entries_.entry();
    status_ = entry.run().ReadValue(entry.value(), wait_, &large_value_);
    value_ = large_value_;
    loaded_ = status_.ok();
  }

  const std::shared_ptr<const Manifest> manifest_;
  const Wait wait_;
  MergingCursor entries_;
  const Family family_;
  const SortedFiles::Reach reach_;
  Merges& merges_;
  uint64_t skipped_ = 0;
  bool loaded_ = false;
  std::string_view value_;
  std::string large_value_;
  Status status_;
};

class TableBatch final : public SortedFiles::Batch {
 public:
  TableBatch(Folder& folder, Merges& merges) : folder_(folder), merges_(merges) {}

  void Put(Family family, std::string_view key, std::string_view value) override {
    Writer(family).Put(key, value);
  }
  void Delete(Family family, std::string_view key) override {
    Writer(family).Add(key, EntryKind::kDeletion, {});
  }

  Status Commit() override {
    std::array<std::shared_ptr<const Run>, kFamilies> runs;
    for (size_t i = 0; i < kFamilies; ++i) {
      if (!writers_[i]) continue;
      Result<Run> run = writers_[i]->Finish();
      if (!run.ok()) return run.status();
      runs[i] = std::make_shared<const Run>(*std::move(run));
    }
    if (std::ranges::count(runs, nullptr) == kFamilies) return OkStatus();
    merges_.CatchUp();
    const Status changed = folder_.Change([&](Manifest& manifest) {
      for (size_t i = 0; i < kFamilies; ++i) {
        if (runs[i] != nullptr) manifest.families[i].insert(manifest.families[i].begin(), runs[i]);
      }
    });
    for (std::optional<RunWriter>& writer : writers_) {
      if (writer && changed.ok()) writer->Keep();
    }
    return changed;
  }

 private:
  RunWriter& Writer(Family family) {
    std::optional<RunWriter>& writer = writers_[static_cast<size_t>(family)];
    return writer ? *writer : writer.emplace(folder_, family);
  }

  Folder& folder_;
  Merges& merges_;
  std::array<std::optional<RunWriter>, kFamilies> writers_;
};

class TableFiles final : public SortedFiles {
 public:
  TableFiles(std::unique_ptr<Folder> folder, bool read_only)
      : folder_(std::move(folder)), merges_(*folder_), read_only_(read_only) {}

  Result<bool> Get(Family family, std::string_view key, std::string* value) override {
    return LookUp((*folder_->manifest())[family], family, key, Wait::kYes, value);
  }
  Result<std::optional<bool>> GetNow(Family family, std::string_view key,
                                     std::string* value) override {
    const Result<bool> found =
        LookUp((*folder_->manifest())[family], family, key, Wait::kNo, value);
    if (found.ok()) return std::optional(*found);
    if (found.status().code() == StatusCode::kUnavailable) return std::optional<bool>();
    return found.status();
  }
  using SortedFiles::NewCursor;
  std::unique_ptr<Cursor> NewCursor(Family family, Reach reach) override {
    return std::make_unique<FamilyCursor>(folder_->manifest(), family, reach, merges_);
  }
  std::unique_ptr<Batch> NewBatch() override {
    CHECK(!read_only_, "these files are only to be read");
    return std::make_unique<TableBatch>(*folder_, merges_);
  }
  // The manifest counts as one block. Dashboards would take a size of 0 for a missing value.
  uint64_t SizeBytes() const override {
    return folder_->bytes() + folder_->site().options.block_bytes;
  }
  Status Checkpoint(const std::string& folder) override { return folder_->Checkpoint(folder); }

  void DropHiddenBelow(int64_t bound) override { merges_.DropHiddenBelow(bound); }
  Result<uint64_t> CountVersions() override {
    uint64_t versions = 0;
    const std::shared_ptr<const Manifest> manifest = folder_->manifest();
    for (const auto& run : (*manifest)[Family::kVersions]) {
      for (const auto& table : run->tables) {
        versions += table->facts().entries - table->facts().deletions;
      }
    }
    return versions;
  }
  Status RemoveHidden(bool thorough) override { return merges_.RemoveHidden(thorough); }
  Result<MergeStep> MergeSome() override { return read_only_ ? MergeStep() : merges_.MergeSome(); }
  void StopReclaiming() override { merges_.Stop(); }
  bool BeginGarbageEstimate() override { return !read_only_ && merges_.BeginGarbageEstimate(); }
  bool ReadsWantMerge() const override { return !read_only_ && merges_.ReadsWantMerge(); }

  Status Verify() override {
    const auto parts = Parts();
    for (const Part& part : *parts) {
      if (Status s = VerifyPart(part); !s.ok()) return s;
    }
    return OkStatus();
  }
  Result<std::vector<Part>> Parts() override {
    std::vector<Part> parts = {{ManifestPath(), 0}};
    for (const auto& [number, file] : folder_->manifest()->Files()) {
      parts.push_back({file->path(), file->bytes()});
    }
    return parts;
  }
  Status VerifyPart(const Part& part) override {
    if (part.name == ManifestPath()) return folder_->VerifyManifest();
    std::shared_ptr<const StoredFile> wanted;  // holding all would keep them after a merge
    for (const auto& [number, file] : folder_->manifest()->Files()) {
      if (file->path() == part.name) wanted = file;
    }
    return wanted == nullptr ? OkStatus() : wanted->Verify();
  }

  uint64_t RoomBytes() override {
    return RoomBytesIn(folder_->site().system, folder_->site().folder);
  }
  bool SurvivesLackOfRoom() override { return folder_->failure().ok(); }
  void AllowShortManifest() override { folder_->AllowShortManifest(); }

 private:
  std::string ManifestPath() const { return ManifestIn(folder_->site().folder); }

  const std::unique_ptr<Folder> folder_;
  Merges merges_;
  const bool read_only_;
};

Result<std::unique_ptr<SortedFiles>> OpenWith(env::FileSystem& system, const std::string& set,
                                              const Options& options, Access access) {
  auto folder = Folder::Open(system, set, options, access);
  if (!folder.ok()) return folder.status();
  return std::unique_ptr<SortedFiles>(
      std::make_unique<TableFiles>(*std::move(folder), access == Access::kRead));
}

}  // namespace

Result<std::unique_ptr<SortedFiles>> Open(env::FileSystem& system, const std::string& set,
                                          const Options& options) {
  return OpenWith(system, set, options, Access::kWrite);
}

Result<std::unique_ptr<SortedFiles>> OpenToRead(env::FileSystem& system, const std::string& set,
                                                const Options& options) {
  return OpenWith(system, set, options, Access::kRead);
}

std::unique_ptr<SortedFiles> FilesIn(std::unique_ptr<Folder> folder) {
  return std::make_unique<TableFiles>(std::move(folder), /*read_only=*/false);
}

bool IsIn(env::FileSystem& system, const std::string& set) {
  const std::string folder = DataFolder(set);
  return system.Exists(ManifestIn(folder)) || system.Exists(ManifestCopyIn(folder));
}

}  // namespace cairn::mvcc::tables
