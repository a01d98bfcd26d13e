// A table: a file with the blocks of one family, their index and a filter. A run: tables whose keys
// do not overlap, and the files with their large values. Neither ever changes, and any thread may
// read them.
#pragma once

#include <array>
#include <atomic>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "src/store/mvcc/files/sorted_files.h"
#include "src/store/mvcc/tables/stored_file.h"

namespace cairn::mvcc::tables {

// The manifest has these facts, except long keys. So a table is not read before it is needed.
struct TableFacts {
  std::string first, last;  // keys
  Place index, filter;
  uint64_t entries = 0, deletions = 0;
  int64_t lowest_revision = 0, highest_revision = 0;  // in `versions`: see RevisionOf
};

// The main revision in a key of `versions`; 0 if it has none.
int64_t RevisionOf(std::string_view key);

class Table {
 public:
  Table(std::shared_ptr<const StoredFile> file, TableFacts facts)
      : file_(std::move(file)), facts_(std::move(facts)) {}

  const std::shared_ptr<const StoredFile>& file() const { return file_; }
  const TableFacts& facts() const { return facts_; }
  // Both come through the IndexCache.
  Result<SharedString> Index(Wait wait) const;
  // False: no key has this FilterHash. While memory is short, it may say yes without the filter.
  Result<bool> MayHave(uint64_t hash, Wait wait) const;

 private:
  Result<SharedString> Load(IndexCache::Slot& slot, Place place, Wait wait) const;

  const std::shared_ptr<const StoredFile> file_;
  const TableFacts facts_;
  mutable IndexCache::Slot index_{file_->indexes()}, filter_{file_->indexes()};
  mutable std::atomic<uint64_t> unfiltered_ = 0;  // questions since the filter was last read
};

using Tables = std::vector<std::shared_ptr<const Table>>;  // in the order of their keys

// The tables from the first one on that has a key at or after `key`.
std::span<const std::shared_ptr<const Table>> TablesFrom(
    std::span<const std::shared_ptr<const Table>> tables, std::string_view key);

// Where a large value is. An entry of the index is the same, without a file.
struct Address {
  uint64_t file = 0;
  Place place;
};
void EncodeAddress(const Address& address, std::string* to);
std::optional<Address> DecodeAddress(std::string_view bytes);

struct ValueFile {
  std::shared_ptr<const StoredFile> file;
  uint64_t live_bytes = 0;  // of the pieces that the run's tables name

  uint64_t dead_bytes() const { return file->bytes() - live_bytes; }
};

struct Run {
  Tables tables;
  std::map<uint64_t, ValueFile> values;  // by number; no other run has them

  uint64_t TableBytes() const;
  uint64_t LiveValueBytes() const;
  uint64_t DeadValueBytes() const;
  // The address in an entry of kind kAddress. DataLoss: this run has no such file.
  Result<Address> Resolve(std::string_view entry_value) const;
  Status ReadValue(std::string_view entry_value, Wait wait, std::string* to) const;
};

// Newest first. For each key, the first run that has it counts.
using Runs = std::vector<std::shared_ptr<const Run>>;

}  // namespace cairn::mvcc::tables
