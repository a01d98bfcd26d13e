#include "src/store/mvcc/tables/run_writer.h"

#include <algorithm>
#include <utility>

#include "src/base/checksum.h"
#include "src/store/mvcc/codec.h"
#include "src/store/mvcc/tables/filter.h"

namespace cairn::mvcc::tables {
namespace {

// A search steps over half of these. The index is searched most, but also takes memory.
constexpr size_t kBlockRestartInterval = 16, kIndexRestartInterval = 4;
// Tiny entries count as this much for the size of a table, because each needs memory for the filter.
constexpr uint64_t kLeastEntryBytes = 64;

// A short key that is at or after `last`, and before `next`.
std::string_view Separator(std::string_view last, std::string_view next) {
  const size_t differs = SharedPrefix(last, next) + 1;
  return differs < next.size() ? next.substr(0, differs) : last;
}

}  // namespace

uint64_t FilterHash(std::string_view key) { return Checksum(key); }

RunWriter::RunWriter(Folder& folder, Family family)
    : folder_(folder),
      options_(folder.site().options),
      family_(family),
      block_(kBlockRestartInterval),
      index_(kIndexRestartInterval) {}

RunWriter::~RunWriter() {
  // A manifest whose write has failed may name them. The next start removes what is left.
  if (!folder_.failure().ok()) return;
  for (const std::string& path : paths_) (void)folder_.site().system.Remove(path);
}

void RunWriter::Put(std::string_view key, std::string_view value) {
  if (family_ != Family::kVersions || value.size() < options_.large_value_bytes) {
    return Add(key, EntryKind::kValue, value);
  }
  if (!status_.ok()) return;
  if (!values_) Begin(values_, FileKind::kValues);
  EncodeAddress({values_->number(), values_->Append(value)}, &address_);
  if (values_->bytes() >= options_.file_bytes) EndValues();
  Add(key, EntryKind::kAddress, address_);
}

void RunWriter::Add(std::string_view key, EntryKind kind, std::string_view value) {
  if (!status_.ok()) return;
  if (block_.bytes() >= options_.block_bytes) {
    if (std::max(table_->bytes(), facts_.entries * kLeastEntryBytes) >= options_.file_bytes) {
      EndTable();
    } else {
      EndBlock(Separator(block_.last_key(), key));
    }
    if (!status_.ok()) return;
  }
  const bool versions = family_ == Family::kVersions;
  const int64_t revision = versions ? RevisionOf(key) : 0;
  if (!table_) {
    Begin(table_, FileKind::kTable);
    facts_.first = key;
    facts_.lowest_revision = facts_.highest_revision = revision;
  }
  block_.Add(key, kind, value);
  ++facts_.entries;
  facts_.deletions += kind == EntryKind::kDeletion ? 1 : 0;
  facts_.lowest_revision = std::min(facts_.lowest_revision, revision);
  facts_.highest_revision = std::max(facts_.highest_revision, revision);
  if (versions && key.size() > kVersionSuffixBytes) key.remove_suffix(kVersionSuffixBytes);
  const uint64_t hash = FilterHash(key);
  if (hashes_.empty() || hashes_.back() != hash) hashes_.push_back(hash);
}

void RunWriter::Adopt(std::shared_ptr<const Table> table) {
  EndTable();
  run_.tables.push_back(std::move(table));
}

Result<Run> RunWriter::Finish() {
  EndTable();
  EndValues();
  if (!status_.ok()) return status_;
  return std::move(run_);
}

void RunWriter::Begin(std::optional<FileWriter>& file, FileKind kind) {
  file.emplace(folder_.site(), folder_.NewNumber(), kind);
  paths_.push_back(file->path());
}

// Null if there is no such file, or after an error.
std::shared_ptr<const StoredFile> RunWriter::End(std::optional<FileWriter>& file) {
  if (!file || !status_.ok()) return nullptr;
  auto finished = file->Finish();
  file.reset();
  status_ = finished.status();
  return finished.ok() ? *std::move(finished) : nullptr;
}

void RunWriter::EndBlock(std::string_view separator) {
  EncodeAddress({0, table_->Append(block_.Finish())}, &block_address_);
  index_.Add(separator, EntryKind::kValue, block_address_);
  block_.Clear();
  if (!table_->status().ok()) status_ = table_->status();
}

void RunWriter::EndTable() {
  if (!table_ || !status_.ok()) return;
  facts_.last = block_.last_key();
  EndBlock(facts_.last);
  facts_.index = table_->Append(index_.Finish());
  facts_.filter = table_->Append(BuildFilter(hashes_));
  index_.Clear();
  hashes_.clear();
  auto file = End(table_);
  if (file == nullptr) return;
  auto table = std::make_shared<const Table>(std::move(file), std::exchange(facts_, {}));
  // Readers on the loop are spared the loading. Few of them need a filter of versions.
  status_ = table->Index(Wait::kYes).status();
  if (status_.ok() && family_ != Family::kVersions)
    status_ = table->MayHave(0, Wait::kYes).status();
  run_.tables.push_back(std::move(table));
}

void RunWriter::EndValues() {
  if (const auto file = End(values_)) run_.values[file->number()] = {file, file->bytes()};
}

}  // namespace cairn::mvcc::tables
